"""Answer the queries for the traders and the open orders of the whole venue, one ``Page`` at a time.

Both lists are sorted by the name of the trader. A cursor is a position in this order, so it is valid on every node, and
after its trader or order has gone. The pages together have each row that existed all the time. An order that gets a new
arrival number meanwhile, for example through an amend, can appear a second time.

A page examines about ``STEPS`` traders, balances and orders. It can therefore be short or empty although more follows.

``scan_orders`` bounds the search for the orders of one trader in the same way.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import takewhile
from typing import Any, NamedTuple

from orderbook.book.messages.order_state import OrderState
from orderbook.book.messages.queries import (
    ORDER_CURSOR,
    OpenOrders,
    OrderScan,
    Page,
    Traders,
    TraderView,
    checked_limit,
)
from orderbook.book.reads.queries import balances_of, discount_of, state_of
from orderbook.book.snapshots.order_rows import to_row
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder, TraderState

STEPS = 4000
_SORTED_PER_PAGE = 1000
_STEPS_PER_STATE = 30  # creating an OrderState takes as long as examining this many orders


class _Position(NamedTuple):
    """The orders of a trader up to ``arrival`` are done. ``id`` is one of these, from which the search continues."""

    id: int
    arrival: int
    trader: str

    def __str__(self) -> str:
        return f"{self.id},{self.arrival},{self.trader}"


def page_of(book: Book, query: Traders | OpenOrders) -> Page:
    """Answer a query. Raises ValueError if its limit or cursor is invalid."""
    limit = checked_limit(query.limit)
    if isinstance(query, Traders) and query.suspended:
        return _traders(book, book.directory.suspended, query, limit)
    if not book.directory.catch_up(_SORTED_PER_PAGE):
        return Page([], query.after)
    if isinstance(query, Traders):
        return _traders(book, book.directory.names, query, limit)
    return _open_orders(book, query, limit)


def _from(book: Book, names: Any, first: str, prefix: str) -> Iterator[TraderState]:
    following: Iterable[str] = names.irange(max(first, prefix))
    return (book.traders[name] for name in takewhile(lambda name: name.startswith(prefix), following))


def _traders(book: Book, names: Any, query: Traders, limit: int) -> Page:
    assets, wanted = list(book.ledger.assets.values()), book.ledger.assets.get(query.asset or "")
    rows: list[TraderView] = []
    steps, last = 0, query.after
    for trader in _from(book, names, query.after + "\0", query.prefix):
        if len(rows) == limit or steps >= STEPS:
            return Page(rows, last)
        steps, last = steps + 1, trader.name
        if query.asset is None or (wanted is not None and any(trader.balance(wanted.index))):
            steps += int(trader.count_assets())
            state = (trader.has_account, trader.is_closed, trader.open_orders)
            suspension = book.suspensions.by_trader.get(trader.name)
            rows.append(TraderView(trader.name, *state, suspension, balances_of(trader, assets), discount_of(trader)))
    return Page(rows, None)


def _open_orders(book: Book, query: OpenOrders, limit: int) -> Page:
    start = _read_position(query.after)
    rows: list[Any] = []
    steps = 0
    for trader in _from(book, book.directory.names, start.trader, query.prefix):
        id, arrival = (start.id, start.arrival) if trader.name == start.trader else (0, 0)
        order = _following(book, trader, id, arrival) if id else trader.first
        while len(rows) < limit and steps < STEPS and order is not None:
            if order.arrival > arrival and query.pair in (None, order.side.pair.name):
                rows.append(state_of(order))
            id, arrival, order = order.number, max(arrival, order.arrival), order.trader_next
            steps += 1
        if order is not None or steps >= STEPS:
            return Page(rows, str(_Position(id, arrival, trader.name)))
        steps += 1
    return Page(rows, None)


def scan_orders(book: Book, scan: OrderScan) -> list[OrderState[int]] | OrderScan:
    """Continue a search for up to ``STEPS``. Return the answer, or the scan for the next step."""
    query, steps = scan.orders, 0
    trader, limit = book.trader_named(query.trader), checked_limit(query.limit)
    names = {trader.name: 0}  # for ``to_row``
    found = [  # an order that was moved has a new arrival number, and the search reaches it again
        (order, state, row)
        for state, row in scan.found
        if (order := book.orders.get(state.id)) is not None and order.arrival == state.arrival
    ]
    id, arrival = scan.position or query.after or (0, 0)
    order = _following(book, trader, id, arrival) if id else trader.first
    while order is not None and len(found) < limit:
        if steps >= STEPS:
            return OrderScan(query, tuple([each[1:] for each in found]), (id, arrival))
        if order.arrival > arrival:
            arrival = order.arrival
            if query.pair is None or query.pair == order.side.pair.name:
                found.append((order, state_of(order), to_row(order, names)))
                steps += _STEPS_PER_STATE
        id, order, steps = order.number, order.trader_next, steps + 1
    return [state if row == to_row(order, names) else state_of(order) for order, state, row in found]


def _following(book: Book, trader: TraderState, id: int, arrival: int) -> LiveOrder | None:
    """Return the order after the one of a position. If that has gone or moved, return the trader's first one."""
    known = book.orders.get(id)
    if known is not None and known.trader is trader and known.arrival <= arrival:
        return known.trader_next
    return trader.first


def _read_position(cursor: str) -> _Position:
    if cursor and not re.match(ORDER_CURSOR, cursor):
        raise ValueError(f"after must be the next of an earlier page, not {cursor!r:.80}")
    id, arrival, trader = (cursor or "0,0,").split(",", 2)
    return _Position(int(id), int(arrival), trader)
