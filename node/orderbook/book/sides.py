"""Pairs and the two sides of their books.

Both sides use the same code: a greater ``sign * price`` is a better price. The sign is +1 for bids and -1 for asks.
"""

from __future__ import annotations

from typing import Final, final

from mypy_extensions import i64

from orderbook.book.constants import ASK, BID, MAX_INTEGER, MAX_LEVEL_TOTAL
from orderbook.book.orders import Level
from orderbook.book.price_levels import PriceLevels
from orderbook.book.state_hash import mix_integers, mix_text
from orderbook.book.trades import FillRing

_PAIR_SEED = 1
_INCREMENT_SEED = 3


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
