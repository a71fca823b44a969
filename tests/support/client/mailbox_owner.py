"""A ``MailboxSession`` whose reads wait."""

from __future__ import annotations

import asyncio

from orderbook.book import MailboxChanged, MailboxItem, MailboxPage
from orderbook.client.transport.gateway_stream import GatewayStream
from orderbook.client.transport.mailboxes import MailboxSession
from support.client.nodes import SECONDS


class Owner(MailboxSession):
    def __init__(self, stream: GatewayStream, trader: str = "bob", *, cancel_on_disconnect: bool = False) -> None:
        self._changed, self.contested = asyncio.Event(), asyncio.Event()
        super().__init__(stream, trader, self._changed.set, cancel_on_disconnect=cancel_on_disconnect)
        self.on_contested = self.contested.set

    async def read(self, attached: MailboxChanged, start: int) -> MailboxPage:
        async with asyncio.timeout(SECONDS):
            while (page := self.take(attached, start)) is None:
                self._changed.clear()
                await self._changed.wait()
        return page

    async def items(self, attached: MailboxChanged, start: int, count: int) -> list[MailboxItem]:
        items: list[MailboxItem] = []
        while len(items) < count:
            items += (await self.read(attached, start + len(items))).items
        return items
