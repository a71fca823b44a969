"""Commands that need the admin role: pairs, limits and halts.

Pairs and limits are replicated state, because nothing outside the log may affect the engine. The commands are::

    [DEFINE_PAIR, pair, tick, lot, fills kept, max quantity, min price, max price]
    [CHANGE_PAIR, pair, max quantity, min price, max price]      nil: unchanged
    [HALT_PAIR, pair, cancel]   [RESUME_PAIR, pair]
    [CONFIGURE, trader, max open orders, rate commands, rate window ms]
    [HALT, cancel]   [RESUME]

Both the leader and the operator may propose the configured pairs. Therefore a repeated definition with the same tick
and lot changes nothing, not even the limits. A different tick or lot is rejected with ``pair_exists``.

CONFIGURE sets the limits of one trader, or without a trader the defaults. Nil leaves a limit unchanged, and 0 means
unlimited. If all three are nil, the trader returns to the defaults. Lowering a limit does not cancel orders.

A halt with ``cancel`` may need several entries (see ``mass_cancel``). Until it has finished, resuming is rejected with
``cancels_pending``.
"""

from __future__ import annotations

from typing import Any

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.command_reader import ABSENT, NO, YES, CommandReader
from orderbook.book.mass_cancel import clear_pair
from orderbook.book.pairs import Pair
from orderbook.book.state import Book

_ASSET_CHARACTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_"
_DIGITS = "0123456789"
_LONGEST_ASSET = 32
_MOST_DIGITS = 36
_DEFAULT_FILLS_KEPT = 1000
_MAX_LIMIT = 1000000000


def administer(book: Book, operation: i64, command: CommandReader) -> i64:
    if book.role != c.ADMIN:
        return c.NOT_PERMITTED if c.DEFINE_PAIR <= operation <= c.RESUME else c.MALFORMED
    if operation == c.DEFINE_PAIR:
        return _define_pair(book, command)
    if operation == c.CHANGE_PAIR:
        return _change_pair(book, command)
    if operation == c.HALT_PAIR:
        return _halt_pair(book, command)
    if operation == c.RESUME_PAIR:
        return _resume_pair(book, command)
    if operation == c.CONFIGURE:
        return _configure(book, command)
    if operation == c.HALT:
        return _halt(book, command)
    if operation == c.RESUME and command.length == 1:
        return _resume(book)
    return c.MALFORMED


def is_pair_name(value: Any) -> bool:
    """Return whether a value consists of two assets and a slash, such as ``ETH/USDC``."""
    if type(value) is not str:
        return False
    parts = value.split("/")
    if len(parts) != 2:
        return False
    for part in parts:
        if not 0 < len(part) <= _LONGEST_ASSET:
            return False
        for character in part:
            if character not in _ASSET_CHARACTERS:
                return False
    return True


def increment(value: Any) -> str | None:
    """Normalize a positive decimal, for example ``0.010`` to ``0.01``. Return None for other values."""
    if type(value) is not str:
        return None
    text = value
    whole, point, fraction = text.partition(".")
    if not whole or len(text) > _MOST_DIGITS or (point and not fraction):
        return None
    for character in whole + fraction:
        if character not in _DIGITS:
            return None
    whole = whole.lstrip("0")
    fraction = fraction.rstrip("0")
    if not whole and not fraction:
        return None
    return (whole or "0") + ("." + fraction if fraction else "")


def _define_pair(book: Book, command: CommandReader) -> i64:
    if not 2 <= command.length <= 8:
        return c.MALFORMED
    name = command.text(1)
    if name is None or not is_pair_name(name):
        return c.INVALID_PAIR
    tick = "1" if command.field(2) == ABSENT else increment(command.text(2))
    lot = "1" if command.field(3) == ABSENT else increment(command.text(3))
    if tick is None or lot is None:
        return c.INVALID_INCREMENT
    fills_kept = command.field_or(4, _DEFAULT_FILLS_KEPT)
    max_quantity = command.field_or(5, c.MAX_INTEGER)
    min_price = command.field_or(6, 1)
    max_price = command.field_or(7, c.MAX_INTEGER)
    if fills_kept < 0 or fills_kept > c.MAX_FILLS_KEPT or not _are_limits(max_quantity, min_price, max_price):
        return c.INVALID_LIMIT
    known = book.pairs.get(name)
    if known is not None and (known.tick != tick or known.lot != lot):
        return c.PAIR_EXISTS
    if known is None and len(book.pairs) >= c.MAX_PAIRS:
        return c.TOO_MANY_PAIRS
    pair = known
    if pair is None:
        pair = Pair(name, len(book.pairs), tick, lot, fills_kept)
        pair.max_quantity = max_quantity
        pair.min_price = min_price
        pair.max_price = max_price
        book.pairs[name] = pair
    limits = (pair.fills.capacity, pair.max_quantity, pair.min_price, pair.max_price)
    book.events.write(c.PAIR_DEFINED, name, tick, lot, *limits, known is None)
    return c.OK


