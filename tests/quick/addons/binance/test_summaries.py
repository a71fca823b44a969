"""Klines and tickers follow the time of the group, and leave out what the history doesn't know."""

from __future__ import annotations

from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.json import decode

from orderbook.addons.binance import market_data
from orderbook.addons.binance.errors import SpotError
from orderbook.addons.binance.market import Books
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.streams import Streams, Subscriber
from orderbook.addons.binance.summaries import Summaries, read_tickers
from orderbook.protocol.candles import DAY, Candle
from orderbook.protocol.market_data import Depth
from support.gateway.symbols import SYMBOL, SYMBOLS


def candle(start_ms: int, trades: int = 0, complete: bool = True) -> dict[str, Any]:
    period = {"start_ms": start_ms, "end_ms": start_ms + 999, "trades": trades, "complete": complete}
    return Candle(100, 100, 100, 100, tick=SYMBOL.settings.tick, lot=SYMBOL.settings.lot)._asdict() | period


async def test_a_kline_closes_when_log_time_has_passed_its_end() -> None:
    streams, sent = Streams(), []
    streams.subscribe("ethusdc@kline_1s", Subscriber(Mock(send=lambda data: sent.append(decode(data)))))
    venue = AsyncMock(symbols=SYMBOLS, runtime=Mock(wall_ms=lambda: DAY))
    summaries = Summaries(venue, Mock(streams=streams))
    for time_ms, candles in (
        (5999, [candle(5000, 1)]),
        (7000, [candle(5000, 2), candle(6000, complete=False), candle(7000, 1)]),
        (2500, []),  # log time was set back
        (2600, [candle(2000, 1)]),
    ):
        venue.ask_history.return_value = {"time_ms": time_ms, "candles": candles}
        await summaries.publish()
    events = [(event["E"], *(event["k"][field] for field in "tnx")) for event in sent]
    assert events == [(5999, 5000, 1, False), (7000, 5000, 2, True), (7000, 7000, 1, False), (2600, 2000, 1, False)]


@pytest.mark.parametrize(
    ("name", "event", "minutes"),
    [("ethusdc@avgPrice", "avgPrice", 5), ("!ticker_4h@arr", "4hTicker", 240), ("ethusdc@ticker", "24hrTicker", 1440)],
)
async def test_a_stream_of_statistics_reads_only_its_window(name: str, event: str, minutes: int) -> None:
    socket, venue, market = Mock(), AsyncMock(symbols=SYMBOLS), AsyncMock(streams=Streams())
    venue.strangers.collect.side_effect = lambda _name, rows: list(rows)
    venue.ask_history.return_value = {"start_ms": 3000, "time_ms": 7000, "gaps": 0, "statistics": []}
    market.live_books.return_value = Books(Streams(), Depth(), 0)
    market.streams.subscribe(name, Subscriber(socket))
    await Summaries(venue, market).publish()
    assert [call.args[1]["window_ms"] for call in venue.ask_history.await_args_list] == [minutes * 60_000]
    assert f'"e":"{event}"'.encode() in socket.send.call_args.args[0]


async def test_a_round_has_one_strong_read_unless_a_weak_answer_is_older() -> None:
    venue, streams = AsyncMock(symbols=SYMBOLS), Streams()
    for interval in ("1s", "1m", "1h"):
        streams.subscribe(f"ethusdc@kline_{interval}", Subscriber(Mock()))
    venue.ask_history.side_effect = [{"time_ms": time_ms, "candles": []} for time_ms in (7000, 7000, 6999, 7001)]
    await Summaries(venue, Mock(streams=streams)).publish()
    assert [call.args[1].get("consistency") for call in venue.ask_history.await_args_list] == [
        None,
        "weak",
        "weak",
        None,
    ]


async def test_klines_in_a_gap_are_left_out() -> None:
    call = Mock(parameters=Parameters({"interval": "1s"}), symbol=lambda: SYMBOL, page=dict)
    call.rows = AsyncMock(side_effect=list)
    call.venue = AsyncMock(runtime=Mock(wall_ms=lambda: DAY))
    call.venue.history.return_value = [candle(0, complete=False), candle(1000)]
    assert [row[0] for row in await market_data.klines(call)] == [1000]
    call.venue.history.return_value.pop()
    with pytest.raises(SpotError, match="gap of the history"):
        await market_data.klines(call)


async def test_a_ticker_after_a_gap_has_the_last_price_of_the_group() -> None:
    venue, market = AsyncMock(), AsyncMock()
    venue.strangers.collect.side_effect = lambda _name, rows: list(rows)
    venue.ask_history.return_value = {"start_ms": 3000, "time_ms": 7000, "gaps": 1, "statistics": []}
    venue.read_pairs.return_value = {SYMBOL.pair: SYMBOL.settings._replace(last_price=28)}
    market.live_books.return_value = Books(Streams(), Depth(), 0)
    [ticker] = await read_tickers(venue, market, [SYMBOL], {"window_ms": DAY}, "reader")
    assert (ticker["openTime"], ticker["closeTime"], ticker["lastPrice"]) == (3000, 7000, SYMBOL.tick.text(28))
