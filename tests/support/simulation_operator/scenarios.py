"""Scenarios: functions that change the simulated world and run an operator until it has converged.

``SCENARIOS`` maps each name to a function that creates the initial world, and to the scenario.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.policy.observation import Member
from support.simulation_operator.operator_model import Operator
from support.simulation_operator.world import NAME, STATEFUL_SET, World

DEADLINE = "60s"  # twelve ticks
PAIR = {"base": "ETH", "quote": "USDC", "tickSize": "0.01", "lotSize": "0.001"}
FIRST, SECOND, THIRD, LAST, BAD = (f"registry.example.com/orderbook:{tag}" for tag in ("1", "2", "3", "4", "bad"))


def serves(world: World) -> bool:
    return world.serves()


def new_world(replicas: int, **spec: Any) -> World:
    """Return a world that contains only an OrderBookGroup."""
    return World(spec={"replicas": replicas, "pairs": [PAIR], "progressDeadline": DEADLINE, **spec})


@cache
def _converged_world(replicas: int, retention: str) -> World:
    world = new_world(replicas, storage={"retention": retention})
    Operator(world).settle(serves)
    return world


def converged_world(replicas: int = 3, retention: str = "Retain") -> World:
    """Return a world with a converged group."""
    return _converged_world(replicas, retention).copy()


def spec_of(world: World) -> dict[str, Any]:
    spec: dict[str, Any] = world.objects[STATEFUL_SET]["spec"]
    return spec


def image_of(world: World) -> str:
    return str(spec_of(world)["template"]["spec"]["containers"][0]["image"])


# --- scenarios --------------------------------------------------------------------------------------------------------


def bootstrap(operator: Operator) -> None:
    """Create a group."""
    operator.settle(serves)


def scale_up(operator: Operator) -> None:
    operator.world.change_spec(replicas=5)
    operator.settle(serves)


def scale_down(operator: Operator) -> None:
    """Remove two members, one of which is the leader."""
    group = operator.world.group()
    assert group is not None
    group.leader = next(voter for voter in group.voters if voter.name == "eth-4")
    operator.world.change_spec(replicas=3)
    operator.settle(serves)


def scale_repeatedly(operator: Operator) -> None:
    for replicas in (3, 5, 3, 5, 1):
        operator.world.change_spec(replicas=replicas)
        operator.settle(serves)


def rolling_update(operator: Operator) -> None:
    operator.world.change_spec(image=SECOND)
    operator.settle(serves)


def update_with_terminating_claim(operator: Operator) -> None:
    """Update a group of one member while its claim is terminating.

    The update must wait until other members have the data.
    """
    world = operator.world
    world.claims[0].terminating = True
    world.change_spec(image=SECOND)
    operator.run(20)
    assert world.serves() and image_of(world) == FIRST
    world.change_spec(replicas=3)
    operator.settle(serves)


def update_after_rollback(operator: Operator) -> None:
    """Check that a failed update was rolled back, and make another update."""
    assert operator.world.serves() and image_of(operator.world) != BAD
    operator.world.change_spec(image=SECOND)
    operator.settle(serves)


def failing_update(operator: Operator) -> None:
    """Update to an image that can't be pulled."""
    operator.world.bad_images.add(BAD)
    operator.world.change_spec(image=BAD)
    operator.run(20)
    update_after_rollback(operator)


def crashing_update(operator: Operator) -> None:
    """Update to a version that crashes soon after it becomes ready. Only the first pod may be updated."""
    operator.world.crashing_images.add(BAD)
    operator.world.change_spec(image=BAD)
    for _ in range(40):
        operator.run(1)
        assert sum(pod.image == BAD for pod in operator.world.pods.values()) <= 1
    update_after_rollback(operator)


def crashing_update_of_single_member(operator: Operator) -> None:
    """Update a single member to a version that crashes."""
    operator.world.crashing_images.add(BAD)
    operator.world.change_spec(image=BAD)
    operator.run(40)
    update_after_rollback(operator)


def failing_first_image(operator: Operator) -> None:
    """Create a group with an image that can't be pulled, then correct the image."""
    operator.world.bad_images.add(BAD)
    operator.world.change_spec(image=BAD)
    operator.run(30)
    operator.world.change_spec(image=SECOND)
    operator.settle(serves)


def unresponsive_update_of_single_member(operator: Operator) -> None:
    """Update a single member to a version that never becomes ready."""
    operator.world.unresponsive_images.add(BAD)
    operator.world.change_spec(image=BAD)
    operator.run(30)
    update_after_rollback(operator)


