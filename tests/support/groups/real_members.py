"""Members of one group in this process, with real sockets and directories."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from orderbook.book import OrderBook
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.identity import group_id
from raftgroup.groups.member import GroupMember
from raftgroup.groups.membership import GroupSetup
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state import ReplicatedState
from raftgroup.network.peers import Peers
from raftgroup.storage import Disk, StoreOptions
from support import waiting
from support.network.members import NETWORK, QUICK

KEY = b"the key of the tests"
OPTIONS = ReplicaOptions(
    tick=0.02,
    announce_every=0.02,
    announce_without_leader_every=0.1,
    snapshot_entries=200,
    tail_entries=20,
    check_every=25,
    mark_every=0.1,
)
STORE = StoreOptions(
    segment_bytes=1 << 20,
    watermark_bytes=1 << 20,
    ballast_snapshot_bytes=1 << 20,
    stall_seconds=3600.0,  # a slow write must not cause a leader transfer
)
SECONDS = 30.0  # limit for operations that normally take a moment

until = partial(waiting.until, seconds=SECONDS)


class RealMembers:
    """The members by name. ``failures`` must be empty at the end of a test."""

    def __init__(self, root: Path, pairs: tuple[str, ...] = ("ETH/USDC",), options: ReplicaOptions = OPTIONS) -> None:
        self.root = root
        self.groups: dict[str, GroupMember] = {}
        self.failures: list[BaseException] = []
        self.runtime = AsyncioRuntime(self.failures.append)
        self._pairs = pairs
        self._options = options
        self._peers: dict[str, Peers] = {}

    async def start(self, *names: str, size: int = 3, incarnation: bytes = b"") -> None:
        for name in names:
            await self.open(name, size, incarnation)

    async def open(self, name: str, size: int = 3, incarnation: bytes = b"") -> GroupMember:
        peers = Peers(self.runtime, name, NETWORK, QUICK)
        await peers.start()
        for other in self._peers.values():
            peers.discovery.add(f"127.0.0.1:{other.port}")
        machine = OrderBook(self._pairs)
        group = group_id(KEY, machine.signature)
        self._peers[name] = peers
        self.groups[name] = await GroupMember.open(
            GroupSetup(
                self.runtime,
                Disk(),
                str(self.root / name),
                peers.channel(group, KEY),
                machine,
                group,
                name,
                self._options._replace(initial_size=size, incarnation=incarnation),
                STORE,
                self.failures.append,
            )
        )
        return self.groups[name]

    async def close(self, name: str) -> None:
        group, peers = self.groups.pop(name), self._peers.pop(name)
        await group.close()
        await peers.close()

    async def close_all(self) -> None:
        for name in list(self.groups):
            await self.close(name)
        assert not self.failures

    async def online(self) -> None:
        for group in self.groups.values():
            await group.when(SECONDS).online()

    def leader(self) -> GroupMember:
        return next(group for group in self.groups.values() if group.replica is not None and group.replica.leads)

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
