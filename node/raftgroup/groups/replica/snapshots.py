"""Snapshots of the replicated state: written, sent to other members, and installed.

A forked child writes a point-in-time copy of the state while the member keeps running. When the snapshot is durable,
the log before it is removed, except for a tail for slow followers. After a snapshot transfer, the entries that follow
the snapshot are kept until the receiver has caught up, but for at most two newer snapshots. Entries that are not
archived yet are kept as well, up to a limit. The child also checks the invariants of a machine that has any.

To install a snapshot, the member reads the file on a worker thread. Then it builds the new state in slices, so that it
can answer heartbeats meanwhile.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from mmap import mmap
from typing import NamedTuple, Protocol

import msgpack

from raftgroup.groups.frames import FrameKind, Transport
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.raft import (
    InstallSnapshot,
    RawNode,
    SnapshotMeta,
    decode_configuration,
    encode_configuration,
)
from raftgroup.runtime import Runtime, Worker, run_forked, run_on
from raftgroup.sessions.errors import Unavailable
from raftgroup.state_machine import ByteStateMachine, HasInvariants
from raftgroup.storage import SnapshotInfo, StorageError, Store

HELD_SNAPSHOTS = 2
FREED_PER_TICK = 2_000  # entries of the log; all of them at once would block the event loop for about 50 ms
RESEND_SECONDS = 1.0
GIVE_UP_SECONDS = 20.0
MAX_VIOLATIONS, VIOLATION_CHARACTERS = 100, 1000  # of a check of the invariants
_RESULT_BYTES = 5 * MAX_VIOLATIONS * VIOLATION_CHARACTERS  # a character has up to four bytes

SendChunk = Callable[[int, SnapshotInfo, int, bytes], None]  # receiver, snapshot, offset, data


class InvariantCheck(NamedTuple):
    """The first ``MAX_VIOLATIONS`` violations in the state at a log index."""

    log_index: int
    violations: list[str]


class SnapshotOwner(Protocol):
    """The member that owns the snapshots."""

    node: RawNode
    state: ReplicatedState
    options: ReplicaOptions
    transport: Transport

    async def between_entries(self) -> None: ...

    def begin_restoring(self) -> None: ...

    def restored(self, state: ReplicatedState) -> None: ...

    def wake(self) -> None: ...


class ContradictoryData(StorageError):
    """The checksums of a data directory are right, but its contents contradict each other."""

    ADVICE = (
        "The directory was not changed. If the other members form a majority, move it away and start again: the node "
        "then joins as a new member and receives all data"
    )

    def __init__(self, what: str, problem: ValueError) -> None:
        super().__init__(f"{what} can't be used: {problem}. {self.ADVICE}")


def meta_of(info: SnapshotInfo) -> SnapshotMeta:
    return SnapshotMeta(info.index, info.term, decode_configuration(info.configuration), info.configuration_index)


async def restored_state(
    worker: Worker, store: Store, info: SnapshotInfo, machine: ByteStateMachine
) -> ReplicatedState:
    """Read a snapshot into a new state.

    Raises ContradictoryData, UnknownFormat, and what ``Store.read_snapshot`` raises.
    """
    state = ReplicatedState(machine.fresh())
    chunks = await run_on(worker, lambda: list(store.read_snapshot(info)))
    try:
        for _ in state.restore(chunks):
            await asyncio.sleep(0)  # the event loop continues between two steps
        if state.index != info.index:
            raise ValueError(f"it contains the state at index {state.index}")
    except ValueError as error:
        raise ContradictoryData(f"the snapshot {info.name}", error) from error
    return state


class Snapshots:
    def __init__(self, runtime: Runtime, store: Store, owner: SnapshotOwner) -> None:
        self.taken = 0  # statistics
        self.failed = 0
        self.last_seconds = 0.0  # duration of the last one that was written here
        self.last_check = InvariantCheck(0, [])  # the index is 0 before the first one
        self.child = asyncio.Lock()  # for any forked child that reads the whole state, because each copies its memory
        self._runtime = runtime
        self._store = store
        self._owner = owner
        self._worker = runtime.worker("snapshots")
        self._sender = SnapshotSender(
            runtime,
            store,
            self._worker,
            owner.options.snapshot_chunk_bytes,
            self._send_chunk,
            self._sent,
            self._sending_failed,
        )
        self._taking: asyncio.Task[Exception | None] | None = None
        self._receiving: asyncio.Task[None] | None = None
        self._wanted: dict[int, int] = {}  # members that wait for a snapshot -> its lowest index
        self._sent_to: dict[
            int, tuple[int, int]
        ] = {}  # member -> index of the snapshot it was sent, and ``taken`` then
        self._schedule = SnapshotSchedule(
            owner.options.snapshot_entries,
            owner.options.snapshot_bytes,
            owner.node.id,
            self._members(),
        )
        self._obsolete: tuple[int, SnapshotMeta] | None = None  # the log up to this index, and what replaces it
        self._installing: SnapshotMeta | None = None
        self._offered = 0  # index of the newest snapshot that a leader has started to send here
        self._stopped = False

    # --- writing ------------------------------------------------------------------------------------------------------

    def log_grew(self, size: int) -> None:
        self._schedule.log_grew(size)

    def take_if_due(self) -> None:
        """Take a snapshot if the schedule says so.

        Wait while an older snapshot is sent to another member. The new one would replace it on the disk, and a slow
        member would have to start again each time.

        After an upgrade of the machine's declaration, a snapshot replaces the log before it. So no member applies the
        earlier commands with the new code, not even one that is added later.
        """
        if self._sender.is_sending() and len(self._store.snapshots()) > 1:
            return
        state, newest = self._owner.state, self._newest_index()
        if self._schedule.is_due(state.index, newest) or state.upgrade_index > newest:
            self.take()

    def take(self) -> asyncio.Task[Exception | None]:
        """Write a snapshot of the present state in the background, or return the task that is already writing one.

        The result of the task is None when the snapshot is durable, or the exception that prevented it.
        """
        if self._taking is None:
            self._taking = self._runtime.spawn(self._take(), "take a snapshot")
        return self._taking

    async def take_last(self) -> Exception | None:
        """Write a snapshot of a state that no longer changes, after the one in progress. Return as ``take``."""
        if self._taking is not None:
            await asyncio.shield(self._taking)
        return await asyncio.shield(self.take())

    async def _take(self) -> Exception | None:
        started = self._runtime.monotonic()
        try:
            async with self.child:
                await self._owner.between_entries()
                if self._stopped or self._installing is not None:
                    return Unavailable("stopped" if self._stopped else "restoring")
                if self._owner.state.index == self._newest_index():
                    return None
                info = await self._write()
        except Exception as error:  # noqa: BLE001 - returned to the caller
            self.failed += 1
            if not self._stopped and (machine := self._owner.state.self_checking) is not None:
                machine.check_rules()  # if the state is the cause, all later snapshots would fail too
            return error
        finally:
            self._taking = None
            self._close_worker_if_stopped()
        if info is None:
            return Unavailable("stopped")
        self.taken += 1
        self.last_seconds = self._runtime.monotonic() - started
        self._compact_log(info)
        for to, min_index in list(self._wanted.items()):
            del self._wanted[to]
            self.send_to(to, min_index)
        return None

    async def _write(self) -> SnapshotInfo | None:
        """Write a snapshot of the present state. Return None if the member was stopped meanwhile."""
        state, meta = self._owner.state, self._owner.node.snapshot_meta(self._owner.state.index)
        configuration = encode_configuration(meta.configuration)
        writer = self._store.snapshot_writer(meta.index, meta.term, configuration, meta.configuration_index)
        self._schedule.restart(self._members())

        def write() -> None:
            for chunk in state.snapshot():
                writer.write(chunk)
            writer.commit()

        try:
            await self._run_child(write)
        except Exception as error:
            if not self._stopped:  # otherwise the file is removed when the directory is opened again
                await self._remove_unfinished(writer.abort, error)
            raise
        if self._stopped:
            return None
        info = await run_on(self._worker, lambda: self._store.snapshot_committed(meta.index))
        return None if self._is_stopped() else info

    async def check_invariants(self, min_index: int) -> InvariantCheck:
        """Return the last check of the invariants. If it is from before ``min_index``, check the present state first.

        That needs a fork, which blocks the event loop as long as for a snapshot. Raises Unavailable.
        """
        if self.last_check.log_index < min_index:
            async with self.child:
                await self._owner.between_entries()
                if self._stopped or self._installing is not None:
                    raise Unavailable("stopped" if self._stopped else "restoring")
                if self.last_check.log_index < min_index:  # otherwise the previous child has made the check
                    await self._run_child(lambda: None)
        return self.last_check

    async def _run_child(self, job: Callable[[], None]) -> None:
        """In a forked child, check the invariants of the present state and run ``job``."""
        index, machine = self._owner.state.index, self._owner.state.machine
        with mmap(-1, _RESULT_BYTES) as result:  # shared with the child

            def run() -> None:
                violations = machine.broken_invariants() if isinstance(machine, HasInvariants) else []
                result.write(msgpack.packb([text[:VIOLATION_CHARACTERS] for text in violations[:MAX_VIOLATIONS]]))
                job()

            await run_forked(self._runtime, run)
            result.seek(0)
            self.last_check = InvariantCheck(index, msgpack.Unpacker(result).unpack())

    async def _remove_unfinished(self, abort: Callable[[], None], error: Exception) -> None:
        try:
            await run_on(self._worker, abort)
        except Exception as problem:  # noqa: BLE001 - the first error is more important
            error.add_note(f"its unfinished file could not be removed either: {problem!r}")

    def _compact_log(self, info: SnapshotInfo) -> None:
        node, options = self._owner.node, self._owner.options
        tail = self._tail(info.index, options.tail_entries, options.tail_bytes)
        tail = max(tail, min(self._owner.state.upgrade_index, info.index))
        if options.unarchived_bytes:
            archived = self._owner.state.archive.position.index - 1  # a restart drops the first entry of the log
            tail = min(
                tail, max(archived, self._tail(info.index, options.unarchived_entries, options.unarchived_bytes))
            )
        keep_from = max(min(tail, self._needed_from(info.index)), 0)
        if keep_from >= node.first_index and not self._sender.is_sending():  # the receiver needs the log after it
            self._obsolete = keep_from, meta_of(info)
            self._free_entries()
            self._store.compact(keep_from)

    def _free_entries(self) -> None:
        node = self._owner.node
        if self._obsolete is not None and self._obsolete[0] >= node.first_index:
            last, snapshot = self._obsolete
            node.compact(min(last, node.first_index - 1 + FREED_PER_TICK), snapshot)

    def _tail(self, newest: int, entries: int, size: int) -> int:
        """Return the index after which at most ``entries`` entries of ``size`` bytes lead up to ``newest``."""
        node = self._owner.node
        return max(newest - entries, node.tail(newest, size)) if newest >= node.first_index else newest

    def _needed_from(self, newest: int) -> int:
        """Return the oldest snapshot after which a member still needs the log, or ``newest``."""
        progress = {peer.id: peer for peer in self._owner.node.progress() if peer.recent_active}

        def needs_log(to: int, index: int, taken: int) -> bool:
            peer = progress.get(to)
            behind = peer is not None and (peer.match <= index or not peer.caught_up)
            return behind and self.taken - taken <= HELD_SNAPSHOTS

        self._sent_to = {to: sent for to, sent in self._sent_to.items() if needs_log(to, *sent)}
        return min((index for index, _ in self._sent_to.values()), default=newest)

    def _members(self) -> list[int]:
        return [voter.id for voter in self._owner.node.configuration.voters]

    def _newest_index(self) -> int:
        newest = self._store.snapshots()
        return newest[-1].index if newest else 0

    def stop(self) -> None:
        """Start nothing more. Operations in progress continue; see ``wait_idle``."""
        self._stopped = True
        self.stop_sending()
        self._close_worker_if_stopped()

    async def wait_idle(self) -> None:
        """After ``stop``: wait until the data directory is not used any more, not even by a forked child."""
        if self._taking is not None:
            await self._taking
        if self._receiving is not None:
            await self._receiving

    def _is_stopped(self) -> bool:
        return self._stopped

    def _close_worker_if_stopped(self) -> None:
        if self._stopped and self._taking is None and self._receiving is None:
            self._worker.close()

    # --- sending ------------------------------------------------------------------------------------------------------

    def send_to(self, to: int, min_index: int) -> None:
        """Send a snapshot to a follower that needs entries from before this log."""
        newest = self._store.snapshots()
        if newest and newest[-1].index >= min_index:
            self._sender.start(to, newest[-1])
        else:
            self._wanted[to] = min_index
            self.take()

    def on_progress(self, sender: int, index: int, received: int, problem: str | None) -> None:
        self._sender.progress(sender, index, received, problem)

    def tick(self) -> None:
        self._sender.tick()
        self._free_entries()

    def stop_sending(self) -> None:
        self._sender.stop()
        self._wanted.clear()
        self._sent_to.clear()

    def _send_chunk(self, to: int, offer: SnapshotInfo, offset: int, data: bytes) -> None:
        self._owner.transport.send(to, FrameKind.SNAPSHOT_CHUNK, list(offer), offset, data)

    def _sent(self, to: int, index: int, ok: bool) -> None:
        if ok:
            self._sent_to[to] = (index, self.taken)
        self._owner.node.report_snapshot(to, index, ok)
        self._owner.wake()

    def _sending_failed(self, error: BaseException) -> None:
        self.failed += 1

    # --- receiving ----------------------------------------------------------------------------------------------------

    @property
    def is_awaited(self) -> bool:
        """Whether a leader sends a snapshot to this member that isn't installed yet."""
        return self._offered > self._owner.state.index

    def on_chunk(self, sender: int, fields: list[object], offset: int, data: bytes) -> None:
        """Store a part of the leader's snapshot. Raises ValueError for malformed fields."""
        offer = _checked_offer(fields)
        if sender != self._owner.node.leader or self._receiving is not None or self._installing is not None:
            return
        if offer.index <= self._owner.state.index:
            self._owner.transport.send(sender, FrameKind.SNAPSHOT_PROGRESS, offer.index, offer.size, None)
            return
        self._offered = offer.index
        self._receiving = self._runtime.spawn(self._receive(sender, offer, offset, data), "receive a snapshot")

    async def _receive(self, sender: int, offer: SnapshotInfo, offset: int, data: bytes) -> None:
        problem: str | None = None
        received = 0
        try:
            received = await run_on(self._worker, lambda: self._store.receive_snapshot(offer, offset, data))
            if received >= offer.size:
                await run_on(self._worker, lambda: self._store.finish_receive(offer))
        except (OSError, ValueError) as error:
            problem = str(error)
            self.failed += 1
        finally:
            self._receiving = None
        if self._stopped:
            self._close_worker_if_stopped()
            return
        owner = self._owner
        owner.transport.send(sender, FrameKind.SNAPSHOT_PROGRESS, offer.index, received, problem)
        if problem is None and received >= offer.size and owner.node.leader == sender:
            owner.node.step(sender, InstallSnapshot(owner.node.term, meta_of(offer)))
            owner.wake()

    def install(self, meta: SnapshotMeta) -> None:
        """Replace state and log by the received snapshot ``meta``, as Raft has requested."""
        self._installing = meta
        self._owner.begin_restoring()
        self._runtime.spawn(self._install(meta), "install a snapshot")

    async def _install(self, meta: SnapshotMeta) -> None:
        owner, store = self._owner, self._store
        if self._is_stopped():
            return
        info = next(info for info in store.snapshots() if info.index == meta.index)
        state = await restored_state(self._worker, store, info, owner.state.machine)
        if self._is_stopped():
            return
        node = owner.node

        def durable() -> None:  # must run before the callbacks of later writes
            if self._stopped:
                return
            self._installing = None
            node.snapshot_persisted(meta)
            owner.restored(state)
            owner.wake()

        store.reset_to_snapshot(info, (node.term, node.vote, meta.index), durable)


