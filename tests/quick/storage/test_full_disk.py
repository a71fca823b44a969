"""A file system that can't grow is detected in time, loses nothing, and is used again when it has space."""

from __future__ import annotations

from random import Random

import pytest

from raftgroup.storage import OBSTACLES, DiskFull
from support.faults.disk import FaultyDisk
from support.storage.member import DIRECTORY, IDENTITY, SMALL, Member, entries

OPTIONS = SMALL._replace(watermark_bytes=6000, ballast_snapshot_bytes=4000)
OTHERS = f"{DIRECTORY}/of-others"


def disk_with(free: int) -> tuple[FaultyDisk, Member]:
    """Create a member with its ballast, on a disk with ``free`` bytes."""
    disk = FaultyDisk(Random(1), capacity=200_000)
    member = Member(disk, OPTIONS)
    look(member)
    assert member.store.health == "ok"
    others = disk.create(OTHERS)
    others.write(0, bytes(disk.free_bytes(DIRECTORY) - free))
    others.sync()
    return disk, member


def look(member: Member) -> str:
    """Return the health after the next check of the free space."""
    member.now += 5
    assert member.store.health != "stalled"
    member.settle()
    return member.store.health


def fill(member: Member, first: int, last: int) -> None:
    for index in range(first, last + 1):
        member.write(entries(index, index, size=200), (1, 7, 0), label=index)
        member.settle()


@pytest.mark.parametrize("missing", [None, "segment.ballast", "snapshot.ballast"])
def test_a_disk_that_lacks_one_byte_counts_as_full(missing: str | None) -> None:
    """The missing byte may belong to the watermark or to the ballast."""
    for free in (OPTIONS.watermark_bytes - 1, OPTIONS.watermark_bytes):
        disk, member = disk_with(free)
        if missing is not None:
            disk.unlink(f"{DIRECTORY}/{missing}")
        assert look(member) == ("ok" if free == OPTIONS.watermark_bytes else "full")


def test_the_disk_is_full_while_less_than_the_watermark_is_free() -> None:
    disk, member = disk_with(5000)
    assert look(member) == "full"
    assert member.store.statistics.free_bytes == 5000
    disk.unlink(OTHERS)
    assert look(member) == "ok"


def test_free_space_is_checked_at_most_once_a_second() -> None:
    _, member = disk_with(50_000)
    member.now += 5
    for _ in range(3):
        assert member.store.health == "ok"
    assert len(member.worker.jobs) == 1
    member.settle()
    member.now += 0.5
    assert member.store.health == "ok"
    assert not member.worker.jobs


def test_writes_continue_on_a_full_disk_with_the_ballast() -> None:
    disk, member = disk_with(0)
    fill(member, 1, 20)
    assert member.durable == list(range(1, 21))
    assert not member.failures
    assert "segment.ballast" not in disk.list_directory(DIRECTORY)
    assert look(member) == "full"


def test_without_ballast_writes_wait_until_there_is_space() -> None:
    disk, member = disk_with(0)
    fill(member, 1, 60)
    waiting = len(member.durable)
    assert 20 < waiting < 60
    assert member.durable == list(range(1, waiting + 1))
    assert not member.failures
    assert look(member) == "full"
    assert len(member.durable) == waiting
    disk.unlink(OTHERS)
    assert look(member) == "ok"
    assert member.durable == list(range(1, 61))
    assert "segment.ballast" in disk.list_directory(DIRECTORY)
    assert Member(disk.crash(), OPTIONS).recovered.entries == entries(1, 60, size=200)


@pytest.mark.parametrize("obstacle", [each for each in OBSTACLES if each != "read_only"])
def test_writes_wait_until_the_file_system_can_grow(obstacle: str) -> None:
    disk, member = disk_with(100_000)
    fill(member, 1, 3)
    disk.obstruct(obstacle)
    fill(member, 4, 80)
    waiting = len(member.durable)
    assert 3 < waiting < 80
    assert not member.failures
    assert look(member) == look(member) == obstacle
    assert len(member.durable) == waiting
    disk.clear()
    assert look(member) == "ok"
    assert member.durable == list(range(1, 81))
    assert Member(disk.crash(), OPTIONS).recovered.entries == entries(1, 80, size=200)


