"""The binary order stream of a node."""

from __future__ import annotations

import asyncio
import base64
from typing import Any

import aiohttp
import msgpack
import pytest

from orderbook.book import Order, PlaceOrder, Side, encode_commands
from orderbook.protocol.order_frames import MAX_REQUEST_BYTES, SUBPROTOCOL, ReplyKind, RequestKind, pack, unpack_replies
from orderbook.server.api.application import client_application
from orderbook.server.orders import entry
from raftgroup.groups.admission.overload import Overload
from raftgroup.sessions.state import Outcome
from support.groups.members import PAIR, SECONDS, Members
from support.server.http_client import CheckedClient

PATH = "/v1/streams/orders"


async def connect(http: CheckedClient) -> aiohttp.ClientWebSocketResponse:
    return await http.client.ws_connect(PATH, protocols=(SUBPROTOCOL,))


async def ask(socket: aiohttp.ClientWebSocketResponse, kind: RequestKind, *fields: Any) -> list[Any]:
    await socket.send_bytes(pack(kind, 1, *fields))
    return list(msgpack.unpackb(await socket.receive_bytes()))


async def trades(socket: aiohttp.ClientWebSocketResponse) -> None:
    """Place an order in a new session of this connection."""
    kind, _, session, _ = await ask(socket, RequestKind.OPEN, 30_000, False)
    assert kind == ReplyKind.OPENED
    body = encode_commands([PlaceOrder(Order(None, PAIR, Side.BID, 5, 1, "alice"))])
    kind, _, index, start, events = await ask(socket, RequestKind.BATCH, session, 1, 1, 0, body, None)
    assert (kind, start, events[0][0]) == (ReplyKind.ANSWER, 0, 1)
    assert index > session


async def test_a_session_over_a_websocket(http: CheckedClient) -> None:
    socket = await connect(http)
    assert socket.protocol == SUBPROTOCOL
    await trades(socket)
    await socket.close()


async def test_while_the_member_is_behind_messages_wait_for_an_answer_and_then_share_an_entry(
    alone: Members, http: CheckedClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Overload, "is_behind", True)
    monkeypatch.setattr(entry, "GATHER_SECONDS", SECONDS)
    alone.groups["a"].replica.proposals.is_behind = True
    socket, numbers, replies = await connect(http), range(1, 4), []
    _, _, session, _ = await ask(socket, RequestKind.OPEN, 30_000, False)
    for number in numbers:
        body = encode_commands([PlaceOrder(Order(number, PAIR, Side.BID, 5, 1, "alice"))])
        await socket.send_bytes(pack(RequestKind.BATCH, number, session, number, 1, 0, body, None))
    while len(replies) < len(numbers):
        replies += unpack_replies(await socket.receive_bytes())
    assert [reply.request for reply in replies] == list(numbers)
    assert replies[0].log_index < replies[1].log_index == replies[2].log_index
    await socket.close()


@pytest.mark.parametrize(
    "data",
    [
        b"", b"\xc1", b"text", msgpack.packb({}), msgpack.packb([]), msgpack.packb([1]), msgpack.packb([99, 1]),
        msgpack.packb([1, -1, 5, True]), msgpack.packb([1, 1, "5", True]), msgpack.packb([1, 1, 5, 1]),
        msgpack.packb([1, 1]), msgpack.packb([2, 1, 1, 1, 0, 0, b""]), msgpack.packb([2, 1, 1, 1, 4097, 0, b""]),
        msgpack.packb([2, 1, 1, 1, 1, 0, "text"]), msgpack.packb([True, 1, 5, True]), msgpack.packb([1.0, 1, 5, True]),
        msgpack.packb([2, 1, 1, 1, 1, 0, b"x" * ((1 << 20) + 1)]), b"\xdd\xff\xff\xff\xff", b"\x81" * 4000,
    ],
)  # fmt: skip
async def test_a_malformed_request_closes_the_connection_with_a_reason(http: CheckedClient, data: bytes) -> None:
    other, socket = await connect(http), await connect(http)
    await socket.send_bytes(data)
    message = await socket.receive()
    assert (message.type, message.data) == (aiohttp.WSMsgType.CLOSE, aiohttp.WSCloseCode.POLICY_VIOLATION)
    assert message.extra.startswith("malformed request: ")
    await trades(other)
    await other.close()


