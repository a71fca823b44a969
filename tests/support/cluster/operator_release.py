"""Install the operator from the chart, in a namespace that it shares with its groups.

The namespace enforces the ``restricted`` profile. The CRD is cluster-wide, so it is not part of the release;
``api.apply_definition`` installs it.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace

from kubernetes.aio import client
from kubernetes.aio.client import ApiClient
from prometheus_client.parser import text_string_to_metric_families

from orderbook_operator.api.names import API_GROUP, MOUNTABLE
from support.cluster.api import APPLY, MERGE, SECONDS, Groups, eventually
from support.cluster.commands import run

RELEASE = "orderbook-operator"
METRICS_PORT = 9465
NAMESPACE_PREFIX = "orderbook-test-"
TEST_RUN = "orderbook-test-run"  # labels the pods of a test run, so that only they are drained
ALLOWED = (
    f"allow.podLabels={{{TEST_RUN}}}",
    "allow.env={ROLL}",
    "allow.images={sha256:*}",
)  # used by the tests' groups
RESTRICTED = {
    f"{API_GROUP}/test": "true",
    "pod-security.kubernetes.io/enforce": "restricted",
    "pod-security.kubernetes.io/enforce-version": "latest",
}


@dataclass(frozen=True)
class OperatorRelease:
    """An installed operator.

    ``installed_in`` is the duration of the installation in seconds. The operator manages its own namespace, or all
    namespaces with ``everywhere``.
    """

    api: ApiClient
    namespace: str
    image: str
    installed_in: float = 0.0
    everywhere: bool = False

    @property
    def _core(self) -> client.CoreV1Api:
        return client.CoreV1Api(self.api)

    @property
    def selector(self) -> str:
        return f"app.kubernetes.io/instance={RELEASE},app.kubernetes.io/component=operator"

    async def pods(self) -> list[client.V1Pod]:
        found = await self._core.list_namespaced_pod(
            self.namespace, label_selector=self.selector, _request_timeout=SECONDS
        )
        return [pod for pod in found.items if pod.metadata.deletion_timestamp is None]

    async def node(self) -> str:
        """Return the cluster node of the operator's first pod."""
        return str((await self.pods())[0].spec.node_name)

    async def configure(self, *settings: str) -> None:
        """Install or upgrade the release with these chart values (``name=value``), and wait until it is ready."""
        scope = () if self.everywhere else (f"namespaces[0]={self.namespace}",)
        options = ["crds.install=false", f"podLabels.{TEST_RUN}={self.namespace}", *ALLOWED, *scope, *settings]
        await run(
            "make",
            "install-operator",
            f"IMAGE={self.image}",
            f"OPERATOR_NAMESPACE={self.namespace}",
            f"HELM_OPTIONS={' '.join(f'--set {option}' for option in options)}",
            seconds=400,
        )
        # Helm does not wait until the pods of the previous version are deleted.
        await run("kubectl", "rollout", "status", f"deployment/{RELEASE}", f"--namespace={self.namespace}")

    @asynccontextmanager
    async def stopped(self) -> AsyncIterator[None]:
        """Scale the operator to zero. On exit, restore its replicas and wait until they are ready."""
        apps, name = client.AppsV1Api(self.api), RELEASE
        before = (await apps.read_namespaced_deployment(name, self.namespace, _request_timeout=SECONDS)).spec.replicas

        async def scale(replicas: int) -> None:
            body = {"spec": {"replicas": replicas}}
            await apps.patch_namespaced_deployment_scale(
                name, self.namespace, body, _content_type=MERGE, _request_timeout=SECONDS
            )

        async def is_gone() -> bool:
            found = await self._core.list_namespaced_pod(
                self.namespace, label_selector=self.selector, _request_timeout=SECONDS
            )
            return not found.items

        async def is_back() -> bool:
            found = await apps.read_namespaced_deployment(name, self.namespace, _request_timeout=SECONDS)
            return (found.status.ready_replicas or 0) == before

        await scale(0)
        try:
            await eventually(is_gone, "the operator has stopped")
            yield
        finally:
            await scale(before)
            await eventually(is_back, "the operator is ready again")

    async def metric(self, name: str, **labels: str) -> float:
        """Return the sum of a metric's series with these labels, over all pods of the operator."""
        found = 0.0
        for pod in await self.pods():
            text = await self._core.connect_get_namespaced_pod_proxy_with_path(
                f"{pod.metadata.name}:{METRICS_PORT}", self.namespace, "metrics", _request_timeout=SECONDS
            )
            for family in text_string_to_metric_families(text):
                for sample in family.samples:
                    if sample.name == name and labels.items() <= sample.labels.items():
                        found += sample.value
        return found

    async def apply_secret(self, name: str, values: dict[str, str]) -> None:
        """Create or change a Secret that groups may mount."""
        metadata = {"name": name, "labels": {MOUNTABLE: "true"}}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": values}
        await self._core.patch_namespaced_secret(
            name, self.namespace, secret, field_manager="orderbook-tests", _content_type=APPLY, _request_timeout=SECONDS
        )

    async def remove(self) -> None:
        await run("helm", "uninstall", RELEASE, "--namespace", self.namespace, "--ignore-not-found", "--wait")

    async def remove_groups(self) -> None:
        await Groups(self.api, self.namespace).delete_all()


@asynccontextmanager
async def temporary_namespace(api: ApiClient, profile: str = "restricted") -> AsyncIterator[str]:
    """Yield a temporary namespace that enforces this Pod Security profile."""
    core = client.CoreV1Api(api)
    name = f"{NAMESPACE_PREFIX}{secrets.token_hex(4)}"
    labels = {**RESTRICTED, "pod-security.kubernetes.io/enforce": profile}
    await core.create_namespace({"metadata": {"name": name, "labels": labels}}, _request_timeout=SECONDS)
    try:
        yield name
    finally:
        await run("kubectl", "delete", "namespace", name, "--ignore-not-found", "--wait=false")


@asynccontextmanager
async def installed(
    api: ApiClient, image: str, *settings: str, everywhere: bool = False
) -> AsyncIterator[OperatorRelease]:
    """Install an operator in a temporary namespace, and uninstall it on exit."""
    async with temporary_namespace(api) as namespace:
        began = time.monotonic()
        release = OperatorRelease(api, namespace, image, everywhere=everywhere)
        try:
            await release.configure(*settings)
            yield replace(release, installed_in=time.monotonic() - began)
        finally:
            try:
                await release.remove_groups()
            finally:
                await release.remove()
