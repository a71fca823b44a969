"""The protocol of the order stream between a client and a node.

A frame is a msgpack array ``[kind, request, ...]``. ``request`` is a number that the client chooses. The node sends
exactly one reply with this number to each request.

Requests:

==========  =====================================================
kind        fields
==========  =====================================================
OPEN        timeout_ms, cancel_on_close
BATCH       session, first, commands, acked, body, metadata or nil
KEEP_ALIVE  session, acked
CLOSE       session
==========  =====================================================

Replies:

===============  ===================================================================================================
kind             fields
===============  ===================================================================================================
OPENED           session, timeout_ms: the timeout that the group has granted
ANSWER           log index, ordinal of the first event, [event, ...]; nil for an event that the client may not see
DONE             none
REJECTED         outcome, detail: see ``sessions.state.Outcome``
UNAVAILABLE      reason: the request was not executed
OUTCOME_UNKNOWN  message: the request may have been executed
===============  ===================================================================================================

Compatibility: a later version may append fields, which receivers ignore. A request of an unknown kind closes the
connection.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Any

import msgpack

from orderbook.packing import PackedEvents, shown
from orderbook.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS

SUBPROTOCOL = "orderbook.v1.msgpack"
MAX_REQUEST_BYTES = MAX_BODY_BYTES + 8192
_SMALL_BYTES = 1024  # decoding such a request is fast, whatever it contains
_MAX_CONTAINERS = 16
_MAX_ELEMENTS = 64  # of an array or a map
_MAX_NUMBER = (1 << 63) - 1


class RequestKind(IntEnum):
    OPEN = 1
    BATCH = 2
    KEEP_ALIVE = 3
    CLOSE = 4


_BATCH = int(RequestKind.BATCH)


class ReplyKind(IntEnum):
    OPENED = 1
    ANSWER = 2
    DONE = 3
    REJECTED = 4
    UNAVAILABLE = 5
    OUTCOME_UNKNOWN = 6


class MalformedRequest(ValueError):
    """A request is invalid. The message names the field and the allowed values."""


_NUMBER = "an integer from 0 to 2^63-1"
_REQUEST_FIELDS: dict[int, tuple[tuple[str, type, str], ...]] = {
    RequestKind.OPEN: (("timeout_ms", int, _NUMBER), ("cancel_on_close", bool, "true or false")),
    RequestKind.BATCH: (
        ("session", int, _NUMBER),
        ("first", int, _NUMBER),
        ("commands", int, f"an integer from 1 to {MAX_COMMANDS}"),
        ("acked", int, _NUMBER),
        ("body", bytes, f"at most {MAX_BODY_BYTES} bytes"),
    ),
    RequestKind.KEEP_ALIVE: (("session", int, _NUMBER), ("acked", int, _NUMBER)),
    RequestKind.CLOSE: (("session", int, _NUMBER),),
}
_REQUEST_SHAPES: dict[int, tuple[list[type], int]] = {
    kind: ([int, int, *(type for _, type, _ in fields)], 2 + sum(type is not bytes for _, type, _ in fields))
    for kind, fields in _REQUEST_FIELDS.items()
}
"""The types of a whole request, and how many of its first values are numbers or booleans."""
_REPLY_FIELDS: dict[int, tuple[type, ...]] = {
    ReplyKind.OPENED: (int, int),
    ReplyKind.ANSWER: (int, int, list),
    ReplyKind.DONE: (),
    ReplyKind.REJECTED: (int, int),
    ReplyKind.UNAVAILABLE: (str,),
    ReplyKind.OUTCOME_UNKNOWN: (str,),
}


def pack(kind: RequestKind | ReplyKind, request: int, *fields: Any) -> bytes:
    """Encode a frame. If the last field is PackedEvents, its bytes are copied."""
    if fields and type(fields[-1]) is PackedEvents:
        with_nil: bytes = msgpack.packb((int(kind), request, *fields[:-1], None))
        return with_nil[:-1] + fields[-1].packed()
    packed: bytes = msgpack.packb((int(kind), request, *fields))
    return packed


def unpack_request(data: bytes) -> list[Any]:
    """Decode a request and check all fields. Return ``[kind, request, ...]``. Raises MalformedRequest."""
    try:
        values = msgpack.unpackb(data) if len(data) <= _SMALL_BYTES else _unpack_bounded(data)
    except MalformedRequest:
        raise
    except Exception as error:
        raise MalformedRequest(f"not msgpack: {error}") from error
    if type(values) is not list or len(values) < 2:
        raise MalformedRequest("a request must be an array [kind, request, ...]")
    kind = values[0]
    if type(kind) is not int or kind not in _REQUEST_SHAPES:
        allowed = ", ".join(f"{int(kind)} ({kind.name})" for kind in RequestKind)
        raise MalformedRequest(f"kind must be one of {allowed}, not {shown(values[0])}")
    types, count = _REQUEST_SHAPES[kind]
    numbers = values[:count]
    if [*map(type, values[: len(types)])] != types or min(numbers) < 0 or max(numbers) > _MAX_NUMBER:
        raise MalformedRequest(_wrong_field(values))
    if kind == _BATCH and not 1 <= values[4] <= MAX_COMMANDS:
        raise MalformedRequest(f"commands must be an integer from 1 to {MAX_COMMANDS}, not {values[4]}")
    if kind == _BATCH and len(values[6]) > MAX_BODY_BYTES:
        raise MalformedRequest(f"body can have at most {MAX_BODY_BYTES} bytes, not {len(values[6])}")
    return values


def _unpack_bounded(data: bytes) -> Any:
    """Decode a large request, but stop early if it consists of many small values, such as a million empty maps."""
    containers = 0

    def count(container: Any) -> Any:
        nonlocal containers
        containers += 1
        if containers > _MAX_CONTAINERS:
            raise MalformedRequest(f"a request may contain at most {_MAX_CONTAINERS} arrays and maps")
        return container

    return msgpack.unpackb(
        data, list_hook=count, object_hook=count, max_array_len=_MAX_ELEMENTS, max_map_len=_MAX_ELEMENTS
    )


def _wrong_field(values: list[Any]) -> str:
    """Describe the first invalid field of a request."""
    if type(values[1]) is not int or not 0 <= values[1] <= _MAX_NUMBER:
        return f"request must be {_NUMBER}, not {shown(values[1])}"
    fields = _REQUEST_FIELDS[values[0]]
    if len(values) < 2 + len(fields):
        return f"{RequestKind(values[0]).name} must have {len(fields)} fields, not {len(values) - 2}"
    return next(
        f"{name} must be {allowed}, not {shown(value)}"
        for (name, expected, allowed), value in zip(fields, values[2:], strict=False)
        if type(value) is not expected or (isinstance(value, int) and not 0 <= value <= _MAX_NUMBER)
    )


def unpack_reply(data: bytes) -> list[Any]:
    """Decode a reply and check all fields. Return ``[kind, request, ...]``. Raises ValueError."""
    values = msgpack.unpackb(data)
    if type(values) is not list or [*map(type, values[:2])] != [int, int]:
        raise ValueError(f"a reply must be an array [kind, request, ...], not {shown(values)}")
    types = _REPLY_FIELDS.get(values[0])
    if types is None:
        raise ValueError(f"unknown kind of reply: {shown(values)}")
    fields = values[2 : 2 + len(types)]
    if tuple(map(type, fields)) != types:
        name, expected = ReplyKind(values[0]).name, [each.__name__ for each in types]
        raise ValueError(f"{name} must have fields of the types {expected}, not {shown(fields)}")
    return values
