"""Unit tests of the page's JavaScript modules, run in the browser."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer
from playwright.async_api import Browser, Page

from orderbook.server.api.web_page import add_page_routes
from support.browser.browsing import needs_chromium, shown

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def page(browser: Browser) -> AsyncIterator[Page]:
    """Open a document on the node's origin, from which the modules can be imported."""
    application = web.Application()
    add_page_routes(application, (), lambda: asyncio.sleep(0))
    server = TestServer(application)
    await server.start_server()
    async with shown(browser, str(server.make_url("/page/icon.svg"))) as opened:
        yield opened
    await server.close()


async def run(page: Page, module: str, code: str, argument: Any = None) -> Any:
    """Evaluate ``code`` with the module as ``m`` and ``argument`` as ``a``, and return the result."""
    return await page.evaluate(f"async a => {{ const m = await import('/page/{module}'); {code} }}", argument)


INCREMENT = """const i = new m.Increment(a[0]);
try { return i.parse(a[1], "price"); } catch (error) { return error.message; }"""


@pytest.mark.parametrize(
    ("tick", "typed", "units"),
    [
        ("0.01", "3000.5", 300_050),
        ("0.010", "0.01", 1),
        ("0.5", "7.50", 15),
        ("100", "300", 3),
        ("0.00000001", "90071992.54740991", 2**53 - 1),
        ("0.01", " 1.00000 ", 100),
        ("0.1", "0.25", "The price goes in steps of 0.1. Next to 0.25: 0.2 or 0.3."),
        ("100", "50", "The price goes in steps of 100. Next to 50: 100."),
        ("1", "-1", "The price is a decimal like 1, not “-1”."),
        ("1", "1e3", "The price is a decimal like 1, not “1e3”."),
        ("1", "9007199254740992", "The price is at most 9007199254740991."),
        ("0.01", "150,05", 15_005),
        ("0.01", ".5", 50),
        ("0.01", ",5", 50),
        ("0.01", "5.", 500),
        ("0.001", "0,125", 125),
        ("0.001", "1234,125", 1_234_125),
        ("0.001", "1.234", 1_234),
        ("0.001", "1,234", "“1,234” can mean 1.234 or 1234. Write one of these."),
        ("1", "12,000", "“12,000” can mean 12.000 or 12000. Write one of these."),
        ("0.01", "1,234.50", "Write the price without thousands separators, not “1,234.50”."),
        ("0.01", "1.234,50", "Write the price without thousands separators, not “1.234,50”."),
        ("0.01", "1 234", "Write the price without thousands separators, not “1 234”."),
        ("0.01", "1'234", "Write the price without thousands separators, not “1'234”."),
        ("0.01", ".", "The price is a decimal like 0.01, not “.”."),
    ],
)
async def test_decimals_are_converted_exactly_or_rejected(page: Page, tick: str, typed: str, units: object) -> None:
    assert await run(page, "decimals.js", INCREMENT, [tick, typed]) == units


@pytest.mark.parametrize(
    ("tick", "units", "text"),
    [
        ("0.01", 1, "0.01"),
        ("0.5", 3, "1.5"),
        ("100", 7, "700"),
        ("0.001", 2**53 - 1, "9007199254740.991"),
        ("0.03", -5, "-0.15"),
    ],
)
async def test_units_become_decimals(page: Page, tick: str, units: int, text: str) -> None:
    code = "return new m.Increment(a[0]).format(BigInt(a[1]))"
    assert await run(page, "decimals.js", code, [tick, str(units)]) == text


async def test_totals_above_the_safe_integer_range_are_not_rounded(page: Page) -> None:
    total, price = 2**63 - 1, 2**53 - 1
    text = f'{{"type":"book","pair":"A/B","bids":[[{price},{total},3]],"asks":[]}}'
    code = """const b = new m.Book("A/B"); b.apply((await import("/page/decimals.js")).parseExact(a));
    return [b.bids.best, String(b.bids.top(1)[0].total)]"""
    assert await run(page, "book.js", code, text) == [price, str(total)]


FOLLOW = """const book = new m.Book("A/B");
try { for (const frame of a) book.apply(frame); }
catch (error) { return error instanceof m.Inconsistent ? error.message : "?"; }
const rows = (side) => side.top(9).map((one) => [one.price, Number(one.quantity), one.orders, Number(one.total)]);
return [rows(book.bids), rows(book.asks)];"""
BOOK = {"type": "book", "pair": "A/B", "bids": [[9, 10, 2], [7, 5, 1]], "asks": [[11, 4, 1]]}


