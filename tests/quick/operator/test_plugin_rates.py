"""Rates that are computed from metrics."""

from __future__ import annotations

import pytest

from orderbook.cli.watch.group_view import Leadership
from orderbook_operator.plugin.rates import commit_index, leadership, pair_rates, rates
from support.operator.node_metrics import Node


def test_rates_are_differences_over_the_time_between() -> None:
    node = Node(term=7)
    before = node.scrape(100.0)
    node.accepted, node.fills, node.commit = 50, 30, 20
    [row] = rates({"eth-0": before}, {"eth-0": node.scrape(102.0)}, ["eth-0"])
    assert (row.orders, row.fills, row.commits) == (50.0, 15.0, 10.0)
    assert (row.role, row.term, row.ready, row.log_bytes) == ("follower", 7, True, 1 << 27)


def test_a_restarted_node_has_no_rates_once() -> None:
    node = Node()
    node.accepted = 100
    before, node.accepted = node.scrape(100.0), 3
    [row] = rates({"eth-0": before}, {"eth-0": node.scrape(101.0)}, ["eth-0"])
    assert row.orders is None and row.fills == 0.0


def test_the_lag_is_read_from_the_leader() -> None:
    nodes = {"eth-0": Node(), "eth-1": Node("leader", eth_0=12, eth_2=0), "eth-2": Node()}
    scrape_nodes = {name: node.scrape(1.0) for name, node in nodes.items()}
    assert [row.lag for row in rates(scrape_nodes, scrape_nodes, sorted(nodes))] == [12, None, 0]


def test_a_node_without_metrics_has_the_reason() -> None:
    [row] = rates({}, {"eth-0": "no answer within 2 s"}, ["eth-0"])
    assert (row.problem, row.ready, row.orders) == ("no answer within 2 s", False, None)


def test_a_new_node_has_no_rates() -> None:
    node = Node()
    [row] = rates({"eth-0": "down"}, {"eth-0": node.scrape(1.0)}, ["eth-0"])
    assert row.orders is None and row.role == "follower"


def test_quantiles_include_only_recent_writes() -> None:
    node = Node()
    node.fsyncs = [("0.001", 1000), ("0.01", 1000), ("+Inf", 1000)]
    before = node.scrape(1.0)
    node.fsyncs = [("0.001", 1000), ("0.01", 1090), ("+Inf", 1100)]
    [row] = rates({"eth-0": before}, {"eth-0": node.scrape(2.0)}, ["eth-0"])
    assert row.fsync_ms == (pytest.approx(1 + 9 * 50 / 90), 10.0)


def test_without_a_write_there_is_no_quantile() -> None:
    scrape = Node().scrape(1.0)
    [row] = rates({"eth-0": scrape}, {"eth-0": scrape._replace(at=2.0)}, ["eth-0"])
    assert row.fsync_ms == (None, None)


def test_the_leader_is_the_one_with_the_highest_term() -> None:
    scrape_nodes = {
        "eth-0": Node("leader", term=4).scrape(1.0),  # disconnected, and not aware of the new term
        "eth-1": Node("leader", term=5).scrape(1.0),
        "eth-2": "no answer within 2 s",
    }
    assert leadership(scrape_nodes) == Leadership("eth-1", 5)
    assert leadership({"eth-0": Node(term=6).scrape(1.0), "eth-1": scrape_nodes["eth-1"]}) == Leadership(None, 6)
    assert leadership({"eth-2": "no answer within 2 s"}) is None


def test_the_highest_commit_index_is_used() -> None:
    behind, ahead = Node(), Node()
    behind.commit, ahead.commit = 7, 9
    assert commit_index({"eth-0": behind.scrape(1.0), "eth-1": ahead.scrape(1.0), "eth-2": "down"}) == 9
    assert commit_index({"eth-2": "down"}) is None


def test_pairs_are_read_from_the_most_advanced_node() -> None:
    behind, ahead = Node(), Node()
    ahead.commit = 9
    then = {"eth-0": behind.scrape(1.0), "eth-1": ahead.scrape(1.0)}
    ahead.accepted, ahead.fills, ahead.best = 10, 4, {"bid": 300}
    [pair] = pair_rates(then, {"eth-0": behind.scrape(3.0), "eth-1": ahead.scrape(3.0)})
    assert (pair.pair, pair.bid, pair.ask, pair.orders, pair.fills) == ("A/B", 300, None, 10.0, 2.0)
    assert pair_rates(then, {"eth-1": "down"}) == []
