"""The volume claims of the members: growth, retirement and deletion.

A claim is *retired* when its member has left the configuration. A label on the claim stores the id of that member.
Without a leader, the labels show which ordinals belong to members (``size``). Before a pod uses the claim again, the
label is removed. The node then finds that its old id is not in the configuration, moves the old data aside, and joins
as a new member.

With ``retention: Delete``, a retired claim is deleted when its pod is gone. The deletion names the uid and the
resourceVersion, so an operator that has lost the lease cannot delete a claim that is in use again.

A claim that a user deleted exists until its pod stops. This cannot be undone, so the status explains what to do.
"""

from __future__ import annotations

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.api.scalars import Quantity
from orderbook_operator.policy import identity
from orderbook_operator.policy.actions import DeleteClaim, DeleteObject, GrowClaim, LabelClaim
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation, ObservedClaim
from orderbook_operator.policy.quorum import holds_only_copy
from orderbook_operator.policy.size import Size

UNKNOWN = "unknown"  # value of the label if the id of the member is not known any more


def plan(observed: Observation, size: Size) -> Plan:
    """Update the labels and sizes of the claims."""
    result = NOTHING
    for claim in sorted(observed.claims, key=lambda claim: claim.ordinal):
        if claim.terminating:
            if size.includes(claim.ordinal) and claim.retired:
                message = f"{claim.name} is being deleted and will be created again"
                result += wait(Reason.CLAIM_TERMINATING, message)
            result += _at_risk(observed, claim)
            continue
        if claim.retired and size.includes(claim.ordinal):
            result += do(LabelClaim(claim.name, claim.uid, ""))
        elif not claim.retired and _has_left(observed, claim, size):
            result += do(LabelClaim(claim.name, claim.uid, _id_of(observed, claim)))
        elif not claim.retired and claim.bound and _is_smaller(claim.requested, observed.resource.spec.storage.size):
            result += do(GrowClaim(claim.name, claim.uid, str(observed.resource.spec.storage.size)))
    return result


def delete(observed: Observation, size: Size) -> Plan:
    """Delete the next retired claim, with ``retention: Delete``."""
    if observed.resource.spec.storage.retention != "Delete":
        return NOTHING
    for claim in sorted(observed.claims, key=lambda claim: claim.ordinal):
        unused = not claim.terminating and claim.retired and _has_left(observed, claim, size)
        if unused and observed.pod(names.pod(observed.name, claim.ordinal)) is None:
            reason = f"its member {claim.retired} left the group"
            return do(DeleteClaim(claim.name, claim.uid, reason, claim.resource_version))
    return NOTHING


def release(observed: Observation, claim: ObservedClaim | None, reason: str) -> Plan:
    """Delete a claim of an add-on, unless it has a volume that is to be retained."""
    if claim is None or claim.terminating or (claim.volume and observed.resource.spec.storage.retention == "Retain"):
        return NOTHING
    return do(DeleteObject(ObjectKey("v1", "PersistentVolumeClaim", claim.name), claim.uid, reason))


def largest_size(observed: Observation) -> str | None:
    """Return the size of the largest claim. Without claims, return the size with which the StatefulSet creates them."""
    sizes = [claim.requested for claim in observed.claims]
    if not sizes and observed.stateful_set is not None:
        templates = observed.objects[observed.stateful_set_key]["spec"]["volumeClaimTemplates"]
        sizes = [template["spec"]["resources"]["requests"]["storage"] for template in templates]
    return max(sizes, key=lambda size: Quantity.checked(size).number, default=None)


def _at_risk(observed: Observation, claim: ObservedClaim) -> Plan:
    """Explain what to do if a claim was deleted while its pod is running."""
    pod = observed.pod(names.pod(observed.name, claim.ordinal))
    is_lost = claim.node and not claim.node_exists
    if claim.retired or is_lost or pod is None or pod.terminating:
        return NOTHING
    message = f"{claim.name} is being deleted, and its volume will be lost when {pod.name} stops. "
    namespace = observed.resource.namespace
    if not holds_only_copy(observed, pod.name):
        message += f"Other members have its data: run kubectl delete pod {pod.name} -n {namespace} to replace both"
    elif observed.resource.spec.replicas == 1:
        command = f"kubectl scale obg/{observed.name} --replicas=3 -n {namespace}"
        message += f"It may be the only copy of the data: run {command}, and delete the pod when all members are up"
    else:
        message += "It may be the only copy of the data: keep the pod until all other members are up"
    return wait(Reason.VOLUME_AT_RISK, message)


def _has_left(observed: Observation, claim: ObservedClaim, size: Size) -> bool:
    """Return whether the member of this claim has left the group and no new one is planned."""
    group = observed.group
    if group is None or not group.settled or not identity.is_confirmed(observed):
        return False
    if size.recovering or size.includes(claim.ordinal):
        return False
    pod = names.pod(observed.name, claim.ordinal)
    is_member = any(member.name == pod for member in group.members)
    return not is_member and claim.ordinal >= observed.resource.spec.replicas


def _id_of(observed: Observation, claim: ObservedClaim) -> str:
    pod = names.pod(observed.name, claim.ordinal)
    for member in observed.resource.status.members:
        if member.name == pod:
            return member.id
    return str(observed.nodes[pod].member.id) if pod in observed.nodes else UNKNOWN


def _is_smaller(requested: str, wanted: Quantity) -> bool:
    return Quantity.checked(requested).number < wanted.number