def change(side: str, price: int, quantity: int, orders: int, pair: str = "A/B") -> dict[str, Any]:
    return {"pair": pair, "side": side, "price": price, "quantity": quantity, "orders": orders}


def levels(*changes: dict[str, Any]) -> dict[str, Any]:
    return {"type": "levels", "changes": list(changes)}


async def test_a_book_applies_changes_and_lists_levels_best_first_with_totals(page: Page) -> None:
    changes = [
        levels(change("bid", 8, 3, 1), change("ask", 10, 6, 2), change("bid", 5, 1, 1, pair="C/D")),
        levels(change("bid", 9, -10, -2), change("ask", 11, -1, 0), change("ask", 13, 2, 1)),
    ]
    bids, asks = await run(page, "book.js", FOLLOW, [BOOK, *changes])
    assert bids == [[8, 3, 1, 3], [7, 5, 1, 8]]
    assert asks == [[10, 6, 2, 6], [11, 3, 1, 9], [13, 2, 1, 11]]


@pytest.mark.parametrize(
    ("frames", "expected"),
    [
        ([levels(change("bid", 8, 3, 1))], "a change arrived before the snapshot"),
        ([BOOK, levels(change("bid", 9, -11, -2))], "0 orders of -1 at 9"),
        ([BOOK, levels(change("ask", 12, -1, -1))], "-1 orders of -1 at 12"),
        ([BOOK, levels(change("bid", 9, -10, -1))], "1 orders of 0 at 9"),
        ([BOOK, levels(change("bid", 11, 1, 1))], "11 crosses 11"),
    ],
)
async def test_a_book_detects_missed_changes(page: Page, frames: list[Any], expected: str) -> None:
    assert await run(page, "book.js", FOLLOW, frames) == expected


async def test_a_value_is_rounded_to_the_places_of_the_price(page: Page) -> None:
    code = """const [tick, lot] = [new m.Increment("0.01"), new m.Increment("0.0025")];
    return [[300001n * 4n, lot], [300001n * 3n, lot], [1n, lot]].map((a) => tick.worth(...a));"""
    assert await run(page, "decimals.js", code) == ["30.00", "22.50", "0.00"]


ESTIMATE = """const [order, last] = a;
const { Book } = await import("/page/book.js");
const book = new Book("A/B");
book.apply({ type: "book", pair: "A/B", bids: [[98, 10, 1], [90, 5, 1]], asks: [[100, 4, 1], [110, 6, 2]] });
const seen = m.estimate(order, book, { min_price: 95, max_price: 105, quote_units: 10 });
const { filled, value, worst, left, fate } = seen;
const far = m.farFromMarket(order, worst, book, last);
return [Number(filled), Number(value), worst, Number(left), fate, far?.percent ?? null];"""


@pytest.mark.parametrize(
    ("order", "expected"),
    [
        ({"quantity": 3, "price": 99}, [0, 0, None, 3, "open", None]),
        ({"quantity": 7, "price": 104}, [4, 400, 100, 3, "open", None]),
        ({"quantity": 7, "price": 110}, [7, 730, 110, 0, "open", 10]),
        ({"quantity": 7, "price": 1000}, [7, 730, 110, 0, "open", 900]),
        ({"quantity": 7, "price": 10}, [0, 0, None, 7, "open", -90]),
        ({"quantity": 7, "price": 104, "time_in_force": "ioc"}, [4, 400, 100, 3, "cancelled", None]),
        ({"quantity": 7, "price": 104, "time_in_force": "fok"}, [0, 0, None, 7, "rejected", None]),
        ({"quantity": 4, "price": 104, "time_in_force": "fok"}, [4, 400, 100, 0, "open", None]),
        ({"quantity": 4, "price": 100, "post_only": True}, [0, 0, None, 4, "rejected", None]),
        ({"quantity": 7, "type": "market"}, [4, 400, 100, 3, "cancelled", None]),  # the band ends at 105
        ({"quantity": 12, "type": "market", "side": "ask"}, [10, 980, 98, 2, "cancelled", None]),
        ({"quantity": 12, "price": 90, "side": "ask"}, [12, 1160, 90, 0, "open", 8]),
        ({"quantity": 7, "type": "market", "worst_price": 99}, [0, 0, None, 7, "cancelled", None]),
        ({"funds": "3500", "type": "market"}, [3, 300, 100, 0, "cancelled", None]),
        ({"funds": "9000", "type": "market"}, [4, 400, 100, 500, "cancelled", None]),
        ({"quantity": 1, "price": 99, "trigger_price": 110, "stop_limit_price": 220}, [0, 0, None, 1, "open", 100]),
        ({"quantity": 1, "price": 980, "side": "ask"}, [0, 0, None, 1, "open", -900]),
    ],
)
async def test_the_outcome_of_an_order_is_estimated(page: Page, order: dict[str, Any], expected: list[Any]) -> None:
    assert await run(page, "new_order.js", ESTIMATE, [{"side": "bid", "type": "limit", **order}, None]) == expected


