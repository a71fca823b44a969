"""Majorities, compared with their definition."""

from __future__ import annotations

from hypothesis import given, settings
from hypothesis import strategies as st

from raftgroup.raft.quorum import JointQuorum, VoteResult
from support.raft.quorums import quorums

ids = st.lists(st.integers(1, 9), min_size=1, max_size=7, unique=True).map(tuple)
joints = st.one_of(ids.map(JointQuorum), st.builds(JointQuorum, ids, ids))


@settings(deadline=None)
@given(joints, st.lists(st.integers(0, 20), min_size=10, max_size=10))
def test_agreed_returns_the_greatest_value_that_a_quorum_has_reached(joint: JointQuorum, values: list[int]) -> None:
    reached = values.__getitem__
    assert joint.agreed(reached) == max(min(map(reached, quorum)) for quorum in quorums(joint))


@settings(deadline=None)
@given(joints, st.dictionaries(st.integers(1, 9), st.booleans()))
def test_a_vote_is_won_by_a_quorum_and_lost_without_one(joint: JointQuorum, votes: dict[int, bool]) -> None:
    granted = {voter for voter, vote in votes.items() if vote}
    refused = {voter for voter, vote in votes.items() if not vote}
    result = joint.vote_result(votes)
    assert (result is VoteResult.WON) == any(quorum <= granted for quorum in quorums(joint))
    assert (result is VoteResult.LOST) == all(quorum & refused for quorum in quorums(joint))


@settings(deadline=None)
@given(joints)
def test_any_two_quorums_have_a_common_voter(joint: JointQuorum) -> None:
    decided = quorums(joint)
    assert all(one & other for one in decided for other in decided)


def test_a_group_without_voters_agrees_on_nothing() -> None:
    empty = JointQuorum(())
    assert empty.agreed(lambda voter: 9) == 0
    assert empty.vote_result({}) is not VoteResult.WON
