"""A small FIX client for tests. It keeps its numbers between connections, and answers nothing by itself.

Fields are written as in FIX logs: ``await client.send("D|11=a|55=ETH/USDC|54=1|40=2|38=1|44=3000")``.
"""

from __future__ import annotations

import asyncio
import ssl
import time
from contextlib import suppress

from orderbook.addons.fix.codec import SOH, Decoder, Message, encode, timestamp
from support.fix.rules import documented

SECONDS = 60.0


def body_of(fields: str) -> str:
    return f"35={fields}|".replace("|", SOH)


def parsed(body: str, sending_time: str = "20300101-12:00:00.000") -> Message:
    """Return a body as a message. Unlike with a ``Decoder``, it may have any size."""
    data = encode(body, 1, "DESK", "ORDERBOOK", sending_time)
    return Message(data.decode("latin-1").rpartition(f"{SOH}10=")[0])


def check(message: Message, fields: str) -> Message:
    """Assert that a message has these fields, such as ``"8|150=0|41="``. An empty value stands for an absent tag."""
    wanted = dict(field.split("=", 1) for field in f"35={fields}".split("|"))
    assert {tag: message.get(int(tag), "") for tag in wanted} == wanted, message.text.replace(SOH, "|")
    return message


class FixClient:
    def __init__(self, comp_id: str, password: str, tls: ssl.SSLContext | None = None) -> None:
        self.comp_id, self.password = comp_id, password
        self.next_out = 1
        self.last_in = 0  # the highest number that it has received
        self.writer: asyncio.StreamWriter | None = None
        self._tls = tls

    async def connect(self, port: int) -> None:
        self.abort()
        self._reader, self.writer = await asyncio.open_connection("127.0.0.1", port, ssl=self._tls)
        self._decoder = Decoder()

    async def log_on(self, port: int, more: str = "") -> Message | None:
        """Connect, and return the answer to a Logon, or None if it is refused."""
        await self.connect(port)
        await self.send(f"A|98=0|108=300|554={self.password}{more}")
        return await self.next()

    def encoded(self, fields: str) -> bytes:
        """Return a message with the next number."""
        self.next_out += 1
        now = timestamp(time.time_ns() // 1_000_000)
        return encode(body_of(fields), self.next_out - 1, self.comp_id, "ORDERBOOK", now)

    async def send(self, *messages: str) -> None:
        await self.write(b"".join(map(self.encoded, messages)))

    async def write(self, data: bytes) -> None:
        assert self.writer is not None
        self.writer.write(data)
        with suppress(ConnectionError):  # ``next`` reports it
            await self.writer.drain()

    async def next(self) -> Message | None:
        """Return the next message, or None at the end of the connection."""
        async with asyncio.timeout(SECONDS):
            while (message := self._decoder.next()) is None:
                data = b""
                with suppress(ConnectionError):
                    data = await self._reader.read(1 << 16)
                if not data:
                    return None
                self._decoder.feed(data)
        self.last_in = max(self.last_in, message.number)
        return documented(message)

    async def expect(self, fields: str) -> Message:
        """Return the next message, which must pass ``check``."""
        message = await self.next()
        assert message is not None, f"the connection ended before {fields}"
        return check(message, fields)

    async def ask(self, request: str, answer: str) -> Message:
        await self.send(request)
        return await self.expect(answer)

    def abort(self) -> None:
        if self.writer is not None:
            self.writer.transport.abort()
