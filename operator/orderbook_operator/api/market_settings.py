"""The parts of the spec about what is traded: assets, and pairs with their limits and fees."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated

from pydantic import Field

from orderbook.book.constants import DEFAULT_DECIMALS, MAX_DECIMALS, MAX_UNCONFIRMED_DECIMALS
from orderbook_operator.api.model import Model, Rule
from orderbook_operator.api.scalars import (
    AnyIncrement,
    Increment,
    TextLike,
)

MAX_INTEGER = 9_007_199_254_740_991  # 2^53 - 1: JSON's integers
MAX_VALUE = 4 * 10**18  # below 2^62, and exact as the float with which the API server compares
MAX_UNITS = 4.6e18  # below MAX_AMOUNT of the book by more than the rounding error of floats, which CEL must use
MAX_PAIRS = 256
MAX_ASSETS = 64  # the API server limits the cost of rules that compare assets with pairs

AssetName = Annotated[
    str,
    TextLike("^[A-Za-z0-9._-]{1,32}$", 32, "must be the name of an asset: 1 to 32 letters, digits, '.', '-' and '_'"),
]
AnIncrement = Annotated[Increment, AnyIncrement()]
BookInteger = Annotated[int, Field(ge=1, le=MAX_INTEGER)]
Fee = Annotated[int, Field(ge=0, le=1_000_000)]


class Asset(Model):
    """An asset of the accounts."""

    name: AssetName
    """Name of the asset, such as USDC."""

    decimals: Annotated[int, Field(ge=0, le=MAX_DECIMALS)]
    """Number of digits after the point in a balance. With 6, the unit of the asset is 0.000001."""

    small_supply: bool = False
    """Confirms 10 or more decimals. All accounts together can have 4.6 billion with 9 decimals, but 4.6 with 18."""

    rules = (
        Rule(
            f"self.decimals <= {MAX_UNCONFIRMED_DECIMALS} || self.smallSupply",
            f"with more than {MAX_UNCONFIRMED_DECIMALS} decimals, the supply of an asset stays below a billion;"
            " use fewer, or confirm with smallSupply: true",
            lambda asset: asset.decimals <= MAX_UNCONFIRMED_DECIMALS or asset.small_supply,
        ),
    )


class PairFees(Model):
    """Fees in millionths of what an order receives: 1000 is 0.1 %. A change applies to new orders."""

    maker: Fee = 0
    """Fee of the resting order."""

    taker: Fee = 0
    """Fee of the incoming order."""


class PairLimits(Model):
    """Limits of new orders. They can be changed at any time; resting orders are not affected."""

    max_quantity: BookInteger = MAX_INTEGER
    """Largest quantity of an order, in lots."""

    min_price: BookInteger = 1
    """Lowest price of an order, in ticks."""

    max_price: BookInteger = MAX_INTEGER
    """Highest price of an order, in ticks."""

    max_value: Annotated[int, Field(ge=1, le=MAX_VALUE)] | None = None
    """Largest value of an order: in units of the quote asset, or without accounts in ticks times lots."""

    collar_bps: Annotated[int, Field(ge=1, le=10_000)] | None = None
    """Largest distance of an order's price from the last trade, in basis points: 500 is 5 %."""

    reference_price: BookInteger | None = None
    """Price in ticks around which the collar lies until the first trade. It is ignored after that."""

    min_quantity: BookInteger | None = None
    """Least quantity of an order, in lots."""

    min_value: Annotated[int, Field(ge=1, le=MAX_VALUE)] | None = None
    """Least value of an order, in the unit of maxValue."""

    prevent_self_trade: bool = False
    """No trader trades with itself: an order without a self-trade mode cancels its trader's resting order."""

    rules = (
        Rule(
            "self.minPrice <= self.maxPrice",
            "minPrice must not be above maxPrice",
            lambda limits: limits.min_price <= limits.max_price,
            ".minPrice",
        ),
        Rule(
            "!has(self.minQuantity) || self.minQuantity <= self.maxQuantity",
            "minQuantity must not be above maxQuantity",
            lambda limits: (limits.min_quantity or 0) <= limits.max_quantity,
            ".minQuantity",
        ),
        Rule(
            "!has(self.minValue) || !has(self.maxValue) || self.minValue <= self.maxValue",
            "minValue must not be above maxValue",
            lambda limits: (limits.min_value or 0) <= (limits.max_value or MAX_VALUE),
            ".minValue",
        ),
    )


