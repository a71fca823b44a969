"""The types of the values in requests and responses of /v1, in JSON and in URLs.

pydantic's models of parameters, of responses and of the bodies other than commands are made of these types. The
docstrings and descriptions of the models appear in /openapi.json. A node rejects a request with status 400 if it has a
missing field, an unknown key, or a value out of range. Rules that depend on the state of the book, or on several
fields, are checked when the log entry is applied (status 422).
"""

from __future__ import annotations

from typing import Annotated, Any, Literal, Self, TypeVar

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    StringConstraints,
    WrapValidator,
    model_validator,
)

from orderbook.book.messages import field_types
from orderbook.book.messages.constants import (
    MAX_INTEGER,
)
from orderbook.book.messages.queries import MAX_PAGE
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


def constraints(kind: Any, about: field_types.About) -> dict[str, Any]:
    """Return the range and the pattern of a plain type as the arguments that both pydantic and msgspec take."""
    if about.is_amount:
        return {"pattern": patterns.AMOUNT}
    limits = zip(("ge", "le") if kind is int else ("min_length", "max_length"), about.range or (), strict=False)
    return dict(limits) | ({"pattern": about.pattern} if about.pattern else {})


def _declared(hint: Any) -> Any:
    """Return the constraints and the description of a type of ``field_types`` for pydantic."""
    [(kind, about)] = field_types.choices(hint)
    return Field(**constraints(kind, about), description=about.text or None)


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


ClientOrderId = Annotated[str, _declared(field_types.ClientOrderId)]
Reference = Annotated[str, _declared(field_types.Reference)]
Amount = Annotated[str, _declared(field_types.AssetUnits[int])]
Decimals = Annotated[int, _declared(field_types.Decimals)]
Name = Annotated[str, _declared(field_types.Name)]  # also rejects lone surrogates
Asset = Annotated[str, _declared(field_types.Asset)]
PairName = Annotated[str, _declared(field_types.PairName)]
Decimal = Annotated[str, _declared(field_types.DecimalText)]
Price = Annotated[int, _declared(field_types.Ticks[int])]
PriceOrZero = Annotated[int, _declared(Annotated[field_types.Ticks[int], field_types.OR_ZERO])]
Fee = Annotated[int, _declared(field_types.FeeRate)]
MakerDiscount = Annotated[int, _declared(field_types.MakerDiscount)]
TakerDiscount = Annotated[int, _declared(field_types.TakerDiscount)]
Collar = Annotated[int, _declared(field_types.Collar)]
Revision = Annotated[int, _declared(field_types.Revision)]
Limit = Annotated[int, _declared(field_types.Limit)]
Window = Annotated[int, _declared(field_types.Window)]
MemberName = Annotated[str, StringConstraints(min_length=1, max_length=253)]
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
QueryRevision = Annotated[Revision, BeforeValidator(whole_number)]
QueryIndex = Annotated[int, Field(ge=0, le=MAX_MEMBER_ID), BeforeValidator(whole_number)]
QueryDepth = Annotated[int, Field(ge=1, le=1000, description="price levels per side"), BeforeValidator(whole_number)]
QueryLimit = Annotated[int, Field(ge=1, le=10_000, description="maximum number of rows"), BeforeValidator(whole_number)]
QueryPage = Annotated[  # for rows that change, so that the node must read all of them in one step
    QueryLimit,
    Field(description=f"maximum number of rows; an answer has at most {MAX_PAGE:,}, and `more` shows if others follow"),
    AfterValidator(lambda limit: min(limit, MAX_PAGE)),
]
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
