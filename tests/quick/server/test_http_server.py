"""Incomplete requests and idle connections are closed. The tests use real sockets and short timeouts."""

from __future__ import annotations

import asyncio
import contextlib
import json
import re
import resource
from collections.abc import AsyncIterator
from unittest.mock import patch
from urllib.parse import urlsplit

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from orderbook.protocol.order_frames import SUBPROTOCOL, OpenedReply, RequestKind, pack, unpack_replies
from orderbook.server.api.application import MAX_BODY_BYTES, client_application
from raftgroup.network import http_server
from raftgroup.network.http_server import (
    MIN_CONNECTIONS,
    RESERVED_DESCRIPTORS,
    HttpServer,
    JsonResponse,
    connection_capacity,
)
from support.groups.members import SECONDS, Members
from support.server.tokens import Minter

SLOTS = 4  # unauthenticated, and as many authenticated ones
MINTER = Minter()
BODY_BYTES = 256 << 20  # far more than the buffers of both ends


@pytest_asyncio.fixture
async def server(alone: Members) -> AsyncIterator[HttpServer]:
    application = client_application(alone.runtime, alone.groups["a"], body_seconds=0.2)
    refused: list[str] = []
    server = HttpServer(
        alone.runtime, application, None, lambda _, what: refused.append(what), SLOTS, SLOTS, request_seconds=0.4
    )
    await server.start("127.0.0.1", 0)
    yield server
    await server.close()


async def connect(server: HttpServer) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    url = urlsplit(server.url)
    return await asyncio.open_connection(url.hostname, url.port)


async def ends(reader: asyncio.StreamReader) -> bytes:
    """Read until the connection ends."""
    async with asyncio.timeout(SECONDS):
        with contextlib.suppress(ConnectionError):
            return await reader.read()
    return b""


@pytest.mark.parametrize(
    "prefix",
    [b"G", b"GET /v1/group HTTP/1.1\r\nHost: localhost\r\n", b"GET /v1/group HTTP/1.1\r\nHost: localhost\r\n\r\n"],
)
async def test_incomplete_headers_and_idle_connections_are_closed(server: HttpServer, prefix: bytes) -> None:
    reader, writer = await connect(server)
    writer.write(prefix)
    answer = await ends(reader)
    assert answer.startswith(b"HTTP/1.1 200 ") == prefix.endswith(b"\r\n\r\n")
    writer.close()


