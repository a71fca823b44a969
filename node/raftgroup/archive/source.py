"""The first state of a new group, from the archive of another one. ``groups.lifecycle`` starts the group with it.

A restore replays the archive up to its target. A standby replays it to its end, and then applies each new object until
it is promoted. Neither writes to the disk, so a node that restarts begins again. Errors are reported and retried.

Both then take over: each node fences the archive, and reads it to its end once more. Everything that can refuse a
takeover is also checked before the fence, which stops the old group. Only a copy for inspection writes nothing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.fences import Fence, claim
from raftgroup.archive.reader import Archive
from raftgroup.archive.replay import Replay
from raftgroup.archive.takeover import (
    fences_after,
    refuse_if_copy,
    refuse_if_fenced,
    refuse_if_successor_is_unreadable,
    write_fences,
)
from raftgroup.archive.target import END, Target
from raftgroup.backoff import Backoff
from raftgroup.groups.state.archive_state import Branch, Origin, Promotion, Takeover
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.runtime import Runtime
from raftgroup.state_machine import ByteStateMachine

POLL_SECONDS = 1.0
LONGEST_PAUSE = 5.0  # seconds after a failure
MAX_SKIPPED = 16  # descriptions in an origin
_NEVER_FORCED = (Reason.FENCED, Reason.FOREIGN, Reason.NOT_DEMOTED)

_logger = logging.getLogger("raftgroup.archive")


class Destination(NamedTuple):
    """The archive that the new group will write, and the public half of its key."""

    bucket: Bucket
    public_key: str


class Start(NamedTuple):
    """How a group starts from an archive.

    ``destination`` is None for a copy for inspection. ``target`` is None for a standby. ``incarnation`` selects a
    branch other than the newest. ``force`` continues without the fence or the end of the archive. ``supersede`` also
    fences the successors of the archived group. A standby gets the last two from its promotion.
    """

    destination: Destination | None
    target: Target | None = END
    incarnation: str = ""
    force: bool = False
    supersede: bool = False


class _Reader:
    """A replay of one archive, and the end that this archive had when it was last listed."""

    def __init__(self, runtime: Runtime, archive: Archive, machine: ByteStateMachine, incarnation: str = "") -> None:
        self.archive = archive
        self.replay = Replay(runtime, archive, machine)
        self.end = 0
        self._incarnation = incarnation

    async def read(self, target: Target) -> None:
        """Replay up to the target. Raises ArchiveError, also if only the last objects can't be replayed."""
        replay = self.replay
        catalog = await self.archive.catalog(self._incarnation, replay.position if target == END else ("", 0))
        if target != END:
            self.end = catalog.end
            await replay.restore(catalog, target)
            return
        self.end = catalog.end or replay.position[1]
        await replay.advance(catalog)
        if (index := replay.position[1]) < self.end:
            damage = [replay.skipped[log] for log in catalog.logs if log.last > index and log in replay.skipped]
            cause = damage[0] if damage else f"the entry {index + 1} is missing"
            message = f"the archive ends at index {self.end}, but can be replayed only up to {index}: {cause}"
            raise ArchiveError(Reason.DAMAGED if damage else Reason.GAP, message)


