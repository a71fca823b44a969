"""No acknowledged write is lost if the power fails or the process is killed at any file operation of a scripted run.

The model is the list of all states of the log, one for each record. After a crash, the recovered log must be one of
them, and not older than the last acknowledged one. The same applies to hard states.
"""

from __future__ import annotations

from random import Random

import pytest

from raftgroup.storage.types import EntryTuple, HardStateTuple
from support.faults.disk import FaultyDisk, SimulatedCrash
from support.storage.member import DIRECTORY, IDENTITY, SMALL, Member, entries, payload_of

LogState = dict[int, int]  # index -> term of every entry since the start


class ScriptedRun:
    """A scripted run of one member, and the writes that were acknowledged to it."""

    def __init__(self, disk: FaultyDisk, seed: int) -> None:
        self.disk = disk
        self.script = Random(seed)
        self.states: list[LogState] = [{}]
        self.hard_states: list[HardStateTuple] = [(0, 0, 0)]
        self.acknowledged = (0, 0)  # positions in the two lists
        self.identified = False
        self.snapshots: list[int] = []  # durable before this run
        self.offered: list[int] = []  # possibly durable
        self.member: Member | None = None

    def run(self) -> None:
        member = self.member = Member(self.disk, identify=False)
        member.store.identify(IDENTITY)
        self.identified = True
        term = 1
        for step in range(50):
            choice = self.script.random()
            if choice < 0.65:
                term += self.script.random() < 0.3
                self.write(member, term)
            elif choice < 0.85:
                self.snapshot(member)
            elif choice < 0.9:
                self.jump(member, term)
            else:
                member.now += 10
                assert member.store.health in ("ok", "stalled")
            for _ in range(self.script.randrange(4)):
                member.worker.step()
            assert not member.failures, step
        member.settle()

    def write(self, member: Member, term: int) -> None:
        state = self.states[-1]
        last = max(state, default=0)
        first = last + 1
        if self.script.random() < 0.3:
            first = max(last - self.script.randrange(4), max(self.offered, default=0) + 1, 1)
        batch: list[EntryTuple] = []
        for index in range(first, first + self.script.randrange(8)):
            state = {each: of for each, of in state.items() if each < index} | {index: term}
            self.states.append(state)
            batch.append((index, term, 0, payload_of(index, term, self.script.randrange(30, 300))))
        hard_state = (term, 7, last) if self.script.random() < 0.6 else None
        if hard_state is not None:
            self.hard_states.append(hard_state)
        self.promise(member, batch, hard_state)

    def promise(self, member: Member, batch: list[EntryTuple], hard_state: HardStateTuple | None) -> None:
        promised = (len(self.states) - 1, len(self.hard_states) - 1)
        member.store.write(hard_state, batch, lambda: self.acknowledge(promised))

    def acknowledge(self, promised: tuple[int, int]) -> None:
        assert promised >= self.acknowledged
        self.acknowledged = promised

    def snapshot(self, member: Member) -> None:
        """Take a snapshot at an acknowledged entry that no later write replaces, like a committed one."""
        state, *later = self.states[self.acknowledged[0] :]
        lasting = [index for index, term in state.items() if all(each.get(index) == term for each in later)]
        index = max(lasting, default=0)
        if index > max(self.offered, default=0):
            self.offered.append(index)
            member.snapshot(index, state[index], (b"state at %d" % index, bytes(900)))
            self.snapshots.append(index)
            member.store.compact(index)

    def jump(self, member: Member, term: int) -> None:
        """Install a snapshot of the leader that is ahead of this log."""
        index = max(self.states[-1], default=0) + 5
        self.offered.append(index)
        self.states.append(dict.fromkeys(range(1, index + 1), term))
        member.snapshot(index, term, (b"state at %d" % index,))
        self.snapshots.append(index)
        self.hard_states.append((term, 7, index))
        promised = (len(self.states) - 1, len(self.hard_states) - 1)
        info = member.store.snapshots()[-1]
        member.store.reset_to_snapshot(info, (term, 7, index), lambda: self.acknowledge(promised))

    def check(self, found: Member) -> None:
        recovered = found.recovered
        if recovered.identity is None:
            assert not self.identified
            return
        assert recovered.identity == IDENTITY
        snapshot = recovered.snapshot.index if recovered.snapshot else 0
        assert snapshot in [0, *self.offered]
        assert snapshot >= max(self.snapshots, default=0)
        base, base_term = recovered.base
        assert base <= snapshot
        for place, (index, term, _, payload) in enumerate(recovered.entries):
            assert index == base + 1 + place
            assert payload.startswith(payload_of(index, term, 0))
        log = {index: term for index, term, _, _ in recovered.entries}
        last = max(log, default=base)
        assert any(
            max(state, default=0) == last
            and all(state[index] == term for index, term in log.items())
            and state.get(base, 0) == base_term
            for state in self.states[self.acknowledged[0] :]
        ), f"{recovered} matches no state since {self.states[self.acknowledged[0]]}"
        known = [(term, vote, min(commit, last)) for term, vote, commit in self.hard_states[self.acknowledged[1] :]]
        assert recovered.hard_state in known
        for info in found.store.snapshots():
            assert b"state at %d" % info.index in next(found.store.read_snapshot(info))

    def check_continues(self, found: Member) -> None:
        """Check that the recovered store can continue and survives another power failure."""
        if found.recovered.identity is None:
            found.store.identify(IDENTITY)
        last = found.store.last_index
        found.write(entries(last + 1, last + 40, term=99, size=150), (99, 0, 0), label="later")
        found.settle()
        assert found.durable == ["later"]
        assert isinstance(found.filesystem, FaultyDisk)
        final = Member(found.filesystem.crash())
        assert final.recovered.entries[-40:] == entries(last + 1, last + 40, term=99, size=150)
        assert final.recovered.hard_state == (99, 0, 0)


