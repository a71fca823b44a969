"""A client of a member that serves feeds and requires tokens."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from orderbook.server.api.application import client_application
from orderbook.server.feeds.publisher import Feeds
from support.groups.members import Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter


@asynccontextmanager
async def client_with_feeds(alone: Members, minter: Minter) -> AsyncIterator[CheckedClient]:
    """A client of the member ``a``, which accepts the tokens of ``minter``."""
    group = alone.groups["a"]
    feeds = Feeds(alone.runtime, group)
    client = await CheckedClient.open(client_application(alone.runtime, group, feeds, access=minter.access()))
    yield client
    await client.close()
    feeds.close()
