"""A group of three members in this process, with real sockets and directories."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import aiohttp

from orderbook import AsyncClient
from orderbook.book import OrderBook, Resume
from orderbook.client.credentials import ClientCredentials
from orderbook.client.transport.gateway_stream import GatewayStream
from orderbook.protocol.tokens import unsigned
from orderbook.server.api.application import client_application
from orderbook.server.api.http.access import OpenAccess
from orderbook.server.api.streams.websockets import ClientSockets
from orderbook.server.feeds.publisher import Feeds
from raftgroup import Group, Network, ReplicaOptions
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.http_server import HttpServer
from raftgroup.storage import StoreOptions
from support.network.members import NETWORK
from support.ports import free_ports
from support.server.tokens import Minter

PAIR = "ETH/USDC"
NAMES = ("ada", "bea", "cyd")
KEY = b"the key of the tests"
OPTIONS = ReplicaOptions(tick=0.02, announce_every=0.02, snapshot_entries=200, tail_entries=20)
STORE = StoreOptions(
    segment_bytes=1 << 20,
    watermark_bytes=1 << 20,
    ballast_snapshot_bytes=1 << 20,
    stall_seconds=3600.0,  # a slow write must not cause a leader transfer
)
SECONDS = 30.0


class Nodes:
    """Use it as ``async with Nodes(tmp_path) as nodes``. At the end, it checks that no member has failed.

    With a ``minter``, the nodes require its tokens.
    """

    def __init__(self, root: Path, minter: Minter | None = None) -> None:
        self._minter = minter
        self._gateways = AsyncExitStack()
        self._failures: list[BaseException] = []  # of the gateways
        self.networks: dict[str, Network] = {}
        self.groups: dict[str, Group] = {}
        self.urls: dict[str, str] = {}
        self._root = root
        self._ports = {name: free_ports(1) for name in NAMES}
        self._running: dict[str, AsyncExitStack] = {}
        self._clients: list[AsyncClient] = []

    async def __aenter__(self) -> Self:
        for name in NAMES:
            await self.start(name)
        for name in NAMES:
            await self.groups[name].when(SECONDS).online()
        await self.groups[NAMES[0]].execute(Resume())  # changes nothing, but follows the definition of the pair
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        everyone = list(self.networks.values())
        await self._gateways.aclose()
        for client in self._clients:
            await client.close()
        for name in list(self._running):
            await self.stop(name)
        assert error is not None or [network.failure for network in everyone] == [None] * len(everyone)
        assert not self._failures

    async def start(self, name: str) -> None:
        stack = self._running[name] = AsyncExitStack()
        network = await stack.enter_async_context(Network(NETWORK, self._root / name))
        for other in self.networks.values():
            await network.discovery.sync_with(other.local.address, SECONDS)
            break
        self.networks[name] = network
        self.groups[name] = await network.join(OrderBook([PAIR]), key=KEY, options=OPTIONS, storage=STORE)
        member = self.groups[name]._member
        runtime = member.setup.runtime
        access = self._minter.access() if self._minter else OpenAccess()
        feeds, sockets = Feeds(runtime, member), ClientSockets(runtime, access)
        server = HttpServer(runtime, client_application(runtime, member, feeds, access, sockets=sockets))
        stack.push_async_callback(server.close)
        stack.callback(sockets.close)
        stack.callback(feeds.close)
        await server.start("127.0.0.1", self._ports[name])
        self.urls[name] = server.url

    async def stop(self, name: str) -> None:
        del self.networks[name], self.groups[name]
        await self._running.pop(name).aclose()

    def client(self, *names: str, **options: Any) -> AsyncClient:
        self._clients.append(
            AsyncClient([self.urls[name] for name in names or NAMES], **{"timeout": SECONDS} | options)
        )
        return self._clients[-1]

    def gateway(self, *names: str) -> GatewayStream:
        """Return the stream of a gateway with the name "@gateway"."""
        token = self._minter.token("gateway", "@gateway") if self._minter else unsigned("@gateway", "gateway")
        http, urls = aiohttp.ClientSession(), [self.urls[name] for name in names or NAMES]
        stream = GatewayStream(AsyncioRuntime(self._failures.append), http, urls, ClientCredentials(token))
        self._gateways.push_async_callback(http.close)
        self._gateways.push_async_callback(stream.close)
        return stream

    async def leader(self) -> str:
        return await next(iter(self.groups.values())).when(SECONDS).leader()


async def take(stream: Any, count: int) -> list[Any]:
    async with asyncio.timeout(SECONDS):
        return [await anext(stream) for _ in range(count)]
