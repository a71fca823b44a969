"""The objects of the gateway and the history, except for their NetworkPolicies.

Their pods have the image, the security settings, ``spec.pod`` and the choice of cluster nodes of the members. Each
mounts only the keys that it needs, because the gateway may be open to the internet.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from orderbook_operator import names
from orderbook_operator.addon_settings import Gateway, History
from orderbook_operator.manifests.metadata import document, owned
from orderbook_operator.manifests.objects import service, service_port
from orderbook_operator.manifests.pod_template import (
    DATA,
    base_container,
    base_template,
    container_port,
    own_environment,
)
from orderbook_operator.manifests.stateful_set import claim_spec
from orderbook_operator.network_settings import Service
from orderbook_operator.resource import OrderBookGroup
from raftgroup.network.listener import ALL_ADDRESSES

SECRETS = "/etc/orderbook"
DRAIN_SECONDS = 3  # a terminating pod gets connections until all proxies have removed it


class _Process(NamedTuple):
    """The container of an add-on. ``secrets`` are sources of volumes, by their directory in ``SECRETS``."""

    args: list[str]
    variables: Mapping[str, str]
    secrets: Mapping[str, dict[str, Any]]


def addon_objects(group: OrderBookGroup) -> Iterator[dict[str, Any]]:
    """Yield the Services and disruption budgets."""
    for addon, settings in group.spec.addons.items():
        metadata, selector = _metadata(group, addon), names.addon_selector(group.name, addon)
        wanted = settings.service if isinstance(settings, Gateway) else Service()
        manifest = service(metadata, selector, service_port(addon, names.ADDON_PORTS[addon]), wanted)
        if wanted.type == "LoadBalancer":  # the rate limits need the addresses of the clients
            manifest["spec"]["externalTrafficPolicy"] = "Local"
        yield manifest
        if settings.replicas > 1:
            budget = {
                "maxUnavailable": 1,
                "unhealthyPodEvictionPolicy": "AlwaysAllow",
                "selector": {"matchLabels": selector},
            }
            yield {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": budget}
    if group.spec.addons:
        yield _metrics_service(group)


def history_claim(group: OrderBookGroup, history: History) -> dict[str, Any]:
    """Return the claim for SQLite. Like those of the members it has no owner, so that it can be retained."""
    labels = {**group.spec.pod.labels, **names.labels(group.name), names.COMPONENT: names.HISTORY}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": names.addon(group.name, names.HISTORY), "namespace": group.namespace, "labels": labels},
        "spec": claim_spec(group, history.size),
    }


def deployment(group: OrderBookGroup, addon: str, image: str) -> dict[str, Any]:
    """Return the Deployment of one of ``Spec.addons``. ``image`` is used if the spec has none."""
    settings, metadata = group.spec.addons[addon], _metadata(group, addon)
    process = _gateway(group, settings) if isinstance(settings, Gateway) else _history(group)
    template = _template(group, addon, image, process)
    [container] = template["spec"]["containers"]
    strategy: dict[str, Any] = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}}
    if isinstance(settings, History) and settings.database_secret is not None:
        url = {"secretKeyRef": {"name": settings.database_secret, "key": names.DATABASE_URL}}
        container["env"].append({"name": "ORDERBOOK_DATABASE", "valueFrom": url})
    elif isinstance(settings, History):
        strategy = {"type": "Recreate"}  # only one pod can mount the volume
        container["env"].append({"name": "ORDERBOOK_DATABASE", "value": f"{DATA}/history.sqlite"})
        container["workingDir"] = DATA  # SQLite writes temporary files there, since /tmp is read-only
        container["volumeMounts"].append({"name": names.DATA_VOLUME, "mountPath": DATA})
        claim = {"claimName": metadata["name"]}
        template["spec"]["volumes"].append({"name": names.DATA_VOLUME, "persistentVolumeClaim": claim})
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {**metadata, "labels": {**group.spec.pod.labels, **metadata["labels"]}},
        "spec": {
            "replicas": settings.replicas,
            "selector": {"matchLabels": names.addon_selector(group.name, addon)},
            "strategy": strategy,
            "progressDeadlineSeconds": int(group.spec.progress_deadline.seconds),
            "template": template,
        },
    }


def _metadata(group: OrderBookGroup, addon: str) -> dict[str, Any]:
    metadata = owned(group, names.addon(group.name, addon))
    return {**metadata, "labels": {**metadata["labels"], names.COMPONENT: addon}}


def _metrics_service(group: OrderBookGroup) -> dict[str, Any]:
    """Return the Service through which Prometheus finds the pods. That of the gateway may be public."""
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


def _template(group: OrderBookGroup, addon: str, image: str, process: _Process) -> dict[str, Any]:
    selector, port = names.addon_selector(group.name, addon), names.ADDON_PORTS[addon]
    variables = ({"name": f"ORDERBOOK_{name}", "value": value} for name, value in process.variables.items())
    container = {
        **base_container(group, image, startup="/livez"),
        "name": addon,
        "args": [*process.args, f"--host={ALL_ADDRESSES}", f"--port={port}", f"--probe-port={names.PROBE_PORT}"],
        "env": [*variables, *own_environment(group)],
        "ports": [container_port(addon, port), container_port("probes", names.PROBE_PORT)],
        "resources": document(group.spec.addons[addon].resources),
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", str(DRAIN_SECONDS)]}}},
        "volumeMounts": [
            {"name": name, "mountPath": f"{SECRETS}/{name}", "readOnly": True} for name in process.secrets
        ],
    }
    template = base_template(group, selector, selector)
    template["spec"]["containers"] = [container]
    template["spec"]["volumes"] = [{"name": name, "secret": source} for name, source in process.secrets.items()]
    affinity = group.spec.scheduling.affinity  # its rules about other pods are meant for the members
    if affinity is not None and affinity.node_affinity is not None:
        template["spec"]["affinity"] = {"nodeAffinity": document(affinity.node_affinity)}
    return template


def _gateway(group: OrderBookGroup, gateway: Gateway) -> _Process:
    own, tls = names.addon_secret(group.name), (names.GATEWAY_CERTIFICATE, names.GATEWAY_KEY)
    variables = {**_connection(group), "GATEWAY_KEYS": f"{SECRETS}/keys/{names.API_KEYS}"}
    secrets = {"keys": _secret(gateway.keys_secret, names.API_KEYS), **_trust(group)}
    if group.spec.auth.mode == "tokens":
        secrets["signing"] = _secret(own, names.GATEWAY_SIGNING_KEY)
        variables["GATEWAY_SIGNING_KEY"] = f"{SECRETS}/signing/{names.GATEWAY_SIGNING_KEY}"
        variables["GATEWAY_AUDIENCE"] = names.audience(group.name, group.namespace)
    if gateway.tls_secret is not None or group.spec.tls.auto:
        secrets["tls"] = _secret(gateway.tls_secret or own, *tls)
        variables["GATEWAY_TLS_CERT"], variables["GATEWAY_TLS_KEY"] = (f"{SECRETS}/tls/{file}" for file in tls)
    limits = (f"--request-weight={gateway.request_weight}", f"--orders={gateway.orders}")
    return _Process(["gateway", "spot-api", *limits], variables, secrets)


def _history(group: OrderBookGroup) -> _Process:
    variables = {**_connection(group), "KEY_FILE": f"{SECRETS}/identity/{names.IDENTITY_KEY}"}
    secrets = {"identity": _secret(names.identity_secret(group.name), names.IDENTITY_KEY), **_trust(group)}
    if group.spec.auth.mode == "tokens":
        secrets["token"] = _secret(names.addon_secret(group.name), names.HISTORY_TOKEN)
        variables["TOKEN_FILE"] = f"{SECRETS}/token/{names.HISTORY_TOKEN}"
    if group.spec.tls.auto:
        files = {"TLS__CERTIFICATE": names.PEER_CERTIFICATE, "TLS__KEY": names.PEER_KEY, "TLS__CA": names.TRUST}
        secrets["tls"] = _secret(names.credentials_secret(group.name), *files.values())
        variables |= {name: f"{SECRETS}/tls/{file}" for name, file in files.items()}
    if (archive := group.spec.archive) is not None:
        secrets["archive"] = {**_secret(archive.secret), "optional": True}
        variables |= {"ARCHIVE__URL": archive.url, "ARCHIVE__CREDENTIALS": f"{SECRETS}/archive"}
    return _Process(["history"], variables, secrets)


def _connection(group: OrderBookGroup) -> dict[str, str]:
    host = names.service_host(names.client_service(group.name), group.namespace)
    if not group.spec.tls.auto:
        return {"NODES": f"http://{host}:{names.CLIENT_PORT}"}
    name = (
        {"SERVER_NAME": group.spec.auth.host_names[0]} if group.spec.tls.secret and group.spec.auth.host_names else {}
    )
    return {"NODES": f"https://{host}:{names.CLIENT_PORT}", "CA": f"{SECRETS}/trust/{names.TRUST}", **name}


def _trust(group: OrderBookGroup) -> dict[str, dict[str, Any]]:
    """Return the volume with the CA of the certificate that the nodes present to clients."""
    tls = group.spec.tls
    return {"trust": _secret(tls.secret or names.credentials_secret(group.name), names.TRUST)} if tls.auto else {}


def _secret(name: str, *keys: str) -> dict[str, Any]:
    """Return the source of a volume with these keys of a Secret, by default all."""
    items = {"items": [{"key": key, "path": key} for key in keys]} if keys else {}
    return {"secretName": name, "defaultMode": 0o440, **items}
