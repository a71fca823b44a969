"""Cancel all orders of a trader, a halted pair or a closed session.

A mass cancel examines orders until the budget of the batch is used, and records the rest in ``PendingCancels``. The
leader then proposes TICK entries until it is finished. Commands behave as if all orders had been cancelled at once,
with two exceptions: the remaining orders count towards the limits of their trader and level, and a halted pair or group
cannot be resumed yet.
"""

from __future__ import annotations

from itertools import islice

from mypy_extensions import i64

from orderbook.book.messages.constants import (
    CANCELLED_ALL,
    EXPIRIES_PER_BATCH,
    OK,
    SESSION_CLOSED,
    TIMER,
    TRADING_HALTED,
)
from orderbook.book.rules.cancels import cancel_order
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder, TraderState
from orderbook.book.state.pairs import Pair
from orderbook.book.state.pending_cancels import EVERY_PAIR, TraderCancel


def cancel_of_trader(book: Book, trader: TraderState, pair: str, reason: i64) -> None:
    """Cancel a trader's orders in one pair or EVERY_PAIR. Report their number, and whether more will follow."""
    pending = book.pending
    before = trader.open_orders
    order = trader.first
    while order is not None and pending.left > 0:
        after = order.trader_next
        pending.left -= 1
        if not pair or pair == order.side.pair.name:
            if after is not None and after is order.partner():  # it is cancelled too
                after = after.trader_next
            cancel_order(book, order, reason)
        order = after
    if order is not None:
        pending.add_trader(trader.name, pair, book.arrivals, order, reason)
        book.batch.has_overdue_orders = True
    book.events.write(CANCELLED_ALL, trader.name, pair, before - trader.open_orders, order is not None)


def run_timers(book: Book) -> None:
    """Cancel the orders of a limited number of traders whose timers have run out."""
    left: i64 = EXPIRIES_PER_BATCH
    while left > 0 and book.timers.earliest <= book.elapsed:
        left -= 1
        trader = book.timers.first()
        cancel_of_trader(book, trader, EVERY_PAIR, TIMER)
        book.set_timer(trader, 0)


def clear_pair(book: Book, pair: Pair) -> None:
    """Cancel the orders of a halted pair: the unfinished one, bids and asks by priority, then stops by arrival."""
    pending = book.pending
    order = _first_of(book, pair)
    while order is not None:
        if pending.left == 0:
            pending.pairs[pair.name] = pair
            book.batch.has_overdue_orders = True
            return
        pending.left -= 1
        cancel_order(book, order, TRADING_HALTED)
        order = _first_of(book, pair)
    if pair.name in pending.pairs:
        del pending.pairs[pair.name]


def _first_of(book: Book, pair: Pair) -> LiveOrder | None:
    unfinished = book.unfinished.get(pair.name)
    if unfinished is not None:
        return unfinished
    level = pair.asks.best if pair.bids.best is None else pair.bids.best
    return pair.stops.oldest() if level is None else level.first


def clear_session(book: Book, id: i64) -> None:
    """Cancel the orders of a closed session."""
    pending = book.pending
    session = book.sessions.get(id)
    while session is not None and session.first is not None:
        if pending.left == 0:
            pending.sessions[id] = True
            book.batch.has_overdue_orders = True
            return
        pending.left -= 1
        cancel_order(book, session.first, SESSION_CLOSED)
    if id in pending.sessions:
        del pending.sessions[id]


def continue_cancelling(book: Book) -> None:
    """Continue the mass cancels of earlier entries, the oldest of each kind first."""
    pending = book.pending
    for pair in list(islice(pending.pairs.values(), pending.left)):
        clear_pair(book, pair)
        if pending.left == 0:
            break
    for id in list(islice(pending.sessions, pending.left)):
        clear_session(book, id)
        if pending.left == 0:
            break
    for cancel in list(islice(pending.traders.values(), pending.left)):
        _walk(book, cancel)
        if pending.left == 0:
            break


def _walk(book: Book, cancel: TraderCancel) -> None:
    pending = book.pending
    while pending.left > 0:
        order = cancel.next
        if order is None and cancel.again:
            cancel.again = False
            trader = book.traders.get(cancel.trader)
            order = None if trader is None else trader.first
            cancel.next = order
        if order is None:
            del pending.traders[cancel.trader]
            return
        pending.left -= 1
        reason = cancel.reason_for(order)
        if reason != OK:
            cancel_order(book, order, reason)
        elif order.arrival > cancel.last:
            cancel.next = None  # all following orders are newer too
        else:
            cancel.next = order.trader_next
