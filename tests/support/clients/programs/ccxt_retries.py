"""Place orders until the test ends, and repeat each one under its client order id until its outcome is known."""

import ccxt
from harness import API_KEY, API_SECRET, ccxt_config, lots, must_stop, report

PAIR = "ETH/USDC"
exchange = ccxt.binance(ccxt_config() | {"apiKey": API_KEY, "secret": API_SECRET})
seen = {"orders": [], "retries": 0, "duplicates": 0}


def retried(method, *arguments):
    while True:
        try:
            return method(*arguments)
        except ccxt.OperationFailed:  # includes network errors and an unknown outcome
            seen["retries"] += 1


while not must_stop():
    number = len(seen["orders"])
    side, price = [("buy", 3001), ("sell", 2999), ("buy", 2000)][number % 3]
    named = {"clientOrderId": f"order-{number}"}
    try:
        order = retried(exchange.create_order, PAIR, "limit", side, 0.01, price, named)
    except ccxt.InvalidOrder as error:
        assert "Duplicate order sent." in str(error)
        seen["duplicates"] += 1
        order = retried(exchange.fetch_order, None, PAIR, named)
    seen["orders"].append([f"order-{number}", int(order["id"]), lots(order["filled"])])
report(seen)
