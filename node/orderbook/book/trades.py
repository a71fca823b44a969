"""The newest fills of a pair, which the book keeps for queries."""

from __future__ import annotations

from typing import Any, final

from mypy_extensions import i64, mypyc_attr

from orderbook.book.constants import FILL
from orderbook.book.state_hash import mix_fill

FillRow = tuple[Any, ...]  # (log index, ordinal, event)


@final
@mypyc_attr(acyclic=True)
class Trade:
    """The fields of a fill event, and its sequence. The tuple is only built if a query or a snapshot needs it."""

    __slots__ = (
        "ask", "ask_open", "ask_trader", "bid", "bid_open", "bid_trader", "index", "offset", "ordinal", "pair",
        "price", "quantity", "row", "taker_side", "time_ms",
    )  # fmt: skip

    def __init__(self) -> None:
        self.row: FillRow | None = None  # a restored trade has only this
        self.index: i64 = 0
        self.ordinal: i64 = 0
        self.offset: i64 = 0
        self.bid: i64 = 0
        self.ask: i64 = 0
        self.pair = ""
        self.price: i64 = 0
        self.quantity: i64 = 0
        self.taker_side: i64 = 0
        self.bid_open: i64 = 0
        self.ask_open: i64 = 0
        self.time_ms: i64 = 0
        self.bid_trader = ""
        self.ask_trader = ""

    def to_row(self) -> FillRow:
        if self.row is None:
            event = (
                FILL, self.offset, self.bid, self.ask, self.pair, self.price, self.quantity, self.taker_side,
                self.bid_open, self.ask_open, self.time_ms, self.bid_trader, self.ask_trader,
            )  # fmt: skip
            self.row = (self.index, self.ordinal, event)
        return self.row


@final
class FillRing:
    """The newest ``capacity`` fills of a pair. ``chain`` is a hash of all fills, including dropped ones."""

    __slots__ = ("capacity", "chain", "count", "items", "oldest")

    def __init__(self, capacity: i64) -> None:
        self.capacity = capacity
        self.items: list[Trade] = []
        self.oldest: i64 = 0  # position in ``items``
        self.count: i64 = 0  # including dropped fills
        self.chain: i64 = 0

    def next_slot(self) -> Trade:
        """Return the object for a new fill, which is reused in a full ring. Set its fields, then call ``commit``."""
        if self.capacity == 0:
            return Trade()
        if self.count < self.capacity:
            self.items.append(Trade())
            return self.items[-1]
        trade = self.items[self.oldest]
        trade.row = None
        self.oldest = (self.oldest + 1) % self.capacity
        return trade

    def commit(self, trade: Trade) -> None:
        self.count += 1
        self.chain = mix_fill(self.chain, trade.bid, trade.ask, trade.price, trade.quantity)

    def oldest_first(self) -> list[FillRow]:
        return [trade.to_row() for trade in self.items[self.oldest :] + self.items[: self.oldest]]

    def restore(self, rows: list[FillRow]) -> None:
        """Append fills of a snapshot, oldest first."""
        for row in rows:
            trade = Trade()
            trade.row = tuple(row)
            self.items.append(trade)
