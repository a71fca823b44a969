"""Scenarios of a whole group: creation, scaling, updates, faults, recovery and deletion."""

from __future__ import annotations

import pytest

from orderbook_operator.api import names
from orderbook_operator.policy.actions import ApplyObject, DeleteClaim, DeletePod, EvictPod, TransferLeadership
from support.simulation_operator import scenarios
from support.simulation_operator.operator_model import Operator, changes, comparable_state, recoveries
from support.simulation_operator.scenarios import SCENARIOS
from support.simulation_operator.world import STATEFUL_SET, World


def run_scenario(name: str) -> Operator:
    make_world, run = SCENARIOS[name]
    operator = Operator(make_world())
    run(operator)
    return operator


def voters(world: World) -> list[str]:
    group = world.group()
    assert group is not None
    return sorted(member.name for member in group.voters)


def evicted(operator: Operator) -> list[str]:
    return [action.pod for action in operator.done if isinstance(action, EvictPod)]


def test_a_new_group_bootstraps_and_becomes_ready():
    world = run_scenario("create").world
    assert voters(world) == ["eth-0", "eth-1", "eth-2"]
    assert world.status["phase"] == "Ready" and world.status["ready"] == "3/3"
    assert list(world.pairs) == [("ETH", "USDC")]


def test_new_members_join_as_learners_and_become_voters_in_one_change():
    operator = run_scenario("scale up")
    assert voters(operator.world) == [f"eth-{i}" for i in range(5)]
    assert [(len(change.voters), len(change.learners)) for change in changes(operator)] == [(3, 1), (3, 2), (5, 0)]


def test_scaling_down_moves_the_leadership_first_and_makes_one_change():
    operator = run_scenario("scale down")
    kinds = [type(action) for action in operator.done]
    assert voters(operator.world) == ["eth-0", "eth-1", "eth-2"] == sorted(operator.world.pods)
    assert [len(change.voters) for change in changes(operator)] == [3]
    assert kinds.index(TransferLeadership) < kinds.index(type(changes(operator)[0]))
    assert [bool(claim.retired) for claim in operator.world.claims.values()] == [False] * 3 + [True] * 2


def test_claims_of_removed_members_are_deleted_unless_retained():
    operator = run_scenario("scale down, claims deleted")
    assert sorted(operator.world.claims) == [0, 1, 2]


@pytest.mark.parametrize("name", ["scale repeatedly", "scale repeatedly, claims deleted"])
def test_a_group_scales_up_and_down_repeatedly(name):
    operator = run_scenario(name)
    assert voters(operator.world) == ["eth-0"]
    assert {len(change.voters) for change in changes(operator)} == {1, 3, 5}
    deleted = [action.claim for action in operator.done if isinstance(action, DeleteClaim)]
    assert bool(deleted) == ("deleted" in name)


def test_a_rolling_update_restarts_the_leader_last_after_a_transfer():
    operator = run_scenario("rolling update")
    group = operator.world.group()
    assert group is not None and [old.name for old, _ in group.transfers] == [evicted(operator)[-1]]
    assert len(evicted(operator)) == 3
    assert scenarios.image_of(operator.world) == scenarios.SECOND
    assert {pod.image for pod in operator.world.pods.values()} == {scenarios.SECOND}


def test_a_single_member_is_updated_without_a_transfer():
    assert evicted(run_scenario("update of a single member")) == ["eth-0"]


def test_the_only_volume_is_kept_until_other_members_have_its_data():
    operator = run_scenario("update with a terminating claim")
    assert len(operator.world.groups) == 1 and voters(operator.world) == ["eth-0", "eth-1", "eth-2"]
    assert {pod.image for pod in operator.world.pods.values()} == {scenarios.SECOND}
    assert not any(claim.terminating for claim in operator.world.claims.values())


def test_a_failing_update_stops_at_the_first_pod_and_the_next_update_succeeds():
    operator = run_scenario("failing update")
    assert {pod.image for pod in operator.world.pods.values()} == {scenarios.SECOND}
    assert evicted(operator).count("eth-2") == 2  # once for each update


def test_a_version_that_keeps_crashing_is_rolled_back():
    operator = run_scenario("crashing update")
    assert {pod.image for pod in operator.world.pods.values()} == {scenarios.SECOND}
    assert evicted(operator) == ["eth-2", "eth-2", "eth-2", "eth-1", "eth-0"]  # update, rollback, and the next update


