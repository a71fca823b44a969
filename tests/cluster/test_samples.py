"""The manifests that ``make kind`` applies work on a real cluster."""

from __future__ import annotations

import pytest

from support.cluster.api import read_until
from support.cluster.commands import run
from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer
from support.guides import read

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


async def test_the_simulated_traders_trade_from_their_pod(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "eth")
    manifest = read("k8s/traders.yaml").replace("orderbook:dev", operator.image)
    await group.create(replicas=1)
    try:
        await group.ready(1)
        token = await answer(group, "token", "--subject=traders", "--role=trader")
        await operator.apply_secret("traders-token", {"token": token["token"]})
        await run("kubectl", "apply", "--namespace", group.namespace, "--filename=-", input=manifest)
        await read_until(lambda: answer(group, "fills", "ETH/USDC"), lambda found: found["fills"], "they have traded")
    finally:
        await group.kubectl("delete", "deployment", "traders", "--ignore-not-found")
        await group.delete()


async def test_the_api_server_accepts_prometheus_and_grafana(operator: OperatorRelease) -> None:
    """Their images are not available in every cluster, so this is a dry run in a namespace that exists."""
    manifests = await run("kubectl", "kustomize", "--load-restrictor=LoadRestrictionsNone", "k8s/monitoring")
    manifests = manifests.replace("namespace: orderbook-monitoring", f"namespace: {operator.namespace}")
    applied = await run("kubectl", "apply", "--server-side", "--dry-run=server", "--filename=-", input=manifests)
    assert "deployment.apps/prometheus" in applied and "deployment.apps/grafana" in applied
