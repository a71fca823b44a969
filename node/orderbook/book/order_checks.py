"""Check well-formed orders and amends against the state: halts, ids, limits, funds and liquidity.

Each function returns OK or the reason for a rejection. The order of the checks is part of the rules, because the first
one that fails gives the reason. docs/orders.md lists it.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.accounts import can_hold
from orderbook.book.amounts import exceeds_share
from orderbook.book.endings import unless_leaving
from orderbook.book.matching import check_fill
from orderbook.book.orders import LiveOrder, Trigger
from orderbook.book.pairs import Pair
from orderbook.book.state import Book


def check_order(book: Book, order: LiveOrder, companions: i64) -> i64:
    """Check all but the liquidity. ``companions`` is the number of orders that the command places before this one."""
    reason = _check_client_order_id(book, order) or _check_halts(book, order)
    if reason != c.OK:
        return reason
    pair = order.side.pair
    if order.number != 0 and unless_leaving(book, book.orders.get(order.number)) is not None:
        return c.DUPLICATE_ORDER_ID
    if book.is_busy(pair):
        return c.PAIR_BUSY
    if order.quantity > pair.max_quantity:
        return c.QUANTITY_ABOVE_LIMIT
    if order.kind == c.LIMIT:
        reason = _check_limit_order(book, order, order.price, order.quantity)
    else:
        reason = _check_market_order(book, order)
    if reason != c.OK:
        return reason
    if order.expiry <= book.now:
        return c.EXPIRY_PASSED
    if book.is_over_rate(order.trader):
        return c.RATE_LIMITED
    return _check_room(book, order, companions) or _check_funds(book, order, order.price, order.open)


def _check_client_order_id(book: Book, order: LiveOrder) -> i64:
    details = order.details
    if details is None or not details.client_order_id:
        return c.OK
    first = order.trader.by_client_id.get(details.client_order_id)
    number = book.reserved.find(order.trader, details.digest) if first is None else first.number
    if number != 0:
        book.duplicate, book.duplicate_id = first, number
        return book.explain(c.DUPLICATE_CLIENT_ORDER_ID, f"it belongs to order {number}")
    return c.OK if book.reserved.admits(order.trader, book.room) else c.TOO_MANY_CLIENT_ORDER_IDS


def _check_halts(book: Book, order: LiveOrder) -> i64:
    if book.awaits_resume:
        return c.AWAITS_RESUME
    if book.is_halted:
        return c.IS_HALTED
    if order.side.pair.is_halted:
        return c.PAIR_IS_HALTED
    if order.trader.is_suspended:
        return c.TRADER_SUSPENDED
    return c.OK


def _check_limit_order(book: Book, order: LiveOrder, price: i64, quantity: i64) -> i64:
    pair = order.side.pair
    if not pair.in_band(price):
        return c.PRICE_OUT_OF_BAND
    if not pair.in_collar(price) and order.status != c.STATUS_WAITING:
        return _outside_collar(book, pair)
    return _check_value(book, pair, pair.value_of(price, quantity))


def _outside_collar(book: Book, pair: Pair) -> i64:
    low, high = pair.collar(pair.centre())
    return book.explain(c.PRICE_OUTSIDE_COLLAR, f"the collar allows prices from {low} to {high} ticks")


def _check_market_order(book: Book, order: LiveOrder) -> i64:
    pair, details, trigger = order.side.pair, order.details, order.trigger()
    if order.funds():
        return _check_value(book, pair, order.funds())
    has_worst_price = (details is not None and details.worst_price != 0) or (trigger is None and pair.has_collar())
    if order.side.is_bid and has_worst_price:
        price = order.price
    elif order.side.is_bid and book.has_accounts:
        return c.WORST_PRICE_REQUIRED
    elif trigger is not None and not trigger.is_trailing():
        price = trigger.price
    else:
        price = pair.centre()
    return _check_value(book, pair, pair.value_of(price, order.quantity))


def _check_value(book: Book, pair: Pair, value: i64) -> i64:
    most = pair.max_value or i64(c.MAX_AMOUNT)
    if value <= most:
        return c.OK
    return book.explain(c.VALUE_ABOVE_LIMIT, f"the value of an order can be at most {most} units")


def _check_room(book: Book, order: LiveOrder, companions: i64) -> i64:
    trigger = order.trigger()
    if trigger is not None:
        return book.check_capacity(order.trader, companions) or _check_stop(book, order, trigger)
    if not order.can_rest():
        return c.OK
    reason = book.check_capacity(order.trader, companions)
    if reason == c.OK and not order.side.has_room(order.price, order.open, 0):
        return c.LEVEL_FULL
    return reason


def _check_stop(book: Book, order: LiveOrder, trigger: Trigger) -> i64:
    pair, trader = order.side.pair, order.trader
    most = trader.max_stops if trader.max_stops >= 0 else book.max_stops
    if 0 < most <= trader.stops:
        return book.explain(c.TOO_MANY_STOPS, f"the trader can have at most {most} waiting stops")
    reason = _check_share_of_stops(book, trader.stops, pair.stops.count, c.MAX_STOPS, "waiting")
    if reason == c.OK and trigger.is_trailing():
        of_all, own = pair.stops.count_trailing(trader)
        reason = _check_share_of_stops(book, own, of_all, c.MAX_TRAILING_STOPS, "trailing")
    if reason != c.OK:
        return reason
    if pair.last_price and (trigger.is_reached(pair.last_price, pair.last_price) or trigger.wakes_at(pair.last_price)):
        return c.WOULD_TRIGGER
    return c.OK


def _check_share_of_stops(book: Book, own: i64, used: i64, total: i64, kind: str) -> i64:
    if used >= total:
        return book.explain(c.TOO_MANY_STOPS, f"a pair can have at most {total} {kind} stops")
    if exceeds_share(own, used, total):
        return book.explain(c.TOO_MANY_STOPS, f"the trader has its share of the {total} {kind} stops of a pair")
    return c.OK


def _check_funds(book: Book, order: LiveOrder, price: i64, unfilled: i64) -> i64:
    if book.has_accounts and not can_hold(order, price, unfilled):
        return c.INSUFFICIENT_FUNDS
    return c.OK


def check_liquidity(book: Book, order: LiveOrder, price: i64, wanted: i64) -> i64:
    """Check that a post-only order would not trade at ``price``, and that a fill-or-kill order would be filled."""
    if not order.post_only and order.time_in_force != c.FOK:
        return c.OK
    side = order.side.opposite()
    if not side.is_reached(price):
        return c.WOULD_NOT_FILL if order.time_in_force == c.FOK else c.OK
    if not order.post_only:
        return check_fill(book, side, price, wanted, order.trader, i64(order.self_trade))
    reason = check_fill(book, side, price, 1, order.trader, c.ALLOW)  # it crosses if a single lot would trade
    if reason == c.SEARCH_LIMIT_EXCEEDED:
        return reason
    return c.WOULD_CROSS if reason == c.OK else c.OK


def check_amend(book: Book, order: LiveOrder, price: i64, quantity: i64) -> i64:
    """Check a new price and total quantity."""
    pair = order.side.pair
    if not order.is_amendable():
        return c.NOT_AMENDABLE
    if price < 1:
        return c.INVALID_PRICE
    if quantity < 1:
        return c.INVALID_QUANTITY
    reason = _check_halts(book, order)
    if reason != c.OK:
        return reason
    if book.is_busy(pair):
        return c.PAIR_BUSY
    unfilled = quantity - order.filled()
    if unfilled < 1:
        return c.QUANTITY_BELOW_FILLED
    if quantity > order.quantity and quantity > pair.max_quantity:
        return c.QUANTITY_ABOVE_LIMIT
    if order.details is not None and 0 < order.details.display * c.MAX_ICEBERG_PARTS < quantity:
        return c.INVALID_DISPLAY
    if order.keeps_place(price, quantity):
        return c.RATE_LIMITED if book.is_over_rate(order.trader) else c.OK
    return _check_limit_order(book, order, price, quantity) or _check_move(book, order, price, unfilled)


def _check_move(book: Book, order: LiveOrder, price: i64, unfilled: i64) -> i64:
    if book.is_over_rate(order.trader):
        return c.RATE_LIMITED
    if not book.may_move(order.trader):
        return c.SHARE_OF_BOOK_FULL
    standing: i64 = order.open if price == order.price else 0
    if not order.side.has_room(price, unfilled, standing):
        return c.LEVEL_FULL
    return _check_funds(book, order, price, unfilled) or check_liquidity(book, order, price, unfilled)
