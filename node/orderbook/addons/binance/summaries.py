"""Klines and tickers: their documents, and their streams, which are read from the history once a second."""

from __future__ import annotations

import asyncio
import logging
from decimal import Decimal
from fractions import Fraction
from typing import Any

from orderbook.addons.binance.market import Books, Market
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.binance.venue import Venue
from orderbook.client.backend import Document
from orderbook.client.pairs import Step
from orderbook.protocol.candles import DAY, INTERVALS, NO_TRADES, SECOND
from raftgroup.sessions.errors import GroupError

STREAMS = {"ticker", "miniTicker", *(f"kline_{interval}" for interval in INTERVALS)}
ALL_SYMBOL_STREAMS = {"!ticker@arr", "!miniTicker@arr"}
SETTLE_MS = 250  # a trade gets its time before it is committed, so a kline is closed this long after its end
_PERCENT_STEP = Step(Decimal("0.001"), "the step of a percentage")
_KLINE_FIELDS = "tohlcvTqnVQB"
MINI_TICKER = {
    "s": "symbol",
    "c": "lastPrice",
    "o": "openPrice",
    "h": "highPrice",
    "l": "lowPrice",
    "v": "volume",
    "q": "quoteVolume",
}
_TICKER = MINI_TICKER | {
    "p": "priceChange",
    "P": "priceChangePercent",
    "w": "weightedAvgPrice",
    "x": "prevClosePrice",
    "Q": "lastQty",
    "b": "bidPrice",
    "B": "bidQty",
    "a": "askPrice",
    "A": "askQty",
    "O": "openTime",
    "C": "closeTime",
    "F": "firstId",
    "L": "lastId",
    "n": "count",
}
logger = logging.getLogger("orderbook.gateway")


def kline(symbol: Symbol, candle: Document) -> list[Any]:
    return [
        candle["start_ms"],
        *(symbol.tick.text(candle[price]) for price in ("open", "high", "low", "close")),
        symbol.lot.text(candle["quantity"]),
        candle["end_ms"],
        symbol.value(candle["value"]),
        candle["trades"],
        symbol.lot.text(candle["taker_bid_quantity"]),
        symbol.value(candle["taker_bid_value"]),
        "0",
    ]


def book_ticker(symbol: Symbol, books: Books) -> Document:
    fields = ("symbol", "bidPrice", "bidQty", "askPrice", "askQty")
    return dict(zip(fields, (symbol.name, *books.best(symbol)), strict=True))


def _ticker(symbol: Symbol, figures: Document) -> Document:
    change = figures["close"] - figures["open"]
    average = Fraction(figures["value"], figures["quantity"]) if figures["trades"] else figures["close"]
    return {
        "priceChange": symbol.tick.text(change),
        "priceChangePercent": _PERCENT_STEP.text(round(Fraction(100_000 * change, figures["open"] or 1))),
        "weightedAvgPrice": symbol.average_price(average),
        "prevClosePrice": symbol.tick.text(figures.get("previous_close") or figures["open"]),
        "lastPrice": symbol.tick.text(figures["close"]),
        "lastQty": symbol.lot.text(figures.get("last_quantity", 0)),
        "openPrice": symbol.tick.text(figures["open"]),
        "highPrice": symbol.tick.text(figures["high"]),
        "lowPrice": symbol.tick.text(figures["low"]),
        "volume": symbol.lot.text(figures["quantity"]),
        "quoteVolume": symbol.value(figures["value"]),
        "firstId": figures["first_id"] or -1,
        "lastId": figures["last_id"] or -1,
        "count": figures["trades"],
    }


async def read_tickers(venue: Venue, market: Market, symbols: list[Symbol], window_ms: int) -> list[Document]:
    """Return the figures of the last ``window_ms``. A symbol that has never traded has zeros."""
    books = await market.live_books()
    now = venue.runtime.wall_ms()
    pair = symbols[0].pair if len(symbols) == 1 else None
    found = await venue.history("statistics", {"pair": pair, "start_ms": now - window_ms})
    by_pair = {figures["pair"]: figures for figures in found}
    times = {"openTime": now - window_ms, "closeTime": now}
    return [
        book_ticker(symbol, books) | _ticker(symbol, by_pair.get(symbol.pair) or NO_TRADES._asdict()) | times
        for symbol in symbols
    ]


class Summaries:
    """Publishes the subscribed streams. After an outage of the history, it publishes the klines that were missed."""

    def __init__(self, venue: Venue, market: Market) -> None:
        self._venue = venue
        self._market = market
        self._unclosed_ms: dict[str, int] = {}  # stream: the start of its first kline that was not published as closed

    async def run(self) -> None:
        while True:
            await asyncio.sleep((SECOND - (self._venue.runtime.wall_ms() - SETTLE_MS) % SECOND) / SECOND + 0.01)
            try:
                await self._publish(self._venue.runtime.wall_ms())
            except GroupError as error:
                logger.warning("no klines and tickers; retrying: %s", error)

    async def _publish(self, now_ms: int) -> None:
        names = self._market.streams.names()
        self._unclosed_ms = {name: self._unclosed_ms[name] for name in names if name in self._unclosed_ms}
        for name in names:
            prefix, _, interval = name.partition("@kline_")
            if interval and (symbol := self._venue.symbols.by_name.get(prefix.upper())):
                await self._publish_klines(name, symbol, interval, now_ms)
        if any(name in ALL_SYMBOL_STREAMS or name.endswith(("@ticker", "@miniTicker")) for name in names):
            await self._publish_tickers(now_ms)

    async def _publish_klines(self, name: str, symbol: Symbol, interval: str, now_ms: int) -> None:
        settled_ms = now_ms - SETTLE_MS
        start_ms = self._unclosed_ms.setdefault(name, INTERVALS[interval].floor(settled_ms - SECOND))
        wanted = {"pair": symbol.pair, "interval": interval, "start_ms": start_ms, "end_ms": settled_ms}
        for candle in await self._venue.history("candles", wanted | {"consistency": "strong"}):
            is_closed = candle["end_ms"] < settled_ms
            if is_closed:
                self._unclosed_ms[name] = candle["end_ms"] + 1
            fields = dict(zip(_KLINE_FIELDS, kline(symbol, candle), strict=True))
            fields |= {"s": symbol.name, "i": interval, "x": is_closed}
            fields |= {"f": candle["first_id"] or -1, "L": candle["last_id"] or -1}
            self._market.streams.publish(name, {"e": "kline", "E": now_ms, "s": symbol.name, "k": fields})

    async def _publish_tickers(self, now_ms: int) -> None:
        symbols = list(self._venue.symbols.by_name.values())
        tickers = await read_tickers(self._venue, self._market, symbols, DAY)
        for kind, event, fields in (("ticker", "24hrTicker", _TICKER), ("miniTicker", "24hrMiniTicker", MINI_TICKER)):
            events = [
                {"e": event, "E": now_ms} | {short: ticker[name] for short, name in fields.items()}
                for ticker in tickers
            ]
            self._market.streams.publish(f"!{kind}@arr", events)
            for symbol, one in zip(symbols, events, strict=True):
                self._market.streams.publish(symbol.stream(kind), one)
