"""What a subscriber may see of the log, and the frames that contain it.

======  ================  ===========================================  ==========================
feed    admin, auditor    trader                                       observer
======  ================  ===========================================  ==========================
FILLS   all, with names   all; of the names only the trader's own      all, without names
EVENTS  all               its own, and those for everyone              public ones, without names
BOOK    all               all                                          all
======  ================  ===========================================  ==========================

An observer's feed of events numbers only the public events of an entry, because gaps would show where private ones are.

A state machine other than the order book has only EVENTS, and only for admins and auditors, because no rule says which
events are public.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cached_property
from operator import itemgetter
from typing import NamedTuple

from msgspec import Raw

from orderbook.book.messages.constants import FILL
from orderbook.book.messages.levels import level_changes, new_revisions
from orderbook.book.messages.raw_events import LAYOUTS, public, traders_of
from orderbook.book.reads.visibility import private
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import EventSequence
from orderbook.server.feeds.encoding import encode_event, encode_events_frame
from orderbook.server.feeds.recent_events import AppliedEvents
from raftgroup.roles import Role
from raftgroup.state_machine import RawEvent

Rows = list[tuple[EventSequence, RawEvent]]
EncodedRows = dict[EventSequence, Raw]  # in the order of the log
Changes = dict[tuple[str, int, int], tuple[int, int]]  # (pair, side, price): (quantity, orders)
MAX_ROWS = 1000  # events in a frame

_PAIR_POSITIONS = {kind: layout.positions["pair"] for kind, layout in LAYOUTS.items() if "pair" in layout.positions}


class ViewKey(NamedTuple):
    """What determines the frames of a subscriber. ``pair`` is None for all pairs; ``text`` selects JSON."""

    kind: FeedKind
    pair: str | None
    principal: str
    role: Role
    text: bool
    audit: bool = False

    @property
    def is_public(self) -> bool:
        """Whether the excerpts for this view contain only public events."""
        return self.kind is FeedKind.EVENTS and self.role == Role.OBSERVER

    def shared(self) -> ViewKey:
        """Return the same key for all subscribers that get the same frames."""
        if self.kind is FeedKind.BOOK:
            return self._replace(principal="", role=Role.OBSERVER)
        return self if self.role == Role.WRITER else self._replace(principal="")


class Frame(NamedTuple):
    """An encoded frame, and the sequence to resume from after it."""

    data: bytes
    next: EventSequence


class Excerpt:
    """The events from the sequence ``start`` until before ``end``. Work that several views need is done once."""

    def __init__(self, entries: list[AppliedEvents], start: EventSequence, end: EventSequence, is_book: bool) -> None:
        self.entries = entries
        self.end = end
        self._start = start
        self._is_book = is_book
        self._times = {entry.log_index: entry.time_ms for entry in entries}
        self._anonymous_fills: dict[ViewKey, EncodedRows] = {}

    @cached_property
    def changes(self) -> Changes:
        """The sum of the changes to each price level."""
        changes: Changes = {}
        for _, event in self._rows:
            for pair, side, price, quantity, orders in level_changes(event):
                add_change(changes, (pair, side.code, price), quantity, orders)
        return changes

    @cached_property
    def revisions(self) -> dict[str, int]:
        """The new revision of each pair that is listed again."""
        return new_revisions(event for _, event in self._rows)

    def shared(self, view: ViewKey) -> ViewKey:
        """Return the view of an observer if it has the same frames here, and otherwise ``view``."""
        if view.kind is FeedKind.FILLS and view.role == Role.WRITER and view.principal not in self._by_trader:
            return view._replace(principal="", role=Role.OBSERVER)
        return view

    def frames(self, view: ViewKey, max_bytes: int) -> Iterator[Frame]:
        """Yield the frames of a view. Each ends at ``MAX_ROWS``, or with the entry that reaches ``max_bytes``."""
        by_index: dict[int, list[Raw]] = {}
        rows, size, last = 0, 0, self._start
        for sequence, event in self._encoded(view).items():
            if rows and (rows == MAX_ROWS or (size >= max_bytes and sequence[0] > last[0])):
                yield self._frame(by_index, last, sequence, view.text)
                by_index, rows, size = {}, 0, 0
            by_index.setdefault(sequence[0], []).append(event)
            rows, size, last = rows + 1, size + len(event), sequence
        if rows:
            yield self._frame(by_index, last, self.end, view.text)

    def _frame(
        self, by_index: dict[int, list[Raw]], last: EventSequence, following: EventSequence, text: bool
    ) -> Frame:
        after = (last[0], last[1] + 1) if following[0] == last[0] else (last[0] + 1, 0)
        entries = [(index, self._times[index], events) for index, events in by_index.items()]
        return Frame(encode_events_frame(entries, after, text), after)

    def _encoded(self, view: ViewKey) -> EncodedRows:
        if view.role != Role.WRITER:
            return self._encode(view, self._rows)
        own = self._by_trader.get(view.principal, []) if view.principal else []
        if view.kind is FeedKind.EVENTS:
            return self._encode(view, sorted(own + self._by_trader.get("", []), key=itemgetter(0)))
        observer = view._replace(principal="", role=Role.OBSERVER)
        if observer not in self._anonymous_fills:
            self._anonymous_fills[observer] = self._encode(observer, self._rows)
        return self._anonymous_fills[observer] | self._encode(view, own)

    @cached_property
    def _rows(self) -> Rows:
        rows: Rows = []
        for index, _, events, _, _ in self.entries:
            first = self._start[1] if index == self._start[0] else 0
            end = self.end[1] if index == self.end[0] else None
            rows += [((index, ordinal), event) for ordinal, event in enumerate(events[first:end], first)]
        return rows

    @cached_property
    def _by_trader(self) -> dict[str, Rows]:
        """The events of each trader's orders. Those for everyone have an empty key."""
        by_trader: dict[str, Rows] = {}
        for row in self._rows:
            for owner in traders_of(row[1]) or ("",):
                by_trader.setdefault(owner, []).append(row)
        return by_trader

    def _encode(self, view: ViewKey, rows: Rows) -> EncodedRows:
        text, is_book = view.text, self._is_book
        return {sequence: encode_event(sequence, event, text, is_book) for sequence, event in self._visible(view, rows)}

    def _visible(self, view: ViewKey, rows: Rows) -> Rows:
        kind, pair, principal, role, *_ = view
        if kind is FeedKind.FILLS:
            rows = [row for row in rows if row[1][0] == FILL]
            if not role.reads_everything:
                rows = _filtered(rows, lambda fill: (private(fill, principal) if principal else None) or public(fill))
        elif role == Role.WRITER:
            rows = _filtered(rows, lambda event: private(event, principal))
        if pair is None or not self._is_book:
            return rows
        return [row for row in rows if concerns(row[1], pair)]


def _filtered(rows: Rows, view: Callable[[RawEvent], RawEvent | None]) -> Rows:
    """Apply ``view`` to each event. Events for which it returns None are left out."""
    viewed = ((sequence, view(event)) for sequence, event in rows)
    return [(sequence, event) for sequence, event in viewed if event is not None]


def concerns(event: RawEvent, pair: str) -> bool:
    """Whether an event belongs to the pair or to all pairs."""
    position = _PAIR_POSITIONS.get(event[0])
    return position is None or event[position] in (pair, "")


def add_change(changes: Changes, level: tuple[str, int, int], quantity: int, orders: int) -> None:
    """Add a change to a sum. A level that ends up unchanged is removed from it."""
    before = changes.get(level, (0, 0))
    total = (before[0] + quantity, before[1] + orders)
    if total == (0, 0):
        changes.pop(level, None)
    else:
        changes[level] = total
