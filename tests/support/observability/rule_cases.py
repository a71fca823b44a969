"""Test cases for the alerts, on both sides of each threshold.

Series use the notation of ``promtool``, with one value per minute: ``a+bxn`` is a, a+b, ... in n steps, and ``_`` is a
missing sample.
"""

from __future__ import annotations

from typing import NamedTuple

GROUP = 'namespace="trading", group="eth"'
POD = GROUP + ', pod="eth-0"'
OPERATOR = 'namespace="system", pod="operator-0"'
DAY = 86400


class Case(NamedTuple):
    """A test case. ``fires`` has the label sets of the expected alerts in selector syntax; it may be empty."""

    alert: str
    when: str
    series: dict[str, str]
    at: str
    fires: tuple[str, ...] = ()


def _group(name: str, severity: str = "warning", more: str = "") -> str:
    return f'{{alertname="{name}", alertstate="firing", severity="{severity}", {GROUP}{more}}}'


def _pod(name: str, severity: str = "warning", more: str = "") -> str:
    return _group(name, severity, ', pod="eth-0"' + more)


def _operator(name: str, labels: str, severity: str = "warning") -> str:
    return f'{{alertname="{name}", alertstate="firing", severity="{severity}", {labels}}}'


def _members(up: int, voters: int = 3, gone: int = 0) -> dict[str, str]:
    """Return series for ``up`` running members and ``gone`` unreachable targets."""
    series = {}
    for ordinal in range(up):
        labels = f'{GROUP}, pod="eth-{ordinal}"'
        series[f'up{{job="orderbook", {labels}}}'] = "1x60"
        series[f'orderbook_phase{{phase="member", {labels}}}'] = "1x60"
        series[f'orderbook_phase{{phase="unassigned", {labels}}}'] = "0x60"
        series[f"orderbook_raft_voters{{{labels}}}"] = f"{voters}x60"
    for ordinal in range(up, up + gone):
        series[f'up{{job="orderbook", {GROUP}, pod="eth-{ordinal}"}}'] = "0x60"
    return series


def _without_pods(unavailable: int) -> dict[str, str]:
    """Return series for a group whose pods are gone, and the operator's count of unavailable groups."""
    count = {f'orderbook_operator_groups{{phase="Unavailable", {OPERATOR}}}': f"{unavailable}x10"}
    return count | {f'up{{job="orderbook", {POD}}}': "0 0 stale"}


def _book(size: int) -> dict[str, str]:
    """Return series for a book that uses ``size`` percent of its limit."""
    return {f"orderbook_book_bytes{{{POD}}}": f"{size}x20", f"orderbook_book_max_bytes{{{POD}}}": "100x20"}


def _orders(slow: int, fast: int, minutes: int) -> dict[str, str]:
    """Return latency series. Rates are in batches per minute; ``slow`` batches take more than 100 ms."""
    return {
        f'orderbook_order_seconds_bucket{{le="0.1", {POD}}}': f"0+{fast}x{minutes}",
        f"orderbook_order_seconds_count{{{POD}}}": f"0+{slow + fast}x{minutes}",
    }


def _ended(failed: int, answered: int, minutes: int) -> dict[str, str]:
    """Return outcome series. Rates are in batches per minute."""
    return {
        f'orderbook_proposals_ended_total{{outcome="answered", {POD}}}': f"0+{answered}x{minutes}",
        f'orderbook_proposals_ended_total{{outcome="unavailable", {POD}}}': f"0+{failed}x{minutes}",
        f'orderbook_proposals_ended_total{{outcome="outcome_unknown", {POD}}}': f"0x{minutes}",
    }


