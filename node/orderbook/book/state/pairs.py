"""Pairs, the two sides of their books with sorted price levels, and their newest fills.

Both sides use the same code: a greater ``sign * price`` is a better price. The sign is +1 for bids and -1 for asks.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, final

from librt.strings import BytesWriter, write_i64_be
from librt.vecs import append, pop, vec
from mypy_extensions import i64, mypyc_attr

from orderbook.book.messages.constants import ASK, BID, FILL, MAX_INTEGER, MAX_LEVEL_TOTAL
from orderbook.book.state.amounts import points_down, product
from orderbook.book.state.orders import Level, pack_text
from orderbook.book.state.state_hash import mix_chain, mix_integers, mix_text
from orderbook.book.state.stops import Stops

_PAIR_SEED = 1
_INCREMENT_SEED = 3
_BLOCK_SIZE: Final = 40
_PREFETCHED: Final = 16  # fills
_RATE_BITS: Final = 20

FillRow = tuple[Any, ...]  # (log index, ordinal, event)


def fee_rates(maker: i64, taker: i64) -> i64:
    """Combine two rates in millionths into one integer, because every order stores them."""
    return maker << _RATE_BITS | taker


def maker_rate(rates: i64) -> i64:
    return rates >> _RATE_BITS


def taker_rate(rates: i64) -> i64:
    return rates & ((1 << _RATE_BITS) - 1)


@final
class BookSide:
    """One side of a pair. The counters from ``accepted`` on are for metrics, and are not replicated."""

    __slots__ = (
        "accepted", "amended", "best", "cancelled", "code", "expired", "filled", "gives", "is_bid",
        "levels", "open_orders", "packed_name", "pair", "rejected", "sign", "text", "volume",
    )  # fmt: skip

    def __init__(self, pair: Pair, code: i64) -> None:
        self.pair: Final = pair
        self.code = code
        self.is_bid = code == BID
        self.sign: i64 = 1 if code == BID else -1
        self.text: i64 = pair.text
        self.packed_name: Final[bytes] = pair.packed_name + bytes([code])  # the fields pair and side of an event
        self.levels: Final = PriceLevels(self.sign)
        self.best: Level | None = None  # of ``levels``
        self.open_orders: i64 = 0
        self.volume = 0  # open quantity of all levels; may exceed 64 bits
        self.gives: i64 = 0  # with accounts, the index of the asset that its orders hold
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

    def no_limit(self) -> i64:
        """Return the price of a market order that nothing limits."""
        return MAX_INTEGER if self.is_bid else 1

    def limit_within(self, worst: i64, centre: i64) -> i64:
        """Return the tightest of a price of this side, the band, and the collar around ``centre``."""
        low, high = self.pair.collar(centre)
        if self.is_bid:
            return min(worst, high, self.pair.max_price)
        return max(worst, low, self.pair.min_price)

    def grow(self, change: int) -> None:
        """Add to the volume. The argument is a Python integer, because a sum of ``i64`` could overflow."""
        self.volume += change

    def level_admits(self, price: i64, quantity: i64, standing: i64) -> bool:
        """Return whether the total of a level is within its limit after ``quantity`` replaces ``standing``."""
        if self.volume < MAX_INTEGER:  # far from the limit
            return True
        level = self.levels.get(price)
        if level is None:
            return True
        return level.total - standing <= MAX_LEVEL_TOTAL - quantity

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

    ``tick`` and ``lot`` are the units of price and quantity, as decimals. They never change. A pair that is listed
    again gets a new object with a greater ``revision``, which links to the ``previous`` one.
    """

    __slots__ = (
        "asks",
        "base_units",
        "bids",
        "collar_bps",
        "fee_rates",
        "fills",
        "has_earlier_fills",
        "index",
        "is_delisted",
        "is_halted",
        "last_price",
        "last_trade_id",
        "lot",
        "max_price",
        "max_quantity",
        "max_value",
        "min_price",
        "min_quantity",
        "min_value",
        "name",
        "packed_name",
        "prevent_self_trade",
        "previous",
        "quote_units",
        "reference_price",
        "revision",
        "stops",
        "text",
        "tick",
        "traded",
        "triggered",
    )  # fmt: skip

    def __init__(self, name: str, index: i64, tick: str, lot: str, fills_kept: i64) -> None:
        self.name = name
        self.packed_name: Final = pack_text(name)
        self.index = index  # in the order of definition, from 0
        self.tick = tick
        self.lot = lot
        self.text: i64 = mix_text(name, _PAIR_SEED)
        self.max_quantity: i64 = MAX_INTEGER
        self.min_price: i64 = 1
        self.max_price: i64 = MAX_INTEGER
        self.is_halted = False
        self.is_delisted = False  # then it is halted too
        self.revision: i64 = 0
        self.previous: Pair | None = None
        self.has_earlier_fills = False  # in a previous revision
        self.prevent_self_trade = False
        self.max_value: i64 = 0  # 0 means none, here and in the next six
        self.min_value: i64 = 0
        self.min_quantity: i64 = 0
        self.collar_bps: i64 = 0
        self.reference_price: i64 = 0  # until the next fill
        self.fee_rates: i64 = 0
        self.last_price: i64 = 0
        self.last_trade_id: i64 = 0  # or the book's ``trade_floor``
        self.base_units: i64 = 1  # in a lot
        self.quote_units: i64 = 1  # in a tick times a lot
        self.stops: Final = Stops()
        self.bids: Final = BookSide(self, BID)
        self.asks: Final = BookSide(self, ASK)
        self.fills: Final = FillRing(fills_kept)
        self.traded = 0  # total quantity of all fills; for metrics
        self.triggered: i64 = 0  # stops that started; for metrics

    def has_traded(self) -> bool:
        """Return whether this revision or an earlier one has a fill."""
        return self.has_earlier_fills or self.fills.count != 0

    def is_freed(self) -> bool:
        """Return whether other pairs may have a name that collides with this one."""
        return self.is_delisted and not self.has_traded()

    def revisions(self) -> list[Pair]:
        """Return all definitions of this name through this one, oldest first."""
        found: list[Pair] = []
        pair: Pair | None = self
        while pair is not None:
            found.append(pair)
            pair = pair.previous
        return found[::-1]

    def value_of(self, price: i64, quantity: i64) -> i64:
        """Return a value in quote units; see ``product``."""
        return product(product(price, quantity), self.quote_units)

    def in_band(self, price: i64) -> bool:
        return self.min_price <= price <= self.max_price

    def centre(self) -> i64:
        """Return the present centre of the collar, or 0."""
        return self.reference_price or self.last_price

    def collar(self, centre: i64) -> tuple[i64, i64]:
        """Return the lowest and the highest price that the collar allows around a centre."""
        if self.collar_bps == 0 or centre == 0:
            return 1, MAX_INTEGER
        width = points_down(centre, self.collar_bps) or 1
        return centre - width, centre + width

    def in_collar(self, price: i64) -> bool:
        if self.collar_bps == 0:
            return True
        low, high = self.collar(self.centre())
        return low <= price <= high

    def controls(self) -> list[Any]:
        """Return the settings from ``max_value`` on, in the order of ``PairSpec``."""
        fees = (maker_rate(self.fee_rates), taker_rate(self.fee_rates))
        least = (self.min_quantity, self.min_value)
        return [self.max_value, self.collar_bps, self.reference_price, *fees, *least, self.prevent_self_trade]

    def set_controls(self, controls: list[Any]) -> None:
        self.max_value, self.collar_bps, self.reference_price, maker, taker, *rest = controls
        self.min_quantity, self.min_value, self.prevent_self_trade = rest
        self.fee_rates = fee_rates(maker, taker)

    def count_trade(self, quantity: int) -> None:
        self.traded += quantity

    def state_hash(self) -> i64:
        """Return the pair's part of the state hash, without its orders."""
        increments: list[int] = [mix_text(self.tick, _INCREMENT_SEED), mix_text(self.lot, _INCREMENT_SEED)]
        limits: list[int] = [self.max_quantity, self.min_price, self.max_price, 1 if self.is_halted else 0]
        limits += [1 if self.is_delisted else 0, self.revision]
        fills: list[int] = [self.fills.capacity, self.fills.count, self.fills.chain]
        trading: list[int] = [*self.controls(), self.last_price, self.last_trade_id, self.stops.state_hash()]
        return mix_integers([self.text, self.index, *increments, *limits, *fills, *trading])


