"""Execute a batch, and the commands of traders in it: place, cancel, amend, report and cancel all.

The function for a command validates it, and returns OK or the reason for a rejection. A rejected command changes
nothing, except that it counts towards a rate limit, and may remove an order that is due or has a pending cancel.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from mypy_extensions import i64

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.names import is_pair_name
from orderbook.book.rules.accounts import assign_fee_rates, update_hold
from orderbook.book.rules.administration import administer, is_outdated
from orderbook.book.rules.cancels import cancel_order, cancel_quantity, expire_due, unless_overdue
from orderbook.book.rules.deliveries import post_delivery, post_rest, run_mailbox_command
from orderbook.book.rules.execution import accept, continue_busy_pairs, execute, start_stops
from orderbook.book.rules.finished import end_reservations, find_kept, replace_id
from orderbook.book.rules.mass_cancel import cancel_of_trader, continue_cancelling, run_timers
from orderbook.book.rules.order_checks import check_amend, check_least, check_liquidity, check_new_id, check_order
from orderbook.book.rules.order_reader import is_client_order_id, read_linked_stop, read_order
from orderbook.book.rules.rates import count_matches, count_towards_rate, count_without_debt, is_over_rate
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import ABSENT, IS_COMPILED, NO, YES, CommandReader, Name
from orderbook.book.state.orders import LiveOrder
from orderbook.book.state.pending_cancels import EVERY_PAIR

_PREFETCHED: Final = 100  # commands whose orders are loaded together

# By operation, the position of the field that a rejection repeats
_TRADER_FIELDS: Final = {
    c.PLACE: at.PLACE_TRADER,
    c.CANCEL: at.CANCEL_TRADER,
    c.AMEND: at.AMEND_TRADER,
    c.CANCEL_ALL: at.CANCEL_ALL_TRADER,
    c.PLACE_OCO: at.PLACE_TRADER,
    c.CANCEL_ALL_AFTER: at.TIMER_TRADER,
    c.REPORT_ORDER: at.REPORT_TRADER,
    c.ATTACH: at.MAILBOX_TRADER,
    c.DELIVER: at.MAILBOX_TRADER,
    c.APPEND: at.MAILBOX_TRADER,
    c.DROP_MAILBOX: at.MAILBOX_TRADER,
}
_PAIR_FIELDS: Final = {
    c.PLACE: at.PLACE_PAIR,
    c.PLACE_OCO: at.PLACE_PAIR,
    c.CANCEL_ALL: at.CANCEL_ALL_PAIR,
    c.DEFINE_PAIR: at.PAIR,
    c.CHANGE_PAIR: at.PAIR,
    c.HALT_PAIR: at.PAIR,
    c.RESUME_PAIR: at.PAIR,
    c.DELIST_PAIR: at.PAIR,
}


def run_batch(
    book: Book, body: bytes, count: i64,
    index: i64, now_ms: i64, elapsed_ms: i64,
    principal: str, role: i64, has_token: bool, session: i64, capacity: i64,
) -> Sequence[tuple[Any, ...]]:  # fmt: skip
    """Execute a batch of ``count`` commands, and return its events. ``body`` may contain any bytes."""
    book.begin(index, now_ms, elapsed_ms, capacity)
    book.renew_budgets()
    book.act_for(principal, role, session)
    _do_due_work(book, count)
    batch = book.batch
    batch.has_token = has_token
    if book.busy and batch.is_first_in_entry:
        continue_busy_pairs(book)
        batch.matches_left = batch.matches_limit
    batch.is_first_in_entry = False
    command = book.commands
    command.load(body, count)
    for offset in range(count):
        if IS_COMPILED and offset % _PREFETCHED == 0 and count - offset >= _PREFETCHED:
            book.orders.prefetch(command.next_ids(_PREFETCHED, c.CANCEL))
        command.advance()
        book.events.offset = offset
        operation = command.field(at.OPERATION)
        reason = _run(book, operation, command)
        if reason != c.OK:
            _reject(book, operation, command, reason)
    count_matches(book, is_busy=batch.matches_left == 0)
    return end_step(book)


def end_step(book: Book) -> Sequence[tuple[Any, ...]]:
    """Finish a call of the state machine, and return its events."""
    if book.has_mailboxes:
        post_rest(book)
    return book.end()


def only_cancels(command: CommandReader, body: bytes, count: i64) -> bool:
    """Return whether all commands of a batch cancel orders, at once or by a timer."""
    command.load(body, count)
    for _offset in range(count):
        command.advance()
        operation = command.field(at.OPERATION)
        if operation == c.DELIVER:
            operation = command.field(at.DELIVERED)
        if operation not in (c.CANCEL, c.CANCEL_ALL, c.CANCEL_ALL_AFTER):
            return False
    return True


def run_tick(book: Book) -> None:
    """Do the work that is due, and continue the mass cancels and busy pairs of earlier entries."""
    _do_due_work(book, 0)
    book.pending.left = min(book.pending.left, c.ORDERS_PER_TICK)
    continue_cancelling(book)
    continue_busy_pairs(book)


def _do_due_work(book: Book, commands: i64) -> None:
    expire_due(book)
    end_reservations(book, c.EXPIRIES_PER_BATCH + commands)
    run_timers(book)


def _run(book: Book, operation: i64, command: CommandReader) -> i64:
    if operation == c.PLACE:
        return place(book, command, at.PLACE_QUANTITY, at.PLACE_REVISION)
    if operation == c.CANCEL:
        return cancel(book, command)
    if operation == c.AMEND:
        return amend(book, command)
    if operation == c.CANCEL_ALL:
        return cancel_all(book, command)
    if operation == c.PLACE_OCO:
        return place(book, command, at.STOP_TRIGGER_PRICE, at.CLIENT_LIST_ID)
    if operation == c.CANCEL_ALL_AFTER:
        return cancel_all_after(book, command)
    if operation == c.REPORT_ORDER:
        return report_order(book, command)
    if c.ATTACH <= operation <= c.DROP_MAILBOX:
        return _use_mailbox(book, operation, command)
    return administer(book, operation, command)


def _use_mailbox(book: Book, operation: i64, command: CommandReader) -> i64:
    name = command.name(at.MAILBOX_TRADER)
    reason = _may_trade(book, name, command.field(at.MAILBOX_TRADER))
    if reason != c.OK:
        return reason
    owner = name or book.batch.principal
    if not owner.is_valid_trader:
        return c.INVALID_TRADER
    reason = run_mailbox_command(book, operation, command, owner.text)
    if reason == c.OK and operation == c.DELIVER and command.length > at.DELIVERED:
        batch = book.batch
        principal, role = batch.principal, batch.role
        batch.principal, batch.role = owner, c.TRADER  # the rights of an admin must not pass to the mailbox's user
        _run_delivered(book, command)
        batch.principal, batch.role = principal, role
    return reason


def _run_delivered(book: Book, command: CommandReader) -> None:
    mailbox, request = command.text(at.MAILBOX_NAME) or "", command.text(at.DELIVER_REQUEST) or ""
    book.batch.label = command.text(at.DELIVER_LABEL) or ""
    command.skip(at.DELIVERED)
    operation = command.field(at.OPERATION)
    reason: i64 = c.MALFORMED
    book.events.is_delivering = True
    if c.PLACE <= operation <= c.CANCEL_ALL or operation == c.REPORT_ORDER:
        reason = _run(book, operation, command)
    named: LiveOrder | None = None
    if reason != c.OK:
        _reject(book, operation, command, reason)
        if c.CANCEL <= operation <= c.AMEND:
            named = _known_order(book, command, None)
    book.events.is_delivering, book.batch.label = False, ""
    post_delivery(book, mailbox, request, named)


def _reject(book: Book, operation: i64, command: CommandReader, reason: i64) -> None:
    """Report a rejection, with the order id and the pair if they are valid.

    The event belongs to the principal, unless an admin acts for a trader, or it rejects a trader's withdrawal.
    """
    book.rejected[reason] += 1
    number: i64 = 0
    if (c.PLACE <= operation <= c.AMEND or operation in (c.PLACE_OCO, c.REPORT_ORDER)) and command.field(at.ID) > 0:
        number = command.field(at.ID)
    trader = command.name(_TRADER_FIELDS[operation]) if operation in _TRADER_FIELDS else None
    batch = book.batch
    if trader is None or batch.role != c.ADMIN or not trader.is_valid_trader:
        trader = batch.principal
    if reason != c.PAIR_BUSY:  # other traders cause it
        count_without_debt(book, book.trader_of(trader))
    if operation == c.REQUEST_WITHDRAWAL and reason != c.NOT_PERMITTED:  # after the count: the trader did not send it
        payer = command.name(at.TRANSFER_MOVEMENTS + at.MOVEMENT_TRADER)
        if payer is not None and payer.is_valid_trader:
            trader = payer
    pair = command.text(_PAIR_FIELDS[operation]) if operation in _PAIR_FIELDS else None
    if pair is None or not (pair in book.pairs or is_pair_name(pair)):
        pair = ""
    message: list[int | str] = [batch.message] if batch.message else []
    if batch.duplicate_id:
        message.append(batch.duplicate_id)
    book.events.write(c.REJECTED, number, reason, trader.text, pair, book.now, *message)
    if batch.duplicate is not None:
        book.events.report(batch.duplicate, c.EXECUTION_DUPLICATE)
    batch.message, batch.duplicate, batch.duplicate_id = "", None, 0


def place(book: Book, command: CommandReader, last_required: i64, last: i64) -> i64:
    """Validate and execute a new order, or two linked ones. The command ends from ``last_required`` to ``last``."""
    if not command.ends_between(last_required, last):
        return c.MALFORMED
    name = command.name(at.PLACE_TRADER)
    reason = _may_trade(book, name, command.field(at.PLACE_TRADER))
    if reason != c.OK:
        return reason
    pair_name = command.name(at.PLACE_PAIR)
    if pair_name is None:
        return c.INVALID_PAIR
    pair = book.pair_of(pair_name)
    if pair is None:
        return c.UNKNOWN_PAIR
    has_revision = pair.revision != 0 or command.length > at.PLACE_REVISION
    if has_revision and is_outdated(book, pair, command, at.PLACE_REVISION):
        return c.WRONG_REVISION
    code = command.field(at.PLACE_SIDE)
    if code != c.BID and code != c.ASK:
        return c.INVALID_SIDE
    owner = name or book.batch.principal
    order = LiveOrder(pair.bids if code == c.BID else pair.asks, book.trader_of(owner))
    reason = read_order(book, order, command, owner)
    if reason == c.OK:
        reason = (
            _place_one(book, order) if command.field(at.OPERATION) == c.PLACE else _place_linked(book, order, command)
        )
    if reason != c.OK:
        order.side.rejected += 1
    return reason


def _place_one(book: Book, order: LiveOrder) -> i64:
    reason = check_order(book, order, companions=0) or check_liquidity(book, order, order.price, order.open)
    if reason == c.OK:
        count_towards_rate(book, order.trader, 1 + order.further_parts(order.quantity))
        book.assign_id(order)
        accept(book, order)
    return reason


def _place_linked(book: Book, limit: LiveOrder, command: CommandReader) -> i64:
    stop = LiveOrder(limit.side, limit.trader)
    reason = (
        read_linked_stop(book, stop, limit, command)
        or check_order(book, limit, companions=0)
        or check_order(book, stop, companions=1)
        or check_liquidity(book, limit, limit.price, limit.open)
    )
    if reason != c.OK:
        return reason
    count_towards_rate(book, limit.trader, 1 + limit.further_parts(limit.quantity))
    book.assign_id(limit)
    book.assign_id(stop)
    for order, partner in ((limit, stop), (stop, limit)):
        details = book.details_of(order)
        details.partner, details.linked_id = partner, partner.number
    accept(book, stop)  # first, so that a fill of the limit order can cancel it
    accept(book, limit)
    return c.OK


def _may_trade(book: Book, trader: Name | None, field: i64) -> i64:
    """Check that the principal may trade, and may act for the trader that the command names in ``field``."""
    batch = book.batch
    if batch.role != c.ADMIN and batch.role != c.TRADER:
        return c.NOT_PERMITTED
    if field == ABSENT:
        return c.OK
    if trader is None or not trader.is_valid_trader:
        return c.INVALID_TRADER
    return c.OK if batch.role == c.ADMIN or trader.text == batch.principal.text else c.NOT_OWNER


def cancel(book: Book, command: CommandReader) -> i64:
    """Cancel an order or a part of it. A partial cancel reduces the total and keeps the priority."""
    unless_filled = command.field_or(at.CANCEL_UNLESS_FILLED, NO)
    if not command.ends_between(at.ID, at.CANCEL_ORIG_CLIENT_ORDER_ID) or unless_filled not in (NO, YES):
        return c.MALFORMED
    name = command.name(at.CANCEL_TRADER)
    reason = _may_trade(book, name, command.field(at.CANCEL_TRADER))
    if reason != c.OK:
        return reason
    if not _names_order(book, command):
        return c.INVALID_ID
    quantity = command.field_or(at.CANCEL_QUANTITY, c.MAX_INTEGER)
    if quantity < 1:
        return c.INVALID_QUANTITY
    order = _named_order(book, command, name)
    if order is None:
        return c.UNKNOWN_ORDER
    if command.length > at.CANCEL_PAIR:
        reason = _check_identity(book, order, command, at.CANCEL_PAIR, at.CANCEL_SIDE, at.CANCEL_ORIG_CLIENT_ORDER_ID)
        if reason != c.OK:
            return reason
    if command.field(at.CANCEL_QUANTITY) != ABSENT and is_outdated(book, order.side.pair, command, at.CANCEL_REVISION):
        return c.WRONG_REVISION
    if unless_filled == YES and order.filled() > 0:
        return c.HAS_FILLS
    if quantity >= order.unfilled() or order.funds():
        cancel_order(book, order, c.REQUESTED)
        return c.OK
    if not order.is_amendable():
        return c.NOT_AMENDABLE
    reason = check_least(book, order.side.pair, order.limit_price(), order.quantity - quantity)
    if reason != c.OK:
        return reason
    if is_over_rate(book, order.trader):
        return c.RATE_LIMITED
    count_towards_rate(book, order.trader, 1)
    cancel_quantity(book, order, quantity, c.REQUESTED)
    return c.OK


def _names_order(book: Book, command: CommandReader) -> bool:
    """Return whether a cancel or an amend has a valid order id or client order id."""
    return command.field(at.ID) > 0 or is_client_order_id(command.text(at.ID) or "")


def _named_order(book: Book, command: CommandReader, trader: Name | None) -> LiveOrder | None:
    """Return the open order that a cancel or an amend refers to. That of another trader may be hidden: None."""
    number = command.field(at.ID)
    if number > 0:
        order = book.orders.get(number)
        return unless_overdue(book, order) if order is not None and _owns(book, order, trader) else None
    order = book.trader_of(trader or book.batch.principal).by_client_id.get(command.text(at.ID) or "")
    return None if order is None or order.is_finished() else unless_overdue(book, order)


def _check_identity(book: Book, order: LiveOrder, command: CommandReader, pair: i64, side: i64, client_id: i64) -> i64:
    """Check that the fields at these positions describe the order, if they are present."""
    if command.field_or(side, order.side.code) != order.side.code:
        return book.explain(c.UNKNOWN_ORDER, "it is on the other side")
    if command.field(pair) != ABSENT and command.text(pair) != order.side.pair.name:
        return book.explain(c.UNKNOWN_ORDER, f"it belongs to {order.side.pair.name}")
    details = order.details
    if command.field(client_id) != ABSENT and (details is None or command.text(client_id) != details.client_order_id):
        return book.explain(c.UNKNOWN_ORDER, "it has another client order id")
    return c.OK


def _known_order(book: Book, command: CommandReader, name: Name | None) -> LiveOrder | None:
    """Return the open or kept order that a command refers to. A search among the kept ones uses steps of the batch."""
    trader, number = book.trader_of(name or book.batch.principal), command.field(at.ID)
    order = book.orders.get(number) if number > 0 else trader.by_client_id.get(command.text(at.ID) or "")
    if number > 0 and (order is None or not _owns(book, order, name)):
        if book.batch.search_steps_left <= 0:
            return None
        book.batch.search_steps_left -= trader.finished
        order = find_kept(book, [trader], number)
    return order


def report_order(book: Book, command: CommandReader) -> i64:
    if not command.ends_between(at.ID, at.REPORT_TRADER):
        return c.MALFORMED
    name = command.name(at.REPORT_TRADER)
    reason = _may_trade(book, name, command.field(at.REPORT_TRADER))
    if reason != c.OK:
        return reason
    if not _names_order(book, command):
        return c.INVALID_ID
    could_search = book.batch.search_steps_left > 0 or command.field(at.ID) < 1
    order = _known_order(book, command, name)
    if order is None:
        return c.UNKNOWN_ORDER if could_search else c.SEARCH_LIMIT_EXCEEDED
    if book.events.is_delivering:  # a mailbox stores the answer
        count_without_debt(book, order.trader)
    book.events.report_status(order)
    return c.OK


def _owns(book: Book, order: LiveOrder, trader: Name | None) -> bool:
    """Return whether the command acts for the order's owner. An admin that names no trader always does."""
    if trader is None and book.batch.role == c.ADMIN:
        return True
    return (trader or book.batch.principal).text == order.trader.name