_FSYNC = f'orderbook_fsync_seconds_bucket{{{POD}, le="%s"}}'
_EXPIRY = f'orderbook_certificate_expiry_timestamp_seconds{{certificate="peers", {POD}}}'
_CONFLICT = f'orderbook_name_conflicts{{{POD}, member="eth-1"}}'
_MEMBER = f'orderbook_raft_active{{{POD}, member="eth-1"}}'
_LAG = f'orderbook_raft_lag_entries{{{POD}, member="eth-1"}}'
_FREE = f"orderbook_disk_free_bytes{{{POD}}}"
_FAILED = f'orderbook_snapshots_total{{result="failed", {POD}}}'
_REJECTED = f'orderbook_rejections_total{{reason="unknown_pair", {POD}}}'
_ACCEPTED = f'orderbook_orders_total{{outcome="accepted", {POD}}}'
_CONSUMER = f'orderbook_stream_lag_entries{{feed="fills", {POD}}}'
_PENDING = f"orderbook_machine_version_pending{{{POD}}}"
_SLOW = f"orderbook_stream_slow_consumers_total{{{POD}}}"
_PASSES = f'orderbook_operator_reconcile_seconds_count{{result="%s", {OPERATOR}}}'
_LOOP = f"orderbook_operator_%s{{{OPERATOR}}}"

REPLICATION = (
    Case(
        "OrderBookNoQuorum", "one of three runs", _members(1, gone=2), "5m", (_group("OrderBookNoQuorum", "critical"),)
    ),
    Case("OrderBookNoQuorum", "none answers", _members(0, gone=3), "5m", (_group("OrderBookNoQuorum", "critical"),)),
    Case("OrderBookNoQuorum", "two of five run", _members(2, 5, 3), "5m", (_group("OrderBookNoQuorum", "critical"),)),
    Case("OrderBookNoQuorum", "two of three run", _members(2, gone=1), "5m"),
    Case("OrderBookNoQuorum", "one of one runs", _members(1, voters=1), "5m"),
    Case("OrderBookNoQuorum", "it was deleted", _without_pods(unavailable=0), "5m"),
    Case("OrderBookNoQuorum", "no pod exists", _without_pods(1), "5m", (_group("OrderBookNoQuorum", "critical"),)),
    Case(
        "OrderBookNoLeader",
        "no member has a leader",
        {f'orderbook_raft_has_leader{{{GROUP}, pod="eth-{n}"}}': "1 1 0x10" for n in range(3)},
        "5m",
        (_group("OrderBookNoLeader", "critical"),),
    ),
    Case(
        "OrderBookNoLeader",
        "one member has a leader",
        {f'orderbook_raft_has_leader{{{GROUP}, pod="eth-{n}"}}': f"{int(n == 2)}x10" for n in range(3)},
        "5m",
    ),
    Case(
        "OrderBookMemberDown",
        "a member is inactive for three minutes",
        {_MEMBER: "1 1 0x10"},
        "5m",
        (_group("OrderBookMemberDown", more=', member="eth-1"'),),
    ),
    Case("OrderBookMemberDown", "inactive for a minute", {_MEMBER: "1 1 0 0 1x10"}, "5m"),
    Case(
        "OrderBookNameConflict",
        "one member reports two processes for two minutes",
        {_CONFLICT: "0 1x10"},
        "3m",
        (_group("OrderBookNameConflict", more=', member="eth-1"'),),
    ),
    Case("OrderBookNameConflict", "a pod moved", {_CONFLICT: "0 1 0x10"}, "3m"),
    Case(
        "OrderBookMemberOutdated",
        "an old copy waits for a leader",
        {f'orderbook_phase{{phase="outdated", {POD}}}': "0 1x5"},
        "3m",
        (_pod("OrderBookMemberOutdated", "critical"),),
    ),
    Case(
        "OrderBookMemberOutdated",
        "a leader replaced it",
        {f'orderbook_phase{{phase="outdated", {POD}}}': "0 1 0x5"},
        "3m",
    ),
    Case(
        "OrderBookMemberLagging",
        "5,001 entries for six minutes",
        {_LAG: "5001x10", _MEMBER: "1x10"},
        "6m",
        (_group("OrderBookMemberLagging", more=', member="eth-1"'),),
    ),
    Case("OrderBookMemberLagging", "5,000 entries", {_LAG: "5000x10", _MEMBER: "1x10"}, "10m"),
    Case("OrderBookMemberLagging", "it catches up", {_LAG: "9000-2000x4 0x10", _MEMBER: "1x20"}, "8m"),
    Case("OrderBookMemberLagging", "it is down", {_LAG: "9000x10", _MEMBER: "0x10"}, "10m"),
    Case(
        "OrderBookElectionStorm",
        "an election a minute",
        {f"orderbook_raft_leader_changes_total{{{POD}}}": "0+2x20"},
        "15m",
        (_group("OrderBookElectionStorm"),),
    ),
    Case(
        "OrderBookElectionStorm",
        "a rolling update: three elections",
        {f"orderbook_raft_leader_changes_total{{{POD}}}": "1x5 3 5 7x15"},
        "15m",
    ),
    Case(
        "OrderBookLogTimeAhead",
        "by a day",
        {f"orderbook_log_time_ahead_seconds{{{POD}}}": "0 86400-60x9"},
        "3m",
        (_group("OrderBookLogTimeAhead"),),
    ),
    Case(
        "OrderBookLogTimeAhead",
        "by as much as the clocks of members may differ",
        {f"orderbook_log_time_ahead_seconds{{{POD}}}": "5x9"},
        "9m",
    ),
    Case(
        "OrderBookLoopHeldUp",
        "for three minutes",
        {f"orderbook_loop_stall_seconds{{{POD}}}": "0.1 0.5x9"},
        "4m",
        (_pod("OrderBookLoopHeldUp"),),
    ),
    Case("OrderBookLoopHeldUp", "once", {f"orderbook_loop_stall_seconds{{{POD}}}": "0.1 0.9 0.1x9"}, "4m"),
    Case("OrderBookLoopHeldUp", "for 0.4 s", {f"orderbook_loop_stall_seconds{{{POD}}}": "0.4x9"}, "9m"),
    Case(
        "OrderBookStateDiverged",
        "a member is in quarantine",
        {f'orderbook_phase{{phase="quarantined", {POD}}}': "0 0 1x5"},
        "3m",
        (_pod("OrderBookStateDiverged", "critical"),),
    ),
    Case(
        "OrderBookStateDiverged",
        "a member failed a consistency check and was restarted",
        {f'orderbook_consistency_check_results_total{{agreed="false", {POD}}}': "0 1 1 0x5"},
        "6m",
        (_pod("OrderBookStateDiverged", "critical"),),
    ),
    Case(
        "OrderBookStateDiverged",
        "all agree",
        {
            f'orderbook_phase{{phase="quarantined", {POD}}}': "0x9",
            f'orderbook_phase{{phase="halted", {POD}}}': "0x9",
            f'orderbook_consistency_check_results_total{{agreed="false", {POD}}}': "0x9",
            f'orderbook_consistency_check_results_total{{agreed="true", {POD}}}': "0+5x9",
        },
        "9m",
    ),
)

