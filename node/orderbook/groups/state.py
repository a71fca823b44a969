"""The replicated state of a group: two clocks, sessions, idempotency keys, settings, and the user's state machine.

``ReplicatedState.apply`` turns a committed entry into state, with the same result on every member. It has no side
effects. The order of work within an entry is fixed:

1. Advance the clocks to the times of the entry, if these are later.
2. Close the expired sessions, ordered by deadline and id, and tell the state machine. The number per entry is bounded.
   Further expired sessions can't be used any more, and the leader proposes TICK entries to close them.
3. Execute the entry.

Log time (``now_ms``) is used for dates, such as the expiry of an order. It follows the voters' clocks and never
decreases. If they were ahead, it stands still until they reach it, or until an administrator sets it back. Elapsed time
(``elapsed_ms``) is used for durations. It advances only while there is a leader. See ``leadership.LeaderClocks``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import msgpack

from orderbook.groups.settings import Settings, changed, restored, shares
from orderbook.packing import PackedEvents, shown, unpack
from orderbook.roles import Role
from orderbook.sessions.envelope import EntryType, Envelope, UnknownFormat, decode_entry
from orderbook.sessions.idempotency_keys import MAX_DIGEST_BYTES, MAX_KEY_BYTES, IdempotencyKeys
from orderbook.sessions.state import HASH_MASK, KeepBounds, KeptResult, Outcome, Session, Sessions, mix
from orderbook.state_machine import ApplyContext, Event, StateMachine

SNAPSHOT_FORMAT = 2
RECOVERY_SHIFT = 43  # session id = recovery number << 43 | log index of the OPEN_SESSION entry
MAX_RECOVERY_NUMBER = (1 << 20) - 1
MAX_MARKS = 256  # of present and former members; the lowest ones are dropped
_CHUNK_BYTES = 64 << 10
_NO_EVENTS: list[Event] = []
_SET_MACHINE_VERSION = int(EntryType.SET_MACHINE_VERSION)


@dataclass(slots=True)
class Applied:
    """The result of one entry.

    ``events`` are the new events of this entry; the sequence of ``events[n]`` is (log_index, n). The answer to the
    client is ``answer[answer_start:]``. For a repeated request, these are the events of the entry at ``answer_index``,
    which executed it. ``closed`` and ``opened`` are ids of sessions; ``opened`` is 0 if there is none. ``metadata`` is
    the trace context of the entry.
    """

    log_index: int
    type: int
    origin: int
    request: int
    outcome: Outcome
    detail: int
    answer_index: int
    answer_start: int
    answer: Sequence[Event]
    events: Sequence[Event]
    now_ms: int
    closed: tuple[int, ...] = ()
    opened: int = 0
    metadata: dict[str, str] | None = None


class CheckResult(NamedTuple):
    """The result of a consistency check: the state hash of the majority, or None if no majority has the same."""

    check_index: int
    hash: int | None


class ReplicatedState:
    def __init__(self, machine: StateMachine) -> None:
        self.machine = machine
        self.index = 0  # last applied entry
        self.now_ms = 0  # log time
        self.elapsed_ms = 0  # elapsed time
        self.machine_version = 1
        self._use(Settings())
        self.sessions = Sessions()
        self.keys = IdempotencyKeys()
        self.checks: dict[int, int] = {}  # index of a consistency check -> own hash; the last 16, not replicated
        self.check_result: CheckResult | None = None  # the newest one; not replicated
        self.marks: dict[int, int] = {}  # member id -> index that its log has reached, see ``log_verification``
        self._last_skipped = self._before_skipped = 0  # see ``last_change_index``
        self.recovery_number = 0  # identifies the last recovery from a lost majority; 0 if there was none
        self._context = ApplyContext()

    def _use(self, settings: Settings) -> None:
        self.settings = settings
        self.shares = shares(settings)
        self._bounds = KeepBounds(settings.max_kept_results, settings.max_kept_bytes, self.shares.kept_results)

    @property
    def state_hash(self) -> int:
        """A hash of the whole state, from 0 to 2^62-1."""
        marks = sorted(self.marks.items())
        rest = mix(self.now_ms, self.elapsed_ms, self.machine_version, self.recovery_number, marks, *self.settings)
        return (self._contents_hash() + rest) & HASH_MASK

    def _contents_hash(self) -> int:
        return (self.machine.state_hash + self.sessions.hash + self.keys.hash) & HASH_MASK

    @property
    def has_begun(self) -> bool:
        """Whether the initial commands of the state machine were applied, and log time has started."""
        return self.now_ms > 0

    @property
    def last_change_index(self) -> int:
        """The index of the last entry that is not a mark, a consistency check or the result of a check."""
        return self._before_skipped if self._last_skipped == self.index else self.index

    def _skip_as_change(self) -> None:
        if self._last_skipped != self.index - 1:
            self._before_skipped = self.index - 1
        self._last_skipped = self.index

    def is_due(self, now_ms: int, elapsed_ms: int) -> bool:
        """Return whether a TICK entry with these times would do anything."""
        deadline = self.machine.next_deadline()
        due = deadline is not None and deadline <= max(now_ms, self.now_ms)
        return due or self.sessions.are_due(max(elapsed_ms, self.elapsed_ms))

    def newest_check(self) -> tuple[int, int] | None:
        """Return index and own hash of the newest consistency check, or None."""
        return next(reversed(self.checks.items()), None)

    def skip(self, index: int) -> None:
        """Advance over an entry of Raft itself: a no-op or a configuration."""
        self.index = index

    def apply(self, index: int, payload: bytes) -> Applied:
        """Apply one entry. Raises UnknownFormat, before any change, if a newer version wrote it."""
        envelope = decode_entry(payload)
        stamp, elapsed, entry_type, header, _ = envelope
        if entry_type == _SET_MACHINE_VERSION:
            self._check_known(envelope)
        if stamp > self.now_ms:
            self.now_ms = stamp
        if elapsed > self.elapsed_ms:
            self.elapsed_ms = elapsed
        self.index = index
        context = self._context
        context.index = index
        context.now_ms = self.now_ms
        context.elapsed_ms = self.elapsed_ms
        context.machine_version = self.machine_version
        context.machine_bytes = self.shares.machine
        closed, before = self._close_due(context)
        _, _, context.session, _, _, _, context.principal, context.role, metadata = header
        applied = _HANDLERS[entry_type](self, envelope, context, before)
        applied.metadata = metadata
        if closed:
            applied.closed = closed + applied.closed
        return applied

    def _check_known(self, envelope: Envelope) -> None:
        if envelope.header.role == Role.ADMIN:
            version = _unpacked(envelope.body)
            if type(version) is int and version > self.machine.version:
                raise UnknownFormat(
                    f"version {version} of the state machine {self.machine.signature!r}; "
                    f"this node supports up to {self.machine.version}"
                )

    def _close_due(self, context: ApplyContext) -> tuple[tuple[int, ...], list[Event]]:
        if not self.sessions.are_due(self.elapsed_ms):
            return (), _NO_EVENTS
        due = self.sessions.take_due(self.elapsed_ms)
        events: list[Event] = []
        for session in due:
            events += self._closed(context, session)
        return tuple(session.id for session in due), events

    def _closed(self, context: ApplyContext, session: Session) -> Sequence[Event]:
        """Tell the state machine about a removed session."""
        context.principal = session.principal
        context.role = session.role
        context.session = session.id
        return self.machine.session_closed(context, session.cancel_on_close)

    def _run(self, context: ApplyContext, body: bytes, count: int, before: list[Event]) -> tuple[Sequence[Event], int]:
        events = self.machine.apply(context, body, count)
        start = _count_unrequested(events)
        return ([*before, *events], start + len(before)) if before else (events, start)

    def _commands(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        _, _, _, header, body = envelope
        _, _, id, first, commands, acked, principal, _, _ = header
        session = self.sessions.find(id, principal, self.elapsed_ms)
        if isinstance(session, Outcome):
            return self._rejected(envelope, session, id, before)
        known = self.sessions.find_batch(session, first, commands, body)
        if known is None:
            events, start = self._run(context, body, commands, before)
            kept = KeptResult(first, commands, body, False, self.index, start, events, len(body))
            self.sessions.keep(session, kept, self._bounds)
            applied = self._answer(envelope, self.index, start, events, events)
        elif isinstance(known, KeptResult):
            applied = self._answer(envelope, known.log_index, known.start, known.events, before)
        else:
            applied = self._rejected(envelope, *known, before)
        self.sessions.touch(session, acked, self.elapsed_ms)
        self.sessions.changed(session)
        return applied

    def _plain_commands(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        events, start = self._run(context, envelope.body, envelope.header.commands, before)
        return self._answer(envelope, self.index, start, events, events)

    def _keyed_commands(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        header = envelope.header
        fields = _unpacked(envelope.body)
        if type(fields) is not list or [type(field) for field in fields] != [str, bytes, bytes]:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        key, digest, body = fields
        if len(key.encode()) > MAX_KEY_BYTES or len(digest) > MAX_DIGEST_BYTES:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        since_ms = self.elapsed_ms - self.settings.key_lifetime_ms
        self.keys.expire(since_ms)
        kept = self.keys.find(header.principal, key, since_ms)
        if kept is not None and kept.body != digest:
            return self._rejected(envelope, Outcome.KEY_REUSED, kept.log_index, before)
        if kept is not None:
            return self._answer(envelope, kept.log_index, kept.start, kept.events, before)
        events, start = self._run(context, body, header.commands, before)
        kept = KeptResult(1, header.commands, digest, True, self.index, start, events, len(body))
        most, most_bytes = self.settings.max_keys, self.shares.keys
        self.keys.keep(header.principal, key, kept, self.elapsed_ms, most, most_bytes)
        return self._answer(envelope, self.index, start, events, events)

    def _open_session(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        fields = _unpacked(envelope.body)
        if type(fields) is not list or [type(field) for field in fields] != [int, bool]:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        if len(self.sessions.by_id) >= self.settings.max_sessions:
            return self._rejected(envelope, Outcome.TOO_MANY_SESSIONS, self.settings.max_sessions, before)
        allowed = self.settings.max_sessions_of_one
        owner = self.sessions.owners.get(envelope.header.principal)
        if owner is not None and len(owner.sessions) >= allowed:
            return self._rejected(envelope, Outcome.TOO_MANY_OF_PRINCIPAL, allowed, before)
        timeout = min(max(fields[0], self.settings.min_session_timeout_ms), self.settings.max_session_timeout_ms)
        header = envelope.header
        id = self.recovery_number << RECOVERY_SHIFT | self.index
        self.sessions.open(Session(id, header.principal, header.role, timeout, fields[1], self.elapsed_ms))
        applied = self._answer(envelope, self.index, 0, _NO_EVENTS, before, detail=timeout)
        applied.opened = id
        return applied

    def _close_session(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        session = self.sessions.find(envelope.header.session, envelope.header.principal, self.elapsed_ms)
        if isinstance(session, Outcome):
            return self._rejected(envelope, session, envelope.header.session, before)
        self.sessions.remove(session)
        events = [*before, *self._closed(context, session)]
        applied = self._answer(envelope, self.index, len(events), events, events)
        applied.closed = (session.id,)
        return applied

    def _keep_alive(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        session = self.sessions.find(envelope.header.session, envelope.header.principal, self.elapsed_ms)
        if isinstance(session, Outcome):
            return self._rejected(envelope, session, envelope.header.session, before)
        self.sessions.touch(session, envelope.header.acked, self.elapsed_ms)
        self.sessions.changed(session)
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before)

    def _tick(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        events = self.machine.tick(context)
        return self._answer(envelope, self.index, 0, _NO_EVENTS, [*before, *events] if before else events)

    def _consistency_check(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        self._skip_as_change()
        applied = self._answer(envelope, self.index, 0, _NO_EVENTS, before)
        self.checks[self.index] = self.state_hash
        while len(self.checks) > 16:
            del self.checks[next(iter(self.checks))]
        return applied

    def _mark(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        self._skip_as_change()
        reached = _unpacked(envelope.body)
        if type(reached) is not int or not 0 < reached < self.index:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        member = envelope.header.origin
        self.marks[member] = max(reached, self.marks.get(member, 0))
        while len(self.marks) > MAX_MARKS:
            del self.marks[min(self.marks, key=lambda member: (self.marks[member], member))]
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before)

    def _check_result(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        self._skip_as_change()
        if envelope.header.role != Role.ADMIN:
            return self._rejected(envelope, Outcome.NOT_PERMITTED, 0, before)
        fields = _unpacked(envelope.body)
        if type(fields) is not list or [type(field) for field in fields] not in ([int, int], [int, type(None)]):
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        self.check_result = CheckResult(*fields)
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before)

    def _configure(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        if envelope.header.role != Role.ADMIN:
            return self._rejected(envelope, Outcome.NOT_PERMITTED, 0, before)
        settings = changed(self.settings, envelope.body)
        if settings is None:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        self._use(settings)
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before)

    def _set_machine_version(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        if envelope.header.role != Role.ADMIN:
            return self._rejected(envelope, Outcome.NOT_PERMITTED, 0, before)
        version = _unpacked(envelope.body)
        if type(version) is not int:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        self.machine_version = max(self.machine_version, version)
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before)

    def _recovery(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        if envelope.header.role != Role.ADMIN:
            return self._rejected(envelope, Outcome.NOT_PERMITTED, 0, before)
        number = _unpacked(envelope.body)
        if type(number) is not int or not 1 <= number <= MAX_RECOVERY_NUMBER:
            return self._rejected(envelope, Outcome.MALFORMED, 0, before)
        self.recovery_number = number
        closed = list(self.sessions.by_id.values())
        events = list(before)
        for session in closed:
            self.sessions.remove(session)
            events += self._closed(context, session)
        self.keys = IdempotencyKeys()
        applied = self._answer(envelope, self.index, 0, _NO_EVENTS, events)
        applied.closed = tuple(session.id for session in closed)
        return applied

    def _set_log_time_back(self, envelope: Envelope, context: ApplyContext, before: list[Event]) -> Applied:
        """Set log time back. The answer's ``detail`` is the correction in milliseconds, or 0 if none was needed."""
        problem = Outcome.OK if envelope.stamp else Outcome.CLOCKS_UNKNOWN
        if envelope.header.role != Role.ADMIN:
            problem = Outcome.NOT_PERMITTED
        if problem:
            return self._rejected(envelope, problem, 0, before)
        ahead_ms = self.now_ms - envelope.stamp
        self.now_ms = context.now_ms = envelope.stamp
        return self._answer(envelope, self.index, 0, _NO_EVENTS, before, ahead_ms)

    def _answer(
        self,
        envelope: Envelope,
        index: int,
        start: int,
        answer: Sequence[Event],
        events: Sequence[Event],
        detail: int = 0,
    ) -> Applied:
        _, _, entry_type, header, _ = envelope
        origin, request = header[:2]
        return Applied(
            self.index, entry_type, origin, request, Outcome.OK, detail, index, start, answer, events, self.now_ms
        )

    def _rejected(self, envelope: Envelope, outcome: Outcome, detail: int, events: list[Event]) -> Applied:
        applied = self._answer(envelope, self.index, 0, _NO_EVENTS, events, detail)
        applied.outcome = outcome
        return applied

    def snapshot(self) -> Iterator[bytes]:
        """Yield the state in chunks of bounded size.

        The first byte is the type: ``g`` clocks and settings, ``s`` sessions, ``r`` kept results, ``k`` idempotency
        keys, ``m`` the state machine.
        """
        front = [SNAPSHOT_FORMAT, self.machine.signature, self.index, self.now_ms, self.elapsed_ms]
        yield b"g" + msgpack.packb(
            [
                *front,
                self.machine_version,
                list(self.settings),
                list(self.marks.items()),
                self.recovery_number,
                self._contents_hash(),
            ]
        )
        yield from _in_chunks(b"s", self.sessions.dump())
        yield from _in_chunks(b"r", self.sessions.dump_kept())
        yield from _in_chunks(b"k", self.keys.dump())
        for chunk in self.machine.snapshot():
            yield b"m" + chunk

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        """Replace the state by a snapshot. Yields between slices of work.

        Raises UnknownFormat if a newer version wrote it, and ValueError if its contents are inconsistent.
        """
        try:
            yield from self._restore(chunks)
        except (TypeError, LookupError, AttributeError, ArithmeticError) as error:  # a value of another kind
            raise ValueError(f"malformed snapshot: {error!r:.200}") from error

    def _restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        stream = iter(chunks)
        written_hash = self._restore_front(next(stream, b""))
        self.sessions = Sessions()
        self.keys = IdempotencyKeys()
        pending: bytes | None = None
        for chunk in stream:
            if chunk[:1] == b"s":
                self.sessions.load(unpack(chunk[1:]))
            elif chunk[:1] == b"r":
                self.sessions.load_kept(unpack(chunk[1:]))
            elif chunk[:1] == b"k":
                self.keys.load(unpack(chunk[1:]))
            else:
                pending = chunk
                break
            yield
        yield from self.machine.restore(_machine_chunks(pending, stream))
        if self._contents_hash() != written_hash:
            raise ValueError(
                f"the snapshot is inconsistent: the hash of its contents is {self._contents_hash():x}, but its first "
                f"chunk contains {written_hash:x}"
            )

    def _restore_front(self, chunk: bytes) -> int:
        """Restore clocks and settings from the first chunk. Return the expected hash of the other chunks."""
        if chunk[:1] != b"g":
            raise ValueError("the first chunk of a snapshot must contain clocks and settings")
        fields = unpack(chunk[1:])
        if fields[0] != SNAPSHOT_FORMAT:
            raise UnknownFormat(f"snapshot format {fields[0]}; this version supports {SNAPSHOT_FORMAT}")
        if fields[1] != self.machine.signature:
            raise ValueError(
                f"the snapshot is of the state machine {fields[1]!r}, but this group runs {self.machine.signature!r}"
            )
        if fields[5] > self.machine.version:
            raise UnknownFormat(f"state machine version {fields[5]}; this node supports up to {self.machine.version}")
        self.index, self.now_ms, self.elapsed_ms, self.machine_version = fields[2:6]
        self._use(restored(fields[6]))
        self.marks = dict(fields[7])
        self.recovery_number, contents_hash = fields[8:]
        numbers = (*fields[2:6], *self.marks, *self.marks.values(), *fields[8:])
        if {type(value) for value in numbers} != {int}:
            raise ValueError(f"the first chunk of the snapshot has values that are not integers: {shown(fields)}")
        return int(contents_hash)


