"""Simulated WebSockets, on which the real ``Peers`` runs with its handshake, discovery and admission.

Messages are delayed and keep their order. When a process ends, its machine closes its sockets. After a power failure,
the sockets stay silent until the machine starts again. This network has no partitions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from random import Random

from aiohttp import WSMessage, WSMsgType

from raftgroup.network.connection import DialFailed
from raftgroup.network.messages import Reason
from raftgroup.network.peers import Peers
from support.simulation.runtime import SimulatedRuntime

PORT = 1
DELAY = (0.0002, 0.01)  # seconds
_CLOSED = WSMessage(WSMsgType.CLOSED, None, None)


class Socket:
    """One end of a connection, with the part of aiohttp's interface that ``Connection`` uses."""

    transport = None
    close_code = None

    def __init__(self, runtime: SimulatedRuntime, random: Random) -> None:
        self.other_end = self
        self._runtime = runtime
        self._random = random
        self._received: asyncio.Queue[WSMessage] = asyncio.Queue()
        self._last_arrival = 0.0
        self._closed = False

    async def receive(self) -> WSMessage:
        return await self._received.get()

    async def send_bytes(self, data: bytes) -> None:
        if not self._closed:
            self.other_end._deliver(WSMessage(WSMsgType.BINARY, data, None))

    async def close(self, *, code: int, message: bytes) -> None:
        self.abort()

    def abort(self) -> None:
        if self._runtime.alive:
            self.reset()

    def reset(self) -> None:
        """Close both ends, even if the process at this end no longer runs."""
        if not self._closed:
            self._closed = True
            self._deliver(_CLOSED)
            self.other_end._deliver(_CLOSED)

    def _deliver(self, message: WSMessage) -> None:
        scheduler = self._runtime.scheduler
        self._last_arrival = max(self._last_arrival, scheduler.now + self._random.uniform(*DELAY))
        scheduler.at(self._last_arrival, self._runtime, self._received.put_nowait, message)


class SocketNetwork:
    """Connects processes by the names of their machines. Each process has the addresses of ``members``."""

    def __init__(self, random: Random, members: Sequence[str]) -> None:
        self.random = random
        self.members = members
        self.processes: dict[str, SimulatedPeers] = {}  # by machine; the last one, which may have ended

    def attach(self, name: str, runtime: SimulatedRuntime) -> SimulatedPeers:
        """Start the connections of a process that runs as the member ``name``."""
        self.reset(runtime.name)
        peers = self.processes[runtime.name] = SimulatedPeers(self, runtime, name)
        return peers

    def reset(self, machine: str) -> None:
        """Close all connections of a machine."""
        if machine in self.processes:
            for socket in self.processes[machine].sockets:
                socket.reset()


class SimulatedPeers(Peers):
    """``Peers`` without its HTTP server and client."""

    def __init__(self, network: SocketNetwork, runtime: SimulatedRuntime, name: str) -> None:
        super().__init__(runtime, name, "simulated", machine=runtime.name)
        self.runtime = runtime
        self.sockets: list[Socket] = []
        self._network = network
        self._connector = self  # type: ignore[assignment]  # only ``connect`` is used
        self._advertised = f"{self.machine}:{PORT}"
        runtime.spawn(self._ping(), "ping peers")
        for member in network.members:
            if member != name:
                self.discovery.add(f"{member}:{PORT}")
        self.discovery.start()

    async def connect(self, address: str) -> Socket:
        random = self._network.random
        await asyncio.sleep(random.uniform(*DELAY))
        acceptor = self._network.processes.get(address.partition(":")[0])
        if acceptor is None or not acceptor.runtime.alive:
            raise DialFailed(Reason.UNREACHABLE, "connection refused")
        dialled, accepted = Socket(self.runtime, random), Socket(acceptor.runtime, random)
        dialled.other_end, accepted.other_end = accepted, dialled
        self.sockets.append(dialled)
        acceptor.sockets.append(accepted)
        acceptor.runtime.call_soon(acceptor._accept_socket, accepted, self.machine)
        return dialled

    def _accept_socket(self, socket: Socket, machine: str) -> None:
        if self.names.paused:
            socket.abort()
        else:
            link = self._begin(socket, machine, dial=0)  # type: ignore[arg-type]
            self.runtime.spawn(self._run(link), f"read from {machine}")

    def admits(self, other: SimulatedPeers) -> bool:
        """Return whether the live connection for the name of ``other`` leads to that process."""
        link = self._live.get(other.name)
        return self.runtime.alive and link is not None and link.peer is not None and link.peer.process == other._process
