"""Queries of the book and their results."""

import json
from dataclasses import asdict, replace
from itertools import count
from random import Random
from typing import Any

import pytest

from orderbook.book import (
    CancelAll,
    Fills,
    FindOrder,
    OrderCount,
    Orders,
    OrderState,
    Pairs,
    PairSpec,
    Side,
    TimeInForce,
    TopOfBook,
)
from orderbook.book.messages.queries import BookView, KeptFills, OrderScan, PairView
from support.book.market import PAIR, Market


@pytest.fixture
def market() -> Market:
    market = Market(PAIR, "BTC/USDC")
    market.buy(1, 10, at=300)
    market.buy(2, 5, at=300, trader="carol")
    market.buy(3, 7, at=299, tif="gtd", expires=50)
    market.buy(4, 7, at=100, pair="BTC/USDC")
    market.sell(5, 4, at=300)
    return market


def test_top_of_book(market: Market) -> None:
    assert market.machine.query(TopOfBook(PAIR)) == BookView(PAIR, [(300, 11, 2)], [])
    assert market.machine.query(TopOfBook(PAIR, 9)) == BookView(PAIR, [(300, 11, 2), (299, 7, 1)], [])
    assert market.machine.query(TopOfBook("NO/PAIR")) is None


@pytest.mark.parametrize("depth", [0, -1, 1.5, "1", True])
def test_a_depth_is_a_positive_integer(market: Market, depth: int) -> None:
    with pytest.raises(ValueError, match="depth"):
        market.machine.query(TopOfBook(PAIR, depth))


def test_orders(market: Market) -> None:
    one = OrderState(
        id=1, client_order_id="", pair=PAIR, side=Side.BID, type="limit", price=300, quantity=10, open=6, filled=4,
        value=1200, average_price=300, fee=0, status="open", reason=None, created_ms=0, updated_ms=0, trader="bob",
        time_in_force=TimeInForce.GTC, expires=None, post_only=False, self_trade="allow", display=None, funds=None,
        worst_price=None, trigger_price=None, take_profit=False, trailing_ticks=None, trailing_bps=None,
        activation_price=None,
        linked_order_id=None, client_list_id="", arrival=1,
    )  # fmt: skip
    three = replace(one, id=3, price=299, quantity=7, open=7, time_in_force=TimeInForce.GTD, expires=50, arrival=3)
    three = replace(three, filled=0, value=0, average_price=None)
    assert market.machine.query(FindOrder(1)) == one
    for other in (6, 0, -1, 2**70, "1", None):
        assert market.machine.query(FindOrder(other)) is None
    assert market.machine.query(Orders("bob", PAIR)) == [one, three]
    assert [order.id for order in market.machine.query(Orders("bob"))] == [1, 3, 4]
    assert market.machine.query(Orders("nobody")) == []
    assert market.machine.query(OrderCount()) == 4


def ids(market: Market, **terms: Any) -> list[int]:
    return [order.id for order in market.machine.query(Orders("bob", **terms))]


def place_of(market: Market, id: int) -> tuple[int, int]:
    return id, market.machine.query(FindOrder(id)).arrival


def test_orders_come_in_pages(market: Market) -> None:
    assert ids(market, limit=2) == [1, 3]
    assert ids(market, after=place_of(market, 1), limit=1) == [3]
    assert ids(market, after=place_of(market, 3)) == [4]
    assert ids(market, after=place_of(market, 4)) == []
    assert ids(market, pair=PAIR, after=place_of(market, 1)) == [3]
    assert ids(market, pair="BTC/USDC", limit=1) == [4]


def test_a_page_continues_at_its_cursor_even_if_that_order_changed(market: Market) -> None:
    third, first = place_of(market, 3), place_of(market, 1)
    market.amend(1, price=297)
    assert ids(market) == [3, 4, 1]
    assert ids(market, after=first) == [3, 4, 1], "the order lost its priority, so it is listed again"
    market.cancel(3)
    assert ids(market, after=third) == [4, 1]
    market.buy(3, 1, at=290)
    assert ids(market, after=third) == [4, 1, 3], "another order has the same id"
    assert ids(market, after=(2, 2)) == [4, 1, 3], "another trader's order"
    market.do(CancelAll("bob"))
    assert ids(market, after=first) == []


@pytest.mark.parametrize("limit", [0, -1, 1.5, "1", True])
def test_a_limit_is_a_positive_integer(market: Market, limit: Any) -> None:
    with pytest.raises(ValueError, match="limit"):
        ids(market, limit=limit)


@pytest.mark.parametrize("after", [(1,), (1, 0), (0, 1), (1, "2"), (1, True), (1, 2**53), (1, 2, 3)])
def test_a_cursor_is_an_id_and_an_arrival_number(market: Market, after: Any) -> None:
    with pytest.raises(ValueError, match="after"):
        ids(market, after=after)


def test_fills_of_all_pairs_come_in_their_sequence(market: Market) -> None:
    market.sell(6, 1, at=100, pair="BTC/USDC")
    market.sell(7, 1, at=300)
    fills = market.machine.query(Fills())
    assert [fill.ask_order_id for fill in fills] == [5, 6, 7]
    assert [fill.ask_order_id for fill in market.machine.query(Fills(since=fills[0].sequence))] == [6, 7]
    assert [fill.ask_order_id for fill in market.machine.query(Fills(PAIR))] == [5, 7]
    assert market.machine.query(Fills("NO/PAIR")) == []


