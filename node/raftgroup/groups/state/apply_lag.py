"""Whether the state of a member is recent enough to serve clients."""

from __future__ import annotations

from collections import deque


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
