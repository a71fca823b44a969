"""The way of a request from its arrival at a member to its answer.

A request waits in the member's ``LogQueue``, and leaves it as a part of a proposal. The leader appends the proposal.
Another member forwards it to the leader, where it waits again, together with those of all members. The leader returns
its position (term, index) in the log. The answer comes from this member's own state, when it applies the entry.

Each request ends in exactly one way:

========================================================  ========================================================
event                                                     result
========================================================  ========================================================
this member applies the entry of the request              the answer
the principal exceeds its budget, or see ``overload``     Unavailable
it waits in a queue for half of its timeout               Unavailable
the leader rejects the request, or there is no leader     Unavailable
an entry of another term is committed at its position     Unavailable: the request was overwritten
another leader, or the connection to the leader breaks    OutcomeUnknown, unless the request has a position in the log
its deadline passes, or this member stops                 OutcomeUnknown if it was sent to a leader, or Unavailable
a snapshot replaces the log at its position               OutcomeUnknown
========================================================  ========================================================
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from raftgroup.groups.admission.fair_queue import Budgets
from raftgroup.groups.admission.group_commit import GroupCommit
from raftgroup.groups.admission.log_queue import JOINED_BYTES, REQUEST_BYTES, Accepted, Done, LogQueue, Pending
from raftgroup.groups.admission.overload import Overload
from raftgroup.groups.frames import FrameKind, Transport
from raftgroup.groups.leader.leadership import Leadership
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.statistics import Histogram
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import (
    COMMAND_TYPES,
    MAX_BODY_BYTES,
    MAX_COMMANDS,
    EntryType,
    Proposal,
    Request,
    decode_proposal,
    is_joinable,
)
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result

PROPOSE_BYTES = 1 << 20  # of the proposals in a frame; a larger proposal gets its own frame

Executed = tuple[Proposal, list[Result], float]  # with the results that aren't answered yet, and the seconds it took


class Proposals:
    """The requests and proposals that wait at the member ``own``."""

    def __init__(
        self,
        runtime: Runtime,
        options: ReplicaOptions,
        own: int,
        leadership: Leadership,
        transport: Transport,
        group_commit: GroupCommit,
    ) -> None:
        self.answered = 0  # statistics: requests by result
        self.unavailable = 0
        self.outcome_unknown = 0
        self.request_seconds = Histogram()  # from the arrival of a batch of commands to its answer
        self.is_behind = False  # that of ``Overload`` at the last tick
        self._monotonic = runtime.monotonic
        self._timeout = options.proposal_timeout
        self._own = own
        self._leadership = leadership
        self._transport = transport
        self._budgets = Budgets(options.max_pending_bytes)
        self._overload = Overload(runtime.monotonic())
        self._queue = LogQueue(runtime, options, own, group_commit)
        self._leader = self._term = 0
        self._has_others = False  # the queue may contain proposals of other members
        self._sent: dict[int, Pending] = {}  # own proposals that were passed to a leader, by number
        self._by_index: dict[int, list[int]] = {}  # their numbers, by their position in the log

    def __len__(self) -> int:
        return len(self._sent)

    @property
    def waiting_bytes(self) -> int:
        """The size of all requests without an answer, including those of other members."""
        return self._budgets.held

    # --- into the queue -----------------------------------------------------------------------------------------------

    def add(
        self,
        principal: str,
        role: int,
        request: Request,
        done: Done,
        metadata: dict[str, str] | None,
        urgent: bool = False,
    ) -> None:
        """Queue a request of a client. Raises ValueError if it is too large."""
        size = len(request.body)
        if size > MAX_BODY_BYTES or request.commands > MAX_COMMANDS:
            raise ValueError(
                f"a request may have at most {MAX_COMMANDS} commands and {MAX_BODY_BYTES} bytes, "
                f"not {request.commands} and {size}"
            )
        size += REQUEST_BYTES
        now, joinable = self._monotonic(), is_joinable(request, metadata)
        if joinable and not self._overload.admit(principal, request, urgent, now):
            self.fail(done, Unavailable("overloaded"))
        elif self._budgets.take(principal, size) or self._take_reserve(principal, size, [request]):
            self._queue.add(Accepted(principal, size, now, joinable, role, request, metadata, done))
        else:
            if joinable:
                self._overload.ended(principal, 1, None)
            self.fail(done, Unavailable("over_budget"))

    def forwarded(self, sender: int, proposals: list[bytes]) -> None:
        """Queue the proposals of another member. Raises ValueError and UnknownFormat if one of them is malformed."""
        now = self._monotonic()
        self._has_others = True
        for proposal, encoded in [(decode_proposal(encoded), encoded) for encoded in proposals]:  # all or none
            principal, number, requests = proposal.principal, proposal.number, proposal.requests
            size = 0
            for request in requests:
                size += REQUEST_BYTES + len(request.body)
            if self._budgets.take(principal, size) or self._take_reserve(principal, size, requests):
                joinable = is_joinable(requests[0], proposal.metadata)
                self._queue.add(Pending(principal, size, now, joinable, proposal.origin, number, encoded, []))
            else:
                self._transport.send(sender, FrameKind.PROPOSED, [[number, "over_budget"]])

    def _take_reserve(self, principal: str, size: int, requests: list[Request]) -> bool:
        """Let a small request without a session exceed the budget, so that a client can stop what its batches began.

        The member that receives such requests must limit their number for each principal.
        """
        is_exempt = any(each.type is not EntryType.COMMANDS and is_joinable(each, None) for each in requests)
        return is_exempt and self._budgets.take(principal, size, is_exempt=True)

    # --- into the log -------------------------------------------------------------------------------------------------

    def has_work(self) -> bool:
        """Return whether ``turn`` has something to do."""
        return self._queue.can_take()

    def turn(self, leader: int, term: int) -> None:
        """Append or forward what the queue lets through. ``leader`` is the known leader of ``term``, or 0."""
        leads = leader == self._own
        if leader != self._leader or term != self._term:
            self._leader, self._term = leader, term
            self._queue.follow(leads=leads)
        if self._has_others and not leads:
            self._reject_others()
        while taken := self._queue.take():
            for pending in taken:
                if pending.origin == self._own:
                    pending.leader = leader
                    self._sent[pending.number] = pending
            if leads:
                self._append(taken)
            else:
                self._forward(taken, leader)

    def _append(self, taken: list[Pending]) -> None:
        entries = _in_entries(taken)
        try:
            positions = self._leadership.propose([[pending.encoded for pending in entry] for entry in entries])
        except Unavailable as error:
            self._reject(taken, error.reason)
        else:
            self._report([(each, at) for entry, at in zip(entries, positions, strict=True) for each in entry])

    def _forward(self, taken: list[Pending], leader: int) -> None:
        for frame in _in_frames(taken):
            encoded = [pending.encoded for pending in frame]
            if not (leader and self._transport.send(leader, FrameKind.PROPOSE, encoded, now=True)):
                self._reject(frame, "no_leader")

    def _reject_others(self) -> None:
        """Reject the proposals of other members, because this member isn't the leader."""
        self._has_others = False
        waiting = self._queue.take_all()
        for queued in waiting:
            if isinstance(queued, Accepted):
                self._queue.add(queued)
        self._reject([queued for queued in waiting if isinstance(queued, Pending)], "no_leader")

    def _reject(self, rejected: Sequence[Accepted | Pending], reason: str) -> None:
        for queued in rejected:
            if isinstance(queued, Accepted):
                self._release(queued, 1)
                self.fail(queued.done, Unavailable(reason))
            else:
                self._queue.failed(queued.origin, queued.number)
        self._report([(queued, (reason,)) for queued in rejected if isinstance(queued, Pending)])

    def _report(self, outcomes: Sequence[tuple[Pending, tuple[Any, ...]]]) -> None:
        """Tell each member where its proposals are in the log, or why they aren't."""
        by_origin: dict[int, list[list[Any]]] = {}
        for pending, outcome in outcomes:
            if pending.origin == self._own:
                self._note_outcome(pending.number, outcome)
            else:
                by_origin.setdefault(pending.origin, []).append([pending.number, *outcome])
                self._budgets.give_back(pending.principal, pending.size)
        for origin, answers in by_origin.items():
            self._transport.send(origin, FrameKind.PROPOSED, answers)

    def proposed(self, answers: list[Any]) -> None:
        """Process answers of the leader: [number, term, index], or [number, reason] for a rejected proposal."""
        for number, *outcome in answers:
            self._note_outcome(number, outcome)

    def _note_outcome(self, number: int, outcome: Sequence[Any]) -> None:
        pending = self._sent.get(number)
        if len(outcome) != 2:
            (reason,) = outcome
            self._end(number, Unavailable(reason if reason in Unavailable.REASONS else "no_leader"))
        elif pending is not None and not pending.term:
            pending.term, pending.index = int(outcome[0]), int(outcome[1])
            self._by_index.setdefault(pending.index, []).append(number)

    # --- answers ------------------------------------------------------------------------------------------------------

    def answer(self, proposal: Proposal, results: list[Result]) -> None:
        """Pass the next results of a proposal to their clients, if these wait here."""
        if proposal.origin == self._own and (pending := self._sent.get(proposal.number)) is not None:
            unanswered = pending.unanswered
            for result in results:
                if unanswered:  # a callback may have stopped this member
                    unanswered.pop()(result, None)

    def applied(self, executed: list[Executed]) -> None:
        """Answer and end proposals that were applied. The time of answering is charged to their principals too."""
        now, leads = self._monotonic(), self._leader == self._own
        for proposal, results, seconds in executed:
            if proposal.origin == self._own:
                self.answer(proposal, results)
                began, now = now, self._monotonic()
                self._queue.applied(proposal.origin, proposal.number, seconds + now - began, now)
                if (pending := self._remove(proposal.number, now)) is not None:
                    requests = proposal.requests
                    self.answered += len(requests)
                    if requests[0].type in COMMAND_TYPES:
                        self.request_seconds.observe(now - pending.began, len(requests))
            elif leads:
                self._queue.applied(proposal.origin, proposal.number, seconds, now)

    # --- errors -------------------------------------------------------------------------------------------------------

    def committed(self, index: int, term: int) -> None:
        """End the proposals at ``index`` that have another term, because they were overwritten."""
        for number in self._by_index.pop(index, ()):
            if number in self._sent and self._sent[number].term != term:
                self._end(number, Unavailable("superseded"))

    def leader_changed(self, leader: int) -> None:
        """End the proposals that a previous leader has not confirmed. They may be in its log."""
        for pending in list(self._sent.values()):
            if pending.leader != leader and not pending.term:
                self._end(pending.number, OutcomeUnknown("the leader changed"))

    def leader_lost(self, leader: int) -> None:
        """End the unconfirmed proposals after the connection to the leader broke. They may be in its log."""
        for pending in list(self._sent.values()):
            if pending.leader == leader and not pending.term:
                self._end(pending.number, OutcomeUnknown("the connection to the leader broke"))

    def skipped_to(self, index: int) -> None:
        """End the proposals up to ``index``, because a snapshot replaced the log there."""
        for pending in list(self._sent.values()):
            if pending.term and pending.index <= index:
                self._end(pending.number, OutcomeUnknown("a snapshot replaced the log at the outcome of the request"))

    def tick(self, now: float) -> None:
        """End the requests that have waited for too long."""
        for pending in list(self._sent.values()):
            if pending.began + self._timeout <= now:
                self._end(pending.number, OutcomeUnknown("no answer in time"))
        self._overload.tick(now)
        self.is_behind = self._overload.is_behind
        self._reject(self._queue.tick(now), "overloaded")

    def stop(self) -> None:
        """End all requests with an error."""
        self._reject_others()
        for number in list(self._sent):
            self._end(number, OutcomeUnknown("this member stopped"))
        self._reject(self._queue.take_all(), "stopped")

    def fail(self, done: Done, error: GroupError) -> None:
        """End a request with an error, and count it."""
        if isinstance(error, Unavailable):
            self.unavailable += 1
        else:
            self.outcome_unknown += 1
        done(None, error)

    def _end(self, number: int, error: GroupError) -> None:
        pending = self._remove(number)
        if pending is None:
            return
        if pending.leader != self._own:  # otherwise it occupies the log until it is applied
            self._queue.failed(self._own, number)
        while pending.unanswered:
            self.fail(pending.unanswered.pop(), error)

    def _remove(self, number: int, answered_at: float | None = None) -> Pending | None:
        pending = self._sent.pop(number, None)
        if pending is not None:
            self._release(pending, pending.requests, None if answered_at is None else answered_at - pending.began)
            if number in (numbers := self._by_index.get(pending.index, [])):
                numbers.remove(number)
                if not numbers:
                    del self._by_index[pending.index]
        return pending

    def _release(self, own: Accepted | Pending, requests: int, seconds: float | None = None) -> None:
        """Stop counting requests of this member's clients, which were answered after ``seconds`` or have failed."""
        self._budgets.give_back(own.principal, own.size)
        if own.is_joinable:
            self._overload.ended(own.principal, requests, seconds)


def _in_entries(proposals: list[Pending]) -> list[list[Pending]]:
    """Divide proposals into entries, in order."""
    entries: list[list[Pending]] = []
    bytes_left = 0
    for pending in proposals:
        if not pending.is_joinable or pending.size > bytes_left:
            entries.append([])
            bytes_left = JOINED_BYTES if pending.is_joinable else 0
        entries[-1].append(pending)
        bytes_left -= pending.size
    return entries


def _in_frames(proposals: list[Pending]) -> list[list[Pending]]:
    """Divide proposals into lists of at most ``PROPOSE_BYTES``, in order."""
    frames: list[list[Pending]] = []
    bytes_left = 0
    for pending in proposals:
        if len(pending.encoded) > bytes_left:
            frames.append([])
            bytes_left = PROPOSE_BYTES
        frames[-1].append(pending)
        bytes_left -= len(pending.encoded)
    return frames
