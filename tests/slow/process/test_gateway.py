"""Gateways in front of a node that requires tokens. Each test has its own pair, traders and gateway."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from functools import partial
from hashlib import sha256
from ipaddress import ip_network
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock, patch
from urllib.parse import urlencode

import aiohttp
import pytest
import pytest_asyncio

from orderbook.addons.binance.endpoints import ENDPOINTS
from orderbook.addons.binance.venue import Venue
from orderbook.addons.gateway import process
from orderbook.addons.gateway.access import UnsuitableGroup
from orderbook.addons.gateway.keys import Keys
from orderbook.book import CancelOrder, PlaceOrder
from orderbook.client.credentials import trusting
from orderbook.client.transport.feed import Feed
from orderbook.client.transport.gateway_stream import GatewayStream
from orderbook.client.transport.http import HttpConnection
from orderbook.protocol.market_data import Gap
from orderbook.protocol.tokens import GATEWAY_LIMITS, new_private_key, public_jwks, read_private_key
from orderbook.server import local_tls
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import OutcomeUnknown
from support.cli.run import run
from support.client.json_api import HistoryClient
from support.gateway.running import GATEWAY_KEY, MINTER, PRIVATE_KEY, SECONDS, Spot
from support.gateway.spot_client import SpotClient, check, key_entry, key_of, signature, stamped
from support.process.processes import finish, start_command
from support.waiting import until

pytestmark = pytest.mark.asyncio(loop_scope="module")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def group(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[LocalGroup]:
    root = tmp_path_factory.mktemp("group")
    (root / "tokens.json").write_text(public_jwks([MINTER.key, GATEWAY_KEY]))
    nodes = LocalGroup(AsyncioRuntime(print), root, 1, ["--accounts=spot", "--auth=tokens"], history=True)
    access = {"ORDERBOOK_AUTH__KEYS": f"{root}/tokens.json", "ORDERBOOK_TOKEN": MINTER.token("auditor", "history")}
    try:
        await nodes.start({"ORDERBOOK_KEY": os.urandom(16).hex(), **access})
        yield nodes
    finally:
        await nodes.stop()


@pytest_asyncio.fixture(loop_scope="module")
async def spot(group: LocalGroup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Spot]:
    monkeypatch.setattr(process, "RELOAD_SECONDS", 0.05)
    async with aiohttp.ClientSession() as http, AsyncExitStack() as cleanup:
        made = Spot(group, tmp_path, http, cleanup)
        await made.start()
        yield made
    assert made.failures == []


async def first(socket: Any, **fields: Any) -> Any:
    """Return the next message that has these fields."""
    async with asyncio.timeout(SECONDS):
        while True:
            message = await socket.receive_json()
            if all(message.get(name) == value for name, value in fields.items()):
                return message


async def ask(socket: Any, method: str, params: Any = ()) -> Any:
    await socket.send_json({"id": method, "method": method} | ({"params": params} if params else {}))
    return await first(socket, id=method)


async def test_a_trade_is_the_same_in_the_answer_the_queries_and_the_account(spot: Spot) -> None:
    await spot.bob.limit("SELL", 1, 100)
    await spot.bob.limit("SELL", 1, 101)
    placed = await spot.alice.limit("BUY", 3, 102, icebergQty=0.5)
    check(placed, status="PARTIALLY_FILLED", executedQty="2.0", cummulativeQuoteQty="201.00000000", icebergQty="0.5")
    check(placed["fills"][1], tradeId=2, price="101.00", qty="1.0", commission="0.00200000", commissionAsset=spot.base)

    order = await spot.alice("GET order", orderId=placed["orderId"])
    check(placed, **order)
    check(order, avgPrice="100.50000000")
    assert await spot.alice("GET openOrders") == await spot.alice("GET allOrders") == [order]
    (trade,) = await spot.bob("GET myTrades", fromId=2)
    check(trade, id=2, isBuyer=False, isMaker=True, commission="0.10100000", commissionAsset="USD")
    assert (await spot.alice("GET account", omitZeroBalances="true"))["balances"] == [
        {"asset": spot.base, "free": "101.99600000", "locked": "0.00000000"},
        {"asset": "USD", "free": "9697.00000000", "locked": "102.00000000"},
    ]
    check((await spot.alice("GET account/commission"))["standardCommission"], maker="0.001000", taker="0.002000")
    await spot.admin.call("POST", "/v1/discounts", body={"trader": spot.traders["alice"], "maker_bps": 2500})
    check((await spot.alice("GET account/commission"))["standardCommission"], maker="0.000750", taker="0.002000")


async def test_a_repeat_at_another_gateway_is_rejected_with_the_first_order(spot: Spot) -> None:
    await spot.bob.limit("SELL", 5, 100)
    placed = await spot.alice.limit("BUY", 1, 100, newClientOrderId="a:/1")
    repeat = await spot.client("alice", await spot.another_gateway()).limit("BUY", 1, 100, newClientOrderId="a:/1")
    check(repeat, code=-2010, msg="Duplicate order sent.")
    check(repeat["data"], orderId=placed["orderId"], status="FILLED")
    assert len(await spot.alice("GET myTrades")) == 1


async def test_a_repeat_of_a_dropped_order_is_rejected_with_its_state_or_its_id(
    spot: Spot, monkeypatch: pytest.MonkeyPatch
) -> None:
    id = (await spot.alice.limit("BUY", 1, 100, newClientOrderId="a"))["orderId"]
    await spot.admin.place(
        [{"trader": spot.traders["alice"], "pair": spot.pair, "side": "bid", "price": 1, "quantity": 1}] * 100
    )
    await spot.alice("DELETE openOrders")
    check((await spot.alice.limit("BUY", 1, 100, newClientOrderId="a"))["data"], orderId=id, status="CANCELED")
    check(await spot.alice("GET order", origClientOrderId="a"), orderId=id)
    monkeypatch.setattr(Venue, "history", AsyncMock(return_value=[]))
    check(await spot.alice.limit("BUY", 1, 100, newClientOrderId="a"), code=-2010, data={"orderId": id})
    check(await spot.alice("GET order", origClientOrderId="a"), code=-2026, data={"orderId": id})


async def test_an_order_that_the_group_has_dropped_comes_from_the_history(spot: Spot) -> None:
    order = {"trader": spot.traders["alice"], "pair": spot.pair, "side": "bid", "price": 1, "quantity": 1}
    id = (await spot.admin.place(order))["order_id"]
    (listed,) = await spot.alice("GET openOrders")
    check(await spot.alice("DELETE order", origClientOrderId=listed["clientOrderId"]), orderId=id, status="CANCELED")
    kept = await spot.alice("GET order", orderId=id)
    await spot.admin.place([order] * 1001)  # more than a page, and more than are kept
    assert len(await spot.alice("GET openOrders")) == 1001
    assert {one["status"] for one in await spot.alice("DELETE openOrders")} == {"CANCELED"}
    assert await spot.alice("GET order", orderId=id) == kept


async def test_a_market_bid_can_spend_the_whole_balance(spot: Spot) -> None:
    check(await spot.alice("POST order", side="BUY", type="MARKET", quantity=1), status="EXPIRED")
    await spot.bob.limit("SELL", 20, 1000)
    check(await spot.alice("POST order", side="BUY", type="MARKET", quantity=9), status="FILLED")
    check(await spot.alice("POST order", side="BUY", type="MARKET", quantity=2), status="EXPIRED", executedQty="1.0")
    check(await spot.alice("POST order", side="BUY", type="MARKET", quantity=1), code=-2010)
    trailing = await spot.bob("POST order", side="BUY", type="STOP_LOSS", quantity=1, trailingDelta=100)
    check(trailing, status="NEW", isWorking=False, stopPrice="0.00", trailingDelta=100)
    terms = {"type": "TAKE_PROFIT", "trailingDelta": 100, "stopPrice": "900.00"}
    check(await spot.bob("POST order", side="BUY", quantity=1, **terms), **terms)


async def test_a_market_ask_by_amount_receives_at_most_that_amount(spot: Spot) -> None:
    for price in (100, 50, 1):
        await spot.bob.limit("BUY", 1, price)
    check(await spot.alice("POST order", side="SELL", type="MARKET", quoteOrderQty=9), status="EXPIRED")
    sold = await spot.alice("POST order", side="SELL", type="MARKET", quoteOrderQty=124)
    check(sold, status="FILLED", executedQty="1.4", cummulativeQuoteQty="120.00000000")


async def test_cancel_replace_reports_both_steps(spot: Spot) -> None:
    id = (await spot.alice.limit("BUY", 1, 100))["orderId"]

    async def replace(quantity: float, mode: str = "STOP_ON_FAILURE") -> Any:
        route = "POST order/cancelReplace"
        return await spot.alice.limit("BUY", quantity, 99, route, cancelOrderId=id, cancelReplaceMode=mode)

    check(await replace(0.01), code=-1013)  # cancels nothing
    check((await replace(1000))["data"], cancelResult="SUCCESS", newOrderResult="FAILURE")
    assert spot.alice.status == 409
    check((await replace(1))["data"], cancelResult="FAILURE", newOrderResult="NOT_ATTEMPTED")
    check((await replace(2, "ALLOW_FAILURE"))["data"], cancelResult="FAILURE", newOrderResult="SUCCESS")
    assert await spot.alice.limit("BUY", 3, 100, "POST order/test") == {}
    assert [order["origQty"] for order in await spot.alice("GET openOrders")] == ["2.0"]


async def test_a_cancel_replace_with_a_used_id_changes_nothing_and_returns_that_order(spot: Spot) -> None:
    await spot.alice.limit("BUY", 1, 100, newClientOrderId="old")

    async def replace(id: str) -> Any:
        terms = {"cancelOrigClientOrderId": id, "newClientOrderId": "new", "cancelReplaceMode": "STOP_ON_FAILURE"}
        return await spot.alice.limit("BUY", 1, 99, "POST order/cancelReplace", **terms)

    placed = (await replace("old"))["newOrderResponse"]
    repeat = await replace("old")
    check(repeat, code=-2010, msg="Duplicate order sent.")
    check(repeat["data"], orderId=placed["orderId"], status="NEW")


@pytest.mark.parametrize("by_order_id", [False, True])
async def test_a_cancel_replace_that_keeps_its_id_never_trades_twice(spot: Spot, by_order_id: bool) -> None:
    old = (await spot.alice.limit("BUY", 1, 90, newClientOrderId="quote"))["orderId"]
    terms = {"route": "POST order/cancelReplace", "newClientOrderId": "quote", "cancelReplaceMode": "ALLOW_FAILURE"}
    terms |= {"cancelOrderId": old} if by_order_id else {"cancelOrigClientOrderId": "quote"}
    new = (await spot.alice.limit("BUY", 2, 100, **terms))["newOrderResponse"]
    check(new, clientOrderId="quote", status="NEW")
    for status in ("PARTIALLY_FILLED", "FILLED"):
        await spot.bob.limit("SELL", 1, 100)
        check((await spot.alice.limit("BUY", 2, 100, **terms))["data"], orderId=new["orderId"], status=status)
    assert await spot.alice("GET openOrders") == []


async def test_a_fill_during_a_repeated_cancel_replace_prevents_both_steps(
    spot: Spot, monkeypatch: pytest.MonkeyPatch
) -> None:
    execute, fills = GatewayStream.execute, [1, 1]

    async def fill_first(stream: GatewayStream, trader: str, command: Any, *times: float) -> Any:
        if isinstance(command, CancelOrder):
            await spot.bob.limit("SELL", fills.pop(), 100)
        return await execute(stream, trader, command, *times)

    monkeypatch.setattr(GatewayStream, "execute", fill_first)
    for name, quantity in (("filled", 1), ("partly", 2)):
        await spot.alice.limit("BUY", quantity, 100, newClientOrderId=name)
        terms = {"cancelOrigClientOrderId": name, "newClientOrderId": name, "cancelReplaceMode": "ALLOW_FAILURE"}
        check(await spot.alice.limit("BUY", quantity, 100, "POST order/cancelReplace", **terms), code=-2022)


async def test_two_ids_must_name_the_same_order(spot: Spot) -> None:
    id = (await spot.alice.limit("BUY", 1, 100, newClientOrderId="a"))["orderId"]
    list_id = (await spot.alice("POST order/oco", side="SELL", quantity=1, price=200, stopPrice=50))["orderListId"]
    for route in ("GET order", "DELETE order"):
        check(await spot.alice(route, orderId=id, origClientOrderId="b"), code=-2039)
    check(await spot.alice("DELETE orderList", orderListId=list_id, listClientOrderId="b"), code=-2039)
    terms = {"cancelOrderId": id, "cancelOrigClientOrderId": "b", "cancelReplaceMode": "ALLOW_FAILURE"}
    check(await spot.alice.limit("BUY", 1, 99, "POST order/cancelReplace", **terms), code=-2039)
    check(await spot.alice("DELETE order", orderId=id, origClientOrderId="a"), status="CANCELED")


async def test_cancel_restrictions(spot: Spot) -> None:
    id = (await spot.alice.limit("BUY", 2, 100))["orderId"]
    restricted = "Order was not canceled due to cancel restrictions."
    check(await spot.alice("DELETE order", orderId=id, cancelRestrictions="ONLY_PARTIALLY_FILLED"), msg=restricted)
    await spot.bob.limit("SELL", 1, 100)
    check(await spot.alice("DELETE order", orderId=id, cancelRestrictions="ONLY_NEW"), code=-2011, msg=restricted)
    check(await spot.alice("DELETE order", orderId=id, cancelRestrictions="ONLY_PARTIALLY_FILLED"), status="CANCELED")


async def test_an_unknown_outcome_has_the_id_for_the_repeat(spot: Spot, monkeypatch: pytest.MonkeyPatch) -> None:
    execute = GatewayStream.execute

    async def lose_answer(stream: GatewayStream, trader: str, command: Any, *times: float) -> Any:
        result = await execute(stream, trader, command, *times)
        if result.rejected or not isinstance(command, PlaceOrder):
            return result
        raise OutcomeUnknown("no answer")

    replacing = {"route": "POST order/cancelReplace", "cancelOrderId": 1, "cancelReplaceMode": "ALLOW_FAILURE"}
    monkeypatch.setattr(GatewayStream, "execute", lose_answer)
    for terms in ({}, replacing):
        unknown = await spot.alice.limit("BUY", 1, 100, **terms)
        check(unknown, code=-1007)
        repeat = await spot.alice.limit("BUY", 1, 100, newClientOrderId=unknown["data"]["clientOrderId"], **terms)
        check(repeat, msg="Duplicate order sent.")


async def test_a_trader_needs_no_http_and_cancels_only_in_the_named_symbol(
    spot: Spot, monkeypatch: pytest.MonkeyPatch
) -> None:
    call, paths = HttpConnection.call, list[str]()

    async def record(connection: HttpConnection, method: str, path: str, **options: Any) -> Any:
        paths.extend([path] if path.startswith(("/v1/orders", "/v1/commands")) else [])
        return await call(connection, method, path, **options)

    async def place_order() -> Any:
        return await spot.alice.limit("BUY", "0.1", 1, newClientOrderId=os.urandom(8).hex())

    monkeypatch.setattr(HttpConnection, "call", record)
    gateway = await spot.another_gateway(request_weight=10**9, orders=10**9)
    spot.alice = spot.client("alice", gateway)
    for name, field in (("orderId", "orderId"), ("origClientOrderId", "clientOrderId")):
        order = await place_order()
        check(await spot.alice("DELETE order", **{name: order[field]}), status="CANCELED", orderId=order["orderId"])
        assert paths == []
    order = await place_order()
    await spot.admin.define_pair({"pair": f"{spot.base}/EUR", "tick": "0.01", "lot": "0.1"})
    in_euros = SpotClient(spot.http, gateway.server.url, f"{spot.base}EUR", key_of("alice"))
    while (answer := await in_euros("DELETE order", orderId=order["orderId"]))["code"] == -1121:  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    check(answer, code=-2011)
    check(await spot.alice("GET order", orderId=order["orderId"]), status="NEW")


async def test_an_order_that_ended_in_a_gap_is_not_open(spot: Spot, monkeypatch: pytest.MonkeyPatch) -> None:
    order = await spot.admin.order((await spot.alice.limit("BUY", 1, 100))["orderId"])
    outdated = order | {"id": 1, "complete": False}
    monkeypatch.setattr(Venue, "history", AsyncMock(return_value=[outdated]))
    check(await spot.alice("GET order", orderId=1), code=-2026)


async def test_one_order_of_a_list_ends_the_other(spot: Spot) -> None:
    terms = {"side": "BUY", "quantity": 1, "belowType": "LIMIT_MAKER", "belowPrice": 90}
    terms |= {"aboveType": "STOP_LOSS", "aboveStopPrice": 110}
    inverted = await spot.alice("POST orderList/oco", **terms | {"aboveStopPrice": 90})
    check(inverted, code=-2010, msg="The relationship of the prices for the orders is not correct.")
    placed = await spot.alice("POST orderList/oco", listClientOrderId="first", **terms)
    assert await spot.alice("GET openOrderList") == [placed]
    check(await spot.alice("DELETE orderList", listClientOrderId="first"), listOrderStatus="ALL_DONE")

    id = (await spot.alice("POST orderList/oco", **terms))["orderListId"]
    await spot.bob.limit("SELL", 1, 90)
    stop, limit = (await spot.alice("GET orderList", orderListId=id))["orderReports"]
    check(stop, type="STOP_LOSS", status="EXPIRED", orderListId=id)
    check(limit, type="LIMIT_MAKER", status="FILLED", orderListId=id)
    assert [trade["orderListId"] for trade in await spot.alice("GET myTrades")] == [id]
    assert [trade["orderListId"] for trade in await spot.bob("GET myTrades")] == [-1]


async def test_a_list_has_its_own_client_id_and_is_cancelled_as_a_whole(spot: Spot) -> None:
    async def place(name: str, leg: str) -> Any:
        ids = {"listClientOrderId": name, "limitClientOrderId": f"{leg}1", "stopClientOrderId": f"{leg}2"}
        return await spot.alice("POST order/oco", side="SELL", quantity=1, price=200, stopPrice=50, **ids)

    older = (await place("older", "a"))["orderListId"]
    socket = await spot.user_data()
    newer = (await place("newer", "b"))["orderListId"]
    check((await place("newer", "c"))["data"], orderListId=newer, listClientOrderId="newer")
    check(await spot.alice("GET order", origClientOrderId="newer"), code=-2013)
    cancelled = await spot.alice("DELETE orderList", listClientOrderId="older")
    assert [(one["status"], one["origClientOrderId"]) for one in cancelled["orderReports"]] == [
        ("CANCELED", "a2"),
        ("CANCELED", "a1"),
    ]
    (whole,) = await spot.alice("DELETE openOrders")
    check(whole, listClientOrderId="newer", listOrderStatus="ALL_DONE")
    assert await spot.alice("GET allOrderList") == [cancelled, whole]
    for id, status in ((newer, "EXEC_STARTED"), (older, "ALL_DONE"), (newer, "ALL_DONE")):
        check(await first(socket, e="listStatus"), g=id, l=status)


async def test_a_key_has_only_its_rights_and_its_traders_orders(spot: Spot) -> None:
    id = (await spot.alice.limit("BUY", 1, 100))["orderId"]
    check(await spot.bob("GET order", orderId=id), code=-2013)
    check(await spot.bob("GET order", orderId=0), code=-1130)
    check(await spot.bob("DELETE order", orderId=id), code=-2011)
    check(await spot.client("read")("DELETE order", orderId=id), code=-2015)
    check(await spot.client("trade")("POST userDataStream"), code=-2015)
    check(await spot.client("unknown")("GET account"), code=-2015)
    check(await spot.alice("DELETE order", orderId=id, timestamp=1), code=-1021)
    spot.alice.secret = "another secret"
    check(await spot.alice("DELETE order", orderId=id), code=-1022)
    check(await spot.client("read")("GET order", orderId=id), status="NEW")


async def test_the_signature_covers_the_query_and_the_body(spot: Spot) -> None:
    query, form = f"symbol={spot.symbol}&side=SELL", urlencode(stamped(type="MARKET", quantity=1))
    url, headers = f"{spot.gateway.server.url}/api/v3/order/test?{query}", {"X-MBX-APIKEY": spot.alice.key}
    for payload, status in ((query + form, 200), (form, 400), (query, 400)):
        async with spot.http.post(url, data=f"{form}&signature={signature(payload)}", headers=headers) as response:
            assert response.status == status


async def test_a_captured_order_test_places_one_order_at_all_gateways_together(spot: Spot) -> None:
    terms = stamped(side="BUY", type="LIMIT_MAKER", quantity=1, price=1)
    assert await spot.alice("POST order/test", **terms) == {}
    check(await spot.alice("POST order", **terms), status="NEW")
    check(await spot.alice("DELETE openOrders", **terms), code=-1104)
    check(await spot.client("alice", await spot.another_gateway())("POST order", **terms), msg="Duplicate order sent.")


async def test_no_parameter_causes_a_server_error(spot: Spot) -> None:
    await spot.bob.limit("SELL", 1, 100)
    await spot.alice.limit("BUY", 1, 100)
    for route in (one.route.replace("/api/v3/", "") for one in ENDPOINTS if "/api/" in one.route):
        for names in ("orderId orderListId fromId", "startTime", "endTime limit origClientOrderId"):
            for value in (0, 2**53 - 1, "é\0"):
                answer = await spot.alice(route, **dict.fromkeys(names.split(), value), interval="1M")
                assert spot.alice.status < 500, (route, names, value, answer)
    check(await spot.alice("GET margin"), code=-1020)
    async with spot.http.get(f"{spot.gateway.server.url}/ws", headers={"X-MBX-TIME-UNIT": "microsecond"}) as response:
        check(await response.json(), code=-1104)
    for path in ("/ws", "/ws-api/v3"):
        socket = await spot.socket(path)
        for text in ("{", "[" * 20_000, '{"method": "x"}', '{"method": "depth", "params": {"symbol": "\\ud800"}}'):
            await socket.send_str(text)
            assert "error" in await first(socket)


async def test_rate_limits_have_headers_and_spare_cancels(spot: Spot, monkeypatch: pytest.MonkeyPatch) -> None:
    gateway = await spot.another_gateway(orders=1)
    alice, bob = spot.client("alice", gateway), spot.client("bob", gateway)
    now = spot.runtime.wall_ms() // 10_000 * 10_000
    monkeypatch.setattr(spot.runtime, "wall_ms", lambda: now)
    placed = await alice.limit("BUY", 1, 100, timestamp=now)
    check(await alice.limit("BUY", 1, 100, timestamp=now), code=-1015)
    check(alice.headers, **{"Retry-After": "10", "X-MBX-ORDER-COUNT-10S": "1", "X-MBX-USED-WEIGHT-1M": "2"})
    check(await alice("DELETE order", orderId=placed["orderId"], timestamp=now), status="CANCELED")
    check(await bob.limit("BUY", 1, 100, timestamp=now), status="NEW")


async def test_a_suspended_trader_reads_the_reason(spot: Spot) -> None:
    suspension = {"trader": spot.traders["alice"], "reason": "identity check", "freeze_withdrawals": True}
    await spot.admin.call("POST", "/v1/suspend", body=suspension)
    check(await spot.alice("GET account"), canTrade=False, canWithdraw=False, suspensionReason="identity check")
    check(await spot.alice.limit("BUY", 1, 100), data={"detail": "rejected: trader suspended: identity check"})
    check(await spot.client("bob")("GET account"), canTrade=True, canWithdraw=True, suspensionReason=None)


async def test_an_awaited_key_file_is_not_invalid_until_it_has_existed(spot: Spot) -> None:
    file = spot.keys.with_name("awaited.jsonl")
    spot.gateway = await spot.another_gateway(keys=file, await_keys=True)
    alice, invalid = spot.client("alice"), f'orderbook_gateway_invalid_file{{file="{file}"}}'
    check(await alice("GET account"), code=-2015)
    assert f"{invalid} 0" in await spot.metrics()
    spot.keys.rename(file)
    await until(lambda: list(spot.gateway.keys))
    check(await alice("GET account"), canTrade=True)
    file.unlink()
    await until(lambda: not list(spot.gateway.keys))
    assert f"{invalid} 1" in await spot.metrics()


async def test_a_removed_key_ends_whatever_else_is_wrong_with_the_file(spot: Spot) -> None:
    stream = await spot.user_data()
    spot.keys.write_bytes(b'{"key": "typo\n' + key_entry(spot.traders["alice"], "new"))
    assert (await stream.receive(SECONDS)).extra == "the API key was changed or removed"
    assert f'orderbook_gateway_invalid_file{{file="{spot.keys}"}} 1' in await spot.metrics()
    check(await spot.alice("GET account"), code=-2015)

    spot.alice = spot.client("new")
    stream = await spot.user_data()
    spot.keys.unlink()
    assert (await stream.receive(SECONDS)).extra == "the API key was changed or removed"
    check(await spot.alice("GET account"), code=-2015)


async def test_a_stream_needs_an_allowed_address_and_ends_with_its_key(spot: Spot) -> None:
    entry = key_entry(spot.traders["alice"], "alice", addresses=["2001:db8::/64"], expires="2100-01-01T00:00:00Z")
    spot.keys.write_bytes(entry)
    proxied = await spot.another_gateway(proxies=[ip_network("127.0.0.1")])
    direct = await spot.another_gateway()
    path = f"/ws/{next(iter(Keys(entry))).listen_key}"
    for gateway, address in ((direct, "2001:db8::1"), (proxied, "2001:db8::1, 2001:db8:1::1")):
        with pytest.raises(aiohttp.WSServerHandshakeError, match="401"):
            await spot.http.ws_connect(gateway.server.url + path, headers={"X-Forwarded-For": address})
    async with spot.http.ws_connect(proxied.server.url + path, headers={"X-Forwarded-For": "2001:db8::1"}) as stream:
        with patch.object(proxied, "_runtime", Mock(wall_ms=lambda: 2**42)):
            assert (await stream.receive(SECONDS)).extra == "the API key has expired"


async def test_the_script_of_a_new_account_works_and_a_second_trader_cannot_get_it(spot: Spot, tmp_path: Path) -> None:
    (tmp_path / "traders.pem").write_text(MINTER.key.text())
    admin = (f"--node={spot.nodes}", f"--token={MINTER.token('admin', 'admin')}", f"--timeout={SECONDS}")
    options = (
        f"--keys={spot.keys}",
        f"--gateway-url={spot.gateway.server.url}",
        f"--signing-key={tmp_path}/traders.pem",
    )
    opening = partial(asyncio.to_thread, run, "open-account", "o'hara $x", *admin, *options)
    before = spot.keys.read_bytes()
    assert (await opening("--audience=typo")).exit_code == 1 and spot.keys.read_bytes() == before
    script = (await opening()).stdout
    only_token = await asyncio.to_thread(run, "open-account", "o'hara $x", *admin, options[-1])
    assert "already has an account" in only_token.stderr
    assert "has keys of" in (await opening()).stderr, "the key of another person would open the account"
    assert (await opening(f"--keys={tmp_path}/typo/keys.jsonl")).exit_code == 2
    opened = json.loads((await opening("--existing", "--json")).stdout)["gateway"]
    client = SpotClient(spot.http, opened["url"], "", opened["key"], opened["secret"])
    while "canTrade" not in await client("GET account"):  # noqa: ASYNC110
        await asyncio.sleep(0.02)
    stubs = 'orderbook() { echo "$2"; }; curl() { echo "$5"; echo "$6"; }\n'
    trader, header, url = (await finish(await start_command("-ec", stubs + script, program=["sh"]))).out.splitlines()
    assert trader == "--trader=o'hara $x"
    async with spot.http.get(url, headers=[header.split(": ")]) as response:
        assert (await response.json()).get("code") in (None, -1021)  # the timestamp is old after a stall

    await asyncio.to_thread(run, "traders", "--close=o'hara $x", *admin)
    check(await client("GET account"), code=-2015)
    assert "is closed" in (await opening("--existing")).stderr


async def test_a_listen_key_works_at_every_gateway(spot: Spot) -> None:
    stream = await spot.user_data(await spot.another_gateway())
    await spot.alice.limit("BUY", 2, 100, newClientOrderId="mine")
    await spot.alice.limit("BUY", 2, 100, newClientOrderId="mine")  # has no report
    await spot.bob.limit("SELL", 0.5, 100)
    await spot.alice("PUT order/amend/keepPriority", origClientOrderId="mine", newQty=1.5)
    await spot.alice("DELETE order", origClientOrderId="mine")
    await spot.admin.request_withdrawal(spot.traders["alice"], "USD", 50 * 10**8)

    new, trade, amended, end = [await first(stream, e="executionReport") for _ in range(4)]
    check(new, x="NEW", X="NEW", c="mine", q="2.0", t=-1, w=True)
    check(trade, x="TRADE", X="PARTIALLY_FILLED", l="0.5", L="100.00", n="0.00050000", N=spot.base, m=True, t=1)
    check(amended, x="REPLACED", X="PARTIALLY_FILLED", C="mine", q="1.5", W=new["O"])
    check(end, x="CANCELED", X="CANCELED", C="mine", z="0.5", Z="50.00000000", w=False)
    check(await first(stream, e="balanceUpdate"), a="USD", d="-50.00000000")
    while {"a": "USD", "f": "9900.00000000", "l": "50.00000000"} not in (await first(stream))["B"]:
        pass


async def test_a_session_needs_no_further_signatures_until_it_logs_out(spot: Spot) -> None:
    socket = await spot.socket("/ws-api/v3")
    check(await ask(socket, "userDataStream.subscribe"), status=401)
    logon = stamped(apiKey=key_of("ed25519"))
    for key, status in ((new_private_key(), 400), (PRIVATE_KEY, 200)):
        signed = base64.b64encode(read_private_key(key).sign(urlencode(sorted(logon.items())).encode())).decode()
        check(await ask(socket, "session.logon", logon | {"signature": signed}), status=status)
    order = stamped(symbol=spot.symbol, side="BUY", type="LIMIT_MAKER", quantity=0.1, price=1)
    check((await ask(socket, "order.place", order))["result"], status="NEW")
    check(await ask(socket, "order.place", order | {"apiKey": spot.bob.key}), status=400)
    check(await ask(socket, "userDataStream.subscribe"), result={"subscriptionId": 0})
    await spot.alice("DELETE openOrders")
    while (await first(socket, subscriptionId=0))["event"].get("X") != "CANCELED":
        pass
    await socket.send_json({"method": "session.logout"})
    while (await first(socket, subscriptionId=0))["event"]["e"] != "eventStreamTerminated":
        pass
    check(await ask(socket, "order.place", order), status=401)


async def test_streams_agree_with_the_rest_api(spot: Spot) -> None:
    kinds = ("aggTrade", "bookTicker", "depth5@100ms", "kline_1s", "ticker")
    aggregates, best, partial, klines, tickers = [await spot.socket(f"/ws/*@{kind}") for kind in kinds]
    for price in (100, 100, 103):
        await spot.bob.limit("SELL", 1, price)
    await spot.alice.limit("BUY", 2.5, 103)
    await HistoryClient(spot.admin).status(consistency="strong")

    listed = await spot.alice("GET aggTrades")
    assert [(row["f"], row["l"], row["q"], row["m"]) for row in listed] == [(1, 2, "2.0", False), (3, 3, "0.5", False)]
    for row in listed:
        check(await first(aggregates), **row)
    assert [trade["id"] for trade in await spot.alice("GET trades", limit=2)] == [2, 3]
    check(await first(best, a="103.00"), A="0.5", b="0.00")
    await first(partial, bids=[], asks=[["103.00", "0.5"]])
    check(await first(tickers, n=3), o="100.00", c="103.00", P="3.000", w="100.60000000", q="251.50000000")
    check(await spot.alice("GET ticker/price"), price="103.00")

    start, volumes = listed[0]["T"] // 1000 * 1000, ["2.5", "251.50000000"]
    expected = [start, "100.00", "103.00", "100.00", "103.00", "2.5", start + 999, volumes[1], 3, *volumes, "0"]
    assert await spot.alice("GET klines", interval="1s", startTime=0, limit=1) == [expected]
    closed: list[Any] = []
    while len(closed) < 2:
        closed += [kline for kline in [(await first(klines))["k"]] if kline["x"]]
    check(closed[1], t=closed[0]["T"] + 1, n=0, o="103.00", c="103.00")


async def test_depth_updates_of_one_gateway_continue_the_snapshot_of_another(spot: Spot) -> None:
    await spot.bob.limit("SELL", 1, 100)
    socket, name = await spot.socket("/stream", await spot.another_gateway()), f"{spot.symbol.lower()}@depth@100ms"
    assert "error" in await ask(socket, "SUBSCRIBE", [name, name + "x"])
    check(await ask(socket, "LIST_SUBSCRIPTIONS"), result=[])
    await ask(socket, "SUBSCRIBE", [name])
    await spot.bob.limit("SELL", 10, 101, icebergQty=1)
    snapshot = await spot.alice("GET depth")
    await spot.alice.limit("BUY", 3.3, 101)
    await spot.bob.limit("SELL", 1, 200)

    asks, last = dict(snapshot["asks"]), snapshot["lastUpdateId"]
    while "200.00" not in asks:
        update = (await first(socket, stream=name))["data"]
        if update["u"] > last:
            assert update["U"] <= last + 1
            asks, last = asks | dict(update["a"]), update["u"]
    assert asks == {"100.00": "0.0", "101.00": "0.7", "200.00": "1.0"}


async def test_missing_events_close_the_streams_and_new_ones_work(spot: Spot, monkeypatch: pytest.MonkeyPatch) -> None:
    def lose_entry(feed: Feed[Any], index: int, *_others: Any) -> None:
        feed._continue_at((index + 1, 0), Gap((index, 0), (index + 1, 0)))

    market, own = await spot.socket("/ws/*@trade"), await spot.user_data()
    with monkeypatch.context() as patch:
        patch.setattr(Feed, "_on_entry", lose_entry)
        await spot.alice.limit("BUY", 1, 100)
        for socket in (market, own):
            while (message := await socket.receive(SECONDS)).type is aiohttp.WSMsgType.TEXT:
                pass
            assert message.extra.endswith("data was interrupted")

    market, own = await spot.socket("/ws/*@bookTicker"), await spot.user_data()
    await spot.bob.limit("SELL", 0.4, 100)
    check(await first(market), b="100.00", B="0.6")
    check(await first(own, x="TRADE"), z="0.4")


async def test_a_halt_reaches_the_symbol(spot: Spot) -> None:
    await spot.admin.halt(spot.pair)
    check(await spot.alice.limit("BUY", 1, 100), code=-2010, msg="Market is closed.")
    while '"HALT"' not in json.dumps(await spot.alice("GET exchangeInfo")):  # noqa: ASYNC110
        await asyncio.sleep(0.02)


async def test_the_clients_port_can_use_tls(spot: Spot, tmp_path: Path) -> None:
    local_tls.write_certificates(tmp_path, time.time())
    files = local_tls.environment(tmp_path)
    tls = Path(files["ORDERBOOK_TLS__CERTIFICATE"]), Path(files["ORDERBOOK_TLS__KEY"])
    gateway = await spot.another_gateway(tls=tls)
    url = f"https://{gateway.server.address}/api/v3/ping"
    async with spot.http.get(url, ssl=trusting(tmp_path / local_tls.CA_FILE)) as response:
        assert await response.json() == {}


async def test_a_key_that_can_do_more_ends_the_gateway_and_prevents_its_start(spot: Spot, group: LocalGroup) -> None:
    file = group.nodes[0].directory.with_name("tokens.json")
    before = file.read_text()
    wider = GATEWAY_KEY._replace(limits=GATEWAY_LIMITS._replace(roles=("gateway", "wallet")))
    file.write_text(public_jwks([MINTER.key, wider]))
    try:
        await until(lambda: spot.failures, "the end of the gateway")
        assert "accepts the signing key for gateway, wallet" in str(spot.failures.pop())
        with pytest.raises(UnsuitableGroup, match="--role gateway --max-ttl 600s"):
            await spot.another_gateway()
    finally:
        file.write_text(before)
    loaded = sha256(before.encode()).hexdigest()
    while (await spot.admin.call("GET", "/v1/group"))["credentials"]["token_keys"] != loaded:  # noqa: ASYNC110
        await asyncio.sleep(0.1)
