"""The longest delay of the event loop is reported for 15 to 30 s."""

from __future__ import annotations

import pytest

from orderbook.server.loop_lag import INTERVAL_SECONDS, WINDOW_SECONDS, LoopLag
from support.groups.virtual_runtime import VirtualRuntime


def measured() -> tuple[VirtualRuntime, LoopLag]:
    runtime = VirtualRuntime()
    return runtime, LoopLag(runtime)  # type: ignore[arg-type]  # it needs only the clock and the timers


def test_an_idle_loop_has_no_lag() -> None:
    runtime, lag = measured()
    runtime.advance(60.0)
    assert lag.longest() == pytest.approx(0.0, abs=1e-9)


def test_the_longest_delay_is_reported_for_one_to_two_windows() -> None:
    runtime, lag = measured()
    for delay in (0.05, 0.2, 0.1):
        runtime.now += INTERVAL_SECONDS + delay  # no callback runs in this time
        runtime.advance(1.0)
    assert lag.longest() == pytest.approx(0.2, abs=INTERVAL_SECONDS)
    runtime.advance(WINDOW_SECONDS)
    assert lag.longest() == pytest.approx(0.2, abs=INTERVAL_SECONDS)
    runtime.advance(2 * WINDOW_SECONDS)
    assert lag.longest() == pytest.approx(0.0, abs=1e-9)


def test_close_ends_the_measurement() -> None:
    runtime, lag = measured()
    lag.close()
    runtime.now += 5.0
    runtime.advance(1.0)
    assert lag.longest() == 0.0
