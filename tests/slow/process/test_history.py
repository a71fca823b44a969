"""Simulated traders trade while PostgreSQL, its pooler and two histories are killed. The archive has the truth."""

from __future__ import annotations

import asyncio
import json
import signal
from collections import Counter
from contextlib import AsyncExitStack
from decimal import Decimal
from pathlib import Path
from random import Random, SystemRandom
from typing import Any

import psycopg
import pytest

from orderbook.protocol.candles import INTERVALS
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient, HistoryClient
from support.history.logs import check_candles
from support.process.archive_variables import PUBLIC_KEY, archiving_to
from support.process.postgresql import PostgreSql, running_postgresql
from support.process.processes import ENVIRONMENT, SECONDS, command, end_group, json_lines, raise_it, until

PAIR = "ETH/USDC"
OPTIONS = ["--accounts", "spot", "--pair", f"{PAIR}:tick=0.01:lot=0.001:maker_fee=0.1%:taker_fee=0.2%"]
SECOND_WRITER = ["history", "--port", "0", "--probe-port", "0"]


@pytest.mark.parametrize("rounds", [1, pytest.param(8, marks=[pytest.mark.long, pytest.mark.timeout(900)])])
async def test_the_history_is_complete_and_has_no_duplicates(tmp_path: Path, rounds: int) -> None:
    seed = SystemRandom().getrandbits(32)
    print(f"seed {seed}")
    async with AsyncExitStack() as stack:
        server = stack.enter_context(running_postgresql())
        server.start_pooler()
        url, archive, runtime = server.empty_database(), (tmp_path / "archive").as_uri(), AsyncioRuntime(raise_it)
        group = LocalGroup(runtime, tmp_path, 1, OPTIONS, tls=True, history=True)
        stack.push_async_callback(end_group, group)
        variables = {"ORDERBOOK_DATABASE": url, "ORDERBOOK_ARCHIVE__INTERVAL": "1", **archiving_to(archive, tmp_path)}
        await group.start({**ENVIRONMENT, **variables})
        http = await stack.enter_async_context(group.http_session())
        api = ApiClient(runtime, http, group.addresses(), timeout=SECONDS)
        await group.start_service("second", SECOND_WRITER)
        traders = await group.start_service("population", ["population", "--traders", "30", "--rate", "20"])
        await until(lambda: "30 traders" in traders.log_file.read_text(), "the traders have started")
        await kill_at_random(Random(seed), rounds, server, group, HistoryClient(api))
        traders.process.send_signal(signal.SIGINT)
        assert await traders.process.wait() == 0, traders.log_file.read_text()
        async with asyncio.timeout(SECONDS):
            while (await api.book(PAIR))["bids"]:  # noqa: ASYNC110 - their orders end with their session
                await asyncio.sleep(0.1)
        order = {"pair": PAIR, "quantity": 1, "price": 300_000, "trader": "sim-trend"}
        await api.place([{**order, "side": side} for side in ("bid", "ask") * 1000])  # more than a page of fills
        last = (await api.halt(cancel=True))["index"]
        assert (await HistoryClient(api).status(min_index=last))["missing"] == []
        while (await api.group())["archive"]["index"] < last:  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        events = json_lines(
            (await command("archive", "export", archive, "--public-key", PUBLIC_KEY, "--until", last)).out
        )
        fills = [event for event in events if event["event"] == "fill"]
        check_tables(url, events, fills)
        for interval in INTERVALS:
            candles = (await HistoryClient(api).candles(PAIR, interval, start_ms=0, limit=1000))["candles"]
            check_candles(candles, interval, fills, tick="0.01", lot="0.001")
            assert sum(candle["trades"] for candle in candles) == len(fills) > 1000
        connection = "--node", api.address, "--ca", group.ca, "--timeout", SECONDS
        listed = await command("fills", "--json", "--limit", 10_000, *connection)
        assert [fill["trade_id"] for fill in json.loads(listed.out)["fills"]] == [*range(1, len(fills) + 1)][-10_000:]
        assert len((await command("trades", PAIR, "--limit", 3, *connection)).out.splitlines()) == 1 + 3
        days = (await command("candles", PAIR, "--interval", "1d", *connection)).out.splitlines()[1:]
        assert sum(int(day.split()[7]) for day in days) == len(fills)
        trail = (await command("audit", "--event", "pair_defined", *connection)).out
        assert "max_price=none" in trail and "taker_fee=0.2%" in trail
        assert group.services["second"].running, group.services["second"].log_file.read_text()


async def kill_at_random(
    random: Random, rounds: int, server: PostgreSql, group: LocalGroup, history: HistoryClient
) -> None:
    victims = ["postgresql", "postgresql", "pooler", "history", "second"] * rounds
    random.shuffle(victims)
    for victim in victims:
        await history.status(consistency="strong")
        await asyncio.sleep(random.random())
        if victim == "postgresql":
            server.kill()
            await asyncio.to_thread(server.start)
        elif victim == "pooler":
            server.kill_pooler()
            await asyncio.to_thread(server.start_pooler)
        else:
            assert group.services[victim].running, group.services[victim].log_file.read_text()
            await group.kill(group.services[victim])
            await (group.start() if victim == "history" else group.start_service(victim, SECOND_WRITER))
    while not (await history.fills(limit=1))["fills"]:  # noqa: ASYNC110
        await asyncio.sleep(0.1)


def check_tables(url: str, events: list[dict[str, Any]], fills: list[dict[str, Any]]) -> None:
    filled: Counter[int] = Counter()
    for fill in fills:
        filled.update({fill["bid_order_id"]: fill["quantity"], fill["ask_order_id"]: fill["quantity"]})
    with psycopg.connect(url) as connection:
        trades = connection.execute("SELECT log_index, ordinal, price, quantity FROM trades ORDER BY id").fetchall()
        orders = connection.execute("SELECT id, filled, finished, complete FROM orders ORDER BY id").fetchall()
        transfers = connection.execute("SELECT reference, amount FROM transfers ORDER BY log_index, ordinal").fetchall()
        values = connection.execute("SELECT value FROM decimal_trades ORDER BY id").fetchall()
    assert values == [(Decimal(fill["price"] * fill["quantity"]).scaleb(-5),) for fill in fills]
    deposits = [(event["reference"], int(event["amount"])) for event in events if event["event"] == "transferred"]
    assert transfers == deposits != []
    assert trades == [(fill["index"], fill["ordinal"], fill["price"], fill["quantity"]) for fill in fills]
    accepted = [event["order_id"] for event in events if event["event"] == "accepted"]
    assert orders == [(id, filled[id], True, True) for id in accepted]
