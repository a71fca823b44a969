"""Options of one member. They may differ between members, so they don't affect ``apply`` (see ``settings``)."""

from __future__ import annotations

from typing import NamedTuple


class ReplicaOptions(NamedTuple):
    """Times are in seconds, sizes in bytes."""

    initial_size: int = 3  # number of members that start a new group
    memory: int = 0  # memory limit of this process; 0: unknown
    incarnation: bytes = b""  # incarnation of the group, if it is known; the member then never starts another group
    tick: float = 0.05  # the unit of the timers of Raft
    election_ticks: int = 10  # an election starts after this many ticks without a leader, or up to twice as many
    heartbeat_ticks: int = 2  # between two heartbeats of the leader
    announce_every: float = 0.25  # while the node has no group
    announce_without_leader_every: float = 2.0  # a member without a leader asks whether it was removed
    snapshot_entries: int = 50_000  # between two snapshots of a member
    snapshot_bytes: int = 256 << 20  # growth of the log after which a snapshot is taken earlier
    snapshot_chunk_bytes: int = 256 << 10  # in one frame to another member; must be below the limit of the network
    tail_entries: int = 5_000  # entries before a snapshot that are kept for slow followers
    tail_bytes: int = 64 << 20  # and their size; the lower limit applies
    unarchived_entries: int = 0  # entries after the position of the archive that are kept; 0 without an archive
    unarchived_bytes: int = 0  # and their size; the lower limit applies
    check_every: int = 1_000  # entries between two consistency checks
    upgrade_delay: float | None = None  # for which all members run an upgrade before it is active; 5 in Network.join
    accept_changes: bool = False  # start although this code gives old commands other outcomes; for the repair of a bug
    mark_every: float = 10.0  # interval at which a member logs how far its log reaches, if there are new entries
    clock_lead_ms: int = 500  # maximum distance of log time from the median of the voters' clocks
    proposal_timeout: float = 10.0
    max_pending_bytes: int = 64 << 20  # size of all requests without an answer; see ``Budgets``
    most_ahead: float = 0.02  # time that the entries in the log may take to be applied; further requests wait
    commit_hold: float = 0.01  # time that a commit index waits for an append; see ``CommitNotifier``
    apply_slice: float = 0.01  # time for applying entries in one turn
    max_append_bytes: int = 1 << 20  # of the entries in one message to a follower
    max_inflight_bytes: int = 8 << 20  # of the entries that a follower has not acknowledged
