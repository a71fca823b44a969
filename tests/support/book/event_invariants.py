"""Invariants checked from events and queries alone, without a model of matching. The simulator uses them too."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter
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
    TransferStatus,
    TransferType,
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


def names_of(event: RawEvent) -> list[str]:
    """Return the name of an event, and a second one if it defines a later revision of a pair or trades in one."""
    is_later = event[0] in (EventKind.PAIR_DEFINED, EventKind.FILL) and getattr(typed(event, (0, 0)), "revision", 0)
    return [name_of(event), f"{name_of(event)} in a later revision"] if is_later else [name_of(event)]


_DETAILS = {
    EventKind.REJECTED: ("reason", RejectReason),
    EventKind.CANCELLED: ("reason", CancelReason),
    EventKind.REPORT: ("execution", Execution),
}
EVENT_NAMES = {kind.name.lower() for kind in EventKind if kind not in _DETAILS} | {
    f"{kind.name} {code.name}".lower() for kind, (_, codes) in _DETAILS.items() for code in codes
}


class Audit:
    """Follows all events of a book, and checks these invariants:

    - Each pair counts its trades from 1. Only a takeover leaves a gap, and it skips past the trades of all pairs.
    - No payment is executed twice, and each request for a withdrawal is decided at most once, with its own amount.
    - A balance is the sum of its transfers, fills and fees. No part of it is negative.
    - For each asset, all balances together equal deposits minus settled withdrawals.
    - What is held equals what open orders need, plus the open requests.
    """

    def __init__(self) -> None:
        self._trades: Counter[str] = Counter()
        self._trade_floor = 0
        self._payments: set[tuple[str, int]] = set()  # reference and time
        self._requests: dict[str, tuple[str, str, int]] = {}  # trader, asset and amount, by reference
        self._supply: Counter[str] = Counter()
        self._owned: Counter[tuple[str, str]] = Counter()

    def check(self, machine: OrderBook, events: Iterable[RawEvent]) -> None:
        """Check the book after these events."""
        pairs, assets = {pair.pair: pair for pair in machine.query(Pairs())}, machine.query(Assets())
        event: Any
        for _, of_command in groupby(events, itemgetter(0, 1)):
            for place, event in enumerate(typed(raw, (0, 0)) for raw in of_command):
                self._check_trade_id(event)
                if event.kind == EventKind.TRANSFERRED:
                    self._transfer(event, is_first=place == 0)
                elif assets is not None:
                    self._trade(event, pairs)
        if assets is not None:
            assert Counter({asset.asset: asset.supply for asset in assets}) == self._supply
            self._check_balances(machine, pairs)

    def _check_trade_id(self, event: Any) -> None:
        if event.kind == EventKind.FILL:
            self._trades[event.pair] = max(self._trades[event.pair], self._trade_floor) + 1
            assert event.trade_id == self._trades[event.pair], f"wrong trade id: {event}"
        elif event.kind == EventKind.TAKEN_OVER:
            assert event.next_trade_id > max([self._trade_floor, *self._trades.values()]), f"ids go back: {event}"
            self._trade_floor = event.next_trade_id - 1

    def _transfer(self, event: Any, is_first: bool) -> None:
        """``is_first`` is false for the further events of a move."""
        payment, content = (event.reference, event.transfer_ms), (event.trader, event.asset, event.amount)
        if event.type == TransferType.WITHDRAWAL and event.status != TransferStatus.HELD:
            assert self._requests.pop(event.reference, None) == content, f"no such request is open: {event}"
        elif is_first:
            assert payment not in self._payments and event.reference not in self._requests, f"executed twice: {event}"
            self._payments.add(payment)
        if event.status == TransferStatus.HELD:
            self._requests[event.reference] = content
        elif event.status == TransferStatus.SETTLED:
            change = event.amount if event.is_credit else -event.amount
            self._owned[event.trader, event.asset] += change
            if event.type != TransferType.MOVE:
                self._supply[event.asset] += change
        assert event.free + event.held == self._owned[event.trader, event.asset], f"wrong balance: {event}"
        assert min(event.free, event.held) >= 0, f"negative balance: {event}"

    def _trade(self, event: Any, pairs: dict[str, Any]) -> None:
        if event.kind == EventKind.FILL:
            pair, (base, quote) = pairs[event.pair], event.pair.split("/")
            self._move(event.ask_trader, event.bid_trader, base, event.quantity * pair.base_units)
            self._move(event.bid_trader, event.ask_trader, quote, event.quantity * event.price * pair.quote_units)
        elif event.kind == EventKind.REPORT:
            self._move(event.trader, FEE_ACCOUNT, event.pair.split("/")[event.side == Side.ASK], event.last_fee)

    def _move(self, sender: str, receiver: str, asset: str, units: int) -> None:
        self._owned[sender, asset] -= units
        self._owned[receiver, asset] += units

    def _check_balances(self, machine: OrderBook, pairs: dict[str, Any]) -> None:
        owned: Counter[tuple[str, str]] = Counter()
        for trader in sorted({trader for trader, _ in self._owned}):
            held: Counter[str] = Counter()
            for balance in machine.query(Balances(trader)).balances:
                assert min(balance.free, balance.held) >= 0, f"{trader} has {balance}"
                owned[trader, balance.asset], held[balance.asset] = balance.free + balance.held, balance.held
            needed = _needed(machine.query(Orders(trader)), pairs)
            for owner, asset, amount in self._requests.values():
                needed[asset] += amount * (owner == trader)
            assert held == needed, f"{trader} holds {held}, and needs {needed}"
        assert owned == self._owned, "the balances differ from the sum of their events"
        for asset, supply in self._supply.items():
            assert supply == sum(units for (_, each), units in owned.items() if each == asset), (
                f"{asset} is not conserved"
            )


def _needed(orders: list[Any], pairs: dict[str, Any]) -> Counter[str]:
    """Return the needs by asset."""
    needs: Counter[str] = Counter()
    by_ids: dict[tuple[int, int | None], int] = {}
    for order in orders:
        pair = pairs[order.pair]
        if order.side == Side.ASK:
            need = order.open * pair.base_units
        elif order.funds:
            need = order.funds - order.value
        else:
            need = order.open * (order.price or 0) * pair.quote_units
        shared = by_ids.get((order.linked_order_id, order.id), 0)
        needs[order.pair.split("/")[order.side == Side.BID]] += max(0, need - shared)
        if order.status == OrderStatus.WAITING:  # a stop arrives before its limit order
            by_ids[order.id, order.linked_order_id] = need
    return needs
