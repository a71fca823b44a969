"""Open a log: which data is kept, dropped or rejected.

Segments are read from the first one to the last one that contains data.

    found                                                    action
    a segment with only zeros                                removed, and allocated again later
    an invalid record before the last segment                LogCorrupt: it was durable before the next segment
    a missing segment                                        the earlier ones are removed if a snapshot covers them,
                                                             otherwise LogCorrupt
    an invalid record in the last segment, a mark after it   LogCorrupt: it was durable when that write started
    the same without a mark after it                         the log is truncated there
    an incomplete header in the last one, no mark above 0    the segment counts as unused: its first write was cut off
    a log that ends before the newest snapshot or differs    the log restarts after the snapshot

The last segment is then written to a new file, synced and renamed, before the member votes or acknowledges anything.
After a failed fsync the page cache may show data that isn't on the disk, and a restarted process can't detect this. For
the same reason obsolete segments are removed only after that.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from raftgroup.storage.allocation import Ballast
from raftgroup.storage.errors import LogCorrupt, StorageError
from raftgroup.storage.filesystem import File, FileSystem
from raftgroup.storage.records import RecordType, decode_hard_state, last_mark, read_records
from raftgroup.storage.segment import (
    ActiveSegment,
    Header,
    SegmentInfo,
    begin_segment,
    read_header,
    read_whole,
    segment_name,
    segment_sequence,
    write_zeros,
)
from raftgroup.storage.types import EntryTuple, HardStateTuple, Identity, Position, SnapshotInfo, StoreOptions

_ENTRY, _HARD_STATE = int(RecordType.ENTRY), int(RecordType.HARD_STATE)


class Replay:
    """The log that the records of its segments describe.

    - An entry follows the previous one, or replaces it and everything after it. A gap is corruption.
    - Entries at or before ``base`` are skipped. After compaction the first segment may contain several versions of an
      entry, and the last one counts. ``base`` has the term of the last version.
    - A header with ``restarts_log`` drops everything before it. Any other must continue where the previous segment
      ended.
    """

    def __init__(self) -> None:
        self.identity: Identity | None = None
        self.hard_state: HardStateTuple = (0, 0, 0)
        self.base: Position = (0, 0)
        self.last: Position = (0, 0)
        self.entries: list[EntryTuple] = []

    def begin(self, header: Header, path: str) -> None:
        if self.identity is None or header.restarts_log:
            self.base = self.last = header.base
            self.entries = []
        elif header.base != self.last:
            raise LogCorrupt(path, 0, f"it follows entry {header.base}, but the previous segment ends with {self.last}")
        self.identity = header.identity
        self.hard_state = header.hard_state

    def read(self, data: bytes, sequence: int, start: int, crc: int, path: str) -> tuple[int, int]:
        """Read the records from ``start`` on. Return the end of the last valid one, and its CRC."""
        entries, base, last = self.entries, self.base[0], self.last[0]
        end, last_crc = start, crc
        for type_, kind, index, term, payload, after, after_crc in read_records(data, sequence, start, crc):
            if type_ == _ENTRY:
                if index == last + 1 and index > base:
                    entries.append((index, term, kind, payload))
                elif index > last + 1:
                    raise LogCorrupt(path, end, f"entry {index} follows entry {last}")
                elif index > base:
                    del entries[index - base - 1 :]
                    entries.append((index, term, kind, payload))
                else:
                    entries.clear()
                    if index == base:
                        self.base = (index, term)
                last = index
                self.last = (index, term)
            elif type_ == _HARD_STATE:
                self.hard_state = decode_hard_state(payload)
            end, last_crc = after, after_crc
        return end, last_crc

    def restart_after(self, snapshot: Position) -> None:
        """Continue after a snapshot, because the log ends before it or contradicts it."""
        self.base = self.last = snapshot
        self.entries = []

    def covers(self, position: Position) -> bool:
        """Report whether the log contains this committed entry or starts after it."""
        index, term = position
        if index == self.base[0]:
            return self.base[1] == term
        return self.base[0] < index <= self.last[0] and self.entries[index - self.base[0] - 1][1] == term


TEMPORARY = ".new"


class RecoveredLog(NamedTuple):
    replay: Replay
    snapshot: SnapshotInfo | None
    active: ActiveSegment | None  # None if nothing was ever written
    segments: list[SegmentInfo]
    notes: list[str]


class Recovery:
    """Opens a log. ``run`` reads everything first, and changes files only if all of it is valid."""

    def __init__(
        self, filesystem: FileSystem, directory: str, options: StoreOptions, snapshots: Sequence[SnapshotInfo]
    ) -> None:
        self._filesystem = filesystem
        self._directory = directory
        self._options = options
        self._snapshot = snapshots[-1] if snapshots else None
        self._replay = Replay()
        self._notes: list[str] = []
        self._empty: list[int] = []  # segments without a first write, removed first
        self._obsolete: list[int] = []  # segments removed when the last one is durable
        self._segments: list[SegmentInfo] = []

    def run(self) -> RecoveredLog:
        replay, snapshot = self._replay, self._snapshot
        found = self._sequences()
        data, sequences, proven = self._find_last_started(found)
        if not sequences:
            if snapshot is not None:
                raise StorageError(
                    f"directory {self._directory} has a snapshot but no log, so votes may be lost. Set it aside "
                    "and start the node: it returns as a new member"
                )
            self._remove(self._empty)
            return RecoveredLog(replay, None, None, [], self._notes)
        end, crc = self._read(sequences, data, proven)
        self._check_start(sequences[0])
        branched = snapshot is not None and not replay.covers((snapshot.index, snapshot.term))
        if snapshot is not None and branched:
            self._notes.append(f"the log ended at {replay.last} and continues after the snapshot at {snapshot.index}")
            replay.restart_after((snapshot.index, snapshot.term))
        term, vote, commit = replay.hard_state
        replay.hard_state = (term, vote, min(commit, replay.last[0]))
        self._remove(self._empty)
        if branched:
            active = self._restart_log(sequences[-1] + 1, end, crc)
            self._obsolete += [each.sequence for each in self._segments]
            self._segments = [SegmentInfo(active.sequence, replay.base[0], active.size)]
        else:
            active = self._rewrite(sequences[-1], data[:end], crc)
            self._segments[-1] = self._segments[-1]._replace(size=active.size)
        self._remove(self._obsolete)
        return RecoveredLog(replay, snapshot, active, self._segments, self._notes)

    # --- reading ------------------------------------------------------------------------------------------------------

    def _path(self, sequence: int) -> str:
        return f"{self._directory}/{segment_name(sequence)}"

    def _sequences(self) -> list[int]:
        found = [segment_sequence(name) for name in self._filesystem.list_directory(self._directory)]
        return [sequence for sequence in found if sequence is not None]

    def _find_last_started(self, found: list[int]) -> tuple[bytes, list[int], bool]:
        """Find the last segment with a valid header.

        Return its data, the segments without a gap up to it, and whether a later segment proves that it was durable.
        """
        proven = False
        while found:
            sequence, path = found[-1], self._path(found[-1])
            data = read_whole(self._filesystem, path)
            used = len(data.rstrip(b"\0"))
            if used:
                if read_header(data, sequence, path) is not None:
                    break
                mark = last_mark(data, sequence, 0)
                if mark:
                    raise LogCorrupt(
                        path, 0, f"the header is damaged, although it was durable before the write at {mark}"
                    )
                self._notes.append(f"{path}: the first write was incomplete, {used} bytes were dropped")
                proven = True
            self._empty.append(found.pop())
        else:
            return b"", [], False
        start = len(found) - 1
        while start and found[start - 1] == found[start] - 1:
            start -= 1
        self._obsolete += found[:start]
        return data, found[start:], proven

    def _read(self, sequences: list[int], last_data: bytes, proven: bool) -> tuple[int, int]:
        """Replay all segments. Return the end of the last valid record and its CRC."""
        end = crc = 0
        for sequence in sequences:
            path = self._path(sequence)
            last = sequence == sequences[-1]
            data = last_data if last else read_whole(self._filesystem, path)
            opened = read_header(data, sequence, path)
            if opened is None:
                raise LogCorrupt(path, 0, "the header is damaged, although a later segment contains data")
            header, previous_crc, start, header_crc = opened
            if sequence != sequences[0] and (header.previous_end, previous_crc) != (end, crc):
                what = f"records are missing: according to the next segment this one ends at {header.previous_end}"
                raise LogCorrupt(self._path(sequence - 1), end, what)
            if header.restarts_log:
                self._obsolete += [each.sequence for each in self._segments]
                self._segments = []
            self._replay.begin(header, path)
            self._segments.append(SegmentInfo(sequence, header.base[0], len(data)))
            end, crc = self._replay.read(data, sequence, start, header_crc, path)
            self._check_end(data, sequence, end, path, proven or not last)
        return end, crc

    def _check_end(self, data: bytes, sequence: int, end: int, path: str, durable: bool) -> None:
        used = len(data.rstrip(b"\0"))
        if used <= end:
            return
        if durable:
            raise LogCorrupt(path, end, "invalid record, in a segment that was durable before the next one")
        mark = last_mark(data, sequence, end)
        if mark is not None:
            raise LogCorrupt(path, end, f"invalid record, although it was durable before the write at {mark}")
        self._notes.append(
            f"{path}: the last write was incomplete, {used - end} bytes were dropped from offset {end} on"
        )

    def _check_start(self, first: int) -> None:
        """Check that the log starts at the newest snapshot or before it."""
        base = self._replay.base[0]
        if base and (self._snapshot is None or self._snapshot.index < base):
            held = f"is at {self._snapshot.index}" if self._snapshot else "is missing"
            raise LogCorrupt(
                self._path(first), 0, f"the log starts after entry {base}, but the newest valid snapshot {held}"
            )

    # --- writing ------------------------------------------------------------------------------------------------------

    def _rewrite(self, sequence: int, kept: bytes, crc: int) -> ActiveSegment:
        size = max(self._options.segment_bytes, len(kept))
        return self._write(sequence, kept, crc, size)

    def _restart_log(self, sequence: int, end: int, crc: int) -> ActiveSegment:
        replay = self._replay
        assert replay.identity is not None
        header = Header(replay.identity, replay.hard_state, replay.base, True, end)
        prologue, encoder = begin_segment(sequence, header, crc)
        return self._write(sequence, prologue + encoder.take(), encoder.crc, self._options.segment_bytes)

    def _write(self, sequence: int, kept: bytes, crc: int, size: int) -> ActiveSegment:
        """Write ``kept`` as a segment with room for ``size`` bytes, durable under its name."""
        filesystem, path = self._filesystem, self._path(sequence)

        def write() -> File:
            file = filesystem.create(path + TEMPORARY)
            try:
                file.write(0, kept)
                file.sync()
                write_zeros(file, len(kept), size, self._options.slice_bytes)
            except OSError:
                file.close()
                filesystem.unlink(path + TEMPORARY)
                raise
            return file

        file = Ballast(filesystem, self._directory, self._options).for_segment(write)
        filesystem.rename(path + TEMPORARY, path)
        filesystem.sync_directory(self._directory)
        return ActiveSegment(sequence, file, len(kept), crc, size)

    def _remove(self, sequences: Sequence[int]) -> None:
        if sequences:
            for sequence in sorted(sequences):
                self._filesystem.unlink(self._path(sequence))
            self._filesystem.sync_directory(self._directory)
