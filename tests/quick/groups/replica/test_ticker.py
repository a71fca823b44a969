"""Ticks are steady, and missed ticks are skipped."""

from __future__ import annotations

from typing import cast

from raftgroup.groups.replica.ticker import Ticker
from raftgroup.runtime import Runtime
from support.groups.virtual_runtime import VirtualRuntime

PERIOD = 0.05


def test_ticks_are_steady() -> None:
    runtime, ticks = VirtualRuntime(), list[float]()
    ticker = Ticker(cast("Runtime", runtime), PERIOD, lambda: ticks.append(round(runtime.now, 3)))
    ticker.start()
    runtime.advance(4.5 * PERIOD)
    assert ticks == [0.05, 0.1, 0.15, 0.2]
    ticker.stop()
    runtime.advance(1.0)
    assert len(ticks) == 4


def test_after_a_stall_messages_are_processed_before_the_tick() -> None:
    runtime, seen = VirtualRuntime(), list[str]()
    ticker = Ticker(cast("Runtime", runtime), PERIOD, lambda: seen.append("tick"))
    ticker.start()
    runtime.now += 20 * PERIOD  # the loop stalled; the timer is due, and a frame waits
    runtime.call_soon(lambda: seen.append("frame"))
    runtime.advance(0.5 * PERIOD)
    assert seen == ["frame", "tick"]


def test_a_slow_loop_still_ticks() -> None:
    runtime, ticks = VirtualRuntime(), list[float]()
    ticker = Ticker(cast("Runtime", runtime), PERIOD, lambda: ticks.append(runtime.now))
    ticker.start()
    for _ in range(10):
        runtime.now += 3 * PERIOD
        runtime.advance(0)
    assert len(ticks) == 5


def test_a_tick_can_stop_the_ticker() -> None:
    runtime, ticks = VirtualRuntime(), list[int]()
    ticker = Ticker(cast("Runtime", runtime), PERIOD, lambda: (ticks.append(1), ticker.stop())[0])
    ticker.start()
    runtime.advance(1.0)
    assert ticks == [1]


def test_the_lag_is_measured_at_each_tick() -> None:
    runtime = VirtualRuntime()
    ticker = Ticker(cast("Runtime", runtime), PERIOD, lambda: None)
    ticker.start()
    runtime.advance(4.5 * PERIOD)
    assert (sum(ticker.lag.counts), round(ticker.lag.total, 6)) == (4, 0.0)
    runtime.now += 20 * PERIOD
    runtime.advance(0.05 * PERIOD)
    assert (sum(ticker.lag.counts), round(ticker.lag.total, 2)) == (5, 0.98)
