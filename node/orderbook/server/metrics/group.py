"""Metrics of replication: Raft, the log and its disk, snapshots, consistency checks and requests to the group."""

from __future__ import annotations

from collections.abc import Iterator

from prometheus_client.core import Metric

from orderbook.server.metrics.families import Buckets, Family
from raftgroup.lowlevel.member import SECONDS_BUCKETS, UNASSIGNED, GroupMember, Histogram, Phase, Replica
from raftgroup.raft import RaftRole
from raftgroup.storage import OBSTACLES, SYNC_BUCKETS

PHASE = Family.gauge("orderbook_phase", "Phase of this member: 1 for the current phase, 0 for the others.", "phase")
READY = Family.gauge("orderbook_ready", "1 while this member knows a leader and has caught up with it.")
UNASSIGNED_NODES = Family.gauge("orderbook_unassigned_nodes", "Connected nodes that belong to no group.")
FRAMES_REFUSED = Family.counter(
    "orderbook_frames_refused", "Messages rejected because they were malformed, or meant for another group or member."
)

LOG_BYTES = Family.gauge("orderbook_log_bytes", "Disk space allocated for the write-ahead log.")
LOG_SEGMENTS = Family.gauge("orderbook_log_segments", "Files of the write-ahead log.")
LOG_QUEUE = Family.gauge("orderbook_log_queue_bytes", "Data that waits to be written to the log.")
LOG_WRITTEN = Family.counter("orderbook_log_written_bytes", "Data written to the log.")
LOG_ENTRIES = Family.counter("orderbook_log_entries", "Entries written to the log.")
DISK_FREE = Family.gauge("orderbook_disk_free_bytes", "Free space of the file system with the data directory.")
DISK_FULL = Family.gauge(
    "orderbook_disk_full",
    "1 while the file system cannot grow, by reason. Such a member hands the leadership over.",
    "reason",
)
DISK_STALLED = Family.gauge(
    "orderbook_disk_stalled", "1 while a write has taken so long that the member hands the leadership over."
)
FSYNC = Family.histogram("orderbook_fsync_seconds", "Duration of a synced write to the log.")

ROLE = Family.gauge("orderbook_raft_role", "Raft role: 1 for the current role, 0 for the others.", "role")
TERM = Family.gauge("orderbook_raft_term", "Current Raft term.")
HAS_LEADER = Family.gauge("orderbook_raft_has_leader", "1 while this member knows a leader, 0 otherwise.")
COMMIT = Family.gauge("orderbook_raft_commit_index", "Last index that this member knows to be committed.")
APPLIED = Family.gauge("orderbook_raft_applied_index", "Last index applied to the state.")
LAST = Family.gauge("orderbook_raft_last_index", "Last index of the log.")
FIRST = Family.gauge("orderbook_raft_first_index", "First index that is still in the log.")
CONFIGURATION = Family.gauge("orderbook_raft_configuration_index", "Log index of the current configuration.")
VOTERS = Family.gauge("orderbook_raft_voters", "Voters in the current configuration.")
LEARNERS = Family.gauge("orderbook_raft_learners", "Learners in the current configuration.")
LEADER_CHANGES = Family.counter(
    "orderbook_raft_leader_changes",
    "Leader changes seen by this member. An election counts twice: no leader, then a new one.",
)
CAMPAIGNS = Family.counter("orderbook_raft_campaigns", "Elections started by this member, including pre-votes.")
ELECTIONS_WON = Family.counter("orderbook_raft_elections_won", "Elections won by this member.")

MATCH = Family.gauge(
    "orderbook_raft_match_index", "Last index that a member has on disk. Reported by the leader.", "member"
)
LAG = Family.gauge(
    "orderbook_raft_lag_entries", "Entries that a member does not have on disk yet. Reported by the leader.", "member"
)
ACTIVE = Family.gauge(
    "orderbook_raft_active", "1 if a member answered within an election timeout. Reported by the leader.", "member"
)
INFLIGHT = Family.gauge(
    "orderbook_raft_inflight_bytes",
    "Data sent to a member that it has not acknowledged. Reported by the leader.",
    "member",
)

ORDER = Family.histogram(
    "orderbook_order_seconds",
    "Time from the arrival of a batch of orders at this node to its answer. Batches without an answer are not counted.",
)
PROPOSALS = Family.counter("orderbook_proposals", "Requests to the group that arrived at this node.")
PROPOSALS_ENDED = Family.counter(
    "orderbook_proposals_ended", "Requests that arrived at this node, by outcome.", "outcome"
)
PROPOSALS_WAITING = Family.gauge("orderbook_proposals_waiting_bytes", "Size of the requests that wait for an answer.")
STRONG_READS = Family.counter("orderbook_strong_reads", "Strong reads requested at this node.")
FRAMES_MALFORMED = Family.counter("orderbook_frames_malformed", "Malformed messages from other members.")

