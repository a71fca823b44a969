"""A listening socket, with or without TLS, that reports each connection that fails.

The servers of asyncio and uvloop drop a connection silently if its TLS handshake fails. This one reports the address
and the reason to ``on_failure``. A connection gets a protocol only after its first byte and the TLS handshake. On a
plaintext port, the first byte shows whether the client expects TLS.

A TLS handshake blocks the event loop for milliseconds, and a client can open hundreds of connections at once. Only one
handshake therefore begins in each iteration of the loop.

The first byte and the handshake have deadlines. If all slots are taken, an old unauthenticated connection is evicted
(``connection_slots``). A connection ends if its client reads nothing for ``UNREAD_SECONDS``.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from raftgroup.network.addresses import join_address
from raftgroup.network.connection_slots import ConnectionSlots
from raftgroup.network.sockets import abort
from raftgroup.network.tls import describe_tls_error, tls_failure
from raftgroup.runtime import Runtime

ALL_ADDRESSES = "*"
BACKLOG = 256
HANDSHAKE_SECONDS = 10.0
UNREAD_SECONDS = 30.0
_ACCEPTED_AT_ONCE = 32
_ACCEPT_AGAIN_SECONDS = 0.5  # when no file descriptor is left
_TLS_HANDSHAKE = 0x16
_NO_SUCH_FAMILY = (errno.EAFNOSUPPORT, errno.EADDRNOTAVAIL)
_logger = logging.getLogger("raftgroup.network")

OnFailure = Callable[[str, str], object]


class Listener:
    """``factory`` creates the protocol of a connection. Close the listener before the protocols.

    ``on_failure(address, why)`` is called for each connection that ended before it got a protocol, or was evicted.
    ``handshake_seconds`` is the deadline for the first byte, and again for the TLS handshake.
    """

    def __init__(
        self,
        runtime: Runtime,
        factory: Callable[[Accepted], asyncio.Protocol],
        context: ssl.SSLContext | None,
        on_failure: OnFailure,
        slots: ConnectionSlots[Accepted],
        handshake_seconds: float = HANDSHAKE_SECONDS,
        unread_seconds: float = UNREAD_SECONDS,
    ) -> None:
        self.host = ""
        self.port = 0
        self.runtime = runtime
        self.factory = factory
        self.context = context
        self.on_failure = on_failure
        self.slots = slots
        self.seconds = handshake_seconds
        self.arriving: dict[Accepted, None] = {}  # connections without a protocol yet
        self.waiting: dict[Accepted, None] = {}  # those of them that have sent a byte and may begin next
        self._has_next_turn = False
        self._unread_seconds = unread_seconds
        self._sockets: list[socket.socket] = []
        self._closed = False

    async def start(self, host: str, port: int) -> None:
        """Listen at all addresses of ``host``. Port 0 selects any free one. Raises OSError.

        ``ALL_ADDRESSES`` means IPv4 and IPv6, or only one of them if the machine doesn't support the other.
        """
        loop = asyncio.get_running_loop()
        is_all, missing = host == ALL_ADDRESSES, []
        found = await loop.getaddrinfo(None if is_all else host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        try:
            for family, kind, _, _, address in dict.fromkeys(found):
                try:
                    listening = _listening(family, kind, (address[0], self.port or port, *address[2:]))
                except OSError as error:
                    if not is_all or error.errno not in _NO_SUCH_FAMILY:
                        raise
                    missing.append(error)
                else:
                    self._sockets.append(listening)
                    self.host, self.port = self._sockets[0].getsockname()[:2]
            if not self._sockets:
                raise missing[0]
        except OSError:
            for listening in self._sockets:
                listening.close()
            raise
        for listening in self._sockets:
            loop.add_reader(listening.fileno(), self._accept, listening)

    async def close(self) -> None:
        """Stop listening. Connections without a protocol end, the others stay open."""
        self._closed = True
        for listening in self._sockets:
            asyncio.get_running_loop().remove_reader(listening.fileno())
            listening.close()
        self._sockets.clear()
        handshakes = [accepted.handshake for accepted in self.arriving if accepted.handshake is not None]
        for accepted in list(self.arriving):
            accepted.end()
        await asyncio.gather(*handshakes)

    def _accept(self, listening: socket.socket) -> None:
        """Accept some of the waiting connections. The event loop calls this again if there are more."""
        for _ in range(_ACCEPTED_AT_ONCE):
            try:
                connection, address = listening.accept()
            except (BlockingIOError, InterruptedError, ConnectionAbortedError):
                return
            except OSError as error:
                _logger.error("can't accept connections: %s", error.strerror or error)
                asyncio.get_running_loop().remove_reader(listening.fileno())
                self.runtime.call_later(_ACCEPT_AGAIN_SECONDS, self._accept_again, listening)
                return
            connection.setblocking(False)
            with suppress(OSError):  # the client may have disconnected
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if hasattr(socket, "TCP_USER_TIMEOUT"):  # Linux
                    milliseconds = round(self._unread_seconds * 1000)
                    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, milliseconds)
            accepted = Accepted(self, connection, address)
            evicted = self.slots.admit(accepted, address[0])
            if evicted is not None:
                evicted.end()
                self.on_failure(evicted.address, "evicted: not authenticated, and all slots are taken")

    def begin_in_turn(self, accepted: Accepted) -> None:
        """Call ``accepted.begin`` in a separate iteration of the event loop."""
        self.waiting[accepted] = None
        if not self._has_next_turn:
            self._has_next_turn = True
            self.runtime.call_soon(self._begin_next)

    def _begin_next(self) -> None:
        if self.waiting:  # it may have been evicted
            accepted = next(iter(self.waiting))
            del self.waiting[accepted]
            accepted.begin()
        self._has_next_turn = bool(self.waiting)
        if self._has_next_turn:
            self.runtime.call_soon(self._begin_next)

    def _accept_again(self, listening: socket.socket) -> None:
        if not self._closed:
            asyncio.get_running_loop().add_reader(listening.fileno(), self._accept, listening)


class Accepted:
    """An accepted connection.

    Its protocol calls ``authenticate`` when the client is authenticated, and ``release`` when the connection is lost.
    """

    __slots__ = ("_abort", "_deadline", "_listener", "_socket", "address", "handshake")

    def __init__(self, listener: Listener, connection: socket.socket, address: Any) -> None:
        self.address = join_address(*address[:2])
        self.handshake: asyncio.Task[None] | None = None  # creates the protocol
        self._listener = listener
        self._socket = connection
        self._abort: Callable[[], object] = self._close
        listener.arriving[self] = None
        asyncio.get_running_loop().add_reader(connection.fileno(), self._on_first_byte)
        self._deadline = listener.runtime.call_later(
            listener.seconds, self._fail, f"nothing received for {listener.seconds:g} s"
        )

    def authenticate(self, principal: str) -> bool:
        return self._listener.slots.authenticate(self, principal)

    def release(self) -> None:
        self._listener.slots.release(self)

    def end(self) -> None:
        """End the connection at once, in any state."""
        self._abort()

    def _on_first_byte(self) -> None:
        """The client has sent something, or has disconnected."""
        try:
            first = self._socket.recv(1, socket.MSG_PEEK)
        except OSError:
            first = b""
        if not first:
            self._close()
        elif first[0] == _TLS_HANDSHAKE and self._listener.context is None:
            self._fail("TLS handshake on a plaintext port")
        else:
            self._stop_waiting()
            self._abort = self._drop
            self._listener.begin_in_turn(self)

    def begin(self) -> None:
        """Begin the TLS handshake, if there is one, and create the protocol."""
        self._abort = self._shut_down
        self.handshake = self._listener.runtime.spawn(self._create_protocol(), "shake hands")

    def _stop_waiting(self) -> None:
        asyncio.get_running_loop().remove_reader(self._socket.fileno())
        self._deadline.cancel()

    def _close(self) -> None:
        """End a connection that has sent nothing."""
        self._stop_waiting()
        self._drop()

    def _fail(self, detail: str) -> None:
        self._close()
        self._listener.on_failure(self.address, detail)

    def _drop(self) -> None:
        self._socket.close()
        self._listener.arriving.pop(self, None)
        self._listener.waiting.pop(self, None)
        self.release()

    def _shut_down(self) -> None:
        """End a connection during its handshake, which then fails."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    async def _create_protocol(self) -> None:
        listener, is_secure = self._listener, self._listener.context is not None
        try:
            transport, _ = await asyncio.get_running_loop().connect_accepted_socket(
                lambda: listener.factory(self),
                self._socket,
                ssl=listener.context,
                ssl_handshake_timeout=listener.seconds if is_secure else None,
            )
        except (OSError, TimeoutError) as error:
            tls_error = tls_failure(error)
            why = describe_tls_error(tls_error) if tls_error else str(error) or "disconnected during the handshake"
            self._drop()
            listener.on_failure(self.address, why)
        else:
            self._abort = partial(abort, transport)
            listener.arriving.pop(self, None)


def _listening(family: int, kind: int, address: tuple[Any, ...]) -> socket.socket:
    listening = socket.socket(family, kind)
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        listening.setblocking(False)
        listening.bind(address)
        listening.listen(BACKLOG)
    except OSError:
        listening.close()
        raise
    return listening


def limit_unsent(transport: asyncio.BaseTransport | None, size: int) -> None:
    """Let the kernel queue only about ``size`` unsent bytes instead of megabytes, so that a slow reader shows early."""
    connection = transport.get_extra_info("socket") if transport is not None and not transport.is_closing() else None
    if connection is not None and hasattr(socket, "TCP_NOTSENT_LOWAT"):
        with suppress(OSError):  # the client may have disconnected
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, size)
