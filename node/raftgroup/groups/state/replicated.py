"""The replicated state of a group: two clocks, sessions, idempotency keys, settings, and the user's state machine.

A committed entry changes the state in the same way on every member, and has no side effects. It is applied in steps:

1. ``begin`` advances the clocks to the times of the entry, if these are later. Then it closes the expired sessions,
   ordered by deadline and id, and tells the state machine. The number per entry is bounded. Further expired sessions
   can't be used any more, and the leader proposes TICK entries to close them.
2. ``execute`` executes its requests one by one. The caller may pause between them, but must not read the
   state then.
3. ``end`` advances ``index``.

Log time (``now_ms``) is used for dates, such as the end of a lease. It follows the voters' clocks and never
decreases. If they were ahead, it stands still until they reach it, or until an administrator sets it back. Elapsed time
(``elapsed_ms``) is used for durations. It advances only while there is a leader. See ``LeaderClocks``.

While the group is demoted, the state machine is not called and no session begins or ends. Repeated requests still get
their stored results.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

import msgpack
import msgspec
from msgspec import Struct
from msgspec.structs import replace

from raftgroup.groups.state.archive_state import (
    NO_ARCHIVE,
    ArchiveState,
    Change,
    Cut,
    Demotion,
    Origin,
    Position,
    decode_record,
    encode_record,
)
from raftgroup.groups.state.settings import Settings, changed, restored, shares
from raftgroup.packing import PackedEvents, concatenated, in_chunks, shown, unpack
from raftgroup.roles import READ_ONLY, Role
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    ProxiedSessions,
    Request,
    UnknownFormat,
    decode_entry,
    first_proposal,
)
from raftgroup.sessions.idempotency_keys import MAX_DIGEST_BYTES, MAX_KEY_BYTES, IdempotencyKeys
from raftgroup.sessions.state import (
    EVENT_BYTES,
    HASH_MASK,
    KeepBounds,
    KeptResult,
    Outcome,
    Result,
    Session,
    Sessions,
    mix,
)
from raftgroup.shares import exceeds_share
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent, SelfChecking

SNAPSHOT_FORMAT = 1
RECOVERY_SHIFT = 43  # session id = recovery number << 43 | log index of the OPEN_SESSION entry
MAX_RECOVERY_NUMBER = (1 << 20) - 1
MAX_MARKS = 256  # of present and former members; the lowest ones are dropped
KEPT_CHECKS = 16
_WRITER, _PROXY = Role.WRITER, Role.PROXY
_SET_MACHINE_VERSION = EntryType.SET_MACHINE_VERSION

Sender = tuple[int, str, int]  # the ordinal at which the events of a request begin, its principal and its role


class Applied(Struct, gc=False):
    """An entry and its effects. ``now_ms``, ``events`` and ``closed`` are complete when the entry has ended."""

    log_index: int
    now_ms: int
    events: Sequence[RawEvent] = ()  # of all requests; the sequence of ``events[n]`` is (log_index, n)
    type: int = 0  # of the first request; only batches of commands share an entry
    proposals: Sequence[Proposal] = ()
    metadata: dict[str, str] | None = None  # the trace context
    closed: tuple[int, ...] = ()  # ids of the sessions that ended
    senders: list[Sender] | None = None  # from the first request on that is not a writer's or a proxy's


class CheckResult(NamedTuple):
    """The result of a consistency check: the state hash of the majority, or None if no majority has the same."""

    check_index: int
    hash: int | None


class ReplicatedState:
    def __init__(self, machine: ByteStateMachine) -> None:
        self.machine = machine
        self.index = 0  # last applied entry
        self.last_event_index = 0  # no later entry has events; not replicated
        self.now_ms = 0  # log time
        self.elapsed_ms = 0  # elapsed time
        self.machine_version = 1
        self.self_checking = machine if isinstance(machine, SelfChecking) else None
        self.declaration_hash = mix(self.self_checking.declaration) if self.self_checking else 0  # of this code
        self.upgrade_index = 0  # earlier entries were written for other code; not replicated
        self._use(Settings())
        self.sessions = Sessions()
        self.keys = IdempotencyKeys()
        self.checks: dict[int, int] = {}  # index of a consistency check -> own hash; not replicated
        self.check_result: CheckResult | None = None  # the newest one; not replicated
        self.marks: dict[int, int] = {}  # member id -> index that its log has reached, see ``log_verification``
        self._last_skipped = self._before_skipped = 0  # see ``last_change_index``
        self.recovery_number = 0  # identifies the last recovery from a lost majority; 0 if there was none
        self.lineage = 0  # random, from the first entry; all later incarnations of the group keep it
        self.archive = NO_ARCHIVE
        self.is_within_entry = False  # between ``begin`` and ``end``
        self._context = ApplyContext()
        self._entry = Applied(0, 0)
        self._stamp = 0  # the log time that the leader wrote into the entry
        self._events: list[Sequence[RawEvent]] = []  # of the entry so far, one element for each call of the machine
        self._event_count = 0

    def _use(self, settings: Settings) -> None:
        self.settings = settings
        self.shares = shares(settings)
        self._bounds = KeepBounds(settings.max_kept_results, settings.max_kept_bytes, self.shares.kept_results)

    @property
    def state_hash(self) -> int:
        """A hash of the whole state, from 0 to 2^62-1."""
        marks = sorted(self.marks.items())
        numbers = (self.now_ms, self.elapsed_ms, self.machine_version, self.recovery_number, self.lineage)
        rest = mix(*numbers, marks, *self.settings)
        return (self._contents_hash() + rest) & HASH_MASK

    def _contents_hash(self) -> int:
        archive = 0 if self.archive is NO_ARCHIVE else mix(encode_record(self.archive))
        return (self.machine.state_hash + self.sessions.hash + self.keys.hash + archive) & HASH_MASK

    @property
    def has_begun(self) -> bool:
        """Whether the initial commands of the state machine were applied, and log time has started."""
        return self.now_ms > 0

    @property
    def is_upgraded(self) -> bool:
        """Whether the version and the declaration of this code are the active ones."""
        own = self.self_checking
        return self.machine_version >= self.machine.version and (not own or own.active_declaration == own.declaration)

    def activation(self, version: int) -> bytes:
        """Return the body of the entry that activates a version, together with the declaration of this code."""
        packed: bytes = msgpack.packb([version, self.self_checking.declaration] if self.self_checking else version)
        return packed

    def check_activations(self, payloads: Iterable[bytes]) -> None:
        """Raise IncompatibleMachine if one of these entries activates a declaration that this code can't run."""
        if self.self_checking is not None:
            for proposal in map(first_proposal, payloads):
                if proposal is not None and proposal.requests[0].type is _SET_MACHINE_VERSION:
                    self._check_known(_unpacked(proposal.requests[0].body))

    @property
    def last_change_index(self) -> int:
        """The index of the last entry that is not a mark, a consistency check, its result, or about the archive."""
        return self._before_skipped if self._last_skipped == self.index else self.index

    def _skip_as_change(self) -> None:
        index = self._context.index
        if self._last_skipped != index - 1:
            self._before_skipped = index - 1
        self._last_skipped = index

    def is_due(self, now_ms: int, elapsed_ms: int) -> bool:
        """Return whether a TICK entry with these times would do anything."""
        if self.archive.demotion is not None:
            return False
        deadline, timeout = self.machine.next_deadline(), self.machine.next_timeout()
        if deadline is not None and deadline <= max(now_ms, self.now_ms):
            return True
        elapsed_ms = max(elapsed_ms, self.elapsed_ms)
        return (timeout is not None and timeout <= elapsed_ms) or self.sessions.are_due(elapsed_ms)

    def newest_check(self) -> tuple[int, int] | None:
        """Return index and own hash of the newest consistency check, or None."""
        return next(reversed(self.checks.items()), None)

    def skip(self, index: int) -> None:
        """Advance over an entry of Raft itself: a no-op or a configuration."""
        self.index = index

    def start_from(self, origin: Origin) -> None:
        """Turn the state of another group into the first state of a new one. This change uses up one index."""
        self.index += 1
        self.archive = ArchiveState(origin=origin)
        if origin.takeover is not None:
            self.archive = replace(self.archive, branch=origin.takeover.branch, forced=origin.takeover.forced)
        self.marks = {}
        self.recovery_number = 0

    @property
    def has_foreign_sessions(self) -> bool:
        """Whether sessions and keys are still those of the group from whose archive this one started."""
        return self.archive.origin is not None and not self.recovery_number

    # --- the steps of an entry ----------------------------------------------------------------------------------------

    def begin(self, index: int, payload: bytes) -> Applied:
        """Start to apply an entry. Raises UnknownFormat, before any change, if a newer version wrote it."""
        envelope = decode_entry(payload)
        first = envelope.proposals[0]
        entry_type = first.requests[0].type
        if entry_type is _SET_MACHINE_VERSION and first.role == Role.ADMIN:
            self._check_known(_unpacked(first.requests[0].body))
        self.is_within_entry = True
        self.lineage = self.lineage or mix(first.origin, first.number) or 1
        self._stamp = envelope.stamp
        context = self._context
        context.index = index
        context.now_ms = self.now_ms = max(self.now_ms, envelope.stamp)
        context.elapsed_ms = self.elapsed_ms = max(self.elapsed_ms, envelope.elapsed)
        context.machine_version = self.machine_version
        context.machine_bytes = self.shares.machine
        self._entry = Applied(index, self.now_ms, (), entry_type, envelope.proposals, first.metadata)
        if self.sessions.are_due(self.elapsed_ms) and self.archive.demotion is None:
            self._closed(self.sessions.take_due(self.elapsed_ms))
        return self._entry

    def execute(self) -> Iterator[Result]:
        """Execute the requests of all proposals of the entry. Yield the result of each.

        A member that lags can accept a revoked credential. Its requests are rejected here, where the log has the order.
        """
        context, entry, valid_from = self._context, self._entry, self.machine.valid_from
        for proposal in entry.proposals:
            context.principal = proposal.principal
            context.role = role = proposal.role
            for request in proposal.requests:
                if (role != _WRITER and role != _PROXY) or entry.senders:
                    entry.senders = senders = entry.senders or []
                    senders.append((self._event_count, proposal.principal, role))
                context.session, context.issued = request.session, request.issued
                if request.issued and request.issued < valid_from(proposal.principal):
                    yield self._result(Outcome.REVOKED)
                elif role in READ_ONLY or (request.type in _FOR_ADMINS and role != Role.ADMIN):
                    yield self._result(Outcome.NOT_PERMITTED)
                elif role == _PROXY and (refusal := self._refusal_of_proxy(request)) is not None:
                    yield self._result(refusal)
                elif self.archive.demotion is not None and request.type in _FROZEN:
                    yield self._result(Outcome.DEMOTED)
                else:
                    yield _HANDLERS[request.type](self, request)

    def _refusal_of_proxy(self, request: Request) -> Outcome | None:
        if request.proxy is None:  # a proxy can do nothing in its own name
            return Outcome.NOT_PERMITTED
        name, issued = request.proxy
        return Outcome.REVOKED if issued and issued < self.machine.valid_from(name) else None

    def end(self) -> None:
        """Complete the entry after its last proposal."""
        entry = self._entry
        entry.now_ms, entry.events = self.now_ms, concatenated(self._events, self._event_count)
        if self._event_count:
            self.last_event_index = entry.log_index
        self._events, self._event_count = [], 0
        self.index = entry.log_index
        self.is_within_entry = False

    def _check_known(self, version: Any) -> None:
        if self.self_checking is not None and _has_declaration(version):
            self.self_checking.check_declaration(version[1])
        if type(version) is int and version > self.machine.version:
            raise UnknownFormat(
                f"version {version} of the state machine {self.machine.signature!r}; "
                f"this node supports up to {self.machine.version}"
            )

    def _closed(self, sessions: list[Session]) -> None:
        """Tell the state machine about removed sessions."""
        context = self._context
        self._entry.closed += tuple(session.id for session in sessions)
        for session in sessions:
            context.principal, context.role, context.session = session.principal, session.role, session.id
            self._record(self.machine.session_closed(context, session.cancel_on_close))

    def _record(self, events: Sequence[RawEvent]) -> Result:
        """Add what the state machine has returned to the events of the entry."""
        ordinal = self._event_count
        if type(events) is PackedEvents:
            self._event_count += events.length
            start = events.unrequested
        else:
            self._event_count += len(events)
            start = next((position for position, event in enumerate(events) if event[1] >= 0), len(events))
        self._events.append(events)
        return Result(self._context.index, ordinal, start, events)

    def _result(self, outcome: Outcome = Outcome.OK, detail: int = 0) -> Result:
        """Return a result without events."""
        return Result(self._context.index, outcome=outcome, detail=detail)

    # --- requests, by type --------------------------------------------------------------------------------------------

    def _commands(self, request: Request) -> Result:
        sessions, first, commands, body = self.sessions, request.first, request.commands, request.body
        session = sessions.find(request.session, self._context.principal, self._context.role, self.elapsed_ms)
        if not isinstance(session, Session):
            return self._result(session, request.session)
        known = sessions.find_batch(session, first, commands, body)
        if known is None and self.archive.demotion is not None:
            result = self._result(Outcome.DEMOTED)
        elif known is None:
            result = self._record(self.machine.apply(self._context, body, commands))
            size = len(body) + EVENT_BYTES * (self._event_count - result.ordinal)
            sessions.keep(session, KeptResult(first, commands, body, False, result, size), self._bounds)
        else:
            result = known.replay() if isinstance(known, KeptResult) else self._result(*known)
        sessions.touch(session, request.acked, self.elapsed_ms)
        return result

    def _plain_commands(self, request: Request) -> Result:
        return self._record(self.machine.apply(self._context, request.body, request.commands))

    def _keyed_commands(self, request: Request) -> Result:
        principal = self._context.principal
        fields = _unpacked(request.body)
        if type(fields) is not list or [*map(type, fields)] != [str, bytes, bytes]:
            return self._result(Outcome.MALFORMED)
        key, digest, body = fields
        if len(key.encode()) > MAX_KEY_BYTES or len(digest) > MAX_DIGEST_BYTES:
            return self._result(Outcome.MALFORMED)
        since_ms = self.elapsed_ms - self.settings.key_lifetime_ms
        self.keys.expire(since_ms)
        kept = self.keys.find(principal, key, since_ms)
        if kept is not None:
            return kept.replay() if kept.body == digest else self._result(Outcome.KEY_REUSED, kept.result.log_index)
        if self.archive.demotion is not None:
            return self._result(Outcome.DEMOTED)
        result = self._record(self.machine.apply(self._context, body, request.commands))
        kept = KeptResult(1, request.commands, digest, True, result, len(body) + EVENT_BYTES * len(result.events))
        self.keys.keep(principal, key, kept, self.elapsed_ms, self.settings.max_keys, self.shares.keys)
        return result

    def _open_session(self, request: Request) -> Result:
        context = self._context
        fields = _unpacked(request.body)
        if type(fields) is not list or [*map(type, fields)] != [int, bool]:
            return self._result(Outcome.MALFORMED)
        if len(self.sessions.by_id) >= self.settings.max_sessions:
            return self._result(Outcome.TOO_MANY_SESSIONS, self.settings.max_sessions)
        allowed = self.settings.max_sessions_of_one
        owner = self.sessions.owners.get(context.principal)
        own = 0 if owner is None else len(owner.sessions)
        if own >= allowed or exceeds_share(own, len(self.sessions.by_id), self.settings.max_sessions):
            return self._result(Outcome.TOO_MANY_OF_PRINCIPAL, min(own, allowed))
        timeout = min(max(fields[0], self.settings.min_session_timeout_ms), self.settings.max_session_timeout_ms)
        id = self.recovery_number << RECOVERY_SHIFT | context.index
        self.sessions.open(Session(id, context.principal, context.role, timeout, fields[1], self.elapsed_ms))
        return Result(context.index, detail=timeout, opened=id)

    def _close_session(self, request: Request) -> Result:
        session = self.sessions.find(request.session, self._context.principal, self._context.role, self.elapsed_ms)
        if not isinstance(session, Session):
            return self._result(session, request.session)
        self.sessions.remove(session)
        self._closed([session])
        return self._result()

    def _keep_alive(self, request: Request) -> Result:
        session = self.sessions.find(request.session, self._context.principal, self._context.role, self.elapsed_ms)
        if not isinstance(session, Session):
            return self._result(session, request.session)
        self.sessions.touch(session, request.acked, self.elapsed_ms)
        return self._result()

    def _keep_all_alive(self, request: Request) -> Result:
        """Extend sessions of a proxy. One that has ended, or whose writer was revoked, doesn't affect the others."""
        if self._context.role != _PROXY:
            return self._result(Outcome.NOT_PERMITTED)
        try:
            listed = msgspec.msgpack.decode(request.body, type=ProxiedSessions)
        except ValueError:
            return self._result(Outcome.MALFORMED)
        for id, acked, issued in listed:
            session = self.sessions.by_id.get(id)
            if session is None or session.role != _PROXY or session.deadline_ms <= self.elapsed_ms:
                continue
            if not issued or issued >= self.machine.valid_from(session.principal):
                self.sessions.touch(session, acked, self.elapsed_ms)
        return self._result()

    def _tick(self, request: Request) -> Result:
        self._record(self.machine.tick(self._context))
        return self._result()

    def _consistency_check(self, request: Request) -> Result:
        self._skip_as_change()
        self.checks[self._context.index] = self.self_checking.check_hash() if self.self_checking else self.state_hash
        while len(self.checks) > KEPT_CHECKS:
            del self.checks[next(iter(self.checks))]
        return self._result()

    def _mark(self, request: Request) -> Result:
        self._skip_as_change()
        reached = _unpacked(request.body)
        if type(reached) is not int or not 0 < reached < self._context.index:
            return self._result(Outcome.MALFORMED)
        member = self._entry.proposals[0].origin
        self.marks[member] = max(reached, self.marks.get(member, 0))
        while len(self.marks) > MAX_MARKS:
            del self.marks[min(self.marks, key=lambda member: (self.marks[member], member))]
        return self._result()

    def _check_result(self, request: Request) -> Result:
        self._skip_as_change()
        fields = _unpacked(request.body)
        if type(fields) is not list or [*map(type, fields)] not in ([int, int], [int, type(None)]):
            return self._result(Outcome.MALFORMED)
        self.check_result = CheckResult(*fields)
        return self._result()

    def _configure(self, request: Request) -> Result:
        settings = changed(self.settings, request.body)
        if settings is None:
            return self._result(Outcome.MALFORMED)
        self._use(settings)
        return self._result()

    def _set_machine_version(self, request: Request) -> Result:
        version = _unpacked(request.body)
        if (machine := self.self_checking) is not None and _has_declaration(version):
            version, declaration = version
            if machine.active_declaration not in (b"", declaration):
                self.upgrade_index = self._context.index
            machine.activate(declaration)
        if type(version) is not int:
            return self._result(Outcome.MALFORMED)
        self.machine_version = max(self.machine_version, version)
        return self._result()

    def _recovery(self, request: Request) -> Result:
        fields = _unpacked(request.body)
        if type(fields) is not list or [*map(type, fields)] != [int, str] or not 1 <= fields[0] <= MAX_RECOVERY_NUMBER:
            return self._result(Outcome.MALFORMED)
        is_recovery = request.type is EntryType.RECOVERY
        origin = self.archive.origin if self.has_foreign_sessions else None
        predecessors = int(is_recovery)
        if origin is not None:  # a recovery can come before RESTORED, and then replaces it
            predecessors += origin.takeover.predecessors if origin.takeover is not None else 1
        if is_recovery:
            self.archive = self.archive.recovered(fields[1])
        self.recovery_number = fields[0]
        counters = origin.counters if origin is not None else self.machine.counters()
        self._record(self.machine.taken_over(self._context, counters, predecessors))
        for command in origin.restrictions if origin is not None else ():
            self._record(self.machine.apply(self._context, command, 1))
        sessions = list(self.sessions.by_id.values())
        for session in sessions:
            self.sessions.remove(session)
        self._closed(sessions)
        if origin is None or origin.promotion is None or not origin.promotion.token:  # keys may refer to lost entries
            self.keys = IdempotencyKeys()
        return self._result()

    def _restored(self, request: Request) -> Result:
        return self._recovery(request) if self.has_foreign_sessions else self._result()

    def _archive_progress(self, request: Request) -> Result:
        self._skip_as_change()
        try:
            if request.type is EntryType.ARCHIVE_CUT:
                archive = self.archive.with_cut(decode_record(request.body, Cut))
            else:
                archive = self.archive.with_position(decode_record(request.body, Position))
        except ValueError:
            return self._result(Outcome.MALFORMED)
        if archive.last_cut >= self._context.index:
            return self._result(Outcome.MALFORMED)
        self.archive = archive
        return self._result()

    def _archive_changed(self, request: Request) -> Result:
        try:
            self.archive = self.archive.with_change(decode_record(request.body, Change))
        except ValueError:
            return self._result(Outcome.MALFORMED)
        return self._result()

    def _demote(self, request: Request) -> Result:
        fence = _unpacked(request.body)
        if type(fence) is not str:
            return self._result(Outcome.MALFORMED)
        demotion = self.archive.demotion or Demotion(self._context.index, self.state_hash)
        self.archive = replace(self.archive, demotion=replace(demotion, fence=fence or demotion.fence))
        return self._result()

    def _undemote(self, request: Request) -> Result:
        self.archive = replace(self.archive, demotion=None)
        return self._result()

    def _set_log_time_back(self, request: Request) -> Result:
        """Set log time back. The result's ``detail`` is the correction in milliseconds, or 0 if none was needed."""
        if not self._stamp:
            return self._result(Outcome.CLOCKS_UNKNOWN)
        ahead_ms, self.now_ms = self.now_ms - self._stamp, self._stamp
        return self._result(detail=ahead_ms)

    # --- snapshots ----------------------------------------------------------------------------------------------------

    def snapshot(self) -> Iterator[bytes]:
        """Yield the state in chunks of bounded size.

        The first byte is the type: ``g`` clocks and settings, ``s`` sessions, ``r`` kept results, ``k`` idempotency
        keys, ``a`` the archive, ``m`` the state machine.
        """
        front = [SNAPSHOT_FORMAT, self.machine.signature, self.index, self.now_ms, self.elapsed_ms]
        yield b"g" + msgpack.packb(
            [
                *front,
                self.machine_version,
                list(self.settings),
                list(self.marks.items()),
                self.recovery_number,
                self.lineage,
                self._contents_hash(),
            ]
        )
        yield from in_chunks(b"s", self.sessions.dump())
        yield from in_chunks(b"r", self.sessions.dump_kept())
        yield from in_chunks(b"k", self.keys.dump())
        if self.archive is not NO_ARCHIVE:
            yield b"a" + encode_record(self.archive)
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
        self.archive = NO_ARCHIVE
        pending: bytes | None = None
        for chunk in stream:
            if chunk[:1] == b"s":
                self.sessions.load(unpack(chunk[1:]))
            elif chunk[:1] == b"r":
                self.sessions.load_kept(unpack(chunk[1:]))
            elif chunk[:1] == b"k":
                self.keys.load(unpack(chunk[1:]))
            elif chunk[:1] == b"a":
                self.archive = decode_record(chunk[1:], ArchiveState)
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
        _, signature, index, now_ms, elapsed_ms, version, settings, marks, recovery_number, lineage, own_hash = fields
        if signature != self.machine.signature:
            raise ValueError(
                f"the snapshot is of the state machine {signature!r}, but this group runs {self.machine.signature!r}"
            )
        if version > self.machine.version and self.self_checking is None:  # otherwise the machine rejects it
            raise UnknownFormat(f"state machine version {version}; this node supports up to {self.machine.version}")
        self.index, self.now_ms, self.elapsed_ms, self.machine_version = index, now_ms, elapsed_ms, version
        self.last_event_index = index
        self._use(restored(settings))
        self.marks = dict(marks)
        self.recovery_number, self.lineage = recovery_number, lineage
        numbers = (
            index,
            now_ms,
            elapsed_ms,
            version,
            recovery_number,
            lineage,
            own_hash,
            *self.marks,
            *self.marks.values(),
        )
        if {type(value) for value in numbers} != {int}:
            raise ValueError(f"the first chunk of the snapshot has values that are not integers: {shown(fields)}")
        return int(own_hash)


