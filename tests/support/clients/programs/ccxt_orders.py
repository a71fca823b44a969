"""Place, query, replace and cancel orders with the unified methods of ccxt. The best prices are 2999 and 3001."""

import asyncio
from unittest import TestCase

import ccxt.pro
from harness import API_KEY, API_SECRET, ED25519_KEY, PRIVATE_KEY, ccxt_config

PAIR = "ETH/USDC"
raises = TestCase().assertRaises


def check(found, **expected):
    assert {name: found[name] for name in expected} == expected, found


async def life_of_an_order(exchange, suffix):
    """``suffix`` selects the REST API or the WebSocket API."""
    names = ("create_order", "fetch_order", "edit_order", "cancel_order", "fetch_open_orders")
    create, fetch, edit, cancel, fetch_open = (getattr(exchange, name + suffix) for name in names)
    first = await create(PAIR, "limit", "buy", 0.5, 2000)
    check(await fetch(first["id"], PAIR), status="open", side="buy", price=2000, amount=0.5, filled=0)
    check((await exchange.fetch_balance())["USDC"], used=1000)
    second = await edit(first["id"], PAIR, "limit", "buy", 0.25, 2100.01)
    check(await fetch(first["id"], PAIR), status="canceled")
    (only,) = await fetch_open(PAIR)
    check(only, id=second["id"], price=2100.01, remaining=0.25)
    check(await cancel(second["id"], PAIR), status="canceled")
    with raises(ccxt.OrderNotFound):
        await cancel(second["id"], PAIR)


async def fills(exchange):
    bought = await exchange.create_order(PAIR, "market", "buy", 2)
    check(bought, status="closed", filled=2, average=3001, fee={"currency": "ETH", "cost": 0.002})
    (trade,) = await exchange.fetch_order_trades(bought["id"], PAIR)
    check(trade, side="buy", takerOrMaker="taker", cost=6002, fee={"currency": "ETH", "cost": 0.002})
    check(await exchange.create_market_buy_order_with_cost(PAIR, 100), status="closed", filled=0.033, cost=99.033)
    check(await exchange.create_order(PAIR, "market", "sell", 1), cost=2999, fee={"currency": "USDC", "cost": 2.999})
    check(await exchange.create_order(PAIR, "limit", "buy", 1, 2000, {"timeInForce": "IOC"}), status="expired")


async def stops(exchange):
    stop = await exchange.create_order(PAIR, "limit", "sell", 1, 2400, {"stopLossPrice": 2500})
    check(await exchange.fetch_order(stop["id"], PAIR), status="open", price=2400, triggerPrice=2500)
    profit = await exchange.create_order(PAIR, "market", "sell", 1, None, {"takeProfitPrice": 3500})
    assert {order["id"] for order in await exchange.cancel_all_orders(PAIR)} == {stop["id"], profit["id"]}


async def watched_book(exchange):
    """ccxt raises an error if the updates do not continue the snapshot. Its own tests ignore that error."""
    book = await exchange.watch_order_book(PAIR)
    for price in (2001, 2002, 2003):
        await exchange.create_order(PAIR, "limit", "buy", 1, price)
        while [price, 1] not in list(book["bids"]):
            await exchange.watch_order_book(PAIR)
    assert list(book["bids"]) == (await exchange.fetch_order_book(PAIR))["bids"]
    await exchange.cancel_all_orders(PAIR)


async def rejections(exchange):
    with raises(ccxt.InsufficientFunds):
        await exchange.create_order(PAIR, "limit", "buy", 1_000_000, 2000)
    with raises(ccxt.OrderImmediatelyFillable):
        await exchange.create_order(PAIR, "limit", "buy", 1, 3001, {"postOnly": True})
    with raises(ccxt.OrderImmediatelyFillable):
        await exchange.create_order(PAIR, "limit", "sell", 1, 2400, {"stopLossPrice": 3500})
    with raises(ccxt.OrderNotFound):
        await exchange.fetch_order("12345", PAIR)
    exchange.secret = "another secret"
    with raises(ccxt.AuthenticationError):
        await exchange.fetch_balance()


async def main():
    for key, secret in ((API_KEY, API_SECRET), (ED25519_KEY, PRIVATE_KEY)):
        config = ccxt_config() | {"apiKey": key, "secret": secret, "enableRateLimit": False}
        async with ccxt.pro.binance(config) as exchange:
            await life_of_an_order(exchange, "")
            await life_of_an_order(exchange, "_ws")
            await fills(exchange)
            await stops(exchange)
            await watched_book(exchange)
            await rejections(exchange)


asyncio.run(main())
