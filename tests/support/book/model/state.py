"""The state of the model. Whatever can be derived, such as levels, holds, fees and memory, is computed when needed."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from fractions import Fraction
from math import ceil, floor
from typing import Any, NamedTuple

MAX_INTEGER = 2**53 - 1
MAX_AMOUNT = 2**62 - 1
ASSIGNED_IDS = range(900_000_000_000_000, 10**15)
DAY_MS = 86_400_000
END_OF_9999 = 253_402_300_799_999
FEES = "@fees"


class Rejected(Exception):
    """The argument is the reason. If there are several, the rules allow each of them."""


def require(condition: object, reason: str) -> None:
    if not condition:
        raise Rejected(reason)


def within(value: int | None, lowest: int = 1, highest: int = MAX_INTEGER) -> bool:
    """Return whether a value is missing or in range."""
    return value is None or lowest <= value <= highest


def uses_little(own: int, total: int) -> bool:
    return own < total // 4096 + 2


def has_share(own: int, used: int, total: int) -> bool:
    """Return whether a trader may take more of a shared bound."""
    return used < total and (uses_little(own, total) or own < total - total // 4 - used)


@dataclass(eq=False)
class Pair:
    name: str
    tick: str
    lot: str
    fills_kept: int
    max_quantity: int = MAX_INTEGER
    min_price: int = 1
    max_price: int = MAX_INTEGER
    max_value: int = 0
    collar_bps: int = 0
    reference_price: int = 0
    maker_fee: int = 0
    taker_fee: int = 0
    min_quantity: int = 0
    min_value: int = 0
    prevent_self_trade: bool = False
    base_units: int = 1
    quote_units: int = 1
    halted: bool = False
    delisted: bool = False
    revision: int = 0
    earlier: tuple[tuple[Any, ...], ...] = ()  # the steps of the earlier revisions
    has_traded: bool = False  # in any revision
    last_price: int = 0
    last_trade_id: int = 0
    command_centre: int = 0  # of the collar of the last command that matched
    exhausted: set[str] = field(default_factory=set)  # the sides of which a stop waits again since that command

    @property
    def assets(self) -> list[str]:
        return self.name.split("/")

    @property
    def is_freed(self) -> bool:
        return self.delisted and not self.has_traded

    @property
    def centre(self) -> int:
        return self.reference_price or self.last_price

    def collar(self, centre: int = 0) -> tuple[int, int] | None:
        centre = centre or self.centre
        width = max(1, Fraction(centre * self.collar_bps, 10_000))
        return (ceil(centre - width), floor(centre + width)) if centre and self.collar_bps else None

    def begin_command(self) -> None:
        self.command_centre, self.exhausted = self.centre, set()

    def in_band(self, price: int) -> bool:
        return self.min_price <= price <= self.max_price

    def in_collar(self, price: int) -> bool:
        return within(price, *self.collar() or ())


class Fill(NamedTuple):
    price: int
    quantity: int
    fee: int = 0


@dataclass(eq=False)
class Order:
    id: Any
    pair: Pair
    side: str
    price: Any
    quantity: int
    trader: str
    type: str
    time_in_force: str
    expires: int | None
    self_trade: str
    post_only: bool = False
    client_order_id: str = ""
    display: int | None = None
    funds: int | None = None
    worst_price: int | None = None
    trigger_price: int | None = None
    take_profit: bool = False
    trailing_ticks: int | None = None
    trailing_bps: int | None = None
    activation_price: int | None = None
    reuses_id_of: int | None = None
    revision: int = 0
    # The fields above are those of the command.
    phase: str = "matching"  # or waiting, resting, unfinished; at its end filled, cancelled or expired
    reason: str | None = None
    open: int = 0  # of an order by amount: the lots that it may still trade
    part: int = 0  # the displayed quantity while it rests
    limit: int = 0  # the price up to which it trades
    arrival: int = 0
    session: int = 0
    client_list_id: str = ""
    label: str = ""
    linked: Order | None = field(default=None, repr=False)
    fills: list[Fill] = field(default_factory=list)
    maker_fee: int = 0
    taker_fee: int = 0
    has_reports: bool = False
    is_activated: bool = False
    has_started: bool = False
    created_ms: int | None = None
    updated_ms: int | None = None

    @property
    def is_bid(self) -> bool:
        return self.side == "bid"

    @property
    def names(self) -> list[str]:
        return [name for name in (self.client_list_id, self.client_order_id) if name]

    @property
    def is_trailing(self) -> bool:
        return self.trailing_ticks is not None or self.trailing_bps is not None

    @property
    def is_stop(self) -> bool:
        return self.trigger_price is not None or self.is_trailing

    @property
    def can_rest(self) -> bool:
        return self.type == "limit" and self.time_in_force in ("gtc", "gtd")

    @property
    def is_finished(self) -> bool:
        return self.phase in ("filled", "cancelled", "expired")

    @property
    def status(self) -> str:
        return self.phase if self.is_finished or self.phase == "waiting" else "open"

    @property
    def partner(self) -> Order | None:
        """The linked order, while it is open."""
        return None if self.linked is None or self.linked.is_finished else self.linked

    @property
    def reported_open(self) -> int:
        return 0 if self.funds else self.open

    @property
    def shown(self) -> int:
        return self.part if self.phase == "resting" else min(self.reported_open, self.display or self.open)

    @property
    def shown_total(self) -> int:
        return self.shown if self.display else self.quantity

    @property
    def filled(self) -> int:
        return sum(fill.quantity for fill in self.fills)

    @property
    def value(self) -> int:
        return sum(fill.price * fill.quantity for fill in self.fills) * self.pair.quote_units

    @property
    def fee(self) -> int:
        return sum(fill.fee for fill in self.fills)

    @property
    def gives(self) -> str:
        return self.pair.assets[self.is_bid]

    @property
    def mode(self) -> str:
        return "cancel_oldest" if self.pair.prevent_self_trade and self.self_trade == "allow" else self.self_trade

    @property
    def holds(self) -> bool:
        return self.type == "limit" or bool(self.funds if self.is_bid else self.quantity)

    @property
    def need(self) -> int:
        if not self.holds:
            return 0
        return self.funds - self.value if self.funds else self.open * self.cost_of_lot(self.limit)

    @property
    def size(self) -> int:
        return 600 if self.has_reports else 300

    def received(self, fill: Fill) -> int:
        return fill.quantity * (self.pair.base_units if self.is_bid else fill.price * self.pair.quote_units)

    def cost_of_lot(self, price: int) -> int:
        return price * self.pair.quote_units if self.is_bid else self.pair.base_units

    def lots_within(self, value: int | None, price: int) -> int:
        """Return the open lots that can trade at this price before the order's value exceeds ``value``."""
        return max(0, min(self.open, (value - self.value) // (price * self.pair.quote_units))) if value else self.open

    def wanted_at(self, price: int) -> int:
        return self.lots_within(self.funds, price)

    @property
    def own_limit(self) -> int:
        return self.price or self.worst_price or (MAX_INTEGER if self.is_bid else 1)

    def limit_now(self) -> int:
        """Return the price up to which the order would trade if it began to match now."""
        if self.type == "limit" and not self.is_stop:
            return self.price
        low, high = self.pair.collar(self.pair.command_centre if self.is_stop else 0) or (1, MAX_INTEGER)
        if self.is_bid:
            return min(self.pair.max_price, high, self.own_limit)
        return max(self.pair.min_price, low, self.own_limit)

    @property
    def is_passed_over(self) -> bool:
        return self.has_started and self.side in self.pair.exhausted

    def is_triggered_by(self, price: int) -> bool:
        if not self.trigger_price or not price:
            return False
        rises = self.is_bid if self.is_trailing else self.is_bid != self.take_profit
        return price >= self.trigger_price if rises else price <= self.trigger_price

    def is_activated_by(self, price: int) -> bool:
        if not self.activation_price or not price:
            return False
        return price >= self.activation_price if self.is_bid != self.take_profit else price <= self.activation_price

    def trail(self, price: int) -> None:
        self.is_activated = self.is_activated or not self.activation_price or self.is_activated_by(price)
        if self.has_started or not self.is_activated:
            return
        distance = self.trailing_ticks or ceil(Fraction(price * (self.trailing_bps or 0), 10_000))
        if self.is_bid:
            self.trigger_price = min(self.trigger_price or 2**53, price + distance)
        else:
            self.trigger_price = max(self.trigger_price or 0, price - distance)


@dataclass
class Scan:
    """The rest of a trader's mass cancels."""

    next: Order | None
    through: dict[str | None, int] = field(default_factory=dict)  # the last covered arrival of a pair, or of all
    reason: str = "requested"
    again: bool = False

    def reason_for(self, order: Order) -> str | None:
        if order.arrival <= self.through.get(None, 0):
            return self.reason
        return "requested" if order.arrival <= self.through.get(order.pair.name, 0) else None


class Leg(NamedTuple):
    """The part of a transfer that concerns one account."""

    trader: str
    asset: str
    amount: int
    is_credit: bool

    @property
    def change(self) -> int:
        return self.amount if self.is_credit else -self.amount


@dataclass(eq=False)
class Transfer:
    reference: str
    type: str
    time_ms: int
    legs: list[Leg]
    status: str = "settled"


class Item(NamedTuple):
    time_ms: int
    text: str = ""
    is_admin: bool = False
    event: tuple[int, int, list[Any]] | None = None  # with its sequence
    recovery: int = 0
    order: tuple[int, str | None, int] = (0, None, 0)  # id, status, filled


@dataclass(eq=False)
class Mailbox:
    trader: str
    name: str
    with_reports: bool
    next_in: int = 1
    next_out: int = 1
    sent: int = 0
    owner: int = 0
    attached_index: int = 0
    was_taken_over: bool = False
    day: int = 0
    renumbered_end: int = 0
    items: dict[int, Item] = field(default_factory=dict)

    @property
    def needs_reset(self) -> bool:
        return self.was_taken_over or max(self.next_in, self.next_out) > 2 * 10**9

    def add(self, item: Item) -> int:
        if self.with_reports:
            self.items[self.next_out] = item
        self.next_out += 1
        return self.next_out - 1


class State:
    def __init__(self) -> None:
        self.pairs: dict[str, Pair] = {}
        self.definitions = 0  # of new pairs
        self.halted = self.awaits_resume = False
        self.orders: list[Order] = []  # by arrival
        self.arrivals = 0
        self.next_id = ASSIGNED_IDS[0]
        self.trade_floor = 0
        self.triggered: list[Order] = []
        self.busy: list[Pair] = []  # in the order of their turns
        self.closing_pairs: list[Pair] = []  # these three are the pending mass cancels
        self.closing_sessions: list[int] = []
        self.scans: dict[str, Scan] = {}
        self.kept: dict[str, list[Order]] = {}  # by trader, in the order of their turns
        self.finished_kept = 100
        self.reserved: dict[Order, int] = {}  # until this elapsed time
        self.limits = {"": {"max_open_orders": 0, "rate_commands": 0, "rate_window_ms": 1000, "max_stops": 0}}
        self.windows: dict[str, tuple[int, int]] = {}  # end, count
        self.timers: dict[str, int] = {}
        self.suspended: dict[str, tuple[str, bool, int]] = {}  # reason, whether withdrawals are frozen, since
        self.valid_from: dict[str, int] = {}  # the first time of issue of a name's tokens that is not revoked
        self.has_accounts = False
        self.decimals: dict[str, int] = {}
        self.accounts: set[str] = set()
        self.closed: set[str] = set()
        self.owned: Counter[tuple[str, str]] = Counter()  # free and held units, by trader and asset
        self.unpaid: dict[tuple[str, str], Fraction] = {}  # of fees, by trader and asset
        self.discounts: dict[str, tuple[int, int]] = {}  # maker and taker, of the traders that have one
        self.references: dict[str, Transfer] = {}
        self.requests: dict[Transfer, tuple[int, int]] = {}  # the open ones, with their sequence
        self.reference_days = 35
        self.horizon = 0
        self.mailboxes: dict[tuple[str, str], Mailbox] = {}
        # The batch that is running
        self.is_gateway = False
        self.posted = 0  # events that have become items
        self.index = self.now = self.elapsed = self.room = self.session = self.matches = self.cancels = 0
        self.principal = self.role = ""
        self.label = ""  # of the delivery that is running
        self.offset = -1
        self.takers: list[str] = []  # of the matches that have not counted
        self.earlier_events = 0  # of the same entry
        self.events: list[list[Any]] = []

    def emit(self, kind: str, *fields: Any) -> list[Any]:
        self.events.append([kind, self.offset, *fields])
        return self.events[-1]

    @property
    def recovery(self) -> int:
        return self.trade_floor // 10**11

    def traders_with_reports(self) -> set[str]:
        return {mailbox.trader for mailbox in self.mailboxes.values() if mailbox.with_reports}

    def orders_of(self, trader: str) -> list[Order]:
        return [order for order in self.orders if order.trader == trader]

    def orders_in(self, pair: Pair, phase: str) -> list[Order]:
        return [order for order in self.orders if order.pair is pair and order.phase == phase]

    def queue(self, pair: Pair, side: str) -> list[Order]:
        """Return the resting orders of a side by priority."""
        resting = [order for order in self.orders_in(pair, "resting") if order.side == side]
        return sorted(resting, key=lambda order: -order.price if order.is_bid else order.price)

    def makers_for(self, taker: Order) -> list[Order]:
        if taker.is_bid:
            return [order for order in self.queue(taker.pair, "ask") if order.price <= taker.limit]
        return [order for order in self.queue(taker.pair, "bid") if order.price >= taker.limit]

    def named(self, trader: str, client_order_id: str) -> Order | None:
        known = reversed((*self.reserved, *self.kept.get(trader, ()), *self.orders))
        return next((each for each in known if client_order_id in each.names and each.trader == trader), None)

    def is_stored(self, order: Order) -> bool:
        return order in self.orders or order in self.kept.get(order.trader, ())

    def is_busy(self, pair: Pair) -> bool:
        return bool(self.orders_in(pair, "unfinished")) or any(stop.pair is pair for stop in self.triggered)

    def can_match(self, pair: Pair) -> bool:
        return not (self.awaits_resume or self.halted or pair.halted)

    def pending_cancel(self, order: Order) -> str | None:
        """Return the reason for which an open order can no longer trade."""
        if order.pair in self.closing_pairs:
            return "trading_halted"
        if order.session in self.closing_sessions:
            return "session_closed"
        if order.trader in self.scans and (reason := self.scans[order.trader].reason_for(order)):
            return reason
        return None

    def level_has_room(self, order: Order) -> bool:
        return order.open <= self.room_in_level(order)

    def room_in_level(self, order: Order) -> int:
        side = [each for each in self.orders if each.pair is order.pair and each.side == order.side]
        level = [each for each in side if each.price == order.price and each.phase == "resting" and each.id != order.id]
        return 2**63 - 1 - sum(each.part for each in level)

    def give_rates(self, order: Order) -> None:
        maker, taker = (1 - Fraction(points, 10_000) for points in self.discounts.get(order.trader, (0, 0)))
        order.maker_fee, order.taker_fee = int(order.pair.maker_fee * maker), int(order.pair.taker_fee * taker)

    def limit_of(self, trader: str, name: str) -> int:
        return self.limits.get(trader, {}).get(name, self.limits[""][name])

    def has_own_order_limit(self, trader: str) -> bool:
        return self.limits.get(trader, {}).get("max_open_orders", 0) > 0

    def may_grow(self, trader: str, own: int) -> bool:
        is_exempt = self.has_own_order_limit(trader) or uses_little(own, self.room)
        return is_exempt or self.size() < self.room - self.room // 4

    def rate_of(self, trader: str) -> tuple[int, int]:
        """Return what a window allows, and its length."""
        limit = self.limit_of(trader, "rate_commands")
        return (limit, self.limit_of(trader, "rate_window_ms")) if limit else (8192, 1000)

    def is_over_rate(self, trader: str) -> bool:
        if self.role == "admin" and not self.limit_of(trader, "rate_commands"):
            return False
        return self.windows.get(trader, (0, 0))[1] >= self.rate_of(trader)[0]

    def count(self, trader: str, cost: int = 1, *, if_limited: bool = True) -> None:
        if bool(self.limit_of(trader, "rate_commands")) == if_limited:
            end, count = self.windows.get(trader, (self.elapsed + self.rate_of(trader)[1], 0))
            self.windows[trader] = (end, count + cost)

    def count_without_debt(self, trader: str) -> None:
        if not self.is_over_rate(trader):
            self.count(trader)

    def use_match(self, trader: str) -> None:
        self.matches -= 1
        self.takers.append(trader)

    def count_matches(self) -> None:
        while self.takers:
            self.count(self.takers.pop(), if_limited=False)

    def pass_windows(self) -> None:
        for trader, (end, count) in list(self.windows.items()):
            limit, length = self.rate_of(trader)
            while count > 0 and end <= self.elapsed:
                end, count = end + length, count - limit
            self.windows[trader] = (end, count)
            if count <= 0:
                del self.windows[trader]

    def requests_of(self, trader: str) -> list[Leg]:
        return [leg for request in self.requests for leg in request.legs if leg.trader == trader]

    def is_share_full(self) -> bool:
        return len(self.references) >= self.room // 128

    def held(self, trader: str, asset: str) -> int:
        linked = {frozenset((each, each.partner or each)) for each in self.orders_of(trader) if each.gives == asset}
        requested = sum(leg.amount for leg in self.requests_of(trader) if leg.asset == asset)
        return requested + sum(max(order.need for order in orders) for orders in linked)

    def free(self, trader: str, asset: str) -> int:
        return self.owned[trader, asset] - self.held(trader, asset)

    def supply(self, asset: str) -> int:
        return sum(units for (_, each), units in self.owned.items() if each == asset)

    def drop_empty_accounts(self) -> None:
        owners = {trader for (trader, _), units in self.owned.items() if units}
        for account in [each for each in self.owned if each[0] not in owners]:
            del self.owned[account]
            self.unpaid.pop(account, None)

    def slots(self) -> set[tuple[str, int]]:
        """Return the assets that the accounts count, each as its trader and its place among the definitions."""
        assets = list(self.decimals)
        return {(trader, place) for trader, asset in self.owned for place in range(assets.index(asset) + 1)}

    def is_frozen(self, trader: str) -> bool:
        return trader in self.suspended and self.suspended[trader][1]

    def traders(self) -> set[str]:
        """Return the traders of which the book has any state."""
        owners = (
            {order.trader for order in (*self.orders, *self.reserved)} | self.accounts | self.traders_with_reports()
        )
        owners |= self.closed
        return owners.union(self.kept, self.limits, self.windows, self.timers, self.suspended, self.discounts) - {""}

    def size(self) -> int:
        levels = {(each.pair, each.side, each.price) for each in self.orders if each.phase == "resting"}
        return (
            sum(order.size for order in self.orders)
            + 56 * sum(len(order.names) for order in self.reserved)
            + 140 * sum(order.expires is not None for order in self.orders)
            + 180 * (len(levels) + sum(order.phase == "unfinished" for order in self.orders))
            + 230 * len(self.traders())
            + 400 * len(self.suspended)
            + 24 * len(self.slots())
        )
