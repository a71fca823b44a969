"""Convert between a user's decimals and the API's whole numbers of ticks and lots."""

from __future__ import annotations

from decimal import ROUND_FLOOR, Decimal
from typing import Any, NamedTuple

import typer

from orderbook.book.constants import MAX_AMOUNT, MAX_INTEGER
from orderbook.cli.connection import Connection
from orderbook.protocol.strict import decimal


class OffIncrement(typer.BadParameter):
    """A price is not a multiple of the tick, or a quantity not one of the lot. The message names the nearest ones."""


class Unit(NamedTuple):
    """The smallest amount of an asset. The API counts it in strings of digits."""

    asset: str
    size: Decimal

    @classmethod
    def of(cls, asset: str, decimals: int) -> Unit:
        return cls(asset, Decimal(1).scaleb(-decimals))

    def count(self, text: str) -> int:
        """Raises OffIncrement."""
        return _units(text, self.size, "amount", f"the unit of {self.asset}", MAX_AMOUNT)

    def amount(self, units: str) -> str:
        return _plain((int(units) * self.size).normalize())

    def named(self, units: str) -> str:
        return f"{self.amount(units)} {self.asset}"


class Increments(NamedTuple):
    """The smallest steps of a pair's prices (``tick``) and quantities (``lot``)."""

    pair: str
    tick: Decimal
    lot: Decimal
    base_units: int = 1  # in a lot
    quote_units: int = 1  # in a tick times a lot

    @classmethod
    def of(cls, document: dict[str, Any]) -> Increments:
        """Read a pair from the answer of /v1/pairs."""
        units = int(document.get("base_units", 1)), int(document.get("quote_units", 1))  # older nodes have none
        return cls(document["pair"], Decimal(document["tick"]), Decimal(document["lot"]), *units)

    @property
    def base(self) -> Unit:
        return Unit(self.pair.partition("/")[0], self.lot / self.base_units)

    @property
    def quote(self) -> Unit:
        return Unit(self.pair.partition("/")[2], self.tick * self.lot / self.quote_units)

    def ticks(self, text: str) -> int:
        """Raises OffIncrement."""
        return _units(text, self.tick, "price", f"the tick of {self.pair}")

    def lots(self, text: str) -> int:
        """Raises OffIncrement."""
        return _units(text, self.lot, "quantity", f"the lot of {self.pair}")

    def price(self, ticks: int) -> str:
        return _plain(ticks * self.tick)

    def quantity(self, lots: int) -> str:
        return _plain(lots * self.lot)


async def all_increments(connection: Connection) -> dict[str, Increments]:
    """Return the increments of all pairs by the name of the pair."""
    return {pair["pair"]: Increments.of(pair) for pair in (await connection.api.pairs(consistency="weak"))["pairs"]}


async def increments_of(connection: Connection, pair: str) -> Increments:
    """Return the increments of a pair. Raises typer.BadParameter if it is not defined."""
    known = (await all_increments(connection)).get(pair)
    if known is None:  # the node may not have applied its definition yet, so read consistently
        pairs = (await connection.api.pairs())["pairs"]
        known = next((Increments.of(document) for document in pairs if document["pair"] == pair), None)
        if known is None:
            names = ", ".join(document["pair"] for document in pairs) or "none"
            raise typer.BadParameter(f"unknown pair {pair}; the group has: {names}")
    return known


def _units(text: str, increment: Decimal, what: str, of: str, most: int = MAX_INTEGER) -> int:
    try:
        value = Decimal(decimal(text))
    except ValueError as error:
        raise OffIncrement(f"invalid {what}: {error}") from None
    if value <= 0:
        raise OffIncrement(f"{what} must be above 0, not {text}")
    if value > increment * most:
        raise OffIncrement(f"{what} must be at most {_plain(increment * most)}, not {text}")
    below = int((value / increment).to_integral_value(ROUND_FLOOR))
    if below * increment != value:
        near = [_plain(units * increment) for units in (below, below + 1) if units > 0]
        raise OffIncrement(f"{what} {text} is not a multiple of {of}, {_plain(increment)}; nearest: {', '.join(near)}")
    return below


def _plain(value: Decimal) -> str:
    return f"{value:f}"  # without an exponent
