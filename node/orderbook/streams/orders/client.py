"""The client's side of the order stream: a ``SessionTransport`` over a WebSocket to one of several nodes.

It doesn't repeat requests; ``SessionClient`` does. If the connection breaks, all requests without a reply fail with
OutcomeUnknown, and the stream connects to the next node. It also leaves a node that doesn't reply in time, or that has
only replied with Unavailable for a second.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import aiohttp

from orderbook.backoff import Backoff
from orderbook.client_credentials import ANONYMOUS, UNAUTHORIZED, ClientCredentials, NotAuthorized
from orderbook.network.sockets import DialledSocket, write_now
from orderbook.network.tls import describe_tls_error, tls_failure
from orderbook.runtime import Runtime
from orderbook.sessions.client import Answered, Opened
from orderbook.sessions.errors import GroupError, OutcomeUnknown, RequestRejected, Unavailable
from orderbook.sessions.state import Outcome
from orderbook.streams.orders.frames import SUBPROTOCOL, ReplyKind, RequestKind, pack, unpack_reply
from orderbook.tracing import Context

UNAVAILABLE_SECONDS = 1.0  # leave a node that has only replied with Unavailable for so long
REPLY_TIMEOUT_SECONDS = 15.0
CHECK_SECONDS = 0.5
GROUP_REASONS = ("overloaded", "over_budget", "transferring")  # of Unavailable; other nodes would reply the same

# These run for each batch. A lookup in an enum takes longer than one in the module.
_BATCH, _ANSWER, _UNAVAILABLE, _BINARY = (
    RequestKind.BATCH,
    ReplyKind.ANSWER,
    ReplyKind.UNAVAILABLE,
    aiohttp.WSMsgType.BINARY,
)
_logger = logging.getLogger("orderbook.client")


class BatchAnswer(NamedTuple):
    """The events of a batch. ``events[n]`` has the sequence (log_index, first_ordinal + n).

    An event is None if the client may not see it.
    """

    log_index: int
    first_ordinal: int
    events: list[list[Any] | None]


class OrderStream:
    """Connects in the background, and again after each disconnection. ``on_connected`` is called each time.

    Without a connection, requests fail with Unavailable. If all nodes reject the client's token and it can't be
    renewed, they fail with NotAuthorized, which is also in ``refusal``, and ``on_refused`` is called.
    """

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        addresses: Sequence[str],
        credentials: ClientCredentials = ANONYMOUS,
    ) -> None:
        if not addresses:
            raise ValueError("an order stream needs the address of at least one node")
        self.connections = 0  # statistics
        self.address = ""  # of the connected node
        self.on_connected: Callable[[], None] = lambda: None
        self.on_refused: Callable[[], None] = lambda: None
        self.refusal: NotAuthorized | None = None
        self._runtime = runtime
        self._http = http
        self._addresses = list(addresses)
        self._credentials = credentials
        self._refused_by_node: NotAuthorized | None = None
        self._failed_attempts = 0  # since the last connection
        self._warning = ""  # the last one, so that it is logged once
        self._next_request = 1
        self._waiting: dict[int, Answered] = {}  # by request
        self._deadlines: deque[tuple[float, int]] = deque()  # (time, request), in the order of both
        self._queue: deque[bytes] = deque()
        self._queued = asyncio.Event()
        self._idle: DialledSocket | None = None  # the connection, while the queue is empty
        self.is_connected = False
        self._unavailable_since: float | None = None
        self._task = runtime.spawn(self._run(), "order stream")

    async def close(self) -> None:
        self._task.cancel()
        self._fail_all("the client closed the stream")

    # --- SessionTransport ---------------------------------------------------------------------------------------------

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None:
        self._request(RequestKind.OPEN, done, timeout_ms, cancel_on_close)

    def send_batch(
        self,
        session: int,
        first: int,
        commands: int,
        acked: int,
        body: bytes,
        done: Answered,
        context: Context | None = None,
    ) -> None:
        fields = (session, first, commands, acked, body)
        self._request(_BATCH, done, *fields if context is None else (*fields, context))

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        self._request(RequestKind.KEEP_ALIVE, done, session, acked)

    def close_session(self, session: int, done: Answered) -> None:
        self._request(RequestKind.CLOSE, done, session)

    def _request(self, kind: RequestKind, done: Answered, *fields: Any) -> None:
        if not self.is_connected:
            done(None, self.refusal or Unavailable("not_online"))
            return
        number = self._next_request
        self._next_request += 1
        self._waiting[number] = done
        self._deadlines.append((self._runtime.monotonic() + REPLY_TIMEOUT_SECONDS, number))
        message = pack(kind, number, *fields)
        if self._idle is not None and not self._queue and write_now(self._idle, self._idle.transport, message):
            return
        self._queue.append(message)
        self._queued.set()

    # --- the connection -----------------------------------------------------------------------------------------------

    async def _run(self) -> None:
        backoff = Backoff(self._runtime.random)
        turn = 0
        while True:
            address = self._addresses[turn % len(self._addresses)]
            turn += 1
            try:
                async with self._http.ws_connect(
                    f"{address}/v1/streams/orders",
                    protocols=(SUBPROTOCOL,),
                    **self._credentials.request_options(),
                    max_msg_size=64 << 20,
                    heartbeat=5.0,
                    compress=0,
                ) as socket:
                    backoff.reset()
                    self.address = address
                    self._failed_attempts = 0
                    self.refusal = None
                    await self._use(socket)
            except aiohttp.WSServerHandshakeError as error:
                if error.status in UNAUTHORIZED:
                    self._on_unauthorized(error)
            except (aiohttp.ClientError, OSError) as error:
                failure = tls_failure(error)
                if failure is not None:
                    self._warn(f"TLS connection to {address} failed: {describe_tls_error(failure)}")
            finally:
                self.is_connected = False
                self._fail_all("the connection to the node broke")
                self._failed_attempts += 1
                if self._refused_by_node is not None and self._failed_attempts >= len(self._addresses):
                    self.refusal, self._refused_by_node = self._refused_by_node, None
                    self.on_refused()
            await asyncio.sleep(backoff.next())

    def _on_unauthorized(self, error: aiohttp.WSServerHandshakeError) -> None:
        challenge = error.headers.get("WWW-Authenticate", "") if error.headers is not None else ""
        description = re.search(r'error_description="([^"]*)"', challenge)
        message = description[1] if description else f"status {error.status}: {challenge or error.message}"
        self._warn(f"a node rejects the token of this client: {message}")
        if not self._credentials.renewable:
            self._refused_by_node = NotAuthorized(message)

    def _warn(self, message: str) -> None:
        if message != self._warning:
            self._warning = message
            _logger.warning("%s", message)

    async def _use(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        """Send requests and receive replies until the connection ends."""
        self.connections += 1
        self._queue.clear()
        self._unavailable_since = None
        self.is_connected = True
        tasks = [asyncio.ensure_future(self._write(socket)), asyncio.ensure_future(self._check(socket))]
        self.on_connected()
        try:
            async for message in socket:
                if message.type is _BINARY:
                    self._on_reply(message.data)
        finally:
            self._idle = None
            for task in tasks:
                task.cancel()
            with suppress(asyncio.CancelledError, ConnectionError, aiohttp.ClientError):
                await asyncio.gather(*tasks)

    async def _check(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        """Close the connection if the node doesn't reply in time, or only with Unavailable."""
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            now = self._runtime.monotonic()
            is_unavailable = self._unavailable_since is not None and now - self._unavailable_since > UNAVAILABLE_SECONDS
            if self._expire(now) or is_unavailable:
                await socket.close()
                return

    async def _write(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        while True:
            while self._queue:
                await socket.send_bytes(self._queue.popleft())
            self._queued.clear()
            self._idle = socket if isinstance(socket, DialledSocket) else None
            await self._queued.wait()
            self._idle = None

    def _on_reply(self, data: bytes) -> None:
        kind, number, *fields = unpack_reply(data)
        done = self._waiting.pop(number, None)
        if done is None:
            return
        if kind != _UNAVAILABLE:
            self._unavailable_since = None
        if kind == _ANSWER:
            done(BatchAnswer(*fields[:3]), None)
        elif kind == ReplyKind.OPENED:
            done(Opened(*fields[:2]), None)
        elif kind == ReplyKind.DONE:
            done(None, None)
        elif kind == ReplyKind.REJECTED:
            done(None, RequestRejected(Outcome(fields[0]), fields[1]))
        elif kind == ReplyKind.UNAVAILABLE:
            reason = fields[0]
            if reason not in GROUP_REASONS and self._unavailable_since is None:
                self._unavailable_since = self._runtime.monotonic()
            done(None, Unavailable(reason if reason in Unavailable.REASONS else "not_online"))
        else:
            done(None, OutcomeUnknown(fields[0]))

    def _expire(self, now: float) -> bool:
        """Fail the requests that have passed their deadline. Return whether there were any."""
        expired = False
        while self._deadlines and (self._deadlines[0][0] <= now or self._deadlines[0][1] not in self._waiting):
            _, number = self._deadlines.popleft()
            done = self._waiting.pop(number, None)
            if done is not None:
                expired = True
                done(None, OutcomeUnknown("the node did not reply in time"))
        return expired

    def _fail_all(self, why: str) -> None:
        waiting, self._waiting = self._waiting, {}
        self._deadlines.clear()
        for done in waiting.values():
            done(None, OutcomeUnknown(why))
