"""Commands that are sent in the same iteration of the event loop travel as one batch, in a session.

Up to 64 batches are in flight. The session repeats a batch, at any node, until the group has answered it.

A call is *abandoned* if it was cancelled or has passed its deadline. What happens to its commands depends on whether
their batch was sent, which means that it was handed to an open connection:

- If it was not sent, or the nodes have certainly not executed it, they are removed from it.
- Otherwise it is repeated unchanged. ``wait_for_abandoned`` waits for its answer.

If no answer arrives for ``timeout`` seconds, the session is given up, so that no order is sent long after its caller
has moved on. A node may still hold a batch of that session. So the client asks the group to close the session, and
sends no further batch until the group has confirmed that. From then on, the old batches can't be executed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

import msgpack

from orderbook.book import Command, CommandResult, typed
from orderbook.book.messages.codec import pack_command
from orderbook.book.messages.raw_events import KIND, LAYOUTS, OFFSET
from orderbook.client.errors import GroupError, OutcomeUnknown, RequestRejected, Unavailable, Unreachable
from orderbook.client.transport.order_stream import OrderStream
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.protocol.versions import unreadable
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.client import SessionClient, SessionTransport
from raftgroup.runtime import Conditions, Runtime, Timer
from raftgroup.tracing import Kind, Span, Tracer

BATCH_COMMANDS = 1000
BATCH_BYTES = 512 << 10
CLOSE_SECONDS = 2.0  # how long ``close`` waits for the group
CHECK_SECONDS = 0.01  # the shortest time between two searches for late calls
_PACKER = msgpack.Packer()


class _Call:
    """The commands of one call of ``submit``. They can be in several batches, which can end in any order."""

    __slots__ = ("deadline", "error", "failed", "future", "results", "send_by", "waiting")

    def __init__(self, future: asyncio.Future[list[Any]], commands: int, deadline: float, send_by: float) -> None:
        self.future = future
        self.deadline = deadline
        self.send_by = send_by
        self.results: list[Any] = [None] * commands
        self.waiting = commands
        self.failed = 0
        self.error: GroupError | None = None

    def end(self) -> None:
        if self.future.done():  # it was abandoned
            return
        if self.error is None:
            self.future.set_result(self.results)
        elif self.failed == len(self.results):
            self.future.set_exception(self.error)
        else:
            counts = f"{len(self.results) - self.failed} of {len(self.results)}"
            self.future.set_exception(OutcomeUnknown(f"only {counts} commands were answered: {self.error}"))


class _Batch:
    """Encoded commands. The slot of each one is its call, and its index in that call."""

    __slots__ = ("is_sent", "rows", "slots", "span")

    def __init__(self) -> None:
        self.rows: list[bytes] = []
        self.slots: list[tuple[_Call, int]] = []
        self.span: Span | None = None
        self.is_sent = False

    def body(self) -> bytes:
        return _PACKER.pack_array_header(len(self.rows)) + b"".join(self.rows)  # type: ignore[no-any-return]

    def keep(self, is_wanted: Callable[[_Call], bool]) -> None:
        self.rows = [row for row, (call, _) in zip(self.rows, self.slots, strict=True) if is_wanted(call)]
        self.slots = [slot for slot in self.slots if is_wanted(slot[0])]


class Batches:
    """Sends commands over ``stream``. ``new_session`` creates a session on it, with the argument ``can_send``.

    ``read`` converts the answer to a batch into the result of each command. The default is ``results_of``.
    ``transport`` is that of the sessions, if they don't use ``stream`` directly.

    The owner of the stream closes it, and calls ``on_connection`` whenever it has connected or was refused.
    """

    def __init__(
        self,
        runtime: Runtime,
        stream: OrderStream,
        new_session: Callable[..., SessionClient],
        timeout: float,
        tracer: Tracer | None,
        read: Callable[[BatchAnswer, int], list[Any]] | None = None,
        transport: SessionTransport | None = None,
    ) -> None:
        self._runtime = runtime
        self._loop = asyncio.get_running_loop()
        self._stream = stream
        self._transport = transport or stream
        self._new_session = partial(new_session, can_send=self._can_send)
        self._session = self._new_session()
        self._timeout = timeout
        self._tracer = tracer
        self._read = read or results_of
        self._next = _Batch()
        self._bytes = 0  # of the next batch
        self._is_scheduled = False
        self._pending: dict[_Batch, None] = {}  # in the session, oldest first
        self._progress_at = 0.0
        self._watch: Timer | None = None
        self._watch_at = inf
        self._is_giving_up = False
        self._is_closed = False
        self._closing = 0  # a session whose end the group has not confirmed yet
        self._closing_retry: Timer | None = None
        self._backoff = Backoff(runtime.random)
        self._conditions = Conditions()

    @property
    def session(self) -> SessionClient:
        """The session of the next batch."""
        return self._session

    @property
    def is_idle(self) -> bool:
        return not self._next.rows and not self._pending

    @property
    def node_version(self) -> str:
        return self._stream.node_version

    def submit(
        self, commands: Sequence[Command], deadline: float = inf, send_by: float = inf
    ) -> asyncio.Future[list[Any]]:
        """Send commands after all earlier ones. They share a batch if they fit one.

        The future fails at the monotonic time ``deadline``. Without one, it waits as long as the group answers batches.
        After the time ``send_by``, the commands are removed like abandoned ones. It fails with Unavailable(deadline).

        Raises OverflowError, TypeError or ValueError if a command can't be encoded. Then none of them is sent.
        """
        rows = [pack_command(command.encoded()) for command in commands]
        call = _Call(self._loop.create_future(), len(rows), deadline, send_by)
        if len(rows) > 1 and self._next.rows and not self._fit(rows):
            self._send()
        for index, row in enumerate(rows):
            batch = self._next
            if self._tracer is not None and not batch.rows:
                batch.span = self._tracer.begin("orderbook.execute", None, self._runtime.monotonic(), Kind.CLIENT)
            batch.rows.append(row)
            batch.slots.append((call, index))
            self._bytes += len(row)
            if len(batch.rows) >= BATCH_COMMANDS or self._bytes >= BATCH_BYTES:
                self._send()
        if not rows:
            call.end()
        elif not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._flush)
        return call.future

    def _fit(self, rows: list[bytes]) -> bool:
        commands, size = len(self._next.rows) + len(rows), self._bytes + sum(map(len, rows))
        return commands <= BATCH_COMMANDS and size <= BATCH_BYTES

    async def settle(self, timeout: float) -> None:
        """Wait until no command can be executed any more. Raises Unreachable after ``timeout`` seconds."""
        await self._wait_until(lambda: self.is_idle, timeout)

    async def wait_for_abandoned(self, timeout: float) -> None:
        """Like ``settle``, but wait only for the commands of abandoned calls."""
        sent = [each for each in self._pending if each.is_sent and any(call.future.done() for call, _ in each.slots)]
        if sent or self._closing:
            await self._wait_until(lambda: self._pending.keys().isdisjoint(sent), timeout)

    async def close(self) -> None:
        """End the session. Commands without an answer fail with Unavailable or OutcomeUnknown."""
        self._flush()
        self._is_closed = True
        if self._watch is not None:
            self._watch.cancel()
        self._end_session(must_confirm=True)
        try:
            with suppress(Unreachable):
                await self.settle(min(CLOSE_SECONDS, self._timeout))
        finally:
            self._on_session_closed()

    async def _wait_until(self, have_ended: Callable[[], bool], timeout: float) -> None:
        try:
            await self._conditions.until(lambda: not self._closing and have_ended(), timeout, "earlier commands")
        except TimeoutError:
            raise self._cause() from None

    # --- sending ------------------------------------------------------------------------------------------------------

    def _can_send(self) -> bool:
        """A stream that the nodes refuse fails a batch at once, with the reason."""
        return (self._stream.is_connected and not self._closing) or self._stream.refusal is not None

    def on_connection(self) -> None:
        if self._closing_retry is not None:
            self._closing_retry.cancel()
            self._request_closing()
        self._session.reconnected()

    def _flush(self) -> None:
        self._is_scheduled = False
        if self._next.rows:
            self._send()

    def _send(self) -> None:
        batch, self._next, self._bytes = self._next, _Batch(), 0
        self._submit(batch)

    def _submit(self, batch: _Batch) -> None:
        if not self._pending:
            self._progress_at = self._runtime.monotonic()
        self._pending[batch] = None
        body, deadline = batch.body(), min([call.deadline for call, _ in batch.slots])
        self._check_at(min(deadline, self._progress_at + self._timeout))

        def finalize() -> tuple[int, bytes]:
            nonlocal body
            if deadline <= (now := self._runtime.monotonic()):
                self._fail_late_calls()
            batch.is_sent = True
            if unwanted := [call for call, _ in batch.slots if call.future.done() or call.send_by < now]:
                for call in unwanted:
                    if not call.future.done():
                        call.future.set_exception(Unavailable("deadline"))
                batch.keep(lambda call: not call.future.done())
                body = batch.body()
            return len(batch.rows), body

        context = batch.span.context if batch.span is not None else None
        self._session.submit(len(batch.rows), body, partial(self._on_end, batch), context, finalize)

    def _on_end(self, batch: _Batch, answer: BatchAnswer, error: GroupError | None) -> None:
        if self._is_giving_up and not batch.is_sent:
            return  # see ``_give_up``
        del self._pending[batch]
        if error is None:
            self._progress_at = self._runtime.monotonic()
            self._on_answer(batch.slots, answer)
        elif self._is_giving_up:
            _fail(batch.slots, self._timeout_error(may_be_executed=not isinstance(error, Unavailable)))
        else:
            _fail(batch.slots, error)
        if batch.span is not None:
            batch.span.end(self._runtime.monotonic(), {"orderbook.commands": len(batch.slots)}, str(error or ""))
        self._conditions.check()

    def _on_answer(self, slots: list[tuple[_Call, int]], answer: BatchAnswer) -> None:
        try:
            results = self._read(answer, len(slots))
        except Exception as error:  # noqa: BLE001 - the callers get the error; otherwise they would keep waiting
            problem = unreadable(error, self.node_version)
            _fail(slots, OutcomeUnknown(f"the command may have been executed, but the client {problem}"))
        else:
            _answer(slots, results)

    # --- timeouts -----------------------------------------------------------------------------------------------------

    def _check_at(self, time: float) -> None:
        if time < self._watch_at:
            if self._watch is not None:
                self._watch.cancel()
            delay = max(time - self._runtime.monotonic(), CHECK_SECONDS)
            self._watch, self._watch_at = self._runtime.call_later(delay, self._check), time

    def _check(self) -> None:
        """Fail the calls that are late, and give the session up if the group doesn't answer.

        A call may have used up its time before it came here. That alone does not end a session that works.
        """
        self._watch, self._watch_at = None, inf
        now = self._runtime.monotonic()
        limit = self._timeout / 2 if self._next_deadline() <= now else self._timeout
        if self._pending and now >= self._progress_at + limit:
            self._give_up()
        self._fail_late_calls()
        if self._pending:
            self._check_at(min(self._next_deadline(), self._progress_at + self._timeout))

    def _next_deadline(self) -> float:
        calls = (call for batch in self._pending for call, _ in batch.slots)
        return min((call.deadline for call in calls if not call.future.done()), default=inf)

    def _fail_late_calls(self) -> None:
        now = self._runtime.monotonic()
        for batch in self._pending:
            for call, _ in batch.slots:
                if call.deadline <= now and not call.future.done():
                    is_sent = batch.is_sent or call.waiting < len(call.results)
                    call.future.set_exception(self._timeout_error(may_be_executed=is_sent))

    def _give_up(self) -> None:
        """Begin a new session. Calls that are not sent yet move to it, if a deadline limits their wait."""
        self._is_giving_up = True
        self._end_session(must_confirm=any(batch.is_sent for batch in self._pending))
        self._is_giving_up = False
        earlier, self._session = self._session, self._new_session()
        self._session.is_over_budget = earlier.is_over_budget
        self._progress_at = self._runtime.monotonic()
        error = self._cause()
        for batch in list(self._pending):
            _fail([slot for slot in batch.slots if slot[0].deadline == inf or slot[0].failed], error)
            batch.keep(lambda call: not call.failed and not call.future.done())
            if batch.rows:
                self._submit(batch)
            else:
                self._on_end(batch, None, error)  # type: ignore[arg-type]

    def _timeout_error(self, *, may_be_executed: bool) -> GroupError:
        if not may_be_executed:
            return self._cause()
        late = f"no answer within {self._timeout:g} s"
        return OutcomeUnknown(f"{late}; the command may have been executed. {self._cause()}")

    def _cause(self) -> Unreachable:
        stream = self._stream
        reason = "over_budget" if self._session.is_over_budget else stream.reason
        return Unreachable(stream.problems or {stream.address or stream.addresses[0]: "no answer"}, reason)

    # --- the end of a session -----------------------------------------------------------------------------------------

    def _end_session(self, *, must_confirm: bool) -> None:
        """Fail the batches of the session, and close it. With ``must_confirm``, repeat that until the group answers."""
        if must_confirm and self._session.session and not self._closing:
            self._closing = self._session.session
            self._session.stop()
            self._backoff.reset()
            self._request_closing()
        else:
            self._session.close()

    def _request_closing(self) -> None:
        self._closing_retry = None
        self._transport.close_session(self._closing, self._on_closing_reply)

    def _on_closing_reply(self, _answer: object, error: GroupError | None) -> None:
        is_hopeless = self._is_closed and self._stream.problems.keys() >= set(self._stream.addresses)
        if error is None or isinstance(error, RequestRejected) or is_hopeless:
            self._on_session_closed()
        elif self._closing:
            self._closing_retry = self._runtime.call_later(self._backoff.next(), self._request_closing)

    def _on_session_closed(self) -> None:
        if self._closing_retry is not None:
            self._closing_retry.cancel()
        self._closing, self._closing_retry = 0, None
        if not self._is_closed:
            self._session.reconnected()
        self._conditions.check()


def results_of(answer: BatchAnswer, commands: int) -> list[CommandResult[int]]:
    """Return the result of each command of a batch, without the kinds of events that a later version has added.

    Raises ValueError if a command has no other event.
    """
    index = answer.log_index
    events: list[list[Any]] = [[] for _ in range(commands)]
    for ordinal, raw in enumerate(answer.events, answer.first_ordinal):
        if raw is not None and raw[OFFSET] >= 0:
            try:
                events[raw[OFFSET]].append(typed(raw, (index, ordinal)))
            except KeyError:  # a test before the call would slow down all events
                if raw[KIND] in LAYOUTS:
                    raise
    if not all(events):
        raise ValueError("a command has no event that this client knows")
    return [*map(CommandResult, events)]


def _answer(slots: list[tuple[_Call, int]], results: list[Any]) -> None:
    for (call, index), result in zip(slots, results, strict=True):
        call.results[index] = result
        call.waiting -= 1
        if not call.waiting:
            call.end()


def _fail(slots: list[tuple[_Call, int]], error: GroupError) -> None:
    for call, _ in slots:
        if not isinstance(call.error, OutcomeUnknown):
            call.error = error
        call.failed += 1
        call.waiting -= 1
        if not call.waiting:
            call.end()
