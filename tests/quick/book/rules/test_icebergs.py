"""An iceberg takes with its whole quantity, and rests with its displayed part."""

import pytest

from orderbook.book import SelfTrade
from orderbook.book.messages.raw_events import public
from support.book.market import RestartingMarket, fills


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


def test_a_larger_quantity_adds_to_the_hidden_part_and_keeps_the_priority(market):
    assert market.amend(1, quantity=40) == ["amended 1 10@100 rests 10, keeps its place"]
    assert [public(event) for event in market.raw_events] == [None, None]
    assert market.find(1).open == 40


def test_a_public_amend_of_a_partly_filled_order_looks_like_that_of_an_iceberg():
    def seen(quantity, **terms):
        market = RestartingMarket()
        market.sell(1, quantity, at=100, **terms)
        market.buy(2, 3, at=100)
        market.amend(1, quantity=8)
        return public(market.raw_events[0])

    assert seen(10) == seen(25, display=10) is not None


def test_fill_or_kill_counts_only_displayed_quantity_but_takes_hidden_quantity_first(market):
    assert market.buy(2, 11, at=101, tif="fok") == ["rejected 2 would_not_fill"]
    market.sell(3, 1, at=101)
    assert fills(market.buy(2, 11, at=101, tif="fok")) == ["fill 2x1 10@100", "fill 2x1 1@100"]


def test_fill_or_kill_ends_in_its_batch_although_hidden_parts_use_up_the_matches(market):
    market.sell(2, 100, at=100, display=1)
    market.sell(3, 200, at=101)
    market.machine._book.batch.matches_limit = 3
    quantities = [line.split()[-1] for line in fills(market.buy(4, 120, at=101, tif="fok"))]
    assert quantities == ["10@100", "1@100", "10@100", "1@100", "5@100", "93@100"]
    assert market.asks == [(100, 1, 1), (101, 200, 1)]


def test_a_decrement_acts_on_the_whole_order(market):
    reported = market.buy(2, 30, at=100, trader="alice", self_trade=SelfTrade.DECREMENT)
    assert reported == ["accepted 2 rests 5", "cancelled 1 10 self_trade", "cancelled 2 25 self_trade_taker leaves 5"]
