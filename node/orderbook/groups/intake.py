"""Passes requests to the log.

Requests wait in the member's ``LogQueue``. The leader appends them. Another member forwards them to the leader, where
they wait again, together with those of all members.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from orderbook.groups.fair_queue import Budgets
from orderbook.groups.frames import FrameKind, Transport
from orderbook.groups.leadership import Leadership
from orderbook.groups.log_queue import LogQueue, Pending
from orderbook.groups.options import ReplicaOptions
from orderbook.groups.proposals import Proposals
from orderbook.groups.state import Applied
from orderbook.runtime import Runtime
from orderbook.sessions.envelope import decode_request


class Intake:
    def __init__(
        self, runtime: Runtime, options: ReplicaOptions, own: int, leadership: Leadership, transport: Transport
    ) -> None:
        self._runtime = runtime
        self._own = own
        self._leadership = leadership
        self._transport = transport
        self._longest_wait = options.proposal_timeout / 2
        self._budgets = Budgets(options.max_pending_bytes)
        self._queue = LogQueue(options.most_ahead, runtime.monotonic)
        self._leader = 0
        self._has_others = False  # requests of other members
        self.proposals = Proposals(self._budgets, self._queue, runtime.monotonic)

    def has_turn(self) -> bool:
        """Return whether ``turn`` has something to do."""
        return self._queue.has_turn()

    def turn(self, leader: int) -> None:
        """Append or forward the requests that the queue lets through. ``leader`` is the known leader, or 0."""
        if leader != self._leader:
            self._leader = leader
            self._queue.follow(leads=leader == self._own)
        if self._has_others and leader != self._own:
            self._reject_others()
        while pending := self._queue.take():
            if leader == self._own:
                self._append(pending)
            else:
                send = partial(self._transport.send, leader, FrameKind.PROPOSE, now=True)
                self.proposals.forward(pending, leader, send)

    def forwarded(self, sender: int, requests: list[bytes]) -> None:
        """Queue the requests of another member. Raises ValueError and UnknownFormat if one of them is malformed."""
        now = self._runtime.monotonic()
        self._has_others = True
        for header, encoded in [(decode_request(encoded).header, encoded) for encoded in requests]:  # all or none
            pending = Pending(header.principal, sender, header.request, encoded, now)
            if self._budgets.take(pending.principal, pending.size):
                self._queue.add(pending)
            else:
                self._transport.send(sender, FrameKind.PROPOSED, [[pending.request, "over_budget"]])

    def applied(self, applied: Applied | None, seconds: float) -> None:
        """Update the queue after an entry was applied in ``seconds``. None stands for an entry of Raft itself."""
        if applied is not None:
            self._queue.over(applied.origin, applied.request, seconds)

    def tick(self, now: float) -> None:
        """Reject requests that have waited for half of their timeout, before the clients repeat them."""
        late = self._queue.late(now - self._longest_wait)
        if late:
            self._reject(late, "overloaded")

    def stop(self) -> None:
        """End all requests with an error."""
        self._reject_others()
        self.proposals.stop()

    def _reject_others(self) -> None:
        """Reject the requests of other members, because this member isn't the leader."""
        self._has_others = False
        self._reject(self._queue.take_others(self._own), "no_leader")

    def _append(self, pending: list[Pending]) -> None:
        places = self._leadership.propose([one.encoded for one in pending])
        if isinstance(places, str):
            self._reject(pending, places)
            return
        for one in pending:
            one.leader = self._own
        self._answer(pending, places)

    def _reject(self, pending: list[Pending], reason: str) -> None:
        for one in pending:
            self._queue.over(one.sender, one.request)
        self._answer(pending, [(reason,)] * len(pending))

    def _answer(self, pending: list[Pending], answers: list[tuple[Any, ...]]) -> None:
        """Tell each member where its requests are in the log, or why they aren't."""
        by_sender: dict[int, list[list[Any]]] = {}
        for one, answer in zip(pending, answers, strict=True):
            by_sender.setdefault(one.sender, []).append([one.request, *answer])
            if one.sender != self._own:
                self._budgets.give_back(one.principal, one.size)
        for sender, answered in by_sender.items():
            if sender == self._own:
                self.proposals.proposed(answered)
            else:
                self._transport.send(sender, FrameKind.PROPOSED, answered)
