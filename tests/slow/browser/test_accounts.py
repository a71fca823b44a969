"""Order types, balances, candles and past orders, in a group with accounts and a history."""

from __future__ import annotations

import csv
from collections.abc import AsyncIterator
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import pytest
import pytest_asyncio
from playwright.async_api import Browser, Route

from support.browser.browsing import has_text, is_live, load, needs_charts, needs_chromium, shown, was_notified
from support.browser.market import LOT, TICK, Exchange, choose_pair, choose_type, send
from support.process.processes import STABLE_LEADER, running_group

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]
CHARTED = """([high, lots]) => {
    const { prices, volumes } = orderBookPage.candleChart;
    const sum = volumes.data().reduce((so, { value }) => so + value, 0);
    return Math.max(...prices.data().map((candle) => candle.high)) === high && sum === lots;
}"""


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared_exchange(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Exchange]:
    environment = {**STABLE_LEADER, "ORDERBOOK_ACCOUNTS": "spot"}
    async with running_group(tmp_path_factory.mktemp("spot"), size=1, environment=environment, history=True) as running:
        yield Exchange(running)


async def funded(exchange: Exchange, pair: str, **settings: Any) -> str:
    """Define a pair of two new assets, and give each trader 1,000 of both."""
    api = exchange.running.api
    await api.define_pair({"pair": pair, "tick": TICK, "lot": LOT, **settings})
    for trader in ("admin", "maker", "taker"):
        for asset in pair.split("/"):
            await api.deposit(trader, asset, 1000 * 10**8)
    return pair


async def test_a_pair_that_is_listed_again_shows_its_past_and_trades_in_the_new_steps(
    browser: Browser, exchange: Exchange
) -> None:
    pair, api = await funded(exchange, "OLD/NEW"), exchange.running.api
    await exchange.trade(pair, 3001, 1500, buyer="admin")
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        for step in "halt", "delist":
            await api.call("POST", f"/v1/pairs/{pair}/{step}")
        await api.define_pair({"pair": pair, "tick": "0.5", "lot": "0.1"})
        await api.place({"pair": pair, "side": "ask", "price": 62, "quantity": 20, "trader": "maker", "revision": 1})
        await page.wait_for_function("() => orderBookPage.market.pair.revision === 1 && orderBookPage.market.live")
        await send(page, "buy", "limit", price="31", quantity="0.5")
        await was_notified(page, "Bought 0.5 OLD at 31.0 NEW.")
        for place, text in ("#last", "31.00"), ("#low", "30.01"), ("#volume", "2.000 OLD"), ("#tape", "30.01"):
            await has_text(page, place, text)
        await page.click("#fills-tab")
        await has_text(page, "#fills-panel", "30.01")
        await has_text(page, "#fills-panel", "15.50 NEW")


