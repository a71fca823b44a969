"""Committed entries that wait to be applied.

On a follower, a write to the log has priority, because the leader waits for its acknowledgement, and the writing thread
needs the interpreter. Applying is therefore postponed until one write finishes or one tick passes. It is not postponed
if a client of this member is waiting for an answer. Before it applies entries, the follower also lets other processes
use the processor. One of them may be the leader.

An entry can contain hundreds of requests, so a turn may end in the middle of one. Readers of the state then wait for
the end of this entry, and the next entry waits for these readers.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Sequence

from raftgroup.raft import Entry
from raftgroup.runtime import Runtime

_ENDED = object()


class ApplyQueue:
    """``apply(entry)`` is a generator that applies an entry. It yields whenever the time ``until`` has passed."""

    def __init__(self, runtime: Runtime, max_seconds: float, apply: Callable[[Entry], Iterator[None]]) -> None:
        self.until = 0.0  # end of the present turn, in monotonic seconds
        self._runtime = runtime
        self._max_seconds = max_seconds  # of a turn
        self._apply = apply
        self._entries: deque[Entry] = deque()
        self._begun: Iterator[None] | None = None  # the rest of a partly applied entry
        self._ended = asyncio.Event()
        self._readers = 0
        self._writes = 0  # in progress
        self._due = False  # a write ended or a tick passed since the last turn

    def __len__(self) -> int:
        return len(self._entries) + (self._begun is not None)

    def add(self, entries: Sequence[Entry]) -> None:
        self._entries.extend(entries)

    def clear(self) -> None:
        """Drop all entries, including the rest of a partly applied one."""
        self._entries.clear()
        self._begun = None
        self._ended.set()

    async def entry_ended(self) -> None:
        """Wait until no entry is partly applied. No further entry starts before the caller's next ``await``."""
        if self._begun is None:
            return
        self._ended.clear()
        self._readers += 1
        try:
            await self._ended.wait()
        finally:
            self._readers -= 1

    def write_began(self) -> None:
        self._writes += 1

    def write_ended(self) -> None:
        self._writes -= 1
        self._due = True

    def tick(self) -> None:
        self._due = True

    def turn(self, awaited: bool) -> bool:
        """Apply entries until the time of a turn is over. Return False if there are none, or they are postponed.

        ``awaited`` means that a client of this member waits for committed entries.
        """
        due, self._due = self._due, False
        if not self or (self._writes and not due and not awaited):
            return False
        if not awaited:
            self._runtime.give_way()
        self.until = self._runtime.monotonic() + self._max_seconds
        while self._begun is not None or (self._entries and not self._readers):
            self._begun = self._begun or self._apply(self._entries.popleft())
            if next(self._begun, _ENDED) is _ENDED:
                self._begun = None
                self._ended.set()
            if self._runtime.monotonic() >= self.until:
                break
        self._due = bool(self)  # the remaining entries have already waited for a write
        return True
