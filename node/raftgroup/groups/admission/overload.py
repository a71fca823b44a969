"""Which requests a member rejects at once, because they arrive faster than the group executes them.

A queue would only make all answers late. So a small batch of commands is rejected if all of these are true:

1. The member has more small batches without an answer than it answers in ``BACKLOG_SECONDS``, and more than
   ``LEAST_BACKLOG``. This counts them wherever they wait: here, at the leader, or in the log. An urgent batch has
   twice this limit, so it is rejected last.
2. The last answer to its principal took longer than ``LATE_SECONDS``. The fair queue answers a principal that sends
   little in time, so a flood of others doesn't get it rejected.
3. The principal still waits for another answer. So each principal makes progress, and its sessions don't expire.
4. Answers have been late for ``LATE_TICKS``. After a short stall, the member catches up without a rejection.

The later batches of that session are rejected too, until its client sends the missing number again, and for at most
``GAP_SECONDS``. The group could not execute them, so they would only occupy the log.

Other requests, such as keep-alives and large batches, are limited only by their budgets and their timeout. Clients that
send large batches keep the queue full on purpose, and wait for the answers.
"""

from __future__ import annotations

from collections import deque

from raftgroup.sessions.envelope import Request

BACKLOG_SECONDS = 0.2
LEAST_BACKLOG = 128
LATE_SECONDS = 0.1
LATE_TICKS = 3
GAP_SECONDS = 0.5
RATE_TICKS = 10  # over which the rate of answers is measured


class Overload:
    """Counts the small batches of a member's clients, from ``admit`` to ``ended``."""

    def __init__(self, now: float) -> None:
        self._backlog = 0
        self._limit: float = LEAST_BACKLOG
        self._waiting: dict[str, int] = {}  # the backlog by principal
        self._late: set[str] = set()
        self._late_ticks = 0
        self._gaps: dict[tuple[str, int], tuple[int, float]] = {}  # by principal and session: number, time
        self._answered = 0
        self._ticks = deque([(now, 0)], maxlen=RATE_TICKS)  # the time, and ``_answered``

    @property
    def is_behind(self) -> bool:
        """Whether the backlog has reached half of its limit, or batches were rejected in the last ``GAP_SECONDS``."""
        return self._backlog >= self._limit / 2 or bool(self._gaps)

    def admit(self, principal: str, request: Request, urgent: bool, now: float) -> bool:
        """Count a batch and return True, or return False if it must be rejected."""
        if self._gaps and (gap := self._gaps.get((principal, request.session))) is not None:
            if request.first > gap[0] > request.acked:
                return False
            del self._gaps[principal, request.session]
        waiting = self._waiting.get(principal, 0)
        is_late = self._late_ticks >= LATE_TICKS and principal in self._late
        if is_late and waiting and self._backlog >= (2 * self._limit if urgent else self._limit):
            if request.session:
                self._gaps[principal, request.session] = request.first, now
            return False
        self._waiting[principal] = waiting + 1
        self._backlog += 1
        return True

    def ended(self, principal: str, batches: int, seconds: float | None) -> None:
        """Count batches that were answered after ``seconds``, or have failed."""
        self._backlog -= batches
        if left := self._waiting.pop(principal) - batches:
            self._waiting[principal] = left
        if seconds is not None:
            self._answered += batches
            if seconds > LATE_SECONDS:
                self._late.add(principal)
            else:
                self._late.discard(principal)

    def tick(self, now: float) -> None:
        """Adjust the limit to the rate of answers, and forget what is over."""
        since, answered = self._ticks[0]
        self._ticks.append((now, self._answered))
        if now > since:
            self._limit = max(BACKLOG_SECONDS * (self._answered - answered) / (now - since), LEAST_BACKLOG)
        if self._backlog < self._limit / 2:
            self._late.clear()
        self._late_ticks = self._late_ticks + 1 if self._late else 0
        self._gaps = {session: gap for session, gap in self._gaps.items() if now < gap[1] + GAP_SECONDS}