DISK = (
    Case(
        "OrderBookLogFsyncSlow",
        "two writes in a hundred take a quarter of a second",
        {_FSYNC % "0.1": "0+98x30", _FSYNC % "0.25": "0+100x30", _FSYNC % "+Inf": "0+100x30"},
        "20m",
        (_pod("OrderBookLogFsyncSlow"),),
    ),
    Case(
        "OrderBookLogFsyncSlow",
        "one write in two hundred is slow",
        {_FSYNC % "0.1": "0+199x30", _FSYNC % "0.25": "0+200x30", _FSYNC % "+Inf": "0+200x30"},
        "20m",
    ),
    Case(
        "OrderBookDiskStalled",
        "a write hung a minute ago",
        {f"orderbook_disk_stalled{{{POD}}}": "0 1 0x5"},
        "2m",
        (_pod("OrderBookDiskStalled", "critical"),),
    ),
    Case("OrderBookDiskStalled", "none hangs", {f"orderbook_disk_stalled{{{POD}}}": "0x9"}, "5m"),
    Case(
        "OrderBookDiskFilling",
        "1 GB an hour, 5 GB are left",
        {_FREE: "8000000000-16666667x180"},
        "3h",
        (_pod("OrderBookDiskFilling"),),
    ),
    Case("OrderBookDiskFilling", "1 GB an hour, 12 GB are left", {_FREE: "15000000000-16666667x180"}, "3h"),
    Case(
        "OrderBookDiskFilling",
        "a snapshot frees the space of the log",
        {_FREE: " ".join(["8000000000-16666667x29"] * 7)},
        "3h",
    ),
    Case("OrderBookDiskFilling", "seen for less than an hour", {_FREE: "800000000-16666667x40"}, "40m"),
    Case(
        "OrderBookDiskFull",
        "for two minutes",
        {f'orderbook_disk_full{{{POD},reason="no_inodes"}}': "0 1x9"},
        "3m",
        (_pod("OrderBookDiskFull", "critical", ', reason="no_inodes"'),),
    ),
    Case("OrderBookDiskFull", "there is room", {f'orderbook_disk_full{{{POD},reason="full"}}': "0x9"}, "9m"),
    Case(
        "OrderBookSnapshotFailing",
        "one failed",
        {_FAILED: "0x5 1x20"},
        "20m",
        (_pod("OrderBookSnapshotFailing", more=', result="failed"'),),
    ),
    Case("OrderBookSnapshotFailing", "the last failure is long ago", {_FAILED: "0x5 1x60"}, "50m"),
)

