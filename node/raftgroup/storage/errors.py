"""Exceptions of storage, and the errors of a file system that can't grow.

Each message names the file, the problem and what to do. Other ``OSError`` exceptions are passed to the caller, except
for writes to the log. These are reported through ``on_failure``, because after a failed fsync the content of the disk
is unknown.

If the file system can't grow when a segment is allocated, writes wait until the cause is removed. Writes into an
allocated segment need no space. If such a write fails anyway, the error is fatal (``wal``, rule 5). A read-only file
system therefore stops the member. This is intended, because it can be repaired only while no process has files open on
it.
"""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager

from raftgroup.storage.filesystem import NoFreeInodes
from raftgroup.storage.types import Health


class StorageError(Exception):
    """Base class of the exceptions of storage."""


class DirectoryLocked(StorageError):
    """Another process uses this directory."""

    def __init__(self, directory: str, holder: str) -> None:
        super().__init__(
            f"directory {directory} is in use by process {holder}. Stop that process, or give "
            "this one another directory. Never delete the lock file of a running process"
        )
        self.directory = directory
        self.holder = holder


class LogCorrupt(StorageError):
    """The log lost entries that this member had acknowledged. Using it could lose committed entries."""

    ADVICE = (
        "The log wasn't changed. If the other members form a majority, set this directory aside and start the node: it "
        "returns as a new member and receives all data. Otherwise restore the file from a backup of the same time as "
        "the rest of the directory. Never delete or truncate it"
    )

    def __init__(self, path: str, offset: int, what: str) -> None:
        super().__init__(f"{path}, offset {offset}: {what}. {self.ADVICE}")
        self.path = path
        self.offset = offset


class UnknownFormat(StorageError):
    """A newer release wrote this file."""

    def __init__(self, path: str, found: int, known: int) -> None:
        super().__init__(
            f"{path} has format version {found}, but this release supports {known}: start the release that wrote it"
        )


class SnapshotCorrupt(StorageError, ValueError):
    """A snapshot file is damaged. An older snapshot, or the whole log, may still be usable."""

    def __init__(self, path: str, offset: int, what: str) -> None:
        super().__init__(f"{path}, offset {offset}: {what}. Use an older snapshot, or one from another member")
        self.path = path
        self.offset = offset


class SnapshotGone(StorageError):
    """Newer snapshots replaced this one. Start again with the newest."""


class DiskFull(StorageError):
    """The file system can't grow, even after releasing the ballast."""


class StoreFailed(StorageError):
    """A write to the log failed earlier. Nothing more is written or acknowledged, and the process must end."""


OBSTACLES: dict[str, str] = {
    "full": "the disk is full",
    "no_inodes": "the file system has no free inodes",
    "over_quota": "the disk quota is used up",
    "size_limit": "a file has reached the size limit",
    "read_only": "the file system is read-only",
}
"""Reasons why a file system can't grow, with their descriptions for logs and errors."""

_BY_NUMBER: dict[int | None, Health] = {
    errno.ENOSPC: "full",
    errno.EDQUOT: "over_quota",
    errno.EFBIG: "size_limit",
    errno.EROFS: "read_only",
}


def obstacle_of(error: OSError) -> Health | None:
    """Return the reason why the file system can't grow, or None for other errors."""
    return "no_inodes" if isinstance(error, NoFreeInodes) else _BY_NUMBER.get(error.errno)


@contextmanager
def reporting_disk_full(directory: str, needs: str) -> Iterator[None]:
    """Raise ``DiskFull`` with the reason and with ``needs`` if the file system can't grow."""
    try:
        yield
    except OSError as error:
        obstacle = obstacle_of(error)
        if obstacle is None:
            raise
        raise DiskFull(f"{directory}: {OBSTACLES[obstacle]}; {needs}") from error
