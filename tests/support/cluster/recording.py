"""Record and check the history of clients that run in the cluster.

A pod with the group's image runs ``recorded.recorder`` against the client Service. The test process checks the history
with ``recorded.oracles``.
"""

from __future__ import annotations

import secrets
from collections.abc import AsyncIterator, Set
from contextlib import asynccontextmanager
from pathlib import Path

from support.cluster.api import eventually
from support.cluster.client_pod import ClientPod, lines
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest
from support.linearizability.checker import NotLinearizable, Undecided
from support.recorded import recorder
from support.recorded.history import Unfinished, parse
from support.recorded.oracles import HistoryBroken, check

FIRST_IDS = (1 << 40, 1 << 48)  # range of the random first order id of a run, below the ids that the group assigns
STEP_OPERATIONS = 60  # between two faults; ten for each client
NEWEST_LINES = 300
INCREMENTS = {"tickSize": "0.01", "lotSize": "0.001"}


class Recording:
    """One run of the clients, on unused pairs."""

    def __init__(self, group: GroupUnderTest, pairs: list[str], node: str) -> None:
        first_id = secrets.SystemRandom().randrange(*FIRST_IDS)
        program = Path(recorder.__file__).read_text()
        self._pod = ClientPod(group, "recorder", ["python3", "-c", program, str(first_id), *pairs], node)
        self._group = group

    async def wait_for_progress(self) -> None:
        """Wait until ``STEP_OPERATIONS`` more operations have completed."""
        before = await self._operations()

        async def has_progressed() -> bool:
            assert await self._pod.phase() == "Running", f"the clients ended: {await self._tail()}"
            return await self._operations() >= before + STEP_OPERATIONS

        await eventually(has_progressed, "clients get answers", LONG, 0.5)

    async def start(self) -> None:
        await self._pod.start()
        await self.wait_for_progress()

    async def end(self) -> str:
        """Stop the clients and return the complete log of the pod."""
        await self._pod.terminate()

        async def ended() -> bool:
            return await self._pod.phase() in ("Succeeded", "Failed")

        await eventually(ended, "the clients stopped", LONG)
        return await self._pod.log()

    async def remove(self) -> None:
        await self._pod.remove()

    async def _operations(self) -> int:
        numbers = [line["operation"]["number"] for line in lines(await self._tail()) if "operation" in line]
        return max(numbers, default=0)

    async def _tail(self) -> str:
        return await self._group.kubectl("logs", self._pod.name, f"--tail={NEWEST_LINES}")


@asynccontextmanager
async def recorded(
    group: GroupUnderTest, figures: Figures, what: str, directory: Path, node: str = "", others: Set[str] = frozenset()
) -> AsyncIterator[Recording]:
    """Run recording clients during the block, then check their history.

    ``what`` names the scenario in figures and errors. An invalid history is saved in ``directory``. ``node`` is the
    cluster node for the clients. ``others`` are traders that use other pairs at the same time.
    """
    recording = Recording(group, await _new_pairs(group), node)
    try:
        await recording.start()
        yield recording
        await recording.wait_for_progress()
        text = await recording.end()
    finally:
        await recording.remove()
    try:
        history = parse(text)._replace(others=others)
        check(history)
    except (HistoryBroken, NotLinearizable, Undecided, Unfinished) as error:
        file = directory / "history.jsonl"
        file.write_text(text)
        raise AssertionError(f"{what}: {error}\nthe history: {file}") from error
    figures.note(f"{what}: history", history.counts())


async def _new_pairs(group: GroupUnderTest) -> list[str]:
    """Add two new pairs to the group and return their names."""
    known = (await group.get())["spec"]["pairs"]
    base = f"H{secrets.token_hex(4).upper()}"
    more = [{"base": base, "quote": quote, **INCREMENTS} for quote in ("EUR", "USD")]
    await group.change(pairs=[*known, *more])
    await group.until("has the pairs", lambda resource: resource["status"]["pairs"] == len(known) + len(more))
    return [f"{pair['base']}/{pair['quote']}" for pair in more]
