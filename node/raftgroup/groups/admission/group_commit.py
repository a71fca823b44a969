"""When a busy member lets small requests wait, so that they share a frame to the leader, or an append.

An append costs each member as much as dozens of requests, and a frame as much as several. The rules are:

1. A member that passes on ``BUSY`` or more requests at once, or applies an entry of so many, is busy until its next
   tick. No other member gathers.
2. After it has passed on requests, a busy member gathers new ones until it has applied the next entry. So a follower
   forwards once for each append. If commits are slow, a member gathers for at most ``MAX_SECONDS``.
3. If that entry had at least ``MANY`` requests, and more than are gathered, the leader waits for the mean of these two
   numbers, for at most ``MAX_SECONDS``. For example, with 58 requests answered and 6 gathered, it waits for 32.
4. Gathering also ends with a tick, with a request that can't share an entry, or when ``ENOUGH`` requests wait.

Rule 3 is for clients that send a request as soon as they have the last answer. Without it, the first few of them get an
append of their own, and all others wait for it. With it, they form two halves that take turns. If requests arrive at a
steady rate instead, both numbers are about equal, and the rule adds hardly any delay.
"""

from __future__ import annotations

from collections.abc import Callable

from raftgroup.runtime import Runtime, Timer

BUSY = 4
MANY = 16
ENOUGH = 256
MAX_SECONDS = 0.003


class GroupCommit:
    """Requests may be passed on unless ``is_gathering``. ``wake`` is called if gathering ends by a timer."""

    def __init__(self, runtime: Runtime, wake: Callable[[], None]) -> None:
        self.is_gathering = False
        self._runtime = runtime
        self._wake = wake
        self._is_busy = False
        self._gathered = 0
        self._wanted = 0
        self._timer: Timer | None = None

    def arrived(self, requests: int) -> None:
        """Count requests that were queued while ``is_gathering``."""
        self._gathered += requests
        if self._gathered >= self._wanted:
            self.end()

    def passed_on(self, requests: int, *, is_slow: bool) -> None:
        """Start to gather if the member is busy. Call this only if no requests are left waiting."""
        self._is_busy = self.is_gathering = self._is_busy or requests >= BUSY
        self._gathered, self._wanted = 0, ENOUGH
        if self.is_gathering and is_slow:
            self._timer = self._runtime.call_later(MAX_SECONDS, self._expired)

    def applied(self, requests: int, *, leads: bool) -> None:
        """End gathering after an entry, or wait for the next requests of its clients."""
        self._is_busy = self._is_busy or requests >= BUSY
        mean = (self._gathered + requests) // 2
        if not (self.is_gathering and leads) or requests < MANY or self._gathered >= mean:
            self.end()
        elif self._timer is None:
            self._wanted = min(mean, ENOUGH)
            self._timer = self._runtime.call_later(MAX_SECONDS, self._expired)

    def reset(self) -> None:
        """Stop gathering until the member is busy again."""
        self._is_busy = False
        self.end()

    def end(self) -> None:
        """Let the waiting requests through."""
        self.is_gathering = False
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _expired(self) -> None:
        self.end()
        self._wake()
