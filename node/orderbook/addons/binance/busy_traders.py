"""The order streams of the busiest traders. A command costs gateway and node far less there than by HTTP.

A node has room for about a thousand WebSockets, and a gateway can have many more keys. So a trader gets a stream and a
session with its ``BUSY_COMMANDS``th command of a period, if one of ``MAX_STREAMS`` is free. It loses them after a
period in which it sent nothing, or was not among the busiest. All other commands travel by HTTP under an idempotency
key, as do those of a trader whose stream is not connected.

Both ways use the trader's own token, and execute a command once, even if nodes fail. A command changes from the stream
to HTTP only if it was certainly not executed.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable

from orderbook.book import Command, CommandResult
from orderbook.client.async_client import AsyncClient
from raftgroup.lowlevel.client import RequestRejected

MAX_STREAMS = 256
BUSY_COMMANDS = 3
PERIOD_SECONDS = 10.0
MAX_IN_FLIGHT = 64  # on a stream; a session would queue further ones, and send them after their clients have left


class _Busy:
    def __init__(self, client: AsyncClient) -> None:
        self.client = client
        self.in_flight = 0


class BusyTraders:
    """``new_client`` returns a client with the token of a trader. ``run`` must be running."""

    def __init__(self, new_client: Callable[[str], AsyncClient]) -> None:
        self._new_client = new_client
        self._busy: dict[str, _Busy] = {}
        self._commands: Counter[str] = Counter()  # in this period

    async def execute(self, trader: str, command: Command) -> CommandResult[int] | None:
        """Execute a command on the trader's stream, or return None if it needs HTTP. Raises GroupError."""
        self._commands[trader] += 1
        if trader not in self._busy and self._commands[trader] >= BUSY_COMMANDS and len(self._busy) < MAX_STREAMS:
            self._busy[trader] = _Busy(self._new_client(trader))
        busy = self._busy.get(trader)
        if busy is None or busy.in_flight >= MAX_IN_FLIGHT or not busy.client.open_order_stream():
            return None
        busy.in_flight += 1
        try:
            return await busy.client.execute(command)
        except RequestRejected:  # for example, the group has no room for another session
            return None
        finally:
            busy.in_flight -= 1

    async def run(self) -> None:
        while True:
            await asyncio.sleep(PERIOD_SECONDS)
            await self.end_period()

    async def end_period(self) -> None:
        busiest = dict(self._commands.most_common(MAX_STREAMS))
        self._commands.clear()
        await self._close(
            [trader for trader, busy in self._busy.items() if trader not in busiest and not busy.in_flight]
        )

    async def close(self) -> None:
        await self._close(list(self._busy))

    async def _close(self, traders: list[str]) -> None:
        await asyncio.gather(*(self._busy.pop(trader).client.close() for trader in traders))
