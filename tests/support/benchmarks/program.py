"""Benchmarks that each measure one path alone. ``tests/tools/benchmarks.py`` runs them."""

from __future__ import annotations

import asyncio
import json
import tempfile
from collections.abc import Awaitable, Callable, Mapping
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import typer
import uvloop

from orderbook.bench.nodes import measured_group
from orderbook.cli.framework.program import Command, build
from orderbook.cli.framework.tables import show_values
from orderbook.cli.measure.bench import Directory
from orderbook.server.local_group import LocalGroup
from support.benchmarks import engine as engine_bench
from support.benchmarks import failover as failover_bench
from support.benchmarks import http_orders, throughput
from support.benchmarks import subscribers as feed_bench
from support.benchmarks.subscribers import FeedLoad
from support.benchmarks.throughput import Load, TypedTrader

# Orders for streams are generated in advance. These rates, in orders per second, convert --seconds into their number.
BATCH_RATE = 150_000
CLIENT_RATE = 60_000
SINGLE_RATE = 15_000
ONE_AT_A_TIME_RATE = 1000

Result = dict[str, Any]

Seconds = Annotated[float, typer.Option(help="Approximate duration of a load.", min=0.1, max=86_400)]
Commands = Annotated[int | None, typer.Option(help="Number of commands, instead of --seconds.", min=1)]
Batch = Annotated[int, typer.Option(help="Commands per batch.", min=1, max=4096)]
Clients = Annotated[int, typer.Option(help="Number of clients, each with one connection.", min=1, max=100)]
Connections = Annotated[int, typer.Option(help="HTTP connections, each with one order in flight.", min=1, max=500)]
Rate = Annotated[int | None, typer.Option(help="Orders per second; by default half the maximum.", min=1)]
Size = Annotated[int, typer.Option(help="Number of nodes.", min=1, max=7)]
Tls = Annotated[bool, typer.Option("--tls", help="Use TLS for all connections.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print JSON.")]


class At(StrEnum):
    LEADER = "leader"
    FOLLOWER = "follower"


class Workload(NamedTuple):
    """A measurement, and the variables that configure the nodes for it."""

    measure: Callable[[LocalGroup], Awaitable[Result]]
    environment: Mapping[str, str] = {}

    def run(self, nodes: int, directory: Path | None, tls: bool) -> Result:
        """Measure a new group, and delete the group afterwards."""
        with tempfile.TemporaryDirectory(prefix="orderbook-bench-", dir=directory or Path.cwd()) as root:
            return {**uvloop.run(self._run(nodes, Path(root).resolve(), tls)), "tls": tls}

    async def _run(self, nodes: int, root: Path, tls: bool) -> Result:
        group = measured_group(root, nodes, tls=tls)
        try:
            await group.start({"ORDERBOOK_KEY": "bench-key", "ORDERBOOK_LOG": "json", **self.environment})
            return await self.measure(group)
        finally:
            await asyncio.shield(group.stop())


# --- commands ---------------------------------------------------------------------------------------------------------


def overview(seconds: Seconds = 5.0, directory: Directory = None, tls: Tls = False, as_json: AsJson = False) -> None:
    """Run batches, client, single, http and feed with typical loads.

    Each load runs in a new group of three nodes, and prints one line.

    Example: tests/tools/benchmarks.py overview --json
    """
    workloads = {
        "batches of 1,000, 16 in flight": _batches(1000, 16, 1, seconds),
        "execute_many of 1,000, 16 in flight": _client(1000, 16, seconds),
        "single orders, 1 client, 512 in flight": _single(512, 1, seconds),
        "single orders, 64 clients, 8 in flight each": _single(8, 64, seconds),
        "single orders, 64 clients, 1 in flight each": _single(1, 64, seconds),
        "single orders, one at a time": _single(1, 1, seconds),
        "HTTP, 64 connections": _http(64, seconds),
        "HTTP, one at a time": _http(1, seconds),
        "HTTP with 500 subscribers at a follower": _feed(500, At.FOLLOWER, 64, seconds),
        "HTTP with 500 subscribers at the leader": _feed(500, At.LEADER, 64, seconds),
    }
    width = max(map(len, workloads))
    for name, workload in workloads.items():
        result = workload.run(3, directory, tls)
        typer.echo(json.dumps({"workload": name, **result}) if as_json else f"{name:{width}} {_summary(result)}")
        _check(result)


