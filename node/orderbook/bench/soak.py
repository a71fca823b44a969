"""``orderbook bench soak``: trade a full book for a long time, and watch for leaks, lag and stalls.

1. Fill the book with the wanted number of orders.
2. Send orders as fast as they are answered for a few seconds, to measure the maximum rate.
3. Send orders at half that rate for the wanted time. The size of the book stays constant (``SteadyFlow``), and the
   metrics of each node are sampled every second (``nodes``).

Meanwhile a second client reads all events of the log. At the end, the answers are compared with these events
(``order_ledger``), and the states of the nodes with each other. Each sample is written at once as a line of JSON, so
that no sample is lost if the run is interrupted.
"""

from __future__ import annotations

import asyncio
import gc
import json
import signal
from contextlib import suppress
from time import perf_counter
from typing import IO, Any, NamedTuple

from orderbook.bench.nodes import (
    NodeSample,
    Trend,
    client_of,
    define_pairs,
    have_equal_states,
    percentiles,
    sample_node,
    until_applied,
    until_online,
)
from orderbook.bench.order_flow import SteadyFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.bench.paced_load import EventReader, PacedTrader
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.server.local_group import LocalGroup

FULL_SPEED = 400_000  # orders per second, more than any group answers
CALIBRATION_SECONDS = 10.0
SAMPLE_SECONDS = 1.0
SETTLE_SECONDS = 120.0
WARM_UP = 0.25  # share of the samples that trends ignore, because caches and logs still fill


class Soak(NamedTuple):
    """Keep ``resting`` orders in the book and send ``rate`` orders per second, by default half the maximum rate."""

    seconds: float
    resting: int
    batch: int
    samples: IO[str]  # receives a line of JSON every second
    rate: int | None = None
    calibration: float = CALIBRATION_SECONDS


