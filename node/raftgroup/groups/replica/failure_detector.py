"""Detection of a lost leader by its closed connection."""

from __future__ import annotations

from collections.abc import Callable

from raftgroup.network.channel import Channel
from raftgroup.raft import RawNode

GRACE_TICKS = 2


class FailureDetector:
    """Reports a dead leader to Raft before the election timeout.

    When a process ends, its machine closes its connections at once. A connection that broke for another reason is
    restored within milliseconds. So a leader that isn't connected for ``GRACE_TICKS`` is probably dead. A wrong report
    does no harm. A machine that loses power doesn't close connections; then the election timeout applies.

    ``name_of`` returns the name of a member id, or None if it isn't known.
    """

    def __init__(self, node: RawNode, channel: Channel, name_of: Callable[[int], str | None]) -> None:
        self._node = node
        self._channel = channel
        self._name_of = name_of
        self._leader = 0
        self._ticks = 0  # without a connection to this leader

    def tick(self) -> None:
        leader = self._node.leader
        if leader != self._leader:
            self._leader, self._ticks = leader, 0
        if leader in (0, self._node.id) or self._name_of(leader) in (None, *self._channel.peers()):
            self._ticks = 0
            return
        self._ticks += 1
        if self._ticks == GRACE_TICKS:
            self._node.report_leader_lost()
