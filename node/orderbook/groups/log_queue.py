"""Requests that wait to be appended to the log, in the order of a fair queue.

Entries can't be reordered once they are in the log. For fairness, the unapplied part of the log is kept short: requests
are let through only while those in progress take less than ``most_ahead`` seconds to apply. A new request waits for
these, and not for everything that others have sent. The time of a commit is added to this limit; otherwise the leader
would have nothing to apply while it waits for disks and networks.

While several principals send requests, each gets only a part of this limit. That can lower the rate of a principal with
large batches, but the others wait for less of its work.

The duration of a request is estimated from its size and from earlier requests of the same principal. When it was
applied, the principal is charged for the real duration.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf

from orderbook.groups.fair_queue import Account, FairQueue
from orderbook.groups.state import Applied
from orderbook.sessions.errors import GroupError

REQUEST_BYTES = 1000  # the overhead of a request costs as much as this many bytes of orders
FIRST_PACE = 1e-7  # seconds per byte, for a principal without applied entries
SHARE = 0.2  # of the limit, for one of several principals
SHARED_SECONDS = 1.0  # how long the share applies after a request of another principal
LEAST_PACE = 1e-9
_WEIGHT = 0.25  # of the newest entry in the pace and the latency
_WEIGHT_OF_MORE = 0.02  # of a latency above the average, which is usually an outlier

Done = Callable[[Applied | None, GroupError | None], None]


def _ignore(applied: Applied | None, error: GroupError | None) -> None:
    """Do nothing. The member that forwarded the request answers its client."""


class Pending:
    """A request that was not answered yet.

    ``sender`` is the member that accepted it, and ``request`` is its number there.
    """

    __slots__ = (
        "account",
        "began",
        "deadline",
        "done",
        "encoded",
        "ended",
        "expected",
        "index",
        "leader",
        "principal",
        "request",
        "seconds",
        "sender",
        "size",
        "term",
    )

    def __init__(
        self,
        principal: str,
        sender: int,
        request: int,
        encoded: bytes,
        began: float,
        deadline: float = inf,
        done: Done = _ignore,
    ) -> None:
        self.principal = principal
        self.sender = sender
        self.request = request
        self.encoded = encoded
        self.size = REQUEST_BYTES + len(encoded)
        self.began = began  # when it arrived at this member, in monotonic seconds
        self.deadline = deadline
        self.done = done
        self.ended = False
        self.leader = 0  # the leader that it was sent to, or 0
        self.term = 0  # its place in the leader's log, or 0
        self.index = 0
        self.seconds = 0.0  # expected duration of applying it
        self.expected = 0.0  # when it would be applied if a commit took no time
        self.account: Account[Pending] | None = None


class LogQueue:
    def __init__(self, most_ahead: float, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._latency = 0.0  # average seconds until a request is applied, without the time of applying
        self.leads = False
        self._most_ahead = most_ahead
        self._waiting: FairQueue[Pending] = FairQueue(FIRST_PACE)
        self._in_progress: dict[tuple[int, int], Pending] = {}  # by sender and request number
        self._ahead = 0.0  # expected seconds to apply the requests in progress
        self._last_principal = ""
        self._shared_until = 0.0
        self._is_shared = False

    def add(self, pending: Pending) -> None:
        if pending.principal and pending.principal != self._last_principal:  # the group's own requests have none
            if self._last_principal:
                self._shared_until = pending.began + SHARED_SECONDS
            self._last_principal = pending.principal
        self._is_shared = pending.began < self._shared_until
        self._waiting.put(pending.principal, pending)

    def has_turn(self) -> bool:
        """Return whether the next request can be let through."""
        if not self._waiting:
            return False
        if self.leads and self._ahead >= self._most_ahead + self._latency:
            return False
        return self._waiting.has_account_below(self._limit_of_one())

    def _limit_of_one(self) -> float:
        return (self._most_ahead + self._latency) * (SHARE if self._is_shared else 1)

    def take(self) -> list[Pending]:
        """Remove the requests that can be let through. They are in progress until ``over`` is called."""
        taken = []
        now = self._monotonic()
        while self.has_turn():
            account, pending = self._waiting.take(self._limit_of_one())
            if pending.ended:
                self._waiting.charge(account, 0.0)
                continue
            pending.account = account
            pending.seconds = account.pace * pending.size
            self._waiting.charge(account, pending.seconds)
            self._in_progress[pending.sender, pending.request] = pending
            self._ahead += pending.seconds
            pending.expected = now + self._ahead
            account.ahead += pending.seconds
            taken.append(pending)
        return taken

    def over(self, sender: int, number: int, seconds: float | None = None) -> None:
        """End a request in progress. ``seconds`` is the duration of applying it, or None if it wasn't applied."""
        pending = self._in_progress.pop((sender, number), None)
        if pending is None:
            return
        account = pending.account
        assert account is not None  # set by ``take``
        self._ahead = self._ahead - pending.seconds if self._in_progress else 0.0
        account.ahead = account.ahead - pending.seconds if self._in_progress else 0.0
        if seconds is not None:
            more = max(self._monotonic() - pending.expected, 0.0) - self._latency
            self._latency += more * (_WEIGHT_OF_MORE if more > 0 else _WEIGHT)
            account.used += seconds - pending.seconds
            account.pace = max(account.pace + _WEIGHT * (seconds / pending.size - account.pace), LEAST_PACE)

    def late(self, before: float) -> list[Pending]:
        """Remove and return the requests that have waited since before this time."""
        return self._waiting.drop(lambda pending: pending.began < before)

    def follow(self, *, leads: bool) -> None:
        """Forget the requests in progress after a leader change, because they may never be applied."""
        self.leads = leads
        for sender, number in list(self._in_progress):
            self.over(sender, number)

    def take_others(self, own: int) -> list[Pending]:
        """Remove and return the requests of other members."""
        waiting = self._waiting.drop(lambda pending: True)
        for pending in waiting:
            if pending.sender == own:
                self.add(pending)
        return [pending for pending in waiting if pending.sender != own]
