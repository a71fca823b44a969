"""The protocol of the feeds: what a client requests, and the frames that a node sends.

A frame is a msgpack array ``[kind, ...]``:

==========  ======================================================================================================
kind        fields
==========  ======================================================================================================
SUBSCRIBED  incarnation, index, ordinal: the feed starts at this sequence
EVENTS      [[log index, log time in ms, [[ordinal, event], ...]], ...]: the events of one or more entries;
            whether more events of the last entry may follow
BOOK        pair, bids, asks, revision: all price levels at the start, as [[price, quantity, orders], ...], best first
LEVELS      log index, log time in ms, [[pair, side, price, quantity, orders], ...]: the sum of the changes to
            each price level, from the end of the previous frame through this index; {pair: revision} for the pairs
            that were listed again. After the changes, all their levels count in the ticks and lots of that revision
MARK        index: everything before (index, 0) was sent. Sent at least once a second, also as a heartbeat
GAP         index: the requested events are gone; this node has those from (index, 0) on. The last frame
RESET       incarnation, index: the group was recovered, and has another incarnation than requested. The last frame
==========  ======================================================================================================

A *sequence* is (log index, ordinal of the event in its entry). It is the same on every node. To resume a feed, a client
sends the incarnation and the first sequence that it has not received. An observer's feed of events counts only
public events, so its ordinals are not those of other feeds and of answers.

With ``audit``, the records of the audit trail follow the events of their entry, as ``[AUDITED, -1, *Audited]``.

Compatibility: a later version may append fields and add kinds. Receivers ignore both.

Browsers receive the same frames as JSON objects, see ``server.feeds.encoding``.
"""

from __future__ import annotations

from enum import IntEnum, StrEnum
from typing import Any, NamedTuple

import msgpack
import msgspec

from orderbook.protocol.order_frames import SUBPROTOCOL
from raftgroup.packing import shown

MSGPACK_SUBPROTOCOL = SUBPROTOCOL
JSON_SUBPROTOCOL = "orderbook.v1.json"
OLDEST = "oldest"  # requests all events that the node has, instead of a sequence
AUDITED = 0  # no event of the book has this kind
_MAX_NUMBER = (1 << 63) - 1


class FeedKind(StrEnum):
    FILLS = "fills"
    EVENTS = "events"
    BOOK = "book"


class Audited(NamedTuple):
    """A record of the audit trail within its entry. ``principal`` is empty for the group itself."""

    ordinal: int
    principal: str
    event: str
    detail: dict[str, Any]


class FeedRequest(NamedTuple):
    """The parameters of a subscription.

    start: the first sequence to send; None for the next event, or for a snapshot of the book.
    incarnation: the incarnation that ``start`` belongs to.
    text: send JSON instead of msgpack.
    oldest: start with the oldest event that the node has, and ignore ``start``. Not for books.
    trader: send an admin what this trader would get.
    audit: add the audit trail to a feed of all events. Not in JSON.
    """

    kind: FeedKind
    pair: str | None = None
    start: tuple[int, int] | None = None
    incarnation: bytes | None = None
    text: bool = False
    oldest: bool = False
    trader: str | None = None
    audit: bool = False

    @property
    def needs_current_state(self) -> bool:
        """Whether the feed starts with the next event or with a snapshot, and not with an event of the past."""
        return self.start is None and (self.kind is FeedKind.BOOK or not self.oldest)


class FeedFrameKind(IntEnum):
    """The kinds of frames. A number is never reused."""

    SUBSCRIBED = 1
    EVENTS = 2
    BOOK = 3
    LEVELS = 4
    MARK = 5
    GAP = 6
    RESET = 7


