"""Pairs are defined in one step, have distinct names in every API, and can be delisted and listed again."""

from dataclasses import replace
from typing import Any

import pytest

from orderbook.book import (
    AmendOrder,
    CancelOrder,
    ChangePair,
    DefineAsset,
    DefinePair,
    DelistPair,
    Deposit,
    Fills,
    FindOrder,
    FinishedOrders,
    HaltPair,
    OrderBook,
    Pairs,
    PairSpec,
    ResumePair,
    TopOfBook,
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
    for command in (DefinePair(PairSpec(PAIR, revision=0)), ResumePair(PAIR), ChangePair(PAIR, max_price=9)):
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
    assert [(order.id, order.revision) for order in market.machine.query(FinishedOrders("bob"))] == [(2, 1), (1, 0)]
    assert market.machine.query(FindOrder(1)).revision == 0


def listed_again() -> Market:
    """Return a market that has traded once in each of two revisions, and has the open order 1."""
    market = RestartingMarket(assets={})
    market.do(*(Deposit(name + asset, 1, name, asset, 10**12) for name in ("bob", "sam") for asset in ("ETH", "USDC")))
    market.buy(1, 1, 5)
    market.sell(2, 1, 5, trader="sam")
    market.do(*DELIST, DefinePair(PairSpec(PAIR, "0.01", "0.1")))
    market.buy(1, 9, 600, revision=1)
    market.sell(2, 2, 600, trader="sam", revision=1)
    return market


@pytest.mark.parametrize(
    "command",
    [AmendOrder(1, 6), AmendOrder(1, quantity=5), CancelOrder(1, 1), CancelOrder(1, 99), ChangePair(PAIR, max_price=9)],
)
def test_each_command_in_ticks_or_lots_must_name_the_present_revision(command: Any) -> None:
    market = listed_again()
    assert reason(market.do(command)) == reason(market.do(replace(command, revision=2))) == "wrong_revision"
    assert reason(market.do(replace(command, revision=1))) == "done"


def test_a_whole_order_is_cancelled_without_a_revision() -> None:
    assert reason(listed_again().do(CancelOrder(1))) == "done"


def test_a_pair_that_is_listed_again_keeps_its_fills_and_continues_their_ids() -> None:
    machine = listed_again().machine
    for query in Fills(PAIR), Fills():
        assert [(fill.trade_id, fill.price, fill.revision) for fill in machine.query(query)] == [(1, 5, 0), (2, 600, 1)]
    [pair] = machine.query(Pairs())
    assert pair.all_steps() == [("1", "1", 10**8, 10**8, 0), ("0.01", "0.1", 10**7, 10**5, 1)]
    assert machine.query(TopOfBook(PAIR)).revision == 1


def test_a_name_that_has_traded_in_an_earlier_revision_is_never_free() -> None:
    market = RestartingMarket()
    market.trade(at=5)
    market.do(*DELIST, DefinePair(PairSpec(PAIR)), *DELIST, DefinePair(PairSpec(PAIR)), *DELIST)
    assert reason(market.do(DefinePair(PairSpec(PAIR.lower())))) == "name_collides"


def test_a_definition_that_names_its_revision_lists_a_pair_only_once() -> None:
    market, definition = Market(), DefinePair(PairSpec(PAIR, "2", revision=3))
    assert reason(market.do(definition)) == "pair_exists"
    market.do(*DELIST)
    assert reason(market.do(definition)) == reason(market.do(definition)) == "done"
    market.do(*DELIST)
    assert reason(market.do(definition)) == "pair_delisted"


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
