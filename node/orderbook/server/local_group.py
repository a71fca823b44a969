"""A group of node processes on this machine, for tests, benchmarks and the demo.

Each node has a directory below a common root. It contains the data, the log file and ``endpoints.json``, which the node
writes as soon as it listens. By default the operating system selects the ports, so groups never collide. *Services* are
other commands that run beside the nodes, such as the history. On Linux, all of them end with the process that started
them, even if it is killed.
"""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import aiohttp

from orderbook.client.credentials import trusting
from orderbook.server import local_tls
from orderbook.server.endpoints import Endpoints, forget_endpoints, read_endpoints
from orderbook.server.local_directory import process_file
from raftgroup.asyncio_runtime import end_with_parent
from raftgroup.lowlevel.client import DialledSocket
from raftgroup.runtime import Runtime
from raftgroup.storage import StoreOptions

TLS_DIRECTORY = "tls"
HISTORY_FILE = "history.sqlite"
START_SECONDS = 60.0
_SMALL_LOG = {"ORDERBOOK_STORAGE__SEGMENT_BYTES": str(StoreOptions().segment_bytes)}


class NodeProcess:
    """One node of the group. ``process`` is None before the first start."""

    def __init__(self, name: str, directory: Path) -> None:
        self.name = name
        self.directory = directory
        self.process: asyncio.subprocess.Process | None = None

    @property
    def log_file(self) -> Path:
        return self.directory / "node.log"

    def endpoints(self) -> Endpoints | None:
        """Return the node's addresses, or None while it doesn't listen yet."""
        return read_endpoints(self.directory)

    @property
    def running(self) -> bool:
        return self.process is not None and self.process.returncode is None


class ServiceProcess(NamedTuple):
    name: str
    log_file: Path
    process: asyncio.subprocess.Process

    @property
    def running(self) -> bool:
        return self.process.returncode is None


class NodeDied(RuntimeError):
    """A node process failed. The message ends with the last lines of its log."""


