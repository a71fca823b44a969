"""A group archives to a real S3 server and is lost. Its standby is promoted, and an earlier state is restored."""

from __future__ import annotations

import json
import time
from collections.abc import AsyncIterator
from typing import Any, NamedTuple

import pytest
import pytest_asyncio

from support.cluster.api import eventually
from support.cluster.archives import archive_of, newest_node, object_store
from support.cluster.events import until_event
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer, plugin, ready_status
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]
module_loop = {"scope": "module", "loop_scope": "session"}

SOURCE = archive_of("archived")
PAIR = "ETH/USDC"
ORDER = ("place", "bid", PAIR, "1", "1", "--trader", "alice")


class Lost(NamedTuple):
    """What a node of the lost group reported under load, and its last index and book."""

    earlier: dict[str, Any]
    index: int
    book: list[Any]


async def book(group: GroupUnderTest) -> list[Any]:
    found = await answer(group, "book", PAIR)
    return [found["bids"], found["asks"]]


@pytest_asyncio.fixture(**module_loop)
async def standby(operator: OperatorRelease, tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[GroupUnderTest]:
    """Start the store, and yield a standby of an archive that does not exist yet."""
    group = GroupUnderTest(operator, "spare")
    async with object_store("moto", operator, tmp_path_factory.mktemp("s3")):
        await group.create(bootstrap={"standby": SOURCE}, archive=archive_of(group.name))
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
    last_index, _ = (await answer(group, *ORDER))["events"][0]["sequence"]

    async def is_archived() -> bool:
        shown = await plugin(group, "archive", "--json")
        return shown.code == 0 and json.loads(shown.out)["archive"]["index"] >= last_index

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
    shown = await ready_status(standby)
    assert [(one["role"], one["applied"] > 0) for one in shown["members"]] == [("standby", True)] * 3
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