def test_a_failed_update_is_reported_and_not_retried():
    operator = Operator(scenarios.converged_world(3))
    operator.world.bad_images.add(scenarios.BAD)
    operator.world.change_spec(image=scenarios.BAD)
    operator.run(20)
    evictions = len(evicted(operator))
    operator.run(20)
    assert len(evicted(operator)) == evictions == 1
    degraded = next(c for c in operator.world.status["conditions"] if c["type"] == "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "UpdateRolledBack")
    assert operator.world.status["failedTemplate"]
    operator.world.kill("eth-0")
    operator.run(3)
    assert operator.world.pods["eth-0"].image != scenarios.BAD and operator.world.serves()


def test_a_group_starts_after_its_first_image_is_corrected():
    assert voters(run_scenario("failing first image").world) == ["eth-0", "eth-1", "eth-2"]


def test_a_single_member_is_rolled_back_if_it_never_becomes_ready():
    operator = run_scenario("unresponsive update of a single member")
    assert [action.pod for action in operator.done if isinstance(action, DeletePod)] == ["eth-0"]
    assert len(operator.world.groups) == 1 and voters(operator.world) == ["eth-0"]


def test_a_group_starts_after_an_unresponsive_first_version_is_corrected():
    assert voters(run_scenario("unresponsive first version").world) == ["eth-0", "eth-1", "eth-2"]


def test_running_pods_are_not_restarted_while_an_established_group_has_no_leader():
    """The operator can't know which of them are needed, and the change could be the cause or the fix."""
    operator = Operator(scenarios.converged_world(3))
    operator.world.unresponsive_images.add(scenarios.FIRST)
    operator.world.change_spec(image=scenarios.SECOND)
    before = len(operator.done)
    operator.run(40)
    assert len(operator.done) == before and not operator.world.serves()


def test_a_member_that_lost_its_volume_is_replaced_by_the_group():
    operator = run_scenario("lost volume")
    assert not changes(operator)
    assert voters(operator.world) == ["eth-0", "eth-1", "eth-2"]


def test_a_member_on_a_lost_machine_is_replaced_only_with_consent():
    operator = run_scenario("lost machine")
    deleted = [action.claim for action in operator.done if isinstance(action, DeleteClaim)]
    assert deleted == ["data-eth-1"]


def test_a_lost_majority_is_recovered_once_and_old_members_rejoin_as_new_ones():
    operator = run_scenario("recover")
    assert len(recoveries(operator)) == 1
    assert voters(operator.world) == ["eth-0", "eth-1", "eth-2"]
    assert [operator.world.claims[i].disk.aside for i in range(3)] == [1, 1, 0]  # type: ignore[union-attr]
    operator.run(20)
    assert len(recoveries(operator)) == 1


def test_a_group_is_not_recovered_without_consent():
    operator = Operator(scenarios.converged_world(3))
    scenarios.lose_majority(operator.world)
    before = len(operator.done)
    operator.run(50)
    assert len(operator.done) == before
    conditions = {c["type"]: (c["status"], c["reason"]) for c in operator.world.status["conditions"]}
    assert conditions["Quorate"] == ("False", "NoLeader") and conditions["Degraded"][0] == "True"


def test_drift_is_corrected_without_restarting_pods():
    operator = run_scenario("drift")
    assert evicted(operator) == [] and scenarios.image_of(operator.world) != "other:1"


def test_a_webhook_that_changes_images_does_not_block_the_operator():
    operator = Operator(scenarios.converged_world(3))
    operator.world.mirror = "mirror.example.com/"
    operator.world.change_spec(image=scenarios.SECOND)
    operator.run(40)
    assert len(evicted(operator)) == 3
    assert {pod.image for pod in operator.world.pods.values()} == {f"mirror.example.com/{scenarios.SECOND}"}
    degraded = next(c for c in operator.world.status["conditions"] if c["type"] == "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "ChangedOnAdmission")
    operator.world.change_spec(replicas=5)
    operator.run(40)
    assert len(voters(operator.world)) == 5
    again = Operator(operator.world)  # restarted: it detects the webhook from one response
    again.run(10)
    assert [type(action) for action in again.done] == [ApplyObject]
    operator.world.mirror = ""
    operator.world.change_spec(image=scenarios.FIRST)
    again.settle(lambda world: {pod.image for pod in world.pods.values()} == {scenarios.FIRST})


def test_deletion_keeps_claims_and_identity_if_they_are_retained():
    world = run_scenario("delete").world
    assert world.gone and not world.pods and not world.objects
    assert sorted(world.claims) == [0, 1, 2]
    assert sorted(world.secrets) == [names.authority_secret("eth"), names.identity_secret("eth")]


def test_deletion_removes_everything_if_claims_are_not_retained():
    world = run_scenario("delete, claims deleted").world
    assert world.gone and not world.pods and not world.objects and not world.claims and not world.secrets


def test_a_group_recreated_from_its_claims_keeps_its_identity():
    operator = run_scenario("recreate")
    assert len(operator.world.groups) == 1 and voters(operator.world) == ["eth-0", "eth-1", "eth-2"]


@pytest.mark.parametrize("name", SCENARIOS)
def test_a_converged_group_needs_no_more_actions(name):
    operator = run_scenario(name)
    if not operator.world.gone:
        before = comparable_state(operator.world)
        assert not operator.run(3)
        assert comparable_state(operator.world) == before
        assert STATEFUL_SET in operator.world.objects
