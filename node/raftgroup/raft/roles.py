"""The roles of a node and the transitions between them.

                     timeout               pre-vote won              vote won
    FOLLOWER ───────────────► PRE_CANDIDATE ─────────► CANDIDATE ─────────────► LEADER
        ▲                            │                      │                      │
        └────────────────────────────┴──────────────────────┴──────────────────────┘
          later term, leader of this term, election lost; a leader also without a quorum or when removed

``Election``, ``Follower`` and ``Leader`` don't refer to each other. Only this module connects them.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftgroup.raft.election import Election
from raftgroup.raft.errors import ConsensusViolated
from raftgroup.raft.follower import Follower
from raftgroup.raft.leader import Leader
from raftgroup.raft.messages import (
    Append,
    AppendReply,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    Message,
    PreVote,
    PreVoteReply,
    ReadIndex,
    ReadIndexReply,
    Removed,
    TimeoutNow,
    Vote,
    VoteReply,
)
from raftgroup.raft.quorum import VoteResult
from raftgroup.raft.reads import ForwardedReads
from raftgroup.raft.state import State
from raftgroup.raft.types import RaftRole

_FROM_LEADER = (Append, Heartbeat, InstallSnapshot)
_FROM_CANDIDATE = (PreVote, Vote)


class Roles:
    """The parts of one node. ``leader`` is set only while the node is the leader."""

    def __init__(self, state: State) -> None:
        self._state = state
        self.election = Election(state)
        self.follower = Follower(state)
        self.forwarded = ForwardedReads(state, state.config.draw)
        self.leader: Leader | None = None
        self.campaigns = 0  # elections started, for statistics
        self._handlers: dict[type[Any], Callable[[int, Any], None]] = {
            PreVote: self.election.answer_pre_vote,
            PreVoteReply: self._on_pre_vote_reply,
            Vote: self.election.answer_vote,
            VoteReply: self._on_vote_reply,
            Append: self._on_append,
            AppendReply: self._on_append_reply,
            Heartbeat: self._on_heartbeat,
            HeartbeatReply: self._on_heartbeat_reply,
            InstallSnapshot: self._on_install_snapshot,
            TimeoutNow: self._on_timeout_now,
            ReadIndex: self._on_read_index,
            ReadIndexReply: self._on_read_index_reply,
        }

    def tick(self) -> None:
        """Advance the time by one tick."""
        state = self._state
        if self.leader:
            if not self.leader.tick():
                self.become_follower(state.term, 0)
            return
        state.elapsed += 1
        self.forwarded.tick()
        if state.elapsed >= state.timeout:
            if state.promotable:
                self.campaign()
            else:
                self.become_follower(state.term, 0)

    def suspect_leader(self) -> None:
        """Shorten the election timeout, because the leader has probably failed."""
        state = self._state
        if state.role is RaftRole.FOLLOWER and state.leader and state.promotable:
            state.shorten_election_timeout()

    def campaign(self) -> None:
        """Start an election with a pre-vote, unless this node is the leader or may not campaign."""
        if self.leader or not self._state.promotable:
            return
        self._clear_leader()
        self.campaigns += 1
        self.handle_vote_result(self.election.start_pre_vote())

    def step(self, sender: int, message: Message) -> None:
        """Process a message from the member ``sender``."""
        if type(message) is Removed:
            self._on_removed(message)
        elif self._admit(sender, message):
            if self.leader:
                self.leader.mark_active(sender)
            self._handlers[type(message)](sender, message)

    def _admit(self, sender: int, message: Message) -> bool:
        """Compare the message's term with this node's (paper, section 5.1).

        Return False if the message needs no further processing.
        """
        state, term = self._state, message.term
        if type(message) is PreVote or type(message) is Vote:
            self.election.notify_if_removed(sender, message)
        if term > state.term:
            if isinstance(message, _FROM_CANDIDATE) and state.in_lease and not getattr(message, "transfer", False):
                return False
            if isinstance(message, PreVote) or (isinstance(message, PreVoteReply) and message.granted):
                return True
            self.become_follower(message.term, sender if isinstance(message, _FROM_LEADER) else 0)
            return True
        if term == state.term:
            return True
        self._answer_lower_term(sender, message)
        return False

    def _answer_lower_term(self, sender: int, message: Message) -> None:
        """Respond to leaders and candidates of an earlier term.

        Without a response, a node with a later term than its group, for example after a partition, would ignore the
        leader forever. The response makes that leader step down.
        """
        state = self._state
        if isinstance(message, _FROM_LEADER):
            state.send(sender, AppendReply(state.term, 0, True))
        elif isinstance(message, PreVote):
            state.send(sender, PreVoteReply(state.term, False))
        elif isinstance(message, Vote):
            state.send(sender, VoteReply(state.term, False))

    def become_follower(self, term: int, leader: int) -> None:
        state = self._state
        if term > state.term:
            state.enter_term(term)
            self.election.reset()
        self._clear_leader()
        state.role = RaftRole.FOLLOWER
        state.leader = leader
        state.reset_timer()

    def _clear_leader(self) -> None:
        """Discard the state that belongs to the present leader, which may be this node."""
        if self.leader:
            self.leader.reads.fail()
            self.leader = None
        self.forwarded.fail()
        self.follower.reset()
        self._state.leader = 0

    def _become_leader(self) -> None:
        state = self._state
        self._clear_leader()
        state.role = RaftRole.LEADER
        state.leader = state.id
        self.leader = Leader(state)

    def handle_vote_result(self, result: VoteResult) -> None:
        """Change the role after a pre-vote or vote."""
        if result is VoteResult.LOST:
            self.become_follower(self._state.term, 0)
        elif result is VoteResult.WON:
            if self._state.role is RaftRole.PRE_CANDIDATE:
                self.election.start_vote(transfer=False)
            else:
                self._become_leader()

    def commit_advanced(self) -> None:
        """Continue after the leader's commit index advanced."""
        if self.leader and self.leader.commit_advanced():
            self.leader.resign()
            self.become_follower(self._state.term, 0)

    def _follow(self, sender: int) -> None:
        state = self._state
        if state.leader not in (0, sender):
            raise ConsensusViolated(f"term {state.term} has two leaders, {state.leader} and {sender}")
        state.removal_reported = False
        if state.leader != sender:  # a candidate has no leader
            self.become_follower(state.term, sender)
        state.elapsed = 0

    # Messages of this term

    def _on_pre_vote_reply(self, sender: int, message: PreVoteReply) -> None:
        self.handle_vote_result(self.election.count_pre_vote(sender, message))

    def _on_vote_reply(self, sender: int, message: VoteReply) -> None:
        self.handle_vote_result(self.election.count_vote(sender, message))

    def _on_append(self, sender: int, message: Append) -> None:
        self._follow(sender)
        self.follower.append(message)

    def _on_heartbeat(self, sender: int, message: Heartbeat) -> None:
        self._follow(sender)
        self.follower.heartbeat(message)

    def _on_install_snapshot(self, sender: int, message: InstallSnapshot) -> None:
        self._follow(sender)
        self.follower.install(message)

    def _on_append_reply(self, sender: int, message: AppendReply) -> None:
        if self.leader and self.leader.append_reply(sender, message):
            self.commit_advanced()

    def _on_heartbeat_reply(self, sender: int, message: HeartbeatReply) -> None:
        if self.leader:
            self.leader.heartbeat_reply(sender, message)

    def _on_timeout_now(self, sender: int, message: TimeoutNow) -> None:
        """Start an election without a pre-vote, because the leader requested it."""
        if self.leader or not self._state.promotable:
            return
        self._clear_leader()
        self.campaigns += 1
        self.election.start_vote(transfer=True)

    def _on_read_index(self, sender: int, message: ReadIndex) -> None:
        if self.leader:
            self.leader.reads.add(sender, message.request)
        else:
            self._state.send(sender, ReadIndexReply(self._state.term, message.request, 0))

    def _on_read_index_reply(self, sender: int, message: ReadIndexReply) -> None:
        self.forwarded.answer(message)

    def _on_removed(self, message: Removed) -> None:
        """Accept the removal, unless this node knows a later valid configuration. Term and sender don't matter.

        A removed member no longer receives entries. Its log may contain the configuration that removed it, while its
        commit index never reaches that entry. It may also contain later configurations that will never be committed,
        because their term is earlier than that of the last committed entry.
        """
        state = self._state
        active = state.active
        confirmed = message.configuration_index == active.index and state.id not in active.members
        dead = active.index > state.log.commit and (state.log.term_at(active.index) or 0) < message.committed_term
        if message.configuration_index > active.index or confirmed or dead:
            state.removal_reported = True
