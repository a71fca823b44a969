"""Mailboxes, written from docs/reference/mailboxes.md. The model keeps all items: it omits their bound on memory."""

from __future__ import annotations

from typing import Any

from support.book.model.state import Item, Mailbox, State, require, within
from support.book.model.trading import CLIENT_ORDER_ID, owner_of

ANSWERS = {  # the commands that can be delivered, and the reports or the event that answer them
    "PlaceOrder": ("report new",),
    "CancelOrder": ("report ended", "report amended"),
    "AmendOrder": ("report amended",),
    "ReportOrder": ("report status",),
    "CancelAll": ("cancelled_all",),
}
_TRADER, _EXECUTION = 8, 12  # in a report


def _find(state: State, name: str, trader: str) -> tuple[tuple[str, str], Mailbox | None]:
    key = owner_of(state, trader), name
    require(CLIENT_ORDER_ID.fullmatch(name), "invalid_mailbox")
    return key, state.mailboxes.get(key)


def _owned(state: State, name: str, trader: str, sent: int) -> Mailbox:
    _, mailbox = _find(state, name, trader)
    require(mailbox and state.session and mailbox.owner == state.session, "not_attached")
    require(within(sent, 0), "malformed")
    assert mailbox
    return mailbox


def _record(mailbox: Mailbox, sent: int) -> None:
    mailbox.sent = max(mailbox.sent, min(sent, mailbox.next_out - 1))
    for number, item in mailbox.items.items():
        if item.is_admin and number <= mailbox.sent:
            mailbox.items[number] = Item(0, is_admin=True)


def _changed(state: State, mailbox: Mailbox, number: int) -> None:
    numbers = (number, mailbox.next_in, mailbox.next_out, mailbox.sent, mailbox.renumbered_end)
    state.emit("mailbox_changed", mailbox.trader, mailbox.name, *numbers)


def attach(state: State, name: str, with_reports: bool, number: int, reset: bool, trader: str, day: int) -> None:
    key, known = _find(state, name, trader)
    require(within(number) and within(day, 0), "malformed")
    require(state.session and (state.is_gateway or state.role == "admin"), "not_permitted")
    require(key[0] not in state.closed, "account_closed")
    own = sum(each.trader == key[0] for each in state.mailboxes.values())
    require(known or (own < 8 and len(state.mailboxes) < 1024), "too_many_mailboxes")
    mailbox = known or Mailbox(*key, with_reports, day=day)
    require(mailbox.with_reports == with_reports, "mailbox_differs")
    require(mailbox.owner in (0, state.session), "mailbox_in_use")
    require(not reset or number == 1, "wrong_number")
    require(reset or not mailbox.needs_reset, "reset_required")
    reset = reset or (day > mailbox.day and number < max(mailbox.next_in, 2))
    require(reset or number >= mailbox.next_in, "number_too_low")
    state.mailboxes[key] = mailbox
    mailbox.owner, mailbox.attached_index, mailbox.was_taken_over = state.session, state.index, False
    unsent = [item for each, item in mailbox.items.items() if each > mailbox.sent] if reset else []
    if reset:
        mailbox.items, mailbox.next_in, mailbox.next_out, mailbox.sent = {}, 1, 1, 0
        mailbox.day, mailbox.renumbered_end = max(day, mailbox.day), len(unsent) + 2
    first = mailbox.next_out
    for item in (Item(state.now, is_admin=True), *unsent):
        mailbox.add(item)
    mailbox.next_in += number == mailbox.next_in
    _changed(state, mailbox, first)


def deliver(
    state: State, name: str, sent: int, number: int, next: int, request: str, command: Any, trader: str, label: str
) -> Mailbox:
    """Use the numbers. The caller runs the command."""
    mailbox = _owned(state, name, trader, sent)
    require(within(number) and within(next, number) and len(request.encode()) <= 256, "malformed")
    require(len(label.encode()) <= 32, "malformed")
    require(command is None or mailbox.with_reports, "malformed")
    require(number == mailbox.next_in, "wrong_number")
    _record(mailbox, sent)
    mailbox.next_in = next
    _changed(state, mailbox, 0)
    return mailbox


def append(state: State, name: str, sent: int, text: str | None, is_admin: bool, skip: int, trader: str) -> None:
    mailbox = _owned(state, name, trader, sent)
    require(text is None or (isinstance(text, str) and len(text.encode()) <= 1024), "malformed")
    require(within(skip, 0, 0 if mailbox.with_reports else 10_000), "malformed")
    _record(mailbox, sent)
    number = 0 if text is None else mailbox.add(Item(state.now, text, is_admin))
    if text is not None and not is_admin and mailbox.with_reports:
        state.count_without_debt(mailbox.trader)
    mailbox.next_out += skip
    _changed(state, mailbox, number)


def drop_mailbox(state: State, name: str, trader: str) -> None:
    key, mailbox = _find(state, name, trader)
    require(state.role == "admin", "not_permitted")
    require(mailbox, "unknown_mailbox")
    require(mailbox and not mailbox.owner, "mailbox_in_use")
    del state.mailboxes[key]
    state.emit("mailbox_dropped", *key)


def detach(state: State) -> None:
    for mailbox in state.mailboxes.values():
        if mailbox.owner == state.session:
            mailbox.owner = mailbox.attached_index = 0


def cause_of(event: list[Any]) -> str:
    return f"report {event[_EXECUTION]}" if event[0] == "report" else event[0]


def post(state: State, asker: Mailbox | None = None, answer: list[Any] | None = None, **fields: Any) -> None:
    """Turn the new events into items. ``fields`` are those of the item with the ``answer``."""
    for place, event in enumerate(state.events[state.posted :], state.posted):
        is_change = event[0] == "report" and event[_EXECUTION] not in ("duplicate", "status")
        item = Item(state.now, event=(state.index, state.earlier_events + place, event), recovery=state.recovery)
        for mailbox in state.mailboxes.values():
            if mailbox is asker and event is answer:
                mailbox.add(item._replace(**fields))
            elif is_change and mailbox.with_reports and mailbox.trader == event[_TRADER]:
                mailbox.add(item)
    state.posted = len(state.events)


COMMANDS: dict[str, Any] = {"Attach": attach, "Deliver": deliver, "Append": append, "DropMailbox": drop_mailbox}
