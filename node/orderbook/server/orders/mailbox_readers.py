"""Sends new items of mailboxes to their readers. An entry costs time only for the mailboxes that it changes.

``protocol.order_frames`` describes the request READ. It has no deadline. Its client notices a node that is cut off by
the keep-alives of its sessions.
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import accumulate
from typing import Protocol, cast

from orderbook.book import OrderBook
from orderbook.book.messages.mailbox_items import PackedItems
from orderbook.book.state.mailboxes import Key
from orderbook.protocol.order_frames import DoneReply, ItemsReply, Read, RejectedReply, Reply, UnavailableReply
from raftgroup.lowlevel.client import Outcome
from raftgroup.lowlevel.member import GroupMember, Phase

ITEMS = 200  # of a READ; a gateway needs a few milliseconds for them, in which its other sessions wait
PAGE_BYTES = 64 << 10  # of these items
QUEUED_BYTES = 4 * PAGE_BYTES  # above this, a stream gets no items; those of all mailboxes would overflow its queue


class Reader(Protocol):
    """An order stream."""

    @property
    def queued_bytes(self) -> int: ...

    def reply_to_read(self, reply: Reply) -> None: ...


class _Subscription:
    """A READ, with the number of its next item and what it may still receive."""

    def __init__(self, reader: Reader, request: Read) -> None:
        self.reader = reader
        self.request = request
        self.next = request.start
        self.items_left = ITEMS
        self.bytes_left = PAGE_BYTES

    def take(self, first: int, next_out: int, items: list[bytes]) -> ItemsReply:
        """Return the reply with as many of these items as are left."""
        sizes = [0, *accumulate(map(len, items[: self.items_left]))]
        count = bisect_right(sizes, self.bytes_left) - 1
        self.next = max(self.next, first) + count
        self.items_left -= count
        self.bytes_left -= sizes[count]
        is_last = not self.items_left or self.next < next_out
        return ItemsReply(self.request.request, first, next_out, items[:count], is_last)


class MailboxReaders:
    """Only the newest request for a mailbox counts, so more streams or requests cause no more pages in a turn."""

    def __init__(self, group: GroupMember) -> None:
        self._group = group
        self._subscriptions: dict[Key, _Subscription] = {}
        self._unchecked: set[Key] = set()
        self._is_listening = False

    def read(self, reader: Reader, request: Read) -> None:
        if not self._is_listening:  # a group without readers pays nothing
            self._is_listening = True
            self._group.on_applied.append(self._applied)
            self._group.on_change.append(lambda: self._check(list(self._subscriptions)))  # the state may be another
        key = (request.trader, request.name)
        if (earlier := self._subscriptions.get(key)) is not None:
            number, is_own = earlier.request.request, earlier.reader is reader
            earlier.reader.reply_to_read(DoneReply(number) if is_own else UnavailableReply(number, "over_budget"))
        self._subscriptions[key] = _Subscription(reader, request)
        if not self._unchecked:
            self._group.setup.runtime.call_soon(self._check, self._unchecked)
        self._unchecked.add(key)

    def leave(self, reader: Reader) -> None:
        """Drop the requests of a stream that has ended."""
        for key in [key for key, each in self._subscriptions.items() if each.reader is reader]:
            del self._subscriptions[key]

    def _applied(self, _entry: object) -> None:
        book = cast("OrderBook", self._group.machine)
        if changed := book.changed_mailboxes:
            self._check(changed)
        while contested := book.contested_mailboxes:
            if (each := self._subscriptions.get(contested.pop())) is not None:
                notice = ItemsReply(each.request.request, each.next, each.next, [], is_last=False, is_contested=True)
                each.reader.reply_to_read(notice)

    def _check(self, keys: set[Key] | list[Key]) -> None:
        """Send the replies that are due for these mailboxes. Empties ``keys``."""
        while keys:
            subscription = self._subscriptions.get(key := keys.pop())
            if subscription is not None and (reply := self._reply_to(subscription)) is not None:
                if not isinstance(reply, ItemsReply) or reply.is_last:
                    del self._subscriptions[key]
                subscription.reader.reply_to_read(reply)

    def _reply_to(self, subscription: _Subscription) -> Reply | None:
        """Items are final even while their entry is partly applied, so this does not wait for its end."""
        replica, request = self._group.replica, subscription.request
        if replica is None or replica.phase is not Phase.MEMBER:
            return UnavailableReply(request.request, "not_online")
        page = replica.state.machine.query(PackedItems(request.trader, request.name, subscription.next))
        if page is not None and page.attached_index == request.attached:
            if subscription.next >= page.next_out:
                return None
            if subscription.reader.queued_bytes > QUEUED_BYTES:
                return UnavailableReply(request.request, "over_budget")
            return subscription.take(page.first, page.next_out, page.items)
        if replica.state.index < request.attached:
            return UnavailableReply(request.request, "not_online")
        return RejectedReply(request.request, Outcome.NOT_OWNER, 0)
