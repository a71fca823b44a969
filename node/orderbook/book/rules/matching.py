"""Match orders by price, then by time, at the price of the resting order.

An incoming order (the taker) trades with the first order of the best opposite level. This repeats until the taker is
filled, reaches its limit price, or is stopped by its self-trade mode. A resting order that is due or has a pending
cancel is removed instead of traded.

Each resting order that a taker meets uses one of the matches of the batch (see ``execution``). A fill-or-kill order
is rejected if the displayed orders need more. Once it is accepted, it ends in its batch (see ``_show_next_part``).

Fill-or-kill and post-only orders search the book before they trade. A rejected order can be repeated at no cost, so the
searches of a batch are limited to ``SEARCH_STEPS_PER_BATCH``, and they read only what is displayed.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.rules.accounts import cost, free_for, settle
from orderbook.book.rules.cancels import (
    cancel_order,
    cancel_partner,
    cancel_quantity,
    end_without_fill,
    expire_or_cancel,
    is_overdue,
    set_final_status,
)
from orderbook.book.rules.rates import count_towards_rate
from orderbook.book.state.amounts import capped_sum, product
from orderbook.book.state.book import Book
from orderbook.book.state.orders import Level, LiveOrder, TraderState
from orderbook.book.state.pairs import BookSide, Trade


def check_fill(book: Book, side: BookSide, price: i64, wanted: i64, trader: TraderState, mode: i64) -> i64:
    """Return OK if a taker at ``price`` could trade ``wanted`` with what ``side`` displays, or else WOULD_NOT_FILL.

    Return SEARCH_LIMIT_EXCEEDED if the answer needs more matches or search steps than the batch has left.
    """
    batch = book.batch
    if not batch.has_overdue_orders and (mode == c.ALLOW or trader.open_orders == trader.stops):
        return _check_fill_by_levels(book, side, price, wanted)
    found: i64 = 0
    meets: i64 = 0
    for level in side.levels.best_first():
        if side.sign * level.price < side.sign * price:
            break
        batch.search_steps_left -= c.SEARCH_STEPS_PER_LEVEL
        order = level.first
        while order is not None:
            if batch.search_steps_left <= 0 or meets >= batch.matches_left:
                return c.SEARCH_LIMIT_EXCEEDED
            batch.search_steps_left -= 1
            meets += 1
            if batch.has_overdue_orders and is_overdue(book, order):
                pass
            elif mode == c.ALLOW or order.trader is not trader:
                found += order.open
                if found >= wanted:
                    return c.OK
            elif mode != c.CANCEL_OLDEST:
                return c.WOULD_NOT_FILL
            order = order.next
    return c.WOULD_NOT_FILL


def _check_fill_by_levels(book: Book, side: BookSide, price: i64, wanted: i64) -> i64:
    """Do ``check_fill`` from the totals of levels. All resting orders must be able to trade."""
    left: i64 = wanted
    meets: i64 = 0
    batch = book.batch
    for level in side.levels.best_first():
        if side.sign * level.price < side.sign * price:
            break
        if batch.search_steps_left <= 0:
            return c.SEARCH_LIMIT_EXCEEDED
        batch.search_steps_left -= c.SEARCH_STEPS_PER_LEVEL
        if level.total < left:
            left -= level.total
            meets += level.count
            continue
        order = level.first
        while order is not None and left > 0:
            if meets >= batch.matches_left:
                return c.SEARCH_LIMIT_EXCEEDED
            batch.search_steps_left -= 1
            meets += 1
            left -= order.open
            order = order.next
        return c.OK
    return c.WOULD_NOT_FILL


def match(book: Book, taker: LiveOrder) -> bool:
    """Trade ``taker`` until it is finished or nothing is in its reach. Return False if it needs more matches."""
    side = taker.side.opposite()
    reach: i64 = side.sign * taker.price
    level = side.best
    batch = book.batch
    while level is not None and not taker.is_finished() and side.sign * level.price >= reach:
        wanted = _wanted(taker, level.price)
        if wanted == 0:
            if taker.filled():
                taker.side.filled += 1
                end_without_fill(book, taker, c.STATUS_FILLED, c.OK)
            break
        allowed = _allowed(book, taker, level.price, wanted)
        if allowed == 0:
            break
        if batch.matches_left > 0:
            batch.use_match(taker.trader)
        elif taker.time_in_force != c.FOK:
            return False
        maker = level.first
        assert maker is not None
        if batch.has_overdue_orders and is_overdue(book, maker):
            expire_or_cancel(book, maker)
        elif maker.trader is taker.trader and self_trade_mode(taker) != c.ALLOW:
            _prevent_self_trade(book, taker, maker)
        else:
            _trade(book, taker, maker, level, wanted, allowed)
        level = side.best
    return True


def _wanted(taker: LiveOrder, price: i64) -> i64:
    """Return the open quantity of a taker, or as much as its funds cover at this price."""
    funds = taker.funds()
    if funds == 0:
        return taker.open
    return min(taker.open, (funds - taker.value) // product(price, taker.side.pair.quote_units))


def _allowed(book: Book, taker: LiveOrder, price: i64, lots: i64) -> i64:
    """Return how many of these lots ``max_value`` and the free balance allow. Cancel the taker if that is none."""
    pair = taker.side.pair
    if pair.max_value:
        lots = min(lots, (pair.max_value - taker.value) // product(price, pair.quote_units))
        if lots <= 0:
            cancel_order(book, taker, c.VALUE_LIMIT)
            return 0
    if book.has_accounts and taker.pays_per_fill():
        lots = min(lots, free_for(taker) // cost(taker, price, 1))
        if lots == 0:
            cancel_order(book, taker, c.OUT_OF_FUNDS)
    return lots


def self_trade_mode(taker: LiveOrder) -> i64:
    if taker.self_trade == c.ALLOW and taker.side.pair.prevent_self_trade:
        return c.CANCEL_OLDEST
    return i64(taker.self_trade)


def _prevent_self_trade(book: Book, taker: LiveOrder, maker: LiveOrder) -> None:
    mode = self_trade_mode(taker)
    if mode == c.DECREMENT:
        cancel_partner(book, maker)
        cancel_partner(book, taker)
        quantity = min(taker.open, maker.unfilled())
        cancel_quantity(book, maker, quantity, c.SELF_TRADE)
        cancel_quantity(book, taker, quantity, c.SELF_TRADE_TAKER)
        return
    if mode != c.CANCEL_NEWEST:
        cancel_order(book, maker, c.SELF_TRADE)
    if mode != c.CANCEL_OLDEST:
        cancel_order(book, taker, c.SELF_TRADE_TAKER)


def _trade(book: Book, taker: LiveOrder, maker: LiveOrder, level: Level, wanted: i64, allowed: i64) -> None:
    """Execute one fill."""
    cancel_partner(book, maker)
    cancel_partner(book, taker)
    if not 0 < maker.display() <= maker.filled():  # the later parts of an iceberg have counted for its maker
        count_towards_rate(book, taker.trader, 1)
    quantity = min(maker.open, allowed)
    taker.open -= quantity
    maker.open -= quantity
    level.total -= quantity
    maker.side.grow(-quantity)
    trade = _record_fill(book, taker, maker, quantity)
    if maker.open == 0:
        book.remove(maker)
    _credit(book, maker, trade, is_last=maker.unfilled() == 0)
    _credit(book, taker, trade, is_last=quantity == wanted and not _sells_more(taker, maker, trade))
    if maker.open > 0:
        book.rehash(maker)
    elif not maker.is_finished():
        _show_next_part(book, maker, taker, level)


def _show_next_part(book: Book, iceberg: LiveOrder, taker: LiveOrder, level: Level) -> None:
    """Put the next part of an iceberg at the back of its level.

    A fill-or-kill order cannot continue in a later entry. When the matches are used up, the part is therefore as large
    as the taker needs beyond the rest of the level, so that the taker meets each order at most three more times.
    After the fill, the level can take at least one more lot.
    """
    part = iceberg.display()
    if book.batch.matches_left == 0 and taker.time_in_force == c.FOK:
        part = max(part, taker.open - level.total)
    most: i64 = c.MAX_LEVEL_TOTAL - level.total
    book.add(iceberg, min(part, most))
    book.events.continued(iceberg, iceberg.open)


def _sells_more(taker: LiveOrder, maker: LiveOrder, trade: Trade) -> bool:
    """Return whether an ask by amount can sell a lot at the next, lower price. Its ``value`` lacks this fill."""
    if taker.open == 0 or taker.side.is_bid or not maker.is_finished():
        return False
    pair, best = taker.side.pair, maker.side.best
    left = taker.funds() - taker.value - pair.value_of(trade.price, trade.quantity)
    return best is not None and best.price >= taker.price and pair.value_of(best.price, 1) <= left


def _credit(book: Book, order: LiveOrder, trade: Trade, is_last: bool) -> None:
    """Add a fill to the sums and the account of one of its orders, and report it."""
    book.start_reports(order)
    fee: i64 = 0
    value = order.side.pair.value_of(trade.price, trade.quantity)
    order.value = capped_sum(order.value, value)
    order.updated = book.now
    if book.has_accounts:
        fee = settle(book, order, trade.quantity, value, is_maker=order.side.code != trade.taker_side)
    if is_last:
        order.side.filled += 1
        set_final_status(book, order, c.STATUS_FILLED, c.OK)
    book.events.report_trade(order, trade, fee)


def _record_fill(book: Book, taker: LiveOrder, maker: LiveOrder, quantity: i64) -> Trade:
    bid = taker if taker.side.is_bid else maker
    ask = maker if taker.side.is_bid else taker
    pair = taker.side.pair
    trade = pair.fills.next_slot()
    batch = book.batch
    trade.index, trade.ordinal = batch.log_index, batch.first_ordinal + book.events.count
    trade.offset = book.events.offset
    trade.pair, trade.price, trade.quantity = pair.name, maker.price, quantity
    trade.taker_side, trade.time_ms = taker.side.code, book.now
    trade.bid, trade.bid_open, trade.bid_trader = bid.number, bid.shown(), bid.trader.name
    trade.ask, trade.ask_open, trade.ask_trader = ask.number, ask.shown(), ask.trader.name
    pair.fills.commit(trade)
    pair.count_trade(quantity)
    pair.last_trade_id += 1
    trade.number = pair.last_trade_id
    if pair.stops.count:
        pair.stops.observe(trade.number, trade.price)
    pair.last_price, pair.reference_price = trade.price, 0
    book.events.fill(trade, bid, ask)
    return trade
