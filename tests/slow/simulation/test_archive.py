"""Worlds with an archive keep their invariants, and the simulator finds the bugs that are planted in the archive."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from functools import partialmethod
from itertools import count
from typing import Any

import pytest
from msgspec.structs import replace

from raftgroup.archive import reader, replay, writer
from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.catalog import Catalog
from raftgroup.archive.objects import Log
from raftgroup.groups.lifecycle import bootstrap
from raftgroup.groups.lifecycle.lifecycle import Membership
from raftgroup.groups.replica.snapshots import Snapshots
from raftgroup.groups.state.archive_state import Origin
from raftgroup.groups.state.replicated import ReplicatedState
from support.simulation.archive_world import ARCHIVE_SEEDS, ArchiveWorld, world_of
from support.simulation.small_worlds import run
from support.simulation.successor import Successor, SuccessorNode

Patch = pytest.MonkeyPatch
HUNTED_SEEDS = 300


@pytest.mark.parametrize("seed", [ARCHIVE_SEEDS[number] for number in (1, 6, 16, 105)])
def test_a_restore_has_the_state_that_the_group_had(seed: int) -> None:
    assert world_of(seed).run().counts["restores"]


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_worlds_have_gaps_and_competing_writers() -> None:
    counts = sum((run(seed).counts for seed in ARCHIVE_SEEDS[:200]), Counter())
    assert counts["gaps"] and counts["objects written twice"]


@pytest.mark.parametrize("size", [1, 3])
def test_a_restore_survives_a_power_failure_in_each_disk_operation(size: int) -> None:
    world = ArchiveWorld(ARCHIVE_SEEDS[1])
    world.run()
    for operation in count():
        successor = world.restore_again(size, crash_in=operation)
        if any(node.crashed_as_member for node in successor.nodes.values()):
            break
    assert operation > 5


def test_a_restore_survives_a_stop_at_each_step(monkeypatch: Patch) -> None:
    world = ArchiveWorld(ARCHIVE_SEEDS[1])
    world.run()
    found_group, after_event = Membership._found_group, Successor.after_event
    steps_left: list[int] = []

    def take_a_step() -> None:
        if steps_left and steps_left.pop() == 0:
            node = world.successor.nodes["s0"]
            node.runtime.spawn(node.stop(), "stop")

    def begin(membership: Membership, *arguments: Any, step: int) -> None:
        monkeypatch.setattr(Membership, "_found_group", found_group)
        steps_left.extend(range(step + 1))
        take_a_step()
        found_group(membership, *arguments)

    monkeypatch.setattr(SuccessorNode, "doom", lambda node: None)
    monkeypatch.setattr(Successor, "after_event", lambda *arguments: (after_event(*arguments), take_a_step()))
    for step in count():
        monkeypatch.setattr(Membership, "_found_group", partialmethod(begin, step=step))
        if world.restore_again(1, crash_in=0).nodes["s0"].crashed_as_member or steps_left:
            break
    assert step > 5


def test_a_seed_repeats_its_run() -> None:
    assert world_of(ARCHIVE_SEEDS[1]).run().digest == world_of(ARCHIVE_SEEDS[1]).run().digest


def report_an_object_whose_write_failed(patch: Patch) -> None:
    create = writer.Archiver._create

    async def careless(self, branch, name, contents):
        with suppress(ArchiveError if isinstance(contents, Log) else ()):
            return await create(self, branch, name, contents)

    patch.setattr(writer.Archiver, "_create", careless)


def compact_entries_that_are_not_archived(patch: Patch) -> None:
    patch.setattr(Snapshots, "_tail", lambda self, newest, entries, size: newest)


def leave_a_gap_unrecorded(patch: Patch) -> None:
    patch.setattr(writer, "_with_gaps_of", lambda position, catalog: position)


def restore_to_the_end_of_the_object(patch: Patch) -> None:
    apply = replay.Replay._apply
    patch.setattr(replay.Replay, "_apply", lambda self, name, log, until: apply(self, name, log, name.last))


def ignore_the_branch_of_a_recovery(patch: Patch) -> None:
    patch.setattr(reader, "lineage", lambda branches, own: {branches[0].incarnation: 1 << 63})


def expire_the_snapshot_that_the_log_needs(patch: Patch) -> None:
    expired = Catalog.expired
    patch.setattr(Catalog, "expired", lambda self, *arguments: (self.snapshots, expired(self, *arguments)[1]))


def let_a_copy_keep_the_archive(patch: Patch) -> None:
    def start_from(self: ReplicatedState, origin: Origin) -> None:
        self.index, self.archive = self.index + 1, replace(self.archive, origin=origin)
        self.marks, self.recovery_number = {}, 0

    patch.setattr(ReplicatedState, "start_from", start_from)


def start_a_group_from_each_restored_state(patch: Patch) -> None:
    decide = bootstrap.decide

    def blind(group, own, others, given):
        return decide(group, own, {name: view._replace(origin=own.origin) for name, view in others.items()}, given)

    patch.setattr(bootstrap, "decide", blind)


def keep_the_sessions_of_the_first_group(patch: Patch) -> None:
    patch.setattr(ReplicatedState, "has_foreign_sessions", False)


BUGS = {  # to save time: the seed at which the search starts, and the worlds in which the bug can have an effect
    report_an_object_whose_write_failed: (4, lambda world: True),
    compact_entries_that_are_not_archived: (16, lambda world: world.only_the_store_fails),
    leave_a_gap_unrecorded: (6, lambda world: world.options.unarchived_entries + world.options.snapshot_entries < 99),
    restore_to_the_end_of_the_object: (1, lambda world: True),
    ignore_the_branch_of_a_recovery: (105, lambda world: world.seed % 4 == 1 and world.shape.initial_size > 1),
    expire_the_snapshot_that_the_log_needs: (36, lambda world: any(world.archive_options.retention)),
    let_a_copy_keep_the_archive: (1, lambda world: True),
    start_a_group_from_each_restored_state: (10, lambda world: len(world.successor.nodes) > 1),
    keep_the_sessions_of_the_first_group: (1, lambda world: True),
}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_the_simulator_finds(bug, monkeypatch: Patch) -> None:
    bug(monkeypatch)
    start, is_affected = BUGS[bug]
    for world in map(world_of, ARCHIVE_SEEDS[start : start + HUNTED_SEEDS]):
        if not isinstance(world, ArchiveWorld) or world.shape.machines > 3 or not is_affected(world):
            continue
        try:
            world.run()
        except Exception as error:  # noqa: BLE001 - any failure counts
            print(f"found with seed {world.seed}: {error!r:.200}")
            monkeypatch.undo()
            world_of(world.seed).run()  # the failure must be caused by the bug
            return
    pytest.fail(f"not found within {HUNTED_SEEDS} seeds")
