"""Compare the answers that clients received with the events of the group's log.

Answers and events may arrive in any order. At the end, each acknowledged command must be in the log, at the place that
its answer named and with the same events; otherwise it counts as ``lost``. Order ids are never reused, so an order that
was accepted more than once counts as ``duplicated``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from orderbook.book import Accepted, EventKind
from orderbook.book.messages.levels import LevelBook
from orderbook.book.messages.raw_events import KIND, OFFSET, position_of
from raftgroup.state_machine import RawEvent

MAX_ORDERS = 1 << 30  # of one run; ids beyond belong to other clients
_ORDER_ID = position_of(Accepted, "order_id")


class OrderLedger:
    """``levels`` is the book that results from the events of the log."""

    def __init__(self, first_id: int = 1) -> None:
        """``first_id`` is the lowest order id of this run. Orders with lower ids belong to other clients."""
        self.levels = LevelBook()
        self.acknowledged = 0  # commands
        self.index = 0  # of the last log entry that was read completely
        self._answers: dict[int, list[tuple[int, int, Sequence[Any]]]] = {}  # by index: commands, first ordinal, events
        self._entries: dict[int, list[RawEvent | None]] = {}  # by index, until all is answered; None once answered
        self._reading: tuple[int, list[RawEvent]] | None = None
        self._first_id = first_id
        self._accepted = bytearray(1 << 16)  # by order id minus first_id: times accepted, capped at 2
        self._differing = 0
        self._duplicated = 0

    def answered(self, commands: int, log_index: int, first_ordinal: int, events: Sequence[Any]) -> None:
        """Record the answer to a batch."""
        self.acknowledged += commands
        if log_index in self._entries:
            self._compare(log_index, commands, first_ordinal, events)
        else:
            self._answers.setdefault(log_index, []).append((commands, first_ordinal, events))

    def add_event(self, log_index: int, event: RawEvent) -> None:
        """Record the next event of the log."""
        if self._reading is None or self._reading[0] != log_index:
            self.read_up_to(log_index - 1)
            self._reading = (log_index, [])
        self._reading[1].append(event)

    def read_up_to(self, log_index: int) -> None:
        """Record that all events up to this index were added."""
        if self._reading is not None and self._reading[0] <= log_index:
            index, entry = self._reading
            self._reading = None
            self._take(index, entry)
        self.index = max(self.index, log_index)

    @property
    def lost(self) -> int:
        """The number of acknowledged commands that the log doesn't contain or contradicts, up to ``index``."""
        return self._differing + sum(commands for answers in self._answers.values() for commands, _, _ in answers)

    @property
    def duplicated(self) -> int:
        """The number of orders that were accepted more than once."""
        return self._duplicated

    def _take(self, index: int, entry: list[RawEvent]) -> None:
        for event in entry:
            if event[KIND] == EventKind.ACCEPTED:
                self._count(event[_ORDER_ID])
            self.levels.follow(event)
        self._entries[index] = [*entry]
        for answer in self._answers.pop(index, ()):
            self._compare(index, *answer)

    def _compare(self, index: int, commands: int, first: int, events: Sequence[Any]) -> None:
        """Compare an answer with its part of an entry. Other batches may share the entry."""
        entry, end = self._entries.get(index, []), first + len(events)
        following = entry[end] if end < len(entry) else None
        if [tuple(event) for event in events] != entry[first:end] or (following and _continues_a_batch(following)):
            self._differing += commands
            return
        entry[first:end] = [None] * len(events)
        if all(event is None or event[OFFSET] < 0 for event in reversed(entry)):
            self._entries.pop(index, None)

    def _count(self, id: int) -> None:
        place = id - self._first_id
        if not 0 <= place < MAX_ORDERS:
            return
        if place >= len(self._accepted):
            self._accepted.extend(bytes(max(place + 1 - len(self._accepted), len(self._accepted))))
        if self._accepted[place] == 1:
            self._duplicated += 1
        self._accepted[place] = min(self._accepted[place] + 1, 2)


def _continues_a_batch(event: RawEvent) -> bool:
    return bool(event[OFFSET] > 0 or (event[OFFSET] == 0 and event[KIND] == EventKind.FILL))
