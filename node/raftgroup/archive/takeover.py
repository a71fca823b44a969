"""The fences that a restore or a promotion must write before it replaces the group of an archive.

It claims the place of the new archive first, so that a wrong URL doesn't stop the old group. If the archive has the
fence of another successor, it is refused. With ``supersede``, it fences this successor as well, and so on.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Mapping

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.fences import CLAIM, UNREADABLE, Fence, Fenced, create_fence, read_fence
from raftgroup.archive.reader import Archive

_ADVICE = "; use this successor, or supersede it"


async def refuse_if_fenced(archive: Archive, successor: str) -> None:
    """Raise Fenced if the newest branch has a fence that doesn't name ``successor``."""
    number = await _newest_number(archive)
    if (found := await read_fence(archive.bucket, number)) is not None and found.successor != successor:
        raise Fenced(archive.bucket, number, found, _ADVICE)


async def pass_fences(archive: Archive, own: Fence, supersede: bool) -> AsyncIterator[tuple[Archive, int]]:
    """Write the fence ``own``. Yield the archive and the number of each fence on the way to it, and those of ``own``.

    Raises Fenced, and ArchiveError if the fence can't be written where the old group looks for it.
    """
    visited = [archive.bucket.url]
    number = await _newest_number(archive)
    while True:
        bucket = archive.bucket
        found = await create_fence(bucket, number, own)
        yield archive, number
        if found == own:
            break
        if not supersede:
            raise Fenced(bucket, number, found, _ADVICE)
        if found.url == bucket.url:
            number += 1
            continue
        if found == UNREADABLE or found.url in visited or await read_fence(bucket.at(found.url), CLAIM) != found:
            raise ArchiveError(Reason.DAMAGED, f"{Fenced(bucket, number, found)}, and this successor can't be found")
        archive = Archive(bucket.at(found.url), archive.keys, accepts_copy=False)
        number = await _newest_number(archive)
        if (branches := await archive.branches()) and branches[0].parent_url not in visited:
            raise ArchiveError(Reason.DAMAGED, f"the archive {found.url} does not continue {bucket.url}")
        visited.append(found.url)
    if (branches := await archive.branches()) and branches[-1].url != bucket.url:
        message = f"{bucket.url} is a copy of {branches[-1].url}, where the old group looks for its fence"
        raise ArchiveError(Reason.UNAVAILABLE, message)


def fences_after(passed: Mapping[Archive, int], archive: Archive, incarnation: str) -> list[tuple[Archive, int]]:
    """Return the fences from the end of a branch on. ``passed`` has the number of the last fence of each archive.

    Each of them may name a group that has run without archiving anything. The result must not depend on where the
    takeover began, because its length keeps the counters of these groups apart.
    """
    fences = [(each, number) for each, last in passed.items() for number in range(CLAIM + 1, last + 1)]
    own = (archive, archive.known[incarnation].number)
    return fences[fences.index(own) :] if own in fences else []


async def refuse_if_unreadable(fences: Iterable[tuple[Archive, int]]) -> None:
    """Raise ArchiveError if a fence names an ignored incarnation. It may have safe entries."""
    for archive, number in fences:
        if (
            archive.ignored
            and (found := await read_fence(archive.bucket, number))
            and found.successor in archive.ignored
        ):
            message = f"{Fenced(archive.bucket, number, found)}; its branch is damaged or has another key"
            raise ArchiveError(Reason.DAMAGED, message)


async def _newest_number(archive: Archive) -> int:
    branches = await archive.branches()
    return branches[-1].number if branches else CLAIM + 1
