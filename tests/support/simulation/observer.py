"""Simulated consumers, which read the event feed from any node that answers. Some of them are slow.

Each consumer must receive the applied events once and in order. A ``Gap`` must announce any events that are missing.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Any

from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import Gap, Reset
from orderbook.server.feeds.publisher import FeedOptions, Feeds
from raftgroup.groups.member import GroupMember
from raftgroup.groups.state.replicated import Applied
from raftgroup.runtime import Conditions
from support.simulation.invariants import InvariantBroken
from support.simulation.node import Node
from support.simulation.runtime import SimulatedRuntime
from support.streams.local_feeds import LocalFeedSource

if TYPE_CHECKING:
    from support.simulation.world import World

Place = tuple[int, int]  # log index, ordinal


class Observer:
    """A consumer that runs as a separate process."""

    def __init__(self, runtime: SimulatedRuntime, random: Random, source: LocalFeedSource) -> None:
        self.runtime = runtime
        self.random = random
        self.pause = random.choice((0.0, 0.0, 0.5))  # the chance of a pause between two events
        self.histories: list[tuple[bytes, list[Any]]] = []  # for each incarnation: (place, event) and Gaps
        self.feed: Feed[Any] | None = None
        self._source = source

    def start(self) -> None:
        self.runtime.spawn(self._read(), "observe")

    async def _read(self) -> None:
        ahead = self.random.choice((3, 1000))
        feed = self.feed = Feed(self.runtime, self._source, FeedKind.EVENTS, start=(0, 0), timeout=3.0, ahead=ahead)
        await feed.when().subscribed()
        assert feed.token is not None
        self.histories.append((feed.token.incarnation, []))
        while True:
            try:
                event = await anext(feed)
            except Reset as reset:
                self.histories.append((reset.incarnation, [Gap((0, 0), reset.first_available)]))
            except Gap as gap:
                self.histories[-1][1].append(gap)
            else:
                self.histories[-1][1].append((event.sequence, event.fields))
            if self.random.random() < self.pause:
                await self._sleep(self.random.random() * 0.3)

    async def _sleep(self, seconds: float) -> None:
        over: list[bool] = []
        conditions = Conditions()
        self.runtime.call_later(seconds, lambda: (over.append(True), conditions.check()))
        await conditions.until(lambda: bool(over), None, "a pause")

    def caught_up(self, incarnation: bytes, last: Place) -> bool:
        token = self.feed.token if self.feed is not None and self.histories else None
        return token is not None and token.incarnation == incarnation and token.next >= last


class Consumers:
    """The observers of a world, and the feeds of its nodes."""

    def __init__(self, world: World, observers: int, ring: int) -> None:
        self._world = world
        self._options = FeedOptions(retained_entries=ring, leaderless=2.0, mark_every=0.2, ahead_bytes=5_000)
        self._applied: dict[tuple[bytes, int], list[tuple[Any, ...]]] = {}  # by incarnation and log index
        self._served: dict[str, tuple[GroupMember, Feeds]] = {}
        self.observers = [self._observer(number) for number in range(1, observers + 1)]

    def _observer(self, number: int) -> Observer:
        world = self._world
        random = Random(f"{world.seed} observer {number}")
        names = list(world.nodes)
        random.shuffle(names)
        source = LocalFeedSource(self._feeds_of, names, max_queued=random.choice((20_000, 1 << 20)))
        observer = Observer(world.process(f"o{number}"), random, source)
        world.later(random.random() * 3, observer.start)
        return observer

    def _feeds_of(self, name: str) -> Feeds | None:
        served = self._served.get(name)
        return served[1] if served is not None else None

    def after_event(self, node: Node) -> None:
        """Start or stop the feeds of a node if the event opened or closed its group."""
        group, served = node.group, self._served.get(node.name)
        if served is not None and served[0] is not group:
            del self._served[node.name]
            served[1]._disconnect_all("killed")  # its connections break without a message
        if group is not None and node.name not in self._served:
            assert node.runtime is not None
            self._served[node.name] = (group, Feeds(node.runtime, group, self._options))
            group.on_applied.append(lambda applied: self._note_applied(group, applied))

    def _note_applied(self, group: GroupMember, applied: Applied) -> None:
        key = (group.identity.incarnation, applied.log_index)
        events = [tuple(event) for event in applied.events]
        if self._applied.setdefault(key, events) != events:
            raise InvariantBroken(f"two members have different events at {applied.log_index}")

    # --- final checks -------------------------------------------------------------------------------------------------

    def hurry(self) -> None:
        """Let all observers read without pauses."""
        for observer in self.observers:
            observer.pause = 0.0

    def caught_up(self, incarnation: bytes) -> bool:
        last = max((index for each, index in self._applied if each == incarnation), default=0)
        return all(observer.caught_up(incarnation, (last, 0)) for observer in self.observers)

    def check(self) -> int:
        """Check all observers, and return the total number of received events. Raises InvariantBroken."""
        seen = 0
        for observer in self.observers:
            for incarnation, rows in observer.histories:
                seen += self._check(incarnation, rows)
        return seen

    def _applied_in(self, incarnation: bytes) -> dict[int, list[tuple[Any, ...]]]:
        """Return the events of an incarnation by log index, including those that a recovery kept."""
        invariants = self._world.invariants
        kept = invariants.kept if incarnation == invariants.incarnation else 0
        found: dict[int, list[tuple[Any, ...]]] = {}
        for (each, index), events in self._applied.items():
            if each == incarnation or index <= kept:
                found[index] = events
        return found

    def _check(self, incarnation: bytes, seen: list[Any]) -> int:
        holes = [item for item in seen if isinstance(item, Gap)]
        rows = [item for item in seen if not isinstance(item, Gap)]
        if [row[0] for row in rows] != sorted({row[0] for row in rows}):
            raise InvariantBroken("a consumer saw events out of order, or one twice")
        applied = sorted(self._applied_in(incarnation).items())
        expected = [((index, ordinal), event) for index, events in applied for ordinal, event in enumerate(events)]
        expected = [row for row in expected if not any(hole.wanted <= row[0] < hole.first_available for hole in holes)]
        if expected[: len(rows)] != rows:
            wrong = next(place for place, row in enumerate(rows) if expected[place : place + 1] != [row])
            raise InvariantBroken(f"a consumer saw {rows[wrong]}; {expected[wrong : wrong + 1]} came next")
        return len(rows)
