"""The handlers of the public endpoints."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from orderbook.addons.binance import summaries
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.client.backend import Document
from orderbook.protocol.candles import DAY, HOUR, INTERVALS, MINUTE

AVERAGE_MINUTES = 5
_WINDOWS = {
    f"{count}{unit}": count * length
    for unit, length, most in (("m", MINUTE, 59), ("h", HOUR, 23), ("d", DAY, 7))
    for count in range(1, most + 1)
}


async def ping(call: Call) -> Document:
    return {}


async def time(call: Call) -> Document:
    return {"serverTime": call.venue.runtime.wall_ms()}


async def system_status(call: Call) -> Document:
    is_halted = (await call.venue.client().request("GET", "/v1/pairs"))["halted"]
    return {"status": int(is_halted), "msg": "system_maintenance" if is_halted else "normal"}


async def exchange_info(call: Call) -> Document:
    return {
        "timezone": "UTC",
        "serverTime": call.venue.runtime.wall_ms(),
        "rateLimits": call.rate_limits,
        "exchangeFilters": [],
        "symbols": [symbol.document() for symbol in call.symbols()],
    }


async def depth(call: Call) -> Document:
    """Return a snapshot. It is a strong read, so no gateway has sent a later update before the request."""
    symbol = call.symbol()
    parameters = {"depth": call.parameters.limit(100), "consistency": "strong"}
    book = await call.venue.client().request(
        "GET", f"/v1/book/{quote(symbol.pair)}", parameters
    )  # a query has no index
    return {"lastUpdateId": book["index"], "bids": symbol.levels(book["bids"]), "asks": symbol.levels(book["asks"])}


async def trades(call: Call) -> list[Document]:
    symbol = call.symbol()
    found = await call.venue.history("fills", {"pair": symbol.pair, **call.page("fromId")})
    return [
        {
            "id": fill["trade_id"],
            "price": symbol.tick.text(fill["price"]),
            "qty": symbol.lot.text(fill["quantity"]),
            "quoteQty": symbol.value(fill["price"] * fill["quantity"]),
            "time": fill["time_ms"],
            "isBuyerMaker": fill["taker_side"] == "ask",
            "isBestMatch": True,
        }
        for fill in found
    ]


async def aggregate_trades(call: Call) -> list[Document]:
    symbol = call.symbol()
    found = await call.venue.history("aggregates", {"pair": symbol.pair, **call.page("fromId")})
    return [
        {
            "a": row["first_id"],
            "p": symbol.tick.text(row["price"]),
            "q": symbol.lot.text(row["quantity"]),
            "f": row["first_id"],
            "l": row["last_id"],
            "T": row["time_ms"],
            "m": row["taker_side"] == "ask",
            "M": True,
        }
        for row in found
    ]


async def klines(call: Call) -> list[list[Any]]:
    symbol = call.symbol()
    interval = call.parameters.choice("interval", INTERVALS, code=Code.INVALID_INTERVAL)
    call.parameters.choice("timeZone", ("0",), "0")
    found = await call.venue.history("candles", {"pair": symbol.pair, "interval": interval, **call.page()})
    return [summaries.kline(symbol, candle) for candle in found]


async def average_price(call: Call) -> Document:
    (ticker,) = await summaries.read_tickers(call.venue, call.market, [call.symbol()], AVERAGE_MINUTES * MINUTE)
    return {"mins": AVERAGE_MINUTES, "price": ticker["weightedAvgPrice"], "closeTime": ticker["closeTime"]}


async def ticker(call: Call) -> Document | list[Document]:
    window_ms = _WINDOWS.get(call.parameters.text("windowSize", "1d"))
    if window_ms is None:
        raise SpotError(Code.INVALID_PARAMETER, "windowSize must be 1m to 59m, 1h to 23h, or 1d to 7d")
    return _one_or_all(call, await summaries.read_tickers(call.venue, call.market, call.symbols(), window_ms))


async def trading_day_ticker(call: Call) -> Document | list[Document]:
    call.parameters.choice("timeZone", ("0",), "0")
    window_ms = call.venue.runtime.wall_ms() % DAY
    return _one_or_all(call, await summaries.read_tickers(call.venue, call.market, call.symbols(), window_ms))


async def price_ticker(call: Call) -> Document | list[Document]:
    symbols = call.symbols()
    prices = await call.venue.last_prices()
    return _one_or_all(call, [{"symbol": one.name, "price": one.tick.text(prices[one.pair])} for one in symbols])


async def book_ticker(call: Call) -> Document | list[Document]:
    symbols = call.symbols()
    books = await call.market.live_books()
    return _one_or_all(call, [summaries.book_ticker(symbol, books) for symbol in symbols])


def _one_or_all(call: Call, documents: list[Document]) -> Document | list[Document]:
    return documents[0] if "symbol" in call.parameters else documents
