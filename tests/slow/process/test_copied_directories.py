"""A copy of a group is started from copied data directories."""

from __future__ import annotations

import asyncio
import shutil
import signal
from pathlib import Path

from orderbook.server.local_group import LocalGroup
from support.client.json_api import ApiClient
from support.process.processes import SECONDS, STABLE_LEADER, end_group, running_group, under_load

ENVIRONMENT = {**STABLE_LEADER, "ORDERBOOK_STORAGE__SEGMENT_BYTES": str(1 << 20)}


async def test_a_copy_of_all_members_is_refused_and_reported(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group", environment=ENVIRONMENT) as running:
        peers = [word for node in running.group.nodes for word in ("--peer", node.endpoints().peers)]
        copy = LocalGroup(running.runtime, tmp_path / "copy", 3, peers)

        async def start_the_copy() -> None:
            for node, copied in zip(running.group.nodes, copy.nodes, strict=True):
                node.process.send_signal(signal.SIGSTOP)  # the copy is consistent, like the snapshot of a volume
                shutil.copytree(node.directory, copied.directory, ignore=shutil.ignore_patterns("*.ballast"))
                node.process.send_signal(signal.SIGCONT)
            await copy.start({**ENVIRONMENT, "ORDERBOOK_MACHINE": "staging"})
            api = ApiClient(running.runtime, running.http, copy.addresses())
            for address in copy.addresses():
                while not (await api.group(address, consistency="weak"))["name_refused"]:  # noqa: ASYNC110 - polls another process
                    await asyncio.sleep(0.05)

        try:
            await under_load(running, start_the_copy)
            conflicts = []
            while len({conflict["name"] for conflict in conflicts}) < 3:  # a copy can be refused by another copy first
                for address in running.group.addresses():
                    conflicts += (await running.api.group(address, consistency="weak"))["name_conflicts"]
        finally:
            await end_group(copy)
        assert {conflict["name"] for conflict in conflicts} == {node.name for node in running.group.nodes}
        assert {conflict["refused"]["machine"] for conflict in conflicts} == {"staging"}
        own = {node.name: node.endpoints().peers for node in running.group.nodes}
        assert all(conflict["kept"]["address"] == own[conflict["name"]] for conflict in conflicts)
