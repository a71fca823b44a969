"""The invariants of the two clocks that the leader writes into each entry.

- Log time is at most 500 ms ahead of the median of the voters' clocks. Each clock counts with its greatest lead so far.
- Elapsed time advances while the leader runs. Wall clocks don't affect it, and a pause adds at most 500 ms.
- A session ends exactly when its timeout has passed in elapsed time.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf

from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.raft import Configuration, Entry, EntryKind, Member
from raftgroup.sessions.envelope import EntryType, decode_entry
from raftgroup.sessions.state import Outcome, Result
from support.simulation.runtime import EPOCH_MS, Clock

LEAD_MS = ReplicaOptions().clock_lead_ms
LONGEST_TICK_MS = ReplicaOptions().election_ticks * ReplicaOptions().tick * 1000
LATE_MS = 250  # a tick may be postponed, and a clock may run at double speed


class InvariantBroken(AssertionError):
    """The code under test violated an invariant."""


class ClockInvariants:
    """``clock_of(name)`` returns the clock of a machine. ``now()`` returns the true time in seconds."""

    def __init__(self, now: Callable[[], float], clock_of: Callable[[str], Clock]) -> None:
        self._now = now
        self._clock_of = clock_of
        self._leadership: dict[int, tuple[float, float, int]] = {}  # by term: leader's run time, elapsed time, pauses
        self._configurations: dict[str, dict[Configuration, float]] = {}  # by leader: until when each was in force
        """By leader: the active configuration, the previous one, and the time of the change."""
        self._elapsed_ms = 0  # according to the applied entries
        self._sessions: dict[int, tuple[int, int]] | None = {}  # by id: last active, timeout; None: not known

    def start_incarnation(self) -> None:
        """After a recovery, suspend the checks of sessions until the recovery's entry has ended them all."""
        self._leadership.clear()
        self._sessions = None

    def written(self, name: str, replica: Replica, entries: tuple[Entry, ...]) -> None:
        """Check the times of the entries that a leader has just created."""
        for entry in entries:
            if replica.leads and entry.term == replica.node.term and entry.kind == EntryKind.NORMAL and entry.payload:
                envelope = decode_entry(entry.payload)
                self._check_log_time(name, replica, envelope.stamp)
                self._check_elapsed_time(name, replica, envelope.elapsed)

    def _check_log_time(self, name: str, replica: Replica, stamp_ms: int) -> None:
        now, current = self._now(), replica.node.configuration
        ends = {known: min(end, now) for known, end in self._configurations.get(name, {}).items()} | {current: inf}
        asked = {known: end for known, end in ends.items() if now - end < LONGEST_TICK_MS / 1000}  # updated each tick
        self._configurations[name] = asked
        latest_ms = max(self._latest(name, configuration) for configuration in asked)
        if stamp_ms > latest_ms:
            raise InvariantBroken(f"{name} writes log time {stamp_ms}; by the voters' clocks it is {latest_ms} at most")

    def _latest(self, leader: str, configuration: Configuration) -> float:
        halves = filter(None, (configuration.voters, configuration.outgoing))
        return min(self._median(leader, voters) for voters in halves) + LEAD_MS

    def _median(self, leader: str, voters: tuple[Member, ...]) -> float:
        """Return an upper bound of the median. The leader extrapolates the clock of a silent voter at its own rate."""
        now = self._now()
        clocks = [self._clock_of(voter.name) for voter in voters]
        latest = sorted((clock.most_ahead_ms(now) for clock in clocks), reverse=True)[len(clocks) // 2]
        fastest = max(clock.fastest for clock in (self._clock_of(leader), *clocks))
        return EPOCH_MS + now * 1000 * max(1.0, fastest) + latest

    def _check_elapsed_time(self, name: str, replica: Replica, elapsed_ms: int) -> None:
        term, state_ms = replica.node.term, replica.state.elapsed_ms
        ran_ms, pauses = replica.runtime.ran() * 1000, replica.runtime.pauses  # type: ignore[attr-defined]
        before = self._leadership.get(term)
        if before is not None:
            passed = ran_ms - before[0]
            latest = max(before[1], state_ms) + passed + max(1, pauses - before[2]) * LONGEST_TICK_MS + LATE_MS
            if not before[1] + passed - LATE_MS <= max(elapsed_ms, state_ms) <= latest:
                raise InvariantBroken(
                    f"{name} ran for {passed:.0f} ms, and elapsed time went from {before[1]} to {elapsed_ms}"
                )
        self._leadership[term] = ran_ms, max(elapsed_ms, state_ms), pauses

    def applied(self, applied: Applied, results: list[Result], payload: bytes, state: ReplicatedState) -> None:
        """Check elapsed time and sessions when an entry is applied for the first time."""
        envelope, sessions = decode_entry(payload), self._sessions
        if applied.type == EntryType.RECOVERY:
            self._elapsed_ms, self._sessions = state.elapsed_ms, {}
        if applied.type == EntryType.RECOVERY or sessions is None:
            return
        now_ms = self._elapsed_ms = max(self._elapsed_ms, envelope.elapsed)
        if state.elapsed_ms != now_ms:
            raise InvariantBroken(f"elapsed time is {state.elapsed_ms} at {applied.log_index}; the log has {now_ms}")
        due = {id for id, (active_ms, timeout_ms) in sessions.items() if active_ms + timeout_ms <= now_ms}
        requests = [request for proposal in envelope.proposals for request in proposal.requests]
        ended = set(applied.closed)
        if applied.type == EntryType.CLOSE_SESSION and results[0].outcome is Outcome.OK:
            ended.discard(requests[0].session)
        if ended - due or (due - ended and not state.sessions.are_due(now_ms)):  # closing may take several entries
            raise InvariantBroken(f"sessions {sorted(due)} are due at {applied.log_index}, and {sorted(ended)} end")
        for id in applied.closed:
            sessions.pop(id, None)
        for request, result in zip(requests, results, strict=True):
            session = request.session
            if result.opened:
                sessions[result.opened] = now_ms, result.detail
            elif session in sessions and session not in due and result.outcome is not Outcome.NOT_OWNER:
                sessions[session] = now_ms, sessions[session][1]
