"""Sending to a client's WebSocket: in order, with a bounded queue, and with a reason at the end."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any, cast
from unittest.mock import Mock

import pytest
import pytest_asyncio
from aiohttp import web

from orderbook.server.api.streams import websockets
from orderbook.server.api.streams.websockets import WebSocketConnection
from raftgroup.network.sockets import write_now
from raftgroup.roles import Role
from support.waiting import until


class Socket:
    """A socket that sends a message when the test allows it."""

    def __init__(self) -> None:
        self.taken: list[bytes | str] = []
        self.closed: tuple[int, bytes] | None = None
        self.reads = asyncio.Event()
        self.reads.set()

    async def send_bytes(self, data: bytes) -> None:
        await self.reads.wait()
        self.taken.append(data)

    async def send_str(self, text: str) -> None:
        await self.reads.wait()
        self.taken.append(text)

    async def close(self, *, code: int, message: bytes) -> None:
        await self.reads.wait()
        self.closed = (code, message)


class Client:
    def __init__(self, **options: Any) -> None:
        self.socket, self.request = Socket(), Mock()
        self.request.transport.is_closing.return_value = False
        self.request.transport.get_write_buffer_size.return_value = 0
        self.connection = WebSocketConnection(
            cast("web.Request", self.request), cast("web.WebSocketResponse", self.socket), "a", Role.WRITER, **options
        )
        self.writing = asyncio.create_task(self.connection.write())


@pytest_asyncio.fixture
async def connect(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Callable[..., Client]]:
    """Disable writing without the queue."""
    monkeypatch.setattr(websockets, "write_now", lambda *message, text=False: False)
    clients: list[Client] = []

    def connect(**options: Any) -> Client:
        clients.append(Client(**options))
        return clients[-1]

    yield connect
    for client in clients:
        client.connection.close("closed")
        client.socket.reads.set()
        await client.writing


async def test_sent_messages_make_room_in_the_queue(connect: Callable[..., Client]) -> None:
    client = connect(max_queued=10)
    for number in range(20):
        assert client.connection.send(b"%06d" % number)
        await until(lambda: client.connection.queued_bytes == 0, "it is written")
    assert client.socket.taken == [b"%06d" % number for number in range(20)]


async def test_a_slow_consumer_is_disconnected(connect: Callable[..., Client]) -> None:
    client = connect(max_queued=10)
    client.socket.reads.clear()
    assert [client.connection.send(b"1234") for _ in range(4)] == [True, True, False, False]
    client.socket.reads.set()
    await client.writing
    assert len(client.socket.taken) <= 1
    assert client.socket.closed == (1008, b"slow_consumer")


@pytest.mark.parametrize(
    ("reason", "code"),
    [("going_away", 1001), ("too_many_streams", 1013), ("too_many_streams_per_principal", 1013), ("x", 1008)],
)
async def test_the_first_reason_is_sent_after_all_messages(
    connect: Callable[..., Client], reason: str, code: int
) -> None:
    client = connect(text=True)
    client.connection.send("é".encode())
    client.connection.close(reason)
    client.connection.close("another")
    assert not client.connection.send(b"late")
    await client.writing
    assert (client.socket.taken, client.socket.closed) == (["é"], (code, reason.encode()))


async def test_a_client_that_does_not_read_the_reason_is_disconnected(
    connect: Callable[..., Client], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(websockets, "CLOSE_SECONDS", 0.01)
    stuck, other = connect(), connect()
    stuck.socket.reads.clear()
    other.connection.close("going_away")
    await other.writing
    stuck.connection.close("going_away")
    await until(lambda: stuck.request.transport.abort.called, "it is cut off")
    assert not other.request.transport.abort.called


async def test_an_idle_connection_is_written_immediately(
    connect: Callable[..., Client], monkeypatch: pytest.MonkeyPatch
) -> None:
    client, written = connect(), list[bytes]()
    assert client.connection.send(b"first")  # the writer has not started yet
    await until(lambda: client.connection.queued_bytes == 0 and client.socket.taken, "it is written")
    monkeypatch.setattr(websockets, "write_now", lambda socket, transport, data, text: written.append(data) is None)
    assert client.connection.send(b"second")
    assert (written, client.connection.queued_bytes) == ([b"second"], 0)


async def test_several_messages_are_written_in_one_call(
    connect: Callable[..., Client], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(websockets, "write_now", write_now)
    client = connect(text=True)
    await asyncio.sleep(0)  # the writer starts
    assert client.connection.send(b"x", b"y")
    client.request.transport.write.assert_called_once_with(b"\x81\x01x\x81\x01y")
