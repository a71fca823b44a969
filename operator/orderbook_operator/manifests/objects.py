"""The smaller objects of a group: ServiceAccount, Services, PodDisruptionBudget and ServiceMonitor."""

from __future__ import annotations

import re
from typing import Any

from orderbook_operator import names
from orderbook_operator.manifests.metadata import owned
from orderbook_operator.resource import OrderBookGroup

_GROUP = f"__meta_kubernetes_pod_label_{re.sub('[^a-zA-Z0-9_]', '_', names.GROUP_LABEL)}"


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
                _port("peers", names.PEER_PORT),
                _port("clients", names.CLIENT_PORT),
                _port("probes", names.PROBE_PORT),
            ],
        },
    }


def client_service(group: OrderBookGroup) -> dict[str, Any]:
    """Return the Service for clients, which selects ready nodes. It has IPv4 and IPv6 addresses if the cluster does."""
    wanted = group.spec.service
    port = _port("clients", names.CLIENT_PORT)
    if wanted.node_port is not None:
        port["nodePort"] = wanted.node_port
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": owned(group, names.client_service(group.name), wanted.annotations),
        "spec": {
            "type": wanted.type,
            "ipFamilyPolicy": "PreferDualStack",
            "selector": names.selector(group.name),
            "ports": [port],
        },
    }


def _port(name: str, number: int) -> dict[str, Any]:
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
    adds ``namespace`` and ``pod``.
    """
    wanted = group.spec.monitoring
    metadata = owned(group, names.service_monitor(group.name))
    metadata["labels"] = {**wanted.labels, **metadata["labels"]}
    return {
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "ServiceMonitor",
        "metadata": metadata,
        "spec": {
            "selector": {"matchLabels": names.selector(group.name)},
            "namespaceSelector": {"matchNames": [group.namespace]},
            "jobLabel": "app.kubernetes.io/name",
            "endpoints": [
                {
                    "port": "probes",
                    "path": "/metrics",
                    "interval": str(wanted.interval),
                    "relabelings": [{"sourceLabels": [_GROUP], "targetLabel": "group", "action": "replace"}],
                }
            ],
        },
    }
