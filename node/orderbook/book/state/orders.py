"""Orders and the doubly linked lists that contain them.

An open order is in up to three lists: those of its price level, its trader and its session. The links are fields of the
order, so removing it takes constant time. All lists are sorted by arrival. An order that loses its priority through an
amend moves to the end of each.

Removing an order clears its links, so reference counting frees it at once. The compiled classes are invisible to
garbage collection (``acyclic``). Therefore the orders of a discarded book must be passed to ``release``.
"""

from __future__ import annotations

from hashlib import blake2s
from typing import TYPE_CHECKING, Final, final

from librt.strings import read_i64_le
from librt.vecs import vec
from mypy_extensions import i64, mypyc_attr

from orderbook.book._compiled import u8
from orderbook.book.messages import constants as c
from orderbook.book.state.amounts import points_up
from orderbook.book.state.state_hash import HASH_MASK, mix_chain, mix_integers, mix_text, stir

if TYPE_CHECKING:  # an order and its side refer to each other; mypyc needs the class to access its fields directly
    from orderbook.book.state.pairs import BookSide

_TRADER_SEED = 2
_DETAILS_SEED: Final = 4
# An order's hash adds some fields before it stirs them, which saves multiplications. These weights are distinct primes
# below 2^8, so that a sum of 53-bit fields stays below 2^62. Changing one field or swapping two always changes the sum.
# Only errors in several fields that cancel exactly go unnoticed, such as an id 251 higher with a price 1 lower.
_PRICE_WEIGHT: Final = 251
_QUANTITY_WEIGHT: Final = 241
_CREATED_WEIGHT: Final = 239
_UPDATED_WEIGHT: Final = 233
_OPEN_WEIGHT: Final = 31
_ID_WEIGHT: Final = 61
_OUTCOME_WEIGHT: Final = 127


def pack_text(text: str) -> bytes:
    """Encode a string for events. Traders and pairs store their names in this form."""
    encoded = text.encode("utf-8", "surrogatepass")
    if len(encoded) < 32:
        return (c.FIXSTR + len(encoded)).to_bytes(1, "big") + encoded
    return bytes([c.STR_32]) + len(encoded).to_bytes(4, "big") + encoded


