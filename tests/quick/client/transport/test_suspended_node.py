"""The operating system accepts connections for a suspended node, but their handshakes never end."""

import asyncio
import socket

import aiohttp
import pytest

from orderbook.client.transport.order_stream import OrderStream
from orderbook.client.transport.websockets import WebSocketConnector
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.streams.scripted_node import Node, answers


@pytest.fixture
def suspended(monkeypatch):
    for module in ("order_stream", "websockets"):
        monkeypatch.setattr(f"orderbook.client.transport.{module}.HANDSHAKE_SECONDS", 0.3)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"


async def test_an_order_stream_continues_with_the_next_node(suspended):
    node, connected = Node(answers), asyncio.Event()
    async with asyncio.timeout(30), node.server, aiohttp.ClientSession() as http:
        stream = OrderStream(AsyncioRuntime(pytest.fail), http, [suspended, node.address])
        stream.on_connected = connected.set
        await connected.wait()
        await stream.close()
    assert stream.address != suspended


async def test_a_subscription_fails_so_that_the_feed_can_try_another_node(suspended):
    async with asyncio.timeout(30), aiohttp.ClientSession() as http:
        with pytest.raises(ConnectionError):
            await WebSocketConnector(http, [suspended]).connect(suspended, "/v1/streams/fills", {})
