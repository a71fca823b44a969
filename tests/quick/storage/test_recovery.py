"""Opening a damaged log: it is truncated, or rejected with file, offset and advice."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from raftgroup.storage import DirectoryLocked, Disk, LogCorrupt, StorageError, UnknownFormat
from support.faults.disk import FaultyDisk
from support.storage.member import DIRECTORY, SMALL, Member, entries

FIRST, SECOND, THIRD = (f"{DIRECTORY}/{number:016d}.segment" for number in (1, 2, 3))


def disk_with_log(writes: int = 3, size: int = 40) -> FaultyDisk:
    """Write entries one by one, then kill the process."""
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    for index in range(1, writes + 1):
        member.write(entries(index, index, size=size), (index, 7, 0))
        member.settle()
    return disk.kill()


def place_of(disk: FaultyDisk, path: str, index: int, term: int = 1) -> int:
    """Return the position of an entry's payload."""
    return disk.contents(path).index(b"%d/%d " % (index, term))


def names(disk: FaultyDisk) -> list[str]:
    return [name for name in disk.list_directory(DIRECTORY) if name.endswith("segment")]


def test_invalid_data_in_the_last_write_is_dropped_with_everything_after_it() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.write(entries(1, 3), (1, 7, 0))
    member.settle()
    member.write(entries(4, 8), (2, 7, 0))
    member.settle()
    disk = disk.kill()
    disk.flip(FIRST, place_of(disk, FIRST, 6))
    found = Member(disk)
    assert found.recovered.entries == entries(1, 5)
    assert found.recovered.hard_state == (2, 7, 0)
    assert found.recovered.truncated is not None
    assert FIRST in found.recovered.truncated
    assert b"6/1 " not in disk.contents(FIRST)
    assert b"8/1 " not in disk.contents(FIRST)
    found.write(entries(6, 9, term=2))
    found.settle()
    assert Member(disk.kill()).recovered.entries == entries(1, 5) + entries(6, 9, term=2)


def test_invalid_data_before_a_later_mark_is_rejected_and_not_changed() -> None:
    disk = disk_with_log()
    offset = place_of(disk, FIRST, 2)
    disk.flip(FIRST, offset)
    before = disk.contents(FIRST)
    with pytest.raises(LogCorrupt, match="although it was durable before the write at") as caught:
        Member(disk)
    assert caught.value.path == FIRST
    assert offset - 40 <= caught.value.offset <= offset
    assert "set this directory aside" in str(caught.value)
    assert disk.contents(FIRST) == before
    assert disk.locks == {}


@pytest.mark.parametrize("offset", range(0, 240, 8))
def test_a_damaged_header_is_rejected_after_a_second_write(offset: int) -> None:
    disk = disk_with_log()
    if not disk.contents(FIRST)[offset]:
        offset += 1
    disk.flip(FIRST, offset, 0x80)
    try:
        recovered = Member(disk).recovered
    except LogCorrupt as error:
        assert error.path == FIRST
        assert error.offset <= offset
    except UnknownFormat:
        assert 8 <= offset < 12
    else:  # the padding, and the unused field of the prologue
        assert recovered.entries == entries(1, 3)
        assert recovered.truncated is None


def test_a_segment_with_an_incomplete_first_write_counts_as_unused() -> None:
    disk = FaultyDisk(Random(1))
    Member(disk)
    disk = disk.kill()
    disk.flip(FIRST, 20)
    found = Member(disk, identify=False)
    assert found.recovered.identity is None
    assert found.recovered.truncated is not None
    assert names(disk) == []


def test_invalid_data_in_an_earlier_segment_is_rejected() -> None:
    disk = disk_with_log(60, size=150)
    for path in (FIRST, SECOND):
        data = disk.contents(path)
        offset = data.rstrip(b"\0").rindex(b"/1 ")
        disk.flip(path, offset)
        with pytest.raises(LogCorrupt) as caught:
            Member(disk)
        assert caught.value.path == path
        assert caught.value.offset <= offset
        disk.flip(path, offset)
        disk = disk.kill()
    assert Member(disk).recovered.entries == entries(1, 60, size=150)


def test_a_truncated_earlier_segment_is_rejected() -> None:
    disk = disk_with_log(60, size=150)
    file = disk.open(FIRST)
    used = len(disk.contents(FIRST).rstrip(b"\0"))
    file.write(used - 400, bytes(400))
    with pytest.raises(LogCorrupt, match=r"invalid record|records are missing") as caught:
        Member(disk)
    assert caught.value.path == FIRST


def test_additional_data_after_an_earlier_segment_is_rejected() -> None:
    disk = disk_with_log(60, size=150)
    used = len(disk.contents(FIRST).rstrip(b"\0"))
    assert used < 4090
    disk.flip(FIRST, 4090)
    with pytest.raises(LogCorrupt, match="durable before the next one") as caught:
        Member(disk)
    assert caught.value.path == FIRST
    assert used <= caught.value.offset <= used + 8


