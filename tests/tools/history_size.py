"""Measure how much a SQLite history grows for each order, and how much of that retention leaves.

A thousand traders with accounts send 40 orders/s in one pair. Each order is a separate entry, and has a client order
id of 36 characters.

Usage: PYTHONPATH=tests .venv/bin/python tests/tools/history_size.py
"""

from __future__ import annotations

import asyncio
import tempfile
from contextlib import closing
from pathlib import Path
from random import Random
from uuid import UUID

from orderbook import book
from orderbook.addons.history import writer
from orderbook.addons.history.database import Database, used_bytes
from orderbook.book.messages.constants import FIRST_ASSIGNED_ID
from orderbook.protocol.candles import DAY
from support.history.database_contract import expire, write
from support.history.logs import PAIRS, START_MS, Log

ORDERS = 36_000  # a quarter of an hour, for which the history has a row of totals
TRADERS = [f"trader-{number:05}" for number in range(1000)]


def trade(log: Log, fills: bool) -> None:
    """Place orders that are all cancelled, or of which each second one fills the one before it."""
    random = Random(1)
    for number in range(ORDERS):
        log.context.now_ms += 25
        log.context.elapsed_ms += 25
        side = book.Side.BID if fills and number % 2 else book.Side.ASK
        name = str(UUID(int=random.getrandbits(128)))
        log.place(None, side, 3000, 2, random.choice(TRADERS), client_order_id=name)
        if not fills:
            log.do(book.CancelOrder(FIRST_ASSIGNED_ID + number))


async def measure(file: Path, fills: bool) -> str:
    log = Log(accounts=True)
    for name in TRADERS:
        log.do(*(book.Deposit(f"{name} {asset}", START_MS, name, asset, 10**14) for asset in PAIRS[0].split("/")))
    funded = len(log.entries)
    log.context.now_ms += DAY
    trade(log, fills)
    assert len(log.fills()) == fills * ORDERS // 2
    log.context.now_ms += DAY
    log.do(book.HaltPair(PAIRS[0]))
    with closing(Database(str(file))) as database:
        await write(database, log.batch(1, funded + 1))
        await expire(database, 0, log.context.now_ms)
        empty = await database.read(used_bytes)
        for first in range(funded + 2, len(log.entries) + 1, 100):
            await database.write(writer.append, "one", log.batch(first, min(first + 99, len(log.entries))))
        grown = await database.read(used_bytes) - empty
        await expire(database, 0, log.context.now_ms)
        left = await database.read(used_bytes) - empty
    return f"{grown / ORDERS:.0f} bytes per order; retention leaves {left / ORDERS:.0f}"


if __name__ == "__main__":
    for name, fills in ("cancelled", False), ("filled", True):
        with tempfile.TemporaryDirectory() as temporary:
            print(f"{name}: {asyncio.run(measure(Path(temporary, 'history.sqlite'), fills))}")
