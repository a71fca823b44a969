"""The references of finished transfers, in a compact table that finds one by its digest, and the oldest one.

Each reference is a *record* of 32 bytes:

=======  ===========================================
bytes    field
=======  ===========================================
0 - 5    the time of the transfer
6 - 21   the start of the SHA-256 of the reference
22 - 30  the start of the SHA-256 of the content
31       the type times 16, plus the status
=======  ===========================================

The first bits of the digest select a bucket, which is one string of sorted records. So the table has no object for a
reference, and is never resized as a whole. A tree has the oldest time of each bucket.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from typing import Final, final
from zlib import crc32

from mypy_extensions import i64

from orderbook.book.messages.constants import NEVER
from orderbook.book.state.minimum_tree import MinimumTree
from orderbook.book.state.state_hash import HASH_MASK

_RECORD_BYTES: Final = 32
_DIGEST: Final = 6
_CONTENT: Final = 22
_CODES: Final = 31
_BUCKET_BITS: Final = 14


def make_record(reference: str, time_ms: int, content: str, type: int, status: int) -> bytes:
    digests = digest_of(reference) + sha256(content.encode("utf-8", "surrogatepass")).digest()[: _CODES - _CONTENT]
    return time_ms.to_bytes(_DIGEST, "big") + digests + (type << 4 | status).to_bytes(1, "big")


def digest_of(reference: str) -> bytes:
    return sha256(reference.encode()).digest()[: _CONTENT - _DIGEST]


def time_of(record: bytes) -> i64:
    return int.from_bytes(record[:_DIGEST], "big")


def type_of(record: bytes) -> i64:
    return record[_CODES] >> 4


def status_of(record: bytes) -> i64:
    return record[_CODES] & 0xF


def with_status(record: bytes, status: i64) -> bytes:
    return record[:_CODES] + int(type_of(record) << 4 | status).to_bytes(1, "big")


def is_same_transfer(record: bytes, other: bytes) -> bool:
    """Return whether two records differ at most in their status."""
    return record[:_CODES] == other[:_CODES] and type_of(record) == type_of(other)


@final
class ReferenceTable:
    __slots__ = ("_buckets", "_oldest", "checksum", "count", "horizon")

    def __init__(self) -> None:
        self.count: i64 = 0
        self.horizon: i64 = 0  # the newest time that was forgotten
        self.checksum: i64 = 0  # of all records, for the state hash
        self._buckets: Final[list[bytes]] = [b""] * (1 << _BUCKET_BITS)
        self._oldest: Final = MinimumTree(1 << _BUCKET_BITS)

    def find(self, reference: str) -> bytes | None:
        digest = digest_of(reference)
        bucket = self._buckets[_bucket_of(digest, 0)]
        at = bucket.find(digest)
        while at >= 0 and at % _RECORD_BYTES != _DIGEST:
            at = bucket.find(digest, at + 1)
        return None if at < 0 else bucket[at - _DIGEST : at - _DIGEST + _RECORD_BYTES]

    def add(self, record: bytes) -> None:
        """Store the record of a reference that the table does not have."""
        number = _bucket_of(record, _DIGEST)
        bucket = self._buckets[number]
        at: i64 = len(bucket)
        while at > 0 and bucket[at - _RECORD_BYTES : at] > record:  # most transfers are the newest of their bucket
            at -= _RECORD_BYTES
        self._replace(number, bucket[:at] + record + bucket[at:])
        self._count(record, 1)

    def oldest_time(self) -> i64:
        """Return the time of the oldest reference, or NEVER."""
        return self._oldest.minimum()

    def forget_oldest(self) -> None:
        """Remove the first record by time and then by digest. The table must not be empty."""
        self.horizon = max(self.horizon, self.oldest_time())
        number = self._oldest.first_up_to(self.oldest_time())
        bucket = self._buckets[number]
        self._replace(number, bucket[_RECORD_BYTES:])
        self._count(bucket[:_RECORD_BYTES], -1)

    def runs(self, records: int) -> Iterator[bytes]:
        """Yield all records in runs of at most this many. A run belongs to one bucket."""
        for bucket in self._buckets:
            for at in range(0, len(bucket), records * _RECORD_BYTES):
                yield bucket[at : at + records * _RECORD_BYTES]

    def restore(self, run: bytes) -> None:
        """Append the next item of ``runs``."""
        number = _bucket_of(run, _DIGEST)
        self._replace(number, self._buckets[number] + run)
        for at in range(0, len(run), _RECORD_BYTES):
            self._count(run[at : at + _RECORD_BYTES], 1)

    def _replace(self, number: i64, bucket: bytes) -> None:
        self._buckets[number] = bucket
        self._oldest.set(number, time_of(bucket) if bucket else i64(NEVER))

    def _count(self, record: bytes, change: i64) -> None:
        self.count += change
        self.checksum = (self.checksum + change * i64(crc32(record))) & HASH_MASK


def _bucket_of(data: bytes, digest_at: i64) -> i64:
    return (data[digest_at] << 8 | data[digest_at + 1]) >> (16 - _BUCKET_BITS)
