"""Pairs, and the conversion between a user's decimals and the book's integers. No I/O, and no silent rounding."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from decimal import MIN_EMIN, Context, Decimal
from functools import cache
from numbers import Integral
from operator import index
from typing import Any

from orderbook.book import PairDefined, Side
from orderbook.book.messages.constants import MAX_AMOUNT, MAX_INTEGER
from orderbook.book.messages.field_types import Unit, fields_of
from orderbook.book.messages.queries import PairView, Steps
from orderbook.book.messages.results import AVERAGE_PLACES
from orderbook.protocol import strict

Amount = Decimal | str | int
"""A price, a quantity or an amount of an asset, in the units that people use. A float is not allowed."""

# Exact for any product of two steps and an integer. The context of the thread belongs to the user's program.
EXACT = Context(prec=150, Emin=MIN_EMIN)


def multiple(size: Decimal, steps: int) -> Decimal:
    """Return so many steps of a size. A zero with more than six places becomes 0, because it would print as 0E-8."""
    product = EXACT.multiply(size, steps)
    return product if steps or product.adjusted() >= -6 else Decimal(0)


class Step:
    """The smallest difference of prices (a tick), of quantities (a lot), or of amounts of an asset (a unit)."""

    __slots__ = ("_largest", "_name", "_zero", "size")

    def __init__(self, size: Decimal, name: str, most: int = MAX_INTEGER) -> None:
        self.size = size
        self._name = name
        self._zero = multiple(size, 0)
        self._largest = self.times(most)

    @classmethod
    def of_asset(cls, asset: str, size: Decimal) -> Step:
        return cls(size, f"the unit of {asset}", MAX_AMOUNT)

    def times(self, steps: int) -> Decimal:
        """Return so many steps as a decimal."""
        return EXACT.multiply(self.size, steps) if steps else self._zero

    def text(self, steps: int) -> str:
        """Write so many steps with the decimal places of the step, and never with an exponent."""
        return f"{EXACT.multiply(self.size, steps):f}"

    def count(self, value: Amount, what: str, *, may_be_zero: bool = False) -> int:
        """Return ``value`` in steps. ``what`` names it in errors.

        Raises TypeError for a float, and ValueError unless it is a positive multiple of the step within the range.
        """
        number = self._within_range(value, what)
        steps, rest = EXACT.divmod(number, self.size)
        if rest:
            nearest = ", ".join(self.text(near) for near in (int(steps), int(steps) + 1) if near)
            raise ValueError(f"{what} {value} is not a multiple of {self._name}, {self.size:f}; nearest: {nearest}")
        if not steps and not may_be_zero:
            raise ValueError(f"{what} must be above 0, not {value}")
        return int(steps)

    def floor(self, value: Amount | float) -> Decimal:
        """Round down to a multiple of the step. A float counts as the decimal that it prints as."""
        return self.times(int(EXACT.divide_int(self._within_range(_printed(value), "the value"), self.size)))

    def ceil(self, value: Amount | float) -> Decimal:
        """Round up to a multiple of the step."""
        below = self.floor(value)
        return below if below == Decimal(_printed(value)) else EXACT.add(below, self.size)

    def _within_range(self, value: Amount, what: str) -> Decimal:
        number = decimal_of(value, what)
        if number < 0:
            raise ValueError(f"{what} must be above 0, not {value}")
        if number > self._largest:
            raise ValueError(f"{what} must be at most {self._largest:f}, not {value}")
        return number

    def __repr__(self) -> str:
        return f"{self.size:f}"


MILLIONTH = Step(Decimal("0.000001"), "a millionth", 1_000_000)  # of fee rates


def decimal_of(value: object, what: str) -> Decimal:
    """Return a finite decimal. Raises TypeError or ValueError, which name ``what``."""
    if isinstance(value, Decimal) and value.is_finite():
        return value
    if not isinstance(value, (str, Decimal)):
        if type(value) is not bool and isinstance(value, Integral):
            return Decimal(index(value))
        advice = "; a float is not exact, so write it as a string or round it" if isinstance(value, float) else ""
        raise TypeError(f"{what} must be a Decimal, a string or an int, not {value!r:.50}{advice}")
    try:
        return Decimal(strict.decimal(str(value)))
    except ValueError as error:
        raise ValueError(f"invalid {what}: {error}") from None


def _printed(value: Amount | float) -> Amount:
    return str(value) if isinstance(value, float) else value


@dataclass(frozen=True, slots=True)
class PairSteps:
    """The tick and the lot of one ``revision`` of a pair. They never change."""

    name: str
    tick: Step
    lot: Step
    base_unit: Step = field(repr=False)
    quote_unit: Step = field(repr=False)
    revision: int

    @property
    def base(self) -> str:
        """The asset that is traded: ETH in ETH/USDC."""
        return self.name.partition("/")[0]

    @property
    def quote(self) -> str:
        """The asset of the prices: USDC in ETH/USDC."""
        return self.name.partition("/")[2]

    def value(self, ticks_times_lots: int) -> Decimal:
        """Return a sum of prices times quantities in the quote asset."""
        return EXACT.multiply(self.tick.times(ticks_times_lots), self.lot.size)


@dataclass(frozen=True, slots=True)
class Pair(PairSteps):
    """A market, such as ETH/USDC. Quantities are in the base asset (ETH), prices and values in the quote asset (USDC).

    Prices are multiples of ``tick``, and quantities of ``lot``: ``pair.tick.floor(price)`` and ``pair.lot.floor(…)``
    round, and ``pair.tick.size`` is the decimal. If the pair is delisted and listed again, it gets a new ``revision``,
    which can have other steps. ``earlier`` has those of the past revisions.

    Fees are fractions of what an order receives. None stands for no limit, or for no trade so far. ``halted`` is also
    True while the kill switch is on.
    """

    halted: bool
    last_price: Decimal | None
    min_price: Decimal
    max_price: Decimal | None
    max_quantity: Decimal | None
    max_value: Decimal | None
    collar_bps: int | None
    reference_price: Decimal | None
    maker_fee: Decimal
    taker_fee: Decimal
    min_quantity: Decimal | None
    min_value: Decimal | None
    prevent_self_trade: bool
    delisted: bool
    earlier: tuple[PairSteps, ...] = field(repr=False)

    @classmethod
    def of(cls, view: PairView, all_halted: bool = False) -> Pair:
        *earlier, present = (_pair_steps(view.pair, steps) for steps in view.all_steps())
        tick, lot, quote_unit = present.tick, present.lot, present.quote_unit
        return cls(
            name=view.pair,
            tick=tick,
            lot=lot,
            base_unit=present.base_unit,
            quote_unit=quote_unit,
            halted=view.halted or all_halted,
            last_price=tick.times(view.last_price) or None,
            min_price=tick.times(view.min_price),
            max_price=tick.times(_highest(view.max_price)) or None,
            max_quantity=lot.times(_highest(view.max_quantity)) or None,
            max_value=quote_unit.times(view.max_value) or None,
            collar_bps=view.collar_bps or None,
            reference_price=tick.times(view.reference_price) or None,
            maker_fee=MILLIONTH.times(view.maker_fee),
            taker_fee=MILLIONTH.times(view.taker_fee),
            min_quantity=lot.times(view.min_quantity) or None,
            min_value=quote_unit.times(view.min_value) or None,
            prevent_self_trade=view.prevent_self_trade,
            delisted=view.delisted,
            revision=view.revision,
            earlier=tuple(earlier),
        )

    def at(self, revision: int) -> PairSteps:
        """Return the steps of the present or an earlier revision. Raises KeyError for another one."""
        return self if revision == self.revision else {steps.revision: steps for steps in self.earlier}[revision]


def _pair_steps(name: str, steps: Steps) -> PairSteps:
    base, _, quote = name.partition("/")
    tick, lot = steps_of(name, steps.tick, steps.lot)
    base_unit = Step.of_asset(base, EXACT.divide(lot.size, steps.base_units))
    quote_unit = Step.of_asset(quote, EXACT.divide(EXACT.multiply(tick.size, lot.size), steps.quote_units))
    return PairSteps(name, tick, lot, base_unit, quote_unit, steps.revision)


def _highest(limit: int) -> int:
    """Return an upper limit of the book, or 0 if it limits nothing."""
    return 0 if limit == MAX_INTEGER else limit


def steps_of(pair: str, tick: Amount, lot: Amount) -> tuple[Step, Step]:
    """Return the tick and the lot of a pair."""
    return Step(decimal_of(tick, "tick"), f"the tick of {pair}"), Step(decimal_of(lot, "lot"), f"the lot of {pair}")


# The attribute of ``PairSteps`` that has the step of each unit. ``Listing.convert`` treats the last three itself.
_STEPS = {
    Unit.TICKS: "tick", Unit.LOTS: "lot", Unit.BASE_UNITS: "base_unit", Unit.QUOTE_UNITS: "quote_unit",
    Unit.ASSET_UNITS: "asset", Unit.RECEIVED_UNITS: "received", Unit.MEAN_TICKS: "average",
}  # fmt: skip


class Listing:
    """The pairs and the assets of a group at one time."""

    def __init__(
        self, pairs: Iterable[PairView] = (), decimals: Mapping[str, int] | None = None, halted: bool = False
    ) -> None:
        self.decimals = decimals  # None without accounts
        self.pairs = {view.pair: Pair.of(view, halted) for view in pairs}
        self.assets = {name: Step.of_asset(name, Decimal(f"1E-{places}")) for name, places in (decimals or {}).items()}

    def steps(self, pair: str, revision: int) -> PairSteps | None:
        """Return the steps of a revision of a pair, or None if they are not listed."""
        try:
            return self.pairs[pair].at(revision)
        except KeyError:
            return None

    def has_other_steps(self, defined: PairDefined[int]) -> bool:
        """Return whether a definition contradicts this listing, because a takeover has lost the listed one."""
        pair = self.steps(defined.pair, defined.revision)
        return pair is not None and (pair.tick.size, pair.lot.size) != (Decimal(defined.tick), Decimal(defined.lot))

    def convert(self, record: Any) -> bool:
        """Replace the ticks, lots and units in an event, an order or a trade by decimals.

        Return False, and change nothing, if the revision of its pair, or its asset, is not listed.
        """
        units = _units_of(record.__class__)
        if not units:
            return True
        if hasattr(record, "asset"):
            if record.asset not in self.assets:
                return False
            for name, _, _ in units:
                setattr(record, name, self.assets[record.asset].times(getattr(record, name)))
            return True
        pair = self.steps(record.pair, record.revision)
        if pair is None:
            return False
        for name, unit, is_upper_limit in units:
            if (number := getattr(record, name)) is None:
                continue
            if unit == "average":
                setattr(record, name, EXACT.multiply(Decimal(f"{number:.{AVERAGE_PLACES}f}"), pair.tick.size))
                continue
            if unit == "received":
                unit = "base_unit" if record.side == Side.BID else "quote_unit"
            elif is_upper_limit:
                number = _highest(number)
            setattr(record, name, getattr(pair, unit).times(number))
        return True


@cache
def _units_of(kind: Any) -> tuple[tuple[str, str, bool], ...]:
    """Return the name, the step and ``is_upper_limit`` of each field whose type has a unit that needs a conversion."""
    declared = ((name, about) for name, _, _, about in fields_of(kind))
    return tuple((name, _STEPS[about.unit], about.is_upper_limit) for name, about in declared if about.unit in _STEPS)


def plain(number: Decimal) -> str:
    """Write a decimal without an exponent and without trailing zeros."""
    return f"{number.normalize(EXACT):f}"
