"""Fairness between principals: how much each may hold of a limited resource, and whose work is next."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from typing import Generic, TypeVar

from raftgroup.shares import exceeds_share

T = TypeVar("T")
MOST_REMEMBERED = 1024  # flows of principals without waiting work


class Flow(Generic[T]):
    """The waiting work of a principal, and the seconds that it has ``used``.

    The caller maintains the other two fields: ``cost_estimate`` is the expected seconds for a unit of work, such as a
    request or a byte, and ``ahead`` is the work in progress.
    """

    __slots__ = ("ahead", "cost_estimate", "items", "used")

    def __init__(self, used: float, cost_estimate: float) -> None:
        self.items: deque[T] = deque()
        self.used = used
        self.cost_estimate = cost_estimate
        self.ahead = 0.0


class FairQueue(Generic[T]):
    """Serves the principal that has used the least time.

    A principal is charged for the duration of its work. So one that sends little waits for one or two items of others,
    even if they have a long queue. A principal that was idle starts at the level of the one that was served last. It
    gets no credit for the time before. This is start-time fair queueing (Goyal, Vin and Cheng, 1996).

    After each ``take``, call ``charge`` with the expected duration. When the real one is known, add the difference to
    ``used``.
    """

    def __init__(self, cost_estimate: float = 0.0) -> None:
        self._cost_estimate = cost_estimate  # for new principals
        self._flows: dict[str, Flow[T]] = {}
        self._order: list[tuple[float, int, Flow[T]]] = []  # a heap of the flows with waiting work
        self._arrivals = count()  # sorts flows with equal times
        self._reached = 0.0  # what the principal that was served last had used

    def __bool__(self) -> bool:
        return bool(self._order)

    def put(self, principal: str, item: T) -> None:
        flow = self._flows.get(principal)
        if flow is None:
            flow = self._open(principal)
        flow.items.append(item)
        if len(flow.items) == 1:
            self._line_up(flow)

    def next(self) -> Flow[T]:
        """Return the flow that is served next. Raises IndexError if the queue is empty."""
        return self._order[0][2]

    def has_flow_below(self, ahead: float) -> bool:
        """Return whether a flow with waiting work has less than ``ahead`` in progress."""
        for _, _, flow in self._order:  # noqa: SIM110 - a generator is slow, and this runs for each entry
            if flow.ahead < ahead:
                return True
        return False

    def take(self, ahead: float = inf) -> tuple[Flow[T], T]:
        """Remove the next item and return it with its flow. Skip flows with ``ahead`` or more in progress.

        There must be such an item.
        """
        order = self._order
        entry = heappop(order)
        if entry[2].ahead >= ahead:
            skipped = []
            while entry[2].ahead >= ahead:
                skipped.append(entry)
                entry = heappop(order)
            for each in skipped:
                heappush(order, each)
        used, _, flow = entry
        if used > self._reached:
            self._reached = used
        return flow, flow.items.popleft()

    def charge(self, flow: Flow[T], seconds: float) -> None:
        """Charge for the item that was taken last. Must follow ``take`` immediately."""
        flow.used += seconds
        if flow.items:
            self._line_up(flow)

    def drop(self, is_over: Callable[[T], bool]) -> list[T]:
        """Remove and return the oldest items of each principal, up to the first for which ``is_over`` is false."""
        dropped: list[T] = []
        for _, _, flow in self._order:
            while flow.items and is_over(flow.items[0]):
                dropped.append(flow.items.popleft())
        if dropped:
            self._order = [entry for entry in self._order if entry[2].items]
            heapify(self._order)
        return dropped

    def _line_up(self, flow: Flow[T]) -> None:
        if flow.used < self._reached:
            flow.used = self._reached
        heappush(self._order, (flow.used, next(self._arrivals), flow))

    def _open(self, principal: str) -> Flow[T]:
        if len(self._flows) >= MOST_REMEMBERED + len(self._order):
            self._flows = {name: flow for name, flow in self._flows.items() if flow.items}
        flow = self._flows[principal] = Flow(self._reached, self._cost_estimate)
        return flow


class Budgets:
    """Divides ``total`` between the principals by the rule of ``shares``."""

    def __init__(self, total: int) -> None:
        self.held = 0  # by all principals
        self._total = total
        self._held: dict[str, int] = {}

    def take(self, principal: str, amount: int, is_exempt: bool = False) -> bool:
        """Let a principal hold ``amount`` more. Return False and change nothing if this exceeds its budget.

        An exempt amount only has to fit into the total.
        """
        held, used = self._held.get(principal, 0) + amount, self.held + amount
        if used > self._total or (not is_exempt and exceeds_share(held - 1, used - 1, self._total)):
            return False
        self.held = used
        self._held[principal] = held
        return True

    def give_back(self, principal: str, amount: int) -> None:
        self.held -= amount
        left = self._held.pop(principal) - amount
        if left:
            self._held[principal] = left
