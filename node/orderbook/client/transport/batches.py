"""Commands that are sent in the same iteration of the event loop travel as one batch, in a session.

Up to 64 batches are in flight. The session repeats a batch, at any node, until the group has answered it. If no answer
arrives for ``timeout`` seconds, the session is given up, so that no order is sent long after its caller has moved on.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

import msgpack

from orderbook.book import Command, CommandResult, typed
from orderbook.book.messages.codec import pack_command
from orderbook.book.messages.raw_events import KIND, LAYOUTS, OFFSET
from orderbook.client.errors import GroupError, OutcomeUnknown, Unavailable, Unreachable
from orderbook.client.transport.order_stream import OrderStream
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.protocol.versions import unreadable
from raftgroup.lowlevel.client import SessionClient
from raftgroup.runtime import Conditions, Runtime, Timer
from raftgroup.tracing import Kind, Span, Tracer

BATCH_COMMANDS = 1000
BATCH_BYTES = 512 << 10
CLOSE_SECONDS = 2.0  # how long ``close`` waits for the group
_PACKER = msgpack.Packer()


class _Call:
    """The commands of one call of ``submit``. They can be in several batches, which can end in any order."""

    __slots__ = ("error", "failed", "future", "results", "waiting")

    def __init__(self, commands: int) -> None:
        self.future: asyncio.Future[list[CommandResult[int]]] = asyncio.get_running_loop().create_future()
        self.results: list[Any] = [None] * commands
        self.waiting = commands
        self.failed = 0
        self.error: GroupError | None = None

    def end(self) -> None:
        if self.future.done():  # it was cancelled
            return
        if self.error is None:
            self.future.set_result(self.results)
        elif self.failed == len(self.results):
            self.future.set_exception(self.error)
        else:
            counts = f"{len(self.results) - self.failed} of {len(self.results)}"
            self.future.set_exception(OutcomeUnknown(f"only {counts} commands were answered: {self.error}"))


class Batches:
    """Sends commands over ``stream``. ``new_session`` creates a session on it.

    ``read`` converts the answer to a batch into the result of each command. The default is ``results_of``.
    """

    def __init__(
        self,
        runtime: Runtime,
        stream: OrderStream,
        new_session: Callable[[], SessionClient],
        timeout: float,
        tracer: Tracer | None,
        read: Callable[[BatchAnswer, int], list[Any]] | None = None,
    ) -> None:
        self._runtime = runtime
        self._stream = stream
        self._new_session = new_session
        self._session = new_session()
        self._timeout = timeout
        self._tracer = tracer
        self._read = read or results_of
        self._span: Span | None = None  # of the next batch
        self._rows: list[bytes] = []  # the next batch
        self._slots: list[tuple[_Call, int]] = []  # for the result of each row
        self._bytes = 0
        self._is_scheduled = False
        self._in_flight = 0  # batches
        self._progress_at = 0.0
        self._watch: Timer | None = None
        self._is_giving_up = False
        self._conditions = Conditions()
        stream.on_connected = stream.on_refused = self._on_connection

    @property
    def is_connected(self) -> bool:
        return self._stream.is_connected

    @property
    def node_version(self) -> str:
        return self._stream.node_version

    def submit(self, commands: Sequence[Command]) -> asyncio.Future[list[Any]]:
        """Send commands after all earlier ones, even if the future is cancelled. They share a batch if they fit one.

        Raises OverflowError, TypeError or ValueError if one can't be encoded. Then none of them is sent.
        """
        rows = [pack_command(command.encoded()) for command in commands]
        call = _Call(len(rows))
        if len(rows) > 1 and self._rows and not self._fit(rows):
            self._send()
        for index, row in enumerate(rows):
            if self._tracer is not None and not self._rows:
                self._span = self._tracer.begin("orderbook.execute", None, self._runtime.monotonic(), Kind.CLIENT)
            self._rows.append(row)
            self._slots.append((call, index))
            self._bytes += len(row)
            if len(self._rows) >= BATCH_COMMANDS or self._bytes >= BATCH_BYTES:
                self._send()
        if not rows:
            call.end()
        elif not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._flush)
        return call.future

    def _fit(self, rows: list[bytes]) -> bool:
        return len(self._rows) + len(rows) <= BATCH_COMMANDS and self._bytes + sum(map(len, rows)) <= BATCH_BYTES

    async def settle(self) -> None:
        """Wait until all commands have ended."""
        await self._conditions.until(lambda: not self._rows and not self._in_flight, None, "the commands in flight")

    async def close(self) -> None:
        """End the session. Commands without an answer fail with Unavailable or OutcomeUnknown."""
        self._flush()
        if self._watch is not None:
            self._watch.cancel()
        ended = asyncio.Event()
        self._session.close(ended.set)
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS):
                await ended.wait()
        await self._stream.close()

    def _on_connection(self) -> None:
        self._session.reconnected()

    def _flush(self) -> None:
        self._is_scheduled = False
        if self._rows:
            self._send()

    def _send(self) -> None:
        body, slots, span = _PACKER.pack_array_header(len(self._rows)) + b"".join(self._rows), self._slots, self._span
        self._rows, self._slots, self._bytes, self._span = [], [], 0, None

        def done(answer: BatchAnswer, error: GroupError | None) -> None:
            self._in_flight -= 1
            if error is None:
                self._progress_at = self._runtime.monotonic()
                self._on_answer(slots, answer)
            else:
                _fail(slots, self._explained(error) if self._is_giving_up else error)
            if span is not None:
                span.end(self._runtime.monotonic(), {"orderbook.commands": len(slots)}, str(error or ""))
            self._conditions.check()

        if not self._in_flight:
            self._progress_at = self._runtime.monotonic()
        if self._watch is None:
            self._watch = self._runtime.call_later(self._timeout, self._check_progress)
        self._in_flight += 1
        self._session.submit(len(slots), body, done, span.context if span is not None else None)

    def _on_answer(self, slots: list[tuple[_Call, int]], answer: BatchAnswer) -> None:
        try:
            results = self._read(answer, len(slots))
        except Exception as error:  # noqa: BLE001 - the callers get the error; otherwise they would keep waiting
            problem = unreadable(error, self.node_version)
            _fail(slots, OutcomeUnknown(f"the command may have been executed, but the client {problem}"))
        else:
            _answer(slots, results)

    def _check_progress(self) -> None:
        self._watch = None
        if not self._in_flight:
            return
        left = self._progress_at + self._timeout - self._runtime.monotonic()
        if left > 0:
            self._watch = self._runtime.call_later(left, self._check_progress)
            return
        self._is_giving_up = True
        self._session.close()
        self._is_giving_up = False
        self._session = self._new_session()

    def _explained(self, error: GroupError) -> GroupError:
        """Replace the error of a session that was given up by one that names the cause."""
        cause = Unreachable(self._stream.problems or {self._stream.address: "no answer"}, self._stream.reason)
        if isinstance(error, Unavailable):
            return cause
        return OutcomeUnknown(f"no answer within {self._timeout:g} s; the command may have been executed. {cause}")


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
