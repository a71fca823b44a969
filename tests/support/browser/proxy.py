"""A TCP proxy that can interrupt the connections between a browser and a node."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Self
from urllib.parse import urlsplit


class Proxy:
    """An async context manager that forwards ``url`` to a node, except between ``block`` and ``unblock``."""

    def __init__(self, node: str) -> None:
        self.url = ""
        self._to = urlsplit(node)
        self._blocked = False
        self._writers: set[asyncio.StreamWriter] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    async def __aenter__(self) -> Self:
        self._server = await asyncio.start_server(self._connected, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_error: object) -> None:
        self._server.close()
        self.block()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def block(self) -> None:
        """Abort all connections and reject new ones."""
        self._blocked = True
        for writer in self._writers:
            writer.transport.abort()

    def unblock(self) -> None:
        self._blocked = False

    async def _connected(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._tasks.add(task)
        ends = {writer}
        try:
            if not self._blocked:
                to_reader, to_writer = await asyncio.open_connection(self._to.hostname, self._to.port)
                ends.add(to_writer)
                self._writers |= ends
            if len(ends) == 2 and not self._blocked:  # ``block`` may have been called meanwhile
                await asyncio.gather(_copy(reader, to_writer), _copy(to_reader, writer))
        except OSError:
            pass  # the node is gone
        finally:
            for end in ends:
                end.transport.abort()
            self._writers -= ends
            self._tasks.discard(task)


async def _copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    with suppress(ConnectionError):
        while data := await source.read(1 << 16):
            sink.write(data)
            await sink.drain()
    sink.transport.abort()
