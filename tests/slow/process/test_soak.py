"""``orderbook load-test`` loads a running group and prints a summary."""

from __future__ import annotations

import asyncio
import json
import signal
from pathlib import Path

from orderbook import AsyncClient
from orderbook.book import EnableAccounts
from support.process.processes import SECONDS, STABLE_LEADER, command, finish, json_lines, running_group, start_command

PAIRS = ["ETH/USDC", "BTC/USDC"]


async def acknowledged(reports: asyncio.StreamReader, more_than: int) -> int:
    """Read reports until one has enough acknowledged orders, and return their number."""
    count = 0
    while count <= more_than:
        count = json.loads(await reports.readline())["acknowledged"]
    return count


async def test_soak_loses_nothing_in_a_failover_and_stops_on_sigterm(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=PAIRS, environment=STABLE_LEADER) as running:
        soaking = await start_command("load-test", "--rate", 1000, "--json", "--node", running.nodes)
        assert soaking.stdout is not None
        answered = await acknowledged(soaking.stdout, more_than=0)
        leader = await running.leader()
        await running.group.kill(leader)
        await running.api.group(consistency="strong")
        await acknowledged(soaking.stdout, more_than=answered + 2000)
        soaking.send_signal(signal.SIGTERM)
        ended = await finish(soaking)
        assert ended.code == 0, ended.err + ended.out
        summary = json_lines(ended.out)[-1]
        assert (summary["lost"], summary["duplicated"], summary["failed"]) == (0, 0, 0)
        assert summary["acknowledged"] == summary["sent"] > answered
        assert summary["longest_gap_ms"] > summary["latency_ms"]["p50"], "the failover caused a gap"
        again = await command("load-test", "--rate", 1000, "--seconds", 1, "--node", running.nodes)
        assert again.code == 0 and "lost: 0" in again.out, "a second run uses new order ids"


async def test_a_run_fails_without_pairs_and_without_funds(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1) as running:
        ended = await command("load-test", "--seconds", 1, "--node", running.nodes)
        assert ended.code == 2 and "pairs --define" in ended.err
        async with AsyncClient(running.nodes, timeout=SECONDS) as client:
            await client.execute(EnableAccounts())
            await client.define_pair("ETH/USDC", tick="0.01", lot="0.001")
            await client.deposit("tester", 1000, "ETH")
            await client.deposit("tester", 1_000_000, "USDC")
        ended = await command("load-test", "--seconds", 0.2, "--json", "--node", running.nodes)
        summary = json_lines(ended.out)[-1]
        assert (ended.code, summary["accepted"], summary["rejected"]) == (1, 0, summary["sent"])
        assert summary["rejections"]["insufficient_funds"] > 0
        assert "no order was accepted" in ended.err and "--trader" in ended.err
        ended = await command("load-test", "--seconds", 0.2, "--trader", "tester", "--node", running.nodes)
        assert ended.code == 0 and "insufficient_funds" not in ended.out, ended.out + ended.err
