"""Commands that need the admin role: pairs, limits, halts and restrictions. See also ``assets`` and ``transfers``.

Pairs and limits are replicated state, because nothing outside the log may affect the engine. In CHANGE_PAIR, nil leaves
a limit unchanged. The *controls* of a pair are its settings from ``max_value`` on.

Both the leader and the operator may propose the configured pairs. Therefore a repeated definition with the same tick
and lot changes nothing, not even the limits. A different tick or lot is rejected with ``pair_exists``.

A delisted pair stays in the state, so that its past is readable. A definition lists it again with a greater revision.
The automatic definitions name their revision, so they do not bring back a pair that an administrator has delisted.

CONFIGURE sets the limits of one trader, or without a trader the defaults. Nil leaves a limit unchanged, and 0 means
unlimited. If all are nil, the trader returns to the defaults. Lowering a limit does not cancel orders.

A halt with ``cancel`` may need several entries (see ``mass_cancel``). Until it has finished, resuming is rejected with
``cancels_pending``.
"""

from __future__ import annotations

from typing import Any

from mypy_extensions import i64

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.commands import COMMANDS
from orderbook.book.messages.names import collision, is_pair_name
from orderbook.book.messages.queries import Suspension
from orderbook.book.rules.assets import (
    asset_collision,
    connect_assets,
    define_asset,
    enable_accounts,
    open_or_close_account,
    set_discount,
)
from orderbook.book.rules.mass_cancel import cancel_of_trader, clear_pair
from orderbook.book.rules.transfers import decide_withdrawal, start_transfer
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import ABSENT, NO, YES, CommandReader
from orderbook.book.state.orders import TraderState
from orderbook.book.state.pairs import Pair, maker_rate, taker_rate
from orderbook.book.state.pending_cancels import EVERY_PAIR

_DIGITS = "0123456789"
_MOST_DIGITS = 36
_DEFAULT_FILLS_KEPT = 1000
_MAX_LIMIT = 1000000000
_LIMIT_RANGES = {
    at.CONFIGURE_MAX_OPEN_ORDERS: (0, _MAX_LIMIT),
    at.CONFIGURE_RATE_COMMANDS: (0, _MAX_LIMIT),
    at.CONFIGURE_RATE_WINDOW: (1, c.MAX_WINDOW_MS),
    at.CONFIGURE_MAX_STOPS: (0, _MAX_LIMIT),
    at.CONFIGURE_FINISHED_KEPT: (1, c.MAX_FINISHED_KEPT),
    at.CONFIGURE_REFERENCE_DAYS: (1, c.MAX_REFERENCE_DAYS),
}
_TRANSFER_TYPES = {c.DEPOSIT: c.TYPE_DEPOSIT, c.REQUEST_WITHDRAWAL: c.TYPE_WITHDRAWAL, c.MOVE: c.TYPE_MOVE}
_DECISIONS = {c.SETTLE_WITHDRAWAL: c.SETTLED, c.VOID_WITHDRAWAL: c.VOIDED}


