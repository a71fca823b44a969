"""The I/O of one connection. It passes events to its ``Session``, and carries out what the session returns.

    socket ─► Session ─► commands ─► the connection's session, on the stream of the gateway
    socket ◄─ Session ◄─ items ◄──── the mailbox, at any node

No client can delay the others. Input is processed in slices, one in each turn of the event loop. Items are read only
while the socket takes more bytes; otherwise they wait in the mailbox. An error ends only its own connection.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable, Coroutine, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

from prometheus_client import Histogram

from orderbook.addons.fix import market_messages
from orderbook.addons.fix.codec import Message
from orderbook.addons.fix.market_data import MarketData, Subscriber
from orderbook.addons.fix.orders import DROP_COPY_TABLE, ORDERS_TABLE, OrderEntry, Reply
from orderbook.addons.fix.pairs import Pairs
from orderbook.addons.fix.reports import render
from orderbook.addons.fix.session import Application, Session
from orderbook.addons.fix.tags import MsgType, Tag
from orderbook.addons.gateway.access import Access
from orderbook.addons.gateway.keys import FixKey, SessionKind
from orderbook.book import Command, MailboxItem, MailboxPage, Orders, OrderState
from orderbook.client.errors import GroupError, MailboxLost, RequestRejected
from orderbook.client.transport.mailboxes import MailboxSession
from raftgroup.lowlevel.network import UNREAD_SECONDS, Accepted
from raftgroup.runtime import Runtime

SLICE_BYTES = 16 << 10
UNSENT_BYTES = 4 << 20
LINGER_SECONDS = 2.0  # for the last bytes to a client
_NEED_A_PAIR = (MsgType.NEW_ORDER_SINGLE, MsgType.ORDER_CANCEL_REPLACE_REQUEST, MsgType.ORDER_MASS_CANCEL_REQUEST)
logger = logging.getLogger("orderbook.gateway")


@dataclass(frozen=True)
class Shared:
    """What all connections use. ``admit`` returns the key of a Logon, or the reason to refuse it."""

    runtime: Runtime
    comp_id: str
    access: Access
    pairs: Pairs
    market_data: MarketData
    counts: Counter[str]
    commit_seconds: Histogram
    admit: Callable[[Connection, Message], FixKey | str]
    on_opened: Callable[[Connection], None]
    on_closed: Callable[[Connection], None]


class Connection(asyncio.Protocol):
    """Call ``tick`` several times a second from ``on_opened`` to ``on_closed``. ``ending`` then frees the mailbox."""

    ending: asyncio.Task[None]

    def __init__(self, shared: Shared, accepted: Accepted) -> None:
        self.accepted = accepted
        self.address = ""  # the client's IP address
        self.comp_id = ""  # of its Logon
        self.key: FixKey | None = None
        self.session = Session(shared.runtime, shared.comp_id, self._admit, shared.counts)
        self._shared = shared
        self._runtime = shared.runtime
        self._transport: asyncio.Transport | None = None
        self._mailbox: MailboxSession | None = None
        self._subscriber: Subscriber | None = None
        self._input = bytearray()  # that the session has not received yet
        self._is_reading = True
        self._blocked_since: float | None = None  # the socket takes no more bytes
        self._batches: deque[tuple[list[Command], float, asyncio.Future[Any]]] = deque()  # without an answer
        self._waits_for_pairs = False  # a page names a listing that is not loaded yet
        self._tasks: set[asyncio.Task[None]] = set()
        self._is_due = False
        self._has_ended = False
        self.is_settled = asyncio.Event()  # all commands are answered

    # --- events -------------------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self.address = (transport.get_extra_info("peername") or ("",))[0]
        self._shared.on_opened(self)

    def data_received(self, data: bytes) -> None:
        if not self._has_ended:
            self._input += data
            if not self._is_due:
                self._turn()

    def connection_lost(self, error: Exception | None) -> None:
        self.accepted.release()
        self.close("disconnected")

    def pause_writing(self) -> None:
        self._blocked_since = self._runtime.monotonic()

    def resume_writing(self) -> None:
        self._blocked_since = None
        self.wake()

    def tick(self) -> None:
        if self._blocked_since is not None and self._runtime.monotonic() - self._blocked_since > UNREAD_SECONDS:
            self.close("not_reading")
        self._guarded(self.session.tick)
        if self.session.has_results:  # waking all idle connections at each tick would delay the orders
            self.wake()

    def close(self, reason: str, detail: str = "") -> None:
        """End the connection without a Logout, which some clients would count as a message."""
        self.call(self.session.close, reason, detail)

    def call(self, method: Callable[..., None], *arguments: Any) -> None:
        """Call a method of the session, and carry out its results in the next turn."""
        self._guarded(method, *arguments)
        self.wake()

    def wake(self) -> None:
        if not self._is_due:
            self._is_due = True
            self._runtime.call_soon(self._turn)

    def start(self, job: Callable[..., Coroutine[Any, Any, None]], *arguments: Any) -> asyncio.Task[None]:
        """Run a job until the connection ends. Its failure ends the connection."""

        async def run() -> None:
            try:
                await job(*arguments)
            except Exception as error:  # noqa: BLE001 - ends the connection
                self._fail(error)
            self.wake()

        self._tasks.add(task := self._runtime.spawn(run(), job.__qualname__))
        task.add_done_callback(self._tasks.remove)
        return task

    def _guarded(self, method: Callable[..., None], *arguments: Any) -> None:
        try:
            method(*arguments)
        except Exception as error:  # noqa: BLE001 - ends the connection
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        """All sessions share this process, so even an unexpected error must end only this connection."""
        if isinstance(error, MailboxLost):
            self.session.close("session_lost", str(error))
        elif isinstance(error, GroupError):
            self.session.close("rejected_by_group" if isinstance(error, RequestRejected) else "no_answer", str(error))
        else:
            logger.error("a connection has failed", exc_info=error)
            self.session.close("internal_error")

    def _admit(self, logon: Message) -> Application | str:
        self.comp_id = logon[Tag.SENDER_COMP_ID]
        key = self._shared.admit(self, logon)
        if isinstance(key, str):
            return key
        self.key = key
        self.accepted.authenticate(key.comp_id)
        logger.info("admitted a Logon", extra={"fields": {"address": self.accepted.address, "comp_id": key.comp_id}})
        stream = self._shared.access.stream
        self._mailbox = MailboxSession(stream, key.trader, self.wake, cancel_on_disconnect=key.cancel_on_disconnect)
        self._mailbox.on_contested = partial(self.call, self.session.challenge)
        if key.kind is not SessionKind.MARKET_DATA:
            return _Trading(self, self._shared, key)
        self._subscriber = self._shared.market_data.open(partial(self.call, self.session.send), self.close)
        return _Prices(key, self._subscriber)

    # --- a turn -------------------------------------------------------------------------------------------------------

    def _turn(self) -> None:
        self._is_due = False
        session, transport = self.session, self._transport
        if self._has_ended or transport is None:
            return
        if self._input and not session.is_full:
            data, self._input = bytes(self._input[:SLICE_BYTES]), self._input[SLICE_BYTES:]
            self._guarded(session.received, data)
        if self._blocked_since is None:
            self._guarded(self._read_items)
        if (data := session.take_bytes()) and not transport.is_closing():
            transport.write(data)
            if transport.get_write_buffer_size() > UNSENT_BYTES:
                session.close("not_reading")
        if not transport.is_closing() and not transport.get_write_buffer_size():
            session.flushed()
        self._guarded(self._submit)
        if session.closed:
            self._end(transport)
            return
        if self._is_reading != (has_space := not self._input and not session.is_full) and not transport.is_closing():
            self._is_reading = has_space
            (transport.resume_reading if has_space else transport.pause_reading)()
        if self._input and not session.is_full:
            self.wake()

    def _submit(self) -> None:
        for batch in self.session.take_batches():
            assert self._mailbox is not None
            answer = self._mailbox.send(batch)
            self._batches.append((batch, self._runtime.monotonic(), answer))
            answer.add_done_callback(self._on_answer)

    def _on_answer(self, _answer: object) -> None:
        while self._batches and self._batches[0][2].done():
            self.call(self._pass_answer, *self._batches.popleft())

    def _pass_answer(self, batch: list[Command], sent_at: float, answer: asyncio.Future[Any]) -> None:
        self.session.answered(batch, answer.result())
        self._shared.commit_seconds.observe(self._runtime.monotonic() - sent_at)
        if not self.session.unanswered:
            self.is_settled.set()

    def _read_items(self) -> None:
        """Pass the items that have arrived to the session."""
        session, pairs = self.session, self._shared.pairs
        while (start := session.wanted) is not None and not self._waits_for_pairs:
            assert self._mailbox is not None and session.attached is not None
            if (page := self._mailbox.take(session.attached, start)) is None:
                return
            if all(map(pairs.suffices_for, page.items)):
                session.read(start, page)
            else:
                self._waits_for_pairs = True
                self.start(self._read_with_new_pairs, start, page)

    async def _read_with_new_pairs(self, start: int, page: MailboxPage) -> None:
        await self._shared.pairs.load()
        self._waits_for_pairs = False
        self.session.read(start, page)

    def _end(self, transport: asyncio.Transport) -> None:
        self._has_ended = True
        for task in self._tasks:
            task.cancel()
        if self._subscriber is not None:
            self._subscriber.close()
        transport.close()
        self._runtime.call_later(LINGER_SECONDS, transport.abort)
        self.ending = self._runtime.spawn(self._detach(), "end a session")
        self._shared.on_closed(self)

    async def _detach(self) -> None:
        if self._mailbox is not None:
            await self._mailbox.close()


class _Trading:
    """The ``Application`` of order entry and of drop copy."""

    with_reports = True

    def __init__(self, connection: Connection, shared: Shared, key: FixKey) -> None:
        self.name = key.comp_id
        self.table = ORDERS_TABLE if key.kind is SessionKind.ORDERS else DROP_COPY_TABLE
        self.trader, self.reset_ms = key.trader, key.reset_ms
        self._connection = connection
        self._access = shared.access
        self._pairs = shared.pairs
        self._entry = OrderEntry(shared.runtime, shared.pairs.listing, key.self_trade)

    def receive(self, message: Message) -> Iterable[Reply] | None:
        pair = message.get(Tag.SYMBOL) if message.type in _NEED_A_PAIR else None
        lacks_pair = pair is not None and not self._pairs.suffices_for_orders(pair)
        if lacks_pair or message.type == MsgType.ORDER_MASS_STATUS_REQUEST:
            self._connection.start(self._receive_later, message)
            return None
        return self._entry.translate(message)

    async def _receive_later(self, message: Message) -> None:
        connection, orders = self._connection, list[OrderState[int]]()
        if message.type == MsgType.ORDER_MASS_STATUS_REQUEST:
            while connection.session.unanswered:  # the list must include the orders that were sent before
                connection.is_settled.clear()
                await connection.is_settled.wait()
            orders = await self._access.client(self.trader).query(Orders(self.trader))
        else:
            await self._pairs.load()
        connection.session.resume(self._entry.translate(message, orders))

    def render(self, item: MailboxItem) -> str:
        return render(item, self._pairs.listing)


class _Prices:
    """The ``Application`` of market data. The subscriber sends the answers."""

    with_reports = False
    table = market_messages.TABLE

    def __init__(self, key: FixKey, subscriber: Subscriber) -> None:
        self.name, self.trader, self.reset_ms = key.comp_id, key.trader, key.reset_ms
        self._subscriber = subscriber

    def receive(self, message: Message) -> Sequence[Reply]:
        self._subscriber.receive(message)
        return ()

    def render(self, item: MailboxItem) -> str:
        raise AssertionError("a mailbox without reports keeps no items")
