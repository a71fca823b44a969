"""Members of one group in this process, with real sockets and directories."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from raftgroup.groups.member import GroupMember
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.network.channel import Channel
from raftgroup.network.peers import Peers
from support import waiting
from support.groups.members import KEY, Members
from support.network.members import NETWORK, QUICK

OPTIONS = ReplicaOptions(
    tick=0.02,
    announce_every=0.02,
    announce_without_leader_every=0.1,
    snapshot_entries=200,
    tail_entries=20,
    check_every=25,
    mark_every=0.1,
)
SECONDS = 30.0  # limit for operations that normally take a moment

until = partial(waiting.until, seconds=SECONDS)


class RealMembers(Members):
    """Members that are connected over loopback, and can be stopped and opened again."""

    def __init__(self, root: Path, options: ReplicaOptions = OPTIONS) -> None:
        super().__init__(root)
        self.options = options
        self._peers: dict[str, Peers] = {}

    async def start(self, *names: str, size: int = 3, incarnation: bytes = b"") -> None:
        for name in names:
            await self.open(name, size, incarnation=incarnation)

    async def _connect(self, name: str, group: bytes) -> Channel:
        peers = Peers(self.runtime, name, NETWORK, QUICK)
        await peers.start()
        for other in self._peers.values():
            peers.discovery.add(f"127.0.0.1:{other.port}")
        self._peers[name] = peers
        return peers.channel(group, KEY)

    async def stop(self, name: str) -> None:
        group, peers = self.groups.pop(name), self._peers.pop(name)
        await group.close()
        await peers.close()

    async def close(self) -> None:
        for name in list(self.groups):
            await self.stop(name)
        await super().close()

    async def online(self) -> None:
        for group in self.groups.values():
            await group.when(SECONDS).online()

    def the_leader(self) -> GroupMember:
        return self.groups[self.leader()]

    def a_follower(self) -> GroupMember:
        return next(group for group in self.groups.values() if group.replica is not None and not group.replica.leads)

    async def equal(self) -> None:
        """Wait until all members have applied the same entries, and compare their state hashes."""

        def states() -> list[ReplicatedState]:  # a snapshot can replace a state during the wait
            return [group.replica.state for group in self.groups.values() if group.replica is not None]

        def at_one_index() -> bool:
            return len({state.index for state in states()}) == 1 and not any(one.is_within_entry for one in states())

        await until(at_one_index, "all members have applied the same entries")
        assert len({state.state_hash for state in states()}) == 1
