"""The queries of the book, followed by their results. ``reads.queries`` answers them."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Any, NamedTuple

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import TransferStatus, TransferType
from orderbook.book.messages.field_types import AssetUnits, BaseUnits, QuoteUnits
from raftgroup.state_machine import RawEvent

PACKED_LEVEL = Struct(">qqq")  # price, quantity, orders
MAX_PAGE = 1000  # rows that a node returns at a time
ORDER_CURSOR = r"^(0|[1-9][0-9]{0,15}),(0|[1-9][0-9]{0,15}),"  # id, arrival number, trader


class TopOfBook(NamedTuple):
    """Get the best ``depth`` levels of both sides as a BookView, or None for an unknown pair.

    The caller must limit ``depth`` for untrusted clients.
    """

    pair: str
    depth: int = 1


class PackedLevels(NamedTuple):
    """Get (pair, bids, asks, revision) for one or all pairs. A side is a ``PACKED_LEVEL`` for each level, best first.

    For a deep book this is much faster than ``TopOfBook``, because it creates no objects for the levels.
    """

    pair: str | None = None


class Fills(NamedTuple):
    """Get the kept fills of one or all pairs after the sequence ``since``, as a list of Fill, oldest first."""

    pair: str | None = None
    since: tuple[int, int] | None = None


class KeptFills(NamedTuple):
    """Get the same fills as ``Fills`` as a FillsView, which includes the traders and reports gaps."""

    pair: str | None = None
    since: tuple[int, int] | None = None
    newest_first: bool = False


class OrderCount(NamedTuple):
    """Get the number of open orders, without waiting stops."""


class Orders(NamedTuple):
    """Get a trader's open orders and waiting stops in one or all pairs, as a list of OrderState sorted by arrival.

    ``limit`` is the maximum number, from 1. ``after`` is (id, arrival) of the last order of the previous page. It stays
    valid if that order is moved or removed.
    """

    trader: str
    pair: str | None = None
    limit: int | None = None
    after: tuple[int, int] | None = None


class OrderScan(NamedTuple):
    """Get the answer to ``orders`` in steps of bounded work, however many orders the trader has.

    A step that does not complete the answer returns the OrderScan for the next step. The book may change in between,
    and the answer is that of the state at the last step. ``found`` has the orders so far, each with a value that shows
    whether it has changed since. ``position`` is (id, arrival) of the last order that was examined.
    """

    orders: Orders
    found: tuple[tuple[Any, Any], ...] = ()
    position: tuple[int, int] | None = None


class FindOrder(NamedTuple):
    """Get an open or finished order of a trader as an OrderState, or None. A string is a client order id.

    If a client order id is only reserved, the answer is the id of its order.
    Without ``trader``, a number is searched among the finished orders of all traders, which takes milliseconds.
    """

    id: int | str
    trader: str = ""


class FinishedOrders(NamedTuple):
    """Get the kept finished orders of a trader in one or all pairs, as a list of OrderState, the last one first."""

    trader: str
    pair: str | None = None
    limit: int | None = None


class KeptOrders(NamedTuple):
    """Get the same orders as ``FinishedOrders`` as an iterator, which creates each OrderState when it is taken.

    The book may change in between, because a finished order stays as it is.
    """

    trader: str
    pair: str | None = None


class Assets(NamedTuple):
    """Get all assets as a list of AssetView, or None if the book has no accounts."""


class Balances(NamedTuple):
    """Get the account of a trader as an AccountView, or None if the book has no accounts."""

    trader: str


class HasAccount(NamedTuple):
    """Get whether a trader has an account, or None if the book has no accounts. That for fees always counts."""

    trader: str


class IsClosed(NamedTuple):
    """Get whether the account of a name was closed, or None if the book has no accounts."""

    trader: str


class Withdrawals(NamedTuple):
    """Get the open requests of one or all traders as a list of WithdrawalView, oldest first.

    ``limit`` is the maximum number, from 1. ``after`` is the sequence of the last request of the previous page.
    """

    trader: str = ""
    limit: int | None = None
    after: tuple[int, int] | None = None


class FindTransfer(NamedTuple):
    """Get a TransferState, or None if the reference is unknown or forgotten."""

    reference: str


class FindSuspension(NamedTuple):
    """Get the Suspension of a trader, or None."""

    trader: str


class References(NamedTuple):
    """Get a ReferencesView."""


class BrokenInvariants(NamedTuple):
    """Get a list with a sentence for each broken invariant of accounts. This visits every open order."""


class Pairs(NamedTuple):
    """Get all pairs as a list of PairView, in the order of their definition. Delisted ones are included."""


class Limits(NamedTuple):
    """Get the limits of a trader, or the default limits, as a LimitsView."""

    trader: str = ""


class Expiries(NamedTuple):
    """Get an ExpiriesView of the resting orders that have an expiry."""


class MemoryUsed(NamedTuple):
    """Get the used fraction of the book's memory. At 1 or more, new resting orders are rejected."""


