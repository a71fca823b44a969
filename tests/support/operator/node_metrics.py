"""Metrics in the format of a node, with values set by a test."""

from __future__ import annotations

from typing import Any

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily

from orderbook_operator.plugin.rates import Scrape, parse_metrics


class Node:
    """The metrics of a node that the plugin reads."""

    def __init__(self, role: str = "follower", term: int = 4, **lags: int) -> None:
        self.role, self.term, self.lags = role, term, lags
        self.accepted, self.fills, self.commit = 0, 0, 0
        self.best = {"bid": 299, "ask": 301}
        self.fsyncs = [("0.001", 0), ("0.01", 0), ("+Inf", 0)]

    def collect(self) -> Any:
        role = GaugeMetricFamily("orderbook_raft_role", "", labels=["role"])
        for name in ("follower", "leader"):
            role.add_metric([name], name == self.role)
        yield role
        yield GaugeMetricFamily("orderbook_raft_term", "", self.term)
        yield GaugeMetricFamily("orderbook_ready", "", 1)
        yield GaugeMetricFamily("orderbook_raft_commit_index", "", self.commit)
        yield GaugeMetricFamily("orderbook_log_bytes", "", 1 << 27)
        orders = CounterMetricFamily("orderbook_orders", "", labels=["pair", "side", "outcome"])
        for side in ("bid", "ask"):
            orders.add_metric(["A/B", side, "accepted"], self.accepted)
            orders.add_metric(["A/B", side, "rejected"], 10**6)
        yield orders
        fills = CounterMetricFamily("orderbook_fills", "", labels=["pair"])
        fills.add_metric(["A/B"], self.fills)
        yield fills
        best = GaugeMetricFamily("orderbook_best_price", "", labels=["pair", "side"])
        for side, price in self.best.items():
            best.add_metric(["A/B", side], price)
        yield best
        lag = GaugeMetricFamily("orderbook_raft_lag_entries", "", labels=["member"])
        for member, entries in self.lags.items():
            lag.add_metric([member.replace("_", "-")], entries)
        yield lag
        yield HistogramMetricFamily("orderbook_fsync_seconds", "", buckets=self.fsyncs, sum_value=1.0)

    def text(self) -> str:
        registry = CollectorRegistry()
        registry.register(self)
        return generate_latest(registry).decode()

    def scrape(self, at: float) -> Scrape:
        return parse_metrics(self.text(), at)
