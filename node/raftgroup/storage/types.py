"""Data types of storage: identity, snapshots, recovered data, options and statistics.

Entries and hard states are plain tuples like those in ``raftgroup.raft.types``: entry = (index, term, kind, payload),
hard state = (term, vote, commit). Storage doesn't interpret payloads and configurations.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from typing import Literal, NamedTuple, Protocol, TypeAlias

EntryTuple: TypeAlias = tuple[int, int, int, bytes]
HardStateTuple: TypeAlias = tuple[int, int, int]
Position: TypeAlias = tuple[int, int]  # (index, term) of an entry; (0, 0) is before the first one
Entries: TypeAlias = Sequence[EntryTuple]
Health: TypeAlias = Literal["ok", "stalled", "full", "no_inodes", "over_quota", "size_limit", "read_only"]

MIB = 1 << 20


class Identity(NamedTuple):
    """The member that owns a directory. It is stored in each segment."""

    name: str  # stable, for example the pod's name
    member_id: int  # 1 .. 2^63-1, chosen at random when the directory is created
    incarnation: bytes  # 16 bytes; empty until the group has started
    configuration: bytes  # the group's first configuration, encoded; empty until the group has started


class SnapshotInfo(NamedTuple):
    """A complete snapshot in the directory."""

    index: int  # the last entry in the snapshot
    term: int  # the term of that entry
    configuration: bytes  # active at ``index``, encoded
    configuration_index: int
    size: int  # size of the file

    @property
    def name(self) -> str:
        """The file name. It consists of numbers only, so that an offer from another member can't contain a path."""
        return f"{self.index:020d}-{self.term:020d}.snapshot"


class SnapshotHeader(NamedTuple):
    """The header of a snapshot file."""

    index: int
    term: int
    configuration: bytes
    configuration_index: int


class SnapshotOffer(Protocol):
    """A snapshot that another member offers: a ``SnapshotInfo`` or any object with these attributes."""

    @property
    def index(self) -> int: ...

    @property
    def term(self) -> int: ...

    @property
    def size(self) -> int: ...


class Recovered(NamedTuple):
    """The contents of a directory. ``entries`` follow ``base`` without a gap.

    ``base`` is at or before ``snapshot.index``, because some entries before the snapshot are kept for slow followers.
    The commit index in ``hard_state`` never exceeds the last entry.
    """

    identity: Identity | None  # None for an empty directory
    hard_state: HardStateTuple
    snapshot: SnapshotInfo | None  # the newest valid one
    entries: list[EntryTuple]
    truncated: str | None  # a log message that describes what was dropped or skipped
    base: Position = (0, 0)


class StoreOptions(NamedTuple):
    """Options of a store. Sizes are in bytes and times in seconds.

    A new store takes four times ``segment_bytes`` of the disk, plus ``ballast_snapshot_bytes``. The defaults suit a
    laptop; on a server, set both to 64 MiB.
    """

    segment_bytes: int = 2 * MIB
    write_bytes: int = 8 * MIB  # maximum size of a combined write
    slice_bytes: int = MIB // 4  # zeros written at a time when a segment is allocated: 0.4 ms on an SSD
    idle_seconds: float = 0.1  # after this time without a write, the next segment is allocated at once
    tail_entries: int = 10_000  # kept before the older snapshot for slow followers, in whole segments,
    tail_bytes: int = 64 * MIB  # limited by whichever is reached first
    watermark_bytes: int = 128 * MIB  # with fewer free bytes, health is "full"
    ballast_snapshot_bytes: int = 2 * MIB  # reserved for a snapshot; 1.5 times the newest one if that is more
    stall_seconds: float = 1.0  # with a longer write in progress, health is "stalled"
    space_check_seconds: float = 1.0


SYNC_BUCKETS = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0)
"""Upper bounds in seconds. ``sync_histogram`` has one more element, for longer syncs."""


class StorageStatistics:
    __slots__ = (
        "bytes_written",
        "entries_written",
        "free_bytes",
        "last_sync_seconds",
        "log_bytes",
        "segments",
        "snapshot_at",
        "snapshot_bytes",
        "snapshot_index",
        "snapshots",
        "sync_histogram",
        "sync_seconds",
        "syncs",
        "waiting_bytes",
    )

    def __init__(self) -> None:
        self.bytes_written = 0  # written to the log, including marks and headers
        self.entries_written = 0
        self.syncs = 0  # durable writes to the log
        self.sync_seconds = 0.0  # total duration
        self.last_sync_seconds = 0.0
        self.sync_histogram = [0] * (len(SYNC_BUCKETS) + 1)
        self.waiting_bytes = 0  # passed to ``write`` and not durable yet
        self.segments = 0
        self.log_bytes = 0  # allocated by segments
        self.free_bytes = 0  # at the last check
        self.snapshots = 0
        self.snapshot_index = 0  # of the newest one
        self.snapshot_bytes = 0
        self.snapshot_at = 0.0  # monotonic time at which it was added or found

    def synced(self, size: int, seconds: float) -> None:
        self.bytes_written += size
        self.syncs += 1
        self.sync_seconds += seconds
        self.last_sync_seconds = seconds
        self.sync_histogram[bisect_left(SYNC_BUCKETS, seconds)] += 1
