"""Decode msgpack in the same way on every node.

All nodes must decode the bytes of the log and of snapshots to equal values, or reject them, for as long as the bytes
are stored. ``unpack`` therefore sets every option and relies on no default of the msgpack library. Some behaviour has
no option, for example the maximum depth of arrays. ``check_decoder`` compares it with ``VECTORS`` before a node opens
its directory.

Accepted values are nil, booleans, 64-bit integers, floats, strings of valid UTF-8, byte strings, arrays up to 1,024
levels deep, and maps with strings or byte strings as keys (the last of equal keys counts). Timestamps are decoded as
``msgpack.Timestamp``, which no format of this project accepts. Other extension types are rejected.
"""

from __future__ import annotations

import re
from abc import ABCMeta
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from io import BytesIO
from itertools import islice
from reprlib import Repr
from typing import Annotated, Any, Final, NoReturn, overload

import msgpack
import msgspec
from msgspec.inspect import CollectionType, NamedTupleType, StructType, UnionType, type_info

MAX_DEPTH: Final = 1024  # levels of nested arrays and maps
_REFUSED: Final = "refused"
_SHORT: Final = Repr()
_SHORT.maxlevel, _SHORT.maxstring, _SHORT.maxother = 3, 80, 80
_type_info: Final = cache(type_info)  # takes milliseconds

Number = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
_CHUNK_BYTES = 64 << 10


class DecoderDiffers(Exception):
    """The installed msgpack decodes some bytes differently than the group. The node must not join."""


def _no_extension(code: int, data: bytes) -> NoReturn:
    raise ValueError(f"extension type {code} is not allowed")


def unpack(data: bytes, *, arrays: type[list[Any]] | type[tuple[Any, ...]] = list) -> Any:
    """Decode the single value in ``data``, with arrays as lists or tuples.

    Invalid data raises ValueError or another exception.
    """
    return msgpack.unpackb(
        data,
        raw=False,
        use_list=arrays is list,
        timestamp=0,
        strict_map_key=True,
        unicode_errors="strict",
        object_hook=None,
        object_pairs_hook=None,
        list_hook=None,
        ext_hook=_no_extension,
    )


class _AbstractStructMeta(msgspec.StructMeta, ABCMeta):
    """Lets a struct, which is created without running Python code, inherit from an abstract class."""


