"""Adds ``abort`` and ``write_now`` to aiohttp's server and client WebSockets.

``abort`` closes the connection at once. aiohttp's ``close`` waits until everything is written, which never happens if
the peer doesn't read. ``write_now`` writes a message from a callback. Waking a task to write it would delay each
message by an iteration of the event loop.
"""

from __future__ import annotations

import asyncio
from random import getrandbits
from struct import Struct
from typing import Any, Literal

from aiohttp import ClientResponse, ClientWebSocketResponse, web


class DialledSocket(ClientWebSocketResponse[Literal[True]]):
    """Pass this class to ``ClientSession(ws_response_class=...)``."""

    def __init__(
        self, reader: Any, writer: Any, protocol: str | None, response: ClientResponse, *rest: Any, **more: Any
    ):
        super().__init__(reader, writer, protocol, response, *rest, **more)
        self._answer = response
        connection = response.connection
        self.transport: asyncio.WriteTransport | None = connection.transport if connection is not None else None

    def abort(self) -> None:
        if self.transport is not None:
            self.transport.abort()
        # aiohttp doesn't release a connection that was lost.
        self._answer.close()


class AcceptedSocket(web.WebSocketResponse[bool]):
    async def prepare(self, request: web.BaseRequest) -> Any:
        self.transport: asyncio.WriteTransport | None = request.transport
        return await super().prepare(request)

    def abort(self) -> None:
        if self.transport is not None:
            self.transport.abort()


PeerSocket = DialledSocket | AcceptedSocket

SMALL_BYTES = 64 << 10
_TEXT, _BINARY = 0x81, 0x82  # a whole message in a single frame
_SHORT, _MEDIUM, _LONG = Struct(">BB"), Struct(">BBH"), Struct(">BBQ")
_from_bytes = int.from_bytes  # looking up a class method creates an object each time
WebSocket = ClientWebSocketResponse[Any] | web.WebSocketResponse[Any]


def write_now(
    socket: WebSocket, transport: asyncio.WriteTransport | None, *messages: bytes, text: bool = False
) -> bool:
    """Write small messages in one call. Return False, and do nothing, if earlier messages are still being written.

    The transport buffers what the peer doesn't read, at most ``SMALL_BYTES``. The socket must not use compression, and
    the caller must not have closed it.
    """
    if transport is None or transport.get_write_buffer_size() or transport.is_closing():
        return False
    if sum(map(len, messages)) > SMALL_BYTES:
        return False
    masked = isinstance(socket, ClientWebSocketResponse)
    transport.write(b"".join([websocket_frame(message, masked=masked, text=text) for message in messages]))
    return True


def websocket_frame(message: bytes, *, masked: bool, text: bool = False) -> bytes:
    """Return a message as one frame (RFC 6455, section 5.2). Only clients mask their frames."""
    kind, size = _TEXT if text else _BINARY, len(message)
    if size < 126:
        head = _SHORT.pack(kind, size | masked << 7)
    elif size < 1 << 16:
        head = _MEDIUM.pack(kind, 126 | masked << 7, size)
    else:
        head = _LONG.pack(kind, 127 | masked << 7, size)
    if not masked:
        return head + message
    key = getrandbits(32).to_bytes(4)
    mask = _from_bytes((key * (size // 4 + 1))[:size])
    return head + key + (_from_bytes(message) ^ mask).to_bytes(size)
