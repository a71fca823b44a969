"""Requests and output of ``orderbook place`` and ``orderbook orders``."""

from __future__ import annotations

import asyncio
from dataclasses import fields
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer, TestServer
from typer.testing import CliRunner

from orderbook.book import OrderState, Side, TimeInForce
from orderbook.book.messages import command_fields as at
from orderbook.book.messages.codec import decode_commands
from orderbook.book.messages.queries import PairView
from orderbook.cli import app
from support.cli.run import run

PLACE = ("place", "bid", "ETH/USDC", "1", "5")
ORDER = {"pair": "A/B", "side": "bid", "price": 3, "quantity": 2, "trader": "bob", "type": "limit"}
TERMS = {"time_in_force": "gtc", "post_only": False, "self_trade": "allow"}
ACCEPTED = ORDER | TERMS | {"event": "accepted", "sequence": [4, 0], "order_id": 7, "pair": "ETH/USDC", "resting": 2}


def listing(*pairs: str) -> web.Response:
    views = [PairView(pair, "0.5", "1", 1000, 1000, 1, 1000, False)._asdict() for pair in pairs]
    return web.json_response({"pairs": views, "accounts": "none", "decimals": {}, "halted": False})


@pytest.mark.parametrize("options", [("--tif", "gtd"), ("--expires", "2030-01-01T00:00:00Z")])
def test_gtd_requires_expires_and_the_reverse(options: tuple[str, ...]) -> None:
    result = CliRunner().invoke(app, [*PLACE, *options])
    assert result.exit_code == 2
    assert "--tif gtd requires --expires" in result.output


async def test_an_expiry_is_sent_with_milliseconds() -> None:
    sent: list[Any] = []

    async def pairs(_request: web.Request) -> web.Response:
        return listing("ETH/USDC")

    async def orders(request: web.Request) -> web.Response:
        sent.extend(decode_commands(await request.read()))
        return web.json_response({"events": [ACCEPTED], "events_omitted": 2})

    application = web.Application()
    application.add_routes([web.get("/v1/pairs", pairs), web.post("/v1/commands", orders)])
    until = ("--tif", "gtd", "--expires", "2026-12-31T01:00:00.001+01:00")
    async with TestServer(application) as server:
        result = await asyncio.to_thread(run, *PLACE, *until, "--node", server.make_url(""))
        wrong = await asyncio.to_thread(run, "place", "bid", "ETH/USDC", "1_0", "5", "--node", server.make_url(""))
    assert (result.exit_code, wrong.exit_code, len(sent)) == (0, 2, 1), result.output
    assert (sent[0][at.PLACE_PRICE], sent[0][at.PLACE_EXPIRES]) == (10, 1_798_675_200_001)
    assert result.stdout == "accepted order 7: bid 2 ETH/USDC at 1.5, 2 resting\n2 more events are not shown\n"


async def sent_by(*arguments: str) -> Any:
    """Return the order that a command sends, in its positional form."""
    sent: list[Any] = []

    async def answer(request: web.Request) -> web.Response:
        if request.method == "GET":
            return listing("ETH/USDC")
        sent.extend(decode_commands(await request.read()))
        return web.json_response({"events": [ACCEPTED]})

    async with RawTestServer(answer) as server:
        await asyncio.to_thread(run, *arguments, "--node", server.make_url(""))
    return sent[0]


async def test_the_price_of_a_trailing_stop_is_its_activation_price() -> None:
    sent = await sent_by(*PLACE, "--trail-bps", "7", "--take-profit", "3")
    assert (sent[at.PLACE_TRIGGER_PRICE], sent[at.PLACE_ACTIVATION_PRICE]) == (None, 6)
    assert sent[at.PLACE_TAKE_PROFIT] is True


@pytest.mark.parametrize(("word", "side"), [("buy", "bid"), ("SELL", "ask"), ("Ask", "ask")])
async def test_side_and_time_in_force_are_accepted_in_any_case(word: str, side: str) -> None:
    sent = await sent_by("place", word, "ETH/USDC", "1", "5", "--tif", "IOC")
    assert (Side.of(sent[at.PLACE_SIDE]), TimeInForce.of(sent[at.PLACE_TIME_IN_FORCE])) == (side, "ioc")


async def test_the_price_market_is_accepted_in_any_case() -> None:
    upper, lower = [await sent_by("place", "buy", "ETH/USDC", "1", word) for word in ("MARKET", "market")]
    assert upper == lower


async def test_orders_of_a_pair_that_the_node_has_only_just_applied() -> None:
    order = dict.fromkeys(field.name for field in fields(OrderState)) | ORDER | TERMS
    order |= dict.fromkeys(("filled", "value", "fee", "arrival", "created_ms", "updated_ms", "revision"), 0)
    order |= {"id": 7, "open": 1, "client_order_id": "", "client_list_id": "", "status": "open", "take_profit": False}
    known: list[str] = []

    async def pairs(_request: web.Request) -> web.Response:
        return listing(*known)

    async def orders(_request: web.Request) -> web.Response:
        """A strong read: it waits until the node has caught up."""
        known.append("A/B")
        return web.json_response({"orders": [order], "more": False, "index": 4})

    application = web.Application()
    application.add_routes([web.get("/v1/pairs", pairs), web.get("/v1/orders", orders)])
    async with TestServer(application) as server:
        result = await asyncio.to_thread(run, "orders", "--node", server.make_url(""))
    assert result.exit_code == 0, result.output
    assert "7 A/B bid 1.5 1 2 bob gtc" in " ".join(result.stdout.split())
