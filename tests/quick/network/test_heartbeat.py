"""WebSockets restart their heartbeat rarely, and still detect a silent peer."""

from __future__ import annotations

import asyncio
from unittest.mock import patch

from aiohttp import ClientSession, ClientWebSocketResponse, WSMsgType, web
from aiohttp.test_utils import RawTestServer

from raftgroup.network.sockets import DialledSocket


async def echo_with_three_pongs(request: web.BaseRequest) -> web.WebSocketResponse:
    socket, pings = web.WebSocketResponse(autoping=False), 0
    await socket.prepare(request)
    async for message in socket:
        if message.type is WSMsgType.BINARY:
            await socket.send_bytes(message.data)
        elif (pings := pings + 1) <= 3:
            await socket.pong()
            await socket.send_bytes(b"answered")
    return socket


async def test_messages_at_the_same_time_restart_the_heartbeat_once() -> None:
    async with (
        RawTestServer(echo_with_three_pongs) as server,
        ClientSession(ws_response_class=DialledSocket) as http,
        http.ws_connect(server.make_url("/"), heartbeat=100) as socket,
    ):
        with (
            patch("raftgroup.network.sockets.monotonic", return_value=1.0),
            patch.object(ClientWebSocketResponse, "_reset_heartbeat") as restart,
        ):
            for _ in range(5):
                await socket.send_bytes(b"order")
                await socket.receive_bytes()
                await asyncio.sleep(0)
    assert restart.call_count == 1


async def test_a_connection_stays_open_as_long_as_the_peer_answers_pings() -> None:
    async with (
        RawTestServer(echo_with_three_pongs) as server,
        ClientSession(ws_response_class=DialledSocket) as http,
        http.ws_connect(server.make_url("/"), heartbeat=0.6) as socket,
    ):
        assert [message.type async for message in socket] == [*[WSMsgType.BINARY] * 3, WSMsgType.ERROR]
