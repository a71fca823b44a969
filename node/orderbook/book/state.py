"""The state of the engine, and the operations that change it.

Every order enters through ``add`` and leaves through ``remove``, and ``rehash`` follows each change of its quantity.
This keeps the index, levels, traders, sessions, expiries and the state hash consistent.

Every order has an arrival number. An order that loses its priority is removed and added with a new number. A snapshot
lists the orders by arrival, so a restore rebuilds all queues by adding them in that order.
"""

from __future__ import annotations

from collections.abc import Sequence
from heapq import heapify, heappop, heappush
from typing import Any, Final, final

from mypy_extensions import i64

from orderbook.book.command_reader import CommandReader, Name
from orderbook.book.constants import (
    BOOK_FULL,
    EXPIRIES_PER_BATCH,
    EXPIRY_BYTES,
    LAST_REASON,
    LEVEL_BYTES,
    MATCHES_PER_BATCH,
    MAX_CHOSEN_ID,
    NEVER,
    OK,
    ORDER_BYTES,
    SEARCH_STEPS_PER_BATCH,
    SHARE_OF_BOOK_FULL,
    TOO_MANY_OPEN_ORDERS,
    TRADER_BYTES,
)
from orderbook.book.event_writer import EventWriter
from orderbook.book.order_index import OrderIndex
from orderbook.book.orders import Level, LiveOrder, Session, Trader
from orderbook.book.pairs import Pair
from orderbook.book.pending_cancels import PendingCancels
from orderbook.book.state_hash import HASH_MASK, mix_integers

_FEW_STALE: Final = 64
_MANY_DIRTY: Final = 4096


