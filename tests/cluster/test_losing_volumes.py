"""A member that loses its volume is replaced. If that would discard data, the operator waits for consent."""

from __future__ import annotations

import shlex
import time
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from orderbook_operator.api import names
from support.cluster.cluster_nodes import local_cluster
from support.cluster.commands import run
from support.cluster.figures import Figures
from support.cluster.group_under_test import EVENLY, GroupUnderTest, condition, ids, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]


@pytest_asyncio.fixture(loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    """Yield a new group, because a replaced member may share a cluster node with another one."""
    made = GroupUnderTest(operator, "volatile")
    await made.create(replicas=3, scheduling=EVENLY, storage={"retention": "Retain"})
    await made.ready(3)
    yield made
    await made.change(storage={"retention": "Delete"})
    await made.delete()


async def test_a_member_whose_volume_is_lost_is_replaced(group: GroupUnderTest, figures: Figures) -> None:
    before = ids(await group.status())
    victim = await group.leader()
    claim = names.claim(group.name, int(victim.rpartition("-")[2]))
    async with under_load(group, figures, "a member loses its volume"):
        began = time.monotonic()
        await group.kubectl("delete", "pvc", claim, "--wait=false")
        await group.delete_pod(victim)
        await group.until(
            "has replaced the member",
            lambda resource: ids(resource["status"]).get(victim) not in (None, before[victim]),
        )
        await group.ready(3)
        figures.note("a member lost its volume: replaced and converged (s)", time.monotonic() - began)
    after = ids(await group.status())
    assert {name: id for name, id in after.items() if name != victim} == {
        name: id for name, id in before.items() if name != victim
    }


@pytest.mark.long  # a variant of the lost volume
async def test_a_member_restored_from_an_old_copy_rejoins_as_a_new_member(
    group: GroupUnderTest, figures: Figures
) -> None:
    before, leader = ids(await group.status()), await group.leader()
    victim = next(name for name in before if name != leader)
    await group.kubectl("exec", victim, "--", "cp", "-a", "/data/member", "/data/yesterday")
    async with under_load(group, figures, "a volume is restored from an old copy"):
        swap = "mv /data/member /data/today && mv /data/yesterday /data/member && kill 1"
        await group.kubectl("exec", victim, "--", "sh", "-c", swap)
        await group.until(
            "has replaced the member",
            lambda resource: ids(resource["status"]).get(victim) not in (None, before[victim]),
        )
        await group.ready(3)
    assert await group.leader() == leader, "the leader is unchanged"
    assert "aside-0001" in (await group.kubectl("exec", victim, "--", "ls", "/data/member")).split()


@pytest.mark.long  # the operator's simulation covers this
async def test_the_only_copy_of_the_data_is_kept_and_the_status_explains_how_to_save_it(
    operator: OperatorRelease,
) -> None:
    group = GroupUnderTest(operator, "single")
    await group.create(replicas=1)
    await group.ready(1)
    lone = ids(await group.status())
    await group.kubectl("delete", "pvc", names.claim(group.name, 0), "--wait=false")
    at_risk = await group.until("is at risk", lambda found: reason(found, "Degraded") == "VolumeAtRisk")
    step, after = message(at_risk, "Degraded").partition(": run kubectl ")[2].split(", and ", 1)
    assert after == "delete the pod when all members are up"
    await run("kubectl", *shlex.split(step))
    await group.until("has grown", lambda found: len(found["status"].get("members", ())) == 3)
    await group.until("is ready", lambda found: condition(found, "Ready") == "True")
    assert ids(await group.status())["single-0"] == lone["single-0"]
    await group.delete_pod("single-0")
    await group.until(
        "has another first member", lambda found: ids(found["status"]).get("single-0") != lone["single-0"]
    )
    await group.ready(3)
    await group.delete()


@pytest.mark.parametrize("pod_removed_by", ["the test", pytest.param("Kubernetes", marks=pytest.mark.long)])
async def test_a_member_on_a_lost_cluster_node_is_replaced_after_consent(
    group: GroupUnderTest, operator: OperatorRelease, figures: Figures, pod_removed_by: str
) -> None:
    """The test runs the exact commands that the status recommends. Kubernetes removes the pod after a minute."""
    machines = await local_cluster()
    await group.ready(3)
    before, operator_node = ids(await group.status()), await operator.node()
    pods = await group.pods()
    used = [operator_node, *(pod.spec.node_name for pod in pods.values())]
    victim = next(name for name, pod in sorted(pods.items()) if used.count(pod.spec.node_name) == 1)
    machine = pods[victim].spec.node_name
    async with under_load(group, figures, "a cluster node is lost permanently", node=operator_node):
        await machines.crash(machine)
        try:
            pinned = await group.until(
                "accepts orders and reports that a member is pinned",
                lambda found: (condition(found, "Quorate"), reason(found, "Degraded")) == ("True", "MemberPinned"),
            )
            step = f"kubectl delete node {machine}"
            assert step in message(pinned, "Degraded")
            assert ids(pinned["status"]) == before, "nothing is done without consent"
            began = time.monotonic()
            await run(*shlex.split(step))
            gone = await group.until(
                "reports that the node is gone",
                lambda resource: f"{machine}, which is gone" in message(resource, "Degraded"),
            )
            assert step not in message(gone, "Degraded")
            await run(*_command(message(gone, "Degraded"), "kubectl annotate "))
            if pod_removed_by == "the test":
                selectors = (
                    f"--selector={names.GROUP_LABEL}={group.name}",
                    f"--field-selector=spec.nodeName={machine}",
                )
                await group.kubectl("delete", "pods", *selectors, "--force", "--wait=false", "--ignore-not-found")
            await group.until(
                "has replaced the member",
                lambda resource: ids(resource["status"]).get(victim) not in (None, before[victim]),
            )
            await group.ready(3)
            figures.note(f"a cluster node is gone, {pod_removed_by} removes its pod (s)", time.monotonic() - began)
        finally:
            await machines.boot(machine)
    after = ids(await group.status())
    assert {name: id for name, id in after.items() if name != victim} == {
        name: id for name, id in before.items() if name != victim
    }
    node = (await group.pods())[victim].spec.node_name
    assert node != machine


def _command(text: str, beginning: str) -> list[str]:
    """Extract the command that starts with ``beginning`` and runs to the next semicolon or the end of the text."""
    return shlex.split(text[text.index(beginning) :].partition(";")[0])
