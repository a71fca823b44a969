"""Connections that send invalid data neither disturb a node nor cost it file descriptors or memory.

Each connection begins with something valid: a request, a handshake of WebSocket or of peers, or a frame. It continues
with bytes that are changed, truncated or random, or sends nothing more.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from random import Random

import pytest

from orderbook.protocol import order_frames as frames
from orderbook.protocol.order_frames import RequestKind
from raftgroup.network.messages import CONTROL, ControlKind, Hello, pack_control, pack_header
from support.process.processes import SECONDS, Running, running_group, until

ROUNDS = 400
AT_ONCE = 20
MOST_GROWTH = 24 << 20  # bytes; the allocator keeps some memory for further connections
PAIR = "ETH/USDC"
UPGRADE = (
    "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAECAwQFBgcICQoLDA0ODw==\r\n{more}\r\n"
)
ORDER = b'{"id":%d,"pair":"ETH/USDC","side":"bid","price":300,"quantity":5}'
POST = b"POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"


def message(data: bytes) -> bytes:
    """Return a binary WebSocket message of a client, masked with zeros."""
    size = bytes([0x80 | len(data)]) if len(data) < 126 else b"\xfe" + len(data).to_bytes(2, "big")
    return b"\x82" + size + bytes(4) + data


def record(body: bytes) -> bytes:
    return pack_header(len(body), CONTROL) + body


def upgrade(path: str, more: str = "") -> bytes:
    return UPGRADE.format(path=path, more=more).encode()


HELLO = record(pack_control(ControlKind.HELLO, *Hello(1, 1, "orderbook", "stranger", bytes(8), bytes(32), ":1", 1)))
OPEN = frames.pack(RequestKind.OPEN, 1, 5_000, True)
BATCH = frames.pack(RequestKind.BATCH, 2, 3, 1, 1, 0, b"\x91\x92\x01\x02", None)
OF_CLIENTS: Sequence[Sequence[bytes]] = (
    (b"GET /v1/pairs HTTP/1.1\r\nHost: localhost\r\n\r\n",),
    (POST % (len(ORDER % 7), ORDER % 7),),
    (upgrade("/v1/streams/orders", "Sec-WebSocket-Protocol: orderbook.v1.msgpack\r\n"), message(OPEN), message(BATCH)),
    (upgrade("/v1/streams/events", "Sec-WebSocket-Protocol: orderbook.v1.json\r\n"), message(b"{}")),
    (upgrade("/v1/streams/book?from=oldest"),),
)
OF_PEERS: Sequence[Sequence[bytes]] = (
    (upgrade("/peers"), message(HELLO), message(record(pack_control(ControlKind.PROVE, b"", [[1, b"g", bytes(32)]])))),
    (upgrade("/peers"), message(HELLO), message(record(pack_control(ControlKind.PING)))),
    (b"GET /peers HTTP/1.1\r\nHost: localhost\r\n\r\n",),
)


def corrupted(random: Random, parts: Sequence[bytes]) -> list[bytes]:
    """Corrupt one of the parts, and append random bytes."""
    place = random.randrange(len(parts))
    data = bytearray(parts[place])
    for _ in range(random.randint(1, 4)):
        at = random.randrange(len(data))
        kind = random.randrange(4)
        if kind == 0:
            data[at] ^= 1 << random.randrange(8)
        elif kind == 1:
            data[at:at] = random.randbytes(random.randint(1, 30))
        elif kind == 2 and len(data) > 1:
            del data[at:]
            break
        else:
            data[at : at + 8] = random.choice((b"\xff" * 8, bytes(8), b"\r\n\r\n", b"\xdd\xff\xff\xff\xff"))
    return [*parts[:place], bytes(data), *parts[place + 1 :], random.randbytes(random.randrange(200))]


async def attack(random: Random, host: str, port: int, parts: Sequence[bytes]) -> None:
    """Send the corrupted parts, read for a moment, and abort the connection."""
    with suppress(OSError):
        reader, writer = await asyncio.open_connection(host, port)
        with suppress(OSError, TimeoutError):
            async with asyncio.timeout(0.5):
                for part in corrupted(random, parts):
                    writer.write(part)
                    await writer.drain()
                    await asyncio.sleep(0)
                if random.random() < 0.8:
                    await reader.read(1 << 14)
        writer.transport.abort()


def descriptors(pid: int) -> int:
    return len(os.listdir(f"/proc/{pid}/fd"))


def resident(pid: int) -> int:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


@pytest.mark.skipif(sys.platform != "linux", reason="looks at a process in /proc")
@pytest.mark.parametrize("port_of", ["clients", "peers"])
async def test_invalid_connections_leave_no_resources_behind(port_of: str, tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=[PAIR]) as running:
        [node] = running.group.nodes
        endpoints = node.endpoints()
        assert endpoints is not None and node.process is not None
        pid = node.process.pid
        host, _, port = (endpoints.clients if port_of == "clients" else endpoints.peers).rpartition(":")
        host = host.rpartition("/")[2]
        random = Random(f"attack on {port_of}")
        scripts = OF_CLIENTS if port_of == "clients" else OF_PEERS

        async def rounds(count: int) -> None:
            for _ in range(count // AT_ONCE):
                attacks = [attack(random, host, int(port), random.choice(scripts)) for _ in range(AT_ONCE)]
                await asyncio.gather(*attacks)

        await serves(running, 1)
        before = descriptors(pid)
        await rounds(ROUNDS // 2)  # fills the caches
        held = resident(pid)
        await rounds(ROUNDS)
        await serves(running, 2)
        assert node.running
        await until(lambda: descriptors(pid) <= before + 2, "the file descriptors are closed")
        assert resident(pid) - held < MOST_GROWTH, "memory does not grow"


async def serves(running: Running, id: int) -> None:
    order = {"id": 1000 + id, "pair": PAIR, "side": "bid", "price": 5, "quantity": 9, "trader": "alice"}
    placed = await running.api.place(order)
    assert placed["events"][0]["event"] == "accepted"
