"""Run ``orderbook load-test`` in a pod, to load a group during a test and check the outcome of every order."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from support.cluster.api import eventually
from support.cluster.client_pod import ClientPod, lines
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest

RATE, BATCH = 300, 10  # commands per second, commands per batch


class Soak:
    """One run of the load. ``summary`` is empty until it has ended."""

    def __init__(self, group: GroupUnderTest, node: str = "") -> None:
        command = ["orderbook", "load-test", "--json", "--rate", str(RATE), "--batch", str(BATCH)]
        self._pod = ClientPod(group, "soak", command, node)
        self.summary: dict[str, Any] = {}

    async def acknowledged(self) -> int:
        """Return the number of commands acknowledged so far."""
        seconds = lines(await self._pod.log())
        return int(seconds[-1]["acknowledged"]) if seconds else 0

    async def wait_for_progress(self) -> None:
        """Wait until two more seconds' worth of commands have been acknowledged."""
        before = await self.acknowledged()

        async def has_progressed() -> bool:
            assert await self._pod.phase() == "Running", f"the load ended: {await self._pod.log()}"
            return await self.acknowledged() > before + 2 * RATE

        await eventually(has_progressed, "orders are acknowledged", LONG, 0.5)

    async def start(self) -> None:
        await self._pod.start()
        await self.wait_for_progress()

    async def stop(self) -> None:
        await self._pod.terminate()

    async def read_summary(self) -> None:
        """Wait until the stopped load has its outstanding answers, and set ``summary``."""

        async def ended() -> bool:
            return await self._pod.phase() in ("Succeeded", "Failed")

        await eventually(ended, "the load ended", LONG)
        log = await self._pod.log()
        self.summary = lines(log)[-1]
        assert "lost" in self.summary, f"the load printed no summary: {log[-3000:]}"

    async def remove(self) -> None:
        await self._pod.remove()


@asynccontextmanager
async def under_load(group: GroupUnderTest, figures: Figures, what: str, node: str = "") -> AsyncIterator[Soak]:
    """Load the group during the block, then assert that no order failed, was lost or was duplicated.

    ``what`` names the scenario in figures and errors. ``node`` is the cluster node for the client.
    """
    soak = Soak(group, node)
    try:
        await soak.start()
        yield soak
        await soak.wait_for_progress()
        await soak.stop()
        await soak.read_summary()
    finally:
        await soak.remove()
    summary = soak.summary
    figures.note(f"{what}: longest time without an answer (ms)", summary["longest_gap_ms"])
    figures.note(f"{what}: latency of a batch (ms)", summary["latency_ms"])
    figures.note(f"{what}: commands acknowledged", summary["acknowledged"])
    bad = {name: summary[name] for name in ("lost", "duplicated", "failed") if summary[name]}
    assert not bad, f"{what}: {bad}; {summary}"
    assert summary["acknowledged"] == summary["sent"]
