"""Sessions: clients can repeat a request, and it is executed only once.

A log entry opens a session for a principal. Its commands are numbered from 1 without gaps, and arrive in batches. A
batch

- is executed if its first command directly follows the last executed command;
- is answered with the stored result if it was executed before and has the same bytes;
- is rejected otherwise: if there is a gap, if the bytes differ, or if its result is no longer stored.

All of this is replicated state. A session ends when its client has been idle for the session's timeout. This is
measured by elapsed time, which stands still while the group has no leader.

The client acknowledges results (``acked``), which are then dropped. There are also limits for the number and the size
of the results. If a session exceeds its own limits, it loses its oldest results, but keeps the newest one. So a client
with one batch in flight always gets its answer. If all sessions together exceed the total limit, the principal with the
most results loses its oldest ones. A principal that uses more than a quarter of the total limit can also lose its
newest results. So no principal can displace the results of others.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from hashlib import blake2b
from heapq import heapify, heappop, heappush, heapreplace
from typing import Any

import msgpack
from msgspec import Struct

from raftgroup.state_machine import RawEvent

HASH_MASK = (1 << 62) - 1
CLOSED_PER_ENTRY = 256  # maximum number of expired sessions that one log entry closes
CLOSED_BYTES_PER_ENTRY = 4 << 20  # size of the results that are dropped with them
MOST_CHANGED = 250  # changed sessions after which the hash is updated; that takes a millisecond
EVENT_BYTES = 250  # approximate memory of an event


@dataclass(frozen=True, slots=True)
class KeepBounds:
    """The limits for kept results: batches and bytes of one session, and bytes of all sessions."""

    batches: int
    size: int
    size_of_all: int


class Outcome(IntEnum):
    """How a request ended. If it isn't OK, the request changed nothing. Numbers are part of the wire format."""

    OK = 0
    SEQUENCE_GAP = 1  # detail: the expected number
    REPEAT_DIFFERS = 2  # another batch was executed with this number
    RESULT_DROPPED = 3  # the batch was executed, but its result is no longer stored
    SESSION_UNKNOWN = 4  # expired, closed, or never opened
    NOT_OWNER = 5  # the session belongs to another principal or role
    TOO_MANY_SESSIONS = 6  # detail: the limit
    KEY_REUSED = 7  # the idempotency key was used for another request
    MALFORMED = 8  # the body of the entry doesn't match its type
    NOT_PERMITTED = 9  # the role doesn't allow this
    TOO_MANY_OF_PRINCIPAL = 10  # detail: the limit for one principal
    CLOCKS_UNKNOWN = 11  # the leader doesn't know the clocks of enough voters
    DEMOTED = 12  # another group has taken over, or is about to
    REVOKED = 13  # the credential of the principal was revoked


class Result(Struct, gc=False):
    """The result of a request. ``events[n]`` has the sequence (log_index, ordinal + n).

    The answer to the client is ``events[start:]``; the events before it, such as expiries, were not requested.
    ``replayed`` means that this is the stored result of an earlier request. ``opened`` is the id of a new session.
    """

    log_index: int
    ordinal: int = 0
    start: int = 0
    events: Sequence[RawEvent] = ()
    outcome: Outcome = Outcome.OK
    detail: int = 0
    opened: int = 0
    replayed: bool = False


class KeptResult(Struct, gc=False):
    """A batch and its result, stored for repeated requests."""

    first: int
    commands: int
    body: bytes  # the batch, or its digest after a restart
    is_digest: bool
    result: Result
    size: int  # approximate memory; the same on all members, whether they store the body or a digest

    def replay(self) -> Result:
        result = self.result
        return Result(result.log_index, result.ordinal, result.start, result.events, replayed=True)

    def to_row(self) -> list[Any]:
        """Return the fields for a snapshot."""
        digest = self.body if self.is_digest else digest_of(self.body)
        result = self.result
        return [
            self.first,
            self.commands,
            digest,
            result.log_index,
            result.ordinal,
            result.start,
            list(result.events),
            self.size,
        ]

    @classmethod
    def from_row(cls, row: list[Any]) -> KeptResult:
        first, commands, digest, index, ordinal, start, events, size = row
        return cls(first, commands, digest, True, Result(index, ordinal, start, [*map(tuple, events)]), size)


class Owner:
    """A principal with open sessions, and the size of their results."""

    __slots__ = ("kept_bytes", "name", "sessions")

    def __init__(self, name: str) -> None:
        self.name = name
        self.sessions: dict[int, Session] = {}
        self.kept_bytes = 0


