"""The history process: it follows the group, and answers the queries of its nodes.

It keeps running while the group, the database or the archive is unavailable. It is ready while the database answers.
"""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import Iterator
from contextlib import AsyncExitStack, suppress
from typing import NamedTuple

import msgspec
from aiohttp import hdrs, web
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, Metric, ProcessCollector, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from orderbook.addons.history import reader
from orderbook.addons.history.archives import Archives
from orderbook.addons.history.database import Database, DatabaseError
from orderbook.addons.history.follower import Follower
from orderbook.addons.history.scheduler import QueryScheduler
from orderbook.addons.history.source import Source
from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol import history_queries as queries
from orderbook.server import logs
from orderbook.server.credentials import CredentialFiles, CredentialWatcher, load
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.client import GroupError
from raftgroup.lowlevel.network import HttpServer, JsonResponse, mark_authenticated
from raftgroup.runtime import Runtime

ASK_SECONDS = 1.0  # between the requests that wrong secrets cause

logger = logging.getLogger("orderbook.history")


class HistorySetup(NamedTuple):
    nodes: list[str]
    credentials: ClientCredentials
    database: Database
    archives: Archives
    tls: CredentialFiles
    host: str
    port: int
    probe_port: int
    retention_ms: int


class NodeCheck:
    """Recognizes the nodes of the followed group by the digest of their secret, which their status contains."""

    def __init__(self, runtime: Runtime, client: AsyncClient) -> None:
        self._runtime = runtime
        self._client = client
        self._digest = ""
        self._ask_at = 0.0
        self._asking = asyncio.Lock()

    async def is_node(self, authorization: str) -> bool:
        """After a mismatch, ask the group again, because a successor may have another key."""
        digest = queries.digest(authorization)
        if digest != self._digest:
            async with self._asking:
                if digest != self._digest and self._runtime.monotonic() >= self._ask_at:
                    with suppress(GroupError):  # the follower reports it
                        self._digest = (await self._client.status()).history_digest or self._digest
                    self._ask_at = self._runtime.monotonic() + ASK_SECONDS
        return digest == self._digest


def query_application(runtime: Runtime, follower: Follower, database: Database, client: AsyncClient) -> web.Application:
    """Return the application for nodes. Its errors are plain text."""
    nodes = NodeCheck(runtime, client)
    scheduler = QueryScheduler(runtime, database)

    async def answer(request: queries.Request) -> reader.Document:
        def is_reached() -> bool:
            at = follower.position
            return at.incarnation == request.incarnation and at.log_index >= request.min_index

        with suppress(TimeoutError):  # the reader checks the position, which another writer may have advanced
            await follower.progress.until(is_reached, queries.WAIT_SECONDS, "the requested index")
        async with asyncio.timeout(queries.ANSWER_SECONDS):  # removes a query from the queue after its node gave up
            return await scheduler.answer(request)

    async def serve(request: web.Request) -> web.StreamResponse:
        if not await nodes.is_node(request.headers.get(hdrs.AUTHORIZATION, "")):
            return web.Response(status=403, text="it answers only nodes of a group that it can follow; see its log")
        mark_authenticated(request)
        try:
            document = await answer(msgspec.json.decode(await request.read(), type=queries.Request))
        except msgspec.DecodeError as error:
            return web.Response(status=400, text=f"it can't decode the query: {error}")
        except reader.Behind as error:
            return web.Response(status=503, text=str(error))
        except reader.NotRetained as error:
            return web.Response(status=404, text=str(error))
        except TimeoutError:
            return web.Response(status=503, text="its database is overloaded")
        except DatabaseError as error:
            if not follower.problem:  # an outage is logged once, by the follower
                logger.error("a query failed", extra={"fields": {"problem": str(error)}})
            return web.Response(status=503, text="its database failed")  # the details are not for clients
        return JsonResponse(msgspec.json.encode(document))

    application = web.Application()
    application.router.add_post(queries.PATH, serve)
    return application


class HistoryMetrics(NamedTuple):
    runtime: Runtime
    follower: Follower
    database: Database

    def collect(self) -> Iterator[Metric]:
        follower, stale = self.follower, self.runtime.monotonic() - self.follower.followed_at
        yield GaugeMetricFamily("orderbook_history_index", "Last written log index.", follower.position.log_index)
        yield GaugeMetricFamily("orderbook_history_gaps", "Ranges of missing entries.", follower.position.gaps)
        yield GaugeMetricFamily("orderbook_history_stale_seconds", "Time since it last followed the group.", stale)
        if (free := self.database.free_bytes) is not None:
            yield GaugeMetricFamily("orderbook_history_free_bytes", "Room for new rows on SQLite's volume.", free)
        yield CounterMetricFamily("orderbook_history_events", "Events that were processed.", follower.events)
        failures = CounterMetricFamily("orderbook_history_failures", "Failed attempts to follow.", labels=["source"])
        for source, count in follower.failures.items():
            failures.add_metric([source], count)
        yield failures


def probe_application(runtime: Runtime, follower: Follower, database: Database) -> web.Application:
    registry = CollectorRegistry()
    registry.register(HistoryMetrics(runtime, follower, database))
    ProcessCollector(registry=registry)

    async def live(_request: web.Request) -> web.Response:
        return web.Response(text="ok\n")

    async def ready(_request: web.Request) -> web.Response:
        try:
            await database.read(reader.position)
        except DatabaseError:
            return web.Response(status=503, text="the database is unavailable; see the log\n")
        return web.Response(text="ok\n")

    async def metrics(_request: web.Request) -> web.Response:
        return web.Response(body=generate_latest(registry), headers={hdrs.CONTENT_TYPE: CONTENT_TYPE_LATEST})

    application = web.Application()
    application.add_routes([web.get("/livez", live), web.get("/readyz", ready), web.get("/metrics", metrics)])
    return application


async def run(setup: HistorySetup) -> bool:
    """Run until a signal, or return False after an unexpected error. Raises CredentialError, and OSError for a port."""
    ending = asyncio.Event()
    failures: list[BaseException] = []

    def fail(error: BaseException) -> None:
        logger.critical("fatal error: %s", error, exc_info=error)
        failures.append(error)
        ending.set()

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, ending.set)
    runtime, database = AsyncioRuntime(fail), setup.database
    async with AsyncExitStack() as stack:
        stack.callback(database.close)
        certificates = CredentialWatcher(runtime, setup.tls, load(setup.tls))
        stack.callback(certificates.close)
        certificates.start()
        client = AsyncClient(setup.nodes, credentials=setup.credentials, use_proxy=False)
        await stack.enter_async_context(client)
        follower = Follower(runtime, Source(runtime, client, setup.archives), database, setup.retention_ms)
        logs.set_up("auto", "history", lambda: {"index": follower.position.log_index})
        nodes = HttpServer(runtime, query_application(runtime, follower, database, client), certificates.clients)
        probes = HttpServer(runtime, probe_application(runtime, follower, database))
        for server, port in ((nodes, setup.port), (probes, setup.probe_port)):
            stack.push_async_callback(server.close)
            await server.start(setup.host, port)
        logger.info("listening", extra={"fields": {"queries": nodes.url, "probes": probes.url}})
        stack.callback(runtime.spawn(follower.run(), "follow the group").cancel)
        await ending.wait()
    return not failures
