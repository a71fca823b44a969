"""Orders and commands.

``encoded`` returns the positional form of a command, and ``codec`` encodes a batch of them. These classes check
only their enums. ``OrderBook.apply`` validates each command on every node, and rejects it with a ``RejectReason``.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import CodedEnum, OrderType, SelfTrade, Side, TimeInForce

Row = tuple[Any, ...]

_NO_TERMS, _NO_DETAILS = (None,) * 7, (None,) * 10
_ENUM_FIELDS: tuple[tuple[str, type[CodedEnum]], ...] = (
    ("side", Side), ("type", OrderType), ("time_in_force", TimeInForce), ("self_trade", SelfTrade),
)  # fmt: skip


class Command(Protocol):
    """The type of all commands."""

    def encoded(self) -> Row:
        """Return the positional form, without trailing defaults."""
        ...


@dataclass(frozen=True, slots=True)
class Order:
    """An order for ``quantity`` lots of ``pair`` at ``price`` ticks or better.

    ``id`` is 1 .. 2^52 - 1 and unique among the open orders of all traders. If it is None, the book assigns one of 15
    digits that begins with 9; clients cannot choose those. ``price`` and ``quantity`` are 1 .. 2^53 - 1; a market order
    has no price. ``trader`` defaults to the principal. ``expires`` is log time in milliseconds, up to the year 9999.
    GTD orders need it, and others must omit it.

    ``display`` makes a limit order an iceberg. A market order may name a ``worst_price``. It may also name ``funds``,
    in units of the quote asset, with a quantity of 0. One of ``trigger_price``, ``trailing_ticks`` and ``trailing_bps``
    makes an order a stop. A trailing stop may have an ``activation_price``. ``take_profit`` reverses the direction of
    that and of ``trigger_price``. docs/reference/matching.md has the rules.

    ``reuses_id_of`` is the id of a finished order. This one may take its ``client_order_id``. ``revision`` must be that
    of the pair, so that an order never counts in the ticks and lots of an earlier definition.

    An enum may be given as its string, such as ``"bid"``. An unknown string raises ValueError.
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
    client_order_id: str = ""
    display: int | None = None
    funds: int | None = None
    worst_price: int | None = None
    trigger_price: int | None = None
    take_profit: bool = False
    trailing_ticks: int | None = None
    trailing_bps: int | None = None
    activation_price: int | None = None
    reuses_id_of: int | None = None
    revision: int = 0

    def __post_init__(self) -> None:
        for field, enum in _ENUM_FIELDS:
            if type(value := getattr(self, field)) is not enum:
                object.__setattr__(self, field, enum.parse(value, field))

    def __str__(self) -> str:
        owner = f"{self.trader} " if self.trader else ""
        price = "market" if self.price is None else self.price
        return f"{owner}{self.side.name} {self.pair}@{price} qty={self.quantity}"


@dataclass(frozen=True, slots=True)
class PlaceOrder:
    """Place an order."""

    order: Order

    def encoded(self) -> Row:
        return order_row(self.order)


def order_row(order: Order) -> Row:
    """Return the positional form of the command that places an order."""
    row = (c.PLACE, order.id, order.pair, order.side.code, order.price, order.quantity)
    terms = (
        order.trader or None,
        None if order.type.code == c.LIMIT else order.type.code,
        None if order.time_in_force.code == c.GTC else order.time_in_force.code,
        order.expires,
        order.post_only or None,
        None if order.self_trade.code == c.ALLOW else order.self_trade.code,
        order.client_order_id or None,
    )
    details = (
        order.display,
        order.funds and _amount(order.funds),
        order.worst_price,
        order.trigger_price,
        order.take_profit or None,
        order.trailing_ticks,
        order.trailing_bps,
        order.activation_price,
        order.reuses_id_of,
        order.revision or None,
    )
    if details != _NO_DETAILS:
        return row + _trimmed(terms + details)
    return row if terms == _NO_TERMS else row + _trimmed(terms)


@dataclass(frozen=True, slots=True)
class PlaceOco:
    """Place a limit order and a stop, of which one cancels the other.

    The stop has the pair, side, quantity, trader, time in force, expiry and self-trade mode of ``order``. It is a limit
    order if it has a ``stop_limit_price``, and otherwise a market order. ``client_list_id`` is a further client order
    id that both orders share.
    """

    order: Order
    trigger_price: int
    stop_limit_price: int | None = None
    stop_worst_price: int | None = None
    stop_id: int | None = None
    stop_client_order_id: str = ""
    client_list_id: str = ""

    def encoded(self) -> Row:
        limit = order_row(self.order)
        padding = (None,) * (at.STOP_TRIGGER_PRICE - len(limit))
        names = (self.stop_client_order_id or None, self.client_list_id or None)
        stop = (self.stop_limit_price, self.stop_worst_price, self.stop_id, *names)
        return (c.PLACE_OCO, *limit[at.ID :], *padding, self.trigger_price, *_trimmed(stop))


