"""The sites of a money world. Each has its own machines and network, and each machine its own way to the store."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.objects import public_key_of
from raftgroup.archive.reader import Archive
from raftgroup.archive.source import ArchiveSource, Destination, Start
from raftgroup.archive.writer import Archiver
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.member import GroupMember
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from support.faults.bucket import FaultyBucket
from support.faults.disk import FaultyDisk
from support.faults.network import FaultyNetwork
from support.simulation.machine import ACCOUNTS
from support.simulation.money.invariants import HistoryBook
from support.simulation.node import End, Environment, Node
from support.simulation.runtime import Clock

if TYPE_CHECKING:
    from support.simulation.money.world import MoneyWorld

T = TypeVar("T")
USUAL_DELAY = 0.03  # seconds to the store, and back


class Storage(NamedTuple):
    """The URL of an archive, and its key."""

    url: str
    key: Ed25519PrivateKey


class Source(NamedTuple):
    """The archive from which a site starts. The site fills in the destination of ``start``."""

    url: str
    start: Start


class StoreAccess(FaultyBucket):
    """The objects of one URL, with the faults of one machine."""

    def __init__(self, machine: Machine, url: str) -> None:
        super().__init__(machine.site.random, url)
        self.objects = machine.site.world.store.at(url).objects
        self._machine = machine

    def at(self, url: str) -> StoreAccess:
        return StoreAccess(self._machine, url)

    async def create(self, name: str, data: bytes) -> bool:
        if name.startswith("fences/"):  # so that the old group can archive more in the middle of a takeover
            await asyncio.sleep(self._machine.site.fence_delay)
        return await super().create(name, data)

    async def _travel(self) -> None:
        await asyncio.sleep(self._machine.store_delay * self._random.random() ** 3)
        if self._random.random() < self._machine.store_failures:
            raise ArchiveError(Reason.UNAVAILABLE, "the request failed")


class Machine(Node):
    """``store_failures`` is the share of failed requests to the store, and ``store_delay`` their longest delay."""

    def __init__(self, name: str, site: Site, environment: Environment) -> None:
        clock = Clock(1.0, int(site.random.gauss(0, 100)))
        super().__init__(name, str(site.world.seed), environment, clock)
        self.site = site
        self.storage = site.storage
        self.archiver: Archiver | None = None
        self.store_failures = 0.0
        self.store_delay = USUAL_DELAY

    @property
    def incarnation(self) -> str:
        """Empty unless this machine runs a member."""
        return self.replica.identity.incarnation.hex() if self.replica is not None else ""

    async def _open(self, setup: GroupSetup) -> None:
        world, bucket = self.site.world, StoreAccess(self, self.storage.url)
        if (source := self.site.source) is not None:
            start = source.start._replace(destination=Destination(bucket, public_key_of(self.storage.key)))
            archive = Archive(bucket.at(source.url), world.public_keys)
            setup = setup._replace(source=ArchiveSource(setup.runtime, archive, setup.machine, start))
        group = self.group = await GroupMember.open(setup)
        group.on_applied.append(lambda applied: world.invariants.applied(group, applied))
        self.archiver = Archiver(group, bucket, self.storage.key, world.archive_options)

    async def call(self, job: Callable[[GroupMember], Awaitable[T]], timeout: float = 3.0) -> T:
        """Run a job in this machine's process, for a caller in another one. The answer may be lost."""
        world, runtime, group = self.site.world, self.runtime, self.group
        answer: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

        async def serve(group: GroupMember) -> None:
            await asyncio.sleep(world.request_delay())
            try:
                result: Any = await job(group)
            except (GroupError, ArchiveError) as error:
                result = error
            await asyncio.sleep(world.request_delay())
            if not answer.done():
                answer.set_result(OutcomeUnknown("the answer was lost") if world.loses_an_answer() else result)

        if runtime is None or group is None:
            raise Unavailable("not_online")
        runtime.spawn(serve(group), "serve a request")
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                await answer
        result = OutcomeUnknown("no answer came") if answer.cancelled() else answer.result()
        if isinstance(result, Exception):
            raise result
        return result


class Site:
    """The machines of one group, and of its recoveries. The faults of ``schedule`` take it in place of a world."""

    clients = ()

    def __init__(self, world: MoneyWorld, name: str, size: int, source: Source | None) -> None:
        self.world = world
        self.name = name
        self.source = source
        self.storage = world.new_storage()
        self.has_started = False
        self.random = Random(f"{world.seed} site {name}")
        self.fence_delay = self.random.choice((0.0, 1.0))  # seconds
        self.scheduler, self.later = world.scheduler, world.later
        self.peers = FaultyNetwork(world.runtime, self.random)
        self.client_network = FaultyNetwork(world.runtime, self.random)  # stays idle; see ``Machine.call``
        parts = (self.peers, self.client_network, ACCOUNTS._replace(machine=lambda version: HistoryBook()))
        options = (world.options._replace(initial_size=size), world.store_options, (100e-6, 10e-3))
        environment = Environment(
            self.scheduler, world.invariants, *parts, *options, world.failed, lambda node: None, None
        )
        names = [f"{name}{number}" for number in range(1, size + 1)]
        self.nodes = {name: Machine(name, self, environment) for name in names}
        for node in self.nodes.values():
            node.restart_at = self.scheduler.now + self.random.random() * 0.5

    def start_on(self, volumes: dict[Machine, FaultyDisk]) -> None:
        """Give the machines, before their first start, the volumes and the configuration of those of another site."""
        self.has_started = True
        for node, (original, disk) in zip(self.nodes.values(), volumes.items(), strict=True):
            node.disk, node.member_name = disk, original.member_name
            node.storage, node.given = original.storage, original.given

    def leader(self) -> Machine | None:
        return next((node for node in self.nodes.values() if node.replica and node.replica.leads), None)

    def destroy(self) -> None:
        """Lose all disks."""
        for node in self.nodes.values():
            node.end(End.POWER, "permanently")
        self.nodes.clear()
