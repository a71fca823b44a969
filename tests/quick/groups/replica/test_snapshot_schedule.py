"""Members take snapshots at different log positions."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.groups.replica.snapshots import SnapshotSchedule

MEMBERS = (30, 10, 20)


def written(schedule: SnapshotSchedule, last: int, size: int = 0) -> list[int]:
    """Return the indexes of the snapshots up to ``last``. Each entry has ``size`` bytes."""
    taken = [0]
    for index in range(1, last + 1):
        schedule.log_grew(size)
        if schedule.is_due(index, taken[-1]):
            schedule.restart(MEMBERS)
            taken.append(index)
    return taken[1:]


@pytest.mark.parametrize(("own", "taken"), [(10, [12, 24, 36]), (20, [4, 16, 28, 40]), (30, [8, 20, 32])])
def test_members_take_snapshots_at_different_entries(own: int, taken: list[int]) -> None:
    assert written(SnapshotSchedule(12, 1 << 30, own, MEMBERS), 40) == taken


@pytest.mark.parametrize(("own", "taken"), [(10, [12, 24, 36]), (20, [8, 20, 32]), (30, [4, 16, 28, 40])])
def test_members_take_snapshots_at_different_sizes(own: int, taken: list[int]) -> None:
    assert written(SnapshotSchedule(10**9, 1200, own, MEMBERS), 40, size=100) == taken


def test_a_learner_counts_from_the_start() -> None:
    assert written(SnapshotSchedule(10, 1 << 30, 7, MEMBERS), 25) == [10, 20]


def test_a_new_voter_gets_its_place_with_its_first_snapshot() -> None:
    assert written(SnapshotSchedule(12, 1 << 30, 20, (10, 30)), 40) == [12, 16, 28, 40]


@given(st.integers(1, 50), st.integers(0, 500), st.integers(1, 7), st.data())
def test_the_next_snapshot_is_due_within_the_interval(every: int, newest: int, count: int, data: st.DataObject) -> None:
    own = data.draw(st.integers(1, count))
    schedule = SnapshotSchedule(every, 1 << 30, own, range(1, count + 1))
    assert not schedule.is_due(newest, newest)
    assert schedule.is_due(newest + every, newest)
