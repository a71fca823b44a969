"""The page prevents costly input mistakes, or asks for confirmation."""

from __future__ import annotations

import asyncio
import re
from urllib.parse import urlsplit

import pytest
from playwright.async_api import Browser, Locator, Page, Route

from support.browser.browsing import (
    PHONE,
    agree,
    has_text,
    is_live,
    keep_finished_rows,
    load,
    needs_chromium,
    shown,
    was_notified,
)
from support.browser.market import Exchange, base_of, choose_pair, choose_type, enter
from support.network.relay import Relay

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]
LOW_TARGETS = """["button", "input:not([type=radio], [type=checkbox])", "select", ".check", ".sides label"]
    .flatMap((selector) => [...document.querySelectorAll(selector)])
    .filter((node) => node.checkVisibility() && node.closest("#book") === null && node.offsetHeight < 40)
    .map((node) => node.outerHTML)"""
PASS_TIMEOUT = "() => { const now = Date.now; Date.now = () => now() + 12_000; }"
FOCUSED = "document.activeElement.closest('section, dialog')?.className + ' ' + document.activeElement.tagName"


async def place_own(exchange: Exchange, pair: str, *prices: int) -> None:
    for price in prices:
        await exchange.place(pair, "bid", price, 1000, "admin")


def cancel_button(page: Page, price: str) -> Locator:
    return page.get_by_role("button", name=re.compile(f"Cancel: .* at {price}"))


async def middle_of_cancel(page: Page, price: str) -> tuple[float, float]:
    button = cancel_button(page, price)
    await button.scroll_into_view_if_needed()
    box = await button.bounding_box()
    assert box is not None
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


async def test_a_trade_with_oneself_needs_a_confirmation(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "bid", 3000, 1000)
    await place_own(exchange, pair, 2980, 2990)
    await exchange.place(pair, "ask", 3050, 1000, "admin")
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own-count", "3")
        await is_live(page)
        await page.get_by_role("button", name=re.compile("Amend: .* at 30.50")).click()
        await page.keyboard.type("29.80")
        await page.keyboard.press("Enter")
        await has_text(page, "#question-why", "at 29.90” and 1 more. You would trade with yourself.")
        await page.keyboard.press("Escape")
        await page.select_option("[name=self_trade]", "cancel_newest")
        await enter(page, "sell", "29.80", "2")
        await has_text(
            page, "#question-why", "at 29.90”. Instead of a trade, the rest of this order would be cancelled."
        )
        await page.keyboard.press("Escape")
        await enter(page, "sell", "29.80", "0.5")  # the bid of the other trader fills it
        await has_text(page, "#entry-outcome", "0.500 filled at 30.00")
        await page.select_option("[name=self_trade]", "allow")
        await exchange.running.api.call("PATCH", f"/v1/pairs/{pair}", body={"prevent_self_trade": True})
        await page.evaluate("orderBookPage.pairs.read()")
        await enter(page, "sell", "29.90", "1")
        await has_text(page, "#question-why", "your resting order would be cancelled, and this one would continue.")
        await agree(page)
        await has_text(page, "#entry-outcome", "0.500 filled at 30.00, 0.500 open")
        assert await exchange.open_orders(pair) == [2980, 3050, 2990]


async def test_the_second_click_on_cancel_cancels_nothing_else(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990, 2980, 2970)
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own tbody", "29.70")
        place = await middle_of_cancel(page, "29.90")
        await page.mouse.click(*place)
        await was_notified(page, "at 29.90: cancelled")
        await has_text(page, "#own-count", "2")
        await page.mouse.click(*place, click_count=2)
        await cancel_button(page, "29.70").click()
        await was_notified(page, "at 29.70: cancelled")
        assert await exchange.open_orders(pair) == [2980]


async def test_a_click_cancels_the_intended_order_after_the_row_above_is_filled(
    browser: Browser, exchange: Exchange
) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990, 2980, 2970)
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own tbody", "29.70")
        place = await middle_of_cancel(page, "29.80")
        await page.mouse.move(*place)
        await keep_finished_rows(page, "-1")  # only the pointer keeps the row
        await exchange.place(pair, "ask", 2990, 1000)
        await has_text(page, "#own-count", "2")
        await page.mouse.click(*place)
        await was_notified(page, "cancelled")
        assert await exchange.open_orders(pair) == [2970]


