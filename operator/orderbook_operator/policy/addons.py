"""The add-ons of a group: their Secret, their Deployments, and the claim of the history.

A Deployment is created or changed only after all members have been up with the pod template of the spec. A bad image
therefore stops at the first member and never reaches an add-on, and an add-on is never newer than its nodes.
``objects`` applies the Services and policies, and deletes what the spec no longer needs.
"""

from __future__ import annotations

from collections.abc import Callable

from orderbook_operator import credentials, manifests, names
from orderbook_operator.actions import ApplyObject, DeleteObject, GrowClaim
from orderbook_operator.observation import ObjectKey, Observation
from orderbook_operator.policy import objects, permissions, template
from orderbook_operator.policy.decision import NOTHING, Plan, do
from orderbook_operator.scalars import Quantity


def secret(observed: Observation, random_bytes: Callable[[int], bytes]) -> Plan:
    """Write, renew or delete the Secret. Raises ``credentials.UnreadableSecret``."""
    name, found, authority = names.addon_secret(observed.name), observed.addon_credentials, observed.authority
    if authority is None or not authority.ours or (found is not None and not found.ours):
        return NOTHING
    if not observed.resource.spec.addons:
        if found is None or observed.resource.spec.paused:  # a pause keeps the Deployments
            return NOTHING
        return do(DeleteObject(ObjectKey("v1", "Secret", name), found.uid, objects.UNUSED))
    return do(
        *credentials.plan_addons(observed.resource, authority, observed.credentials, found, observed.now, random_bytes)
    )


def plan(observed: Observation) -> Plan:
    group, result = observed.resource, _claim(observed)
    for addon in group.spec.addons:
        if refused := permissions.for_addon(observed, addon):
            result += refused
        elif may_deploy(observed):
            result += objects.apply(observed, manifests.deployment(group, addon, observed.default_image))
    return result


def may_deploy(observed: Observation) -> bool:
    has_started = observed.identity is not None and bool(observed.identity.incarnation)
    rendered = manifests.template_hash(observed.resource, observed.default_image)
    return has_started and template.last_proven(observed) == rendered and permissions.may_create_pods(observed)


def release_claim(observed: Observation, reason: str) -> Plan:
    """Delete the claim of the history, unless it has a volume that is to be retained."""
    claim = observed.history_claim
    if claim is None or claim.terminating or (claim.volume and observed.resource.spec.storage.retention == "Retain"):
        return NOTHING
    return do(DeleteObject(ObjectKey("v1", "PersistentVolumeClaim", claim.name), claim.uid, reason))


def _claim(observed: Observation) -> Plan:
    history, claim = observed.resource.spec.history, observed.history_claim
    if history is None:
        return release_claim(observed, objects.UNUSED)
    if history.database_secret is not None:
        return NOTHING  # a change to PostgreSQL can be undone
    if claim is None:
        return do(ApplyObject(manifests.history_claim(observed.resource, history))) if may_deploy(observed) else NOTHING
    is_small = claim.bound and not claim.terminating and Quantity.checked(claim.requested).number < history.size.number
    return do(GrowClaim(claim.name, claim.uid, str(history.size))) if is_small else NOTHING
