"""Check well-formed orders and amends against the state: halts, ids, limits, funds and liquidity.

Each function returns OK or the reason for a rejection. The order of the checks is part of the rules, because the first
one that fails gives the reason. docs/reference/matching.md lists it.

Messages name amounts in decimals, as people write them, so every client and gateway can pass them on unchanged.
"""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.rules.accounts import cost, free_for
from orderbook.book.rules.assets import lack_of_funds, times, value_in_words
from orderbook.book.rules.cancels import unless_overdue
from orderbook.book.rules.matching import check_fill, self_trade_mode
from orderbook.book.rules.order_reader import is_client_order_id
from orderbook.book.rules.rates import is_over_rate
from orderbook.book.state.amounts import exceeds_share, is_little, product
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder, TraderState, Trigger
from orderbook.book.state.pairs import Pair


def check_order(book: Book, order: LiveOrder, companions: i64) -> i64:
    """Check all but the liquidity. ``companions`` is the number of orders that the command places before this one."""
    reason = _check_client_order_id(book, order) or _check_halts(book, order)
    if reason != c.OK:
        return reason
    pair = order.side.pair
    if order.number != 0 and unless_overdue(book, book.orders.get(order.number)) is not None:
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
    if is_over_rate(book, order.trader):
        return c.RATE_LIMITED
    reason = _check_may_stay(book, order, companions) or _check_funds(book, order, order.price, order.open)
    if order.time_in_force == c.FOK and order.pays_per_fill():
        _limit_to_funds(book, order)
    return reason


def _check_client_order_id(book: Book, order: LiveOrder) -> i64:
    details = order.details
    if details is None or not (details.client_order_id or details.client_list_id):
        return c.OK
    trader, list_id = order.trader, details.client_list_id
    if list_id and _is_taken(book, trader, list_id, trader.digest_of(list_id)):
        return c.DUPLICATE_CLIENT_ORDER_ID
    if details.client_order_id and _is_taken(book, trader, details.client_order_id, details.digest):
        return c.DUPLICATE_CLIENT_ORDER_ID
    return _check_may_reserve(book, trader)


def _check_may_reserve(book: Book, trader: TraderState) -> i64:
    own = trader.reserved * c.RESERVED_BYTES
    is_admitted = book.reserved.admits(trader, book.capacity) and _may_grow(book, trader, own)
    return c.OK if is_admitted else c.TOO_MANY_CLIENT_ORDER_IDS


def check_new_id(book: Book, order: LiveOrder, name: str) -> i64:
    """Check the client order id that an amend gives an order.

    A reused id cannot be replaced, because it would have to return to the kept order that had it before.
    """
    details = order.details
    if details is None or not details.client_order_id or details.reuses_id or not order.is_amendable():
        return c.NOT_AMENDABLE
    if not is_client_order_id(name):
        return c.INVALID_CLIENT_ORDER_ID
    if _is_taken(book, order.trader, name, order.trader.digest_of(name)):
        return c.DUPLICATE_CLIENT_ORDER_ID
    return _check_may_reserve(book, order.trader)


def _is_taken(book: Book, trader: TraderState, name: str, digest: tuple[i64, i64]) -> bool:
    """Return whether a client order id belongs to an order that does not pass it on. If so, store that order."""
    first = trader.by_client_id.get(name)
    number = book.reserved.find(trader, digest) if first is None else first.number
    if number == 0 or (number == book.commands.field(at.PLACE_REUSES_ID_OF) and (first is None or first.is_finished())):
        return False
    book.batch.duplicate, book.batch.duplicate_id, book.batch.message = first, number, f"it belongs to order {number}"
    return True


def _check_halts(book: Book, order: LiveOrder) -> i64:
    if book.awaits_resume:
        return c.AWAITS_RESUME
    if book.is_halted:
        return c.IS_HALTED
    if order.side.pair.is_halted:
        return c.PAIR_IS_DELISTED if order.side.pair.is_delisted else c.PAIR_IS_HALTED
    if order.trader.is_suspended:
        return book.explain(c.TRADER_SUSPENDED, book.suspensions.reason_of(order.trader.name))
    if order.trader.is_closed:
        return c.ACCOUNT_IS_CLOSED
    return c.OK


