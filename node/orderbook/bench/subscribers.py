"""``orderbook bench feed``: measure how late many subscribers get events, and how much they slow down orders.

The load of ``http_orders`` runs twice: first alone, then with subscribers that read all events at one node, as msgpack.
The delay of an event is its arrival minus the log time of its entry; all processes use the clock of this machine.

Decoding each event for each subscriber would take more processor time than the nodes need. Most subscribers therefore
discard what they read (``Sink``). A few, from the first to the last one that connects, store their frames with the time
of arrival, and decode them after the load (``Probe``). The sinks count bytes, which shows whether some get less.
"""

from __future__ import annotations

import asyncio
from base64 import b64encode
from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress
from time import time
from typing import Any, NamedTuple, cast

from orderbook.bench.http_orders import MIX, Dialler, post_orders_in_child
from orderbook.bench.nodes import define_pairs, leader_first, percentiles, until_applied, urls_of
from orderbook.client.feed import Feed, FeedConnection
from orderbook.client.websockets import WebSocketFeedSource
from orderbook.protocol.feed_frames import MSGPACK_SUBPROTOCOL, FeedKind, FeedRequest
from orderbook.protocol.market_data import LoggedEvent
from orderbook.server.local_group import LocalGroup
from raftgroup.network.http_server import room_for_connections
from raftgroup.runtime import Runtime

PROBES = 4
LINGER_SECONDS = 0.5  # the sinks stay for so long after the last order, while its events are sent
CATCH_UP_SECONDS = 300.0
SPARE_CONNECTIONS = 100  # for status requests
_DISCARDED = memoryview(bytearray(256 << 10))


class FeedLoad(NamedTuple):
    """``subscribers`` read at the leader or at a follower, while ``connections`` post orders for ``seconds``."""

    subscribers: int
    at_leader: bool
    connections: int
    seconds: float

    def environment(self) -> dict[str, str]:
        """Return the configuration with which a node accepts this many clients."""
        connections = self.subscribers + self.connections + SPARE_CONNECTIONS
        return {
            "ORDERBOOK_STREAMS__MAX_OPEN": str(self.subscribers),
            "ORDERBOOK_MAX_CLIENT_CONNECTIONS": str(2 * connections),  # a node reserves some for new connections
        }


class Sink(asyncio.BufferedProtocol):
    """A subscriber that only counts bytes."""

    def __init__(self) -> None:
        self.bytes = 0
        self.disconnected = False
        self._response = b""  # to the handshake
        self._answered = asyncio.Event()

    async def subscribe(self, host: str) -> None:
        """Open the WebSocket. Raises ConnectionError if the node rejects it."""
        self._transport.write(
            f"GET /v1/streams/events HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {b64encode(bytes(16)).decode()}\r\n"
            f"Sec-WebSocket-Protocol: {MSGPACK_SUBPROTOCOL}\r\n\r\n".encode()
        )
        await self._answered.wait()
        if not self._response.startswith(b"HTTP/1.1 101"):
            raise ConnectionError(f"the node rejected a subscriber: {self._response!r}")

    def close(self) -> None:
        self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self.disconnected = True
        self._answered.set()

    def get_buffer(self, sizehint: int) -> memoryview:
        return _DISCARDED

    def buffer_updated(self, nbytes: int) -> None:
        self.bytes += nbytes
        if not self._answered.is_set():
            self._response += _DISCARDED[:nbytes]
            if b"\r\n\r\n" in self._response:
                self._answered.set()


