"""The gateway admits more clients only when all its pods mount the Secrets of the spec.

One change of the spec can make the gateway public and give it a certificate and other API keys. The change of its
Deployment may be rejected, or wait for the members. The old pods must not become public in the meantime.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from orderbook_operator import manifests, names
from orderbook_operator.observation import Manifest, ObjectKey, Observation


def held_back(observed: Observation, desired: Mapping[ObjectKey, Manifest]) -> Iterator[ObjectKey]:
    """Yield the objects that must not be applied or deleted yet. The gateway can always be closed."""
    gateway, name = observed.resource.spec.gateway, names.addon(observed.name, names.GATEWAY)
    if gateway is None or not _may_have_previous_secrets(observed):
        return
    if gateway.service.type != "ClusterIP":
        yield ObjectKey("v1", "Service", name)
    policy = ObjectKey("networking.k8s.io/v1", "NetworkPolicy", name)
    live, wanted = observed.objects.get(policy), desired.get(policy)
    if live is not None and (wanted is None or any(peer not in _clients(live) for peer in _clients(wanted))):
        yield policy


def _may_have_previous_secrets(observed: Observation) -> bool:
    live = observed.objects.get(observed.deployment_key(names.GATEWAY))
    if live is None:
        return False
    wanted = manifests.deployment(observed.resource, names.GATEWAY, observed.default_image)
    status = live.get("status") or {}
    return (
        not _secrets(wanted) <= _secrets(live)
        or status.get("observedGeneration") != live["metadata"].get("generation")
        or status.get("updatedReplicas") != status.get("replicas")
    )


def _secrets(deployment: Manifest) -> set[tuple[str, str]]:
    volumes = deployment["spec"]["template"]["spec"].get("volumes", ())
    return {(volume["name"], volume["secret"]["secretName"]) for volume in volumes if "secret" in volume}


def _clients(policy: Manifest) -> list[Manifest]:
    port = {"protocol": "TCP", "port": names.ADDON_PORTS[names.GATEWAY]}
    rules = (rule for rule in policy["spec"].get("ingress", ()) if port in rule.get("ports", ()))
    return [peer for rule in rules for peer in rule.get("from", ())]