async def test_text_messages_are_rejected(http: CheckedClient) -> None:
    socket = await connect(http)
    await socket.send_str('{"op": "place"}')
    message = await socket.receive()
    assert (message.type, message.extra) == (aiohttp.WSMsgType.CLOSE, "expected binary messages")


async def test_a_message_above_the_limit_closes_the_connection(http: CheckedClient) -> None:
    other, socket = await connect(http), await connect(http)
    await socket.send_bytes(b"x" * (MAX_REQUEST_BYTES + 1))
    message = await socket.receive()
    assert (message.type, message.data) == (aiohttp.WSMsgType.CLOSE, aiohttp.WSCloseCode.MESSAGE_TOO_BIG)
    await trades(other)
    await other.close()


async def test_malformed_batches_and_commands_are_rejected(http: CheckedClient) -> None:
    socket = await connect(http)
    _, _, session, _ = await ask(socket, RequestKind.OPEN, 30_000, False)
    for body in (b"", b"\xc1", b"text", msgpack.packb({})):
        refused = await ask(socket, RequestKind.BATCH, session, 1, 1, 0, body, None)
        assert refused[0::2] == [ReplyKind.REJECTED, Outcome.MALFORMED]
    kind, _, _, _, events = await ask(socket, RequestKind.BATCH, session, 1, 1, 0, msgpack.packb([[99]]), None)
    assert (kind, events[0][0]) == (ReplyKind.ANSWER, 2)
    await socket.close()


async def test_a_request_without_upgrade_is_rejected(http: CheckedClient) -> None:
    assert (await http.call("GET", PATH, expect=426)).error["code"] == "upgrade_required"


async def test_a_client_that_never_reads_is_disconnected(alone: Members) -> None:
    """Its replies fill the buffers of the sockets and then the bounded queue. Other clients are not affected."""
    http = await CheckedClient.open(client_application(alone.runtime, alone.groups["a"], max_queued_bytes=1 << 20))
    other = await connect(http)
    server = http.client.server
    reader, writer = await asyncio.open_connection(server.host, server.port, limit=1 << 10)
    await _upgrade(reader, writer)
    _, _, session, _ = await ask(other, RequestKind.OPEN, 30_000, False)
    orders = encode_commands([PlaceOrder(Order(n, PAIR, Side.BID, 5, 1, "alice" * 50)) for n in range(1, 501)])
    request = _masked(pack(RequestKind.BATCH, 1, session, 1, 500, 0, orders, None))
    sent = 0
    try:
        async with asyncio.timeout(SECONDS):
            while True:
                writer.write(request)  # each repeat gets the stored result of 150 kB
                await writer.drain()
                sent += 1
                await ask(other, RequestKind.KEEP_ALIVE, session, 0)  # waits until the repeat is answered
    except ConnectionError:
        pass
    assert sent > 1
    await trades(other)
    await other.close()
    writer.close()
    await http.close()


async def _upgrade(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    key = base64.b64encode(b"0123456789abcdef").decode()
    lines = [
        f"GET {PATH} HTTP/1.1", "Host: localhost", "Upgrade: websocket", "Connection: Upgrade",
        f"Sec-WebSocket-Key: {key}", "Sec-WebSocket-Version: 13", f"Sec-WebSocket-Protocol: {SUBPROTOCOL}", "", "",
    ]  # fmt: skip
    writer.write("\r\n".join(lines).encode())
    assert b" 101 " in await reader.readuntil(b"\r\n\r\n")


def _masked(payload: bytes) -> bytes:
    """Return a binary WebSocket frame of a client, with a mask of zeros."""
    return b"\x82" + bytes([0x80 | 127]) + len(payload).to_bytes(8, "big") + bytes(4) + payload
