"""The entry point for programs that run a member themselves or connect to a group.

``await Network.start(network_id, data_dir)`` starts a member. It connects to the other members, joins groups, and
exchanges streams with them. ``await Network.connect(addresses, token)`` returns a client of running nodes, with the
same ``streams``.
"""

from __future__ import annotations

import logging
import ssl
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import NamedTuple, Self

from orderbook.client.addresses import node_urls
from orderbook.client.credentials import ClientCredentials
from orderbook.client.network import ClientNetwork
from orderbook.embed.streams import NetworkStreams
from orderbook.server.api.access import HostNames, OpenAccess
from orderbook.server.api.application import client_application
from orderbook.server.feeds.publisher import Feeds
from orderbook.server.orders.drop_copy import DropCopy
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.member import GroupMember, GroupSetup
from raftgroup.groups.identity import group_id
from raftgroup.groups.options import ReplicaOptions
from raftgroup.network.http_server import HttpServer
from raftgroup.network.peers import Peers
from raftgroup.network.types import NetworkOptions
from raftgroup.state_machine import ByteStateMachine
from raftgroup.storage import Disk, StoreOptions
from raftgroup.streams.broker import TopicBroker, stream_channel_id
from raftgroup.tracing import Tracer

logger = logging.getLogger("orderbook.network")


class LocalPeer(NamedTuple):
    """The name of a member, and the host:port at which other members can reach it."""

    name: str
    address: str


class GroupPlan(NamedTuple):
    """A group to join. The key and the kind of state machine identify it."""

    key: bytes = b""
    machine: ByteStateMachine | None = None
    options: ReplicaOptions = ReplicaOptions()
    store_options: StoreOptions = StoreOptions()


class Groups:
    """Describes a group step by step, then joins it. Each step returns a new object."""

    def __init__(self, join: Callable[[GroupPlan], Awaitable[GroupMember]], plan: GroupPlan | None = None) -> None:
        self._join = join
        self._plan = plan or GroupPlan()

    def with_key(self, key: bytes | str) -> Self:
        """Set the secret that all members of the group share."""
        key = key.encode() if isinstance(key, str) else key
        if not key:
            raise ValueError("a group key must not be empty")
        return self._with(self._plan._replace(key=key))

    def with_state_machine(self, machine: ByteStateMachine) -> Self:
        """Set what the group replicates: an ``OrderBook`` or a state machine of your own."""
        return self._with(self._plan._replace(machine=machine))

    def with_initial_size(self, members: int) -> Self:
        """Set the number of members that bootstrap the group. It has no effect later."""
        if members < 1:
            raise ValueError(f"a group needs at least one member, not {members}")
        return self._with(self._plan._replace(options=self._plan.options._replace(initial_size=members)))

    def with_options(self, options: ReplicaOptions) -> Self:
        """Set times and limits of this member. This replaces the value of ``with_initial_size``."""
        return self._with(self._plan._replace(options=options))

    def with_storage(self, options: StoreOptions) -> Self:
        """Set the sizes of this member's log and of its disk reserve."""
        return self._with(self._plan._replace(store_options=options))

    async def join(self) -> GroupMember:
        """Join the group. It may not be online yet when this returns; see ``await group.when().online()``.

        Raises ValueError if the key or the state machine is missing, and the exceptions of ``GroupMember.open``.
        """
        if not self._plan.key or self._plan.machine is None:
            raise ValueError("call with_key(...) and with_state_machine(...) before join()")
        return await self._join(self._plan)

    def _with(self, plan: GroupPlan) -> Self:
        return type(self)(self._join, plan)