@final
@mypyc_attr(acyclic=True)
class _Block:
    """Adjacent levels, from the worst price to the best. A search reads only their ``ranks``, to save cache misses."""

    __slots__ = ("levels", "ranks")

    def __init__(self, levels: list[Level], ranks: vec[i64]) -> None:
        self.levels: Final = levels
        self.ranks = ranks

    def index_of(self, rank: i64) -> i64:
        """Return the position of the last level with at most this rank, or -1."""
        ranks = self.ranks
        index: i64 = len(self.levels) - 1  # loads the list while the search waits for the ranks
        while index >= 0 and ranks[index] > rank:
            index -= 1
        return index


@final
class PriceLevels:
    """The levels of one side, in blocks that are sorted by rank: ``sign * price``.

    Most orders arrive and leave near the best price, at the end of the last block. Adding or removing a level moves
    only the levels behind it in the same block.
    """

    __slots__ = ("_blocks", "_floors", "count", "sign")

    def __init__(self, sign: i64) -> None:
        self.sign = sign
        self.count: i64 = 0
        self._blocks: Final = [_Block([], vec[i64]())]  # a block is empty only if there is no other
        self._floors = vec[i64]()  # the lowest rank that belongs into each block after the first

    def __len__(self) -> int:
        return self.count

    def best(self) -> Level | None:
        return self._blocks[-1].levels[-1] if self.count else None

    def best_first(self) -> Iterator[Level]:
        """Iterate over the levels from the best price on. The levels must not change meanwhile."""
        for block in reversed(self._blocks):
            yield from reversed(block.levels)

    def packed(self) -> bytes:
        """Return a copy of the levels, best first, each as a ``queries.PACKED_LEVEL``."""
        out = BytesWriter()
        for block in reversed(self._blocks):
            for level in reversed(block.levels):
                write_i64_be(out, level.price)
                write_i64_be(out, level.total)
                write_i64_be(out, level.count)
        return out.getvalue()

    def get(self, price: i64) -> Level | None:
        rank = self.sign * price
        block = self._blocks[self._block_of(rank)]
        index = block.index_of(rank)
        return block.levels[index] if index >= 0 and block.ranks[index] == rank else None

    def get_or_add(self, price: i64) -> Level:
        """Return the level at a price. Add an empty one if there is none."""
        rank = self.sign * price
        number = self._block_of(rank)
        block = self._blocks[number]
        index = block.index_of(rank)
        if index >= 0 and block.ranks[index] == rank:
            return block.levels[index]
        level = Level(price)
        block.levels.insert(index + 1, level)
        block.ranks = _insert(block.ranks, index + 1, rank)
        self.count += 1
        if len(block.ranks) == _BLOCK_SIZE:
            self._split(number)
        return level

    def drop(self, level: Level) -> None:
        """Remove a level."""
        rank = self.sign * level.price
        number = self._block_of(rank)
        block = self._blocks[number]
        index = block.index_of(rank)
        block.levels.pop(index)
        block.ranks = pop(block.ranks, index)[0]
        self.count -= 1
        if not block.levels and self.count:
            del self._blocks[number]
            self._floors = pop(self._floors, max(number - 1, 0))[0]

    def _block_of(self, rank: i64) -> i64:
        """Return the position of the block for a rank."""
        floors = self._floors
        low: i64 = 0
        length: i64 = len(floors) + 1
        while length > 1:  # this form of a binary search compiles without an unpredictable branch
            half = length >> 1
            middle = low + half
            if floors[middle - 1] <= rank:
                low = middle
            length -= half
        return low

    def _split(self, number: i64) -> None:
        block = self._blocks[number]
        half: i64 = _BLOCK_SIZE // 2
        self._blocks[number] = _Block(block.levels[:half], block.ranks[:half])
        self._blocks.insert(number + 1, _Block(block.levels[half:], block.ranks[half:]))
        self._floors = _insert(self._floors, number, block.ranks[half])