class ArchiveSource:
    """A restore, a copy for inspection, or a standby. ``problem`` is the failure of the last attempt to read."""

    def __init__(self, runtime: Runtime, archive: Archive, machine: ByteStateMachine, start: Start) -> None:
        self.archive = archive
        self.is_standby = start.target is None
        self.is_copy = start.destination is None
        self.origin: Origin | None = None
        self.promotion: Promotion | None = None  # in progress
        self.refusal: Exception | None = None
        self.problem: ArchiveError | None = None
        self.successor = ""
        self.caught_up_at = runtime.monotonic()
        self._runtime = runtime
        self._machine = machine
        self._start = start
        self._reader = _Reader(runtime, archive, machine, start.incarnation)
        self._wants_newest = start.target in (None, END) and not start.incarnation
        self._has_read = False  # as far as it was possible
        self._promoted = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    @property
    def state(self) -> ReplicatedState | None:
        return self._reader.replay.proven if self._has_read else None

    @property
    def progress(self) -> ReplicatedState:
        """The state that is being restored or followed."""
        return self.state or self._reader.replay.state

    @property
    def incarnation(self) -> str:
        """The incarnation of ``state``."""
        return self._reader.replay.incarnation

    @property
    def archive_index(self) -> int:
        """The end of the archive, when it was last listed."""
        return self._reader.end

    @property
    def skipped(self) -> tuple[str, ...]:
        """The newest descriptions of forged branches, damaged objects and missing entries that were passed."""
        ignored = [f"the branch {each} is not signed with a given public key" for each in self._reader.archive.ignored]
        return (*ignored, *self._reader.replay.skipped.values())[-MAX_SKIPPED:]

    @property
    def waits_for(self) -> str:
        url = self.archive.bucket.url
        if self.problem is not None:
            return f"can't use the archive {url} ({self.problem.reason})"
        if self.state is not None and not self.successor and (self.promotion or not self.is_standby):
            return "waiting for all nodes of the new group"
        return f"{'restoring' if self.state is None else 'following'} the archive {url}"

    def start(self, on_origin: Callable[[], None]) -> None:
        self._task = self._runtime.spawn(self._run(on_origin), "replay the archive")

    def promote(self, promotion: Promotion) -> None:
        if self.is_standby and self.promotion is None:
            self.promotion, self.refusal = promotion, None
            self._promoted.set()

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
        self._reader = _Reader(self._runtime, self.archive, self._machine)

    async def _run(self, on_origin: Callable[[], None]) -> None:
        backoff = Backoff(self._runtime.random, POLL_SECONDS, LONGEST_PAUSE, growth=2)
        while True:
            self._promoted.clear()
            promotion, reported = self.promotion if self.successor else None, self.skipped
            try:
                self.origin = await self._attempt(promotion)
                self.problem, self.caught_up_at = None, self._runtime.monotonic()
                backoff.reset()
            except ArchiveError as error:
                self._failed(error, promotion)
            for skipped in self.skipped:
                if skipped not in reported:
                    _logger.warning("skipped a part of the archive", extra={"fields": {"detail": skipped}})
            if self.origin is not None:
                break
            timer = self._runtime.call_later(backoff.next(), self._promoted.set)
            await self._promoted.wait()
            timer.cancel()
        fields = {"restored_index": self.origin.index, "state_hash": f"{self.origin.state_hash:016x}"}
        _logger.info("archive restored", extra={"fields": fields})
        on_origin()

    def _failed(self, error: ArchiveError, promotion: Promotion | None) -> None:
        if self.problem is None or self.problem.reason is not error.reason:
            _logger.error("can't use the archive", extra={"fields": {"reason": error.reason, "detail": str(error)}})
        self.problem = ArchiveError(error.reason, str(error))  # the traceback would keep objects in memory
        if promotion is not None:
            self.promotion, self.refusal = None, self.problem

    async def _attempt(self, promotion: Promotion | None) -> Origin | None:
        """Read what is new. Return the origin if the group can start."""
        start, successor = self._start, self.successor
        if promotion is not None:
            start = start._replace(force=promotion.force, supersede=promotion.supersede)
        if start.destination is not None and successor and (promotion is not None or not self.is_standby):
            return await self._take_over(start, start.destination, successor, promotion)
        await self._read()
        if self.is_standby:
            await refuse_if_fenced(self._reader.archive, successor)
        return self._origin(self._reader) if self.is_copy and not self.is_standby else None

    async def _read(self) -> None:
        target = self._start.target or END
        if target == END or self.state is None:
            try:
                await self._reader.read(target)
            except ArchiveError as error:
                self._has_read |= target == END and error.reason in (Reason.DAMAGED, Reason.GAP)
                raise
            self._has_read = True

    async def _take_over(
        self, start: Start, destination: Destination, successor: str, promotion: Promotion | None
    ) -> Origin:
        forced: list[str] | None = [] if start.force else None
        try:
            await self._read()
        except ArchiveError:
            if self.state is None or not start.force:
                raise
        _required_state(self._reader, promotion)
        if not start.supersede:
            with _unless_forced([] if start.force else None):
                await refuse_if_fenced(self.archive, successor)
                await refuse_if_copy(self.archive)
        with _unless_forced(forced):
            await claim(destination.bucket, successor)
        last_fences: dict[Archive, int] = {}
        with _unless_forced(forced):
            own = Fence(successor, destination.bucket.url)
            async for archive, number in write_fences(self.archive, own, start.supersede):
                last_fences[archive] = number
        newest = await self._read_newest(list(last_fences), forced)
        fences = fences_after(last_fences, newest.archive, newest.replay.incarnation or self.incarnation)
        with _unless_forced(forced):
            await refuse_if_successor_is_unreadable(fences)
        reader = newest if self._wants_newest else self._reader
        state = _required_state(reader, promotion)
        self._reader, archive = reader, reader.archive
        parent = (self.incarnation, state.index, archive.bucket.url, archive.known[self.incarnation].public_key)
        branch = Branch(successor, destination.bucket.url, destination.public_key, 0, *parent)
        takeover = Takeover(branch, len(fences) or 1, newest.end, "; ".join(forced or ()), self.skipped)
        return replace(self._origin(newest), promotion=promotion, takeover=takeover)

    async def _read_newest(self, fenced: list[Archive], forced: list[str] | None) -> _Reader:
        """Read the last of the fenced archives that has entries, to its end."""
        for archive in reversed([each for each in fenced if each is not self.archive]):
            reader = _Reader(self._runtime, archive, self._machine)
            with _unless_forced(forced):
                try:
                    await reader.read(END)
                except ArchiveError as error:
                    if error.reason is not Reason.EMPTY:
                        raise
            if reader.replay.proven is not None:
                return reader
        reader = self._reader if self._wants_newest else _Reader(self._runtime, self.archive, self._machine)
        with _unless_forced(forced):
            await reader.read(END)
        return reader

    def _origin(self, newest: _Reader) -> Origin:
        state = _required_state(self._reader, None)
        origin, last = (state.index, state.now_ms, state.state_hash), (newest.replay.proven or state).machine
        restrictions = tuple(last.restrictions_since(state.machine))
        return Origin(*origin, bytes.fromhex(self.incarnation), counters=last.counters(), restrictions=restrictions)


def _required_state(reader: _Reader, promotion: Promotion | None) -> ReplicatedState:
    """Return the state of a reader. Raises ArchiveError if it has none, or not the one of the promotion's token."""
    if (state := reader.replay.proven) is None:
        raise ArchiveError(Reason.DAMAGED, f"no state can be replayed from {reader.archive.bucket.url}")
    demotion = state.archive.demotion
    if promotion is not None and promotion.token not in ("", demotion and demotion.token):
        found = f"with the demotion {demotion.token}" if demotion is not None else "without a demotion"
        message = f"the token is {promotion.token}, but the archive ends at index {state.index} {found}"
        raise ArchiveError(Reason.NOT_DEMOTED, message)
    return state


@contextmanager
def _unless_forced(forced: list[str] | None) -> Iterator[None]:
    """Add an error to ``forced``. Raise it if that is None, or if another group would continue beside this one."""
    try:
        yield
    except ArchiveError as error:
        if forced is None or error.reason in _NEVER_FORCED:
            raise
        forced.append(str(error))
