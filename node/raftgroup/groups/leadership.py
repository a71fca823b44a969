"""What a member does while it is the leader.

``Leadership`` writes the time into each entry and appends it to the log. It also appends entries of the group itself,
which ``Housekeeping`` selects. Both depend on what the members report with their Raft messages (``MemberReports``).
``LeaderClocks`` reads the time for the entries, and ``CommitNotifier`` tells the followers what is committed.

If the disk of the leader is full or stalled, it transfers the leadership to another voter.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

import msgpack

from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.settings import encode_changes
from raftgroup.groups.state import MAX_RECOVERY_NUMBER, Applied, CheckResult, ReplicatedState
from raftgroup.raft import (
    Entry,
    EntryKind,
    JointQuorum,
    Member,
    MembershipRejected,
    NotLeader,
    ProposalsPaused,
    RawNode,
    TooManyUncommitted,
    TransferRejected,
    VoteResult,
)
from raftgroup.roles import Role
from raftgroup.runtime import Runtime, Timer
from raftgroup.sessions.envelope import EntryType, Proposal, Request, encode_entry, encode_proposal
from raftgroup.storage import OBSTACLES, Store

Places = list[tuple[int, int]]  # (term, index) of each entry

REASONS = {
    NotLeader: "no_leader",
    ProposalsPaused: "transferring",
    TooManyUncommitted: "overloaded",
}
DISK_CHECK_SECONDS = 1.0
MAX_TRANSFER_INTERVAL = 60.0  # seconds between leader transfers if the disks of all members have problems
KEPT_CHECKS = 16
LARGE_BYTES = 10_000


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

    def propose(self, entries: list[list[bytes]]) -> Places | str:
        """Append entries, given as their proposals. Return their places in the log, or a reason of ``Unavailable``.

        A new leader accepts requests when its first entry is committed and the initial commands of the state machine
        are in its log. So every order finds its pair defined. The first leader of a group also waits until a majority
        of the voters has reported its clocks. Otherwise the second entry would advance log time from 0 to now, and let
        all sessions and idempotency keys expire.
        """
        if self._leads() and not self._is_ready():
            return "no_leader"
        if self.unavailable_reason is not None:
            return self.unavailable_reason
        stamp_ms, elapsed_ms = self._clocks.read(self._runtime.monotonic())
        if not stamp_ms and not self._state().now_ms:
            return "no_leader"
        return self._append(entries, stamp_ms, elapsed_ms)

    def audit_entry(self, principal: str) -> bytes:
        """Return an entry that records the time and the author of a membership change. Configurations have neither."""
        proposal = Proposal([Request(EntryType.TICK)], principal, Role.ADMIN)
        times = self._clocks.read(self._runtime.monotonic()) if self._is_ready() else (0, 0)
        return encode_entry([encode_proposal(proposal)], *times)

    def add_report(self, member: int, clock_ms: int, version: int, check: tuple[int, int] | None, memory: int) -> None:
        """Store what a member reported with a Raft message."""
        self._reports.add(member, clock_ms, self._runtime.monotonic(), version, self._elapsed_ms, check, memory)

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
        return VersionRaise(version, max(0, since_ms + state.settings.version_soak_ms - self._elapsed_ms))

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

    def _append(self, entries: list[list[bytes]], stamp_ms: int, elapsed_ms: int) -> Places | str:
        try:
            term, first = self._node.propose([encode_entry(proposals, stamp_ms, elapsed_ms) for proposals in entries])
        except (NotLeader, ProposalsPaused, TooManyUncommitted) as error:
            return REASONS[type(error)]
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
            node.members, state.machine.version, self._elapsed_ms, state.settings.version_soak_ms
        )
        memory = self._reports.least_memory(node.members, self._options.memory, state.settings.member_memory)
        result = self._reports.check_result(node.quorum)
        for request in self._housekeeping.due(stamp_ms, self._elapsed_ms, result, version, memory):
            proposal = encode_proposal(Proposal([request], "", Role.ADMIN))
            if isinstance(self._append([[proposal]], stamp_ms, self._elapsed_ms), str):
                self._housekeeping.retry()


class Housekeeping:
    """Selects the entries that the leader proposes for the group itself.

    These are the initial commands of the state machine, ticks, consistency checks and their results, a new version of
    the state machine, and the memory of the smallest member. An entry that was lost is proposed again.
    """

    def __init__(self, state: ReplicatedState, check_every: int, member_id: int = 0) -> None:
        self._recovery_number = member_id % MAX_RECOVERY_NUMBER + 1  # random, so two restores share no session ids
        self._state = state
        self._check_every = check_every
        self.term = 0  # the term for which entries are selected
        self.initial_done = False  # the initial commands were returned, and ``retry`` wasn't called since
        self._proposed: set[int] = set()  # types that were proposed and aren't applied yet
        self._last_check = 0
        self._is_new_group = False

    def start_term(self, term: int, is_new_group: bool = False) -> None:
        """Start again for a new term, after its first entry was committed."""
        if term != self.term:
            self.term = term
            self._is_new_group = is_new_group
            self.initial_done = False
            self._proposed.clear()
            self._last_check = self._state.index

    def applied(self, type: int) -> None:
        """Allow the next entry of a type, because the last one was applied."""
        self._proposed.discard(type)
        if type == EntryType.CONSISTENCY_CHECK:
            self._last_check = self._state.index

    def retry(self) -> None:
        """Make ``due`` return all entries again, because one of them could not be proposed."""
        self.initial_done = False
        self._proposed.clear()

    def due(
        self, stamp_ms: int, elapsed_ms: int, result: CheckResult | None, version: int, memory: int = 0
    ) -> list[Request]:
        """Return the entries to propose now, with these times.

        ``result``, ``version`` and ``memory`` come from ``MemberReports``; None or 0 means unknown.
        """
        state = self._state
        entries: list[Request] = []
        if not self.initial_done:
            self.initial_done = True
            if state.has_foreign_sessions:
                entries.append(Request(EntryType.RESTORED, msgpack.packb(self._recovery_number)))
            if self._is_new_group and state.machine.version > state.machine_version:  # it has no release to return to
                self._add(entries, EntryType.SET_MACHINE_VERSION, msgpack.packb(state.machine.version))
            initial = state.machine.initial_commands()
            entries += [Request(EntryType.PLAIN_COMMANDS, body, 1) for body in initial]
        starts_log_time = stamp_ms > 0 and not state.has_begun
        if starts_log_time or state.is_due(stamp_ms, elapsed_ms):
            self._add(entries, EntryType.TICK)
        if state.index - self._last_check >= self._check_every:
            self._add(entries, EntryType.CONSISTENCY_CHECK)
        if result is not None:
            self._add(entries, EntryType.CHECK_RESULT, msgpack.packb([result.check_index, result.hash]))
        if version > state.machine_version and not state.settings.hold_machine_version:
            self._add(entries, EntryType.SET_MACHINE_VERSION, msgpack.packb(version))
        if memory and memory != state.settings.member_memory:
            self._add(entries, EntryType.CONFIGURE, encode_changes({"member_memory": memory}))
        return entries

    def _add(self, entries: list[Request], type: EntryType, body: bytes = b"") -> None:
        if type not in self._proposed:
            self._proposed.add(type)
            entries.append(Request(type, body))


class MemberReports:
    """What the members report with their Raft messages, and the leader's conclusions.

    Each member reports its clock, the version of the state machine that it supports, its memory, and its state hash at
    the last consistency check. In a joint configuration, a conclusion needs a majority of both halves, as in Raft. A
    new version needs all members, because each of them must be able to apply it.
    """

    def __init__(self, own_id: int) -> None:
        self._own_id = own_id
        self._clocks: dict[int, tuple[int, float]] = {}
        self._versions: dict[int, tuple[int, int]] = {}  # id -> (version, elapsed time since it is supported)
        self._checks: dict[int, dict[int, int]] = {}  # index of the check -> id -> hash
        self._memory: dict[int, int] = {}  # id -> bytes
        self._term_began_ms = 0  # elapsed time
        self._last_result = 0  # index of the newest check with a result

    def add(
        self,
        member: int,
        clock_ms: int,
        at: float,
        version: int,
        elapsed_ms: int,
        check: tuple[int, int] | None,
        memory: int = 0,
    ) -> None:
        """Store a report that arrived at ``at`` (monotonic seconds) and ``elapsed_ms`` (elapsed time of the group)."""
        self._clocks[member] = (clock_ms, at)
        known = self._versions.get(member)
        if known is None or known[0] != version:
            self._versions[member] = (version, elapsed_ms)
        self._memory[member] = memory
        if check is not None:
            self.add_hash(member, *check)

    def add_hash(self, member: int, index: int, hash: int) -> None:
        if index > self._last_result:
            self._checks.setdefault(index, {})[member] = hash
            while len(self._checks) > KEPT_CHECKS:
                del self._checks[min(self._checks)]

    def median_clock(self, own_ms: int, at: float, quorum: JointQuorum) -> int:
        """Return the median of the voters' clocks at ``at``, in milliseconds since 1970.

        Unknown clocks count as 0. So the median isn't ahead if a majority of the voters has correct clocks. If less
        than a majority is known, the result is 0 and log time stands still.
        """

        def clock_of(voter: int) -> int:
            if voter == self._own_id:
                return own_ms
            if voter not in self._clocks:
                return 0
            clock, reported_at = self._clocks[voter]
            return clock + int((at - reported_at) * 1000)

        return max(0, quorum.agreed(clock_of))

    def check_result(self, quorum: JointQuorum) -> CheckResult | None:
        """Return the result of the newest consistency check that has one, or None."""
        for index in sorted(self._checks, reverse=True):
            hashes = self._checks[index]
            results = set()
            for candidate in set(hashes.values()):
                result = quorum.vote_result({member: hash == candidate for member, hash in hashes.items()})
                if result is VoteResult.WON:
                    return CheckResult(index, candidate)
                results.add(result)
            if results == {VoteResult.LOST}:
                return CheckResult(index, None)
        return None

    def checked(self, index: int) -> None:
        """Discard the check at ``index`` and older ones, because a result was applied."""
        self._last_result = max(self._last_result, index)
        for older in [check for check in self._checks if check <= index]:
            del self._checks[older]

    def supported_version(self, members: Iterable[int], own: int, elapsed_ms: int, soak_ms: int) -> int:
        """Return the highest version that all members have supported for ``soak_ms`` of elapsed time, or 0."""
        version, since_ms = self.common_version(members, own)
        return version if elapsed_ms - since_ms >= soak_ms else 0

    def common_version(self, members: Iterable[int], own: int) -> tuple[int, int]:
        """Return the highest version that all members support, or 0, and the elapsed time since which they do.

        The leader counts from the start of its term, so that a group of one member waits too.
        """
        reports = [self._versions.get(member, (0, 0)) for member in members if member != self._own_id]
        versions, times = zip((own, self._term_began_ms), *reports, strict=True)
        return min(versions), max(times)

    def least_memory(self, members: Iterable[int], own: int, agreed: int) -> int:
        """Return the memory limit of the smallest member in bytes. ``agreed`` is used for members without a report."""
        return min(own if member == self._own_id else self._memory.get(member, agreed) for member in members)

    def start_term(self, elapsed_ms: int = 0) -> None:
        """Discard reports of an earlier term, except for clocks, which the election has just updated."""
        self._term_began_ms = elapsed_ms
        self._versions.clear()
        self._memory.clear()
        self._checks.clear()


class LeaderClocks:
    """The two clocks that a leader writes into each entry: log time and elapsed time.

    Log time is the leader's wall clock, limited to ``most_apart_ms`` around the median of the voters' clocks. So a
    minority of wrong clocks doesn't affect it, even if one of them is the leader's.

    Elapsed time is the time for which the group has run with a leader. A new leader continues from the value in the
    replicated state. While the whole group is suspended, elapsed time must stand still, so a tick counts for at most
    ``longest_tick`` seconds, which is an election timeout. If only the leader is suspended for longer, the other
    members elect a new one.

    ``now`` is monotonic time in seconds; all other times are in milliseconds.
    """

    def __init__(self, wall_ms: Callable[[], int], most_apart_ms: int, longest_tick: float) -> None:
        self._wall_ms = wall_ms
        self._most_apart_ms = most_apart_ms
        self._longest_tick_ms = longest_tick * 1000
        self._ticked_at = 0.0
        self._elapsed_ms = 0.0  # at the last tick
        self._median_ms = 0  # of the voters' clocks, at the last tick

    def begin(self, now: float, elapsed_ms: int) -> None:
        """Continue from the elapsed time in the replicated state, at the start of a term."""
        self._ticked_at, self._elapsed_ms = now, elapsed_ms

    def tick(self, now: float, elapsed_ms: int, median_ms: int) -> None:
        """Add the time since the last tick, and store the median of the voters' clocks (0: unknown).

        ``elapsed_ms`` is the value in the replicated state. It can be greater, because entries of an earlier leader may
        have been applied only now.
        """
        self._elapsed_ms = max(self._elapsed_at(now), elapsed_ms)
        self._ticked_at, self._median_ms = now, median_ms

    def read(self, now: float) -> tuple[int, int]:
        """Return log time and elapsed time for an entry. Log time is 0 while the voters' clocks are unknown."""
        elapsed_ms = int(self._elapsed_at(now))
        if not self._median_ms:
            return 0, elapsed_ms
        median_ms = self._median_ms + int((now - self._ticked_at) * 1000)
        latest_ms = min(self._wall_ms(), median_ms + self._most_apart_ms)
        return max(latest_ms, median_ms - self._most_apart_ms), elapsed_ms

    def _elapsed_at(self, now: float) -> float:
        return self._elapsed_ms + min((now - self._ticked_at) * 1000, self._longest_tick_ms)