class PackedEvents(msgspec.Struct, Sequence[tuple[Any, ...]], metaclass=_AbstractStructMeta, gc=False):  # noqa: PLW1641
    """Events that stay encoded until they are read. A state machine may return them instead of a list.

    ``data`` contains ``length`` msgpack arrays; in a filtered answer, nil replaces the hidden ones. The first
    ``unrequested`` events have the offset -1. A slice decodes only its events. Every other access except ``len``
    decodes all of them, so make a list to read them more than once.
    """

    data: bytes
    length: int
    unrequested: int

    def packed(self) -> bytes:
        """Return the events as one msgpack array."""
        return b"\xdd" + self.length.to_bytes(4) + self.data

    def __len__(self) -> int:
        return self.length

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        return iter(msgpack.unpackb(self.packed(), use_list=False))

    @overload
    def __getitem__(self, index: int) -> tuple[Any, ...]: ...
    @overload
    def __getitem__(self, index: slice) -> list[tuple[Any, ...]]: ...
    def __getitem__(self, index: int | slice) -> Any:
        if isinstance(index, int) or index.step is not None:
            return list(self)[index]
        start, stop, _ = index.indices(self.length)
        if stop - start == self.length:
            return list(self)
        unpacker = msgpack.Unpacker(BytesIO(self.data), use_list=False)
        for _ in range(start):
            unpacker.skip()
        return list(islice(unpacker, max(stop - start, 0)))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, list | PackedEvents) and list(self) == list(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __repr__(self) -> str:
        return f"PackedEvents({list(self)})"


def in_chunks(kind: bytes, rows: Iterable[tuple[list[Any], int]]) -> Iterator[bytes]:
    """Pack rows, given with their approximate sizes, into chunks of about _CHUNK_BYTES or one row."""
    chunk: list[list[Any]] = []
    total = 0
    for row, size in rows:
        if chunk and total + size > _CHUNK_BYTES:
            yield kind + msgpack.packb(chunk)
            chunk, total = [], 0
        chunk.append(row)
        total += size
    if chunk:
        yield kind + msgpack.packb(chunk)


def shown(value: Any) -> str:
    """Return a short representation for error messages. Unlike ``repr``, it works for deeply nested values."""
    return _SHORT.repr(value)


def with_field_names(error: msgspec.ValidationError, value: Any, expected: Any) -> str:
    """Return the message of an error, with names such as ``Append.entries.term`` instead of positions in arrays.

    ``value`` is what msgspec has rejected, decoded without types. ``expected`` is a union of tagged structs.
    """
    problem, _, path = str(error).partition(" - at ")
    positions = [int(position) for position in re.findall(r"\d+", path)]
    part, names = _type_info(expected), []
    while type(value) is list and value:
        if isinstance(part, UnionType):
            part = next((each for each in part.types if isinstance(each, StructType) and each.tag == value[0]), part)
        if isinstance(part, StructType):
            names.append(part.cls.__name__)
        if not positions:
            break
        position = positions.pop(0)
        value = value[position]
        if isinstance(part, CollectionType):
            part = part.item_type
        elif isinstance(part, NamedTupleType) or (isinstance(part, StructType) and position):
            field = part.fields[position - 1 if isinstance(part, StructType) else position]  # the tag comes first
            names.append(field.name)
            part = field.type
        else:
            break
    return f"{'.'.join(names)}: {problem}" if names else problem


def check_decoder() -> None:
    """Raise DecoderDiffers if the installed msgpack decodes one of ``VECTORS`` differently."""
    for data, expected in VECTORS:
        found = _outcome(data)
        if found != expected:
            shown = data.hex() if len(data) <= 40 else f"{data[:20].hex()}... ({len(data)} bytes)"
            raise DecoderDiffers(
                f"msgpack {'.'.join(map(str, msgpack.version))} ({msgpack.Unpacker.__module__}) decodes {shown} as "
                f"{found:.80}; expected {expected:.80}. Install a supported version with its compiled extension"
            )


def _outcome(data: bytes) -> str:
    """Return the result of decoding as text, in which values of different types are never equal."""
    try:
        value = unpack(data, arrays=tuple)
    except MemoryError:
        raise
    except Exception:  # noqa: BLE001 - any error means that the bytes are rejected
        return _REFUSED
    return _in_words(value)


def _in_words(value: Any) -> str:
    depth = 0
    while type(value) is tuple and len(value) == 1:
        depth, value = depth + 1, value[0]
    return f"{depth} deep: {value!r}" if depth > 1 else repr((value,)) if depth else repr(value)


VECTORS: Final[tuple[tuple[bytes, str], ...]] = (
    # integers of every width, also where a shorter one would be enough
    (b"\x00", "0"),
    (b"\xcc\x01", "1"),
    (b"\xcd\x00\x01", "1"),
    (b"\xce\x00\x00\x00\x01", "1"),
    (b"\xcf" + b"\xff" * 8, "18446744073709551615"),
    (b"\xff", "-1"),
    (b"\xd0\x80", "-128"),
    (b"\xd3\x80" + bytes(7), "-9223372036854775808"),
    # floats are not converted to integers
    (b"\xca\x3f\x80\x00\x00", "1.0"),
    (b"\xcb\x3f\xf0" + bytes(6), "1.0"),
    (b"\xcb\x80" + bytes(7), "-0.0"),
    (b"\xcb\x7f\xf0" + bytes(6), "inf"),
    (b"\xcb\x7f\xf8" + bytes(6), "nan"),
    (b"\xc0", "None"),
    (b"\xc2", "False"),
    (b"\xc3", "True"),
    (b"\xc1", _REFUSED),
    # strings are valid UTF-8 without surrogates; byte strings stay byte strings
    (b"\xa0", "''"),
    (b"\xd9\x01a", "'a'"),
    (b"\xa2\xc3\xa9", "'\u00e9'"),
    (b"\xa1\x00", "'\\x00'"),
    (b"\xa1\xff", _REFUSED),
    (b"\xa2\xc0\x80", _REFUSED),
    (b"\xa3\xed\xa0\x80", _REFUSED),
    (b"\xa4\xf4\x90\x80\x80", _REFUSED),
    (b"\xc4\x01\xff", "b'\\xff'"),
    # arrays, and their maximum depth
    (b"\x90", "()"),
    (b"\x92\x01\x90", "(1, ())"),
    (b"\xdc\x00\x01\x01", "(1,)"),
    (b"\xdd\xff\xff\xff\xff", _REFUSED),
    (b"\x91" * MAX_DEPTH + b"\x01", f"{MAX_DEPTH} deep: 1"),
    (b"\x91" * (MAX_DEPTH + 1) + b"\x01", _REFUSED),
    (b"\x81\xa1a" * (MAX_DEPTH + 1) + b"\x01", _REFUSED),
    # maps have strings or byte strings as keys; the last of equal keys counts
    (b"\x80", "{}"),
    (b"\x82\xa1a\x01\xa1a\x02", "{'a': 2}"),
    (b"\x82\xa1b\x01\xa1a\x02", "{'b': 1, 'a': 2}"),
    (b"\x82\xa1a\x01\xc4\x01a\x02", "{'a': 1, b'a': 2}"),
    (b"\x81\x01\x02", _REFUSED),
    (b"\x81\xc0\x02", _REFUSED),
    (b"\x81\xc3\x02", _REFUSED),
    (b"\x81\x91\x01\x02", _REFUSED),
    # extension types; the library supports timestamps
    (b"\xd4\x01a", _REFUSED),
    (b"\xc7\x00\x05", _REFUSED),
    (b"\xd6\xff\x00\x00\x00\x01", "Timestamp(seconds=1, nanoseconds=0)"),
    (b"\xd4\xff\x00", _REFUSED),
    (b"\xd7\xff\xff\xff\xff\xff\x00\x00\x00\x00", _REFUSED),
    # incomplete values, and additional bytes after a value
    (b"", _REFUSED),
    (b"\x91", _REFUSED),
    (b"\xa2a", _REFUSED),
    (b"\xdb\xff\xff\xff\xffa", _REFUSED),
    (b"\x90\x90", _REFUSED),
    (b"\x01\xc1", _REFUSED),
)


def concatenated(parts: list[Sequence[tuple[Any, ...]]], count: int) -> Sequence[tuple[Any, ...]]:
    """Return the ``count`` events of all parts as one sequence. Packed events stay packed."""
    if len(parts) == 1:
        return parts[0]
    packed = [part.data for part in parts if type(part) is PackedEvents]
    if count and len(packed) == len(parts):
        return PackedEvents(b"".join(packed), count, 0)
    return [event for part in parts for event in part]
