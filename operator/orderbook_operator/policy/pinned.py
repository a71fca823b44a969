"""Replaces members with a volume that only one cluster node can mount, when that node is gone.

Only an administrator knows whether the node will return, so the operator does nothing until two steps are done. The
status names both:

1. ``kubectl delete node NAME`` confirms that nothing runs there any more. Kubernetes then removes the pod.
2. The annotation ``orderbook.dev/replace-member: <name>/<id>`` allows the operator to delete the claim of this member,
   whatever ``storage.retention`` says.

The annotation applies only while this member is in the configuration, is not connected to the leader, and its claim
belongs to a node that does not exist. The operator then deletes the claim and the pod that waits for it. The
StatefulSet creates both again, and the group replaces the member like any other that lost its volume.
"""

from __future__ import annotations

import re

from orderbook_operator.api import names
from orderbook_operator.policy.actions import DeleteClaim, DeletePod
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Member, Observation, ObservedClaim, ObservedMember

_FORMAT = re.compile(r"(?P<name>[^/@\s]+)/(?P<id>[1-9][0-9]{0,18})")


def replace(observed: Observation) -> Plan:
    """Delete the claim that the annotation names, then its pod."""
    requested = _request(observed)
    if requested is None or observed.group is None:
        return NOTHING
    member = next((member for member in observed.group.members if member.member == requested), None)
    ordinal = names.ordinal(requested.name, observed.name)
    if member is None or member.active or ordinal is None:
        return NOTHING
    claim, pod = observed.claim(ordinal), observed.pod(requested.name)
    if claim is None or not claim.node or claim.node_exists:
        return NOTHING
    if not claim.terminating:
        reason = (
            f"{claim.node} is gone, and the annotation {names.REPLACE_MEMBER} allows the replacement of {requested}"
        )
        return do(DeleteClaim(claim.name, claim.uid, reason, claim.resource_version))
    if pod is not None and not pod.terminating and not pod.running:
        reason = "its volume was deleted; the next pod gets a new one"
        return do(DeletePod(pod.name, pod.uid, reason, pod.resource_version))
    return NOTHING


def conditions(observed: Observation) -> Plan:
    """Report members with a lost node, with the next step, and why an annotation is not followed."""
    result = NOTHING
    for claim in sorted(observed.claims, key=lambda claim: claim.ordinal):
        member = _member(observed, claim)
        if member is None or not _is_pinned(observed, claim):
            continue
        if claim.terminating:
            message = f"{claim.name} is being deleted; {member.name} restarts when its pod on {claim.node} is removed"
            result += wait(Reason.CLAIM_TERMINATING, message)
            continue
        step = f"kubectl delete node {claim.node}, then " if claim.node_exists else ""
        message = (
            f"{member.name}: its volume can only be mounted by {claim.node}, which is "
            f"{'not ready' if claim.node_exists else 'gone'}. If this node is lost for good, run {step}"
            f"kubectl annotate obg {observed.name} -n {observed.resource.namespace} --overwrite "
            f"{names.REPLACE_MEMBER}={member.member}"
        )
        result += wait(Reason.MEMBER_PINNED, message)
    return result + _refusal(observed)


def _is_pinned(observed: Observation, claim: ObservedClaim) -> bool:
    pod = observed.pod(names.pod(observed.name, claim.ordinal))
    is_down = pod is not None and pod.node == claim.node and not (pod.node_exists and pod.node_ready)
    return bool(claim.node) and (not claim.node_exists or is_down)


def _member(observed: Observation, claim: ObservedClaim) -> ObservedMember | None:
    name = names.pod(observed.name, claim.ordinal)
    members = observed.group.members if observed.group is not None else ()
    return next((member for member in members if member.name == name and not member.active), None)


def _request(observed: Observation) -> Member | None:
    found = _FORMAT.fullmatch(observed.resource.metadata.annotations.get(names.REPLACE_MEMBER, ""))
    return Member(found["name"], int(found["id"])) if found is not None else None


def _refusal(observed: Observation) -> Plan:
    value = observed.resource.metadata.annotations.get(names.REPLACE_MEMBER)
    if value is None or observed.group is None:
        return NOTHING
    requested = _request(observed)
    if requested is None:
        message = f"{names.REPLACE_MEMBER} must be <name>/<id> of a member, not {value!r}"
        return wait(Reason.REPLACEMENT_REFUSED, message)
    if any(member.member == requested and member.active for member in observed.group.members):
        message = f"{names.REPLACE_MEMBER}: {requested} is connected to the leader and is not replaced"
        return wait(Reason.REPLACEMENT_REFUSED, message)
    return NOTHING
