"""Read the fields of a new order, and check them and their combination. ``order_checks`` then considers the state.

Each function returns OK or the reason for a rejection.
"""

from __future__ import annotations

import re
from typing import Final

from mypy_extensions import i64

from orderbook.book._compiled import u8
from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import ABSENT, NO, YES, CommandReader, Name
from orderbook.book.state.orders import LiveOrder, Trigger

_CLIENT_ORDER_ID: Final = re.compile(f"[A-Za-z0-9.:/_-]{{1,{c.MAX_CLIENT_ORDER_ID}}}")


def is_client_order_id(text: str) -> bool:
    return _CLIENT_ORDER_ID.fullmatch(text) is not None


def read_order(book: Book, order: LiveOrder, command: CommandReader, owner: Name) -> i64:
    """Fill a new order, which has its side and trader."""
    if not _read_id(order, command.field(at.ID)):
        return c.INVALID_ID
    order.quantity = order.open = command.field(at.PLACE_QUANTITY)
    has_funds = command.field(at.PLACE_FUNDS) != ABSENT
    if (has_funds and order.quantity != 0) or (not has_funds and order.quantity < 1):
        return c.INVALID_QUANTITY
    if not owner.is_valid_trader:  # the principal's name can be invalid too
        return c.INVALID_TRADER
    if command.length > at.PLACE_TYPE:
        reason = _read_terms(order, command)
        if reason != c.OK:
            return reason
    if not _read_price(book, order, command.field(at.PLACE_PRICE), command.field(at.PLACE_WORST_PRICE)):
        return c.INVALID_PRICE
    if command.length > at.PLACE_CLIENT_ORDER_ID:
        return _read_details(book, order, command)
    return c.OK


def read_linked_stop(book: Book, stop: LiveOrder, limit: LiveOrder, command: CommandReader) -> i64:
    """Fill the stop of a PLACE_OCO command."""
    if not limit.can_rest() or limit.status == c.STATUS_WAITING:
        return c.INVALID_TYPE
    stop.status = c.STATUS_WAITING
    stop.kind = c.MARKET if command.field(at.STOP_LIMIT_PRICE) == ABSENT else c.LIMIT
    stop.quantity = stop.open = limit.quantity
    stop.time_in_force, stop.expiry, stop.self_trade = limit.time_in_force, limit.expiry, limit.self_trade
    if (
        not _read_id(stop, command.field(at.STOP_ORDER_ID))
        or 0 < stop.number == limit.number
        or _is_exposed(book, stop)
    ):
        return c.INVALID_ID
    if not _read_price(book, stop, command.field(at.STOP_LIMIT_PRICE), command.field(at.STOP_WORST_PRICE)):
        return c.INVALID_PRICE
    if not _read_client_order_id(book, stop, command, at.STOP_CLIENT_ORDER_ID):
        return c.INVALID_CLIENT_ORDER_ID
    if not _read_list_id(book, stop, limit, command):
        return c.INVALID_CLIENT_ORDER_ID
    price = command.field(at.STOP_TRIGGER_PRICE)
    if price < 1:
        return c.INVALID_TRIGGER
    if stop.side.sign * price <= stop.side.sign * limit.price:
        where = "above" if stop.side.is_bid else "below"
        return book.explain(c.INVALID_TRIGGER, f"the trigger price must be {where} the price of the limit order")
    details = book.details_of(stop)
    details.trigger = Trigger(stop.side.is_bid, False, price, 0, 0, 0)
    details.reuses_id = book.details_of(limit).reuses_id  # the stop may be the one that takes the id
    return c.OK


def _read_list_id(book: Book, stop: LiveOrder, limit: LiveOrder, command: CommandReader) -> bool:
    """Read the id that two linked orders share, and check that it and their own ids all differ."""
    first, second = book.details_of(limit), book.details_of(stop)
    if command.field(at.CLIENT_LIST_ID) != ABSENT:
        text = first.client_list_id = second.client_list_id = command.text(at.CLIENT_LIST_ID) or ""
        if not is_client_order_id(text) or text in (first.client_order_id, second.client_order_id):
            return False
    return not first.client_order_id or first.client_order_id != second.client_order_id


def _read_id(order: LiveOrder, number: i64) -> bool:
    if number == ABSENT:
        return True
    order.number = number
    if c.FIRST_ASSIGNED_ID <= number <= c.LAST_ASSIGNED_ID:
        return False
    return 1 <= number <= c.MAX_CHOSEN_ID


def _is_exposed(book: Book, order: LiveOrder) -> bool:
    """Return whether a trader has chosen the id of a stop. Other traders could find it through DUPLICATE_ORDER_ID."""
    return order.status == c.STATUS_WAITING and order.number != 0 and book.batch.role != c.ADMIN


