"""Sessions and order expiry keep working after a clock error or a suspension of the group."""

from __future__ import annotations

import asyncio
import os
import signal
from pathlib import Path

import pytest

from orderbook import AsyncClient
from orderbook.client.errors import ApiRejected
from support.process.processes import ENVIRONMENT, SECONDS, STABLE_LEADER, Running, command, running_group, until

PAIR = "ETH/USDC"
SESSION_MS = 8_000
DAYS = 400
OTHER_CLOCK = f"""
import time
right = time.time_ns
time.time_ns = lambda: right() + {DAYS} * 86_400 * 10**9
"""


async def resting(running: Running, trader: str) -> list[int]:
    return [order["id"] for order in (await running.api.orders(trader))["orders"]]


async def test_a_suspended_group_keeps_the_sessions_of_live_clients(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running:
        client = AsyncClient(running.nodes, timeout=SECONDS, cancel_on_disconnect=True, session_timeout_ms=SESSION_MS)
        await client.place("bid", PAIR, 1, 100, id=1, trader="alice")
        processes = [node.process for node in running.group.nodes if node.process is not None]
        for process in processes:
            process.send_signal(signal.SIGSTOP)
        woken = running.runtime.monotonic() + 1.2 * SESSION_MS / 1000
        await until(lambda: running.runtime.monotonic() > woken, "the session's timeout has passed")
        for process in processes:
            process.send_signal(signal.SIGCONT)
        await client.place("bid", PAIR, 1, 100, id=2, trader="alice")
        assert await resting(running, "alice") == [1, 2]
        await client.close()


async def test_sessions_and_expiry_work_after_the_clocks_were_ahead(tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(OTHER_CLOCK)
    ahead = {**ENVIRONMENT, "PYTHONPATH": os.pathsep.join([str(tmp_path), os.environ.get("PYTHONPATH", "")])}
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR], environment=ahead) as running:
        await running.api.place({"id": 1, "pair": PAIR, "side": "ask", "price": 300, "quantity": 1, "trader": "alice"})
        await running.group.stop()
        await running.group.start(STABLE_LEADER)  # only a leader reports log time
        await running.settled()
        await a_session_ends(running)
        await log_time_is_set_back(running)


async def a_session_ends(running: Running) -> None:
    client = AsyncClient(running.nodes, timeout=SECONDS, cancel_on_disconnect=True, session_timeout_ms=5_000)
    await client.place("bid", PAIR, 1, 100, id=2, trader="bob")
    await client._remote._batches._stream.close()  # disconnect without closing the session
    await until_no_orders(running, "bob")
    await client.close()


async def log_time_is_set_back(running: Running) -> None:
    async def place_for_a_moment() -> None:
        expires = running.runtime.wall_ms() + 5_000
        order = {"pair": PAIR, "side": "ask", "price": 300, "quantity": 1, "trader": "carol"}
        await running.api.place({**order, "time_in_force": "gtd", "expires": expires})

    node = ("--node", running.nodes)
    with pytest.raises(ApiRejected, match="expiry passed: log time is "):
        await place_for_a_moment()
    assert f"log time is {DAYS - 1} days, 23:" in (await command("status", *node)).err
    done = await command("admin", "set-log-time-back", *node)
    assert (done.code, f"set back by {DAYS - 1} days, 23:" in done.out) == (0, True), done
    assert "log time" not in (await command("status", *node)).err
    await place_for_a_moment()
    await until_no_orders(running, "carol")


async def until_no_orders(running: Running, trader: str) -> None:
    """Wait until the trader has no resting orders."""
    while await resting(running, trader):  # noqa: ASYNC110 - polls another process
        await asyncio.sleep(0.05)
