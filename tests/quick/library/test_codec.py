"""A decoded value is equal to the original, and a value of another type is not encoded."""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from enum import StrEnum
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypeVar

import msgspec
import pytest
from sortedcontainers import SortedDict, SortedList

from raftgroup.codec import Codec

N = TypeVar("N", int, Decimal)


class Colour(StrEnum):
    RED = "red"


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