class Network:
    """A member. Create it with ``start``, and use it on the event loop on which it was started."""

    def __init__(
        self,
        network_id: str,
        data_dir: Path,
        name: str,
        key: bytes,
        options: NetworkOptions | None,
        tracer: Tracer | None,
    ) -> None:
        self.failure: BaseException | None = None  # the error that stopped this member
        self._runtime = AsyncioRuntime(self._failed)
        self._data_dir = data_dir
        self._tracer = tracer
        self._peers = Peers(self._runtime, name, network_id, options)
        self.discovery = self._peers.discovery
        self.groups = Groups(self._join)
        channel = self._peers.channel(stream_channel_id(network_id), key)
        self._streams = TopicBroker(self._runtime, channel, name)
        self._drop_copy = DropCopy(self._runtime, self._streams)
        self.streams = NetworkStreams(self._runtime, self._streams, name)
        self._servers: list[HttpServer] = []
        self._address = ""

    @classmethod
    async def start(
        cls,
        network_id: str,
        data_dir: str | Path,
        *,
        name: str | None = None,
        host: str = "127.0.0.1",
        port: int = 0,
        advertise: str | None = None,
        key: bytes | str | None = None,
        options: NetworkOptions | None = None,
        tracer: Tracer | None = None,
    ) -> Network:
        """Start a member, and listen for other members at ``host``:``port`` (0: any free port).

        name: identifies the member in all its groups, and must stay the same after a restart. The default is the last
            part of ``data_dir``.
        advertise: the host:port at which other members can reach this one, if it differs from ``host``:``port``.
        key: a secret that members must know to exchange streams. It defaults to the network's id.
        tracer: receives spans for orders, see ``server.open_telemetry``.
        """
        directory = Path(data_dir)
        secret = network_id.encode() if key is None else key.encode() if isinstance(key, str) else key
        network = cls(network_id, directory, name or directory.name, secret, options, tracer)
        await network._peers.start(host, port, advertise)
        network._address = advertise or network._peers.address
        return network

    @staticmethod
    async def connect(
        addresses: str | Sequence[str],
        token: str | None = None,
        *,
        token_file: str | Path | None = None,
        ca: str | Path | None = None,
        server_name: str | None = None,
        tls: ssl.SSLContext | bool = True,
        tracer: Tracer | None = None,
    ) -> ClientNetwork:
        """Return a client of running nodes. It connects when a stream is opened.

        addresses: URLs (https://host:port or http://host:port), as a list or separated by commas.
        token: a JWT.
        token_file: a file with a JWT, which is read for each connection, so that the token can be renewed.
        ca: a PEM file with the authorities to trust instead of the system's. It is read for each connection, too.
        server_name: the name in the nodes' certificates, if it differs from the host of the URL.
        tls: a context to use instead of ``ca``.
        tracer: receives a span for each batch of orders. The spans of the nodes are its children.

        Raises ValueError if a URL is invalid, a file can't be read, or mutually exclusive arguments are given.
        """
        file = Path(token_file) if token_file is not None else None
        authorities = Path(ca) if ca is not None else None
        credentials = ClientCredentials(token, file, tls, server_name, authorities)
        return ClientNetwork(node_urls(addresses, credentials), credentials, tracer)

    @property
    def local(self) -> LocalPeer:
        return LocalPeer(self._peers.name, self._address)

    @property
    def peers(self) -> tuple[str, ...]:
        """The names of the connected members."""
        return self._peers.connected()

    async def serve_clients(
        self, group: GroupMember, host: str = "127.0.0.1", port: int = 0, names: Sequence[str] = ()
    ) -> str:
        """Serve the HTTP API of a group that replicates an order book, and return its URL.

        **Clients are not authenticated, and each has all permissions.** Use a loopback address, or a proxy that
        authenticates clients. ``names`` are the host names that clients use, apart from ``localhost`` and IP addresses.
        """
        feeds = self.streams.feeds_of(group)
        access = OpenAccess(HostNames([host, *names]))
        application = client_application(
            self._runtime, group, feeds, access=access, drop_copy=self._drop_copy, streams=self._streams
        )
        server = HttpServer(self._runtime, application)
        self._servers.append(server)
        await server.start(host, port)
        return server.url

    async def close(self) -> None:
        """Close all streams, listeners, groups and connections."""
        await self.streams.close()
        for server in self._servers:
            await server.close()
        for group in self.streams.groups:
            await group.close()
        self._streams.close()
        await self._peers.close()

    async def _join(self, plan: GroupPlan) -> GroupMember:
        assert plan.machine is not None
        identity = group_id(plan.key, plan.machine.signature)
        group = await GroupMember.open(
            GroupSetup(
                runtime=self._runtime,
                filesystem=Disk(),
                directory=str(self._data_dir / "groups" / identity.hex()),
                channel=self._peers.channel(identity, plan.key),
                machine=plan.machine,
                group_id=identity,
                name=self._peers.name,
                options=plan.options,
                store_options=plan.store_options,
                on_failure=self._failed,
                tracer=self._tracer,
            )
        )
        self.streams.add_group(group, Feeds(self._runtime, group))
        return group

    def _failed(self, error: BaseException) -> None:
        """Stop all groups after an unexpected error. Acknowledged requests are in the log, so a restart is safe."""
        logger.critical("this member has stopped: %s", error, exc_info=error)
        self.failure = self.failure or error
        for group in self.streams.groups:
            if group.replica is not None:
                group.replica.stop()
