"""The client order ids of recently finished orders, each as a digest and the id of its order.

The records are a queue, because they end in the order in which they begin. Each has a serial number, from which its
page follows. A hash table finds them: a bucket has the serial number of its newest record, and each record that of
the next older one. A chain stops at the first record that has ended, so ending a record changes no link. The table
grows by one bucket at a time (linear hashing; Litwin, 1980).

A record matches only for its own trader. Its bucket depends on the key of Python's string hash, which each process
draws anew, so a trader cannot choose ids that share a bucket. Buckets never affect events, snapshots or the state hash.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, final

from librt.vecs import append, vec
from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.state.orders import TraderState
from orderbook.book.state.state_hash import HASH_MASK, stir

# The cells of a record
_HIGH: Final = 0  # the two halves of the digest
_LOW: Final = 1
_ORDER: Final = 2
_UNTIL: Final = 3
_OLDER: Final = 4
_WIDTH: Final = 5

_PAGE_BITS: Final = 8
_IN_PAGE: Final = 255  # the mask of these bits
_NONE: Final = -1  # as a serial number
_RECORDS_PER_BUCKET: Final = 2
_TIMES_FREE: Final = 16  # see ``admits``
_PART_OF_SHARE: Final = 16


@final
class _Page:
    __slots__ = ("cells", "owners")

    def __init__(self) -> None:
        self.cells = vec[i64]([0] * ((_IN_PAGE + 1) * _WIDTH))
        self.owners: Final[list[TraderState]] = []


@final
class Reservations:
    __slots__ = ("_buckets", "_first", "_key", "_mask", "_pages", "checksum", "count", "traders")

    def __init__(self) -> None:
        self.count: i64 = 0
        self.traders: i64 = 0  # that have a record
        self.checksum: i64 = 0  # of all records, for the state hash
        self._first: i64 = 0  # the serial number of the oldest record
        self._pages: Final[list[_Page]] = []
        self._buckets = vec[i64]([_NONE])
        self._mask: i64 = 0  # the fewest bits that number all buckets
        self._key: i64 = hash("reservations") & HASH_MASK

    def admits(self, trader: TraderState, capacity: i64) -> bool:
        """Return whether a trader may use another id.

        The first condition rejects the largest users first (the dynamic threshold of Choudhury and Hahne, 1998). The
        second one admits small users even if others have taken all, until their records end.
        """
        most = capacity // c.CAPACITY_PER_RESERVED
        own = trader.reserved
        return own < _TIMES_FREE * (most - self.count) or own * _PART_OF_SHARE * self.traders <= most

    def find(self, trader: TraderState, digest: tuple[i64, i64]) -> i64:
        """Return the order id of the trader's newest record with this digest, or 0."""
        high, low = digest
        serial = self._buckets[self._bucket_of(high, low)]
        while serial >= self._first:
            page, at = self._page_of(serial), (serial & _IN_PAGE) * _WIDTH
            cells = page.cells
            if cells[at + _HIGH] == high and cells[at + _LOW] == low and page.owners[serial & _IN_PAGE] is trader:
                return cells[at + _ORDER]
            serial = cells[at + _OLDER]
        return 0

    def add(self, trader: TraderState, digest: tuple[i64, i64], order_id: i64, until: i64) -> None:
        high, low = digest
        serial = self._first + self.count
        if serial & _IN_PAGE == 0:
            self._pages.append(_Page())
        page, at = self._page_of(serial), (serial & _IN_PAGE) * _WIDTH
        cells = page.cells
        cells[at + _HIGH], cells[at + _LOW], cells[at + _ORDER], cells[at + _UNTIL] = high, low, order_id, until
        page.owners.append(trader)
        self._link(serial)
        self._count(page, serial, 1)
        if self.count > _RECORDS_PER_BUCKET * len(self._buckets):
            self._split()

    def end_oldest(self, now: i64) -> TraderState | None:
        """Remove the oldest record if it is due, and return its trader."""
        if self.count == 0:
            return None
        page, serial = self._pages[0], self._first
        if page.cells[(serial & _IN_PAGE) * _WIDTH + _UNTIL] > now:
            return None
        self._count(page, serial, -1)
        self._first += 1
        if self._first & _IN_PAGE == 0:
            self._pages.pop(0)
        return page.owners[serial & _IN_PAGE]

    def rows(self, trader_indexes: dict[str, int]) -> Iterator[list[int]]:
        """Yield the index of the trader, the halves of the digest, the order id and the end, oldest first."""
        for serial in range(int(self._first), int(self._first + self.count)):
            yield self._row(serial, trader_indexes)

    def discard(self) -> bool:
        """Free some pages of a table that is no longer used. Return whether more remain."""
        del self._pages[-_IN_PAGE:]
        return bool(self._pages)

    def _row(self, serial: i64, trader_indexes: dict[str, int]) -> list[int]:
        page, at = self._page_of(serial), (serial & _IN_PAGE) * _WIDTH
        cells, index = page.cells, trader_indexes[page.owners[serial & _IN_PAGE].name]
        return [index, cells[at + _HIGH], cells[at + _LOW], cells[at + _ORDER], cells[at + _UNTIL]]

    def _page_of(self, serial: i64) -> _Page:
        return self._pages[(serial >> _PAGE_BITS) - (self._first >> _PAGE_BITS)]

    def _bucket_of(self, high: i64, low: i64) -> i64:
        bucket = (stir(stir(self._key, high), low) >> 24) & self._mask
        return bucket if bucket < len(self._buckets) else bucket & (self._mask >> 1)

    def _link(self, serial: i64) -> None:
        cells, at = self._page_of(serial).cells, (serial & _IN_PAGE) * _WIDTH
        bucket = self._bucket_of(cells[at + _HIGH], cells[at + _LOW])
        cells[at + _OLDER] = self._buckets[bucket]
        self._buckets[bucket] = serial

    def _split(self) -> None:
        """Add a bucket, and move its records to it from the bucket that has had them."""
        new: i64 = len(self._buckets)
        if new > self._mask:
            self._mask = 2 * self._mask + 1
        self._buckets = append(self._buckets, _NONE)
        old = new & (self._mask >> 1)
        serial = self._buckets[old]
        self._buckets[old] = _NONE
        chain: list[int] = []
        while serial >= self._first:
            chain.append(serial)
            serial = self._page_of(serial).cells[(serial & _IN_PAGE) * _WIDTH + _OLDER]
        while chain:
            self._link(chain.pop())

    def _count(self, page: _Page, serial: i64, change: i64) -> None:
        cells, at, trader = page.cells, (serial & _IN_PAGE) * _WIDTH, page.owners[serial & _IN_PAGE]
        if trader.reserved == 0 or trader.reserved + change == 0:
            self.traders += change
        trader.reserved += change
        self.count += change
        mixed = stir(stir(trader.text, cells[at + _HIGH]), cells[at + _LOW])
        mixed = stir(stir(mixed, cells[at + _ORDER]), cells[at + _UNTIL])
        self.checksum = (self.checksum + change * mixed) & HASH_MASK
