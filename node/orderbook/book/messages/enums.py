"""The enums of commands and events. Users and JSON see their names; the log and raw events contain their codes."""

from __future__ import annotations

from enum import IntEnum, StrEnum
from functools import cache
from typing import Any, Self

from orderbook.book.messages import constants as c


class CodedEnum(StrEnum):
    """A member equals its name in JSON, as in ``Side.BID == "bid"``. It never equals its integer ``code``.

    A node of a later version can send a value that is not a member here. ``received`` keeps such a value, so that a
    program can treat it like any other value that it has no special case for. ``of`` and ``parse`` reject it.
    """

    code: int

    def __new__(cls, value: str, code: int = 0) -> Self:
        member = str.__new__(cls, value)
        member._value_ = value
        member.code = code
        return member

    def __repr__(self) -> str:
        return repr(self.value)

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:  # by default, only members can be pickled
        return self.received, (self.value, self.code)

    @classmethod
    def received(cls, value: str, code: int = 0) -> Self:
        """Return the member with this name in JSON, or else a new instance that equals the name and is no member."""
        if not isinstance(value, str):
            raise TypeError(f"a {cls.__name__} must be a string, not {value!r}")
        found: Any = cls._value2member_map_.get(value)
        if found is None:
            found = str.__new__(cls, value)
            found._name_, found._value_, found.code = value.upper(), value, code
        return found  # type: ignore[no-any-return]

    @classmethod
    def of(cls, code: int) -> Self:
        """Return the member with this code. Raises ValueError if there is none."""
        members: dict[int, Self] = by_code(cls)
        if code not in members:
            raise ValueError(f"the code of a {cls.__name__} must be one of {list(members)}, not {code!r}")
        return members[code]

    @classmethod
    def parse(cls, value: object, field: str) -> Self:
        """Return the member that equals ``value``. Raises ValueError, which names ``field``, if there is none."""
        try:
            return cls._value2member_map_[value]  # type: ignore[return-value]  # four times as fast as cls(value)
        except (KeyError, TypeError):
            raise ValueError(f"{field} must be one of {', '.join(cls)}, not {value!r}") from None


class _ByCode(dict[int, Any]):
    def __init__(self, enum: type[CodedEnum]) -> None:
        super().__init__({member.code: member for member in enum})
        self._enum = enum

    def __missing__(self, code: int) -> Any:
        return self._enum.received(f"unknown_{code:d}", code) if code else None


@cache
def by_code(enum: type[CodedEnum]) -> dict[int, Any]:
    """Return the members of an enum by their codes. A lookup in the result is faster than ``of``.

    The code 0 gives None. The code of a later version, such as 127, gives a value with the name ``unknown_127``.
    """
    return _ByCode(enum)


class Side(CodedEnum):
    """A bid buys the base asset, and an ask sells it."""

    BID = "bid", c.BID
    ASK = "ask", c.ASK


class OrderType(CodedEnum):
    """A limit order has a price. A market order trades at the prices of the book, and never rests."""

    LIMIT = "limit", c.LIMIT
    MARKET = "market", c.MARKET


class TimeInForce(CodedEnum):
    """Good till cancelled, immediate or cancel, fill or kill, or good till a date in log time."""

    GTC = "gtc", c.GTC
    IOC = "ioc", c.IOC
    FOK = "fok", c.FOK
    GTD = "gtd", c.GTD


class SelfTrade(CodedEnum):
    """The action when two orders of one trader would match. The mode of the incoming order applies."""

    ALLOW = "allow", c.ALLOW
    CANCEL_NEWEST = "cancel_newest", c.CANCEL_NEWEST
    CANCEL_OLDEST = "cancel_oldest", c.CANCEL_OLDEST
    CANCEL_BOTH = "cancel_both", c.CANCEL_BOTH
    DECREMENT = "decrement", c.DECREMENT


class OrderStatus(CodedEnum):
    """An OPEN order rests or is matching, and a WAITING one is a stop that has not started. The others are final."""

    OPEN = "open", c.STATUS_OPEN
    WAITING = "waiting", c.STATUS_WAITING
    FILLED = "filled", c.STATUS_FILLED
    CANCELLED = "cancelled", c.STATUS_CANCELLED
    EXPIRED = "expired", c.STATUS_EXPIRED


