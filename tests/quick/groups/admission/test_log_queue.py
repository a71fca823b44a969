"""Which requests are admitted to the log, and when."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from unittest.mock import Mock

import pytest

from raftgroup.groups.admission.group_commit import ENOUGH, MANY, MAX_SECONDS, GroupCommit
from raftgroup.groups.admission.log_queue import FIRST_COST_ESTIMATE, REQUEST_BYTES, LogQueue, Pending
from raftgroup.groups.options import ReplicaOptions
from support.groups.virtual_runtime import VirtualRuntime

ME, OTHER = 1, 2
BYTES = 19_000
SECONDS = (REQUEST_BYTES + BYTES) * FIRST_COST_ESTIMATE  # expected duration of such a request


class Scene(VirtualRuntime):
    """Three such requests can be in progress."""

    def __init__(self) -> None:
        super().__init__()
        self.wake = Mock()
        self.group_commit = GroupCommit(self, self.wake)
        self.queue = LogQueue(
            self, ReplicaOptions(most_ahead=2.5 * SECONDS, proposal_timeout=10.0), ME, self.group_commit
        )
        self.queue.follow(leads=True)
        self.numbers: Iterator[int] = count(1)

    def add(self, principal: str, times: int = 1, sender: int = ME, began: float = 0.0) -> list[Pending]:
        added = [
            Pending(principal, REQUEST_BYTES + BYTES, began, False, sender, next(self.numbers), b"", [])
            for _ in range(times)
        ]
        for pending in added:
            self.queue.add(pending)
        return added

    def taken(self) -> list[str]:
        self.last = self.queue.take()
        return [pending.principal for pending in self.last]

    def apply(self, pending: Pending, seconds: float = SECONDS) -> None:
        self.queue.applied(pending.origin, pending.number, seconds, self.now)


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_only_some_requests_are_in_progress(scene: Scene) -> None:
    first = scene.add("mallory", 10)[0]
    assert scene.taken() == ["mallory"] * 3
    assert not scene.queue.can_take()
    scene.apply(first)
    assert scene.queue.can_take()
    assert scene.taken() == ["mallory"]


def test_a_new_request_overtakes_the_queue_of_another_principal(scene: Scene) -> None:
    first = scene.add("mallory", 100, OTHER)[0]
    scene.taken()
    scene.add("alice")
    scene.apply(first)
    assert scene.taken() == ["alice"]


def test_a_principal_gets_only_a_share_while_others_send_requests(scene: Scene) -> None:
    (small,) = scene.add("alice")
    large = scene.add("mallory", 10)[0]
    assert scene.taken() == ["alice", "mallory"]
    scene.apply(small)
    assert not scene.queue.can_take()
    scene.apply(large)
    scene.add("mallory", began=2.0)
    assert scene.taken() == ["mallory"] * 3


def test_a_principal_that_has_used_its_share_does_not_hold_up_others(scene: Scene) -> None:
    scene.add("mallory", 10)
    first = scene.add("alice", 2)[0]
    assert scene.taken() == ["mallory", "alice"]
    scene.apply(first)
    assert scene.taken() == ["alice"]


def test_a_follower_limits_each_principal_separately(scene: Scene) -> None:
    """The leader's queue is fair between the principals."""
    scene.queue.follow(leads=False)
    scene.add("mallory", 10)
    assert scene.taken() == ["mallory"] * 3
    scene.add("alice")
    assert scene.taken() == ["alice"]


def test_slow_requests_reduce_the_number_in_progress(scene: Scene) -> None:
    scene.add("mallory", 100)
    scene.taken()
    for _ in range(3):
        for pending in scene.last:
            scene.apply(pending, 100 * SECONDS)
        scene.taken()
    assert len(scene.last) == 1
    scene.add("alice")
    scene.apply(scene.last[0], 100 * SECONDS)
    assert scene.taken()[0] == "alice"


def test_slow_commits_increase_the_number_in_progress(scene: Scene) -> None:
    """With slow disks, the leader needs more requests to stay busy."""
    scene.add("alice", 10_000)
    for _ in range(100):
        scene.taken()
        scene.now += 10 * SECONDS
        for pending in scene.last:
            scene.now += SECONDS
            scene.apply(pending)
    scene.taken()
    assert 10 <= len(scene.last) <= 14


def test_a_failed_request_makes_room(scene: Scene) -> None:
    scene.add("mallory", 10)
    scene.taken()
    for pending in scene.last:
        scene.queue.failed(pending.origin, pending.number)
    scene.queue.failed(ME, 999)  # an entry of an earlier process
    assert scene.taken() == ["mallory"] * 3


def test_late_requests_are_removed(scene: Scene) -> None:
    old = scene.add("mallory", 2, began=1.0)
    scene.add("alice", began=3.0)
    assert scene.queue.tick(8.0) == old
    assert scene.taken() == ["alice"]


def test_requests_at_a_lost_leader_do_not_block_others(scene: Scene) -> None:
    scene.add("alice", 5)
    scene.taken()
    scene.queue.follow(leads=False)
    assert scene.taken() == ["alice"] * 2


def test_removed_requests_are_not_admitted(scene: Scene) -> None:
    waiting = scene.add("trudy", 5, OTHER)
    assert scene.queue.take_all() == waiting
    scene.add("alice")
    assert scene.taken() == ["alice"]


