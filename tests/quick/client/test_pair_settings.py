"""Limits and fees as people write them, and clients whose pair was defined again."""

from collections.abc import Callable
from decimal import Decimal
from typing import Any

import pytest

from orderbook import CommandRejected, Exchange
from orderbook.book import DefinePair, DelistPair, Fill, FindOrder, HaltPair, Order, PairSpec, PlaceOrder
from orderbook.client.pair_settings import parse_settings, written_settings

PAIR = "ETH/USDC"


def test_settings_are_printed_as_they_are_written_and_no_limit_is_no_number() -> None:
    written = {"max_price": "5000 USDC", "max_value": "1000000 USDC", "collar": "5%", "taker_fee": "0.075%"}
    exchange = Exchange((), accounts=True)
    exchange.define_asset("USDC", 6)
    result = exchange.define_pair(PAIR, "0.01", "0.001", halted=True, **written)
    pair = exchange.pair(PAIR)
    assert (written_settings(pair), pair.halted, pair.taker_fee) == (written, True, Decimal("0.00075"))
    assert pair.max_quantity is None and "9007199" not in str(result)
    exchange.change_pair(PAIR, max_price="no limit", max_value="none", collar="none", taker_fee="0 %")
    assert written_settings(exchange.pair(PAIR)) == {}


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("taker_fee=0.1", "expected a percentage such as 0.1%"),
        ("taker_fee=101%", "a multiple of 0.0001% up to 100%"),
        ("collar=0.001%", "a multiple of 0.01%"),
        ("collar=0%", "to remove the limit, write none"),
        ("max_value=0 USDC", "to remove the limit, write none"),
        ("max_value=5 ETH", "is in USDC, not in 'ETH'"),
        ("max_price=1.001", "not a multiple of the tick"),
        ("max_prize=1", "unknown or repeated setting 'max_prize'"),
    ],
)
def test_an_invalid_setting_is_explained(text: str, problem: str) -> None:
    with pytest.raises(ValueError, match=problem):
        Exchange(accounts=True).change_pair(PAIR, **parse_settings([text]))


def redefined() -> Exchange:
    """Return a client that still has the tick 1 of a pair that now has 0.01."""
    exchange = Exchange(tick=1, lot=1)
    exchange.place("bid", PAIR, 1, 7)
    exchange.execute_many([HaltPair(PAIR, cancel=True), DelistPair(PAIR), DefinePair(PairSpec(PAIR, "0.01"))])
    return exchange


def test_an_order_with_an_outdated_tick_is_rejected_once() -> None:
    exchange = redefined()
    with pytest.raises(CommandRejected, match="now has tick"):
        exchange.place("ask", PAIR, 1, 30)
    exchange.place("ask", PAIR, 1, 30)
    assert [order.price for order in exchange.past_orders(PAIR)] == [7, 30]
    assert not redefined().place("ask", PAIR, 1, "30.25").rejected


def traded_in_two_revisions() -> Exchange:
    """Return a client that has only read the first revision. The order 5 is open in the second one."""
    exchange = Exchange(tick="0.05", lot=2, trader="bob")
    exchange.place("bid", PAIR, 4, "30.05")
    exchange.place("ask", PAIR, 4, "30.05")
    assert exchange.pair(PAIR).last_price
    orders = Order(5, PAIR, "ask", 1501, 9, "bob", revision=1), Order(6, PAIR, "bid", 1501, 1, "bob", revision=1)
    define = DefinePair(PairSpec(PAIR, "0.02", "0.5"))
    exchange.execute_many([HaltPair(PAIR), DelistPair(PAIR), define, *map(PlaceOrder, orders)])
    return exchange


@pytest.mark.parametrize(
    "read",
    [
        lambda exchange: exchange.recent_fills(PAIR),
        lambda exchange: exchange.trades(PAIR),
        lambda exchange: exchange.fills(start=(0, 0)).available(),
        lambda exchange: [event for event in exchange.events(start=(0, 0)).available() if isinstance(event, Fill)],
        lambda exchange: exchange.finished_orders()[::-2],
        lambda exchange: exchange.past_orders()[::3],
    ],
)
def test_each_record_keeps_the_values_of_its_own_revision(read: Callable[[Exchange], list[Any]]) -> None:
    exchange = traded_in_two_revisions()
    for _ in "outdated", "present":
        assert [(str(row.price), str(row.quantity)) for row in read(exchange)] == [("30.05", "4"), ("30.02", "0.5")]


def test_a_candle_sums_the_trades_of_two_revisions_exactly() -> None:
    [candle] = traded_in_two_revisions().candles(PAIR)
    figures = candle.open, candle.high, candle.low, candle.close, candle.quantity, candle.value, candle.taker_bid_value
    assert figures == tuple(map(Decimal, ("30.05", "30.05", "30.02", "30.02", "4.5", "135.21", "15.01")))


def test_a_client_with_the_steps_of_a_traded_pair_never_misreads_the_new_ones() -> None:
    assert traded_in_two_revisions().book(PAIR).asks == [(Decimal("30.02"), 4, 1)]
    assert traded_in_two_revisions().live_book(PAIR).next(1).asks == [(Decimal("30.02"), 4, 1)]
    assert traded_in_two_revisions().cancel(5).events[0].quantity == 4
    assert traded_in_two_revisions().cancel(5, 2).events[0].open == 2
    assert traded_in_two_revisions().change_pair(PAIR, max_price=50).events[0].max_price == 50
    with pytest.raises(CommandRejected, match="now has tick"):
        traded_in_two_revisions().place("bid", PAIR, 2, 30)


def test_simulated_traders_continue_in_a_pair_that_is_listed_again() -> None:
    exchange = Exchange()
    exchange.simulate(10)
    exchange.sleep(2)
    exchange.execute_many([HaltPair(PAIR, cancel=True), DelistPair(PAIR), DefinePair(PairSpec(PAIR, "0.02", "0.01"))])
    exchange.sleep(10)
    assert exchange.recent_fills()[-1].revision == 1


def test_reads_and_amends_use_the_present_tick() -> None:
    def with_order() -> Exchange:
        exchange = redefined()
        exchange.execute(PlaceOrder(Order(5, PAIR, "ask", 3000, 1, revision=1)))
        return exchange

    assert with_order().book(PAIR).asks[0].price == with_order().orders()[0].price == 30
    exchange = with_order()
    exchange.amend(5, price=31)
    assert exchange.query(FindOrder(5)).price == 3100
