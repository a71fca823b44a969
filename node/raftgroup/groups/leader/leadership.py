"""What a member does while it is the leader.

``Leadership`` writes the time into each entry and appends it to the log. It also appends entries of the group itself,
which ``Housekeeping`` selects. Both depend on what the members report with their Raft messages (``MemberReports``).
``LeaderClocks`` reads the time for the entries.

If the disk of the leader is full or stalled, it transfers the leadership to another voter.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

from raftgroup.groups.leader.housekeeping import Housekeeping
from raftgroup.groups.leader.leader_clocks import LeaderClocks
from raftgroup.groups.leader.member_reports import MemberReports
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.raft import (
    EntryKind,
    Member,
    MembershipRejected,
    NotLeader,
    ProposalsPaused,
    RawNode,
    TooManyUncommitted,
    TransferRejected,
)
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import EntryType, Proposal, Request, encode_entry, encode_proposal
from raftgroup.sessions.errors import Unavailable
from raftgroup.storage import OBSTACLES, Store

Positions = list[tuple[int, int]]  # (term, index) of each entry

REASONS = {
    NotLeader: "no_leader",
    ProposalsPaused: "transferring",
    TooManyUncommitted: "overloaded",
}
DISK_CHECK_SECONDS = 1.0
MAX_TRANSFER_INTERVAL = 60.0  # seconds between leader transfers if the disks of all members have problems


class VersionRaise(NamedTuple):
    """The leader will activate this version of the state machine after ``in_ms`` of elapsed time."""

    version: int
    in_ms: int


class Leadership:
    """Appends entries as the leader. On other members, the methods are safe to call and propose nothing.

    ``state`` returns the present replicated state, which is another object after a snapshot was installed.
    """

    def __init__(
        self,
        runtime: Runtime,
        options: ReplicaOptions,
        node: RawNode,
        store: Store,
        state: Callable[[], ReplicatedState],
    ) -> None:
        self._reports = MemberReports(node.id)
        self.unavailable_reason: str | None = None  # set while the file system can't grow
        self._elapsed_ms = 0  # elapsed time at this leader's last tick
        self._runtime = runtime
        self._options = options
        longest_tick = options.election_ticks * options.tick
        self._clocks = LeaderClocks(runtime.wall_ms, options.clock_lead_ms, longest_tick)
        self._node = node
        self._soft_state = node.soft_state
        self._store = store
        self._state = state
        self._housekeeping = Housekeeping(state(), options.check_every, node.id)
        self._next_disk_check = 0.0
        self._next_transfer = 0.0
        self._transfer_interval = DISK_CHECK_SECONDS

    def propose(self, entries: list[list[bytes]]) -> Positions:
        """Append entries, given as their proposals. Return their positions in the log. Raises Unavailable.

        A new leader accepts requests when its first entry is committed and the initial commands of the state machine
        are in its log. So these precede all requests. The first leader of a group also waits until a majority
        of the voters has reported its clocks. Otherwise the second entry would advance log time from 0 to now, and let
        all sessions and idempotency keys expire.
        """
        if self._leads() and not self._is_ready():
            raise Unavailable("no_leader")
        if self.unavailable_reason is not None:
            raise Unavailable(self.unavailable_reason)
        stamp_ms, elapsed_ms = self._clocks.read(self._runtime.monotonic())
        if not stamp_ms and not self._state().now_ms:
            raise Unavailable("no_leader")
        return self._append(entries, stamp_ms, elapsed_ms)

    def audit_entry(self, principal: str) -> bytes:
        """Return an entry that records the time and the author of a membership change. Configurations have neither."""
        proposal = Proposal([Request(EntryType.TICK)], principal, Role.ADMIN)
        times = self._clocks.read(self._runtime.monotonic()) if self._is_ready() else (0, 0)
        return encode_entry([encode_proposal(proposal)], *times)

    def add_report(
        self, member: int, clock_ms: int, version: int, check: tuple[int, int] | None, memory: int, declaration: int = 0
    ) -> None:
        """Store what a member reported with a Raft message."""
        now = self._runtime.monotonic()
        self._reports.add(member, clock_ms, now, version, self._elapsed_ms, check, memory, declaration)

    def log_time_ahead_ms(self) -> int | None:
        """Return how far log time is ahead of the voters' clocks, or None if this isn't known.

        Log time stands still until the clocks reach it.
        """
        stamp_ms, _ = self._clocks.read(self._runtime.monotonic())
        if not (stamp_ms and self._leads() and self._is_ready()):
            return None
        return max(0, self._state().now_ms - stamp_ms)

    def version_raise(self) -> VersionRaise | None:
        """Return the coming raise of the state machine's version. Only the leader knows it."""
        state, members = self._state(), self._node.members
        if not (self._leads() and self._is_ready()) or state.settings.hold_machine_version:
            return None
        version, since_ms = self._reports.common_version(members, state.machine.version)
        if version <= state.machine_version or not state.has_begun:  # a new group starts with the newest version
            return None
        return VersionRaise(version, max(0, since_ms + self._upgrade_delay_ms() - self._elapsed_ms))

    def _upgrade_delay_ms(self) -> int:
        delay = self._options.upgrade_delay
        return self._state().settings.version_soak_ms if delay is None else round(delay * 1000)

    def committed(self) -> bool:
        """Start to accept requests if the first entry of this term was committed. Return whether that happened."""
        if not self._leads() or self._is_ready() or not self._node.has_committed_in_term:
            return False
        self._propose_housekeeping()
        return True

    def _leads(self) -> bool:
        return self._soft_state.leader == self._node.id

    def _is_ready(self) -> bool:
        return self._soft_state.term == self._housekeeping.term and self._housekeeping.initial_done

    def _append(self, entries: list[list[bytes]], stamp_ms: int, elapsed_ms: int) -> Positions:
        try:
            term, first = self._node.propose([encode_entry(proposals, stamp_ms, elapsed_ms) for proposals in entries])
        except (NotLeader, ProposalsPaused, TooManyUncommitted) as error:
            raise Unavailable(REASONS[type(error)]) from error
        return [(term, first + number) for number in range(len(entries))]

    def tick(self, now: float) -> None:
        """Check the disk once a second, and propose the housekeeping entries that are due."""
        if now >= self._next_disk_check:
            self._next_disk_check = now + DISK_CHECK_SECONDS
            disk = self._store.health
            self.unavailable_reason = f"disk_{disk}" if disk in OBSTACLES else None
            if disk == "ok":
                self._transfer_interval, self._next_transfer = DISK_CHECK_SECONDS, 0.0
            elif self._node.leads and now >= self._next_transfer and self.transfer():
                self._next_transfer = now + self._transfer_interval
                self._transfer_interval = min(2 * self._transfer_interval, MAX_TRANSFER_INTERVAL)
        if self._node.has_committed_in_term:
            self._propose_housekeeping()

    def transfer(self) -> bool:
        """Start a leader transfer to one of the voters with the longest log. Return False if no voter is reachable."""
        voters = [voter.id for voter in self._node.configuration.voters if voter.id != self._node.id]
        able = [peer for peer in self._node.progress() if peer.id in voters and peer.recent_active]
        if not able:
            return False
        longest = max(peer.match for peer in able)
        best = self._runtime.random.choice([peer for peer in able if peer.match == longest])
        try:
            self._node.transfer_leadership(best.id)
        except (NotLeader, TransferRejected):
            return False
        return True

    def replace_lost_member(self, new: Member) -> None:
        """Let the unassigned node ``new`` replace the member of the same name, which has a lost or outdated disk.

        Does nothing while the old member answers or another change is in progress. The next announcement of ``new``
        triggers another attempt.
        """
        node = self._node
        active = [peer.id for peer in node.progress() if peer.recent_active]
        voters, learners = (
            [new if known.name == new.name and known.id not in active else known for known in members]
            for members in (node.configuration.voters, node.configuration.learners)
        )
        if new in (*voters, *learners):
            with suppress(NotLeader, MembershipRejected):
                node.propose_membership(voters, learners, node.configuration_index)

    def change_members(
        self, voters: Sequence[str], learners: Sequence[str], unassigned: Iterable[Member], expected_index: int
    ) -> str:
        """Take the next step towards the members with these names. Return why that is impossible now, or "".

        A new voter first becomes a learner. ``expected_index`` is the ``configuration_index`` that the caller has seen,
        so a request that was delayed can't undo a later change.
        """
        node, present = self._node, self._node.configuration
        members = (*present.learners, *present.outgoing, *present.voters)
        known = {member.name: member for member in (*unassigned, *members)}
        if unknown := sorted({*voters, *learners} - known.keys()):
            return f"no node without a group is connected as {', '.join(unknown)}"
        voting, following = [known[name] for name in voters], [known[name] for name in learners]
        active = {node.id, *(peer.id for peer in node.progress() if peer.recent_active)}
        silent = sorted(member.name for member in voting if member.id not in active)
        if new := [member for member in voting if member not in members]:
            voting, following = [*present.voters], [*present.learners, *new]
        elif node.leads and 2 * len(silent) >= len(voting):
            return f"the new voters would have no majority without {', '.join(silent)}, which the leader can't reach"
        try:
            node.propose_membership(voting, following, expected_index)
        except NotLeader:
            return "the leader has changed"
        except MembershipRejected as error:
            return error.sentence
        return ""

    def applied(self, applied: Applied) -> None:
        """Process a housekeeping entry that this member has applied."""
        self._housekeeping.applied(applied.type)
        state = self._state()
        if applied.type == EntryType.TICK and self._node.has_committed_in_term and state.is_due(0, 0):
            self._propose_housekeeping()  # the work of an entry is bounded, and the next one need not wait for a tick
        if applied.type == EntryType.CONSISTENCY_CHECK:
            self._reports.add_hash(self._node.id, applied.log_index, state.checks[applied.log_index])
        elif applied.type == EntryType.CHECK_RESULT and state.check_result is not None:
            self._reports.checked(state.check_result.check_index)

    def restored(self) -> None:
        """Continue with a state that was restored from a snapshot."""
        self._housekeeping = Housekeeping(self._state(), self._options.check_every, self._node.id)

    def _is_new_group(self) -> bool:
        """Return whether the group has never executed a request. After a restart, they may still wait in the log."""
        node, state = self._node, self._state()
        if state.has_begun or state.index + 1 < node.first_index:
            return False
        waiting = node.committed_entries(state.index + 1, node.commit)
        return not any(entry.kind == EntryKind.NORMAL and entry.payload for entry in waiting)

    def _propose_housekeeping(self) -> None:
        node, state, now = self._node, self._state(), self._runtime.monotonic()
        if node.term != self._housekeeping.term:
            self._reports.start_term(state.elapsed_ms)
            self._housekeeping.start_term(node.term, is_new_group=self._is_new_group())
            self._clocks.begin(now, state.elapsed_ms)
        median_ms = self._reports.median_clock(self._runtime.wall_ms(), now, node.quorum)
        self._clocks.tick(now, state.elapsed_ms, median_ms)
        stamp_ms, self._elapsed_ms = self._clocks.read(now)
        version = self._reports.supported_version(
            node.members, state.machine.version, self._elapsed_ms, self._upgrade_delay_ms()
        )
        if state.declaration_hash and not self._reports.all_run(node.members, state.declaration_hash, now):
            version = 0
        memory = self._reports.least_memory(node.members, self._options.memory, state.settings.member_memory)
        result = self._reports.check_result(node.quorum)
        if state.self_checking is not None and node.term_at(state.index) != node.term:
            version, result = 0, None  # the rest of the log may show that this code computes another state
        number = 0 if state.lineage else node.id  # the id is random, so that no two groups get the same lineage
        for request in self._housekeeping.due(stamp_ms, self._elapsed_ms, result, version, memory):
            proposal = encode_proposal(Proposal([request], "", Role.ADMIN, number=number))
            try:
                self._append([[proposal]], stamp_ms, self._elapsed_ms)
            except Unavailable:
                self._housekeeping.retry()
