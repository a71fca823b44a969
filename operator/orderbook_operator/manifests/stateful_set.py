"""The StatefulSet of a group.

Its controller only creates missing pods (``OnDelete`` and ``Parallel``), and never deletes claims. The operator decides
when to replace a pod or to delete a claim.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import owned
from orderbook_operator.manifests.pod_template import pod_template


def stateful_set(group: OrderBookGroup, image: str, replicas: int) -> dict[str, Any]:
    """Return the manifest of a new StatefulSet.

    ``image`` is used if the spec has none. ``replicas`` is the number of pods, not of voters. The StatefulSet and its
    claims have the labels of the pods, which policies of the cluster may require.
    """
    manifest = {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": owned(group, names.stateful_set(group.name)),
        "spec": {
            "replicas": replicas,
            "serviceName": names.peer_service(group.name),
            "selector": {"matchLabels": names.selector(group.name)},
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"type": "OnDelete"},
            "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain", "whenDeleted": "Retain"},
            "volumeClaimTemplates": [_claim_template(group)],
        },
    }
    return with_template(manifest, pod_template(group, image))


def with_template(manifest: Manifest, template: Manifest) -> dict[str, Any]:
    """Replace the pod template."""
    metadata = {**manifest["metadata"], "labels": template["metadata"]["labels"]}
    return {**manifest, "metadata": metadata, "spec": {**manifest["spec"], "template": _applicable(template)}}


def with_claim_templates_of(manifest: Manifest, live: Manifest) -> dict[str, Any]:
    """Keep the claim templates of the existing StatefulSet, because they are immutable."""
    return {**manifest, "spec": {**manifest["spec"], "volumeClaimTemplates": live["spec"]["volumeClaimTemplates"]}}


def _claim_template(group: OrderBookGroup) -> dict[str, Any]:
    return {
        "metadata": {"name": names.DATA_VOLUME, "labels": {**group.spec.pod.labels, **names.labels(group.name)}},
        "spec": claim_spec(group, group.spec.storage.size),
    }


def claim_spec(group: OrderBookGroup, size: str) -> dict[str, Any]:
    storage_class = group.spec.storage.storage_class
    return {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": str(size)}},
        **({"storageClassName": storage_class} if storage_class is not None else {}),
    }


def _applicable(value: Any) -> Any:
    """Remove fields that the API server adds to templates but rejects in an apply."""
    if isinstance(value, Mapping):
        return {key: _applicable(below) for key, below in value.items() if below is not None and key != "$patch"}
    return [_applicable(item) for item in value] if isinstance(value, list) else value