class Traders(NamedTuple):
    """Get a Page of TraderView: all traders with an account, orders, limits, a discount or a suspension.

    ``prefix`` selects by the start of the name, ``suspended`` only suspended traders, and ``asset`` only its owners.
    ``after`` is the ``next`` of the previous page, or any name.
    """

    prefix: str = ""
    suspended: bool = False
    asset: str | None = None
    limit: int | None = None
    after: str = ""


class OpenOrders(NamedTuple):
    """Get a Page of OrderState: the open orders and waiting stops of all traders, each trader's by arrival.

    ``prefix`` is as for ``Traders``. ``after`` is the ``next`` of the previous page.
    """

    prefix: str = ""
    pair: str | None = None
    limit: int | None = None
    after: str = ""


class BookView(NamedTuple):
    """Levels are (price, quantity, orders), best first."""

    pair: str
    bids: list[tuple[int, int, int]]
    asks: list[tuple[int, int, int]]
    revision: int = 0


class FillsView(NamedTuple):
    """``fills`` are (log index, ordinal, event), and ``total`` is their number at the time of the query.

    The iterator reads each fill when it is taken, and the book may change in between. It returns no later fills, and it
    ends early if the book has dropped the next one. So the fills that it returns are always consecutive.

    ``gap`` is True if fills after ``since`` may have been dropped. It can be a false alarm if all kept fills of a pair
    are newer than ``since``, because the sequence of the last dropped fill is unknown.
    """

    fills: Iterator[tuple[int, int, RawEvent]]
    total: int
    gap: bool


class Steps(NamedTuple):
    """The tick and the lot of a revision of a pair, and the units in a lot and in a tick times a lot."""

    tick: str
    lot: str
    base_units: BaseUnits[int]
    quote_units: QuoteUnits[int]
    revision: int = 0


class PairView(NamedTuple):
    """``has_traded`` includes the ``earlier`` revisions, unlike ``last_price``."""

    pair: str
    tick: str
    lot: str
    fills_kept: int
    max_quantity: int
    min_price: int
    max_price: int
    halted: bool
    max_value: QuoteUnits[int] = 0
    collar_bps: int = 0
    reference_price: int = 0
    maker_fee: int = 0
    taker_fee: int = 0
    min_quantity: int = 0
    min_value: QuoteUnits[int] = 0
    prevent_self_trade: bool = False
    last_price: int = 0
    base_units: BaseUnits[int] = 1  # in a lot
    quote_units: QuoteUnits[int] = 1  # in a tick times a lot
    delisted: bool = False
    revision: int = 0
    has_traded: bool = False
    earlier: tuple[Steps, ...] = ()

    def all_steps(self) -> list[Steps]:
        """Return the steps of each revision, oldest first."""
        return [*self.earlier, Steps(self.tick, self.lot, self.base_units, self.quote_units, self.revision)]


class AssetView(NamedTuple):
    """``supply`` is deposits minus settled withdrawals."""

    asset: str
    decimals: int
    supply: AssetUnits[int]


class BalanceView(NamedTuple):
    asset: str
    decimals: int
    free: AssetUnits[int]
    held: AssetUnits[int]


