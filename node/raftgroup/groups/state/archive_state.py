"""What a group replicates about archives: the URL and progress of its own one, its demotion, and its origin.

The package ``archive`` proposes these records and acts on them. In a group that never used an archive, they are part of
neither the state hash nor the snapshots.
"""

from __future__ import annotations

from types import UnionType
from typing import TypeVar

import msgspec
from msgspec import Struct
from msgspec.structs import replace

MAX_CUTS = 1024  # while this many wait for the store, the group proposes no more, and its next object grows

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


class Branch(Struct, frozen=True):
    """The part of a history that one incarnation writes at one URL. ``public_key`` verifies its objects.

    ``number`` is that of the fence that ends the branch. While it is 0, the branch is not open: the URL is only
    claimed, and ``incarnation`` is the name in the claim.

    The entries up to the index ``shared`` are those of the incarnation ``parent``. After a recovery, they are at the
    same URL. After a restore, a promotion or a change of the URL, they are at ``parent_url``, signed with
    ``parent_key``. Only after a change of the URL (``has_moved``) does the log continue without an unused index.

    ``store`` is the ``Bucket.store`` of the member that has opened the branch.
    """

    incarnation: str
    url: str
    public_key: str
    number: int = 0
    parent: str = ""
    shared: int = 0
    parent_url: str = ""
    parent_key: str = ""
    has_moved: bool = False
    store: str = ""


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
    url: str = ""  # of the archive that has the object
    holes: int = 0  # that had been reported when the newest chain began


class Demotion(Struct, frozen=True, array_like=True):
    """The group executes no commands since the entry at ``index``, when it had this hash.

    ``fence`` describes what the group has found in its archive: the fence of a successor, or entries that its own log
    lacks. It is empty while only an administrator has demoted the group.
    """

    index: int
    state_hash: int
    fence: str = ""

    @property
    def token(self) -> str:
        """The text with which a promotion proves that it loses nothing."""
        return f"{self.index}-{self.state_hash:016x}"


class Promotion(Struct, frozen=True, array_like=True):
    """The request that ends a standby.

    ``source_index`` is the last known index of the followed group, or 0. ``token`` is that of its demotion, or empty.
    ``archive.takeover`` explains ``force`` and ``supersede``.
    """

    principal: str
    time_ms: int
    source_index: int = 0
    token: str = ""
    force: bool = False
    supersede: bool = False


class Takeover(Struct, frozen=True, array_like=True):
    """How a restored or promoted group has replaced the earlier ones."""

    branch: Branch  # the claimed URL of its own archive
    predecessors: int  # fences after the newest archived entry, including its own
    end_index: int  # of the newest archive; above the index of the origin if entries were undone or unreadable
    forced: str = ""  # what it could not do
    skipped: tuple[str, ...] = ()  # damaged objects and missing entries


class Origin(Struct, frozen=True, array_like=True):
    """The state of another group from which this one started. Without ``takeover``, it is a copy for inspection."""

    index: int
    time_ms: int
    state_hash: int
    incarnation: bytes
    promotion: Promotion | None = None
    takeover: Takeover | None = None
    counters: tuple[int, ...] = ()  # of the state machine, at the end of the archive
    restrictions: tuple[bytes, ...] = ()  # commands; see ``ByteStateMachine.restrictions_since``

    @property
    def rank(self) -> tuple[bool, int, bytes]:
        """Of the origins of its first members, a group starts with the one of the highest rank."""
        return self.takeover is not None and not self.takeover.forced, self.index, encode_record(self)


class Claimed(Struct, frozen=True, array_like=True, tag=True):
    """The group has claimed a URL. If it has an archive at ``branch.parent_url``, it must first leave that one."""

    branch: Branch


class Left(Struct, frozen=True, array_like=True, tag=True):
    """The group no longer writes at ``url``. An administrator can force this, without a fence there."""

    url: str
    is_forced: bool = False


class Opened(Struct, frozen=True, array_like=True, tag=True):
    """The fence before this branch names its incarnation, which may now write objects."""

    branch: Branch


class Hole(Struct, frozen=True, array_like=True, tag=True):
    """The newest chain can't be replayed, so the group must begin another one."""

    description: str


Change = Claimed | Left | Opened | Hole


class ArchiveState(Struct, frozen=True, array_like=True):
    position: Position = Position()
    cuts: tuple[Cut, ...] = ()  # the ends of the objects that follow ``position``
    origin: Origin | None = None
    branch: Branch | None = None
    next_branch: Branch | None = None  # at a new URL, until the present one is left
    demotion: Demotion | None = None
    holes: int = 0
    last_hole: str = ""
    forced: str = ""  # what the last takeover could not do
    abandoned_cut: int = 0  # the last cut before the group has abandoned a URL

    @property
    def settled_cut(self) -> int:
        """The index of the cut that ``cuts`` follow. The group writes no more objects that end at or before it."""
        return max(self.position.index, self.abandoned_cut)

    @property
    def last_cut(self) -> int:
        return self.cuts[-1].index if self.cuts else self.settled_cut

    @property
    def is_copy(self) -> bool:
        return self.origin is not None and self.origin.takeover is None

    @property
    def is_fenced(self) -> bool:
        return self.demotion is not None and bool(self.demotion.fence)

    def with_cut(self, cut: Cut) -> ArchiveState:
        """Add a cut unless it is outdated."""
        return self if cut.index <= self.last_cut else replace(self, cuts=(*self.cuts, cut))

    def with_position(self, position: Position) -> ArchiveState:
        """Advance the position. An outdated report, for example of a member that was suspended, has no effect."""
        if position.index < self.position.index or self.branch is None or position.url != self.branch.url:
            return self
        return replace(self, position=position, cuts=tuple(cut for cut in self.cuts if cut.index > position.index))

    def with_change(self, change: Change) -> ArchiveState:
        """Apply a change. Several members may propose the same one; a repeated or outdated one has no effect."""
        branch, following = self.branch, self.next_branch
        url = branch.url if branch is not None else ""
        match change:
            case Claimed(claimed) if claimed.parent_url == url and following is None and not self.is_copy:
                return replace(self, next_branch=claimed) if url else replace(self, branch=claimed, cuts=())
            case Left(left, is_forced) if branch is not None and left == url and (following or is_forced):
                following = following and replace(following, parent=branch.incarnation, shared=self.position.index)
                left_it = replace(self, branch=following, next_branch=None)
                if is_forced:
                    return replace(left_it, position=Position(), cuts=(), abandoned_cut=self.last_cut)
                return left_it
            case Opened(opened) if branch is not None and opened.url == url and opened.number > branch.number:
                return replace(self, branch=opened)
            case Hole(description):
                return replace(self, holes=self.holes + 1, last_hole=description)
        return self

    def recovered(self, forced: str) -> ArchiveState:
        """Return the state after a recovery.

        The cuts are dropped, so that the first object of the new incarnation ends after all objects of the old one.
        """
        changed = replace(self, cuts=(), demotion=None, forced=forced)
        return self if changed == self else changed


NO_ARCHIVE = ArchiveState()


def encode_record(record: Struct) -> bytes:
    return msgspec.msgpack.encode(record)


def decode_record(data: bytes, kind: type[T] | UnionType) -> T:
    """Decode a record of this module. Raises ValueError."""
    try:
        record: T = msgspec.msgpack.decode(data, type=kind)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(f"invalid record of the archive: {error}") from error
    return record
