"""Requests that this member has accepted, until they are answered.

A request is sent to the leader, which returns its place (term, index) in the log. The answer comes from this member's
own state, when it applies the entry. Each request ends in exactly one way:

========================================================  ========================================================
event                                                     result
========================================================  ========================================================
this member applies the entry of the request              the answer
the principal exceeds its budget                          Unavailable
the leader rejects the request, or there is no leader     Unavailable
an entry of another term is committed at its place        Unavailable: the request was overwritten
another leader, or the connection to the leader breaks    OutcomeUnknown, unless the request has a place in the log
its deadline passes, or this member stops                 OutcomeUnknown if it was sent to a leader, or Unavailable
a snapshot replaces the log at its place                  OutcomeUnknown
========================================================  ========================================================
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from orderbook.groups.fair_queue import Budgets
from orderbook.groups.log_queue import LogQueue, Pending
from orderbook.groups.state import Applied
from orderbook.groups.statistics import Histogram
from orderbook.sessions.envelope import EntryType
from orderbook.sessions.errors import GroupError, OutcomeUnknown, Unavailable

PROPOSE_BYTES = 1 << 20  # of the requests in a frame; a larger request gets its own frame

_ORDERS = (EntryType.COMMANDS, EntryType.PLAIN_COMMANDS, EntryType.KEYED_COMMANDS)


class Proposals:
    """The requests of one member. ``budgets`` limits their size. In ``queue`` they wait to be sent to the leader."""

    def __init__(self, budgets: Budgets, queue: LogQueue, monotonic: Callable[[], float]) -> None:
        self._budgets = budgets
        self._queue = queue
        self.answered = 0  # statistics: requests by result
        self.unavailable = 0
        self.outcome_unknown = 0
        self.order_seconds = Histogram()  # from the arrival of a batch of commands to its answer
        self._monotonic = monotonic
        self._next = 1
        self._pending: dict[int, Pending] = {}
        self._by_index: dict[int, list[Pending]] = {}

    def __len__(self) -> int:
        return len(self._pending)

    @property
    def waiting_bytes(self) -> int:
        """The size of all requests without an answer, including those of other members."""
        return self._budgets.held

    def next_request(self) -> int:
        """Return a number for a new request."""
        request = self._next
        self._next += 1
        return request

    def start_at(self, request: int) -> None:
        """Continue at a higher number, so that the numbers of an earlier process aren't used again."""
        self._next = max(self._next, request)

    def add(self, pending: Pending) -> None:
        """Raises Unavailable if the principal exceeds its budget."""
        if not self._budgets.take(pending.principal, pending.size):
            raise Unavailable("over_budget")
        self._pending[pending.request] = pending
        self._queue.add(pending)

    def forward(self, waiting: list[Pending], leader: int, send: Callable[[list[bytes]], bool]) -> None:
        """Forward requests to the leader in as few frames as possible. A leader id of 0 means that none is known."""
        for frame in _in_frames(waiting):
            if leader and send([pending.encoded for pending in frame]):
                for pending in frame:
                    pending.leader = leader
            else:
                for pending in frame:
                    self.refused(pending.request, Unavailable("no_leader"))

    def proposed(self, answers: list[Any]) -> None:
        """Process answers of the leader: [request, term, index], or [request, reason] for a rejected request."""
        for request, *place in answers:
            if len(place) == 2:
                self.placed(request, int(place[0]), int(place[1]))
            else:
                reason = place[0] if place[0] in Unavailable.REASONS else "no_leader"
                self.refused(request, Unavailable(reason))

    def placed(self, request: int, term: int, index: int) -> None:
        pending = self._pending.get(request)
        if pending is not None and not pending.term:
            pending.term, pending.index = term, index
            self._by_index.setdefault(index, []).append(pending)

    def refused(self, request: int, error: GroupError) -> None:
        pending = self._pending.get(request)
        if pending is not None:
            self._finish(pending, None, error)

    def applied(self, applied: Applied) -> None:
        """Answer a request of this member, because its entry was applied."""
        pending = self._pending.get(applied.request)
        if pending is not None:
            self._finish(pending, applied, None)

    def committed(self, index: int, term: int) -> None:
        """End the requests at ``index`` that have another term, because they were overwritten."""
        if index in self._by_index:
            for pending in list(self._by_index[index]):
                if pending.term != term:
                    self._finish(pending, None, Unavailable("superseded"))

    def leader_changed(self, leader: int) -> None:
        """End the requests that a previous leader has not confirmed. They may be in its log."""
        for pending in list(self._pending.values()):
            if pending.leader not in (0, leader) and not pending.term:
                self._finish(pending, None, OutcomeUnknown("the leader changed"))

    def leader_lost(self, leader: int) -> None:
        """End the unconfirmed requests after the connection to the leader broke. They may be in its log."""
        for pending in list(self._pending.values()):
            if pending.leader == leader and not pending.term:
                self._finish(pending, None, OutcomeUnknown("the connection to the leader broke"))

    def skipped_to(self, index: int) -> None:
        """End the requests up to ``index``, because a snapshot replaced the log there."""
        for pending in list(self._pending.values()):
            if pending.term and pending.index <= index:
                self._finish(pending, None, OutcomeUnknown("a snapshot replaced the log at the place of the request"))

    def expire(self, now: float) -> None:
        for pending in list(self._pending.values()):
            if pending.deadline <= now:
                never_sent = pending.leader == 0
                self._finish(
                    pending, None, Unavailable("deadline") if never_sent else OutcomeUnknown("no answer in time")
                )

    def stop(self) -> None:
        for pending in list(self._pending.values()):
            never_sent = pending.leader == 0
            self._finish(pending, None, Unavailable("stopped") if never_sent else OutcomeUnknown("this member stopped"))

    def _finish(self, pending: Pending, applied: Applied | None, error: GroupError | None) -> None:
        if self._pending.pop(pending.request, None) is None:
            return  # ended by the callback of another request
        pending.ended = True
        self._budgets.give_back(pending.principal, pending.size)
        if applied is None:
            self._queue.over(pending.sender, pending.request)
        if pending.term:
            there = self._by_index[pending.index]
            there.remove(pending)
            if not there:
                del self._by_index[pending.index]
        pending.done(applied, error)
        if applied is not None:
            self.answered += 1
            if applied.type in _ORDERS:
                self.order_seconds.observe(self._monotonic() - pending.began)
        elif isinstance(error, Unavailable):
            self.unavailable += 1
        else:
            self.outcome_unknown += 1


def _in_frames(waiting: list[Pending]) -> list[list[Pending]]:
    """Divide requests into lists of at most ``PROPOSE_BYTES``, in order."""
    frames: list[list[Pending]] = []
    size = 0
    for pending in waiting:
        if not frames or size + len(pending.encoded) > PROPOSE_BYTES:
            frames.append([])
            size = 0
        frames[-1].append(pending)
        size += len(pending.encoded)
    return frames
