"""The leader: replication, commit, heartbeats, membership changes, leader transfer (paper, sections 5.3, 5.4 and 6).

``flush`` decides what to send, once for everything that happened since the last call. Entries that were proposed one by
one are therefore sent in one append, together with the commit index. The leader writes its own log in parallel and
counts itself only for entries that are durable on its disk (dissertation, section 10.2.1).
"""

from __future__ import annotations

from collections.abc import Sequence

from raftgroup.raft import membership
from raftgroup.raft.errors import (
    MembershipReason,
    MembershipRejected,
    ProposalsPaused,
    TooManyUncommitted,
    TransferReason,
    TransferRejected,
)
from raftgroup.raft.log import ENTRY_OVERHEAD
from raftgroup.raft.messages import Append, AppendReply, Heartbeat, HeartbeatReply, TimeoutNow
from raftgroup.raft.progress import Inflight, Progress, ProgressState, ProgressStatus
from raftgroup.raft.quorum import VoteResult
from raftgroup.raft.reads import LeaderReads
from raftgroup.raft.ready import SnapshotSend
from raftgroup.raft.state import State
from raftgroup.raft.types import Configuration, Entry, EntryKind, Member

_NORMAL, _PROBE, _REPLICATE = EntryKind.NORMAL, ProgressState.PROBE, ProgressState.REPLICATE


