"""Time-based parts of a replica: the tick of Raft, the detection of a lost leader, and the lag of the state."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from raftgroup.groups.statistics import Histogram
from raftgroup.network.channel import Channel
from raftgroup.raft import RawNode
from raftgroup.runtime import Runtime, Timer

GRACE_TICKS = 2


class Ticker:
    """Calls ``on_tick`` every ``period`` seconds, on an event loop that can stall.

    After a stall, the tick is postponed once, so that messages that arrived meanwhile are processed first. One of them
    may be a heartbeat. Missed ticks are skipped. Making up for them would look like an election timeout.
    """

    def __init__(self, runtime: Runtime, period: float, on_tick: Callable[[], None]) -> None:
        self.lag = Histogram()  # delay of the event loop at each tick
        self._runtime = runtime
        self._period = period
        self._on_tick = on_tick
        self._timer: Timer | None = None
        self._due = 0.0
        self._postponed = False

    def start(self) -> None:
        self._due = self._runtime.monotonic() + self._period
        self._timer = self._runtime.call_later(self._period, self._tick)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _tick(self) -> None:
        now = self._runtime.monotonic()
        self.lag.observe(max(0.0, now - self._due))
        self._postponed = now - self._due > self._period and not self._postponed
        if self._postponed:
            self._due = now + self._period / 10
            self._timer = self._runtime.call_later(self._period / 10, self._tick)
            return
        self.start()
        self._on_tick()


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


class ApplyLag:
    """Decides whether a member applies entries as fast as the group commits them.

    Under load, the applied index always trails the commit index. A member keeps up if it has applied what was
    committed ``ticks`` ticks ago. If it has followed a leader for fewer ticks, it must have applied everything
    once since then.
    """

    def __init__(self, ticks: int) -> None:
        self.is_starting = True  # no commit index is old enough to compare with
        self._ticks = ticks
        self._commits: deque[int] = deque(maxlen=ticks)  # commit index at each tick

    def tick(self, commit: int, follows: bool) -> None:
        """Store the highest known commit index. Earlier ones are discarded if the member doesn't follow a leader."""
        if follows:
            self._commits.append(commit)
        else:
            self._commits.clear()
        self.is_starting = len(self._commits) < self._ticks

    def caught_up(self, applied: int) -> None:
        """End the start, because the member has applied everything. Otherwise each new commit would count as lag."""
        self._commits.extend([applied] * self._ticks)
        self.is_starting = False

    def keeps_up(self, applied: int, commit: int) -> bool:
        return applied >= commit or (not self.is_starting and applied >= self._commits[0])
