"""Checks that the newest chain of a running group can still be replayed, without replaying it."""

from __future__ import annotations

from raftgroup.archive.objects import Damaged, SnapshotName
from raftgroup.archive.reader import Archive
from raftgroup.groups.state.archive_state import Position
from raftgroup.runtime import Worker


async def find_hole(archive: Archive, incarnation: str, position: Position, verifier: Worker | None) -> str:
    """Describe the first hole between the newest snapshot and the position, or return "". Raises ArchiveError.

    With a ``verifier``, the objects are read, and it checks their signatures.
    """
    reached, damage = position.snapshot_index, ""
    if reached:
        snapshot = SnapshotName(reached, incarnation)
        if not await archive.bucket.exists(str(snapshot)):
            return f"the object {snapshot} is missing"
        if verifier and (damage := await _damage_of(archive, snapshot, verifier)):
            return damage
    for log in sorted(await archive.log_names(incarnation, reached), key=lambda log: (log.first, -log.last)):
        if log.first <= reached + 1 <= log.last <= position.index:
            damage = await _damage_of(archive, log, verifier) if verifier else ""
            reached = reached if damage else log.last
    return "" if reached >= position.index else damage or f"the object with the entry {reached + 1} is missing"


async def _damage_of(archive: Archive, name: object, verifier: Worker) -> str:
    try:
        await archive.verify(name, verifier)
    except Damaged as error:
        return str(error)
    return ""
