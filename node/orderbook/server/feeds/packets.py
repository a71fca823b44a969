"""Packets: the frames of several log entries, encoded once and written to each subscriber in one piece.

The recent events are divided into excerpts. A new excerpt ends where a cached one starts. So subscribers that begin at
different sequences soon need the same excerpts, and get the same packets.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Protocol

from sortedcontainers import SortedList

from orderbook.book.messages.raw_events import public
from orderbook.protocol.feed_frames import AUDITED
from orderbook.protocol.market_data import EventSequence
from orderbook.server.feeds.audit import audited
from orderbook.server.feeds.recent_events import EVENT_BYTES, AppliedEvents, RecentEvents
from orderbook.server.feeds.view import Excerpt, Frame, ViewKey
from raftgroup.lowlevel.client import websocket_frame
from raftgroup.roles import Role
from raftgroup.state_machine import RawEvent

EXCERPT_EVENTS = 1000  # an excerpt ends with the entry that reaches this number
PART_EVENTS = 2000  # an entry with more events is divided into several excerpts, to encode it in small steps
_OVERHEAD_BYTES = 1000  # memory of an empty excerpt, and of each view's packets
MAX_CACHED_BYTES = 16 << 20

Shown = Callable[[AppliedEvents], list[RawEvent]]


def public_events(entry: AppliedEvents) -> list[RawEvent]:
    return [*filter(None, map(public, entry.events))]


def with_audit_trail(entry: AppliedEvents) -> list[RawEvent]:
    events = list(entry.events)
    return events + [(AUDITED, -1, *record) for record in audited(events, entry.senders, entry.changes)]


class Packet:
    """Frames for a subscriber. ``next`` is the sequence to resume from after them. ``text`` is set for JSON."""

    def __init__(self, frames: Sequence[bytes], next: EventSequence, text: bool) -> None:
        self.frames = frames
        self.next = next
        self.size = sum(map(len, frames))
        self._text = text

    @cached_property
    def websocket_bytes(self) -> bytes:
        """One WebSocket message for each frame. A server doesn't mask them, so they are equal for all clients."""
        return b"".join([websocket_frame(frame, masked=False, text=self._text) for frame in self.frames])


class SubscriberConnection(Protocol):
    principal: str
    role: Role

    @property
    def queued_bytes(self) -> int:
        """The size of the packets that wait until the subscriber reads."""
        ...

    def send_packet(self, packet: Packet) -> bool:
        """Queue a packet. Return False if the connection is closed, or is closed now because its queue is full."""
        ...

    def close(self, reason: str) -> None:
        """Send the queued packets and ``reason``, then disconnect. Only the first call has an effect."""
        ...


class _Cached:
    def __init__(self, excerpt: Excerpt) -> None:
        self.excerpt = excerpt
        self.packets: dict[ViewKey, list[Packet]] = {}
        self.size = 0  # estimated memory, in bytes


class PacketCache:
    """Encodes the events of ``recent`` as packets, and keeps the latest ones.

    A packet has at most ``packet_bytes``, unless a single frame is larger. ``shown`` replaces the events of an
    entry before they are numbered.
    """

    def __init__(self, recent: RecentEvents, packet_bytes: int, is_book: bool, shown: Shown | None = None) -> None:
        self._recent = recent
        self._packet_bytes = packet_bytes
        self._is_book = is_book
        self._events_of = shown
        self._filtered: AppliedEvents | None = None  # the last result of ``_shown``; a large entry is needed repeatedly
        self._cached: dict[EventSequence, _Cached] = {}  # by first sequence, in the order of creation
        self._starts = SortedList()  # the same keys
        self._size = 0

    def packets(self, view: ViewKey, start: EventSequence, last: int) -> list[Packet]:
        """Return the packets of one excerpt from ``start`` on. It ends with the log index ``last`` at the latest.

        There is at least one packet, which may have no frames. ``last`` must not decrease until ``clear`` is called.
        """
        cached = self._cached.get(start) or self._add(start, last)
        excerpt = cached.excerpt
        view = excerpt.shared(view)
        packets = cached.packets.get(view)
        if packets is None:
            frames = excerpt.frames(view, self._packet_bytes // 2)
            packets = cached.packets[view] = list(self._pack(frames, excerpt.end, view.text))
            self._grow(cached, _OVERHEAD_BYTES + 2 * sum(packet.size for packet in packets))  # frames and messages
            self._evict()
        return packets

    def excerpt(self, start: EventSequence, last: int) -> Excerpt:
        """Return the excerpt that ``packets`` would encode."""
        cached = self._cached.get(start) or self._add(start, last)
        self._evict()
        return cached.excerpt

    def clear(self) -> None:
        self._cached.clear()
        self._starts.clear()
        self._filtered = None
        self._size = 0

    def _add(self, start: EventSequence, last: int) -> _Cached:
        entries, end = self._select(start, last)
        cached = self._cached[start] = _Cached(Excerpt(entries, start, end, self._is_book))
        self._starts.add(start)
        events = sum(min(len(entry.events), PART_EVENTS) + 1 for entry in entries)
        self._grow(cached, _OVERHEAD_BYTES + EVENT_BYTES * events)
        return cached

    def _select(self, start: EventSequence, last: int) -> tuple[list[AppliedEvents], EventSequence]:
        """Return the entries of a new excerpt, and the sequence after it."""
        following = next(self._starts.irange((start[0] + 1, 0)), None)
        if following is not None:
            last = min(last, following[0] - 1)
        entries, events = [], 0
        for whole in self._recent.after(start[0]):
            if whole.log_index > last:
                break
            entry = self._shown(whole)
            entries.append(entry)
            part = start[1] // PART_EVENTS if entry.log_index == start[0] else 0
            if len(entry.events) > (part + 1) * PART_EVENTS:
                return entries, (entry.log_index, (part + 1) * PART_EVENTS)
            events += len(whole.events)
            if events >= EXCERPT_EVENTS:
                last = entry.log_index
        return entries, (last + 1, 0)

    def _shown(self, entry: AppliedEvents) -> AppliedEvents:
        if self._events_of is None:
            return entry
        if self._filtered is None or self._filtered.log_index != entry.log_index:
            self._filtered = AppliedEvents(entry.log_index, entry.time_ms, self._events_of(entry))
        return self._filtered

    def _grow(self, cached: _Cached, size: int) -> None:
        cached.size += size
        self._size += size

    def _evict(self) -> None:
        while self._size > MAX_CACHED_BYTES:
            oldest = next(iter(self._cached))
            self._starts.remove(oldest)
            self._size -= self._cached.pop(oldest).size

    def _pack(self, frames: Iterable[Frame], end: EventSequence, text: bool) -> Iterator[Packet]:
        waiting: list[bytes] = []
        size, after = 0, end
        for frame in frames:
            if waiting and size + len(frame.data) > self._packet_bytes:
                yield Packet(waiting, after, text)
                waiting, size = [], 0
            waiting.append(frame.data)
            size, after = size + len(frame.data), frame.next
        yield Packet(waiting, end, text)
