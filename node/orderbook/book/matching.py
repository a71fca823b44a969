"""Match orders by price, then by time, at the price of the resting order.

An incoming order (the taker) trades with the first order of the best opposite level. This repeats until the taker is
filled, reaches its limit price, or is stopped by its self-trade mode. A resting order that is due or has a pending
cancel is removed instead of traded.

The takers of one batch match at most ``MATCHES_PER_BATCH`` orders. An unfinished taker continues in the next TICK
entries. Meanwhile its pair rejects new orders and amends (PAIR_BUSY). A fill-or-kill order that would exceed the limit
is rejected.

Fill-or-kill and post-only orders search the book before they trade. A rejected order can be repeated at no cost, so the
searches of a batch are limited to ``SEARCH_STEPS_PER_BATCH``.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book.constants import (
    ALLOW,
    CANCEL_BOTH,
    CANCEL_NEWEST,
    EXPIRIES_PER_BATCH,
    OK,
    PAIR_BUSY,
    SEARCH_LIMIT_EXCEEDED,
    SEARCH_STEPS_PER_LEVEL,
    SELF_TRADE,
    WHILE_MATCHING,
)
from orderbook.book.orders import Level, LiveOrder, Trader
from orderbook.book.pairs import BookSide
from orderbook.book.state import Book


def expire(book: Book, order: LiveOrder) -> None:
    if book.is_unfinished(order):
        cancel_resting(book, order, WHILE_MATCHING)
        return
    book.remove(order)
    order.side.expired += 1
    book.events.expired(order)


def expire_due(book: Book) -> None:
    """Expire a limited number of due orders at the start of a batch, and record whether more remain."""
    left: i64 = EXPIRIES_PER_BATCH
    order = book.due()
    while order is not None and left > 0:
        expire(book, order)
        left -= 1
        order = book.due()
    book.overdue = order is not None or book.pending.is_under_way()
    book.close_windows()


def cancel_resting(book: Book, order: LiveOrder, reason: i64) -> None:
    """Cancel the whole open quantity of an order."""
    if book.is_unfinished(order):
        reason = WHILE_MATCHING
    book.remove(order)
    order.side.cancelled += 1
    book.events.cancelled(order, order.open, 0, reason)


def must_leave(book: Book, order: LiveOrder) -> bool:
    """Return whether a resting order is due or has a pending cancel."""
    return order.expiry <= book.now or (book.pending.is_under_way() and book.pending.reason_for(order) != OK)


def leave(book: Book, order: LiveOrder) -> None:
    """Expire or cancel an order for which ``must_leave`` is true."""
    if order.expiry <= book.now:
        expire(book, order)
    else:
        cancel_resting(book, order, book.pending.reason_for(order))


def fillable(book: Book, side: BookSide, price: i64, wanted: i64, trader: Trader, mode: i64) -> i64:
    """Return how much of ``wanted`` a taker at ``price`` could trade with ``side`` in this batch.

    Return ``-SEARCH_LIMIT_EXCEEDED`` if this needs more matches or search steps than the batch has left.
    """
    if not book.overdue and (mode == ALLOW or trader.open_orders == 0):
        return _in_reach(book, side, price, wanted)
    found: i64 = 0
    meets: i64 = 0
    for level in side.levels.best_first():
        if side.sign * level.price < side.sign * price:
            break
        book.search_steps_left -= SEARCH_STEPS_PER_LEVEL
        order = level.first
        while order is not None:
            if book.search_steps_left <= 0 or meets >= book.matches_left:
                return -SEARCH_LIMIT_EXCEEDED
            book.search_steps_left -= 1
            meets += 1
            if book.overdue and must_leave(book, order):
                pass
            elif mode == ALLOW or order.trader is not trader:
                found += order.open
                if found >= wanted:
                    return wanted
            elif mode in (CANCEL_NEWEST, CANCEL_BOTH):
                return found
            order = order.next
    return found


def _in_reach(book: Book, side: BookSide, price: i64, wanted: i64) -> i64:
    """Compute ``fillable`` from the totals of levels. All resting orders must be able to trade."""
    left: i64 = wanted
    meets: i64 = 0
    for level in side.levels.best_first():
        if side.sign * level.price < side.sign * price:
            break
        if book.search_steps_left <= 0:
            return -SEARCH_LIMIT_EXCEEDED
        book.search_steps_left -= SEARCH_STEPS_PER_LEVEL
        if level.total < left:
            left -= level.total
            meets += level.count
            continue
        order = level.first
        while order is not None and left > 0:
            if meets >= book.matches_left:
                return -SEARCH_LIMIT_EXCEEDED
            book.search_steps_left -= 1
            meets += 1
            left -= order.open
            order = order.next
        return wanted
    return wanted - left


def match(book: Book, taker: LiveOrder) -> i64:
    """Trade ``taker`` and reduce its open quantity.

    Return SELF_TRADE if its self-trade mode cancels the remainder, PAIR_BUSY if the batch has no matches left, and OK
    otherwise.
    """
    side = taker.side.opposite()
    sign = side.sign
    reach: i64 = sign * taker.price
    mode = taker.self_trade
    overdue = book.overdue
    level = side.best
    while level is not None and taker.open > 0 and sign * level.price >= reach:
        maker = level.first
        while maker is not None and taker.open > 0:
            if book.matches_left == 0:
                return PAIR_BUSY
            book.matches_left -= 1
            after = maker.next
            if overdue and must_leave(book, maker):
                leave(book, maker)
            elif mode != ALLOW and maker.trader is taker.trader:
                if mode != CANCEL_NEWEST:
                    cancel_resting(book, maker, SELF_TRADE)
                if mode in (CANCEL_NEWEST, CANCEL_BOTH):
                    return SELF_TRADE
            else:
                _trade(book, taker, maker, level)
            maker = after
        level = side.best
    return OK


def _trade(book: Book, taker: LiveOrder, maker: LiveOrder, level: Level) -> None:
    """Execute one fill."""
    quantity: i64 = maker.open if maker.open < taker.open else taker.open
    taker.open -= quantity
    maker.open -= quantity
    level.total -= quantity
    maker.side.grow(-quantity)
    _record_fill(book, taker, maker, quantity)
    if maker.open == 0:
        maker.side.filled += 1
        book.remove(maker)
    else:
        book.rehash(maker)


def _record_fill(book: Book, taker: LiveOrder, maker: LiveOrder, quantity: i64) -> None:
    bid = taker if taker.side.is_bid else maker
    ask = maker if taker.side.is_bid else taker
    pair = taker.side.pair
    trade = pair.fills.next_slot()
    trade.index, trade.ordinal, trade.offset = book.index, book.base + book.events.count, book.events.offset
    trade.pair, trade.price, trade.quantity = pair.name, maker.price, quantity
    trade.taker_side, trade.time_ms = taker.side.code, book.now
    trade.bid, trade.bid_open, trade.bid_trader = bid.number, bid.open, bid.trader.name
    trade.ask, trade.ask_open, trade.ask_trader = ask.number, ask.open, ask.trader.name
    pair.fills.commit(trade)
    pair.count_trade(quantity)
    book.events.fill(trade, bid, ask)
