"""Laws that are checked from events and queries alone, without a model of matching. The simulator uses them too."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Any

from orderbook.book import (
    FEE_ACCOUNT,
    Assets,
    Balances,
    CancelReason,
    EventKind,
    Execution,
    OrderBook,
    Orders,
    OrderStatus,
    Pairs,
    RejectReason,
    Side,
    typed,
)
from raftgroup.state_machine import RawEvent


def name_of(event: RawEvent) -> str:
    """Return the kind of an event, with its reason or execution if it has one."""
    kind = EventKind(event[0])
    if kind not in _DETAILS:
        return kind.name.lower()
    field, _ = _DETAILS[kind]
    return f"{kind.name} {getattr(typed(event, (0, 0)), field)}".lower()


_DETAILS = {
    EventKind.REJECTED: ("reason", RejectReason),
    EventKind.CANCELLED: ("reason", CancelReason),
    EventKind.REPORT: ("execution", Execution),
}
EVENT_NAMES = {kind.name.lower() for kind in EventKind if kind not in _DETAILS} | {
    f"{kind.name} {code.name}".lower() for kind, (_, codes) in _DETAILS.items() for code in codes
}


class Audit:
    """Follows all events of a book, and checks these laws:

    - Each pair counts its trades from 1, and each account its transfers, without gaps or repeats.
    - A balance is the sum of its transfers, fills and fees. No part of it is negative.
    - For each asset, all balances together equal deposits minus withdrawals.
    - What is held equals what open orders need.
    """

    def __init__(self) -> None:
        self._trades: Counter[str] = Counter()
        self._transfers: Counter[str] = Counter()
        self._supply: Counter[str] = Counter()
        self._owned: Counter[tuple[str, str]] = Counter()

    def check(self, machine: OrderBook, events: Iterable[RawEvent]) -> None:
        """Check the book after these events."""
        pairs, assets = {pair.pair: pair for pair in machine.query(Pairs())}, machine.query(Assets())
        event: Any
        for event in (typed(raw, (0, 0)) for raw in events):
            if event.kind == EventKind.FILL:
                self._trades[event.pair] += 1
                assert event.trade_id == self._trades[event.pair], f"wrong trade id: {event}"
            if assets is not None:
                self._book(event, pairs)
        if assets is not None:
            assert Counter({asset.asset: asset.supply for asset in assets}) == self._supply
            self._check_balances(machine, pairs)

    def _book(self, event: Any, pairs: dict[str, Any]) -> None:
        if event.kind == EventKind.TRANSFERRED and event.is_new:
            self._transfers[event.trader] += 1
            assert event.number == self._transfers[event.trader], f"wrong transfer number: {event}"
            amount = event.amount if event.is_deposit else -event.amount
            self._supply[event.asset] += amount
            self._owned[event.trader, event.asset] += amount
        elif event.kind == EventKind.FILL:
            pair, (base, quote) = pairs[event.pair], event.pair.split("/")
            self._move(event.ask_trader, event.bid_trader, base, event.quantity * pair.base_units)
            self._move(event.bid_trader, event.ask_trader, quote, event.quantity * event.price * pair.quote_units)
        elif event.kind == EventKind.REPORT:
            self._move(event.trader, FEE_ACCOUNT, event.pair.split("/")[event.side == Side.ASK], event.last_fee)

    def _move(self, sender: str, receiver: str, asset: str, units: int) -> None:
        self._owned[sender, asset] -= units
        self._owned[receiver, asset] += units

    def _check_balances(self, machine: OrderBook, pairs: dict[str, Any]) -> None:
        """Compare each balance with its events. Moves add up to 0, so this also checks the sum of an asset."""
        owned: Counter[tuple[str, str]] = Counter()
        for trader in sorted({trader for trader, _ in self._owned}):
            held: Counter[str] = Counter()
            for balance in machine.query(Balances(trader)).balances:
                assert min(balance.free, balance.held) >= 0, f"{trader} has {balance}"
                owned[trader, balance.asset], held[balance.asset] = balance.free + balance.held, balance.held
            needed, is_exact = _needed(machine.query(Orders(trader)), pairs)
            assert held == needed if is_exact else held > needed, f"{trader} holds {held}, and needs {needed}"
        assert owned == self._owned, "the balances differ from the sum of their events"


def _needed(orders: list[Any], pairs: dict[str, Any]) -> tuple[Counter[str], bool]:
    """Return the needs by asset, and whether they are complete. No query has the limit of an unfinished market bid."""
    needs: Counter[str] = Counter()
    by_ids: dict[tuple[int, int | None], int] = {}
    is_exact = True
    for order in orders:
        pair = pairs[order.pair]
        if order.side == Side.ASK:
            need = order.open * pair.base_units
        elif order.funds:
            need = order.funds - order.value
        elif order.price or order.status == OrderStatus.WAITING:
            need = order.open * (order.price or order.worst_price) * pair.quote_units
        else:
            need, is_exact = 0, False
        shared = by_ids.get((order.linked_order_id, order.id), 0)
        needs[order.pair.split("/")[order.side == Side.BID]] += max(0, need - shared)
        if order.status == OrderStatus.WAITING:  # a stop arrives before its limit order
            by_ids[order.id, order.linked_order_id] = need
    return needs, is_exact
