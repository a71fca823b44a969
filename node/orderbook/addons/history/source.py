"""The events of a group as batches of whole entries: from a node's feed, or from the archive if no node has them.

Entries are reported as missing only if they are gone for good. If the archive fails or is behind, that is an error, and
the caller tries again.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from itertools import groupby

from orderbook.addons.history.records import Batch, Entry
from orderbook.book import OrderBook
from orderbook.client.async_client import AsyncClient
from orderbook.client.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import Gap, LoggedEvent, ResumeToken
from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Chain
from raftgroup.archive.reader import Archive
from raftgroup.archive.replay import Replay
from raftgroup.groups.state import Applied
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError

BATCH_EVENTS = 5000  # a batch ends with the entry that exceeds this
GATHER_SECONDS = 0.02  # between small batches, because a transaction costs as much as many events
POLL_SECONDS = 0.1  # entries without events advance a feed without waking its reader
HEARTBEAT_SECONDS = 2.0  # between the empty batches of an idle group
SILENCE_SECONDS = 30.0  # longer than a feed searches the nodes for old events
NO_ARCHIVE = "no_archive"
NOT_ARCHIVED = "not_archived"

Batches = AsyncGenerator[Batch, None]


class Source:
    """A group, as an admin sees it, and its archive if it has one."""

    def __init__(self, runtime: Runtime, client: AsyncClient, archive: Bucket | None) -> None:
        self.client = client
        self.archive = None if archive is None else Archive(archive, None)
        self._runtime = runtime
        self._replay: Replay | None = None  # kept while the feed is out of reach, since a snapshot can be far back

    async def batches(self, incarnation: str, after: int) -> Batches:
        """Yield consecutive batches of the entries after an index, without end.

        Raises Reset if a node has another incarnation, and SubscriptionRejected, GroupError and ArchiveError.
        """
        self._replay = None
        while True:
            dropped = after  # the last entry that no node has any more
            async with aclosing(self._from_feed(incarnation, after)) as batches:
                async for batch in batches:
                    if batch.missing and self.archive is not None:
                        dropped = batch.last
                        break
                    self._replay = None
                    after = batch.last
                    yield batch
            async with aclosing(self._from_archive(incarnation, after, dropped)) as batches:
                async for batch in batches:
                    after = batch.last
                    yield batch

    async def _from_feed(self, incarnation: str, after: int) -> Batches:
        start = ResumeToken(bytes.fromhex(incarnation), (after + 1, 0))
        events: list[LoggedEvent] = []
        heartbeat_at = self._runtime.monotonic()
        async with self.client.open_feed(FeedKind.EVENTS, start=start) as feed:
            while True:
                gap = await _receive(feed, events)
                next_index = (feed.token or start).next[0]
                last = (next_index if gap is None else gap.wanted[0]) - 1
                if last > after or (gap is None and feed.live and self._runtime.monotonic() >= heartbeat_at):
                    yield Batch(after + 1, last, _entries([each for each in events if each.sequence[0] <= last]))
                    after, events = last, [each for each in events if each.sequence[0] > last]
                    heartbeat_at = self._runtime.monotonic() + HEARTBEAT_SECONDS
                if gap is not None:
                    yield Batch(after + 1, gap.first_available[0] - 1, [], NO_ARCHIVE)
                    after, events = gap.first_available[0] - 1, []
                elif not feed.live and self._runtime.monotonic() > heartbeat_at + SILENCE_SECONDS:
                    raise GroupError(f"no node has served the feed of events for {SILENCE_SECONDS:g} s")
                if feed.buffered < BATCH_EVENTS:
                    await asyncio.sleep(GATHER_SECONDS)

    async def _from_archive(self, incarnation: str, after: int, dropped: int) -> Batches:
        """Yield what the archive has after an index. The nodes have dropped the entries through ``dropped``."""
        assert self.archive is not None
        status = (await self.client.status(consistency="strong")).archive
        catalog = await self.archive.catalog(incarnation)
        chain = next((chain for chain in catalog.chains if chain.last > after), None)
        if chain is None:
            if status is None or status.lag_entries or status.index > after:
                message = f"the entries from {after + 1} to {dropped} are no longer on a node, and not yet archived"
                raise ArchiveError(Reason.OUT_OF_RANGE, message)
            yield Batch(after + 1, dropped, [])  # the archive ends with the last change
        elif chain.first > after:
            yield Batch(after + 1, min(chain.first, dropped), [], NOT_ARCHIVED)
        else:
            async with aclosing(self._from_chain(self.archive, chain, after)) as batches:
                async for batch in batches:
                    yield batch

    async def _from_chain(self, archive: Archive, chain: Chain, after: int) -> Batches:
        """Replay a chain to its end. The entries of an object are yielded after its hash has proven them."""
        if self._replay is None or self._replay.state.index != after:
            self._replay = Replay(self._runtime, archive, OrderBook())
            await self._replay.load(chain.snapshot_for(after))
        replay = self._replay
        applied: list[Applied | None] = []
        replay.observer = lambda _entry, each, _results: applied.append(each)
        for name in chain.logs_for(replay.state.index, chain.last):
            await replay.follow([name])
            entries, size = [], 0
            for each in applied:
                if each is not None and each.log_index > after and each.events:
                    entries.append(Entry(each.log_index, each.now_ms, list(each.events)))
                    size += len(each.events)
                    if size >= BATCH_EVENTS:
                        yield Batch(after + 1, each.log_index, entries)
                        after, entries, size = each.log_index, [], 0
            applied.clear()
            if name.last > after:
                yield Batch(after + 1, name.last, entries)
                after = name.last


async def _receive(feed: Feed[LoggedEvent], events: list[LoggedEvent]) -> Gap | None:
    """Wait briefly for events, and append those that have arrived. Return the gap after them, if there is one."""
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_SECONDS):
                events.append(await anext(feed))
        for _ in range(min(feed.buffered, BATCH_EVENTS)):
            events.append(await anext(feed))
    except Gap as gap:
        return gap
    return None


def _entries(events: list[LoggedEvent]) -> list[Entry]:
    by_entry = groupby(events, lambda event: (event.sequence[0], event.time_ms or 0))
    return [Entry(index, time_ms, [event.fields for event in some]) for (index, time_ms), some in by_entry]
