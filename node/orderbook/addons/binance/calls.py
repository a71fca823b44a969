"""What the handler of an endpoint receives."""

from __future__ import annotations

from typing import NamedTuple

from orderbook.addons.binance.keys import ApiKey
from orderbook.addons.binance.market import Market
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.binance.venue import Venue
from orderbook.client.api import ApiClient, Document


class Call(NamedTuple):
    """A request that has passed authentication and rate limits. ``caller`` is None at a public endpoint."""

    parameters: Parameters
    caller: ApiKey | None
    venue: Venue
    market: Market
    rate_limits: list[Document]

    @property
    def key(self) -> ApiKey:
        assert self.caller is not None
        return self.caller

    @property
    def api(self) -> ApiClient:
        """The group's API with the rights of the caller."""
        return self.venue.api(self.caller.trader if self.caller else None)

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
        return {
            "from_id": self.parameters.optional_integer(first_id) if first_id else None,
            "start_ms": self.parameters.optional_integer("startTime"),
            "end_ms": self.parameters.optional_integer("endTime"),
            "limit": self.parameters.limit(),
        }
