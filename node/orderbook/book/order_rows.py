"""An order as a row of a snapshot. It refers to its pair and its trader by position.

A row is ``[id, pair, side, price, total, open, trader, session, arrival, expiry, terms]``. In version 1, an unfinished
order continues with its type and time in force. In version 2, every order continues with::

    type, time in force, status, reason, created, updated, value, fee rates, details

    details   nil, or [client order id, display, funds, worst price, linked id, hidden, fee, maker carry, taker carry,
              has partner, trigger]
    trigger   nil, or [on rise, price, ticks, basis points, fired by]
"""

from __future__ import annotations

from typing import Any, Final

from orderbook.book.constants import BID, GTC, GTD, NEVER
from orderbook.book.orders import Details, LiveOrder, Trader, Trigger
from orderbook.book.pairs import Pair
from orderbook.book.state import Book

SESSION_AT: Final = 7
_COMMON_FIELDS: Final = 11


def to_row(book: Book, order: LiveOrder, traders: dict[str, int]) -> tuple[Any, ...]:
    side = order.side
    session = 0 if order.session is None else order.session.id
    expiry = None if order.expiry == NEVER else order.expiry
    terms = order.self_trade + (8 if order.post_only else 0)
    where = (order.number, side.pair.place, side.code, order.price, order.quantity, order.open)
    row = (*where, traders[order.trader.name], session, order.arrival, expiry, terms)
    if book.version == 1:
        return (*row, order.kind, order.time_in_force) if book.is_unfinished(order) else row
    codes = (order.kind, order.time_in_force, order.status, order.reason)
    details = None if order.details is None else _details_row(order.details)
    return (*row, *codes, order.created, order.updated, order.value, order.fee_rates, details)


def _details_row(details: Details) -> tuple[Any, ...]:
    terms = (details.client_order_id, details.display, details.funds, details.worst_price, details.linked_id)
    state = (details.hidden, details.fee, details.maker_carry, details.taker_carry, details.partner is not None)
    trigger = details.trigger
    if trigger is None:
        return (*terms, *state, None)
    return (*terms, *state, (trigger.on_rise, trigger.price, trigger.ticks, trigger.points, trigger.fired_by))


def is_unfinished_in_version_1(row: tuple[Any, ...]) -> bool:
    return len(row) == _COMMON_FIELDS + 2


def has_partner(row: tuple[Any, ...]) -> bool:
    details = row[-1]
    return isinstance(details, tuple) and bool(details[-2])


def from_row(row: tuple[Any, ...], pairs: list[Pair], traders: list[Trader]) -> LiveOrder:
    """Create an order without its session, its hold and its partner."""
    number, pair, side, price, total, open_, trader, _, arrival, expiry, terms = row[:_COMMON_FIELDS]
    order = LiveOrder(pairs[pair].bids if side == BID else pairs[pair].asks, traders[trader])
    order.number, order.price, order.quantity, order.open, order.arrival = number, price, total, open_, arrival
    order.expiry = NEVER if expiry is None else expiry
    order.time_in_force = GTC if expiry is None else GTD
    order.post_only = terms >= 8
    order.self_trade = terms % 8
    more = row[_COMMON_FIELDS:]
    if is_unfinished_in_version_1(row):
        order.kind, order.time_in_force = more
    elif more:
        order.kind, order.time_in_force, order.status, order.reason = more[:4]
        order.created, order.updated, order.value, order.fee_rates, details = more[4:]
        if details is not None:
            order.details = _load_details(details)
            order.seal()
    return order


def _load_details(row: tuple[Any, ...]) -> Details:
    details = Details()
    details.client_order_id, details.display, details.funds, details.worst_price, details.linked_id = row[:5]
    details.hidden, details.fee, details.maker_carry, details.taker_carry, _, trigger = row[5:]
    if trigger is not None:
        on_rise, price, ticks, points, fired_by = trigger
        details.trigger = Trigger(on_rise, price, ticks, points)
        details.trigger.fired_by = fired_by
    return details
