"""Groups of a ``Counter`` that write and read archives in one store, on a virtual clock and without random faults."""

from __future__ import annotations

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Sequence
from random import Random
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from raftgroup.archive.objects import public_key_of
from raftgroup.archive.reader import Archive
from raftgroup.archive.source import ArchiveSource, Destination, Start
from raftgroup.archive.target import END, Target
from raftgroup.archive.writer import ArchiveOptions, Archiver
from raftgroup.groups import administration
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.member import GroupMember
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.archive_state import ArchiveState, Origin, Promotion
from raftgroup.raft import Member
from raftgroup.sessions.errors import RequestRejected
from raftgroup.state_machine import ApplyContext, RawEvent
from raftgroup.storage import StoreOptions
from support.faults.bucket import FaultyBucket
from support.faults.disk import FaultyDisk
from support.faults.network import Conditions, FaultyNetwork
from support.groups.counter_machine import Counter
from support.simulation.runtime import SimulatedRuntime
from support.simulation.scheduler import Scheduler

KEY, OTHER_KEY = (Ed25519PrivateKey.from_private_bytes(bytes([number]) * 32) for number in (1, 2))
SECONDS = 60.0  # of virtual time
OPTIONS = ReplicaOptions(
    tick=0.2, announce_every=0.5, tail_entries=5, unarchived_entries=1 << 20, unarchived_bytes=1 << 30
)
STORE = StoreOptions(segment_bytes=1 << 16, watermark_bytes=1 << 16, ballast_snapshot_bytes=1 << 16)


class Ledger(Counter):
    """Reports its total as its counter, and its takeovers as events."""

    def counters(self) -> tuple[int, ...]:
        return (self.total,)

    def taken_over(self, context: ApplyContext, counters: Sequence[int], predecessors: int) -> list[RawEvent]:
        self.closed.append(["taken over", *counters, predecessors])
        return []


class Site:
    """The nodes of one group. The first one is asked."""

    def __init__(self, sites: Sites, size: int) -> None:
        self.members: list[GroupMember] = []
        self.archivers: list[Archiver] = []
        self.sources: list[ArchiveSource] = []
        self.network = FaultyNetwork(sites.runtime, sites.runtime.random, Conditions(), lambda one, other: True)
        self._sites = sites
        self._size = size
        self._disks: list[FaultyDisk] = []

    async def open(self, source: ArchiveSource | None, disk: FaultyDisk | None = None) -> None:
        runtime, name = self._sites.runtime, f"n{len(self.members)}"
        self._disks.append(disk or FaultyDisk(runtime.random))
        parts = (self._disks[-1], "/data", self.network.attach(name, runtime), Ledger(1), bytes(16), name)
        options = OPTIONS._replace(initial_size=self._size)
        setup = GroupSetup(runtime, *parts, options, STORE, self._sites.failures.append, source=source)
        self.members.append(await GroupMember.open(setup))

    def configure(self, host: str, key: Ed25519PrivateKey = KEY, only: int | None = None, **options: Any) -> None:
        """Give all members, or the one with the number ``only``, another archiver."""
        for number, member in enumerate(self.members):
            if only in (None, number):
                for old in self.archivers[number : number + 1]:
                    old.close()
                settings = ArchiveOptions(interval=1.0)._replace(**options)
                self.archivers[number : number + 1] = [Archiver(member, self._sites.bucket_at(host), key, settings)]

    @property
    def group(self) -> GroupMember:
        return self.members[0]

    @property
    def archiver(self) -> Archiver:
        return self.archivers[0]

    @property
    def source(self) -> ArchiveSource:
        return self.sources[0]

    @property
    def archive(self) -> ArchiveState:
        return self.group.state.archive

    @property
    def takeovers(self) -> list[list[int]]:
        """The counter and the number of predecessors of each takeover."""
        return [row[1:] for row in self.group.machine.closed if row[0] == "taken over"]

    async def online(self) -> Site:
        await self.group.when(SECONDS).online()
        return self

    async def total(self) -> int:
        return (await self.group.query("total")).value

    async def add(self, amount: int) -> int:
        """Execute a command, and return an index at or after it."""
        await self.group.execute(["add", amount])
        return self.group.applied_index

    async def add_safely(self, *amounts: int, timeout: float = SECONDS) -> int:
        """Execute commands, each in a separate object."""
        for amount in amounts:
            await self.group.until_safe(index := await self.add(amount), timeout)
        return index

    async def archive_a_snapshot(self) -> None:
        before, options = self.archive.position.snapshot_index, self.archiver.options
        await administration.snapshot(self.group)
        self.archiver.options = options._replace(snapshot_interval=0)
        await self.add_safely(0)
        await eventually(lambda: self.archive.position.snapshot_index > before)
        self.archiver.options = options

    async def promote(self, **options: Any) -> Origin:
        await eventually(lambda: all(member.state is not None for member in self.members))
        origin = await administration.promote(self.group, Promotion("admin", 0, **options), SECONDS)
        await self.online()
        return origin

    async def lose_majority(self) -> None:
        """Cut the first member off when the archive is complete."""
        await self.group.resign(SECONDS)  # an election would add an entry to the archive
        await asyncio.sleep(3)
        self.network.partition(["n0"], [member.identity.name for member in self.members[1:]])
        await eventually(lambda: self.group.leader is None)

    async def recover(self, force: bool = False) -> None:
        identity, node = self.group.identity, self.group.replica.node
        await self.group.recover(Member(identity.name, identity.member_id), node.last_term, node.last_index, "", force)
        await self.online()

    async def back_up_volumes(self) -> list[FaultyDisk]:
        """Return snapshots of all volumes, taken at one moment when the group is idle."""
        await asyncio.sleep(3)
        return [disk.copy() for disk in self._disks]

    async def stop(self) -> None:
        for archiver in self.archivers:
            archiver.close()
        for member in self.members:
            await member.close()


