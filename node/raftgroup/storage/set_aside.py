"""Move the contents of a directory aside, so that its node can return as a new member.

The directory may be a mount point, which can't be renamed. Its files are therefore moved into ``aside-0001``, or the
next free number, inside it. A marker file is written first, so that the next start completes an interrupted move; an
incomplete log must never be opened. The marker contains the incarnation of the group. It is kept as
``aside-0001.incarnation``, because a new member in this directory may join only that group.
"""

from __future__ import annotations

from raftgroup.storage.allocation import remove_ballast
from raftgroup.storage.disk import LOCK_NAME
from raftgroup.storage.errors import StorageError, reporting_disk_full
from raftgroup.storage.filesystem import FileSystem
from raftgroup.storage.recovery import TEMPORARY

PREFIX = "aside-"
NOTE_SUFFIX = ".moving"
LEFT_SUFFIX = ".incarnation"
INCARNATION_BYTES = 16


def set_aside(filesystem: FileSystem, directory: str, incarnation: bytes) -> str:
    """Move everything in ``directory`` except the ballast into a new directory inside it, and return its path. Blocks.

    ``incarnation`` (16 bytes) is recorded; see ``previous_incarnation``. Raises DirectoryLocked if a store is open in
    this directory, and DiskFull.
    """
    lock = filesystem.lock(directory)
    try:
        with reporting_disk_full(directory, "setting its contents aside needs a new file and a new directory"):
            remove_ballast(filesystem, directory)
            names = filesystem.list_directory(directory)
            taken = [name[len(PREFIX) :].partition(".")[0] for name in names if name.startswith(PREFIX)]
            target = f"{PREFIX}{max(map(int, filter(str.isdecimal, taken)), default=0) + 1:04d}"
            path = f"{directory}/{target}"
            note = filesystem.create(path + TEMPORARY)
            note.write(0, incarnation)
            note.sync()
            note.close()
            filesystem.rename(path + TEMPORARY, path + NOTE_SUFFIX)
            filesystem.sync_directory(directory)
            _move(filesystem, directory, target)
        return path
    finally:
        lock.release()


def previous_incarnation(filesystem: FileSystem, directory: str) -> bytes:
    """Return the incarnation of the last group that was set aside here, or b"". Blocks.

    Raises StorageError if the file is damaged.
    """
    names = [name for name in filesystem.list_directory(directory) if _is_left(name)]
    if not names:
        return b""
    path = f"{directory}/{names[-1]}"
    file = filesystem.open(path)
    incarnation = file.read(0, file.size())
    file.close()
    if len(incarnation) != INCARNATION_BYTES:
        raise StorageError(
            f"{path} is damaged: it has {len(incarnation)} bytes instead of {INCARNATION_BYTES}. "
            "Delete it, and start the node with the group's incarnation"
        )
    return incarnation


def _is_left(name: str) -> bool:
    return name.startswith(PREFIX) and name.endswith(LEFT_SUFFIX)


def resume_set_aside(filesystem: FileSystem, directory: str) -> str | None:
    """Complete an interrupted move and return its target, or None if there was none. The caller holds the lock."""
    for name in filesystem.list_directory(directory):
        if name.startswith(PREFIX) and name.endswith(NOTE_SUFFIX):
            target = name.removesuffix(NOTE_SUFFIX)
            _move(filesystem, directory, target)
            return f"{directory}/{target}"
    return None


def _move(filesystem: FileSystem, directory: str, target: str) -> None:
    filesystem.make_directory(f"{directory}/{target}")
    for name in filesystem.list_directory(directory):
        if not name.startswith(PREFIX) and name != LOCK_NAME:
            filesystem.rename(f"{directory}/{name}", f"{directory}/{target}/{name}")
    filesystem.sync_directory(f"{directory}/{target}")
    filesystem.sync_directory(directory)
    filesystem.rename(f"{directory}/{target}{NOTE_SUFFIX}", f"{directory}/{target}{LEFT_SUFFIX}")
    filesystem.sync_directory(directory)
