"""Use the three APIs of Binance's own SDK, and then trade with retries until the test ends.

The SDK validates each answer against Binance's schema, but only logs a mismatch. So any warning fails this program.
"""

import asyncio
import logging
import time
from itertools import count
from logging.handlers import BufferingHandler

from binance_common.configuration import ConfigurationRestAPI, ConfigurationWebSocketAPI, ConfigurationWebSocketStreams
from binance_common.errors import BadRequestError, NetworkError, ServerError
from binance_sdk_spot.spot import Spot
from harness import API_KEY, API_SECRET, ED25519_KEY, PRIVATE_KEY, TIMEOUT_MS, lots, must_stop, report

client = Spot(
    ConfigurationRestAPI(API_KEY, API_SECRET, base_path="http://127.0.0.1:8480", timeout=TIMEOUT_MS),
    ConfigurationWebSocketAPI(ED25519_KEY, private_key=PRIVATE_KEY, stream_url="ws://127.0.0.1:8480/ws-api/v3"),
    ConfigurationWebSocketStreams(stream_url="ws://127.0.0.1:8480"),
)

SYMBOL = "ETHUSDC"
rest, orders, warnings = client.rest_api, [], BufferingHandler(capacity=10**6)
logging.basicConfig(level=logging.WARNING, handlers=[warnings, logging.StreamHandler()], force=True)


def events_of(stream):
    events = asyncio.Queue()
    stream.on("message", events.put_nowait)
    return events


async def use_streams():
    streams = await client.websocket_streams.create_connection()
    kinds = (streams.trade, streams.agg_trade, streams.ticker, streams.book_ticker, streams.diff_book_depth)
    windows = [await streams.kline("ethusdc", "1m"), await streams.rolling_window_ticker("ethusdc", "1h")]
    for stream in windows + [await kind("ethusdc") for kind in (*kinds, streams.avg_price)]:
        assert (await events_of(stream).get()).s == SYMBOL
    await streams.close_connection()


async def use_websocket_api():
    api = await client.websocket_api.create_connection()
    events = events_of((await api.user_data_stream_subscribe_signature()).stream)
    placed = (await api.order_place(SYMBOL, "BUY", "LIMIT", time_in_force="GTC", price=100, quantity=0.5)).data().result
    assert (await events.get()).actual_instance.i == placed.order_id
    assert (await api.order_status(SYMBOL, order_id=placed.order_id)).data().result.status == "NEW"
    orders.append((await api.order_cancel(SYMBOL, order_id=placed.order_id)).data().result)
    await api.close_connection()


def place(**terms):
    while True:
        try:
            return rest.new_order(SYMBOL, **terms).data()
        except (NetworkError, ServerError):
            continue
        except BadRequestError as error:
            if error.error_message != "Duplicate order sent.":
                raise
            return rest.get_order(SYMBOL, orig_client_order_id=terms["new_client_order_id"]).data()


asyncio.run(use_streams())
asyncio.run(use_websocket_api())
orders.append(place(side="BUY", type="MARKET", quote_order_qty=100, new_client_order_id="by-amount-1"))
orders.append(place(side="SELL", type="MARKET", quote_order_qty=100, new_client_order_id="by-amount-2"))
resting = place(side="BUY", type="LIMIT_MAKER", price=100, quantity=0.5, new_client_order_id="resting")
assert lots(rest.order_amend_keep_priority(SYMBOL, 0.2, resting.order_id).data().amended_order.qty) == 200
legs = {"above_type": "LIMIT_MAKER", "above_price": 90_000, "below_type": "STOP_LOSS", "below_stop_price": 10}
linked = rest.order_list_oco(SYMBOL, "SELL", 1, **legs).data()
assert len(rest.get_order_list(linked.order_list_id).data().orders) == 2
for query in (
    *(rest.exchange_info, rest.depth, rest.get_trades, rest.agg_trades, rest.avg_price, rest.ticker, rest.ticker24hr),
    *(rest.ticker_book_ticker, rest.ticker_price, rest.ticker_trading_day),
    *(rest.account_commission, rest.all_orders, rest.get_open_orders, rest.my_trades, rest.my_filters),
):
    assert query(SYMBOL).data()
assert rest.get_account().data().can_trade and rest.rate_limit_order().data() and rest.open_order_list().data()
orders += rest.delete_order_list(SYMBOL, linked.order_list_id).data().order_reports
orders.append(rest.delete_order(SYMBOL, resting.order_id).data())

for number in count():
    if must_stop():
        break
    side = ("BUY", "SELL")[number % 2]
    orders.append(place(side=side, type="MARKET", quantity=0.01, new_client_order_id=f"order-{number}"))
    time.sleep(0.05)
assert not warnings.buffer
report([[order.order_id, lots(order.executed_qty)] for order in orders])
