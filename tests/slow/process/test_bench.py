"""Short runs of ``orderbook bench`` report plausible results and equal state hashes."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from support.process.processes import command, json_lines


@pytest.mark.parametrize(
    "load", [("batches", "--commands", 5000), ("client", "--commands", 5000), ("single", "--commands", 200)]
)
async def test_each_order_is_answered_and_all_nodes_agree(tmp_path: Path, load: tuple[object, ...]) -> None:
    ended = await command("bench", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["orders"] == load[-1] and result["state_hash_equal"]
    assert result["orders_per_second"] > 0 and result["bytes_per_order"] > 0
    assert 0 < result["latency_ms"]["p50"] <= result["latency_ms"]["p99"] <= result["latency_ms"]["p999"]
    assert result["cpu_us_per_order"]["leader"] > 0 and len(result["cpu_us_per_order"]["follower"]) == 2


# The next two groups have one node, so that a stalled machine can't cause an election. Orders by HTTP are not retried.


async def test_orders_by_http_are_counted_and_timed(tmp_path: Path) -> None:
    load = ("--connections", 4, "--seconds", 0.2, "--nodes", 1)
    ended = await command("bench", "http", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["orders"] >= 4
    assert 0 < result["latency_ms"]["p50"] <= result["latency_ms"]["p99"]


async def test_subscribers_get_the_events_of_all_orders(tmp_path: Path) -> None:
    load = ("--subscribers", 8, "--at", "leader", "--connections", 2, "--seconds", 0.2, "--nodes", 1, "--tls")
    ended = await command("bench", "feed", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert result["events_per_subscriber"] >= result["orders"] >= 2
    assert result["delay_ms"]["p50"] <= result["delay_ms"]["p99"]
    assert result["disconnected"] == 0


async def test_a_short_soak_reports_resource_usage_and_loses_nothing(tmp_path: Path) -> None:
    samples = tmp_path / "samples.jsonl"
    ended = await command(
        *("bench", "soak", "--seconds", 4, "--rate", 4000, "--resting", 3000),
        *("--batch", 200, "--snapshot-every", 10),  # smaller batches could share their entries
        *("--samples", samples, "--directory", tmp_path, "--json"),
    )
    assert ended.code == 0, ended.err
    result = json.loads(ended.out)
    assert (result["lost"], result["duplicated"], result["outcome_unknown"]) == (0, 0, 0)
    assert result["acknowledged"] == result["orders"] > 3000
    assert result["state_hash_equal"]
    assert 2000 < result["resting_orders"] <= 3000
    taken = json_lines(samples.read_text())
    assert set(result["nodes"]) == {"node-1", "node-2", "node-3"}
    for name, node in result["nodes"].items():
        seen = [line["nodes"][name] for line in taken if name in line["nodes"]]
        assert len(seen) == node["samples"] > 0
        assert node["longest_stall_ms"] == round(max(one["stall_seconds"] for one in seen) * 1000, 1) > 0
        assert node["rss_mib"]["max"] >= node["rss_mib"]["first"] > 10
        assert node["fds"]["last"] > 3
    assert result["snapshots"] > 0
    assert {line["nodes"][name]["leads"] for line in taken for name in line["nodes"]} == {False, True}


@pytest.mark.parametrize("way", [(), ("--gateway", "spot-api"), ("--gateway", "fix")])
async def test_the_traders_of_a_venue_are_answered(tmp_path: Path, way: tuple[str, ...]) -> None:
    load = ("--rate", 200, "--seconds", 0.5, "--traders", 4, "--resting", 10, *way)
    ended = await command("bench", "venue", *load, "--directory", tmp_path, "--json")
    assert ended.code == 0, ended.err
    period, summary = json_lines(ended.out)
    assert period["failures"] == 0 and period["rejected"] < 1 and summary["state_hash_equal"]
    assert 0 < period["latency_ms"]["p50"] <= period["latency_ms"]["p99"]
    assert set(period["cpu_us_per_order"]) == {"leader", "follower", "client", *["gateway"] * bool(way)}
    assert len(period["nodes"]) == 3
