"""The main promise, with three real processes: they lose their leader under load, and no acknowledged order."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from support.process.processes import ENVIRONMENT, LIKE_MACOS, SECONDS, running_group, under_load


@pytest.mark.parametrize("environment", [ENVIRONMENT, LIKE_MACOS], ids=["this system", "like macOS"])
async def test_no_order_is_lost_or_duplicated(tmp_path: Path, environment: dict[str, str]) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, environment=environment) as running:

        async def lose_the_leader() -> None:
            leader = await running.leader()
            await running.api.snapshot(leader.endpoints().clients)  # forks, and the restart reads the result
            await running.group.kill(leader)
            assert await running.leader() is not leader
            await running.group.start_node(leader)
            await running.caught_up()

        await under_load(running, lose_the_leader)
    assert sum(file.stat().st_size for file in tmp_path.rglob("*")) < 100e6  # noqa: ASYNC240 - the group has ended
