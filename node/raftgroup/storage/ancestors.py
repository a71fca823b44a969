"""Earlier incarnations of the group in a directory.

A recovery gives the directory a new incarnation. A member that is configured with one of the earlier ones still belongs
to this group. The file ``ancestors`` contains them, 16 bytes each, oldest first. It is durable before the directory
changes.
"""

from __future__ import annotations

from raftgroup.storage.errors import StorageError, reporting_disk_full
from raftgroup.storage.filesystem import FileSystem
from raftgroup.storage.recovery import TEMPORARY

NAME = "ancestors"
INCARNATION_BYTES = 16


def ancestors(filesystem: FileSystem, directory: str) -> tuple[bytes, ...]:
    """Return the earlier incarnations, oldest first. Blocks. Raises StorageError if the file is damaged."""
    if NAME not in filesystem.list_directory(directory):
        return ()
    path = f"{directory}/{NAME}"
    file = filesystem.open(path)
    held = file.read(0, file.size())
    file.close()
    if len(held) % INCARNATION_BYTES:
        raise StorageError(
            f"{path} is damaged: it has {len(held)} bytes, which isn't a multiple of {INCARNATION_BYTES}"
        )
    return tuple(held[start : start + INCARNATION_BYTES] for start in range(0, len(held), INCARNATION_BYTES))


def add_ancestor(filesystem: FileSystem, directory: str, incarnation: bytes) -> None:
    """Add the present incarnation before a recovery replaces it. Adding it twice has no effect. Blocks."""
    known = ancestors(filesystem, directory)
    if incarnation in known:
        return
    path = f"{directory}/{NAME}"
    with reporting_disk_full(directory, "recording an incarnation needs a new file"):
        file = filesystem.create(path + TEMPORARY)
        file.write(0, b"".join((*known, incarnation)))
        file.sync()
        file.close()
        filesystem.rename(path + TEMPORARY, path)
        filesystem.sync_directory(directory)
