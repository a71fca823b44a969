"""Flips bits on a disk. A member must then reject or repair its directory, and never serve damaged data.

In the log, only bytes that are provably durable are damaged: those before the last mark, or in an earlier segment.
Later damage looks like a torn write and is outside the guarantees. In snapshots, any byte may be damaged, also in
partly received ones.

The member restarts after the damage. If it rejects its directory, it is replaced. Otherwise the invariants check that
its entries are unchanged and that it has all that it acknowledged.
"""

from __future__ import annotations

from random import Random

from raftgroup.storage.records import last_mark
from raftgroup.storage.segment import segment_sequence
from support.faults.disk import FaultyDisk

LOG, SNAPSHOT = "log", "snapshot"


def flip_a_bit(disk: FaultyDisk, directory: str, what: str, random: Random) -> str | None:
    """Flip a bit and describe its position. Return None if the disk has no such file."""
    positions = _positions_in_log(disk, directory) if what == LOG else _positions_in_snapshots(disk, directory)
    positions = [position for position in positions if position[1]]
    if not positions:
        return None
    path, size = random.choice(positions)
    offset, mask = random.randrange(size), 1 << random.randrange(8)
    disk.flip(path, offset, mask)
    return f"{path}, offset {offset}, mask {mask}"


def _positions_in_log(disk: FaultyDisk, directory: str) -> list[tuple[str, int]]:
    """Return the path of each segment, and the length of its prefix that may be damaged."""
    positions: list[tuple[str, int]] = []
    for name in disk.list_directory(directory):
        sequence = segment_sequence(name)
        if sequence is None:
            continue
        path = f"{directory}/{name}"
        data = disk.contents(path)
        used = len(data.rstrip(b"\0"))
        if used:
            positions.append((path, used))
    if positions:
        path, _ = positions[-1]
        data = disk.contents(path)
        positions[-1] = (path, last_mark(data, segment_sequence(path.rpartition("/")[2]) or 0, 0) or 0)
    return positions


def _positions_in_snapshots(disk: FaultyDisk, directory: str) -> list[tuple[str, int]]:
    names = [name for name in disk.list_directory(directory) if name.endswith((".snapshot", ".receiving"))]
    return [(f"{directory}/{name}", len(disk.contents(f"{directory}/{name}"))) for name in names]
