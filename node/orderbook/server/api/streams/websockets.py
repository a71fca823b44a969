"""The open WebSockets of a node's clients. Each is closed, with a reason, when its client's grant ends.

=====================  =============================================================================================
reason                 what the client does
=====================  =============================================================================================
``token_expired``      connect to any node with a new token; sessions and sequences continue
another ``Refusal``    the same: the token was revoked, or its key was removed or may no longer sign it
``account_closed``     stop; no token of this trader is valid any more
``going_away``         connect to another node at once, because this one stops (close code 1001)
=====================  =============================================================================================

Each WebSocket has a queue, so their number is limited, for the node and for each principal. The node rejects further
ones with status 503, or closes them with code 1013 if several were opened at the same time. The reason
``too_many_streams`` means that another node may have room. The reason ``too_many_streams_per_principal`` means that the
client must close others first. Without tokens, clients can't be told apart, and only the first limit applies.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from aiohttp import WSCloseCode, web

from orderbook.server.api.http.access import Access, Grant
from orderbook.server.feeds.packets import Packet
from raftgroup.lowlevel.client import Unavailable, write_now
from raftgroup.roles import Role
from raftgroup.runtime import Runtime, Timer
from raftgroup.shares import exceeds_share

MAX_STREAMS = 1000
MAX_STREAMS_PER_PRINCIPAL = 250
_MAX_TIMER_SECONDS = 3600.0  # the wall clock may be set, so expiry is checked at least this often
MAX_QUEUED_BYTES = 32 << 20
GOING_AWAY = "going_away"  # the client connects to another node at once
TOO_MANY_STREAMS = "too_many_streams"
TOO_MANY_STREAMS_PER_PRINCIPAL = "too_many_streams_per_principal"
CLOSE_SECONDS = 2.0
_CODES = {
    GOING_AWAY: WSCloseCode.GOING_AWAY,
    TOO_MANY_STREAMS: WSCloseCode.TRY_AGAIN_LATER,
    TOO_MANY_STREAMS_PER_PRINCIPAL: WSCloseCode.TRY_AGAIN_LATER,
}


class WebSocketConnection:
    """Sends messages to a client. ``send`` writes them at once if it can, and otherwise queues them for ``write``.

    After ``close``, the client has ``CLOSE_SECONDS`` to receive the remaining messages and the reason. Then the
    connection is aborted. Pings don't detect a client that keeps sending and never reads.

    With ``text``, messages are UTF-8 and are sent as text frames.
    """

    def __init__(
        self,
        request: web.Request,
        socket: web.WebSocketResponse[Any],
        principal: str,
        role: Role,
        max_queued: int = MAX_QUEUED_BYTES,
        *,
        text: bool = False,
    ) -> None:
        self.principal = principal
        self.role = role
        self._queued_bytes = 0
        self._transport = request.transport
        self._socket = socket
        self._max_queued = max_queued
        self._text = text
        self._queue: deque[bytes] = deque()
        self._wake = asyncio.Event()
        self._idle = False  # ``write`` waits for messages
        self._has_packets = False
        self.reason: str | None = None  # of ``close``
        self._abort_timer: asyncio.TimerHandle | None = None

    @property
    def queued_bytes(self) -> int:
        """The size of the queue and of the transport's buffer."""
        transport = self._transport
        if transport is None or transport.is_closing():
            return self._queued_bytes
        return self._queued_bytes + transport.get_write_buffer_size()

    def send_packet(self, packet: Packet) -> bool:
        """Write the frames of a feed directly to the transport. Don't use ``send`` on the same connection."""
        transport = self._transport
        if self.reason is not None or transport is None or transport.is_closing() or self._socket.closed:
            return False
        if transport.get_write_buffer_size() + packet.size > self._max_queued:
            self.close("slow_consumer")
            return False
        self._has_packets = True
        transport.write(packet.websocket_bytes)
        return True

    def send(self, *messages: bytes) -> bool:
        if self.reason is not None:
            return False
        size = sum(map(len, messages))
        if self._queued_bytes + size > self._max_queued:
            self._queue.clear()
            self.close("slow_consumer")
            return False
        if self._idle and not self._queue and write_now(self._socket, self._transport, *messages, text=self._text):
            return True
        self._queued_bytes += size
        self._queue += messages
        self._wake.set()
        return True

    def close(self, reason: str) -> None:
        if self.reason is None:
            self.reason = reason
            self._wake.set()
            self._abort_timer = asyncio.get_running_loop().call_later(CLOSE_SECONDS, self._abort)

    def _abort(self) -> None:
        if self._transport is not None:
            self._transport.abort()

    async def write(self) -> None:
        """Send queued messages until ``close`` is called, then close the WebSocket with the reason.

        Returns early if the connection breaks.
        """
        await self._write()
        if self._abort_timer is not None and not self._has_packets:  # packets may still be in the transport's buffer
            self._abort_timer.cancel()

    async def _write(self) -> None:
        with suppress(ConnectionError):
            while True:
                while self._queue:
                    data = self._queue.popleft()
                    if self._text:
                        await self._socket.send_str(data.decode())
                    else:
                        await self._socket.send_bytes(data)
                    self._queued_bytes -= len(data)
                if self.reason is not None:
                    break
                self._wake.clear()
                self._idle = True
                await self._wake.wait()
                self._idle = False
        code = _CODES.get(self.reason or "", WSCloseCode.POLICY_VIOLATION)
        with suppress(ConnectionError):
            await self._socket.close(code=code, message=(self.reason or "").encode()[:120])


