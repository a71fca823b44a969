"""The records in a segment.

A record starts at a multiple of 8 and contains, in little-endian order:

    offset  bytes  field
         0      4  CRC-32 of (segment number, offset of the record) and everything from offset 4 to the payload's end
         4      4  CRC of the previous record; in the first one, that of the previous segment
         8      4  length of the payload
        12      1  type
        13      1  kind of an entry
        14      2  zero
        16      8  index of an entry; offset in a mark
        24      8  term of an entry; signature of a mark
        32         payload, then zeros up to a multiple of 8

The CRC includes the position of the record and the CRC of the previous one. A record is therefore valid only in its
position, data left from another file is never accepted, and a loss in the middle breaks the chain. Because the previous
CRC is also stored, each record can be checked alone, so valid records are found after a damaged one.

    type        payload
    HEADER      the fields of ``segment.Header``; the first record of a segment
    MARK        none. Each write starts with one. Everything before its offset was durable when the write started
    HARD_STATE  term, vote and commit index as unsigned 64-bit numbers
    ENTRY       the entry's payload. An index at or before the last one replaces the entries from there on

A valid mark after a damaged record proves that confirmed data was lost. Without a mark, the damaged record belongs to
the last write, which was never acknowledged (docs/design/reliability.md describes the cases that can't be
distinguished).
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from struct import Struct
from typing import TypeAlias
from zlib import crc32

from raftgroup.storage.types import Entries, EntryTuple, HardStateTuple

HEAD_BYTES = 32
_HEAD = Struct("<IIIBBHQQ")
_AFTER_CRC = Struct("<IIBBHQQ")
_CRC = Struct("<I")
_UINT64 = Struct("<Q")
_HARD_STATE = Struct("<QQQ")
MARK_SIGNATURE = int.from_bytes(b"RFGMARK\x01", "little")
_MARK_BYTES = _UINT64.pack(MARK_SIGNATURE)
_MARK_FIELD = 24
_PADDING = [bytes(count) for count in range(8)]


class RecordType(IntEnum):
    HEADER = 1
    MARK = 2
    HARD_STATE = 3
    ENTRY = 4


_HEADER, _MARK, _HARD, _ENTRY = (int(each) for each in RecordType)

Record: TypeAlias = tuple[int, int, int, int, bytes, int, int]
"""(type, kind, index, term, payload, end, crc). The next record starts at ``end`` and contains ``crc``."""


def record_size(payload_length: int) -> int:
    return HEAD_BYTES + payload_length + (-payload_length & 7)


MARK_SIZE = record_size(0)
HARD_STATE_SIZE = record_size(_HARD_STATE.size)


def entries_size(entries: Entries) -> int:
    return sum([HEAD_BYTES + len(entry[3]) + (-len(entry[3]) & 7) for entry in entries])


class Encoder:
    """Encode consecutive records of a segment. ``take`` returns their bytes."""

    __slots__ = ("_parts", "_seed", "crc", "offset")

    def __init__(self, segment: int, offset: int, crc: int) -> None:
        self.offset = offset
        self.crc = crc
        self._seed = crc32(_UINT64.pack(segment))
        self._parts: list[bytes] = []

    def _add(self, type_: int, kind: int, index: int, term: int, payload: bytes) -> None:
        length = len(payload)
        head = _AFTER_CRC.pack(self.crc, length, type_, kind, 0, index, term)
        self.crc = crc32(payload, crc32(head, crc32(_UINT64.pack(self.offset), self._seed)))
        padding = -length & 7
        self._parts += (_CRC.pack(self.crc), head, payload, _PADDING[padding])
        self.offset += HEAD_BYTES + length + padding

    def header(self, payload: bytes) -> None:
        self._add(_HEADER, 0, 0, 0, payload)

    def mark(self, durable: int) -> None:
        self._add(_MARK, 0, durable, MARK_SIGNATURE, b"")

    def hard_state(self, state: HardStateTuple) -> None:
        self._add(_HARD, 0, 0, 0, _HARD_STATE.pack(*state))

    def entry(self, entry: EntryTuple) -> None:
        index, term, kind, payload = entry
        self._add(_ENTRY, kind, index, term, payload)

    def take(self) -> bytes:
        data = b"".join(self._parts)
        self._parts = []
        return data


def decode_hard_state(payload: bytes) -> HardStateTuple:
    term, vote, commit = _HARD_STATE.unpack(payload)
    return term, vote, commit


def read_records(data: bytes, segment: int, offset: int, crc: int) -> Iterator[Record]:
    """Yield the valid records from ``offset`` on, up to the first invalid one."""
    view = memoryview(data)
    total = len(data)
    last = total - HEAD_BYTES
    seed = crc32(_UINT64.pack(segment))
    unpack, pack = _HEAD.unpack_from, _UINT64.pack
    while offset <= last:
        stored, previous, length, type_, kind, _, index, term = unpack(data, offset)
        body = offset + HEAD_BYTES
        end = body + length
        if previous != crc or end > total or crc32(view[offset + 4 : end], crc32(pack(offset), seed)) != stored:
            return
        crc = stored
        offset = end + (-end & 7)
        yield type_, kind, index, term, data[body:end], offset, crc


def last_mark(data: bytes, segment: int, start: int) -> int | None:
    """Return the offset in the last valid mark at or after ``start``, even if the records around it are damaged."""
    seed = crc32(_UINT64.pack(segment))
    position = len(data)
    while (position := data.rfind(_MARK_BYTES, start, position + len(_MARK_BYTES) - 1)) >= 0:
        offset = position - _MARK_FIELD
        if offset >= start and not offset & 7:
            stored, _, length, type_, _, _, durable, _ = _HEAD.unpack_from(data, offset)
            body = memoryview(data)[offset + 4 : offset + HEAD_BYTES]
            if type_ == _MARK and not length and crc32(body, crc32(_UINT64.pack(offset), seed)) == stored:
                return int(durable)
    return None