def _checked_offer(fields: list[object]) -> SnapshotInfo:
    if [type(field) for field in fields] != [int, int, bytes, int, int]:
        raise ValueError("a snapshot must be [index, term, configuration, configuration index, size]")
    offer = SnapshotInfo(*fields)  # type: ignore[arg-type]  # each was checked above
    decode_configuration(offer.configuration)
    return offer


class SnapshotSchedule:
    """Distributes the snapshots of the members over the log.

    If all members wrote a large state at the same time, the whole group would be slow. So each member takes a snapshot
    every ``every`` entries, at an offset that differs from member to member. It takes one earlier if the log has grown
    by ``every_bytes``. The byte count also starts at a different offset on each member.

    ``members`` are the ids of all voters. Learners use the offset of the first voter.
    """

    def __init__(self, every: int, every_bytes: int, own: int, members: Sequence[int]) -> None:
        self._every = every
        self._every_bytes = every_bytes
        self._own = own
        self._first = _part(every, own, members)
        self._bytes = _part(every_bytes, own, members)

    def log_grew(self, size: int) -> None:
        self._bytes += size

    def restart(self, members: Sequence[int]) -> None:
        """Count the bytes from here, and use the present members. Called when a snapshot is being written."""
        self._first = _part(self._every, self._own, members)
        self._bytes = 0

    def is_due(self, index: int, newest: int) -> bool:
        """Return whether to take a snapshot at ``index``. ``newest`` is the index of the last one."""
        if index <= newest:
            return False
        return index >= newest + 1 + (self._first - newest - 1) % self._every or self._bytes >= self._every_bytes


