"""Filter the events of a command for its sender. An admin sees all events, and a trader only its own.

A trader does not see the name of its counterparty. A wallet sees the events of its commands. ``raw_events.public``
filters events for observers.

Packed events are filtered without decoding them. They come from ``event_writer``, so only its formats occur.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice, zip_longest
from typing import Final

from librt.strings import BytesWriter, read_i32_be
from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.messages.raw_events import ASK_TRADER, BID_TRADER, KIND, LAYOUTS, OFFSET, traders_of
from raftgroup.packing import PackedEvents
from raftgroup.state_machine import RawEvent

MOST_NAMED: Final = 65_536
_MANY: Final = (c.FILL, c.CANCELLED, c.EXPIRED, c.REPORT)
# By kind of event, a bit for each field that names a trader
_TRADER_BITS: Final[dict[int, int]] = {
    kind: sum(1 << position for name, position in layout.positions.items() if name.endswith("trader"))
    for kind, layout in LAYOUTS.items()
}


def visible(events: Sequence[RawEvent], start: int, principal: str, role: int) -> Sequence[RawEvent | None]:
    """Return ``events[start:]`` as ``principal`` may see them. Hidden events become None, which keeps the ordinals.

    To limit the size of an answer, fills, cancels, expiries and reports after the first ``MOST_NAMED`` events become
    None too, except for the last event of each command. Feeds contain all events.
    """
    if role == c.WALLET or role == c.FRONTEND:  # their commands cause only transfers and rejections
        return [event if event[OFFSET] >= 0 else None for event in list(events)[start:]]
    if type(events) is PackedEvents and events.length - start <= MOST_NAMED:
        whole = events.data
        data = _skip_events(whole, start) if start else whole
        if role != c.ADMIN:
            data = _hide_others(data, principal.encode())
        if data is whole:
            return events
        return PackedEvents(data, events.length - start, max(events.unrequested - start, 0))
    events = list(events)
    named = events[start : start + MOST_NAMED]
    seen: list[RawEvent | None] = list(named) if role == c.ADMIN else [private(event, principal) for event in named]
    others = events[start + MOST_NAMED :]
    for event, after in zip_longest(others, islice(others, 1, None)):
        is_one_of_many = event[KIND] in _MANY and after is not None and after[OFFSET] == event[OFFSET]
        seen.append(None if is_one_of_many else event if role == c.ADMIN else private(event, principal))
    return seen


def private(event: RawEvent, principal: str) -> RawEvent | None:
    """Return the event without the counterparty's name, or None if it belongs to other traders."""
    owners = traders_of(event)
    if not owners:
        return event
    if principal not in owners:
        return None
    if event[KIND] == c.FILL:
        names = [name if name == principal else "" for name in (event[BID_TRADER], event[ASK_TRADER])]
        return (*event[:BID_TRADER], *names, *event[ASK_TRADER + 1 :])
    return event


def _skip_events(data: bytes, count: i64) -> bytes:
    """Remove the first ``count`` events."""
    at: i64 = 0
    for _ in range(count):
        length, at = read_header(data, at)
        for _ in range(length):
            at = _end_of_field(data, at)
    return data[at:]


def _hide_others(data: bytes, principal: bytes) -> bytes:
    """Apply ``private`` to packed events. If nothing is hidden, return the same object."""
    out = BytesWriter()
    copied: i64 = 0  # ``out`` is the visible form of ``data[:copied]``
    at: i64 = 0
    while at < len(data):
        end, own, other = _find_traders(data, at, principal)
        if other and not own:
            out.write(data[copied:at])
            out.append(c.NIL)
            copied = end
        elif other:
            out.write(data[copied:other])
            out.append(c.FIXSTR)
            copied = _end_of_field(data, other)
        at = end
    if copied == 0:
        return data
    out.write(data[copied:])
    return out.getvalue()


def _find_traders(data: bytes, start: i64, principal: bytes) -> tuple[i64, i64, i64]:
    """Return the end of an event, and the positions of the principal's name and of another name in it, or 0."""
    length, at = read_header(data, start)
    trader_bits: i64 = _TRADER_BITS[data[at]]
    own: i64 = 0
    other: i64 = 0
    for position in range(length):
        end = _end_of_field(data, at)
        if (trader_bits >> position) & 1 and data[at] != c.FIXSTR:
            header: i64 = 5 if data[at] == c.STR_32 else 1
            if data[at + header : end] == principal:
                own = at
            else:
                other = at
        at = end
    return at, own, other


def read_header(data: bytes, at: i64) -> tuple[i64, i64]:
    """Return the number of fields of an event, and the position of the first."""
    if data[at] == c.ARRAY_16:
        return i64(data[at + 2]), at + 3
    return i64(data[at]) - c.FIXARRAY, at + 1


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
