"""The node process: it creates all parts of a node from its configuration and runs them until the process ends.

On SIGTERM, a node reports that it isn't ready, transfers its leadership, closes the clients' streams and ends. After an
unexpected error it ends at once. This is safe because acknowledged orders are in the log.
"""

from __future__ import annotations

import asyncio
import logging
import platform
import signal
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from errno import EADDRINUSE
from functools import partial
from typing import TYPE_CHECKING, Any

import uvloop
from aiohttp import web

from orderbook.book import FORM
from orderbook.installation import INTERPRETED, missing_extra
from orderbook.server import logs
from orderbook.server.api.application import HTTP_STATISTICS, client_application
from orderbook.server.api.http.access import Access, OpenAccess, TokenAccess
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.api.streams.order_stream import ORDER_STREAM_STATISTICS
from orderbook.server.api.streams.websockets import ClientSockets
from orderbook.server.archiving import signing_key_of, source_of, start_archiver, with_unarchived_log
from orderbook.server.configuration import NodeConfiguration, StreamsSection
from orderbook.server.credentials import CredentialError, CredentialFiles, Credentials, CredentialWatcher, load
from orderbook.server.endpoints import Endpoints, write_endpoints
from orderbook.server.feeds.publisher import FeedOptions, Feeds
from orderbook.server.gc_control import GcControl
from orderbook.server.health import NodeHealth
from orderbook.server.initial_market import order_book
from orderbook.server.loop_lag import LoopLag
from orderbook.server.memory import MOST, memory_limit
from orderbook.server.probes import probe_application
from orderbook.server.state_logger import StateLogger
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.client import UnknownFormat, join_address
from raftgroup.lowlevel.member import ContradictoryData, GroupMember, GroupSetup, ReplicaOptions, group_id
from raftgroup.lowlevel.network import HttpServer, NetworkOptions, Peers, ServiceLookup, connection_capacity
from raftgroup.storage import DirectoryLocked, Disk, LogCorrupt, StorageError, StoreOptions
from raftgroup.storage import UnknownFormat as UnknownStorageFormat

if TYPE_CHECKING:
    from orderbook.server.open_telemetry import NodeTracing

logger = logging.getLogger("orderbook.node")

EXIT_STOPPED = 0
EXIT_FAILED = 1
EXIT_CONFIGURATION = 2
EXIT_IN_USE = 3
EXIT_DAMAGED = 4
EXIT_NEWER_VERSION = 5
EXIT_DISK = 6
LEADER_TRANSFER_SECONDS = 2.0
ARCHIVE_FLUSH_SECONDS = 2.0
MAX_LOGGED_REFUSALS = 1024
MAX_PROBE_CONNECTIONS = 64  # from kubelets and Prometheus


class CannotListen(Exception):
    """A port is in use, or this machine doesn't have the address. The message names the configuration key."""


class TracingMissing(Exception):
    """Tracing is configured, but its packages are not installed."""


def exit_code_of(error: BaseException) -> int:
    """Return the exit code of a process that ends because of ``error``."""
    if isinstance(error, CannotListen):
        return EXIT_CONFIGURATION
    if isinstance(error, DirectoryLocked):
        return EXIT_IN_USE
    if isinstance(error, UnknownFormat | UnknownStorageFormat):
        return EXIT_NEWER_VERSION
    if isinstance(error, LogCorrupt | ContradictoryData):
        return EXIT_DAMAGED
    if isinstance(error, OSError | StorageError):
        return EXIT_DISK
    return EXIT_FAILED