def test_an_attempt_to_grow_continues_where_the_last_one_stopped() -> None:
    disk, member = disk_with(100_000)
    disk.obstruct("over_quota", OPTIONS.segment_bytes // 2)
    fill(member, 1, 80)
    slices: list[str] = []
    disk.before = lambda _number, kind, path: slices.append(path) if kind == "write" else None
    for _ in range(3):
        assert look(member) == "over_quota"
    assert len(slices) == 3 * 2, "one slice before and one after the ballast is released"


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_opening_without_space_raises_disk_full_and_changes_nothing(obstacle: str) -> None:
    disk, member = disk_with(100_000)
    fill(member, 1, 3)
    disk = disk.kill()
    for name in ("segment.ballast", "snapshot.ballast"):
        disk.unlink(f"{DIRECTORY}/{name}")
    disk.obstruct(obstacle, -OPTIONS.segment_bytes, -1)
    with pytest.raises(
        DiskFull, match=f"^{DIRECTORY}: {OBSTACLES[obstacle]}; opening the log needs a new file of 4096 bytes"
    ):
        Member(disk, OPTIONS)
    disk.clear()
    assert Member(disk, OPTIONS).recovered.entries == entries(1, 3, size=200)


def test_a_write_to_a_read_only_file_system_ends_the_log() -> None:
    disk, member = disk_with(100_000)
    fill(member, 1, 3)
    disk.obstruct("read_only")
    assert look(member) == "read_only"
    assert not member.failures
    fill(member, 4, 4)
    assert [str(failure) for failure in member.failures] == [f"[Errno 30] Read-only file system: '{DIRECTORY}'"]
    assert member.durable == [1, 2, 3]
    disk = disk.kill()
    disk.clear()
    assert Member(disk, OPTIONS).recovered.entries == entries(1, 3, size=200)


def test_waiting_writes_check_the_free_space() -> None:
    disk, member = disk_with(0)
    fill(member, 1, 60)
    disk.unlink(OTHERS)
    member.now += 5
    fill(member, 61, 61)
    assert member.durable == list(range(1, 62))


def test_writes_that_wait_for_space_are_not_acknowledged() -> None:
    disk, member = disk_with(0)
    fill(member, 1, 60)
    waiting = len(member.durable)
    disk = disk.crash()
    disk.unlink(OTHERS)
    assert Member(disk, OPTIONS).recovered.entries == entries(1, waiting, size=200)


def test_a_member_with_a_full_disk_recovers_with_a_snapshot_and_compaction() -> None:
    disk, member = disk_with(30_000)
    fill(member, 1, 200)
    waiting = len(member.durable)
    assert waiting < 200
    assert look(member) == "full"
    for index in (waiting - 2, waiting - 1):
        member.snapshot(index, chunks=(bytes(900),))
    assert "snapshot.ballast" not in disk.list_directory(DIRECTORY)
    member.store.compact(waiting)
    member.settle()
    assert look(member) == "ok"
    assert member.durable == list(range(1, 201))


def test_a_snapshot_without_space_fails_and_the_log_continues() -> None:
    _, member = disk_with(0)
    writer = member.store.snapshot_writer(1, 1, b"", 0)
    with pytest.raises(OSError, match="full disk"):
        for _ in range(10):
            writer.write(b"x" * (1 << 20))
    writer.abort()
    fill(member, 1, 3)
    assert member.durable == [1, 2, 3]


def test_the_ballast_grows_with_the_snapshots() -> None:
    disk, member = disk_with(100_000)
    member.snapshot(1, chunks=(bytes(20_000),))
    look(member)
    assert disk.open(f"{DIRECTORY}/snapshot.ballast").size() == member.store.snapshots()[0].size * 3 // 2


def test_opening_on_a_full_disk_uses_the_ballast() -> None:
    disk, member = disk_with(0)
    fill(member, 1, 3)
    assert Member(disk.kill(), OPTIONS).recovered.entries == entries(1, 3, size=200)


def test_an_identity_is_rejected_without_space_for_it() -> None:
    disk = FaultyDisk(Random(1), capacity=2000)
    member = Member(disk, OPTIONS, identify=False)
    with pytest.raises(DiskFull):
        member.store.identify(IDENTITY)


@pytest.mark.parametrize(("free", "retried"), [(SMALL.segment_bytes - 1, False), (SMALL.segment_bytes, True)])
def test_a_waiting_write_is_retried_when_a_whole_segment_is_free(free: int, retried: bool) -> None:
    disk, member = disk_with(0)
    fill(member, 1, 80)
    assert 80 not in member.durable
    disk.open(OTHERS).truncate(0)
    member.store._log._ballast.restore = lambda snapshot_bytes: (free, "ok")
    assert look(member) == ("ok" if retried else "full")
    assert (80 in member.durable) is retried
