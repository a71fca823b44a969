"""The HTTP server of all ports: clients, peers, probes, and those of the operator.

The number of connections is bounded (``connection_slots``), and each has a deadline for what it still has to send:

==================================================  ==========================================
a connection                                        ends after
==================================================  ==========================================
that has sent nothing, or is in the TLS handshake   10 s (``listener``)
that is idle, or has sent a part of a head          30 s (``REQUEST_SECONDS``)
that has sent a part of a body                      30 s, with 408 (``server.api.application``)
to a client that doesn't read                       30 s (``listener``)
==================================================  ==========================================

An idle WebSocket stays open as long as the client answers pings.

Request bodies are never decompressed, because a few kilobytes of gzip can contain gigabytes. A request with a
``Content-Encoding`` gets status 415. An unauthenticated client may send ``UNAUTHENTICATED_BYTES`` for each request,
including messages of a WebSocket. This is enough for the largest valid body. If it sends more, the connection ends.
"""

from __future__ import annotations

import asyncio
import logging
import resource
import ssl
import time
from collections.abc import Awaitable, Mapping
from contextlib import suppress
from email.utils import formatdate
from functools import lru_cache
from http import HTTPStatus
from typing import Any

from aiohttp import HttpVersion, HttpVersion11, hdrs, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.typedefs import Handler

from raftgroup.network.addresses import join_address
from raftgroup.network.connection_slots import ConnectionSlots
from raftgroup.network.listener import HANDSHAKE_SECONDS, Accepted, Listener, OnFailure
from raftgroup.runtime import Runtime

REQUEST_SECONDS = 30.0
SHUTDOWN_SECONDS = 2.0
RESERVED_DESCRIPTORS = 640  # for peers, probes and files
MIN_CONNECTIONS = 16
UNAUTHENTICATED_BYTES = (1 << 20) + (64 << 10)  # the largest body and a head
DIRECT_ROUTES: web.AppKey[Mapping[tuple[str, str], Handler]] = web.AppKey("DIRECT_ROUTES")
"""Handlers by method and URL, which are called without the router and the middlewares of their application.

That saves several coroutines for each request. A direct handler must respond like the regular route, which still serves
unusual requests. It can't use ``request.match_info``, and its response causes no signal of the application.
"""
_logger = logging.getLogger("raftgroup.network")


class HttpServer:
    """Serves one application at one port.

    ``unauthenticated`` and ``authenticated`` are the numbers of slots for connections. ``on_failure(address, why)`` is
    called for each connection that ended before its first request, or was evicted.
    """

    def __init__(
        self,
        runtime: Runtime,
        application: web.Application,
        tls: ssl.SSLContext | None = None,
        on_failure: OnFailure | None = None,
        unauthenticated: int = 512,
        authenticated: int = 512,
        request_seconds: float = REQUEST_SECONDS,
        handshake_seconds: float = HANDSHAKE_SECONDS,
        unauthenticated_bytes: int = UNAUTHENTICATED_BYTES,
    ) -> None:
        self.url = self.address = ""  # set by ``start``
        self.port = 0
        self._runtime = runtime
        self._tls = tls
        self._on_failure = on_failure if on_failure is not None else _log_failure
        self._slots: ConnectionSlots[Accepted] = ConnectionSlots(unauthenticated, authenticated)
        self._request_seconds = request_seconds
        self._handshake_seconds = handshake_seconds
        self._unauthenticated_bytes = unauthenticated_bytes
        application.middlewares.append(_check_head)
        self._runner = web.AppRunner(application, access_log=None, shutdown_timeout=SHUTDOWN_SECONDS)
        self._listener: Listener | None = None

    async def start(self, host: str, port: int) -> None:
        """Listen. Port 0 selects any free one. Raises OSError."""
        await self._runner.setup()
        server = self._runner.server
        assert server is not None
        use_direct_routes(server, self._runner.app)
        self._listener = Listener(
            self._runtime,
            lambda accepted: _Connection(server, accepted, self._request_seconds, self._unauthenticated_bytes),
            self._tls,
            self._on_failure,
            self._slots,
            self._handshake_seconds,
        )
        await self._listener.start(host, port)
        self.port = self._listener.port
        self.address = join_address(self._listener.host, self.port)
        self.url = f"{'http' if self._tls is None else 'https'}://{self.address}"

    async def stop_listening(self) -> None:
        if self._listener is not None:
            await self._listener.close()

    async def close(self) -> None:
        await self.stop_listening()
        await self._runner.cleanup()


def use_direct_routes(server: web.Server, application: web.Application) -> None:
    """Let the new connections of ``server`` use the application's ``DIRECT_ROUTES``."""
    direct, routed = application.get(DIRECT_ROUTES) or {}, server.request_handler

    def handle(request: Any) -> Awaitable[web.StreamResponse]:
        handler, headers = direct.get((request.method, request.raw_path)), request.headers
        if handler is None or hdrs.EXPECT in headers or hdrs.CONTENT_ENCODING in headers:
            return routed(request)
        return _check_head(request, handler)

    server.request_handler = handle


