"""Invariants of every plan, checked on random observations, including inconsistent ones."""

from __future__ import annotations

import random
from dataclasses import replace
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup, Status
from orderbook_operator.controller import status
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.policy.actions import (
    DISRUPTIVE,
    ApplyObject,
    ChangeMembers,
    CreateSecret,
    DeleteClaim,
    DeletePod,
    EvictPod,
    LabelClaim,
    Recover,
    ReplaceSecret,
    TransferLeadership,
)
from orderbook_operator.policy.observation import (
    Member,
    Observation,
    ObservedClaim,
    ObservedGroup,
    ObservedMember,
    ObservedNode,
    ObservedPod,
)
from support.simulation_operator.observe import observe
from support.simulation_operator.scenarios import converged_world

OLD, NEW, OTHER = "0" * 31 + "1", "0" * 31 + "2", "0" * 31 + "3"
flags = st.booleans()
mostly = st.sampled_from((True, True, True, False))
ids = st.integers(1, 3)


@st.composite
def pods(draw: st.DrawFn, ordinal: int, revision: str, template: str) -> ObservedPod:
    running = draw(mostly)
    return ObservedPod(
        name=names.pod("eth", ordinal),
        uid=f"pod-{ordinal}",
        ordinal=ordinal,
        revision=draw(st.sampled_from((revision, "older"))),
        template=template,
        created=draw(st.sampled_from((0.0, 1_000_000.0))),
        ready=running and draw(mostly),
        running=running,
        terminating=draw(st.sampled_from((False, False, False, True))),
        node=draw(st.sampled_from(("", "worker-0", "worker-1"))),
        node_exists=draw(mostly),
        node_ready=draw(mostly),
    )


@st.composite
def claims(draw: st.DrawFn, ordinal: int) -> ObservedClaim:
    return ObservedClaim(
        name=names.claim("eth", ordinal),
        uid=f"claim-{ordinal}",
        ordinal=ordinal,
        requested=draw(st.sampled_from(("1Gi", "4Gi"))),
        bound=draw(flags),
        terminating=draw(st.sampled_from((False, False, True))),
        retired=draw(st.sampled_from(("", "", "7"))),
        node=draw(st.sampled_from(("", "worker-0"))),
        node_exists=draw(flags),
    )


@st.composite
def groups(draw: st.DrawFn) -> ObservedGroup:
    ordinals = sorted(draw(st.sets(st.integers(0, 6), min_size=1, max_size=7)))
    roles = st.sampled_from(("voter", "voter", "voter", "learner", "outgoing"))
    members = tuple(
        ObservedMember(
            names.pod("eth", i),
            10 * i + draw(ids),
            draw(roles),
            draw(st.integers(0, 9)),
            draw(mostly),
            draw(mostly),
        )
        for i in ordinals
    )
    unassigned_nodes = draw(st.sets(st.integers(0, 6), max_size=3))
    return ObservedGroup(
        leader=draw(st.sampled_from(members)).member,
        term=3,
        incarnation=draw(st.sampled_from((OLD, OLD, OLD, NEW))),
        configuration_index=draw(st.integers(1, 99)),
        configuration_committed=draw(mostly),
        joint=not draw(mostly),
        members=members,
        unassigned_nodes=tuple(Member(names.pod("eth", i), 10 * i + draw(ids)) for i in sorted(unassigned_nodes)),
        transferee=draw(st.sampled_from(("", "", "", "eth-1"))),
    )


