"""``orderbook watch`` on a terminal, with groups of real processes."""

from __future__ import annotations

import asyncio
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from support.process.processes import SECONDS, STABLE_LEADER, Running, finish, running_group, start_command
from support.terminal.terminal import CTRL_C, Terminal, terminal

PAIR = "ETH/USDC"
PRICES = ["3002.00", "3001.00", "3000.00", "2999.00"]
# A change is marked for a second, which a stalled test could miss.
WITH_LASTING_MARKS = """
import runpy
from orderbook.cli.watch import market_view
market_view.CHANGE_SHOWN_MS *= 3600
runpy.run_module("orderbook", run_name="__main__")
"""


async def place(running: Running, side: str, price: int, quantity: int) -> None:
    """Place an order in ticks of 0.01 and lots of 0.001."""
    order = {"pair": PAIR, "side": side, "price": price, "quantity": quantity, "trader": "alice"}
    await running.api.place(order)


@asynccontextmanager
async def group_with_a_book(root: Path, size: int) -> AsyncIterator[Running]:
    async with running_group(root, size, environment=STABLE_LEADER) as running:
        await running.api.define_pair({"pair": PAIR, "tick": "0.01", "lot": "0.001"})
        await place(running, "ask", 300200, 4000)
        await place(running, "ask", 300100, 1000)
        await place(running, "bid", 300000, 2000)
        await place(running, "bid", 299900, 3000)
        yield running


def watching(running: Running, *options: object, columns: int = 110, rows: int = 34, **environment: str):  # type: ignore[no-untyped-def]
    words = (sys.executable, "-c", WITH_LASTING_MARKS, "watch", PAIR, "--node", running.nodes, *options)
    return terminal(*words, columns=columns, rows=rows, environment=environment)


def level(shown: Terminal, price: str) -> list[str]:
    """Return the visible cells of a price level: price, quantity, a sign if it changed, total, orders, and trades."""
    return next((line.split() for line in shown.lines if line.strip().startswith(price)), [])


def prices(shown: Terminal) -> list[str]:
    """Return the prices of all levels, from the top."""
    return [line.split()[0] for line in shown.lines if line.strip()[:2] in ("29", "30")]


async def test_book_trades_and_leader_are_updated(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 3) as running, watching(running) as shown:
        await shown.shows("ETH/USDC", "spread 1.00", "live from http://", "node-3")
        await shown.until(lambda one: prices(one) == PRICES, "all levels")
        await shown.until(lambda one: level(one, "2999.00")[1:4] == ["3.000", "5.000", "1"], "the total of both levels")
        leader = await running.leader()
        await shown.shows(f"leader {leader.name}", f"{leader.name}\u00a0leader")

        await place(running, "bid", 300050, 7000)
        await shown.until(lambda one: level(one, "3000.50")[1:3] == ["7.000", "+"], "the new level, marked as changed")
        await place(running, "ask", 300050, 500)
        await shown.shows("last 3000.50", "sells")
        await shown.until(lambda one: level(one, "3000.50")[1:3] == ["6.500", "-"], "the smaller quantity")

        await running.group.kill(leader)
        await shown.shows(f"before: {leader.name}", "no\u00a0answer", "live from")
        await shown.until(lambda one: f"leader {leader.name}" not in one.text, "only the new leader")
        await place(running, "bid", 300060, 1000)
        await shown.until(lambda one: level(one, "3000.60")[1:2] == ["1.000"], "an order that the new leader accepted")

        shown.press(CTRL_C)
        assert await shown.ended() == 0
        assert shown.is_restored and shown.text.strip() in ("", "^C")


async def test_earlier_trades_are_shown(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running:
        await place(running, "bid", 300100, 250)
        async with watching(running) as shown:
            await shown.shows("last 3001.00", "0.250", "buys")
            await place(running, "ask", 300000, 125)
            await shown.shows("last 3000.00-", "0.125", "sells")
            await shown.until(lambda one: one.text.count("buys") == 1, "the earlier trade, once")


async def test_the_layout_adapts_to_the_size_of_the_terminal(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running, watching(running) as shown:
        await shown.until(
            lambda one: "trades" in one.lines[1] and "live from" in one.text, "the trades beside the price levels"
        )
        shown.resize(60, 24)
        await shown.until(
            lambda one: one.lines[0].startswith(PAIR) and "trades" not in one.lines[1] and "trades" in one.text,
            "the trades below the price levels",
        )
        await shown.until(lambda one: prices(one) == PRICES, "all levels")
        await shown.until(lambda one: level(one, "2999.00")[1:] == ["3.000", "5.000", "1"], "a level without a bar")
        await shown.shows("leader node-1", "node-1\u00a0leader", "live from")
        shown.resize(36, 12)
        await shown.until(lambda one: "total" not in one.text and "leader" in one.text, "fewer columns and rows")
        await shown.until(lambda one: prices(one) == ["3001.00", "3000.00"], "the best of each side")
        shown.resize(140, 40)
        await shown.until(lambda one: "trades" in one.lines[1] and "█" in one.text, "bars where there is room")


async def test_after_the_loss_of_the_group_the_last_state_stays_visible(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running, watching(running) as shown:
        await shown.shows("live from", "leader node-1", *PRICES)
        [node] = running.group.nodes
        await running.group.kill(node)
        await shown.shows("disconnected since", "no node answers since")
        await shown.until(lambda one: prices(one) == PRICES, "the last known levels")
        await running.group.start()
        await shown.shows("live from")
        await place(running, "bid", 300010, 1000)
        await shown.until(lambda one: level(one, "3000.10")[1:2] == ["1.000"], "an order after the restart")
        await shown.until(lambda one: "disconnected" not in one.text and "no node" not in one.text, "no warning")


async def test_a_signal_restores_the_terminal(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running, watching(running) as shown:
        await shown.shows("live from")
        assert not shown.is_restored
        shown.signal(signal.SIGTERM)
        assert await shown.ended() == 128 + signal.SIGTERM
        assert shown.is_restored


async def test_no_color_is_respected(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running:
        async with watching(running) as shown:
            await shown.shows("live from", *PRICES)
            assert {"green", "red"} <= shown.colours
        async with watching(running, NO_COLOR="1") as shown:
            await shown.shows("live from", *PRICES)
            assert shown.colours == {"default"}


async def test_a_pipe_gets_lines(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), group_with_a_book(tmp_path, 1) as running:
        process = await start_command("watch", PAIR, "--node", running.nodes, "--seconds", SECONDS)
        assert process.stdout is not None
        first = {(await process.stdout.readline()).decode().strip() for _ in range(2)}
        term = (await running.api.group())["term"]
        assert first == {"best: bid 3000.00, ask 3001.00", f"leader node-1, term {term}"}
        await running.until_metric('orderbook_stream_consumers{feed="fills"} 1.0')
        await place(running, "bid", 300100, 250)
        trade = (await process.stdout.readline()).decode().strip()
        assert trade.endswith(" trade: taker buys 0.250 at 3001.00")
        process.send_signal(signal.SIGINT)
        done = await finish(process)
    assert (done.code, "\x1b" in done.out, done.err) == (0, False, "")


async def test_a_dumb_terminal_gets_lines(tmp_path: Path) -> None:
    async with (
        asyncio.timeout(SECONDS),
        group_with_a_book(tmp_path, 1) as running,
        watching(running, TERM="dumb") as shown,
    ):
        await shown.shows("best: bid 3000.00, ask 3001.00", "leader node-1, term")
        shown.press(CTRL_C)
        assert await shown.ended() == 0
