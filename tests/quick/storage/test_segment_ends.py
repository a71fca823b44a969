"""Writes that end, and compactions that start, at every position around the end of a segment."""

from __future__ import annotations

from random import Random

import pytest

from raftgroup.storage.segment import read_header
from raftgroup.storage.types import HardStateTuple, StoreOptions
from support.faults.disk import FaultyDisk
from support.storage.member import DIRECTORY, SMALL, Member, entries

FIRST = f"{DIRECTORY}/0000000000000001.segment"
LAST = 100  # last entry of the log that is compacted


def segments(disk: FaultyDisk) -> list[str]:
    return [f"{DIRECTORY}/{name}" for name in disk.list_directory(DIRECTORY) if name.endswith(".segment")]


@pytest.mark.parametrize("writes", [1, 2, 3])
@pytest.mark.parametrize("hard_state", [None, (2, 7, 0)])
def test_a_write_may_end_anywhere_around_the_end_of_a_segment(writes: int, hard_state: HardStateTuple | None) -> None:
    """``writes`` are submitted at once, so that everything after the first one is combined as far as it fits."""
    filled = 0
    for size in (size + padded for size in range(304, 784, 8) for padded in (0, 1)):  # records end at multiples of 8
        disk = FaultyDisk(Random(size))
        member = Member(disk)
        written = entries(1, 1, size=3000) + entries(2, writes, size=100) + entries(1 + writes, 1 + writes, size=size)
        member.write(written[:1], (1, 7, 0))
        member.settle()
        for entry in written[1:]:
            member.write([entry], hard_state if entry is written[-1] else None, label=entry[0])
        member.settle()
        filled += disk.contents(FIRST)[-1] != 0
        assert max(len(disk.contents(path)) for path in segments(disk)) == SMALL.segment_bytes, "a write grew a file"
        assert member.durable[1:] == [index for index, _, _, _ in written[1:]]
        found = Member(disk.crash()).recovered
        assert (found.entries, found.hard_state, found.truncated) == (written, hard_state or (1, 7, 0), None)
    assert filled, "no write ended where the segment does"


@pytest.fixture(scope="module")
def log() -> FaultyDisk:
    """Write ``LAST`` entries in about eight segments. Each ``crash`` returns a copy."""
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    for index in range(1, LAST + 1):
        member.write(entries(index, index, size=100), (1, 7, 0))
        member.settle()
    return disk


def compact(
    log: FaultyDisk, index: int, options: StoreOptions = SMALL, snapshots: tuple[int, ...] = (LAST - 1, LAST)
) -> int:
    """Compact a copy of ``log`` at ``index``. Return the entry before its new start."""
    member = Member(disk := log.crash(), options)
    for each in snapshots:
        member.snapshot(each)
    member.store.compact(index)
    member.settle()
    recovered = Member(disk.crash()).recovered
    assert recovered.entries == entries(recovered.base[0] + 1, LAST, size=100)
    assert recovered.base[1] == (1 if recovered.base[0] else 0)
    return recovered.base[0]


@pytest.fixture(scope="module")
def bases(log: FaultyDisk) -> list[int]:
    """Return the entries before the segments of ``log``."""
    headers = [read_header(log.contents(path), number, path) for number, path in enumerate(segments(log), 1)]
    return [header[0].base[0] for header in headers if header is not None]


@pytest.mark.parametrize("tail", [0, 1, 20, LAST])
def test_compaction_keeps_the_tail_and_no_further_segment(log: FaultyDisk, bases: list[int], tail: int) -> None:
    options = SMALL._replace(tail_entries=tail, tail_bytes=1 << 20)
    for index in range(LAST):
        assert compact(log, index, options) == max([base for base in bases if base <= index - tail], default=0)


@pytest.mark.parametrize(("tail_bytes", "more"), [(0, 0), (4095, 0), (4096, 1), (8191, 1), (8192, 2)])
def test_a_tail_has_as_many_segments_as_its_bytes_allow(
    log: FaultyDisk, bases: list[int], tail_bytes: int, more: int
) -> None:
    options = SMALL._replace(tail_entries=LAST, tail_bytes=tail_bytes)
    for index in range(0, LAST, 7):
        place = sum(base <= index for base in bases) - 1
        assert compact(log, index, options) == bases[max(place - more, 0)]


def test_compaction_stops_at_the_older_snapshot(log: FaultyDisk, bases: list[int]) -> None:
    for older in range(1, LAST):
        assert compact(log, LAST, snapshots=(older, LAST)) == max(base for base in bases if base <= older)


def test_the_log_is_not_compacted_with_a_single_snapshot(log: FaultyDisk) -> None:
    assert compact(log, LAST, snapshots=(LAST,)) == 0
