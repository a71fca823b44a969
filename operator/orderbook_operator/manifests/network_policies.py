"""The NetworkPolicies of a group, one for each port:

    7400 peers     from pods of the group
    8443 clients   from ``networkPolicy.clientsFrom``, the add-ons and the namespace of the operator
    9464 probes    from ``networkPolicy.metricsFrom``

Each add-on has one policy, with the same rule for its probes:

    8480 gateway   from ``gateway.clientsFrom``
    7480 history   from pods of the group

Kubernetes always allows connections from the pod's own cluster node, such as those of the kubelet and of a
port-forward.

Outgoing traffic is limited only with ``networkPolicy.egressTo``, because a policy could otherwise block a sidecar. It
then allows the name servers, the pods of the group, and the listed destinations. The gateway does not get these
destinations.
"""

from __future__ import annotations

from typing import Any

from orderbook_operator import names
from orderbook_operator.addon_settings import Gateway
from orderbook_operator.manifests.metadata import document, owned
from orderbook_operator.resource import OrderBookGroup

NAME_SERVER_PORTS = (53, 5353)  # the second one is for OpenShift
_NAMESPACE_NAME = "kubernetes.io/metadata.name"  # the API server sets this label


def network_policies(group: OrderBookGroup, operator_namespace: str) -> tuple[dict[str, Any], ...]:
    """Return the policies, or none if the spec disables them."""
    wanted = group.spec.network_policy
    if not wanted.enabled:
        return ()
    own_pods: dict[str, Any] = {"podSelector": {"matchLabels": names.selector(group.name)}}
    clients = [document(peer) for peer in wanted.clients_from]
    if group.spec.addons:
        clients.append(_addon_pods(group))
    if operator_namespace:
        clients.append({"namespaceSelector": {"matchLabels": {_NAMESPACE_NAME: operator_namespace}}})
    metrics = [document(peer) for peer in wanted.metrics_from]
    egress = [] if wanted.egress_to is None else [_egress(group, own_pods, [document(one) for one in wanted.egress_to])]
    return (
        _policy(group, "peers", names.PEER_PORT, [own_pods]),
        _policy(group, "clients", names.CLIENT_PORT, clients),
        _policy(group, "probes", names.PROBE_PORT, metrics),
        *egress,
        *(_of_addon(group, addon, own_pods, metrics) for addon in group.spec.addons),
    )


def _policy(group: OrderBookGroup, listener: str, port: int, peers: list[dict[str, Any]]) -> dict[str, Any]:
    rules = _rules("from", peers, port)
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": owned(group, names.network_policy(group.name, listener)),
        "spec": {
            "podSelector": {"matchLabels": names.selector(group.name)},
            "policyTypes": ["Ingress"],
            **({"ingress": rules} if rules else {}),
        },
    }


def _egress(group: OrderBookGroup, own_pods: dict[str, Any], others: list[dict[str, Any]]) -> dict[str, Any]:
    history = [_addon_pods(group, names.HISTORY)] if group.spec.history is not None else []
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": owned(group, names.network_policy(group.name, "egress")),
        "spec": {
            "podSelector": {"matchLabels": names.selector(group.name)},
            "policyTypes": ["Egress"],
            "egress": [
                _name_servers(),
                *_rules("to", [own_pods], names.PEER_PORT),
                *_rules("to", history, names.ADDON_PORTS[names.HISTORY]),
                *([{"to": others}] if others else []),
            ],
        },
    }


def _of_addon(
    group: OrderBookGroup, addon: str, members: dict[str, Any], metrics: list[dict[str, Any]]
) -> dict[str, Any]:
    settings, egress_to = group.spec.addons[addon], group.spec.network_policy.egress_to
    clients = [document(peer) for peer in settings.clients_from] if isinstance(settings, Gateway) else [members]
    ingress = [*_rules("from", clients, names.ADDON_PORTS[addon]), *_rules("from", metrics, names.PROBE_PORT)]
    spec = {**_addon_pods(group, addon), "policyTypes": ["Ingress"], **({"ingress": ingress} if ingress else {})}
    if egress_to is not None:
        others = [{"to": [document(peer) for peer in egress_to]}] if egress_to and addon == names.HISTORY else []
        spec["policyTypes"].append("Egress")
        spec["egress"] = [_name_servers(), *_rules("to", [members], names.CLIENT_PORT), *others]
    metadata = owned(group, names.addon(group.name, addon))
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


def _addon_pods(group: OrderBookGroup, addon: str = "") -> dict[str, Any]:
    return {"podSelector": {"matchLabels": names.addon_selector(group.name, addon)}}


def _rules(direction: str, peers: list[dict[str, Any]], port: int) -> list[dict[str, Any]]:
    """Return the rule for a port, or none without peers, since an empty list would allow all."""
    return [{direction: peers, "ports": [{"protocol": "TCP", "port": port}]}] if peers else []


def _name_servers() -> dict[str, Any]:
    return {
        "ports": [{"protocol": protocol, "port": port} for port in NAME_SERVER_PORTS for protocol in ("UDP", "TCP")]
    }
