"""Commands of admins about accounts: assets, deposits and withdrawals.

Repeating any of them changes nothing.
"""

from __future__ import annotations

import re
from typing import Final

from mypy_extensions import i64

from orderbook.book import command_fields as at
from orderbook.book import constants as c
from orderbook.book.accounts import change_balance
from orderbook.book.command_reader import CommandReader
from orderbook.book.ledger import Asset, Transfer
from orderbook.book.orders import Trader
from orderbook.book.pairs import Pair
from orderbook.book.state import Book

_ASSET_NAME: Final = re.compile(r"[A-Za-z0-9._-]{1,32}")


def is_asset_name(text: str) -> bool:
    return _ASSET_NAME.fullmatch(text) is not None


def enable_accounts(book: Book, command: CommandReader) -> i64:
    if not command.ends_at(at.OPERATION):
        return c.MALFORMED
    if book.pairs and not book.has_accounts:
        return c.ACCOUNTS_FIXED
    book.events.write(c.ACCOUNTS_ENABLED, not book.has_accounts)
    book.has_accounts = True
    return c.OK


def define_asset(book: Book, command: CommandReader) -> i64:
    if not command.ends_between(at.ASSET_NAME, at.ASSET_DECIMALS):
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
    if known is None and len(book.ledger.assets) >= c.MAX_ASSETS:
        return c.TOO_MANY_ASSETS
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
    pair.asks.gives = book.ledger.define(base, c.DEFAULT_DECIMALS).place
    pair.bids.gives = book.ledger.define(quote, c.DEFAULT_DECIMALS).place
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


def transfer(book: Book, command: CommandReader, is_deposit: bool) -> i64:
    """Execute a deposit or a withdrawal, or repeat its answer."""
    if not command.ends_at(at.TRANSFER_NUMBER):
        return c.MALFORMED
    name = command.name(at.TRANSFER_TRADER)
    if name is None or not name.is_valid_trader:
        return c.INVALID_TRADER
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    asset = book.ledger.assets.get(command.text(at.TRANSFER_ASSET) or "")
    if asset is None:
        return c.UNKNOWN_ASSET
    amount = command.amount_or(at.TRANSFER_AMOUNT, 0)
    if amount < 1:
        return book.explain(c.INVALID_AMOUNT, f"an amount is 1 to {c.MAX_AMOUNT} units")
    next_number = book.ledger.next_number(name.text)
    age = next_number - int(command.field(at.TRANSFER_NUMBER))
    if age == 0:
        return _move(book, book.trader_of(name), asset, amount, is_deposit)
    kept = book.ledger.transfers.get(name.text, [])
    advice = f"the next transfer number is {next_number}"
    if not 0 < age <= len(kept):
        return book.explain(c.INVALID_TRANSFER_NUMBER, advice)
    first = kept[-age]
    if first.asset != asset.name or first.amount != amount or first.is_deposit != is_deposit:
        return book.explain(c.TRANSFER_NUMBER_USED, advice)
    book.events.write(c.TRANSFERRED, name.text, *first, False)
    return c.OK


def _move(book: Book, trader: Trader, asset: Asset, amount: i64, is_deposit: bool) -> i64:
    free, held = trader.balance(asset.place)
    if not is_deposit and free < amount:
        return c.INSUFFICIENT_FUNDS
    if is_deposit and asset.supply + amount > c.MAX_AMOUNT:
        return book.explain(c.SUPPLY_ABOVE_LIMIT, f"all accounts together can have at most {c.MAX_AMOUNT} units")
    if is_deposit and book.size >= book.room:
        return c.BOOK_FULL
    change = amount if is_deposit else -amount
    change_balance(book, trader, asset.place, change, 0)
    asset.supply += change
    number = book.ledger.next_number(trader.name)
    done = Transfer(number, asset.name, amount, is_deposit, free + change, held, book.now)
    book.size += book.ledger.keep(trader.name, done)
    book.events.write(c.TRANSFERRED, trader.name, *done, True)
    return c.OK
