"""Execute a batch, and the commands of traders in it: place, cancel, amend and cancel all.

The function for a command validates it, and returns OK or the reason for a rejection. A rejected command changes
nothing, except that it may remove an order that is due or has a pending cancel.

Trailing defaults are omitted, and other defaults are nil::

    [PLACE, id, pair, side, price, quantity, trader, type, time in force, expires, post only, self trade]
    [CANCEL, id, quantity, trader]
    [AMEND, id, price, quantity, trader]
    [CANCEL_ALL, trader, pair]
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.administration import administer, is_pair_name
from orderbook.book.command_reader import ABSENT, IS_COMPILED, NO, YES, CommandReader, Name
from orderbook.book.mass_cancel import cancel_of_trader, continue_cancelling
from orderbook.book.matching import cancel_resting, expire_due, fillable, leave, match, must_leave
from orderbook.book.orders import LiveOrder
from orderbook.book.pending_cancels import EVERY_PAIR
from orderbook.book.state import Book

_PREFETCHED: Final = 100  # commands whose orders are loaded together

# By operation, the position of the field that a rejection repeats
_TRADER_FIELDS: Final = {c.PLACE: 6, c.CANCEL: 3, c.AMEND: 4, c.CANCEL_ALL: 1}
_PAIR_FIELDS: Final = {
    c.PLACE: 2,
    c.CANCEL_ALL: 2,
    c.DEFINE_PAIR: 1,
    c.CHANGE_PAIR: 1,
    c.HALT_PAIR: 1,
    c.RESUME_PAIR: 1,
}


def run_batch(
    book: Book, body: bytes, count: i64,
    index: i64, now_ms: i64, elapsed_ms: i64,
    principal: str, role: i64, session: i64, room: i64,
) -> Sequence[tuple[Any, ...]]:  # fmt: skip
    """Execute a batch of ``count`` commands, and return its events. ``body`` may contain any bytes."""
    book.begin(index, now_ms, elapsed_ms)
    book.renew_budgets()
    book.act_for(principal, role, session, room)
    expire_due(book)
    command = book.commands
    command.load(body, count)
    for offset in range(count):
        if IS_COMPILED and offset % _PREFETCHED == 0 and count - offset >= _PREFETCHED:
            book.orders.prefetch(command.next_ids(_PREFETCHED, c.CANCEL))
        command.advance()
        book.events.offset = offset
        operation = command.field(0)
        if operation == c.PLACE:
            reason = place(book, command)
        elif operation == c.CANCEL:
            reason = cancel(book, command)
        elif operation == c.AMEND:
            reason = amend(book, command)
        elif operation == c.CANCEL_ALL:
            reason = cancel_all(book, command)
        else:
            reason = administer(book, operation, command)
        if reason != c.OK:
            _reject(book, operation, command, reason)
    return book.end()


def _reject(book: Book, operation: i64, command: CommandReader, reason: i64) -> None:
    """Report a rejection, with the order id and the pair if they are valid.

    The event belongs to the principal, unless an admin acts for a trader.
    """
    book.rejected[reason] += 1
    number: i64 = 0
    if c.PLACE <= operation <= c.AMEND and command.field(1) > 0:
        number = command.field(1)
    trader = command.name(_TRADER_FIELDS[operation]) if operation in _TRADER_FIELDS else None
    if trader is None or book.role != c.ADMIN or not trader.is_valid_trader:
        trader = book.principal
    pair = command.text(_PAIR_FIELDS[operation]) if operation in _PAIR_FIELDS else None
    if pair is None or not is_pair_name(pair):
        pair = ""
    book.events.write(c.REJECTED, number, reason, trader.text, pair, book.now)


def place(book: Book, command: CommandReader) -> i64:
    """Validate a new order, match it, and add its remainder to the book."""
    if not 6 <= command.length <= 12:
        return c.MALFORMED
    name = command.name(6)
    reason = _may_trade(book, name, command.field(6))
    if reason != c.OK:
        return reason
    pair_name = command.name(2)
    if pair_name is None:
        return c.INVALID_PAIR
    pair = book.pair_of(pair_name)
    if pair is None:
        return c.UNKNOWN_PAIR
    code = command.field(3)
    if code != c.BID and code != c.ASK:
        return c.INVALID_SIDE
    owner = name or book.principal
    order = LiveOrder(pair.bids if code == c.BID else pair.asks, book.trader_of(owner))
    reason = _read_numbers(order, command)
    if reason == c.OK and not owner.is_valid_trader:  # the principal's name can be invalid too
        reason = c.INVALID_TRADER
    if reason == c.OK and command.length > 7:
        reason = _read_terms(order, command)
    if reason == c.OK:
        reason = _read_price(order, command.field(4))
    if reason == c.OK:
        reason = _check_place(book, order)
    if reason == c.OK:
        reason = _check_liquidity(book, order, order.price, order.open)
    if reason == c.OK:
        _accept(book, order)
    else:
        order.side.rejected += 1
    return reason


def _may_trade(book: Book, trader: Name | None, field: i64) -> i64:
    """Check that the principal may trade, and may act for the trader that the command names in ``field``."""
    if book.role != c.ADMIN and book.role != c.TRADER:
        return c.NOT_PERMITTED
    if field == ABSENT:
        return c.OK
    if trader is None or not trader.is_valid_trader:
        return c.INVALID_TRADER
    return c.OK if book.role == c.ADMIN or trader.text == book.principal.text else c.NOT_OWNER


def _read_numbers(order: LiveOrder, command: CommandReader) -> i64:
    number = command.field(1)
    if number != ABSENT:
        if not 1 <= number <= c.MAX_CHOSEN_ID:
            return c.INVALID_ID
        order.number = number
    order.quantity = order.open = command.field(5)
    if order.quantity < 1:
        return c.INVALID_QUANTITY
    return c.OK


def _read_terms(order: LiveOrder, command: CommandReader) -> i64:
    """Read type, time in force, expiry, post only and self-trade mode, and check their combination."""
    order.kind = command.field_or(7, c.LIMIT)
    if order.kind != c.LIMIT and order.kind != c.MARKET:
        return c.INVALID_TYPE
    order.time_in_force = command.field_or(8, c.GTC)
    if not c.GTC <= order.time_in_force <= c.GTD:
        return c.INVALID_TIME_IN_FORCE
    if order.time_in_force == c.GTD:
        order.expiry = command.field(9)
        if not 1 <= order.expiry <= c.MAX_EXPIRY:
            return c.INVALID_EXPIRY
    elif command.field(9) != ABSENT:
        return c.INVALID_EXPIRY
    post_only = command.field_or(10, NO)
    if post_only not in (NO, YES):
        return c.INVALID_POST_ONLY
    order.post_only = post_only == YES
    order.self_trade = command.field_or(11, c.ALLOW)
    if not c.ALLOW <= order.self_trade <= c.CANCEL_BOTH:
        return c.INVALID_SELF_TRADE
    if order.kind == c.MARKET and order.time_in_force == c.GTD:
        return c.INVALID_TIME_IN_FORCE
    may_rest = order.kind == c.LIMIT and (order.time_in_force == c.GTC or order.time_in_force == c.GTD)
    return c.OK if may_rest or not order.post_only else c.INVALID_POST_ONLY


def _read_price(order: LiveOrder, price: i64) -> i64:
    """Read the price of a limit order. A market order is limited by the price band instead."""
    if order.kind == c.MARKET:
        pair = order.side.pair
        order.price = pair.max_price if order.side.is_bid else pair.min_price
        return c.OK if price == ABSENT else c.INVALID_PRICE
    order.price = price
    return c.OK if order.price > 0 else c.INVALID_PRICE


def _check_place(book: Book, order: LiveOrder) -> i64:
    """Check a well-formed order against halts, open orders and limits."""
    pair = order.side.pair
    if book.is_halted:
        return c.IS_HALTED
    if pair.is_halted:
        return c.PAIR_IS_HALTED
    if order.number != 0 and _resting(book, order.number) is not None:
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


def _resting(book: Book, number: i64) -> LiveOrder | None:
    """Return the order with this id. If it is due or has a pending cancel, remove it and return None."""
    order = book.orders.get(number)
    if order is None or not book.overdue or not must_leave(book, order):
        return order
    leave(book, order)
    return None


def _check_liquidity(book: Book, order: LiveOrder, price: i64, wanted: i64) -> i64:
    """Check that a post-only order would not trade at ``price``, and that a fill-or-kill order would be filled."""
    if not order.post_only and order.time_in_force != c.FOK:
        return c.OK
    side = order.side.opposite()
    if not side.is_reached(price):
        return c.WOULD_NOT_FILL if order.time_in_force == c.FOK else c.OK
    if order.post_only:
        crosses = fillable(book, side, price, 1, order.trader, c.ALLOW)
        return c.WOULD_CROSS if crosses > 0 else -crosses
    found = fillable(book, side, price, wanted, order.trader, order.self_trade)
    if found < 0:
        return -found
    return c.WOULD_NOT_FILL if found < wanted else c.OK


def _accept(book: Book, order: LiveOrder) -> None:
    if order.number == 0:
        order.number = book.next_id
        book.next_id += 1
    order.session = book.session
    order.side.accepted += 1
    book.count_command(order.trader)
    book.events.accepted(order)
    resting = _execute(book, order)
    if resting < order.quantity:
        book.events.reduce_resting(resting)


def _execute(book: Book, order: LiveOrder) -> i64:
    """Match an order, and return the quantity that rests.

    The remainder rests, is cancelled, or continues in the next entries.
    """
    side = order.side
    end: i64 = c.OK
    if side.opposite().is_reached(order.price):
        end = match(book, order)
        if order.open == 0:
            side.filled += 1
            return 0
    if end == c.PAIR_BUSY:
        book.add_unfinished(order)
        book.events.continued(order, 0)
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
    book.events.cancelled(order, order.open, 0, reason)
    return 0


def continue_pending(book: Book) -> None:
    """Continue the mass cancels and then the unfinished orders of earlier entries."""
    book.pending.left = min(book.pending.left, c.ORDERS_PER_TICK)
    book.matches_left = min(book.matches_left, c.ORDERS_PER_TICK)
    continue_cancelling(book)
    _continue_matching(book)


def _continue_matching(book: Book) -> None:
    """Continue the unfinished orders in turn."""
    if not book.unfinished or book.is_halted:
        return
    for order in list(book.unfinished.values()):
        if book.matches_left == 0:
            break
        if order.side.pair.is_halted:
            continue
        if must_leave(book, order):
            leave(book, order)
            continue
        book.remove(order)
        rests = _execute(book, order)
        if rests > 0:
            book.events.continued(order, rests)


def cancel(book: Book, command: CommandReader) -> i64:
    """Cancel an order or a part of it. A partial cancel reduces the total and keeps the priority."""
    if not 2 <= command.length <= 4:
        return c.MALFORMED
    name = command.name(3)
    reason = _may_trade(book, name, command.field(3))
    if reason != c.OK:
        return reason
    number = command.field(1)
    if number < 1:
        return c.INVALID_ID
    quantity = command.field_or(2, c.MAX_INTEGER)
    if quantity < 1:
        return c.INVALID_QUANTITY
    order = _resting(book, number)
    if order is None:
        return c.UNKNOWN_ORDER
    if not _owns(book, order, name):
        return c.NOT_OWNER
    if quantity >= order.open:
        cancel_resting(book, order, c.REQUESTED)
        return c.OK
    book.resize(order, order.quantity - quantity)
    why: i64 = c.WHILE_MATCHING if book.is_unfinished(order) else c.REQUESTED
    book.events.cancelled(order, quantity, order.open, why)
    return c.OK


def _owns(book: Book, order: LiveOrder, trader: Name | None) -> bool:
    """Return whether the command acts for the order's owner. An admin that names no trader always does."""
    if trader is None and book.role == c.ADMIN:
        return True
    return (trader or book.principal).text == order.trader.name


