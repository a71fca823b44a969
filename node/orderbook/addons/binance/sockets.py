"""The WebSocket of a client, with a bounded queue, so that a slow reader delays no other client.

The sum of all queues is bounded too: above ``MAX_TOTAL_BYTES``, a client without a key gets only a short queue. Such
a client also waits for a turn before its socket is accepted, after each message, and before each write.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field

from aiohttp import WSCloseCode, WSMsgType, web

from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.gateway.keys import ApiKey
from raftgroup.lowlevel.client import AcceptedSocket, write_now
from raftgroup.lowlevel.member import Budgets
from raftgroup.lowlevel.network import ConnectionSlots, mark_authenticated, mark_processed

MAX_MESSAGE_BYTES = 32 << 10
MAX_UNREAD_BYTES = 2 * MAX_MESSAGE_BYTES  # of a stranger; aiohttp parses at once all frames that arrive together
_FRAME_BYTES = 8  # the most that a client's frame has besides its data
MAX_QUEUED_BYTES = 4 << 20
MAX_TOTAL_BYTES = 16 << 20
SHORT_QUEUE_BYTES = 16 << 10
MAX_SUBSCRIPTIONS = 1024
MAX_TOTAL_SUBSCRIPTIONS = 16_384  # to market data
MESSAGES_A_TURN = 8
PING_SECONDS = 20.0  # as at Binance; proxies such as nginx close a connection that is quiet for 60 s
SILENCE_SECONDS = 60.0  # aiohttp then pings once more, and disconnects the client after half of this time


@dataclass
class Totals:
    """What all sockets of a gateway share: the bytes in their queues, and the subscriptions to market data.

    Behind a proxy, ``forwarded`` has the sockets without a key. The port knows only the proxy's address, so it would
    evict those of all clients alike.
    """

    size: int = 0
    subscriptions: Budgets = field(default_factory=lambda: Budgets(MAX_TOTAL_SUBSCRIPTIONS))
    forwarded: ConnectionSlots[ClientSocket] | None = None


class ClientSocket:
    """Messages can be queued before ``serve`` accepts the connection. ``keys`` are those that it has used.

    ``on_overflow`` is called when the client is too slow. It must end the subscriptions, which still cost time.
    """

    def __init__(self, request: web.Request, totals: Totals, turn: Callable[[], Awaitable[None]]) -> None:
        self.request = request
        self.totals = totals
        self.is_stranger = True
        self.on_overflow: Callable[[], None] = lambda: None
        self._turn = turn
        self.keys: dict[str, ApiKey] = {}
        self.response = AcceptedSocket(
            max_msg_size=MAX_MESSAGE_BYTES, heartbeat=SILENCE_SECONDS, compress=False, autoping=False
        )
        if not self.response.can_prepare(request):
            raise SpotError(Code.UNSUPPORTED, "this path requires a WebSocket", 426)
        self._queue: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._queued_bytes = 0
        self._close_reason = ""

    def admit(self, address: str) -> None:
        """Take a slot of ``Totals.forwarded``. If none is free, the address with the most loses its oldest socket."""
        evicted = None if self.totals.forwarded is None else self.totals.forwarded.admit(self, address)
        if evicted is not None and evicted.request.transport is not None:
            evicted.request.transport.abort()

    def mark_known(self) -> None:
        """Stop treating the client as a stranger."""
        self.is_stranger = False
        self._free_slot()

    def authenticate(self, key: ApiKey) -> None:
        """Record that the connection depends on a key, and protect it from eviction."""
        self.keys[key.key] = key
        self.mark_known()
        mark_authenticated(self.request, key.trader)

    def send(self, message: bytes, *, at_once: bool = False) -> None:
        """Queue a message. ``at_once`` is for an answer; a stream's message to many clients must not block."""
        is_short = self.is_stranger and self.totals.size > MAX_TOTAL_BYTES
        if self._queued_bytes > (SHORT_QUEUE_BYTES if is_short else MAX_QUEUED_BYTES):
            self.close("the client reads too slowly")
            self.on_overflow()
        if not self._close_reason and not (at_once and self._write_now(message)):
            self._count(len(message))
            self._queue.put_nowait(message)

    def _write_now(self, message: bytes) -> bool:
        """Write a message without waking ``_write``, unless it must wait for other messages or for a turn."""
        response = self.response
        is_free = not (self.is_stranger or self._queued_bytes or response.closed)
        return is_free and write_now(response, response.transport, message, text=True)

    def close(self, reason: str) -> None:
        """End the connection after the queued messages. Clients then reconnect and query the present state."""
        if not self._close_reason:
            self._close_reason = reason
            self._queue.put_nowait(None)

    def release(self) -> None:
        """Remove the socket and its unsent messages from the totals. Call it after the connection has ended."""
        self._count(-self._queued_bytes)
        self._free_slot()

    def _free_slot(self) -> None:
        if self.totals.forwarded is not None:
            self.totals.forwarded.release(self)

    def _count(self, size: int) -> None:
        self._queued_bytes += size
        self.totals.size += size

    async def serve(self, answer: Callable[[str], Awaitable[bytes]]) -> None:
        """Accept the connection, and answer its messages one after the other until it ends."""
        with suppress(ConnectionError):  # the client has left during the handshake, or directly after a ping
            await self._pause()
            await self.response.prepare(self.request)
            # A separate task, because otherwise each message would resume all the coroutines that await this one.
            await asyncio.create_task(self._read(answer))

    async def _read(self, answer: Callable[[str], Awaitable[bytes]]) -> None:
        writing, pinging = asyncio.create_task(self._write()), asyncio.create_task(self._ping())
        try:
            read = 0
            async for message in self.response:
                if message.type is not WSMsgType.ERROR:
                    mark_processed(self.request, _FRAME_BYTES + len(message.data))
                if message.type is WSMsgType.PING:  # aiohttp would answer any number of them without a pause
                    await self.response.pong(message.data)
                elif message.type is WSMsgType.PONG:
                    pass
                elif message.type is not WSMsgType.TEXT:
                    self.close("messages must be text")
                elif not self._close_reason:
                    self.send(await answer(message.data), at_once=True)
                read += 1
                if self.is_stranger or read % MESSAGES_A_TURN == 0:
                    await self._pause()
        finally:
            pinging.cancel()
            self.close("closed")
            await writing

    async def _pause(self) -> None:
        await (self._turn() if self.is_stranger else asyncio.sleep(0))

    async def _ping(self) -> None:
        """Ping at fixed times. aiohttp alone pings only a silent client, and gives it half that time for the pong."""
        with suppress(ConnectionError):  # the reading side ends too
            while True:
                await asyncio.sleep(PING_SECONDS)
                await self.response.ping()

    async def _write(self) -> None:
        with suppress(ConnectionError):  # the reading side ends too
            left = 0  # messages of the present turn
            while (message := await self._queue.get()) is not None:
                if self.is_stranger and not left:
                    await self._turn()
                    left = min(1 + self._queue.qsize(), MESSAGES_A_TURN)
                left = max(0, left - 1)
                self._count(-len(message))
                await self.response.send_frame(message, WSMsgType.TEXT)
            await self.response.close(code=WSCloseCode.GOING_AWAY, message=self._close_reason.encode())
