"""The commands of traders: place, cancel, amend and cancel all.

Each function validates its command, and returns OK or the reason for a rejection. A rejected command changes nothing,
except that it may remove an order that is due or has a pending cancel.

Trailing defaults are omitted, and other defaults are nil::

    [PLACE, id, pair, side, price, quantity, trader, type, time in force, expires, post only, self trade]
    [CANCEL, id, quantity, trader]
    [AMEND, id, price, quantity, trader]
    [CANCEL_ALL, trader, pair]
"""

from __future__ import annotations

from typing import Any

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.mass_cancel import cancel_of_trader
from orderbook.book.matching import cancel_resting, cancelled, fillable, leave, match, must_leave
from orderbook.book.orders import LiveOrder
from orderbook.book.pending_cancels import EVERY_PAIR
from orderbook.book.state import Book

Command = tuple[Any, ...]


def integer(value: Any) -> i64:
    """A decoded integer from 0 to 2^53 - 1; -1 for everything else. A bool is no integer."""
    if type(value) is not int:
        return -1
    if value < 0 or value > c.MAX_INTEGER:
        return -1
    return value


def is_name(value: Any) -> bool:
    """Whether a decoded value can be a trader's name."""
    return type(value) is str and 0 < len(value) <= c.MAX_TRADER


def place(book: Book, command: Command, offset: Any, events: list[Any]) -> i64:
    count = len(command)
    if count < 6 or count > 12:
        return c.MALFORMED
    reason = _may_trade(book, command[6] if count > 6 else None)
    if reason != c.OK:
        return reason
    if type(command[2]) is not str:
        return c.INVALID_PAIR
    pair = book.pairs.get(command[2])
    if pair is None:
        return c.UNKNOWN_PAIR
    code = integer(command[3])
    if code != c.BID and code != c.ASK:
        return c.INVALID_SIDE
    trader = book.trader_named(_trader_of(book, command[6] if count > 6 else None))
    order = LiveOrder(pair.bids if code == c.BID else pair.asks, trader)
    reason = _read_numbers(order, command)
    if reason == c.OK and count > 7:
        reason = _read_terms(order, command, count)
    if reason == c.OK:
        reason = _read_price(order, command[4])
    if reason == c.OK:
        reason = _check_place(book, order, offset, events)
    if reason == c.OK:
        reason = _check_liquidity(book, order, order.price, order.open)
    if reason == c.OK:
        _accept(book, order, command[5], offset, events)
    else:
        order.side.rejected += 1
    return reason


def _may_trade(book: Book, trader: Any) -> i64:
    """Check that the principal may act for the trader that the command names, if any."""
    if book.role == c.ADMIN:
        return c.OK if trader is None or is_name(trader) else c.INVALID_TRADER
    if book.role != c.TRADER:
        return c.NOT_PERMITTED
    if trader is None:
        return c.OK
    if not is_name(trader):
        return c.INVALID_TRADER
    return c.OK if trader == book.principal else c.NOT_OWNER


def _trader_of(book: Book, trader: Any) -> str:
    return book.principal if trader is None else trader


def _read_numbers(order: LiveOrder, command: Command) -> i64:
    key = command[1]
    if key is not None:
        order.number = integer(key)
        if order.number < 1 or order.number >= c.FIRST_ASSIGNED_ID:
            return c.INVALID_ID
        order.key = key
    quantity = integer(command[5])
    if quantity < 1:
        return c.INVALID_QUANTITY
    order.quantity = quantity
    order.open = quantity
    if not is_name(order.trader.name):  # the principal's name can be invalid too
        return c.INVALID_TRADER
    return c.OK


