"""The commands of ``kubectl orderbook``, with a real group and real port-forwards."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import tarfile
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
import yaml
from kubernetes.aio import client

from orderbook_operator.api import names
from support.cluster.api import SECONDS, read_until
from support.cluster.commands import run
from support.cluster.group_under_test import LONG, STEADY_LEADER, GroupUnderTest
from support.cluster.operator_release import RELEASE, OperatorRelease
from support.cluster.plugin_commands import PATH, answer, plugin, ready_status

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]
module_loop = {"scope": "module", "loop_scope": "session"}

PAIR = "ETH/USDC"


@pytest_asyncio.fixture(**module_loop)
async def group(operator: OperatorRelease) -> AsyncIterator[GroupUnderTest]:
    made = GroupUnderTest(operator, "plugged")
    await made.create(replicas=3, raft=STEADY_LEADER)
    await made.ready(3)
    yield made
    await made.delete()


async def test_status_shows_members_roles_lag_and_zones(group: GroupUnderTest) -> None:
    output = await ready_status(group)
    assert output["ready"] and output["problems"] == {}
    assert [member["name"] for member in output["members"]] == [f"plugged-{ordinal}" for ordinal in range(3)]
    assert sorted(member["role"] for member in output["members"]) == ["leader", "voter", "voter"]
    assert all(isinstance(member["lag"], int) and member["phase"] == "online" for member in output["members"])
    assert {member["zone"] for member in output["members"]} == {m["zone"] for m in (await group.status())["members"]}
    shown = (await read_until(lambda: plugin(group, "status"), lambda ended: ended.code == 0, "it is ready")).out
    assert f"leader {output['leader']}" in shown and "AllMembersUp" in shown


async def test_orders_are_placed_listed_matched_and_cancelled(group: GroupUnderTest) -> None:
    placed = await answer(group, "place", "ask", PAIR, "2", "3000", "--trader", "alice")
    id = placed["events"][0]["order_id"]
    assert id in [order["id"] for order in (await answer(group, "orders", "--trader", "alice"))["orders"]]
    assert (await answer(group, "book", PAIR))["asks"] == [["3000.00", "2.000", 1]]
    crossed = await answer(group, "place", "bid", PAIR, "0.5", "3001", "--trader", "bob")
    assert [event["event"] for event in crossed["events"]] == ["accepted", "fill"]
    [fill] = (await answer(group, "fills", PAIR))["fills"]
    assert (fill["ask_order_id"], fill["price"], fill["quantity"]) == (id, "3000.00", "0.500")
    amended = await answer(group, "amend", str(id), "--price", "3100")
    assert amended["events"][0]["event"] == "amended"
    cancelled = await plugin(group, "cancel", str(id))
    assert cancelled.code == 0 and f"cancelled order {id}: ask" in cancelled.out


async def test_rejections_have_the_same_exit_codes_as_in_orderbook(group: GroupUnderTest) -> None:
    rejected = await plugin(group, "cancel", "77")
    assert rejected.code == 1, rejected.out
    off_tick = await plugin(group, "place", "bid", PAIR, "1", "3000.001")
    assert (off_tick.code, "not a multiple of the tick" in " ".join(off_tick.errors.split())) == (2, True)


async def test_watch_shows_fills_as_they_happen(group: GroupUnderTest) -> None:
    watching = await asyncio.create_subprocess_exec(
        *("kubectl", "orderbook", "watch", group.name, PAIR, "--json", f"--namespace={group.namespace}"),
        stdout=asyncio.subprocess.PIPE,
        env={**os.environ, **PATH},
    )
    assert watching.stdout is not None
    try:
        async with asyncio.timeout(SECONDS):
            while "book" not in json.loads(await watching.stdout.readline()):
                pass  # a line about the leader may come first
            for side, trader in (("ask", "alice"), ("bid", "bob")):
                await answer(group, "place", side, PAIR, "1", "2900", "--trader", trader)
            fill: Any = None
            while fill is None:
                fill = json.loads(await watching.stdout.readline()).get("fill")
        assert (fill["price"], fill["quantity"]) == ("2900.00", "1.000")
    finally:
        watching.terminate()
        await watching.wait()


async def test_leader_transfer_and_snapshots(group: GroupUnderTest) -> None:
    status = await ready_status(group)
    other = next(member["name"] for member in status["members"] if member["role"] == "voter")
    assert await answer(group, "admin transfer-leadership", other) == {"leader": other}
    assert (await ready_status(group))["leader"] == other
    written = await plugin(group, "admin snapshot", "--all")
    assert written.out.count("snapshot at index") == 3, written.out + written.errors


async def test_a_pair_is_halted_and_resumed(group: GroupUnderTest) -> None:
    assert (await plugin(group, "admin halt", PAIR)).code == 0
    refused = await plugin(group, "place", "bid", PAIR, "1", "100")
    assert refused.code == 1 and "halted" in refused.out + refused.errors
    assert (await plugin(group, "admin resume", PAIR)).code == 0


async def test_top_shows_the_activity_of_each_node(group: GroupUnderTest) -> None:
    rows = await read_until(
        lambda: answer(group, "top", "--once", "--interval", "0.5"),
        lambda rows: all(row["ready"] and row["orders"] is not None and row["problem"] == "" for row in rows),
        "all nodes are ready and have a rate",
    )
    assert [row["name"] for row in rows] == [f"plugged-{ordinal}" for ordinal in range(3)]
    assert sum(row["lag"] is not None for row in rows) == 2, "the leader reports the lag of both followers"


async def test_a_token_has_the_permissions_of_its_role(group: GroupUnderTest) -> None:
    tokens = {}
    for role in ("trader", "observer"):
        tokens[role] = (await answer(group, "token", "--subject", "carol", "--role", role, "--ttl", "10m"))["token"]
    placed = await answer(group, "place", "bid", PAIR, "1", "50", "--token", tokens["trader"])
    assert placed["events"][0]["trader"] == "carol"
    refused = await plugin(group, "place", "bid", PAIR, "1", "50", "--token", tokens["observer"])
    assert refused.code == 1, refused.out


async def test_connect_survives_the_deletion_of_the_leaders_pod(group: GroupUnderTest) -> None:
    """``orderbook load-test`` runs through ``connect`` and checks that no acknowledged order is lost."""
    await group.ready(3)
    leader = await group.leader()
    uid = (await group.uids())[leader]
    options = ("--role", "admin", f"--namespace={group.namespace}")
    soak = ("orderbook", "load-test", "--seconds", "10", "--rate", "200", "--json")
    running = await asyncio.create_subprocess_exec(
        *("kubectl", "orderbook", "connect", group.name, *options, "--", *soak),
        stdout=asyncio.subprocess.PIPE,
        env={**os.environ, **PATH},
    )
    assert running.stdout is not None
    try:
        while not json.loads(await running.stdout.readline())["acknowledged"]:
            pass
        await group.delete_pod(leader)
    finally:
        printed, _ = await running.communicate()
    assert running.returncode == 0, printed
    summary = json.loads(printed.splitlines()[-1])
    assert summary["acknowledged"] > 0 and (summary["lost"], summary["duplicated"], summary["failed"]) == (0, 0, 0)
    await group.replaced(leader, uid)


async def test_diagnose_collects_the_expected_files_and_no_secrets(group: GroupUnderTest, tmp_path: Path) -> None:
    file = tmp_path / "report.tar.gz"
    ended = await plugin(group, "diagnose", "--file", str(file), "--operator-namespace", group.namespace)
    assert ended.code == 0, ended.errors
    with tarfile.open(file) as archive:
        parts = {member.name.partition("/")[2]: archive.extractfile(member) for member in archive.getmembers()}
        texts = {name: part.read().decode() for name, part in parts.items() if part is not None}
    wanted = {"group.json", "events.json", "versions.json", "objects/statefulsets.json", "objects/pods.json"}
    for pod in (f"plugged-{ordinal}" for ordinal in range(3)):
        wanted |= {f"nodes/{pod}/group.json", f"nodes/{pod}/metrics.txt", f"logs/{pod}.node.log"}
    assert wanted <= set(texts), ended.errors
    assert any(name.startswith(f"logs/{RELEASE}") for name in texts), "the operator's log is included"
    for secret in ("identity", "authority", "credentials"):
        data = await group.secret(f"{group.name}-{secret}")
        assert set(json.loads(texts[f"secrets/{group.name}-{secret}.json"])["keys"]) == set(data)
        for key, value in data.items():
            if key != "key" and not key.endswith(".key"):
                continue
            forms = {base64.b64encode(value).decode(), value.hex(), value.decode("latin-1").strip()}
            assert not [name for name, text in texts.items() for form in forms if form in text], key


# --- rights -----------------------------------------------------------------------------------------------------------


@pytest_asyncio.fixture(**module_loop)
async def viewer(group: GroupUnderTest, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return the kubeconfig of an account that may only read groups."""
    rbac, core = client.RbacAuthorizationV1Api(group.api), client.CoreV1Api(group.api)
    name, namespace = "onlooker", group.namespace
    rule = {"apiGroups": [names.API_GROUP], "resources": [names.PLURAL], "verbs": ["get", "list"]}
    await core.create_namespaced_service_account(namespace, {"metadata": {"name": name}})
    await rbac.create_namespaced_role(namespace, {"metadata": {"name": name}, "rules": [rule]})
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name}
    subject = {"kind": "ServiceAccount", "name": name, "namespace": namespace}
    binding = {"metadata": {"name": name}, "roleRef": reference, "subjects": [subject]}
    await rbac.create_namespaced_role_binding(namespace, binding)
    token = await run("kubectl", f"--namespace={namespace}", "create", "token", name)
    config = yaml.safe_load(await run("kubectl", "config", "view", "--raw", "--minify", "--flatten"))
    config["users"] = [{"name": config["users"][0]["name"], "user": {"token": token.strip()}}]
    file = tmp_path_factory.mktemp("onlooker") / "kubeconfig"
    file.write_text(yaml.safe_dump(config))
    return str(file)


