"""Client histories of real processes stay linearizable under faults, and a corrupted history is detected."""

from __future__ import annotations

import asyncio
import shutil
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from support.linearizability.checker import NotLinearizable, linearize
from support.linearizability.models import Observed
from support.process.histories import DEPTH, PAIR, HttpBookModel, Recording
from support.process.processes import SECONDS, Running, running_group, until
from support.process.relays import relayed_group
from support.process.small_disks import fill, small_file_system

STEP_ANSWERS = 40  # answers between two faults


@asynccontextmanager
async def recorded(running: Running) -> AsyncIterator[Recording]:
    """Record a history during the block, and check it on exit."""
    recording = Recording(running)
    recording.start()
    try:
        await recording.answered(STEP_ANSWERS)
        yield recording
        await recording.answered(STEP_ANSWERS)
        await recording.check()
        await running.agreed()
    finally:
        await recording.stop()


async def test_while_leaders_are_killed(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running, recorded(running) as seen:
        for _ in range(2):
            leader = await running.leader()
            await running.group.kill(leader)
            await seen.answered(STEP_ANSWERS)
            await running.group.start_node(leader)
            await running.caught_up()
        changed = [
            operation._replace(answer=((), ())) if operation.call == Observed() and operation.answer[0] else operation
            for operation in seen.history
        ]
        assert changed != seen.history
        with pytest.raises(NotLinearizable):  # the checker detects the corruption
            linearize(changed, HttpBookModel(DEPTH))


async def test_while_all_are_killed_at_once(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running, recorded(running):
        for node in running.group.nodes:
            await running.group.kill(node)
        await running.group.start()
        await running.caught_up()


async def test_while_leaders_hang_and_come_back(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=[PAIR]) as running, recorded(running) as seen:
        leader = await running.leader()
        assert leader.process is not None
        leader.process.send_signal(signal.SIGSTOP)
        await seen.answered(STEP_ANSWERS)
        leader.process.send_signal(signal.SIGCONT)
        await running.caught_up()


@pytest.mark.skipif(sys.platform != "linux", reason="finds the dialling process in /proc")
async def test_while_the_leader_is_cut_off_from_the_others(tmp_path: Path) -> None:
    async with (
        asyncio.timeout(SECONDS),
        relayed_group(tmp_path, pairs=[PAIR]) as (running, relays),
        recorded(running) as seen,
    ):
        leader = await running.leader()
        await relays.cut_off(leader.name)
        await seen.answered(STEP_ANSWERS)
        await until(lambda: relays.bytes_held, "the partition holds back traffic")
        await relays.release()
        await running.caught_up()


@pytest.mark.skipif(sys.platform != "linux", reason="finds the dialling process in /proc")
async def test_during_two_one_way_partitions(tmp_path: Path) -> None:
    async with (
        asyncio.timeout(SECONDS),
        relayed_group(tmp_path, pairs=[PAIR]) as (running, relays),
        recorded(running) as seen,
    ):
        leader = await running.leader()
        one, other = (node.name for node in running.group.nodes if node is not leader)
        await relays.hold((leader.name, one), (one, other))
        await seen.answered(STEP_ANSWERS)
        await until(lambda: relays.bytes_held, "the partition holds back traffic")
        await relays.release()
        await running.caught_up()


async def test_while_the_leaders_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ORDERBOOK_STORAGE__SEGMENT_BYTES", str(1 << 20))
    with small_file_system(tmp_path / "node-1", 240):
        async with (
            asyncio.timeout(SECONDS),
            running_group(tmp_path, pairs=[PAIR]) as running,
            recorded(running) as seen,
        ):
            full = running.group.nodes[0]
            await running.make_leader(full)
            others = fill(full.directory)
            await until_another_leads(running, full.name)
            await seen.answered(STEP_ANSWERS)
            shutil.rmtree(others)
            if not full.running:
                await running.group.start_node(full)
            await running.caught_up()


async def until_another_leads(running: Running, name: str) -> None:
    while (await running.leader()).name == name:  # noqa: ASYNC110 - the group must be polled
        await asyncio.sleep(0.05)
