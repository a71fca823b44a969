"""The tag=value encoding of FIX 4.4.

Text is Latin-1, so that each byte is one character. A *body* is an outbound message without the fields that its session
adds: it begins with MsgType, and each field ends with SOH.

The work for a message is linear in its length. The decoder never returns to input that it has discarded.
"""

from __future__ import annotations

import re
from calendar import monthrange, timegm
from collections.abc import Iterable
from functools import lru_cache

from orderbook.addons.fix.tags import Tag, prefixes

SOH = "\x01"
VERSION = "FIX.4.4"
MESSAGE_BYTES = 8 << 10

_START = "8=FIX"
_HEAD = re.compile(r"8=FIX[^\x01]{0,8}\x019=([0-9]{1,9})\x01")
_HEAD_BYTES = 26
_FIRST_TAGS = (Tag.BEGIN_STRING, Tag.BODY_LENGTH, Tag.MSG_TYPE)
_TRAILER = f"{SOH}{Tag.CHECK_SUM}="
_TRAILER_BYTES = len(f"{_TRAILER}000{SOH}")
# These pieces of an outbound message are formatted once, because each message needs them.
_BEGINNING = f"{Tag.BEGIN_STRING}={VERSION}{SOH}{Tag.BODY_LENGTH}="
[_TYPE] = prefixes(Tag.MSG_TYPE)
_NUMBER, _SENDER, _TIME, _TARGET = (
    SOH + each for each in prefixes(Tag.MSG_SEQ_NUM, Tag.SENDER_COMP_ID, Tag.SENDING_TIME, Tag.TARGET_COMP_ID)
)
_WITH_CHECKSUM = f"%b{Tag.CHECK_SUM}=%03d{SOH}".encode()
_TAG = re.compile(r"\x01(-?[0-9]{1,9})=")
_TIMESTAMP = re.compile(r"([0-9]{8})-([01][0-9]|2[0-3]):([0-5][0-9]):([0-5][0-9]|60)")
_FRACTION = re.compile(r"\.[0-9]+")
# The tag of each field of data, by the tag of its length. No other field may contain SOH: answers repeat their values.
_DATA_TAGS = {93: 89} | {tag: tag + 1 for tag in (90, 95, 212, *range(348, 366, 2), 445, 618, 621)}
_LENGTHS = frozenset(_DATA_TAGS)


class Garbled(Exception):
    """Bytes that are not a message. The decoder has discarded them."""


class TooLarge(Exception):
    """A message has more than ``MESSAGE_BYTES``. The decoder cannot continue."""


class Message:
    """An inbound message. ``text`` has all fields before CheckSum. ``number`` is -1 without a valid MsgSeqNum."""

    __slots__ = ("_first", "get", "number", "tags", "text", "type", "values")

    def __init__(self, text: str) -> None:
        """Raises Garbled unless the text consists of fields, and begins with the tags 8, 9 and 35."""
        parts = _TAG.split(SOH + text)
        tags, values = tuple(map(int, parts[1::2])), parts[2::2]
        if len(tags) != text.count(SOH) + 1 or not _LENGTHS.isdisjoint(tags):
            tags, values = _fields_with_data(SOH + text)
        if tags[:3] != _FIRST_TAGS:
            raise Garbled("the first tags must be 8, 9 and 35")
        self.text, self.tags, self.values, self.type = text, tags, values, values[2]
        self._first = dict(zip(reversed(tags), reversed(values), strict=True))
        self.get = self._first.get
        number = self._first.get(Tag.MSG_SEQ_NUM, "")
        self.number = int(number) if is_count(number) else -1

    def __getitem__(self, tag: int) -> str:
        return self._first[tag]

    def __contains__(self, tag: int) -> bool:
        return tag in self._first

    def all(self, tag: int) -> list[str]:
        """Return each value of a tag that is part of a repeating group."""
        return [value for each, value in zip(self.tags, self.values, strict=True) if each == tag]


def is_count(text: str) -> bool:
    """Return whether a text is a number of up to ten digits, without a sign."""
    return text.isdecimal() and len(text) <= 10


def _fields_with_data(text: str) -> tuple[tuple[int, ...], list[str]]:
    """Split fields one at a time. A field of data ends where the field before it says."""
    tags: list[int] = []
    values: list[str] = []
    end = 0
    while end < len(text):
        if (field := _TAG.match(text, end)) is None:
            raise Garbled("a field is not of the form tag=value")
        tag = int(field[1])
        is_data = bool(tags) and _DATA_TAGS.get(tags[-1]) == tag and is_count(values[-1])
        end = text.find(SOH, field.end() + (int(values[-1]) if is_data else 0))
        end = len(text) if end < 0 else end
        tags.append(tag)
        values.append(text[field.end() : end])
    return tuple(tags), values