async def test_each_type_of_order_is_placed_with_its_terms(browser: Browser, exchange: Exchange) -> None:
    pair = await funded(exchange, "A/B")
    await exchange.trade(pair, 3000)
    cases = [
        ("buy", "stop", {"trigger_price": "35"}, "Stop market Market 1.000 0.000 Trigger ≥ 35.00"),
        ("sell", "stop_limit", {"trigger_price": "29", "price": "28.9"}, "limit 28.90 1.000 0.000 Trigger ≤ 29.00"),
        ("sell", "take_profit", {"trigger_price": "36"}, "Take profit Market 1.000 0.000 Trigger ≥ 36.00"),
        ("buy", "take_profit_limit", {"trigger_price": "25", "price": "25"}, "25.00 1.000 0.000 Trigger ≤ 25.00"),
        ("sell", "trailing", {"trailing_bps": "10"}, "Trigger ≤ 27.00, trailing 10 %"),
        ("sell", "trailing", {"trailing_bps": "10", "activation_price": "37"}, "Trailing 10 %, activation ≥ 37.00"),
        ("sell", "oco", {"price": "34", "trigger_price": "26", "stop_limit_price": "25.9"}, "OCO 25.90 1.000"),
        ("sell", "iceberg", {"price": "33", "display": "0.1"}, "Iceberg 33.00 1.000 0.000 Visible 0.100"),
    ]
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        for side, type, fields, row in cases:
            await send(page, side, type, quantity="1", **fields)
            await has_text(page, "#own tbody", row)
        assert (await exchange.book(pair))["asks"] == [["33.00", "0.100", "1"], ["34.00", "1.000", "1"]]
        assert await page.get_by_role("button", name="Amend").count() == 1, "only the iceberg can be amended"
        await send(page, "sell", "stop", quantity="1", trigger_price="31")
        await has_text(page, "#entry-outcome", "The trigger must be below the last price, 30.00.")
        await page.select_option("[name=time_in_force]", "gtd")
        await send(page, "buy", "limit", quantity="1", price="20", expires="2099-01-02T03:04")
        await has_text(page, "#own tbody", "Until 2 Jan 2099 03:04:00")
        await exchange.trade(pair, 2900)
        await was_notified(page, "Sell 1.000 A at 28.90, trigger ≤ 29.00: triggered.")


