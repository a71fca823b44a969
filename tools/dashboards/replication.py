"""Consensus: leadership, log, disks, snapshots, connections, and consistency of the members."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards import events, variables
from tools.dashboards.layout import Row, build
from tools.dashboards.panel import above, below
from tools.dashboards.panels import State, buckets, graph, number, timeline
from tools.dashboards.queries import (
    BY_GROUP,
    BY_POD,
    Query,
    encoded,
    greatest,
    increase,
    of_group,
    of_leader,
    of_member,
    quantile,
    rate,
    slope,
    total,
)
from tools.dashboards.replication_archive import archive
from tools.dashboards.replication_peers import peers, processes

GIB = 1 << 30
ROLES = ("follower", "learner", "pre_candidate", "candidate", "leader")
_ROLE_COLOURS = ("blue", "purple", "yellow", "orange", "green")
PHASES = ("member", "unassigned", "verifying", "restoring", "outdated", "quarantined", "halted", "stopped")
_PHASE_COLOURS = ("green", "blue", "light-blue", "yellow", "dark-orange", "red", "dark-red", "orange")


def replication() -> dashboard.Dashboard:
    return build(
        uid="orderbook-replication",
        description="Consensus, logs, disks, snapshots and connections of the selected members.",
        variables=[variables.datasource(), variables.namespace(), variables.group(), variables.pod()],
        events=[
            events.leader_changes(),
            events.restarts(),
            events.rolling_updates(),
            events.operator_actions(),
        ],
        rows=[
            Row("Leadership", [*_leadership(), *_elections()]),
            Row("Progress", [*_progress(), *_followers()]),
            Row("Log and disk", [*_disk(), *_volume()]),
            Row("Snapshots", _snapshots()),
            Row("Consistency", _consistency()),
            Row("Connections between members", peers()),
            Row("Processes", processes()),
            Row("Archive", archive()),
        ],
    )


def _states(names: tuple[str, ...], colours: tuple[str, ...]) -> list[State]:
    return [State(number, name, colour) for number, (name, colour) in enumerate(zip(names, colours, strict=True), 1)]


def _counted(metric: str) -> Query:
    return Query(total("namespace, pod", increase(of_member(metric))), BY_POD)


def _present(metric: str) -> Query:
    return Query(greatest("namespace, pod", of_member(metric)), BY_POD)


def _leadership() -> list[dashboard.Panel]:
    leaders = greatest("namespace, group, pod", of_group("orderbook_raft_role", 'role="leader"') + " == 1")
    has_leader = greatest("namespace, group", of_group("orderbook_raft_has_leader"))
    voters = greatest("namespace, group", of_leader(of_group("orderbook_raft_voters")))
    learners = greatest("namespace, group", of_leader(of_group("orderbook_raft_learners")))
    return [
        number(
            "Leader",
            "none",
            "Two leaders of one group are possible for a moment: the old one is disconnected and cannot commit "
            "anything.",
            Query(leaders, "{{group}}: {{pod}}"),
            width=8,
            named=True,
        ),
        number(
            "Groups without a leader",
            "count:groups",
            "These groups accept no orders. An election takes about a second; if it takes longer, the quorum is lost.",
            Query(total("", f"{has_leader} == bool 0"), ""),
            limits=above(1),
            width=4,
        ),
        number(
            "Highest term",
            "none",
            "Each election starts a new term.",
            Query(greatest("", of_group("orderbook_raft_term")), ""),
            width=4,
        ),
        number(
            "Voters",
            "count:members",
            "Of all selected groups.",
            Query(total("", voters), ""),
            width=4,
        ),
        number(
            "Learners",
            "count:members",
            "Members that copy the data and do not vote yet.",
            Query(total("", learners), ""),
            limits=((None, "green"), (1, "blue")),
            width=4,
        ),
    ]


def _elections() -> list[dashboard.Panel]:
    return [
        timeline(
            "Roles",
            "Repeated candidates without a leader mean that a member cannot reach a quorum.",
            Query(encoded("orderbook_raft_role", "role", ROLES, "namespace, pod"), BY_POD),
            _states(ROLES, _ROLE_COLOURS),
        ),
        timeline(
            "Phases",
            "Quarantined: the state of the member differs from the majority. Halted: no majority agrees on a state.",
            Query(encoded("orderbook_phase", "phase", PHASES, "namespace, pod"), BY_POD),
            _states(PHASES, _PHASE_COLOURS),
        ),
        graph(
            "Term",
            "none",
            "Each step is an election.",
            Query(greatest("namespace, group", of_group("orderbook_raft_term")), BY_GROUP),
        ),
        graph(
            "Elections",
            "count:campaigns",
            "Started (including pre-votes) and won elections. If none is won, the members cannot reach a quorum.",
            Query(total("namespace, pod", increase(of_member("orderbook_raft_campaigns_total"))), BY_POD + " started"),
            Query(total("namespace, pod", increase(of_member("orderbook_raft_elections_won_total"))), BY_POD + " won"),
            limits=above(3),
        ),
        graph(
            "Leader changes",
            "count:changes",
            "Counted by each member. The loss of a leader and the election of a new one count separately.",
            _counted("orderbook_raft_leader_changes_total"),
            limits=above(3),
        ),
    ]


def _progress() -> list[dashboard.Panel]:
    commit, applied = of_member("orderbook_raft_commit_index"), of_member("orderbook_raft_applied_index")
    committed = greatest("namespace, group", of_leader(slope(of_group("orderbook_raft_commit_index"))))

    return [
        graph(
            "Commit rate",
            "count:entries/s",
            "Log entries that are on the disks of a quorum. An entry contains a batch of orders.",
            Query(committed, BY_GROUP),
        ),
        graph(
            "Apply rate",
            "count:entries/s",
            "Log entries that each member applies. After a restart, a member replays its log and is much faster.",
            Query(greatest("namespace, pod", slope(applied)), BY_POD),
        ),
        graph(
            "Committed but not applied",
            "count:entries",
            "Grows if matching is slower than replication, and increases the latency of orders.",
            Query(greatest("namespace, pod", f"{commit} - {applied}"), BY_POD),
            limits=above(1_000, 10_000),
        ),
    ]


def _followers() -> list[dashboard.Panel]:
    def follower(metric: str) -> Query:
        return Query(greatest("namespace, group, member", of_group(metric)), BY_GROUP + " {{member}}")

    return [
        graph(
            "Lag by member",
            "count:entries",
            "Entries of the leader's log that a member does not have on disk yet.",
            follower("orderbook_raft_lag_entries"),
            limits=above(1_000, 10_000),
        ),
        graph(
            "Durable index by member",
            "none",
            "Last log entry that the member has on disk. A flat line is a member that does not follow.",
            follower("orderbook_raft_match_index"),
        ),
        graph(
            "Unacknowledged data by member",
            "bytes",
            "Sent to a member but not acknowledged. It is constantly high if the network or the disk is the limit.",
            follower("orderbook_raft_inflight_bytes"),
        ),
        timeline(
            "Active members",
            "Members that answered the leader within an election timeout. Others do not count for the quorum.",
            Query(greatest("namespace, group, member", of_group("orderbook_raft_active")), BY_GROUP + " {{member}}"),
            [State(0, "inactive", "red"), State(1, "active", "green")],
        ),
        timeline(
            "Ready",
            "Members that have a leader and have caught up, as their readiness probe reports.",
            _present("orderbook_ready"),
            [State(0, "not ready", "orange"), State(1, "ready", "green")],
        ),
    ]


def _disk() -> list[dashboard.Panel]:
    def seconds(name: str) -> Query:
        return Query(total("le", rate(of_member(f"orderbook_{name}_seconds_bucket"))), "{{le}}")

    def slowest(name: str) -> Query:
        found = quantile(0.99, of_member(f"orderbook_{name}_seconds_bucket"), "namespace, pod")
        return Query(found, BY_POD)

    synced = total("namespace, pod", rate(of_member("orderbook_fsync_seconds_count")))
    entries = total("namespace, pod", rate(of_member("orderbook_log_entries_total")))
    return [
        buckets(
            "Append latency",
            "Time until entries are durable on the disk of the member, including the wait for the previous write.",
            seconds("append"),
            width=12,
        ),
        buckets("Fsync latency", "Duration of a single write to the log.", seconds("fsync"), width=12),
        graph(
            "Append latency, p99",
            "s",
            "By pod. A single slow member does not delay orders, because a majority is sufficient.",
            slowest("append"),
            limits=above(0.05, 0.25),
        ),
        graph(
            "Fsync latency, p99",
            "s",
            "By pod. A slow disk delays orders. If a write takes longer than an election timeout, the leader is "
            "replaced.",
            slowest("fsync"),
            limits=above(0.025, 0.1),
        ),
        graph(
            "Entries per write",
            "count:entries",
            "Entries that arrive during a write share the next one, so the number grows with the load.",
            Query(f"{entries} / {synced}", BY_POD),
        ),
    ]


def _volume() -> list[dashboard.Panel]:
    trouble = [
        Query(greatest("namespace, pod", of_member(f"orderbook_disk_{what}")), f"{BY_POD} {what}")
        for what in ("full", "stalled")
    ]
    return [
        graph(
            "Log written",
            "Bps",
            "Data written to the log by each member.",
            Query(total("namespace, pod", rate(of_member("orderbook_log_written_bytes_total"))), BY_POD),
        ),
        graph(
            "Write queue",
            "bytes",
            "Entries that are not durable yet, by pod.",
            _present("orderbook_log_queue_bytes"),
            limits=above(16 << 20, 64 << 20),
        ),
        graph(
            "Log size",
            "bytes",
            "Size of all segments. Old ones are deleted after a snapshot.",
            _present("orderbook_log_bytes"),
        ),
        graph(
            "Segments",
            "count:segments",
            "Files of the log. If their number keeps growing, snapshots fail.",
            _present("orderbook_log_segments"),
        ),
        graph(
            "Free disk space",
            "bytes",
            "Below 128 MiB the disk counts as full, and a leader hands over.",
            _present("orderbook_disk_free_bytes"),
            limits=below(GIB, 256 << 20),
        ),
        graph(
            "Disk problems",
            "bool_yes_no",
            "Full: no space is left. Stalled: a write is blocked. In both cases a leader hands over.",
            *trouble,
            limits=above(1),
        ),
    ]


def _snapshots() -> list[dashboard.Panel]:
    last = of_member("orderbook_raft_last_index")
    since = f"{last} - {of_member('orderbook_snapshot_index')}"
    kept = f"{last} - {of_member('orderbook_raft_first_index')}"
    return [
        graph(
            "Snapshots",
            "count:snapshots",
            "Written snapshots, and failures to write or transfer one.",
            Query(
                total("namespace, pod, result", increase(of_member("orderbook_snapshots_total"))),
                BY_POD + " {{result}}",
            ),
        ),
        graph(
            "Age of the newest snapshot",
            "s",
            "A group without orders writes no snapshots.",
            _present("orderbook_snapshot_age_seconds"),
        ),
        graph(
            "Duration of a snapshot",
            "s",
            "Of the newest one. Orders continue meanwhile.",
            _present("orderbook_snapshot_seconds"),
        ),
        graph(
            "Size of the newest snapshot",
            "bytes",
            "Depends on the number of resting orders and stored results.",
            _present("orderbook_snapshot_bytes"),
        ),
        graph(
            "Entries since the snapshot",
            "count:entries",
            "Entries that a restart has to replay. If their number keeps growing, snapshots fail.",
            Query(greatest("namespace, pod", since), BY_POD),
        ),
        graph(
            "Entries in the log",
            "count:entries",
            "A member that is further behind receives a snapshot.",
            Query(greatest("namespace, pod", kept), BY_POD),
        ),
    ]


def _consistency() -> list[dashboard.Panel]:
    verdicts = increase(of_member("orderbook_consistency_check_results_total"))
    stamp = of_group("orderbook_log_time_seconds")
    behind = greatest("namespace, group", of_leader(f"(timestamp({stamp}) - {stamp})"))
    return [
        graph(
            "Results of consistency checks",
            "count:checks",
            "Members compare a hash of their state with the majority. After agreed=false, a member stops.",
            Query(total("namespace, pod, agreed", verdicts), BY_POD + " agreed={{agreed}}"),
        ),
        graph(
            "Consistency checks",
            "count:checks",
            "Checks of each member. They are part of the log, so there are none without orders.",
            _counted("orderbook_consistency_checks_total"),
        ),
        graph(
            "Log time and clocks",
            "s",
            "Behind: time since the last entry, which grows without orders. Ahead: log time is ahead of the clocks of "
            "the voters, and no order expires until they reach it.",
            Query(behind, f"{BY_GROUP} behind"),
            Query(greatest("namespace, group", of_group("orderbook_log_time_ahead_seconds")), f"{BY_GROUP} ahead"),
        ),
        graph(
            "Version of the matching rules",
            "none",
            "It increases when all members have supported the new version for an hour.",
            Query(greatest("namespace, group", of_group("orderbook_machine_version")), BY_GROUP),
        ),
        graph(
            "Configuration index",
            "none",
            "Each step is a membership change. A member with a lower value has not received it yet.",
            _present("orderbook_raft_configuration_index"),
        ),
        graph(
            "Unassigned nodes",
            "count:members",
            "Running nodes that are not members. New ones are added within seconds.",
            _present("orderbook_unassigned_nodes"),
        ),
    ]
