"""The operator reverts external changes to a group's objects, and does not touch objects of other owners."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from kubernetes.aio import client

from orderbook_operator.api import names
from support.cluster.api import MERGE, SECONDS, eventually
from support.cluster.cluster_nodes import local_cluster
from support.cluster.group_under_test import LONG, GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.webhook import cpu_overridden

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]
OTHER = "somebody-else"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "drifting")
    await made.create(replicas=3)
    await made.ready(3)
    yield made
    await made.delete()


async def test_a_variable_added_by_another_manager_is_removed_without_replacing_pods(group: GroupUnderTest) -> None:
    before = await group.uids()
    added = {"name": "ADDED", "value": "1"}
    containers = [{"name": names.CONTAINER, "env": [added]}]
    await group.apps.patch_namespaced_stateful_set(
        names.stateful_set(group.name),
        group.namespace,
        {"spec": {"template": {"spec": {"containers": containers}}}},
        field_manager=OTHER,
        _content_type="application/strategic-merge-patch+json",
        _request_timeout=SECONDS,
    )

    async def is_restored() -> bool:
        container = (await group.stateful_set()).spec.template.spec.containers[0]
        return "ADDED" not in [variable.name for variable in container.env]

    await eventually(is_restored, "the variable is gone", LONG)
    await group.ready(3)
    assert await group.uids() == before
    managers = {
        entry.manager for entry in (await group.stateful_set()).metadata.managed_fields if not entry.subresource
    }
    assert managers == {names.FIELD_MANAGER}


async def test_changes_to_a_service_are_reverted(group: GroupUnderTest) -> None:
    changed = {
        "metadata": {"labels": {"app.kubernetes.io/managed-by": None}},
        "spec": {"publishNotReadyAddresses": False},
    }
    service = names.peer_service(group.name)
    await group.core.patch_namespaced_service(
        service, group.namespace, changed, field_manager=OTHER, _content_type=MERGE, _request_timeout=SECONDS
    )

    async def is_restored() -> bool:
        found = await group.core.read_namespaced_service(service, group.namespace, _request_timeout=SECONDS)
        labelled = found.metadata.labels.get("app.kubernetes.io/managed-by") == names.FIELD_MANAGER
        return labelled and found.spec.publish_not_ready_addresses is True

    await eventually(is_restored, "the Service is restored", LONG)


@pytest.mark.parametrize(
    ("kind", "of"),
    [
        ("service", names.client_service),
        ("service", names.peer_service),
        ("poddisruptionbudget", names.disruption_budget),
        ("networkpolicy", lambda name: names.network_policy(name, "clients")),
        ("serviceaccount", names.service_account),
    ],
)
async def test_a_deleted_object_is_recreated(group: GroupUnderTest, kind: str, of: Any) -> None:
    name = of(group.name)
    before, pods = await _uid(group, kind, name), await group.uids()
    await group.kubectl("delete", kind, name)

    async def is_back() -> bool:
        return await _uid(group, kind, name) not in ("", before)

    await eventually(is_back, f"{kind} {name} is recreated", LONG)
    assert await group.uids() == pods


@pytest.mark.long  # a variant of the deleted object
async def test_a_member_restarts_after_the_credentials_were_deleted(group: GroupUnderTest) -> None:
    """The operator may not watch Secrets. It detects the deletion when a pod cannot start."""
    await group.ready(3)
    name, uid = next(iter(sorted((await group.uids()).items())))
    before = await group.secret(names.credentials_secret(group.name))
    await group.kubectl("delete", "secret", names.credentials_secret(group.name))
    await group.delete_pod(name)
    await group.replaced(name, uid)
    await group.ready(3)
    after = await group.secret(names.credentials_secret(group.name))
    assert after[names.TRUST] == before[names.TRUST], "the CA certificate is unchanged"


@pytest.mark.long  # a variant of the deleted object
async def test_a_deleted_stateful_set_is_recreated_with_the_same_members_and_claims(group: GroupUnderTest) -> None:
    await group.ready(3)
    members, claims = await _ids(group), set(await group.claims())
    uid = await _uid(group, "statefulset", names.stateful_set(group.name))
    await group.kubectl("delete", "statefulset", names.stateful_set(group.name), "--wait=false")

    async def is_back() -> bool:
        """Check the owner of the pods too, because the old pods outlive their StatefulSet briefly."""
        owner = await _uid(group, "statefulset", names.stateful_set(group.name))
        owners = [pod.metadata.owner_references[0].uid for pod in (await group.pods()).values()]
        return owner not in ("", uid) and owners == [owner] * 3

    await eventually(is_back, "the StatefulSet is recreated", LONG)
    await group.ready(3)
    assert await _ids(group) == members
    assert set(await group.claims()) == claims


@pytest.mark.long  # a variant of the change that replaces no pods
async def test_labelling_the_resource_replaces_no_pods(group: GroupUnderTest, operator: OperatorRelease) -> None:
    await group.ready(3)
    before, revision = await group.uids(), (await group.stateful_set()).status.update_revision
    passes = await operator.metric("orderbook_operator_reconcile_seconds_count")
    await group.kubectl("label", "obg", group.name, "team=fills", "--overwrite")

    async def was_reconciled() -> bool:
        return await operator.metric("orderbook_operator_reconcile_seconds_count") >= passes + 2

    await eventually(was_reconciled, "the operator reconciled twice more", LONG, 0.5)
    await group.ready(3)
    assert await group.uids() == before
    assert (await group.stateful_set()).status.update_revision == revision


async def test_an_object_of_another_owner_is_reported_and_not_changed(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "taken")
    core = client.CoreV1Api(operator.api)
    foreign = names.peer_service(group.name)
    service = {"metadata": {"name": foreign}, "spec": {"ports": [{"port": 80}], "selector": {"app": "other"}}}
    made = await core.create_namespaced_service(group.namespace, service, _request_timeout=SECONDS)
    try:
        await group.create(replicas=1)
        refused = await group.until(
            "reports that a name is taken",
            lambda resource: (
                condition(resource, "Degraded") == "True"
                and f"Service {foreign} does not belong to this group" in message(resource, "Degraded")
            ),
        )
        assert reason(refused, "Degraded") == "NameTaken"
        left = await core.read_namespaced_service(foreign, group.namespace, _request_timeout=SECONDS)
        assert (left.metadata.uid, left.spec.selector) == (made.metadata.uid, {"app": "other"})
        assert not left.metadata.owner_references
        await core.delete_namespaced_service(foreign, group.namespace, _request_timeout=SECONDS)
        await group.ready(1)
    finally:
        await group.delete()


async def _uid(group: GroupUnderTest, kind: str, name: str) -> str:
    """Return the uid of an object, or "" if it does not exist."""
    return await group.kubectl("get", kind, name, "--ignore-not-found", "-o", "jsonpath={.metadata.uid}")


async def _ids(group: GroupUnderTest) -> dict[str, str]:
    return {member["name"]: member["id"] for member in (await group.status())["members"]}


@pytest.mark.long  # a variant of the change by another manager
async def test_a_change_by_a_webhook_is_reported_and_blocks_nothing(operator: OperatorRelease, tmp_path: Path) -> None:
    await local_cluster()  # the API server must reach the webhook in this process
    group = GroupUnderTest(operator, "overruled")
    async with cpu_overridden(group, "123m", tmp_path):
        await group.create(replicas=1)
        found = await group.until("reports the change", lambda seen: reason(seen, "Degraded") == "ChangedOnAdmission")
        assert "resources.requests.cpu" in message(found, "Degraded")
        await group.scale(3)
        await group.until("has grown", lambda found: len(found["status"].get("members", ())) == 3)
        requests = (await group.stateful_set()).spec.template.spec.containers[0].resources.requests
        assert requests["cpu"] == "123m"
    await group.delete()
