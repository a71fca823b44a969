"""Observe the nodes of a benchmark: wait for them, and sample their metrics."""

from __future__ import annotations

import asyncio
import ssl
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from time import clock_gettime
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit

import aiohttp
from prometheus_client.parser import text_string_to_metric_families

from orderbook.bench.order_flow import PAIRS
from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import trusting
from orderbook.protocol.responses import GroupResponse
from orderbook.server.local_group import LocalGroup, NodeProcess, ServiceProcess
from raftgroup.asyncio_runtime import AsyncioRuntime

P = TypeVar("P", bound=asyncio.BaseProtocol)
POLL_SECONDS = 0.02
SCRAPE_SECONDS = 5.0
_CPUCLOCK_SCHED = 2
_METRICS = {
    "process_resident_memory_bytes",
    "process_open_fds",
    "orderbook_raft_lag_entries",
    "orderbook_raft_term",
    "orderbook_raft_role",
    "orderbook_raft_leader_changes_total",
    "orderbook_snapshots_total",
    "orderbook_loop_stall_seconds",
    "orderbook_loop_own_stall_seconds",
}


# --- status -----------------------------------------------------------------------------------------------------------


def measured_group(
    root: Path, size: int, options: Sequence[str] = (), *, tls: bool, history: bool = False
) -> LocalGroup:
    """Return a group for a benchmark. It is not started yet."""

    def failed(error: BaseException) -> None:
        raise error

    return LocalGroup(AsyncioRuntime(failed), root, size, options, tls=tls, measured=True, history=history)


def client_of(group: LocalGroup, nodes: Sequence[NodeProcess] = ()) -> AsyncClient:
    """Return a client of these nodes, by default of all. It connects to the first one that is available."""
    return AsyncClient(urls_of(nodes or group.nodes), ca=group.ca)


def urls_of(nodes: Sequence[NodeProcess]) -> list[str]:
    """Return the client URLs of the nodes that listen."""
    return [endpoints.clients for node in nodes if (endpoints := node.endpoints())]


async def until_online(client: AsyncClient, group: LocalGroup) -> list[GroupResponse]:
    """Wait until all nodes answer and agree on the leader. Return their statuses.

    Raises NodeDied if a node has exited without being killed.
    """
    while True:
        group.check()
        statuses = [status for status in (await client.statuses()).values() if isinstance(status, GroupResponse)]
        leaders = {status.leader for status in statuses}
        if len(statuses) == len(group.nodes) and len(leaders) == 1 and None not in leaders:
            return statuses
        await asyncio.sleep(POLL_SECONDS)


async def until_applied(client: AsyncClient, group: LocalGroup, interval: float = POLL_SECONDS) -> list[GroupResponse]:
    """Wait until all nodes have applied the same index. Return their statuses."""
    while True:
        statuses = await until_online(client, group)
        if len({status.applied for status in statuses}) == 1:
            return statuses
        await asyncio.sleep(interval)


async def leader_first(group: LocalGroup) -> list[NodeProcess]:
    """Wait until all nodes are online. Return them, beginning with the leader."""
    async with client_of(group) as client:
        leader = (await until_online(client, group))[0].leader
    return sorted(group.nodes, key=lambda node: node.name != leader)


def have_equal_states(statuses: Sequence[GroupResponse]) -> bool:
    return len({status.state_hash for status in statuses}) == 1


async def define_pairs(client: AsyncClient) -> None:
    """Define the pairs that ``OrderFlow`` trades by default."""
    for pair in PAIRS:
        await client.define_pair(pair.pair, pair.tick, pair.lot)


class Dialler:
    """Opens connections to the node at a URL. Without ``ca``, TLS trusts the authorities of the system."""

    def __init__(self, address: str, ca: Path | None) -> None:
        self._url = urlsplit(address)
        self._tls = (trusting(ca) if ca else ssl.create_default_context()) if self._url.scheme == "https" else None
        self.host = self._url.netloc

    async def connect(self, protocol: Callable[[], P]) -> P:
        loop, url = asyncio.get_running_loop(), self._url
        port = url.port or (443 if self._tls else 80)
        return (await loop.create_connection(protocol, url.hostname or "", port, ssl=self._tls))[1]


# --- metrics ----------------------------------------------------------------------------------------------------------


