"""A client for each simulated trader, so that the group sees traders and not an administrator.

The audit trail has each mass cancel and each deposit of an administrator. Simulated traders would add several records a
second. Only a group without authentication lets a client choose its name and role, so only there can this be used.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from decimal import Decimal
from itertools import groupby

from orderbook.addons.population.traders import Decision
from orderbook.book import CommandResult, PlaceOrder
from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol.tokens import unsigned

MAX_CLIENTS = 200  # each has a connection; a node accepts 1,000, and macOS allows a process 256 open files
WALLET = "sim-wallet"


class OwnClients:
    """Sends each command in the name of its trader, and deposits in the name of a wallet."""

    def __init__(self, nodes: Sequence[str], trust: ClientCredentials, timeout: float) -> None:
        self._nodes, self._trust, self._timeout = nodes, trust, timeout
        self._clients: dict[str, AsyncClient] = {}

    async def execute_many(self, commands: Sequence[Decision], /) -> list[CommandResult[int]]:
        """Execute the commands of all traders at the same time. Raises the first error, after all have ended."""
        sending = (self._client(name, "trader").execute_many(list(own)) for name, own in groupby(commands, _trader_of))
        results = []
        for answer in await asyncio.gather(*sending, return_exceptions=True):
            if isinstance(answer, BaseException):
                raise answer
            results += answer
        return results

    async def deposit(self, trader: str, amount: Decimal, asset: str, /) -> None:
        await self._client(WALLET, "wallet").deposit(trader, amount, asset)

    async def aclose(self) -> None:
        """Close all clients. This cancels their orders."""
        await asyncio.gather(*(client.close() for client in self._clients.values()))

    def _client(self, name: str, role: str) -> AsyncClient:
        if name not in self._clients:
            token = unsigned(name, role)
            credentials = self._trust.with_token(lambda: token, lambda: None)
            self._clients[name] = AsyncClient(
                self._nodes, credentials=credentials, timeout=self._timeout, cancel_on_disconnect=True
            )
        return self._clients[name]


def _trader_of(command: Decision) -> str:
    return command.order.trader if isinstance(command, PlaceOrder) else command.trader
