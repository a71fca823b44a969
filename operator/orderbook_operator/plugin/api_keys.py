"""``kubectl orderbook api-keys``: the commands of ``orderbook api-keys`` for the Secret of a group's gateways."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable
from typing import Any

from orderbook.cli.framework.connection import EXIT_UNAVAILABLE
from orderbook.cli.framework.program import Subcommands
from orderbook.cli.venue import api_keys as commands
from orderbook_operator.api import names
from orderbook_operator.controller.cluster import POD, SECRET, ClusterError, Conflict, Json
from orderbook_operator.plugin.client_commands import with_group
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes, open_kubernetes, reason_of
from orderbook_operator.plugin.options import Context, Location, Namespace

ATTEMPTS = 20  # each conflict means that another command has succeeded
KEYS_VERSION = f"{names.API_GROUP}/api-keys-version"
_KUBELET = "up to about 90 s"  # its syncFrequency of a minute, with jitter


class KeySecret:
    """A ``KeyStore`` in the gateways' ``keysSecret``. Its methods raise CommandError and ClusterError."""

    def __init__(self, location: Location, group: str) -> None:
        self._location = location
        self._group = group
        self._name = ""
        self._gateways: list[str] = []

    def __str__(self) -> str:
        return f"the Secret {self._name}"

    def read(self) -> bytes:
        async def job() -> bytes:
            async with open_kubernetes(self._location) as kubernetes:
                secret = await self._get(kubernetes)
            if names.API_KEYS not in secret["data"]:
                raise CommandError(f"{self} is missing or has no {names.API_KEYS}; api-keys add creates it")
            return base64.b64decode(secret["data"][names.API_KEYS])

        return asyncio.run(job())

    def update(self, change: Callable[[bytes], bytes]) -> str:
        async def job() -> str:
            async with open_kubernetes(self._location) as kubernetes:
                for _ in range(ATTEMPTS):
                    secret = self._changed(await self._get(kubernetes), change)
                    cluster, exists = kubernetes.cluster, "resourceVersion" in secret["metadata"]
                    try:
                        written = await (cluster.replace if exists else cluster.create)(secret, kubernetes.namespace)
                    except Conflict:
                        continue
                    return await self._deliver(kubernetes, written["metadata"]["resourceVersion"])
            raise CommandError(f"other programs keep changing {self}; try again", EXIT_UNAVAILABLE)

        return asyncio.run(job())

    async def _get(self, kubernetes: Kubernetes) -> Json:
        """Return the Secret, or the manifest of an empty one."""
        gateways = (await kubernetes.group(self._group)).spec.gateways
        if not gateways:
            raise CommandError(f"{self._group} has no gateway; set spec.gateway or spec.fix first")
        self._gateways = list(gateways)
        [self._name] = {gateway.keys_secret for gateway in gateways.values()}  # a rule of the spec
        found = await kubernetes.cluster.get(SECRET, kubernetes.namespace, self._name)
        return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": self._name}, "data": {}, **(found or {})}

    def _changed(self, secret: Json, change: Callable[[bytes], bytes]) -> Json:
        data, labels = secret["data"], secret["metadata"].setdefault("labels", {})
        if data.keys() <= {names.API_KEYS}:  # the label would let everyone who can edit a group mount other data
            labels[names.MOUNTABLE] = "true"
        elif names.API_KEYS not in data and labels.get(names.MOUNTABLE) != "true":
            raise CommandError(f"{self} has other data and no API keys; name another one in keysSecret")
        data[names.API_KEYS] = base64.b64encode(change(base64.b64decode(data.get(names.API_KEYS, "")))).decode()
        return secret

    async def _deliver(self, kubernetes: Kubernetes, version: str) -> str:
        """Annotate the gateways' pods, because the kubelet refreshes the volumes of a pod when the pod changes."""
        cluster, namespace = kubernetes.cluster, kubernetes.namespace
        patch = {"metadata": {"annotations": {KEYS_VERSION: version}}}
        try:
            selectors = (names.addon_selector(self._group, addon) for addon in self._gateways)
            pods = [pod for selector in selectors for pod in await cluster.select(POD, namespace, selector)]
            for pod in pods:
                await cluster.patch(POD, namespace, pod["metadata"]["name"], patch)
        except ClusterError as error:
            return f"the kubelet takes {_KUBELET} to deliver it, as the pods were not notified: {reason_of(error)}"
        if not pods:
            return "the gateway has no pods yet; wait for the condition GatewayReady or FixReady"
        for pod in pods:
            if all(volume.get("secret", {}).get("secretName") != self._name for volume in pod["spec"]["volumes"]):
                return f"the pod {pod['metadata']['name']} does NOT get this change: it still mounts another Secret"
        return f"the kubelet usually delivers it to the gateway within seconds, but can take {_KUBELET}"


def _for_group(command: Callable[..., None], example: str) -> Callable[..., None]:
    def called(group: str, namespace: str | None, context: str | None, **values: Any) -> None:
        command(keys=KeySecret(Location(namespace, context), group), **values)

    return with_group(called, command, "keys", {"namespace": Namespace, "context": Context}, f"api-keys {example}")


api_keys = Subcommands(
    "Manage the API keys of the gateway's traders.\n\nExample: kubectl orderbook api-keys add eth alice",
    [
        _for_group(commands.add, "add eth alice --label bot --expires 90d --allow 192.0.2.0/24"),
        _for_group(commands.list_, "list eth --trader alice"),
        _for_group(commands.revoke, "revoke eth 3f9c2a7be041"),
        _for_group(commands.check, "check eth"),
    ],
    has_default=False,
)
