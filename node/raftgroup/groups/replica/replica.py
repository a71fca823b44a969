"""One member of a group. It connects Raft, the log, the other members and the replicated state.

Everything runs on the event loop, in turns. A turn processes what Raft has ready: it writes entries and hard state to
the log, sends messages, and applies committed entries. It runs at once after a message from a member or a finished
write, because the latency of requests depends on these. It runs in the next iteration of the loop after a request, so
that requests that arrive together share an entry.

This class fulfils the duties that ``raft.node`` lists. It reports a write to Raft when the log calls back. It sends
messages without waiting for the disk, because Raft holds back those that depend on a write.

Results are delivered by callbacks, since each further iteration of the loop costs latency. ``GroupMember`` offers
coroutines.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from enum import StrEnum
from math import inf
from typing import Final

from raftgroup.groups.admission.group_commit import GroupCommit
from raftgroup.groups.admission.log_queue import Done
from raftgroup.groups.admission.proposals import Executed, Proposals
from raftgroup.groups.frames import (
    Frame,
    FrameKind,
    Propose,
    Proposed,
    RaftFrame,
    SnapshotChunk,
    SnapshotProgress,
    Transport,
    by_receiver,
)
from raftgroup.groups.leader.commit_notifier import CommitNotifier
from raftgroup.groups.leader.leadership import Leadership
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.entry_spans import EntrySpans
from raftgroup.groups.replica.failure_detector import FailureDetector
from raftgroup.groups.replica.log_verification import KnownLogs
from raftgroup.groups.replica.reads import ReadDone, Reads
from raftgroup.groups.replica.snapshots import Snapshots
from raftgroup.groups.replica.ticker import Ticker
from raftgroup.groups.state.apply_lag import ApplyLag
from raftgroup.groups.state.apply_queue import ApplyQueue
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.groups.statistics import Histogram, Statistics
from raftgroup.network.channel import Channel
from raftgroup.raft import Entry, EntryKind, Member, Outgoing, RawNode, Ready
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import CLIENT_TYPES, EntryType, Proposal, Request, UnknownFormat
from raftgroup.sessions.errors import MalformedPeer, Unavailable
from raftgroup.sessions.state import Result
from raftgroup.storage import Identity, Store
from raftgroup.tracing import Tracer

REPLAY_BYTES = 200  # after a restart, a request takes about as long to apply as this many bytes of a large batch


class Phase(StrEnum):
    VERIFYING = "verifying"  # after a restart: asks the other members how far its log reached
    MEMBER = "member"
    RESTORING = "restoring"  # reads a snapshot into the state
    OUTDATED = "outdated"  # its log lacks entries that it has acknowledged
    QUARANTINED = "quarantined"  # its state differs from that of the majority
    HALTED = "halted"  # no majority has the same state
    STOPPED = "stopped"


# Constants for code that runs for each frame or entry, because enum lookups are slow.
_MEMBER: Final = Phase.MEMBER
_RAFT, _CONFIGURATION = FrameKind.RAFT, EntryKind.CONFIGURATION
_INACTIVE = (Phase.STOPPED, Phase.OUTDATED, Phase.QUARANTINED, Phase.HALTED)
_IGNORES_FRAMES = (Phase.VERIFYING, *_INACTIVE)


class Replica:
    def __init__(
        self,
        runtime: Runtime,
        store: Store,
        channel: Channel,
        state: ReplicatedState,
        options: ReplicaOptions,
        identity: Identity,
        node: RawNode,
        on_failure: Callable[[BaseException], None],
        logged_marks: dict[int, int],
        tracer: Tracer | None = None,
    ) -> None:
        self.runtime = runtime
        self.options = options
        self.identity = identity
        self.node = node
        self._soft_state = node.soft_state
        self.state = state
        self.phase = Phase.MEMBER
        self.continues_archive = False  # see ``GroupMember.confirm_archive``
        self.statistics = Statistics(runtime.monotonic())
        self.on_applied: list[Callable[[Applied], None]] = []
        self.on_skipped: Callable[[Entry], None] = lambda _entry: None  # after an entry of Raft itself
        self.on_change: list[Callable[[], None]] = []  # the phase or the leader changed
        self.on_turn: Callable[[Replica], None] = lambda replica: None  # a turn ended
        self._store = store
        self.transport = Transport(channel, identity)
        self._on_failure = on_failure
        self._reads = Reads(self.node.read_index)
        self.leadership = Leadership(runtime, options, node, store, lambda: self.state)
        self._group_commit = GroupCommit(runtime, self.wake)
        self.proposals = Proposals(runtime, options, node.id, self.leadership, self.transport, self._group_commit)
        self.known_logs = KnownLogs(node, lambda: self.state, options.mark_every, self.submit, logged_marks)
        self._apply_lag = ApplyLag(options.election_ticks)
        self._failure_detector = FailureDetector(node, channel, self.transport.name_of)
        self._commit_notifier = CommitNotifier(runtime, node, options.commit_hold, self.wake)
        self.snapshots = Snapshots(runtime, store, self)
        self.spans = EntrySpans(tracer, runtime.monotonic, node.last_index) if tracer is not None else None
        self._committed = ApplyQueue(runtime, options.apply_slice, self._apply)
        self._turn_scheduled = False
        self._reacted = 0.0  # seconds of the turns that ran at once, since the last scheduled one
        self._leader = 0  # the leader at the end of the last turn
        self._caught_up = False  # whether it was online since the start, or since a snapshot replaced its state
        self._log_end = node.last_term, node.last_index  # at the start
        self._accepts_changes = options.accept_changes  # until it is online
        self.is_readable = self._has_earlier_state()  # whether weak reads may see the state
        self._ticker = Ticker(runtime, options.tick, self._tick)

    # --- starting and stopping ----------------------------------------------------------------------------------------

    def start(self, *, verifying: bool = False) -> None:
        """Start the ticks. If ``verifying``, ignore all messages until ``take_part`` is called."""
        self.phase = Phase.VERIFYING if verifying else Phase.MEMBER
        self._update_names()
        self._ticker.start()
        self.wake()

    def take_part(self) -> None:
        """Start to vote and to follow, because the log was verified."""
        self.phase = Phase.MEMBER
        self._changed()
        self.wake()

    def stop(self) -> None:
        """Stop for good. Waiting requests raise an error. The log stays as it is."""
        if self.phase is Phase.STOPPED:
            return
        self._stop_turns()
        self.snapshots.stop()

    async def stop_with_snapshot(self) -> Exception | None:
        """Stop, and write a snapshot, so that the next start applies no command again. Return why that failed.

        A state that is incomplete or wrong is not written.
        """
        await self.between_entries()
        if self.phase is not _MEMBER or not self.is_readable:
            self.stop()
            return None
        self._stop_turns()
        try:
            return await self.snapshots.take_last()
        finally:
            self.snapshots.stop()

    def _stop_turns(self) -> None:
        self.phase = Phase.STOPPED
        self._ticker.stop()
        self._committed.clear()
        self._commit_notifier.stop()
        self._group_commit.end()
        self.proposals.stop()
        self._reads.stop("stopped")

    def withdraw(self, phase: Phase) -> None:
        """Stop answering, voting and writing snapshots, because the log or the state is wrong."""
        self.phase = phase
        if self.leads:
            self.node.step_down()
        self._committed.clear()
        self.proposals.stop()
        self._reads.stop(phase.value)
        self.snapshots.stop()
        self._changed()

    def fail(self, error: BaseException) -> None:
        """Stop after an unexpected error, before anything else is answered. The process then ends."""
        self.stop()
        self._on_failure(error)

    def transfer_leadership(self) -> bool:
        """Start a leader transfer to one of the voters with the longest log. Return False if no voter is reachable."""
        started = self.leadership.transfer()
        self.wake()
        return started

    @property
    def leader(self) -> int:
        """The member id of the known leader, or 0."""
        return self.node.leader

    @property
    def leads(self) -> bool:
        return self.node.leads

    @property
    def is_online(self) -> bool:
        """Whether this member follows a leader and has caught up with the log."""
        return self.is_readable and self._keeps_up()

    def _has_earlier_state(self) -> bool:
        """Return whether the state contains every entry that this member may have applied before it started.

        The commit index is not stored, so that is its whole log. The end of the log may never be committed, but then an
        entry of a later term is. A member with an empty log may replace one that lost its disk, so it must catch up.
        """
        (last_term, last_index), state = self._log_end, self.state
        if not last_index:
            return self._keeps_up()
        return state.has_begun and (state.index >= last_index or (self.node.term_at(state.index) or 0) > last_term)

    def _keeps_up(self) -> bool:
        keeps_up = self._apply_lag.keeps_up(self.state.index, self.node.known_commit)
        return self._follows and self.state.has_begun and keeps_up and not self.state.has_foreign_sessions

    @property
    def _follows(self) -> bool:
        return (
            self.phase is _MEMBER
            and self.leader != 0
            and self.node.log_matches_leader
            and not self.snapshots.is_awaited
        )

    @property
    def loop_lag(self) -> Histogram:
        """The delay of the event loop at each tick."""
        return self._ticker.lag

    # --- requests -----------------------------------------------------------------------------------------------------

    def submit(
        self,
        principal: str,
        role: int,
        request: Request,
        done: Done,
        metadata: dict[str, str] | None = None,
        urgent: bool = False,
    ) -> None:
        """Append a request to the log of the group. Call ``done`` with the result when it is applied here, or an error.

        ``metadata`` is the client's trace context. Under overload, ``urgent`` requests are rejected last. Raises
        ValueError if the request is too large.
        """
        self.statistics.proposals += 1
        if self.spans is None:
            metadata = None
        else:
            metadata, done = self.spans.accepted(request, metadata, done)
        problem = self._unavailable_reason()
        if problem is not None:
            self.proposals.fail(done, Unavailable(problem))
            return
        self.proposals.add(principal, role, request, done, metadata, urgent)
        if not self._turn_scheduled and not self._group_commit.is_gathering:
            self.wake()

    async def between_entries(self) -> None:
        """Wait until no entry is partly applied. The state can then be read until the caller's next ``await``.

        If the member is no longer in the phase MEMBER, it may have abandoned an entry; see ``state.is_within_entry``.
        """
        await self._committed.entry_ended()

    def read(self, done: ReadDone, timeout: float = 0.0) -> None:
        """Call ``done(None)`` when this state contains everything that any member answered before this call."""
        if self.phase is not Phase.MEMBER:
            done(Unavailable(self.phase.value))
            return
        self.statistics.reads += 1
        self._reads.add(self.runtime.monotonic() + (timeout or self.options.proposal_timeout), done)
        self.wake()

    def _unavailable_reason(self) -> str | None:
        if self.phase is not _MEMBER:
            return self.phase.value
        leader = self._soft_state.leader
        if not leader:
            return "no_leader"
        leads = leader == self.node.id
        if leads and self.leadership.unavailable_reason is not None:
            return self.leadership.unavailable_reason
        self._caught_up = self._caught_up or self.is_online
        if not self._caught_up or not (leads or self._follows):
            return "not_online"  # the answer comes from this member's state, so it would be late or missing
        return None

    # --- frames -------------------------------------------------------------------------------------------------------

    def on_frame(self, peer: str, frame: Frame) -> None:
        """Process a frame of this incarnation for this member. Raises MalformedPeer for malformed fields."""
        if self.phase in _IGNORES_FRAMES:
            return
        self.transport.add_name(frame.sender, peer)
        try:
            self._receive(frame)
        except (ValueError, TypeError, UnknownFormat) as error:
            raise MalformedPeer(f"{type(frame).__name__} of {peer}: {error}") from error
        if type(frame) is RaftFrame:
            self._react()
        else:
            self.wake()

    def _receive(self, frame: Frame) -> None:
        if isinstance(frame, RaftFrame):
            self.leadership.add_report(
                frame.sender, frame.clock_ms, frame.version, frame.check, frame.memory, frame.declaration
            )
            for message in frame.messages:
                self.node.step(frame.sender, message)
        elif isinstance(frame, Propose):
            self.proposals.forwarded(frame.sender, frame.proposals)
        elif isinstance(frame, Proposed):
            self.proposals.proposed(frame.answers)
        elif isinstance(frame, SnapshotChunk):
            self.snapshots.on_chunk(frame.sender, frame.snapshot, frame.offset, frame.data)
        elif isinstance(frame, SnapshotProgress):
            self.snapshots.on_progress(frame.sender, frame.index, frame.received, frame.problem)

    def peer_lost(self, peer: str) -> None:
        """The connection to a node broke."""
        self.peer_changed(peer)
        if self.leader and self.transport.name_of(self.leader) == peer:
            self.proposals.leader_lost(self.leader)

    def peer_changed(self, peer: str) -> None:
        """A connection to a node broke or was created. Messages may be lost, and the node may have been restarted."""
        for member in self.transport.ids_of(peer):
            self.node.report_unreachable(member)

    def notify_if_removed(self, peer: str, member: Member) -> None:
        """As the leader, tell ``member`` that a committed change has removed it."""
        node, configuration = self.node, self.node.configuration
        members = (*configuration.voters, *configuration.outgoing, *configuration.learners)
        committed = not configuration.outgoing and node.commit >= node.configuration_index
        if self.leads and committed and member.id not in [known.id for known in members]:
            self.transport.add_name(member.id, peer)
            self._send_messages((Outgoing(member.id, node.removed_message()),))

    # --- the turn -----------------------------------------------------------------------------------------------------

    def wake(self) -> None:
        """Schedule a turn in the next iteration of the loop, unless one is already scheduled."""
        if not self._turn_scheduled:
            self._turn_scheduled = True
            self.runtime.call_soon(self._scheduled_turn)

    def _react(self) -> None:
        """Run a turn at once after a message of Raft or a finished write, if there is anything to do.

        After a pause, one read can bring hundreds of messages. When these turns together exceed ``apply_slice``, the
        next one is therefore scheduled, so that the event loop continues.
        """
        if self._turn_scheduled or self.phase in _INACTIVE:
            return
        ready = self.node.has_ready()
        if ready or self._committed:
            began = self.runtime.monotonic()
            self._turn(ready)
            self._reacted += self.runtime.monotonic() - began
            if self._reacted > self.options.apply_slice:
                self.wake()
        elif self._soft_state.leader != self._leader:
            self.wake()

    def _scheduled_turn(self) -> None:
        self._turn_scheduled, self._reacted = False, 0.0
        if self.phase not in _INACTIVE:
            self._pass_requests_to_raft()
            self._turn(self.node.has_ready())

    def _pass_requests_to_raft(self) -> None:
        try:
            self.proposals.turn(self._soft_state.leader, self._soft_state.term)
            if self._reads.gathered() and self.state.has_begun:
                self._reads.start_round()
        except Exception as error:
            self.fail(error)
            raise

    def _turn(self, has_ready: bool) -> None:
        try:
            if has_ready:
                work = self.node.ready()
                self._handle(work)
                if work.committed and self._commit_notifier.announce_large(work.committed):
                    self._handle(self.node.ready())
            self._apply_some()
            if not self.is_readable and self.phase is _MEMBER:
                self.is_readable = self._has_earlier_state()
            if self._apply_lag.is_starting and self.is_online:
                self._apply_lag.caught_up(self.state.index)
            self._commit_notifier.turn()
            self._notice_leader()
            self.on_turn(self)
        except Exception as error:
            self.fail(error)
            raise

    def _handle(self, ready: Ready) -> None:
        if self.spans is not None:
            self.spans.committed(self.node.commit, self.node.term_at)  # before the messages let others apply
        if ready.messages:
            self._send_messages(ready.messages)
        if ready.hard_state is not None or ready.entries:
            self._write(ready)
        if ready.committed:
            self._committed.add(ready.committed)
            if self.leadership.committed() or ready.more:
                self.wake()
        for read in ready.read_states:
            self._reads.confirmed(read.context, read.index, self.state.index)
        for context in ready.reads_failed:
            self._reads.failed(context)
        for wanted in ready.snapshots_to_send:
            self.snapshots.send_to(wanted.to, wanted.min_index)
        if ready.snapshot is not None:
            self.snapshots.install(ready.snapshot)

    def _write(self, ready: Ready) -> None:
        hard_state, entries, node = ready.hard_state, ready.entries, self.node
        began = self.runtime.monotonic()
        if (spans := self.spans) is not None:
            spans.writing(entries, self.leads)

        def durable() -> None:
            seconds = self.runtime.monotonic() - began
            self._committed.write_ended()
            if hard_state is not None:
                node.persisted_hard_state(hard_state)
            if entries:
                node.persisted(entries[-1].index, entries[-1].term)
            if spans is not None:
                spans.durable(entries)
            self._react()
            self.statistics.append_seconds.observe(seconds)

        self._committed.write_began()
        self._store.write(hard_state, entries, durable)

    def _send_messages(self, messages: tuple[Outgoing, ...]) -> None:
        reports = self.runtime.wall_ms(), self.state.machine.version, self.state.newest_check()
        for to, own in by_receiver(messages).items():
            self.transport.send(to, _RAFT, *reports, own, self.options.memory, self.state.declaration_hash, now=True)

    # --- applying entries ---------------------------------------------------------------------------------------------

    def _apply_some(self) -> None:
        """Apply committed entries for a limited time. The next turn applies the rest."""
        awaited = self._leader == self.node.id or len(self.proposals) > 0 or len(self._reads) > 0
        if self.phase is not _MEMBER or not self._committed.turn(awaited):
            return
        if self._committed or self.proposals.has_work():
            self.wake()
        self.node.applied(self.state.index)
        self._reads.applied(self.state.index)
        if self.is_readable or not self._log_end[1]:  # a later check in the log may show that the code has changed
            self.snapshots.take_if_due()

    def _apply(self, entry: Entry) -> Iterator[None]:
        """Apply an entry. Yield between two requests if the time of the turn is over."""
        index, term, kind, payload = entry
        self.proposals.committed(index, term)
        if kind == _CONFIGURATION or not payload:
            self._commit_notifier.applied(0)
            self.state.skip(index)
            self._update_names()
            self.on_skipped(entry)
            return
        began = self.runtime.monotonic()
        applied = self.state.begin(index, payload)
        results = self.state.execute()
        if self.spans is not None and applied.metadata is not None:
            results = self.spans.applying(entry, applied.metadata, results, began)
        yield from self._execute(applied.proposals, results)
        self.state.end()
        requests = 0
        for proposal in applied.proposals:
            requests += len(proposal.requests)
            self._commit_notifier.applied(proposal.origin)
        self._group_commit.applied(requests, leads=self._leader == self.node.id)
        for listener in self.on_applied:
            listener(applied)
        self.snapshots.log_grew(len(payload) + (requests - 1) * REPLAY_BYTES)
        if applied.type not in CLIENT_TYPES or applied.proposals[0].origin == 0:
            self._after_housekeeping(applied)
        self.statistics.apply_seconds.observe(self.runtime.monotonic() - began)

    def _execute(self, proposals: Sequence[Proposal], results: Iterator[Result]) -> Iterator[None]:
        """Execute the requests of an entry, and answer those of this member's clients.

        Executing all and then answering all is faster than alternating, because the code stays in the processor's
        caches. The answers can prolong a turn; ``ReplicaOptions.most_ahead`` limits their expected duration.
        """
        monotonic, committed = self.runtime.monotonic, self._committed
        executed: list[Executed] = []
        began = now = monotonic()
        until = inf  # a turn executes at least one request
        for proposal in proposals:
            unanswered: list[Result] = []
            for _ in proposal.requests:
                if now >= until:
                    self.proposals.applied(executed)
                    self.proposals.answer(proposal, unanswered)
                    yield
                    executed, unanswered = [], []
                    began += monotonic() - now  # the pause isn't charged to the principal
                unanswered.append(next(results))
                now, until = monotonic(), committed.until
            executed.append((proposal, unanswered, now - began))
            began = now
        self.proposals.applied(executed)

    def _after_housekeeping(self, applied: Applied) -> None:
        self.leadership.applied(applied)
        if self.node.has_ready() or len(self._reads):  # reads may have waited for the group to start
            self.wake()
        self.statistics.checks += applied.type == EntryType.CONSISTENCY_CHECK
        if applied.type == EntryType.CHECK_RESULT and self.state.check_result is not None and not self._accepts_changes:
            index, hash = self.state.check_result
            own = self.state.checks.get(index)
            self.statistics.checks_equal += own is not None and own == hash
            self.statistics.checks_differing += own is not None and own != hash
            if hash is None:
                self.withdraw(Phase.HALTED)
            elif own is not None and own != hash:
                self.withdraw(Phase.QUARANTINED)

    def begin_restoring(self) -> None:
        """Stop applying entries, because a snapshot of the leader replaces the state."""
        self.phase = Phase.RESTORING
        self._caught_up = False
        self._committed.clear()
        self._reads.stop("restoring")
        self._changed()

    def restored(self, state: ReplicatedState) -> None:
        """Continue with the state of the snapshot."""
        self.state = state
        self.leadership.restored()
        self.proposals.skipped_to(state.index)
        self.phase = Phase.MEMBER
        self._update_names()
        self._changed()

    # --- ticks and changes --------------------------------------------------------------------------------------------

    def _tick(self) -> None:
        now = self.runtime.monotonic()
        self.statistics.ticked_at = now
        self._committed.tick()
        if self.phase in _IGNORES_FRAMES:
            return
        try:
            self._failure_detector.tick()
            self._apply_lag.tick(self.node.known_commit, self._follows)
            self.node.tick()
            self._reads.tick(now)
            self.proposals.tick(now)
            self.snapshots.tick()
            self.leadership.tick(now)
            if self.is_online:
                if self._accepts_changes:
                    self._keep_accepted_state()
                self.known_logs.tick(now)
        except Exception as error:
            self.fail(error)
            raise
        self.wake()

    def _keep_accepted_state(self) -> None:
        """Replace the log by a snapshot, because its old checks would stop every member that applies it later."""
        self._accepts_changes = False
        if self.state.is_upgraded:  # otherwise the coming upgrade does that
            self.state.upgrade_index = self.state.index
            self.snapshots.take_if_due()

    def _notice_leader(self) -> None:
        leader = self._soft_state.leader
        if leader == self._leader:
            return
        self.statistics.leader_changes += 1
        self.statistics.elections_won += leader == self.node.id
        self.proposals.leader_changed(leader)
        if self._leader == self.node.id:
            self.snapshots.stop_sending()
        self._leader = leader
        self._changed()

    def _changed(self) -> None:
        for listener in self.on_change:
            listener()

    def _update_names(self) -> None:
        configuration = self.node.configuration
        self.transport.add_members((*configuration.voters, *configuration.outgoing, *configuration.learners))