async def test_large_numbers_in_strings_and_fractions_are_left_alone(page: Page) -> None:
    text = r'["a\":9007199254740993,",0.12345678901234568,9007199254740991,9007199254740993]'
    expected = ['a":9007199254740993,', 0.12345678901234568, 2**53 - 1, "9007199254740993"]
    assert await run(page, "decimals.js", "return m.parseExact(a)", text) == expected


async def test_amounts_have_separators_and_no_trailing_zeros(page: Page) -> None:
    amounts = [["4611686018427387903", 8], ["100000", 2], ["1000", 0], ["1050", 4], ["0", 8]]
    expected = ["46,116,860,184.27387903", "1,000", "1,000", "0.105", "0"]
    assert await run(page, "decimals.js", "return a.map((one) => m.amount(...one))", amounts) == expected


def fills(*rows: tuple[int, int, int]) -> list[dict[str, Any]]:
    """Return a fill for each price, quantity and time, with log indexes from 1."""
    return [{"sequence": [n, 0], "price": p, "quantity": q, "time_ms": t} for n, (p, q, t) in enumerate(rows, 1)]


async def test_statistics_cover_only_a_time_whose_trades_are_all_known(page: Page) -> None:
    known = fills((5, 1, 1000), (9, 2, 1900), (7, 4, 2500))
    code = """const t = new m.Trades(); t.load(a[0], a[1]);
    const { since, low, high, quantity } = t.statistics(a[2]);
    return [since, low, high, Number(quantity ?? 0), t.way]"""
    assert await run(page, "trades.js", code, [known, True, 4000]) == [None, 5, 9, 7, "down"]
    assert await run(page, "trades.js", code, [known, False, 4000]) == [2000, 7, 7, 4, "down"]
    assert await run(page, "trades.js", code, [known, True, 86_401_500]) == [None, 7, 9, 6, "down"]
    assert await run(page, "trades.js", code, [[], False, 4000]) == [None, None, None, 0, ""]
    bounded = """const t = new m.Trades(); t.load([], true);
    for (let n = 0; n < 30000; n += 1) t.add({price: 1, quantity: 1, time_ms: n});
    return [t.fills.length <= 10000, t.all]"""
    assert await run(page, "trades.js", bounded) == [True, False]


async def test_statistics_of_the_history_are_continued_with_the_later_trades(page: Page) -> None:
    known = fills((5, 1, 1000), (9, 2, 1900), (3, 4, 2500), (7, 1, 2600))
    stored = {"index": 2, "trades": 9, "open": 6, "high": 10, "low": 5, "quantity": 20, "value": 100}
    code = """const t = new m.Trades(); t.load(a[0], false);
    const { open, low, high, quantity, value } = t.statistics(4000, a[1]);
    return [open, low, high, quantity, value].map(Number)"""
    assert await run(page, "trades.js", code, [known, stored]) == [6, 3, 10, 25, 119]
    assert await run(page, "trades.js", code, [known, stored | {"index": 4}]) == [6, 5, 10, 20, 100]
    quiet = stored | {"trades": 0, "quantity": 0, "value": 0}
    assert await run(page, "trades.js", code, [known, quiet]) == [3, 3, 7, 5, 19]


