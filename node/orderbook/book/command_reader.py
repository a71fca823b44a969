"""Read the commands of a batch into machine integers, without creating Python objects for them.

Each field of a command becomes one integer:

================  ==========================================================
value             field
================  ==========================================================
0 .. MAX_INTEGER  this integer
ABSENT            nil, or a field after the end of the command
NO, YES           a boolean
_TEXT - n         the n-th string of the batch
INVALID           anything else, such as a float or an integer out of range
================  ==========================================================

All but integers are negative, so a check of the range also checks the type.

``decode`` uses the msgpack library, and defines what any bytes mean. ``scan`` is a faster way to the same result for
the formats that clients normally send. It never rejects a body: it leaves everything unusual to ``decode``. Both read
the whole body before the first command runs, because a malformed body must change nothing.
"""

from __future__ import annotations

from typing import Final, final

from librt.strings import read_i64_be
from librt.vecs import vec
from mypy_extensions import i64, mypyc_attr

from orderbook.book import constants as c
from orderbook.book._compiled import FORM
from orderbook.book.codec import decode_commands

INVALID: Final = -1
ABSENT: Final = -2
NO: Final = -3
YES: Final = -4
_TEXT: Final = -5

_MAX_FIELDS: Final = 15  # more than any command has; further fields are dropped
_PADDING: Final = bytes(16)  # lets ``scan`` read whole words at the end of a body
_CACHED_TEXTS: Final = 4096  # a power of two
_SCAN_IS_FASTER: Final = FORM == "compiled"


@final
@mypyc_attr(acyclic=True)
class _CachedText:
    """A decoded string of up to 16 bytes. ``head`` and ``tail`` are its first and last eight bytes."""

    __slots__ = ("head", "length", "tail", "text")

    def __init__(self, length: i64, head: i64, tail: i64, text: str) -> None:
        self.length = length
        self.head = head
        self.tail = tail
        self.text = text


