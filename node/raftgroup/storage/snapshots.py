"""The snapshots in a directory: written by this member or received from another one.

Rules:

1. A snapshot gets its name, ``<index>-<term>.snapshot``, when it is complete and durable. It is written under another
   name, synced and renamed, and the directory is synced.
2. The two newest snapshots are kept. The log starts at the older one, so a single damaged file causes no loss.
3. A partly received snapshot survives restarts. Its data is used only after the complete file was checked. If syncing
   it fails, the file is deleted and not synced again, not even by the next process, because the page cache may show
   data that isn't on the disk.
4. If any step fails, including the sync of the directory, the file is deleted under both names. Otherwise a complete
   file that isn't in the list would never be removed. After a crash the deleted file may reappear; the next start then
   adds the snapshot to the list or deletes it as too old.
5. Writing a snapshot may use the ballast, because it allows the log to be compacted.
6. All methods block; only ``all`` may be read at any time. One thread at a time may write or receive, and any number
   may read. A writer may run in a forked child, which shares only files with its parent. ``committed`` adds the result
   in the parent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

from raftgroup.storage.allocation import Ballast
from raftgroup.storage.errors import SnapshotCorrupt, SnapshotGone, StorageError
from raftgroup.storage.filesystem import File, FileSystem
from raftgroup.storage.snapshot_file import FrameEncoder, read_frames, read_info
from raftgroup.storage.types import SnapshotHeader, SnapshotInfo, SnapshotOffer, StoreOptions

KEPT = 2
SUFFIX = ".snapshot"
WRITING = ".writing"
RECEIVING = ".receiving"
CORRUPT = ".corrupt"
BUFFER_BYTES = 1 << 20
SYNC_BYTES = 8 << 20  # sync in steps, because one large flush at the end would delay writes to the log


def _remove(filesystem: FileSystem, path: str) -> None:
    with suppress(FileNotFoundError):
        filesystem.unlink(path)


class SnapshotWriter:
    """Writes one snapshot. Call ``commit`` or ``abort`` at the end, and only ``abort`` after an error."""

    def __init__(
        self,
        filesystem: FileSystem,
        directory: str,
        header: SnapshotHeader,
        options: StoreOptions,
        is_kept: Callable[[str], bool],
    ) -> None:
        """``is_kept`` reports whether a snapshot of this name is in the list, because it was received meanwhile."""
        self._filesystem = filesystem
        self._is_kept = is_kept
        self._directory = directory
        self._name = SnapshotInfo(*header, 0).name
        self._ballast = Ballast(filesystem, directory, options)
        self._encoder = FrameEncoder()
        self._file: File | None = None
        self._waiting = self._encoder.begin(header)
        self._waiting_bytes = sum(map(len, self._waiting))
        self._written = 0
        self._synced = 0

    def write(self, chunk: bytes) -> None:
        """Add a chunk. ``read_snapshot`` returns the same chunks, except empty ones."""
        if not chunk:
            return
        self._waiting += self._encoder.frame(chunk)
        self._waiting_bytes += len(chunk) + 8
        if self._waiting_bytes >= BUFFER_BYTES:
            self._flush()

    def commit(self) -> None:
        """Make the snapshot durable under its name."""
        self._waiting += self._encoder.frame(b"")
        file = self._flush()
        file.sync()
        file.close()
        self._filesystem.rename(self._path(WRITING), self._path(""))
        self._filesystem.sync_directory(self._directory)

    def abort(self) -> None:
        """Delete everything that this process, or a forked child that has ended, wrote for this snapshot."""
        if self._file is not None:
            self._file.close()
        _remove(self._filesystem, self._path(WRITING))
        if not self._is_kept(self._name):
            _remove(self._filesystem, self._path(""))

    def _path(self, suffix: str) -> str:
        return f"{self._directory}/{self._name}{suffix}"

    def _flush(self) -> File:
        if self._file is None:
            self._file = self._ballast.for_snapshot(lambda: self._filesystem.create(self._path(WRITING)))
        file, data = self._file, b"".join(self._waiting)
        self._ballast.for_snapshot(lambda: file.write(self._written, data))
        self._written += len(data)
        if self._written - self._synced >= SYNC_BYTES:
            file.sync()
            self._synced = self._written
        self._waiting, self._waiting_bytes = [], 0
        return file


class Snapshots:
    """The list of snapshots. ``all`` is replaced as a whole, so it can be read at any time."""

    def __init__(self, filesystem: FileSystem, directory: str, options: StoreOptions) -> None:
        self.all: tuple[SnapshotInfo, ...] = ()  # oldest first
        self.notes: list[str] = []
        self._filesystem = filesystem
        self._directory = directory
        self._options = options

    def _path(self, name: str) -> str:
        return f"{self._directory}/{name}"

    def recover(self) -> None:
        """List the complete snapshots, rename damaged ones and delete incomplete ones."""
        found = []
        for name in self._filesystem.list_directory(self._directory):
            if name.endswith(WRITING):
                self._filesystem.unlink(self._path(name))
            elif name.endswith(SUFFIX):
                try:
                    found.append(self._read_info(name, whole=True))
                except SnapshotCorrupt as error:
                    self.notes.append(f"{error}; renamed to {name}{CORRUPT}")
                    self._filesystem.rename(self._path(name), self._path(name + CORRUPT))
        self._keep(found)

    def _read_info(self, name: str, *, whole: bool) -> SnapshotInfo:
        path = self._path(name)
        file = self._filesystem.open(path)
        try:
            info = read_info(file, path, whole=whole)
        finally:
            file.close()
        if info.name != name.removesuffix(RECEIVING):
            raise SnapshotCorrupt(path, 0, f"its header is that of {info.name}")
        return info

    def _keep(self, infos: list[SnapshotInfo]) -> None:
        infos.sort()
        self.all = tuple(infos[-KEPT:])
        for info in infos[:-KEPT]:
            self._filesystem.unlink(self._path(info.name))
        newest = self.all[-1].index if self.all else 0
        for name in self._filesystem.list_directory(self._directory):
            if name.endswith(RECEIVING) and int(name.partition("-")[0]) <= newest:
                self._filesystem.unlink(self._path(name))

    # --- writing ------------------------------------------------------------------------------------------------------

    def writer(self, header: SnapshotHeader) -> SnapshotWriter:
        def is_kept(name: str) -> bool:
            return any(info.name == name for info in self.all)

        return SnapshotWriter(self._filesystem, self._directory, header, self._options, is_kept)

    def committed(self, index: int) -> SnapshotInfo:
        """Add the snapshot at ``index``, which a writer has committed."""
        prefix = f"{index:020d}-"
        for name in reversed(self._filesystem.list_directory(self._directory)):
            if name.startswith(prefix) and name.endswith(SUFFIX):
                return self._add(self._read_info(name, whole=False))
        raise StorageError(f"{self._directory}: no snapshot at {index}")

    def _add(self, info: SnapshotInfo) -> SnapshotInfo:
        self._keep([*(each for each in self.all if each.name != info.name), info])
        return info

    # --- reading ------------------------------------------------------------------------------------------------------

    def _open(self, info: SnapshotInfo) -> File:
        try:
            return self._filesystem.open(self._path(info.name))
        except FileNotFoundError:
            raise SnapshotGone(f"snapshot {info.name} was replaced by newer ones") from None

    def read(self, info: SnapshotInfo) -> Iterator[bytes]:
        """Yield the chunks, each after checking it. SnapshotGone can be raised only before the first chunk."""
        file = self._open(info)
        try:
            frames = read_frames(file, self._path(info.name))
            next(frames, None)
            yield from frames
        finally:
            file.close()

    def read_file(self, info: SnapshotInfo, offset: int, length: int) -> bytes:
        file = self._open(info)
        try:
            return file.read(offset, length)
        finally:
            file.close()

    # --- receiving ----------------------------------------------------------------------------------------------------

    def receive(self, offer: SnapshotOffer, offset: int, data: bytes) -> int:
        """Add ``data`` if the received part ends at ``offset``. Return the size of the received part."""
        if any((info.index, info.term, info.size) == (offer.index, offer.term, offer.size) for info in self.all):
            return offer.size
        path = self._path(self._part(offer))
        ballast = Ballast(self._filesystem, self._directory, self._options)
        if self._filesystem.exists(path):
            file = self._filesystem.open(path)
        else:
            self._drop_parts()
            file = ballast.for_snapshot(lambda: self._filesystem.create(path))
        try:
            held = file.size()
            if offset == held and data and held + len(data) <= offer.size:
                ballast.for_snapshot(lambda: file.write(offset, data))
                held += len(data)
            return held
        finally:
            file.close()

    def finish_receive(self, offer: SnapshotOffer) -> SnapshotInfo:
        """Check the complete file and add it to the list. If it is damaged, delete it and raise SnapshotCorrupt."""
        for info in self.all:
            if (info.index, info.term, info.size) == (offer.index, offer.term, offer.size):
                return info
        name = self._part(offer)
        path = self._path(name)
        try:
            file = self._filesystem.open(path)
        except FileNotFoundError:
            raise SnapshotCorrupt(path, 0, "no data was received") from None
        try:
            info = read_info(file, path, whole=True)
            if (info.index, info.term, info.size) != (offer.index, offer.term, offer.size):
                raise SnapshotCorrupt(path, 0, f"it is the snapshot {info.name} of {info.size} bytes")
            part, path = path, self._path(info.name + WRITING)  # the next start deletes files with this name
            self._filesystem.rename(part, path)
            file.sync()
        except (SnapshotCorrupt, OSError):
            self._filesystem.unlink(path)
            raise
        finally:
            file.close()
        try:
            self._filesystem.rename(path, self._path(info.name))
            self._filesystem.sync_directory(self._directory)
        except OSError:
            for name in (path, self._path(info.name)):
                _remove(self._filesystem, name)
            raise
        return self._add(info)

    def _part(self, offer: SnapshotOffer) -> str:
        return f"{offer.index:020d}-{offer.term:020d}-{offer.size:d}{RECEIVING}"

    def _drop_parts(self) -> None:
        """Delete the parts of other snapshots, because only one is received at a time."""
        for name in self._filesystem.list_directory(self._directory):
            if name.endswith(RECEIVING):
                self._filesystem.unlink(self._path(name))