def _read_terms(order: LiveOrder, command: Command, count: int) -> i64:
    """Read type, time in force, expiry, post only and self-trade mode, and check their combination."""
    kind = command[7]
    if kind is not None:
        order.kind = integer(kind)
        if order.kind != c.LIMIT and order.kind != c.MARKET:
            return c.INVALID_TYPE
    tif = command[8] if count > 8 else None
    if tif is not None:
        order.time_in_force = integer(tif)
        if order.time_in_force < c.GTC or order.time_in_force > c.GTD:
            return c.INVALID_TIME_IN_FORCE
    expires = command[9] if count > 9 else None
    if (expires is not None) != (order.time_in_force == c.GTD):
        return c.INVALID_EXPIRY
    if expires is not None:
        order.expiry = integer(expires)
        if order.expiry < 1 or order.expiry > c.MAX_EXPIRY:
            return c.INVALID_EXPIRY
    post_only = command[10] if count > 10 else None
    if post_only is not None:
        if type(post_only) is not bool:
            return c.INVALID_POST_ONLY
        order.post_only = post_only
    mode = command[11] if count > 11 else None
    if mode is not None:
        order.self_trade = integer(mode)
        if order.self_trade < c.ALLOW or order.self_trade > c.CANCEL_BOTH:
            return c.INVALID_SELF_TRADE
    if order.kind == c.MARKET and order.time_in_force == c.GTD:
        return c.INVALID_TIME_IN_FORCE
    may_rest = order.kind == c.LIMIT and (order.time_in_force == c.GTC or order.time_in_force == c.GTD)
    return c.OK if may_rest or not order.post_only else c.INVALID_POST_ONLY


def _read_price(order: LiveOrder, price: Any) -> i64:
    """Read the price of a limit order. A market order is limited by the price band instead."""
    if order.kind == c.MARKET:
        pair = order.side.pair
        order.price = pair.max_price if order.side.is_bid else pair.min_price
        return c.OK if price is None else c.INVALID_PRICE
    order.price = integer(price)
    order.price_key = price
    return c.OK if order.price > 0 else c.INVALID_PRICE


def _check_place(book: Book, order: LiveOrder, offset: Any, events: list[Any]) -> i64:
    """Check a well-formed order against halts, open orders and limits."""
    pair = order.side.pair
    if book.is_halted:
        return c.IS_HALTED
    if pair.is_halted:
        return c.PAIR_IS_HALTED
    if order.number != 0 and _resting(book, order.key, offset, events) is not None:
        return c.DUPLICATE_ORDER_ID
    if book.unfinished and pair.name in book.unfinished:
        return c.PAIR_BUSY
    if order.quantity > pair.max_quantity:
        return c.QUANTITY_ABOVE_LIMIT
    if order.kind == c.LIMIT and (order.price < pair.min_price or order.price > pair.max_price):
        return c.PRICE_OUT_OF_BAND
    if order.expiry <= book.now:
        return c.EXPIRY_PASSED
    if book.is_over_rate(order.trader):
        return c.RATE_LIMITED
    if order.kind == c.LIMIT and order.time_in_force != c.IOC and order.time_in_force != c.FOK:
        reason = book.check_capacity(order.trader)
        if reason != c.OK:
            return reason
        if not order.side.has_room(order.price, order.open, 0):
            return c.LEVEL_FULL
    return c.OK


def _resting(book: Book, key: Any, offset: Any, events: list[Any]) -> LiveOrder | None:
    """Return the order with this id. If it is due or has a pending cancel, remove it and return None."""
    order = book.orders.get(key)
    if order is None or not book.overdue or not must_leave(book, order):
        return order
    leave(book, order, offset, events)
    return None


def _check_liquidity(book: Book, order: LiveOrder, price: i64, wanted: i64) -> i64:
    """Check that a post-only order would not trade at ``price``, and that a fill-or-kill order would be filled."""
    side = order.side.opposite()
    if not side.is_reached(price):
        return c.WOULD_NOT_FILL if order.time_in_force == c.FOK else c.OK
    if order.post_only:
        crosses = fillable(book, side, price, 1, order.trader, c.ALLOW)
        return c.WOULD_CROSS if crosses > 0 else -crosses
    if order.time_in_force == c.FOK:
        found = fillable(book, side, price, wanted, order.trader, order.self_trade)
        if found < 0:
            return -found
        if found < wanted:
            return c.WOULD_NOT_FILL
    return c.OK