class Decoder:
    """Finds the messages in a stream of bytes. They are the same wherever the stream is split."""

    def __init__(self) -> None:
        self._text = ""
        self._at = 0

    def __len__(self) -> int:
        return len(self._text) - self._at

    def feed(self, data: bytes) -> None:
        self._text = self._text[self._at :] + data.decode("latin-1")
        self._at = 0

    def next(self) -> Message | None:
        """Return the next message, or None if it is incomplete. Raises Garbled or TooLarge."""
        text, start = self._text, self._at
        head = _HEAD.match(text, start)
        if head is None:
            self._skip()
            return None
        end, limit = head.end() - 1 + int(head[1]), start + MESSAGE_BYTES
        # After a wrong BodyLength, the message extends to the next CheckSum.
        trailer = text.find(_TRAILER, end, limit - 4)
        if trailer < 0 and (end + _TRAILER_BYTES > limit or len(text) >= limit):
            raise TooLarge(f"a message may have at most {MESSAGE_BYTES} bytes")
        if trailer < 0 or trailer + _TRAILER_BYTES > len(text):
            return None
        fields = text[start:trailer]
        if trailer != end or not text.startswith(_trailer(fields), trailer):
            self._at = trailer + 1
            raise Garbled("BodyLength or CheckSum is wrong")
        self._at = trailer + _TRAILER_BYTES
        return Message(fields)

    def _skip(self) -> None:
        """Discard the input up to the next position at which a message may begin."""
        text, start = self._text, self._at
        if len(text) - start < _HEAD_BYTES:
            return
        found = text.find(_START, start + 1)
        self._at = found if found >= 0 else len(text) - len(_START) + 1
        raise Garbled("a message must begin with BeginString and BodyLength")


def _trailer(fields: str) -> str:
    return f"{_TRAILER}{sum((fields + SOH).encode('latin-1', 'replace')) & 255:03}\x01"


def compose(type: str, fields: Iterable[tuple[int, object]] = ()) -> str:
    """Return a body. Fields with the value None or "" are left out. Header fields must come first."""
    return f"{_TYPE}{type}\x01" + "".join([f"{tag}={value}\x01" for tag, value in fields if value not in (None, "")])


def encode(body: str, number: int, sender: str, target: str, time: str, header: str = "") -> bytes:
    """Return a whole message. ``header`` has further header fields. Characters outside of Latin-1 become "?"."""
    type, _, rest = body.partition(SOH)
    fields = f"{type}{_NUMBER}{number}{_SENDER}{sender}{_TIME}{time}{_TARGET}{target}\x01{header}{rest}"
    data = f"{_BEGINNING}{len(fields)}\x01{fields}".encode("latin-1", "replace")
    return _WITH_CHECKSUM % (data, sum(data) & 255)


def timestamp(ms: int) -> str:
    """Return milliseconds since 1970 as a UTCTimestamp."""
    return f"{_second_text(ms // 1000)}.{ms % 1000:03}"


@lru_cache(256)
def _second_text(seconds: int) -> str:
    days, seconds = divmod(seconds, 86_400)
    # Howard Hinnant's civil_from_days. Its years begin in March.
    era, day = divmod(days + 719_468, 146_097)
    year = (day - day // 1460 + day // 36_524 - day // 146_096) // 365
    day -= 365 * year + year // 4 - year // 100
    month = (5 * day + 2) // 153
    date = f"{era * 400 + year + (month >= 10):04}{(month + 2) % 12 + 1:02}{day - (153 * month + 2) // 5 + 1:02}"
    return f"{date}-{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"


def milliseconds(text: str) -> int | None:
    """Return a UTCTimestamp as milliseconds since 1970, or None if it is invalid. Further digits are cut off."""
    seconds, fraction = _seconds(text[:17]), text[17:]
    if seconds is None or (fraction and not _FRACTION.fullmatch(fraction)):
        return None
    return seconds * 1000 + int(fraction[1:4].ljust(3, "0"))


@lru_cache(256)
def _seconds(text: str) -> int | None:
    if (match := _TIMESTAMP.fullmatch(text)) is None:
        return None
    year, month, day = int(text[:4]), int(text[4:6]), int(text[6:8])
    if not (year and 1 <= month <= 12 and 1 <= day <= monthrange(year, month)[1]):
        return None
    return timegm((year, month, day, int(match[2]), int(match[3]), int(match[4])))
