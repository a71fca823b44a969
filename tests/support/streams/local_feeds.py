"""The feeds of a node for readers in the same process, with the frames and limits of a remote feed."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence

from orderbook.protocol.feed_frames import FeedRequest
from orderbook.protocol.market_data import SubscriptionRejected
from orderbook.server.feeds.packets import Packet
from orderbook.server.feeds.publisher import FeedNotFound, Feeds, Subscription
from raftgroup.roles import Role
from raftgroup.sessions.errors import Unavailable

MAX_QUEUED_BYTES = 32 << 20


class LocalConnection:
    """A ``SubscriberConnection`` in the same process. The reader calls ``receive``."""

    def __init__(self, principal: str, role: Role, max_queued: int = MAX_QUEUED_BYTES) -> None:
        self.principal = principal
        self.role = role
        self.queued_bytes = 0
        self.reason: str | None = None  # why it was closed
        self._max_queued = max_queued
        self._queue: deque[bytes] = deque()
        self._changed = asyncio.Event()

    def send(self, data: bytes) -> bool:
        if self.reason is not None:
            return False
        if self.queued_bytes + len(data) > self._max_queued:
            self._queue.clear()
            self.queued_bytes = 0
            self.close("slow_consumer")
            return False
        self.queued_bytes += len(data)
        self._queue.append(data)
        self._changed.set()
        return True

    def send_packet(self, packet: Packet) -> bool:
        return all(map(self.send, packet.frames))

    def close(self, reason: str) -> None:
        if self.reason is None:
            self.reason = reason
            self._changed.set()

    async def receive(self) -> bytes | None:
        """Return the next message, or None after the last one of a closed connection."""
        while not self._queue:
            if self.reason is not None:
                return None
            self._changed.clear()
            await self._changed.wait()
        data = self._queue.popleft()
        self.queued_bytes -= len(data)
        return data


class LocalFeedConnection:
    node_version = ""

    def __init__(self, feeds: Feeds, connection: LocalConnection, subscription: Subscription) -> None:
        self._feeds = feeds
        self._connection = connection
        self._subscription = subscription

    async def receive(self) -> bytes | None:
        return await self._connection.receive()

    async def close(self) -> None:
        self._feeds.unsubscribe(self._subscription)
        self._connection.close("closed")


class LocalFeedSource:
    """A ``FeedSource`` for nodes in this process. ``feeds_of`` returns the feeds of a node, or None if it is down."""

    def __init__(
        self,
        feeds_of: Callable[[str], Feeds | None],
        addresses: Sequence[str] = ("local",),
        principal: str = "",
        role: Role = Role.ADMIN,
        max_queued: int = MAX_QUEUED_BYTES,
    ) -> None:
        self.addresses = addresses
        self._feeds_of = feeds_of
        self._principal = principal
        self._role = role
        self._max_queued = max_queued

    async def open(self, address: str, request: FeedRequest) -> LocalFeedConnection:
        feeds = self._feeds_of(address)
        if feeds is None:
            raise ConnectionError(f"{address} is down")
        connection = LocalConnection(self._principal, self._role, self._max_queued)
        await feeds.between_entries()
        try:
            return LocalFeedConnection(feeds, connection, feeds.subscribe(connection, request))
        except Unavailable as error:
            raise ConnectionError(str(error)) from error
        except FeedNotFound as error:
            raise SubscriptionRejected(error.code, str(error)) from error
