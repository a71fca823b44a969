"""Keeps the database up to date with the group. After any failure, it starts again from the stored position.

A recovery or a restore gives the group a new incarnation, which may lack the end of the old log. The history then goes
back to the last entry that both logs provably share. Each of these proves that all entries up to an index are shared:

- the origin of a restored group,
- the branches of the archives, through any number of recoveries, restores and promotions,
- a fill in the state of the group that is also in the history,
- an entry of the new log with the same index, time and events as in the history.

Without any proof, the database may belong to another group. If it has orders or transfers, it stays unchanged.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import aclosing
from typing import Any

from orderbook.addons.history import writer
from orderbook.addons.history.database import Database, DatabaseError, DatabaseFull
from orderbook.addons.history.records import Batch, Position, stored_events
from orderbook.addons.history.source import Source
from orderbook.book import Assets, Fills, Pairs
from orderbook.client.errors import ApiRejected
from orderbook.protocol.market_data import Reset, SubscriptionRejected
from orderbook.protocol.responses import GroupResponse
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.archive import ArchiveError
from raftgroup.lowlevel.client import GroupError, Unavailable
from raftgroup.runtime import Conditions, Runtime

EXPIRY_SECONDS = 0.05  # after each batch
EXPIRY_CHECK_SECONDS = 60.0
USED_SHARE = 0.9  # of a database with a size limit; the rest is for the next batch

logger = logging.getLogger("orderbook.history")


class Follower:
    """``problem`` is the last failure, or empty after a success. ``progress`` is checked after each transaction."""

    def __init__(self, runtime: Runtime, source: Source, database: Database, retention_ms: int = 0) -> None:
        self.position = Position("", 0)
        self.events = 0
        self.failures = {"database": 0, "group": 0, "archive": 0}
        self.followed_at = runtime.monotonic()
        self.problem = ""
        self.progress = Conditions()
        self._runtime = runtime
        self._source = source
        self._database = database
        self._retention_ms = retention_ms
        self._expire_at = 0.0
        self._log_ms = 0  # of the group, when the follower last started
        self._backoff = Backoff(runtime.random, first=0.1, longest=5.0)

    async def run(self) -> None:
        while True:
            try:
                await self._follow()
            except DatabaseError as error:
                self._failed("database", error)
            except (GroupError, Reset, SubscriptionRejected) as error:
                self._failed("group", error)
            except ArchiveError as error:
                self._failed("archive", error)
            await asyncio.sleep(self._backoff.next())

    def _failed(self, source: str, error: Exception) -> None:
        self.failures[source] += 1
        before, self.problem = self.problem, f"{source}: {error}"
        if self.problem != before:
            logger.error("can't follow the group; retrying", extra={"fields": {"problem": self.problem}})

    async def _follow(self) -> None:
        self.position = await self._database.write(writer.prepare)
        status = await self._status()
        incarnation = status.incarnation
        self._log_ms = status.log_time_ms if self.position.incarnation == incarnation else 0  # a rewind needs old rows
        if self.position.incarnation != incarnation:
            await self._change_incarnation(status)
        if status.origin is not None and status.origin.index == self.position.log_index:
            unused = self.position.log_index + 1  # the first snapshot of a restored group has this index, and no entry
            await self._advance(writer.append, incarnation, Batch(unused, unused, []))
        async with aclosing(self._source.batches(incarnation, self.position.log_index)) as batches:
            async for batch in batches:
                await self._make_room()
                await self._advance(writer.append, incarnation, await self._with_units(batch))
                if batch.missing:
                    fields = {"first": batch.first, "last": batch.last, "reason": batch.missing}
                    logger.error("entries are missing in the history", extra={"fields": fields})
                if self.problem:
                    logger.info("following the group again")
                self.events += sum(len(entry.events) for entry in batch.entries)
                self.problem, self.followed_at = "", self._runtime.monotonic()
                self._backoff.reset()
                self.progress.check()
                if self._runtime.monotonic() >= self._expire_at:
                    await self._expire()

    async def _advance(self, job: Callable[..., Position], *arguments: Any) -> None:
        """Run a transaction that moves the position. If it lacks room, first delete what the retention allows."""
        while True:
            try:
                self.position = await self._database.write(job, *arguments)
                return
            except DatabaseFull:
                if not await self._expire():
                    raise

    async def _with_units(self, batch: Batch) -> Batch:
        """Add what the views need. A pair defines its assets without an event, and a gap can hide any definition."""
        events = {record.event for entry in batch.entries for record in entry.audited}
        if batch.missing:
            batch = batch._replace(pairs=await self._source.client.query(Pairs()))
        if batch.missing or events & {"pair_defined", "asset_defined"}:
            batch = batch._replace(assets=await self._source.client.query(Assets()) or ())
        return batch

    async def _make_room(self) -> None:
        """Delete old rows until a database with a size limit has room, however long new entries must wait."""
        wanted_bytes = int(self._database.max_bytes * USED_SHARE)
        while wanted_bytes and await self._database.delete(writer.make_room, wanted_bytes):
            pass

    async def _expire(self) -> bool:
        """Delete old rows in short transactions, for ``EXPIRY_SECONDS``. Return whether there were any."""
        began, has_deleted = self._runtime.monotonic(), False
        times = self._retention_ms, self._runtime.wall_ms(), self._log_ms
        while self._retention_ms and await self._database.delete(writer.expire, *times):
            has_deleted = True
            if self._runtime.monotonic() >= began + EXPIRY_SECONDS:
                return True
        self._expire_at = began + EXPIRY_CHECK_SECONDS
        return has_deleted

    async def _status(self) -> GroupResponse:
        """Return the status of the group. Raises GroupError, also for a token whose feed would lack events."""
        status = await self._source.client.status(consistency="strong")
        if not status.incarnation:
            raise Unavailable("standby")
        await self._require_auditor()
        return status

    async def _require_auditor(self) -> None:
        """Try a read that traders and observers may not make. The feed accepts them, but omits private events."""
        try:
            await self._source.client.query(Assets())
        except ApiRejected as error:
            raise GroupError(f"the history needs a token with the role auditor: {error}") from error

    async def _change_incarnation(self, status: GroupResponse) -> None:
        old = self.position
        shared = await self._last_shared_index(status) if old.log_index else 0
        await self._advance(writer.rewind, old.incarnation, status.incarnation, shared)
        if old.incarnation:
            fields = {"new": status.incarnation, "shared_index": shared, "undone_entries": old.log_index - shared}
            logger.warning("continuing with a new incarnation of the group", extra={"fields": fields})

    async def _last_shared_index(self, status: GroupResponse) -> int:
        old, new, origin = self.position.incarnation, status.incarnation, status.origin
        end = min(self.position.log_index, status.index)
        if origin is not None and origin.incarnation == old:
            return min(end, origin.index)
        fills = await self._source.client.query(Fills(None))
        by_fill = await self._database.write(writer.last_shared_fill, fills)
        shared = max(by_fill, await self._source.archives.shared_index(status, old))
        if shared >= end:
            return end
        async with aclosing(self._source.batches(new, shared)) as batches:  # a survivor has more than the archive had
            async for batch in batches:
                entries = [entry for entry in batch.entries if stored_events(entry)]
                equal = await self._database.write(writer.count_shared_entries, entries)
                if equal:
                    shared = entries[equal - 1].log_index
                if equal < len(entries) or batch.last >= end:
                    break
        return min(shared, end)