class Session:
    __slots__ = (
        "acked",
        "active_ms",
        "cancel_on_close",
        "id",
        "kept",
        "kept_bytes",
        "last",
        "mix",
        "owner",
        "principal",
        "role",
        "timeout_ms",
    )

    def __init__(self, id: int, principal: str, role: int, timeout_ms: int, cancel_on_close: bool, now_ms: int) -> None:
        self.id = id
        self.principal = principal
        self.role = role
        self.timeout_ms = timeout_ms
        self.cancel_on_close = cancel_on_close
        self.active_ms = now_ms
        self.last = 0
        self.acked = 0
        self.kept: deque[KeptResult] = deque()
        self.kept_bytes = 0
        self.owner = Owner(principal)  # replaced by the shared one when the session is opened
        self.mix = 0

    @property
    def deadline_ms(self) -> int:
        return self.active_ms + self.timeout_ms


def digest_of(body: bytes) -> bytes:
    return blake2b(body, digest_size=16).digest()


def mix(*fields: Any) -> int:
    """Return a hash of plain values, from 0 to 2^62-1. It doesn't depend on the process, unlike ``hash``."""
    return int.from_bytes(blake2b(msgpack.packb(fields), digest_size=8).digest(), "big") & HASH_MASK


class Sessions:
    """All sessions of a group.

    ``hash`` is the sum of one hash for each session. Only the hashes of changed sessions are computed again.
    """

    def __init__(self) -> None:
        self.by_id: dict[int, Session] = {}
        self.owners: dict[str, Owner] = {}  # principals with open sessions
        self.kept_bytes = 0
        self._hash = 0
        self._changed: dict[int, Session] = {}  # changed since the last ``hash``
        self._deadlines: list[
            tuple[int, int]
        ] = []  # a heap of (deadline, id); a stored deadline may be earlier than the real one, never later

    def open(self, session: Session) -> None:
        self.by_id[session.id] = session
        session.owner = self.owners.setdefault(session.principal, session.owner)
        session.owner.sessions[session.id] = session
        heappush(self._deadlines, (session.deadline_ms, session.id))
        self.changed(session)

    def remove(self, session: Session) -> None:
        del self.by_id[session.id]
        self._changed.pop(session.id, None)
        owner = session.owner
        del owner.sessions[session.id]
        if not owner.sessions:
            del self.owners[owner.name]
        owner.kept_bytes -= session.kept_bytes
        self.kept_bytes -= session.kept_bytes
        self._hash = (self._hash - session.mix) & HASH_MASK
        if len(self._deadlines) > 2 * len(self.by_id) + 64:  # most belong to closed sessions
            self._deadlines = [(open.deadline_ms, open.id) for open in self.by_id.values()]
            heapify(self._deadlines)

    def changed(self, session: Session) -> None:
        """Must be called after each change to a session."""
        self._changed[session.id] = session
        if len(self._changed) > MOST_CHANGED:
            self._mix_changed()

    @property
    def hash(self) -> int:
        self._mix_changed()
        return self._hash

    def _mix_changed(self) -> None:
        for s in self._changed.values():
            indexes = (s.kept[0].result.log_index, s.kept[-1].result.log_index) if s.kept else ()
            terms = (s.id, s.principal, s.role, s.timeout_ms, s.cancel_on_close)
            new = mix(*terms, s.active_ms, s.last, s.acked, len(s.kept), s.kept_bytes, *indexes)
            self._hash = (self._hash - s.mix + new) & HASH_MASK
            s.mix = new
        self._changed.clear()

    def are_due(self, now_ms: int) -> bool:
        """Return whether a session has expired."""
        if not self._deadlines or self._deadlines[0][0] > now_ms:
            return False
        deadline = self.next_deadline()
        return deadline is not None and deadline <= now_ms

    def next_deadline(self) -> int | None:
        """Return when the next session expires, or None."""
        heap = self._deadlines
        while heap:
            deadline, id = heap[0]
            session = self.by_id.get(id)
            if session is None:
                heappop(heap)
            elif session.deadline_ms > deadline:
                heapreplace(heap, (session.deadline_ms, id))
            else:
                return deadline
        return None

    def take_due(self, now_ms: int) -> list[Session]:
        """Remove and return expired sessions, ordered by deadline and id.

        Their number and the size of their results are bounded. Further sessions remain due.
        """
        taken: list[Session] = []
        left = CLOSED_BYTES_PER_ENTRY
        while len(taken) < CLOSED_PER_ENTRY:
            deadline = self.next_deadline()
            if deadline is None or deadline > now_ms:
                break
            session = self.by_id[self._deadlines[0][1]]
            left -= self._drop_results(session, left)
            if session.kept:
                self.changed(session)
                break
            self.remove(session)
            taken.append(session)
        return taken

    def find(self, id: int, principal: str, role: int, now_ms: int) -> Session | Outcome:
        """Return a session. An expired one is unknown, even if it wasn't removed yet."""
        session = self.by_id.get(id)
        if session is None or session.active_ms + session.timeout_ms <= now_ms:
            return Outcome.SESSION_UNKNOWN
        return session if session.principal == principal and session.role == role else Outcome.NOT_OWNER

    def find_batch(
        self, session: Session, first: int, commands: int, body: bytes
    ) -> KeptResult | tuple[Outcome, int] | None:
        """Return the stored result of a batch, None if the batch must be executed now, or the reason of a rejection."""
        if first < 1 or commands < 1:
            return Outcome.MALFORMED, first
        if first == session.last + 1:
            return None
        if first > session.last:
            return Outcome.SEQUENCE_GAP, session.last + 1
        for kept in session.kept:
            if kept.first == first:
                same = kept.commands == commands and (
                    kept.body == body if not kept.is_digest else kept.body == digest_of(body)
                )
                return kept if same else (Outcome.REPEAT_DIFFERS, first)
        if session.kept and first > session.kept[0].first:
            return Outcome.REPEAT_DIFFERS, first
        return Outcome.RESULT_DROPPED, first

    def touch(self, session: Session, acked: int, now_ms: int) -> None:
        """Extend the session after a request, and drop the results that the client has acknowledged."""
        session.active_ms = now_ms
        if acked > session.acked:
            session.acked = acked = acked if acked < session.last else session.last
            kept = session.kept
            while kept and (oldest := kept[0]).first + oldest.commands <= acked + 1:
                self._drop_oldest(session)
        if session.id not in self._changed:
            self.changed(session)

    def keep(self, session: Session, kept: KeptResult, bounds: KeepBounds) -> None:
        """Store the result of an executed batch."""
        session.last = kept.first + kept.commands - 1
        self._append(session, kept)
        while (len(session.kept) > bounds.batches or session.kept_bytes > bounds.size) and len(session.kept) > 1:
            self._drop_oldest(session)
        if self.kept_bytes > bounds.size_of_all:
            self._make_room(bounds.size_of_all)

    def _make_room(self, most: int) -> None:
        """Drop results until at most ``most`` bytes are left.

        The principal with the most results loses the oldest ones of its largest session.
        """
        while self.kept_bytes > most:
            for owner in sorted(self.owners.values(), key=lambda owner: (-owner.kept_bytes, owner.name)):
                spared = 0 if owner.kept_bytes > most // 4 else 1
                losing = [session for session in owner.sessions.values() if len(session.kept) > spared]
                if losing:
                    break
            else:
                return
            fullest = max(losing, key=lambda session: (session.kept_bytes, session.id))
            self._drop_oldest(fullest)
            self.changed(fullest)

    def _append(self, session: Session, kept: KeptResult) -> None:
        size = kept.size
        session.kept.append(kept)
        session.kept_bytes += size
        session.owner.kept_bytes += size
        self.kept_bytes += size

    def _drop_results(self, session: Session, most: int) -> int:
        """Drop the oldest results of a session until ``most`` bytes are dropped. Return the number of bytes."""
        before = session.kept_bytes
        while session.kept and before - session.kept_bytes < most:
            self._drop_oldest(session)
        return before - session.kept_bytes

    def _drop_oldest(self, session: Session) -> None:
        size = session.kept.popleft().size
        session.kept_bytes -= size
        session.owner.kept_bytes -= size
        self.kept_bytes -= size

    def dump(self) -> Iterator[tuple[list[Any], int]]:
        """Yield the sessions for a snapshot, in the order of their ids, with their approximate sizes."""
        for s in self.by_id.values():
            row = [s.id, s.principal, s.role, s.timeout_ms, s.cancel_on_close, s.active_ms, s.last, s.acked]
            yield row, EVENT_BYTES

    def load(self, rows: list[list[Any]]) -> None:
        """Add sessions of a snapshot. Raises ValueError if they aren't in the order of their ids."""
        for id, principal, role, timeout_ms, cancel, active_ms, last, acked in rows:
            if self.by_id and id <= next(reversed(self.by_id)):
                raise ValueError(f"the snapshot is inconsistent: session {id} follows {next(reversed(self.by_id))}")
            session = Session(id, principal, role, timeout_ms, cancel, active_ms)
            session.last, session.acked = last, acked
            self.open(session)

    def dump_kept(self) -> Iterator[tuple[list[Any], int]]:
        """Yield the results for a snapshot, with their approximate sizes."""
        for session in self.by_id.values():
            for kept in session.kept:
                yield [session.id, *kept.to_row()], kept.size

    def load_kept(self, rows: list[list[Any]]) -> None:
        """Add results of a snapshot, after its sessions. Raises ValueError if their numbers don't match."""
        for id, *row in rows:
            session, kept = self.by_id[id], KeptResult.from_row(row)
            first, commands = kept.first, kept.commands
            newest = session.kept[-1] if session.kept else None
            if first + commands - 1 > session.last or (newest and first != newest.first + newest.commands):
                raise ValueError(
                    f"the snapshot is inconsistent: session {id} executed {session.last} commands, but the result "
                    f"of {first} to {first + commands - 1} follows {newest and newest.first + newest.commands - 1}"
                )
            self._append(session, kept)
            self.changed(session)
