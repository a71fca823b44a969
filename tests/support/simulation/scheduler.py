"""The virtual clock and the event queue of a world.

Each event belongs to a ``Host``, such as a process or a network. The earliest event runs next and takes no virtual
time. Events with the same time run in the order in which they were scheduled. The events of an ended host are dropped.
Those of a paused host run in order when it resumes.

All events go into a hash, so that two runs can be compared. The end of the trace is kept for the report of a failure.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from hashlib import blake2b
from heapq import heappop, heappush
from typing import Any, Protocol

KEPT_LINES = 2000


class OutOfSteps(AssertionError):
    """The run exceeded its limit of events, probably because of a busy loop."""


class Host(Protocol):
    """The owner of events."""

    name: str
    alive: bool
    paused: bool

    def run(self, event: Event) -> None:
        """Call ``event.call(*event.args)`` and handle its exceptions."""
        ...


class Event:
    """A pending call; also the timer that its owner may cancel."""

    __slots__ = ("args", "call", "cancelled", "context", "host", "when")

    def __init__(self, host: Host, when: float, call: Callable[..., object], args: tuple[Any, ...]) -> None:
        self.host = host
        self.when = when
        self.call = call
        self.args = args
        self.context: Any = None
        self.cancelled = False

    def cancel(self) -> None:
        self.cancelled = True


class Scheduler:
    def __init__(self) -> None:
        self.now = 0.0  # virtual seconds
        self.steps = 0
        self.after_event: Callable[[Host], None] = lambda host: None
        self.lines: deque[tuple[float, str, str]] = deque(maxlen=KEPT_LINES)
        self._heap: list[tuple[float, int, Event]] = []
        self._number = 0
        self._held: dict[str, list[Event]] = {}  # events of paused hosts
        self._hash = blake2b(digest_size=16)

    def at(self, when: float, host: Host, call: Callable[..., object], *args: Any) -> Event:
        """Run ``call(*args)`` for ``host`` at ``when``, or now if that has passed."""
        event = Event(host, max(when, self.now), call, args)
        self._number += 1
        heappush(self._heap, (event.when, self._number, event))
        return event

    def resume(self, host: Host) -> None:
        """Resume a paused host, and schedule the events that became due during the pause."""
        host.paused = False
        for event in self._held.pop(host.name, []):
            self._number += 1
            event.when = self.now
            heappush(self._heap, (self.now, self._number, event))

    def forget(self, host: Host) -> None:
        """Drop the events of a host that ended while it was paused."""
        self._held.pop(host.name, None)

    def step(self) -> None:
        """Take the earliest event, and run it unless it was cancelled meanwhile, or its host ended or is paused."""
        when, _, event = heappop(self._heap)
        host = event.host
        if event.cancelled or not host.alive:
            return
        if host.paused:
            self._held.setdefault(host.name, []).append(event)
            return
        self.now = when
        self.steps += 1
        name = getattr(event.call, "__qualname__", "call")
        self._hash.update(f"{when!r} {host.name} {name}".encode())
        host.run(event)
        self.after_event(host)

    def run_until(self, condition: Callable[[], bool], *, until: float, max_steps: int) -> bool:
        """Run events until ``condition`` holds, and return True. Raises OutOfSteps.

        Return False if the time ``until`` comes first, or if no events are left.
        """
        limit = self.steps + max_steps
        while not condition():
            if not self._heap:
                return False
            if self._heap[0][0] > until:
                self.now = until
                return False
            self.step()
            if self.steps > limit:
                raise OutOfSteps(f"{max_steps} events in only {self.now:.3f} s")
        return True

    def note(self, source: str, what: str) -> None:
        """Add a line to the trace and to the hash."""
        self._hash.update(f"{source} {what}".encode())
        self.lines.append((self.now, source, what))

    def mix(self, data: bytes) -> None:
        """Add data to the hash only."""
        self._hash.update(data)

    def digest(self) -> str:
        """Return the hash of the run so far."""
        return self._hash.hexdigest()
