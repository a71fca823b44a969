"""What the handler of an endpoint receives."""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from typing import Any, NamedTuple, TypeVar

from orderbook.addons.binance.market import Market
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.rate_limits import RateLimit
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.binance.venue import Reader, Venue
from orderbook.addons.gateway.keys import ApiKey
from orderbook.book import Command, CommandResult
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Document
from orderbook.client.errors import CommandRejected

T = TypeVar("T")


class Call(NamedTuple):
    """A request that has passed authentication and rate limits. ``caller`` is None at a public endpoint.

    ``default_id`` is a client order id for an order without one. A replay of a signed request has the same.
    ``send_by`` is the monotonic time at which its ``recvWindow`` ends.
    """

    parameters: Parameters
    caller: ApiKey | None
    venue: Venue
    market: Market
    rate_limits: tuple[RateLimit, RateLimit]  # of the weight, and of orders
    default_id: str
    reader: Reader
    send_by: float = inf

    @property
    def key(self) -> ApiKey:
        assert self.caller is not None
        return self.caller

    @property
    def client(self) -> AsyncClient:
        return self.venue.client(self.key.trader)

    async def execute(self, command: Command) -> CommandResult[int]:
        """Execute a command. Raises CommandRejected, with a result in ticks and lots."""
        self.parameters.reject_unread()
        venue = self.venue
        result: CommandResult[Any] = await venue.stream.execute(self.key.trader, command, venue.timeout, self.send_by)
        if result.rejected:
            raise CommandRejected(result)
        return result

    async def own_history(self, table: str, parameters: Document) -> list[Document]:
        """Return the caller's rows, including all that were acknowledged before. A period with a gap fails."""
        trader = self.key.trader
        return await self.venue.history(table, parameters | {"trader": trader, "complete": "true"}, trader)

    async def rows(self, rows: Iterable[T]) -> list[T]:
        """Compute a list in steps. A long one waits for turns like the work of strangers, also in a signed request."""
        return await self.venue.strangers.collect(self.reader.name, rows)

    def symbol(self) -> Symbol:
        return self.venue.symbols.named(self.parameters.text("symbol"))

    def symbols(self) -> list[Symbol]:
        """Return those that ``symbol`` or ``symbols`` names, or else all."""
        if "symbol" in self.parameters:
            return [self.symbol()]
        if "symbols" in self.parameters:
            return [self.venue.symbols.named(name) for name in dict.fromkeys(self.parameters.names("symbols"))]
        return list(self.venue.symbols.by_name.values())

    def page(self, first_id: str | None = None) -> Document:
        """Return the parameters that select rows of the history. ``first_id`` names the one with the lowest id."""
        given = self.parameters
        return {
            "from_id": given.optional_integer(first_id) if first_id else None,
            "start_ms": given.time_ms("startTime", round_up=True) if "startTime" in given else None,
            "end_ms": given.time_ms("endTime") if "endTime" in given else None,
            "limit": given.limit(),
        }
