"""Names that the operator uses: labels, annotations, objects, ports and keys of Secrets.

The names of objects depend only on the name of the group. A group that is created again therefore finds its volumes.
"""

from __future__ import annotations

import re

API_GROUP = "orderbook.dev"
API_VERSION = "v1alpha1"
KIND = "OrderBookGroup"
PLURAL = "orderbookgroups"

FIELD_MANAGER = "orderbook-operator"
FINALIZER = f"{API_GROUP}/teardown"

# Annotations with which an administrator allows what the operator never does on its own.
RECOVER = f"{API_GROUP}/recover"  # <name>/<id>@<incarnation>[,force]: recover a lost majority from this survivor
REPLACE_MEMBER = f"{API_GROUP}/replace-member"  # <name>/<id>: delete the claim of this member, and replace it
# Each new value starts a rolling update, as for a Deployment.
RESTARTED = "kubectl.kubernetes.io/restartedAt"
# Each new value starts a rotation of certificates and token keys; see credentials.py.
ROTATE = f"{API_GROUP}/rotate"

# Names of the members, separated by commas. A backup restores them; see policy/restore.py.
MEMBERS = f"{API_GROUP}/members"

# On the pod template: hash of the template. If it changes, the pods are updated.
TEMPLATE = f"{API_GROUP}/template"
# On the StatefulSet: hash of the last template with which all members were up.
PROVEN_TEMPLATE = f"{API_GROUP}/proven-template"
# On the StatefulSet: hash of a template that was rolled back.
FAILED_TEMPLATE = f"{API_GROUP}/failed-template"
# On the StatefulSet: hash of the user's settings for the pods. If it is unchanged but the template differs, the
# operator has changed.
REQUESTED = f"{API_GROUP}/requested"
# On the StatefulSet, during a recovery: <name>/<id>@<incarnation> from the annotation of the resource.
RECOVERING = f"{API_GROUP}/recovering"
# On a claim: id of the member that has left the group.
RETIRED = f"{API_GROUP}/retired"
# On a Secret, with the value "true": groups in its namespace may mount it.
MOUNTABLE = f"{API_GROUP}/mountable"
# On all objects of a group: its name. The operator lists and watches by this label.
GROUP_LABEL = f"{API_GROUP}/group"
COMPONENT = "app.kubernetes.io/component"

# For an operator that manages all namespaces; see namespace_rights.py. The same for all installations.
ROLE_BINDING = "orderbook-operator"
NAMESPACE_ROLE = "orderbook-operator-namespace"

PEER_PORT = 7400
CLIENT_PORT = 8443
PROBE_PORT = 9464

# The add-ons, and the suffix of the objects that they share.
GATEWAY, FIX, HISTORY, ADDONS = "gateway", "fix", "history", "addons"
ADDON_PORTS = {GATEWAY: 8480, FIX: 9878, HISTORY: 7480}
ADDON_TITLES = {GATEWAY: "gateway", FIX: "FIX gateway", HISTORY: "history"}  # for messages

CONTAINER = "node"
DATA_VOLUME = "data"
CERTIFICATE_VOLUME = "client-certificate"  # the user's certificate for clients

# Keys of the identity Secret, which nodes read as files.
IDENTITY_KEY = "key"
IDENTITY_INITIAL_SIZE = "initial-size"
IDENTITY_INCARNATION = "incarnation"
IDENTITY_ARCHIVE_KEY = "archive.key"

# Keys of the credentials Secret, which nodes read as files.
PEER_CERTIFICATE = "tls.crt"
PEER_KEY = "tls.key"
CLIENT_CERTIFICATE = "client.crt"
CLIENT_KEY = "client.key"
TRUST = "ca.crt"
TOKEN_KEYS = "tokens.jwks"

USER_CERTIFICATE, USER_KEY = "tls.crt", "tls.key"  # in the Secrets that ``tls.secret`` and ``tlsSecret`` name

# Keys of the Secret of the add-ons, besides ``addon_tls_files``.
GATEWAY_SIGNING_KEY = "signing.key"
HISTORY_TOKEN = "history.token"

# Keys of the user's Secrets for the add-ons.
API_KEYS = "keys.jsonl"
DATABASE_URL = "uri"

CLUSTER_DOMAIN = "cluster.local"