class Discount(NamedTuple):
    """The parts of the maker fee and of the taker fee that a trader does not pay, in basis points."""

    maker_bps: int
    taker_bps: int


class AccountView(NamedTuple):
    """``balances`` are those that are not 0, sorted by asset."""

    trader: str
    balances: list[BalanceView]
    discount: Discount


class WithdrawalView(NamedTuple):
    """An open request. ``sequence`` is that of its first event, and ``awaits_resume`` is the state of the book.

    ``frozen`` is True while the withdrawals of the trader are frozen, and ``halted`` during a halt of the whole venue.
    """

    reference: str
    trader: str
    asset: str
    amount: AssetUnits[int]
    time_ms: int
    sequence: tuple[int, int]
    awaits_resume: bool
    frozen: bool
    halted: bool


class TransferState(NamedTuple):
    """``withdrawal`` is the open request while the status is HELD. Of other transfers, the book keeps only this."""

    reference: str
    type: TransferType
    status: TransferStatus
    time_ms: int
    withdrawal: WithdrawalView | None


class ReferencesView(NamedTuple):
    """``count`` includes the open withdrawals. ``horizon_ms`` is the newest time that was forgotten, or 0."""

    count: int  # type: ignore[assignment]  # hides a method of tuples
    limit: int
    horizon_ms: int
    open_withdrawals: int


class LimitsView(NamedTuple):
    """0 means unlimited. ``halted`` is the kill switch."""

    max_open_orders: int
    rate_commands: int
    rate_window_ms: int
    halted: bool
    max_stops: int = 0
    finished_kept: int = c.DEFAULT_FINISHED_KEPT
    has_timer: bool = False
    reference_days: int = c.DEFAULT_REFERENCE_DAYS
    awaits_resume: bool = False


class Suspension(NamedTuple):
    """Why a trader is suspended, whether its withdrawals are frozen too, and the log time of the start."""

    reason: str
    freeze_withdrawals: bool
    since_ms: int


class Page(NamedTuple):
    """``next`` is None at the end of the list. It equals ``after`` while the node is still sorting names."""

    rows: list[Any]
    next: str | None


class TraderView(NamedTuple):
    """``open_orders`` includes waiting stops. ``balances`` are those that are not 0, sorted by asset."""

    trader: str
    has_account: bool
    is_closed: bool
    open_orders: int
    suspension: Suspension | None
    balances: list[BalanceView]
    discount: Discount


class ExpiriesView(NamedTuple):
    """The number of resting orders with an expiry, and the earliest expiry or None."""

    orders: int
    first_ms: int | None


class SideStatistics(NamedTuple):
    """Orders by outcome since this process started, followed by the present contents of the side.

    ``best`` is 0 if the side is empty.
    """

    accepted: int
    filled: int
    cancelled: int
    expired: int
    amended: int
    rejected: int
    orders: int
    levels: int
    quantity: int
    best: int


class PairStatistics(NamedTuple):
    pair: str
    bids: SideStatistics
    asks: SideStatistics
    fills: int
    traded: int
    stops: int = 0  # waiting now
    triggered: int = 0


class Statistics(NamedTuple):
    """Counters for metrics. ``rejected`` is indexed by code, and includes commands without a known pair.

    ``size`` is the approximate memory of the book in bytes, and ``capacity`` is its limit.
    """

    pairs: list[PairStatistics]
    rejected: list[int]
    orders: int
    traders: int
    size: int
    capacity: int
    finished: int  # kept orders
    reserved: int  # client order ids of finished orders
    references: ReferencesView
    oldest_withdrawal_ms: int  # the log time at which the oldest open request that is not frozen was made, or 0
    awaits_resume: bool
    mailboxes: int
    mailbox_bytes: int
    unsent_items_dropped: int


def checked_limit(limit: int | None) -> int:
    if limit is not None and (type(limit) is not int or limit < 1):
        raise ValueError(f"limit must be an integer from 1, not {limit!r}")
    return c.MAX_INTEGER if limit is None else min(limit, c.MAX_INTEGER)