async def test_balances_follow_holds_fills_and_fees(browser: Browser, exchange: Exchange) -> None:
    pair = await funded(exchange, "C/D", taker_fee=2000)
    await exchange.place(pair, "ask", 3000, 100_000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await has_text(page, "#entry-free", "1,000 D")
        await choose_type(page, "market")
        cheap = await exchange.place(pair, "ask", 2000, 5000)
        await has_text(page, "#asks", "20.00")
        await page.click("#entry-shares [value='25']")
        assert await page.input_value("#entry-quantity") == "10.000", "5 at 20 and 5 at 30"
        await exchange.running.api.call("DELETE", f"/v1/orders/{cheap}")
        await exchange.shows_the_book(page, pair)
        await choose_type(page, "limit")
        await page.click("#entry-shares [value='25']")  # without a price, it takes the best one
        assert [await page.input_value(f"#entry-{name}") for name in ("price", "quantity")] == ["30.00", "8.333"]
        await page.fill("#entry-price", "25")
        await page.click("#entry-shares [value='25']")
        await page.click("#entry-send")
        await page.click("#balances-tab")
        await has_text(page, "#balances", "D 1,000 750 250")
        await send(page, "buy", "funds", funds="751")
        await has_text(page, "#entry-outcome", "not placed. It needs more D than you have available.")
        await send(page, "buy", "funds", funds="150")
        await has_text(page, "#entry-outcome", "Buy C for 150.00 D at market: 5.000 filled at 30.00.")
        await has_text(page, "#assets", "C 1,004.99 0 D 600 250")
        await page.click("#fills-tab")
        await has_text(page, "#fills", "Buy Taker 30.00 5.000 150.00 D 0.01 C")
        await choose_type(page, "market")
        await page.click("#entry-shares [value='100']")
        await send(page, "buy", "market")
        await has_text(page, "#entry-outcome", "20.000 filled at 30.00.")


async def test_the_statement_is_shown_and_downloaded(browser: Browser, exchange: Exchange) -> None:
    pair = await funded(exchange, "G/H", taker_fee=2000)
    await exchange.trade(pair, 3000, buyer="admin")
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await page.click("#statement-tab")
        await page.fill("#statement-day", "2020-01-01")
        await has_text(page, "#statement", "G \u2013 1,000 \u2013 \u2013 1 -0.002 1,000.998")
        await has_text(page, "#statement-lines", "G/H at 30, trade 1")
        await has_text(page, "#statement-note", "Reconciled with your balances")
        await page.route("**/statement?*csv", lambda route: route.continue_(url=f"{route.request.url}&limit=2"))
        async with page.expect_download() as started:
            await page.click("#statement-csv")
        rows = list(csv.DictReader((await (await started.value).path()).read_text().splitlines()))
        of_g = [(row["type"], row["amount"] or row["total"]) for row in rows if row["asset"] == "G"]
        assert of_g[-2:] == [("deposit", "1000"), ("buy", "1")] and ("balance_closing", "1000.998") in of_g
        assert "more" not in {row["type"] for row in rows}
        await page.fill("#statement-last-day", "2019-01-01")
        await has_text(page, "#statement-note", "is before the first")


@needs_charts
async def test_the_history_adds_what_the_nodes_no_longer_keep(browser: Browser, exchange: Exchange) -> None:
    pair = await funded(exchange, "E/F", fills_kept=1)
    await exchange.trade(pair, 3000, buyer="admin")
    await exchange.trade(pair, 3600)
    await exchange.trade(pair, 3300)
    unfilled = {"pair": pair, "side": "bid", "price": 1, "quantity": 1, "time_in_force": "ioc"}
    await exchange.running.api.place([unfilled] * 110)  # a node keeps 100 finished orders
    async with shown(browser, exchange.page_of(pair)) as page:
        await has_text(page, ".figures", "24h change +10.00 % 24h high 36.00 24h low 30.00 24h volume 3.000 E")
        await page.wait_for_function(CHARTED, arg=[3600, 3000], polling=50)
        await page.get_by_role("button", name="1h", exact=True).click()
        await exchange.trade(pair, 3700, 500)
        await page.wait_for_function(CHARTED, arg=[3700, 3500], polling=50)
        await page.click("#fills-tab")
        await has_text(page, "#fills", "E/F Buy Taker 30.00 1.000")
        await page.click("#orders-tab")
        await page.click("#orders-more")
        await has_text(page, "#orders", "E/F Buy Limit 30.00 1.000 1.000 30.00 Filled")

        await page.route("**/v1/history/*", lambda route: route.fulfill(status=503, json={}))
        await load(page)
        await has_text(page, "#history-state", "The history does not answer")
        await page.wait_for_function(CHARTED, arg=[3700, 500], polling=50)
        await has_text(page, ".figures", "Volume since")


@needs_charts
async def test_older_candles_are_loaded_when_the_chart_reaches_the_first(browser: Browser, exchange: Exchange) -> None:
    minutes = [{"start_ms": n * 60_000, "open": 5, "high": 9, "low": 4, "close": 6, "quantity": 1} for n in range(700)]

    async def answer(route: Route) -> None:
        query = dict(parse_qsl(urlsplit(route.request.url).query))
        found = [candle for candle in minutes if candle["start_ms"] <= float(query.get("end_ms", "inf"))]
        await route.fulfill(json={"index": 1, "gaps": 0, "candles": found[-int(query["limit"]) :]})

    first, pair = await exchange.pair(), await exchange.pair()
    async with shown(browser, exchange.page_of(first)) as page:
        await page.route("**/v1/history/candles?*", answer)
        await choose_pair(page, pair)
        await has_text(page, "#pair", pair)
        await page.wait_for_function(CHARTED, arg=[9, 500], polling=50)
        await page.evaluate("orderBookPage.candleChart.chart.timeScale().scrollToPosition(-480, false)")
        await page.wait_for_function(CHARTED, arg=[9, 700], polling=50)


async def test_a_question_describes_the_order_that_would_be_sent(browser: Browser, exchange: Exchange) -> None:
    pair = await funded(exchange, "ASKED/SENT")
    await exchange.place(pair, "ask", 6000, 1000)
    async with shown(browser, exchange.page_of(pair)) as page:
        await is_live(page)
        await exchange.shows_the_book(page, pair)
        await choose_type(page, "market")
        await page.fill("#entry-quantity", "2")
        await page.click("#entry-send")
        await has_text(page, "#question-why", "Only 1.000")
        await exchange.place(pair, "ask", 3000, 1000)
        await has_text(page, "#question-why", "The worst price of this order, 60.00")
