"""Execute the commands for mailboxes, and append events to them. docs/reference/mailboxes.md has the rules.

``event_writer`` copies the events that concern mailboxes. They become items before the next command for a mailbox, and
at the end of the batch. So all items are in the order of the events.
"""

from __future__ import annotations

from typing import Final

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.mailbox_items import NO_ORDER, Triple, pack_event_item, pack_text_item
from orderbook.book.rules.order_reader import is_client_order_id
from orderbook.book.rules.rates import count_without_debt
from orderbook.book.state.book import Book
from orderbook.book.state.command_reader import ABSENT, NO, YES, CommandReader
from orderbook.book.state.mailboxes import Mailbox
from orderbook.book.state.orders import LiveOrder

_NO_REPORT: Final = 0  # the cause in the copy of a rejection or of ``cancelled_all``
_ONLY_AS_ANSWER: Final = (_NO_REPORT, c.EXECUTION_DUPLICATE, c.EXECUTION_STATUS)
_FLAGS: Final = (NO, YES)


def run_mailbox_command(book: Book, operation: int, command: CommandReader, trader: str) -> int:
    """Execute a command for a mailbox of ``trader``, except for the command that it delivers."""
    name = command.text(at.MAILBOX_NAME) or ""
    mailbox = book.mailboxes.by_key.get((trader, name))
    if mailbox is None and not is_client_order_id(name):
        return c.INVALID_MAILBOX
    if book.events.copies:
        _post(book)
    if operation == c.ATTACH:
        return _attach(book, command, mailbox, trader, name)
    if operation == c.DROP_MAILBOX:
        return _drop(book, command, mailbox)
    session, sent = book.batch.session, command.field(at.MAILBOX_SENT)
    if mailbox is None or session is None or mailbox.owner != session.id:
        return c.NOT_ATTACHED
    if sent < 0:
        return c.MALFORMED
    return _deliver(book, command, mailbox) if operation == c.DELIVER else _append(book, command, mailbox)


def _record_sent(book: Book, command: CommandReader, mailbox: Mailbox) -> None:
    sent = min(command.field(at.MAILBOX_SENT), mailbox.next_out - 1)
    if sent > mailbox.sent:
        book.mailboxes.mark_sent(mailbox, sent, book.batch.log_index)


def _attach(book: Book, command: CommandReader, known: Mailbox | None, trader: str, name: str) -> int:
    with_reports, reset = command.field(at.ATTACH_WITH_REPORTS), command.field(at.ATTACH_RESET)
    number, session, table = command.field(at.ATTACH_NUMBER), book.batch.session, book.mailboxes
    day = command.field(at.ATTACH_DAY)
    if not command.ends_at(at.ATTACH_DAY) or with_reports not in _FLAGS or reset not in _FLAGS or number < 1 or day < 0:
        return c.MALFORMED
    if not book.batch.may_attach:
        return book.explain(c.NOT_PERMITTED, "only a gateway or an administrator can attach a mailbox")
    if session is None:
        return book.explain(c.NOT_PERMITTED, "only a session can own a mailbox")
    if book.trader_named(trader).is_closed:
        return c.ACCOUNT_IS_CLOSED
    if known is None and (len(table.by_key) >= c.MAX_MAILBOXES or len(table.of_trader(trader)) >= c.MAILBOXES_OF_ONE):
        return c.TOO_MANY_MAILBOXES
    mailbox = known or Mailbox(trader, name, with_reports == YES, book.recovery(), day=day)
    if mailbox.with_reports != (with_reports == YES):
        return c.MAILBOX_DIFFERS
    if mailbox.owner not in (0, session.id):
        table.contested.add((trader, name))
        return c.MAILBOX_IN_USE
    if reset == NO and mailbox.needs_reset(book.recovery()):
        return c.RESET_REQUIRED
    resets = reset == YES or (day > mailbox.day and (number == 1 or number < mailbox.next_in))
    if not resets and number < mailbox.next_in:
        return book.explain(c.NUMBER_TOO_LOW, f"the next number is {mailbox.next_in}")
    if reset == YES and number != 1:
        return book.explain(c.WRONG_NUMBER, "a reset has the number 1")
    if known is None:
        table.add(mailbox)
        book.note_mailboxes(trader)
    table.attach(mailbox, session.id, book.batch.log_index)
    mailbox.recovery = book.recovery()
    item = pack_text_item(book.now, b"", is_admin=True)
    if resets:
        table.reset(mailbox, item)
        mailbox.day = max(mailbox.day, day)
    else:
        table.extend(mailbox, [item])
    if number == mailbox.next_in:
        mailbox.next_in = number + 1
    return _changed(book, mailbox, 1 if resets else mailbox.next_out - 1)


