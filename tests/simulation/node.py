"""One simulated machine with its disk, and the lives of the process on it."""

from __future__ import annotations

import errno
from collections.abc import Callable
from enum import Enum
from random import Random
from typing import NamedTuple

from faults.disk import FaultyDisk, SimulatedCrash
from faults.network import FaultyNetwork
from orderbook.groups.group import Group, GroupSetup
from orderbook.groups.options import ReplicaOptions
from orderbook.groups.replica import Phase, Replica
from orderbook.raft import Member
from orderbook.sessions.envelope import UnknownFormat
from orderbook.storage import DiskFull, Identity, StorageError, StoreOptions
from simulation.frontend import Frontend
from simulation.laws import Laws, Life
from simulation.machine import Kind
from simulation.runtime import Clock, Durations, SimulatedRuntime
from simulation.scheduler import Scheduler
from simulation.sockets import SocketNetwork

DIRECTORY = "/data"
HAND_OVER_SECONDS = 2.0
GROUP = b"simulated group."
KEY = b"simulated key"
ENDS_A_NODE = (errno.EIO, errno.EROFS)  # whatever else keeps a file system from growing is waited for


class End(Enum):
    """How a process ends."""

    POWER = "power"  # the machine stops: unsynced bytes are lost, sector by sector
    KILL = "kill"  # the page cache stays


class Copy(NamedTuple):
    """A snapshot of a member's volume, of when its log ended at ``last_index``."""

    disk: FaultyDisk
    member: Member
    last_index: int
    incarnation: bytes


class Surroundings(NamedTuple):
    """What the machines of a world share."""

    scheduler: Scheduler
    laws: Laws
    peers: FaultyNetwork
    clients: FaultyNetwork
    kind: Kind
    options: ReplicaOptions
    store_options: StoreOptions
    disk_seconds: tuple[float, float]  # how long a job of a worker takes
    on_unexpected: Callable[[str, BaseException], None]
    on_refused: Callable[[Node], None]  # a damaged directory
    sockets: SocketNetwork | None  # if set, members use it instead of ``peers``


