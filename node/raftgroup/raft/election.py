"""Elections: pre-vote, vote and the responses to both (paper, section 5.2; dissertation, section 9.6).

A pre-vote asks whether a real vote could be won, and changes no state on any node. A node that returns from a partition
therefore can't raise the term of a working group. A voter that received a message of its leader within an election
timeout ignores candidates, unless the leader requested the election.

In a real vote, both the candidate and the voters write to disk before they send anything. The candidate sends its
requests when its own vote is durable; otherwise it could crash and then count old responses for a shorter log. A voter
responds when its vote is durable.
"""

from __future__ import annotations

from raftgroup.raft.messages import PreVote, PreVoteReply, Vote, VoteReply
from raftgroup.raft.quorum import VoteResult
from raftgroup.raft.state import State
from raftgroup.raft.types import RaftRole


class Election:
    """The election state of one node. Callers act on the returned ``VoteResult``."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._votes: dict[int, bool] = {}
        self._asked = False
        self._transfer = False
        self._granted_to = 0  # candidate whose response waits for the disk

    def start_pre_vote(self) -> VoteResult:
        """Ask the other voters whether this node could win the next term."""
        state = self._state
        state.role = RaftRole.PRE_CANDIDATE
        state.leader = 0
        state.reset_timer()
        self._votes = {state.id: True}
        request = PreVote(state.term + 1, state.log.last_index, state.log.last_term)
        for voter in state.active.voters:
            if voter != state.id:
                state.send(voter, request)
        return self._result()

    def start_vote(self, transfer: bool) -> None:
        """Enter the next term as a candidate. The requests are sent when this node's own vote is durable."""
        state = self._state
        self.reset()
        state.enter_term(state.term + 1)
        state.vote = state.id
        state.role = RaftRole.CANDIDATE
        state.leader = 0
        state.reset_timer()
        self._transfer = transfer

    def reset(self) -> None:
        """Discard the votes of the previous term."""
        self._votes = {}
        self._asked = False
        self._granted_to = 0

    def hard_state_persisted(self) -> VoteResult:
        """Send the vote responses and requests that waited for the hard state."""
        state = self._state
        if not state.durability.knows_vote(state.term, state.vote):
            return VoteResult.PENDING
        if self._granted_to:
            state.send(self._granted_to, VoteReply(state.term, True))
            self._granted_to = 0
        if state.role is not RaftRole.CANDIDATE or self._asked:
            return VoteResult.PENDING
        self._asked = True
        self._votes[state.id] = True
        request = Vote(state.term, state.log.last_index, state.log.last_term, self._transfer)
        for voter in state.active.voters:
            if voter != state.id:
                state.send(voter, request)
        return self._result()

    def answer_pre_vote(self, sender: int, request: PreVote) -> None:
        """Answer whether this node would vote for ``sender``. The answer isn't binding."""
        state = self._state
        free = state.leader == 0 and state.vote in (0, sender)
        if (request.term > state.term or free) and self._may_support(request):
            state.send(sender, PreVoteReply(request.term, True))
        else:
            state.send(sender, PreVoteReply(state.term, False))

    def answer_vote(self, sender: int, request: Vote) -> None:
        """Vote for ``sender`` if its log is up to date and this node's vote is still free (section 5.4.1)."""
        state = self._state
        free = state.vote == sender or (state.vote == 0 and state.leader == 0)
        if not free or not self._may_support(request):
            state.send(sender, VoteReply(state.term, False))
            return
        state.vote = sender
        state.reset_timer()
        self._granted_to = sender
        self.hard_state_persisted()

    def count_pre_vote(self, sender: int, reply: PreVoteReply) -> VoteResult:
        state = self._state
        if state.role is not RaftRole.PRE_CANDIDATE or reply.term != state.term + (1 if reply.granted else 0):
            return VoteResult.PENDING
        self._votes.setdefault(sender, reply.granted)
        return self._result()

    def count_vote(self, sender: int, reply: VoteReply) -> VoteResult:
        if self._state.role is not RaftRole.CANDIDATE:
            return VoteResult.PENDING
        self._votes.setdefault(sender, reply.granted)
        return self._result()

    def notify_if_removed(self, sender: int, request: PreVote | Vote) -> None:
        """Notify a candidate that a committed change removed it.

        A candidate with a longer log isn't notified: it may be in a configuration that this node hasn't received yet.
        """
        state = self._state
        active = state.active
        if sender in active.members or active.configuration.outgoing or active.index > state.log.commit:
            return
        if not state.log.is_up_to_date(request.last_index, request.last_term):
            state.send(sender, state.removed_message())

    def _may_support(self, request: PreVote | Vote) -> bool:
        return self._state.log.is_up_to_date(request.last_index, request.last_term)

    def _result(self) -> VoteResult:
        return self._state.active.quorum.vote_result(self._votes)
