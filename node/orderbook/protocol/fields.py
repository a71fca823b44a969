"""The types of the values in requests and responses of /v1, in JSON and in URLs.

The models of bodies and parameters are made of these types. Each is next to its handler, and its docstring and
descriptions appear in /openapi.json. The models reject invalid requests with status 400: missing fields, unknown keys,
and values out of range. Rules that depend on the state of the book, or on several fields, are checked when the log
entry is applied (status 422).
"""

from __future__ import annotations

from typing import Annotated, Any, Literal, Self, TypeVar

from msgspec import Meta
from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, StringConstraints, WrapValidator, model_validator

from orderbook.book.messages.constants import (
    BASIS_POINTS,
    MAX_CHOSEN_ID,
    MAX_DECIMALS,
    MAX_EXPIRY,
    MAX_INTEGER,
    MAX_PAIRS,
    MAX_TRADER,
    MILLIONTHS,
)
from orderbook.protocol import patterns
from orderbook.protocol.strict import whole_number

MAX_MEMBER_ID = (1 << 63) - 1


class Document(BaseModel):
    """A JSON object without additional keys. For integers it accepts no floats, strings or booleans."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=True)


FROM_ANY_VERSION = "from any version"  # the context of pydantic in which a client reads a response


def _accept_later_values(value: Any, validate: Any, info: Any) -> Any:
    return value if info.context == FROM_ANY_VERSION and isinstance(value, str) else validate(value)


_Names = TypeVar("_Names")
Extensible = Annotated[_Names, WrapValidator(_accept_later_values)]
"""A ``Literal`` in a response to which a later version may add values. A client accepts any string for it."""


def checked(**rules: Any) -> tuple[Any, Meta]:
    """Return the constraints and the description of a type that both pydantic's models and orders use."""
    ending = {"pattern": rules["pattern"] + patterns.END} if "pattern" in rules else {}
    return Field(**rules), Meta(**rules | ending)


def some_of(*names: str) -> dict[str, Any]:
    """Describe in JSON Schema that at least one of these keys must be present and not null.

    The model also needs a validator, because this is only a description.
    """
    return {"anyOf": [_present(name) for name in names]}


def one_of(*names: str) -> dict[str, Any]:
    """Describe in JSON Schema that exactly one of these keys must be present and not null."""
    return {"oneOf": [_present(name) for name in names]}


def _present(name: str) -> Any:
    return {"required": [name], "properties": {name: {"not": {"type": "null"}}}}


class Parameters(BaseModel):
    """The parameters of a path or a query."""

    model_config = ConfigDict(extra="forbid", frozen=True)


class NoParameters(Parameters):
    pass


def _member_id(value: Any) -> Any:
    """Accept an id as a number or as text, since JavaScript can't represent all of them as numbers."""
    if type(value) is int and 1 <= value <= MAX_MEMBER_ID:
        return str(value)
    is_decimal = isinstance(value, str) and len(value) <= 19 and value.isascii() and value.isdigit()
    if is_decimal and value[0] != "0" and int(value) <= MAX_MEMBER_ID:
        return value
    raise ValueError(patterns.MEANINGS[patterns.MEMBER_ID])


