"""The price levels of one side of a book, sorted by price.

The levels are stored in blocks, from the worst price to the best. Most orders arrive and leave near the best price,
at the end of the last block. Adding or removing a level moves only the levels behind it in the same block.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import Final, final

from mypy_extensions import i64

from orderbook.book.orders import Level

_BLOCK_SIZE: Final = 128


@final
class PriceLevels:
    """``sign`` is 1 if the highest price is the best (bids), and -1 if the lowest is (asks)."""

    __slots__ = ("blocks", "count", "sign")

    def __init__(self, sign: i64) -> None:
        self.sign = sign
        self.count: i64 = 0
        self.blocks: list[list[Level]] = [[]]  # only the last block may be empty

    def __len__(self) -> int:
        return self.count

    def best(self) -> Level | None:
        block = self.blocks[-1]
        return block[-1] if block else None

    def best_first(self) -> Iterator[Level]:
        """Iterate over the levels from the best price on. The levels must not change meanwhile."""
        return chain.from_iterable(map(reversed, reversed(self.blocks)))

    def get(self, price: i64) -> Level | None:
        block = self.blocks[self._block_of(price)]
        place = self._place_in(block, price)
        if place < len(block):
            level = block[place]
            if level.price == price:
                return level
        return None

    def get_or_add(self, price: i64) -> Level:
        """Return the level at a price. Add an empty one if there is none."""
        number = self._block_of(price)
        block = self.blocks[number]
        place = self._place_in(block, price)
        if place < len(block):
            found = block[place]
            if found.price == price:
                return found
        level = Level(price)
        block.insert(place, level)
        self.count += 1
        if len(block) > _BLOCK_SIZE:
            middle: i64 = _BLOCK_SIZE // 2
            self.blocks.insert(number + 1, block[middle:])
            del block[middle:]
        return level

    def drop(self, level: Level) -> None:
        """Remove a level."""
        number = self._block_of(level.price)
        block = self.blocks[number]
        del block[self._place_in(block, level.price)]
        self.count -= 1
        if not block and len(self.blocks) > 1:
            del self.blocks[number]

    def _block_of(self, price: i64) -> i64:
        """Return the position of the block for a price: the last one that does not begin with a better price."""
        blocks = self.blocks
        rank = self.sign * price
        low: i64 = 0
        high: i64 = len(blocks) - 1
        if high == 0 or self.sign * blocks[high][0].price <= rank:
            return high
        while low < high:
            middle = (low + high + 1) >> 1
            if self.sign * blocks[middle][0].price <= rank:
                low = middle
            else:
                high = middle - 1
        return low

    def _place_in(self, block: list[Level], price: i64) -> i64:
        """Return the position of a price in its block: the number of levels with a worse price."""
        rank = self.sign * price
        low: i64 = 0
        high: i64 = len(block)
        while low < high:
            middle = (low + high) >> 1
            if self.sign * block[middle].price < rank:
                low = middle + 1
            else:
                high = middle
        return low