def test_a_leader_admits_nothing_while_a_commit_takes_half_of_the_timeout(scene: Scene) -> None:
    (slow,) = scene.add("alice")
    scene.taken()
    scene.add("bob", began=4.0)
    scene.queue.tick(4.9)
    assert scene.queue.can_take()
    scene.queue.tick(5.1)
    assert scene.taken() == []
    scene.apply(slow)
    scene.queue.tick(5.2)
    assert scene.taken() == ["bob"]


def test_a_request_may_wait_for_exactly_half_of_its_timeout(scene: Scene) -> None:
    waiting = scene.add("alice", began=1.0)
    assert [scene.queue.tick(now) for now in (6.0, 6.01)] == [[], waiting]


@pytest.mark.parametrize(("began", "admitted"), [(0.99, 10), (1.0, 50)])
def test_a_principal_gets_a_fifth_for_one_second_after_another_one(scene: Scene, began: float, admitted: int) -> None:
    scene.queue = LogQueue(scene, ReplicaOptions(most_ahead=49.5 * SECONDS), ME, scene.group_commit)
    scene.add("alice")
    scene.add("mallory")
    scene.add("mallory", 60, began=began)
    assert scene.taken().count("mallory") == admitted


def add_small(scene: Scene, times: int) -> None:
    for _ in range(times):
        scene.queue.add(Pending("alice", REQUEST_BYTES, 0.0, True, ME, next(scene.numbers), b"", []))


@pytest.mark.parametrize("leads", [True, False])
@pytest.mark.parametrize(("applied", "at_once", "waits"), [(3, 3, False), (3, 4, True), (4, 1, True)])
def test_only_a_busy_member_gathers(scene: Scene, leads: bool, applied: int, at_once: int, waits: bool) -> None:
    scene.queue.follow(leads=leads)
    scene.group_commit.applied(applied, leads=leads)
    add_small(scene, at_once)
    assert len(scene.taken()) == at_once
    add_small(scene, 1)
    assert scene.queue.can_take() is not waits


@pytest.mark.parametrize(
    "event", ["an applied entry", "a tick", "enough requests", "a large request", "a new leader", "a rejected append"]
)
def test_gathering_ends_with(scene: Scene, event: str) -> None:
    add_small(scene, 4)
    scene.taken()
    add_small(scene, ENOUGH - 1)
    assert not scene.queue.can_take()
    {
        "an applied entry": lambda: scene.group_commit.applied(MANY - 1, leads=True),
        "a rejected append": lambda: scene.queue.failed(ME, scene.last[0].number),
        "a tick": lambda: scene.queue.tick(0.0),
        "enough requests": lambda: add_small(scene, 1),
        "a large request": lambda: scene.add("alice"),
        "a new leader": lambda: scene.queue.follow(leads=False),
    }[event]()
    assert scene.queue.can_take()


def test_a_leader_with_slow_commits_gathers_only_for_a_moment(scene: Scene) -> None:
    (slow,) = scene.add("alice")
    scene.taken()
    scene.advance(1.0)
    scene.apply(slow)
    add_small(scene, 4)
    scene.taken()
    add_small(scene, 1)
    assert not scene.queue.can_take()
    scene.advance(1.01 * MAX_SECONDS)
    assert scene.queue.can_take()


def test_a_leader_does_not_gather_while_requests_are_left_in_the_queue(scene: Scene) -> None:
    add_small(scene, 100)
    assert len(scene.taken()) < 100
    for pending in scene.last:
        scene.apply(pending, 0.0)
    assert scene.queue.can_take()


def after_an_entry(scene: Scene, requests: int, waiting: int = 6, leads: bool = True) -> None:
    """Let a busy member apply an entry, while other requests wait."""
    add_small(scene, 4)
    scene.taken()
    add_small(scene, waiting)
    scene.group_commit.applied(requests, leads=leads)


@pytest.mark.parametrize("requests", [MANY, MANY + 1])
def test_requests_at_a_steady_rate_wait_only_for_the_entry_before(scene: Scene, requests: int) -> None:
    after_an_entry(scene, requests, waiting=MANY)
    assert scene.queue.can_take()


def test_a_leader_that_has_answered_most_clients_waits_for_half_of_all(scene: Scene) -> None:
    after_an_entry(scene, 58)
    add_small(scene, 25)
    assert not scene.queue.can_take()
    add_small(scene, 1)
    assert len(scene.taken()) == 32
    scene.advance(MAX_SECONDS)
    assert scene.group_commit.is_gathering, "the old timer must not end the next gathering"


def test_the_wait_for_new_requests_is_bounded(scene: Scene) -> None:
    after_an_entry(scene, MANY)
    scene.advance(0.99 * MAX_SECONDS)
    scene.group_commit.applied(MANY, leads=True)  # does not extend it
    assert not scene.queue.can_take()
    scene.advance(0.02 * MAX_SECONDS)
    assert scene.queue.can_take()
    scene.wake.assert_called_once()


def test_a_follower_does_not_wait_after_a_large_entry(scene: Scene) -> None:
    scene.queue.follow(leads=False)
    after_an_entry(scene, MANY, leads=False)
    assert scene.queue.can_take()
