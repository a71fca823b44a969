"""Mailboxes: the numbers and the newest outbound messages of sessions that must outlive a gateway.

This module has their state. ``messages.mailbox_items`` has the bytes of an item, and docs/reference/mailboxes.md has
the rules. A mailbox has two queues:

- The *unsent* items are consecutive and do not contain their numbers. The last one has the number before ``next_out``,
  so a reset renumbers them all by changing ``next_out``.
- The *sent* items are kept for resends. Admin items are left out, so each of the others begins with its number.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from hashlib import blake2b
from heapq import heapify, heappop, heapreplace
from itertools import islice
from struct import Struct
from typing import Any
from zlib import crc32

import msgpack

from orderbook.book.messages import constants as c
from orderbook.book.messages.mailbox_items import ITEM_HEAD, is_admin_item, pack_text_item
from orderbook.book.state.state_hash import HASH_MASK

_CHUNK_BYTES = 56 << 10
_SENT_HEAD = Struct(">QQ")  # the number, and the log index at which the item became sent; the bytes sort by the number
_LEFT_OUT = pack_text_item(0, b"", is_admin=True)  # a reader gets this for an admin item that was sent

Key = tuple[str, str]  # trader, name


@dataclass(slots=True, eq=False)
class Queue:
    """Items, oldest first. ``size`` is the memory that is counted for them."""

    items: deque[bytes] = field(default_factory=deque)
    size: int = 0


@dataclass(slots=True, eq=False)
class Mailbox:
    trader: str
    name: str
    with_reports: bool
    recovery: int  # of its last Attach
    next_in: int = 1
    next_out: int = 1
    sent: int = 0
    dropped: int = 0  # the number of the last item that was dropped for lack of memory
    day: int = 0  # of the Attach with which its numbers began
    renumbered_end: int = 0  # ``next_out`` after the last reset
    owner: int = 0  # the id of a session
    attached_index: int = 0
    chain: int = 0  # a checksum of all items that were ever kept
    sent_queue: Queue = field(default_factory=Queue)
    unsent_queue: Queue = field(default_factory=Queue)

    @property
    def first(self) -> int:
        return self.dropped + 1 if self.with_reports else self.next_out

    @property
    def first_unsent(self) -> int:
        return self.next_out - len(self.unsent_queue.items)

    @property
    def size(self) -> int:
        return self.sent_queue.size + self.unsent_queue.size

    def read(self, start: int, most: int) -> list[bytes]:
        """Return consecutive items from the number ``start`` on, which must not be below ``first``."""
        end, first_unsent = min(start + most, self.next_out), self.first_unsent
        items = [_LEFT_OUT] * (min(end, first_unsent) - start)
        if items:
            sent = self.sent_queue.items
            at = bisect_left(sent, _SENT_HEAD.pack(start, 0))
            for entry in islice(sent, at, bisect_left(sent, _SENT_HEAD.pack(end, 0))):
                items[_SENT_HEAD.unpack_from(entry)[0] - start] = entry[_SENT_HEAD.size :]
        unsent = self.unsent_queue.items
        return items + [unsent[number - first_unsent] for number in range(max(start, first_unsent), end)]

    def needs_reset(self, recovery: int) -> bool:
        return recovery != self.recovery or max(self.next_in, self.next_out) > c.MAX_MAILBOX_NUMBER

    def row(self) -> tuple[Any, ...]:
        numbers = (self.recovery, self.next_in, self.next_out, self.sent, self.dropped, self.day, self.renumbered_end)
        return (self.trader, self.name, self.with_reports, *numbers, self.owner, self.attached_index, self.chain)


class MailboxTable:
    """All mailboxes, oldest first. ``changed``, ``contested`` and ``unsent_dropped`` are not replicated."""

    def __init__(self) -> None:
        self.by_key: dict[Key, Mailbox] = {}
        self.size = 0
        self.changed: set[Key] = set()  # those with a new item or owner; a node that has waiting readers clears it
        self.contested: set[Key] = set()  # those that a second session has tried to attach; cleared like ``changed``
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
        self.contested.discard((mailbox.trader, mailbox.name))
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
            self._push(mailbox.unsent_queue, items)
            mailbox.chain = crc32(b"".join(items), mailbox.chain)
            self.changed.add((mailbox.trader, mailbox.name))

    def mark_sent(self, mailbox: Mailbox, sent: int, log_index: int) -> None:
        """Record that the items up to the number ``sent`` were sent, and free the admin items among them."""
        mailbox.sent = sent
        kept = []
        for number in range(mailbox.first_unsent, sent + 1):
            item = self._pop(mailbox.unsent_queue)
            if not is_admin_item(item):
                kept.append(_SENT_HEAD.pack(number, log_index) + item)
        self._push(mailbox.sent_queue, kept)

    def reset(self, mailbox: Mailbox, item: bytes) -> None:
        """Give ``item`` the number 1, and the unsent items those from 2.

        Kept items must be consecutive. So if some of the unsent ones were dropped, ``item`` is dropped too.
        """
        unsent = mailbox.next_out - 1 - mailbox.sent if mailbox.with_reports else 0
        missing = unsent - len(mailbox.unsent_queue.items)
        self._drop_all_sent(mailbox)
        mailbox.next_out, mailbox.sent, mailbox.dropped = unsent + 2, 0, missing + 1 if missing else 0
        mailbox.next_in, mailbox.renumbered_end = 1, mailbox.next_out
        if mailbox.with_reports and not missing:
            self._push(mailbox.unsent_queue, [item])
            mailbox.unsent_queue.items.rotate(1)

    def trim(self, capacity: int) -> None:
        """Drop items while all of them take more than a quarter of ``capacity``.

        Sent items go first, because most of them have arrived. They keep a quarter of the room, because a resend may
        need them, and a mailbox that is never read would otherwise displace all of them.
        """
        room = capacity >> 2
        for _ in range(c.MAILBOX_TRIMS_PER_BATCH):
            if self.size <= room:
                return
            if 4 * sum(mailbox.unsent_queue.size for mailbox in self.by_key.values()) > 3 * room:
                self._drop_unsent(max(self.by_key.values(), key=lambda mailbox: mailbox.unsent_queue.size))
            else:
                self._drop_oldest_sent(self._losers_of_sent_items())

    def _losers_of_sent_items(self) -> list[Mailbox]:
        """Return all mailboxes with sent items, or only those of a trader that has more than half of these items."""
        mailboxes = [mailbox for mailbox in self.by_key.values() if mailbox.sent_queue.items]
        sizes: Counter[str] = Counter()
        for mailbox in mailboxes:
            sizes[mailbox.trader] += mailbox.sent_queue.size
        [(trader, size)] = sizes.most_common(1)
        return [each for each in mailboxes if each.trader == trader] if 2 * size > sizes.total() else mailboxes

    def _drop_oldest_sent(self, mailboxes: list[Mailbox]) -> None:
        heap = [(_sent_at(mailbox), position) for position, mailbox in enumerate(mailboxes)]
        heapify(heap)
        for _ in range(c.ITEMS_PER_TRIM):
            if not heap:
                return
            _, position = heap[0]
            mailbox = mailboxes[position]
            mailbox.dropped, _ = _SENT_HEAD.unpack_from(self._pop(mailbox.sent_queue))
            if mailbox.sent_queue.items:
                heapreplace(heap, (_sent_at(mailbox), position))
            else:
                heappop(heap)

    def _drop_unsent(self, mailbox: Mailbox) -> None:
        """The sent items go too, because a mailbox has all of its messages from ``first`` on."""
        self._drop_all_sent(mailbox)
        for _ in range(min(c.ITEMS_PER_TRIM, len(mailbox.unsent_queue.items))):
            self._pop(mailbox.unsent_queue)
            self.unsent_dropped += 1
        mailbox.dropped = mailbox.first_unsent - 1

    def _drop_all_sent(self, mailbox: Mailbox) -> None:
        self.size -= mailbox.sent_queue.size
        mailbox.sent_queue = Queue()

    def _push(self, queue: Queue, items: list[bytes]) -> None:
        size = sum(map(len, items)) + len(items) * c.ITEM_BYTES
        queue.items += items
        queue.size += size
        self.size += size

    def _pop(self, queue: Queue) -> bytes:
        item = queue.items.popleft()
        queue.size -= len(item) + c.ITEM_BYTES
        self.size -= len(item) + c.ITEM_BYTES
        return item

    def state_hash(self) -> int:
        """Return the part of the state hash."""
        rows = [(*mailbox.row(), mailbox.first_unsent, mailbox.size) for mailbox in self.by_key.values()]
        return int.from_bytes(blake2b(msgpack.packb(rows), digest_size=8).digest()) & HASH_MASK

    def chunks(self) -> Iterator[list[Any]]:
        """Yield the rows for a snapshot: a mailbox, and then runs of its items. A run begins with "is sent"."""
        for mailbox in self.by_key.values():
            yield [mailbox.row()]
            for is_sent, queue in (True, mailbox.sent_queue), (False, mailbox.unsent_queue):
                run: list[bytes] = []
                size = 0
                for item in queue.items:
                    if size > _CHUNK_BYTES:
                        yield [is_sent, *run]
                        run, size = [], 0
                    run.append(item)
                    size += len(item) + 3
                if run:
                    yield [is_sent, *run]

    def load(self, rows: list[Any]) -> str:
        """Add the next result of ``chunks``, and return the name of its trader. Raises ValueError."""
        first, *items = rows
        if type(first) is not bool:
            self.add(Mailbox(*first))
        mailbox = next(reversed(self.by_key.values()), None)
        least = ITEM_HEAD.size + (_SENT_HEAD.size if first is True else 0)
        if mailbox is None or not all(type(item) is bytes and len(item) >= least for item in items):
            raise ValueError("the snapshot of the book has an invalid item of a mailbox")
        self._push(mailbox.sent_queue if first is True else mailbox.unsent_queue, items)
        return mailbox.trader


def _sent_at(mailbox: Mailbox) -> int:
    """Return the log index at which the oldest sent item became sent. Unlike the log's time, it never goes back."""
    log_index: int = _SENT_HEAD.unpack_from(mailbox.sent_queue.items[0])[1]
    return log_index