@final
class CommandReader:
    """A cursor over the commands of a batch. Call ``load``, and then ``advance`` before each command."""

    __slots__ = ("_cache", "_start", "_texts", "_values", "length")

    def __init__(self) -> None:
        self.length: i64 = 0  # number of fields of the current command; 0 unless it is an array
        self._start: i64 = 0  # position of its first field in ``_values``
        self._values = vec[i64]()  # for each command, its length and then its fields
        self._texts: Final[list[str]] = []
        self._cache: Final = [_CachedText(0, 0, 0, "")] * _CACHED_TEXTS

    def load(self, body: bytes, count: i64) -> None:
        """Read a body. Unless it is an array of ``count`` values, the batch consists of ``count`` empty commands."""
        if not (_SCAN_IS_FASTER and self.scan(body, count)):
            self.decode(body, count)

    def is_plain(self, body: bytes, count: i64) -> bool:
        """Return True if a quick scan proves ``codec.holds_commands``. False proves nothing."""
        return _SCAN_IS_FASTER and count < len(body) <= count * c.MAX_COMMAND_BYTES and self.scan(body, count)

    def advance(self) -> None:
        """Move to the next command."""
        end = self._start + self.length
        self.length = self._values[end]
        self._start = end + 1

    def field(self, position: i64) -> i64:
        """Return a field of the current command; see the table above."""
        if position >= self.length:
            return ABSENT
        return self._values[self._start + position]

    def field_or(self, position: i64, default: i64) -> i64:
        """Return a field, or ``default`` if it is absent."""
        value = self.field(position)
        return default if value == ABSENT else value

    def text(self, position: i64) -> str | None:
        """Return a field if it is a string."""
        value = self.field(position)
        return self._texts[_TEXT - value] if value <= _TEXT else None

    def decode(self, body: bytes, count: i64) -> None:
        """Read any body with the msgpack library."""
        self._reset()
        commands = decode_commands(body)
        if commands is None or len(commands) != count:
            commands = ((),) * count
        values: list[i64] = []
        for command in commands:
            fields = command[:_MAX_FIELDS] if type(command) is tuple else ()
            values.append(len(fields))
            for field in fields:
                if type(field) is int and 0 <= field <= c.MAX_INTEGER:
                    values.append(field)
                elif type(field) is str:
                    values.append(self._add_text(field))
                elif field is None:
                    values.append(ABSENT)
                else:
                    values.append(YES if field is True else NO if field is False else INVALID)
        self._values = vec[i64](values)

    def scan(self, body: bytes, count: i64) -> bool:
        """Read a body directly from its bytes. Return False if it needs ``decode``."""
        self._reset()
        data = body + _PADDING
        end: i64 = len(body)
        at: i64 = 1
        if data[0] == c.ARRAY_16 and data[1] * 256 + data[2] == count:
            at = 3
        elif count > 15 or data[0] != c.FIXARRAY + count:
            return False
        if len(self._values) < count * (1 + _MAX_FIELDS):
            self._values = vec[i64]([0] * (count * (1 + _MAX_FIELDS)))
        try:
            return self._scan_commands(data, at, end, count)
        except UnicodeDecodeError:
            return False

    def _scan_commands(self, data: bytes, at: i64, end: i64, count: i64) -> bool:
        slot: i64 = 0
        for _ in range(count):
            length = i64(data[at]) - c.FIXARRAY
            if length < 0 or length > 15:
                return False
            self._values[slot] = length
            slot += 1
            at += 1
            last = slot + length
            while slot < last:
                value, size = self._scan_field(data, at, end)
                at += size
                if value == INVALID or at > end:
                    return False
                self._values[slot] = value
                slot += 1
        return at == end

    def _scan_field(self, data: bytes, at: i64, end: i64) -> tuple[i64, i64]:
        """Return the value of a field and its size in bytes. The value is INVALID for unsupported formats."""
        first = i64(data[at])
        if first <= c.MAX_FIXINT:
            return first, 1
        if c.FIXSTR <= first < c.FIXSTR + 32:
            length = first - c.FIXSTR
            return self._scan_text(data, at + 1, length, end), 1 + length
        if first == c.NIL:
            return ABSENT, 1
        word = read_i64_be(data, at + 1)
        if first == c.UINT_32:
            return (word >> 32) & 0xFFFFFFFF, 5
        if first == c.UINT_16:
            return (word >> 48) & 0xFFFF, 3
        if first == c.UINT_8:
            return (word >> 56) & 0xFF, 2
        if first == c.UINT_64 and 0 <= word <= c.MAX_INTEGER:
            return word, 9
        if first == c.STR_8:
            length = (word >> 56) & 0xFF
            return self._scan_text(data, at + 2, length, end), 2 + length
        if first == c.TRUE:
            return YES, 1
        if first == c.FALSE:
            return NO, 1
        return INVALID, 1

    def _scan_text(self, data: bytes, at: i64, length: i64, end: i64) -> i64:
        """Read a string. The names of pairs and traders repeat, so short strings are cached."""
        if at + length > end:
            return INVALID
        if length == 0 or length > 16:
            return self._add_text(data[at : at + length].decode())
        head = read_i64_be(data, at)
        tail: i64 = 0
        if length <= 8:
            head >>= 64 - 8 * length
        else:
            tail = read_i64_be(data, at + length - 8)
        slot = ((head ^ tail) % 2147483647 * 1327217885 >> 19) & (_CACHED_TEXTS - 1)  # multiplicative hashing
        cached = self._cache[slot]
        if cached.head != head or cached.tail != tail or cached.length != length:
            cached = _CachedText(length, head, tail, data[at : at + length].decode())
            self._cache[slot] = cached
        return self._add_text(cached.text)

    def _add_text(self, text: str) -> i64:
        number: i64 = len(self._texts)
        self._texts.append(text)
        return _TEXT - number

    def _reset(self) -> None:
        self._start = self.length = 0
        self._texts.clear()