def test_missing_records_are_detected_when_the_cut_is_between_records() -> None:
    disk = disk_with_log(60, size=150)
    file = disk.open(FIRST)
    start = place_of(disk, FIRST, 5) - 32 - 88  # the record's head, and the mark and hard state before it
    file.write(start, bytes(4096 - start))
    with pytest.raises(LogCorrupt, match="records are missing") as caught:
        Member(disk)
    assert caught.value.path == FIRST
    assert caught.value.offset == start


def test_a_missing_segment_is_rejected() -> None:
    disk = disk_with_log(60, size=150)
    disk.unlink(SECOND)
    with pytest.raises(LogCorrupt, match="starts after entry"):
        Member(disk)
    assert FIRST.rpartition("/")[2] in names(disk)


def test_a_segment_with_the_name_of_another_one_is_rejected() -> None:
    disk = disk_with_log(60, size=150)
    disk.rename(SECOND, f"{DIRECTORY}/swap")
    disk.rename(THIRD, SECOND)
    disk.rename(f"{DIRECTORY}/swap", THIRD)
    with pytest.raises(LogCorrupt, match="header is damaged"):
        Member(disk)


def test_a_damaged_end_before_a_segment_with_an_incomplete_first_write_is_rejected() -> None:
    """The first byte in the next segment proves that the previous one was durable."""
    disk = disk_with_log(60, size=150)
    last = names(disk)[-1]
    while not disk.contents(f"{DIRECTORY}/{last}").rstrip(b"\0"):
        disk.unlink(f"{DIRECTORY}/{last}")
        last = names(disk)[-1]
    before = names(disk)[-2]
    file = disk.open(f"{DIRECTORY}/{last}")
    file.write(0, bytes(4096))
    file.write(100, b"torn")
    disk.flip(f"{DIRECTORY}/{before}", disk.contents(f"{DIRECTORY}/{before}").rstrip(b"\0").rindex(b"/1 "))
    with pytest.raises(LogCorrupt) as caught:
        Member(disk)
    assert caught.value.path == f"{DIRECTORY}/{before}"


def test_unused_segments_are_allocated_again() -> None:
    disk = disk_with_log()
    assert len(names(disk)) == 2
    found = Member(disk)
    assert len(names(disk)) == 1
    assert found.recovered.entries == entries(1, 3)


def test_a_newer_format_names_both_versions() -> None:
    disk = disk_with_log()
    disk.flip(FIRST, 8, 1 ^ 9)
    with pytest.raises(UnknownFormat, match="format version 9, but this release supports 1"):
        Member(disk)


def test_a_snapshot_without_a_log_is_rejected() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.snapshot(5)
    disk = disk.kill()
    for name in names(disk):
        disk.unlink(f"{DIRECTORY}/{name}")
    with pytest.raises(StorageError, match="no log"):
        Member(disk)


def test_a_log_that_ends_before_a_snapshot_restarts_after_it() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.write(entries(1, 3), (1, 7, 3))
    member.settle()
    member.snapshot(8, term=2)
    disk = disk.kill()
    found = Member(disk)
    assert found.recovered.base == (8, 2)
    assert found.recovered.entries == []
    assert found.recovered.hard_state == (1, 7, 3)
    assert found.recovered.snapshot is not None
    assert found.recovered.snapshot.index == 8
    found.write(entries(9, 10, term=2))
    found.settle()
    again = Member(disk.kill())
    assert again.recovered.base == (8, 2)
    assert again.recovered.entries == entries(9, 10, term=2)


def test_a_log_that_contradicts_a_snapshot_restarts_after_it() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.write(entries(1, 9), (1, 7, 3))
    member.settle()
    member.snapshot(5, term=2)
    assert Member(disk.kill()).recovered.base == (5, 2)


def test_a_log_that_covers_the_snapshot_keeps_all_its_entries() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.write(entries(1, 9), (1, 7, 3))
    member.settle()
    member.snapshot(5)
    recovered = Member(disk.kill()).recovered
    assert recovered.entries == entries(1, 9)
    assert recovered.snapshot is not None


def test_a_second_process_gets_an_error_with_the_directory_and_the_process_that_uses_it(tmp_path: Path) -> None:
    directory = str(tmp_path / "data")
    first = Member(Disk(), directory=directory)
    with pytest.raises(DirectoryLocked, match=r"data is in use by process \d+") as caught:
        Member(Disk(), directory=directory)
    assert caught.value.directory == directory
    first.close()
    Member(Disk(), directory=directory).close()


def test_the_real_disk_keeps_the_same_data_as_the_simulated_one(tmp_path: Path) -> None:
    directory = str(tmp_path / "data")
    member = Member(Disk(), directory=directory)
    for index in range(1, 101):
        member.write(entries(index, index, size=200), (index, 7, 0), label=index)
        member.settle()
    member.close()
    again = Member(Disk(), SMALL, directory=directory)
    assert again.recovered.entries == entries(1, 100, size=200)
    assert again.recovered.hard_state == (100, 7, 0)
    again.close()