def administer(book: Book, operation: i64, command: CommandReader) -> i64:
    """Execute a command of an admin or a wallet. Its declaration in ``commands`` has the roles that may send it."""
    if operation not in COMMANDS:
        return c.MALFORMED
    may_do_everything = book.batch.role == c.ADMIN and not book.batch.has_token
    if not may_do_everything and book.batch.role not in COMMANDS[operation].declaration.roles:
        return c.NOT_PERMITTED
    if operation == c.DEFINE_PAIR:
        return _define_pair(book, command)
    if operation == c.CHANGE_PAIR:
        return _change_pair(book, command)
    if operation == c.HALT_PAIR:
        return _halt_pair(book, command)
    if operation == c.RESUME_PAIR:
        return _resume_pair(book, command)
    if operation == c.DELIST_PAIR:
        return _delist_pair(book, command)
    if operation == c.CONFIGURE:
        return _configure(book, command)
    if operation == c.HALT:
        return _halt(book, command)
    if operation == c.RESUME and command.ends_at(at.OPERATION):
        return _resume(book)
    if operation in (c.SUSPEND, c.REINSTATE):
        return _suspend(book, command, is_suspended=operation == c.SUSPEND)
    if operation == c.REVOKE:
        return _revoke(book, command)
    if operation == c.ENABLE_ACCOUNTS:
        return enable_accounts(book, command)
    if operation in (c.OPEN_ACCOUNT, c.CLOSE_ACCOUNT):
        return open_or_close_account(book, command, opens=operation == c.OPEN_ACCOUNT)
    if operation == c.SET_DISCOUNT:
        return set_discount(book, command)
    if operation == c.DEFINE_ASSET:
        return define_asset(book, command)
    if operation in _TRANSFER_TYPES:
        return start_transfer(book, command, _TRANSFER_TYPES[operation])
    if operation in _DECISIONS:
        return decide_withdrawal(book, command, _DECISIONS[operation])
    if operation == c.RESUME_AFTER_TAKEOVER and command.ends_at(at.OPERATION):
        book.events.write(c.TAKEOVER_RESUMED, book.awaits_resume)
        book.awaits_resume = False
        return c.OK
    return c.MALFORMED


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
    halted = command.field_or(at.DEFINE_PAIR_HALTED, NO)
    if not command.ends_between(at.PAIR, at.DEFINE_PAIR_REVISION) or halted not in (NO, YES):
        return c.MALFORMED
    name = command.text(at.PAIR)
    if name is None or not is_pair_name(name) or (book.has_accounts and len(set(name.split("/"))) == 1):
        return c.INVALID_PAIR
    tick = "1" if command.field(at.DEFINE_PAIR_TICK) == ABSENT else increment(command.text(at.DEFINE_PAIR_TICK))
    lot = "1" if command.field(at.DEFINE_PAIR_LOT) == ABSENT else increment(command.text(at.DEFINE_PAIR_LOT))
    if tick is None or lot is None:
        return c.INVALID_INCREMENT
    fills_kept = command.field_or(at.DEFINE_PAIR_FILLS_KEPT, _DEFAULT_FILLS_KEPT)
    if not 0 <= fills_kept <= c.MAX_FILLS_KEPT:
        return c.INVALID_LIMIT
    known = book.pairs.get(name)
    revision = command.field_or(
        at.DEFINE_PAIR_REVISION, 0 if known is None else min(known.revision + 1, c.MAX_REVISION)
    )
    if not 0 <= revision <= c.MAX_REVISION:
        return book.explain(c.INVALID_LIMIT, f"a revision is 0 to {c.MAX_REVISION}")
    new = Pair(name, len(book.pairs_by_index), tick, lot, fills_kept)
    new.is_halted, new.revision = halted == YES, revision
    reason = _set_limits(book, new, command, at.DEFINE_PAIR_LIMITS) or _add_pair(book, new)
    if reason != c.OK:
        return reason
    pair = book.pairs[name]
    limits = (pair.fills.capacity, pair.max_quantity, pair.min_price, pair.max_price)
    book.events.write(c.PAIR_DEFINED, name, tick, lot, *limits, pair is new, *_controls_in_event(pair))
    if pair is new and pair.is_halted:
        book.events.write(c.HALTED, name)
    return c.OK


def _add_pair(book: Book, pair: Pair) -> i64:
    """Add a pair, unless it is listed."""
    known = book.pairs.get(pair.name)
    if known is not None and not known.is_delisted:
        if known.tick == pair.tick and known.lot == pair.lot:
            return c.OK
        return book.explain(
            c.PAIR_EXISTS, f"it has tick {known.tick} and lot {known.lot}; to change them, delist it first"
        )
    if known is not None and pair.revision <= known.revision:
        return book.explain(c.PAIR_IS_DELISTED, f"to list it again, its revision must be above {known.revision}")
    if len(book.pairs_by_index) >= c.MAX_PAIRS:
        return c.TOO_MANY_PAIRS
    problem = collision(pair.name, [other.name for other in book.pairs.values() if not other.is_freed()])
    if not problem and book.has_accounts:
        problem = asset_collision(book, pair.name.split("/"))
    if problem:
        return book.explain(c.NAME_COLLIDES, problem)
    reason: i64 = connect_assets(book, pair) if book.has_accounts else c.OK
    if reason == c.OK:
        pair.last_trade_id = book.trade_floor if known is None else known.last_trade_id
        book.add_pair(pair)
    return reason


