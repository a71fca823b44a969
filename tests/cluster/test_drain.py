"""``kubectl drain`` under load, with and without a rolling update in progress."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from kubernetes.aio.client import V1Pod

from orderbook_operator.api.names import TEMPLATE
from support.cluster.cluster_nodes import drained, zones
from support.cluster.figures import Figures
from support.cluster.group_under_test import GroupUnderTest, one_per_node, quorum_watched
from support.cluster.operator_release import TEST_RUN, OperatorRelease
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "drained")
    await made.create(replicas=3, scheduling=one_per_node(made.name))
    await made.ready(3)
    yield made
    await made.delete()


@pytest.mark.long  # a variant of the drain during a rolling update
async def test_each_node_is_drained_in_turn(group: GroupUnderTest, operator: OperatorRelease, figures: Figures) -> None:
    async with quorum_watched(group) as violations, under_load(group, figures, "each node drained") as soak:
        for node in await zones(group.api):
            before = await _on(group, node)
            began = time.monotonic()
            async with drained(node, operator.namespace):
                figures.note(f"drain of a node with {len(before)} of the members (s)", time.monotonic() - began)
                await soak.wait_for_progress()
            for name, pod in before.items():
                await group.replaced(name, pod.metadata.uid)
            await group.ready(3)
    assert not violations


@pytest.mark.long  # a variant of the drain during a rolling update
async def test_two_nodes_are_drained_at_once(
    group: GroupUnderTest, operator: OperatorRelease, figures: Figures
) -> None:
    """Volumes are local to their nodes, so the second drain waits until the first node is uncordoned."""
    await group.ready(3)
    first, second = [pod.spec.node_name for pod in (await group.pods()).values()][:2]
    async with quorum_watched(group) as violations, under_load(group, figures, "two nodes drained at once") as soak:
        draining = [asyncio.create_task(_drain_and_uncordon(node, operator.namespace)) for node in (first, second)]
        await asyncio.gather(*draining)
        await soak.wait_for_progress()
        await group.ready(3)
    assert not violations


async def test_a_node_is_drained_during_a_rolling_update(
    group: GroupUnderTest, operator: OperatorRelease, figures: Figures
) -> None:
    before = await group.uids()
    pods = await group.pods()
    async with quorum_watched(group) as violations, under_load(group, figures, "a drain during an update") as soak:
        await group.change(pod={"labels": {TEST_RUN: group.namespace}, "env": [{"name": "ROLL", "value": "1"}]})
        first = await group.first_replaced(before)
        left = next(pod for name, pod in pods.items() if name != first)
        async with drained(left.spec.node_name, operator.namespace):
            await soak.wait_for_progress()
        await group.ready(3)
    assert not violations
    after = await group.pods()
    assert not set(before.values()) & {pod.metadata.uid for pod in after.values()}
    assert len({_template(pod) for pod in (*after.values(),)}) == 1
    assert _template(after[first]) != _template(pods[first])


async def _drain_and_uncordon(node: str, namespace: str) -> None:
    async with drained(node, namespace):
        pass


async def _on(group: GroupUnderTest, node: str) -> dict[str, V1Pod]:
    return {name: pod for name, pod in (await group.pods()).items() if pod.spec.node_name == node}


def _template(pod: V1Pod) -> str:
    return str(pod.metadata.annotations[TEMPLATE])