def _accept(book: Book, order: LiveOrder, quantity: Any, offset: Any, events: list[Any]) -> None:
    if order.number == 0:
        order.number = book.next_id
        order.key = book.next_id
        book.next_id += 1
    side = order.side
    order.session = book.session_for(book.session)
    side.accepted += 1
    book.count_command(order.trader)
    position = len(events)
    events.append(None)  # its event comes before its fills, and says how much will rest
    rests = _execute(book, order, offset, events)
    resting: Any = quantity if rests == order.quantity else rests
    events[position] = (
        c.ACCEPTED,
        offset,
        order.key,
        side.pair.name,
        side.code_key,
        order.price_key,
        quantity,
        resting,
        order.trader.name,
        order.kind,
        order.time_in_force,
    )


def _execute(book: Book, order: LiveOrder, offset: Any, events: list[Any]) -> i64:
    """Match an order, and return the quantity that rests.

    The remainder rests, is cancelled, or continues in the next entries.
    """
    side = order.side
    end: i64 = c.OK
    if side.opposite().is_reached(order.price):
        end = match(book, order, offset, events)
        if order.open == 0:
            side.filled += 1
            return 0
    if end == c.PAIR_BUSY:
        book.add_unfinished(order)
        events.append(_continued(order, offset, 0))
        return 0
    reason: i64 = c.OK
    if end == c.SELF_TRADE:
        reason = c.SELF_TRADE_TAKER
    elif order.kind == c.MARKET:
        reason = c.MARKET_REMAINDER
    elif order.time_in_force == c.IOC:
        reason = c.IOC_REMAINDER
    if reason == c.OK:
        book.add(order)
        return order.open
    side.cancelled += 1
    events.append(cancelled(order, offset, order.open, 0, reason))
    return 0


def continue_matching(book: Book, events: list[Any]) -> None:
    """Continue the unfinished orders in turn."""
    if not book.unfinished or book.is_halted:
        return
    for order in list(book.unfinished.values()):
        if book.matches_left == 0:
            break
        if order.side.pair.is_halted:
            continue
        if must_leave(book, order):
            leave(book, order, -1, events)
            continue
        book.remove(order)
        rests = _execute(book, order, -1, events)
        if rests > 0:
            events.append(_continued(order, -1, rests))


def _continued(order: LiveOrder, offset: Any, resting: i64) -> tuple[Any, ...]:
    side = order.side
    where = (order.key, side.pair.name, side.code_key, order.price_key)
    return (c.CONTINUED, offset, *where, order.quantity, order.open, resting, order.trader.name)


def cancel(book: Book, command: Command, offset: Any, events: list[Any]) -> i64:
    """Cancel an order or a part of it. A partial cancel reduces the total and keeps the priority."""
    count = len(command)
    if count < 2 or count > 4:
        return c.MALFORMED
    trader = command[3] if count > 3 else None
    reason = _may_trade(book, trader)
    if reason != c.OK:
        return reason
    key = command[1]
    if integer(key) < 1:
        return c.INVALID_ID
    part = command[2] if count > 2 else None
    quantity: i64 = c.MAX_INTEGER if part is None else integer(part)
    if quantity < 1:
        return c.INVALID_QUANTITY
    order = _resting(book, key, offset, events)
    if order is None:
        return c.UNKNOWN_ORDER
    if not _owns(book, order, trader):
        return c.NOT_OWNER
    if quantity >= order.open:
        cancel_resting(book, order, c.REQUESTED, offset, events)
        return c.OK
    book.resize(order, order.quantity - quantity)
    why: i64 = c.WHILE_MATCHING if book.is_unfinished(order) else c.REQUESTED
    events.append(cancelled(order, offset, quantity, order.open, why))
    return c.OK


def _owns(book: Book, order: LiveOrder, trader: Any) -> bool:
    """Return whether the command acts for the order's owner. An admin that names no trader always does."""
    if trader is None and book.role == c.ADMIN:
        return True
    return _trader_of(book, trader) == order.trader.name