@final
@mypyc_attr(acyclic=True)
class TraderState:
    """The orders, balances, limits and timers of a trader. The book removes idle traders."""

    __slots__ = (
        "balances", "by_client_id", "contribution", "deadline", "detailed", "dropped", "finished", "first",
        "first_finished", "has_account", "has_mailbox", "is_closed", "is_dirty", "is_registered", "is_suspended",
        "last", "last_finished", "last_row", "maker_discount", "max_open_orders", "max_stops", "name", "open_orders",
        "packed_name", "rate_commands", "rate_window_ms", "reserved", "slot", "stops", "taker_discount", "text",
        "window_count", "window_end",
    )  # fmt: skip

    def __init__(self, name: str) -> None:
        # The fields that every order needs come first, to reduce cache misses.
        self.is_registered = False
        self.is_suspended = False
        self.is_closed = False  # CLOSE_ACCOUNT sets it, and no command resets it
        self.is_dirty = False
        self.has_account = False  # from OPEN_ACCOUNT or its first balance, until CLOSE_ACCOUNT
        self.has_mailbox = False  # one that gets reports
        self.name: Final = name
        self.packed_name: Final = pack_text(name)
        self.text: i64 = mix_text(name, _TRADER_SEED)
        self.open_orders: i64 = 0
        self.detailed: i64 = 0  # open orders with details
        self.first: LiveOrder | None = None
        self.last: LiveOrder | None = None
        self.finished: i64 = 0  # kept orders; see ``finished``
        self.dropped: i64 = 0  # orders that are no longer kept; not replicated
        self.last_row: i64 = 0  # see ``order_table``
        self.first_finished: LiveOrder | None = None  # kept orders that are not plain, linked by ``trader_next``
        self.last_finished: LiveOrder | None = None
        self.balances = vec[i64]()  # free, held and carry of each asset, up to the last one that it has received
        self.maker_discount: i64 = 0  # basis points
        self.taker_discount: i64 = 0
        self.max_open_orders: i64 = -1  # individual limits; -1 selects the default
        self.rate_commands: i64 = -1
        self.rate_window_ms: i64 = -1
        self.max_stops: i64 = -1
        self.window_end: i64 = 0  # 0: no window is open
        self.window_count: i64 = 0
        self.deadline: i64 = 0  # see ``timers``
        self.stops: i64 = 0  # open orders that are waiting
        self.reserved: i64 = 0  # see ``reservations``
        self.by_client_id: Final[dict[str, LiveOrder]] = {}  # open and kept orders
        self.contribution: i64 = 0  # to the state hash
        self.slot: i64 = 0  # see ``directory``

    def digest_of(self, client_order_id: str) -> tuple[i64, i64]:
        """Return 124 bits of a cryptographic hash of the trader and the id, as two halves."""
        digest = blake2s(self.packed_name + client_order_id.encode()).digest()
        return read_i64_le(digest, 0) & HASH_MASK, read_i64_le(digest, 8) & HASH_MASK

    def has_limits(self) -> bool:
        return self.max_open_orders >= 0 or self.rate_commands >= 0 or self.rate_window_ms >= 0

    def has_controls(self) -> bool:
        return self.max_stops >= 0 or self.is_suspended or self.deadline != 0

    def has_discount(self) -> bool:
        return (self.maker_discount | self.taker_discount) != 0

    def is_idle(self) -> bool:
        if self.open_orders or self.finished or self.reserved or self.has_account or self.has_mailbox or self.is_closed:
            return False
        return self.window_end == 0 and not self.has_limits() and not self.has_controls() and not self.has_discount()

    def memory(self) -> i64:
        """Return the bytes that count for the trader's share of the book."""
        return self.open_orders * c.ORDER_BYTES + self.detailed * c.DETAILS_BYTES

    def count_assets(self) -> i64:
        return len(self.balances) // 3

    def balance(self, asset: i64) -> tuple[i64, i64]:
        """Return the free and the held units of the asset with this index."""
        if asset >= self.count_assets():
            return 0, 0
        return self.balances[3 * asset], self.balances[3 * asset + 1]

    def carry(self, asset: i64) -> i64:
        """Return the millionths of a unit that the trader's fees in this asset have not charged yet."""
        if asset >= self.count_assets():
            return 0
        return self.balances[3 * asset + 2]

    def set_carry(self, asset: i64, carry: i64) -> None:
        """Call this after ``accounts.change_balance``, which adds the asset and marks the hash as outdated."""
        self.balances[3 * asset + 2] = carry

    def state_hash(self) -> i64:
        """Return the trader's part of the state hash, without its orders."""
        total = self._mix_limits()
        if self.has_account:
            total = stir(total, self.text)
        if self.has_discount():
            total = mix_integers([total, self.text, self.maker_discount, self.taker_discount])
        if self.is_closed:
            total = stir(stir(total, self.text), self.text)
        for asset in range(self.count_assets()):
            free, held = self.balance(asset)
            carry = self.carry(asset)
            if free or held or carry:
                total = mix_chain(total, self.text, asset * c.MILLIONTHS + carry, free, held)
        return total

    def _mix_limits(self) -> i64:
        if self.window_end == 0 and not self.has_limits() and not self.has_controls():
            return 0
        limits: list[int] = [self.max_open_orders + 1, self.rate_commands + 1, self.rate_window_ms + 1]
        controls: list[int] = [self.max_stops + 1, int(self.is_suspended), self.deadline] if self.has_controls() else []
        return mix_integers([self.text, *limits, self.window_end, self.window_count, *controls])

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
        self.total: i64 = 0  # displayed quantity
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
@mypyc_attr(acyclic=True)
class Trigger:
    """The condition of a stop. A trailing one has a distance in ``ticks`` or basis ``points``."""

    __slots__ = (
        "activation", "fired_by", "has_started", "is_dormant", "on_rise", "points", "price", "slot", "take_profit",
        "ticks",
    )  # fmt: skip

    def __init__(self, is_bid: bool, take_profit: bool, price: i64, ticks: i64, points: i64, activation: i64) -> None:
        self.on_rise = is_bid if ticks or points else is_bid != take_profit
        self.take_profit = take_profit
        self.is_dormant = activation != 0  # until a fill reaches that price
        self.has_started = False  # it can still wait again
        self.activation = activation
        self.price = price  # 0 while a trailing stop has none
        self.ticks = ticks
        self.points = points
        self.fired_by: i64 = 0  # the id of the trade that triggered a trailing stop
        self.slot: i64 = 0  # see ``stops``

    def is_trailing(self) -> bool:
        return self.ticks != 0 or self.points != 0

    def moves(self) -> bool:
        return self.is_trailing() and not self.has_started

    def wakes_at(self, price: i64) -> bool:
        """Return whether a fill at this price activates a dormant trailing stop."""
        if not self.is_dormant:
            return False
        return price >= self.activation if self.on_rise != self.take_profit else price <= self.activation

    def is_reached(self, lowest: i64, highest: i64) -> bool:
        """Return whether fills in this range of prices trigger the stop."""
        return 0 < self.price <= highest if self.on_rise else self.price >= lowest

    def follow(self, price: i64) -> None:
        """Move a trailing trigger to its distance from the price of a fill, unless it is nearer."""
        distance = self.ticks or points_up(price, self.points)
        if self.on_rise:
            if self.price == 0:
                self.price = c.MAX_INTEGER + 1
            self.price = min(self.price, price + distance)
        else:
            self.price = max(self.price, price - distance)


