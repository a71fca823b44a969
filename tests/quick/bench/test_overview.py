"""``tests/tools/benchmarks.py overview`` prints a line for each workload."""

import json

import pytest

from support.benchmarks.program import Workload
from support.benchmarks.run import run_benchmark

ORDERS = {"orders_per_second": 4000, "latency_ms": {"p50": 1.0, "p99": 2.0}, "state_hash_equal": True}
FEED = {"orders_per_second_without_subscribers": 5000, "delay_ms": {"p99": 120.0}, "disconnected": 0}


def test_the_overview_has_a_line_for_each_workload(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Workload, "run", lambda *_: ORDERS | FEED)
    lines = run_benchmark("overview").stdout.splitlines()
    assert "80 % of the rate without them, events 120 ms late (p99)" in lines[-1]
    names = {json.loads(line)["workload"] for line in run_benchmark("overview", "--json").stdout.splitlines()}
    assert len(names) == len(lines) == 10


@pytest.mark.parametrize("error", [{"state_hash_equal": False}, {"book_equal": False}, {"lost": 1}])
def test_an_error_of_the_group_has_exit_code_1(monkeypatch: pytest.MonkeyPatch, error: dict[str, object]) -> None:
    monkeypatch.setattr(Workload, "run", lambda *_: ORDERS | {"cpu_us_per_order": {"leader": 1.0}} | error)
    result = run_benchmark("overview")
    assert result.exit_code == 1 and "Error: " in result.output


@pytest.mark.parametrize("name", ["overview", "batches", "client", "single", "http", "feed", "engine", "failover"])
def test_each_benchmark_is_listed_and_has_an_example(name: str) -> None:
    assert f"\n  {name} " in run_benchmark("--help").output
    assert f"Example: tests/tools/benchmarks.py {name}" in run_benchmark(name, "--help").output


@pytest.mark.parametrize("arguments", ["--json engine", "engine --kills 1", "single --window 1_0", "feed --nodes 1"])
def test_invalid_arguments_have_exit_code_2(arguments: str) -> None:
    assert run_benchmark(*arguments.split()).exit_code == 2