class ClientSockets:
    """The WebSockets of all routes of an application, at most ``limit``, ``limit_per_principal`` and a share."""

    def __init__(
        self,
        runtime: Runtime,
        access: Access,
        limit: int = MAX_STREAMS,
        limit_per_principal: int = MAX_STREAMS_PER_PRINCIPAL,
    ) -> None:
        self.access = access
        self._limit = limit
        self._limit_per_principal = limit_per_principal
        self._per_principal: dict[str, int] = {}
        self._runtime = runtime
        self._open: dict[WebSocketConnection, Grant] = {}
        self._timers: dict[WebSocketConnection, Timer] = {}
        self._closing = False

    def __len__(self) -> int:
        return len(self._open)

    def grant(self, request: web.Request) -> Grant:
        """Authenticate a client that wants to open a WebSocket. Raises ApiError and Unavailable."""
        granted = self.access.grant(request)
        if self._closing:
            raise Unavailable("stopped")
        reason = self._exceeded_limit(len(self._open) + 1, self._per_principal.get(granted.name, 0) + 1)
        if reason:
            raise Unavailable(reason)
        return granted

    def _exceeded_limit(self, count: int, count_of_principal: int) -> str:
        if count > self._limit:
            return TOO_MANY_STREAMS
        is_over = count_of_principal > self._limit_per_principal or exceeds_share(
            count_of_principal - 1, count - 1, self._limit
        )
        return TOO_MANY_STREAMS_PER_PRINCIPAL if is_over and self.access.mode == "tokens" else ""

    @contextmanager
    def opened(self, connection: WebSocketConnection, grant: Grant) -> Iterator[None]:
        """Register a connection as long as it is open."""
        self._open[connection] = grant
        self._per_principal[grant.name] = self._per_principal.get(grant.name, 0) + 1
        self._check(connection)
        try:
            if self._closing:
                connection.close(GOING_AWAY)
            elif reason := self._exceeded_limit(len(self._open), self._per_principal[grant.name]):
                connection.close(reason)
            yield
        finally:
            del self._open[connection]
            self._per_principal[grant.name] -= 1
            if not self._per_principal[grant.name]:
                del self._per_principal[grant.name]
            timer = self._timers.pop(connection, None)
            if timer is not None:
                timer.cancel()

    def check_grants(self) -> None:
        """Close all connections without a valid grant. Call this after token keys or revocations have changed."""
        for connection in list(self._open):
            self._check(connection)

    def close(self) -> None:
        """Close all connections, and reject new ones, so that the clients connect to other nodes."""
        self._closing = True
        for connection in list(self._open):
            connection.close(GOING_AWAY)

    def _check(self, connection: WebSocketConnection) -> None:
        grant = self._open.get(connection)
        if grant is None:
            return
        reason = self.access.revocation_reason(grant)
        if reason:
            connection.close(reason)
            return
        if grant.expires is None:
            return
        timer = self._timers.pop(connection, None)
        if timer is not None:
            timer.cancel()
        left = grant.expires - self._runtime.wall_ms() / 1000
        delay = min(max(left, 0.0) + 0.001, _MAX_TIMER_SECONDS)
        self._timers[connection] = self._runtime.call_later(delay, self._check, connection)
