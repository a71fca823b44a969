"""Measure how fast a history catches up with a node that has executed the order flow of the benchmarks.

Usage: PYTHONPATH=tests .venv/bin/python tests/tools/history_rate.py
"""

from __future__ import annotations

import tempfile
import time
from contextlib import closing
from dataclasses import astuple
from pathlib import Path
from typing import Any, NamedTuple

import uvloop

from orderbook import AsyncClient
from orderbook.addons.history.archives import Archives
from orderbook.addons.history.database import Database
from orderbook.addons.history.follower import Follower
from orderbook.addons.history.source import Source
from orderbook.bench.order_flow import PAIRS, OrderFlow
from support.process.postgresql import running_postgresql
from support.process.processes import SECONDS, Running, running_group

COMMANDS = 50_000
BATCH = 100


class Encoded(NamedTuple):
    row: tuple[Any, ...]

    def encoded(self) -> tuple[Any, ...]:
        return self.row


async def trade(running: Running) -> int:
    """Execute the commands, and return the last index."""
    for pair in PAIRS:
        await running.api.define_pair({"pair": pair.pair, "tick": pair.tick, "lot": pair.lot})
    flow = OrderFlow(1)
    async with AsyncClient(running.nodes) as client:
        for _ in range(COMMANDS // BATCH):
            results = await client.execute_many(map(Encoded, flow.batch(BATCH)))
            flow.follow((fill.kind, 0, *astuple(fill)[1:]) for result in results for fill in result.fills)
    return results[-1].index


async def catch_up(running: Running, name: str, last: int) -> str:
    source = Source(running.runtime, AsyncClient(running.api.addresses, http=running.http), Archives([]))
    with closing(Database(name)) as database:
        follower, began = Follower(running.runtime, source, database), time.monotonic()
        following = running.runtime.spawn(follower.run(), "follow")
        await follower.progress.until(lambda: follower.position.log_index >= last, SECONDS, "the last entry")
        seconds = time.monotonic() - began
        following.cancel()
    assert follower.position.gaps == 0
    return f"{COMMANDS / seconds:,.0f} commands/s, {follower.events / seconds:,.0f} events/s"


async def main(directory: Path) -> None:
    async with running_group(directory, 1) as running:
        last, file = await trade(running), directory / "history.sqlite"
        rate = await catch_up(running, str(file), last)
        print(f"SQLite: {rate}, {file.stat().st_size / COMMANDS:.0f} bytes per command")
        with running_postgresql(fsync=True) as server:
            print(f"PostgreSQL: {await catch_up(running, server.empty_database(), last)}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        uvloop.run(main(Path(temporary)))
