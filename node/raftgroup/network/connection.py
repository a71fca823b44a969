"""Opens a WebSocket to a peer; sends and receives records on it until one side ends the connection.

One task writes. It sends everything that is queued in one message, up to ``GATHER_BYTES``. Under load, many records
therefore share a message and a system call. With ``now``, a small frame is written at once instead of by this task.

The queue is bounded in bytes, including what the peer has not read yet. If it is full, ``send`` drops a frame and
returns False. If a control message doesn't fit, the connection ends.

A connection ends once, for the first reason that is passed to ``end``. Unless the peer can't receive it any more,
REFUSE with the reason is sent as the last record. The socket is aborted after ``linger`` seconds at the latest.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from aiohttp import (
    ClientConnectorError,
    ClientError,
    ClientSession,
    ClientTimeout,
    DummyCookieJar,
    ServerDisconnectedError,
    TCPConnector,
    ThreadedResolver,
    WebSocketError,
    WSCloseCode,
    WSMsgType,
)

from raftgroup.network.messages import (
    CONTROL,
    GATHER_BYTES,
    HEADER_BYTES,
    MAX_FRAME_BYTES,
    MAX_MESSAGE_BYTES,
    ControlKind,
    Reason,
    pack_control,
    pack_header,
)
from raftgroup.network.sockets import SMALL_BYTES, DialledSocket, PeerSocket, write_now
from raftgroup.network.tls import PEER_NAME, describe_tls_error, tls_failure
from raftgroup.network.types import NetworkOptions
from raftgroup.runtime import Runtime, Timer

PATH = "/peers"
_NOT_SENT = (Reason.LOST, Reason.SILENT, Reason.NOT_READING)  # the peer can't receive REFUSE


class DialFailed(ConnectionError):
    """The WebSocket could not be opened. The message contains the cause."""

    def __init__(self, reason: Reason, detail: str) -> None:
        super().__init__(detail)
        self.reason = reason


class Connector:
    """Opens WebSockets to peers, between ``start`` and ``close``."""

    def __init__(self, options: NetworkOptions) -> None:
        self._options = options
        self._session: ClientSession | None = None

    def start(self) -> None:
        # The name is resolved for each dial. A cache would return the old address of a peer that moved.
        connector = TCPConnector(
            limit=0, use_dns_cache=False, resolver=ThreadedResolver(), ssl=self._options.client_tls or True
        )
        self._session = ClientSession(
            connector=connector,
            cookie_jar=DummyCookieJar(),
            ws_response_class=DialledSocket,
            timeout=ClientTimeout(total=None, sock_connect=None),
        )

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    async def connect(self, address: str) -> DialledSocket:
        """Raises DialFailed, at the latest after ``dial_timeout``."""
        if self._session is None:
            raise DialFailed(Reason.CLOSED, "this process is stopping")
        scheme, name = ("http", None) if self._options.client_tls is None else ("https", PEER_NAME)
        try:
            async with asyncio.timeout(self._options.dial_timeout):
                socket = await self._session.ws_connect(
                    f"{scheme}://{address}{PATH}", compress=0, max_msg_size=MAX_MESSAGE_BYTES, server_hostname=name
                )
        except TimeoutError as error:
            raise DialFailed(Reason.UNREACHABLE, f"no answer within {self._options.dial_timeout:g} s") from error
        except (OSError, ClientError, ValueError) as error:
            raise self._failure(error) from error
        assert isinstance(socket, DialledSocket)
        return socket

    def _failure(self, error: Exception) -> DialFailed:
        tls_error = tls_failure(error)
        if tls_error is not None:
            return DialFailed(Reason.TLS, describe_tls_error(tls_error))
        is_closed = isinstance(error, ServerDisconnectedError) or isinstance(error.__cause__, ConnectionResetError)
        if not is_closed:
            detail = str(error)
        elif self._options.client_tls is None:
            detail = "disconnected without an answer; if the other node uses TLS, this one needs a certificate too"
        elif isinstance(error, ClientConnectorError):
            detail = "disconnected during the TLS handshake; check that the other node uses TLS too"
        else:  # with TLS 1.3, the acceptor checks the dialler's certificate after the dialler has finished
            detail = "disconnected after the TLS handshake; check that the other node trusts this one's certificate"
        return DialFailed(Reason.UNREACHABLE, detail)


def _host(socket: PeerSocket, end: str) -> str:
    """Return the address of one end of a new connection; empty if it is closed already."""
    transport = socket.transport
    address = transport.get_extra_info(end) if transport is not None and not transport.is_closing() else None
    return address[0] if address else ""


class Connection:
    """``on_end(reason, detail)`` is called once, when the connection ends."""

    def __init__(self, runtime: Runtime, socket: PeerSocket, options: NetworkOptions) -> None:
        self.reason: Reason | None = None
        self.local_host, self.remote_host = _host(socket, "sockname"), _host(socket, "peername")
        self.queued_bytes = 0
        self.on_end: Callable[[Reason, str], object] = lambda reason, detail: None
        self._runtime = runtime
        self._options = options
        self._socket = socket
        self._queue: deque[tuple[int, tuple[bytes, ...]]] = deque()
        self._refusal: tuple[Reason, str] | None = None
        self._aborting: Timer | None = None
        self._idle: asyncio.Future[None] | None = None  # the writer waits for it while the queue is empty
        self._received = asyncio.Event()  # set by each message; cleared by ``answers``
        self._writing = False
        self._written = asyncio.Event()  # the writer has ended
        self._silent = 0  # ticks since the last message
        self._stalled = 0  # ticks since the peer last read something, while a message was waiting
        runtime.spawn(self._write(), "write to peer")

    # --- sending ------------------------------------------------------------------------------------------------------

    def send(self, channel: int, frame: bytes | tuple[bytes, ...], *, now: bool = False) -> bool:
        """Queue a frame. Return False, and drop it, if the queue is full, the frame too large, or the connection ended.

        With ``now``, a small frame is written before this returns, unless others are waiting.
        """
        parts = (frame,) if isinstance(frame, bytes) else frame
        size = sum(map(len, parts))
        total = size + HEADER_BYTES
        full = self.queued_bytes + total > self._options.max_queue_bytes
        if size > MAX_FRAME_BYTES or full or self.reason is not None:
            return False
        parts = (pack_header(size, channel), *parts)
        if now and self._idle is not None and not self._queue and size <= SMALL_BYTES:
            socket = self._socket
            if write_now(socket, socket.transport, b"".join(parts)):
                return True
        self.queued_bytes += total
        self._queue.append((total, parts))
        self._wake()
        return True

    def send_urgent(self, kind: ControlKind) -> None:
        """Send PING or PONG before everything that is queued. On a slow path it would be late otherwise."""
        self.send_control(kind)
        if self.reason is None:
            self._queue.rotate(1)

    def send_control(self, kind: ControlKind, *fields: object) -> None:
        self.send_packed_control(pack_control(kind, *fields))

    def send_packed_control(self, packed: bytes) -> None:
        if not self.send(CONTROL, packed):
            self.end(Reason.NOT_READING, "the queue has no room for a control message")

    def _wake(self) -> None:
        if self._idle is not None and not self._idle.done():
            self._idle.set_result(None)

    async def _write(self) -> None:
        try:
            while self.reason is None:
                if not self._queue:
                    self._idle = asyncio.get_running_loop().create_future()
                    await self._idle
                    self._idle = None
                    continue
                message, size = self._gather()
                self._writing = True
                await self._socket.send_bytes(message)
                self._writing = False
                self._stalled = 0
                if self.reason is None:
                    self.queued_bytes -= size
            if self._refusal is not None:
                await self._refuse(*self._refusal)
        except ConnectionError as error:
            self.end(Reason.LOST, str(error))
        finally:
            self._written.set()

    def _gather(self) -> tuple[bytes, int]:
        queue = self._queue
        total, parts = queue.popleft()
        if queue and total + queue[0][0] <= GATHER_BYTES:
            gathered = list(parts)
            while queue and total + queue[0][0] <= GATHER_BYTES:
                size, parts = queue.popleft()
                gathered += parts
                total += size
            return b"".join(gathered), total
        return b"".join(parts), total

    async def _refuse(self, reason: Reason, detail: str) -> None:
        refusal = pack_control(ControlKind.REFUSE, str(reason), detail[:400])
        await self._socket.send_bytes(pack_header(len(refusal), CONTROL) + refusal)
        code = WSCloseCode.MESSAGE_TOO_BIG if reason is Reason.TOO_LARGE else WSCloseCode.POLICY_VIOLATION
        await self._socket.close(code=code, message=str(reason).encode())

    # --- receiving ----------------------------------------------------------------------------------------------------

    async def read(self) -> bytes | None:
        """Return the next message, or None when the connection has ended."""
        if self.reason is not None:
            return None
        try:
            message = await self._socket.receive()
        except ConnectionError as error:  # aiohttp could not answer a WebSocket ping
            self.end(Reason.LOST, str(error))
            return None
        self._silent = 0
        self._received.set()
        if message.type is WSMsgType.BINARY:
            data: bytes = message.data
            return data if self.reason is None else None
        if message.type is WSMsgType.ERROR and isinstance(message.data, WebSocketError):
            too_large = message.data.code == WSCloseCode.MESSAGE_TOO_BIG
            self.end(Reason.TOO_LARGE if too_large else Reason.MALFORMED, str(message.data))
        elif message.type is WSMsgType.TEXT:
            self.end(Reason.MALFORMED, "a text message")
        else:
            self.end(Reason.LOST, f"closed by the peer ({self._socket.close_code})")
        return None

    async def answers(self, within: float) -> bool:
        """Send a PING. Return whether any message arrives within this many seconds."""
        if self.reason is not None:
            return False
        self._received.clear()
        self.send_urgent(ControlKind.PING)
        try:
            async with asyncio.timeout(within):
                await self._received.wait()
        except TimeoutError:
            return False
        return self.reason is None

    # --- the end ------------------------------------------------------------------------------------------------------

    def tick(self) -> None:
        """Call this every ``ping_every`` seconds. Timeouts count ticks, so a local stall can't trigger them."""
        self._silent += 1
        self._stalled += self._writing
        if self._silent > self._options.silent_pings:
            self.end(Reason.SILENT, f"no message for {self._options.silent_pings} pings")
        elif self._stalled > self._options.stalled_pings:
            self.end(Reason.NOT_READING, f"the peer has read nothing for {self._options.stalled_pings} pings")
        elif self._silent > 1:
            self.send_urgent(ControlKind.PING)

    def end(self, reason: Reason, detail: str, notify: bool = True) -> None:
        """End the connection, and send the reason to the peer if it can still receive it. Later calls do nothing."""
        if self.reason is not None:
            return
        self.reason = reason
        self._queue.clear()
        self.queued_bytes = 0
        self._received.set()
        self.on_end(reason, detail)
        if reason in _NOT_SENT or not notify:
            self._socket.abort()
        else:
            self._refusal = (reason, detail)
            self._aborting = self._runtime.call_later(self._options.linger, self._socket.abort)
        self._wake()

    async def finish(self) -> None:
        """Release the socket, after the writer has ended. Call this after the last ``read``."""
        self.end(Reason.LOST, "no longer read")
        await self._written.wait()
        if self._aborting is not None:
            self._aborting.cancel()
        self._socket.abort()