def amend(book: Book, command: CommandReader) -> i64:
    """Change the price or the total quantity. A new price or a larger quantity loses the priority."""
    if not 2 <= command.length <= 5:
        return c.MALFORMED
    name = command.name(4)
    reason = _may_trade(book, name, command.field(4))
    if reason != c.OK:
        return reason
    number = command.field(1)
    if number < 1:
        return c.INVALID_ID
    order = _resting(book, number)
    if order is None:
        return c.UNKNOWN_ORDER
    if not _owns(book, order, name):
        return c.NOT_OWNER
    price = command.field_or(2, order.limit_price())
    quantity = command.field_or(3, order.quantity)
    reason = _check_amend(book, order, price, quantity)
    if reason != c.OK:
        return reason
    if price == order.price and quantity <= order.quantity:
        _amend_in_place(book, order, quantity)
        return c.OK
    reason = _check_liquidity(book, order, price, quantity - order.quantity + order.open)
    if reason == c.OK:
        _amend_and_move(book, order, price, quantity)
    return reason


def _check_amend(book: Book, order: LiveOrder, price: i64, quantity: i64) -> i64:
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


def _amend_in_place(book: Book, order: LiveOrder, quantity: i64) -> None:
    old_quantity, old_open = order.quantity, order.open
    book.count_command(order.trader)
    book.resize(order, quantity)
    order.side.amended += 1
    book.events.amended(order, order.price, old_quantity, old_open, kept_place=True)


