"""Klines and tickers: their documents, and their streams, which are read from the history once a second.

All times are the group's. A kline is closed when the history has all trades through a later log time.
"""

from __future__ import annotations

import asyncio
import logging
from decimal import Decimal
from fractions import Fraction
from typing import Any

from orderbook.addons.binance.market import Books, Market
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.binance.venue import Reader, Venue
from orderbook.addons.gateway.access import STREAM_OBSERVER
from orderbook.client.backend import Document
from orderbook.client.pairs import Step
from orderbook.protocol.candles import DAY, HOUR, INTERVALS, MINUTE, NO_TRADES, SECOND
from raftgroup.lowlevel.client import GroupError

AVERAGE_MINUTES = 5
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
_WINDOW_TICKER = MINI_TICKER | {
    "p": "priceChange",
    "P": "priceChangePercent",
    "w": "weightedAvgPrice",
    "O": "openTime",
    "C": "closeTime",
    "F": "firstId",
    "L": "lastId",
    "n": "count",
}
_TICKER = _WINDOW_TICKER | {
    "x": "prevClosePrice",
    "Q": "lastQty",
    "b": "bidPrice",
    "B": "bidQty",
    "a": "askPrice",
    "A": "askQty",
}
_AVERAGE = {"s": "symbol", "w": "weightedAvgPrice", "T": "closeTime"}
_TICKER_STREAMS = {  # by window: the fixed fields of each stream, and those that it takes from the ticker
    AVERAGE_MINUTES * MINUTE: {"avgPrice": ({"e": "avgPrice", "i": f"{AVERAGE_MINUTES}m"}, _AVERAGE)},
    HOUR: {"ticker_1h": ({"e": "1hTicker"}, _WINDOW_TICKER)},
    4 * HOUR: {"ticker_4h": ({"e": "4hTicker"}, _WINDOW_TICKER)},
    DAY: {
        "ticker_1d": ({"e": "1dTicker"}, _WINDOW_TICKER),
        "ticker": ({"e": "24hrTicker"}, _TICKER),
        "miniTicker": ({"e": "24hrMiniTicker"}, MINI_TICKER),
    },
}
_WINDOWS = {kind: window_ms for window_ms, kinds in _TICKER_STREAMS.items() for kind in kinds}
STREAMS = {*_WINDOWS, *(f"kline_{interval}" for interval in INTERVALS)}
ALL_SYMBOL_STREAMS = {f"!{kind}@arr": kind for kind in _WINDOWS if kind != "avgPrice"}
logger = logging.getLogger("orderbook.gateway")


def kline(symbol: Symbol, candle: Document) -> list[Any]:
    symbol = symbol.with_steps(candle["tick"], candle["lot"])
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
    symbol = symbol.with_steps(figures["tick"], figures["lot"])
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


async def read_tickers(
    venue: Venue, market: Market, symbols: list[Symbol], window: Document, reader: Reader | str
) -> list[Document]:
    """Return the figures from ``window_ms`` ago or from ``start_ms`` on. A symbol that has never traded has zeros."""
    pair = symbols[0].pair if len(symbols) == 1 else None
    answer = await venue.ask_history("statistics", {"pair": pair, **window}, reader)
    by_pair = {figures["pair"]: figures for figures in answer["statistics"]}
    if quiet := [symbol for symbol in symbols if symbol.pair not in by_pair]:
        pairs = await venue.read_pairs() if answer["gaps"] else {}  # their last trade may be in a gap
        for symbol in quiet:
            view = pairs.get(symbol.pair) or symbol.settings._replace(last_price=0)
            by_pair[symbol.pair] = (
                NO_TRADES._replace(close=view.last_price, tick=view.tick, lot=view.lot).empty()._asdict()
            )
    times = {"openTime": answer["start_ms"], "closeTime": answer["time_ms"]}
    books = await market.live_books()
    tickers = (book_ticker(symbol, books) | _ticker(symbol, by_pair[symbol.pair]) | times for symbol in symbols)
    return await venue.strangers.collect(reader if isinstance(reader, str) else reader.name, tickers)


