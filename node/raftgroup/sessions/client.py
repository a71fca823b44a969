"""The client's half of a session: send batches of commands so that the group executes each one exactly once.

Rules:

1. The commands of a session are numbered. Batches are sent in order, up to ``window`` of them at a time, and sent again
   until the group answers. The group executes a batch once, however often it arrives.
2. A batch is sent again if a node could not take it (``Unavailable``), if its answer was lost (``OutcomeUnknown``), or
   if it overtook an earlier batch (``SEQUENCE_GAP``).
3. If the session ends, for example because the client was disconnected for too long, the client waits for the answers
   to everything that it has sent. Then it opens a new session for the batches that were certainly not executed. The
   others fail with ``OutcomeUnknown``, and are never sent again.
4. Waiting batches never time out, but their total size is limited to ``max_waiting_bytes``. Further ones fail with
   ``Unavailable("overloaded")``.
5. If a node is overloaded, the client waits for all outstanding replies. Then it starts again with a window of one
   batch, which grows by one with each answer. Repeating the whole window would add to the overload.
6. A caller can remove commands from a batch while it was certainly not executed, see ``submit``. Such a batch stays in
   the queue while ``can_send`` returns False. It is not sent for the first time while an earlier one is being retried.

A session can also be continued by another process, see ``resume``.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple, Protocol

from msgspec import Struct

from raftgroup.backoff import Backoff
from raftgroup.runtime import Runtime, Timer
from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome
from raftgroup.tracing import Context

_RETRIED = (Outcome.SEQUENCE_GAP, Outcome.SESSION_UNKNOWN)
_NUMBER_NOT_USED = (Outcome.NOT_OWNER, Outcome.NOT_PERMITTED, Outcome.MALFORMED, Outcome.DEMOTED, Outcome.REVOKED)

Answered = Callable[[Any, GroupError | None], None]
Finalize = Callable[[], tuple[int, bytes]]


class SessionLost(OutcomeUnknown):
    """A resumed session has ended. Commands without an answer may have been executed; the message says which."""


class Opened(NamedTuple):
    """A new session. The group may grant another timeout than the client has asked for."""

    session: int
    timeout_ms: int


class SessionTransport(Protocol):
    """Sends requests to a group: to the member in this process, or to a node over a connection.

    Each method calls ``done`` exactly once: with an answer, or with RequestRejected, Unavailable or OutcomeUnknown.
    Requests arrive in the order of the calls, as long as none fails.
    """

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None: ...

    def send_batch(
        self,
        session: int,
        first: int,
        commands: int,
        acked: int,
        body: bytes,
        done: Answered,
        context: Context | None = None,
    ) -> None:
        """Send the commands ``first`` to ``first + commands - 1``. The results up to ``acked`` are no longer needed."""
        ...

    def keep_alive(self, session: int, acked: int, done: Answered) -> None: ...

    def close_session(self, session: int, done: Answered) -> None: ...


class _Batch(Struct):
    commands: int
    body: bytes
    done: Answered
    context: Context | None
    finalize: Finalize | None
    first: int = 0
    attempt: int = 0  # the last one in this session; 0 before the first
    outstanding: int = 0  # attempts without an answer
    lost_answer: bool = False  # an attempt ended in OutcomeUnknown
    has_failed: bool = False  # an attempt ended in any error
    answered: bool = False

    @property
    def may_be_executed(self) -> bool:
        return self.lost_answer or self.outstanding > 0


class SessionClient:
    """Sends batches in a session. It opens the session with the first batch, and a new one if the session ends.

    Without ``keeps_alive``, the caller must keep the session alive. A proxy does that for all its sessions at once.
    """

    def __init__(
        self,
        runtime: Runtime,
        transport: SessionTransport,
        *,
        timeout_ms: int = 30_000,
        cancel_on_close: bool = False,
        window: int = 64,
        max_waiting_bytes: int = 64 << 20,
        can_send: Callable[[], bool] = lambda: True,
        keeps_alive: bool = True,
    ) -> None:
        self.session = 0  # its id, or 0 if none is open
        self.timeout_ms = timeout_ms  # as the group has granted it
        self.retries = 0  # batches that were sent more than once, for statistics
        self.is_over_budget = False  # this was the reason for the last retry, and no answer has arrived since then
        self._runtime = runtime
        self._transport = transport
        self._can_send = can_send
        self._keeps_alive = keeps_alive
        self._requested_timeout_ms = timeout_ms
        self._cancel_on_close = cancel_on_close
        self._window = self._max_window = window
        self._is_overloaded = False  # a node has reported this since the last resend
        self._max_waiting_bytes = max_waiting_bytes
        self._waiting_bytes = 0  # of batches without an answer
        self._next_number = 1
        self._acked = 0
        self._is_resumed = False
        self._flight: deque[_Batch] = deque()  # sent batches, starting with the oldest unanswered one
        self._queue: deque[_Batch] = deque()  # not numbered yet
        self._attempt = 1  # incremented for each resend; errors of earlier attempts trigger no retry
        self._opening = False
        self._lost: RequestRejected | None = None  # why the session has ended, while answers are outstanding
        self._ended: GroupError | None = None  # the error of all further batches
        self._backoff = Backoff(runtime.random)
        self._retry: Timer | None = None
        self._keeping_alive: Timer | None = None
        self._answered_at = runtime.monotonic()

    @property
    def acked(self) -> int:
        """The group may drop the results up to this command."""
        return self._acked

    @property
    def unanswered(self) -> int:
        """The number of batches without an answer."""
        return len(self._queue) + sum(not batch.answered for batch in self._flight)

    def submit(
        self,
        commands: int,
        body: bytes,
        done: Answered,
        context: Context | None = None,
        finalize: Finalize | None = None,
    ) -> None:
        """Execute a batch exactly once. ``done`` is called with its answer, or with the error.

        ``finalize`` is called just before the batch is sent for the first time, and before a retry if neither this
        batch nor a later one can have been executed. It returns the number and the body of the commands that are still
        wanted. If none is, the batch fails with Unavailable.

        Raises ValueError if a log entry can't contain the batch.
        """
        if not 1 <= commands <= MAX_COMMANDS:
            raise ValueError(f"a batch must have 1 to {MAX_COMMANDS} commands, not {commands}")
        if len(body) > MAX_BODY_BYTES:
            raise ValueError(f"a batch can have at most {MAX_BODY_BYTES} bytes, not {len(body)}")
        if self._ended is not None:
            done(None, self._ended)
            return
        if self._waiting_bytes + len(body) > self._max_waiting_bytes:
            done(None, Unavailable("overloaded"))
            return
        self._waiting_bytes += len(body)
        self._queue.append(_Batch(commands, body, done, context, finalize))
        self._advance()

    def reserve(self, done: Callable[[Opened | None, GroupError | None], None]) -> None:
        """Ask the group once for a new session, which the caller can store before it passes it to ``resume``."""
        self._transport.open_session(self._requested_timeout_ms, self._cancel_on_close, done)

    def resume(self, session: int, acked: int, timeout_ms: int) -> None:
        """Continue a session that was opened before, maybe by another process, after the command ``acked``.

        The caller must submit the same batches again, and call ``acknowledge`` when it has recorded their results. The
        group then returns the results of those that it has executed already.

        If a resumed session ends, all batches fail, and no new session is opened: the caller could not know which
        commands were executed in the old one.
        """
        self.session, self.timeout_ms = session, timeout_ms
        self._acked, self._next_number = acked, acked + 1
        self._is_resumed = True
        self._restart_timeout()
        self._schedule_keep_alive()

    def acknowledge(self, number: int) -> None:
        """Allow the group to drop the results up to command ``number``. Only resumed sessions need to call this."""
        self._acked = max(self._acked, number)

    def stop(self) -> None:
        """Send nothing more, but leave the session open, so that it can be resumed.

        Batches without an answer fail with OutcomeUnknown if they were sent, and with Unavailable if not.
        """
        self._ended = self._ended or Unavailable("stopped")
        for timer in (self._retry, self._keeping_alive):
            if timer is not None:
                timer.cancel()
        for batch in self._take_all():
            was_sent = batch.may_be_executed
            self._end(batch, None, OutcomeUnknown("the session was closed") if was_sent else Unavailable("stopped"))

    def close(self, done: Callable[[], None] = lambda: None) -> None:
        """Stop, and end the session. ``done`` is called when the group has answered, or can't be reached."""
        self.stop()
        if self.session:
            self._transport.close_session(self.session, lambda _answer, _error: done())
        else:
            done()

    def reconnected(self) -> None:
        """Send the batches without an answer now. Call it after a new connection, or when ``can_send`` changes."""
        self._backoff.reset()
        if self._keeping_alive is not None:  # the disconnection may have used up most of the timeout
            self._keep_alive()
        if self._retry is not None:
            self._retry.cancel()
            self._retry = None
            self._resend()
        elif self._queue:
            self._advance()

    # --- sending ------------------------------------------------------------------------------------------------------

    def _is_blocked(self) -> bool:
        """Whether sending is blocked: a retry is scheduled, or the session is being opened or has ended."""
        return self._retry is not None or self._opening or self._ended is not None or self._lost is not None

    def _advance(self) -> None:
        if not self.session:
            if (self._queue or self._flight) and not self._is_blocked():
                self._open()
            return
        while self._queue and len(self._flight) < self._window and not self._is_blocked():
            batch = self._queue[0]
            if batch.finalize is not None:
                if not self._can_send() or (self._flight and self._flight[0].has_failed and not batch.has_failed):
                    return
                self._waiting_bytes -= len(batch.body)
                batch.commands, batch.body = batch.finalize()
                self._waiting_bytes += len(batch.body)
            self._queue.popleft()
            if not batch.commands:
                self._end(batch, None, Unavailable("stopped"))
                continue
            batch.first = self._next_number
            self._next_number += batch.commands
            self._flight.append(batch)
            self._send(batch)

    def _open(self) -> None:
        self._opening = True

        def opened(answer: Opened | None, error: GroupError | None) -> None:
            self._opening = False
            if self._ended is not None:
                if answer is not None:
                    self._transport.close_session(answer.session, lambda _answer, _error: None)
                return
            if isinstance(error, RequestRejected):
                for batch in self._take_all():
                    self._end(batch, None, error)
                return
            if answer is None:
                self._retry_after(error)
                return
            self.session, self.timeout_ms = answer
            self._next_number = 1
            self._acked = 0
            self._restart_timeout()
            for batch in self._flight:
                batch.first = self._next_number
                batch.attempt = 0
                self._next_number += batch.commands
            self._schedule_keep_alive()
            self._resend()

        self._transport.open_session(self._requested_timeout_ms, self._cancel_on_close, opened)

    def _send(self, batch: _Batch) -> None:
        self.retries += batch.attempt > 0
        batch.attempt = self._attempt
        batch.outstanding += 1
        done = partial(self._on_reply, batch, self._attempt, self._flight[0].first)
        self._transport.send_batch(
            self.session, batch.first, batch.commands, self._acked, batch.body, done, batch.context
        )

    def _on_reply(self, batch: _Batch, attempt: int, unanswered: int, answer: Any, error: GroupError | None) -> None:
        """End an attempt. When it was sent, the group had executed everything before the command ``unanswered``."""
        batch.outstanding -= 1
        if not batch.answered and self._ended is None:
            if error is None:
                self._finish(batch, answer, None)
            else:
                self._on_error(batch, attempt, unanswered, error)
            if self._lost is not None:
                self._settle()

    def _on_error(self, batch: _Batch, attempt: int, unanswered: int, error: GroupError) -> None:
        if isinstance(error, RequestRejected):
            is_final = error.outcome not in _RETRIED
            is_behind = error.outcome is Outcome.SEQUENCE_GAP and error.detail < unanswered
            if error.outcome is Outcome.SESSION_UNKNOWN or is_behind or (is_final and self._is_resumed):
                self._lost = error
            elif is_final:
                if error.outcome in _NUMBER_NOT_USED:
                    self._lost = error  # the group would reject all later batches because of the gap
                executed = error.outcome is Outcome.RESULT_DROPPED
                self._finish(batch, None, OutcomeUnknown(str(error)) if executed or batch.may_be_executed else error)
                return
        batch.has_failed = True
        batch.lost_answer = batch.lost_answer or isinstance(error, OutcomeUnknown)
        if attempt == batch.attempt and self._lost is None:
            self._retry_after(error)

    def _finish(self, batch: _Batch, answer: Any, error: GroupError | None) -> None:
        self._restart_timeout()
        batch.answered = True
        if self._window < self._max_window:
            self._window += 1
        flight = self._flight
        while flight and flight[0].answered:
            done = flight.popleft()
            if not self._is_resumed:
                self._acked = done.first + done.commands - 1
        self._end(batch, answer, error)
        if self._queue:
            self._advance()

    def _end(self, batch: _Batch, answer: Any, error: GroupError | None) -> None:
        batch.answered = True
        self._waiting_bytes -= len(batch.body)
        batch.done(answer, error)

    def _take_all(self) -> list[_Batch]:
        """Remove and return all batches without an answer."""
        waiting = [batch for batch in (*self._flight, *self._queue) if not batch.answered]
        self._flight.clear()
        self._queue.clear()
        return waiting

    # --- the end of a session -----------------------------------------------------------------------------------------

    def _settle(self) -> None:
        """After the last outstanding answer, continue in a new session, or end a resumed one."""
        waiting = [batch for batch in self._flight if not batch.answered]
        if any(batch.outstanding for batch in waiting):
            return
        reason, self._lost = self._lost, None
        if self._is_resumed and reason is not None:
            self._end_resumed(_explain(reason, self.session))
            return
        self.session = 0
        self._flight = deque(batch for batch in waiting if not batch.lost_answer)
        for batch in waiting:
            if batch.lost_answer:
                self._end(batch, None, OutcomeUnknown("the session ended before a repeat was answered"))
        self._advance()

    def _end_resumed(self, reason: GroupError) -> None:
        self._ended = reason
        self.session = 0
        for batch in self._take_all():
            unknown = SessionLost(f"{reason}; the commands from {batch.first} on may have been executed")
            self._end(batch, None, unknown if batch.lost_answer else reason)

    # --- retries ------------------------------------------------------------------------------------------------------

    def _retry_after(self, error: GroupError | None) -> None:
        if not isinstance(error, RequestRejected):  # a gap only follows from the failure of an earlier batch
            reason = error.reason if isinstance(error, Unavailable) else ""
            self.is_over_budget = reason == "over_budget"
            self._is_overloaded |= reason == "overloaded"
        self._retry_later()

    def _retry_later(self) -> None:
        if self._retry is None:
            self._retry = self._runtime.call_later(self._backoff.next(), self._retry_now)

    def _retry_now(self) -> None:
        self._retry = None
        if self._is_overloaded and any(batch.outstanding for batch in self._flight):
            self._retry_later()
        else:
            self._resend()

    def _take_back(self) -> None:
        """Return the newest batches to the queue, as far as they were certainly not executed."""
        flight = self._flight
        while flight and not (flight[-1].answered or flight[-1].may_be_executed):
            self._next_number = flight[-1].first
            self._queue.appendleft(flight.pop())

    def _resend(self) -> None:
        """Send all batches without an answer again, in order. Stop at the first that fails immediately."""
        self._attempt += 1
        attempt = self._attempt
        if self.session and self._lost is None:
            if self._is_overloaded:
                self._is_overloaded, self._window = False, 1
            self._take_back()
            for batch in list(self._flight):
                if not batch.answered and attempt == self._attempt and not self._is_blocked():
                    self._send(batch)
        self._advance()

    def _restart_timeout(self) -> None:
        """The group has answered, so the timeout of the session starts again."""
        self._backoff.reset()
        self.is_over_budget = False
        self._answered_at = self._runtime.monotonic()

    def _schedule_keep_alive(self) -> None:
        if self._keeping_alive is not None:
            self._keeping_alive.cancel()
        if self._keeps_alive:
            self._keeping_alive = self._runtime.call_later(self.timeout_ms / 6000, self._keep_alive)

    def _keep_alive(self) -> None:
        """Send a keep-alive if no answer has arrived for a third of the timeout. Runs six times per timeout."""
        session = self.session
        if self._ended is not None or not session:
            return

        def done(_answer: Any, error: GroupError | None) -> None:
            if session != self.session or self._ended is not None:
                return
            if error is None:
                self._restart_timeout()
            elif isinstance(error, RequestRejected) and not self._flight and not self._queue:
                self._lost = error  # the next batch opens a new session
                self._settle()

        if self._runtime.monotonic() - self._answered_at >= self.timeout_ms / 3000:
            self._transport.keep_alive(self.session, self._acked, done)
        self._schedule_keep_alive()


def _explain(error: RequestRejected, session: int) -> GroupError:
    """Return the error for all batches of a resumed session after the group has rejected one."""
    if error.outcome is Outcome.SESSION_UNKNOWN:
        return SessionLost(f"session {session} has ended: it expired, or the group was recovered")
    if error.outcome is Outcome.SEQUENCE_GAP:
        return SessionLost(f"session {session} expects command {error.detail} again: the group has an older state")
    if error.outcome is Outcome.RESULT_DROPPED:
        return SessionLost(f"the commands from {error.detail} on were executed, but their results are no longer stored")
    return error
