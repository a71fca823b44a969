"""The pod template of a group: one container, for the Pod Security profile ``restricted``.

``template_hash`` changes only if the pods would be different, which starts a rolling update. Labels of the resource,
the number of replicas, pairs, storage and network policies do not affect it.

The pods have no emptyDir volumes, which would prevent ``kubectl drain``.
"""

from __future__ import annotations

import json
from hashlib import sha256
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.api.pod_settings import MEMBER_MEMORY, Resources
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.api.scalars import Duration, Quantity
from orderbook_operator.manifests.metadata import document
from raftgroup.lowlevel.network import ALL_ADDRESSES

USER = 10001  # the user in the image, and owner of the volume
GRACE_SECONDS = 30
RECOVERY_SECONDS = 1800  # time to load the data directory before the pod is restarted

DATA = "/data"
IDENTITY = "/etc/orderbook/identity"
CREDENTIALS = "/etc/orderbook/credentials"
OWN_CERTIFICATE = "/etc/orderbook/client-certificate"  # the user's certificate for clients
STORES = "/etc/orderbook/stores"  # a directory with the credentials for each of ``Spec.archives``

# The parts of the spec that affect the pod template.
POD_FIELDS = (
    "image", "image_pull_policy", "image_pull_secrets", "raft", "streams", "auth", "tls", "resources", "scheduling",
    "pod", "archive", "bootstrap", "accounts",
)  # fmt: skip
_PROMOTION = {"bootstrap": {"standby": {"promote", "source_index", "token", "force", "supersede"}}}  # not in it
# The variables that decide which state a standby has, and which archive its fence names.
_TAKEOVER = tuple(
    f"ORDERBOOK_{key}" for key in ("BOOTSTRAP__URL", "BOOTSTRAP__PUBLIC_KEYS", "BOOTSTRAP__UNVERIFIED", "ARCHIVE__URL")
)

_TICK = Duration("50ms")


def pod_template(group: OrderBookGroup, image: str) -> dict[str, Any]:
    """Return the template with its hash as an annotation. ``image`` is used if the spec has none."""
    template = _template(group, image)
    template["metadata"]["annotations"][names.TEMPLATE] = _hash(template)
    return template


def template_hash(group: OrderBookGroup, image: str) -> str:
    """Return the hash of the template, in 16 hex digits."""
    return _hash(_template(group, image))


def requested_hash(group: OrderBookGroup) -> str:
    """Return the hash of the user's settings, in 16 hex digits. It does not depend on defaults or on the version of the
    operator."""
    asked = group.spec.model_dump(mode="json", include=set(POD_FIELDS), exclude=_PROMOTION, exclude_defaults=True)
    return _hash({**asked, **_restart(group), **({"history": True} if group.spec.history else {})})


def takes_over_as_specified(group: OrderBookGroup, template: Manifest) -> bool:
    """Return whether a pod with this template has the archives and the public keys that the spec names."""
    used = [one for container in template["spec"]["containers"] for one in container.get("env", ())]
    return _takeover_variables(used) == _takeover_variables(_environment(group))


def _takeover_variables(variables: list[dict[str, Any]]) -> dict[str, Any]:
    return {one["name"]: one.get("value") for one in variables if one["name"] in _TAKEOVER}


def _hash(template: dict[str, Any]) -> str:
    return sha256(json.dumps(template, sort_keys=True, separators=(",", ":")).encode()).hexdigest()[:16]


def _template(group: OrderBookGroup, image: str) -> dict[str, Any]:
    template = base_template(group, names.owned_labels(group.name), names.selector(group.name))
    template["spec"] |= {"containers": [_container(group, image)], "volumes": _volumes(group)}
    template["metadata"].setdefault("annotations", {})
    if group.spec.scheduling.affinity is not None and (affinity := document(group.spec.scheduling.affinity)):
        template["spec"]["affinity"] = affinity
    return template