CLIENTS = (
    Case("OrderBookVersionPending", "after an update", {_PENDING: "1x9"}, "3m", (_group("OrderBookVersionPending"),)),
    Case("OrderBookVersionPending", "raised", {_PENDING: "1 1 0x9"}, "5m"),
    Case("OrderBookFilling", "two thirds", _book(66), "9m", (_group("OrderBookFilling"),)),
    Case("OrderBookFilling", "half", _book(50), "9m"),
    Case(
        "OrderBookRejectionsSpike",
        "four of ten commands",
        {_REJECTED: "0+400x20", _ACCEPTED: "0+600x20"},
        "15m",
        (_group("OrderBookRejectionsSpike"),),
    ),
    Case("OrderBookRejectionsSpike", "a quarter", {_REJECTED: "0+250x20", _ACCEPTED: "0+750x20"}, "15m"),
    Case("OrderBookRejectionsSpike", "all rejected, low traffic", {_REJECTED: "0+30x20", _ACCEPTED: "0x20"}, "15m"),
    Case(
        "OrderBookConsumerBehind",
        "50,001 entries",
        {_CONSUMER: "50001x9"},
        "3m",
        (_pod("OrderBookConsumerBehind", more=', feed="fills"'),),
    ),
    Case("OrderBookConsumerBehind", "50,000 entries", {_CONSUMER: "50000x9"}, "9m"),
    Case("OrderBookConsumersCutOff", "just now", {_SLOW: "0 0 1x9"}, "5m", (_pod("OrderBookConsumersCutOff"),)),
    Case("OrderBookConsumersCutOff", "one, long ago", {_SLOW: "0 1x40"}, "30m"),
    Case(
        "OrderBookCertificateEnding",
        "in 13 days",
        {_EXPIRY: f"{13 * DAY}x120"},
        "90m",
        (_pod("OrderBookCertificateEnding", more=', certificate="peers"'),),
    ),
    Case("OrderBookCertificateEnding", "in 15 days", {_EXPIRY: f"{15 * DAY}x120"}, "90m"),
)

_LATENCY, _AVAILABILITY = "OrderBookLatencyBudgetBurns", "OrderBookAvailabilityBudgetBurns"

