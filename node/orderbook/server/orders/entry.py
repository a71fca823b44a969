"""The node's side of the order stream: pass a client's requests to the group, and send their replies.

A client may send many requests without waiting for replies. Requests beyond the budget of its principal get the reply
Unavailable (``over_budget``), and don't enter the log. A malformed message closes the connection.

A gateway names a trader in each request. That trader is then the principal, so it has the same budget and the same
share as on a stream of its own.

Replies that are ready in the same iteration of the event loop are sent together.

Most of the cost of a single order is that of its proposal and of the write of its reply. While the member is behind,
a stream with a few commands in progress therefore leaves its next messages unread until those are answered. The
messages that have gathered then share a proposal and a write. This doesn't delay a client that sends large batches, or
one that waits for each answer, unless that answer was ``overloaded``. The stream of a gateway never waits like this,
because one trader would delay all others.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import msgpack
import msgspec
from msgspec import Struct

from orderbook.protocol import order_frames as frames
from orderbook.protocol.order_frames import (
    Batch,
    Close,
    ForTrader,
    ItemsReply,
    KeepAlive,
    KeepAllAlive,
    MalformedRequest,
    Open,
    Read,
    RejectedReply,
    Reply,
    SeveralRequests,
)
from orderbook.protocol.tokens import subject_problem
from orderbook.server.connection import ClientConnection
from orderbook.server.orders.mailbox_readers import MailboxReaders
from raftgroup.lowlevel.client import JOINED_BODY_BYTES, EntryType, GroupError, Outcome, Request, Result, Unavailable
from raftgroup.lowlevel.member import GroupMember, ReplicatedState
from raftgroup.roles import READ_ONLY, Role

JOINED_REPLY_BYTES = 32 << 10  # replies of this size are sent without waiting for more
GATHER_SECONDS = 0.15
MANY_COMMANDS = 32  # in progress or rejected; a stream with so many already shares proposals and writes

# These run for each batch. A lookup in an enum takes longer than one in the module.
_COMMANDS, _OK = EntryType.COMMANDS, Outcome.OK


class Encoding(Struct, frozen=True):
    """The form of the messages on a connection."""

    request: Callable[[Any], frames.RequestFrame]  # raises MalformedRequest
    answer: Callable[[int, int, int, Sequence[Any]], bytes]  # like ``pack_answer``
    reply: Callable[[Reply], bytes]
    messages: Callable[[list[bytes]], list[bytes]]  # for replies that are sent together


MSGPACK = Encoding(
    frames.unpack_request, frames.pack_answer, msgspec.msgpack.encode, lambda replies: [frames.join_replies(replies)]
)


class OrderStreamStatistics:
    """Counters for all order streams of a node."""

    def __init__(self) -> None:
        self.open = 0
        self.requests = 0


class OrderEntry:
    """The order stream of one client. ``issued`` is that of its ``Grant``."""

    def __init__(
        self,
        group: GroupMember,
        connection: ClientConnection,
        readers: MailboxReaders,
        statistics: OrderStreamStatistics | None = None,
        issued: int = 0,
        encoding: Encoding = MSGPACK,
    ) -> None:
        self._statistics = statistics if statistics is not None else OrderStreamStatistics()
        self._group = group
        self._readers = readers
        self._has_read = False
        self._issued = issued
        self._proxy = (connection.principal, issued) if connection.role is Role.PROXY else None
        self._may_write = connection.role not in READ_ONLY and self._proxy is None  # in its own name
        self.connection = connection
        self.encoding = encoding
        self.is_disconnected = False
        self._unanswered = 0
        self._replies: list[bytes] = []  # not sent yet
        self._reply_bytes = 0
        self._commands = 0  # in progress
        self._rejected = 0  # commands, since the last gathering or the last message that found the member not behind
        self._has_gathered = False  # in this iteration of the event loop
        self._gathered = asyncio.Event()

    def must_gather(self) -> bool:
        """Return whether the caller must await ``gather`` before it passes on the next message."""
        replica = self._group.replica
        if replica is None or not replica.proposals.is_behind or self._proxy is not None:
            self._rejected = 0
            return False
        return not self._has_gathered and 0 < self._commands + self._rejected < MANY_COMMANDS

    async def gather(self) -> None:
        """Wait until the commands in progress are answered, for at most ``GATHER_SECONDS``.

        After a rejection, wait for that whole time, so that the next rejections share a write too.
        """
        runtime = self._group.setup.runtime
        self._gathered.clear()
        timer = runtime.call_later(GATHER_SECONDS, self._gathered.set)
        await self._gathered.wait()
        timer.cancel()
        self._rejected, self._has_gathered = 0, True
        runtime.call_soon(self._gather_again)

    def _gather_again(self) -> None:
        self._has_gathered = False

    def batch_ended(self, commands: int, error: GroupError | None) -> None:
        self._commands -= commands
        if type(error) is Unavailable and error.reason == "overloaded":
            self._rejected += commands
        elif not (self._commands or self._rejected):
            self._gathered.set()

    def on_message(self, data: bytes | str) -> None:
        try:
            frame = self.encoding.request(data)
        except MalformedRequest as error:
            self._flush()
            self.connection.close(f"malformed request: {error}")
            return
        requests = frame.requests if isinstance(frame, SeveralRequests) else (frame,)
        self._statistics.requests += len(requests)
        self._unanswered += len(requests)
        for request in requests:
            if isinstance(request, ForTrader):
                self._submit_for_trader(request)
            elif isinstance(request, Read):
                self._read(request)
            elif self._proxy is not None if isinstance(request, KeepAllAlive) else self._may_write:
                self._submit(request, self.connection.principal, self._issued)
            else:
                self._reply(RejectedReply(request.request, Outcome.NOT_PERMITTED, 0))

    def _submit_for_trader(self, request: ForTrader) -> None:
        trader = request.trader
        if self._proxy is None or subject_problem(trader) or trader[0] == "@":  # programs have such names
            self._reply(RejectedReply(request.frame.request, Outcome.NOT_PERMITTED, 0))
        else:  # in a group without tokens, no name can be revoked
            self._submit(request.frame, trader, max(request.issued, 1) if self._issued else 0)

    def _submit(self, frame: Open | Batch | KeepAlive | KeepAllAlive | Close, principal: str, issued: int) -> None:
        replica, role = self._group.replica, self.connection.role
        if replica is None:
            self._reply(frames.UnavailableReply(frame.request, "not_online"))
        elif not isinstance(frame, Batch):
            request = _request_of(frame)
            request.issued, request.proxy = issued, self._proxy
            replica.submit(principal, role, request, partial(self.reply_without_events, frame.request))
        elif replica.state.machine.holds(frame.body, frame.commands):
            request = Request(
                _COMMANDS, frame.body, frame.commands, frame.session, frame.first, frame.acked, issued, self._proxy
            )
            done = _SubmittedBatch(self, replica.state, principal, frame.request, frame.commands).ended
            context = None if replica.spans is None else frame.trace_context()
            # Finding out whether a batch is urgent takes time, and matters only if ``Overload`` could reject it.
            may_be_rejected = replica.proposals.is_behind and len(frame.body) <= JOINED_BODY_BYTES
            urgent = may_be_rejected and replica.state.machine.is_urgent(frame.body, frame.commands)
            self._commands += frame.commands
            replica.submit(principal, role, request, done, context, urgent)
        else:
            self._reply(RejectedReply(frame.request, Outcome.MALFORMED, 0))

    def _read(self, frame: Read) -> None:
        if self.connection.role in (Role.PROXY, Role.ADMIN):
            self._has_read = True
            self._readers.read(self, frame)
        else:
            self._reply(RejectedReply(frame.request, Outcome.NOT_PERMITTED, 0))

    @property
    def queued_bytes(self) -> int:
        return self.connection.queued_bytes

    def reply_to_read(self, reply: Reply) -> None:
        if isinstance(reply, ItemsReply) and not reply.is_last:  # the READ is still unanswered after it
            self._unanswered += 1
        self.send(self.encoding.reply(reply))

    def close(self) -> None:
        if self._has_read:
            self._readers.leave(self)

    def reply_without_events(self, number: int, result: Result | None, error: GroupError | None) -> None:
        if isinstance(error, Unavailable):
            self._reply(frames.UnavailableReply(number, error.reason))
        elif result is None:
            self._reply(frames.OutcomeUnknownReply(number, str(error)))
        elif result.outcome is not _OK:
            self._reply(RejectedReply(number, result.outcome, result.detail))
        elif result.opened:
            self._reply(frames.OpenedReply(number, result.opened, result.detail))
        else:
            self._reply(frames.DoneReply(number))

    def _reply(self, reply: Reply) -> None:
        self.send(self.encoding.reply(reply))

    def send(self, reply: bytes) -> None:
        self._unanswered -= 1
        self._replies.append(reply)
        self._reply_bytes += len(reply)
        if not self._unanswered or self._reply_bytes >= JOINED_REPLY_BYTES:
            self._flush()
        elif len(self._replies) == 1:
            self._group.setup.runtime.call_soon(self._flush)

    def _flush(self) -> None:
        replies, self._replies, self._reply_bytes = self._replies, [], 0
        if replies and not self.is_disconnected:
            self.is_disconnected = not self.connection.send(*self.encoding.messages(replies))


class _SubmittedBatch(Struct, gc=False):
    """A batch that waits for its result. Its method is a cheaper callback than a closure or a ``partial``."""

    entry: OrderEntry
    state: ReplicatedState
    principal: str
    number: int  # of the request
    commands: int

    def ended(self, result: Result | None, error: GroupError | None) -> None:
        entry = self.entry
        entry.batch_ended(self.commands, error)
        if result is None or result.outcome is not _OK:
            entry.reply_without_events(self.number, result, error)
        elif not entry.is_disconnected:
            events = self.state.machine.visible(result.events, result.start, self.principal, entry.connection.role)
            entry.send(entry.encoding.answer(self.number, result.log_index, result.ordinal + result.start, events))


def _request_of(frame: Open | KeepAlive | KeepAllAlive | Close) -> Request:
    if isinstance(frame, Open):
        return Request(EntryType.OPEN_SESSION, msgpack.packb([frame.timeout_ms, frame.cancel_on_close]))
    if isinstance(frame, KeepAlive):
        return Request(EntryType.KEEP_ALIVE, session=frame.session, acked=frame.acked)
    if isinstance(frame, KeepAllAlive):
        return Request(EntryType.KEEP_ALL_ALIVE, msgpack.packb(frame.sessions))
    return Request(EntryType.CLOSE_SESSION, session=frame.session)
