"""A simulated machine with its disk, and the node process that starts and ends on it."""

from __future__ import annotations

import errno
from collections.abc import Callable
from enum import Enum
from random import Random
from typing import NamedTuple

from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.member import GroupMember
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.raft import Member
from raftgroup.sessions.envelope import UnknownFormat
from raftgroup.storage import DiskFull, Identity, StorageError, StoreOptions
from support.faults.disk import FaultyDisk, SimulatedCrash
from support.faults.network import FaultyNetwork
from support.simulation.frontend import Frontend
from support.simulation.invariants import Invariants, WatchedReplica
from support.simulation.machine import Workload
from support.simulation.runtime import Clock, Durations, SimulatedRuntime
from support.simulation.scheduler import Scheduler
from support.simulation.sockets import SocketNetwork

DIRECTORY = "/data"
HAND_OVER_SECONDS = 2.0
GROUP = b"simulated group."
KEY = b"simulated key"
ENDS_A_NODE = (errno.EIO, errno.EROFS)  # a node waits for other errors of the file system to end


class End(Enum):
    """How a process ends."""

    POWER = "power"  # the machine stops: unsynced bytes are lost, sector by sector
    KILL = "kill"  # the page cache stays


class Copy(NamedTuple):
    """A snapshot of a member's volume, taken when its log ended at ``last_index``."""

    disk: FaultyDisk
    member: Member
    last_index: int
    incarnation: bytes


class Environment(NamedTuple):
    """What the machines of a world share."""

    scheduler: Scheduler
    invariants: Invariants
    peers: FaultyNetwork
    clients: FaultyNetwork
    workload: Workload
    options: ReplicaOptions
    store_options: StoreOptions
    disk_seconds: tuple[float, float]  # how long a job of a worker takes
    on_unexpected: Callable[[str, BaseException], None]
    on_refused: Callable[[Node], None]  # called when a node rejects its damaged directory
    sockets: SocketNetwork | None  # if set, members use it instead of ``peers``


