"""The schedule of a group."""

from __future__ import annotations

from random import Random

import pytest

from orderbook_operator.controller import schedule as s
from orderbook_operator.controller.metrics import ReconcileResult as Result
from orderbook_operator.controller.schedule import Schedule


def fresh() -> Schedule:
    return Schedule(Random(1))


def test_a_new_group_is_due_at_once_and_in_full() -> None:
    group = fresh()
    assert group.due(1000.0, woken=True) <= 0
    assert group.needs_full(1000.0, woken=True)


def test_a_converged_group_is_checked_every_ten_seconds_and_observed_every_five_minutes() -> None:
    group, now = fresh(), 1000.0
    group.ended(Result.CONVERGED, None, now, full=True)
    for _ in range(200):
        pause = group.due(now, woken=False)
        assert 9.0 <= pause <= 11.0
        now += pause
        if group.needs_full(now, woken=False):
            break
        group.ended(Result.CONVERGED, None, now, full=False)
    assert 1300.0 <= now <= 1311.0


def test_groups_do_not_stay_synchronised() -> None:
    random = Random(1)
    pauses = set()
    for _ in range(10):
        group = Schedule(random)
        group.ended(Result.CONVERGED, None, 0.0, full=True)
        pauses.add(group.due(0.0, woken=False))
    assert len(pauses) == 10


def test_an_event_causes_a_full_reconciliation() -> None:
    group = fresh()
    for _ in range(5):
        group.ended(Result.WAITING, ("Bootstrapping",), 1000.0, full=True)
    assert group.due(1000.0, woken=False) > 5
    assert group.due(1000.0, woken=True) == pytest.approx(s.MIN_DELAY)
    assert group.needs_full(1000.0, woken=True)


def test_a_timed_wait_ends_on_time() -> None:
    group = fresh()
    for _ in range(5):
        group.ended(Result.WAITING, ("RollingUpdate",), 1000.0, full=True, seconds=3.0)
    assert group.due(1000.0, woken=False) == pytest.approx(3.0)
    group.ended(Result.WAITING, ("RollingUpdate",), 1000.0, full=True, seconds=300.0)
    assert group.due(1000.0, woken=False) < 15


@pytest.mark.parametrize("result", [Result.ACTED, Result.STALE, Result.REFUSED, Result.FAILED])
def test_the_delay_grows_if_nothing_changes(result: Result) -> None:
    group = fresh()
    pauses = []
    for _ in range(12):
        group.ended(result, "the same", 0.0, full=True)
        pauses.append(group.due(0.0, woken=False))
        if result in (Result.ACTED, Result.STALE):  # the event may come from a program that reverts each change
            assert pauses[-1] == group.due(0.0, woken=True)
    assert pauses[0] <= 2.2
    assert pauses[-1] >= s.MAX_DELAY[result] / 2
    assert pauses[3] > 2 * pauses[0]


@pytest.mark.parametrize("result", [Result.REFUSED, Result.FAILED])
def test_a_repeated_failure_delays_neither_an_event_nor_the_end_of_a_wait(result: Result) -> None:
    group = fresh()
    for _ in range(12):
        group.ended(result, "the same", 0.0, full=True)
        assert s.MIN_DELAY < group.due(0.0, woken=True) <= 1.0
    group.ended(result, "the same", 0.0, full=True, seconds=3.0)
    assert group.due(0.0, woken=False) == pytest.approx(3.0)


def test_a_group_with_a_refused_action_is_checked_as_often_as_a_converged_one() -> None:
    group = fresh()
    for _ in range(12):
        group.ended(Result.REFUSED, "the same", 0.0, full=True)
        assert group.due(0.0, woken=False) <= 1.1 * s.CONVERGED_DELAY


def test_progress_is_continued_at_once() -> None:
    group = fresh()
    for step in range(10):
        group.ended(Result.ACTED, f"step {step}", 0.0, full=True)
        assert group.due(0.0, woken=False) < 0.3


def test_only_converged_groups_are_checked_with_one_request() -> None:
    for result in Result:
        group = fresh()
        group.ended(result, None, 0.0, full=True)
        assert group.needs_full(1.0, woken=False) is (result is not Result.CONVERGED)
