"""Verifies that the log of a group continues its archive.

A group that starts from a backup of its volumes has the same incarnation as before, so no fence stops it. But it lacks
the entries that were archived after the backup, and it appends other entries with the same indexes and even the same
terms. If it went on, it would pay withdrawals a second time, and write a second history into its archive. The same
happens if a copy of the volumes is started beside the living group.

Both cases show in the cuts. The cuts of a group form one sequence, to which the group only appends, and each cut
contains a state hash. A group commits a cut before any member stores something about it. So if the archive has a cut
after the position that is not among the waiting cuts of the group, another history has written it.

For example, the volumes are saved at the position 100. The group archives the cut at 110, and is then restored. It is
at the position 100 again, and its next cut is at 108.

1. After its start, each member looks for objects after the position (``require_continuation``). It finds the log object
   that ends at 110. The group has no such cut, so the member demotes it.
2. If the two histories run side by side, neither may have written anything when the other one looks. Their log objects
   have different names, so both could be created. A writer therefore first creates the object ``cuts/100``, which
   contains the cut that follows the one at 100 (``record_cut``). Only one history can create it. The other one finds a
   cut that is not its own, and stops before it has stored anything.

Only validly signed objects count. A damaged or forged object must not stop a group.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec import Struct

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.objects import CutName, Damaged, encode
from raftgroup.archive.reader import Archive
from raftgroup.archive.target import time_text
from raftgroup.groups.state.archive_state import ArchiveState, Cut


class Diverged(ArchiveError):
    """The archive has a cut that the log of its group lacks."""

    def __init__(self, archive: Archive, cut: Cut) -> None:
        url = archive.bucket.url
        super().__init__(
            Reason.FENCED,
            f"the archive {url} has entries that this group lacks (index {cut.index}, {time_text(cut.time_ms)}), so "
            f"its volumes were restored or copied. If another group with these volumes still runs, delete this "
            f"one. Otherwise replace it with a new group that is restored from {url}",
        )


class _EndOfLog(Struct):
    """The part of a ``Log`` that is needed here. The entries are not decoded."""

    state_hash: int


async def require_continuation(
    archive: Archive, incarnation: str, caught_up: Callable[[], Awaitable[ArchiveState]]
) -> None:
    """Raise Diverged if another history has written to the branch of ``incarnation``.

    ``caught_up`` returns the state of the group after all entries that are committed when it is called.
    """
    start = (await caught_up()).settled_cut
    names = sorted(await archive.log_names(incarnation, start))
    following = await read_cut(archive, CutName(start, incarnation))
    state = await caught_up()  # it has each cut that the group had when the objects were found
    for name in names:
        if name.last > state.settled_cut:
            with suppress(Damaged):
                end = await archive.read(name, _EndOfLog)
                _require_own(archive, state, Cut(name.last, name.time_ms, end.state_hash))
    if following is not None:
        _require_own(archive, state, following)


async def read_cut(archive: Archive, name: CutName) -> Cut | None:
    """Return a recorded cut, or None if its object is missing or damaged."""
    if await archive.bucket.exists(str(name)):
        with suppress(Damaged):
            return await archive.read(name, Cut)
    return None


async def record_cut(archive: Archive, name: CutName, cut: Cut, key: Ed25519PrivateKey) -> None:
    """Store ``cut`` as the one that follows ``name.after``.

    Raises Diverged if another history was first, and Damaged if an invalid object has taken the name.
    """
    is_new = await archive.bucket.create(str(name), encode(name, cut, key))
    if not is_new and (found := await archive.read(name, Cut)) != cut:
        raise Diverged(archive, found)


def _require_own(archive: Archive, state: ArchiveState, cut: Cut) -> None:
    if cut.index > state.settled_cut and cut not in state.cuts:
        raise Diverged(archive, cut)
