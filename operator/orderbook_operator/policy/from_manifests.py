"""Converts objects of the API server to the types of ``observation``. Pure."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any

from orderbook.protocol.tokens import read_private_key
from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.policy.observation import (
    Identity,
    ObservedClaim,
    ObservedPod,
    ObservedRevision,
    ObservedSecret,
    ObservedStatefulSet,
)

ZONE = "topology.kubernetes.io/zone"
# Messages of the StatefulSet controller in its Events
_CREATED = re.compile(
    r"create Pod (?P<pod>\S+) in StatefulSet \S+ (?:successful|failed error: (?P<error>.*))", re.DOTALL
)
REVISION = "controller-revision-hash"
SELECTED_NODE = "volume.kubernetes.io/selected-node"


# Cluster nodes and volumes by name, with None for deleted ones. Unknown ones are left out.
Nodes = Mapping[str, Manifest | None]
Volumes = Mapping[str, Manifest | None]


class InvalidObject(ValueError):
    """An object of the operator has invalid content. The message names the object and the problem."""


def epoch(timestamp: str | None) -> float:
    """Convert a timestamp of the API server to seconds since the epoch, or None to 0."""
    return datetime.fromisoformat(timestamp.replace("Z", "+00:00")).timestamp() if timestamp else 0.0


def uid_of(manifest: Manifest) -> str:
    return str(manifest["metadata"].get("uid", ""))


def is_owned(manifest: Manifest, uid: str) -> bool:
    """Return whether the resource with this uid is the controller of the object."""
    owners = manifest["metadata"].get("ownerReferences") or ()
    return any(owner.get("controller") and owner.get("uid") == uid for owner in owners)


def is_ours(manifest: Manifest, resource: OrderBookGroup) -> bool:
    """Return whether the object belongs to the group. Objects from a backup have no owner and are recognised by their
    labels."""
    if manifest["metadata"].get("ownerReferences"):
        return is_owned(manifest, resource.uid)
    labels = manifest["metadata"].get("labels") or {}
    return all(labels.get(key) == value for key, value in names.labels(resource.name).items() if key != names.COMPONENT)


def parse_pods(pods: Iterable[Manifest], group: str, nodes: Nodes) -> tuple[ObservedPod, ...]:
    """Return the pods of the members by ordinal."""
    found = [(ordinal, pod) for pod in pods if (ordinal := names.ordinal(_name(pod), group)) is not None]
    return tuple(sorted((_parse_pod(pod, ordinal, nodes) for ordinal, pod in found), key=lambda pod: pod.ordinal))


def own_certificates_mounted(pods: Iterable[Manifest]) -> set[str]:
    """Return the names of the Secrets with the user's certificate that these pods mount."""
    volumes = (volume for pod in pods for volume in pod["spec"].get("volumes") or ())
    return {volume["secret"]["secretName"] for volume in volumes if volume["name"] == names.CERTIFICATE_VOLUME}


def parse_claims(claims: Iterable[Manifest], group: str, nodes: Nodes, volumes: Volumes) -> tuple[ObservedClaim, ...]:
    """Return the claims of the members by ordinal."""
    found = [(ordinal, claim) for claim in claims if (ordinal := names.ordinal(_name(claim), group)) is not None]
    parsed = (_parse_claim(claim, ordinal, nodes, volumes) for ordinal, claim in found)
    return tuple(sorted(parsed, key=lambda claim: claim.ordinal))


def parse_history_claim(claims: Iterable[Manifest], resource: OrderBookGroup) -> ObservedClaim | None:
    name = names.addon(resource.name, names.HISTORY)
    return next((_parse_claim(one, 0, {}, {}) for one in claims if _name(one) == name and is_ours(one, resource)), None)


def volumes_on_lost_nodes(claims: Iterable[Manifest], nodes: Nodes) -> set[str]:
    """Return the volumes on nodes that are gone or not ready. Only these can be lost."""
    lost = {name for name, node in nodes.items() if node is None or not _is_ready(node)}
    return {_volume_of(claim) for claim in claims if selected_node(claim) in lost} - {""}


