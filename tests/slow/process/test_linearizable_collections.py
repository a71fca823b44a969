"""The map and the lock stay linearizable while processes are killed and paused, and the queue loses no job."""

from __future__ import annotations

import asyncio
import json
import signal
import sys
from collections import Counter
from pathlib import Path

import pytest

from support.linearizability.checker import UNKNOWN, NotLinearizable, Operation, by_part, linearize
from support.linearizability.collection_models import KeyModel, ResourceModel
from support.ports import free_ports
from support.process import collection_member
from support.process.processes import SECONDS
from support.waiting import until

NAMES = ("0", "1", "2")


class Members:
    """Three processes, and the history of their calls."""

    def __init__(self, directory: Path) -> None:
        first = free_ports(3)
        self._directory, self._ports = directory, [str(first + number) for number in range(3)]
        self._readers: list[asyncio.Task[None]] = []
        self.processes: dict[str, asyncio.subprocess.Process] = {}
        self.operations: dict[int, Operation] = {}
        self.successes: Counter[tuple[str, str]] = Counter()  # by member and method
        self.leaders: dict[str, str] = {}  # by a method of the collection
        self.taken: list[tuple[int, int]] = []  # item, attempt

    async def start(self, name: str) -> None:
        command = sys.executable, "-P", collection_member.__file__, name, *self._ports
        self.processes[name] = await asyncio.create_subprocess_exec(*command, cwd=self._directory, stdout=-1)
        self._readers.append(asyncio.create_task(self._read(name, self.processes[name].stdout)))

    async def _read(self, name: str, lines: asyncio.StreamReader) -> None:
        async for line in lines:
            kind, number, at, value = json.loads(line)
            if kind == "call":
                self.operations[number] = Operation(name, tuple(value), UNKNOWN, at)
            elif kind == "answer":
                self.operations[number] = self.operations[number]._replace(answer=value, returned=at)
                self.successes[name, self.operations[number].call[0]] += bool(value)
            elif kind == "took":
                self.taken.append((number, at))
            elif value is not None:
                self.leaders[number] = value

    async def progress(self, *names: str) -> None:
        """Wait until these members have used all collections."""
        before = self.successes.copy()

        def is_enough() -> bool:
            assert all(self.processes[name].returncode is None for name in names), "a member has exited"
            new = self.successes - before
            acquired = sum(new[name, "acquire"] for name in names)
            return acquired >= 5 and all(new[name, "get"] >= 5 and new[name, "enqueue"] for name in names)

        await until(is_enough, f"calls of {names}", seconds=SECONDS, every=0.05)

    async def kill(self, name: str) -> None:
        if self.processes[name].returncode is None:
            self.processes[name].kill()
        await self.processes[name].wait()

    async def close(self) -> None:
        await asyncio.gather(*map(self.kill, self.processes), *self._readers)

    def answered(self, method: str) -> list[tuple]:
        """Return the arguments of the calls that have succeeded."""
        done = (each for each in self.operations.values() if each.answer and each.answer is not UNKNOWN)
        return [each.call[2:] for each in done if each.call[0] == method]


async def disturb(members: Members) -> None:
    """Pause and kill the leaders of the map and of the lock, and then kill all members."""
    for method in ("get", "acquire"):
        for is_killed in (False, True):
            await members.progress(*NAMES)
            leader = members.leaders[method]
            await members.kill(leader) if is_killed else members.processes[leader].send_signal(signal.SIGSTOP)
            await members.progress(*set(NAMES) - {leader})
            await members.start(leader) if is_killed else members.processes[leader].send_signal(signal.SIGCONT)
    await asyncio.gather(*map(members.kill, NAMES))
    await asyncio.gather(*map(members.start, NAMES))
    await members.progress(*NAMES)


def check(history: list[Operation], model: object, wrong_answer: object) -> None:
    """Check a history, and that the check fails if a late answer is replaced."""
    linearize(history, model)
    last = max((each for each in history if type(each.answer) is int), key=lambda each: each.returned)
    with pytest.raises(NotLinearizable):
        linearize([each._replace(answer=wrong_answer) if each is last else each for each in history], model)


async def test_while_leaders_are_paused_and_killed_and_then_all_members(tmp_path: Path) -> None:
    members = Members(tmp_path)
    try:
        await asyncio.gather(*map(members.start, NAMES))
        await disturb(members)
        added = {item for (item,) in members.answered("enqueue")}
        await until(lambda: added <= {item for item, _ in members.taken}, "all jobs", seconds=SECONDS, every=0.05)
    finally:
        await members.close()

    parts = by_part(members.operations.values(), lambda call: call[1])
    for key in "ab":
        outdated = next(each.answer for each in parts[key] if type(each.answer) is int)
        check(parts[key], KeyModel(), outdated)
    timed = [each._replace(call=(*each.call, each.invoked, each.returned)) for each in parts["resource"]]
    check(timed, ResourceModel(collection_member.LEASE), 1)

    assert len(set(members.taken)) == len(members.taken), "each attempt has one worker"
    last_attempts = dict(sorted(members.taken))
    assert all(last_attempts[item] == attempt for item, attempt in members.answered("acknowledge"))
