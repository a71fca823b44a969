"""The interface of a node: requests, rejections, restarts, snapshots and removal."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import astuple

from raftgroup.raft.errors import NotLeader, RaftRequestRejected, TooManyUncommitted
from raftgroup.raft.log import ENTRY_OVERHEAD
from raftgroup.raft.membership import encode
from raftgroup.raft.messages import Append, AppendReply, Heartbeat, InstallSnapshot, Removed, Vote
from raftgroup.raft.node import RaftConfig, RawNode
from raftgroup.raft.types import Entry, EntryKind, HardState, RaftRole, SnapshotMeta
from support.raft.alone import finish, log, sent
from support.raft.cluster import Cluster, configuration

THREE = configuration([1, 2, 3])


def restart(
    entries: list[Entry], snapshot: SnapshotMeta | None = None, term: int = 9, commit: int = 0, applied: int = 0
) -> RawNode:
    return RawNode(
        RaftConfig(id=1, draw=lambda low, high: low),
        hard_state=HardState(term, 0, commit),
        configuration=snapshot.configuration if snapshot else THREE,
        configuration_index=snapshot.configuration_index if snapshot else 0,
        snapshot=snapshot,
        entries=entries,
        applied=applied,
    )


@pytest.mark.parametrize(
    "wrong",
    [
        {"id": 0},
        {"id": 2**63},
        {"heartbeat_ticks": 0},
        {"heartbeat_ticks": 10},
        {"max_append_bytes": 0},
        {"max_inflight_bytes": 0},
        {"max_inflight_appends": 0},
        {"max_uncommitted_bytes": 0},
        {"max_committed_bytes": 0},
        {"promotion_lag": -1},
    ],
)
def test_invalid_settings_are_rejected(wrong: dict[str, Any]) -> None:
    settings: dict[str, Any] = {"id": 1, "draw": lambda low, high: low}
    with pytest.raises(ValueError, match=next(iter(wrong))):
        RaftConfig(**(settings | wrong))


@pytest.mark.parametrize("payloads", [[], [b""], [b"a", b""]])
def test_an_empty_proposal_raises_value_error(payloads: list[bytes]) -> None:
    cluster = Cluster([1])
    cluster.campaign(1)
    cluster.stabilize()
    with pytest.raises(ValueError, match="empty"):
        cluster.propose(1, *payloads)


def test_the_limit_on_uncommitted_bytes_includes_the_overhead_of_each_entry() -> None:
    limit = 3 * ENTRY_OVERHEAD + 30
    cluster = Cluster([1, 2, 3], max_uncommitted_bytes=limit)
    cluster.campaign(1)
    cluster.stabilize()
    cluster.propose(1, b"x" * 10)
    with pytest.raises(TooManyUncommitted, match=f"{ENTRY_OVERHEAD + 10} bytes are uncommitted; the limit is {limit}"):
        cluster.propose(1, b"x" * 10, b"x" * 11)
    cluster.propose(1, b"x" * 10, b"x" * 10)


def test_a_follower_rejects_requests_and_names_the_leader() -> None:
    cluster = Cluster([1, 2, 3])
    with pytest.raises(NotLeader, match="unknown"):
        cluster.propose(2, b"a")
    cluster.campaign(1)
    cluster.stabilize()
    assert cluster[2].progress() == ()
    for request in (
        lambda: cluster.propose(2, b"a"),
        lambda: cluster.membership(2, [1, 2]),
        lambda: cluster.transfer(2, 3),
    ):
        with pytest.raises(NotLeader) as refusal:
            request()
        assert refusal.value.leader == 1
        assert isinstance(refusal.value, RaftRequestRejected)


def test_ready_returns_its_work_once() -> None:
    cluster = Cluster([1, 2, 3])
    cluster.campaign(1)
    raw = cluster[1]
    assert raw.has_ready()
    raw.ready()
    assert not raw.has_ready()
    assert not any(astuple(raw.ready()))


def test_a_ready_contains_a_limited_size_of_committed_entries() -> None:
    cluster = Cluster([1], max_committed_bytes=100)
    cluster.campaign(1)
    cluster.stabilize()
    cluster.propose(1, *[b"x" * 34] * 5)
    cluster.work(1)
    cluster.persist(1)
    pieces = []
    while ready := cluster.work(1):
        pieces.append([entry.index for entry in ready.committed])
    assert pieces == [[2, 3], [4, 5], [6]]


def test_only_returned_entries_can_be_reported_as_applied() -> None:
    cluster = Cluster([1])
    cluster.campaign(1)
    cluster.stabilize()
    with pytest.raises(ValueError, match="applied 2"):
        cluster[1].applied(2)


# Restart


def test_a_restart_activates_the_last_configuration_in_the_log() -> None:
    change = configuration([1, 2, 3], [4])
    appended = Entry(3, 1, EntryKind.CONFIGURATION, encode(change))
    raw = restart([*log(1, 1), appended, Entry(4, 2, EntryKind.NORMAL, b"")])
    assert (raw.configuration, raw.configuration_index) == (change, 3)
    raw.step(2, Append(9, 2, 1, 0, (Entry(3, 9, EntryKind.NORMAL, b""),)))
    assert (raw.configuration, raw.configuration_index) == (THREE, 0)


def test_the_initial_entries_are_durable() -> None:
    raw = restart(log(1, 1, 1), commit=2)
    assert (raw.stable_index, raw.commit, raw.applied_index) == (3, 2, 0)
    ready = finish(raw)
    assert ready is not None
    assert [entry.index for entry in ready.committed] == [1, 2]
    assert ready.entries == ()
    assert ready.hard_state is None


def test_a_stored_commit_index_is_limited_to_the_end_of_the_log() -> None:
    assert restart(log(1, 1), commit=7).commit == 2


META = SnapshotMeta(3, 1, THREE, 0)


@pytest.mark.parametrize(
    ("entries", "first", "last"),
    [
        ([], 4, 3),
        (log(1, 1, 1, 2, 2)[3:], 4, 5),
        (log(1, 1, 1, 2, 2)[1:], 3, 5),
        (log(1, 1, 1), 2, 3),
        (log(1, 1), 4, 3),
        (log(1, 1, 2, 2, 2), 4, 3),
    ],
    ids=["empty", "after it", "with a tail", "ends at it", "ends before it", "contradicts it"],
)
def test_a_restart_drops_entries_that_the_snapshot_contradicts(entries: list[Entry], first: int, last: int) -> None:
    raw = restart(entries, META, applied=3)
    assert (raw.first_index, raw.last_index, raw.commit, raw.applied_index) == (first, last, 3, 3)
    assert raw.term_at(3) == 1
    assert raw.snapshot_meta(3) == META


@pytest.mark.parametrize(
    ("entries", "snapshot", "term", "applied", "message"),
    [
        (log(1, 1), None, 0, 0, "hard state"),
        (log(1, 1), None, 1, 3, "applied"),
        (log(1, 1)[1:], None, 1, 0, "can't follow"),
        (log(1, 1, 1, 1, 1)[4:], META, 1, 3, "can't follow"),
    ],
    ids=["term lost", "applied beyond the log", "log without its beginning", "gap after the snapshot"],
)
def test_an_inconsistent_disk_is_rejected(
    entries: list[Entry], snapshot: SnapshotMeta | None, term: int, applied: int, message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        restart(entries, snapshot, term, applied=applied)


# Snapshots and compaction


def test_a_snapshot_contains_the_configuration_that_was_active_at_its_index() -> None:
    cluster = Cluster([1, 2, 3])
    cluster.campaign(1)
    cluster.stabilize()
    index = cluster.membership(1, [1, 2, 3], [4])
    cluster.stabilize()
    cluster.propose(1, b"a")
    cluster.stabilize()
    before, after = cluster[1].snapshot_meta(index - 1), cluster[1].snapshot_meta(index + 1)
    assert (before.configuration, before.configuration_index) == (THREE, 0)
    assert (after.configuration, after.configuration_index) == (configuration([1, 2, 3], [4]), index)


def test_only_applied_entries_before_the_snapshot_can_be_compacted() -> None:
    cluster = Cluster([1])
    cluster.campaign(1)
    cluster.stabilize()
    cluster.propose(1, b"a", b"b")
    cluster.stabilize()
    raw = cluster[1]
    with pytest.raises(ValueError, match="the applied index is 3"):
        raw.snapshot_meta(4)
    meta = raw.snapshot_meta(2)
    with pytest.raises(ValueError, match="can't compact"):
        raw.compact(3, meta)
    raw.compact(2, meta)
    assert (raw.first_index, raw.term_at(2), raw.term_at(1)) == (3, 1, None)
    with pytest.raises(ValueError, match="no snapshot at 1"):
        raw.snapshot_meta(1)


def test_entries_after_a_snapshot_are_written_after_it() -> None:
    raw = restart(log(1, 1), term=1, commit=1)
    meta = SnapshotMeta(5, 1, THREE, 0)
    raw.step(2, InstallSnapshot(2, meta))
    raw.step(2, Append(2, 5, 1, 6, (Entry(6, 2, EntryKind.NORMAL, b"a"),)))
    ready = raw.ready()
    assert (ready.snapshot, ready.entries, ready.committed) == (meta, (), ())
    assert ready.hard_state == HardState(2, 0, 1), "the old log is still on disk"
    raw.persisted_hard_state(ready.hard_state)
    assert sent(raw) == [(2, AppendReply(2, 1))], "only the committed part of the old log is confirmed"
    raw.campaign()
    assert raw.role is RaftRole.FOLLOWER, "the snapshot isn't installed yet"

    raw.snapshot_persisted(meta)
    assert (raw.applied_index, raw.stable_index) == (5, 5)
    ready = raw.ready()
    assert [entry.index for entry in ready.entries] == [6]
    raw.persisted(6, 2)
    ready = raw.ready()
    assert [entry.index for entry in ready.committed] == [6]


def test_a_snapshot_that_matches_the_log_keeps_later_entries() -> None:
    raw = restart(log(1, 1, 1, 1), term=1)
    raw.step(2, InstallSnapshot(1, SnapshotMeta(3, 1, THREE, 0)))
    assert (raw.commit, raw.last_index) == (3, 4)
    ready = raw.ready()
    assert ready.snapshot is None
    assert [entry.index for entry in ready.committed] == [1, 2, 3]
    assert ready.messages == ((2, AppendReply(1, 3)),)


def test_a_snapshot_that_the_log_contradicts_replaces_it() -> None:
    raw = restart(log(1, 1, 1, 1), term=2)
    raw.step(2, InstallSnapshot(2, SnapshotMeta(3, 2, THREE, 0)))
    assert (raw.commit, raw.last_index, raw.last_term) == (3, 3, 2)
    assert raw.ready().snapshot == SnapshotMeta(3, 2, THREE, 0)


def test_an_old_snapshot_has_no_effect() -> None:
    raw = restart(log(1, 1, 1, 1, 1)[3:], META, term=1, applied=3)
    raw.step(2, InstallSnapshot(1, SnapshotMeta(2, 1, THREE, 0)))
    assert (raw.first_index, raw.last_index) == (4, 5)
    ready = raw.ready()
    assert (ready.snapshot, ready.messages) == (None, ((2, AppendReply(1, 3)),))


def test_without_a_leader_an_installed_snapshot_needs_no_response() -> None:
    raw = restart([], term=1)
    raw.step(2, InstallSnapshot(1, META))
    raw.step(3, Vote(2, 0, 0, True))
    sent(raw)
    raw.snapshot_persisted(META)
    assert not raw.has_ready()


def test_compaction_removes_old_configurations() -> None:
    cluster = Cluster([1], [2])
    cluster.campaign(1)
    cluster.stabilize()
    for learners in ([], [2], []):
        cluster.membership(1, [1], learners)
        cluster.stabilize()
    cluster.snapshot(1, cluster[1].applied_index)
    assert cluster[1]._state.configurations.before == cluster[1]._state.active


def test_a_newer_snapshot_replaces_one_that_is_being_installed() -> None:
    raw = restart([], term=1)
    old, new = SnapshotMeta(5, 1, THREE, 0), SnapshotMeta(8, 1, THREE, 0)
    raw.step(2, InstallSnapshot(1, old))
    assert raw.ready().snapshot == old
    raw.step(2, InstallSnapshot(1, new))
    assert raw.ready().snapshot == new
    raw.snapshot_persisted(old)
    assert raw.applied_index == 0
    raw.snapshot_persisted(new)
    assert raw.applied_index == 8


# Removal


def test_a_removed_member_returns_only_with_a_later_configuration_or_a_leader() -> None:
    raw = restart(log(1, 1), term=1)
    raw.step(3, Removed(1, 0, 0))
    assert not raw.removed()
    raw.step(3, Removed(1, 2, 1))
    assert raw.removed()
    raw.campaign()
    assert raw.role is RaftRole.FOLLOWER
    raw.step(2, Append(1, 2, 1, 0, ()))
    assert not raw.removed()
    assert len(sent(raw)) == 1


def test_a_node_that_was_added_and_removed_is_removed() -> None:
    waiting, added = configuration([2, 3]), configuration([2, 3], [1])
    for start in ("log", "snapshot"):
        raw = RawNode(
            RaftConfig(id=1, draw=lambda low, high: low),
            hard_state=HardState(),
            configuration=waiting,
            configuration_index=0,
            snapshot=None,
            entries=(),
            applied=0,
        )
        if start == "log":
            raw.step(2, Append(1, 0, 0, 0, (Entry(1, 1, EntryKind.CONFIGURATION, encode(added)),)))
        else:
            raw.step(2, InstallSnapshot(1, SnapshotMeta(1, 1, added, 1)))
        assert (raw.role, raw.removed()) == (RaftRole.LEARNER, False)
        change = Entry(2, 1, EntryKind.CONFIGURATION, encode(waiting))
        raw.step(2, Append(1, 1, 1, 1, (change,)))
        assert not raw.removed(), "the change isn't committed"
        raw.step(2, Append(1, 2, 1, 2, ()))
        assert raw.removed()


def test_a_node_that_was_never_added_is_not_removed() -> None:
    cluster = Cluster([1])
    raw = cluster.add(2)
    assert (raw.role, raw.removed(), raw.is_voter) == (RaftRole.LEARNER, False, False)


def test_a_member_with_an_uncommitted_removal_is_notified_of_the_commit() -> None:
    """It no longer receives entries, so the message is its only information."""
    raw = restart([*log(1), Entry(2, 1, EntryKind.CONFIGURATION, encode(configuration([2, 3])))], term=1)
    assert not raw.removed()
    raw.step(3, Removed(1, 2, 1))
    assert raw.removed()


def test_a_removed_member_keeps_a_later_configuration_only_while_it_can_still_be_committed() -> None:
    """It was the leader, appended a change and lost its leadership. The group continued from before that change."""
    change = Entry(3, 2, EntryKind.CONFIGURATION, encode(configuration([1, 2])))
    raw = restart([*log(1, 1), change], term=2, commit=2)
    raw.step(3, Removed(3, 2, 2))
    assert not raw.removed()
    raw.step(3, Removed(3, 2, 3))
    assert raw.removed()


def test_a_removal_by_an_earlier_configuration_has_no_effect() -> None:
    change = Entry(3, 2, EntryKind.CONFIGURATION, encode(configuration([1, 2])))
    raw = restart([*log(1, 1), change], term=2, commit=3)
    raw.step(3, Removed(3, 2, 3))
    assert not raw.removed()


def test_the_log_matches_the_leaders_after_a_successful_append() -> None:
    follower = restart(log(1, 1, 2), term=3)
    assert not follower.log_matches_leader
    follower.step(2, Append(3, 5, 3, 5, ()))
    assert not follower.log_matches_leader, "the follower's log ends before index 5"
    follower.step(2, Append(3, 2, 1, 2, ()))
    assert follower.log_matches_leader
    follower.step(2, Append(3, 9, 3, 9, ()))
    assert not follower.log_matches_leader, "the entries in between were lost or compacted"
    follower.step(2, InstallSnapshot(3, SnapshotMeta(8, 3, THREE, 0)))
    assert not follower.log_matches_leader, "only the next append shows whether more is committed"
    follower.step(2, Append(3, 8, 3, 12, ()))
    assert follower.log_matches_leader
    assert (follower.commit, follower.known_commit) == (8, 12)
    follower.step(3, Append(4, 20, 4, 20, ()))
    assert not follower.log_matches_leader, "the leader has changed"


def test_the_log_still_matches_after_a_short_interruption() -> None:
    """Without proposals, no append would confirm it again."""
    follower = restart(log(1, 1, 2), term=3)
    follower.step(2, Append(3, 3, 2, 3, ()))
    while follower.role is RaftRole.FOLLOWER:
        follower.tick()
    assert follower.leader == 0
    follower.step(2, Heartbeat(3, 3, 0))
    assert (follower.role, follower.leader) == (RaftRole.FOLLOWER, 2)
    assert follower.log_matches_leader


def test_the_log_of_a_leader_matches_when_an_entry_of_its_term_is_committed() -> None:
    cluster = Cluster([1, 2, 3])
    cluster.campaign(1)
    cluster.stabilize()
    assert all(peer.node.log_matches_leader for peer in cluster.peers.values())


def test_a_restart_enters_the_term_of_a_newer_snapshot_without_a_vote() -> None:
    """The power failed between the last part of the snapshot and the write of its term.

    The node can't have voted in that term, because a vote would be durable. It writes the term before it responds.
    """
    node = restart([], SnapshotMeta(202, 3, THREE, 0), term=1, commit=7, applied=202)
    assert (node.term, node.vote, node.commit) == (3, 0, 202)
    node.step(2, Append(3, 202, 3, 202, ()))
    ready = node.ready()
    assert (ready.hard_state, ready.messages) == (HardState(3, 0, 202), ())
    node.persisted_hard_state(HardState(3, 0, 202))
    assert [message for _, message in node.ready().messages] == [AppendReply(3, 202)]


def test_entries_of_a_later_term_than_the_hard_state_are_rejected() -> None:
    with pytest.raises(ValueError, match="the log has term 3, but the hard state has term 1"):
        restart([Entry(1, 3, EntryKind.NORMAL, b"")], term=1)
