"""Deleting one watched namespace does not affect groups in the others."""

from __future__ import annotations

import pytest
from kubernetes.aio import client
from kubernetes.aio.client import ApiClient, ApiException

from orderbook_operator.api import names
from support.cluster.api import SECONDS, eventually
from support.cluster.commands import attempt, run
from support.cluster.evidence import evidence
from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import METRICS_PORT, OperatorRelease, installed, temporary_namespace

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


@pytest.mark.long  # tests/quick/operator covers broken watches
async def test_other_namespaces_are_still_watched_after_one_is_deleted(session_api: ApiClient, image: str) -> None:
    async with (
        temporary_namespace(session_api) as lost,
        installed(session_api, image, f"namespaces[1]={lost}") as operator,
    ):
        try:
            await _lose(operator, lost)
        except Exception as error:
            error.add_note(evidence(operator.namespace))
            raise


async def _lose(operator: OperatorRelease, lost: str) -> None:
    steady, fresh = GroupUnderTest(operator, "steady"), GroupUnderTest(operator, "fresh")
    await steady.create(replicas=1)
    await steady.ready(1)
    await run("kubectl", "delete", "namespace", lost)
    pod = await _restarted(operator)

    async def names_lost_namespace() -> bool:
        why = await _why_not_ready(operator, pod)
        return f"watch of the namespace {lost}: " in why and f"the namespace {operator.namespace}: " not in why

    await eventually(names_lost_namespace, "the operator isn't ready, and names the namespace that was lost")
    await fresh.create(replicas=1)
    await fresh.ready(1)
    service = names.peer_service(steady.name)
    await steady.kubectl("delete", "service", service)

    async def is_back() -> bool:
        return (await attempt("kubectl", "get", "service", service, f"--namespace={steady.namespace}")).code == 0

    await eventually(is_back, "a deleted Service is recreated promptly")
    await run("kubectl", "create", "namespace", lost)
    await operator.configure(f"namespaces[1]={lost}")  # recreates the Role and waits until the operator is ready
    assert [one.metadata.name for one in await operator.pods()] == [pod], "the operator recovers in the same pod"


async def _restarted(operator: OperatorRelease) -> str:
    """Delete the operator's pod, wait for its replacement, and return the new name."""
    [old] = await operator.pods()
    core = client.CoreV1Api(operator.api)
    await core.delete_namespaced_pod(old.metadata.name, operator.namespace, _request_timeout=SECONDS)
    found: list[str] = []

    async def runs() -> bool:
        pods = [pod for pod in await operator.pods() if pod.metadata.uid != old.metadata.uid]
        found[:] = [pod.metadata.name for pod in pods if (pod.status.container_statuses or [None])[0] is not None]
        return len(found) == 1

    await eventually(runs, "the operator has a new pod")
    return found[0]


async def _why_not_ready(operator: OperatorRelease, pod: str) -> str:
    """Return the error of the readiness probe, or "" if the probe succeeds."""
    core = client.CoreV1Api(operator.api)
    try:
        await core.connect_get_namespaced_pod_proxy_with_path(
            f"{pod}:{METRICS_PORT}", operator.namespace, "readyz", _request_timeout=SECONDS
        )
    except ApiException as error:
        return str(error.body)
    return ""
