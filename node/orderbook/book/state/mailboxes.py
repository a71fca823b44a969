"""Mailboxes: the numbers and the newest outbound messages of sessions that must outlive a gateway.

This module has their state. ``messages.mailbox_items`` has the bytes of an item, and docs/reference/mailboxes.md has
the rules. An item does not contain its number. The last item has the number before ``next_out``, so a reset renumbers
all items by changing ``next_out``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any
from zlib import crc32

import msgpack

from orderbook.book.messages import constants as c
from orderbook.book.messages.mailbox_items import ITEM_HEAD
from orderbook.book.state.state_hash import HASH_MASK

_CHUNK_BYTES = 56 << 10
_SPARE_SLOTS = 100
_WEIGHT_IF_SENT = 16  # of a mailbox for ``trim``, if its oldest item was sent

Key = tuple[str, str]  # trader, name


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
        del self.by_key[mailbox.trader, mailbox.name]
        if mailbox.owner:
            self._by_owner[mailbox.owner].remove(mailbox)
            self.changed.add((mailbox.trader, mailbox.name))  # its owner may be waiting for an item
        else:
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
            if not mailbox.dropped:  # slots for many resets, because this moves all items
                mailbox.items[:0], mailbox.dropped = [b""] * _SPARE_SLOTS, _SPARE_SLOTS
            mailbox.dropped -= 1
            mailbox.items[mailbox.dropped] = item
            self._count(mailbox, [item])

    def trim(self, capacity: int) -> None:
        """While all items take more than a quarter of ``capacity``, drop the oldest ones of the largest mailbox.

        Sent items go first, so that a burst of reports reaches its owner. They don't go entirely, because a resend may
        need them, and a mailbox that is never read could displace all of them.
        """
        left = c.MAILBOX_TRIMS_PER_BATCH
        while self.size > capacity >> 2 and left:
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

    def state_hash(self) -> int:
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
        if mailbox is None or not all(type(item) is bytes and len(item) >= ITEM_HEAD.size for item in rows):
            raise ValueError("the snapshot of the book has an invalid item of a mailbox")
        size = sum(map(len, rows)) + len(rows) * c.ITEM_BYTES
        mailbox.items += rows
        mailbox.size += size
        self.size += size
        return mailbox.trader


def _weighted_size(mailbox: Mailbox) -> int:
    return mailbox.size * _WEIGHT_IF_SENT if mailbox.first <= mailbox.sent else mailbox.size
