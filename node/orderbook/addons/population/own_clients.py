"""A client for each simulated trader, so that the group sees traders and not an administrator.

The audit trail has each order that an administrator sends, so simulated traders would fill it. They
get their tokens in the same way as the traders of a gateway.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from itertools import groupby

from orderbook.addons.gateway.access import Issuer, credentials_of
from orderbook.addons.population.traders import Decision
from orderbook.book import CommandResult, PlaceOrder
from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol.tokens import unsigned

MAX_CLIENTS = 200  # each has a connection; a node accepts 1,000, and macOS allows a process 256 open files
WALLET = "sim-wallet"


class OwnClients:
    """Sends each command in the name of its trader.

    A group with tokens needs an ``issuer``, which signs only for traders, so ``admin`` makes the deposits there. In
    other groups, a wallet makes them.
    """

    def __init__(self, admin: AsyncClient, trust: ClientCredentials, issuer: Issuer | None, timeout: float) -> None:
        self._admin, self._trust, self._issuer, self._timeout = admin, trust, issuer, timeout
        self._clients: dict[str, AsyncClient] = {}

    async def execute_many(self, commands: Sequence[Decision], /) -> list[CommandResult[int]]:
        """Execute the commands of all traders at the same time. Raises the first error, after all have ended."""
        sending = (self._client(name).execute_many(list(own)) for name, own in groupby(commands, _trader_of))
        results = []
        for answer in await asyncio.gather(*sending, return_exceptions=True):
            if isinstance(answer, BaseException):
                raise answer
            results += answer
        return results

    async def deposit(self, trader: str, amount: Decimal, asset: str, /) -> None:
        await (self._admin if self._issuer else self._client(WALLET)).deposit(trader, amount, asset)

    async def aclose(self) -> None:
        """Close all clients. This cancels their orders."""
        await asyncio.gather(*(client.close() for client in self._clients.values()))

    def _client(self, name: str) -> AsyncClient:
        if name not in self._clients:
            if name == WALLET:
                credentials = self._trust.with_token(partial(unsigned, WALLET, "wallet"), lambda: None)
            else:
                credentials = credentials_of(name, self._trust, self._issuer)
            self._clients[name] = AsyncClient(
                self._admin.nodes,
                credentials=credentials,
                timeout=self._timeout,
                cancel_on_disconnect=True,
                use_proxy=False,
            )
        return self._clients[name]


def _trader_of(command: Decision) -> str:
    return command.order.trader if isinstance(command, PlaceOrder) else command.trader
