"""Runs simulated traders as a client of a group: it reads the book, sends their commands, and funds their accounts."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from decimal import Decimal

from orderbook.addons.population.traders import Population, Quote, Terms
from orderbook.book import PlaceOrder, RejectReason
from orderbook.client.api import ApiClient, Document
from orderbook.client.credentials import NotAuthorized
from orderbook.client.producer import OrderProducer
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable

FIRST_PRICE = 3000  # in the quote asset, for a pair without a trade or a reference price
TYPICAL_VALUE = 600  # of an order, in the quote asset
MIN_TICKS, MAX_TICKS, MIN_LOTS = 1000, 10_000_000, 5
FUNDED_ORDERS = 1000  # an account is filled up to this many typical orders
MAX_DEPOSIT = 1 << 52  # units; a thousand accounts stay below the limit of an asset's supply


def terms_of(pair: Document) -> Terms:
    """Choose a price and an order size that suit a pair of /v1/pairs."""
    tick, lot = Decimal(pair["tick"]), Decimal(pair["lot"])
    price = pair["last_price"] or pair["reference_price"] or min(max(int(FIRST_PRICE / tick), MIN_TICKS), MAX_TICKS)
    price = min(max(price, pair["min_price"]), pair["max_price"])
    largest = pair["max_quantity"]
    if max_value := int(pair["max_value"]):
        largest = min(largest, max(1, max_value // (2 * price * int(pair["quote_units"]))))
    quantity = min(max(int(TYPICAL_VALUE / (price * tick * lot)), MIN_LOTS), largest)
    return Terms(pair["pair"], price, quantity, pair["min_price"], pair["max_price"], largest)


class PopulationRun:
    """``size`` traders in each of ``pairs``, the documents of /v1/pairs. ``warn`` is called once for each problem."""

    def __init__(
        self,
        api: ApiClient,
        orders: OrderProducer,
        pairs: Sequence[Document],
        seed: int,
        size: int,
        warn: Callable[[str], None],
    ) -> None:
        self.accepted = 0
        self.fills = 0
        self.problems: Counter[str] = Counter()
        self._api = api
        self._orders = orders
        self._warn = warn
        self._populations = [Population(seed, size, terms_of(pair)) for pair in pairs]
        self._funds: Counter[str] = Counter()
        for pair in pairs:
            terms, (base, quote) = terms_of(pair), pair["pair"].split("/")
            self._funds[base] += FUNDED_ORDERS * terms.quantity * int(pair["base_units"])
            self._funds[quote] += FUNDED_ORDERS * terms.quantity * terms.price * int(pair["quote_units"])

    async def open_accounts(self, guests: Sequence[str]) -> None:
        """Fund the simulated traders, and the ``guests`` that never had a transfer. Raises GroupError."""
        for guest in guests:
            if (await self._api.balances(guest))["next_transfer"] == 1:
                await self._fund(guest)
        for trader in self._populations[0].traders:
            await self._fund(trader.name)

    async def step(self) -> None:
        """Let each trader decide once. A step is skipped while the group is unavailable. Raises other GroupErrors."""
        try:
            for population in self._populations:
                await self._step(population)
        except Unavailable as error:
            self._note("unavailable", f"skipping steps while the group is unavailable: {error}")
        except OutcomeUnknown as error:
            self._note("outcome_unknown", f"continuing after a step with an unknown outcome: {error}")

    async def _step(self, population: Population) -> None:
        book = await self._api.book(population.terms.pair, 1, consistency="weak")
        quote = Quote(*(levels[0][0] if levels else None for levels in (book["bids"], book["asks"])))
        commands = list(population.step(quote))
        outcomes = await asyncio.gather(*map(self._orders.execute, commands))
        short_of_funds = set()
        for command, outcome in zip(commands, outcomes, strict=True):
            is_order = isinstance(command, PlaceOrder)
            if outcome.rejected is None:
                self.accepted += is_order
                self.fills += len(outcome.fills)
            elif outcome.rejected.reason is RejectReason.NOT_OWNER:
                raise NotAuthorized("simulated traders need a token with the role admin")
            else:
                reason = outcome.rejected.reason.value
                self._note(reason, f"{population.terms.pair} rejects commands: {reason}")
                if outcome.rejected.reason is RejectReason.INSUFFICIENT_FUNDS:
                    short_of_funds.add(outcome.rejected.trader)
        for trader in sorted(short_of_funds):
            await self._fund(trader)

    async def _fund(self, trader: str) -> None:
        """Fill up each balance that has fallen below half."""
        account = await self._api.balances(trader)
        owned = {balance["asset"]: int(balance["free"]) + int(balance["held"]) for balance in account["balances"]}
        number = account["next_transfer"]
        for asset, wanted in self._funds.items():
            missing = min(wanted, MAX_DEPOSIT) - owned.get(asset, 0)
            if missing > owned.get(asset, 0):
                await self._api.deposit(trader, asset, missing, number)
                number += 1

    def _note(self, problem: str, message: str) -> None:
        self.problems[problem] += 1
        if self.problems[problem] == 1:
            self._warn(message)
