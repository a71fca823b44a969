"""The backend of a client: a group. Commands travel in a session, reads over HTTP, and feeds over WebSockets.

A command with an idempotency key needs no session. It travels over HTTP, as the same bytes.

The connections belong to the event loop of the first call. They end with ``close``, with that loop, or when the client
is no longer referenced.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from math import inf
from typing import Any, NamedTuple

import aiohttp

from orderbook.book import CancelAll, CancelOrder, Command, CommandResult, Fills, FinishedOrders, OpenOrders, Orders
from orderbook.book.messages.codec import pack_batch
from orderbook.client import routes
from orderbook.client.backend import Consistency, Start, call_started
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import ApiRejected, OutcomeUnknown, Unreachable
from orderbook.client.pairs import Listing
from orderbook.client.transport.background import SHUTDOWN_SECONDS
from orderbook.client.transport.batches import BATCH_COMMANDS, Batches
from orderbook.client.transport.feed import Feed
from orderbook.client.transport.http import Document, HttpConnection
from orderbook.client.transport.order_stream import OrderStream
from orderbook.client.transport.proxies import request_class
from orderbook.client.transport.websockets import WebSocketFeedSource
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import ResumeToken
from orderbook.protocol.versions import version_note
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.client import DialledSocket, SessionClient
from raftgroup.tracing import Tracer

HISTORY_ROWS = 1000  # in an answer
_LONGEST_POLL = 2.0  # seconds
_ABSENT = ("unknown_order", "unknown_pair", "no_accounts")  # errors of the API for which a query finds nothing
_LISTS = (Fills, Orders, FinishedOrders)

logger = logging.getLogger("orderbook.client")


class Settings(NamedTuple):
    """See ``AsyncClient``."""

    nodes: list[str]
    credentials: ClientCredentials
    timeout: float
    attempt_timeout: float
    cancel_on_disconnect: bool
    session_timeout_ms: int
    tracer: Tracer | None
    http: aiohttp.ClientSession | None
    answer_bytes: int
    proxies: Mapping[str, str]


class Remote:
    """Each connection is opened when it is first needed. So this object can be created without an event loop."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._own_http: aiohttp.ClientSession | None = None
        self._batches: Batches | None = None
        self._feeds: list[Feed[Any]] = []
        self._sessions: list[tuple[SessionClient, OrderStream]] = []
        self._stream: OrderStream | None = None  # of ``_batches``
        self._loop: asyncio.AbstractEventLoop | None = None
        self._lifetime: AsyncGenerator[None, None] | None = None
        self._timeout = settings.timeout or settings.attempt_timeout
        self._is_closed = False
        self._failure: BaseException | None = None

    @cached_property
    def _runtime(self) -> AsyncioRuntime:
        self.check_loop()
        return AsyncioRuntime(self._failed)

    @cached_property
    def _connection(self) -> HttpConnection:
        settings = self.settings
        return HttpConnection(
            self._runtime,
            self._http(),
            settings.nodes,
            settings.credentials,
            attempt_timeout=settings.attempt_timeout,
            timeout=settings.timeout,
            answer_bytes=settings.answer_bytes,
        )

    @property
    def connection(self) -> HttpConnection:
        """Raises RuntimeError in another event loop, after ``close``, or after a bug in a background task."""
        self.check_loop()
        if self._is_closed:
            raise RuntimeError("this client is closed")
        if self._failure is not None:
            raise RuntimeError("a background task of this client has failed") from self._failure
        return self._connection

    def check_loop(self) -> None:
        """Raise RuntimeError unless the running event loop is that of the first call."""
        loop = asyncio.get_running_loop()
        if self._loop is None and not self._is_closed:
            self._loop, self._lifetime = loop, self._live()
            with suppress(StopIteration):
                self._lifetime.asend(None).send(None)
        elif self._loop not in (None, loop):
            raise RuntimeError(
                "this client belongs to another event loop; create an AsyncClient in each asyncio.run, or use Client"
            )

    def submit(self, commands: Sequence[Command], key: str | None) -> Awaitable[list[CommandResult[int]]]:
        started = call_started.get() or self.monotonic()
        if key is not None:
            method = "DELETE" if isinstance(commands[0], CancelOrder | CancelAll) else "POST"  # a node prefers cancels
            return self._execute_with_key(method, pack_batch(commands[:1]), key, started)
        return self.batches().submit(commands, started + self._timeout if len(commands) <= BATCH_COMMANDS else inf)

    def batches(self) -> Batches:
        is_usable = not self._is_closed and self._failure is None and asyncio.get_running_loop() is self._loop
        if self._batches is None or not is_usable:  # ``connection`` raises the reason
            settings, stream = self.settings, self._order_stream()
            # Leave a silent node while there is still time for another one.
            stream.reply_seconds = min(stream.reply_seconds, max(settings.attempt_timeout, settings.timeout / 2))
            new_session = partial(
                SessionClient,
                self._runtime,
                stream,
                timeout_ms=settings.session_timeout_ms,
                cancel_on_close=settings.cancel_on_disconnect,
            )
            self._batches = Batches(self._runtime, stream, new_session, self._timeout, settings.tracer)
            stream.on_connected = stream.on_refused = self._batches.on_connection
            self._stream = stream
        return self._batches

    async def settle(self) -> None:
        await self.wait_for_abandoned(None)
        if self._batches is not None:
            await self._batches.settle(self._time_left(call_started.get() or self.monotonic()))

    async def wait_for_abandoned(self, key: str | None) -> None:
        """A command without a key joins the session, which keeps its commands in order."""
        if key is not None or self.connection.is_sending_keys:  # most cancels skip the cost of the waits
            await self._wait_for_abandoned(call_started.get() or self.monotonic(), with_session=key is not None)

    async def _wait_for_abandoned(self, started: float, *, with_session: bool) -> None:
        await self.connection.wait_for_abandoned(self._time_left(started))
        if with_session and self._batches is not None:
            await self._batches.wait_for_abandoned(self._time_left(started))

    async def read(self, path: str, query: Mapping[str, Any], **options: Any) -> Document:
        """Send a GET request. Unless it is weak, it sees the commands of abandoned calls that will ever be executed."""
        started = call_started.get() or self.monotonic()
        if query.get("consistency") != "weak":
            await self._wait_for_abandoned(started, with_session=True)
        return await self.connection.call("GET", path, query=query, started=started, **options)

    async def query(self, query: Any, consistency: Consistency) -> tuple[Any, int]:
        page, index, has_more = await self._query_page(query, consistency)
        if not isinstance(query, Orders):
            return page, index
        found = {order.id: order for order in page}
        while has_more and len(found) != query.limit:
            rest = query._replace(after=(page[-1].id, page[-1].arrival), limit=query.limit and query.limit - len(found))
            page, _, has_more = await self._query_page(rest, consistency)
            for order in page:
                found.pop(order.id, None)  # an amend between two pages moves an order to the end
                found[order.id] = order
        return list(found.values()), index

    async def _query_page(self, query: Any, consistency: Consistency) -> tuple[Any, int, bool]:
        """Return the value, its index, and whether the node has left out further rows."""
        (path, parameters), read = routes.request_of_query(query)
        try:
            answer = await self.read(path, {**parameters, "consistency": consistency})
        except ApiRejected as error:
            if error.code not in _ABSENT or isinstance(query, OpenOrders):
                raise
            return [] if isinstance(query, _LISTS) else error.document.get("order_id"), error.document["index"], False
        with self.connection.reading():
            return read(answer), answer["index"], answer.get("more", False)

    async def listing(self, consistency: Consistency) -> Listing:
        answer = await self.read("/v1/pairs", {"consistency": consistency})
        with self.connection.reading():
            decimals = None if answer["accounts"] == "none" else answer["decimals"]
            return Listing(routes.pairs_of(answer), decimals, answer["halted"])

    async def history(self, table: str, parameters: Mapping[str, Any], limit: int | None) -> list[Document]:
        """Read pages: forwards from ``start_ms``, or else backwards from the end."""
        query = dict(parameters)
        is_forwards = query["start_ms"] is not None
        rows: list[Document] = []
        while True:
            size = HISTORY_ROWS if limit is None else min(HISTORY_ROWS, limit - len(rows))
            answer = await self.read(f"/v1/history/{table}", query | {"limit": size})
            page = answer["records" if table == "audit" else table]
            wanted = [row for row in page if table == "candles" or _is_within(row, parameters)]
            rows = rows + wanted if is_forwards else wanted + rows
            if len(wanted) < size or len(rows) == limit:
                if answer["gaps"] and table != "candles":
                    logger.warning("the history has gaps, so %s may be missing; GET /v1/history lists them", table)
                return rows
            query |= _next_page(table, page, is_forwards)

    async def has_all_trades(self, pair: str, trader: str, start_ms: int | None) -> bool:
        """Ask for the first trade by its id, which fails only if retention has deleted a trade of this trader."""
        first = {"from_id": 1} if start_ms is None else {"start_ms": start_ms, "complete": "true"}
        query = {"pair": pair, "own": "true", "trader": trader or None, "limit": 1, **first}
        try:
            answer = await self.read("/v1/history/fills", query)
        except ApiRejected as error:
            if error.code != "not_retained":
                raise
            return False
        return start_ms is not None or not answer["gaps"]

    async def withdrawals(self, trader: str) -> Document:
        """Read pages. If the incarnation changes meanwhile, begin again."""
        read = partial(self.read, "/v1/withdrawals")
        query = {"trader": trader or None, "limit": routes.MAX_ROWS}
        answer = await read(query=query)
        while answer["more"]:
            page = await read(query=query | {"after": routes.joined(answer["withdrawals"][-1]["sequence"])})
            if page["incarnation"] != answer["incarnation"]:
                return await self.withdrawals(trader)
            answer = page | {"withdrawals": answer["withdrawals"] + page["withdrawals"]}
        return answer

    async def transfer(self, reference: str, wait: float) -> Document:
        wait = min(wait, _LONGEST_POLL)
        query = {"reference": reference, "wait_ms": round(wait * 1000)}
        timeout = wait + min(self.settings.attempt_timeout, self._timeout)
        return await self.read("/v1/transfer", query, attempt_timeout=timeout)

    def new_reference(self) -> str:
        return secrets.token_hex(16)

    async def subscribe(
        self, kind: FeedKind, pair: str | None, start: Start, trader: str | None = None
    ) -> Subscription:
        feed = self.open_feed(kind, pair, start, trader=trader, known_only=True)
        try:
            await feed.when(self._timeout).subscribed()
        except BaseException as error:
            await feed.close()
            if isinstance(error, TimeoutError):
                raise Unreachable(feed.problems or {self.connection.address: "no answer"}, "") from None
            raise
        return Subscription(self, feed)

    def open_feed(self, kind: FeedKind, pair: str | None, start: Start, **options: Any) -> Feed[Any]:
        nodes = self.nodes()  # raises if this client is closed, before a pool is opened
        source = WebSocketFeedSource(self._http(), nodes, self.settings.credentials)
        feed: Feed[Any] = Feed(self._runtime, source, kind, pair=pair, start=start, **options)
        self._feeds = [*(each for each in self._feeds if not each.closed), feed]
        return feed

    def open_session(self, **options: Any) -> SessionClient:
        stream = self._order_stream()
        session = SessionClient(self._runtime, stream, **options)
        stream.on_connected = stream.on_refused = session.reconnected
        self._sessions.append((session, stream))
        return session

    def principal(self) -> str:
        return self.settings.credentials.subject

    def version_note(self) -> str:
        return version_note(self._connection.node_version or (self._batches.node_version if self._batches else ""))

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def time_ms(self) -> int:
        return time.time_ns() // 1_000_000

    @cached_property
    def monotonic(self) -> Callable[[], float]:
        return self._runtime.monotonic

    async def close(self) -> None:
        if not self._is_closed and self._lifetime is not None:
            self.check_loop()
            await self._lifetime.aclose()
        self._is_closed = True

    def close_soon(self, close: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run ``close`` on the event loop of this client. The garbage collector can call this on any thread."""

        def start() -> None:
            if not self._is_closed:
                self._runtime.spawn(close(), "closing")

        if self._loop is not None and not self._is_closed:
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._loop.call_later, SHUTDOWN_SECONDS, start)

    async def _live(self) -> AsyncGenerator[None, None]:
        """Close the connections when this generator is closed. An event loop does that after its tasks have ended."""
        try:
            yield
        finally:
            self._is_closed = True
            try:
                await self._close_streams()
            finally:
                if self._own_http is not None:
                    await self._own_http.close()

    async def _close_streams(self) -> None:
        if "_connection" in vars(self):
            self._connection.close()
        for feed in self._feeds:
            await feed.close()
        for session, stream in self._sessions:
            session.stop()
            await stream.close()
        if self._batches is not None and self._stream is not None:
            try:
                await self._batches.close()
            finally:
                await self._stream.close()

    def _time_left(self, started: float) -> float:
        return started + self._timeout - self.monotonic()

    async def _execute_with_key(self, method: str, body: bytes, key: str, started: float) -> list[CommandResult[int]]:
        answer = await self.connection.call(method, "/v1/commands", body=body, key=key, started=started)
        with self._connection.reading(OutcomeUnknown):
            return [routes.result_of(answer)]

    def _http(self) -> aiohttp.ClientSession:
        if self.settings.http is not None:
            return self.settings.http
        if self._own_http is None:
            pool = aiohttp.TCPConnector(limit=0)  # with a limit, open streams would block requests
            self._own_http = aiohttp.ClientSession(
                connector=pool, ws_response_class=DialledSocket, request_class=request_class(self.settings.proxies)
            )
        return self._own_http

    def nodes(self) -> list[str]:
        """Return all nodes, beginning with the one that answered last."""
        return sorted(self.connection.addresses, key=lambda node: node != self.connection.address)

    def _order_stream(self) -> OrderStream:
        nodes = self.nodes()
        return OrderStream(self._runtime, self._http(), nodes, self.settings.credentials)

    def _failed(self, error: BaseException) -> None:
        if isinstance(error, Exception):  # SystemExit and KeyboardInterrupt come from a signal, and the task restarts
            logger.critical("a background task of this client has failed: %s", error, exc_info=error)
            self._failure = self._failure or error


class Subscription:
    """The ``Items`` of a feed. The task of the feed keeps it alive, so this closes it when its stream is dropped."""

    def __init__(self, remote: Remote, feed: Feed[Any]) -> None:
        self._remote = remote
        self._feed = feed
        weakref.finalize(self, remote.close_soon, feed.close).atexit = False

    @property
    def buffered(self) -> int:
        if not (items := self._feed.buffered):
            self._remote.check_loop()  # in another loop, no item would ever arrive
        return items

    @property
    def token(self) -> ResumeToken | None:
        return self._feed.token

    def __anext__(self) -> Coroutine[Any, Any, Any]:
        if not self._feed.buffered:
            self._remote.check_loop()
        return self._feed.__anext__()

    async def wait(self, timeout: float) -> None:
        if not self.buffered:
            await self._feed.wait(timeout)

    async def close(self) -> None:
        await self._feed.close()


def _next_page(table: str, page: list[Document], is_forwards: bool) -> Document:
    """Return the parameters that continue after a page. The history can't select rows by both sequence and time."""
    if table == "candles":
        return {"start_ms": page[-1]["end_ms"] + 1} if is_forwards else {"end_ms": max(page[0]["start_ms"] - 1, 0)}
    bound = (
        {"since": routes.joined(page[-1]["sequence"])}
        if is_forwards
        else {"before": routes.joined(page[0]["sequence"])}
    )
    return bound | {"start_ms": None, "end_ms": None}


def _is_within(row: Document, period: Mapping[str, Any]) -> bool:
    return period["end_ms"] is None or bool(row.get("time_ms", row.get("created_ms")) <= period["end_ms"])