SERVICE_LEVELS = (
    # 20 % of the orders are slow, for an hour and a half: 20 times the budget
    Case(_LATENCY, "fast burn", _orders(20, 80, 90), "90m", (_group(_LATENCY, "critical"), _group(_LATENCY))),
    # 4 %: below the critical burn rate
    Case(_LATENCY, "slow burn", _orders(4, 96, 480), "8h", (_group(_LATENCY),)),
    Case(_LATENCY, "one in two hundred is slow", _orders(1, 199, 480), "8h"),
    Case(
        _LATENCY,
        "only a warning: slow until half an hour ago",
        {
            f'orderbook_order_seconds_bucket{{le="0.1", {POD}}}': "0+80x60 4900+100x60",
            f"orderbook_order_seconds_count{{{POD}}}": "0+100x120",
        },
        "95m",
        (_group(_LATENCY),),
    ),
    Case(_LATENCY, "no traffic", _orders(0, 0, 480), "8h"),
    Case(
        _AVAILABILITY, "fast burn", _ended(2, 98, 90), "90m", (_group(_AVAILABILITY, "critical"), _group(_AVAILABILITY))
    ),
    Case(_AVAILABILITY, "slow burn", _ended(4, 996, 480), "8h", (_group(_AVAILABILITY),)),
    Case(_AVAILABILITY, "one in two thousand fails", _ended(1, 1999, 480), "8h"),
    Case(_AVAILABILITY, "no traffic", _ended(0, 0, 480), "8h"),
)

OPERATORS = (
    Case(
        "OrderBookOperatorAbsent",
        "no replica holds the lease",
        {_LOOP % "leading": "0x20"},
        "10m",
        (_operator("OrderBookOperatorAbsent", "", "critical"),),
    ),
    Case(
        "OrderBookOperatorAbsent",
        "no operator is running",
        {},
        "10m",
        (_operator("OrderBookOperatorAbsent", "", "critical"),),
    ),
    Case("OrderBookOperatorAbsent", "another takes over", {_LOOP % "leading": "1x5 0 0 1x10"}, "10m"),
    Case(
        "OrderBookOperatorStalled",
        "for 601 seconds",
        {_LOOP % "seconds_since_success": "601x5"},
        "2m",
        (_operator("OrderBookOperatorStalled", OPERATOR),),
    ),
    Case("OrderBookOperatorStalled", "for 600 seconds", {_LOOP % "seconds_since_success": "600x5"}, "2m"),
    Case(
        "OrderBookOperatorFailing",
        "six of ten reconciliations",
        {_PASSES % "failed": "0+4x40", _PASSES % "refused": "0+2x40", _PASSES % "converged": "0+4x40"},
        "30m",
        (_operator("OrderBookOperatorFailing", 'namespace="system"'),),
    ),
    Case(
        "OrderBookOperatorFailing",
        "four of ten",
        {_PASSES % "failed": "0+4x40", _PASSES % "converged": "0+6x40"},
        "30m",
    ),
    Case(
        "OrderBookOperatorWatchBroken",
        "one for six minutes",
        {_LOOP % "broken_watches": "1x10"},
        "6m",
        (_operator("OrderBookOperatorWatchBroken", OPERATOR),),
    ),
    Case("OrderBookOperatorWatchBroken", "open again in time", {_LOOP % "broken_watches": "1x3 0x7"}, "6m"),
    Case(
        "OrderBookGroupNotReady",
        "for 1,801 seconds",
        {_LOOP % "seconds_not_ready": "1801x5"},
        "2m",
        (_operator("OrderBookGroupNotReady", OPERATOR),),
    ),
    Case("OrderBookGroupNotReady", "for 1,800 seconds", {_LOOP % "seconds_not_ready": "1800x5"}, "2m"),
)


def _archive(lag: int = 0, kept: float = 0.0) -> dict[str, str]:
    """Return series for a member with this lag in seconds, and for one that is cut off and reports none."""
    metrics = ("raft_has_leader", "archive_interval_seconds", "archive_lag_seconds", "archive_keep_ratio")
    return {
        f'orderbook_{metric}{{{GROUP}, pod="eth-{ordinal}"}}': f"{value}x10"
        for ordinal, values in enumerate(((1, 5, lag, kept), (0, 5, 0, 0)))
        for metric, value in zip(metrics, values, strict=True)
    }


def _gauges(**values: int) -> dict[str, str]:
    return {f"orderbook_{metric}{{{POD}}}": f"{value}x20" for metric, value in values.items()}