def batches(
    batch: Batch = 1000,
    window: Annotated[int, typer.Option(help="Batches in flight per client.", min=1, max=1000)] = 16,
    clients: Clients = 1,
    seconds: Seconds = 10.0,
    commands: Commands = None,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Send batches of orders on WebSockets.

    Example: tests/tools/benchmarks.py batches --commands 1000000 --json
    """
    _report(_batches(batch, window, clients, seconds, commands).run(nodes, directory, tls), as_json)


def client(
    batch: Annotated[int, typer.Option(help="Commands per call.", min=1, max=4096)] = 1000,
    window: Annotated[int, typer.Option(help="Calls in flight.", min=1, max=64)] = 16,
    seconds: Seconds = 10.0,
    commands: Commands = None,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Send orders with execute_many of the Python client.

    Unlike batches, this includes the encoding of commands from objects, and a typed result for each.

    Example: tests/tools/benchmarks.py client --batch 100
    """
    _report(_client(batch, window, seconds, commands).run(nodes, directory, tls), as_json)


def single(
    window: Annotated[int, typer.Option(help="Orders in flight per client.", min=1, max=1000)] = 1,
    clients: Clients = 1,
    seconds: Seconds = 10.0,
    commands: Commands = None,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Send single orders on WebSockets.

    Example: tests/tools/benchmarks.py single --clients 64 --window 8
    """
    _report(_single(window, clients, seconds, commands).run(nodes, directory, tls), as_json)


def http(
    connections: Connections = 64,
    seconds: Seconds = 10.0,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Send single orders with POST /v1/orders.

    Example: tests/tools/benchmarks.py http --connections 1
    """
    _report(_http(connections, seconds).run(nodes, directory, tls), as_json)


def feed(
    subscribers: Annotated[int, typer.Option(help="Number of subscribers.", min=1, max=10_000)] = 500,
    at: Annotated[At, typer.Option(help="The node that serves the subscribers.")] = At.FOLLOWER,
    connections: Connections = 64,
    seconds: Seconds = 10.0,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Measure how late many subscribers get events, and how much they slow down orders.

    Orders are sent by HTTP as fast as they are answered, first without and then with the subscribers. The delay is that
    of the slowest of four sampled subscribers.

    Example: tests/tools/benchmarks.py feed --subscribers 500 --at leader
    """
    if at is At.FOLLOWER and nodes == 1:
        raise typer.BadParameter("a group of one node has no follower; use --at leader")
    _report(_feed(subscribers, at, connections, seconds).run(nodes, directory, tls), as_json)


def engine(
    commands: Annotated[int, typer.Option(help="Number of commands.", min=1)] = 1_000_000,
    batch: Batch = 1000,
    accounts: Annotated[bool, typer.Option("--accounts", help="Hold funds, settle fills and charge fees.")] = False,
    as_json: AsJson = False,
) -> None:
    """Measure only the matching engine, on one core.

    Example: tests/tools/benchmarks.py engine --json
    """
    _print(engine_bench.measure(commands, batch, accounts), as_json)


def failover(
    kills: Annotated[int, typer.Option(help="Number of kills.", min=1, max=1000)] = 20,
    rate: Rate = None,
    batch: Batch = 500,
    nodes: Size = 3,
    directory: Directory = None,
    tls: Tls = False,
    as_json: AsJson = False,
) -> None:
    """Kill the leader repeatedly, and measure how long orders wait.

    Smaller batches give a more precise time.

    Example: tests/tools/benchmarks.py failover --kills 100
    """
    workload = Workload(partial(failover_bench.measure, kills=kills, batch=batch, rate=rate))
    _report(workload.run(nodes, directory, tls), as_json)


def application() -> typer.Typer:
    """Return the program. Its exit code is 1 if an order was lost or duplicated, or if the nodes' states differ."""
    functions = (overview, batches, client, single, http, feed, engine, failover)
    commands = [Command("Benchmarks", each.__name__, lambda each=each: each) for each in functions]
    return build("benchmarks.py", "Measure one path of a new group on this machine, or the engine alone.", commands)


# --- workloads --------------------------------------------------------------------------------------------------------


def _batches(batch: int, window: int, clients: int, seconds: float, commands: int | None = None) -> Workload:
    load = Load(commands or int(seconds * BATCH_RATE), batch, window, clients)
    return Workload(partial(throughput.measure, load=load))


def _client(batch: int, window: int, seconds: float, commands: int | None = None) -> Workload:
    load = Load(commands or int(seconds * CLIENT_RATE), batch, window, clients=1)
    return Workload(partial(throughput.measure, load=load, kind=TypedTrader))


def _single(window: int, clients: int, seconds: float, commands: int | None = None) -> Workload:
    rate = min(ONE_AT_A_TIME_RATE * window * clients, SINGLE_RATE)
    return Workload(partial(throughput.measure, load=Load(commands or int(seconds * rate), 1, window, clients)))


def _http(connections: int, seconds: float) -> Workload:
    return Workload(partial(http_orders.measure, connections=connections, seconds=seconds))


def _feed(subscribers: int, at: At, connections: int, seconds: float) -> Workload:
    load = FeedLoad(subscribers, at is At.LEADER, connections, seconds)
    return Workload(partial(feed_bench.measure, load=load), load.environment())


# --- results ----------------------------------------------------------------------------------------------------------


def _summary(result: Result) -> str:
    rate, latency = result["orders_per_second"], result["latency_ms"]
    line = f"{rate:9,} orders/s  p50 {latency['p50']:6.2f} ms  p99 {latency['p99']:6.2f} ms"
    if "delay_ms" not in result:
        cpu = result["cpu_us_per_order"]
        return f"{line}  leader {cpu['leader']:.1f} µs/order" if cpu else line
    share = 100 * rate / max(1, result["orders_per_second_without_subscribers"])
    delay = f"events {result['delay_ms']['p99']:.0f} ms late (p99)" if result["delay_ms"] else "no events"
    return f"{line}  {share:.0f} % of the rate without them, {delay}, {result['disconnected']} disconnected"


def _report(result: Result, as_json: bool) -> None:
    _print(result, as_json)
    _check(result)


def _check(result: Result) -> None:
    """Exit with code 1 if the group has made an error. Only some workloads follow each order."""
    problems = [f"{name}: {result[name]}" for name in ("lost", "duplicated", "outcome_unknown") if result.get(name)]
    if not (result["state_hash_equal"] and result.get("book_equal", True)):
        problems.append("the states of the nodes differ")
    if problems:
        typer.echo(f"Error: {'; '.join(problems)}", err=True)
        raise typer.Exit(1)


def _print(result: Result, as_json: bool) -> None:
    if as_json:
        typer.echo(json.dumps(result))
    else:
        show_values(result)
