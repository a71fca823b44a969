"""The decisions of simulated traders in one pair. The same seed and the same quotes give the same commands.

Time is counted in steps. A fair price follows a random walk with changing volatility and rare jumps. It also
moves towards the middle of the book, so large orders of real clients have a lasting effect.

==============  ================================================================================================
market maker    quotes several levels on both sides of the fair price, and wider while the volatility is high
noise trader    buys or sells at random, more often while the volatility is high; sizes are log-normal
trend follower  trades when a fast moving average of the price crosses a slow one
==============  ================================================================================================

Distances are in *points*: a basis point of the price, but at least a tick.

A client's market maker should be able to earn money here. So the spread is wider than the usual move of a second, and
noise traders follow the fair price only a little, because their trades would otherwise hit mostly outdated quotes.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil, exp, floor, tanh
from random import Random
from typing import Any, NamedTuple

from orderbook.book import CancelAll, Order, PlaceOrder, Side
from orderbook.book.messages.enums import SelfTrade, TimeInForce

MIN_TRADERS = 3  # one of each kind
MAX_TRADERS = 1000
TRADERS_PER_MAKER = 12
QUOTES = {2: 2, 3.5: 4, 6: 8, 10: 16, 18: 30, 40: 60, 100: 120}  # of a market maker; points: typical orders
SLIPPAGE_POINTS = 10  # takers accept prices up to this distance

Decision = PlaceOrder | CancelAll


class Terms(NamedTuple):
    """A pair with its first price, the quantity of a typical order, and its limits, in ticks and lots."""

    pair: str
    price: int
    quantity: int
    min_price: int
    max_price: int
    max_quantity: int
    min_quantity: int = 1
    revision: int = 0


class Conditions(NamedTuple):
    """Factors for the moves of the fair price, and for the distances of all orders from it."""

    volatility: float = 1.0
    spread: float = 1.0


USUAL = Conditions()


class Quote(NamedTuple):
    """The best prices of the book. None stands for an empty side."""

    bid: int | None
    ask: int | None


class Market:
    """What all traders of a pair observe. ``volatility`` is 1 on average."""

    def __init__(self, random: Random, terms: Terms, conditions: Conditions) -> None:
        self.random = random
        self.fair = self.middle = float(terms.price)
        self.volatility = 1.0
        self._terms, self._conditions = terms, conditions

    @property
    def point(self) -> float:
        return max(1.0, self.fair / 10_000)

    def advance(self, quote: Quote) -> None:
        random, terms = self.random, self._terms
        self.middle = self.fair if quote.bid is None or quote.ask is None else (quote.bid + quote.ask) / 2
        self.volatility = self.volatility**0.997 * exp(random.gauss(0, 0.035))
        news = random.gauss(0, 6 if random.random() < 0.002 else 0.5) * self.volatility * self._conditions.volatility
        impact = 2 * tanh((self.middle - self.fair) / self.point / 40)  # bounded, since the book may be nearly empty
        reversion = (terms.price - self.fair) / 200_000
        self.fair = min(max(self.fair + (news + impact) * self.point + reversion, terms.min_price), terms.max_price)

    def order(self, trader: str, side: Side, points: float, size: float, time_in_force: TimeInForce) -> PlaceOrder:
        """Return an order that is ``points`` less aggressive than the fair price, of about ``size`` typical orders."""
        terms, distance = self._terms, points * self.point * self._conditions.spread
        price = floor(self.fair - distance) if side is Side.BID else ceil(self.fair + distance)
        price = min(max(price, terms.min_price), terms.max_price)
        quantity = ceil(terms.quantity * size * self.random.lognormvariate(0, 0.8))
        quantity = min(max(quantity, terms.min_quantity), terms.max_quantity)
        rest: dict[str, Any] = {"self_trade": SelfTrade.CANCEL_OLDEST, "revision": terms.revision}
        return PlaceOrder(Order(None, terms.pair, side, price, quantity, trader, time_in_force=time_in_force, **rest))

    def cancel_all(self, trader: str) -> CancelAll:
        return CancelAll(trader, self._terms.pair)


class MarketMaker:
    def __init__(self, name: str) -> None:
        self.name = name
        self._quoted_at: float | None = None

    def decide(self, market: Market) -> Iterator[Decision]:
        if self._quoted_at is not None:
            moved_points = abs(market.fair - self._quoted_at) / market.point
            if market.random.random() > 0.02 + 0.04 * moved_points:
                return
        self._quoted_at = market.fair
        yield market.cancel_all(self.name)
        for points, size in QUOTES.items():
            for side in Side:
                distance = points * market.random.uniform(0.7, 1.3) * (1 + market.volatility) / 2
                yield market.order(self.name, side, distance, size, TimeInForce.GTC)


class NoiseTrader:
    def __init__(self, name: str) -> None:
        self.name = name

    def decide(self, market: Market) -> Iterator[Decision]:
        random = market.random
        if random.random() > 0.02 * market.volatility:
            return
        optimism = tanh((market.fair - market.middle) / market.point)
        side = Side.BID if random.random() < 0.5 + 0.1 * optimism else Side.ASK
        if random.random() < 0.6:
            yield market.order(self.name, side, -SLIPPAGE_POINTS, 1, TimeInForce.IOC)
            return
        if random.random() < 0.25:  # bounds its open orders
            yield market.cancel_all(self.name)
        yield market.order(self.name, side, random.lognormvariate(2.5, 1.2), 2, TimeInForce.GTC)


class TrendFollower:
    def __init__(self, name: str, price: float) -> None:
        self.name = name
        self._fast = self._slow = price
        self._side: Side | None = None

    def decide(self, market: Market) -> Iterator[Decision]:
        self._fast += (market.middle - self._fast) / 20
        self._slow += (market.middle - self._slow) / 150
        side = Side.BID if self._fast > self._slow else Side.ASK
        if side is not self._side and abs(self._fast - self._slow) > market.point:
            self._side = side
            yield market.order(self.name, side, -SLIPPAGE_POINTS, 10, TimeInForce.IOC)


class Population:
    """``size`` traders in a pair, at least ``MIN_TRADERS``. They have the same names in all pairs."""

    def __init__(self, seed: int, size: int, terms: Terms, conditions: Conditions = USUAL) -> None:
        makers = max(1, size // TRADERS_PER_MAKER)
        self.terms = terms
        self.traders: list[MarketMaker | NoiseTrader | TrendFollower] = [
            *(MarketMaker(f"sim-maker-{number}") for number in range(1, makers + 1)),
            *(NoiseTrader(f"sim-noise-{number}") for number in range(1, size - makers)),
            TrendFollower("sim-trend", terms.price),
        ]
        self._market = Market(Random(f"{seed} {terms.pair}"), terms, conditions)

    def step(self, quote: Quote) -> list[Decision]:
        self._market.advance(quote)
        return [decision for trader in self.traders for decision in trader.decide(self._market)]
