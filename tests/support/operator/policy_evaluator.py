"""Evaluates NetworkPolicies for a connection, like Kubernetes does.

The test cluster does not enforce them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple


class Source(NamedTuple):
    """The source of a connection: a pod with its labels and namespace, or an address outside the cluster."""

    namespace: str
    labels: Mapping[str, str] = {}
    namespace_labels: Mapping[str, str] = {}
    address: str = "10.0.0.1"

    @property
    def all_namespace_labels(self) -> dict[str, str]:
        return {"kubernetes.io/metadata.name": self.namespace, **self.namespace_labels}


def allows(
    policies: Iterable[Mapping[str, Any]], source: Source, namespace: str, labels: Mapping[str, str], port: int
) -> bool:
    """Return whether ``source`` may connect to ``port`` of a pod with these labels."""
    return _allow(policies, ("Ingress", "from"), source, namespace, labels, ("TCP", port))


def allows_out(
    policies: Iterable[Mapping[str, Any]],
    target: Source,
    namespace: str,
    labels: Mapping[str, str],
    port: int,
    protocol: str = "TCP",
) -> bool:
    """Return whether a pod with these labels may connect to ``port`` of ``target``."""
    return _allow(policies, ("Egress", "to"), target, namespace, labels, (protocol, port))


def _allow(
    policies: Iterable[Mapping[str, Any]],
    way: tuple[str, str],
    other: Source,
    namespace: str,
    labels: Mapping[str, str],
    port: tuple[str, int],
) -> bool:
    kind, peers = way
    selecting = [
        policy
        for policy in policies
        if policy["metadata"]["namespace"] == namespace
        and kind in policy["spec"]["policyTypes"]
        and selects(policy["spec"]["podSelector"], labels)
    ]
    return not selecting or any(
        _fits_port(rule, *port) and _fits_one(rule.get(peers), other, namespace)
        for policy in selecting
        for rule in policy["spec"].get(kind.lower(), ())
    )


def _fits_port(rule: Mapping[str, Any], protocol: str, port: int) -> bool:
    ports = rule.get("ports")
    return not ports or any(row.get("protocol", "TCP") == protocol and row.get("port", port) == port for row in ports)


def _fits_one(peers: Iterable[Mapping[str, Any]] | None, source: Source, namespace: str) -> bool:
    return not peers or any(_fits_peer(peer, source, namespace) for peer in peers)


def _fits_peer(peer: Mapping[str, Any], source: Source, namespace: str) -> bool:
    if "ipBlock" in peer:
        block, address = peer["ipBlock"], ip_address(source.address)
        excepted = any(address in ip_network(part) for part in block.get("except", ()))
        return address in ip_network(block["cidr"]) and not excepted
    if not source.namespace:
        return False
    if "namespaceSelector" in peer:
        fits = selects(peer["namespaceSelector"], source.all_namespace_labels)
    else:
        fits = source.namespace == namespace
    return fits and selects(peer.get("podSelector", {}), source.labels)


def selects(selector: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Return whether the selector matches. An empty one matches everything."""
    wanted: Mapping[str, str] = selector.get("matchLabels", {})
    return wanted.items() <= labels.items() and all(
        _fits_expression(row, labels) for row in selector.get("matchExpressions", ())
    )


def _fits_expression(row: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    value, values = labels.get(row["key"]), row.get("values", ())
    answers = {
        "In": value in values,
        "NotIn": value not in values,
        "Exists": value is not None,
        "DoesNotExist": value is None,
    }
    return answers[row["operator"]]
