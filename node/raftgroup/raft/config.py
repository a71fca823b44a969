"""Settings of one Raft node.

They bound timing and memory. They don't affect which entries are committed.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

MIB = 1024 * 1024


@dataclass(frozen=True, slots=True)
class RaftConfig:
    """Configure a node.

    ``draw(low, high)`` returns a random integer in ``low .. high - 1``. It is the only source of randomness.

    The caller defines the length of a tick; the default is 50 ms. Each election timeout is drawn between
    ``election_ticks`` and twice that number. A node ignores candidates for ``election_ticks`` after the last message of
    its leader. A leader steps down after ``election_ticks`` without contact to a quorum.
    """

    id: int
    draw: Callable[[int, int], int]
    name: str = ""
    election_ticks: int = 10
    heartbeat_ticks: int = 2
    max_append_bytes: int = MIB  # per append; a larger entry is sent alone
    max_inflight_bytes: int = 8 * MIB  # sent to one follower and not acknowledged
    max_inflight_appends: int = 256
    max_uncommitted_bytes: int = 64 * MIB  # in the leader's log; proposals beyond it are rejected
    max_committed_bytes: int = 8 * MIB  # returned by one ready()
    promotion_lag: int = 128  # a learner can be promoted if it lacks at most this many entries
    hold_commit: bool = False  # don't send a new commit index alone; see ``announce_commit``

    def __post_init__(self) -> None:
        """Raise ValueError if a setting is out of range or two of them contradict each other."""
        if not 1 <= self.id < 2**63:
            raise ValueError(f"id must be in 1 .. 2^63-1, not {self.id}")
        if not 1 <= self.heartbeat_ticks < self.election_ticks:
            raise ValueError("heartbeat_ticks must be at least 1 and below election_ticks")
        for bound in (
            "max_append_bytes",
            "max_inflight_bytes",
            "max_inflight_appends",
            "max_uncommitted_bytes",
            "max_committed_bytes",
        ):
            if getattr(self, bound) < 1:
                raise ValueError(f"{bound} must be at least 1")
        if self.promotion_lag < 0:
            raise ValueError("promotion_lag must not be negative")
