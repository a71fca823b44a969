"""The parts of the spec about what is traded: assets, and pairs with their limits and fees."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Any

from pydantic import Field
from pydantic.alias_generators import to_camel

from orderbook.book.messages.constants import DEFAULT_DECIMALS, MAX_DECIMALS, MAX_REVISION, MAX_UNCONFIRMED_DECIMALS
from orderbook.book.messages.names import collision, symbol_of
from orderbook.client.pair_settings import NO_LIMIT
from orderbook.protocol import patterns
from orderbook_operator.api.model import Model, Rule
from orderbook_operator.api.scalars import (
    AnyIncrement,
    Increment,
    TextLike,
)

MAX_UNITS = 4.6e18  # below MAX_AMOUNT of the book by more than the rounding error of floats, which CEL must use
# The API server limits the cost of rules that compare all pairs with each other, and with all assets.
MAX_PAIRS = 128
MAX_ASSETS = 64

_NO_LIMIT = "|".join(NO_LIMIT)
AssetName = Annotated[
    str,
    TextLike(
        patterns.ASSET,
        32,
        "must be the name of an asset: 1 to 32 letters, digits, '.', '-' and '_', the first a letter or digit",
    ),
]
AnIncrement = Annotated[Increment, AnyIncrement()]
Amount = Annotated[
    str,
    TextLike(f"^([0-9]+([.][0-9]+)?( [^ ]+)?|{_NO_LIMIT})$", 72, "must be an amount such as '1000000 USDC', or 'none'"),
]
Percentage = Annotated[
    str,
    TextLike(
        f"^(([0-9]{{1,2}}([.][0-9]{{1,4}})?|100) ?%|{_NO_LIMIT})$",
        16,
        "must be a percentage with up to 4 decimals, such as '0.1%', or 'none'",
    ),
]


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
    """Fees as a part of what an order receives. A change applies to new orders."""

    maker: Percentage | None = None
    """Fee of the resting order, such as 0.1%."""

    taker: Percentage | None = None
    """Fee of the incoming order, such as 0.2%."""


def _is_ordered(what: str) -> Rule:
    """Return the rule that the least price, quantity or value is not above the largest."""
    fields = [f"self.{end}{what}" for end in ("min", "max")]
    unset = " || ".join(f"!has({field}) || {field}.startsWith('no')" for field in fields)

    def holds(limits: PairLimits) -> bool:
        texts = [getattr(limits, f"{end}_{what.lower()}") or "none" for end in ("min", "max")]
        numbers = [float(text.split()[0]) for text in texts if text not in NO_LIMIT]
        return numbers == sorted(numbers)

    cel = f"{unset} || " + " <= ".join(f"double({field}.split(' ')[0])" for field in fields)
    return Rule(cel, f"min{what} must not be above max{what}", holds, f".min{what}")


class PairLimits(Model):
    """Limits of new orders. They can be changed at any time; resting orders are not affected. Prices must be multiples
    of tickSize, and quantities of lotSize."""

    max_quantity: Amount | None = None
    """Largest quantity of an order, such as 100 ETH."""

    min_price: Amount | None = None
    """Lowest price of an order, such as 10 USDC."""

    max_price: Amount | None = None
    """Highest price of an order, such as 100000 USDC."""

    max_value: Amount | None = None
    """Largest value of an order, such as 1000000 USDC."""

    collar: Percentage | None = None
    """Largest distance of an order's price from the last trade, such as 5%. It is a multiple of 0.01%."""

    reference_price: Amount | None = None
    """Price around which the collar lies until the first trade. It is ignored after that."""

    min_quantity: Amount | None = None
    """Least quantity of an order, such as 0.01 ETH."""

    min_value: Amount | None = None
    """Least value of an order, such as 5 USDC."""

    prevent_self_trade: bool = False
    """No trader trades with itself: an order without a self-trade mode cancels its trader's resting order."""

    rules = (_is_ordered("Price"), _is_ordered("Quantity"), _is_ordered("Value"))


