"""Deletion of a group: delete its objects, then remove the finalizer. This works without a leader.

1. Delete the StatefulSet, and wait for its pods. Pods on failed nodes are not waited for. A pod that no StatefulSet
   owns is deleted directly.
2. Delete the other objects.
3. With ``retention: Delete``, delete the claims, and after the last claim the Secrets with the identity and the
   authority. With ``Retain`` they stay, and a new group of this name continues with the data. Claims that never had a
   volume are always deleted, since they would block such a group. A claim that is terminating counts as deleted.
4. Remove the finalizer.
"""

from __future__ import annotations

from collections.abc import Mapping
from collections.abc import Set as AbstractSet

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.policy import claims
from orderbook_operator.policy.actions import Action, DeleteClaim, DeleteObject, DeletePod, SetFinalizer
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.from_manifests import is_ours, uid_of
from orderbook_operator.policy.observation import Identity, Observation, ObservedPod, ObservedSecret

_REASON = "the group is being deleted"


def plan(observed: Observation) -> Plan:
    metadata = observed.resource.metadata
    if names.FINALIZER not in metadata.finalizers:
        return NOTHING
    if stateful_set := _delete_stateful_set(observed):
        return do(*stateful_set)
    if pods := _pods(observed):
        return _await_pods(pods, orphaned=observed.stateful_set is None)
    remaining = do(*_delete_others(observed))
    remaining += claims.release(observed, observed.history_claim, _REASON)
    remaining += _delete_claims(observed)
    if remaining.actions:
        return remaining
    return do(SetFinalizer(False, metadata.resource_version))


def _pods(observed: Observation) -> list[ObservedPod]:
    return sorted((pod for pod in observed.pods if pod.node_exists and pod.node_ready), key=lambda pod: pod.ordinal)


def _await_pods(pods: list[ObservedPod], *, orphaned: bool) -> Plan:
    result = wait(Reason.TEARING_DOWN, f"waiting until {', '.join(pod.name for pod in pods)} has stopped")
    left = next((pod for pod in pods if not pod.terminating), None)
    if orphaned and left is not None:
        return do(DeletePod(left.name, left.uid, _REASON)) + result
    return result


def _delete_claims(observed: Observation) -> Plan:
    left = sorted((claim for claim in observed.claims if not claim.terminating), key=lambda claim: claim.ordinal)
    for claim in left:
        if observed.resource.spec.storage.retention == "Delete" or not claim.volume:
            return do(DeleteClaim(claim.name, claim.uid, _REASON, claim.resource_version))
    if left:
        return NOTHING
    return do(
        *_delete_secrets(
            {
                names.identity_secret(observed.name): observed.identity,
                names.authority_secret(observed.name): observed.authority,
            }
        )
    )


def _delete_secrets(found: Mapping[str, Identity | ObservedSecret | None]) -> list[Action]:
    """Return the deletions of those Secrets that belong to the group."""
    return [
        DeleteObject(ObjectKey("v1", "Secret", name), secret.uid, _REASON)
        for name, secret in found.items()
        if secret is not None and (isinstance(secret, Identity) or secret.ours)
    ]


def _delete_stateful_set(observed: Observation) -> list[Action]:
    return _delete_owned(observed, {observed.stateful_set_key})


def _delete_others(observed: Observation) -> list[Action]:
    credentials = {
        names.credentials_secret(observed.name): observed.credentials,
        names.addon_secret(observed.name): observed.addon_credentials,
    }
    return [
        *_delete_owned(observed, observed.objects.keys() - {observed.stateful_set_key}),
        *_delete_secrets(credentials),
    ]


def _delete_owned(observed: Observation, keys: AbstractSet[ObjectKey]) -> list[Action]:
    """Return the deletions of those objects that belong to the group and are not terminating."""
    return [
        DeleteObject(key, uid_of(live), _REASON)
        for key, live in sorted(observed.objects.items())
        if key in keys and is_ours(live, observed.resource) and "deletionTimestamp" not in live["metadata"]
    ]
