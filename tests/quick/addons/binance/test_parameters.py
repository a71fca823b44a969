"""Each parameter and header has an effect or fails its request, and a captured signature is of little use."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import ANY, AsyncMock, Mock

import pytest
from aiohttp.test_utils import TestClient, TestServer
from prometheus_client import CollectorRegistry
from yarl import URL

from orderbook.addons.binance import rest
from orderbook.addons.binance.endpoints import Dispatcher
from orderbook.addons.binance.errors import SpotError
from orderbook.addons.binance.key_checks import MAX_AHEAD_MS, MAX_WINDOW_MS
from orderbook.addons.binance.stream_sockets import StreamConnection
from orderbook.addons.binance.streams import Streams
from orderbook.addons.binance.symbols import Symbols
from orderbook.addons.binance.time_units import in_microseconds
from orderbook.addons.binance.websocket_api import ApiConnection
from orderbook.addons.gateway.access import TIMEOUT_SECONDS
from orderbook.addons.gateway.keys import Keys
from orderbook.book import Command, CommandResult, Discount, FindOrder, Orders
from orderbook.book.messages.constants import RESERVED_MS
from orderbook.book.messages.queries import AccountView
from orderbook.protocol.candles import DAY, HOUR
from orderbook.server.api.http.calls import document_of
from orderbook.server.api.http.scheduler import RequestScheduler
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import Unavailable
from support.book.market import Market
from support.gateway.spot_client import check, key_entry, key_of, signature
from support.gateway.symbols import PAIR, SYMBOLS

NOW = 20_000 * DAY + HOUR
FORMS = ("ACK", "RESULT", "FULL")
ORDER = "symbol=ETHUSDC&side=BUY&type=LIMIT&timeInForce=GTC&quantity=1&price=100"


def page_of_orders(first: int, count: int = 1, *, more: bool) -> dict[str, Any]:
    """Return an answer of a node to GET /v1/orders."""
    market = Market()
    market.buy(first, 1, at=100)
    order = json.loads(json.dumps(document_of(market.find(first))))
    return {"orders": [order | {"id": id, "arrival": id} for id in range(first, first + count)], "more": more}


class Api:
    """Both APIs in front of a group that has an open order, no trades, and executes nothing."""

    def __init__(self) -> None:
        self.execute = AsyncMock(side_effect=Unavailable("no_leader"))
        self.venue = Mock(runtime=Mock(wall_ms=lambda: NOW, monotonic=lambda: 0), symbols=SYMBOLS)
        self.venue.strangers = RequestScheduler(AsyncioRuntime(pytest.fail))
        self.venue.history = AsyncMock(return_value=[])
        self.venue.read = AsyncMock(return_value=AccountView("alice", [], Discount(0, 0)))
        self.venue.log_time_ms = AsyncMock(return_value=NOW)
        no_trades = {"start_ms": 0, "time_ms": NOW, "gaps": 0, "statistics": []}
        self.venue.ask_history = AsyncMock(side_effect=lambda _table, window, _reader: no_trades | window)
        self.venue.stream.execute = lambda _trader, command, *_times: self.execute(command)
        self.venue.client.return_value = AsyncMock(request=AsyncMock(return_value=page_of_orders(1, more=False)))
        market = Mock(live_books=AsyncMock(return_value=Mock(best=lambda _symbol: "0000")))
        self.dispatcher = Dispatcher(self.venue, market, 1000, 100, CollectorRegistry())
        self.dispatcher.keys = Keys(key_entry("alice"))
        self.http = TestClient(TestServer(rest.application(self.dispatcher)))

    def use_book(self) -> Market:
        """Let a book without accounts execute the commands and answer the queries."""
        market = Market()

        async def execute(_trader: str, command: Command, *_times: float) -> CommandResult[int]:
            market.do(command)
            return CommandResult(market.events)

        async def list_orders(_method: str, _path: str, wanted: dict[str, Any]) -> dict[str, Any]:
            orders = market.machine.query(Orders(wanted["trader"], wanted["pair"]))
            return {"orders": json.loads(json.dumps([*map(document_of, orders)])), "more": False}

        self.venue.stream.execute = execute
        self.venue.client.return_value = Mock(query=AsyncMock(side_effect=market.machine.query), request=list_orders)
        return market

    async def __call__(self, route: str, query: str = "", form: str = "", **headers: str) -> Any:
        method, path = route.split()
        headers = {f"X-MBX-{name.replace('_', '-')}": value for name, value in headers.items()}
        url = URL(f"/api/v3/{path}?{query}", encoded=True)
        response = await self.http.request(method, url, data=form, headers={"X-MBX-APIKEY": key_of("alice")} | headers)
        self.headers = response.headers
        return await response.json()

    async def ask(self, text: str, **options: str) -> Any:
        socket = Mock(serve=AsyncMock(), request=Mock(remote="127.0.0.1", headers={}, query=options))
        await ApiConnection(self.venue.runtime, socket, self.dispatcher, Mock()).serve()
        return json.loads(await socket.serve.await_args.args[0](text))


@pytest.fixture
async def api() -> AsyncIterator[Api]:
    made = Api()
    async with made.http:
        yield made


def signed(query: str, timestamp: int = NOW) -> str:
    query += f"&timestamp={timestamp}"
    return f"{query}&signature={signature(query)}"


@pytest.mark.parametrize("route", ["DELETE openOrders", "GET allOrders", "GET account/commission", "GET time"])
async def test_the_signature_of_an_order_is_useless_at_other_endpoints(api: Api, route: str) -> None:
    assert (await api(route, signed(ORDER)))["code"] == -1104
    api.execute.assert_not_awaited()


async def test_many_open_orders_are_read_in_pages_and_converted_in_turns(api: Api) -> None:
    request = api.venue.client().request
    request.side_effect = [page_of_orders(1, 1000, more=True), page_of_orders(1001, more=False)]
    api.venue.strangers.turn = AsyncMock()
    assert [order["orderId"] for order in await api("GET openOrders", signed("recvWindow=9"))] == [*range(1, 1002)]
    assert request.await_args.args[2]["after"] == "1000,1000"
    assert api.venue.strangers.turn.await_count == 20


async def test_each_endpoint_with_commissions_shows_the_rates_after_the_discount(api: Api) -> None:
    api.venue.symbols = Symbols([PAIR._replace(maker_fee=400)], {"ETH": 8, "USDC": 6})
    api.venue.read.return_value = AccountView("alice", [], Discount(7500, 3333))
    api.venue.client.return_value.query.return_value = None
    rates = {"maker": "0.000100", "taker": "0.000500", "buyer": "0", "seller": "0"}
    check(await api("GET account", signed("recvWindow=9")), makerCommission=1, takerCommission=5, commissionRates=rates)
    check(await api("GET account/commission", signed("symbol=ETHUSDC")), standardCommission=rates)
    check(
        await api("POST order/test", signed(f"{ORDER}&computeCommissionRates=true")), standardCommissionForOrder=rates
    )
    url = URL(f"/sapi/v1/asset/tradeFee?{signed('symbol=ETHUSDC')}", encoded=True)
    [fees] = await (await api.http.get(url, headers={"X-MBX-APIKEY": key_of("alice")})).json()
    check(fees, makerCommission=rates["maker"], takerCommission=rates["taker"])


async def test_a_replayed_order_has_the_same_client_order_id_in_every_spelling(api: Api) -> None:
    query, _, digest = signed(ORDER).partition("&signature=")
    for spelling in (digest, digest.upper(), f"{digest[:2]}+{digest[2:]}"):
        await api("POST order", f"{query}&signature={spelling}")
    await api("POST order", f"signature={digest}", query)
    await api("POST order", signed(ORDER, NOW * 1000 + 1))
    *replays, next_order = (call.args[0].order.client_order_id for call in api.execute.await_args_list)
    assert replays == [replays[0]] * 4
    assert next_order != replays[0]
    assert MAX_AHEAD_MS + MAX_WINDOW_MS + TIMEOUT_SECONDS * 1000 < RESERVED_MS


async def test_an_order_whose_window_passes_before_it_is_sent_is_not_executed(api: Api) -> None:
    api.venue.stream.execute = execute = AsyncMock(side_effect=Unavailable("deadline"))
    assert (await api("POST order", signed(f"{ORDER}&recvWindow=700", NOW - 200)))["code"] == -1001
    assert execute.await_args.args[-1] == 0.5


async def test_a_signed_term_cannot_be_hidden_in_the_value_before_it(api: Api) -> None:
    terms = dict(term.split("=") for term in f"{ORDER}&timestamp={NOW}&apiKey={key_of('alice')}".split("&"))
    terms["returnRateLimits"] = "false&selfTradePreventionMode=EXPIRE_BOTH"
    terms["signature"] = signature("&".join(map("=".join, sorted(terms.items()))))
    assert (await api.ask(json.dumps({"method": "order.place", "params": terms})))["status"] == 400
    api.execute.assert_not_awaited()


@pytest.mark.parametrize(
    ("route", "query", "code", "text"),
    [
        ("GET ping", "symbol=ETHUSDC", -1104, "Not all sent parameters were read."),
        ("GET exchangeInfo", 'symbol=ETHUSDC&symbols=["ETHUSDC"]', -1104, "symbols"),
        ("GET exchangeInfo", "symbol=BTCUSDC", -1121, "Invalid symbol."),
        ("GET depth", "symbol=ETHUSDC&symbolStatus=HALT", -1220, "TRADING"),
        ("GET trades", "symbol=ETHUSDC&limit=0", -1130, "limit"),
        ("GET ticker", "type=", -1102, "type"),
        ("GET ticker/tradingDay", "timeZone=14:01", -1130, "timeZone"),
        ("GET klines", "symbol=ETHUSDC&interval=1h&timeZone=05:45", -1130, "timeZone"),
        ("GET time", f"timestamp={NOW}&signature=00", -1022, "Signature for this request is not valid."),
        ("GET account", signed("recvWindow=5000", NOW + 3000), -1021, "Timestamp for this request was 1000ms ahead"),
        ("GET account", signed("recvWindow=5000", NOW - 9000), -1021, "Timestamp for this request is outside"),
        ("POST sor/order", "", -1020, "This operation is not supported."),
    ],
)
async def test_an_error_has_the_code_and_the_text_that_clients_expect(
    api: Api, route: str, query: str, code: int, text: str
) -> None:
    error = await api(route, query)
    assert error["code"] == code
    assert text in error["msg"]


async def test_a_parameter_in_both_the_query_and_the_body_is_rejected(api: Api) -> None:
    assert (await api("POST order", "price=1", signed(ORDER)))["code"] == -1101


async def test_headers_are_followed_or_rejected(api: Api) -> None:
    assert await api("GET time", TIME_UNIT="microsecond") == {"serverTime": NOW * 1000}
    assert api.headers["X-MBX-USED-WEIGHT"] == api.headers["X-MBX-USED-WEIGHT-1M"] == "1"
    assert (await api("GET time", TIME_UNIT="SECOND"))["code"] == -1194
    assert "X-MBX-SBE" in (await api("GET time", SBE="3:1"))["msg"]


async def test_an_order_has_the_requested_form_and_is_counted(api: Api) -> None:
    api.use_book()
    ack, result, full = [await api("POST order", signed(f"{ORDER}&newOrderRespType={form}")) for form in FORMS]
    assert list(ack) == ["symbol", "orderId", "orderListId", "clientOrderId", "transactTime"]
    assert full.keys() - result.keys() == {"fills"}
    assert [limit["count"] for limit in await api("GET rateLimit/order", signed("recvWindow=1"))] == [3]


async def test_an_amend_only_reduces_also_if_another_one_overtakes_it(api: Api) -> None:
    market = api.use_book()
    id = (await api("POST order", signed(f"{ORDER}&newClientOrderId=mine")))["orderId"]

    async def amend(terms: str) -> Any:
        return await api("PUT order/amend/keepPriority", signed(f"symbol=ETHUSDC&orderId={id}&{terms}"))

    check((await amend("newQty=0.8&newClientOrderId=mine"))["amendedOrder"], qty="0.800", origClientOrderId="mine")
    for terms in ("newQty=0.8", "newQty=0.9", "newQty=0.7&newClientOrderId=other"):
        check(await amend(terms), code=-2038)
    api.venue.client().query = AsyncMock(return_value=await api.venue.client().query(FindOrder(id, "alice")))
    market.amend(id, quantity=500)
    check(await amend("newQty=0.7"), code=-2038)


@pytest.mark.parametrize("is_limit_open", [True, False])
async def test_an_open_list_needs_no_history_after_its_other_order_was_dropped(api: Api, is_limit_open: bool) -> None:
    market = api.use_book()
    api.venue.history.side_effect = Unavailable("overloaded")
    terms = "side=SELL&quantity=1&aboveType=LIMIT_MAKER&abovePrice=110&belowType=STOP_LOSS_LIMIT&belowStopPrice=90"
    placed = await api("POST orderList/oco", signed(f"symbol=ETHUSDC&{terms}&belowPrice=95&belowTimeInForce=GTC"))
    if is_limit_open:
        market.buy(None, 1, at=2200)
    else:
        market.trade(at=1800)
    for _ in range(101):
        market.sell(None, 1, at=3000, time_in_force="ioc", client_order_id=f"filler{_}")
    [listed] = await api("GET openOrderList", signed(""))
    assert [order["orderId"] for order in listed["orders"]] == [order["orderId"] for order in placed["orders"]]
    cancelled = await api("DELETE orderList", signed(f"symbol=ETHUSDC&orderListId={placed['orderListId']}"))
    assert cancelled["listOrderStatus"] == "ALL_DONE"
    assert [report["status"] for report in cancelled["orderReports"]] == ["CANCELED"]


async def test_times_can_be_given_in_microseconds(api: Api) -> None:
    await api("GET aggTrades", f"symbol=ETHUSDC&startTime={NOW}001&endTime={NOW + 5}999")
    page = api.venue.history.await_args.args[1]
    assert (page["start_ms"], page["end_ms"]) == (NOW + 1, NOW + 5)


def test_only_times_become_microseconds() -> None:
    for before, after in (
        ([[1, *"ohlcv", 2, "q", 3]], [[1000, *"ohlcv", 2999, "q", 3]]),
        ({"E": 1, "k": {"t": 1, "T": 2, "L": 3}}, {"E": 1000, "k": {"t": 1000, "T": 2999, "L": 3}}),
        ({"e": "outboundAccountPosition", "u": 1}, {"e": "outboundAccountPosition", "u": 1000}),
        ({"t": 1, "u": 2, "C": "id", "O": 3}, {"t": 1, "u": 2, "C": "id", "O": 3000}),
        ({"workingTime": -1, "updateTime": 1}, {"workingTime": -1, "updateTime": 1000}),
    ):
        assert in_microseconds(before) == after


async def test_options_of_market_data_select_symbols_and_fields(api: Api) -> None:
    for query, count in (("symbolStatus=HALT", 0), ("permissions=MARGIN", 0), ('permissions=["SPOT"]', 1)):
        assert len((await api("GET exchangeInfo", query))["symbols"]) == count
    assert (await api("GET exchangeInfo", "showPermissionSets=false"))["symbols"][0]["permissionSets"] == []
    (mini,) = await api("GET ticker/tradingDay", "type=MINI&timeZone=-1:30")
    assert (len(mini), mini["openTime"]) == (12, NOW - DAY + HOUR // 2)
    assert await api("GET klines", "symbol=ETHUSDC&interval=4h&timeZone=8") == []


async def test_the_websocket_api_follows_or_rejects_all_options(api: Api) -> None:
    answer = await api.ask('{"method": "time"}', timeUnit="MICROSECOND", returnRateLimits="false")
    assert answer == {"id": None, "status": 200, "result": {"serverTime": NOW * 1000}}
    assert "rateLimits" not in await api.ask('{"method": "time", "params": {"returnRateLimits": false}}')
    for text, code in (
        ('{"method": "ticker", "params": {"type": "FULL", "type": "MINI"}}', -1101),
        ('{"method": "ticker", "parameters": {}}', -1135),
        ('{"method": "ticker", "params": {"symbol": "\\ud800"}}', -1135),
        ('{"method": "userDataStream.unsubscribe", "params": {"id": 1}}', -1104),
        ('{"method": "userDataStream.unsubscribe", "params": {"subscriptionId": 1}}', -2036),
    ):
        assert (await api.ask(text))["error"]["code"] == code
    with pytest.raises(SpotError, match="responseFormat"):
        await api.ask("", responseFormat="sbe")


async def test_the_error_for_an_invalid_message_has_its_id(api: Api) -> None:
    for text, id in ('{"id": 5, "method": "other", "params": [1]}', 5), ('{"id": [], "method": "time"}', None):
        assert (await api.ask(text))["id"] == id


async def test_the_property_combined_changes_the_form_of_present_subscriptions(api: Api) -> None:
    streams, sent = Streams(), []

    async def serve(answer: Any) -> None:
        for method, params, expected in (
            ("GET_PROPERTY", ["combined"], {"result": False}),
            ("SET_PROPERTY", ["combined", True], {"result": None}),
            ("GET_PROPERTY", ["combined"], {"result": True}),
            ("SET_PROPERTY", ["combined", "no"], {"error": ANY}),
            ("SUBSCRIBE", [True], {"error": ANY}),
            ("OTHER", [1], {"error": ANY}),
            ("SET_PROPERTY", ["combined", False], {"result": None}),
        ):
            text = json.dumps({"method": method, "params": params, "id": 5})
            assert json.loads(await answer(text)) == expected | {"id": 5}
            streams.publish("ethusdc@trade", 1)

    request = Mock(path="/ws", remote="", query={}, match_info={"names": "ethusdc@trade"})
    socket = Mock(request=request, send=sent.append, serve=serve)
    await StreamConnection(socket, api.venue, api.dispatcher, streams, Mock()).serve()
    assert sent == [b"1", *[b'{"stream":"ethusdc@trade","data":1}'] * 5, b"1"]


async def test_each_subscriber_of_a_stream_has_its_own_unit_of_time(api: Api) -> None:
    streams, sent = Streams(), []

    async def listen(*options: dict[str, str]) -> None:
        if not options:
            return streams.publish("ethusdc@trade", {"T": 1})
        request = Mock(path="/ws", remote="", query=options[0], match_info={"names": "ethusdc@trade"})
        socket = Mock(request=request, send=sent.append, serve=lambda _answer: listen(*options[1:]))
        return await StreamConnection(socket, api.venue, api.dispatcher, streams, Mock()).serve()

    await listen({}, {"timeUnit": "MICROSECOND"})
    assert sorted(sent) == [b'{"T":1000}', b'{"T":1}']
    with pytest.raises(SpotError, match="timeunit"):
        await listen({"timeunit": "MICROSECOND"})
