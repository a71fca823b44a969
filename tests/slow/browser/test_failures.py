"""The page reports failed nodes and connections, reconnects, and shows the correct book again."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import urlsplit

from playwright.async_api import Browser

from support.browser.browsing import (
    chromium,
    has_text,
    is_live,
    needs_chromium,
    shown,
)
from support.browser.market import Exchange
from support.network.relay import Relay
from support.process.processes import ENVIRONMENT, STABLE_LEADER, running_group

pytestmark = needs_chromium
RETAINED = 1000  # entries that a node keeps for resuming streams; the minimum setting
RESTARTS = "orderBookPage.market.feeds[0].restarts"


@asynccontextmanager
async def market(
    root: Path, size: int = 3, environment: Mapping[str, str] = ENVIRONMENT
) -> AsyncIterator[tuple[Exchange, Browser, str]]:
    """Run a browser and a new group that has one pair with resting orders."""
    async with running_group(root, size, environment=environment) as running, chromium() as browser:
        exchange = Exchange(running)
        pair = await exchange.pair()
        await exchange.place(pair, "ask", 3000, 400)
        await exchange.place(pair, "bid", 2990, 500)
        yield exchange, browser, pair


def is_leader(name: str) -> str:
    return f"#members tr[data-role=leader] td:first-child:has-text('{name}')"


async def leader_after(exchange: Exchange, before: str) -> str:
    leader = before
    while leader == before:
        leader = (await exchange.running.leader()).name
    return leader


async def test_when_the_leader_is_killed_a_followers_page_shows_the_new_one(tmp_path: Path) -> None:
    async with market(tmp_path, environment=STABLE_LEADER) as (exchange, browser, pair):
        leader = await exchange.running.leader()
        at = next(n for n, node in enumerate(exchange.running.group.nodes) if node is not leader)
        async with shown(browser, exchange.page_of(pair, at)) as page:
            await is_live(page)
            await page.click("#state")
            await page.wait_for_selector(is_leader(leader.name))
            await exchange.running.group.kill(leader)
            new = await leader_after(exchange, leader.name)
            await page.wait_for_selector(is_leader(new))
            await has_text(page, "#leaders", f"{new} leads")
            await has_text(page, "#leaders", f"{leader.name} leads")  # the previous leader is still listed
            first = await page.locator("#leaders li").last.text_content()
            assert first is not None and first.startswith("before "), (
                "the first leader was elected before the page opened"
            )
            await page.wait_for_selector("#members tr[data-role=lost]")
            await exchange.place(pair, "bid", 2991, 100)
            await exchange.shows_the_book(page, pair)
            await is_live(page)


async def test_the_page_switches_to_another_node_when_its_node_is_killed(tmp_path: Path) -> None:
    async with market(tmp_path) as (exchange, browser, pair):
        group = exchange.running.group
        async with shown(browser, exchange.page_of(pair, 0)) as page:
            await is_live(page)
            await exchange.shows_the_book(page, pair)
            origin = await page.evaluate("'http://' + new URL(orderBookPage.market.feeds[0].socket.url).host")
            used = group.nodes[group.addresses().index(origin)]  # after a stall, it is no longer the first node
            await group.kill(used)
            await exchange.place(pair, "bid", 2992, 700)
            await exchange.shows_the_book(page, pair)
            await has_text(page, "#state[data-state=degraded]", f"; {used.name} is down")
            assert await page.evaluate(RESTARTS) == 0, "the feed resumed at its last sequence"
            await page.fill("#entry-price", "29.95")
            await page.fill("#entry-quantity", "0.125")
            await page.click("#entry-send")
            await has_text(page, "#entry-outcome", "0.125 open")
            await exchange.shows_the_book(page, pair)
            await page.wait_for_selector("#stale", state="hidden")
            await group.start()
            await page.wait_for_selector("#state[data-state=live]")


async def test_without_a_majority_the_last_known_book_stays_and_is_marked(tmp_path: Path) -> None:
    async with market(tmp_path) as (exchange, browser, pair):
        group = exchange.running.group
        async with shown(browser, exchange.page_of(pair, 0)) as page:
            await exchange.shows_the_book(page, pair)
            for node in group.nodes[1:]:
                await group.kill(node)
            await has_text(page, "#state", "No leader: orders wait until one is elected. This is the last known book.")
            await page.wait_for_selector("#stale:not([hidden])")
            await page.click("#state")
            for row in (2, 3):
                await has_text(page, f"#members tbody tr:nth-child({row})", "no answer")
            await has_text(page, "#asks", "30.00")
            await group.kill(group.nodes[0])
            await has_text(page, "#state", "Disconnected: no node answers. This is the last known book.")
            await has_text(page, "#members tbody tr:first-child", "no answer")
            await has_text(page, "#asks", "30.00")
            await group.start()
            await is_live(page)
            await page.wait_for_selector("#stale", state="hidden")
            await exchange.shows_the_book(page, pair)


async def test_the_page_catches_up_after_a_disconnection(tmp_path: Path) -> None:
    environment = {**ENVIRONMENT, "ORDERBOOK_STREAMS__RETAINED_ENTRIES": str(RETAINED)}
    async with (
        market(tmp_path, 1, environment) as (exchange, browser, pair),
        Relay(urlsplit(exchange.running.group.addresses()[0]).port) as relay,
        shown(browser, f"http://127.0.0.1:{relay.port}/#{pair}") as page,
    ):
        await exchange.shows_the_book(page, pair)
        relay.block()
        await has_text(page, "#state", "Disconnected")
        await exchange.place(pair, "ask", 3001, 300)
        await exchange.place(pair, "bid", 3000, 900)  # also causes a fill
        relay.flow()
        await exchange.shows_the_book(page, pair)
        await has_text(page, "#tape tbody", "▴ 30.00")
        assert await page.evaluate(RESTARTS) == 0, "the node retained all missed entries"

        relay.block()
        await has_text(page, "#state", "Disconnected")
        for number in range(RETAINED + 100):  # one at a time, so that each order has its own entry
            await exchange.place(pair, "bid", 1000 + number, 10)
        await exchange.place(pair, "ask", 3000, 950)
        relay.flow()
        await exchange.shows_the_book(page, pair)
        await has_text(page, "#tape tbody", "▾ 30.00")
        assert await page.evaluate(RESTARTS) > 0, "the feed restarted from a snapshot"
