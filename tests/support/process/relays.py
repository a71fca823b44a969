"""Network partitions between real processes, made with a relay in front of each node's peer port.

Every node advertises its relay, so all peer connections pass through one. A relay identifies the connecting process
through /proc (Linux only). It can hold the traffic between two nodes in either direction. The connection then stays
open without delivering data, as if packets were dropped.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import aiohttp

from orderbook.server.endpoints import Endpoints
from orderbook.server.initial_market import with_steps
from orderbook.server.local_group import LocalGroup, NodeProcess, last_lines
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient
from support.network.relay import Gate, Relay
from support.ports import free_ports
from support.process.processes import ENVIRONMENT, SECONDS, Running, end_group, raise_it

Link = tuple[str, str]  # from node, to node


class RelayedNode(NodeProcess):
    """A node that its peers reach at ``relay_port``."""

    relay_port = 0

    def endpoints(self) -> Endpoints | None:
        found = super().endpoints()
        return found and found._replace(peers=f"127.0.0.1:{self.relay_port}")

    def peer_port(self) -> int:
        found = super().endpoints()
        return int(found.peers.rpartition(":")[2]) if found is not None else 0


class NodeRelay(Relay):
    """The relay in front of a node, which has another peer port after each start."""

    def __init__(self, node: RelayedNode, relays: Relays) -> None:
        super().__init__(0)
        self._node = node
        self._relays = relays

    def route(self, client_port: int) -> tuple[int, Gate, Gate]:
        dialler, name, gate = self._relays.dialler(client_port, self.port), self._node.name, self._relays.gate
        return self._node.peer_port(), partial(gate, (dialler, name)), partial(gate, (name, dialler))


class Relays:
    """The relays of a group. Nodes are identified by name."""

    def __init__(self, nodes: Iterable[RelayedNode]) -> None:
        self._nodes = list(nodes)
        self._held: set[Link] = set()
        self._changed = asyncio.Condition()
        self._relays = [NodeRelay(node, self) for node in self._nodes]
        self.bytes_held = 0  # bytes that were delayed on a held link

    async def start(self) -> None:
        for node, relay in zip(self._nodes, self._relays, strict=True):
            node.relay_port = (await relay.start()).port

    async def close(self) -> None:
        for relay in self._relays:
            await relay.close()

    async def hold(self, *links: Link) -> None:
        """Stop forwarding on these links without closing their connections."""
        self._held.update(links)

    async def cut_off(self, name: str) -> None:
        others = [node.name for node in self._nodes if node.name != name]
        await self.hold(*((name, other) for other in others), *((other, name) for other in others))

    async def release(self) -> None:
        """Resume forwarding on all links and deliver the held data."""
        self._held.clear()
        async with self._changed:
            self._changed.notify_all()

    async def gate(self, link: Link, data: bytes) -> None:
        """Return when ``link`` is not held. The end of a connection passes at once."""
        if data and link in self._held:
            self.bytes_held += len(data)
            async with self._changed:
                await self._changed.wait_for(lambda: link not in self._held)

    def dialler(self, port: int, relay_port: int) -> str:
        """Return the name of the node that owns the socket between these ports."""
        inode = _inode_of(port, relay_port)
        for node in self._nodes:
            if node.process is not None and node.running and _holds(node.process.pid, inode):
                return node.name
        return "?"  # the socket is already closed


def _inode_of(local: int, remote: int) -> str:
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        fields = line.split()
        if [int(end.rpartition(":")[2], 16) for end in fields[1:3]] == [local, remote] and fields[9] != "0":
            return fields[9]
    return ""


def _holds(process: int, inode: str) -> bool:
    directory = f"/proc/{process}/fd"
    with suppress(OSError):
        for entry in os.listdir(directory):
            with suppress(OSError):
                if os.readlink(f"{directory}/{entry}") == f"socket:[{inode}]":
                    return True
    return False


class RelayedGroup(LocalGroup):
    def __init__(self, runtime: AsyncioRuntime, root: Path, size: int, options: list[str], client_port: int) -> None:
        super().__init__(runtime, root, size, options, client_port)
        self.relayed = [RelayedNode(node.name, node.directory) for node in self.nodes]
        self.nodes = list(self.relayed)
        self.relays = Relays(self.relayed)

    async def start_node(self, node: NodeProcess) -> None:
        assert isinstance(node, RelayedNode)
        self._environment = {**self._environment, "ORDERBOOK_ADVERTISE": f"127.0.0.1:{node.relay_port}"}
        await super().start_node(node)


@asynccontextmanager
async def relayed_group(root: Path, pairs: Iterable[str] = ()) -> AsyncIterator[tuple[Running, Relays]]:
    """Like ``running_group``, for three nodes with relays between them."""
    runtime = AsyncioRuntime(raise_it)
    options = [part for pair in pairs for part in ("--pair", with_steps(pair))]
    group = RelayedGroup(runtime, root, 3, options, free_ports(3))
    await group.relays.start()
    async with aiohttp.ClientSession() as http:
        try:
            await group.start(ENVIRONMENT)
            running = Running(group, runtime, http, ApiClient(runtime, http, group.addresses(), timeout=SECONDS))
            await running.settled()
            yield running, group.relays
        except BaseException:
            for node in group.nodes:
                print(f"--- {node.name}: {last_lines(node.log_file, 20)}")
            raise
        finally:
            await group.relays.release()
            await end_group(group)
            await group.relays.close()
