"""Which entries the leader proposes for the group itself."""

import msgpack
import pytest

from raftgroup import ApplyContext, StateMachine
from raftgroup.api.typed_machine import TypedMachine
from raftgroup.groups.leader.housekeeping import CHECK_INTERVAL_MS, Housekeeping
from raftgroup.groups.state.replicated import CheckResult, ReplicatedState
from raftgroup.sessions.envelope import (
    EntryType,
    Request,
)
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter

INITIAL = [msgpack.packb([["add", 0]]), msgpack.packb([["add", 1]])]


class Leader:
    def __init__(self, initial=(), check_every=100, machine=None):
        self.state = ReplicatedState(machine or Counter(initial=initial))
        self.log = LogWriter(self.state)
        self.log.write(EntryType.TICK)
        self.housekeeping = Housekeeping(self.state, check_every)
        self.housekeeping.start_term(1)

    def due(self, result=None, version=0, memory=0):
        return self.housekeeping.due(self.log.clock_ms, self.log.elapsed_ms, result, version, memory)

    def apply(self, type, *fields):
        written = self.log.write(type, *fields)
        self.housekeeping.applied(written.applied.type)
        return written


@pytest.fixture
def leader():
    return Leader()


def test_nothing_is_proposed_without_a_reason(leader):
    assert leader.due() == []


def test_the_first_leader_starts_log_time_once_the_clocks_are_known():
    housekeeping = Housekeeping(ReplicatedState(Counter()), 100)
    housekeeping.start_term(1)
    assert housekeeping.due(0, 0, None, 0) == []
    assert housekeeping.due(1000, 50, None, 0) == [Request(EntryType.TICK)]
    assert housekeeping.due(1000, 50, None, 0) == []


def test_the_initial_commands_are_proposed_once_per_term():
    leader = Leader(initial=INITIAL)
    initial = [Request(EntryType.PLAIN_COMMANDS, body, 1) for body in INITIAL]
    assert leader.due() == initial
    assert leader.due() == []
    leader.housekeeping.start_term(1)
    assert leader.due() == []
    leader.housekeeping.start_term(2)
    assert leader.due() == initial


def test_a_passed_deadline_needs_one_tick(leader):
    leader.log.plain(["alarm", 100])
    leader.log.clock_ms += 99
    assert leader.due() == []
    leader.log.clock_ms += 1
    assert leader.due() == [Request(EntryType.TICK)]
    assert leader.due() == []
    leader.apply(EntryType.TICK)
    assert leader.due() == []


def test_ticks_are_repeated_while_something_is_due(leader):
    leader.log.plain(*[["alarm", 100]] * 5)
    leader.log.clock_ms += 100
    ticks = 0
    while leader.due() == [Request(EntryType.TICK)]:
        assert leader.apply(EntryType.TICK).events
        ticks += 1
    assert ticks == 3


def test_deadlines_are_compared_with_log_time_if_the_clock_is_behind(leader):
    leader.log.plain(*[["alarm", 100]] * 5)
    leader.log.tick(after_ms=200)
    leader.log.clock_ms -= 5_000
    assert leader.due() == [Request(EntryType.TICK)]


def test_an_expired_session_needs_a_tick(leader):
    session = leader.log.open(timeout_ms=5_000)
    leader.log.clock_ms += 5_000
    assert leader.due() == [Request(EntryType.TICK)]
    assert leader.apply(EntryType.TICK).closed == (session,)
    assert leader.due() == []


def test_a_consistency_check_follows_after_a_number_of_entries():
    leader = Leader(check_every=10)
    for _ in range(9):
        leader.log.plain(["add", 1])
    assert leader.due() == []
    leader.log.plain(["add", 1])
    assert leader.due() == [Request(EntryType.CONSISTENCY_CHECK)]
    leader.log.plain(["add", 1])
    assert leader.due() == []
    leader.apply(EntryType.CONSISTENCY_CHECK)
    for _ in range(9):
        leader.log.plain(["add", 1])
        assert leader.due() == []
    leader.log.plain(["add", 1])
    assert leader.due() == [Request(EntryType.CONSISTENCY_CHECK)]


