"""Track which parts of the log and of the hard state are durable.

Votes and append responses must survive a crash, so they are sent only after their own write is reported as durable.

A report names the last entry of a write by index and term, which is ambiguous: an entry can be written, be truncated by
one leader and be sent again by another. A late report of the first write could then be mistaken for a report of the
second, which isn't durable yet. Writes are therefore kept in order, and a report counts only up to the first entry that
a later write replaces. If only the second of two equal writes is reported, the report is matched to the first one. The
next report corrects this, at the latest the one for the next leader's no-op.
"""

from __future__ import annotations

from collections import deque
from itertools import islice

from raftgroup.raft.log import Log
from raftgroup.raft.types import Entry, HardState, SnapshotMeta


class Durability:
    """Positions of the writes: ``stable`` <= ``handed`` <= the last index of the log."""

    def __init__(self, log: Log, hard_state: HardState) -> None:
        self._log = log
        self._in_flight: deque[tuple[Entry, ...]] = deque()
        self._handed_hard_state = hard_state
        self._durable_hard_state = hard_state
        self.stable = log.last_index  # the last durable entry
        self.handed = log.last_index  # the last entry returned by take_entries()
        self.snapshot: SnapshotMeta | None = None  # being installed; when it is durable, the log starts after it

    def has_work(self, term: int, vote: int) -> bool:
        """Report whether entries, the term or the vote have to be written."""
        if self.handed < self._log.last_index and self.snapshot is None:
            return True
        handed_term, handed_vote, _ = self._handed_hard_state
        return term != handed_term or vote != handed_vote

    def take_entries(self) -> tuple[Entry, ...]:
        """Return the entries to write next, each once.

        While a snapshot is being installed, return nothing: the entries must be written after it.
        """
        if self.handed >= self._log.last_index or self.snapshot is not None:
            return ()
        entries = self._log.entries(self.handed + 1, self._log.last_index)
        self.handed = self._log.last_index
        self._in_flight.append(entries)
        return entries

    def persisted(self, index: int, term: int) -> bool:
        """Record that all writes up to and including this entry are durable.

        Return True if ``stable`` advanced.
        """
        in_flight, before = self._in_flight, 0
        for write in in_flight:
            if _holds(write, index, term):
                break
            before += 1
        else:
            return False
        for _ in range(before):
            in_flight.popleft()
        stable = min(index, self.handed)
        for later in islice(in_flight, 1, None):
            stable = min(stable, later[0].index - 1)
        if write[-1].index == index:
            in_flight.popleft()
        if stable <= self.stable:
            return False
        self.stable = stable
        return True

    def truncated(self, index: int) -> None:
        """Adjust to a log from which ``index`` and everything after it were removed."""
        self.stable = min(self.stable, index - 1)
        self.handed = min(self.handed, index - 1)

    def install(self, meta: SnapshotMeta) -> None:
        """Start to replace the log by a snapshot.

        Until the snapshot is durable, only the committed part of the old log counts as stable. The entries after it may
        contradict the snapshot, and a crash would bring them back.
        """
        self._in_flight.clear()
        self.stable = min(self.stable, self._log.commit)
        self.snapshot = meta
        self.handed = meta.index

    def installed(self, meta: SnapshotMeta) -> bool:
        """Record that the snapshot is durable. Return False if another one is awaited."""
        if meta != self.snapshot:
            return False
        self.snapshot = None
        self.stable = meta.index
        return True

    def take_hard_state(self, term: int, vote: int) -> HardState | None:
        """Return the hard state to write next, once, or None if term and vote are unchanged.

        A new commit index alone isn't worth a sync. The stored commit index never exceeds the last durable entry, so it
        can't refer to an entry that a crash has lost.
        """
        handed_term, handed_vote, _ = self._handed_hard_state
        if term == handed_term and vote == handed_vote:
            return None
        self._handed_hard_state = HardState(term, vote, min(self._log.commit, self.stable))
        return self._handed_hard_state

    def persisted_hard_state(self, hard_state: HardState) -> None:
        self._durable_hard_state = max(self._durable_hard_state, hard_state)

    def knows_term(self, term: int) -> bool:
        """Report whether the node would still be in ``term`` or a later one after a crash."""
        return self._durable_hard_state.term >= term

    def knows_vote(self, term: int, vote: int) -> bool:
        """Report whether the vote for ``vote`` in ``term`` would survive a crash."""
        return self._durable_hard_state[:2] == (term, vote)


def _holds(write: tuple[Entry, ...], index: int, term: int) -> bool:
    (first, _, _, _), count = write[0], len(write)
    if not first <= index < first + count:
        return False
    _, there, _, _ = write[index - first]
    return there == term
