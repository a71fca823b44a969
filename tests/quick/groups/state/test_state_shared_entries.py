"""Requests that share an entry have their own results, sequences and budgets."""

import msgpack
import pytest
from msgspec.structs import replace

from orderbook.book import (
    CancelAll,
    DefinePair,
    EventKind,
    Order,
    OrderBook,
    OrderCount,
    PairSpec,
    PlaceOrder,
    Side,
    encode_commands,
)
from orderbook.book.messages.constants import CANCELS_PER_BATCH
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.packing import PackedEvents
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request
from raftgroup.sessions.state import Outcome
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter

BODY = msgpack.packb([["add", 5]])
PLAIN = Request(EntryType.PLAIN_COMMANDS, BODY, 1)
IN_SESSION = Request(EntryType.COMMANDS, BODY, 1, session=1, first=1)
KEYED = Request(EntryType.KEYED_COMMANDS, msgpack.packb(["key", b"digest", BODY]), 1)


@pytest.fixture
def log():
    log = LogWriter(ReplicatedState(Counter()))
    assert log.open(timeout_ms=10_000) == IN_SESSION.session
    return log


def by(principal, *requests, role=Role.WRITER):
    return Proposal(list(requests), principal, role)


def test_ordinals_continue_and_offsets_restart(log):
    log.plain(*[["alarm", 1]] * 3)
    log.clock_ms += 10_000
    applied, results = log.joined(by("alice", PLAIN, PLAIN), by("bob", PLAIN))
    assert [event[0] for event in applied.events] == ["closed", "rang", "rang", "added", "rang", "added", "added"]
    assert [(result.ordinal, result.start) for result in results] == [(1, 2), (4, 1), (6, 0)]
    assert [result.events[result.start :] for result in results] == [[("added", 0, total)] for total in (5, 10, 15)]


def test_each_request_has_its_own_principal_role_and_session(log):
    _, results = log.joined(by("alice", IN_SESSION, KEYED), by("bob", IN_SESSION, KEYED, role=Role.ADMIN))
    assert results[2].outcome is Outcome.NOT_OWNER
    assert [run[1:4] for run in log.states[0].machine.runs] == [["alice", 2, 1], ["alice", 2, 0], ["bob", 3, 0]]


@pytest.mark.parametrize("repeated", [IN_SESSION, KEYED])
def test_a_repetition_gets_the_same_sequence_in_the_same_entry_and_after_a_snapshot(log, repeated):
    applied, [_, first, second, last] = log.joined(by("alice", PLAIN, repeated, repeated, PLAIN))
    assert (first.ordinal, first.replayed, last.ordinal, len(applied.events)) == (1, False, 2, 3)
    assert second == replace(first, replayed=True)
    restored = ReplicatedState(Counter())
    list(restored.restore(log.states[0].snapshot()))
    log.states.append(restored)
    assert log.joined(by("alice", repeated))[1] == [second]
    assert restored.machine.total == 15


def test_a_trader_does_not_use_up_the_cancels_of_another():
    def batch(*commands):
        return Request(EntryType.PLAIN_COMMANDS, encode_commands(commands), len(commands))

    log, traders = LogWriter(ReplicatedState(OrderBook())), ("alice", "bob")
    log.joined(by("root", batch(DefinePair(PairSpec("A/B"))), role=Role.ADMIN))
    for trader in traders:
        log.joined(by(trader, batch(*[PlaceOrder(Order(None, "A/B", Side.BID, 9, 1, trader))] * CANCELS_PER_BATCH)))
    applied, results = log.joined(*(by(trader, batch(CancelAll(trader))) for trader in traders))
    assert log.states[0].machine.query(OrderCount()) == 0
    assert sum(event[0] == EventKind.CANCELLED for event in applied.events) == 2 * CANCELS_PER_BATCH
    assert type(applied.events) is PackedEvents
    assert list(applied.events) == [*results[0].events, *results[1].events]
    assert results[1].ordinal == len(results[0].events)
