"""Segments: the files of the log, numbered from 1 without a gap.

    offset  bytes  field
         0      8  signature
         8      4  format version
        12      4  zero
        16         the HEADER record, a MARK of 0, further records (``records``), then zeros

The header contains everything that is needed to start the log there, so that earlier segments can be removed: identity,
hard state, the last entry before this segment, and the size of the previous segment. The first CRC continues the chain
of the previous segment. If the segment follows an installed snapshot, ``base`` is the snapshot's position and
``restarts_log`` is set: earlier segments are invalid.

A segment is allocated in advance: it is filled with zeros, and its directory entry is synced. Its first write contains
the header and the first records. A segment with only zeros hasn't been used yet. Any other content proves that the
previous segment was durable as a whole.
"""

from __future__ import annotations

from dataclasses import dataclass
from struct import Struct
from typing import Any, NamedTuple

import msgpack

from raftgroup.storage.errors import LogCorrupt, UnknownFormat
from raftgroup.storage.filesystem import File, FileSystem
from raftgroup.storage.records import Encoder, RecordType, read_records
from raftgroup.storage.types import HardStateTuple, Identity, Position

FORMAT_VERSION = 1
SUFFIX = ".segment"
_SIGNATURE = b"RFGLOG\r\n"
_PROLOGUE = Struct("<8sII")
PROLOGUE_BYTES = _PROLOGUE.size


class Header(NamedTuple):
    identity: Identity
    hard_state: HardStateTuple
    base: Position
    restarts_log: bool
    previous_end: int  # end of the last record in the previous segment, or 0


@dataclass(slots=True)
class ActiveSegment:
    """The segment to which records are appended."""

    sequence: int
    file: File
    offset: int  # position of the next record; everything before it is durable
    crc: int
    size: int  # allocated bytes


class SegmentInfo(NamedTuple):
    """A segment in the directory."""

    sequence: int
    base_index: int
    size: int


def segment_name(sequence: int) -> str:
    return f"{sequence:016d}{SUFFIX}"


def segment_sequence(name: str) -> int | None:
    number = name.removesuffix(SUFFIX)
    return int(number) if name.endswith(SUFFIX) and number.isdecimal() else None


def begin_segment(sequence: int, header: Header, previous_crc: int) -> tuple[bytes, Encoder]:
    """Return the first bytes of a segment, and an encoder for the records after them."""
    encoder = Encoder(sequence, PROLOGUE_BYTES, previous_crc)
    encoder.header(msgpack.packb(header, use_bin_type=True))
    encoder.mark(0)
    return _PROLOGUE.pack(_SIGNATURE, FORMAT_VERSION, 0), encoder


def read_header(data: bytes, sequence: int, path: str) -> tuple[Header, int, int, int] | None:
    """Return (header, CRC of the previous segment, end, CRC), or None if the header is incomplete."""
    if len(data) < PROLOGUE_BYTES:
        return None
    signature, version, _ = _PROLOGUE.unpack_from(data)
    if signature != _SIGNATURE:
        return None
    if version != FORMAT_VERSION:
        raise UnknownFormat(path, version, FORMAT_VERSION)
    previous_crc = int.from_bytes(data[PROLOGUE_BYTES + 4 : PROLOGUE_BYTES + 8], "little")
    for type_, _, _, _, payload, end, crc in read_records(data, sequence, PROLOGUE_BYTES, previous_crc):
        if type_ != RecordType.HEADER:
            raise LogCorrupt(path, PROLOGUE_BYTES, "the first record isn't a header")
        fields: list[Any] = msgpack.unpackb(payload, raw=False)
        identity, (term, vote, commit), (index, index_term), restarts_log, previous_end = fields
        header = Header(Identity(*identity), (term, vote, commit), (index, index_term), restarts_log, previous_end)
        return header, previous_crc, end, crc
    return None


def write_zeros(file: File, start: int, end: int, slice_bytes: int) -> None:
    """Fill ``start .. end`` with durable zeros, in slices so that other writes don't wait long."""
    zeros = bytes(min(slice_bytes, max(end - start, 0)))
    while start < end:
        step = min(slice_bytes, end - start)
        file.write(start, zeros if step == len(zeros) else zeros[:step])
        file.sync()
        start += step


def read_whole(filesystem: FileSystem, path: str) -> bytes:
    file = filesystem.open(path)
    try:
        return file.read(0, file.size())
    finally:
        file.close()
