"""Reads an archive: its catalog, the index of a target, and the state at an index. Everything raises ArchiveError.

Entries are applied at their original indexes, by the code that members use. A state is returned only after the replay
has reached the end of an object with the hash that the group had there.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Sequence
from contextlib import aclosing, contextmanager
from itertools import islice
from typing import TypeVar

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Chain, gap_error, lineage
from raftgroup.archive.objects import (
    BRANCHES,
    Branch,
    Log,
    LogName,
    Snapshot,
    SnapshotName,
    branch_name,
    damaged,
    decode,
)
from raftgroup.archive.target import Target, time_text
from raftgroup.groups.state import Applied, ReplicatedState
from raftgroup.raft import Entry, EntryKind
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import EntryType, UnknownFormat, decode_entry
from raftgroup.sessions.state import Result
from raftgroup.state_machine import ByteStateMachine

READ_AHEAD = 4  # objects; hides the latency of the store
SLICE_SECONDS = 0.01  # of work, after which the event loop continues
SLICE_NAMES = 5_000

T = TypeVar("T")
Observer = Callable[[Entry, Applied | None, list[Result]], None]  # None: an entry of Raft itself


async def read_object(bucket: Bucket, name: object, kind: type[T]) -> T:
    return decode(str(name), await bucket.read(str(name)), kind)


async def read_branches(bucket: Bucket) -> list[Branch]:
    """Return the branches, oldest first."""
    names = [name for name in await bucket.names(BRANCHES) if name.rpartition("/")[2].isdecimal()]
    return [await read_object(bucket, branch_name(number), Branch) for number in range(1, len(names) + 1)]


async def read_log_names(bucket: Bucket, incarnation: str, after: int = 0) -> list[LogName]:
    """Return the log objects of an incarnation that end after the index ``after``."""
    names = await bucket.names(f"{incarnation}/log", str(LogName(after + 1, 0, 0, incarnation)))
    logs: list[LogName] = []
    for start in range(0, len(names), SLICE_NAMES):
        logs += filter(None, map(LogName.parse, names[start : start + SLICE_NAMES]))
        await asyncio.sleep(0)
    return logs


async def read_catalog(bucket: Bucket, incarnation: str = "") -> Catalog:
    """Return the catalog of an incarnation, by default of the newest one."""
    branches = await read_branches(bucket)
    if not branches:
        raise ArchiveError(Reason.EMPTY, f"there is no archive at {bucket.url}")
    incarnation = incarnation or branches[-1].incarnation
    history = lineage(branches, incarnation)
    if not history:
        known = ", ".join(branch.incarnation for branch in branches)
        raise ArchiveError(Reason.OUT_OF_RANGE, f"the archive has no incarnation {incarnation}, only {known}")
    logs: list[LogName] = []
    snapshots: list[SnapshotName] = []
    for each, last in history.items():
        # A writer creates the snapshot of a chain first. List it last, so that no log is found without it.
        logs += [log for log in await read_log_names(bucket, each) if log.last <= last]
        found = map(SnapshotName.parse, await bucket.names(f"{each}/snapshots"))
        snapshots += [snapshot for snapshot in found if snapshot is not None and snapshot.index <= last]
    return Catalog(incarnation, snapshots, logs)


async def index_of(bucket: Bucket, catalog: Catalog, target: Target) -> int:
    """Return the index of a target. It is rejected if entries that the archive lacks could be the right answer."""
    catalog.require_chains()
    if target.time_ms is None:
        return catalog.end if target.index is None else target.index
    wanted, end_ms = time_text(target.time_ms), catalog.logs[-1].time_ms
    if target.time_ms > end_ms:
        raise ArchiveError(Reason.OUT_OF_RANGE, f"{wanted} is after the end of the archive, {time_text(end_ms)}")
    for chain in reversed(catalog.chains):
        if index := await _last_until(bucket, chain, target.time_ms):
            if index == chain.last < catalog.end:
                raise gap_error(next(gap for gap in catalog.gaps if gap.first > index))
            return index
    raise ArchiveError(Reason.OUT_OF_RANGE, f"{wanted} is before the start of the archive")


async def _last_until(bucket: Bucket, chain: Chain, time_ms: int) -> int:
    """Return the last entry of a chain with a known log time up to ``time_ms``, or 0."""
    for place, name in reversed(list(enumerate(chain.logs))):
        if name.time_ms <= time_ms:
            return name.last
        before = chain.logs[place - 1] if place else LogName(0, 0, 0, "")
        if before.time_ms <= time_ms or before.time_ms > name.time_ms:  # or log time was set back in this object
            entries = [entry for entry in (await read_object(bucket, name, Log)).entries if entry.index > before.last]
            with _reading(name):
                found = [index for index, now_ms in _log_times(entries, before.time_ms) if 0 < now_ms <= time_ms]
            if found:
                return found[-1]
    return 0


def _log_times(entries: Iterable[Entry], now_ms: int) -> Iterator[tuple[int, int]]:
    """Yield index and log time of each entry, by the rules of ``groups.state``."""
    for index, _, kind, payload in entries:
        if payload and kind != EntryKind.CONFIGURATION:
            envelope = decode_entry(payload)
            first = envelope.proposals[0]
            sets_back = first.requests[0].type is EntryType.SET_LOG_TIME_BACK and first.role == Role.ADMIN
            now_ms = envelope.stamp if sets_back and envelope.stamp else max(now_ms, envelope.stamp)
        yield index, now_ms


class Replay:
    """A state that follows an archive. Between two ``await``, no entry is partly applied."""

    def __init__(self, runtime: Runtime, bucket: Bucket, machine: ByteStateMachine) -> None:
        self.state = ReplicatedState(machine.fresh())
        self.is_proven = False  # the state has passed a comparison of hashes since its last change
        self.observer: Observer | None = None  # called after each entry
        self._runtime = runtime
        self._bucket = bucket
        self._pause_at = 0.0

    async def restore(self, catalog: Catalog, target: Target) -> None:
        """Set ``state`` to the state that the group had at ``target``."""
        index = await index_of(self._bucket, catalog, target)
        chain = catalog.chain_of(index)
        await self.load(chain.snapshot_for(index))
        *whole, last = chain.logs_for(self.state.index, index)
        await self.follow(whole)
        log = await read_object(self._bucket, last, Log)
        await self._apply(last, log, index)
        if index < last.last:  # the hash at the end of the object proves the states on the way to it
            chunks = []
            for chunk in self.state.snapshot():
                chunks.append(chunk)
                await self._pause_if_due()
            await self._apply(last, log, last.last)
            await self._load_chunks(chunks)
        if target.time_ms is not None and self.state.now_ms > target.time_ms:  # log time was ahead of the clocks
            raise ArchiveError(Reason.OUT_OF_RANGE, f"the archive has no entry at {time_text(target.time_ms)}")

    async def load(self, name: SnapshotName) -> None:
        """Replace the state by a snapshot."""
        self.state, self.is_proven = ReplicatedState(self.state.machine.fresh()), False
        if name.index:
            with _reading(name):
                await self._load_chunks((await read_object(self._bucket, name, Snapshot)).chunks)
            if self.state.index != name.index:
                raise damaged(name, f"it contains the state at index {self.state.index}")

    async def follow(self, names: Sequence[LogName]) -> None:
        """Apply objects that continue the state, and compare the hash after each one."""
        async with aclosing(self._read_ahead(names)) as logs:
            async for name, log in logs:
                await self._apply(name, log, name.last)

    async def _load_chunks(self, chunks: list[bytes]) -> None:
        self.state = ReplicatedState(self.state.machine.fresh())
        for _ in self.state.restore(chunks):
            await self._pause_if_due()

    async def _apply(self, name: LogName, log: Log, until: int) -> None:
        state = self.state
        if [entry.index for entry in log.entries] != list(range(name.first, name.last + 1)):
            raise damaged(name, "its entries differ from its name")
        self.is_proven = False
        with _reading(name):
            for entry in log.entries[state.index + 1 - name.first : until + 1 - name.first]:
                self._apply_entry(entry)
                await self._pause_if_due()
        if until == name.last:
            if state.state_hash != log.state_hash:
                raise ArchiveError(
                    Reason.DAMAGED,
                    f"the replay has the state hash {state.state_hash:016x} at index {until}, but the group had "
                    f"{log.state_hash:016x} (object {name})",
                )
            self.is_proven = True

    def _apply_entry(self, entry: Entry) -> None:
        state, applied, results = self.state, None, []
        if entry.kind == EntryKind.CONFIGURATION or not entry.payload:
            state.skip(entry.index)
        else:
            applied = state.begin(entry.index, entry.payload)
            results = [result for proposal in applied.proposals for result in state.execute(proposal)]
            state.end()
        if self.observer is not None:
            self.observer(entry, applied, results)

    async def _pause_if_due(self) -> None:
        if self._runtime.monotonic() >= self._pause_at:
            await asyncio.sleep(0)
            self._pause_at = self._runtime.monotonic() + SLICE_SECONDS

    async def _read_ahead(self, names: Sequence[LogName]) -> AsyncGenerator[tuple[LogName, Log], None]:
        async def read(name: LogName) -> Log | ArchiveError:
            try:
                return await read_object(self._bucket, name, Log)
            except ArchiveError as error:  # an exception in a task would end the node
                return error

        tasks = (self._runtime.spawn(read(name), "read the archive") for name in names)
        reading = deque(islice(tasks, READ_AHEAD))
        try:
            for name in names:
                log = await reading.popleft()
                if isinstance(log, ArchiveError):
                    raise log
                reading.extend(islice(tasks, 1))
                yield name, log
        finally:
            for task in reading:
                task.cancel()


async def verify(runtime: Runtime, bucket: Bucket, machine: ByteStateMachine, chain: Chain) -> ReplicatedState:
    """Replay a whole chain and compare every hash. Then prove each further snapshot. Return the last state."""
    whole, part = Replay(runtime, bucket, machine), Replay(runtime, bucket, machine)
    await whole.load(chain.snapshots[0])
    await whole.follow(chain.logs_for(chain.first, chain.last))
    for snapshot in chain.snapshots[1:]:
        await part.load(snapshot)
        await part.follow(chain.logs_for(snapshot.index, snapshot.index))
    return whole.state


@contextmanager
def _reading(name: object) -> Iterator[None]:
    """Convert the errors of the replicated state."""
    try:
        yield
    except UnknownFormat as error:
        raise ArchiveError(Reason.UNKNOWN_VERSION, f"the object {name} needs a newer version: {error}") from error
    except ValueError as error:
        raise damaged(name, str(error)) from error
