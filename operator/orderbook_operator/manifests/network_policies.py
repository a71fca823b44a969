"""The NetworkPolicies of a group, one for each port:

    7400 peers     from pods of the group
    8443 clients   from ``networkPolicy.clientsFrom``, the add-ons and the namespace of the operator; behind a
                   NodePort from everywhere
    9464 probes    from ``networkPolicy.metricsFrom``

Kubernetes always allows connections from the pod's own cluster node, such as those of the kubelet and of a
port-forward.

Outgoing traffic is limited only with ``networkPolicy.egressTo``, because a policy could otherwise block a sidecar. It
then allows the name servers, the pods of the group, and the listed destinations.
"""

from __future__ import annotations

from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.network_settings import Service
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import document, owned

NAME_SERVER_PORTS = (53, 5353)  # the second one is for OpenShift
_NAMESPACE_NAME = "kubernetes.io/metadata.name"  # the API server sets this label


def network_policies(group: OrderBookGroup, operator_namespace: str) -> tuple[dict[str, Any], ...]:
    """Return the policies of the members, or none if the spec disables them."""
    wanted = group.spec.network_policy
    if not wanted.enabled:
        return ()
    own_pods = member_pods(group)
    clients = [document(peer) for peer in wanted.clients_from]
    if group.spec.addons:
        clients.append(addon_pods(group))
    if operator_namespace:
        clients.append({"namespaceSelector": {"matchLabels": {_NAMESPACE_NAME: operator_namespace}}})
    metrics = [document(peer) for peer in wanted.metrics_from]
    egress = [] if wanted.egress_to is None else [_egress(group, own_pods, [document(one) for one in wanted.egress_to])]
    return (
        _policy(group, "peers", rules("from", [own_pods], names.PEER_PORT)),
        _policy(group, "clients", client_rules(group.spec.service, clients, names.CLIENT_PORT)),
        _policy(group, "probes", rules("from", metrics, names.PROBE_PORT)),
        *egress,
    )


def _policy(group: OrderBookGroup, listener: str, ingress: list[dict[str, Any]]) -> dict[str, Any]:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": owned(group, names.network_policy(group.name, listener)),
        "spec": {
            "podSelector": {"matchLabels": names.selector(group.name)},
            "policyTypes": ["Ingress"],
            **({"ingress": ingress} if ingress else {}),
        },
    }


def _egress(group: OrderBookGroup, own_pods: dict[str, Any], others: list[dict[str, Any]]) -> dict[str, Any]:
    history = [addon_pods(group, names.HISTORY)] if group.spec.history is not None else []
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": owned(group, names.network_policy(group.name, "egress")),
        "spec": {
            "podSelector": {"matchLabels": names.selector(group.name)},
            "policyTypes": ["Egress"],
            "egress": [
                name_servers(),
                *rules("to", [own_pods], names.PEER_PORT),
                *rules("to", history, names.ADDON_PORTS[names.HISTORY]),
                *([{"to": others}] if others else []),
            ],
        },
    }


def member_pods(group: OrderBookGroup) -> dict[str, Any]:
    return {"podSelector": {"matchLabels": names.selector(group.name)}}


def addon_pods(group: OrderBookGroup, addon: str = "") -> dict[str, Any]:
    return {"podSelector": {"matchLabels": names.addon_selector(group.name, addon)}}


def rules(direction: str, peers: list[dict[str, Any]], port: int) -> list[dict[str, Any]]:
    """Return the rule for a port, or none without peers, since an empty list would allow all."""
    return [{direction: peers, "ports": [{"protocol": "TCP", "port": port}]}] if peers else []


def client_rules(service: Service, peers: list[dict[str, Any]], port: int) -> list[dict[str, Any]]:
    """Return the rule for the port behind a Service. A NodePort hides the clients' addresses, so it admits all."""
    if service.type == "NodePort":
        return [{"ports": [{"protocol": "TCP", "port": port}]}]
    return rules("from", peers, port)


def name_servers() -> dict[str, Any]:
    return {
        "ports": [{"protocol": protocol, "port": port} for port in NAME_SERVER_PORTS for protocol in ("UDP", "TCP")]
    }
