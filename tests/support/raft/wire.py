"""Messages of Raft as plain values, and their way through a frame between members."""

from __future__ import annotations

from typing import Any

import msgpack
import msgspec

from raftgroup.groups.frames import FrameKind, RaftFrame, pack_frame, unpack_frame
from raftgroup.raft import Message


def to_wire(message: Message) -> tuple[Any, ...]:
    """Return the tag and the fields, as another library decodes them."""
    return tuple(msgpack.unpackb(msgspec.msgpack.encode(message), use_list=False))


def from_wire(value: Any) -> Message:
    """Return what a member decodes if it receives ``value`` as a message. Raises ValueError."""
    frame = unpack_frame(pack_frame(FrameKind.RAFT, b"", 1, 2, 0, 1, None, [value], 0, 0))
    assert isinstance(frame, RaftFrame)
    return frame.messages[0]