def amend(book: Book, command: Command, offset: Any, events: list[Any]) -> i64:
    """Change the price or the total quantity. A new price or a larger quantity loses the priority."""
    count = len(command)
    if count < 2 or count > 5:
        return c.MALFORMED
    trader = command[4] if count > 4 else None
    reason = _may_trade(book, trader)
    if reason != c.OK:
        return reason
    key = command[1]
    if integer(key) < 1:
        return c.INVALID_ID
    order = _resting(book, key, offset, events)
    if order is None:
        return c.UNKNOWN_ORDER
    if not _owns(book, order, trader):
        return c.NOT_OWNER
    price_key = command[2] if count > 2 and command[2] is not None else order.price_key
    quantity_key = command[3] if count > 3 and command[3] is not None else order.quantity
    price = integer(price_key)
    quantity = integer(quantity_key)
    reason = _check_amend(book, order, price, price_key, quantity)
    if reason != c.OK:
        return reason
    if price == order.price and quantity <= order.quantity:
        _amend_in_place(book, order, quantity, offset, events)
        return c.OK
    reason = _check_liquidity(book, order, price, quantity - order.quantity + order.open)
    if reason == c.OK:
        _amend_and_move(book, order, price, price_key, quantity, offset, events)
    return reason


def _check_amend(book: Book, order: LiveOrder, price: i64, price_key: Any, quantity: i64) -> i64:
    pair = order.side.pair
    if price < 1:
        return c.INVALID_PRICE
    if quantity < 1:
        return c.INVALID_QUANTITY
    if book.is_halted:
        return c.IS_HALTED
    if pair.is_halted:
        return c.PAIR_IS_HALTED
    if book.unfinished and pair.name in book.unfinished:
        return c.PAIR_BUSY
    filled: i64 = order.quantity - order.open
    if quantity <= filled:
        return c.QUANTITY_BELOW_FILLED
    if quantity > order.quantity and quantity > pair.max_quantity:
        return c.QUANTITY_ABOVE_LIMIT
    keeps_place = price == order.price and quantity <= order.quantity
    if not keeps_place and (price < pair.min_price or price > pair.max_price):
        return c.PRICE_OUT_OF_BAND
    if book.is_over_rate(order.trader):
        return c.RATE_LIMITED
    standing: i64 = order.open if price == order.price else 0
    if not order.side.has_room(price, quantity - filled, standing):
        return c.LEVEL_FULL
    return c.OK


def _amend_in_place(book: Book, order: LiveOrder, quantity: i64, offset: Any, events: list[Any]) -> None:
    old_quantity: Any = order.quantity
    old_open: Any = order.open
    book.count_command(order.trader)
    book.resize(order, quantity)
    order.side.amended += 1
    old = (order.price_key, old_quantity, old_open, True)
    events.append(_amended(order, offset, order.open, order.open, old))


def _amend_and_move(
    book: Book, order: LiveOrder, price: i64, price_key: Any, quantity: i64, offset: Any, events: list[Any]
) -> None:
    """Match the order at its new price, and add the remainder to the end of that level."""
    old: tuple[Any, ...] = (order.price_key, order.quantity, order.open, False)
    book.count_command(order.trader)
    book.remove(order)
    order.open += quantity - order.quantity
    order.quantity = quantity
    order.price = price
    order.price_key = price_key
    order.side.amended += 1
    open: i64 = order.open
    position = len(events)
    events.append(None)
    resting = _execute(book, order, offset, events)
    events[position] = _amended(order, offset, open, resting, old)


def _amended(order: LiveOrder, offset: Any, open: i64, resting: i64, old: tuple[Any, ...]) -> tuple[Any, ...]:
    side = order.side
    new = (order.key, side.pair.name, side.code_key, order.price_key, order.quantity, open, resting, order.trader.name)
    return (c.AMENDED, offset, *new, *old)


def cancel_all(book: Book, command: Command, offset: Any, events: list[Any]) -> i64:
    """Cancel a trader's orders in one or all pairs, oldest first. See ``mass_cancel``."""
    count = len(command)
    if count > 3:
        return c.MALFORMED
    named = command[1] if count > 1 else None
    reason = _may_trade(book, named)
    if reason != c.OK:
        return reason
    pair = command[2] if count > 2 else None
    if pair is not None:
        if type(pair) is not str:
            return c.INVALID_PAIR
        if pair not in book.pairs:
            return c.UNKNOWN_PAIR
    name = _trader_of(book, named)
    number: i64 = 0
    more = False
    trader = book.traders.get(name)
    if trader is not None:
        number, more = cancel_of_trader(book, trader, EVERY_PAIR if pair is None else pair, offset, events)
    events.append((c.CANCELLED_ALL, offset, name, "" if pair is None else pair, number, more))
    return c.OK
