"""Archives the log of a running group. Each member runs an ``Archiver``; requests never wait for it.

1. When an object is due, the leader proposes a consistency check, and then ARCHIVE_CUT with the majority's hash.
2. A member writes the entries from the position to this cut, and proposes ARCHIVED, which advances the position.

The member that wrote last continues, unless it has become the leader. The longer the position stands still, the more
members try (``turn_of``). This order only saves work: any number of them may write at the same time.

A writer starts a new chain if the archive lacks the object at the position, if this object is of an earlier
incarnation, or if its own log no longer reaches back to the position. The last case leaves a gap.

Snapshots are those that the member has taken anyway. One is archived only if the member has passed a later check.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Retention, new_branch
from raftgroup.archive.objects import Log, LogName, Snapshot, SnapshotName, branch_name, encode
from raftgroup.archive.reader import read_branches, read_catalog, read_object
from raftgroup.backoff import Backoff
from raftgroup.groups.archive_state import MAX_CUTS, Cut, Gap, Position, encode_record
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica import Replica
from raftgroup.groups.state import Applied
from raftgroup.raft import Entry
from raftgroup.roles import Role
from raftgroup.runtime import run_on
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.sessions.errors import GroupError
from raftgroup.sessions.state import Result
from raftgroup.storage import SnapshotInfo, StorageError

POLL_SECONDS = 0.05
CHECK_SECONDS = 5.0  # until the result of a consistency check
_CHECK = EntryType.CONSISTENCY_CHECK
_HOUSEKEEPING = frozenset((_CHECK, EntryType.CHECK_RESULT, EntryType.MARK, EntryType.ARCHIVE_CUT, EntryType.ARCHIVED))

_logger = logging.getLogger("raftgroup.archive")


class ArchiveOptions(NamedTuple):
    """An object is due after a time in seconds, or after the log has grown by a size in bytes."""

    interval: float = 5.0
    object_bytes: int = 4 << 20
    snapshot_interval: float = 3600.0
    snapshot_bytes: int = 1 << 30
    retention: Retention = Retention()

    @property
    def patience(self) -> float:
        """The time after which one more member tries to write, and the longest pause after a failure."""
        return min(max(self.interval, 1.0), 10.0)


class Lag(NamedTuple):
    """What is not archived yet, from the view of one member."""

    entries: int  # up to the last change
    seconds: float  # age of the oldest change
    keep_ratio: float  # used share of the limit for these entries
    overflowed: bool  # the member lacks some of them


def turn_of(own: str, voters: Sequence[str], leader: str | None, last_writer: str) -> int:
    """Return how many members try to write before this one. The leader is the last voter."""
    order = sorted(voters, key=lambda name: (name == leader, name != last_writer, name))
    return order.index(own) if own in order else len(order)


class Archiver:
    """The part that one member has in the archive of its group, from its creation until ``close``."""

    def __init__(self, group: GroupMember, bucket: Bucket, options: ArchiveOptions) -> None:
        self.bucket = bucket
        self.options = options
        self.problem: ArchiveError | None = None  # until the position advances
        self.objects = 0  # statistics
        self.written_bytes = 0
        self.failures: Counter[Reason] = Counter()
        self._group = group
        self._runtime = runtime = group.setup.runtime
        self._worker = runtime.worker("archive")
        self._checks: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # index and log time
        self._changes: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # likewise, the first change after each check
        self._has_changed = False  # since the last check
        group.on_applied.append(self._applied)
        self._tasks = [
            runtime.spawn(self._cut_regularly(), "cut the log for the archive"),
            runtime.spawn(self._write_regularly(), "write the archive"),
        ]

    def close(self) -> None:
        self._group.on_applied.remove(self._applied)
        for task in self._tasks:
            task.cancel()
        self._worker.close()

    async def flush(self, timeout: float) -> None:
        """Wait for at most ``timeout`` seconds until the changes so far are archived, unless the archive is failing."""
        replica = self._group.replica
        if replica is None or not replica.is_online or self.problem is not None:
            return
        changed = self._last_change(replica)
        with suppress(GroupError, TimeoutError):
            async with asyncio.timeout(timeout):
                if changed > replica.state.archive.last_cut:
                    await self._cut(replica)
                await self._group.until(lambda: replica.state.archive.position.index >= changed, None, "the archive")

    def lag(self, replica: Replica) -> Lag:
        archive, options, now_ms = replica.state.archive, replica.options, self._runtime.wall_ms()
        archived = archive.position.index
        times = [time_ms for index, time_ms in self._changes if index > archived and time_ms]
        oldest_ms = min([now_ms, *times[:1], *(cut.time_ms for cut in archive.cuts[:1])])
        entries = max(0, self._last_change(replica) - archived)
        kept = replica.state.index - max(archived, replica.node.first_index - 1)
        used = max(kept / options.unarchived_entries, replica.node.bytes_after(archived) / options.unarchived_bytes)
        overflowed = archived > 0 and not has_log_after(replica, archived)
        return Lag(entries, (now_ms - oldest_ms) / 1000, 1.0 if overflowed else min(used, 1.0), overflowed)

    # --- cutting ------------------------------------------------------------------------------------------------------

    def _applied(self, applied: Applied) -> None:
        if not self._has_changed and (applied.type not in _HOUSEKEEPING or applied.closed):
            self._has_changed = True
            self._changes.append((applied.log_index, applied.now_ms))
        if applied.type == _CHECK:
            self._has_changed = False
            self._checks.append((applied.log_index, applied.now_ms))

    def _last_change(self, replica: Replica) -> int:
        noted = self._changes[-1][0] if self._changes else 0  # any entry can close sessions
        return max(replica.state.last_change_index, noted)

    async def _cut_regularly(self) -> None:
        await self._cut_after_start()
        due_at = 0.0
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica, now = self._group.replica, self._runtime.monotonic()
            if replica is None or not replica.leads or not replica.is_online:
                continue
            last_cut = replica.state.archive.last_cut
            is_due = now >= due_at or replica.node.bytes_after(last_cut) >= self.options.object_bytes
            if is_due and self._last_change(replica) > last_cut:
                with suppress(GroupError, TimeoutError):
                    await self._cut(replica)
                    due_at = now + self.options.interval

    async def _cut_after_start(self) -> None:
        """Request one object, because the URL may have changed. An idle group would leave the new place empty."""
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica = self._group.replica
            if replica is not None and replica.is_online:
                with suppress(GroupError, TimeoutError):
                    if not replica.state.archive.last_cut or await self._cut(replica):
                        return
                await asyncio.sleep(self.options.patience)

    async def _cut(self, replica: Replica) -> bool:
        """Propose a check and its cut. Return False if the check has no usable result."""
        index = await _propose(replica, _CHECK)
        async with asyncio.timeout(CHECK_SECONDS):
            while (result := replica.state.check_result) is None or result.check_index < index:  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)  # a condition of the group would be evaluated in every turn
        time_ms = dict(self._checks).get(result.check_index)
        if result.hash is None or time_ms is None:
            return False
        await _propose(replica, EntryType.ARCHIVE_CUT, Cut(result.check_index, time_ms, result.hash))
        return True

    # --- writing ------------------------------------------------------------------------------------------------------

    async def _write_regularly(self) -> None:
        monotonic, patience = self._runtime.monotonic, self.options.patience
        backoff = Backoff(self._runtime.random, patience / 16, patience, growth=2)
        archived, since = 0, monotonic()  # the position, and since when a cut has been waiting there
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica = self._group.replica
            if replica is None or not replica.is_online:
                continue
            archive = replica.state.archive
            if archive.position.index != archived:
                archived, since = archive.position.index, monotonic()
                backoff.reset()
                self._set_problem(None)
            if not archive.cuts:
                since = monotonic()
            elif monotonic() - since >= patience * _turn(replica):
                try:
                    await self._write(replica)
                except GroupError:
                    await asyncio.sleep(backoff.next())
                except ArchiveError as error:
                    self.failures[error.reason] += 1
                    self._set_problem(ArchiveError(error.reason, str(error)))  # its traceback refers to many entries
                    await asyncio.sleep(backoff.next())

    def _set_problem(self, problem: ArchiveError | None) -> None:
        if problem is None and self.problem is not None:
            _logger.info("the archive advances again")
        elif problem is not None and (self.problem is None or self.problem.reason is not problem.reason):
            fields = {"reason": problem.reason, "detail": str(problem)}
            _logger.error("can't write the archive", extra={"fields": fields})
        self.problem = problem

    async def _write(self, replica: Replica) -> None:
        """Write the objects of the waiting cuts. This depends on no earlier attempt, so it may fail at any point."""
        own, archive = replica.identity.incarnation.hex(), replica.state.archive
        position, last = archive.position, LogName.parse(archive.position.name)
        await self._claim(own, last)
        is_stored = last is not None and await self.bucket.exists(position.name)
        if not self._is_at(replica, position):
            return
        if is_stored and position.name.startswith(own) and has_log_after(replica, position.index):
            entries = replica.node.committed_entries(position.index + 1, archive.last_cut)
            await self._write_logs(replica, position, entries, archive.cuts)
            await self._renew_snapshot(replica)
        else:
            await self._start_chain(replica, position, archive.cuts, is_stored)

    def _is_at(self, replica: Replica, position: Position) -> bool:
        """Return whether the member still takes part, and no other writer has advanced the position."""
        return replica.is_online and replica.state.archive.position.index == position.index

    async def _claim(self, own: str, last: LogName | None) -> None:
        """Ensure that the incarnation ``own`` owns the archive. Of two groups, only one can create a branch's name."""
        while not (branches := await read_branches(self.bucket)) or branches[-1].incarnation != own:
            try:
                ancestors = [ancestor.hex() for ancestor in await self._group.ancestors()]
            except (OSError, StorageError) as error:
                raise ArchiveError(Reason.UNAVAILABLE, f"can't read the data directory: {error}") from error
            if await self._create(branch_name(len(branches) + 1), new_branch(branches, own, last, ancestors)):
                return

    async def _start_chain(self, replica: Replica, position: Position, cuts: Sequence[Cut], is_stored: bool) -> None:
        """Write a snapshot and the log after it. ``is_stored``: the archive has the object at the position."""
        usable = [each for each in self._group.store.snapshots() if has_log_after(replica, each.index)]
        if not usable and not has_log_after(replica, 0):
            return  # a snapshot is being installed
        snapshot = None if has_log_after(replica, 0) else usable[0]
        base = snapshot.index if snapshot is not None else 0
        if base >= cuts[-1].index:  # no check has confirmed the snapshot, and an idle leader proposes none
            with suppress(TimeoutError):
                await self._cut(replica)
            return
        start = min(base, position.index) if is_stored and has_log_after(replica, position.index) else base
        cuts = [cut for cut in cuts if cut.index > start]
        entries = replica.node.committed_entries(start + 1, cuts[-1].index)
        if snapshot is not None:
            await self._write_snapshot(replica, snapshot)
        end = position.index
        if not is_stored:  # the position describes another place, or objects that were deleted
            catalog = await read_catalog(self.bucket, replica.identity.incarnation.hex())
            position, end = _with_gaps_of(position, catalog), catalog.end
        if 0 < end < start:
            # The store accepts writes. If another member still has the entries, it can now avoid the gap.
            await asyncio.sleep(self.options.patience * len(replica.node.members))
            position = _with_gap(position, Gap(end + 1, start, cuts[0].time_ms))
        position = replace(position, snapshot_index=base, snapshot_ms=cuts[-1].time_ms, log_bytes=0)
        await self._write_logs(replica, position, entries, cuts)

    async def _write_logs(
        self, replica: Replica, position: Position, entries: tuple[Entry, ...], cuts: Sequence[Cut]
    ) -> None:
        """Write ``entries`` as one object for each cut, and report each one."""
        own = replica.identity.incarnation.hex()
        first = offset = entries[0].index
        for cut in cuts:
            if not self._is_at(replica, position):
                return
            name = str(LogName(cut.index, first, cut.time_ms, own))
            log = Log(entries[first - offset : cut.index + 1 - offset], cut.state_hash)
            await self._create(name, log)
            size = position.log_bytes + sum(len(entry.payload) for entry in log.entries)
            position = replace(position, index=cut.index, time_ms=cut.time_ms, name=name, log_bytes=size)
            await _report(replica, position)
            first = cut.index + 1

    async def _renew_snapshot(self, replica: Replica) -> None:
        """Archive a newer snapshot if one is due, and then delete what has expired."""
        position, options = replica.state.archive.position, self.options
        is_old = abs(position.time_ms - position.snapshot_ms) >= options.snapshot_interval * 1000
        if not replica.is_online or not (is_old or position.log_bytes >= options.snapshot_bytes):
            return
        newer = [
            each for each in self._group.store.snapshots() if position.snapshot_index < each.index <= position.index
        ]
        if not newer:
            return
        await self._write_snapshot(replica, newer[-1])
        position = replica.state.archive.position
        await _report(
            replica, replace(position, snapshot_index=newer[-1].index, snapshot_ms=position.time_ms, log_bytes=0)
        )
        if any(options.retention):
            await self._expire(replica)

    async def _expire(self, replica: Replica) -> None:
        own, position = replica.identity.incarnation.hex(), replica.state.archive.position
        catalog = await read_catalog(self.bucket, own)
        now_ms = min(position.time_ms, self._runtime.wall_ms())  # one clock that is ahead must not delete anything
        snapshots, logs = catalog.expired(self.options.retention, position.index, now_ms)
        # Delete the starting points of a replay first, so that an interrupted deletion leaves no gap.
        first_logs, later_logs = [log for log in logs if log.first == 1], [log for log in logs if log.first > 1]
        for names in (first_logs, snapshots, later_logs):
            if names:
                await self.bucket.delete([str(name) for name in names])
        if logs and position.gaps:
            position = replica.state.archive.position
            await _report(replica, _with_gaps_of(position, await read_catalog(self.bucket, own)))

    async def _write_snapshot(self, replica: Replica, info: SnapshotInfo) -> None:
        store = self._group.store
        try:
            chunks = await run_on(self._worker, lambda: list(store.read_snapshot(info)))
        except (OSError, StorageError) as error:
            if replica.is_online:
                replica.snapshots.take()  # an idle member would keep a damaged file for long
            raise ArchiveError(Reason.UNAVAILABLE, f"can't read this member's snapshot: {error}") from error
        await self._create(str(SnapshotName(info.index, replica.identity.incarnation.hex())), Snapshot(chunks))

    async def _create(self, name: str, contents: Struct) -> bool:
        """Write an object. If it exists, check it and return False."""
        data = await run_on(self._worker, lambda: encode(name, contents))
        if not await self.bucket.create(name, data):
            await read_object(self.bucket, name, type(contents))
            return False
        self.objects += 1
        self.written_bytes += len(data)
        return True


