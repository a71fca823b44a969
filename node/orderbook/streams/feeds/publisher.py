"""The node's side of the feeds: send fills, events and changes of the book to subscribers.

A subscriber gets all events from the requested sequence on, in order and without a gap. If this is impossible, it gets
GAP (this node no longer has the events) or RESET (the group has another incarnation). Every node serves feeds, not only
the leader.

Rules:

1. A subscriber is *behind* until it has been sent everything that this node has applied. Then it is *live*.
2. All live subscribers are at the same position of the log. Therefore each entry is encoded only once for all
   subscribers with the same view, in the loop iteration after it was applied.
3. Subscribers that are behind are served in time slices, from ``RecentEvents``, and not faster than they read.
4. A subscriber may request events that this node has not applied yet, because it was connected to a faster node. It
   counts as behind until this node has applied them.
5. A subscription without a sequence starts with the next event of the group. A node that is still catching up does not
   know this position, and rejects the subscription as unavailable.
6. A live subscriber that does not read is disconnected when its connection is full. One that is behind is disconnected
   when the events that it needs are dropped. Both get the reason ``slow_consumer`` and can resume.
7. Without subscribers, an applied entry costs one append to ``RecentEvents``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from orderbook.book import Pairs, TopOfBook
from orderbook.book.constants import FILL
from orderbook.groups.group import Group
from orderbook.groups.replica import Phase
from orderbook.groups.state import Applied, ReplicatedState
from orderbook.roles import Role
from orderbook.runtime import Runtime, Timer
from orderbook.sessions.errors import Unavailable
from orderbook.streams.connection import ClientConnection
from orderbook.streams.feeds.frames import FeedFrameKind, FeedKind, FeedRequest, feed_text, pack_feed_frame
from orderbook.streams.feeds.recent_events import EVENT_BYTES, RecentEvents
from orderbook.streams.feeds.view import EntryRows, FeedView, ViewKey
from orderbook.tracing import MalformedContext, Span, Tracer, context_of

ALL_LEVELS = 1 << 31
_SERVING = (Phase.MEMBER, Phase.RESTORING)


class FeedOptions(NamedTuple):
    """Limits and timings of the feeds of a node. Durations are in seconds."""

    retained_entries: int = 200_000  # events of this many log entries are kept for subscribers that resume
    retained_bytes: int = 256 << 20
    mark_every: float = 0.5  # between two MARK frames
    leaderless: float = 5.0  # disconnect subscribers when there was no leader for this time
    slice: float = 0.005  # time per loop iteration for serving subscribers that are behind
    live_slice: float = 0.05  # for live subscribers; those that are not served in this time are behind
    ahead_bytes: int = 4 << 20  # queued for a subscriber that is behind; far less than its connection can hold
    paced: float = 0.02  # how often to check whether such a subscriber has read


class FeedNotFound(ValueError):
    """This node has no such feed, or not for this role. ``code`` is the error code for clients."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code


class FeedStatistics:
    """Counters since the start of the node."""

    def __init__(self) -> None:
        self.subscribed = 0
        self.resumes = 0  # subscriptions that started from a sequence
        self.gaps = 0
        self.resets = 0
        self.slow_consumers = 0
        self.frames = 0
        self.bytes = 0


class SubscriberStatistics(NamedTuple):
    """The state of one subscriber. ``lag`` is the number of log indexes still to be sent to it."""

    principal: str
    kind: FeedKind
    pair: str | None
    live: bool
    lag: int
    queued_bytes: int
    frames: int


class Subscription:
    """One subscriber. ``position`` is the next sequence to send while it is behind."""

    def __init__(self, connection: ClientConnection, key: ViewKey, position: tuple[int, int]) -> None:
        self.connection = connection
        self.key = key
        self.position = position
        self.view: FeedView | None = None  # None before the start and after the end
        self.live = False
        self.frames = 0


