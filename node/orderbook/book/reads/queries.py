"""Answer the queries of ``messages.queries`` and ``messages.mailbox_items``, except for those of ``lists``."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from heapq import merge
from itertools import islice
from typing import Any

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import (
    CancelReason,
    OrderStatus,
    OrderType,
    SelfTrade,
    Side,
    TimeInForce,
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.mailbox_items import (
    PAGE_ITEMS,
    Mailboxes,
    MailboxItems,
    MailboxPage,
    MailboxView,
    PackedItems,
    typed_item,
)
from orderbook.book.messages.order_state import OrderState
from orderbook.book.messages.queries import (
    AccountView,
    Assets,
    AssetView,
    Balances,
    BalanceView,
    BookView,
    BrokenInvariants,
    Discount,
    Expiries,
    ExpiriesView,
    Fills,
    FillsView,
    FindOrder,
    FindSuspension,
    FindTransfer,
    FinishedOrders,
    HasAccount,
    IsClosed,
    KeptFills,
    KeptOrders,
    Limits,
    LimitsView,
    MemoryUsed,
    OrderCount,
    Orders,
    PackedLevels,
    Pairs,
    PairStatistics,
    PairView,
    References,
    ReferencesView,
    SideStatistics,
    Statistics,
    Steps,
    TopOfBook,
    TransferState,
    Withdrawals,
    WithdrawalView,
    checked_limit,
)
from orderbook.book.messages.raw_events import typed
from orderbook.book.rules.accounts import broken_invariants
from orderbook.book.rules.finished import find_kept, kept_orders
from orderbook.book.rules.order_reader import is_client_order_id
from orderbook.book.rules.transfers import is_reference, reference_limit
from orderbook.book.state.book import Book
from orderbook.book.state.ledger import Asset, Withdrawal
from orderbook.book.state.mailboxes import Mailbox
from orderbook.book.state.orders import Details, LiveOrder, TraderState, Trigger
from orderbook.book.state.pairs import BookSide, FillRing, FillRow, Pair
from orderbook.book.state.references import status_of, time_of, type_of


def answer(book: Book, query: Any) -> Any:
    """Answer a query. Raises ValueError if it is unknown or has an invalid value."""
    if isinstance(query, TopOfBook):
        return _top_of_book(book, query)
    if isinstance(query, PackedLevels):
        pairs = [pair for pair in book.pairs.values() if query.pair in (None, pair.name)]
        return [(pair.name, pair.bids.levels.packed(), pair.asks.levels.packed(), pair.revision) for pair in pairs]
    if isinstance(query, Fills):
        return [typed(event, (index, ordinal)) for index, ordinal, event in _fills(book, KeptFills(*query)).fills]
    if isinstance(query, KeptFills):
        return _fills(book, query)
    if isinstance(query, OrderCount):
        return _count_orders(book)
    if isinstance(query, Orders):
        return [state_of(order) for order in _orders(book, query)]
    if isinstance(query, FinishedOrders):
        return list(islice(_finished_orders(book, query), checked_limit(query.limit)))
    if isinstance(query, KeptOrders):
        return _finished_orders(book, query)
    if isinstance(query, FindOrder):
        order = _find_order(book, query)
        return state_of(order) if isinstance(order, LiveOrder) else order
    if isinstance(query, Assets | Balances | HasAccount | IsClosed | BrokenInvariants):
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
        return int(book.size) / int(book.capacity) if book.capacity else 0.0  # unknown before the first entry
    if isinstance(query, Mailboxes):
        return _mailboxes(book, query.trader)
    if isinstance(query, MailboxItems):
        return _mailbox_page(book, query)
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
    memory = (book.size, book.capacity, book.kept.count, book.reserved.count, _references(book))
    counts = (list(book.rejected), _count_orders(book), len(book.traders))
    table = book.mailboxes
    mailboxes = (len(table.by_key), table.size, table.unsent_dropped)
    return Statistics._make((pairs, *counts, *memory, _oldest_withdrawal_ms(book), book.awaits_resume, *mailboxes))


def _oldest_withdrawal_ms(book: Book) -> int:
    """Skip frozen requests: they can stay open for weeks, and would hide a wallet that has stopped."""
    for withdrawal in book.ledger.withdrawals.values():
        if not book.suspensions.is_frozen(withdrawal.trader):
            return withdrawal.opened_ms
    return 0


def _count_orders(book: Book) -> int:
    return len(book.orders) - sum(pair.stops.count for pair in book.pairs.values())


def _about_accounts(book: Book, query: Assets | Balances | HasAccount | IsClosed | BrokenInvariants) -> Any:
    if isinstance(query, BrokenInvariants):
        return broken_invariants(book)
    if not book.has_accounts:
        return None
    if isinstance(query, HasAccount):
        return query.trader == c.FEE_ACCOUNT or book.trader_named(query.trader).has_account
    if isinstance(query, IsClosed):
        return book.trader_named(query.trader).is_closed
    assets = list(book.ledger.assets.values())
    if isinstance(query, Assets):
        return [AssetView(asset.name, asset.decimals, asset.supply) for asset in assets]
    trader = book.trader_named(query.trader)
    return AccountView(trader.name, balances_of(trader, assets), discount_of(trader))


def discount_of(trader: TraderState) -> Discount:
    return Discount(trader.maker_discount, trader.taker_discount)


def balances_of(trader: TraderState, assets: list[Asset]) -> list[BalanceView]:
    """Return the balances that are not 0, sorted by asset. ``assets`` are all those of the book."""
    counted = assets[: trader.count_assets()]
    views = (BalanceView(asset.name, asset.decimals, *trader.balance(asset.index)) for asset in counted)
    return sorted(view for view in views if view.free or view.held)


def _references(book: Book) -> ReferencesView:
    ledger = book.ledger
    count, horizon = ledger.count_references(), ledger.references.horizon
    return ReferencesView(count, reference_limit(book), horizon, len(ledger.withdrawals))


def _withdrawals(book: Book, query: Withdrawals) -> list[WithdrawalView]:
    ledger, (index, ordinal) = book.ledger, query.after or (0, -1)
    if query.trader:
        own = ledger.withdrawals_of.get(query.trader, [])
        found = (each for each in own if (each.log_index, each.ordinal) > (index, ordinal))
    else:
        found = (ledger.withdrawals[reference] for _, _, reference in ledger.sequences.irange((index, ordinal + 1)))
    return [_withdrawal(book, withdrawal) for withdrawal in islice(found, checked_limit(query.limit))]


def _withdrawal(book: Book, withdrawal: Withdrawal) -> WithdrawalView:
    reference, trader, asset, amount, index, ordinal, _, record = withdrawal
    obstacles = (book.awaits_resume, book.suspensions.is_frozen(trader), book.is_halted)
    return WithdrawalView(reference, trader, asset, amount, time_of(record), (index, ordinal), *obstacles)


def _find_transfer(book: Book, reference: str) -> TransferState | None:
    record = book.ledger.find(reference) if is_reference(reference) else None
    if record is None:
        return None
    withdrawal = book.ledger.withdrawals.get(reference)
    type, status = TransferType.of(type_of(record)), TransferStatus.of(status_of(record))
    return TransferState(
        reference, type, status, time_of(record), None if withdrawal is None else _withdrawal(book, withdrawal)
    )


def _top_of_book(book: Book, query: TopOfBook) -> BookView | None:
    if type(query.depth) is not int or query.depth < 1:
        raise ValueError(f"depth must be an integer from 1, not {query.depth!r}")
    pair = book.pairs.get(query.pair)
    if pair is None:
        return None
    return BookView(pair.name, levels_of(pair.bids, query.depth), levels_of(pair.asks, query.depth), pair.revision)


def levels_of(side: BookSide, depth: int) -> list[tuple[int, int, int]]:
    rows: list[tuple[int, int, int]] = []
    for level in side.levels.best_first():
        if len(rows) == depth:
            break
        rows.append((level.price, level.total, level.count))
    return rows


def _fills(book: Book, query: KeptFills) -> FillsView:
    if query.pair is None:
        pairs = book.pairs_by_index
    else:
        present = book.pairs.get(query.pair)
        pairs = [] if present is None else present.revisions()
    kept = [(pair, numbers) for pair in pairs if (numbers := _numbers_after(pair.fills, query.since))]
    has_gap = query.since is not None and any(_has_gap(pair.fills, query.since) for pair in pairs)
    return FillsView(_merged_fills(kept, query.newest_first), sum(len(numbers) for _, numbers in kept), has_gap)


class _FillDropped(Exception):
    """The book has dropped a fill since the query that would return it."""


def _numbers_after(ring: FillRing, since: tuple[int, int] | None) -> range:
    """Return the numbers of the kept fills after a sequence. They count all fills of the ring, from 0."""
    numbers = range(ring.count - len(ring.items), ring.count)
    if since is None:
        return numbers
    return numbers[bisect_right(numbers, tuple(since), key=lambda number: _fill_at(ring, number)[:2]) :]


def _fill_at(ring: FillRing, number: int) -> FillRow:
    from_end = number - int(ring.count)
    if from_end < -len(ring.items):
        raise _FillDropped
    return ring.items[(int(ring.oldest) + from_end) % len(ring.items)].to_row()


def _merged_fills(kept: list[tuple[Pair, range]], newest_first: bool) -> Iterator[FillRow]:
    of_pairs = (_fills_of(pair, numbers[::-1] if newest_first else numbers) for pair, numbers in kept)
    with suppress(_FillDropped):
        yield from merge(*of_pairs, reverse=newest_first)  # by sequence, which is unique


def _fills_of(pair: Pair, numbers: range) -> Iterator[FillRow]:
    for number in numbers:
        index, ordinal, event = _fill_at(pair.fills, number)
        yield index, ordinal, (*event, pair.revision) if pair.revision else event


def _has_gap(ring: FillRing, since: tuple[int, int]) -> bool:
    """Return whether fills after ``since`` may have been dropped."""
    if ring.count <= ring.capacity:
        return False
    if ring.capacity == 0:
        return True
    index, ordinal, _ = ring.items[ring.oldest].to_row()
    last_index, last_ordinal = since
    return (last_index, last_ordinal + 1) < (index, ordinal)


def _finished_orders(book: Book, query: FinishedOrders | KeptOrders) -> Iterator[OrderState[int]]:
    kept = kept_orders(book, book.trader_named(query.trader))
    return (state_of(order) for order in reversed(kept) if query.pair in (None, order.side.pair.name))


def _orders(book: Book, query: Orders) -> list[LiveOrder]:
    limit = checked_limit(query.limit)
    after = query.after
    if after is not None and [*map(_is_positive, after)] != [True, True]:
        raise ValueError(f"after must be (id, arrival), integers from 1 to {c.MAX_INTEGER}, not {after!r}")
    return book.orders_of(query.trader, query.pair, after, limit)


def state_of(order: LiveOrder) -> OrderState[int]:
    details = order.details or Details()
    trigger = details.trigger or Trigger(False, False, 0, 0, 0, 0)
    quantity, open = order.reported()
    filled = order.filled()
    return OrderState(
        id=order.number,
        pair=order.side.pair.name,
        side=Side.of(order.side.code),
        price=order.limit_price() or None,
        quantity=quantity,
        open=open,
        trader=order.trader.name,
        time_in_force=TimeInForce.of(order.time_in_force),
        expires=None if order.expiry == c.NEVER else order.expiry,
        post_only=order.post_only,
        arrival=order.arrival,
        type=OrderType.of(order.kind),
        self_trade=SelfTrade.of(order.self_trade),
        status=OrderStatus.of(order.status),
        reason=CancelReason.of(order.reason) if order.reason else None,
        filled=filled,
        value=order.value,
        average_price=int(order.value) / (int(filled) * int(order.side.pair.quote_units)) if filled else None,
        fee=details.fee,
        created_ms=order.created,
        updated_ms=order.updated,
        client_order_id=details.client_order_id,
        display=details.display or None,
        funds=details.funds or None,
        worst_price=details.worst_price or None,
        trigger_price=trigger.price or None,
        take_profit=trigger.take_profit,
        trailing_ticks=trigger.ticks or None,
        trailing_bps=trigger.points or None,
        activation_price=trigger.activation or None,
        linked_order_id=details.linked_id or None,
        client_list_id=details.client_list_id,
        revision=order.side.pair.revision,
    )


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
    return find_kept(book, [trader] if query.trader else list(book.kept.traders), query.id)


def _is_positive(value: object) -> bool:
    return type(value) is int and 1 <= value <= c.MAX_INTEGER


def _pair_view(pair: Pair) -> PairView:
    limits = (pair.max_quantity, pair.min_price, pair.max_price)
    trading = (*pair.controls(), pair.last_price, pair.base_units, pair.quote_units, pair.is_delisted, pair.revision)
    earlier = [Steps(one.tick, one.lot, one.base_units, one.quote_units, one.revision) for one in pair.revisions()[:-1]]
    definition = (pair.name, pair.tick, pair.lot, pair.fills.capacity)
    return PairView._make((*definition, *limits, pair.is_halted, *trading, pair.has_traded(), tuple(earlier)))


def _limits(book: Book, name: str) -> LimitsView:
    trader = book.trader_named(name)

    def chosen(own: int, common: int) -> int:
        return own if own >= 0 else common

    return LimitsView(
        chosen(trader.max_open_orders, book.defaults.max_open_orders),
        chosen(trader.rate_commands, book.defaults.rate_commands),
        chosen(trader.rate_window_ms, book.defaults.rate_window_ms),
        book.is_halted,
        chosen(trader.max_stops, book.defaults.max_stops),
        book.kept.most_of_one,
        trader.deadline != 0,
        book.ledger.reference_days,
        book.awaits_resume,
    )


def _side_statistics(side: BookSide) -> SideStatistics:
    counts = (side.accepted, side.filled, side.cancelled, side.expired, side.amended, side.rejected)
    best = 0 if side.best is None else side.best.price
    return SideStatistics(*counts, side.open_orders, len(side.levels), side.volume, best)


def _mailboxes(book: Book, trader: str) -> list[MailboxView]:
    chosen = book.mailboxes.of_trader(trader) if trader else book.mailboxes.by_key.values()
    return [_mailbox_view(mailbox, book.recovery()) for mailbox in chosen]


def _mailbox_view(mailbox: Mailbox, recovery: int) -> MailboxView:
    state = (mailbox.with_reports, mailbox.owner != 0, mailbox.needs_reset(recovery))
    numbers = (mailbox.next_in, mailbox.next_out, mailbox.sent, mailbox.first)
    return MailboxView(mailbox.trader, mailbox.name, *state, *numbers, mailbox.size)


def _mailbox_page(book: Book, query: MailboxItems) -> MailboxPage | None:
    mailbox = book.mailboxes.by_key.get((query.trader, query.name))
    if mailbox is None:
        return None
    start = max(query.start, mailbox.first)
    packed = mailbox.read(start, PAGE_ITEMS)
    items = packed if isinstance(query, PackedItems) else [typed_item(*each) for each in enumerate(packed, start)]
    return MailboxPage(items, mailbox.first, mailbox.next_out, mailbox.attached_index)
