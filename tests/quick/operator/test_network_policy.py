"""Access to the ports of a group."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from orderbook_operator import manifests
from orderbook_operator.api import names
from support.operator.policy_evaluator import Source, allows, allows_out
from support.operator.resources import NAMESPACE, group

OPERATOR_NAMESPACE = "orderbook-system"
PORTS = {"peers": 7400, "clients": 8443, "probes": 9464}

SOURCES = {
    "a pod of the group": Source(NAMESPACE, names.labels("eth")),
    "a pod of another group": Source(NAMESPACE, names.labels("btc")),
    "a pod of a group of that name elsewhere": Source("elsewhere", names.labels("eth")),
    "a trader in the namespace": Source(NAMESPACE, {"app": "trader"}),
    "a pod of another namespace": Source("elsewhere", {"app": "trader"}),
    "the operator": Source(OPERATOR_NAMESPACE, {"app.kubernetes.io/name": "orderbook-operator"}),
    "Prometheus": Source("monitoring", {"app.kubernetes.io/name": "prometheus"}, {"purpose": "monitoring"}),
    "an external address": Source("", address="203.0.113.7"),
}


def reached(spec: Mapping[str, Any], source: Source, operator_namespace: str = OPERATOR_NAMESPACE) -> str:
    policies = manifests.network_policies(group(spec), operator_namespace)
    pod = manifests.pod_template(group(spec), "image")["metadata"]["labels"]
    return " ".join(name for name, port in PORTS.items() if allows(policies, source, NAMESPACE, pod, port))


DEFAULT = {
    "a pod of the group": "peers clients probes",
    "a pod of another group": "clients probes",
    "a pod of a group of that name elsewhere": "probes",
    "a trader in the namespace": "clients probes",
    "a pod of another namespace": "probes",
    "the operator": "clients probes",
    "Prometheus": "probes",
    "an external address": "",
}


@pytest.mark.parametrize("source", SOURCES)
def test_default_access(source: str) -> None:
    assert reached({}, SOURCES[source]) == DEFAULT[source]


@pytest.mark.parametrize("source", SOURCES)
def test_a_node_port_opens_the_client_port_to_all_and_no_other_port(source: str) -> None:
    ports = reached({"service": {"type": "NodePort"}}, SOURCES[source])
    assert set(ports.split()) == {"clients", *DEFAULT[source].split()}


@pytest.mark.parametrize(("kind", "policy"), [("LoadBalancer", "Local"), ("NodePort", None), ("ClusterIP", None)])
def test_a_load_balancer_keeps_the_addresses_that_the_policy_needs(kind: str, policy: str | None) -> None:
    service = manifests.client_service(group({"service": {"type": kind}, "networkPolicy": {"enabled": False}}))
    assert service["spec"].get("externalTrafficPolicy") == policy


BOTS = {"podSelector": {"matchLabels": {"app": "bot"}}}


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"clientsFrom": [BOTS]}, {}),
        ({"clientsFrom": [{**BOTS, "namespaceSelector": {}}]}, {"clientsFrom": [BOTS]}),
        (
            {"egressTo": [{"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}}]},
            {"egressTo": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]},
        ),
    ],
)
def test_a_part_that_is_removed_from_a_peer_changes_the_policy(before: Any, after: Any) -> None:
    old, new = (manifests.network_policies(group({"networkPolicy": one}), "") for one in (before, after))
    assert any(manifests.differences(wanted, live) for wanted, live in zip(new, old, strict=True))


CLOSED = {
    "networkPolicy": {
        "clientsFrom": [{"podSelector": {"matchLabels": {"app": "trader"}}}],
        "metricsFrom": [
            {
                "namespaceSelector": {"matchLabels": {"purpose": "monitoring"}},
                "podSelector": {"matchExpressions": [{"key": "app.kubernetes.io/name", "operator": "Exists"}]},
            }
        ],
    }
}


@pytest.mark.parametrize(
    ("source", "ports"),
    {
        **dict.fromkeys(SOURCES, ""),
        "a pod of the group": "peers",
        "a trader in the namespace": "clients",
        "the operator": "clients",
        "Prometheus": "probes",
    }.items(),
)
def test_access_is_limited_to_the_listed_peers(source: str, ports: str) -> None:
    assert reached(CLOSED, SOURCES[source]) == ports


@pytest.mark.parametrize(
    ("source", "ports"),
    {**dict.fromkeys(SOURCES, ""), "a pod of the group": "peers", "the operator": "clients"}.items(),
)
def test_empty_lists_allow_no_access(source: str, ports: str) -> None:
    assert reached({"networkPolicy": {"clientsFrom": [], "metricsFrom": []}}, SOURCES[source]) == ports


@pytest.mark.parametrize(
    ("address", "ports"), [("203.0.113.7", "clients"), ("203.0.113.200", ""), ("198.51.100.1", "")]
)
def test_access_from_outside_the_cluster(address: str, ports: str) -> None:
    block = {"ipBlock": {"cidr": "203.0.113.0/24", "except": ["203.0.113.128/25"]}}
    assert reached({"networkPolicy": {"clientsFrom": [block]}}, Source("", address=address)) == ports


def test_an_operator_outside_the_cluster_needs_no_access() -> None:
    closed = {"networkPolicy": {"clientsFrom": [], "metricsFrom": []}}
    for source in SOURCES.values():
        assert "clients" not in reached(closed, source, operator_namespace="")


def test_without_policies_all_ports_are_accessible() -> None:
    assert reached({"networkPolicy": {"enabled": False}}, SOURCES["an external address"]) == "peers clients probes"


DENY_ALL = {
    "metadata": {"namespace": NAMESPACE},
    "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]},
}
COLLECTOR = {"namespaceSelector": {"matchLabels": {"purpose": "monitoring"}}}
NAME_SERVER = Source("kube-system", {"k8s-app": "kube-dns"})


def sent(spec: Mapping[str, Any], source: Source) -> str:
    policies = [DENY_ALL, *manifests.network_policies(group(spec), OPERATOR_NAMESPACE)]
    pod = manifests.pod_template(group(spec), "image")["metadata"]["labels"]
    asked = {"names": (53, "UDP"), "peers": (7400, "TCP"), "other": (4318, "TCP")}
    return " ".join(name for name, port in asked.items() if allows_out(policies, source, NAMESPACE, pod, *port))


def test_a_group_with_egress_rules_works_in_a_namespace_that_denies_all_traffic() -> None:
    peer, monitoring = SOURCES["a pod of the group"], SOURCES["Prometheus"]
    closed: dict[str, Any] = {"networkPolicy": {"egressTo": []}}
    assert sent({}, peer) == "", "a group without egress rules has no egress policy"
    assert (sent(closed, peer), sent(closed, NAME_SERVER), sent(closed, monitoring)) == (
        "names peers",
        "names",
        "names",
    )
    assert sent({"networkPolicy": {"egressTo": [COLLECTOR]}}, monitoring) == "names peers other"
    policies = [DENY_ALL, *manifests.network_policies(group(closed), OPERATOR_NAMESPACE)]
    pod = manifests.pod_template(group(closed), "image")["metadata"]["labels"]
    taken = {
        name: [port for port in PORTS.values() if allows(policies, source, NAMESPACE, pod, port)]
        for name, source in SOURCES.items()
    }
    assert taken["a pod of the group"] == [7400, 8443, 9464]
    assert taken["the operator"] == [8443, 9464]


def test_outgoing_traffic_is_not_limited_by_default() -> None:
    for policy in manifests.network_policies(group({}), OPERATOR_NAMESPACE):
        assert policy["spec"]["policyTypes"] == ["Ingress"]
