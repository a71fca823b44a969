"""The steps of a recovery, and their conditions."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.resource import Status
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.policy import recovery, rolling_update
from orderbook_operator.policy.actions import ApplyObject, Recover, ReplaceSecret
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import Member, Observation, ObservedNode
from support.operator.lost_majority import lost, narrowed, with_consent
from support.operator.observed_groups import changed, new_pod, stateful_set
from support.simulation_operator import scenarios
from support.simulation_operator.observe import observe
from support.simulation_operator.operator_model import Operator

OTHER_INCARNATION = "f" * 32


def planned(observed: Observation) -> Plan:
    return plan(observed, random.Random(1).randbytes)


def reasons(result: Plan) -> list[Reason]:
    return [wait.reason for wait in result.waits]


def test_the_stateful_set_is_first_reduced_to_the_survivor():
    world, incarnation, survivor = lost()
    (action,) = planned(observe(with_consent(world, f"{survivor}@{incarnation}"))).actions
    assert isinstance(action, ApplyObject)
    assert (action.manifest["spec"]["replicas"], action.manifest["spec"]["ordinals"]) == (1, {"start": 2})
    assert action.manifest["metadata"]["annotations"][names.RECOVERING] == f"{survivor}@{incarnation}"


@pytest.mark.parametrize(
    "consent",
    [
        "",
        "eth-2",
        "eth-2/7",
        "eth-2/7@",
        "other-2/7@{incarnation}",
        "eth-2/x@{incarnation}",
        "{survivor}@" + OTHER_INCARNATION,
    ],
)
def test_an_invalid_consent_has_no_effect(consent):
    world, incarnation, survivor = lost()
    result = planned(observe(with_consent(world, consent.format(incarnation=incarnation, survivor=survivor))))
    assert result.actions == () and Reason.RECOVERY_REFUSED in reasons(result)


def no_leader_message(observed: Observation) -> str:
    (message,) = (wait.message for wait in planned(observed).waits if wait.reason == Reason.NO_LEADER)
    return message


def test_the_message_for_a_lost_majority_contains_the_command():
    world, incarnation, survivor = lost()
    observed = observe(world)
    assert names.RECOVER not in no_leader_message(observed), "machines that are only down may come back"
    gone = tuple(replace(claim, node="m", node_exists=claim.ordinal == 2) for claim in observed.claims)
    message = no_leader_message(replace(observed, claims=gone))
    namespace = observed.resource.namespace
    command = f"kubectl annotate obg eth -n {namespace} --overwrite {names.RECOVER}={survivor}@{incarnation}"
    assert "the volumes of eth-0, eth-1 are gone" in message and message.endswith(command)
    without = no_leader_message(
        replace(observed, claims=tuple(claim for claim in observed.claims if claim.ordinal == 2))
    )
    assert without.endswith(command)
    one = tuple(replace(claim, node="m", node_exists=claim.ordinal != 0) for claim in observed.claims)
    assert names.RECOVER not in no_leader_message(replace(observed, claims=one)), "a majority has its volumes"


def test_a_member_with_another_id_has_lost_its_volume():
    world, incarnation, _ = lost()
    observed = observe(world)
    known = {member.name: Member(member.name, int(member.id)) for member in observed.resource.status.members}
    new = {name: ObservedNode(name, Member(name, 99), "unassigned") for name in ("eth-0", "eth-2")}
    old = ObservedNode("eth-1", known["eth-1"], "member", incarnation, last_term=3, last_index=7)
    message = no_leader_message(replace(observed, nodes={**new, "eth-1": old}))
    assert "the volumes of eth-0, eth-2 are gone" in message and message.endswith(f"{known['eth-1']}@{incarnation}")


def test_the_command_is_not_shown_after_the_consent():
    world, incarnation, survivor = lost()
    observed = observe(world)
    assert recovery.advice(replace(observed, claims=observed.claims[2:]))
    consented = observe(with_consent(world, f"{survivor}@{incarnation}"))
    assert recovery.advice(replace(consented, claims=consented.claims[2:])) == ""


def test_no_pod_is_stopped_while_a_majority_answers():
    world = scenarios.converged_world(3)
    (group,) = world.groups.values()
    observed = observe(with_consent(world, f"{group.voters[2]}@{group.incarnation}"))
    result = planned(replace(observed, group=None))
    assert result.actions == () and Reason.RECOVERY_REFUSED in reasons(result)


def test_no_pod_is_stopped_while_another_member_has_a_longer_log():
    world, incarnation, survivor = lost()
    world.machines = dict.fromkeys(world.machines, "up")
    ahead = world.disk(world.pods["eth-0"])
    assert ahead is not None
    ahead.end = (ahead.end[0], ahead.end[1] + 1)
    observed = observe(with_consent(world, f"{survivor}@{incarnation}"))
    nodes = {name: node for name, node in observed.nodes.items() if name != "eth-1"}
    result = planned(replace(observed, group=None, nodes=nodes))
    assert result.actions == () and Reason.RECOVERY_REFUSED in reasons(result)


def test_a_group_with_a_leader_is_not_recovered():
    world = scenarios.converged_world(3)
    (group,) = world.groups.values()
    result = planned(observe(with_consent(world, f"{group.voters[2]}@{group.incarnation}")))
    assert result.actions == () and reasons(result) == [Reason.RECOVERY_REFUSED]


def test_the_recovery_waits_for_the_other_pods():
    world, incarnation, survivor = lost()
    Operator(with_consent(world, f"{survivor}@{incarnation}")).run(5)
    result = planned(observe(world))
    assert result.actions == () and Reason.RECOVERING in reasons(result)
    message = next(wait.message for wait in result.waits if wait.reason is Reason.RECOVERING)
    assert "kubectl delete node worker-0" in message and "eth-0, eth-1" in message


def test_the_survivor_is_recovered_with_the_end_of_its_log():
    world, incarnation, survivor = narrowed()
    disk = world.disk(world.pods["eth-2"])
    assert disk is not None
    assert planned(observe(world)).actions == (Recover(survivor, incarnation, *disk.end),)
    world.annotations = {**world.annotations, names.RECOVER: f"{survivor}@{incarnation},force"}
    assert planned(observe(world)).actions == (Recover(survivor, incarnation, *disk.end, force=True),)


def test_a_recovery_can_be_cancelled_before_the_new_incarnation():
    world, _, _ = narrowed()
    world.annotations = {}
    (action,) = planned(observe(world)).actions
    assert isinstance(action, ApplyObject)
    assert (action.manifest["spec"]["replicas"], action.manifest["spec"]["ordinals"]) == (3, {"start": 0})


@pytest.mark.parametrize("leads", [True, False])
def test_a_recovery_cannot_be_cancelled_after_the_new_incarnation(leads):
    world, incarnation, _ = narrowed()
    operator = Operator(world)
    operator.reconcile()
    assert isinstance(operator.done[-1], Recover)
    world.annotations = {}
    unreachable = replace(observe(world), nodes={}, group=None)
    # The other pods must not start while the incarnation of the survivor is unknown.
    assert planned(unreachable).actions == ()
    if leads:
        world.tick()
    (recorded,) = [action for action in planned(observe(world)).actions if isinstance(action, ReplaceSecret)]
    assert recorded.data["incarnation"].decode() in world.groups and len(world.groups) == 2
    assert recorded.data["incarnation"].decode() != incarnation


def test_the_new_incarnation_is_recorded_before_the_other_pods_start():
    world, _, _ = narrowed()
    operator = Operator(world)
    operator.run(2)
    first, second = operator.done[:2]
    assert isinstance(first, Recover) and isinstance(second, ReplaceSecret)
    assert sorted(world.pods) == ["eth-2"]
    operator.run(1)
    assert world.objects[observe(world).stateful_set_key]["spec"]["ordinals"] == {"start": 0}


def test_the_number_of_claims_is_used_if_the_voters_are_unknown():
    """For example a resource that was created again for existing claims."""
    world, incarnation, survivor = lost()
    observed = observe(with_consent(world, f"{survivor}@{incarnation}"))
    other = replace(observed.nodes["eth-2"], pod="eth-1", member=Member("eth-1", 12), last_index=0)
    unknown = observed.resource.model_copy(update={"status": Status()})
    result = planned(replace(observed, resource=unknown, nodes={**observed.nodes, "eth-1": other}))
    assert Reason.RECOVERY_REFUSED in reasons(result)
    sets = [action.manifest for action in result.actions if isinstance(action, ApplyObject)]
    assert "StatefulSet" not in [manifest["kind"] for manifest in sets]


def test_without_known_voters_the_consent_is_sufficient():
    world, incarnation, survivor = lost()
    observed = observe(with_consent(world, f"{survivor}@{incarnation}"))
    unknown = replace(observed, resource=observed.resource.model_copy(update={"status": Status()}))
    assert [type(action) for action in planned(unknown).actions] == [ApplyObject] * len(planned(unknown).actions)
    assert planned(unknown).actions


def test_the_outdated_pod_of_the_survivor_is_not_deleted_during_a_recovery():
    world, _, _ = narrowed()

    def deletions() -> int:
        observed = observe(world)
        created = observed.now - observed.resource.spec.progress_deadline.seconds - 1
        pod = replace(observed.pods[-1], revision="old", ready=False, created=created)
        alone = replace(observed, pods=(pod,), claims=observed.claims[2:])
        return len(rolling_update.delete_broken_pods(alone).actions)

    assert deletions() == 0
    with_consent(world, "")
    assert deletions() == 1


@pytest.mark.parametrize("fields", [{"current": False}, {"replicas": 2}, {"first": 1}], ids=str)
def test_a_recovery_waits_while_the_stateful_set_could_create_another_pod(fields):
    observed = observe(narrowed()[0])
    assert [type(action) for action in recovery.plan(observed).actions] == [Recover]
    assert not recovery.plan(changed(observed, stateful_set(**fields))).actions


def test_a_recovery_waits_until_the_stateful_set_stores_the_consent():
    observed = observe(narrowed()[0])
    live = {**observed.objects[observed.stateful_set_key], "metadata": {}}
    result = recovery.plan(replace(observed, objects={**observed.objects, observed.stateful_set_key: live}))
    assert not result.actions
    assert reasons(result) == [Reason.RECOVERING]


@pytest.mark.parametrize("change", [new_pod(0), stateful_set(replicas=2)], ids=["another pod", "not reduced"])
def test_a_new_incarnation_is_accepted_only_while_the_survivor_is_alone(change):
    observed = observe(narrowed()[0])
    observed = replace(observed, nodes={"eth-2": replace(observed.nodes["eth-2"], incarnation=OTHER_INCARNATION)})
    assert recovery.new_incarnation(observed) == OTHER_INCARNATION
    assert recovery.new_incarnation(change(observed)) == ""


@pytest.mark.parametrize("fields", [{"member": Member("eth-2", 12345)}, {"incarnation": OTHER_INCARNATION}], ids=str)
def test_no_pod_is_stopped_if_another_member_answers_for_the_survivor(fields):
    world, incarnation, survivor = lost()
    observed = observe(with_consent(world, f"{survivor}@{incarnation}"))
    assert recovery.sole_survivor(observed) is not None
    other = replace(observed.nodes[survivor.name], **fields)
    assert recovery.sole_survivor(replace(observed, nodes={survivor.name: other})) is None
