"""The state of the engine, and the operations that change it.

Every order enters through ``add`` and leaves through ``remove``, and ``rehash`` follows each change of its quantity.
This keeps the index, levels, traders, sessions, expiries and the state hash consistent.

Every order has an arrival number. An order that loses its priority is removed and added with a new number. A snapshot
lists the orders by arrival, so a restore rebuilds all queues by adding them in that order.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Any, Final, final

from mypy_extensions import i64
from sortedcontainers import SortedList

from orderbook.book.messages import constants as c
from orderbook.book.state.batch import Batch
from orderbook.book.state.command_reader import CommandReader, Name
from orderbook.book.state.directory import Directory
from orderbook.book.state.event_writer import EventWriter
from orderbook.book.state.ledger import Ledger
from orderbook.book.state.mailboxes import MailboxTable
from orderbook.book.state.order_index import OrderIndex
from orderbook.book.state.order_table import OrderTable
from orderbook.book.state.orders import Details, Level, LiveOrder, Session, TraderState
from orderbook.book.state.pairs import Pair
from orderbook.book.state.pending_cancels import PendingCancels
from orderbook.book.state.reservations import Reservations
from orderbook.book.state.restrictions import Revocations, Suspensions
from orderbook.book.state.state_hash import HASH_MASK, mix_integers
from orderbook.book.state.timers import Timers

_MANY_DIRTY: Final = 4096


@final
class DefaultLimits:
    """The limits of a trader that has none of its own. 0 means unlimited."""

    __slots__ = ("max_open_orders", "max_stops", "rate_commands", "rate_window_ms")

    def __init__(self) -> None:
        self.max_open_orders: i64 = 0
        self.max_stops: i64 = 0
        self.rate_commands: i64 = 0
        self.rate_window_ms: i64 = 1000


@final
class KeptOrders:
    """The finished orders that queries can still find. ``rules.finished`` adds and drops them."""

    __slots__ = ("checksum", "count", "most_of_one", "table", "traders")

    def __init__(self) -> None:
        self.count: i64 = 0  # of all traders
        self.most_of_one: i64 = c.DEFAULT_FINISHED_KEPT  # the setting ``finished_kept``
        self.checksum: i64 = 0  # of all orders that ever finished, including dropped ones
        self.table: Final = OrderTable()
        self.traders: Final[deque[TraderState]] = deque()  # those with kept orders; the first one loses an order next


@final
class Book:
    """The state of the engine. ``__init__`` lists its parts by meaning."""

    __slots__ = (
        "arrivals", "awaits_resume", "batch", "busy", "capacity", "closed_accounts", "commands", "defaults",
        "directory", "dirty", "elapsed", "events", "expiries", "fee_account", "has_accounts", "has_mailboxes",
        "is_halted", "kept", "ledger", "mailboxes", "next_id", "now", "orders", "orders_hash", "pairs",
        "pairs_by_index", "pending", "rate_windows", "rejected", "reserved", "revocations", "sessions", "size",
        "suspensions", "timers", "trade_floor", "traders", "traders_hash", "unfinished",
    )  # fmt: skip

    def __init__(self) -> None:
        # Pairs and orders
        self.pairs: Final[dict[str, Pair]] = {}
        self.pairs_by_index: Final[list[Pair]] = []  # also the replaced pairs, for their kept orders and fills
        self.orders: Final = OrderIndex()
        self.sessions: dict[i64, Session] = {}
        # (expiry, arrival, order). A heap would keep removed orders, and dropping many of them at once is slow.
        self.expiries: Final[Any] = SortedList()
        self.kept: Final = KeptOrders()
        self.reserved: Final = Reservations()
        self.arrivals: i64 = 0
        self.next_id: i64 = c.FIRST_ASSIGNED_ID
        self.trade_floor: i64 = 0  # trades since the last takeover have greater ids
        self.is_halted = False
        self.awaits_resume = False
        # Work that continues in the next entries
        self.pending: Final = PendingCancels()
        self.unfinished: Final[dict[str, LiveOrder]] = {}  # by pair: the order that is still matching
        self.busy: Final[dict[str, Pair]] = {}  # pairs with an unfinished order or triggered stops, in turn
        # Traders
        self.traders: Final[dict[str, TraderState]] = {}
        self.defaults: Final = DefaultLimits()
        self.rate_windows: list[tuple[int, str]] = []  # heap of (end of a window, trader); see ``rules.rates``
        self.timers: Final = Timers()
        self.suspensions: Final = Suspensions()
        self.revocations: Final = Revocations()
        self.has_accounts = False
        self.ledger: Final = Ledger()
        self.mailboxes: Final = MailboxTable()
        # Derived from the above, so a restore computes them again
        self.size: i64 = 0  # approximate memory of orders, price levels, traders and accounts, in bytes
        self.directory: Final = Directory()
        self.has_mailboxes = False  # their code is not compiled, so a book without any does not call it
        self.closed_accounts: i64 = 0
        self.orders_hash: i64 = 0
        self.traders_hash: i64 = 0
        self.dirty: list[TraderState] = []  # changed since ``traders_hash`` was updated
        # Given by the newest entry
        self.now: i64 = 0  # log time
        self.elapsed: i64 = 0  # elapsed time
        self.capacity: i64 = 0  # new resting orders are rejected when ``size`` reaches this
        # Not replicated
        self.commands: Final = CommandReader()
        self.events: Final = EventWriter()
        self.batch: Final = Batch(self.commands.intern(""))
        self.fee_account: Final = self.commands.intern(c.FEE_ACCOUNT)
        self.rejected = [0] * (c.LAST_REASON + 1)  # commands rejected, by reason; for metrics

    def begin(self, index: i64, now_ms: i64, elapsed_ms: i64, capacity: i64) -> None:
        """Start a call of the state machine. Events are numbered through all calls for the same entry."""
        batch = self.batch
        if index != batch.log_index:
            batch.log_index = index
            batch.first_ordinal = 0
            batch.is_first_in_entry = True
            self.renew_budgets()
        self.now = now_ms
        self.elapsed = elapsed_ms
        self.capacity = capacity

    def renew_budgets(self) -> None:
        self.batch.search_steps_left = c.SEARCH_STEPS_PER_BATCH
        self.batch.matches_left = self.batch.matches_limit
        self.pending.left = self.pending.limit

    def act_for(self, principal: str, role: i64, session: i64) -> None:
        """Set the sender of the following commands. Those of a gateway count as the commands of the trader."""
        batch = self.batch
        batch.principal = self.commands.intern(principal)
        batch.role = c.TRADER if role == c.GATEWAY else role
        batch.may_attach = role in (c.GATEWAY, c.ADMIN)
        batch.session = self.session_for(session)

    def explain(self, reason: i64, message: str) -> i64:
        """Store a message for the rejection of the current command, and return its reason."""
        self.batch.message = message
        return reason

    def end(self) -> Sequence[tuple[Any, ...]]:
        """Finish a call of the state machine, and return its events."""
        self.batch.first_ordinal += self.events.count
        return self.events.take()

    def state_hash(self) -> int:
        """Return the hash of the replicated state, 1 .. 2^62 - 1."""
        self._settle_all()
        defaults, kept = self.defaults, self.kept
        settings: list[int] = [defaults.max_open_orders, defaults.rate_commands, defaults.rate_window_ms]
        counters: list[int] = [
            self.arrivals,
            self.next_id,
            self.trade_floor,
            int(self.is_halted),
            int(self.awaits_resume),
        ]
        settings += [int(self.has_accounts), defaults.max_stops, kept.most_of_one]
        counters += [kept.count, kept.checksum, self.reserved.checksum, self.ledger.state_hash()]
        counters += [self.suspensions.checksum, self.revocations.checksum, self.revocations.horizon]
        counters += [pair.index for pair in self.busy.values()]
        total = (self.orders_hash + self.traders_hash) & HASH_MASK
        total = (total + mix_integers(settings + counters)) & HASH_MASK
        for pair in self.pairs_by_index:
            total = (total + pair.state_hash()) & HASH_MASK
        for order in self.unfinished.values():
            total = (total + mix_integers([order.number, order.kind, order.time_in_force])) & HASH_MASK
        total = (total + self.pending.state_hash()) & HASH_MASK
        if self.has_mailboxes:
            total = (total + self.mailboxes.state_hash()) & HASH_MASK
        return total or 1

    def pair_of(self, name: Name) -> Pair | None:
        pair = name.pair
        if pair is None or pair.is_delisted:  # others are never replaced
            pair = name.pair = self.pairs.get(name.text)
        return pair

    def add_pair(self, pair: Pair) -> None:
        """Add a pair. It may replace a delisted one of its name."""
        previous = self.pairs.pop(pair.name, None)
        pair.previous, pair.has_earlier_fills = previous, previous is not None and previous.has_traded()
        self.pairs[pair.name] = pair
        self.pairs_by_index.append(pair)

    def is_busy(self, pair: Pair) -> bool:
        return bool(self.busy) and pair.name in self.busy

    # Takeovers

    def counters(self) -> tuple[int, int]:
        """Return the highest order id and the highest trade id that were assigned or skipped."""
        last_trade_id = self.trade_floor
        for pair in self.pairs.values():
            last_trade_id = max(last_trade_id, pair.last_trade_id)
        return self.next_id - 1, last_trade_id

    def recovery(self) -> i64:
        """Return a number that is 0 at first, and greater after each takeover than in all predecessors."""
        return self.trade_floor // c.IDS_PER_INCARNATION

    def take_over(self, known: Sequence[int], predecessors: int) -> None:
        """Skip all ids that the predecessors may have assigned after the ``known`` counters, and await a resume."""
        skipped = predecessors * c.IDS_PER_INCARNATION
        own_order_id, own_trade_id = self.counters()
        known_order_id, known_trade_id = known or (0, 0)
        self.next_id = max(own_order_id, known_order_id) + skipped + 1
        self.trade_floor = max(own_trade_id, known_trade_id) + skipped
        for pair in self.pairs.values():
            pair.last_trade_id = self.trade_floor
        self.awaits_resume = self.has_accounts
        self.events.write(c.TAKEN_OVER, predecessors, self.next_id, self.trade_floor + 1, self.awaits_resume)

    # Orders

    def assign_id(self, order: LiveOrder) -> None:
        """Give an order an id, unless its client has chosen one."""
        while order.number == 0:
            if self.orders.get(self.next_id) is None:  # clients may choose the ids after LAST_ASSIGNED_ID
                order.number = self.next_id
            self.next_id += 1

    def details_of(self, order: LiveOrder) -> Details:
        """Return the details of an order. Add them if it has none."""
        details = order.details
        if details is None:
            details = order.details = Details()
            if order.is_stored:
                self.size += c.DETAILS_BYTES
                order.trader.detailed += 1
        return details

    def start_reports(self, order: LiveOrder) -> None:
        """Give an order reports from its next change on, if its trader has a mailbox for them."""
        if order.trader.has_mailbox:
            self.details_of(order)

    def add(self, order: LiveOrder, part: i64) -> None:
        """Add an order to the end of its price level. An iceberg displays ``part`` lots, or if that is 0, as usual."""
        self.arrivals += 1
        order.arrival = self.arrivals
        order.hide(part)
        self.link(order, order.side.level_at(order.price))

    def add_waiting(self, order: LiveOrder) -> None:
        self.arrivals += 1
        order.arrival = self.arrivals
        self.link_waiting(order)

    def link_waiting(self, order: LiveOrder) -> None:
        order.side.pair.stops.add(order)
        order.trader.stops += 1
        self._store(order)

    def add_unfinished(self, order: LiveOrder) -> None:
        """Store an order that continues in the next entries. It gets a separate level outside of the book."""
        self.arrivals += 1
        order.arrival = self.arrivals
        self.link_unfinished(order)

    def link_unfinished(self, order: LiveOrder) -> None:
        pair = order.side.pair
        self.unfinished[pair.name] = order
        self.busy[pair.name] = pair
        self.link(order, Level(order.price))

    def is_unfinished(self, order: LiveOrder) -> bool:
        return bool(self.unfinished) and self.unfinished.get(order.side.pair.name) is order

    def link(self, order: LiveOrder, level: Level) -> None:
        """Put an order that has its arrival number into all lists and indexes."""
        side = order.side
        level.append(order)
        if level.count == 1:
            self.size += c.LEVEL_BYTES
        side.open_orders += 1
        side.grow(order.open)
        self._store(order)

    def _store(self, order: LiveOrder) -> None:
        order.is_stored = True
        self._count(order, 1)
        trader = order.trader
        self.register(trader)
        trader.append(order)
        session = order.session
        if session is not None:
            if session.first is None:
                self.sessions[session.id] = session
            session.append(order)
        self.orders.add(order)
        if order.expiry != c.NEVER:
            self.expiries.add((order.expiry, order.arrival, order))
            self.size += c.EXPIRY_BYTES
        contribution = order.state_hash()
        order.contribution = contribution
        self.orders_hash = (self.orders_hash + contribution) & HASH_MASK

    def remove(self, order: LiveOrder) -> None:
        """Remove an order from all lists and indexes. Its ``open`` stays unchanged."""
        order.is_stored = False
        self._count(order, -1)
        level = order.level
        if level is None:
            order.side.pair.stops.remove(order)
            order.trader.stops -= 1
            self._update_busy(order.side.pair)
        else:
            self._leave_level(order, level)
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
        if order.expiry != c.NEVER:
            self.size -= c.EXPIRY_BYTES
            self.expiries.remove((order.expiry, order.arrival, order))

    def _leave_level(self, order: LiveOrder, level: Level) -> None:
        level.unlink(order)
        side = order.side
        side.open_orders -= 1
        side.grow(-order.open)
        if level.count == 0:
            self.size -= c.LEVEL_BYTES
            if self.is_unfinished(order):
                del self.unfinished[side.pair.name]
                self._update_busy(side.pair)
            else:
                side.drop(level)

    def _count(self, order: LiveOrder, change: i64) -> None:
        self.size += change * c.ORDER_BYTES
        details = order.details
        if details is not None:
            self.size += change * c.DETAILS_BYTES
            order.trader.detailed += change

    def _update_busy(self, pair: Pair) -> None:
        if self.is_busy(pair) and pair.name not in self.unfinished and not pair.stops.has_triggered():
            del self.busy[pair.name]

    def reduce(self, order: LiveOrder, quantity: i64) -> None:
        """Take a part of the open quantity from an order, hidden quantity first, without changing its priority.

        A negative quantity adds to the hidden part of an iceberg.
        """
        order.quantity -= quantity
        order.updated = self.now
        details = order.details
        if details is not None:
            hidden = min(quantity, details.hidden)
            details.hidden -= hidden
            quantity -= hidden
        order.open -= quantity
        level = order.level
        if level is not None:
            level.total -= quantity
            order.side.grow(-quantity)
            self.rehash(order)

    def rehash(self, order: LiveOrder) -> None:
        """Update the state hash after the quantity of a resting order has changed."""
        contribution = order.state_hash()
        self.orders_hash = (self.orders_hash - order.contribution + contribution) & HASH_MASK
        order.contribution = contribution

    def session_for(self, id: i64) -> Session | None:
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
            number, arrival = after
            known = self.orders.get(number)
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
        return self.first_expiry()

    def first_expiry(self) -> int | None:
        if not self.expiries:
            return None
        expiry, _, _ = self.expiries[0]
        return int(expiry)

    def _can_continue_matching(self) -> bool:
        if not self.busy or self.is_halted or self.awaits_resume:
            return False
        return any(not pair.is_halted for pair in self.busy.values())

    def due(self) -> LiveOrder | None:
        """Return the next order to expire, if one is due."""
        if not self.expiries:
            return None
        order: LiveOrder
        _, _, order = self.expiries[0]
        return order if order.expiry <= self.now else None

    # Traders

    def trader_named(self, name: str) -> TraderState:
        """Return the trader with this name. If it is unknown, return a new one without registering it."""
        trader = self.traders.get(name)
        return TraderState(name) if trader is None else trader

    def trader_of(self, name: Name) -> TraderState:
        """Like ``trader_named``, but usually without a lookup. An idle trader is reused, since it equals a new one."""
        trader = name.trader
        if trader is None:
            trader = name.trader = self.trader_named(name.text)
        elif not trader.is_registered:
            trader = name.trader = self.traders.get(name.text, trader)
        return trader

    def register(self, trader: TraderState) -> None:
        if not trader.is_registered:
            trader.is_registered = True
            self.size += c.TRADER_BYTES
            self.traders[trader.name] = trader
            self.directory.add(trader)

    def note_mailboxes(self, name: str) -> None:
        """Record that a trader has gained or lost a mailbox."""
        trader = self.trader_named(name)
        trader.has_mailbox, self.has_mailboxes = self.mailboxes.gets_reports(name), bool(self.mailboxes.by_key)
        self.register(trader)
        self.forget_idle(trader)

    def set_timer(self, trader: TraderState, deadline: i64) -> None:
        self.timers.set(trader, deadline)
        self.touch(trader)
        self.forget_idle(trader)

    def touch(self, trader: TraderState) -> None:
        """Record that a trader's balances, limits, timer or rate window changed. The hash is updated later."""
        self.register(trader)
        if not trader.is_dirty:
            trader.is_dirty = True
            self.dirty.append(trader)
            if len(self.dirty) >= _MANY_DIRTY:
                self._settle_all()

    def forget_idle(self, trader: TraderState) -> None:
        if trader.is_registered and trader.is_idle():
            trader.is_registered = False
            self.size -= c.TRADER_BYTES
            del self.traders[trader.name]
            self.directory.drop(trader)

    def _settle_all(self) -> None:
        for trader in self.dirty:
            self._settle(trader)
        self.dirty = []

    def _settle(self, trader: TraderState) -> None:
        contribution = trader.state_hash()
        self.traders_hash = (self.traders_hash - trader.contribution + contribution) & HASH_MASK
        trader.contribution = contribution
        trader.is_dirty = False
