"""The identity of a group: its key, its initial size, its incarnation, and the key that signs its archive.

They are stored in a Secret without an owner, which outlives the resource as long as a claim exists. The data in a
volume cannot be used without them. The Secret is created once, and never where a claim exists: nodes with a new key
would form a second group beside the old data.

The incarnation is recorded when a leader reports it for the first time. From then on, nodes do not bootstrap a group.
Only a recovery changes it, in an update that names the resourceVersion of the old value.

The key of the archive is here because an archive accepts no other key: it must last as long as the data, and every copy
of this Secret must have it. So each group gets one, also without an archive, and the operator never replaces it.
"""

from __future__ import annotations

from collections.abc import Callable

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol import tokens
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


def archive_public_key(identity: Identity) -> str:
    """Return the public half of the key that signs the archive, in hex. Raises ValueError."""
    return tokens.read_private_key(identity.archive_key.decode()).public_key().public_bytes_raw().hex()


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
    archive_key = Ed25519PrivateKey.from_private_bytes(random_bytes(KEY_BYTES))
    data = {
        names.IDENTITY_KEY: random_bytes(KEY_BYTES).hex().encode(),
        names.IDENTITY_INITIAL_SIZE: str(observed.resource.spec.replicas).encode(),
        names.IDENTITY_INCARNATION: b"",
        names.IDENTITY_ARCHIVE_KEY: tokens.private_pem(archive_key).encode(),
    }
    return do(CreateSecret(secret, data))


def _recorded(observed: Observation, identity: Identity, incarnation: str) -> ReplaceSecret:
    data = {
        names.IDENTITY_KEY: identity.key,
        names.IDENTITY_INITIAL_SIZE: str(identity.initial_size).encode(),
        names.IDENTITY_INCARNATION: incarnation.encode(),
        names.IDENTITY_ARCHIVE_KEY: identity.archive_key,
    }
    secret = names.identity_secret(observed.name)
    return ReplaceSecret(secret, data, identity.uid, identity.resource_version)
