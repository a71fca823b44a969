"""Runs simulated traders as a client: it reads the book, sends their commands, and funds their accounts."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal
from typing import Protocol, Self

from orderbook.addons.population.traders import (
    MAX_TRADERS,
    MIN_TRADERS,
    USUAL,
    Conditions,
    Decision,
    Population,
    Quote,
    Terms,
)
from orderbook.book import Accepted, Assets, Balances, CommandResult, Pairs, RejectReason, TopOfBook
from orderbook.book.messages.queries import PairView
from orderbook.client.errors import CommandRejected, OutcomeUnknown, Unavailable
from orderbook.client.trading import AsyncTrading

FIRST_PRICE = 3000  # in the quote asset, for a pair without a trade or a reference price
TYPICAL_VALUE = 600  # of an order, in the quote asset
MIN_TICKS, MAX_TICKS, MIN_LOTS = 1000, 10_000_000, 5
FUNDED_ORDERS = 10_000  # an account is filled up to this many typical orders
MAX_DEPOSIT = 1 << 52  # units; a thousand accounts stay below the limit of an asset's supply


def terms_of(pair: PairView) -> Terms:
    """Choose a price and an order size that suit a pair."""
    tick, lot = Decimal(pair.tick), Decimal(pair.lot)
    price = pair.reference_price or pair.last_price or min(max(int(FIRST_PRICE / tick), MIN_TICKS), MAX_TICKS)
    price = min(max(price, pair.min_price), pair.max_price)
    largest = pair.max_quantity
    if pair.max_value:
        largest = min(largest, max(1, pair.max_value // (2 * price * pair.quote_units)))
    least = max(pair.min_quantity, 2 * pair.min_value // (price * pair.quote_units) + 1)
    quantity = min(max(int(TYPICAL_VALUE / (price * tick * lot)), MIN_LOTS, least), largest)
    return Terms(pair.pair, price, quantity, pair.min_price, pair.max_price, largest, least, pair.revision)


class Sender(Protocol):
    """Sends the changes of a run: the client of an ``Exchange``, ``OwnClients`` or ``SharedAccount``."""

    async def execute_many(self, commands: Sequence[Decision], /) -> list[CommandResult[int]]: ...

    @property
    def deposit(self) -> Callable[[str, Decimal, str], Awaitable[object]] | None:
        """The function that credits a trader with an amount of an asset. None leaves the funds to the user."""


class PopulationRun:
    """``size`` traders in each of ``pairs``. ``warn`` is called once for each kind of problem.

    The methods get the client for reads and the sender as arguments, so that a run can be copied.
    """

    def __init__(
        self, pairs: Sequence[PairView], seed: int, size: int, warn: Callable[[str], None], conditions: Conditions
    ) -> None:
        self.pairs = [pair.pair for pair in pairs]
        self.accepted = 0
        self.fills = 0
        self.problems: Counter[str] = Counter()
        self._warn, self._seed, self._size, self._conditions = warn, seed, size, conditions
        self._populations = [Population(seed, size, terms_of(pair), conditions) for pair in pairs]
        self._decimals: dict[str, int] = {}  # by asset
        self._funds: Counter[str] = Counter()
        for pair in pairs:
            terms, (base, quote) = terms_of(pair), pair.pair.split("/")
            self._funds[base] += FUNDED_ORDERS * terms.quantity * pair.base_units
            self._funds[quote] += FUNDED_ORDERS * terms.quantity * terms.price * pair.quote_units

    @classmethod
    async def start(
        cls,
        client: AsyncTrading,
        sender: Sender,
        pairs: Sequence[str],
        seed: int,
        size: int,
        warn: Callable[[str], None],
        conditions: Conditions = USUAL,
    ) -> Self:
        """Create a run in ``pairs``, or in all. With accounts, fund its traders.

        Raises ValueError if a pair is unknown or there is none, and GroupError.
        """
        if not MIN_TRADERS <= size <= MAX_TRADERS:
            raise ValueError(f"the number of simulated traders must be {MIN_TRADERS} to {MAX_TRADERS}, not {size}")
        names = [(await client.pair(name)).name for name in pairs]
        chosen = [view for view in await client.query(Pairs()) if view.pair in names or not (names or view.delisted)]
        if not chosen:
            raise ValueError("simulated traders need a pair, and none is defined")
        run = cls(chosen, seed, size, warn, conditions)
        if sender.deposit is not None and (assets := await client.query(Assets())) is not None:
            run._decimals = {asset.asset: asset.decimals for asset in assets}
            for trader in run._populations[0].traders:
                await run._fund(client, sender, trader.name)
        return run

    async def step(self, client: AsyncTrading, sender: Sender) -> None:
        """Let each trader decide once. A step is skipped while the group is unavailable. Raises other GroupErrors."""
        try:
            for population in self._populations:
                await self._step(client, sender, population)
        except Unavailable as error:
            self._note("unavailable", f"skipping steps while the group is unavailable: {error}")
        except OutcomeUnknown as error:
            self._note("outcome_unknown", f"continuing after a step with an unknown outcome: {error}")

    async def _step(self, client: AsyncTrading, sender: Sender, population: Population) -> None:
        top = await client.query(TopOfBook(population.terms.pair), consistency="weak")
        if top is None:  # this node has not applied the definition of the pair yet
            return
        if top.revision > population.terms.revision:  # the pair was listed again, perhaps with other steps
            [view] = (view for view in await client.query(Pairs()) if view.pair == top.pair)
            population = Population(self._seed, self._size, terms_of(view), self._conditions)
            self._populations[self.pairs.index(top.pair)] = population
            return
        commands = population.step(Quote(*(levels[0][0] if levels else None for levels in (top.bids, top.asks))))
        short_of_funds = set()
        for result in await sender.execute_many(commands):
            if (rejected := result.rejected) is None:
                self.accepted += any(isinstance(event, Accepted) for event in result.events)
                self.fills += len(result.fills)
            else:
                self._note(rejected.reason, f"{population.terms.pair} rejects commands: {rejected.reason}")
                if rejected.reason is RejectReason.INSUFFICIENT_FUNDS:
                    short_of_funds.add(rejected.trader)
        for trader in sorted(short_of_funds):
            await self._fund(client, sender, trader)

    async def _fund(self, client: AsyncTrading, sender: Sender, trader: str) -> None:
        """Fill up each balance that has fallen below half."""
        if sender.deposit is None:
            return
        account = await client.query(Balances(trader))
        owned = {balance.asset: balance.free + balance.held for balance in account.balances}
        for asset, wanted in self._funds.items():
            missing = min(wanted, MAX_DEPOSIT) - owned.get(asset, 0)
            if missing > owned.get(asset, 0):
                try:
                    await sender.deposit(trader, Decimal(f"{missing}E-{self._decimals[asset]}"), asset)
                except CommandRejected as rejected:
                    self._note("deposit", f"a deposit for {trader} was rejected: {rejected}")
                    return

    def _note(self, problem: str, message: str) -> None:
        self.problems[problem] += 1
        if self.problems[problem] == 1:
            self._warn(message)