def _amend_and_move(book: Book, order: LiveOrder, price: i64, quantity: i64) -> None:
    """Match the order at its new price, and add the remainder to the end of that level."""
    old_price, old_quantity, old_open = order.price, order.quantity, order.open
    book.count_command(order.trader)
    book.remove(order)
    order.open += quantity - order.quantity
    order.quantity = quantity
    order.price = price
    order.side.amended += 1
    book.events.amended(order, old_price, old_quantity, old_open, kept_place=False)
    book.events.reduce_resting(_execute(book, order))


def cancel_all(book: Book, command: CommandReader) -> i64:
    """Cancel a trader's orders in one or all pairs, oldest first. See ``mass_cancel``."""
    if command.length > 3:
        return c.MALFORMED
    name = command.name(1)
    reason = _may_trade(book, name, command.field(1))
    if reason != c.OK:
        return reason
    pair = command.text(2)
    if pair is None and command.field(2) != ABSENT:
        return c.INVALID_PAIR
    if pair is not None and pair not in book.pairs:
        return c.UNKNOWN_PAIR
    owner = (name or book.principal).text
    number: i64 = 0
    more = False
    trader = book.traders.get(owner)
    if trader is not None:
        number, more = cancel_of_trader(book, trader, EVERY_PAIR if pair is None else pair)
    book.events.write(c.CANCELLED_ALL, owner, "" if pair is None else pair, number, more)
    return c.OK
