"""Rare messages and exact limits, on a single node."""

import pytest

from raftgroup.raft import (
    Configuration,
    Entry,
    EntryKind,
    HardState,
    Member,
    MembershipRejected,
    RaftConfig,
    RaftRole,
    RawNode,
    SnapshotMeta,
    decode_configuration,
    encode_configuration,
)
from raftgroup.raft.log import Log
from raftgroup.raft.messages import (
    Append,
    AppendReply,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    PreVote,
    PreVoteReply,
    ReadIndex,
    ReadIndexReply,
    Removed,
    TimeoutNow,
    Vote,
    VoteReply,
)
from raftgroup.raft.progress import ProgressState
from support.raft.alone import THREE, confirm, elect, finish, log, node, sent
from support.raft.cluster import configuration
from support.raft.wire import from_wire, to_wire

LARGEST = 2**63 - 1


def restarted(entries=(), snapshot=None, hard_state=(1, 0, 0), **settings):
    config = RaftConfig(1, lambda low, high: low, **settings)
    return RawNode(
        config,
        hard_state=HardState(*hard_state),
        configuration=THREE,
        configuration_index=0,
        snapshot=snapshot,
        entries=entries,
        applied=0,
    )


def leader(**settings):
    """Return a leader of term 2 whose first entry is on all members."""
    raw = restarted(**settings)
    elect(raw)
    sent(raw)
    confirm(raw, 2, 3)
    sent(raw)
    return raw


def change(index, value):
    return Entry(index, 1, EntryKind.CONFIGURATION, encode_configuration(value))


@pytest.mark.parametrize(
    ("vote", "has_leader", "granted"), [(0, False, True), (2, False, True), (3, False, False), (0, True, False)]
)
def test_a_candidate_of_the_present_term_is_supported_only_without_another_vote_or_a_leader(vote, has_leader, granted):
    raw = node(term=1, vote=vote)
    if has_leader:
        raw.step(3, Heartbeat(1, 0, 0))
    raw.step(2, PreVote(1, 0, 0))
    raw.step(2, Vote(1, 0, 0, False))
    assert sent(raw)[-2:] == [(2, PreVoteReply(1, granted)), (2, VoteReply(1, granted))]


def test_a_late_pre_vote_does_not_elect_a_follower():
    raw = node(term=1)
    raw.campaign()
    raw.step(3, Heartbeat(1, 0, 0))
    raw.step(2, PreVoteReply(2, True))
    assert (raw.role, raw.leader) == (RaftRole.FOLLOWER, 3)


def test_a_leader_starts_no_election():
    raw = leader()
    raw.campaign()
    raw.step(2, TimeoutNow(2))
    assert raw.leads and not sent(raw)


def test_a_restart_from_a_snapshot_keeps_the_vote_and_the_entries_after_it():
    raw = restarted(log(1, 1, 1)[1:], SnapshotMeta(2, 1, THREE, 0), hard_state=(1, 3, 0))
    assert (raw.vote, raw.first_index, raw.last_index) == (3, 3, 3)


@pytest.mark.parametrize(("own", "commit", "campaigns"), [(1, 0, 1), (1, 1, 0), (4, 0, 0)])
def test_a_learner_campaigns_only_while_the_loss_of_its_vote_is_not_committed(own, commit, campaigns):
    raw = node([change(1, configuration([2, 3], [1, 4]))], commit=commit, node_id=own)
    raw.campaign()
    assert raw.campaigns == campaigns


def test_a_member_is_removed_by_a_snapshot_without_it():
    raw = node()
    raw.step(2, InstallSnapshot(1, SnapshotMeta(5, 1, configuration([2, 3]), 4)))
    assert raw.removed()


@pytest.mark.parametrize(("index", "removed"), [(1, False), (2, True)])
def test_a_notice_about_an_earlier_configuration_does_not_confirm_a_removal(index, removed):
    raw = node([*log(1), change(2, configuration([2, 3]))])
    raw.step(2, Removed(1, index, 1))
    assert raw.removed() is removed


