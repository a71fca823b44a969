"""Execute accepted orders: match them, let the remainder rest, and start the stops that their fills trigger.

The takers and stops of one batch use at most ``MATCHES_PER_BATCH`` matches. A pair with work beyond that is *busy*. It
continues in the next entries, and meanwhile rejects new orders and amends.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.rules.accounts import assign_fee_rates, update_hold
from orderbook.book.rules.cancels import cancel_order, cancel_partner, expire_or_cancel, is_overdue
from orderbook.book.rules.matching import match
from orderbook.book.rules.rates import count_matches
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder
from orderbook.book.state.pairs import Pair
from orderbook.book.state.stops import trigger_of


def accept(book: Book, order: LiveOrder) -> None:
    """Execute a new order that has its id and has passed all checks. A stop only begins to wait."""
    pair = order.side.pair
    order.session = book.batch.session
    order.created = order.updated = book.now
    assign_fee_rates(order)
    order.side.accepted += 1
    book.start_reports(order)
    update_hold(book, order)
    book.events.accepted(order)
    if order.details is not None:
        order.seal()
        book.events.report(order, c.EXECUTION_NEW)
    if order.status == c.STATUS_WAITING:
        book.add_waiting(order)
        book.events.reduce_resting(0)
        return
    if pair.stops.count:
        pair.stops.begin(pair.centre())
    quantity = order.quantity
    resting = execute(book, order)
    if resting < quantity:
        book.events.reduce_resting(resting)
        start_stops(book, pair)


def execute(book: Book, order: LiveOrder) -> i64:
    """Match an order, and return the displayed quantity that rests.

    The remainder rests, waits again, is cancelled, or continues in the next entries.
    """
    if order.side.opposite().is_reached(order.price):
        if not match(book, order):
            book.add_unfinished(order)
            book.events.continued(order, 0)
            return 0
        if order.is_finished():
            return 0
    if order.can_rest():
        book.add(order, 0)
        return order.open
    if order.kind != c.MARKET:
        cancel_order(book, order, c.IOC_REMAINDER)
    elif not _wait_again(book, order):
        cancel_order(book, order, c.MARKET_REMAINDER)
    return 0


def _wait_again(book: Book, order: LiveOrder) -> bool:
    """Let the rest of a market stop wait if it has traded all within the collar and the band, and may go further."""
    details, side = order.details, order.side
    if details is None or details.trigger is None or order.time_in_force == c.IOC:
        return False
    worst = details.worst_price or side.no_limit()
    if order.price == worst or side.opposite().is_reached(order.price):
        return False
    order.price, order.status, order.updated = worst, c.STATUS_WAITING, book.now
    side.pair.stops.exhaust(side.code)
    book.add_waiting(order)
    book.events.report(order, c.EXECUTION_WAITING)
    return True


def start_stops(book: Book, pair: Pair) -> None:
    """Start the triggered stops of a pair, as long as the batch has matches left."""
    while pair.stops.has_triggered():
        if book.batch.matches_left == 0:
            book.busy[pair.name] = pair
            return
        order = pair.stops.next_triggered()
        book.batch.use_match(order.trader)
        if is_overdue(book, order):
            expire_or_cancel(book, order)
        else:
            _start(book, order)


def _start(book: Book, order: LiveOrder) -> None:
    side, pair = order.side, order.side.pair
    cancel_partner(book, order)
    book.remove(order)
    trigger = trigger_of(order)
    trigger.has_started, trigger.fired_by = True, 0
    order.status, order.updated = c.STATUS_OPEN, book.now
    order.price = side.limit_within(order.price, pair.stops.centre)
    if order.pays_per_fill():  # it held nothing, so old rates would be free to keep
        assign_fee_rates(order)
    update_hold(book, order)
    pair.triggered += 1
    book.events.report(order, c.EXECUTION_TRIGGERED)
    if order.kind == c.MARKET or (pair.in_band(order.price) and side.level_admits(order.price, order.open, 0)):
        _continue(book, order)
    else:
        cancel_order(book, order, c.PRICE_LIMIT)


def _continue(book: Book, order: LiveOrder) -> None:
    resting = execute(book, order)
    if resting > 0:
        book.events.continued(order, resting)


def continue_busy_pairs(book: Book) -> None:
    """Continue the unfinished orders and triggered stops of earlier entries. The pairs take turns."""
    if book.is_halted or book.awaits_resume:
        return
    book.batch.matches_left = min(book.batch.matches_left, c.ORDERS_PER_TICK)
    for pair in list(book.busy.values()):
        if book.batch.matches_left == 0:
            break
        if pair.is_halted:
            continue
        del book.busy[pair.name]
        order = book.unfinished.get(pair.name)
        if order is not None and is_overdue(book, order):
            expire_or_cancel(book, order)
        elif order is not None:
            book.remove(order)
            _continue(book, order)
        start_stops(book, pair)
    count_matches(book, is_busy=True)
