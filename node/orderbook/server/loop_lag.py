"""Measures how long the event loop was blocked, by a timer that is due every 25 ms.

The delay of the timer includes every cause: a long callback, a fork, a thread that holds the interpreter's lock, or too
few processors. Delays from 100 ms on matter, because they delay heartbeats.
"""

from __future__ import annotations

from raftgroup.runtime import Runtime, Timer

INTERVAL_SECONDS = 0.025
WINDOW_SECONDS = 15.0


class LoopLag:
    """Measures from its creation until ``close``."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._longest = 0.0  # in the present window
        self._previous = 0.0  # in the window before
        now = runtime.monotonic()
        self._window_end = now + WINDOW_SECONDS
        self._due = now + INTERVAL_SECONDS
        self._timer: Timer = runtime.call_later(INTERVAL_SECONDS, self._measure)

    def longest(self) -> float:
        """Return the longest delay in seconds within the last 15 to 30 s, so that a scrape every 15 s misses none."""
        return max(self._longest, self._previous)

    def close(self) -> None:
        self._timer.cancel()

    def _measure(self) -> None:
        now = self._runtime.monotonic()
        self._longest = max(self._longest, now - self._due)
        if now >= self._window_end:
            self._previous, self._longest = self._longest, 0.0
            self._window_end = now + WINDOW_SECONDS
        self._due = now + INTERVAL_SECONDS
        self._timer = self._runtime.call_later(INTERVAL_SECONDS, self._measure)