def amend(book: Book, command: CommandReader) -> i64:
    """Change the price or the total quantity. A new price or a larger displayed quantity loses the priority."""
    only_reduce = command.field_or(at.AMEND_ONLY_REDUCE, NO)
    post_only = command.field_or(at.AMEND_POST_ONLY, NO)
    if not command.ends_between(at.ID, at.AMEND_EXPIRES) or only_reduce not in (NO, YES) or post_only not in (NO, YES):
        return c.MALFORMED
    name = command.name(at.AMEND_TRADER)
    reason = _may_trade(book, name, command.field(at.AMEND_TRADER))
    if reason != c.OK:
        return reason
    if not _names_order(book, command):
        return c.INVALID_ID
    order = _named_order(book, command, name)
    if order is None:
        return c.UNKNOWN_ORDER
    price = command.field_or(at.AMEND_PRICE, order.limit_price())
    quantity = command.field_or(at.AMEND_QUANTITY, order.quantity)
    if command.length > at.AMEND_CLIENT_ORDER_ID or order.side.pair.revision != 0:
        reason = _check_names(book, order, command)
    reason = reason or check_amend(book, order, price, quantity, only_reduce == YES)
    if reason == c.OK:
        new_id = command.text(at.AMEND_CLIENT_ORDER_ID)
        if new_id is not None:
            details = book.details_of(order)
            details.label = book.batch.label or details.label
            replace_id(book, order, details, new_id)
        _change(book, order, price, quantity)
    return reason


