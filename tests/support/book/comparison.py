"""Runs the engine and the model side by side, and compares their events and the answers to queries."""

from __future__ import annotations

import pickle
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import fields
from enum import Enum
from itertools import groupby, zip_longest
from math import isclose
from typing import Any

from orderbook import book
from orderbook.book import Command, EventKind, OrderBook, typed
from raftgroup.state_machine import RawEvent
from support.book.event_invariants import Audit, name_of
from support.book.invariants import check_structure
from support.book.market import Context, all_rows, restored
from support.book.market_data import MarketData
from support.book.model.machine import Model
from support.book.model.state import ASSIGNED_IDS, MAX_AMOUNT, Order, Transfer


class Comparison:
    """A second engine, which ``restore`` replaces through a snapshot, must have the same events and hashes.

    No id may be assigned twice, even if ``go_back`` has undone its first use.
    """

    def __init__(self, matches: int = 8192, cancels: int = 4096) -> None:
        self._bounds = (matches, cancels)
        self.engine, self._copy = self._bounded(OrderBook()), self._bounded(OrderBook())
        self.model = Model(matches, cancels)
        self.context = Context()
        self.context.now_ms = 1_000_000
        self.seen: Counter[str] = Counter()
        self.results: list[tuple[Sequence[RawEvent], int]] = []  # the packed events and the state hash after each call
        self._audit, self._market_data = Audit(), MarketData()
        self._was_small = False
        self._assigned: set[tuple[str, int]] = set()  # the pair of a trade or "" for an order, and the id

    def _bounded(self, engine: OrderBook) -> OrderBook:
        engine._book.batch.matches_limit, engine._book.pending.limit = self._bounds
        return engine

    def restore(self) -> None:
        self._copy = self._bounded(restored(self._copy))
        check_structure(self._copy)

    def save(self) -> None:
        self._saved = restored(self.engine), pickle.dumps((self.model, self._audit, self._market_data))

    def go_back(self) -> None:
        """Lose all entries since ``save``. A takeover must follow."""
        engine, others = self._saved
        self.engine, self._copy = self._bounded(restored(engine)), self._bounded(restored(engine))
        self.model, self._audit, self._market_data = pickle.loads(others)

    def take_over(self, counters: tuple[int, ...], predecessors: int) -> None:
        self.context.index += 1
        expected = self.model.taken_over(self.context, counters, predecessors)
        self._compare(lambda engine: engine.taken_over(self.context, counters, predecessors), expected)

    def batch(self, commands: Sequence[Command], *, joined: bool = False) -> None:
        """Apply a batch. If it is ``joined``, it shares the entry of the previous one."""
        self.context.index += not joined
        body = self.engine.encode(commands)
        expected = self.model.apply(self.context, [*map(_named, commands)])
        self._compare(lambda engine: engine.apply(self.context, body, len(commands)), expected, commands)

    def tick(self) -> None:
        self.context.index += 1
        self._compare(lambda engine: engine.tick(self.context), self.model.tick(self.context))

    def close_session(self) -> None:
        self.context.index += 1
        self._compare(lambda engine: engine.session_closed(self.context, True), self.model.session_closed(self.context))

    def _compare(
        self, call: Callable[[OrderBook], Sequence[RawEvent]], expected: list[Any], commands: Sequence[Command] = ()
    ) -> None:
        engine, state = self.engine, self.model.state
        self._was_small = self._was_small or state.room < 2**40
        packed = call(engine)
        events = list(packed)
        self.results.append((packed, engine.state_hash))
        for event, wanted in zip_longest(map(_in_words, events), expected):
            if event != wanted:
                offset = min(each[1] for each in (event, wanted) if each)
                raise AssertionError(f"engine: {event}\nmodel:  {wanted}\ncommand: {commands[offset : offset + 1]}")
        _same("events after a restore", list(call(self._copy)), events)
        _same("hash after a restore", self._copy.state_hash, engine.state_hash)
        _same("deadline", engine.next_deadline(), self.model.next_deadline())
        _same("timeout", engine.next_timeout(), min(state.timers.values(), default=None))
        _same("size", engine.statistics().size, state.size())
        _same("counters", engine.counters(), self.model.counters())
        self._check_ids(events)
        self._audit.check(engine, events)
        self._market_data.follow(events)
        self.seen.update(map(name_of, events))

    def _check_ids(self, events: list[RawEvent]) -> None:
        event: Any
        for event in (typed(raw, (0, 0)) for raw in events if raw[0] in (EventKind.FILL, EventKind.ACCEPTED)):
            if event.kind == EventKind.FILL or event.order_id in ASSIGNED_IDS:
                id = (event.pair, event.trade_id) if event.kind == EventKind.FILL else ("", event.order_id)
                assert id not in self._assigned, f"an id is assigned twice: {event}"
                self._assigned.add(id)

    def compare_queries(self, traders: Iterable[str] = (), ids: Sequence[int | str] = ()) -> None:
        """Compare the pairs, the given traders and all that have state, and their orders with these ids."""
        for engine in (self.engine, self._copy):
            check_structure(engine)
            self._compare_pairs(engine)
            self._compare_references(engine)
            self._compare_lists(engine)
            self._compare_mailboxes(engine)
            for trader in sorted(self.model.state.traders().union(traders)):
                self._compare_orders(engine, trader, ids)
                self._compare_account(engine, trader)

    def _compare_pairs(self, engine: OrderBook) -> None:
        state = self.model.state
        for found, pair in zip(engine.query(book.Pairs()), state.pairs.values(), strict=True):
            values = vars(pair) | {"pair": pair.name}
            _same("pair", found._asdict(), {name: values[name] for name in found._fields})
            top = engine.query(book.TopOfBook(pair.name, 10**6))
            _same("revision of the book", top.revision, pair.revision)
            for side, levels in ("bid", top.bids), ("ask", top.asks):
                queue = [(order.price, order.id, order.shown) for order in state.queue(pair, side)]
                parts = {price: [row[2] for row in rows] for price, rows in groupby(queue, lambda row: row[0])}
                _same("levels", levels, [(price, sum(each), len(each)) for price, each in parts.items()])
                published = self._market_data.orders.items()
                rows = [(price, id, shown) for id, (*where, price, shown) in published if where == [pair.name, side]]
                _same("market data", sorted(rows, key=lambda row: row[0], reverse=side == "bid"), queue)

    def _compare_orders(self, engine: OrderBook, trader: str, ids: Sequence[int | str]) -> None:
        state = self.model.state
        kept = list(state.kept.get(trader, []))
        orders = state.orders_of(trader) + kept[::-1]
        views = engine.query(book.Orders(trader)) + engine.query(book.FinishedOrders(trader))
        _same(f"orders of {trader}", [each.id for each in views], [order.id for order in orders])
        for found, order in zip(views, orders, strict=True):
            _compare_order(found, order)
        by_id = {order.id: order for order in reversed(orders)}
        for id in ids:
            found = engine.query(book.FindOrder(id, trader))
            wanted = state.named(trader, id) if isinstance(id, str) else by_id.get(id)
            if wanted in orders:
                _compare_order(found, wanted)
            else:
                _same(f"order {id} of {trader}", found, wanted and wanted.id)

    def _compare_account(self, engine: OrderBook, trader: str) -> None:
        state = self.model.state
        limits = {name: state.limit_of(trader, name) for name in state.limits[""]}
        flags = {"halted": state.halted, "has_timer": trader in state.timers}
        expected = (
            limits
            | flags
            | {name: getattr(state, name) for name in ("finished_kept", "reference_days", "awaits_resume")}
        )
        _same("limits", engine.query(book.Limits(trader))._asdict(), expected)
        _same("suspension", engine.query(book.FindSuspension(trader)), state.suspended.get(trader))
        _same("revocation", engine.valid_from(trader), state.valid_from.get(trader, 0))
        balances = [
            (asset, decimals, state.free(trader, asset), state.held(trader, asset))
            for asset, decimals in sorted(state.decimals.items())
            if state.owned[trader, asset]
        ]
        account = (trader, balances, state.discounts.get(trader, (0, 0)))
        _same("account", engine.query(book.Balances(trader)), account if state.has_accounts else None)
        requests = [self._withdrawal(each) for each in state.requests if each.legs[0].trader == trader]
        _same(f"withdrawals of {trader}", engine.query(book.Withdrawals(trader)), requests)

    def _compare_lists(self, engine: OrderBook) -> None:
        state = self.model.state
        names = sorted(state.traders())
        traders = [(name, name in state.accounts, name in state.closed, len(state.orders_of(name))) for name in names]
        _same("traders", [row[:4] for row in all_rows(engine, book.Traders(limit=3))], traders)
        discounts = {row.trader: row.discount for row in all_rows(engine, book.Traders()) if any(row.discount)}
        _same("discounts", discounts, state.discounts)
        suspended = all_rows(engine, book.Traders(suspended=True))
        _same("suspensions", [(row.trader, row.suspension) for row in suspended], sorted(state.suspended.items()))
        orders = [order.id for name in names for order in state.orders_of(name)]
        _same("open orders", [row.id for row in all_rows(engine, book.OpenOrders(limit=7))], orders)

    def _compare_mailboxes(self, engine: OrderBook) -> None:
        """The engine may have dropped the oldest items, but only if the memory was ever small."""
        for view, mailbox in zip(engine.query(book.Mailboxes()), self.model.state.mailboxes.values(), strict=True):
            values = vars(mailbox) | {"is_attached": bool(mailbox.owner), "needs_reset": mailbox.needs_reset}
            _same("mailbox", view[:-2], tuple(values[name] for name in view._fields[:-2]))
            assert view.first == min(mailbox.items, default=mailbox.next_out) or self._was_small
            start = max(view.first, view.next_out - 1000)
            page = engine.query(book.MailboxItems(view.trader, view.name, start))
            _same("owner", page.attached_index, mailbox.attached_index)
            _same("numbers", [item.number for item in page.items], [*range(start, mailbox.next_out)])
            for number, time_ms, text, is_admin, event, recovery, *order in page.items:
                wanted = mailbox.items[number]
                found = event and (*event.sequence, [event.kind.name.lower(), wanted.event[2][1], *_values(event)])
                _same(f"item {number} of {view}", (time_ms, text, is_admin, found, recovery, tuple(order)), wanted)

    def _compare_references(self, engine: OrderBook) -> None:
        state = self.model.state
        view = engine.query(book.References())
        limit = state.room // 128 if view.limit or engine is self.engine else 0  # a snapshot does not have it
        _same("references", view, (len(state.references), limit, state.horizon, len(state.requests)))
        requests = list(map(self._withdrawal, state.requests))
        _same("withdrawals", engine.query(book.Withdrawals()), requests)
        for place, sequence in enumerate(state.requests.values(), 1):
            _same("page", engine.query(book.Withdrawals(limit=2, after=sequence)), requests[place : place + 2])
        for reference, known in state.references.items():
            request = self._withdrawal(known) if known in state.requests else None
            expected = [reference, known.type, known.status, known.time_ms, request]
            _same("transfer", list(map(_word, engine.query(book.FindTransfer(reference)))), expected)
        _same("unknown transfer", engine.query(book.FindTransfer("never used")), None)

    def _withdrawal(self, request: Transfer) -> tuple[Any, ...]:
        state, (trader, asset, amount, _) = self.model.state, request.legs[0]
        obstacles = state.awaits_resume, state.is_frozen(trader), state.halted
        return request.reference, trader, asset, amount, request.time_ms, state.requests[request], *obstacles


