"""Write-ahead log and snapshots of one member.

store          the interface; its docstring lists the caller's duties
wal            the log on the event loop: one write at a time
allocation     the next segment, and the ballast that is released when the disk is full
recovery       opening a log: what is kept, dropped or rejected
segment        the files of a log                        records        their contents
snapshots      written, kept and received                snapshot_file  their format
set_aside      moving a directory's contents aside       ancestors      earlier incarnations of the group
filesystem     the operations that storage needs         disk           the real file system
errors         exceptions, and the errors of a file system that can't grow
"""

from raftgroup.storage.ancestors import add_ancestor, ancestors
from raftgroup.storage.disk import Disk, sync_descriptor
from raftgroup.storage.errors import (
    OBSTACLES,
    DirectoryLocked,
    DiskFull,
    LogCorrupt,
    SnapshotCorrupt,
    SnapshotGone,
    StorageError,
    StoreFailed,
    UnknownFormat,
    obstacle_of,
)
from raftgroup.storage.filesystem import File, FileSystem, Lock, NoFreeInodes
from raftgroup.storage.set_aside import previous_incarnation, set_aside
from raftgroup.storage.snapshots import SnapshotWriter
from raftgroup.storage.store import Store
from raftgroup.storage.types import (
    SYNC_BUCKETS,
    Health,
    Identity,
    Recovered,
    SnapshotInfo,
    SnapshotOffer,
    StorageStatistics,
    StoreOptions,
)

__all__ = [
    "OBSTACLES",
    "SYNC_BUCKETS",
    "DirectoryLocked",
    "Disk",
    "DiskFull",
    "File",
    "FileSystem",
    "Health",
    "Identity",
    "Lock",
    "LogCorrupt",
    "NoFreeInodes",
    "Recovered",
    "SnapshotCorrupt",
    "SnapshotGone",
    "SnapshotInfo",
    "SnapshotOffer",
    "SnapshotWriter",
    "StorageStatistics",
    "StorageError",
    "Store",
    "StoreFailed",
    "StoreOptions",
    "UnknownFormat",
    "add_ancestor",
    "ancestors",
    "previous_incarnation",
    "obstacle_of",
    "set_aside",
    "sync_descriptor",
]
