"""Order entry and market data on the page, with a real group."""

from __future__ import annotations

from itertools import pairwise
from pathlib import Path

import pytest
from playwright.async_api import Browser

from browser.browsing import PHONE, has_text, is_live, ladder, needs_chromium, picture, shown
from browser.market import Exchange, base_of, enter

NAMELESS = """() => [...document.querySelectorAll("input, select, button, table, section, dialog")].filter(node => {
    const by = document.getElementById(node.getAttribute("aria-labelledby"));
    const own = node.matches("button") ? node.textContent.trim() : "";
    const unused = node.disabled && node.closest("#ladder") !== null;
    return !(node.labels?.length || node.getAttribute("aria-label") || own || by?.textContent.trim() || unused);
}).map(node => node.outerHTML)"""
DANGLING = """() => ["aria-describedby", "aria-labelledby", "for"].flatMap(name =>
    [...document.querySelectorAll(`[${name}]`)].map(node => node.getAttribute(name))
        .filter(id => document.getElementById(id) === null))"""

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]


async def test_an_order_of_the_form_appears_in_the_ladder_and_can_be_cancelled(
    browser: Browser, exchange: Exchange
) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await enter(page, "buy", "29.5", "1.250")
        await has_text(page, "#entry-outcome", "1.250 open")
        await has_text(page, "#bids", "29.50")
        assert (await ladder(page))["bids"] == [["29.50", "1.250", "1"]] == (await exchange.book(pair))["bids"]
        await page.wait_for_selector("#bids .own-mark:not([hidden])")
        await page.get_by_role("button", name=f"Cancel: Buy 1.250 {base_of(pair)} at 29.50").click()
        await has_text(page, "#entry-outcome", "cancelled")
        await has_text(page, "#middle", "No orders")
        assert (await exchange.book(pair))["bids"] == []
        await has_text(page, "#own tbody", "Cancelled")
        await page.mouse.move(0, 0)
        await page.wait_for_selector("#own tbody tr", state="detached")


async def test_a_fill_appears_in_the_tape_of_every_page(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400)
    async with (
        shown(browser, exchange.page_of(pair, 0)) as page,
        shown(browser, exchange.page_of(pair, 1)) as other,
    ):
        await is_live(page)
        await is_live(other)
        await enter(page, "buy", "30.00", "1")
        await has_text(page, "#entry-outcome", "0.400 filled at 30.00, 0.600 open")
        for one in (page, other):
            await has_text(one, "#tape tbody", "▲ 30.00")
            await has_text(one, "#last", "30.00")
            await exchange.shows_the_book(one, pair)
        await other.reload()  # earlier trades are loaded
        await has_text(other, "#tape tbody", "▲ 30.00")


async def test_invalid_prices_and_quantities_are_rejected_with_the_allowed_values(
    browser: Browser, exchange: Exchange
) -> None:
    cases = [
        ("30.005", "1", "price", "goes in steps of 0.01. Next to 30.005: 30.00 or 30.01."),
        ("30", "0.0004", "quantity", "goes in steps of 0.001. Next to 0.0004: 0.001."),
        ("0", "1", "price", "is above 0"),
        ("thirty", "1", "price", "is a decimal like 0.01"),
        ("30", "", "quantity", "is missing"),
        ("90071992547409.92", "1", "price", "is at most 90071992547409.91"),
    ]
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        for price, quantity, field, expected in cases:
            await enter(page, "sell", price, quantity)
            await has_text(page, f"#entry-{field}-error", expected)
            assert await page.locator(f"#entry-{field}").get_attribute("aria-invalid") == "true"
            assert await page.evaluate("document.activeElement.id") == f"entry-{field}", "the field has the focus"
        assert await exchange.book(pair) == {"asks": [], "bids": []}


