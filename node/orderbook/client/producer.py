"""The producer of orders, ``produce(Order)``: send commands to the group, and return the outcome of each.

Commands that are sent in the same iteration of the event loop travel as one batch, and up to 64 batches are in progress
at a time. The session repeats a batch, at any node, until the group has answered it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, NamedTuple

import msgpack

from orderbook.book import Command, CommandResult, Event, Order, PlaceOrder, typed
from orderbook.book.codec import pack_command
from orderbook.client.order_stream import BatchAnswer
from raftgroup.runtime import Conditions, Runtime
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.errors import GroupError
from raftgroup.streams.when import StreamWhen
from raftgroup.tracing import Kind, Span, Tracer

BATCH_COMMANDS = 1000
BATCH_BYTES = 512 << 10
SESSION_TIMEOUT_MS = 30_000
CLOSE_SECONDS = 2.0  # how long ``close`` waits for the group
_PACKER = msgpack.Packer()


class OrderStatistics:
    """Counters of one producer."""

    def __init__(self) -> None:
        self.sent = 0
        self.answered = 0
        self.failed = 0
        self.batches = 0


class _Pending(NamedTuple):
    row: bytes
    future: asyncio.Future[CommandResult[int]]


class OrderProducer:
    """Sends orders to the group. ``produce`` creates it:

        orders = network.streams.produce(Order)
        outcome = await orders.send(Order(1, "ETH/USDC", Side.BID, price=300000, quantity=10))

    Each order is executed once and in the order of the calls, even if nodes fail. To send many orders quickly, await
    their outcomes later:

        outcomes = await asyncio.gather(*(orders.send(order) for order in many))
    """

    def __init__(
        self,
        runtime: Runtime,
        session: SessionClient,
        read: Callable[[Any], BatchAnswer],
        is_connected: Callable[[], bool],
        on_close: Callable[[], Awaitable[None]] | None = None,
        refusal: Callable[[], GroupError | None] = lambda: None,
        tracer: Tracer | None = None,
    ) -> None:
        """Create a producer.

        read: converts an answer of the session's transport.
        refusal: returns the error if no node will ever accept orders of this client.
        tracer: receives a span for each batch.
        """
        self.statistics = OrderStatistics()
        self.conditions = Conditions()  # call ``check`` when ``is_connected`` or ``refusal`` may have changed
        self._runtime = runtime
        self._session = session
        self._read = read
        self._is_connected = is_connected
        self._on_close = on_close
        self._refusal = refusal
        self._tracer = tracer
        self._span: Span | None = None  # of the next batch
        self._pending: list[_Pending] = []  # the next batch
        self._bytes = 0
        self._is_scheduled = False
        self._closed = False

    def send(self, order: Order) -> asyncio.Future[CommandResult[int]]:
        """Place an order, and return a future with its outcome.

        The order is sent even if you don't await the future. If no node is available, it waits until one is; set
        ``expires`` if it must not arrive late. The future raises

        - Unavailable if the order was not executed, for example because too many orders are waiting,
        - RequestRejected if the group does not accept orders from this client,
        - OutcomeUnknown if the order may have been executed, because the session ended before an answer arrived.

        This method itself raises OverflowError, TypeError or ValueError if a field of the order can't be encoded, or
        if the order has more than 2,048 bytes. Other orders are not affected.
        """
        return self.execute(PlaceOrder(order))

    def execute(self, command: Command) -> asyncio.Future[CommandResult[int]]:
        """Send any command, for example ``CancelOrder(1)``. Orders and commands are executed in the order of the calls.

        Returns and raises the same as ``send``.
        """
        row = pack_command(command.encoded())
        future: asyncio.Future[CommandResult[int]] = asyncio.get_running_loop().create_future()
        self.statistics.sent += 1
        if self._tracer is not None and not self._pending:
            self._span = self._tracer.begin("orderbook.execute", None, self._runtime.monotonic(), Kind.CLIENT)
        self._pending.append(_Pending(row, future))
        self._bytes += len(row)
        if len(self._pending) >= BATCH_COMMANDS or self._bytes >= BATCH_BYTES:
            self._submit()
        elif not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._flush)
        return future

    def when(self, timeout: float | None = None) -> StreamWhen:
        """Wait until a node accepts orders: ``await orders.when().subscribed()``.

        Raises NotAuthorized if all nodes reject the client's token.
        """
        return StreamWhen(
            self.conditions, lambda: int(self._is_connected()), timeout, "a node that accepts orders", self._refusal
        )

    @property
    def closed(self) -> bool:
        return self._closed

    @property
    def unanswered(self) -> int:
        """The number of commands without an outcome."""
        return self.statistics.sent - self.statistics.answered - self.statistics.failed

    async def close(self) -> None:
        """End the session. With ``cancel_on_disconnect``, the group then cancels its open orders.

        Commands without an outcome fail with Unavailable or OutcomeUnknown.
        """
        if self._closed:
            return
        self._closed = True
        self._flush()
        ended = asyncio.Event()
        self._session.close(ended.set)
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS):
                await ended.wait()
        if self._on_close is not None:
            await self._on_close()

    def _flush(self) -> None:
        self._is_scheduled = False
        if self._pending:
            self._submit()

    def _submit(self) -> None:
        batch, self._pending, self._bytes = self._pending, [], 0
        span, self._span = self._span, None
        body = b"".join((_PACKER.pack_array_header(len(batch)), *(pending.row for pending in batch)))

        def done(answer: Any, error: GroupError | None) -> None:
            if error is None:
                self._on_answer(batch, self._read(answer))
            else:
                self._on_error(batch, error)
            if span is not None:
                failure = str(error) if error is not None else ""
                span.end(self._runtime.monotonic(), {"raftgroup.commands": len(batch)}, failure)

        self.statistics.batches += 1
        self._session.submit(len(batch), body, done, span.context if span is not None else None)

    def _on_answer(self, batch: list[_Pending], answer: BatchAnswer) -> None:
        events: list[list[Event[int]]] = [[] for _ in batch]
        for ordinal, fields in enumerate(answer.events, answer.first_ordinal):
            if fields is not None and fields[1] >= 0:
                events[fields[1]].append(typed(tuple(fields), (answer.log_index, ordinal)))
        self.statistics.answered += len(batch)
        for pending, own in zip(batch, events, strict=True):
            if not pending.future.done():
                pending.future.set_result(CommandResult(own))

    def _on_error(self, batch: list[_Pending], error: GroupError) -> None:
        self.statistics.failed += len(batch)
        for pending in batch:
            if not pending.future.done():
                pending.future.set_exception(error)
