"""``tests/tools/benchmarks.py failover``: kill the leader repeatedly under load, and measure how long orders wait.

In each round a client sends batches to the leader at a constant rate. The leader is killed with SIGKILL. The measured
time ends with the first answer to a batch that was sent after the kill. The node is then started again, and the next
round begins when all nodes are online.

Meanwhile a second client reads all events of the log. At the end, the answers are compared with these events
(``order_ledger``), and the resulting book with the book of each node.
"""

from __future__ import annotations

import asyncio
from random import Random
from time import perf_counter
from typing import Any

from orderbook.bench.nodes import (
    client_of,
    define_pairs,
    have_equal_states,
    leader_first,
    percentiles,
    until_applied,
    until_online,
)
from orderbook.bench.order_flow import MIX, PAIRS, OrderFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.bench.paced_load import EventReader, PacedTrader
from orderbook.book import Side, TopOfBook
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.server.local_group import LocalGroup, NodeProcess
from raftgroup.sessions.errors import GroupError
from support.benchmarks.throughput import Trader, prepared_batches

BEFORE_KILL_SECONDS = (0.5, 1.5)  # range of the random time under load before each kill
AFTER_ANSWER_SECONDS = 0.5  # of load
ROUND_SECONDS = 120.0
CALIBRATION_COMMANDS = 200_000
CALIBRATION_WINDOW = 16  # batches in flight
MAX_LEVELS = 1000  # more price levels than the order flow ever creates


class FailoverBench:
    def __init__(self, client: AsyncClient, group: LocalGroup, kills: int, batch: int) -> None:
        self._client = client
        self._group = group
        self._kills = kills
        self._batch = batch
        self._ledger = OrderLedger()
        self._commands = 0
        self._errors: list[GroupError] = []
        self._failovers: list[float] = []

    async def measure(self, rate: int | None) -> dict[str, Any]:
        """Run all rounds with ``rate`` orders per second, by default half of this machine's throughput."""
        await until_online(self._client, self._group)
        await define_pairs(self._client)
        reader = EventReader(self._client, self._ledger)
        await reader.ready()
        rate = rate or await self._half_throughput()
        for number in range(self._kills):
            nodes = await leader_first(self._group)
            async with client_of(self._group, nodes) as client:
                self._failovers.append(await self._round(client, nodes[0], number, rate))
        statuses = await until_applied(self._client, self._group)
        await reader.reached(statuses[0].applied)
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
            "state_hash_equal": have_equal_states(statuses),
            "book_equal": await self._books_are_equal(),
            "mix": MIX,
        }

    async def _half_throughput(self) -> int:
        flow = self._kills
        batches = prepared_batches(flow, flow + 1, max(1, CALIBRATION_COMMANDS // self._batch), self._batch)
        trader = Trader(self._client, CALIBRATION_WINDOW, batches)
        began = perf_counter()
        await trader.run()
        await until_applied(self._client, self._group)
        spent = perf_counter() - began
        trader.session.close()
        return max(1, int(len(batches) * self._batch / spent / 2))

    async def _round(self, client: AsyncClient, leader: NodeProcess, number: int, rate: int) -> float:
        """Kill the leader, to which ``client`` connects first. Return the seconds until a new order was answered."""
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
        trader = PacedTrader(client, flow, self._batch, on_answer)
        async with asyncio.timeout(ROUND_SECONDS):
            running = asyncio.create_task(trader.run(self._batch / rate, ended))
            await first.wait()
            await asyncio.sleep(Random().uniform(*BEFORE_KILL_SECONDS))
            killed_at = perf_counter()
            await self._group.kill(leader)
            await recovered.wait()
            await asyncio.sleep(AFTER_ANSWER_SECONDS)
            ended.set()
            await running
            await self._group.start_node(leader)
            await until_applied(self._client, self._group)
        self._commands += trader.commands
        self._errors += trader.errors
        trader.close()
        return answered_at - killed_at

    async def _books_are_equal(self) -> bool:
        """Compare the book of each node with the one that results from the events of the log."""
        for node in self._group.nodes:
            async with client_of(self._group, [node]) as client:
                for pair in PAIRS:
                    book = await client.query(TopOfBook(pair.pair, MAX_LEVELS), consistency="weak")
                    expected = [self._ledger.levels.side(pair.pair, side) for side in (Side.BID, Side.ASK)]
                    if [book.bids, book.asks] != expected:
                        return False
        return True


async def measure(group: LocalGroup, kills: int, batch: int, rate: int | None = None) -> dict[str, Any]:
    """Kill the leader of a running group ``kills`` times. Raises GroupError, FeedBroken, TimeoutError."""
    async with client_of(group) as client:
        return await FailoverBench(client, group, kills, batch).measure(rate)


def _milliseconds(failovers: list[float]) -> float:
    return round(max(failovers) * 1000, 3)
