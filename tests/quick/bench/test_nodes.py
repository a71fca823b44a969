"""Samples of a node's metrics."""

from __future__ import annotations

from orderbook.bench.nodes import NodeSample, parse_sample

TEXT = """\
# HELP process_resident_memory_bytes Resident memory size in bytes.
# TYPE process_resident_memory_bytes gauge
process_resident_memory_bytes 2.097152e+08
# TYPE process_open_fds gauge
process_open_fds 31.0
# TYPE orderbook_raft_role gauge
orderbook_raft_role{role="follower"} 0.0
orderbook_raft_role{role="leader"} 1.0
# TYPE orderbook_raft_term gauge
orderbook_raft_term 4.0
# TYPE orderbook_raft_lag_entries gauge
orderbook_raft_lag_entries{member="node-2"} 3.0
orderbook_raft_lag_entries{member="node-3"} 7.0
# TYPE orderbook_raft_leader_changes_total counter
orderbook_raft_leader_changes_total 2.0
# TYPE orderbook_snapshots_total counter
orderbook_snapshots_total{result="taken"} 5.0
orderbook_snapshots_total{result="failed"} 9.0
# TYPE orderbook_loop_stall_seconds gauge
orderbook_loop_stall_seconds 0.012
# TYPE orderbook_loop_own_stall_seconds gauge
orderbook_loop_own_stall_seconds 0.004
"""


def test_a_sample_has_the_largest_lag_and_the_number_of_successful_snapshots() -> None:
    assert parse_sample(TEXT) == NodeSample(209_715_200, 31, 4, True, 7, 2, 5, 0.012, 0.004)


def test_missing_metrics_count_as_0() -> None:
    first, *_ = TEXT.partition("# TYPE orderbook_raft_role")
    assert parse_sample(first) == NodeSample(209_715_200, 31, 0, False, 0, 0, 0, 0.0, 0.0)
