"""A venue restores the volumes of a group with accounts, and then follows the advice in its status."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio

from support.cluster.archives import Store, archive_of, object_store, source_of, until_archived
from support.cluster.group_under_test import GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer, plugin

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200), pytest.mark.long]

VENUE = {"accounts": "spot", "assets": [{"name": "ETH", "decimals": 8}, {"name": "USDC", "decimals": 8}]}


@pytest_asyncio.fixture(loop_scope="session")
async def store(operator: OperatorRelease, tmp_path: Path) -> AsyncIterator[Store]:
    async with object_store("moto", operator, tmp_path) as store:
        yield store
        await operator.remove_groups()


async def on_every_pod(group: GroupUnderTest, script: str) -> None:
    await asyncio.gather(*(group.kubectl("exec", pod, "--", "sh", "-c", script) for pod in await group.pods()))


async def test_a_group_on_restored_volumes_stops_and_a_restore_from_its_archive_has_the_later_withdrawal(
    operator: OperatorRelease, store: Store
) -> None:
    group, successor = GroupUnderTest(operator, "venue"), GroupUnderTest(operator, "successor")
    await group.create(archive=archive_of(group.name), **VENUE)
    await group.ready(3)
    await answer(group, "deposit", "alice", "1000", "USDC", "--new-account")
    await until_archived(group)
    await on_every_pod(group, "cp -a /data/member /data/yesterday")
    await answer(
        group, "withdraw", "alice", "1000", "USDC", "--reference", "first", "--time-ms", str(time.time_ns() // 10**6)
    )
    await until_archived(group)

    await on_every_pod(group, "mv /data/member /data/today && mv /data/yesterday /data/member")
    await group.kubectl("delete", "pods", *await group.pods(), "--grace-period=1")
    stopped = await group.until("has stopped", lambda resource: reason(resource, "Degraded") == "Fenced")
    source = await source_of(group)
    assert condition(stopped, "Demoted") == "True"
    assert f"a new group that is restored from {source['url']}" in message(stopped, "Degraded")
    assert "demoted" in (await plugin(group, "withdraw", "alice", "1000", "USDC")).errors

    await group.delete()
    await successor.create(bootstrap={"restore": source}, archive=archive_of(successor.name), **VENUE)
    await successor.until("awaits its resume", lambda resource: condition(resource, "AwaitsResume") == "True")
    assert "first" in (await plugin(successor, "withdrawals")).out
    await answer(successor, "admin resume", "--takeover")
    assert "insufficient" in (await plugin(successor, "withdraw", "alice", "1000", "USDC")).errors
