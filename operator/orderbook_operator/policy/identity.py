"""The identity of a group: its key, its initial size and its incarnation.

They are stored in a Secret without an owner, which outlives the resource as long as a claim exists. The data in a
volume cannot be used without them. The Secret is created once, and never where a claim exists: nodes with a new key
would form a second group beside the old data.

The incarnation is recorded when a leader reports it for the first time. From then on, nodes do not bootstrap a group.
Only a recovery changes it, in an update that names the resourceVersion of the old value.
"""

from __future__ import annotations

from collections.abc import Callable

from orderbook_operator.api import names
from orderbook_operator.policy import recovery
from orderbook_operator.policy.actions import CreateSecret, ReplaceSecret
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Identity, Observation

KEY_BYTES = 32


def plan(observed: Observation, random_bytes: Callable[[int], bytes]) -> Plan:
    """Create the Secret, or record the incarnation."""
    if observed.identity is None:
        return _create(observed, random_bytes)
    if new_incarnation := recovery.new_incarnation(observed):
        return do(_recorded(observed, observed.identity, new_incarnation))
    group = observed.group
    if group is None or group.incarnation == observed.identity.incarnation:
        return NOTHING
    if not observed.identity.incarnation:
        return do(_recorded(observed, observed.identity, group.incarnation))
    message = f"the group reports incarnation {group.incarnation}, but {observed.identity.incarnation} is recorded"
    return wait(Reason.INCARNATION_DIFFERS, message)


def is_confirmed(observed: Observation) -> bool:
    """Return whether the leader's group is the recorded one, so that its members may be changed."""
    identity, group = observed.identity, observed.group
    return identity is not None and group is not None and identity.incarnation == group.incarnation


def _create(observed: Observation, random_bytes: Callable[[int], bytes]) -> Plan:
    secret = names.identity_secret(observed.name)
    if any(key.kind == "Secret" and key.name == secret for key in observed.foreign):
        return NOTHING  # objects.names_taken reports it
    if observed.claims:
        claims = ", ".join(sorted(claim.name for claim in observed.claims))
        if all(claim.terminating for claim in observed.claims):
            message = f"waiting for the deletion of {claims}, which belong to an earlier group"
            return wait(Reason.CLAIM_TERMINATING, message)
        message = (
            f"the Secret {secret} is missing, but volumes of its group exist ({claims}): restore the Secret, or"
            " delete the claims"
        )
        return wait(Reason.IDENTITY_LOST, message)
    data = {
        names.IDENTITY_KEY: random_bytes(KEY_BYTES).hex().encode(),
        names.IDENTITY_INITIAL_SIZE: str(observed.resource.spec.replicas).encode(),
        names.IDENTITY_INCARNATION: b"",
    }
    return do(CreateSecret(secret, data))


def _recorded(observed: Observation, identity: Identity, incarnation: str) -> ReplaceSecret:
    data = {
        names.IDENTITY_KEY: identity.key,
        names.IDENTITY_INITIAL_SIZE: str(identity.initial_size).encode(),
        names.IDENTITY_INCARNATION: incarnation.encode(),
    }
    secret = names.identity_secret(observed.name)
    return ReplaceSecret(secret, data, identity.uid, identity.resource_version)