def _check_names(book: Book, order: LiveOrder, command: CommandReader) -> i64:
    """Check what an amend says about its order, the revision, and the new client order id."""
    reason = _check_identity(book, order, command, at.AMEND_PAIR, at.AMEND_SIDE, at.AMEND_ORIG_CLIENT_ORDER_ID)
    if reason != c.OK:
        return reason
    if is_outdated(book, order.side.pair, command, at.AMEND_REVISION):
        return c.WRONG_REVISION
    if command.field(at.AMEND_POST_ONLY) == YES and not order.post_only:
        return book.explain(c.NOT_AMENDABLE, "an order cannot become post-only")
    if command.field_or(at.AMEND_DISPLAY, order.display()) != order.display():
        return book.explain(c.NOT_AMENDABLE, "the displayed quantity of an order cannot change")
    expires: i64 = i64(0) if order.expiry == c.NEVER else order.expiry
    if command.field_or(at.AMEND_EXPIRES, expires) != expires:
        return book.explain(c.NOT_AMENDABLE, "the expiry of an order cannot change")
    if command.field(at.AMEND_CLIENT_ORDER_ID) == ABSENT:
        return c.OK
    return check_new_id(book, order, command.text(at.AMEND_CLIENT_ORDER_ID) or "")


def _change(book: Book, order: LiveOrder, price: i64, quantity: i64) -> None:
    """Execute an amend. An order that loses its priority is matched like a new one."""
    old_price, old_quantity, old_open = order.price, order.shown_total(), order.open
    book.start_reports(order)
    keeps_priority = order.keeps_priority(price, quantity)
    count_towards_rate(book, order.trader, 1 + order.further_parts(quantity - order.quantity))
    if not order.only_shrinks(price, quantity):
        assign_fee_rates(order)
    if keeps_priority:
        book.reduce(order, order.quantity - quantity)
    else:
        book.remove(order)
        order.open = quantity - order.filled()
        order.price, order.quantity, order.updated = price, quantity, book.now
        if order.details is not None:
            order.details.hidden = 0
    update_hold(book, order)
    order.side.amended += 1
    book.events.amended(order, old_price, old_quantity, old_open, keeps_priority)
    book.events.report(order, c.EXECUTION_AMENDED)
    if not keeps_priority:
        order.side.pair.stops.begin(order.side.pair.centre())
        book.events.reduce_resting(execute(book, order))
        start_stops(book, order.side.pair)


