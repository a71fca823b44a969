"""Every frame decoder either decodes its input, ignores it, or raises a documented error."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.book.messages.commands import Order, PlaceOrder
from orderbook.book.messages.enums import Side
from orderbook.protocol import feed_frames, order_frames
from orderbook.protocol.feed_frames import FeedFrameKind, MalformedFeedFrame, pack_feed_frame
from orderbook.protocol.order_frames import MalformedRequest, ReplyKind, RequestKind
from orderbook.server.api.streams import order_stream_json
from raftgroup.groups.frames import Announce, FrameKind, MalformedFrame, pack_frame, unpack_frame
from raftgroup.groups.lifecycle.bootstrap import View, view_from_wire
from raftgroup.network import messages
from raftgroup.network.messages import ControlKind, Hello, MalformedMessage
from raftgroup.raft import Configuration, Entry, Member, SnapshotMeta
from raftgroup.raft.membership import decode, encode
from raftgroup.raft.messages import Append, Heartbeat, InstallSnapshot, Vote
from raftgroup.sessions.envelope import (
    EntryType,
    MalformedEnvelope,
    Proposal,
    Request,
    UnknownFormat,
    decode_entry,
    decode_proposal,
    encode_proposal,
)
from raftgroup.streams import frames as topic_frames
from raftgroup.streams.frames import (
    MalformedTopicFrame,
    MessageCodec,
    TopicFrameKind,
    pack_topic_frame,
)
from support.groups.log_writer import entry_of
from support.mutation import ANYTHING, mutated, with_memory_limit

INCARNATION = bytes(range(16))
MEMBERS = tuple(Member(f"node-{number}", number) for number in (1, 2, 3))
CONFIGURATION = Configuration(MEMBERS, (), ())
CODEC = MessageCodec(Order)
ORDER = Order(1, "ETH/USDC", Side.BID, 300, 5, "bob")
REQUEST = Request(EntryType.COMMANDS, msgpack.packb([PlaceOrder(ORDER).encoded()]), 1, 3, 1)
TRACED = Proposal([REQUEST], "alice", 2, 7, 9, {"traceparent": "00-1-2-01"})
JOINED = Proposal([REQUEST, REQUEST], "bob", 2, 7, 10)
ENTRY = entry_of(TRACED, stamp_ms=1_000_000)


class Decoder(NamedTuple):
    """A decoding function, the errors that it may raise, and examples of valid input."""

    read: Callable[[bytes], Any]
    errors: tuple[type[Exception], ...]
    valid: Sequence[bytes]


def member_frame(data: bytes) -> Any:
    """Decode a frame from another member, as a replica does."""
    frame = unpack_frame(data)
    return view_from_wire(frame.view) if isinstance(frame, Announce) else frame


def control_message(data: bytes) -> Any:
    """Decode a control message of any kind, as a peer connection does."""
    kind, fields = messages.unpack_control(data)
    readers: dict[int, Callable[[Any], Any]] = {
        ControlKind.HELLO: messages.hello_from,
        ControlKind.PROVE: messages.prove_from,
        ControlKind.ACCEPT: messages.accept_from,
        ControlKind.OPEN: lambda fields: messages.opening_from(fields[0]) if fields else None,
        ControlKind.CLOSE: lambda fields: messages.number_from("CLOSE", fields),
        ControlKind.ADDRESSES: messages.addresses_from,
        ControlKind.REFUSE: messages.refuse_from,
    }
    return readers[kind](fields) if kind in readers else None


def raft_frame(*messages: Any) -> bytes:
    return pack_frame(FrameKind.RAFT, INCARNATION, 1, 2, 5, 1, [3, 4], messages, 0, 0)


def record(channel: int, body: bytes) -> bytes:
    return messages.pack_header(len(body), channel) + body


PLACED = (1, 0, 1, "ETH/USDC", 1, 300, 5, "bob")
HELLO = Hello(1, 1, "the network", "node-1", bytes(8), bytes(32), "10.0.0.1:7400", 1)

DECODERS = {
    "members": Decoder(
        member_frame,
        (MalformedFrame, ValueError),
        [
            raft_frame(Append(4, 1, 3, 1, (Entry(2, 3, 0, ENTRY), Entry(3, 4, 1, encode(CONFIGURATION))))),
            raft_frame(Vote(4, 1, 3, True), Heartbeat(4, 1, 7)),
            raft_frame(InstallSnapshot(4, SnapshotMeta(9, 3, CONFIGURATION, 1))),
            pack_frame(FrameKind.ANNOUNCE, b"", 1, 0, View(MEMBERS[0], 3, INCARNATION, MEMBERS, MEMBERS[1:]).to_wire()),
            pack_frame(FrameKind.PROPOSE, INCARNATION, 1, 2, [encode_proposal(TRACED)]),
            pack_frame(FrameKind.PROPOSED, INCARNATION, 1, 2, [[1, 2, 3], [2, "not_leader"]]),
            pack_frame(FrameKind.SNAPSHOT_CHUNK, INCARNATION, 1, 2, [9, 3, encode(CONFIGURATION), 1, 99], 0, b"chunk"),
            pack_frame(FrameKind.SNAPSHOT_PROGRESS, INCARNATION, 1, 2, 9, 5, None),
            pack_frame(FrameKind.LOG_END, INCARNATION, 1, 2, 3, 4),
            pack_frame(FrameKind.MEMBERS_WANTED, INCARNATION, 1, 2, ["a"], ["b"], 7),
        ],
    ),
    "records": Decoder(
        lambda data: list(messages.records(data)),
        (MalformedMessage,),
        [record(0, b"control") + record(1, b"frame"), record(7, bytes(100)), record(1, b"")],
    ),
    "handshake": Decoder(
        control_message,
        (MalformedMessage,),
        [
            messages.pack_control(ControlKind.HELLO, *HELLO),
            messages.pack_control(ControlKind.PROVE, b"last", [[1, b"group", bytes(32)]]),
            messages.pack_control(ControlKind.ACCEPT, [[1, b"group", bytes(32)]]),
            messages.pack_control(ControlKind.OPEN, [2, b"group", bytes(32)]),
            messages.pack_control(ControlKind.CLOSE, 2),
            messages.pack_control(ControlKind.ADDRESSES, [["node-2", "10.0.0.2:7400"], ["node-3", "[::1]:7400"]]),
            messages.pack_control(ControlKind.REFUSE, "busy", "too many"),
        ],
    ),
    "datums": Decoder(
        topic_frames.unpack_topic_frame,
        (MalformedTopicFrame,),
        [
            pack_topic_frame(TopicFrameKind.OFFER, 1, "Order"),
            pack_topic_frame(TopicFrameKind.SUBSCRIBE, 1, 2),
            pack_topic_frame(TopicFrameKind.MESSAGE, 1, 2, 3, CODEC.encode(ORDER)),
            pack_topic_frame(TopicFrameKind.END, 1, 2, "slow_consumer"),
        ],
    ),
    "topic message": Decoder(CODEC.decode, (ValueError,), [CODEC.encode(ORDER)]),
    "feeds": Decoder(
        feed_frames.unpack_feed_frame,
        (MalformedFeedFrame,),
        [
            pack_feed_frame(FeedFrameKind.SUBSCRIBED, INCARNATION, 4, 0),
            pack_feed_frame(FeedFrameKind.EVENTS, [[4, 1_000_000, [[0, PLACED], [1, PLACED]]]], False),
            pack_feed_frame(FeedFrameKind.BOOK, "ETH/USDC", [[300, 5, 1]], [[301, 5, 1]], 0),
            pack_feed_frame(FeedFrameKind.LEVELS, 4, 1_000_000, [["ETH/USDC", 1, 300, 5, 1]], {"ETH/USDC": 1}),
            pack_feed_frame(FeedFrameKind.MARK, 9),
            pack_feed_frame(FeedFrameKind.RESET, INCARNATION, 9),
        ],
    ),
    "requests": Decoder(
        order_frames.unpack_request,
        (MalformedRequest,),
        [
            order_frames.pack(RequestKind.OPEN, 1, 10_000, True),
            order_frames.pack(RequestKind.BATCH, 2, 3, 1, 1, 0, b"body", None),
            order_frames.pack(RequestKind.KEEP_ALIVE, 3, 3, 1),
            order_frames.pack(RequestKind.CLOSE, 4, 3),
            order_frames.pack(RequestKind.READ, 5, "alice", "DESK", 9, 1),
            order_frames.pack(RequestKind.FOR_TRADER, 0, "alice", 1234, [RequestKind.BATCH, 6, 3, 1, 1, 0, b"body"]),
            order_frames.pack(RequestKind.SEVERAL, 0, [[RequestKind.KEEP_ALL_ALIVE, 7, [[3, 1, 1234]]]]),
        ],
    ),
    "replies": Decoder(
        order_frames.unpack_replies,
        (ValueError,),
        [
            order_frames.pack(ReplyKind.OPENED, 1, 3, 10_000),
            order_frames.pack(ReplyKind.ANSWER, 2, 9, 0, [PLACED]),
            order_frames.pack(ReplyKind.REJECTED, 3, 2, 7),
            order_frames.pack(ReplyKind.UNAVAILABLE, 4, "not_leader"),
            order_frames.pack(ReplyKind.SEVERAL, 0, [[ReplyKind.DONE, 5], [ReplyKind.ANSWER, 6, 9, 1, [PLACED]]]),
        ],
    ),
    "json requests": Decoder(
        lambda data: order_stream_json.read_request(data.decode()),
        (order_frames.MalformedRequest, UnicodeDecodeError),
        [
            b'{"type":"open","request":1,"timeout_ms":5000,"cancel_on_close":true}',
            b'{"type":"batch","request":2,"session":3,"first":1,"acked":0,"commands":[{"op":"place","id":1,'
            b'"pair":"ETH/USDC","side":"bid","price":300,"quantity":5},{"op":"cancel","id":1}]}',
            b'{"type":"keep_alive","request":3,"session":3,"acked":1}',
            b'{"type":"close","request":4,"session":3}',
        ],
    ),
    "envelopes": Decoder(
        decode_entry,
        (MalformedEnvelope, UnknownFormat),
        [ENTRY, entry_of(JOINED, JOINED), entry_of(Proposal([Request(EntryType.TICK)], "", 3))],
    ),
    "proposals": Decoder(
        decode_proposal, (MalformedEnvelope, UnknownFormat), [*map(encode_proposal, (TRACED, JOINED))]
    ),
    "configurations": Decoder(
        decode, (ValueError,), [encode(CONFIGURATION), encode(Configuration(MEMBERS[:2], MEMBERS[:1], MEMBERS[2:]))]
    ),
}


@pytest.mark.parametrize("name", DECODERS)
def test_valid_input_is_decoded(name: str) -> None:
    decoder = DECODERS[name]
    for data in decoder.valid:
        assert decoder.read(data) is not None


@pytest.mark.parametrize("name", DECODERS)
def test_mutated_input_is_decoded_or_rejected(name: str) -> None:
    decoder = DECODERS[name]

    @settings(max_examples=100, deadline=None)
    @given(mutated(decoder.valid))
    def read(data: bytes) -> None:
        with suppress(decoder.errors):
            decoder.read(data)

    read()


@pytest.mark.parametrize("name", [name for name in DECODERS if name not in ("records", "json requests", "envelopes")])
def test_any_value_in_any_field_is_decoded_or_rejected(name: str) -> None:
    decoder = DECODERS[name]

    @settings(max_examples=80, deadline=None)
    @given(st.lists(st.integers(0, 14) | ANYTHING, max_size=9), st.sampled_from(decoder.valid), st.integers(0, 9))
    def read(values: list[Any], valid: bytes, kept: int) -> None:
        known = msgpack.unpackb(valid)
        known = list(known.values()) if isinstance(known, dict) else known
        with suppress(decoder.errors):
            decoder.read(msgpack.packb([*known[:kept], *values]))

    read()


@pytest.mark.parametrize("name", DECODERS)
def test_memory_use_is_linear_in_the_input_size(name: str) -> None:
    decoder = DECODERS[name]

    @settings(max_examples=20, deadline=None)
    @given(mutated(decoder.valid))
    def read(data: bytes) -> None:
        def read_or_none(data: bytes) -> Any:
            with suppress(decoder.errors):
                return decoder.read(data)
            return None

        with_memory_limit(read_or_none, data)

    read()
