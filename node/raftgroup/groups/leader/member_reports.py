"""What the leader concludes from the reports of the members: time, version, memory and state hashes."""

from __future__ import annotations

from collections.abc import Iterable

from raftgroup.groups.state.replicated import KEPT_CHECKS, CheckResult
from raftgroup.raft import (
    JointQuorum,
    VoteResult,
)

RUNNING_SECONDS = 1.0  # a member without a report in this time may have stopped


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
        self._declarations: dict[int, int] = {}  # id -> hash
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
        declaration: int = 0,
    ) -> None:
        """Store a report that arrived at ``at`` (monotonic seconds) and ``elapsed_ms`` (elapsed time of the group)."""
        self._clocks[member] = (clock_ms, at)
        known = self._versions.get(member)
        if known is None or known[0] != version or (declaration and self._declarations[member] != declaration):
            self._versions[member] = (version, elapsed_ms)
            self._declarations[member] = declaration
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

    def all_run(self, members: Iterable[int], declaration: int, at: float) -> bool:
        """Return whether all other members are running at ``at``, and report this hash of their declaration."""
        return all(
            self._declarations.get(member) == declaration and at - self._clocks[member][1] < RUNNING_SECONDS
            for member in members
            if member != self._own_id
        )

    def least_memory(self, members: Iterable[int], own: int, agreed: int) -> int:
        """Return the memory limit of the smallest member in bytes. ``agreed`` is used for members without a report."""
        return min(own if member == self._own_id else self._memory.get(member, agreed) for member in members)

    def start_term(self, elapsed_ms: int = 0) -> None:
        """Discard reports of an earlier term, except for clocks, which the election has just updated."""
        self._term_began_ms = elapsed_ms
        self._versions.clear()
        self._memory.clear()
        self._checks.clear()
