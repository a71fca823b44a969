"""Pairs are defined in one step, have distinct names in every API, and can be delisted."""

import pytest

from orderbook.book import (
    ChangePair,
    DefineAsset,
    DefinePair,
    DelistPair,
    FindOrder,
    FinishedOrders,
    HaltPair,
    OrderBook,
    Pairs,
    PairSpec,
    ResumePair,
)
from support.book.market import PAIR, Market, RestartingMarket

DELIST = (HaltPair(PAIR, cancel=True), DelistPair(PAIR))


def reason(events: list[str]) -> str:
    return events[0].removeprefix("rejected ").split()[1] if events[0].startswith("rejected") else "done"


def test_a_pair_that_is_defined_as_halted_trades_after_its_resume() -> None:
    market = Market(PairSpec(PAIR, halted=True))
    assert reason(market.buy(1, 1, 5)) == "pair_halted"
    market.do(ResumePair(PAIR), DefinePair(PairSpec(PAIR, halted=True)))
    assert reason(market.buy(1, 1, 5)) == "done"


@pytest.mark.parametrize("name", ["eth/usdc", "ETHU/SDC", "eth/BTC", "BTC/usdc", "btc/BTC"])
def test_names_that_some_api_would_confuse_are_rejected(name: str) -> None:
    market = Market(assets={})
    assert reason(market.do(DefinePair(PairSpec(name)))) == reason(market.do(DefineAsset("Eth"))) == "name_collides"


@pytest.mark.parametrize("name", ["./USDC", "ETH/..", "-x/USDC"])
def test_names_that_a_path_or_a_command_line_would_lose_are_rejected(name: str) -> None:
    assert reason(Market().do(DefinePair(PairSpec(name)))) == "invalid_pair"


def test_only_a_halted_pair_without_orders_and_stops_is_delisted() -> None:
    market = Market()
    assert reason(market.do(DelistPair(PAIR))) == "pair_in_use"
    for terms in ({}, {"trigger_price": 9}):
        market.do(ResumePair(PAIR))
        market.buy(1, 1, 5, **terms)
        market.do(HaltPair(PAIR))
        assert reason(market.do(DelistPair(PAIR))) == "pair_in_use"
        market.cancel(1)
    assert reason(market.do(DelistPair(PAIR))) == reason(market.do(DelistPair(PAIR))) == "done"


def test_a_delisted_pair_that_has_traded_keeps_its_name_and_its_past() -> None:
    market = RestartingMarket()
    market.trade(at=5)
    market.do(*DELIST)
    for command in (DefinePair(PairSpec(PAIR)), ResumePair(PAIR), ChangePair(PAIR, max_price=9)):
        assert reason(market.do(command)) == "pair_delisted"
    assert reason(market.buy(1, 1, 5)) == "pair_delisted"
    assert reason(market.do(DefinePair(PairSpec(PAIR.lower())))) == "name_collides"
    assert [order.id for order in market.machine.query(FinishedOrders("maker"))] == [998]
    assert [pair.delisted for pair in market.machine.query(Pairs())] == [True]


def test_an_order_in_the_ticks_of_an_earlier_definition_is_rejected() -> None:
    market = RestartingMarket()
    market.buy(1, 1, 5)
    market.do(*DELIST, DefinePair(PairSpec(PAIR, tick="0.01")))
    assert reason(market.buy(2, 1, 5)) == reason(market.buy(2, 1, 5, revision=2)) == "wrong_revision"
    assert reason(market.buy(2, 1, 500, revision=1)) == "done"
    market.cancel(2)
    assert [order.id for order in market.machine.query(FinishedOrders("bob"))] == [2]
    assert market.machine.query(FindOrder(1)) is None


def test_a_mistake_in_case_can_be_corrected() -> None:
    market = Market(PairSpec("eth/usdc", halted=True), assets={})
    market.do(DelistPair("eth/usdc"))
    assert reason(market.do(DefinePair(PairSpec(PAIR)))) == "done"
    assert reason(market.do(DefinePair(PairSpec("eth/BTC")))) == "name_collides"


def test_a_new_leader_does_not_bring_a_delisted_pair_back() -> None:
    market = Market()
    market.do(*DELIST)
    for body in OrderBook([PAIR]).initial_commands():
        market.entry(body, 1)
    assert [pair.delisted for pair in market.machine.query(Pairs())] == [True]
