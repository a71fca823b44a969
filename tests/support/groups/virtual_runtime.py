"""The clock and the timers of ``Runtime``. Time advances only when a test calls ``advance``."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from heapq import heappop, heappush
from random import Random
from typing import Any


class VirtualTimer:
    def __init__(self, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        self._call: tuple[Callable[..., object], tuple[Any, ...]] | None = (callback, args)

    def cancel(self) -> None:
        self._call = None

    def run(self) -> None:
        call, self._call = self._call, None
        if call is not None:
            call[0](*call[1])


class VirtualRuntime:
    """Timers run in the order of their time, and then of their creation."""

    def __init__(self, seed: int = 0) -> None:
        self.random = Random(seed)
        self.now = 0.0
        self._made = 0
        self._heap: list[tuple[float, int, VirtualTimer]] = []

    def monotonic(self) -> float:
        return self.now

    def give_way(self) -> None:
        """Do nothing, because these tests run in a single process."""

    def wall_ms(self) -> int:
        return 1_000_000 + round(self.now * 1000)

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        self.call_later(0.0, callback, *args)

    def call_later(self, delay: float, callback: Callable[..., object], *args: Any) -> VirtualTimer:
        timer = VirtualTimer(callback, args)
        self._made += 1
        heappush(self._heap, (self.now + delay, self._made, timer))
        return timer

    def advance(self, seconds: float) -> None:
        """Advance the time, and run the timers that are due."""
        until = self.now + seconds
        while self._heap and self._heap[0][0] <= until:
            at, _, timer = heappop(self._heap)
            self.now = max(self.now, at)
            timer.run()
        self.now = until

    def advance_until(self, condition: Callable[[], bool], most: float) -> bool:
        """Advance the time until the condition is true, for at most ``most`` seconds. Return whether it is."""
        until = self.now + most
        while not condition():
            if not self._heap or self._heap[0][0] > until:
                return False
            self.advance(self._heap[0][0] - self.now)
        return True


class ImmediateRuntime(VirtualRuntime):
    """Adds tasks on the running loop. It is its own worker: jobs and forked children run at once."""

    def __init__(self):
        super().__init__()
        self.tasks = []
        self.closed = False

    def spawn(self, coroutine, name):
        self.tasks.append(asyncio.create_task(coroutine))
        return self.tasks[-1]

    def fork(self, job, done):
        self.submit(job, lambda _, error: done(error))

    def worker(self, name):
        return self

    def submit(self, job, done):
        assert not self.closed
        try:
            result = job()
        except Exception as error:  # noqa: BLE001 - passed to the callback, as a real worker does
            done(None, error)
        else:
            done(result, None)

    def close(self):
        self.closed = True