@final
class Book:
    """The replicated state, followed by the context of the batch that is being applied."""

    __slots__ = (
        "arrivals", "base", "commands", "dirty", "elapsed", "events", "expiries", "index", "is_halted", "matches_left",
        "matches_limit", "max_open_orders", "next_id", "now", "orders", "orders_hash", "overdue", "pairs", "pending",
        "principal", "rate_commands", "rate_window_ms", "rejected", "role", "room", "search_steps_left", "session",
        "sessions", "size", "stale", "traders", "traders_hash", "unfinished", "windows",
    )  # fmt: skip

    def __init__(self) -> None:
        self.pairs: Final[dict[str, Pair]] = {}
        self.orders: Final = OrderIndex()
        self.traders: Final[dict[str, Trader]] = {}
        self.sessions: dict[i64, Session] = {}
        self.expiries: list[tuple[int, int, LiveOrder]] = []  # heap of (expiry, arrival, order)
        self.stale: i64 = 0  # items of ``expiries`` for removed or moved orders; never the first item
        self.pending: Final = PendingCancels()
        self.unfinished: Final[dict[str, LiveOrder]] = {}  # by pair: the order that continues in the next entries
        self.windows: list[tuple[int, str]] = []  # heap of (end of a rate window, trader)
        self.size: i64 = 0  # approximate memory of orders, price levels and traders, in bytes
        self.arrivals: i64 = 0
        self.next_id: i64 = MAX_CHOSEN_ID + 1
        self.is_halted = False
        self.max_open_orders: i64 = 0  # default limits of a trader; 0 means unlimited
        self.rate_commands: i64 = 0
        self.rate_window_ms: i64 = 1000
        self.orders_hash: i64 = 0
        self.traders_hash: i64 = 0
        self.dirty: list[Trader] = []  # changed since ``traders_hash`` was updated
        self.rejected = [0] * (LAST_REASON + 1)  # commands rejected, by reason; for metrics
        # The batch that is being applied
        self.commands: Final = CommandReader()
        self.events: Final = EventWriter()
        self.now: i64 = 0  # log time
        self.elapsed: i64 = 0  # elapsed time
        self.index: i64 = -1
        self.base: i64 = 0  # ordinal of the first event of this call within its entry
        self.principal = self.commands.intern("")
        self.role: i64 = 0
        self.session: Session | None = None
        self.room: i64 = 0  # new resting orders are rejected when ``size`` reaches this
        self.overdue = False  # some resting orders are due or have a pending cancel
        self.search_steps_left: i64 = SEARCH_STEPS_PER_BATCH
        self.matches_limit: i64 = MATCHES_PER_BATCH
        self.matches_left: i64 = MATCHES_PER_BATCH

    def begin(self, index: i64, now_ms: i64, elapsed_ms: i64) -> None:
        """Start a call of the state machine. Events are numbered through all calls for the same entry."""
        if index != self.index:
            self.index = index
            self.base = 0
            self.renew_budgets()
        self.now = now_ms
        self.elapsed = elapsed_ms

    def renew_budgets(self) -> None:
        self.search_steps_left = SEARCH_STEPS_PER_BATCH
        self.matches_left = self.matches_limit
        self.pending.left = self.pending.limit

    def act_for(self, principal: str, role: i64, session: i64, room: i64) -> None:
        """Set the sender of the following commands, and the memory up to which they may fill the book."""
        self.principal = self.commands.intern(principal)
        self.role = role
        self.session = self._session_for(session)
        self.room = room

    def end(self) -> Sequence[tuple[Any, ...]]:
        """Finish a call of the state machine, and return its events."""
        self.base += self.events.count
        return self.events.take()

    def state_hash(self) -> int:
        """Return the hash of the replicated state, 1 .. 2^62 - 1."""
        self._settle_all()
        settings: list[int] = [self.max_open_orders, self.rate_commands, self.rate_window_ms]
        counters: list[int] = [self.arrivals, self.next_id, 1 if self.is_halted else 0]
        total = (self.orders_hash + self.traders_hash) & HASH_MASK
        total = (total + mix_integers(settings + counters)) & HASH_MASK
        for pair in self.pairs.values():
            total = (total + pair.mixed()) & HASH_MASK
        for order in self.unfinished.values():
            total = (total + mix_integers([order.number, order.kind, order.time_in_force])) & HASH_MASK
        total = (total + self.pending.mixed()) & HASH_MASK
        return total or 1

    def pair_of(self, name: Name) -> Pair | None:
        if name.pair is None:  # pairs are never removed
            name.pair = self.pairs.get(name.text)
        return name.pair

    # Orders

    def add(self, order: LiveOrder) -> None:
        """Add an order to the end of its price level."""
        self.arrivals += 1
        order.arrival = self.arrivals
        self.link(order, order.side.level_at(order.price))

    def add_unfinished(self, order: LiveOrder) -> None:
        """Store an order that continues in the next entries. It gets a separate level outside of the book."""
        self.arrivals += 1
        order.arrival = self.arrivals
        self.link_unfinished(order)

    def link_unfinished(self, order: LiveOrder) -> None:
        self.unfinished[order.side.pair.name] = order
        self.link(order, Level(order.price))

    def is_unfinished(self, order: LiveOrder) -> bool:
        return bool(self.unfinished) and self.unfinished.get(order.side.pair.name) is order

    def link(self, order: LiveOrder, level: Level) -> None:
        """Put an order that has its arrival number into all lists and indexes."""
        side = order.side
        level.append(order)
        self.size += ORDER_BYTES
        if level.count == 1:
            self.size += LEVEL_BYTES
        side.open_orders += 1
        side.grow(order.open)
        trader = order.trader
        if not trader.is_registered:
            self.register(trader)
        trader.append(order)
        session = order.session
        if session is not None:
            if session.first is None:
                self.sessions[session.id] = session
            session.append(order)
        self.orders.add(order)
        if order.expiry != NEVER:
            heappush(self.expiries, (order.expiry, order.arrival, order))
            self.size += EXPIRY_BYTES
        contribution = order.mixed()
        order.contribution = contribution
        self.orders_hash = (self.orders_hash + contribution) & HASH_MASK

    def remove(self, order: LiveOrder) -> None:
        """Remove an order from all lists and indexes. Its ``open`` stays unchanged."""
        level = order.level
        assert level is not None
        level.unlink(order)
        self.size -= ORDER_BYTES
        side = order.side
        side.open_orders -= 1
        side.grow(-order.open)
        if level.count == 0:
            self.size -= LEVEL_BYTES
            if self.is_unfinished(order):
                del self.unfinished[side.pair.name]
            else:
                side.drop(level)
        if self.pending.traders:
            self.pending.leaving(order)
        trader = order.trader
        trader.unlink(order)
        if trader.open_orders == 0:
            self.forget_idle(trader)
        session = order.session
        if session is not None:
            session.unlink(order)
            if session.first is None:
                del self.sessions[session.id]
        self.orders.drop(order)
        self.orders_hash = (self.orders_hash - order.contribution) & HASH_MASK
        if order.expiry != NEVER:
            self.size -= EXPIRY_BYTES
            self.stale += 1
            self._drop_stale()

    def resize(self, order: LiveOrder, quantity: i64) -> None:
        """Change the total quantity of a resting order without changing its priority."""
        change: i64 = quantity - order.quantity
        order.quantity = quantity
        order.open += change
        level = order.level
        assert level is not None
        level.total += change
        order.side.grow(change)
        self.rehash(order)

    def rehash(self, order: LiveOrder) -> None:
        """Update the state hash after the quantity of a resting order has changed."""
        contribution = order.mixed()
        self.orders_hash = (self.orders_hash - order.contribution + contribution) & HASH_MASK
        order.contribution = contribution

    def _session_for(self, id: i64) -> Session | None:
        if id == 0:
            return None
        session = self.sessions.get(id)
        return Session(id) if session is None else session

    def orders_of(self, name: str, pair: str | None, after: tuple[int, int] | None, limit: i64) -> list[LiveOrder]:
        """Return the first ``limit`` orders of a trader in one or all pairs, sorted by arrival.

        ``after`` is (id, arrival number) of an order. If it is given, only later orders are returned.
        """
        trader = self.traders.get(name)
        order = None if trader is None else trader.first
        if after is not None and trader is not None:
            arrival: i64 = after[1]
            known = self.orders.get(after[0])
            if known is not None and known.trader is trader and known.arrival == arrival:
                order = known.trader_next
            while order is not None and order.arrival <= arrival:
                order = order.trader_next
        found: list[LiveOrder] = []
        while order is not None and len(found) < limit:
            if pair is None or pair == order.side.pair.name:
                found.append(order)
            order = order.trader_next
        return found

    # Expiries

    def next_deadline(self) -> int | None:
        if self.pending.is_under_way() or self._can_continue_matching():
            return self.now
        return self.expiries[0][0] if self.expiries else None

    def _can_continue_matching(self) -> bool:
        if not self.unfinished or self.is_halted:
            return False
        return any(not order.side.pair.is_halted for order in self.unfinished.values())

    def due(self) -> LiveOrder | None:
        """Return the next order to expire, if one is due."""
        if not self.expiries:
            return None
        expiry, _, order = self.expiries[0]
        return order if expiry <= self.now else None

    def _drop_stale(self) -> None:
        heap = self.expiries
        while heap and not _is_current(heap[0]):
            heappop(heap)
            self.stale -= 1
        if self.stale > _FEW_STALE and self.stale * 2 > len(heap):
            self.expiries = [entry for entry in heap if _is_current(entry)]
            heapify(self.expiries)
            self.stale = 0

    # Traders

    def trader_named(self, name: str) -> Trader:
        """Return the trader with this name. If it is unknown, return a new one without registering it."""
        trader = self.traders.get(name)
        return Trader(name) if trader is None else trader

    def trader_of(self, name: Name) -> Trader:
        """Like ``trader_named``, but usually without a lookup. An idle trader is reused, since it equals a new one."""
        trader = name.trader
        if trader is None:
            trader = name.trader = self.trader_named(name.text)
        elif not trader.is_registered:
            trader = name.trader = self.traders.get(name.text, trader)
        return trader

    def register(self, trader: Trader) -> None:
        trader.is_registered = True
        self.size += TRADER_BYTES
        self.traders[trader.name] = trader

    def touch(self, trader: Trader) -> None:
        """Record that a trader's limits or rate window changed. The hash is updated later."""
        if not trader.is_registered:
            self.register(trader)
        if not trader.is_dirty:
            trader.is_dirty = True
            self.dirty.append(trader)
            if len(self.dirty) >= _MANY_DIRTY:
                self._settle_all()

    def forget_idle(self, trader: Trader) -> None:
        if trader.is_registered and trader.is_idle():
            trader.is_registered = False
            self.size -= TRADER_BYTES
            del self.traders[trader.name]

    def count_command(self, trader: Trader) -> None:
        """Count an accepted order or amend towards the trader's rate limit."""
        limit = trader.rate_commands if trader.rate_commands >= 0 else self.rate_commands
        if limit == 0:
            return
        if trader.window_end <= self.elapsed:
            length = trader.rate_window_ms if trader.rate_window_ms >= 0 else self.rate_window_ms
            trader.window_end = self.elapsed + length
            trader.window_count = 0
            heappush(self.windows, (trader.window_end, trader.name))
        trader.window_count += 1
        self.touch(trader)

    def is_over_rate(self, trader: Trader) -> bool:
        limit = trader.rate_commands if trader.rate_commands >= 0 else self.rate_commands
        return limit > 0 and trader.window_end > self.elapsed and trader.window_count >= limit

    def check_capacity(self, trader: Trader) -> i64:
        """Return OK if the trader may have another open order, and otherwise the reason.

        Without a limit on its open orders, a trader may use a quarter of the book's memory.
        """
        if self.size >= self.room:
            return BOOK_FULL
        limit = trader.max_open_orders if trader.max_open_orders >= 0 else self.max_open_orders
        if limit > 0:
            return TOO_MANY_OPEN_ORDERS if trader.open_orders >= limit else OK
        return SHARE_OF_BOOK_FULL if trader.open_orders * (4 * ORDER_BYTES) >= self.room else OK

    def close_windows(self) -> None:
        """Close a limited number of rate windows that have ended."""
        windows = self.windows
        left: i64 = EXPIRIES_PER_BATCH
        while left > 0 and windows and windows[0][0] <= self.elapsed:
            end, name = heappop(windows)
            trader = self.traders.get(name)
            if trader is not None and trader.window_end == end:  # otherwise a newer window has replaced it
                left -= 1
                trader.window_end = 0
                trader.window_count = 0
                self.touch(trader)
                self.forget_idle(trader)

    def _settle_all(self) -> None:
        for trader in self.dirty:
            self._settle(trader)
        self.dirty = []

    def _settle(self, trader: Trader) -> None:
        contribution = trader.mixed()
        self.traders_hash = (self.traders_hash - trader.contribution + contribution) & HASH_MASK
        trader.contribution = contribution
        trader.is_dirty = False


def _is_current(entry: tuple[int, int, LiveOrder]) -> bool:
    """Return whether the order of an expiry still rests with the same arrival number."""
    _, arrival, order = entry
    return order.level is not None and order.arrival == arrival
