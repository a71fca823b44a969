"""A group archives to a real S3 server, and moves to its standby under load. Then an earlier state is restored."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any, NamedTuple

import pytest
import pytest_asyncio

from support.cluster.api import eventually
from support.cluster.archives import archive_of, newest_node, object_store, source_of
from support.cluster.events import until_event
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer, plugin, ready_status
from support.cluster.soak import Soak

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]
module_loop = {"scope": "module", "loop_scope": "session"}

PAIR = "ETH/USDC"
ORDER = ("place", "bid", PAIR, "1", "1", "--trader", "alice")


class Move(NamedTuple):
    """``earlier`` is what a node of the old group reported under load. ``load`` is the summary of this load."""

    old: GroupUnderTest
    new: GroupUnderTest
    source: dict[str, Any]
    earlier: dict[str, Any]
    load: dict[str, Any]


async def book(group: GroupUnderTest) -> list[Any]:
    found = await answer(group, "book", PAIR)
    return [found["bids"], found["asks"]]


async def demote_under_load(group: GroupUnderTest, figures: Figures) -> tuple[dict[str, Any], dict[str, Any]]:
    """Delete the pod that writes, and then demote the group. Return ``earlier`` and ``load`` of ``Move``."""
    soak = Soak(group)
    try:
        await soak.start()
        await group.delete_pod((await newest_node(group))["archive"]["writer"] or f"{group.name}-0")
        await soak.wait_for_progress()
        earlier = await newest_node(group)
        with figures.timed("planned move: demoted and archived"):
            await group.change(demoted=True)
            await group.until("is demoted", lambda resource: condition(resource, "Demoted") == "True")
        await soak.stop()
        await soak.read_summary()
    finally:
        await soak.remove()
    return earlier, soak.summary


@pytest_asyncio.fixture(**module_loop)
async def move(
    operator: OperatorRelease, tmp_path_factory: pytest.TempPathFactory, figures: Figures
) -> AsyncIterator[Move]:
    """Yield a demoted group and its standby, which was created before the archive had an object."""
    old, new = GroupUnderTest(operator, "archived"), GroupUnderTest(operator, "spare")
    async with object_store("moto", operator, tmp_path_factory.mktemp("s3")):
        await old.create(archive=archive_of(old.name))
        source = await source_of(old)
        await new.create(bootstrap={"standby": source}, archive=archive_of(new.name))
        await old.ready(3)
        await old.until("archives", lambda resource: condition(resource, "Archiving") == "True")
        yield Move(old, new, source, *await demote_under_load(old, figures))
        await operator.remove_groups()


async def test_a_planned_move_under_load_loses_nothing_and_fences_the_old_group(move: Move, figures: Figures) -> None:
    old, new, load = move.old, move.new, move.load
    assert (load["lost"], load["duplicated"]) == (0, 0) and load["acknowledged"] + load["failed"] == load["sent"]
    assert all("demoted" in failure for failure in load["failures"]), load
    demoted, last_book = await old.get(), await book(old)
    assert condition(demoted, "ArchiveGap") == "False"
    token = demoted["status"]["demotionToken"]

    async def has_the_book() -> bool:
        return await book(new) == last_book

    await new.until("follows the archive", lambda resource: resource["status"]["phase"] == "Standby")
    await eventually(has_the_book, "the standby has the last book", LONG, 1.0)
    shown = await ready_status(new)
    assert [(one["role"], one["applied"] > 0) for one in shown["members"]] == [("standby", True)] * 3
    pods = await new.uids()
    await new.change(bootstrap={"standby": {"promote": True, "token": "1-" + "0" * 16}})
    refused = await new.until("is refused", lambda resource: reason(resource, "Promoted") == "PromotionRefused")
    assert token in message(refused, "Promoted")
    with figures.timed("planned move: promoted and ready"):
        promoted = await plugin(new, "promote", f"--demotion={token}")
        assert (promoted.code, "changes no asset" in promoted.out) == (0, True), promoted
        resource = await new.ready(3)
    origin = (await newest_node(new))["origin"]
    assert (origin["is_planned"], origin["lost_entries"]) == (True, 0)
    assert origin["incarnation"] == move.earlier["incarnation"] != resource["status"]["incarnation"]
    assert await has_the_book() and await new.uids() == pods
    await answer(new, *ORDER)
    await new.until("writes its own archive", lambda resource: condition(resource, "Archiving") == "True")
    await until_event(new, "Promoted", origin["state_hash"])
    await old.change(demoted=False)  # even if the group has not found the fence yet, it must not continue
    fenced = await old.until("is fenced", lambda resource: reason(resource, "Degraded") == "Fenced")
    assert archive_of(new.name)["url"] in message(fenced, "Demoted")
    assert (await plugin(old, *ORDER)).code != 0 and await book(old) == last_book
    assert (await plugin(old, "archive")).code == 1


async def test_a_refused_restore_is_corrected_and_has_the_hash_of_the_lost_group(
    operator: OperatorRelease, move: Move, figures: Figures
) -> None:
    group, index = GroupUnderTest(operator, "rewound"), move.earlier["applied"]
    keys = [*move.source["publicKeys"], *(await source_of(move.new))["publicKeys"]]
    await operator.remove_groups()
    restore = {**move.source, "publicKeys": keys, "supersede": True, "until": str(index + 1_000_000)}
    await group.create(bootstrap={"restore": restore}, archive=archive_of(group.name))
    refused = await group.until("is refused", lambda resource: reason(resource, "Degraded") == "RestoreRefused")
    assert "(out_of_range)" in message(refused, "Degraded")
    with figures.timed("restore: corrected and ready"):
        await group.change(bootstrap={"restore": {"until": str(index)}})
        resource = await group.ready(3)
    restored = message(resource, "Restored")
    assert f"index {index} " in restored and restored.endswith(f"state hash {move.earlier['state_hash']}")
    assert reason(resource, "LossyTakeover") == "EntriesUndone"
    await answer(group, *ORDER)
    await until_event(group, "Restored", restored)
