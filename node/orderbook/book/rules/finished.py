"""Keep finished orders for queries, and reserve their client order ids for retries.

The last finished orders of each trader are *kept*: plain ones in the ``order_table``, and the others as objects in a
list of the trader. An order with a client order id is also *reserved* for two minutes; see ``reservations``.
The id becomes free when the order is neither.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.state.book import Book
from orderbook.book.state.orders import Details, LiveOrder, TraderState
from orderbook.book.state.state_hash import HASH_MASK

_DROPS: Final = 2  # for each new order; more than one, so that a lowered limit is reached


def remember(book: Book, order: LiveOrder) -> None:
    """Store an order that has just finished, and drop older ones that exceed the limits."""
    book.kept.checksum = (book.kept.checksum + order.hash_when_finished()) & HASH_MASK
    keep(book, order)
    details = order.details
    if details is not None:
        _reserve_ids(book, order, details)
    trader = order.trader
    left: i64 = _DROPS
    while left > 0 and trader.finished > book.kept.most_of_one:
        _drop_oldest(book, trader)
        left -= 1
    left = _DROPS
    while left > 0 and book.kept.count * c.CAPACITY_PER_FINISHED > book.capacity:
        _drop_in_turn(book, trader)
        left -= 1


def keep(book: Book, order: LiveOrder) -> None:
    """Append an order to the finished orders of its trader."""
    trader = order.trader
    if trader.finished == 0:
        book.register(trader)
        book.kept.traders.append(trader)
    trader.finished += 1
    book.kept.count += 1
    details = order.details
    if details is None or not details.has_terms():
        book.kept.table.add(order, trader.dropped + trader.finished, book.kept.count)
        return
    details.serial = trader.dropped + trader.finished
    order.session = None
    if trader.last_finished is None:
        trader.first_finished = order
    else:
        trader.last_finished.trader_next = order
    trader.last_finished = order


def _drop_oldest(book: Book, trader: TraderState) -> None:
    trader.dropped += 1
    trader.finished -= 1
    book.kept.count -= 1
    if trader.first_finished is not None:
        _unlink_if_dropped(trader, trader.first_finished, book.details_of(trader.first_finished))


def _unlink_if_dropped(trader: TraderState, first: LiveOrder, details: Details) -> None:
    if details.serial > trader.dropped:
        return
    trader.first_finished = first.trader_next
    if trader.first_finished is None:
        trader.last_finished = None
    first.trader_next = None
    if details.client_order_id:
        _free_id(first, details.client_order_id)
    if details.client_list_id:
        _free_id(first, details.client_list_id)


def _drop_in_turn(book: Book, newest: TraderState) -> None:
    """Drop an order of the trader whose turn it is, or of ``newest`` if that keeps more."""
    trader = book.kept.traders.popleft()
    _drop_oldest(book, newest if newest.finished > trader.finished else trader)
    if trader.finished:
        book.kept.traders.append(trader)
    else:
        book.forget_idle(trader)


def _reserve_ids(book: Book, order: LiveOrder, details: Details) -> None:
    trader, until = order.trader, book.elapsed + c.RESERVED_MS
    if details.client_order_id:
        reserve(book, trader, details.digest, order.number, until)
    if details.client_list_id:
        order.claim(details.client_list_id)
        reserve(book, trader, trader.digest_of(details.client_list_id), order.number, until)


def reserve(book: Book, trader: TraderState, digest: tuple[i64, i64], order_id: i64, until: i64) -> None:
    book.reserved.add(trader, digest, order_id, until)
    book.size += c.RESERVED_BYTES


def end_reservations(book: Book, most: i64) -> None:
    """End up to ``most`` reservations that are due."""
    while most > 0:
        trader = book.reserved.end_oldest(book.elapsed)
        if trader is None:
            return
        most -= 1
        book.size -= c.RESERVED_BYTES
        book.forget_idle(trader)


def replace_id(book: Book, order: LiveOrder, details: Details, name: str) -> None:
    """Give an open order another client order id, and reserve the old one. The caller must update the order's hash."""
    reserve(book, order.trader, details.digest, order.number, book.elapsed + c.RESERVED_MS)
    _free_id(order, details.client_order_id)
    details.client_order_id, details.digest = name, order.trader.digest_of(name)
    order.seal()


def _free_id(order: LiveOrder, name: str) -> None:
    by_client_id = order.trader.by_client_id
    if by_client_id.get(name) is order:  # otherwise a later order has it
        del by_client_id[name]
        if not by_client_id:
            by_client_id.clear()  # deleting keys does not free the table


def kept_objects(trader: TraderState) -> list[LiveOrder]:
    """Return those kept orders of a trader that are not in the table, oldest first."""
    orders: list[LiveOrder] = []
    order = trader.first_finished
    while order is not None:
        orders.append(order)
        order = order.trader_next
    return orders


def kept_orders(book: Book, trader: TraderState) -> list[LiveOrder]:
    """Return the kept orders of a trader, oldest first."""
    orders = _by_serial(book, trader, 0)
    return [orders[serial] for serial in sorted(orders)]


def find_kept(book: Book, traders: list[TraderState], number: i64) -> LiveOrder | None:
    """Return the last kept order with this id among those of the traders."""
    found: LiveOrder | None = None
    for trader in traders:
        orders = _by_serial(book, trader, number)
        if orders and (found is None or found.updated < orders[max(orders)].updated):
            found = orders[max(orders)]
    return found


def _by_serial(book: Book, trader: TraderState, number: i64) -> dict[int, LiveOrder]:
    """Return the kept orders of a trader. Unless ``number`` is 0, return only those with that id."""
    objects = kept_objects(trader)
    orders = book.kept.table.orders_of(trader, trader.finished - len(objects), book.pairs_by_index, number)
    for order in objects:
        if number in (0, order.number):
            orders[book.details_of(order).serial] = order
    return orders
