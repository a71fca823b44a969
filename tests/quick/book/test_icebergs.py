"""An iceberg takes with its whole quantity, and rests with its displayed part."""

import pytest

from orderbook.book import (
    CancelAll,
    PlaceOrder,
    Role,
    SelfTrade,
    Side,
)
from orderbook.book.raw_events import public
from orderbook.book.visibility import private
from support.book.market import Market, RestartingMarket, fills, order


@pytest.fixture
def market():
    market = RestartingMarket()
    assert market.sell(1, 25, at=100, display=10) == ["accepted 1 rests 10"]
    return market


def test_the_next_part_goes_to_the_back_of_the_level(market):
    market.sell(2, 3, at=100)
    assert fills(market.buy(3, 24, at=100)) == [
        "fill 3x1 10@100",
        "fill 3x2 3@100",
        "fill 3x1 10@100",
        "fill 3x1 1@100",
    ]
    assert market.asks == [(100, 4, 1)]


def test_an_iceberg_takes_with_its_whole_quantity(market):
    assert len(fills(market.buy(2, 40, at=100, display=2))) == 3
    assert (market.bids, market.find(2).open) == ([(100, 2, 1)], 15)


def test_a_smaller_quantity_takes_from_the_hidden_part_first(market):
    market.amend(1, quantity=12)
    assert market.asks == [(100, 10, 1)]
    assert market.cancel(1, 5) == ["cancelled 1 3 requested leaves 7"]
    assert market.amend(1, quantity=1001) == ["rejected 1 invalid_display"]


def test_fill_or_kill_counts_hidden_quantity_and_its_matches(market):
    assert market.buy(2, 26, at=100, tif="fok") == ["rejected 2 would_not_fill"]
    market.machine._book.matches_limit = 2
    assert market.buy(2, 25, at=100, tif="fok") == ["rejected 2 search_limit_exceeded"]
    market.machine._book.matches_limit = 3
    assert len(fills(market.buy(2, 25, at=100, tif="fok"))) == 3


def test_a_decrement_acts_on_the_whole_order(market):
    reported = market.buy(2, 30, at=100, trader="alice", self_trade=SelfTrade.DECREMENT)
    assert reported == ["accepted 2 rests 5", "cancelled 1 10 self_trade", "cancelled 2 25 self_trade_taker leaves 5"]


def test_the_market_and_the_counterparty_see_the_same_whatever_is_hidden():
    def seen(quantity, **terms):
        market = Market()
        commands = [
            PlaceOrder(order(1, Side.BID, 3, 100, "bob", client_order_id="own")),
            PlaceOrder(order(2, Side.ASK, quantity, 100, "alice", display=10, **terms)),
            PlaceOrder(order(3, Side.BID, 15, 100, "bob")),
            CancelAll("alice"),
        ]
        events = market.machine.apply(market.context, market.machine.encode(commands), len(commands))
        of_bob = [private(event, "bob") for event in events]
        assert list(market.machine.visible(events, 2, "bob", Role.WRITER)) == of_bob[2:]
        return of_bob, [public(event) for event in events]

    assert seen(50) == seen(900, client_order_id="secret", self_trade=SelfTrade.CANCEL_BOTH)