def selector(group: str) -> dict[str, str]:
    """Return the labels that select the pods of a group. They must never change."""
    return {GROUP_LABEL: group, "app.kubernetes.io/name": "orderbook"}


def labels(group: str) -> dict[str, str]:
    """Return the labels of all objects of a group."""
    return {
        **selector(group),
        COMPONENT: "node",
        "app.kubernetes.io/managed-by": FIELD_MANAGER,
    }


def owned_labels(group: str) -> dict[str, str]:
    """Return the labels of objects that the resource owns, and of pods.

    Secrets and claims have no owner and outlive the resource. They do not have ``app.kubernetes.io/instance``, because
    Argo CD would then regard them as parts of its application, and delete them.
    """
    return {**labels(group), "app.kubernetes.io/instance": group}


def addon_selector(group: str, addon: str = "") -> dict[str, str]:
    """Return the labels that select the pods of an add-on, or of all. They must never change.

    ``GROUP_LABEL`` is missing, because an anti-affinity of the members would keep these pods off their cluster nodes.
    """
    component = {COMPONENT: addon} if addon else {}
    return {"app.kubernetes.io/name": "orderbook-addon", "app.kubernetes.io/instance": group, **component}


def addon(group: str, addon: str) -> str:
    """Return the name of the objects of an add-on."""
    return f"{group}-{addon}"


def addon_secret(group: str) -> str:
    return addon(group, ADDONS)


def addon_tls_files(addon: str) -> tuple[str, str]:
    """Return the keys of an add-on's certificate and private key in ``addon_secret``."""
    return f"{addon}.crt", f"{addon}.key"


def stateful_set(group: str) -> str:
    return group


def client_service(group: str) -> str:
    return group


def peer_service(group: str) -> str:
    """Return the name of the headless Service, with which nodes find each other."""
    return f"{group}-peers"


def disruption_budget(group: str) -> str:
    return group


def service_account(group: str) -> str:
    return group


def network_policy(group: str, listener: str) -> str:
    """Return the name of the policy for a port (peers, clients or probes), or for outgoing traffic (egress)."""
    return f"{group}-{listener}"


def service_monitor(group: str) -> str:
    return group


def identity_secret(group: str) -> str:
    """Return the name of the Secret with the group's key, initial size, incarnation, and the key of its archive.

    It has no owner, since a restored Secret would be deleted because of the old uid. It exists as long as a claim does.
    """
    return f"{group}-identity"


def authority_secret(group: str) -> str:
    """Return the name of the Secret with the keys that sign certificates and tokens. No pod mounts it."""
    return f"{group}-authority"


def credentials_secret(group: str) -> str:
    """Return the name of the Secret with the certificates and public keys that nodes mount."""
    return f"{group}-credentials"


def service_host(service: str, namespace: str) -> str:
    """Return the full DNS name of a Service. Pods of a headless one have the name ``<pod>.<this>``."""
    return f"{service}.{namespace}.svc.{CLUSTER_DOMAIN}"


def service_hosts(service: str, namespace: str) -> tuple[str, ...]:
    """Return the names of a Service that are valid in all namespaces."""
    full = service_host(service, namespace)
    return full.removesuffix(f".{CLUSTER_DOMAIN}"), full


def client_hosts(group: str, namespace: str) -> tuple[str, ...]:
    """Return all names of the Service for clients."""
    return all_hosts(client_service(group), namespace)


def all_hosts(service: str, namespace: str) -> tuple[str, ...]:
    return service, f"{service}.{namespace}", *service_hosts(service, namespace)


def audience(group: str, namespace: str) -> str:
    """Return the audience (``aud``) of tokens for a group."""
    return f"{group}.{namespace}"


def pod(group: str, ordinal: int) -> str:
    return f"{group}-{ordinal}"


def claim(group: str, ordinal: int) -> str:
    return f"{DATA_VOLUME}-{group}-{ordinal}"


def ordinal(name: str, group: str) -> int | None:
    """Return the ordinal of a pod or claim, or None if it does not belong to the group."""
    found = re.fullmatch(rf"(?:{DATA_VOLUME}-)?{re.escape(group)}-(0|[1-9][0-9]*)", name)
    return int(found.group(1)) if found else None
