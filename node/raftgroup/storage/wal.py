"""The write-ahead log of one member, on the event loop.

Rules:

1. One write is in progress at a time. Entries that arrive meanwhile are combined into the next write. When a write is
   durable, its ``on_durable`` callbacks run in the order of the calls.
2. The loop never blocks: a worker does everything that accesses the disk. Records are still encoded on the loop. This
   takes microseconds, and leaves the worker one system call, so that the worker competes with the loop for the GIL only
   once.
3. The first record of a segment is written when the previous segment is durable. Rule 1 ensures this.
4. Hard state is written before the entries of the same write. An interrupted write may leave a newer hard state than
   was acknowledged, never an older one.
5. After any write error, ``on_failure`` is called, and nothing more is written or acknowledged. A failed fsync must not
   be repeated: the kernel may have marked the lost pages as clean, so that the second call succeeds.
6. If no segment can be allocated, writes wait until there is space. ``health`` returns the reason.
7. Background jobs alternate with writes. They allocate the next segment, remove old ones and check the free space.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from itertools import islice
from typing import NamedTuple, TypeVar, cast

from msgspec import Struct

from raftgroup.runtime import Worker
from raftgroup.storage.allocation import Ballast, NextSegment
from raftgroup.storage.errors import OBSTACLES, DiskFull, StorageError, StoreFailed
from raftgroup.storage.filesystem import File, FileSystem
from raftgroup.storage.records import HARD_STATE_SIZE, MARK_SIZE, Encoder, entries_size
from raftgroup.storage.segment import ActiveSegment, Header, SegmentInfo, begin_segment, segment_name
from raftgroup.storage.types import Entries, HardStateTuple, Health, Identity, Position, StorageStatistics, StoreOptions

T = TypeVar("T")
FREED_SLICES = 4  # slices of an unlinked segment to free at a time; freeing 64 MiB at once takes 15 ms


class LogStart(NamedTuple):
    """The end of the recovered log, where writing continues."""

    identity: Identity | None
    hard_state: HardStateTuple
    last: Position
    active: ActiveSegment | None
    segments: list[SegmentInfo]  # all segments in the directory, oldest first, including the active one


class _Item(Struct):
    hard_state: HardStateTuple | None
    entries: Entries
    size: int
    on_durable: Callable[[], None]
    identity: Identity | None = None  # start a segment with this identity
    snapshot: Position | None = None  # start a segment after this snapshot, which replaces the log


class _Write(Struct):
    """An encoded write, and the state of the log after it."""

    items: list[_Item]
    data: bytes
    crc: int
    identity: Identity | None
    hard_state: HardStateTuple
    last: Position
    begins: Position | None  # the entry before the new segment that it starts, if any
    entries: int


class WriteAheadLog:
    """The log of one member. The module's docstring has its rules."""

    def __init__(
        self,
        filesystem: FileSystem,
        directory: str,
        worker: Worker,
        options: StoreOptions,
        monotonic: Callable[[], float],
        on_failure: Callable[[BaseException], None],
        start: LogStart,
        statistics: StorageStatistics,
        snapshot_bytes: Callable[[], int],
    ) -> None:
        self._filesystem = filesystem
        self._directory = directory
        self._worker = worker
        self._options = options
        self._monotonic = monotonic
        self._on_failure = on_failure
        self._statistics = statistics
        self._snapshot_bytes = snapshot_bytes
        self._ballast = Ballast(filesystem, directory, options)
        self._identity = start.identity
        self._hard_state = start.hard_state  # as of the last encoded write
        self._written = start.last  # last encoded entry
        self._last_index = start.last[0]  # last entry passed to ``append``
        self._active = start.active
        self._segments = list(start.segments)
        self._next: NextSegment | None = None
        self._pending: deque[_Item] = deque()
        self._background_jobs: deque[Callable[[], None]] = deque()
        self._unlinked: deque[tuple[File, int]] = deque()  # (open file, bytes to free)
        self._busy = False
        self._wrote = False  # the last job was a write, so a background job is next
        self._written_at = float("-inf")  # end of the last write
        self._writing_since: float | None = None
        self._growth: Health = "ok"  # result of the last attempt to extend the next segment
        self._waiting_for_space = False  # allocation failed, and the free space wasn't checked since
        self._space: Health = "ok"  # at the last check
        self._space_checked_at: float | None = None
        self._space_check_due = False
        self._failed = False
        self._closed = False
        self._update_statistics()

    # --- interface ----------------------------------------------------------------------------------------------------

    @property
    def last_index(self) -> int:
        return self._last_index

    def append(self, hard_state: HardStateTuple | None, entries: Entries, on_durable: Callable[[], None]) -> None:
        self._check_usable()
        if entries:
            first, last = entries[0][0], entries[-1][0]
            if not 0 < first <= self._last_index + 1 or last - first + 1 != len(entries):
                raise ValueError(f"entries {first}..{last} ({len(entries)}) can't follow entry {self._last_index}")
            self._last_index = last
        size = entries_size(entries) + (HARD_STATE_SIZE if hard_state is not None else 0)
        self._add(_Item(hard_state, entries, size, on_durable))

    def restart_after(self, snapshot: Position, hard_state: HardStateTuple, on_durable: Callable[[], None]) -> None:
        """Drop all entries. The next entry follows ``snapshot``."""
        self._check_usable()
        self._last_index = snapshot[0]
        self._add(_Item(hard_state, (), 0, on_durable, snapshot=snapshot))

    def change_identity(self, identity: Identity, hard_state: HardStateTuple, on_durable: Callable[[], None]) -> None:
        """Start a segment with ``identity``. The entries are kept."""
        self._check_usable()
        self._add(_Item(hard_state, (), 0, on_durable, identity=identity))

    def identify(self, identity: Identity) -> None:
        """Start a segment with ``identity`` and return when it is durable. Blocks.

        Can be called on any thread before the group has started, because no jobs run until there is an incarnation.
        """
        if self._failed or self._closed:
            raise StoreFailed("the log failed or was closed")
        if self._busy or self._pending:
            raise StorageError("the identity can't be changed while a write is in progress")
        write = self._encode([_Item(None, (), 0, lambda: None, identity=identity)], begins=True)
        next_segment = self._next_segment()
        growth = next_segment.grow(max(len(write.data), self._options.segment_bytes))
        if growth in OBSTACLES:
            why = f"{OBSTACLES[growth]}; the log needs a segment of {self._options.segment_bytes} bytes"
            raise DiskFull(f"{self._directory}: {why}")
        next_segment.file.write_durable(0, write.data)
        self._advance(write)

    def compact(self, index: int) -> None:
        """Remove the segments whose entries are all at or before ``index``, except for the tail."""
        segments, options = self._segments, self._options
        keep = len(segments) - 1
        while keep and segments[keep].base_index > index:
            keep -= 1
        tail = 0
        while keep and index - segments[keep].base_index < options.tail_entries:
            tail += segments[keep - 1].size
            if tail > options.tail_bytes or segments[keep - 1].base_index > index:
                break
            keep -= 1
        obsolete, self._segments = self._segments[:keep], self._segments[keep:]
        if obsolete:
            self._background_jobs.append(lambda: self._remove(obsolete))
            self._update_statistics()
            self._start_next_job()

    @property
    def health(self) -> Health:
        """The state of the log. Reading it also checks the free space, at most once in ``space_check_seconds``."""
        now = self._monotonic()
        self._check_space(now)
        if self._writing_since is not None and now - self._writing_since > self._options.stall_seconds:
            return "stalled"
        return self._growth if self._growth != "ok" else self._space

    def close(self) -> None:
        """Start no more jobs. The worker closes the files after its present job."""
        self._closed = True
        self._pending.clear()

        def close_files() -> None:
            if self._active is not None:
                self._active.file.close()
            if self._next is not None:
                self._next.close()
            for file, _ in self._unlinked:
                file.close()

        self._worker.submit(close_files, lambda _result, _error: None)

    # --- jobs ---------------------------------------------------------------------------------------------------------

    def _check_usable(self) -> None:
        if self._failed or self._closed:
            raise StoreFailed("the log failed or was closed")
        if self._active is None:
            raise StorageError("the directory has no identity yet")

    def _add(self, item: _Item) -> None:
        self._statistics.waiting_bytes += item.size
        self._pending.append(item)
        if self._waiting_for_space:
            self._check_space(self._monotonic())
        self._start_next_job()

    def _start_next_job(self) -> None:
        """Start the next job, unless one is in progress."""
        if self._busy or self._failed or self._closed or self._identity is None:
            return
        begun = bool(self._identity.incarnation)
        if self._pending:
            background_turn = begun and self._wrote and self._has_background_job()
            if not background_turn and self._start_write():
                return
        self._wrote = False
        if begun:
            self._start_background_job()

    def _submit(self, job: Callable[[], T], done: Callable[[T], None]) -> None:
        self._busy = True

        def finished(result: T | None, error: BaseException | None) -> None:
            if self._failed or self._closed:
                return
            if error is not None:
                self._failed = True
                self._pending.clear()
                if isinstance(error, OSError) and error.filename is None:
                    error.filename = self._directory  # a failed write doesn't name the file
                self._on_failure(error)
                return
            done(cast("T", result))
            self._busy = False
            self._start_next_job()

        self._worker.submit(job, finished)

    # --- writes -------------------------------------------------------------------------------------------------------

    def _gather(self) -> tuple[list[_Item], bool]:
        """Return the items of the next write, and whether it starts a segment."""
        first = self._pending[0]
        active = self._active
        room = active.size - active.offset - MARK_SIZE if active is not None else 0
        begins = first.identity is not None or first.snapshot is not None or first.size > room
        limit = self._options.write_bytes if begins else min(room, self._options.write_bytes)
        items, size = [first], first.size
        for item in islice(self._pending, 1, None):
            size += item.size
            if size > limit or item.identity is not None or item.snapshot is not None:
                break
            items.append(item)
        return items, begins

    def _start_write(self) -> bool:
        """Start the next write. Return False if it has to wait for space."""
        items, begins = self._gather()
        if begins and self._waiting_for_space:
            return False
        write = self._encode(items, begins)
        if begins:
            next_segment = self._next_segment()
            need = max(len(write.data), self._options.segment_bytes)
            if next_segment.size < need:
                self._submit_growth(lambda: next_segment.grow(need))
                return True
            file, offset = next_segment.file, 0
        else:
            assert self._active is not None
            file, offset = self._active.file, self._active.offset
        for _ in items:
            self._pending.popleft()
        self._wrote = True
        self._writing_since = self._monotonic()
        clock, data = self._monotonic, write.data

        def job() -> float:
            began = clock()
            file.write_durable(offset, data)
            return clock() - began

        self._submit(job, lambda seconds: self._durable(write, seconds))
        return True

    def _encode(self, items: list[_Item], begins: bool) -> _Write:
        first, active = items[0], self._active
        identity = first.identity or self._identity
        hard_state = self._hard_state
        changed = False
        for item in items:
            if item.hard_state is not None:
                hard_state, changed = item.hard_state, True
        base = first.snapshot or self._written
        prologue = b""
        if begins:
            assert identity is not None
            header = Header(identity, hard_state, base, first.snapshot is not None, active.offset if active else 0)
            prologue, encoder = begin_segment(self._next_segment().sequence, header, active.crc if active else 0)
        else:
            assert active is not None
            encoder = Encoder(active.sequence, active.offset, active.crc)
            encoder.mark(active.offset)
            if changed:
                encoder.hard_state(hard_state)
        last, count = base, 0
        for item in items:
            for entry in item.entries:
                encoder.entry(entry)
            if item.entries:
                count += len(item.entries)
                last = (item.entries[-1][0], item.entries[-1][1])
        data = prologue + encoder.take() if prologue else encoder.take()
        return _Write(items, data, encoder.crc, identity, hard_state, last, base if begins else None, count)

    def _durable(self, write: _Write, seconds: float) -> None:
        self._writing_since = None
        self._written_at = self._monotonic()
        self._advance(write)
        statistics = self._statistics
        for item in write.items:
            statistics.waiting_bytes -= item.size
            item.on_durable()
        statistics.synced(len(write.data), seconds)
        statistics.entries_written += write.entries

    def _advance(self, write: _Write) -> None:
        """Update the state after a durable write."""
        active = self._active
        self._hard_state, self._written = write.hard_state, write.last
        if write.begins is None:
            assert active is not None
            active.offset, active.crc = active.offset + len(write.data), write.crc
            return
        if active is not None:
            self._unlinked.append((active.file, 0))
        next_segment, self._next = self._next_segment(), None
        self._active = ActiveSegment(
            next_segment.sequence, next_segment.file, len(write.data), write.crc, next_segment.size
        )
        if write.items[0].snapshot is not None:
            obsolete, self._segments = self._segments, []
            self._background_jobs.append(lambda: self._remove(obsolete))
        self._segments.append(SegmentInfo(next_segment.sequence, write.begins[0], next_segment.size))
        self._update_statistics()
        self._identity = write.identity  # last, because background jobs start with an incarnation

    # --- segments and space -------------------------------------------------------------------------------------------

    def _next_segment(self) -> NextSegment:
        if self._next is None:
            sequence = self._active.sequence + 1 if self._active is not None else 1
            self._next = NextSegment(self._filesystem, self._directory, sequence, self._options)
        return self._next

    def _slice_due(self) -> bool:
        """Report whether the next segment should be extended now.

        It is extended twice as fast as the current one fills. Without recent writes it is completed at once. While
        writes keep arriving, extending it faster would delay them.
        """
        active, options = self._active, self._options
        if active is None or self._waiting_for_space:
            return False
        size = self._next_segment().size
        if size >= options.segment_bytes:
            return False
        at_rest = not self._pending and self._monotonic() - self._written_at >= options.idle_seconds
        return at_rest or size < 2 * active.offset

    def _has_background_job(self) -> bool:
        return self._space_check_due or bool(self._background_jobs) or bool(self._unlinked) or self._slice_due()

    def _start_background_job(self) -> None:
        if self._space_check_due:
            self._space_check_due = False
            snapshot_bytes = self._snapshot_bytes()
            self._submit(lambda: self._ballast.restore(snapshot_bytes), self._space_checked)
        elif self._background_jobs:
            self._submit(self._background_jobs.popleft(), lambda _: None)
        elif self._unlinked:
            self._submit(self._free_slice, lambda _: None)
        elif self._slice_due():
            self._submit_growth(self._next_segment().grow_slice)

    def _submit_growth(self, grow: Callable[[], Health]) -> None:
        def grown(growth: Health) -> None:
            self._growth = growth
            self._waiting_for_space = growth != "ok"

        self._submit(grow, grown)

    def _check_space(self, now: float) -> None:
        if self._space_checked_at is None or now - self._space_checked_at >= self._options.space_check_seconds:
            self._space_checked_at = now
            self._space_check_due = True
            self._start_next_job()

    def _space_checked(self, found: tuple[int, Health]) -> None:
        free, self._space = found
        self._statistics.free_bytes = free
        if self._waiting_for_space and free >= self._options.segment_bytes:
            self._waiting_for_space = False

    def _remove(self, segments: list[SegmentInfo]) -> None:
        """Unlink the oldest segment first, so that a crash leaves no gap. Their space is freed in steps."""
        for segment in segments:
            path = f"{self._directory}/{segment_name(segment.sequence)}"
            file = self._filesystem.open(path)
            self._filesystem.unlink(path)
            self._unlinked.append((file, segment.size))
        self._filesystem.sync_directory(self._directory)

    def _free_slice(self) -> None:
        file, size = self._unlinked[0]
        step = FREED_SLICES * self._options.slice_bytes
        if size > step:
            size -= step
            file.truncate(size)
            self._unlinked[0] = (file, size)
        else:
            file.close()
            self._unlinked.popleft()

    def _update_statistics(self) -> None:
        self._statistics.segments = len(self._segments)
        self._statistics.log_bytes = sum(segment.size for segment in self._segments)
