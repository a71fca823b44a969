"""A group in this process with a history that follows it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from aiohttp.test_utils import TestServer
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook import AsyncClient
from orderbook.addons.history.archives import Archives
from orderbook.addons.history.database import Database
from orderbook.addons.history.follower import Follower
from orderbook.addons.history.process import query_application
from orderbook.addons.history.source import Source
from orderbook.client.credentials import ClientCredentials
from orderbook.server.api.application import client_application
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.feeds.publisher import FeedOptions, Feeds
from raftgroup.archive.objects import public_key_of
from raftgroup.archive.reader import Archive
from raftgroup.archive.source import ArchiveSource, Destination, Start
from raftgroup.archive.target import END, Target
from raftgroup.archive.writer import ArchiveOptions, Archiver
from raftgroup.groups.member import GroupMember
from support.client.json_api import ApiClient, HistoryClient
from support.faults.bucket import FaultyBucket
from support.groups.members import PAIR, SECONDS, Members
from support.ports import free_ports
from support.server.http_client import CheckedClient
from support.server.tokens import Minter
from support.waiting import until

KEY = "the key of the tests"
MINTER = Minter()


class Venue(Members):
    """A group with feeds that keep ``retained`` entries. After ``serve``, one member has an API with tokens."""

    def __init__(self, root: Path, stack: AsyncExitStack, retained: int = 10_000, accounts: bool = False) -> None:
        super().__init__(root, accounts=accounts)
        self.key = Ed25519PrivateKey.generate()
        self.archiver: Archiver | None = None
        self.feeds: dict[str, Feeds] = {}
        self._feed_options = FeedOptions(retained, mark_every=0.02)
        self.options = self.options._replace(unarchived_entries=10_000, unarchived_bytes=1 << 20)
        self._stack = stack
        self._port = free_ports(1)
        self.history_url = f"http://127.0.0.1:{self._port}"
        stack.push_async_callback(self.close)

    async def open(self, name: str, size: int = 3, **options: Any) -> GroupMember:
        group = await super().open(name, size, **options)
        self.feeds[name] = Feeds(self.runtime, group, self._feed_options)
        return group

    async def serve(self, name: str, bucket: FaultyBucket | None = None) -> None:
        group, link = self.groups[name], HistoryLink(self.history_url, KEY)
        self._stack.push_async_callback(link.close)
        self.link = link
        if bucket is not None:
            self.archiver = Archiver(group, bucket, self.key, ArchiveOptions(0.05))
            self._stack.callback(lambda: self.archiver.close())  # noqa: PLW0108 - ``move`` replaces it
        parts = self.runtime, group, self.feeds[name], MINTER.access()
        self.http = await CheckedClient.open(client_application(*parts, archiver=self.archiver, history=link))
        self._stack.push_async_callback(self.http.close)
        self.api = ApiClient(self.runtime, *self.connection("admin"), timeout=SECONDS, attempt_timeout=SECONDS)
        self.history = HistoryClient(self.api)

    async def move(self, bucket: FaultyBucket) -> None:
        """Continue the archive at another URL, with another key."""
        group, self.key = self.groups["a"], Ed25519PrivateKey.generate()
        self.archiver.close()
        self.archiver = Archiver(group, bucket, self.key, self.archiver.options)
        await until(lambda: group.state.archive.position.url == bucket.url, "the new URL")

    async def restored(self, bucket: FaultyBucket, target: Target = END) -> Venue:
        """Return a group that has taken over from the archive of this one, and writes to ``bucket``."""
        new = Venue(self.root / "successor", self._stack, accounts=self._accounts)
        archive = Archive(self.archiver.bucket, [public_key_of(self.key)])
        start = Start(Destination(bucket, public_key_of(new.key)), target)
        source = ArchiveSource(new.runtime, archive, self.groups["a"].machine, start)
        await (await new.open("a", 1, source=source)).when(SECONDS).online()
        await new.serve("a", bucket)
        await new.api.call("POST", "/v1/takeover/resume")
        return new

    def connection(self, role: str) -> tuple[Any, list[str], ClientCredentials]:
        client = self.http.client
        return client.session, [str(client.make_url(""))], ClientCredentials(MINTER.token(role, "a"))

    @asynccontextmanager
    async def following(
        self,
        database: Database,
        *stores: FaultyBucket,
        skipped: Sequence[str] = (),
        role: str = "auditor",
        retention_ms: int = 0,
    ) -> AsyncIterator[Follower]:
        http, nodes, credentials = self.connection(role)
        client = AsyncClient(nodes, credentials=credentials, http=http)
        archives = Archives([store.at for store in stores], skipped)
        follower = Follower(self.runtime, Source(self.runtime, client, archives), database, retention_ms)
        async with TestServer(query_application(self.runtime, follower, database, client), port=self._port):
            task = self.runtime.spawn(follower.run(), "follow")
            try:
                yield follower
            finally:
                task.cancel()
                await asyncio.wait([task])

    async def trade(self, *prices: int) -> int:
        """Trade at each price in an entry of its own, and return the last index."""
        for price in prices:
            placed = await self.api.place(crossing(price))
        return placed["index"]

    async def fund(self, reference: str) -> int:
        """Deposit what alice and bob need to trade, and return the last index."""
        for trader, asset in (("alice", "ETH"), ("bob", "USDC")):
            payment = {"reference": f"{reference} {trader}", "time_ms": self.runtime.wall_ms(), "amount": str(10**16)}
            answer = await self.api.call("POST", "/v1/deposits", body={**payment, "trader": trader, "asset": asset})
        return answer["index"]

    async def gaps(self) -> list[tuple[int, int, str]]:
        return [tuple(gap.values()) for gap in (await self.history.status(consistency="strong"))["missing"]]

    def forget_events(self) -> None:
        self.feeds["a"].recent.restart(self.groups["a"].state.index + 1)

    async def prices(self) -> list[int]:
        return [fill["price"] for fill in (await self.history.fills(limit=1000, consistency="strong"))["fills"]]

    async def archived(self, index: int) -> None:
        await until(lambda: self.groups["a"].state.archive.position.index >= index, "the archive")


def crossing(price: int) -> list[dict[str, Any]]:
    order = {"pair": PAIR, "price": price, "quantity": 1}
    return [{**order, "side": "ask", "trader": "alice"}, {**order, "side": "bid", "trader": "bob"}]


async def alone(
    root: Path,
    stack: AsyncExitStack,
    retained: int = 10_000,
    bucket: FaultyBucket | None = None,
    accounts: bool = False,
) -> Venue:
    venue = Venue(root, stack, retained, accounts)
    await venue.begin("a")
    await venue.serve("a", bucket)
    return venue
