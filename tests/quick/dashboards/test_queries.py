"""The queries are valid PromQL, and their metrics, label values and variables exist."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from orderbook.server.metrics.exposition import FAMILIES
from orderbook_operator.controller.metrics import Metrics
from raftgroup.groups.administration import UNASSIGNED
from raftgroup.groups.replica.replica import Phase
from raftgroup.raft import RaftRole
from support.dashboards.committed import BY_NAME, NAMES, Query, queries
from support.observability.fix_metrics import fix_families
from tools.dashboards import replication

METRIC = re.compile(r"\b(?:orderbook|process)_[a-z_]+\b|\bup\b|\bALERTS\b")
VARIABLE = re.compile(r"\$\{?([a-z_]+)\b")
STRING = re.compile(r'"[^"]*"')
MACROS = {"__rate_interval": "1m", "__interval": "15s", "__interval_ms": "15000", "__range": "1h"}
ENDINGS = {"gauge": ("",), "info": ("_info",), "counter": ("_total",), "histogram": ("_bucket", "_sum", "_count")}
OF_PROCESSES = {
    *("process_cpu_seconds_total", "process_resident_memory_bytes", "process_start_time_seconds"),
    *("process_open_fds", "process_max_fds"),
}

of_each = pytest.mark.parametrize("name", NAMES)


def exported() -> set[str]:
    """Return the names of all exported series."""
    of_operator = [(metric.type, metric.name) for metric in Metrics().registry.collect()]
    declared = [(family.kind, family.name) for family in FAMILIES]
    declared += [(kind, name) for name, kind in fix_families()]
    names = {name + ending for kind, name in (*declared, *of_operator) for ending in ENDINGS[kind]}
    return names | OF_PROCESSES | {"up", "ALERTS"}


def interpolated(expr: str) -> str:
    """Replace Grafana's variables as if all values were selected."""
    return VARIABLE.sub(lambda found: MACROS.get(found[1], ".+"), expr)


def all_queries() -> list[Query]:
    return [query for name in NAMES for query in queries(name)]


def test_brackets_are_balanced() -> None:
    pairs = {")": "(", "]": "[", "}": "{"}
    for query in all_queries():
        unclosed: list[str] = []
        for character in STRING.sub("", query.expr):
            if character in "([{":
                unclosed.append(character)
            elif character in pairs:
                assert unclosed, query
                assert unclosed.pop() == pairs[character], query
        assert not unclosed, query


def test_metrics_exist() -> None:
    names = exported()
    for query in all_queries():
        used = set(METRIC.findall(STRING.sub("", query.expr)))
        assert used, query
        assert used <= names, query.location


@of_each
def test_variables_exist_and_are_used(name: str) -> None:
    variables = BY_NAME[name]["templating"]["list"]
    known = {variable["name"] for variable in variables}
    used = {found for query in queries(name) for found in VARIABLE.findall(query.expr)}
    assert used - set(MACROS) <= known
    for place, variable in enumerate(variables[1:], start=1):
        before = {earlier["name"] for earlier in variables[:place]}
        references = set(VARIABLE.findall(variable["query"]))
        assert references <= before, "a variable may only depend on variables before it"
        assert METRIC.findall(variable["query"])[0] in exported()
        used |= references
    assert known - {"datasource"} <= used, "unused variable"


def test_counters_are_used_with_rate_or_increase() -> None:
    growing = re.compile(r"\b(?:rate|increase)\(\w+(?:_total|_bucket|_count)\b")
    for query in all_queries():
        counters = re.findall(r"\b\w+(?:_total|_bucket|_count)\b", STRING.sub("", query.expr))
        grown = growing.findall(STRING.sub("", query.expr))
        assert len(counters) == len(grown), query


def test_replicated_counters_are_read_from_one_member() -> None:
    """Each member counts the same log entries, so a sum over members would be too high."""
    seen = 0
    book = ("orders_total", "fills_total", "traded_quantity_total", "rejections_total", "resting_", "best_price")
    for query in all_queries():
        for found in re.finditer(r"orderbook_(\w+)\{[^}]*\}(?:\[[^]]*\]\))?", query.expr):
            if found[1].startswith(book):
                seen += 1
                assert query.expr[found.end() :].startswith(" and on (namespace, group, pod) ("), query
    assert seen > 10


def test_timelines_show_all_states() -> None:
    assert set(replication.ROLES) == {role.name.lower() for role in RaftRole}
    assert set(replication.PHASES) == {UNASSIGNED, *(phase.value for phase in Phase)}


@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs promtool, of Debian's package prometheus")
def test_prometheus_accepts_every_query(tmp_path: Path) -> None:
    """promtool reads the expressions as recording rules."""
    rules = [
        {"record": f"query:number_{number}", "expr": interpolated(query.expr), "labels": {"place": query.location}}
        for number, query in enumerate(all_queries())
    ]
    file = tmp_path / "rules.yaml"
    file.write_text(yaml.safe_dump({"groups": [{"name": "queries", "rules": rules}]}))
    command = ["promtool", "check", "rules", "--lint=none", str(file)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert f"{len(rules)} rules found" in ended.stdout


@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs promtool, of Debian's package prometheus")
def test_promtool_rejects_an_invalid_query(tmp_path: Path) -> None:
    file = tmp_path / "rules.yaml"
    file.write_text(yaml.safe_dump({"groups": [{"name": "g", "rules": [{"record": "a:b", "expr": "sum by (le ("}]}]}))
    command = ["promtool", "check", "rules", str(file)]
    assert subprocess.run(command, capture_output=True, timeout=100, check=False).returncode != 0
