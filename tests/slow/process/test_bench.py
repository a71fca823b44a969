"""Short runs of ``orderbook bench`` and of the other benchmarks report plausible results and equal state hashes."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest

from support.paths import ROOT
from support.process.processes import Finished, command, finish, json_lines, start_command


async def benchmark(*arguments: object) -> Finished:
    return await finish(await start_command(ROOT / "tests/tools/benchmarks.py", *arguments, program=[sys.executable]))


@pytest.mark.parametrize(
    "load", [("batches", "--commands", 5000), ("client", "--commands", 5000), ("single", "--commands", 200)]
)
async def test_each_order_is_answered_and_all_nodes_agree(tmp_path: Path, load: tuple[object, ...]) -> None:
    ended = await benchmark(*load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["orders"] == load[-1] and result["state_hash_equal"]
    assert result["orders_per_second"] > 0 and result["bytes_per_order"] > 0
    assert 0 < result["latency_ms"]["p50"] <= result["latency_ms"]["p99"] <= result["latency_ms"]["p999"]
    assert result["cpu_us_per_order"]["leader"] > 0 and len(result["cpu_us_per_order"]["follower"]) == 2


# The next two groups have one node, so that a stalled machine can't cause an election. Orders by HTTP are not retried.


async def test_orders_by_http_are_counted_and_timed(tmp_path: Path) -> None:
    load = ("--connections", 4, "--seconds", 0.2, "--nodes", 1)
    ended = await benchmark("http", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["orders"] >= 4
    assert 0 < result["latency_ms"]["p50"] <= result["latency_ms"]["p99"]


async def test_subscribers_get_the_events_of_all_orders(tmp_path: Path) -> None:
    load = ("--subscribers", 8, "--at", "leader", "--connections", 2, "--seconds", 0.2, "--nodes", 1, "--tls")
    ended = await benchmark("feed", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["events_per_subscriber"] >= result["orders"] >= 2
    assert result["delay_ms"]["p50"] <= result["delay_ms"]["p99"]
    assert result["disconnected"] == 0


@pytest.mark.parametrize("way", [(), ("--gateway", "spot-api"), ("--gateway", "fix")])
async def test_the_traders_of_a_venue_are_answered(tmp_path: Path, way: tuple[str, ...]) -> None:
    load = ("--rate", 200, "--seconds", 0.5, "--traders", 4, "--resting", 10, *way)
    ended = await command("bench", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    period, summary = json_lines(ended.out)
    assert period["failures"] == 0 and period["rejected"] < 1 and summary["state_hash_equal"]
    assert 0 < period["latency_ms"]["p50"] <= period["latency_ms"]["p99"]
    assert set(period["cpu_us_per_order"]) == {"leader", "follower", "client", *["gateway"] * bool(way)}
    assert len(period["nodes"]) == 3
