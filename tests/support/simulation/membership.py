"""Membership changes, and lost or damaged disks.

This module acts as the operator, but can inspect every node directly. It proposes one change at a time, and replaces a
voter that lost its disk by the new node with the same name. Removed members return as unassigned nodes.

Only one disk is lost or damaged at a time, and only if a quorum of other voters has all committed entries. Otherwise
the loss would be outside the guarantees. A change that was planned before the loss is dropped, because it could make
the lost member the only voter.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.raft import Configuration, Member, MembershipRejected, NotLeader
from support.simulation.damage import flip_a_bit
from support.simulation.node import DIRECTORY, Copy, End, Node

if TYPE_CHECKING:
    from support.simulation.world import World

POLL_EVERY = 0.4


class Membership:
    def __init__(self, world: World, names: list[str], sizes: list[int]) -> None:
        self.changes = 0  # statistics
        self.refusals = 0
        self._world = world
        self._wanted = names
        self._sizes = sizes
        self._lost: Node | None = None  # the voter that is being replaced
        self._outdated: set[int] = set()  # member ids on old disks that were restored
        world.later(POLL_EVERY, self._poll)

    def want(self, random: Random) -> None:
        """Choose a new set of voters, possibly of another size."""
        names = list(self._world.nodes)
        self._wanted = sorted(random.sample(names, random.choice(self._sizes)))
        self._world.scheduler.note("membership", f"wants {','.join(self._wanted)}")

    @property
    def busy(self) -> bool:
        """Whether a member with a lost or damaged disk still has to be replaced."""
        return self._lost is not None

    def lose_a_disk(self, node: Node) -> None:
        if self._tolerates_loss_of(node):
            self._lost = node
            node.end(End.POWER, "permanently")
            self._replace(node)

    def put_an_old_disk_back(self, node: Node) -> None:
        """Restore an old disk, but only if all other voters can recognize it. The guarantees cover no other case."""
        leader = self._world.leader()
        if node.copy is None or leader is None or leader.replica is None or self._lost is not None:
            return
        voters = {member.name for member in leader.replica.node.configuration.voters}
        others = [self._world.nodes[name] for name in voters - {node.name}]
        if node.name in voters and others and all(_recognizes_as_old(other, node.copy) for other in others):
            self._lost = node
            self._outdated.add(node.copy.member.id)
            node.put_copy_back()
            node.restart_at = self._world.scheduler.now + self._world.random.random() * 2
            self._world.happened["an old disk is back"] += 1

    def damage_a_disk(self, what: str, random: Random) -> None:
        """Flip a bit on the disk of a running or stopped member, and restart the member."""
        nodes = [node for node in self._world.nodes.values() if self._tolerates_loss_of(node)]
        if not nodes:
            return
        node = random.choice(nodes)
        if random.random() < 0.6:
            node.end(random.choice(list(End)), "and its disk is damaged")
        where = flip_a_bit(node.disk, DIRECTORY, what, random)
        if where is not None:
            self._lost = node
            node.damaged = node.starts
            self._world.scheduler.note(node.name, f"damage in {where}")
            self._world.happened[f"a bit of a {what}"] += 1
        if node.up:
            self._world.later(random.random() * 3, node.end_for, End.KILL, random.random())
        else:
            node.restart_at = self._world.scheduler.now + random.random() * 2

    def refused(self, node: Node) -> None:
        """Give an empty disk to a member that rejected its damaged directory."""
        self._world.happened["a damaged directory refused"] += 1
        node.end(End.KILL, "refuses its directory")
        self._replace(node)

    def _replace(self, node: Node) -> None:
        node.wipe()
        node.restart_at = self._world.scheduler.now + self._world.random.random() * 2

    def _tolerates_loss_of(self, node: Node) -> bool:
        world = self._world
        leader = world.leader()
        if leader is None or leader.replica is None or self._lost is not None or not world.incarnation:
            return False
        configuration = leader.replica.node.configuration
        voters = {member.name: member for member in configuration.voters}
        if not _settled(leader.replica) or node.name not in voters:
            return False
        holders = sum(
            self._holds_all(world.nodes[name], member) for name, member in voters.items() if name != node.name
        )
        return holders > len(voters) // 2 and not configuration.learners

    def _holds_all(self, node: Node, member: Member) -> bool:
        replica = node.replica
        return (
            replica is not None
            and replica.node.id == member.id
            and replica.node.stable_index >= self._world.invariants.last_committed
        )

    # --- the operator -------------------------------------------------------------------------------------------------

    def _poll(self) -> None:
        self._world.later(POLL_EVERY * self._world.random.uniform(0.5, 1.5), self._poll)
        leader = self._world.leader()
        if leader is None or leader.replica is None or not _settled(leader.replica):
            return
        configuration = leader.replica.node.configuration
        if self._lost is not None and self._was_replaced(configuration):
            self._lost = None
        plan = self._next(configuration)
        if plan is not None:
            index = leader.replica.node.configuration_index
            lost = self._lost
            leader.act(lambda replica: self._propose(replica, *plan, index) if self._lost is lost else None)

    def _was_replaced(self, configuration: Configuration) -> bool:
        assert self._lost is not None
        if self._lost.damaged is not None or self._lost.member_id in self._outdated:
            return False
        return any(member.id == self._lost.member_id for member in configuration.voters)

    def _propose(self, replica: Replica, voters: list[Member], learners: list[Member], index: int) -> None:
        try:
            replica.node.propose_membership(voters, learners, index)
            self.changes += 1
        except (MembershipRejected, NotLeader):
            self.refusals += 1

    def _next(self, configuration: Configuration) -> tuple[list[Member], list[Member]] | None:
        """Return the voters and learners of the next step towards the wanted members."""
        voters, learners = list(configuration.voters), list(configuration.learners)
        if self._lost is not None:
            node = self._lost
            if not node.waits_to_be_added:
                return None
            return [Member(m.name, node.member_id) if m.name == node.name else m for m in voters], learners
        if {member.name for member in voters} == set(self._wanted) and not learners:
            return None
        held = [member for member in learners if self._is_there(member)]
        known = {member.name for member in (*voters, *held)}
        nodes = (self._world.nodes[name] for name in self._wanted if name not in known)
        new = [Member(node.name, node.member_id) for node in nodes if node.waits_to_be_added]
        if new or len(held) < len(learners):
            return voters, held + new
        target = [member for member in (*voters, *held) if member.name in self._wanted]
        return (target, []) if len(target) == len(self._wanted) else None

    def _is_there(self, member: Member) -> bool:
        node = self._world.nodes[member.name]
        return not node.up or node.member_id in (0, member.id)

    @property
    def settled(self) -> bool:
        """Whether the group has the wanted members and no change is in progress."""
        leader = self._world.leader()
        if leader is None or leader.replica is None or self._lost is not None:
            return False
        configuration = leader.replica.node.configuration
        return _settled(leader.replica) and self._next(configuration) is None


def _recognizes_as_old(node: Node, copy: Copy) -> bool:
    """Return whether this member has a durable mark beyond the end of the copied log."""
    replica = node.replica
    if replica is None or replica.phase is not Phase.MEMBER or replica.identity.incarnation != copy.incarnation:
        return False
    is_written = replica.node.stable_index >= replica.node.configuration_index
    return is_written and replica.known_logs.of(copy.member).marked > copy.last_index


def _settled(replica: Replica) -> bool:
    node = replica.node
    done = not node.configuration.outgoing and node.commit >= node.configuration_index
    return node.has_committed_in_term and done
