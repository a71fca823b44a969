"""Writes log entries and applies them to replicated states."""

from __future__ import annotations

from typing import Any, NamedTuple

import msgpack

from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
    encode_entry,
    encode_proposal,
)
from raftgroup.sessions.state import Outcome, Result
from raftgroup.state_machine import RawEvent


def entry_of(*proposals: Proposal, stamp_ms: int = 5, elapsed_ms: int = 0) -> bytes:
    return encode_entry([*map(encode_proposal, proposals)], stamp_ms, elapsed_ms)


def apply_entry(state: ReplicatedState, index: int, payload: bytes) -> tuple[Applied, list[Result]]:
    """Apply an entry without a pause. Return its effects, and the result of each request."""
    applied = state.begin(index, payload)
    results = list(state.execute())
    state.end()
    return applied, results


class Written(NamedTuple):
    """An applied entry with a single request."""

    applied: Applied
    log_index: int
    events: list[RawEvent]
    closed: tuple[int, ...]
    result: Result
    outcome: Outcome
    detail: int

    @property
    def answer(self) -> list[RawEvent]:
        return list(self.result.events[self.result.start :])


class LogWriter:
    """Writes entries for ``principal`` and ``role`` at ``clock_ms``.

    Elapsed time is counted from ``began_ms`` by this clock. Increase it to simulate time without a leader.
    """

    def __init__(self, *states: ReplicatedState) -> None:
        self.states = list(states)
        self.index = 0
        self.clock_ms = 1_000_000
        self.began_ms = 0
        self.principal = "alice"
        self.role = Role.WRITER
        self.entries: list[tuple[int, bytes]] = []  # to replay the log

    @property
    def elapsed_ms(self) -> int:
        return self.clock_ms - self.began_ms

    def write(
        self, type: EntryType, body: bytes = b"", session: int = 0, first: int = 0, commands: int = 0, acked: int = 0
    ) -> Written:
        """Append an entry with one request."""
        request = Request(type, body, commands, session, first, acked)
        applied, [result] = self.joined(Proposal([request], self.principal, self.role, 7, self.index + 1))
        events = list(applied.events)
        return Written(applied, applied.log_index, events, applied.closed, result, result.outcome, result.detail)

    def joined(self, *proposals: Proposal) -> tuple[Applied, list[Result]]:
        """Append an entry and apply it to all states. Their results must be equal. Return the first one."""
        self.index += 1
        payload = entry_of(*proposals, stamp_ms=self.clock_ms, elapsed_ms=self.elapsed_ms)
        self.entries.append((self.index, payload))
        results = [apply_entry(state, self.index, payload) for state in self.states]
        assert all(result == results[0] for result in results)
        return results[0]

    def batch(self, session: int, first: int, *amounts: int, acked: int = 0) -> Written:
        body = msgpack.packb([["add", amount] for amount in amounts])
        return self.write(EntryType.COMMANDS, body, session, first, len(amounts), acked)

    def plain(self, *commands: list[Any]) -> Written:
        return self.write(EntryType.PLAIN_COMMANDS, msgpack.packb(commands), commands=len(commands))

    def keyed(self, key: str, *amounts: int, digest: bytes | None = None) -> Written:
        commands = msgpack.packb([["add", amount] for amount in amounts])
        body = msgpack.packb([key, commands if digest is None else digest, commands])
        return self.write(EntryType.KEYED_COMMANDS, body, commands=len(amounts))

    def open(self, timeout_ms: int = 10_000, cancel: bool = False) -> int:
        """Open a session and return its id."""
        applied = self.write(EntryType.OPEN_SESSION, msgpack.packb([timeout_ms, cancel]))
        assert applied.outcome == 0, applied
        return applied.result.opened

    def close(self, session: int) -> Written:
        return self.write(EntryType.CLOSE_SESSION, session=session)

    def keep_alive(self, session: int, acked: int = 0) -> Written:
        return self.write(EntryType.KEEP_ALIVE, session=session, acked=acked)

    def tick(self, after_ms: int = 0) -> Written:
        self.clock_ms += after_ms
        return self.write(EntryType.TICK)

    def by_admin(self, type: EntryType, value: Any = None) -> Written:
        """Append an entry of an admin with a msgpack body."""
        role, self.role = self.role, Role.ADMIN
        try:
            return self.write(type, msgpack.packb(value))
        finally:
            self.role = role

    def configure(self, **changes: int) -> Written:
        return self.by_admin(EntryType.CONFIGURE, changes)


def restored(state, machine):
    copy = ReplicatedState(machine)
    for _ in copy.restore(list(state.snapshot())):
        pass
    assert (copy.index, copy.now_ms, copy.elapsed_ms) == (state.index, state.now_ms, state.elapsed_ms)
    assert copy.state_hash == state.state_hash
    return copy
