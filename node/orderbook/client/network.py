"""A client of a group: send orders, and receive fills, events and the book.

    from orderbook import Fill, Order, Side
    from orderbook.client.network import connect

    network = await connect("https://node-1:8443, https://node-2:8443", token_file="token")

    orders = network.streams.produce(Order)
    outcome = await orders.send(Order(1, "ETH/USDC", Side.BID, price=300000, quantity=10))
    print(outcome.rejected or outcome.fills)

    async for fill in network.streams.consume(Fill, pair="ETH/USDC"):
        print(fill)

    await network.close()

A stream uses one node at a time. If the node fails, the stream continues at the next one: each order is executed once,
and no fill is missing or repeated.
"""

from __future__ import annotations

import logging
import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Any, overload

import aiohttp

from orderbook.book import Fill, Order
from orderbook.client.addresses import node_urls
from orderbook.client.credentials import ClientCredentials
from orderbook.client.feed import FEEDS, Feed, open_feed
from orderbook.client.order_stream import OrderStream
from orderbook.client.producer import SESSION_TIMEOUT_MS, OrderProducer
from orderbook.client.websockets import WebSocketFeedSource
from orderbook.protocol.market_data import BookDelta, BookSnapshot, EventSequence, LoggedEvent, ResumeToken
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.sockets import DialledSocket
from raftgroup.runtime import Runtime
from raftgroup.sessions.client import SessionClient
from raftgroup.tracing import Tracer

logger = logging.getLogger("orderbook.client")


async def connect(
    addresses: str | Sequence[str],
    token: str | None = None,
    *,
    token_file: str | Path | None = None,
    ca: str | Path | None = None,
    server_name: str | None = None,
    tls: ssl.SSLContext | bool = True,
    tracer: Tracer | None = None,
) -> ClientNetwork:
    """Return a client of running nodes. It connects when a stream is opened.

    addresses: URLs (https://host:port or http://host:port), as a list or separated by commas.
    token: a JWT.
    token_file: a file with a JWT, which is read for each connection, so that the token can be renewed.
    ca: a PEM file with the authorities to trust instead of the system's. It is read for each connection, too.
    server_name: the name in the nodes' certificates, if it differs from the host of the URL.
    tls: a context to use instead of ``ca``.
    tracer: receives a span for each batch of orders. The spans of the nodes are its children.

    Raises ValueError if a URL is invalid, a file can't be read, or mutually exclusive arguments are given.
    """
    file = Path(token_file) if token_file is not None else None
    authorities = Path(ca) if ca is not None else None
    credentials = ClientCredentials(token, file, tls, server_name, authorities)
    return ClientNetwork(node_urls(addresses, credentials), credentials, tracer)


class ClientNetwork:
    """A client of one or more nodes. ``connect`` returns it.

    ``failure`` is the exception that stopped a stream because of a bug; None otherwise.
    """

    def __init__(self, addresses: Sequence[str], credentials: ClientCredentials, tracer: Tracer | None) -> None:
        self.failure: BaseException | None = None
        self._runtime = AsyncioRuntime(self._failed)
        self._http = aiohttp.ClientSession(ws_response_class=DialledSocket)
        self.streams = ClientStreams(self._runtime, self._http, addresses, credentials, tracer)

    async def close(self) -> None:
        """Close all streams and connections.

        This cancels the open orders of producers with ``cancel_on_disconnect``.
        """
        await self.streams.close()
        await self._http.close()

    def _failed(self, error: BaseException) -> None:
        logger.critical("a stream of this client failed: %s", error, exc_info=error)
        self.failure = self.failure or error


class ClientStreams:
    """The streams of a client, ``network.streams``."""

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        addresses: Sequence[str],
        credentials: ClientCredentials,
        tracer: Tracer | None = None,
    ) -> None:
        self._runtime = runtime
        self._http = http
        self._addresses = list(addresses)
        self._credentials = credentials
        self._tracer = tracer
        self._open: list[Feed[Any] | OrderProducer] = []

    def produce(
        self,
        item_type: type[Order],
        *,
        cancel_on_disconnect: bool = False,
        session_timeout_ms: int = SESSION_TIMEOUT_MS,
    ) -> OrderProducer:
        """Open a stream of orders to the group: ``produce(Order)``.

        cancel_on_disconnect: cancel the open orders of this stream when it is closed, or when the client was unable to
            reach the group for ``session_timeout_ms``.
        """
        if item_type is not Order:
            raise TypeError(f"a client can produce only Order; {item_type.__qualname__} needs a member of the network")
        stream = OrderStream(self._runtime, self._http, self._addresses, self._credentials)
        session = SessionClient(
            self._runtime, stream, timeout_ms=session_timeout_ms, cancel_on_close=cancel_on_disconnect
        )
        producer = OrderProducer(
            self._runtime,
            session,
            read=lambda answer: answer,
            is_connected=lambda: stream.is_connected,
            on_close=stream.close,
            refusal=lambda: stream.refusal,
            tracer=self._tracer,
        )

        def on_change() -> None:
            session.reconnected()
            producer.conditions.check()

        stream.on_connected = stream.on_refused = on_change
        self._add(producer)
        return producer

    @overload
    def consume(
        self,
        item_type: type[Fill[int]],
        *,
        pair: str | None = None,
        start: ResumeToken | EventSequence | None = None,
        patience: float = 10.0,
    ) -> Feed[Fill[int]]: ...

    @overload
    def consume(
        self,
        item_type: type[LoggedEvent],
        *,
        pair: str | None = None,
        start: ResumeToken | EventSequence | None = None,
        patience: float = 10.0,
    ) -> Feed[LoggedEvent]: ...

    @overload
    def consume(
        self,
        item_type: type[BookDelta],
        *,
        pair: str | None = None,
        start: ResumeToken | EventSequence | None = None,
        patience: float = 10.0,
    ) -> Feed[BookSnapshot | BookDelta]: ...

    def consume(self, item_type: type[Any], **options: Any) -> Feed[Any]:
        """Open a stream from the group.

        ``consume(Fill)``, ``consume(LoggedEvent)`` and ``consume(BookDelta)`` return a ``Feed``:

        pair: only this pair, instead of all.
        start: the ``ResumeToken`` or the sequence to start from, by default the next event. ``(0, 0)`` requests all
            events since the group was created.
        patience: the time in seconds to wait for unreachable nodes before events are given up as lost.
        """
        if item_type not in FEEDS:
            raise TypeError(f"a client can consume only Fill, LoggedEvent and BookDelta, not {item_type.__qualname__}")
        source = WebSocketFeedSource(self._http, self._addresses, self._credentials)
        stream = open_feed(self._runtime, source, item_type, **options)
        self._add(stream)
        return stream

    async def close(self) -> None:
        for stream in self._open:
            await stream.close()

    def _add(self, stream: Feed[Any] | OrderProducer) -> None:
        self._open = [*(each for each in self._open if not each.closed), stream]
