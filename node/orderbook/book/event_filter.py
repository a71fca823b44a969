"""Filter packed events for the answer to a batch, without decoding them.

The rules are those of ``visibility.private``. The bytes come from ``event_writer``, so only its formats occur.
"""

from __future__ import annotations

from typing import Final

from librt.strings import BytesWriter, read_i32_be
from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.events import VIEWS

# By kind of event, a bit for each field that names a trader
_TRADER_BITS: Final[dict[int, int]] = {
    kind: sum(1 << position for position, name in enumerate(view._fields) if name.endswith("trader"))
    for kind, view in VIEWS.items()
}


def skip_events(data: bytes, count: i64) -> bytes:
    """Remove the first ``count`` events."""
    at: i64 = 0
    for _ in range(count):
        length = i64(data[at]) - c.FIXARRAY
        at += 1
        for _ in range(length):
            at = _end_of_field(data, at)
    return data[at:]


def hide_others(data: bytes, principal: bytes) -> bytes:
    """Replace the events of other traders by nil, and the names of counterparties by empty strings."""
    out = BytesWriter()
    at: i64 = 0
    while at < len(data):
        at = _copy_event(data, at, principal, out)
    return out.getvalue()


def _copy_event(data: bytes, start: i64, principal: bytes, out: BytesWriter) -> i64:
    """Copy the visible part of the event at ``start``. Return the position of the next event."""
    out_start: i64 = len(out)
    trader_bits: i64 = _TRADER_BITS[data[start + 1]]
    names_principal = names_other = False
    at = start + 1
    length = i64(data[start]) - c.FIXARRAY
    for position in range(length):
        end = _end_of_field(data, at)
        if (trader_bits >> position) & 1 and data[at] != c.FIXSTR:
            header: i64 = 5 if data[at] == c.STR_32 else 1
            if data[at + header : end] == principal:
                names_principal = True
            else:
                names_other = True
                out.write(data[start:at])
                out.append(c.FIXSTR)
                start = end
        at = end
    if names_other and not names_principal:
        out.truncate(out_start)
        out.append(c.NIL)
    else:
        out.write(data[start:at])
    return at


def _end_of_field(data: bytes, at: i64) -> i64:
    first = i64(data[at])
    if first == c.UINT_32:
        return at + 5
    if first == c.UINT_64:
        return at + 9
    if c.FIXSTR <= first < c.FIXSTR + 32:
        return at + 1 + first - c.FIXSTR
    if first == c.STR_32:
        return at + 5 + i64(read_i32_be(data, at + 1))
    return at + 1
