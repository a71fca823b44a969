"""Rare orders of writes, exact limits, and files that contradict each other."""

import errno
from random import Random
from unittest.mock import Mock

import pytest

from raftgroup.storage import LogCorrupt, previous_incarnation
from raftgroup.storage.allocation import Ballast
from raftgroup.storage.errors import StoreFailed
from raftgroup.storage.records import Encoder
from raftgroup.storage.recovery import Replay
from raftgroup.storage.segment import Header, segment_name
from raftgroup.storage.snapshots import SnapshotWriter
from raftgroup.storage.types import MIB, SnapshotHeader
from support.faults.disk import FaultyDisk
from support.storage.member import DIRECTORY, IDENTITY, SMALL, Member, entries


@pytest.fixture
def disk():
    return FaultyDisk(Random(1))


def busy(disk):
    """Return a member with one write in progress and another one waiting."""
    member = Member(disk)
    member.write(entries(1, 1), (1, 0, 0))
    member.write(entries(2, 2))
    return member


def reopened(member):
    member.settle()
    member.close()
    return Member(member.filesystem).recovered


def test_a_new_identity_behind_a_waiting_write_is_stored(disk):
    member, new = busy(disk), IDENTITY._replace(member_id=8)
    member.store.change_identity(new, (2, 0, 0), Mock())
    assert member.store.identity == new
    recovered = reopened(member)
    assert (recovered.identity, recovered.entries) == (new, entries(1, 2))


def test_a_snapshot_behind_a_waiting_write_restarts_the_log(disk):
    member = busy(disk)
    member.snapshot(9)
    member.store.reset_to_snapshot(member.store.snapshots()[0], (1, 0, 9), Mock())
    member.write(entries(10, 10))
    assert reopened(member).entries == entries(10, 10)


def test_a_write_is_stalled_after_more_than_a_second(disk):
    member = busy(disk)
    assert [member.store.health for member.now in (1.0, 1.01)] == ["ok", "stalled"]


def test_the_free_space_is_checked_once_a_second(disk):
    member = Member(disk, SMALL._replace(watermark_bytes=1))
    for member.now, free, health in ((0, MIB, "ok"), (0.99, 0, "ok"), (1, 0, "full")):
        disk.free_bytes = Mock(return_value=free)
        assert member.store.health == "ok"
        member.settle()
        assert member.store.health == health


def test_a_closed_store_does_not_access_the_disk(disk):
    member = Member(disk)
    member.close()
    assert member.store.health == "ok" and not member.worker.jobs
    with pytest.raises(StoreFailed):
        member.store.identify(IDENTITY)


@pytest.mark.parametrize("error", [MemoryError(), OSError(errno.EIO, "broken", "a file")], ids=repr)
def test_any_error_of_a_write_is_reported_unchanged_and_ends_the_log(disk, error):
    member, message = busy(disk), str(error)
    _, done = member.worker.jobs.pop()
    done(None, error)
    assert [str(failure) for failure in member.failures] == [message]
    with pytest.raises(StoreFailed):
        member.store.identify(IDENTITY)


def write_without_pause(member, count):
    for _ in range(count):
        member.write(hard_state=(1, 0, 0))
        member.worker.step()


def test_background_jobs_run_between_continuous_writes(disk):
    member = busy(disk)
    write_without_pause(member, 8)
    assert disk.exists(f"{DIRECTORY}/{segment_name(2)}")
    assert member.store.health == "ok"
    write_without_pause(member, 3)
    assert member.store.statistics.free_bytes


@pytest.mark.parametrize(("idle", "allocated"), [(0.09, 1024), (0.1, 4096)])
def test_the_next_segment_is_completed_after_a_tenth_of_a_second_without_writes(disk, idle, allocated):
    member = busy(disk)
    member.settle()
    member.now = idle
    assert member.store.health == "ok"
    member.settle()
    assert disk.open(f"{DIRECTORY}/{segment_name(2)}").size() == allocated


@pytest.mark.parametrize(("count", "size", "base"), [(2, MIB, 3), (3, MIB, 2), (9, 8192, 3), (9, 8191, 4), (9, MIB, 0)])
def test_the_tail_before_the_older_snapshot_ends_at_its_first_limit(disk, count, size, base):
    member = Member(disk, SMALL._replace(tail_entries=count, tail_bytes=size))
    for index in range(1, 7):
        member.write(entries(index, index, size=3000), (1, 0, 0))  # one segment each
        member.settle()
        member.snapshot(index)
    member.store.compact(6)
    assert reopened(member).base[0] == base


def test_the_age_of_a_snapshot_does_not_restart_when_it_is_read(disk):
    member = Member(disk)
    member.snapshot(1)
    assert [member.store.statistics.snapshot_at for member.now in (3, 4)] == [3, 3]