class LocalGroup:
    """``size`` nodes below ``root``. ``options`` are additional flags of ``orderbook node`` for all of them.

    The client port of node-1 is ``client_port``, and the other nodes use the ports after it. With 0, the operating
    system selects them. A restarted node keeps its client port. ``tls`` creates certificates for this group when it
    starts. ``history`` adds the service of this name, by default with a SQLite file below ``root``.

    Set ``measured`` for a benchmark on an idle machine. The nodes then have the large log segments of production, and
    the scheduler doesn't let them interrupt each other, which would cost latency beside other programs.
    """

    def __init__(
        self,
        runtime: Runtime,
        root: Path,
        size: int = 3,
        options: Sequence[str] = (),
        client_port: int = 0,
        *,
        tls: bool = False,
        measured: bool = False,
        history: bool = False,
    ) -> None:
        self.nodes = [NodeProcess(f"node-{number}", root / f"node-{number}") for number in range(1, size + 1)]
        self.services: dict[str, ServiceProcess] = {}
        self._root = root
        self._reserved_ports: list[socket.socket] = []
        self._runtime = runtime
        self._options = list(options)
        self._client_ports = [client_port + number if client_port else self.reserve_port() for number in range(size)]
        self._environment: dict[str, str] = {}
        self._measured = measured
        self._history_port = self.reserve_port() if history else 0
        self._certificates = (root / TLS_DIRECTORY).resolve() if tls else None

    @property
    def ca(self) -> Path | None:
        """Return the file with the CA certificate for clients (PEM), or None without TLS."""
        return self._certificates / local_tls.CA_FILE if self._certificates is not None else None

    def http_session(self) -> aiohttp.ClientSession:
        """Return a session that trusts the certificates of these nodes."""
        ca = self.ca
        connector = aiohttp.TCPConnector(ssl=trusting(ca) if ca is not None else True)
        return aiohttp.ClientSession(connector=connector, ws_response_class=DialledSocket)

    async def start(self, environment: Mapping[str, str] | None = None) -> None:
        """Start all nodes that aren't running, and wait until they listen. Raises NodeDied and TimeoutError.

        ``environment`` contains additional variables for this start and later ones.
        """
        self._environment = dict(environment or self._environment)
        for node in self.nodes:  # before the first start, since other commands count the directories
            node.directory.mkdir(parents=True, exist_ok=True)
        down = [node for node in self.nodes if not node.running]
        self._environment["ORDERBOOK_PAGE__NODES"] = ",".join(map(self.url, self._client_ports))
        if self._history_port:
            self._environment["ORDERBOOK_HISTORY__URL"] = self.url(self._history_port)
            self._environment.setdefault("ORDERBOOK_DATABASE", str(self._root / HISTORY_FILE))
        if self._certificates is not None:
            if len(down) == len(self.nodes):
                local_tls.write_certificates(self._certificates, self._runtime.wall_ms() / 1000)
            self._environment |= local_tls.environment(self._certificates)
        for node in down:
            forget_endpoints(node.directory)
        for node in down[:1]:
            await self.start_node(node)  # the others discover each other through this one
        started = await asyncio.gather(*(self.start_node(node) for node in down[1:]), return_exceptions=True)
        for error in started:
            if error is not None:
                raise error
        if self._history_port and not ("history" in self.services and self.services["history"].running):
            await self.start_service("history", ["history", "--port", str(self._history_port), "--probe-port", "0"])

    def url(self, port: int) -> str:
        """Return the URL of a port that uses TLS if the group does."""
        return f"{'http' if self._certificates is None else 'https'}://127.0.0.1:{port}"

    async def start_node(self, node: NodeProcess) -> None:
        """Start a node and wait until it listens. Raises NodeDied and TimeoutError."""
        node.directory.mkdir(parents=True, exist_ok=True)
        forget_endpoints(node.directory)
        known = [other.endpoints() for other in self.nodes if other is not node]
        command = [sys.executable, "-m", "orderbook", "node", "--name", node.name, "--data", str(node.directory)]
        command += ["--initial-size", str(len(self.nodes)), "--auth", "none", *self._options]
        port = self._client_ports[self.nodes.index(node)]
        command += ["--peer-port", "0", "--client-port", str(port), "--probe-port", "0"]
        for endpoints in known:
            if endpoints is not None:
                command += ["--peer", endpoints.peers]
        node.process = await self._spawn(command, node.log_file, {})
        await self._wait_until_listening(node)

    async def start_service(self, name: str, arguments: Sequence[str]) -> ServiceProcess:
        """Run ``orderbook`` with ``arguments`` as a client of the nodes, which must be listening."""
        log_file = self._root / f"{name}.log"
        variables = {"ORDERBOOK_NODES": ",".join(self.addresses()), "ORDERBOOK_CA": str(self.ca or "")}
        process = await self._spawn([sys.executable, "-m", "orderbook", *arguments], log_file, variables)
        service = self.services[name] = ServiceProcess(name, log_file, process)
        return service

    def reserve_port(self) -> int:
        """Return a free port. Linux doesn't assign it to another socket until ``stop``."""
        reserved = socket.socket()
        self._reserved_ports.append(reserved)
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port: int = reserved.getsockname()[1]
        if sys.platform != "linux":  # elsewhere, this socket would block the port for its user too
            reserved.close()
        return port

    async def _spawn(self, command: list[str], log_file: Path, variables: dict[str, str]) -> asyncio.subprocess.Process:
        with log_file.open("ab") as log, process_file(log_file) as id_file:
            return await asyncio.create_subprocess_exec(
                *command,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env={**({} if self._measured else _SMALL_LOG), **os.environ, **self._environment, **variables},
                start_new_session=True,
                pass_fds=[id_file],
                preexec_fn=partial(_prepare_child, os.getpid(), id_file, self._measured),
            )

    async def _wait_until_listening(self, node: NodeProcess) -> None:
        deadline = self._runtime.monotonic() + START_SECONDS
        while node.endpoints() is None:
            if not node.running:
                raise _died(node)
            if self._runtime.monotonic() > deadline:
                await self.kill(node)
                raise TimeoutError(f"{node.name} did not listen within {START_SECONDS} s: {last_lines(node.log_file)}")
            await asyncio.sleep(0.02)

    def check(self) -> None:
        """Raise NodeDied if a node has failed. Nodes that were stopped or killed are no error."""
        for node in self.nodes:
            if node.process is not None and (node.process.returncode or 0) > 0:
                raise _died(node)

    async def kill(self, node: NodeProcess | ServiceProcess) -> None:
        """Kill a node or a service with SIGKILL and wait until it has ended."""
        await self._signal(node, signal.SIGKILL)

    async def stop_node(self, node: NodeProcess) -> None:
        """Stop a node with SIGTERM and wait until it has ended."""
        await self._signal(node, signal.SIGTERM)

    async def stop(self) -> None:
        """Stop the services, the newest first, then all nodes at the same time. Wait until they have ended."""
        for service in reversed(self.services.values()):
            await self._signal(service, signal.SIGTERM)
        while self._reserved_ports:
            self._reserved_ports.pop().close()
        for node in self.nodes:
            if node.running and node.process is not None:
                node.process.send_signal(signal.SIGTERM)
        for node in self.nodes:
            if node.process is not None:
                await node.process.wait()

    async def _signal(self, node: NodeProcess | ServiceProcess, number: signal.Signals) -> None:
        if node.process is not None and node.running:
            node.process.send_signal(number)
            await node.process.wait()

    def addresses(self) -> list[str]:
        """Return the client URLs of the nodes that listen."""
        return [endpoints.clients for node in self.nodes if (endpoints := node.endpoints()) is not None]


def _died(node: NodeProcess) -> NodeDied:
    code = node.process and node.process.returncode
    last = last_lines(node.log_file, 1)
    reason = last if "the node can't start" in last else last_lines(node.log_file)  # such as a port that is in use
    return NodeDied(f"{node.name} ended with exit code {code}: {reason}")


def _prepare_child(parent: int, id_file: int, measured: bool) -> None:
    """Record the id of a new process, and set its scheduling and its death signal, before it runs the program."""
    os.write(id_file, b"%d" % os.getpid())
    if measured and hasattr(os, "SCHED_BATCH"):
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    end_with_parent(parent, signal.SIGTERM)


def last_lines(file: Path, count: int = 10) -> str:
    """Return the end of a log for an error message."""
    return "\n".join(file.read_text(errors="replace").splitlines()[-count:]) if file.exists() else "(no log)"
