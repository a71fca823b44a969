"""Counters of one member, which the metrics read. They are updated on the event loop."""

from __future__ import annotations

from bisect import bisect_left

SECONDS_BUCKETS = (
    0.00001,
    0.000025,
    0.00005,
    0.0001,
    0.00025,
    0.0005,
    0.001,
    0.0025,
    0.005,
    0.01,
    0.025,
    0.05,
    0.1,
    0.25,
    0.5,
    1.0,
    2.5,
)
"""Upper bounds in seconds. ``Histogram.counts`` has one more element, for longer durations."""


class Histogram:
    """Durations in seconds, counted by ``SECONDS_BUCKETS``, and their sum."""

    __slots__ = ("counts", "total")

    def __init__(self) -> None:
        self.counts = [0] * (len(SECONDS_BUCKETS) + 1)
        self.total = 0.0

    def observe(self, seconds: float, times: int = 1) -> None:
        self.counts[bisect_left(SECONDS_BUCKETS, seconds)] += times
        self.total += seconds * times


class Statistics:
    """Counts since the start of the process."""

    __slots__ = (
        "append_seconds",
        "apply_seconds",
        "checks",
        "checks_differing",
        "checks_equal",
        "elections_won",
        "frames_dropped",
        "leader_changes",
        "proposals",
        "reads",
        "ticked_at",
    )

    def __init__(self, now: float) -> None:
        self.ticked_at = now  # monotonic time of the last tick
        self.append_seconds = Histogram()  # time until entries are durable in the log
        self.apply_seconds = Histogram()  # time to apply one entry
        self.proposals = 0  # requests to this member; ``Proposals`` counts their results
        self.reads = 0  # strong reads
        self.leader_changes = 0  # including changes to no leader
        self.elections_won = 0
        self.checks = 0  # consistency checks applied here
        self.checks_equal = 0  # results that agree with this member's state
        self.checks_differing = 0
        self.frames_dropped = 0  # malformed frames of members