async def test_a_decimal_may_have_a_comma_and_no_leading_zero(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await enter(page, "buy", "150,05", "1,500")
        await has_text(page, "#entry-quantity-error", "“1,500” can mean 1.500 or 1500.")
        await enter(page, "buy", "150,05", ",5")
        await has_text(page, "#bids", "150.05")
        assert (await exchange.book(pair))["bids"] == [["150.05", "0.500", "1"]]


async def test_a_rejection_by_the_group_is_explained(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await page.check("#entry [name=post_only]")
        await enter(page, "buy", "30", "1")
        await has_text(page, "#entry-outcome", "A post-only order must not trade at once")
        await exchange.running.api.halt(pair)
        await page.reload()
        await has_text(page, "#entry-who", "Trading in this pair is halted.")
        assert await page.locator("#entry-send").is_disabled()


async def test_an_order_is_entered_by_keyboard_alone(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400)
    await exchange.place(pair, "bid", 2990, 500)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await exchange.shows_the_book(page, pair)
        await page.wait_for_selector("#entry-fields:enabled")
        for _ in range(30):
            await page.keyboard.press("Tab")
            if await page.evaluate("document.activeElement.closest('#bids') !== null"):
                break
        await page.keyboard.press("ArrowUp")  # from the best bid to the best ask
        await page.keyboard.press("Enter")
        assert await page.input_value("#entry-price") == "30.00"
        assert await page.evaluate("document.activeElement.id") == "entry-quantity"
        await page.keyboard.type("0.4")
        await page.keyboard.press("Enter")
        await has_text(page, "#entry-outcome", "0.400 filled at 30.00.")
        await exchange.shows_the_book(page, pair)


async def test_the_selected_pair_is_stored_in_the_url(browser: Browser, exchange: Exchange) -> None:
    one, other = await exchange.pair(), await exchange.pair()
    await exchange.place(one, "ask", 1100, 100)
    await exchange.place(other, "ask", 2200, 200)
    async with shown(browser, exchange.page_of(one)) as page:
        await has_text(page, "#asks", "11.00")
        await page.select_option("#pair", other)
        await has_text(page, "#asks", "22.00")
        assert page.url.endswith(f"#{other}")
        await exchange.shows_the_book(page, other)
        await page.go_back()
        await has_text(page, "#asks", "11.00")


@pytest.mark.parametrize("look", ["light", "dark", "phone"])
async def test_the_page_fits_the_viewport(browser: Browser, exchange: Exchange, tmp_path: Path, look: str) -> None:
    pair = await exchange.pair()
    for distance in range(1, 15):
        await exchange.place(pair, "ask", 300_000 + distance, 1000 * distance)
        await exchange.place(pair, "bid", 300_000 - distance, 1500 * distance)
    await exchange.place(pair, "bid", 300_003, 2500, "taker")
    await exchange.place(pair, "ask", 299_998, 2500, "taker")
    await exchange.place(pair, "bid", 299_990, 700, "admin")
    options = {"light": {}, "dark": {"color_scheme": "dark"}, "phone": {"viewport": PHONE, "is_mobile": True}}[look]
    async with shown(browser, exchange.page_of(pair), **options) as page:
        await is_live(page)
        await has_text(page, "#own tbody", "2999.90")
        await has_text(page, "#tape tbody", "2999.99")
        width = await page.evaluate("[document.documentElement.scrollWidth, innerWidth]")
        assert width[0] <= width[1], "the page does not scroll horizontally"
        background = await page.evaluate("getComputedStyle(document.body).backgroundColor")
        assert (background == "rgb(12, 16, 22)") == (look == "dark")
        assert (await picture(page, f"page-{look}", tmp_path)).stat().st_size > 10_000


async def test_everything_has_a_name_for_a_screen_reader(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400, "admin")
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own tbody", "30.00")
        assert await page.evaluate(NAMELESS) == []
        assert await page.evaluate(DANGLING) == []
        for landmark in ("banner", "main"):
            assert await page.get_by_role(landmark).count() == 1
        assert await page.evaluate("document.documentElement.lang") == "en"
        live = await page.evaluate("[...document.querySelectorAll('[aria-live], [role=status]')].map(node => node.id)")
        assert set(live) == {"state", "entry-outcome", "leaders"}, "price changes are not announced"
        levels = await page.evaluate(
            "[...document.querySelectorAll('h1, h2, h3')].map(node => Number(node.tagName[1]))"
        )
        assert levels[0] == 1 and all(after <= before + 1 for before, after in pairwise(levels))
