"""The source of a gateway's market data: the books at one log index, and then the events of each later entry."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import suppress
from typing import Any

from orderbook.book import EventKind
from orderbook.client.async_client import AsyncClient
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import Depth, LoggedEvent, ResumeToken
from raftgroup.lowlevel.client import GroupError, Unavailable
from raftgroup.runtime import Runtime

RETRY_SECONDS = 1.0
LISTING_EVENTS = {
    EventKind.PAIR_DEFINED,
    EventKind.PAIR_CHANGED,
    EventKind.PAIR_DELISTED,
    EventKind.ASSET_DEFINED,
    EventKind.HALTED,
    EventKind.RESUMED,
    EventKind.KILLED,
}
_IDLE_SECONDS = 0.05


class MarketFeed:
    """Reads the events, and finds out whether they are current. Call ``check`` every ``RETRY_SECONDS``."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._events: Feed[LoggedEvent] | None = None
        self._has_leader = True
        self._checked_index = 0  # was committed at the last check
        self._due_index = 0  # was committed at the check before it

    @property
    def is_live(self) -> bool:
        """Whether the events follow the group. They may come from a node that lags or is cut off."""
        token = self._events.token if self._events is not None and self._events.live else None
        return self._has_leader and token is not None and token.next[0] > self._due_index

    async def until_live(self, timeout: float) -> None:
        """Raises Unavailable after ``timeout`` seconds."""
        deadline = self._runtime.monotonic() + timeout
        while not self.is_live:
            if self._runtime.monotonic() >= deadline:
                raise Unavailable("not_online")
            await asyncio.sleep(_IDLE_SECONDS)

    async def check(self, client: AsyncClient, timeout: float) -> None:
        """Raise GroupError during an outage. This needs a strong read, because a node that is cut off serves feeds."""
        try:
            status = await client.request("GET", "/v1/group", {"consistency": "strong"})
        except GroupError:
            self._has_leader = False
            raise
        self._has_leader = True
        self._due_index, self._checked_index = self._checked_index, int(status["index"])
        await self.until_live(timeout)

    async def entries(self, client: AsyncClient, start: ResumeToken) -> AsyncGenerator[list[LoggedEvent]]:
        """Yield the events of each complete entry, and an empty list whenever no further one has arrived.

        Raises FeedBroken and SubscriptionRejected.
        """
        entry: list[LoggedEvent] = []
        async with client.open_feed(FeedKind.EVENTS, start=start) as feed:
            self._events = feed
            while True:
                if (event := await _next_or_none(feed)) is not None:
                    if entry and event.sequence[0] > entry[0].sequence[0]:
                        yield entry
                        entry = []
                    entry.append(event)
                    if feed.buffered:
                        continue
                if entry and (feed.token or start).next[0] > entry[0].sequence[0]:
                    yield entry
                    entry = []
                yield []


async def read_books(client: AsyncClient) -> tuple[Depth, ResumeToken]:
    """Return the levels of all pairs, and the position of the next event. Raises SubscriptionRejected."""
    depth = Depth()
    async with client.open_feed(FeedKind.BOOK) as feed:
        while (token := feed.token) is None:
            if (item := await _next_or_none(feed)) is not None:
                depth.apply(item)
    return depth, token


async def _next_or_none(feed: Feed[Any]) -> Any:
    """Return the next item, or None after a short time, because a feed's position also advances without items."""
    if feed.buffered:
        return await anext(feed)
    with suppress(TimeoutError):
        async with asyncio.timeout(_IDLE_SECONDS):
            return await anext(feed)
    return None
