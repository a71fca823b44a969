"""Answer the queries for the traders and the open orders of the whole venue, one ``Page`` at a time.

Both lists are sorted by the name of the trader. A cursor is a position in this order, so it is valid on every node, and
after its trader or order has gone. The pages together have each row that existed all the time. An order that gets a new
arrival number meanwhile, for example through an amend, can appear a second time.

A page examines about ``STEPS`` traders, balances and orders. It can therefore be short or empty although more follows.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import takewhile
from typing import Any, NamedTuple

from orderbook.book.messages.queries import ORDER_CURSOR, OpenOrders, Page, Traders, TraderView, checked_limit
from orderbook.book.reads.queries import balances_of, discount_of, state_of
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder, TraderState

STEPS = 4000
_SORTED_PER_PAGE = 1000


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