class Feeds:
    """The feeds of one node."""

    def __init__(self, runtime: Runtime, group: Group, options: FeedOptions | None = None) -> None:
        self.options = options or FeedOptions()
        self.statistics = FeedStatistics()
        self.recent = RecentEvents(self.options.retained_entries, self.options.retained_bytes)
        self._runtime = runtime
        self._group = group
        self._state: ReplicatedState | None = None
        self._live_at = 0  # the last log index that live subscribers were sent
        self._unsent = 0  # number of events after it
        self._spans = _FillSpans(group.tracer, runtime.monotonic) if group.tracer is not None else None
        self._live: dict[ViewKey, dict[Subscription, None]] = {}
        self._behind: dict[Subscription, None] = {}
        self._views: dict[ViewKey, FeedView] = {}
        self._subscribers: dict[ViewKey, int] = {}  # number of subscribers of each view
        self._is_scheduled = False
        self._paced: Timer | None = None
        self._marking: Timer | None = None
        self._led_at = runtime.monotonic()
        self._on_change()
        group.on_applied.append(self._on_applied)
        group.on_change.append(self._on_change)

    # --- for the server -----------------------------------------------------------------------------------------------

    @property
    def is_book(self) -> bool:
        return self._group.machine.signature == "orderbook"

    def check(self, request: FeedRequest, role: Role) -> None:
        """Raise Unavailable if this node can't serve the request now, or FeedNotFound if it never can."""
        replica = self._group.replica
        if replica is None:
            raise Unavailable("not_online")
        if replica.phase is not Phase.MEMBER:
            raise Unavailable(replica.phase.value)
        if request.needs_current_state and not self._group.is_online:
            raise Unavailable("not_online")
        if not self.is_book and (request.kind is not FeedKind.EVENTS or role != Role.ADMIN):
            raise FeedNotFound(
                "not_offered",
                f"the state machine {self._group.machine.signature!r} has only the feed of events, for admins only",
            )
        if request.pair is not None and self.is_book and request.pair not in self._pairs():
            raise FeedNotFound("unknown_pair", f"this group has no pair {request.pair}")

    def subscribe(self, connection: ClientConnection, request: FeedRequest) -> Subscription:
        """Send a feed to ``connection`` until it is closed. Raises what ``check`` raises."""
        self.check(request, connection.role)
        self._follow_state()
        key = ViewKey(request.kind, request.pair, connection.principal, connection.role, request.text)
        position = (self.recent.last + 1, 0)
        if request.oldest and request.kind is not FeedKind.BOOK:
            position = (self.recent.first, 0)
        elif request.start is not None:
            position = max(request.start, (1, 0))
        subscription = Subscription(connection, key, position)
        incarnation = self._group.identity.incarnation
        self.statistics.subscribed += 1
        if request.incarnation is not None and request.incarnation != incarnation:
            self.statistics.resets += 1
            self._send_frame(subscription, FeedFrameKind.RESET, incarnation, self.recent.first)
            connection.close("reset")
        elif position < (self.recent.first, 0):
            self._end_with_gap(subscription)
        else:
            self.statistics.resumes += request.start is not None
            self._add(subscription)
            self._send_frame(subscription, FeedFrameKind.SUBSCRIBED, incarnation, *position)
            if request.kind is FeedKind.BOOK and request.start is None:
                self._send_levels(subscription)
        return subscription

    def unsubscribe(self, subscription: Subscription) -> None:
        """Remove a subscriber. Does nothing if it was removed already."""
        view, subscription.view = subscription.view, None
        if view is None:
            return
        self._behind.pop(subscription, None)
        key = view.key
        live = self._live.get(key)
        if live is not None:
            live.pop(subscription, None)
            if not live:
                del self._live[key]
        self._subscribers[key] -= 1
        if not self._subscribers[key]:
            del self._subscribers[key], self._views[key]
        if not self._subscribers and self._marking is not None:
            self._marking.cancel()
            self._marking = None

    def subscribers(self) -> list[SubscriberStatistics]:
        last = self.recent.last
        return [
            SubscriberStatistics(
                each.key.principal,
                each.key.kind,
                each.key.pair,
                each.live,
                last - (self._live_at if each.live else min(last, each.position[0] - 1)),
                each.connection.queued_bytes,
                each.frames,
            )
            for each in self._subscriptions()
        ]

    def close(self, reason: str = "going_away") -> None:
        """Disconnect all subscribers. Each gets a last MARK, so that it can resume at another node."""
        self._mark_all()
        self._disconnect_all(reason)

    def _disconnect_all(self, reason: str) -> None:
        for subscription in self._subscriptions():
            self.unsubscribe(subscription)
            subscription.connection.close(reason)
        if self._paced is not None:
            self._paced.cancel()

    # --- changes of the group -----------------------------------------------------------------------------------------

    def _on_applied(self, applied: Applied) -> None:
        if applied.log_index <= self.recent.last:  # the member restarted and applies its log again
            self._disconnect_all("stopped")
            self.recent.restart(applied.log_index)
            self._live_at = self.recent.last
        if self._subscribers:
            self._before_recording(applied)
            if self._spans is not None and self._live and applied.metadata is not None:
                self._spans.begin(applied)
        self.recent.record(applied.log_index, applied.now_ms, applied.events)

    def _before_recording(self, applied: Applied) -> None:
        """Schedule sending. Send at once if ``recent`` might otherwise drop events that live subscribers still need."""
        self._unsent += len(applied.events)
        indexes = applied.log_index - self._live_at
        if self._unsent * EVENT_BYTES * 2 > self.options.retained_bytes or indexes * 2 > self.options.retained_entries:
            self._serve_live()
            self._unsent = len(applied.events)
        self._schedule()

    def _on_change(self) -> None:
        replica = self._group.replica
        if replica is None:
            return
        self._follow_state()
        if replica.phase not in _SERVING:
            self._disconnect_all(replica.phase.value)  # the last applied events may be wrong; don't send them

    def _follow_state(self) -> None:
        """Restart ``recent`` if a snapshot has replaced the state, because the events before it are unknown."""
        replica = self._group.replica
        if replica is None or replica.state is self._state:
            return
        self._serve_live()
        self._state = replica.state
        if replica.state.index == self.recent.last:
            return  # no events are missing
        self.recent.restart(replica.state.index + 1)
        for subscription in self._subscriptions():
            if subscription.live:
                self._fall_behind(subscription, self._live_at + 1)
            if subscription.position < (self.recent.first, 0):
                self._end_with_gap(subscription)
        self._live_at = self.recent.last

    # --- sending ------------------------------------------------------------------------------------------------------

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._serve)

    def _serve(self) -> None:
        self._is_scheduled = False
        self._serve_live()
        if self._behind:
            self._serve_behind()

    def _serve_live(self) -> None:
        """Send the new entries to all live subscribers.

        A large entry with many views could block the node for long. Subscribers that are not served within
        ``live_slice`` are behind from then on.
        """
        recent, frames = self.recent, self.statistics.frames
        if self._live and recent.last > self._live_at:
            until = self._runtime.monotonic() + self.options.live_slice
            for entry in recent.after(self._live_at + 1):
                rows = EntryRows(entry)
                for key in list(self._live):
                    if self._runtime.monotonic() > until:
                        for subscription in list(self._live[key]):
                            self._fall_behind(subscription, entry.log_index)
                        continue
                    for frame in self._views[key].frames(rows):
                        for subscription in list(self._live.get(key, ())):
                            self._send(subscription, frame.data)
        self._live_at = recent.last
        self._unsent = 0
        if self._spans is not None:
            self._spans.end(self.statistics.frames - frames)

    def _serve_behind(self) -> None:
        """Serve the subscribers that are behind in turn, until the time slice is over."""
        until = self._runtime.monotonic() + self.options.slice
        must_read = False
        for subscription in list(self._behind):
            if subscription.position < (self.recent.first, 0):
                self.statistics.slow_consumers += 1
                self.unsubscribe(subscription)
                subscription.connection.close("slow_consumer")
            elif self._catch_up(subscription, until):
                must_read = True
            if self._runtime.monotonic() > until:
                self._schedule()
                break
        if must_read and self._paced is None:
            self._paced = self._runtime.call_later(self.options.paced, self._end_pace)

    def _catch_up(self, subscription: Subscription, until: float) -> bool:
        """Send a subscriber what it has missed. Return True if it must read before it gets more."""
        view, (index, ordinal) = subscription.view, subscription.position
        if view is None:
            return False
        for entry in self.recent.after(index):
            for frame in view.frames_from(EntryRows(entry), ordinal if entry.log_index == index else 0):
                if subscription.connection.queued_bytes > self.options.ahead_bytes:
                    return True
                if not self._send(subscription, frame.data):
                    return False
                subscription.position = frame.next
            subscription.position = (entry.log_index + 1, 0)
            if self._runtime.monotonic() > until:
                self._behind[subscription] = self._behind.pop(subscription)  # move it to the end of the queue
                return False
        if subscription.position <= (self.recent.last + 1, 0):
            del self._behind[subscription]
            subscription.live = True
            self._live.setdefault(subscription.key.shared(), {})[subscription] = None
        return False

    def _end_pace(self) -> None:
        self._paced = None
        self._schedule()

    def _send(self, subscription: Subscription, frame: bytes) -> bool:
        subscription.frames += 1
        self.statistics.frames += 1
        self.statistics.bytes += len(frame)
        if subscription.connection.send(frame):
            return True
        self.statistics.slow_consumers += 1
        self.unsubscribe(subscription)
        return False

    def _send_frame(self, subscription: Subscription, kind: FeedFrameKind, *fields: object) -> bool:
        frame = pack_feed_frame(kind, *fields)
        return self._send(subscription, feed_text(frame) if subscription.key.text else frame)

    def _send_levels(self, subscription: Subscription) -> None:
        """Send all price levels. This node has applied exactly the entries before the subscriber's position."""
        machine = self._group.machine
        for pair in [subscription.key.pair] if subscription.key.pair is not None else self._pairs():
            levels = machine.query(TopOfBook(pair, ALL_LEVELS))
            if levels is not None and not self._send_frame(
                subscription, FeedFrameKind.BOOK, pair, levels.bids, levels.asks
            ):
                return

    def _end_with_gap(self, subscription: Subscription) -> None:
        self.statistics.gaps += 1
        self.unsubscribe(subscription)
        self._send_frame(subscription, FeedFrameKind.GAP, self.recent.first)
        subscription.connection.close("gap")

    # --- subscribers --------------------------------------------------------------------------------------------------

    def _add(self, subscription: Subscription) -> None:
        key = subscription.key.shared()
        if key not in self._views:
            self._views[key] = FeedView(key, self.is_book, self._as_text if key.text else _unchanged)
        subscription.view = self._views[key]
        self._subscribers[key] = self._subscribers.get(key, 0) + 1
        self._behind[subscription] = None
        if self._marking is None:
            self._led_at = self._runtime.monotonic()
            self._marking = self._runtime.call_later(self.options.mark_every, self._mark)
        self._schedule()

    def _fall_behind(self, subscription: Subscription, index: int) -> None:
        """Mark a live subscriber as behind. It continues from the log index ``index``."""
        subscription.live = False
        subscription.position = (index, 0)
        self._live.pop(subscription.key.shared(), None)
        self._behind[subscription] = None
        self._schedule()

    def _subscriptions(self) -> list[Subscription]:
        return [*self._behind, *(subscription for live in self._live.values() for subscription in live)]

    def _mark(self) -> None:
        self._marking = self._runtime.call_later(self.options.mark_every, self._mark)
        now = self._runtime.monotonic()
        replica = self._group.replica
        if replica is not None and replica.leader:
            self._led_at = now
        if now - self._led_at > self.options.leaderless:
            self.close("not_online")
        else:
            self._mark_all()

    def _mark_all(self) -> None:
        self._serve_live()
        for subscription in self._subscriptions():
            index = self._live_at + 1 if subscription.live else subscription.position[0]
            self._send_frame(subscription, FeedFrameKind.MARK, index)

    def _pairs(self) -> Sequence[str]:
        return [pair.pair for pair in self._group.machine.query(Pairs())]

    def _as_text(self, frame: bytes) -> bytes:
        return feed_text(frame, self.is_book)


def _unchanged(frame: bytes) -> bytes:
    return frame


class _FillSpans:
    """Traces fills: a span lasts from the application of an entry until its frames are passed to the subscribers.

    Only entries with fills and a sampled trace context are traced, and only if there are live subscribers.
    """

    def __init__(self, tracer: Tracer, monotonic: Callable[[], float]) -> None:
        self._tracer = tracer
        self._now = monotonic
        self._open: list[tuple[Span, int, int]] = []  # span, log index, number of fills

    def begin(self, applied: Applied) -> None:
        fills = sum(event[0] == FILL for event in applied.events)
        if not fills:
            return
        try:
            span = self._tracer.begin("orderbook.fill", context_of(applied.metadata), self._now())
        except MalformedContext:
            return
        if span is not None:
            self._open.append((span, applied.log_index, fills))

    def end(self, frames: int) -> None:
        """End all open spans, after ``frames`` were sent."""
        opened, self._open = self._open, []
        for span, index, fills in opened:
            attributes = {"orderbook.index": index, "orderbook.fills": fills, "orderbook.frames": frames}
            span.end(self._now(), attributes)
