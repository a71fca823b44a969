"""Archives the log of a running group. Each member runs an ``Archiver``; requests never wait for it.

1. When an object is due, the leader proposes a consistency check, and then ARCHIVE_CUT with the majority's hash.
2. A member writes the entries from the position to this cut, looks for the fence of its branch, and proposes ARCHIVED,
   which advances the position.

The member that wrote last continues, unless it has become the leader. The longer the position stands still, the more
members try (``turn_of``). This order only saves work: any number of them may write at the same time.

A writer starts a new chain if the archive lacks the object at the position, if this object is of another branch, if a
check has found a hole, or if its own log no longer reaches back to the position. The last case leaves a gap.

Snapshots are those that the member has taken anyway. One is archived only if the member has passed a later check.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from itertools import count
from typing import NamedTuple

import msgpack
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec import Struct
from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Retention
from raftgroup.archive.holes import find_hole
from raftgroup.archive.objects import Damaged, Log, LogName, Snapshot, SnapshotName, encode
from raftgroup.archive.ownership import Ownership, change, propose
from raftgroup.backoff import Backoff
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state.archive_state import MAX_CUTS, Branch, Cut, Demotion, Hole, Position, encode_record
from raftgroup.groups.state.replicated import Applied
from raftgroup.raft import Entry
from raftgroup.runtime import run_on
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from raftgroup.storage import SnapshotInfo, StorageError

POLL_SECONDS = 0.05
CHECK_SECONDS = 5.0  # until the result of a consistency check
HURRIED_INTERVAL = 0.5  # seconds between the objects that callers of one member wait for
HOLE_INTERVALS = 12  # between two checks of the names in the newest chain
HOLE_CHECKS = 60  # of the names, after which the contents are checked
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
    """The part that one member has in the archive of its group, from its creation until ``close``.

    ``key`` signs the objects. ``read_index`` returns the index up to which a reader has read the group's entries;
    retention keeps the later ones for ``catalog.UNREAD_DAYS`` more.
    """

    def __init__(
        self,
        group: GroupMember,
        bucket: Bucket,
        key: Ed25519PrivateKey,
        options: ArchiveOptions,
        read_index: Callable[[], Awaitable[int]] | None = None,
    ) -> None:
        self.bucket = bucket
        self.options = options
        self.ownership = Ownership(group, bucket, key)
        self.fence_for_recovery = self.ownership.fence_for_recovery
        self.objects = 0  # statistics
        self.written_bytes = 0
        self.failures: Counter[Reason] = Counter()
        self._group = group
        self._key = key
        self._read_index = read_index
        self._problems: dict[str, ArchiveError] = {}  # by task, until it succeeds
        self._awaited = 0  # the highest index that a caller has waited for
        self._blocked_snapshot = 0  # the highest index at which the archive has an invalid snapshot
        self._runtime = runtime = group.setup.runtime
        self._worker = runtime.worker("archive")
        self._checks: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # index and log time
        self._changes: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # likewise, the first change after each check
        self._has_changed = False  # since the last check
        group.on_applied.append(self._applied)
        group.archiver = self
        self._tasks = [
            runtime.spawn(self._cut_regularly(), "cut the log for the archive"),
            runtime.spawn(self._write_regularly(), "write the archive"),
            runtime.spawn(self._own_regularly(), "own the place of the archive"),
            runtime.spawn(self._watch_regularly(), "watch the archive"),
        ]

    @property
    def problem(self) -> ArchiveError | None:
        """The newest failure of this member that still lasts, or None."""
        return next(reversed(self._problems.values()), None)

    def close(self) -> None:
        self._group.on_applied.remove(self._applied)
        for task in self._tasks:
            task.cancel()
        self._worker.close()

    def hurry(self, index: int) -> None:
        """Cut an object that contains ``index`` without waiting for the interval."""
        self._awaited = max(self._awaited, index)

    async def flush(self, timeout: float) -> None:
        """Wait for at most ``timeout`` seconds until the changes so far are archived, unless the archive is failing."""
        replica = self._group.replica
        if replica is not None and replica.is_online and self.problem is None and not replica.state.archive.is_fenced:
            with suppress(GroupError, TimeoutError):
                await self._reach(replica, self._last_change(replica), timeout)

    async def demote(self, principal: str, timeout: float = 10.0) -> Demotion:
        """Freeze the group, and return its demotion when it is archived. It is safe to repeat.

        Raises GroupError. After OutcomeUnknown the group may be frozen, but a promotion could still lose entries.
        """
        replica = self._member()
        await propose(replica, EntryType.DEMOTE, msgpack.packb(""), principal)
        if (demotion := replica.state.archive.demotion) is None:
            raise Unavailable("superseded")
        try:
            await self._reach(replica, demotion.index, timeout)
        except TimeoutError as error:
            why = demotion.fence or self.problem or error
            raise OutcomeUnknown(f"the group is demoted, but not archived to its end: {why}") from error
        return demotion

    async def undemote(self, principal: str) -> None:
        """Let a demoted group continue. Raises ArchiveError while it has a fence, and GroupError."""
        await self.ownership.undemote(self._member(), principal)

    async def check(self, contents: bool = True) -> str:
        """Look for a hole in the newest chain. If there is one, begin a new chain, and return a description.

        Without ``contents``, only the names of the objects are read. Raises ArchiveError and GroupError.
        """
        replica = self._member()
        archive, branch = replica.state.archive, replica.state.archive.branch
        if branch is None or not _continues(archive.position, branch):
            raise ArchiveError(Reason.EMPTY, "the group has not archived anything at its present place yet")
        if archive.position.holes < archive.holes:
            return archive.last_hole
        if self.ownership.writable_branch(replica) is not None:
            await self.ownership.repair(replica, branch)
        verifier = self._worker if contents else None
        hole = await find_hole(self.ownership.archive_of(branch), branch.incarnation, archive.position, verifier)
        now = replica.state.archive
        if not hole or (now.branch, now.position.snapshot_index) != (branch, archive.position.snapshot_index):
            return ""  # retention may have deleted the chain that was checked
        _logger.error("the archive has a hole; beginning a new chain", extra={"fields": {"detail": hole}})
        await change(replica, Hole(hole))
        return hole

    def _member(self) -> Replica:
        if (replica := self._group.replica) is None:
            raise self._group.why_no_member()
        return replica

    async def _reach(self, replica: Replica, index: int, timeout: float) -> None:
        self.hurry(index)
        await self._group.until(lambda: replica.state.archive.position.index >= index, timeout, "the archive")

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
        cut_at = float("-inf")
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica, now = self._group.replica, self._runtime.monotonic()
            if replica is None or not replica.is_online or replica.state.archive.is_fenced:
                continue
            if replica.state.archive.branch is None:  # until the claim, a member without an archive calls entries safe
                continue
            last_cut, options = replica.state.archive.last_cut, self.options
            is_due = now >= cut_at + options.interval or replica.node.bytes_after(last_cut) >= options.object_bytes
            is_awaited = last_cut < self._awaited <= replica.state.index and now >= cut_at + HURRIED_INTERVAL
            if is_awaited or (replica.leads and is_due and self._last_change(replica) > last_cut):
                with suppress(GroupError, TimeoutError):
                    await self._cut(replica)
                    cut_at = now

    async def _cut(self, replica: Replica) -> None:
        """Propose a check, and its cut if the check has a usable result."""
        index = await propose(replica, _CHECK)
        async with asyncio.timeout(CHECK_SECONDS):
            while (result := replica.state.check_result) is None or result.check_index < index:  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)  # a condition of the group would be evaluated in every turn
        time_ms = dict(self._checks).get(result.check_index)
        if result.hash is not None and time_ms is not None:
            await propose(replica, EntryType.ARCHIVE_CUT, encode_record(Cut(result.check_index, time_ms, result.hash)))

    # --- the place and its fence --------------------------------------------------------------------------------------

    async def _own_regularly(self) -> None:
        backoff = self._backoff()
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica = self._group.replica
            if replica is None or not replica.is_online:
                continue
            if not self.ownership.has_work(replica):
                self._set_problem("own", None)
                backoff.reset()
            elif not await self._attempt("own", self.ownership.advance(replica)):
                await asyncio.sleep(backoff.next())

    async def _watch_regularly(self) -> None:
        """Look for the fence while no objects are written, and let the member that writes them look for holes."""
        for number in count(1):
            before = self._group.replica and self._group.replica.state.archive.position
            await asyncio.sleep(self.options.interval)
            replica = self._group.replica
            if replica is None or not replica.is_online or not (branch := self.ownership.writable_branch(replica)):
                self._set_problem("check", None)
                self._set_problem("watch", None)
                continue
            if _turn(replica) or not _continues(replica.state.archive.position, branch):
                self._set_problem("check", None)
            elif number % HOLE_INTERVALS == 0 or "check" in self._problems:
                await self._attempt("check", self.check(contents=number % (HOLE_INTERVALS * HOLE_CHECKS) == 0))
            if replica.state.archive.position == before:
                await self._attempt("watch", self.ownership.obey_fence(replica, branch))
            else:
                self._set_problem("watch", None)

    def _backoff(self) -> Backoff:
        return Backoff(self._runtime.random, self.options.patience / 16, self.options.patience, growth=2)

    async def _attempt(self, task: str, step: Awaitable[object]) -> bool:
        """Run a step, and return whether it has succeeded."""
        try:
            await step
        except GroupError:
            return False
        except ArchiveError as error:
            self.failures[error.reason] += 1
            self._set_problem(task, ArchiveError(error.reason, str(error)))  # its traceback refers to many entries
            return False
        self._set_problem(task, None)
        return True

    def _set_problem(self, task: str, problem: ArchiveError | None) -> None:
        before = self._problems.pop(task, None)
        if problem is None:
            if before is not None and not self._problems:
                _logger.info("the archive has no problem any more")
            return
        if all(other.reason is not problem.reason for other in (before, *self._problems.values()) if other):
            _logger.error(
                "can't write the archive", extra={"fields": {"reason": problem.reason, "detail": str(problem)}}
            )
        self._problems[task] = problem

    # --- writing ------------------------------------------------------------------------------------------------------

    async def _write_regularly(self) -> None:
        monotonic, patience, backoff = self._runtime.monotonic, self.options.patience, self._backoff()
        archived, since = 0, monotonic()  # the position, and since when a cut has been waiting there
        while True:
            await asyncio.sleep(POLL_SECONDS)
            replica = self._group.replica
            if replica is None or not replica.is_online:
                continue
            archive, branch = replica.state.archive, self.ownership.writable_branch(replica)
            if archive.position.index != archived or branch is None:
                archived, since = archive.position.index, monotonic()
                backoff.reset()
                self._set_problem("write", None)
            if not archive.cuts or branch is None:
                since = monotonic()
                continue
            is_own_turn = monotonic() - since >= patience * _turn(replica)
            if is_own_turn and not await self._attempt("write", self._write(replica, branch)):
                await asyncio.sleep(backoff.next())

    async def _write(self, replica: Replica, branch: Branch) -> None:
        """Write the objects of the waiting cuts. This depends on no earlier attempt, so it may fail at any point."""
        archive, bucket = replica.state.archive, self.ownership.archive_of(branch).bucket
        position = archive.position
        is_whole = position.url == branch.url and position.holes == archive.holes
        is_stored = is_whole and await bucket.exists(position.name)
        if not self._is_at(replica, position):
            return
        if is_stored and _continues(position, branch) and has_log_after(replica, position.index):
            entries = replica.node.committed_entries(position.index + 1, archive.last_cut)
            await self._write_logs(replica, branch, position, entries, archive.cuts)
            await self._renew_snapshot(replica, branch)
        else:
            await self.ownership.repair(replica, branch)
            await self._start_chain(replica, branch, replace(position, holes=archive.holes), archive.cuts, is_stored)

    def _is_at(self, replica: Replica, position: Position) -> bool:
        """Return whether the member still takes part, and no other writer has advanced the position."""
        return replica.is_online and replica.state.archive.position.index == position.index

    async def _start_chain(
        self, replica: Replica, branch: Branch, position: Position, cuts: Sequence[Cut], is_stored: bool
    ) -> None:
        """Write a snapshot and the log after it. ``is_stored``: the archive has all objects up to the position."""
        if not self._is_at(replica, position) or (snapshots := self._bases(replica)) is None:
            return
        base = snapshots[0].index if snapshots else 0
        if base >= cuts[-1].index:  # no check has confirmed the snapshot, and an idle leader proposes none
            with suppress(TimeoutError):
                await self._cut(replica)
            return
        start = min(base, position.index) if position.index and has_log_after(replica, position.index) else base
        cuts = [cut for cut in cuts if cut.index > start]
        entries = replica.node.committed_entries(start + 1, cuts[-1].index)
        if snapshots:
            await self._write_snapshot(replica, branch, snapshots[0])
        if not is_stored or position.index < start:
            # Only the store knows the gaps: objects can be elsewhere, deleted, or written but never reported.
            catalog = await self.ownership.archive_of(branch).catalog(branch.incarnation)
            # The store accepts writes. If another member still has the entries, it can now avoid the gap.
            if 0 < catalog.end < start and not _ends_after_gap(position):  # or each wait could cause the next gap
                await asyncio.sleep(self.options.patience * len(replica.node.members))
            planned = LogName(cuts[-1].index, start + 1, cuts[0].time_ms, branch.incarnation)
            position = _with_gaps_of(position, Catalog("", catalog.snapshots, [*catalog.logs, planned]))
        position = replace(position, snapshot_index=base, snapshot_ms=cuts[-1].time_ms, log_bytes=0)
        await self._write_logs(replica, branch, position, entries, [cut for cut in cuts if cut.index >= base])

    def _bases(self, replica: Replica) -> list[SnapshotInfo] | None:
        """Return the snapshots that can start a chain, oldest first. None is needed if the log is whole.

        Return None while there is no such snapshot.
        """
        if has_log_after(replica, 0):
            return []
        snapshots = [each for each in self._group.store.snapshots() if has_log_after(replica, each.index)]
        usable = [each for each in snapshots if each.index > self._blocked_snapshot]
        if snapshots and not usable:
            replica.snapshots.take()
        return usable or None

    async def _write_logs(
        self, replica: Replica, branch: Branch, position: Position, entries: tuple[Entry, ...], cuts: Sequence[Cut]
    ) -> None:
        """Write ``entries`` as one object for each cut, and report each one."""
        first = offset = entries[0].index
        for cut in cuts:
            if not self._is_at(replica, position):
                return
            name = LogName(cut.index, first, cut.time_ms, branch.incarnation)
            log = Log(entries[first - offset : cut.index + 1 - offset], cut.state_hash, branch)
            try:
                await self._create(branch, name, log)
            except Damaged:  # the object of the next cut has another name, and contains these entries too
                if cut is not cuts[-1]:
                    continue
                self.hurry(cut.index + 1)
                raise
            await self.ownership.obey_fence(replica, branch)
            size = position.log_bytes + sum(len(entry.payload) for entry in log.entries)
            position = replace(position, index=cut.index, time_ms=cut.time_ms, name=str(name), log_bytes=size)
            position = replace(position, url=branch.url)
            await _report(replica, position)
            first = cut.index + 1

    async def _renew_snapshot(self, replica: Replica, branch: Branch) -> None:
        """Archive a newer snapshot if one is due, and then delete what has expired."""
        position, options = replica.state.archive.position, self.options
        is_old = abs(position.time_ms - position.snapshot_ms) >= options.snapshot_interval * 1000
        if not replica.is_online or not (is_old or position.log_bytes >= options.snapshot_bytes):
            return
        after = max(position.snapshot_index, self._blocked_snapshot)
        newer = [each for each in self._group.store.snapshots() if after < each.index <= position.index]
        if not newer:
            return
        await self._write_snapshot(replica, branch, newer[-1])
        position = replica.state.archive.position
        if not _continues(position, branch):
            return
        await _report(
            replica, replace(position, snapshot_index=newer[-1].index, snapshot_ms=position.time_ms, log_bytes=0)
        )
        if any(options.retention):
            await self._expire(replica, branch)

    async def _expire(self, replica: Replica, branch: Branch) -> None:
        archive, position = self.ownership.archive_of(branch), replica.state.archive.position
        catalog = await archive.catalog(branch.incarnation)
        read = position.index if self._read_index is None else await self._read_index()
        now_ms = min(position.time_ms, self._runtime.wall_ms())  # one clock that is ahead must not delete anything
        # A snapshot after the group's own may be forged, and must not make the older ones expire.
        snapshots, logs = catalog.expired(self.options.retention, position.snapshot_index, read, now_ms)
        # Delete the starting points of a replay first, so that an interrupted deletion leaves no gap.
        first_logs, later_logs = [log for log in logs if log.first == 1], [log for log in logs if log.first > 1]
        for names in (first_logs, snapshots, later_logs):
            if names:
                await archive.bucket.delete([str(name) for name in names])
        if logs and position.gaps:
            position = replica.state.archive.position
            await _report(replica, _with_gaps_of(position, await archive.catalog(branch.incarnation)))

    async def _write_snapshot(self, replica: Replica, branch: Branch, info: SnapshotInfo) -> None:
        store = self._group.store
        try:
            chunks = await run_on(self._worker, lambda: list(store.read_snapshot(info)))
        except (OSError, StorageError) as error:
            if replica.is_online:
                replica.snapshots.take()  # an idle member would keep a damaged file for long
            raise ArchiveError(Reason.UNAVAILABLE, f"can't read this member's snapshot: {error}") from error
        try:
            await self._create(branch, SnapshotName(info.index, branch.incarnation), Snapshot(chunks))
        except Damaged:
            self._blocked_snapshot = max(self._blocked_snapshot, info.index)
            raise

    async def _create(self, branch: Branch, name: object, contents: Struct) -> None:
        """Write an object. If it exists, check its signature."""
        archive = self.ownership.archive_of(branch)
        data = await run_on(self._worker, lambda: encode(name, contents, self._key))
        if await archive.bucket.create(str(name), data):
            self.objects += 1
            self.written_bytes += len(data)
        else:
            await archive.verify(name, self._worker)


def _continues(position: Position, branch: Branch) -> bool:
    """Return whether the object at the position belongs to the branch."""
    return position.url == branch.url and position.name.startswith(branch.incarnation)


def _ends_after_gap(position: Position) -> bool:
    """Return whether nothing was archived since a gap has made a writer start a chain."""
    gap = position.last_gap
    return gap is not None and (gap.last, position.time_ms) == (position.snapshot_index, position.snapshot_ms)


def has_log_after(replica: Replica, index: int) -> bool:
    """Return whether the member still has all entries after ``index``."""
    return replica.node.first_index <= index + 1


def _turn(replica: Replica) -> int:
    voters = [voter.name for voter in replica.node.configuration.voters]
    leader = replica.transport.name_of(replica.leader)
    return turn_of(replica.identity.name, voters, leader, replica.state.archive.position.writer)


def _with_gaps_of(position: Position, catalog: Catalog) -> Position:
    gaps = catalog.gaps
    return replace(position, gaps=len(gaps), last_gap=gaps[-1] if gaps else None)


async def _report(replica: Replica, position: Position) -> None:
    await propose(replica, EntryType.ARCHIVED, encode_record(replace(position, writer=replica.identity.name)))