def _parse_pod(pod: Manifest, ordinal: int, nodes: Nodes) -> ObservedPod:
    metadata, spec, status = pod["metadata"], pod["spec"], pod.get("status") or {}
    annotations, labels = metadata.get("annotations") or {}, metadata.get("labels") or {}
    container: Mapping[str, Any] = next((one for one in spec["containers"] if one["name"] == names.CONTAINER), {})
    node = spec.get("nodeName") or ""
    machine = nodes.get(node, {})
    container_status = _container_status(status)
    state = container_status.get("state") or {}
    return ObservedPod(
        name=metadata["name"],
        uid=metadata["uid"],
        ordinal=ordinal,
        revision=labels.get(REVISION, ""),
        template=annotations.get(names.TEMPLATE, ""),
        created=epoch(metadata.get("creationTimestamp")),
        ready=_condition(status, "Ready") == "True",
        ready_changed=epoch(_find_condition(status, "Ready").get("lastTransitionTime")),
        restarts=container_status.get("restartCount", 0),
        running="running" in state,
        terminating=metadata.get("deletionTimestamp") is not None,
        waiting=_why_not_running(status, state),
        message=_find_condition(status, "PodScheduled").get("message", ""),
        image=container.get("image", ""),
        address=status.get("podIP") or "",
        node=node,
        node_exists=machine is not None,
        node_ready=machine is not None and _is_ready(machine),
        zone=_zone(machine) or labels.get(ZONE, ""),
        resource_version=metadata.get("resourceVersion", ""),
    )


def _parse_claim(claim: Manifest, ordinal: int, nodes: Nodes, volumes: Volumes) -> ObservedClaim:
    metadata, spec, status = claim["metadata"], claim["spec"], claim.get("status") or {}
    node = _only_node(claim, volumes.get(_volume_of(claim)))
    return ObservedClaim(
        name=metadata["name"],
        uid=metadata["uid"],
        ordinal=ordinal,
        requested=((spec.get("resources") or {}).get("requests") or {}).get("storage", ""),
        capacity=(status.get("capacity") or {}).get("storage", ""),
        bound=status.get("phase") == "Bound",
        volume=_volume_of(claim),
        class_name=spec.get("storageClassName") or "",
        terminating=metadata.get("deletionTimestamp") is not None,
        retired=(metadata.get("labels") or {}).get(names.RETIRED, ""),
        node=node,
        node_exists=nodes.get(node, {}) is not None,
        resource_version=metadata["resourceVersion"],
    )


def parse_stateful_set(stateful_set: Manifest) -> ObservedStatefulSet:
    metadata, spec, status = stateful_set["metadata"], stateful_set["spec"], stateful_set.get("status") or {}
    template = spec["template"]["metadata"].get("annotations") or {}
    return ObservedStatefulSet(
        uid=metadata["uid"],
        replicas=spec.get("replicas", 1),
        template=template.get(names.TEMPLATE, ""),
        update_revision=status.get("updateRevision", ""),
        current=status.get("observedGeneration", 0) >= metadata.get("generation", 0),
        first=(spec.get("ordinals") or {}).get("start", 0),
    )


def parse_revisions(revisions: Iterable[Manifest], stateful_set: str) -> tuple[ObservedRevision, ...]:
    """Return the revisions of the StatefulSet with this uid."""
    found = []
    for revision in revisions:
        if not is_owned(revision, stateful_set):
            continue
        template = ((revision.get("data") or {}).get("spec") or {}).get("template")
        if template is not None:
            plain = {key: value for key, value in template.items() if key != "$patch"}
            found.append(ObservedRevision(revision["metadata"]["name"], plain, int(revision.get("revision", 0))))
    return tuple(sorted(found, key=lambda revision: revision.number))


def creation_errors(events: Iterable[Manifest]) -> dict[str, str]:
    """Return the errors for pods that could not be created, by name, from the Events of their StatefulSet."""
    found: dict[str, str] = {}
    for event in sorted(events, key=_time_of):
        match = _CREATED.fullmatch(event.get("message") or "")
        if match is not None and match["error"] is None:
            found.pop(match["pod"], None)
        elif match is not None:
            found[match["pod"]] = match["error"]
    return found


def last_warning(events: Iterable[Manifest]) -> str:
    """Return the message of the newest warning, or ""."""
    warnings = (event for event in sorted(events, key=_time_of, reverse=True) if event.get("type") == "Warning")
    return next((str(event.get("message", "")) for event in warnings), "")


def _time_of(event: Manifest) -> float:
    return epoch(event.get("lastTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp"))


