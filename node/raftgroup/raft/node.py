"""A Raft node without I/O, clock or randomness. It takes messages, ticks and proposals, and returns ``Ready``.

The caller owns the disk, the network, the timers and the state machine. It has these duties:

1. Create the ``RawNode`` from the durable state.
2. Call ``tick`` at a steady interval (50 ms), and ``step`` for each message from a member. Drop messages of another
   incarnation and messages to another id first. After a stall, step the waiting messages before calling ``tick``, and
   call it once. Making up for missed ticks would replace a leader that was only late.
3. After any call, if ``has_ready()``, call ``ready()`` once and process all of it. If ``more`` is set, call it again
   soon. Calling it once for many inputs is more efficient, because their messages and writes are combined.
4. Send ``messages`` at once and in order. They don't depend on the writes of the same Ready. They may be lost, repeated
   or reordered.
5. Write ``hard_state`` and ``entries``, in this order and after all earlier ones. Entries replace those at the same
   index and everything after it. When they are durable, call ``persisted_hard_state(hard_state)`` and
   ``persisted(index, term)`` with the last entry. One call may cover several Readies, with the values of the last one.
   Don't wait for the disk before the next ``ready``.
6. If there is a ``snapshot``, its file is already complete, because the caller stepped InstallSnapshot for it. Replace
   the state machine and the log by it, make that durable, and call ``snapshot_persisted(meta)``. Don't report the
   entries that were still being written.
7. Apply ``committed`` in order to the state machine, then call ``applied(index)``. These entries are durable on this
   node. Configurations among them need no action; they became active when they were appended.
8. For each of ``snapshots_to_send``, send the newest snapshot to that member. The member steps ``InstallSnapshot(term,
   meta)`` as a message from its leader when the file is complete. Call ``report_snapshot`` after success and after
   failure.
9. Answer a read in ``read_states`` when its index is applied. Repeat the reads in ``reads_failed`` until their
   deadline. Don't reuse a ``context`` while its read is open.
10. To take a snapshot, get ``snapshot_meta(index)`` for an applied index. When the snapshot is durable, ``compact`` the
    log.
11. With ``hold_commit``, a new commit index is sent with the next entries or the next heartbeat. If a follower needs it
    earlier, call ``announce_commit``.
12. Call ``report_leader_lost`` when the connection to the leader breaks and can't be restored. This shortens the
    election timeout. Correctness doesn't depend on it.

All calls must come from one thread. ``RaftRequestRejected`` (see errors.py) means that a request can't be executed now.
``ConsensusViolated`` means that the process must stop.

The design follows section 5.4 of the Raft paper, with these additions from the dissertation: pre-vote (9.6), leader
leases and check-quorum (4.2.3, 6.2), joint consensus (4.3), leader transfer (3.10), ReadIndex (6.4) and writing to the
leader's disk in parallel (10.2.1).
"""

from __future__ import annotations

from collections.abc import Sequence

from raftgroup.raft.config import RaftConfig
from raftgroup.raft.errors import NotLeader
from raftgroup.raft.leader import Leader
from raftgroup.raft.messages import Message, Removed
from raftgroup.raft.progress import ProgressStatus
from raftgroup.raft.quorum import JointQuorum
from raftgroup.raft.ready import Ready
from raftgroup.raft.roles import Roles
from raftgroup.raft.state import Outbox, recovered_state
from raftgroup.raft.types import Configuration, Entry, HardState, Member, RaftRole, SnapshotMeta, SoftState

__all__ = ["RaftConfig", "RawNode"]


