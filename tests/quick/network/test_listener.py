"""The listener without a server."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network import listener
from raftgroup.network.connection_slots import ConnectionSlots
from raftgroup.network.listener import ALL_ADDRESSES, Accepted, Listener
from raftgroup.network.tls import PEER_NAME, peer_client_context, peer_server_context
from support.network.certificate_files import Authority
from support.network.members import until


class RecordingProtocol(asyncio.Protocol):
    """A protocol that stores what it receives."""

    def __init__(self, accepted: Accepted) -> None:
        self.accepted = accepted
        self.data = b""
        self.is_open = self.is_lost = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self.is_open = True

    def data_received(self, data: bytes) -> None:
        self.data += data

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_open, self.is_lost = False, True
        self.accepted.release()


class Scene:
    def __init__(self, tls: Path | None = None, slots: int = 100, **bounds: Any) -> None:
        self.failures: list[BaseException] = []
        self.refused: list[tuple[str, str]] = []
        self.protocols: list[RecordingProtocol] = []
        chain = Authority(tls).peer() if tls is not None else None
        context = peer_server_context(*chain) if chain is not None else None
        self._trusting = peer_client_context(*chain) if chain is not None else None
        runtime = AsyncioRuntime(self.failures.append)
        self.slots: ConnectionSlots[Accepted] = ConnectionSlots(slots, authenticated=8)
        self.listener = Listener(
            runtime,
            self._made,
            context,
            lambda address, what: self.refused.append((address, what)),
            self.slots,
            **bounds,
        )

    def _made(self, accepted: Accepted) -> RecordingProtocol:
        self.protocols.append(RecordingProtocol(accepted))
        return self.protocols[-1]

    async def open(self) -> int:
        await self.listener.start("127.0.0.1", 0)
        return self.listener.port

    async def connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connect, with TLS if the listener uses it."""
        name = PEER_NAME if self._trusting is not None else None
        return await asyncio.open_connection("127.0.0.1", self.listener.port, ssl=self._trusting, server_hostname=name)


async def test_all_addresses_include_ipv4_and_ipv6() -> None:
    scene = Scene()
    await scene.listener.start(ALL_ADDRESSES, 0)
    writers = [(await asyncio.open_connection(host, scene.listener.port))[1] for host in ("127.0.0.1", "::1")]
    for writer in writers:
        writer.write(b"x")
    await until(lambda: len(scene.protocols) == 2, "one connection per address")
    assert {protocols.accepted.address.rpartition(":")[0] for protocols in scene.protocols} == {"127.0.0.1", "[::1]"}
    for writer in writers:
        writer.close()
    await until(lambda: all(protocols.is_lost for protocols in scene.protocols))
    await scene.listener.close()


@pytest.mark.parametrize("missing", [socket.AF_INET, socket.AF_INET6])
async def test_all_addresses_include_one_family_if_the_machine_lacks_the_other(
    monkeypatch: pytest.MonkeyPatch, missing: int
) -> None:
    real = socket.socket

    def without(family: int, *arguments: Any) -> socket.socket:
        if family == missing:
            raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
        return real(family, *arguments)

    monkeypatch.setattr(listener, "socket", SimpleNamespace(**{**vars(socket), "socket": without}))
    scene = Scene()
    await scene.listener.start(ALL_ADDRESSES, 0)
    assert scene.listener.host == ("::" if missing == socket.AF_INET else "0.0.0.0")
    with pytest.raises(OSError, match="not supported"):
        await Scene().listener.start("127.0.0.1" if missing == socket.AF_INET else "::1", 0)
    await scene.listener.close()


async def test_the_first_bytes_reach_the_protocol() -> None:
    scene = Scene()
    port = await scene.open()
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"GET ")
    await until(lambda: scene.protocols and scene.protocols[0].data == b"GET ", "the first bytes arrive")
    writer.write(b"/")
    await until(lambda: scene.protocols[0].data == b"GET /", "later bytes arrive")
    await scene.listener.close()
    writer.write(b"x")
    await until(lambda: scene.protocols[0].data == b"GET /x", "a connection that was handed over stays")
    scene.protocols[0].transport.close()
    writer.close()
    assert scene.failures == []


async def test_close_ends_connections_that_have_sent_nothing() -> None:
    scene = Scene()
    reader, writer = await asyncio.open_connection("127.0.0.1", await scene.open())
    await until(lambda: scene.listener.arriving, "it is accepted")
    await scene.listener.close()
    with pytest.raises(ConnectionError):
        assert await reader.read() == b""
        raise ConnectionResetError  # both EOF and a reset are accepted
    writer.close()
    assert scene.protocols == [] and scene.failures == []


async def test_close_ends_handshakes(tmp_path: Path) -> None:
    """This includes handshakes with a task that has not started yet."""
    for turns in range(12):
        scene = Scene(tmp_path)
        port = await scene.open()
        clients = [socket.create_connection(("127.0.0.1", port)) for _ in range(4)]  # queued by the kernel
        for _ in range(turns):
            await asyncio.sleep(0)
        async with asyncio.timeout(30):
            await scene.listener.close()
        for client in clients:
            client.settimeout(30)
            with contextlib.suppress(ConnectionError):
                assert client.recv(1) == b"", "the connection is closed"
            client.close()
        assert scene.failures == [] and scene.listener.arriving == {} and not scene.slots


