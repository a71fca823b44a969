"""A decoded value is equal to the original, and a value of another type is not encoded."""

from collections import defaultdict, deque
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import Enum, Flag, StrEnum
from functools import cached_property
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypeVar
from uuid import UUID, uuid4

import msgspec
import pytest
from sortedcontainers import SortedDict, SortedList

from raftgroup.codec import Codec, NotActive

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


def record(*fields, kind=make_dataclass):
    return kind("Job", [("key", str), *fields])


class Row(NamedTuple):
    key: str


class LongerRow(NamedTuple):
    count: int = 0
    key: str = ""
    tags: list[str] = []  # noqa: RUF012


LongerRow.__name__ = "Row"
Job, Counted = record(), record(("count", int, 0))
Tagged = record(("tags", list[str], []), kind=msgspec.defstruct)
Two, Three = Enum("Level", "LOW HIGH"), Enum("Level", "LOW MIDDLE HIGH")
Wider = Flag("Access", "READ WRITE DELETE")


@pytest.mark.parametrize(
    ("old", "new", "known", "added", "part"),
    [
        (Job, Counted, Counted("a"), Counted("a", 1), "the field Job.count"),
        (Job, Tagged, Tagged("a"), Tagged("a", ["b"]), "the field Job.tags"),
        (Row, LongerRow, LongerRow(key="a"), LongerRow(1, "a"), "the field Row.count"),
        (list[str], list[str | None], ["a"], [None], r"None in value\[\]"),
        (Get | Drop, Get | Drop | Tree, Get("a"), Tree([]), "Tree in value"),
        (Get | Drop, Get | Drop | float, Get("a"), 1, "float in value"),
        (Two, Three, Three.HIGH, Three.MIDDLE, "the member Level.MIDDLE"),
        (Access, Wider, Wider.READ, Wider.READ | Wider.DELETE, "the flag 4 of Access"),
        (Literal["on"], Literal["on", "off"], "on", "off", "'off' in value"),
    ],
)
def test_an_addition_changes_no_bytes_and_is_rejected_until_it_is_active(old, new, known, added, part):
    before, after = Codec(old, "value"), Codec(new, "value")
    between = Codec(new, "value", active=before.schema)
    data = between.encode(known)
    assert before.encode(before.decode(data)) == data
    assert between.decode(data) == after.decode(data) == known
    with pytest.raises(NotActive, match=f"{part} is new"):
        between.encode(added)
    assert after.decode(Codec(new, "value", active=before.schema, strict=False).encode(added)) == added
    with pytest.raises(TypeError, match=f"this code lacks .*{part}"):
        Codec(old, "value", active=after.schema)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (Job, record(("count", int)), "the new field Job.count needs a default"),
        (Job, record(("id", UUID, field(default_factory=uuid4))), "the same in every process"),
        (str | None, str | int | None, "can't become a union"),
        (dict[str, int], dict[str, float], r"lacks int in value.values\(\)"),
        (tuple[int, int], tuple[int, int, int], "lacks 2 elements"),
    ],
)
def test_a_change_that_would_not_decode_old_values_equally_is_rejected(old, new, message):
    with pytest.raises(TypeError, match=message):
        Codec(new, "value", active=Codec(old, "value").schema)


def test_decoded_values_do_not_share_a_default():
    data, codec = Codec(Row, "value").encode(Row("a")), Codec(LongerRow, "value")
    codec.decode(data).tags.append("b")
    assert codec.decode(data).tags == []
