"""The ticks and lots of the pairs. They are read again when they may be outdated, which ends with the first trade."""

from __future__ import annotations

import asyncio

from orderbook.client.async_client import AsyncClient
from orderbook.client.pairs import Listing
from raftgroup.runtime import Runtime

RECENT_SECONDS = 1.0


class Pairs:
    """``listing`` stays the same object."""

    def __init__(self, runtime: Runtime, client: AsyncClient) -> None:
        self.listing = Listing()
        self._runtime = runtime
        self._client = client
        self._loading = asyncio.Lock()
        self._read_at = float("-inf")  # when the last successful read began

    def is_final(self, pair: str) -> bool:
        return pair in self.listing.pairs and not self.listing.may_be_outdated(pair)

    def suffices_for_orders(self, pair: str) -> bool:
        """Recent steps suffice, because the book rejects an order with those of an earlier revision."""
        if self.is_final(pair):
            return True
        return pair in self.listing.pairs and self._runtime.monotonic() - self._read_at < RECENT_SECONDS

    async def load(self) -> None:
        """Wait for a read that begins after this call. Concurrent callers share it. Raises GroupError."""
        called_at = self._runtime.monotonic()
        async with self._loading:
            if self._read_at <= called_at:
                began = self._runtime.monotonic()
                self.listing.pairs = await self._client.pairs(delisted=True)
                self._read_at = began
