"""A group's archive: ``Archiver`` writes it, ``Archive`` reads it, and ``ArchiveSource`` starts a group from it."""

from raftgroup.archive import ownership
from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Chain, Retention, gap_error, lineage
from raftgroup.archive.fences import read_fence
from raftgroup.archive.objects import Damaged, Log, LogName, Snapshot, SnapshotName, public_key_of
from raftgroup.archive.reader import Archive, index_of
from raftgroup.archive.replay import Replay, verify
from raftgroup.archive.source import ArchiveSource, Destination, Start
from raftgroup.archive.target import END, Target, parse_target, time_text
from raftgroup.archive.writer import ArchiveOptions, Archiver, Lag

__all__ = [
    "Archive", "ArchiveError", "ArchiveOptions", "ArchiveSource", "Archiver", "Bucket", "Catalog", "Chain", "Damaged",
    "Destination", "END", "Lag", "Log", "LogName", "Reason", "Replay", "Retention", "Snapshot", "SnapshotName", "Start",
    "Target", "gap_error", "index_of", "lineage", "ownership", "parse_target", "public_key_of", "read_fence",
    "time_text", "verify",
]  # fmt: skip
