"""The HTTP client of ``orderbook bench`` counts only whole responses to accepted orders."""

import asyncio
from itertools import repeat
from unittest.mock import Mock

import pytest

from support.benchmarks.http_orders import OrderPoster

CREATED = b'HTTP/1.1 201 Created\r\nContent-Length: 12\r\n\r\n{"index": 7}'


async def posting(until: float) -> tuple[OrderPoster, asyncio.Task[None]]:
    poster = OrderPoster(repeat(b"request"))
    poster.connection_made(Mock(abort=lambda: poster.connection_lost(None)))
    running = asyncio.create_task(poster.run(until))
    await asyncio.sleep(0)
    return poster, running


async def test_a_response_counts_when_its_last_byte_arrives() -> None:
    poster, running = await posting(until=0)
    for byte in CREATED:
        assert not poster.latencies
        poster.data_received(bytes([byte]))
    await running
    assert len(poster.latencies) == 1


async def test_a_rejected_order_fails_the_load() -> None:
    poster, running = await posting(until=0)
    poster.data_received(b"HTTP/1.1 422 Unprocessable Entity\r\ncontent-length: 9\r\n\r\nbook_full")
    with pytest.raises(RuntimeError, match="book_full"):
        await running


async def test_a_lost_connection_fails_the_load() -> None:
    poster, running = await posting(until=float("inf"))
    poster.data_received(CREATED)
    poster.connection_lost(None)
    with pytest.raises(RuntimeError, match="closed the connection"):
        await running
