"""An in-memory network with the faults of a real one, in place of ``raftgroup.network.Channel``.

Each pair of attached names has a connection, which keeps the order of the frames in each direction. As with TCP, frames
are lost only if the connection breaks. A blocked direction keeps its frames until it is unblocked or the keepalive
closes the connection. ``Evil`` adds faults that TCP excludes: single frames are lost, repeated and reordered, and a
blocked direction drops them. Consensus must tolerate these, too.

Faults on demand: ``block`` (one direction), ``partition``, ``slow``, ``break_connection`` and ``evil``. The given
random generator determines all random choices, and delays use the network's own runtime.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from random import Random
from typing import NamedTuple

from raftgroup.groups.frames import MAX_FRAME_BYTES
from raftgroup.network.channel import Frame, OnFrame, OnPeer
from raftgroup.runtime import Runtime


@dataclass
class Conditions:
    """The network without faults. Times are in seconds; only the limit per direction is in bytes."""

    delay: tuple[float, float] = (0.0002, 0.004)
    dial: tuple[float, float] = (0.02, 0.4)  # between two attempts to connect
    keepalive: tuple[float, float] = (1.0, 4.0)  # until an idle connection is closed
    queue_bytes: int = 1 << 20


class Evil(NamedTuple):
    """The probabilities for a single frame."""

    lose: float = 0.0
    double: float = 0.0
    reorder: float = 0.0  # up to ``late`` seconds after other frames
    late: float = 0.3


class Way:
    """One direction between two names. ``blocked`` and the speed apply to all later connections, too."""

    def __init__(self, sender: str, receiver: str) -> None:
        self.sender = sender
        self.receiver = receiver
        self.blocked = False
        self.extra_delay = 0.0
        self.bytes_per_second = 0.0  # 0 for no limit
        self.clear()

    def clear(self) -> None:
        self.queue: deque[bytes] = deque()
        self.bytes = 0
        self.held = 0  # frames at the start of the queue that wait because the direction is blocked
        self.free_at = 0.0


class Connection:
    def __init__(self, first: str, second: str) -> None:
        self.open = True
        self.untold = [first, second]  # the side that hasn't noticed the end of the connection


class Link:
    """A pair of names, and their connection if there is one."""

    def __init__(self, first: str, second: str) -> None:
        self.names = (first, second)
        self.ways = {first: Way(first, second), second: Way(second, first)}  # by sender
        self.connection: Connection | None = None
        self.dialling = False

    @property
    def blocked(self) -> bool:
        return any(way.blocked for way in self.ways.values())


class FaultyChannel:
    """The channel of one process. After a restart, a process attaches again."""

    def __init__(self, network: FaultyNetwork, name: str, runtime: Runtime) -> None:
        self.on_frame: OnFrame = lambda peer, frame: None
        self.on_connected: OnPeer = lambda peer: None
        self.on_disconnected: OnPeer = lambda peer: None
        self.name = name
        self.runtime = runtime
        self._network = network
        self._connections: dict[str, Connection] = {}
        self._closed = False

    def send(self, peer: str, frame: Frame, *, now: bool = False) -> bool:
        connection = self._connections.get(peer)
        if self._closed or connection is None:
            return False
        whole = frame if isinstance(frame, bytes) else b"".join(frame)
        if len(whole) > MAX_FRAME_BYTES:
            return False
        return self._network.carry(self.name, peer, connection, whole)

    def disconnect(self, peer: str, why: str) -> None:
        if not self._closed and peer in self._connections:
            self._network.disconnect(self, peer)

    def peers(self) -> tuple[str, ...]:
        return () if self._closed else tuple(sorted(self._connections))

    def close(self) -> None:
        if not self._closed:
            self._network.leave(self)
            self._closed = True

    def connected(self, peer: str, connection: Connection) -> None:
        if not self._closed:
            self._connections[peer] = connection
            self.on_connected(peer)

    def arrived(self, peer: str, connection: Connection, frame: bytes) -> None:
        if not self._closed and self._connections.get(peer) is connection:
            self.on_frame(peer, frame)

    def disconnected(self, peer: str, connection: Connection) -> None:
        if not self._closed and self._connections.get(peer) is connection:
            del self._connections[peer]
            self.on_disconnected(peer)


class FaultyNetwork:
    """A network in which the pairs connect for which ``wanted(first, second)`` is true."""

    def __init__(
        self,
        runtime: Runtime,
        random: Random,
        conditions: Conditions | None = None,
        wanted: Callable[[str, str], bool] = lambda first, second: True,
    ) -> None:
        self.conditions = conditions or Conditions()
        self.evil: Evil | None = None
        self.spared: Callable[[bytes], bool] = lambda frame: False  # frames that ``evil`` doesn't affect
        self.on_arrival: Callable[[str, str, bytes], None] = lambda sender, receiver, frame: None
        self.frames = 0  # statistics
        self.lost = 0
        self.doubled = 0
        self.refused = 0
        self.broken = 0
        self._runtime = runtime
        self._random = random
        self._wanted = wanted
        self._channels: dict[str, FaultyChannel] = {}
        self._links: dict[tuple[str, str], Link] = {}

    # --- processes ----------------------------------------------------------------------------------------------------

    def attach(self, name: str, runtime: Runtime) -> FaultyChannel:
        """Return the channel of a process that has just started."""
        self.detach(name)
        channel = FaultyChannel(self, name, runtime)
        for other in self._channels:
            if self._wanted(*sorted((name, other))):
                self._dial_later(self._link(name, other))
        self._channels[name] = channel
        return channel

    def leave(self, channel: FaultyChannel) -> None:
        if self._channels.get(channel.name) is channel:
            self.detach(channel.name)

    def detach(self, name: str) -> None:
        """End a process, cleanly or not. Its peers notice it later."""
        self._channels.pop(name, None)
        for link in self._links.values():
            if name in link.names and link.connection is not None:
                self._end(link)
                self._told(link, link.connection, name)

    # --- faults -------------------------------------------------------------------------------------------------------

    def block(self, sender: str, receiver: str) -> None:
        """Block the frames from ``sender`` to ``receiver`` without notice."""
        link = self._link(sender, receiver)
        link.ways[sender].blocked = True
        if link.connection is not None:
            self._runtime.call_later(self._draw(self.conditions.keepalive), self._give_up, link, link.connection)

    def unblock(self, sender: str, receiver: str) -> None:
        link = self._link(sender, receiver)
        way = link.ways[sender]
        if way.blocked:
            way.blocked = False
            held, way.held = way.held, 0
            for _ in range(held):
                self._send_off(link, way, 0)

    def partition(self, one_side: Iterable[str], other_side: Iterable[str]) -> None:
        """Block both directions between the members of one side and those of the other."""
        others = list(other_side)
        for one in one_side:
            for other in others:
                self.block(one, other)
                self.block(other, one)

    def slow(self, sender: str, receiver: str, delay: float, bytes_per_second: float = 0.0) -> None:
        way = self._link(sender, receiver).ways[sender]
        way.extra_delay, way.bytes_per_second = delay, bytes_per_second

    def break_connection(self, first: str, second: str) -> None:
        """Reset the connection. Frames in transit are lost, and a new connection follows."""
        self._end(self._link(first, second))

    def disconnect(self, channel: FaultyChannel, peer: str) -> None:
        """Reset the connection for one side, which is notified before this method returns."""
        link = self._link(channel.name, peer)
        connection = link.connection
        self._end(link)
        if connection is not None and channel.name in connection.untold:
            connection.untold.remove(channel.name)
            channel.disconnected(peer, connection)
            if not connection.untold:
                link.connection = None
                self._dial_later(link)

    def heal(self) -> None:
        """Remove all faults."""
        self.evil = None
        for link in self._links.values():
            for way in link.ways.values():
                self.unblock(way.sender, way.receiver)
                way.extra_delay = way.bytes_per_second = 0.0

    # --- connections --------------------------------------------------------------------------------------------------

    def _draw(self, bounds: tuple[float, float]) -> float:
        return self._random.uniform(*bounds)

    def _link(self, one: str, other: str) -> Link:
        first, second = sorted((one, other))
        link = self._links.get((first, second))
        if link is None:
            link = self._links[first, second] = Link(first, second)
        return link

    def _dial_later(self, link: Link) -> None:
        if not link.dialling:
            link.dialling = True
            self._runtime.call_later(self._draw(self.conditions.dial), self._dial, link)

    def _dial(self, link: Link) -> None:
        link.dialling = False
        if link.connection is not None or not all(name in self._channels for name in link.names):
            return  # attaching the missing process connects them
        if link.blocked:
            self._dial_later(link)
            return
        connection = link.connection = Connection(*link.names)
        for name, way in link.ways.items():
            channel = self._channels[name]
            channel.runtime.call_soon(channel.connected, way.receiver, connection)

    def _end(self, link: Link) -> None:
        connection = link.connection
        if connection is None or not connection.open:
            return
        connection.open = False
        for way in link.ways.values():
            way.clear()
        self.broken += 1
        for name in link.names:
            soon = self._random.random() < 0.7  # the machine at the other end still responds
            after = self.conditions.delay if soon else self.conditions.keepalive
            self._runtime.call_later(self._draw(after), self._told, link, connection, name)

    def _told(self, link: Link, connection: Connection, name: str) -> None:
        """Notify ``name`` of the end of the connection, if its process still runs."""
        if name not in connection.untold:
            return
        connection.untold.remove(name)
        channel = self._channels.get(name)
        if channel is not None:
            channel.runtime.call_soon(channel.disconnected, link.ways[name].receiver, connection)
        if not connection.untold:
            link.connection = None
            self._dial_later(link)

    def _give_up(self, link: Link, connection: Connection) -> None:
        """End the connection, because a keepalive wasn't answered."""
        if link.connection is connection and link.blocked and self.evil is None:
            self._end(link)

    # --- frames -------------------------------------------------------------------------------------------------------

    def carry(self, sender: str, receiver: str, connection: Connection, frame: bytes) -> bool:
        """Take a frame from a channel. Return False if the queue is full."""
        link = self._link(sender, receiver)
        way = link.ways[sender]
        self.frames += 1
        if not connection.open:  # the connection broke, and the sender hasn't noticed
            self.lost += 1
            return True
        if self.evil is not None and not self.spared(frame):
            self._carry_evil(way, connection, frame, self.evil)
            return True
        if way.bytes + len(frame) > self.conditions.queue_bytes:
            self.refused += 1
            return False
        way.queue.append(frame)
        way.bytes += len(frame)
        self._send_off(link, way, len(frame))
        return True

    def _send_off(self, link: Link, way: Way, size: int) -> None:
        """Schedule the arrival of one frame, the first in the queue at that time. This keeps the order."""
        now = self._runtime.monotonic()
        way.free_at = max(now, way.free_at) + (size / way.bytes_per_second if way.bytes_per_second else 0.0)
        after = way.free_at - now + self._draw(self.conditions.delay) + way.extra_delay
        self._runtime.call_later(after, self._arrive, link, way, link.connection)

    def _arrive(self, link: Link, way: Way, connection: Connection) -> None:
        """Deliver the first frame in the queue."""
        if link.connection is not connection or not connection.open:
            return
        if way.blocked:
            way.held += 1
            return
        frame = way.queue.popleft()
        way.bytes -= len(frame)
        self._deliver(way, connection, frame)

    def _carry_evil(self, way: Way, connection: Connection, frame: bytes, evil: Evil) -> None:
        random = self._random
        if way.blocked or random.random() < evil.lose:
            self.lost += 1
            return
        copies = 2 if random.random() < evil.double else 1
        self.doubled += copies - 1
        for _ in range(copies):
            delay = self._draw(self.conditions.delay) + way.extra_delay
            if random.random() < evil.reorder:
                delay += random.random() * evil.late
            self._runtime.call_later(delay, self._deliver, way, connection, frame)

    def _deliver(self, way: Way, connection: Connection, frame: bytes) -> None:
        channel = self._channels.get(way.receiver)
        if channel is not None and connection.open:
            self.on_arrival(way.sender, way.receiver, frame)
            channel.runtime.call_soon(channel.arrived, way.sender, connection, frame)