def test_a_snapshot_is_written_by_the_mebibyte_and_synced_after_eight():
    file = Mock()
    writer = SnapshotWriter(Mock(create=lambda path: file), DIRECTORY, SnapshotHeader(1, 1, b"", 0), SMALL, Mock())
    for _ in range(2 * 16):
        writer.write(bytes(MIB // 2 - 8))  # a frame adds 8 bytes
    assert [name for name, *_ in file.mock_calls] == (["write"] * 8 + ["sync"]) * 2


def test_a_snapshot_under_another_name_is_not_used(disk):
    member = busy(disk)
    member.snapshot(1)
    (info,) = member.store.snapshots()
    disk.rename(f"{DIRECTORY}/{info.name}", f"{DIRECTORY}/{info._replace(index=2).name}")
    assert reopened(member).snapshot is None


def test_a_snapshot_can_be_written_again_beside_its_damaged_file(disk):
    member = Member(disk)
    disk.create(f"{DIRECTORY}/{1:020d}-{1:020d}.snapshot.corrupt")
    member.snapshot(1)
    assert [info.index for info in member.store.snapshots()] == [1]


@pytest.mark.parametrize("name", ["x.incarnation", "x.moving", "aside-0001.txt", "7", "x" + segment_name(7)[1:]])
def test_files_with_similar_names_are_ignored(disk, name):
    member = busy(disk)
    disk.create(f"{DIRECTORY}/{name}")
    assert reopened(member).entries == entries(1, 2)
    assert previous_incarnation(disk, DIRECTORY) == b""


def test_a_gap_between_valid_records_or_segments_is_corruption():
    replay, header, encoder = Replay(), Header(IDENTITY, (1, 0, 0), (0, 0), False, 0), Encoder(1, 0, 0)
    replay.begin(header, "first")
    encoder.entry(*entries(2, 2))
    with pytest.raises(LogCorrupt, match="entry 2 follows entry 0"):
        replay.read(encoder.take(), 1, 0, 0, "first")
    with pytest.raises(LogCorrupt, match="the previous segment ends"):
        replay.begin(header._replace(base=(1, 1)), "second")


def test_an_io_error_is_not_treated_as_a_full_disk():
    filesystem = Mock(**{"open.side_effect": OSError(errno.EIO, "broken")})
    ballast = Ballast(filesystem, DIRECTORY, SMALL)
    for operation in (lambda: ballast.for_segment(filesystem.open), lambda: ballast.restore(0)):
        with pytest.raises(OSError, match="broken"):
            operation()
    assert not filesystem.unlink.called


def test_an_exceeded_quota_is_named_although_the_disk_is_also_full():
    filesystem = Mock(**{"open.side_effect": OSError(errno.EDQUOT, "quota"), "free_bytes.return_value": 0})
    assert Ballast(filesystem, DIRECTORY, SMALL._replace(watermark_bytes=1)).restore(0) == (0, "over_quota")


def test_a_start_removes_temporary_files_and_a_log_that_a_snapshot_has_replaced(disk):
    member = busy(disk)
    member.snapshot(9)
    disk.create(f"{DIRECTORY}/ancestors.new")
    assert "continues after the snapshot" in reopened(member).truncated
    assert not {segment_name(1), "ancestors.new"} & set(disk.list_directory(DIRECTORY))


def test_a_snapshot_that_is_finished_late_does_not_displace_newer_ones(disk):
    member = Member(disk)
    for index in (8, 9, 7):
        member.snapshot(index)
    assert [info.index for info in member.store.snapshots()] == [8, 9]


@pytest.mark.parametrize("seed", range(8))
def test_released_ballast_does_not_return_after_a_power_cut(seed):
    disk = FaultyDisk(Random(seed))
    disk.make_directory(DIRECTORY)
    ballast = Ballast(disk, DIRECTORY, SMALL)
    ballast.restore(0)
    disk.sync_directory(DIRECTORY)
    ballast.for_segment(Mock(side_effect=[OSError(errno.ENOSPC, "full"), None]))
    assert disk.crash().list_directory(DIRECTORY) == ["snapshot.ballast"]


@pytest.mark.parametrize(("snapshot", "reserved"), [(0, 2048), (8192, 12288)])
@pytest.mark.parametrize(("missing", "health"), [(0, "ok"), (1, "full")])
def test_ballast_for_one_and_a_half_snapshots_must_leave_the_watermark_free(snapshot, reserved, missing, health):
    disk = FaultyDisk(Random(1), capacity=4096 + reserved + 100 - missing)
    disk.make_directory(DIRECTORY)
    ballast = Ballast(disk, DIRECTORY, SMALL._replace(watermark_bytes=100))
    assert ballast.restore(snapshot) == (99 + reserved if missing else 100, health)
