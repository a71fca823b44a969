"""The blocking file operations that storage needs.

Every implementation guarantees the following. ``tests/quick/storage/test_filesystem.py`` checks it for the real disk
and for the simulated one.

- ``File.write`` is visible to all readers at once. After a power failure any of its sectors may be lost.
- ``File.sync`` and ``File.write_durable`` return when the data and the file size survive a power failure. If they raise
  an error, any part may be lost, even if a later call succeeds.
- The effect of ``create``, ``rename`` and ``unlink`` on a directory survives a power failure only after
  ``sync_directory``. ``rename`` replaces its target atomically.
- An unlinked file can still be read through open handles.

Paths are strings with ``/``. Errors are ``OSError``; ``errors`` classifies those that mean a full or read-only disk.
"""

from __future__ import annotations

from typing import Protocol, TypeAlias

Buffer: TypeAlias = bytes | bytearray | memoryview


class NoFreeInodes(OSError):
    """``ENOSPC`` because there is no free inode, although there may be free bytes."""


class File(Protocol):
    """An open file with positional reads and writes."""

    def read(self, offset: int, length: int) -> bytes:
        """Return ``length`` bytes from ``offset``, or fewer at the end of the file."""
        ...

    def write(self, offset: int, data: Buffer) -> None:
        """Write all of ``data`` at ``offset`` and extend the file if necessary. Not durable."""
        ...

    def write_durable(self, offset: int, data: Buffer) -> None:
        """Write and return when the data is durable. Other unsynced data of the file may not be."""
        ...

    def sync(self) -> None:
        """Make all writes to this file durable (fdatasync)."""
        ...

    def reserve(self, size: int) -> None:
        """Reserve disk space for ``size`` bytes without writing them."""
        ...

    def truncate(self, size: int) -> None:
        """Truncate the file to ``size`` bytes."""
        ...

    def size(self) -> int: ...

    def close(self) -> None:
        """Close the file without syncing it. Can be called again."""
        ...


class Lock(Protocol):
    def release(self) -> None:
        """Release the lock. Can be called again. The end of the process also releases it."""
        ...


class FileSystem(Protocol):
    def make_directory(self, path: str) -> None:
        """Create the directory and its parents durably, unless it exists."""
        ...

    def list_directory(self, path: str) -> list[str]:
        """Return the names in ``path``, sorted."""
        ...

    def exists(self, path: str) -> bool: ...

    def open(self, path: str) -> File:
        """Open an existing file for reading and writing. Raises FileNotFoundError."""
        ...

    def create(self, path: str) -> File:
        """Create an empty file, or truncate an existing one."""
        ...

    def rename(self, source: str, target: str) -> None: ...

    def unlink(self, path: str) -> None: ...

    def sync_directory(self, path: str) -> None: ...

    def free_bytes(self, path: str) -> int:
        """Return the bytes that an unprivileged process can still write to the file system of ``path``."""
        ...

    def lock(self, path: str) -> Lock:
        """Lock the directory for this process. Raises DirectoryLocked, which names the process that holds it."""
        ...