def _machine_chunks(first: bytes | None, rest: Iterator[bytes]) -> Iterator[bytes]:
    if first is not None:
        yield first[1:]
    for chunk in rest:
        yield chunk[1:]


def _has_declaration(activation: Any) -> bool:
    return type(activation) is list and [*map(type, activation)] == [int, bytes]


def _unpacked(body: bytes) -> Any:
    """Return the value of a msgpack body, or None if it is malformed."""
    try:
        return unpack(body)
    except Exception:  # noqa: BLE001 - all members must treat malformed bytes in the same way
        return None


_FOR_ADMINS = {
    EntryType.CHECK_RESULT,
    EntryType.CONFIGURE,
    EntryType.SET_MACHINE_VERSION,
    EntryType.RECOVERY,
    EntryType.SET_LOG_TIME_BACK,
    EntryType.ARCHIVE_CUT,
    EntryType.ARCHIVED,
    EntryType.RESTORED,
    EntryType.ARCHIVE_CHANGED,
    EntryType.DEMOTE,
    EntryType.UNDEMOTE,
}
_FROZEN = {EntryType.PLAIN_COMMANDS, EntryType.OPEN_SESSION, EntryType.CLOSE_SESSION, EntryType.TICK}
_HANDLERS: dict[int, Callable[[ReplicatedState, Request], Result]] = {
    EntryType.COMMANDS: ReplicatedState._commands,
    EntryType.PLAIN_COMMANDS: ReplicatedState._plain_commands,
    EntryType.KEYED_COMMANDS: ReplicatedState._keyed_commands,
    EntryType.OPEN_SESSION: ReplicatedState._open_session,
    EntryType.CLOSE_SESSION: ReplicatedState._close_session,
    EntryType.KEEP_ALIVE: ReplicatedState._keep_alive,
    EntryType.KEEP_ALL_ALIVE: ReplicatedState._keep_all_alive,
    EntryType.TICK: ReplicatedState._tick,
    EntryType.CONSISTENCY_CHECK: ReplicatedState._consistency_check,
    EntryType.CHECK_RESULT: ReplicatedState._check_result,
    EntryType.CONFIGURE: ReplicatedState._configure,
    EntryType.SET_MACHINE_VERSION: ReplicatedState._set_machine_version,
    EntryType.RECOVERY: ReplicatedState._recovery,
    EntryType.SET_LOG_TIME_BACK: ReplicatedState._set_log_time_back,
    EntryType.MARK: ReplicatedState._mark,
    EntryType.ARCHIVE_CUT: ReplicatedState._archive_progress,
    EntryType.ARCHIVED: ReplicatedState._archive_progress,
    EntryType.RESTORED: ReplicatedState._restored,
    EntryType.ARCHIVE_CHANGED: ReplicatedState._archive_changed,
    EntryType.DEMOTE: ReplicatedState._demote,
    EntryType.UNDEMOTE: ReplicatedState._undemote,
}
