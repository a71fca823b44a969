"""A group under load archives to SeaweedFS while the store, its credentials or the pods fail."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from support.cluster.archives import Store, archive_of, newest_node, object_store, source_of, until_archived
from support.cluster.cluster_nodes import kill_processes
from support.cluster.figures import Figures
from support.cluster.group_under_test import GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.soak import Soak, under_load
from support.process.object_stores import is_away, works

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800), pytest.mark.long]

AWAY_SECONDS = 120.0
LOSS_AFTER_SECONDS = (5.0, 6.0, 7.0, 8.0, 9.0)  # of load; spread over the default interval of 5 s


@pytest_asyncio.fixture(loop_scope="session")
async def store(operator: OperatorRelease, tmp_path: Path) -> AsyncIterator[Store]:
    async with object_store("seaweedfs", operator, tmp_path) as store:
        yield store
        await operator.remove_groups()


async def archiving(group: GroupUnderTest) -> None:
    await group.until("archives", lambda resource: condition(resource, "Archiving") == "True")


async def behind(group: GroupUnderTest, why: str) -> None:
    await group.until(
        f"reports that the store is {why}",
        lambda resource: reason(resource, "Degraded") == "ArchiveBehind" and why in message(resource, "Degraded"),
    )


async def archived_commands(store: Store, source: dict[str, Any], after: int) -> int:
    """Count the commands of the load in the archive. Each is accepted, is rejected, or cancels an order."""
    events = await store.read("export", source, f"--after={after}")
    return sum(one["event"] in ("accepted", "rejected") or one.get("reason") == "requested" for one in events)


async def test_the_archive_is_complete_after_wrong_credentials_an_outage_and_a_killed_writer(
    operator: OperatorRelease, store: Store, privileged: str, figures: Figures
) -> None:
    group = GroupUnderTest(operator, "troubled")
    await store.write_secret("wrong")
    await group.create(archive=archive_of(group.name))
    await group.ready(3)
    async with under_load(group, figures, "wrong credentials"):
        await behind(group, "denied")
        with figures.timed("wrong credentials: corrected and archiving"):
            await store.write_secret()
            await archiving(group)
    start = await until_archived(group)
    async with under_load(group, figures, "store away") as outage:
        store.proxy.fault = is_away
        back_at = time.monotonic() + AWAY_SECONDS
        with figures.timed("store away: reported"):
            await behind(group, "unavailable")
        await asyncio.sleep(back_at - time.monotonic())
        await outage.wait_for_progress()
        with figures.timed("store away: back and archiving"):
            store.proxy.fault = works
            await archiving(group)
    async with under_load(group, figures, "writer killed") as crash:
        writer = (await group.pods())[(await newest_node(group))["archive"]["writer"]]
        await kill_processes(operator.api, privileged, operator.image, writer)
        await group.restarted(writer.metadata.name, writer.status.container_statuses[0].restart_count)
    await until_archived(group)
    source = await source_of(group)
    (verified,) = await store.read("verify", source, "--json")
    assert verified["gaps"] == [] and condition(await group.get(), "ArchiveGap") == "False"
    acknowledged = outage.summary["acknowledged"] + crash.summary["acknowledged"]
    assert await archived_commands(store, source, start) == acknowledged


async def cut_off(store: Store, group: GroupUnderTest, seconds: float) -> tuple[int, float]:
    """End the load and the access to the store together, which leaves the archive as a total loss would.

    Return the acknowledged commands and the seconds that the archive lacks.
    """
    store.proxy.fault = works
    source = await source_of(group)
    start, soak = await until_archived(group), Soak(group)
    try:
        await soak.start()
        await asyncio.sleep(seconds)
        await soak.stop()
        store.proxy.fault, lost_at = is_away, time.time()
        await soak.read_summary()
    finally:
        await soak.remove()
    (listed,) = await store.read("list", source, "--json")
    end = datetime.fromisoformat(listed["chains"][-1]["until"]).timestamp()
    return soak.summary["acknowledged"] - await archived_commands(store, source, start), round(lost_at - end, 1)


async def test_after_a_total_loss_under_load_a_restore_and_a_standby_start_from_the_end_of_the_archive(
    operator: OperatorRelease, store: Store, figures: Figures
) -> None:
    group, restored, standby = (GroupUnderTest(operator, name) for name in ("lost", "restored", "standby"))
    await group.create(archive=archive_of(group.name))
    await group.ready(3)
    losses = [await cut_off(store, group, seconds) for seconds in LOSS_AFTER_SECONDS]
    figures.note("total loss: acknowledged but not archived (commands, s)", losses)
    source = await source_of(group)
    await group.delete()
    await group.until_only(0, group.pods)
    store.proxy.fault = works
    (verified,) = await store.read("verify", source, "--json")
    figures.note(
        "total loss: archived commands", await archived_commands(store, source, verified["chains"][0]["first"])
    )
    with figures.timed("total loss: restored and ready"):
        await restored.create(bootstrap={"restore": {**source, "inspect": True}})
        assert verified["state_hash"] in message(await restored.ready(3), "Restored")
    await restored.delete()
    await standby.create(bootstrap={"standby": source}, archive=archive_of(standby.name))
    await standby.until("follows the archive", lambda resource: resource["status"]["phase"] == "Standby")
    with figures.timed("total loss: promoted and ready"):
        await standby.change(bootstrap={"standby": {"promote": True}})
        assert verified["state_hash"] in message(await standby.ready(3), "Promoted")