def _replay(standby: int, stale: int = 0) -> dict[str, str]:
    return {
        f'up{{job="orderbook", {POD}}}': "1x10",
        f"orderbook_bootstrap_standby{{{POD}}}": f"{standby}x10",
        f"orderbook_bootstrap_stale_seconds{{{POD}}}": f"{stale}x10",
    }


_BEHIND, _GAP, _STANDBY = "OrderBookArchiveBehind", "OrderBookArchiveGap", "OrderBookStandbyBehind"
_HOLE, _SKIPPED = "OrderBookArchiveHole", "OrderBookArchiveSkipped"
_GAPS = f"orderbook_archive_gaps{{{POD}}}"
_HOLES = f"orderbook_archive_holes_total{{{POD}}}"
_SKIPS = f"orderbook_bootstrap_skipped{{{POD}}}"

ARCHIVES = (
    Case("OrderBookNoQuorum", "it is a standby", _replay(1), "5m"),
    Case("OrderBookNoQuorum", "it is being restored", _replay(0), "5m"),
    Case(
        "OrderBookNoQuorum",
        "a node replays beside one member",
        _members(1, gone=2) | _replay(0),
        "5m",
        (_group("OrderBookNoQuorum", "critical"),),
    ),
    Case(_BEHIND, "by 41 s", _archive(41), "5m", (_group(_BEHIND),)),
    Case(_BEHIND, "by 40 s and half of the space", _archive(40, 0.5), "5m"),
    Case(_BEHIND, "by more than half of the space", _archive(kept=0.51), "5m", (_group(_BEHIND, "critical"),)),
    Case(_BEHIND, "it is fenced", _archive(900, 0.9) | _gauges(archive_fenced=1), "5m"),
    Case(_HOLE, "the first one", {_HOLES: "0 0 1x70"}, "5m", (_group(_HOLE),)),
    Case(_HOLE, "over an hour ago", {_HOLES: "0 0 1x70"}, "65m"),
    Case(_HOLE, "a member restarts", {_HOLES: "1 0 1x9", _HOLES.replace("eth-0", "eth-1"): "1x11"}, "5m"),
    Case(_SKIPPED, "from its start", {_SKIPS: "1x70"}, "5m", (_group(_SKIPPED),)),
    Case(_SKIPPED, "over an hour ago", {_SKIPS: "1x70"}, "65m"),
    Case(_GAP, "a second one", {_GAPS: "1 1 2x70"}, "5m", (_group(_GAP),)),
    Case(_GAP, "over an hour ago", {_GAPS: "1 1 2x70"}, "65m"),
    Case(_GAP, "retention removed one", {_GAPS: "2 2 1x10"}, "5m"),
    Case(_STANDBY, "by 61 s", _replay(1, 61), "6m", (_pod(_STANDBY),)),
    Case(_STANDBY, "by 60 s", _replay(1, 60), "6m"),
    Case(_STANDBY, "it is a long restore", _replay(0, 900), "6m"),
)


def _references(age_days: int, count: int) -> dict[str, str]:
    horizon = {f"orderbook_transfer_horizon_timestamp_seconds{{{POD}}}": f"{-age_days * DAY}x20"}
    return horizon | _gauges(transfer_references=count, max_transfer_references=100)


def _withdrawal(time: int, **gauges: int) -> dict[str, str]:
    series = _gauges(oldest_withdrawal_timestamp_seconds=time, **gauges)
    return {name: values.replace("x20", "x80") for name, values in series.items()}


_RESUME, _FENCED, _DEMOTED = "OrderBookAwaitsResume", "OrderBookFenced", "OrderBookDemoted"
_HORIZON, _WAITING = "OrderBookTransferHorizonClose", "OrderBookWithdrawalWaiting"

