"""A node for tests of feeds: a replicated order book without a group.

The test sets the state of the group directly: no leader, quarantine, or an installed snapshot.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import msgpack

from orderbook.book import Command, DefinePair, Order, OrderBook, PairSpec, PlaceOrder, Side, encode_commands
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind, FeedRequest, unpack_feed_frame
from orderbook.server.feeds.packets import Packet
from orderbook.server.feeds.publisher import FeedOptions, Feeds, Subscription
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
)
from raftgroup.state_machine import RawEvent
from raftgroup.storage import Identity
from raftgroup.tracing import Tracer
from support.groups.log_writer import apply_entry, entry_of
from support.groups.virtual_runtime import VirtualRuntime

PAIR = "ETH/USDC"
OTHER = "BTC/USDC"
INCARNATION = b"first life......"


class ReplicaDouble:
    def __init__(self, state: ReplicatedState) -> None:
        self.state = state
        self.phase = Phase.MEMBER
        self.is_readable = True
        self.leader = 1


class GroupDouble:
    """The part of a ``GroupMember`` that ``Feeds`` uses."""

    def __init__(self, machine: Any, tracer: Tracer | None = None) -> None:
        self.replica: ReplicaDouble | None = ReplicaDouble(ReplicatedState(machine))
        self.is_online = True
        self.identity = Identity("node", 1, INCARNATION, b"")
        self.on_applied: list[Callable[[Applied], None]] = []
        self.on_skipped: list[Callable[[Any], None]] = []
        self.on_change: list[Callable[[], None]] = []
        self.tracer = tracer

    @property
    def machine(self) -> Any:
        assert self.replica is not None
        return self.replica.state.machine

    async def between_entries(self) -> None:
        """Return at once, because ``LogNode`` applies whole entries."""

    def changed(self) -> None:
        for listener in self.on_change:
            listener()


class Log:
    """The log of a group. Nodes apply its entries when the test calls ``follow``."""

    def __init__(self) -> None:
        self.entries: list[tuple[int, bytes]] = []

    def write(self, commands: Sequence[Command], principal: str = "root", role: Role = Role.ADMIN) -> None:
        body = encode_commands(commands)
        self.append(Proposal([Request(EntryType.PLAIN_COMMANDS, body, len(commands))], principal, role, 7))

    def quiet(self) -> None:
        """Write an entry that has no events."""
        self.append(Proposal([Request(EntryType.OPEN_SESSION, msgpack.packb([1000, False]))], "root", Role.ADMIN, 7))

    def append(self, *proposals: Proposal) -> None:
        self.entries.append((len(self.entries) + 1, entry_of(*proposals, stamp_ms=1_000_000 + len(self.entries))))


class LogNode:
    """A node on a virtual clock, or on the given runtime, which then must run callbacks itself."""

    def __init__(
        self,
        log: Log | None = None,
        options: FeedOptions | None = None,
        machine: Any = None,
        runtime: Any = None,
        tracer: Tracer | None = None,
    ) -> None:
        self.log = log if log is not None else Log()
        self.runtime = runtime or VirtualRuntime()
        self.group = GroupDouble(machine or OrderBook(), tracer)
        self.feeds = Feeds(self.runtime, self.group, options)
        self.history: list[tuple[int, list[RawEvent]]] = []

    @property
    def index(self) -> int:
        assert self.group.replica is not None
        return self.group.replica.state.index

    def follow(self, through: int | None = None) -> None:
        """Apply the entries of the log in one iteration of the loop."""
        replica = self.group.replica
        assert replica is not None
        for index, payload in self.log.entries[replica.state.index : through]:
            applied, _ = apply_entry(replica.state, index, payload)
            self.history.append((index, applied.events))
            for listener in self.group.on_applied:
                listener(applied)

    def do(self, *commands: Command, principal: str = "root", role: Role = Role.ADMIN) -> int:
        """Write and apply an entry, let the feeds run, and return its index."""
        self.log.write(commands, principal, role)
        self.follow()
        self._run()
        return self.index

    def define(self, *pairs: str) -> None:
        self.do(*(DefinePair(PairSpec(pair)) for pair in pairs or (PAIR,)))

    def install_snapshot_of(self, other: LogNode) -> None:
        """Replace the state by that of another node, as a snapshot of the leader does."""
        assert self.group.replica is not None
        assert other.group.replica is not None
        self.group.replica.phase = Phase.RESTORING
        self.group.changed()
        state = ReplicatedState(OrderBook())
        for _ in state.restore(list(other.group.replica.state.snapshot())):
            pass
        self.group.replica.state = state
        self.group.replica.phase = Phase.MEMBER
        self.group.changed()

    def listen(
        self,
        kind: FeedKind = FeedKind.EVENTS,
        *,
        principal: str = "root",
        role: Role = Role.ADMIN,
        room: int = 1 << 30,
        unread: int | None = None,
        **request: Any,
    ) -> Reader:
        """Subscribe. With ``unread``, the reader is paused and has that many bytes in its queue."""
        reader = Reader(principal, role, room)
        if unread is not None:
            reader.reading, reader.queued_bytes = False, unread
        reader.subscription = self.feeds.subscribe(reader, FeedRequest(kind, **request))
        reader.feeds = self.feeds
        self._run()
        return reader

    def _run(self) -> None:
        if isinstance(self.runtime, VirtualRuntime):
            self.runtime.advance(0)


class Reader:
    """A connection that keeps all frames. Its queue of ``room`` bytes fills unless it is ``reading``."""

    subscription: Subscription
    feeds: Feeds

    def __init__(self, principal: str, role: Role, room: int) -> None:
        self.principal = principal
        self.role = role
        self.queued_bytes = 0
        self.reading = True
        self.reason: str | None = None
        self.data: list[bytes] = []
        self.packets: list[Packet] = []
        self._room = room

    def send_packet(self, packet: Packet) -> bool:
        self.packets.append(packet)
        return all(map(self.send, packet.frames))

    def send(self, data: bytes) -> bool:
        if self.reason is not None:
            return False
        if not self.reading:
            if self.queued_bytes + len(data) > self._room:
                self.close("slow_consumer")
                return False
            self.queued_bytes += len(data)
        self.data.append(data)
        return True

    def close(self, reason: str) -> None:
        self.reason = self.reason or reason

    def leave(self) -> None:
        self.feeds.unsubscribe(self.subscription)

    def frames(self, *kinds: FeedFrameKind) -> list[list[Any]]:
        found = [frame for data in self.data if (frame := unpack_feed_frame(data)) is not None]
        return [frame for frame in found if not kinds or frame[0] in kinds]

    def rows(self) -> list[tuple[tuple[int, int], tuple[Any, ...]]]:
        """Return all received events as (sequence, event)."""
        return [
            ((index, ordinal), tuple(event))
            for frame in self.frames(FeedFrameKind.EVENTS)
            for index, _, rows in frame[1]
            for ordinal, event in rows
        ]

    def kinds(self) -> list[str]:
        return [FeedFrameKind(frame[0]).name for frame in self.frames()]


def order(id: int, side: Side, price: int, quantity: int, trader: str = "", pair: str = PAIR) -> PlaceOrder:
    return PlaceOrder(Order(id, pair, side, price, quantity, trader))


def bid(id: int, price: int, quantity: int = 10, trader: str = "bob", pair: str = PAIR) -> PlaceOrder:
    return order(id, Side.BID, price, quantity, trader, pair)


def ask(id: int, price: int, quantity: int = 10, trader: str = "alice", pair: str = PAIR) -> PlaceOrder:
    return order(id, Side.ASK, price, quantity, trader, pair)
