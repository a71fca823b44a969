"""Moving the contents of a directory aside, with a crash at every operation."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from raftgroup.storage import DirectoryLocked, Disk, DiskFull, StorageError, previous_incarnation, set_aside
from support.faults.disk import FaultyDisk, SimulatedCrash
from support.storage.member import DIRECTORY, Member, entries

LEFT = bytes(range(16))


def disk_with_log() -> FaultyDisk:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    for index in range(1, 61):
        member.write(entries(index, index, size=150), (1, 7, 0))
        member.settle()
    member.snapshot(30)
    return disk.kill()


def test_setting_aside_empties_the_directory_and_keeps_all_files() -> None:
    disk = disk_with_log()
    before = disk.list_directory(DIRECTORY)
    assert set_aside(disk, DIRECTORY, LEFT) == f"{DIRECTORY}/aside-0001"
    assert disk.list_directory(f"{DIRECTORY}/aside-0001") == before
    assert Member(disk, identify=False).recovered.identity is None
    assert Member(disk, directory=f"{DIRECTORY}/aside-0001").recovered.entries == entries(1, 60, size=150)


def test_each_duration_is_counted_in_its_bucket() -> None:
    disk = disk_with_log()
    set_aside(disk, DIRECTORY, LEFT)
    Member(disk).close()
    assert set_aside(disk, DIRECTORY, LEFT) == f"{DIRECTORY}/aside-0002"


def test_the_ballast_is_released_for_the_move() -> None:
    disk = disk_with_log()
    member = Member(disk)
    assert member.store.health == "ok"
    member.close()
    assert {"segment.ballast", "snapshot.ballast"} <= set(disk.list_directory(DIRECTORY))
    disk.obstruct("no_inodes")
    path = set_aside(disk, DIRECTORY, LEFT)
    assert not [name for name in disk.list_directory(path) if name.endswith(".ballast")]


def test_a_move_without_space_raises_disk_full_and_changes_nothing() -> None:
    disk = disk_with_log()
    disk.obstruct("no_inodes")
    with pytest.raises(
        DiskFull, match=f"^{DIRECTORY}: the file system has no free inodes; setting its contents aside needs"
    ):
        set_aside(disk, DIRECTORY, LEFT)
    disk.clear()
    assert Member(disk).recovered.entries == entries(1, 60, size=150)


def test_an_open_directory_is_not_moved() -> None:
    disk = FaultyDisk(Random(1))
    Member(disk)
    with pytest.raises(DirectoryLocked):
        set_aside(disk, DIRECTORY, LEFT)


def test_an_interrupted_move_is_completed_by_the_next_start() -> None:
    for number in range(100):
        disk = disk_with_log()
        before = disk.list_directory(DIRECTORY)
        disk.random.seed(number)
        disk.crash_at = disk.operations + number
        try:
            set_aside(disk, DIRECTORY, LEFT)
        except SimulatedCrash:
            disk = disk.crash()
        else:
            assert number > 10
            return
        found = Member(disk, identify=False)
        if found.recovered.identity is None:
            assert set(before) <= set(disk.list_directory(f"{DIRECTORY}/aside-0001"))
            assert previous_incarnation(disk, DIRECTORY) == LEFT
        else:
            assert found.recovered.entries == entries(1, 60, size=150)
            assert previous_incarnation(disk, DIRECTORY) == b""
    pytest.fail("the move never ends")


def test_setting_aside_works_on_the_real_disk(tmp_path: Path) -> None:
    directory = str(tmp_path / "data")
    Member(Disk(), directory=directory).close()
    assert set_aside(Disk(), directory, LEFT) == f"{directory}/aside-0001"
    member = Member(Disk(), identify=False, directory=directory)
    assert member.recovered.identity is None
    member.close()


def test_the_previous_incarnation_is_kept_when_the_moved_files_are_deleted() -> None:
    disk = disk_with_log()
    assert previous_incarnation(disk, DIRECTORY) == b""
    set_aside(disk, DIRECTORY, bytes(16))
    Member(disk).close()
    set_aside(disk, DIRECTORY, LEFT)
    for number in (1, 2):
        for name in disk.list_directory(f"{DIRECTORY}/aside-000{number}"):
            disk.unlink(f"{DIRECTORY}/aside-000{number}/{name}")
    disk = disk.crash()
    assert previous_incarnation(disk, DIRECTORY) == LEFT
    Member(disk).close()
    assert set_aside(disk, DIRECTORY, bytes(16)) == f"{DIRECTORY}/aside-0003"


def test_the_error_for_a_damaged_incarnation_file_names_it() -> None:
    disk = disk_with_log()
    set_aside(disk, DIRECTORY, LEFT)
    disk.open(f"{DIRECTORY}/aside-0001.incarnation").truncate(3)
    with pytest.raises(StorageError, match=r"aside-0001\.incarnation is damaged: it has 3 bytes instead of 16"):
        previous_incarnation(disk, DIRECTORY)
