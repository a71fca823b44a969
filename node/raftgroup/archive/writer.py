"""Archives the log of a running group. Each member runs an ``Archiver``; requests never wait for it.

The *position* is the index up to which the group has reported its log as archived. A withdrawal is paid only when the
position has passed it. In this example, the position is 100, and the group has applied more entries since then.

1. The leader proposes a consistency check, which gets the index 110. It then proposes ARCHIVE_CUT with the state hash
   of the majority at this index. Such a *cut* determines the end of the next object for all members.
2. One member records this cut in the archive (``continuity``), and stores the entries 101 to 110 as an object.
3. This member looks for the fence of its branch. If there is none, it proposes ARCHIVED, and the position becomes 110.
4. If there is a fence, a successor has taken over, and may have read the archive before step 2. So the member demotes
   the group instead, and the position stays at 100. ``takeover`` shows the same example from the successor's side.

The member that wrote last continues, unless it has become the leader. The longer the position stands still, the more
members try (``writer_rank``). This order only saves work: any number of them may write at the same time.

A *chain* is a snapshot and the log objects after it. A writer starts a new chain if the archive lacks the object at the
position, if this object is of another branch, if a check has found a hole, or if its own log no longer reaches back to
the position. The last case leaves a gap. The snapshots are those that the member has taken anyway. A snapshot is
archived only if the member has passed a later consistency check.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

import msgpack
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec import Struct
from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Retention
from raftgroup.archive.holes import find_hole
from raftgroup.archive.objects import CutName, Damaged, Log, LogName, Snapshot, SnapshotName, encode
from raftgroup.archive.ownership import Ownership, change, present_branch, propose
from raftgroup.backoff import Backoff
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state.archive_state import (
    MAX_CUTS,
    ArchiveState,
    Branch,
    Cut,
    Demotion,
    Hole,
    Position,
    encode_record,
)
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
    def writer_timeout(self) -> float:
        """The time after which one more member tries to write, and the longest pause after a failure."""
        return min(max(self.interval, 1.0), 10.0)


class Lag(NamedTuple):
    """What is not archived yet, from the view of one member."""

    entries: int  # up to the last change
    seconds: float  # age of the oldest change
    keep_ratio: float  # used share of the limit for these entries
    overflowed: bool  # the member lacks some of them


def writer_rank(own: str, voters: Sequence[str], leader: str | None, last_writer: str) -> int:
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
        self._awaited_index = 0  # the highest index that a caller has waited for
        self._blocked_snapshot = 0  # the highest index at which the archive has an invalid snapshot
        self._runtime = runtime = group.setup.runtime
        self._worker = runtime.worker("archive")
        self._checks: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # index and log time
        self._changes: deque[tuple[int, int]] = deque(maxlen=MAX_CUTS)  # likewise, the first change after each check
        self._has_changed = False  # since the last check
        self._cut_at = float("-inf")  # when this member last proposed a cut
        self._written_index = 0  # the position at the last poll
        self._cut_waits_since = runtime.monotonic()  # at this position
        self._watches = 0
        self._watched_position = self._position_or_none()  # at the end of the last watch
        pauses = runtime.random, options.writer_timeout / 16, options.writer_timeout
        self._write_backoff, self._ownership_backoff, self._start_backoff = (
            Backoff(*pauses, growth=2) for _ in range(3)
        )
        group.on_applied.append(self._applied)
        group.archiver = self
        self._tasks = [
            runtime.spawn(_repeat(self._cut_if_due, POLL_SECONDS), "cut the log for the archive"),
            runtime.spawn(_repeat(self._write_if_due, POLL_SECONDS), "write the archive"),
            runtime.spawn(_repeat(self._advance_ownership, POLL_SECONDS), "own the URL of the archive"),
            runtime.spawn(_repeat(self._verify_after_start, POLL_SECONDS), "compare the log with the archive"),
            runtime.spawn(_repeat(self._watch, options.interval), "watch the archive"),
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
        self._awaited_index = max(self._awaited_index, index)

    async def flush(self, timeout: float) -> None:
        """Wait for at most ``timeout`` seconds until the changes so far are archived, unless the archive is failing."""
        replica = self._online_replica()
        if replica is not None and self.problem is None and not _state(replica).is_fenced:
            with suppress(GroupError, TimeoutError):
                await self._wait_until_archived(replica, self._last_change(replica), timeout)

    async def demote(self, principal: str, timeout: float = 10.0, *, issued: int = 0) -> Demotion:
        """Freeze the group, and return its demotion when it is archived. It is safe to repeat.

        Raises GroupError. After OutcomeUnknown the group may be frozen, but a promotion could still lose entries.
        """
        replica = self._require_member()
        await propose(replica, EntryType.DEMOTE, msgpack.packb(""), principal, issued)
        if (demotion := _state(replica).demotion) is None:
            raise Unavailable("superseded")
        try:
            await self._wait_until_archived(replica, demotion.index, timeout)
        except TimeoutError as error:
            why = demotion.fence or self.problem or error
            raise OutcomeUnknown(f"the group is demoted, but not archived to its end: {why}") from error
        return demotion

    async def undemote(self, principal: str, *, issued: int = 0) -> None:
        """Let a demoted group continue. Raises ArchiveError while it has a fence, and GroupError."""
        await self.ownership.undemote(self._require_member(), principal, issued)

    async def check(self, contents: bool = True) -> str:
        """Look for a hole in the newest chain. If there is one, begin a new chain, and return a description.

        Without ``contents``, only the names of the objects are read. Raises ArchiveError and GroupError.
        """
        replica = self._require_member()
        state = _state(replica)
        branch = state.branch
        if branch is None or not _is_in_branch(state.position, branch):
            raise ArchiveError(Reason.EMPTY, "the group has not archived anything at its present URL yet")
        if state.position.holes < state.holes:
            return state.last_hole
        if self.ownership.writable_branch(replica) is not None:
            await self.ownership.repair(replica, branch)
        verifier = self._worker if contents else None
        hole = await find_hole(self.ownership.archive_of(branch), branch.incarnation, state.position, verifier)
        now = _state(replica)
        if not hole or (now.branch, now.position.snapshot_index) != (branch, state.position.snapshot_index):
            return ""  # retention may have deleted the chain that was checked
        _logger.error("the archive has a hole; beginning a new chain", extra={"fields": {"detail": hole}})
        await change(replica, Hole(hole))
        return hole

    def _require_member(self) -> Replica:
        if (replica := self._group.replica) is None:
            raise self._group.why_no_member()
        return replica

    def _online_replica(self) -> Replica | None:
        replica = self._group.replica
        return replica if replica is not None and replica.is_online else None

    def _position_or_none(self) -> Position | None:
        return None if self._group.replica is None else _position(self._group.replica)

    async def _wait_until_archived(self, replica: Replica, index: int, timeout: float) -> None:
        self.hurry(index)
        await self._group.until(lambda: _position(replica).index >= index, timeout, "the archive")

    def lag(self, replica: Replica) -> Lag:
        state, options, now_ms = _state(replica), replica.options, self._runtime.wall_ms()
        archived = state.position.index
        times = [time_ms for index, time_ms in self._changes if index > archived and time_ms]
        oldest_ms = min([now_ms, *times[:1], *(cut.time_ms for cut in state.cuts[:1])])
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

    async def _cut_if_due(self) -> None:
        """Propose a cut if this member leads and an object is due, or if a caller of this member waits for one."""
        if (replica := self._online_replica()) is None:
            return
        state, options, now = _state(replica), self.options, self._runtime.monotonic()
        # Until the group has claimed its URL, a member without an archive reports entries as safe.
        if state.is_fenced or state.branch is None or len(state.cuts) >= MAX_CUTS:
            return
        last_cut, cut_at = state.last_cut, self._cut_at
        is_due = now >= cut_at + options.interval or replica.node.bytes_after(last_cut) >= options.object_bytes
        is_awaited = last_cut < self._awaited_index <= replica.state.index and now >= cut_at + HURRIED_INTERVAL
        if is_awaited or (replica.leads and is_due and self._last_change(replica) > last_cut):
            with suppress(GroupError, TimeoutError):
                await self._cut(replica)
                self._cut_at = now

    async def _cut(self, replica: Replica) -> None:
        """Propose a check, and its cut if the check has a usable result."""
        index = await propose(replica, _CHECK)
        async with asyncio.timeout(CHECK_SECONDS):
            while (result := replica.state.check_result) is None or result.check_index < index:  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)  # a condition of the group would be evaluated in every turn
        time_ms = dict(self._checks).get(result.check_index)
        if result.hash is not None and time_ms is not None:
            await propose(replica, EntryType.ARCHIVE_CUT, encode_record(Cut(result.check_index, time_ms, result.hash)))

    # --- the URL and its fence ----------------------------------------------------------------------------------------

    async def _advance_ownership(self) -> None:
        """Claim the configured URL, leave the previous one, or open a branch, if the group needs that."""
        if (replica := self._online_replica()) is None:
            return
        if not self.ownership.has_work(replica):
            self._set_problem("own", None)
            self._ownership_backoff.reset()
        elif not await self._attempt("own", self.ownership.advance(replica)):
            await asyncio.sleep(self._ownership_backoff.next())

    async def _verify_after_start(self) -> None:
        """Compare the archive with the log, once for each replica. Until then, nothing is written or safe here."""
        if (replica := self._online_replica()) is None:
            return
        if replica.continues_archive or (branch := present_branch(replica)) is None:
            self._set_problem("verify", None)
            self._start_backoff.reset()
        elif await self._attempt("verify", self._verify(replica, branch)):
            self._group.confirm_archive(replica)
        else:
            await asyncio.sleep(self._start_backoff.next())

    async def _verify(self, replica: Replica, branch: Branch) -> None:
        await self.ownership.obey_fence(replica, branch)
        await self.ownership.stop_if_diverged(replica, branch)

    async def _watch_while_idle(self, replica: Replica, branch: Branch) -> None:
        await self.ownership.obey_fence(replica, branch)
        following = CutName(_state(replica).settled_cut, branch.incarnation)
        if await self.ownership.archive_of(branch).bucket.exists(str(following)):  # cheaper than a listing
            await self.ownership.stop_if_diverged(replica, branch)

    async def _watch(self) -> None:
        """Look for a successor or a copy while no objects are written. The member that writes looks for holes."""
        self._watches += 1
        replica = self._online_replica()
        if replica is None or (branch := self.ownership.writable_branch(replica)) is None:
            self._set_problem("check", None)
            self._set_problem("watch", None)
        else:
            await self._look_for_holes_if_due(replica, branch)
            if _position(replica) == self._watched_position:
                await self._attempt("watch", self._watch_while_idle(replica, branch))
            else:  # a writer has advanced the position, and has looked for the fence before that
                self._set_problem("watch", None)
        self._watched_position = self._position_or_none()

    async def _look_for_holes_if_due(self, replica: Replica, branch: Branch) -> None:
        if _own_rank(replica) > 0 or not _is_in_branch(_position(replica), branch):
            self._set_problem("check", None)
        elif self._watches % HOLE_INTERVALS == 0 or "check" in self._problems:
            await self._attempt("check", self.check(contents=self._watches % (HOLE_INTERVALS * HOLE_CHECKS) == 0))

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

    async def _write_if_due(self) -> None:
        """Write the waiting cuts, once each member of a lower rank has had ``writer_timeout`` seconds to do so."""
        if (replica := self._online_replica()) is None:
            return
        state, branch, monotonic = _state(replica), self.ownership.writable_branch(replica), self._runtime.monotonic
        if state.position.index != self._written_index or branch is None:
            self._written_index, self._cut_waits_since = state.position.index, monotonic()
            self._write_backoff.reset()
            self._set_problem("write", None)
        if not state.cuts or branch is None or not replica.continues_archive:
            self._cut_waits_since = monotonic()
            return
        is_due = monotonic() - self._cut_waits_since >= self.options.writer_timeout * _own_rank(replica)
        if is_due and not await self._attempt("write", self._write(replica, branch)):
            await asyncio.sleep(self._write_backoff.next())

    async def _write(self, replica: Replica, branch: Branch) -> None:
        """Write the objects of the waiting cuts. This depends on no earlier attempt, so it may fail at any point."""
        state, bucket = _state(replica), self.ownership.archive_of(branch).bucket
        position = state.position
        is_chain_intact = position.url == branch.url and position.holes == state.holes
        is_stored = is_chain_intact and await bucket.exists(position.name)
        if not is_stored:  # the retention of another history may have deleted the object, and the next cut with it
            await self.ownership.stop_if_diverged(replica, branch)
            await self.ownership.repair(replica, branch)
        await self.ownership.record_cuts(replica, branch, state)
        if not self._may_write_from(replica, position):
            return
        if is_stored and _is_in_branch(position, branch) and has_log_after(replica, position.index):
            entries = replica.node.committed_entries(position.index + 1, state.last_cut)
            await self._write_logs(replica, branch, position, entries, state.cuts)
            await self._renew_snapshot(replica, branch)
        else:
            await self._start_chain(replica, branch, replace(position, holes=state.holes), state.cuts, is_stored)

    def _may_write_from(self, replica: Replica, position: Position) -> bool:
        """Return whether the member still takes part, and no other writer has advanced the position."""
        return replica.is_online and _position(replica).index == position.index

    async def _start_chain(
        self, replica: Replica, branch: Branch, position: Position, cuts: Sequence[Cut], is_stored: bool
    ) -> None:
        """Write a snapshot and the log after it. ``is_stored`` is true if the archive is intact up to the position."""
        if not self._may_write_from(replica, position) or (snapshots := self._first_snapshots(replica)) is None:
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
            # This chain would leave a gap. The store accepts writes now, so wait: another member may still have the
            # entries. Directly after a gap, don't wait again, because each wait could cause the next gap.
            if 0 < catalog.end < start and not _ends_after_gap(position):
                await asyncio.sleep(self.options.writer_timeout * len(replica.node.members))
            planned = LogName(cuts[-1].index, start + 1, cuts[0].time_ms, branch.incarnation)
            position = _with_gaps_of(position, Catalog("", catalog.snapshots, [*catalog.logs, planned]))
        position = replace(position, snapshot_index=base, snapshot_ms=cuts[-1].time_ms, log_bytes=0)
        await self._write_logs(replica, branch, position, entries, [cut for cut in cuts if cut.index >= base])

    def _first_snapshots(self, replica: Replica) -> list[SnapshotInfo] | None:
        """Return the snapshots that can start a chain, oldest first, or None while the member has none.

        The list is empty if the log still begins with its first entry, so that the chain needs no snapshot.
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
            if not self._may_write_from(replica, position):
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
            await self.ownership.check_before_report(replica, branch)
            size = position.log_bytes + sum(len(entry.payload) for entry in log.entries)
            position = replace(position, index=cut.index, time_ms=cut.time_ms, name=str(name), log_bytes=size)
            position = replace(position, url=branch.url)
            await _report_position(replica, position)
            first = cut.index + 1

    async def _renew_snapshot(self, replica: Replica, branch: Branch) -> None:
        """Archive a newer snapshot if one is due, and then delete what has expired."""
        position, options = _position(replica), self.options
        is_old = abs(position.time_ms - position.snapshot_ms) >= options.snapshot_interval * 1000
        if not replica.is_online or not (is_old or position.log_bytes >= options.snapshot_bytes):
            return
        after = max(position.snapshot_index, self._blocked_snapshot)
        newer = [each for each in self._group.store.snapshots() if after < each.index <= position.index]
        if not newer:
            return
        await self._write_snapshot(replica, branch, newer[-1])
        position = _position(replica)
        if not _is_in_branch(position, branch):
            return
        await _report_position(
            replica, replace(position, snapshot_index=newer[-1].index, snapshot_ms=position.time_ms, log_bytes=0)
        )
        if any(options.retention):
            await self._expire(replica, branch)

    async def _expire(self, replica: Replica, branch: Branch) -> None:
        archive, position = self.ownership.archive_of(branch), _position(replica)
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
        for incarnation in dict.fromkeys(log.incarnation for log in logs):
            cuts = filter(None, map(CutName.parse, await archive.bucket.names(f"{incarnation}/cuts")))
            await archive.bucket.delete([str(cut) for cut in cuts if cut.after <= logs[-1].last])
        if logs and position.gaps:
            position = _position(replica)
            await _report_position(replica, _with_gaps_of(position, await archive.catalog(branch.incarnation)))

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


