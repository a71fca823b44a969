"""``tests/tools/benchmarks.py batches``, ``single`` and ``client``: send orders through a group as fast as it answers.

The group consists of real processes with durable logs, and the clients run on the same machine. Each client keeps a
fixed number of batches in flight. The time runs from the encoding of the first batch until all nodes have applied
everything. CPU times are those that the operating system charged to each process meanwhile.
"""

from __future__ import annotations

import asyncio
import gc
from time import perf_counter, process_time
from typing import Any, NamedTuple

from orderbook.bench.nodes import (
    NodeTimes,
    client_of,
    define_pairs,
    have_equal_states,
    leader_first,
    percentiles,
    until_applied,
)
from orderbook.bench.order_flow import MIX, OrderFlow
from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import pack
from orderbook.book.messages.commands import CancelOrder, Command, Order, PlaceOrder, Row
from orderbook.book.messages.enums import Side, TimeInForce
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.server.local_group import LocalGroup
from raftgroup.sessions.errors import GroupError
from support.benchmarks.engine import EntryContext, open_book

_APPLIED_POLL_SECONDS = 0.002  # part of the measured time


class Load(NamedTuple):
    """``commands`` in total, sent by ``clients`` that each keep ``window`` batches of ``batch`` commands in flight."""

    commands: int
    batch: int
    window: int
    clients: int


class Trader:
    """Encodes and sends batches that were prepared before, with its own connection and session."""

    def __init__(self, client: AsyncClient, window: int, batches: list[list[Row]]) -> None:
        self.latencies: list[float] = []
        self.session = client.open_session(window=window)
        self._batches = iter(batches)
        self._window = window
        self._unanswered = 0
        self._error: GroupError | None = None
        self._done = asyncio.Event()

    async def run(self) -> None:
        """Send all batches and wait for their answers. Raises the GroupError of the first batch that failed."""
        for _ in range(self._window):
            self._send_next()
        await self._done.wait()
        if self._error is not None:
            raise self._error

    def _send_next(self) -> None:
        rows = next(self._batches, None)
        if rows is None:
            if self._unanswered == 0:
                self._done.set()
            return
        began = perf_counter()
        body = pack(rows)
        self._unanswered += 1

        def done(answer: BatchAnswer | None, error: GroupError | None) -> None:
            self._unanswered -= 1
            self.latencies.append(perf_counter() - began)
            if error is not None:
                self._error = self._error or error
            self._send_next()

        self.session.submit(len(rows), body, done)


class TypedTrader:
    """Calls ``execute_many`` as a user does: with commands as objects, and with typed results."""

    def __init__(self, client: AsyncClient, window: int, batches: list[list[Row]]) -> None:
        self.latencies: list[float] = []
        self._client = client
        self._batches = iter([[*map(command_of, rows)] for rows in batches])
        self._window = window

    async def run(self) -> None:
        """Send all batches and wait for their results. Raises GroupError."""
        await asyncio.gather(*(self._send_in_turn() for _ in range(self._window)))

    async def _send_in_turn(self) -> None:
        for commands in self._batches:
            began = perf_counter()
            await self._client.execute_many(commands)
            self.latencies.append(perf_counter() - began)


async def measure(group: LocalGroup, load: Load, kind: type[Trader | TypedTrader] = Trader) -> dict[str, Any]:
    """Send ``load`` through a running group. Raises GroupError if a batch failed."""
    count = max(load.commands // load.clients // load.batch, 1)
    flows = [prepared_batches(number, load.clients, count, load.batch) for number in range(load.clients)]
    nodes = await leader_first(group)
    async with client_of(group, nodes) as client:
        traders = [kind(client, load.window, batches) for batches in flows]
        await define_pairs(client)
        await until_applied(client, group)  # connects to all nodes before the time runs
        gc.collect()
        gc.freeze()
        gc.disable()
        times = NodeTimes(nodes)
        own_before = process_time()
        began = perf_counter()
        await asyncio.gather(*(trader.run() for trader in traders))
        answered = perf_counter()
        statuses = await until_applied(client, group, _APPLIED_POLL_SECONDS)
        spent = perf_counter() - began
        gc.enable()
        times.stop()
        own = process_time() - own_before
    commands = sum(len(trader.latencies) for trader in traders) * load.batch
    latencies = sorted(latency for trader in traders for latency in trader.latencies)
    return {
        "orders_per_second": int(commands / spent),
        "latency_ms": percentiles(latencies, (50, 99, 99.9)),
        "cpu_us_per_order": times.per_order(commands, own),
        "bytes_per_order": round(sum(len(pack(rows)) for batches in flows for rows in batches) / commands, 1),
        "orders": commands,
        "applied_everywhere_after_ms": round((spent - (answered - began)) * 1000, 1),
        "state_hash_equal": have_equal_states(statuses),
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


def command_of(row: Row) -> Command:
    """Return a command of ``OrderFlow`` as the object that a user would write."""
    kind, number, *fields = row
    if kind == c.CANCEL:
        return CancelOrder(number, *fields)
    pair, side, price, quantity, trader, *terms = fields
    time_in_force = TimeInForce.IOC if c.IOC in terms else TimeInForce.GTC
    return PlaceOrder(Order(number, pair, Side.of(side), price, quantity, trader, time_in_force=time_in_force))
