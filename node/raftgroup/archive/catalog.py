"""What follows from the names in an archive: what can be restored, its gaps, and what has expired. No I/O.

A *chain* is a snapshot and the log objects that continue it without a missing entry. Each of its indexes can be
restored. Log objects can overlap, because the first one of a chain starts at the snapshot of one member.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.objects import EMPTY_STATE, LogName, SnapshotName
from raftgroup.groups.state.archive_state import Branch, Gap

DAY_MS = 86_400_000
UNREAD_DAYS = 7  # for which retention waits for a reader, in addition to ``Retention.days``


class Retention(NamedTuple):
    """Keep what is needed to restore the last ``days``, and the newest ``snapshots``. Both 0: keep everything."""

    days: float = 0
    snapshots: int = 0


class Chain(NamedTuple):
    """Both lists are sorted and not empty."""

    snapshots: list[SnapshotName]
    logs: list[LogName]

    @property
    def first(self) -> int:
        return self.snapshots[0].index

    @property
    def last(self) -> int:
        return self.logs[-1].last

    def snapshot_for(self, index: int) -> SnapshotName:
        """Return the newest snapshot at or before ``index``."""
        return max(snapshot for snapshot in self.snapshots if snapshot.index <= index)

    def logs_for(self, start: int, index: int) -> list[LogName]:
        """Return the objects that lead from the state at ``start`` to the first hash at or after ``index``."""
        return self.logs[self._offset_of(start) : self._offset_of(index) + 1]

    def time_after(self, index: int) -> int:
        """Return the log time of the first cut at or after ``index``."""
        return self.logs[self._offset_of(index)].time_ms

    def _offset_of(self, index: int) -> int:
        return bisect_left(self.logs, index, key=lambda log: log.last)


class Catalog:
    """The objects of one incarnation, including those that it shares with earlier ones."""

    def __init__(self, incarnation: str, snapshots: Iterable[SnapshotName], logs: Iterable[LogName]) -> None:
        self.incarnation = incarnation
        self.snapshots = sorted(snapshots)
        self.logs = sorted(logs)
        self.end = self.logs[-1].last if self.logs else 0
        self.chains: list[Chain] = []
        for run in runs(self.logs):
            within = [each for each in (EMPTY_STATE, *self.snapshots) if run[0].first - 1 <= each.index <= run[-1].last]
            if within:
                self.chains.append(Chain(within, run))

    @property
    def gaps(self) -> list[Gap]:
        """The entries after the start of the first chain that can't be replayed."""
        ends = [(chain.first, chain.time_after(chain.first)) for chain in self.chains[1:]]
        if self.chains and self.chains[-1].last < self.end:
            ends.append((self.end, self.logs[-1].time_ms))
        return [Gap(chain.last + 1, *end) for chain, end in zip(self.chains, ends, strict=False)]

    def without(self, name: object) -> Catalog:
        """Return the catalog without a damaged object."""
        snapshots = [snapshot for snapshot in self.snapshots if snapshot != name]
        return Catalog(self.incarnation, snapshots, [log for log in self.logs if log != name])

    def require_chains(self) -> None:
        """Raise ArchiveError if nothing can be restored."""
        if not self.logs:
            raise ArchiveError(Reason.EMPTY, "the archive contains no entries yet")
        if not self.chains:
            raise ArchiveError(Reason.GAP, "the archive has no snapshot from which its entries can be replayed")

    def chain_of(self, index: int) -> Chain:
        """Return the chain from which ``index`` can be restored. Raises ArchiveError."""
        self.require_chains()
        first = max(self.chains[0].first, 1)
        if not first <= index <= self.end:
            message = f"index {index} is outside of the archive, which reaches from {first} to {self.end}"
            raise ArchiveError(Reason.OUT_OF_RANGE, message)
        for chain in self.chains:
            if chain.first <= index <= chain.last:
                return chain
        raise gap_error(next(gap for gap in self.gaps if index <= gap.last))

    def expired(
        self, retention: Retention, archived: int, read: int, now_ms: int
    ) -> tuple[list[SnapshotName], list[LogName]]:
        """Return the objects before the oldest snapshot that is needed.

        ``archived`` is the position of the group. A reader still needs the entries after the index ``read``.
        """
        times = {
            snapshot.index: chain.time_after(snapshot.index)
            for chain in self.chains
            for snapshot in chain.snapshots
            if snapshot.index <= archived
        }
        oldest = 0
        if any(retention):
            for index in list(times)[: max(0, len(times) - retention.snapshots + 1)]:
                days = retention.days + (UNREAD_DAYS if index > read else 0)
                if days and times[index] > now_ms - days * DAY_MS:
                    break
                oldest = index
        return [each for each in self.snapshots if each.index < oldest], [log for log in self.logs if log.last < oldest]


def runs(logs: Iterable[LogName]) -> list[list[LogName]]:
    """Split objects into sequences without a missing entry. Objects that add no entry are left out."""
    found: list[list[LogName]] = []
    for log in sorted(logs, key=lambda log: (log.first, log.last)):
        if not found or log.first > found[-1][-1].last + 1:
            found.append([log])
        elif log.last > found[-1][-1].last:
            found[-1].append(log)
    return found


def gap_error(gap: Gap) -> ArchiveError:
    message = f"the archive has a gap from index {gap.first} to {gap.last}; choose a target before or after it"
    return ArchiveError(Reason.GAP, message)


def lineage(branches: Sequence[Branch], incarnation: str) -> dict[str, int]:
    """Return the incarnations of a history at one URL, newest first, each with the last index that it contributes."""
    found, limit = {}, 1 << 63
    for branch in reversed(branches):
        if branch.incarnation == incarnation:
            found[incarnation] = limit
            incarnation, limit = "" if branch.parent_url else branch.parent, min(limit, branch.shared)
    return found
