"""The clocks that a leader writes into its entries."""

import pytest

from raftgroup.groups.leader.leader_clocks import LeaderClocks


class Machine:
    """A leader that ticks every 50 ms."""

    def __init__(self, elapsed_ms=0):
        self.wall_ms = 1_000_000
        self.now = 77.0
        self.clocks = LeaderClocks(lambda: self.wall_ms, 500, 0.1)
        self.clocks.begin(self.now, elapsed_ms)

    def passes(self, seconds):
        self.now += seconds
        self.wall_ms += round(seconds * 1000)

    def tick(self, state_ms=0, median_ms=None):
        self.clocks.tick(self.now, state_ms, self.wall_ms if median_ms is None else median_ms)
        return self.clocks.read(self.now)


@pytest.fixture
def machine():
    return Machine()


@pytest.mark.parametrize(
    ("median", "stamp"),
    [
        (1_000_400, 1_000_000),
        (999_600, 1_000_000),
        (900_000, 900_500),  # the leader's clock is ahead
        (1_100_000, 1_099_500),  # the leader's clock is behind
        (0, 0),  # too few clocks are known
    ],
)
def test_log_time_is_the_leaders_clock_near_the_median_of_the_voters(machine, median, stamp):
    assert machine.tick(median_ms=median)[0] == stamp


def test_log_time_advances_between_two_ticks(machine):
    machine.tick(median_ms=900_000)
    machine.passes(0.04)
    assert machine.clocks.read(machine.now)[0] == 900_540


def test_elapsed_time_continues_from_the_replicated_state_while_the_leader_runs():
    machine = Machine(elapsed_ms=5_000)
    for _ in range(20):
        machine.passes(0.05)
        machine.tick()
    machine.passes(0.03)
    assert machine.clocks.read(machine.now)[1] == pytest.approx(6_030, abs=1)


def test_time_in_which_the_leader_was_suspended_does_not_count(machine):
    machine.tick()
    machine.passes(3_600.0)
    assert machine.clocks.read(machine.now)[1] == 100
    assert machine.tick()[1] == 100
    machine.passes(0.05)
    assert machine.tick()[1] == pytest.approx(150, abs=1)


def test_a_jump_of_the_wall_clock_does_not_count(machine):
    machine.tick()
    for jump in (400 * 86_400_000, -400 * 86_400_000):
        machine.wall_ms += jump
        machine.passes(0.05)
        machine.tick()
    assert machine.clocks.read(machine.now)[1] == pytest.approx(100, abs=1)


def test_late_entries_of_an_earlier_leader_advance_elapsed_time(machine):
    machine.passes(0.05)
    assert machine.tick(state_ms=9_000)[1] == 9_000
    machine.passes(0.05)
    assert machine.tick(state_ms=9_000)[1] == pytest.approx(9_050, abs=1)
