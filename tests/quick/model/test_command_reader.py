"""If ``scan`` accepts a body, it reads the same commands as the msgpack library.

The compiled engine uses ``scan`` and the interpreted one does not, so any difference would make members diverge.
"""

from typing import Any

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.book.messages.codec import holds_commands
from orderbook.book.state.command_reader import CommandReader

READER = CommandReader()  # shared, so that earlier bodies have filled its buffers and its cache
ROWS = [[1, 200, "ETH/USDC", 300, 2**31, 2**53 - 1, None], [], [True, False, "", "trader-é", "x" * 32, "bob"]]

_texts = st.text(max_size=40) | st.text("a\0", max_size=18)
_usual = st.none() | st.booleans() | st.integers(0, 2**53 - 1) | _texts
_any = _usual | st.integers(-(2**63), 2**64 - 1) | st.floats() | st.binary(max_size=3) | st.just([1])


def value(position: int) -> int | str:
    text = READER.text(position)
    return READER.field(position) if text is None else text


def commands(count: int) -> list[list[Any]]:
    found = []
    for _ in range(count):
        READER.advance()
        found.append([value(at) for at in range(READER.length + 1)])
    return found


def scan_and_compare(body: bytes, count: int) -> bool:
    assert not READER.is_plain(body, count) or holds_commands(body, count)
    if not READER.scan(body, count):
        return False
    scanned = commands(count)
    READER.decode(body, count)
    assert scanned == commands(count), body
    return True


@settings(max_examples=150, deadline=None)
@given(rows=st.lists(st.lists(_usual, max_size=15), max_size=20))
def test_usual_values_are_scanned(rows: list[Any]) -> None:
    assert scan_and_compare(msgpack.packb(rows), len(rows))


@settings(max_examples=150, deadline=None)
@given(rows=st.lists(st.lists(_any, max_size=17) | _any, max_size=3))
def test_any_values(rows: list[Any]) -> None:
    scan_and_compare(msgpack.packb(rows), len(rows))


def test_every_change_of_one_byte() -> None:
    body = msgpack.packb(ROWS)
    for at in range(len(body)):
        for byte in range(256):
            scan_and_compare(body[:at] + bytes([byte]) + body[at + 1 :], len(ROWS))


@pytest.mark.parametrize("rows", [ROWS, ROWS * 6])
def test_a_body_with_a_wrong_length_or_count_is_not_scanned(rows: list[Any]) -> None:
    body = msgpack.packb(rows)
    assert not any(READER.scan(body[:end], len(rows)) for end in range(len(body)))
    assert not READER.scan(body + b"\0", len(rows))
    assert [count for count in range(300) if READER.scan(body, count)] == [len(rows)]


def test_a_cached_name_is_read_correctly_after_the_table_of_names_was_cleared() -> None:
    assert scan_and_compare(msgpack.packb([["alice", "bob"]]), 1)
    READER.decode(msgpack.packb([[f"{number:2000}"] for number in range(2_000)]), 2_000)
    assert scan_and_compare(msgpack.packb([["carol", "bob", "alice"]]), 1)


def test_similar_names_are_not_confused_in_the_cache() -> None:
    names = [letter * length for letter in "a\0" for length in range(20)]
    names += [name for number in range(5_000) for name in (f"{number}", f"traders-{number}", f"{number}-traders")]
    assert scan_and_compare(msgpack.packb([[name] for name in names * 2]), 2 * len(names))
