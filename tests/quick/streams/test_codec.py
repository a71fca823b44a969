from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import Order, OrderType, SelfTrade, Side, TimeInForce
from raftgroup.streams.frames import MessageCodec

MIB = 1 << 20


class Socket:
    """The codec doesn't support this type."""


@dataclass
class Odd:
    anything: Socket


class Colour(Enum):
    RED = "red"


class Point(NamedTuple):
    x: int
    y: float = 0.5


@dataclass
class Drawing:
    name: str
    points: list[Point]
    colours: dict[int, Colour] = field(default_factory=dict)
    blob: bytes = b""
    parent: Drawing | None = None


def test_nested_types_are_decoded():
    drawing = Drawing("house", [Point(1), Point(2, 3.5)], {4: Colour.RED}, b"\x00\xff", Drawing("empty", []))
    codec = MessageCodec(Drawing)
    assert codec.decode(codec.encode(drawing)) == drawing


@given(
    st.builds(
        Order,
        st.one_of(st.none(), st.integers(0, 1 << 62)),
        st.text(max_size=20),
        st.sampled_from(list(Side)),
        st.one_of(st.none(), st.integers(0, 1 << 62)),
        st.integers(0, 1 << 62),
        st.text(max_size=20),
        st.sampled_from(list(OrderType)),
        time_in_force=st.sampled_from(list(TimeInForce)),
        expires=st.one_of(st.none(), st.integers(0, 1 << 62)),
        post_only=st.booleans(),
        self_trade=st.sampled_from(list(SelfTrade)),
    )
)
def test_every_order_is_decoded(order):
    codec = MessageCodec(Order)
    again = codec.decode(codec.encode(order))
    assert again == order
    assert type(again.side) is Side


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"name": 5, "points": []}, "Drawing.name: expected str"),
        ({"name": "x"}, "Drawing: the field points is missing"),
        ({"name": "x", "points": [{"x": "one"}]}, r"Drawing.points\[0\].x: expected int"),
        (5, "Drawing"),
    ],
)
def test_the_error_names_the_field(value, message):
    with pytest.raises(ValueError, match=message):
        MessageCodec(Drawing).decode(msgpack.packb(value))


@given(st.binary(max_size=100))
def test_arbitrary_bytes_are_decoded_or_malformed(data):
    try:
        point = MessageCodec(Point).decode(data)
    except ValueError:
        return
    assert isinstance(point, Point)


def test_a_type_that_cannot_be_decoded_is_rejected():
    with pytest.raises(TypeError, match="Odd"):
        MessageCodec(Odd)


def test_encode_rejects_a_field_of_the_wrong_type():
    with pytest.raises(TypeError, match=r"Point\.x: expected int"):
        MessageCodec(Point).encode(Point("one"))


class Note(NamedTuple):
    text: str


def test_a_message_of_a_topic_has_up_to_a_mebibyte():
    codec, largest = MessageCodec(Note), Note("x" * (MIB - 11))
    assert codec.decode(codec.encode(largest)) == largest
    with pytest.raises(ValueError, match=f"not {MIB + 1}"):
        codec.encode(Note(largest.text + "x"))
