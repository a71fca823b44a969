"""Mailboxes: the numbers and the newest outbound messages of sessions that must outlive a gateway.

This module has their state and their queries. docs/reference/mailboxes.md has the rules.

An item is stored as bytes: ``_HEAD``, its text, and its raw event if it has one. It does not contain its number. The
last item has the number before ``next_out``, so a reset renumbers all items by changing that.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from hashlib import blake2b
from struct import Struct
from typing import Any, NamedTuple
from zlib import crc32

import msgpack

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import OrderStatus, by_code
from orderbook.book.messages.events import Event
from orderbook.book.messages.raw_events import KIND, LAYOUTS, typed
from orderbook.book.state.state_hash import HASH_MASK
from raftgroup.state_machine import RawEvent

PAGE_ITEMS = 1000
_HEAD = Struct(">q?IqIqBqH")  # log time, is admin, the two triples of ``pack_event_item``, bytes of text
_CHUNK_BYTES = 56 << 10
_SPARE_PLACES = 100
_WEIGHT_IF_SENT = 16  # of a mailbox for ``trim``, if its oldest item was sent

Key = tuple[str, str]  # trader, name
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
    return _HEAD.pack(time_ms, is_admin, 0, 0, 0, *NO_ORDER, len(text)) + text


def pack_event_item(
    time_ms: int, identity: Triple, event: bytes, request: bytes = b"", order: Triple = NO_ORDER
) -> bytes:
    """``identity`` is (recovery, log index, ordinal), and ``order`` is (id, status, filled)."""
    return _HEAD.pack(time_ms, False, *identity, *order, len(request)) + request + event


def unpack_item(number: int, data: bytes) -> tuple[MailboxItem, RawEvent | None, tuple[int, int]]:
    """Return an item without its event, the raw event, and the sequence of that."""
    time_ms, is_admin, recovery, index, ordinal, order_id, status, filled, length = _HEAD.unpack_from(data)
    end = _HEAD.size + length
    text, order_status = data[_HEAD.size : end].decode(), by_code(OrderStatus)[status]
    item = MailboxItem(number, time_ms, text, is_admin, None, recovery, order_id, order_status, filled)
    return item, msgpack.unpackb(data[end:], use_list=False) if len(data) > end else None, (index, ordinal)


@dataclass(slots=True, eq=False)
class Mailbox:
    """The first ``dropped`` elements of ``items`` are empty. Removing them at once would move all the others."""

    trader: str
    name: str
    with_reports: bool
    recovery: int  # of its last Attach
    next_in: int = 1
    next_out: int = 1
    sent: int = 0
    owner: int = 0  # the id of a session
    attached_index: int = 0
    chain: int = 0  # a checksum of all items that were ever kept
    size: int = 0
    dropped: int = 0
    items: list[bytes] = field(default_factory=list)

    @property
    def first(self) -> int:
        return self.next_out - (len(self.items) - self.dropped)

    def needs_reset(self, recovery: int) -> bool:
        return recovery != self.recovery or max(self.next_in, self.next_out) > c.MAX_MAILBOX_NUMBER

    def row(self) -> tuple[Any, ...]:
        numbers = (self.recovery, self.next_in, self.next_out, self.sent, self.owner, self.attached_index, self.chain)
        return (self.trader, self.name, self.with_reports, *numbers)


class MailboxTable:
    """All mailboxes, oldest first. ``changed`` and ``unsent_dropped`` are not replicated."""

    def __init__(self) -> None:
        self.by_key: dict[Key, Mailbox] = {}
        self.size = 0
        self.changed: set[Key] = set()  # those with a new item or owner; a node that has waiting readers clears it
        self.unsent_dropped = 0
        self._by_trader: dict[str, list[Mailbox]] = {}
        self._by_owner: dict[int, list[Mailbox]] = {}

    def of_trader(self, trader: str) -> Sequence[Mailbox]:
        return self._by_trader.get(trader, ())

    def gets_reports(self, trader: str) -> bool:
        return any(mailbox.with_reports for mailbox in self.of_trader(trader))

    def add(self, mailbox: Mailbox) -> None:
        self.by_key[mailbox.trader, mailbox.name] = mailbox
        self._by_trader.setdefault(mailbox.trader, []).append(mailbox)
        if mailbox.owner:
            self._by_owner.setdefault(mailbox.owner, []).append(mailbox)

    def remove(self, mailbox: Mailbox) -> None:
        """Remove a mailbox that has no owner."""
        del self.by_key[mailbox.trader, mailbox.name]
        self.changed.discard((mailbox.trader, mailbox.name))
        self.size -= mailbox.size
        self._by_trader[mailbox.trader].remove(mailbox)
        if not self._by_trader[mailbox.trader]:
            del self._by_trader[mailbox.trader]

    def attach(self, mailbox: Mailbox, session: int, index: int) -> None:
        if not mailbox.owner:
            self._by_owner.setdefault(session, []).append(mailbox)
        mailbox.owner, mailbox.attached_index = session, index
        self.changed.add((mailbox.trader, mailbox.name))

    def detach(self, session: int) -> None:
        for mailbox in self._by_owner.pop(session, ()):
            mailbox.owner = mailbox.attached_index = 0
            self.changed.add((mailbox.trader, mailbox.name))

    def extend(self, mailbox: Mailbox, items: list[bytes]) -> None:
        mailbox.next_out += len(items)
        if mailbox.with_reports:
            mailbox.items += items
            self._count(mailbox, items)
            self.changed.add((mailbox.trader, mailbox.name))

    def reset(self, mailbox: Mailbox, item: bytes) -> None:
        """Give ``item`` the number 1, and the unsent items those from 2.

        Kept items must be consecutive. So if some of the unsent ones were dropped, ``item`` is dropped too.
        """
        unsent = mailbox.next_out - 1 - mailbox.sent if mailbox.with_reports else 0
        self._drop(mailbox, mailbox.sent + 1 - mailbox.first)
        mailbox.next_out, mailbox.sent = unsent + 2, 0
        if mailbox.with_reports and mailbox.first == 2:
            if not mailbox.dropped:  # room for many resets, because this moves all items
                mailbox.items[:0], mailbox.dropped = [b""] * _SPARE_PLACES, _SPARE_PLACES
            mailbox.dropped -= 1
            mailbox.items[mailbox.dropped] = item
            self._count(mailbox, [item])

    def trim(self, room: int) -> None:
        """While all items take more than a quarter of ``room``, drop the oldest ones of the largest mailbox.

        Sent items go first, so that a burst of reports reaches its owner. They don't go entirely, because a resend may
        need them, and a mailbox that is never read could displace all of them.
        """
        left = c.MAILBOX_TRIMS_PER_BATCH
        while self.size > room >> 2 and left:
            largest = max(self.by_key.values(), key=_weighted_size)
            first, sent_items = largest.first, largest.sent + 1 - largest.first
            if sent_items > 0:
                self._drop(largest, min(sent_items, c.ITEMS_PER_TRIM))
            else:
                self._drop(largest, c.ITEMS_PER_TRIM)
                self.unsent_dropped += largest.first - first
            left -= 1

    def _count(self, mailbox: Mailbox, items: list[bytes]) -> None:
        data = b"".join(items)
        size = len(data) + len(items) * c.ITEM_BYTES
        mailbox.chain = crc32(data, mailbox.chain)
        mailbox.size += size
        self.size += size

    def _drop(self, mailbox: Mailbox, count: int) -> None:
        items, start = mailbox.items, mailbox.dropped
        gone = items[start : start + max(count, 0)]
        size = sum(map(len, gone)) + len(gone) * c.ITEM_BYTES
        mailbox.size -= size
        self.size -= size
        mailbox.dropped += len(gone)
        items[start : mailbox.dropped] = [b""] * len(gone)
        if 2 * mailbox.dropped >= len(items):
            del items[: mailbox.dropped]
            mailbox.dropped = 0

    def answer(self, query: Mailboxes | MailboxItems, recovery: int) -> list[MailboxView] | MailboxPage | None:
        if isinstance(query, Mailboxes):
            chosen = self.of_trader(query.trader) if query.trader else self.by_key.values()
            return [_view(mailbox, recovery) for mailbox in chosen]
        mailbox = self.by_key.get((query.trader, query.name))
        if mailbox is None:
            return None
        start = max(query.start, mailbox.first)
        at = mailbox.dropped + start - mailbox.first
        packed = mailbox.items[at : at + PAGE_ITEMS]
        items = packed if isinstance(query, PackedItems) else [typed_item(*each) for each in enumerate(packed, start)]
        return MailboxPage(items, mailbox.first, mailbox.next_out, mailbox.attached_index)

    def mixed(self) -> int:
        """Return the part of the state hash."""
        rows = [(*mailbox.row(), mailbox.first, mailbox.size) for mailbox in self.by_key.values()]
        return int.from_bytes(blake2b(msgpack.packb(rows), digest_size=8).digest()) & HASH_MASK

    def chunks(self) -> Iterator[list[Any]]:
        """Yield the rows for a snapshot: a mailbox, and then runs of its items."""
        for mailbox in self.by_key.values():
            rows: list[Any] = [mailbox.row()]
            size = 0
            for item in mailbox.items[mailbox.dropped :]:
                if size > _CHUNK_BYTES:
                    yield rows
                    rows, size = [], 0
                rows.append(item)
                size += len(item) + 3
            yield rows

    def load(self, rows: list[Any]) -> str:
        """Add the next result of ``chunks``, and return the name of its trader. Raises ValueError."""
        first, *others = rows
        if type(first) is not bytes:
            self.add(Mailbox(*first))
            rows = others
        mailbox = next(reversed(self.by_key.values()), None)
        if mailbox is None or not all(type(item) is bytes and len(item) >= _HEAD.size for item in rows):
            raise ValueError("the snapshot of the book has an invalid item of a mailbox")
        size = sum(map(len, rows)) + len(rows) * c.ITEM_BYTES
        mailbox.items += rows
        mailbox.size += size
        self.size += size
        return mailbox.trader


def _weighted_size(mailbox: Mailbox) -> int:
    return mailbox.size * _WEIGHT_IF_SENT if mailbox.first <= mailbox.sent else mailbox.size


def _view(mailbox: Mailbox, recovery: int) -> MailboxView:
    state = (mailbox.with_reports, mailbox.owner != 0, mailbox.needs_reset(recovery))
    numbers = (mailbox.next_in, mailbox.next_out, mailbox.sent, mailbox.first)
    return MailboxView(mailbox.trader, mailbox.name, *state, *numbers, mailbox.size)


def typed_item(number: int, data: bytes) -> MailboxItem:
    item, event, sequence = unpack_item(number, data)
    if event is not None and event[KIND] not in LAYOUTS:
        return MailboxItem(number, item.time_ms, is_admin=True)
    return item if event is None else item._replace(event=typed(event, sequence))