async def test_a_click_is_ignored_while_rows_move(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990, 2980)
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own tbody", "29.80")
        await page.evaluate("orderBookPage.accountPanel.open.moved = Infinity")  # the rows are still moving
        await cancel_button(page, "29.90").click()
        await page.evaluate("orderBookPage.accountPanel.open.moved = -Infinity")
        await cancel_button(page, "29.80").click()
        await was_notified(page, "at 29.80: cancelled")
        assert await exchange.open_orders(pair) == [2990]


async def test_a_click_copies_the_price_shown_at_mouse_down(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "bid", 2980, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await has_text(page, "#bids", "29.80")
        await page.hover("#bids tr:first-child td:nth-child(3)")  # the whole row is clickable
        await page.mouse.down()
        await exchange.place(pair, "bid", 2990, 1000)
        await has_text(page, "#bids tr:first-child", "29.90")
        await page.mouse.up()
        assert await page.input_value("#entry-price") == "29.80"


async def test_changing_the_pair_resets_the_form(browser: Browser, exchange: Exchange) -> None:
    one, other = await exchange.pair(), await exchange.pair()
    async with shown(browser, exchange.page_of(one)) as page:
        await is_live(page)
        fresh = await page.evaluate("Object.fromEntries(new FormData(document.getElementById('entry')))")
        await page.locator("#entry .sell").click()
        await page.select_option("#entry [name=time_in_force]", "ioc")
        await page.fill("#entry-price", "30")
        await page.fill("#entry-quantity", "0.5")
        await choose_type(page, "market")
        await choose_pair(page, other)
        await has_text(page, "#entry-quantity + span", base_of(other))
        assert await page.evaluate("Object.fromEntries(new FormData(document.getElementById('entry')))") == fresh
        assert await page.text_content("#entry-send") == f"Buy {base_of(other)}"
        assert await page.text_content("#entry-types [aria-pressed=true]") == "Limit"


async def test_a_fill_of_an_open_order_appears_in_all_panels(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await page.wait_for_function("() => orderBookPage.account.feed.live")
        await enter(page, "buy", "30.00", "10")
        await has_text(page, "#own tbody", "30.00")
        await has_text(page, "#entry-outcome", f"Buy 10.000 {base_of(pair)} at 30.00: 10.000 open.")
        await exchange.place(pair, "ask", 3000, 4000)
        await has_text(page, "#entry-outcome", "4.000 filled at 30.00, 6.000 open.")
        await was_notified(page, f"Bought 4.000 {base_of(pair)} at 30.00 USDC.")
        await exchange.place(pair, "ask", 3000, 6000)
        await has_text(page, "#entry-outcome", "at 30.00: 10.000 filled at 30.00.")
        await has_text(page, "#own tbody", "Filled")
        await page.check("#this-pair")
        await page.click("#fills-tab")
        await has_text(page, "#fills tbody", f"{pair} Buy Maker 30.00 6.000 180.00 USDC")
        assert await page.locator("#fills tbody tr:not([hidden])").count() == 2
        await load(page)
        await page.click("#fills-tab")
        await has_text(page, "#fills tbody", f"{pair} Buy Maker 30.00 4.000")
        await page.click("#orders-tab")
        await has_text(page, "#orders tbody", f"{pair} Buy Limit 30.00 10.000 10.000 30.00 Filled")
        await has_text(page, "#orders-note", "This group has no history")


async def test_an_estimate_is_shown_before_an_order_is_sent(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 1000)
    await exchange.place(pair, "ask", 3010, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await choose_type(page, "market")
        await page.fill("#entry-quantity", "1,5")
        await has_text(page, "#estimate-price", "≈ 30.03")
        await has_text(page, "#estimate-value", "≈ 45.05 USDC")
        await has_text(page, "#estimate-slippage", "0.11 %")
        await has_text(page, "#estimate-left", "none")
        await exchange.place(pair, "bid", 3000, 1000, "taker")
        await has_text(page, "#estimate-left", "0.500 is cancelled")  # the estimate follows the book


async def test_the_options_of_a_limit_order_survive_a_look_at_market(browser: Browser, exchange: Exchange) -> None:
    async with shown(browser, exchange.page_of(await exchange.pair())) as page:
        await is_live(page)
        await page.select_option("[name=time_in_force]", "gtd")
        await page.check("[name=post_only]")
        await choose_type(page, "market")
        assert await page.is_hidden("#entry-expires")
        assert await page.evaluate("Object.keys(orderBookPage.form.read().errors)") == ["quantity"]
        assert not await page.evaluate("orderBookPage.form.read().order.post_only")
        await choose_type(page, "limit")
        assert await page.input_value("[name=time_in_force]") == "gtd"
        assert await page.is_checked("[name=post_only]")


async def test_a_price_needs_confirmation_until_the_book_has_arrived(browser: Browser, exchange: Exchange) -> None:
    async with shown(browser, exchange.page_of(await exchange.pair())) as page:
        await page.route_web_socket(re.compile("streams/book"), lambda socket: None)
        await load(page)
        await page.fill("#entry-price", "300")
        await page.fill("#entry-quantity", "1")
        await page.click("#entry-send")
        await has_text(page, "#question-why", "The order book is not loaded")


async def test_a_pair_that_is_defined_again_gets_its_new_lot(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    answer = await exchange.running.api.call("GET", "/v1/pairs")
    answer["pairs"] = [each | {"lot": "0.1"} for each in answer["pairs"]]
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await page.route(re.compile("/v1/pairs"), lambda route: route.fulfill(json=answer))
        await page.wait_for_function("() => orderBookPage.market.pair.lot === '0.1'")
        assert await page.evaluate("orderBookPage.market.lot.show(10)") == "1.0"


async def test_an_order_far_from_the_market_needs_confirmation(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 1000)
    await exchange.place(pair, "ask", 6000, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await exchange.shows_the_book(page, pair)
        await choose_type(page, "market")
        await page.fill("#entry-quantity", "99999")
        await page.click("#entry-send")
        await has_text(page, "#question-why", f"Only 2.000 {base_of(pair)} can be filled now. The rest is cancelled.")
        await has_text(
            page, "#question-why", "The worst price of this order, 60.00, is 100 % above the market (30.00)."
        )
        assert await page.evaluate("document.activeElement.textContent") == "Don't send"
        await page.keyboard.press("Enter")
        await choose_type(page, "limit")
        await enter(page, "buy", "300", "0.1")
        await has_text(page, "#question-why", "This price, 300.00, is 900 % above the market (30.00).")
        await page.keyboard.press("Escape")
        assert len((await exchange.book(pair))["asks"]) == 2, "nothing was sent"
        await enter(page, "sell", "300", "0.1")
        await has_text(page, "#question-why", "This price, 300.00, is 900 % above the market (30.00).")
        await agree(page)
        await has_text(page, "#entry-outcome", "0.100 open")
        await enter(page, "buy", "30.5", "0.1")
        await has_text(page, "#entry-outcome", "0.100 filled at 30.00")


async def test_an_immediate_click_does_not_confirm(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await exchange.place(pair, "ask", 3000, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await exchange.shows_the_book(page, pair)
        await enter(page, "buy", "300", "0.1")
        await page.wait_for_selector("#question[open]")
        await page.evaluate("orderBookPage.commands.question.askedAt = Infinity")  # the dialog has just opened
        await page.click("#question-yes")
        assert await page.locator("#question").is_visible()


async def test_a_double_click_sends_one_order_and_shows_its_outcome(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await enter(page, "buy", "30", "1")
        await has_text(page, "#entry-outcome", "1.000 open")
        await page.hover("#entry-send")
        await page.mouse.down(click_count=2)  # the answer arrived before the second click
        await page.mouse.up(click_count=2)
        assert await page.locator("#entry-quantity-error").is_hidden(), "an error would suggest a failure"
        await has_text(page, "#entry-outcome", "1.000 open")
        assert await exchange.open_orders(pair) == [3000]


async def test_the_focus_stays_in_the_table_after_a_cancel_by_keyboard(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990, 2980, 2970)
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#own tbody", "29.70")
        await cancel_button(page, "29.90").focus()
        await page.keyboard.press("Enter")
        await has_text(page, "#own tbody", "Cancelled")
        assert await page.evaluate(FOCUSED) == "account TR"
        await page.keyboard.press("Enter")  # an accidental second press
        await keep_finished_rows(page, "0")
        await page.wait_for_selector("#own tbody tr:nth-child(3)", state="detached")
        assert await page.evaluate(FOCUSED) == "account TR"
        await page.keyboard.press("Tab")  # Amend
        await page.keyboard.press("Tab")
        await page.keyboard.press("Enter")
        await was_notified(page, "at 29.80: cancelled")
        assert await exchange.open_orders(pair) == [2970]


async def test_prices_keep_the_keyboard_focus_when_one_side_is_empty(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    order = await exchange.place(pair, "bid", 2990, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, "#bids", "29.90")
        await exchange.place(pair, "ask", 3000, 1000)
        await has_text(page, "#asks", "30.00")
        await page.locator("#bids button").first.focus()
        await exchange.running.api.call("DELETE", f"/v1/orders/{order}")
        await has_text(page, "#middle", "No bids")
        assert await page.evaluate("document.activeElement.textContent") == "30.00"


async def test_a_phone_trades_with_large_touch_targets(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990, 2980)
    async with shown(browser, exchange.page_of(pair), viewport=PHONE, is_mobile=True, has_touch=True) as page:
        await is_live(page)
        for view in ("account", "chart", "book"):
            await page.tap(f"#views [value={view}]")
            await has_text(page, "#own tbody", "29.80")
            assert await page.evaluate(LOW_TARGETS) == []
        await page.locator("#bids tr").nth(1).locator("td").nth(1).tap()
        assert await page.input_value("#entry-price") == "29.80"
        assert await page.evaluate(LOW_TARGETS) == []
        await page.tap("#entry-close")
        await page.tap("#trade-bar [value=ask]")
        await page.fill("#entry-price", "30")
        await page.fill("#entry-quantity", "2")
        await page.tap("#entry-send")
        await has_text(page, "#entry-outcome", f"Sell 2.000 {base_of(pair)} at 30.00: 2.000 open")


# --- without an answer ------------------------------------------------------------------------------------------------


async def test_an_order_that_never_arrived_is_not_placed_late(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with (
        Relay(urlsplit(exchange.running.group.addresses()[0]).port) as relay,
        shown(browser, f"http://127.0.0.1:{relay.port}/#{pair}") as page,
    ):
        await is_live(page)
        relay.block()
        await enter(page, "buy", "30", "1")
        await page.evaluate(PASS_TIMEOUT)
        await has_text(page, "#entry-outcome", "no answer. It may have been placed.")
        relay.flow()
        await has_text(
            page, "#entry-outcome", "not placed. No node answered in time. Check the result before you send it again."
        )
        assert await exchange.open_orders(pair) == [], "a stale order is not placed"
        await page.click("#entry-send")  # the form has kept its values
        await has_text(page, "#entry-outcome", "1.000 open")


async def test_an_order_whose_answer_was_lost_is_placed_once(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        answers = await _without_answers(page, arrives=True)
        await enter(page, "buy", "30", "1")
        await page.evaluate(PASS_TIMEOUT)
        await has_text(page, "#entry-outcome", "no answer. It may have been placed.")
        answers.set()
        await has_text(page, "#entry-outcome", "1.000 open")
        assert await exchange.open_orders(pair) == [3000], "placed once"


async def test_a_cancellation_is_repeated_until_it_arrives(browser: Browser, exchange: Exchange) -> None:
    pair = await exchange.pair()
    await place_own(exchange, pair, 2990)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        answers = await _without_answers(page, arrives=False)
        await cancel_button(page, "29.90").click()
        await page.evaluate(PASS_TIMEOUT)
        await was_notified(page, "no answer. It may have been cancelled.")
        assert await exchange.open_orders(pair) == [2990]
        answers.set()
        await was_notified(page, "at 29.90: cancelled")
        assert await exchange.open_orders(pair) == []


async def _without_answers(page: Page, *, arrives: bool) -> asyncio.Event:
    """Drop the answers to commands until the returned event is set. With ``arrives``, the node still executes them."""
    answers = asyncio.Event()

    async def lose(route: Route) -> None:
        if answers.is_set():
            await route.continue_()
            return
        if arrives:
            await route.fetch()
        await route.abort()

    await page.route(re.compile(r"/v1/orders(/\d+)?$"), lose)
    return answers
