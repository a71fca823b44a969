"""The log and the snapshots of one member, in one directory.

The caller has these duties:

1. Call ``open`` (blocks) and use ``take_recovered()``. Give an empty directory its identity with ``identify`` (blocks)
   before the first ``write``.
2. On the event loop, ``write`` each ``Ready``. Send votes and acknowledgements that depend on it after ``on_durable``.
3. End the process after ``on_failure``. Nothing more is written or acknowledged.
4. To take a snapshot, use ``snapshot_writer`` in a forked child or on a separate worker. Then call
   ``snapshot_committed`` on that worker or on the loop, and ``compact``. All methods with "snapshot" or "receive" in
   their names block, except ``snapshots`` and ``reset_to_snapshot``. One thread at a time may write or receive.
5. Read ``health`` about once a second. This also checks the free space.
6. Call ``close``, then close the worker. The directory is released after the last write.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from raftgroup.runtime import Worker
from raftgroup.storage.errors import StorageError, reporting_disk_full
from raftgroup.storage.filesystem import FileSystem, Lock
from raftgroup.storage.recovery import TEMPORARY, Recovery
from raftgroup.storage.set_aside import resume_set_aside
from raftgroup.storage.snapshots import Snapshots, SnapshotWriter
from raftgroup.storage.types import (
    Entries,
    HardStateTuple,
    Health,
    Identity,
    Recovered,
    SnapshotHeader,
    SnapshotInfo,
    SnapshotOffer,
    StorageStatistics,
    StoreOptions,
)
from raftgroup.storage.wal import LogStart, WriteAheadLog


class Store:
    """Log and snapshots of one member. Create it with ``open``."""

    def __init__(
        self,
        worker: Worker,
        monotonic: Callable[[], float],
        lock: Lock,
        log: WriteAheadLog,
        snapshots: Snapshots,
        recovered: Recovered,
        statistics: StorageStatistics,
    ) -> None:
        self._worker = worker
        self._monotonic = monotonic
        self._lock = lock
        self._log = log
        self._snapshots = snapshots
        self._recovered: Recovered | None = recovered
        self._identity = recovered.identity
        self._statistics = statistics
        self._closed = False

    @classmethod
    def open(
        cls,
        filesystem: FileSystem,
        directory: str,
        worker: Worker,
        options: StoreOptions,
        *,
        monotonic: Callable[[], float],
        on_failure: Callable[[BaseException], None],
    ) -> Store:
        """Lock ``directory``, create it if necessary, and recover its contents. Blocks.

        Raises DirectoryLocked, LogCorrupt, UnknownFormat, DiskFull or an OSError. The directory isn't open then.
        """
        with reporting_disk_full(directory, f"opening the log needs a new file of {options.segment_bytes} bytes"):
            filesystem.make_directory(directory)
            lock = filesystem.lock(directory)
            try:
                notes = []
                if moved := resume_set_aside(filesystem, directory):
                    notes.append(f"completed moving {directory} aside to {moved}")
                for name in filesystem.list_directory(directory):
                    if name.endswith(TEMPORARY):
                        filesystem.unlink(f"{directory}/{name}")
                snapshots = Snapshots(filesystem, directory, options)
                snapshots.recover()
                found = Recovery(filesystem, directory, options, snapshots.all).run()
            except BaseException:
                lock.release()
                raise
        replay = found.replay
        notes += snapshots.notes + found.notes
        recovered = Recovered(
            replay.identity, replay.hard_state, found.snapshot, replay.entries, "; ".join(notes) or None, replay.base
        )
        statistics = StorageStatistics()
        start = LogStart(replay.identity, replay.hard_state, replay.last, found.active, found.segments)

        def newest_bytes() -> int:
            return snapshots.all[-1].size if snapshots.all else 0

        log = WriteAheadLog(
            filesystem, directory, worker, options, monotonic, on_failure, start, statistics, newest_bytes
        )
        store = cls(worker, monotonic, lock, log, snapshots, recovered, statistics)
        statistics.snapshot_at = monotonic()
        return store

    # --- log ----------------------------------------------------------------------------------------------------------

    @property
    def recovered(self) -> Recovered:
        """The contents found by ``open``, until ``take_recovered`` is called."""
        if self._recovered is None:
            raise StorageError("the recovered data was already taken")
        return self._recovered

    def take_recovered(self) -> Recovered:
        """Return ``recovered`` and release its memory."""
        recovered = self.recovered
        self._recovered = None
        return recovered

    @property
    def identity(self) -> Identity | None:
        return self._identity

    def identify(self, identity: Identity) -> None:
        """Set the identity of an empty directory, or the incarnation when the group starts. Blocks until it is durable.

        Raises StorageError if a write is in progress.
        """
        self._log.identify(identity)
        self._identity = identity

    def change_identity(self, identity: Identity, hard_state: HardStateTuple, on_durable: Callable[[], None]) -> None:
        """Change identity and hard state in one step, in order with the writes. The entries are kept. Doesn't block."""
        self._log.change_identity(identity, hard_state, on_durable)
        self._identity = identity

    def write(self, hard_state: HardStateTuple | None, entries: Entries, on_durable: Callable[[], None]) -> None:
        """Write hard state and entries without blocking, and call ``on_durable`` on the loop when they are durable.

        Callbacks run in the order of the calls. Entries must be consecutive. The first one may replace an earlier entry
        and everything after it. Raises ValueError if there is a gap.
        """
        self._log.append(hard_state, entries, on_durable)

    def compact(self, index: int) -> None:
        """Remove entries up to ``index`` if two snapshots cover them. A tail is kept for slow followers."""
        kept = self._snapshots.all
        if len(kept) > 1:
            self._log.compact(min(index, kept[0].index))

    @property
    def last_index(self) -> int:
        """The last entry that was written or recovered. It may not be durable yet."""
        return self._log.last_index

    @property
    def health(self) -> Health:
        """ "ok", or the reason why the leader should transfer its leadership.

        "stalled" means that a write takes too long. The other reasons mean that the log can't grow, so proposals are
        rejected.
        """
        return self._log.health

    @property
    def statistics(self) -> StorageStatistics:
        statistics, kept = self._statistics, self._snapshots.all
        newest = kept[-1] if kept else None
        if newest is not None and newest.index != statistics.snapshot_index:
            statistics.snapshot_index, statistics.snapshot_bytes = newest.index, newest.size
            statistics.snapshot_at = self._monotonic()
        statistics.snapshots = len(kept)
        return statistics

    # --- snapshots ----------------------------------------------------------------------------------------------------

    def snapshots(self) -> list[SnapshotInfo]:
        """Return the snapshots that are kept, oldest first."""
        return list(self._snapshots.all)

    def snapshot_writer(self, index: int, term: int, configuration: bytes, configuration_index: int) -> SnapshotWriter:
        """Return a writer for the state after entry ``index``. Creating it doesn't access the disk."""
        return self._snapshots.writer(SnapshotHeader(index, term, configuration, configuration_index))

    def snapshot_committed(self, index: int) -> SnapshotInfo:
        """Add the snapshot that a writer has committed. Only the two newest are kept."""
        return self._snapshots.committed(index)

    def read_snapshot(self, info: SnapshotInfo) -> Iterator[bytes]:
        """Yield the chunks as they were written, each after checking it. Raises SnapshotCorrupt, SnapshotGone."""
        return self._snapshots.read(info)

    def read_snapshot_file(self, info: SnapshotInfo, offset: int, length: int) -> bytes:
        """Return a part of the snapshot file, to send it. Raises SnapshotGone if newer snapshots replaced it."""
        return self._snapshots.read_file(info, offset, length)

    def receive_snapshot(self, offer: SnapshotOffer, offset: int, data: bytes) -> int:
        """Store ``data`` of another member's snapshot if the received part ends at ``offset``.

        Return the received size. The part survives restarts and is deleted when another snapshot is received. When it
        is complete, call ``finish_receive``.
        """
        return self._snapshots.receive(offer, offset, data)

    def finish_receive(self, offer: SnapshotOffer) -> SnapshotInfo:
        """Check the complete file, make it durable and add it. Raises SnapshotCorrupt after deleting a damaged file."""
        return self._snapshots.finish_receive(offer)

    def reset_to_snapshot(self, info: SnapshotInfo, hard_state: HardStateTuple, on_durable: Callable[[], None]) -> None:
        """Restart the log after ``info``, in order with the writes."""
        self._log.restart_after((info.index, info.term), hard_state, on_durable)

    def close(self, on_closed: Callable[[], None] | None = None) -> None:
        """Stop writing and stop calling ``on_durable``. Release the lock when the write in progress has finished.

        ``on_closed`` is called on the loop when another store can open the directory. Close the worker after that.
        """
        if self._closed:
            return
        self._closed = True
        self._log.close()

        def released(_result: None, error: BaseException | None) -> None:
            if error is not None:
                raise error
            if on_closed is not None:
                on_closed()

        self._worker.submit(self._lock.release, released)
