"""Claims are deleted only after their member has left and the label was set."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest

from orderbook_operator.api import names
from orderbook_operator.controller.plan import plan
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import Observation, ObservedClaim
from support.operator.observed_groups import (
    Change,
    changed,
    claim,
    converged,
    down,
    group,
    learner,
    new_pod,
    no_leader,
    observation,
    pod,
    spec,
    stateful_set,
)

LEFT = 3  # ordinal of a former member


def left_behind(retired: str = "7", retention: str = "Delete") -> Observation:
    """Return a group of three members, and the claim of a former one."""
    observed = converged(3, retention)
    name = names.claim(observed.name, LEFT)
    old = ObservedClaim(name, f"uid-of-{name}", LEFT, "1Gi", bound=True, retired=retired, resource_version="55")
    return replace(observed, claims=(*observed.claims, old))


def touched(observed: Observation) -> list[a.Action]:
    """Return the planned actions for claims."""
    actions = plan(observed, random.Random(1).randbytes).actions
    return [action for action in actions if isinstance(action, a.DeleteClaim | a.LabelClaim)]


def test_a_claim_is_labelled_before_it_is_deleted():
    (label,) = touched(left_behind(retired=""))
    assert isinstance(label, a.LabelClaim) and label.claim == "data-eth-3" and label.retired
    (deletion,) = touched(left_behind())
    assert isinstance(deletion, a.DeleteClaim)
    assert (deletion.claim, deletion.uid, deletion.resource_version) == ("data-eth-3", "uid-of-data-eth-3", "55")


def test_a_retained_claim_is_only_labelled():
    assert [type(action) for action in touched(left_behind("", "Retain"))] == [a.LabelClaim]
    assert touched(left_behind("7", "Retain")) == []


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(learner(LEFT, 901, caught_up=False), id="its ordinal has a member again"),
        pytest.param(group(configuration_committed=False), id="the member left by a change that may be undone"),
        pytest.param(group(joint=True), id="a change of members is under way"),
        pytest.param(group(transferee="eth-1"), id="a change of leadership is under way"),
        pytest.param(group(incarnation="0" * 32), id="another group answers"),
        pytest.param(no_leader, id="no leader"),
        pytest.param(new_pod(LEFT, ready=False), id="its pod is still there"),
        pytest.param(claim(LEFT, terminating=True), id="it is already terminating"),
        pytest.param(observation(identity=None), id="the identity is lost"),
        pytest.param(spec(paused=True), id="the group is paused"),
    ],
)
def test_a_retired_claim_is_not_deleted_while_that_is_unsafe(change: Change):
    assert not [action for action in touched(changed(left_behind(), change)) if isinstance(action, a.DeleteClaim)]


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(learner(LEFT, 901, caught_up=False), id="its member exists"),
        pytest.param(group(configuration_committed=False), id="its member left by a change that may be undone"),
        pytest.param(spec(replicas=5), id="its member will be added"),
        pytest.param(no_leader, id="no leader"),
    ],
)
def test_a_claim_is_not_retired_while_it_may_be_needed(change: Change):
    assert touched(changed(left_behind(retired=""), stateful_set(replicas=4), change)) == []


def test_the_label_is_removed_before_a_pod_uses_the_claim():
    actions = plan(changed(left_behind(), spec(replicas=5)), random.Random(1).randbytes).actions
    assert [type(action) for action in actions] == [a.LabelClaim, a.ApplyObject]
    assert not touched(changed(left_behind(), spec(replicas=5)))[0].retired  # type: ignore[union-attr]


def test_a_change_of_the_size_names_the_resource_version():
    observed = changed(converged(3), stateful_set(replicas=5))
    (applied,) = plan(observed, random.Random(1).randbytes).actions
    assert isinstance(applied, a.ApplyObject)
    assert applied.resource_version == observed.objects[observed.stateful_set_key]["metadata"]["resourceVersion"] != ""


OUTDATED, GOING = pod(0, revision="old"), claim(0, terminating=True)
STOPPED = pod(0, running=False, ready=False)


@pytest.mark.parametrize(
    ("replicas", "changes", "disrupted"),
    [
        pytest.param(1, [], [], id="the only member"),
        pytest.param(1, [STOPPED], [], id="the only member, which doesn't run"),
        pytest.param(1, [STOPPED, no_leader], [], id="the only member, without a leader"),
        pytest.param(1, [pod(0, ready=False, created=0.0), no_leader], [], id="the only member, which doesn't respond"),
        pytest.param(3, [STOPPED, no_leader], [], id="one of three, without a leader"),
        pytest.param(3, [STOPPED, down(1)], [], id="one of three, another being down"),
        pytest.param(3, [STOPPED], ["eth-0"], id="one of three, the others being up"),
    ],
)
def test_a_pod_with_a_terminating_claim_is_replaced_only_if_others_have_its_data(
    replicas: int, changes: list[Change], disrupted: list[str]
):
    """Kubernetes keeps a deleted claim until its pod stops, so replacing the pod deletes the volume."""
    found = plan(changed(converged(replicas), OUTDATED, GOING, *changes), random.Random(1).randbytes)
    assert [action.pod for action in found.actions if isinstance(action, a.DeletePod | a.EvictPod)] == disrupted
    assert Reason.VOLUME_AT_RISK in [wait.reason for wait in found.waits]


@pytest.mark.parametrize(
    ("replicas", "message"),
    [
        (
            1,
            "data-eth-0 is being deleted, and its volume will be lost when eth-0 stops. It may be the only copy of the"
            " data: run kubectl scale obg/eth --replicas=3 -n trading, and delete the pod when all members are up",
        ),
        (
            3,
            "data-eth-0 is being deleted, and its volume will be lost when eth-0 stops. Other members have its data:"
            " run kubectl delete pod eth-0 -n trading to replace both",
        ),
    ],
)
def test_the_message_for_a_terminating_claim_explains_what_to_do(replicas: int, message: str):
    (wait,) = plan(changed(converged(replicas), GOING), random.Random(1).randbytes).waits
    assert wait.message == message


def test_a_volume_that_is_lost_or_unused_is_not_reported():
    for change in (claim(0, node="worker-0", node_exists=False), pod(0, terminating=True), claim(0, retired="7")):
        waits = plan(changed(converged(3), GOING, change), random.Random(1).randbytes).waits
        assert Reason.VOLUME_AT_RISK not in [wait.reason for wait in waits]
