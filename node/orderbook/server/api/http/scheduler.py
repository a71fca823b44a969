"""Shares the time of the event loop between the requests of clients.

Each request blocks the event loop while it is parsed and executed, which delays all orders in progress. Therefore
requests start in slices: in each turn of the loop as many as take ``SLICE_SECONDS`` together, by the average of their
principals. The next one always belongs to the principal whose requests have taken the least time. After a request that
took longer than a slice, the next long one waits for the same time again. Reads wait in the same way after any slice
with reads, because an order needs about ten turns of the loop, and a slice in each of them would add up.

Waiting for a turn takes longer than starting a single order. So while no request waits, small commands start at once,
for ``SLICE_SECONDS`` in each turn of the loop. They are not charged: the next reading of the clock may come after the
work of other principals.

A turn ends at the request's next ``await``. So a request that has waited for something else, such as a strong read,
takes another turn before it works again. A long list is built with ``collect``, in one turn for each ``STEP_ROWS``.

The number of requests in progress is limited to ``MAX_REQUESTS``, and divided by the rule of ``raftgroup.shares``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from itertools import islice
from typing import NamedTuple, TypeVar

from raftgroup.lowlevel.client import Unavailable
from raftgroup.lowlevel.member import Budgets, FairQueue, Flow
from raftgroup.runtime import Runtime, Timer

MAX_REQUESTS = 2048
SLICE_SECONDS = 0.001  # for requests in one turn of the loop
STEP_ROWS = 100  # of a list, in one turn of its request; they take a millisecond or two
MAX_SKIPS = 16  # in one turn of the loop; each lets an order stream process a few dozen messages
FIRST_COST_ESTIMATE = 0.0001  # seconds for a request of a new principal
MAX_READ_PAUSE = 0.002  # seconds; the requests behind a read in the queue wait too
_WEIGHT = 0.25  # of the latest request in a principal's average

T = TypeVar("T")


class _Waiting(NamedTuple):
    turn: asyncio.Future[_Start]
    is_read: bool


class _Start(NamedTuple):
    """A request that may start: the flow to charge, and the seconds that were charged in advance."""

    flow: Flow[_Waiting]
    expected: float
    is_read: bool


class RequestScheduler:
    """Lets requests start in a fair order. One instance serves the HTTP routes and the order streams of a node."""

    def __init__(self, runtime: Runtime, limit: int = MAX_REQUESTS, slice_seconds: float = SLICE_SECONDS) -> None:
        self._slice = slice_seconds
        self._runtime = runtime
        self._budgets = Budgets(limit)
        self._queue: FairQueue[_Waiting] = FairQueue(FIRST_COST_ESTIMATE)
        self._running: _Start | None = None
        self._began = 0.0
        self._slice_end = 0.0  # 0 until the first request of a slice starts
        self._is_scheduled = False  # ``_next`` will be called in the next turn
        self._no_long_until = self._no_reads_until = 0.0
        self._timer: Timer | None = None
        self._exempt: set[str] = set()  # the principals for which ``skip`` has returned True in this turn of the loop
        self._at_once_until = 0.0  # 0 until the first small command in a turn of the loop

    @property
    def in_progress(self) -> int:
        """The number of requests between ``enter`` and ``leave``."""
        return self._budgets.held

    def enter(self, principal: str) -> None:
        """Count a request as in progress until ``leave``. Raises Unavailable(over_budget)."""
        if not self._budgets.take(principal, 1):
            raise Unavailable("over_budget")

    def leave(self, principal: str) -> None:
        self._budgets.give_back(principal, 1)

    def start_at_once(self) -> bool:
        """Return whether a small command may start now. If not, it must wait for a ``turn``."""
        if self._queue:
            return False
        now = self._runtime.monotonic()
        if not self._at_once_until:
            self._at_once_until = now + self._slice
            self._runtime.call_soon(self._renew_at_once)
        return now < self._at_once_until

    def _renew_at_once(self) -> None:
        self._at_once_until = 0.0

    def skip(self, principal: str) -> bool:
        """Return whether a principal may go on without a turn. In each turn of the loop, a few may do so once."""
        if principal in self._exempt or len(self._exempt) >= MAX_SKIPS:
            return False
        if not self._exempt:
            self._runtime.call_soon(self._exempt.clear)
        self._exempt.add(principal)
        return True

    async def turn(self, principal: str, *, is_read: bool = False) -> None:
        """Wait for a turn. The time until the caller's next ``await`` is charged to the principal."""
        while True:
            turn: asyncio.Future[_Start] = asyncio.get_running_loop().create_future()
            is_alone = not self._queue
            self._queue.put(principal, _Waiting(turn, is_read))
            is_short = self._queue.next().cost_estimate <= self._slice
            if is_alone and is_short and self._runtime.monotonic() < self._slice_end:
                self._start_next()
            else:
                self._schedule()
            start = await turn
            self._finish()
            if self._slice_end == 0.0:
                self._slice_end = self._began + self._slice
            if self._began < self._slice_end:
                self._running = start
                return
            start.flow.used -= start.expected  # an earlier one took longer than expected: wait for the next slice

    async def collect(self, principal: str, rows: Iterable[T]) -> list[T]:
        """Return the rows as a list, and wait for a turn after each ``STEP_ROWS``.

        Pass an iterator that computes each row when it is taken. The first step belongs to the caller's present turn.
        """
        rest = iter(rows)
        collected = step = list(islice(rest, STEP_ROWS))
        while len(step) == STEP_ROWS:
            await self.turn(principal, is_read=True)
            step = list(islice(rest, STEP_ROWS))
            collected += step
        return collected

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._next)

    def _next(self) -> None:
        """Let requests continue. Their tasks run in the next turn of the loop, followed by this method."""
        self._is_scheduled = False
        self._finish()
        self._slice_end = seconds = 0.0
        while self._queue and seconds < self._slice:
            flow = self._queue.next()
            until = self._no_long_until if flow.cost_estimate > self._slice else 0.0
            if flow.items[0].is_read:
                until = max(until, self._no_reads_until)
            if self._began < until:
                if self._timer is not None:
                    self._timer.cancel()
                self._timer = self._runtime.call_later(until - self._began, self._resume)
                break
            seconds += self._start_next()
        if seconds:
            self._schedule()

    def _start_next(self) -> float:
        """Let the next request continue. Return the seconds that it is expected to take."""
        flow, (turn, is_read) = self._queue.take()
        start = _Start(flow, flow.cost_estimate, is_read)
        self._queue.charge(flow, start.expected)
        if turn.done():  # cancelled, because its client has disconnected
            return 0.0
        turn.set_result(start)
        return start.expected

    def _finish(self) -> None:
        """Charge the running request for its actual duration instead of the expected one. The next one begins now."""
        began, self._began = self._began, self._runtime.monotonic()
        if self._running is None:
            return
        flow, expected, is_read = self._running
        self._running = None
        seconds = self._began - began
        flow.used += seconds - expected
        flow.cost_estimate += _WEIGHT * (seconds - flow.cost_estimate)
        if seconds > self._slice:
            self._no_long_until = self._began + seconds
        if is_read:
            self._no_reads_until = min(max(self._no_reads_until, began) + 2 * seconds, self._began + MAX_READ_PAUSE)

    def _resume(self) -> None:
        self._timer = None
        self._schedule()
