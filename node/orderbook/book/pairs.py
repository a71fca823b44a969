"""Pairs, the two sides of their books with sorted price levels, and their newest fills.

Both sides use the same code: a greater ``sign * price`` is a better price. The sign is +1 for bids and -1 for asks.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import Any, Final, final

from mypy_extensions import i64, mypyc_attr

from orderbook.book.constants import ASK, BID, FILL, MAX_INTEGER, MAX_LEVEL_TOTAL
from orderbook.book.orders import Level
from orderbook.book.state_hash import mix_fill, mix_integers, mix_text

_PAIR_SEED = 1
_INCREMENT_SEED = 3
_BLOCK_SIZE: Final = 128

FillRow = tuple[Any, ...]  # (log index, ordinal, event)


@final
class BookSide:
    """One side of a pair. The counters from ``accepted`` on are for metrics, and are not replicated."""

    __slots__ = (
        "accepted", "amended", "best", "cancelled", "code", "expired", "filled", "is_bid", "levels",
        "open_orders", "pair", "rejected", "sign", "text", "volume",
    )  # fmt: skip

    def __init__(self, pair: Pair, code: i64) -> None:
        self.pair: Final = pair
        self.code = code
        self.is_bid = code == BID
        self.sign: i64 = 1 if code == BID else -1
        self.text: i64 = pair.text
        self.levels: Final = PriceLevels(self.sign)
        self.best: Level | None = None  # of ``levels``
        self.open_orders: i64 = 0
        self.volume = 0  # open quantity of all levels; may exceed 64 bits
        self.accepted: i64 = 0
        self.filled: i64 = 0
        self.cancelled: i64 = 0
        self.expired: i64 = 0
        self.amended: i64 = 0
        self.rejected: i64 = 0

    def opposite(self) -> BookSide:
        return self.pair.asks if self.is_bid else self.pair.bids

    def is_reached(self, price: i64) -> bool:
        """Return whether an opposite order at ``price`` would trade with the best level."""
        best = self.best
        return best is not None and self.sign * best.price >= self.sign * price

    def grow(self, change: int) -> None:
        """Add to the volume. The argument is a Python integer, because a sum of ``i64`` could overflow."""
        self.volume += change

    def has_room(self, price: i64, quantity: i64, standing: i64) -> bool:
        """Return whether the total of a level fits into 63 bits after ``quantity`` replaces ``standing``."""
        added: int = quantity
        if self.volume + added <= MAX_LEVEL_TOTAL:
            return True
        level = self.levels.get(price)
        return level is None or level.total - standing <= MAX_LEVEL_TOTAL - quantity

    def level_at(self, price: i64) -> Level:
        """Return the level at a price. Add an empty one if there is none."""
        best = self.best
        if best is not None and best.price == price:
            return best
        level = self.levels.get_or_add(price)
        if best is None or self.sign * price > self.sign * best.price:
            self.best = level
        return level

    def drop(self, level: Level) -> None:
        """Remove a level that became empty."""
        self.levels.drop(level)
        if level is self.best:
            self.best = self.levels.best()


@final
class Pair:
    """A pair of assets with its limits, both sides of its book, and its newest fills.

    ``tick`` and ``lot`` are the units of price and quantity, as decimals. They never change.
    """

    __slots__ = (
        "asks", "bids", "encoded_name", "fills", "is_halted", "lot", "max_price", "max_quantity", "min_price", "name",
        "place", "text", "tick", "traded",
    )  # fmt: skip

    def __init__(self, name: str, place: i64, tick: str, lot: str, fills_kept: i64) -> None:
        self.name = name
        self.encoded_name: Final = name.encode()
        self.place = place  # in the order of definition, from 0
        self.tick = tick
        self.lot = lot
        self.text: i64 = mix_text(name, _PAIR_SEED)
        self.max_quantity: i64 = MAX_INTEGER
        self.min_price: i64 = 1
        self.max_price: i64 = MAX_INTEGER
        self.is_halted = False
        self.bids = BookSide(self, BID)
        self.asks = BookSide(self, ASK)
        self.fills = FillRing(fills_kept)
        self.traded = 0  # total quantity of all fills; for metrics

    def count_trade(self, quantity: int) -> None:
        self.traded += quantity

    def mixed(self) -> i64:
        """Return the pair's part of the state hash, without its orders."""
        increments: list[int] = [mix_text(self.tick, _INCREMENT_SEED), mix_text(self.lot, _INCREMENT_SEED)]
        limits: list[int] = [self.max_quantity, self.min_price, self.max_price, 1 if self.is_halted else 0]
        fills: list[int] = [self.fills.capacity, self.fills.count, self.fills.chain]
        return mix_integers([self.text, self.place, *increments, *limits, *fills])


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


@final
@mypyc_attr(acyclic=True)
class Trade:
    """The fields of a fill event, and its sequence. The tuple is only built if a query or a snapshot needs it."""

    __slots__ = (
        "ask", "ask_open", "ask_trader", "bid", "bid_open", "bid_trader", "index", "offset", "ordinal", "pair",
        "price", "quantity", "row", "taker_side", "time_ms",
    )  # fmt: skip

    def __init__(self) -> None:
        self.row: FillRow | None = None  # a restored trade has only this
        self.index: i64 = 0
        self.ordinal: i64 = 0
        self.offset: i64 = 0
        self.bid: i64 = 0
        self.ask: i64 = 0
        self.pair = ""
        self.price: i64 = 0
        self.quantity: i64 = 0
        self.taker_side: i64 = 0
        self.bid_open: i64 = 0
        self.ask_open: i64 = 0
        self.time_ms: i64 = 0
        self.bid_trader = ""
        self.ask_trader = ""

    def to_row(self) -> FillRow:
        if self.row is None:
            event = (
                FILL, self.offset, self.bid, self.ask, self.pair, self.price, self.quantity, self.taker_side,
                self.bid_open, self.ask_open, self.time_ms, self.bid_trader, self.ask_trader,
            )  # fmt: skip
            self.row = (self.index, self.ordinal, event)
        return self.row


@final
class FillRing:
    """The newest ``capacity`` fills of a pair. ``chain`` is a hash of all fills, including dropped ones."""

    __slots__ = ("capacity", "chain", "count", "items", "oldest")

    def __init__(self, capacity: i64) -> None:
        self.capacity = capacity
        self.items: list[Trade] = []
        self.oldest: i64 = 0  # position in ``items``
        self.count: i64 = 0  # including dropped fills
        self.chain: i64 = 0

    def next_slot(self) -> Trade:
        """Return the object for a new fill, which is reused in a full ring. Set its fields, then call ``commit``."""
        if self.capacity == 0:
            return Trade()
        if self.count < self.capacity:
            self.items.append(Trade())
            return self.items[-1]
        trade = self.items[self.oldest]
        trade.row = None
        self.oldest = (self.oldest + 1) % self.capacity
        return trade

    def commit(self, trade: Trade) -> None:
        self.count += 1
        self.chain = mix_fill(self.chain, trade.bid, trade.ask, trade.price, trade.quantity)

    def oldest_first(self) -> list[FillRow]:
        return [trade.to_row() for trade in self.items[self.oldest :] + self.items[: self.oldest]]

    def restore(self, rows: list[FillRow]) -> None:
        """Append fills of a snapshot, oldest first."""
        for row in rows:
            trade = Trade()
            trade.row = tuple(row)
            self.items.append(trade)
