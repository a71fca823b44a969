"""The objects that run an add-on, built from its ``Workload``.

The pods have the image, the security settings, ``spec.pod`` and the choice of cluster nodes of the members. Each mounts
only the keys that it needs, because a gateway may be open to the internet.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from orderbook_operator.api import names
from orderbook_operator.api.network_settings import Service
from orderbook_operator.api.objects import Manifest
from orderbook_operator.api.pod_settings import ADDON_MEMORY
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import document, owned
from orderbook_operator.manifests.network_policies import addon_pods, client_rules, member_pods, name_servers, rules
from orderbook_operator.manifests.objects import service, service_port
from orderbook_operator.manifests.pod_template import (
    DATA,
    base_container,
    base_template,
    container_port,
    container_resources,
    own_environment,
)
from raftgroup.lowlevel.network import ALL_ADDRESSES

SECRETS = "/etc/orderbook"
DRAIN_SECONDS = 3  # a terminating pod gets connections until all proxies have removed it


class Workload(NamedTuple):
    """What an add-on needs to run.

    addon           its name in ``Spec.addons``
    args            arguments of the command ``orderbook``
    variables       its environment, without the prefix ORDERBOOK_
    secrets         sources of volumes, by their directory in ``SECRETS``
    clients         peers of a NetworkPolicy that may connect to it
    destinations    peers to which it may connect besides the members, if outgoing traffic is limited
    service         the settings of its Service
    environment     further variables, in the form of the API server
    claim           name of a claim to mount at ``DATA``, or ""
    """

    addon: str
    args: Sequence[str]
    variables: Mapping[str, str]
    secrets: Mapping[str, Manifest]
    clients: list[dict[str, Any]]
    destinations: Sequence[Manifest] = ()
    service: Service = Service()
    environment: Sequence[Manifest] = ()
    claim: str = ""


def deployment(group: OrderBookGroup, workload: Workload, image: str) -> dict[str, Any]:
    """Return the Deployment. ``image`` is used if the spec has none."""
    metadata, template = _metadata(group, workload.addon), _template(group, workload, image)
    strategy: dict[str, Any] = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}}
    if workload.claim:
        strategy = {"type": "Recreate"}  # only one pod can mount the volume
        [container] = template["spec"]["containers"]
        container["workingDir"] = DATA  # SQLite writes temporary files there, since /tmp is read-only
        container["volumeMounts"].append({"name": names.DATA_VOLUME, "mountPath": DATA})
        claim = {"claimName": workload.claim}
        template["spec"]["volumes"].append({"name": names.DATA_VOLUME, "persistentVolumeClaim": claim})
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {**metadata, "labels": {**group.spec.pod.labels, **metadata["labels"]}},
        "spec": {
            "replicas": group.spec.addons[workload.addon].replicas,
            "selector": {"matchLabels": names.addon_selector(group.name, workload.addon)},
            "strategy": strategy,
            "progressDeadlineSeconds": int(group.spec.progress_deadline.seconds),
            "template": template,
        },
    }


def network_policy(group: OrderBookGroup, workload: Workload) -> dict[str, Any] | None:
    """Return the NetworkPolicy, or None if the spec disables them. It admits the same peers to the probes as a node."""
    addon, wanted = workload.addon, group.spec.network_policy
    if not wanted.enabled:
        return None
    metrics = [document(peer) for peer in wanted.metrics_from]
    clients = client_rules(workload.service, workload.clients, names.ADDON_PORTS[addon])
    ingress = [*clients, *rules("from", metrics, names.PROBE_PORT)]
    spec = {**addon_pods(group, addon), "policyTypes": ["Ingress"], **({"ingress": ingress} if ingress else {})}
    if wanted.egress_to is not None:
        others = [{"to": list(workload.destinations)}] if workload.destinations else []
        spec["policyTypes"].append("Egress")
        spec["egress"] = [name_servers(), *rules("to", [member_pods(group)], names.CLIENT_PORT), *others]
    metadata = owned(group, names.addon(group.name, addon))
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


def service_and_budget(group: OrderBookGroup, workload: Workload) -> Iterator[dict[str, Any]]:
    """Yield the Service, and with several pods a disruption budget."""
    addon = workload.addon
    metadata, selector = _metadata(group, addon), names.addon_selector(group.name, addon)
    yield service(metadata, selector, service_port(addon, names.ADDON_PORTS[addon]), workload.service)
    if group.spec.addons[addon].replicas > 1:
        budget = {
            "maxUnavailable": 1,
            "unhealthyPodEvictionPolicy": "AlwaysAllow",
            "selector": {"matchLabels": selector},
        }
        yield {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": budget}


def metrics_service(group: OrderBookGroup) -> dict[str, Any]:
    """Return the Service through which Prometheus finds the pods. That of a gateway may be public."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": _metadata(group, names.ADDONS),
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": True,
            "selector": names.addon_selector(group.name),
            "ports": [{**service_port("probes", names.PROBE_PORT), "name": names.ADDONS}],
        },
    }


