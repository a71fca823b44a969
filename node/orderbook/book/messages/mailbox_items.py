"""The queries of mailboxes, their results, and the bytes of an item. docs/reference/mailboxes.md has the rules.

An item is stored and sent as bytes: ``ITEM_HEAD``, its text, and its raw event if it has one. It has no number.
"""

from __future__ import annotations

from struct import Struct
from typing import Any, NamedTuple

import msgpack

from orderbook.book.messages.enums import OrderStatus, by_code
from orderbook.book.messages.events import Event
from orderbook.book.messages.raw_events import KIND, LAYOUTS, typed
from raftgroup.state_machine import RawEvent

PAGE_ITEMS = 1000
ITEM_HEAD = Struct(">q?IqIqBqH")  # log time, is admin, the two triples of ``pack_event_item``, bytes of text
_IS_ADMIN_AT = 8

Triple = tuple[int, int, int]
NO_ORDER = (0, 0, 0)


class Mailboxes(NamedTuple):
    """Get the mailboxes of one or all traders as a list of MailboxView, oldest first."""

    trader: str = ""


class MailboxItems(NamedTuple):
    """Get a MailboxPage with the items from the number ``start`` on, or None if the mailbox does not exist."""

    trader: str
    name: str
    start: int


class PackedItems(MailboxItems):
    """Like ``MailboxItems``, but the items are bytes for ``unpack_item``."""


class MailboxView(NamedTuple):
    """``first`` is the number of the oldest kept item, and ``bytes`` is the memory of all of them."""

    trader: str
    name: str
    with_reports: bool
    is_attached: bool
    needs_reset: bool
    next_in: int
    next_out: int
    sent: int
    first: int
    bytes: int


class MailboxItem(NamedTuple):
    """A text, or an event. ``recovery`` and the event's sequence identify the event, also after a takeover.

    The text of an event is the ``request`` that it answers, or empty. If it rejects a cancel or an amend, the last
    three fields describe the named order, provided that the book has it.

    An admin item that was sent is no longer stored, and has neither its time nor its text.
    An event that only a later version knows keeps its number, and becomes an empty text with ``is_admin``.
    """

    number: int
    time_ms: int
    text: str = ""
    is_admin: bool = False
    event: Event[int] | None = None
    recovery: int = 0
    order_id: int = 0
    order_status: OrderStatus | None = None
    order_filled: int = 0


class MailboxPage(NamedTuple):
    """Up to 1,000 consecutive items. Those before ``first`` were dropped.

    ``attached_index`` is the log index of the owner's last ``Attach``, or 0 without an owner. After another one, the
    same numbers may belong to other items.
    """

    items: list[Any]
    first: int
    next_out: int
    attached_index: int


def pack_text_item(time_ms: int, text: bytes, is_admin: bool) -> bytes:
    return ITEM_HEAD.pack(time_ms, is_admin, 0, 0, 0, *NO_ORDER, len(text)) + text


def pack_event_item(
    time_ms: int, identity: Triple, event: bytes, request: bytes = b"", order: Triple = NO_ORDER
) -> bytes:
    """``identity`` is (recovery, log index, ordinal), and ``order`` is (id, status, filled)."""
    return ITEM_HEAD.pack(time_ms, False, *identity, *order, len(request)) + request + event


def is_admin_item(data: bytes) -> bool:
    return data[_IS_ADMIN_AT] != 0


def unpack_item(number: int, data: bytes) -> tuple[MailboxItem, RawEvent | None, tuple[int, int]]:
    """Return an item without its event, the raw event, and the sequence of that."""
    time_ms, is_admin, recovery, index, ordinal, order_id, status, filled, length = ITEM_HEAD.unpack_from(data)
    end = ITEM_HEAD.size + length
    text, order_status = data[ITEM_HEAD.size : end].decode(), by_code(OrderStatus)[status]
    item = MailboxItem(number, time_ms, text, is_admin, None, recovery, order_id, order_status, filled)
    return item, msgpack.unpackb(data[end:], use_list=False) if len(data) > end else None, (index, ordinal)


def typed_item(number: int, data: bytes) -> MailboxItem:
    item, event, sequence = unpack_item(number, data)
    if event is not None and event[KIND] not in LAYOUTS:
        return MailboxItem(number, item.time_ms, is_admin=True)
    return item if event is None else item._replace(event=typed(event, sequence))