def base_template(group: OrderBookGroup, labels: dict[str, str], selector: dict[str, str]) -> dict[str, Any]:
    """Return what the pods of members and add-ons have in common. The pods with ``selector`` are spread."""
    annotations = {**group.spec.pod.annotations, **_restart(group)}
    settings, placement = group.spec.pod, group.spec.scheduling
    optional = {
        "imagePullSecrets": [document(secret) for secret in group.spec.image_pull_secrets],
        "nodeSelector": dict(placement.node_selector),
        "tolerations": [document(toleration) for toleration in placement.tolerations],
        "priorityClassName": placement.priority_class_name,
        "topologySpreadConstraints": [
            {**document(spread), "labelSelector": {"matchLabels": selector}}
            for spread in placement.topology_spread_constraints
        ],
    }
    return {
        "metadata": {
            "labels": {**settings.labels, **labels},
            **({"annotations": annotations} if annotations else {}),
        },
        "spec": {
            "serviceAccountName": names.service_account(group.name),
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,  # otherwise all Services would be in the environment
            "terminationGracePeriodSeconds": GRACE_SECONDS,
            "securityContext": {
                "runAsNonRoot": True,
                "runAsUser": USER,
                "runAsGroup": USER,
                "fsGroup": USER,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            **{field: value for field, value in optional.items() if value},
        },
    }


def _restart(group: OrderBookGroup) -> dict[str, str]:
    """Return the annotation that requests a restart, if the resource has it."""
    return {name: value for name, value in group.annotations.items() if name == names.RESTARTED}


def _container(group: OrderBookGroup, image: str) -> dict[str, Any]:
    return {
        "name": names.CONTAINER,
        **base_container(group, image, startup="/startupz"),
        "args": ["node"],
        "env": [*_environment(group), *own_environment(group)],
        "ports": [
            container_port("peers", names.PEER_PORT),
            container_port("clients", names.CLIENT_PORT),
            container_port("probes", names.PROBE_PORT),
        ],
        "resources": container_resources(group.spec.resources, MEMBER_MEMORY),
        "volumeMounts": [
            {"name": names.DATA_VOLUME, "mountPath": DATA},
            *({"name": name, "mountPath": path, "readOnly": True} for name, path, _ in _secrets(group)),
        ],
    }


def base_container(group: OrderBookGroup, image: str, startup: str) -> dict[str, Any]:
    """Return what the containers of members and add-ons have in common. ``startup`` is the path of that probe."""
    return {
        "image": group.spec.image or image,
        "imagePullPolicy": group.spec.image_pull_policy,
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
        "startupProbe": _probe(startup, every=2, timeout=2, failures=RECOVERY_SECONDS // 2),
        "livenessProbe": _probe("/livez", every=10, timeout=5, failures=3),
        "readinessProbe": _probe("/readyz", every=2, timeout=2, failures=2),
    }


def container_resources(resources: Resources, default_memory: Quantity) -> dict[str, Any]:
    rendered = document(resources)
    rendered["requests"].setdefault("memory", str(resources.memory(default_memory)))
    return rendered


def container_port(name: str, number: int) -> dict[str, Any]:
    return {"name": name, "containerPort": number, "protocol": "TCP"}


def _probe(path: str, *, every: int, timeout: int, failures: int) -> dict[str, Any]:
    """Return a probe on the port without TLS, so that it does not depend on certificates. Times are in seconds."""
    return {
        "httpGet": {"path": path, "port": "probes"},
        "periodSeconds": every,
        "timeoutSeconds": timeout,
        "failureThreshold": failures,
    }


def _secrets(group: OrderBookGroup) -> list[tuple[str, str, str]]:
    """Return name, mount path and Secret of each volume."""
    own = group.spec.tls.secret
    return [
        ("identity", IDENTITY, names.identity_secret(group.name)),
        ("credentials", CREDENTIALS, names.credentials_secret(group.name)),
        *([(names.CERTIFICATE_VOLUME, OWN_CERTIFICATE, own)] if own is not None else []),
        *((name, f"{STORES}/{name}", archive.secret) for name, archive in group.spec.archives.items()),
    ]


def _volumes(group: OrderBookGroup) -> list[dict[str, Any]]:
    """Return the volumes. The files are not world-readable.

    Pods start only when the Secrets exist, except those of archives: orders must not depend on the archive.
    """
    return [
        {"name": name, "secret": {"secretName": secret, "optional": name in group.spec.archives, "defaultMode": 0o440}}
        for name, _, secret in _secrets(group)
    ]


# --- the node's configuration -----------------------------------------------------------------------------------------


def _environment(group: OrderBookGroup) -> list[dict[str, Any]]:
    short, peers = names.service_hosts(names.peer_service(group.name), group.namespace)
    raft, kept = group.spec.raft, group.spec.streams.retention
    pod = f"$(ORDERBOOK_NAME).{short}"  # the full name is the advertised one
    hosts = (*names.client_hosts(group.name, group.namespace), pod, *group.spec.auth.host_names)
    tick = min(_TICK.seconds, raft.heartbeat.seconds / 2)
    values = {
        "HOST": ALL_ADDRESSES,
        "DATA": DATA,
        "NETWORK": group.name,
        "ADVERTISE": f"$(ORDERBOOK_NAME).{peers}:{names.PEER_PORT}",
        "DISCOVERY__SERVICE": peers,
        "HOST_NAMES": ",".join(hosts),
        "KEY_FILE": f"{IDENTITY}/{names.IDENTITY_KEY}",
        "INITIAL_SIZE_FILE": f"{IDENTITY}/{names.IDENTITY_INITIAL_SIZE}",
        "INCARNATION_FILE": f"{IDENTITY}/{names.IDENTITY_INCARNATION}",
        "MEMORY_BYTES": str(int(group.spec.resources.memory(MEMBER_MEMORY).number)),
        "RAFT__TICK": f"{tick:g}",
        "RAFT__HEARTBEAT": f"{raft.heartbeat.seconds:g}",
        "RAFT__ELECTION_TIMEOUT": f"{raft.election_timeout.seconds:g}",
        "RAFT__SNAPSHOT_EVERY": str(raft.snapshot_every),
        "STREAMS__RETAINED_ENTRIES": str(kept.entries),
        **({"STREAMS__RETAINED_BYTES": str(int(kept.memory.number))} if kept.memory is not None else {}),
        "ACCOUNTS": group.spec.accounts,
        "LOG": "json",
        **_tls(group),
        **_auth(group),
        **_archive(group),
        **_bootstrap(group),
        **_history(group),
    }
    pod_name = {"name": "ORDERBOOK_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
    machine = {"name": "ORDERBOOK_MACHINE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
    return [pod_name, machine, *({"name": f"ORDERBOOK_{key}", "value": value} for key, value in values.items())]


def _tls(group: OrderBookGroup) -> dict[str, str]:
    if not group.spec.tls.auto:
        return {"TLS__MODE": "none"}
    certificate, key = f"{CREDENTIALS}/{names.CLIENT_CERTIFICATE}", f"{CREDENTIALS}/{names.CLIENT_KEY}"
    if group.spec.tls.secret is not None:
        certificate, key = f"{OWN_CERTIFICATE}/tls.crt", f"{OWN_CERTIFICATE}/tls.key"
    return {
        "TLS__MODE": "mutual",
        "TLS__CERTIFICATE": f"{CREDENTIALS}/{names.PEER_CERTIFICATE}",
        "TLS__KEY": f"{CREDENTIALS}/{names.PEER_KEY}",
        "TLS__CA": f"{CREDENTIALS}/{names.TRUST}",
        "TLS__CLIENT_CERTIFICATE": certificate,
        "TLS__CLIENT_KEY": key,
    }


def _auth(group: OrderBookGroup) -> dict[str, str]:
    if group.spec.auth.mode == "none":
        return {"AUTH__MODE": "none"}
    return {
        "AUTH__MODE": "tokens",
        "AUTH__KEYS": f"{CREDENTIALS}/{names.TOKEN_KEYS}",
        "AUTH__AUDIENCE": names.audience(group.name, group.namespace),
        "AUTH__ANONYMOUS": group.spec.auth.anonymous,
        **({} if group.spec.tls.auto else {"AUTH__ALLOW_PLAINTEXT": "true"}),
    }


def _archive(group: OrderBookGroup) -> dict[str, str]:
    archive = group.spec.archive
    if archive is None:
        return {}
    return {
        "ARCHIVE__URL": archive.url,
        "ARCHIVE__CREDENTIALS": f"{STORES}/archive",
        "ARCHIVE__SIGNING_KEY": f"{IDENTITY}/{names.IDENTITY_ARCHIVE_KEY}",
        "ARCHIVE__INTERVAL": f"{archive.interval.seconds:g}",
        "ARCHIVE__SNAPSHOT_INTERVAL": f"{archive.snapshot_interval.seconds:g}",
        "ARCHIVE__RETENTION_DAYS": str(archive.retention.days),
        "ARCHIVE__RETENTION_SNAPSHOTS": str(archive.retention.snapshots),
    }


def _bootstrap(group: OrderBookGroup) -> dict[str, str]:
    """Return the source of the first state. Nodes ignore it once the group exists, so a promotion changes no pod."""
    bootstrap = group.spec.bootstrap
    if bootstrap is None:
        return {}
    source = bootstrap.source
    values: dict[str, str | bool | None] = {
        "MODE": bootstrap.mode,
        "URL": source.url,
        "CREDENTIALS": f"{STORES}/bootstrap",
        "PUBLIC_KEYS": ",".join(source.public_keys),
        "UNVERIFIED": source.unverified,
    }
    if (restore := bootstrap.restore) is not None:
        values |= {"UNTIL": restore.until, "INCARNATION": restore.incarnation}
        values |= {"FORCE": restore.force, "SUPERSEDE": restore.supersede}
    return {f"BOOTSTRAP__{key}": "true" if value is True else value for key, value in values.items() if value}


def _history(group: OrderBookGroup) -> dict[str, str]:
    if group.spec.history is None:
        return {}
    host = names.service_host(names.addon(group.name, names.HISTORY), group.namespace)
    return {"HISTORY__URL": f"{'https' if group.spec.tls.auto else 'http'}://{host}:{names.ADDON_PORTS[names.HISTORY]}"}


def own_environment(group: OrderBookGroup) -> list[dict[str, Any]]:
    """Return the user's variables. ``$`` is escaped, because Kubernetes expands ``$(NAME)``."""
    return [
        {"name": variable.name, **({"value": variable.value.replace("$", "$$")} if variable.value else {})}
        for variable in group.spec.pod.env
    ]