async def test_one_connection_begins_in_each_iteration_of_the_loop() -> None:
    """Otherwise, a burst of TLS handshakes would block the event loop until all of them are complete."""
    scene = Scene()
    port = await scene.open()
    clients = [socket.create_connection(("127.0.0.1", port)) for _ in range(20)]  # blocks the event loop
    for client in clients:
        client.sendall(b"x")
    begun = [0]
    async with asyncio.timeout(30):
        while begun[-1] < len(clients):
            await asyncio.sleep(0)
            begun.append(len(scene.protocols))
    assert {later - sooner for sooner, later in pairwise(begun)} <= {0, 1}
    for client in clients:
        client.close()
    await until(lambda: not scene.slots, "all are gone")
    await scene.listener.close()


async def test_a_port_in_use_and_an_unknown_host_are_errors() -> None:
    scene = Scene()
    port = await scene.open()
    second = Scene()
    with pytest.raises(OSError, match="in use"):
        await second.listener.start("127.0.0.1", port)
    with pytest.raises(OSError):
        await second.listener.start("no-such-host.invalid", 0)
    await scene.listener.close()


@pytest.mark.parametrize("prefix", [b"", b"\x16\x03\x01\x02\x00\x01\x00"])
@pytest.mark.parametrize("over_tls", [False, True])
async def test_a_client_that_misses_a_deadline_is_disconnected(tmp_path: Path, over_tls: bool, prefix: bytes) -> None:
    """It sends nothing, or only the first bytes of a TLS handshake, which end a plaintext connection at once."""
    scene = Scene(tmp_path if over_tls else None, handshake_seconds=0.05)
    reader, writer = await asyncio.open_connection("127.0.0.1", await scene.open())
    writer.write(prefix)
    async with asyncio.timeout(30):
        with contextlib.suppress(ConnectionError):
            assert await reader.read() == b""
    assert len(scene.refused) == 1 and not any(protocols.is_open or protocols.is_lost for protocols in scene.protocols)
    assert scene.listener.arriving == {} and not scene.slots
    writer.close()
    await scene.listener.close()
    assert scene.failures == []


async def test_the_deadline_applies_only_until_the_first_byte() -> None:
    scene = Scene(handshake_seconds=0.2)
    port = await scene.open()
    _, talker = await asyncio.open_connection("127.0.0.1", port)
    talker.write(b"x")
    await until(lambda: scene.protocols and scene.protocols[0].data, "the first byte arrives")
    reader, silent = await asyncio.open_connection("127.0.0.1", port)
    async with asyncio.timeout(30):
        with contextlib.suppress(ConnectionError):
            await reader.read()  # this connection is newer, so both deadlines have passed
    assert not scene.protocols[0].is_lost
    talker.close()
    silent.close()
    await scene.listener.close()


@pytest.mark.parametrize(("over_tls", "prefix"), [(False, b""), (False, b"GET /"), (True, b""), (True, b"\x16")])
async def test_the_oldest_unauthenticated_connection_is_evicted_for_a_new_one(
    tmp_path: Path, over_tls: bool, prefix: bytes
) -> None:
    """Before the first byte, during a handshake, or during a request."""
    scene = Scene(tmp_path if over_tls else None, slots=4)  # two of one address
    port = await scene.open()
    _, known = await scene.connect()
    known.write(b"x")
    await until(lambda: scene.protocols and scene.protocols[0].data, "it is handed over")
    scene.protocols[0].accepted.authenticate("alice")
    old = []
    for number in range(1, 6):
        old.append(await asyncio.open_connection("127.0.0.1", port))
        old[-1][1].write(prefix)
        await until(lambda number=number: len(scene.slots) == 1 + min(number, 2), "it has a slot")
    for reader, writer in old[:3]:
        async with asyncio.timeout(30):
            with contextlib.suppress(ConnectionError):
                assert await reader.read() == b""
        writer.close()
    _, last = await scene.connect()
    last.write(b"last")
    await until(lambda: scene.protocols[-1].data == b"last", "the new one is served")
    assert not scene.protocols[0].is_lost
    for writer in (known, last, *(writer for _, writer in old[3:])):
        writer.close()
    await until(lambda: not scene.slots, "all slots are free again")
    await scene.listener.close()
    assert scene.failures == []


@pytest.mark.skipif(not hasattr(socket, "TCP_USER_TIMEOUT"), reason="only Linux times out unread connections")
async def test_a_client_that_does_not_read_is_disconnected() -> None:
    scene = Scene(unread_seconds=0.2)
    client = socket.create_connection(("127.0.0.1", await scene.open()))
    client.sendall(b"x")
    await until(lambda: scene.protocols and scene.protocols[0].is_open, "it is handed over")
    scene.protocols[0].transport.write(bytes(64 << 20))
    await until(lambda: scene.protocols[0].is_lost, "the kernel closes the connection")
    client.close()
    await scene.listener.close()
