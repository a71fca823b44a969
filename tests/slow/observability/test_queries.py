"""Every query of a panel or alert returns data from a real Prometheus that scrapes a real group.

``QUIET`` lists the queries without data in a healthy group. ``UNUSED`` lists the metrics that no query uses.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path
from unittest.mock import Mock

from orderbook.addons.binance.service import Gateway, Settings
from orderbook.addons.history.follower import Follower
from orderbook.addons.history.process import HistoryMetrics
from orderbook.server.metrics.exposition import FAMILIES
from orderbook_operator.controller.metrics import Metrics
from support.observability import queries
from support.observability.fix_metrics import fix_families
from support.observability.prometheus_server import Prometheus
from support.observability.queries import Query
from support.observability.rules import needs_prometheus
from support.observability.scraped_group import scraped_group

QUIET: dict[str, str] = {
    "OrderBookDiskFilling": "needs an hour of data",
    "OrderBookHistory": "the group has no history",
    "OrderBookNameConflict": "no name has two processes",
    "OrderBookOperatorAbsent": "an operator is running",
    "orderbook-streams: Rejected tokens": "authentication is disabled",
    "orderbook-streams: Lost traces": "tracing is disabled",
}
UNUSED: dict[str, str] = {}

_ENDINGS = {"gauge": ("",), "info": ("_info",), "counter": ("_total",), "histogram": ("_bucket", "_sum", "_count")}


def _exported() -> dict[str, set[str]]:
    """Return the series names of each metric."""
    of_operator = [(family.name, family.type) for family in Metrics().registry.collect()]
    kinds = [*((family.name, family.kind) for family in FAMILIES), *of_operator, *fix_families()]
    return {name: {name + ending for ending in _ENDINGS[kind]} for name, kind in kinds if name.startswith("orderbook_")}


def _all() -> list[Query]:
    return [*queries.of_panels(), *queries.of_annotations(), *queries.of_alerts(), *queries.of_records()]


def test_each_query_names_metrics_that_are_exported() -> None:
    runtime = Mock(monotonic=lambda: 0)
    of_history = HistoryMetrics(runtime, Follower(runtime, Mock(), Mock()), Mock(free_bytes=0)).collect()
    of_gateway = Gateway(runtime, Mock(), Settings([], Path(os.devnull))).registry.collect()
    known = {sample.name for family in (*of_history, *of_gateway) for sample in family.samples}.union(
        *_exported().values()
    )
    assert {query.where: queries.metrics(query) - known for query in _all() if queries.metrics(query) - known} == {}


def test_each_metric_is_used_by_a_panel_or_an_alert() -> None:
    seen = set().union(*map(queries.metrics, _all()))
    unused = {name for name, series in _exported().items() if not series & seen}
    assert unused == set(UNUSED)


@needs_prometheus
async def test_each_query_has_data_when_a_group_works(tmp_path: Path) -> None:
    async with scraped_group(tmp_path) as prometheus:
        without = [query.where for query in _all() if not await prometheus.query(query.expr)]
        assert "\n".join(_excluding(without, QUIET)) == ""
        assert [quiet for quiet in QUIET if not any(where.startswith(quiet) for where in without)] == []
        assert await _missing_label_values(prometheus) == set()
        for variable in queries.of_variables():
            assert await prometheus.label_values(variable.label, variable.series), variable.where
        assert "OrderBookGroupNotReady" in await prometheus.firing()
        assert not {name for name in await prometheus.firing() if re.search("Diverged|Full|Stalled|Snapshot", name)}


def _excluding(without: Iterable[str], known: Iterable[str]) -> list[str]:
    return [where for where in without if not any(where.startswith(quiet) for quiet in known)]


async def _missing_label_values(prometheus: Prometheus) -> set[tuple[str, str]]:
    """Return (query, matcher) for each selected label value that no series has."""
    named = {(query.where, *value) for query in _all() for value in queries.named_values(query)}
    missing = set()
    for where, metric, label, value in sorted(named):
        if not await prometheus.query(f'{metric}{{{label}="{value}"}}'):
            missing.add((where, f'{metric}{{{label}="{value}"}}'))
    return missing
