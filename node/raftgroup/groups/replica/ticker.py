"""The clock that drives Raft and the timeouts of a replica."""

from __future__ import annotations

from collections.abc import Callable

from raftgroup.groups.statistics import Histogram
from raftgroup.runtime import Runtime, Timer


class Ticker:
    """Calls ``on_tick`` every ``period`` seconds, on an event loop that can stall.

    After a stall, the tick is postponed once, so that messages that arrived meanwhile are processed first. One of them
    may be a heartbeat. Missed ticks are skipped. Making up for them would look like an election timeout.
    """

    def __init__(self, runtime: Runtime, period: float, on_tick: Callable[[], None]) -> None:
        self.lag = Histogram()  # delay of the event loop at each tick
        self._runtime = runtime
        self._period = period
        self._on_tick = on_tick
        self._timer: Timer | None = None
        self._due = 0.0
        self._postponed = False

    def start(self) -> None:
        self._due = self._runtime.monotonic() + self._period
        self._timer = self._runtime.call_later(self._period, self._tick)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _tick(self) -> None:
        now = self._runtime.monotonic()
        self.lag.observe(max(0.0, now - self._due))
        self._postponed = now - self._due > self._period and not self._postponed
        if self._postponed:
            self._due = now + self._period / 10
            self._timer = self._runtime.call_later(self._period / 10, self._tick)
            return
        self.start()
        self._on_tick()
