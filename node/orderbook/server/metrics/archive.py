"""Metrics of takeovers, of the archive, and of a node that replays one. The last two are absent on other nodes."""

from __future__ import annotations

from collections.abc import Iterator

from prometheus_client.core import Metric

from orderbook.server.metrics.families import Family
from raftgroup.lowlevel.archive import Archiver, ArchiveSource, Reason
from raftgroup.lowlevel.member import GroupMember

DEMOTED = Family.gauge("orderbook_demoted", "1 while the group is demoted and executes no commands.")
FORCED = Family.gauge("orderbook_takeover_forced", "1 if the last recovery, restore or promotion was forced.")
FENCED = Family.gauge("orderbook_archive_fenced", "1 if the archive has a fence, or entries that the group lacks.")
HOLES = Family.counter("orderbook_archive_holes", "Lost or damaged objects that made the group begin a new chain.")
INDEX = Family.gauge("orderbook_archive_index", "Index up to which the archive is complete, except for gaps.")
LAG_ENTRIES = Family.gauge("orderbook_archive_lag_entries", "Entries up to the last change that are not archived.")
LAG_SECONDS = Family.gauge("orderbook_archive_lag_seconds", "Age of the oldest change that is not archived.")
INTERVAL = Family.gauge("orderbook_archive_interval_seconds", "Configured time between two objects.")
GAPS = Family.gauge("orderbook_archive_gaps", "Gaps in the archive.")
KEEP_RATIO = Family.gauge("orderbook_archive_keep_ratio", "Used share of the limit for entries that are not archived.")
OBJECTS = Family.counter("orderbook_archive_objects", "Objects that this node has created.")
WRITTEN = Family.counter("orderbook_archive_written_bytes", "Size of the objects that this node has created.")
FAILURES = Family.counter("orderbook_archive_failures", "Failed attempts to write the archive.", "reason")
STANDBY = Family.gauge("orderbook_bootstrap_standby", "1 on a standby, 0 during a restore.")
REPLAYED = Family.gauge("orderbook_bootstrap_index", "Last entry that a standby or a restore has applied.")
BEHIND = Family.gauge("orderbook_bootstrap_lag_entries", "Archived entries that are not applied yet.")
STALE = Family.gauge("orderbook_bootstrap_stale_seconds", "Time since this node last reached the end of the archive.")
SKIPPED = Family.gauge("orderbook_bootstrap_skipped", "Parts of the archive that the replay has skipped, up to 16.")

FAMILIES = (
    DEMOTED, FORCED, FENCED, HOLES,
    INDEX, LAG_ENTRIES, LAG_SECONDS, INTERVAL, GAPS, KEEP_RATIO, OBJECTS, WRITTEN, FAILURES,
    STANDBY, REPLAYED, BEHIND, STALE, SKIPPED,
)  # fmt: skip


def archive_metrics(group: GroupMember, archiver: Archiver | None, now: float) -> Iterator[Metric]:
    replica, source = group.replica, group.source
    if replica is not None:
        yield DEMOTED.of(replica.state.archive.demotion is not None)
        yield FORCED.of(bool(replica.state.archive.forced))
    if archiver is not None and replica is not None:
        yield FENCED.of(replica.state.archive.is_fenced)
        yield HOLES.of(replica.state.archive.holes)
        position, lag = replica.state.archive.position, archiver.lag(replica)
        yield INDEX.of(position.index)
        yield LAG_ENTRIES.of(lag.entries)
        yield LAG_SECONDS.of(lag.seconds)
        yield INTERVAL.of(archiver.options.interval)
        yield GAPS.of(position.gaps)
        yield KEEP_RATIO.of(lag.keep_ratio)
        yield OBJECTS.of(archiver.objects)
        yield WRITTEN.of(archiver.written_bytes)
        yield FAILURES.by(([reason.value], archiver.failures[reason]) for reason in Reason)
    if isinstance(source, ArchiveSource):
        yield STANDBY.of(source.is_standby)
        yield REPLAYED.of(source.progress.index)
        yield BEHIND.of(max(0, source.archive_index - source.progress.index))
        yield STALE.of(now - source.caught_up_at)
        yield SKIPPED.of(len(source.skipped))