async def test_candles_count_each_fill_once_wherever_the_history_ends(page: Page) -> None:
    known = fills((5, 1, 1000), (9, 2, 1900), (4, 1, 1999), (7, 4, 3000))
    expected = [[1000, 5, 9, 4, 4, 4], [2000, 4, 4, 4, 4, 0], [3000, 7, 7, 7, 7, 4]]
    first = {"start_ms": 1000, "open": 5, "high": 9, "low": 5, "close": 9, "quantity": 3}
    empty = {**first, "start_ms": 2000, "open": 9, "low": 9, "quantity": 0}
    code = "return new m.Candles('1s', ...a).list.map((candle) => Object.values(candle).map(Number))"
    for stored in (None, {"index": 2, "candles": [first]}, {"index": 2, "candles": [first, empty]}):
        assert await run(page, "trades.js", code, [stored, known]) == expected
    in_gap = {"index": 2, "candles": [first, {**empty, "complete": False}]}
    blank = "return new m.Candles('1s', ...a).list.map((candle) => Boolean(candle.inGap))"
    assert await run(page, "trades.js", blank, [in_gap, [known[-1] | {"time_ms": 4000}]]) == [False, True, True, False]
    years_apart = fills((5, 1, 0), (6, 1, 10**11))
    assert await run(page, "trades.js", "return new m.Candles('1s', null, a).list.length", years_apart) <= 10_000


async def test_an_order_that_finishes_between_two_reads_is_not_open(page: Page) -> None:
    code = """const own = new m.OwnOrders(), order = (id, status, created_ms = 1) => ({ id, status, created_ms });
    own.load([order(1, "open"), order(2, "waiting"), order(3, "open")], []);
    const open = [order(1, "open"), order(2, "open"), order(4, "open", 2)];
    const changes = own.load(open, [order(1, "filled"), order(4, "expired")]);
    const statuses = [1, 2, 3, 4].map((id) => own.find(id)?.status);
    return [own.open.map(({ id }) => id), statuses, changes.map(([{ id }]) => id)];"""
    assert await run(page, "own_orders.js", code) == [[2, 4], ["filled", "open", None, "open"], [1, 2]]


async def test_own_fills_from_several_sources_are_listed_once_with_their_fees(page: Page) -> None:
    code = """const own = new m.OwnFills("me");
    const fill = (n, bid_trader, ask_trader) =>
        ({ sequence: [n, 0], trade_id: n, bid_order_id: 7, ask_order_id: 8, bid_trader, ask_trader });
    own.add([fill(10, "me", "me"), { execution: "trade", order_id: 7, trade_id: 10, last_fee: "5" }]);
    own.add([fill(9, "", "me"), fill(10, "me", "me"), fill(11, "", "")]);
    return own.with([{ ...fill(9, "", "me"), ask_fee: "3" }]).map((row) => [row.trade_id, row.side, row.fee]);"""
    assert await run(page, "own_orders.js", code) == [[10, "bid", "5"], [10, "ask", None], [9, "ask", "3"]]


@pytest.mark.parametrize(
    ("minutes", "asked", "expected"),
    [
        (10, ["POST", "late", "DELETE"], "TooLate"),
        (10, ["PATCH", "late", "DELETE"], "TooLate"),
        (10, ["DELETE", "late", "DELETE"], "TooLate"),
        (2000, ["POST", "late"], "OutcomeUnknown"),
    ],
)
async def test_a_command_without_an_answer_is_not_executed_after_the_machine_slept(
    page: Page, minutes: int, asked: list[str], expected: str
) -> None:
    """After a long sleep the idempotency key may have expired, so the outcome is unknown."""
    code = """const session = new m.Session({ current: location.origin, leave() {} });
    const asked = [], now = Date.now;
    session.ask = async (_origin, path, { method }) => {
        asked.push(method);
        if (path !== "/v1/orders") throw new m.ApiError(422, { code: "rejected" });
        const then = now() + a[0] * 60_000;
        Date.now = () => then;
        throw new m.Unreachable();
    };
    try { await session.execute(a[1], "/v1/orders", {}, () => asked.push("late")); }
    catch (error) { return [asked, error.constructor.name]; }
    finally { Date.now = now; }"""
    assert await run(page, "session.js", code, [minutes, asked[0]]) == [asked, expected]


