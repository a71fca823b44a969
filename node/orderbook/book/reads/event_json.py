"""Write events as JSON directly from their msgpack bytes, for answers and feeds.

The text is that of ``raw_events.to_json`` with a sequence, but no Python object is created for a field.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, final, get_args

import msgspec
from librt.strings import BytesWriter
from mypy_extensions import i64

from orderbook.book._compiled import u8
from orderbook.book.messages import constants as c
from orderbook.book.messages.raw_events import LAYOUTS, enum_in
from orderbook.book.reads.visibility import read_header
from raftgroup.packing import PackedEvents
from raftgroup.state_machine import RawEvent

_QUOTE: Final = 0x22
_BACKSLASH: Final = 0x5C
_SPACE: Final = 0x20
_ZERO: Final = 0x30
_pack: Final = msgspec.msgpack.Encoder().encode


@final
class _Field:
    """``names`` has the text for each code of an enum. If the field is optional, 0 has the name null."""

    __slots__ = ("is_amount", "key", "names")

    def __init__(self, name: str, hint: Any, is_amount: bool) -> None:
        enum = enum_in(hint)
        names: dict[int, str | None] = {0: None} if enum or type(None) in get_args(hint) else {}
        if enum:
            names.update({member.code: member.value for member in enum})
        self.key: Final = f',"{name}":'.encode()
        self.is_amount: Final = is_amount
        self.names: Final = [msgspec.json.encode(names.get(code)) for code in range(max(names, default=-1) + 1)]


_STARTS: Final[dict[int, bytes]] = {
    kind: f'{{"event":"{layout.name}","sequence":['.encode() for kind, layout in LAYOUTS.items()
}
_FIELDS: Final[dict[int, list[_Field]]] = {
    kind: [_Field(name, hint, name in layout.amounts) for name, hint in layout.types.items()]
    for kind, layout in LAYOUTS.items()
}


def event_json(event: RawEvent, index: i64, ordinal: i64) -> bytes:
    """Return an event with the sequence (index, ordinal) as a JSON object."""
    out = BytesWriter()
    _write_event(out, _pack(event), 0, index, ordinal)
    return out.getvalue()


def results_json(events: Sequence[RawEvent | None], index: i64, ordinal: i64) -> bytes:
    """Return a JSON array that has an array of events for each command. ``ordinal`` is that of ``events[0]``.

    Hidden events (None) and those without a command are left out.
    """
    data: bytes = events.data if type(events) is PackedEvents else b"".join([_pack(event) for event in events])
    out = BytesWriter()
    out.write(b"[")
    command: i64 = -1  # whose array is open
    at: i64 = 0
    while at < len(data):
        if data[at] == c.NIL:
            at += 1
        else:
            offset, _end = _read_integer(data, read_header(data, at)[1] + 1)
            if 0 <= offset == command:
                out.write(b",")
            while command < offset:
                out.write(b"[" if command < 0 else b"],[")
                command += 1
            at = _write_event(out if offset >= 0 else BytesWriter(), data, at, index, ordinal)
        ordinal += 1
    out.write(b"]" if command < 0 else b"]]")
    return out.getvalue()


def _write_event(out: BytesWriter, data: bytes, start: i64, index: i64, ordinal: i64) -> i64:
    """Write the event at ``start``, and return its end."""
    length, at = read_header(data, start)
    kind = data[at]
    _offset, at = _read_integer(data, at + 1)
    out.write(_STARTS[kind])
    _write_integer(out, index)
    out.write(b",")
    _write_integer(out, ordinal)
    out.write(b"]")
    fields = _FIELDS[kind]
    for position in range(length - 2):
        at = _write_field(out, fields[position], data, at)
    out.write(b"}")
    return at


def _write_field(out: BytesWriter, field: _Field, data: bytes, at: i64) -> i64:
    out.write(field.key)
    first = i64(data[at])
    if c.FIXSTR <= first < c.FIXSTR + 32:
        return _write_text(out, data, at + 1, first - c.FIXSTR)
    if c.STR_8 <= first <= c.STR_32:
        length, at = _read_bytes(data, at + 1, 1 << (first - c.STR_8))
        return _write_text(out, data, at, length)
    if first in (c.TRUE, c.FALSE):
        out.write(b"true" if first == c.TRUE else b"false")
        return at + 1
    value, at = _read_integer(data, at)
    if 0 <= value < len(field.names):
        out.write(field.names[value])
    elif field.is_amount:
        out.append(_QUOTE)
        _write_integer(out, value)
        out.append(_QUOTE)
    else:
        _write_integer(out, value)
    return at


def _write_text(out: BytesWriter, data: bytes, start: i64, length: i64) -> i64:
    before, end = len(out), start + length
    out.append(_QUOTE)
    for at in range(start, end):
        byte = i64(data[at])
        if byte < _SPACE or byte in (_QUOTE, _BACKSLASH):  # the text needs escapes
            out.truncate(before)
            out.write(msgspec.json.encode(data[start:end].decode()))
            return end
        out.append(u8(byte))
    out.append(_QUOTE)
    return end


def _write_integer(out: BytesWriter, value: i64) -> None:
    if value < 0:
        out.write(b"-")
        value = -value
    if value >= 10:
        _write_integer(out, value // 10)
    out.append(u8(_ZERO + value % 10))


def _read_integer(data: bytes, at: i64) -> tuple[i64, i64]:
    """Return an integer from -32 on, and its end."""
    first = i64(data[at])
    if first <= c.MAX_FIXINT:
        return first, at + 1
    if first > c.UINT_64:
        return first - 256, at + 1
    return _read_bytes(data, at + 1, 1 << (first - c.UINT_8))


def _read_bytes(data: bytes, start: i64, size: i64) -> tuple[i64, i64]:
    """Return a big-endian number of ``size`` bytes, and its end."""
    value: i64 = 0
    for at in range(start, start + size):
        value = value << 8 | i64(data[at])
    return value, start + size
