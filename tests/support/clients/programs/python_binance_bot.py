"""Use the streams and order types of python-binance, and then trade with retries until the test ends."""

import asyncio
import time
from itertools import count

import requests
from binance import AsyncClient, BinanceAPIException, BinanceSocketManager, Client, DepthCacheManager
from binance.base_client import BaseClient
from harness import API_KEY, API_SECRET, ED25519_KEY, PRIVATE_KEY, lots, must_stop, redirected, report

for owner in (BaseClient, BinanceSocketManager):
    for name, value in list(vars(owner).items()):
        if name.endswith("_URL"):
            setattr(owner, name, redirected(value))

BaseClient.API_URL = "http://127.0.0.1:8480/api"
BaseClient.MARGIN_API_URL = "http://127.0.0.1:8480/sapi"
BaseClient.WS_API_URL = "ws://127.0.0.1:8480/ws-api/v3"
BinanceSocketManager.STREAM_URL = "ws://127.0.0.1:8480/"
client = Client(API_KEY, API_SECRET)

SYMBOL = "ETHUSDC"
orders = []


async def use_streams():
    other = await AsyncClient.create(ED25519_KEY, private_key=PRIVATE_KEY)
    sockets = BinanceSocketManager(other)
    for kind, socket in (("trade", sockets.trade_socket), ("kline", sockets.kline_socket)):
        async with socket(SYMBOL) as stream:
            assert (await stream.recv())["e"] == kind
    async with DepthCacheManager(other, SYMBOL, bm=sockets) as cache:
        book = await cache.recv()
        assert book.get_bids()[0][0] < book.get_asks()[0][0]
    async with sockets.user_socket() as stream:
        placed = await other.ws_order_limit_buy(symbol=SYMBOL, quantity="0.01", price="100")
        event = await stream.recv()
        assert (event["e"], event["i"], event["X"]) == ("executionReport", placed["orderId"], "NEW"), event
        assert (await other.get_order(symbol=SYMBOL, orderId=placed["orderId"]))["status"] == "NEW"
        orders.append(client.cancel_order(symbol=SYMBOL, orderId=placed["orderId"]))
    await other.close_connection()


def place(**terms):
    while True:
        try:
            return client.create_order(symbol=SYMBOL, **terms)
        except (requests.ConnectionError, requests.Timeout):
            continue
        except BinanceAPIException as error:
            if error.message == "Duplicate order sent.":
                return client.get_order(symbol=SYMBOL, origClientOrderId=terms["newClientOrderId"])
            if error.code not in (-1001, -1007):
                raise


asyncio.run(use_streams())
assert client.get_historical_klines(SYMBOL, "1m", int(time.time() - 3600) * 1000)
assert float(client.get_avg_price(symbol=SYMBOL)["price"]) > 0
legs = {"aboveType": "LIMIT_MAKER", "abovePrice": "90000", "belowType": "STOP_LOSS", "belowStopPrice": "10"}
assert client.create_oco_order(symbol=SYMBOL, side="SELL", quantity="1", **legs)["listOrderStatus"] == "EXECUTING"
assert float(client.get_asset_balance("ETH")["locked"]) == 1
for one in client.cancel_all_open_orders(symbol=SYMBOL):
    orders += one.get("orderReports", [one])

for number in count():
    if must_stop():
        break
    side = ("BUY", "SELL")[number % 2]
    orders.append(place(side=side, type="MARKET", quantity="0.01", newClientOrderId=f"order-{number}"))
    time.sleep(0.05)
report([[order["orderId"], lots(order["executedQty"])] for order in orders])
