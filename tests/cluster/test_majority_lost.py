"""After the loss of a majority, the operator recovers the group from a survivor only with consent."""

from __future__ import annotations

import json
import time
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from orderbook_operator.api import names
from support.cluster.api import eventually
from support.cluster.client_pod import ClientPod, idle_client
from support.cluster.events import events
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, condition, ids, message
from support.cluster.operator_release import OperatorRelease
from support.cluster.pod_quota import delete_and_wait, no_new_pods

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]
ORDER = 4711


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "bereft")
    await made.create(replicas=3)
    await made.ready(3)
    yield made
    await made.delete()


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def trader(group: GroupUnderTest) -> AsyncIterator[ClientPod]:
    """Yield a client that has placed the order ORDER."""
    pod = idle_client(group)
    await pod.start()
    await pod.run("orderbook", "place", "ask", "ETH/USDC", "1.5", "3005.00", "--id", str(ORDER))
    yield pod
    await pod.remove()


async def test_a_group_with_a_leader_is_not_recovered(group: GroupUnderTest) -> None:
    status = await group.status()
    await _give_consent(group, _consent(status, "bereft-0"))
    refused = await group.until(
        "reports that there is nothing to recover",
        lambda resource: "the group has a leader and needs no recovery" in message(resource, "Degraded"),
    )
    assert refused["status"]["incarnation"] == status["incarnation"]
    await group.kubectl("annotate", "obg", group.name, f"{names.RECOVER}-")
    await group.until("is healthy again", lambda resource: condition(resource, "Degraded") == "False")
    await group.ready(3)


async def test_a_lost_majority_is_recovered_only_with_consent(
    group: GroupUnderTest, trader: ClientPod, figures: Figures
) -> None:
    await _wait_for_equal_state(group, trader)
    before = await group.status()
    members, leader = ids(before), await group.leader()
    survivor, other = sorted(set(members) - {leader})
    async with no_new_pods(group):
        await delete_and_wait(group, leader, other)
        alone = await group.uids()
        lost = await group.until(
            "reports that it has no leader",
            lambda resource: (
                condition(resource, "Quorate") == "False" and "NoLeader" in _reasons(resource, "Quorate", "Degraded")
            ),
        )
        assert lost["status"]["incarnation"] == before["incarnation"]
        assert ids(lost["status"]) == members

        await _give_consent(group, _consent(before, survivor).replace("@", "@0")[:-1])  # wrong incarnation
        await group.until(
            "rejects consent for another incarnation",
            lambda resource: f"with the incarnation {before['incarnation']}" in message(resource, "Degraded"),
        )
        assert await group.uids() == alone, "nothing is done without valid consent"

        began = time.monotonic()
        await _give_consent(group, _consent(before, survivor))
        recovered = await group.until(
            "has a new incarnation, led by the survivor",
            lambda resource: (
                resource["status"]["incarnation"] != before["incarnation"]
                and resource["status"].get("leader") == survivor
            ),
        )
        figures.note("majority lost: consent to a new incarnation (s)", time.monotonic() - began)
        assert list(ids(recovered["status"])) == [survivor], "the survivor is the only member"
        assert str(ORDER) in await trader.run("orderbook", "orders", "--id", str(ORDER), "--timeout", "120")
    await group.ready(3)
    figures.note("majority lost: consent to three members (s)", time.monotonic() - began)

    after = await group.status()
    assert after["incarnation"] == recovered["status"]["incarnation"]
    assert not set(ids(after).values()) & {members[leader], members[other]}, "the lost members have new ids"
    for name in (leader, other):
        assert "aside-0001" in (await group.kubectl("exec", name, "--", "ls", "/data/member")).split()
    assert str(ORDER) in await trader.run("orderbook", "orders", "--id", str(ORDER))


@pytest.mark.long
async def test_a_majority_without_volumes_rejoins_the_new_incarnation_as_empty_members(
    group: GroupUnderTest, trader: ClientPod, operator: OperatorRelease
) -> None:
    """The new pods wait for the recovery. They must not bootstrap a second group."""
    await group.ready(3)
    await _wait_for_equal_state(group, trader)
    before = await group.status()
    survivor, *lost = sorted(ids(before))
    uids = await group.uids()
    await group.kubectl("delete", "pvc", *(f"data-{name}" for name in lost), "--wait=false")
    for name in lost:
        await group.delete_pod(name)

    async def new_ones_run() -> bool:
        pods = await group.pods()
        return all(
            name in pods and pods[name].metadata.uid != uids[name] and pods[name].status.phase == "Running"
            for name in lost
        )

    await eventually(new_ones_run, "new pods run in place of those that were lost", LONG, 0.5)
    alone = await group.until("has no leader", lambda resource: condition(resource, "Quorate") == "False")
    assert alone["status"]["incarnation"] == before["incarnation"]
    await _give_consent(group, _consent(before, survivor))
    await group.until(
        "has a new incarnation", lambda resource: resource["status"]["incarnation"] != before["incarnation"]
    )
    after = (await group.ready(3))["status"]
    assert ids(after)[survivor] not in ids(before).values(), "the survivor also gets a new id"
    assert str(ORDER) in await trader.run("orderbook", "orders", "--id", str(ORDER))
    await _assert_that_the_leftover_annotation_causes_no_second_recovery(group, operator)


async def _assert_that_the_leftover_annotation_causes_no_second_recovery(
    group: GroupUnderTest, operator: OperatorRelease
) -> None:
    resource, uids = await group.get(), await group.uids()
    assert names.RECOVER in resource["metadata"]["annotations"]
    recoveries = [event.count for event in await events(group, "Recovered")]
    async with operator.stopped():
        pass  # the restart discards the operator's in-memory state

    async def was_reconciled() -> bool:
        return await operator.metric("orderbook_operator_reconcile_seconds_count") >= 2

    await eventually(was_reconciled, "the new operator reconciled twice", LONG, 0.5)
    await group.ready(3)
    assert await group.uids() == uids
    assert (await group.status())["incarnation"] == resource["status"]["incarnation"]
    assert [event.count for event in await events(group, "Recovered")] == recoveries != []


def _consent(status: dict[str, Any], survivor: str) -> str:
    return f"{survivor}/{ids(status)[survivor]}@{status['incarnation']}"


async def _give_consent(group: GroupUnderTest, consent: str) -> None:
    await group.kubectl("annotate", "obg", group.name, "--overwrite", f"{names.RECOVER}={consent}")


def _reasons(resource: dict[str, Any], *types: str) -> set[str]:
    return {one["reason"] for one in resource["status"]["conditions"] if one["type"] in types}


async def _wait_for_equal_state(group: GroupUnderTest, trader: ClientPod) -> None:
    """Wait until all nodes have the same applied index and state hash, so that any of them can be the survivor."""
    host = names.service_host(names.peer_service(group.name), group.namespace)
    urls = ",".join(f"https://{name}.{host}:{names.CLIENT_PORT}" for name in await group.pods())

    async def agree() -> bool:
        ended = await trader.attempt("orderbook", "status", "--node", urls, "--json")
        statuses = json.loads(ended.out) if ended.code == 0 else []
        return len({(node.get("applied"), node.get("state_hash")) for node in statuses}) == 1

    await eventually(agree, "all nodes have the same state", LONG, 0.5)