def _compare_order(found: Any, order: Order) -> None:
    expected = vars(order) | {
        "pair": order.pair.name,
        "price": order.price or None,
        "open": order.reported_open,
        "status": order.status,
        "filled": order.filled,
        "value": min(order.value, MAX_AMOUNT),
        "fee": min(order.fee, MAX_AMOUNT),
        "trigger_price": order.trigger_price or None,
        "revision": order.pair.revision,
        "linked_order_id": order.linked and order.linked.id,
    }
    for name, value in _fields(found).items():
        if name == "average_price":
            average = order.value / order.pair.quote_units / order.filled if order.fills else 0
            assert isclose(value or 0, average) or order.value >= MAX_AMOUNT, f"{found} has the average {average}"
        elif name != "arrival" or not order.is_finished:
            assert _word(value) == expected[name], f"{name} should be {expected[name]} in {found}"


def _same(what: str, found: Any, expected: Any) -> None:
    assert found == expected, f"{what}:\nfound:    {found}\nexpected: {expected}"


def _word(value: Any) -> Any:
    return value.name.lower() if isinstance(value, Enum) else value


def _named(command: Any) -> tuple[str, dict[str, Any]]:
    delivered = {"command": _named(command.command)} if getattr(command, "command", None) else {}
    return type(command).__name__, _plain(command) | delivered


def _plain(value: Any) -> Any:
    if value is None or isinstance(value, int | str | Enum):
        return _word(value)
    if isinstance(value, tuple):
        return list(map(_plain, value))
    return {name: _plain(each) for name, each in _fields(value).items()}


def _fields(value: Any) -> dict[str, Any]:
    """Like ``dataclasses.asdict``, but without its slow copies."""
    return {field.name: getattr(value, field.name) for field in fields(value)}


def _in_words(event: RawEvent) -> list[Any]:
    return [EventKind(event[0]).name.lower(), event[1], *_values(typed(event, (0, 0)))]


def _values(event: Any) -> list[Any]:
    document = _fields(event)
    return [value or 0 if name == "price" else value for name, value in document.items() if name not in _NOT_MODELLED]


_NOT_MODELLED = ("sequence", "message")
