"""A feed with nodes that fail, lag, have dropped events, or belong to a recovered group."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from orderbook.book import Fill, Side
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import (
    BookDelta,
    BookSnapshot,
    Depth,
    Gap,
    LoggedEvent,
    Reset,
    ResumeToken,
    SubscriptionRejected,
)
from orderbook.server.feeds.publisher import FeedOptions
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.roles import Role
from raftgroup.storage import Identity
from support.streams.local_feeds import LocalFeedSource
from support.streams.log_node import INCARNATION, OTHER, PAIR, Log, LogNode, ask, bid
from support.streams.waiting import take, until

QUICK = FeedOptions(mark_every=0.01, ahead_bytes=1_000)


class Nodes:
    """Nodes with the same log. Each applies it when the test calls ``follow``."""

    def __init__(self, runtime: AsyncioRuntime, names: tuple[str, ...], options: FeedOptions = QUICK) -> None:
        self.runtime = runtime
        self.log = Log()
        self.options = options
        self.by_name = {name: LogNode(self.log, options, runtime=runtime) for name in names}
        self.down: list[str] = []
        self.opened: list[str] = []
        self.feeds: list[Feed[Any]] = []
        self.by_name[names[0]].define(PAIR, OTHER)
        self.follow()

    def follow(self, *names: str) -> None:
        for name in names or self.by_name:
            self.by_name[name].follow()

    def do(self, *commands: Any) -> None:
        self.log.write(commands)
        self.follow(*(name for name in self.by_name if name not in self.down))

    def kill(self, name: str) -> None:
        self.down.append(name)
        self.by_name[name].feeds.close("killed")

    def start_empty(self, name: str) -> None:
        """Restart a node with a snapshot, so that it has only later events."""
        fresh = LogNode(self.log, self.options, runtime=self.runtime)
        donor = LogNode(self.log)
        donor.follow()
        fresh.install_snapshot_of(donor)
        self.by_name[name] = fresh
        if name in self.down:
            self.down.remove(name)

    def source(self, **options: Any) -> LocalFeedSource:
        def feeds_of(name: str) -> Any:
            self.opened.append(name)
            return None if name in self.down else self.by_name[name].feeds

        return LocalFeedSource(feeds_of, tuple(self.by_name), **options)

    def feed(
        self, kind: FeedKind = FeedKind.EVENTS, source: LocalFeedSource | None = None, **options: Any
    ) -> Feed[Any]:
        feed: Feed[Any] = Feed(self.runtime, source or self.source(), kind, **options)
        self.feeds.append(feed)
        return feed

    def logged(self, start: tuple[int, int] = (0, 0)) -> list[tuple[tuple[int, int], tuple[Any, ...]]]:
        whole = LogNode(self.log)
        whole.follow()
        rows = [((index, n), event) for index, events in whole.history for n, event in enumerate(events)]
        return [row for row in rows if row[0] >= start]


@pytest.fixture
async def nodes() -> AsyncIterator[Nodes]:
    failures: list[BaseException] = []
    made = Nodes(AsyncioRuntime(failures.append), ("a", "b", "c"))
    yield made
    for feed in made.feeds:
        await feed.close()
    for node in made.by_name.values():
        node.feeds.close()
    assert failures == []


async def test_fills_have_their_sequence(nodes):
    feed = nodes.feed(FeedKind.FILLS)
    await feed.when(5).subscribed()
    nodes.do(ask(1, 300), bid(2, 300, 4))
    (fill,) = await take(feed, 1)
    assert fill == Fill(
        2,
        1,
        PAIR,
        300,
        4,
        Side.BID,
        0,
        6,
        fill.time_ms,
        fill.bid_trader,
        fill.ask_trader,
        fill.trade_id,
        sequence=(2, 2),
    )
    assert str(fill) == "Fill(bid=2, ask=1, ETH/USDC@300, qty=4)"


async def test_events_have_named_fields(nodes):
    feed = nodes.feed(start=(2, 0))
    nodes.do(ask(1, 300))
    (event,) = await take(feed, 1)
    assert isinstance(event, LoggedEvent)
    assert (event.sequence, event.typed.order_id, event.typed.trader) == ((2, 0), 1, "alice")
    assert event.document()["sequence"] == [2, 0]


async def test_a_feed_continues_at_the_next_node_without_gaps_and_duplicates(nodes):
    feed = nodes.feed(start=(0, 0))
    seen = []
    for number in range(1, 30):
        nodes.do(ask(number, 300), bid(100 + number, 300, 5))
        seen += await take(feed, 1)
        if number in (10, 20):
            await until(lambda: feed.address not in nodes.down and feed.live)  # the items may all have been buffered
            nodes.kill(feed.address)
    seen += await take(feed, len(nodes.logged()) - len(seen))
    assert [(event.sequence, event.fields) for event in seen] == nodes.logged()
    assert feed.address not in nodes.down
    assert feed.statistics.connections == 3


async def test_received_events_are_not_requested_again(nodes):
    feed = nodes.feed(start=(0, 0))
    nodes.do(*(ask(number, 300) for number in range(1, 11)))
    await take(feed, 3)  # the client has received the whole entry
    nodes.kill(feed.address)
    await until(lambda: feed.statistics.connections == 2)
    rest = await take(feed, len(nodes.logged()) - 3)
    assert [(event.sequence, event.fields) for event in rest] == nodes.logged()[3:]
    assert feed.statistics.repeats == 0


async def test_repeated_events_are_dropped(nodes):
    class Stutter(LocalFeedSource):
        async def open(self, address, request):
            return await super().open(address, request._replace(start=(0, 0)))

    source = nodes.source()
    feed = nodes.feed(source=Stutter(source._feeds_of, source.addresses), start=(2, 1))
    nodes.do(ask(1, 300), ask(2, 300))
    nodes.do(ask(3, 300))
    assert [event.sequence for event in await take(feed, 2)] == [(2, 1), (3, 0)]
    assert feed.statistics.repeats > 0


async def test_a_feed_waits_for_a_lagging_node(nodes):
    feed = nodes.feed()
    await feed.when(5).subscribed()
    nodes.log.write([ask(1, 300)])
    nodes.follow("a")
    await take(feed, 1)
    nodes.kill("a")
    await until(lambda: feed.address == "b")
    nodes.follow("b", "c")
    nodes.do(ask(2, 300))
    assert [event.sequence for event in await take(feed, 1)] == [(3, 0)]


async def test_a_gap_is_raised_when_all_nodes_have_dropped_the_events(nodes):
    nodes.do(ask(1, 300))
    for name in ("a", "b"):
        nodes.start_empty(name)
    feed = nodes.feed(start=(0, 0))
    assert [event.sequence for event in await take(feed, 3)] == [(1, 0), (1, 1), (2, 0)]
    assert (feed.address, nodes.opened) == ("c", ["a", "b", "c"])
    nodes.start_empty("c")
    nodes.do(ask(2, 300))
    other = nodes.feed(start=(1, 1))
    with pytest.raises(Gap) as gap:
        await take(other, 1)
    assert (gap.value.wanted, gap.value.first_available) == ((1, 1), (3, 0))
    assert [event.sequence for event in await take(other, 1)] == [(3, 0)]
    assert other.statistics.gaps == 1


async def test_a_gap_is_raised_after_waiting_for_an_unreachable_node(nodes):
    nodes.do(ask(1, 300))
    nodes.kill("a")
    for name in ("b", "c"):
        nodes.start_empty(name)
    patient = nodes.feed(start=(1, 0), timeout=60)
    hasty = nodes.feed(start=(1, 0), timeout=0.05)
    with pytest.raises(Gap):
        await take(hasty, 1)
    assert not patient._items
    nodes.down.remove("a")
    assert [event.sequence for event in await take(patient, 3)] == [(1, 0), (1, 1), (2, 0)]


async def test_after_a_gap_the_feed_continues_at_the_node_with_the_oldest_events(nodes):
    nodes.start_empty("a")
    nodes.do(ask(1, 300))
    nodes.start_empty("b")
    nodes.do(ask(2, 300))
    nodes.start_empty("c")
    feed = nodes.feed(start=(1, 0))
    with pytest.raises(Gap) as gap:
        await take(feed, 1)
    assert (gap.value.first_available, feed.address) == ((2, 0), "a")
    assert [event.sequence for event in await take(feed, 2)] == [(2, 0), (3, 0)]

    class Dying(LocalFeedSource):
        async def open(self, address, request):
            if request.oldest and address == "a":
                raise ConnectionError
            return await super().open(address, request)

    source = nodes.source()
    other = nodes.feed(source=Dying(source._feeds_of, source.addresses), start=(1, 0), timeout=0.05)
    with pytest.raises(Gap) as gap:
        await take(other, 1)
    assert (gap.value.first_available, other.address) == ((3, 0), "b")


async def test_a_new_incarnation_raises_reset_and_the_feed_continues(nodes):
    nodes.do(ask(1, 300))
    for node in nodes.by_name.values():
        node.group.identity = Identity("node", 1, b"second life.....", b"")
    feed = nodes.feed(start=ResumeToken(INCARNATION, (2, 0)))
    with pytest.raises(Reset) as reset:
        await take(feed, 1)
    assert reset.value.incarnation == b"second life....."
    assert [event.sequence for event in await take(feed, 3)] == [(1, 0), (1, 1), (2, 0)]
    assert feed.token == ResumeToken(b"second life.....", (3, 0))


async def test_after_a_reset_the_feed_stays_at_the_same_node(nodes):
    """Regression: the feed alternated between nodes of two incarnations, and each one reset it."""
    nodes.by_name["b"].group.identity = Identity("node", 1, b"second life.....", b"")
    nodes.down = ["c"]
    feed = nodes.feed(start=ResumeToken(b"a life before...", (2, 0)))
    with pytest.raises(Reset):
        await take(feed, 1)
    assert [event.sequence for event in await take(feed, 2)] == [(1, 0), (1, 1)]
    assert feed.live
    assert feed.statistics.resets == 1
    assert nodes.opened == ["a", "a"]


async def test_the_token_belongs_to_the_last_returned_event(nodes):
    feed = nodes.feed(start=(0, 0))
    nodes.do(ask(1, 300), ask(2, 300), ask(3, 300))
    await take(feed, 3)
    assert feed.token == ResumeToken(INCARNATION, (2, 1))
    again = nodes.feed(start=feed.token)
    assert [event.sequence for event in await take(again, 2)] == [(2, 1), (2, 2)]


async def test_the_token_advances_with_invisible_events(nodes):
    source = nodes.source(principal="carol", role=Role.WRITER)
    feed = nodes.feed(source=source)
    await feed.when(5).subscribed()
    nodes.do(ask(1, 300))
    await until(lambda: feed.token == ResumeToken(INCARNATION, (3, 0)))


async def test_a_slow_reader_falls_behind_and_misses_nothing(nodes):
    source = nodes.source(max_queued=3_000)
    feed = nodes.feed(source=source, ahead=5, start=(0, 0))
    quick = nodes.feed(start=(0, 0))
    for number in range(1, 200):
        nodes.do(ask(number, 300))
        await asyncio.sleep(0)
    assert [event.sequence for event in await take(quick, 200)] == [row[0] for row in nodes.logged()[:200]]
    assert any(each.lag > 100 for node in nodes.by_name.values() for each in node.feeds.subscribers())
    assert [(e.sequence, e.fields) for e in await take(feed, 201)] == nodes.logged()
    assert quick.statistics.connections == 1


async def test_a_book_is_correct_after_failures_and_gaps(nodes):
    feed = nodes.feed(FeedKind.BOOK, pair=PAIR)
    depth = Depth()
    nodes.do(ask(1, 300), ask(2, 301))
    await feed.when(5).subscribed()
    nodes.kill(feed.address)
    nodes.do(bid(3, 300, 4))

    async def follow_until(levels: list[tuple[int, int, int]]) -> list[type]:
        kinds = []
        while depth.side(PAIR, Side.ASK) != levels:
            (item,) = await take(feed, 1)
            depth.apply(item)
            kinds.append(type(item))
        return kinds

    await follow_until([(300, 6, 1), (301, 10, 1)])
    nodes.do(bid(4, 300, 6))
    assert await follow_until([(301, 10, 1)]) == [BookDelta]
    nodes.kill(feed.address)
    nodes.do(ask(5, 303))
    for name in ("a", "b", "c"):
        nodes.by_name[name].feeds.close()
        nodes.start_empty(name)
    assert BookSnapshot in await follow_until([(301, 10, 1), (303, 10, 1)])


class Cut(LocalFeedSource):
    """The first connection breaks after ``frames`` frames."""

    def __init__(self, source: LocalFeedSource, frames: int) -> None:
        super().__init__(source._feeds_of, source.addresses)
        self.asked: list[tuple[int, int] | None] = []
        self._frames = frames

    async def open(self, address, request):
        self.asked.append(request.start)
        link = await super().open(address, request)
        if len(self.asked) == 1:
            receive, left = link.receive, iter(range(self._frames))
            link.receive = lambda: receive() if next(left, None) is not None else self._broken()
        return link

    async def _broken(self):
        raise ConnectionError


@pytest.mark.parametrize("frames", [1, 2, 3])  # SUBSCRIBED, and the snapshots of two pairs
async def test_a_book_without_all_snapshots_starts_again(nodes, frames):
    nodes.do(ask(1, 300), ask(2, 301, 5), bid(3, 290, 7), ask(4, 9, pair=OTHER))
    source = Cut(nodes.source(), frames)
    feed, depth = nodes.feed(FeedKind.BOOK, source=source), Depth()
    await until(lambda: feed.live and feed.statistics.connections == 2)
    nodes.do(ask(5, 300, 1))
    item = None
    while not isinstance(item, BookDelta):
        (item,) = await take(feed, 1)
        depth.apply(item)
    assert depth.side(PAIR, Side.ASK) == [(300, 11, 2), (301, 5, 1)]
    assert depth.side(PAIR, Side.BID) == [(290, 7, 1)]
    assert depth.side(OTHER, Side.ASK) == [(9, 10, 1)]
    assert source.asked == [None, None]


async def test_a_book_with_all_snapshots_is_resumed(nodes):
    source = Cut(nodes.source(), 4)  # the last one is a MARK
    feed = nodes.feed(FeedKind.BOOK, source=source)
    await until(lambda: feed.statistics.connections == 2)
    assert source.asked == [None, (2, 0)]
    assert [type(item) for item in await take(feed, 2)] == [BookSnapshot, BookSnapshot]


async def test_a_book_has_a_token_after_all_snapshots(nodes):
    """Regression: a feed that resumed after the snapshot of the first pair never got those of the others."""
    nodes.do(ask(1, 300), ask(2, 9, pair=OTHER))
    feed = nodes.feed(FeedKind.BOOK)
    await until(lambda: len(feed._items) == 2)
    assert feed.token is None
    await take(feed, 1)
    assert feed.token is None
    await take(feed, 1)
    await until(lambda: feed.token == ResumeToken(INCARNATION, (3, 0)))


async def test_the_token_has_the_incarnation_of_the_last_returned_event(nodes):
    """With the new incarnation in the token, a resumed feed would miss the first events after the recovery."""
    feed = nodes.feed(start=(0, 0))
    await until(lambda: len(feed._items) == 2)
    for node in nodes.by_name.values():
        node.group.identity = Identity("node", 1, b"second life.....", b"")
    nodes.kill("a")
    await until(lambda: feed.statistics.resets == 1)
    await take(feed, 1)
    assert feed.token == ResumeToken(INCARNATION, (1, 1))
    await take(feed, 1)
    with pytest.raises(Reset):
        await take(feed, 1)
    assert feed.token == ResumeToken(b"second life.....", (1, 0))


async def test_a_feed_from_the_present_skips_a_member_that_is_catching_up(nodes):
    """Otherwise the feed would contain old fills."""
    nodes.by_name["a"] = LogNode(nodes.log, QUICK, runtime=nodes.runtime)
    nodes.by_name["a"].group.is_online = False
    nodes.log.write([ask(1, 300), bid(2, 300)])
    nodes.follow("b", "c")
    feed = nodes.feed(FeedKind.FILLS)
    await feed.when(5).subscribed()
    assert feed.address == "b"
    nodes.do(bid(3, 300))
    nodes.do(ask(4, 300))
    assert [fill.ask_order_id for fill in await take(feed, 1)] == [4]


async def test_a_feed_waits_for_a_single_member_that_is_catching_up(nodes):
    nodes.down = ["b", "c"]
    nodes.by_name["a"].group.is_online = False
    feed = nodes.feed()
    await until(lambda: nodes.opened.count("a") > 2)
    assert not feed.live
    nodes.by_name["a"].group.is_online = True
    await feed.when(5).subscribed()


async def test_a_feed_waits_for_a_pair_that_is_not_defined_yet(nodes):
    feed = nodes.feed(pair="XRP/USDC", timeout=60)
    await until(lambda: len(nodes.opened) > 3)
    nodes.by_name["c"].define("XRP/USDC")
    await feed.when(5).subscribed()
    assert feed.address == "c"


async def test_an_unknown_pair_is_rejected(nodes):
    feed = nodes.feed(pair="XRP/USDC", timeout=0.1)
    with pytest.raises(SubscriptionRejected):
        await feed.when(5).subscribed()
    with pytest.raises(SubscriptionRejected, match="no pair XRP/USDC") as refused:
        await take(feed, 1)
    assert refused.value.code == "unknown_pair"
    with pytest.raises(StopAsyncIteration):
        await anext(feed)


async def test_close_ends_the_iteration_and_the_subscription(nodes):
    feed = nodes.feed(start=(0, 0))
    await take(feed, 1)
    await feed.close()
    rest = [event.sequence async for event in feed]
    assert rest == [(1, 1)]
    await until(lambda: not any(node.feeds.subscribers() for node in nodes.by_name.values()))
