"""Idempotency keys: a request without a session can be repeated under the same key, and is executed only once.

The results are stored by principal and key for a limited time. Their number and their size are limited, too. Beyond the
limits, the principal with the most keys loses its oldest ones. So no principal can displace the keys of others. The
newest key is always stored.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from typing import Any

from raftgroup.sessions.state import HASH_MASK, KeptResult, mix

MAX_KEY_BYTES = 256
MAX_DIGEST_BYTES = 64

EXPIRED_PER_ENTRY = 1_000  # maximum number of expired keys that one request removes
EXPIRED_BYTES_PER_ENTRY = 4 << 20  # size of their results


def is_key(text: str) -> bool:
    """Return whether ``text`` is a valid key. HTTP headers transmit such a text without changes."""
    return 1 <= len(text) <= MAX_KEY_BYTES and text.isascii() and text.isprintable() and text == text.strip()


class _Share:
    """The keys of a principal, oldest first, and the size of their results."""

    __slots__ = ("keys", "size")

    def __init__(self) -> None:
        self.keys: OrderedDict[str, None] = OrderedDict()
        self.size = 0


class IdempotencyKeys:
    """The stored results of keyed requests. ``hash`` covers all keys; ``size`` is the bytes of all results."""

    def __init__(self) -> None:
        self.hash = 0
        self.size = 0
        # In a plain dict, finding the first key takes longer with each key that was deleted before it.
        self._kept: OrderedDict[tuple[str, str], tuple[int, KeptResult]] = OrderedDict()
        self._shares: dict[str, _Share] = {}

    def __len__(self) -> int:
        return len(self._kept)

    def find(self, principal: str, key: str, since_ms: int) -> KeptResult | None:
        """Return the result of a key that was first used at ``since_ms`` of elapsed time or later, or None."""
        found = self._kept.get((principal, key))
        return found[1] if found and found[0] >= since_ms else None

    def keep(self, principal: str, key: str, kept: KeptResult, now_ms: int, most: int, most_size: int) -> None:
        """Store the result of a request under a new or expired key."""
        if (principal, key) in self._kept:  # it has expired
            self._drop(principal, key)
        self._add(principal, key, kept, now_ms)
        while len(self._kept) > most or self.size > most_size:
            name, share = self._greatest(principal, by_size=self.size > most_size)
            oldest = next(iter(share.keys))
            if (name, oldest) == (principal, key):
                return
            self._drop(name, oldest)

    def expire(self, before_ms: int) -> None:
        """Drop keys that were first used before ``before_ms`` of elapsed time. The work per call is bounded."""
        size = self.size
        for _ in range(min(len(self._kept), EXPIRED_PER_ENTRY)):
            (principal, key), (at_ms, _) = next(iter(self._kept.items()))
            if at_ms >= before_ms or size - self.size >= EXPIRED_BYTES_PER_ENTRY:
                return
            self._drop(principal, key)

    def _greatest(self, newest: str, *, by_size: bool) -> tuple[str, _Share]:
        """Return the principal with the most keys or bytes. In a tie, prefer one other than ``newest``."""

        def rank(item: tuple[str, _Share]) -> tuple[int, bool, str]:
            name, share = item
            return (share.size if by_size else len(share.keys), name != newest, name)

        return max(self._shares.items(), key=rank)

    def _add(self, principal: str, key: str, kept: KeptResult, now_ms: int) -> None:
        self._kept[principal, key] = (now_ms, kept)
        share = self._shares.get(principal)
        if share is None:
            share = self._shares[principal] = _Share()
        share.keys[key] = None
        share.size += kept.size
        self.size += kept.size
        self.hash = (self.hash + mix(principal, key, now_ms, kept.result.log_index)) & HASH_MASK

    def _drop(self, principal: str, key: str) -> None:
        at_ms, kept = self._kept.pop((principal, key))
        share = self._shares[principal]
        del share.keys[key]
        share.size -= kept.size
        if not share.keys:
            del self._shares[principal]
        self.size -= kept.size
        self.hash = (self.hash - mix(principal, key, at_ms, kept.result.log_index)) & HASH_MASK

    def dump(self) -> Iterator[tuple[list[Any], int]]:
        """Yield the keys for a snapshot, oldest first, with their approximate sizes."""
        for (principal, key), (at_ms, kept) in self._kept.items():
            yield [principal, key, at_ms, *kept.to_row()], kept.size

    def load(self, rows: list[list[Any]]) -> None:
        """Add keys of a snapshot. Raises ValueError if a key is repeated."""
        for principal, key, at_ms, *row in rows:
            if (principal, key) in self._kept:
                raise ValueError(f"the snapshot is inconsistent: {principal} has the key {key} twice")
            self._add(principal, key, KeptResult.from_row(row), at_ms)
