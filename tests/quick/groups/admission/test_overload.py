"""Which requests an overloaded member rejects."""

from itertools import count

import pytest

from raftgroup.groups.admission.overload import (
    BACKLOG_SECONDS,
    GAP_SECONDS,
    LATE_SECONDS,
    LATE_TICKS,
    LEAST_BACKLOG,
    Overload,
)
from raftgroup.sessions.envelope import JOINED_BODY_BYTES, EntryType, Request
from raftgroup.sessions.errors import Unavailable
from support.groups.proposing_member import ME, ProposingMember

PLAIN = Request(EntryType.PLAIN_COMMANDS)


def admitted(overload, principal, urgent=False, most=10 * LEAST_BACKLOG):
    return sum(overload.admit(principal, PLAIN, urgent, 0.0) for _ in range(most))


def answered_after(overload, principal, seconds):
    assert overload.admit(principal, PLAIN, False, 0.0)
    overload.ended(principal, 1, seconds)


@pytest.fixture
def full():
    """The answers to mallory are late, and its backlog has reached the limit."""
    overload = Overload(0.0)
    answered_after(overload, "mallory", 2 * LATE_SECONDS)
    assert admitted(overload, "mallory", most=LEAST_BACKLOG) == LEAST_BACKLOG
    for _ in range(LATE_TICKS):
        overload.tick(0.0)
    assert admitted(overload, "mallory") == 0
    return overload


def test_a_short_stall_causes_no_rejection():
    overload = Overload(0.0)
    admitted(overload, "alice")
    for tick in range(10):
        overload.tick(tick / 20)
    overload.ended("alice", 1, 0.5)
    for _ in range(LATE_TICKS - 1):
        overload.tick(0.5)
    assert admitted(overload, "alice", most=1000) == 1000


def test_a_member_is_behind_before_it_rejects_and_until_its_backlog_is_gone():
    overload = Overload(0.0)
    admitted(overload, "alice", most=LEAST_BACKLOG // 2 - 1)
    assert not overload.is_behind
    admitted(overload, "alice", most=1)
    assert overload.is_behind
    overload.ended("alice", LEAST_BACKLOG // 2, 2 * LATE_SECONDS)
    overload.tick(1.0)
    assert not overload.is_behind


def test_urgent_requests_are_rejected_last(full):
    assert admitted(full, "mallory", urgent=True) == LEAST_BACKLOG


def test_a_flood_does_not_get_a_principal_with_timely_answers_rejected(full):
    answered_after(full, "alice", LATE_SECONDS)
    assert admitted(full, "alice", most=1000) == 1000


def test_each_principal_may_have_one_request(full):
    answered_after(full, "alice", 2 * LATE_SECONDS)
    assert admitted(full, "alice") == 1


def test_the_limit_follows_the_rate_of_answers(full):
    for _ in range(3999):
        answered_after(full, "alice", 0.0)
    full.tick(BACKLOG_SECONDS * 16)
    assert admitted(full, "mallory") == 4000 // 16 - LEAST_BACKLOG


def test_a_burst_after_the_end_of_an_overload_is_accepted(full):
    full.ended("mallory", LEAST_BACKLOG, 2 * LATE_SECONDS)
    full.tick(1.0)
    assert admitted(full, "mallory", most=1000) == 1000


@pytest.mark.parametrize("end", ["repeated", "executed elsewhere", "time"])
def test_the_batches_behind_a_rejected_one_are_rejected_too(full, end):
    def admit(first, acked=0, principal="mallory", session=7):
        return full.admit(principal, Request(EntryType.COMMANDS, b"", 1, session, first, acked), first == 6, 0.0)

    assert not admit(5)
    full.ended("mallory", 10, None)
    assert not admit(6), "although it is urgent, and there is room"
    assert admit(6, session=8)
    assert admit(6, principal="alice")
    if end == "repeated":
        assert admit(5)
    elif end == "time":
        full.tick(GAP_SECONDS)
    assert admit(6, acked=5 if end == "executed elsewhere" else 0)


def test_a_member_rejects_only_small_batches():
    member = ProposingMember()
    late = member.accept(leader=ME)
    member.now += 2 * LATE_SECONDS
    member.apply(late)
    accepted = [member.accept() for _ in range(LEAST_BACKLOG)]
    for _ in range(LATE_TICKS):
        member.proposals.tick(member.now)
    assert member.proposals.is_behind
    rejected = member.accept()
    accepted += member.accept(type=EntryType.KEEP_ALIVE), member.accept(size=JOINED_BODY_BYTES + 1)
    assert {*map(member.how, accepted)} == {None}
    assert member.how(rejected) == (Unavailable, "overloaded")


def test_at_twice_the_capacity_answers_stay_timely_and_no_capacity_is_lost():
    """50 principals send 4,000 requests a second to a member that answers 2,000, in the order of their arrival."""
    overload, queue, latencies, senders = Overload(0.0), [], [], count()
    for step in range(6000):
        now = step / 2000
        for _ in range(2):
            principal = str(next(senders) % 50)
            if overload.admit(principal, PLAIN, False, now):
                queue.append((principal, now))
        principal, began = queue.pop(0)
        overload.ended(principal, 1, now - began)
        latencies.append(now - began)
        if step % 100 == 0:
            overload.tick(now)
    assert max(latencies) < 0.4
    assert max(latencies[2000:]) < 1.2 * BACKLOG_SECONDS
