"""A group with a history, gateways behind a load balancer, and trading programs that can reach nothing else."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import aiohttp
import pytest

from orderbook.client.transport.http import Document
from orderbook.protocol.tokens import new_private_key
from orderbook.server.local_group import LocalGroup, ServiceProcess
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient, HistoryClient
from support.clients.isolated import copy
from support.gateway.spot_client import SECRET, key_entry, key_of

HERE = Path(__file__).parent
PAIR = "ETH/USDC"
SECONDS = 120.0
TOOLS = {"go-binance": "go", "xchange": "mvn", "quickfixgo": "go", "quickfixj": "mvn"}
UNSHARE = ("unshare", "--map-root-user", "--net")


def command_of(client: str, program: str) -> list[str | Path]:
    """Return the command that runs one of ``programs`` with a client. Skip the test if it cannot run here."""
    environment, source = Path(sys.prefix) / "clients" / client, HERE / "programs" / program
    if not (environment / "installed").exists():
        if client in TOOLS and shutil.which(TOOLS[client]) is None:
            pytest.skip(f"needs {TOOLS[client]}, to install {client}")
        if client == "quickfix-cpp" and not Path("/usr/include/quickfix").exists():
            pytest.skip("needs Debian's packages libquickfix-dev and g++")
        pytest.skip(f"{client} is not installed; make test-clients installs it")
    if source.suffix == ".py":
        return [environment / "bin" / "python", "-u", source]
    if source.suffix == ".java":
        return [
            "java",
            "-enableassertions",
            "-XX:TieredStopAtLevel=1",
            "--class-path",
            environment / "target/dependency/*",
            source,
        ]
    return [environment / program]


class Program:
    def __init__(self, process: asyncio.subprocess.Process, log: Path) -> None:
        self.process = process
        self._log = log

    @property
    def output(self) -> str:
        return self._log.read_text(errors="replace")

    async def until(self, condition: Callable[[], Awaitable[Any]]) -> None:
        while not await condition():
            assert self.process.returncode is None, self.output[-5000:]
            await asyncio.sleep(0.2)

    async def succeeds(self) -> None:
        """Wait for the exit. A program that trades until it is stopped watches for the end of its input."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        assert await self.process.wait() == 0, self.output[-5000:]

    async def result(self) -> Any:
        await self.succeeds()
        return json.loads(self.output.partition("RESULT ")[2].splitlines()[0])


