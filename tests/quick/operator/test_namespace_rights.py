"""An operator for all namespaces has permissions only in namespaces with groups."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from orderbook_operator.api import names
from orderbook_operator.controller.cluster import Cluster, NamespaceTerminating
from orderbook_operator.controller.namespace_rights import NamespaceRights, Rights
from support.operator import api_server
from support.operator.api_server import ApiServer, Faults

PATH = f"/apis/rbac.authorization.k8s.io/v1/namespaces/trading/rolebindings/{names.ROLE_BINDING}"
OURS = {"kind": "ServiceAccount", "name": "orderbook-operator", "namespace": "orderbook-system"}
OTHER = {"kind": "ServiceAccount", "name": "orderbook-operator", "namespace": "desk"}


@pytest_asyncio.fixture
async def server() -> AsyncIterator[ApiServer]:
    async with api_server.running() as running:
        yield running


@pytest_asyncio.fixture
async def cluster(server: ApiServer) -> AsyncIterator[Cluster]:
    async with api_server.client(server, "operator") as opened:
        yield opened


@pytest.fixture
def rights(cluster: Cluster) -> NamespaceRights:
    return NamespaceRights(cluster, "orderbook-system", "orderbook-operator")


def role_binding(subject: dict[str, str]) -> dict[str, Any]:
    return {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"name": names.ROLE_BINDING, "namespace": "trading"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": names.NAMESPACE_ROLE},
        "subjects": [subject],
    }


async def test_the_role_binding_is_created_by_an_apply(rights: NamespaceRights, server: ApiServer) -> None:
    assert await rights.acquire("trading") is Rights.NEW
    assert await rights.acquire("trading") is Rights.HELD
    made = server.objects[PATH]
    assert (made["subjects"], made["roleRef"]["name"]) == ([OURS], names.NAMESPACE_ROLE)
    assert "POST" not in [method for method, _, _ in server.requests], "RBAC limits an apply by name, not a POST"


async def test_groups_of_another_operator_are_ignored_while_its_service_account_exists(
    rights: NamespaceRights, server: ApiServer
) -> None:
    server.put(role_binding(OTHER), "rolebindings")
    server.put({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": OTHER}, "serviceaccounts")
    assert await rights.acquire("trading") is Rights.OTHER_OPERATOR
    await rights.release("trading")
    assert server.objects[PATH]["subjects"] == [OTHER]
    server.objects.pop("/api/v1/namespaces/desk/serviceaccounts/orderbook-operator")
    assert await rights.acquire("trading") is Rights.NEW
    assert server.objects[PATH]["subjects"] == [OURS]


async def test_the_role_binding_is_deleted_after_the_last_group(rights: NamespaceRights, server: ApiServer) -> None:
    await rights.acquire("trading")
    group = {"apiVersion": "orderbook.dev/v1alpha1", "kind": names.KIND}
    server.put({**group, "metadata": {"name": "eth", "namespace": "trading"}}, names.PLURAL)
    await rights.release("trading")
    assert PATH in server.objects
    server.objects.pop("/apis/orderbook.dev/v1alpha1/namespaces/trading/orderbookgroups/eth")
    await rights.release("trading")
    assert PATH not in server.objects


async def test_no_rights_are_acquired_in_a_terminating_namespace(rights: NamespaceRights, server: ApiServer) -> None:
    server.fail("", Faults(refused=403, part="rolebindings", method="PATCH", cause="metadata.namespace"))
    with pytest.raises(NamespaceTerminating):
        await rights.acquire("trading")


async def test_an_operator_without_a_service_account_creates_no_role_binding(
    cluster: Cluster, server: ApiServer
) -> None:
    rights = NamespaceRights(cluster, "orderbook-system", "")
    assert await rights.acquire("trading") is Rights.HELD
    await rights.release("trading")
    assert server.requests == []
