"""Groups are unaffected when the operator crashes, stops, stalls or runs with two replicas."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from kubernetes.aio import client
from kubernetes.aio.client import ApiClient

from support.cluster.api import SECONDS, eventually
from support.cluster.client_pod import lines
from support.cluster.cluster_nodes import kill_processes
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, message
from support.cluster.operator_release import RELEASE, OperatorRelease, installed
from support.cluster.pods_watched import pods_watched
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]
module_loop = {"scope": "module", "loop_scope": "session"}


@pytest_asyncio.fixture(**module_loop)
async def own_operator(session_api: ApiClient, image: str) -> AsyncIterator[OperatorRelease]:
    """Install a separate operator that these tests may stop and reconfigure."""
    async with installed(session_api, image) as release:
        yield release


@pytest_asyncio.fixture(**module_loop)
async def group(own_operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(own_operator, "untended")
    await made.create(replicas=3)
    await made.ready(3)
    yield made
    await made.delete()


@pytest.mark.long  # a variant of the stalled operator
async def test_a_group_keeps_working_without_the_operator(
    own_operator: OperatorRelease, group: GroupUnderTest, figures: Figures
) -> None:
    await group.ready(3)
    leader = await group.leader()
    uid = (await group.uids())[leader]
    async with under_load(group, figures, "the operator is stopped, the leader's pod is deleted") as soak:
        async with own_operator.stopped():
            await group.delete_pod(leader)
            await soak.wait_for_progress()
            await group.replaced(leader, uid)
            await soak.wait_for_progress()
        await group.ready(3)


@pytest.mark.long  # the operator's simulation kills it after every action
async def test_an_update_continues_after_the_operator_is_killed(
    own_operator: OperatorRelease, group: GroupUnderTest, privileged: str
) -> None:
    await own_operator.configure()
    await group.ready(3)
    before = await group.uids()
    async with pods_watched(group) as watched:
        await group.change(resources={"requests": {"cpu": "60m"}}, minReady="1h")
        await group.until("waits after the first pod", lambda found: "ready for 1h" in message(found, "Progressing"))
        [pod] = await own_operator.pods()
        await kill_processes(own_operator.api, privileged, own_operator.image, pod)
        await group.change(minReady="0s")
        await group.ready(3)
    assert sorted(watched.replaced) == sorted(before), "each pod was replaced once"
    assert len(watched.most_down) == 1, f"down at once: {watched.most_down}"


async def test_only_one_of_two_operators_acts_even_after_a_stall(
    own_operator: OperatorRelease, group: GroupUnderTest, privileged: str
) -> None:
    """The active replica is suspended during a rolling update, and resumed after the other one has taken over."""
    await group.ready(3)
    await own_operator.configure("replicas=2")
    first = await _leading(own_operator)
    await group.change(resources={"requests": {"cpu": "70m"}}, minReady="1h")
    # An action that is in flight at the suspension would be logged after the takeover.
    await group.until("waits after the first pod", lambda found: "ready for 1h" in message(found, "Progressing"))
    pods = {pod.metadata.name: pod for pod in await own_operator.pods()}
    assert len(pods) == 2
    await kill_processes(own_operator.api, privileged, own_operator.image, pods[first], "SIGSTOP")
    try:
        await group.change(minReady="0s")
        second = await _leading(own_operator, but=first)
        await _has_logged(own_operator, second, "action succeeded")
    finally:
        await kill_processes(own_operator.api, privileged, own_operator.image, pods[first], "SIGCONT")
    await _has_logged(own_operator, first, "lost the lease")
    await group.ready(3)
    logs = {name: lines(await _log(own_operator, name)) for name in (first, second)}
    took_over = next(line["time"] for line in logs[second] if line["message"] == "acquired the lease")
    late = [line for line in logs[first] if line["message"] == "action succeeded" and line["time"] >= took_over]
    assert not late, "the suspended replica acted after the takeover"
    assert [line for line in logs[first] if line["message"] == "action succeeded"]
    assert await _leading(own_operator) == second


@pytest.mark.long  # a measurement; test_consent.py also has many groups at once
@pytest.mark.parametrize("count", [8, 50])
async def test_many_groups_converge_and_their_idle_cost_is_measured(
    own_operator: OperatorRelease, figures: Figures, count: int
) -> None:
    await own_operator.configure()
    many = [GroupUnderTest(own_operator, f"small-{number}") for number in range(count)]
    clock = asyncio.get_running_loop().time
    began = clock()
    small = {"requests": {"cpu": "10m", "memory": "64Mi"}}
    try:
        await asyncio.gather(*(one.create(replicas=1, resources=small, storage={"size": "1Gi"}) for one in many))
        for one in many:
            await one.ready(1)
        figures.note(f"{count} groups of one: apply to all converged (s)", clock() - began)
        await _wait_for_idle_reconciliations(own_operator, count)
        before, since = await _cost(own_operator), clock()
        await _wait_for_idle_reconciliations(own_operator, 2 * count)
        after, seconds = await _cost(own_operator), clock() - since
        figures.note(f"{count} idle groups: CPU (millicores)", 1000 * (after["cpu"] - before["cpu"]) / seconds)
        requests = (after["requests"] - before["requests"]) / seconds
        figures.note(f"{count} idle groups: requests to the API server (1/s)", requests)
        figures.note(f"{count} idle groups: memory (MiB)", after["memory"] / 2**20)
    finally:
        await asyncio.gather(*(one.delete() for one in many))


async def _leading(operator: OperatorRelease, but: str = "") -> str:
    """Wait until a pod other than ``but`` holds the lease, and return its name."""
    coordination = client.CoordinationV1Api(operator.api)
    holder = ""

    async def is_held() -> bool:
        nonlocal holder
        lease = await coordination.read_namespaced_lease(RELEASE, operator.namespace, _request_timeout=SECONDS)
        holder = (lease.spec.holder_identity or "").rpartition("-")[0]
        return holder in {pod.metadata.name for pod in await operator.pods()} - {but}

    await eventually(is_held, "an operator holds the lease", LONG, 0.2)
    return holder


async def _has_logged(operator: OperatorRelease, pod: str, beginning: str) -> None:
    async def holds() -> bool:
        return any(line["message"].startswith(beginning) for line in lines(await _log(operator, pod)))

    await eventually(holds, f"{pod} logs: {beginning}", LONG, 0.2)


async def _log(operator: OperatorRelease, pod: str) -> str:
    core = client.CoreV1Api(operator.api)
    return str(await core.read_namespaced_pod_log(pod, operator.namespace, _request_timeout=SECONDS))


async def _wait_for_idle_reconciliations(operator: OperatorRelease, times: int) -> None:
    """Wait for ``times`` more reconciliations with the result ``converged``."""
    before = (await _cost(operator))["converged"]

    async def holds() -> bool:
        return (await _cost(operator))["converged"] >= before + times

    await eventually(holds, f"{times} reconciliations had nothing to do", LONG, 1.0)


async def _cost(operator: OperatorRelease) -> dict[str, float]:
    metrics = {
        "converged": ("orderbook_operator_reconcile_seconds_count", {"result": "converged"}),
        "requests": ("orderbook_operator_api_requests_total", {}),
        "cpu": ("process_cpu_seconds_total", {}),
        "memory": ("process_resident_memory_bytes", {}),
    }
    return {name: await operator.metric(metric, **labels) for name, (metric, labels) in metrics.items()}
