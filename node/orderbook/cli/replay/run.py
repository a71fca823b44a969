"""Send the batches of a replay, write their events in the order of the file, and save checkpoints."""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from time import monotonic
from typing import IO

from orderbook.book import EventKind, typed
from orderbook.book.messages.events import PairDefined, Rejected
from orderbook.book.messages.raw_events import KIND, LAYOUTS, OFFSET
from orderbook.cli.framework.output import STANDARD, open_output, required
from orderbook.cli.match.files import event_line
from orderbook.cli.replay.batches import NO_LINE, Batch
from orderbook.cli.replay.checkpoint import Checkpoint, CheckpointError
from orderbook.protocol.order_frames import BatchAnswer
from raftgroup.lowlevel.client import GroupError, SessionClient, Unavailable
from raftgroup.runtime import Conditions
from raftgroup.state_machine import RawEvent
from raftgroup.storage import sync_descriptor

WINDOW = 64  # batches that are sent and not recorded yet
CHECKPOINT_SECONDS = 0.2


class PairConflict(GroupError):
    """The group can't define a pair of the file, usually because it has the pair with another tick or lot."""


class EventFile:
    """The output file of events. If ``path`` is None, events are dropped.

    A resumed replay keeps only the first ``keep`` bytes, which the checkpoint covers. Raises CheckpointError if the
    file is shorter, and OutputError.
    """

    def __init__(self, path: Path | None, keep: int) -> None:
        self._file: IO[bytes] | None = None
        self._is_regular = False
        if path == STANDARD:
            self._file = sys.stdout.buffer
        elif path is not None:
            if keep and (not path.exists() or path.stat().st_size < keep):
                raise CheckpointError(f"{path} is shorter than at the last checkpoint, so the replay can't be resumed")
            self._file = open_output(path, keep)
            self._is_regular = path.is_file()

    def write(self, text: str) -> None:
        if self._file is not None:
            self._file.write(text.encode("utf-8"))

    def sync(self) -> int:
        """Sync the file to disk. Return its size, or 0 if it is not a regular file."""
        if self._file is None:
            return 0
        self._file.flush()
        if not self._is_regular:
            return 0
        with required("the file of events"):
            sync_descriptor(self._file.fileno())
        return self._file.tell()

    def close(self) -> None:
        if self._file is not None and self._file is not sys.stdout.buffer:
            self._file.close()


class Pace:
    """Schedules batches by their recorded time, ``speed`` times as fast. With a ``speed`` of 0 they are due at once."""

    def __init__(self, speed: float) -> None:
        self._speed = speed
        self._origin: tuple[float, int] | None = None

    def delay_of(self, batch: Batch) -> float:
        """Return the seconds until a batch is due."""
        if not self._speed or batch.time_ms is None:
            return 0.0
        now = monotonic()
        if self._origin is None:
            self._origin = (now, batch.time_ms)
        started, first_ms = self._origin
        return max(0.0, started + (batch.time_ms - first_ms) / 1000 / self._speed - now)


class _Sent:
    """A batch that was sent, and its answer or error."""

    __slots__ = ("answer", "batch", "error")

    def __init__(self, batch: Batch) -> None:
        self.batch = batch
        self.answer: BatchAnswer | None = None
        self.error: GroupError | None = None

    @property
    def is_answered(self) -> bool:
        return self.answer is not None or self.error is not None


