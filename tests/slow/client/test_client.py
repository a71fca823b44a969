"""``Client`` against node processes: the contract that it shares with ``Exchange``, and the examples."""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from orderbook import Client, Exchange
from support.client import odd_values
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


def test_a_backtest_and_a_group_accept_the_same_values(venue: Client) -> None:
    exchange = Exchange((), accounts=True, start_ms=venue.time_ms())
    for each in (exchange, venue):
        odd_values.prepare(each)

    @settings(max_examples=300, deadline=None)
    @given(st.sampled_from(odd_values.ARGUMENTS), st.sampled_from(odd_values.ODD_VALUES) | st.text(max_size=3))
    @example(("trades", "start_ms"), 1.0)
    @example(("trades", "end_ms"), -1)
    @example(("order", "id"), "a b")
    @example(("balances", "trader"), "x" * 300)
    @example(("open_orders", "after"), "1")
    @example(("traders", "after"), "x" * 300)
    def compare(argument: tuple[str, str], value: object) -> None:
        assert odd_values.outcome(exchange, *argument, value) == odd_values.outcome(venue, *argument, value)

    compare()


async def test_the_market_maker_trades_in_a_backtest_and_on_a_group(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    example, report = (
        ROOT / "examples/market_maker.py",
        r"(?s).*\nprofit +-?[\d.]+ USDC\n.*\ntrades +(\d+)\n.*\ncomplete +yes\n",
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