class Node:
    def __init__(self, name: str, seed: str, environment: Environment, clock: Clock) -> None:
        self.name = name
        self.member_name = name  # differs on a machine that runs a copy of another one
        self.clock = clock
        self.group: GroupMember | None = None
        self.watched: WatchedReplica | None = None
        self.runtime: SimulatedRuntime | None = None
        self.restart_at: float | None = None  # None if no start is scheduled
        self.given = b""  # the configured incarnation
        self.starts = 0
        self.version = 1  # highest supported version of the state machine
        self.damaged: int | None = None  # ``starts`` when the disk was damaged, until a later start succeeds
        self.trap: Callable[[Replica], bool] | None = None  # power is lost soon after this returns True
        self.disk = FaultyDisk(Random(f"{seed} disk {name}"))
        self.is_busy = True  # it may read requests late, until the faults are removed
        self.copy: Copy | None = None
        self._random = Random(f"{seed} node {name}")
        self.environment = environment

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

    # --- start and end ------------------------------------------------------------------------------------------------

    def boot(self) -> None:
        if self.up:
            return
        environment = self.environment
        environment.scheduler.note(self.name, "starts")
        self.starts += 1
        self.restart_at = None
        self.clock.start = self._random.random() * 1e6
        runtime = self.runtime = SimulatedRuntime(
            environment.scheduler,
            self.name,
            Random(self._random.getrandbits(64)),
            self._failed,
            self._stopped,
            clock=self.clock,
            durations=Durations(Random(self._random.getrandbits(64)), *environment.disk_seconds),
        )
        self.disk.before = runtime.before_operation
        if environment.sockets is None:
            channel = environment.peers.attach(self.member_name, runtime)
        else:
            channel = environment.sockets.attach(self.member_name, runtime).channel(GROUP, KEY)
        Frontend(runtime, environment.clients.attach(self.name, runtime), lambda: self.group, lambda: self.is_busy)
        setup = GroupSetup(
            runtime,
            self.disk,
            DIRECTORY,
            channel,
            environment.workload.machine(self.version),
            GROUP,
            self.member_name,
            environment.options._replace(incarnation=self.given),
            environment.store_options,
            self._failed,
        )
        runtime.spawn(self._open(setup), "open")

    async def _open(self, setup: GroupSetup) -> None:
        start = self.starts
        self.group = await GroupMember.open(setup)
        if self.damaged is not None and start > self.damaged:
            self.damaged = None
            self.environment.scheduler.note(self.name, "opened its damaged disk")

    def end(self, how: End, why: str = "") -> None:
        """End the process immediately."""
        runtime = self.runtime
        if runtime is None:
            return
        environment = self.environment
        environment.scheduler.note(self.name, f"ends ({how.value}) {why}".rstrip())
        self.runtime = self.group = self.watched = None
        environment.peers.detach(self.member_name)
        environment.clients.detach(self.name)
        if environment.sockets is not None and how is End.KILL:
            environment.sockets.reset(self.name)
        disk = self.disk

        def cut_short() -> None:
            disk.crash_at = disk.operations + self._random.randrange(4)

        runtime.end(cut_short)
        self.disk = disk.crash() if how is End.POWER else disk.kill()

    def set_disk_speed(self, disk_seconds: tuple[float, float]) -> None:
        self.environment = self.environment._replace(disk_seconds=disk_seconds)
        if self.runtime is not None:
            self.runtime.durations = Durations(Random(self._random.getrandbits(64)), *disk_seconds)

    def wipe(self) -> None:
        """Replace the disk by an empty one."""
        assert not self.up
        self.environment.scheduler.note(self.name, "has a new disk")
        self.damaged = None
        self.disk = FaultyDisk(Random(self._random.getrandbits(64)))

    def copy_disk(self) -> None:
        replica, identity = self.replica, self.identity
        if replica is not None and identity is not None and replica.phase is Phase.MEMBER and self.damaged is None:
            member = Member(self.name, identity.member_id)
            self.copy = Copy(self.disk.copy(), member, replica.node.last_index, identity.incarnation)

    def put_copy_back(self) -> None:
        """End the process and restore the disk from its copy."""
        assert self.copy is not None
        self.end(End.POWER, "and finds an old copy of its disk")
        self.disk = self.copy.disk.copy()

    def _stopped(self, crash: SimulatedCrash) -> None:
        """Handle a power failure during a disk operation."""
        self.end(End.POWER, str(crash))
        self._restart_later(3.0)

    def _failed(self, error: BaseException) -> None:
        """Handle an error that ends the process. The run fails unless an injected fault explains the error."""
        if self.damaged is not None and isinstance(error, StorageError) and not isinstance(error, DiskFull):
            if self.group is None:
                self.environment.on_refused(self)
            else:  # the next start may not need the damaged file
                self.end(End.KILL, f"with an error: {error}")
                self._restart_later(3.0)
            return
        if isinstance(error, UnknownFormat) and self.version == 1:
            self.end(End.KILL, f"with an error: {error}")
            self.version = 2
            self._restart_later(3.0)
            return
        if not isinstance(error, DiskFull) and not (isinstance(error, OSError) and error.errno in ENDS_A_NODE):
            self.environment.on_unexpected(self.name, error)
            return
        self.end(End.KILL, f"with an error: {error}")
        self._restart_later(3.0)

    def _restart_later(self, most: float) -> None:
        self.restart_at = self.environment.scheduler.now + self._random.random() * most

    def stop(self, seconds: float) -> None:
        """Stop the process gracefully: transfer the leadership and close the log."""
        runtime, group = self.runtime, self.group
        if runtime is None or group is None:
            self.end_for(End.KILL, seconds)
        else:
            runtime.spawn(self._stop(group, seconds), "stop")

    async def _stop(self, group: GroupMember, seconds: float) -> None:
        self.environment.scheduler.note(self.name, "stops")
        await group.resign(HAND_OVER_SECONDS)
        await group.close()
        self.end_for(End.KILL, seconds)

    def upgrade(self, seconds: float) -> None:
        """Restart the process with the newer version."""
        self.end_for(End.KILL, seconds)
        self.version = 2

    def end_for(self, how: End, seconds: float) -> None:
        if self.up:
            self.end(how)
            self.restart_at = self.environment.scheduler.now + seconds

    # --- checks -------------------------------------------------------------------------------------------------------

    def after_event(self) -> None:
        replica = self.replica
        if replica is None or self.runtime is None:
            return
        if self.watched is None or self.watched.replica is not replica:
            self.watched = self.environment.invariants.begin(self.name, replica)
        self.environment.invariants.check(self.watched)
        if self.trap is not None and self.trap(replica):
            self.trap = None
            after = self._random.random() * self.environment.disk_seconds[1]
            self.runtime.call_later(after, self.end_for, End.POWER, self._random.random() * 2)

    def act(self, action: Callable[[Replica], None]) -> None:
        """Run ``action`` on the member's event loop, like an incoming request."""
        runtime = self.runtime
        if runtime is None:
            return

        def do() -> None:
            replica = self.replica
            if replica is not None:
                action(replica)
                replica.wake()

        runtime.call_soon(do)