def _set_limits(book: Book, pair: Pair, command: CommandReader, first: i64) -> i64:
    """Set the limits and controls that a command has from position ``first`` on, if all of them are valid."""
    max_quantity = command.field_or(first + at.LIMITS_MAX_QUANTITY, pair.max_quantity)
    min_price = command.field_or(first + at.LIMITS_MIN_PRICE, pair.min_price)
    max_price = command.field_or(first + at.LIMITS_MAX_PRICE, pair.max_price)
    collar = command.field_or(first + at.LIMITS_COLLAR, pair.collar_bps)
    reference = command.field_or(first + at.LIMITS_REFERENCE_PRICE, pair.reference_price)
    maker = command.field_or(first + at.LIMITS_MAKER_FEE, maker_rate(pair.fee_rates))
    taker = command.field_or(first + at.LIMITS_TAKER_FEE, taker_rate(pair.fee_rates))
    max_value = command.amount_or(first + at.LIMITS_MAX_VALUE, pair.max_value)
    min_quantity = command.field_or(first + at.LIMITS_MIN_QUANTITY, pair.min_quantity)
    min_value = command.amount_or(first + at.LIMITS_MIN_VALUE, pair.min_value)
    prevents = command.field_or(first + at.LIMITS_PREVENT_SELF_TRADE, YES if pair.prevent_self_trade else NO)
    controls: list[int] = [max_value, collar, reference, maker, taker, min_quantity, min_value]
    if max_quantity < 1 or not 1 <= min_price <= max_price or prevents not in (NO, YES):
        return c.INVALID_LIMIT
    if min_quantity > max_quantity or 0 < max_value < min_value:
        return book.explain(c.INVALID_LIMIT, "min_quantity and min_value can be at most max_quantity and max_value")
    if min(controls) < 0 or collar > c.BASIS_POINTS or max(maker, taker) > c.MILLIONTHS:
        return c.INVALID_LIMIT
    if (maker or taker) and not book.has_accounts:
        return c.NO_ACCOUNTS
    pair.max_quantity, pair.min_price, pair.max_price = max_quantity, min_price, max_price
    pair.set_controls([*controls, prevents == YES])
    if command.field(first + at.LIMITS_REFERENCE_PRICE) != ABSENT:
        pair.stops.centre = pair.centre()  # for stops that are triggered already
    return c.OK


def _controls_in_event(pair: Pair) -> list[Any]:
    """Return the last fields of an event about a pair: its controls and its revision, unless they are all 0."""
    if pair.revision != 0:
        return [*pair.controls(), pair.revision]
    return pair.controls() if any(pair.controls()) else []


def is_outdated(book: Book, pair: Pair, command: CommandReader, position: i64) -> bool:
    """Return whether a command counts in the ticks and lots of another revision, and explain the rejection if so."""
    if command.field_or(position, 0) == pair.revision:
        return False
    steps = f"tick {pair.tick} and lot {pair.lot}"
    book.batch.message = f"the pair now has {steps}; commands must name revision {pair.revision}"
    return True


def _known_pair(book: Book, name: str | None) -> Pair | None:
    return None if name is None else book.pairs.get(name)


def _change_pair(book: Book, command: CommandReader) -> i64:
    if not command.ends_between(at.PAIR, at.CHANGE_PAIR_REVISION):
        return c.MALFORMED
    pair = _known_pair(book, command.text(at.PAIR))
    if pair is None:
        return c.UNKNOWN_PAIR
    if pair.is_delisted:
        return c.PAIR_IS_DELISTED
    if is_outdated(book, pair, command, at.CHANGE_PAIR_REVISION):
        return c.WRONG_REVISION
    reason = _set_limits(book, pair, command, at.CHANGE_PAIR_LIMITS)
    if reason == c.OK:
        limits = (pair.max_quantity, pair.min_price, pair.max_price)
        book.events.write(c.PAIR_CHANGED, pair.name, *limits, *_controls_in_event(pair))
    return reason


