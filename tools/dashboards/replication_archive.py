"""The row of the dashboard Replication about archives, restores, standbys and takeovers."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards.panel import above
from tools.dashboards.panels import graph
from tools.dashboards.queries import BY_GROUP, BY_POD, Query, greatest, of_group, of_leader, of_member, rate, total


def archive() -> list[dashboard.Panel]:
    return [*_progress(), *_requests(), *_takeovers()]


def _at_leader(metric: str, legend: str = "") -> Query:
    return Query(greatest("namespace, group", of_leader(of_group(metric))), f"{BY_GROUP} {legend}".strip())


def _by_pod(metric: str, legend: str = "") -> Query:
    return Query(greatest("namespace, pod", of_member(metric)), f"{BY_POD} {legend}".strip())


def _progress() -> list[dashboard.Panel]:
    return [
        graph(
            "Archive lag",
            "s",
            "Unarchived: age of the oldest change that would be lost with all volumes. Replay: time since a standby or "
            "a restoring node last had the whole archive.",
            _at_leader("orderbook_archive_lag_seconds", "unarchived"),
            _by_pod("orderbook_bootstrap_stale_seconds", "replay"),
        ),
        graph(
            "Entries to archive or replay",
            "count:entries",
            "A restore is complete when no entries are left to replay.",
            _at_leader("orderbook_archive_lag_entries", "unarchived"),
            _by_pod("orderbook_bootstrap_lag_entries", "replay"),
        ),
        graph(
            "Archived and replayed index",
            "none",
            "The last entry that can be restored, and the last one that a standby or a restoring node has applied.",
            _at_leader("orderbook_archive_index", "archived"),
            _by_pod("orderbook_bootstrap_index", "replayed"),
        ),
        graph(
            "Space used by unarchived entries",
            "percentunit",
            "At 100 % the member drops entries, and the archive gets a gap.",
            _by_pod("orderbook_archive_keep_ratio"),
            limits=above(0.5, 0.9),
        ),
    ]


def _requests() -> list[dashboard.Panel]:
    written = total("namespace, pod", rate(of_member("orderbook_archive_written_bytes_total")))
    objects = total("namespace, pod", rate(of_member("orderbook_archive_objects_total")))
    failures = total("namespace, pod, reason", rate(of_member("orderbook_archive_failures_total")))
    return [
        graph("Data written to the archive", "Bps", "Normally one follower writes.", Query(written, BY_POD)),
        graph(
            "Archive writes and failures",
            "count:writes/s",
            "Denied: wrong credentials. Foreign: the archive of another group. Unavailable: the store or the network.",
            Query(objects, BY_POD + " written"),
            Query(failures, BY_POD + " {{reason}}"),
        ),
    ]


def _takeovers() -> list[dashboard.Panel]:
    holes = of_leader(rate(of_group("orderbook_archive_holes_total")))
    return [
        graph(
            "Demotion and takeover",
            "none",
            "1 while the state holds. A demoted or fenced group rejects all commands. One that awaits its resume "
            "rejects orders. After a forced takeover, payments must be reconciled by hand.",
            _at_leader("orderbook_demoted", "demoted"),
            _at_leader("orderbook_archive_fenced", "fenced"),
            _at_leader("orderbook_awaits_resume", "awaits its resume"),
            _at_leader("orderbook_takeover_forced", "forced"),
            width=12,
        ),
        graph(
            "Damage in archives",
            "none",
            "Holes that the group finds in its own archive, and parts that a standby or a restore has skipped.",
            Query(greatest("namespace, group", holes), f"{BY_GROUP} holes/s"),
            _by_pod("orderbook_bootstrap_skipped", "skipped"),
            width=12,
        ),
    ]