class Summaries:
    """Publishes the subscribed streams. After an outage of the history, it publishes the klines that were missed."""

    def __init__(self, venue: Venue, market: Market) -> None:
        self._venue = venue
        self._market = market
        self._unclosed_ms: dict[str, int] = {}  # stream: the start of its first kline that was not published as closed

    async def run(self) -> None:
        while True:
            time_ms = 0
            try:
                time_ms = await self.publish()
            except GroupError as error:
                logger.warning("no klines and tickers; retrying: %s", error)
            await asyncio.sleep((SECOND - time_ms % SECOND) / SECOND + 0.01)  # until the group's next second

    async def publish(self) -> int:
        """Publish each stream once. Return the log time of the last answer, or 0. Raises GroupError."""
        names, time_ms = self._market.streams.names(), 0
        self._unclosed_ms = {name: self._unclosed_ms[name] for name in names if name in self._unclosed_ms}
        kinds = {ALL_SYMBOL_STREAMS.get(name) or name.partition("@")[2] for name in names}
        for window_ms in {_WINDOWS[kind] for kind in kinds if kind in _WINDOWS}:
            time_ms = await self._publish_tickers(window_ms)
        strong_ms = time_ms
        for name in names:
            prefix, _, interval = name.partition("@kline_")
            if interval and (symbol := self._venue.symbols.by_name.get(prefix.upper())):
                time_ms = await self._publish_klines(name, symbol, interval, strong_ms)
                strong_ms = strong_ms or time_ms
        return time_ms

    async def _read_candles(self, wanted: Document, strong_ms: int) -> Document:
        """Accept a weak answer that is as new as the round's strong one. A strong read waits for the next batch."""
        if strong_ms:
            answer = await self._venue.ask_history("candles", wanted | {"consistency": "weak"}, STREAM_OBSERVER)
            if answer["time_ms"] >= strong_ms:
                return answer
        return await self._venue.ask_history("candles", wanted, STREAM_OBSERVER)

    async def _publish_klines(self, name: str, symbol: Symbol, interval: str, strong_ms: int) -> int:
        page = {"start_ms": self._unclosed_ms[name]} if name in self._unclosed_ms else {"limit": 2}
        answer = await self._read_candles({"pair": symbol.pair, "interval": interval, **page}, strong_ms)
        now_ms: int = answer["time_ms"]
        if self._unclosed_ms.get(name, 0) > now_ms:  # log time was set back
            del self._unclosed_ms[name]
        start_ms = self._unclosed_ms.setdefault(name, INTERVALS[interval].floor(now_ms - SECOND))
        for candle in answer["candles"]:
            is_closed = candle["end_ms"] < now_ms
            if is_closed:
                self._unclosed_ms[name] = candle["end_ms"] + 1
            if candle["complete"] and candle["start_ms"] >= start_ms:
                fields = dict(zip(_KLINE_FIELDS, kline(symbol, candle), strict=True))
                fields |= {"s": symbol.name, "i": interval, "x": is_closed}
                fields |= {"f": candle["first_id"] or -1, "L": candle["last_id"] or -1}
                self._market.streams.publish(name, {"e": "kline", "E": now_ms, "s": symbol.name, "k": fields})
        return now_ms

    async def _publish_tickers(self, window_ms: int) -> int:
        symbols = list(self._venue.symbols.by_name.values())
        tickers = await read_tickers(self._venue, self._market, symbols, {"window_ms": window_ms}, STREAM_OBSERVER)
        now_ms: int = tickers[0]["closeTime"] if tickers else 0
        for kind, (fixed, fields) in _TICKER_STREAMS[window_ms].items():
            events = [fixed | {"E": now_ms} | {short: one[name] for short, name in fields.items()} for one in tickers]
            self._market.streams.publish(f"!{kind}@arr", events)
            for symbol, event in zip(symbols, events, strict=True):
                self._market.streams.publish(symbol.stream(kind), event)
        return now_ms
