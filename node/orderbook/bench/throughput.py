"""``orderbook bench batches`` and ``single``: send orders through a group as fast as it answers.

The group consists of real processes with durable logs, and the clients run on the same machine. Each client keeps a
fixed number of batches in flight. The time runs from the encoding of the first batch until all nodes have applied
everything. CPU times are those that the operating system charged to each process meanwhile.
"""

from __future__ import annotations

import asyncio
import gc
from time import perf_counter, process_time
from typing import Any, NamedTuple

from orderbook.bench.engine import EntryContext, open_book
from orderbook.bench.nodes import NodeTimes, define_pairs, leader_first, percentiles, until_applied, urls_of
from orderbook.bench.order_flow import MIX, OrderFlow, Row
from orderbook.book.codec import pack
from orderbook.client.order_stream import BatchAnswer, OrderStream
from orderbook.server.local_group import LocalGroup
from raftgroup.runtime import Runtime
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.errors import GroupError

_APPLIED_POLL_SECONDS = 0.002  # part of the measured time


class Load(NamedTuple):
    """``commands`` in total, sent by ``clients`` that each keep ``window`` batches of ``batch`` commands in flight."""

    commands: int
    batch: int
    window: int
    clients: int


class Trader:
    """A client with its own connection and session. It sends batches that were prepared before."""

    def __init__(self, runtime: Runtime, stream: OrderStream, window: int, batches: list[list[Row]]) -> None:
        self.latencies: list[float] = []
        self.bytes = 0
        self.errors: list[GroupError] = []
        self.stream = stream
        self.session = SessionClient(runtime, stream, window=window)
        stream.on_connected = self.session.reconnected
        self._batches = iter(batches)
        self._window = window
        self._unanswered = 0
        self._done = asyncio.Event()

    async def run(self) -> None:
        """Send all batches and wait for their answers."""
        for _ in range(self._window):
            self._send_next()
        await self._done.wait()

    def _send_next(self) -> None:
        rows = next(self._batches, None)
        if rows is None:
            if self._unanswered == 0:
                self._done.set()
            return
        began = perf_counter()
        body = pack(rows)
        self.bytes += len(body)
        self._unanswered += 1

        def done(answer: BatchAnswer | None, error: GroupError | None) -> None:
            self._unanswered -= 1
            self.latencies.append(perf_counter() - began)
            if error is not None:
                self.errors.append(error)
            self._send_next()

        self.session.submit(len(rows), body, done)


async def measure(runtime: Runtime, group: LocalGroup, load: Load) -> dict[str, Any]:
    """Send ``load`` through a running group. Raises RuntimeError if a batch failed."""
    async with group.http_session() as http:
        nodes = await leader_first(http, group)
        addresses = urls_of(nodes)
        traders = []
        for number in range(load.clients):
            count = max(load.commands // load.clients // load.batch, 1)
            batches = prepared_batches(number, load.clients, count, load.batch)
            traders.append(Trader(runtime, OrderStream(runtime, http, addresses), load.window, batches))
        await define_pairs(runtime, http, addresses)
        gc.collect()
        gc.freeze()
        gc.disable()
        times = NodeTimes(nodes)
        own_before = process_time()
        began = perf_counter()
        await asyncio.gather(*(trader.run() for trader in traders))
        answered = perf_counter()
        statuses = await until_applied(http, group, _APPLIED_POLL_SECONDS)
        spent = perf_counter() - began
        gc.enable()
        times.stop()
        own = process_time() - own_before
        for trader in traders:
            await trader.stream.close()
    errors = [error for trader in traders for error in trader.errors]
    if errors:
        raise RuntimeError(f"{len(errors)} batches failed, the first one with {errors[0]!r}")
    commands = sum(len(trader.latencies) for trader in traders) * load.batch
    latencies = sorted(latency for trader in traders for latency in trader.latencies)
    return {
        "orders_per_second": int(commands / spent),
        "latency_ms": percentiles(latencies, (50, 99, 99.9)),
        "cpu_us_per_order": times.per_order(commands, own),
        "bytes_per_order": round(sum(trader.bytes for trader in traders) / commands, 1),
        "orders": commands,
        "applied_everywhere_after_ms": round((spent - (answered - began)) * 1000, 1),
        "state_hash_equal": len({status["state_hash"] for status in statuses}) == 1,
        "mix": MIX,
        "load": load._asdict(),
    }


def prepared_batches(seed: int, flows: int, count: int, batch: int) -> list[list[Row]]:
    """Return the batches of one order flow. ``seed`` is its number, and ``flows`` the total number of flows.

    The batches are applied to a scratch book as they are generated, so that few cancels target filled orders.
    """
    context = EntryContext()
    book = open_book(context)
    flow = OrderFlow(seed, first_id=seed + 1, step=flows)
    batches = []
    for _ in range(count):
        rows = flow.batch(batch)
        flow.follow(book.apply(context, pack(rows), batch))
        batches.append(rows)
    return batches
