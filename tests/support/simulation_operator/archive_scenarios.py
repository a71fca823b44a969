"""Scenarios of groups that start from an archive, or hand over to a successor."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from support.simulation_operator.observe import resource
from support.simulation_operator.operator_model import Operator
from support.simulation_operator.scenarios import BAD, SECOND, new_world, serves
from support.simulation_operator.world import ARCHIVE_SECRET, World

OWN = {"url": "s3://backups/eth", "secret": ARCHIVE_SECRET}
SOURCE = {**OWN, "url": "s3://backups/old", "publicKeys": ["ab" * 32]}
OTHER = "s3://backups/other"


def starting_world(mode: str, replicas: int = 3, ticks: int = 2, **source: Any) -> World:
    """Return a world with a new group, and an archive that takes ``ticks`` to replay."""
    world = new_world(replicas, archive=OWN, bootstrap={mode: {**SOURCE, **source}})
    world.archives[SOURCE["url"]] = ticks
    return world


def follows(world: World) -> bool:
    return bool(world.pods) and all(world.is_standby(pod) for pod in world.pods.values())


def standby_world(replicas: int = 3) -> World:
    world = starting_world("standby", replicas)
    Operator(world).settle(follows)
    return world


def request_promotion(world: World, **source: Any) -> None:
    world.change_spec(bootstrap={"standby": {**SOURCE, "promote": True, **source}})


def long_restore(operator: Operator) -> None:
    """Restore for longer than ``progressDeadline``."""
    operator.run(20)
    assert operator.world.status["phase"] == "Restoring"
    operator.settle(serves)


def corrected_restore(operator: Operator) -> None:
    operator.run(5)
    assert operator.world.status["phase"] == "Degraded"
    operator.world.change_spec(bootstrap={"restore": SOURCE})
    operator.settle(serves)


def update_standby(operator: Operator) -> None:
    """Update to a version that does not respond, then to a working one. All other pods keep answering reads."""
    world = operator.world
    world.unresponsive_images.add(BAD)
    for image, phase in ((BAD, "Degraded"), (SECOND, "Standby")):
        world.change_spec(image=image)
        for _ in range(30):
            operator.run(1)
            assert sum(map(world.is_ready, world.pods.values())) >= world.spec["replicas"] - 1
        assert world.status["phase"] == phase
    assert {pod.image for pod in world.pods.values()} == {SECOND} and not world.groups


def promote_without_store(operator: Operator) -> None:
    """Promote, update and scale in one change. A pod that is replaced before the promotion would block it."""
    operator.world.archives.clear()
    request_promotion(operator.world)
    operator.world.change_spec(image=SECOND, replicas=3)
    operator.run(3)
    assert not operator.world.groups
    request_promotion(operator.world, force=True)
    operator.settle(serves)


def promote_other_source(operator: Operator) -> None:
    """Change the source and promote in one change. The state of the earlier source must not be promoted."""
    operator.world.archives[OTHER] = 2
    request_promotion(operator.world, url=OTHER)
    operator.settle(serves)
    assert {pod.source for pod in operator.world.pods.values()} == {OTHER} == {operator.world.origin}


def force_one_node(operator: Operator) -> None:
    """Promote while one node can't reach the store. The others have succeeded, and pass nothing on any more."""
    operator.world.cut_off.add("eth-2")
    request_promotion(operator.world)
    operator.run(3)
    assert resource(operator.world).status.condition("Promoted").reason == "PromotionIncomplete"
    request_promotion(operator.world, force=True)
    operator.settle(serves)


def archiving_world() -> World:
    world = new_world(3, archive=OWN)
    Operator(world).settle(serves)
    return world


def abandoned_move(operator: Operator) -> None:
    """Demote, update the pods and add a pair meanwhile, and continue."""
    world = operator.world
    world.change_spec(demoted=True)
    operator.settle()
    assert world.status["phase"] == "Demoted" and world.status["demotionToken"] == world.demotion.token
    world.change_spec(image=SECOND, pairs=[*world.spec["pairs"], {**world.spec["pairs"][0], "base": "BTC"}])
    operator.run(30)
    assert {pod.image for pod in world.pods.values()} == {SECOND} and len(world.pairs) == 1
    world.change_spec(demoted=False)
    operator.settle()
    assert (world.demotion, world.status["demotionToken"], len(world.pairs)) == (None, None, 2)


ARCHIVE_SCENARIOS: dict[str, tuple[Callable[[], World], Callable[[Operator], None]]] = {
    "long restore": (lambda: starting_world("restore", ticks=22), long_restore),
    "corrected restore": (lambda: starting_world("restore", url=OTHER), corrected_restore),
    "update of a standby": (standby_world, update_standby),
    "update of a single standby": (lambda: standby_world(1), update_standby),
    "promotion without the store": (standby_world, promote_without_store),
    "promotion of a single standby": (lambda: standby_world(1), promote_without_store),
    "promotion of another source": (standby_world, promote_other_source),
    "promotion that one node refuses": (standby_world, force_one_node),
    "abandoned move": (archiving_world, abandoned_move),
}