class Node:
    """All parts of a node: its ports, its connections to peers, its member of the group, and its data directory."""

    def __init__(self, configuration: NodeConfiguration, credentials: Credentials, runtime: AsyncioRuntime) -> None:
        self.configuration = configuration
        self._runtime = runtime
        self._archive_key = signing_key_of(configuration.archive)
        self._credentials = CredentialWatcher(runtime, CredentialFiles.of(configuration), credentials)
        self._credentials.on_change = self._replace_token_keys
        self._access = _access(configuration, credentials, runtime)
        streams = configuration.streams
        self._sockets = ClientSockets(runtime, self._access, streams.max_open, streams.max_open_per_principal)
        tls = NetworkOptions(server_tls=self._credentials.peer_server, client_tls=self._credentials.peer_client)
        machine = configuration.machine or platform.node()
        self._peers = Peers(runtime, configuration.name, configuration.network, tls, machine=machine)
        self._health = NodeHealth(
            name=configuration.name, peers=self._peers, credentials=self._credentials, access=self._access
        )
        self._tracing = _tracing(configuration)
        self._health.tracing = self._tracing
        self.loop_lag = self._health.loop = LoopLag(runtime)
        self._memory = min(configuration.memory_bytes or MOST, memory_limit())
        self._state_logger: StateLogger | None = None
        self._history: HistoryLink | None = None
        self._servers: list[HttpServer] = []
        self._logged_refusals: dict[tuple[str, str, str], None] = {}

    def status_fields(self) -> Mapping[str, Any]:
        """Return the fields that each line of the log contains."""
        group = self._health.group
        replica = group.replica if group is not None else None
        if replica is None:
            return {"phase": "unassigned"}
        return {"term": replica.node.term, "index": replica.state.index, "role": replica.node.role.name.lower()}

    async def start(self, on_failure: Any) -> None:
        """Start all parts. Returns before the group is online. Raises CannotListen, StorageError and OSError."""
        configuration = self.configuration
        self._credentials.start()
        probing = probe_application(self._runtime, self._health, configuration.known_names)
        probes = await self._listen(probing, "probe_port", (MAX_PROBE_CONNECTIONS, 0))
        with self._naming_port("peer_port"):
            await self._peers.start(configuration.host, configuration.peer_port, configuration.advertise)
        for address in configuration.discovery.addresses:
            self._peers.discovery.add(address)
        if configuration.discovery.service is not None:
            lookup = ServiceLookup(configuration.discovery.service, configuration.peer_port)
            self._peers.discovery.watch_service(lookup, configuration.discovery.refresh)
        group = self._health.group = await self._open_group(on_failure)
        if configuration.history.url is not None:
            self._history = HistoryLink(configuration.history.url, configuration.key, self._credentials.peer_client)
        self._health.archiver = start_archiver(group, configuration.archive, self._archive_key, self._history)
        self._state_logger = StateLogger(self._runtime, group)
        clients = await self._serve_clients(group)
        write_endpoints(configuration.data, Endpoints(self._peers.address, clients, probes))
        logger.info("listening", extra={"fields": {"clients": clients, "peers": self._peers.port, "probes": probes}})

    async def _open_group(self, on_failure: Any) -> GroupMember:
        """Recover the data directory and start this node's member of the group."""
        configuration = self.configuration
        key = configuration.key.encode()
        machine = order_book(configuration.accounts, configuration.assets, configuration.pairs)
        id = group_id(key, machine.signature)
        segment_bytes = configuration.storage.segment_bytes
        return await GroupMember.open(
            GroupSetup(
                runtime=self._runtime,
                filesystem=Disk(),
                directory=str(configuration.data / "member"),
                channel=self._peers.channel(id, key),
                machine=machine,
                group_id=id,
                name=configuration.name,
                options=with_unarchived_log(_replica_options(configuration, self._memory), configuration.archive),
                store_options=StoreOptions(segment_bytes, ballast_snapshot_bytes=segment_bytes),
                on_failure=on_failure,
                tracer=self._tracing.tracer if self._tracing is not None else None,
                source=source_of(self._runtime, machine, configuration, self._archive_key),
            )
        )

    async def _serve_clients(self, group: GroupMember) -> str:
        """Open the port for clients and return its URL."""
        configuration = self.configuration
        feeds = Feeds(self._runtime, group, _feed_options(configuration.streams, self._memory))
        application = client_application(
            self._runtime,
            group,
            feeds,
            access=self._access,
            sockets=self._sockets,
            credentials=lambda: self._credentials.current.report,
            names=self._peers.names,
            page_nodes=configuration.page.nodes,
            archiver=self._health.archiver,
            history=self._history,
        )
        self._health.feeds = feeds
        self._health.http = application[HTTP_STATISTICS]
        self._health.order_streams = application[ORDER_STREAM_STATISTICS]
        slots = connection_capacity(configuration.max_client_connections)
        if slots < configuration.max_client_connections:
            fields = {"max_client_connections": configuration.max_client_connections, "possible": slots}
            logger.warning("the limit of open files is too low for max_client_connections", extra={"fields": fields})
        return await self._listen(
            application, "client_port", (slots - slots // 2, slots // 2), self._credentials.clients
        )

    async def stop(self) -> None:
        """Transfer the leadership, close the clients' streams, then the ports and the data directory."""
        logger.info("stopping")
        self._health.draining = True
        group, feeds = self._health.group, self._health.feeds
        if (archiver := self._health.archiver) is not None:
            await archiver.flush(ARCHIVE_FLUSH_SECONDS)  # the whole group may be stopping
            archiver.close()
        if group is not None:
            await group.resign(LEADER_TRANSFER_SECONDS)
        if feeds is not None:
            feeds.close()
        self._sockets.close()
        for server in self._servers:
            await server.stop_listening()
        for server in self._servers:
            await server.close()
        if self._history is not None:
            await self._history.close()
        if self._state_logger is not None:
            self._state_logger.close()
        if group is not None:
            await group.close()
        await self._peers.close()
        self._credentials.close()
        self.loop_lag.close()
        if self._tracing is not None:
            self._tracing.close()

    def _replace_token_keys(self, credentials: Credentials) -> None:
        """Use the new token keys, and close the WebSockets of clients whose token they no longer accept."""
        if isinstance(self._access, TokenAccess) and credentials.token_keys is not None:
            self._access.keys = credentials.token_keys
            self._sockets.check_grants()

    async def _listen(
        self, application: web.Application, key: str, slots: tuple[int, int], tls: ssl.SSLContext | None = None
    ) -> str:
        """Serve an application at the port ``key`` of the configuration, and return its URL. Raises CannotListen.

        ``slots`` limits the unauthenticated and the authenticated connections.
        """
        server = HttpServer(self._runtime, application, tls, partial(self._refused, key), *slots)
        self._servers.append(server)
        with self._naming_port(key):
            await server.start(self.configuration.host, getattr(self.configuration, key))
        return server.url

    def _refused(self, key: str, address: str, detail: str) -> None:
        """Count and log a connection that ended before its first request. Repetitions are logged as debug."""
        self._health.refused_connections[key] += 1
        fields = {"address": address, "listener": key, "detail": detail}
        refusal = key, address.rpartition(":")[0], detail
        level = logging.DEBUG if refusal in self._logged_refusals else logging.INFO
        if len(self._logged_refusals) < MAX_LOGGED_REFUSALS:
            self._logged_refusals[refusal] = None
        logger.log(level, "connection refused", extra={"fields": fields})

    @contextmanager
    def _naming_port(self, key: str) -> Iterator[None]:
        """Raise CannotListen, which names the configuration key, in place of OSError."""
        try:
            yield
        except OSError as error:
            host, port = self.configuration.host, getattr(self.configuration, key)
            address = join_address(host, port)
            advice = "; stop the node or sandbox that uses it, or choose another port" * (error.errno == EADDRINUSE)
            raise CannotListen(f"{key} = {port}: can't listen on {address}: {error.strerror}{advice}") from error


def _access(configuration: NodeConfiguration, credentials: Credentials, runtime: AsyncioRuntime) -> Access:
    names = configuration.known_names
    if credentials.token_keys is None:
        return OpenAccess(names, pages=configuration.page.nodes)
    return TokenAccess(
        credentials.token_keys,
        configuration.audience,
        lambda: runtime.wall_ms() / 1000,
        configuration.auth.anonymous,
        names,
    )


def _tracing(configuration: NodeConfiguration) -> NodeTracing | None:
    """Return None if tracing is off. OpenTelemetry is imported only if it is on. Raises TracingMissing."""
    if configuration.tracing.endpoint is None:
        return None
    try:
        from orderbook.server.open_telemetry import NodeTracing
    except ModuleNotFoundError as error:
        feature = f"tracing.endpoint = {configuration.tracing.endpoint!r}"
        raise TracingMissing(missing_extra(feature, "tracing", error)) from error
    tracing = configuration.tracing
    return NodeTracing(configuration.tracing.endpoint, tracing.sample_ratio, configuration.name, configuration.network)


def _replica_options(configuration: NodeConfiguration, memory: int) -> ReplicaOptions:
    raft = configuration.raft
    return ReplicaOptions(
        memory=memory,
        initial_size=configuration.initial_size,
        incarnation=bytes.fromhex(configuration.incarnation),
        tick=raft.tick,
        election_ticks=raft.election_ticks,
        heartbeat_ticks=raft.heartbeat_ticks,
        snapshot_entries=raft.snapshot_every,
        snapshot_bytes=min(raft.snapshot_bytes, memory // 16),
        tail_bytes=min(ReplicaOptions().tail_bytes, memory // 32),
        max_pending_bytes=min(ReplicaOptions().max_pending_bytes, memory // 32),
        tail_entries=raft.tail_entries,
        check_every=raft.check_every,
    )


def _feed_options(streams: StreamsSection, memory: int) -> FeedOptions:
    default = min(FeedOptions().retained_bytes, memory // 8)
    return FeedOptions(streams.retained_entries, streams.retained_bytes or default)


async def _serve(configuration: NodeConfiguration, credentials: Credentials) -> int:
    """Run a node until a signal or an error, and return the exit code."""
    ending = asyncio.Event()
    failures: list[BaseException] = []

    def fail(error: BaseException) -> None:
        logger.critical("fatal error: %s", error, exc_info=error)
        failures.append(error)
        ending.set()

    runtime = AsyncioRuntime(fail)
    try:
        node = Node(configuration, credentials, runtime)
    except (CredentialError, TracingMissing) as error:
        logger.error("%s", error)
        return EXIT_CONFIGURATION
    logs.set_up(configuration.log, configuration.name, node.status_fields)
    if configuration.auth.mode == "none":
        logger.warning("auth is none: every client is an admin")
    if FORM == "interpreted":
        logger.warning(INTERPRETED)
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, ending.set)
    try:
        await node.start(fail)
    except (CannotListen, StorageError, UnknownFormat, OSError) as error:
        logger.critical("the node can't start: %s", error)
        return exit_code_of(error)
    gc_control = GcControl(runtime)
    with node.loop_lag.sampling():
        await ending.wait()
    gc_control.close()
    if failures:
        return exit_code_of(failures[0])
    await node.stop()
    return EXIT_STOPPED


def run(configuration: NodeConfiguration) -> int:
    """Run a node until SIGTERM, SIGINT or an error, and return the exit code of the process."""
    try:
        credentials = load(CredentialFiles.of(configuration))
    except CredentialError as error:
        logger.error("%s", error)
        return EXIT_CONFIGURATION
    try:
        configuration.data.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        logger.error("data = %s: %s", configuration.data, error.strerror)
        return EXIT_CONFIGURATION
    return uvloop.run(_serve(configuration, credentials))
