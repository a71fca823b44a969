"""The results of commands, as one class for each kind of event. ``raw_events`` derives their other forms.

The book counts prices in ticks, quantities in lots, and amounts in units of an asset: its events have ``int`` for
``Number``. A client converts these fields to ``Decimal``. ``time_ms`` is log time. A market order has no price.

A pair that is listed again can get another tick and lot. So each event with ticks or lots has the ``revision`` of its
pair. It is the last field, and the book omits it if it is 0.

The events from ``accepted`` to ``expired``, and ``continued``, describe the displayed book: they never contain the
hidden part of an iceberg. All that only the owner of an order may see is in its ``report``.

``accepted`` and ``amended`` precede the fills of their order, and contain what rests after these fills. So price levels
are a plain sum over events (see ``levels``).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC, datetime  # noqa: TID251 - formats log time, and reads no clock
from typing import Annotated, Any, ClassVar, Generic, TypeAlias

from orderbook.book.messages.enums import (
    CancelReason,
    EventKind,
    Execution,
    OrderStatus,
    OrderType,
    RejectReason,
    SelfTrade,
    Side,
    TimeInForce,
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.field_types import (
    UPPER_LIMIT,
    AssetUnits,
    Lots,
    QuoteUnits,
    ReceivedUnits,
    Revision,
    Ticks,
)
from orderbook.book.messages.field_types import Number as Number

_ZERO: Any = 0  # a default for both kinds of Number
_RULES = {
    RejectReason.INVALID_EXPIRY: "gtd requires expires, in milliseconds since 1970; other orders must not have it",
    RejectReason.INVALID_ID: "ids of 15 digits that begin with 9 are reserved, linked orders need different ids, and "
    "only administrators may choose the id of a stop; name it with client_order_id",
    RejectReason.INVALID_CLIENT_ORDER_ID: "it has 1 to 36 of A-Z a-z 0-9 . : / _ -, and differs from the other ids of "
    "the command; reuses_id_of requires one, and names another order",
    RejectReason.TOO_MANY_CLIENT_ORDER_IDS: "the trader has used more than its share in the last two minutes; safe to "
    "retry",
    RejectReason.INVALID_DISPLAY: "only a limit order that can rest has it, from a hundredth of its quantity to all",
    RejectReason.INVALID_FUNDS: "they must be above 0, in a market order without fok or the self-trade mode decrement",
    RejectReason.INVALID_TRIGGER: "a stop has one of trigger_price, trailing_ticks and trailing_bps, and is neither "
    "fok nor post-only; take_profit requires a stop, and activation_price a trailing stop",
    RejectReason.NOT_AMENDABLE: "waiting stops and linked orders can only be cancelled completely; with "
    "only_reduce, the quantity must decrease and the price must stay; a new client order id needs an old one that "
    "was not reused",
    RejectReason.INVALID_MAILBOX: "its name has 1 to 36 of A-Z a-z 0-9 . : / _ -",
    RejectReason.TOO_MANY_MAILBOXES: "a trader can have 8, and the book 1024; an administrator can drop unused ones",
    RejectReason.MAILBOX_DIFFERS: "whether it gets reports is fixed until an administrator drops it",
    RejectReason.MAILBOX_IN_USE: "a session owns it until that session ends",
    RejectReason.RESET_REQUIRED: "its numbers may have gone back in a takeover, or are above 2000000000",
    RejectReason.NO_ACCOUNTS: "this group was created with accounts = none",
    RejectReason.INVALID_REFERENCE: "a reference has 1 to 128 ASCII characters from space to ~, and only that of a "
    "deposit may begin with bank:",
    RejectReason.INVALID_TIME: "time_ms is in milliseconds (not seconds) since 1970, from ten years before log time to "
    "a day after it",
    RejectReason.INVALID_REASON: "a reason has up to 200 characters, and a move needs one",
    RejectReason.REFERENCE_CONFLICT: "the reference belongs to a transfer with another type, time, trader, asset or "
    "amount",
    RejectReason.UNKNOWN_REFERENCE: "nothing is held for it; the request was never made, was lost in a takeover, or "
    "was decided and then forgotten",
    RejectReason.WITHDRAWALS_FROZEN: "an administrator has suspended the trader, and frozen its withdrawals",
    RejectReason.ACCOUNT_CLOSED: "the name of a closed account is never used again; choose another one",
    RejectReason.REFERENCES_FULL: "all kept references are of open requests or of the future; safe to retry",
    RejectReason.AWAITS_RESUME: "the group was recovered, restored or promoted, and an administrator has not resumed "
    "it yet; see the runbook OrderBookAwaitsResume",
}


@dataclass(slots=True)
class BaseEvent:
    """``sequence`` is (log index, position among the events of the entry). It is equal on all nodes."""

    kind: ClassVar[EventKind]

    sequence: tuple[int, int] = field(kw_only=True)


@dataclass(slots=True)
class Accepted(BaseEvent, Generic[Number]):
    """An order was accepted. The event precedes its fills; ``resting`` is what rests after them."""

    kind = EventKind.ACCEPTED

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number] | None
    quantity: Lots[Number]
    resting: Lots[Number]
    trader: str
    type: OrderType
    time_in_force: TimeInForce
    expires: int = 0
    post_only: bool = False
    self_trade: SelfTrade = SelfTrade.ALLOW
    revision: Revision = 0


@dataclass(slots=True)
class Rejected(BaseEvent):
    """A command was rejected, and changed nothing. An invalid id is 0, and an invalid pair is empty."""

    kind = EventKind.REJECTED

    order_id: int
    reason: RejectReason
    trader: str
    pair: str
    time_ms: int
    message: str = ""
    first_order_id: int = 0

    @property
    def explanation(self) -> str:
        """The reason in words, followed by the details or the rule if there are any."""
        reason, details = self.reason.replace("_", " "), self.message or _RULES.get(self.reason)
        if not details and self.reason is RejectReason.EXPIRY_PASSED:
            log_time = datetime.fromtimestamp(self.time_ms / 1000, UTC).isoformat(timespec="milliseconds")
            details = f"log time is {log_time}; expires is in milliseconds since 1970"
        return f"{reason}: {details}" if details else reason

    def __str__(self) -> str:
        return self.explanation


@dataclass(slots=True)
class Fill(BaseEvent, Generic[Number]):
    """A trade at the resting order's price. ``bid_open`` and ``ask_open`` are the remaining quantities of both orders.

    ``trade_id`` counts the fills of the pair from 1, and skips ahead after a takeover. The name of a trader is empty if
    the reader may not see it.
    """

    kind = EventKind.FILL

    bid_order_id: int
    ask_order_id: int
    pair: str
    price: Ticks[Number]
    quantity: Lots[Number]
    taker_side: Side
    bid_open: Lots[Number]
    ask_open: Lots[Number]
    time_ms: int
    bid_trader: str
    ask_trader: str
    trade_id: int
    revision: Revision = 0

    def __str__(self) -> str:
        return f"Fill(bid={self.bid_order_id}, ask={self.ask_order_id}, {self.pair}@{self.price}, qty={self.quantity})"


@dataclass(slots=True)
class Cancelled(BaseEvent, Generic[Number]):
    """An order was cancelled. ``quantity`` is the cancelled part, and ``open`` is the remainder."""

    kind = EventKind.CANCELLED

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number] | None
    quantity: Lots[Number]
    open: Lots[Number]
    trader: str
    reason: CancelReason
    revision: Revision = 0


@dataclass(slots=True)
class Amended(BaseEvent, Generic[Number]):
    """An order was changed. ``quantity`` is the new total, and ``open`` is the unfilled part before matching."""

    kind = EventKind.AMENDED

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number]
    quantity: Lots[Number]
    open: Lots[Number]
    resting: Lots[Number]
    trader: str
    old_price: Ticks[Number]
    old_quantity: Lots[Number]
    old_open: Lots[Number]
    kept_place: bool
    revision: Revision = 0


@dataclass(slots=True)
class Expired(BaseEvent, Generic[Number]):
    """A resting order has reached its expiry."""

    kind = EventKind.EXPIRED

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number]
    quantity: Lots[Number]
    trader: str
    revision: Revision = 0


@dataclass(slots=True)
class PairDefined(BaseEvent, Generic[Number]):
    """A pair was defined. ``is_new`` is false if it existed already."""

    kind = EventKind.PAIR_DEFINED

    pair: str
    tick: str
    lot: str
    fills_kept: int
    max_quantity: Annotated[Lots[Number], UPPER_LIMIT]
    min_price: Ticks[Number]
    max_price: Annotated[Ticks[Number], UPPER_LIMIT]
    is_new: bool
    max_value: QuoteUnits[Number] = _ZERO
    collar_bps: int = 0
    reference_price: Ticks[Number] = _ZERO
    maker_fee: int = 0
    taker_fee: int = 0
    min_quantity: Lots[Number] = _ZERO
    min_value: QuoteUnits[Number] = _ZERO
    prevent_self_trade: bool = False
    revision: Revision = 0


@dataclass(slots=True)
class PairChanged(BaseEvent, Generic[Number]):
    """The limits or fees of a pair were changed. The event has all of them."""

    kind = EventKind.PAIR_CHANGED

    pair: str
    max_quantity: Annotated[Lots[Number], UPPER_LIMIT]
    min_price: Ticks[Number]
    max_price: Annotated[Ticks[Number], UPPER_LIMIT]
    max_value: QuoteUnits[Number] = _ZERO
    collar_bps: int = 0
    reference_price: Ticks[Number] = _ZERO
    maker_fee: int = 0
    taker_fee: int = 0
    min_quantity: Lots[Number] = _ZERO
    min_value: QuoteUnits[Number] = _ZERO
    prevent_self_trade: bool = False
    revision: Revision = 0


@dataclass(slots=True)
class PairDelisted(BaseEvent):
    """A pair was delisted."""

    kind = EventKind.PAIR_DELISTED

    pair: str
    is_new: bool


@dataclass(slots=True)
class Halted(BaseEvent):
    """A pair accepts no new orders until it is resumed."""

    kind = EventKind.HALTED

    pair: str


@dataclass(slots=True)
class Resumed(BaseEvent):
    """A halt has ended. An empty ``pair`` means the whole group."""

    kind = EventKind.RESUMED

    pair: str


@dataclass(slots=True)
class Killed(BaseEvent):
    """The kill switch has halted all pairs."""

    kind = EventKind.KILLED


@dataclass(slots=True)
class Configured(BaseEvent):
    """Limits were set. An empty ``trader`` means the defaults. -1 means that a trader uses the default."""

    kind = EventKind.CONFIGURED

    trader: str
    max_open_orders: int
    rate_commands: int
    rate_window_ms: int
    max_stops: int = -1
    finished_kept: int = -1
    reference_days: int = -1


@dataclass(slots=True)
class CancelledAll(BaseEvent):
    """Orders of a trader were cancelled. With ``more``, later entries cancel further ones, which no longer trade."""

    kind = EventKind.CANCELLED_ALL

    trader: str
    pair: str
    orders: int
    more: bool


@dataclass(slots=True)
class Continued(BaseEvent, Generic[Number]):
    """An order needs several entries to match, or a triggered stop or the next part of an iceberg rests.

    ``open`` is its remainder. ``resting`` is 0 while it is matching, and equals ``open`` when it rests.
    """

    kind = EventKind.CONTINUED

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number] | None
    quantity: Lots[Number]
    open: Lots[Number]
    resting: Lots[Number]
    trader: str
    revision: Revision = 0


@dataclass(slots=True)
class Report(BaseEvent, Generic[Number]):
    """An execution report: the whole state of an order after a change. 0 stands for a missing value.

    ``filled``, ``value`` and ``fee`` are sums over all fills. ``value`` is an amount of the quote asset, and ``fee``
    one of the asset that the order receives. The fields from ``trade_id`` to ``is_maker`` describe one fill.
    ``label`` is the Account of an order that came by FIX.
    """

    kind = EventKind.REPORT

    order_id: int
    pair: str
    side: Side
    price: Ticks[Number] | None
    quantity: Lots[Number]
    open: Lots[Number]
    trader: str
    client_order_id: str
    type: OrderType
    time_in_force: TimeInForce
    execution: Execution
    status: OrderStatus
    reason: CancelReason | None
    filled: Lots[Number]
    value: QuoteUnits[Number]
    fee: ReceivedUnits[Number]
    created_ms: int
    time_ms: int
    trade_id: int
    last_price: Ticks[Number]
    last_quantity: Lots[Number]
    last_fee: ReceivedUnits[Number]
    is_maker: bool
    expires: int
    post_only: bool
    self_trade: SelfTrade
    display: Lots[Number]
    funds: QuoteUnits[Number]
    worst_price: Ticks[Number]
    trigger_price: Ticks[Number]
    take_profit: bool
    trailing_ticks: int
    trailing_bps: int
    activation_price: Ticks[Number]
    linked_order_id: int
    client_list_id: str
    label: str
    revision: Revision = 0


@dataclass(slots=True)
class TimerSet(BaseEvent):
    """The timer that cancels all orders of a trader was set, or stopped with 0."""

    kind = EventKind.TIMER_SET

    trader: str
    timeout_ms: int


@dataclass(slots=True)
class Suspended(BaseEvent):
    """A trader was suspended. Its new orders are rejected."""

    kind = EventKind.SUSPENDED

    trader: str
    reason: str
    freeze_withdrawals: bool


@dataclass(slots=True)
class Reinstated(BaseEvent):
    """The suspension of a trader has ended."""

    kind = EventKind.REINSTATED

    trader: str


@dataclass(slots=True)
class TokensRevoked(BaseEvent):
    """Tokens with the subject ``trader`` are valid only if they were issued at ``valid_from_ms`` or later."""

    kind = EventKind.TOKENS_REVOKED

    trader: str
    valid_from_ms: int


@dataclass(slots=True)
class AccountsEnabled(BaseEvent):
    """The group keeps balances, and orders need funds."""

    kind = EventKind.ACCOUNTS_ENABLED

    is_new: bool


@dataclass(slots=True)
class AccountOpened(BaseEvent):
    """An account was opened. ``is_new`` is false if it existed. One that a transfer opens has no such event."""

    kind = EventKind.ACCOUNT_OPENED

    trader: str
    is_new: bool


@dataclass(slots=True)
class AccountClosed(BaseEvent):
    """An account was closed. ``is_new`` is false if the trader had no account."""

    kind = EventKind.ACCOUNT_CLOSED

    trader: str
    is_new: bool


@dataclass(slots=True)
class DiscountSet(BaseEvent):
    """The discount of a trader on the fees of its new orders was set."""

    kind = EventKind.DISCOUNT_SET

    trader: str
    maker_bps: int
    taker_bps: int


@dataclass(slots=True)
class AssetDefined(BaseEvent):
    """An asset was defined."""

    kind = EventKind.ASSET_DEFINED

    asset: str
    decimals: int
    is_new: bool


@dataclass(slots=True)
class Transferred(BaseEvent, Generic[Number]):
    """The effect of a transfer on one balance, and that balance after it. A movement has one for each of its traders.

    ``is_credit`` is true for a deposit, and for the receiver of a movement. ``transfer_ms`` is the time that the caller
    gave the transfer. ``author`` is the principal of this command.
    """

    kind = EventKind.TRANSFERRED

    trader: str
    reference: str
    type: TransferType
    status: TransferStatus
    asset: str
    amount: AssetUnits[Number]
    is_credit: bool
    free: AssetUnits[Number]
    held: AssetUnits[Number]
    transfer_ms: int
    time_ms: int
    author: str
    reason: str


@dataclass(slots=True)
class TransferRepeated(BaseEvent):
    """The answer to a repeat, which changed nothing. ``status`` is the present one, and ``trader`` the principal."""

    kind = EventKind.TRANSFER_REPEATED

    trader: str
    reference: str
    type: TransferType
    status: TransferStatus
    transfer_ms: int


@dataclass(slots=True)
class TakenOver(BaseEvent):
    """A new incarnation has begun. ``next_trade_id`` is that of every pair."""

    kind = EventKind.TAKEN_OVER

    predecessors: int
    next_order_id: int
    next_trade_id: int
    awaits_resume: bool


@dataclass(slots=True)
class TakeoverResumed(BaseEvent):
    """An admin has resumed the book after a takeover. ``is_new`` is false if the book did not await a resume."""

    kind = EventKind.TAKEOVER_RESUMED

    is_new: bool


@dataclass(slots=True)
class MailboxChanged(BaseEvent):
    """The numbers of a mailbox after a command for it, and before the command that this delivers.

    ``number`` is that of the item that it has appended, or 0. ``sent`` is the last item that an owner has passed on.
    The items before the number ``renumbered_end`` had other numbers before the last reset.
    """

    kind = EventKind.MAILBOX_CHANGED

    trader: str
    name: str
    number: int
    next_in: int
    next_out: int
    sent: int
    renumbered_end: int


@dataclass(slots=True)
class MailboxDropped(BaseEvent):
    """An admin has removed a mailbox."""

    kind = EventKind.MAILBOX_DROPPED

    trader: str
    name: str


Event: TypeAlias = (
    Accepted[Number]
    | Rejected
    | Fill[Number]
    | Cancelled[Number]
    | Amended[Number]
    | Expired[Number]
    | PairDefined[Number]
    | PairChanged[Number]
    | PairDelisted
    | Halted
    | Resumed
    | Killed
    | Configured
    | CancelledAll
    | Continued[Number]
    | Report[Number]
    | TimerSet
    | Suspended
    | Reinstated
    | TokensRevoked
    | AccountsEnabled
    | AccountOpened
    | AccountClosed
    | DiscountSet
    | AssetDefined
    | Transferred[Number]
    | TransferRepeated
    | TakenOver
    | TakeoverResumed
    | MailboxChanged
    | MailboxDropped
)
