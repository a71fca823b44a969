"""The example wallet as a process, and traders who pay in, trade and withdraw. The bank's records are the truth."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from decimal import Decimal
from itertools import count, takewhile
from sqlite3 import Connection

import wallet as example
from orderbook import AsyncClient, GroupError
from orderbook.book import Fills
from support.process.processes import SECONDS, until
from support.wallet.sites import PAIR, Site, Sites

TRADERS = ("alice", "bob")
PRICE = 10
DECLINED = 10_001  # above the daily limit of the example, so the staff voids it

Action = Callable[[AsyncClient, int], Awaitable[None]]


class Market:
    """``ids`` counts the order ids and trade ids that groups have answered with."""

    def __init__(self, sites: Sites, database: Connection) -> None:
        self.ids = Counter[tuple[str, int]]()
        self.log_file = sites.root / "wallet.log"
        self._sites, self._database = sites, database
        self._bank = example.PlayBank(database)
        self._numbers = count()
        self._wallet: asyncio.subprocess.Process | None = None

    async def start_wallet(self) -> None:
        """Start the wallet with the addresses of all sites. One that is running is killed."""
        await self.kill_wallet()
        sites = self._sites
        nodes = ",".join(address for site in sites.added for address in site.addresses)
        variables = {"ORDERBOOK_NODES": nodes, "ORDERBOOK_TOKEN": sites.wallet_token, "ORDERBOOK_CA": str(sites.ca)}
        with self.log_file.open("a") as log:
            self._wallet = await asyncio.create_subprocess_exec(
                sys.executable, example.__file__, "run", cwd=sites.root, env=os.environ | variables, stderr=log
            )

    async def kill_wallet(self) -> None:
        if self._wallet is not None and self._wallet.returncode is None:
            self._wallet.kill()
            await self._wallet.wait()

    async def wallet_says(self, text: str) -> None:
        await until(lambda: text in self.log_file.read_text(), text)

    def receive(self, trader: str, amount: int, asset: str) -> str:
        """Let the bank receive a payment, and return its reference."""
        id = str(next(self._numbers))
        self._bank.add(example.Payment(id, time.time_ns() // 1_000_000, trader, str(amount), asset), "in")
        return f"bank:{id}"

    def payouts(self) -> list[str]:
        return [id for (id,) in self._database.execute("SELECT id FROM payments WHERE direction = 'out'")]

    async def more_payouts(self, number: int) -> None:
        wanted = len(self.payouts()) + number
        await until(lambda: len(self.payouts()) >= wanted, f"{wanted} payouts")

    async def pay_in(self, client: AsyncClient, number: int) -> None:
        self.receive(TRADERS[number % 2], 5, "USDC")

    async def trade(self, client: AsyncClient, number: int) -> None:
        for side, trader in zip(("ask", "bid"), TRADERS[:: -1 if number % 3 else 1], strict=True):
            key = str(next(self._numbers))
            result = await client.place(side, PAIR, 1, PRICE, trader=trader, key=key)
            self.ids.update([("order", result.order_id), *(("trade", fill.trade_id) for fill in result.fills)])

    async def withdraw(self, client: AsyncClient, number: int) -> None:
        await client.request_withdrawal(TRADERS[number % 2], 1 + number % 10 if number % 5 else DECLINED, "USDC")
        await self.review(client)

    async def review(self, client: AsyncClient) -> bool:
        """Void the payable requests that the wallet holds. Return whether any request is open."""
        requests = await client.withdrawals()
        with closing(example.open_database(str(self._sites.root / "wallet.sqlite"))) as journal:
            for request in requests:
                if request.payable and request.amount == DECLINED:
                    with suppress(ValueError):  # the wallet has just sent an earlier void
                        await example.Wallet(journal, self._bank).void(client, request.reference)
        return bool(requests)

    @asynccontextmanager
    async def load(self, site: Site, *actions: Action) -> AsyncIterator[None]:
        """Repeat each action against a site, also while it fails."""

        async def repeat(action: Action) -> None:
            async with AsyncClient(site.addresses, self._sites.token, ca=self._sites.ca, timeout=1) as client:
                for number in takewhile(lambda _: not ended.is_set(), count()):
                    with suppress(GroupError):
                        await action(client, number)
                    await asyncio.sleep(0.1)

        ended = asyncio.Event()
        repeating = asyncio.gather(*map(repeat, actions))
        try:
            yield
        finally:
            ended.set()
            await repeating

    async def until_idle(self, client: AsyncClient) -> None:
        """Wait until the wallet has credited all payments, and has decided all requests."""
        await self.wallet_says(f"deposit {self.receive('alice', 1, 'USDC')} ")
        async with asyncio.timeout(SECONDS):
            while await self.review(client):  # noqa: ASYNC110 - the group must be polled
                await asyncio.sleep(0.1)

    async def check_invariants(self, client: AsyncClient) -> None:
        """Compare the group that owns the money with the bank."""
        await self.until_idle(client)
        for reference in self.payouts():
            assert (await client.transfer(reference)).status == "settled"
        expected = Counter[tuple[str, str]]()
        rows = self._database.execute("SELECT trader, asset, amount, direction FROM payments").fetchall()
        for trader, asset, amount, direction in rows:
            expected[trader, asset] += Decimal(amount) * (1 if direction == "in" else -1)
        fills = await client.query(Fills(PAIR))
        assert 0 < len(fills) < 1000
        for fill in fills:
            for trader, bought in ((fill.bid_trader, fill.quantity), (fill.ask_trader, -fill.quantity)):
                expected.update({(trader, "ETH"): bought, (trader, "USDC"): -bought * fill.price})
        for (trader, asset), amount in expected.items():
            assert (await client.balances(trader=trader))[asset].total == amount, (trader, asset)
        assert await client.check_invariants() == []
        assert max(self.ids.values()) == 1


@asynccontextmanager
async def market_of(sites: Sites) -> AsyncIterator[Market]:
    """Start the wallet, and let the bank receive the first money of the traders."""
    with closing(example.open_database(str(sites.root / "bank.sqlite"))) as database:
        market = Market(sites, database)
        for trader in TRADERS:
            market.receive(trader, 100_000, "USDC")
            market.receive(trader, 1000, "ETH")
        try:
            await market.start_wallet()
            yield market
        finally:
            await market.kill_wallet()
            print(market.log_file.read_text()[-5000:])
