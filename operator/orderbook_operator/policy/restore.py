"""Restoring a group from a backup: the operator creates nothing until all objects of the group are back.

Backups restore objects one by one, in any order. If the operator created new keys and volumes first, the backup could
not restore the old ones under the same names. Therefore the operator records the members in an annotation of the
resource (``names.MEMBERS``). A resource with this annotation but without a StatefulSet was restored, or its StatefulSet
was deleted. It waits for the Secrets and for the claims of the members and of the history. Removing the annotation
ends the wait.

A resource that is created from a manifest does not have the annotation and looks like a new group.
"""

from __future__ import annotations

from orderbook_operator.api import names
from orderbook_operator.policy import identity
from orderbook_operator.policy.actions import RecordMembers
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation


def missing(observed: Observation) -> Plan:
    """Report the objects that the backup has not restored yet."""
    members = observed.resource.annotations.get(names.MEMBERS, "")
    if not members or observed.stateful_set is not None:
        return NOTHING
    secrets = {
        names.identity_secret(observed.name): observed.identity,
        names.authority_secret(observed.name): observed.authority,
    }
    claims = {claim.name for claim in (*observed.claims, observed.history_claim) if claim and not claim.terminating}
    lacking = [f"Secret {name}" for name, secret in secrets.items() if secret is None]
    lacking += [f"PersistentVolumeClaim {name}" for name in _claims(observed, members) if name not in claims]
    if not lacking:
        return NOTHING
    message = (
        f"the group had members before, but these objects are missing: {', '.join(lacking)}. Restore them from the"
        " backup, or continue without them: run"
        f" kubectl annotate obg {observed.name} -n {observed.resource.namespace} {names.MEMBERS}-"
    )
    return wait(Reason.RESTORE_INCOMPLETE, message)


def record(observed: Observation) -> Plan:
    """Record the present members in the annotation."""
    if observed.group is None or not observed.group.settled or not identity.is_confirmed(observed):
        return NOTHING
    members = ",".join(sorted(voter.name for voter in observed.group.voters))
    if observed.resource.annotations.get(names.MEMBERS) == members:
        return NOTHING
    return do(RecordMembers(members))


def _claims(observed: Observation, members: str) -> list[str]:
    ordinals = (names.ordinal(member.strip(), observed.name) for member in members.split(","))
    claims = [names.claim(observed.name, ordinal) for ordinal in ordinals if ordinal is not None]
    # If there are pods, only the StatefulSet was deleted, and a new history may have no claim yet.
    if observed.resource.spec.has_history_claim and not observed.pods:
        claims.append(names.addon(observed.name, names.HISTORY))
    return claims
