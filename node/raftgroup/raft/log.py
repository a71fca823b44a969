"""The log in memory and its commit index.

The log holds the entries after ``offset``. Compaction or a snapshot removed the entries up to ``offset``; the term of
the last one is kept, because the next append refers to it. A running byte count is stored for each entry, so that a
batch of at most n bytes is found by bisection. All index arithmetic is in this module.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence

from raftgroup.raft.errors import ConsensusViolated
from raftgroup.raft.types import Entry

ENTRY_OVERHEAD = 16  # approximate size of index, term and kind, so that limits also count empty entries


def _term(entry: Entry) -> int:
    return entry.term


class Log:
    """The entries ``offset + 1 .. last_index``. Committed entries never change."""

    __slots__ = ("_ends", "_entries", "_start", "commit", "last_index", "offset", "offset_term")

    def __init__(self, offset: int, offset_term: int, entries: Sequence[Entry]) -> None:
        """Create a log with ``entries``, which must follow ``offset`` without a gap. Raises ValueError."""
        self.offset = offset
        self.offset_term = offset_term
        self.last_index = offset
        self.commit = offset
        self._entries: list[Entry] = []
        self._start = 0  # bytes before the first entry
        self._ends: list[int] = []  # bytes up to the end of each entry
        term = offset_term
        for expected, entry in enumerate(entries, offset + 1):
            if entry.index != expected or entry.term < term:
                raise ValueError(f"entry {entry.index} of term {entry.term} can't follow {expected - 1} of term {term}")
            term = entry.term
        self.append(entries)

    @property
    def first_index(self) -> int:
        return self.offset + 1

    @property
    def last_term(self) -> int:
        return self._entries[-1].term if self._entries else self.offset_term

    def term_at(self, index: int) -> int | None:
        """Return the term of the entry at ``index``, or None if it is compacted or beyond the end."""
        position = index - self.offset
        if position == 0:
            return self.offset_term
        if 0 < position <= len(self._entries):
            _, term, _, _ = self._entries[position - 1]
            return term
        return None

    def has(self, index: int, term: int) -> bool:
        return self.term_at(index) == term

    def entries(self, first: int, last: int) -> tuple[Entry, ...]:
        """Return the entries ``first .. last``, both included. The log must contain them."""
        return tuple(self._entries[first - self.offset - 1 : last - self.offset])

    def batch(self, first: int, max_bytes: int) -> tuple[tuple[Entry, ...], int]:
        """Return the entries from ``first`` on that fit into ``max_bytes``, at least one, and their size."""
        low = first - self.offset - 1
        before = self._ends[low - 1] if low else self._start
        high = max(bisect_right(self._ends, before + max_bytes, low), low + 1)
        return tuple(self._entries[low:high]), self._ends[high - 1] - before

    def bytes_after(self, index: int) -> int:
        """Return the size of all entries after ``index``."""
        if not self._entries:
            return 0
        position = index - self.offset
        return self._ends[-1] - (self._ends[position - 1] if position > 0 else self._start)

    def tail(self, last: int, max_bytes: int) -> int:
        """Return the lowest index ``i`` such that the entries ``i + 1 .. last`` fit into ``max_bytes``.

        If the entry at ``last`` is too large, return ``last``. ``last`` must be in the log or equal ``offset``.
        """
        position = last - self.offset
        if position == 0:
            return last
        kept = bisect_left(self._ends, self._ends[position - 1] - max_bytes, 0, position)
        return self.offset + (0 if self._ends[position - 1] - self._start <= max_bytes else kept + 1)

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries, which must follow the last one."""
        end = self._ends[-1] if self._ends else self._start
        for _, _, _, payload in entries:
            end += len(payload) + ENTRY_OVERHEAD
            self._ends.append(end)
        self._entries.extend(entries)
        self.last_index += len(entries)

    def first_missing(self, entries: Sequence[Entry]) -> int:
        """Return the position of the first of ``entries`` that the log lacks, or ``len(entries)`` if it has all."""
        if not entries or entries[0].index > self.last_index:
            return 0
        for position, entry in enumerate(entries):
            if not self.has(entry.index, entry.term):
                return position
        return len(entries)

    def truncate(self, index: int) -> None:
        """Remove ``index`` and everything after it. Raises ConsensusViolated if it is committed."""
        if index <= self.commit:
            raise ConsensusViolated(f"the leader replaces entry {index}, but entries up to {self.commit} are committed")
        position = index - self.offset - 1
        del self._entries[position:]
        del self._ends[position:]
        self.last_index = index - 1

    def commit_to(self, index: int) -> bool:
        """Advance the commit index. Return False if it is already at ``index`` or beyond."""
        if index <= self.commit:
            return False
        if index > self.last_index:
            raise ConsensusViolated(f"commit index {index} is beyond the end of the log at {self.last_index}")
        self.commit = index
        return True

    def compact(self, index: int) -> None:
        """Remove the entries up to ``index``, which must be committed. The byte counts of the others don't change."""
        position = index - self.offset
        if position <= 0:
            return
        self.offset_term = self._entries[position - 1].term
        self._start = self._ends[position - 1]
        del self._entries[:position]
        del self._ends[:position]
        self.offset = index

    def restart_after(self, index: int, term: int) -> None:
        """Replace the log by an empty one that follows a snapshot at ``index``."""
        self._entries.clear()
        self._ends.clear()
        self._start = 0
        self.offset = index
        self.offset_term = term
        self.last_index = index
        self.commit = index

    def find_conflict_by_term(self, index: int, term: int) -> int:
        """Return the greatest position up to ``index`` whose term is at most ``term``.

        Positions before ``offset`` are returned unchanged. Terms never decrease along a log. Where two logs differ, an
        entry can't match if its term is greater than the other log's term at that index. Leader and follower therefore
        skip whole terms instead of single entries (paper, end of section 5.3).
        """
        if index <= self.offset:
            return index
        return self.offset + bisect_right(
            self._entries, term, 0, min(index - self.offset, len(self._entries)), key=_term
        )

    def is_up_to_date(self, last_index: int, last_term: int) -> bool:
        """Report whether a log with this last entry is at least as up to date as this one (paper, section 5.4.1)."""
        return (last_term, last_index) >= (self.last_term, self.last_index)
