"""A rolling update replaces one pod at a time, the leader last. A failing update stops at the first pod.

Volumes are expanded without an update.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from decimal import Decimal
from typing import Any

import pytest
import pytest_asyncio
from kubernetes.aio import client
from kubernetes.aio.client import ApiClient, V1PersistentVolumeClaim

from orderbook_operator.api import names
from orderbook_operator.api.scalars import Quantity
from support.cluster.api import SECONDS, eventually
from support.cluster.cluster_nodes import kill_processes
from support.cluster.events import events
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, STEADY_LEADER, GroupUnderTest, condition, is_up, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.pod_quota import delete_and_wait, no_new_pods
from support.cluster.pods_watched import pods_watched
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]

NO_IMAGE = "localhost/orderbook:there-is-none"
PROGRESS_DEADLINE = "600s"
DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "rolling")
    await made.create(replicas=3, progressDeadline=PROGRESS_DEADLINE, minReady="3s", raft=STEADY_LEADER)
    await made.ready(3)
    yield made
    await made.delete()


async def test_volumes_grow_with_the_spec_and_no_pod_is_touched(group: GroupUnderTest, figures: Figures) -> None:
    if not await _may_grow(group.api):
        pytest.skip("needs volumes that can grow: the cluster's default storage class does not allow it")
    await group.ready(3)
    before = await group.pods()
    async with under_load(group, figures, "volumes grow"):
        await group.change(storage={"size": "2Gi"})

        async def all_are_larger() -> bool:
            claims = (await group.claims()).values()
            return len(claims) == 3 and all(_capacity(claim) >= Quantity("2Gi").number for claim in claims)

        await eventually(all_are_larger, "all volumes have the new size", LONG)
        await group.ready(3)
    after = await group.pods()
    assert {name: _uid_and_restarts(pod) for name, pod in after.items()} == {
        name: _uid_and_restarts(pod) for name, pod in before.items()
    }


async def test_an_update_under_load_replaces_the_leader_last(group: GroupUnderTest, figures: Figures) -> None:
    before = await group.uids()
    async with under_load(group, figures, "update of resources and timings"), pods_watched(group) as watched:
        await group.change(resources={"requests": {"cpu": "60m"}}, raft={"heartbeat": "110ms"})
        await group.ready(3)
    after = await group.pods()
    assert sorted(watched.replaced) == sorted(before), "each pod was replaced once"
    assert len(watched.most_down) == 1, f"down at once: {watched.most_down}"
    for pod in after.values():
        assert pod.spec.containers[0].resources.requests["cpu"] == "60m"
        assert {"name": "ORDERBOOK_RAFT__HEARTBEAT", "value": "0.11"} in _environment(pod)
    await _assert_leader_was_last(group, watched.replaced)


@pytest.mark.long  # a variant of the drain during an update, in test_losing_pods.py
async def test_an_update_that_would_break_the_quorum_waits_and_reports_why(group: GroupUnderTest) -> None:
    before = await group.ready(3)
    follower, other = sorted(set(await group.pods()) - {before["status"]["leader"]})
    async with no_new_pods(group):
        await delete_and_wait(group, follower)
        others = await group.uids()
        template = await _template(group)
        await group.change(resources={"requests": {"cpu": "70m"}})
        waiting = await group.until(
            "reports why the update waits",
            lambda resource: f"{other} is replaced next, when {follower} is ready" in message(resource, "Progressing"),
        )
        assert reason(waiting, "Progressing") == "RollingUpdate"
        assert condition(waiting, "Quorate") == "True"
        assert await _template(group) == template, "a pod that fails now restarts with the old template"
        assert await group.uids() == others
        await group.change(resources=before["spec"]["resources"])
    await group.ready(3)
    assert others.items() <= (await group.uids()).items(), "no other pod was replaced"


async def test_a_bad_image_stops_at_the_first_pod_and_a_good_one_succeeds(
    group: GroupUnderTest, figures: Figures
) -> None:
    await group.ready(3)
    before, template = await group.uids(), await _template(group)
    pods = await group.pods()
    same_image = next(iter(pods.values())).status.container_statuses[0].image_id
    async with under_load(group, figures, "update to a bad image, then a good one"), pods_watched(group) as watched:
        await group.change(image=NO_IMAGE, progressDeadline="10s")
        stopped = await group.until(
            "rolled back the update and has all members up",
            lambda resource: (
                reason(resource, "Degraded") == "UpdateRolledBack" and resource["status"]["ready"] == "3/3"
            ),
        )
        assert "the previous template was restored" in message(stopped, "Degraded")
        assert stopped["status"]["failedTemplate"]
        assert await _template(group) == template, "the previous template is in use"
        assert set(watched.replaced) == {watched.replaced[0]}, "only the first pod was replaced"
        now = await group.uids()
        assert sum(now[name] != uid for name, uid in before.items()) == 1
        # The image id is a second name for the same image, and is available on every cluster.
        await group.change(image=same_image, progressDeadline=PROGRESS_DEADLINE)
        await group.ready(3)
    assert len(watched.most_down) == 1, f"down at once: {watched.most_down}"
    assert {pod.spec.containers[0].image for pod in (await group.pods()).values()} == {same_image}
    assert not (await group.status()).get("failedTemplate")


@pytest.mark.long
async def test_a_version_that_becomes_ready_but_keeps_crashing_is_rolled_back(
    group: GroupUnderTest, privileged: str, figures: Figures
) -> None:
    await group.ready(3)
    before, template = await group.uids(), await _template(group)
    async with under_load(group, figures, "update to a version that crashes"):
        await group.change(resources={"requests": {"cpu": "80m"}}, progressDeadline="30s", minReady="60s")
        while reason(await group.get(), "Degraded") != "UpdateRolledBack":
            now = await group.pods()
            changed = [name for name, uid in before.items() if name in now and now[name].metadata.uid != uid]
            assert len(changed) <= 1, "the update stops at the first pod"
            if any(is_up(now[name]) for name in changed) and await _template(group) != template:
                await kill_processes(group.api, privileged, group.image, now[changed[0]])
            await asyncio.sleep(0.5)
        await group.until("has all members up", lambda resource: resource["status"]["ready"] == "3/3")
    assert await _template(group) == template
    await group.change(resources={"requests": {"cpu": "60m"}}, progressDeadline=PROGRESS_DEADLINE, minReady="3s")
    await group.ready(3)


@pytest.mark.long  # the operator's simulation covers this
async def test_a_group_created_with_a_wrong_image_starts_after_the_correction(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "mistaken")
    try:
        await group.create(replicas=3, image=NO_IMAGE)
        await group.until(
            "reports that no pod starts",
            lambda resource: (
                reason(resource, "Degraded") == "PodNotStarting" and NO_IMAGE in message(resource, "Degraded")
            ),
        )
        await group.change(image=operator.image)
        await group.ready(3)
    finally:
        await group.delete()


async def _may_grow(api: ApiClient) -> bool:
    found = (await client.StorageV1Api(api).list_storage_class(_request_timeout=SECONDS)).items
    return any(
        one.allow_volume_expansion and (one.metadata.annotations or {}).get(DEFAULT_CLASS) == "true" for one in found
    )


def _capacity(claim: V1PersistentVolumeClaim) -> Decimal:
    return Quantity((claim.status.capacity or {}).get("storage", "0")).number


def _uid_and_restarts(pod: client.V1Pod) -> tuple[str, int]:
    return pod.metadata.uid, pod.status.container_statuses[0].restart_count


def _environment(pod: Any) -> list[dict[str, str]]:
    return [{"name": one.name, "value": one.value} for one in pod.spec.containers[0].env]


async def _template(group: GroupUnderTest) -> str:
    found = await group.stateful_set()
    return str(found.spec.template.metadata.annotations[names.TEMPLATE])


async def _assert_leader_was_last(group: GroupUnderTest, replaced: list[str]) -> None:
    """Assert that the last pod transferred its leadership to an updated pod before it was evicted."""
    evicted = {event.message.partition(":")[0]: event for event in await events(group, "PodEvicted")}
    given = await events(group, "LeadershipTransferred")
    to_be_replaced = [event for event in given if f"{replaced[-1]} will be replaced" in event.message]
    assert to_be_replaced, f"{replaced}: {given}"
    successor = to_be_replaced[-1].message.partition(":")[0].removeprefix("to ")
    assert successor in replaced[:-1]
    assert to_be_replaced[-1].last <= evicted[replaced[-1]].last
    assert await group.leader() != replaced[-1]
