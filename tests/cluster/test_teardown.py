"""Deleting a group removes its objects. Retained claims and Secrets are enough to recreate it."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from orderbook_operator.api import names
from support.cluster.api import eventually
from support.cluster.client_pod import idle_client
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, ids
from support.cluster.operator_release import OperatorRelease

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]
OWNED = "statefulset,service,poddisruptionbudget,networkpolicy,secret,serviceaccount,pod,persistentvolumeclaim"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "returning")
    yield made
    await made.delete()


async def test_a_group_recreated_on_retained_claims_keeps_its_data_and_identity(
    group: GroupUnderTest, figures: Figures
) -> None:
    await group.create(replicas=3, storage={"retention": "Retain"})
    await group.ready(3)
    trader = idle_client(group)
    await trader.start()
    try:
        await trader.run("orderbook", "place", "ask", "ETH/USDC", "1.5", "3005.00", "--id", "77")
    finally:
        await trader.remove()
    before = await group.status()
    began = time.monotonic()
    await group.delete()
    figures.note("group of three, retained: deleted (s)", time.monotonic() - began)
    claims = {f"persistentvolumeclaim/{names.claim(group.name, ordinal)}" for ordinal in range(3)}
    assert await _owned(group) == claims | _secrets(
        names.identity_secret(group.name), names.authority_secret(group.name)
    )

    began = time.monotonic()
    await group.create(replicas=3, storage={"retention": "Delete"})
    after = (await group.ready(3))["status"]
    figures.note("group of three on retained claims: apply to converged (s)", time.monotonic() - began)
    assert after["incarnation"] == before["incarnation"]
    assert ids(after) == ids(before)
    again = idle_client(group)
    await again.start()
    try:
        assert "77" in await again.run("orderbook", "orders", "--trader", "tester")
    finally:
        await again.remove()


async def test_deletion_waits_until_the_operator_is_running(
    group: GroupUnderTest, operator: OperatorRelease, figures: Figures
) -> None:
    await group.ready(3)
    async with operator.stopped():
        await group.kubectl("delete", "obg", group.name, "--wait=false")
        assert (await group.get())["metadata"]["finalizers"] == [names.FINALIZER]
        assert await group.uids(), "no pod is deleted without the operator"
        began = time.monotonic()
    await group.delete()
    figures.note("group of three: deleted, from the start of the operator on (s)", time.monotonic() - began)
    assert await _owned(group) == set()


@pytest.mark.long  # a variant of the deletion without the operator
async def test_a_group_can_be_deleted_manually_without_the_operator(operator: OperatorRelease) -> None:
    """Follow docs/platform/operations.md. The owned objects are deleted; the data and the identity remain."""
    group = GroupUnderTest(operator, "stuck")
    await group.create(replicas=1)
    await group.ready(1)
    async with operator.stopped():
        await group.kubectl("delete", "obg", group.name, "--wait=false")
        await group.kubectl("patch", "obg", group.name, "--type=merge", '-p={"metadata":{"finalizers":null}}')
        secrets = (of(group.name) for of in (names.identity_secret, names.authority_secret, names.credentials_secret))
        kept = {f"persistentvolumeclaim/{names.claim(group.name, 0)}"} | _secrets(*secrets)

        async def is_free() -> bool:
            return await _owned(group) == kept

        await eventually(is_free, "only the claim and the Secrets remain", LONG)


def _secrets(*secrets: str) -> set[str]:
    return {f"secret/{name}" for name in secrets}


async def _owned(group: GroupUnderTest) -> set[str]:
    """Return ``kind/name`` of the group's objects that are not terminating."""
    selector = f"--selector={names.GROUP_LABEL}={group.name}"
    columns = "custom-columns=K:.kind,N:.metadata.name,D:.metadata.deletionTimestamp"
    found = await group.kubectl("get", OWNED, selector, "--no-headers", "-o", columns)
    rows = [row.split() for row in found.splitlines()]
    return {f"{kind.lower()}/{name}" for kind, name, deleted_at in rows if deleted_at == "<none>"}
