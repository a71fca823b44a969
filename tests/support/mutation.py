"""Strategies that mutate valid encodings in a few positions.

A parser of length-prefixed or checksummed data rejects random bytes at once, so mostly valid input reaches more of its
code. Hypothesis draws every mutation and can therefore shrink a failure to a few of them.
"""

from __future__ import annotations

import tracemalloc
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from hypothesis import strategies as st

T = TypeVar("T")
MAX_NOISE = 300
GROWTH_BYTES = 1 << 20  # memory that a decoder may use for any input
GROWTH_FACTOR = 200  # additional bytes per input byte: an empty array takes 1 byte encoded and 64 decoded

Change = Callable[[bytes, bytes], bytes]  # (input, another valid input of the same kind) -> mutated input


def _position(data: bytes, at: int) -> int:
    return at % (len(data) + 1)


def _flip(at: int, bit: int) -> Change:
    def change(data: bytes, _: bytes) -> bytes:
        if not data:
            return data
        position = at % len(data)
        return data[:position] + bytes([data[position] ^ 1 << bit]) + data[position + 1 :]

    return change


def _overwrite(at: int, new: bytes) -> Change:
    def change(data: bytes, _: bytes) -> bytes:
        position = _position(data, at)
        return data[:position] + new + data[position + len(new) :]

    return change


def _insert(at: int, new: bytes) -> Change:
    return lambda data, _: data[: _position(data, at)] + new + data[_position(data, at) :]


def _cut(at: int, length: int) -> Change:
    return lambda data, _: data[: _position(data, at)] + data[_position(data, at) + length :]


def _truncate(at: int) -> Change:
    return lambda data, _: data[: _position(data, at)]


def _repeat(at: int, length: int, times: int) -> Change:
    def change(data: bytes, _: bytes) -> bytes:
        position = _position(data, at)
        return data[:position] + data[position : position + length] * times + data[position + length :]

    return change


def _swap(at: int, length: int, to: int) -> Change:
    """Swap two slices of the same length."""

    def change(data: bytes, _: bytes) -> bytes:
        first, second = sorted((_position(data, at), _position(data, to)))
        if first + length > second or second + length > len(data):
            return data
        a, b = data[first : first + length], data[second : second + length]
        return data[:first] + b + data[first + length : second] + a + data[second + length :]

    return change


def _splice(at: int, to: int) -> Change:
    """Join the start of the input to the end of the other input."""
    return lambda data, other: data[: _position(data, at)] + other[_position(other, to) :]


POSITIONS = st.integers(0, 1 << 16)
LENGTHS = st.integers(1, 64)
EDGE_CASES = st.sampled_from(
    [
        *(b"\0", b"\xff", b"\x7f", b"\x80", b"\xc0", b"\xc1", b"\xc3", b"\xff" * 4, bytes(4), bytes(8)),
        *(b"\xdd\xff\xff\xff\xff", b"\xc6\xff\xff\xff\xff", b"\xcf" + b"\xff" * 8, b"\xd3\x80" + bytes(7)),
        *(b"\x91" * 40, b"\xd4\xff\0", b"\xcb\x7f\xf8" + bytes(6), b"\xa1\xff", b"\x90", b"\x81\x90\x01"),
    ]
)
"""Bytes that often break parsers: boundary values, excessive lengths, deep nesting and unexpected msgpack types."""

CHANGES: st.SearchStrategy[Change] = st.one_of(
    st.builds(_flip, POSITIONS, st.integers(0, 7)),
    st.builds(_overwrite, POSITIONS, EDGE_CASES | st.binary(min_size=1, max_size=8)),
    st.builds(_insert, POSITIONS, EDGE_CASES | st.binary(min_size=1, max_size=16)),
    st.builds(_cut, POSITIONS, LENGTHS),
    st.builds(_truncate, POSITIONS),
    st.builds(_repeat, POSITIONS, LENGTHS, st.integers(2, 50)),
    st.builds(_swap, POSITIONS, LENGTHS, POSITIONS),
    st.builds(_splice, POSITIONS, POSITIONS),
)


@st.composite
def mutated(draw: st.DrawFn, valid: Sequence[bytes]) -> bytes:
    """Draw one of ``valid`` with a few mutations or, one time in eight, random bytes."""
    if draw(st.integers(0, 7)) == 0:
        return draw(st.binary(max_size=MAX_NOISE))
    data = draw(st.sampled_from(valid))
    for change in draw(st.lists(CHANGES, min_size=1, max_size=4)):
        data = change(data, draw(st.sampled_from(valid)))
    return data


def with_memory_limit(job: Callable[[bytes], T], data: bytes) -> T | None:
    """Return ``job(data)``, or None if it raises ValueError.

    Fail if its peak memory use exceeds a limit that is linear in the size of ``data``.
    """
    tracemalloc.start()
    try:
        try:
            return job(data)
        except ValueError:
            return None
        finally:
            _, peak = tracemalloc.get_traced_memory()
            allowed = GROWTH_BYTES + GROWTH_FACTOR * len(data)
            assert peak <= allowed, f"{peak} bytes were allocated for an input of {len(data)} bytes"
    finally:
        tracemalloc.stop()


ANYTHING: st.SearchStrategy[Any] = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**64 - 1)
    | st.floats()
    | st.text(max_size=8)
    | st.binary(max_size=8),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=3), inner, max_size=3),
    max_leaves=10,
)
"""Arbitrary values that msgpack can encode."""