class Execution(CodedEnum):
    """The cause of a report. ENDED is any end without a fill. DUPLICATE and STATUS repeat an unchanged order."""

    NEW = "new", c.EXECUTION_NEW
    TRIGGERED = "triggered", c.EXECUTION_TRIGGERED
    TRADE = "trade", c.EXECUTION_TRADE
    AMENDED = "amended", c.EXECUTION_AMENDED
    ENDED = "ended", c.EXECUTION_ENDED
    DUPLICATE = "duplicate", c.EXECUTION_DUPLICATE
    WAITING = "waiting", c.EXECUTION_WAITING  # the rest of a market stop waits again
    STATUS = "status", c.EXECUTION_STATUS


class CancelReason(CodedEnum):
    """The reason for a cancellation. ``raw_events.NOT_RESTING_REASONS`` has those of orders that were not resting.

    WHILE_MATCHING means that an unfinished order was cancelled or expired between two entries. WHILE_WAITING means the
    same for a waiting stop. In both cases, reports and queries have the actual reason.
    """

    REQUESTED = "requested", c.REQUESTED
    SELF_TRADE = "self_trade", c.SELF_TRADE
    SESSION_CLOSED = "session_closed", c.SESSION_CLOSED
    TRADING_HALTED = "trading_halted", c.TRADING_HALTED
    LINKED_ORDER = "linked_order", c.LINKED_ORDER
    TIMER = "timer", c.TIMER
    SUSPENSION = "suspension", c.SUSPENSION
    IOC_REMAINDER = "ioc_remainder", c.IOC_REMAINDER
    MARKET_REMAINDER = "market_remainder", c.MARKET_REMAINDER
    SELF_TRADE_TAKER = "self_trade_taker", c.SELF_TRADE_TAKER
    WHILE_MATCHING = "while_matching", c.WHILE_MATCHING
    WHILE_WAITING = "while_waiting", c.WHILE_WAITING
    PRICE_LIMIT = "price_limit", c.PRICE_LIMIT
    OUT_OF_FUNDS = "out_of_funds", c.OUT_OF_FUNDS
    VALUE_LIMIT = "value_limit", c.VALUE_LIMIT


class TransferType(CodedEnum):
    """The kind of a transfer."""

    DEPOSIT = "deposit", c.TYPE_DEPOSIT
    WITHDRAWAL = "withdrawal", c.TYPE_WITHDRAWAL
    MOVE = "move", c.TYPE_MOVE


class TransferStatus(CodedEnum):
    """A withdrawal is HELD until it is SETTLED or VOIDED. A deposit and a move are SETTLED at once."""

    HELD = "held", c.HELD
    SETTLED = "settled", c.SETTLED
    VOIDED = "voided", c.VOIDED


