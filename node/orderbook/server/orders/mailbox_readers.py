"""Answers the request READ of the order stream. An entry costs time only for the mailboxes that it changes.

A waiting request has no deadline. Its client notices a node that is cut off by the keep-alives of its session.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from itertools import accumulate
from typing import cast

from orderbook.book import OrderBook
from orderbook.book.messages.mailbox_items import PackedItems
from orderbook.book.state.mailboxes import Key
from orderbook.protocol.order_frames import DoneReply, ItemsReply, Read, RejectedReply, Reply, UnavailableReply
from raftgroup.lowlevel.client import Outcome
from raftgroup.lowlevel.member import GroupMember, Phase

ITEMS = 200  # of a reply; a gateway needs a few milliseconds for them, in which its other sessions wait
PAGE_BYTES = 64 << 10  # of these items
Reader = Callable[[Reply], None]  # takes the replies for one stream


class MailboxReaders:
    """Only the newest request for a mailbox waits, so more streams or requests cause no more pages in a turn."""

    def __init__(self, group: GroupMember) -> None:
        self._group = group
        self._waiting: dict[Key, tuple[Reader, Read]] = {}
        self._unchecked: set[Key] = set()
        self._is_listening = False

    def read(self, reader: Reader, request: Read) -> None:
        if not self._is_listening:  # a group without readers pays nothing
            self._is_listening = True
            self._group.on_applied.append(self._applied)
            self._group.on_change.append(lambda: self._check(list(self._waiting)))  # the state may have been replaced
        key = (request.trader, request.name)
        if key in self._waiting:
            other, earlier = self._waiting[key]
            other(DoneReply(earlier.request) if other == reader else UnavailableReply(earlier.request, "over_budget"))
        self._waiting[key] = reader, request
        if not self._unchecked:
            self._group.setup.runtime.call_soon(self._check, self._unchecked)
        self._unchecked.add(key)

    def leave(self, reader: Reader) -> None:
        """Drop the requests of a stream that has ended."""
        for key in [key for key, (other, _) in self._waiting.items() if other == reader]:
            del self._waiting[key]

    def _applied(self, _entry: object) -> None:
        if changed := cast("OrderBook", self._group.machine).changed_mailboxes:
            self._check(changed)

    def _check(self, keys: set[Key] | list[Key]) -> None:
        """Answer the requests for these mailboxes that need not wait. Empties ``keys``."""
        while keys:
            if (key := keys.pop()) in self._waiting:
                reader, request = self._waiting[key]
                if (reply := self._reply_to(request)) is not None:
                    del self._waiting[key]
                    reader(reply)

    def _reply_to(self, request: Read) -> Reply | None:
        """Items are final even while their entry is partly applied, so this does not wait for its end."""
        replica = self._group.replica
        if replica is None or replica.phase is not Phase.MEMBER:
            return UnavailableReply(request.request, "not_online")
        page = replica.state.machine.query(PackedItems(request.trader, request.name, request.start))
        if page is not None and page.attached_index == request.attached:
            if request.start >= page.next_out:
                return None
            count = bisect_right([*accumulate(map(len, page.items[:ITEMS]))], PAGE_BYTES)
            return ItemsReply(request.request, page.first, page.next_out, page.items[:count])
        if replica.state.index < request.attached:
            return UnavailableReply(request.request, "not_online")
        return RejectedReply(request.request, Outcome.NOT_OWNER, 0)
