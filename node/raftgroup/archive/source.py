"""The first state of a new group, from the archive of another one. ``groups.source`` starts the group with it.

A restore replays the archive up to its target. A standby replays it to its end, and then applies each new object until
it is promoted. Neither writes to the disk, so a node that restarts begins again. Errors are reported and retried.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import runs
from raftgroup.archive.reader import Replay, read_branches, read_catalog, read_log_names
from raftgroup.archive.target import END, Target
from raftgroup.backoff import Backoff
from raftgroup.groups.archive_state import Origin, Promotion
from raftgroup.groups.state import ReplicatedState
from raftgroup.runtime import Runtime
from raftgroup.state_machine import ByteStateMachine

POLL_SECONDS = 1.0
LONGEST_PAUSE = 5.0  # seconds after a failure

_logger = logging.getLogger("raftgroup.archive")


class ArchiveSource:
    """Restores ``target``, or is a standby if it is None. ``incarnation`` selects a branch other than the newest."""

    def __init__(
        self, runtime: Runtime, bucket: Bucket, machine: ByteStateMachine, target: Target | None, incarnation: str = ""
    ) -> None:
        self.bucket = bucket
        self.is_standby = target is None
        self.state: ReplicatedState | None = None
        self.origin: Origin | None = None
        self.promotion: Promotion | None = None
        self.problem: ArchiveError | None = None
        self.archive_index = 0  # the end of the archive, when it was last listed
        self.caught_up_at = runtime.monotonic()
        self._runtime = runtime
        self._machine = machine
        self._target = target or END
        self._chosen = incarnation
        self._followed = ""  # the incarnation of ``state``
        self._replay = Replay(runtime, bucket, machine)  # its state differs from ``state`` while it starts again
        self._task: asyncio.Task[None] | None = None

    @property
    def progress(self) -> ReplicatedState:
        """The state that is being restored or followed."""
        return self.state or self._replay.state

    @property
    def waits_for(self) -> str:
        if self.problem is not None:
            return f"can't use the archive {self.bucket.url} ({self.problem.reason})"
        return f"{'restoring' if self.state is None else 'following'} the archive {self.bucket.url}"

    def start(self, on_origin: Callable[[], None]) -> None:
        self._task = self._runtime.spawn(self._run(on_origin), "replay the archive")

    def promote(self, promotion: Promotion) -> None:
        if self.is_standby and self.promotion is None:
            self.promotion = promotion

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
        self.state, self._replay = None, Replay(self._runtime, self.bucket, self._machine)

    async def _run(self, on_origin: Callable[[], None]) -> None:
        backoff = Backoff(self._runtime.random, POLL_SECONDS, LONGEST_PAUSE, growth=2)
        while True:
            promotion = self.promotion  # the last attempt must start after the request, to see all earlier objects
            await self._attempt()
            if self.state is not None and (promotion is not None or not self.is_standby):
                break
            if self.problem is None:
                backoff.reset()
            if promotion is self.promotion:
                await asyncio.sleep(backoff.next())
        state = self.state
        if promotion is not None and self.archive_index > max(state.index, promotion.source_index):
            promotion = replace(promotion, source_index=self.archive_index)
        self.origin = Origin(state.index, state.now_ms, state.state_hash, bytes.fromhex(self._followed), promotion)
        fields = {"restored_index": state.index, "state_hash": f"{state.state_hash:016x}"}
        _logger.info("archive restored", extra={"fields": fields})
        on_origin()

    async def _attempt(self) -> None:
        try:
            if self.state is not self._replay.state or not await self._continue():
                await self._start_again()
        except ArchiveError as error:
            if self.state is self._replay.state and not self._replay.is_proven:
                self.state = None
            if self.problem is None or self.problem.reason is not error.reason:
                _logger.error("can't use the archive", extra={"fields": {"reason": error.reason, "detail": str(error)}})
            self.problem = ArchiveError(error.reason, str(error))  # the traceback would keep objects in memory
        else:
            self.problem, self.caught_up_at = None, self._runtime.monotonic()

    async def _continue(self) -> bool:
        """Apply the new objects. Return False after a gap, or after a recovery of the followed group."""
        branches = await read_branches(self.bucket)
        if all(branch.incarnation != self._followed for branch in branches):
            raise ArchiveError(Reason.FOREIGN, f"the archive of incarnation {self._followed} was deleted or replaced")
        if not self._chosen and branches[-1].incarnation != self._followed:
            return False
        found = runs(await read_log_names(self.bucket, self._followed, self._replay.state.index))
        for run in found:
            self.archive_index = found[-1][-1].last
            if run[0].first > self._replay.state.index + 1:
                return False
            await self._replay.follow(run)
        return True

    async def _start_again(self) -> None:
        """Replay from a snapshot. Meanwhile, a standby answers from its previous state."""
        catalog = await read_catalog(self.bucket, self._chosen)
        self.archive_index = catalog.end
        await self._replay.restore(catalog, self._target)
        self.state, self._followed = self._replay.state, catalog.incarnation
