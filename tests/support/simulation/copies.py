"""A copy of a member's disk starts on another machine, beside the original.

Both processes have the same name and member id. The real code of ``raftgroup.network`` decides between them, on
simulated sockets. The checks of ``invariants`` and ``history`` apply: in particular, a member id votes once in a
term, and acknowledged commands survive. This module adds three invariants. The first two don't apply just after a
process was paused.

- A member doesn't replace its connection to a running process by one to the other process.
- A process doesn't open its channels while the other one has a stable connection to some member.
- A process doesn't follow a leader if it lacks entries that the other one has acknowledged to this leader.

If one process fails, the other one rightly takes over the name. It may then lack a vote or entries that no connected
member has a record of. docs/design/reliability.md lists this limit. A run ends without a verdict (``OutsideGuarantee``)
when such a process sends a message that contradicts what it lacks.
"""

from __future__ import annotations

from copy import copy
from random import Random
from typing import TYPE_CHECKING

from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.raft import Outgoing
from raftgroup.raft.messages import AppendReply, HeartbeatReply, Vote, VoteReply
from support.simulation.invariants import InvariantBroken
from support.simulation.node import End, Node
from support.simulation.sockets import SimulatedPeers, SocketNetwork

if TYPE_CHECKING:
    from support.simulation.world import World

AFTER_A_PAUSE = 1.0  # seconds in which timeouts that a pause caused may still have an effect
STABLE_AFTER = 0.7  # seconds; ``takeover_after`` on the slowest clock, plus a handshake


class OutsideGuarantee(Exception):
    """The run has reached a documented limit of the guarantees."""


class Copies:
    """Starts and stops the copy, and checks its invariants. All copies in a world are of the same member."""

    def __init__(self, world: World, network: SocketNetwork) -> None:
        self.original: Node | None = None
        self.copy: Node | None = None
        self._world = world
        self._network = network
        self._last_pause = 0.0
        self._admitted: dict[SimulatedPeers, tuple[SimulatedPeers, float]] = {}  # by member: which process, since when
        self._owners: list[SimulatedPeers] = []
        self._votes: dict[tuple[int, int], Node] = {}  # by member id and term: the machine that sent the vote
        self._sent: dict[tuple[int, Node], tuple[int, tuple[int, int]]] = {}  # by id and machine: term, end of the log
        world.invariants.is_delivered = self._is_delivered

    def start(self, node: Node, random: Random) -> None:
        """Copy the disk of ``node``, or of the member that was copied before, and start a process on the copy."""
        world, original = self._world, self.original or node
        if self.copy is not None or original.replica is None or original.replica.phase is not Phase.MEMBER:
            return
        self.original = original
        self.copy = Node(f"{original.name}-copy", str(random.random()), original.environment, copy(original.clock))
        self.copy.member_name = original.name
        self.copy.disk = original.disk.copy()
        world.nodes[self.copy.name] = self.copy
        world.invariants.copied = {original.name, self.copy.name}
        world.happened["a copy started"] += 1
        self.copy.boot()

    def stop(self) -> None:
        """Switch off the machine with the copy, as an administrator does after the alert."""
        if self.copy is not None:
            self.copy.end(End.POWER, "permanently")
            del self._world.nodes[self.copy.name]
            self.copy = None

    # --- admission ----------------------------------------------------------------------------------------------------

    def after_event(self) -> None:
        """Check the two invariants of admission. Raises InvariantBroken."""
        now = self._world.scheduler.now
        running = [peers for peers in self._network.processes.values() if peers.runtime.alive]
        if any(peers.runtime.paused for peers in running):
            self._last_pause = now
        rivals = [peers for peers in running if self.original is not None and peers.name == self.original.name]
        before, self._admitted = self._admitted, {}
        for member in running:
            for process in filter(member.admits, rivals):
                previous, since = before.get(member, (process, now))
                self._admitted[member] = process, since if previous is process else now
                if previous is not process and previous in self._owners and previous.runtime.alive:
                    self._fail_unless_paused(f"{member.name} replaces {previous.machine}, which still answers")
        owners = [process for process in rivals if process.names.owned]
        for process in owners:
            if process not in self._owners:
                self._check_new_owner(process)
        self._owners = owners

    def _check_new_owner(self, owner: SimulatedPeers) -> None:
        self._world.scheduler.note(owner.machine, "owns its name")
        self._world.happened["a copy took over"] += owner.machine != owner.name
        for member, (process, since) in self._admitted.items():
            if process is not owner and self._world.scheduler.now - since > STABLE_AFTER:
                self._fail_unless_paused(f"{owner.machine} opens its channels; {member.name} admits {process.machine}")

    def _fail_unless_paused(self, problem: str) -> None:
        if self._world.scheduler.now - self._last_pause > AFTER_A_PAUSE:
            raise InvariantBroken(problem)

    # --- votes and acknowledgements -----------------------------------------------------------------------------------

    def _is_delivered(self, machine: str, replica: Replica, outgoing: Outgoing) -> bool:
        """Return whether the receiver accepts messages of this process. Raises OutsideGuarantee."""
        world, processes = self._world, self._network.processes
        if machine not in world.invariants.copied:
            self._record(world.nodes[machine], replica, outgoing)
            return True
        receiver = world.nodes.get(replica.transport.name_of(outgoing.to) or "")
        if receiver is None or not processes[receiver.name].admits(processes[machine]):
            return False
        if isinstance(outgoing.message, HeartbeatReply) and receiver.replica is not None:
            _check_follower(machine, replica, receiver.replica)
        if self._contradicts_other_process(world.nodes[machine], replica, outgoing, receiver):
            raise OutsideGuarantee(f"{machine} took over with an outdated disk, and sends {outgoing.message}")
        self._record(world.nodes[machine], replica, outgoing)
        return True

    def _record(self, sender: Node, replica: Replica, outgoing: Outgoing) -> None:
        raft, message = replica.node, outgoing.message
        self._sent[raft.id, sender] = raft.term, _log_end(replica)
        if _is_vote(message):
            self._votes[raft.id, message.term] = sender

    def _contradicts_other_process(self, sender: Node, replica: Replica, outgoing: Outgoing, receiver: Node) -> bool:
        """Return whether another process with this member id could not have sent this vote or acknowledgement."""
        raft, message = replica.node, outgoing.message
        others = [sent for (id, machine), sent in self._sent.items() if id == raft.id and machine is not sender]
        in_old_term = any(term > message.term for term, _ in others)
        if not _is_vote(message):
            return in_old_term and isinstance(message, AppendReply) and not message.rejected
        candidate = replica if isinstance(message, Vote) else receiver.replica
        for_shorter_log = candidate is not None and any(log_end > _log_end(candidate) for _, log_end in others)
        return in_old_term or for_shorter_log or self._votes.get((raft.id, message.term), sender) is not sender


def _check_follower(machine: str, follower: Replica, leader: Replica) -> None:
    raft = follower.node
    for progress in leader.node.progress():
        if progress.id == raft.id and leader.node.term == raft.term and progress.match > raft.last_index:
            raise InvariantBroken(
                f"{machine} follows with a log up to {raft.last_index}; {progress.match} was acknowledged"
            )


def _is_vote(message: object) -> bool:
    return isinstance(message, Vote) or (isinstance(message, VoteReply) and message.granted)


def _log_end(replica: Replica) -> tuple[int, int]:
    return replica.node.last_term, replica.node.last_index
