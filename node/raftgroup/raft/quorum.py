"""Majorities of one configuration, or of both halves of a joint one (paper, section 6).

Consensus asks two questions: which value has a majority reached (commit index, heartbeat round), and is a vote won. In
the joint state both halves must agree.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import IntEnum


class VoteResult(IntEnum):
    PENDING = 0
    WON = 1
    LOST = 2


@dataclass(frozen=True, slots=True)
class JointQuorum:
    """The ids of the voters. ``outgoing`` is empty except in the joint state, where it holds the previous voters."""

    incoming: tuple[int, ...]
    outgoing: tuple[int, ...] = ()

    def agreed(self, reached: Callable[[int], int]) -> int:
        """Return the greatest value that a majority of each half has reached, or 0 without voters."""
        value = _majority_reached(self.incoming, reached)
        if self.outgoing:
            return min(value, _majority_reached(self.outgoing, reached))
        return value

    def vote_result(self, votes: Mapping[int, bool]) -> VoteResult:
        """Return the result of a vote. It is won by a majority of each half, and lost when one half can't reach it."""
        incoming = _tally(self.incoming, votes)
        if not self.outgoing:
            return incoming
        outgoing = _tally(self.outgoing, votes)
        if incoming is outgoing:
            return incoming
        return VoteResult.LOST if VoteResult.LOST in (incoming, outgoing) else VoteResult.PENDING


def _majority_reached(voters: tuple[int, ...], reached: Callable[[int], int]) -> int:
    if not voters:
        return 0
    return sorted([reached(voter) for voter in voters])[(len(voters) - 1) // 2]


def _tally(voters: tuple[int, ...], votes: Mapping[int, bool]) -> VoteResult:
    needed = len(voters) // 2 + 1
    granted = sum(1 for voter in voters if votes.get(voter) is True)
    refused = sum(1 for voter in voters if votes.get(voter) is False)
    if granted >= needed:
        return VoteResult.WON
    return VoteResult.LOST if len(voters) - refused < needed else VoteResult.PENDING
