"""``orderbook local`` and ``sandbox``: a group that restarts its nodes, stops cleanly, and keeps its data."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import signal
import socket
import sys
from decimal import Decimal
from pathlib import Path

import pytest

from orderbook import AsyncClient
from orderbook.book._compiled import OPTION
from orderbook.cli.run.sandbox import FUNDS
from orderbook.installation import INTERPRETED
from support.ports import free_ports, is_free
from support.process.processes import SECONDS, command, finish, local, sandbox, start_command, until


async def test_the_group_restarts_with_its_data(tmp_path: Path) -> None:
    directory = tmp_path / "group"
    async with local(directory, "--nodes", 3, "--pair", "ETH/USDC") as group:
        placed = await command("place", "bid", "ETH/USDC", 2, 100, "--id", 7, "--trader", "bob", "--node", group.nodes)
        assert placed.code == 0, placed.err
    assert group.ended.code == 0 and "stopping" in group.ended.out
    for number in (1, 2, 3):
        assert (directory / f"node-{number}" / "node.log").stat().st_size > 0
    wrong = await command("local", "--dir", directory, "--auth", "none", "--nodes", 5)
    assert wrong.code == 2 and "3 nodes" in wrong.err
    async with local(directory) as group:
        orders = await command("orders", "--trader", "bob", "--json", "--node", group.nodes)
        assert [order["id"] for order in json.loads(orders.out)["orders"]] == [7]
        async with asyncio.timeout(SECONDS):
            while (status := await command("status", "--json", "--node", group.nodes)).code == 1:
                pass  # the read above needed only two of the nodes
        assert status.code == 0 and "auth is none" in status.err
        assert [node["name"] for node in json.loads(status.out)] == ["node-1", "node-2", "node-3"]
    assert group.ended.code == 0


async def test_the_sandbox_trades_as_printed_and_continues_after_a_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with sandbox(tmp_path, "--nodes", 1) as group, AsyncClient(group.nodes, timeout=SECONDS) as client:
        [python] = re.findall(r"Python +(.*)", group.printed)
        bought = await finish(await start_command("-c", python, program=[sys.executable]))
        assert "0.500 filled" in bought.out, bought.err
        sold = await command(*(await group.line(" +orderbook (place .*)"))[1].split(), "--node", group.nodes)
        assert "filled" in sold.out, sold.err
        balances = await client.balances(trader="alice")
        assert balances["ETH"].free == Decimal("20.4999")  # after the fee
        for pair in await client.pairs():
            book = await client.book(pair, depth=1000)
            assert min(sum(at.price * at.quantity for at in side) for side in (book.bids, book.asks)) > FUNDS["USDC"]
        trail = await client.audit_trail()
        assert "transferred" in {record.event for record in trail} and "sim-" not in str(trail)
        past = (await client.candles("ETH/USDC", "1m"))[:1400]
        assert len(past) == 1400 and all(candle.simulated for candle in past)
        endpoints = (tmp_path / "node-1" / "endpoints.json").read_text()
        for second in ("sandbox",), ("local", "--auth", "none", "--nodes", 1, "--port", 0), ("demo",):
            refused = await command(*second, "--dir", tmp_path)
            assert refused.code == 1 and f"running in {tmp_path}, at {group.nodes}/" in refused.err
        assert (tmp_path / "node-1" / "endpoints.json").read_text() == endpoints
    assert group.ended.code == 0 and "exited" not in group.ended.err
    assert "{" not in (tmp_path / "history.log").read_text(), "services also write plain logs"
    monkeypatch.setenv("ORDERBOOK_HOST", "192.0.2.1")  # a node that used this setting could not listen
    async with sandbox(tmp_path, "--nodes", 1) as group, AsyncClient(group.nodes, timeout=SECONDS) as client:
        assert await client.balances(trader="alice") == balances
        assert (await client.candles("ETH/USDC", "1m"))[:1400] == past
        report = await client.report()
        assert report.reconciled and sum(pair.trades for pair in report.pairs) < 10_000


async def test_the_sandbox_does_not_take_over_another_group(tmp_path: Path) -> None:
    (tmp_path / "node-1").mkdir()
    refused = await command("sandbox", "--dir", tmp_path, "--nodes", 1, "--port", 0)
    assert refused.code == 2 and "use a new or empty --dir" in refused.err
    assert os.listdir(tmp_path) == ["node-1"]


async def test_a_failed_start_can_be_retried(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        first = ("--dir", tmp_path, "--auth", "none", "--nodes", 3, "--port", min(taken.getsockname()[1], 65500))
        failed = await command("local", *first)
    assert failed.code == 1 and "client_port" in failed.err
    async with local(tmp_path, "--nodes", 3) as group:
        assert len(group.nodes.split(",")) == 3


async def test_the_group_does_not_start_without_the_auth_option(tmp_path: Path) -> None:
    refused = await command("local", "--dir", tmp_path / "group")
    assert refused.code == 2 and "--auth none" in refused.err
    assert not (tmp_path / "group").exists()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux signals a process when its parent ends")
async def test_nodes_exit_with_their_parent_process(tmp_path: Path) -> None:
    port = free_ports(1)
    async with local(tmp_path, "--nodes", 1, "--port", port) as group:
        assert not is_free(port)
        group.process.kill()
        await until(lambda: is_free(port), "the node is gone")


async def test_the_next_start_ends_the_processes_that_a_killed_group_has_left(tmp_path: Path) -> None:
    port = free_ports(1)
    async with local(tmp_path, "--nodes", 1, "--no-history", "--port", port) as killed:
        node = int((tmp_path / "node-1" / "member" / "lock").read_text())
        os.kill(node, signal.SIGSTOP)  # it now survives its parent, as on macOS
        killed.process.kill()
    try:
        assert not is_free(port)
        async with local(tmp_path, "--nodes", 1, "--no-history"):
            assert is_free(port)
    except AssertionError:
        os.kill(node, signal.SIGKILL)
        raise


async def test_the_leader_can_be_killed_as_printed_and_is_restarted(tmp_path: Path) -> None:
    async with local(tmp_path, "--pair", "ETH/USDC", "--no-history") as group:
        [(leader, pid)] = re.findall(r"leader: (\S+)\n.*: kill -9 (\d+)", group.printed)
        os.kill(int(pid), signal.SIGKILL)
        await group.line(rf"{leader} was killed \(SIGKILL\)")
        await group.line(f"restarting {leader} in 10 s")
        placed = await command("place", "bid", "ETH/USDC", 2, 100, "--id", 7, "--trader", "bob", "--node", group.nodes)
        assert placed.code == 0, placed.err
        await group.line(f"{leader} is running again")
        address = group.nodes.split(",")[int(leader[-1]) - 1]
        orders = await command("orders", "--trader", "bob", "--json", "--node", address)
        assert [order["id"] for order in json.loads(orders.out)["orders"]] == [7]
    assert "{" not in group.printed + group.ended.err + (tmp_path / leader / "node.log").read_text()


async def test_a_node_that_cannot_be_restarted_stays_down_with_the_reason(tmp_path: Path) -> None:
    async with local(tmp_path, "--nodes", 1, "--no-history") as group:
        member = tmp_path / "node-1" / "member"
        os.kill(int((member / "lock").read_text()), signal.SIGKILL)
        await group.line("restarting node-1")
        shutil.rmtree(member)
        member.write_text("not a directory")
        await group.process.wait()
    assert group.ended.code == 1
    assert re.search("node-1 stays down: .* critical the node can't start", group.ended.err, re.DOTALL)


async def test_an_interpreted_engine_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "sitecustomize.py").write_text(f"import sys; sys._xoptions[{OPTION!r}] = True")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    async with local(tmp_path, "--nodes", 1, "--no-history") as group:
        status, version = await command("status", "--node", group.nodes), await command("--version")
    assert re.fullmatch(r"orderbook [\d.]+, interpreted engine, Python [\d.]+\n", version.out)
    for text in (group.ended.err, status.err, version.err, (tmp_path / "node-1" / "node.log").read_text()):
        assert text.count(INTERPRETED) == 1
    assert group.ended.err == f"note: {INTERPRETED}\n"