def unresponsive_first_version(operator: Operator) -> None:
    """Create a group with a version that never becomes ready, then correct the image."""
    operator.world.unresponsive_images.add(BAD)
    operator.world.change_spec(image=BAD)
    operator.run(30)
    operator.world.change_spec(image=SECOND)
    operator.settle(serves)


def lost_volume(operator: Operator) -> None:
    operator.world.lose_volume(1)
    operator.settle(serves)


def lost_machine(operator: Operator) -> None:
    """Lose a machine with its volume, and follow the runbook: delete the node and consent to the replacement."""
    world = operator.world
    pod = world.pods["eth-1"]
    disk = world.disk(pod)
    assert disk is not None
    world.machines[pod.node] = "down"
    operator.run(10)
    world.machines[pod.node] = "gone"
    operator.run(5)
    del world.machines[pod.node]
    operator.run(5)
    world.annotations = {**world.annotations, names.REPLACE_MEMBER: f"eth-1/{disk.id}"}
    operator.settle(lambda world: world.serves() and len(world.pods) == 3)


def lose_majority(world: World) -> Member:
    """Stop the machines of eth-0 and eth-1, and return the surviving member."""
    disk = world.disk(world.pods["eth-2"])
    assert disk is not None
    for name in ("eth-0", "eth-1"):
        world.machines[world.pods[name].node] = "down"
    return Member("eth-2", disk.id)


def recover(operator: Operator) -> None:
    """Recover a group that lost two of three machines. The old members return later with their volumes."""
    world = operator.world
    survivor = lose_majority(world)
    operator.run(5)
    secret = world.secrets[names.identity_secret(NAME)]
    incarnation = secret.data[names.IDENTITY_INCARNATION].decode()
    world.annotations = {**world.annotations, names.RECOVER: f"{survivor}@{incarnation}"}
    operator.run(10)
    for node, state in list(world.machines.items()):
        if state == "down":
            world.machines[node] = "gone"
    operator.run(30)
    assert len(world.groups) == 2
    for node in list(world.machines):
        world.machines[node] = "up"
    operator.settle(serves)


def drift(operator: Operator) -> None:
    """Delete and edit the group's objects."""
    world = operator.world
    for key in list(world.objects):
        if key != STATEFUL_SET and key.name == NAME:
            del world.objects[key]
    live = world.objects[STATEFUL_SET]
    live["spec"]["template"]["spec"]["containers"][0]["image"] = "other:1"
    live["metadata"]["generation"] += 1
    operator.settle(serves)


def delete(operator: Operator) -> None:
    operator.world.deleted = True
    operator.settle()


def recreate(operator: Operator) -> None:
    """Delete a group, keep its claims, and create the group again."""
    world = operator.world
    delete(operator)
    world.deleted = world.gone = False
    world.resource_uid, world.status = "group-2", {}
    operator.settle(serves)


SCENARIOS: dict[str, tuple[Callable[[], World], Callable[[Operator], None]]] = {
    "create": (lambda: new_world(3), bootstrap),
    "scale up": (lambda: converged_world(3), scale_up),
    "scale down": (lambda: converged_world(5), scale_down),
    "scale down, claims deleted": (lambda: converged_world(5, "Delete"), scale_down),
    "scale repeatedly": (lambda: converged_world(1), scale_repeatedly),
    "scale repeatedly, claims deleted": (lambda: converged_world(1, "Delete"), scale_repeatedly),
    "rolling update": (lambda: converged_world(3), rolling_update),
    "update of a single member": (lambda: converged_world(1), rolling_update),
    "update with a terminating claim": (lambda: converged_world(1), update_with_terminating_claim),
    "failing update": (lambda: converged_world(3), failing_update),
    "crashing update": (lambda: converged_world(3), crashing_update),
    "crashing update of a single member": (lambda: converged_world(1), crashing_update_of_single_member),
    "failing first image": (lambda: new_world(3), failing_first_image),
    "unresponsive update of a single member": (lambda: converged_world(1), unresponsive_update_of_single_member),
    "unresponsive first version": (lambda: new_world(3), unresponsive_first_version),
    "lost volume": (lambda: converged_world(3), lost_volume),
    "lost machine": (lambda: _pinned(3), lost_machine),
    "recover": (lambda: converged_world(3), recover),
    "drift": (lambda: converged_world(3), drift),
    "delete": (lambda: converged_world(3), delete),
    "delete, claims deleted": (lambda: converged_world(3, "Delete"), delete),
    "recreate": (lambda: converged_world(3), recreate),
}


def _pinned(replicas: int) -> World:
    world = converged_world(replicas)
    world.pinned = True
    for pod in world.pods.values():
        world.claims[pod.ordinal].node = pod.node
    return world