class Leader:
    """The leadership of one term.

    It starts with a no-op entry, which also commits the entries of earlier terms (section 5.4.2).
    """

    def __init__(self, state: State) -> None:
        self._state = state
        self._progress: dict[int, Progress] = {}
        self._followers: list[tuple[int, Progress]] = []
        self._heartbeat_elapsed = 0
        self._removed: list[int] = []  # removed members, to be notified when the change is committed
        self._transfer_elapsed = 0
        self._announced = 0 if state.config.hold_commit else state.log.commit  # may be sent without entries

        self._flushed = (0, 0)  # (last index, _announced) at which there was nothing more to send
        self._shared_append: tuple[int, Append, int] | None = None  # for followers at the same index
        self.transferee = 0
        self.reads = LeaderReads(state)
        self._follow_configuration()
        self._first_index = state.log.last_index + 1  # first entry of this term
        state.append([Entry(self._first_index, state.term, EntryKind.NORMAL, b"")])

    @property
    def has_committed(self) -> bool:
        """Whether an entry of this term is committed. Until then the commit index may be out of date."""
        return self._state.log.commit >= self._first_index

    def propose(self, payloads: Sequence[bytes]) -> int:
        """Append entries to the log and return the index of the first one.

        Raises ProposalsPaused, TooManyUncommitted.
        """
        log = self._state.log
        if self.transferee:
            raise ProposalsPaused(self.transferee)
        if log.last_index > log.commit:
            uncommitted, limit = log.bytes_after(log.commit), self._state.config.max_uncommitted_bytes
            if uncommitted + sum(map(len, payloads)) + ENTRY_OVERHEAD * len(payloads) > limit:
                raise TooManyUncommitted(uncommitted, limit)
        first = log.last_index + 1
        term = self._state.term
        log.append([Entry(index, term, _NORMAL, data) for index, data in enumerate(payloads, first)])
        return first

    # Sending

    def has_work(self) -> bool:
        """Report whether ``flush`` would send anything."""
        last, announced = self._state.log.last_index, self._announced
        if self._flushed != (last, announced):
            for _, progress in self._followers:
                if progress.may_send(last, announced):
                    return True
            self._flushed = (last, announced)
        return bool(self.reads.waiting) and self.has_committed

    def _mark_unflushed(self) -> None:
        """Have ``flush`` check all followers again, after the flow control of one changed."""
        self._flushed = (0, 0)

    def announce_commit(self) -> None:
        """Allow the next ``flush`` to send the present commit index without entries."""
        self._announced = self._state.log.commit

    def holds_commit(self) -> bool:
        """Report whether ``announce_commit`` would send a new commit index to a follower."""
        commit = self._state.log.commit
        if self._announced < commit:
            for _, progress in self._followers:
                if progress.sent_commit < commit:
                    return True
        return False

    def flush(self) -> None:
        """Send missing entries to the followers, within flow control, and start a heartbeat round for waiting reads."""
        last, announced = self._state.log.last_index, self._announced
        if self._flushed != (last, announced):
            self._shared_append = None
            for follower, progress in self._followers:
                while progress.may_send(last, announced):
                    self._send_append(follower, progress)
            self._flushed = (last, announced)
        if self.reads.waiting and self.has_committed:
            self.reads.begin_round()
            self._broadcast_heartbeat()
            self._confirm_reads()

    def _send_append(self, follower: int, progress: Progress) -> None:
        state = self._state
        log = state.log
        replicates = progress.state is _REPLICATE
        if replicates and self._shared_append is not None and self._shared_append[0] == progress.next:
            _, append, size = self._shared_append
            progress.sent(len(append.entries), size)
            progress.sent_commit = append.commit
            state.send(follower, append)
            return
        previous = progress.next - 1
        term = log.term_at(previous)
        if term is None:
            self._send_snapshot(follower, progress)
            return
        entries: tuple[Entry, ...] = ()
        size = 0
        if progress.next <= log.last_index:
            entries, size = log.batch(progress.next, state.config.max_append_bytes if replicates else 1)
        progress.sent(len(entries), size)
        needs_response = not replicates and not entries
        progress.sent_commit = min(progress.match, log.commit) if needs_response else log.commit
        append = Append(state.term, previous, term, progress.sent_commit, entries)
        if replicates:
            self._shared_append = previous + 1, append, size
        state.send(follower, append)

    def _send_snapshot(self, follower: int, progress: Progress) -> None:
        progress.become_snapshot()
        self._state.outbox.snapshots_to_send.append(SnapshotSend(follower, self._state.log.offset))

    def _broadcast_heartbeat(self) -> None:
        state = self._state
        self._heartbeat_elapsed = 0
        self._progress[state.id].acked_round = self.reads.round
        for follower, progress in self._followers:
            commit = min(progress.match, state.log.commit)
            state.send(follower, Heartbeat(state.term, commit, self.reads.round))

    # Responses

    def mark_active(self, sender: int) -> None:
        """Record a message of this term from ``sender``."""
        progress = self._progress.get(sender)
        if progress:
            progress.silent_ticks = 0

    def append_reply(self, sender: int, reply: AppendReply) -> bool:
        """Update the progress of a follower. Return True if the commit index advanced."""
        log = self._state.log
        progress = self._progress.get(sender)
        index = reply.index
        if progress is None or index > log.last_index:
            return False
        if reply.rejected:
            progress.rejected(index, log.find_conflict_by_term(min(reply.hint_index, index), reply.hint_term) + 1)
            self._mark_unflushed()
            return False
        changed = progress.accepted(index, log.offset)
        if progress.may_send(log.last_index, self._announced):
            self._mark_unflushed()
        if not changed:
            return False
        if sender == self.transferee:
            self._send_timeout_now()
        return index > log.commit and self._count_commit()

    def heartbeat_reply(self, sender: int, reply: HeartbeatReply) -> None:
        """Confirm reads, and check for lost appends."""
        state = self._state
        progress = self._progress.get(sender)
        if progress is None:
            return
        progress.acked_round = max(progress.acked_round, min(reply.round, self.reads.round))
        progress.paused = False
        self._mark_unflushed()
        if len(progress.inflight):
            # An append or its response may be lost. Send an empty append after the last entry sent, regardless of flow
            # control. The follower either confirms everything or rejects it, which starts a probe. The commit index
            # must not be new to the follower, or it wouldn't respond.
            term = state.log.term_at(progress.next - 1)
            if term is None:
                progress.become_probe()
            else:
                commit = min(progress.match, state.log.commit)
                state.send(sender, Append(state.term, progress.next - 1, term, commit, ()))
        if sender == self.transferee:
            self._send_timeout_now()
        self._confirm_reads()

    def persisted(self) -> bool:
        """Count this node's newly durable entries. Return True if the commit index advanced."""
        self._progress[self._state.id].match = self._state.durability.stable
        return self._count_commit()

    def report_snapshot(self, follower: int, index: int, ok: bool) -> None:
        progress = self._progress.get(follower)
        if progress and progress.state is ProgressState.SNAPSHOT:
            progress.snapshot_done(index if ok else 0)
            self._mark_unflushed()

    def report_unreachable(self, follower: int) -> None:
        progress = self._progress.get(follower)
        if progress and progress.state is ProgressState.REPLICATE:
            progress.become_probe()
            progress.paused = True
            self._mark_unflushed()

    # Time

    def tick(self) -> bool:
        """Advance the time by one tick.

        Return False if no quorum was active within an election timeout (dissertation, section 6.2).
        """
        state = self._state
        config = state.config
        for _, progress in self._followers:
            progress.silent_ticks += 1
            lag = state.log.last_index - progress.match
            caught_up = lag <= config.promotion_lag and progress.silent_ticks < config.election_ticks
            progress.caught_up_ticks = progress.caught_up_ticks + 1 if caught_up else 0
        if self.transferee:
            self._transfer_elapsed += 1
            if self._transfer_elapsed >= config.election_ticks:
                self.transferee = 0
        self._heartbeat_elapsed += 1
        if self._heartbeat_elapsed >= config.heartbeat_ticks:
            self._broadcast_heartbeat()
            if self.transferee:
                self._send_timeout_now()
        return self._has_quorum()

    def _has_quorum(self) -> bool:
        active = {voter: self._recently_active(voter) for voter in self._state.active.voters}
        return self._state.active.quorum.vote_result(active) is VoteResult.WON

    def _recently_active(self, member: int) -> bool:
        return self._progress[member].silent_ticks < self._state.config.election_ticks

    # Commitment

    def _count_commit(self) -> bool:
        """Commit the entries that are durable on a quorum.

        Entries of earlier terms are committed only together with an entry of this term (section 5.4.2).
        """
        progress = self._progress
        index = self._state.active.quorum.agreed(lambda voter: progress[voter].match)
        if index < self._first_index or not self._state.log.commit_to(index):
            return False
        if not self._state.config.hold_commit:
            self._announced = index
        return True

    def commit_advanced(self) -> bool:
        """Continue a membership change after the commit index advanced.

        Return True if the change removed this node from the voters. It must then stop leading.
        """
        state = self._state
        active = state.active
        if state.log.commit < active.index:
            return False
        if active.configuration.outgoing:
            self._append_configuration(membership.leave_joint(active.configuration))
            return False
        for member in self._removed:
            state.send(member, state.removed_message())
        self._removed = []
        return state.id not in active.voters

    def _confirm_reads(self) -> None:
        progress = self._progress
        self.reads.confirm(self._state.active.quorum.agreed(lambda voter: progress[voter].acked_round))

    # Membership

    def propose_membership(
        self, voters: Sequence[Member], learners: Sequence[Member], expected_index: int, context: bytes
    ) -> int:
        """Append the first configuration of a membership change and return its index. Raises MembershipRejected."""
        active = self._state.active
        if self.transferee:
            raise MembershipRejected(MembershipReason.TRANSFER_IN_PROGRESS, "a leader transfer is in progress")
        if not self.has_committed:
            raise MembershipRejected(MembershipReason.LEADER_NOT_READY, "no entry of this term is committed yet")
        if self._state.log.commit < active.index:  # includes the joint state, which is left as soon as it is committed
            raise MembershipRejected(
                MembershipReason.CHANGE_IN_PROGRESS, f"the change at {active.index} isn't committed"
            )
        if expected_index != active.index:
            sentence = f"the active configuration has index {active.index}, not {expected_index}"
            raise MembershipRejected(MembershipReason.STALE_CONFIGURATION, sentence)
        configuration = membership.plan(active.configuration, voters, learners, self._caught_up)
        if context:
            self._state.log.append([Entry(self._state.log.last_index + 1, self._state.term, _NORMAL, context)])
        return self._append_configuration(configuration)

    def _caught_up(self, member: int) -> bool:
        return self._progress[member].caught_up_ticks >= self._state.config.election_ticks

    def _append_configuration(self, configuration: Configuration) -> int:
        state = self._state
        index = state.log.last_index + 1
        state.append([Entry(index, state.term, EntryKind.CONFIGURATION, membership.encode(configuration))])
        self._follow_configuration()
        return index

    def _follow_configuration(self) -> None:
        """Track the progress of this node and of all members of the active configuration."""
        state = self._state
        config = state.config
        members = state.active.members
        self._removed = [member for member in self._progress if member not in members and member != state.id]
        before = self._progress
        self._progress = {}
        for member in dict.fromkeys((state.id, *members)):
            fresh = Progress(state.log.last_index + 1, Inflight(config.max_inflight_appends, config.max_inflight_bytes))
            self._progress[member] = before.get(member, fresh)
        self._followers = [(member, known) for member, known in self._progress.items() if member != state.id]
        self._mark_unflushed()

    # Leader transfer (dissertation, section 3.10)

    def transfer(self, target: int) -> None:
        """Pause proposals and send TimeoutNow to ``target`` once its log is complete. Raises TransferRejected."""
        state = self._state
        if target == state.id:
            raise TransferRejected(TransferReason.ALREADY_LEADER, "this node is already the leader")
        if target not in state.active.quorum.incoming:
            raise TransferRejected(TransferReason.NOT_A_VOTER, f"{target} isn't a voter")
        if self.transferee and self.transferee != target:
            sentence = f"a leader transfer to {self.transferee} is in progress"
            raise TransferRejected(TransferReason.TRANSFER_IN_PROGRESS, sentence)
        if not self._recently_active(target):
            raise TransferRejected(TransferReason.UNREACHABLE, f"{target} hasn't responded within an election timeout")
        if not self.transferee:
            self.transferee = target
            self._transfer_elapsed = 0
            self._send_timeout_now()

    def _send_timeout_now(self) -> None:
        if self._progress[self.transferee].match == self._state.log.last_index:
            self._state.send(self.transferee, TimeoutNow(self._state.term))

    def resign(self) -> None:
        """Send the final commit index, and TimeoutNow to the voter with the longest log.

        Called when a membership change removed this node.
        """
        self.flush()
        voters = self._state.active.quorum.incoming
        successor = max(voters, key=lambda voter: self._progress[voter].match)
        self._state.send(successor, TimeoutNow(self._state.term))

    # Status

    def status(self) -> tuple[ProgressStatus, ...]:
        return tuple(
            ProgressStatus(
                member,
                progress.match,
                progress.next,
                progress.state,
                self._recently_active(member),
                self._caught_up(member),
                len(progress.inflight),
                progress.inflight.bytes,
            )
            for member, progress in self._followers
        )
