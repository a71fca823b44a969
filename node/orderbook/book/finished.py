"""Keep finished orders for queries, and reserve their client order ids for retries.

A finished order is *kept* in a list of its trader. If it has a client order id, it is also *reserved* for two minutes,
in one queue for all traders. The id becomes free when the order has left both.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.orders import Details, LiveOrder, Trader
from orderbook.book.state import Book
from orderbook.book.state_hash import HASH_MASK, mix_integers

_DROPS: Final = 2  # for each new order; more than one, so that a lowered limit is reached
_RESERVED_BYTES: Final = c.ORDER_BYTES + c.DETAILS_BYTES


def remember(book: Book, order: LiveOrder) -> None:
    """Store an order that has just finished, and drop older ones that exceed the limits."""
    order.session = None
    keep(book, order)
    details = order.details
    if details is not None and details.client_order_id:
        reserve(book, order, book.elapsed + c.RESERVED_MS)
    trader = order.trader
    left: i64 = _DROPS
    while left > 0 and trader.finished > book.finished_kept:
        _drop_oldest(book, trader)
        left -= 1
    left = _DROPS
    while left > 0 and book.finished * c.ROOM_PER_FINISHED > book.room:
        _drop_in_turn(book)
        left -= 1


def keep(book: Book, order: LiveOrder) -> None:
    """Append an order to the finished orders of its trader."""
    trader = order.trader
    last = trader.last_finished
    if last is None:
        trader.first_finished = order
        book.register(trader)
        book.keepers.append(trader)
    else:
        last.trader_next = order
    trader.last_finished = order
    trader.finished += 1
    book.finished += 1
    order.is_kept = True
    order.contribution = order.mixed_when_finished()
    book.finished_hash = (book.finished_hash + order.contribution) & HASH_MASK


def _drop_oldest(book: Book, trader: Trader) -> None:
    order = trader.first_finished
    assert order is not None
    trader.first_finished = order.trader_next
    order.trader_next = None
    trader.finished -= 1
    book.finished -= 1
    order.is_kept = False
    book.finished_hash = (book.finished_hash - order.contribution) & HASH_MASK
    details = order.details
    if details is not None and details.client_order_id and details.reserved_until == 0:
        _free_id(trader, details)


def _drop_in_turn(book: Book) -> None:
    trader = book.keepers.popleft()
    _drop_oldest(book, trader)
    if trader.finished:
        book.keepers.append(trader)
    else:
        trader.last_finished = None
        book.forget_idle(trader)


def can_reserve(book: Book, trader: Trader) -> bool:
    """Return whether a trader may use another client order id."""
    most = book.room // c.ROOM_PER_RESERVED
    return len(book.reserved) < most and trader.reserved < most // 4


def reserve(book: Book, order: LiveOrder, until: i64) -> None:
    book.details_of(order).reserved_until = until
    book.reserved.append(order)
    order.trader.reserved += 1
    book.size += _RESERVED_BYTES
    book.finished_hash = (book.finished_hash + mix_integers([order.mixed_when_finished(), until])) & HASH_MASK


def end_reservations(book: Book, most: i64) -> None:
    """End up to ``most`` reservations that are due."""
    while most > 0 and book.reserved:
        order = book.reserved[0]
        details = book.details_of(order)
        until = details.reserved_until
        if until > book.elapsed:
            return
        most -= 1
        details.reserved_until = 0
        book.reserved.popleft()
        order.trader.reserved -= 1
        book.size -= _RESERVED_BYTES
        book.finished_hash = (book.finished_hash - mix_integers([order.mixed_when_finished(), until])) & HASH_MASK
        if not order.is_kept:
            _free_id(order.trader, details)
            book.forget_idle(order.trader)


def _free_id(trader: Trader, details: Details) -> None:
    del trader.by_client_id[details.client_order_id]
    if not trader.by_client_id:
        trader.by_client_id.clear()  # deleting keys does not free the table


def kept_orders(trader: Trader) -> list[LiveOrder]:
    """Return the kept orders of a trader, oldest first."""
    orders: list[LiveOrder] = []
    order = trader.first_finished
    while order is not None:
        orders.append(order)
        order = order.trader_next
    return orders


def find_kept(traders: list[Trader], number: i64) -> LiveOrder | None:
    """Return the last kept order with this id among those of the traders."""
    found: LiveOrder | None = None
    for trader in traders:
        for order in kept_orders(trader):
            if order.number == number and (found is None or found.trader is trader or found.updated < order.updated):
                found = order
    return found
