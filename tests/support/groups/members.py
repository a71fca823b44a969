"""Members of a group in this process, with real directories and a network that is only a dictionary."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path

from orderbook.book import OrderBook, TopOfBook
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.identity import group_id
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.lifecycle.source import Source
from raftgroup.groups.member import GroupMember
from raftgroup.groups.options import ReplicaOptions
from raftgroup.network.channel import Channel
from raftgroup.storage import Disk, StoreOptions
from support.waiting import until

PAIR = "ETH/USDC"
KEY = b"the key of the tests"
SECONDS = 60.0  # timeout for operations that normally take a moment
STORE = StoreOptions(
    segment_bytes=1 << 20,
    watermark_bytes=1 << 20,
    ballast_snapshot_bytes=1 << 20,
    stall_seconds=3600.0,  # a slow write must not cause a leader transfer
)


class LocalChannel:
    """A ``network.Channel``. ``cut`` disconnects a member without closing it."""

    def __init__(self, net: dict[str, LocalChannel], name: str) -> None:
        self.on_frame: Callable[[str, bytes], object] = lambda _peer, _frame: None
        self.on_connected: Callable[[str], object] = lambda _peer: None
        self.on_disconnected: Callable[[str], object] = lambda _peer: None
        self._net = net
        self._name = name

    def connect(self) -> None:
        others = dict(self._net)
        self._net[self._name] = self
        for name, other in others.items():
            other.on_connected(self._name)
            self.on_connected(name)

    def cut(self) -> None:
        self._net.pop(self._name, None)
        for name, other in self._net.items():
            other.on_disconnected(self._name)
            self.on_disconnected(name)

    def send(self, peer: str, frame: bytes | tuple[bytes, ...], *, now: bool = False) -> bool:
        other = self._net.get(peer)
        if other is None or self._name not in self._net:
            return False
        data = frame if isinstance(frame, bytes) else b"".join(frame)
        asyncio.get_running_loop().call_soon(other.receive, self._name, data)
        return True

    def receive(self, peer: str, frame: bytes) -> None:
        if peer in self.peers():  # as with a socket, no frame arrives after the disconnection was reported
            self.on_frame(peer, frame)

    def disconnect(self, peer: str, why: str) -> None:
        other = self._net.get(peer)
        if other is not None:
            for one, name in ((self, peer), (other, self._name)):
                one.on_disconnected(name)
            for one, name in ((self, peer), (other, self._name)):
                one.on_connected(name)

    def peers(self) -> tuple[str, ...]:
        return tuple(sorted(name for name in self._net if name != self._name)) if self._name in self._net else ()

    def close(self) -> None:
        self._net.pop(self._name, None)


class Members:
    """The members by name. ``close`` fails the test if a member has failed."""

    def __init__(
        self, root: Path, pairs: tuple[str, ...] = (PAIR,), tick: float = 0.02, accounts: bool = False
    ) -> None:
        self.groups: dict[str, GroupMember] = {}
        self.channels: dict[str, LocalChannel] = {}
        self.failures: list[BaseException] = []
        self.runtime = AsyncioRuntime(self.failures.append)
        self._net: dict[str, LocalChannel] = {}
        self.root = root
        self._pairs = pairs
        self._accounts = accounts
        self.options = ReplicaOptions(
            tick=tick, announce_every=0.02, snapshot_entries=200, tail_entries=20, check_every=25
        )

    async def open(
        self, name: str, size: int = 3, *, incarnation: bytes = b"", source: Source | None = None
    ) -> GroupMember:
        machine = OrderBook(self._pairs, self._accounts)
        identity = group_id(KEY, machine.signature)
        setup = GroupSetup(
            runtime=self.runtime,
            filesystem=Disk(),
            directory=str(self.root / name),
            channel=await self._connect(name, identity),
            machine=machine,
            group_id=identity,
            name=name,
            options=self.options._replace(initial_size=size, incarnation=incarnation),
            store_options=STORE,
            on_failure=self.failures.append,
            source=source,
        )
        group = self.groups[name] = await GroupMember.open(setup)
        return group

    async def _connect(self, name: str, group: bytes) -> Channel:
        channel = self.channels[name] = LocalChannel(self._net, name)
        channel.connect()
        return channel

    async def begin(self, *names: str) -> None:
        """Start a group of these members, and wait until all are online, have the pairs and are idle."""
        for name in names:
            await self.open(name, len(names))
        for group in self.groups.values():
            await group.when(SECONDS).online()
            await group.until(lambda group=group: self._knows_pairs(group), SECONDS, "the pairs to be defined")
        await until(lambda: all(map(self._is_idle, self.groups.values())), "the first marks to be applied")

    def _is_idle(self, group: GroupMember) -> bool:
        """Each member proposes a mark at its first tick online, which would add an entry during a test."""
        replica = group.replica
        assert replica is not None
        state, node = replica.state, replica.node
        return len(state.marks) == len(self.groups) and state.index == node.stable_index == node.last_index

    def _knows_pairs(self, group: GroupMember) -> bool:
        return all(group.machine.query(TopOfBook(pair)) is not None for pair in self._pairs)

    def leader(self) -> str:
        """Return the name of the leader."""
        return next(name for name, group in self.groups.items() if group.replica is not None and group.replica.leads)

    async def close(self) -> None:
        for group in self.groups.values():
            await group.close()
        assert self.failures == []
