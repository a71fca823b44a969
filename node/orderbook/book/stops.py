"""The waiting stops of a pair, and the order in which triggered ones start: by fill, then by arrival.

One fill can trigger all stops of a pair, and moving them to a queue would be unbounded work. So they stay where they
are, and the *fill* is queued. ``next_triggered`` finds the oldest stop that the first queued fill triggers, in
logarithmic time. No later stop can be mistaken for a triggered one, because a pair with triggered stops accepts no
orders.

Trailing stops are few. Each change of the price visits all of them.
"""

from __future__ import annotations

from collections import deque
from typing import Final, final

from mypy_extensions import i64

from orderbook.book.constants import NEVER
from orderbook.book.minimum_tree import MinimumTree
from orderbook.book.orders import LiveOrder, Trader, Trigger
from orderbook.book.state_hash import mix_integers

_FEW_SLOTS: Final = 16


@final
class Stops:
    """Each stop has a slot, in the order of arrival. Removed stops leave gaps, which ``_compact`` closes."""

    __slots__ = (
        "_falling", "_fired", "_head", "_rising", "_slots", "_trailing", "count", "fills", "highest", "lowest",
    )  # fmt: skip

    def __init__(self) -> None:
        self.count: i64 = 0
        self.fills: Final[deque[tuple[int, int]]] = deque()  # (trade id, price) of fills that triggered fixed stops
        self.lowest: i64 = NEVER  # of the prices since ``fills`` was empty
        self.highest: i64 = 0
        self._slots: list[LiveOrder | None] = []
        self._head: i64 = 0  # all slots before it are empty
        self._rising = MinimumTree(_FEW_SLOTS)  # fixed trigger prices that a rising price reaches
        self._falling = MinimumTree(_FEW_SLOTS)  # the other ones, negated
        self._trailing: Final[list[Trigger]] = []  # by arrival
        self._fired: Final[list[Trigger]] = []  # those of them that are triggered, in the order in which they start

    def add(self, order: LiveOrder) -> None:
        if len(self._slots) == self._rising.size:
            self._compact()
        self.count += 1
        trigger = self._place(order)
        if trigger.is_trailing():
            self._trailing.append(trigger)
        if trigger.fired_by:  # from a snapshot
            self._fired.insert(sum(other.fired_by <= trigger.fired_by for other in self._fired), trigger)

    def remove(self, order: LiveOrder) -> None:
        trigger = _trigger_of(order)
        self.count -= 1
        self._slots[trigger.slot] = None
        if trigger.is_trailing():
            self._trailing.remove(trigger)
            if trigger.fired_by:
                self._fired.remove(trigger)
        else:
            (self._rising if trigger.on_rise else self._falling).set(trigger.slot, NEVER)
        if self.highest and self._first_reached(self.lowest, self.highest) == NEVER:
            self.fills.clear()
            self.lowest, self.highest = NEVER, 0
        if len(self._slots) > 8 * self.count + _FEW_SLOTS:
            self._compact()

    def oldest(self) -> LiveOrder | None:
        if self.count == 0:
            return None
        while self._slots[self._head] is None:
            self._head += 1
        return self._slots[self._head]

    def count_trailing(self, trader: Trader) -> tuple[i64, i64]:
        """Return the number of all trailing stops, and of those of one trader."""
        own: i64 = 0
        for trigger in self._trailing:
            order = self._slots[trigger.slot]
            if order is not None and order.trader is trader:
                own += 1
        return len(self._trailing), own

    def observe(self, trade_id: i64, price: i64) -> None:
        """Trigger and move stops after a fill that changed the last price."""
        if (price < self.lowest or price > self.highest) and self._first_reached(price, price) != NEVER:
            self.fills.append((trade_id, price))
            self.lowest, self.highest = min(self.lowest, price), max(self.highest, price)
        for trigger in self._trailing:
            if trigger.fired_by:
                continue
            if trigger.is_reached(price, price):
                trigger.fired_by = trade_id
                self._fired.append(trigger)
            else:
                trigger.follow(price)

    def has_triggered(self) -> bool:
        return self.highest != 0 or bool(self._fired)

    def next_triggered(self) -> LiveOrder:
        """Return the stop that starts next. ``has_triggered`` must be true."""
        trade_id: i64 = NEVER
        slot: i64 = NEVER
        while self.highest and slot == NEVER:
            trade_id, price = self.fills[0]
            slot = self._first_reached(price, price)
            if slot == NEVER:
                self.fills.popleft()
        if self._fired:
            trailing = self._fired[0]
            if trailing.fired_by < trade_id or (trailing.fired_by == trade_id and trailing.slot < slot):
                slot = trailing.slot
        order = self._slots[slot]
        assert order is not None
        return order

    def mixed(self) -> i64:
        """Return this part of the state hash: all that changes without a change of an order."""
        values: list[int] = [self.lowest, self.highest]
        for trade_id, price in self.fills:
            values += (trade_id, price)
        for trigger in self._trailing:
            values += (trigger.price, trigger.fired_by)
        return mix_integers(values)

    def discard(self) -> None:
        """Drop the references to orders, so that a discarded book can be freed."""
        self._slots = []

    def _first_reached(self, lowest: i64, highest: i64) -> i64:
        """Return the slot of the oldest fixed stop that prices in this range trigger, or NEVER."""
        return min(self._rising.first_up_to(highest), self._falling.first_up_to(-lowest))

    def _place(self, order: LiveOrder) -> Trigger:
        trigger = _trigger_of(order)
        trigger.slot = len(self._slots)
        self._slots.append(order)
        if trigger.is_trailing():
            return trigger
        if trigger.on_rise:
            self._rising.set(trigger.slot, trigger.price)
        else:
            self._falling.set(trigger.slot, -trigger.price)
        return trigger

    def _compact(self) -> None:
        size: i64 = _FEW_SLOTS
        while size < 2 * self.count:
            size *= 2
        orders = self._slots
        self._slots, self._head = [], 0
        self._rising, self._falling = MinimumTree(size), MinimumTree(size)
        for order in orders:
            if order is not None:
                self._place(order)


def _trigger_of(order: LiveOrder) -> Trigger:
    trigger = order.trigger()
    assert trigger is not None
    return trigger
