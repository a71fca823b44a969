"""The traders of ``orderbook bench``: each has its own connection, to a node or to a gateway.

55 % of a trader's commands are orders that rest, 35 % cancel its oldest order, and 10 % cross the spread. With
``MAX_OPEN`` orders it cancels instead of placing another one, so that the book stops growing.

The traders share the machine with the nodes, so they must need far less processor time. They therefore use no
WebSocket library: they fill in templates, and decode only the fields of a reply that tell how its request ended.
"""

from __future__ import annotations

import asyncio
import hmac
import re
import struct
from abc import ABC, abstractmethod
from array import array
from base64 import b64encode
from collections import deque
from enum import Enum, auto
from math import inf
from random import Random
from time import perf_counter, time
from typing import cast

import msgspec

from orderbook.addons.binance.errors import Code
from orderbook.addons.fix.codec import encode, timestamp
from orderbook.addons.gateway.keys import ApiKey, FixKey
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL

PAIR, TICK, LOT = "BENCH/TEST", "0.01", "0.001"  # with separate assets, so that no real money is created
MIDDLE = 300_000  # ticks
DEPTH = 50  # ticks from the middle at which orders rest
REACH = 5  # ticks beyond the middle up to which crossing orders trade
MAX_OPEN = 100
SESSION_TIMEOUT_MS = 3_600_000  # the traders send no keep-alives

_TEXT, _CLOSE, _PING, _PONG = 1, 8, 9, 10
_HEADER = struct.Struct(">BBHI")  # with a length of 16 bits, and a mask of zeros, which changes no byte


class Ending(Enum):
    EXECUTED = auto()
    REJECTED = auto()  # not executed, because of overload
    FAILED = auto()


class Tally:
    """The commands that were planned for one period. ``latencies`` has infinity unless a command was executed."""

    def __init__(self) -> None:
        self.latencies = array("d")
        self.cancels = self.rejected = self.rejected_cancels = self.unanswered = self.failures = 0
        self.first_failure = ""


class Trader(asyncio.Protocol, ABC):
    """A subclass writes the commands of one API, and reads its replies."""

    def __init__(self, name: str) -> None:
        self.executed = 0
        self._random = Random(name).random
        self._prefix = b"%x" % int(time() * 1000)  # the client order ids of an earlier run are still reserved
        self._request = 0
        self._resting: deque[int] = deque()  # the requests that have placed them
        # By request: tally, position in it, planned time, the order that it places, and the order that it cancels.
        self._waiting: dict[int, tuple[Tally, int, float, int, int]] = {}
        self._received = b""
        self._problem = ""  # why the connection has ended
        self._opened = asyncio.Event()

    async def open(self, host: str) -> None:
        """Wait until the trader can send commands. Raises ConnectionError."""
        self._greet(host)
        await self._opened.wait()
        if self._problem:
            raise ConnectionError(f"{host} rejected a trader: {self._problem}")

    def close(self) -> None:
        self._transport.close()

    def send(self, tally: Tally, planned: float) -> None:
        """Send the next command, whether or not the earlier ones were answered."""
        random, placed, cancelled = self._random, 0, 0
        request = self._request = self._request + 1
        draw, is_bid, lots = random(), random() < 0.5, 1 + int(random() * 100)
        if draw >= 0.9:
            message = self._place(request, is_bid, MIDDLE + REACH if is_bid else MIDDLE - REACH, lots, rests=False)
        elif self._resting and (draw < 0.35 or len(self._resting) >= MAX_OPEN):
            cancelled = self._resting.popleft()
            tally.cancels += 1
            message = self._cancel(request, cancelled)
        else:
            placed, distance = request, 1 + int(random() * DEPTH)
            message = self._place(request, is_bid, MIDDLE - distance if is_bid else MIDDLE + distance, lots, rests=True)
        self._waiting[request] = tally, len(tally.latencies), planned, placed, cancelled
        tally.latencies.append(inf)
        tally.unanswered += 1
        if self._problem:
            self._end(request, Ending.FAILED, self._problem.encode())
        else:
            self._write(message)

    def _end(self, request: int, ending: Ending, reply: bytes) -> None:
        tally, position, planned, placed, cancelled = self._waiting.pop(request)
        tally.unanswered -= 1
        if ending is Ending.EXECUTED:
            tally.latencies[position] = perf_counter() - planned
            self.executed += 1
            if placed:
                self._resting.append(placed)
        elif ending is Ending.REJECTED:
            tally.rejected += 1
            if cancelled:
                tally.rejected_cancels += 1
                self._resting.appendleft(cancelled)
        else:
            tally.failures += 1
            tally.first_failure = tally.first_failure or reply.decode(errors="replace")

    # --- the API ------------------------------------------------------------------------------------------------------

    @abstractmethod
    def _greet(self, host: str) -> None: ...

    @abstractmethod
    def _write(self, payload: bytes) -> None: ...

    @abstractmethod
    def _place(self, request: int, is_bid: bool, ticks: int, lots: int, *, rests: bool) -> bytes: ...

    @abstractmethod
    def _cancel(self, request: int, order: int) -> bytes: ...

    # --- the connection -----------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self._fail(f"the connection was lost: {exc or 'closed'}")

    def _fail(self, problem: str) -> None:
        self._problem = self._problem or problem
        self._opened.set()
        for request in list(self._waiting):
            self._end(request, Ending.FAILED, self._problem.encode())


