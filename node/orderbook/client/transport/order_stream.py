"""The client's side of the order stream: a ``SessionTransport`` over a WebSocket to one of several nodes.

It doesn't repeat commands; ``SessionClient`` does. If the connection breaks, all requests without a reply fail with
OutcomeUnknown, and the stream connects to the next node. It also leaves a node that doesn't reply in time, or that has
only replied with Unavailable for a second. When its token expires, it connects to the same node again, because the next
one may be down.

If the stream can't read a reply, a retry would get the same one. So the retries of all waiting requests fail with
ApiRejected. The session turns that error into OutcomeUnknown for the commands that it had already sent.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

import aiohttp

from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from orderbook.client.errors import UNAUTHORIZED, ApiRejected, NotAuthorized
from orderbook.client.transport.background import BackgroundTask
from orderbook.client.transport.http import connection_problem
from orderbook.client.transport.websockets import HANDSHAKE_SECONDS, node_version_of, subprotocol_problem
from orderbook.protocol.order_frames import (
    SUBPROTOCOL,
    AnswerReply,
    BatchAnswer,
    DoneReply,
    ItemsReply,
    OpenedReply,
    RejectedReply,
    Reply,
    RequestKind,
    UnavailableReply,
    UnknownReply,
    pack,
    unpack_replies,
)
from orderbook.protocol.versions import INCOMPATIBLE, unreadable, version_note
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.client import (
    CLOSED_TYPES,
    Answered,
    DialledSocket,
    GroupError,
    Opened,
    Outcome,
    OutcomeUnknown,
    RequestRejected,
    Unavailable,
    describe_tls_error,
    tls_failure,
    write_now,
)
from raftgroup.runtime import Runtime
from raftgroup.tracing import Context

UNAVAILABLE_SECONDS = 1.0  # leave a node that has only replied with Unavailable for so long
REPLY_TIMEOUT_SECONDS = 15.0
CHECK_SECONDS = 0.5
CLOSING_SECONDS = 0.25  # for the node's answer to the closing frame; aiohttp would wait 10 s for a silent node
FIRST_ATTEMPTS = 5  # to connect; they have the timeout ``first_handshake_seconds``
GROUP_REASONS = ("overloaded", "over_budget", "transferring")  # of Unavailable; other nodes would reply the same

# These run for each batch. A lookup in an enum takes longer than one in the module.
_BATCH, _BINARY = RequestKind.BATCH.value, aiohttp.WSMsgType.BINARY
_logger = logging.getLogger("orderbook.client")


class OrderStream:
    """Connects in the background, and again after each disconnection. ``on_connected`` is called each time.

    Without a connection, requests fail with Unavailable. If all nodes reject the client's token and it can't be
    renewed, they fail with NotAuthorized, which is also in ``refusal``, and ``on_refused`` is called. The same holds
    for ApiRejected if no node supports the protocol of this client.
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
        self.addresses = list(addresses)
        self.connections = 0  # statistics
        self.answers = 0  # replies other than Unavailable
        self.address = ""  # of the connected node
        self.node_version = ""  # of the last connected node
        self.on_connected: Callable[[], None] = lambda: None
        self.on_refused: Callable[[], None] = lambda: None
        self.refusal: ApiRejected | None = None
        self.problems: dict[str, str] = {}  # the last one of each node, since the last answer
        self.reason = ""  # of the last Unavailable that can concern all sessions
        self.reply_seconds = REPLY_TIMEOUT_SECONDS
        self.ping_seconds = 5.0
        self.first_handshake_seconds = HANDSHAKE_SECONDS  # later attempts have the full time, for a slow network
        self._runtime = runtime
        self._http = http
        self._credentials = credentials
        self._refused_by_node: ApiRejected | None = None
        self._failed_attempts = 0  # since the last connection
        self._warning = ""  # the last one, so that it is logged once
        self._next_request = 1
        self._waiting: dict[int, Answered] = {}  # by request
        self._reads: dict[int, Answered] = {}  # the requests READ, which have no deadline and several replies
        self._checks: deque[tuple[float, int]] = deque()  # (time, next request) at each recent check
        self._queue: deque[bytes] = deque()
        self._queued = asyncio.Event()
        self._idle: DialledSocket | None = None  # the connection, while ``_write`` waits
        self.is_connected = False
        self._unavailable_since: float | None = None
        self._task = BackgroundTask(runtime, self._run, "order stream")

    async def close(self) -> None:
        self._task.stop()
        self._fail_all("the client closed the stream")

    # --- SessionTransport ---------------------------------------------------------------------------------------------

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None:
        self._request(done, pack(RequestKind.OPEN, self._next_request, timeout_ms, cancel_on_close))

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
        self._request(done, pack(_BATCH, self._next_request, session, first, commands, acked, body, context))

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        self._request(done, pack(RequestKind.KEEP_ALIVE, self._next_request, session, acked))

    def close_session(self, session: int, done: Answered) -> None:
        self._request(done, pack(RequestKind.CLOSE, self._next_request, session))

    def _request(self, done: Answered, message: bytes) -> None:
        """Queue a request. Those of one iteration of the event loop are written together."""
        if not self.is_connected:
            done(None, self.refusal or Unavailable("not_online"))
            return
        self._waiting[self._next_request] = done
        self._next_request += 1
        self._send(message)

    def _send(self, message: bytes) -> None:
        if not self._queue:
            self._runtime.call_soon(self._flush)
        self._queue.append(message)

    def _flush(self) -> None:
        """Write the queue directly if possible, which is faster than waking the task ``_write``."""
        if self._idle is not None and write_now(self._idle, self._idle.transport, *self._queue):
            self._queue.clear()
        else:
            self._queued.set()

    # --- the connection -----------------------------------------------------------------------------------------------

    async def _run(self) -> None:
        backoff = Backoff(self._runtime.random)
        addresses = deque(self.addresses)
        while True:
            address, close_reason = addresses[0], None
            try:
                socket = await self._connect(address)
                try:  # not an asynccontextmanager: an ending event loop would close that before the sessions have ended
                    if problem := subprotocol_problem(socket):
                        self.problems[address], self._refused_by_node = problem, _incompatible(problem)
                    else:
                        backoff.reset()
                        self.address, self.node_version = address, node_version_of(socket)
                        self._failed_attempts = 0
                        self.refusal = self._refused_by_node = None
                        close_reason = await self._use(socket)
                finally:
                    with suppress(TimeoutError):
                        async with asyncio.timeout(CLOSING_SECONDS):
                            await socket.close()
            except aiohttp.WSServerHandshakeError as error:
                self.problems[address] = f"the node rejects the order stream with status {error.status}"
                if error.status in UNAUTHORIZED:
                    self._on_unauthorized(error)
            except (aiohttp.ClientError, OSError) as error:
                self.problems[address] = connection_problem(error, address) or "no answer"
                failure = tls_failure(error)
                if failure is not None:
                    self._warn(f"TLS connection to {address} failed: {describe_tls_error(failure)}")
            finally:
                self.is_connected = False
                self._fail_all("the connection to the node broke")
                self._failed_attempts += 1
                if self._refused_by_node is not None and self._failed_attempts >= len(self.addresses):
                    self.refusal, self._refused_by_node = self._refused_by_node, None
                    self.on_refused()
            if close_reason != "token_expired":
                addresses.rotate(-1)
            await asyncio.sleep(backoff.next())

    async def _connect(self, address: str) -> aiohttp.ClientWebSocketResponse:
        is_first = self._failed_attempts <= FIRST_ATTEMPTS
        async with asyncio.timeout(self.first_handshake_seconds if is_first else HANDSHAKE_SECONDS):
            socket: aiohttp.ClientWebSocketResponse = await self._http.ws_connect(
                f"{address}/v1/streams/orders",
                protocols=(SUBPROTOCOL,),
                **self._credentials.request_options(),
                max_msg_size=64 << 20,
                heartbeat=self.ping_seconds,
                compress=0,
            )
        return socket

    def _on_unauthorized(self, error: aiohttp.WSServerHandshakeError) -> None:
        challenge = error.headers.get("WWW-Authenticate", "") if error.headers is not None else ""
        description = re.search(r'error_description="([^"]*)"', challenge)
        message = description[1] if description else f"status {error.status}: {challenge or error.message}"
        self._warn(f"a node rejects the token of this client: {message}")
        self._credentials.on_rejected()
        if error.status == 403 or not self._credentials.renewable:
            self._refused_by_node = NotAuthorized(error.status, {"code": "unauthorized", "message": message})

    def _warn(self, message: str) -> None:
        if message != self._warning:
            self._warning = message
            _logger.warning("%s", message)

    async def _use(self, socket: aiohttp.ClientWebSocketResponse) -> str | None:
        """Send requests and receive replies until the connection ends. Return the reason, if the node gives one."""
        self.connections += 1
        self._queue = deque()
        self._unavailable_since = None
        self.is_connected = True
        tasks = [asyncio.ensure_future(self._write(socket)), asyncio.ensure_future(self._check(socket))]
        self.on_connected()
        try:
            while True:
                kind, data, close_reason = await socket.receive()
                if kind is _BINARY:
                    try:
                        replies = unpack_replies(data)
                    except ValueError as error:
                        self._on_unreadable(error)
                        return None
                    for reply in replies:
                        if not isinstance(reply, UnknownReply):
                            self._on_reply(reply)
                        elif reply.request in self._waiting or reply.request in self._reads:
                            self._on_unreadable(ValueError(f"unknown kind of reply: {reply.kind}"))
                            return None
                elif kind in CLOSED_TYPES:
                    return close_reason
        finally:
            self._idle, self.is_connected = None, False
            for task in tasks:
                task.cancel()
            for outcome in await asyncio.gather(*tasks, return_exceptions=True):
                if isinstance(outcome, Exception) and not isinstance(outcome, ConnectionError | aiohttp.ClientError):
                    raise outcome

    async def _check(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        """Close the connection if the node doesn't reply in time, or only with Unavailable."""
        while True:
            # All streams of a process wake at the same time, which is far cheaper for a program with hundreds.
            await asyncio.sleep(1.01 * CHECK_SECONDS - self._runtime.monotonic() % CHECK_SECONDS)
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

    def _on_unreadable(self, error: Exception) -> None:
        """Fail all requests, because the unreadable frame can contain the reply to any of them."""
        problem = self.problems[self.address] = unreadable(error, self.node_version)
        self.is_connected, self.refusal = False, _incompatible(problem)
        self._fail_reads(self.refusal)
        self._fail_all(problem)
        self.on_refused()  # the session retries at once, and gets the refusal
        self.refusal = None  # later requests wait for the next connection

    def _fail_reads(self, error: GroupError) -> None:
        reads, self._reads = self._reads, {}
        for done in reads.values():
            done(None, error)

    def _on_reply(self, reply: Reply) -> None:
        done = self._waiting.pop(reply.request, None)
        if done is None:
            if reply.request not in self._reads:
                return
            has_more = isinstance(reply, ItemsReply) and not reply.is_last
            done = self._reads[reply.request] if has_more else self._reads.pop(reply.request)
        if type(reply) is not UnavailableReply:
            self._unavailable_since = None
            self.problems.clear()
            self.answers += 1
        if isinstance(reply, AnswerReply):
            done(BatchAnswer(reply.log_index, reply.first_ordinal, reply.events), None)
        elif isinstance(reply, ItemsReply):
            done(reply, None)
        elif isinstance(reply, OpenedReply):
            done(Opened(reply.session, reply.timeout_ms), None)
        elif isinstance(reply, DoneReply):
            done(None, None)
        elif isinstance(reply, RejectedReply):
            done(None, self._rejection(reply))
        elif isinstance(reply, UnavailableReply):
            self.problems[self.address] = f"not executed ({reply.reason})"
            self.reason = "" if reply.reason == "over_budget" else reply.reason
            if reply.reason not in GROUP_REASONS and self._unavailable_since is None:
                self._unavailable_since = self._runtime.monotonic()
            done(None, Unavailable(reply.reason if reply.reason in Unavailable.REASONS else "not_online"))
        else:
            done(None, OutcomeUnknown(reply.message))

    def _rejection(self, reply: RejectedReply) -> RequestRejected:
        try:
            return RequestRejected(Outcome(reply.outcome), reply.detail)
        except ValueError:
            message = f"rejected with the unknown outcome {reply.outcome}{version_note(self.node_version)}"
            return ApiRejected(422, {"code": "rejected", "message": message})

    def _expire(self, now: float) -> bool:
        """Fail the requests that have waited for ``reply_seconds``. Return whether there were any."""
        self._checks.append((now, self._next_request))
        first_in_time = 0
        while self._checks and self._checks[0][0] + self.reply_seconds <= now:
            _, first_in_time = self._checks.popleft()
        expired = [self._waiting.pop(number) for number in list(self._waiting) if number < first_in_time]
        for done in expired:
            done(None, OutcomeUnknown("the node did not reply in time"))
        return bool(expired)

    def _fail_all(self, why: str) -> None:
        waiting, self._waiting = self._waiting, {}
        for done in waiting.values():
            done(None, OutcomeUnknown(why))
        self._fail_reads(Unavailable("not_online"))


def _incompatible(problem: str) -> ApiRejected:
    return ApiRejected(426, {"code": INCOMPATIBLE, "message": problem})
