"""Order entry and market data on the page, with a real group."""

from __future__ import annotations

from itertools import pairwise
from pathlib import Path

import pytest
from playwright.async_api import Browser

from support.browser.browsing import (
    PHONE,
    agree,
    has_text,
    is_live,
    keep_finished_rows,
    ladder,
    load,
    needs_chromium,
    picture,
    shown,
    was_notified,
)
from support.browser.market import Exchange, base_of, choose_pair, enter

NAMELESS = """() => [...document.querySelectorAll("input, select, button, table, section, dialog")].filter(node => {
    const by = document.getElementById(node.getAttribute("aria-labelledby"));
    const own = node.matches("button") ? node.textContent.trim() : "";
    const unused = node.closest("[aria-hidden]") !== null;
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
        await was_notified(page, "cancelled")
        await has_text(page, "#middle", "No orders")
        assert (await exchange.book(pair))["bids"] == []
        await has_text(page, "#own tbody", "Cancelled")
        await page.mouse.move(0, 0)
        await keep_finished_rows(page, "0")
        await page.wait_for_selector("#own tbody tr", state="detached")


async def test_a_fill_appears_in_the_tape_of_every_page(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400)
    async with (
        shown(browser, exchange.page_of(pair)) as page,
        shown(browser, exchange.page_of(pair)) as other,
    ):
        await is_live(page)
        await is_live(other)
        await enter(page, "buy", "30.00", "1")
        await has_text(page, "#entry-outcome", "0.400 filled at 30.00, 0.600 open")
        for one in (page, other):
            await has_text(one, "#tape tbody", "▴ 30.00")
            await has_text(one, "#last", "30.00")
            await exchange.shows_the_book(one, pair)
        await load(other)  # earlier trades are loaded
        await has_text(other, "#tape tbody", "▴ 30.00")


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
        await load(page)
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
        await choose_pair(page, other)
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
        await has_text(page, "#own tbody", "2,999.90")
        await has_text(page, "#tape tbody", "2,999.99")
        size = "({ scrollWidth: width, scrollHeight: height }) => ({ width, height })"
        assert await page.locator("html").evaluate(size) == page.viewport_size, "the page does not scroll"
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
        announced = {"state", "entry-outcome", "leaders", "notifications", "statement-progress"}
        assert set(live) == announced, "price changes are not announced"
        levels = await page.evaluate(
            "[...document.querySelectorAll('h1, h2, h3')].map(node => Number(node.tagName[1]))"
        )
        assert levels[0] == 1 and all(after <= before + 1 for before, after in pairwise(levels))


async def test_an_order_of_another_pair_is_amended_in_its_row(browser: Browser, exchange: Exchange) -> None:
    pair, other = await exchange.pair(), await exchange.pair(tick="1", lot="1")
    await exchange.place(pair, "ask", 3000, 1000)
    id = await exchange.place(pair, "bid", 2980, 1000, "admin")
    async with shown(browser, exchange.page_of(other)) as page:
        await page.get_by_role("button", name="Amend").click()
        await page.keyboard.type("299\n")
        await has_text(page, "#question-why", "This price, 299.00, is 896 % above the market (30.00).")
        await page.click("#question-no")
        await page.get_by_label("New price").fill("29.9")
        await page.get_by_label("New quantity").fill("2,5")
        await page.keyboard.press("Enter")
        await has_text(page, "#own tbody", "Buy Limit 29.90 2.500")
        order = await exchange.running.api.order(id)
        assert (order["price"], order["quantity"]) == (2990, 2500)


async def test_cancel_all_cancels_the_listed_orders(browser: Browser, exchange: Exchange) -> None:
    one, other = await exchange.pair(), await exchange.pair()
    for pair, trader in ((one, "admin"), (other, "admin"), (one, "maker")):
        await exchange.place(pair, "bid", 2990, 1000, trader)
    async with shown(browser, exchange.page_of(one)) as page:
        for this_pair, which, left in ((True, one, [2990]), (False, "all pairs", [])):
            await page.set_checked("#this-pair", this_pair)
            await page.click("#cancel-all")
            await agree(page)
            await was_notified(page, f"Your open orders in {which}: cancelled.")
            assert [await exchange.open_orders(pair) for pair in (one, other)] == [[], left]
        assert (await exchange.book(one))["bids"] == [["29.90", "1.000", "1"]], "the order of another trader stays"


async def test_the_book_scrolls_and_groups_prices(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    levels = [(side, 3000 + sign * away) for side, sign in (("bid", -1), ("ask", 1)) for away in range(1, 41)]
    orders = [{"pair": pair, "side": side, "price": price, "quantity": 1, "trader": "maker"} for side, price in levels]
    await exchange.running.api.place(orders)
    async with shown(browser, exchange.page_of(pair)) as page:
        await exchange.shows_the_book(page, pair)
        assert "30.40" not in await page.inner_text("#asks")
        await page.wait_for_function("() => { asks.scrollBy(0, -500); return asks.innerText.includes('30.40'); }")
        await page.select_option("#grouping", label="0.10")
        await has_text(page, "#asks", "30.10 0.010 0.010 30.20 0.010 0.020")
        await has_text(page, "#bids", "29.90 0.010 0.010 29.80 0.010 0.020")


async def test_shortcuts_find_a_pair_and_begin_an_order(browser: Browser, exchange: Exchange) -> None:
    one, other = await exchange.pair(), await exchange.pair()
    async with shown(browser, exchange.page_of(one)) as page:
        await is_live(page)
        await page.keyboard.type(f"/{base_of(other).lower()}usd\n")
        await has_text(page, "#pair", other)
        await page.keyboard.type("s31b")
        assert await page.input_value("#entry-price") == "31b", "a key in a field is no shortcut"
        await page.keyboard.press("Escape")
        await page.keyboard.type("m3")
        assert await page.text_content("#entry-send") == f"Sell {base_of(other)}"
        assert await page.is_hidden("#entry-price") and await page.is_visible("#fills-panel")


async def test_the_page_trades_without_the_chart_library(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 400)
    async with shown(browser, exchange.page_of(pair)) as page:
        await page.route("**/lightweight-charts.js", lambda route: route.fulfill(status=404))
        await load(page)
        await is_live(page)
        await enter(page, "buy", "30", "1")
        await has_text(page, "#no-candles", "install npm")
        assert await page.is_hidden("#price-chart") and await page.is_visible("#depth-chart")
        assert await page.locator(".money:visible, #balances-tab:visible").count() == 0, "this group has no accounts"
        await page.route("**/lightweight-charts.js", lambda route: route.abort())
        await load(page)
        await has_text(page, "#price-chart", "The chart library did not load.")


async def test_without_authentication_the_page_acts_as_any_trader(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3100, 400, "zoë")
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#access-open", "Trader")
        await page.click("#access-open")
        await page.fill("#trader-name", "zoë")
        await page.click("#trader-use")
        await has_text(page, "#own tbody", "31.00")
        await load(page)
        await has_text(page, "#entry-who", "You act as zoë.")
        await enter(page, "buy", "30", "1")
        await has_text(page, "#own tbody", "30.00")
        assert await exchange.open_orders(pair) == []
        await page.click("#access-open")
        await page.click("#trader-use")
        await has_text(page, "#entry-who", "You act as admin.")


async def test_the_title_of_a_background_tab_follows_the_price(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await page.evaluate("() => { window.requestAnimationFrame = () => 1; }")
        for price in (30, 31):  # a frame that was already requested may draw the first
            await exchange.trade(pair, price * 100)
            await page.wait_for_function("(price) => document.title.includes(price)", arg=f"{price}.00", polling=50)


async def test_the_administration_says_that_accounts_and_a_history_are_missing(
    browser: Browser, exchange: Exchange
) -> None:
    async with shown(browser, exchange.page_of(await exchange.pair())) as page:
        await page.click("#admin-open")
        lacks = {"accounts": "accounts", "withdrawals": "accounts", "audit": "history", "report": "history"}
        for tab, what in lacks.items():
            await page.click(f"#admin-{tab}-tab")
            await has_text(page, f"#admin-{tab}", f"This group has no {what}")
