"""Maintain the price levels and trades of a pair from its feeds, and mark recent changes.

Prices are in ticks and quantities in lots. The times of trades are log times, all others are those of this machine.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import NamedTuple, Self

from orderbook.book import Fill, Side
from orderbook.client.pairs import Pair, PairSteps
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Depth, FeedBroken

MAX_TRADES = 1000
CHANGE_SHOWN_MS = 1000
NOTE_SHOWN_MS = 60_000

Item = BookSnapshot | BookDelta | Fill[int] | FeedBroken


class Level(NamedTuple):
    """``total`` is the quantity up to this price. ``moved`` is 1 or -1 after the quantity grew or shrank, else 0."""

    price: int
    quantity: int
    orders: int
    total: int
    moved: int


class Trade(NamedTuple):
    sequence: tuple[int, int]
    time_ms: int
    price: int
    quantity: int
    taker: Side
    revision: int

    @classmethod
    def of(cls, fill: Fill[int]) -> Self:
        return cls(fill.sequence, fill.time_ms, fill.price, fill.quantity, fill.taker_side, fill.revision)


class MarketView:
    """The state of a pair. ``depth`` is the number of levels per side that ``levels`` returns."""

    def __init__(self, listed: Pair, depth: int) -> None:
        self.pair = listed.name
        self.listed = listed  # must have the revisions of all items
        self.depth = depth
        self.trades: deque[Trade] = deque(maxlen=MAX_TRADES)  # newest first
        self.disconnected_since_ms: int | None = 0  # None while the feeds are connected
        self._notes: deque[tuple[int, str]] = deque(maxlen=3)
        self._book = Depth()
        self._moved: dict[tuple[Side, int], tuple[int, int]] = {}  # (side, price) -> (1 or -1, time)
        self._snapshots = 0

    def price(self, ticks: int, revision: int | None = None) -> str:
        """Write a price in the tick of a revision, by default in that of the book."""
        return self._steps(revision).tick.text(ticks)

    def quantity(self, lots: int, revision: int | None = None) -> str:
        return self._steps(revision).lot.text(lots)

    def _steps(self, revision: int | None) -> PairSteps:
        return self.listed.at(self._book.revision(self.pair) if revision is None else revision)

    def lacks_steps(self, item: Item) -> bool:
        """Return whether the pair was listed again after ``listed`` was read."""
        revision = item.revisions.get(self.pair, 0) if isinstance(item, BookDelta) else getattr(item, "revision", 0)
        return revision > self.listed.revision

    def update(self, item: Item, now_ms: int) -> None:
        """Apply an item of a feed. A trade that is already known is ignored."""
        if isinstance(item, Fill):
            trade = Trade.of(item)
            if not self.trades or trade.sequence > self.trades[0].sequence:
                self.trades.appendleft(trade)
        elif isinstance(item, FeedBroken):
            self.note(str(item), now_ms)
        else:
            self._book.apply(item)
            if isinstance(item, BookDelta):
                for change in item.changes:
                    if change.pair == self.pair and change.quantity:
                        self._moved[change.side, change.price] = (1 if change.quantity > 0 else -1, now_ms)
            else:
                self._moved.clear()
                self._snapshots += 1
                if self._snapshots > 1:
                    self.note("the book was reloaded; earlier changes may be missing", now_ms)

    def add_earlier_trades(self, trades: Iterable[Trade]) -> None:
        """Add trades from before the feed began, newest first."""
        oldest = self.trades[-1].sequence if self.trades else None
        self.trades.extend(trade for trade in trades if oldest is None or trade.sequence < oldest)

    def set_connected(self, live: bool, now_ms: int) -> None:
        if live:
            self.disconnected_since_ms = None
        elif self.disconnected_since_ms is None:
            self.disconnected_since_ms = now_ms

    @property
    def has_book(self) -> bool:
        return self._snapshots > 0

    @property
    def best(self) -> tuple[int | None, int | None]:
        """The best bid and ask. An empty side is None."""
        bids, asks = (self._book.side(self.pair, side)[:1] for side in (Side.BID, Side.ASK))
        return bids[0][0] if bids else None, asks[0][0] if asks else None

    @property
    def spread(self) -> int | None:
        bid, ask = self.best
        return None if bid is None or ask is None else ask - bid

    @property
    def last(self) -> Trade | None:
        return self.trades[0] if self.trades else None

    @property
    def last_move(self) -> int:
        """Return 1 or -1 if the last price is higher or lower than the one before, else 0."""
        if len(self.trades) < 2:
            return 0
        last, before = (self._steps(one.revision).tick.times(one.price) for one in (self.trades[0], self.trades[1]))
        return (last > before) - (last < before)

    def levels(self, side: Side, now_ms: int) -> list[Level]:
        """Return at most ``depth`` levels, the best one first."""
        self._moved = {place: moved for place, moved in self._moved.items() if now_ms - moved[1] < CHANGE_SHOWN_MS}
        rows, total = [], 0
        for price, quantity, orders in self._book.side(self.pair, side)[: self.depth]:
            total += quantity
            moved, _ = self._moved.get((side, price), (0, 0))
            rows.append(Level(price, quantity, orders, total, moved))
        return rows

    def note(self, text: str, now_ms: int) -> None:
        """Add a message that is shown for a while."""
        self._notes.appendleft((now_ms, text))

    def notes(self, now_ms: int) -> list[tuple[int, str]]:
        """Return the current messages with their times, newest first."""
        return [(at, text) for at, text in self._notes if now_ms - at < NOTE_SHOWN_MS]
