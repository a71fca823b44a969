"""Progress of one follower, as tracked by the leader, and flow control.

    PROBE      The leader doesn't know where the logs match. It sends one append at a time, with at most one entry.
    REPLICATE  Appends are pipelined: ``next`` is ahead of ``match``, within a limit of bytes and messages.
    SNAPSHOT   The follower needs compacted entries. Nothing is sent until the caller reports on the snapshot.

A rejected append or a lost connection changes REPLICATE to PROBE. An accepted append changes PROBE to REPLICATE.
"""

from __future__ import annotations

from collections import deque
from enum import IntEnum
from typing import NamedTuple


class ProgressState(IntEnum):
    PROBE = 0
    REPLICATE = 1
    SNAPSHOT = 2


_PROBE, _REPLICATE, _SNAPSHOT = ProgressState


class ProgressStatus(NamedTuple):
    """The status of a follower. ``match`` is its last durable entry that agrees with the leader's log."""

    id: int
    match: int
    next: int
    state: ProgressState
    recent_active: bool  # responded within an election timeout
    caught_up: bool  # its lag was within promotion_lag for an election timeout
    inflight_appends: int
    inflight_bytes: int


class Inflight:
    """Appends that were sent and not acknowledged, oldest first, as (last index, bytes)."""

    __slots__ = ("_max_appends", "_max_bytes", "_sent", "bytes")

    def __init__(self, max_appends: int, max_bytes: int) -> None:
        self._max_appends = max_appends
        self._max_bytes = max_bytes
        self._sent: deque[tuple[int, int]] = deque()
        self.bytes = 0

    def __len__(self) -> int:
        return len(self._sent)

    def is_full(self) -> bool:
        """Report whether the limit is reached. One append may exceed it, so that a large entry can be sent."""
        return self.bytes >= self._max_bytes or len(self._sent) >= self._max_appends

    def add(self, last_index: int, size: int) -> None:
        self._sent.append((last_index, size))
        self.bytes += size

    def free_to(self, index: int) -> None:
        """Remove the appends that end at or before ``index``."""
        while self._sent and self._sent[0][0] <= index:
            self.bytes -= self._sent.popleft()[1]

    def clear(self) -> None:
        self._sent.clear()
        self.bytes = 0


class Progress:
    """The progress of one follower. For the leader itself only ``match`` and ``acked_round`` are used."""

    __slots__ = (
        "acked_round",
        "caught_up_ticks",
        "inflight",
        "match",
        "next",
        "paused",
        "sent_commit",
        "silent_ticks",
        "state",
    )

    def __init__(self, next_index: int, inflight: Inflight) -> None:
        self.match = 0  # durable and equal to the leader's log up to here
        self.next = next_index  # the next entry to send
        self.state = _PROBE
        self.paused = False  # PROBE: wait for the response to an append or heartbeat
        self.inflight = inflight
        self.sent_commit = 0  # greatest commit index sent in an append
        self.acked_round = 0  # greatest heartbeat round acknowledged
        self.silent_ticks = 0
        self.caught_up_ticks = 0

    def may_send(self, last_index: int, commit: int) -> bool:
        """Report whether there is something to send and flow control allows it."""
        if self.state is _REPLICATE:
            return (self.next <= last_index or self.sent_commit < commit) and not self.inflight.is_full()
        return self.state is _PROBE and not self.paused

    def sent(self, count: int, size: int) -> None:
        """Record that an append with ``count`` entries and ``size`` bytes was sent."""
        if self.state is _PROBE:
            self.paused = True
        elif count:
            self.next += count
            self.inflight.add(self.next - 1, size)

    def accepted(self, index: int, offset: int) -> bool:
        """Record that everything up to ``index`` is durable on the follower.

        Return True if ``match`` or the state changed. ``offset`` is where the leader's log starts: a follower that has
        everything up to there needs no snapshot.
        """
        changed = index > self.match
        self.match = max(self.match, index)
        self.next = max(self.next, index + 1)
        if self.state is _REPLICATE:
            self.inflight.free_to(index)
        elif self.state is _PROBE or self.match >= offset:
            self._enter(_REPLICATE)
            self.next = self.match + 1
            return True
        return changed

    def rejected(self, index: int, next_index: int) -> None:
        """Continue at ``next_index``, because the log doesn't match at ``index``. Late responses are ignored."""
        if self.state is _REPLICATE:
            if index > self.match:
                self.become_probe()
        elif self.state is _PROBE and index == self.next - 1:
            self.next = max(min(index, next_index), self.match + 1)
            self.paused = False

    def become_probe(self) -> None:
        """Probe again from the last confirmed index."""
        self._enter(_PROBE)
        self.next = self.match + 1

    def become_snapshot(self) -> None:
        self._enter(_SNAPSHOT)

    def snapshot_done(self, index: int) -> None:
        """Probe again after a snapshot transfer. ``index`` is the snapshot's index, or 0 if the transfer failed.

        The first append waits for the next heartbeat response.
        """
        self._enter(_PROBE)
        self.next = max(self.match, index) + 1
        self.paused = True

    def _enter(self, state: ProgressState) -> None:
        self.state = state
        self.paused = False
        self.sent_commit = 0
        self.inflight.clear()
