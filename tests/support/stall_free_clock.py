"""A monotonic clock that follows real time, except while its event loop is stalled."""

from __future__ import annotations

import asyncio
import time

BEAT_SECONDS = 0.01
STALL_SECONDS = 0.02  # after this time without a beat, the loop counts as stalled
STALLED_PACE = 0.001  # not zero, so that measured durations stay positive


class StallFreeClock:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._last_beat = (time.monotonic(),) * 2  # real and own time; one value, because other threads read it
        self._timer = loop.call_soon(self._beat)

    def now(self) -> float:
        real, own = self._last_beat
        passed = time.monotonic() - real
        return own + min(passed, STALL_SECONDS + passed * STALLED_PACE)

    def stop(self) -> None:
        self._timer.cancel()

    def _beat(self) -> None:
        own = self.now()
        self._last_beat = time.monotonic(), own
        self._timer = self._loop.call_later(BEAT_SECONDS, self._beat)
