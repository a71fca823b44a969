"""Client histories stay linearizable during pod deletions, power loss, scaling and rolling updates.

Concurrent clients trade with each other in a narrow price range and record the results. One oracle compares the history
with the log; the other searches for a linearization. A FIX session also continues through the loss of its gateway and
of the leader.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import cycle, islice
from pathlib import Path

import pytest
import pytest_asyncio

from support.cluster.cluster_nodes import LocalCluster, local_cluster
from support.cluster.figures import Figures
from support.cluster.fix_desk import TRADER, pause_noted, replace_gateways, trading_by_fix
from support.cluster.group_under_test import EVENLY, GroupUnderTest
from support.cluster.operator_release import OperatorRelease
from support.cluster.recording import recorded

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]

ROUNDS = pytest.mark.parametrize("rounds", [1, pytest.param(5, marks=pytest.mark.long)])


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "recorded")
    await made.create(replicas=3, scheduling=EVENLY)
    await made.ready(3)
    yield made
    await made.delete()


@ROUNDS
async def test_while_each_pod_is_deleted(group: GroupUnderTest, figures: Figures, tmp_path: Path, rounds: int) -> None:
    async with recorded(group, figures, "each pod deleted", tmp_path) as recording:
        for _ in range(rounds):
            for name, uid in (await group.uids()).items():
                await group.delete_pod(name)
                await group.replaced(name, uid)
                await group.ready(3)
                await recording.wait_for_progress()


@ROUNDS
async def test_while_the_leaders_node_loses_power(
    group: GroupUnderTest, operator: OperatorRelease, figures: Figures, tmp_path: Path, rounds: int
) -> None:
    machines = await local_cluster()
    await group.ready(3)
    operator_node = await operator.node()
    async with trading_by_fix(group) as desk:
        async with pause_noted(desk, figures, "each gateway deleted"):
            await replace_gateways(group)
        assert desk.logons > 1
        async with recorded(
            group, figures, "the leader's node crashes", tmp_path, operator_node, {TRADER}
        ) as recording:
            for _ in range(rounds):
                leader = await group.move_leader_off(operator_node)
                noted = pause_noted(desk, figures, "the leader's node crashes")
                async with noted, _without_power(group, leader, machines):
                    await desk.until_filled()
                    await recording.wait_for_progress()
                    await group.led_without(leader)
                    await recording.wait_for_progress()


@ROUNDS
async def test_during_scaling(group: GroupUnderTest, figures: Figures, tmp_path: Path, rounds: int) -> None:
    await group.ready(3)
    async with recorded(group, figures, "3, 5, 3 members", tmp_path) as recording:
        for _ in range(rounds):
            for replicas in (5, 3):
                await group.scale(replicas)
                await group.ready(replicas)
                await recording.wait_for_progress()
            await group.until_only(3, group.pods)
            await group.until_only(3, group.claims)


@ROUNDS
@pytest.mark.long  # test_rolling_update.py checks every order during an update
async def test_during_a_rolling_update(group: GroupUnderTest, figures: Figures, tmp_path: Path, rounds: int) -> None:
    await group.ready(3)
    before = await group.uids()
    async with recorded(group, figures, "rolling update", tmp_path) as recording:
        for cpu in islice(cycle(("60m", "70m")), rounds):
            await group.change(resources={"requests": {"cpu": cpu}})
            await group.ready(3)
            await recording.wait_for_progress()
    assert not set(before.values()) & set((await group.uids()).values()), "each pod was replaced"


@asynccontextmanager
async def _without_power(group: GroupUnderTest, leader: str, machines: LocalCluster) -> AsyncIterator[None]:
    """Crash the leader's cluster node, and boot it again on exit."""
    pods = await group.pods()
    victim = pods[leader].spec.node_name
    assert [name for name, pod in pods.items() if pod.spec.node_name == victim] == [leader], "only the leader is lost"
    await machines.crash(victim)
    try:
        yield
    finally:
        await machines.boot(victim)
    await group.ready(3)
