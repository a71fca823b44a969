"""Computes the state at an index from an archive. Everything raises ArchiveError.

Entries are applied at their original indexes, by the code that members use. A state is returned only after the replay
has reached the end of an object with the hash that the group had there.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from itertools import islice

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.catalog import Catalog, Chain, runs
from raftgroup.archive.objects import (
    EMPTY_STATE,
    Damaged,
    Log,
    LogName,
    Snapshot,
    SnapshotName,
)
from raftgroup.archive.reader import Archive, index_of, reading
from raftgroup.archive.target import Target, time_text
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.raft import Entry, EntryKind
from raftgroup.runtime import Runtime
from raftgroup.sessions.state import Result
from raftgroup.state_machine import ByteStateMachine

READ_AHEAD = 4  # objects; hides the latency of the store
SLICE_SECONDS = 0.01  # of work, after which the event loop continues

Observer = Callable[[Entry, Applied | None, list[Result]], None]  # None: an entry of Raft itself


class Replay:
    """A state that follows an archive. Between two ``await``, no entry is partly applied.

    ``proven`` is the last state that has passed a comparison of hashes. It is ``state``, except after ``load``.
    ``skipped`` describes the damaged objects and the missing entries that ``restore`` and ``advance`` have passed.
    """

    def __init__(self, runtime: Runtime, archive: Archive, machine: ByteStateMachine) -> None:
        self.state = ReplicatedState(machine.fresh())
        self.proven: ReplicatedState | None = None
        self.incarnation = ""  # of ``proven``, after ``restore`` or ``advance``
        self.skipped: dict[object, str] = {}
        self.observer: Observer | None = None  # called after each entry
        self._runtime = runtime
        self._archive = archive
        self._loaded = EMPTY_STATE
        self._pause_at = 0.0

    @property
    def position(self) -> tuple[str, int]:
        """The incarnation and the index of ``proven``."""
        return (self.incarnation, self.proven.index) if self.proven is not None else ("", 0)

    async def advance(self, catalog: Catalog) -> None:
        """Bring ``proven`` to the newest state that can be replayed, from a later snapshot if necessary.

        If its index is then below ``catalog.end``, the last objects are damaged, or entries before them are missing.
        """
        damage: Damaged | None = None
        while True:
            try:
                await self._advance(catalog)
                break
            except Damaged as error:
                catalog, damage = self._skip(catalog, error), error
        if self.position[0] != catalog.incarnation:
            if damage is not None:
                raise damage
            catalog.require_chains()

    async def _advance(self, catalog: Catalog) -> None:
        incarnation, index = self.position
        run: list[LogName] = []
        if incarnation == catalog.incarnation:
            run = next(iter(runs(log for log in catalog.logs if log.last > index)), [])
            run = run if run and run[0].first <= index + 1 else []
        else:
            index = 0
        if catalog.chains and (chain := catalog.chains[-1]).last > (run[-1].last if run else index):
            await self.load(chain.snapshots[-1])
            first, *run = chain.logs_for(self.state.index, chain.last)
            await self.follow([first])
            self.incarnation = catalog.incarnation
            if index:
                self.skipped[index] = f"the entries {index + 1} to {chain.snapshots[-1].index} were not replayed"
        self.state = self.proven or self.state
        await self.follow(run)

    def _skip(self, catalog: Catalog, error: Damaged) -> Catalog:
        self.skipped[error.name] = str(error)
        return catalog.without(error.name)

    async def restore(self, catalog: Catalog, target: Target) -> None:
        """Set ``state`` to the state that the group had at ``target``. Other objects replace damaged ones."""
        index = await index_of(self._archive, catalog, target)
        chain = catalog.chain_of(index)
        while True:
            try:
                await self._restore(chain, index)
                break
            except Damaged as error:
                catalog = self._skip(catalog, error)
                if not (chains := [each for each in catalog.chains if each.first <= index <= each.last]):
                    raise
                chain = chains[0]
        self.proven, self.incarnation = self.state, catalog.incarnation
        if target.time_ms is not None and self.state.now_ms > target.time_ms:  # log time was ahead of the clocks
            raise ArchiveError(Reason.OUT_OF_RANGE, f"the archive has no entry at {time_text(target.time_ms)}")

    async def _restore(self, chain: Chain, index: int) -> None:
        await self.load(chain.snapshot_for(index))
        *whole, last = chain.logs_for(self.state.index, index)
        await self.follow(whole)
        log = await self._archive.read(last, Log)
        await self._apply(last, log, index)
        if index < last.last:  # the hash at the end of the object proves the states on the way to it
            chunks = []
            for chunk in self.state.snapshot():
                chunks.append(chunk)
                await self._pause_if_due()
            await self._apply(last, log, last.last)
            self.proven = None
            await self._load_chunks(chunks)

    async def load(self, name: SnapshotName) -> None:
        """Replace the state by a snapshot."""
        self.state, self._loaded = ReplicatedState(self.state.machine.fresh()), name
        if name.index:
            with reading(name):
                await self._load_chunks((await self._archive.read(name, Snapshot)).chunks)
            if self.state.index != name.index:
                raise Damaged(name, f"it contains the state at index {self.state.index}")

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
            raise Damaged(name, "its entries differ from its name")
        culprit = name if state is self.proven or not self._loaded.index else self._loaded
        try:
            with reading(name):
                for entry in log.entries[state.index + 1 - name.first : until + 1 - name.first]:
                    self._apply_entry(entry)
                    await self._pause_if_due()
            if until == name.last and state.state_hash != log.state_hash:
                hashes = f"{state.state_hash:016x} at index {until}, but the group had {log.state_hash:016x}"
                raise Damaged(culprit, f"the replay has the state hash {hashes}")
        except ArchiveError:
            if state is self.proven:
                self.proven = None
            raise
        if until == name.last:
            self.proven = state

    def _apply_entry(self, entry: Entry) -> None:
        state, applied, results = self.state, None, []
        if entry.kind == EntryKind.CONFIGURATION or not entry.payload:
            state.skip(entry.index)
        else:
            applied = state.begin(entry.index, entry.payload)
            results = list(state.execute())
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
                return await self._archive.read(name, Log)
            except ArchiveError as error:  # an exception in a task would end the node
                return error

        tasks = (self._runtime.spawn(read(name), "read the archive") for name in names)
        pending = deque(islice(tasks, READ_AHEAD))
        try:
            for name in names:
                log = await pending.popleft()
                if isinstance(log, ArchiveError):
                    raise log
                pending.extend(islice(tasks, 1))
                yield name, log
        finally:
            for task in pending:
                task.cancel()


async def verify(runtime: Runtime, archive: Archive, machine: ByteStateMachine, chain: Chain) -> ReplicatedState:
    """Replay a whole chain and compare every hash. Then prove each further snapshot. Return the last state."""
    whole, part = Replay(runtime, archive, machine), Replay(runtime, archive, machine)
    await whole.load(chain.snapshots[0])
    await whole.follow(chain.logs_for(chain.first, chain.last))
    for snapshot in chain.snapshots[1:]:
        await part.load(snapshot)
        await part.follow(chain.logs_for(snapshot.index, snapshot.index))
    return whole.state