def _is_in(asset: str, *limits: str) -> Rule:
    """Return the rule that limits name no other asset than the pair's base or quote."""

    def holds(pair: Pair) -> bool:
        texts = [getattr(pair.limits, limit) or "none" for limit in limits]
        return all(text in NO_LIMIT or text.partition(" ")[2] in ("", getattr(pair, asset)) for text in texts)

    names = [to_camel(limit) for limit in limits]
    cel = " && ".join(
        f"(!has({field}) || {field}.startsWith('no') || !{field}.contains(' ') || {field}.endsWith(' ' + self.{asset}))"
        for field in (f"self.limits.{name}" for name in names)
    )
    return Rule(cel, f"{', '.join(names)} must be in the {asset} asset", holds, ".limits")


class Pair(Model):
    """A trading pair. Its limits and fees can be changed at any time, and the rest with a new revision."""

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
    """Fees as a part of what an order receives. They require accounts: spot."""

    start_halted: bool = False
    """Whether the pair starts halted, until `kubectl orderbook admin resume`. A later change has no effect."""

    revision: Annotated[int, Field(ge=0, le=MAX_REVISION)] = 0
    """Raise it to list the pair again after it is delisted, with the same or another tickSize and lotSize."""

    rules = (
        _is_in("base", "min_quantity", "max_quantity"),
        _is_in("quote", "min_price", "max_price", "reference_price", "min_value", "max_value"),
        Rule(
            "self.base != self.quote",
            "base and quote must be different assets",
            lambda pair: pair.base != pair.quote,
            ".quote",
        ),
        *(
            Rule(
                f"self.{name} == oldSelf.{name} || self.revision != oldSelf.revision",
                f"{name} is fixed while the pair is listed; also raise revision, and then delist the pair",
                path=f".{name}",
            )
            for name in ("tickSize", "lotSize", "fillsKept")
        ),
    )

    @property
    def name(self) -> str:
        """The name of the pair in the order book, such as ``ETH/USDC``."""
        return f"{self.base}/{self.quote}"


def have_enough_decimals(assets: Iterable[Asset], pairs: Iterable[Pair]) -> bool:
    """Return whether every fill moves whole units. The book would reject other pairs."""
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


def _same_case(first: str, second: str) -> Rule:
    """Return the rule that two kinds of asset names, such as ``pairs.base``, never differ only in case.

    A single rule for all kinds would exceed the cost that the API server allows.
    """
    (outer, one), (inner, other) = first.split("."), second.split(".")

    def holds(spec: Any) -> bool:
        names = {getattr(item, one) for item in getattr(spec, outer)}
        others = {getattr(item, other) for item in getattr(spec, inner)}
        return not any(collision(name, others) for name in names)

    return Rule(
        f"!has(self.{outer}) || !has(self.{inner}) || self.{outer}.all(p, self.{inner}.all(q,"
        f" p.{one}.lowerAscii() != q.{other}.lowerAscii() || p.{one} == q.{other}))",
        f"names of assets must not differ only in case ({first} and {second})",
        holds,
        f".{outer}",
    )


# Rules of the spec as a whole.
ASSET_RULES = (
    Rule(
        "!has(self.pairs) || self.pairs.all(p, self.pairs.exists_one(q,"
        " (p.base + p.quote).lowerAscii() == (q.base + q.quote).lowerAscii()))",
        "pairs must differ in more than case and the place of the slash, because some APIs call both AB/C and a/bc ABC",
        lambda spec: len({symbol_of(pair.name) for pair in spec.pairs}) == len(spec.pairs),
        ".pairs",
    ),
    _same_case("pairs.base", "pairs.base"),
    _same_case("pairs.base", "pairs.quote"),
    _same_case("pairs.quote", "pairs.quote"),
    _same_case("assets.name", "assets.name"),
    _same_case("assets.name", "pairs.base"),
    _same_case("assets.name", "pairs.quote"),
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
