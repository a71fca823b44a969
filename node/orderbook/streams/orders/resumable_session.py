"""A session that another process can resume. The caller stores the session id and the command numbers in a file.

These rules ensure that each batch is executed exactly once:

- A batch has the same number and the same bytes whenever it is sent, in this process or a later one. The group runs it
  once; a repeat is answered from the kept results.
- A result is dropped by the group only after ``acknowledge``, which the caller calls when it has recorded it durably.
  Any process can therefore get the results of all later batches.
- A session that has ended is never replaced by another: the caller could not find out which commands it executed. All
  waiting batches fail with ``SessionLost``.

Batches are sent in order; a batch that was not accepted, got no answer or overtook another one is sent again, in order,
until ``close``.
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any

from orderbook.backoff import Backoff
from orderbook.runtime import Runtime, Timer
from orderbook.sessions.client import Opened, SessionTransport
from orderbook.sessions.errors import GroupError, OutcomeUnknown, RequestRejected, Unavailable
from orderbook.sessions.state import Outcome
from orderbook.streams.orders.client import BatchAnswer

TIMEOUT_MS = 3_600_000


class SessionLost(OutcomeUnknown):
    """The group no longer stores which commands this session executed. The message contains the reason."""


class _Sent:
    __slots__ = ("body", "commands", "doubt", "first", "future", "round")

    def __init__(self, first: int, commands: int, body: bytes, future: asyncio.Future[BatchAnswer]) -> None:
        self.first = first
        self.commands = commands
        self.body = body
        self.future = future
        self.round = 0  # of the latest attempt
        self.doubt = False  # an attempt got no answer, so the batch may have been executed


class ResumableSession:
    """Numbered batches over a transport. ``acked`` is the last number whose result is recorded."""

    def __init__(self, runtime: Runtime, transport: SessionTransport) -> None:
        self.session = 0
        self.acked = 0
        self.retries = 0  # statistics: batches sent more than once
        self._runtime = runtime
        self._transport = transport
        self._flight: deque[_Sent] = deque()
        self._round = 1
        self._backoff = Backoff(runtime.random)
        self._retry: Timer | None = None
        self._lost: GroupError | None = None
        self.timeout_ms = TIMEOUT_MS  # as granted, once the session was opened
        self._keeping = runtime.call_later(TIMEOUT_MS / 6000, self._keep_alive)

    async def open(self) -> None:
        """Open a session, retrying until the group answers. Raises RequestRejected."""
        while not self.session:
            opened: asyncio.Future[Opened | None] = asyncio.get_running_loop().create_future()

            def done(
                answer: Opened | None, error: GroupError | None, opened: asyncio.Future[Opened | None] = opened
            ) -> None:
                if opened.done():
                    return
                if isinstance(error, RequestRejected):
                    opened.set_exception(error)
                else:
                    opened.set_result(answer)

            self._transport.open_session(TIMEOUT_MS, False, done)
            answer = await opened
            if answer is not None:
                self.session, timeout_ms = answer
                self._keep_within(timeout_ms)
            else:
                await asyncio.sleep(self._backoff.next())

    def resume(self, session: int, acked: int, timeout_ms: int) -> None:
        """Resume an existing session after the last command with a recorded result.

        ``timeout_ms`` is the idle timeout that the group granted when the session was opened.
        """
        self.session = session
        self.acked = acked
        self._keep_within(timeout_ms)

    def submit(self, first: int, commands: int, body: bytes) -> asyncio.Future[BatchAnswer]:
        """Execute the commands ``first`` .. ``first + commands - 1`` once. Submit batches in order.

        If the group rejects the batch, the future raises SessionLost or RequestRejected.
        """
        future: asyncio.Future[BatchAnswer] = asyncio.get_running_loop().create_future()
        if self._lost is not None:
            future.set_exception(self._lost)
            future.exception()
            return future
        sent = _Sent(first, commands, body, future)
        self._flight.append(sent)
        if self._retry is None:
            self._send(sent)
        return future

    def acknowledge(self, number: int) -> None:
        """All results up to this number are recorded: the group may drop them."""
        self.acked = max(self.acked, number)

    def reconnected(self) -> None:
        """The transport reaches a node again."""
        self._backoff.reset()
        if self._retry is not None:
            self._retry.cancel()
            self._resend()

    async def close(self, *, end: bool) -> None:
        """Send nothing more. With ``end``, also close the session if the group is reachable."""
        self._keeping.cancel()
        if self._retry is not None:
            self._retry.cancel()
        self._flight.clear()
        self._lost = self._lost or Unavailable("stopped")
        if end and self.session:
            ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._transport.close_session(self.session, lambda _answer, _error: ended.set_result(None))
            await ended

    # --- sending ------------------------------------------------------------------------------------------------------

    def _send(self, sent: _Sent) -> None:
        self.retries += sent.round > 0
        round = sent.round = self._round
        answered = self._flight[0].first  # all earlier commands were answered before this attempt

        def done(answer: Any, error: GroupError | None) -> None:
            if (
                isinstance(error, RequestRejected)
                and error.outcome is Outcome.SEQUENCE_GAP
                and error.detail >= answered
            ):
                error = Unavailable("superseded")  # it overtook one that was lost: the group waits for that
            self._on_answer(sent, round, answer, error)

        self._transport.send_batch(self.session, sent.first, sent.commands, self.acked, sent.body, done)

    def _on_answer(self, sent: _Sent, round: int, answer: Any, error: GroupError | None) -> None:
        if sent.future.done() or self._lost is not None:
            return
        sent.doubt |= isinstance(error, OutcomeUnknown)
        if error is None:
            self._backoff.reset()
            self._flight.remove(sent)
            sent.future.set_result(answer)
        elif isinstance(error, RequestRejected):
            self._lose(_final(error, self.session, sent.first))
        elif round == sent.round and self._retry is None:
            self._retry = self._runtime.call_later(self._backoff.next(), self._resend)

    def _resend(self) -> None:
        self._retry = None
        self._round += 1
        for sent in list(self._flight):
            if self._retry is not None or self._lost is not None:
                break
            if not sent.future.done():
                self._send(sent)

    def _lose(self, error: GroupError) -> None:
        self._lost = error
        flight, self._flight = self._flight, deque()
        for sent in flight:
            if not sent.future.done():
                doubt = f"the commands from {sent.first} on may have been run: no answer came, and then {error}"
                sent.future.set_exception(SessionLost(doubt) if sent.doubt else error)
                sent.future.exception()  # the caller may look at the first of them only

    def _keep_within(self, timeout_ms: int) -> None:
        self.timeout_ms = timeout_ms
        self._keeping.cancel()
        self._keeping = self._runtime.call_later(timeout_ms / 6000, self._keep_alive)

    def _keep_alive(self) -> None:
        self._keeping = self._runtime.call_later(self.timeout_ms / 6000, self._keep_alive)
        if self.session and not self._flight:
            self._transport.keep_alive(self.session, self.acked, lambda _answer, _error: None)


def _final(error: RequestRejected, session: int, first: int) -> GroupError:
    """Return the error for all batches after a rejected one."""
    if error.outcome is Outcome.SESSION_UNKNOWN:
        return SessionLost(f"session {session} has ended: it expired, or the group began anew")
    if error.outcome is Outcome.SEQUENCE_GAP:
        return SessionLost(f"session {session} is at {error.detail}, before what it had answered: another state")
    if error.outcome is Outcome.RESULT_DROPPED:
        return SessionLost(f"the commands from {first} on were run, and their result is kept no longer")
    return error