SESSIONS = Family.gauge("orderbook_sessions", "Open sessions.")
KEYS = Family.gauge("orderbook_idempotency_keys", "Stored idempotency keys.")
STORED_RESULTS = Family.gauge(
    "orderbook_stored_results_bytes", "Memory used by stored results of requests, estimated.", "kind"
)
STORED_RESULTS_MAX = Family.gauge(
    "orderbook_stored_results_max_bytes", "Memory from which on the oldest stored results are dropped.", "kind"
)
MACHINE_VERSION = Family.gauge("orderbook_machine_version", "Version of the state machine's rules that the group uses.")
VERSION_PENDING = Family.gauge(
    "orderbook_machine_version_pending", "1 on the leader while it waits to raise the version of the rules."
)
LOG_TIME = Family.gauge("orderbook_log_time_seconds", "Log time.")
LOG_TIME_AHEAD = Family.gauge(
    "orderbook_log_time_ahead_seconds", "How far log time is ahead of the voters' clocks. Reported by the leader."
)
CHECKS = Family.counter("orderbook_consistency_checks", "Consistency checks executed by this member.")
VERDICTS = Family.counter(
    "orderbook_consistency_check_results",
    "Results of consistency checks, by whether this member agreed with the majority.",
    "agreed",
)

APPEND = Family.histogram(
    "orderbook_append_seconds", "Time until entries are durable in the log, including the wait for earlier writes."
)
APPLY = Family.histogram("orderbook_apply_seconds", "Time to apply one entry, including the matching of its orders.")
LOOP_LAG = Family.histogram("orderbook_loop_lag_seconds", "Delay of the event loop, measured with each tick of Raft.")

SNAPSHOTS = Family.counter(
    "orderbook_snapshots", "Snapshots written, and failures to write, send or receive one.", "result"
)
SNAPSHOT_INDEX = Family.gauge("orderbook_snapshot_index", "Log index of the newest snapshot.")
SNAPSHOT_BYTES = Family.gauge("orderbook_snapshot_bytes", "Size of the newest snapshot.")
SNAPSHOT_SECONDS = Family.gauge(
    "orderbook_snapshot_seconds", "Time that the last snapshot took to write. 0 before the first one."
)
SNAPSHOT_AGE = Family.gauge(
    "orderbook_snapshot_age_seconds", "Age of the newest snapshot. Absent before the first one."
)

FAMILIES = (
    *(PHASE, READY, UNASSIGNED_NODES, FRAMES_REFUSED),
    *(LOG_BYTES, LOG_SEGMENTS, LOG_QUEUE, LOG_WRITTEN, LOG_ENTRIES, DISK_FREE, DISK_FULL, DISK_STALLED, FSYNC),
    *(ROLE, TERM, HAS_LEADER, COMMIT, APPLIED, LAST, FIRST, CONFIGURATION, VOTERS, LEARNERS),
    *(LEADER_CHANGES, CAMPAIGNS, ELECTIONS_WON, MATCH, LAG, ACTIVE, INFLIGHT),
    *(ORDER, PROPOSALS, PROPOSALS_ENDED, PROPOSALS_WAITING, STRONG_READS, FRAMES_MALFORMED),
    *(
        SESSIONS,
        KEYS,
        STORED_RESULTS,
        STORED_RESULTS_MAX,
        MACHINE_VERSION,
        VERSION_PENDING,
        LOG_TIME,
        LOG_TIME_AHEAD,
        CHECKS,
        VERDICTS,
        APPEND,
        APPLY,
        LOOP_LAG,
    ),
    *(SNAPSHOTS, SNAPSHOT_INDEX, SNAPSHOT_BYTES, SNAPSHOT_SECONDS, SNAPSHOT_AGE),
)


def group_metrics(group: GroupMember) -> Iterator[Metric]:
    """Return the metrics that exist even if the node belongs to no group."""
    phase = UNASSIGNED if group.replica is None else group.replica.phase.value
    yield PHASE.one_of([UNASSIGNED, *(known.value for known in Phase)], phase)
    yield READY.of(group.is_online)
    yield UNASSIGNED_NODES.of(len(group.unassigned_nodes))
    yield FRAMES_REFUSED.of(group.frames_refused)
    yield from _disk(group)


def member_metrics(group: GroupMember, replica: Replica, now: float) -> Iterator[Metric]:
    """Return the metrics of a member of a group. ``now`` is the runtime's monotonic time in seconds."""
    yield from _consensus(replica)
    yield from _followers(replica)
    yield from _requests(replica)
    yield from _state(replica)
    statistics = replica.statistics
    yield _of(APPEND, statistics.append_seconds)
    yield _of(APPLY, statistics.apply_seconds)
    yield _of(LOOP_LAG, replica.loop_lag)
    yield from _snapshots(group, replica, now)