def _halt_pair(book: Book, command: CommandReader) -> i64:
    cancels = command.field_or(at.HALT_PAIR_CANCEL, NO)
    if not command.ends_between(at.PAIR, at.HALT_PAIR_CANCEL) or cancels not in (NO, YES):
        return c.MALFORMED
    pair = _known_pair(book, command.text(at.PAIR))
    if pair is None:
        return c.UNKNOWN_PAIR
    pair.is_halted = True
    book.events.write(c.HALTED, pair.name)
    if cancels == YES:
        clear_pair(book, pair)
    return c.OK


def _resume_pair(book: Book, command: CommandReader) -> i64:
    if not command.ends_at(at.PAIR):
        return c.MALFORMED
    pair = _known_pair(book, command.text(at.PAIR))
    if pair is None:
        return c.UNKNOWN_PAIR
    if pair.is_delisted:
        return c.PAIR_IS_DELISTED
    if pair.name in book.pending.pairs:
        return c.CANCELS_PENDING
    pair.is_halted = False
    book.events.write(c.RESUMED, pair.name)
    return c.OK


def _delist_pair(book: Book, command: CommandReader) -> i64:
    if not command.ends_at(at.PAIR):
        return c.MALFORMED
    pair = _known_pair(book, command.text(at.PAIR))
    if pair is None:
        return c.UNKNOWN_PAIR
    if pair.name in book.pending.pairs:
        return c.CANCELS_PENDING
    if not pair.is_halted or pair.bids.open_orders or pair.asks.open_orders or pair.stops.count:
        return book.explain(c.PAIR_IN_USE, "first halt it and cancel its orders and stops")
    book.events.write(c.PAIR_DELISTED, pair.name, not pair.is_delisted)
    pair.is_delisted = True
    return c.OK


def _halt(book: Book, command: CommandReader) -> i64:
    """Reject all orders and amends until RESUME, and optionally cancel all orders."""
    cancels = command.field_or(at.HALT_CANCEL, NO)
    if not command.ends_between(at.OPERATION, at.HALT_CANCEL) or cancels not in (NO, YES):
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


def _suspend(book: Book, command: CommandReader, is_suspended: bool) -> i64:
    """Suspend or reinstate a trader."""
    cancels = command.field_or(at.SUSPEND_CANCEL, NO)
    freezes = command.field_or(at.SUSPEND_FREEZE, NO)
    last: i64 = at.SUSPEND_FREEZE if is_suspended else at.SUSPEND_TRADER
    if not command.ends_between(at.SUSPEND_TRADER, last) or cancels not in (NO, YES) or freezes not in (NO, YES):
        return c.MALFORMED
    name = command.name(at.SUSPEND_TRADER)
    if name is None or not name.is_valid_trader:
        return c.INVALID_TRADER
    suspension = _suspension_after(book, command, name.text) if is_suspended else None
    if is_suspended and suspension is None:
        return book.explain(c.INVALID_REASON, f"a reason has up to {c.MAX_SUSPENSION_REASON} characters")
    trader = book.trader_of(name)
    trader.is_suspended = is_suspended
    book.directory.note_suspension(trader)
    book.size += book.suspensions.replace(trader.name, suspension)
    book.touch(trader)
    if suspension is None:
        book.events.write(c.REINSTATED, trader.name)
    else:
        book.events.write(c.SUSPENDED, trader.name, suspension.reason, suspension.freeze_withdrawals)
    if cancels == YES:
        cancel_of_trader(book, trader, EVERY_PAIR, c.SUSPENSION)
    book.forget_idle(trader)
    return c.OK


def _suspension_after(book: Book, command: CommandReader, trader: str) -> Suspension | None:
    """Return None if the reason is invalid. Omitted fields stay, so that a repeat with ``cancel`` ends no freeze."""
    old = book.suspensions.by_trader.get(trader, Suspension("", False, book.now))
    reason = old.reason if command.field(at.SUSPEND_REASON) == ABSENT else command.text(at.SUSPEND_REASON)
    if reason is None or len(reason) > c.MAX_SUSPENSION_REASON:
        return None
    freezes = command.field_or(at.SUSPEND_FREEZE, YES if old.freeze_withdrawals else NO)
    return Suspension(reason, freezes == YES, old.since_ms)


