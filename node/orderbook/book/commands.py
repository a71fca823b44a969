"""Orders, commands, and the enums of their fields.

``encoded`` returns the positional form of a command, and ``codec`` encodes a batch of them. These classes validate
nothing. ``OrderBook.apply`` validates each command on every node, and rejects it with a ``RejectReason``.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum
from typing import Any, Protocol

from orderbook.book import constants as c

Row = tuple[Any, ...]


class Role(IntEnum):
    """The permissions of a principal. Observers cannot send commands."""

    OBSERVER = c.OBSERVER
    TRADER = c.TRADER
    ADMIN = c.ADMIN


class Side(IntEnum):
    BID = c.BID
    ASK = c.ASK


class OrderType(IntEnum):
    LIMIT = c.LIMIT
    MARKET = c.MARKET


class TimeInForce(IntEnum):
    """Good till cancelled, immediate or cancel, fill or kill, or good till a date in log time."""

    GTC = c.GTC
    IOC = c.IOC
    FOK = c.FOK
    GTD = c.GTD


class SelfTrade(IntEnum):
    """The action when two orders of one trader would match. The mode of the incoming order applies."""

    ALLOW = c.ALLOW
    CANCEL_NEWEST = c.CANCEL_NEWEST
    CANCEL_OLDEST = c.CANCEL_OLDEST
    CANCEL_BOTH = c.CANCEL_BOTH


class Command(Protocol):
    def encoded(self) -> Row:
        """Return the positional form, without trailing defaults."""
        ...


@dataclass(frozen=True, slots=True)
class Order:
    """An order for ``quantity`` lots of ``pair`` at ``price`` ticks or better.

    ``id`` is 1 .. 2^52 - 1 and unique among the open orders of all traders. If it is None, the book assigns one from
    2^52 on. ``price`` and ``quantity`` are 1 .. 2^53 - 1; a market order has no price. ``trader`` defaults to the
    principal. ``expires`` is log time in milliseconds, up to the year 9999. GTD orders need it, and others must omit
    it.
    """

    id: int | None
    pair: str
    side: Side
    price: int | None
    quantity: int
    trader: str = ""
    type: OrderType = OrderType.LIMIT
    time_in_force: TimeInForce = TimeInForce.GTC
    expires: int | None = None
    post_only: bool = False
    self_trade: SelfTrade = SelfTrade.ALLOW

    def __str__(self) -> str:
        who = f"{self.trader} " if self.trader else ""
        price = "market" if self.price is None else self.price
        return f"{who}{Side(self.side).name} {self.pair}@{price} qty={self.quantity}"


@dataclass(frozen=True, slots=True)
class PlaceOrder:
    order: Order

    def encoded(self) -> Row:
        order = self.order
        row = (c.PLACE, order.id, order.pair, int(order.side), order.price, order.quantity)
        terms = (
            order.trader or None,
            _unless(order.type, c.LIMIT),
            _unless(order.time_in_force, c.GTC),
            order.expires,
            order.post_only or None,
            _unless(order.self_trade, c.ALLOW),
        )
        return (*row, *_trimmed(terms))


@dataclass(frozen=True, slots=True)
class CancelOrder:
    """Cancel an order, or ``quantity`` lots of it. An admin that names no trader acts for the owner."""

    id: int
    quantity: int | None = None
    trader: str = ""

    def encoded(self) -> Row:
        return (c.CANCEL, self.id, *_trimmed((self.quantity, self.trader or None)))


@dataclass(frozen=True, slots=True)
class AmendOrder:
    """Change the price or the total quantity (filled plus open) of an order. None leaves a value unchanged."""

    id: int
    price: int | None = None
    quantity: int | None = None
    trader: str = ""

    def encoded(self) -> Row:
        return (c.AMEND, self.id, *_trimmed((self.price, self.quantity, self.trader or None)))


@dataclass(frozen=True, slots=True)
class CancelAll:
    """Cancel all orders of a trader, or those in one pair. ``trader`` defaults to the principal."""

    trader: str = ""
    pair: str | None = None

    def encoded(self) -> Row:
        return (c.CANCEL_ALL, *_trimmed((self.trader or None, self.pair)))


@dataclass(frozen=True, slots=True)
class PairSpec:
    """The definition of a pair. ``tick`` and ``lot`` are decimals. Only the last three fields can change later."""

    pair: str
    tick: str = "1"
    lot: str = "1"
    fills_kept: int = 1000
    max_quantity: int | None = None
    min_price: int | None = None
    max_price: int | None = None


@dataclass(frozen=True, slots=True)
class DefinePair:
    """Make a pair tradable. Repeating it with the same tick and lot changes nothing."""

    spec: PairSpec

    def encoded(self) -> Row:
        spec = self.spec
        terms = (
            None if spec.tick == "1" else spec.tick,
            None if spec.lot == "1" else spec.lot,
            _unless(spec.fills_kept, 1000),
            spec.max_quantity,
            spec.min_price,
            spec.max_price,
        )
        return (c.DEFINE_PAIR, spec.pair, *_trimmed(terms))


@dataclass(frozen=True, slots=True)
class ChangePair:
    """Change the limits of a pair. None leaves a limit unchanged."""

    pair: str
    max_quantity: int | None = None
    min_price: int | None = None
    max_price: int | None = None

    def encoded(self) -> Row:
        return (c.CHANGE_PAIR, self.pair, *_trimmed((self.max_quantity, self.min_price, self.max_price)))


@dataclass(frozen=True, slots=True)
class HaltPair:
    """Reject new orders and amends in a pair until it is resumed. ``cancel`` also cancels its orders."""

    pair: str
    cancel: bool = False

    def encoded(self) -> Row:
        return (c.HALT_PAIR, self.pair, *_trimmed((self.cancel or None,)))


@dataclass(frozen=True, slots=True)
class ResumePair:
    pair: str

    def encoded(self) -> Row:
        return (c.RESUME_PAIR, self.pair)


@dataclass(frozen=True, slots=True)
class Configure:
    """Set the default limits, or those of one ``trader``. 0 means unlimited, and None leaves a limit unchanged.

    A trader may have ``max_open_orders`` resting orders, and ``rate_commands`` accepted orders and amends in each
    window of ``rate_window_ms``. A window begins with its first command. If all three are None, the trader returns to
    the defaults.
    """

    max_open_orders: int | None = None
    rate_commands: int | None = None
    rate_window_ms: int | None = None
    trader: str = ""

    def encoded(self) -> Row:
        limits = (self.max_open_orders, self.rate_commands, self.rate_window_ms)
        return (c.CONFIGURE, self.trader or None, *_trimmed(limits))


@dataclass(frozen=True, slots=True)
class Halt:
    """Reject new orders and amends in all pairs until Resume (the kill switch). ``cancel`` cancels all orders."""

    cancel: bool = False

    def encoded(self) -> Row:
        return (c.HALT, *_trimmed((self.cancel or None,)))


@dataclass(frozen=True, slots=True)
class Resume:
    """Undo Halt. Pairs that were halted by HaltPair stay halted."""

    def encoded(self) -> Row:
        return (c.RESUME,)


def _unless(value: int, default: int) -> int | None:
    return None if value == default else int(value)


def _trimmed(places: tuple[Any, ...]) -> tuple[Any, ...]:
    """Remove trailing None values."""
    end = len(places)
    while end and places[end - 1] is None:
        end -= 1
    return places[:end]
