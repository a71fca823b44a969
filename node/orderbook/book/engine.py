"""Execute the commands of a batch in order. Each command produces at least one event."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from mypy_extensions import i64

from orderbook.book import constants as c
from orderbook.book.administration import administer, is_pair_name
from orderbook.book.command_reader import CommandReader
from orderbook.book.mass_cancel import continue_cancelling
from orderbook.book.matching import expire_due
from orderbook.book.state import Book
from orderbook.book.trading import amend, cancel, cancel_all, continue_matching, is_name, place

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


def continue_pending(book: Book) -> None:
    """Continue the mass cancels and then the unfinished orders of earlier entries."""
    book.pending.left = min(book.pending.left, c.ORDERS_PER_TICK)
    book.matches_left = min(book.matches_left, c.ORDERS_PER_TICK)
    continue_cancelling(book)
    continue_matching(book)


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
    trader = command.text(_TRADER_FIELDS[operation]) if operation in _TRADER_FIELDS else None
    if trader is None or book.role != c.ADMIN or not is_name(trader):
        trader = book.principal
    pair = command.text(_PAIR_FIELDS[operation]) if operation in _PAIR_FIELDS else None
    if pair is None or not is_pair_name(pair):
        pair = ""
    book.events.write(c.REJECTED, number, reason, trader, pair, book.now)
