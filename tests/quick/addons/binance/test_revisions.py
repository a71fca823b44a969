"""The spot gateway writes each number in the tick and the lot of its own revision."""

from __future__ import annotations

from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.json import decode

from orderbook.addons.binance import amends, market_data, reports, summaries
from orderbook.addons.binance.market import Books
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.streams import Streams, Subscriber
from orderbook.addons.binance.symbols import Symbols
from orderbook.addons.history import records
from orderbook.book import (
    Command,
    CommandResult,
    DefinePair,
    DelistPair,
    FindOrder,
    FinishedOrders,
    HaltPair,
    Pairs,
    PairSpec,
    Report,
    Side,
    typed,
)
from orderbook.protocol.candles import NO_TRADES
from orderbook.protocol.market_data import Depth, LoggedEvent
from raftgroup.sessions.errors import OutcomeUnknown
from support.history.logs import PAIRS, Log

PAIR = PAIRS[0]
TRADES = [("30", "2"), ("15.0", "0.2")]  # 30 ticks and 2 lots in each revision


def symbols_of(log: Log) -> Symbols:
    return Symbols(log.book.query(Pairs()), dict.fromkeys("ABQ", 8))


@pytest.fixture
def log() -> Log:
    made = Log(accounts=True)
    for revision in 0, 1:
        if revision:
            made.do(HaltPair(PAIR), DelistPair(PAIR), DefinePair(PairSpec(PAIR, "0.5", "0.1")))
        made.place(None, Side.ASK, 30, 2, "alice", revision=revision)
        made.place(None, Side.BID, 30, 2, "bob", revision=revision)
    return made


def test_orders_reports_trades_and_klines_keep_their_values(log: Log) -> None:
    symbol = symbols_of(log).named("AQ")
    orders = [reports.order_document(symbol, order) for order in log.book.query(FinishedOrders("bob"))[::-1]]
    assert [(order["price"], order["executedQty"]) for order in orders] == TRADES
    assert [float(order["avgPrice"]) for order in orders] == [30, 15]
    events = [typed(raw, (0, 0)) for entry in log.entries for raw in entry.events]
    own = [reports.execution_report(symbol, one) for one in events if isinstance(one, Report) and one.is_maker]
    assert [(report["L"], report["l"]) for report in own] == TRADES
    trades = [trade for entry in log.entries for trade in records.trades_of(entry)]
    rows = [reports.own_trade(symbol, trade.document(None), "bid") for trade in trades]
    assert [(row["price"], row["qty"]) for row in rows] == TRADES
    assert [float(row["quoteQty"]) for row in rows] == [60, 3]
    candle = trades[0].candle({(PAIR, 0): ("1", "1")})
    period = NO_TRADES.followed_by(candle).document() | {"start_ms": 0, "end_ms": 0}
    assert [*map(float, summaries.kline(symbol, period)[1:8])] == [30, 30, 30, 30, 2, 0, 60]
    assert float(summaries._ticker(symbol, period)["lastPrice"]) == 30


def test_streams_that_lag_behind_the_symbols_have_the_old_steps(log: Log) -> None:
    streams, sent, depth = Streams(), list[Any](), Mock()
    for name in "aq@trade", "aq@bookTicker":
        streams.subscribe(name, Subscriber(Mock(send=lambda data: sent.append(decode(data)))))
    streams.subscribe("aq@depth", Subscriber(depth))
    books = Books(streams, Depth(), 0)
    for index, time_ms, events, _ in log.entries:
        books.apply([LoggedEvent((index, at), raw, time_ms) for at, raw in enumerate(events)], symbols_of(log))
    assert [(each["p"], each["q"]) for each in sent if "p" in each] == TRADES
    assert [(each["a"], each["A"]) for each in sent if float(each.get("A", 0))] == TRADES
    depth.close.assert_called_once_with("the symbol was listed again")


async def test_a_snapshot_of_the_book_has_the_steps_of_its_own_revision(log: Log) -> None:
    client = Mock(request=AsyncMock(return_value={"index": 3, "bids": [[30, 2, 1]], "asks": [], "revision": 0}))
    venue = Mock(client=lambda: client, strangers=AsyncMock())
    call = Mock(parameters=Parameters({}), venue=venue, symbol=lambda: symbols_of(log).named("AQ"))
    assert (await market_data.depth(call))["bids"] == TRADES[:1]


async def test_an_amend_names_the_revision_of_its_quantity(log: Log) -> None:
    log.place(7, Side.BID, 30, 5, "bob", revision=1)

    async def execute(command: Command) -> CommandResult[int]:
        return CommandResult([typed(raw, (0, 0)) for raw in log.do(command).events])

    call = Mock(parameters=Parameters({"orderId": "7", "newQty": "0.2"}), execute=execute, key=Mock(trader="bob"))
    call.symbol, call.client.query = lambda: symbols_of(log).named("AQ"), AsyncMock(side_effect=log.book.query)
    await amends.amend(call)
    assert log.book.query(FindOrder(7)).quantity == 2


def test_symbols_that_lag_write_no_number_of_a_later_revision(log: Log) -> None:
    old = symbols_of(Log(accounts=True))
    assert old.includes(PAIR, 0, None) and not old.includes(PAIR, 1, None)
    with pytest.raises(OutcomeUnknown):
        reports.order_document(old.named("AQ"), log.book.query(FinishedOrders("bob"))[0])