class WebSocketTrader(Trader):
    """The client's side of RFC 6455."""

    _is_upgraded = False

    @abstractmethod
    def _handshake(self) -> tuple[str, str]:
        """Return the path of the WebSocket, and further lines of headers."""

    def _on_upgrade(self) -> None:
        self._opened.set()

    @abstractmethod
    def _on_reply(self, text: bytes) -> None: ...

    def _greet(self, host: str) -> None:
        path, headers = self._handshake()
        self._transport.write(
            f"GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n{headers}"
            f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {b64encode(bytes(16)).decode()}\r\n\r\n".encode()
        )

    def data_received(self, data: bytes) -> None:
        data, at = self._received + data, 0
        if not self._is_upgraded and b"\r\n\r\n" in data:
            if not data.startswith(b"HTTP/1.1 101"):
                self._fail(" ".join(data.decode(errors="replace").split()))
                return
            self._is_upgraded, at = True, data.index(b"\r\n\r\n") + 4
            self._on_upgrade()
        while self._is_upgraded and not self._problem and len(data) >= at + 2:
            opcode, size, start = data[at] & 15, data[at + 1], at + 2
            if size >= 126:
                start += 2 if size == 126 else 8
                size = int.from_bytes(data[at + 2 : start])
            if len(data) < start + size:
                break
            at = start + size
            if opcode == _TEXT:
                self._on_reply(data[start:at])
            elif opcode == _PING:
                self._write(data[start:at], _PONG)
            elif opcode == _CLOSE:
                self._fail(f"the connection was closed: {data[start + 2 : at].decode(errors='replace')}")
        self._received = data[at:]

    def _write(self, payload: bytes, opcode: int = _TEXT) -> None:
        size = len(payload)
        header = (
            _HEADER.pack(128 | opcode, 254, size, 0) if size >= 126 else bytes((128 | opcode, 128 | size, 0, 0, 0, 0))
        )
        self._transport.write(header + payload)


class _StreamReply(msgspec.Struct, gc=False):
    type: str
    request: int
    session: int = 0
    reason: str = ""


class StreamTrader(WebSocketTrader):
    """Sends JSON on the order stream of a node, in a session. It doesn't repeat a rejected command."""

    _decode = msgspec.json.Decoder(_StreamReply).decode
    _BATCH = b'{"type":"batch","request":%d,"session":%d,"first":%d,"acked":%d,"commands":[%s]}'
    _PLACE = (
        b'{"op":"place","pair":"' + PAIR.encode() + b'","side":"%s","price":%d,"quantity":%d,"time_in_force":"%s",'
        b'"client_order_id":"%s-%d"}'
    )

    def __init__(self, name: str, token: str) -> None:
        super().__init__(name)
        self._token = token
        self._session = self._acked = self._last = 0
        self._numbers: dict[int, int] = {}  # in the session, by request; 0 if it follows a rejected one

    def close(self) -> None:
        if not self._problem:
            self._write(b'{"type":"close","request":0,"session":%d}' % self._session)
        super().close()

    def _handshake(self) -> tuple[str, str]:
        headers = f"Authorization: Bearer {self._token}\r\nSec-WebSocket-Protocol: {JSON_SUBPROTOCOL}\r\n"
        return "/v1/streams/orders", headers

    def _on_upgrade(self) -> None:
        self._write(b'{"type":"open","request":0,"timeout_ms":%d,"cancel_on_close":true}' % SESSION_TIMEOUT_MS)

    def _place(self, request: int, is_bid: bool, ticks: int, lots: int, *, rests: bool) -> bytes:
        terms = b"bid" if is_bid else b"ask", ticks, lots, b"gtc" if rests else b"ioc", self._prefix, request
        return self._batch(request, self._PLACE % terms)

    def _cancel(self, request: int, order: int) -> bytes:
        return self._batch(request, b'{"op":"cancel","id":"%s-%d"}' % (self._prefix, order))

    def _batch(self, request: int, command: bytes) -> bytes:
        self._numbers[request] = self._last = self._last + 1
        return self._BATCH % (request, self._session, self._last, self._acked, command)

    def _on_reply(self, text: bytes) -> None:
        reply = self._decode(text)
        if not reply.request:
            self._session = reply.session
            self._opened.set()
            if reply.type != "opened":
                self._fail(text.decode())
            return
        number, ending = self._numbers.pop(reply.request), Ending.FAILED
        if reply.type == "answer":
            self._acked = number
            if b'"rejected"' not in text or b'"unknown_order"' in text:  # a cancel can come after the fill
                ending = Ending.EXECUTED
        elif reply.type == "unavailable" or reply.reason == "sequence_gap":
            ending = Ending.REJECTED
            if number:  # the session continues here, and will not execute the later requests either
                self._last = number - 1
                self._numbers = {request: other if other < number else 0 for request, other in self._numbers.items()}
        self._end(reply.request, ending, text)


