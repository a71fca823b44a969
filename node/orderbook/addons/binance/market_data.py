"""The handlers of the public endpoints."""

from __future__ import annotations

import re
from typing import Any
from urllib.parse import quote

from orderbook.addons.binance import summaries
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.summaries import AVERAGE_MINUTES
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.gateway.access import OBSERVER
from orderbook.client.backend import Document
from orderbook.protocol.candles import DAY, HOUR, INTERVALS, MINUTE

_WINDOWS = {
    f"{count}{unit}": count * length
    for unit, length, most in (("m", MINUTE, 59), ("h", HOUR, 23), ("d", DAY, 7))
    for count in range(1, most + 1)
}
_TIME_ZONE = re.compile(r"([+-]?)([0-9]{1,2})(?::([0-5][0-9]))?")
_MINI_FIELDS = (*summaries.MINI_TICKER.values(), "openTime", "closeTime", "firstId", "lastId", "count")


async def ping(call: Call) -> Document:
    return {}


async def time(call: Call) -> Document:
    return {"serverTime": call.venue.runtime.wall_ms()}


async def system_status(call: Call) -> Document:
    is_halted = (await call.venue.client().request("GET", "/v1/pairs"))["halted"]
    return {"status": int(is_halted), "msg": "system_maintenance" if is_halted else "normal"}


async def exchange_info(call: Call) -> Document:
    symbols, permissions = _symbols(call), call.parameters.text("permissions", "SPOT")
    if "SPOT" not in (call.parameters.names("permissions") if permissions.startswith("[") else [permissions]):
        symbols = []
    hidden: Document = {} if call.parameters.flag("showPermissionSets", default=True) else {"permissionSets": []}
    return {
        "timezone": "UTC",
        "serverTime": call.venue.runtime.wall_ms(),
        "rateLimits": [limit.document for limit in call.rate_limits],
        "exchangeFilters": [],
        "symbols": await call.rows(symbol.document() | hidden for symbol in symbols),
    }


async def depth(call: Call) -> Document:
    """Return a snapshot. It is a strong read, so no gateway has sent a later update before the request."""
    (symbol,) = _with_status(call, [call.symbol()])
    parameters = {"depth": call.parameters.limit(100), "consistency": "strong"}
    book = await call.venue.client().request(
        "GET", f"/v1/book/{quote(symbol.pair)}", parameters
    )  # a query has no index
    await call.venue.strangers.turn(OBSERVER)  # for the time that formatting takes
    symbol = symbol.at(book["revision"])
    return {"lastUpdateId": book["index"], "bids": symbol.levels(book["bids"]), "asks": symbol.levels(book["asks"])}


async def trades(call: Call) -> list[Document]:
    symbol = call.symbol()
    found = await call.venue.history("fills", {"pair": symbol.pair, **call.page("fromId")}, call.reader)
    return await call.rows(
        {
            "id": fill["trade_id"],
            "price": symbol.at(fill["revision"]).tick.text(fill["price"]),
            "qty": symbol.at(fill["revision"]).lot.text(fill["quantity"]),
            "quoteQty": symbol.at(fill["revision"]).value(fill["price"] * fill["quantity"]),
            "time": fill["time_ms"],
            "isBuyerMaker": fill["taker_side"] == "ask",
            "isBestMatch": True,
        }
        for fill in found
    )


async def aggregate_trades(call: Call) -> list[Document]:
    symbol = call.symbol()
    found = await call.venue.history("aggregates", {"pair": symbol.pair, **call.page("fromId")}, call.reader)
    return await call.rows(
        {
            "a": row["first_id"],
            "p": symbol.at(row["revision"]).tick.text(row["price"]),
            "q": symbol.at(row["revision"]).lot.text(row["quantity"]),
            "f": row["first_id"],
            "l": row["last_id"],
            "T": row["time_ms"],
            "m": row["taker_side"] == "ask",
            "M": True,
        }
        for row in found
    )