FIELDS: dict[int, tuple[type, ...]] = {
    FeedFrameKind.SUBSCRIBED: (bytes, int, int),
    FeedFrameKind.EVENTS: (list, bool),
    FeedFrameKind.BOOK: (str, list, list, int),
    FeedFrameKind.LEVELS: (int, int, list, dict),
    FeedFrameKind.MARK: (int,),
    FeedFrameKind.GAP: (int,),
    FeedFrameKind.RESET: (bytes, int),
}
_ENTRY_ROW = (int, int, list)
_BOOK_ROW = (int, int, int)
_LEVEL_ROW = (str, int, int, int, int)


class MalformedFeedFrame(ValueError):
    """A frame is invalid. The message names the field and the allowed values."""


def pack_feed_frame(kind: FeedFrameKind, *fields: Any) -> bytes:
    return msgspec.msgpack.encode((int(kind), *fields))


def unpack_feed_frame(data: bytes) -> list[Any] | None:
    """Decode and check a frame. Return ``[kind, ...]``, or None for a kind of a later version.

    The fields of an event after its kind are not checked, since they depend on the state machine. Raises
    MalformedFeedFrame.
    """
    try:
        values = msgpack.unpackb(data)
    except Exception as error:
        raise MalformedFeedFrame(f"not msgpack: {error}") from error
    if type(values) is not list or not values or type(values[0]) is not int:
        raise MalformedFeedFrame("a frame must be an array [kind, ...]")
    kind, fields = values[0], values[1:]
    if kind not in FIELDS:
        return None
    name = FeedFrameKind(kind).name
    types = FIELDS[kind]
    if len(fields) < len(types):
        raise MalformedFeedFrame(f"{name} must have {len(types)} fields, not {len(fields)}")
    for position, allowed in enumerate(types):
        if not _is_valid(fields[position], allowed):
            expected = "an integer from 0 to 2^63-1" if allowed is int else f"of type {allowed.__name__}"
            raise MalformedFeedFrame(f"field {position} of {name} must be {expected}, not {shown(fields[position])}")
    if kind == FeedFrameKind.EVENTS:
        _check_entries(fields[0])
    elif kind == FeedFrameKind.LEVELS:
        _check_rows(name, fields[2], _LEVEL_ROW)
        _check_rows(name, [[*item] for item in fields[3].items()], (str, int))
    elif kind == FeedFrameKind.BOOK:
        _check_rows(name, fields[1], _BOOK_ROW)
        _check_rows(name, fields[2], _BOOK_ROW)
    return values


def _is_valid(value: Any, allowed: type) -> bool:
    if allowed is int:
        return type(value) is int and 0 <= value <= _MAX_NUMBER
    return type(value) is allowed


def _check_entries(entries: list[Any]) -> None:
    if not entries:
        raise MalformedFeedFrame("EVENTS must have at least one row")
    _check_rows("EVENTS", entries, _ENTRY_ROW)
    before = -1
    for index, time_ms, rows in entries:
        if not (before < index <= _MAX_NUMBER and _is_valid(time_ms, int)):
            raise MalformedFeedFrame(
                f"a row of EVENTS must have a higher index than the last, and a time, both from 0 to 2^63-1: "
                f"{index}, {time_ms}"
            )
        _check_events(rows)
        before = index


def _check_events(rows: list[Any]) -> None:
    if not rows:
        raise MalformedFeedFrame("an entry of EVENTS must have at least one row")
    before = -1
    for row in rows:
        if type(row) is not list or len(row) != 2 or type(row[0]) is not int or type(row[1]) is not list:
            raise MalformedFeedFrame(f"a row of EVENTS must be [ordinal, event], not {shown(row)}")
        if row[0] <= before or not row[1]:
            raise MalformedFeedFrame(
                f"a row of EVENTS must have a higher ordinal than the last, and an event: {shown(row)}"
            )
        before = row[0]


def _check_rows(name: str, rows: list[Any], types: tuple[type, ...]) -> None:
    for row in rows:
        if type(row) is not list or tuple(map(type, row)) != types:
            expected = ", ".join(each.__name__ for each in types)
            raise MalformedFeedFrame(f"a row of {name} must be [{expected}], not {shown(row)}")
