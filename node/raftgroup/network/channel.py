"""Frames of one group or stream between this member and its peers.

``Channel`` is what groups and streams use. ``MemberChannel`` is the real one; the simulator has another one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from raftgroup.network.addresses import is_loopback
from raftgroup.network.link import Link
from raftgroup.network.messages import Opening, Reason

Frame = bytes | tuple[bytes, ...]
OnFrame = Callable[[str, bytes], object]
OnPeer = Callable[[str], object]


class Channel(Protocol):
    """Connects the members that know the key of a group.

    - All calls and callbacks run on the event loop.
    - Frames from a peer arrive in the order in which they were sent, and at most once. A frame is lost only if the
      connection breaks or ``send`` returned False. There are no acknowledgements.
    - ``on_connected(peer)`` is called before the first frame from a peer, ``on_disconnected(peer)`` after the last one,
      and they alternate. A peer that restarted is disconnected first.
    - Frames are neither sent to nor received from peers that have not proven the key.
    - After ``close``, no callback is called, and ``send`` returns False.
    """

    on_frame: OnFrame
    on_connected: OnPeer
    on_disconnected: OnPeer

    def send(self, peer: str, frame: Frame, *, now: bool = False) -> bool:
        """Queue a frame for a peer. The parts of a tuple are joined.

        Return False, and drop the frame, if the peer is not connected, the queue is full, or the frame is too large.
        Raft recovers from that, because the leader probes the follower again.

        With ``now``, the frame is sent at once if possible. Client latency depends on it. Other frames are sent
        together at the end of the event loop's iteration.
        """
        ...

    def disconnect(self, peer: str, why: str) -> None:
        """End the connection to a peer. A new one is made at once."""
        ...

    def peers(self) -> tuple[str, ...]:
        """Return the connected peers, sorted."""
        ...

    def close(self) -> None: ...


def _ignore_frame(peer: str, frame: bytes) -> None:
    pass


def _ignore_peer(peer: str) -> None:
    pass


class MemberChannel:
    """A ``Channel`` over the connections of ``Peers``.

    All channels to a peer share the queue of the connection, and its bound (``max_queue_bytes``).
    """

    def __init__(
        self, number: int, group: bytes, key: bytes, on_close: Callable[[MemberChannel], None], is_local: bool = False
    ) -> None:
        self.on_frame: OnFrame = _ignore_frame
        self.on_connected: OnPeer = _ignore_peer
        self.on_disconnected: OnPeer = _ignore_peer
        self.number = number
        self.group = group
        self._key = key
        self._is_local = is_local
        self._on_close = on_close
        self._links: dict[str, Link] = {}
        self._peers: tuple[str, ...] = ()

    def send(self, peer: str, frame: Frame, *, now: bool = False) -> bool:
        link = self._links.get(peer)
        if link is None:
            return False
        statistics = link.statistics
        if not link.connection.send(self.number, frame, now=now):
            statistics.frames_dropped += 1
            return False
        statistics.frames_out += 1
        statistics.bytes_out += len(frame) if isinstance(frame, bytes) else sum(map(len, frame))
        return True

    def disconnect(self, peer: str, why: str) -> None:
        link = self._links.get(peer)
        if link is not None:
            link.connection.end(Reason.NOT_READING, why)

    def peers(self) -> tuple[str, ...]:
        return self._peers

    def close(self) -> None:
        self.on_frame, self.on_connected, self.on_disconnected = _ignore_frame, _ignore_peer, _ignore_peer
        self._on_close(self)

    # --- for Peers ----------------------------------------------------------------------------------------------------

    def opening(self, link: Link) -> Opening:
        return Opening(self.number, self.group, link.prove(self._key, self.group))

    def is_proven(self, link: Link, opening: Opening) -> bool:
        return link.is_proven(self._key, opening) and (not self._is_local or is_loopback(link.connection.remote_host))

    def attach(self, link: Link) -> None:
        """Connect this channel to a live link after its peer has proven the key."""
        number = link.proven[self.group]
        link.statistics.proven = True
        link.routes[number] = self._deliver
        if self._links.get(link.name) is not link:
            self._links[link.name] = link
            self._peers = tuple(sorted(self._links))
            self.on_connected(link.name)

    def detach(self, link: Link) -> None:
        if self._links.get(link.name) is link:
            del self._links[link.name]
            self._peers = tuple(sorted(self._links))
            self.on_disconnected(link.name)

    def _deliver(self, peer: str, frame: bytes) -> None:
        self.on_frame(peer, frame)
