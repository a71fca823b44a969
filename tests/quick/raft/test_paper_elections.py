"""Sections 5.1 and 5.2 of the Raft paper (Ongaro and Ousterhout, extended version): terms and elections."""

from __future__ import annotations

import pytest

from raftgroup.raft.errors import ConsensusViolated
from raftgroup.raft.messages import (
    Append,
    AppendReply,
    Heartbeat,
    HeartbeatReply,
    Message,
    PreVote,
    PreVoteReply,
    Vote,
    VoteReply,
)
from raftgroup.raft.node import RaftConfig, RawNode
from raftgroup.raft.types import HardState, RaftRole
from support.raft.alone import FIVE, THREE, elect, finish, log, node, sent
from support.raft.cluster import configuration

# Section 5.1: terms


@pytest.mark.parametrize(
    "message",
    [
        Heartbeat(2, 0, 0),
        Append(2, 0, 0, 0, ()),
        Vote(2, 0, 0, True),
        AppendReply(2, 0, True),
        PreVoteReply(2, False),
    ],
)
@pytest.mark.parametrize("role", [RaftRole.FOLLOWER, RaftRole.PRE_CANDIDATE, RaftRole.CANDIDATE, RaftRole.LEADER])
def test_5_1_a_message_of_a_later_term_makes_any_node_a_follower_of_that_term(role: RaftRole, message: Message) -> None:
    raw = node()
    if role is RaftRole.LEADER:
        elect(raw)
    elif role is not RaftRole.FOLLOWER:
        raw.campaign()
        if role is RaftRole.CANDIDATE:
            raw.step(2, PreVoteReply(1, True))
    assert raw.role is role

    raw.step(2, message)

    assert (raw.role, raw.term) == (RaftRole.FOLLOWER, 2)
    assert raw.leader == (2 if isinstance(message, Heartbeat | Append) else 0)


def test_5_1_a_request_of_an_earlier_term_is_rejected() -> None:
    raw = node(term=5)
    for request, answer in [
        (Vote(4, 9, 4, False), VoteReply(5, False)),
        (PreVote(4, 9, 4), PreVoteReply(5, False)),
        (Append(4, 0, 0, 0, tuple(log(4))), AppendReply(5, 0, True)),
        (Heartbeat(4, 0, 0), AppendReply(5, 0, True)),
    ]:
        raw.step(2, request)
        assert sent(raw) == [(2, answer)]
    assert (raw.term, raw.vote, raw.last_index, raw.leader) == (5, 0, 0, 0)


def test_5_1_a_reply_of_an_earlier_term_is_ignored() -> None:
    raw = node(term=5)
    elect(raw)
    finish(raw)
    raw.step(2, AppendReply(5, 1))
    raw.step(3, HeartbeatReply(5, 0))
    assert raw.commit == 0


# Section 5.2: leader election


def test_5_2_a_node_starts_as_a_follower_and_remains_one_while_its_leader_is_active() -> None:
    raw = node(term=1)
    for _ in range(100):
        raw.step(2, Heartbeat(1, 0, 0))
        raw.tick()
    assert raw.role is RaftRole.FOLLOWER


def test_5_2_a_node_without_a_leader_campaigns_after_its_timeout() -> None:
    raw = node()
    for _ in range(9):
        raw.tick()
    assert raw.role is RaftRole.FOLLOWER
    raw.tick()
    assert raw.role is RaftRole.PRE_CANDIDATE


@pytest.mark.parametrize(
    ("voters", "votes", "role"),
    [
        ([1], {}, RaftRole.LEADER),
        ([1, 2, 3], {2: True}, RaftRole.LEADER),
        ([1, 2, 3], {2: False}, RaftRole.CANDIDATE),
        ([1, 2, 3], {2: False, 3: False}, RaftRole.FOLLOWER),
        ([1, 2, 3, 4], {2: True}, RaftRole.CANDIDATE),
        ([1, 2, 3, 4], {2: True, 3: True}, RaftRole.LEADER),
        ([1, 2, 3, 4], {2: False, 3: False}, RaftRole.FOLLOWER),
        ([1, 2, 3, 4, 5], {2: True, 3: False}, RaftRole.CANDIDATE),
        ([1, 2, 3, 4, 5], {2: True, 3: True}, RaftRole.LEADER),
        ([1, 2, 3, 4, 5], {2: True, 9: True}, RaftRole.CANDIDATE),
    ],
)
def test_5_2_a_candidate_needs_a_majority_of_all_voters(
    voters: list[int], votes: dict[int, bool], role: RaftRole
) -> None:
    raw = node(voters=configuration(voters))
    raw.campaign()
    for other in voters[1:]:
        raw.step(other, PreVoteReply(1, True))
    finish(raw)
    for other, granted in votes.items():
        raw.step(other, VoteReply(1, granted))
    assert raw.role is role


