"""Orders and the doubly linked lists that contain them.

An open order is in up to three lists: those of its price level, its trader and its session. The links are fields of the
order, so removing it takes constant time. All lists are sorted by arrival. An order that loses its priority through an
amend moves to the end of each.

Removing an order clears its links, so reference counting frees it at once. The compiled classes are invisible to
garbage collection (``acyclic``). Therefore the orders of a discarded book must be passed to ``release``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, final

from mypy_extensions import i64, mypyc_attr

from orderbook.book.constants import ALLOW, BID, FIXSTR, GTC, LIMIT, MARKET, NEVER, STR_32
from orderbook.book.state_hash import HASH_MASK, mix_integers, mix_order, mix_text

if TYPE_CHECKING:
    from orderbook.book.pairs import BookSide

_TRADER_SEED = 2


def pack_text(text: str) -> bytes:
    """Encode a string for events. Traders and pairs store their names in this form."""
    encoded = text.encode("utf-8", "surrogatepass")
    if len(encoded) < 32:
        return (FIXSTR + len(encoded)).to_bytes(1, "big") + encoded
    return bytes([STR_32]) + len(encoded).to_bytes(4, "big") + encoded


@final
@mypyc_attr(acyclic=True)
class Trader:
    """The orders, limits and rate window of a trader. The book removes idle traders."""

    __slots__ = (
        "contribution",
        "first",
        "is_dirty",
        "is_registered",
        "last",
        "max_open_orders",
        "name",
        "open_orders",
        "packed_name",
        "rate_commands",
        "rate_window_ms",
        "text",
        "window_count",
        "window_end",
    )  # fmt: skip

    def __init__(self, name: str) -> None:
        self.name: Final = name
        self.packed_name: Final = pack_text(name)
        self.text: i64 = mix_text(name, _TRADER_SEED)
        self.open_orders: i64 = 0
        self.first: LiveOrder | None = None
        self.last: LiveOrder | None = None
        self.max_open_orders: i64 = -1  # individual limits; -1 selects the default
        self.rate_commands: i64 = -1
        self.rate_window_ms: i64 = -1
        self.window_end: i64 = 0  # 0: no window is open
        self.window_count: i64 = 0
        self.contribution: i64 = 0  # to the state hash
        self.is_dirty = False
        self.is_registered = False

    def has_limits(self) -> bool:
        return self.max_open_orders >= 0 or self.rate_commands >= 0 or self.rate_window_ms >= 0

    def is_idle(self) -> bool:
        return self.open_orders == 0 and self.window_end == 0 and not self.has_limits()

    def mixed(self) -> i64:
        """Return the trader's part of the state hash, without its orders."""
        if self.window_end == 0 and not self.has_limits():
            return 0
        limits: list[int] = [self.max_open_orders + 1, self.rate_commands + 1, self.rate_window_ms + 1]
        return mix_integers([self.text, *limits, self.window_end, self.window_count])

    def append(self, order: LiveOrder) -> None:
        last = self.last
        order.trader_previous = last
        if last is None:
            self.first = order
        else:
            last.trader_next = order
        self.last = order
        self.open_orders += 1

    def unlink(self, order: LiveOrder) -> None:
        before = order.trader_previous
        after = order.trader_next
        if before is None:
            self.first = after
        else:
            before.trader_next = after
            order.trader_previous = None
        if after is None:
            self.last = before
        else:
            after.trader_previous = before
            order.trader_next = None
        self.open_orders -= 1


@final
@mypyc_attr(acyclic=True)
class Session:
    """The live orders that were placed in one session."""

    __slots__ = ("first", "id", "last")

    def __init__(self, id: i64) -> None:
        self.id = id
        self.first: LiveOrder | None = None
        self.last: LiveOrder | None = None

    def append(self, order: LiveOrder) -> None:
        last = self.last
        order.session_previous = last
        if last is None:
            self.first = order
        else:
            last.session_next = order
        self.last = order

    def unlink(self, order: LiveOrder) -> None:
        before = order.session_previous
        after = order.session_next
        if before is None:
            self.first = after
        else:
            before.session_next = after
            order.session_previous = None
        if after is None:
            self.last = before
        else:
            after.session_previous = before
            order.session_next = None


