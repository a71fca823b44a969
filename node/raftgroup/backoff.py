"""Exponential backoff: how long to wait between two attempts of the same operation."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random


class Backoff:
    """The pauses between attempts, in seconds. Use one object for each operation, and ``reset`` it after a success.

    Iteration yields an endless series of pauses, starting with the shortest. It doesn't affect ``next``.

    Half of each pause is random. Clients that lost the same node therefore don't all return at the same moment.

    With the default ``growth``, the first attempt after an outage is late by less than half of the outage's duration.
    Set ``growth`` to 2 to reduce the load on a shared server.
    """

    def __init__(self, random: Random, first: float = 0.02, longest: float = 1.0, growth: float = 1.25) -> None:
        self._random = random
        self._first = self._next = first
        self._longest = longest
        self._growth = growth

    def next(self) -> float:
        """Return the next pause."""
        pause = self._next * (0.5 + 0.5 * self._random.random())
        self._next = min(self._next * self._growth, self._longest)
        return pause

    def __iter__(self) -> Iterator[float]:
        backoff = Backoff(self._random, self._first, self._longest, self._growth)
        while True:
            yield backoff.next()

    def reset(self) -> None:
        """Begin with the shortest pause again."""
        self._next = self._first
