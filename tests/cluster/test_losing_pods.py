"""No acknowledged order is lost when pods are deleted, killed, suspended or drained, or lose their cluster node."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from kubernetes.aio.client import V1Pod

from orderbook_operator.api import names
from support.cluster.api import eventually
from support.cluster.client_pod import ClientPod
from support.cluster.cluster_nodes import drained, kill_processes, local_cluster, zones
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, is_up, one_per_node, quorum_watched, reason
from support.cluster.operator_release import TEST_RUN, OperatorRelease
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]
DOWN = ("MembersDown", "MemberPinned")  # MemberPinned if volumes are local to a cluster node


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "mortal")
    await made.create(replicas=3, scheduling=one_per_node(made.name))
    await made.ready(3)
    yield made
    await made.delete()


@pytest.mark.long  # test_histories.py has the same fault
async def test_each_pod_is_deleted_once(group: GroupUnderTest, figures: Figures) -> None:
    before = await group.uids()
    async with under_load(group, figures, "each pod deleted") as soak:
        for name, uid in before.items():
            await group.delete_pod(name)
            await group.replaced(name, uid)
            await group.ready(3)
            await soak.wait_for_progress()
    assert not set(before.values()) & set((await group.uids()).values())


@pytest.mark.parametrize("whose", ["the leader", "each member"])
@pytest.mark.long  # tests/slow/process has the same fault
async def test_the_process_of_a_pod_is_killed(
    group: GroupUnderTest, privileged: str, figures: Figures, whose: str
) -> None:
    before = await group.uids()
    members = _ids(await group.status())
    async with under_load(group, figures, f"{whose} killed") as soak:
        for name in [await group.leader()] if whose == "the leader" else before:
            pod = (await group.pods())[name]
            await kill_processes(group.api, privileged, group.image, pod)
            await group.restarted(name, pod.status.container_statuses[0].restart_count)
            await group.ready(3)
            await soak.wait_for_progress()
    assert await group.uids() == before, "the containers restart in the same pods"
    assert _ids(await group.status()) == members, "each member keeps its id"


# Places cancel-on-disconnect orders and keeps the session open.
SESSION = """
import os, sys, time
from orderbook import Client

ca, token = os.environ["ORDERBOOK_CA"], os.environ["ORDERBOOK_TOKEN_FILE"]
session = {"cancel_on_disconnect": True, "session_timeout_ms": 10_000}
client = Client(sys.argv[1:], token_file=token, ca=ca, timeout=300, **session)
for id in range(1, 21):
    client.place("bid", "ETH/USDC", 1, 100, id=id, trader="sleeper")
print("placed", flush=True)
time.sleep(3600)
"""


@pytest.mark.long  # tests/slow/process has the same fault
async def test_all_members_are_suspended_for_longer_than_a_session_lasts(
    group: GroupUnderTest, privileged: str
) -> None:
    # The client Service gets its endpoints back seconds after the group resumes, which would count against the session.
    domain = names.service_host(names.peer_service(group.name), group.namespace)
    nodes = [f"https://{pod}.{domain}:{names.CLIENT_PORT}" for pod in await group.pods()]
    client = ClientPod(group, "sleeper", ["python3", "-c", SESSION, *nodes])
    await client.start()
    try:
        await eventually(lambda: _has_logged(client, "placed"), "the orders are placed", LONG)
        pods = list((await group.pods()).values())
        for signal in ("SIGSTOP", "SIGCONT"):
            until = time.monotonic() + 15
            for pod in pods:
                await kill_processes(group.api, privileged, group.image, pod, signal)
            await eventually(lambda until=until: _is_past(until), "a session's timeout has passed", LONG)
        await group.ready(3)
        left = json.loads(await client.run("orderbook", "orders", "--trader", "sleeper", "--json"))
        assert len(left["orders"]) == 20
    finally:
        await client.remove()


async def _has_logged(client: ClientPod, word: str) -> bool:
    return word in await client.log()


async def _is_past(moment: float) -> bool:
    return time.monotonic() > moment


@pytest.mark.long  # test_histories.py has the same fault
async def test_the_leaders_node_loses_power(group: GroupUnderTest, operator: OperatorRelease, figures: Figures) -> None:
    machines = await local_cluster()
    await group.ready(3)
    operator_node = await operator.node()
    leader = await group.move_leader_off(operator_node)  # the operator and the client must survive the crash
    pods = await group.pods()
    victim = pods[leader].spec.node_name
    assert [name for name, pod in pods.items() if pod.spec.node_name == victim] == [leader], "only the leader is lost"
    members = _ids(await group.status())
    async with under_load(group, figures, "the leader's node crashes", node=operator_node) as soak:
        await machines.crash(victim)
        try:
            await soak.wait_for_progress()
            assert reason(await group.led_without(leader), "Degraded") in DOWN
            await soak.wait_for_progress()
        finally:
            await machines.boot(victim)
        await group.ready(3)
    assert _ids(await group.status()) == members, "the member came back with its volume, and caught up"
    assert is_up((await group.pods())[leader])


def _ids(status: dict[str, object]) -> dict[str, str]:
    members = status["members"]
    assert isinstance(members, list)
    return {member["name"]: member["id"] for member in members}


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
    await group.ready(3)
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
    return str(pod.metadata.annotations[names.TEMPLATE])