def _deliver(book: Book, command: CommandReader, mailbox: Mailbox) -> int:
    number, following = command.field(at.DELIVER_NUMBER), command.field(at.DELIVER_NEXT)
    request = command.text(at.DELIVER_REQUEST)
    if not 1 <= number <= following or request is None or len(request.encode()) > c.MAX_REQUEST:
        return c.MALFORMED
    label = command.text(at.DELIVER_LABEL)
    if label is None or len(label.encode()) > c.MAX_LABEL:
        return c.MALFORMED
    if command.length > at.DELIVERED and not mailbox.with_reports:
        return book.explain(c.MALFORMED, "a mailbox without reports cannot deliver commands")
    if number != mailbox.next_in:
        return book.explain(c.WRONG_NUMBER, f"the next number is {mailbox.next_in}")
    _record_sent(book, command, mailbox)
    mailbox.next_in = following
    return _changed(book, mailbox, 0)


def _append(book: Book, command: CommandReader, mailbox: Mailbox) -> int:
    text, is_admin, skip = command.text(at.APPEND_TEXT), command.field(at.APPEND_ADMIN), command.field(at.APPEND_SKIP)
    is_valid = command.field(at.APPEND_TEXT) == ABSENT if text is None else len(text.encode()) <= c.MAX_ITEM_TEXT
    most = 0 if mailbox.with_reports else c.MAX_SKIP
    if not command.ends_at(at.APPEND_SKIP) or not is_valid or is_admin not in _FLAGS or not 0 <= skip <= most:
        return c.MALFORMED
    _record_sent(book, command, mailbox)
    number = 0
    if text is not None:
        number = mailbox.next_out
        book.mailboxes.extend(mailbox, [pack_text_item(book.now, text.encode(), is_admin == YES)])
        if is_admin == NO and mailbox.with_reports:
            count_without_debt(book, book.trader_named(mailbox.trader))
    mailbox.next_out += skip
    return _changed(book, mailbox, number)


def _changed(book: Book, mailbox: Mailbox, number: int) -> int:
    numbers = (number, mailbox.next_in, mailbox.next_out, mailbox.sent, mailbox.renumbered_end)
    book.events.write(c.MAILBOX_CHANGED, mailbox.trader, mailbox.name, *numbers)
    return c.OK


def _drop(book: Book, command: CommandReader, mailbox: Mailbox | None) -> int:
    if book.batch.role != c.ADMIN:
        return c.NOT_PERMITTED
    if not command.ends_at(at.MAILBOX_TRADER):
        return c.MALFORMED
    if mailbox is None:
        return c.UNKNOWN_MAILBOX
    if mailbox.owner:
        return c.MAILBOX_IN_USE
    _remove(book, mailbox)
    return c.OK


def drop_mailboxes(book: Book, trader: str) -> None:
    """Remove all mailboxes of a trader, including those that have an owner."""
    if book.events.copies:
        _post(book)
    for mailbox in list(book.mailboxes.of_trader(trader)):
        _remove(book, mailbox)


def _remove(book: Book, mailbox: Mailbox) -> None:
    book.mailboxes.remove(mailbox)
    book.note_mailboxes(mailbox.trader)
    book.events.write(c.MAILBOX_DROPPED, mailbox.trader, mailbox.name)


def post_rest(book: Book) -> None:
    """Append the last reports of a batch or a tick, and keep the items within their memory."""
    if book.events.copies:
        _post(book)
    book.mailboxes.trim(book.capacity)


def post_delivery(book: Book, name: str, request: str, named: LiveOrder | None) -> None:
    """Append the events of a delivered command. ``named`` is the order that a rejected cancel or amend names.

    The answer is the rejection or ``cancelled_all``, or else the report of a new order, or else the first report.
    Earlier reports are those of orders that were due.
    """
    causes = [execution for _, execution, _, _ in book.events.copies]
    answer = causes.index(_NO_REPORT) if _NO_REPORT in causes else 0
    if c.EXECUTION_NEW in causes:  # then the command was not rejected
        answer = causes.index(c.EXECUTION_NEW)
    order = NO_ORDER if named is None else (named.number, named.status, named.filled())
    _post(book, answer, book.mailboxes.by_key[book.batch.principal.text, name], request.encode(), order)


def _post(
    book: Book, answer: int = -1, asker: Mailbox | None = None, request: bytes = b"", order: Triple = NO_ORDER
) -> None:
    """Append the copied reports to the mailboxes of their traders, and the copy at ``answer`` to ``asker``."""
    table, copies = book.mailboxes, book.events.copies
    now, recovery, log_index, first_ordinal = book.now, book.recovery(), book.batch.log_index, book.batch.first_ordinal
    by_trader: dict[str, list[bytes]] = {}
    answered: list[bytes] = []  # the items of ``asker``
    for index, (trader, execution, ordinal, event) in enumerate(copies):
        identity = (recovery, log_index, first_ordinal + ordinal)
        if execution not in _ONLY_AS_ANSWER:
            item = pack_event_item(now, identity, event)
            by_trader.setdefault(trader, []).append(item)
            if asker is not None and trader == asker.trader and index != answer:
                answered.append(item)
        if index == answer:
            answered.append(pack_event_item(now, identity, event, request, order))
    copies.clear()
    if asker is not None:
        table.extend(asker, answered)
    for trader, items in by_trader.items():
        for mailbox in table.of_trader(trader):
            if mailbox.with_reports and mailbox is not asker:
                table.extend(mailbox, items)
