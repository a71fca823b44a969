"""The principal that has used the least time is served next."""

from __future__ import annotations

from collections import Counter

import pytest

from raftgroup.groups.admission import fair_queue
from raftgroup.groups.admission.fair_queue import FairQueue

Work = tuple[str, float]  # principal, and seconds that the work takes


def served(queue: FairQueue[Work], times: int) -> list[str]:
    principals = []
    for _ in range(times):
        flow, (principal, seconds) = queue.take()
        queue.charge(flow, seconds)
        principals.append(principal)
    return principals


def filled(**seconds: float) -> FairQueue[Work]:
    """Queue 1,000 items for each principal."""
    queue: FairQueue[Work] = FairQueue()
    for principal, each in seconds.items():
        for _ in range(1000):
            queue.put(principal, (principal, each))
    return queue


def test_the_work_of_one_principal_keeps_its_order() -> None:
    queue: FairQueue[int] = FairQueue()
    for number in range(5):
        queue.put("alice", number)
    taken = []
    while queue:
        flow, number = queue.take()
        queue.charge(flow, 1.0)
        taken.append(number)
    assert taken == [0, 1, 2, 3, 4]


def test_principals_get_equal_time() -> None:
    principals = Counter(served(filled(cheap=0.001, dear=0.01), 220))
    assert principals == {"cheap": 200, "dear": 20}


def test_a_light_principal_waits_for_one_item_of_every_other_principal() -> None:
    queue = filled(mallory=0.01, trudy=0.01)
    served(queue, 100)
    for _ in range(5):
        queue.put("alice", ("alice", 0.0001))
        assert "alice" in served(queue, 3)


def test_idle_time_gives_no_credit() -> None:
    queue = filled(alice=1.0, bob=1.0)
    served(queue, 500)
    for _ in range(100):
        queue.put("carol", ("carol", 1.0))
    assert Counter(served(queue, 99)) == {"alice": 33, "bob": 33, "carol": 33}


def test_sending_single_items_gives_no_advantage() -> None:
    queue = filled(alice=1.0)
    principals = []
    for _ in range(100):
        if "bob" not in principals[-1:]:
            queue.put("bob", ("bob", 1.0))
        principals += served(queue, 1)
    assert 45 <= principals.count("bob") <= 55


def test_dropping_keeps_the_order() -> None:
    queue: FairQueue[int] = FairQueue()
    for number in range(6):
        queue.put("even" if number % 2 == 0 else "odd", number)
    assert sorted(queue.drop(lambda number: number < 3)) == [0, 1, 2]
    left = []
    while queue:
        flow, number = queue.take()
        queue.charge(flow, 1.0)
        left.append(number)
    assert left == [4, 3, 5], "principals take turns, oldest item first"


def test_flows_without_waiting_work_are_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fair_queue, "MOST_REMEMBERED", 10)
    queue: FairQueue[Work] = FairQueue()
    for number in range(100):
        queue.put(str(number), (str(number), 1.0))
        served(queue, 1)
        assert len(queue._flows) <= 11


@pytest.mark.parametrize(("idle", "remembered"), [(1023, True), (1024, False)])
def test_1024_idle_flows_are_forgotten_and_those_with_work_remain(idle: int, remembered: bool) -> None:
    queue = filled(busy=9.0)
    busy = queue.next()
    served(queue, 1)
    for number in range(idle):
        queue.put(str(number), (str(number), 1.0))
        served(queue, 1)
    queue.put("new", ("new", 1.0))
    served(queue, 1)
    queue.put("0", ("0", 1.0))
    assert queue.next().used == (1.0 if remembered else 0.0)
    queue.put("busy", ("last", 1.0))
    assert busy.items[-1] == ("last", 1.0)


def test_a_flow_at_the_limit_of_work_in_progress_is_skipped_and_keeps_its_position() -> None:
    queue = filled(alice=1.0)
    queue.next().ahead = 2.0
    assert [queue.has_flow_below(ahead) for ahead in (2.0, 2.1)] == [False, True]
    queue.put("bob", ("bob", 1.0))
    assert [queue.take(ahead)[1][0] for ahead in (2.0, 2.1)] == ["bob", "alice"]
