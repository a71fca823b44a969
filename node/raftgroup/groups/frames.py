"""The messages between the members of a group: msgpack arrays ``[kind, incarnation, sender, receiver, field, ...]``.

Sender and receiver are member ids. A receiver drops frames of another incarnation and frames for another id. Only
ANNOUNCE has neither, because it introduces members to each other. New fields are added at the end, and older versions
ignore them.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum
from typing import Any

import msgspec
from msgspec import Struct

from raftgroup.network.channel import Channel
from raftgroup.packing import Number, with_field_names
from raftgroup.raft import Member, Message, Outgoing, check_message
from raftgroup.storage import Identity

MAX_FRAME_BYTES = 16 << 20
NO_INCARNATION = b""
INCARNATION_BYTES = 16


class FrameKind(IntEnum):
    """Numbers are never reused. Receivers ignore unknown kinds."""

    ANNOUNCE = 1
    RAFT = 2
    PROPOSE = 3
    PROPOSED = 4
    SNAPSHOT_CHUNK = 5
    SNAPSHOT_PROGRESS = 6
    LOG_END_WANTED = 7
    LOG_END = 8
    MEMBERS_WANTED = 9
    MEMBERS_REJECTED = 10


class MalformedFrame(ValueError):
    """The bytes are not a frame. The message names the field and what is allowed."""


class _Header(Struct, array_like=True, gc=False):
    incarnation: bytes
    sender: Number
    receiver: Number


class Announce(_Header, tag=FrameKind.ANNOUNCE.value):
    view: list[Any]  # see ``bootstrap.View``


class RaftFrame(_Header, tag=FrameKind.RAFT.value):
    """Messages of Raft, and what each member reports with them."""

    clock_ms: int
    version: int  # the highest version of the state machine that the sender supports
    check: tuple[int, int] | None  # index and hash of its last consistency check
    messages: list[Message]
    memory: int  # its memory limit in bytes; 0: unknown
    declaration: int  # a hash of the declaration of its state machine; 0 without one


class Propose(_Header, tag=FrameKind.PROPOSE.value):
    proposals: list[bytes]


class Proposed(_Header, tag=FrameKind.PROPOSED.value):
    answers: list[Any]  # [number of a proposal, term, index], or [number, reason] if it was rejected


class SnapshotChunk(_Header, tag=FrameKind.SNAPSHOT_CHUNK.value):
    snapshot: list[Any]  # index, term, configuration, configuration index, size
    offset: int
    data: bytes


class SnapshotProgress(_Header, tag=FrameKind.SNAPSHOT_PROGRESS.value):
    index: int
    received: int  # bytes
    problem: str | None


class LogEndWanted(_Header, tag=FrameKind.LOG_END_WANTED.value):
    pass


class LogEnd(_Header, tag=FrameKind.LOG_END.value):
    """The sender's last entry."""

    term: int
    index: int


class MembersWanted(_Header, tag=FrameKind.MEMBERS_WANTED.value):
    """Asks the leader for the next step of a membership change; see ``Leadership.change_members``."""

    voters: list[str]
    learners: list[str]
    configuration_index: Number


class MembersRejected(_Header, tag=FrameKind.MEMBERS_REJECTED.value):
    problem: str


Frame = (
    Announce | RaftFrame | Propose | Proposed | SnapshotChunk | SnapshotProgress | LogEndWanted | LogEnd
    | MembersWanted | MembersRejected
)  # fmt: skip

_encode = msgspec.msgpack.Encoder().encode
_FRAME: msgspec.msgpack.Decoder[Frame] = msgspec.msgpack.Decoder(Frame)


def pack_frame(kind: FrameKind, incarnation: bytes, sender: int, receiver: int, *fields: Any) -> bytes:
    return _encode((int(kind), incarnation, sender, receiver, *fields))


def unpack_frame(data: bytes) -> Frame | None:
    """Return the frame, or None if its kind is unknown. Raises MalformedFrame."""
    if len(data) > MAX_FRAME_BYTES:
        raise MalformedFrame(f"a frame of {len(data)} bytes; the limit is {MAX_FRAME_BYTES}")
    try:
        return _decode(data)
    except (ValueError, TypeError, RecursionError) as error:
        raise MalformedFrame(str(error)) from error


def _decode(data: bytes) -> Frame | None:
    try:
        frame = _FRAME.decode(data)
    except msgspec.ValidationError as error:
        match value := msgspec.msgpack.decode(data):
            case [int(kind), *_] if kind > max(FrameKind):
                return None
        raise ValueError(with_field_names(error, value, Frame)) from error
    if len(frame.incarnation) not in (0, INCARNATION_BYTES):
        raise ValueError(f"incarnation: expected {INCARNATION_BYTES} bytes or none, not {len(frame.incarnation)}")
    if type(frame) is RaftFrame:
        for message in frame.messages:
            check_message(message)
    return frame


def by_receiver(messages: Iterable[Outgoing]) -> dict[int, list[Message]]:
    """Group messages by receiver. The messages for a receiver are sent in one frame."""
    grouped: dict[int, list[Message]] = {}
    for to, message in messages:
        grouped.setdefault(to, []).append(message)
    return grouped


class Transport:
    """Sends frames to members by their ids. The channel knows them by the names of their nodes.

    ``identity`` belongs to the sending member.
    """

    def __init__(self, channel: Channel, identity: Identity) -> None:
        self._channel = channel
        self._incarnation = identity.incarnation
        self._member_id = identity.member_id
        self._names: dict[int, str] = {}

    def add_name(self, member: int, name: str) -> None:
        self._names[member] = name

    def add_members(self, members: Iterable[Member]) -> None:
        for member in members:
            self._names[member.id] = member.name

    def name_of(self, member: int) -> str | None:
        return self._names.get(member)

    def ids_of(self, name: str) -> list[int]:
        """Return all known ids of a node. It gets a new one when it loses its disk."""
        return [member for member, known in self._names.items() if known == name]

    def send(self, to: int, kind: FrameKind, *fields: Any, now: bool = False) -> bool:
        """Pass a frame to the channel. Return False if it can't be sent.

        Set ``now`` for frames that the latency of requests depends on.
        """
        name = self._names.get(to)
        if name is None:
            return False
        frame = pack_frame(kind, self._incarnation, self._member_id, to, *fields)
        return self._channel.send(name, frame, now=now)
