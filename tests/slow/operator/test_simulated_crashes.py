"""Crashes of the operator after each of its actions, and stale caches: the result must be the same."""

from __future__ import annotations

import random

import pytest

from support.simulation_operator.archive_scenarios import ARCHIVE_SCENARIOS
from support.simulation_operator.observe import observe
from support.simulation_operator.operator_model import Operator, comparable_state
from support.simulation_operator.scenarios import BAD, LAST, SCENARIOS, SECOND, THIRD, converged_world, serves
from support.simulation_operator.world import World

ALL = SCENARIOS | ARCHIVE_SCENARIOS


@pytest.mark.parametrize("name", [name for name in ALL if name != "scale repeatedly, claims deleted"])
def test_a_crash_after_any_action_does_not_change_the_result(name):
    make_world, run = ALL[name]
    start = make_world()
    undisturbed = Operator(start.copy())
    run(undisturbed)
    expected = comparable_state(undisturbed.world)
    for step, action in enumerate(undisturbed.done, start=1):
        crashing = Operator(start.copy(), kill_after=step, known=undisturbed.reconciliations)
        run(crashing)
        assert crashing.done[:step] == undisturbed.done[:step]
        assert comparable_state(crashing.world) == expected, f"crashed after {action!r}"


@pytest.mark.parametrize("seed", range(24))
def test_random_events_never_cost_the_quorum_and_the_group_converges(seed):
    """Change the spec, inject faults, crash the operator and use stale caches at random. Then stop, and let it
    converge."""
    chance = random.Random(seed)
    operator = Operator(converged_world(3, chance.choice(["Retain", "Delete"])), seed=seed)
    world, views = operator.world, [observe(operator.world)]
    world.bad_images.add(BAD)
    for _ in range(60):
        random_event(world, chance)
        views = [*views[-3:], observe(world)]
        if chance.random() < 0.2:
            operator.kill_after = len(operator.done) + chance.randrange(1, 4)
        operator.reconcile(chance.choice(views) if chance.random() < 0.3 else None)
        world.tick()
    world.machines.update(dict.fromkeys(world.machines, "up"))
    world.change_spec(image=LAST, replicas=chance.choice([1, 3, 5]), paused=False)
    operator.settle(serves)
    group = world.group()
    assert group is not None and len(world.groups) == 1
    assert sorted(member.name for member in group.voters) == [f"eth-{i}" for i in range(world.spec["replicas"])]
    assert {pod.image for pod in world.pods.values()} == {world.spec["image"]}


def random_event(world: World, chance: random.Random) -> None:
    """Make a random change or fault, or none. No majority is lost permanently."""
    what = chance.randrange(12)
    if what == 0:
        world.change_spec(replicas=chance.choice([1, 3, 5]))
    elif what == 1:
        world.change_spec(image=chance.choice([SECOND, THIRD, BAD]))
    elif what == 2:
        world.change_spec(storage={**world.spec["storage"], "retention": chance.choice(["Retain", "Delete"])})
    elif what == 3:
        world.change_spec(paused=chance.random() < 0.5)
    elif what == 4 and world.pods:
        world.kill(chance.choice(sorted(world.pods)))
    elif what == 5:
        node = chance.choice(sorted(world.machines))
        world.machines[node] = "down" if world.machines[node] == "up" else "up"
    elif what == 6 and can_lose_a_volume(world):
        group = world.group()
        assert group is not None
        lost = chance.choice(group.members)
        world.lose_volume(world.pods[lost.name].ordinal)


def can_lose_a_volume(world: World) -> bool:
    """Return whether all members are running and have caught up."""
    group = world.group()
    if group is None or group.outgoing or len(group.voters) < 3:
        return False
    return len(group.caught_up(world.alive(group))) == len(group.members)
