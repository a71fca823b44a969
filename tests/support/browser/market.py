"""Trade in a real group, and compare its book with the page."""

from __future__ import annotations

import asyncio
from itertools import count
from typing import Any

from playwright.async_api import Page

from orderbook.client.pairs import steps_of
from support.browser.browsing import SHOWN, agree, ladder
from support.process.processes import SECONDS, Running

TICK, LOT = "0.01", "0.001"


def base_of(pair: str) -> str:
    return pair.split("/")[0]


async def enter(page: Page, side: str, price: str, quantity: str) -> None:
    await page.click(f"#entry-fields:enabled .{side}")
    await page.fill("#entry-price", price)
    await page.fill("#entry-quantity", quantity)
    await page.wait_for_function("() => orderBookPage.market.book.known", polling=50)
    await page.click("#entry-send")


async def choose_type(page: Page, type: str) -> None:
    if type in ("limit", "market"):
        await page.click(f"#entry-types button[value={type}]")
    else:
        await page.select_option("#entry-more", type)


async def send(page: Page, side: str, type: str, **fields: str) -> None:
    """Send an order of any type. Confirm it if the page asks, as it does for a market order after a stall."""
    await page.click(f"#entry-fields:enabled .{side}")
    await choose_type(page, type)
    for name, text in fields.items():
        await page.fill(f"#entry-{name}", text)
    await page.click("#entry-send")
    if await page.is_visible("#question"):
        await agree(page)


async def choose_pair(page: Page, pair: str) -> None:
    await page.click("#pair")
    await page.get_by_role("link", name=pair, exact=True).click()


class Exchange:
    """A running group. ``pair`` defines a new, unused pair."""

    def __init__(self, running: Running) -> None:
        self.running = running
        self._numbers = count(1)

    async def pair(self, **settings: Any) -> str:
        name = f"P{next(self._numbers)}/USDC"
        await self.running.api.define_pair({"pair": name, "tick": TICK, "lot": LOT, **settings})
        return name

    def page_of(self, pair: str, node: int = 0) -> str:
        """Return the URL of the pair's page on one of the nodes."""
        return f"{self.running.group.addresses()[node]}/#{pair}"

    async def place(self, pair: str, side: str, price: int, quantity: int, trader: str = "maker") -> int:
        order = {"pair": pair, "side": side, "price": price, "quantity": quantity, "trader": trader}
        placed: int = (await self.running.api.place(order))["order_id"]
        return placed

    async def trade(self, pair: str, price: int, quantity: int = 1000, buyer: str = "taker") -> None:
        await self.place(pair, "ask", price, quantity)
        await self.place(pair, "bid", price, quantity, buyer)

    async def open_orders(self, pair: str) -> list[int]:
        """Return the prices of the open orders of the page's user, in order of arrival."""
        answer = await self.running.api.call("GET", "/v1/orders", query={"pair": pair})
        return [order["price"] for order in answer["orders"]]

    async def book(self, pair: str) -> dict[str, list[list[str]]]:
        """Read the book from the group, in the format of ``ladder``."""
        tick, lot = steps_of(pair, TICK, LOT)
        answer: dict[str, Any] = await self.running.api.book(pair, depth=SHOWN)
        return {
            side: [[str(tick.times(p)), str(lot.times(q)), str(n)] for p, q, n in answer[side]]
            for side in ("asks", "bids")
        }

    async def shows_the_book(self, page: Page, pair: str) -> None:
        """Wait until the ladder matches the book, which must not be empty."""
        shown = wanted = None
        try:
            async with asyncio.timeout(SECONDS):
                while shown is None or shown != wanted:
                    shown, wanted = await ladder(page), await self.book(pair)
                    await asyncio.sleep(0.02)
        except TimeoutError:
            raise AssertionError(f"the ladder does not match the book: {shown} is not {wanted}") from None
        assert shown["bids"] or shown["asks"]
