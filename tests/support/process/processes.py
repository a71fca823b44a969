"""Start, observe and stop groups of real node processes."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp

from orderbook import AsyncClient
from orderbook.bench.nodes import client_of, define_pairs, until_applied, until_online
from orderbook.bench.order_flow import OrderFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.bench.paced_load import EventReader, PacedTrader
from orderbook.client.errors import ApiRejected
from orderbook.protocol.responses import GroupResponse
from orderbook.server.initial_market import with_steps
from orderbook.server.local_group import LocalGroup, NodeProcess, last_lines
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import OutcomeUnknown
from support import waiting
from support.client.json_api import ApiClient
from support.ports import free_ports


def path_with(folder: str) -> str:
    """Return a PYTHONPATH on which a process finds the ``sitecustomize`` of this folder."""
    return os.pathsep.join(filter(None, [str(Path(__file__).with_name(folder)), os.getenv("PYTHONPATH")]))


SECONDS = 200.0  # timeout for steps that are quick on an idle machine
KEY = f"the key of the tests {os.getpid()}"  # a node of a parallel test can get the peer port of a killed one
ENVIRONMENT = {"ORDERBOOK_KEY": KEY}
# The environment for tests that depend on which node leads. A stall below five seconds causes no election. The start
# and the failover after a kill are as quick as usual.
STABLE_LEADER = {
    **ENVIRONMENT,
    "ORDERBOOK_RAFT__ELECTION_TIMEOUT": "5",
    "PYTHONPATH": path_with("stable_leader"),
}
LIKE_MACOS = {**ENVIRONMENT, "PYTHONPATH": path_with("like_macos")}
LIKE_WINDOWS = {"PYTHONPATH": path_with("like_windows")}
ORDERBOOK = (sys.executable, "-m", "orderbook")
BATCH = 50

until = partial(waiting.until, seconds=SECONDS, every=0.02)


class Running(NamedTuple):
    """A group that is online. ``api`` uses any of its nodes."""

    group: LocalGroup
    runtime: AsyncioRuntime
    http: aiohttp.ClientSession
    api: ApiClient

    @property
    def nodes(self) -> str:
        """The addresses in the format of ``--node``."""
        return ",".join(self.group.addresses())

    async def leader(self) -> NodeProcess:
        name = None
        while name is None:  # a node can lose its leader between the strong read and its answer
            name = (await self.api.group(consistency="strong"))["leader"]
        return next(node for node in self.group.nodes if node.name == name)

    async def make_leader(self, node: NodeProcess) -> None:
        """Transfer the leadership to ``node``. A transfer fails if a node stalls for an election timeout."""
        while await self.leader() is not node:
            with suppress(ApiRejected, OutcomeUnknown):
                await self.api.transfer(node.name)

    async def caught_up(self) -> None:
        """Wait until all nodes are online and have applied what is committed now. Use it under load."""
        index = (await self.api.group(consistency="strong"))["index"]
        async with client_of(self.group) as client:
            while True:
                statuses = await until_online(client, self.group)
                if all(status.online and status.applied >= index for status in statuses):
                    return
                await asyncio.sleep(0.02)

    async def until_metric(self, line: str) -> None:
        """Wait until the metrics of the first node contain ``line``."""
        while True:
            async with self.http.get(f"{self.group.nodes[0].endpoints().probes}/metrics") as response:
                if line in (await response.text()).splitlines():
                    return
            await asyncio.sleep(0.05)

    async def settled(self) -> list[GroupResponse]:
        """Wait until all nodes are online with the same applied index, and return their statuses."""
        async with client_of(self.group) as client:
            while True:
                statuses = await until_applied(client, self.group)
                if all(status.online for status in statuses):  # nodes that have applied nothing also have one index
                    return statuses
                await asyncio.sleep(0.02)

    async def agreed(self) -> list[GroupResponse]:
        """Like ``settled``, but also assert that the state hashes are equal."""
        statuses = await self.settled()
        hashes = {status.name: status.state_hash for status in statuses}
        assert len(set(hashes.values())) == 1, f"the state hashes differ: {hashes}"
        return statuses


@asynccontextmanager
async def running_group(
    root: Path,
    size: int = 3,
    pairs: Iterable[str] = (),
    environment: Mapping[str, str] = ENVIRONMENT,
    *,
    history: bool = False,
) -> AsyncIterator[Running]:
    """Run ``size`` nodes with their data under ``root``. Each keeps its client port across restarts."""
    runtime = AsyncioRuntime(raise_it)
    options = [part for pair in pairs for part in ("--pair", with_steps(pair))]
    group = LocalGroup(runtime, root, size, options, free_ports(size), history=history)
    async with aiohttp.ClientSession() as http:
        try:
            await group.start(environment)
            api = ApiClient(runtime, http, group.addresses(), timeout=SECONDS)
            running = Running(group, runtime, http, api)
            await running.settled()
            yield running
        except BaseException:
            for node in group.nodes:
                print(f"--- {node.name}: {last_lines(node.log_file, 20)}")
            raise
        finally:
            await end_group(group)


async def end_group(group: LocalGroup) -> None:
    for node in group.nodes:
        if node.running and node.process is not None:
            node.process.send_signal(signal.SIGCONT)
    try:
        async with asyncio.timeout(SECONDS):
            await group.stop()
    except TimeoutError:
        for node in group.nodes:
            await group.kill(node)
        raise


async def under_load(running: Running, job: Callable[[], Awaitable[None]], rate: int = 2000) -> int:
    """Run ``job`` while a client sends orders, and return the number of acknowledged commands.

    Assert that each of them is in the log exactly once, and that all nodes have the same state.
    """
    ledger = OrderLedger()
    answered, ended = asyncio.Event(), asyncio.Event()

    def on_answer(answer: Any, _sent: float) -> None:
        ledger.answered(BATCH, answer.log_index, answer.first_ordinal, answer.events)
        answered.set()

    async with AsyncClient(running.nodes, timeout=SECONDS) as client:
        await define_pairs(client)
        reader = EventReader(client, ledger)
        await reader.ready()
        trader = PacedTrader(client, OrderFlow(1), BATCH, on_answer)
        sending = asyncio.create_task(trader.run(BATCH / rate, ended))
        try:
            for step in (answered.wait, job):
                await step()
                answered.clear()
            await answered.wait()  # orders are still answered after the step
            ended.set()
            await sending
            statuses = await running.agreed()
            await reader.reached(statuses[0].applied)
        finally:
            sending.cancel()
            with suppress(asyncio.CancelledError):
                await sending
            trader.close()
            await reader.close()
    assert not trader.errors, f"{len(trader.errors)} batches failed, the first with {trader.errors[0]!r}"
    assert not ledger.lost and not ledger.duplicated, f"{ledger.lost} lost, {ledger.duplicated} duplicated"
    assert ledger.acknowledged == trader.commands > 0, f"{ledger.acknowledged} of {trader.commands} answered"
    return ledger.acknowledged


class Finished(NamedTuple):
    code: int
    out: str
    err: str


async def start_command(*arguments: object, program: Iterable[object] = ORDERBOOK) -> asyncio.subprocess.Process:
    """Start ``orderbook`` as a subprocess."""
    words = [str(argument) for argument in (*program, *arguments)]
    pipe = asyncio.subprocess.PIPE
    return await asyncio.create_subprocess_exec(*words, stdout=pipe, stderr=pipe)


async def finish(process: asyncio.subprocess.Process) -> Finished:
    try:
        async with asyncio.timeout(SECONDS):
            out, err = await process.communicate()
    except TimeoutError:
        process.kill()
        raise
    assert process.returncode is not None
    return Finished(process.returncode, out.decode(), err.decode())


async def command(*arguments: object) -> Finished:
    return await finish(await start_command(*arguments))


class Local:
    """A running ``local`` or ``sandbox``. ``nodes`` has the format of ``--node``; ``ended`` is set after its exit."""

    nodes: str
    ended: Finished

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process
        self.printed = ""

    async def line(self, pattern: str) -> re.Match[str]:
        """Read the output until a line matches."""
        async with asyncio.timeout(SECONDS):
            async for line in self.process.stdout:
                self.printed += line.decode()
                if found := re.match(pattern, line.decode()):
                    return found
        raise AssertionError(f"no line matches {pattern!r}:\n{self.printed}{await self.process.stderr.read()}")


def local(
    directory: Path, *options: object, program: Iterable[object] = ORDERBOOK
) -> AbstractAsyncContextManager[Local]:
    """Run ``orderbook local`` until it has printed its addresses. Send SIGINT on exit."""
    return _announced(("local", "--dir", directory, "--auth", "none", "--port", 0, *options), program)


def sandbox(
    directory: Path, *options: object, program: Iterable[object] = ORDERBOOK
) -> AbstractAsyncContextManager[Local]:
    """Run ``orderbook sandbox`` until its books have orders. Send SIGINT on exit."""
    return _announced(("sandbox", "--dir", directory, "--port", 0, *options), program)


@asynccontextmanager
async def _announced(arguments: Iterable[object], program: Iterable[object]) -> AsyncIterator[Local]:
    running = Local(await start_command(*arguments, program=program))
    try:
        running.nodes = (await running.line(".*export ORDERBOOK_NODES=(.*)"))[1]
        yield running
    finally:
        with suppress(ProcessLookupError):
            running.process.send_signal(signal.SIGINT)
        running.ended = await finish(running.process)


def json_lines(text: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in text.splitlines()]


def raise_it(error: BaseException) -> None:
    raise error
