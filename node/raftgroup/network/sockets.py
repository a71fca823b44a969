"""Adds ``abort`` and ``write_now`` to aiohttp's server and client WebSockets.

``abort`` closes the connection at once. aiohttp's ``close`` waits until everything is written, which never happens if
the peer doesn't read. ``write_now`` writes a message from a callback. Waking a task to write it would delay each
message by an iteration of the event loop.
"""

from __future__ import annotations

import asyncio
from random import getrandbits
from struct import Struct
from time import monotonic
from typing import Any, Literal

from aiohttp import ClientResponse, ClientWebSocketResponse, WSMsgType, web

HEARTBEAT_PRECISION = 0.2  # of its interval


class _CoarseHeartbeat:
    """Restarts the timer of the heartbeat at most once in ``HEARTBEAT_PRECISION``, so a ping can be that much early.

    aiohttp restarts it for each read, with a callback of the event loop. That is a tenth of the cost of one request.
    It has no option for this. The upper bound of its version protects the private names.
    """

    _heartbeat: float | None
    _next_restart = 0.0

    def _on_data_received(self) -> None:
        if (now := monotonic()) >= self._next_restart:
            self._next_restart = now + HEARTBEAT_PRECISION * (self._heartbeat or 0)
            super()._on_data_received()  # type: ignore[misc]


class DialledSocket(_CoarseHeartbeat, ClientWebSocketResponse[Literal[True]]):
    """Pass this class to ``ClientSession(ws_response_class=...)``."""

    def __init__(
        self, reader: Any, writer: Any, protocol: str | None, response: ClientResponse, *rest: Any, **more: Any
    ):
        super().__init__(reader, writer, protocol, response, *rest, **more)
        self._answer = response
        connection = response.connection
        self.transport: asyncio.WriteTransport | None = connection.transport if connection is not None else None

    def abort(self) -> None:
        abort(self.transport)
        # aiohttp doesn't release a connection that was lost.
        self._answer.close()


class AcceptedSocket(_CoarseHeartbeat, web.WebSocketResponse[bool]):
    async def prepare(self, request: web.BaseRequest) -> Any:
        self.transport: asyncio.WriteTransport | None = request.transport
        return await super().prepare(request)

    def abort(self) -> None:
        abort(self.transport)


def abort(transport: asyncio.WriteTransport | None) -> None:
    """Close a connection at once, in any state.

    A TLS transport of asyncio drops its protocol when it is closed twice. Most of its methods then raise
    AttributeError, and in Python 3.11.2 ``abort`` does too. So check ``is_closing`` before any other call.
    """
    if transport is not None and getattr(transport, "_ssl_protocol", True) is not None:
        transport.abort()


PeerSocket = DialledSocket | AcceptedSocket

CLOSED_TYPES = (WSMsgType.CLOSE, WSMsgType.CLOSING, WSMsgType.CLOSED)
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
    if transport is None or transport.is_closing() or transport.get_write_buffer_size():
        return False
    masked = isinstance(socket, ClientWebSocketResponse)
    frames, size = [], 0
    for message in messages:
        size += len(message)
        if size > SMALL_BYTES:
            return False
        frames.append(websocket_frame(message, masked=masked, text=text))
    transport.write(b"".join(frames))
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
