"""``MailboxSession``: what a gateway needs to own a mailbox. docs/reference/mailboxes.md has the rules.

Commands and items travel on the gateway's stream. The node sends new items by itself, usually in the frame that answers
their command. It sends at most 200 before the session asks again, and the session asks only when its owner has taken
them all. So an owner that is slow delays no other mailbox.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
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
from orderbook.client.transport.batches import CLOSE_SECONDS
from orderbook.client.transport.gateway_stream import GatewayStream, TraderSession
from orderbook.protocol.order_frames import BatchAnswer, ItemsReply
from orderbook.protocol.versions import unreadable

TIMEOUT_SECONDS = 10.0
RETRY_SECONDS = 0.05  # of a read at a node that is behind

Answer = MailboxChanged | Rejected


class _Reading:
    """The items that were requested under one ``Attach``, from one number on."""

    def __init__(self, attached: MailboxChanged, start: int) -> None:
        self.attached = attached
        self.taken = start  # the next number
        self.replies: deque[ItemsReply] = deque()  # that were not taken yet
        self.is_requested = False


class MailboxSession:
    """A session of the group that owns a mailbox of a trader.

        session = MailboxSession(stream, "alice", on_change=wake)
        [attached] = await session.send([Attach("DESK", with_reports=True, number=1)])
        page = session.take(attached, attached.number + 1)  # if this is None, try again after ``wake`` was called

    It ends 5 seconds after its last contact with the group. With ``cancel_on_disconnect``, its end cancels the orders
    that were delivered in it. All numbers are ticks, lots and units.

    While it waits for items, it calls ``on_contested`` whenever another session has tried to attach its mailbox.
    """

    def __init__(
        self, stream: GatewayStream, trader: str, on_change: Callable[[], None], *, cancel_on_disconnect: bool = False
    ) -> None:
        self.on_contested: Callable[[], None] = lambda: None
        self._stream = stream
        self._runtime = stream.runtime
        self._session = TraderSession(
            stream, trader, TIMEOUT_SECONDS, _first_events, cancel_on_close=cancel_on_disconnect
        )
        self._session.on_connection = self._on_change = on_change
        self._batches = self._session.batches
        self._failure: BaseException | None = None
        self._reading: _Reading | None = None
        self._watch = self._runtime.call_later(TIMEOUT_SECONDS, self._check_contact, stream.answers)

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

    def take(self, attached: MailboxChanged, start: int) -> MailboxPage | None:
        """Return the items that have arrived from the number ``start`` on, or None. Then wait for ``on_change``.

        ``attached`` is the answer to the last ``Attach``. If the ``first`` of the page is above ``start``, the items
        before it were dropped. Raises MailboxLost if the ``Attach`` no longer holds, and Unavailable after 10 to 20
        seconds without contact with the group.
        """
        reading = self._reading
        if reading is None or reading.attached is not attached or reading.taken != start:
            reading = self._reading = _Reading(attached, start)
        if reading.replies:
            reply = reading.replies.popleft()
            reading.taken = max(start, reply.first) + len(reply.items)
            return MailboxPage(self._items_of(reply, start), reply.first, reply.next_out, attached.sequence[0])
        if self._failure is not None:
            raise self._failure
        if not reading.is_requested and self._stream.is_connected:
            reading.is_requested = True
            done = partial(self._on_reply, reading)
            self._stream.read(attached.trader, attached.name, attached.sequence[0], start, done)
        return None

    def _on_reply(self, reading: _Reading, reply: ItemsReply | None, error: GroupError | None) -> None:
        if reading is not self._reading:
            return
        if reply is not None and reply.is_contested:
            self.on_contested()
        elif reply is not None:
            reading.replies.append(reply)
            reading.is_requested = not reply.is_last
            self._on_change()
        elif isinstance(error, RequestRejected):
            self._fail(error if isinstance(error, ApiRejected) else MailboxLost())
        else:
            self._runtime.call_later(RETRY_SECONDS, self._read_again, reading)

    def _read_again(self, reading: _Reading) -> None:
        reading.is_requested = False
        self._on_change()

    def _items_of(self, reply: ItemsReply, start: int) -> list[MailboxItem]:
        try:
            return [typed_item(*each) for each in enumerate(reply.items, max(start, reply.first))]
        except Exception as error:
            raise GroupError(unreadable(error, self._stream.node_version)) from error

    def _check_contact(self, earlier_answers: int) -> None:
        """Even an idle session has answers, to the keep-alives of its stream."""
        if self._stream.answers == earlier_answers:
            self._fail(Unavailable("not_online"))
        self._watch = self._runtime.call_later(TIMEOUT_SECONDS, self._check_contact, self._stream.answers)

    def _fail(self, error: GroupError) -> None:
        self._failure = self._failure or error
        self._on_change()

    async def close(self) -> None:
        """Wait briefly for the answers to what was sent, and end the session. This frees its mailbox."""
        self._watch.cancel()
        self._fail(Unavailable("stopped"))
        try:
            with suppress(Unavailable):
                await self._batches.settle(CLOSE_SECONDS)
        finally:
            await self._session.close()


def _first_events(answer: BatchAnswer, commands: int) -> list[Any]:
    firsts: list[Any] = []
    for ordinal, raw in enumerate(answer.events, answer.first_ordinal):
        if raw is not None and raw[OFFSET] == len(firsts) and raw[KIND] in LAYOUTS:
            firsts.append(typed(raw, (answer.log_index, ordinal)))
    if len(firsts) != commands:
        raise ValueError("a command has no event that this client knows")
    return firsts