class Replay:
    """Runs a replay from its last checkpoint. ``on_lines`` is called with the number of lines that were executed."""

    def __init__(
        self,
        session: SessionClient,
        checkpoint: Checkpoint,
        checkpoint_file: Path,
        output: EventFile,
        timeout: float,
        on_lines: Callable[[int], None] = lambda _lines: None,
    ) -> None:
        self._session = session
        self._checkpoint = checkpoint
        self._checkpoint_file = checkpoint_file
        self._output = output
        self._timeout = timeout
        self._on_lines = on_lines
        self._sent: deque[_Sent] = deque()
        self._answered = Conditions()
        self._written = checkpoint.recorded  # the last command whose events are written
        self._saved_at = monotonic()

    async def run(self, batches: Iterator[Batch], pace: Pace) -> None:
        """Send all batches after the checkpoint. Answers received before a GroupError are still recorded."""
        try:
            for batch in batches:
                if batch.last <= self._checkpoint.recorded:
                    continue
                if batch.first <= self._checkpoint.recorded:
                    raise CheckpointError(
                        f"{self._checkpoint_file} belongs to another file: no batch ends at its last command"
                    )
                await self._pause(pace.delay_of(batch))
                await self._wait_for_window()
                self._send(batch)
                if batch.is_preamble:
                    await self._write_next()  # orders must not be sent if a pair conflicts
                await asyncio.sleep(0)  # receive answers and cancellation
            while self._sent:
                await self._write_next()
        finally:
            self.save()

    def _send(self, batch: Batch) -> None:
        sent = _Sent(batch)
        self._sent.append(sent)

        def done(answer: BatchAnswer | None, error: GroupError | None) -> None:
            sent.answer, sent.error = answer, error
            self._answered.check()

        self._session.submit(len(batch.lines), batch.body, done)

    def save(self) -> None:
        """Save a checkpoint, and then allow the group to forget the answers before it."""
        checkpoint = self._checkpoint
        checkpoint.events_bytes = self._output.sync()
        checkpoint.recorded = self._written
        checkpoint.save(self._checkpoint_file)
        self._session.acknowledge(checkpoint.recorded)
        self._saved_at = monotonic()

    async def _pause(self, seconds: float) -> None:
        """Wait, and write the events of answers that arrive meanwhile."""
        until = monotonic() + seconds
        while (left := until - monotonic()) > 0:
            if self._sent:
                with suppress(TimeoutError):
                    await self._wait_for_answer(left)
                self._write_answered()
            else:
                await asyncio.sleep(left)

    async def _wait_for_window(self) -> None:
        self._write_answered()
        while len(self._sent) >= WINDOW:
            await self._write_next()
            self._write_answered()

    def _write_answered(self) -> None:
        while self._sent and self._sent[0].is_answered:
            self._write(self._sent.popleft())

    async def _write_next(self) -> None:
        try:
            await self._wait_for_answer(self._timeout)
        except TimeoutError as error:
            raise Unavailable("deadline") from error
        self._write(self._sent.popleft())

    async def _wait_for_answer(self, timeout: float) -> None:
        await self._answered.until(lambda: self._sent[0].is_answered, timeout, "an answer")

    def _write(self, sent: _Sent) -> None:
        """Write the events of a batch. Raises its error if it has failed."""
        batch, answer = sent.batch, sent.answer
        if answer is None:
            assert sent.error is not None
            raise sent.error
        checkpoint = self._checkpoint
        for ordinal, event in enumerate(answer.events, answer.first_ordinal):
            if event is None or event[OFFSET] < 0:
                continue
            line = batch.lines[event[OFFSET]]
            if event[KIND] not in LAYOUTS:  # of a later version; the summary shows that the output lacks it
                checkpoint.counts["unknown"] = checkpoint.counts.get("unknown", 0) + 1
                continue
            if line == NO_LINE:
                if batch.is_preamble:
                    _check_defined(tuple(event))
                continue
            name = EventKind(event[KIND]).name.lower()
            checkpoint.counts[name] = checkpoint.counts.get(name, 0) + 1
            self._output.write(event_line(tuple(event), line, (answer.log_index, ordinal)))
        self._written = batch.last
        lines = sum(line != NO_LINE for line in batch.lines)
        checkpoint.lines += lines
        checkpoint.line = max(checkpoint.line, batch.lines[-1])
        checkpoint.index = answer.log_index
        self._on_lines(lines)
        overdue = monotonic() - self._saved_at > CHECKPOINT_SECONDS
        if overdue or self._written - checkpoint.recorded >= WINDOW * checkpoint.commands // 2:
            self.save()


def _check_defined(event: RawEvent) -> None:
    """Raise PairConflict if the definition of a pair was rejected."""
    named = typed(event, (0, 0))
    if isinstance(named, Rejected):
        raise PairConflict(f"{named.pair or 'a pair'} can't be defined: {named.explanation}")
    if not isinstance(named, PairDefined):
        raise PairConflict(f"unexpected answer to the definition of a pair: {named!r}")
