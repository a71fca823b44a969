"""Finds the archived entries of a group, also those at the URLs of its predecessors.

The status of the group names its present URL and the public key of it. The oldest branch at a URL names the URL
before it, and its key. So every object that is read is authenticated, starting from the group.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Collection, Sequence
from contextlib import aclosing
from typing import NamedTuple

from orderbook.protocol.responses import GroupResponse
from raftgroup.lowlevel.archive import (
    Archive,
    ArchiveError,
    Bucket,
    Catalog,
    Chain,
    LogName,
    Reason,
    SnapshotName,
    lineage,
)
from raftgroup.lowlevel.member import Branch

NO_END = 1 << 63


class _OpenedArchive(NamedTuple):
    """``shares`` has the last index that each incarnation here contributes. ``root`` is their oldest branch."""

    archive: Archive
    incarnation: str
    shares: dict[str, int]
    root: Branch


class Stretch(NamedTuple):
    """The objects between two restores or promotions, each with the archive that has it.

    The next restore started from the state at ``end``; an object can reach beyond it. ``is_cut`` is true if the
    wanted entries need an archive that is skipped.
    """

    homes: dict[object, Archive]
    end: int = NO_END
    is_cut: bool = False

    def chains(self) -> list[Chain]:
        snapshots = [name for name in self.homes if isinstance(name, SnapshotName) and name.index <= self.end]
        logs = [name for name in self.homes if isinstance(name, LogName) and name.first <= self.end]
        return Catalog("", snapshots, logs).chains


class Archives:
    """Reads archives, and never writes them. Its methods raise ArchiveError.

    Each of ``stores`` opens a URL with one set of credentials; they are tried in order. The URLs ``skipped``, and
    all before them, are not read.
    """

    def __init__(self, stores: Sequence[Callable[[str], Bucket]], skipped: Collection[str] = ()) -> None:
        self.skipped = skipped
        self._stores = stores

    async def shared_index(self, status: GroupResponse, incarnation: str) -> int:
        """Return an index up to which the group has the entries of an earlier incarnation, or 0 if none is known."""
        limit = NO_END
        async with aclosing(self._archives_of(status)) as archives:
            async for _, _, shares, root in archives:
                shares = {root.parent: min(root.shared, shares[root.incarnation]), **shares}
                if incarnation in shares:
                    return min(limit, shares[incarnation])
                limit = min(limit, shares[root.parent])
        return 0

    async def stretch_after(self, status: GroupResponse, index: int, damaged: Collection[object]) -> Stretch:
        """Return the stretch for the entries after an index, without the ``damaged`` objects.

        It opens an older archive only if the newer ones have no state at or before this index.
        """
        stretch = Stretch({})
        async with aclosing(self._archives_of(status)) as archives:
            async for archive, incarnation, _, root in archives:
                catalog = await archive.catalog(incarnation)
                names = (*catalog.snapshots, *catalog.logs)
                stretch.homes.update({name: archive for name in names if name not in damaged})
                if root.parent_url and not root.has_moved:
                    if index > root.shared:
                        break
                    stretch = Stretch({}, root.shared)
                if index == stretch.end or any(chain.first <= index for chain in stretch.chains()):
                    break
                if root.parent_url in self.skipped:
                    return stretch._replace(is_cut=True)
        return stretch

    async def _archives_of(self, status: GroupResponse) -> AsyncGenerator[_OpenedArchive, None]:
        """Yield the archives of the group's history, newest first."""
        if status.archive is None:
            return
        url, key, incarnation = status.archive.url, status.archive.public_key or "", status.incarnation
        left_out = {"", *self.skipped}
        while url not in left_out:
            opened = await self._open(url, key, incarnation)
            yield opened
            left_out.add(url)  # a URL can be used again after its objects were deleted
            url, key, incarnation = opened.root.parent_url, opened.root.parent_key, opened.root.parent

    async def _open(self, url: str, key: str, incarnation: str) -> _OpenedArchive:
        problems = []
        for store in self._stores:
            archive = Archive(store(url), [key] if key else [])
            try:
                if shares := lineage(await archive.branches(), incarnation):
                    return _OpenedArchive(archive, incarnation, shares, archive.known[[*shares][-1]])
                problems.append(f"it has no signed branch of the incarnation {incarnation}")
            except ArchiveError as error:
                problems.append(str(error))
        advice = f"add its credentials with --archive-credentials, or accept a gap with --skip-archive {url}"
        raise ArchiveError(Reason.UNAVAILABLE, f"can't read the archive {url} ({'; '.join(problems)}); {advice}")
