"""What a subscriber may see of the log, and the frames that contain it.

======  ================  ===========================================  ==========================
feed    admin             trader                                       observer
======  ================  ===========================================  ==========================
FILLS   all, with names   all; of the names only the trader's own      all, without names
EVENTS  all               those of its orders, and those for everyone  public ones, without names
BOOK    all               all                                          all
======  ================  ===========================================  ==========================

A state machine other than the order book has only EVENTS, and only for admins, because no rule says which events are
public.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import NamedTuple

from orderbook.book.constants import FILL
from orderbook.book.events import VIEWS, public, traders_of
from orderbook.book.levels import level_changes
from orderbook.book.visibility import private
from orderbook.roles import Role
from orderbook.state_machine import Event
from orderbook.streams.feeds.frames import FeedFrameKind, FeedKind, encode_feed_frame
from orderbook.streams.feeds.market_data import EventSequence
from orderbook.streams.feeds.recent_events import AppliedEvents

Rows = list[tuple[int, Event]]  # events with their ordinals
RowsByIndex = dict[int, Rows]  # in the order of the log
MAX_ROWS = 1000  # events in a frame; an entry with more needs several frames

_PAIR_POSITIONS = {kind: view._fields.index("pair") for kind, view in VIEWS.items() if "pair" in view._fields}


class ViewKey(NamedTuple):
    """What determines the frames of a subscriber. ``pair`` is None for all pairs; ``text`` selects JSON."""

    kind: FeedKind
    pair: str | None
    principal: str
    role: Role
    text: bool

    def shared(self) -> ViewKey:
        """Return the same key for all subscribers that get the same frames."""
        if self.kind is FeedKind.BOOK:
            return self._replace(principal="", role=Role.OBSERVER)
        return self if self.role == Role.TRADER else self._replace(principal="")


class Frame(NamedTuple):
    """An encoded frame, and the sequence to resume from after it."""

    data: bytes
    next: EventSequence


class Excerpt:
    """The events from the sequence ``start`` until before ``end``. Work that several views need is done once.

    Changes of the book always cover whole entries, also if ``end`` is within the last one.
    """

    def __init__(self, entries: list[AppliedEvents], start: EventSequence, end: EventSequence, is_book: bool) -> None:
        self._entries = entries
        self._end = end
        self._is_book = is_book
        self._times = {entry.log_index: entry.time_ms for entry in entries}
        self._rows: RowsByIndex = {entry.log_index: list(enumerate(entry.events)) for entry in entries}
        if end[0] in self._rows:
            del self._rows[end[0]][end[1] :]
        if start[0] in self._rows:
            del self._rows[start[0]][: start[1]]
        self._anonymous_fills: dict[ViewKey, dict[int, list[Frame]]] = {}

    def next(self, view: ViewKey) -> EventSequence:
        """Return the sequence to resume from after the frames of a view."""
        index, ordinal = self._end
        return (index + 1, 0) if ordinal and view.kind is FeedKind.BOOK else self._end

    def shared(self, view: ViewKey) -> ViewKey:
        """Return the view of an observer if it has the same frames here, and otherwise ``view``."""
        if view.kind is FeedKind.FILLS and view.role == Role.TRADER and view.principal not in self._by_trader:
            return view._replace(principal="", role=Role.OBSERVER)
        return view

    def frames(self, view: ViewKey) -> Iterable[Frame]:
        """Return the frames for a view. There are none if its subscribers may see nothing."""
        if view.kind is FeedKind.BOOK:
            return self._level_frames(view)
        if view.role != Role.TRADER:
            by_index = self._encode(view, self._rows)
        elif view.kind is FeedKind.FILLS:
            by_index = self._fills_of_trader(view)
        else:
            by_index = self._encode(view, self._rows_of_trader(view.principal))
        return [frame for frames in by_index.values() for frame in frames]

    def _level_frames(self, view: ViewKey) -> list[Frame]:
        changes = net_changes((event for entry in self._entries for event in entry.events), view.pair)
        if not changes:
            return []
        index = max(self._rows)
        data = encode_feed_frame(FeedFrameKind.LEVELS, index, self._times[index], changes, text=view.text)
        return [Frame(data, (index + 1, 0))]

    def _fills_of_trader(self, view: ViewKey) -> dict[int, list[Frame]]:
        """Encode only the entries that concern the trader. For the others, use the frames of an observer."""
        observer = view._replace(principal="", role=Role.OBSERVER)
        if observer not in self._anonymous_fills:
            self._anonymous_fills[observer] = self._encode(observer, self._rows)
        own = {index: self._rows[index] for index in self._by_trader.get(view.principal, ())}
        return self._anonymous_fills[observer] | self._encode(view, own)

    def _rows_of_trader(self, trader: str) -> RowsByIndex:
        """Return the events of the trader's orders, and those for everyone."""
        own, common = self._by_trader.get(trader, {}), self._by_trader.get("", {})
        if not (own and common and trader):
            return own or common
        return {index: sorted(own.get(index, []) + common.get(index, [])) for index in sorted(own | common)}

    @cached_property
    def _by_trader(self) -> dict[str, RowsByIndex]:
        by_trader: dict[str, RowsByIndex] = {}
        for index, rows in self._rows.items():
            for row in rows:
                for owner in traders_of(row[1]) or ("",):
                    by_trader.setdefault(owner, {}).setdefault(index, []).append(row)
        return by_trader

    def _encode(self, view: ViewKey, by_index: RowsByIndex) -> dict[int, list[Frame]]:
        return {
            index: list(self._event_frames(index, visible, view.text))
            for index, rows in by_index.items()
            if (visible := self._visible(view, rows))
        }

    def _event_frames(self, index: int, rows: Rows, text: bool) -> Iterator[Frame]:
        for start in range(0, len(rows), MAX_ROWS):
            part, more = rows[start : start + MAX_ROWS], start + MAX_ROWS < len(rows) or index == self._end[0]
            fields = (index, self._times[index], part, more)
            data = encode_feed_frame(FeedFrameKind.EVENTS, *fields, text=text, is_book=self._is_book)
            yield Frame(data, (index, part[-1][0] + 1) if more else (index + 1, 0))

    def _visible(self, view: ViewKey, rows: Rows) -> Rows:
        kind, pair, principal, role, _ = view
        if kind is FeedKind.FILLS:
            rows = [row for row in rows if row[1][0] == FILL]
            if role != Role.ADMIN:
                rows = [(ordinal, _fill_for(event, principal)) for ordinal, event in rows]
        elif role == Role.TRADER:
            rows = _filtered(rows, lambda event: private(event, principal))
        elif role != Role.ADMIN:
            rows = _filtered(rows, public)
        if pair is None or not self._is_book:
            return rows
        return [row for row in rows if concerns(row[1], pair)]