async def klines(call: Call) -> list[list[Any]]:
    symbol = call.symbol()
    interval = call.parameters.choice("interval", INTERVALS, code=Code.INVALID_INTERVAL)
    shifted_ms = INTERVALS[interval].floor(call.venue.runtime.wall_ms()) - _utc_offset_ms(call)
    if INTERVALS[interval].floor(shifted_ms) != shifted_ms:
        raise SpotError(Code.INVALID_PARAMETER, "klines begin in UTC; leave out timeZone, or use a shorter interval")
    wanted = {"pair": symbol.pair, "interval": interval, **call.page()}
    found = await call.venue.history("candles", wanted, call.reader)
    complete = await call.rows(summaries.kline(symbol, candle) for candle in found if candle["complete"])
    if found and not complete:  # a client that reads page by page would take an empty one for the end
        message = f"the klines through {found[-1]['end_ms']} are in a gap of the history; request another time"
        raise SpotError(Code.INVALID_PARAMETER, message)
    return complete


async def average_price(call: Call) -> Document:
    window = {"window_ms": AVERAGE_MINUTES * MINUTE}
    (ticker,) = await summaries.read_tickers(call.venue, call.market, [call.symbol()], window, call.reader)
    return {"mins": AVERAGE_MINUTES, "price": ticker["weightedAvgPrice"], "closeTime": ticker["closeTime"]}


async def ticker(call: Call) -> Document | list[Document]:
    window_ms = _WINDOWS.get(call.parameters.text("windowSize", "1d"))
    if window_ms is None:
        raise SpotError(Code.INVALID_PARAMETER, "windowSize must be 1m to 59m, 1h to 23h, or 1d to 7d")
    return await _tickers(call, {"window_ms": window_ms})


async def trading_day_ticker(call: Call) -> Document | list[Document]:
    offset_ms, now_ms = _utc_offset_ms(call), await call.venue.log_time_ms(call.reader)
    return await _tickers(call, {"start_ms": now_ms - (now_ms + offset_ms) % DAY})


async def price_ticker(call: Call) -> Document | list[Document]:
    symbols = _symbols(call)
    pairs = await call.venue.read_pairs()
    found = []
    for symbol in symbols:
        view = pairs[symbol.pair]
        found.append(
            {"symbol": symbol.name, "price": symbol.with_steps(view.tick, view.lot).tick.text(view.last_price)}
        )
    return _one_or_all(call, found)


async def book_ticker(call: Call) -> Document | list[Document]:
    symbols = _symbols(call)
    books = await call.market.live_books()
    return _one_or_all(call, await call.rows(summaries.book_ticker(symbol, books) for symbol in symbols))


async def _tickers(call: Call, window: Document) -> Document | list[Document]:
    is_mini = call.parameters.choice("type", ("FULL", "MINI"), "FULL", Code.INVALID_TICKER_TYPE) == "MINI"
    found = await summaries.read_tickers(call.venue, call.market, _symbols(call), window, call.reader)
    return _one_or_all(call, [{name: one[name] for name in _MINI_FIELDS} for one in found] if is_mini else found)


def _symbols(call: Call) -> list[Symbol]:
    return _with_status(call, call.symbols())


def _with_status(call: Call, symbols: list[Symbol]) -> list[Symbol]:
    """Apply ``symbolStatus``. It is an error if the only requested symbol has another one."""
    if "symbolStatus" not in call.parameters:
        return symbols
    status = call.parameters.choice("symbolStatus", ("TRADING", "HALT", "BREAK"), code=Code.INVALID_SYMBOL_STATUS)
    if "symbol" in call.parameters and symbols[0].status != status:
        raise SpotError(Code.OTHER_SYMBOL_STATUS, f"the status of {symbols[0].name} is {symbols[0].status}")
    return [symbol for symbol in symbols if symbol.status == status]


def _utc_offset_ms(call: Call) -> int:
    if zone := _TIME_ZONE.fullmatch(call.parameters.text("timeZone", "0")):
        offset_ms = (int(zone[2]) * HOUR + int(zone[3] or 0) * MINUTE) * (-1 if zone[1] == "-" else 1)
        if -12 * HOUR <= offset_ms <= 14 * HOUR:
            return offset_ms
    raise SpotError(Code.INVALID_PARAMETER, "timeZone must be from -12:00 to +14:00, such as 8 or 05:45")


def _one_or_all(call: Call, documents: list[Document]) -> Document | list[Document]:
    return documents[0] if "symbol" in call.parameters else documents
