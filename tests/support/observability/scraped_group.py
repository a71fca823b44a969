"""Three real nodes under load, a standby, a FIX gateway, an operator's metrics, and a Prometheus that scrapes them.

To give the panels data, the scenario kills and restarts the leader, writes snapshots, and sends valid and invalid HTTP
requests.
"""

from __future__ import annotations

import asyncio
import signal
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
from aiohttp.test_utils import TestServer

from orderbook.bench.nodes import leader_first
from orderbook.server.initial_market import with_steps
from orderbook.server.local_group import LocalGroup, NodeProcess
from orderbook_operator.controller.act import Outcome
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.probes import OperatorHealth, application
from orderbook_operator.policy.actions import EvictPod
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient
from support.observability.prometheus_server import Prometheus, Target, running_prometheus
from support.ports import free_ports
from support.process.archive_variables import archiving_to, starting_from
from support.process.processes import SECONDS, STABLE_LEADER, end_group, finish, raise_it, start_command
from support.waiting import until

PAIRS = ("ETH/USDC", "BTC/USDC")
UNKNOWN_ORDER = 2**52 - 1


@asynccontextmanager
async def scraped_group(directory: Path) -> AsyncIterator[Prometheus]:
    """Run the scenario, and yield Prometheus after it has scraped the results."""
    runtime = AsyncioRuntime(raise_it)
    metrics = _operator()
    options = [part for pair in PAIRS for part in ("--pair", with_steps(pair))]
    group = LocalGroup(runtime, directory / "group", 3, options, free_ports(3), tls=True)
    standby, archive = LocalGroup(runtime, directory / "standby", 1), (directory / "archive").as_uri()
    try:
        await group.start({**STABLE_LEADER, "ORDERBOOK_RAFT__CHECK_EVERY": "50", **archiving_to(archive, directory)})
        async with (
            group.http_session() as http,
            TestServer(application(OperatorHealth(), metrics)) as operator,
            running_prometheus(directory) as prometheus,
            _fix_gateway(group, directory) as at_gateway,
        ):
            await leader_first(group)
            at_operator = Target(
                f"{operator.host}:{operator.port}", _labels("orderbook-operator", "system", "operator-0")
            )
            source = starting_from(archive, "standby") | archiving_to(f"{archive}-2", directory)
            await standby.start(STABLE_LEADER | source)
            others = [at_operator, at_gateway, _target(standby.nodes[0], "spare")]
            prometheus.scrape([*others, *map(_target, group.nodes)])
            await _run_scenario(prometheus, group, http, runtime, others)
            await _until(prometheus, "orderbook_bootstrap_index > 0")
            async with http.post(f"{standby.addresses()[0]}/v1/halt") as answer:
                assert answer.status == 503
            await _until(prometheus, 'orderbook_http_request_seconds_count{namespace="spare",status="5xx"}')
            metrics.acted(EvictPod("btc-1", "uid", "rolling update"), Outcome.DONE)
            await _until(prometheus, "increase(orderbook_operator_actions_total[5m]) > 0")
            async with asyncio.timeout(SECONDS):
                await prometheus.fix_time_when("count(min_over_time(up[2s]) == 1) == 6")
            yield prometheus
    finally:
        await end_group(standby)
        await end_group(group)


@asynccontextmanager
async def _fix_gateway(group: LocalGroup, directory: Path) -> AsyncIterator[Target]:
    (keys := directory / "keys.jsonl").touch()
    port, nodes = free_ports(1), ("--node", ",".join(group.addresses()), "--ca", group.ca)
    process = await start_command("gateway", "fix", *nodes, "--keys", keys, "--port", 0, "--probe-port", port)
    try:
        yield Target(f"127.0.0.1:{port}", {**_labels("orderbook-fix", "trading", "eth-fix-0"), "group": "eth"})
    finally:
        process.send_signal(signal.SIGTERM)
        await finish(process)