@dataclass(frozen=True, slots=True)
class CancelOrder:
    """Cancel an order, or ``quantity`` lots of it. An admin that names no trader acts for the owner.

    If ``id`` is a string, it is a client order id of the trader. The same holds for ``AmendOrder``.
    With ``unless_filled``, the cancel is rejected if the order has a fill.
    """

    id: int | str
    quantity: int | None = None
    trader: str = ""
    unless_filled: bool = False

    def encoded(self) -> Row:
        return (c.CANCEL, self.id, *_trimmed((self.quantity, self.trader or None, self.unless_filled or None)))


@dataclass(frozen=True, slots=True)
class AmendOrder:
    """Change the price or the total quantity (filled plus open) of an order. None leaves a value unchanged.

    With ``only_reduce``, the amend is rejected unless the quantity decreases and the price stays.
    ``client_order_id`` replaces that of the order, which is free at once. If ``pair`` is given, the order must be
    in it, and the pair must have this ``revision``: the numbers count in its ticks and lots. If ``side`` is given, the
    order must have it.
    """

    id: int | str
    price: int | None = None
    quantity: int | None = None
    trader: str = ""
    only_reduce: bool = False
    client_order_id: str = ""
    pair: str = ""
    revision: int = 0
    side: Side | None = None

    def encoded(self) -> Row:
        side = None if self.side is None else Side.parse(self.side, "side").code
        terms = (self.price, self.quantity, self.trader or None, self.only_reduce or None, self.client_order_id or None)
        return (c.AMEND, self.id, *_trimmed((*terms, self.pair or None, self.revision or None, side)))


@dataclass(frozen=True, slots=True)
class ReportOrder:
    """Report an open or kept order, and change nothing. Unlike a query, the report has a place among the events."""

    id: int | str
    trader: str = ""

    def encoded(self) -> Row:
        return (c.REPORT_ORDER, self.id, *_trimmed((self.trader or None,)))


@dataclass(frozen=True, slots=True)
class CancelAll:
    """Cancel all orders of a trader, or those in one pair. ``trader`` defaults to the principal."""

    trader: str = ""
    pair: str | None = None

    def encoded(self) -> Row:
        return (c.CANCEL_ALL, *_trimmed((self.trader or None, self.pair)))


@dataclass(frozen=True, slots=True)
class CancelAllAfter:
    """Cancel all orders of a trader after ``timeout_ms``, up to a day. Each call replaces the timer, and 0 stops it."""

    timeout_ms: int
    trader: str = ""

    def encoded(self) -> Row:
        return (c.CANCEL_ALL_AFTER, self.timeout_ms, *_trimmed((self.trader or None,)))


@dataclass(frozen=True, slots=True)
class PairSpec:
    """The definition of a pair. ``tick`` and ``lot`` are decimals.

    The fields from ``max_quantity`` on can change later. ``max_value`` is in units of the quote asset. The collar is
    ``collar_bps`` basis points around the last trade, or around ``reference_price`` until the next. Fees are in
    millionths, and need accounts. ``min_value`` has the unit of ``max_value``. For all these, 0 means none. With
    ``prevent_self_trade``, the self-trade mode ALLOW acts as CANCEL_OLDEST.

    A ``halted`` pair accepts orders only after ``ResumePair``. With ``unless_delisted``, the definition is rejected if
    a pair of this name was delisted. Automatic definitions use it.
    """

    pair: str
    tick: str = "1"
    lot: str = "1"
    fills_kept: int = 1000
    max_quantity: int | None = None
    min_price: int | None = None
    max_price: int | None = None
    max_value: int | None = None
    collar_bps: int | None = None
    reference_price: int | None = None
    maker_fee: int | None = None
    taker_fee: int | None = None
    min_quantity: int | None = None
    min_value: int | None = None
    prevent_self_trade: bool | None = None
    halted: bool = False
    unless_delisted: bool = False


