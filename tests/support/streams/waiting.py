"""Wait for the items of a feed, or for a condition."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from orderbook.client.feed import Feed


async def take(feed: Feed[Any], count: int) -> list[Any]:
    return [await asyncio.wait_for(anext(feed), 5) for _ in range(count)]


async def until(condition: Callable[[], bool]) -> None:
    async with asyncio.timeout(5):
        while not condition():  # noqa: ASYNC110 - not all changes have a notification
            await asyncio.sleep(0.002)
