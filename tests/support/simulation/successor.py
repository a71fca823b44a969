"""A second group that starts from the archive while the first one still writes it, as a copy for inspection.

Its nodes lose power at random times and within their disk operations, above all while they start the group. Invariants:

- The origin is a state that the first group had.
- The nodes start one incarnation, and have the same state at each index of it.
- No request is executed before the sessions of the first group have ended.
- The copy has no safe entries, and can't write to the archive of the first group. Its nodes are configured to try.

The ``money`` worlds have standbys and takeovers.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from raftgroup.archive.bucket import Reason
from raftgroup.archive.source import ArchiveSource, Start
from raftgroup.archive.writer import Archiver
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.member import GroupMember
from raftgroup.groups.state.replicated import Applied
from support.faults.disk import FaultyDisk
from support.faults.network import FaultyNetwork
from support.simulation.invariants import InvariantBroken
from support.simulation.node import DIRECTORY, GROUP
from support.simulation.runtime import SimulatedRuntime

if TYPE_CHECKING:
    from support.simulation.archive_world import ArchiveWorld

MAX_CRASHES = 3  # of each node


class Successor:
    """``size`` and ``crash_in`` replace the random size and crashes. Operations are counted from the origin on."""

    def __init__(self, world: ArchiveWorld, network: FaultyNetwork, size: int = 0, crash_in: int | None = None) -> None:
        self.crash_in = crash_in
        self.world = world
        self.network = network
        random = self.random = Random(f"{world.seed} successor")
        self.nodes = {
            f"s{number}": SuccessorNode(f"s{number}", self) for number in range(size or random.choice((1, 3, 3)))
        }
        self._incarnations: set[bytes] = set()
        self._hashes: dict[int, int] = {}
        start = random.uniform(0.5, 1.2) * world.shape.seconds
        for node in self.nodes.values():
            world.later(start - random.random() * 2, node.boot)

    def is_healthy(self) -> bool:
        nodes = self.nodes.values()
        is_refused = any(node.archiver is not None and node.archiver.failures[Reason.FOREIGN] for node in nodes)
        return is_refused and all(node.group is not None and node.group.is_online for node in nodes)

    def describe(self) -> str:
        return "; ".join(
            f"{name} {node.group.waits_for if node.group else 'down'}" for name, node in self.nodes.items()
        )

    def after_event(self, name: str) -> None:
        node = self.nodes.get(name)
        if node is None or (group := node.group) is None:
            return
        if (
            node.source.origin is not None
            and not node.is_doomed
            and (self.crash_in is not None or self.random.random() < 0.3)
        ):
            node.doom()
        if group.identity.incarnation:
            self._incarnations.add(group.identity.incarnation)
            if len(self._incarnations) > 1:
                raise InvariantBroken(f"{name} starts a second incarnation of the successor")

    def applied(self, group: GroupMember, applied: Applied) -> None:
        state, name = group.state, group.identity.name
        if state is None or (origin := state.archive.origin) is None:
            raise InvariantBroken(f"{name} applies {applied.log_index} without the restored state")
        self.world.check_state(f"the origin of {name}", origin.incarnation, origin.index, origin.state_hash)
        if state.sessions.by_id or state.archive.position.index or group.safe_index:
            raise InvariantBroken(f"{name} has sessions or the archive of the first group at {state.index}")
        if self._hashes.setdefault(state.index, state.state_hash) != state.state_hash:
            raise InvariantBroken(f"the members of the successor differ at {state.index}")


class SuccessorNode:
    def __init__(self, name: str, successor: Successor) -> None:
        self.name = name
        self.group: GroupMember | None = None
        self.archiver: Archiver | None = None
        self.is_doomed = False
        self.crashed_as_member = False
        self._successor = successor
        self._random = Random(successor.random.getrandbits(64))
        self._disk = FaultyDisk(self._random)
        self._crashes_left = self._random.randrange(MAX_CRASHES + 1) if successor.crash_in is None else 1

    def boot(self) -> None:
        successor, world = self._successor, self._successor.world
        random = Random(self._random.getrandbits(64))
        runtime = self.runtime = SimulatedRuntime(world.scheduler, self.name, random, world._world_failed, self._crash)
        world._processes.append(runtime)
        self._disk.before = runtime.before_operation
        machine = world.shape.workload.machine(2)
        self.source = ArchiveSource(runtime, world.archive_in(world.bucket), machine, Start(destination=None))
        channel = successor.network.attach(self.name, runtime)
        options = world.options._replace(initial_size=len(successor.nodes))
        parts = (runtime, self._disk, DIRECTORY, channel, machine, GROUP, self.name, options, world.shape.store_options)
        runtime.spawn(self._open(GroupSetup(*parts, world._world_failed, source=self.source)), "open")

    async def _open(self, setup: GroupSetup) -> None:
        successor, world = self._successor, self._successor.world
        group = self.group = await GroupMember.open(setup)
        group.on_applied.append(lambda applied: successor.applied(group, applied))
        self.archiver = Archiver(group, world.bucket, world.key, world.archive_options)

    async def stop(self) -> None:
        """Stop gracefully, and start again later. A closed group must not use its directory."""

        def forbid(*operation: object) -> None:
            self._successor.world._world_failed(
                InvariantBroken(f"{self.name} uses its directory after it has released it")
            )

        await self.group.close()
        self._disk.before = forbid
        self.runtime.call_later(1.0, self._crash, "after a stop")

    def doom(self) -> None:
        """Lose power soon."""
        self.is_doomed = True
        if self._crashes_left:
            self._crashes_left -= 1
            if self._successor.crash_in is not None:
                self._disk.crash_at = self._disk.operations + self._successor.crash_in
            elif self._random.random() < 0.7:
                self._disk.crash_at = self._disk.operations + int(60 ** self._random.random()) - 1
            else:
                self.runtime.call_later(self._random.random(), self._crash, "at a random time")

    def _crash(self, why: object) -> None:
        world = self._successor.world
        world.scheduler.note(self.name, f"loses power: {why}")
        world.happened["a successor loses power"] += 1
        self.crashed_as_member = self.group is not None and self.group.replica is not None
        self.group, self.archiver, self.is_doomed = None, None, False
        self._successor.network.detach(self.name)
        self.runtime.end()
        self._disk = self._disk.crash()
        world.later(self._random.random() * 2, self.boot)