ChosenId = Annotated[
    int,
    Meta(
        ge=1,
        le=MAX_CHOSEN_ID,
        description="unique among the open orders of all traders; omit it to have one assigned. Ids of 15 digits that "
        "begin with 9 are reserved for that. Only admins may choose the id of a stop",
    ),
]
_CLIENT_ORDER_ID = "client order id: unique among the open and recent orders of a trader, so a retry is safe"
ClientOrderId = Annotated[str, *checked(pattern=patterns.CLIENT_ORDER_ID, description=_CLIENT_ORDER_ID)]
Reference = Annotated[
    str,
    StringConstraints(pattern=patterns.REFERENCE),
    Field(description="identifies a transfer, for example by the id of its payment at the bank"),
]
_AMOUNT = "units of 10^-decimals of an asset; without accounts, ticks times lots"
Amount = Annotated[str, *checked(pattern=patterns.AMOUNT, description=_AMOUNT)]
Decimals = Annotated[int, Field(ge=0, le=MAX_DECIMALS, description="the unit of the asset is 10^-decimals")]
Fee = Annotated[int, Field(ge=0, le=MILLIONTHS, description="millionths of what an order receives")]
Collar = Annotated[int, Field(ge=0, le=BASIS_POINTS, description="basis points around the last trade; 0 means none")]
_REVISION = "how often the pair's name was defined again with another tick or lot"
Revision = Annotated[int, *checked(ge=0, le=MAX_PAIRS, description=_REVISION)]
PriceOrZero = Annotated[int, Field(ge=0, le=MAX_INTEGER, description="ticks; 0 means none")]
Price = Annotated[int, *checked(ge=1, le=MAX_INTEGER, description="ticks")]
Quantity = Annotated[int, *checked(ge=1, le=MAX_INTEGER, description="lots")]
Expiry = Annotated[int, Meta(ge=1, le=MAX_EXPIRY, description="log time in milliseconds since 1970")]
Limit = Annotated[int, Field(ge=0, le=1_000_000_000, description="0 means no limit")]
Window = Annotated[int, Field(ge=1, le=86_400_000, description="milliseconds")]
Name = Annotated[str, *checked(min_length=1, max_length=MAX_TRADER)]  # also rejects lone surrogates
MemberName = Annotated[str, StringConstraints(min_length=1, max_length=253)]
Asset = Annotated[str, StringConstraints(pattern=patterns.ASSET)]
PairName = Annotated[str, *checked(pattern=patterns.PAIR)]
Decimal = Annotated[str, StringConstraints(pattern=patterns.DECIMAL, max_length=36)]
Index = Annotated[int, Field(ge=0, description="a log index")]
Sequence = Annotated[
    list[int],
    Field(min_length=2, max_length=2, description="position of an event: [log index, number in the entry]"),
]
_IdAsText = Annotated[str, StringConstraints(pattern=patterns.MEMBER_ID)]
_IdAsNumber = Annotated[int, Field(ge=1, le=MAX_MEMBER_ID)]
MemberId = Annotated[
    _IdAsText,
    BeforeValidator(_member_id, json_schema_input_type=_IdAsText | _IdAsNumber),
    Field(description="1 to 2^63-1, as text because JavaScript can't represent all of these numbers"),
]

SideName = Literal["bid", "ask"]
AccountsName = Extensible[Literal["none", "spot"]]
ConsistencyName = Literal["strong", "weak"]

PathId = Annotated[int, Field(ge=1, le=MAX_INTEGER, description="id of the order"), BeforeValidator(whole_number)]
QueryTrader = Annotated[Name, Field(description="by default the client itself; only admins can name others")]
QueryPair = Annotated[PairName, Field(description="by default all pairs")]
QueryQuantity = Annotated[int, Field(ge=1, le=MAX_INTEGER, description="lots"), BeforeValidator(whole_number)]
QueryIndex = Annotated[int, Field(ge=0, le=MAX_MEMBER_ID), BeforeValidator(whole_number)]
QueryDepth = Annotated[int, Field(ge=1, le=1000, description="price levels per side"), BeforeValidator(whole_number)]
QueryLimit = Annotated[int, Field(ge=1, le=10_000, description="maximum number of rows"), BeforeValidator(whole_number)]
QueryCursor = Annotated[
    str,
    StringConstraints(pattern=patterns.CURSOR),
    Field(description="start after this order, given as id,arrival"),
]
QuerySequence = Annotated[
    str,
    StringConstraints(pattern=patterns.SEQUENCE),
    Field(description="start after this sequence, index,ordinal"),
]
_CONSISTENCY = "`strong` is linearizable on every node; `weak` returns this node's present state, which may be outdated"
QueryConsistency = Annotated[ConsistencyName, Field(description=_CONSISTENCY)]


class PairPath(Parameters):
    base: Annotated[Asset, Field(description="base asset of the pair")]
    quote: Annotated[Asset, Field(description="quote asset of the pair")]

    @model_validator(mode="before")
    @classmethod
    def _parts(cls, values: dict[str, str]) -> dict[str, str]:
        """Accept the quoted name ETH%2FUSDC, which is a single part of the path."""
        base, slash, quote = values.get("pair", "").partition("/")
        return {"base": base, "quote": quote} if slash else values

    @property
    def pair(self) -> str:
        return f"{self.base}/{self.quote}"


class ReadQuery(Parameters):
    """The consistency of a read."""

    consistency: QueryConsistency = "strong"
    min_index: Annotated[
        QueryIndex | None, Field(description="with `weak`: wait until this node has applied this log index")
    ] = None

    @model_validator(mode="after")
    def _min_index_is_for_weak(self) -> Self:
        if self.min_index is not None and self.consistency != "weak":
            raise ValueError("min_index requires consistency=weak")
        return self


class TraderQuery(ReadQuery):
    trader: QueryTrader | None = None
