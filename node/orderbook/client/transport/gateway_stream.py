"""``GatewayStream``: the one order stream of a gateway, which carries the commands of all its traders.

    TraderSession of alice ─┐
    TraderSession of bob ───┼─► GatewayStream ─► one write in each turn of the loop ─► any node
    TraderSession of carol ─┘

The commands of a session are numbered without gaps, so a rejected batch holds back all later ones. Therefore each
trader has its own session, with its own retries and timeouts. The node counts each request towards the budget of its
trader. Only the connection and one keep-alive a second are shared.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import Any

import aiohttp

from orderbook.book import Command, CommandResult
from orderbook.client.credentials import ClientCredentials
from orderbook.client.transport.batches import Batches, results_of
from orderbook.client.transport.order_stream import OrderStream
from orderbook.protocol.order_frames import BatchAnswer, RequestKind, join_requests, pack
from raftgroup.lowlevel.client import MAX_PROXIED_SESSIONS, Answered, GroupError, SessionClient
from raftgroup.runtime import Runtime
from raftgroup.tracing import Context

TIMEOUT_MS = 5000  # after the death of a gateway, its sessions and their mailboxes are in use for so long
KEEP_ALIVE_SECONDS = 1.0
PING_SECONDS = 1.0  # a node without power must be noticed within the timeout of the sessions
FIRST_HANDSHAKE_SECONDS = 1.0  # and the next node can be without power too
REPLY_SECONDS = 2.0  # for a keep-alive; then the stream leaves the node
IDLE_SECONDS = 30.0  # after which ``execute`` closes the session of a trader

_BATCH, _FOR_TRADER = RequestKind.BATCH.value, RequestKind.FOR_TRADER.value


class GatewayStream(OrderStream):
    """Connects in the background. ``credentials`` need the role ``gateway``.

        result = await stream.execute("alice", PlaceOrder(order), timeout=6)

    A gateway that owns mailboxes creates a ``MailboxSession`` on this stream instead.
    """

    def __init__(
        self, runtime: Runtime, http: aiohttp.ClientSession, addresses: Sequence[str], credentials: ClientCredentials
    ) -> None:
        super().__init__(runtime, http, addresses, credentials)
        self.runtime = runtime
        self.ping_seconds, self.first_handshake_seconds = PING_SECONDS, FIRST_HANDSHAKE_SECONDS
        self.on_connected = self.on_refused = self._on_connection
        self.sessions: dict[TraderSession, None] = {}  # the open ones
        self._of_execute: dict[str, TraderSession] = {}  # by trader
        self._requests: list[bytes] = []  # of this turn
        self._reply_due = inf  # to the oldest keep-alive without one
        self._timer = runtime.call_later(KEEP_ALIVE_SECONDS, self._tick)

    async def execute(self, trader: str, command: Command, timeout: float, send_by: float = inf) -> CommandResult[int]:
        """Execute a command of a trader once, even if nodes fail. Raises GroupError after ``timeout`` seconds.

        After the monotonic time ``send_by``, the command is sent only if it may have been executed already. Otherwise
        this raises Unavailable(deadline).
        """
        session = self._of_execute.get(trader)
        if session is None:
            session = self._of_execute[trader] = TraderSession(self, trader, timeout)
        session.used_at = now = self.runtime.monotonic()
        results: list[CommandResult[int]] = await session.batches.submit((command,), now + timeout, send_by)
        return results[0]

    async def close(self) -> None:
        """End all sessions, and then the connection."""
        self._timer.cancel()
        try:
            await asyncio.gather(*(session.close() for session in self.sessions))
        finally:
            await super().close()

    # --- requests -----------------------------------------------------------------------------------------------------

    def request_for(self, trader: str, issued: int, done: Answered, kind: int, *fields: Any) -> None:
        """Send an OPEN, a BATCH or a CLOSE in the name of a trader."""
        self._request(done, pack(_FOR_TRADER, 0, trader, issued, (kind, self._next_request, *fields)))

    def read(self, trader: str, name: str, attached: int, start: int, done: Answered) -> None:
        """Send a READ. The stream must be connected. ``done`` gets each reply, or an error if the connection ends."""
        self._reads[self._next_request] = done
        self._send(pack(RequestKind.READ, self._next_request, trader, name, attached, start))
        self._next_request += 1

    def _send(self, message: bytes) -> None:
        if not self._requests:
            self.runtime.call_soon(self._send_together)
        self._requests.append(message)

    def _send_together(self) -> None:
        requests, self._requests = self._requests, []
        self._queue += join_requests(requests)
        self._flush()

    # --- what all sessions share --------------------------------------------------------------------------------------

    def _on_connection(self) -> None:
        self._keep_all_alive()  # the disconnection may have used up most of the timeout
        for session in list(self.sessions):
            session.batches.on_connection()
            session.on_connection()

    def _tick(self) -> None:
        self._timer = self.runtime.call_later(KEEP_ALIVE_SECONDS, self._tick)
        idle_since = self.runtime.monotonic() - IDLE_SECONDS
        for trader, session in list(self._of_execute.items()):
            if session.used_at < idle_since and session.batches.is_idle:
                self.runtime.spawn(self._of_execute.pop(trader).close(), "close an idle session")
        self._keep_all_alive()

    def _keep_all_alive(self) -> None:
        clients = [(session.batches.session, session.issued) for session in self.sessions]
        rows = [(client.session, client.acked, issued) for client, issued in clients if client.session]
        for start in range(0, len(rows), MAX_PROXIED_SESSIONS):
            self._reply_due = min(self._reply_due, self.runtime.monotonic() + REPLY_SECONDS)
            listed = rows[start : start + MAX_PROXIED_SESSIONS]
            self._request(self._on_kept_alive, pack(RequestKind.KEEP_ALL_ALIVE, self._next_request, listed))

    def _on_kept_alive(self, _answer: object, _error: GroupError | None) -> None:
        """The next keep-alive repeats one that has failed. A session that has ended notices that with its next use."""
        self._reply_due = inf

    def _expire(self, now: float) -> bool:
        """Judge the node by the keep-alives. The requests of a trader can be late because of that trader alone."""
        return super()._expire(now) or now >= self._reply_due


class TraderSession:
    """The session of one trader on a ``GatewayStream``. Commands are submitted to its ``batches``.

    ``timeout`` and ``read`` are those of ``Batches``. The other methods are the ``SessionTransport`` that it uses.
    """

    def __init__(
        self,
        stream: GatewayStream,
        trader: str,
        timeout: float,
        read: Callable[[BatchAnswer, int], list[Any]] = results_of,
        *,
        cancel_on_close: bool = False,
    ) -> None:
        self.issued = 0  # when the session was opened, in seconds since 1970; a later revocation ends it
        self.used_at = 0.0
        self.on_connection: Callable[[], None] = lambda: None
        self._stream = stream
        self._trader = trader
        new_session = partial(
            SessionClient,
            stream.runtime,
            self,
            timeout_ms=TIMEOUT_MS,
            cancel_on_close=cancel_on_close,
            keeps_alive=False,
        )
        self.batches = Batches(stream.runtime, stream, new_session, timeout, None, read, self)
        stream.sessions[self] = None

    async def close(self) -> None:
        """End the session. Commands without an answer fail with Unavailable or OutcomeUnknown."""
        if self in self._stream.sessions:
            del self._stream.sessions[self]
            await self.batches.close()

    def open_session(self, timeout_ms: int, cancel_on_close: bool, done: Answered) -> None:
        self.issued = self._stream.runtime.wall_ms() // 1000
        self._stream.request_for(self._trader, self.issued, done, RequestKind.OPEN, timeout_ms, cancel_on_close)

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
        self._stream.request_for(self._trader, self.issued, done, _BATCH, session, first, commands, acked, body)

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        raise AssertionError("the stream keeps all its sessions alive")

    def close_session(self, session: int, done: Answered) -> None:
        self._stream.request_for(self._trader, self.issued, done, RequestKind.CLOSE, session)
