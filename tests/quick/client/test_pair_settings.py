"""Limits and fees as people write them, and clients whose pair was defined again."""

from decimal import Decimal

import pytest

from orderbook import CommandRejected, Exchange
from orderbook.book import DefinePair, DelistPair, FindOrder, HaltPair, Order, PairSpec, PlaceOrder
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
    assert [order.price for order in exchange.past_orders(PAIR)] == [30]
    assert not redefined().place("ask", PAIR, 1, "30.25").rejected


def test_reads_and_amends_use_the_present_tick() -> None:
    def with_order() -> Exchange:
        exchange = redefined()
        exchange.execute(PlaceOrder(Order(5, PAIR, "ask", 3000, 1, revision=1)))
        return exchange

    assert with_order().book(PAIR).asks[0].price == with_order().orders()[0].price == 30
    exchange = with_order()
    exchange.amend(5, price=31)
    assert exchange.query(FindOrder(5)).price == 3100