def run_until(seed: int, crash_at: int | None) -> ScriptedRun:
    """Run the script until operation ``crash_at`` or its end."""
    disk = FaultyDisk(Random(seed * 1000 + (crash_at or 0)))
    disk.crash_at = crash_at
    scripted = ScriptedRun(disk, seed)
    try:
        scripted.run()
    except SimulatedCrash:
        assert crash_at is not None
    return scripted


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.parametrize("end", ["crash", "kill"])
def test_a_crash_at_any_operation_loses_nothing_acknowledged(seed: int, end: str) -> None:
    operations = run_until(seed, None).disk.operations
    assert operations > 100
    for number in range(operations):
        scripted = run_until(seed, number)
        found = Member(scripted.disk.crash() if end == "crash" else scripted.disk.kill(), identify=False)
        scripted.check(found)
        scripted.check_continues(found)


@pytest.mark.parametrize("seed", range(3))
def test_opening_can_be_interrupted_at_every_operation(seed: int) -> None:
    total = run_until(seed, None).disk.operations
    for number in range(3, total, total // 6):
        for again in range(500):
            scripted = run_until(seed, number)
            disk = scripted.disk.crash()
            disk.crash_at = again
            try:
                Member(disk, identify=False)
            except SimulatedCrash:
                found = Member(disk.crash(), identify=False)
                scripted.check(found)
            else:
                break
        else:
            pytest.fail("the opening never ends")


def test_the_script_covers_all_operations() -> None:
    """Checks that the script has many segments, compactions, branches and installed snapshots."""
    cut = jumped = branched = 0
    for seed in range(6):
        scripted = run_until(seed, None)
        assert scripted.member is not None
        assert scripted.acknowledged == (len(scripted.states) - 1, len(scripted.hard_states) - 1)
        assert scripted.member.store.statistics.segments > 0
        names = scripted.disk.list_directory(DIRECTORY)
        cut += "0000000000000001.segment" not in names
        jumped += any(
            len(after) - len(before) > 1 for before, after in zip(scripted.states, scripted.states[1:], strict=False)
        )
        branched += any(
            len(after) < len(before) for before, after in zip(scripted.states, scripted.states[1:], strict=False)
        )
    assert cut > 2
    assert jumped > 2
    assert branched > 2


@pytest.mark.parametrize("damage", ["skip the sync", "wrong sector"])
def test_the_checks_detect_lost_writes(damage: str) -> None:
    """The checks must fail if syncs are skipped, or if an acknowledged write is changed."""
    noticed = 0
    for seed in range(4):
        disk = FaultyDisk(Random(seed))
        member = Member(disk, SMALL)
        member.settle()
        disk.lies = damage == "skip the sync"
        member.write(entries(1, 20), (5, 7, 0))
        member.settle()
        assert member.durable == [None]
        if damage == "wrong sector":
            disk.flip(f"{DIRECTORY}/0000000000000001.segment", 700)
        found = Member(disk.crash())
        noticed += found.recovered.entries != entries(1, 20)
    assert noticed