@pytest.mark.parametrize(("outgoing", "notified"), [((), True), (THREE.voters[:2], False)])
def test_no_removal_is_reported_during_a_joint_configuration(outgoing, notified):
    raw = node([change(1, THREE._replace(outgoing=outgoing))], commit=1)
    raw.step(9, PreVote(2, 0, 0))
    assert any(isinstance(message, Removed) for _, message in sent(raw)) is notified


def test_repeated_entries_are_confirmed_again_although_they_advance_the_commit_index():
    raw = node()
    for commit in (0, 1):
        raw.step(2, Append(1, 0, 0, commit, tuple(log(1))))
        assert sent(raw) == [(2, AppendReply(1, 1))]


def test_a_node_without_a_leader_fails_reads_at_once():
    raw = node(term=1)
    raw.read_index(7)
    assert finish(raw).reads_failed == (7,)
    raw.step(2, ReadIndex(1, 8))
    assert sent(raw) == [(2, ReadIndexReply(1, 8, 0))]


def test_a_forwarded_read_fails_after_an_election_timeout():
    raw = node(term=1)
    raw.step(2, Heartbeat(1, 0, 0))
    raw.read_index(7)
    for _ in range(10):
        raw.step(2, Heartbeat(1, 0, 0))
        assert not raw.ready().reads_failed
        raw.tick()
    assert raw.ready().reads_failed == (7,)


def test_reports_about_unknown_members_and_finished_snapshots_change_nothing():
    raw = leader()
    before = raw.progress()
    confirm(raw, 9)
    raw.report_unreachable(9)
    for member in (2, 9):
        raw.report_snapshot(member, 5, True)
    assert raw.progress() == before


def test_a_follower_with_compacted_entries_in_flight_gets_one_snapshot():
    raw = leader(max_inflight_appends=1)
    for _ in range(2):
        raw.propose([b"x"])
        sent(raw)
        confirm(raw, 2)
    sent(raw)
    raw.compact(3, raw.snapshot_meta(3))
    raw.step(3, HeartbeatReply(2, 0))
    assert finish(raw).snapshots_to_send == ((3, 3),)
    raw.report_unreachable(3)
    assert raw.progress()[1].state is ProgressState.SNAPSHOT


def test_a_probe_contains_one_entry_although_another_follower_gets_all():
    raw = leader()
    raw.report_unreachable(3)
    raw.step(3, HeartbeatReply(2, 0))
    raw.propose([b"x", b"y"])
    assert [(to, len(append.entries)) for to, append in sent(raw)] == [(2, 2), (3, 1)]


@pytest.mark.parametrize("send", [RawNode.announce_commit, lambda raw: raw.propose([b"x"]) and sent(raw)])
def test_a_commit_index_is_held_until_it_is_announced_or_sent_with_entries(send):
    raw = leader(hold_commit=True)
    assert raw.holds_commit()
    send(raw)
    assert not raw.holds_commit()


@pytest.mark.parametrize(("lag", "ticks", "caught_up"), [(128, 10, True), (129, 10, False), (128, 9, False)])
def test_a_member_has_caught_up_after_an_election_timeout_within_128_entries(lag, ticks, caught_up):
    raw = leader()
    raw.propose([b"x"] * lag)
    for _ in range(ticks):
        raw.step(2, HeartbeatReply(2, 0))
        raw.tick()
    assert raw.progress()[0].caught_up is caught_up


def test_a_proposal_above_the_limit_is_accepted_if_everything_is_committed():
    assert leader(max_uncommitted_bytes=1, promotion_lag=0).propose([b"large"]) == (2, 2)


def test_a_ready_reports_whether_committed_entries_are_left():
    raw = restarted(log(1, 1, 1, 1), hard_state=(1, 0, 4), max_committed_bytes=2 * (16 + 3))
    assert [(len(ready.committed), ready.more) for ready in (raw.ready(), raw.ready())] == [(2, True), (2, False)]


def test_a_tail_of_exactly_the_whole_log_is_kept():
    assert [node(log(1, 1)).tail(2, size) for size in (38, 37)] == [0, 1]


