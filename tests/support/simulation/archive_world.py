"""Worlds in which the group writes an archive to a faulty store, and a copy for inspection starts from it.

Their seeds are ``ARCHIVE_SEEDS``. They have the faults and invariants of all worlds, and these invariants:

- A restore at N has the state that the group had at N. A restore at a time has the last entry that is not later.
- All members write the same bytes under the name of a log object.
- The position of the group names an object that was created.
- The group has recorded the newest gap. There is none if only the store fails, and members may keep enough entries.
- After the faults, the archive reaches the last change.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.catalog import Catalog, Retention
from raftgroup.archive.objects import LogName, public_key_of
from raftgroup.archive.reader import Archive, index_of
from raftgroup.archive.replay import Replay, verify
from raftgroup.archive.target import Target
from raftgroup.archive.writer import ArchiveOptions, Archiver
from raftgroup.groups.member import GroupMember
from raftgroup.groups.state.archive_state import Position
from raftgroup.groups.state.replicated import ReplicatedState
from support.faults.bucket import FaultyBucket
from support.simulation.fix.world import FIX_SEEDS, FixWorld
from support.simulation.invariants import InvariantBroken
from support.simulation.machine import Observe
from support.simulation.money.world import MONEY_SEEDS, MoneyWorld
from support.simulation.schedule import Fault, draw_schedule
from support.simulation.scheduler import Host
from support.simulation.successor import Successor
from support.simulation.world import HEALED_WITHIN, NotHealed, World, draw_shape

ARCHIVE_SEEDS = range(1_000_000_000, 2_000_000_000)
RESTORES = 4  # at random indexes of each chain
MAX_SECONDS = 10.0  # with faults
USUAL_DELAY = 0.03


def world_of(seed: int, faults: Sequence[Fault] | None = None) -> World | MoneyWorld:
    if seed in FIX_SEEDS:
        return FixWorld(seed, faults)
    if seed in MONEY_SEEDS:
        return MoneyWorld(seed, faults)
    return ArchiveWorld(seed, faults) if seed in ARCHIVE_SEEDS and not draw_shape(seed).copies else World(seed, faults)


class ArchiveWorld(World):
    """Of four seeds, one has faults of the store only, and another one loses the majority if it can."""

    def __init__(self, seed: int, faults: Sequence[Fault] | None = None) -> None:
        random = self._archive_random = Random(f"{seed} archive")
        self.only_the_store_fails, recovers = seed % 4 == 0, seed % 4 == 1
        shape = draw_shape(seed)
        kept = 1 << 20 if self.only_the_store_fails else random.choice((10, 100, 1 << 20))
        options = shape.options._replace(unarchived_entries=kept, unarchived_bytes=1 << 30)
        faults = draw_schedule(seed, shape.seconds) if faults is None else faults
        seconds = min(shape.seconds, MAX_SECONDS)
        shape = shape._replace(
            options=options, recovers=shape.recovers or recovers, seconds=seconds, clients=2, observers=0
        )
        super().__init__(
            seed, [] if self.only_the_store_fails else [fault for fault in faults if fault.at < seconds], shape
        )
        if recovers:
            self.schedule.append(Fault(random.uniform(3, shape.seconds), "lose_a_majority", f"{seed} majority"))
        self.bucket = FaultyBucket(random)
        self.bucket.on_create = self._on_create
        self.key = Ed25519PrivateKey.from_private_bytes(random.randbytes(32))
        retention = random.choice((Retention(), Retention(), Retention(snapshots=1), Retention(3 / 86_400, 2)))
        self.archive_options = ArchiveOptions(random.choice((0.2, 1.0)), 4096, 1.0, retention=retention)
        self._created: dict[str, bytes] = {}
        self._archiving: dict[str, GroupMember] = {}  # by machine
        self.successor = Successor(self, self._network("successors", lambda first, second: True))
        self._change_the_store()

    def restore_again(self, size: int, crash_in: int) -> Successor:
        """After the run, start another successor, whose nodes all lose power in the same operation of their disks."""
        self._runtime = self.process("restorer")
        self.scheduler.after_event = lambda host: self.successor.after_event(host.name)
        self.successor = Successor(self, self._network("successors", lambda first, second: True), size, crash_in)
        try:
            self._await_the_successor()
        finally:
            for process in self._processes:
                process.end()
        return self.successor

    def _await_the_successor(self) -> None:
        if not self._advance(self.successor.is_healthy, self._deadline()):
            raise NotHealed(f"the successor is not healthy: {self.successor.describe()}")

    def archive_in(self, bucket: FaultyBucket) -> Archive:
        return Archive(bucket, [public_key_of(self.key)])

    def check_state(self, who: str, incarnation: bytes, index: int, state_hash: int) -> None:
        """Check that the group had this hash at this index."""
        if state_hash != (known := self.invariants.hash_at(incarnation, index)):
            raise InvariantBroken(f"{who} has the state hash {state_hash:x} at {index}; the group had {known:x}")

    def _change_the_store(self) -> None:
        bucket, random = self.bucket, self._archive_random
        fault = (
            "works" if self._healing else random.choice(("works", "works", "is away", "flaps", "is slow", "is full"))
        )
        bucket.failure_rate = {"is away": 1.0, "flaps": 0.15}.get(fault, 0.0)
        bucket.longest_delay = 3.0 if fault == "is slow" else USUAL_DELAY
        bucket.is_full = fault == "is full"
        if not self._healing:
            self.scheduler.note("store", fault)
            self.happened[f"the store {fault}"] += 1
            self.later(random.uniform(0.5, 4), self._change_the_store)

    def _heal(self) -> None:
        super()._heal()
        self._change_the_store()

    def _on_create(self, name: str, data: bytes) -> None:
        self.scheduler.note("store", f"create {name}")
        self.checked["objects written twice"] += name in self._created
        if self._created.setdefault(name, data) != data and LogName.parse(name) is not None:
            raise InvariantBroken(f"two members write different bytes as {name}")

    def _after_event(self, host: Host) -> None:
        super()._after_event(host)
        self.successor.after_event(host.name)
        node = self.nodes.get(host.name)
        if node is None or node.group is None:
            return
        if self._archiving.get(node.name) is not node.group:
            self._archiving[node.name] = node.group
            Archiver(node.group, self.bucket, self.key, self.archive_options)
        if node.replica and (name := node.replica.state.archive.position.name) and name not in self._created:
            raise InvariantBroken(f"the position of {node.name} is {name}, which was never created")

    def _final_requests(self) -> None:
        super()._final_requests()
        changed = self._state().last_change_index
        if not self._advance(lambda: self._state().archive.position.index >= changed, self._deadline()):
            raise NotHealed(f"the archive did not reach {changed}: {self._state().archive}")
        frozen = FaultyBucket()
        frozen.objects = dict(self.bucket.objects)
        check = self._check_archive(self.archive_in(frozen), self._state().archive.position)
        checking = self._runtime.spawn(check, "check the archive")
        self._advance(checking.done, self._deadline())
        checking.result()
        self._await_the_successor()
        self._healthy, self._index_to_reach = False, 0
        self._advance(self._is_healthy, self._deadline())  # the remaining checks need a leader

    def _deadline(self) -> float:
        return self.scheduler.now + HEALED_WITHIN

    def _state(self) -> ReplicatedState:
        return max((node.replica.state for node in self.nodes.values() if node.replica), key=lambda state: state.index)

    async def _check_archive(self, archive: Archive, position: Position) -> None:
        catalog = await archive.catalog()
        if catalog.incarnation != self.invariants.incarnation.hex():
            raise InvariantBroken(f"incarnation {catalog.incarnation} owns the archive, but isn't that of the group")
        catalog.chain_of(position.index)
        self._check_gaps(catalog, position)
        machine = self.shape.workload.machine(2)
        for chain in catalog.chains:
            await verify(self._runtime, archive, machine, chain)
            for index in self._archive_random.choices(range(max(chain.first, 1), chain.last + 1), k=RESTORES):
                replay = Replay(self._runtime, archive, machine)
                await replay.restore(catalog, Target(index))
                state = replay.state
                self.check_state("a restore", self.invariants.incarnation, index, state.state_hash)
                if state.index != index or self.invariants.observed(index) not in (
                    None,
                    state.machine.query(Observe()),
                ):
                    raise InvariantBroken(f"a restore at {index} differs from what readers saw there")
                await self._check_time(archive, catalog, state.now_ms)
                self.checked["restores"] += 1

    def _check_gaps(self, catalog: Catalog, position: Position) -> None:
        gaps = [gap for gap in catalog.gaps if gap.last <= position.index]
        self.checked["gaps"] += len(gaps)
        if any(self.archive_options.retention):
            gaps = [
                gap for gap in gaps if not self._was_created(gap.first)
            ]  # a late writer can repeat what has expired
        if gaps and (position.last_gap is None or position.last_gap.last < gaps[-1].first):
            raise InvariantBroken(f"the archive has {gaps}, but the group has recorded {position.last_gap}")
        if gaps and self.only_the_store_fails:
            raise InvariantBroken(f"the archive has {gaps}, although the members could keep all entries")

    def _was_created(self, index: int) -> bool:
        return any(log.first <= index <= log.last for log in filter(None, map(LogName.parse, self._created)))

    async def _check_time(self, archive: Archive, catalog: Catalog, time_ms: int) -> None:
        times = {index: each.now_ms for index, each in sorted(self.invariants.answers.items()) if index <= catalog.end}
        if not time_ms or list(times.values()) != sorted(times.values()):
            return  # unit tests cover a log time that was set back
        try:
            found = await index_of(archive, catalog, Target(time_ms=time_ms))
        except ArchiveError as error:
            if error.reason in (Reason.GAP, Reason.OUT_OF_RANGE) and (catalog.gaps or catalog.chains[0].first):
                return
            raise
        wanted = min((index - 1 for index, now_ms in times.items() if now_ms > time_ms), default=catalog.end)
        if found != wanted and not (found > wanted and catalog.gaps):  # ``Replay.restore`` rejects the latter
            raise InvariantBroken(f"the last entry until {time_ms} is {wanted}, but a restore selects {found}")
