"""An order as a row of a snapshot. It refers to its pair and its trader by position.

A row is::

    [id, pair, side, price, total, open, trader, session, arrival, expiry, terms, type, time in force, status, reason,
     created, updated, value, fee rates, details]

    terms     the self-trade mode, plus 8 for a post-only order
    details   nil, or [client order id, display, funds, worst price, linked id, hidden, fee, has partner, trigger,
              list id, reuses its id, label]
    trigger   nil, or [take profit, price, ticks, basis points, activation price, is dormant, fired by, has started]
"""

from __future__ import annotations

from typing import Any, Final

from orderbook.book.messages.constants import BID, NEVER
from orderbook.book.state.orders import Details, LiveOrder, TraderState, Trigger
from orderbook.book.state.pairs import Pair

SESSION_AT: Final = 7
_DETAILS_AT: Final = 19
_HAS_PARTNER_AT: Final = 7  # in the details
_POST_ONLY: Final = 8


def to_row(order: LiveOrder, traders: dict[str, int]) -> tuple[Any, ...]:
    side = order.side
    session = 0 if order.session is None else order.session.id
    expiry = None if order.expiry == NEVER else order.expiry
    terms = order.self_trade + (_POST_ONLY if order.post_only else 0)
    where = (order.number, side.pair.index, side.code, order.price, order.quantity, order.open)
    row = (*where, traders[order.trader.name], session, order.arrival, expiry, terms)
    codes = (order.kind, order.time_in_force, order.status, order.reason)
    details = None if order.details is None else _details_row(order.details)
    return (*row, *codes, order.created, order.updated, order.value, order.fee_rates, details)


def _details_row(details: Details) -> tuple[Any, ...]:
    terms = (details.client_order_id, details.display, details.funds, details.worst_price, details.linked_id)
    state = (details.hidden, details.fee, details.partner is not None)
    trigger = details.trigger
    ids = (details.client_list_id, details.reuses_id, details.label)
    if trigger is None:
        return (*terms, *state, None, *ids)
    condition = (trigger.take_profit, trigger.price, trigger.ticks, trigger.points, trigger.activation)
    progress = (trigger.is_dormant, trigger.fired_by, trigger.has_started)
    return (*terms, *state, (*condition, *progress), *ids)


def has_partner(row: tuple[Any, ...]) -> bool:
    details = row[_DETAILS_AT]
    return isinstance(details, tuple) and bool(details[_HAS_PARTNER_AT])


def from_row(row: tuple[Any, ...], pairs: list[Pair], traders: list[TraderState]) -> LiveOrder:
    """Create an order without its session, its hold and its partner."""
    number, pair, side, price, total, open_, trader, _, arrival, expiry, terms, *rest = row
    order = LiveOrder(pairs[pair].bids if side == BID else pairs[pair].asks, traders[trader])
    order.number, order.price, order.quantity, order.open, order.arrival = number, price, total, open_, arrival
    order.expiry = NEVER if expiry is None else expiry
    order.post_only = terms >= _POST_ONLY
    order.self_trade = terms % _POST_ONLY
    order.kind, order.time_in_force, order.status, order.reason, *rest = rest
    order.created, order.updated, order.value, order.fee_rates, details = rest
    if details is not None:
        order.details = _load_details(details, order.trader, order.side.is_bid)
        order.seal()
    return order


def _load_details(row: tuple[Any, ...], trader: TraderState, is_bid: bool) -> Details:
    details = Details()
    details.client_order_id, details.display, details.funds, details.worst_price, details.linked_id, *state = row
    details.hidden, details.fee, _, trigger, details.client_list_id, details.reuses_id, details.label = state
    if details.client_order_id:
        details.digest = trader.digest_of(details.client_order_id)
    if trigger is not None:
        take_profit, price, ticks, points, activation, *progress = trigger
        loaded = details.trigger = Trigger(is_bid, take_profit, price, ticks, points, activation)
        loaded.is_dormant, loaded.fired_by, loaded.has_started = progress
    return details