async def _repeat(step: Callable[[], Awaitable[None]], seconds: float) -> None:
    """Run a step again and again, with a pause before each run. Polling keeps this work out of the replica's turn."""
    while True:
        await asyncio.sleep(seconds)
        await step()


def _state(replica: Replica) -> ArchiveState:
    """Return what the group has replicated about its archive. The value is immutable, and outdated after an await."""
    return replica.state.archive


def _position(replica: Replica) -> Position:
    return _state(replica).position


def _is_in_branch(position: Position, branch: Branch) -> bool:
    """Return whether the object at the position belongs to the branch."""
    return position.url == branch.url and position.name.startswith(branch.incarnation)


def _ends_after_gap(position: Position) -> bool:
    """Return whether nothing was archived since a gap has made a writer start a chain."""
    gap = position.last_gap
    return gap is not None and (gap.last, position.time_ms) == (position.snapshot_index, position.snapshot_ms)


def has_log_after(replica: Replica, index: int) -> bool:
    """Return whether the member still has all entries after ``index``."""
    return replica.node.first_index <= index + 1


def _own_rank(replica: Replica) -> int:
    voters = [voter.name for voter in replica.node.configuration.voters]
    leader = replica.transport.name_of(replica.leader)
    return writer_rank(replica.identity.name, voters, leader, _position(replica).writer)


def _with_gaps_of(position: Position, catalog: Catalog) -> Position:
    gaps = catalog.gaps
    return replace(position, gaps=len(gaps), last_gap=gaps[-1] if gaps else None)


async def _report_position(replica: Replica, position: Position) -> None:
    await propose(replica, EntryType.ARCHIVED, encode_record(replace(position, writer=replica.identity.name)))