def gap(market: Market, since: tuple[int, int] | None, pair: str | None = None) -> bool:
    answer: bool = market.machine.query(KeptFills(pair, since)).gap
    return answer


def test_dropped_fills_are_reported_as_a_gap() -> None:
    market = Market(PairSpec(PAIR, fills_kept=2), "BTC/USDC")
    market.buy(1, 10, at=300)
    market.buy(2, 10, at=300, pair="BTC/USDC")
    market.sell(3, 1, at=300, pair="BTC/USDC")
    sequences = []
    for id in range(10, 14):
        assert gap(market, (0, 0)) is (len(sequences) > 2)
        market.sell(id, 1, at=300)
        sequences.append(market.machine.query(Fills(PAIR))[-1].sequence)
    for pair in (None, PAIR):
        assert [gap(market, since, pair) for since in sequences] == [True, True, False, False]
        assert not gap(market, None, pair)
    assert not gap(market, (0, 0), "BTC/USDC")
    assert [event[3] for _, _, event in market.machine.query(KeptFills(PAIR, sequences[2])).fills] == [13]


@pytest.mark.parametrize(("newest_first", "expected"), [(False, [10]), (True, [13, 12])])
def test_fills_that_are_read_while_the_book_changes_are_consecutive(newest_first: bool, expected: list[int]) -> None:
    market = Market(PairSpec(PAIR, fills_kept=4))
    market.buy(1, 10, at=300)
    for id in range(9, 14):
        market.sell(id, 1, at=300)
    view = market.machine.query(KeptFills(PAIR, newest_first=newest_first))
    first = next(view.fills)
    market.sell(14, 1, at=300)
    market.sell(15, 1, at=300)
    assert ([event[3] for _, _, event in (first, *view.fills)], view.total) == (expected, 4)


@pytest.mark.parametrize("seed", range(20))
def test_a_scan_returns_the_orders_of_its_last_step(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orderbook.book.reads.lists.STEPS", 2)
    market, random = Market(PAIR, "BTC/USDC"), Random(seed)
    for id in range(1, 21):
        market.buy(id, 10, at=100 + id, pair=random.choice([PAIR, "BTC/USDC"]))
    after = random.choice([None, (3, market.find(3).arrival), (999, market.find(5).arrival)])
    query = Orders("bob", random.choice([None, PAIR]), random.choice([None, 4]), after)
    answer, ids = market.machine.query(OrderScan(query)), count(21)
    assert isinstance(answer, OrderScan)
    while isinstance(answer, OrderScan):
        match random.randrange(8):
            case 0:
                market.cancel(random.randint(1, 20))
            case 1:
                market.amend(random.randint(1, 20), price=random.randint(50, 99))
            case 2:
                market.cancel(random.randint(1, 20), 1)
            case 3:
                market.buy(next(ids), 10, at=100)
        answer = market.machine.query(answer)
    assert answer == market.machine.query(query)


def test_fills_of_one_entry_have_no_gap_between_them() -> None:
    market = Market(PairSpec(PAIR, fills_kept=2))
    for id in (1, 2, 3):
        market.buy(id, 1, at=300)
    market.sell(4, 3, at=300)
    (index, second), _ = [fill.sequence for fill in market.machine.query(Fills(PAIR))]
    assert [gap(market, (index, second - before)) for before in (2, 1, 0)] == [True, False, False]


def test_a_pair_that_keeps_no_fills_has_a_gap_from_its_first_one_on() -> None:
    market = Market(PairSpec(PAIR, fills_kept=0))
    market.buy(1, 1, at=300)
    assert not gap(market, (0, 0))
    market.sell(2, 1, at=300)
    assert gap(market, (0, 0))


def test_pairs(market: Market) -> None:
    assert market.machine.query(Pairs())[1] == PairView("BTC/USDC", "1", "1", 1000, 2**53 - 1, 1, 2**53 - 1, False)


def test_results_can_be_serialized_as_json(market: Market) -> None:
    for query in (TopOfBook(PAIR), Orders("bob"), Fills(), Pairs(), FindOrder(1)):
        json.dumps(market.machine.query(query), default=asdict)


@pytest.mark.parametrize("query", [None, "book", 5, (), object()])
def test_an_unknown_query_is_rejected(market: Market, query: object) -> None:
    with pytest.raises(ValueError, match="unknown query"):
        market.machine.query(query)


def test_statistics_count_by_pair_side_and_outcome(market: Market) -> None:
    market.cancel(1)
    market.tick(50)
    market.buy(1, 5, at=None)
    market.amend(2, quantity=4)
    first, second = market.machine.statistics().pairs
    bids = first.bids
    assert (bids.accepted, bids.filled, bids.cancelled, bids.expired, bids.amended, bids.rejected) == (3, 0, 1, 1, 1, 1)
    assert (bids.orders, bids.levels, bids.quantity, bids.best) == (1, 1, 4, 300)
    assert (first.asks.accepted, first.asks.filled, first.asks.best) == (1, 1, 0)
    assert (first.fills, first.traded, second.fills) == (1, 4, 0)
    assert sum(market.machine.statistics().rejected) == 1
