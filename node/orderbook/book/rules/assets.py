"""Commands of admins that enable, open and close accounts, set discounts, and define assets. All are idempotent."""

from __future__ import annotations

from mypy_extensions import i64

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.names import collision, is_asset_name
from orderbook.book.rules.accounts import open_account
from orderbook.book.rules.deliveries import drop_mailboxes
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import NO, YES, CommandReader
from orderbook.book.state.ledger import Asset
from orderbook.book.state.orders import TraderState
from orderbook.book.state.pairs import Pair


def asset_collision(book: Book, names: list[str]) -> str:
    """Like ``collision``, for assets. Those without supply that only freed pairs have used do not count."""
    assets = book.ledger.assets
    unused = {name for pair in book.pairs.values() if pair.is_freed() for name in pair.name.split("/")}
    if unused:
        unused -= {name for pair in book.pairs.values() if not pair.is_freed() for name in pair.name.split("/")}
    taken = [name for name, asset in assets.items() if asset.supply or name not in unused]
    for name in names:
        problem = "" if name in assets and name not in unused else collision(name, taken + names)
        if problem:
            return problem
    return ""


def supply_limit(asset: str, decimals: int) -> str:
    """Describe the largest supply of an asset in its own unit."""
    largest = _in_decimals(c.MAX_AMOUNT, decimals)
    return f"with {decimals} decimals, all accounts together can have at most {largest} {asset}"


def lack_of_funds(book: Book, trader: str, asset: Asset, verb: str, needed: int, free: int) -> i64:
    """Reject a command with a message such as "bob needs 12.5 USDC and has 3 USDC free". ``verb`` is "needs" there.

    The message shows a balance. This is safe because a rejection belongs to this trader, or to the venue's staff
    and programs.
    """
    need, have = _in_decimals(needed, asset.decimals), _in_decimals(free, asset.decimals)
    return book.explain(c.INSUFFICIENT_FUNDS, f"{trader} {verb} {need} {asset.name} and has {have} {asset.name} free")


def value_in_words(book: Book, pair: Pair, units: int) -> str:
    """Write a value in the quote units of a pair for a message, such as ``5000.5 USDC``."""
    _, quote = pair.name.split("/")
    if book.has_accounts:
        return f"{_in_decimals(units, book.ledger.assets[quote].decimals)} {quote}"
    return f"{times(units, [pair.tick, pair.lot])} {quote}"


def times(count: int, factors: list[str]) -> str:
    """Write the exact product of a count and of decimals, such as a number of ticks and the tick."""
    digits, decimals = _multiply(factors)
    return _in_decimals(count * digits, decimals)


def _in_decimals(units: int, decimals: int) -> str:
    whole, fraction = divmod(units, 10**decimals)
    return f"{whole}.{str(fraction).zfill(decimals).rstrip('0')}" if fraction else str(whole)


def enable_accounts(book: Book, command: CommandReader) -> i64:
    if not command.ends_at(at.OPERATION):
        return c.MALFORMED
    if book.pairs and not book.has_accounts:
        return c.ACCOUNTS_FIXED
    book.events.write(c.ACCOUNTS_ENABLED, not book.has_accounts)
    book.has_accounts = True
    return c.OK


def open_or_close_account(book: Book, command: CommandReader, opens: bool) -> i64:
    if not command.ends_at(at.ACCOUNT_TRADER):
        return c.MALFORMED
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    name = command.name(at.ACCOUNT_TRADER)
    if name is None or not name.is_valid_trader:
        return c.INVALID_TRADER
    return _open(book, book.trader_of(name)) if opens else _close(book, book.trader_of(name))


def _open(book: Book, trader: TraderState) -> i64:
    if trader.is_closed:
        return c.ACCOUNT_IS_CLOSED
    is_new = not trader.has_account
    if is_new:
        if book.size >= book.capacity:
            return c.BOOK_FULL
        open_account(book, trader)
    book.events.write(c.ACCOUNT_OPENED, trader.name, is_new)
    return c.OK


def _close(book: Book, trader: TraderState) -> i64:
    if trader.name == c.FEE_ACCOUNT:
        return book.explain(c.INVALID_TRADER, "the account for fees cannot be closed")
    is_new = trader.has_account
    if is_new and (trader.count_assets() or trader.open_orders):
        return book.explain(c.ACCOUNT_NOT_EMPTY, "first cancel its orders, and move or withdraw its balances")
    book.events.write(c.ACCOUNT_CLOSED, trader.name, is_new)
    if is_new:
        trader.has_account, trader.is_closed = False, True
        book.closed_accounts += 1
        book.touch(trader)
        drop_mailboxes(book, trader.name)
    return c.OK


