"""The types of the fields of commands, events and records. A type carries its unit, its range and its description::

    worst_price: Annotated[Ticks[int] | None, About("a market order doesn't trade beyond this price")] = None

For Python, this field is an int or None. From the same line, the HTTP API takes the check of a request and the text in
/openapi.json, and a client learns that it must multiply the number by the tick of the pair.

A range applies only to requests in JSON, which get an early and precise error from it. The engine checks each command
again, and an event may have 0 for a missing value.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import MISSING, dataclass, fields
from decimal import Decimal
from enum import Enum
from functools import cache
from operator import attrgetter
from types import NoneType, UnionType
from typing import Annotated, Any, NamedTuple, TypeAlias, TypeVar, Union, get_args, get_origin, get_type_hints

from orderbook.book.messages import constants as c

Number = TypeVar("Number", int, Decimal)  # the book counts in integers, and a client converts them to decimals


class Unit(Enum):
    """What a number counts. The value is the text for the reference."""

    TICKS = "ticks"
    MEAN_TICKS = "ticks, with a fraction"
    LOTS = "lots"
    ASSET_UNITS = "units of 10^-decimals of the asset"
    BASE_UNITS = "units of the base asset"
    QUOTE_UNITS = "units of the quote asset, or ticks times lots without accounts"
    RECEIVED_UNITS = "units of the asset that the order receives"
    BASIS_POINTS = "basis points"
    MILLIONTHS = "millionths"
    MILLISECONDS = "milliseconds"
    TIME = "milliseconds since 1970"


@dataclass(frozen=True)
class About:
    """What an annotation says about a value. An outer ``About`` overrides the parts that it sets in an inner one.

    range: the lowest and the highest number, or the limits of the length of a text or a list.
    required: a request in JSON must name the field, although Python has a default.
    is_upper_limit: the book writes MAX_INTEGER for no limit, and a client converts that to 0.
    """

    description: str = ""
    unit: Unit | None = None
    range: tuple[int, int] | None = None
    pattern: str = ""
    required: bool = False
    is_upper_limit: bool = False

    @property
    def is_amount(self) -> bool:
        """Whether the number counts units of an asset. JSON has it as a string, because it can exceed 2^53."""
        return self.unit in (Unit.ASSET_UNITS, Unit.BASE_UNITS, Unit.QUOTE_UNITS, Unit.RECEIVED_UNITS)

    @property
    def text(self) -> str:
        """The description, followed by the unit."""
        return "; ".join(filter(None, (self.description, self.unit and self.unit.value)))


ASSET = r"^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$"
PAIR = r"^[A-Za-z0-9][A-Za-z0-9._-]{0,31}/[A-Za-z0-9][A-Za-z0-9._-]{0,31}$"
DECIMAL = r"^[0-9]+(\.[0-9]+)?$"
CLIENT_ORDER_ID = r"^[A-Za-z0-9.:/_-]{1,36}$"
REFERENCE = r"^[ -~]{1,128}$"

POSITIVE = About(range=(1, c.MAX_INTEGER))
OR_ZERO = About(range=(0, c.MAX_INTEGER))
UPPER_LIMIT = About(is_upper_limit=True)

Ticks: TypeAlias = Annotated[Number, About(unit=Unit.TICKS), POSITIVE]
Lots: TypeAlias = Annotated[Number, About(unit=Unit.LOTS), POSITIVE]
AssetUnits: TypeAlias = Annotated[Number, About(unit=Unit.ASSET_UNITS)]
BaseUnits: TypeAlias = Annotated[Number, About(unit=Unit.BASE_UNITS)]
QuoteUnits: TypeAlias = Annotated[Number, About(unit=Unit.QUOTE_UNITS)]
ReceivedUnits: TypeAlias = Annotated[Number, About(unit=Unit.RECEIVED_UNITS)]
MeanTicks = Annotated[float | Decimal, About(unit=Unit.MEAN_TICKS)]

Time = Annotated[int, About(unit=Unit.TIME, range=(1, c.MAX_EXPIRY))]
Window = Annotated[int, About(unit=Unit.MILLISECONDS, range=(1, c.MAX_WINDOW_MS))]
Limit = Annotated[int, About("0 means no limit", range=(0, 1_000_000_000))]
FeeRate = Annotated[int, About(unit=Unit.MILLIONTHS, range=(0, c.MILLIONTHS))]
Collar = Annotated[int, About(unit=Unit.BASIS_POINTS, range=(0, c.BASIS_POINTS))]
MakerDiscount = Annotated[int, About("discount on maker fees", Unit.BASIS_POINTS, (0, c.BASIS_POINTS))]
TakerDiscount = Annotated[int, About("discount on taker fees", Unit.BASIS_POINTS, (0, c.BASIS_POINTS))]
Decimals = Annotated[int, About("the unit of the asset is 10^-decimals", range=(0, c.MAX_DECIMALS))]
Revision = Annotated[
    int,
    About("selects the tick and lot of the pair; it grows when the pair is listed again", range=(0, c.MAX_REVISION)),
]
OrderId = Annotated[int, POSITIVE]
ChosenId = Annotated[
    int,
    About(
        "unique among the open orders of all traders; omit it to have one assigned. Ids of 15 digits that begin with 9 "
        "are reserved for that. Only admins may choose the id of a stop",
        range=(1, c.MAX_CHOSEN_ID),
    ),
]

Name = Annotated[str, About(range=(1, c.MAX_TRADER))]
Asset = Annotated[str, About(pattern=ASSET)]
PairName = Annotated[str, About(pattern=PAIR)]
DecimalText = Annotated[str, About(pattern=DECIMAL, range=(1, 36))]
ClientOrderId = Annotated[
    str,
    About(
        "client order id: unique among the open and recent orders of a trader, so a retry is safe",
        pattern=CLIENT_ORDER_ID,
    ),
]
MailboxName = Annotated[str, About("name of the mailbox", pattern=CLIENT_ORDER_ID)]
Reference = Annotated[
    str, About("identifies a transfer, for example by the id of its payment at the bank", pattern=REFERENCE)
]


class DeclaredField(NamedTuple):
    """A field of a dataclass or a NamedTuple. ``default`` is ``dataclasses.MISSING`` if it has none."""

    name: str
    hint: Any
    default: Any
    about: About


@cache
def fields_of(record: Any) -> tuple[DeclaredField, ...]:
    """Return the fields of a dataclass or a NamedTuple in the order of its constructor: keyword-only ones come last."""
    hints = get_type_hints(record, include_extras=True)
    if issubclass(record, tuple):
        defaults = {name: vars(record)["_field_defaults"].get(name, MISSING) for name in hints}
    else:
        defaults = {field.name: field.default for field in sorted(fields(record), key=attrgetter("kw_only"))}
    return tuple(DeclaredField(name, hints[name], default, about(hints[name])) for name, default in defaults.items())


@cache
def amounts_of(record: Any) -> frozenset[str]:
    """Return the names of the fields that count units of an asset. JSON has them as strings of digits."""
    return frozenset(field.name for field in fields_of(record) if field.about.is_amount)


def choices(hint: Any, *outer: About) -> Iterator[tuple[Any, About]]:
    """Yield each plain type that an annotation allows, with all that the annotation says about it."""
    if get_origin(hint) is Annotated:
        inner, *abouts = get_args(hint)
        yield from choices(inner, *abouts, *outer)
    elif get_origin(hint) in (Union, UnionType):
        for member in get_args(hint):
            yield from choices(member, *outer)
    else:
        parts = {name: part for each in outer for name, part in vars(each).items() if part}
        yield int if isinstance(hint, TypeVar) else hint, About(**parts)


def about(hint: Any) -> About:
    """Return all that an annotation says about its values other than None."""
    return next(found for kind, found in choices(hint) if kind is not NoneType)