@final
@mypyc_attr(acyclic=True, free_list_len=1)
class Details:
    """The fields that most orders do not need. An order has execution reports if it has details. 0 means none."""

    __slots__ = (
        "client_list_id", "client_order_id", "digest", "display", "fee", "funds", "hidden", "label", "linked_id",
        "partner", "reuses_id", "serial", "terms_hash", "trigger", "worst_price",
    )  # fmt: skip

    def __init__(self) -> None:
        # Terms. An amend can change the client order id and the label, and the others never change.
        self.client_order_id = ""
        self.digest: tuple[i64, i64] = (0, 0)  # of that id
        self.reuses_id = False  # a kept order may have that id too
        self.client_list_id = ""
        self.label = ""
        self.display: i64 = 0
        self.funds: i64 = 0
        self.worst_price: i64 = 0
        self.trigger: Trigger | None = None
        self.linked_id: i64 = 0
        self.terms_hash: i64 = _DETAILS_SEED
        # State
        self.partner: LiveOrder | None = None  # the linked order, while both are open
        self.hidden: i64 = 0  # open quantity of a resting iceberg behind its displayed part
        self.fee: i64 = 0
        self.serial: i64 = 0  # see ``finished``

    def has_terms(self) -> bool:
        return self.terms_hash != _DETAILS_SEED

    def hash_terms(self) -> None:
        terms: list[int] = [self.display, self.funds, self.worst_price, self.linked_id]
        trigger = self.trigger
        if trigger is not None:  # ``Stops`` hashes prices that move
            terms += [int(trigger.take_profit), trigger.ticks, trigger.points, trigger.activation]
            terms.append(0 if trigger.is_trailing() else int(trigger.price))
        if self.reuses_id:
            terms.append(1)
        if self.client_order_id or any(terms):
            high, _ = self.digest
            self.terms_hash = stir(mix_integers(terms), high)
        if self.client_list_id:
            self.terms_hash = mix_text(self.client_list_id, self.terms_hash)
        if self.label:
            self.terms_hash = mix_text(self.label, self.terms_hash)

    def state_hash(self) -> i64:
        terms, trigger = self.terms_hash, self.trigger
        if trigger is not None and trigger.has_started:
            terms = stir(terms, trigger.price)
        return stir(stir(terms, self.hidden), self.fee)


