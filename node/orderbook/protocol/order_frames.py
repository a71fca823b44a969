"""The protocol of the order stream between a client and a node.

A frame is a msgpack array ``[kind, request, ...]``. ``request`` is a number that the client chooses. The node sends
exactly one reply with this number to each request, except to READ.

Requests:

==============  ====================================================================================================
kind            fields
==============  ====================================================================================================
OPEN            timeout_ms, cancel_on_close
BATCH           session, first, commands, acked, body, metadata or nil
KEEP_ALIVE      session, acked
CLOSE           session
READ            trader, name, attached, start: see below
FOR_TRADER      trader, issued, OPEN or BATCH or CLOSE: see below; its own request number is 0
KEEP_ALL_ALIVE  [[session, acked, issued], ...]: one keep-alive for up to 1,024 sessions of a gateway
SEVERAL         [request, ...]: up to 256 other requests; its own request number is 0
==============  ====================================================================================================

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
SEVERAL          [reply, ...]: replies that were ready at the same time; its own request number is 0
ITEMS            first, next_out, [item, ...], is_last, is_contested: the next items, or else those from ``first``
===============  ===================================================================================================

Only the role ``gateway`` may send FOR_TRADER and KEEP_ALL_ALIVE, and it has no sessions of its own. ``issued`` is the
time at which the gateway opened the session, in seconds since 1970. It takes the place of the ``iat`` of the trader's
token: a later revocation of the trader ends the session.

READ subscribes to the items of a mailbox from the number ``start`` on. The node sends them in ITEMS as they appear,
until it has sent 200 or 64 KiB. That reply has ``is_last``, and the client sends the next READ when it has room. Every
other reply ends the READ too. ``attached`` is the log index of the owner's ``Attach``; if that no longer holds, the
reply is REJECTED. A further READ of the mailbox at this node ends the earlier one: with DONE if it comes from the same
stream, and otherwise with UNAVAILABLE. If another session tries to attach the mailbox, the node sends ITEMS with
``is_contested`` and without items.

Compatibility: a later version may append fields, which receivers ignore. A request of an unknown kind closes the
connection. A client ignores a reply of an unknown kind, unless it waits for a reply with that request number.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Sequence
from contextlib import suppress
from enum import IntEnum
from typing import Annotated, Any, get_args

import msgpack
import msgspec
from msgspec import Meta, Raw, Struct

from raftgroup.lowlevel.client import MAX_BODY_BYTES, MAX_COMMANDS, MAX_PROXIED_SESSIONS, ProxiedSessions
from raftgroup.packing import Number, PackedEvents

SUBPROTOCOL = "orderbook.v1.msgpack"
MAX_REQUEST_BYTES = MAX_BODY_BYTES + 8192
MSGPACK_TYPE = "application/msgpack"  # the media type of an encoded batch in HTTP
MAX_SEVERAL = 256
_SEVERAL_BYTES = 8192  # a node processes a message of this size without a pause
_MAX_METADATA_BYTES = 8192


class RequestKind(IntEnum):
    OPEN = 1
    BATCH = 2
    KEEP_ALIVE = 3
    CLOSE = 4
    READ = 5
    FOR_TRADER = 6
    KEEP_ALL_ALIVE = 7
    SEVERAL = 8


class ReplyKind(IntEnum):
    OPENED = 1
    ANSWER = 2
    DONE = 3
    REJECTED = 4
    UNAVAILABLE = 5
    OUTCOME_UNKNOWN = 6
    SEVERAL = 7
    ITEMS = 8


class MalformedRequest(ValueError):
    """A request is invalid. The message names the field and the allowed values."""


class _Frame(Struct, array_like=True, gc=False):
    request: Number


class Open(_Frame, tag=RequestKind.OPEN.value):
    timeout_ms: Number
    cancel_on_close: bool


class Batch(_Frame, tag=RequestKind.BATCH.value):
    session: Number
    first: Number
    commands: Annotated[int, Meta(ge=1, le=MAX_COMMANDS)]
    acked: Number
    body: Annotated[bytes, Meta(max_length=MAX_BODY_BYTES)]
    metadata: Raw = Raw(b"\xc0")  # decoded only by a node that traces

    def trace_context(self) -> Any:
        """Return the decoded metadata. If it is large or malformed, return its bytes, which are no valid context."""
        if len(self.metadata) <= _MAX_METADATA_BYTES:
            with suppress(ValueError, TypeError):
                return msgpack.unpackb(self.metadata)
        return bytes(self.metadata)


class KeepAlive(_Frame, tag=RequestKind.KEEP_ALIVE.value):
    session: Number
    acked: Number


class Close(_Frame, tag=RequestKind.CLOSE.value):
    session: Number


class Read(_Frame, tag=RequestKind.READ.value):
    trader: str
    name: str
    attached: Number
    start: Number


class ForTrader(_Frame, tag=RequestKind.FOR_TRADER.value):
    trader: str
    issued: Number
    frame: Open | Batch | Close


class KeepAllAlive(_Frame, tag=RequestKind.KEEP_ALL_ALIVE.value):
    sessions: ProxiedSessions


SingleRequest = Open | Batch | KeepAlive | Close | Read | ForTrader | KeepAllAlive


class SeveralRequests(_Frame, tag=RequestKind.SEVERAL.value):
    requests: Annotated[list[SingleRequest], Meta(max_length=MAX_SEVERAL)]


class OpenedReply(_Frame, tag=ReplyKind.OPENED.value):
    session: int
    timeout_ms: int


class AnswerReply(_Frame, tag=ReplyKind.ANSWER.value):
    log_index: int
    first_ordinal: int
    events: list[Any]


class DoneReply(_Frame, tag=ReplyKind.DONE.value):
    pass


class RejectedReply(_Frame, tag=ReplyKind.REJECTED.value):
    outcome: int
    detail: int


class UnavailableReply(_Frame, tag=ReplyKind.UNAVAILABLE.value):
    reason: str


class OutcomeUnknownReply(_Frame, tag=ReplyKind.OUTCOME_UNKNOWN.value):
    message: str


class ItemsReply(_Frame, tag=ReplyKind.ITEMS.value):
    first: int
    next_out: int
    items: list[bytes]
    is_last: bool
    is_contested: bool = False


RequestFrame = SingleRequest | SeveralRequests
Reply = OpenedReply | AnswerReply | DoneReply | RejectedReply | UnavailableReply | OutcomeUnknownReply | ItemsReply


class _Several(_Frame, tag=ReplyKind.SEVERAL.value):
    replies: list[Reply]


class UnknownReply(Struct, array_like=True):
    """A reply of a kind that a later version has added."""

    kind: int
    request: Number


class _UndecodedSeveral(_Frame, tag=ReplyKind.SEVERAL.value):
    replies: list[Raw]


class _Kind(Struct, array_like=True):
    kind: RequestKind


_REQUESTS: dict[RequestKind, type[Struct]] = dict(zip(RequestKind, get_args(RequestFrame), strict=True))
_ALLOWED = {
    "trader": "a string",
    "name": "a string",
    "cancel_on_close": "true or false",
    "commands": f"an integer from 1 to {MAX_COMMANDS}",
    "body": f"at most {MAX_BODY_BYTES} bytes",
    "frame": "an OPEN, a BATCH or a CLOSE",
    "sessions": f"at most {MAX_PROXIED_SESSIONS} arrays [session, acked, issued]",
    "requests": f"at most {MAX_SEVERAL} other requests",
}
_ANSWER = ReplyKind.ANSWER.value
_PACKED_ANSWER = struct.Struct(">BB BQ BQ BI BI")  # an ANSWER up to its events, with numbers of fixed width
_encode = msgspec.msgpack.Encoder().encode
_REQUEST: msgspec.msgpack.Decoder[RequestFrame] = msgspec.msgpack.Decoder(RequestFrame)
_REPLY: msgspec.msgpack.Decoder[Reply | _Several] = msgspec.msgpack.Decoder(Reply | _Several)


class BatchAnswer(Struct, gc=False):
    """The content of an ``AnswerReply``, as a session returns it: the raw events of a batch.

    ``events[n]`` has the sequence (log_index, first_ordinal + n). It is None if the client may not see it.
    """

    log_index: int
    first_ordinal: int
    events: list[Any]


def pack(*fields: Any) -> bytes:
    """Encode a frame from its kind, its request number and its further fields."""
    return _encode(fields)


def pack_answer(request: int, log_index: int, first_ordinal: int, events: Sequence[Any]) -> bytes:
    """Encode an ANSWER. The bytes of PackedEvents are copied."""
    if type(events) is not PackedEvents:
        return pack(_ANSWER, request, log_index, first_ordinal, events)
    head = _PACKED_ANSWER.pack(0x95, _ANSWER, 0xCF, request, 0xCF, log_index, 0xCE, first_ordinal, 0xDD, events.length)
    return head + events.data


def join_replies(replies: list[bytes]) -> bytes:
    """Return one frame with all these replies."""
    return replies[0] if len(replies) == 1 else pack(ReplyKind.SEVERAL, 0, [*map(Raw, replies)])


def join_requests(requests: list[bytes]) -> list[bytes]:
    """Return few frames that contain all these requests, in their order."""
    frames: list[list[Raw]] = []
    bytes_left = 0
    for request in requests:
        if len(request) > bytes_left or len(frames[-1]) == MAX_SEVERAL:
            frames.append([])
            bytes_left = _SEVERAL_BYTES
        frames[-1].append(Raw(request))
        bytes_left -= len(request)
    return [pack(RequestKind.SEVERAL, 0, several) for several in frames]


def unpack_request(data: bytes) -> RequestFrame:
    """Decode a request and check all fields. Raises MalformedRequest."""
    try:
        return _REQUEST.decode(data)
    except msgspec.ValidationError as error:
        raise MalformedRequest(_explain(data, str(error))) from error
    except (ValueError, RecursionError) as error:
        raise MalformedRequest(f"not msgpack: {error}") from error


def _explain(data: bytes, problem: str) -> str:
    """Name the field that msgspec's message ``problem`` gives as a position, and its allowed values."""
    try:
        kind = msgspec.msgpack.decode(data, type=_Kind).kind
    except (ValueError, RecursionError):
        allowed = ", ".join(f"{kind.value} ({kind.name})" for kind in RequestKind)
        return f"a request must be an array [kind, request, ...]; kind must be one of {allowed}"
    names = _REQUESTS[kind].__struct_fields__
    position = re.search(r"`\$\[(\d+)\]`$", problem)
    if position is None:
        return f"{kind.name} must have the fields {', '.join(names)}"
    name = names[int(position[1]) - 1]
    return f"{name} must be {_ALLOWED.get(name, 'an integer from 0 to 2^63-1')}"


def unpack_replies(data: bytes) -> Sequence[Reply | UnknownReply]:
    """Decode the replies of a frame and check all fields. Raises ValueError."""
    try:
        frame = _REPLY.decode(data)
    except (ValueError, TypeError, RecursionError) as error:
        with suppress(ValueError, TypeError, RecursionError):
            return _unpack_one_by_one(data)
        raise ValueError(f"malformed reply: {error}") from error
    return frame.replies if isinstance(frame, _Several) else [frame]


def _unpack_one_by_one(data: bytes) -> list[Reply | UnknownReply]:
    """Decode a frame that may contain unknown kinds of replies. This is slower than decoding it at once."""
    decode, known = msgspec.msgpack.decode, set(ReplyKind)
    is_several = decode(data, type=UnknownReply).kind == ReplyKind.SEVERAL
    parts = decode(data, type=_UndecodedSeveral).replies if is_several else [Raw(data)]
    heads = [(part, decode(part, type=UnknownReply)) for part in parts]
    return [decode(part, type=Reply) if head.kind in known else head for part, head in heads]