def _check_limit_order(book: Book, order: LiveOrder, price: i64, quantity: i64) -> i64:
    pair = order.side.pair
    if not pair.in_band(price):
        return c.PRICE_OUT_OF_BAND
    if not pair.in_collar(price) and order.status != c.STATUS_WAITING:
        return _outside_collar(book, pair)
    reason = _check_least_of_limit(book, order, price, quantity) if pair.min_quantity or pair.min_value else c.OK
    if reason != c.OK:
        return reason
    if pair.max_value and not order.side.is_bid:  # it trades at the prices of the bids, however low its limit is
        price = max(price, _first_price(order))
    return _check_value(book, pair, pair.value_of(price, quantity))


def _check_least_of_limit(book: Book, order: LiveOrder, price: i64, quantity: i64) -> i64:
    first = _first_price(order)
    if first and order.status == c.STATUS_WAITING:  # it trades near its trigger, however far beyond that its limit is
        price = min(price, first) if order.side.is_bid else max(price, first)
    reason = check_least(book, order.side.pair, price, quantity)
    if reason == c.OK and order.display():
        reason = check_least(book, order.side.pair, price, order.display())
        if reason != c.OK:
            book.batch.message += ", also in the displayed part"
    return reason


def check_least(book: Book, pair: Pair, price: i64, quantity: i64) -> i64:
    """Check the least quantity, and the least value unless the price is 0."""
    if quantity < pair.min_quantity:
        return _below_quantity(book, pair)
    if pair.min_value and price and pair.value_of(price, quantity) < pair.min_value:
        return _below_value(book, pair)
    return c.OK


def _below_quantity(book: Book, pair: Pair) -> i64:
    base, _ = pair.name.split("/")
    least = times(pair.min_quantity, [pair.lot])
    return book.explain(c.QUANTITY_BELOW_LIMIT, f"the quantity must be at least {least} {base}")


def _below_value(book: Book, pair: Pair) -> i64:
    least = value_in_words(book, pair, pair.min_value)
    return book.explain(c.VALUE_BELOW_LIMIT, f"the value of an order must be at least {least}")


def _outside_collar(book: Book, pair: Pair) -> i64:
    low, high = pair.collar(pair.centre())
    _, quote = pair.name.split("/")
    prices = f"from {times(low, [pair.tick])} to {times(high, [pair.tick])} {quote}"
    return book.explain(c.PRICE_OUTSIDE_COLLAR, f"the collar allows prices {prices}")


def _check_market_order(book: Book, order: LiveOrder) -> i64:
    pair, funds = order.side.pair, order.funds()
    if funds:
        return _below_value(book, pair) if funds < pair.min_value else _check_value(book, pair, funds)
    price = _first_price(order)
    reason = check_least(book, pair, price, order.quantity)
    return reason or _check_value(book, pair, pair.value_of(price, order.quantity))


def _first_price(order: LiveOrder) -> i64:
    """Return the price at which an order can expect its first fill, or 0 if there is none."""
    trigger, best = order.trigger(), order.side.opposite().best
    if trigger is not None and order.status == c.STATUS_WAITING:
        return trigger.price or trigger.activation
    if best is None:
        return 0
    return best.price


