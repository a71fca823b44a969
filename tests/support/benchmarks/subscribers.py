"""``tests/tools/benchmarks.py feed``: measure how late many subscribers get events, and how much they slow down orders.

The load of ``http_orders`` runs twice: first alone, then with subscribers that read all events at one node, as msgpack.
The delay of an event is its arrival minus the log time of its entry; all processes use the clock of this machine.

This measures the WebSocket API itself. Decoding each event for each subscriber would take more processor time than the
nodes need, so the subscribers don't use ``AsyncClient``. Most of them discard what they read (``Sink``). A few, from
the first to the last one that connects, store their frames with the time of arrival, and decode them after the load
(``Probe``). The sinks count bytes, which shows whether some get less.
"""

from __future__ import annotations

import asyncio
from base64 import b64encode
from contextlib import AsyncExitStack, suppress
from time import time
from typing import Any, NamedTuple, cast

import aiohttp

from orderbook.bench.nodes import (
    client_of,
    define_pairs,
    have_equal_states,
    leader_first,
    percentiles,
    until_applied,
    urls_of,
)
from orderbook.protocol.feed_frames import MSGPACK_SUBPROTOCOL, FeedFrameKind, unpack_feed_frame
from orderbook.server.local_group import LocalGroup
from raftgroup.network.http_server import connection_capacity
from support.benchmarks.http_orders import MIX, Dialler, post_orders_in_child

PROBES = 4
LINGER_SECONDS = 0.5  # the sinks stay for so long after the last order, while its events are sent
CATCH_UP_SECONDS = 300.0
SPARE_CONNECTIONS = 100  # for status requests
_PATH = "/v1/streams/events"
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
            f"GET {_PATH} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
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
    """A subscriber that stores its frames, and decodes them later."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse[bool]) -> None:
        self.disconnected = False
        self._socket = socket
        self._frames: asyncio.Queue[tuple[float, bytes] | None] = asyncio.Queue()  # with their times of arrival
        self._recording = asyncio.create_task(self._record())

    async def delays(self, last_index: int) -> list[float]:
        """Return the delay of each event in seconds. Waits for ``last_index``, unless the connection ends before."""
        delays: list[float] = []
        next_index = 0  # of the first entry that was not received completely
        while next_index <= last_index:
            received = await self._frames.get()
            if received is None:
                self.disconnected = True
                break
            arrived_at, frame = received
            match unpack_feed_frame(frame):
                case [FeedFrameKind.EVENTS, entries, is_continued, *_]:
                    for index, time_ms, events in entries:
                        delays += [arrived_at - time_ms / 1000] * len(events)
                        next_index = index if is_continued else index + 1
                case [FeedFrameKind.MARK, index, *_]:
                    next_index = index
        return delays

    async def close(self) -> None:
        self._recording.cancel()
        await self._socket.close()

    async def _record(self) -> None:
        with suppress(ConnectionError):
            while (message := await self._socket.receive()).type is aiohttp.WSMsgType.BINARY:
                self._frames.put_nowait((time(), message.data))
        self._frames.put_nowait(None)


async def measure(group: LocalGroup, load: FeedLoad) -> dict[str, Any]:
    """Run ``load`` in a running group. Raises RuntimeError if an order failed, ConnectionError and TimeoutError."""
    nodes = await leader_first(group)
    addresses = urls_of(nodes)
    async with client_of(group, nodes) as client, AsyncExitStack() as opened:
        await define_pairs(client)
        alone = await post_orders_in_child(addresses[0], group.ca, load.connections, load.seconds)
        await until_applied(client, group)
        sinks, probes = await _subscribe(group, addresses[0 if load.at_leader else 1], load.subscribers, opened)
        posted = await post_orders_in_child(addresses[0], group.ca, load.connections, load.seconds)
        await asyncio.sleep(LINGER_SECONDS)
        received = [sink.bytes for sink in sinks] or [0]
        disconnected = sum(sink.disconnected for sink in sinks)
        for sink in sinks:
            sink.close()
        async with asyncio.timeout(CATCH_UP_SECONDS):
            statuses = await until_applied(client, group)
            delays = [sorted(await probe.delays(statuses[0].applied)) for probe in probes]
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
        "state_hash_equal": have_equal_states(statuses),
        "mix": MIX,
        "load": load._asdict(),
    }


async def _subscribe(
    group: LocalGroup, address: str, count: int, opened: AsyncExitStack
) -> tuple[list[Sink], list[Probe]]:
    """Connect ``count`` subscribers. The probes are spread evenly, since a node serves subscribers in order."""
    connection_capacity(count)
    http, dialler = await opened.enter_async_context(group.http_session()), Dialler(address, group.ca)
    probed = {(count - 1) * number // (PROBES - 1) for number in range(PROBES)}
    sinks: list[Sink] = []
    probes: list[Probe] = []
    for number in range(count):
        if number in probed:
            probes.append(Probe(await http.ws_connect(address + _PATH, protocols=[MSGPACK_SUBPROTOCOL])))
            opened.push_async_callback(probes[-1].close)
        else:
            sinks.append(await dialler.connect(Sink))
            opened.callback(sinks[-1].close)
            await sinks[-1].subscribe(dialler.host)
    return sinks, probes
