"""The gateways for the spot API of Binance and for FIX: their workloads, their keys, and when they admit clients."""

from __future__ import annotations

from collections.abc import Iterator

from orderbook_operator.addons.workload import (
    SECRETS,
    Workload,
    connection,
    deployment,
    network_policy,
    secret_volume,
    trust_volume,
)
from orderbook_operator.api import names
from orderbook_operator.api.addon_settings import FixGateway, Gateway, SpotGateway
from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import document
from orderbook_operator.policy import credentials
from orderbook_operator.policy.observation import Observation, ObservedSecret

_ALL_CLIENTS: Manifest = {}  # stands for the peers of a rule that lists none


def workload(group: OrderBookGroup, addon: str) -> Workload:
    """Describe a gateway. It may be public, so it does not get the destinations of ``networkPolicy.egressTo``."""
    gateway, own = group.spec.gateways[addon], names.addon_secret(group.name)
    variables = {**connection(group), "GATEWAY_KEYS": f"{SECRETS}/keys/{names.API_KEYS}", "GATEWAY_AWAIT_KEYS": "true"}
    # Unless the volume is optional, the kubelet keeps the last keys after the Secret or its entry is deleted.
    keys = {**secret_volume(gateway.keys_secret, names.API_KEYS), "optional": True}
    secrets = {"keys": keys, **trust_volume(group)}
    if group.spec.auth.mode == "tokens":
        secrets["signing"] = secret_volume(own, names.GATEWAY_SIGNING_KEY)
        variables["GATEWAY_SIGNING_KEY"] = f"{SECRETS}/signing/{names.GATEWAY_SIGNING_KEY}"
        variables["GATEWAY_AUDIENCE"] = names.audience(group.name, group.namespace)
    if gateway.tls_secret is not None or group.spec.tls.auto:
        files = (names.USER_CERTIFICATE, names.USER_KEY) if gateway.tls_secret else names.addon_tls_files(addon)
        secrets["tls"] = secret_volume(gateway.tls_secret or own, *files)
        certificate, key = (f"{SECRETS}/tls/{file}" for file in files)
        variables |= {"GATEWAY_TLS_CERTIFICATE": certificate, "GATEWAY_TLS_KEY": key}
    clients = [document(peer) for peer in gateway.clients_from]
    return Workload(addon, ["gateway", *_arguments(gateway)], variables, secrets, clients, service=gateway.service)


def _arguments(gateway: Gateway) -> list[str]:
    if isinstance(gateway, FixGateway):
        return ["fix", f"--comp-id={gateway.comp_id}"]
    assert isinstance(gateway, SpotGateway)
    proxies = (f"--proxy={network}" for network in gateway.proxies)
    return ["spot-api", f"--request-weight={gateway.request_weight}", f"--orders={gateway.orders}", *proxies]


def secret_data(
    observed: Observation, addon: str, authority: ObservedSecret, random_bytes: credentials.RandomBytes
) -> dict[str, bytes]:
    """Return the certificate and the key that signs tokens, by their keys in the Secret. Raises UnreadableSecret."""
    certificate = credentials.addon_certificate(observed, authority, addon, random_bytes)
    signing_key = credentials.read_authority(authority).signing_keys[0].for_gateway
    return {**certificate, names.GATEWAY_SIGNING_KEY: signing_key.text().encode()}


def held_back(observed: Observation) -> Iterator[ObjectKey]:
    """Yield the objects that must not be applied or deleted until all pods mount the Secrets of the spec.

    One change of the spec can make a gateway public and give it a certificate and other API keys. The change of its
    Deployment may be rejected, or wait for the members. The old pods must not become public in the meantime. A
    gateway can always be closed.
    """
    for addon in observed.resource.spec.gateways:
        gateway = workload(observed.resource, addon)
        if _may_have_previous_secrets(observed, gateway):
            yield from _opened(observed, gateway)


def _opened(observed: Observation, gateway: Workload) -> Iterator[ObjectKey]:
    """Yield the objects with which the spec may admit more clients to a gateway."""
    name, port = names.addon(observed.name, gateway.addon), names.ADDON_PORTS[gateway.addon]
    if gateway.service.type != "ClusterIP":
        yield ObjectKey("v1", "Service", name)
    policy = ObjectKey("networking.k8s.io/v1", "NetworkPolicy", name)
    live, wanted = observed.objects.get(policy), network_policy(observed.resource, gateway)
    if live is not None and (wanted is None or _admits_more(_clients(wanted, port), _clients(live, port))):
        yield policy


def _may_have_previous_secrets(observed: Observation, gateway: Workload) -> bool:
    live = observed.objects.get(observed.deployment_key(gateway.addon))
    if live is None:
        return False
    wanted = deployment(observed.resource, gateway, observed.default_image)
    status = live.get("status") or {}
    return (
        not _secrets(wanted) <= _secrets(live)
        or status.get("observedGeneration") != live["metadata"].get("generation")
        or status.get("updatedReplicas") != status.get("replicas")
    )


def _secrets(manifest: Manifest) -> set[tuple[str, str]]:
    volumes = manifest["spec"]["template"]["spec"].get("volumes", ())
    return {(volume["name"], volume["secret"]["secretName"]) for volume in volumes if "secret" in volume}


def _clients(policy: Manifest, number: int) -> list[Manifest]:
    port = {"protocol": "TCP", "port": number}
    rules = (rule for rule in policy["spec"].get("ingress", ()) if port in rule.get("ports", ()))
    return [peer for rule in rules for peer in rule.get("from") or [_ALL_CLIENTS]]


def _admits_more(wanted: list[Manifest], live: list[Manifest]) -> bool:
    return _ALL_CLIENTS not in live and any(peer not in live for peer in wanted)
