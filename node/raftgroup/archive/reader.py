"""Lists and reads an archive: its branches, its catalog, and the index of a target. Everything raises ArchiveError."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import TypeVar

from msgspec import Raw

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog, Chain, gap_error, lineage
from raftgroup.archive.objects import (
    INCARNATION,
    Damaged,
    Log,
    LogName,
    PublicKeys,
    SnapshotName,
    branch_name,
    decode,
)
from raftgroup.archive.target import Target, time_text
from raftgroup.groups.state.archive_state import Branch
from raftgroup.raft import Entry, EntryKind
from raftgroup.roles import Role
from raftgroup.runtime import Worker, run_on
from raftgroup.sessions.envelope import EntryType, UnknownFormat, decode_entry

SLICE_NAMES = 5_000
BRANCH_SAMPLES = 3

T = TypeVar("T")


class Archive:
    """The objects of a bucket that one of ``keys`` has signed.

    ``ignored`` are the incarnations whose folders had no such branch when they were last listed. Without
    ``accepts_copy``, these include the branches that were written at another URL.
    """

    def __init__(self, bucket: Bucket, keys: PublicKeys, accepts_copy: bool = True) -> None:
        self._accepts_copy = accepts_copy
        self.bucket = bucket
        self.keys = keys
        self.ignored: list[str] = []
        self.known: dict[str, Branch] = {}  # by incarnation; a branch never changes

    async def read(self, name: object, kind: type[T]) -> T:
        return decode(name, await self.bucket.read(str(name)), kind, self.keys)

    async def verify(self, name: object, worker: Worker) -> None:
        """Raise the errors of ``read``, without blocking the event loop for a large object."""
        data = await self.bucket.read(str(name))
        await run_on(worker, lambda: decode(name, data, Raw, self.keys))

    async def branches(self) -> list[Branch]:
        """Return the branches, oldest first."""
        folders = await incarnations_in(self.bucket)
        for folder in folders:
            if folder not in self.known and (branch := await self._find_branch(folder)) is not None:
                self.known[folder] = branch
        signed = [self.known[folder] for folder in folders if folder in self.known]
        # Signed objects of another URL can be copied here. They count only if the whole archive is a copy.
        branches = [branch for branch in signed if branch.url == self.bucket.url]
        branches = branches or (signed if self._accepts_copy else [])
        self.ignored = sorted({*folders} - {branch.incarnation for branch in branches})
        return sorted(branches, key=lambda branch: branch.number)

    async def _find_branch(self, incarnation: str) -> Branch | None:
        """Read the record of a branch, or else its copy in one of the first and last log objects."""
        if await self.bucket.exists(branch_name(incarnation)):
            with suppress(Damaged):
                return await self.read(branch_name(incarnation), Branch)
        logs = sorted(await self.log_names(incarnation))
        for name in logs[:BRANCH_SAMPLES] + logs[-BRANCH_SAMPLES:]:
            with suppress(Damaged):
                return (await self.read(name, Log)).branch
        return None

    async def log_names(self, incarnation: str, after: int = 0) -> list[LogName]:
        """Return the log objects of an incarnation that end after the index ``after``."""
        names = await self.bucket.names(f"{incarnation}/log", str(LogName(after + 1, 0, 0, incarnation)))
        logs: list[LogName] = []
        for start in range(0, len(names), SLICE_NAMES):
            logs += filter(None, map(LogName.parse, names[start : start + SLICE_NAMES]))
            await asyncio.sleep(0)
        return logs

    async def catalog(self, incarnation: str = "", known: tuple[str, int] = ("", 0)) -> Catalog:
        """Return the catalog of an incarnation, by default of the newest one that has written a log object.

        If that is the incarnation of ``known``, the objects up to the index of ``known`` are not listed.
        """
        branches = await self.branches()
        if not branches and self.ignored:
            raise ArchiveError(Reason.WRONG_KEY, f"nothing at {self.bucket.url} is signed with a given public key")
        if not branches:
            raise ArchiveError(Reason.EMPTY, f"there is no archive at {self.bucket.url}")
        incarnation = incarnation or await self._newest(branches, known[0])
        history = lineage(branches, incarnation)
        if not history:
            others = ", ".join(branch.incarnation for branch in branches)
            raise ArchiveError(Reason.OUT_OF_RANGE, f"the archive has no incarnation {incarnation}, only {others}")
        after = known[1] if incarnation == known[0] else 0
        logs: list[LogName] = []
        snapshots: list[SnapshotName] = []
        for each, last in history.items():
            if last > after:
                # A writer creates the snapshot of a chain first. List it last, so that no log is found without it.
                logs += [log for log in await self.log_names(each, after) if log.last <= last]
                found = map(SnapshotName.parse, await self.bucket.names(f"{each}/snapshots"))
                snapshots += [snapshot for snapshot in found if snapshot is not None and 0 < snapshot.index <= last]
        if not after and all(log.last <= branches[0].shared for log in logs):
            logs = []  # they were copied from the previous URL, which has more
        return Catalog(incarnation, snapshots, logs)

    async def _newest(self, branches: list[Branch], known: str) -> str:
        """Until a branch has an object, its parent can have more entries that were reported as archived."""
        for branch in reversed(branches[1:]):
            if branch.incarnation == known or await self.log_names(branch.incarnation, branch.shared):
                return branch.incarnation
        return branches[0].incarnation


async def incarnations_in(bucket: Bucket) -> list[str]:
    """Return the incarnations that have a folder, signed or not."""
    return sorted(filter(INCARNATION.fullmatch, await bucket.folders()))


async def index_of(archive: Archive, catalog: Catalog, target: Target) -> int:
    """Return the index of a target. It is rejected if entries that the archive lacks could be the right answer."""
    catalog.require_chains()
    if target.time_ms is None:
        return catalog.end if target.index is None else target.index
    wanted, end_ms = time_text(target.time_ms), catalog.logs[-1].time_ms
    if target.time_ms > end_ms:
        raise ArchiveError(Reason.OUT_OF_RANGE, f"{wanted} is after the end of the archive, {time_text(end_ms)}")
    for chain in reversed(catalog.chains):
        if index := await _last_until(archive, chain, target.time_ms):
            if index == chain.last < catalog.end:
                raise gap_error(next(gap for gap in catalog.gaps if gap.first > index))
            return index
    raise ArchiveError(Reason.OUT_OF_RANGE, f"{wanted} is before the start of the archive")


async def _last_until(archive: Archive, chain: Chain, time_ms: int) -> int:
    """Return the last entry of a chain with a known log time up to ``time_ms``, or 0."""
    for offset, name in reversed(list(enumerate(chain.logs))):
        if name.time_ms <= time_ms:
            return name.last
        before = chain.logs[offset - 1] if offset else LogName(0, 0, 0, "")
        if before.time_ms <= time_ms or before.time_ms > name.time_ms:  # or log time was set back in this object
            entries = [entry for entry in (await archive.read(name, Log)).entries if entry.index > before.last]
            with reading(name):
                found = [index for index, now_ms in _log_times(entries, before.time_ms) if 0 < now_ms <= time_ms]
            if found:
                return found[-1]
    return 0


def _log_times(entries: Iterable[Entry], now_ms: int) -> Iterator[tuple[int, int]]:
    """Yield index and log time of each entry, by the rules of ``groups.state.replicated``."""
    for index, _, kind, payload in entries:
        if payload and kind != EntryKind.CONFIGURATION:
            envelope = decode_entry(payload)
            first = envelope.proposals[0]
            sets_back = first.requests[0].type is EntryType.SET_LOG_TIME_BACK and first.role == Role.ADMIN
            now_ms = envelope.stamp if sets_back and envelope.stamp else max(now_ms, envelope.stamp)
        yield index, now_ms


@contextmanager
def reading(name: object) -> Iterator[None]:
    """Convert the errors that the replicated state raises for the contents of an object."""
    try:
        yield
    except UnknownFormat as error:
        raise ArchiveError(Reason.UNKNOWN_VERSION, f"the object {name} needs a newer version: {error}") from error
    except ValueError as error:
        raise Damaged(name, str(error)) from error