class RawNode:
    """One member of a group. The module's docstring lists the caller's duties."""

    def __init__(
        self,
        config: RaftConfig,
        *,
        hard_state: HardState,
        configuration: Configuration,
        configuration_index: int,
        snapshot: SnapshotMeta | None,
        entries: Sequence[Entry],
        applied: int,
    ) -> None:
        """Create a follower from its durable state.

        ``configuration`` is the snapshot's configuration, or the group's first one. ``configuration_index`` is the
        index of its entry. Later ones are read from ``entries``. Entries may start before the snapshot, because the log
        keeps a tail for slow followers. Entries that end before the snapshot or contradict it are dropped. ``applied``
        is the last index in the restored state machine. Raises ValueError if the state is inconsistent.
        """
        state = recovered_state(config, hard_state, configuration, configuration_index, snapshot, entries, applied)
        self.id = config.id
        self.soft_state: SoftState = state
        self._state = state
        self._roles = Roles(state)
        self._applied = max(applied, state.log.offset)
        self._applying = self._applied
        self._snapshot_handed: SnapshotMeta | None = None

    # Inputs

    def tick(self) -> None:
        """Advance the time by one tick."""
        self._roles.tick()

    def campaign(self) -> None:
        """Start an election with a pre-vote. Has no effect on leaders, learners and removed members."""
        self._roles.campaign()

    def step(self, sender: int, message: Message) -> None:
        """Process a message from the member ``sender``. Raises ConsensusViolated."""
        self._roles.step(sender, message)

    def propose(self, payloads: Sequence[bytes]) -> tuple[int, int]:
        """Append entries to the leader's log and return (term, index of the first). They aren't committed yet.

        Raises NotLeader, TooManyUncommitted, and ProposalsPaused during a leader transfer. Raises ValueError if there
        is no payload or an empty one, which is reserved for the no-op of an election.
        """
        if not payloads or not all(payloads):
            raise ValueError("a proposal needs at least one payload, and none may be empty")
        return self._state.term, self._require_leader().propose(payloads)

    def read_index(self, context: int) -> None:
        """Request the index that a linearizable read has to wait for.

        A later Ready returns ``context``, in ``read_states`` or in ``reads_failed``.
        """
        if self._roles.leader:
            self._roles.leader.reads.add(self._state.id, context)
        else:
            self._roles.forwarded.add(context)

    def propose_membership(
        self, voters: Sequence[Member], learners: Sequence[Member], expected_index: int, context: bytes = b""
    ) -> int:
        """Start a change to these members and return the index of its first configuration.

        ``expected_index`` is the ``configuration_index`` on which the caller based the change. The change is complete
        when ``configuration`` isn't joint and its index is committed. A ``context`` becomes a normal entry directly
        before the change, so no log has the change without it. Raises NotLeader, MembershipRejected.
        """
        return self._require_leader().propose_membership(voters, learners, expected_index, context)

    def holds_commit(self) -> bool:
        """Report whether a follower lacks the commit index and no append is about to send it."""
        leader = self._roles.leader
        return leader is not None and leader.holds_commit()

    def announce_commit(self) -> None:
        """Send the commit index to the followers now. Needed only with ``hold_commit``."""
        if self._roles.leader:
            self._roles.leader.announce_commit()

    def transfer_leadership(self, target: int) -> None:
        """Transfer the leadership to the voter ``target``.

        Proposals are rejected until it is the leader, or until an election timeout has passed. Raises NotLeader,
        TransferRejected.
        """
        self._require_leader().transfer(target)

    def step_down(self) -> None:
        """Stop being the leader, for example because the disk is full. The node can be elected again."""
        if self._roles.leader:
            self._roles.become_follower(self._state.term, 0)

    # Reports

    def persisted(self, index: int, term: int) -> None:
        """Report that the log is durable up to the entry with this index and term."""
        if not self._state.durability.persisted(index, term):
            return
        if self._roles.leader:
            if self._roles.leader.persisted():
                self._roles.commit_advanced()
        else:
            self._roles.follower.release()

    def persisted_hard_state(self, hard_state: HardState) -> None:
        """Report that this hard state is durable."""
        self._state.durability.persisted_hard_state(hard_state)
        self._roles.handle_vote_result(self._roles.election.hard_state_persisted())
        self._roles.follower.release()

    def snapshot_persisted(self, meta: SnapshotMeta) -> None:
        """Report that the snapshot of a Ready has replaced the state machine and the log durably."""
        if self._state.durability.installed(meta):
            self._snapshot_handed = None
            self._applied = self._applying = meta.index
            self._roles.follower.release()

    def applied(self, index: int) -> None:
        """Report that the state machine has applied everything up to ``index``."""
        if index > self._applying:
            raise ValueError(f"can't have applied {index}: entries were returned only up to {self._applying}")
        self._applied = max(self._applied, index)

    def compact(self, index: int, meta: SnapshotMeta) -> None:
        """Remove the log entries up to ``index``. The snapshot ``meta`` must be durable and cover them.

        Raises ValueError if ``index`` is after the snapshot or isn't applied.
        """
        if index > min(meta.index, self._applied):
            raise ValueError(f"can't compact to {index}: snapshot at {meta.index}, applied index {self._applied}")
        self._state.log.compact(index)
        self._state.configurations.compacted(index)

    def report_snapshot(self, to: int, index: int, ok: bool) -> None:
        """Report that sending a snapshot at ``index`` to ``to`` succeeded or failed."""
        if self._roles.leader:
            self._roles.leader.report_snapshot(to, index, ok)

    def report_unreachable(self, to: int) -> None:
        """Report that the connection to ``to`` broke, so that sent messages may be lost."""
        if self._roles.leader:
            self._roles.leader.report_unreachable(to)

    def report_leader_lost(self) -> None:
        """Report that the connection to the leader broke and can't be restored, for example because its process ended.

        The node then grants votes, and campaigns within a few ticks instead of an election timeout. Each voter waits
        for a different number of ticks. If only this node lost the leader, its pre-vote fails. Has no effect on a node
        that leads, knows no leader or may not campaign.
        """
        self._roles.suspect_leader()

    # Outputs

    def has_ready(self) -> bool:
        """Report whether ``ready`` would return any work."""
        state, leader = self._state, self._roles.leader
        outbox = state.outbox
        return bool(
            outbox.messages
            or outbox.snapshots_to_send
            or outbox.read_states
            or outbox.reads_failed
            or state.durability.has_work(state.term, state.vote)
            or (self._applying < state.log.commit and self._applying < self._may_apply())
            or state.durability.snapshot is not self._snapshot_handed
            or (leader.has_work() if leader else self._roles.forwarded.waiting)
        )

    def ready(self) -> Ready:
        """Return the pending work, each item once."""
        state = self._state
        if self._roles.leader:
            self._roles.leader.flush()
        else:
            self._roles.forwarded.flush()
        outbox, state.outbox = state.outbox, Outbox()
        snapshot = None if state.durability.snapshot is self._snapshot_handed else state.durability.snapshot
        self._snapshot_handed = state.durability.snapshot
        committed, more = self._take_committed()
        return Ready(
            state.durability.take_hard_state(state.term, state.vote),
            state.durability.take_entries(),
            tuple(outbox.messages),
            committed,
            snapshot,
            tuple(outbox.snapshots_to_send),
            tuple(outbox.read_states),
            tuple(outbox.reads_failed),
            more,
        )

    def _take_committed(self) -> tuple[tuple[Entry, ...], bool]:
        """Return the next entries to apply, and whether more are left."""
        first, last, log = self._applying + 1, self._may_apply(), self._state.log
        if first > last:
            return (), False
        if first == last:
            self._applying = last
            return log.entries(first, last), False
        entries, _ = log.batch(first, self._state.config.max_committed_bytes)
        entries = entries[: last - self._applying]
        self._applying += len(entries)
        return entries, self._applying < last

    def _may_apply(self) -> int:
        """Return the last index that is committed and durable here.

        A snapshot of the state machine is therefore never ahead of the log on disk.
        """
        durability = self._state.durability
        return 0 if durability.snapshot else min(self._state.log.commit, durability.stable)

    # Status

    @property
    def role(self) -> RaftRole:
        state = self._state
        if state.role is RaftRole.FOLLOWER and state.id not in state.active.voters:
            return RaftRole.LEARNER
        return state.role

    @property
    def leads(self) -> bool:
        return self._roles.leader is not None

    @property
    def term(self) -> int:
        return self._state.term

    @property
    def vote(self) -> int:
        """The candidate that this node voted for in its term, or 0."""
        return self._state.vote

    @property
    def leader(self) -> int:
        """The id of the leader of this term, or 0."""
        return self._state.leader

    @property
    def commit(self) -> int:
        return self._state.log.commit

    @property
    def applied_index(self) -> int:
        return self._applied

    @property
    def first_index(self) -> int:
        """The index after the last compacted entry."""
        return self._state.log.first_index

    @property
    def last_index(self) -> int:
        return self._state.log.last_index

    @property
    def last_term(self) -> int:
        return self._state.log.last_term

    @property
    def stable_index(self) -> int:
        """The last durable index of the log."""
        return self._state.durability.stable

    def term_at(self, index: int) -> int | None:
        """Return the term of the entry at ``index``, or None if the log doesn't contain it."""
        return self._state.log.term_at(index)

    def entry_at(self, index: int) -> Entry | None:
        """Return the entry at ``index``, committed or not, or None if the log doesn't contain it."""
        return self._state.log.entries(index, index)[0] if self.first_index <= index <= self.last_index else None

    @property
    def configuration(self) -> Configuration:
        """The active configuration, which may not be committed."""
        return self._state.active.configuration

    @property
    def quorum(self) -> JointQuorum:
        """The ids of the voters. A joint configuration includes both the old and the new voters."""
        return self._state.active.quorum

    @property
    def members(self) -> tuple[int, ...]:
        """The ids of all members: voters of both majorities, then learners."""
        return self._state.active.members

    @property
    def configuration_index(self) -> int:
        return self._state.active.index

    @property
    def is_voter(self) -> bool:
        return self._state.id in self._state.active.voters

    def removed(self) -> bool:
        """Report whether a committed change removed this member from the group."""
        state, active = self._state, self._state.active
        gone = state.id not in active.members and state.was_member and state.log.commit >= active.index
        return gone or state.removal_reported

    @property
    def has_committed_in_term(self) -> bool:
        """Whether this node is the leader and has committed an entry of its term."""
        return self._roles.leader is not None and self._roles.leader.has_committed

    @property
    def campaigns(self) -> int:
        """The number of elections that this node started, including pre-votes."""
        return self._roles.campaigns

    @property
    def log_matches_leader(self) -> bool:
        """Whether the log matches the leader's, so that new appends can be added to it.

        False on a leader without a committed entry of its term, and on a follower that is still being probed or waits
        for a snapshot.
        """
        return self.has_committed_in_term if self._roles.leader else self._roles.follower.log_matches_leader

    @property
    def known_commit(self) -> int:
        """The greatest commit index that this node has received. Its own log may end before it."""
        return max(self._state.log.commit, self._roles.follower.leader_commit)

    @property
    def transferee(self) -> int:
        """The target of the present leader transfer, or 0."""
        return self._roles.leader.transferee if self._roles.leader else 0

    def progress(self) -> tuple[ProgressStatus, ...]:
        """Return the leader's progress for each other member. Empty on other nodes."""
        return self._roles.leader.status() if self._roles.leader else ()

    def committed_entries(self, first: int, last: int) -> tuple[Entry, ...]:
        """Return the entries ``first .. last``. Raises ValueError unless they are committed and not compacted."""
        if first < self.first_index or last > self.commit:
            raise ValueError(
                f"the log has the committed entries {self.first_index}..{self.commit}, not {first}..{last}"
            )
        return self._state.log.entries(first, last)

    def bytes_after(self, index: int) -> int:
        """Return the size of the entries in the log after ``index``."""
        return self._state.log.bytes_after(index)

    def tail(self, index: int, max_bytes: int) -> int:
        """Return the index to ``compact`` to, so that entries of at most ``max_bytes`` are kept up to ``index``."""
        return self._state.log.tail(index, max_bytes)

    def snapshot_meta(self, index: int) -> SnapshotMeta:
        """Return the metadata for a snapshot of the state machine at ``index``.

        Raises ValueError unless ``index`` is applied and not compacted.
        """
        if index > self._applied:
            raise ValueError(f"no snapshot at {index}: the applied index is {self._applied}")
        return self._state.snapshot_meta(index)

    def removed_message(self) -> Removed:
        """Return the message for a node that isn't in ``configuration``, which must be committed."""
        return self._state.removed_message()

    def _require_leader(self) -> Leader:
        if not self._roles.leader:
            raise NotLeader(self._state.leader)
        return self._roles.leader
