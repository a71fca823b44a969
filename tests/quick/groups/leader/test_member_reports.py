"""The leader's conclusions from the reports of the members: median clock, check result, supported version."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.groups.leader.member_reports import MemberReports
from raftgroup.groups.state.replicated import KEPT_CHECKS, CheckResult
from raftgroup.raft import JointQuorum

VOTERS = JointQuorum((1, 2, 3))
JOINT = JointQuorum((1,), (1, 2, 3))  # the group is being reduced to the leader


def reported_clocks(clocks, own=1, at=0.0):
    reports = MemberReports(own)
    for member, clock in clocks.items():
        reports.add(member, clock, at, 1, 0, None)
    return reports


# --- the voters' clocks -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("own", "others", "median"),
    [
        (10_000, {2: 10_010, 3: 9_990}, 10_000),
        (10_000, {2: 90_000, 3: 90_000}, 90_000),
        (99_000, {2: 10_000, 3: 20_000}, 20_000),
        (1_000, {2: 10_000, 3: 20_000}, 10_000),
        (99_000, {2: 10_000}, 10_000),  # an unknown clock counts as behind
        (10_000, {2: 99_000}, 10_000),
        (99_000, {}, 0),  # no majority has reported
    ],
)
def test_the_median_of_the_voters_clocks(own, others, median):
    assert reported_clocks(others).median_clock(own, 0.0, VOTERS) == median


def test_a_group_of_one_takes_its_own_clock():
    assert MemberReports(1).median_clock(12_345, 0.0, JointQuorum((1,))) == 12_345


def test_with_two_voters_the_earlier_clock_counts():
    assert reported_clocks({2: 10_000}).median_clock(99_000, 0.0, JointQuorum((1, 2))) == 10_000
    assert MemberReports(1).median_clock(99_000, 0.0, JointQuorum((1, 2))) == 0


def test_in_a_joint_configuration_the_earlier_median_of_both_halves_counts():
    reports = reported_clocks({2: 10_000, 3: 10_000, 4: 70_000, 5: 70_000})
    for joint in (JOINT, JointQuorum((1, 4, 5), (1, 2, 3)), JointQuorum((1, 2, 3), (1, 4, 5))):
        assert reports.median_clock(99_000, 0.0, joint) == 10_000
    assert MemberReports(1).median_clock(99_000, 0.0, JOINT) == 0


def test_clocks_advance_between_two_reports():
    reports = reported_clocks({2: 10_000, 3: 10_000}, at=5.0)
    assert reports.median_clock(99_000, 7.5, VOTERS) == 12_500
    reports.add(2, 50_000, 8.0, 1, 0, None)
    assert reports.median_clock(99_000, 8.0, VOTERS) == 50_000


def test_only_voters_count_even_if_the_leader_is_not_a_voter():
    reports = reported_clocks({2: 10_000, 3: 10_000, 4: 99_000, 5: 99_000})
    assert reports.median_clock(99_000, 0.0, VOTERS) == 10_000
    assert reports.median_clock(99_000, 0.0, JointQuorum((2, 3))) == 10_000


def test_a_new_term_keeps_the_clocks():
    reports = reported_clocks({2: 10_000, 3: 10_000})
    reports.start_term()
    assert reports.median_clock(99_000, 0.0, VOTERS) == 10_000


@given(
    st.integers(0, 3).flatmap(
        lambda bad: st.tuples(
            st.lists(st.integers(1, 5_000) | st.integers(100_000, 10**9), min_size=bad, max_size=bad),
            st.lists(st.integers(9_000, 11_000), min_size=bad + 1, max_size=bad + 1),
        )
    ),
    st.data(),
)
def test_a_minority_of_wrong_clocks_does_not_affect_the_median(clocks, data):
    """This holds for each leader, and for each set of reports."""
    wrong, sound = clocks
    by_member = dict(enumerate(data.draw(st.permutations([*wrong, *sound])), start=1))
    leader = data.draw(st.sampled_from(sorted(by_member)))
    received = data.draw(st.lists(st.sampled_from(sorted(by_member)), unique=True))
    reports = reported_clocks({member: by_member[member] for member in received if member != leader}, own=leader)
    median = reports.median_clock(by_member[leader], 0.0, JointQuorum(tuple(by_member)))
    assert median <= 11_000
    if len({*received, leader}) == len(by_member):
        assert median >= 9_000
    if len({*received, leader}) <= len(by_member) // 2:
        assert median == 0


# --- the result ------------------------------------------------------------------------------------------------------


def reported(*checks):
    """Create reports from (member, index, hash)."""
    reports = MemberReports(1)
    for member, index, hash in checks:
        reports.add_hash(member, index, hash)
    return reports


@pytest.mark.parametrize(
    ("checks", "result"),
    [
        ([], None),
        ([(1, 5, 77)], None),
        ([(1, 5, 77), (2, 5, 77)], CheckResult(5, 77)),
        ([(2, 5, 77), (3, 5, 77), (1, 5, 66)], CheckResult(5, 77)),  # the leader's hash differs
        ([(1, 5, 77), (2, 5, 66)], None),  # the third member decides
        ([(1, 5, 77), (2, 5, 66), (3, 5, 55)], CheckResult(5, None)),
        ([(1, 5, 77), (4, 5, 77)], None),  # only voters count
        ([(1, 5, 77), (2, 5, 77), (1, 6, 88)], CheckResult(5, 77)),
        ([(1, 5, 77), (2, 5, 77), (1, 6, 88), (3, 6, 88)], CheckResult(6, 88)),
        ([(1, 5, 77), (1, 5, 77)], None),
    ],
)
def test_a_check_result_is_the_hash_of_a_majority_of_the_voters(checks, result):
    assert reported(*checks).check_result(VOTERS) == result


def test_half_of_the_voters_are_not_a_majority():
    four = JointQuorum((1, 2, 3, 4))
    reports = reported((1, 5, 77), (2, 5, 77), (3, 5, 66))
    assert reports.check_result(four) is None
    reports.add_hash(4, 5, 66)
    assert reports.check_result(four) == CheckResult(5, None)


@pytest.mark.parametrize(
    ("checks", "result"),
    [
        ([(1, 5, 77)], None),  # all of the incoming half, but one of three in the outgoing half
        ([(1, 5, 77), (2, 5, 77)], CheckResult(5, 77)),
        (
            [(1, 5, 77), (2, 5, 66), (3, 5, 66)],
            CheckResult(5, None),
        ),  # the majorities of the halves have different hashes
    ],
)
def test_in_a_joint_configuration_both_halves_need_the_same_hash(checks, result):
    assert reported(*checks).check_result(JOINT) == result


def test_a_check_has_one_result():
    reports = reported((1, 5, 77), (2, 5, 77), (1, 4, 7), (2, 4, 7))
    reports.checked(5)
    reports.add_hash(3, 5, 66)
    reports.add_hash(3, 4, 66)
    assert reports.check_result(VOTERS) is None
    reports.add_hash(2, 6, 88)
    reports.add_hash(3, 6, 88)
    assert reports.check_result(VOTERS) == CheckResult(6, 88)
    reports.checked(3)
    assert reports.check_result(VOTERS) == CheckResult(6, 88)


def test_reports_contain_hashes():
    reports = MemberReports(1)
    reports.add(2, 0, 0.0, 1, 0, (5, 77))
    reports.add(3, 0, 0.0, 1, 0, (5, 77))
    assert reports.check_result(VOTERS) == CheckResult(5, 77)
    reports.start_term()
    assert reports.check_result(VOTERS) is None


def test_the_newest_checks_without_a_result_are_kept():
    reports = reported(*((1, index, 7) for index in range(1, KEPT_CHECKS + 5)))
    for index in (4, 5):
        reports.add_hash(2, index, 7)
    assert reports.check_result(VOTERS) == CheckResult(5, 7)


@pytest.mark.parametrize("newer", [0, KEPT_CHECKS - 1, KEPT_CHECKS])
def test_a_check_gets_a_result_until_newer_checks_displace_it(newer):
    index = 3 * KEPT_CHECKS
    reports = reported(*((1, each, 7) for each in range(1, index + newer + 1)), (2, index, 7))
    assert reports.check_result(VOTERS) == (CheckResult(index, 7) if newer < KEPT_CHECKS else None)


# --- the machine's version --------------------------------------------------------------------------------------------

SOAK = 1_000


def version_of(received, log_ms, members=(1, 2, 3), own=2):
    reports = MemberReports(1)
    for member, version, at in received:
        reports.add(member, 0, 0.0, version, at, None)
    return reports.supported_version(members, own, log_ms, SOAK)


@pytest.mark.parametrize(
    ("received", "log_ms", "version"),
    [
        ([(2, 2, 0), (3, 2, 0)], 1_000, 2),
        ([(2, 2, 0), (3, 2, 0)], 999, 0),
        ([(2, 2, 0), (3, 2, 1)], 1_000, 0),  # each member needs the full time
        ([(2, 2, 0), (3, 1, 0)], 1_000, 1),  # the lowest version counts
        ([(2, 9, 0), (3, 9, 0)], 1_000, 2),  # the leader supports only version 2
        ([(2, 2, 0)], 5_000, 0),  # a report is missing
        ([(2, 2, 0), (3, 1, 0), (3, 2, 500)], 1_000, 0),  # a new version starts again
        ([(2, 2, 0), (3, 2, 0), (3, 1, 500), (3, 2, 600)], 1_000, 0),
        ([(2, 2, 0), (3, 2, 0), (3, 2, 900)], 1_000, 2),
        ([(2, 2, 0), (3, 2, 0), (4, 1, 0)], 1_000, 2),  # a former member doesn't count
    ],
)
def test_a_version_needs_the_support_of_all_members_for_a_time(received, log_ms, version):
    assert version_of(received, log_ms) == version


def test_a_declaration_needs_all_members_to_run_it_and_starts_the_time_again():
    reports = MemberReports(1)
    reports.add(2, 0, 10.0, 1, 0, None, 0, 7)
    assert reports.all_run((1, 2), 7, 10.5)
    assert not reports.all_run((1, 2), 8, 10.5)
    assert not reports.all_run((1, 2, 3), 7, 10.5)
    assert not reports.all_run((1, 2), 7, 12.0)  # the member may have stopped for a rollback
    reports.add(2, 0, 12.0, 1, 500, None, 0, 8)
    assert reports.common_version((1, 2), 1) == (1, 500)


def test_a_group_of_one_needs_no_reports():
    assert version_of([], SOAK, members=(1,)) == 2


def test_a_new_term_measures_the_support_again():
    reports = MemberReports(1)
    for member in (2, 3):
        reports.add(member, 0, 0.0, 2, 0, None)
    reports.start_term()
    assert reports.supported_version((1, 2, 3), 2, 5_000, SOAK) == 0


def test_a_single_member_waits_from_the_start_of_its_term() -> None:
    reports = MemberReports(1)
    reports.start_term(5_000)
    assert [reports.supported_version((1,), 2, 5_000 + ms, SOAK) for ms in (SOAK - 1, SOAK)] == [0, 2]


def test_the_memory_limit_rises_when_all_members_have_reported() -> None:
    reports = MemberReports(1)
    assert reports.least_memory([1, 2, 3], own=8, agreed=4) == 4
    reports.add(2, 0, 0.0, 1, 0, None, 6)
    assert reports.least_memory([1, 2, 3], own=8, agreed=4) == 4
    assert reports.least_memory([1, 2, 3], own=3, agreed=4) == 3
    reports.add(3, 0, 0.0, 1, 0, None, 7)
    assert reports.least_memory([1, 2, 3], own=8, agreed=4) == 6
