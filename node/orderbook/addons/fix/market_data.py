"""The market data of a gateway. All its connections share one feed, which runs only while there is a connection.

Levels, trades and halts come from the same feed of events, so they are in the order of the log. After a gap, each
subscription gets a new snapshot. During an outage the connections are closed, because a client can't tell it from a
quiet market.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing, asynccontextmanager

from orderbook.addons.fix.codec import Message
from orderbook.addons.fix.market_messages import SUBSCRIBE, UNSUBSCRIBE, Books, Subscription, rejection, security_list
from orderbook.addons.fix.tags import MsgType, Tag
from orderbook.addons.gateway.market_feed import LISTING_EVENTS, RETRY_SECONDS, MarketFeed, read_books
from orderbook.book.messages.levels import new_revisions
from orderbook.client.async_client import AsyncClient
from orderbook.client.pairs import Pair
from orderbook.protocol.market_data import Depth, FeedBroken, SubscriptionRejected
from raftgroup.lowlevel.client import GroupError
from raftgroup.runtime import Runtime

OUTAGE_SECONDS = 6.0
WAITING_REQUESTS = 1000  # of a connection
PAUSE_FACTOR = 4  # the pause after a snapshot, as a multiple of its duration
logger = logging.getLogger("orderbook.gateway")


class MarketData:
    """Follows the group as the observer ``client``, and sends the changes to the subscribers."""

    def __init__(self, runtime: Runtime, client: AsyncClient) -> None:
        self.runtime = runtime
        self.feed = MarketFeed(runtime)
        self.books = Books(Depth(), {})
        self.snapshot_lock = asyncio.Lock()  # held for a snapshot and the pause after it
        self._client = client
        self._subscribers: list[Subscriber] = []
        self._tasks: list[asyncio.Future[None]] = []

    def open(self, send: Callable[[str], None], disconnect: Callable[[str], None]) -> Subscriber:
        """Add a connection. ``send`` takes a body, and ``disconnect`` a reason. Both may call ``Subscriber.close``."""
        if not self._subscribers:
            self.feed = MarketFeed(self.runtime)
            self._tasks = [self.runtime.spawn(job(), job.__qualname__) for job in (self._run, self._watch)]
        self._subscribers.append(subscriber := Subscriber(self, send, disconnect))
        return subscriber

    def remove(self, subscriber: Subscriber) -> None:
        self._subscribers.remove(subscriber)
        if not self._subscribers:
            for task in self._tasks:
                task.cancel()

    def publish(self) -> None:
        if self.books.has_changes:
            self._send_all(self.books.refresh)
            self.books.clear()

    def _send_all(self, message: Callable[[Subscription], str | None]) -> None:
        for subscriber in list(self._subscribers):
            for subscription in subscriber.subscriptions:
                subscriber.send(message(subscription))

    def _disconnect_all(self, reason: str) -> None:
        for subscriber in list(self._subscribers):
            subscriber.disconnect(reason)

    async def _watch(self) -> None:
        while True:
            try:
                async with asyncio.timeout(OUTAGE_SECONDS):
                    await self.feed.check(self._client, math.inf)
            except (GroupError, TimeoutError):
                self._disconnect_all("no_feed")
            await asyncio.sleep(RETRY_SECONDS)

    async def _run(self) -> None:
        while True:
            try:
                await self._follow()
            except FeedBroken as error:
                logger.warning("sending new snapshots of market data: %s", error)
            except (GroupError, SubscriptionRejected) as error:
                logger.warning("no market data; retrying: %s", error)
                await asyncio.sleep(RETRY_SECONDS)

    async def _follow(self) -> None:
        """Send snapshots, and then changes. Return if a pair has another revision than its levels."""
        depth, start = await read_books(self._client)
        pairs = await self._read_pairs()
        if _has_other_revision(pairs, depth):  # a pair was listed again after the snapshot
            return
        self.books = Books(depth, pairs)
        self._send_all(self.books.snapshot)
        self._send_all(self.books.status)
        async with aclosing(self.feed.entries(self._client, start)) as entries:
            async for entry in entries:
                if new_revisions(event.fields for event in entry):
                    self.publish()
                    return
                self.books.apply(entry)
                if not entry:
                    self.publish()
                elif any(event.fields[0] in LISTING_EVENTS for event in entry):
                    self.publish()
                    pairs = await self._read_pairs()
                    if _has_other_revision(pairs, depth):
                        return
                    self.books.pairs = pairs
                    self._send_all(self.books.status)

    async def _read_pairs(self) -> dict[str, Pair]:
        pairs = await self._client.pairs(delisted=True)
        for subscriber in list(self._subscribers):
            if any(subscription.pair not in pairs for subscription in subscriber.subscriptions):
                subscriber.disconnect("pair_lost")  # in a takeover
        return pairs


def _has_other_revision(pairs: dict[str, Pair], depth: Depth) -> bool:
    return any(pair.revision != depth.revision(name) for name, pair in pairs.items())


class Subscriber:
    """The subscriptions of a connection. Its requests are answered in their order, and only with current data."""

    def __init__(self, market: MarketData, send: Callable[[str], None], disconnect: Callable[[str], None]) -> None:
        self.subscriptions: list[Subscription] = []
        self._market = market
        self._send = send
        self._disconnect = disconnect
        self._is_open = True
        self._requests: asyncio.Queue[Message] = asyncio.Queue()
        self._task = market.runtime.spawn(self._serve(), "requests for market data")

    def receive(self, request: Message) -> None:
        """Accept a message that follows ``market_messages.TABLE``."""
        self._requests.put_nowait(request)
        if self._requests.qsize() > WAITING_REQUESTS:
            self.disconnect("too_many_requests")

    def close(self) -> None:
        """End all subscriptions, because the connection has ended."""
        if self._is_open:
            self._is_open = False
            self._task.cancel()
            self._market.remove(self)

    def send(self, body: str | None) -> None:
        if body is not None and self._is_open:
            self._send(body)

    def disconnect(self, reason: str) -> None:
        self.close()
        self._disconnect(reason)

    async def _serve(self) -> None:
        while True:
            request = await self._requests.get()
            await self._market.feed.until_live(math.inf)
            pairs = self._market.books.pairs
            if request.type == MsgType.SECURITY_LIST_REQUEST:
                async with self._pausing():
                    self.send(security_list(request, pairs))
            elif rejected := rejection(request, pairs, [each.id for each in self.subscriptions]):
                self.send(rejected)
            elif request[Tag.SUBSCRIPTION_REQUEST_TYPE] == UNSUBSCRIBE:
                self.subscriptions = [each for each in self.subscriptions if each.id != request[Tag.MD_REQ_ID]]
            else:
                for pair in dict.fromkeys(request.all(Tag.SYMBOL)):
                    async with self._pausing():
                        self._send_snapshot(request, pair)

    @asynccontextmanager
    async def _pausing(self) -> AsyncIterator[None]:
        """Leave most of the time to orders, however many requests the clients send on all their connections."""
        async with self._market.snapshot_lock:
            began = self._market.runtime.monotonic()
            yield
            await asyncio.sleep((self._market.runtime.monotonic() - began) * PAUSE_FACTOR)

    def _send_snapshot(self, request: Message, pair: str) -> None:
        self._market.publish()  # the snapshot includes these changes, so its subscription must not get them
        books = self._market.books
        if pair not in books.pairs:
            self.disconnect("pair_lost")
            return
        depth, types = int(request[Tag.MARKET_DEPTH]), frozenset(request.all(Tag.MD_ENTRY_TYPE))
        subscription = Subscription(request[Tag.MD_REQ_ID], pair, depth, types)
        self.send(books.snapshot(subscription))
        self.send(books.status(subscription))
        if request[Tag.SUBSCRIPTION_REQUEST_TYPE] == SUBSCRIBE:
            self.subscriptions.append(subscription)
