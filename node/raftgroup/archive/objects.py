"""The names, formats and signatures of the objects in an archive.

    INCARNATION/branch                    ``Branch``: where the objects of this incarnation belong in the history
    INCARNATION/log/LAST-FIRST-TIME       ``Log``: the entries FIRST .. LAST; TIME is the log time of LAST, in ms
    INCARNATION/snapshots/INDEX           ``Snapshot``: the state after the entry INDEX
    INCARNATION/cuts/INDEX                ``Cut``: the end of the log object after INDEX; see ``continuity``
    claim, fences/NUMBER                  see ``fences``

Names sort by their first number. An object consists of a magic number (8 bytes), the format version (4), the SHA-256 of
its name and body (32), the Ed25519 signature of this digest (64), and the body in msgpack. So an object is valid only
under its own name. Ed25519 is deterministic (RFC 8032), so all members write the same bytes.
"""

from __future__ import annotations

import re
import struct
import sys
from collections.abc import Collection, Sequence
from hashlib import sha256
from typing import TypeVar

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from msgspec import Struct

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.groups.state.archive_state import Branch
from raftgroup.raft import Entry

FORMAT = 1
INCARNATION = re.compile(r"[0-9a-f]{32}")
_MAGIC = b"RFGARC\r\n"
_HEAD = struct.Struct("<8sI32s64s")
_SIZED = struct.Struct(">BI")  # a type of msgpack, and a length
_BIN_32, _ARRAY_32 = 0xC6, 0xDD
_LOG_NAME = re.compile(r"([0-9a-f]{32})/log/([0-9]{20})-([0-9]{20})-([0-9]{1,14})")
_SNAPSHOT_NAME = re.compile(r"([0-9a-f]{32})/snapshots/([0-9]{20})")
_CUT_NAME = re.compile(r"([0-9a-f]{32})/cuts/([0-9]{20})")

T = TypeVar("T")
PublicKeys = Collection[str] | None  # each as 64 hexadecimal digits; None accepts any signature


class Damaged(ArchiveError):
    """The object ``name`` is invalid."""

    def __init__(self, name: object, why: str) -> None:
        super().__init__(Reason.DAMAGED, f"the object {name} is damaged: {why}")
        self.name = name


class Log(Struct):
    entries: tuple[Entry, ...]
    state_hash: int  # of the majority, after the last entry
    branch: Branch  # in case the record of the branch is lost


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
        log = cls(int(found[2]), int(found[3]), int(found[4]), sys.intern(found[1])) if found else None
        return log if log is not None and 0 < log.first <= log.last < 1 << 63 and str(log) == name else None


class SnapshotName(Struct, frozen=True, order=True):
    index: int
    incarnation: str

    def __str__(self) -> str:
        return f"{self.incarnation}/snapshots/{self.index:020d}"

    @classmethod
    def parse(cls, name: str) -> SnapshotName | None:
        found = _SNAPSHOT_NAME.fullmatch(name)
        return cls(int(found[2]), found[1]) if found else None


class CutName(Struct, frozen=True):
    after: int
    incarnation: str

    def __str__(self) -> str:
        return f"{self.incarnation}/cuts/{self.after:020d}"

    @classmethod
    def parse(cls, name: str) -> CutName | None:
        found = _CUT_NAME.fullmatch(name)
        return cls(int(found[2]), found[1]) if found else None


EMPTY_STATE = SnapshotName(0, "")  # the state before the first entry needs no object


def branch_name(incarnation: str) -> str:
    return f"{incarnation}/branch"


def public_key_of(key: Ed25519PrivateKey) -> str:
    return key.public_key().public_bytes_raw().hex()


def encode(name: object, contents: Struct, key: Ed25519PrivateKey) -> bytes:
    """Return an object. A thread that encodes a snapshot holds the interpreter's lock only for short steps."""
    body = _parts_of(contents) if isinstance(contents, Snapshot) else [msgspec.msgpack.encode(contents)]
    digest = _digest(name, body)
    return b"".join([_HEAD.pack(_MAGIC, FORMAT, digest, key.sign(digest)), *body])  # unlike +, this releases the lock


def _parts_of(snapshot: Snapshot) -> list[bytes]:
    """Return the msgpack of a snapshot without copying its chunks."""
    parts = [b"\x81\xa6chunks", _SIZED.pack(_ARRAY_32, len(snapshot.chunks))]
    for chunk in snapshot.chunks:
        parts += [_SIZED.pack(_BIN_32, len(chunk)), chunk]
    return parts


def decode(name: object, data: bytes, kind: type[T], keys: PublicKeys) -> T:
    """Check and decode an object. Raises Damaged, and ArchiveError if a newer version has signed it."""
    if len(data) < _HEAD.size or not data.startswith(_MAGIC):
        raise Damaged(name, "it is not an object of an archive")
    _, version, digest, signature = _HEAD.unpack_from(data)
    body = memoryview(data)[_HEAD.size :]
    if _digest(name, [body], version) != digest:
        raise Damaged(name, "its checksum is wrong")
    if keys is not None and not any(_is_signed(digest, signature, key) for key in keys):
        raise Damaged(name, "it is not signed with the key of the archive")
    if version != FORMAT:
        message = f"the object {name} has format {version}; this version supports {FORMAT}"
        raise ArchiveError(Reason.UNKNOWN_VERSION, message)
    try:
        return msgspec.msgpack.decode(body, type=kind)
    except (msgspec.DecodeError, RecursionError) as error:
        raise Damaged(name, str(error)) from error


def _digest(name: object, body: Sequence[bytes | memoryview], version: int = FORMAT) -> bytes:
    digest = sha256(f"raftgroup archive {version} {name}\n".encode())
    for part in body:
        digest.update(part)
    return digest.digest()


def _is_signed(digest: bytes, signature: bytes, key: str) -> bool:
    try:
        Ed25519PublicKey.from_public_bytes(bytes.fromhex(key)).verify(signature, digest)
    except InvalidSignature:
        return False
    return True