def _filtered(rows: Rows, view: Callable[[Event], Event | None]) -> Rows:
    """Apply ``view`` to each event. Events for which it returns None are left out."""
    viewed = ((ordinal, view(event)) for ordinal, event in rows)
    return [(ordinal, event) for ordinal, event in viewed if event is not None]


def _fill_for(event: Event, principal: str) -> Event:
    """Return a fill without the names of other traders."""
    return (private(event, principal) if principal else None) or (*event[:11], "", "")


def concerns(event: Event, pair: str) -> bool:
    """Whether an event belongs to the pair or to all pairs."""
    position = _PAIR_POSITIONS.get(event[0])
    return position is None or event[position] in (pair, "")


def net_changes(events: Iterable[Event], pair: str | None) -> list[tuple[str, int, int, int, int]]:
    """Return the sum of the changes to each price level, as (pair, side, price, quantity, orders).

    Levels that end up unchanged are left out.
    """
    changes: dict[tuple[str, int, int], tuple[int, int]] = {}
    for event in events:
        for change in level_changes(event):
            if pair is None or change.pair == pair:
                key = change[:3]
                quantity, orders = changes.get(key, (0, 0))
                changes[key] = (quantity + change.quantity, orders + change.orders)
    return [(*key, *change) for key, change in changes.items() if change != (0, 0)]