async def test_a_rate_limited_command_is_retried_on_the_same_node(page: Page) -> None:
    """Status 429 means that the command was not executed, even if an earlier attempt got no answer."""
    code = """const session = new m.Session({ current: "here", leave() { this.current = "elsewhere"; } });
    const asked = [], answers = [new m.ApiError(429, {}), new m.ApiError(429, {})];
    session.ask = async (origin) => { asked.push(origin); if (answers.length) throw answers.pop(); return "done"; };
    return [await session.repeat({ until: Date.now() + 60_000 }, a), asked];"""
    assert await run(page, "session.js", code, True) == ["done", ["here"] * 3]


async def test_the_statuses_of_several_nodes_are_merged(page: Page) -> None:
    def member(name: str, lag: int | None = None, active: bool | None = None, connected: bool = True) -> dict[str, Any]:
        return {"name": name, "role": "voter", "lag": lag, "active": active, "connected": connected, "match": None}

    def status(name: str, role: str, term: int, leader: str | None, *members: dict[str, Any]) -> dict[str, Any]:
        shared = {"auth": "none", "commit": 90 + term, "configuration": {"members": members}}
        return {"name": name, "role": role, "term": term, "leader": leader, **shared}

    old = status("a", "leader", 4, "a", *(member(name, 0, True) for name in "abc"))
    new = status("b", "leader", 5, "b", member("a", 7, True), member("b", 0, True), member("c", 3, False))
    code = """const seen = m.merged(a, a[0]);
    const members = seen.members.map((one) => [one.name, one.role, one.term, one.lag, one.heard]);
    return [seen.leader, seen.term, seen.node, members]"""
    leader, term, node, members = await run(page, "group_watch.js", code, [old, new])
    assert (leader, term, node) == ("b", 5, "a")
    assert members == [
        ["a", "old leader", 4, 7, True],
        ["b", "leader", 5, 0, True],
        ["c", "voter", None, 3, False],
    ]

    follower = status("a", "follower", 4, "b", member("a"), member("b"), member("c", connected=False))
    heard = "return m.merged([a], a).members.map((one) => one.heard)"
    assert await run(page, "group_watch.js", heard, follower) == [True, True, False], "as behind a load balancer"


FEED = """const asked = [], taken = [];
globalThis.WebSocket = class {  // each connection sends the next frames of `a`; all but the last then close
  constructor(url) {
    asked.push(new URL(url).searchParams.get("from"));
    const frames = a.shift();
    setTimeout(() => {
      for (const frame of frames) this.onmessage?.({ data: JSON.stringify(frame) });
      if (a.length > 0) this.onclose?.();
      else ended();
    });
  }
  close() {}
};
let ended;
const end = new Promise((resolve) => { ended = resolve; });
const session = { nodes: { current: location.origin, leave() {} }, token: null };
const feed = new m.Feed(session, "book", { pair: "A/B", take: (frame) => taken.push(frame.type) });
await end;
feed.close();
return [asked, taken, feed.restarts];"""


async def test_a_feed_that_is_disconnected_before_the_snapshot_requests_it_again(page: Page) -> None:
    """If the feed resumed without the snapshot, the book would stay empty until the next order."""
    subscribed = {"type": "subscribed", "incarnation": "00", "next": [5, 0]}
    elsewhere = {**subscribed, "next": [4, 0]}  # a node that lags
    change_at_4 = {**levels(change("bid", 8, 3, 1)), "next": [5, 0]}
    connections = [[subscribed], [elsewhere, BOOK, change_at_4], [subscribed]]
    asked, taken, restarts = await run(page, "feed.js", FEED, connections)
    assert (asked, taken, restarts) == ([None, None, "5,0"], ["book", "levels"], 0)


async def test_a_feed_connects_although_the_browser_delays_each_handshake(page: Page) -> None:
    """Chromium delays a WebSocket for up to five seconds after others have failed. Timers run 100 times faster here."""
    code = """const later = setTimeout, data = JSON.stringify({ type: "subscribed", next: [1, 0] });
    globalThis.setTimeout = (call, ms) => later(call, ms / 100);
    let attempts = 0, feed;
    await new Promise((ended) => {
        globalThis.WebSocket = class {
            constructor() {
                if (++attempts > 5) ended();
                setTimeout(() => this.onmessage?.({ data }), 5000);
            }
            close() {}
        };
        const session = { nodes: { current: location.origin, leave() {} }, token: null };
        feed = new m.Feed(session, "fills", { changed: ended });
    });
    feed.close();
    globalThis.setTimeout = later;
    return feed.live;"""
    assert await run(page, "feed.js", code)
