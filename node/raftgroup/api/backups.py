"""Backups: the state of a group in one file, and the start of a new group from this file.

A backup has the format of a snapshot file. Its first chunk is the ``Origin`` of the state that follows.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from contextlib import closing
from itertools import chain
from pathlib import Path

from raftgroup.asyncio_runtime import ForkedJobFailed
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.state.archive_state import Origin, Promotion, decode_record, encode_record
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.runtime import Runtime, run_forked, run_on
from raftgroup.sessions.envelope import UnknownFormat
from raftgroup.sessions.errors import Unavailable
from raftgroup.state_machine import ByteStateMachine
from raftgroup.storage import Disk, StorageError
from raftgroup.storage.disk import DiskFile
from raftgroup.storage.snapshot_file import FrameEncoder, read_frames
from raftgroup.storage.types import SnapshotHeader


async def write_backup(member: GroupMember, path: Path) -> int:
    """Write the present state in a forked child, and return its index. Raises Unavailable and StorageError."""
    replica, runtime = member.replica, member.setup.runtime
    if replica is None:
        raise member.why_no_member()
    async with replica.snapshots.child:
        await replica.between_entries()
        if replica.phase is not Phase.MEMBER:
            raise Unavailable(replica.phase.value)
        state, index = replica.state, replica.state.index
        try:
            await run_forked(runtime, lambda: _write(state, replica.identity.incarnation, path))
        except (ForkedJobFailed, OSError) as error:
            raise StorageError(f"can't write the backup {path}: {str(error).splitlines()[-1]}") from error
    return index


def _write(state: ReplicatedState, incarnation: bytes, path: Path) -> None:
    origin = Origin(state.index, state.now_ms, state.state_hash, incarnation, counters=state.machine.counters())
    disk, encoder, unfinished = Disk(), FrameEncoder(), Path(f"{path}.{os.getpid()}.writing")
    try:
        with closing(disk.create(str(unfinished))) as file:
            chunks = chain([encode_record(origin)], filter(None, state.snapshot()), [b""])
            offset = 0
            for frame in chain([encoder.begin(SnapshotHeader(state.index, 0, b"", 0))], map(encoder.frame, chunks)):
                file.write(offset, data := b"".join(frame))
                offset += len(data)
            file.sync()
        disk.rename(str(unfinished), str(path))
    finally:
        unfinished.unlink(missing_ok=True)
    disk.sync_directory(str(path.parent))


def _read(path: Path) -> list[bytes]:
    with closing(DiskFile(os.open(path, os.O_RDONLY))) as file:  # ``Disk.open`` fails on a read-only volume
        return list(read_frames(file, str(path)))


class BackupSource:
    """The ``Source`` of a group that starts from a backup. It has a state when ``read`` has returned."""

    is_standby = False

    def __init__(self, runtime: Runtime, path: Path, machine: ByteStateMachine) -> None:
        self.path = path
        self.origin: Origin | None = None
        self.state: ReplicatedState | None = None
        self.refusal: Exception | None = None
        self.successor = ""
        self.waits_for = f"reading the backup {path}"
        self._runtime = runtime
        self._machine = machine
        self._on_origin: Callable[[], None] | None = None

    async def read(self) -> None:
        """Read the file, and let the node start a group with its state. Raises StorageError."""
        state = ReplicatedState(self._machine.fresh())
        try:
            with closing(self._runtime.worker("backup")) as worker:
                _header, first, *chunks = await run_on(worker, lambda: _read(self.path))
            origin = decode_record(first, Origin)
            for _ in state.restore(chunks):
                await asyncio.sleep(0)  # the event loop continues between two steps
        except (OSError, ValueError, UnknownFormat) as error:
            raise StorageError(f"can't restore the backup {self.path}: {error}") from error
        if self._on_origin is not None:  # otherwise the node has found a group meanwhile
            self.state, self.origin = state, origin
            self._on_origin()

    def start(self, on_origin: Callable[[], None]) -> None:
        self._on_origin = on_origin

    def promote(self, promotion: Promotion) -> None:
        """Do nothing, because this is not a standby."""

    def stop(self) -> None:
        self.state = self._on_origin = None