MONEY = (
    Case(_RESUME, "after a takeover", _gauges(awaits_resume=1, raft_voters=3), "2m", (_group(_RESUME, "critical"),)),
    Case(_RESUME, "it is resumed", _gauges(awaits_resume=0, raft_voters=3), "2m"),
    Case(_RESUME, "it is the standby of such a group", _gauges(awaits_resume=1), "2m"),
    Case(_FENCED, "by a successor", _gauges(demoted=1, archive_fenced=1), "1m", (_group(_FENCED, "critical"),)),
    Case(_FENCED, "it is only demoted", _gauges(demoted=1, archive_fenced=0), "1m"),
    Case(_DEMOTED, "for 6 minutes", _gauges(demoted=1, archive_fenced=0), "6m", (_group(_DEMOTED, "critical"),)),
    Case(_DEMOTED, "for 4 minutes", _gauges(demoted=1, archive_fenced=0), "4m"),
    Case(_DEMOTED, "it is fenced", _gauges(demoted=1, archive_fenced=1), "6m"),
    Case(_WAITING, "for 68 minutes", _withdrawal(60, raft_voters=3), "69m", (_group(_WAITING),)),
    Case(_WAITING, "for an hour", _withdrawal(9 * 60, raft_voters=3), "69m"),
    Case(_WAITING, "none is open", _withdrawal(0, raft_voters=3), "69m"),
    Case(_WAITING, "it is the standby of such a group", _withdrawal(60), "69m"),
    Case(_HORIZON, "six days with a full share", _references(6, 100), "16m", (_group(_HORIZON),)),
    Case(_HORIZON, "seven days with a full share", _references(7, 100), "16m"),
    Case(_HORIZON, "a short retention is configured", _references(2, 90), "16m"),
)


def _history(written: str, applied: str = "100+100x10") -> dict[str, str]:
    return {f"orderbook_history_index{{{GROUP}}}": written, f"orderbook_raft_applied_index{{{POD}}}": applied}


_HISTORY_BEHIND, _HISTORY_GAP = "OrderBookHistoryBehind", "OrderBookHistoryGap"
_HISTORY_GAPS = f"orderbook_history_gaps{{{GROUP}}}"
_VOLUME, _FREE = "OrderBookHistoryVolumeFilling", f"orderbook_history_free_bytes{{{GROUP}}}"
_RETAINED_DAY = "3000000000-1000000x1439 "  # retention frees at midnight what the day has used

HISTORIES = (
    Case(_HISTORY_BEHIND, "by more than a minute", _history("0+99x10"), "5m", (_group(_HISTORY_BEHIND),)),
    Case(_HISTORY_BEHIND, "it has no pod", _history("100 stale"), "5m", (_group(_HISTORY_BEHIND),)),
    Case(_HISTORY_BEHIND, "by a minute", _history("0+100x10"), "5m"),
    Case(_HISTORY_BEHIND, "the group is idle", _history("7x10", "7x10"), "5m"),
    Case(_HISTORY_GAP, "none", {_HISTORY_GAPS: "0x10"}, "5m"),
    Case(_HISTORY_GAP, "at its first start", {_HISTORY_GAPS: "1x10"}, "5m", (_group(_HISTORY_GAP),)),
    Case(_HISTORY_GAP, "another after an outage", {_HISTORY_GAPS: "1 _x90 2x10"}, "95m", (_group(_HISTORY_GAP),)),
    Case(_HISTORY_GAP, "an old one after a restart", {_HISTORY_GAPS: "1 _x90 0 1x10"}, "95m"),
    Case(_VOLUME, "3.9 days are left", {_FREE: "7200000000-1000000x1600"}, "1600m", (_group(_VOLUME),)),
    Case(_VOLUME, "4.1 days are left", {_FREE: "7500000000-1000000x1600"}, "1600m"),
    Case(_VOLUME, "a fifth was used on the first day", {_FREE: "4000000000-2000000x440"}, "440m", (_group(_VOLUME),)),
    Case(_VOLUME, "less was used on the first day", {_FREE: "4000000000-2000000x440"}, "420m"),
    Case(_VOLUME, "retention keeps up", {_FREE: 2 * _RETAINED_DAY}, "2870m"),
    Case(_VOLUME, "it has been full for a day", {_FREE: "90000000x1600"}, "1600m", (_group(_VOLUME),)),
    Case(_VOLUME, "little is left, but the group is idle", {_FREE: "110000000x1600"}, "1600m"),
    Case(_VOLUME, "it was enlarged", {_FREE: "1000x100 8000000000x10"}, "105m"),
)

