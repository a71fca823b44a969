"""Fences: the objects that end a branch, and name its successor.

    claim            names the first owner of a URL. It is the fence with the number 0
    fences/NUMBER    ends the branch with this number. Its successor writes the next one, or continues at another URL

A fence is created only if it is absent, so a branch has at most one successor. Two rules give this successor every
entry that the old group has reported as archived:

1. A takeover first creates the fence, and then reads the archive to its end.
2. A writer first stores an object, then looks for the fence, and only then reports the object.

If the writer finds no fence, its object existed before the fence, and the takeover reads it.

Fences are JSON, and are not signed: a successor doesn't have the key of the old group. So the right to create objects
can stop a group. It can't give a successor a forged state.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.reader import incarnations_in

CLAIM = 0


class Fence(Struct, frozen=True):
    """``successor`` is an incarnation, or the name of a group that has none yet. ``url`` is that of its archive."""

    successor: Annotated[str, Meta(pattern=r"^[0-9a-f]{32}\Z")]
    url: Annotated[str, Meta(pattern=r"^[a-z0-9]+://[^\x00-\x1f\x7f-\x9f\[\]]*\Z", max_length=1024)]


UNREADABLE = Fence("", "")  # an object with the name of a fence is obeyed, whatever it contains


class Fenced(ArchiveError):
    """Another successor has ended the branch ``number`` of a URL."""

    def __init__(self, bucket: Bucket, number: int, fence: Fence, advice: str = "") -> None:
        names = f"names the successor {fence.successor} with the archive {fence.url}" if fence.url else "is unreadable"
        super().__init__(Reason.FENCED, f"the fence {bucket.url}/{fence_name(number)} {names}{advice}")
        self.fence = fence


def fence_name(number: int) -> str:
    return "claim" if number == CLAIM else f"fences/{number:06d}"


async def read_fence(bucket: Bucket, number: int) -> Fence | None:
    return await _read(bucket, number) if await bucket.exists(fence_name(number)) else None


async def create_fence(bucket: Bucket, number: int, fence: Fence) -> Fence:
    """Create a fence if it is absent. Return the one that exists afterwards."""
    is_new = await bucket.create(fence_name(number), msgspec.json.encode(fence) + b"\n")
    return fence if is_new else await _read(bucket, number)


async def claim(bucket: Bucket, successor: str, predecessors: Collection[str] = ()) -> str:
    """Claim an unused URL, unless ``successor`` or one of ``predecessors`` owns it. Return the owner's name."""
    found = await read_fence(bucket, CLAIM)
    if found is None and not await incarnations_in(bucket):
        await create_fence(bucket, CLAIM, Fence(successor, bucket.url))
    found = found or await read_fence(bucket, CLAIM)  # another member may have claimed it and begun to write
    if found is None or found.url != bucket.url or found.successor not in (successor, *predecessors):
        raise ArchiveError(Reason.FOREIGN, f"{bucket.url} holds the archive of another group; choose an unused URL")
    return found.successor


async def succeed(bucket: Bucket, number: int, successor: str, predecessors: Collection[str]) -> int:
    """Fence the branch ``number`` for a successor at the same URL, and return the number of the next one.

    Fences that name one of its ``predecessors`` are passed. Raises Fenced.
    """
    own = Fence(successor, bucket.url)
    while (found := await create_fence(bucket, number, own)) != own:
        if found.successor not in predecessors or found.url != bucket.url:
            raise Fenced(bucket, number, found)
        number += 1
    return number + 1


async def _read(bucket: Bucket, number: int) -> Fence:
    try:
        return msgspec.json.decode(await bucket.read(fence_name(number)), type=Fence)
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        return UNREADABLE
