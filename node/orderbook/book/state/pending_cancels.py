"""The remaining work of mass cancels.

A mass cancel takes effect at its position in the log: the orders that it covers never trade again. But each batch
removes only a limited number of them. The others have a *pending cancel*. They appear in queries and count towards
limits until a TICK entry or a command reaches them (see ``mass_cancel``).

Orders are not marked. Instead, three dictionaries list the running mass cancels, oldest first: halted pairs, closed
sessions, and traders with the last arrival number to cancel.
"""

from __future__ import annotations

from typing import Final, final

from mypy_extensions import i64, mypyc_attr

from orderbook.book.messages.constants import CANCELS_PER_BATCH, OK, REQUESTED, SESSION_CLOSED, TRADING_HALTED
from orderbook.book.state.orders import LiveOrder
from orderbook.book.state.pairs import Pair
from orderbook.book.state.state_hash import HASH_MASK, mix_integers, mix_text

EVERY_PAIR: Final = ""
_PAIR_SEED: Final = 11
_SESSION_SEED: Final = 12
_TRADER_SEED: Final = 13
_MARK_SEED: Final = 14


@final
@mypyc_attr(acyclic=True)
class TraderCancel:
    """A scan of a trader's orders. ``through`` maps a pair, or EVERY_PAIR, to the last arrival number to cancel."""

    __slots__ = ("again", "last", "next", "reason", "through", "trader")

    def __init__(self, trader: str, next: LiveOrder | None) -> None:
        self.trader = trader
        self.through: dict[str, int] = {}
        self.last: i64 = 0  # the highest value in ``through``
        self.next: LiveOrder | None = next  # the next order to examine
        self.again = False  # the cancel was extended, so a second scan must follow
        self.reason: i64 = REQUESTED  # of the cancel in EVERY_PAIR

    def mark(self, pair: str, arrival: i64, reason: i64) -> None:
        self.through[pair] = arrival
        self.last = arrival
        if pair == EVERY_PAIR:
            self.reason = reason

    def reason_for(self, order: LiveOrder) -> i64:
        """Return the reason if this mass cancel includes the order, and otherwise OK."""
        arrival: int = order.arrival
        if arrival <= self.through.get(EVERY_PAIR, 0):
            return self.reason
        return REQUESTED if arrival <= self.through.get(order.side.pair.name, 0) else OK


@final
class PendingCancels:
    """The running mass cancels. Each batch may examine ``limit`` orders; the current one has ``left`` remaining."""

    __slots__ = ("left", "limit", "pairs", "sessions", "traders")

    def __init__(self) -> None:
        self.pairs: dict[str, Pair] = {}
        self.sessions: dict[int, bool] = {}
        self.traders: dict[str, TraderCancel] = {}
        self.limit: i64 = CANCELS_PER_BATCH
        self.left: i64 = CANCELS_PER_BATCH

    def is_under_way(self) -> bool:
        return bool(self.traders) or bool(self.pairs) or bool(self.sessions)

    def add_trader(self, trader: str, pair: str, arrivals: i64, next: LiveOrder, reason: i64) -> None:
        """Record that a trader's orders from ``next`` up to arrival number ``arrivals`` must be cancelled."""
        cancel = self.traders.get(trader)
        if cancel is None:
            cancel = TraderCancel(trader, next)
            self.traders[trader] = cancel
        else:
            cancel.again = True
        cancel.mark(pair, arrivals, reason)

    def reason_for(self, order: LiveOrder) -> i64:
        """Return the reason of the order's pending cancel, or OK if it has none."""
        if order.side.pair.name in self.pairs:
            return TRADING_HALTED
        session = order.session
        if session is not None and session.id in self.sessions:
            return SESSION_CLOSED
        cancel = self.traders.get(order.trader.name)
        return OK if cancel is None else cancel.reason_for(order)

    def leaving(self, order: LiveOrder) -> None:
        """Advance a scan that points to this order. Must be called before the order is removed."""
        cancel = self.traders.get(order.trader.name)
        if cancel is not None and cancel.next is order:
            cancel.next = order.trader_next

    def state_hash(self) -> i64:
        """Return this part of the state hash, which is 0 without running mass cancels."""
        total: i64 = 0
        for index, pair in enumerate(self.pairs.values()):
            total = (total + mix_integers([_PAIR_SEED, index, pair.text])) & HASH_MASK
        for index, id in enumerate(self.sessions):
            total = (total + mix_integers([_SESSION_SEED, index, id])) & HASH_MASK
        for index, cancel in enumerate(self.traders.values()):
            next = cancel.next
            name = mix_text(cancel.trader, _TRADER_SEED)
            walk: list[int] = [index, name, 1 if cancel.again else 0, 0 if next is None else next.number, cancel.last]
            if cancel.reason != REQUESTED:
                walk.append(cancel.reason)
            total = (total + mix_integers(walk)) & HASH_MASK
            for of_pair, through in cancel.through.items():
                total = (total + mix_integers([name, mix_text(of_pair, _MARK_SEED), through])) & HASH_MASK
        return total
