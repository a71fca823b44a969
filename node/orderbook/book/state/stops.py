"""The waiting stops of a pair, and the order in which triggered ones start: by fill, then by arrival.

One fill can trigger all stops of a pair, and moving them to a queue would be unbounded work. So they stay where they
are, and the *fill* is queued. ``next_triggered`` finds the oldest stop that the first queued fill triggers, in
logarithmic time. No later stop can be mistaken for a triggered one, because a pair with triggered stops accepts no
orders.

A market stop can start and then wait again. Its side is then *exhausted* until the next command: nothing is left within
the collar. Stops that wait again have their own trees, which are ignored while their side is exhausted. So no stop
starts twice for one command, and however many wait again, a command starts only one of each side in vain.

Trailing stops are few. Each change of the price visits all of them.
"""

from __future__ import annotations

from collections import deque
from typing import Final, final

from mypy_extensions import i64

from orderbook.book.messages.constants import NEVER
from orderbook.book.state.minimum_tree import MinimumTree
from orderbook.book.state.orders import LiveOrder, TraderState, Trigger
from orderbook.book.state.state_hash import mix_integers

_FEW_SLOTS: Final = 16
_TREES: Final = 6  # see ``_tree_of``


@final
class Stops:
    """Each stop has a slot, in the order of arrival. Removed stops leave gaps, which ``_compact`` closes."""

    __slots__ = (
        "_fired", "_head", "_observed", "_size", "_slots", "_trailing", "_trees", "centre", "count", "exhausted",
        "fills", "highest", "lowest",
    )  # fmt: skip

    def __init__(self) -> None:
        self.count: i64 = 0
        self.fills: Final[deque[tuple[int, int]]] = deque()  # (trade id, price) of fills that triggered fixed stops
        self.lowest: i64 = NEVER  # of the prices since ``fills`` was empty
        self.highest: i64 = 0
        self.centre: i64 = 0  # of the collar of the running command
        self.exhausted: i64 = 0  # a bit for the code of each side
        self._observed: i64 = 0  # the price of the command's last fill; observing it again would change nothing
        self._size: i64 = _FEW_SLOTS  # of each tree
        self._slots: list[LiveOrder | None] = []
        self._head: i64 = 0  # all slots before it are empty
        self._trees: list[MinimumTree | None] = [None] * _TREES  # of fixed trigger prices; falling ones are negated
        self._trailing: Final[list[Trigger]] = []  # by arrival
        self._fired: Final[list[Trigger]] = []  # those of them that are triggered, in the order in which they start

    def begin(self, centre: i64) -> None:
        """Prepare for the fills of a new command."""
        self.centre, self.exhausted, self._observed = centre, 0, 0

    def exhaust(self, side: i64) -> None:
        self.exhausted |= 1 << side
        self._drop_spent_fills()

    def add(self, order: LiveOrder) -> None:
        if len(self._slots) == self._size:
            self._compact()
        self.count += 1
        trigger = self._assign_slot(order)
        if trigger.moves():
            self._trailing.append(trigger)
        if trigger.fired_by:  # from a snapshot
            self._fired.insert(sum(other.fired_by <= trigger.fired_by for other in self._fired), trigger)

    def remove(self, order: LiveOrder) -> None:
        trigger = trigger_of(order)
        self.count -= 1
        self._slots[trigger.slot] = None
        if trigger.moves():
            self._trailing.remove(trigger)
            if trigger.fired_by:
                self._fired.remove(trigger)
        else:
            self._tree_of(order, trigger).set(trigger.slot, NEVER)
        self._drop_spent_fills()
        if len(self._slots) > 8 * self.count + _FEW_SLOTS:
            self._compact()

    def oldest(self) -> LiveOrder | None:
        if self.count == 0:
            return None
        while self._slots[self._head] is None:
            self._head += 1
        return self._slots[self._head]

    def count_trailing(self, trader: TraderState) -> tuple[i64, i64]:
        """Return the number of all trailing stops, and of those of one trader."""
        own: i64 = 0
        for trigger in self._trailing:
            order = self._slots[trigger.slot]
            if order is not None and order.trader is trader:
                own += 1
        return len(self._trailing), own

    def observe(self, trade_id: i64, price: i64) -> None:
        """Trigger, activate and move stops after a fill."""
        if price == self._observed:
            return
        self._observed = price
        self.centre = self.centre or price
        if (price < self.lowest or price > self.highest) and self._first_reached(price, price) != NEVER:
            self.fills.append((trade_id, price))
            self.lowest, self.highest = min(self.lowest, price), max(self.highest, price)
        for trigger in self._trailing:
            if trigger.fired_by:
                continue
            if trigger.is_reached(price, price):
                trigger.fired_by = trade_id
                self._fired.append(trigger)
            elif not trigger.is_dormant or trigger.wakes_at(price):
                trigger.is_dormant = False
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

    def state_hash(self) -> i64:
        """Return this part of the state hash: all that changes without a change of an order."""
        values: list[int] = [self.lowest, self.highest, self.centre, self.exhausted]
        for trade_id, price in self.fills:
            values += (trade_id, price)
        for trigger in self._trailing:
            values += (trigger.price, trigger.fired_by, int(trigger.is_dormant))
        return mix_integers(values)

    def discard(self) -> None:
        """Drop the references to orders, so that a discarded book can be freed."""
        self._slots = []

    def _first_reached(self, lowest: i64, highest: i64) -> i64:
        """Return the slot of the oldest fixed stop that prices in this range trigger, or NEVER."""
        first: i64 = NEVER
        for number in range(i64(_TREES)):
            tree = self._trees[number]
            if tree is not None and not (self.exhausted >> (number >> 1)) & 1:
                first = min(first, tree.first_up_to(highest if number & 1 else -lowest))
        return first

    def _drop_spent_fills(self) -> None:
        if self.highest and self._first_reached(self.lowest, self.highest) == NEVER:
            self.fills.clear()
            self.lowest, self.highest = NEVER, 0

    def _tree_of(self, order: LiveOrder, trigger: Trigger) -> MinimumTree:
        """Return a stop's tree. New stops, bids that wait again and such asks each have a falling and a rising one."""
        number: i64 = 1 if trigger.on_rise else 0
        if trigger.has_started:
            number += 2 * order.side.code
        tree = self._trees[number]
        if tree is None:
            tree = self._trees[number] = MinimumTree(self._size)
        return tree

    def _assign_slot(self, order: LiveOrder) -> Trigger:
        trigger = trigger_of(order)
        trigger.slot = len(self._slots)
        self._slots.append(order)
        if not trigger.moves():
            self._tree_of(order, trigger).set(trigger.slot, trigger.price if trigger.on_rise else -trigger.price)
        return trigger

    def _compact(self) -> None:
        size: i64 = _FEW_SLOTS
        while size < 2 * self.count:
            size *= 2
        orders = self._slots
        self._slots, self._head, self._size = [], 0, size
        self._trees = [None] * _TREES
        for order in orders:
            if order is not None:
                self._assign_slot(order)


def trigger_of(order: LiveOrder) -> Trigger:
    trigger = order.trigger()
    assert trigger is not None
    return trigger