def _are_limits(max_quantity: i64, min_price: i64, max_price: i64) -> bool:
    return max_quantity >= 1 and 1 <= min_price <= max_price


def _known_pair(book: Book, name: str | None) -> Pair | None:
    return None if name is None else book.pairs.get(name)


def _change_pair(book: Book, command: CommandReader) -> i64:
    if not 2 <= command.length <= 5:
        return c.MALFORMED
    pair = _known_pair(book, command.text(1))
    if pair is None:
        return c.UNKNOWN_PAIR
    max_quantity = command.field_or(2, pair.max_quantity)
    min_price = command.field_or(3, pair.min_price)
    max_price = command.field_or(4, pair.max_price)
    if not _are_limits(max_quantity, min_price, max_price):
        return c.INVALID_LIMIT
    pair.max_quantity = max_quantity
    pair.min_price = min_price
    pair.max_price = max_price
    book.events.write(c.PAIR_CHANGED, pair.name, max_quantity, min_price, max_price)
    return c.OK


def _halt_pair(book: Book, command: CommandReader) -> i64:
    cancels = command.field_or(2, NO)
    if not 2 <= command.length <= 3 or cancels not in (NO, YES):
        return c.MALFORMED
    pair = _known_pair(book, command.text(1))
    if pair is None:
        return c.UNKNOWN_PAIR
    pair.is_halted = True
    book.events.write(c.HALTED, pair.name)
    if cancels == YES:
        clear_pair(book, pair)
    return c.OK


def _resume_pair(book: Book, command: CommandReader) -> i64:
    if command.length != 2:
        return c.MALFORMED
    pair = _known_pair(book, command.text(1))
    if pair is None:
        return c.UNKNOWN_PAIR
    if pair.name in book.pending.pairs:
        return c.CANCELS_PENDING
    pair.is_halted = False
    book.events.write(c.RESUMED, pair.name)
    return c.OK


def _halt(book: Book, command: CommandReader) -> i64:
    """Reject all orders and amends until RESUME, and optionally cancel all orders."""
    cancels = command.field_or(1, NO)
    if command.length > 2 or cancels not in (NO, YES):
        return c.MALFORMED
    book.is_halted = True
    book.events.write(c.KILLED)
    if cancels == YES:
        for pair in book.pairs.values():
            clear_pair(book, pair)
    return c.OK


def _resume(book: Book) -> i64:
    if book.pending.pairs:
        return c.CANCELS_PENDING
    book.is_halted = False
    book.events.write(c.RESUMED, "")
    return c.OK


def _configure(book: Book, command: CommandReader) -> i64:
    if not 2 <= command.length <= 5:
        return c.MALFORMED
    name = command.name(1)
    if command.field(1) != ABSENT and (name is None or not name.is_valid_trader):
        return c.INVALID_TRADER
    max_open_orders = command.field_or(2, c.NEVER)
    rate_commands = command.field_or(3, c.NEVER)
    rate_window_ms = command.field_or(4, c.NEVER)
    if not (_is_limit(max_open_orders, 0) and _is_limit(rate_commands, 0) and _is_limit(rate_window_ms, 1)):
        return c.INVALID_LIMIT
    if rate_window_ms != c.NEVER and rate_window_ms > c.MAX_WINDOW_MS:
        return c.INVALID_LIMIT
    if name is None:
        book.max_open_orders = _chosen(max_open_orders, book.max_open_orders)
        book.rate_commands = _chosen(rate_commands, book.rate_commands)
        book.rate_window_ms = _chosen(rate_window_ms, book.rate_window_ms)
        book.events.write(c.CONFIGURED, "", book.max_open_orders, book.rate_commands, book.rate_window_ms)
        return c.OK
    trader = book.trader_of(name)
    resets = max_open_orders == c.NEVER and rate_commands == c.NEVER and rate_window_ms == c.NEVER
    trader.max_open_orders = _chosen(max_open_orders, -1 if resets else trader.max_open_orders)
    trader.rate_commands = _chosen(rate_commands, -1 if resets else trader.rate_commands)
    trader.rate_window_ms = _chosen(rate_window_ms, -1 if resets else trader.rate_window_ms)
    book.touch(trader)
    own = (trader.max_open_orders, trader.rate_commands, trader.rate_window_ms)
    book.events.write(c.CONFIGURED, trader.name, *own)
    book.forget_idle(trader)
    return c.OK


def _is_limit(value: i64, least: i64) -> bool:
    return value == c.NEVER or least <= value <= _MAX_LIMIT


def _chosen(value: i64, present: i64) -> i64:
    return present if value == c.NEVER else value
