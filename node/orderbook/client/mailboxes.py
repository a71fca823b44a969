"""``MailboxSession``: what a gateway needs to own a mailbox. docs/reference/mailboxes.md has the rules.

Commands travel in a session on a separate order stream. Items are read over HTTP from the node of that stream, which
applies them first. A request waits for the next item and returns all that exist by then, so under load many orders
share one.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from orderbook.book import (
    Command,
    MailboxChanged,
    MailboxItem,
    MailboxPage,
    OrderStatus,
    Rejected,
    RejectReason,
    from_json,
    typed,
)
from orderbook.book.raw_events import OFFSET
from orderbook.client.batches import CLOSE_SECONDS, Batches
from orderbook.client.errors import ApiRejected, MailboxLost, Unavailable
from orderbook.client.http import Document, HttpConnection
from orderbook.client.order_stream import OrderStream
from orderbook.protocol.order_frames import BatchAnswer
from raftgroup.runtime import Runtime
from raftgroup.sessions.client import SessionClient

TIMEOUT_MS = 5000  # after the death of a gateway, its mailboxes are in use for so long
PING_SECONDS = 1.0  # a node without power must be noticed within that timeout
PATIENCE_SECONDS = 10.0
WAIT_MS = 1000  # of a read
READ_SECONDS = 2.5

Answer = MailboxChanged | Rejected


class MailboxSession:
    """A session of the group that owns mailboxes. ``AsyncClient.open_mailbox_session`` creates it.

        [attached] = await session.send([Attach("DESK", with_reports=True, number=1)])
        async for page in session.follow(attached, attached.number + 1):
            print(page.items)

    It ends 5 seconds after its last contact with the group. All numbers are ticks, lots and units.
    """

    def __init__(
        self, runtime: Runtime, stream: OrderStream, connection: HttpConnection, cancel_on_disconnect: bool
    ) -> None:
        stream.ping_seconds, stream.reply_seconds = PING_SECONDS, READ_SECONDS
        session = partial(SessionClient, runtime, stream, timeout_ms=TIMEOUT_MS, cancel_on_close=cancel_on_disconnect)
        self.closed = False
        self._stream = stream
        self._connection = connection
        self._batches = Batches(runtime, stream, session, PATIENCE_SECONDS, None, _first_events)
        self._failure: BaseException | None = None

    def send(self, commands: Sequence[Command]) -> asyncio.Future[list[Answer]]:
        """Send up to 1,000 ``Attach``, ``Deliver`` and ``Append`` in one batch, after all earlier ones.

        The future has the first event of each. The events of delivered commands are items. It raises MailboxLost if
        the session has ended, and Unavailable or OutcomeUnknown after 10 seconds without an answer. All later calls
        then fail in the same way.
        """
        result: asyncio.Future[list[Answer]] = asyncio.get_running_loop().create_future()
        if self._failure is not None:
            result.set_exception(self._failure)
        else:
            self._batches.submit(commands).add_done_callback(partial(self._answered, result))
        return result

    def _answered(self, result: asyncio.Future[list[Answer]], call: asyncio.Future[list[Any]]) -> None:
        error = call.exception()
        if error is None:
            for answer in call.result():
                if type(answer) is Rejected and answer.reason is RejectReason.NOT_ATTACHED:
                    error = MailboxLost()
        self._failure = self._failure or error
        if result.cancelled():
            return
        if error is None:
            result.set_result(call.result())
        else:
            result.set_exception(error)

    async def read(self, attached: MailboxChanged, start: int) -> MailboxPage:
        """Return the items from the number ``start`` on. If there are none, wait a second for one.

        ``attached`` is the answer to the last ``Attach``. Raises MailboxLost if that no longer holds, and Unavailable
        after 10 seconds without a node.
        """
        index, _ = attached.sequence
        query = {"trader": attached.trader, "name": attached.name, "start": start, "wait_ms": WAIT_MS}
        query |= {"consistency": "weak", "min_index": index}
        if self._stream.is_connected:
            self._connection.address = self._stream.address
        try:
            answer = await self._connection.call("GET", "/v1/mailbox_items", query=query)
        except ApiRejected as error:
            if error.code == "unknown_mailbox":
                raise MailboxLost from error
            raise
        if answer["attached_index"] != index:
            raise MailboxLost
        return MailboxPage([*map(_item, answer["items"])], answer["first"], answer["next_out"], index)

    async def follow(self, attached: MailboxChanged, start: int) -> AsyncIterator[MailboxPage]:
        """Yield all items from ``start`` on, also if nodes fail. Raises the errors of ``read``.

        If the ``first`` of a page is above the next expected number, the items before it were dropped.
        """
        while True:
            page = await self.read(attached, start)
            if page.items or page.first > start:
                start = max(start, page.first) + len(page.items)
                yield page

    async def close(self) -> None:
        """Wait briefly for the answers to what was sent, and end the session. This frees its mailboxes."""
        if self.closed:
            return
        self.closed, self._failure = True, self._failure or Unavailable("stopped")
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(CLOSE_SECONDS):
                    await self._batches.settle()
        finally:
            await self._batches.close()


def _first_events(answer: BatchAnswer, commands: int) -> list[Any]:
    firsts: list[Any] = []
    for ordinal, raw in enumerate(answer.events, answer.first_ordinal):
        if raw is not None and raw[OFFSET] == len(firsts):
            firsts.append(typed(raw, (answer.log_index, ordinal)))
    return firsts


def _item(document: Document) -> MailboxItem:
    event, status = document["event"], document["order_status"]
    text = (document["number"], document["time_ms"], document["text"], document["is_admin"])
    order = (document["order_id"], status and OrderStatus(status), document["order_filled"])
    return MailboxItem(*text, event and from_json(event), document["recovery"], *order)
