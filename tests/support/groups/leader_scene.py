"""The leadership of one member, on a virtual clock."""

from __future__ import annotations

from typing import cast

from raftgroup.groups.leader.leadership import Leadership
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
    decode_entry,
    encode_entry,
    encode_proposal,
)
from raftgroup.storage import Store
from support.groups.counter_machine import Counter
from support.groups.virtual_runtime import VirtualRuntime
from support.raft.cluster import Cluster

ENTRY = [encode_proposal(Proposal([Request(EntryType.PLAIN_COMMANDS, b"", 1)], "alice", Role.WRITER, 1, 1))]


class Disk:
    def __init__(self) -> None:
        self.health = "ok"


class Scene:
    """The leader of three members. It has no reports yet. Unless the group is new, its log has an unapplied entry."""

    def __init__(self, is_new: bool = False) -> None:
        self.runtime = VirtualRuntime()
        self.cluster = Cluster([1, 2, 3])
        self.cluster.campaign(1)
        self.cluster.stabilize()
        if not is_new:
            self.cluster[1].propose([encode_entry(ENTRY, 0, 0)])
            self.cluster.stabilize()
        self.state = ReplicatedState(Counter())
        self.disk = Disk()
        self.leadership = Leadership(
            cast("Runtime", self.runtime),
            ReplicaOptions(),
            self.cluster[1],
            cast("Store", self.disk),
            lambda: self.state,
        )
        self.tick()

    def tick(self) -> None:
        self.leadership.tick(self.runtime.monotonic())

    def receive_report(self, member: int, *, behind_ms: int = 0, version: int = 1) -> None:
        self.leadership.add_report(member, self.runtime.wall_ms() - behind_ms, version, None, 0)

    def proposed(self) -> list[int]:
        """Return the types of the entries since the last call."""
        return [
            decode_entry(entry.payload).proposals[0].requests[0].type
            for entry in self.cluster[1].ready().entries
            if entry.payload
        ]