class NodeTimes:
    """Measures the processor time of nodes and services from now until ``stop``. The first node is the leader."""

    def __init__(self, nodes: Sequence[NodeProcess], services: Sequence[ServiceProcess] = ()) -> None:
        self._processes: list[NodeProcess | ServiceProcess] = [*nodes, *services]
        self._services = [service.name for service in services]
        self._before = [*map(_cpu_seconds, self._processes)]
        self._spent: dict[str, float] = {}

    def stop(self) -> None:
        pairs = zip(self._processes, self._before, strict=True)
        self._spent = {each.name: max(0.0, _cpu_seconds(each) - before) for each, before in pairs}

    def per_order(self, orders: int, client_seconds: float) -> dict[str, Any] | None:
        """Return the microseconds that each process needed for an order. Return None on other systems than Linux."""
        if sys.platform != "linux":
            return None
        costs = {name: round(s / orders * 1e6, 2) for name, s in (self._spent | {"client": client_seconds}).items()}
        others = {name: costs.pop(name) for name in (*self._services, "client")}
        nodes = list(costs.values())
        return {"leader": nodes[0], "follower": nodes[1:], **others} if nodes else others


def _cpu_seconds(node: NodeProcess | ServiceProcess) -> float:
    """Return the processor time of all threads. /proc counts it in steps of 10 ms, too coarse for a short load."""
    if sys.platform != "linux" or node.process is None or not node.running:
        return 0.0
    return clock_gettime(~node.process.pid << 3 | _CPUCLOCK_SCHED)  # as clock_getcpuclockid(3) on Linux


class NodeSample(NamedTuple):
    """The metrics of one node at one moment.

    ``lag_entries`` is the lag of the slowest follower; only the leader reports it. ``stall_seconds`` is the longest
    stall of the event loop in the last 15 to 30 s, and ``own_stall_seconds`` excludes the wait for a processor.
    """

    rss_bytes: int
    fds: int
    term: int
    leads: bool
    lag_entries: int
    leader_changes: int
    snapshots: int
    stall_seconds: float
    own_stall_seconds: float


async def sample_node(http: aiohttp.ClientSession, node: NodeProcess) -> NodeSample | None:
    """Scrape the metrics from a node's probe port. Return None if it doesn't answer."""
    endpoints = node.endpoints()
    if endpoints is None:
        return None
    try:
        timeout = aiohttp.ClientTimeout(total=SCRAPE_SECONDS)
        async with http.get(f"{endpoints.probes}/metrics", timeout=timeout) as response:
            text = await response.text()
    except (aiohttp.ClientError, TimeoutError):
        return None
    return parse_sample(text)


def parse_sample(text: str) -> NodeSample:
    """Parse the text of /metrics. Missing metrics count as 0: a node without a group has no term."""
    lines = (line for line in text.splitlines() if line.startswith(("# TYPE", *_METRICS)))
    found: dict[str, list[tuple[dict[str, str], float]]] = {name: [] for name in _METRICS}
    for family in text_string_to_metric_families("\n".join(lines) + "\n"):
        for sample in family.samples:
            if sample.name in _METRICS:
                found[sample.name].append((sample.labels, sample.value))

    def largest(name: str, **labels: str) -> float:
        return max((value for has, value in found[name] if labels.items() <= has.items()), default=0.0)

    return NodeSample(
        rss_bytes=int(largest("process_resident_memory_bytes")),
        fds=int(largest("process_open_fds")),
        term=int(largest("orderbook_raft_term")),
        leads=largest("orderbook_raft_role", role="leader") == 1,
        lag_entries=int(largest("orderbook_raft_lag_entries")),
        leader_changes=int(largest("orderbook_raft_leader_changes_total")),
        snapshots=int(largest("orderbook_snapshots_total", result="taken")),
        stall_seconds=largest("orderbook_loop_stall_seconds"),
        own_stall_seconds=largest("orderbook_loop_own_stall_seconds"),
    )


# --- statistics -------------------------------------------------------------------------------------------------------


def percentiles(seconds: list[float], wanted: tuple[float, ...]) -> dict[str, float]:
    """Return the percentiles of sorted values in milliseconds, such as ``{"p50": 0.93, "p999": 4.1}``."""
    last = len(seconds) - 1
    return {
        "p" + f"{percent:g}".replace(".", ""): round(seconds[round(last * percent / 100)] * 1000, 3)
        for percent in wanted
    }
