"""Follower faults and a one-way partition of the leader, checked by two oracles at once.

A trader pipelines batches, and its acknowledgements are compared with the log. Four other clients place, cancel and
read sequentially, and their history must be linearizable.
"""

from __future__ import annotations

import asyncio
import shutil
import signal
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from support.process.histories import PAIR, Recording
from support.process.processes import SECONDS, Running, running_group, under_load, until
from support.process.relays import relayed_group
from support.process.small_disks import fill, small_file_system, use_up_inodes

STEP_ANSWERS = 40  # answers to the four clients between two steps


async def check_with_both_oracles(running: Running, fault: Callable[[Recording], Awaitable[None]]) -> None:
    recording = Recording(running)

    async def job() -> None:
        recording.start()
        await recording.answered(STEP_ANSWERS)
        await fault(recording)
        await recording.answered(STEP_ANSWERS)
        await recording.check()

    try:
        await under_load(running, job)
    finally:
        await recording.stop()


async def test_a_follower_hangs_and_comes_back(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running:

        async def hang(seen: Recording) -> None:
            leader = await running.leader()
            follower = next(node for node in running.group.nodes if node is not leader)
            assert follower.process is not None
            follower.process.send_signal(signal.SIGSTOP)
            await seen.answered(STEP_ANSWERS)
            follower.process.send_signal(signal.SIGCONT)
            await running.caught_up()

        await check_with_both_oracles(running, hang)


@pytest.mark.skipif(sys.platform != "linux", reason="finds the dialling process in /proc")
async def test_a_leader_can_receive_but_not_send(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), relayed_group(tmp_path, pairs=[PAIR]) as (running, relays):

        async def hold(seen: Recording) -> None:
            leader = await running.leader()
            await relays.hold(*((leader.name, node.name) for node in running.group.nodes if node is not leader))
            await seen.answered(STEP_ANSWERS)
            await until(lambda: relays.bytes_held, "the partition holds back traffic")
            await relays.release()
            await running.caught_up()

        await check_with_both_oracles(running, hold)


@pytest.mark.parametrize(("use_up", "reason"), [(fill, "full"), (use_up_inodes, "no_inodes")])
async def test_a_followers_disk_fills_up_and_is_freed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, use_up: Callable[[Path], Path], reason: str
) -> None:
    monkeypatch.setenv("ORDERBOOK_STORAGE__SEGMENT_BYTES", str(1 << 20))
    with small_file_system(tmp_path / "node-1", 240):
        async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running:
            full, other, _ = running.group.nodes
            listening = full.endpoints()
            assert listening is not None

            async def fill_up(seen: Recording) -> None:
                await running.make_leader(other)
                filler = use_up(full.directory)
                await running.api.snapshot(listening.clients)  # uses the reserved space
                while (await running.api.group(listening.clients, consistency="weak"))["disk"] != reason:
                    await seen.answered(1)
                await seen.answered(STEP_ANSWERS)
                assert full.running
                shutil.rmtree(filler)
                await running.caught_up()

            await check_with_both_oracles(running, fill_up)
