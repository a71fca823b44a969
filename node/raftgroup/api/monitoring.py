"""Metrics for Prometheus, and probes for Kubernetes."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Self

from aiohttp import web
from prometheus_client import REGISTRY, CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from raftgroup.api.group import Group
from raftgroup.groups import administration
from raftgroup.groups.member import GroupMember
from raftgroup.groups.statistics import SECONDS_BUCKETS, Histogram
from raftgroup.network.http_server import HttpServer

SCRAPE_SECONDS = 10.0  # that another thread waits for the event loop
TEXT_FORMAT = "text/plain; version=0.0.4; charset=utf-8"


class GroupCollector(Collector):
    """The metrics of groups, for prometheus-client: ``REGISTRY.register(GroupCollector(group))``.

    Create it on the event loop of the groups. Any thread may then collect it. The label ``group`` is the signature of
    the machine, so the signatures must differ.
    """

    def __init__(self, *groups: Group[Any, Any]) -> None:
        self._members = [group._member for group in groups]
        signatures = [member.machine.signature for member in self._members]
        if not groups or len(set(signatures)) < len(signatures):
            raise ValueError(f"expected one or more groups with different signatures, not {signatures}")
        self._loop, self._thread = asyncio.get_running_loop(), threading.current_thread()

    def collect(self) -> list[Metric]:
        """Return the present values. Raises TimeoutError if the event loop is blocked."""
        if threading.current_thread() is self._thread or not self._loop.is_running():
            return self._read()

        async def read() -> list[Metric]:
            return self._read()

        return asyncio.run_coroutine_threadsafe(read(), self._loop).result(SCRAPE_SECONDS)

    def _read(self) -> list[Metric]:
        families: dict[str, Metric] = {}
        for member in self._members:
            for metric in _metrics(member):
                metric.samples = [
                    sample._replace(labels={"group": member.machine.signature, **sample.labels})
                    for sample in metric.samples
                ]
                if families.setdefault(metric.name, metric) is not metric:
                    families[metric.name].samples += metric.samples
        return list(families.values())


def _metrics(member: GroupMember) -> Iterator[Metric]:
    status, replica = administration.status(member), member.replica
    for name, value, meaning in (
        ("online", status.online, "1 while this member follows a leader and has caught up with it."),
        ("has_leader", member.leader is not None, "1 while this member knows a leader."),
        ("is_leader", member.leader == status.name, "1 while this member is the leader."),
        ("term", status.term, "Current Raft term."),
        ("commit_index", status.commit, "Last index that this member knows to be committed."),
        ("applied_index", status.applied, "Last index applied to the state."),
        ("snapshot_index", status.snapshot_index, "Log index of the newest snapshot."),
        ("machine_version", status.version, "Version of the state machine that the group uses."),
        ("upgraded", status.upgraded, "1 when the group has activated the code of this member."),
        ("disk_ok", status.disk == "ok", "1 unless the disk is full, read-only or stalled."),
    ):
        yield GaugeMetricFamily(f"raftgroup_{name}", meaning, value)
    connected = GaugeMetricFamily("raftgroup_connected", "1 if a member is connected.", labels=["member", "role"])
    lag = GaugeMetricFamily("raftgroup_lag_entries", "Entries that a member lacks. From the leader.", labels=["member"])
    for other in status.members:
        connected.add_metric([other.name, other.role], other.connected)
        if other.lag is not None:
            lag.add_metric([other.name], other.lag)
    yield from (connected, lag)
    if replica is None:
        return
    statistics, proposals = replica.statistics, replica.proposals
    yield CounterMetricFamily("raftgroup_leader_changes", "Changes of the leader.", statistics.leader_changes)
    yield CounterMetricFamily("raftgroup_snapshot_failures", "Snapshots that failed.", replica.snapshots.failed)
    yield _histogram("request_seconds", "Time until a batch of commands is answered.", proposals.request_seconds)
    yield _histogram("append_seconds", "Time until entries are durable in the log.", statistics.append_seconds)
    yield _histogram("apply_seconds", "Time to apply one entry.", statistics.apply_seconds)
    yield _histogram("loop_lag_seconds", "Delay of the event loop.", replica.loop_lag)


def _histogram(name: str, meaning: str, histogram: Histogram) -> Metric:
    bounds = [*map(str, SECONDS_BUCKETS), "+Inf"]
    buckets = [(bound, sum(histogram.counts[: position + 1])) for position, bound in enumerate(bounds)]
    return HistogramMetricFamily(f"raftgroup_{name}", meaning, buckets, histogram.total)


class ProbeServer:
    """Serves probes and metrics as plain HTTP, within ``async with ProbeServer(group, host="*")``.

    ``/livez`` fails if a member has stopped, so that the process must be restarted. ``/readyz`` fails while a member is
    not online. Both answer 200, or 503 with the reason. ``/metrics`` has a ``GroupCollector`` and the default registry
    of prometheus-client, so don't register another collector of these groups there.

    Args:
        host, port: where it listens, without authentication. ``"*"`` means all addresses, and port 0 a free port.
    """

    def __init__(self, *groups: Group[Any, Any], host: str = "127.0.0.1", port: int = 9464) -> None:
        self._registry = CollectorRegistry()
        self._registry.register(GroupCollector(*groups))
        self._members = [group._member for group in groups]
        self._host, self._port = host, port
        application = web.Application()
        application.router.add_get("/livez", partial(self._probe, _why_not_alive))
        application.router.add_get("/readyz", partial(self._probe, _why_not_ready))
        application.router.add_get("/metrics", self._scrape)
        self._server = HttpServer(self._members[0].setup.runtime, application)

    async def __aenter__(self) -> Self:
        """Listen. Raises OSError if the port is in use."""
        await self._server.start(self._host, self._port)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._server.close()

    @property
    def port(self) -> int:
        """The port at which it listens."""
        return self._server.port

    async def _probe(self, problem_of: Callable[[GroupMember], str], _request: web.Request) -> web.Response:
        problems = [f"{each.machine.signature}: {problem}" for each in self._members if (problem := problem_of(each))]
        return web.Response(text="\n".join(problems or ["ok"]) + "\n", status=503 if problems else 200)

    async def _scrape(self, _request: web.Request) -> web.Response:
        body = generate_latest(self._registry) + generate_latest(REGISTRY)
        return web.Response(body=body, headers={"Content-Type": TEXT_FORMAT})


def _why_not_alive(member: GroupMember) -> str:
    return "this member has stopped" if member.is_closed else administration.why_not_alive(member.setup.runtime, member)


def _why_not_ready(member: GroupMember) -> str:
    problem = administration.why_not_ready(member)
    return problem and (member.explain() or problem)
