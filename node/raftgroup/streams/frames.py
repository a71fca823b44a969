"""The protocol of topics between members, and the encoding of their messages.

A frame is a msgpack array ``[kind, ...]``:

===========  ========================================  =============================================================
kind         fields                                    meaning
===========  ========================================  =============================================================
OFFER        producer, topic                           the sender has a producer of this topic
WITHDRAW     producer                                  the producer was closed
SUBSCRIBE    producer, consumer                        send the messages of your producer to my consumer
SUBSCRIBED   producer, consumer                        the answer; all messages after it are sent
UNSUBSCRIBE  producer, consumer, reason                send no more messages to my consumer
MESSAGE      producer, consumer, sequence, message     the sequence of a producer increases by one; a missing one is
                                                       a lost message
END          producer, consumer, reason                my producer sends no more messages to your consumer
===========  ========================================  =============================================================

Each member numbers its producers and consumers, and never reuses a number, not even after a restart.

Compatibility: a later version may append fields and add kinds. Receivers ignore both.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Any, TypeVar

import msgpack

from raftgroup.codec import Codec
from raftgroup.packing import shown

MAX_MESSAGE_BYTES = 1 << 20
MAX_NAME_BYTES = 256
_MAX_NUMBER = (1 << 63) - 1

T = TypeVar("T")


class TopicFrameKind(IntEnum):
    """The kinds of frames. A number is never reused."""

    OFFER = 1
    WITHDRAW = 2
    SUBSCRIBE = 3
    UNSUBSCRIBE = 4
    MESSAGE = 5
    END = 6
    SUBSCRIBED = 7


FIELDS: dict[int, tuple[type, ...]] = {
    TopicFrameKind.OFFER: (int, str),
    TopicFrameKind.WITHDRAW: (int,),
    TopicFrameKind.SUBSCRIBE: (int, int),
    TopicFrameKind.UNSUBSCRIBE: (int, int, str),
    TopicFrameKind.MESSAGE: (int, int, int, bytes),
    TopicFrameKind.END: (int, int, str),
    TopicFrameKind.SUBSCRIBED: (int, int),
}
_EXPECTED = {int: "an integer from 0 to 2^63-1", str: f"a string of at most {MAX_NAME_BYTES} bytes", bytes: "bytes"}


class MalformedTopicFrame(ValueError):
    """A frame is invalid. The message names the field and the allowed values."""


def pack_topic_frame(kind: TopicFrameKind, *fields: Any) -> bytes:
    packed: bytes = msgpack.packb((int(kind), *fields))
    return packed


def unpack_topic_frame(data: bytes) -> list[Any] | None:
    """Decode and check a frame. Return ``[kind, ...]`` without appended fields, or None for a kind of a later version.

    Raises MalformedTopicFrame.
    """
    try:
        values = msgpack.unpackb(data)
    except Exception as error:
        raise MalformedTopicFrame(f"not msgpack: {error}") from error
    if type(values) is not list or not values or type(values[0]) is not int:
        raise MalformedTopicFrame("a frame must be an array [kind, ...]")
    types = FIELDS.get(values[0])
    if types is None:
        return None
    name, fields = TopicFrameKind(values[0]).name, values[1 : 1 + len(types)]
    if len(fields) < len(types):
        raise MalformedTopicFrame(f"{name} must have {len(types)} fields, not {len(fields)}")
    for position, allowed in enumerate(types):
        if not _is_valid(fields[position], allowed):
            found = shown(fields[position])
            raise MalformedTopicFrame(f"field {position} of {name} must be {_EXPECTED[allowed]}, not {found}")
    return [values[0], *fields]


def _is_valid(value: Any, allowed: type) -> bool:
    if allowed is int:
        return type(value) is int and 0 <= value <= _MAX_NUMBER
    if allowed is str:
        return type(value) is str and len(value.encode()) <= MAX_NAME_BYTES
    return type(value) is allowed


class MessageCodec(Codec[T]):
    """Encodes the messages of one type, and limits their size."""

    def __init__(self, message_type: type[T]) -> None:
        self.name: str = getattr(message_type, "__qualname__", None) or str(message_type)
        super().__init__(message_type, self.name)

    def encode(self, value: T) -> bytes:
        """Raises TypeError for a message or field of another type, and ValueError if the message is too large."""
        packed = super().encode(value)
        if len(packed) > MAX_MESSAGE_BYTES:
            raise ValueError(f"a message can have at most {MAX_MESSAGE_BYTES} bytes, not {len(packed)}")
        return packed
