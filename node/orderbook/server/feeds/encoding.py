"""Encode the frames of a feed as msgpack, or as JSON for browsers. ``protocol.feed_frames`` describes them."""

from __future__ import annotations

import json
from typing import Any

import msgpack
import msgspec

from orderbook.book.messages.enums import Side
from orderbook.book.reads.event_json import event_json
from orderbook.protocol.feed_frames import FeedFrameKind, pack_feed_frame

_JSON = json.JSONEncoder(separators=(",", ":"), default=str)
_PACKER = msgpack.Packer()
_SIDE_NAMES = {side.code: side.value for side in Side}


def encode_event(sequence: tuple[int, int], event: tuple[Any, ...], text: bool, is_book: bool) -> msgspec.Raw:
    """Encode an event for ``encode_events_frame``. In JSON, the events of an order book get field names."""
    if not text:
        return msgspec.Raw(_PACKER.pack((sequence[1], event)))
    if is_book:
        return msgspec.Raw(event_json(event, *sequence))
    return msgspec.Raw(_JSON.encode({"sequence": sequence, "fields": event}))


def encode_events_frame(entries: list[tuple[int, int, list[msgspec.Raw]]], next: tuple[int, int], text: bool) -> bytes:
    """Encode EVENTS from (log index, log time, encoded events). ``next`` is the sequence to resume from."""
    if not text:
        return pack_feed_frame(FeedFrameKind.EVENTS, entries, next[1] > 0)
    index, time_ms, _ = entries[0]
    times = [entry[:2] for entry in entries]
    events = [event for entry in entries for event in entry[2]]
    return msgspec.json.encode(
        {"type": "events", "index": index, "time_ms": time_ms, "next": next, "times": times, "events": events}
    )


def encode_feed_frame(kind: FeedFrameKind, *fields: Any, text: bool) -> bytes:
    """Encode a frame other than EVENTS as msgpack, or with ``text`` as a JSON object.

    In JSON, ``type`` is the kind, and ``next`` the sequence to resume from.
    """
    return msgspec.json.encode(_document(kind, fields)) if text else pack_feed_frame(kind, *fields)


def _document(kind: FeedFrameKind, fields: tuple[Any, ...]) -> dict[str, Any]:
    document: dict[str, Any] = {"type": kind.name.lower()}
    if kind is FeedFrameKind.SUBSCRIBED:
        document |= {"incarnation": fields[0].hex(), "next": fields[1:3]}
    elif kind is FeedFrameKind.BOOK:
        document |= {"pair": fields[0], "bids": fields[1], "asks": fields[2], "revision": fields[3]}
    elif kind is FeedFrameKind.LEVELS:
        index, time_ms, rows, revisions = fields[:4]
        document |= {"index": index, "time_ms": time_ms, "next": [index + 1, 0]}
        if revisions:
            document["revisions"] = revisions
        document["changes"] = [
            {"pair": pair, "side": _SIDE_NAMES[side], "price": price, "quantity": quantity, "orders": orders}
            for pair, side, price, quantity, orders in rows
        ]
    elif kind is FeedFrameKind.MARK:
        document["next"] = [fields[0], 0]
    elif kind is FeedFrameKind.GAP:
        document["first"] = [fields[0], 0]
    else:
        document |= {"incarnation": fields[0].hex(), "first": [fields[1], 0]}
    return document
