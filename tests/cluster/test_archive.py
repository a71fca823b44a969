"""A group archives to a real S3 server and is lost. Its standby is promoted, and an earlier state is restored."""

from __future__ import annotations

import asyncio
import json
import socket
import time
from collections.abc import AsyncIterator
from typing import Any, NamedTuple

import pytest
import pytest_asyncio

from cluster.api import SECONDS, eventually
from cluster.events import events
from cluster.figures import Figures
from cluster.group_under_test import LONG, GroupUnderTest, condition, message, reason
from cluster.operator_release import OperatorRelease
from cluster.plugin_commands import answer, plugin
from cluster.soak import under_load
from orderbook_operator import names
from orderbook_operator.plugin.options import SUBJECT, Location, Login
from orderbook_operator.plugin.status import read_group
from process.object_stores import BUCKET, KEY_ID, SECRET, s3_server

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]
module_loop = {"scope": "module", "loop_scope": "session"}

SOURCE = {"url": f"s3://{BUCKET}/first", "secret": "object-store"}
PAIR = "ETH/USDC"
ORDER = ("place", "bid", PAIR, "1", "1", "--trader", "alice")


class Lost(NamedTuple):
    """What a node of the lost group reported under load, and its last index and book."""

    earlier: dict[str, Any]
    index: int
    book: list[Any]


async def newest_node(group: GroupUnderTest) -> dict[str, Any]:
    """Return the answer to /v1/group of the node that has applied most."""
    found: list[dict[str, Any]] = []

    async def one_answers() -> bool:
        view = await asyncio.to_thread(read_group, Location(group.namespace), group.name, Login(SUBJECT, "admin"))
        found[:] = (one for one in view.documents.values() if int(one["state_hash"], 16))  # 0 inside an entry
        return bool(found)

    await eventually(one_answers, f"a node of {group.name} answers", LONG, 1.0)
    return max(found, key=lambda document: document["applied"] or 0)


async def book(group: GroupUnderTest) -> list[Any]:
    found = await answer(group, "book", PAIR)
    return [found["bids"], found["asks"]]


async def until_event(group: GroupUnderTest, why: str, text: str) -> None:
    async def is_recorded() -> bool:
        return any(text in event.message for event in await events(group, why))

    await eventually(is_recorded, f"an Event {why} with {text}", every=0.5)


def own_address(towards: str) -> str:
    """Return the address under which a cluster node reaches this machine."""
    with socket.socket(socket.AF_INET6 if ":" in towards else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.connect((towards, 9))
        return str(probe.getsockname()[0])


@pytest_asyncio.fixture(**module_loop)
async def standby(operator: OperatorRelease, tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[GroupUnderTest]:
    """Start the store, and yield a standby of an archive that does not exist yet."""
    group = GroupUnderTest(operator, "spare")
    host = own_address((await operator.pods())[0].status.host_ip)
    with s3_server("moto", tmp_path_factory.mktemp("s3"), host) as endpoint:
        variables = {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
        secret = {"metadata": {"name": SOURCE["secret"], "labels": {names.MOUNTABLE: "true"}}, "stringData": variables}
        await group.core.create_namespaced_secret(group.namespace, secret, _request_timeout=SECONDS)
        await group.create(bootstrap={"standby": SOURCE}, archive={**SOURCE, "url": f"s3://{BUCKET}/spare"})
        yield group
        await group.delete()


@pytest_asyncio.fixture(**module_loop)
async def lost(operator: OperatorRelease, standby: GroupUnderTest, figures: Figures) -> Lost:
    """Archive under load, delete the pod that writes, and then delete the group with its volumes and keys."""
    group = GroupUnderTest(operator, "archived")
    await group.create(archive=SOURCE)
    await group.ready(3)
    await group.until("archives", lambda resource: condition(resource, "Archiving") == "True")
    async with under_load(group, figures, "archiving") as soak:
        await group.delete_pod((await newest_node(group))["archive"]["writer"] or f"{group.name}-0")
        await soak.wait_for_progress()
        earlier = await newest_node(group)
    figures.note("archiving: not archived at one moment under load (s)", earlier["archive"]["lag_seconds"])
    last = await answer(group, *ORDER)

    async def is_archived() -> bool:
        shown = await plugin(group, "archive", "--json")
        return shown.code == 0 and json.loads(shown.out)["archive"]["index"] >= last["index"]

    await eventually(is_archived, "the last order is archived", LONG, 1.0)
    assert condition(await group.get(), "ArchiveGap") == "False"
    found = Lost(earlier, (await newest_node(group))["applied"], await book(group))
    await group.delete()
    await group.until_only(0, group.claims)
    return found


async def test_a_standby_answers_reads_and_accepts_orders_after_its_promotion(
    standby: GroupUnderTest, lost: Lost, figures: Figures
) -> None:
    async def has_the_book() -> bool:
        return await book(standby) == lost.book

    await standby.until("follows the archive", lambda resource: resource["status"]["phase"] == "Standby")
    await eventually(has_the_book, "the standby has the last book", LONG, 1.0)
    pods, began = await standby.uids(), time.monotonic()
    await standby.change(bootstrap={"standby": {"promote": True, "sourceIndex": lost.index + 100}})
    resource = await standby.ready(3)
    figures.note("standby: promoted and ready (s)", time.monotonic() - began)
    origin = (await newest_node(standby))["origin"]
    assert origin["lost_entries"] == lost.index + 100 - origin["index"]
    assert origin["incarnation"] == lost.earlier["incarnation"] != resource["status"]["incarnation"]
    assert await has_the_book() and await standby.uids() == pods
    await answer(standby, *ORDER)
    await standby.until("writes its own archive", lambda resource: condition(resource, "Archiving") == "True")
    await until_event(standby, "Promoted", origin["state_hash"])


async def test_a_refused_restore_is_corrected_and_has_the_hash_of_the_lost_group(
    operator: OperatorRelease, lost: Lost, figures: Figures
) -> None:
    group, index = GroupUnderTest(operator, "rewound"), lost.earlier["applied"]
    await group.create(bootstrap={"restore": {**SOURCE, "until": str(lost.index + 1_000_000)}})
    try:
        refused = await group.until("is refused", lambda resource: reason(resource, "Degraded") == "RestoreRefused")
        assert "(out_of_range)" in message(refused, "Degraded")
        began = time.monotonic()
        await group.change(bootstrap={"restore": {"until": str(index)}})
        restored = message(await group.ready(3), "Restored")
        figures.note("restore: corrected and ready (s)", time.monotonic() - began)
        assert f"index {index} " in restored and restored.endswith(f"state hash {lost.earlier['state_hash']}")
        await answer(group, *ORDER)
        await until_event(group, "Restored", restored)
    finally:
        await group.delete()
