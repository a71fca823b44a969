"""What feeds contain besides ``Fill``: events, snapshots and changes of the book, and errors."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Any, NamedTuple

from sortedcontainers import SortedDict

from orderbook.book.messages.enums import Side
from orderbook.book.messages.events import Event
from orderbook.book.messages.levels import LevelChange
from orderbook.book.messages.raw_events import KIND, LAYOUTS, to_json, typed
from raftgroup.state_machine import RawEvent

EventSequence = tuple[int, int]  # log index, ordinal of the event in its entry


class ResumeToken(NamedTuple):
    """Where to resume a feed, at any node. Store it, and pass it as ``start``."""

    incarnation: bytes
    next: EventSequence


class LoggedEvent(NamedTuple):
    """An event of the group's log.

    sequence: the position in the log, equal on all nodes.
    fields: the event as a tuple; ``typed`` returns it with named fields.
    time_ms: log time in milliseconds since 1970.
    """

    sequence: EventSequence
    fields: RawEvent
    time_ms: int | None = None

    @property
    def is_known(self) -> bool:
        """False for a kind of event that a later version has added. Skip such an event."""
        return self.fields[KIND] in LAYOUTS

    @property
    def typed(self) -> Event[int]:
        """The event with named fields, for example ``event.typed.order_id``. Raises KeyError unless ``is_known``."""
        return typed(self.fields, self.sequence)

    def document(self) -> dict[str, Any]:
        """Return the event as a JSON object. Raises KeyError unless ``is_known``."""
        return to_json(self.fields, sequence=self.sequence)


class BookSnapshot(NamedTuple):
    """All price levels of a pair before ``sequence``, as (price, quantity, orders), best first."""

    sequence: EventSequence
    pair: str
    bids: list[tuple[int, int, int]]
    asks: list[tuple[int, int, int]]
    revision: int = 0


class BookDelta(NamedTuple):
    """The changes of price levels by one or more log entries. ``sequence`` and ``time_ms`` are those of the last one.

    Quantities and orders are differences. A level with no orders left is gone. ``Depth`` applies the changes.
    ``revisions`` has the pairs that were listed again. After the changes, all their levels count in the new revision.
    """

    sequence: EventSequence
    time_ms: int
    changes: list[LevelChange]
    revisions: Mapping[str, int] = {}


class Depth:
    """The price levels of one or more pairs. Pass all items of a feed of the book to ``apply``."""

    def __init__(self) -> None:
        self._levels: defaultdict[tuple[str, Side], SortedDict] = defaultdict(SortedDict)  # price: (quantity, orders)
        self._revisions: dict[str, int] = {}

    def apply(self, item: BookSnapshot | BookDelta) -> None:
        """Replace the levels of a pair by a snapshot, or apply changes to them."""
        if isinstance(item, BookSnapshot):
            for side, rows in ((Side.BID, item.bids), (Side.ASK, item.asks)):
                self._levels[item.pair, side] = SortedDict(
                    {price: (quantity, orders) for price, quantity, orders in rows}
                )
            self._revisions[item.pair] = item.revision
            return
        self._revisions.update(item.revisions)
        for pair, side, price, quantity, orders in item.changes:
            levels = self._levels[pair, side]
            old_quantity, old_orders = levels.get(price, (0, 0))
            if old_orders + orders:
                levels[price] = (old_quantity + quantity, old_orders + orders)
            else:
                levels.pop(price, None)

    def revision(self, pair: str) -> int:
        """Return the revision of a pair. Its levels count in the ticks and lots of that revision."""
        return self._revisions.get(pair, 0)

    def side(self, pair: str, side: Side, limit: int | None = None) -> list[tuple[int, int, int]]:
        """Return up to ``limit`` levels of one side as (price, quantity, orders), best first."""
        levels = self._levels[pair, side]
        prices = reversed(levels) if side == Side.BID else levels
        return [(price, *levels[price]) for price in islice(prices, limit)]

    def level(self, pair: str, side: Side, price: int) -> tuple[int, int]:
        """Return the quantity and the number of orders of a level, or zeros if there is none at this price."""
        level: tuple[int, int] = self._levels[pair, side].get(price, (0, 0))
        return level


class FeedBroken(Exception):
    """Events may be missing at this point of the feed. The iteration can be continued."""


class Gap(FeedBroken):
    """No node has the next events any more. The feed continues at ``first_available``."""

    def __init__(self, wanted: EventSequence, first_available: EventSequence) -> None:
        super().__init__(f"the events from {wanted} until {first_available} are no longer available")
        self.wanted = wanted
        self.first_available = first_available


class Reset(FeedBroken):
    """The group was recovered from a lost majority, and has a new incarnation.

    Events that were received before may not be a part of its history. The feed continues at ``first_available``.
    """

    def __init__(self, incarnation: bytes, first_available: EventSequence) -> None:
        super().__init__(f"the group was recovered; its new incarnation is {incarnation.hex()}")
        self.incarnation = incarnation
        self.first_available = first_available


class SubscriptionRejected(Exception):
    """All nodes reject the subscription, and retrying can't help. ``code`` is the error code of the API."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code


def levels_from_wire(rows: Sequence[Sequence[int]]) -> list[tuple[int, int, int]]:
    return [(price, quantity, orders) for price, quantity, orders in rows]
