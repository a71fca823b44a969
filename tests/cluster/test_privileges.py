"""The operator has only the permissions that it needs."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from kubernetes.aio import client
from kubernetes.aio.client import ApiClient

from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import RELEASE, OperatorRelease, installed
from support.cluster.permissions import Permission, may

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]

ELSEWHERE = "default"
CLUSTER = ""


DENIED = [
    *(Permission(verb, "secrets") for verb in ("list", "watch", "patch", "deletecollection")),
    Permission("create", "pods"),
    Permission("create", "pods/exec"),
    Permission("create", "pods/portforward"),
    Permission("get", "pods/log"),
    Permission("create", "serviceaccounts/token"),
    Permission("deletecollection", "persistentvolumeclaims"),
    Permission("deletecollection", "pods"),
    Permission("create", "orderbookgroups.orderbook.dev"),
    Permission("delete", "orderbookgroups.orderbook.dev"),
    *(Permission(verb, "roles.rbac.authorization.k8s.io") for verb in ("create", "patch", "bind", "escalate")),
    Permission("create", "rolebindings.rbac.authorization.k8s.io"),
    *(Permission(verb, "leases.coordination.k8s.io", "of-somebody-else") for verb in ("get", "update")),
    *(Permission(verb, "configmaps") for verb in ("get", "create")),
    *(Permission(verb, "daemonsets.apps") for verb in ("get", "patch")),
]
DENIED_CLUSTER_WIDE = [
    *(Permission(verb, "nodes") for verb in ("list", "watch", "patch", "delete")),
    *(Permission(verb, "namespaces") for verb in ("get", "list")),
    *(Permission(verb, "persistentvolumes") for verb in ("list", "watch", "patch", "delete")),
    Permission("list", "customresourcedefinitions.apiextensions.k8s.io"),
    Permission("create", "clusterrolebindings.rbac.authorization.k8s.io"),
]
REQUIRED = [
    Permission("watch", "orderbookgroups.orderbook.dev"),
    Permission("patch", "orderbookgroups.orderbook.dev/status"),
    Permission("get", "secrets"),
    Permission("create", "pods/eviction"),
    Permission("delete", "persistentvolumeclaims"),
    Permission("patch", "statefulsets.apps"),
    Permission("patch", "deployments.apps"),
    Permission("update", "leases.coordination.k8s.io", RELEASE),
]


def _test_id(permission: Permission) -> str:
    return " ".join(part for part in permission if part)


@pytest.mark.parametrize("permission", DENIED, ids=_test_id)
async def test_unneeded_permissions_are_denied_in_the_namespace(
    operator: OperatorRelease, permission: Permission
) -> None:
    assert not await may(operator, permission, operator.namespace)


@pytest.mark.parametrize("permission", DENIED_CLUSTER_WIDE, ids=_test_id)
async def test_unneeded_permissions_are_denied_cluster_wide(operator: OperatorRelease, permission: Permission) -> None:
    assert not await may(operator, permission, CLUSTER)


@pytest.mark.parametrize("permission", REQUIRED, ids=_test_id)
async def test_required_permissions_are_limited_to_the_namespace(
    operator: OperatorRelease, permission: Permission
) -> None:
    assert await may(operator, permission, operator.namespace)
    assert not await may(operator, permission, ELSEWHERE)
    assert not await may(operator, permission, CLUSTER)


@pytest.mark.parametrize("resource", ["nodes", "persistentvolumes"])
async def test_the_operator_may_read_nodes_and_volumes(operator: OperatorRelease, resource: str) -> None:
    assert await may(operator, Permission("get", resource), CLUSTER)


async def test_no_rule_has_a_wildcard(operator: OperatorRelease) -> None:
    rbac = client.RbacAuthorizationV1Api(operator.api)
    instance = f"app.kubernetes.io/instance={RELEASE}"
    roles = (await rbac.list_namespaced_role(operator.namespace, label_selector=instance)).items
    roles += [
        role
        for role in (await rbac.list_cluster_role(label_selector=instance)).items
        if operator.namespace in role.metadata.name
    ]
    assert len(roles) == 3, [role.metadata.name for role in roles]
    for role in roles:
        for rule in role.rules:
            assert "*" not in [*(rule.api_groups or ()), *rule.resources, *rule.verbs], rule


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def limited(session_api: ApiClient, image: str) -> AsyncIterator[OperatorRelease]:
    """Install an operator that may not read the cluster's nodes and volumes."""
    async with installed(session_api, image, "rbac.nodes=false") as release:
        yield release


@pytest.mark.long  # a variant of the installation
async def test_without_access_to_nodes_a_group_works_but_has_no_zones(limited: OperatorRelease) -> None:
    assert not await may(limited, Permission("get", "nodes"), CLUSTER)
    assert not await may(limited, Permission("get", "persistentvolumes"), CLUSTER)
    group = GroupUnderTest(limited, "unplaced")
    try:
        await group.create(replicas=1)
        resource = await group.ready(1)
        assert [member.get("zone", "") for member in resource["status"]["members"]] == [""]
    finally:
        await group.delete()