def cancel_all(book: Book, command: CommandReader) -> i64:
    """Cancel a trader's orders in one or all pairs, oldest first. See ``mass_cancel``."""
    if not command.ends_between(at.OPERATION, at.CANCEL_ALL_PAIR):
        return c.MALFORMED
    name = command.name(at.CANCEL_ALL_TRADER)
    reason = _may_trade(book, name, command.field(at.CANCEL_ALL_TRADER))
    if reason != c.OK:
        return reason
    pair = command.text(at.CANCEL_ALL_PAIR)
    if pair is None and command.field(at.CANCEL_ALL_PAIR) != ABSENT:
        return c.INVALID_PAIR
    if pair is not None and pair not in book.pairs:
        return c.UNKNOWN_PAIR
    trader = book.trader_of(name or book.batch.principal)
    count_without_debt(book, trader)
    cancel_of_trader(book, trader, pair or EVERY_PAIR, c.REQUESTED)
    return c.OK


def cancel_all_after(book: Book, command: CommandReader) -> i64:
    """Start, renew or stop the timer of a trader."""
    if not command.ends_between(at.TIMER_TIMEOUT, at.TIMER_TRADER):
        return c.MALFORMED
    name = command.name(at.TIMER_TRADER)
    reason = _may_trade(book, name, command.field(at.TIMER_TRADER))
    if reason != c.OK:
        return reason
    owner = name or book.batch.principal
    if not owner.is_valid_trader:
        return c.INVALID_TRADER
    timeout = command.field(at.TIMER_TIMEOUT)
    if not 0 <= timeout <= c.MAX_TIMEOUT_MS:
        return book.explain(c.INVALID_TIMEOUT, f"a timeout is 0 to {c.MAX_TIMEOUT_MS} ms")
    trader = book.trader_of(owner)
    if timeout and not trader.is_registered and book.size >= book.capacity:
        return c.BOOK_FULL
    count_without_debt(book, trader)
    book.set_timer(trader, book.elapsed + timeout if timeout else 0)
    book.events.write(c.TIMER_SET, trader.name, timeout)
    return c.OK