def has_log_after(replica: Replica, index: int) -> bool:
    """Return whether the member still has all entries after ``index``."""
    return replica.node.first_index <= index + 1


def _turn(replica: Replica) -> int:
    voters = [voter.name for voter in replica.node.configuration.voters]
    leader = replica.transport.name_of(replica.leader)
    return turn_of(replica.identity.name, voters, leader, replica.state.archive.position.writer)


def _with_gap(position: Position, gap: Gap) -> Position:
    return replace(position, gaps=position.gaps + 1, last_gap=gap)


def _with_gaps_of(position: Position, catalog: Catalog) -> Position:
    gaps = catalog.gaps
    return replace(position, gaps=len(gaps), last_gap=gaps[-1] if gaps else None)


async def _report(replica: Replica, position: Position) -> None:
    await _propose(replica, EntryType.ARCHIVED, replace(position, writer=replica.identity.name))


async def _propose(replica: Replica, kind: EntryType, record: Struct | None = None) -> int:
    """Append an entry, and return its index when it is applied here. Raises GroupError."""
    future: asyncio.Future[int | GroupError] = asyncio.get_running_loop().create_future()

    def done(result: Result | None, error: GroupError | None) -> None:
        if not future.done():
            future.set_result(result.log_index if result is not None else error or GroupError())

    replica.submit("", Role.ADMIN, Request(kind, encode_record(record) if record is not None else b""), done)
    answer = await future
    if isinstance(answer, GroupError):
        raise answer
    return answer
