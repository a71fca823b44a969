"""Under load, the page applies every change, renders once per frame, and ends with the correct ladder.

One test loads a real node as heavily as the machine allows. The other uses a fake node at 10,000 changes a second. The
measured rates are printed; only their order of magnitude is asserted.
"""

from __future__ import annotations

import asyncio
from itertools import count
from pathlib import Path
from typing import Any

from playwright.async_api import Page

from orderbook import AsyncClient
from orderbook.bench.order_flow import OrderFlow
from orderbook.bench.paced_load import PacedTrader
from orderbook.client.pairs import steps_of
from support.browser.browsing import (
    SHOWN,
    chromium,
    is_live,
    ladder,
    needs_chromium,
    shown,
)
from support.browser.busy_node import BusyNode
from support.browser.market import LOT, TICK, Exchange
from support.process.processes import STABLE_LEADER, running_group

pytestmark = needs_chromium
COMMANDS_PER_SECOND = 14_000  # about 10,000 level changes, because some cancel out within an entry
BATCH = 20
BATCHES = 2_000  # a fixed number, so that a slow browser doesn't get more to do
PACE, PACE_SECONDS = 10_000, 5

WATCH = """() => {
    globalThis.longTasks = [];
    const look = new PerformanceObserver((list) => longTasks.push(...list.getEntries().map((task) => task.duration)));
    look.observe({ type: "longtask" });
    globalThis.began = performance.now();
    globalThis.framesBefore = orderBookPage.frames.count;
    globalThis.changesBefore = orderBookPage.market.book.changes;
}"""
TAKEN = "changes => orderBookPage.market.book.changes - changesBefore >= changes"
FIGURES = """() => ({
    seconds: (performance.now() - began) / 1000,
    changes: orderBookPage.market.book.changes - changesBefore,
    frames: orderBookPage.frames.count - framesBefore,
    longTasks: longTasks.length,
    longest: Math.max(0, ...longTasks),
})"""


async def measured(page: Page, changes: int) -> dict[str, Any]:
    """Wait until the page has applied ``changes`` since WATCH ran, and return the measurements."""
    await page.wait_for_function(TAKEN, arg=changes)
    figures: dict[str, Any] = await page.evaluate(FIGURES)
    seconds = figures["seconds"]
    print(
        f"{figures['changes'] / seconds:,.0f} changes/s and {figures['frames'] / seconds:.1f} frames/s "
        f"over {seconds:.1f} s; {figures['longTasks']} tasks over 50 ms, longest {figures['longest']:.0f} ms"
    )
    return figures


def renders_in_batches(figures: dict[str, Any]) -> bool:
    """Return whether several frames were rendered, with more than five changes per frame on average."""
    return bool(1 < figures["frames"] < figures["changes"] / 5)


async def test_the_page_follows_a_real_node_under_heavy_load(tmp_path: Path) -> None:
    async with running_group(tmp_path, size=1, environment=STABLE_LEADER) as running, chromium() as browser:
        exchange = Exchange(running)
        pair = await exchange.pair()
        await exchange.place(pair, "bid", 1, 1)
        ended, answers = asyncio.Event(), count(1)

        def answered(*_answer: object) -> None:
            if next(answers) == BATCHES:
                ended.set()

        async with AsyncClient(running.nodes) as client, shown(browser, exchange.page_of(pair)) as page:
            trader = PacedTrader(client, OrderFlow(1, pairs=[pair]), BATCH, answered)
            await is_live(page)
            await page.evaluate(WATCH)
            await trader.run(BATCH / COMMANDS_PER_SECOND, ended)
            await exchange.shows_the_book(page, pair)
            figures = await measured(page, 1)
            restarts = await page.evaluate("orderBookPage.market.feeds.map((feed) => feed.restarts)")
    assert not trader.errors
    assert restarts == [0, 0], "nothing was missed"
    assert renders_in_batches(figures)


async def test_ten_thousand_changes_a_second_are_drawn_frame_by_frame() -> None:
    node = BusyNode()
    await node.server.start_server()
    tick, lot = steps_of("ETH/USDC", TICK, LOT)
    try:
        async with chromium() as browser, shown(browser, str(node.server.make_url("/"))) as page:
            await is_live(page)
            await page.evaluate(WATCH)
            _, figures = await asyncio.gather(
                node.stream(PACE, PACE_SECONDS, frame=50), measured(page, PACE * PACE_SECONDS)
            )
            await page.wait_for_function("changes => orderBookPage.market.book.changes === changes", arg=node.sent)
            await page.wait_for_function("() => !orderBookPage.frames.waiting.has(orderBookPage.draws.Book)")
            right = {
                f"{side}s": [[str(tick.times(p)), str(lot.times(q)), str(n)] for p, q, n in node.book.rows(side, SHOWN)]
                for side in ("ask", "bid")
            }
            assert await ladder(page) == right
            assert await page.evaluate("orderBookPage.market.feeds.map((feed) => feed.restarts)") == [0, 0]
            assert renders_in_batches(figures)
    finally:
        await node.server.close()
