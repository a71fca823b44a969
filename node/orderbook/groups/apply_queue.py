"""Committed entries that wait to be applied.

On a follower, a write to the log has priority, because the leader waits for its acknowledgement, and the writing thread
needs the interpreter. Applying is therefore postponed until one write finishes or one tick passes. It is not postponed
if a client of this member is waiting for an answer. Before it applies entries, the follower also lets other processes
use the processor. One of them may be the leader.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence

from orderbook.groups.state import Applied
from orderbook.raft import Entry


class ApplyQueue:
    """``apply(entry, began)`` applies an entry. ``timed`` gets the result and the duration in seconds."""

    def __init__(
        self,
        monotonic: Callable[[], float],
        max_seconds: float,
        apply: Callable[[Entry, float], Applied | None],
        timed: Callable[[Applied | None, float], None],
        give_way: Callable[[], None],
    ) -> None:
        self._give_way = give_way
        self._monotonic = monotonic
        self._max_seconds = max_seconds  # of a turn
        self._apply = apply
        self._timed = timed
        self._entries: deque[Entry] = deque()
        self._writes = 0  # in progress
        self._due = False  # a write ended or a tick passed since the last turn

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, entries: Sequence[Entry]) -> None:
        self._entries.extend(entries)

    def clear(self) -> None:
        self._entries.clear()

    def write_began(self) -> None:
        self._writes += 1

    def write_ended(self) -> None:
        self._writes -= 1
        self._due = True

    def tick(self) -> None:
        self._due = True

    def turn(self, awaited: bool) -> bool:
        """Apply at least one entry, and more until the time of a turn is over. Return whether any was applied.

        ``awaited`` means that a client of this member waits for committed entries.
        """
        due, self._due = self._due, False
        if not self._entries or (self._writes and not due and not awaited):
            return False
        if not awaited:
            self._give_way()
        began = self._monotonic()
        until = began + self._max_seconds
        while True:
            applied = self._apply(self._entries.popleft(), began)
            now = self._monotonic()
            self._timed(applied, now - began)
            began = now
            if not self._entries:
                return True
            if now > until:
                self._due = True  # the remaining entries have already waited for a write
                return True