def connection(group: OrderBookGroup) -> dict[str, str]:
    """Return the variables with which an add-on connects to the nodes."""
    host = names.service_host(names.client_service(group.name), group.namespace)
    if not group.spec.tls.auto:
        return {"NODES": f"http://{host}:{names.CLIENT_PORT}"}
    name = (
        {"SERVER_NAME": group.spec.auth.host_names[0]} if group.spec.tls.secret and group.spec.auth.host_names else {}
    )
    return {"NODES": f"https://{host}:{names.CLIENT_PORT}", "CA": f"{SECRETS}/trust/{names.TRUST}", **name}


def trust_volume(group: OrderBookGroup) -> dict[str, dict[str, Any]]:
    """Return the volume with the CA of the certificate that the nodes present to clients."""
    tls = group.spec.tls
    return {"trust": secret_volume(tls.secret or names.credentials_secret(group.name), names.TRUST)} if tls.auto else {}


def secret_volume(name: str, *keys: str) -> dict[str, Any]:
    """Return the source of a volume with these keys of a Secret, by default all."""
    items = {"items": [{"key": key, "path": key} for key in keys]} if keys else {}
    return {"secretName": name, "defaultMode": 0o440, **items}


def _metadata(group: OrderBookGroup, addon: str) -> dict[str, Any]:
    metadata = owned(group, names.addon(group.name, addon))
    return {**metadata, "labels": {**metadata["labels"], names.COMPONENT: addon}}


def _template(group: OrderBookGroup, workload: Workload, image: str) -> dict[str, Any]:
    addon = workload.addon
    selector, port = names.addon_selector(group.name, addon), names.ADDON_PORTS[addon]
    variables = ({"name": f"ORDERBOOK_{name}", "value": value} for name, value in workload.variables.items())
    container = {
        **base_container(group, image, startup="/livez"),
        "name": addon,
        "args": [*workload.args, f"--host={ALL_ADDRESSES}", f"--port={port}", f"--probe-port={names.PROBE_PORT}"],
        "env": [*variables, *own_environment(group), *workload.environment],
        "ports": [container_port(addon, port), container_port("probes", names.PROBE_PORT)],
        "resources": container_resources(group.spec.addons[addon].resources, ADDON_MEMORY),
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", str(DRAIN_SECONDS)]}}},
        "volumeMounts": [
            {"name": name, "mountPath": f"{SECRETS}/{name}", "readOnly": True} for name in workload.secrets
        ],
    }
    template = base_template(group, selector, selector)
    template["spec"]["containers"] = [container]
    template["spec"]["volumes"] = [{"name": name, "secret": source} for name, source in workload.secrets.items()]
    affinity = group.spec.scheduling.affinity  # its rules about other pods are meant for the members
    if affinity is not None and affinity.node_affinity is not None:
        template["spec"]["affinity"] = {"nodeAffinity": document(affinity.node_affinity)}
    return template
