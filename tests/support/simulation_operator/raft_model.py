"""A model of a Raft group without messages: members, a leader, replication lag and joint configurations.

It keeps the guarantees that the operator relies on:

- A leader needs a quorum of each half of the configuration, and has all acknowledged entries.
- A membership change names the configuration that it expects, and waits until the previous one is complete.
- The group leaves a joint configuration without another request.
- Removed members set their data directory aside.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from orderbook_operator.policy.observation import Member

CATCHING_UP = 2  # ticks that a member needs to catch up after its start


class Refused(Exception):
    """The API server or the group refused a request."""


@dataclass
class Disk:
    """The data directory on a claim. ``aside`` counts the earlier directories that were set aside."""

    id: int
    incarnation: str = ""
    end: tuple[int, int] = (0, 0)
    aside: int = 0


@dataclass
class SimulatedGroup:
    """A group with one incarnation. A recovery creates a new one."""

    incarnation: str
    parent: str
    voters: tuple[Member, ...]
    learners: tuple[Member, ...] = ()
    outgoing: tuple[Member, ...] = ()
    index: int = 1
    term: int = 1
    last: int = 1
    acknowledged: int = 0
    leader: Member | None = None
    transferee: Member | None = None
    behind: dict[Member, int] = field(default_factory=dict)  # ticks until the member has caught up
    transfers: list[tuple[Member, Member]] = field(default_factory=list)

    @property
    def halves(self) -> tuple[tuple[Member, ...], ...]:
        return (self.voters, self.outgoing) if self.outgoing else (self.voters,)

    @property
    def members(self) -> tuple[Member, ...]:
        return tuple(dict.fromkeys(self.voters + self.outgoing + self.learners))

    def has_quorum(self, alive: Iterable[Member]) -> bool:
        up = set(alive)
        return all(len(up.intersection(half)) > len(half) // 2 for half in self.halves)

    def caught_up(self, alive: Iterable[Member]) -> list[Member]:
        return [member for member in alive if self.behind.get(member, CATCHING_UP) == 0]

    def serves(self, alive: Iterable[Member]) -> bool:
        """Return whether the group accepts orders: a quorum must have all log entries."""
        return self.has_quorum(self.caught_up(alive))

    def tick(self, alive: Mapping[Member, Disk]) -> None:
        """Simulate one tick. ``alive`` are the members with a running process."""
        for member in list(self.behind):
            if member not in alive:
                del self.behind[member]
        for member in alive:
            self.behind.setdefault(member, CATCHING_UP)
        if self.leader not in alive or not self.has_quorum(alive):
            self.leader = self.transferee = None
        if self.leader is None and self.has_quorum(alive):
            self._elect(alive)
        if self.leader is None:
            return
        if self.transferee is not None:
            self._transfer_leadership(alive)
        self._replicate(alive)
        if self.outgoing and self.has_quorum(self.caught_up(alive)):
            self.outgoing, self.index = (), self.index + 1
            if self.leader not in self.voters:
                self.leader = None

    def _elect(self, alive: Mapping[Member, Disk]) -> None:
        candidates = [voter for half in self.halves for voter in half if voter in alive]
        newest = max(alive[candidate].end for candidate in candidates)
        self.leader = min(candidate for candidate in candidates if alive[candidate].end == newest)
        assert newest[1] >= self.acknowledged, f"{self.leader} became the leader without all acknowledged entries"
        self.last = newest[1]
        self.term += 1
        self.behind[self.leader] = 0

    def _transfer_leadership(self, alive: Mapping[Member, Disk]) -> None:
        successor, self.transferee = self.transferee, None
        if successor in alive and successor in self.voters and self.behind[successor] == 0:
            assert successor is not None and self.leader is not None
            self.transfers.append((self.leader, successor))
            self.leader, self.term = successor, self.term + 1

    def _replicate(self, alive: Mapping[Member, Disk]) -> None:
        self.last += 1
        assert self.leader is not None
        self.behind[self.leader] = 0
        for member, disk in alive.items():
            if member not in self.members:
                continue
            if self.behind[member]:
                self.behind[member] -= 1
            if self.behind[member] == 0:
                disk.end = (self.term, self.last)
        if self.serves(alive):
            self.acknowledged = self.last

    # Requests of the operator to the leader

    def change(
        self,
        voters: tuple[Member, ...],
        learners: tuple[Member, ...],
        expected: int,
        alive: Iterable[Member],
        unassigned_nodes: Iterable[Member],
    ) -> None:
        """Change the members. Raises Refused if the group wouldn't accept it."""
        if self.leader is None or self.outgoing or self.transferee is not None:
            raise Refused("no leader, or another change is in progress")
        if expected != self.index:
            raise Refused("stale configuration")
        known = {*self.members, *unassigned_nodes}
        if any(member not in known for member in voters + learners):
            raise Refused("unknown member")
        leaving = [member for member in self.voters if member not in voters]
        entering = [member for member in voters if member not in self.voters]
        fit = self.caught_up(alive)
        for member in entering:
            replaces = member.name in {old.name for old in leaving}
            if not replaces and not (member in self.learners and member in fit):
                raise Refused("not caught up")
        everyone = [member.name for member in voters + learners]
        if not voters or len(set(everyone)) < len(everyone) or (voters, learners) == (self.voters, self.learners):
            raise Refused("invalid configuration")
        self.outgoing = self.voters if len(entering) + len(leaving) > 1 else ()
        self.voters, self.learners, self.index = tuple(sorted(voters)), tuple(sorted(learners)), self.index + 1
        if not self.outgoing and self.leader not in self.voters:
            self.leader = None

    def transfer(self, to: str, alive: Iterable[Member]) -> None:
        """Start a transfer of the leadership. Raises Refused."""
        successor = next((voter for voter in self.voters if voter.name == to and voter in set(alive)), None)
        if self.leader is None or successor is None or successor == self.leader:
            raise Refused("no successor")
        self.transferee = successor