class Pair(Model):
    """A trading pair. Only its limits and fees can be changed."""

    base: AssetName
    """The asset that is bought and sold, such as ETH."""

    quote: AssetName
    """The asset in which prices are quoted, such as USDC."""

    tick_size: AnIncrement
    """Smallest price step, in units of the quote asset. The API expresses prices in ticks."""

    lot_size: AnIncrement
    """Smallest quantity step, in units of the base asset. The API expresses quantities in lots."""

    fills_kept: Annotated[int, Field(ge=0, le=100_000)] = 1000
    """Number of recent fills that every node keeps for queries."""

    limits: PairLimits = PairLimits()
    """Limits of new orders."""

    fees: PairFees | None = None
    """Fees in millionths of what an order receives: 1000 is 0.1 %. They require accounts: spot."""

    rules = (
        Rule(
            "self.base != self.quote",
            "base and quote must be different assets",
            lambda pair: pair.base != pair.quote,
            ".quote",
        ),
        Rule(
            "self.tickSize == oldSelf.tickSize",
            "tickSize is immutable, because resting orders use it; define another pair instead",
            path=".tickSize",
        ),
        Rule(
            "self.lotSize == oldSelf.lotSize",
            "lotSize is immutable, because resting orders use it; define another pair instead",
            path=".lotSize",
        ),
        Rule(
            "self.fillsKept == oldSelf.fillsKept",
            "fillsKept is immutable, because it is part of the replicated state",
            path=".fillsKept",
        ),
    )

    @property
    def name(self) -> str:
        """The name of the pair in the order book, such as ``ETH/USDC``."""
        return f"{self.base}/{self.quote}"


def have_enough_decimals(assets: Iterable[Asset], pairs: Iterable[Pair]) -> bool:
    """Return whether every fill moves whole units. The book would reject other pairs, and the spec cannot drop them."""
    decimals = {asset.name: asset.decimals for asset in assets}
    return all(
        pair.lot_size.decimals <= decimals.get(pair.base, DEFAULT_DECIMALS)
        and pair.lot_size.decimals + pair.tick_size.decimals <= decimals.get(pair.quote, DEFAULT_DECIMALS)
        for pair in pairs
    )


def _has_decimals(asset: str, *increments: str) -> str:
    """Return CEL that is true if an asset of the spec has as many decimals as the increments together."""
    needed = " + ".join(f"({one}.contains('.') ? size({one}) - {one}.indexOf('.') - 1 : 0)" for one in increments)
    return (
        f"(has(self.assets) && self.assets.exists(a, a.name == {asset})"
        f" ? self.assets.exists(a, a.name == {asset} && {needed} <= a.decimals) : {needed} <= {DEFAULT_DECIMALS})"
    )


def have_valid_units(assets: Iterable[Asset], pairs: Iterable[Pair]) -> bool:
    """Return whether a lot, and a tick times a lot, are amounts that the book can store."""
    decimals = {asset.name: asset.decimals for asset in assets}
    return all(
        float(pair.lot_size) * price * 10 ** decimals.get(asset, DEFAULT_DECIMALS) <= MAX_UNITS
        for pair in pairs
        for asset, price in ((pair.base, 1.0), (pair.quote, float(pair.tick_size)))
    )


def _has_valid_units(asset: str, *increments: str) -> str:
    """Return CEL that is true if the product of the increments is at most ``MAX_UNITS`` units of an asset."""
    amount = " * ".join(f"double({one})" for one in increments)
    powers = ", ".join(f"1e{decimals}" for decimals in range(MAX_DECIMALS + 1))  # CEL has no exponentiation
    return (
        f"(has(self.assets) && self.assets.exists(a, a.name == {asset})"
        f" ? self.assets.exists(a, a.name == {asset} && {amount} * [{powers}][a.decimals] <= {MAX_UNITS})"
        f" : {amount} * 1e{DEFAULT_DECIMALS} <= {MAX_UNITS})"
    )


# Rules of the spec as a whole.
ASSET_RULES = (
    Rule(
        "self.accounts != 'spot' || !has(self.pairs) || self.pairs.all(p,"
        f" {_has_decimals('p.base', 'p.lotSize')} && {_has_decimals('p.quote', 'p.lotSize', 'p.tickSize')})",
        "the base asset of each pair needs as many decimals as lotSize, and the quote asset as many as tickSize and"
        f" lotSize together; an asset has {DEFAULT_DECIMALS} unless it is listed in assets",
        lambda spec: spec.accounts != "spot" or have_enough_decimals(spec.assets, spec.pairs),
        ".pairs",
    ),
    Rule(
        "self.accounts != 'spot' || !has(self.pairs) || self.pairs.all(p,"
        f" {_has_valid_units('p.base', 'p.lotSize')} && {_has_valid_units('p.quote', 'p.lotSize', 'p.tickSize')})",
        f"lotSize in the base asset, and tickSize times lotSize in the quote asset, can be at most {MAX_UNITS} units;"
        " use smaller sizes, or assets with fewer decimals",
        lambda spec: spec.accounts != "spot" or have_valid_units(spec.assets, spec.pairs),
        ".pairs",
    ),
    Rule(
        "!has(oldSelf.assets) || oldSelf.assets.all(o,"
        " has(self.assets) && self.assets.exists(a, a.name == o.name && a.decimals == o.decimals))",
        "assets cannot be removed or changed, because balances use their decimals",
        path=".assets",
    ),
    Rule(
        f"!has(self.assets) || !has(oldSelf.pairs) || self.assets.all(a, a.decimals == {DEFAULT_DECIMALS}"
        " || (has(oldSelf.assets) && oldSelf.assets.exists(o, o.name == a.name))"
        " || oldSelf.pairs.all(p, p.base != a.name && p.quote != a.name))",
        f"an asset of an existing pair keeps its {DEFAULT_DECIMALS} decimals, because balances use them",
        path=".assets",
    ),
)
