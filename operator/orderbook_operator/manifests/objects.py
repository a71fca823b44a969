"""The smaller objects of a group: ServiceAccount, Services, PodDisruptionBudget and ServiceMonitor."""

from __future__ import annotations

import re
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.network_settings import Service
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import owned

_GROUP = f"__meta_kubernetes_pod_label_{re.sub('[^a-zA-Z0-9_]', '_', names.GROUP_LABEL)}"
_APP = "__meta_kubernetes_pod_label_app_kubernetes_io_"


def service_account(group: OrderBookGroup) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": owned(group, names.service_account(group.name)),
        "automountServiceAccountToken": False,
    }


def peer_service(group: OrderBookGroup) -> dict[str, Any]:
    """Return the headless Service for discovery.

    It includes pods that are not ready, because members must connect to each other to become ready.
    """
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": owned(group, names.peer_service(group.name)),
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": True,
            "selector": names.selector(group.name),
            "ports": [
                service_port("peers", names.PEER_PORT),
                service_port("clients", names.CLIENT_PORT),
                service_port("probes", names.PROBE_PORT),
            ],
        },
    }


def client_service(group: OrderBookGroup) -> dict[str, Any]:
    """Return the Service for clients, which selects ready nodes."""
    metadata, port = owned(group, names.client_service(group.name)), service_port("clients", names.CLIENT_PORT)
    return service(metadata, names.selector(group.name), port, group.spec.service)


def service(
    metadata: dict[str, Any], selector: dict[str, str], port: dict[str, Any], wanted: Service
) -> dict[str, Any]:
    """Return a Service with one port. It has IPv4 and IPv6 addresses if the cluster does."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {**metadata, **({"annotations": dict(wanted.annotations)} if wanted.annotations else {})},
        "spec": {
            "type": wanted.type,
            # Otherwise a cluster node replaces the client's address, which NetworkPolicies and rate limits need.
            **({"externalTrafficPolicy": "Local"} if wanted.type == "LoadBalancer" else {}),
            "ipFamilyPolicy": "PreferDualStack",
            "selector": selector,
            "ports": [port if wanted.node_port is None else {**port, "nodePort": wanted.node_port}],
        },
    }


def service_port(name: str, number: int) -> dict[str, Any]:
    return {"name": name, "port": number, "protocol": "TCP", "targetPort": name}


def disruption_budget(group: OrderBookGroup, voters: int) -> dict[str, Any] | None:
    """Return the PodDisruptionBudget.

    It allows one eviction in a group of three or more voters, and none in a group of two. A single pod has no budget,
    so that it can be drained.
    """
    if voters < 2:
        return None
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": owned(group, names.disruption_budget(group.name)),
        "spec": {
            "maxUnavailable": 1 if voters > 2 else 0,
            "selector": {"matchLabels": names.selector(group.name)},
        },
    }


def service_monitor(group: OrderBookGroup) -> dict[str, Any]:
    """Return the ServiceMonitor, which selects all pods, ready or not.

    It adds the labels that the dashboards and alerts use: ``job="orderbook"`` and ``group``. The Prometheus operator
    adds ``namespace`` and ``pod``. An add-on has its name in the job, as in ``orderbook-fix``.
    """
    wanted = group.spec.monitoring
    metadata = owned(group, names.service_monitor(group.name))
    metadata["labels"] = {**wanted.labels, **metadata["labels"]}
    relabelings = {"probes": [_relabeling(_GROUP, "group")]}
    if group.spec.addons:
        job = {**_relabeling(f"{_APP}component", "job"), "replacement": "orderbook-$1"}
        relabelings[names.ADDONS] = [_relabeling(f"{_APP}instance", "group"), job]
    return {
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "ServiceMonitor",
        "metadata": metadata,
        "spec": {
            "selector": {"matchLabels": names.selector(group.name)},
            "namespaceSelector": {"matchNames": [group.namespace]},
            "jobLabel": "app.kubernetes.io/name",
            "endpoints": [
                {"port": port, "path": "/metrics", "interval": str(wanted.interval), "relabelings": steps}
                for port, steps in relabelings.items()
            ],
        },
    }


def _relabeling(source: str, target: str) -> dict[str, Any]:
    return {"sourceLabels": [source], "targetLabel": target, "action": "replace"}
