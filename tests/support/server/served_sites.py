"""Groups of one member with an archive in memory, and their standbys, each with its HTTP API."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from orderbook.book import OrderBook
from orderbook.server.api.application import client_application
from orderbook.server.api.http.access import Access
from raftgroup.archive.reader import Archive
from raftgroup.archive.source import ArchiveSource, Destination, Start
from raftgroup.archive.target import Target
from raftgroup.archive.writer import ArchiveOptions, Archiver
from raftgroup.groups.member import GroupMember
from support.faults.bucket import FaultyBucket
from support.groups.members import Members
from support.process.archive_variables import PUBLIC_KEY, SIGNING_KEY
from support.server.http_client import CheckedClient
from support.waiting import until

OPTIONS = ArchiveOptions(interval=0.05)


class Site(NamedTuple):
    group: GroupMember
    bucket: FaultyBucket
    archiver: Archiver
    http: CheckedClient


class Sites:
    """``first`` is an archived group. Create it with ``running_sites``."""

    first: Site

    def __init__(self, root: Path, stack: AsyncExitStack) -> None:
        self._root = root
        self._stack = stack
        self._store = FaultyBucket()

    async def start(self, name: str, followed: Site | None = None, target: Target | None = None) -> Site:
        """Start a group, and wait until it has an archive or a state.

        With ``followed``, it is a standby of that site, or a restore of it to ``target``.
        """
        members, bucket = Members(self._root), self._store.at(f"s3://{name}")
        members.options = members.options._replace(unarchived_entries=1000, unarchived_bytes=1 << 20)
        self._stack.push_async_callback(members.close)
        if followed is None:
            await members.begin(name)
        else:
            archive, start = Archive(followed.bucket, [PUBLIC_KEY]), Start(Destination(bucket, PUBLIC_KEY), target)
            await members.open(name, 1, source=ArchiveSource(members.runtime, archive, OrderBook(), start))
        group = members.groups[name]
        archiver = Archiver(group, bucket, SIGNING_KEY, OPTIONS)
        self._stack.callback(archiver.close)
        await until(lambda: group.safe_index or (group.standby_state and not target), f"the start of {name}")
        return Site(group, bucket, archiver, await self.serve(group, archiver))

    async def serve(self, group: GroupMember, archiver: Archiver | None, access: Access | None = None) -> CheckedClient:
        """Serve a member as a node with this archiver would."""
        http = await CheckedClient.open(
            client_application(group.setup.runtime, group, access=access, archiver=archiver)
        )
        self._stack.push_async_callback(http.close)
        return http


@asynccontextmanager
async def running_sites(root: Path) -> AsyncIterator[Sites]:
    async with AsyncExitStack() as stack:
        sites = Sites(root, stack)
        sites.first = await sites.start("first")
        yield sites