async def _run_scenario(
    prometheus: Prometheus,
    group: LocalGroup,
    http: aiohttp.ClientSession,
    runtime: AsyncioRuntime,
    others: list[Target],
) -> None:
    """Generate load, snapshots, a failover and rejections."""
    api = ApiClient(runtime, http, group.addresses(), timeout=SECONDS)
    soaking = await start_command("load-test", "--rate", 200, "--node", ",".join(group.addresses()), "--ca", group.ca)
    watching = await start_command("watch", PAIRS[0], "--node", ",".join(group.addresses()), "--ca", group.ca)
    try:
        await _until(prometheus, "min(changes(orderbook_fills_total[30s])) > 2")
        for address in group.addresses():
            for method, path in (
                ("POST", "/v1/snapshot"),
                ("GET", "/v1/pairs"),
                ("GET", "/v1/orders/1"),
                ("GET", "/v1/x"),
            ):
                async with http.request(method, address + path) as answer:
                    await answer.read()
        name = (await api.group(consistency="strong"))["leader"]
        leader = next(node for node in group.nodes if node.name == name)
        await group.kill(leader)
        await _until(prometheus, "max(increase(orderbook_raft_leader_changes_total[5m])) >= 1")
        await _until(prometheus, 'count(up{job="orderbook"} == 0) == 1')
        await group.start_node(leader)
        await leader_first(group)
        prometheus.scrape([*others, *map(_target, group.nodes)])
        await _until(
            prometheus, 'count(up{job="orderbook"} == 1) == 4 and count(orderbook_ready{namespace="trading"} == 1) == 3'
        )
        await _until(prometheus, "count(changes(orderbook_fills_total[10s]) > 2) == 6")
        await _until(prometheus, 'min(orderbook_consistency_check_results_total{agreed="true"}) >= 1')
        await _cause_rejections(prometheus, http, group.addresses()[0])
    finally:
        for process in (soaking, watching):
            process.send_signal(signal.SIGTERM)
            await finish(process)


async def _cause_rejections(prometheus: Prometheus, http: aiohttp.ClientSession, address: str) -> None:
    """Cancel an unknown order until all members report rejections. The regular load causes too few."""
    async with asyncio.timeout(SECONDS):
        while not await prometheus.query(
            'count(changes(orderbook_rejections_total{reason="unknown_order"}[10s]) > 2) == 3'
        ):
            async with http.delete(f"{address}/v1/orders/{UNKNOWN_ORDER}") as answer:
                assert '"unknown_order"' in await answer.text()
            await asyncio.sleep(0.25)


def _target(node: NodeProcess, namespace: str = "trading") -> Target:
    listens = node.endpoints()
    assert listens is not None
    return Target(urlsplit(listens.probes).netloc, {**_labels("orderbook", namespace, node.name), "group": "eth"})


def _labels(job: str, namespace: str, pod: str) -> dict[str, str]:
    return {"job": job, "namespace": namespace, "pod": pod}


def _operator() -> Metrics:
    """Return the metrics of an operator with two groups, one of which was last Ready an hour ago."""
    hours_ago = [1]
    metrics = Metrics(lambda: time.monotonic() - 3600 * hours_ago[0])
    metrics.is_leading = lambda: True
    for name, phase, result in (
        ("eth", "Ready", ReconcileResult.CONVERGED),
        ("btc", "Degraded", ReconcileResult.WAITING),
    ):
        metrics.reconciled(("trading", name), result, 0.05)
        metrics.set_phase(("trading", name), phase)
    hours_ago[0] = 0
    for name, result in (("eth", ReconcileResult.CONVERGED), ("btc", ReconcileResult.WAITING)):
        metrics.reconciled(("trading", name), result, 0.05)
    metrics.requested("get", "ok")
    return metrics


async def _until(prometheus: Prometheus, expr: str) -> None:
    await until(lambda: prometheus.query(expr), expr, seconds=SECONDS, every=0.25)