@st.composite
def observations(draw: st.DrawFn) -> Observation:
    base = observe(converged_world(3))
    assert base.stateful_set is not None and base.identity is not None
    live = base.stateful_set
    spec = base.resource.spec.model_copy(
        update={
            "replicas": draw(st.sampled_from((1, 3, 5, 7))),
            "paused": draw(st.sampled_from((False, False, False, True))),
            "image": draw(st.sampled_from((None, "registry.example.com/orderbook:2"))),
            "storage": base.resource.spec.storage.model_copy(
                update={"retention": draw(st.sampled_from(("Retain", "Delete")))}
            ),
        }
    )
    consents = {
        names.RECOVER: f"eth-{draw(st.integers(0, 2))}/{draw(ids)}@{draw(st.sampled_from((OLD, NEW)))}",
        names.REPLACE_MEMBER: f"eth-{draw(st.integers(0, 2))}/{draw(ids)}",
    }
    deletion = draw(st.sampled_from((None, None, None, "2026-01-01T00:00:00Z")))
    metadata = base.resource.metadata.model_copy(
        update={
            "annotations": {name: value for name, value in consents.items() if draw(flags)},
            "deletion_timestamp": deletion,
            "finalizers": draw(st.sampled_from(((names.FINALIZER,), (names.FINALIZER,), ()))),
        }
    )
    ordinals = sorted(draw(st.sets(st.integers(0, 7), max_size=7)))
    observed_pods = tuple(draw(pods(i, live.update_revision, live.template)) for i in ordinals)
    members = {i: Member(names.pod("eth", i), draw(ids)) for i in ordinals}
    nodes = {
        names.pod("eth", i): ObservedNode(
            names.pod("eth", i),
            members[i],
            "member",
            draw(st.sampled_from((OLD, NEW, ""))),
            last_index=draw(st.integers(0, 2)),
        )
        for i in ordinals
        if draw(flags)
    }
    assert base.authority is not None
    identity = replace(base.identity, incarnation=draw(st.sampled_from((OLD, OLD, OLD, ""))))
    return replace(
        base,
        resource=base.resource.model_copy(update={"spec": spec, "metadata": metadata}),
        stateful_set=draw(
            st.sampled_from(
                (live, replace(live, current=False), replace(live, replicas=5), replace(live, template="other"), None)
            )
        ),
        pods=observed_pods,
        claims=tuple(draw(claims(i)) for i in sorted(draw(st.sets(st.integers(0, 7), max_size=7)))),
        identity=draw(st.sampled_from((identity, identity, identity, None))),
        authority=replace(base.authority, ours=False),  # certificates aren't planned then; they have their own tests
        nodes=nodes,
        group=draw(st.one_of(groups(), groups(), st.none())),
        may_upgrade=draw(mostly),
    )


def planned(observed: Observation) -> Plan:
    return plan(observed, random.Random(1).randbytes)


def of(result: Plan, *kinds: type) -> list[Any]:
    return [action for action in result.actions if isinstance(action, kinds)]


def is_up(observed: Observation, member: ObservedMember) -> bool:
    pod = observed.pod(member.name)
    assert observed.group is not None
    responds = member.member == observed.group.leader or (member.active and member.caught_up)
    return responds and pod is not None and pod.ready and not pod.terminating


def is_dispensable(observed: Observation, pod: ObservedPod) -> bool:
    """Return whether ``pod`` may be replaced without a leader.

    No pod may be ready, and it must be the only member or the group must never have had a leader.
    """
    if observed.group is not None or any(other.ready for other in observed.pods) or pod.created == observed.now:
        return False
    assert observed.identity is not None
    unretired = [claim.ordinal for claim in observed.claims if not claim.retired]
    return not observed.identity.incarnation or unretired == [pod.ordinal]


@settings(max_examples=100, deadline=None)
@given(observations())
def test_a_plan_has_at_most_one_disruptive_action_and_it_is_the_last(observed):
    disruptive = of(planned(observed), *DISRUPTIVE)
    assert len(disruptive) <= 1
    assert all(
        action is planned(observed).actions[-1] or action == planned(observed).actions[-1] for action in disruptive
    )


@settings(max_examples=100, deadline=None)
@given(observations())
def test_pods_that_the_quorum_needs_are_not_disrupted(observed):
    result, group = planned(observed), observed.group
    for action in of(result, EvictPod, DeletePod):
        pod = observed.pod(action.pod)
        assert pod is not None and pod.uid == action.uid
        if observed.resource.is_being_deleted or (isinstance(action, DeletePod) and not pod.running):
            continue
        if isinstance(action, DeletePod) and is_dispensable(observed, pod):
            continue
        assert group is not None
        voters = [member for member in group.members if member.role != "learner"]
        if action.pod not in [member.name for member in voters]:
            continue
        assert not group.joint and group.configuration_committed and not group.transferee
        if len(voters) > 1:
            left = [member for member in voters if member.name != action.pod and is_up(observed, member)]
            assert 2 * len(left) > len(voters)
            assert action.pod != group.leader.name


@settings(max_examples=100, deadline=None)
@given(observations())
def test_a_volume_is_deleted_with_its_pod_only_if_the_others_have_a_quorum(observed):
    going = {names.pod("eth", claim.ordinal): claim for claim in observed.claims if claim.terminating}
    for action in of(planned(observed), EvictPod, DeletePod):
        claim, group = going.get(action.pod), observed.group
        if claim is None or observed.resource.is_being_deleted or (claim.node and not claim.node_exists):
            continue
        assert group is not None
        voters = [member for member in group.members if member.role != "learner"]
        left = [member for member in voters if member.name != action.pod and is_up(observed, member)]
        assert 2 * len(left) > len(voters) or action.pod not in [member.name for member in voters]


