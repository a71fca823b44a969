"""Collects the metrics of a node for /metrics.

The code that processes orders doesn't use a metrics library. The parts of a node keep plain integers, and a scrape
reads them. The values of all labels are limited: pairs (up to 1,024), members of the group, and fixed sets of words.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from prometheus_client import GC_COLLECTOR, PLATFORM_COLLECTOR, PROCESS_COLLECTOR, CollectorRegistry
from prometheus_client.core import Metric
from prometheus_client.exposition import choose_encoder

from orderbook.book import OrderBook
from orderbook.server.health import NodeHealth
from orderbook.server.metrics import archive, book, group, network, process
from orderbook.server.metrics.archive import archive_metrics
from orderbook.server.metrics.book import book_metrics
from orderbook.server.metrics.group import group_metrics, member_metrics
from orderbook.server.metrics.network import feed_metrics, http_metrics, order_stream_metrics, peer_metrics
from orderbook.server.metrics.process import process_metrics
from raftgroup.runtime import Runtime, Worker, run_on

FAMILIES = (*process.FAMILIES, *group.FAMILIES, *book.FAMILIES, *network.FAMILIES, *archive.FAMILIES)
"""All metrics of a node, except ``process_*`` and ``python_*`` from Prometheus' client library."""

MAX_SCRAPING_SHARE = 0.1  # of the node's time
_OPEN_METRICS = "application/openmetrics-text"


class _Collected(NamedTuple):
    """Metrics that have been read, with the interface of a registry."""

    metrics: list[Metric]

    def collect(self) -> Iterable[Metric]:
        return self.metrics


class Metrics:
    """Reads the metrics of one node."""

    def __init__(self, runtime: Runtime, health: NodeHealth) -> None:
        self._runtime = runtime
        self._health = health
        self._registry = CollectorRegistry(auto_describe=False)
        for collector in (PROCESS_COLLECTOR, PLATFORM_COLLECTOR, GC_COLLECTOR, self):
            self._registry.register(collector)

    def scrape(self, accept: str) -> Callable[[], tuple[bytes, str]]:
        """Read all numbers on the event loop. Return a function that encodes them, which can run in a thread."""
        collected = _Collected(list(self._registry.collect()))
        encoder, content_type = choose_encoder(accept)
        return lambda: (encoder(collected), content_type)

    def collect(self) -> Iterator[Metric]:
        health = self._health
        yield from process_metrics(health)
        if health.group is not None:
            yield from group_metrics(health.group)
            yield from archive_metrics(health.group, health.archiver, self._runtime.monotonic())
            if health.group.replica is not None:
                yield from member_metrics(health.group, health.group.replica, self._runtime.monotonic())
                machine = health.group.replica.state.machine
                if isinstance(machine, OrderBook):
                    yield from book_metrics(machine.statistics())
        if health.peers is not None:
            yield from peer_metrics(health.peers)
        if health.feeds is not None:
            yield from feed_metrics(health.feeds)
        if health.http is not None:
            yield http_metrics(health.http)
        if health.order_streams is not None:
            yield from order_stream_metrics(health.order_streams)


class Scraper:
    """Collects the metrics once for all requests that wait for them, and then pauses (``MAX_SCRAPING_SHARE``).

    A response never contains numbers from before its request.
    """

    def __init__(self, runtime: Runtime, worker: Worker, metrics: Metrics) -> None:
        self._runtime = runtime
        self._worker = worker
        self._metrics = metrics
        self._next: dict[str, asyncio.Task[tuple[bytes, str]]] = {}  # scrapes that haven't begun, by format
        self._lock = asyncio.Lock()
        self._paused_until = 0.0

    async def scrape(self, accept: str) -> tuple[bytes, str]:
        """Return the metrics and their content type."""
        format = _OPEN_METRICS if _OPEN_METRICS in accept else ""
        if format not in self._next:
            self._next[format] = asyncio.create_task(self._scrape(format))
        return await asyncio.shield(self._next[format])

    async def _scrape(self, format: str) -> tuple[bytes, str]:
        """Read the numbers on the event loop, and encode them in a thread."""
        async with self._lock:
            await asyncio.sleep(self._paused_until - self._runtime.monotonic())
            del self._next[format]
            began = self._runtime.monotonic()
            try:
                return await run_on(self._worker, self._metrics.scrape(format))
            finally:
                ended = self._runtime.monotonic()
                self._paused_until = ended + (ended - began) * (1 / MAX_SCRAPING_SHARE - 1)
