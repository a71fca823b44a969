"""A decoded value is equal to the original, and a value of another type is not encoded."""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import Enum, Flag, StrEnum
from functools import cached_property
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypeVar

import msgspec
import pytest
from sortedcontainers import SortedDict, SortedList

from raftgroup.codec import Codec

N = TypeVar("N", int, Decimal)


class Colour(StrEnum):
    RED = "red"


class Mixed(Enum):
    PAIR = (1, 2)
    HALF = 0.5
    TEXT = "text"


class Access(Flag):
    READ = 1
    WRITE = 2


class Zone(tzinfo):
    """Like ZoneInfo, it is not a fixed offset."""

    def utcoffset(self, moment):
        return timedelta(hours=moment.month)


class Scaled(msgspec.Struct):
    value: int

    def __post_init__(self) -> None:
        self.value *= 100


@dataclass
class Indexed:
    key: str

    def __post_init__(self) -> None:
        self.index = {}


@dataclass
class Get:
    key: str


@dataclass(frozen=True, slots=True)
class Drop:
    key: str


class Tree(msgspec.Struct):
    children: "list[Tree]"


class Point(NamedTuple):
    x: int
    y: int


@dataclass
class Amount(Generic[N]):
    value: N
    limit: N | None = None

    @cached_property
    def text(self) -> str:
        return str(self.value)


@dataclass
class Doubled:
    value: int
    seen: list[int] = field(init=False, default_factory=list)

    def __post_init__(self) -> None:
        self.value *= 2


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (list[Get | Drop | Tree | None], [Get("a"), Drop("a"), Tree([Tree([])]), None]),
        (list[int | bool | str | bytes | Colour], [1, True, "red", b"red", Colour.RED, "0x1", -(1 << 80)]),
        (dict[Point, tuple[int, ...]], {Point(2, 1): (), Point(1, 2): (1, 2)}),
        (tuple[Decimal, datetime, float], (Decimal("1.50"), datetime(2030, 1, 2, tzinfo=UTC), 0.5)),
        (SortedDict[int, deque[frozenset[str]]], SortedDict({2: deque([frozenset("a")]), 1: deque()})),
        (SortedList[Annotated[NewType("Id", int), "an id"]], SortedList([3, 1])),
        (list[Literal["on", "off", 1] | None], ["off", 1, None]),
        (Amount, Amount(Decimal(1), Decimal(2))),
        (Amount[int], Amount(1, 2)),
        (Doubled, Doubled(1)),
        (list[Mixed | Access], [*Mixed, Access(0), Access.READ | Access.WRITE]),
        (list[float], [0, 0.0, 2**53 + 1, 10**400]),
        (time, time(1, 2, tzinfo=timezone(timedelta(seconds=90)))),
    ],
)
def test_a_decoded_value_has_the_same_contents_and_types(annotation, value):
    codec = Codec(annotation, "value")
    assert repr(codec.decode(codec.encode(value))) == repr(value)


def test_equal_sets_have_equal_encodings():
    codec, one, other = Codec(set[int], "value"), {0, 8}, set()
    other.update([8, 0])
    assert list(one) != list(other) and codec.encode(one) == codec.encode(other)


@pytest.mark.parametrize(
    ("annotation", "value", "message"),
    [
        (Get | Drop, Point(1, 2), "value: expected Get or Drop, not Point"),
        (list[Get], [Get("a"), Get(5)], r"value\[1\].key: expected str, not int 5"),
        (int, True, "expected int, not bool"),
        (Colour, "red", "expected Colour, not str"),
        (Literal["on"], "of", "expected 'on', not str 'of'"),
        (tuple[int, int], (1,), "expected 2 elements"),
        (Amount[int], Amount(1, Decimal(1)), "value.limit: expected int or None"),
        (dict[str, int], defaultdict(int), "expected dict, not defaultdict"),
        (deque[int], deque(maxlen=2), "maxlen= is not supported"),
        (SortedDict[int, int], SortedDict(abs), "key= is not supported"),
        (datetime, datetime(2030, 1, 2, tzinfo=Zone()), "the time zone must be UTC or a fixed offset, not a Zone"),
        (Indexed, Indexed("a"), "Indexed.index is not a field"),
    ],
)
def test_a_value_of_another_type_is_rejected_with_its_path(annotation, value, message):
    with pytest.raises(TypeError, match=message):
        Codec(annotation, "value").encode(value)


@pytest.mark.parametrize("annotation", [Any, object, list, dict, defaultdict[str, int], list[int] | list[str]])
def test_an_annotation_that_does_not_determine_the_value_is_rejected(annotation):
    with pytest.raises(TypeError, match=r"value: the (annotation .* is not supported; use|classes of a union)"):
        Codec(annotation, "value")


def test_a_later_program_can_add_classes_and_fields_with_defaults():
    later = dataclass(type("Get", (), {"__annotations__": {"key": str, "count": int}, "count": 1}))
    old, new = Codec(Get, "value", tagged=True), Codec(later | Drop, "value", tagged=True)
    assert new.decode(old.encode(Get("a"))) == later("a", 1)
    with pytest.raises(ValueError, match="Get has no field 'count'"):
        old.decode(new.encode(later("a", 2)))


def test_a_struct_that_decoding_would_initialize_again_is_rejected():
    with pytest.raises(TypeError, match="Scaled has __post_init__"):
        Codec(Scaled, "value")


def test_attributes_that_python_maintains_are_not_mistaken_for_lost_ones():
    codec, amount = Codec(Amount[int], "value"), Amount[int](1)
    assert amount.text == codec.decode(codec.encode(amount)).text


@pytest.mark.parametrize(("annotation", "value"), [(str, "a"), (list[str], ["list", "a"]), (Get, Get("a"))])
def test_a_later_program_can_allow_none_and_then_further_classes(annotation, value):
    old, optional, wide = (Codec(each, "value") for each in (annotation, annotation | None, int | annotation | None))
    assert optional.decode(old.encode(value)) == wide.decode(optional.encode(value)) == value
    with pytest.raises(ValueError, match="expected int or"):
        wide.decode(old.encode(value))
