"""``orderbook bench failover``: kill the leader repeatedly under load, and measure how long orders wait.

In each round a client sends batches to the leader at a constant rate. The leader is killed with SIGKILL. The measured
time ends with the first answer to a batch that was sent after the kill. The node is then started again, and the next
round begins when all nodes are online.

Meanwhile a second client reads all events of the log. At the end, the answers are compared with these events
(``order_ledger``), and the resulting book with the book of each node.
"""

from __future__ import annotations

import asyncio
from time import perf_counter
from typing import Any

import aiohttp

from orderbook.bench.nodes import define_pairs, leader_first, percentiles, until_applied, until_online, urls_of
from orderbook.bench.order_flow import MIX, PAIRS, OrderFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.bench.paced_load import EventReader, PacedTrader
from orderbook.bench.throughput import Trader, prepared_batches
from orderbook.book import Side
from orderbook.client.api import ApiClient
from orderbook.client.order_stream import BatchAnswer, OrderStream
from orderbook.client.websockets import WebSocketFeedSource
from orderbook.server.local_group import LocalGroup
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError

BEFORE_KILL_SECONDS = (0.5, 1.5)  # range of the random time under load before each kill
AFTER_ANSWER_SECONDS = 0.5  # of load
ROUND_SECONDS = 120.0
CALIBRATION_COMMANDS = 200_000
CALIBRATION_WINDOW = 16  # batches in flight
MAX_LEVELS = 1000  # more price levels than the order flow ever creates


class FailoverBench:
    def __init__(
        self, runtime: Runtime, http: aiohttp.ClientSession, group: LocalGroup, kills: int, batch: int
    ) -> None:
        self._runtime = runtime
        self._http = http
        self._group = group
        self._kills = kills
        self._batch = batch
        self._ledger = OrderLedger()
        self._commands = 0
        self._errors: list[GroupError] = []
        self._failovers: list[float] = []

    async def measure(self, rate: int | None) -> dict[str, Any]:
        """Run all rounds with ``rate`` orders per second, by default half of this machine's throughput."""
        await until_online(self._http, self._group)
        await define_pairs(self._runtime, self._http, self._group.addresses())
        source = WebSocketFeedSource(self._http, self._group.addresses())
        reader = EventReader(self._runtime, source, self._ledger)
        await reader.ready()
        rate = rate or await self._half_throughput()
        for number in range(self._kills):
            self._failovers.append(await self._round(number, rate))
            source.addresses = self._group.addresses()
        statuses = await until_applied(self._http, self._group)
        await reader.reached(statuses[0]["applied"])
        await reader.close()
        return {
            "failover_ms": {**percentiles(sorted(self._failovers), (50, 95)), "max": _milliseconds(self._failovers)},
            "kills": self._kills,
            "lost": self._ledger.lost,
            "duplicated": self._ledger.duplicated,
            "outcome_unknown": len(self._errors) * self._batch,
            "orders": self._commands,
            "acknowledged": self._ledger.acknowledged,
            "orders_per_second": rate,
            "state_hash_equal": len({status["state_hash"] for status in statuses}) == 1,
            "book_equal": await self._books_are_equal(),
            "mix": MIX,
        }

    async def _half_throughput(self) -> int:
        flow = self._kills
        batches = prepared_batches(flow, flow + 1, max(1, CALIBRATION_COMMANDS // self._batch), self._batch)
        stream = OrderStream(self._runtime, self._http, self._group.addresses())
        trader = Trader(self._runtime, stream, CALIBRATION_WINDOW, batches)
        began = perf_counter()
        await trader.run()
        await until_applied(self._http, self._group)
        spent = perf_counter() - began
        trader.session.close()
        await trader.stream.close()
        if trader.errors:
            raise trader.errors[0]
        return max(1, int(len(batches) * self._batch / spent / 2))

    async def _round(self, number: int, rate: int) -> float:
        """Kill the leader once. Return the seconds until a new order was answered."""
        nodes = await leader_first(self._http, self._group)
        leader, addresses = nodes[0], urls_of(nodes)
        first, recovered, ended = asyncio.Event(), asyncio.Event(), asyncio.Event()
        killed_at = answered_at = 0.0

        def on_answer(answer: BatchAnswer, sent: float) -> None:
            nonlocal answered_at
            first.set()
            if killed_at and sent > killed_at and not recovered.is_set():
                answered_at = perf_counter()
                recovered.set()
            self._ledger.answered(self._batch, answer.log_index, answer.first_ordinal, answer.events)

        flow = OrderFlow(number, first_id=number + 1, step=self._kills + 1)
        stream = OrderStream(self._runtime, self._http, addresses)
        trader = PacedTrader(self._runtime, stream, flow, self._batch, on_answer)
        async with asyncio.timeout(ROUND_SECONDS):
            running = asyncio.create_task(trader.run(self._batch / rate, ended))
            await first.wait()
            await asyncio.sleep(self._runtime.random.uniform(*BEFORE_KILL_SECONDS))
            killed_at = perf_counter()
            await self._group.kill(leader)
            await recovered.wait()
            await asyncio.sleep(AFTER_ANSWER_SECONDS)
            ended.set()
            await running
            await self._group.start_node(leader)
            await until_applied(self._http, self._group)
        self._commands += trader.commands
        self._errors += trader.errors
        await trader.close()
        return answered_at - killed_at

    async def _books_are_equal(self) -> bool:
        """Compare the book of each node with the one that results from the events of the log."""
        for address in self._group.addresses():
            api = ApiClient(self._runtime, self._http, [address])
            for pair in PAIRS:
                book = await api.book(pair.pair, MAX_LEVELS, consistency="weak")
                for side, rows in ((Side.BID, book["bids"]), (Side.ASK, book["asks"])):
                    if [tuple(row) for row in rows] != self._ledger.levels.side(pair.pair, side):
                        return False
        return True


async def measure(
    runtime: Runtime, group: LocalGroup, kills: int, batch: int, rate: int | None = None
) -> dict[str, Any]:
    """Kill the leader of a running group ``kills`` times. Raises GroupError, FeedBroken, TimeoutError."""
    async with group.http_session() as http:
        return await FailoverBench(runtime, http, group, kills, batch).measure(rate)


def _milliseconds(failovers: list[float]) -> float:
    return round(max(failovers) * 1000, 3)
