"""Simulated traders decide reproducibly, and make a market on a real book."""

from __future__ import annotations

import runpy
from itertools import pairwise
from statistics import median

import pytest

from orderbook import Exchange
from orderbook.addons.population.past import simulated_day
from orderbook.addons.population.run import terms_of
from orderbook.addons.population.traders import Decision, Population, Quote, Terms
from orderbook.book import DefinePair, EventKind, OrderCount, Pairs, PairSpec, TopOfBook
from orderbook.cli.run import sandbox
from orderbook.protocol.candles import DAY
from support.history.logs import START_MS, Log
from support.paths import ROOT

PAIR = "ETH/USDC"
TERMS = Terms(PAIR, 300_000, 200, 1, 10**9, 10**9)


def decisions(seed: int, quote: Quote) -> list[list[Decision]]:
    population = Population(seed, 20, TERMS)
    return [population.step(quote) for _ in range(50)]


def simulate(spec: PairSpec, size: int, steps: int) -> tuple[Log, list[Quote]]:
    log, quotes = Log(), []
    log.do(DefinePair(spec))
    [pair] = [pair for pair in log.book.query(Pairs()) if pair.pair == PAIR]
    population = Population(7, size, terms_of(pair))
    assert len({trader.name for trader in population.traders}) == size
    for _ in range(steps):
        top = log.book.query(TopOfBook(PAIR, 1))
        quotes.append(Quote(*(levels[0][0] if levels else None for levels in (top.bids, top.asks))))
        if commands := population.step(quotes[-1]):
            assert [event for event in log.do(*commands).events if event[0] == EventKind.REJECTED] == []
    return log, quotes


def test_decisions_depend_on_the_seed_and_the_market_data_only() -> None:
    quote = Quote(299_990, 300_010)
    assert decisions(7, quote) == decisions(7, quote) != decisions(8, quote)
    assert decisions(7, quote) != decisions(7, Quote(301_000, 301_020))


def test_the_market_is_liquid_and_its_price_moves() -> None:
    log, quotes = simulate(PairSpec(PAIR, "0.01", "0.001"), 50, 1500)
    fills = log.fills()
    prices = [fill["price"] for fill in fills]
    assert len(fills) > 500 and log.book.query(OrderCount()) < 400
    assert median(ask - bid for bid, ask in quotes[1:]) < 90  # three basis points
    assert 1.001 < max(prices) / min(prices) < 1.05
    assert all(abs(after / before - 1) < 0.005 for before, after in pairwise(prices))
    assert {fill["bid_trader"].split("-")[1] for fill in fills} == {"maker", "noise", "trend"}
    assert all(fill["bid_trader"] != fill["ask_trader"] for fill in fills)


def test_the_example_market_maker_earns_money_with_the_fees_of_the_sandbox() -> None:
    example = runpy.run_path(str(ROOT / "examples/market_maker.py"))
    exchange = Exchange(PAIR, accounts=True, trader=example["ME"])
    exchange.change_pair(PAIR, **dict(fee.split("=") for fee in sandbox.FEES.split(":")))
    exchange.simulate(sandbox.SIMULATED_TRADERS)
    example["fund"](exchange)
    example["make_market"](exchange, 300)
    change = {asset: balance.total - example["FUNDS"][asset] for asset, balance in exchange.balances().items()}
    assert change["USDC"] + change["ETH"] * exchange.pair(PAIR).last_price > 0


def test_the_simulated_day_ends_at_the_first_price_without_jumps() -> None:
    end_ms = START_MS + 12_345
    starts, candles = zip(*simulated_day("seed", 300_000, 200, end_ms), strict=True)
    assert starts[0] <= end_ms - DAY and starts[-1] == START_MS + 11_000 and list(starts) == sorted(set(starts))
    assert candles[-1].close == 300_000 and all(one.close == later.open for one, later in pairwise(candles))
    assert all(one.simulated and one.low * one.quantity <= one.value <= one.high * one.quantity for one in candles)
    assert 1.01 < max(one.high for one in candles) / min(one.low for one in candles) < 1.2


@pytest.mark.parametrize(
    "spec",
    [
        PairSpec(PAIR),
        PairSpec(PAIR, "0.00000001", "100"),
        PairSpec(PAIR, min_price=5, max_price=20, max_quantity=3),
        PairSpec(PAIR, "0.01", "0.001", max_value=1_000_000, reference_price=50_000, collar_bps=1000),
    ],
)
def test_the_fewest_traders_trade_within_the_limits_of_a_pair(spec: PairSpec) -> None:
    assert simulate(spec, 3, 400)[0].fills()