async def test_an_incomplete_body_gets_408(server: HttpServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(web.RequestHandler.__init__.__kwdefaults__, "lingering_time", 0.2)  # aiohttp's is 10 s
    reader, writer = await connect(server)
    writer.write(
        b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 50\r\n\r\n{"
    )
    head, _, body = (await ends(reader)).partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 408 ") and b"Connection: close" in head
    assert json.loads(body)["error"]["code"] == "request_timeout"
    writer.close()


async def test_silent_connections_do_not_block_traders(guarded: HttpServer) -> None:
    """Incomplete requests use all unauthenticated slots. Traders can still connect and stay connected."""

    async def ask(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        token = MINTER.token("trader", "alice").encode()
        writer.write(b"GET /v1/pairs HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n" % token)
        async with asyncio.timeout(SECONDS):
            head = await reader.readuntil(b"\r\n\r\n")
            assert head.startswith(b"HTTP/1.1 200 ")
            await reader.readexactly(int(re.findall(rb"Content-Length: ([0-9]+)", head)[0]))

    traders = [await connect(guarded)]
    await ask(*traders[0])
    silent = []
    for _ in range(2 * SLOTS):
        silent.append(await connect(guarded))
        silent[-1][1].write(b"G")
    traders.append(await connect(guarded))
    for reader, writer in traders:
        await ask(reader, writer)
    assert await ends(silent[0][0]) == b""
    for _, writer in silent + traders:
        writer.close()


async def test_an_idle_websocket_stays_open(server: HttpServer) -> None:
    async with aiohttp.ClientSession() as session:
        socket = await session.ws_connect(server.url + "/v1/streams/orders", protocols=(SUBPROTOCOL,))
        reader, writer = await connect(server)
        writer.write(b"G")
        await ends(reader)  # this connection is newer, so both deadlines have passed
        await socket.send_bytes(pack(RequestKind.OPEN, 1, 30_000, False))
        assert isinstance(unpack_replies(await socket.receive_bytes())[0], OpenedReply)
        writer.close()


async def test_a_client_that_expects_100_continue_gets_it(server: HttpServer) -> None:
    reader, writer = await connect(server)
    writer.write(b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
    assert await reader.readline() == b"HTTP/1.1 100 Continue\r\n"
    writer.close()


@pytest.mark.parametrize("start", [b"GET /v1/pairs", b"POST /v1/orders"])
async def test_a_direct_route_responds_like_the_regular_one(server: HttpServer, start: bytes) -> None:
    answers = []
    for header, is_routed in ((b"", False), (b"Expect:\r\n", True)):
        with patch.object(web.UrlDispatcher, "resolve", autospec=True, side_effect=web.UrlDispatcher.resolve) as router:
            reader, writer = await connect(server)
            writer.write(start + b" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n" + header + b"\r\n")
            status, rest = (await ends(reader)).split(b"\r\n", 1)
            answers.append((status, re.sub(rb"Date: .*|\d+", b"", rest)))  # the log index can advance
            writer.close()
        assert router.called is is_routed
    assert answers[0] == answers[1]


async def test_a_compressed_body_is_rejected_without_decompression(server: HttpServer) -> None:
    """The body is not valid gzip, which decompression would report first."""
    reader, writer = await connect(server)
    head = (
        b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Encoding: gzip\r\n"
    )
    writer.write(head + b"Content-Length: 8\r\n\r\nnot gzip")
    answer = await ends(reader)
    assert answer.startswith(b"HTTP/1.1 415 ") and b"Accept-Encoding: identity" in answer
    assert json.loads(answer.partition(b"\r\n\r\n")[2])["error"]["code"] == "unsupported_media_type"
    writer.close()


@pytest_asyncio.fixture
async def guarded(alone: Members) -> AsyncIterator[HttpServer]:
    """A server that requires tokens and doesn't close idle connections during a test."""
    application = client_application(alone.runtime, alone.groups["a"], access=MINTER.access())
    server = HttpServer(
        alone.runtime, application, unauthenticated=SLOTS, authenticated=SLOTS, request_seconds=10 * SECONDS
    )
    await server.start("127.0.0.1", 0)
    yield server
    await server.close()


async def test_without_a_valid_token_a_large_body_is_not_read(guarded: HttpServer) -> None:
    """The connection is closed before the client has sent the body."""
    reader, writer = await connect(guarded)
    writer.write(b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % BODY_BYTES)
    async with asyncio.timeout(SECONDS):
        head = await reader.readuntil(b"\r\n\r\n")
        with pytest.raises(ConnectionError):
            for _ in range(BODY_BYTES >> 20):
                writer.write(bytes(1 << 20))
                await writer.drain()
    assert head.startswith(b"HTTP/1.1 401 ") and b"Connection: close" in head
    writer.close()


@pytest.mark.parametrize(
    ("version", "keep", "close"),
    [(b"1.1", b"", b"Connection: close\r\n"), (b"1.0", b"Connection: keep-alive\r\n", b"")],
)
async def test_pipelined_requests_are_answered_in_order_until_one_ends_the_connection(
    guarded: HttpServer, version: bytes, keep: bytes, close: bytes
) -> None:
    token = MINTER.token("trader", "alice").encode()
    request = b" /v1/pairs HTTP/%s\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n" % (version, token)
    reader, writer = await connect(guarded)
    writer.write(b"HEAD" + request + keep + b"\r\nGET" + request + close + b"\r\n")
    first, second, body = (await ends(reader)).split(b"\r\n\r\n")
    assert first.startswith(b"HTTP/%s 405 Method Not Allowed\r\n" % version) and keep in first
    assert second.startswith(b"HTTP/%s 200 OK\r\nDate: " % version), "the response to HEAD has no body"
    assert {b"Connection: close", b"Content-Length: %d" % len(body)} <= set(second.splitlines())
    assert json.loads(body)["pairs"]
    writer.close()


async def test_the_value_of_a_header_cannot_add_another_header() -> None:
    response = JsonResponse(b"{}", headers={"Retry-After": "1\r\nSet-Cookie: a=b"})
    with pytest.raises(ValueError, match="control character"):
        await response.prepare(make_mocked_request("GET", "/"))


async def test_the_connection_is_closed_after_a_401(guarded: HttpServer) -> None:
    reader, writer = await connect(guarded)
    writer.write(b"GET /v1/pairs HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert (await ends(reader)).startswith(b"HTTP/1.1 401 ")
    writer.close()


async def test_without_a_valid_token_a_body_of_normal_size_is_read(guarded: HttpServer) -> None:
    """Resetting the connection could lose the response, and the client would not know the outcome."""
    reader, writer = await connect(guarded)
    writer.write(b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % MAX_BODY_BYTES)
    async with asyncio.timeout(SECONDS):
        assert (await reader.readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 401 ")
        writer.write(bytes(MAX_BODY_BYTES))
        await writer.drain()
        assert json.loads(await reader.read())["error"]["reason"] == "token_missing"
    writer.close()


@pytest.mark.parametrize(
    ("limits", "room", "raised"),
    [
        ((100_000, 100_000), 4096, None),
        ((resource.RLIM_INFINITY, resource.RLIM_INFINITY), 4096, None),
        ((1024, 100_000), 4096, (4096 + RESERVED_DESCRIPTORS, 100_000)),
        ((1024, resource.RLIM_INFINITY), 4096, (4096 + RESERVED_DESCRIPTORS, resource.RLIM_INFINITY)),
        ((1024, 2048), 2048 - RESERVED_DESCRIPTORS, (2048, 2048)),
        ((1024, 1024), 1024 - RESERVED_DESCRIPTORS, None),
        ((64, 64), MIN_CONNECTIONS, None),
    ],
)
def test_the_limit_of_connections_leaves_file_descriptors_for_the_node(
    monkeypatch: pytest.MonkeyPatch, limits: tuple[int, int], room: int, raised: tuple[int, int] | None
) -> None:
    set_to: list[tuple[int, int]] = []
    monkeypatch.setattr(http_server.resource, "getrlimit", lambda _which: limits)
    monkeypatch.setattr(http_server.resource, "setrlimit", lambda _which, new: set_to.append(new))
    assert connection_capacity(4096) == room
    assert set_to == ([] if raised is None else [raised])
