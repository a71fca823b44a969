"""``Client`` against node processes: the contract that it shares with ``Exchange``, the guide, and the examples."""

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
from support.paths import ROOT
from support.process.processes import SECONDS, finish, local, start_command

_BLOCK = re.compile(r"^```(python|text)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


@pytest.fixture(scope="module")
def venue(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        group = runner.run(stack.enter_async_context(local(tmp_path_factory.mktemp("group"), "--accounts", "spot")))
        try:
            with Client(group.nodes, patience=SECONDS) as client:
                yield client
        finally:
            runner.run(stack.aclose())


class TestClient(TradingContract):
    pass


async def python(*arguments: object) -> str:
    ended = await finish(await start_command(*arguments, program=[sys.executable, "-W", "error"]))
    assert (ended.code, ended.err) == (0, "")
    return ended.out


async def test_the_guide_prints_the_documented_output(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    page = (ROOT / "docs/python.md").read_text()
    options = re.search(r"^    orderbook local --auth none (.*)$", page, re.MULTILINE)[1].split()
    code, output = (
        "".join(text for found, text in _BLOCK.findall(page) if found == kind) for kind in ("python", "text")
    )
    async with local(tmp_path, *options) as group:
        monkeypatch.setenv("ORDERBOOK_NODES", group.nodes)
        assert await python("-c", code) == output


async def test_the_market_maker_trades_in_a_backtest_and_on_a_group(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    example, report = (
        ROOT / "examples/market_maker.py",
        r"(\d+) trades, position -?\d+\.\d+ ETH, profit -?\d+\.\d+ USDC\n",
    )
    assert int(re.fullmatch(report, await python(example))[1]) > 20
    async with local(tmp_path, "--accounts", "spot", "--population", 50) as group:
        monkeypatch.setenv("ORDERBOOK_NODES", group.nodes)
        with Client(patience=SECONDS) as client:
            while not (await asyncio.to_thread(client.recent_fills)):  # noqa: ASYNC110 - the simulated traders are ready
                await asyncio.sleep(0.1)
            assert re.fullmatch(report, await python(example, "--live", "--seconds", 2))
            assert len(client.past_orders(trader="maker")) > 0
            assert client.orders(trader="maker") == []
