"""All replicas produce the same result and reach the same state for any log entry, valid or not."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgpack
from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.book.machine import OrderBook
from orderbook.book.messages.commands import CancelOrder, DefinePair, Order, PairSpec, PlaceOrder
from orderbook.book.messages.enums import Side
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.groups.state.settings import Settings, changed
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    MalformedEnvelope,
    Proposal,
    Request,
    UnknownFormat,
    decode_entry,
)
from support.book.invariants import check_structure
from support.groups.log_writer import LogWriter, apply_entry
from support.mutation import ANYTHING, mutated, with_memory_limit

PAIR = "ETH/USDC"


def prepared_log() -> LogWriter:
    """Return the log of two replicas with a pair, a session and resting orders."""
    log = LogWriter(ReplicatedState(OrderBook()), ReplicatedState(OrderBook()))
    log.role = Role.ADMIN
    log.write(EntryType.PLAIN_COMMANDS, OrderBook().encode([DefinePair(PairSpec(PAIR))]), commands=1)
    log.open()
    log.write(EntryType.PLAIN_COMMANDS, body_of(1, 2, 3), commands=3)
    requests = [Request(EntryType.PLAIN_COMMANDS, body_of(id), 1) for id in (4, 5, 6)]
    log.joined(Proposal(requests[:2], "alice", Role.WRITER), Proposal(requests[2:], "root", Role.ADMIN))
    return log


def body_of(*ids: int) -> bytes:
    sides = (Side.BID, Side.ASK)
    return OrderBook().encode([PlaceOrder(Order(id, PAIR, sides[id % 2], 300 + id % 3, 5, "alice")) for id in ids])


BODIES = [body_of(11, 12, 13), body_of(14), OrderBook().encode([CancelOrder(1), CancelOrder(2)])]
ENTRY_BODIES = [
    *BODIES,
    msgpack.packb(["key", bytes(32), BODIES[0]]),
    msgpack.packb([5_000, True]),
    msgpack.packb([3, 7]),
    msgpack.packb({"max_sessions": 5, "max_keys": 7}),
    msgpack.packb(2),
]
TYPES = st.sampled_from([type for type in EntryType if type is not EntryType.SET_MACHINE_VERSION])


@settings(max_examples=150, deadline=None)
@given(st.lists(st.tuples(TYPES, mutated(ENTRY_BODIES), st.integers(0, 4), st.booleans()), min_size=1, max_size=6))
def test_mutated_bodies_have_the_same_result_on_every_replica(
    steps: Sequence[tuple[EntryType, bytes, int, bool]],
) -> None:
    log = prepared_log()
    for type, body, commands, in_session in steps:
        applied = log.write(type, body, session=2 if in_session else 0, first=1, commands=commands)
        assert len({state.state_hash for state in log.states}) == 1
        if type is EntryType.PLAIN_COMMANDS and not applied.outcome:
            assert sorted({event[1] for event in applied.events}) == list(range(commands))
    assert log.write(EntryType.PLAIN_COMMANDS, body_of(99), commands=1).log_index == log.index
    assert [list(state.snapshot()) for state in log.states[:1]] == [list(state.snapshot()) for state in log.states[1:]]


@settings(max_examples=150, deadline=None)
@given(st.data())
def test_mutated_entries_have_the_same_result_on_every_replica(data: st.DataObject) -> None:
    """If an entry is malformed, all replicas raise the same error before they change their state."""
    log = prepared_log()
    entry = data.draw(mutated([payload for _, payload in log.entries]))
    before = log.states[0].state_hash
    results: list[Any] = []
    for state in log.states:
        try:
            results.append(apply_entry(state, log.index + 1, entry))
        except (MalformedEnvelope, UnknownFormat) as error:
            results.append((type(error), str(error)))
            assert state.state_hash == before
    assert results[0] == results[1]
    assert log.states[0].state_hash == log.states[1].state_hash


@settings(max_examples=40, deadline=None)
@given(mutated(BODIES), st.integers(0, 5))
def test_memory_use_is_linear_in_the_body_size(body: bytes, commands: int) -> None:
    log = prepared_log()
    with_memory_limit(lambda body: log.write(EntryType.PLAIN_COMMANDS, body, commands=commands), body)


@settings(max_examples=100, deadline=None)
@given(mutated(ENTRY_BODIES) | ANYTHING.map(msgpack.packb))
def test_settings_are_changed_as_a_whole_or_not_at_all(body: bytes) -> None:
    new = changed(Settings(), body)
    assert new is None or {type(value) for value in new} == {int}


@settings(max_examples=60, deadline=None)
@given(st.data())
def test_mutated_snapshot_chunks_are_restored_or_rejected(data: st.DataObject) -> None:
    """A node verifies checksums first, so only a faulty member can produce such chunks.

    If the restore succeeds, the book must be consistent and equal to the original.
    """
    log = prepared_log()
    chunks = list(log.states[0].snapshot())
    place = data.draw(st.integers(0, len(chunks) - 1))
    damaged = [*chunks[:place], data.draw(mutated(chunks)), *chunks[place + 1 :]]
    state = ReplicatedState(OrderBook())
    try:
        for _ in state.restore(damaged):
            pass
    except (ValueError, UnknownFormat):
        return
    assert state.machine.state_hash == log.states[0].machine.state_hash
    check_structure(state.machine)


def test_the_original_entries_are_valid() -> None:
    for _, payload in prepared_log().entries:
        assert decode_entry(payload).stamp