def _part(whole: int, own: int, members: Sequence[int]) -> int:
    return whole * sorted(members).index(own) // len(members) if own in members else 0


class _Transfer:
    __slots__ = ("info", "offset", "progress_at", "reading", "sent_at")

    def __init__(self, info: SnapshotInfo, now: float) -> None:
        self.info = info
        self.offset = 0
        self.reading = False
        self.sent_at = now
        self.progress_at = now


class SnapshotSender:
    """Sends snapshots to other members in chunks of ``chunk_bytes``.

    The receiver answers each chunk with the size that it has received. The next chunk starts there. So a transfer that
    was interrupted continues where it stopped. ``finished(to, index, ok)`` is called once for each transfer.
    """

    def __init__(
        self,
        runtime: Runtime,
        store: Store,
        worker: Worker,
        chunk_bytes: int,
        send: SendChunk,
        finished: Callable[[int, int, bool], None],
        failed: Callable[[BaseException], None],
    ) -> None:
        self._runtime = runtime
        self._store = store
        self._worker = worker
        self._chunk_bytes = chunk_bytes
        self._send = send
        self._finished = finished
        self._failed = failed
        self._transfers: dict[int, _Transfer] = {}  # by receiver

    def is_sending(self) -> bool:
        return bool(self._transfers)

    def start(self, to: int, info: SnapshotInfo) -> None:
        if to not in self._transfers:
            self._transfers[to] = _Transfer(info, self._runtime.monotonic())
            self._send_next(to)

    def progress(self, sender: int, index: int, received: int, problem: str | None) -> None:
        """Process the answer of a receiver to a chunk of the snapshot at ``index``."""
        transfer = self._transfers.get(sender)
        if transfer is None or transfer.info.index != index:
            return
        if problem is not None:
            self._finish(sender, False)
        elif received >= transfer.info.size:
            self._finish(sender, True)
        else:
            if received > transfer.offset:
                transfer.progress_at = self._runtime.monotonic()
            transfer.offset = max(received, 0)
            self._send_next(sender)

    def tick(self) -> None:
        now = self._runtime.monotonic()
        for to in list(self._transfers):
            transfer = self._transfers[to]
            if now - transfer.progress_at > GIVE_UP_SECONDS:
                self._finish(to, False)
            elif now - transfer.sent_at > RESEND_SECONDS:
                self._send_next(to)

    def stop(self) -> None:
        """Drop all transfers without calling ``finished``, because the member isn't the leader any more."""
        self._transfers.clear()

    def _send_next(self, to: int) -> None:
        transfer = self._transfers[to]
        if transfer.reading:
            return
        transfer.reading = True
        transfer.sent_at = self._runtime.monotonic()
        info, offset = transfer.info, transfer.offset

        def read() -> bytes:
            return self._store.read_snapshot_file(info, offset, self._chunk_bytes)

        def done(data: bytes | None, error: BaseException | None) -> None:
            transfer.reading = False
            if self._transfers.get(to) is not transfer:
                return
            if data is None:
                self._finish(to, False)
                if error is not None:
                    self._failed(error)
                return
            self._send(to, info, offset, data)

        self._worker.submit(read, done)

    def _finish(self, to: int, ok: bool) -> None:
        transfer = self._transfers.pop(to)
        self._finished(to, transfer.info.index, ok)
