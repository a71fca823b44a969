"""If members are missing, ``Degraded`` promptly reports the object that causes it and what to do."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from kubernetes.aio import client

from cluster.api import SECONDS
from cluster.group_under_test import GroupUnderTest, Resource, message, reason
from cluster.operator_release import OperatorRelease

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


@asynccontextmanager
async def forbidden(operator: OperatorRelease, how: str) -> AsyncIterator[None]:
    """Reject new pods of groups with a quota or a LimitRange. Existing pods keep running."""
    core, namespace = client.CoreV1Api(operator.api), operator.namespace
    if how == "quota":
        running = len((await core.list_namespaced_pod(namespace, _request_timeout=SECONDS)).items)
        body: dict[str, Any] = {"metadata": {"name": "desk"}, "spec": {"hard": {"pods": str(running)}}}
        await core.create_namespaced_resource_quota(namespace, body, _request_timeout=SECONDS)
    else:
        limit = {"type": "Container", "min": {"memory": "1Gi"}}
        body = {"metadata": {"name": "desk"}, "spec": {"limits": [limit]}}
        await core.create_namespaced_limit_range(namespace, body, _request_timeout=SECONDS)
    try:
        yield
    finally:
        if how == "quota":
            await core.delete_namespaced_resource_quota("desk", namespace, _request_timeout=SECONDS)
        else:
            await core.delete_namespaced_limit_range("desk", namespace, _request_timeout=SECONDS)


@pytest.mark.parametrize(
    ("how", "expected"), [("quota", "exceeded quota: desk"), ("limits", "minimum memory usage per Container is 1Gi")]
)
async def test_the_status_names_the_policy_that_rejects_pods(
    operator: OperatorRelease, how: str, expected: str
) -> None:
    group = GroupUnderTest(operator, how)
    try:
        async with forbidden(operator, how):
            await group.create(replicas=1)

            def is_reported(resource: Resource) -> bool:
                reported = message(resource, "Degraded")
                return (
                    reason(resource, "Degraded") == "PodNotCreated" and f"{how}-0" in reported and expected in reported
                )

            await group.until("reports why its pod is rejected", is_reported, seconds=60.0)
        await group.ready(1)
    finally:
        await group.delete()


async def test_an_unknown_storage_class_is_reported_and_does_not_block_a_recreated_group(
    operator: OperatorRelease,
) -> None:
    group = GroupUnderTest(operator, "pending")
    try:
        await group.create(replicas=1, storage={"storageClass": "fats", "retention": "Retain"})
        reported = await group.until(
            "reports a pending claim", lambda resource: reason(resource, "Degraded") == "ClaimPending", seconds=60.0
        )
        assert '"fats" not found' in message(reported, "Degraded")
        await group.delete()
        await group.create(replicas=1)
        await group.ready(1)
    finally:
        await group.delete()
