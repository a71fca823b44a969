"""The gateway for programs that use the spot API of Binance: its workload, its keys, and when it admits clients."""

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
from orderbook_operator.api.addon_settings import Gateway
from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.manifests.metadata import document
from orderbook_operator.policy import credentials
from orderbook_operator.policy.observation import Observation, ObservedSecret

_TLS_FILES = names.GATEWAY_CERTIFICATE, names.GATEWAY_KEY


def workload(group: OrderBookGroup, gateway: Gateway) -> Workload:
    """Describe the gateway. It may be public, so it does not get the destinations of ``networkPolicy.egressTo``."""
    own = names.addon_secret(group.name)
    variables = {**connection(group), "GATEWAY_KEYS": f"{SECRETS}/keys/{names.API_KEYS}"}
    # Unless the volume is optional, the kubelet keeps the last keys after the Secret or its entry is deleted.
    keys = {**secret_volume(gateway.keys_secret, names.API_KEYS), "optional": True}
    secrets = {"keys": keys, **trust_volume(group)}
    if group.spec.auth.mode == "tokens":
        secrets["signing"] = secret_volume(own, names.GATEWAY_SIGNING_KEY)
        variables["GATEWAY_SIGNING_KEY"] = f"{SECRETS}/signing/{names.GATEWAY_SIGNING_KEY}"
        variables["GATEWAY_AUDIENCE"] = names.audience(group.name, group.namespace)
    if gateway.tls_secret is not None or group.spec.tls.auto:
        secrets["tls"] = secret_volume(gateway.tls_secret or own, *_TLS_FILES)
        certificate, key = (f"{SECRETS}/tls/{file}" for file in _TLS_FILES)
        variables |= {"GATEWAY_TLS_CERTIFICATE": certificate, "GATEWAY_TLS_KEY": key}
    args = ["gateway", "spot-api", f"--request-weight={gateway.request_weight}", f"--orders={gateway.orders}"]
    args += [f"--proxy={network}" for network in gateway.proxies]
    clients = [document(peer) for peer in gateway.clients_from]
    return Workload(names.GATEWAY, args, variables, secrets, clients, service=gateway.service)


def secret_data(
    observed: Observation, authority: ObservedSecret, random_bytes: credentials.RandomBytes
) -> dict[str, bytes]:
    """Return the certificate and the key that signs tokens, by their keys in the Secret. Raises UnreadableSecret."""
    certificate = credentials.addon_certificate(observed, authority, names.GATEWAY, _TLS_FILES, random_bytes)
    signing_key = credentials.read_authority(authority).signing_keys[0].for_gateway
    return {**certificate, names.GATEWAY_SIGNING_KEY: signing_key.text().encode()}


def held_back(observed: Observation) -> Iterator[ObjectKey]:
    """Yield the objects that must not be applied or deleted until all pods mount the Secrets of the spec.

    One change of the spec can make the gateway public and give it a certificate and other API keys. The change of its
    Deployment may be rejected, or wait for the members. The old pods must not become public in the meantime. The
    gateway can always be closed.
    """
    group, name = observed.resource, names.addon(observed.name, names.GATEWAY)
    if group.spec.gateway is None:
        return
    gateway = workload(group, group.spec.gateway)
    if not _may_have_previous_secrets(observed, gateway):
        return
    if gateway.service.type != "ClusterIP":
        yield ObjectKey("v1", "Service", name)
    policy = ObjectKey("networking.k8s.io/v1", "NetworkPolicy", name)
    live, wanted = observed.objects.get(policy), network_policy(group, gateway)
    if live is not None and (wanted is None or any(peer not in _clients(live) for peer in _clients(wanted))):
        yield policy


def _may_have_previous_secrets(observed: Observation, gateway: Workload) -> bool:
    live = observed.objects.get(observed.deployment_key(names.GATEWAY))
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


def _clients(policy: Manifest) -> list[Manifest]:
    port = {"protocol": "TCP", "port": names.ADDON_PORTS[names.GATEWAY]}
    rules = (rule for rule in policy["spec"].get("ingress", ()) if port in rule.get("ports", ()))
    return [peer for rule in rules for peer in rule.get("from", ())]
