"""The results of commands. An event is a tuple, and the named tuple of its kind lists its fields.

Fields with a default may be missing at the end of an event; ``view`` adds them. The events from ``accepted`` to
``expired``, and ``continued``, describe the displayed book: they never contain the hidden part of an iceberg. All that
only the owner of an order may see is in its ``report``.

``offset`` is the position in the batch of the command that caused the event. It is -1 for events without a command:
expiries at the start of a batch, cancellations for a closed session, and the events of a tick. The sequence of an
event is (log index, position among the events of the entry); it is not stored in the event.

- ``accepted`` and ``amended`` precede the fills of their order. ``resting`` is the quantity that rests after these
  fills, so that price levels are a plain sum over events (see ``levels``).
- In ``amended``, ``quantity`` is the new total, and ``open`` is the unfilled part before matching.
- In ``cancelled``, ``quantity`` is the cancelled part, and ``open`` is the remainder.
- In ``cancelled_all``, ``more`` means that later entries cancel further orders. These orders no longer trade.
- ``continued`` reports an order that needs several entries to match. ``open`` is its remainder. ``resting`` is 0 while
  it is matching, and equals ``open`` when it rests. It also reports that a triggered stop or the next part of an
  iceberg rests.
- In ``rejected``, an invalid id is 0, and an invalid pair is empty.

``time_ms`` is log time. The price of a market order is 0.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from typing import Any, NamedTuple

from orderbook.book import constants as c
from orderbook.book.commands import OrderType, SelfTrade, Side, TimeInForce

Event = tuple[Any, ...]


class EventKind(IntEnum):
    ACCEPTED = c.ACCEPTED
    REJECTED = c.REJECTED
    FILL = c.FILL
    CANCELLED = c.CANCELLED
    AMENDED = c.AMENDED
    EXPIRED = c.EXPIRED
    PAIR_DEFINED = c.PAIR_DEFINED
    PAIR_CHANGED = c.PAIR_CHANGED
    HALTED = c.HALTED
    RESUMED = c.RESUMED
    KILLED = c.KILLED
    CONFIGURED = c.CONFIGURED
    CANCELLED_ALL = c.CANCELLED_ALL
    CONTINUED = c.CONTINUED
    REPORT = c.REPORT
    TIMER_SET = c.TIMER_SET
    SUSPENDED = c.SUSPENDED
    REINSTATED = c.REINSTATED
    ACCOUNTS_ENABLED = c.ACCOUNTS_ENABLED
    ASSET_DEFINED = c.ASSET_DEFINED
    TRANSFERRED = c.TRANSFERRED


class OrderStatus(IntEnum):
    """An OPEN order rests or is matching, and a WAITING one is a stop that has not started. The others are final."""

    OPEN = c.STATUS_OPEN
    WAITING = c.STATUS_WAITING
    FILLED = c.STATUS_FILLED
    CANCELLED = c.STATUS_CANCELLED
    EXPIRED = c.STATUS_EXPIRED


class Execution(IntEnum):
    """The cause of a report. ENDED is any end without a fill. DUPLICATE repeats an order without changing it."""

    NEW = c.EXECUTION_NEW
    TRIGGERED = c.EXECUTION_TRIGGERED
    TRADE = c.EXECUTION_TRADE
    AMENDED = c.EXECUTION_AMENDED
    ENDED = c.EXECUTION_ENDED
    DUPLICATE = c.EXECUTION_DUPLICATE


class CancelReason(IntEnum):
    """The reason for a cancellation. From IOC_REMAINDER on, the order was not resting.

    WHILE_MATCHING means that an unfinished order was cancelled or expired between two entries. WHILE_WAITING means the
    same for a waiting stop. In both cases, reports and queries have the actual reason.
    """

    REQUESTED = c.REQUESTED
    SELF_TRADE = c.SELF_TRADE
    SESSION_CLOSED = c.SESSION_CLOSED
    TRADING_HALTED = c.TRADING_HALTED
    LINKED_ORDER = c.LINKED_ORDER
    TIMER = c.TIMER
    SUSPENSION = c.SUSPENSION
    IOC_REMAINDER = c.IOC_REMAINDER
    MARKET_REMAINDER = c.MARKET_REMAINDER
    SELF_TRADE_TAKER = c.SELF_TRADE_TAKER
    WHILE_MATCHING = c.WHILE_MATCHING
    WHILE_WAITING = c.WHILE_WAITING
    PRICE_LIMIT = c.PRICE_LIMIT


class RejectReason(IntEnum):
    """The reason for a rejection. JSON uses the name in lower case."""

    MALFORMED = c.MALFORMED
    NOT_PERMITTED = c.NOT_PERMITTED
    NOT_OWNER = c.NOT_OWNER
    HALTED = c.IS_HALTED
    PAIR_HALTED = c.PAIR_IS_HALTED
    UNKNOWN_PAIR = c.UNKNOWN_PAIR
    UNKNOWN_ORDER = c.UNKNOWN_ORDER
    DUPLICATE_ORDER_ID = c.DUPLICATE_ORDER_ID
    INVALID_ID = c.INVALID_ID
    INVALID_PAIR = c.INVALID_PAIR
    INVALID_SIDE = c.INVALID_SIDE
    INVALID_PRICE = c.INVALID_PRICE
    INVALID_QUANTITY = c.INVALID_QUANTITY
    INVALID_TRADER = c.INVALID_TRADER
    INVALID_TYPE = c.INVALID_TYPE
    INVALID_TIME_IN_FORCE = c.INVALID_TIME_IN_FORCE
    INVALID_EXPIRY = c.INVALID_EXPIRY
    INVALID_POST_ONLY = c.INVALID_POST_ONLY
    INVALID_SELF_TRADE = c.INVALID_SELF_TRADE
    INVALID_INCREMENT = c.INVALID_INCREMENT
    INVALID_LIMIT = c.INVALID_LIMIT
    PRICE_OUT_OF_BAND = c.PRICE_OUT_OF_BAND
    QUANTITY_ABOVE_LIMIT = c.QUANTITY_ABOVE_LIMIT
    QUANTITY_BELOW_FILLED = c.QUANTITY_BELOW_FILLED
    LEVEL_FULL = c.LEVEL_FULL
    EXPIRY_PASSED = c.EXPIRY_PASSED
    WOULD_CROSS = c.WOULD_CROSS
    WOULD_NOT_FILL = c.WOULD_NOT_FILL
    TOO_MANY_OPEN_ORDERS = c.TOO_MANY_OPEN_ORDERS
    RATE_LIMITED = c.RATE_LIMITED
    PAIR_EXISTS = c.PAIR_EXISTS
    TOO_MANY_PAIRS = c.TOO_MANY_PAIRS
    CANCELS_PENDING = c.CANCELS_PENDING
    SEARCH_LIMIT_EXCEEDED = c.SEARCH_LIMIT_EXCEEDED
    PAIR_BUSY = c.PAIR_BUSY
    BOOK_FULL = c.BOOK_FULL
    SHARE_OF_BOOK_FULL = c.SHARE_OF_BOOK_FULL
    INVALID_CLIENT_ORDER_ID = c.INVALID_CLIENT_ORDER_ID
    DUPLICATE_CLIENT_ORDER_ID = c.DUPLICATE_CLIENT_ORDER_ID
    TOO_MANY_CLIENT_ORDER_IDS = c.TOO_MANY_CLIENT_ORDER_IDS
    INVALID_DISPLAY = c.INVALID_DISPLAY
    INVALID_FUNDS = c.INVALID_FUNDS
    INVALID_TRIGGER = c.INVALID_TRIGGER
    WOULD_TRIGGER = c.WOULD_TRIGGER
    TOO_MANY_STOPS = c.TOO_MANY_STOPS
    NOT_AMENDABLE = c.NOT_AMENDABLE
    VALUE_ABOVE_LIMIT = c.VALUE_ABOVE_LIMIT
    PRICE_OUTSIDE_COLLAR = c.PRICE_OUTSIDE_COLLAR
    TRADER_SUSPENDED = c.TRADER_SUSPENDED
    INVALID_TIMEOUT = c.INVALID_TIMEOUT
    INSUFFICIENT_FUNDS = c.INSUFFICIENT_FUNDS
    WORST_PRICE_REQUIRED = c.WORST_PRICE_REQUIRED
    NO_ACCOUNTS = c.NO_ACCOUNTS
    ACCOUNTS_FIXED = c.ACCOUNTS_FIXED
    INVALID_ASSET = c.INVALID_ASSET
    UNKNOWN_ASSET = c.UNKNOWN_ASSET
    ASSET_EXISTS = c.ASSET_EXISTS
    TOO_MANY_ASSETS = c.TOO_MANY_ASSETS
    TOO_FEW_DECIMALS = c.TOO_FEW_DECIMALS
    INVALID_AMOUNT = c.INVALID_AMOUNT
    SUPPLY_ABOVE_LIMIT = c.SUPPLY_ABOVE_LIMIT
    INVALID_TRANSFER_NUMBER = c.INVALID_TRANSFER_NUMBER
    TRANSFER_NUMBER_USED = c.TRANSFER_NUMBER_USED


class Accepted(NamedTuple):
    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    resting: int
    trader: str
    type: int
    time_in_force: int
    expires: int = 0
    post_only: bool = False
    self_trade: int = c.ALLOW


class Rejected(NamedTuple):
    kind: int
    offset: int
    order_id: int
    reason: int
    trader: str
    pair: str
    time_ms: int
    message: str = ""


class Filled(NamedTuple):
    kind: int
    offset: int
    bid_order_id: int
    ask_order_id: int
    pair: str
    price: int
    quantity: int
    taker_side: int
    bid_open: int
    ask_open: int
    time_ms: int
    bid_trader: str
    ask_trader: str
    trade_id: int = 0


class Cancelled(NamedTuple):
    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    open: int
    trader: str
    reason: int


class Amended(NamedTuple):
    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    open: int
    resting: int
    trader: str
    old_price: int
    old_quantity: int
    old_open: int
    kept_place: bool


class Expired(NamedTuple):
    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    trader: str


class PairDefined(NamedTuple):
    kind: int
    offset: int
    pair: str
    tick: str
    lot: str
    fills_kept: int
    max_quantity: int
    min_price: int
    max_price: int
    is_new: bool
    max_value: int = 0
    collar_bps: int = 0
    reference_price: int = 0
    maker_fee: int = 0
    taker_fee: int = 0


class PairChanged(NamedTuple):
    kind: int
    offset: int
    pair: str
    max_quantity: int
    min_price: int
    max_price: int
    max_value: int = 0
    collar_bps: int = 0
    reference_price: int = 0
    maker_fee: int = 0
    taker_fee: int = 0


class Halted(NamedTuple):
    kind: int
    offset: int
    pair: str


class Resumed(NamedTuple):
    """An empty ``pair`` means the whole group."""

    kind: int
    offset: int
    pair: str


class Killed(NamedTuple):
    kind: int
    offset: int


class Configured(NamedTuple):
    """An empty ``trader`` means the defaults. -1 means that a trader uses the default."""

    kind: int
    offset: int
    trader: str
    max_open_orders: int
    rate_commands: int
    rate_window_ms: int
    max_stops: int = -1
    finished_kept: int = -1


class CancelledAll(NamedTuple):
    kind: int
    offset: int
    trader: str
    pair: str
    orders: int
    more: bool


class Continued(NamedTuple):
    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    open: int
    resting: int
    trader: str


class Report(NamedTuple):
    """An execution report: the whole state of an order after a change. 0 stands for a missing value.

    ``filled``, ``value`` and ``fee`` are sums over all fills. ``value`` is in units of the quote asset, and ``fee`` in
    units of the asset that the order receives. The fields from ``trade_id`` to ``is_maker`` describe one fill.
    """

    kind: int
    offset: int
    order_id: int
    pair: str
    side: int
    price: int
    quantity: int
    open: int
    trader: str
    client_order_id: str
    type: int
    time_in_force: int
    execution: int
    status: int
    reason: int
    filled: int
    value: int
    fee: int
    created_ms: int
    time_ms: int
    trade_id: int
    last_price: int
    last_quantity: int
    last_fee: int
    is_maker: bool
    expires: int
    post_only: bool
    self_trade: int
    display: int
    funds: int
    worst_price: int
    trigger_price: int
    take_profit: bool
    trailing_ticks: int
    trailing_bps: int
    linked_order_id: int


class TimerSet(NamedTuple):
    kind: int
    offset: int
    trader: str
    timeout_ms: int


class Suspended(NamedTuple):
    kind: int
    offset: int
    trader: str


class Reinstated(NamedTuple):
    kind: int
    offset: int
    trader: str


class AccountsEnabled(NamedTuple):
    kind: int
    offset: int
    is_new: bool


class AssetDefined(NamedTuple):
    kind: int
    offset: int
    asset: str
    decimals: int
    is_new: bool


class Transferred(NamedTuple):
    """A deposit or withdrawal, and the balance after it. A repeat has the same fields, except for ``is_new``."""

    kind: int
    offset: int
    trader: str
    number: int
    asset: str
    amount: int
    is_deposit: bool
    free: int
    held: int
    time_ms: int
    is_new: bool


View = (
    Accepted
    | Rejected
    | Filled
    | Cancelled
    | Amended
    | Expired
    | PairDefined
    | PairChanged
    | Halted
    | Resumed
    | Killed
    | Configured
    | CancelledAll
    | Continued
    | Report
    | TimerSet
    | Suspended
    | Reinstated
    | AccountsEnabled
    | AssetDefined
    | Transferred
)

VIEWS: dict[int, type[Any]] = {
    c.ACCEPTED: Accepted,
    c.REJECTED: Rejected,
    c.FILL: Filled,
    c.CANCELLED: Cancelled,
    c.AMENDED: Amended,
    c.EXPIRED: Expired,
    c.PAIR_DEFINED: PairDefined,
    c.PAIR_CHANGED: PairChanged,
    c.HALTED: Halted,
    c.RESUMED: Resumed,
    c.KILLED: Killed,
    c.CONFIGURED: Configured,
    c.CANCELLED_ALL: CancelledAll,
    c.CONTINUED: Continued,
    c.REPORT: Report,
    c.TIMER_SET: TimerSet,
    c.SUSPENDED: Suspended,
    c.REINSTATED: Reinstated,
    c.ACCOUNTS_ENABLED: AccountsEnabled,
    c.ASSET_DEFINED: AssetDefined,
    c.TRANSFERRED: Transferred,
}


class Fill(NamedTuple):
    """A trade at the resting order's price. ``sequence`` is (log index, ordinal), or None if it is unknown.

    ``bid_open`` and ``ask_open`` are the remaining quantities of both orders. ``time_ms`` is log time.
    """

    bid_order_id: int
    ask_order_id: int
    pair: str
    price: int
    quantity: int
    taker_side: Side = Side.BID
    bid_open: int = 0
    ask_open: int = 0
    time_ms: int = 0
    sequence: tuple[int, int] | None = None
    trade_id: int = 0

    def __str__(self) -> str:
        return f"Fill(bid={self.bid_order_id}, ask={self.ask_order_id}, {self.pair}@{self.price}, qty={self.quantity})"


def view(event: Event) -> View:
    """Return the event as a named tuple."""
    named: View = VIEWS[event[0]](*event)
    return named


def fill_of(event: Event, sequence: tuple[int, int] | None = None) -> Fill:
    """Return the public part of a fill event."""
    bid, ask, pair, price, quantity, taker_side, bid_open, ask_open, time_ms = event[2:11]
    trade_id = event[13] if len(event) > 13 else 0
    return Fill(bid, ask, pair, price, quantity, Side(taker_side), bid_open, ask_open, time_ms, sequence, trade_id)


def traders_of(event: Event) -> tuple[str, ...]:
    """Return the traders that own an event. The result is empty for events that concern all traders."""
    kind = event[0]
    if kind == c.FILL:
        return (event[11],) if event[11] == event[12] else (event[11], event[12])
    position = _TRADER_FIELDS.get(kind)
    return () if position is None or not event[position] else (event[position],)


def public(event: Event) -> Event | None:
    """Return the event without the names of traders, or None if the whole event is private."""
    kind = event[0]
    if kind == c.FILL:
        return (*event[:11], "", "", *event[13:])
    if kind in _PRIVATE or (kind == c.CONFIGURED and event[2]):
        return None
    if kind == c.ACCEPTED:  # only the fills of an order that never rests are public
        return (*event[:8], "", *event[9:11]) if event[7] else None
    if kind == c.CONTINUED and event[8] == 0:
        return None
    if kind == c.CANCELLED and (event[9] >= c.IOC_REMAINDER or event[6] == 0):
        return None
    if kind == c.CANCELLED and event[9] >= c.LINKED_ORDER:  # these reasons would reveal a stop, or the trader's state
        return (*event[:8], "", c.REQUESTED)
    position = _TRADER_FIELDS.get(kind)
    return event if position is None else (*event[:position], "", *event[position + 1 :])


# Fields that count units of an asset. JSON has them as strings of digits, because they can exceed 2^53.
AMOUNT_FIELDS = frozenset(("value", "fee", "last_fee", "funds", "amount", "free", "held", "max_value"))

_PRIVATE = {c.REJECTED, c.CANCELLED_ALL, c.REPORT, c.TIMER_SET, c.SUSPENDED, c.REINSTATED, c.TRANSFERRED}
_TRADER_FIELDS = {kind: named._fields.index("trader") for kind, named in VIEWS.items() if "trader" in named._fields}
_LABELS: dict[str, type[IntEnum]] = {
    "side": Side,
    "taker_side": Side,
    "type": OrderType,
    "time_in_force": TimeInForce,
    "self_trade": SelfTrade,
    "status": OrderStatus,
    "execution": Execution,
}
_NO_PRICE = {c.ACCEPTED, c.CANCELLED, c.CONTINUED, c.REPORT}


def _converter(kind: int, field: str) -> Callable[[int], str | None] | None:
    """Return the function that converts a field to JSON, or None if it needs none."""
    if field in AMOUNT_FIELDS:
        return str
    codes = {**_LABELS, "reason": RejectReason if kind == c.REJECTED else CancelReason}.get(field)
    return None if codes is None else {0: None, **{code.value: code.name.lower() for code in codes}}.__getitem__


# For each kind: its name, and its fields after kind and offset. Looking up enums for each event would be slow.
_JSON_FORMS = {
    kind: (EventKind(kind).name.lower(), [(field, _converter(kind, field)) for field in named._fields[2:]])
    for kind, named in VIEWS.items()
}


def to_json(event: Event, *, line: int | None = None, sequence: tuple[int, int] | None = None) -> dict[str, Any]:
    """Convert an event to a JSON object, with names instead of codes."""
    kind = event[0]
    name, fields = _JSON_FORMS[kind]
    document: dict[str, Any] = {"event": name}
    if line is not None:
        document["line"] = line
    if sequence is not None:
        document["sequence"] = list(sequence)
    for (field, convert), value in zip(fields, event[2:], strict=False):
        document[field] = value if convert is None else convert(value)
    if kind in _NO_PRICE and document["price"] == 0:
        document["price"] = None
    return document
