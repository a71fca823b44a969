"""Conditions that protect the quorum and the data. Each case differs from an allowed one in a single part."""

from __future__ import annotations

from dataclasses import replace

import pytest

from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.policy import claims, membership, quorum, restore, rolling_update, size, teardown
from orderbook_operator.policy.actions import DeleteClaim, GrowClaim, SetFinalizer
from orderbook_operator.policy.observation import ObservedSecret
from orderbook_operator.policy.size import Size
from support.operator.observed_groups import (
    changed,
    claim,
    converged,
    down,
    group,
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

UNSETTLED = [{"joint": True}, {"configuration_committed": False}, {"transferee": "eth-1"}]
UNCONFIRMED = [*UNSETTLED, {"incarnation": "f" * 32}]


def test_a_terminating_pod_does_not_count_for_the_quorum():
    observed = converged()
    assert quorum.may_disrupt(observed, "eth-2")
    assert not quorum.may_disrupt(changed(observed, pod(1, terminating=True)), "eth-2")


def test_a_learner_does_not_count_for_the_quorum():
    observed = changed(converged(), leader_is(0), new_pod(3), learner(3, 99, caught_up=True))
    assert quorum.may_disrupt(observed, "eth-2")
    assert not quorum.may_disrupt(changed(observed, down(1)), "eth-2")


def test_the_leader_counts_for_the_quorum_without_reported_progress():
    observed = changed(converged(), member(0, active=False, caught_up=False))
    assert quorum.may_disrupt(changed(observed, leader_is(0)), "eth-2")
    assert not quorum.may_disrupt(changed(observed, leader_is(1)), "eth-2")


@pytest.mark.parametrize("fields", UNSETTLED, ids=str)
def test_a_change_in_progress_prevents_disruptions_and_further_changes(fields):
    observed = converged()
    voters = tuple(voter.member for voter in led(observed).voters)
    assert quorum.may_change_voters(observed, voters)
    observed = changed(observed, group(**fields))
    assert not quorum.may_change_voters(observed, voters)
    assert not quorum.may_disrupt(observed, "eth-2")


@pytest.mark.parametrize(
    ("change", "wanted"),
    [
        *(pytest.param(group(**fields), Size(3), id=str(fields)) for fields in UNCONFIRMED),
        pytest.param(no_leader, Size(3), id="no leader"),
        pytest.param(learner(3, 99, caught_up=False), Size(3), id="still a member"),
        pytest.param(spec(replicas=5), Size(3), id="in the spec"),
        pytest.param(changed, Size(4), id="in the StatefulSet"),
        pytest.param(changed, Size(1, 0, "consent"), id="recovery"),
    ],
)
def test_a_retired_claim_is_kept_while_it_may_be_needed(change, wanted):
    observed = converged(retention="Delete")
    retired = replace(observed.claims[0], name="data-eth-3", ordinal=3, retired="99")
    observed = replace(observed, claims=(*observed.claims, retired))
    assert [type(action) for action in claims.delete(observed, Size(3)).actions] == [DeleteClaim]
    assert not claims.delete(change(observed), wanted).actions


@pytest.mark.parametrize("fields", [{"bound": False}, {"retired": "99"}], ids=str)
def test_only_a_bound_claim_of_a_member_grows(fields):
    observed = changed(converged(), claim(2, requested="1Mi"))
    assert [type(action) for action in claims.plan(observed, Size(2)).actions] == [GrowClaim]
    assert not claims.plan(changed(observed, claim(2, **fields)), Size(2)).actions


@pytest.mark.parametrize("field", ["revision", "template"])
def test_a_pod_that_differs_is_outdated_until_it_terminates(field):
    observed = changed(converged(), pod(1, **{field: "old"}))
    assert [found.name for found in rolling_update.outdated(observed)] == ["eth-1"]
    assert not rolling_update.outdated(changed(observed, pod(1, terminating=True)))


@pytest.mark.parametrize("fields", UNCONFIRMED, ids=str)
def test_only_confirmed_members_reduce_the_stateful_set(fields):
    observed = changed(converged(), stateful_set(replicas=5))
    assert size.wanted(observed) == Size(3)
    assert size.wanted(changed(observed, group(**fields))) == Size(5)


@pytest.mark.parametrize("fields", UNCONFIRMED, ids=str)
def test_only_confirmed_members_are_recorded_for_a_restore(fields):
    observed = changed(converged(), metadata(annotations={}))
    assert restore.record(observed).actions
    assert not restore.record(changed(observed, group(**fields))).actions


def test_an_unassigned_node_is_added_only_from_a_new_pod_that_stays():
    observed = changed(converged(), spec(replicas=5), new_pod(3), new_pod(5))
    assert membership.grow(changed(observed, unassigned(3, 99))).actions
    assert not membership.grow(changed(observed, unassigned(3, 99), pod(3, terminating=True))).actions
    assert not membership.grow(changed(observed, unassigned(3, 99), no_pod(3))).actions
    assert not membership.grow(changed(observed, unassigned(5, 99))).actions
    assert not membership.grow(changed(observed, unassigned(2, 99))).actions


def test_a_running_pod_is_dispensable_only_if_it_is_alone_and_not_ready_after_the_deadline():
    def is_dispensable(observed):
        return rolling_update.is_dispensable(observed, observed.pods[0])

    observed = changed(converged(1), no_leader, pod(0, ready=False, created=0))
    deadline = observed.resource.spec.progress_deadline.seconds
    late = replace(observed, now=deadline + 1)
    assert is_dispensable(late)
    assert not is_dispensable(replace(late, now=deadline))
    assert not is_dispensable(changed(late, pod(0, ready=True)))
    assert not is_dispensable(changed(late, stateful_set(replicas=3)))
    assert not is_dispensable(replace(late, claims=converged(3).claims))


def test_no_pod_is_added_on_a_foreign_or_terminating_claim():
    observed = changed(converged(), spec(replicas=5))
    leaving = replace(observed.claims[0], name="data-eth-3", ordinal=3, terminating=True)
    foreign = ObjectKey("v1", "PersistentVolumeClaim", leaving.name)
    assert size.wanted(observed) == Size(4)
    assert size.wanted(replace(observed, claims=(*observed.claims, leaving))) == Size(3)
    assert size.wanted(replace(observed, foreign=(foreign,))) == Size(3)


def test_a_new_pod_stays_if_a_member_goes_down():
    observed = changed(converged(), spec(replicas=5), down(1))
    assert size.wanted(observed) == Size(3)
    assert size.wanted(changed(observed, stateful_set(replicas=4))) == Size(4)


def test_a_teardown_deletes_only_the_secrets_of_the_group():
    observed = replace(converged(), objects={}, stateful_set=None, pods=(), claims=(), identity=None, authority=None)
    own = ObservedSecret(uid="secret", resource_version="1", data={}, ours=True)
    assert [action.uid for action in teardown.plan(replace(observed, credentials=own)).actions] == ["secret"]
    (action,) = teardown.plan(replace(observed, credentials=replace(own, ours=False))).actions
    assert isinstance(action, SetFinalizer)
