"""The search for matches is bounded, skips expired orders, and respects the price band."""

from __future__ import annotations

from collections import Counter

import pytest

from orderbook.book import ChangePair, PlaceOrder, Side
from orderbook.book.messages.constants import (
    EXPIRIES_PER_BATCH,
    MATCHES_PER_BATCH,
    SEARCH_STEPS_PER_BATCH,
    SEARCH_STEPS_PER_LEVEL,
)
from support.book.market import PAIR, Market, order

MANY = 4096  # commands in a batch


def sell_each(market: Market, count: int, prices: range, **terms: object) -> None:
    """Place ``count`` asks of one lot, distributed over the prices."""
    placed = [PlaceOrder(order(None, Side.ASK, 1, prices[i % len(prices)], "alice", **terms)) for i in range(count)]
    for at in range(0, count, MANY):
        market.do(*placed[at : at + MANY])


@pytest.mark.parametrize(
    ("orders", "levels", "terms", "steps"),
    [
        pytest.param(25, 25, {}, 25 * SEARCH_STEPS_PER_LEVEL, id="level by level"),
        pytest.param(
            500,
            1,
            {"self_trade": "cancel_oldest"},
            500 + SEARCH_STEPS_PER_LEVEL,
            id="order by order, because of self-trades",
        ),
    ],
)
def test_rejected_orders_cannot_search_the_whole_book_repeatedly(
    orders: int, levels: int, terms: dict[str, int], steps: int
) -> None:
    market = Market()
    sell_each(market, orders, range(100, 100 + levels))
    market.buy(None, 1, at=1, trader="bob")
    unfillable = PlaceOrder(order(None, Side.BID, orders + 1, 1_000, "bob", tif="fok", **terms))
    reported = Counter(market.do(*[unfillable] * MANY))
    done = reported["rejected 0 would_not_fill"]
    assert SEARCH_STEPS_PER_BATCH // steps <= done <= SEARCH_STEPS_PER_BATCH // steps + 1
    assert reported["rejected 0 search_limit_exceeded"] == MANY - done > 0
    assert market.do(unfillable) == ["rejected 0 would_not_fill"], "the next entry has a new budget"


def test_a_fill_or_kill_order_that_needs_more_than_an_entry_matches_is_rejected() -> None:
    market = Market()
    sell_each(market, MATCHES_PER_BATCH + 1, range(100, 103))
    assert market.buy(8, MATCHES_PER_BATCH + 1, at=102, tif="fok") == ["rejected 8 search_limit_exceeded"]
    assert market.buy(8, MATCHES_PER_BATCH + 1, at=102, tif="fok", self_trade="cancel_oldest") == [
        "rejected 8 search_limit_exceeded"
    ]
    assert market.buy(8, MATCHES_PER_BATCH + 2, at=102, tif="fok") == ["rejected 8 would_not_fill"]
    assert len(market.buy(8, MATCHES_PER_BATCH, at=102, tif="fok")) == MATCHES_PER_BATCH + 1


def test_an_order_that_is_due_is_gone_for_every_command() -> None:
    market = Market()
    sell_each(market, EXPIRIES_PER_BATCH, range(300, 301), tif="gtd", expires=1_000)
    for id in (7, 8, 9):
        market.sell(id, 5, at=300, tif="gtd", expires=1_000)
    market.context.now_ms = 1_000
    assert market.sell(7, 6, at=400)[EXPIRIES_PER_BATCH:] == ["expired 7 5", "accepted 7 rests 6"]


@pytest.mark.parametrize("command", ["cancel", "amend"])
def test_an_order_that_is_due_can_not_be_changed(command: str) -> None:
    market = Market()
    sell_each(market, EXPIRIES_PER_BATCH, range(300, 301), tif="gtd", expires=1_000)
    market.sell(7, 5, at=300, tif="gtd", expires=1_000)
    market.context.now_ms = 1_000
    reported = market.cancel(7) if command == "cancel" else market.amend(7, quantity=4)
    assert reported[EXPIRIES_PER_BATCH:] == ["expired 7 5", "rejected 7 unknown_order"]


def test_new_orders_do_not_trade_outside_of_the_price_band() -> None:
    market = Market()
    market.sell(1, 1, at=500)
    market.sell(2, 1, at=100)
    market.buy(3, 1, at=50)
    market.do(ChangePair(PAIR, min_price=90, max_price=110))
    assert market.amend(1, quantity=1_000) == ["rejected 1 price_out_of_band"]
    assert market.buy(4, 9, at=None, kind="market") == [
        "accepted 4 rests 0",
        "fill 4x2 1@100",
        "cancelled 4 8 market_remainder",
    ]
    assert market.sell(5, 9, at=None, kind="market") == ["accepted 5 rests 0", "cancelled 5 9 market_remainder"]
    assert market.buy(6, 1, at=None, kind="market", tif="fok") == ["rejected 6 would_not_fill"]
    assert market.cancel(1) == ["cancelled 1 1 requested"]


def test_a_rejection_belongs_to_the_sender() -> None:
    """Otherwise any trader could insert events into the private feed of another."""
    market = Market()
    market.buy(77, 5, at=300, trader="bob")
    market.as_trader("mallory")
    body = market.machine.encode([PlaceOrder(order(77, Side.BID, 1, 300, "bob"))])
    (event,) = market.entry(body, 1)
    assert event[4] == "mallory"