def _revoke(book: Book, command: CommandReader) -> i64:
    """Revoke the tokens of a name, including those from an issuer whose clock is ahead."""
    if not command.ends_at(at.SUSPEND_TRADER):
        return c.MALFORMED
    name = command.name(at.SUSPEND_TRADER)
    if name is None or not name.is_valid_trader:
        return c.INVALID_TRADER
    valid_from = book.now // 1000 + c.TOKEN_LEEWAY_SECONDS + 1
    book.revocations.add(name.text, valid_from)
    book.events.write(c.TOKENS_REVOKED, name.text, valid_from * 1000)
    return c.OK


def _configure(book: Book, command: CommandReader) -> i64:
    if not command.ends_between(at.CONFIGURE_TRADER, at.CONFIGURE_REFERENCE_DAYS):
        return c.MALFORMED
    name = command.name(at.CONFIGURE_TRADER)
    if command.field(at.CONFIGURE_TRADER) != ABSENT and (name is None or not name.is_valid_trader):
        return c.INVALID_TRADER
    for position, (least, most) in _LIMIT_RANGES.items():
        if not least <= command.field_or(position, least) <= most:
            return c.INVALID_LIMIT
    is_common = (
        command.field(at.CONFIGURE_FINISHED_KEPT) != ABSENT or command.field(at.CONFIGURE_REFERENCE_DAYS) != ABSENT
    )
    if name is None:
        limits = _configure_defaults(book, command)
    elif is_common:
        return book.explain(c.INVALID_LIMIT, "finished_kept and reference_days are the same for all traders")
    else:
        limits = _configure_trader(book, book.trader_of(name), command)
    if command.field(at.CONFIGURE_MAX_STOPS) == ABSENT and not is_common:
        del limits[at.CONFIGURE_MAX_STOPS - at.CONFIGURE_MAX_OPEN_ORDERS :]  # the event omits all three
    book.events.write(c.CONFIGURED, "" if name is None else name.text, *limits)
    return c.OK


def _configure_defaults(book: Book, command: CommandReader) -> list[int]:
    defaults = book.defaults
    defaults.max_open_orders = command.field_or(at.CONFIGURE_MAX_OPEN_ORDERS, defaults.max_open_orders)
    defaults.rate_commands = command.field_or(at.CONFIGURE_RATE_COMMANDS, defaults.rate_commands)
    defaults.rate_window_ms = command.field_or(at.CONFIGURE_RATE_WINDOW, defaults.rate_window_ms)
    defaults.max_stops = command.field_or(at.CONFIGURE_MAX_STOPS, defaults.max_stops)
    book.kept.most_of_one = command.field_or(at.CONFIGURE_FINISHED_KEPT, book.kept.most_of_one)
    book.ledger.reference_days = command.field_or(at.CONFIGURE_REFERENCE_DAYS, book.ledger.reference_days)
    limits: list[int] = [defaults.max_open_orders, defaults.rate_commands, defaults.rate_window_ms]
    return [*limits, defaults.max_stops, book.kept.most_of_one, book.ledger.reference_days]


def _configure_trader(book: Book, trader: TraderState, command: CommandReader) -> list[int]:
    positions = range(at.CONFIGURE_MAX_OPEN_ORDERS, at.CONFIGURE_MAX_STOPS + 1)
    if all(command.field(position) == ABSENT for position in positions):
        trader.max_open_orders = trader.rate_commands = trader.rate_window_ms = trader.max_stops = -1
    trader.max_open_orders = command.field_or(at.CONFIGURE_MAX_OPEN_ORDERS, trader.max_open_orders)
    trader.rate_commands = command.field_or(at.CONFIGURE_RATE_COMMANDS, trader.rate_commands)
    trader.rate_window_ms = command.field_or(at.CONFIGURE_RATE_WINDOW, trader.rate_window_ms)
    trader.max_stops = command.field_or(at.CONFIGURE_MAX_STOPS, trader.max_stops)
    book.touch(trader)
    book.forget_idle(trader)
    return [trader.max_open_orders, trader.rate_commands, trader.rate_window_ms, trader.max_stops, -1, -1]