def _snapshots(group: GroupMember, replica: Replica, now: float) -> Iterator[Metric]:
    storage, snapshots = group.storage, replica.snapshots
    yield SNAPSHOTS.by([(["taken"], snapshots.taken), (["failed"], snapshots.failed)])
    yield SNAPSHOT_INDEX.of(storage.snapshot_index)
    yield SNAPSHOT_BYTES.of(storage.snapshot_bytes)
    yield SNAPSHOT_SECONDS.of(snapshots.last_seconds)
    if storage.snapshots:
        yield SNAPSHOT_AGE.of(max(0.0, now - storage.snapshot_at))


def _consensus(replica: Replica) -> Iterator[Metric]:
    node, statistics = replica.node, replica.statistics
    yield ROLE.one_of([role.name.lower() for role in RaftRole], node.role.name.lower())
    yield TERM.of(node.term)
    yield HAS_LEADER.of(node.leader != 0)
    yield COMMIT.of(node.commit)
    yield APPLIED.of(replica.state.index)
    yield LAST.of(node.last_index)
    yield FIRST.of(node.first_index)
    yield CONFIGURATION.of(node.configuration_index)
    yield VOTERS.of(len(node.configuration.voters))
    yield LEARNERS.of(len(node.configuration.learners))
    yield LEADER_CHANGES.of(statistics.leader_changes)
    yield CAMPAIGNS.of(node.campaigns)
    yield ELECTIONS_WON.of(statistics.elections_won)


def _followers(replica: Replica) -> Iterator[Metric]:
    """Return the progress of the other members, which only the leader knows."""
    node = replica.node
    peers = [(peer, [replica.transport.name_of(peer.id) or str(peer.id)]) for peer in node.progress()]
    yield MATCH.by((label, peer.match) for peer, label in peers)
    yield LAG.by((label, node.last_index - peer.match) for peer, label in peers)
    yield ACTIVE.by((label, peer.recent_active) for peer, label in peers)
    yield INFLIGHT.by((label, peer.inflight_bytes) for peer, label in peers)


def _requests(replica: Replica) -> Iterator[Metric]:
    statistics, proposals = replica.statistics, replica.proposals
    yield _of(ORDER, proposals.request_seconds)
    yield PROPOSALS.of(statistics.proposals)
    outcomes = ("answered", "unavailable", "outcome_unknown")
    yield PROPOSALS_ENDED.by(([outcome], getattr(proposals, outcome)) for outcome in outcomes)
    yield PROPOSALS_WAITING.of(proposals.waiting_bytes)
    yield STRONG_READS.of(statistics.reads)
    yield FRAMES_MALFORMED.of(statistics.frames_dropped)


def _state(replica: Replica) -> Iterator[Metric]:
    state, statistics = replica.state, replica.statistics
    yield SESSIONS.of(len(state.sessions.by_id))
    yield KEYS.of(len(state.keys))
    yield STORED_RESULTS.by([(["sessions"], state.sessions.kept_bytes), (["keys"], state.keys.size)])
    yield STORED_RESULTS_MAX.by([(["sessions"], state.shares.kept_results), (["keys"], state.shares.keys)])
    yield MACHINE_VERSION.of(state.machine_version)
    yield VERSION_PENDING.of(replica.leadership.version_raise() is not None)
    yield LOG_TIME.of(state.now_ms / 1000)
    ahead_ms = replica.leadership.log_time_ahead_ms()
    if ahead_ms is not None:
        yield LOG_TIME_AHEAD.of(ahead_ms / 1000)
    yield CHECKS.of(statistics.checks)
    yield VERDICTS.by([(["true"], statistics.checks_equal), (["false"], statistics.checks_differing)])


def _disk(group: GroupMember) -> Iterator[Metric]:
    storage = group.storage
    yield LOG_BYTES.of(storage.log_bytes)
    yield LOG_SEGMENTS.of(storage.segments)
    yield LOG_QUEUE.of(storage.waiting_bytes)
    yield LOG_WRITTEN.of(storage.bytes_written)
    yield LOG_ENTRIES.of(storage.entries_written)
    health = group.disk
    if storage.free_bytes or health == "full":  # it is 0 until the first measurement
        yield DISK_FREE.of(storage.free_bytes)
    yield DISK_FULL.one_of(OBSTACLES, health)
    yield DISK_STALLED.of(health == "stalled")
    yield FSYNC.histograms(((), Buckets(SYNC_BUCKETS, storage.sync_histogram, storage.sync_seconds)))


def _of(family: Family, histogram: Histogram) -> Metric:
    return family.histograms(((), Buckets(SECONDS_BUCKETS, histogram.counts, histogram.total)))
