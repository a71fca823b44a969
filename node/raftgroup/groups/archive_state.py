"""What a group replicates about archives: the progress of its own one, and the origin of a restored state.

The package ``archive`` proposes these records and acts on them. In a group that never used an archive, they are part of
neither the state hash nor the snapshots.
"""

from __future__ import annotations

from typing import TypeVar

import msgspec
from msgspec import Struct

MAX_CUTS = 1024

T = TypeVar("T")


class Cut(Struct, frozen=True, array_like=True):
    """The end of an object: a consistency check, its log time, and the state hash of the majority."""

    index: int
    time_ms: int
    state_hash: int


class Gap(Struct, frozen=True, array_like=True):
    """The entries ``first .. last`` can't be replayed. ``time_ms`` is the log time of the first cut after them."""

    first: int
    last: int
    time_ms: int


class Position(Struct, frozen=True, array_like=True):
    """The archive is complete up to ``index``, except for its gaps."""

    index: int = 0
    time_ms: int = 0
    name: str = ""  # of the object that ends at ``index``
    writer: str = ""  # name of the member that reported it
    snapshot_index: int = 0  # of the newest snapshot in the archive
    snapshot_ms: int = 0  # log time at which it was archived
    log_bytes: int = 0  # archived since then
    gaps: int = 0
    last_gap: Gap | None = None


class Promotion(Struct, frozen=True, array_like=True):
    """The request that ended a standby. ``source_index`` is the last known index of the followed group, or 0."""

    principal: str
    time_ms: int
    source_index: int


class Origin(Struct, frozen=True, array_like=True):
    """The state of another group from which this one started."""

    index: int
    time_ms: int
    state_hash: int
    incarnation: bytes
    promotion: Promotion | None = None


class ArchiveState(Struct, frozen=True, array_like=True):
    """``cuts`` are the ends of the objects that follow ``position``."""

    position: Position = Position()
    cuts: tuple[Cut, ...] = ()
    origin: Origin | None = None

    @property
    def last_cut(self) -> int:
        return self.cuts[-1].index if self.cuts else self.position.index

    def with_cut(self, cut: Cut) -> ArchiveState:
        """Add a cut unless it is outdated. If there are too many, it replaces the last one, whose object grows."""
        if cut.index <= self.last_cut:
            return self
        return ArchiveState(self.position, (*self.cuts[: MAX_CUTS - 1], cut), self.origin)

    def with_position(self, position: Position) -> ArchiveState:
        """Advance the position. An outdated report, for example of a member that was suspended, has no effect."""
        if position.index < self.position.index:
            return self
        return ArchiveState(position, tuple(cut for cut in self.cuts if cut.index > position.index), self.origin)


NO_ARCHIVE = ArchiveState()


def encode_record(record: Struct) -> bytes:
    return msgspec.msgpack.encode(record)


def decode_record(data: bytes, kind: type[T]) -> T:
    """Decode a record of this module. Raises ValueError."""
    try:
        return msgspec.msgpack.decode(data, type=kind)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(f"invalid {kind.__name__}: {error}") from error
