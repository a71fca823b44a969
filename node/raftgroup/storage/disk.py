"""The real file system. No other module of the deterministic packages imports ``os``.

``write_durable`` is a single system call on Linux, ``pwritev2`` with ``RWF_DSYNC``, and ``pwrite`` with a sync
elsewhere. On the measured SSD, the single call took 0.08 ms and the two calls 0.12 ms. The single call also releases
the GIL only once, which matters because reacquiring it is slow while the event loop is busy.

The directory lock is a ``flock`` on a file with the process id. A forked child shares it, so another process can't open
the directory until a child that writes a snapshot has ended.
"""

from __future__ import annotations

import errno
import fcntl
import os

from raftgroup.storage.errors import DirectoryLocked
from raftgroup.storage.filesystem import Buffer, File, Lock, NoFreeInodes

LOCK_NAME = "lock"
_DSYNC: int | None = getattr(os, "RWF_DSYNC", None)
_NO_DSYNC = (errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS)
_ZEROS_AT_ONCE = 1 << 20


def sync_descriptor(descriptor: int, *, data_only: bool = False) -> None:
    """Make an open file or directory survive a power failure. ``data_only`` may skip its modification time."""
    if hasattr(fcntl, "F_FULLFSYNC"):  # on macOS, fsync leaves the data in the cache of the drive
        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno != errno.ENOTSUP:
                raise
            os.fsync(descriptor)  # all that a network file system offers
    elif data_only:
        os.fdatasync(descriptor)
    else:
        os.fsync(descriptor)


class DiskFile:
    """An open file."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._dsync = _DSYNC

    def read(self, offset: int, length: int) -> bytes:
        data = os.pread(self._descriptor, length, offset)
        if len(data) == length or not data:
            return data
        pieces = [data]
        done = len(data)
        while done < length and (data := os.pread(self._descriptor, length - done, offset + done)):
            pieces.append(data)
            done += len(data)
        return b"".join(pieces)

    def write(self, offset: int, data: Buffer) -> None:
        written = os.pwrite(self._descriptor, data, offset)
        while written < len(data):
            written += os.pwrite(self._descriptor, memoryview(data)[written:], offset + written)

    def write_durable(self, offset: int, data: Buffer) -> None:
        if self._dsync is not None:
            try:
                written = os.pwritev(self._descriptor, [data], offset, self._dsync)
            except OSError as error:
                if error.errno not in _NO_DSYNC:
                    raise
                self._dsync = None
            else:
                if written == len(data):
                    return
        self.write(offset, data)
        self.sync()

    def sync(self) -> None:
        sync_descriptor(self._descriptor, data_only=True)

    def reserve(self, size: int) -> None:
        if hasattr(os, "posix_fallocate"):
            os.posix_fallocate(self._descriptor, 0, size)
            return
        for offset in range(self.size(), size, _ZEROS_AT_ONCE):  # macOS
            self.write(offset, bytes(min(_ZEROS_AT_ONCE, size - offset)))

    def truncate(self, size: int) -> None:
        os.ftruncate(self._descriptor, size)

    def size(self) -> int:
        return os.fstat(self._descriptor).st_size

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


class DirectoryLock:
    """The lock is held until ``release``, or until the process and its forked children end."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def release(self) -> None:
        if self._descriptor >= 0:
            fcntl.flock(self._descriptor, fcntl.LOCK_UN)
            os.close(self._descriptor)
            self._descriptor = -1


def _create(path: str, flags: int = 0) -> int:
    try:
        return os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC | flags, 0o640)
    except OSError as error:
        if error.errno == errno.ENOSPC:
            state = os.statvfs(os.path.dirname(path) or ".")
            if state.f_files and not state.f_favail:  # a file system without a fixed number of inodes reports 0 of 0
                raise NoFreeInodes(errno.ENOSPC, "No free inodes", path) from error
        raise


class Disk:
    """The ``FileSystem`` of the operating system."""

    def make_directory(self, path: str) -> None:
        missing = []
        while path and not os.path.isdir(path):
            missing.append(path)
            path = os.path.dirname(path)
        for each in reversed(missing):
            os.makedirs(each, exist_ok=True)
            self.sync_directory(os.path.dirname(each) or ".")

    def list_directory(self, path: str) -> list[str]:
        return sorted(os.listdir(path))

    def exists(self, path: str) -> bool:
        return os.path.lexists(path)

    def open(self, path: str) -> File:
        return DiskFile(os.open(path, os.O_RDWR | os.O_CLOEXEC))

    def create(self, path: str) -> File:
        return DiskFile(_create(path, os.O_TRUNC))

    def rename(self, source: str, target: str) -> None:
        os.rename(source, target)

    def unlink(self, path: str) -> None:
        os.unlink(path)

    def sync_directory(self, path: str) -> None:
        descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            sync_descriptor(descriptor)
        finally:
            os.close(descriptor)

    def free_bytes(self, path: str) -> int:
        state = os.statvfs(path)
        return state.f_bavail * state.f_frsize

    def lock(self, path: str) -> Lock:
        descriptor = _create(os.path.join(path, LOCK_NAME))
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            holder = os.pread(descriptor, 32, 0).decode("ascii", "replace").strip() or "unknown"
            os.close(descriptor)
            raise DirectoryLocked(path, holder) from None
        except OSError:
            os.close(descriptor)
            raise
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode("ascii"), 0)
        return DirectoryLock(descriptor)
