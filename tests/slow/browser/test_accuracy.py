"""The page is accurate and legible: statistics state their time span, and rejections name the limit."""

from __future__ import annotations

import pytest
from playwright.async_api import Browser

from support.browser.browsing import (
    PHONE,
    has_text,
    is_live,
    needs_chromium,
    shown,
)
from support.browser.market import Exchange, enter

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]
OVERLAPS = """() => {
    const right = document.getElementById("book").getBoundingClientRect().right;
    const edges = (node) => {
        const range = new Range();
        range.selectNode(node.firstChild);
        return range.getBoundingClientRect();
    };
    return [...document.querySelectorAll("#book tbody tr:not([hidden], .middle)")].filter((row) => {
        const texts = [...row.querySelectorAll("button, td:not(:first-child)")];
        const seen = texts.filter((node) => node.offsetWidth > 0).map(edges);
        return seen.some((text, place) => text.right > (seen[place + 1]?.left ?? right));
    }).map((row) => row.innerText);
}"""


@pytest.mark.parametrize("width", [1440, 1100, PHONE["width"]])
async def test_numbers_in_the_order_book_do_not_overlap(browser: Browser, exchange: Exchange, width: int) -> None:
    pair = await exchange.pair(tick="0.000000000001", lot="0.00888888")
    for distance in range(5):
        await exchange.place(pair, "ask", 8_888_888_888_888 + distance, 99_999)
        await exchange.place(pair, "bid", 8_888_888_888_887 - distance, 99_999, "admin")
    async with shown(browser, exchange.page_of(pair), viewport={"width": width, "height": 900}) as page:
        if width == PHONE["width"]:
            await page.click("#views [value=book]")
        await has_text(page, "#asks", "8.888888888892")
        await page.wait_for_selector("#bids .own-mark:not([hidden])")
        assert await page.evaluate(OVERLAPS) == []
        assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")


async def test_cells_of_the_member_table_do_not_wrap(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair), viewport={"width": 1140, "height": 900}) as page:
        await page.click("#state")
        await has_text(page, "#members", "leader")
        lines = "[...document.querySelectorAll('#members td')].map((cell) => cell.offsetHeight)"
        assert set(await page.evaluate(lines)) == {34}


async def test_statistics_state_their_time_span(browser: Browser, exchange: Exchange) -> None:
    """A node keeps only the newest fills, so a page that is opened later may cover less than 24 hours."""
    pair = await exchange.pair(fills_kept=2)
    async with shown(browser, exchange.page_of(pair)) as early:
        await is_live(early)
        for price in (3000, 3100, 3200, 3300):
            await exchange.place(pair, "ask", price, 1000)
            await exchange.place(pair, "bid", price, 1000, "taker")
        await has_text(early, "#volume", "4.000")
        await has_text(early, ".figures", "24h change +10.00 % 24h high 33.00 24h low 30.00 24h volume 4.000")
        await has_text(early, "#turnover", "126.00 USDC")
        async with shown(browser, exchange.page_of(pair)) as late:
            await has_text(late, "#tape tbody", "32.00")
            await has_text(late, ".figures", "Volume since ")
            await has_text(late, "#legend", "Complete since ")
            assert "4.000" not in await late.inner_text("#volume")


async def test_a_rejection_names_the_limit(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair(min_price=1000, max_price=5000, max_quantity=9000, max_value="30000000")
    api = exchange.running.api
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        for price, quantity, expected in (
            ("50.01", "1", "not placed. The highest price that this pair allows is 50.00."),
            ("9.99", "1", "not placed. The lowest price that this pair allows is 10.00."),
            ("30", "9.001", "not placed. The largest quantity that this pair allows is 9.000."),
            ("40", "9", "not placed. The largest order value that this pair allows is 300.00 USDC."),
        ):
            await enter(page, "buy", price, quantity)
            await has_text(page, "#entry-outcome", expected)
        before = len((await api.call("GET", "/v1/orders"))["orders"])
        limits = {"trader": "admin", "max_open_orders": before + 1}
        await api.call("PUT", "/v1/configuration", body={"limits": limits})
        try:
            await enter(page, "buy", "30", "1")
            await has_text(page, "#entry-outcome", "1.000 open")
            await enter(page, "buy", "30", "1")
            await has_text(page, "#entry-outcome", f"You may have at most {before + 1} open orders.")
        finally:
            await api.call("PUT", "/v1/configuration", body={"limits": {"trader": "admin"}})


async def test_a_pair_that_is_halted_is_not_live(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await exchange.running.api.halt(pair)
        await has_text(page, "#state[data-state=halted]", "Trading in this pair is halted")
        assert await page.locator("#entry-send").is_disabled()


async def test_a_new_error_clears_the_previous_success_message(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await enter(page, "buy", "30", "1")
        await has_text(page, "#entry-outcome", "1.000 open")
        await enter(page, "buy", "30.001", "1")
        await has_text(page, "#entry-price-error", "steps of 0.01")
        assert await page.text_content("#entry-outcome") == ""


async def test_the_selected_pair_is_kept_when_others_are_defined(browser: Browser, exchange: Exchange) -> None:
    await exchange.pair()
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        new = await exchange.pair()
        await page.click("#pair")
        await has_text(page, "#pairs", new)
        assert await page.text_content("#pair") == pair
        await page.evaluate("location.hash = 'NO/PAIR'")
        await has_text(page, "#state", "The pair in the address does not exist.")
        assert await page.is_disabled("#entry-send"), "no other pair is traded in its place"