@dataclass(frozen=True, slots=True)
class DefinePair:
    """Make a pair tradable. Repeating it with the same tick and lot changes nothing."""

    spec: PairSpec

    def encoded(self) -> Row:
        spec = self.spec
        terms = (
            None if spec.tick == "1" else spec.tick,
            None if spec.lot == "1" else spec.lot,
            None if spec.fills_kept == 1000 else spec.fills_kept,
            *_pair_limits(spec),
            spec.halted or None,
            spec.unless_delisted or None,
        )
        return (c.DEFINE_PAIR, spec.pair, *_trimmed(terms))


@dataclass(frozen=True, slots=True)
class ChangePair:
    """Change the limits of a pair. None leaves a limit unchanged."""

    pair: str
    max_quantity: int | None = None
    min_price: int | None = None
    max_price: int | None = None
    max_value: int | None = None
    collar_bps: int | None = None
    reference_price: int | None = None
    maker_fee: int | None = None
    taker_fee: int | None = None
    min_quantity: int | None = None
    min_value: int | None = None
    prevent_self_trade: bool | None = None

    def encoded(self) -> Row:
        return (c.CHANGE_PAIR, self.pair, *_trimmed(_pair_limits(self)))


@dataclass(frozen=True, slots=True)
class HaltPair:
    """Reject new orders and amends in a pair until it is resumed. ``cancel`` also cancels its orders."""

    pair: str
    cancel: bool = False

    def encoded(self) -> Row:
        return (c.HALT_PAIR, self.pair, *_trimmed((self.cancel or None,)))


@dataclass(frozen=True, slots=True)
class ResumePair:
    """End the halt of a pair."""

    pair: str

    def encoded(self) -> Row:
        return (c.RESUME_PAIR, self.pair)


@dataclass(frozen=True, slots=True)
class DelistPair:
    """Close a halted pair without orders. Its past stays readable. If it has no fill, its name is free again."""

    pair: str

    def encoded(self) -> Row:
        return (c.DELIST_PAIR, self.pair)


@dataclass(frozen=True, slots=True)
class Configure:
    """Set the default limits, or those of one ``trader``. 0 means unlimited, and None leaves a limit unchanged.

    A trader may have ``max_open_orders`` resting orders, and ``rate_commands`` commands and fills as a taker in each
    window of ``rate_window_ms``; see docs/reference/matching.md. ``max_stops`` of its open orders may be waiting stops.
    If all four are None, the trader returns to the defaults.

    ``finished_kept`` is the number of finished orders that are kept for each trader, from 1. ``reference_days`` is the
    time for which the references of transfers are kept, 1 to 3,650. Both have only a default.
    """

    max_open_orders: int | None = None
    rate_commands: int | None = None
    rate_window_ms: int | None = None
    trader: str = ""
    max_stops: int | None = None
    finished_kept: int | None = None
    reference_days: int | None = None

    def encoded(self) -> Row:
        limits = (self.max_open_orders, self.rate_commands, self.rate_window_ms, self.max_stops)
        return (c.CONFIGURE, self.trader or None, *_trimmed((*limits, self.finished_kept, self.reference_days)))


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


@dataclass(frozen=True, slots=True)
class ResumeAfterTakeover:
    """Let a book with accounts trade and pay out again after a recovery, a restore or a promotion. Halts stay."""

    def encoded(self) -> Row:
        return (c.RESUME_AFTER_TAKEOVER,)


@dataclass(frozen=True, slots=True)
class Suspend:
    """Reject the new orders and amends of a trader until it is reinstated. ``cancel`` also cancels its orders.

    The trader can read ``reason``. docs/venue/money.md has the rules of ``freeze_withdrawals``. If the trader is
    suspended already, the defaults of these two leave them unchanged.
    """

    trader: str
    cancel: bool = False
    reason: str = ""
    freeze_withdrawals: bool | None = None

    def encoded(self) -> Row:
        return (c.SUSPEND, self.trader, *_trimmed((self.cancel or None, self.reason or None, self.freeze_withdrawals)))


@dataclass(frozen=True, slots=True)
class Reinstate:
    """End the suspension of a trader."""

    trader: str

    def encoded(self) -> Row:
        return (c.REINSTATE, self.trader)


@dataclass(frozen=True, slots=True)
class Revoke:
    """Revoke all tokens of a name that were issued until now, whatever their role."""

    name: str

    def encoded(self) -> Row:
        return (c.REVOKE, self.name)