def _read_terms(order: LiveOrder, command: CommandReader) -> i64:
    """Read type, time in force, expiry, post only and self-trade mode, and check their combination."""
    kind = command.field_or(at.PLACE_TYPE, c.LIMIT)
    if kind != c.LIMIT and kind != c.MARKET:
        return c.INVALID_TYPE
    time_in_force = command.field_or(at.PLACE_TIME_IN_FORCE, c.GTC)
    if not c.GTC <= time_in_force <= c.GTD:
        return c.INVALID_TIME_IN_FORCE
    if time_in_force == c.GTD:
        order.expiry = command.field(at.PLACE_EXPIRES)
        if not 1 <= order.expiry <= c.MAX_EXPIRY:
            return c.INVALID_EXPIRY
    elif command.field(at.PLACE_EXPIRES) != ABSENT:
        return c.INVALID_EXPIRY
    post_only = command.field_or(at.PLACE_POST_ONLY, NO)
    if post_only not in (NO, YES):
        return c.INVALID_POST_ONLY
    order.post_only = post_only == YES
    self_trade = command.field_or(at.PLACE_SELF_TRADE, c.ALLOW)
    if not c.ALLOW <= self_trade <= c.DECREMENT:
        return c.INVALID_SELF_TRADE
    order.kind, order.time_in_force, order.self_trade = u8(kind), u8(time_in_force), u8(self_trade)
    if _count_triggers(command):
        order.status = c.STATUS_WAITING
    elif order.kind == c.MARKET and order.time_in_force == c.GTD:
        return c.INVALID_TIME_IN_FORCE
    return c.OK if order.can_rest() or not order.post_only else c.INVALID_POST_ONLY


def _read_price(book: Book, order: LiveOrder, price: i64, worst: i64) -> bool:
    """Read the price of a limit order, or find the price up to which a market order trades."""
    if order.kind == c.LIMIT:
        order.price = price
        return price > 0 and worst == ABSENT
    order.price = order.side.no_limit()
    if worst != ABSENT:
        order.price = book.details_of(order).worst_price = worst
    if price != ABSENT or order.price < 1:
        return False
    if order.status != c.STATUS_WAITING:
        order.price = order.side.limit_within(order.price, order.side.pair.centre())
    return True


def _read_details(book: Book, order: LiveOrder, command: CommandReader) -> i64:
    if not _read_client_order_id(book, order, command, at.PLACE_CLIENT_ORDER_ID):
        return c.INVALID_CLIENT_ORDER_ID
    reused = command.field(at.PLACE_REUSES_ID_OF)
    if reused != ABSENT and (reused < 1 or reused == order.number or command.field(at.PLACE_CLIENT_ORDER_ID) == ABSENT):
        return c.INVALID_CLIENT_ORDER_ID
    if reused != ABSENT:
        book.details_of(order).reuses_id = True
    display = command.field(at.PLACE_DISPLAY)
    if display != ABSENT:
        if not order.can_rest() or not display <= order.quantity <= display * c.MAX_ICEBERG_PARTS:
            return c.INVALID_DISPLAY
        book.details_of(order).display = display
    funds = command.amount_or(at.PLACE_FUNDS, ABSENT)
    if funds != ABSENT:
        if funds < 1 or order.kind != c.MARKET or order.time_in_force == c.FOK or order.self_trade == c.DECREMENT:
            return c.INVALID_FUNDS
        book.details_of(order).funds = funds
        order.quantity = order.open = order.side.pair.max_quantity
    if not _read_trigger(book, order, command):
        return c.INVALID_TRIGGER
    return c.INVALID_ID if _is_exposed(book, order) else c.OK


def _read_client_order_id(book: Book, order: LiveOrder, command: CommandReader, position: i64) -> bool:
    if command.field(position) == ABSENT:
        return True
    text = command.text(position) or ""
    if not is_client_order_id(text):
        return False
    details = book.details_of(order)
    details.client_order_id, details.digest = text, order.trader.digest_of(text)
    details.label = book.batch.label
    return True


def _read_trigger(book: Book, order: LiveOrder, command: CommandReader) -> bool:
    take_profit = command.field_or(at.PLACE_TAKE_PROFIT, NO)
    activation = command.field_or(at.PLACE_ACTIVATION_PRICE, 0)
    if command.field(at.PLACE_ACTIVATION_PRICE) != ABSENT and activation < 1:
        return False
    if order.status != c.STATUS_WAITING:
        return take_profit == NO and activation == 0
    price = command.field_or(at.PLACE_TRIGGER_PRICE, 0)
    ticks = command.field_or(at.PLACE_TRAILING_TICKS, 0)
    points = command.field_or(at.PLACE_TRAILING_BPS, 0)
    if _count_triggers(command) > 1 or price + ticks + points < 1 or points >= c.BASIS_POINTS:
        return False
    if take_profit not in (NO, YES) or (activation and price):
        return False
    trigger = Trigger(order.side.is_bid, take_profit == YES, price, ticks, points, activation)
    book.details_of(order).trigger = trigger
    if trigger.is_trailing() and not activation and order.side.pair.last_price:
        trigger.follow(order.side.pair.last_price)
    return not order.post_only and order.time_in_force != c.FOK


def _count_triggers(command: CommandReader) -> int:
    return (
        (command.field(at.PLACE_TRIGGER_PRICE) != ABSENT)
        + (command.field(at.PLACE_TRAILING_TICKS) != ABSENT)
        + (command.field(at.PLACE_TRAILING_BPS) != ABSENT)
    )
