"""Conditions of updates, replacements, recoveries and teardowns. Each case changes one part of a condition."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.controller.plan import plan_objects
from orderbook_operator.policy import (
    claims,
    identity,
    membership,
    pinned,
    quorum,
    recovery,
    rolling_update,
    size,
    teardown,
    template,
)
from orderbook_operator.policy.actions import (
    ChangeMembers,
    DeleteClaim,
    DeleteObject,
    DeletePod,
    SetFinalizer,
    TransferLeadership,
)
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import Member
from orderbook_operator.policy.size import Size
from support.operator.lost_majority import lost, narrowed
from support.operator.observed_groups import (
    annotated,
    changed,
    claim,
    converged,
    down,
    group,
    id_of,
    leader_is,
    learner,
    member,
    new_pod,
    no_leader,
    no_pod,
    observation,
    pod,
    spec,
    stateful_set,
)
from support.simulation_operator.observe import observe

OTHER = "f" * 32
_converged = cache(converged)
no_set, no_identity, no_claims = observation(stateful_set=None), observation(identity=None), observation(claims=())


def three(*changes):
    return changed(_converged(), leader_is(0), *changes)


def outcome(plan):
    return [type(action) for action in plan.actions] + [wait.reason for wait in plan.waits]


def never_led(observed):
    return replace(observed, identity=replace(observed.identity, incarnation=""))


def status(**fields):
    def change(observed):
        new = observed.resource.status.model_copy(update=fields)
        return replace(observed, resource=observed.resource.model_copy(update={"status": new}))

    return change


def live_metadata(**fields):
    """Change the metadata of all objects of the group."""
    return lambda observed: replace(
        observed,
        objects={key: {**live, "metadata": {**live["metadata"], **fields}} for key, live in observed.objects.items()},
    )


def after_deadline(seconds, deadlines=1):
    """Set the time, for pods that were created at 0."""
    return lambda observed: replace(
        observed, now=deadlines * observed.resource.spec.progress_deadline.seconds + seconds
    )


def test_a_learner_is_removed_without_a_quorum_of_ready_pods():
    observed = three(learner(3, 99, caught_up=True), pod(1, ready=False), pod(2, ready=False))
    assert outcome(membership.shrink(observed)) == [ChangeMembers]


@pytest.mark.parametrize(("second", "promoted"), [(4, True), (5, False)])
def test_only_learners_within_the_replicas_are_promoted(second, promoted):
    observed = three(spec(replicas=5), new_pod(3), new_pod(second))
    observed = changed(observed, learner(3, 98, caught_up=True), learner(second, 99, caught_up=True))
    assert bool(membership.grow(observed).actions) is promoted


def test_a_node_that_is_not_named_like_a_pod_is_not_added():
    assert not membership.grow(three(spec(replicas=5), group(unassigned_nodes=(Member("other", 9),)))).actions


def test_members_that_are_not_named_like_pods_do_not_reduce_the_stateful_set():
    assert size.wanted(three(*(member(ordinal, name=f"other-{ordinal}") for ordinal in range(3)))) == Size(3)


@pytest.mark.parametrize(("change", "replicas"), [(changed, 1), (never_led, 3), (no_claims, 3)])
def test_the_initial_size_applies_before_the_bootstrap_and_without_claims(change, replicas):
    assert size.wanted(three(no_leader, no_set, claim(1, retired="8"), claim(2, retired="9"), change)) == Size(replicas)


def test_a_size_includes_exactly_its_ordinals():
    assert [ordinal for ordinal in range(5) if Size(2, 1).includes(ordinal)] == [1, 2]


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (changed, [Reason.VOLUME_AT_RISK]),
        (claim(2, node="", node_exists=False), [Reason.VOLUME_AT_RISK]),
        (claim(2, node="n", node_exists=True), [Reason.VOLUME_AT_RISK]),
        (claim(2, node="n", node_exists=False), []),
        (claim(2, retired="9"), []),
        (no_pod(2), []),
    ],
)
def test_a_deleted_claim_is_reported_while_a_pod_keeps_its_data(change, expected):
    assert outcome(claims.plan(three(claim(2, terminating=True), change), Size(2))) == expected


@pytest.mark.parametrize(
    ("kind", "suffix", "created"), [("Secret", "", False), ("Secret", "x", True), ("Service", "", True)]
)
def test_only_a_foreign_secret_of_its_name_prevents_a_new_identity(kind, suffix, created):
    foreign = observation(foreign=(ObjectKey("v1", kind, names.identity_secret("eth") + suffix),))
    assert bool(identity.plan(three(no_identity, no_claims, foreign), bytes).actions) is created


@pytest.mark.parametrize(
    ("fields", "deleted"),
    [({}, True), ({"deletionTimestamp": "now"}, False), ({"ownerReferences": [], "labels": {}}, False)],
    ids=str,
)
def test_an_unneeded_object_is_deleted_once_and_only_if_it_belongs_to_the_group(fields, deleted):
    observed = three(live_metadata(**fields))
    observed = replace(
        observed,
        objects={ObjectKey("v1", "Service", "old"): observed.objects[observed.stateful_set_key]},
        pods=(),
        credentials=None,
    )
    for policy in (plan_objects, teardown.plan):
        assert (DeleteObject in outcome(policy(observed))) is deleted


def test_a_terminating_object_is_not_repaired():
    assert plan_objects(three(live_metadata(labels={}))).actions
    assert not plan_objects(three(live_metadata(labels={}, deletionTimestamp="now"))).actions


@pytest.mark.parametrize("wanted", [True, False])
def test_a_service_monitor_is_created_only_if_the_spec_asks_for_it(wanted):
    monitoring = three().resource.spec.monitoring.model_copy(update={"service_monitor": wanted})
    assert bool(plan_objects(three(observation(has_service_monitors=True), spec(monitoring=monitoring)))) is wanted


def test_without_a_leader_the_disruption_budget_follows_the_last_known_voters():
    observed = three(no_leader)
    assert not plan_objects(replace(observed, identity=replace(observed.identity, initial_size=1)))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ([], [Reason.TEARING_DOWN]),
        ([no_set], [DeletePod, Reason.TEARING_DOWN]),
        ([no_set, pod(0, terminating=True)], [Reason.TEARING_DOWN]),
        ([pod(0, node_exists=False)], [SetFinalizer]),
        ([pod(0, node_ready=False)], [SetFinalizer]),
    ],
)
def test_a_teardown_waits_for_pods_on_working_nodes_and_deletes_only_orphans(changes, expected):
    assert (
        outcome(teardown.plan(three(observation(objects={}, credentials=None), no_pod(1), no_pod(2), *changes)))
        == expected
    )


@pytest.mark.parametrize(
    ("retention", "volume", "action"),
    [("Delete", "pv", DeleteClaim), ("Retain", "", DeleteClaim), ("Retain", "pv", SetFinalizer)],
)
def test_a_teardown_keeps_only_retained_volumes(retention, volume, action):
    observed = changed(
        _converged(1, retention), observation(objects={}, credentials=None, pods=()), claim(0, volume=volume)
    )
    assert outcome(teardown.plan(observed)) == [action]


@pytest.mark.parametrize("change", [new_pod(3), pod(2, running=False)], ids=["no member", "not running"])
def test_an_outdated_pod_that_serves_no_member_is_deleted_without_waiting(change):
    observed = three(down(1), change)
    assert outcome(rolling_update.step(observed, observed.pods[-1:])) == [DeletePod]


def test_the_leadership_goes_to_an_updated_voter_and_not_to_a_learner():
    observed = three(
        new_pod(3), learner(3, 99, caught_up=True), member(1, lag=2), member(2, lag=1), observation(now=1e12)
    )
    (action,) = rolling_update.step(observed, observed.pods[:1]).actions
    assert action == TransferLeadership("eth-2", "eth-0 will be replaced")


@pytest.mark.parametrize(("early", "first"), [(0, "eth-2"), (1, "eth-1")])
def test_a_pod_that_has_just_become_ready_is_replaced_first(early, first):
    since = 1e12 - three().resource.spec.min_ready.seconds + early
    (action,) = rolling_update.may_begin(three(observation(now=1e12), pod(1, ready_changed=since))).actions
    assert action.pod == first


@pytest.mark.parametrize(("late", "reason"), [(0, Reason.ROLLING_UPDATE), (1, Reason.POD_UNSTABLE)])
def test_a_pod_is_unstable_after_the_deadline_and_min_ready(late, reason):
    observed = three(after_deadline(three().resource.spec.min_ready.seconds + late))
    observed = changed(observed, pod(2, created=0, ready_changed=observed.now))
    assert outcome(rolling_update.step(observed, observed.pods[:2])) == [reason]


@pytest.mark.parametrize(
    ("changes", "applied"),
    [
        ([no_leader, never_led], True),
        ([no_leader, observation(pods=())], True),
        ([no_leader], False),
        ([no_leader, no_identity], False),
        ([never_led], False),
    ],
)
def test_a_group_without_ready_pods_gets_a_new_template_if_it_cannot_be_in_use(changes, applied):
    observed = three(*(pod(ordinal, ready=False, created=0) for ordinal in range(3)), after_deadline(1), *changes)
    assert (template.choose(observed, "new", "new").manifest is None) is applied
    assert all(rolling_update.is_dispensable(observed, one) is applied for one in observed.pods)


@pytest.mark.parametrize(
    ("changes", "failed"),
    [
        ([], True),
        ([no_leader], True),
        ([no_leader, new_pod(1)], False),
        ([after_deadline(0)], False),
        ([stateful_set(current=False)], False),
        ([pod(0, ready_changed=1e9, restarts=2)], False),
        ([pod(0, ready_changed=1e9, restarts=3), after_deadline(-1, deadlines=3)], True),
        ([pod(0, ready_changed=1e9, restarts=3), after_deadline(0, deadlines=3)], False),
    ],
)
def test_a_template_fails_if_its_pod_is_not_ready_in_time_or_crashes_three_times(changes, failed):
    observed = changed(_converged(1), pod(0, ready=False, created=0, ready_changed=0), after_deadline(1), *changes)
    assert template.has_failed(observed) is failed


@pytest.mark.parametrize("change", [stateful_set(current=False), pod(1, revision="old"), group(joint=True), down(1)])
def test_a_template_is_proven_only_when_all_members_of_a_settled_group_run_it(change):
    observed = three(live_metadata(annotations={}))
    current = observed.stateful_set.template
    assert template.choose(observed, current, "").proven == current
    assert template.choose(change(observed), current, "").proven == ""


def test_a_proven_template_is_not_marked_as_failed():
    observed = changed(_converged(1), pod(0, ready=False, created=0, ready_changed=0), after_deadline(1))
    assert template.choose(observed, observed.stateful_set.template, "").failed == ""


@pytest.mark.parametrize(
    "change", [status(failed_template="new"), live_metadata(annotations={names.FAILED_TEMPLATE: "new"})]
)
def test_either_record_of_a_failed_template_prevents_another_attempt(change):
    assert outcome(template.choose(three(change), "new", "").waits) == [Reason.UPDATE_ROLLED_BACK]


@pytest.mark.parametrize("change", [changed, status(conditions=())])
def test_the_verification_of_a_template_continues_when_the_pods_have_just_gone(change):
    assert template.is_being_verified(three(live_metadata(annotations={}), observation(pods=(), now=1e12), change))


def replacing(*changes):
    """Return a group with the consent to replace ``eth-2``, whose node is gone."""
    consent = annotated(names.REPLACE_MEMBER, str(id_of(three(), 2)))
    return three(down(2), claim(2, node="n", node_exists=False), pod(2, node="n", running=False), consent, *changes)


@pytest.mark.parametrize(
    "change", [no_leader, no_claims, claim(2, node=""), claim(2, node_exists=True), member(2, active=True)]
)
def test_a_claim_is_replaced_only_if_its_node_is_gone_and_the_leader_misses_its_member(change):
    assert outcome(pinned.replace(replacing())) == [DeleteClaim]
    assert not pinned.replace(replacing(change))


@pytest.mark.parametrize("change", [no_pod(2), pod(2, terminating=True), pod(2, running=True)])
def test_only_a_pod_that_waits_for_a_replaced_claim_is_deleted(change):
    assert outcome(pinned.replace(replacing(claim(2, terminating=True)))) == [DeletePod]
    assert not pinned.replace(replacing(claim(2, terminating=True), change))


@pytest.mark.parametrize(
    ("changes", "reported"),
    [
        ([], False),
        ([pod(2, node_ready=False)], True),
        ([pod(2, node_exists=False)], True),
        ([pod(2, node_ready=False, node="another")], False),
        ([claim(2, node="", node_exists=False)], False),
        ([claim(1, node="m", node_exists=False)], False),
        ([no_leader], False),
    ],
)
def test_a_missing_member_is_pinned_if_the_node_of_its_volume_is_down(changes, reported):
    assert (
        outcome(pinned.conditions(replacing(claim(2, node_exists=True), *changes))) == [Reason.MEMBER_PINNED] * reported
    )


@cache
def without_majority():
    """Return a group in which only ``eth-2`` answers and has a volume, and the consent to recover it."""
    world, incarnation, survivor = lost()
    gone = (claim(ordinal, node="n", node_exists=False) for ordinal in (0, 1))
    return changed(observe(world), *gone), annotated(names.RECOVER, f"{survivor}@{incarnation}")


def with_leader(observed):
    return replace(observed, group=replace(three().group, incarnation=observed.identity.incarnation))


def survivor(**fields):
    return lambda observed: replace(observed, nodes={"eth-2": replace(observed.nodes["eth-2"], **fields)})


def test_only_a_leader_of_the_ending_incarnation_keeps_the_other_pods_running():
    observed = changed(*without_majority())
    assert recovery.sole_survivor(changed(observed, with_leader, group(incarnation=OTHER)))
    assert not recovery.sole_survivor(with_leader(observed))
    assert not recovery.sole_survivor(no_set(observed)) and not recovery.plan(no_set(observed))
    assert not recovery.plan(no_identity(observed))


@pytest.mark.parametrize(
    "change", [no_identity, never_led, with_leader, status(members=()), claim(1, node=""), claim(1, node_exists=True)]
)
def test_a_recovery_is_suggested_only_if_the_volumes_of_a_known_majority_are_gone(change):
    observed, consent = without_majority()
    assert "continue with eth-2" in recovery.advice(observed)
    assert recovery.advice(change(observed)) == recovery.advice(consent(observed)) == ""


@pytest.mark.parametrize("change", [survivor(member=Member("eth-2", 9)), survivor(incarnation=OTHER)])
def test_a_node_with_other_data_is_not_suggested_as_the_survivor(change):
    assert "continue with a survivor" in recovery.advice(change(without_majority()[0]))


@pytest.mark.parametrize("name", ["data-eth-2", "eth-None", "other-2"])
def test_a_consent_for_another_pod_is_reported_while_there_is_no_leader(name):
    observed = three(annotated(names.RECOVER, f"{name}/1@{three().identity.incarnation}"))
    assert not recovery.plan(observed)
    assert "must be <name>/<id>" in recovery.plan(no_leader(observed)).waits[0].message


def test_a_recovery_starts_once_and_only_while_the_stateful_set_is_reduced():
    observed = observe(narrowed()[0])
    assert recovery.plan(observed).actions
    assert not recovery.plan(changed(observed, stateful_set(replicas=3))).actions
    assert not recovery.plan(changed(observed, survivor(incarnation=OTHER)))


@pytest.mark.parametrize(("node", "ready", "suggested"), [("n", False, True), ("n", True, False), ("", False, False)])
def test_a_recovery_suggests_deleting_only_failed_nodes_of_other_pods(node, ready, suggested):
    observed = changed(observe(narrowed()[0]), pod(2, node_ready=False), new_pod(0, node=node, node_ready=ready))
    assert ("kubectl delete node" in recovery.plan(observed).waits[0].message) is suggested


def test_nothing_is_allowed_on_the_basis_of_a_missing_object():
    assert not identity.is_confirmed(three(no_identity))
    assert not quorum.may_change_voters(three(no_leader), ())
    assert not quorum.holds_only_copy(three(no_claims), "eth-0")
    assert not rolling_update.outdated(three(no_set)) and not template.has_failed(three(no_set))
    assert not rolling_update.may_begin(three(no_leader))
