"""aiohttp answers a WebSocket ping inside ``receive``, which raises an error if the sender has already left."""

import asyncio

import pytest
from aiohttp import ClientSession, web
from aiohttp.test_utils import TestServer

from orderbook.client.transport.websockets import WebSocketFeedConnection
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.connection import Connection, NetworkOptions, Reason
from raftgroup.network.sockets import DialledSocket, websocket_frame

PING = b"\x89\x00"


async def greet_and_ping(request: web.Request) -> web.WebSocketResponse:
    socket = web.WebSocketResponse()
    await socket.prepare(request)
    request.transport.write(websocket_frame(b"hello", masked=False) + PING)
    await socket.receive()
    return socket


@pytest.mark.parametrize("reader", ["peer", "feed"])
async def test_a_ping_on_a_closed_connection_only_ends_the_connection(reader: str) -> None:
    application = web.Application()
    application.router.add_get("/", greet_and_ping)
    async with (
        asyncio.timeout(60),
        TestServer(application) as server,
        ClientSession(ws_response_class=DialledSocket) as http,
    ):
        socket = await http.ws_connect(server.make_url("/"))
        await socket.receive()
        socket.transport.abort()
        if reader == "feed":
            assert await WebSocketFeedConnection(socket).receive() is None
        else:
            connection = Connection(AsyncioRuntime(pytest.fail), socket, NetworkOptions())
            assert await connection.read() is None
            assert connection.reason is Reason.LOST
            await connection.finish()
        socket.abort()