class SoakBench:
    def __init__(self, client: AsyncClient, group: LocalGroup, soak: Soak) -> None:
        self._client = client
        self._group = group
        self._soak = soak
        self._ledger = OrderLedger()
        self._flow = SteadyFlow(1, resting=soak.resting)
        self._interrupted = asyncio.Event()
        self._full = asyncio.Event()  # set when the book has the wanted size
        self._latencies: list[float] = []
        self._answered_at = 0.0
        self._longest_gap = 0.0
        self._samples: list[dict[str, NodeSample]] = []

    async def measure(self) -> dict[str, Any]:
        """Run the benchmark. SIGTERM and Ctrl-C end the load early. Raises GroupError, FeedBroken, TimeoutError."""
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, self._interrupted.set)
        await until_online(self._client, self._group)
        await define_pairs(self._client)
        reader = EventReader(self._client, self._ledger)
        await reader.ready()
        trader = PacedTrader(self._client, self._flow, self._soak.batch, self._on_answer)
        await self._fill(trader)
        gc.collect()
        gc.freeze()  # scanning so many orders would pause this client
        top = int(await self._load(trader, FULL_SPEED, self._soak.calibration))
        rate = self._soak.rate or max(1, top // 2)
        self._latencies.clear()
        self._longest_gap = 0.0
        began = perf_counter()
        sampling = asyncio.create_task(self._sample())
        reached = await self._load(trader, rate, self._soak.seconds)
        seconds = perf_counter() - began
        sampling.cancel()
        with suppress(asyncio.CancelledError):
            await sampling
        async with asyncio.timeout(SETTLE_SECONDS):
            statuses = await until_applied(self._client, self._group)
        async with asyncio.timeout(SETTLE_SECONDS):
            await reader.reached(statuses[0].applied)
        trader.close()
        await reader.close()
        return {
            **self._node_results(),
            "latency_ms": percentiles(sorted(self._latencies), (50, 99, 99.9)) if self._latencies else None,
            "longest_gap_ms": round(self._longest_gap * 1000, 1),
            "lost": self._ledger.lost,
            "duplicated": self._ledger.duplicated,
            "outcome_unknown": len(trader.errors) * self._soak.batch,
            "orders": trader.commands,
            "acknowledged": self._ledger.acknowledged,
            "resting_orders": self._flow.resting,
            "top_orders_per_second": top,
            "wanted_orders_per_second": rate,
            "orders_per_second": int(reached),
            "seconds": round(seconds, 1),
            "state_hash_equal": have_equal_states(statuses),
            "samples": str(self._soak.samples.name),  # it may be a Path
        }

    async def _fill(self, trader: PacedTrader) -> None:
        """Send orders until the book has the wanted size."""
        ended = asyncio.Event()
        filling = asyncio.create_task(trader.run(self._soak.batch / FULL_SPEED, ended))
        reasons = [asyncio.create_task(event.wait()) for event in (self._full, self._interrupted)]
        await asyncio.wait([filling, *reasons], return_when=asyncio.FIRST_COMPLETED)
        for reason in reasons:
            reason.cancel()
        ended.set()
        await filling

    async def _load(self, trader: PacedTrader, rate: float, seconds: float) -> float:
        """Send up to ``rate`` orders per second. Return how many per second were answered."""
        ended = asyncio.Event()
        before, began = self._ledger.acknowledged, perf_counter()
        sending = asyncio.create_task(trader.run(self._soak.batch / rate, ended))
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._interrupted.wait()
        ended.set()
        await sending
        return (self._ledger.acknowledged - before) / (perf_counter() - began)

    def _on_answer(self, answer: BatchAnswer, sent: float) -> None:
        now = perf_counter()
        self._longest_gap = max(self._longest_gap, now - max(self._answered_at, sent))
        self._answered_at = now
        self._latencies.append(now - sent)
        self._ledger.answered(self._soak.batch, answer.log_index, answer.first_ordinal, answer.events)
        if self._flow.resting >= self._soak.resting:
            self._full.set()

    # --- samples ------------------------------------------------------------------------------------------------------

    async def _sample(self) -> None:
        began = due = perf_counter()
        async with self._group.http_session() as http:
            while True:
                taken = await asyncio.gather(*(sample_node(http, node) for node in self._group.nodes))
                sample = {node.name: one for node, one in zip(self._group.nodes, taken, strict=True) if one}
                self._samples.append(sample)
                line = {
                    "seconds": round(perf_counter() - began, 1),
                    "acknowledged": self._ledger.acknowledged,
                    "resting_orders": self._flow.resting,
                    "nodes": {name: one._asdict() for name, one in sample.items()},
                }
                print(json.dumps(line), file=self._soak.samples, flush=True)
                due = max(due + SAMPLE_SECONDS, perf_counter())
                await asyncio.sleep(due - perf_counter())

    def _node_results(self) -> dict[str, Any]:
        """Return the trends of each node, and the worst values of all nodes."""
        nodes: dict[str, dict[str, Any]] = {}
        for node in self._group.nodes:
            seen = [sample[node.name] for sample in self._samples if node.name in sample]
            if not seen:
                continue
            after = seen[int(len(seen) * WARM_UP) :]
            nodes[node.name] = {
                "rss_mib": Trend.of([one.rss_bytes / (1 << 20) for one in after], SAMPLE_SECONDS)._asdict(),
                "fds": Trend.of([float(one.fds) for one in after], SAMPLE_SECONDS)._asdict(),
                "longest_stall_ms": round(max(one.stall_seconds for one in seen) * 1000, 1),
                "snapshots": seen[-1].snapshots - seen[0].snapshots,
                "leader_changes": seen[-1].leader_changes - seen[0].leader_changes,
                "samples": len(seen),
            }
        lags = sorted(float(one.lag_entries) for sample in self._samples for one in sample.values() if one.leads)
        return {
            "nodes": nodes,
            "lag_entries": {"p99": lags[round((len(lags) - 1) * 0.99)], "max": lags[-1]} if lags else None,
            "leader_changes": max((node["leader_changes"] for node in nodes.values()), default=0),
            "longest_stall_ms": max((node["longest_stall_ms"] for node in nodes.values()), default=0.0),
            "snapshots": sum(node["snapshots"] for node in nodes.values()),
        }


async def measure(group: LocalGroup, soak: Soak) -> dict[str, Any]:
    """Trade a full book on a running group. Raises GroupError, FeedBroken, TimeoutError."""
    async with client_of(group) as client:
        return await SoakBench(client, group, soak).measure()