class Probe:
    """A subscriber that stores its frames. To decode them later, it acts as the source and connection of a ``Feed``."""

    def __init__(self, connection: FeedConnection) -> None:
        self.addresses: Sequence[str] = ["recording"]
        self.disconnected = False
        self._connection = connection
        self._frames: asyncio.Queue[tuple[float, bytes | None]] = asyncio.Queue()
        self._arrived_at = 0.0  # of the frame that is being decoded
        self._recording = asyncio.create_task(self._record())

    async def delays(self, runtime: Runtime, last_index: int) -> list[float]:
        """Return the delay of each event in seconds. Waits for ``last_index``, unless the connection ends before."""
        self._last_index = last_index
        # With ahead=1 the feed requests a frame only after it has returned all events of the previous one.
        self._feed: Feed[LoggedEvent] = Feed(runtime, self, FeedKind.EVENTS, ahead=1)
        return [self._arrived_at - event.time_ms / 1000 async for event in self._feed if event.time_ms is not None]

    async def open(self, address: str, request: FeedRequest) -> FeedConnection:
        return self

    async def receive(self) -> bytes | None:
        token = self._feed.token
        if token is None or token.next < (self._last_index + 1, 0):
            self._arrived_at, frame = await self._frames.get()
            if frame is not None:
                return frame
            self.disconnected = True
        await self._feed.close()
        return None

    async def close(self) -> None:
        self._recording.cancel()
        await self._connection.close()

    async def _record(self) -> None:
        with suppress(ConnectionError):
            while (frame := await self._connection.receive()) is not None:
                self._frames.put_nowait((time(), frame))
        self._frames.put_nowait((time(), None))


async def measure(runtime: Runtime, group: LocalGroup, load: FeedLoad) -> dict[str, Any]:
    """Run ``load`` in a running group. Raises RuntimeError if an order failed, ConnectionError and TimeoutError."""
    async with group.http_session() as http, AsyncExitStack() as opened:
        addresses = urls_of(await leader_first(http, group))
        await define_pairs(runtime, http, addresses)
        alone = await post_orders_in_child(addresses[0], group.ca, load.connections, load.seconds)
        await until_applied(http, group)
        address = addresses[0 if load.at_leader else 1]
        source, dialler = WebSocketFeedSource(http, [address]), Dialler(address, group.ca)
        sinks, probes = await _subscribe(source, dialler, load.subscribers, opened)
        posted = await post_orders_in_child(addresses[0], group.ca, load.connections, load.seconds)
        await asyncio.sleep(LINGER_SECONDS)
        received = [sink.bytes for sink in sinks] or [0]
        disconnected = sum(sink.disconnected for sink in sinks)
        for sink in sinks:
            sink.close()
        async with asyncio.timeout(CATCH_UP_SECONDS):
            statuses = await until_applied(http, group)
            delays = [sorted(await probe.delays(runtime, statuses[0]["applied"])) for probe in probes]
    of_each_probe = [percentiles(seconds, (50, 99)) for seconds in delays if seconds]
    return {
        "delay_ms": max(of_each_probe, key=lambda delay: delay["p99"], default=None),
        "orders_per_second": posted.orders_per_second,
        "orders_per_second_without_subscribers": alone.orders_per_second,
        "latency_ms": posted.latency_ms,
        "orders": posted.orders,
        "events_per_subscriber": min(map(len, delays)),
        "bytes_per_subscriber": {"min": min(received), "max": max(received)},
        "disconnected": disconnected + sum(probe.disconnected for probe in probes),
        "state_hash_equal": len({status["state_hash"] for status in statuses}) == 1,
        "mix": MIX,
        "load": load._asdict(),
    }


async def _subscribe(
    source: WebSocketFeedSource, dialler: Dialler, count: int, opened: AsyncExitStack
) -> tuple[list[Sink], list[Probe]]:
    """Connect ``count`` subscribers. The probes are spread evenly, since a node serves subscribers in order."""
    room_for_connections(count)
    probed = {(count - 1) * number // (PROBES - 1) for number in range(PROBES)}
    sinks: list[Sink] = []
    probes: list[Probe] = []
    for number in range(count):
        if number in probed:
            probes.append(Probe(await source.open(source.addresses[0], FeedRequest(FeedKind.EVENTS))))
            opened.push_async_callback(probes[-1].close)
        else:
            sinks.append(await dialler.connect(Sink))
            opened.callback(sinks[-1].close)
            await sinks[-1].subscribe(dialler.host)
    return sinks, probes
