"""The WebSocket route of the order stream, /v1/streams/orders.

The subprotocol ``orderbook.v1.msgpack`` selects the binary frames of ``protocol.order_frames``.
The subprotocol ``orderbook.v1.json``, or none, selects the JSON messages of ``order_stream_json``. If a client offers
several, the first one applies.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from aiohttp import WSMsgType, web

from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL
from orderbook.protocol.order_frames import MAX_REQUEST_BYTES, SUBPROTOCOL
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.streams.order_stream_json import JSON
from orderbook.server.api.streams.websockets import ClientSockets, WebSocketConnection
from orderbook.server.orders.entry import MSGPACK, OrderEntry, OrderStreamStatistics
from orderbook.server.orders.mailbox_readers import MailboxReaders
from raftgroup.lowlevel.client import CLOSED_TYPES, AcceptedSocket
from raftgroup.lowlevel.member import GroupMember
from raftgroup.runtime import Runtime

BYTES_A_TURN = 16_000
TEXT_MESSAGE_BYTES = 200  # the overhead of a message takes as long as this many bytes
BINARY_MESSAGE_BYTES = 50
ORDER_STREAM_STATISTICS = web.AppKey("ORDER_STREAM_STATISTICS", OrderStreamStatistics)
"""The key of the statistics in the application that ``client_application`` returns."""


def order_stream(
    runtime: Runtime,
    group: GroupMember,
    sockets: ClientSockets,
    max_queued_bytes: int,
    statistics: OrderStreamStatistics,
    scheduler: RequestScheduler,
) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    readers = MailboxReaders(group)

    async def serve(request: web.Request) -> web.StreamResponse:
        grant = sockets.grant(request)
        socket = AcceptedSocket(
            protocols=(SUBPROTOCOL, JSON_SUBPROTOCOL),
            max_msg_size=MAX_REQUEST_BYTES,
            heartbeat=5.0,
            compress=False,
        )
        if not socket.can_prepare(request):
            raise ApiError(426, "upgrade_required", "this route requires a WebSocket", {"Upgrade": "websocket"})
        await socket.prepare(request)
        is_text = socket.ws_protocol != SUBPROTOCOL
        connection = WebSocketConnection(request, socket, grant.name, grant.role, max_queued_bytes, text=is_text)
        entry = OrderEntry(group, connection, readers, statistics, grant.issued, JSON if is_text else MSGPACK)
        writing = runtime.spawn(connection.write(), "write order stream")
        statistics.open += 1
        try:
            with sockets.opened(connection, grant):
                # A separate task, because otherwise each message would resume all the coroutines that await this one.
                await asyncio.create_task(_read(socket, entry, connection, scheduler, text=is_text))
        finally:
            statistics.open -= 1
            entry.close()
            connection.close("closed")
            writing.cancel()
        return socket

    return serve


async def _read(
    socket: AcceptedSocket,
    entry: OrderEntry,
    connection: WebSocketConnection,
    scheduler: RequestScheduler,
    *,
    text: bool,
) -> None:
    """Pass messages to ``entry`` until the client closes the stream.

    Thousands may arrive at the same time, so only a few are processed before the event loop continues. A large message
    always waits for its turn, because a client can send one on each of many connections. A client that sends little
    never waits for a turn: under overload, its messages would queue up in the socket, where the node can't reject them.
    """
    wanted, overhead = (WSMsgType.TEXT, TEXT_MESSAGE_BYTES) if text else (WSMsgType.BINARY, BINARY_MESSAGE_BYTES)
    used = 0
    while True:
        kind, data, _ = await socket.receive()
        if kind is wanted:
            if entry.must_gather():
                await entry.gather()
            used += overhead + len(data)
            if used > BYTES_A_TURN:
                used = 0
                if len(data) > BYTES_A_TURN or not scheduler.skip(connection.principal):
                    await scheduler.turn(connection.principal)
            if connection.reason is None:  # otherwise its grant may have ended
                entry.on_message(data)
        elif kind in CLOSED_TYPES:
            return
        else:
            connection.close(f"expected {'text' if text else 'binary'} messages")