class Node:
    def __init__(self, name: str, seed: str, around: Surroundings, clock: Clock) -> None:
        self.name = name
        self.member_name = name  # differs on a machine that runs a copy of another one
        self.clock = clock
        self.group: Group | None = None
        self.life: Life | None = None
        self.runtime: SimulatedRuntime | None = None
        self.restart_at: float | None = None  # None: up, or down until somebody starts it
        self.given = b""  # the incarnation that was recorded elsewhere
        self.lives = 0
        self.version = 1  # of the machine's rules: the highest that its program knows
        self.damaged: int | None = None  # the disk is, until a life after this one has opened it
        self.trap: Callable[[Replica], bool] | None = None  # power is lost soon after this comes true
        self.disk = FaultyDisk(Random(f"{seed} disk {name}"))
        self.copy: Copy | None = None
        self._random = Random(f"{seed} node {name}")
        self.surroundings = around

    @property
    def up(self) -> bool:
        return self.runtime is not None

    @property
    def replica(self) -> Replica | None:
        return self.group.replica if self.group is not None else None

    @property
    def member_id(self) -> int:
        """0 while the process is down or has not drawn one."""
        return self.identity.member_id if self.identity is not None else 0

    @property
    def identity(self) -> Identity | None:
        return self.group.identity if self.group is not None else None

    @property
    def waits_to_be_added(self) -> bool:
        return self.up and self.group is not None and self.replica is None

    # --- lives --------------------------------------------------------------------------------------------------------

    def boot(self) -> None:
        if self.up:
            return
        around = self.surroundings
        around.scheduler.note(self.name, "starts")
        self.lives += 1
        self.restart_at = None
        self.clock.start = self._random.random() * 1e6
        runtime = self.runtime = SimulatedRuntime(
            around.scheduler,
            self.name,
            Random(self._random.getrandbits(64)),
            self._failed,
            self._stopped,
            clock=self.clock,
            durations=Durations(Random(self._random.getrandbits(64)), *around.disk_seconds),
        )
        self.disk.before = runtime.before_operation
        if around.sockets is None:
            channel = around.peers.attach(self.name, runtime)
        else:
            channel = around.sockets.attach(self.member_name, runtime).channel(GROUP, KEY)
        Frontend(runtime, around.clients.attach(self.name, runtime), lambda: self.group)
        setup = GroupSetup(
            runtime,
            self.disk,
            DIRECTORY,
            channel,
            around.kind.machine(self.version),
            GROUP,
            self.member_name,
            around.options._replace(incarnation=self.given),
            around.store_options,
            self._failed,
        )
        runtime.spawn(self._open(setup), "open")

    async def _open(self, setup: GroupSetup) -> None:
        life = self.lives
        self.group = await Group.open(setup)
        if self.damaged is not None and life > self.damaged:
            self.damaged = None
            self.surroundings.scheduler.note(self.name, "opened its damaged disk")

    def end(self, how: End, why: str = "") -> None:
        """The process is gone, at once."""
        runtime = self.runtime
        if runtime is None:
            return
        around = self.surroundings
        around.scheduler.note(self.name, f"ends ({how.value}) {why}".rstrip())
        self.runtime = self.group = self.life = None
        around.peers.detach(self.name)
        around.clients.detach(self.name)
        if around.sockets is not None and how is End.KILL:
            around.sockets.reset(self.name)
        disk = self.disk

        def cut_short() -> None:
            disk.crash_at = disk.operations + self._random.randrange(4)

        runtime.end(cut_short)
        self.disk = disk.crash() if how is End.POWER else disk.kill()

    def wipe(self) -> None:
        """Another machine takes the name: an empty disk."""
        assert not self.up
        self.surroundings.scheduler.note(self.name, "has a new disk")
        self.damaged = None
        self.disk = FaultyDisk(Random(self._random.getrandbits(64)))

    def copy_disk(self) -> None:
        replica, identity = self.replica, self.identity
        if replica is not None and identity is not None and replica.phase is Phase.MEMBER and self.damaged is None:
            member = Member(self.name, identity.member_id)
            self.copy = Copy(self.disk.copy(), member, replica.node.last_index, identity.incarnation)

    def put_copy_back(self) -> None:
        """The process ends, and the next one finds the disk as it was when it was copied."""
        assert self.copy is not None
        self.end(End.POWER, "and finds an old copy of its disk")
        self.disk = self.copy.disk.copy()

    def _stopped(self, crash: SimulatedCrash) -> None:
        """The machine stopped in the middle of an operation on its disk."""
        self.end(End.POWER, str(crash))
        self._restart_later(3.0)

    def _failed(self, error: BaseException) -> None:
        """The process ends itself. It may where the disk failed it; otherwise the world has its finding."""
        if self.damaged is not None and isinstance(error, StorageError) and not isinstance(error, DiskFull):
            if self.group is None:
                self.surroundings.on_refused(self)
            else:  # it may be able to do without what it can't read
                self.end(End.KILL, f"by itself: {error}")
                self._restart_later(3.0)
            return
        if isinstance(error, UnknownFormat) and self.version == 1:
            self.end(End.KILL, f"by itself: {error}")
            self.version = 2
            self._restart_later(3.0)
            return
        if not isinstance(error, DiskFull) and not (isinstance(error, OSError) and error.errno in ENDS_A_NODE):
            self.surroundings.on_unexpected(self.name, error)
            return
        self.end(End.KILL, f"by itself: {error}")
        self._restart_later(3.0)

    def _restart_later(self, most: float) -> None:
        self.restart_at = self.surroundings.scheduler.now + self._random.random() * most

    def stop(self, seconds: float) -> None:
        """The process ends in good order: its leadership is handed over, its log closed."""
        runtime, group = self.runtime, self.group
        if runtime is None or group is None:
            self.end_for(End.KILL, seconds)
        else:
            runtime.spawn(self._stop(group, seconds), "stop")

    async def _stop(self, group: Group, seconds: float) -> None:
        self.surroundings.scheduler.note(self.name, "stops")
        await group.resign(HAND_OVER_SECONDS)
        await group.close()
        self.end_for(End.KILL, seconds)

    def upgrade(self, seconds: float) -> None:
        """A newer program takes the place of this one."""
        self.end_for(End.KILL, seconds)
        self.version = 2

    def end_for(self, how: End, seconds: float) -> None:
        if self.up:
            self.end(how)
            self.restart_at = self.surroundings.scheduler.now + seconds

    # --- watched ------------------------------------------------------------------------------------------------------

    def after_event(self) -> None:
        replica = self.replica
        if replica is None or self.runtime is None:
            return
        if self.life is None or self.life.replica is not replica:
            self.life = self.surroundings.laws.begin(self.name, replica)
        self.surroundings.laws.check(self.life)
        if self.trap is not None and self.trap(replica):
            self.trap = None
            after = self._random.random() * self.surroundings.disk_seconds[1]
            self.runtime.call_later(after, self.end_for, End.POWER, self._random.random() * 2)

    def act(self, action: Callable[[Replica], None]) -> None:
        """Do something to the member as if a request had come in."""
        runtime = self.runtime
        if runtime is None:
            return

        def do() -> None:
            replica = self.replica
            if replica is not None:
                action(replica)
                replica.wake()

        runtime.call_soon(do)