_INVALID_FILE, _KEY_FILE = "OrderBookGatewayFileInvalid", ', file="keys.jsonl"'
_KEYS = f"orderbook_gateway_invalid_file{{{POD}{_KEY_FILE}}}"

GATEWAYS = (
    Case(_INVALID_FILE, "it stays invalid", {_KEYS: "0 1x10"}, "5m", (_group(_INVALID_FILE, more=_KEY_FILE),)),
    Case(_INVALID_FILE, "it was repaired", {_KEYS: "1 1 0x10"}, "5m"),
)

_FIX_DOWN, _REFUSED, _OVERFLOW = "OrderBookFixDown", "OrderBookFixLogonsRefused", "OrderBookMailboxOverflow"
_MISSED, _TOO_LOW = "OrderBookFixMessagesDropped", ', reason="number_too_low"'
_LOGONS = f"orderbook_fix_refused_logons_total{{{POD}{_TOO_LOW}}}"
_UNSENT = f"orderbook_mailbox_unsent_items_dropped_total{{{POD}}}"
_DROPPED = f"orderbook_fix_dropped_messages_total{{{POD}}}"


def _fix_pods(*connected: int | None) -> dict[str, str]:
    """Return series for pods of the FIX gateway. None is a pod that does not answer."""
    series = {}
    for number, value in enumerate(connected):
        labels = f'{GROUP}, pod="eth-fix-{number}"'
        series[f'up{{job="orderbook-fix", {labels}}}'] = f"{int(value is not None)}x10"
        if value is not None:
            series[f"orderbook_fix_connected{{{labels}}}"] = f"{value}x10"
    return series


FIX = (
    Case(_FIX_DOWN, "no pod answers", _fix_pods(None, None), "5m", (_group(_FIX_DOWN, "critical"),)),
    Case(_FIX_DOWN, "no pod reaches a leader", _fix_pods(0, None), "5m", (_group(_FIX_DOWN, "critical"),)),
    Case(_FIX_DOWN, "one pod works", _fix_pods(1, 0, None), "5m"),
    Case(_FIX_DOWN, "the group has no gateway", _gauges(mailboxes=0, raft_voters=3), "5m"),
    Case(_FIX_DOWN, "no pod exists", _gauges(mailboxes=2, raft_voters=3), "5m", (_group(_FIX_DOWN, "critical"),)),
    Case(_FIX_DOWN, "sessions have a pod", _gauges(mailboxes=2, raft_voters=3) | _fix_pods(1), "5m"),
    Case(_FIX_DOWN, "it is a standby", _gauges(mailboxes=2), "5m"),
    Case(_REFUSED, "a client tries every minute", {_LOGONS: "0+1x20"}, "20m", (_group(_REFUSED, more=_TOO_LOW),)),
    Case(_REFUSED, "it was corrected", {_LOGONS: "0+6x3 18x17"}, "20m"),
    Case(_OVERFLOW, "items were dropped", {_UNSENT: "0x5 100x30"}, "10m", (_group(_OVERFLOW),)),
    Case(_OVERFLOW, "it was long ago", {_UNSENT: "0x5 100x30"}, "30m"),
    Case(_MISSED, "none", {_DROPPED: "0x10"}, "5m"),
    Case(_MISSED, "at an old pod", {_DROPPED: "0x90 7x10"}, "95m", (_group(_MISSED, "critical"),)),
    Case(_MISSED, "before the first scrape", {_DROPPED: "7x10"}, "5m", (_group(_MISSED, "critical"),)),
    Case(_MISSED, "over an hour ago", {_DROPPED: "7x90"}, "65m"),
)

CASES = (*REPLICATION, *DISK, *ARCHIVES, *MONEY, *HISTORIES, *GATEWAYS, *FIX, *CLIENTS, *SERVICE_LEVELS, *OPERATORS)