class CommitNotifier:
    """Decides when the leader sends a new commit index to the followers.

    Normally the next append carries it. A separate message costs each member a frame and a wake-up, as much as an
    entry, and would delay the next order. So the commit index waits for an append, for at most ``hold`` seconds. It is
    sent at once if

    - no append is likely, because the last commit was longer than ``hold`` ago;
    - another member needs it: the entry came from that member's client, or is a housekeeping entry;
    - an entry is large. Applying it takes long, and the followers should start at the same time as the leader.

    ``wake`` schedules a turn of the replica, which sends the message.
    """

    def __init__(self, runtime: Runtime, node: RawNode, hold: float, wake: Callable[[], None]) -> None:
        self._runtime = runtime
        self._node = node
        self._hold = hold
        self._wake = wake
        self._awaited = False  # by another member
        self._held_since: float | None = None
        self._last_commit = float("-inf")
        self._timer: Timer | None = None  # one for many commits, since an append usually comes first

    def applied(self, origin: int) -> None:
        """Register that an entry of the member ``origin`` was applied here; 0 means a housekeeping entry."""
        if origin != self._node.id:
            self._awaited = True

    def announce_large(self, committed: Sequence[Entry]) -> bool:
        """Announce the commit index if one of these entries is large. Return whether there is a message to send."""
        if not (self._node.holds_commit() and any(len(entry.payload) > LARGE_BYTES for entry in committed)):
            return False
        self._node.announce_commit()
        return True

    def turn(self) -> None:
        """Announce or hold the commit index. Called at the end of each turn."""
        if not self._node.holds_commit():
            self._held_since = None
            return
        if self._held_since is None:
            before, self._last_commit = self._last_commit, self._runtime.monotonic()
            self._held_since = self._last_commit
            self._awaited = self._awaited or self._last_commit - before > self._hold
        if self._awaited:
            self._announce()
        elif self._timer is None:
            self._timer = self._runtime.call_later(self._hold, self._expired)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _expired(self) -> None:
        self._timer = None
        if self._held_since is None:
            return
        left = self._held_since + self._hold - self._runtime.monotonic()
        if left > 0:
            self._timer = self._runtime.call_later(left, self._expired)
        else:
            self._announce()

    def _announce(self) -> None:
        self._held_since = None
        self._awaited = False
        self._node.announce_commit()
        self._wake()
