"""The JSON output of ``orderbook watch``."""

from __future__ import annotations

import json

import pytest

from orderbook.book import Fill, Side
from orderbook.cli.watch.command import JsonLines
from orderbook.cli.watch.group_view import GroupView
from orderbook.cli.watch.market_view import MarketView
from orderbook.client.pairs import steps_of


def test_all_quantities_of_a_fill_are_decimals(capsys: pytest.CaptureFixture[str]) -> None:
    market = MarketView("A/B", *steps_of("A/B", "0.5", "0.001"), 10)
    fill = Fill(1, 2, "A/B", 21, 1500, Side.ASK, 500, 0, 7, "", "", sequence=(3, 1), trade_id=9)
    JsonLines(market, GroupView()).item(fill)
    assert json.loads(capsys.readouterr().out) == {
        "fill": {
            "bid_order_id": 1, "ask_order_id": 2, "pair": "A/B", "price": "10.5", "quantity": "1.500",
            "taker_side": "ask", "bid_open": "0.500", "ask_open": "0.000", "time_ms": 7, "sequence": [3, 1],
            "trade_id": 9,
        }
    }  # fmt: skip
