"""The names and formats of the objects in an archive.

    branches/NUMBER                       ``Branch``: an incarnation that writes here; the last one owns the archive
    INCARNATION/log/LAST-FIRST-TIME       ``Log``: the entries FIRST .. LAST; TIME is the log time of LAST, in ms
    INCARNATION/snapshots/INDEX           ``Snapshot``: the state after the entry INDEX

Names sort by their first number. An object consists of a signature (8 bytes), the format version (4), a CRC-32 (4) and
msgpack. The CRC covers the name, too, so an object is valid only under its own name.
"""

from __future__ import annotations

import re
import struct
import sys
from typing import TypeVar
from zlib import crc32

import msgspec
from msgspec import Struct

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.raft import Entry

FORMAT = 1
BRANCHES = "branches"
_SIGNATURE = b"RFGARC\r\n"
_HEAD = struct.Struct("<8sII")
_LOG_NAME = re.compile(r"([0-9a-f]{32})/log/([0-9]{20})-([0-9]{20})-([0-9]+)")
_SNAPSHOT_NAME = re.compile(r"([0-9a-f]{32})/snapshots/([0-9]{20})")

T = TypeVar("T")


class Branch(Struct, frozen=True):
    """After a recovery, the objects of ``parent`` up to the index ``shared`` belong to this history as well."""

    incarnation: str
    parent: str = ""
    shared: int = 0


class Log(Struct):
    entries: tuple[Entry, ...]
    state_hash: int  # of the majority, after the last entry


class Snapshot(Struct):
    chunks: list[bytes]


class LogName(Struct, frozen=True, order=True, gc=False):
    last: int
    first: int
    time_ms: int
    incarnation: str

    def __str__(self) -> str:
        return f"{self.incarnation}/log/{self.last:020d}-{self.first:020d}-{self.time_ms}"

    @classmethod
    def parse(cls, name: str) -> LogName | None:
        found = _LOG_NAME.fullmatch(name)
        return cls(int(found[2]), int(found[3]), int(found[4]), sys.intern(found[1])) if found else None


class SnapshotName(Struct, frozen=True, order=True):
    index: int
    incarnation: str

    def __str__(self) -> str:
        return f"{self.incarnation}/snapshots/{self.index:020d}"

    @classmethod
    def parse(cls, name: str) -> SnapshotName | None:
        found = _SNAPSHOT_NAME.fullmatch(name)
        return cls(int(found[2]), found[1]) if found else None


EMPTY_STATE = SnapshotName(0, "")  # the state before the first entry needs no object


def branch_name(number: int) -> str:
    return f"{BRANCHES}/{number:06d}"


def encode(name: str, contents: Struct) -> bytes:
    body = msgspec.msgpack.encode(contents)
    return _HEAD.pack(_SIGNATURE, FORMAT, crc32(body, crc32(name.encode()))) + body


def decode(name: str, data: bytes, kind: type[T]) -> T:
    """Check and decode an object. Raises ArchiveError."""
    if len(data) < _HEAD.size or not data.startswith(_SIGNATURE):
        raise damaged(name, "it has no signature")
    _, version, checksum = _HEAD.unpack_from(data)
    if version != FORMAT:
        message = f"the object {name} has format {version}; this version supports {FORMAT}"
        raise ArchiveError(Reason.UNKNOWN_VERSION, message)
    body = memoryview(data)[_HEAD.size :]
    if crc32(body, crc32(name.encode())) != checksum:
        raise damaged(name, "its checksum is wrong")
    try:
        return msgspec.msgpack.decode(body, type=kind)
    except msgspec.DecodeError as error:
        raise damaged(name, str(error)) from error


def damaged(name: object, why: str) -> ArchiveError:
    return ArchiveError(Reason.DAMAGED, f"the object {name} is damaged: {why}")
