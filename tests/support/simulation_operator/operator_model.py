"""The operator running against the simulated world, with invariants that are checked after every action."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from orderbook_operator.api import names
from orderbook_operator.controller import status
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.controller.reconcile import WebhookChanges
from orderbook_operator.policy.actions import DISRUPTIVE, Action, ApplyObject, ChangeMembers, EvictPod, Recover
from orderbook_operator.policy.objects import key_of
from orderbook_operator.policy.observation import Observation
from support.simulation_operator.execute import execute
from support.simulation_operator.observe import observe
from support.simulation_operator.raft_model import Refused
from support.simulation_operator.world import NAME, NAMESPACE, World

GROUP = NAMESPACE, NAME
MAX_RECONCILIATIONS = 400
IDLE_RECONCILIATIONS = 5  # enough for a deleted pod to be recreated and to catch up


class Reconciliation(NamedTuple):
    """A completed reconciliation: its plan, the status that it wrote, and the random state after it."""

    plan: Plan
    status: dict[str, Any]
    random_state: Any
    actions_done: int  # by the operator since its start


@dataclass
class Operator:
    """``kill_after`` is the number of actions after which the operator crashes, once. ``done`` lists its actions.

    ``known`` are the ``reconciliations`` of an undisturbed run of the same scenario. Those before the crash are the
    same in this run, so their actions are executed without observing and planning again.
    """

    world: World
    kill_after: int | None = None
    seed: int = 7
    done: list[Action] = field(default_factory=list)
    refused: list[tuple[Action, str]] = field(default_factory=list)
    webhook_changes: WebhookChanges = field(default_factory=WebhookChanges)
    known: Sequence[Reconciliation] = ()
    reconciliations: list[Reconciliation] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._random = random.Random(self.seed)

    def plan(self, observed: Observation) -> Plan:
        return plan(replace(observed, webhook_changes=self.webhook_changes.of(GROUP)), self._random.randbytes)

    def reconcile(self, observed: Observation | None = None) -> Plan:
        """Observe, plan, act and report the status. Pass ``observed`` to simulate a stale cache."""
        if self.known and self.kill_after is not None:
            known = self.known[len(self.reconciliations)]
            if known.actions_done < self.kill_after:
                return self._repeat(known)
        is_stale = observed is not None
        observed = observe(self.world) if observed is None else observed
        planned = self.plan(observed)
        check(planned)
        executed: list[Action] = []
        for action in planned.actions:
            try:
                self._execute(action, is_stale)
            except Refused as error:
                self.refused.append((action, str(error)))
                break
            executed.append(action)
            self.done.append(action)
            if self.kill_after is not None and len(self.done) == self.kill_after:
                self.kill_after = None
                self.webhook_changes = WebhookChanges()
                return planned
        if not self.world.gone:
            self.world.status = status.report(observed, replace(planned, actions=tuple(executed))).status
        self.reconciliations.append(Reconciliation(planned, self.world.status, self._random.getstate(), len(self.done)))
        return planned

    def settle(self, until: Callable[[World], bool] = lambda world: True) -> None:
        """Reconcile until the plan stays empty and ``until`` holds."""
        idle = 0
        for _ in range(MAX_RECONCILIATIONS):
            planned = self.reconcile()
            self.world.tick()
            idle = idle + 1 if not planned and until(self.world) else 0
            if self.world.gone or idle == IDLE_RECONCILIATIONS:
                return
        raise AssertionError(f"not converged: {planned.actions} {planned.waits}; refused {self.refused[-3:]}")

    def run(self, count: int) -> Plan:
        """Reconcile ``count`` times and return the last plan."""
        for _ in range(count):
            planned = self.reconcile()
            self.world.tick()
        return planned

    def _repeat(self, known: Reconciliation) -> Plan:
        for action in known.plan.actions[: known.actions_done - len(self.done)]:
            self._execute(action, is_stale=False)
            self.done.append(action)
        self.world.status = known.status
        self._random.setstate(known.random_state)
        self.reconciliations.append(known)
        return known.plan

    def _execute(self, action: Action, is_stale: bool) -> None:
        """Execute an action and check that the group still has a quorum.

        A membership change that was planned from a stale observation may have to wait for members that stopped since.
        """
        before = self.world.serves()
        group = self.world.group()
        alone = group is not None and len(group.voters) == 1
        execute(self.world, action)
        if isinstance(action, ApplyObject):
            self.webhook_changes.note(GROUP, action.manifest, self.world.objects[key_of(action.manifest)])
        exempt = (alone and isinstance(action, EvictPod)) or (is_stale and isinstance(action, ChangeMembers))
        if before and not self.world.deleted and not exempt:
            assert self.world.serves(), f"{action!r} made the group lose its quorum"


def check(planned: Plan) -> None:
    """Check the invariants of a plan."""
    disruptive = [action for action in planned.actions if isinstance(action, DISRUPTIVE)]
    assert len(disruptive) <= 1, f"two disruptive actions: {disruptive}"
    assert not disruptive or planned.actions[-1] is disruptive[0], "a disruptive action is followed by another action"


def comparable_state(world: World) -> dict[str, Any]:
    """Return the state of the world without random values: ids, uids and times."""
    group = world.group()
    live = world.objects
    return {
        "objects": {
            key: {"spec": value.get("spec"), "owner": value["metadata"].get("ownerReferences")}
            for key, value in live.items()
        },
        "annotations": {key: value["metadata"].get("annotations") for key, value in live.items()},
        "secrets": sorted(world.secrets),
        "voters": sorted(member.name for member in group.voters) if group is not None else None,
        "learners": sorted(member.name for member in group.learners) if group is not None else None,
        "recorded": _is_recorded(world),
        "pods": {name: (pod.template, pod.running, pod.terminating) for name, pod in sorted(world.pods.items())},
        "claims": {ordinal: (claim.requested, bool(claim.retired)) for ordinal, claim in sorted(world.claims.items())},
        "pairs": sorted(world.pairs),
        "demoted": world.demotion is not None,
        "finalizers": world.finalizers,
        "phase": world.status.get("phase"),
        "failed": world.status.get("failedTemplate"),
    }


def _is_recorded(world: World) -> bool:
    secret, group = world.secrets.get(names.identity_secret("eth")), world.group()
    if secret is None or group is None:
        return False
    return secret.data[names.IDENTITY_INCARNATION].decode() == group.incarnation


def changes(operator: Operator) -> list[ChangeMembers]:
    return [action for action in operator.done if isinstance(action, ChangeMembers)]


def recoveries(operator: Operator) -> list[Recover]:
    return [action for action in operator.done if isinstance(action, Recover)]
