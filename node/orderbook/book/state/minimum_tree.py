"""Find the first slot with a small key in logarithmic time, for ``stops`` and ``references``."""

from __future__ import annotations

from typing import final

from librt.vecs import vec
from mypy_extensions import i64

from orderbook.book.messages.constants import NEVER


@final
class MinimumTree:
    """A segment tree: a key for each slot, and above each two nodes the smaller one. ``size`` is a power of two."""

    __slots__ = ("_nodes", "size")

    def __init__(self, size: i64) -> None:
        self.size = size
        self._nodes = vec[i64]([NEVER] * (2 * size))

    def set(self, slot: i64, key: i64) -> None:
        nodes = self._nodes
        at = self.size + slot
        while at > 0 and nodes[at] != key:
            nodes[at] = key
            key = min(key, nodes[at ^ 1])
            at >>= 1

    def minimum(self) -> i64:
        return self._nodes[1]

    def first_up_to(self, limit: i64) -> i64:
        """Return the first slot whose key is at most ``limit``, or NEVER."""
        nodes = self._nodes
        if nodes[1] > limit:
            return NEVER
        at: i64 = 1
        while at < self.size:
            at *= 2
            if nodes[at] > limit:
                at += 1
        return at - self.size
