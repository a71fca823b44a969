"""Requests that wait to be appended to the log, in the order of a fair queue.

Entries can't be reordered once they are in the log. For fairness, the unapplied part of the log is kept short: requests
are let through only while those in progress take less than ``most_ahead`` seconds to apply. A new request waits for
these, and not for everything that others have sent. The time of a commit is added to this limit; otherwise the leader
would have nothing to apply while it waits for disks and networks.

While several principals send requests, each gets only a part of this limit. That can lower the rate of a principal with
large batches, but the others wait for less of its work.

The duration of a request is estimated from its size and from earlier requests of the same principal. When it was
applied, the principal is charged for the real duration.

Requests of a principal that follow each other in the queue leave it as one proposal (see ``sessions.envelope``). From
then on they cost as much as a single request, until they are applied.

A busy member also holds back small requests for a moment (``group_commit``).
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from math import inf

from msgspec import Struct

from raftgroup.groups.admission.fair_queue import FairQueue, Flow
from raftgroup.groups.admission.group_commit import ENOUGH, GroupCommit
from raftgroup.groups.options import ReplicaOptions
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import Proposal, Request, encode_proposal
from raftgroup.sessions.errors import GroupError
from raftgroup.sessions.state import Result

REQUEST_BYTES = 1000  # the overhead of a request costs as much as this many bytes of commands
JOINED_BYTES = 256 * REQUEST_BYTES  # maximum size of the requests that share a proposal or an entry
JOINED_SECONDS = 0.002  # maximum expected time to apply the requests that share a proposal
FIRST_COST_ESTIMATE = 1e-7  # seconds per byte, for a principal without applied entries
SHARE = 0.2  # of the limit, for one of several principals
SHARED_SECONDS = 1.0  # how long the share applies after a request of another principal
LEAST_COST_ESTIMATE = 1e-9
_WEIGHT = 0.25  # of the newest proposal in the cost estimate and the latency
_WEIGHT_OF_MORE = 0.02  # of a latency above the average, which is usually an outlier

Done = Callable[[Result | None, GroupError | None], None]


class Queued(Struct, gc=False):
    principal: str
    size: int  # the bodies, and REQUEST_BYTES for each request
    began: float  # arrival at this member, in monotonic seconds
    is_joinable: bool


class Accepted(Queued, gc=False):
    """A request of a client of this member."""

    role: int
    request: Request
    metadata: dict[str, str] | None
    done: Done


class Pending(Queued, gc=False):
    """A proposal that was not applied yet. ``origin`` is the member that created it, and ``number`` identifies it."""

    origin: int
    number: int
    encoded: bytes
    unanswered: list[Done]  # the last request first; empty on other members than ``origin``
    requests: int = 0  # their number, on ``origin``
    leader: int = 0  # the leader that it was sent to
    term: int = 0  # its position in the leader's log, or 0
    index: int = 0


class _InProgress(Struct, gc=False):
    flow: Flow[Accepted | Pending]
    size: int
    seconds: float  # expected duration of applying it
    expected: float  # when it would be applied if a commit took no time


class LogQueue:
    """The queue of the member ``own``. On the leader, it also contains the proposals of the other members."""

    def __init__(self, runtime: Runtime, options: ReplicaOptions, own: int, group_commit: GroupCommit) -> None:
        self._monotonic = runtime.monotonic
        self._own = own
        self._group_commit = group_commit
        self._numbers = count(runtime.random.getrandbits(31) << 32)  # not those of an earlier process
        self._latency = 0.0  # average seconds until a proposal is applied, without the time of applying
        self._leads = False
        self._most_ahead = options.most_ahead
        self._longest_wait = options.proposal_timeout / 2
        self._waiting: FairQueue[Accepted | Pending] = FairQueue(FIRST_COST_ESTIMATE)
        self._in_progress: dict[tuple[int, int], _InProgress] = {}  # by origin and number, oldest first
        self._ahead = 0.0  # expected seconds to apply the proposals in progress
        self._last_principal = ""
        self._shared_until = 0.0
        self._last_arrival = 0.0
        self._is_congested = False

    def add(self, queued: Accepted | Pending) -> None:
        principal = queued.principal
        if principal != self._last_principal and principal:  # the group's own requests have none
            if self._last_principal:
                self._shared_until = queued.began + SHARED_SECONDS
            self._last_principal = principal
        self._last_arrival = queued.began
        if self._group_commit.is_gathering:
            self._group_commit.arrived(queued.size // REQUEST_BYTES if queued.is_joinable else ENOUGH)
        self._waiting.put(principal, queued)

    def can_take(self) -> bool:
        """Return whether the next request can be let through."""
        if self._group_commit.is_gathering or not self._waiting:
            return False
        limit, limit_of_one = self._limits()
        return self._ahead < limit and self._waiting.has_flow_below(limit_of_one)

    def _limits(self) -> tuple[float, float]:
        """Return the expected seconds that may be in progress: for all principals, and for one."""
        limit = self._most_ahead + self._latency
        of_one = limit * SHARE if self._last_arrival < self._shared_until else limit
        if not self._leads:
            return inf, of_one
        return (0.0 if self._is_congested else limit), of_one

    def take(self) -> list[Pending]:
        """Remove what can be let through. The proposals are in progress until ``applied`` or ``failed`` is called."""
        waiting = self._waiting
        if self._group_commit.is_gathering or not waiting:
            return []
        taken, size, now = [], 0, self._monotonic()
        limit, limit_of_one = self._limits()
        while self._ahead < limit and waiting.has_flow_below(limit_of_one):
            flow, first = waiting.take(limit_of_one)
            pending = self._join(first, flow) if isinstance(first, Accepted) else first
            seconds = flow.cost_estimate * pending.size
            waiting.charge(flow, seconds)
            self._ahead += seconds
            flow.ahead += seconds
            progress = _InProgress(flow, pending.size, seconds, now + self._ahead)
            self._in_progress[pending.origin, pending.number] = progress
            taken.append(pending)
            size += pending.size if pending.is_joinable else 0
        if size and not waiting:
            self._group_commit.passed_on(size // REQUEST_BYTES, is_slow=self._latency >= self._most_ahead)
        return taken

    def _join(self, first: Accepted, flow: Flow[Accepted | Pending]) -> Pending:
        """Create a proposal of ``first`` and the requests behind it."""
        joined, requests, size, waiting = [first.done], [first.request], first.size, flow.items
        if waiting and first.is_joinable:
            most = min(JOINED_SECONDS / flow.cost_estimate, JOINED_BYTES)
            while waiting and isinstance(following := waiting[0], Accepted):
                if size + following.size > most or not following.is_joinable or following.role != first.role:
                    break
                waiting.popleft()
                joined.append(following.done)
                requests.append(following.request)
                size += following.size
            joined.reverse()
        number = next(self._numbers)
        encoded = encode_proposal(Proposal(requests, first.principal, first.role, self._own, number, first.metadata))
        return Pending(
            first.principal, size, first.began, first.is_joinable, self._own, number, encoded, joined, len(joined)
        )

    def applied(self, origin: int, number: int, seconds: float, now: float) -> None:
        """End a proposal in progress that was applied, which took ``seconds``."""
        if (ended := self._end(origin, number)) is None:
            return
        more = (now - ended.expected if now > ended.expected else 0.0) - self._latency
        self._latency += more * (_WEIGHT_OF_MORE if more > 0 else _WEIGHT)
        flow = ended.flow
        flow.used += seconds - ended.seconds
        estimate = flow.cost_estimate + _WEIGHT * (seconds / ended.size - flow.cost_estimate)
        flow.cost_estimate = estimate if estimate > LEAST_COST_ESTIMATE else LEAST_COST_ESTIMATE

    def failed(self, origin: int, number: int) -> None:
        """End a proposal in progress that may never be applied."""
        if self._end(origin, number) is not None:
            self._group_commit.end()  # it may wait for this proposal

    def _end(self, origin: int, number: int) -> _InProgress | None:
        ended = self._in_progress.pop((origin, number), None)
        if ended is not None:
            if self._in_progress:
                self._ahead -= ended.seconds
                ended.flow.ahead -= ended.seconds
            else:
                self._ahead = ended.flow.ahead = 0.0  # without the errors of rounding
        return ended

    def tick(self, now: float) -> list[Accepted | Pending]:
        """Remove and return what has waited for half of its timeout.

        While a commit takes that long, the leader lets nothing through. Further entries would time out in the log,
        their clients would repeat them, and the log would grow faster than it is committed.
        """
        self._group_commit.reset()
        before = now - self._longest_wait
        oldest = next(iter(self._in_progress.values()), None)
        self._is_congested = oldest is not None and oldest.expected < before
        return self._waiting.drop(lambda queued: queued.began < before)

    def follow(self, *, leads: bool) -> None:
        """Forget the proposals in progress after a leader change, because they may never be applied."""
        self._leads = leads
        self._group_commit.reset()
        self._is_congested = False
        for origin, number in list(self._in_progress):
            self.failed(origin, number)

    def take_all(self) -> list[Accepted | Pending]:
        """Remove and return everything that waits."""
        return self._waiting.drop(lambda queued: True)
