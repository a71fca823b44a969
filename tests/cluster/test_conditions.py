"""If members are missing, ``Degraded`` promptly reports the object that causes it and what to do."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from support.cluster.api import SECONDS
from support.cluster.group_under_test import GroupUnderTest, Resource, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.pod_quota import QUOTA, no_new_pods

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


@asynccontextmanager
async def no_small_pods(group: GroupUnderTest) -> AsyncIterator[None]:
    """Reject new pods of groups with a LimitRange. Existing pods keep running."""
    body = {"metadata": {"name": "desk"}, "spec": {"limits": [{"type": "Container", "min": {"memory": "2Gi"}}]}}
    await group.core.create_namespaced_limit_range(group.namespace, body, _request_timeout=SECONDS)
    try:
        yield
    finally:
        await group.core.delete_namespaced_limit_range("desk", group.namespace, _request_timeout=SECONDS)


@pytest.mark.parametrize(
    ("how", "expected"),
    [
        ("quota", f"exceeded quota: {QUOTA}"),
        pytest.param("limits", "minimum memory usage per Container is 2Gi", marks=pytest.mark.long),
    ],
)
async def test_the_status_names_the_policy_that_rejects_pods(
    operator: OperatorRelease, how: str, expected: str
) -> None:
    group = GroupUnderTest(operator, how)
    try:
        async with no_new_pods(group) if how == "quota" else no_small_pods(group):
            await group.create(replicas=1)

            def is_reported(resource: Resource) -> bool:
                reported = message(resource, "Degraded")
                return (
                    reason(resource, "Degraded") == "PodNotCreated" and f"{how}-0" in reported and expected in reported
                )

            await group.until("reports why its pod is rejected", is_reported, seconds=SECONDS)
        await group.ready(1)
    finally:
        await group.delete()


@pytest.mark.long  # another cause of a missing member
async def test_an_unknown_storage_class_is_reported_and_does_not_block_a_recreated_group(
    operator: OperatorRelease,
) -> None:
    group = GroupUnderTest(operator, "pending")
    try:
        await group.create(replicas=1, storage={"storageClass": "fats", "retention": "Retain"})
        reported = await group.until(
            "reports a pending claim", lambda resource: reason(resource, "Degraded") == "ClaimPending", seconds=SECONDS
        )
        assert '"fats" not found' in message(reported, "Degraded")
        await group.delete()
        await group.create(replicas=1)
        await group.ready(1)
    finally:
        await group.delete()
