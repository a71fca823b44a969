"""Which results, keys and sessions remain at each limit and just beyond it."""

import pytest

from raftgroup.sessions.idempotency_keys import IdempotencyKeys, is_key
from raftgroup.sessions.state import KeepBounds, KeptResult, Outcome, Result, Session, Sessions
from support.sessions.scene import Scene, grant

MIB = 1 << 20
MANY = 1 << 40


def result(size, first=1):
    return KeptResult(first, 1, b"", False, Result(first), size)


def sessions_with(*owned, batches=MANY, size=MANY, size_of_all=MANY):
    """Open a session until the time 100 for each pair of a principal and the sizes of its results."""
    sessions, bounds = Sessions(), KeepBounds(batches=batches, size=size, size_of_all=size_of_all)
    for id, (principal, sizes) in enumerate(owned, start=1):
        session = Session(id, principal, 1, 100, False, 0)
        sessions.open(session)
        for first, each in enumerate(sizes, start=1):
            sessions.keep(session, result(each, first), bounds)
    return sessions


def kept(sessions):
    return [[each.size for each in session.kept] for session in sessions.by_id.values()]


@pytest.mark.parametrize(
    ("bound", "value", "left"),
    [
        ("batches", 3, [1, 2, 3]),
        ("batches", 2, [2, 3]),
        ("size", 6, [1, 2, 3]),
        ("size", 5, [2, 3]),
        ("size", 4, [3]),
        ("size", 2, [3]),
        ("size_of_all", 6, [1, 2, 3]),
        ("size_of_all", 5, [2, 3]),
    ],
)
def test_a_session_loses_as_few_of_its_oldest_results_as_possible(bound, value, left):
    assert kept(sessions_with(("a", [1, 2, 3]), **{bound: value})) == [left]


def test_the_largest_session_of_the_largest_principal_makes_room():
    sessions = sessions_with(("a", [4, 5]), ("b", [3, 4]), ("b", [1, 2]), size_of_all=18)
    assert kept(sessions) == [[4, 5], [4], [1, 2]]


@pytest.mark.parametrize(("size", "left"), [(25, [25]), (26, [])])
def test_a_principal_with_up_to_a_quarter_keeps_its_newest_result(size, left):
    sessions = sessions_with(("a", [size]), *((name, [20]) for name in "bcde"), size_of_all=100)
    assert kept(sessions) == [left, *[[20]] * 4]


def test_a_session_expires_exactly_at_its_extended_deadline():
    sessions = sessions_with(("a", []))
    session = sessions.by_id[1]
    sessions.touch(session, 0, 1)
    seen = [(sessions.find(1, "a", 1, now), sessions.are_due(now), sessions.take_due(now)) for now in (100, 101)]
    assert seen == [(session, False, []), (Outcome.SESSION_UNKNOWN, True, [session])]


def test_an_entry_closes_the_256_oldest_sessions():
    sessions = sessions_with(*[("a", [])] * 257)
    assert [[session.id for session in sessions.take_due(100)] for _ in range(2)] == [list(range(1, 257)), [257]]


@pytest.mark.parametrize(("size", "left"), [(2 * MIB - 1, []), (2 * MIB, [[1]])])
def test_an_entry_drops_four_mebibytes_of_the_results_of_expired_sessions(size, left):
    sessions = sessions_with(("a", [2 * MIB]), ("b", [size, 1]))
    sessions.take_due(100)
    assert kept(sessions) == left


def test_the_hash_of_many_sessions_does_not_depend_on_when_it_is_read():
    often, hashes = Sessions(), set()
    for id in range(1, 601):
        often.open(Session(id, "a", 1, 100, False, 0))
        hashes.add(often.hash)
    assert (len(hashes), often.hash) == (600, sessions_with(*[("a", [])] * 600).hash)


def keys_with(sizes, most=MANY, most_size=MANY):
    """Store keys at the time 5. The first letter of each is its principal."""
    keys = IdempotencyKeys()
    for key, size in sizes.items():
        keys.keep(key[0], key, result(size), 5, most, most_size)
    return keys


def names(keys):
    return " ".join(row[1] for row, _ in keys.dump())


@pytest.mark.parametrize(
    ("most", "most_size", "left"), [(4, 12, "a1 b1 b2 c1"), (3, 12, "a1 b2 c1"), (4, 11, "b1 b2 c1")]
)
def test_the_exceeded_limit_decides_which_principal_loses_a_key(most, most_size, left):
    assert names(keys_with({"a1": 9, "b1": 1, "b2": 1, "c1": 1}, most, most_size)) == left


def test_in_a_tie_another_principal_than_the_newest_loses_a_key():
    assert names(keys_with({"a1": 1, "b1": 1, "c1": 1}, most=2)) == "a1 c1"


@pytest.mark.parametrize(("since", "lives"), [(5, True), (6, False)])
def test_a_key_lives_through_its_last_millisecond(since, lives):
    keys = keys_with({"a1": 1})
    assert (keys.find("a", "a1", since) is not None) is lives
    keys.expire(since)
    assert len(keys) == lives


@pytest.mark.parametrize(("sizes", "left"), [([1] * 1001, "a1000"), ([4 * MIB - 1, 1, 1], "a2")])
def test_a_request_drops_a_thousand_expired_keys_or_four_mebibytes(sizes, left):
    keys = keys_with({f"a{number}": size for number, size in enumerate(sizes)})
    keys.expire(6)
    assert names(keys) == left


def test_a_key_has_1_to_256_characters():
    assert [size for size in range(300) if is_key("k" * size)] == list(range(1, 257))


def test_a_client_accepts_64_of_the_largest_batches():
    scene, body = Scene(), bytes(MIB)
    for commands, invalid in ((0, b"x"), (4097, b"x"), (1, body + b"x")):
        with pytest.raises(ValueError, match="a batch"):
            scene.submit("invalid", commands, invalid)
    for _ in range(64):
        scene.submit("largest", 4096, body)
    scene.submit("x")
    assert {name: error.reason for name, error in scene.outcomes.items()} == {"x": "overloaded"}


def test_a_client_has_64_batches_in_progress():
    scene = Scene()
    for number in range(65):
        scene.submit(str(number))
    grant(scene.transport.only("open"), 1)
    assert [call.fields[1] for call in scene.transport.take("batch")] == list(range(1, 65))