def _limit_to_funds(book: Book, order: LiveOrder) -> None:
    """Lower the limit of a fill-or-kill market bid, so that neither its balance nor ``max_value`` stops it halfway."""
    pair = order.side.pair
    most = pair.max_value or i64(c.MAX_AMOUNT)
    if book.has_accounts:
        most = min(most, free_for(order))
    order.price = min(order.price, most // product(order.quantity, pair.quote_units))


def _check_value(book: Book, pair: Pair, value: i64) -> i64:
    most = pair.max_value or i64(c.MAX_AMOUNT)
    return c.OK if value <= most else _above_value(book, pair, most)


def _above_value(book: Book, pair: Pair, most: i64) -> i64:
    return book.explain(c.VALUE_ABOVE_LIMIT, f"the value of an order can be at most {value_in_words(book, pair, most)}")


def _check_may_stay(book: Book, order: LiveOrder, companions: i64) -> i64:
    """Check the limits for an order that can rest or wait in the book."""
    trigger = order.trigger()
    if trigger is not None:
        return _check_capacity(book, order.trader, companions) or _check_stop(book, order, trigger)
    if not order.can_rest():
        return c.OK
    reason = _check_capacity(book, order.trader, companions)
    if reason == c.OK and not order.side.level_admits(order.price, order.open, 0):
        return c.LEVEL_FULL
    return reason


def _check_capacity(book: Book, trader: TraderState, companions: i64) -> i64:
    """Return OK if the trader may have another open order after ``companions`` more, and otherwise the reason."""
    if book.size >= book.capacity:
        return c.BOOK_FULL
    limit = trader.max_open_orders if trader.max_open_orders >= 0 else book.defaults.max_open_orders
    if 0 < limit <= trader.open_orders + companions:
        return c.TOO_MANY_OPEN_ORDERS
    if exceeds_share(trader.memory(), book.size, book.capacity) and trader.max_open_orders <= 0:
        return c.SHARE_OF_BOOK_FULL
    return c.OK


def _may_move(book: Book, trader: TraderState) -> bool:
    """Return whether an amend may move an order. Its new level must not take the memory of small traders."""
    return _may_grow(book, trader, trader.memory()) or trader.open_orders == 1


def _may_grow(book: Book, trader: TraderState, own: i64) -> bool:
    """Return whether a trader that uses ``own`` bytes may add some. The last quarter is for small traders."""
    capacity = book.capacity
    return book.size < capacity - (capacity >> 2) or trader.max_open_orders > 0 or is_little(own, capacity)


def _check_stop(book: Book, order: LiveOrder, trigger: Trigger) -> i64:
    pair, trader = order.side.pair, order.trader
    most = trader.max_stops if trader.max_stops >= 0 else book.defaults.max_stops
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
    if not book.has_accounts:
        return c.OK
    if order.pays_per_fill():
        needed = cost(order, max(_first_price(order), 1), unfilled if order.time_in_force == c.FOK else 1)
    else:
        needed = cost(order, price, unfilled) - order.held
    return c.OK if needed <= free_for(order) else _lack_of_funds(book, order, needed)


def _lack_of_funds(book: Book, order: LiveOrder, needed: i64) -> i64:
    base, quote = order.side.pair.name.split("/")
    asset = book.ledger.assets[quote if order.side.is_bid else base]
    verb = "needs another" if order.held else "needs"
    if order.pays_per_fill() or needed + order.held > c.MAX_AMOUNT:  # ``product`` stops there
        verb = "needs at least"
    return lack_of_funds(book, order.trader.name, asset, verb, needed, free_for(order))


def check_liquidity(book: Book, order: LiveOrder, price: i64, wanted: i64) -> i64:
    """Check that a post-only order would not trade at ``price``, and that a fill-or-kill order would be filled."""
    if not order.post_only and order.time_in_force != c.FOK:
        return c.OK
    side = order.side.opposite()
    if not side.is_reached(price):
        return c.WOULD_NOT_FILL if order.time_in_force == c.FOK else c.OK
    if not order.post_only:
        return check_fill(book, side, price, wanted, order.trader, self_trade_mode(order))
    reason = check_fill(book, side, price, 1, order.trader, c.ALLOW)  # it crosses if a single lot would trade
    if reason == c.SEARCH_LIMIT_EXCEEDED:
        return reason
    return c.WOULD_CROSS if reason == c.OK else c.OK


def check_amend(book: Book, order: LiveOrder, price: i64, quantity: i64, only_reduce: bool) -> i64:
    """Check a new price and total quantity."""
    pair = order.side.pair
    if not order.is_amendable():
        return c.NOT_AMENDABLE
    if price < 1:
        return c.INVALID_PRICE
    if quantity < 1:
        return c.INVALID_QUANTITY
    if only_reduce and (price != order.limit_price() or quantity >= order.quantity):
        return c.NOT_AMENDABLE
    reason = _check_halts(book, order)
    if reason != c.OK:
        return reason
    if book.is_busy(pair):
        return c.PAIR_BUSY
    unfilled = quantity - order.filled()
    if unfilled < 1:
        return c.QUANTITY_BELOW_FILLED
    if quantity > pair.max_quantity and not order.only_shrinks(price, quantity):
        return c.QUANTITY_ABOVE_LIMIT
    if order.details is not None and 0 < order.details.display * c.MAX_ICEBERG_PARTS < quantity:
        return c.INVALID_DISPLAY
    if order.only_shrinks(price, quantity):
        reason = check_least(book, pair, price, quantity)
        return c.RATE_LIMITED if reason == c.OK and is_over_rate(book, order.trader) else reason
    return _check_limit_order(book, order, price, quantity) or _check_move(book, order, price, unfilled)


def _check_move(book: Book, order: LiveOrder, price: i64, unfilled: i64) -> i64:
    if is_over_rate(book, order.trader):
        return c.RATE_LIMITED
    if not _may_move(book, order.trader):
        return c.SHARE_OF_BOOK_FULL
    standing: i64 = order.open if price == order.price else 0
    if not order.side.level_admits(price, unfilled, standing):
        return c.LEVEL_FULL
    return _check_funds(book, order, price, unfilled) or check_liquidity(book, order, price, unfilled)
