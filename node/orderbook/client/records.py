"""What a client returns besides the events and orders of the book. All numbers are decimals.

A list of these is a table: a ``DataFrame`` of pandas or polars has a column for each field.
Times are milliseconds since 1970 in UTC. The fields are declared as ``Number``, like those of events, because polars
rejects a field of the type ``Decimal``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from html import escape
from typing import Any, Generic, NamedTuple, TypeVar

from orderbook.book import Discount, Number, Side, Suspension, TransferStatus, TransferType
from orderbook.book.messages.field_types import AssetUnits, BaseUnits, Lots, QuoteUnits, Ticks
from orderbook.client.pairs import EXACT, PairSteps, multiple, plain

T = TypeVar("T")


class Page(list[T]):
    """A part of a list. ``next`` is the argument ``after`` that continues it, or None at its end."""

    next: str | None = None


class Level(NamedTuple, Generic[Number]):
    """The resting orders of one side at one price."""

    price: Number
    quantity: Number
    orders: int


@dataclass(frozen=True, slots=True)
class Book:
    """The best price levels of a pair, the best one first, after the log entry ``index``.

    It prints as a ladder, and a notebook draws it with bars.
    """

    pair: str
    bids: list[Level[Decimal]]
    asks: list[Level[Decimal]]
    index: int

    @classmethod
    def of(cls, pair: PairSteps, bids: Iterable[Sequence[int]], asks: Iterable[Sequence[int]], index: int) -> Book:
        def levels(rows: Iterable[Sequence[int]]) -> list[Level[Decimal]]:
            return [Level(pair.tick.times(price), pair.lot.times(quantity), orders) for price, quantity, orders in rows]

        return cls(pair.name, levels(bids), levels(asks), index)

    @property
    def best_bid(self) -> Decimal | None:
        """The highest price of a bid, or None without bids."""
        return self.bids[0].price if self.bids else None

    @property
    def best_ask(self) -> Decimal | None:
        """The lowest price of an ask, or None without asks."""
        return self.asks[0].price if self.asks else None

    @property
    def mid(self) -> Decimal | None:
        """The mean of the best prices, or None if a side is empty."""
        if not self.bids or not self.asks:
            return None
        return EXACT.divide(EXACT.add(self.bids[0].price, self.asks[0].price), 2)

    def __str__(self) -> str:
        rows = [(self.pair, "price", "quantity", "orders")]
        rows += [(side, f"{level.price:f}", f"{level.quantity:f}", str(level.orders)) for side, level in self._ladder()]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join("  ".join(map(str.rjust, row, widths)) for row in rows)

    def _repr_html_(self) -> str:
        largest = max((level.quantity for _, level in self._ladder()), default=Decimal(1))
        rows = [f"<tr><th>{escape(self.pair)}</th><th>price</th><th>quantity</th><th>orders</th></tr>"]
        for side, (price, quantity, orders) in self._ladder():
            color, share = "#26a69a66" if side == Side.BID else "#ef535066", f"{quantity / largest:.1%}"
            bar = f"min-width:12em;background:linear-gradient(to left,{color} {share},transparent {share})"
            rows.append(
                f'<tr><td>{side}</td><td>{price:f}</td><td style="{bar}">{quantity:f}</td><td>{orders}</td></tr>'
            )
        return f"<table>{''.join(rows)}</table>"

    def _ladder(self) -> list[tuple[Side, Level[Decimal]]]:
        return [*((Side.ASK, level) for level in reversed(self.asks)), *((Side.BID, level) for level in self.bids)]


@dataclass(slots=True)
class Balance(Generic[Number]):
    """``held`` is reserved for open orders and withdrawals; ``free`` can be spent or withdrawn."""

    asset: str
    free: AssetUnits[Number]
    held: AssetUnits[Number]

    @property
    def total(self) -> Decimal:
        """The sum of ``free`` and ``held``."""
        return EXACT.add(self.free, self.held)

    def __str__(self) -> str:
        return f"{plain(Decimal(self.free))} {self.asset} free, {plain(Decimal(self.held))} held"


@dataclass(slots=True)
class Trader:
    """A row of the list of traders. ``open_orders`` includes waiting stops. ``balances`` are those that are not 0."""

    trader: str
    has_account: bool
    is_closed: bool
    open_orders: int
    suspension: Suspension | None
    balances: dict[str, Balance[Decimal]]
    discount: Discount


@dataclass(slots=True)
class Withdrawal(Generic[Number]):
    """An open request for a withdrawal. A wallet may pay it out only if it is ``payable``; see docs/venue/money.md."""

    reference: str
    trader: str
    asset: str
    amount: AssetUnits[Number]
    time_ms: int
    payable: bool
    incarnation: str
    frozen: bool = False  # with the suspension of its trader
    halted: bool = False  # with the whole venue


@dataclass(slots=True)
class Transfer:
    """The state of a deposit, a withdrawal or a move in the ``incarnation`` that answered.

    ``is_new`` is True if this call changed it. Only the method ``transfer`` sets ``withdrawal``, for an open request.
    """

    reference: str
    type: TransferType
    status: TransferStatus
    time_ms: int
    incarnation: str
    is_new: bool = False
    withdrawal: Withdrawal[Decimal] | None = None


@dataclass(slots=True)
class Trade(Generic[Number]):
    """A fill in the history. The name of another trader is empty, and its fee is None.

    The buyer pays its fee in the base asset, and the seller in the quote asset. ``side`` is that of the client's
    trader, or of the one that the call names. It is None if this trader is on neither side, or on both.
    """

    time_ms: int
    pair: str
    price: Ticks[Number]
    quantity: Lots[Number]
    taker_side: Side
    trade_id: int
    bid_order_id: int
    ask_order_id: int
    bid_trader: str
    ask_trader: str
    bid_fee: BaseUnits[Number] | None
    ask_fee: QuoteUnits[Number] | None
    side: Side | None = None
    revision: int = 0


@dataclass(slots=True)
class Candle(Generic[Number]):
    """The trades from ``start_ms`` through ``end_ms``. Without trades, all four prices are the last one before.

    ``value`` is in the quote asset. The fields that begin with ``taker_bid`` count the trades that a buyer started.
    ``complete`` is False if a gap of the history may hide trades or the last price. ``simulated`` is True if the
    candle includes the simulated past of ``orderbook sandbox``, for which no trades exist.
    """

    start_ms: int
    end_ms: int
    open: Number
    high: Number
    low: Number
    close: Number
    quantity: Number
    value: Number
    taker_bid_quantity: Number
    taker_bid_value: Number
    trades: int
    complete: bool = True
    simulated: bool = False

    @staticmethod
    def of(period: Mapping[str, Any]) -> Candle[Decimal]:
        """Read a period of the history, which names its own tick and lot."""
        tick, lot = Decimal(period["tick"]), Decimal(period["lot"])
        return Candle(
            start_ms=period["start_ms"],
            end_ms=period["end_ms"],
            **{name: EXACT.multiply(tick, period[name]) for name in ("open", "high", "low", "close")},
            **{name: multiple(lot, period[name]) for name in ("quantity", "taker_bid_quantity")},
            **{name: multiple(EXACT.multiply(tick, lot), period[name]) for name in ("value", "taker_bid_value")},
            trades=period["trades"],
            complete=period.get("complete", True),  # an Exchange has no gaps
            simulated=period["simulated"],
        )


@dataclass(slots=True)
class AuditRecord:
    """A change of the venue or the group by ``principal``, the name in a token. It is empty for the group itself.

    ``detail`` has the fields of the event. The numbers of a transfer and of an order are decimals. Limits are in
    ticks, lots and units.
    """

    sequence: tuple[int, int]
    time_ms: int
    principal: str
    event: str
    detail: dict[str, Any]