def test_5_2_a_vote_counts_once() -> None:
    raw = node(voters=FIVE)
    raw.campaign()
    for other in (2, 3, 4):
        raw.step(other, PreVoteReply(1, True))
    finish(raw)
    for _ in range(3):
        raw.step(2, VoteReply(1, True))
    assert raw.role is RaftRole.CANDIDATE


def test_5_2_a_node_votes_for_the_first_candidate_of_a_term() -> None:
    raw = node()
    raw.step(2, Vote(1, 0, 0, False))
    raw.step(3, Vote(1, 0, 0, False))
    assert sorted(sent(raw)) == [(2, VoteReply(1, True)), (3, VoteReply(1, False))]
    assert raw.vote == 2


def test_5_2_a_vote_survives_a_restart() -> None:
    raw = node(term=4, vote=3)
    raw.step(2, Vote(4, 0, 0, False))
    raw.step(3, Vote(4, 0, 0, False))
    assert sent(raw) == [(2, VoteReply(4, False)), (3, VoteReply(4, True))]


def test_5_2_a_vote_is_sent_when_it_is_durable() -> None:
    raw = node()
    raw.step(2, Vote(1, 0, 0, False))
    ready = raw.ready()
    assert (ready.hard_state, ready.messages) == (HardState(1, 2, 0), ())
    raw.persisted_hard_state(HardState(1, 0, 0))
    assert not raw.has_ready()
    raw.persisted_hard_state(HardState(1, 2, 0))
    assert sent(raw) == [(2, VoteReply(1, True))]


def test_5_2_a_vote_of_an_earlier_term_is_never_sent() -> None:
    raw = node()
    raw.step(2, Vote(1, 0, 0, False))
    raw.ready()
    raw.step(3, Heartbeat(2, 0, 0))
    granted = [message for _, message in sent(raw) if isinstance(message, VoteReply)]
    assert granted == [], "it would be a vote of term 2"


def test_5_2_a_vote_restarts_the_election_timeout() -> None:
    raw = node(term=1)
    for _ in range(9):
        raw.tick()
    raw.step(2, Vote(1, 0, 0, False))
    for _ in range(9):
        raw.tick()
    assert raw.role is RaftRole.FOLLOWER
    raw.tick()
    assert raw.role is RaftRole.PRE_CANDIDATE


def test_5_2_a_candidate_requests_votes_once_per_term() -> None:
    raw = node()
    raw.campaign()
    raw.step(2, PreVoteReply(1, True))
    sent(raw)
    raw.persisted_hard_state(HardState(1, 1, 0))
    assert not raw.has_ready()


def test_5_2_a_candidate_requests_votes_when_its_own_vote_is_durable() -> None:
    raw = node(voters=configuration([1]))
    raw.campaign()
    ready = raw.ready()
    assert (raw.role, ready.hard_state) == (RaftRole.CANDIDATE, HardState(1, 1, 0))
    raw.persisted_hard_state(HardState(1, 1, 0))
    assert raw.role is RaftRole.LEADER

    raw = node()
    raw.campaign()
    raw.step(2, PreVoteReply(1, True))
    assert not [message for _, message in raw.ready().messages if isinstance(message, Vote)]
    raw.persisted_hard_state(HardState(1, 1, 0))
    assert sent(raw) == [(2, Vote(1, 0, 0, False)), (3, Vote(1, 0, 0, False))]


def test_5_2_a_candidate_follows_the_leader_of_its_term() -> None:
    raw = node()
    raw.campaign()
    raw.step(2, PreVoteReply(1, True))
    raw.step(3, Append(1, 0, 0, 0, tuple(log(1))))
    assert (raw.role, raw.leader, raw.last_index) == (RaftRole.FOLLOWER, 3, 1)
    raw.step(2, VoteReply(1, True))
    assert raw.role is RaftRole.FOLLOWER


def test_5_2_election_timeouts_are_random_and_change() -> None:
    asked: list[tuple[int, int]] = []

    def draw(low: int, high: int) -> int:
        asked.append((low, high))
        return low + len(asked) % (high - low)

    raw = RawNode(
        RaftConfig(id=1, draw=draw),
        hard_state=HardState(),
        configuration=THREE,
        configuration_index=0,
        snapshot=None,
        entries=(),
        applied=0,
    )
    before = len(asked)
    for _ in range(80):
        raw.tick()
    assert asked.count((10, 20)) >= before + 4


def test_5_2_two_leaders_in_one_term_raise_consensus_violated() -> None:
    raw = node(term=1)
    raw.step(2, Heartbeat(1, 0, 0))
    with pytest.raises(ConsensusViolated):
        raw.step(3, Heartbeat(1, 0, 0))
