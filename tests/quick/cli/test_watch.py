"""The JSON output of ``orderbook watch``."""

from __future__ import annotations

import json

import pytest

from orderbook.book import Fill, Side
from orderbook.book.messages.levels import LevelChange
from orderbook.book.messages.queries import PairView
from orderbook.cli.watch.command import JsonLines
from orderbook.cli.watch.group_view import GroupView
from orderbook.cli.watch.market_view import MarketView
from orderbook.client.pairs import Pair
from orderbook.protocol.market_data import BookDelta


def test_the_book_and_each_fill_are_shown_in_the_steps_of_their_revision(capsys: pytest.CaptureFixture[str]) -> None:
    first = PairView("A/B", "0.5", "1", 0, 9, 1, 9, False)
    market, delta = (
        MarketView(Pair.of(first), 10),
        BookDelta((4, 0), 0, [LevelChange("A/B", Side.BID, 21, 3, 1)], {"A/B": 1}),
    )
    assert market.lacks_steps(delta)
    market.listed = Pair.of(first._replace(tick="2", lot="0.1", revision=1, earlier=(*first.all_steps(),)))
    for item in delta, Fill(1, 2, "A/B", 21, 3, Side.ASK, 0, 0, 7, "", "", 9, sequence=(3, 1)):
        market.update(item, 0)
        JsonLines(market, GroupView()).item(item)
    book, fill = map(json.loads, capsys.readouterr().out.splitlines())
    assert (book["book"]["bids"], fill["fill"]["price"], fill["fill"]["quantity"]) == ([["42", "0.3", 1]], "10.5", "3")


def test_all_quantities_of_a_fill_are_decimals(capsys: pytest.CaptureFixture[str]) -> None:
    market = MarketView(Pair.of(PairView("A/B", "0.5", "0.001", 0, 9, 1, 9, False)), 10)
    fill = Fill(1, 2, "A/B", 21, 1500, Side.ASK, 500, 0, 7, "", "", sequence=(3, 1), trade_id=9)
    JsonLines(market, GroupView()).item(fill)
    assert json.loads(capsys.readouterr().out) == {
        "fill": {
            "bid_order_id": 1, "ask_order_id": 2, "pair": "A/B", "price": "10.5", "quantity": "1.500",
            "taker_side": "ask", "bid_open": "0.500", "ask_open": "0.000", "time_ms": 7, "sequence": [3, 1],
            "trade_id": 9, "revision": 0,
        }
    }  # fmt: skip
