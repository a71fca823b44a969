"""Commands of admins that transfer money: deposits, withdrawals in two steps, and moves between accounts.

No transfer is executed twice. Its reference is either known, or its time is not later than the horizon, and then it is
rejected. docs/reference/transfers.md has the rules and the order of the checks.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple, final

from mypy_extensions import i64

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.rules.accounts import change_balance, shrink_if_empty
from orderbook.book.rules.assets import lack_of_funds, supply_limit
from orderbook.book.state.amounts import exceeds_share
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import ABSENT, CommandReader
from orderbook.book.state.ledger import Asset, Withdrawal
from orderbook.book.state.references import is_same_transfer, make_record, status_of, time_of, type_of, with_status

_REFERENCE: Final = re.compile(f"[ -~]{{1,{c.MAX_REFERENCE}}}")
_FORGOTTEN: Final = 2  # for each new transfer; more than one, so that a lowered limit is reached


class _Posting(NamedTuple):
    """What a transfer gives to one account, or takes from it."""

    trader: str
    asset: Asset
    amount: int
    is_credit: bool


@final
class _Transfer:
    """The fields of a command. ``record`` is set when they are valid."""

    __slots__ = ("postings", "reason", "record", "reference")

    def __init__(self, command: CommandReader) -> None:
        self.reference: Final = command.text(at.TRANSFER_REFERENCE) or ""
        self.reason: Final = command.text(at.TRANSFER_REASON) or ""
        self.postings: Final[list[_Posting]] = []
        self.record = b""


def is_reference(text: str) -> bool:
    return _REFERENCE.fullmatch(text) is not None


def reference_limit(book: Book) -> i64:
    return book.capacity // c.CAPACITY_PER_REFERENCE


def start_transfer(book: Book, command: CommandReader, type: i64) -> i64:
    """Execute a deposit, a request for a withdrawal or a move, or answer its repeat."""
    transfer = _Transfer(command)
    reason = _read(book, transfer, command, type)
    if reason != c.OK:
        return reason
    known = book.ledger.find(transfer.reference)
    if known is not None:
        return _repeat(book, transfer, known) if is_same_transfer(known, transfer.record) else c.REFERENCE_CONFLICT
    reason = _check_time(book, time_of(transfer.record)) or _check_freeze(book, transfer)
    reason = reason or _check_funds(book, transfer) or _check_capacity(book, transfer)
    if reason != c.OK:
        return reason
    _forget_old_references(book)
    if type == c.TYPE_WITHDRAWAL:
        _hold(book, transfer)
    else:
        _post(book, transfer)
    return c.OK


def decide_withdrawal(book: Book, command: CommandReader, status: i64) -> i64:
    """Settle or void a request, or answer the repeat of this decision."""
    if not command.ends_between(at.TRANSFER_REFERENCE, at.TRANSFER_REASON):
        return c.MALFORMED
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    transfer = _Transfer(command)
    if not is_reference(transfer.reference):
        return c.INVALID_REFERENCE
    if not _has_valid_reason(command):
        return c.INVALID_REASON
    known = book.ledger.find(transfer.reference)
    if known is None:
        return c.UNKNOWN_REFERENCE
    if type_of(known) != c.TYPE_WITHDRAWAL:
        return c.REFERENCE_CONFLICT
    if status_of(known) == status:
        return _repeat(book, transfer, known)
    if status_of(known) != c.HELD:
        return book.explain(c.DECISION_CONFLICT, f"the withdrawal was {'settled' if status == c.VOIDED else 'voided'}")
    transfer.record = with_status(known, status)
    _release(book, transfer)
    return c.OK


# Reading


def _read(book: Book, transfer: _Transfer, command: CommandReader, type: i64) -> i64:
    movements = _count_movements(command, type)
    if not 1 <= movements <= c.MAX_MOVEMENTS:
        return c.MALFORMED
    if not book.has_accounts:
        return c.NO_ACCOUNTS
    is_reserved = type != c.TYPE_DEPOSIT and transfer.reference.startswith(c.DEPOSIT_PREFIX)
    if is_reserved or not is_reference(transfer.reference):
        return c.INVALID_REFERENCE
    time_ms = command.field(at.TRANSFER_TIME)
    if not 1 <= time_ms <= c.MAX_EXPIRY:
        return c.INVALID_TIME
    if not _has_valid_reason(command) or (type == c.TYPE_MOVE and not transfer.reason):
        return c.INVALID_REASON
    for number in range(movements):
        reason = _read_movement(book, transfer, command, at.TRANSFER_MOVEMENTS + number * at.MOVEMENT_FIELDS, type)
        if reason != c.OK:
            return reason
    parts = [f"{each.asset.name} {each.amount} {len(each.trader)} {each.trader}" for each in transfer.postings]
    status = c.HELD if type == c.TYPE_WITHDRAWAL else c.SETTLED
    transfer.record = make_record(transfer.reference, time_ms, " ".join(parts), type, status)
    return c.OK


def _count_movements(command: CommandReader, type: i64) -> i64:
    """Return 0 if the command has a wrong length."""
    if type != c.TYPE_MOVE:
        return 1 if command.ends_at(at.TRANSFER_MOVEMENTS + at.MOVEMENT_AMOUNT) else 0
    fields = command.length - at.TRANSFER_MOVEMENTS
    return 0 if fields % at.MOVEMENT_FIELDS else fields // at.MOVEMENT_FIELDS


def _has_valid_reason(command: CommandReader) -> bool:
    reason = command.text(at.TRANSFER_REASON)
    return command.field(at.TRANSFER_REASON) == ABSENT if reason is None else len(reason) <= c.MAX_TRANSFER_REASON


def _read_movement(book: Book, transfer: _Transfer, command: CommandReader, first: i64, type: i64) -> i64:
    trader, receiver = command.name(first + at.MOVEMENT_TRADER), command.name(first + at.MOVEMENT_RECEIVER)
    if trader is None or not trader.is_valid_trader:
        return c.INVALID_TRADER
    if type == c.TYPE_MOVE and (receiver is None or not receiver.is_valid_trader or receiver.text == trader.text):
        return book.explain(c.INVALID_TRADER, "a movement needs two different traders")
    asset = book.ledger.assets.get(command.text(first + at.MOVEMENT_ASSET) or "")
    if asset is None:
        return c.UNKNOWN_ASSET
    amount = command.amount_or(first + at.MOVEMENT_AMOUNT, 0)
    if amount < 1:
        return book.explain(c.INVALID_AMOUNT, f"an amount is 1 to {c.MAX_AMOUNT} units")
    transfer.postings.append(_Posting(trader.text, asset, amount, type == c.TYPE_DEPOSIT))
    if receiver is not None:
        transfer.postings.append(_Posting(receiver.text, asset, amount, True))
    return c.OK


# Checks against the state


def _check_time(book: Book, time_ms: i64) -> i64:
    # The bound is the longest retention. A tighter one could reject a wallet's repeat after a restore to an old state.
    if not book.now - c.MAX_REFERENCE_DAYS * c.DAY_MS <= time_ms <= book.now + c.DAY_MS:
        return c.INVALID_TIME
    horizon = book.ledger.references.horizon
    if time_ms <= horizon:
        advice = "it may have been executed, so look it up in the history"
        return book.explain(c.TRANSFER_TOO_OLD, f"references up to time_ms {horizon} are forgotten; {advice}")
    return c.OK


def _check_freeze(book: Book, transfer: _Transfer) -> i64:
    """Reject what takes from a frozen account. An admin can still move its funds, without ending the freeze."""
    if type_of(transfer.record) == c.TYPE_MOVE and book.batch.role == c.ADMIN:
        return c.OK
    for posting in transfer.postings:
        if not posting.is_credit and book.suspensions.is_frozen(posting.trader):
            return c.WITHDRAWALS_FROZEN
    return c.OK


def _check_funds(book: Book, transfer: _Transfer) -> i64:
    if type_of(transfer.record) == c.TYPE_DEPOSIT:
        _, asset, amount, _ = transfer.postings[0]
        if asset.supply > c.MAX_AMOUNT - amount:
            return book.explain(c.SUPPLY_ABOVE_LIMIT, supply_limit(asset.name, asset.decimals))
        return c.OK
    free: dict[tuple[str, str], int] = {}  # after the postings so far
    for trader, asset, amount, is_credit in transfer.postings:
        before = free.get((trader, asset.name), int(book.trader_named(trader).balance(asset.index)[0]))
        if not is_credit and before < amount:
            return lack_of_funds(book, trader, asset, "needs", amount, before)
        free[trader, asset.name] = before + amount if is_credit else before - amount
    return c.OK


def _check_capacity(book: Book, transfer: _Transfer) -> i64:
    ledger = book.ledger
    if type_of(transfer.record) == c.TYPE_WITHDRAWAL:
        of_one, of_all = c.MAX_WITHDRAWALS_OF_ONE, book.capacity // c.CAPACITY_PER_WITHDRAWAL
        own, used = len(ledger.withdrawals_of.get(transfer.postings[0].trader, [])), len(ledger.withdrawals)
        if own >= of_one or used >= of_all or exceeds_share(own, used, of_all):
            limits = f"a trader can have at most {of_one} open requests, and its share of the {of_all} of all"
            return book.explain(c.TOO_MANY_WITHDRAWALS, limits)
    if book.size >= book.capacity:
        for posting in transfer.postings:
            if posting.is_credit and book.trader_named(posting.trader).count_assets() <= posting.asset.index:
                return c.BOOK_FULL
    if ledger.count_references() >= reference_limit(book) and ledger.references.oldest_time() >= book.now:
        return c.REFERENCES_FULL
    return c.OK


# Effects


def _forget_old_references(book: Book) -> None:
    ledger = book.ledger
    for _reference in range(_FORGOTTEN):
        is_full = ledger.count_references() >= reference_limit(book)
        if ledger.references.oldest_time() < (book.now if is_full else book.now - ledger.reference_days * c.DAY_MS):
            ledger.references.forget_oldest()


def _post(book: Book, transfer: _Transfer) -> None:
    """Execute a deposit or a move."""
    book.ledger.references.add(transfer.record)
    for posting in transfer.postings:
        change: i64 = posting.amount if posting.is_credit else -posting.amount
        _change(book, transfer, posting, change, 0)
    for posting in transfer.postings:
        shrink_if_empty(book, book.trader_named(posting.trader))


def _hold(book: Book, transfer: _Transfer) -> None:
    [posting] = transfer.postings
    trader, asset, amount, _ = posting
    batch = book.batch
    sequence = (batch.log_index, batch.first_ordinal + book.events.count)
    book.ledger.open(Withdrawal(transfer.reference, trader, asset.name, amount, *sequence, book.now, transfer.record))
    _change(book, transfer, posting, -amount, amount)


def _release(book: Book, transfer: _Transfer) -> None:
    """End an open request with the status of ``transfer``."""
    withdrawal = book.ledger.withdrawals[transfer.reference]
    book.ledger.close(withdrawal)
    book.ledger.references.add(transfer.record)
    posting = _Posting(withdrawal.trader, book.ledger.assets[withdrawal.asset], withdrawal.amount, False)
    freed = withdrawal.amount if status_of(transfer.record) == c.VOIDED else 0
    _change(book, transfer, posting, freed, -withdrawal.amount)
    shrink_if_empty(book, book.trader_named(withdrawal.trader))


def _change(book: Book, transfer: _Transfer, posting: _Posting, free: i64, held: i64) -> None:
    """Add to both parts of a balance and to the supply, and write the event."""
    name, asset, amount, is_credit = posting
    trader, record = book.trader_named(name), transfer.record
    change_balance(book, trader, asset.index, free, held)
    asset.supply += free + held
    free, held = trader.balance(asset.index)
    book.events.write(
        c.TRANSFERRED, name, transfer.reference, type_of(record), status_of(record), asset.name, amount, is_credit,
        free, held, time_of(record), book.now, book.batch.principal.text, transfer.reason,
    )  # fmt: skip


def _repeat(book: Book, transfer: _Transfer, known: bytes) -> i64:
    state = (type_of(known), status_of(known), time_of(known))
    book.events.write(c.TRANSFER_REPEATED, book.batch.principal.text, transfer.reference, *state)
    return c.OK