class RejectReason(CodedEnum):
    """The reason for a rejection."""

    MALFORMED = "malformed", c.MALFORMED
    NOT_PERMITTED = "not_permitted", c.NOT_PERMITTED
    NOT_OWNER = "not_owner", c.NOT_OWNER
    HALTED = "halted", c.IS_HALTED
    PAIR_HALTED = "pair_halted", c.PAIR_IS_HALTED
    UNKNOWN_PAIR = "unknown_pair", c.UNKNOWN_PAIR
    UNKNOWN_ORDER = "unknown_order", c.UNKNOWN_ORDER
    DUPLICATE_ORDER_ID = "duplicate_order_id", c.DUPLICATE_ORDER_ID
    INVALID_ID = "invalid_id", c.INVALID_ID
    INVALID_PAIR = "invalid_pair", c.INVALID_PAIR
    INVALID_SIDE = "invalid_side", c.INVALID_SIDE
    INVALID_PRICE = "invalid_price", c.INVALID_PRICE
    INVALID_QUANTITY = "invalid_quantity", c.INVALID_QUANTITY
    INVALID_TRADER = "invalid_trader", c.INVALID_TRADER
    INVALID_TYPE = "invalid_type", c.INVALID_TYPE
    INVALID_TIME_IN_FORCE = "invalid_time_in_force", c.INVALID_TIME_IN_FORCE
    INVALID_EXPIRY = "invalid_expiry", c.INVALID_EXPIRY
    INVALID_POST_ONLY = "invalid_post_only", c.INVALID_POST_ONLY
    INVALID_SELF_TRADE = "invalid_self_trade", c.INVALID_SELF_TRADE
    INVALID_INCREMENT = "invalid_increment", c.INVALID_INCREMENT
    INVALID_LIMIT = "invalid_limit", c.INVALID_LIMIT
    PRICE_OUT_OF_BAND = "price_out_of_band", c.PRICE_OUT_OF_BAND
    QUANTITY_ABOVE_LIMIT = "quantity_above_limit", c.QUANTITY_ABOVE_LIMIT
    QUANTITY_BELOW_FILLED = "quantity_below_filled", c.QUANTITY_BELOW_FILLED
    LEVEL_FULL = "level_full", c.LEVEL_FULL
    EXPIRY_PASSED = "expiry_passed", c.EXPIRY_PASSED
    WOULD_CROSS = "would_cross", c.WOULD_CROSS
    WOULD_NOT_FILL = "would_not_fill", c.WOULD_NOT_FILL
    TOO_MANY_OPEN_ORDERS = "too_many_open_orders", c.TOO_MANY_OPEN_ORDERS
    RATE_LIMITED = "rate_limited", c.RATE_LIMITED
    PAIR_EXISTS = "pair_exists", c.PAIR_EXISTS
    TOO_MANY_PAIRS = "too_many_pairs", c.TOO_MANY_PAIRS
    CANCELS_PENDING = "cancels_pending", c.CANCELS_PENDING
    SEARCH_LIMIT_EXCEEDED = "search_limit_exceeded", c.SEARCH_LIMIT_EXCEEDED
    PAIR_BUSY = "pair_busy", c.PAIR_BUSY
    BOOK_FULL = "book_full", c.BOOK_FULL
    SHARE_OF_BOOK_FULL = "share_of_book_full", c.SHARE_OF_BOOK_FULL
    INVALID_CLIENT_ORDER_ID = "invalid_client_order_id", c.INVALID_CLIENT_ORDER_ID
    DUPLICATE_CLIENT_ORDER_ID = "duplicate_client_order_id", c.DUPLICATE_CLIENT_ORDER_ID
    TOO_MANY_CLIENT_ORDER_IDS = "too_many_client_order_ids", c.TOO_MANY_CLIENT_ORDER_IDS
    INVALID_DISPLAY = "invalid_display", c.INVALID_DISPLAY
    INVALID_FUNDS = "invalid_funds", c.INVALID_FUNDS
    INVALID_TRIGGER = "invalid_trigger", c.INVALID_TRIGGER
    WOULD_TRIGGER = "would_trigger", c.WOULD_TRIGGER
    TOO_MANY_STOPS = "too_many_stops", c.TOO_MANY_STOPS
    NOT_AMENDABLE = "not_amendable", c.NOT_AMENDABLE
    VALUE_ABOVE_LIMIT = "value_above_limit", c.VALUE_ABOVE_LIMIT
    PRICE_OUTSIDE_COLLAR = "price_outside_collar", c.PRICE_OUTSIDE_COLLAR
    TRADER_SUSPENDED = "trader_suspended", c.TRADER_SUSPENDED
    INVALID_TIMEOUT = "invalid_timeout", c.INVALID_TIMEOUT
    INSUFFICIENT_FUNDS = "insufficient_funds", c.INSUFFICIENT_FUNDS
    VALUE_BELOW_LIMIT = "value_below_limit", c.VALUE_BELOW_LIMIT
    QUANTITY_BELOW_LIMIT = "quantity_below_limit", c.QUANTITY_BELOW_LIMIT
    NO_ACCOUNTS = "no_accounts", c.NO_ACCOUNTS
    ACCOUNTS_FIXED = "accounts_fixed", c.ACCOUNTS_FIXED
    INVALID_ASSET = "invalid_asset", c.INVALID_ASSET
    UNKNOWN_ASSET = "unknown_asset", c.UNKNOWN_ASSET
    ASSET_EXISTS = "asset_exists", c.ASSET_EXISTS
    TOO_MANY_ASSETS = "too_many_assets", c.TOO_MANY_ASSETS
    TOO_FEW_DECIMALS = "too_few_decimals", c.TOO_FEW_DECIMALS
    INVALID_AMOUNT = "invalid_amount", c.INVALID_AMOUNT
    SUPPLY_ABOVE_LIMIT = "supply_above_limit", c.SUPPLY_ABOVE_LIMIT
    SMALL_SUPPLY_UNCONFIRMED = "small_supply_unconfirmed", c.SMALL_SUPPLY_UNCONFIRMED
    INVALID_REFERENCE = "invalid_reference", c.INVALID_REFERENCE
    INVALID_TIME = "invalid_time", c.INVALID_TIME
    INVALID_REASON = "invalid_reason", c.INVALID_REASON
    REFERENCE_CONFLICT = "reference_conflict", c.REFERENCE_CONFLICT
    TRANSFER_TOO_OLD = "transfer_too_old", c.TRANSFER_TOO_OLD
    TOO_MANY_WITHDRAWALS = "too_many_withdrawals", c.TOO_MANY_WITHDRAWALS
    REFERENCES_FULL = "references_full", c.REFERENCES_FULL
    UNKNOWN_REFERENCE = "unknown_reference", c.UNKNOWN_REFERENCE
    DECISION_CONFLICT = "decision_conflict", c.DECISION_CONFLICT
    AWAITS_RESUME = "awaits_resume", c.AWAITS_RESUME
    HAS_FILLS = "has_fills", c.HAS_FILLS
    ACCOUNT_NOT_EMPTY = "account_not_empty", c.ACCOUNT_NOT_EMPTY
    WITHDRAWALS_FROZEN = "withdrawals_frozen", c.WITHDRAWALS_FROZEN
    ACCOUNT_CLOSED = "account_closed", c.ACCOUNT_IS_CLOSED
    PAIR_DELISTED = "pair_delisted", c.PAIR_IS_DELISTED
    PAIR_IN_USE = "pair_in_use", c.PAIR_IN_USE
    WRONG_REVISION = "wrong_revision", c.WRONG_REVISION
    NAME_COLLIDES = "name_collides", c.NAME_COLLIDES
    INVALID_MAILBOX = "invalid_mailbox", c.INVALID_MAILBOX
    UNKNOWN_MAILBOX = "unknown_mailbox", c.UNKNOWN_MAILBOX
    TOO_MANY_MAILBOXES = "too_many_mailboxes", c.TOO_MANY_MAILBOXES
    MAILBOX_DIFFERS = "mailbox_differs", c.MAILBOX_DIFFERS
    MAILBOX_IN_USE = "mailbox_in_use", c.MAILBOX_IN_USE
    RESET_REQUIRED = "reset_required", c.RESET_REQUIRED
    NUMBER_TOO_LOW = "number_too_low", c.NUMBER_TOO_LOW
    WRONG_NUMBER = "wrong_number", c.WRONG_NUMBER
    NOT_ATTACHED = "not_attached", c.NOT_ATTACHED


class EventKind(IntEnum):
    """The first field of a raw event."""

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
    TRANSFER_REPEATED = c.TRANSFER_REPEATED
    TAKEN_OVER = c.TAKEN_OVER
    TAKEOVER_RESUMED = c.TAKEOVER_RESUMED
    TOKENS_REVOKED = c.TOKENS_REVOKED
    DISCOUNT_SET = c.DISCOUNT_SET
    ACCOUNT_OPENED = c.ACCOUNT_OPENED
    ACCOUNT_CLOSED = c.ACCOUNT_CLOSED
    PAIR_DELISTED = c.PAIR_DELISTED
    MAILBOX_CHANGED = c.MAILBOX_CHANGED
    MAILBOX_DROPPED = c.MAILBOX_DROPPED
