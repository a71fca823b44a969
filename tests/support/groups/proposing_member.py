"""``Proposals`` with doubles for the leader's log and the connections."""

from __future__ import annotations

from itertools import count
from typing import Any

from raftgroup.groups.admission.group_commit import GroupCommit
from raftgroup.groups.admission.proposals import Proposals
from raftgroup.groups.frames import FrameKind
from raftgroup.groups.leader.leadership import Positions
from raftgroup.groups.options import ReplicaOptions
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request, decode_proposal
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result
from support.groups.virtual_runtime import VirtualRuntime

ME, TERM, TIMEOUT = 1, 7, 10.0


class ProposingMember(VirtualRuntime):
    """Requests are numbered from 1. The field ``first`` contains the number."""

    def __init__(self, seed: int = 0, **options: Any) -> None:
        super().__init__(seed)
        self.log: list[list[list[int]]] = []  # the numbers of the requests, by entry and proposal
        self.refusal = ""
        self.sent: list[tuple[Any, ...]] = []
        self.ended: dict[int, Result | GroupError | None] = {}
        self.proposal_of: dict[int, Proposal] = {}
        self.group_commit = GroupCommit(self, lambda: None)
        self.proposals = Proposals(
            self, ReplicaOptions(proposal_timeout=TIMEOUT, **options), ME, self, self, self.group_commit
        )
        self._numbers = count(1)

    def propose(self, entries: list[list[bytes]]) -> Positions:
        if self.refusal:
            raise Unavailable(self.refusal)
        self.log += map(self._record, entries)
        return [(TERM, index + 1) for index in range(len(self.log) - len(entries), len(self.log))]

    def send(self, to: int, kind: FrameKind, items: list[Any], now: bool = False) -> bool:
        self.sent.append((to, kind, self._record(items) if kind is FrameKind.PROPOSE else items))
        return True

    def _record(self, encoded: list[bytes]) -> list[list[int]]:
        proposals = [*map(decode_proposal, encoded)]
        self.proposal_of |= {request.first: proposal for proposal in proposals for request in proposal.requests}
        return [[request.first for request in proposal.requests] for proposal in proposals]

    def accept(
        self,
        principal: str = "alice",
        size: int = 0,
        leader: int = 0,
        role: Role = Role.WRITER,
        type: EntryType = EntryType.PLAIN_COMMANDS,
        metadata: dict[str, str] | None = None,
    ) -> int:
        """Add a request. Pass what waits to ``leader``, unless that is 0."""
        request = next(self._numbers)

        def done(result: Result | None, error: GroupError | None) -> None:
            assert request not in self.ended, "ended twice"
            self.ended[request] = error or result

        self.proposals.add(principal, role, Request(type, bytes(size), 1, first=request), done, metadata)
        if leader:
            self.turn(leader)
        return request

    def turn(self, leader: int) -> None:
        self.proposals.turn(leader, TERM)

    def report(self, request: int, *place: int | str) -> None:
        """Deliver the leader's answer to the proposal of a request: term and index, or a reason."""
        self.proposals.proposed([[self.proposal_of[request].number, *place]])

    def apply(self, request: int, seconds: float = 0.001) -> None:
        """Apply the proposal of a request, as a replica does."""
        proposal = self.proposal_of[request]
        self.proposals.applied([(proposal, [Result(each.first) for each in proposal.requests], seconds)])
        self.group_commit.applied(len(proposal.requests), leads=True)

    def how(self, request: int) -> Any:
        """Return (Unavailable, reason), OutcomeUnknown, the result, or None while the request waits."""
        end = self.ended.get(request)
        if isinstance(end, Unavailable):
            return Unavailable, end.reason
        return OutcomeUnknown if isinstance(end, OutcomeUnknown) else end
