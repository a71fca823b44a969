"""Members on loopback with real sockets and short timeouts, which record the callbacks of their channels."""

from __future__ import annotations

import logging
import os
from dataclasses import replace
from functools import partial
from typing import Any

from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.messages import NEWEST_VERSION, OLDEST_VERSION
from raftgroup.network.peers import Peers
from raftgroup.network.types import NetworkOptions
from support import waiting
from support.ports import free_ports

QUICK = NetworkOptions(
    ping_every=0.5,
    silent_pings=3,
    stalled_pings=4,
    takeover_after=0.2,
    dial_timeout=2.0,
    linger=0.2,
)
NETWORK = f"network {os.getpid()}"  # a member of a parallel test can get the port of a stopped one
GROUP = b"the group"
KEY = b"the key of the group"

until = partial(waiting.until, seconds=15)  # tests rule out a timer by setting it to 30 seconds


class Member:
    """``events`` contains ("connected", peer), ("frame", peer, bytes) and ("disconnected", peer), in order."""

    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.events: list[tuple[Any, ...]] = []
        self.logged: list[logging.LogRecord] = []

    def open(self, group: bytes = GROUP, key: bytes = KEY) -> None:
        self.channel = self.peers.channel(group, key)
        self.channel.on_frame = lambda peer, frame: self.events.append(("frame", peer, frame))
        self.channel.on_connected = lambda peer: self.events.append(("connected", peer))
        self.channel.on_disconnected = lambda peer: self.events.append(("disconnected", peer))

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.peers.port}"

    def frames(self, peer: str) -> list[bytes]:
        return [entry[2] for entry in self.events if entry[:2] == ("frame", peer)]

    def ended(self, reason: str) -> int:
        return next(count for known, count in self.peers.counts.ended.items() if known == reason)


class Members:
    """All members of a test. ``close`` fails if one of them reported an exception."""

    def __init__(self) -> None:
        self.failures: list[BaseException] = []
        self.runtime = AsyncioRuntime(self.failures.append)
        self.all: list[Member] = []

    async def start(
        self,
        name: str,
        *,
        network: str = NETWORK,
        group: bytes | None = GROUP,
        key: bytes = KEY,
        port: int | None = None,
        versions: tuple[int, int] = (OLDEST_VERSION, NEWEST_VERSION),
        advertise: str | None = None,
        machine: str = "",
        **changed: Any,
    ) -> Member:
        member = Member(Peers(self.runtime, name, network, replace(QUICK, **changed), versions, machine))
        if group is not None:
            member.open(group, key)
        self.all.append(member)
        await member.peers.start("127.0.0.1", port or free_ports(1), advertise)
        return member

    async def stop(self, member: Member) -> None:
        self.all.remove(member)
        await member.peers.close()

    async def connect(self, *members: Member) -> None:
        """Connect all members with each other."""
        for other in members[1:]:
            await other.peers.discovery.sync_with(members[0].address)
        names = {member.peers.name for member in members}
        for member in members:
            wanted = names - {member.peers.name}
            await until(lambda wanted=wanted, member=member: wanted <= set(member.channel.peers()), "all connected")

    async def close(self) -> None:
        for member in list(self.all):
            await self.stop(member)
        assert self.failures == []