class _GatewayError(msgspec.Struct, gc=False):
    code: int


class _GatewayReply(msgspec.Struct, gc=False):
    id: int
    status: int
    error: _GatewayError | None = None


class SpotTrader(WebSocketTrader):
    """Sends requests to the WebSocket API of a gateway, and signs each one with HMAC."""

    _decode = msgspec.json.Decoder(_GatewayReply).decode
    _SYMBOL = PAIR.replace("/", "").encode()

    def __init__(self, key: ApiKey) -> None:
        super().__init__(key.trader)
        self._key, self._secret = key.key.encode(), (key.secret or "").encode()

    def _handshake(self) -> tuple[str, str]:
        return "/ws-api/v3", ""

    def _place(self, request: int, is_bid: bool, ticks: int, lots: int, *, rests: bool) -> bytes:
        terms = self._prefix, request, *divmod(ticks, 100), lots, b"BUY" if is_bid else b"SELL"
        query = b"newClientOrderId=%s-%d&price=%d.%02d&quantity=0.%03d&recvWindow=60000&side=%s" % terms
        rest = b"&symbol=%s&timeInForce=%s&timestamp=%d&type=LIMIT"
        return self._signed(
            request, b"place", query + rest % (self._SYMBOL, b"GTC" if rests else b"IOC", time() * 1000)
        )

    def _cancel(self, request: int, order: int) -> bytes:
        query = b"origClientOrderId=%s-%d&recvWindow=60000&symbol=%s&timestamp=%d"
        return self._signed(request, b"cancel", query % (self._prefix, order, self._SYMBOL, time() * 1000))

    def _signed(self, request: int, method: bytes, query: bytes) -> bytes:
        """Return a message with the parameters of ``query``, which must be sorted by name."""
        query = b"apiKey=%s&%s" % (self._key, query)
        signature = hmac.digest(self._secret, query, "sha256").hex().encode()
        fields = query.replace(b"=", b'":"').replace(b"&", b'","')
        return b'{"id":%d,"method":"order.%s","params":{"%s","signature":"%s"}}' % (request, method, fields, signature)

    def _on_reply(self, text: bytes) -> None:
        reply = self._decode(text)
        if reply.error is None or reply.error.code == Code.CANCEL_REJECTED:  # a cancel can come after the fill
            ending = Ending.EXECUTED
        elif reply.status in (429, 503) and reply.error.code != Code.OUTCOME_UNKNOWN:
            ending = Ending.REJECTED
        else:
            ending = Ending.FAILED
        self._end(reply.id, ending, text)


class FixTrader(Trader):
    """Has a FIX session with a gateway. A command ends with the first message that has its ClOrdID."""

    _MESSAGE = re.compile(rb"\x0135=(\w+)(\x01.*?\x01)10=...\x01", re.DOTALL)
    _REQUEST = re.compile(rb"\x0111=([0-9]+)\x01")
    _TERMS = b"55=" + PAIR.encode() + b"\x0154=%d\x0160=%s\x01"

    def __init__(self, key: FixKey, gateway: str) -> None:
        super().__init__(key.trader)
        self._key, self._gateway = key, gateway
        self._number = 0

    def _greet(self, host: str) -> None:
        self._write(b"35=A\x0198=0\x01108=300\x01554=%s\x01" % self._key.password.encode())

    def _place(self, request: int, is_bid: bool, ticks: int, lots: int, *, rests: bool) -> bytes:
        fields = request, lots, *divmod(ticks, 100), 1 if rests else 3, 1 if is_bid else 2, _now().encode()
        return (b"35=D\x0111=%d\x0138=0.%03d\x0140=2\x0144=%d.%02d\x0159=%d\x01" + self._TERMS) % fields

    def _cancel(self, request: int, order: int) -> bytes:
        return (b"35=F\x0111=%d\x0141=%d\x01" + self._TERMS) % (request, order, 1, _now().encode())

    def _write(self, payload: bytes) -> None:
        self._number += 1
        self._transport.write(encode(payload.decode(), self._number, self._key.comp_id, self._gateway, _now()))

    def data_received(self, data: bytes) -> None:
        data, at = self._received + data, 0
        while message := self._MESSAGE.search(data, at):
            at, (kind, fields) = message.end(), message.groups()
            if kind in (b"8", b"9"):
                named = self._REQUEST.search(fields)
                if named and (request := int(named[1])) in self._waiting:
                    self._end(request, _fix_ending(kind, fields), fields.replace(b"\x01", b" "))
            elif kind == b"A":
                self._opened.set()
            elif kind != b"0":
                self._fail(message[0].replace(b"\x01", b" ").decode(errors="replace"))
        self._received = data[at:]


def _now() -> str:
    return timestamp(int(time() * 1000))


def _fix_ending(kind: bytes, fields: bytes) -> Ending:
    if kind == b"8":
        return Ending.FAILED if b"\x01150=8\x01" in fields else Ending.EXECUTED
    return Ending.EXECUTED if b"\x0158=unknown_order" in fields else Ending.FAILED  # a cancel can come after the fill
