"""The open orders of a book by id.

This is a hash table in which the orders of a bucket are linked through ``LiveOrder.index_next``. A dictionary would
need an object for each id, and would stall all members at the same entry when it is resized. This table grows by a few
buckets at a time (Litwin, "Linear Hashing", 1980).

Clients choose the ids, so they must not be able to predict collisions. The hash function therefore depends on the hash
seed of the process, like that of strings. The order of the buckets never affects events, snapshots or the state hash.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, final

from librt.vecs import vec
from mypy_extensions import i64

from orderbook.book.state.orders import LiveOrder

_PRIME: Final = 2147483647  # 2^31 - 1
_STEP: Final = 256  # a power of two; the number of buckets that are added at once
_BUCKETS_PER_ORDER: Final = 3


@final
class OrderIndex:
    __slots__ = (
        "_buckets",
        "_high_factor",
        "_highest",
        "_loaded",
        "_low_factor",
        "_mask",
        "count",
    )

    def __init__(self) -> None:
        self.count: i64 = 0
        self._loaded: i64 = 0  # keeps the C compiler from removing the reads of ``prefetch``
        self._buckets: Final[list[LiveOrder | None]] = [None] * _STEP
        self._mask: i64 = _STEP - 1  # the smallest 2^n - 1 that covers all buckets
        self._highest: i64 = 0  # of all ids so far
        self._low_factor: i64 = hash("low bits") % _PRIME
        self._high_factor: i64 = hash("high bits") % _PRIME

    def __len__(self) -> int:
        return self.count

    def get(self, number: i64) -> LiveOrder | None:
        """Return the order with an id from 1 to MAX_INTEGER, or None."""
        if number > self._highest:  # common for new orders
            return None
        order = self._buckets[self._bucket_of(number)]
        while order is not None and order.number != number:
            order = order.index_next
        return order

    def prefetch(self, numbers: vec[i64]) -> None:
        """Load the memory that removing these orders will need into the processor's cache. Any numbers are allowed.

        Each loop reads only addresses that the loop before has loaded, so its cache misses overlap. Only the first
        order of each bucket is loaded, which is usually the right one.
        """
        buckets: list[Any] = self._buckets  # untyped, because a type check would wait for the order
        indexes = vec[i64]([self._bucket_of(number) for number in numbers])
        indexes = vec[i64]([index for index in indexes if buckets[index] is not None])
        orders: list[LiveOrder] = [buckets[index] for index in indexes]
        self._load_whole(orders)
        for order in orders:
            self._load(order.previous)
            self._load(order.next)
            self._load(order.trader_previous)
            self._load(order.trader_next)
            self._load(order.session_previous)
            self._load(order.session_next)
            self._load(order.index_next)
            if order.level is not None:
                self._loaded ^= order.level.price

    def add(self, order: LiveOrder) -> None:
        self._insert(order)
        self.count += 1
        self._highest = max(self._highest, order.number)
        while len(self._buckets) < self.count * _BUCKETS_PER_ORDER:
            self._split()

    def drop(self, order: LiveOrder) -> None:
        """Remove an order. Raises KeyError if it is not in the index."""
        bucket = self._bucket_of(order.number)
        before = self._buckets[bucket]
        if before is order:
            self._buckets[bucket] = order.index_next
        else:
            while before is not None and before.index_next is not order:
                before = before.index_next
            if before is None:
                raise KeyError(order.number)
            before.index_next = order.index_next
        order.index_next = None
        self.count -= 1

    def in_groups(self) -> Iterator[list[LiveOrder]]:
        """Yield all orders, unsorted, in small groups that are already in the processor's cache."""
        for first in range(0, len(self._buckets), _STEP):
            heads: list[Any] = self._buckets[first : first + _STEP]
            while orders := [order for order in heads if order is not None]:
                self._load_whole(orders)
                yield orders
                heads = _following(orders)

    def by_arrival(self) -> list[LiveOrder]:
        """Return all orders, oldest first. This is too slow for the event loop; snapshots run in a child process."""
        orders: list[LiveOrder] = []
        for order in self._buckets:
            while order is not None:
                orders.append(order)
                order = order.index_next
        orders.sort(key=_arrival)
        return orders

    def take(self, most: int) -> list[LiveOrder]:
        """Remove and return about ``most`` orders of a discarded book. Afterwards the index cannot be searched."""
        taken: list[LiveOrder] = []
        while self._buckets and len(taken) < most:
            order = self._buckets.pop()
            while order is not None:
                taken.append(order)
                order = order.index_next
        self.count -= len(taken)
        return taken

    def _load_whole(self, orders: list[LiveOrder]) -> None:
        for order in orders:
            self._loaded ^= order.number ^ order.expiry ^ order.arrival ^ order.fee_rates  # one in each cache line

    def _load(self, order: LiveOrder | None) -> None:
        if order is not None:
            self._loaded ^= order.number

    def _bucket_of(self, number: i64) -> i64:
        """Hash an id. Runs of 256 consecutive ids get adjacent buckets, which saves cache misses."""
        run = (((number >> 8) & 0xFFFFFF) * self._low_factor + ((number >> 32) & 0xFFFFFF) * self._high_factor) % _PRIME
        bucket = ((run * run >> 16) + (number & 0xFF)) & self._mask
        if bucket >= len(self._buckets):  # not split off yet
            bucket &= self._mask >> 1
        return bucket

    def _insert(self, order: LiveOrder) -> None:
        bucket = self._bucket_of(order.number)
        order.index_next = self._buckets[bucket]
        self._buckets[bucket] = order

    def _split(self) -> None:
        """Add buckets, and redistribute the orders of the buckets that stood in for them."""
        new: i64 = len(self._buckets)
        if new > self._mask:
            self._mask = 2 * self._mask + 1
        old = new & (self._mask >> 1)
        moved = self._buckets[old : old + _STEP]
        empty = [None] * _STEP
        self._buckets[old : old + _STEP] = empty
        self._buckets.extend(empty)
        for order in moved:
            self._insert_chain(order)

    def _insert_chain(self, order: LiveOrder | None) -> None:
        while order is not None:
            after = order.index_next
            self._insert(order)
            order = after


def _following(orders: list[LiveOrder]) -> list[LiveOrder | None]:
    return [order.index_next for order in orders]


def _arrival(order: LiveOrder) -> int:
    return order.arrival