def _count_unrequested(events: Sequence[Event]) -> int:
    """Return the number of events before those of the first command."""
    if type(events) is PackedEvents:
        return events.unrequested
    count = 0
    while count < len(events) and events[count][1] < 0:
        count += 1
    return count


def _in_chunks(kind: bytes, rows: Iterable[tuple[list[Any], int]]) -> Iterator[bytes]:
    """Pack rows, given with their approximate sizes, into chunks of about _CHUNK_BYTES or one row."""
    chunk: list[list[Any]] = []
    total = 0
    for row, size in rows:
        if chunk and total + size > _CHUNK_BYTES:
            yield kind + msgpack.packb(chunk)
            chunk, total = [], 0
        chunk.append(row)
        total += size
    if chunk:
        yield kind + msgpack.packb(chunk)


def _machine_chunks(first: bytes | None, rest: Iterator[bytes]) -> Iterator[bytes]:
    if first is not None:
        yield first[1:]
    for chunk in rest:
        yield chunk[1:]


def _unpacked(body: bytes) -> Any:
    """Return the value of a msgpack body, or None if it is malformed."""
    try:
        return unpack(body)
    except Exception:  # noqa: BLE001 - all members must treat malformed bytes in the same way
        return None


_HANDLERS: dict[int, Callable[[ReplicatedState, Envelope, ApplyContext, list[Event]], Applied]] = {
    EntryType.COMMANDS: ReplicatedState._commands,
    EntryType.PLAIN_COMMANDS: ReplicatedState._plain_commands,
    EntryType.KEYED_COMMANDS: ReplicatedState._keyed_commands,
    EntryType.OPEN_SESSION: ReplicatedState._open_session,
    EntryType.CLOSE_SESSION: ReplicatedState._close_session,
    EntryType.KEEP_ALIVE: ReplicatedState._keep_alive,
    EntryType.TICK: ReplicatedState._tick,
    EntryType.CONSISTENCY_CHECK: ReplicatedState._consistency_check,
    EntryType.CHECK_RESULT: ReplicatedState._check_result,
    EntryType.CONFIGURE: ReplicatedState._configure,
    EntryType.SET_MACHINE_VERSION: ReplicatedState._set_machine_version,
    EntryType.RECOVERY: ReplicatedState._recovery,
    EntryType.SET_LOG_TIME_BACK: ReplicatedState._set_log_time_back,
    EntryType.MARK: ReplicatedState._mark,
}
