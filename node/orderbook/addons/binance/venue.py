"""The gateway's access to the group: as an observer for market data, and with a trader's own token for all else."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import aiohttp

from orderbook.addons.binance.symbols import Symbols
from orderbook.client.api import ApiClient
from orderbook.client.credentials import ClientCredentials
from orderbook.client.feed import Feed, open_feed
from orderbook.client.history import HistoryClient
from orderbook.client.websockets import WebSocketFeedSource
from orderbook.protocol import tokens
from orderbook.protocol.market_data import ResumeToken
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError

OBSERVER = "@gateway"
TOKEN_SECONDS = 600
# Together below the 10 s after which most clients give up, so that they receive the reason of a failure.
PATIENCE_SECONDS = 6.0
ATTEMPT_SECONDS = 3.0
logger = logging.getLogger("orderbook.gateway")


class UnsuitableGroup(Exception):
    """The gateway cannot work with this group. The message says what to change."""


class Issuer:
    """Creates tokens, and renews them after half of their lifetime. Call ``load`` first."""

    def __init__(self, runtime: Runtime, audience: str) -> None:
        self._runtime = runtime
        self._audience = audience
        self._issued: dict[str | None, tuple[str, float]] = {}

    def load(self, pem: str) -> None:
        """Use another signing key. Raises ValueError."""
        self._key = tokens.read_private_key(pem)
        self._issued.clear()

    def token(self, trader: str | None) -> str:
        now = self._runtime.wall_ms() / 1000
        if trader not in self._issued or not 0 <= now - self._issued[trader][1] < TOKEN_SECONDS / 2:
            subject, role = (trader, "trader") if trader else (OBSERVER, "observer")
            self._issued[trader] = tokens.mint(self._key, subject, role, self._audience, TOKEN_SECONDS, now), now
        return self._issued[trader][0]


class Venue:
    """Clients of the group for each trader; the trader None is the observer.

    Without an ``issuer``, the group has no authentication and every client is an admin. Requests therefore always name
    their trader.
    """

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        nodes: Sequence[str],
        trust: ClientCredentials,
        issuer: Issuer | None,
        patience: float,
    ) -> None:
        self.runtime = runtime
        self.patience = patience
        self.symbols = Symbols([], {})
        self._loading = asyncio.Lock()
        self._http = http
        self._nodes = nodes
        self._trust = trust
        self._issuer = issuer
        self._apis: dict[str | None, ApiClient] = {}

    def api(self, trader: str | None = None) -> ApiClient:
        if trader not in self._apis:
            self._apis[trader] = ApiClient(
                self.runtime,
                self._http,
                self._shuffled_nodes(),
                self._credentials(trader),
                attempt_timeout=ATTEMPT_SECONDS,
                patience=self.patience,
            )
        return self._apis[trader]

    def history(self, trader: str | None = None) -> HistoryClient:
        return HistoryClient(self.api(trader))

    @asynccontextmanager
    async def feed(
        self, item_type: type[Any], trader: str | None = None, start: ResumeToken | None = None
    ) -> AsyncIterator[Feed[Any]]:
        source = WebSocketFeedSource(self._http, self._shuffled_nodes(), self._credentials(trader))
        feed = open_feed(self.runtime, source, item_type, start=start)
        try:
            yield feed
        finally:
            await feed.close()

    async def load_symbols(self) -> None:
        """Replace ``symbols``. Raises GroupError and UnsuitableGroup."""
        async with self._loading:  # an older answer must not replace a newer one
            found = await self.api().pairs(consistency="strong")
        if found.get("accounts") != "spot":
            if not found["pairs"]:  # a new group enables its accounts directly before its first pair
                raise GroupError("the group has neither accounts nor pairs yet; the gateway needs accounts: spot")
            raise UnsuitableGroup(
                "the group has no accounts; the gateway needs one that was created with accounts: spot"
            )
        self.symbols = Symbols(found["pairs"], found["decimals"], found["halted"])
        if self.symbols.ambiguous:
            logger.warning("not offered, because their symbols are equal: %s", ", ".join(self.symbols.ambiguous))

    async def last_prices(self) -> dict[str, int]:
        """Return the price of the last trade of each pair, or 0."""
        return {pair["pair"]: pair["last_price"] for pair in (await self.api().pairs(consistency="strong"))["pairs"]}

    def _shuffled_nodes(self) -> list[str]:
        """Spread the traders over the nodes, since a client begins with its first address."""
        return self.runtime.random.sample(self._nodes, len(self._nodes))

    def _credentials(self, trader: str | None) -> ClientCredentials:
        return self._trust if self._issuer is None else self._trust.with_token(partial(self._issuer.token, trader))