def _insert(values: vec[i64], index: i64, value: i64) -> vec[i64]:
    """Insert a value. As with ``append``, the result replaces ``values``."""
    at: i64 = len(values)
    values = append(values, value)
    while at > index:
        values[at] = values[at - 1]
        at -= 1
    values[index] = value
    return values


@final
@mypyc_attr(acyclic=True)
class Trade:
    """The fields of a fill event, and its sequence. The tuple is only built if a query or a snapshot needs it."""

    __slots__ = (
        "ask", "ask_open", "ask_trader", "bid", "bid_open", "bid_trader", "index", "number", "offset", "ordinal",
        "pair", "price", "quantity", "row", "taker_side", "time_ms",
    )  # fmt: skip

    def __init__(self) -> None:
        self.row: FillRow | None = None  # a restored trade has only this
        self.number: i64 = 0  # the trade id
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
                self.bid_open, self.ask_open, self.time_ms, self.bid_trader, self.ask_trader, self.number,
            )  # fmt: skip
            self.row = (self.index, self.ordinal, event)
        return self.row


@final
class FillRing:
    """The newest ``capacity`` fills of a pair. ``chain`` is a hash of all fills, including dropped ones."""

    __slots__ = ("_loaded", "capacity", "chain", "count", "items", "oldest")

    def __init__(self, capacity: i64) -> None:
        self.capacity = capacity
        self.items: list[Trade] = []
        self.oldest: i64 = 0  # position in ``items``
        self.count: i64 = 0  # including dropped fills
        self.chain: i64 = 0
        self._loaded: i64 = 0  # keeps the C compiler from removing the reads of ``_prefetch``

    def next_slot(self) -> Trade:
        """Return the object for a new fill, which is reused in a full ring. Set its fields, then call ``commit``."""
        if self.capacity == 0:
            return Trade()
        if self.count < self.capacity:
            self.items.append(Trade())
            return self.items[-1]
        if self.oldest % _PREFETCHED == 0:
            self._prefetch()
        trade = self.items[self.oldest]
        trade.row = None
        self.oldest = (self.oldest + 1) % self.capacity
        return trade

    def _prefetch(self) -> None:
        """Load the objects for the next fills together, so that their cache misses overlap."""
        for index in range(self.oldest, min(self.oldest + _PREFETCHED, self.capacity)):
            trade = self.items[index]
            self._loaded ^= trade.bid ^ trade.time_ms

    def commit(self, trade: Trade) -> None:
        self.count += 1
        self.chain = mix_chain(self.chain, trade.bid, trade.ask, trade.price, trade.quantity)

    def oldest_first(self) -> list[FillRow]:
        return [trade.to_row() for trade in self.items[self.oldest :] + self.items[: self.oldest]]

    def restore(self, rows: list[FillRow]) -> None:
        """Append fills of a snapshot, oldest first."""
        for row in rows:
            trade = Trade()
            trade.row = tuple(row)
            self.items.append(trade)
