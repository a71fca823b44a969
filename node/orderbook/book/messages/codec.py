"""The body of a log entry: a msgpack array of commands, each a positional array.

The client encodes the body, and it stays encoded until ``OrderBook.apply`` reads it. Trailing defaults are omitted.
``command_fields`` lists the fields of the commands.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from numbers import Integral
from operator import index
from typing import Any

import msgpack
import msgspec

from orderbook.book.messages.commands import Command
from orderbook.book.messages.constants import MAX_COMMAND_BYTES
from raftgroup.packing import unpack

_CONTAINERS = bytes([*range(0x80, 0xA0), 0xDC, 0xDD, 0xDE, 0xDF])  # first bytes of arrays and maps
_FEW_CONTAINERS = 16  # per command; such bytes also occur inside numbers and names
_SCALARS = frozenset((int, str, bool, type(None)))
_encode = msgspec.msgpack.Encoder().encode


def encode_commands(commands: Iterable[Command]) -> bytes:
    """Encode a batch. Raises OverflowError for integers beyond 64 bits; ``apply`` validates the rest."""
    return pack([command.encoded() for command in commands])


def pack(rows: Iterable[tuple[Any, ...]]) -> bytes:
    """Encode a batch of commands that are in their positional form."""
    return _encode(rows if type(rows) is list else list(rows))


def pack_command(row: tuple[Any, ...]) -> bytes:
    """Encode one command, so that ``holds_commands`` accepts every batch of such commands.

    Raises ValueError if it is too large, and TypeError or OverflowError if a field can't be encoded.
    """
    if not _SCALARS.issuperset(map(type, row)):  # a quick test for the usual case
        for field in row:
            if isinstance(field, list | tuple | dict):
                raise TypeError(f"a field of a command must be a number or a text, not a {type(field).__name__}")
        row = tuple(_plain(field) for field in row)
    packed: bytes = msgpack.packb(row)
    if len(packed) > MAX_COMMAND_BYTES:
        raise ValueError(f"a command can have at most {MAX_COMMAND_BYTES} bytes, not {len(packed)}")
    return packed


def _plain(field: Any) -> Any:
    """Convert an integer of numpy, which msgpack can't encode."""
    return field if type(field) in _SCALARS or not isinstance(field, Integral) else index(field)


def pack_batch(commands: Sequence[Command]) -> bytes:
    """Encode a batch as a client does. Raises the errors of ``pack_command``."""
    header: bytes = msgpack.Packer(buf_size=8).pack_array_header(len(commands))
    return header + b"".join([pack_command(command.encoded()) for command in commands])


def holds_commands(body: bytes, count: int) -> bool:
    """Return whether a client's body may enter the log as a batch of ``count`` commands.

    It must be a complete array of that length, and cheap to decode: a million empty maps in one command would delay
    every member. ``apply`` validates the commands themselves.
    """
    prefixes = (bytes((0x90 | count,)) if count < 16 else b"", b"\xdc" + count.to_bytes(2, "big"))
    begins = body.startswith((*filter(None, prefixes), b"\xdd" + count.to_bytes(4, "big")))
    if not begins or len(body) > 5 + count * MAX_COMMAND_BYTES:
        return False
    unpacker = msgpack.Unpacker(max_buffer_size=len(body))
    unpacker.feed(body)
    try:
        unpacker.skip()
    except Exception:  # noqa: BLE001 - every decoding error rejects the body
        return False
    if unpacker.tell() != len(body):
        return False
    containers = len(body) - len(body.translate(None, _CONTAINERS))
    return containers <= count * _FEW_CONTAINERS or _is_flat(body, count)


def _is_flat(body: bytes, count: int) -> bool:
    """Return whether the commands are free of maps and nested arrays."""
    arrays = 0

    def count_array(values: Any) -> Any:
        nonlocal arrays
        arrays += 1
        if arrays > count + 1:
            raise ValueError("an array in a command")
        return values

    def refuse_map(values: Any) -> Any:
        raise ValueError("a map in a command")

    try:
        msgpack.unpackb(body, object_hook=refuse_map, list_hook=count_array)
    except Exception:  # noqa: BLE001 - every decoding error rejects the body
        return False
    return True


def decode_commands(body: bytes) -> tuple[Any, ...] | None:
    """Decode a body, with arrays as tuples. Return None unless it is a valid msgpack array."""
    try:
        commands = unpack(body, arrays=tuple)
    except MemoryError:
        raise
    except Exception:  # noqa: BLE001 - all members must treat malformed bytes in the same way
        return None
    return commands if type(commands) is tuple else None
