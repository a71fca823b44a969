"""``orderbook bench``: the load of many independent traders, and the search for the rate that a group sustains.

Commands arrive at random times (a Poisson process), whether or not earlier ones were answered. Latency counts from the
planned time, so a stall of the group or of the load itself counts for each command that it delays.

A rate is *sustainable* if the 99th percentile of latency is below ``LIMIT_MS``, and each command was executed.
"""

from __future__ import annotations

import asyncio
import gc
from array import array
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from math import inf, sqrt
from random import Random
from time import perf_counter, process_time
from typing import Any

from msgspec import Struct

from orderbook.bench.nodes import NodeTimes, percentiles
from orderbook.bench.venue_group import Venue
from orderbook.bench.venue_traders import Tally

LIMIT_MS = 50
LATE_MS = 10  # a load that sends so late (p99) adds much to the latency that it measures
FIRST_RATE = 500
BISECTIONS = 3  # the sustainable rate is then known to 9 %
SATURATION_BISECTIONS = 2  # near the highest rate, the executed rate changes little
SATURATED = 0.9  # a group that executes less than this share of the commands has reached its highest rate
WARM_UP_COMMANDS = 5
ANSWER_SECONDS = 30.0  # after the end of a period; a command without an answer has then failed
NORMAL_RUN = 100  # consecutive commands within the limit that mark the end of an overload
RECOVERY_SECONDS = 1.0  # after its last rejection, a node still gathers messages for a while
_TIMER_SECONDS = 0.001  # the resolution of uvloop's timers


class Period(Struct):
    """The result of one rate.

    orders_per_second: the commands whose answers arrived during the period, without the rejected ones.
    latency_ms: of the executed commands.
    rejected, rejected_cancels: the share of all commands, and of the cancels, that were not executed.
    normal_after_seconds: when the first ``NORMAL_RUN`` commands began that were all executed within the limit.
    load_late_ms: how long after their planned times the load sent the commands (p99).
    cpu_us_per_order: the processor time of each process for an executed command; "client" is the load.
    nodes: the memory of each node at the end, and its longest stall in the last 15 to 30 s.
    """

    rate: int
    orders_per_second: int
    latency_ms: dict[str, float] | None
    rejected: float
    rejected_cancels: float
    failures: int
    first_failure: str
    normal_after_seconds: float | None
    load_late_ms: float
    cpu_us_per_order: dict[str, Any] | None
    nodes: dict[str, dict[str, float]]

    @property
    def keeps_up(self) -> bool:
        return self.orders_per_second >= SATURATED * self.rate

    @property
    def is_sustained(self) -> bool:
        return (
            not (self.rejected or self.failures) and self.latency_ms is not None and self.latency_ms["p99"] < LIMIT_MS
        )


class Load:
    """Sends the commands of a venue's traders. ``on_period`` receives each result as soon as it is complete."""

    def __init__(self, venue: Venue, seconds: float, on_period: Callable[[Period], None]) -> None:
        self._venue = venue
        self._seconds = seconds
        self._on_period = on_period
        self._random = Random(1)

    async def warm_up(self) -> None:
        """Send a few commands of each trader, which don't count. They open the traders' sessions."""
        tally = Tally()
        for trader in self._venue.traders * WARM_UP_COMMANDS:
            trader.send(tally, perf_counter())
            await asyncio.sleep(_TIMER_SECONDS)
        await _until_answered(tally)
        gc.collect()
        gc.freeze()  # a full collection would delay the commands

    async def run(self, rates: Sequence[int]) -> list[Period]:
        """Send at each rate in turn, without a pause between them. Then wait until the group is at rest."""
        processes, results = await self._venue.processes(), []
        for rate in rates:
            tally, times = Tally(), NodeTimes(*processes)
            before, began, began_cpu = self._executed(), perf_counter(), process_time()
            lateness = await self._send(tally, rate, self._seconds)
            times.stop()
            executed = self._executed() - before
            cpu = times.per_order(max(1, executed), process_time() - began_cpu)
            reached = round(executed / (perf_counter() - began))
            results.append(asyncio.create_task(self._result(tally, rate, reached, lateness, cpu)))
        periods = await asyncio.gather(*results)
        if periods[-1].rejected:
            await asyncio.sleep(RECOVERY_SECONDS)
        return periods

    def _executed(self) -> int:
        return sum(trader.executed for trader in self._venue.traders)

    async def _send(self, tally: Tally, rate: int, seconds: float) -> array[float]:
        """Return for each command how late it was sent."""
        traders, lateness = self._venue.traders, array("d")
        random, pause = self._random.random, self._random.expovariate
        planned = perf_counter()
        end = planned + seconds
        while planned < end:
            now = perf_counter()
            while planned <= now and planned < end:
                traders[int(random() * len(traders))].send(tally, planned)
                lateness.append(perf_counter() - planned)
                planned += pause(rate)
            await asyncio.sleep(max(_TIMER_SECONDS, min(planned, end) - perf_counter()))
        return lateness

    async def _result(
        self, tally: Tally, rate: int, reached: int, lateness: array[float], cpu: dict[str, Any] | None
    ) -> Period:
        await _until_answered(tally)
        latencies = sorted(latency for latency in tally.latencies if latency < inf)
        normal = _first_normal(tally.latencies)
        period = Period(
            rate=rate,
            orders_per_second=reached,
            latency_ms=percentiles(latencies, (50, 99, 99.9, 100)) if latencies else None,
            rejected=tally.rejected / len(tally.latencies),
            rejected_cancels=tally.rejected_cancels / max(1, tally.cancels),
            failures=tally.failures + tally.unanswered,
            first_failure=tally.first_failure or (f"no answer in {ANSWER_SECONDS:g} s" if tally.unanswered else ""),
            normal_after_seconds=None if normal is None else round(normal / rate, 2),
            load_late_ms=percentiles(sorted(lateness), (99,))["p99"],
            cpu_us_per_order=cpu,
            nodes=await self._venue.health(),
        )
        self._on_period(period)
        return period


async def _until_answered(tally: Tally) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(ANSWER_SECONDS):
            while tally.unanswered:  # noqa: ASYNC110 - an event would cost time for each answer
                await asyncio.sleep(0.02)


def _first_normal(latencies: Sequence[float]) -> int | None:
    start = 0
    for position, latency in enumerate(latencies):
        if latency * 1000 >= LIMIT_MS:
            start = position + 1
        elif position + 1 - start == NORMAL_RUN:
            return start
    return None


async def search(run: Callable[[Sequence[int]], Awaitable[list[Period]]]) -> list[Period]:
    """Double the rate until the group is saturated. Then bisect for the sustainable rate, and for the saturation."""
    periods = await run([FIRST_RATE])
    while periods[-1].keeps_up:
        periods += await run([2 * periods[-1].rate])
    for best in [sustainable_rate] * BISECTIONS + [_unsaturated_rate] * SATURATION_BISECTIONS:
        low = best(periods)
        high = min((period.rate for period in periods if period.rate > low), default=2 * low)
        periods += await run([int(round(sqrt(low * high), -1)) if low else high // 2])
    return periods


def _unsaturated_rate(periods: Sequence[Period]) -> int:
    return max((period.rate for period in periods if period.keeps_up), default=0)


def sustainable_rate(periods: Sequence[Period]) -> int:
    """Return the highest rate that was sustained, or 0."""
    return max((period.rate for period in periods if period.is_sustained), default=0)


def highest_rate(periods: Sequence[Period]) -> int:
    """Return the most commands that were executed in a second, at any latency."""
    return max(period.orders_per_second for period in periods)
