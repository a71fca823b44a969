"""The process of a gateway: its probes, the files that it reloads, its start and its end.

The probe port opens at once, and the clients' port when the gateway has loaded what it needs from the group. A gateway
stays ready while the group is unavailable, because no other gateway could serve its clients better.
"""

from __future__ import annotations

import asyncio
import logging
import ssl
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

import aiohttp
from aiohttp import hdrs, web
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, Gauge, ProcessCollector, generate_latest

from orderbook.addons.gateway.access import Access, Issuer
from orderbook.addons.gateway.keys import Keys
from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from raftgroup.lowlevel.client import DialledSocket, ReplaceableContext, client_listener_context
from raftgroup.lowlevel.network import HttpServer
from raftgroup.runtime import Runtime

RELOAD_SECONDS = 1.0
logger = logging.getLogger("orderbook.gateway")


@dataclass(frozen=True)
class ProcessSettings:
    """The options of every gateway. ``tls`` is the certificate and the key of the clients' port.

    With ``await_keys``, the file of the API keys may be created after the start.
    """

    nodes: Sequence[str]
    keys: Path
    trust: ClientCredentials = ANONYMOUS
    signing_key: Path | None = None
    audience: str = "orderbook"
    host: str = "127.0.0.1"
    port: int = 0
    probe_port: int = 0
    tls: tuple[Path, Path] | None = None
    await_keys: bool = field(default=False, kw_only=True)


class InvalidFile(Exception):
    """A file cannot be read or has invalid content. The message names it."""


class _Watched:
    """Passes the content of files to ``load``, at once and after each change. Raises InvalidFile at first."""

    def __init__(self, load: Callable[..., None], *files: Path) -> None:
        self.name = " and ".join(map(str, files))
        self._load = load
        self._files = files
        self._contents: list[str] = []
        self._read()

    def reload(self) -> str:
        """Return the problem of the files, or "" if they are valid."""
        try:
            self._read()
        except InvalidFile as error:
            return f"{error}; the last valid content stays in use"
        return ""

    def _read(self) -> None:
        try:
            contents = [file.read_text("utf-8") for file in self._files]
            if contents != self._contents:
                self._load(*contents)
                self._contents = contents
                logger.info("loaded %s", self.name)
        except (OSError, ValueError) as error:
            raise InvalidFile(f"{self.name}: {getattr(error, 'strerror', None) or error}") from error


