"""The events of a group as batches of whole entries: from a node's feed, or from the archives if no node has them.

Entries are reported as missing only if they are gone for good, or if their archive is skipped. If an archive fails or
is behind, that is an error, and the caller tries again.

It is also an error if a node of a later version sends an event that the history would store only in part. The history
then stays before that event until it is upgraded. If it skipped the event, its tables would be wrong for good.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing, suppress
from itertools import groupby

from orderbook.addons.history.archives import NO_END, Archives, Stretch
from orderbook.addons.history.records import NOT_STORED, Batch, Entry
from orderbook.book import OrderBook
from orderbook.book.messages.raw_events import FIRST_FIELD, KIND, addition_in
from orderbook.client.async_client import AsyncClient
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import AUDITED, Audited, FeedKind
from orderbook.protocol.market_data import Gap, LoggedEvent, ResumeToken
from orderbook.protocol.responses import GroupArchive
from orderbook.protocol.versions import version_note
from orderbook.server.feeds.audit import Trail
from raftgroup.lowlevel.archive import ArchiveError, Chain, Damaged, LogName, Reason, Replay
from raftgroup.lowlevel.client import GroupError
from raftgroup.lowlevel.member import Applied, ReplicatedState
from raftgroup.raft import Entry as LogEntry
from raftgroup.runtime import Runtime
from raftgroup.state_machine import RawEvent

BATCH_EVENTS = 5000  # a batch ends with the entry that exceeds this
GATHER_SECONDS = 0.02  # between small batches, because a transaction costs as much as many events
POLL_SECONDS = 0.1  # entries without events advance a feed without waking its reader
HEARTBEAT_SECONDS = 2.0  # between the empty batches of an idle group
SILENCE_SECONDS = 30.0  # longer than a feed searches the nodes for old events
NO_ARCHIVE, NOT_ARCHIVED, DAMAGED, SKIPPED = "no_archive", "not_archived", "damaged", "skipped"

Batches = AsyncGenerator[Batch, None]

logger = logging.getLogger("orderbook.history")


class Source:
    """A group, as an auditor sees it, and its archives."""

    def __init__(self, runtime: Runtime, client: AsyncClient, archives: Archives) -> None:
        self.client = client
        self.archives = archives
        self._runtime = runtime
        self._state: ReplicatedState | None = None  # kept while the feed is out of reach; a snapshot can be far back
        self._damaged: set[object] = set()

    async def batches(self, incarnation: str, after: int) -> Batches:
        """Yield consecutive batches of the entries after an index, without end.

        Raises Reset if a node has another incarnation, and SubscriptionRejected, GroupError and ArchiveError.
        """
        self._state, self._damaged = None, set()
        while True:
            dropped = after  # the last entry that no node has any more
            async with aclosing(self._from_feed(incarnation, after)) as batches:
                async for batch in batches:
                    if batch.missing:
                        dropped = batch.last
                        break
                    self._state = None
                    after = batch.last
                    yield batch
            try:
                async with aclosing(self._from_archives(incarnation, after, dropped)) as batches:
                    async for batch in batches:
                        after = batch.last
                        yield batch
            except Damaged as error:
                logger.warning("skipped a part of the archive", extra={"fields": {"detail": str(error)}})
                self._damaged.add(error.name)
                self._state = None

    async def _from_feed(self, incarnation: str, after: int) -> Batches:
        """Yield what the nodes have after an index. The last batch is the first one that they lack."""
        start = ResumeToken(bytes.fromhex(incarnation), (after + 1, 0))
        events: list[LoggedEvent] = []
        heartbeat_at = self._runtime.monotonic()
        async with self.client.open_feed(FeedKind.EVENTS, start=start, audit=True) as feed:
            while True:
                gap = await _receive(feed, events)
                next_index = (feed.token or start).next[0]
                last = (next_index if gap is None else gap.wanted[0]) - 1
                if last > after or (gap is None and feed.live and self._runtime.monotonic() >= heartbeat_at):
                    complete = [each for each in events if each.sequence[0] <= last]
                    _require_known(complete, feed.node_version)
                    yield Batch(after + 1, last, _entries(complete))
                    after, events = last, [each for each in events if each.sequence[0] > last]
                    heartbeat_at = self._runtime.monotonic() + HEARTBEAT_SECONDS
                if gap is not None:
                    yield Batch(after + 1, gap.first_available[0] - 1, [], NO_ARCHIVE)
                    return
                if not feed.live and self._runtime.monotonic() > heartbeat_at + SILENCE_SECONDS:
                    raise GroupError(f"no node has served the feed of events for {SILENCE_SECONDS:g} s")
                if feed.buffered < BATCH_EVENTS:
                    await asyncio.sleep(GATHER_SECONDS)

    async def _from_archives(self, incarnation: str, after: int, dropped: int) -> Batches:
        """Yield what the archives have after an index. The nodes have dropped the entries through ``dropped``."""
        status = await self.client.status(consistency="strong")
        if status.incarnation != incarnation:
            raise GroupError(f"the incarnation of the group has changed to {status.incarnation}")
        if status.archive is None or status.archive.url in self.archives.skipped:
            yield Batch(after + 1, dropped, [], NO_ARCHIVE if status.archive is None else SKIPPED)
            return
        stretch = await self.archives.stretch_after(status, after, self._damaged)
        chain = next((chain for chain in stretch.chains() if chain.last > after), None)
        if after == stretch.end:
            self._state = None
            yield Batch(after + 1, after + 1, [])  # the first snapshot of a restored group has this index, and no entry
        elif chain is not None:
            async with aclosing(self._from_chain(stretch, chain, after, dropped)) as batches:
                async for batch in batches:
                    yield batch
        elif stretch.end != NO_END:
            yield self._missing(stretch, after, stretch.end)
        else:
            _require_no_changes(status.archive, after, dropped)
            yield Batch(after + 1, dropped, [])

    async def _from_chain(self, stretch: Stretch, chain: Chain, after: int, dropped: int) -> Batches:
        """Replay a chain to its end. The entries of an object are yielded after its hash has proven them."""
        snapshot = chain.snapshot_for(max(after, chain.first))
        home = stretch.homes.get(snapshot) or stretch.homes[chain.logs[0]]  # the empty state has no object
        replay = Replay(self._runtime, home, OrderBook())
        if self._state is not None and self._state.index == after >= chain.first:
            replay.state = self._state
        else:
            await replay.load(snapshot)  # before a gap is reported, because a name can be forged
        self._state = state = replay.state
        if state.index > after:
            yield self._missing(stretch, after, min(state.index, dropped))
            return
        applied: list[Entry] = []
        trail = Trail(state)

        def observe(entry: LogEntry, each: Applied | None, _results: object) -> None:
            applied.append(Entry(entry.index, state.now_ms, list(each.events) if each else [], trail.of(entry, each)))

        for name in chain.logs_for(state.index, chain.last):
            if stretch.homes[name] is not home:
                home = stretch.homes[name]
                replay = Replay(self._runtime, home, OrderBook())
                replay.state = state
            replay.observer = observe
            await replay.follow([name])
            if (last := min(name.last, stretch.end)) > after:
                for batch in _batches(applied, after, last):
                    yield batch
                after = last
            applied.clear()

    def _missing(self, stretch: Stretch, after: int, last: int) -> Batch:
        logs = (name for name in self._damaged if isinstance(name, LogName))
        is_damaged = any(log.first <= after + 1 <= log.last <= last for log in logs)
        return Batch(after + 1, last, [], DAMAGED if is_damaged else SKIPPED if stretch.is_cut else NOT_ARCHIVED)


def _require_no_changes(archive: GroupArchive, after: int, dropped: int) -> None:
    """Raise ArchiveError unless the entries after an index have no events. An archive ends with the last change."""
    entries = f"the entries from {after + 1} to {dropped} are no longer on a node"
    if archive.index > after:
        advice = "`orderbook archive check` begins a new chain"
        raise ArchiveError(Reason.GAP, f"{entries}, and the archive has a hole without a later snapshot; {advice}")
    if archive.lag_entries:
        raise ArchiveError(Reason.OUT_OF_RANGE, f"{entries}, and not yet archived")


def _batches(applied: list[Entry], after: int, last: int) -> Iterator[Batch]:
    entries, size = [], 0
    for each in applied:
        if after < each.log_index <= last and (each.events or each.audited):
            entries.append(each)
            size += len(each.events)
            if size >= BATCH_EVENTS:
                yield Batch(after + 1, each.log_index, entries)
                after, entries, size = each.log_index, [], 0
    if last > after:
        yield Batch(after + 1, last, entries)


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


def _require_known(events: list[LoggedEvent], node_version: str) -> None:
    """Raise GroupError if an event that the history stores has a kind, a field or a value of a later version."""
    for sequence, raw, _ in events:
        if raw[KIND] == AUDITED:
            addition = "a further field of an audit record" if len(raw) > FIRST_FIELD + len(Audited._fields) else ""
        else:
            addition = "" if raw[KIND] in NOT_STORED else addition_in(raw)
        if addition:
            problem = f"upgrade the history, because it can't store {addition} in the event {sequence}"
            raise GroupError(problem + version_note(node_version))


def _entries(events: list[LoggedEvent]) -> list[Entry]:
    by_entry = groupby(events, lambda event: (event.sequence[0], event.time_ms or 0))
    return [_entry(index, time_ms, [event.fields for event in some]) for (index, time_ms), some in by_entry]


def _entry(index: int, time_ms: int, rows: list[RawEvent]) -> Entry:
    events = [row for row in rows if row[0] != AUDITED]
    return Entry(index, time_ms, events, [Audited(*row[2:]) for row in rows[len(events) :]])
