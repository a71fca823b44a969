"""Wakes the requests that wait for a mailbox. An entry costs time only for the mailboxes that it changes."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import cast

from orderbook.book import OrderBook
from orderbook.book.mailboxes import Key
from raftgroup.groups.member import GroupMember


class MailboxReaders:
    def __init__(self, group: GroupMember) -> None:
        self._group = group
        self._changes: dict[Key, asyncio.Future[None]] = {}
        self._is_listening = False

    def next_change(self, key: Key) -> asyncio.Future[None]:
        """Return a future that ends when a mailbox may have changed. Its readers share it, so none may cancel it."""
        if not self._is_listening:  # a group without readers pays nothing
            self._is_listening = True
            self._applied(None)  # the reader has seen the earlier changes
            self._group.on_applied.append(self._applied)
            self._group.on_change.append(self._changed)
        if key not in self._changes:
            self._changes[key] = asyncio.get_running_loop().create_future()
        return self._changes[key]

    def _applied(self, _entry: object) -> None:
        if changed := cast("OrderBook", self._group.machine).changed_mailboxes:
            self._wake(changed)
            changed.clear()

    def _changed(self) -> None:
        """A snapshot may have replaced the state."""
        self._wake(list(self._changes))

    def _wake(self, keys: Iterable[Key]) -> None:
        for key in keys:
            if (change := self._changes.pop(key, None)) is not None:
                change.set_result(None)
