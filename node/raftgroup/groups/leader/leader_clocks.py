"""The times that a leader writes into each entry."""

from __future__ import annotations

from collections.abc import Callable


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
