"""The oracles accept a history recorded from real processes, and reject its corruptions."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from support.linearizability.checker import NotLinearizable
from support.process.processes import Running, running_group
from support.recorded import recorder
from support.recorded.corruptions import BY_CLIENTS, OF_THE_LOG
from support.recorded.history import History, Unfinished, Write, parse
from support.recorded.oracles import HistoryBroken, _executed, check, check_black_box, check_log, without_concurrency

PAIRS = ["ETH/USDC", "BTC/USDC"]
SECONDS = 250.0
OPERATIONS = 60  # operations between two faults


class RecorderProcess:
    def __init__(self, process: asyncio.subprocess.Process, output: Path) -> None:
        self._process = process
        self._output = output

    async def more(self, operations: int) -> None:
        """Wait until this many more operations have ended."""
        wanted = self._ended() + operations
        while self._ended() < wanted:
            assert self._process.returncode is None, self._output.read_text()[-3000:]
            await asyncio.sleep(0.05)

    async def end(self) -> History:
        self._process.send_signal(signal.SIGTERM)
        await self._process.wait()
        return parse(self._output.read_text())

    async def kill(self) -> None:
        if self._process.returncode is None:
            self._process.kill()
            await self._process.wait()

    def _ended(self) -> int:
        return self._output.read_text().count('{"operation":')


@asynccontextmanager
async def recording(running: Running, output: Path) -> AsyncIterator[RecorderProcess]:
    command = [sys.executable, recorder.__file__, "1000000000", *PAIRS]
    environment = {**os.environ, "ORDERBOOK_NODES": running.nodes}  # as in a pod, it can't import support
    with output.open("wb") as file:
        process = await asyncio.create_subprocess_exec(*command, env=environment, stdout=file, stderr=file)
    recorded = RecorderProcess(process, output)
    try:
        yield recorded
    finally:
        await recorded.kill()


async def test_a_real_history_is_accepted_and_every_corruption_is_detected(tmp_path: Path) -> None:
    async with (
        asyncio.timeout(SECONDS),
        running_group(tmp_path, pairs=PAIRS) as running,
        recording(running, tmp_path / "history.jsonl") as recorded,
    ):
        await recorded.more(OPERATIONS)
        leader = await running.leader()
        await running.group.kill(leader)
        await recorded.more(OPERATIONS)
        await running.group.start_node(leader)
        await recorded.more(OPERATIONS)
        await running.caught_up()
        history = await recorded.end()
    check(history)
    counts = history.counts()
    assert counts["fills answered"] and counts["strong reads"], counts
    for corrupt in (*BY_CLIENTS, *OF_THE_LOG):
        with pytest.raises(HistoryBroken):
            check_log(corrupt(history))
    check_black_box(sequential := without_concurrency(history))
    for corrupt in BY_CLIENTS:
        with pytest.raises(NotLinearizable):
            check_black_box(corrupt(sequential))


def test_a_history_without_an_end_line_is_rejected() -> None:
    begin = '{"begin":{"pairs":["ETH/USDC"],"consumers":[[1,0],[1,0]]}}\n'
    with pytest.raises(Unfinished):
        parse(begin)


def test_writes_with_and_without_an_answer_are_found_in_a_shared_entry() -> None:
    entry = [{"event": "accepted", "order_id": id, "sequence": [9, id]} for id in range(5)]

    def write(outcome: str, *ids: int) -> Write:
        rows, events = tuple((recorder.PLACE, id) for id in ids), tuple(entry[id] for id in ids)
        return Write("alice", PAIRS[0], rows, 0.0, 1.0, outcome, 9, events)

    writes = [write("answered", 0), write("outcome_unknown", 1, 2), write("outcome_unknown", 3), write("answered", 4)]
    seen = tuple(one if one.answered else one._replace(index=0, events=()) for one in reversed(writes))
    assert _executed(History(seen, (), (), 9), {9: entry}) == writes
    for wrong in (seen[1:], (*seen, write("answered", 0)), (*seen, write("answered", 2))):
        with pytest.raises(HistoryBroken):
            _executed(History(wrong, (), (), 9), {9: entry})