class GatewayProcess(ABC):
    """The parts of every gateway. ``running`` creates and starts one. Raises InvalidFile."""

    access: Access
    tls_tickets = 2  # OpenSSL's default

    def __init__(self, runtime: Runtime, settings: ProcessSettings) -> None:
        self.keys = Keys()
        self.registry = CollectorRegistry()
        self._runtime = runtime
        self._settings = settings
        self._unready = "waiting for the group"
        self._files: list[_Watched] = []
        self._problems: dict[str, str] = {}  # by file
        self._invalid = Gauge(
            "orderbook_gateway_invalid_file", "1 if a file is invalid or unreadable.", ["file"], registry=self.registry
        )
        ProcessCollector(registry=self.registry)
        self._issuer = self._new_issuer()
        self._awaits_keys = settings.await_keys
        try:
            self._load_keys(self._read_keys())
        except OSError as error:
            advice = "; to start without API keys, add --await-keys" if isinstance(error, FileNotFoundError) else ""
            raise InvalidFile(f"{settings.keys}: {error.strerror}{advice}") from error
        self._tls = self._new_tls()
        application = web.Application()
        application.add_routes([web.get(path, self._probe) for path in ("/livez", "/readyz", "/metrics")])
        self.probes = HttpServer(runtime, application, unauthenticated=64)

    @abstractmethod
    async def _load(self, cleanup: AsyncExitStack) -> None:
        """Start the background tasks, and wait until clients can be served."""

    @abstractmethod
    async def _listen(self) -> str:
        """Open the clients' port, and return its address."""

    @abstractmethod
    async def _stop_serving(self) -> None:
        """Close the clients' port and their connections."""

    @abstractmethod
    def _enforce_keys(self) -> None:
        """Close the connections whose keys have expired or are no longer in ``keys``. Is called after each reload."""

    async def start(self, cleanup: AsyncExitStack) -> None:
        """Wait for the group, and listen. Raises OSError and UnsuitableGroup."""
        cleanup.push_async_callback(self.probes.close)
        await self.probes.start(self._settings.host, self._settings.probe_port)
        cleanup.callback(self._runtime.spawn(self._watch_files(), "watch the files").cancel)
        await self._load(cleanup)
        await self.access.check_key()
        cleanup.callback(self._runtime.spawn(self._watch_key(), "watch the limits of the key").cancel)
        cleanup.push_async_callback(self.access.open_stream().close)
        cleanup.push_async_callback(self._stop)
        address = await self._listen()
        self._unready = ""
        logger.info("ready", extra={"fields": {"clients": address, "probes": self.probes.url}})

    async def _stop(self) -> None:
        self._unready = "stopping"
        await self._stop_serving()

    async def _watch_key(self) -> None:
        """End the gateway if its key gains rights, because its file or the keys of a node have changed."""
        while True:
            await asyncio.sleep(RELOAD_SECONDS)
            await self.access.check_key()

    async def _probe(self, request: web.Request) -> web.Response:
        if request.path == "/metrics":
            return web.Response(body=generate_latest(self.registry), headers={hdrs.CONTENT_TYPE: CONTENT_TYPE_LATEST})
        if request.path == "/readyz" and self._unready:
            return web.Response(status=503, text=f"{self._unready}\n")
        return web.Response(text="ok\n")

    # --- files --------------------------------------------------------------------------------------------------------

    async def _watch_files(self) -> None:
        while True:
            await asyncio.sleep(RELOAD_SECONDS)
            for watched in self._files:
                self._report(watched.name, watched.reload())
            self._reload_keys()
            self._enforce_keys()

    def _report(self, file: str, problem: str) -> None:
        if problem and problem != self._problems.get(file):
            logger.error("%s", problem)
        self._problems[file] = problem
        self._invalid.labels(file).set(bool(problem))

    def _reload_keys(self) -> None:
        """Never keep earlier keys, because the change that has damaged the file may also have removed one."""
        file = self._settings.keys
        try:
            self._load_keys(self._read_keys())
        except OSError as error:
            self._use_keys(Keys())
            self._report(str(file), f"{file}: {error.strerror}; no API key works")

    def _read_keys(self) -> bytes:
        """Return the content of the key file. An awaited file counts as empty until it has existed once."""
        try:
            content = self._settings.keys.read_bytes()
        except FileNotFoundError:
            if self._awaits_keys:
                return b""
            raise
        self._awaits_keys = False
        return content

    def _load_keys(self, content: bytes) -> None:
        file = self._settings.keys
        if content != self.keys.content:
            self._use_keys(Keys(content))
            logger.info("loaded %s", file)
        problems = self.keys.problems
        self._report(
            str(file), f"{file}: {problems[0]}; invalid lines are ignored: {len(problems)}" if problems else ""
        )

    def _use_keys(self, keys: Keys) -> None:
        """Log each change, because a key gives access to an account, and the audit trail of the group can't see it."""
        for change, fields in keys.changes_since(self.keys):
            logger.info("%s a key", change, extra={"fields": fields})
        self.keys = keys

    def _new_issuer(self) -> Issuer | None:
        if self._settings.signing_key is None:
            return None
        issuer = Issuer(self._runtime.wall_ms, self._settings.audience)
        self._files.append(_Watched(issuer.load, self._settings.signing_key))
        return issuer

    def _new_tls(self) -> ssl.SSLContext | None:
        if self._settings.tls is None:
            return None
        certificate, key = self._settings.tls
        context = ReplaceableContext(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))

        def load(*_contents: str) -> None:  # the module ssl reads only from files
            context.current = client_listener_context(str(certificate), str(key))
            context.current.num_tickets = self.tls_tickets

        self._files.append(_Watched(load, certificate, key))
        return context


G = TypeVar("G", bound=GatewayProcess)
S = TypeVar("S", bound=ProcessSettings)


@asynccontextmanager
async def running(
    kind: Callable[[Runtime, aiohttp.ClientSession, S], G], runtime: Runtime, settings: S
) -> AsyncIterator[G]:
    """Run a gateway. Raises InvalidFile, OSError and UnsuitableGroup, which the runtime can also receive."""
    connector = aiohttp.TCPConnector(limit=0)  # the feeds of traders must not use up the connections for reads
    async with (
        aiohttp.ClientSession(connector=connector, ws_response_class=DialledSocket) as http,
        AsyncExitStack() as cleanup,
    ):
        gateway = kind(runtime, http, settings)
        await gateway.start(cleanup)
        yield gateway
