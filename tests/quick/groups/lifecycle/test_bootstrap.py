"""The decisions of a node without a group."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.groups.identity import first_incarnation, group_id, recovered_incarnation
from raftgroup.groups.lifecycle.bootstrap import Begin, Join, View, Wait, decide, view_from_wire
from raftgroup.groups.replica.log_verification import KnownLog
from raftgroup.groups.state.archive_state import Origin, Promotion
from raftgroup.raft.types import Member

GROUP = b"g" * 16
A, B, C, D = Member("a", 11), Member("b", 22), Member("c", 33), Member("d", 44)
B_ANEW = Member("b", 99)
THREE = (A, B, C)
SOME = b"i" * 16
OTHER = b"o" * 16
OLDER, NEWER = Origin(5, 50, 7, OTHER), Origin(9, 90, 3, OTHER, Promotion("root", 99, 0))


def empty(member, *sees, initial_size=3):
    return View(member, initial_size, b"", (), tuple(sorted(sees)))


def begun(member, first=THREE, incarnation=SOME):
    return View(member, 3, incarnation, first, (member,))


def decision(own, *others, given=b""):
    return decide(GROUP, own, {view.member.name: view for view in others}, given)


def test_a_group_starts_when_all_members_report_the_same_members():
    begin = decision(empty(A, *THREE), empty(B, *THREE), empty(C, *THREE))
    assert begin == Begin(first_incarnation(GROUP, THREE), THREE)


def test_every_member_comes_to_the_same_decision():
    views = [empty(member, *THREE) for member in THREE]
    decisions = {decision(own, *(view for view in views if view is not own)) for own in views}
    assert len(decisions) == 1


def test_a_group_of_one_starts_alone():
    assert decision(empty(A, A, initial_size=1)) == Begin(first_incarnation(GROUP, (A,)), (A,))


@pytest.mark.parametrize(
    ("own", "others", "message"),
    [
        (empty(A, A), (), r"waiting for exactly 3 members to start a group; found 1 \(a\)"),
        (empty(A, A, B), (empty(B, A, B),), r"found 2 \(a, b\)"),
        (empty(A, *THREE, D), [empty(m, *THREE, D) for m in (B, C, D)], r"found 4 \(a, b, c, d\)"),
        (empty(A, *THREE), (empty(B, *THREE), empty(C, A, C)), "waiting until c find the same members"),
        (empty(A, *THREE), (empty(B, B), empty(C, A, B_ANEW, C)), "waiting until b, c find the same members"),
        (empty(A, *THREE), (empty(B, *THREE), empty(C, *THREE, D)), "waiting until c find the same members"),
    ],
)
def test_otherwise_a_node_waits_and_reports_why(own, others, message):
    waiting = decision(own, *others)
    assert isinstance(waiting, Wait)
    assert waiting.reason
    with pytest.raises(AssertionError, match=message):
        raise AssertionError(waiting.reason)


def test_members_with_the_same_name_start_no_group():
    twice = tuple(sorted((A, B, B_ANEW)))
    others = {"b": empty(B, *twice), "b, anew": empty(B_ANEW, *twice)}
    waiting = decide(GROUP, empty(A, *twice), others)
    assert waiting == Wait("two members have the same name (a, b, b)")


def test_a_node_in_the_first_configuration_adopts_an_existing_group():
    assert decision(empty(C, A, C), begun(A)) == Begin(SOME, THREE)
    assert decision(empty(C, *THREE), empty(B, *THREE), begun(A)) == Begin(SOME, THREE)


def test_a_later_node_waits_to_be_added():
    assert decision(empty(D, A, D), begun(A)) == Join(SOME)


def test_a_node_that_lost_its_directory_waits_to_be_added():
    assert decision(empty(B_ANEW, A, B_ANEW, C), begun(A), empty(C, A, B_ANEW, C)) == Join(SOME)


def test_no_second_group_starts_beside_an_existing_one():
    everyone = (A, B_ANEW, C)
    views = (begun(A)._replace(sees=everyone), empty(C, *everyone))
    assert decision(empty(B_ANEW, *everyone), *views) == Join(SOME)


def test_one_member_that_knows_the_first_configuration_is_enough():
    added_later = begun(A, first=())
    assert decision(empty(C, *THREE), added_later, begun(B)) == Begin(SOME, THREE)
    assert decision(empty(C, *THREE), added_later) == Join(SOME)


def test_a_node_with_a_configured_incarnation_starts_no_group():
    waiting = decision(empty(A, *THREE), empty(B, *THREE), empty(C, *THREE), given=SOME)
    assert waiting == Wait(f"waiting for a member of incarnation {SOME.hex()}; found a, b, c")


def test_a_node_with_a_configured_incarnation_joins_only_this_group():
    assert isinstance(decision(empty(C, A, C), begun(A, incarnation=OTHER), given=SOME), Wait)
    assert decision(empty(C, *THREE), begun(A, incarnation=OTHER), begun(B), given=SOME) == Begin(SOME, THREE)
    assert decision(empty(D, A, D), begun(A), given=SOME) == Join(SOME)


def test_only_nodes_with_the_newest_origin_start_a_group():
    a, b, c = (empty(m, *THREE)._replace(origin=origin) for m, origin in ((A, NEWER), (B, NEWER), (C, OLDER)))
    assert decision(a, b, c) == decision(b, a, c) == Begin(first_incarnation(GROUP, THREE, NEWER), THREE)
    for own, *others in ((c, a, b), (empty(C, *THREE), a, b), (a, b, empty(C, *THREE))):
        assert isinstance(decision(own, *others), Wait)


def test_a_first_member_without_the_origin_gets_no_configuration():
    started = begun(A)._replace(origin=NEWER)
    voters = [decision(empty(C)._replace(origin=origin), started).voters for origin in (NEWER, OLDER, None)]
    assert voters == [THREE, (), ()]


# --- identities -------------------------------------------------------------------------------------------------------


def test_the_incarnation_depends_only_on_the_group_and_its_first_members():
    same = {first_incarnation(GROUP, order) for order in ((A, B, C), (C, A, B))}
    assert len(same) == 1
    others = [
        first_incarnation(b"h" * 16, THREE),
        first_incarnation(GROUP, (A, B)),
        first_incarnation(GROUP, (A, B_ANEW, C)),
        recovered_incarnation(SOME, A, 1, 2),
        recovered_incarnation(SOME, A, 2, 1),
        recovered_incarnation(SOME, B, 1, 2),
        recovered_incarnation(OTHER, A, 1, 2),
    ]
    assert len({*same, *others}) == 8
    assert all(len(incarnation) == 16 for incarnation in others)


def test_a_repeated_recovery_results_in_the_same_incarnation():
    assert recovered_incarnation(SOME, A, 3, 7) == recovered_incarnation(SOME, A, 3, 7)


def test_the_group_id_depends_on_key_and_machine():
    assert len({group_id(b"k", "orderbook"), group_id(b"l", "orderbook"), group_id(b"k", "counter")}) == 3


# --- the wire ---------------------------------------------------------------------------------------------------------

MEMBERS = st.builds(Member, st.text(max_size=5), st.integers(1, 2**63 - 1))
VIEWS = st.builds(
    View,
    MEMBERS,
    st.integers(1, 99),
    st.just(b"") | st.binary(min_size=16, max_size=16),
    st.lists(MEMBERS, max_size=5).map(tuple),
    st.lists(MEMBERS, max_size=5).map(tuple),
    st.none() | st.builds(KnownLog, *[st.integers(0, 2**63 - 1)] * 3),
    st.lists(st.tuples(st.integers(1, 9), st.builds(KnownLog, *[st.integers(0, 9)] * 3)), max_size=2).map(tuple),
    origin=st.sampled_from([None, OLDER, NEWER]),
)


@given(VIEWS)
def test_a_view_survives_encoding(view):
    assert view_from_wire(view.to_wire()) == view
    assert view_from_wire([*view.to_wire(), "of a later version"]) == view


GOOD = begun(A)._replace(sees=THREE).to_wire()


@pytest.mark.parametrize(
    ("position", "value", "message"),
    [
        (0, 5, "a member must be"),
        (1, "11", "a member must be"),
        (1, 0, "a member must be"),
        (1, 1 << 63, "a member must be"),
        (1, True, "a member must be"),
        (2, 0, "initial_size"),
        (2, 100, "initial_size"),
        (2, 3.0, "initial_size"),
        (2, True, "initial_size"),
        (3, "", "incarnation"),
        (3, b"short", "incarnation"),
        (4, None, "at most 99"),
        (4, [["a"]], "a member must be"),
        (4, [["a", 1]] * 100, "at most 99"),
        (5, [[b"a", 1]], "a member must be"),
        (5, ["a"], "a member must be"),
        (6, [1, 2], "a known log must be"),
        (6, [1, 2, -1], "a known log must be"),
        (6, [1, 2, True], "a known log must be"),
        (7, None, "known logs must be"),
        (7, [[]], "known logs must be"),
        (7, [["a", 1, 2, 3]], "known logs must be"),
        (7, [[1, 2, 3]], "a known log must be"),
    ],
)
def test_each_field_of_a_view_is_checked(position, value, message):
    fields = list(GOOD)
    fields[position] = value
    with pytest.raises(ValueError, match=message):
        view_from_wire(fields)


def test_a_view_with_missing_fields_is_rejected():
    with pytest.raises(ValueError, match="nine fields"):
        view_from_wire(GOOD[:8])
