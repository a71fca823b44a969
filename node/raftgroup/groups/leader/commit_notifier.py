"""When the followers get a new commit index."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from raftgroup.raft import (
    Entry,
    RawNode,
)
from raftgroup.runtime import Runtime, Timer

LARGE_BYTES = 10_000


class CommitNotifier:
    """Decides when the leader sends a new commit index to the followers.

    Normally the next append carries it. A separate message costs each member a frame and a wake-up, as much as an
    entry, and would delay the next request. So the commit index waits for an append, for at most ``hold`` seconds. It
    is sent at once if

    - no append is likely, because the last commit was longer than ``hold`` ago;
    - another member needs it: the entry came from that member's client, or is a housekeeping entry;
    - an entry is large. Applying it takes long, and the followers should start at the same time as the leader.

    ``wake`` schedules a turn of the replica, which sends the message.
    """

    def __init__(self, runtime: Runtime, node: RawNode, hold: float, wake: Callable[[], None]) -> None:
        self._runtime = runtime
        self._node = node
        self._hold = hold
        self._wake = wake
        self._awaited = False  # by another member
        self._held_since: float | None = None
        self._last_commit = float("-inf")
        self._timer: Timer | None = None  # one for many commits, since an append usually comes first

    def applied(self, origin: int) -> None:
        """Register that an entry of the member ``origin`` was applied here; 0 means a housekeeping entry."""
        if origin != self._node.id:
            self._awaited = True

    def announce_large(self, committed: Sequence[Entry]) -> bool:
        """Announce the commit index if one of these entries is large. Return whether there is a message to send."""
        if not (self._node.holds_commit() and any(len(entry.payload) > LARGE_BYTES for entry in committed)):
            return False
        self._node.announce_commit()
        return True

    def turn(self) -> None:
        """Announce or hold the commit index. Called at the end of each turn."""
        if not self._node.holds_commit():
            self._held_since = None
            return
        if self._held_since is None:
            before, self._last_commit = self._last_commit, self._runtime.monotonic()
            self._held_since = self._last_commit
            self._awaited = self._awaited or self._last_commit - before > self._hold
        if self._awaited:
            self._announce()
        elif self._timer is None:
            self._timer = self._runtime.call_later(self._hold, self._expired)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _expired(self) -> None:
        self._timer = None
        if self._held_since is None:
            return
        left = self._held_since + self._hold - self._runtime.monotonic()
        if left > 0:
            self._timer = self._runtime.call_later(left, self._expired)
        else:
            self._announce()

    def _announce(self) -> None:
        self._held_since = None
        self._awaited = False
        self._node.announce_commit()
        self._wake()
