"""The parts of the spec about Services and NetworkPolicies."""

from __future__ import annotations

import ipaddress
from typing import Annotated, Literal

from pydantic import Field

from orderbook_operator.api.model import ATOMIC_LIST, Checked, Model, Rule
from orderbook_operator.api.pod_settings import (
    RESERVED_ANNOTATIONS,
    Annotations,
    LabelSelector,
    reserved,
)


def _is_range(text: str) -> bool:
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return "/" in text


def _lies_within(inner: str, outer: str) -> bool:
    narrow, wide = ipaddress.ip_network(inner, strict=False), ipaddress.ip_network(outer, strict=False)
    return narrow.network_address in wide and narrow.prefixlen > wide.prefixlen


Cidr = Annotated[
    str,
    Field(max_length=49),
    Checked(Rule("isCIDR(self)", "must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32", _is_range)),
]


class IpBlock(Model):
    """A range of IP addresses."""

    cidr: Cidr
    """The range, such as 10.0.0.0/8."""

    except_: Annotated[tuple[Cidr, ...], Field(alias="except", max_length=16, json_schema_extra=ATOMIC_LIST)] = ()
    """Smaller ranges inside it that are excluded."""

    rules = (
        Rule(
            "!has(self.except) || !isCIDR(self.cidr) || self.except.all(e, !isCIDR(e)"
            " || (cidr(self.cidr).containsIP(cidr(e).ip())"
            " && cidr(e).prefixLength() > cidr(self.cidr).prefixLength()))",
            "except may contain only ranges that are smaller than cidr and inside it",
            lambda block: all(_lies_within(inner, block.cidr) for inner in block.except_),
            ".except",
        ),
    )


class NetworkPeer(Model):
    """Pods or IP addresses that may connect."""

    namespace_selector: LabelSelector | None = None
    """Selects pods by the labels of their namespace; {} selects all namespaces. By default the group's namespace."""

    pod_selector: LabelSelector | None = None
    """Selects pods by their labels; {} selects all pods."""

    ip_block: IpBlock | None = None
    """A range of IP addresses, for clients outside the cluster."""

    rules = (
        Rule(
            "has(self.ipBlock) != (has(self.namespaceSelector) || has(self.podSelector))",
            "a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both",
            lambda peer: (
                (peer.ip_block is not None) != (peer.namespace_selector is not None or peer.pod_selector is not None)
            ),
        ),
    )


Peers = Annotated[tuple[NetworkPeer, ...], Field(max_length=16, json_schema_extra=ATOMIC_LIST)]
OWN_NAMESPACE = (NetworkPeer(pod_selector=LabelSelector()),)


class NetworkPolicySettings(Model):
    """Network access to the pods. Connections between members and from the operator are always allowed."""

    enabled: bool = True
    """Whether to create NetworkPolicies for the pods."""

    clients_from: Peers = OWN_NAMESPACE
    """Clients that may connect to the client port. By default the pods of the group's namespace; an empty list allows
    none. A LoadBalancer needs an ipBlock here. A NodePort is open to all clients, and takes no list."""

    metrics_from: Peers = (NetworkPeer(namespace_selector=LabelSelector()),)
    """Clients that may read metrics and probes. By default all pods of the cluster; an empty list allows none."""

    egress_to: Peers | None = None
    """Destinations to which the pods may connect, in addition to each other and the name servers. By default outgoing
    traffic is not restricted. Set it, even to an empty list, if the namespace denies outgoing traffic by default."""


class Service(Model):
    """The Service for clients. It selects the ready nodes."""

    type: Literal["ClusterIP", "NodePort", "LoadBalancer"] = "ClusterIP"
    """Type of the Service. NodePort and LoadBalancer make the group reachable from outside the cluster. A NodePort is
    open to all clients. A LoadBalancer keeps their addresses, and admits those in clientsFrom."""

    node_port: Annotated[int, Field(ge=1, le=65535)] | None = None
    """Port on every cluster node. By default Kubernetes chooses one."""

    annotations: Annotated[Annotations, reserved("annotations", RESERVED_ANNOTATIONS)] = Field(default_factory=dict)
    """Annotations of the Service, for example for the load balancer of a cloud. The chart of the operator must allow
    their keys."""

    rules = (
        Rule(
            "!has(self.nodePort) || self.type != 'ClusterIP'",
            "nodePort requires type NodePort or LoadBalancer",
            lambda service: service.node_port is None or service.type != "ClusterIP",
            ".nodePort",
        ),
    )
