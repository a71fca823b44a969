"""A copy of a group is started from copied data directories."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path

from orderbook.client.api import ApiClient
from orderbook.server.local_group import LocalGroup
from process.processes import KEY, SECONDS, end_group, running_group, under_load


async def test_a_copy_of_all_members_is_refused_and_reported(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group") as running:
        peers = [word for node in running.group.nodes for word in ("--peer", node.endpoints().peers)]
        copy = LocalGroup(running.runtime, tmp_path / "copy", 3, peers)

        async def start_the_copy() -> None:
            for node, copied in zip(running.group.nodes, copy.nodes, strict=True):
                shutil.copytree(node.directory, copied.directory)
            await copy.start({"ORDERBOOK_KEY": KEY, "ORDERBOOK_MACHINE": "staging"})
            api = ApiClient(running.runtime, running.http, copy.addresses())
            for address in copy.addresses():
                while not (await api.group(address, consistency="weak"))["name_refused"]:  # noqa: ASYNC110 - polls another process
                    await asyncio.sleep(0.05)

        try:
            await under_load(running, start_the_copy)
            seen = [await running.api.group(address, consistency="weak") for address in running.group.addresses()]
        finally:
            await end_group(copy)
        conflicts = [conflict for one in seen for conflict in one["name_conflicts"]]
        assert {conflict["name"] for conflict in conflicts} == {node.name for node in running.group.nodes}
        assert {conflict["refused"]["machine"] for conflict in conflicts} == {"staging"}
        own = {node.name: node.endpoints().peers for node in running.group.nodes}
        assert all(conflict["kept"]["address"] == own[conflict["name"]] for conflict in conflicts)
