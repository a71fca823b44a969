"""Wait for the items of a feed, or for a condition."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any

from orderbook.client.transport.feed import Feed
from support import waiting

SECONDS = 5

until = partial(waiting.until, seconds=SECONDS)


async def take(feed: Feed[Any], count: int) -> list[Any]:
    return [await asyncio.wait_for(anext(feed), SECONDS) for _ in range(count)]
