"""A copy of a member's disk runs beside the original: random worlds, and directed scenarios."""

from collections import Counter
from random import Random

import pytest

from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Phase
from support.simulation.node import End
from support.simulation.schedule import COPY_SEEDS
from support.simulation.small_worlds import a_follower, run, small_world, when


def test_all_invariants_hold_beside_a_copy():
    seen = Counter()
    for seed in COPY_SEEDS[:20]:
        report = run(seed)
        seen += report.faults + report.counts
    assert seen["a copy started"] > seen["a copy took over"] >= 10
    assert seen["runs outside the guarantee"] <= 2


def test_the_same_seed_gives_the_same_run():
    assert run(COPY_SEEDS[0]) == run(COPY_SEEDS[0])


def pause_a_follower_beside_its_copy(world):
    """Let an exact copy take over at 3 s. It acknowledges entries, and is switched off at 6 s."""

    def start():
        original = a_follower(world)
        original.runtime.paused = True
        world.copies.start(original, Random(0))

    world.later(3.0, start)
    world.later(6.0, world.copies.stop)


def test_a_member_that_was_paused_while_its_copy_ran_is_replaced():
    world = small_world(0, [], seconds=7.0, copies=True)
    pause_a_follower_beside_its_copy(world)
    ids = []
    world.later(5.9, lambda: ids.extend((world.copies.original.member_id, world.copies.copy.member_id)))
    assert world.run().healed_after > 0
    assert ids[0] == ids[1] != world.copies.original.member_id


def test_a_member_that_was_paused_while_its_copy_ran_does_not_vote():
    world = small_world(0, [], seconds=10.0, copies=True, options=ReplicaOptions(mark_every=0.5))
    pause_a_follower_beside_its_copy(world)
    seen = []
    world.later(6.0, lambda: world.leader().end(End.KILL))
    world.later(6.1, lambda: world.scheduler.resume(world.copies.original.runtime))
    world.later(9.9, lambda: seen.extend((world.leader(), world.copies.original.replica.phase)))
    assert world.run().healed_after > 0
    assert seen == [None, Phase.OUTDATED]


@pytest.mark.parametrize("seed", range(3))
def test_a_copy_that_reaches_a_restarted_member_first_does_not_take_over(seed):
    """The copy has been refused for so long that its next dial to the third member may come too late."""
    world = small_world(seed, [], seconds=16.0, copies=True, clients=1)

    def restart_n2():
        world.nodes["n2"].end(End.KILL)
        world.nodes["n2"].boot()
        peers = world.sockets.processes["n2"]
        peers.runtime.spawn(peers._dial("n1-copy:1"), "dial the copy")

    world.later(2.5, world.copies.start, world.nodes["n1"], Random(0))
    for at in range(8, 16):
        world.later(at, when, world, lambda: not world.sockets.processes["n1-copy"].names.paused, restart_n2)
    assert world.run().faults == Counter({"a copy started": 1})
