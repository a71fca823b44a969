"""``MailboxSession``: what a gateway needs to own a mailbox. docs/reference/mailboxes.md has the rules.

Commands travel in a session on a separate order stream, and items are read on the same stream. A read waits for the
next item and returns all that exist by then, usually in the frame that answers their command.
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
    Rejected,
    RejectReason,
    typed,
)
from orderbook.book.messages.mailbox_items import typed_item
from orderbook.book.messages.raw_events import KIND, LAYOUTS, OFFSET
from orderbook.client.errors import ApiRejected, GroupError, MailboxLost, RequestRejected, Unavailable
from orderbook.client.transport.batches import CLOSE_SECONDS, Batches
from orderbook.client.transport.order_stream import OrderStream
from orderbook.protocol.order_frames import BatchAnswer, ItemsReply
from orderbook.protocol.versions import unreadable
from raftgroup.lowlevel.client import SessionClient
from raftgroup.runtime import Runtime

TIMEOUT_MS = 5000  # after the death of a gateway, its mailboxes are in use for so long
PING_SECONDS = 1.0  # a node without power must be noticed within that timeout
TIMEOUT_SECONDS = 10.0
REPLY_SECONDS = 2.5
RETRY_SECONDS = 0.05  # of a read at a node that is behind

Answer = MailboxChanged | Rejected


class MailboxSession:
    """A session of the group that owns mailboxes. ``AsyncClient.open_mailbox_session`` creates it.

        [attached] = await session.send([Attach("DESK", with_reports=True, number=1)])
        async for page in session.follow(attached, attached.number + 1):
            print(page.items)

    It ends 5 seconds after its last contact with the group. All numbers are ticks, lots and units.
    """

    def __init__(self, runtime: Runtime, stream: OrderStream, cancel_on_disconnect: bool) -> None:
        stream.ping_seconds, stream.reply_seconds = PING_SECONDS, REPLY_SECONDS
        session = partial(SessionClient, runtime, stream, timeout_ms=TIMEOUT_MS, cancel_on_close=cancel_on_disconnect)
        self.closed = False
        self._stream = stream
        self._runtime = runtime
        self._batches = Batches(runtime, stream, session, TIMEOUT_SECONDS, None, _first_events)
        self._failure: BaseException | None = None
        self._reads: set[asyncio.Future[Any]] = set()
        self._watch = runtime.call_later(TIMEOUT_SECONDS, self._check_contact, 0)

    def send(self, commands: Sequence[Command]) -> asyncio.Future[list[Answer]]:
        """Send up to 1,000 ``Attach``, ``Deliver`` and ``Append`` in one batch, after all earlier ones.

        The future has the first event of each. The events of delivered commands are items. It raises MailboxLost if
        the session has ended, and Unavailable or OutcomeUnknown after 10 seconds without an answer. All later calls
        then fail in the same way. Cancelling the future withdraws nothing, because later commands depend on these.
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
        """Return the items from the number ``start`` on. If there are none, wait for one.

        ``attached`` is the answer to the last ``Attach``. Raises MailboxLost if that no longer holds, and Unavailable
        after 10 to 20 seconds without contact with the group, or if another read of the mailbox begins.
        """
        index, _ = attached.sequence
        while self._failure is None:
            self._reads.add(future := asyncio.get_running_loop().create_future())
            self._stream.read(attached.trader, attached.name, index, start, partial(_settle, future))
            try:
                reply, error = await future
            finally:
                self._reads.remove(future)
            if isinstance(reply, ItemsReply):
                return MailboxPage(self._items_of(reply, start), reply.first, reply.next_out, index)
            if isinstance(error, ApiRejected):
                raise error
            if isinstance(error, RequestRejected):
                raise MailboxLost from error
            if error is None:
                raise Unavailable("stopped")
            await asyncio.sleep(RETRY_SECONDS)
        raise self._failure

    def _items_of(self, reply: ItemsReply, start: int) -> list[MailboxItem]:
        try:
            return [typed_item(*each) for each in enumerate(reply.items, max(start, reply.first))]
        except Exception as error:
            raise GroupError(unreadable(error, self._stream.node_version)) from error

    def _check_contact(self, earlier_answers: int) -> None:
        """Even an idle session has answers, to its keep-alives."""
        if self._stream.answers == earlier_answers:
            self._fail(Unavailable("not_online"))
        self._watch = self._runtime.call_later(TIMEOUT_SECONDS, self._check_contact, self._stream.answers)

    def _fail(self, error: GroupError) -> None:
        self._failure = self._failure or error
        for future in self._reads:
            if not future.done():
                future.set_exception(error)

    async def follow(self, attached: MailboxChanged, start: int) -> AsyncIterator[MailboxPage]:
        """Yield all items from ``start`` on, also if nodes fail. Raises the errors of ``read``.

        If the ``first`` of a page is above the next expected number, the items before it were dropped.
        """
        while True:
            page = await self.read(attached, start)
            start = max(start, page.first) + len(page.items)
            yield page

    async def close(self) -> None:
        """Wait briefly for the answers to what was sent, and end the session. This frees its mailboxes."""
        if self.closed:
            return
        self.closed = True
        self._watch.cancel()
        self._fail(Unavailable("stopped"))
        try:
            with suppress(Unavailable):
                await self._batches.settle(CLOSE_SECONDS)
        finally:
            await self._batches.close()


def _first_events(answer: BatchAnswer, commands: int) -> list[Any]:
    firsts: list[Any] = []
    for ordinal, raw in enumerate(answer.events, answer.first_ordinal):
        if raw is not None and raw[OFFSET] == len(firsts) and raw[KIND] in LAYOUTS:
            firsts.append(typed(raw, (answer.log_index, ordinal)))
    if len(firsts) != commands:
        raise ValueError("a command has no event that this client knows")
    return firsts


def _settle(future: asyncio.Future[Any], reply: Any, error: GroupError | None) -> None:
    if not future.done():
        future.set_result((reply, error))