@settings(max_examples=100, deadline=None)
@given(observations())
def test_members_change_only_with_a_quorum_of_old_and_new_members(observed):
    result, group = planned(observed), observed.group
    for action in of(result, ChangeMembers):
        assert group is not None and not group.joint and group.configuration_committed and not group.transferee
        assert action.expected_index == group.configuration_index
        old = {member.member for member in group.members if member.role == "voter"}
        up = {member.member for member in group.members if is_up(observed, member)}
        everyone = [member.name for member in action.voters + action.learners]
        assert len(set(everyone)) == len(everyone)
        if set(action.voters) != old:
            assert 2 * len(up & old) > len(old) and 2 * len(up & set(action.voters)) > len(action.voters)
            replaced = {m.name for m in old - set(action.voters)} & {m.name for m in set(action.voters) - old}
            assert all(m in up or m.name in replaced for m in set(action.voters) - old)
    for action in of(result, TransferLeadership):
        assert group is not None
        successor = next(member for member in group.members if member.name == action.to)
        assert successor.role == "voter" and is_up(observed, successor) and successor.member != group.leader


@settings(max_examples=100, deadline=None)
@given(observations())
def test_serving_pods_are_not_changed_without_a_response_of_the_leader(observed):
    group = observed.group
    is_settled = group is not None and not group.joint and group.configuration_committed and not group.transferee
    is_known = (
        group is not None and observed.identity is not None and group.incarnation == observed.identity.incarnation
    )
    result = planned(observed)
    if observed.resource.is_being_deleted or (is_settled and is_known):
        return
    assert not of(result, EvictPod, ChangeMembers, TransferLeadership, DeleteClaim)
    assert not [action for action in of(result, LabelClaim) if action.retired]
    for action in of(result, DeletePod):
        pod = observed.pod(action.pod)
        assert pod is not None and (not pod.running or is_dispensable(observed, pod))
    for manifest in (action.manifest for action in of(result, ApplyObject)):
        is_recovery = names.RECOVERING in manifest["metadata"].get("annotations", {})
        if manifest["kind"] == "StatefulSet" and not is_recovery and observed.stateful_set is not None:
            assert manifest["spec"]["replicas"] >= observed.stateful_set.replicas


@settings(max_examples=100, deadline=None)
@given(observations())
def test_data_is_deleted_only_with_consent(observed):
    for action in of(planned(observed), DeleteClaim):
        claim = next(claim for claim in observed.claims if claim.name == action.claim)
        assert claim.uid == action.uid and not claim.terminating
        may_be_deleted = observed.resource.spec.storage.retention == "Delete"
        named = observed.resource.annotations.get(names.REPLACE_MEMBER, "").partition("/")[0]
        has_consent = named == names.pod("eth", claim.ordinal) and claim.node and not claim.node_exists
        assert has_consent or (may_be_deleted and (claim.retired or observed.resource.is_being_deleted))
    for action in of(planned(observed), Recover):
        assert observed.resource.annotations[names.RECOVER] == f"{action.survivor}@{action.incarnation}"
        assert [pod.name for pod in observed.pods] == [action.survivor.name]


@settings(max_examples=100, deadline=None)
@given(observations())
def test_nothing_is_created_that_could_bootstrap_a_second_group(observed):
    result = planned(observed)
    made = {action.name for action in of(result, CreateSecret)}
    sets = [action for action in of(result, ApplyObject) if action.manifest["kind"] == "StatefulSet"]
    if observed.identity is None:
        assert not sets
        assert not observed.claims or names.identity_secret("eth") not in made
    else:
        assert names.identity_secret("eth") not in made
    if observed.resource.is_being_deleted:
        assert not of(result, ApplyObject, CreateSecret, ReplaceSecret)
    elif observed.resource.spec.paused:
        assert not of(result, ApplyObject, *DISRUPTIVE)
    for action in of(result, ReplaceSecret):
        if action.name == names.identity_secret("eth"):
            assert observed.identity is not None and action.resource_version == observed.identity.resource_version
            assert action.data[names.IDENTITY_KEY] == observed.identity.key


@settings(max_examples=100, deadline=None)
@given(observations())
def test_plans_are_deterministic_and_their_status_is_valid(observed):
    first = planned(observed)
    assert planned(observed) == first
    reported = {name: value for name, value in status.report(observed, first).status.items() if value is not None}
    again = Status.model_validate(reported)
    assert {condition.type for condition in again.conditions} == {
        "Ready",
        "Quorate",
        "Progressing",
        "Degraded",
        "Paused",
    }


@given(replicas=st.sampled_from((1, 3, 5)), later=st.floats(0, 86_400))
@settings(deadline=None)
def test_a_converged_group_yields_no_action(replicas, later):
    observed = observe(converged_world(replicas))
    annotations = {**observed.resource.annotations, "note": "b"}
    annotated = observed.resource.metadata.model_copy(update={"labels": {"team": "a"}, "annotations": annotations})
    resource: OrderBookGroup = observed.resource.model_copy(update={"metadata": annotated})
    assert planned(replace(observed, now=observed.now + later, resource=resource)) == Plan()