class Sites:
    def __init__(self) -> None:
        self.failures: list[BaseException] = []
        self.runtime = SimulatedRuntime(Scheduler(), "all", Random(0), self.failures.append, self.failures.append)
        self._store = FaultyBucket()

    def bucket_at(self, name: str) -> FaultyBucket:
        return self._store.at(f"memory://{name}")

    def objects(self, host: str, kind: str) -> list[str]:
        return sorted(name for name in self.bucket_at(host).objects if f"/{kind}" in name)

    async def begin(self, host: str = "a", size: int = 1, key: Ed25519PrivateKey = KEY) -> Site:
        site = Site(self, size)
        for _ in range(size):
            await site.open(None)
        site.configure(host, key)
        return await site.online()

    async def start_from(self, volumes: list[FaultyDisk], host: str = "a") -> Site:
        """Start a group from a backup of its volumes, in a separate network. Without ``host``, it has no archiver."""
        site = Site(self, len(volumes))
        for disk in volumes:
            await site.open(None, disk.copy())
        if host:
            site.configure(host)
        return await site.online()

    def another_way_to(self, host: str, name: str) -> FaultyBucket:
        """Let the host ``name`` have the URL and the objects of ``host``, but faults of its own."""
        way, bucket = self.bucket_at(name), self.bucket_at(host)
        way.url, way.objects, way.places = bucket.url, bucket.objects, bucket.places | {bucket.url: way}
        return way

    async def standby(self, old: str, new: str, size: int = 1) -> Site:
        return await self.restore(old, new, size, target=None)

    async def restore(
        self, old: str, new: str, size: int = 1, target: Target | None = END, key: Any = KEY, **options: Any
    ) -> Site:
        """Start nodes that read the archive ``old``. Without ``new``, they make a copy."""
        site, destination = Site(self, size), Destination(self.bucket_at(new), public_key_of(key)) if new else None
        for _ in range(size):
            archive = Archive(self.bucket_at(old), [public_key_of(KEY)])
            site.sources.append(ArchiveSource(self.runtime, archive, Ledger(1), Start(destination, target, **options)))
            await site.open(site.sources[-1])
        if new:
            site.configure(new, key)
        return site


async def assert_fenced(site: Site) -> None:
    """Wait until a group has stopped because of what it has found in its archive."""
    await eventually(lambda: site.archive.is_fenced)
    assert site.group.safe_index == 0
    with pytest.raises(RequestRejected, match="demoted"):
        await site.add(1)


async def eventually(condition: Callable[[], Any]) -> Any:
    async with asyncio.timeout(SECONDS):
        while not (value := condition()):  # noqa: ASYNC110
            await asyncio.sleep(0.05)
    return value


def on_sites(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Run a test on the virtual clock. Its first argument is a new ``Sites``."""

    @functools.wraps(test)
    def run(**arguments: Any) -> None:
        sites = Sites()
        task = sites.runtime.spawn(test(sites, **arguments), "test")
        try:
            sites.runtime.scheduler.run_until(lambda: task.done() or bool(sites.failures), until=3600, max_steps=10**6)
            if sites.failures:
                raise sites.failures[0]
            task.result()
        finally:
            sites.runtime.end()

    run.__signature__ = inspect.Signature([*inspect.signature(test).parameters.values()][1:])
    return run
