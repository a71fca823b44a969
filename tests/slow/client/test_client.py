"""``Client`` against node processes: the contract that it shares with ``Exchange``, and the examples."""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from orderbook import Client
from support.client.contract import TradingContract
from support.client.programs import python
from support.paths import ROOT
from support.process.processes import LIKE_WINDOWS, SECONDS, command, finish, local, sandbox, start_command


@pytest.fixture(scope="module")
def venue(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        group = runner.run(stack.enter_async_context(local(tmp_path_factory.mktemp("group"), "--accounts", "spot")))
        try:
            with Client(group.nodes, timeout=SECONDS) as client:
                yield client
        finally:
            runner.run(stack.aclose())


class TestClient(TradingContract):
    pass


async def test_the_market_maker_trades_in_a_backtest_and_on_a_group(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    example, report = (
        ROOT / "examples/market_maker.py",
        r"(\d+) trades, position -?\d+\.\d+ ETH, profit -?\d+\.\d+ USDC\n",
    )
    assert int(re.fullmatch(report, await python(example))[1]) > 20
    async with sandbox(tmp_path, "--nodes", 1) as group:
        monkeypatch.setenv("ORDERBOOK_NODES", group.nodes)
        with Client(timeout=SECONDS) as client:
            assert re.fullmatch(report, await python(example, "--live", "--seconds", 2))
            assert len(client.past_orders(trader="maker")) > 0
            assert client.orders(trader="maker") == []


async def test_clients_need_no_posix_system(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with local(tmp_path, "--nodes", 1, "--no-history", "--pair", "ETH/USDC") as group:
        monkeypatch.setenv("PYTHONPATH", LIKE_WINDOWS["PYTHONPATH"])
        traded = await finish(await start_command(ROOT / "tests/tools/trade.py", group.nodes, program=[sys.executable]))
    assert traded.code == 0, traded.err
    assert await command("node") == (2, "", "Error: this command needs Linux or macOS; on Windows, run it in WSL\n")