@final
@mypyc_attr(acyclic=True, free_list_len=1)
class Level:
    """The orders at one price, in the order of arrival."""

    __slots__ = ("count", "first", "last", "price", "total")

    def __init__(self, price: i64) -> None:
        self.price = price
        self.total: i64 = 0  # open quantity
        self.count: i64 = 0
        self.first: LiveOrder | None = None
        self.last: LiveOrder | None = None

    def append(self, order: LiveOrder) -> None:
        last = self.last
        order.previous = last
        if last is None:
            self.first = order
        else:
            last.next = order
        self.last = order
        order.level = self
        self.total += order.open
        self.count += 1

    def unlink(self, order: LiveOrder) -> None:
        before = order.previous
        after = order.next
        if before is None:
            self.first = after
        else:
            before.next = after
            order.previous = None
        if after is None:
            self.last = before
        else:
            after.previous = before
            order.next = None
        order.level = None
        self.total -= order.open
        self.count -= 1


@final
@mypyc_attr(acyclic=True, free_list_len=1)
class LiveOrder:
    """An order that is matching or resting. ``quantity`` is its total, and ``quantity - open`` is filled."""

    __slots__ = (
        "arrival", "contribution", "expiry", "index_next", "kind", "level", "next", "number", "open", "post_only",
        "previous", "price", "quantity", "self_trade", "session", "session_next", "session_previous", "side",
        "time_in_force", "trader", "trader_next", "trader_previous",
    )  # fmt: skip

    def __init__(self, side: BookSide, trader: Trader) -> None:
        # Fields that are used together are adjacent, to reduce cache misses.
        self.previous: LiveOrder | None = None
        self.next: LiveOrder | None = None
        self.trader_previous: LiveOrder | None = None
        self.trader_next: LiveOrder | None = None
        self.number: i64 = 0  # the id
        self.index_next: LiveOrder | None = None  # see ``order_index``
        self.side: Final = side
        self.trader: Final = trader
        self.level: Level | None = None  # None unless it is in the book
        self.session: Session | None = None
        self.open: i64 = 0
        self.expiry: i64 = NEVER
        self.contribution: i64 = 0  # to the state hash
        self.quantity: i64 = 0
        self.price: i64 = 0
        self.session_previous: LiveOrder | None = None
        self.session_next: LiveOrder | None = None
        self.arrival: i64 = 0
        self.kind: i64 = LIMIT
        self.time_in_force: i64 = GTC
        self.self_trade: i64 = ALLOW
        self.post_only = False

    def limit_price(self) -> i64:
        """Return the price that the trader gave, or 0 for a market order."""
        if self.kind == MARKET:
            return 0
        return self.price

    def mixed(self) -> i64:
        """Return the order's part of the state hash."""
        session = self.session
        number: i64 = 0
        if session is not None:
            number = session.id
        terms: i64 = self.self_trade + (8 if self.post_only else 0) + (16 if self.side.code == BID else 32)
        rest: i64 = ((self.side.text + self.trader.text) & HASH_MASK) ^ terms
        return mix_order(self.number, self.price, self.open, self.quantity, self.arrival, self.expiry, number, rest)


def release(orders: list[LiveOrder]) -> None:
    """Clear all links of the orders of a discarded book, so that they are freed."""
    for order in orders:
        level = order.level
        if level is not None:
            level.first = level.last = None
        session = order.session
        if session is not None:
            session.first = session.last = None
        trader = order.trader
        trader.first = trader.last = None
        order.level = None
        order.session = None
        order.previous = order.next = order.index_next = None
        order.trader_previous = order.trader_next = None
        order.session_previous = order.session_next = None