def test_the_members_do_not_change_during_a_leader_transfer():
    raw = leader()
    raw.transfer_leadership(2)
    with pytest.raises(MembershipRejected, match="leader transfer"):
        raw.propose_membership(THREE.voters[:2], [], 0)


def test_a_name_has_up_to_253_characters_and_an_id_63_bits():
    raw = leader()
    for member in (Member("x" * 254, 9), Member("x", LARGEST + 1)):
        with pytest.raises(MembershipRejected, match="invalid name or id"):
            raw.propose_membership(THREE.voters, [member], 0)
    assert raw.propose_membership(THREE.voters, [Member("x" * 253, LARGEST)], 0)


@pytest.mark.parametrize("learner", [("b", 1), 7], ids=str)
def test_a_learner_must_be_a_member_with_its_own_id(learner):
    with pytest.raises(ValueError, match="configuration"):
        decode_configuration(encode_configuration(Configuration((Member("a", 1),), learners=(learner,))))


def test_the_numbers_of_a_message_have_63_bits():
    append = Append(LARGEST, LARGEST - 1, 1, 0, (change(LARGEST, THREE),))
    assert from_wire(to_wire(append)) == append
    for entry in (Entry(LARGEST + 1, 1, 0, b""), Entry(1, LARGEST + 1, 0, b"")):
        with pytest.raises(ValueError, match=str(LARGEST + 1)):
            from_wire(Append(LARGEST, entry.index - 1, 1, 0, (entry,)))


def test_a_joint_configuration_is_left_when_the_leaders_own_write_commits_it():
    raw = leader()
    raw.propose_membership(THREE.voters[:1], [], 0)
    confirm(raw, 2)
    assert raw.configuration.outgoing
    sent(raw)
    assert not raw.configuration.outgoing


def test_each_leader_transfer_is_repeated_for_a_full_election_timeout():
    raw = leader()
    for _ in range(2):
        raw.transfer_leadership(2)
        for _ in range(10):
            sent(raw)
            raw.step(2, HeartbeatReply(2, 0))
            assert (2, TimeoutNow(2)) in sent(raw)
            raw.tick()
        assert not raw.transferee


def test_a_removed_member_is_notified_once_and_no_longer_tracked():
    raw, messages = leader(), []
    raw.propose_membership(THREE.voters[:2], [], 0)
    for _ in range(3):
        messages += sent(raw)
        confirm(raw, 2)
        raw.propose([b"x"])
    assert [to for to, message in messages if isinstance(message, Removed)] == [3]
    assert [progress.id for progress in raw.progress()] == [2]


def test_a_broken_connection_frees_the_bytes_in_flight():
    raw = leader()
    raw.propose([b"x"])
    sent(raw)
    raw.report_unreachable(2)
    assert [progress.inflight_bytes for progress in raw.progress()] == [0, 17]


@pytest.mark.parametrize("campaign", [RawNode.campaign, lambda raw: raw.step(2, TimeoutNow(1))])
def test_a_candidate_fails_the_reads_for_its_former_leader(campaign):
    raw = node(term=1)
    raw.step(2, Heartbeat(1, 0, 0))
    raw.read_index(7)
    campaign(raw)
    ready = raw.ready()
    assert ready.reads_failed == (7,)
    assert not any(isinstance(message, ReadIndex) for _, message in ready.messages)


@pytest.mark.parametrize("message", [TimeoutNow(1), VoteReply(2, False)], ids=["candidate", "follower"])
def test_a_new_term_starts_a_new_election_timeout(message):
    raw = node(term=1)
    for _ in range(9):
        raw.tick()
    raw.step(2, message)
    raw.tick()
    assert raw.role is not RaftRole.PRE_CANDIDATE


def test_the_size_of_a_log_starts_again_after_a_snapshot():
    entries = Log(0, 0, log(1, 1, 1))
    entries.commit_to(1)
    entries.compact(1)
    entries.restart_after(9, 1)
    entries.append([Entry(10, 1, 0, b"x")])
    assert entries.bytes_after(9) == 17
