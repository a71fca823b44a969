"""The node's side of the feeds: send fills, events and changes of the book to subscribers.

A subscriber gets all events from the requested sequence on, in order and without a gap. If this is impossible, it gets
GAP (this node no longer has the events) or RESET (the group has another incarnation). Every node serves feeds, not only
the leader.

Rules:

1. New entries are published in rounds. After a round the feeds pause for several times its duration, so that orders
   get most of the time. Under load a round therefore covers many entries, and each subscriber gets them in one frame.
2. A subscriber is *live* if it was sent everything up to the last round. Otherwise it is *behind*. Subscribers that are
   behind are served in time slices, and not faster than they read. After a full slice, they wait for the same time.
3. Subscribers with the same view get the same bytes, whether they are live or behind (``packets``).
4. A subscriber may request events that this node has not applied yet, because it was connected to a faster node. It is
   behind until they are there.
5. A subscription without a sequence starts with the next event of the group. A node that is still catching up does not
   know this position, and rejects the subscription as unavailable.
6. A subscriber that does not read falls behind. When the events that it needs are dropped, it is disconnected with the
   reason ``slow_consumer``. A WebSocket ends earlier if the subscriber accepts no data (``network.listener``).
7. A subscriber of the book gets one change for each level, however many rounds it has missed (``book_drafts``).
8. Without subscribers, an applied entry costs one append to ``RecentEvents``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from orderbook.book import TopOfBook
from orderbook.book.messages.constants import FILL
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind, FeedRequest
from orderbook.server.feeds.audit import Change, GroupChanges, member_changes
from orderbook.server.feeds.book_drafts import BookDrafts, ChangesDraft, SnapshotDraft
from orderbook.server.feeds.encoding import encode_feed_frame
from orderbook.server.feeds.packets import Packet, PacketCache, SubscriberConnection, public_events, with_audit_trail
from orderbook.server.feeds.recent_events import EVENT_BYTES, RecentEvents
from orderbook.server.feeds.view import ViewKey
from raftgroup.lowlevel.client import Unavailable
from raftgroup.lowlevel.member import Applied, GroupMember, Phase, ReplicatedState
from raftgroup.raft import Entry
from raftgroup.roles import Role
from raftgroup.runtime import Runtime, Timer
from raftgroup.tracing import MalformedContext, Span, Tracer, context_of

PAUSE_FACTOR = 6  # the pause after a round, as a multiple of its duration
MAX_PAUSE_SECONDS = 0.08
MANY_EVENTS = 2000  # a round with this many events is efficient already, so no pause follows it
_SERVING = (Phase.MEMBER, Phase.RESTORING)


class FeedOptions(NamedTuple):
    """Limits and timings of the feeds of a node. Durations are in seconds."""

    retained_entries: int = 200_000  # events of this many log entries are kept for subscribers that resume
    retained_bytes: int = 256 << 20
    mark_every: float = 0.5  # between two MARK frames
    leaderless: float = 5.0  # disconnect subscribers when there was no leader for this time
    slice: float = 0.005  # for serving subscribers that are behind, before other work goes first
    live_slice: float = 0.015  # for a round; live subscribers that are not served in this time are behind
    ahead_bytes: int = 1 << 20  # a subscriber gets nothing more while so much is queued for it
    book_ahead_bytes: int = 32 << 10  # the same for the book; changes that are not queued yet can be summed
    room_check_every: float = 0.02  # how often to check whether such a subscriber has read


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
    """One subscriber. ``position`` is the next sequence to send."""

    def __init__(self, connection: SubscriberConnection, key: ViewKey, position: tuple[int, int]) -> None:
        self.connection = connection
        self.key = key
        self.position = position
        self.view = key.shared()
        self.draft: SnapshotDraft | ChangesDraft | None = None  # the next packet of a book feed
        self.frames = 0


class Feeds:
    """The feeds of one node."""

    def __init__(self, runtime: Runtime, group: GroupMember, options: FeedOptions | None = None) -> None:
        self.options = options or FeedOptions()
        self.statistics = FeedStatistics()
        self.recent = RecentEvents(self.options.retained_entries, self.options.retained_bytes)
        self._runtime = runtime
        self._group = group
        self._packets = PacketCache(self.recent, self.options.ahead_bytes, self.is_book)
        self._public_packets = PacketCache(self.recent, self.options.ahead_bytes, self.is_book, public_events)
        self._audit_packets = PacketCache(self.recent, self.options.ahead_bytes, self.is_book, with_audit_trail)
        self._drafts = BookDrafts(self.recent, self._packets)
        self._state: ReplicatedState | None = None
        self._changes: GroupChanges | None = None  # of this state
        self._live_at = 0  # the last log index of the last round
        self._unsent = 0  # number of events after it
        self._spans = _FillSpans(group.tracer, runtime.monotonic) if group.tracer is not None else None
        self._live: dict[Subscription, None] = {}
        self._behind: dict[Subscription, None] = {}  # in the order in which they are served
        self._is_scheduled = False
        self._pause: Timer | None = None  # until the next round
        self._rest: Timer | None = None  # until the next slice for those that are behind
        self._room_check: Timer | None = None
        self._marking: Timer | None = None
        self._led_at = runtime.monotonic()
        self._on_change()
        group.on_applied.append(self._on_applied)
        group.on_skipped.append(self._on_skipped)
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
        if not self.is_book and (request.kind is not FeedKind.EVENTS or not role.reads_everything):
            raise FeedNotFound(
                "not_offered",
                f"the state machine {self._group.machine.signature!r} has only events, for admins and auditors",
            )
        if request.pair is not None and self.is_book and self._group.machine.query(TopOfBook(request.pair)) is None:
            if not replica.is_readable:  # the rest of its log may define the pair
                raise Unavailable("not_online")
            raise FeedNotFound("unknown_pair", f"this group has no pair {request.pair}")

    async def between_entries(self) -> None:
        """Wait until the book can be read. Call this directly before ``subscribe``."""
        await self._group.between_entries()

    def subscribe(self, connection: SubscriberConnection, request: FeedRequest) -> Subscription:
        """Send a feed to ``connection`` until it is closed. Raises what ``check`` raises."""
        self.check(request, connection.role)
        self._follow_state()
        audit = request.audit and self.is_book
        key = ViewKey(request.kind, request.pair, connection.principal, connection.role, request.text, audit)
        if request.trader is not None and connection.role.reads_everything and self.is_book:
            key = key._replace(principal=request.trader, role=Role.WRITER)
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
            if request.kind is FeedKind.BOOK and request.start is None:
                subscription.draft = self._drafts.snapshot(subscription.view, self._group.machine.query)
                subscription.position = subscription.draft.needs
            self._add(subscription)
            self._send_frame(subscription, FeedFrameKind.SUBSCRIBED, incarnation, *subscription.position)
        return subscription

    def unsubscribe(self, subscription: Subscription) -> None:
        """Remove a subscriber. Does nothing if it was removed already."""
        self._live.pop(subscription, None)
        self._behind.pop(subscription, None)
        if not self._live and not self._behind and self._marking is not None:
            self._marking.cancel()
            self._marking = None
            self._clear_caches()
            for timer in (self._room_check, self._pause, self._rest):
                if timer is not None:
                    timer.cancel()
            self._room_check = self._pause = self._rest = None

    def subscribers(self) -> list[SubscriberStatistics]:
        last = self.recent.last
        return [
            SubscriberStatistics(
                each.key.principal,
                each.key.kind,
                each.key.pair,
                each in self._live,
                max(0, last + 1 - each.position[0]),
                each.connection.queued_bytes,
                each.frames,
            )
            for each in self._subscriptions()
        ]

    def close(self, reason: str = "going_away") -> None:
        """Disconnect all subscribers. Each gets a last MARK, so that it can resume at another node."""
        self._serve_live()
        self._mark_all()
        self._disconnect_all(reason)

    def _disconnect_all(self, reason: str) -> None:
        for subscription in self._subscriptions():
            self.unsubscribe(subscription)
            subscription.connection.close(reason)

    # --- changes of the group -----------------------------------------------------------------------------------------

    def _on_skipped(self, entry: Entry) -> None:
        assert self._state is not None
        self._record(Applied(entry.index, self._state.now_ms), member_changes(entry))

    def _on_applied(self, applied: Applied) -> None:
        assert self._changes is not None
        self._record(applied, self._changes.of(applied))

    def _record(self, applied: Applied, changes: Sequence[Change]) -> None:
        if applied.log_index <= self.recent.last:  # the member restarted and applies its log again
            self._disconnect_all("stopped")
            self.recent.restart(applied.log_index)
            self._live_at = self.recent.last
        if self._live or self._behind:
            self._before_recording(applied)
            if self._spans is not None and self._live and applied.metadata is not None:
                self._spans.begin(applied)
        self.recent.record(applied.log_index, applied.now_ms, applied.events, applied.senders, changes)

    def _before_recording(self, applied: Applied) -> None:
        """Schedule sending. Send at once if ``recent`` might otherwise drop events that live subscribers still need."""
        self._unsent += len(applied.events)
        indexes = applied.log_index - self._live_at
        if self._unsent * EVENT_BYTES * 2 > self.options.retained_bytes or indexes * 2 > self.options.retained_entries:
            self._serve_live()
            self._unsent = len(applied.events)
        if self._pause is None:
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
        self._state, self._changes = replica.state, GroupChanges(replica.state)
        if replica.state.index == self.recent.last:
            return  # no events are missing
        self.recent.restart(replica.state.index + 1)
        self._clear_caches()
        for subscription in self._subscriptions():
            self._fall_behind(subscription)
            if isinstance(subscription.draft, ChangesDraft):
                subscription.draft = None  # it may end after the new state
            if subscription.position < (self.recent.first, 0):
                self._end_with_gap(subscription)
        self._live_at = self.recent.last

    def _clear_caches(self) -> None:
        for cache in (self._packets, self._public_packets, self._audit_packets, self._drafts):
            cache.clear()

    # --- sending ------------------------------------------------------------------------------------------------------

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._runtime.call_soon(self._serve)

    def _serve(self) -> None:
        self._is_scheduled = False
        if self._pause is None and self.recent.last > self._live_at:
            began, events = self._runtime.monotonic(), self._unsent
            self._serve_live()
            pause = min((self._runtime.monotonic() - began) * PAUSE_FACTOR, MAX_PAUSE_SECONDS)
            if pause and self._marking is not None and events < MANY_EVENTS:
                self._pause = self._runtime.call_later(pause, self._end_pause)
        if self._behind and self._rest is None:
            self._serve_behind()

    def _serve_live(self) -> None:
        """Run a round: send the new entries to the live subscribers. Those that don't get all of them fall behind."""
        frames = self.statistics.frames
        self._live_at, self._unsent = self.recent.last, 0
        until = self._runtime.monotonic() + self.options.live_slice
        for subscription in list(self._live):
            if self._runtime.monotonic() <= until:
                self._send_missing(subscription, until)
            if subscription.position[0] <= self._live_at:
                self._fall_behind(subscription)
        if self._spans is not None:
            self._spans.end(self.statistics.frames - frames)

    def _serve_behind(self) -> None:
        """Serve the subscribers that are behind in turn, until the time slice is over."""
        began = self._runtime.monotonic()
        until = began + self.options.slice
        for subscription in list(self._behind):
            self._send_missing(subscription, until)
            if subscription in self._behind:
                del self._behind[subscription]
                is_live = subscription.position == (self._live_at + 1, 0) and subscription.draft is None
                (self._live if is_live else self._behind)[subscription] = None
            if (now := self._runtime.monotonic()) > until:
                self._rest = self._runtime.call_later(now - began, self._end_rest)
                break

    def _send_missing(self, subscription: Subscription, until: float) -> None:
        """Send a subscriber the events up to the last round. Stop at the time ``until``, or when it must read first."""
        needs = subscription.position if subscription.draft is None else subscription.draft.needs
        if needs < (self.recent.first, 0):
            self.statistics.slow_consumers += 1
            self.unsubscribe(subscription)
            subscription.connection.close("slow_consumer")
        elif subscription.key.kind is FeedKind.BOOK:
            self._send_book(subscription, until)
        else:
            self._send_events(subscription, until)

    def _send_book(self, subscription: Subscription, until: float) -> None:
        while (subscription.draft or subscription.position[0] <= self._live_at) and self._has_room(subscription):
            draft = subscription.draft or self._drafts.changes(subscription.view, subscription.position, self._live_at)
            if draft.packet is None:
                draft.step()
            subscription.draft = draft if draft.packet is None else None
            if draft.packet is not None and not self._send(subscription, draft.packet):
                return
            if self._runtime.monotonic() > until:
                return

    def _send_events(self, subscription: Subscription, until: float) -> None:
        view = subscription.view
        cache = self._public_packets if view.is_public else self._audit_packets if view.audit else self._packets
        while subscription.position[0] <= self._live_at and self._has_room(subscription):
            packets = cache.packets(view, subscription.position, self._live_at)
            for number, packet in enumerate(packets):
                if (number and not self._has_room(subscription)) or not self._send(subscription, packet):
                    return
            if self._runtime.monotonic() > until:
                return

    def _has_room(self, subscription: Subscription) -> bool:
        """Return whether a subscriber has read enough to get more. If not, check again later."""
        limit = self.options.book_ahead_bytes if subscription.key.kind is FeedKind.BOOK else self.options.ahead_bytes
        if subscription.connection.queued_bytes <= limit:
            return True
        if self._room_check is None:
            self._room_check = self._runtime.call_later(self.options.room_check_every, self._check_room)
        return False

    def _end_pause(self) -> None:
        self._pause = None
        self._schedule()

    def _end_rest(self) -> None:
        self._rest = None
        self._schedule()

    def _check_room(self) -> None:
        self._room_check = None
        self._schedule()

    def _send(self, subscription: Subscription, packet: Packet) -> bool:
        if packet.frames and not subscription.connection.send_packet(packet):
            self.unsubscribe(subscription)
            return False
        subscription.position = packet.next
        subscription.frames += len(packet.frames)
        self.statistics.frames += len(packet.frames)
        self.statistics.bytes += packet.size
        return True

    def _send_frame(self, subscription: Subscription, kind: FeedFrameKind, *fields: object) -> bool:
        text = subscription.key.text
        frame = encode_feed_frame(kind, *fields, text=text)
        return self._send(subscription, Packet([frame], subscription.position, text))

    def _end_with_gap(self, subscription: Subscription) -> None:
        self.statistics.gaps += 1
        self.unsubscribe(subscription)
        self._send_frame(subscription, FeedFrameKind.GAP, self.recent.first)
        subscription.connection.close("gap")

    # --- subscribers --------------------------------------------------------------------------------------------------

    def _add(self, subscription: Subscription) -> None:
        self._behind[subscription] = None
        if self._marking is None:
            self._led_at = self._runtime.monotonic()
            self._marking = self._runtime.call_later(self.options.mark_every, self._mark)
        self._schedule()

    def _fall_behind(self, subscription: Subscription) -> None:
        if subscription in self._live:
            del self._live[subscription]
            self._behind[subscription] = None
            self._schedule()

    def _subscriptions(self) -> list[Subscription]:
        return [*self._behind, *self._live]

    def _mark(self) -> None:
        self._marking = self._runtime.call_later(self.options.mark_every, self._mark)
        self._drafts.clear()  # limits the age of a shared snapshot
        now = self._runtime.monotonic()
        replica = self._group.replica
        if replica is not None and replica.leader:
            self._led_at = now
        if now - self._led_at > self.options.leaderless:
            self.close("not_online")
        else:
            self._mark_all()

    def _mark_all(self) -> None:
        packets: dict[tuple[tuple[int, int], bool], Packet] = {}
        for subscription in self._subscriptions():
            if isinstance(subscription.draft, SnapshotDraft):
                continue  # after a MARK, the client would resume without the snapshot
            position, text = key = subscription.position, subscription.key.text
            if key not in packets:
                packets[key] = Packet([encode_feed_frame(FeedFrameKind.MARK, position[0], text=text)], position, text)
            self._send(subscription, packets[key])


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
            attributes = {"raftgroup.index": index, "orderbook.fills": fills, "orderbook.frames": frames}
            span.end(self._now(), attributes)