@dataclass(frozen=True, slots=True)
class EnableAccounts:
    """Give the book spot accounts. This is possible only before the first pair is defined, and cannot be undone."""

    def encoded(self) -> Row:
        return (c.ENABLE_ACCOUNTS,)


@dataclass(frozen=True, slots=True)
class OpenAccount:
    """Give a trader an empty account. A deposit or a move to a new name opens one too."""

    trader: str

    def encoded(self) -> Row:
        return (c.OPEN_ACCOUNT, self.trader)


@dataclass(frozen=True, slots=True)
class CloseAccount:
    """Remove an account without balances and open orders. The limits and the suspension of its trader stay."""

    trader: str

    def encoded(self) -> Row:
        return (c.CLOSE_ACCOUNT, self.trader)


@dataclass(frozen=True, slots=True)
class DefineAsset:
    """Define an asset whose unit is 10^-``decimals``. A new pair defines its unknown assets with the default.

    With 10 or more decimals, the supply stays below a billion. ``small_supply`` must confirm that this is enough.
    """

    asset: str
    decimals: int = c.DEFAULT_DECIMALS
    small_supply: bool = False

    def encoded(self) -> Row:
        return (c.DEFINE_ASSET, self.asset, self.decimals, *_trimmed((self.small_supply or None,)))


@dataclass(frozen=True, slots=True)
class Deposit:
    """Add ``amount`` units to a balance.

    ``reference`` identifies the payment with 1 to 128 ASCII characters, and ``time_ms`` is its time in milliseconds
    since 1970. A repeat with the same two changes nothing. ``reason`` has up to 200 characters. docs/venue/money.md has
    the rules of all transfers.
    """

    reference: str
    time_ms: int
    trader: str
    asset: str
    amount: int
    reason: str = ""

    def encoded(self) -> Row:
        return (c.DEPOSIT, *_identity(self), self.trader, self.asset, _amount(self.amount))


@dataclass(frozen=True, slots=True)
class RequestWithdrawal:
    """Hold ``amount`` free units until the request is settled or voided. The fields are those of ``Deposit``."""

    reference: str
    time_ms: int
    trader: str
    asset: str
    amount: int
    reason: str = ""

    def encoded(self) -> Row:
        return (c.REQUEST_WITHDRAWAL, *_identity(self), self.trader, self.asset, _amount(self.amount))


@dataclass(frozen=True, slots=True)
class SettleWithdrawal:
    """Remove the amount that a request holds, because it is paid out."""

    reference: str
    reason: str = ""

    def encoded(self) -> Row:
        return (c.SETTLE_WITHDRAWAL, self.reference, *_trimmed((self.reason or None,)))


@dataclass(frozen=True, slots=True)
class VoidWithdrawal:
    """Free the amount that a request holds, because it will never be paid out."""

    reference: str
    reason: str = ""

    def encoded(self) -> Row:
        return (c.VOID_WITHDRAWAL, self.reference, *_trimmed((self.reason or None,)))


@dataclass(frozen=True, slots=True)
class Movement:
    """A part of a ``Move``, in units of the asset."""

    from_trader: str
    to_trader: str
    asset: str
    amount: int


@dataclass(frozen=True, slots=True)
class Move:
    """Move free units between accounts: 1 to 16 movements in order, all or none. See ``Deposit`` for the rest."""

    reference: str
    time_ms: int
    movements: Sequence[Movement]
    reason: str

    def encoded(self) -> Row:
        rows = ((each.from_trader, each.asset, _amount(each.amount), each.to_trader) for each in self.movements)
        return (c.MOVE, *_identity(self), *(field for row in rows for field in row))


def _identity(transfer: Deposit | RequestWithdrawal | Move) -> Row:
    return (transfer.reference, transfer.reason or None, transfer.time_ms)


def _pair_limits(pair: PairSpec | ChangePair) -> Row:
    band = (pair.max_quantity, pair.min_price, pair.max_price)
    controls = (_amount(pair.max_value), pair.collar_bps, pair.reference_price, pair.maker_fee, pair.taker_fee)
    return (*band, *controls, pair.min_quantity, _amount(pair.min_value), pair.prevent_self_trade)


def _amount(units: int | None) -> int | str | None:
    """Write an amount as digits if it exceeds the integers of a command."""
    return str(units) if isinstance(units, int) and units > c.MAX_INTEGER else units


def _trimmed(places: tuple[Any, ...]) -> tuple[Any, ...]:
    """Remove trailing None values."""
    end = len(places)
    while end and places[end - 1] is None:
        end -= 1
    return places[:end]