def set_discount(book: Book, command: CommandReader) -> i64:
    if not command.ends_between(at.DISCOUNT_TRADER, at.DISCOUNT_TAKER):
        return c.MALFORMED
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    name = command.name(at.DISCOUNT_TRADER)
    if name is None or not name.is_valid_trader:
        return c.INVALID_TRADER
    trader = book.trader_of(name)
    maker = command.field_or(at.DISCOUNT_MAKER, trader.maker_discount)
    taker = command.field_or(at.DISCOUNT_TAKER, trader.taker_discount)
    if min(maker, taker) < 0 or max(maker, taker) > c.BASIS_POINTS:
        return book.explain(c.INVALID_LIMIT, f"a discount is from 0 to {c.BASIS_POINTS} basis points")
    trader.maker_discount, trader.taker_discount = maker, taker
    book.touch(trader)
    book.forget_idle(trader)
    book.events.write(c.DISCOUNT_SET, trader.name, maker, taker)
    return c.OK


def define_asset(book: Book, command: CommandReader) -> i64:
    small_supply = command.field_or(at.ASSET_SMALL_SUPPLY, NO)
    if not command.ends_between(at.ASSET_NAME, at.ASSET_SMALL_SUPPLY) or small_supply not in (NO, YES):
        return c.MALFORMED
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    name = command.text(at.ASSET_NAME)
    decimals = command.field_or(at.ASSET_DECIMALS, c.DEFAULT_DECIMALS)
    if name is None or not is_asset_name(name) or not 0 <= decimals <= c.MAX_DECIMALS:
        return c.INVALID_ASSET
    known = book.ledger.assets.get(name)
    if known is not None and known.decimals != decimals:
        return book.explain(c.ASSET_EXISTS, f"{name} has {known.decimals} decimals, which cannot change")
    problem = asset_collision(book, [name]) if known is None else ""
    if problem:
        return book.explain(c.NAME_COLLIDES, problem)
    if known is None and len(book.ledger.assets) >= c.MAX_ASSETS:
        return c.TOO_MANY_ASSETS
    if known is None and decimals > c.MAX_UNCONFIRMED_DECIMALS and small_supply == NO:
        advice = f"use at most {c.MAX_UNCONFIRMED_DECIMALS} decimals, or confirm with small_supply"
        return book.explain(c.SMALL_SUPPLY_UNCONFIRMED, f"{supply_limit(name, decimals)}; {advice}")
    book.ledger.define(name, decimals)
    book.events.write(c.ASSET_DEFINED, name, decimals, known is None)
    return c.OK


def connect_assets(book: Book, pair: Pair) -> i64:
    """Give a new pair its assets and units, and define unknown assets. Return OK, or the reason against the pair."""
    assets = book.ledger.assets
    base, quote = pair.name.split("/")
    if len(assets) + (base not in assets) + (quote not in assets) > c.MAX_ASSETS:
        return c.TOO_MANY_ASSETS
    units: list[int] = []
    for name, factors in ((base, [pair.lot]), (quote, [pair.tick, pair.lot])):
        digits, needed = _multiply(factors)
        decimals = int(assets[name].decimals) if name in assets else c.DEFAULT_DECIMALS
        if decimals < needed:
            return book.explain(c.TOO_FEW_DECIMALS, f"{name} has {decimals} decimals, but the pair needs {needed}")
        units.append(digits * 10 ** (decimals - needed))
    if max(units) > c.MAX_AMOUNT:
        return book.explain(c.INVALID_INCREMENT, f"a lot, and a tick times a lot, can be at most {c.MAX_AMOUNT} units")
    pair.base_units, pair.quote_units = units
    pair.asks.gives = book.ledger.define(base, c.DEFAULT_DECIMALS).index
    pair.bids.gives = book.ledger.define(quote, c.DEFAULT_DECIMALS).index
    return c.OK


def _multiply(decimals: list[str]) -> tuple[int, int]:
    """Return the exact product as its digits and its number of decimal places, for example (25, 3) for 0.025."""
    digits, places = 1, 0
    for text in decimals:
        whole, _, fraction = text.partition(".")
        digits *= int(whole + fraction)
        places += len(fraction)
    while places > 0 and digits % 10 == 0:
        digits, places = digits // 10, places - 1
    return digits, places
