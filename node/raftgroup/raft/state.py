"""The state that the parts of a node share: term, vote, role, log, configurations and election timer.

``Election``, ``Leader``, ``Follower`` and the reads each work on this state. ``Roles`` initiates all role changes.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from raftgroup.raft.config import RaftConfig
from raftgroup.raft.durability import Durability
from raftgroup.raft.log import Log
from raftgroup.raft.membership import ActiveConfiguration, History
from raftgroup.raft.messages import Message, Removed
from raftgroup.raft.ready import Outgoing, ReadState, SnapshotSend
from raftgroup.raft.types import Configuration, Entry, HardState, RaftRole, SnapshotMeta


class Outbox(Struct):
    """Messages, reads and snapshots for the next ``ready()``."""

    messages: list[Outgoing] = []
    snapshots_to_send: list[SnapshotSend] = []
    read_states: list[ReadState] = []
    reads_failed: list[int] = []


class State:
    """The state of one node."""

    def __init__(self, config: RaftConfig, hard_state: HardState, log: Log, configurations: History) -> None:
        self.config = config
        self.id = config.id
        self.term = hard_state.term
        self.vote = hard_state.vote
        self.role = RaftRole.FOLLOWER  # also for learners
        self.leader = 0
        self.log = log
        self.configurations = configurations
        self.active: ActiveConfiguration = configurations.current
        self.durability = Durability(log, hard_state)
        self.outbox = Outbox()
        self.was_member = configurations.ever_had(self.id)
        self.removal_reported = False
        self.elapsed = 0
        self.timeout = 0
        self.reset_timer()

    @property
    def promotable(self) -> bool:
        """Whether this node may campaign.

        It must be a voter with a complete log, and must not be removed. A change that removes its vote counts
        only when it is committed. Until then the group may need this node's log to elect a leader. If elected, it
        commits the change without counting itself toward the quorum (dissertation, section 4.2.2).
        """
        if self.removal_reported or self.durability.snapshot:
            return False
        active = self.active
        undecided = active.index > self.log.commit and self.id in self.configurations.before.voters
        return self.id in active.voters or undecided

    @property
    def in_lease(self) -> bool:
        """Whether the leader was active within an election timeout (dissertation, section 4.2.3).

        Candidates are ignored during that time.
        """
        return self.leader != 0 and (self.role is RaftRole.LEADER or self.elapsed < self.config.election_ticks)

    def send(self, to: int, message: Message) -> None:
        self.outbox.messages.append(Outgoing(to, message))

    def reset_timer(self) -> None:
        """Start a new election timeout of random length, so that two nodes rarely campaign at once."""
        self.elapsed = 0
        self.timeout = self.config.draw(self.config.election_ticks, 2 * self.config.election_ticks)

    def shorten_election_timeout(self) -> None:
        """End the leader's lease and reduce the election timeout to a few ticks.

        Each voter draws from a different range of two ticks, so that two nodes rarely campaign at once. The next
        message from the leader restores the normal timeout.
        """
        voters = [voter for voter in sorted(self.active.voters) if voter != self.leader]
        rank = voters.index(self.id) if self.id in voters else len(voters)
        left = min(2 * rank + self.config.draw(1, 3), self.config.election_ticks - 1)
        if self.timeout - self.elapsed > left:
            self.elapsed = self.config.election_ticks
            self.timeout = self.config.election_ticks + left

    def enter_term(self, term: int) -> None:
        self.term = term
        self.vote = 0

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries to the log. A configuration among them becomes active."""
        self.log.append(entries)
        if self.configurations.appended(entries):
            self.active = self.configurations.current
            self.was_member = self.was_member or self.id in self.active.members

    def truncate(self, index: int) -> None:
        """Remove ``index`` and everything after it. The configuration before them becomes active again."""
        self.log.truncate(index)
        self.configurations.truncated(index)
        self.active = self.configurations.current
        self.durability.truncated(index)

    def restart_after(self, meta: SnapshotMeta) -> None:
        """Replace the log by a snapshot."""
        self.durability.install(meta)
        self.log.restart_after(meta.index, meta.term)
        self.configurations.restarted(meta.configuration_index, meta.configuration)
        self.active = self.configurations.current
        self.was_member = self.was_member or self.id in self.active.members

    def removed_message(self) -> Removed:
        """Return the message for a node that isn't in the active configuration."""
        return Removed(max(self.term, 1), self.active.index, self.log.term_at(self.log.commit) or 0)

    def snapshot_meta(self, index: int) -> SnapshotMeta:
        """Return the metadata for a snapshot of everything applied up to ``index``."""
        term = self.log.term_at(index)
        if term is None or index > self.log.commit:
            raise ValueError(f"no snapshot at {index}: committed entries are {self.log.offset} .. {self.log.commit}")
        known = self.configurations.at(index)
        return SnapshotMeta(index, term, known.configuration, known.index)


def recovered_state(
    config: RaftConfig,
    hard_state: HardState,
    configuration: Configuration,
    configuration_index: int,
    snapshot: SnapshotMeta | None,
    entries: Sequence[Entry],
    applied: int,
) -> State:
    """Create the state of a follower from what is durable. See ``RawNode.__init__``. Raises ValueError.

    The commit index is the greatest one proved by the snapshot, the state machine or the hard state. The hard state's
    commit index never exceeded the durable log, so an entry that was lost in a crash or replaced by a leader doesn't
    count as committed.

    The snapshot may have a later term than the hard state, if a crash interrupted the write of the hard state. The node
    then enters the snapshot's term, in which it hasn't voted, and writes it before it responds.
    """
    log = _recovered_log(snapshot, entries)
    if applied > log.last_index:
        raise ValueError(f"the applied index is {applied}, but the log ends at {log.last_index}")
    snapshot_term = snapshot.term if snapshot else 0
    if max(hard_state.term, snapshot_term) < log.last_term:
        raise ValueError(f"the log has term {log.last_term}, but the hard state has term {hard_state.term}")
    log.commit_to(max(applied, min(hard_state.commit, log.last_index), snapshot.index if snapshot else 0))
    history = History(configuration_index, configuration, log.entries(log.first_index, log.last_index))
    state = State(config, hard_state, log, history)
    if snapshot_term > state.term:
        state.enter_term(snapshot_term)
    return state


def _recovered_log(snapshot: SnapshotMeta | None, entries: Sequence[Entry]) -> Log:
    """Return the log. If the entries start before the snapshot, the first one only provides the term at the offset."""
    if snapshot is None:
        return Log(0, 0, entries)
    if not entries or entries[0].index > snapshot.index:
        return Log(snapshot.index, snapshot.term, entries)
    position = snapshot.index - entries[0].index
    if position < len(entries) and entries[position].term == snapshot.term:
        first = entries[0]
        return Log(first.index, first.term, entries[1:])
    return Log(snapshot.index, snapshot.term, ())
