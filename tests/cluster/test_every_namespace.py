"""By default the operator manages all namespaces, but can access Secrets only in those that have groups."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from kubernetes.aio.client import ApiClient

from support.cluster.api import eventually
from support.cluster.commands import attempt, run
from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import RELEASE, OperatorRelease, installed, temporary_namespace
from support.cluster.permissions import Permission, may
from support.paths import ROOT

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]

CHART = "charts/orderbook-operator"
RIGHTS = [
    Permission("get", "secrets"),
    Permission("create", "statefulsets.apps"),
    Permission("delete", "persistentvolumeclaims"),
]


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def everywhere(session_api: ApiClient, image: str) -> AsyncIterator[OperatorRelease]:
    async with installed(session_api, image, everywhere=True) as release:
        yield release


@pytest_asyncio.fixture(loop_scope="session")
async def trading(session_api: ApiClient) -> AsyncIterator[str]:
    async with temporary_namespace(session_api) as name:
        yield name


async def test_the_sample_works_in_any_namespace(everywhere: OperatorRelease, trading: str) -> None:
    group = GroupUnderTest(everywhere, "eth", trading)
    assert [await may(everywhere, permission, trading) for permission in RIGHTS] == [False] * 3
    await run("kubectl", "apply", "--namespace", trading, "--filename", str(ROOT / "k8s" / "orderbook.yaml"))
    await group.ready(3)
    assert [await may(everywhere, permission, trading) for permission in RIGHTS] == [True] * 3
    assert [await may(everywhere, permission, "kube-system") for permission in RIGHTS] == [False] * 3
    assert [await may(everywhere, permission, "") for permission in RIGHTS] == [False] * 3
    await group.delete()

    async def has_no_rights() -> bool:
        return not any([await may(everywhere, permission, trading) for permission in RIGHTS])

    await eventually(has_no_rights, "the permissions are removed with the last group")


async def test_the_operator_cannot_bind_other_roles_or_write_other_role_bindings(everywhere: OperatorRelease) -> None:
    bindings, roles = "rolebindings.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io"
    for permission in (
        *(Permission(verb, bindings, name) for verb in ("create", "patch", "delete") for name in ("", "other")),
        *(Permission("bind", roles, name) for name in ("", "cluster-admin", "edit")),
        *(Permission(verb, roles, "orderbook-operator-namespace") for verb in ("update", "patch", "escalate")),
    ):
        assert not await may(everywhere, permission, "kube-system"), permission


@pytest.mark.long  # a variant of the deletion of a group
async def test_a_namespace_can_be_deleted_with_its_groups(everywhere: OperatorRelease, session_api: ApiClient) -> None:
    async with temporary_namespace(session_api) as name:
        group = GroupUnderTest(everywhere, "brief", name)
        await group.create(replicas=1)
        await group.ready(1)
        await run("kubectl", "delete", "namespace", name, "--timeout=200s")


async def test_groups_of_another_operator_are_ignored(everywhere: OperatorRelease, operator: OperatorRelease) -> None:
    done = await everywhere.metric("orderbook_operator_actions_total")
    group = GroupUnderTest(operator, "foreign")
    await group.create(replicas=1)
    try:
        await group.ready(1)
    finally:
        await group.delete()
    assert await everywhere.metric("orderbook_operator_actions_total") == done


async def test_helm_refuses_a_second_operator_for_the_whole_cluster(everywhere: OperatorRelease, trading: str) -> None:
    ended = await attempt("helm", "install", RELEASE, CHART, "--namespace", trading, "--set", "crds.install=false")
    assert ended.code != 0
    assert f'ClusterRole "{RELEASE}"' in ended.errors
    assert everywhere.namespace in ended.errors, "the error names the existing release"


async def test_helm_refuses_a_second_operator_for_a_listed_namespace(operator: OperatorRelease, trading: str) -> None:
    settings = ("--set", "crds.install=false", "--set", f"namespaces={{{operator.namespace}}}")
    ended = await attempt("helm", "install", RELEASE, CHART, "--namespace", trading, *settings)
    assert ended.code != 0
    assert f'Role "{RELEASE}" in namespace "{operator.namespace}" exists' in ended.errors
