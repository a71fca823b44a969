"""The events of the newest log entries, from which a node serves its feeds.

They are limited by the number of log indexes and by memory. They are not a part of the replicated state: after a start,
a node fills them from its log, and after it has installed a snapshot, they begin after the snapshot.

``record`` runs for each applied entry. It costs one append, independent of the number of events.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from orderbook.server.feeds.audit import Change
from raftgroup.lowlevel.member import Sender
from raftgroup.state_machine import RawEvent

EVENT_BYTES = 256  # estimated size of an event in memory
_MIN_FREE_SLOTS = 1024  # before the list of entries is compacted


class AppliedEvents(NamedTuple):
    """The events of one log entry, and what else the audit trail needs of it."""

    log_index: int
    time_ms: int
    events: Sequence[RawEvent]
    senders: Sequence[Sender] | None = None
    changes: Sequence[Change] = ()


class RecentEvents:
    """All events from sequence ``(first, 0)`` to the end of entry ``last``."""

    def __init__(self, max_indexes: int, max_bytes: int) -> None:
        self.first = 1
        self.last = 0
        self.events = 0
        self._max_indexes = max_indexes
        self._max_events = max(1, max_bytes // EVENT_BYTES)
        self._entries: list[Any] = []  # AppliedEvents from _start on, None before
        self._start = 0

    def __len__(self) -> int:
        return len(self._entries) - self._start

    def restart(self, first: int) -> None:
        """Remove everything. The next entry has at least the index ``first``."""
        self.first = first
        self.last = first - 1
        self.events = 0
        self._entries = []
        self._start = 0

    def record(
        self,
        index: int,
        time_ms: int,
        events: Sequence[RawEvent],
        senders: Sequence[Sender] | None = None,
        changes: Sequence[Change] = (),
    ) -> None:
        """Add an applied entry. The caller must not change ``events`` afterwards."""
        self.last = index
        if events or changes:
            self._entries.append(AppliedEvents(index, time_ms, events, senders, changes))
            self.events += len(events)
            if self.events > self._max_events:
                self._limit_bytes()
        oldest = index - self._max_indexes
        if self.first <= oldest:
            self._drop_through(oldest)

    def after(self, index: int) -> Iterator[AppliedEvents]:
        """Yield the entries from ``index`` on that have events or changes. Record nothing during the iteration."""
        start = bisect_left(self._entries, index, lo=self._start, key=itemgetter(0))
        for position in range(start, len(self._entries)):
            yield self._entries[position]

    def _limit_bytes(self) -> None:
        """Drop the oldest entries until the limit is met. The newest entry always stays."""
        while self.events > self._max_events and len(self) > 1:
            self.first = self._drop_oldest() + 1
        self._compact()

    def _drop_through(self, index: int) -> None:
        while len(self) and self._entries[self._start].log_index <= index:
            self._drop_oldest()
        self.first = index + 1
        self._compact()

    def _drop_oldest(self) -> int:
        entry: AppliedEvents = self._entries[self._start]
        self._entries[self._start] = None
        self._start += 1
        self.events -= len(entry.events)
        return entry.log_index

    def _compact(self) -> None:
        if self._start > _MIN_FREE_SLOTS and self._start * 2 > len(self._entries):
            del self._entries[: self._start]
            self._start = 0
