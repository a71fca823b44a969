"""Observed groups that have lost their majority."""

from __future__ import annotations

from orderbook_operator.api import names
from orderbook_operator.policy.observation import Member
from support.simulation_operator import scenarios
from support.simulation_operator.operator_model import Operator
from support.simulation_operator.world import World


def lost() -> tuple[World, str, Member]:
    """Return a group with two of three nodes down, its incarnation, and the survivor."""
    world = scenarios.converged_world(3)
    survivor = scenarios.lose_majority(world)
    (incarnation,) = world.groups
    Operator(world).run(5)
    return world, incarnation, survivor


def with_consent(world: World, consent: str) -> World:
    world.annotations = {**world.annotations, names.RECOVER: consent}
    return world


def narrowed() -> tuple[World, str, Member]:
    """Return the same group after the consent, with the StatefulSet reduced to the survivor."""
    world, incarnation, survivor = lost()
    operator = Operator(with_consent(world, f"{survivor}@{incarnation}"))
    operator.run(3)
    for name in ("eth-0", "eth-1"):
        del world.machines[world.pods[name].node]
    world.tick()
    return world, incarnation, survivor