async def test_without_access_to_secrets_status_shows_the_resource(group: GroupUnderTest, viewer: str) -> None:
    ended = await plugin(group, "status", "--json", KUBECONFIG=viewer)
    output = json.loads(ended.out)
    assert [member["name"] for member in output["members"]] == [f"plugged-{ordinal}" for ordinal in range(3)]
    assert "forbidden" in output["problems"]["nodes"] and "forbidden" in output["problems"]["pods"]


async def test_without_access_to_the_authority_token_names_the_missing_permission(
    group: GroupUnderTest, viewer: str
) -> None:
    ended = await plugin(group, "token", "--subject", "mallory", KUBECONFIG=viewer)
    assert (ended.code, ended.out) == (1, "")
    assert f"permission to get the Secret {group.namespace}/plugged-authority" in ended.errors


# --- smoke test ------------------------------------------------------------------------------------------------------


@pytest.mark.long  # helm test runs the same command in test_lifecycle.py
async def test_a_smoke_test_from_outside_matches_an_order_and_leaves_nothing(operator: OperatorRelease) -> None:
    output = await run(
        *("kubectl", "orderbook", "smoke-test", "tried", f"--namespace={operator.namespace}", "--timeout", "600s"),
        extra=PATH,
        seconds=LONG,
    )
    assert "smoke-test-observer: filled 5 TRY/OUT at 100" in output
    left = ("kubectl", f"--namespace={operator.namespace}", "get", "obg,sts,svc,secrets,pvc", "--output=name")
    await read_until(lambda: run(*left), lambda found: "tried" not in found, "Kubernetes has removed the claim")
