"""Queries of the book and their results."""

from __future__ import annotations

from itertools import islice
from struct import Struct
from typing import Any, NamedTuple

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import (
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.raw_events import typed
from orderbook.book.reads.order_state import state_of
from orderbook.book.rules.accounts import broken_laws
from orderbook.book.rules.finished import find_kept, kept_orders
from orderbook.book.rules.order_reader import is_client_order_id
from orderbook.book.rules.transfers import is_reference, reference_limit
from orderbook.book.state.book import Book
from orderbook.book.state.ledger import Asset, Request
from orderbook.book.state.orders import LiveOrder, Trader
from orderbook.book.state.pairs import BookSide, FillRing, Pair
from orderbook.book.state.references import status_of, time_of, type_of
from raftgroup.state_machine import RawEvent

PACKED_LEVEL = Struct(">qqq")  # price, quantity, orders


class TopOfBook(NamedTuple):
    """Get the best ``depth`` levels of both sides as a BookView, or None for an unknown pair.

    The caller must limit ``depth`` for untrusted clients.
    """

    pair: str
    depth: int = 1


class PackedLevels(NamedTuple):
    """Get (pair, bids, asks) for one or all pairs. A side is bytes: a ``PACKED_LEVEL`` for each level, best first.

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


class Assets(NamedTuple):
    """Get all assets as a list of AssetView, or None if the book has no accounts."""


class Balances(NamedTuple):
    """Get the account of a trader as an AccountView, or None if the book has no accounts."""

    trader: str


class HasAccount(NamedTuple):
    """Get whether a trader has an account, or None if the book has no accounts. That for fees always counts."""

    trader: str


class Withdrawals(NamedTuple):
    """Get the open requests of one or all traders as a list of Withdrawal, oldest first.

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


class BrokenLaws(NamedTuple):
    """Check the laws of accounts, and get a list with a sentence for each violation. This visits every open order."""


class Pairs(NamedTuple):
    """Get all pairs as a list of PairView, in the order of their definition. Delisted ones are included."""


class Limits(NamedTuple):
    """Get the limits of a trader, or the default limits, as a LimitsView."""

    trader: str = ""


class Expiries(NamedTuple):
    """Get an ExpiriesView of the resting orders that have an expiry."""


class MemoryUsed(NamedTuple):
    """Get the used fraction of the book's memory. At 1 or more, new resting orders are rejected."""


Query = (
    TopOfBook | PackedLevels | Fills | KeptFills | OrderCount | Orders | Pairs | Limits | Expiries | MemoryUsed
    | FindOrder | FinishedOrders | Assets | Balances | Withdrawals | FindTransfer | References | BrokenLaws
    | HasAccount
    | FindSuspension
)  # fmt: skip


class BookView(NamedTuple):
    """Levels are (price, quantity, orders), best first."""

    pair: str
    bids: list[tuple[int, int, int]]
    asks: list[tuple[int, int, int]]


class FillsView(NamedTuple):
    """``fills`` are (log index, ordinal, event), oldest first.

    ``gap`` is True if fills after ``since`` may have been dropped. It can be a false alarm if all kept fills of a pair
    are newer than ``since``, because the sequence of the last dropped fill is unknown.
    """

    fills: list[tuple[int, int, RawEvent]]
    gap: bool


class PairView(NamedTuple):
    pair: str
    tick: str
    lot: str
    fills_kept: int
    max_quantity: int
    min_price: int
    max_price: int
    halted: bool
    max_value: int = 0
    collar_bps: int = 0
    reference_price: int = 0
    maker_fee: int = 0
    taker_fee: int = 0
    min_quantity: int = 0
    min_value: int = 0
    prevent_self_trade: bool = False
    last_price: int = 0
    base_units: int = 1  # in a lot
    quote_units: int = 1  # in a tick times a lot
    delisted: bool = False
    revision: int = 0


class AssetView(NamedTuple):
    """``supply`` is deposits minus settled withdrawals."""

    asset: str
    decimals: int
    supply: int


class BalanceView(NamedTuple):
    asset: str
    decimals: int
    free: int
    held: int


class AccountView(NamedTuple):
    """``balances`` are those that are not 0, sorted by asset."""

    trader: str
    balances: list[BalanceView]


class Withdrawal(NamedTuple):
    """An open request. ``sequence`` is that of its first event, and ``awaits_resume`` is the state of the book.

    ``frozen`` is True while the withdrawals of the trader are frozen.
    """

    reference: str
    trader: str
    asset: str
    amount: int
    time_ms: int
    sequence: tuple[int, int]
    awaits_resume: bool
    frozen: bool


class TransferState(NamedTuple):
    """``withdrawal`` is the open request while the status is HELD. Of other transfers, the book keeps only this."""

    reference: str
    type: TransferType
    status: TransferStatus
    time_ms: int
    withdrawal: Withdrawal | None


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

    ``size`` is the approximate memory of the book in bytes, and ``room`` is its limit.
    """

    pairs: list[PairStatistics]
    rejected: list[int]
    orders: int
    traders: int
    size: int
    room: int
    finished: int  # kept orders
    reserved: int  # client order ids of finished orders
    references: ReferencesView
    awaits_resume: bool
    mailboxes: int
    mailbox_bytes: int
    unsent_items_dropped: int


def answer(book: Book, query: Any) -> Any:
    """Answer a query. Raises ValueError if it is unknown or has an invalid value."""
    if isinstance(query, TopOfBook):
        return _top_of_book(book, query)
    if isinstance(query, PackedLevels):
        pairs = [pair for pair in book.pairs.values() if query.pair in (None, pair.name)]
        return [(pair.name, pair.bids.levels.packed(), pair.asks.levels.packed()) for pair in pairs]
    if isinstance(query, Fills):
        return [typed(event, (index, ordinal)) for index, ordinal, event in _fills(book, query).fills]
    if isinstance(query, KeptFills):
        return _fills(book, query)
    if isinstance(query, OrderCount):
        return _count_orders(book)
    if isinstance(query, Orders | FinishedOrders):
        return [state_of(order) for order in _orders(book, query)]
    if isinstance(query, FindOrder):
        order = _find_order(book, query)
        if isinstance(order, LiveOrder) and not _is_current(book, order):
            return order.number if isinstance(query.id, str) else None
        return state_of(order) if isinstance(order, LiveOrder) else order
    if isinstance(query, Assets | Balances | HasAccount | BrokenLaws):
        return _about_accounts(book, query)
    if isinstance(query, Withdrawals):
        return _withdrawals(book, query)
    if isinstance(query, FindTransfer):
        return _find_transfer(book, query.reference)
    if isinstance(query, FindSuspension):
        return book.suspensions.by_trader.get(query.trader)
    if isinstance(query, References):
        return _references(book)
    if isinstance(query, Pairs):
        return [_pair_view(pair) for pair in book.pairs.values()]
    if isinstance(query, Limits):
        return _limits(book, query.trader)
    if isinstance(query, Expiries):
        return ExpiriesView(len(book.expiries), book.first_expiry())
    if isinstance(query, MemoryUsed):
        return int(book.size) / int(book.room) if book.room else 0.0  # unknown before the first entry
    raise ValueError(f"unknown query of the order book: {query!r}")


def statistics(book: Book) -> Statistics:
    pairs = [
        PairStatistics(
            pair.name,
            _side_statistics(pair.bids),
            _side_statistics(pair.asks),
            pair.fills.count,
            pair.traded,
            pair.stops.count,
            pair.triggered,
        )
        for pair in book.pairs.values()
        if not pair.is_delisted
    ]
    memory = (book.size, book.room, book.finished, book.reserved.count, _references(book))
    counts = (list(book.rejected), _count_orders(book), len(book.traders))
    table = book.mailboxes
    return Statistics._make(
        (pairs, *counts, *memory, book.awaits_resume, len(table.by_key), table.size, table.unsent_dropped)
    )


def _count_orders(book: Book) -> int:
    return len(book.orders) - sum(pair.stops.count for pair in book.pairs.values())


def _about_accounts(book: Book, query: Assets | Balances | HasAccount | BrokenLaws) -> Any:
    if isinstance(query, BrokenLaws):
        return broken_laws(book)
    if not book.has_accounts:
        return None
    if isinstance(query, HasAccount):
        return query.trader == c.FEE_ACCOUNT or book.trader_named(query.trader).has_account
    assets = list(book.ledger.assets.values())
    if isinstance(query, Assets):
        return [AssetView(asset.name, asset.decimals, asset.supply) for asset in assets]
    return AccountView(query.trader, balances_of(book.trader_named(query.trader), assets))


def balances_of(trader: Trader, assets: list[Asset]) -> list[BalanceView]:
    """Return the balances that are not 0, sorted by asset. ``assets`` are all those of the book."""
    counted = assets[: trader.count_assets()]
    views = (BalanceView(asset.name, asset.decimals, *trader.balance(asset.place)) for asset in counted)
    return sorted(view for view in views if view.free or view.held)


def _references(book: Book) -> ReferencesView:
    ledger = book.ledger
    count, horizon = ledger.count_references(), ledger.references.horizon
    return ReferencesView(count, reference_limit(book), horizon, len(ledger.requests))


def _withdrawals(book: Book, query: Withdrawals) -> list[Withdrawal]:
    ledger, (index, ordinal) = book.ledger, query.after or (0, -1)
    if query.trader:
        own = ledger.requests_of.get(query.trader, [])
        requests = (request for request in own if (request.log_index, request.ordinal) > (index, ordinal))
    else:
        requests = (ledger.requests[reference] for _, _, reference in ledger.sequences.irange((index, ordinal + 1)))
    return [_withdrawal(book, request) for request in islice(requests, checked_limit(query.limit))]


def _withdrawal(book: Book, request: Request) -> Withdrawal:
    reference, trader, asset, amount, index, ordinal, record = request
    obstacles = (book.awaits_resume, book.suspensions.is_frozen(trader))
    return Withdrawal(reference, trader, asset, amount, time_of(record), (index, ordinal), *obstacles)


def _find_transfer(book: Book, reference: str) -> TransferState | None:
    record = book.ledger.find(reference) if is_reference(reference) else None
    if record is None:
        return None
    request = book.ledger.requests.get(reference)
    type, status = TransferType.of(type_of(record)), TransferStatus.of(status_of(record))
    return TransferState(
        reference, type, status, time_of(record), None if request is None else _withdrawal(book, request)
    )


def _top_of_book(book: Book, query: TopOfBook) -> BookView | None:
    if type(query.depth) is not int or query.depth < 1:
        raise ValueError(f"depth must be an integer from 1, not {query.depth!r}")
    pair = book.pairs.get(query.pair)
    if pair is None:
        return None
    return BookView(pair.name, levels_of(pair.bids, query.depth), levels_of(pair.asks, query.depth))


def levels_of(side: BookSide, depth: int) -> list[tuple[int, int, int]]:
    rows: list[tuple[int, int, int]] = []
    for level in side.levels.best_first():
        if len(rows) == depth:
            break
        rows.append((level.price, level.total, level.count))
    return rows


def _fills(book: Book, query: Fills | KeptFills) -> FillsView:
    if query.pair is None:
        rings = [pair.fills for pair in book.pairs.values()]
    else:
        pair = book.pairs.get(query.pair)
        rings = [] if pair is None else [pair.fills]
    found = [fill for ring in rings for fill in ring.oldest_first()]
    if query.since is not None:
        after = tuple(query.since)
        found = [(index, ordinal, event) for index, ordinal, event in found if (index, ordinal) > after]
    if len(rings) > 1:
        found.sort()  # by sequence, which is unique
    return FillsView(found, query.since is not None and any(_has_gap(ring, query.since) for ring in rings))


def _has_gap(ring: FillRing, since: tuple[int, int]) -> bool:
    """Return whether fills after ``since`` may have been dropped."""
    if ring.count <= ring.capacity:
        return False
    if ring.capacity == 0:
        return True
    index, ordinal, _ = ring.items[ring.oldest].to_row()
    last_index, last_ordinal = since
    return (last_index, last_ordinal + 1) < (index, ordinal)


def checked_limit(limit: int | None) -> int:
    if limit is not None and (type(limit) is not int or limit < 1):
        raise ValueError(f"limit must be an integer from 1, not {limit!r}")
    return c.MAX_INTEGER if limit is None else min(limit, c.MAX_INTEGER)


def _orders(book: Book, query: Orders | FinishedOrders) -> list[LiveOrder]:
    limit = checked_limit(query.limit)
    if isinstance(query, FinishedOrders):
        kept = [order for order in kept_orders(book, book.trader_named(query.trader)) if _is_current(book, order)]
        return [order for order in reversed(kept) if query.pair in (None, order.side.pair.name)][:limit]
    after = query.after
    if after is not None and [*map(_is_positive, after)] != [True, True]:
        raise ValueError(f"after must be (id, arrival), integers from 1 to {c.MAX_INTEGER}, not {after!r}")
    return book.orders_of(query.trader, query.pair, after, limit)


def _is_current(book: Book, order: LiveOrder) -> bool:
    """Return whether a kept order counts in the present tick and lot of its pair. Clients would misread others."""
    return order.side.pair.revision == book.pairs[order.side.pair.name].revision


def _find_order(book: Book, query: FindOrder) -> LiveOrder | int | None:
    trader = book.trader_named(query.trader)
    if isinstance(query.id, str):
        if not is_client_order_id(query.id):
            return None
        return trader.by_client_id.get(query.id) or book.reserved.find(trader, trader.digest_of(query.id)) or None
    if not _is_positive(query.id):
        return None
    order = book.orders.get(query.id)
    if order is not None and query.trader in ("", order.trader.name):
        return order
    return find_kept(book, [trader] if query.trader else list(book.keepers), query.id)


def _is_positive(value: object) -> bool:
    return type(value) is int and 1 <= value <= c.MAX_INTEGER


def _pair_view(pair: Pair) -> PairView:
    limits = (pair.max_quantity, pair.min_price, pair.max_price)
    trading = (*pair.controls(), pair.last_price, pair.base_units, pair.quote_units, pair.is_delisted, pair.revision)
    return PairView._make((pair.name, pair.tick, pair.lot, pair.fills.capacity, *limits, pair.is_halted, *trading))


def _limits(book: Book, name: str) -> LimitsView:
    trader = book.trader_named(name)

    def chosen(own: int, common: int) -> int:
        return own if own >= 0 else common

    return LimitsView(
        chosen(trader.max_open_orders, book.max_open_orders),
        chosen(trader.rate_commands, book.rate_commands),
        chosen(trader.rate_window_ms, book.rate_window_ms),
        book.is_halted,
        chosen(trader.max_stops, book.max_stops),
        book.finished_kept,
        trader.deadline != 0,
        book.ledger.reference_days,
        book.awaits_resume,
    )


def _side_statistics(side: BookSide) -> SideStatistics:
    counts = (side.accepted, side.filled, side.cancelled, side.expired, side.amended, side.rejected)
    best = 0 if side.best is None else side.best.price
    return SideStatistics(*counts, side.open_orders, len(side.levels), side.volume, best)
