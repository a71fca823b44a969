"""The lifecycle of a group: creation, bootstrap, matching orders and deletion."""

from __future__ import annotations

import json
import time
from collections.abc import AsyncIterator
from decimal import Decimal
from pathlib import Path

import pytest
import pytest_asyncio

from orderbook import AsyncClient
from orderbook_operator.api import names
from support.cluster.api import SECONDS, read_until
from support.cluster.client_pod import ClientPod, idle_client, mint_token, service_url
from support.cluster.cluster_nodes import zones
from support.cluster.commands import run
from support.cluster.figures import Figures
from support.cluster.group_under_test import STEADY_LEADER, GroupUnderTest, condition
from support.cluster.operator_release import RELEASE, OperatorRelease
from support.cluster.port_forward import port_forward

# Members look each other up before all have an address. DNS caches the negative answers, so this script retries.
RESOLVE = """
import json, socket, sys, time
while True:
    try:
        print(json.dumps([socket.getaddrinfo(name, None)[0][4][0] for name in sys.argv[1:]]))
        break
    except socket.gaierror:
        time.sleep(0.2)
"""

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]
module_loop = {"scope": "module", "loop_scope": "session"}


@pytest_asyncio.fixture(**module_loop)
async def group(operator: OperatorRelease, figures: Figures) -> AsyncIterator[GroupUnderTest]:
    """Yield a new group of three members."""
    made = GroupUnderTest(operator, "fresh")
    began = time.monotonic()
    await made.create(replicas=3, raft=STEADY_LEADER)
    await made.until("is ready", lambda resource: condition(resource, "Ready") == "True")
    figures.note("fresh group of three: apply to Ready (s)", time.monotonic() - began)
    await made.ready(3)
    yield made
    await made.delete()


@pytest_asyncio.fixture(**module_loop)
async def trader(group: GroupUnderTest) -> AsyncIterator[ClientPod]:
    pod = idle_client(group)
    await pod.start()
    yield pod
    await pod.remove()


async def test_the_status_lists_the_members(group: GroupUnderTest) -> None:
    status = (await group.ready(3))["status"]
    assert [member["name"] for member in status["members"]] == ["fresh-0", "fresh-1", "fresh-2"]
    assert sorted(member["role"] for member in status["members"]) == ["leader", "voter", "voter"]
    assert status["leader"] in [member["name"] for member in status["members"] if member["role"] == "leader"]
    assert (status["phase"], status["ready"], status["pairs"]) == ("Ready", "3/3", 1)
    conditions = {one["type"]: one["status"] for one in status["conditions"]}
    assert conditions == {
        "Ready": "True",
        "Quorate": "True",
        "Progressing": "False",
        "Degraded": "False",
        "Paused": "False",
    }


async def test_kubectl_get_shows_the_group(group: GroupUnderTest) -> None:
    async def read() -> tuple[list[str], str]:
        return (await group.kubectl("get", "obg", group.name, "--no-headers")).split()[:-1], await group.leader()

    await read_until(read, lambda seen: seen[0] == ["fresh", "3/3", "Ready", seen[1]], "the row shows the leader")


async def test_events_report_the_bootstrap(group: GroupUnderTest) -> None:
    async def read() -> str:
        return (await group.kubectl("describe", "obg", group.name)).partition("Events:")[2]

    await read_until(read, lambda events: "StatefulSet" in events and "AllMembersUp" in events, "both Events are shown")


async def test_all_pods_pass_the_restricted_profile(group: GroupUnderTest, operator: OperatorRelease) -> None:
    """The namespace has enforced the profile since its creation, so every pod in it complies."""
    namespace = await group.core.read_namespace(group.namespace, _request_timeout=SECONDS)
    assert namespace.metadata.labels["pod-security.kubernetes.io/enforce"] == "restricted"
    assert (len(await group.pods()), len(await operator.pods())) == (3, 1)


async def test_the_members_are_spread_over_the_zones(group: GroupUnderTest) -> None:
    zone_of = await zones(group.api)
    pods = await group.pods()
    used = {zone_of[pod.spec.node_name] for pod in pods.values()}
    assert len(used) == min(len(pods), len(set(zone_of.values())))
    status = await group.status()
    assert {member["name"]: member["zone"] for member in status["members"]} == {
        name: zone_of[pod.spec.node_name] for name, pod in pods.items()
    }


async def test_the_headless_service_names_each_member(group: GroupUnderTest, trader: ClientPod) -> None:
    service = names.service_host(names.peer_service(group.name), group.namespace)
    pods = await group.pods()
    output = await trader.run("python3", "-c", RESOLVE, *(f"{name}.{service}" for name in pods))
    assert json.loads(output) == [pod.status.pod_ip for pod in pods.values()]


async def test_orders_from_a_pod_and_through_a_port_forward_match_and_an_observer_sees_the_fill(
    group: GroupUnderTest, trader: ClientPod, tmp_path: Path
) -> None:
    ca = tmp_path / "ca.crt"
    ca.write_bytes((await group.secret(names.credentials_secret(group.name)))[names.TRUST])
    host = names.service_host(names.client_service(group.name), group.namespace)
    async with port_forward(group.namespace, names.client_service(group.name), names.CLIENT_PORT) as port:
        url = f"https://127.0.0.1:{port}"
        watcher, alice = [
            AsyncClient(url, await mint_token(group, subject, role), ca=ca, server_name=host, timeout=SECONDS)
            for subject, role in (("watcher", "observer"), ("alice", "trader"))
        ]
        async with watcher, alice:
            fills = await watcher.fills()
            await trader.run("orderbook", "place", "ask", "ETH/USDC", "1.5", "3005.00", "--id", "7")
            await alice.place("bid", "ETH/USDC", "0.5", "3005.00")
            fill = await fills.next(SECONDS)
            assert (fill.pair, fill.price, fill.quantity, fill.ask_order_id) == ("ETH/USDC", 3005, Decimal("0.5"), 7)


async def test_a_client_without_a_token_is_rejected(trader: ClientPod, group: GroupUnderTest) -> None:
    script = (
        "import ssl, sys, urllib.request, urllib.error\n"
        "try:\n    urllib.request.urlopen(sys.argv[1], context=ssl.create_default_context(cafile=sys.argv[2]))\n"
        "except urllib.error.HTTPError as error:\n    print(error.code)"
    )
    output = await trader.run("python3", "-c", script, f"{service_url(group)}/v1/pairs", "/etc/client/ca.crt")
    assert output.strip() == "401"


async def test_deleting_a_group_deletes_its_objects(operator: OperatorRelease, figures: Figures) -> None:
    group = GroupUnderTest(operator, "brief")
    await group.create(replicas=1)
    await group.ready(1)
    began = time.monotonic()
    await group.delete()
    figures.note("group of one: deleted (s)", time.monotonic() - began)
    kinds = "statefulset,service,poddisruptionbudget,networkpolicy,secret,serviceaccount,pvc,pod"
    left = await group.kubectl("get", kinds, f"--selector={names.GROUP_LABEL}={group.name}", "-o", "name")
    assert [name for name in left.splitlines() if not name.startswith("persistentvolumeclaim/")] == []


async def test_helm_test_matches_an_order_in_a_temporary_group(operator: OperatorRelease) -> None:
    output = await run("helm", "test", RELEASE, "--namespace", operator.namespace, "--logs", seconds=400)
    assert "smoke-test-observer: filled 5 TRY/OUT at 100" in output
    assert "the group is deleted" in output
