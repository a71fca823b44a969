"""Read the commands of a batch into machine integers, without creating Python objects for them.

Each field of a command becomes one integer:

================  ==========================================================
value             field
================  ==========================================================
0 .. MAX_INTEGER  this integer
ABSENT            nil, or a field after the end of the command
NO, YES           a boolean
_TEXT - n         the n-th string in the reader's table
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
from librt.vecs import append, vec
from mypy_extensions import i64, mypyc_attr

from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import decode_commands
from orderbook.book.state.orders import TraderState
from orderbook.book.state.pairs import Pair

INVALID: Final = -1
ABSENT: Final = -2
NO: Final = -3
YES: Final = -4
_TEXT: Final = -5

_MAX_FIELDS: Final = 69  # more than any command has; further fields are dropped
_SCANNED_FIELDS: Final = 15  # longer commands have another format, and need ``decode``
_AMOUNT_DIGITS: Final = 19
_PADDING: Final = bytes(16)  # lets ``scan`` read whole words at the end of a body
_CACHED_TEXTS: Final = 4093  # a prime
_MAX_TABLE_BYTES: Final = 4 << 20  # a larger table of strings is cleared before the next batch
_TEXT_BYTES: Final = 500  # memory for a name and its trader, without the characters
IS_COMPILED: Final = not __file__.endswith(".py")  # otherwise ``scan`` is slower than ``decode``


@final
@mypyc_attr(acyclic=True)
class Name:
    """A string in a command. The names of pairs and traders repeat, so all commands share one object for each."""

    __slots__ = ("head", "is_valid_trader", "length", "pair", "tail", "text", "trader", "value")

    def __init__(self, text: str, value: i64) -> None:
        self.is_valid_trader: Final = 0 < len(text) <= c.MAX_TRADER
        self.text: Final = text
        self.trader: TraderState | None = None  # the last results of ``Book.trader_of`` and ``Book.pair_of``
        self.pair: Pair | None = None
        self.value: Final = value  # of a field with this string
        self.length: i64 = 0  # for ``scan``: the number of bytes, and the first and last eight of them
        self.head: i64 = 0
        self.tail: i64 = 0


@final
class CommandReader:
    """A cursor over the commands of a batch. Call ``load``, and then ``advance`` before each command."""

    __slots__ = ("_cache", "_names", "_names_by_text", "_start", "_table_bytes", "_values", "length")

    def __init__(self) -> None:
        self.length: i64 = 0  # number of fields of the current command; 0 unless it is an array
        self._start: i64 = 0  # position of its first field in ``_values``
        self._values = vec[i64]()  # for each command, its length and then its fields
        self._names: Final[list[Name]] = []
        self._names_by_text: Final[dict[str, Name]] = {}
        self._table_bytes: i64 = 0
        self._cache: Final = [Name("", INVALID)] * _CACHED_TEXTS

    def load(self, body: bytes, count: i64) -> None:
        """Read a body. Unless it is an array of ``count`` values, the batch consists of ``count`` empty commands."""
        if not (IS_COMPILED and self.scan(body, count)):
            self.decode(body, count)

    def is_plain(self, body: bytes, count: i64) -> bool:
        """Return True if a quick scan proves ``codec.holds_commands``. False proves nothing."""
        return IS_COMPILED and count < len(body) <= count * c.MAX_COMMAND_BYTES and self.scan(body, count)

    def advance(self) -> None:
        """Move to the next command."""
        end = self._start + self.length
        self.length = self._values[end]
        self._start = end + 1

    def skip(self, count: i64) -> None:
        """Make the fields after the first ``count`` the current command. It must have that many."""
        self._start += count
        self.length -= count

    def ends_at(self, position: i64) -> bool:
        """Return whether the last field of the current command has this position."""
        return self.length == position + 1

    def ends_between(self, first: i64, last: i64) -> bool:
        """Return whether the last field of the current command has a position from ``first`` to ``last``."""
        return first < self.length <= last + 1

    def field(self, position: i64) -> i64:
        """Return a field of the current command; see the table above."""
        if position >= self.length:
            return ABSENT
        at = self._start + position
        return self._values[at]

    def field_or(self, position: i64, default: i64) -> i64:
        """Return a field, or ``default`` if it is absent."""
        value = self.field(position)
        if value == ABSENT:
            return default
        return value

    def amount_or(self, position: i64, default: i64) -> i64:
        """Like ``field_or``, but also accept a string of digits up to MAX_AMOUNT."""
        text = self.text(position)
        if text is None:
            return self.field_or(position, default)
        if len(text) <= _AMOUNT_DIGITS and text.isascii() and text.isdigit() and int(text) <= c.MAX_AMOUNT:
            return int(text)
        return INVALID

    def name(self, position: i64) -> Name | None:
        """Return a field if it is a string."""
        value = self.field(position)
        return self._names[_TEXT - value] if value <= _TEXT else None

    def text(self, position: i64) -> str | None:
        name = self.name(position)
        return None if name is None else name.text

    def intern(self, text: str) -> Name:
        """Return the shared object for a string."""
        name = self._names_by_text.get(text)
        if name is None:
            name = self._names_by_text[text] = Name(text, _TEXT - len(self._names))
            self._names.append(name)
            self._table_bytes += _TEXT_BYTES + len(text)
        return name

    def next_ids(self, count: i64, operation: i64) -> vec[i64]:
        """Return the order ids of those of the next ``count`` commands that have this operation."""
        ids = vec[i64](capacity=count)
        values = self._values
        at = self._start + self.length
        for _command in range(count):  # mypyc would create an object for "_"
            if values[at] >= 2 and values[at + 1] == operation:
                ids = append(ids, values[at + 2])
            at += 1 + values[at]
        return ids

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
                    values.append(self.intern(field).value)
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
        if len(self._values) < count * (1 + _SCANNED_FIELDS):
            self._values = vec[i64]([0] * (count * (1 + _SCANNED_FIELDS)))
        try:
            return self._scan_commands(data, at, end, count)
        except UnicodeDecodeError:
            return False

    def _scan_commands(self, data: bytes, at: i64, end: i64, count: i64) -> bool:
        values = self._values
        slot: i64 = 0
        for _command in range(count):
            length = i64(data[at]) - c.FIXARRAY
            if length < 0 or length > _SCANNED_FIELDS:
                return False
            values[slot] = length
            slot += 1
            at += 1
            last = slot + length
            while slot < last:
                value, size = self._scan_field(data, at, end)
                at += size
                if value == INVALID or at > end:
                    return False
                values[slot] = value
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
        """Read a string. A cache finds those of up to 16 bytes without decoding them."""
        if at + length > end:
            return INVALID
        if length == 0 or length > 16:
            return self.intern(data[at : at + length].decode()).value
        head = read_i64_be(data, at)
        tail: i64 = 0
        if length <= 8:
            head >>= 64 - 8 * length
        else:
            tail = read_i64_be(data, at + length - 8)
        slot = (head ^ tail) % _CACHED_TEXTS
        cached = self._cache[slot]
        if cached.head != head or cached.tail != tail or cached.length != length:
            cached = self.intern(data[at : at + length].decode())
            cached.length, cached.head, cached.tail = length, head, tail
            self._cache[slot] = cached
        return cached.value

    def _reset(self) -> None:
        self._start = self.length = 0
        if self._table_bytes > _MAX_TABLE_BYTES:
            self._table_bytes = 0
            self._names.clear()
            self._names_by_text.clear()
            self._cache[:] = [Name("", INVALID)] * _CACHED_TEXTS
