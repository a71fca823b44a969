"""The fences that a restored or promoted group writes before it replaces the group of an archive.

An application pays a withdrawal only after the group has reported the request as archived. If the successor lacked that
request, the customer would have the money again, and could be paid twice. The fence prevents this.

In this example, group A writes to ``s3://a``, and has reported the entries up to 100. Group B is restored from there,
and will write to ``s3://b``. A is still running.

1. B reads ``s3://a``, and checks that no other successor has fenced it (``refuse_if_fenced``).
2. B creates ``s3://b/claim``. If this URL is wrong or in use, the takeover ends here, and A is not disturbed.
3. A stores the entries 101 to 110, finds no fence, and reports them. It may now pay their withdrawals.
4. B creates ``s3://a/fences/000001``, which names B and ``s3://b`` (``write_fences``).
5. B reads ``s3://a`` to its end once more. So it gets the entries 101 to 110, which it did not see in step 1.
6. A stores the entries 111 to 120, finds the fence, and demotes itself. It never reports these entries, so it never
   pays their withdrawals. B may have them or not.

If a group C is later restored from ``s3://a``, it finds the fence of B, and is refused. With ``supersede``, C follows
that fence to ``s3://b``, and fences B in the same way.

``source.ArchiveSource._take_over`` runs the steps of B, and ``writer`` those of A.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Mapping

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.fences import CLAIM, UNREADABLE, Fence, Fenced, create_fence, read_fence
from raftgroup.archive.reader import Archive

_ADVICE = "; use this successor, or supersede it"
_PUBLIC_STORE = "s3.amazonaws.com"  # the only store without a name that can share a URL with a store that has one


async def refuse_if_fenced(archive: Archive, successor: str) -> None:
    """Raise Fenced if the newest branch has a fence that doesn't name ``successor``."""
    number = await _newest_fence_number(archive)
    if (found := await read_fence(archive.bucket, number)) is not None and found.successor != successor:
        raise Fenced(archive.bucket, number, found, _ADVICE)


async def write_fences(archive: Archive, own: Fence, supersede: bool) -> AsyncIterator[tuple[Archive, int]]:
    """Write the fence ``own`` after the newest branch. With ``supersede``, first follow the fences of other successors.

    Yield the archive and the number of each fence, whether it was found or written. A forced takeover can thus use the
    fences that were reached before an error.

    Raises Fenced if another successor was first, and ArchiveError if the fence would not stop the old group.
    """
    visited_urls = [archive.bucket.url]
    number = await _newest_fence_number(archive)
    while True:
        bucket = archive.bucket
        found = await create_fence(bucket, number, own)
        yield archive, number
        if found == own:
            break
        if not supersede:
            raise Fenced(bucket, number, found, _ADVICE)
        if found.url == bucket.url:  # a recovery continues at the same URL, and the next fence ends its branch
            number += 1
            continue
        # Fences are not signed. So a fence is followed only to an archive that its successor has claimed.
        if found == UNREADABLE or found.url in visited_urls or await read_fence(bucket.at(found.url), CLAIM) != found:
            raise ArchiveError(Reason.DAMAGED, f"{Fenced(bucket, number, found)}, and this successor can't be found")
        archive = Archive(bucket.at(found.url), archive.keys, accepts_copy=False)
        number = await _newest_fence_number(archive)
        if (branches := await archive.branches()) and branches[0].parent_url not in visited_urls:
            raise ArchiveError(Reason.DAMAGED, f"the archive {found.url} does not continue {bucket.url}")
        visited_urls.append(found.url)
    await refuse_if_copy(archive)


async def refuse_if_copy(archive: Archive) -> None:
    """Raise ArchiveError if the old group writes to another bucket, so that it would not find a fence in this one."""
    url, branches = archive.bucket.url, await archive.branches()
    if branches and branches[-1].url != url:
        message = f"{url} is a copy of {branches[-1].url}, where the old group looks for its fence"
        raise ArchiveError(Reason.UNAVAILABLE, message)
    if branches and (written := branches[-1].store) != (read := await archive.bucket.store()):
        message = (
            f"{url} may be a replica, in which the old group would not find its fence: that group uses the store "
            f"{written or _PUBLIC_STORE}, and this node uses {read or _PUBLIC_STORE} (if both names reach the same "
            f"store, add SAME_STORE_AS={written or _PUBLIC_STORE} to the credentials of this node)"
        )
        raise ArchiveError(Reason.UNAVAILABLE, message)


def fences_after(last_fences: Mapping[Archive, int], archive: Archive, incarnation: str) -> list[tuple[Archive, int]]:
    """Return the fence that ends the branch of ``incarnation`` in ``archive``, and all later fences.

    ``last_fences`` has the number of the last fence in each archive, in the order of ``write_fences``.

    A group can assign ids without archiving any entry, so the new group skips a range of ids for each of these fences.
    If B has archived nothing when C supersedes it, there are two fences: C skips the possible ids of both A and B. The
    result must therefore be the same whichever archive the takeover began with.
    """
    fences = [(each, number) for each, last in last_fences.items() for number in range(CLAIM + 1, last + 1)]
    end_of_branch = (archive, archive.known[incarnation].number)
    return fences[fences.index(end_of_branch) :] if end_of_branch in fences else []


async def refuse_if_successor_is_unreadable(fences: Iterable[tuple[Archive, int]]) -> None:
    """Raise ArchiveError if a fence names a successor with a branch that none of the given keys verifies.

    That successor may have paid withdrawals, which the new group would lack.
    """
    for archive, number in fences:
        found = await read_fence(archive.bucket, number) if archive.ignored else None
        if found is not None and found.successor in archive.ignored:
            message = f"{Fenced(archive.bucket, number, found)}; its branch is damaged or has another key"
            raise ArchiveError(Reason.DAMAGED, message)


async def _newest_fence_number(archive: Archive) -> int:
    """Return the number of the fence that ends the newest branch, or that would end the first one."""
    branches = await archive.branches()
    return branches[-1].number if branches else CLAIM + 1