def test_a_check_result_is_proposed_once(leader):
    entry = Request(EntryType.CHECK_RESULT, msgpack.packb([5, 77]))
    assert leader.due(result=CheckResult(5, 77)) == [entry]
    assert leader.due(result=CheckResult(5, 77)) == []
    leader.apply(EntryType.CHECK_RESULT)
    assert leader.due(result=CheckResult(6, None)) == [Request(EntryType.CHECK_RESULT, msgpack.packb([6, None]))]


def test_a_newer_version_is_proposed_once_and_an_older_one_never(leader):
    raising = [Request(EntryType.SET_MACHINE_VERSION, msgpack.packb(2))]
    assert leader.due(version=0) == leader.due(version=1) == []
    assert leader.due(version=2) == raising
    assert leader.due(version=2) == []
    leader.log.by_admin(EntryType.SET_MACHINE_VERSION, 2)
    leader.housekeeping.applied(EntryType.SET_MACHINE_VERSION)
    assert leader.due(version=2) == leader.due(version=1) == []


def test_a_version_that_is_held_is_not_raised(leader):
    leader.log.configure(hold_machine_version=1)
    assert leader.due(version=2) == []
    leader.log.configure(hold_machine_version=0)
    assert len(leader.due(version=2)) == 1


def test_entries_that_could_not_be_proposed_are_repeated():
    leader = Leader(initial=INITIAL, check_every=1)
    leader.log.plain(["alarm", 0])
    everything = leader.due(result=CheckResult(5, 77), version=2)
    assert [entry.type for entry in everything] == [
        *(EntryType.PLAIN_COMMANDS, EntryType.PLAIN_COMMANDS),
        *(EntryType.TICK, EntryType.CONSISTENCY_CHECK, EntryType.CHECK_RESULT, EntryType.SET_MACHINE_VERSION),
    ]
    assert leader.due(result=CheckResult(5, 77), version=2) == []
    leader.housekeeping.retry()
    assert leader.due(result=CheckResult(5, 77), version=2) == everything


def test_a_new_term_starts_again(leader):
    assert len(leader.due(result=CheckResult(5, 77))) == 1
    leader.housekeeping.start_term(2)
    assert len(leader.due(result=CheckResult(5, 77))) == 1


def test_the_memory_of_the_smallest_member_becomes_a_setting(leader):
    leader.due()
    assert leader.due(memory=0) == []
    assert leader.due(memory=leader.state.settings.member_memory) == []
    entry = Request(EntryType.CONFIGURE, msgpack.packb({"member_memory": 2 << 30}))
    assert leader.due(memory=2 << 30) == [entry]
    assert leader.due(memory=2 << 30) == [], "the entry is already proposed"
    before = leader.state.shares.machine
    leader.log.configure(member_memory=2 << 30)
    leader.housekeeping.applied(EntryType.CONFIGURE)
    assert leader.due(memory=2 << 30) == []
    assert leader.state.shares.machine > before


class Sum(StateMachine):
    signature = "sum"
    state: int = 0

    def apply(self, command: int, context: ApplyContext) -> None:
        self.state += command


def test_a_quiet_group_checks_a_typed_machine_soon_after_a_command_and_then_rests():
    machine = TypedMachine(Sum())
    leader, check = Leader(machine=machine), [Request(EntryType.CONSISTENCY_CHECK)]
    for term in (1, 2):
        leader.log.write(EntryType.PLAIN_COMMANDS, machine.encode([1]), 1)
        leader.housekeeping.start_term(term)  # a new leader checks the commands of its predecessor
        assert leader.due() == []
        leader.log.clock_ms += CHECK_INTERVAL_MS
        assert leader.due() == check
        leader.apply(EntryType.CONSISTENCY_CHECK)
    leader.log.clock_ms += 100 * CHECK_INTERVAL_MS
    assert leader.due() == []


def test_a_machine_of_bytes_is_checked_only_after_a_number_of_entries(leader):
    leader.log.plain(["add", 1])
    leader.log.clock_ms += 100 * CHECK_INTERVAL_MS
    assert leader.due() == []
