"""The ticks and lots of the pairs. They are read again regularly, because a pair can be listed again."""

from __future__ import annotations

import asyncio

from orderbook import book
from orderbook.book import MailboxItem, Report
from orderbook.book.messages.queries import PairView, Steps
from orderbook.client.async_client import AsyncClient
from orderbook.client.pairs import Listing
from raftgroup.runtime import Runtime


class Pairs:
    """``listing`` stays the same object. Only its steps are kept up to date."""

    def __init__(self, runtime: Runtime, client: AsyncClient) -> None:
        self.listing = Listing()
        self._runtime = runtime
        self._client = client
        self._steps: list[tuple[str, list[Steps]]] = []  # of ``listing``
        self._loading = asyncio.Lock()
        self._read_at = float("-inf")  # when the last successful read began

    def suffices_for_orders(self, pair: str) -> bool:
        """Known steps suffice, because the book rejects an order with those of an earlier revision."""
        return pair in self.listing.pairs

    def suffices_for(self, item: MailboxItem) -> bool:
        """Return whether the steps for the message of an item are known."""
        event = item.event
        return not isinstance(event, Report) or self.listing.steps(event.pair, event.revision) is not None

    async def load(self) -> None:
        """Wait for a read that begins after this call. Concurrent callers share it. Raises GroupError."""
        called_at = self._runtime.monotonic()
        async with self._loading:
            if self._read_at <= called_at:
                began = self._runtime.monotonic()
                views: list[PairView] = await self._client.query(book.Pairs())
                if (steps := [(view.pair, view.all_steps()) for view in views]) != self._steps:
                    self.listing.pairs, self._steps = Listing(views).pairs, steps
                self._read_at = began