class JsonResponse(web.StreamResponse):
    """A response with encoded JSON as its ``body``.

    ``web.Response`` takes much longer to write its head, because it supports cookies, chunks, compression and signals.
    """

    def __init__(self, body: bytes, status: int = 200, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(status=status, headers=headers)
        self._json = body
        self._stays_open = True

    @property
    def keep_alive(self) -> bool:
        return self._stays_open

    def force_close(self) -> None:
        self._stays_open = False

    async def prepare(self, request: web.BaseRequest) -> AbstractStreamWriter:
        """Send the whole response. Raises ValueError if a header contains a control character."""
        self._stays_open &= request.keep_alive
        head = _start_of_head(request.version, self.status, int(time.time()), self._stays_open)
        for name, value in self.headers.items():
            if not value.isprintable():
                raise ValueError(f"the header {name} contains a control character")
            head += f"{name}: {value}\r\n"
        data = f"{head}Content-Length: {len(self._json)}\r\n\r\n".encode()
        if request.method != hdrs.METH_HEAD:
            data += self._json
        writer = request.writer
        await writer.write_eof(data)
        return writer

    async def write_eof(self, data: bytes = b"") -> None:
        """Do nothing, because ``prepare`` has sent the body."""


@lru_cache(maxsize=32)
def _start_of_head(version: HttpVersion, status: int, second: int, keep_alive: bool) -> str:
    lines = [
        f"HTTP/{version.major}.{version.minor} {status} {HTTPStatus(status).phrase}",
        f"Date: {formatdate(second, usegmt=True)}",
        "Content-Type: application/json; charset=utf-8",
    ]
    if not keep_alive:
        lines.append("Connection: close")
    elif version < HttpVersion11:
        lines.append("Connection: keep-alive")
    return "\r\n".join([*lines, ""])


def mark_authenticated(request: web.BaseRequest, principal: str = "") -> None:
    """Lift the limits for unauthenticated clients from the connection of this request.

    Leave ``principal`` empty if clients have no names.
    """
    if type(connection := request.protocol) is _Connection:
        connection.authenticate(principal)


def mark_processed(request: web.BaseRequest, size: int) -> None:
    """Let an unauthenticated client of a WebSocket send ``size`` more bytes, because as many were processed."""
    if type(connection := request.protocol) is _Connection:
        connection.allow(size)


class _Connection(web.RequestHandler):
    """aiohttp's protocol, without decompression.

    ``web.Server`` could create it too, but would only log a warning, and decompress, if aiohttp renamed an argument.
    """

    __slots__ = ("_accepted", "_allowance", "_has_slot", "_most")

    def __init__(self, server: web.Server, accepted: Accepted, request_seconds: float, allowance: int) -> None:
        options: dict[str, Any] = {"access_log": None}  # aiohttp accepts None, but its type hints don't
        super().__init__(
            server,
            loop=asyncio.get_running_loop(),
            keepalive_timeout=request_seconds,
            auto_decompress=False,
            **options,
        )
        self._accepted = accepted
        self._has_slot = False  # one of those for authenticated connections
        self._most = allowance
        self._allowance: int | None = allowance  # in bytes; None if the client is authenticated

    def authenticate(self, principal: str) -> None:
        self._allowance = None
        if not self._has_slot:
            self._has_slot = self._accepted.authenticate(principal)

    def begin_request(self) -> None:
        if self._allowance is not None:
            self._allowance = self._most

    def allow(self, size: int) -> None:
        if self._allowance is not None:
            self._allowance = min(self._allowance + size, self._most)

    def data_received(self, data: bytes) -> None:
        if self._allowance is not None:
            self._allowance -= len(data)
            if self._allowance < 0:
                self._accepted.end()
                return
        super().data_received(data)

    def connection_lost(self, exc: BaseException | None) -> None:
        super().connection_lost(exc)
        self._accepted.release()


@web.middleware
def _check_head(request: web.Request, handler: Handler) -> Awaitable[web.StreamResponse]:
    if type(connection := request.protocol) is _Connection:
        connection.begin_request()
    if hdrs.CONTENT_ENCODING in request.headers:
        raise web.HTTPUnsupportedMediaType(
            reason="Content-Encoding is not supported", headers={hdrs.ACCEPT_ENCODING: "identity"}
        )
    return handler(request)


def _log_failure(address: str, detail: str) -> None:
    _logger.debug("refused a connection", extra={"fields": {"address": address, "detail": detail}})


def connection_capacity(wanted: int) -> int:
    """Return ``wanted``, or fewer if the process may not open that many files.

    The soft limit of open files is raised if necessary, up to the hard limit.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    needed = wanted + RESERVED_DESCRIPTORS
    if soft != resource.RLIM_INFINITY and soft < needed:
        raised = needed if hard == resource.RLIM_INFINITY else min(needed, hard)
        if raised > soft:
            with suppress(ValueError):  # macOS has a further limit, which it doesn't report
                resource.setrlimit(resource.RLIMIT_NOFILE, (raised, hard))
                soft = raised
        return max(MIN_CONNECTIONS, min(wanted, soft - RESERVED_DESCRIPTORS))
    return wanted