def parse_secret(secret: Manifest, *, ours: bool) -> ObservedSecret:
    metadata = secret["metadata"]
    encoded = secret.get("data") or {}
    data = {key: base64.b64decode(value) for key, value in encoded.items()}
    return ObservedSecret(metadata["uid"], metadata["resourceVersion"], data, ours)


def parse_identity(secret: Manifest, *, whole: bool = True) -> Identity:
    """Parse the identity Secret. Raises InvalidObject.

    If ``whole`` is False, only the metadata is read, which is enough to delete the Secret.
    """
    metadata, data = secret["metadata"], secret.get("data") or {}
    if not whole:
        return Identity(metadata["uid"], metadata["resourceVersion"], b"", 0)
    secret_name = f"Secret {metadata['namespace']}/{metadata['name']}"
    try:
        key = base64.b64decode(data[names.IDENTITY_KEY], validate=True)
        size = int(base64.b64decode(data[names.IDENTITY_INITIAL_SIZE]))
        incarnation = base64.b64decode(data.get(names.IDENTITY_INCARNATION, "")).decode("ascii").strip()
        archive_key = base64.b64decode(data[names.IDENTITY_ARCHIVE_KEY])
        read_private_key(archive_key.decode())
    except KeyError as error:
        raise InvalidObject(f"{secret_name} has no key {error}; restore it from a backup") from error
    except ValueError:  # the message of the error would contain the secret
        fields = f"{names.IDENTITY_KEY}, {names.IDENTITY_INITIAL_SIZE} (a number), {names.IDENTITY_INCARNATION}"
        fields += f", {names.IDENTITY_ARCHIVE_KEY} (an Ed25519 key in PEM)"
        raise InvalidObject(f"{secret_name} is invalid; it must contain {fields}") from None
    if not key or size < 1:
        raise InvalidObject(f"{secret_name} contains an empty group key, or an initial size below 1")
    return Identity(metadata["uid"], metadata["resourceVersion"], key, size, incarnation, archive_key)


def selected_node(claim: Manifest) -> str:
    """Return the node on which the scheduler placed the first pod of a claim, or ""."""
    return str((claim["metadata"].get("annotations") or {}).get(SELECTED_NODE, ""))


def _name(manifest: Manifest) -> str:
    return str(manifest["metadata"]["name"])


def _container_status(status: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the status of the node's container."""
    statuses: Iterable[Mapping[str, Any]] = status.get("containerStatuses") or ()
    return next((one for one in statuses if one["name"] == names.CONTAINER), {})


def _why_not_running(status: Mapping[str, Any], state: Mapping[str, Any]) -> str:
    for key in ("waiting", "terminated"):
        if key in state:
            return str(state[key].get("reason", "")) or key.capitalize()
    scheduled = _find_condition(status, "PodScheduled")
    if scheduled.get("status") == "False":
        return str(scheduled.get("reason", "")) or "Unschedulable"
    return ""


def _volume_of(claim: Manifest) -> str:
    """Return the name of the bound volume, or ""."""
    return str(claim["spec"].get("volumeName") or "")


def _only_node(claim: Manifest, volume: Manifest | None) -> str:
    """Return the only node that can mount the volume of a claim, or "" if there are others or this is unknown.

    The scheduler notes the first node on every claim, but all nodes of a zone may be able to mount the volume. The
    volume is pinned only if its own node affinity names this node alone, whichever label it uses.
    """
    selected = selected_node(claim)
    affinity = ((volume or {}).get("spec") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("required") or {}).get("nodeSelectorTerms") or ()
    return selected if terms and all(_names_only(term, selected) for term in terms) else ""


def _names_only(term: Mapping[str, Any], node: str) -> bool:
    wanted = (*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ()))
    return any((one["operator"], one.get("values")) == ("In", [node]) for one in wanted)


def _find_condition(status: Mapping[str, Any], type: str) -> Mapping[str, Any]:
    found: Mapping[str, Any] = next((one for one in status.get("conditions") or () if one["type"] == type), {})
    return found


def _condition(status: Mapping[str, Any], type: str) -> str:
    return str(_find_condition(status, type).get("status", ""))


def _is_ready(node: Manifest) -> bool:
    """Return whether the node is ready. An unknown node counts as ready."""
    return not node or _condition(node.get("status") or {}, "Ready") == "True"


def _zone(node: Manifest | None) -> str:
    return str(((node or {}).get("metadata", {}).get("labels") or {}).get(ZONE, ""))
