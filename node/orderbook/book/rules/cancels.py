"""End or reduce orders: cancels, expiries, and their effects on holds and linked orders.

Every order ends in ``set_final_status``. Its last fill calls that directly, and every other ending goes through
``end_without_fill``, which adds the report. An *overdue* order is still in the book although it is due or has a pending
cancel, because the work of a batch is bounded. A command or a taker that meets it calls ``expire_or_cancel``.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book._compiled import u8
from orderbook.book.messages import constants as c
from orderbook.book.rules.accounts import update_hold
from orderbook.book.rules.finished import remember
from orderbook.book.rules.rates import close_rate_windows
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder


def set_final_status(book: Book, order: LiveOrder, status: i64, reason: i64) -> None:
    """Give an order its final status, and free its hold. It must not be in the book."""
    order.status, order.reason = u8(status), u8(reason)
    order.updated = book.now
    if order.held:
        update_hold(book, order)
    remember(book, order)


def end_without_fill(book: Book, order: LiveOrder, status: i64, reason: i64) -> None:
    """Finish an order without a fill, report it, and cancel its linked order."""
    book.start_reports(order)
    set_final_status(book, order, status, reason)
    if order.details is not None:
        book.events.report(order, c.EXECUTION_ENDED)
        cancel_partner(book, order)


def cancel_partner(book: Book, order: LiveOrder) -> None:
    """Cancel the order that is linked to this one, if there is any. A requested cancel applies to both."""
    partner = order.partner()
    if partner is not None:
        details = book.details_of(order)
        details.partner = book.details_of(partner).partner = None
        if details.client_list_id:
            order.claim(details.client_list_id)
        reason = i64(order.reason)
        if reason in (c.OK, c.SELF_TRADE, c.SELF_TRADE_TAKER):
            reason = c.LINKED_ORDER
        cancel_order(book, partner, reason)
        update_hold(book, order)


def cancel_order(book: Book, order: LiveOrder, reason: i64) -> None:
    """Cancel the whole open quantity of an order, whether it rests, waits or is matching."""
    book.events.cancelled(order, order.shown(), 0, _reason_in_event(book, order, reason))
    if order.is_stored:
        book.remove(order)
    order.side.cancelled += 1
    end_without_fill(book, order, c.STATUS_CANCELLED, reason)


def cancel_quantity(book: Book, order: LiveOrder, quantity: i64, reason: i64) -> None:
    """Cancel up to ``quantity`` lots. If some remain, the order keeps its priority."""
    if quantity >= order.unfilled():
        cancel_order(book, order, reason)
        return
    shown = order.shown()
    book.start_reports(order)
    book.reduce(order, quantity)
    update_hold(book, order)
    book.events.cancelled(order, shown - order.shown(), order.shown(), _reason_in_event(book, order, reason))
    book.events.report(order, c.EXECUTION_AMENDED)


def _reason_in_event(book: Book, order: LiveOrder, reason: i64) -> i64:
    """Replace the reason if a stored order is not resting, because readers of events derive the levels from it."""
    if order.status == c.STATUS_WAITING:
        return c.WHILE_WAITING
    if book.is_unfinished(order):
        return c.WHILE_MATCHING
    return reason


def expire(book: Book, order: LiveOrder) -> None:
    reason = _reason_in_event(book, order, c.OK)
    if reason == c.OK:
        book.events.expired(order)
    else:
        book.events.cancelled(order, order.shown(), 0, reason)
    book.remove(order)
    order.side.expired += 1
    end_without_fill(book, order, c.STATUS_EXPIRED, c.OK)


def expire_due(book: Book) -> None:
    """Expire a limited number of due orders at the start of a batch, and record whether more remain."""
    left: i64 = c.EXPIRIES_PER_BATCH
    order = book.due()
    while order is not None and left > 0:
        expire(book, order)
        left -= 1
        order = book.due()
    book.batch.has_overdue_orders = order is not None or book.pending.is_under_way()
    close_rate_windows(book)


def is_overdue(book: Book, order: LiveOrder) -> bool:
    """Return whether an open order is due or has a pending cancel."""
    return order.expiry <= book.now or (book.pending.is_under_way() and book.pending.reason_for(order) != c.OK)


def expire_or_cancel(book: Book, order: LiveOrder) -> None:
    """Expire or cancel an order for which ``is_overdue`` is true."""
    if order.expiry <= book.now:
        expire(book, order)
    else:
        cancel_order(book, order, book.pending.reason_for(order))


def unless_overdue(book: Book, order: LiveOrder | None) -> LiveOrder | None:
    """Return an open order. If it is due or has a pending cancel, remove it and return None."""
    if order is None or not book.batch.has_overdue_orders or not is_overdue(book, order):
        return order
    expire_or_cancel(book, order)
    return None
