"""The JSON messages of the order stream. They correspond to the binary frames of ``protocol.order_frames``.

Each request has a ``type`` and a number, which its reply repeats. The docstrings of the models appear in /openapi.json.
An invalid message closes the connection, with a reason that names the field and what is allowed.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Literal, Union

import msgspec
from msgspec import Meta
from pydantic import Field

from orderbook.book.messages.codec import encode_commands
from orderbook.book.messages.commands import COMMANDS, TRADERS
from orderbook.book.reads.event_json import results_json
from orderbook.protocol import fields as f
from orderbook.protocol import order_frames as frames
from orderbook.protocol.responses import Event
from orderbook.server.api.http.command_bodies import message_of
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.json_input import Input, parser
from orderbook.server.api.routes.orders import MAX_ORDERS
from orderbook.server.orders.entry import Encoding
from raftgroup.lowlevel.client import Outcome
from raftgroup.state_machine import RawEvent

Number = Annotated[int, Field(ge=0, le=(1 << 63) - 1), Meta(ge=0, le=(1 << 63) - 1)]
_OF_TRADERS = [kind for kind in COMMANDS.values() if kind.declaration.roles == TRADERS]
_Command: Any = Union[tuple(message_of(kind) for kind in _OF_TRADERS if not kind.declaration.needs_session)]  # noqa: UP007


class OpenSession(Input, tag="open"):
    """Open a session; the reply is `opened`. With `cancel_on_close`, the end of the session cancels its orders."""

    request: Number
    timeout_ms: Number
    cancel_on_close: bool = False

    def frame(self) -> frames.Open:
        return frames.Open(self.request, self.timeout_ms, self.cancel_on_close)


class Batch(Input, tag="batch", kw_only=True):
    """Execute commands, with no other command between them; the reply is `answer`.

    The commands of a session are numbered from 1 without gaps, and `first` is the number of the first one here. If a
    batch is repeated, its stored result is returned. `acked` is the last command whose result has arrived.
    """

    request: Number
    session: Number
    first: Number
    acked: Number = 0
    commands: Annotated[list[_Command], Meta(min_length=1, max_length=MAX_ORDERS)]

    def frame(self) -> frames.Batch:
        body = encode_commands(self.commands)  # without keys, it is within MAX_BODY_BYTES
        return frames.Batch(self.request, self.session, self.first, len(self.commands), self.acked, body)


class KeepAlive(Input, tag="keep_alive"):
    """Restart the timeout of a session; the reply is `done`."""

    request: Number
    session: Number
    acked: Number = 0

    def frame(self) -> frames.KeepAlive:
        return frames.KeepAlive(self.request, self.session, self.acked)


class CloseSession(Input, tag="close"):
    """End a session; the reply is `done`."""

    request: Number
    session: Number

    def frame(self) -> frames.Close:
        return frames.Close(self.request, self.session)


class Opened(f.Document):
    """The session is open. Its timeout can differ from the requested one."""

    type: Literal["opened"]
    request: Number
    session: Number
    timeout_ms: Number


class BatchAnswer(f.Document):
    """The results of a batch at the log index `index`: for each command, the events that the client may see."""

    type: Literal["answer"]
    request: Number
    index: Number
    results: list[list[Event]]


class Done(f.Document):
    """The request was executed."""

    type: Literal["done"]
    request: Number


class RejectedReply(f.Document):
    """The group rejected the request. `detail` is a number that belongs to `reason`."""

    type: Literal["rejected"]
    request: Number
    reason: str
    detail: int


class UnavailableReply(f.Document):
    """The request was not executed. It is safe to retry it at any node."""

    type: Literal["unavailable"]
    request: Number
    reason: str


class OutcomeUnknownReply(f.Document):
    """The outcome is unknown: the request may have been executed, or may be later. Repeat it in the same session."""

    type: Literal["outcome_unknown"]
    request: Number
    message: str


Request = OpenSession | Batch | KeepAlive | CloseSession
Reply = Annotated[
    Opened | BatchAnswer | Done | RejectedReply | UnavailableReply | OutcomeUnknownReply, Field(discriminator="type")
]
_parse = parser("message", Request)
_TYPES: dict[type, str] = {
    frames.OpenedReply: "opened",
    frames.DoneReply: "done",
    frames.RejectedReply: "rejected",
    frames.UnavailableReply: "unavailable",
    frames.OutcomeUnknownReply: "outcome_unknown",
}


def read_request(text: str) -> frames.RequestFrame:
    """Decode a message. Raises MalformedRequest."""
    try:
        frame: frames.RequestFrame = _parse(text.encode()).frame()
    except ApiError as error:
        raise frames.MalformedRequest(str(error)) from error
    return frame


def _write_answer(request: int, index: int, ordinal: int, events: Sequence[RawEvent | None]) -> bytes:
    results = results_json(events, index, ordinal)
    return b'{"type":"answer","request":%d,"index":%d,"results":%b}' % (request, index, results)


def _write_reply(reply: frames.Reply) -> bytes:
    fields = msgspec.structs.asdict(reply)
    if type(reply) is frames.RejectedReply:
        fields = {"request": reply.request, "reason": Outcome(reply.outcome).name.lower(), "detail": reply.detail}
    return msgspec.json.encode({"type": _TYPES[type(reply)], **fields})


JSON = Encoding(read_request, _write_answer, _write_reply, messages=list)