class Exchange:
    """The programs trade as alice. The load balancer sends all new connections to the first running gateway."""

    def __init__(self, root: Path, group: LocalGroup, api: ApiClient, socket: str) -> None:
        self.root = root
        self.group = group
        self.api = api
        self._socket = socket
        self._gateways: list[tuple[ServiceProcess, int]] = []
        self._kills_at_answer = self._loses_answer = False
        self._programs: list[Program] = []
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self, http: aiohttp.ClientSession, gateways: int) -> None:
        pem = new_private_key()
        (self.root / "ed25519.pem").write_text(pem)
        (self.root / "keys.jsonl").write_bytes(key_entry("alice") + key_entry("alice", "ed25519", private_key=pem))
        for number in range(gateways):
            port = self.group.reserve_port()
            options = [f"--keys={self.root}/keys.jsonl", f"--port={port}", "--probe-port=0", "--orders=1000000"]
            command = ["gateway", "spot-api", *options, "--request-weight=1000000", f"--timeout={SECONDS}"]
            self._gateways.append((await self.group.start_service(f"gateway-{number}", command), port))
        for gateway, port in self._gateways:
            while not await _lists_symbols(http, port):
                assert gateway.running, gateway.log_file.read_text()
                await asyncio.sleep(0.1)
        for trader in ("alice", "bob", "carol"):
            await self.api.deposit(trader, "ETH", 10**4 * 10**8)
            await self.api.deposit(trader, "USDC", 10**7 * 10**8)

    @property
    def gateway_url(self) -> str:
        """The address of the gateway that is never killed."""
        return f"http://127.0.0.1:{self._gateways[-1][1]}"

    async def quote(self) -> None:
        """Give the book deep levels from 2999 down and from 3001 up, and a first trade."""
        ladder = [(side, 300_000 + step * n) for side, step in (("bid", -100), ("ask", 100)) for n in range(1, 6)]
        await self.api.place([_order("bob", side, price, 500_000) for side, price in ladder])
        await self.api.place(_order("carol", "bid", 300_100, 10))

    def keep_trading(self, trader: str) -> None:
        """Trade with the levels of ``quote`` several times a second."""

        async def trade() -> None:
            for turn in count():
                await self.api.place(_order(trader, *(("ask", 299_900), ("bid", 300_100))[turn % 2], 10))
                await asyncio.sleep(0.2)

        self._tasks.append(asyncio.create_task(trade()))

    async def populate(self) -> None:
        population = await self.group.start_service("population", ["population", "--traders=20", "--rate=2"])
        while not (await self.api.fills(PAIR))["fills"]:
            assert population.running, population.log_file.read_text()
            await asyncio.sleep(0.2)

    async def run(self, *command: str | Path) -> Program:
        """Start a program in a network namespace without a route."""
        log = self.root / f"program-{len(self._programs)}.log"
        keys = {"API_KEY": key_of("alice"), "API_SECRET": SECRET, "ED25519_KEY": key_of("ed25519")}
        isolated = [*UNSHARE, sys.executable, HERE / "isolated.py", self._socket]
        with log.open("wb") as output:
            process = await asyncio.create_subprocess_exec(
                *isolated,
                *command,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
                cwd=self.root,
                env={"PATH": os.environ["PATH"], "HOME": str(self.root), **keys},
                start_new_session=True,
            )
        self._programs.append(Program(process, log))
        return self._programs[-1]

    async def orders(self) -> list[Document]:
        """Return all orders of alice from the history."""
        history, found = HistoryClient(self.api), []
        while True:
            page = await history.orders(
                trader="alice", from_id=found[-1]["id"] + 1 if found else 1, consistency="strong"
            )
            found += page["orders"]
            if not page["more"]:
                return found

    async def kill_leader_and_gateway(self, program: Program, orders: int, *, lose_answer: bool) -> None:
        """Let the program place ``orders`` before, between and after the two failures.

        The gateway is killed at the moment at which it has answered an order. That answer can be lost with it.
        """
        await self._more_orders(program, orders)
        leader = None
        while leader is None:
            leader = (await self.api.group(consistency="strong"))["leader"]
        await self.group.kill(next(node for node in self.group.nodes if node.name == leader))
        await self._more_orders(program, orders)
        gateway = self._gateways[0][0]
        self._kills_at_answer, self._loses_answer = True, lose_answer

        async def is_killed() -> bool:
            return not gateway.running

        await program.until(is_killed)
        await self._more_orders(program, orders)
        assert (await self.api.invariants())["violations"] == []

    async def _more_orders(self, program: Program, more: int) -> None:
        wanted = len(await self.orders()) + more

        async def are_placed() -> bool:
            return len(await self.orders()) >= wanted

        await program.until(are_placed)

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def relay() -> None:
            with closing(writer), suppress(ConnectionError):  # the gateway was killed meanwhile
                answers, requests = await asyncio.open_connection("127.0.0.1", self._gateways[0][1])
                await asyncio.gather(copy(reader, requests), copy(answers, writer, self._passes))

        self._tasks.append(asyncio.create_task(relay()))

    def _passes(self, answer: bytes) -> bool:
        if self._kills_at_answer and b'"fills":' in answer:
            self._kills_at_answer = False
            self._gateways.pop(0)[0].process.kill()
            return not self._loses_answer
        return True

    async def close(self) -> None:
        for program in self._programs:
            if program.process.returncode is None:
                os.killpg(program.process.pid, signal.SIGKILL)
            await program.process.communicate(b"")
        for task in self._tasks:
            task.cancel()
        for task in self._tasks:
            with suppress(asyncio.CancelledError):
                await task


def _order(trader: str, side: str, price: int, quantity: int) -> Document:
    return {"trader": trader, "pair": PAIR, "side": side, "price": price, "quantity": quantity}


async def _lists_symbols(http: aiohttp.ClientSession, port: int) -> bool:
    with suppress(aiohttp.ClientConnectorError):
        async with http.get(f"http://127.0.0.1:{port}/api/v3/exchangeInfo") as response:
            return bool((await response.json())["symbols"])
    return False


def _skip_without_namespaces() -> None:
    if sys.platform != "linux" or subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this user cannot create a network namespace")


@asynccontextmanager
async def running_exchange(root: Path, nodes: int = 3, gateways: int = 2) -> AsyncIterator[Exchange]:
    _skip_without_namespaces()
    failures: list[BaseException] = []
    runtime = AsyncioRuntime(failures.append)
    pair = f"{PAIR}:tick=0.01:lot=0.001:maker_fee=0.1%:taker_fee=0.1%:reference_price=3000"
    group = LocalGroup(runtime, root, nodes, ["--accounts=spot", f"--pair={pair}"], history=True)
    try:
        await group.start({"ORDERBOOK_KEY": os.urandom(16).hex()})
        with TemporaryDirectory() as short:  # the path of a Unix socket has at most 107 bytes
            async with group.http_session() as http:
                api = ApiClient(runtime, http, group.addresses(), timeout=SECONDS)
                exchange = Exchange(root, group, api, f"{short}/gateways")
                try:
                    await exchange.start(http, gateways)
                    with closing(await asyncio.start_unix_server(exchange.accept, f"{short}/gateways")):
                        yield exchange
                finally:
                    await exchange.close()
    finally:
        await group.stop()
    assert failures == []
    for number in range(gateways):
        assert "Traceback" not in group.services[f"gateway-{number}"].log_file.read_text()