@final
@mypyc_attr(acyclic=True, free_list_len=1)
class LiveOrder:
    """An order, from its validation until the book drops it.

    ``quantity`` is its total. ``open`` is the part that can trade now, which for a resting iceberg is the displayed
    part. A finished order keeps its last ``open``. The quantity of an order by amount is only an upper bound.
    """

    __slots__ = (
        "arrival", "contribution", "created", "details", "expiry", "fee_rates", "held", "index_next", "is_stored",
        "kind", "level", "next", "number", "open", "post_only", "previous", "price", "quantity", "reason", "self_trade",
        "session", "session_next", "session_previous", "side", "status", "time_in_force", "trader", "trader_next",
        "trader_previous", "updated", "value",
    )  # fmt: skip

    def __init__(self, side: BookSide, trader: TraderState) -> None:
        # Fields that are used together are adjacent, to reduce cache misses.
        self.previous: LiveOrder | None = None
        self.next: LiveOrder | None = None
        self.trader_previous: LiveOrder | None = None
        self.trader_next: LiveOrder | None = None
        self.number: i64 = 0  # the id
        self.index_next: LiveOrder | None = None  # see ``order_index``
        self.side: Final = side
        self.trader: Final = trader
        self.level: Level | None = None  # None unless it rests or is unfinished
        self.session: Session | None = None
        self.details: Details | None = None
        self.open: i64 = 0
        self.expiry: i64 = c.NEVER
        self.contribution: i64 = 0  # to the state hash
        self.quantity: i64 = 0
        self.price: i64 = 0
        self.session_previous: LiveOrder | None = None
        self.session_next: LiveOrder | None = None
        self.arrival: i64 = 0
        self.kind: u8 = c.LIMIT
        self.time_in_force: u8 = c.GTC
        self.self_trade: u8 = c.ALLOW
        self.post_only = False
        self.status: u8 = c.STATUS_OPEN
        self.reason: u8 = c.OK  # for its cancellation
        self.is_stored = False  # in the lists and indexes of open orders
        self.created: i64 = 0
        self.updated: i64 = 0
        self.value: i64 = 0  # of its fills
        self.held: i64 = 0
        self.fee_rates: i64 = 0  # see ``pairs.fee_rates``

    def seal(self) -> None:
        """Complete an order whose details have all their terms: hash them, and register its ids."""
        details = self.details
        assert details is not None
        details.hash_terms()
        if details.client_order_id:
            self.claim(details.client_order_id)
        if details.client_list_id:
            self.claim(details.client_list_id)

    def claim(self, name: str) -> None:
        """Let a client order id or a list id refer to this order. A finished order does not displace an open one."""
        by_client_id = self.trader.by_client_id
        if not self.is_finished() or by_client_id.get(name, self).is_finished():
            by_client_id[name] = self

    def is_finished(self) -> bool:
        return self.status >= c.STATUS_FILLED

    def can_rest(self) -> bool:
        return self.kind == c.LIMIT and (self.time_in_force == c.GTC or self.time_in_force == c.GTD)

    def pays_per_fill(self) -> bool:
        """Return whether only its fills show what the order gives: a market bid by quantity, or an ask by amount."""
        return self.kind == c.MARKET and self.side.is_bid == (self.funds() == 0)

    def is_amendable(self) -> bool:
        return self.status != c.STATUS_WAITING and self.partner() is None

    def only_shrinks(self, price: i64, quantity: i64) -> bool:
        """Return whether an amend to this price and total quantity asks for nothing new."""
        return price == self.price and quantity <= self.quantity

    def keeps_priority(self, price: i64, quantity: i64) -> bool:
        """Return whether such an amend keeps the priority. More quantity of an iceberg changes only its hidden part."""
        is_iceberg = self.details is not None and self.details.display != 0
        return price == self.price and (quantity <= self.quantity or is_iceberg)

    def trigger(self) -> Trigger | None:
        return None if self.details is None else self.details.trigger

    def partner(self) -> LiveOrder | None:
        return None if self.details is None else self.details.partner

    def funds(self) -> i64:
        if self.details is None:
            return 0
        return self.details.funds

    def display(self) -> i64:
        if self.details is None:
            return 0
        return self.details.display

    def fee(self) -> i64:
        if self.details is None:
            return 0
        return self.details.fee

    def unfilled(self) -> i64:
        """Return the open quantity, including a hidden part."""
        return self.open if self.details is None else self.open + self.details.hidden

    def filled(self) -> i64:
        return self.quantity - self.unfilled()

    def reported(self) -> tuple[i64, i64]:
        """Return the total and the open quantity as the owner sees them."""
        if self.funds():
            return 0, 0
        if self.is_finished():
            return self.quantity, 0
        return self.quantity, self.unfilled()

    def shown(self) -> i64:
        """Return the open quantity that others may see."""
        details = self.details
        if details is not None and (details.display or details.funds):
            return min(self.open, details.display)
        return self.open

    def shown_total(self) -> i64:
        """Return the total quantity that others may see."""
        details = self.details
        return self.shown() if details is not None and (details.display or details.funds) else self.quantity

    def further_parts(self, quantity: i64) -> i64:
        """Return how many parts after the first an iceberg needs for a quantity; 0 for other orders."""
        details = self.details
        if details is None or details.display == 0 or quantity < 1:
            return 0
        return (quantity - 1) // details.display

    def hide(self, part: i64) -> None:
        """Divide the open quantity of an iceberg into its next displayed part and the hidden part."""
        details = self.details
        if details is not None and details.display:
            unfilled = self.unfilled()
            self.open = min(unfilled, part or details.display)
            details.hidden = unfilled - self.open

    def limit_price(self) -> i64:
        """Return the price that the trader gave, or 0 for a market order."""
        if self.kind == c.MARKET:
            return 0
        return self.price

    def state_hash(self) -> i64:
        """Return the order's part of the state hash."""
        session = self.session
        number: i64 = 0
        if session is not None:
            number = session.id
        terms: i64 = i64(self.self_trade) + 8 * i64(self.post_only) + 16 * self.side.code
        rest: i64 = ((self.side.text + self.trader.text) & HASH_MASK) ^ terms
        mixed = stir(stir(rest, self.number + _PRICE_WEIGHT * self.price), self.open + _QUANTITY_WEIGHT * self.quantity)
        history = self.arrival + _CREATED_WEIGHT * self.created + _UPDATED_WEIGHT * self.updated
        mixed = stir(mixed ^ self.expiry, history & HASH_MASK)
        mixed = stir(stir(mixed, self.value ^ self.fee_rates), number & HASH_MASK)
        if self.details is None:
            return mixed
        return stir(mixed ^ i64(self.kind + 4 * self.time_in_force + 32 * self.status), self.details.state_hash())

    def hash_when_finished(self) -> i64:
        """Hash how an order ended. The rest of a stored order is in its last ``contribution``."""
        outcome = i64(self.status) + 8 * i64(self.reason)
        end = self.updated + _OPEN_WEIGHT * self.open + _ID_WEIGHT * self.number + _OUTCOME_WEIGHT * outcome
        return stir(self.contribution ^ self.value ^ self.trader.text, end & HASH_MASK)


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
        trader.first = trader.last = trader.first_finished = trader.last_finished = None
        if order.details is not None:
            order.details.partner = None
            trader.by_client_id.pop(order.details.client_order_id, None)
            trader.by_client_id.pop(order.details.client_list_id, None)
        order.level = None
        order.session = None
        order.previous = order.next = order.index_next = None
        order.trader_previous = order.trader_next = None
        order.session_previous = order.session_next = None
