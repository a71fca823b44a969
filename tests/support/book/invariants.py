"""Invariants of a book after every entry, checked on its structure and against a ledger of its events."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from orderbook.book import BrokenInvariants, EventKind, OrderBook, OrderStatus, Pairs, Side, TopOfBook, typed
from orderbook.book.messages.constants import (
    BALANCE_BYTES,
    DETAILS_BYTES,
    EXPIRY_BYTES,
    ITEM_BYTES,
    LEVEL_BYTES,
    NEVER,
    ORDER_BYTES,
    RESERVED_BYTES,
    SUSPENSION_BYTES,
    TRADER_BYTES,
)
from orderbook.book.messages.enums import Execution
from orderbook.book.messages.levels import LevelBook
from orderbook.book.messages.raw_events import public
from orderbook.book.rules.finished import kept_orders
from orderbook.book.state.state_hash import HASH_MASK
from raftgroup.state_machine import RawEvent


def check_structure(machine: OrderBook) -> None:
    book = machine._book
    found: list[Any] = []
    for pair in book.pairs.values():
        for side in (pair.bids, pair.asks):
            found += _check_side(side, [order for order in book.unfinished.values() if order.side is side])
        if pair.bids.best is not None and pair.asks.best is not None:
            assert pair.bids.best.price < pair.asks.best.price, "the book is crossed"
    index = book.orders.by_arrival()
    found += _check_stops(book, index)
    assert {order.number: order.arrival for order in found} == {order.number: order.arrival for order in index}
    assert len(book.orders) == len(index) == len({order.arrival for order in index})
    assert book.orders_hash == sum(order.state_hash() for order in found) & HASH_MASK, "the hash matches the orders"
    _check_traders(book)
    assert {name for name, trader in book.traders.items() if trader.is_suspended} == set(book.suspensions.by_trader)
    _check_sessions(book)
    _check_expiries(book)
    _check_size(book)
    _check_finished(book, index)
    _check_mailboxes(book)
    assert machine.query(BrokenInvariants()) == []


def _check_mailboxes(book: Any) -> None:
    mailboxes = book.mailboxes.by_key.values()
    for each in mailboxes:
        for queue in each.sent_queue, each.unsent_queue:
            assert queue.size == sum(len(item) + ITEM_BYTES for item in queue.items)
        assert each.first_unsent == max(each.first, each.sent + 1)
        assert 1 <= each.first <= each.next_out > each.sent
    assert (book.mailboxes.size, book.has_mailboxes) == (sum(each.size for each in mailboxes), bool(mailboxes))
    flagged = {name for name, trader in book.traders.items() if trader.has_mailbox}
    assert flagged == {each.trader for each in mailboxes if each.with_reports}
    assert not book.events.copies


def _check_stops(book: Any, index: list[Any]) -> list[Any]:
    waiting = [order for order in index if order.status == OrderStatus.WAITING.code]
    assert len(waiting) == sum(trader.stops for trader in book.traders.values())
    for name, pair in book.pairs.items():
        assert pair.stops.count == sum(order.side.pair is pair for order in waiting)
        assert (name in book.busy) == (name in book.unfinished or pair.stops.has_triggered())
    return waiting


def _check_finished(book: Any, index: list[Any]) -> None:
    kept = [order for trader in book.kept.traders for order in kept_orders(book, trader)]
    assert len(kept) == book.kept.count == sum(trader.finished for trader in book.traders.values())
    names = {
        (order.trader.name, name): order
        for order in (*kept, *index)
        if order.details
        for name in (order.details.client_order_id, order.details.client_list_id)
        if name
    }
    assert names == {(one.name, id): order for one in book.traders.values() for id, order in one.by_client_id.items()}


def _check_side(side: Any, unfinished: list[Any]) -> list[Any]:
    found: list[Any] = list(unfinished)
    levels = list(side.levels.best_first())
    prices = [level.price for level in levels]
    assert prices == sorted(prices, reverse=side.is_bid), "levels are sorted by price"
    assert side.best is (levels[0] if levels else None)
    for level in levels:
        queue = _walk(level, "previous", "next")
        assert queue, "a level is empty"
        assert level.total == sum(order.open for order in queue) > 0
        assert level.count == len(queue)
        assert all(order.level is level and order.side is side and order.price == level.price for order in queue)
        assert all(0 < order.open <= order.quantity for order in queue)
        arrivals = [order.arrival for order in queue]
        assert arrivals == sorted(arrivals), "a queue is sorted by arrival"
        found += queue
    assert len(side.levels) == len(levels)
    assert all(side.levels.get(level.price) is level for level in levels)
    assert side.open_orders == len(found)
    assert side.volume == sum(order.open for order in found)
    return found


def _check_traders(book: Any) -> None:
    held = 0
    for name, trader in book.traders.items():
        orders = _walk(trader, "trader_previous", "trader_next")
        assert trader.name == name
        assert trader.is_registered
        assert trader.open_orders == len(orders)
        assert not trader.is_idle(), "an idle trader is still registered"
        assert [order.arrival for order in orders] == sorted(order.arrival for order in orders)
        assert all(order.trader is trader for order in orders)
        held += len(orders)
    assert held == len(book.orders)


def _check_sessions(book: Any) -> None:
    held = 0
    for id, session in book.sessions.items():
        orders = _walk(session, "session_previous", "session_next")
        assert session.id == id
        assert orders, "a session has no orders"
        assert all(order.session is session for order in orders)
        held += len(orders)
    assert held == sum(order.session is not None for order in book.orders.by_arrival())


def _check_expiries(book: Any) -> None:
    waiting = sorted((order.expiry, order.arrival) for order in book.orders.by_arrival() if order.expiry != NEVER)
    assert [(expiry, arrival) for expiry, arrival, _ in book.expiries] == waiting
    if not book.pending.is_under_way() and not book.busy:
        assert book.next_deadline() == (waiting[0][0] if waiting else None)


def _check_size(book: Any) -> None:
    levels = sum(len(side.levels) for pair in book.pairs.values() for side in (pair.bids, pair.asks))
    orders = book.orders.by_arrival()
    assert book.size == (
        len(orders) * ORDER_BYTES
        + sum(order.expiry != NEVER for order in orders) * EXPIRY_BYTES
        + (levels + len(book.unfinished)) * LEVEL_BYTES
        + len(book.traders) * TRADER_BYTES
        + len(book.suspensions.by_trader) * SUSPENSION_BYTES
        + sum(order.details is not None for order in orders) * DETAILS_BYTES
        + book.reserved.count * RESERVED_BYTES
        + sum(trader.count_assets() for trader in book.traders.values()) * BALANCE_BYTES
    )


def _walk(holder: Any, previous: str, following: str) -> list[Any]:
    orders: list[Any] = []
    order = holder.first
    while order is not None:
        assert getattr(order, previous) is (orders[-1] if orders else None)
        orders.append(order)
        order = getattr(order, following)
    assert holder.last is (orders[-1] if orders else None)
    return orders


class Ledger:
    """The open quantity of each order, and the price levels, computed from events only."""

    def __init__(self) -> None:
        self.levels = LevelBook()
        self.open: dict[int, int] = {}

    def follow(self, events: Iterable[RawEvent]) -> None:
        for event in events:
            if seen := public(event):
                self.levels.follow(seen)
            named: Any = typed(event, (0, 0))
            kind = event[0]
            if kind == EventKind.ACCEPTED:
                self.open[named.order_id] = named.quantity
            elif kind == EventKind.FILL:
                self.open[named.bid_order_id] -= named.quantity
                self.open[named.ask_order_id] -= named.quantity
            elif kind in (EventKind.CANCELLED, EventKind.EXPIRED):
                self.open[named.order_id] -= named.quantity
            elif kind == EventKind.AMENDED:
                change = named.quantity - named.old_quantity
                assert change == named.open - named.old_open
                self.open[named.order_id] += change
            elif kind == EventKind.REPORT and named.execution not in (Execution.DUPLICATE, Execution.STATUS):
                assert named.display or named.funds or named.open == self.open[named.order_id]
                self.open[named.order_id] = named.open

    def check(self, machine: OrderBook) -> None:
        actual = {order.number: order.reported()[1] for order in machine._book.orders.by_arrival()}
        self.open = {id: open for id, open in self.open.items() if open or id in actual}
        assert self.open == actual
        for pair in machine.query(Pairs()):
            book = machine.query(TopOfBook(pair.pair, 1_000_000))
            assert self.levels.side(pair.pair, Side.BID) == book.bids
            assert self.levels.side(pair.pair, Side.ASK) == book.asks
