"""A TCP relay on loopback that can stall or break its connections."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Self

Gate = Callable[[bytes], Awaitable[None]]  # returns when the data may pass; b"" is the end of the connection


class Dropped(Exception):
    """A gate raises this to discard its data. The end of the connection is still forwarded."""


class Relay:
    """Forwards from ``port`` to the port ``target``. Use ``start`` and ``close``, or ``async with``."""

    def __init__(self, target: int) -> None:
        self.port = 0
        self._target = target
        self._blocked = False
        self._flowing = asyncio.Event()
        self._flowing.set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._to_clients: set[asyncio.StreamWriter] = set()
        self._to_target: set[asyncio.StreamWriter] = set()

    async def start(self) -> Self:
        self._server = await asyncio.start_server(self._accept, "127.0.0.1", self.port)
        self.port = self._server.sockets[0].getsockname()[1]
        return self

    async def close(self) -> None:
        self._server.close()
        self.block()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def __aenter__(self) -> Self:
        return await self.start()

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    def stall(self) -> None:
        """Keep the connections open, but forward neither their data nor their end."""
        self._flowing.clear()

    def lose_target(self) -> None:
        """Break the connections to the target, and keep those to the clients open and silent."""
        self.stall()
        for writer in self._to_target:
            writer.transport.abort()

    def block(self) -> None:
        """Break all connections, and each new one at once."""
        self._blocked = True
        for writer in self._to_clients | self._to_target:
            writer.transport.abort()
        for task in self._tasks:
            task.cancel()

    def flow(self) -> None:
        """Forward again after ``stall``, ``lose_target`` or ``block``."""
        self._blocked = False
        self._flowing.set()

    def route(self, client_port: int) -> tuple[int, Gate, Gate]:
        """Return the target port of a new connection, the gate to the target, and the gate back to the client."""
        return self._target, self._wait_for_flow, self._wait_for_flow

    async def _wait_for_flow(self, data: bytes) -> None:
        await self._flowing.wait()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._blocked:
            writer.transport.abort()
            return
        self._to_clients.add(writer)
        task = asyncio.create_task(self._forward(reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _forward(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        target, there, back = self.route(to_client.get_extra_info("peername")[1])
        try:
            from_target, to_target = await asyncio.open_connection("127.0.0.1", target)
        except OSError:
            to_client.transport.abort()
        else:
            self._to_target.add(to_target)
            await asyncio.gather(_copy(from_client, to_target, there), _copy(from_target, to_client, back))
            self._to_target.discard(to_target)
        self._to_clients.discard(to_client)


async def _copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter, gate: Gate) -> None:
    with suppress(OSError):  # a broken connection is forwarded as its end
        while data := await source.read(1 << 16):
            with suppress(Dropped):
                await gate(data)
                sink.write(data)
                await sink.drain()
    await gate(b"")
    sink.transport.abort()
