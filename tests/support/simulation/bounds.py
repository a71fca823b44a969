"""Reduces limits that a short run would never reach, so that the code for these limits is tested too."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from random import Random
from unittest.mock import patch

from raftgroup.groups.options import ReplicaOptions

SMALL = {
    "raftgroup.sessions.idempotency_keys.EXPIRED_PER_ENTRY": 1,
    "raftgroup.groups.admission.log_queue.LEAST_COST_ESTIMATE": 1e-6,  # a millisecond for a request
    "raftgroup.groups.admission.log_queue.JOINED_SECONDS": 0.004,
    "raftgroup.groups.admission.overload.BACKLOG_SECONDS": 0.01,
    "raftgroup.groups.admission.overload.LATE_SECONDS": 0.005,
    "raftgroup.groups.admission.overload.LATE_TICKS": 0,
    "raftgroup.groups.admission.overload.LEAST_BACKLOG": 2,
    "raftgroup.groups.admission.proposals.JOINED_BYTES": 5_000,
    "raftgroup.groups.admission.proposals.PROPOSE_BYTES": 300,
    "raftgroup.packing._CHUNK_BYTES": 300,
    "raftgroup.sessions.state.CLOSED_BYTES_PER_ENTRY": 500,
    "raftgroup.sessions.state.CLOSED_PER_ENTRY": 1,
    "raftgroup.sessions.state.MOST_CHANGED": 2,
    "orderbook.server.feeds.packets.EXCERPT_EVENTS": 5,
    "orderbook.server.feeds.packets.MAX_CACHED_BYTES": 15_000,
    "orderbook.server.feeds.packets.PART_EVENTS": 3,
    "orderbook.server.feeds.view.MAX_ROWS": 2,
    "orderbook.server.feeds.recent_events._MIN_FREE_SLOTS": 3,
}


@contextmanager
def small_bounds() -> Iterator[None]:
    """Reduce the limits for all members alike, because some of them affect the replicated state."""
    with ExitStack() as patches:
        for name, value in SMALL.items():
            patches.enter_context(patch(name, value))
        yield


def with_small_bounds(options: ReplicaOptions, random: Random) -> ReplicaOptions:
    return options._replace(
        snapshot_bytes=random.choice((3_000, 30_000)),
        tail_bytes=random.choice((0, 2_000)),
        max_inflight_bytes=random.choice((300, 3_000)),
        max_pending_bytes=random.choice((14_000, 54_000)),
        most_ahead=0.001,
    )
