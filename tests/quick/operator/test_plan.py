"""The plan for changed observations of a converged group, as a table."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.api.scalars import Quantity
from orderbook_operator.controller.plan import Plan
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.decision import Reason
from support.operator.observed_groups import (
    Change,
    annotated,
    changed,
    claim,
    converged,
    down,
    group,
    id_of,
    leader_is,
    learner,
    led,
    member,
    metadata,
    new_pod,
    no_leader,
    no_pod,
    pod,
    spec,
    stateful_set,
    unassigned,
)
from support.operator.plans import NEW_IMAGE, NOT_NOW, UPGRADE, described, planned

LOST_NODE = claim(1, node="worker-1", node_exists=False)


Row = tuple[str, int, list[Change], list[str], list[Reason]]

ROWS: list[Row] = [
    ("a converged group needs no action", 3, [], [], []),
    ("a converged single replica needs no action", 1, [], [], []),
    # Finalizer and pause
    ("the finalizer comes first", 3, [metadata(finalizers=()), NEW_IMAGE], ["SetFinalizer True"], []),
    ("paused: pods and members are left alone", 3, [spec(paused=True, replicas=5), NEW_IMAGE, no_pod(2)], [], []),
    # Growth
    ("growth begins with a pod", 3, [spec(replicas=5)], ["ApplyObject StatefulSet of 4"], []),
    ("no pod is added while a member lags", 3, [spec(replicas=5), down(2)], [], [Reason.MEMBERS_CATCH_UP]),
    (
        "an unassigned node becomes a learner",
        3,
        [spec(replicas=5), stateful_set(replicas=4), new_pod(3, ready=False), unassigned(3, 901)],
        ["ChangeMembers 0,1,2+3"],
        [],
    ),
    (
        "a surplus unassigned node is removed instead of added",
        3,
        [stateful_set(replicas=4), new_pod(3, ready=False), unassigned(3, 901)],
        ["ApplyObject StatefulSet of 3"],
        [],
    ),
    (
        "one learner that caught up waits for the second: voters stay odd",
        3,
        [spec(replicas=5), stateful_set(replicas=5), new_pod(3), learner(3, 901, caught_up=True)],
        [],
        [Reason.SCALING_UP],
    ),
    (
        "two learners become voters in one change",
        3,
        [
            spec(replicas=5),
            stateful_set(replicas=5),
            new_pod(3),
            new_pod(4),
            learner(3, 901, caught_up=True),
            learner(4, 902, caught_up=True),
        ],
        ["ChangeMembers 0,1,2,3/901,4/902"],
        [],
    ),
    (
        "a learner that lags isn't promoted",
        3,
        [
            spec(replicas=5),
            stateful_set(replicas=5),
            new_pod(3),
            new_pod(4),
            learner(3, 901, caught_up=True),
            learner(4, 902, caught_up=False),
        ],
        [],
        [Reason.SCALING_UP],
    ),
    # Shrinkage
    ("surplus members are removed at once", 5, [spec(replicas=3)], ["ChangeMembers 0,1,2"], []),
    (
        "the leadership is first transferred to a remaining member",
        5,
        [spec(replicas=3), leader_is(4)],
        ["TransferLeadership eth-0"],
        [],
    ),
    (
        "no member is removed if the others would have no quorum",
        5,
        [spec(replicas=3), down(0), down(1)],
        [],
        [Reason.QUORUM_AT_RISK],
    ),
    (
        "the leadership isn't transferred while no remaining member is up",
        3,
        [learner(3, 901, caught_up=True), leader_is(3), down(0), down(1), down(2), stateful_set(replicas=4)],
        [],
        [Reason.SCALING_UP, Reason.QUORUM_AT_RISK],
    ),
    ("5 to 1 in one change", 5, [spec(replicas=1), leader_is(0)], ["ChangeMembers 0"], []),
    # Changes in progress
    (
        "a joint configuration ends automatically",
        5,
        [spec(replicas=3), group(joint=True)],
        [],
        [Reason.CHANGE_IN_PROGRESS],
    ),
    (
        "the plan waits for an uncommitted change",
        5,
        [spec(replicas=3), group(configuration_committed=False)],
        [],
        [Reason.CHANGE_IN_PROGRESS],
    ),
    (
        "the plan waits for a leader transfer",
        5,
        [spec(replicas=3), group(transferee="eth-1")],
        [],
        [Reason.CHANGE_IN_PROGRESS],
    ),
    (
        "no pod is stopped for an uncommitted change",
        3,
        [stateful_set(replicas=5), group(configuration_committed=False)],
        [],
        [Reason.CHANGE_IN_PROGRESS],
    ),
    ("no pod is stopped without a leader", 3, [stateful_set(replicas=5), no_leader], [], [Reason.NO_LEADER]),
    (
        "with a leader, pods without a member are stopped",
        3,
        [stateful_set(replicas=5), new_pod(3, ready=False), new_pod(4, ready=False)],
        ["ApplyObject StatefulSet of 3"],
        [],
    ),
    # Rolling updates
    ("the template is applied before a pod is replaced", 3, [NEW_IMAGE], ["ApplyObject StatefulSet of 3"], []),
    ("a member that is down is replaced first", 3, [NEW_IMAGE, down(1)], ["ApplyObject StatefulSet of 3"], []),
    ("no update while another member is down", 5, [NEW_IMAGE, down(1), down(2)], [], [Reason.ROLLING_UPDATE]),
    ("no update without a leader if all pods run", 3, [NEW_IMAGE, no_leader], [], [Reason.NO_LEADER] * 2),
    (
        "an update starts without a leader if a pod doesn't run",
        3,
        [NEW_IMAGE, no_leader, pod(1, running=False, ready=False)],
        ["ApplyObject StatefulSet of 3"],
        [],
    ),
    ("an upgrade of the operator waits for its turn", 3, [UPGRADE, NOT_NOW], [], [Reason.UPGRADE_QUEUED]),
    ("an operator upgrade starts a rolling update in its turn", 3, [UPGRADE], ["ApplyObject StatefulSet of 3"], []),
    ("a user's change does not wait for upgrades", 3, [NEW_IMAGE, NOT_NOW], ["ApplyObject StatefulSet of 3"], []),
    (
        "a user's change combined with an upgrade does not wait",
        3,
        [NEW_IMAGE, UPGRADE, NOT_NOW],
        ["ApplyObject StatefulSet of 3"],
        [],
    ),
    (
        "more members don't change the template",
        3,
        [spec(replicas=5), UPGRADE, NOT_NOW],
        ["ApplyObject StatefulSet of 4"],
        [Reason.UPGRADE_QUEUED],
    ),
    (
        "outdated followers are replaced first",
        3,
        [pod(0, revision="old"), pod(2, revision="old"), leader_is(0)],
        ["EvictPod eth-2"],
        [],
    ),
    (
        "the leadership is transferred first",
        3,
        [pod(0, revision="old"), leader_is(0)],
        ["TransferLeadership eth-1"],
        [],
    ),
    ("the former leader is replaced as a follower", 3, [pod(0, revision="old"), leader_is(1)], ["EvictPod eth-0"], []),
    (
        "a member that is behind doesn't become the leader",
        3,
        [pod(0, revision="old"), pod(1, revision="old"), pod(2, ready=False), leader_is(0)],
        [],
        [Reason.ROLLING_UPDATE],
    ),
    (
        "a group of two voters needs both",
        3,
        [
            lambda observed: group(members=led(observed).members[:2])(observed),
            annotated(names.MEMBERS, "eth-0,eth-1"),
            pod(0, revision="old"),
            leader_is(1),
        ],
        ["ApplyObject PodDisruptionBudget"],
        [Reason.SCALING_UP, Reason.QUORUM_AT_RISK],
    ),
    ("one pod at a time", 3, [pod(0, revision="old"), down(1)], [], [Reason.ROLLING_UPDATE]),
    (
        "a pod that was replaced has to stay ready for a while",
        3,
        [pod(0, revision="old"), leader_is(1), lambda s: pod(2, ready_changed=s.now - 3)(s)],
        [],
        [Reason.ROLLING_UPDATE],
    ),
    (
        "the next pod is replaced after minReady",
        3,
        [pod(0, revision="old"), leader_is(1), lambda s: pod(2, ready_changed=s.now - 10)(s)],
        ["EvictPod eth-0"],
        [],
    ),
    ("an outdated pod that is down is replaced", 3, [pod(1, revision="old"), down(1)], ["EvictPod eth-1"], []),
    (
        "of two outdated pods, the one that is down is first",
        3,
        [pod(0, revision="old"), pod(1, revision="old"), down(1)],
        ["EvictPod eth-1"],
        [],
    ),
    ("a single replica needs no leader transfer", 1, [pod(0, revision="old")], ["EvictPod eth-0"], []),
    (
        "revisions aren't compared while the controller lags",
        3,
        [pod(0, revision="old"), stateful_set(current=False)],
        [],
        [],
    ),
    (
        "an outdated pod that doesn't run is deleted, also without a leader",
        3,
        [no_leader, pod(1, revision="old", running=False, ready=False)],
        ["DeletePod eth-1"],
        [],
    ),
    (
        "a pod of the newest template that doesn't run is left to the kubelet",
        3,
        [no_leader, pod(1, running=False)],
        [],
        [Reason.NO_LEADER],
    ),
    # A pinned member
    ("a pinned member is only reported", 3, [down(1), LOST_NODE], [], [Reason.MEMBER_PINNED]),
    (
        "an abandoned member waits for the removal of its pod",
        3,
        [down(1), LOST_NODE, claim(1, terminating=True)],
        [],
        [Reason.CLAIM_TERMINATING],
    ),
    # Claims
    (
        "a larger volume is requested",
        1,
        [lambda s: spec(storage=s.resource.spec.storage.model_copy(update={"size": Quantity("8Gi")}))(s)],
        ["GrowClaim data-eth-0"],
        [],
    ),
    ("a claim that is used again isn't retired", 3, [claim(2, retired="7")], ["LabelClaim data-eth-2 used"], []),
    (
        "the plan waits for a terminating claim that a pod needs",
        3,
        [claim(2, retired="7", terminating=True)],
        [],
        [Reason.CLAIM_TERMINATING],
    ),
    # Objects
    ("without a leader nothing is done to pods", 3, [no_leader], [], [Reason.NO_LEADER]),
    ("a missing pod is left to the controller", 3, [no_pod(1), member(1, active=False, caught_up=False)], [], []),
]


@pytest.mark.parametrize(
    ("replicas", "changes", "actions", "reasons"), [row[1:] for row in ROWS], ids=[row[0] for row in ROWS]
)
def test_the_plan_has_the_expected_actions_and_waits(replicas, changes, actions, reasons):
    result = planned(changed(converged(replicas), *changes))
    assert [described(action) for action in result.actions] == actions
    assert [wait.reason for wait in result.waits] == reasons


# --- a restored group ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("back", "lacking"),
    [
        ({"identity": None, "authority": None, "claims": ()}, ["Secret eth-identity", "Secret eth-authority"]),
        ({"identity": None}, ["Secret eth-identity"]),
        ({"authority": None}, ["Secret eth-authority"]),
        ({"claims": ()}, ["data-eth-0", "data-eth-1", "data-eth-2"]),
        ({"claims": converged().claims[1:]}, ["data-eth-0"]),
    ],
)
def test_nothing_is_created_before_a_group_is_completely_restored(back: dict[str, Any], lacking: list[str]) -> None:
    """A backup may restore the objects in any order."""
    restored = replace(converged(), objects={}, pods=(), stateful_set=None, group=None, nodes={}, credentials=None)
    incomplete = planned(replace(restored, **back))
    assert (incomplete.actions, [wait.reason for wait in incomplete.waits]) == ((), [Reason.RESTORE_INCOMPLETE])
    assert all(name in incomplete.waits[0].message for name in lacking)
    given_up = planned(changed(replace(restored, **back), metadata(annotations={})))
    assert Reason.RESTORE_INCOMPLETE not in [wait.reason for wait in given_up.waits]
    complete = [described(action) for action in planned(restored).actions]
    assert complete[0] == "CreateSecret eth-credentials" and complete[-1] == "ApplyObject StatefulSet of 3"


def test_restored_objects_without_an_owner_belong_to_the_group() -> None:
    observed = converged()
    orphans = {
        key: {**live, "metadata": {**live["metadata"], "ownerReferences": []}} for key, live in observed.objects.items()
    }
    adopted = planned(replace(observed, objects=orphans)).actions
    assert {described(action) for action in adopted} >= {"ApplyObject StatefulSet of 3", "ApplyObject Service"}
    assert all(isinstance(action, a.ApplyObject) and action.uid for action in adopted)


# --- identity ---------------------------------------------------------------------------------------------------------


def test_the_identity_is_created_before_the_pods():
    new = changed(converged(), metadata(annotations={}))
    observed = replace(new, identity=None, claims=(), pods=(), stateful_set=None, group=None, nodes={}, objects={})
    made = [described(action) for action in planned(observed).actions]
    assert "CreateSecret eth-identity" in made and "ApplyObject StatefulSet of 3" not in made
    (secret,) = [action for action in planned(observed).actions if isinstance(action, a.CreateSecret)]
    assert secret.data["initial-size"] == b"3" and len(secret.data["key"]) == 64


def test_a_lost_identity_is_not_replaced():
    result = planned(replace(converged(), identity=None))
    assert [wait.reason for wait in result.waits] == [Reason.IDENTITY_LOST]
    assert not [action for action in result.actions if isinstance(action, a.CreateSecret)]


def test_the_first_incarnation_is_recorded():
    observed = converged()
    assert observed.identity is not None
    (action,) = planned(replace(observed, identity=replace(observed.identity, incarnation=""))).actions
    assert isinstance(action, a.ReplaceSecret)
    assert action.data["incarnation"] == led(observed).incarnation.encode()
    assert (action.uid, action.resource_version) == (observed.identity.uid, observed.identity.resource_version)


def test_a_different_incarnation_is_not_recorded():
    result = planned(changed(converged(), group(incarnation="f" * 32), spec(replicas=5)))
    assert (result.actions, [wait.reason for wait in result.waits]) == ((), [Reason.INCARNATION_DIFFERS])


def test_an_invalid_secret_does_not_affect_members():
    observed = changed(
        converged(), spec(replicas=5), stateful_set(replicas=4), new_pod(3, ready=False), unassigned(3, 901)
    )
    assert observed.authority is not None
    broken = replace(observed, authority=replace(observed.authority, data={"ca.1.crt": b"?"}))
    result = planned(broken)
    assert [described(action) for action in result.actions] == ["ChangeMembers 0,1,2+3"]
    assert [wait.reason for wait in result.waits] == [Reason.SECRET_UNREADABLE]


# --- objects ----------------------------------------------------------------------------------------------------------


def test_missing_objects_are_created_and_those_of_others_are_not_changed():
    observed = converged()
    service = ObjectKey("v1", "Service", "eth")
    others = {key: live for key, live in observed.objects.items() if key != service}
    assert [described(action) for action in planned(replace(observed, objects=others)).actions] == [
        "ApplyObject Service"
    ]
    foreign = {**observed.objects, service: {**observed.objects[service], "metadata": {"name": "eth", "uid": "x"}}}
    result = planned(replace(observed, objects=foreign, foreign=(service,)))
    assert (result.actions, [wait.reason for wait in result.waits]) == ((), [Reason.NAME_TAKEN])


def test_the_message_for_a_secret_without_labels_explains_how_to_restore_them():
    taken = replace(converged(), identity=None, foreign=(ObjectKey("v1", "Secret", "eth-identity"),))
    (first, *_) = planned(taken).waits
    assert first.reason is Reason.NAME_TAKEN
    assert "kubectl label secret eth-identity -n trading app.kubernetes.io/component=node " in first.message


def test_nothing_is_done_to_pods_of_a_foreign_stateful_set():
    observed = converged()
    key = observed.stateful_set_key
    foreign = replace(
        observed, foreign=(key,), stateful_set=None, resource=changed(observed, spec(replicas=5)).resource
    )
    assert planned(foreign).actions == ()


def test_objects_that_are_no_longer_needed_are_deleted():
    observed = converged()
    policy = observed.resource.spec.network_policy.model_copy(update={"enabled": False})
    result = planned(changed(observed, spec(network_policy=policy)))
    assert [described(action) for action in result.actions] == ["DeleteObject NetworkPolicy"] * 3


# --- consent ----------------------------------------------------------------------------------------------------------


def test_a_pinned_member_is_replaced_only_with_its_name_and_id():
    observed = changed(converged(), down(1), LOST_NODE, pod(1, running=False))
    consent = str(id_of(observed, 1))
    assert [described(one) for one in planned(changed(observed, annotated(names.REPLACE_MEMBER, consent))).actions] == [
        "DeleteClaim data-eth-1"
    ]
    for other in ("eth-1/999", f"eth-0/{id_of(observed, 0).id}", "eth-1", consent + "x"):
        assert not planned(changed(observed, annotated(names.REPLACE_MEMBER, other))).actions
    going = changed(observed, annotated(names.REPLACE_MEMBER, consent), claim(1, terminating=True))
    assert [described(one) for one in planned(going).actions] == ["DeletePod eth-1"]


def test_the_claim_of_a_pinned_member_stays_while_its_node_exists_or_it_is_active():
    consent = annotated(names.REPLACE_MEMBER, str(id_of(converged(), 1)))
    node_is_there = changed(converged(), down(1), claim(1, node="worker-1", node_exists=True), consent)
    consented = changed(converged(), LOST_NODE, consent)
    assert not planned(node_is_there).actions and not planned(consented).actions
    assert [wait.reason for wait in planned(consented).waits] == [Reason.REPLACEMENT_REFUSED]


# --- teardown ---------------------------------------------------------------------------------------------------------


def test_a_deleted_group_without_the_finalizer_is_ignored():
    assert planned(changed(converged(), metadata(deletion_timestamp="2026-01-01T00:00:00Z", finalizers=()))) == Plan()


@pytest.mark.parametrize(
    ("volumes", "expected"),
    [
        (("pv-0", "pv-1", "pv-2"), ["SetFinalizer False"]),
        (("pv-0", "", "pv-2"), ["DeleteClaim data-eth-1"]),
        ((), ["DeleteObject Secret"]),
    ],
)
def test_with_retain_only_claims_without_a_volume_are_deleted(volumes: tuple[str, ...], expected: list[str]) -> None:
    observed = changed(converged(), metadata(deletion_timestamp="2026-01-01T00:00:00Z"))
    claims = tuple(replace(observed.claims[ordinal], volume=volume) for ordinal, volume in enumerate(volumes))
    rest = replace(
        observed, objects={}, stateful_set=None, group=None, pods=(), authority=None, credentials=None, claims=claims
    )
    assert [described(action) for action in planned(rest).actions] == expected


def test_the_deletion_ignores_pods_on_lost_nodes_and_objects_of_others():
    observed = changed(converged(), metadata(deletion_timestamp="2026-01-01T00:00:00Z"))
    (first,) = planned(observed).actions
    assert described(first) == "DeleteObject StatefulSet"
    gone = {key: live for key, live in observed.objects.items() if key != observed.stateful_set_key}
    foreign = ObjectKey("v1", "Service", "eth")
    gone[foreign] = {**gone[foreign], "metadata": {"name": "eth", "uid": "x"}}
    observed = replace(observed, objects=gone, stateful_set=None, group=None)
    assert [wait.reason for wait in planned(observed).waits] == [Reason.TEARING_DOWN]
    lost = changed(observed, *(pod(i, node_ready=False, terminating=True) for i in range(3)))
    deleted = [action.key for action in planned(lost).actions if isinstance(action, a.DeleteObject)]
    assert deleted and foreign not in deleted
    rest = replace(lost, objects={foreign: gone[foreign]}, authority=None, credentials=None)
    assert [described(action) for action in planned(rest).actions] == ["SetFinalizer False"]
