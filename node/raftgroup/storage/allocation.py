"""Allocate disk space: the next segment, and the ballast.

The next segment is allocated while the current one fills. Its zeros are written and synced first, because a later write
into written blocks changes no metadata and is durable several times sooner. Its name is durable before its first
record. The zeros are written in slices of less than a millisecond, each as a separate job, so that a write waits for
one slice at most.

The ballast reserves space for a full disk, in two files without content. One has the size of a segment, so that a
member with a full disk can continue its log while it transfers the leadership and compacts. The other one has room for
a snapshot, without which the log can't be compacted. If a segment or a snapshot doesn't fit on the disk, the matching
ballast file is deleted. This also frees an inode and quota. It is created again when the disk has that much space above
the watermark. The member counts as full while a ballast file is missing or less than the watermark is free.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from raftgroup.storage.errors import obstacle_of
from raftgroup.storage.filesystem import File, FileSystem
from raftgroup.storage.segment import segment_name, write_zeros
from raftgroup.storage.types import Health, StoreOptions

T = TypeVar("T")
SEGMENT_BALLAST = "segment.ballast"
SNAPSHOT_BALLAST = "snapshot.ballast"


def remove_ballast(filesystem: FileSystem, directory: str) -> None:
    """Delete both ballast files, because the log in this directory has ended."""
    for name in (SEGMENT_BALLAST, SNAPSHOT_BALLAST):
        with suppress(FileNotFoundError):
            filesystem.unlink(f"{directory}/{name}")


class Ballast:
    """The ballast files. All methods block. The files are the only state, so a forked child can release one, too."""

    def __init__(self, filesystem: FileSystem, directory: str, options: StoreOptions) -> None:
        self._filesystem = filesystem
        self._directory = directory
        self._options = options

    def for_segment(self, grow: Callable[[], T]) -> T:
        """Call ``grow`` and return its result. If the file system can't grow, release the ballast and call it again."""
        return self._with_room_of(SEGMENT_BALLAST, grow)

    def for_snapshot(self, grow: Callable[[], T]) -> T:
        return self._with_room_of(SNAPSHOT_BALLAST, grow)

    def _with_room_of(self, name: str, grow: Callable[[], T]) -> T:
        try:
            return grow()
        except OSError as error:
            if obstacle_of(error) is None or not self._give(name):
                raise
        return grow()

    def _give(self, name: str) -> bool:
        """Delete a ballast file. Return False if it doesn't exist."""
        try:
            self._filesystem.unlink(f"{self._directory}/{name}")
        except FileNotFoundError:
            return False
        self._filesystem.sync_directory(self._directory)
        return True

    def restore(self, snapshot_bytes: int) -> tuple[int, Health]:
        """Create missing ballast if there is room. Return the free bytes, and "ok" or why the disk counts as full."""
        wanted = max(self._options.ballast_snapshot_bytes, snapshot_bytes + snapshot_bytes // 2)
        segment = self._keep(SEGMENT_BALLAST, self._options.segment_bytes)
        snapshot = self._keep(SNAPSHOT_BALLAST, wanted)
        found = segment if segment != "ok" else snapshot
        free = self._filesystem.free_bytes(self._directory)
        return free, "full" if found == "ok" and free < self._options.watermark_bytes else found

    def _keep(self, name: str, size: int) -> Health:
        try:
            return self._fill_up(f"{self._directory}/{name}", size)
        except OSError as error:
            obstacle = obstacle_of(error)
            if obstacle is None:
                raise
            return obstacle

    def _fill_up(self, path: str, size: int) -> Health:
        try:
            file = self._filesystem.open(path)
        except FileNotFoundError:
            if not self._fits(size):
                return "full"
            file = self._filesystem.create(path)
        try:
            held = file.size()
            if held < size:
                if not self._fits(size - held):
                    return "full"
                file.reserve(size)
            return "ok"
        finally:
            file.close()

    def _fits(self, size: int) -> bool:
        return self._filesystem.free_bytes(self._directory) - size >= self._options.watermark_bytes


class NextSegment:
    """A segment that is being allocated. Methods block and must be called by one thread at a time."""

    def __init__(self, filesystem: FileSystem, directory: str, sequence: int, options: StoreOptions) -> None:
        self.sequence = sequence
        self.size = 0  # durable zeros
        self._filesystem = filesystem
        self._directory = directory
        self._options = options
        self._file: File | None = None
        self._named = False  # whether its name is durable

    def grow(self, upto: int) -> Health:
        """Extend the zeros to ``upto`` bytes, if necessary by releasing ballast. Return "ok" or why it failed."""

        def fill() -> None:
            file = self._open()
            while self.size < upto:  # by slices, so that a retry continues where this attempt stopped
                end = min(self.size + self._options.slice_bytes, upto)
                write_zeros(file, self.size, end, self._options.slice_bytes)
                self.size = end

        try:
            Ballast(self._filesystem, self._directory, self._options).for_segment(fill)
        except OSError as error:
            obstacle = obstacle_of(error)
            if obstacle is None:
                raise
            return obstacle
        return "ok"

    def grow_slice(self) -> Health:
        return self.grow(min(self.size + self._options.slice_bytes, self._options.segment_bytes))

    def _open(self) -> File:
        if self._file is None:
            self._file = self._filesystem.create(f"{self._directory}/{segment_name(self.sequence)}")
        if not self._named:
            self._filesystem.sync_directory(self._directory)
            self._named = True
        return self._file

    @property
    def file(self) -> File:
        return self._open()

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
