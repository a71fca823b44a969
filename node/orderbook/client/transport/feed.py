"""The client's side of the feeds: fills, events or changes of the book, in order and exactly once.

A feed reads from one node at a time. If the connection breaks, it resumes at the next node with the first sequence that
it has not received, and drops what it already has.

It raises an error only if events may be missing:

- ``Gap``: all nodes have dropped the next events, or those that may still have them are unreachable for ``timeout``
  seconds.
- ``Reset``: the group was recovered and has a new incarnation.
- ``SubscriptionRejected``: all nodes reject the subscription, or the next frame is unreadable for ``timeout`` seconds.
  This ends the feed.

A feed of events passes on the kinds of events that a later version has added, unless it is ``known_only``. A feed of
fills skips them. A skipped event keeps its sequence, so tokens mean the same in all versions.

A feed of the book raises neither ``Gap`` nor ``Reset``. It continues with new snapshots.

If the application reads slowly, at most ``ahead`` items are buffered. Then the feed stops reading, and resumes later,
with a new connection if necessary.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, Generic, Protocol, Self, TypeVar

from orderbook.book import Side
from orderbook.book.messages.levels import LevelChange
from orderbook.book.messages.raw_events import KIND, LAYOUTS, typed
from orderbook.client.transport.background import BackgroundTask
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind, FeedRequest, unpack_feed_frame
from orderbook.protocol.market_data import (
    BookDelta,
    BookSnapshot,
    EventSequence,
    Gap,
    LoggedEvent,
    Reset,
    ResumeToken,
    SubscriptionRejected,
    levels_from_wire,
)
from orderbook.protocol.versions import INCOMPATIBLE, unreadable
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.client import StreamWhen
from raftgroup.runtime import Conditions, Runtime

T = TypeVar("T")
UNKNOWN_PAIR = "unknown_pair"


class FeedConnection(Protocol):
    """A connection of a feed to a node."""

    node_version: str

    async def receive(self) -> bytes | None:
        """Return the next frame, or None after the last one."""
        ...

    async def close(self) -> None: ...


class FeedSource(Protocol):
    """The nodes that a feed can connect to."""

    addresses: Sequence[str]

    async def open(self, address: str, request: FeedRequest) -> FeedConnection:
        """Subscribe at a node.

        Raises ConnectionError if the node can't be reached or doesn't serve feeds now, and SubscriptionRejected if it
        will never accept this request.
        """
        ...


class FeedReaderStatistics:
    """Counters of one feed."""

    def __init__(self) -> None:
        self.connections = 0
        self.items = 0
        self.repeats = 0  # events that were received before, and dropped
        self.gaps = 0
        self.resets = 0
        self.malformed = 0


class Feed(Generic[T]):
    """A stream of fills, events or changes of the book. ``AsyncClient.open_feed`` creates it:

        async with client.open_feed(FeedKind.FILLS, "ETH/USDC") as feed:
            async for fill in feed:
                print(fill)

    The feed reads in the background until ``close``. To continue after a restart of your program, store ``token`` and
    pass it as ``start``.
    """

    def __init__(
        self,
        runtime: Runtime,
        source: FeedSource,
        kind: FeedKind,
        *,
        pair: str | None = None,
        start: ResumeToken | EventSequence | None = None,
        trader: str | None = None,
        audit: bool = False,
        known_only: bool = False,
        timeout: float = 10.0,
        ahead: int = 10_000,
    ) -> None:
        self.statistics = FeedReaderStatistics()
        self.address = ""  # of the node that it reads from
        self.node_version = ""  # of that node
        self.problems: dict[str, str] = {}  # why each node could last not be reached
        self._runtime = runtime
        self._source = source
        self._kind = kind
        self._pair = pair
        self._trader = trader
        self._audit = audit
        self._known_only = known_only or kind is FeedKind.FILLS
        self._timeout = timeout
        self._ahead = ahead

        # What to request next. _next is None for the next event of the group, or for a snapshot of the book.
        self._incarnation = start.incarnation if isinstance(start, ResumeToken) else None
        self._next: EventSequence | None = start.next if isinstance(start, ResumeToken) else start
        self._subscribed_at: EventSequence = (0, 0)  # where the present connection started

        # Received items: (item or exception, the sequence after it, its incarnation). The last two are the token.
        self._items: deque[tuple[Any, EventSequence | None, bytes | None]] = deque()
        self._token_next = self._next
        self._token_incarnation = self._incarnation

        self._gaps: dict[str, EventSequence] = {}  # nodes that have dropped the next events, and their first event
        self._gap_since = 0.0
        self._oldest_at = ""  # after a gap: the node with the oldest events, to continue there
        self._rejected_by: dict[str, None] = {}
        self._rejected_since = 0.0
        self._rejection: SubscriptionRejected | None = None  # once all nodes have rejected the subscription
        self._unreadable: tuple[EventSequence | None, float] | None = None  # where a frame was unreadable, since when
        self._live = False
        self._closed = False
        self._conditions = Conditions()
        self._task = BackgroundTask(runtime, self._run, f"{kind} feed", self._on_error)

    # --- for applications ---------------------------------------------------------------------------------------------

    def __aiter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def __anext__(self) -> T:
        """Return the next item.

        Raises Gap or Reset if events may be missing; the next call continues after them. Raises SubscriptionRejected if
        no node accepts the subscription, and StopAsyncIteration after ``close``.
        """
        if not self._items:
            await self.wait(None)
        if not self._items:
            raise StopAsyncIteration
        item, after, incarnation = self._items.popleft()
        if len(self._items) == self._ahead - 1:
            self._conditions.check()
        self._token_next, self._token_incarnation = after, incarnation
        if isinstance(item, Exception):
            raise item
        self.statistics.items += 1
        received: T = item
        return received

    async def wait(self, timeout: float | None) -> None:
        """Wait until the iteration can continue at once. Raises TimeoutError after ``timeout`` seconds."""
        await self._conditions.until(lambda: bool(self._items) or self._closed, timeout, "an item")

    @property
    def closed(self) -> bool:
        return self._closed

    @property
    def live(self) -> bool:
        """Whether the feed is connected to a node."""
        return self._live

    @property
    def buffered(self) -> int:
        """The number of items that the iteration can return without waiting."""
        return len(self._items)

    @property
    def token(self) -> ResumeToken | None:
        """The position after the last item that the iteration has returned.

        None before the first connection, and for a book until the snapshots of all pairs were returned.
        """
        after, incarnation = self._token_next, self._token_incarnation
        if not self._items and self._next is not None:
            after, incarnation = self._next, self._incarnation
        return ResumeToken(incarnation, after) if after is not None and incarnation is not None else None

    def when(self, timeout: float | None = None) -> StreamWhen:
        """Wait for the connection to a node: ``await feed.when().subscribed()``."""
        return StreamWhen(
            self._conditions, lambda: int(self._live), timeout, "the feed to be subscribed", lambda: self._rejection
        )

    async def close(self) -> None:
        """Stop reading. The iteration still returns the items that were received."""
        if not self._closed:
            self._closed = True
            self._task.stop()
            self._conditions.check()

    # --- connections --------------------------------------------------------------------------------------------------

    async def _run(self) -> None:
        backoff = Backoff(self._runtime.random)
        turn = 0
        while not self._closed:
            address = self._oldest_at or self._source.addresses[turn % len(self._source.addresses)]
            turn += 1
            resets, before = self.statistics.resets, self._next
            try:
                connection = await self._source.open(address, self._request())
            except ConnectionError as error:
                self.problems[address] = str(error)
            except SubscriptionRejected as rejection:
                self.problems[address] = str(rejection)
                self._on_rejected(address, rejection)
            else:
                await self._read(address, connection)
            self._check_gap()
            if self.statistics.resets != resets:
                turn -= 1  # subscribe again at this node; another one may still have the old incarnation
            elif self._next != before:
                backoff.reset()
            elif turn % len(self._source.addresses) == 0 and not self._oldest_at:
                await asyncio.sleep(backoff.next())

    def _on_error(self, error: Exception) -> None:
        """After a bug, the reader must get the error instead of waiting for ever."""
        self._closed = True
        self._put(error, self._next)

    def _request(self) -> FeedRequest:
        wanted = self._kind, self._pair, self._next, self._incarnation
        return FeedRequest(*wanted, oldest=bool(self._oldest_at), trader=self._trader, audit=self._audit)

    async def _read(self, address: str, connection: FeedConnection) -> None:
        self.node_version = connection.node_version
        try:
            while (data := await connection.receive()) is not None:
                frame = unpack_feed_frame(data)
                if frame is not None:
                    _ON_FRAME[frame[0]](self, address, *frame[1:])
                if len(self._items) >= self._ahead:
                    await self._conditions.until(lambda: len(self._items) < self._ahead, None, "space in the buffer")
        except ConnectionError:
            pass
        except (ValueError, TypeError, LookupError) as error:
            self._on_unreadable(address, error)
        finally:
            self._live = False
            await connection.close()

    # --- frames -------------------------------------------------------------------------------------------------------

    def _on_subscribed(self, address: str, incarnation: bytes, index: int, ordinal: int, *_later: Any) -> None:
        self.statistics.connections += 1
        self.address = address
        self._incarnation = incarnation
        self._token_incarnation = self._token_incarnation or incarnation
        self._subscribed_at = (index, ordinal)
        if self._next is None:
            if self._kind is not FeedKind.BOOK:  # a book can be resumed only after all its snapshots
                self._next = self._token_next = self._subscribed_at
        elif self._oldest_at and (index, ordinal) > self._next:
            self.statistics.gaps += 1
            self._continue_at((index, ordinal), Gap(self._next, (index, ordinal)))
        self._oldest_at = ""
        self._gaps.clear()
        self._rejected_by.clear()
        self._live = True
        self._conditions.check()

    def _on_events(self, _address: str, entries: list[Any], more: bool, *_later: Any) -> None:
        for index, time_ms, rows in entries:
            self._on_entry(index, time_ms, rows, more and index == entries[-1][0])

    def _on_entry(self, index: int, time_ms: int, rows: list[Any], more: bool) -> None:
        known_only = self._known_only
        for ordinal, event in rows:
            sequence = (index, ordinal)
            if self._is_new(sequence) and (not known_only or event[KIND] in LAYOUTS):
                fields = tuple(event)
                item = (
                    typed(fields, sequence) if self._kind is FeedKind.FILLS else LoggedEvent(sequence, fields, time_ms)
                )
                self._put(item, (index, ordinal + 1))
        self._advance((index, rows[-1][0] + 1) if more else (index + 1, 0))

    def _on_book(self, _address: str, pair: str, bids: list[Any], asks: list[Any], revision: int, *_later: Any) -> None:
        levels = levels_from_wire(bids), levels_from_wire(asks)
        self._put(BookSnapshot(self._subscribed_at, pair, *levels, revision), None)

    def _on_levels(
        self, _address: str, index: int, time_ms: int, rows: list[Any], revisions: dict[str, int], *_later: Any
    ) -> None:
        if self._is_new((index, 0)):
            changes = [LevelChange(pair, Side.of(side), *rest) for pair, side, *rest in rows]
            self._put(BookDelta((index, 0), time_ms, changes, revisions), (index + 1, 0))
            self._advance((index + 1, 0))

    def _on_mark(self, _address: str, index: int, *_later: Any) -> None:
        self._advance((index, 0))

    def _on_gap(self, address: str, first: int, *_later: Any) -> None:
        if not self._gaps:
            self._gap_since = self._runtime.monotonic()
        self._gaps[address] = (first, 0)

    def _on_reset(self, _address: str, incarnation: bytes, first: int, *_later: Any) -> None:
        self.statistics.resets += 1
        self._incarnation = incarnation
        self._gaps.clear()
        if self._kind is FeedKind.BOOK:
            self._next = None
        else:
            self._continue_at((first, 0), Reset(incarnation, (first, 0)))

    def _is_new(self, sequence: EventSequence) -> bool:
        if self._next is not None and sequence < self._next:
            self.statistics.repeats += 1
            return False
        return True

    def _advance(self, after: EventSequence) -> None:
        if self._next is None or after > self._next:
            self._next = after

    def _put(self, item: Any, after: EventSequence | None) -> None:
        self._items.append((item, after, self._incarnation))
        self._conditions.check()

    # --- missing events -----------------------------------------------------------------------------------------------

    def _check_gap(self) -> None:
        """If all nodes report a gap, or ``timeout`` runs out, continue at the node with the oldest events."""
        if self._oldest_at:  # this node did not answer
            self._gaps.pop(self._oldest_at, None)
            self._oldest_at = ""
        if not self._gaps or self._next is None:
            return
        is_everywhere = all(address in self._gaps for address in self._source.addresses)
        if is_everywhere or self._runtime.monotonic() - self._gap_since >= self._timeout:
            if self._kind is FeedKind.BOOK:
                self._next = None  # new snapshots replace the missing changes
                self._gaps.clear()
            else:
                self._oldest_at = min(self._gaps, key=self._gaps.__getitem__)

    def _continue_at(self, first: EventSequence, error: Exception) -> None:
        self._next = first
        self._put(error, first)

    def _on_rejected(self, address: str, rejection: SubscriptionRejected) -> None:
        """End the feed if all nodes reject it. Retry an unknown pair for ``timeout`` seconds; it may be new."""
        now = self._runtime.monotonic()
        if not self._rejected_by:
            self._rejected_since = now
        self._rejected_by[address] = None
        may_change = rejection.code == UNKNOWN_PAIR and now - self._rejected_since < self._timeout
        if not may_change and all(other in self._rejected_by for other in self._source.addresses):
            self._end_with(rejection)

    def _on_unreadable(self, address: str, error: Exception) -> None:
        """Let the feed try the other nodes, which may have another version. End it after ``timeout`` seconds."""
        self.statistics.malformed += 1
        if self._kind is not FeedKind.BOOK and self._items and (after := self._items[-1][1]) is not None:
            self._advance(after)  # the first events of the frame may have been readable, and must not be repeated
        problem = self.problems[address] = unreadable(error, self.node_version)
        now = self._runtime.monotonic()
        if self._unreadable is None or self._unreadable[0] != self._next:
            self._unreadable = self._next, now
        if now - self._unreadable[1] >= self._timeout:
            self._end_with(SubscriptionRejected(INCOMPATIBLE, problem))

    def _end_with(self, rejection: SubscriptionRejected) -> None:
        self._rejection = rejection
        self._closed = True
        self._put(rejection, self._next)


_ON_FRAME: dict[int, Callable[..., None]] = {
    FeedFrameKind.SUBSCRIBED: Feed._on_subscribed,
    FeedFrameKind.EVENTS: Feed._on_events,
    FeedFrameKind.BOOK: Feed._on_book,
    FeedFrameKind.LEVELS: Feed._on_levels,
    FeedFrameKind.MARK: Feed._on_mark,
    FeedFrameKind.GAP: Feed._on_gap,
    FeedFrameKind.RESET: Feed._on_reset,
}
