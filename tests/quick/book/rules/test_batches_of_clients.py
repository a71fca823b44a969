"""A client's body may enter the log only if it is a batch and is as cheap to decode as a valid one."""

from __future__ import annotations

from struct import pack as packed
from typing import Any

import msgpack
import pytest

from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    Order,
    OrderBook,
    PlaceOrder,
    Side,
    encode_commands,
)
from orderbook.book.messages.constants import MAX_COMMAND_BYTES, MAX_INTEGER, MAX_TRADER
from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS

LONGEST = "\U0001f4b9" * MAX_TRADER


def holds(body: bytes, count: int) -> bool:
    return OrderBook().holds(body, count)


@pytest.mark.parametrize("count", [1, 15, 16, MAX_COMMANDS])
def test_encoded_commands_are_admitted(count: int) -> None:
    order = Order((1 << 52) - 1, "ETH/USDC", Side.BID, MAX_INTEGER, MAX_INTEGER, "日本" if count > 100 else LONGEST)
    for command in (PlaceOrder(order), CancelAll()):
        assert holds(OrderBook().encode([command] * count), count)


def test_longer_msgpack_encodings_are_admitted() -> None:
    commands = msgpack.packb([4])
    assert holds(b"\x91" + commands, 1)
    assert holds(b"\xdc\x00\x01" + commands, 1)
    assert holds(b"\xdd\x00\x00\x00\x01" + commands, 1)


GOOD = OrderBook().encode([CancelAll()] * 3)
MAPS = packed(">BBI", 0x91, 0xDD, 1_000_000) + b"\x80" * 1_000_000
MAPS_IN_EACH = b"\xdc\x10\x00" + (b"\xdc\x00\xf0" + b"\x80" * 240) * MAX_COMMANDS
ARRAYS_IN_EACH = b"\xdc\x10\x00" + (b"\xdc\x00\xf0" + b"\x90" * 240) * MAX_COMMANDS


@pytest.mark.parametrize(
    ("body", "count"),
    [
        (b"", 1),
        (GOOD, 2),
        (GOOD, 4),
        (GOOD[:-1], 3),
        (GOOD + b"\x01", 3),
        (b"\x93\x91\x04\x91\x04\xc1", 3),
        (b"\x00" * MAX_BODY_BYTES, MAX_COMMANDS),
        (msgpack.packb([["x" * (MAX_COMMAND_BYTES + 10)]]), 1),
        (MAPS, 1),
        (MAPS_IN_EACH, MAX_COMMANDS),
        (ARRAYS_IN_EACH, MAX_COMMANDS),
    ],
)
def test_malformed_and_expensive_bodies_are_not_admitted(body: bytes, count: int) -> None:
    assert not holds(body, count)


@pytest.mark.parametrize("odd", [None, 7, "x", {}, [1, [2]], b"\xff"])
def test_the_book_validates_each_command_of_a_batch(odd: Any) -> None:
    """An invalid command is rejected when it is applied. The other commands are executed."""
    assert holds(msgpack.packb([[4], odd]), 2)


def test_a_batch_is_urgent_if_all_of_its_commands_cancel() -> None:
    cancels = [CancelOrder("a"), CancelAll(), CancelAllAfter(5)]
    batches = [cancels, [*cancels, AmendOrder(1, 2)], [AmendOrder(1, 2), *cancels]]
    assert [OrderBook().is_urgent(encode_commands(each), len(each)) for each in batches] == [True, False, False]
    assert not OrderBook().is_urgent(b"\xc1", 1)
