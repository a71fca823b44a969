"""Snapshots are written, kept, sent and received, and the log is compacted."""

from __future__ import annotations

from itertools import pairwise
from random import Random

import pytest

from raftgroup.storage import LogCorrupt, SnapshotCorrupt, SnapshotGone, SnapshotInfo, StorageError, snapshots
from support.faults.disk import FaultyDisk, SimulatedCrash
from support.storage.member import DIRECTORY, Member, entries

CHUNKS = (b"first", bytes(5000), b"x" * 700, b"last")


def member_with_snapshot(index: int = 5, seed: int = 1) -> tuple[FaultyDisk, Member, SnapshotInfo]:
    disk = FaultyDisk(Random(seed))
    member = Member(disk)
    member.write(entries(1, 10), (1, 7, 10))
    member.settle()
    member.snapshot(index, chunks=CHUNKS)
    return disk, member, member.store.snapshots()[-1]


def whole_file(member: Member, info: SnapshotInfo, step: int = 1000) -> bytes:
    data = b""
    while piece := member.store.read_snapshot_file(info, len(data), step):
        data += piece
    return data


def path_of(info: SnapshotInfo) -> str:
    return f"{DIRECTORY}/{info.name}"


def names(disk: FaultyDisk, suffix: str) -> list[str]:
    return [name for name in disk.list_directory(DIRECTORY) if name.endswith(suffix)]


def test_a_snapshot_returns_its_chunks_and_its_header() -> None:
    disk, member, info = member_with_snapshot()
    assert info == SnapshotInfo(5, 1, b"configuration", 0, len(whole_file(member, info)))
    assert tuple(member.store.read_snapshot(info)) == CHUNKS
    found = Member(disk.crash())
    assert found.store.snapshots() == [info]
    assert found.recovered.snapshot == info
    assert tuple(found.store.read_snapshot(info)) == CHUNKS


def test_empty_chunks_are_left_out() -> None:
    member = Member(FaultyDisk(Random(1)))
    member.snapshot(1, chunks=(b"", b"a", b"", b"b", b""))
    assert list(member.store.read_snapshot(member.store.snapshots()[0])) == [b"a", b"b"]


def test_a_large_snapshot_is_written_and_synced_as_it_grows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshots, "BUFFER_BYTES", 100)
    monkeypatch.setattr(snapshots, "SYNC_BYTES", 500)
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    sizes: dict[str, list[int]] = {"write": [], "sync": []}  # offsets of the chunks in the file
    disk.before = lambda _number, kind, path: sizes[kind].append(len(disk.contents(path))) if kind in sizes else None
    chunks = (b"z" * 30,) * 100
    member.snapshot(1, chunks=chunks)
    assert tuple(member.store.read_snapshot(member.store.snapshots()[0])) == chunks
    frame = 30 + 8
    assert all(100 <= later - earlier < 100 + frame for earlier, later in pairwise(sizes["write"]))
    assert all(500 <= later - earlier < 600 + frame for earlier, later in pairwise(sizes["sync"][:-1]))


def test_the_two_newest_snapshots_are_kept() -> None:
    disk, member, _ = member_with_snapshot(3)
    for index in (4, 6, 9):
        member.snapshot(index)
    assert [info.index for info in member.store.snapshots()] == [6, 9]
    assert len(names(disk, ".snapshot")) == 2
    assert [info.index for info in Member(disk.crash()).store.snapshots()] == [6, 9]


def test_an_aborted_snapshot_leaves_nothing() -> None:
    disk, member, _ = member_with_snapshot()
    for size in (10, 2_000_000):
        writer = member.store.snapshot_writer(7, 1, b"", 0)
        writer.write(bytes(size))
        writer.abort()
    assert names(disk, ".writing") == []
    with pytest.raises(StorageError, match="no snapshot at 7"):
        member.store.snapshot_committed(7)


def fail_the_next_directory_sync(disk: FaultyDisk) -> None:
    def before(number: int, kind: str, path: str) -> None:
        if kind == "sync directory":
            disk.fail_at, disk.before = number, None

    disk.before = before


def test_a_snapshot_whose_name_may_not_be_durable_is_removed() -> None:
    disk, member, info = member_with_snapshot()
    writer = member.store.snapshot_writer(7, 1, b"", 0)
    writer.write(b"state")
    fail_the_next_directory_sync(disk)
    with pytest.raises(OSError, match="sync directory"):
        writer.commit()
    writer.abort()
    assert names(disk, ".snapshot") == [info.name] and names(disk, ".writing") == []
    member.snapshot(7)
    assert [one.index for one in Member(disk.crash()).store.snapshots()] == [5, 7]


def test_an_abort_keeps_a_received_snapshot_with_the_same_name() -> None:
    _, sender, info = member_with_snapshot(7)
    disk = FaultyDisk(Random(6))
    receiver = Member(disk)
    writer = receiver.store.snapshot_writer(7, 1, b"", 0)
    writer.write(b"state")
    transfer(sender, info, receiver)
    receiver.store.finish_receive(info)
    writer.abort()
    assert tuple(receiver.store.read_snapshot(info)) == CHUNKS


def test_a_received_snapshot_whose_name_may_not_be_durable_is_removed() -> None:
    _, sender, info = member_with_snapshot()
    disk = FaultyDisk(Random(6))
    receiver = Member(disk)
    transfer(sender, info, receiver)
    fail_the_next_directory_sync(disk)
    with pytest.raises(OSError, match="sync directory"):
        receiver.store.finish_receive(info)
    assert names(disk, ".snapshot") == names(disk, ".writing") == receiver.store.snapshots() == []
    transfer(sender, info, receiver)
    receiver.store.finish_receive(info)
    assert Member(disk.crash()).store.snapshots() == [info]


def test_an_incomplete_snapshot_is_deleted_by_the_next_start() -> None:
    disk, member, info = member_with_snapshot()
    writer = member.store.snapshot_writer(7, 1, b"", 0)
    writer.write(bytes(2_000_000))
    assert len(names(disk, ".writing")) == 1
    disk = disk.kill()
    assert Member(disk).store.snapshots() == [info]
    assert names(disk, ".writing") == []


def test_every_damaged_byte_is_detected() -> None:
    disk, member, info = member_with_snapshot()
    good = whole_file(member, info)
    for offset in [*range(40), *range(40, len(good), 97), *range(len(good) - 30, len(good))]:
        if 12 <= offset < 16:  # not used
            continue
        disk.flip(path_of(info), offset)
        with pytest.raises((SnapshotCorrupt, StorageError)):
            list(member.store.read_snapshot(info))
        disk.flip(path_of(info), offset)
    assert tuple(member.store.read_snapshot(info)) == CHUNKS


@pytest.mark.parametrize("kept", [0, 10, 16, 40, -13, -8, -1])
def test_a_truncated_snapshot_is_detected(kept: int) -> None:
    disk, member, info = member_with_snapshot()
    disk.open(path_of(info)).truncate(kept % info.size)
    with pytest.raises(SnapshotCorrupt):
        list(member.store.read_snapshot(info))


def test_additional_data_after_a_snapshot_is_detected() -> None:
    disk, member, info = member_with_snapshot()
    disk.open(path_of(info)).write(info.size, b"more")
    with pytest.raises(SnapshotCorrupt, match="4 bytes follow"):
        list(member.store.read_snapshot(info))


def test_a_damaged_snapshot_is_renamed_and_the_older_one_is_used() -> None:
    disk, member, older = member_with_snapshot(5)
    member.snapshot(8)
    newer = member.store.snapshots()[-1]
    member.store.compact(8)
    member.settle()
    disk = disk.kill()
    disk.flip(path_of(newer), newer.size - 20)
    found = Member(disk)
    assert found.recovered.snapshot == older
    assert found.recovered.entries[-1] == entries(10, 10)[0]
    assert found.recovered.truncated is not None
    assert newer.name in found.recovered.truncated
    assert names(disk, ".corrupt") == [f"{newer.name}.corrupt"]


def test_a_log_that_starts_after_the_newest_snapshot_is_rejected() -> None:
    disk, member, _ = member_with_snapshot()
    member.snapshot(20, term=3)
    newer = member.store.snapshots()[-1]
    member.store.reset_to_snapshot(newer, (3, 0, 20), lambda: None)
    member.settle()
    disk = disk.kill()
    disk.flip(path_of(newer), newer.size - 20)
    with pytest.raises(LogCorrupt, match="starts after entry 20, but the newest valid snapshot is at 5"):
        Member(disk)


def test_reading_a_replaced_snapshot_raises_snapshot_gone() -> None:
    _, member, info = member_with_snapshot(3)
    reading = member.store.read_snapshot(info)
    assert next(reading) == CHUNKS[0]
    for index in (4, 6):
        member.snapshot(index)
    assert tuple(reading) == CHUNKS[1:]
    with pytest.raises(SnapshotGone):
        next(member.store.read_snapshot(info))
    with pytest.raises(SnapshotGone):
        member.store.read_snapshot_file(info, 0, 10)


def transfer(sender: Member, info: SnapshotInfo, receiver: Member, step: int = 900) -> None:
    held = receiver.store.receive_snapshot(info, 0, b"")
    while held < info.size:
        held = receiver.store.receive_snapshot(info, held, sender.store.read_snapshot_file(info, held, step))


def test_a_snapshot_is_sent_and_received() -> None:
    _, sender, info = member_with_snapshot()
    disk = FaultyDisk(Random(2))
    receiver = Member(disk)
    transfer(sender, info, receiver)
    assert receiver.store.snapshots() == []
    assert receiver.store.finish_receive(info) == info
    assert receiver.store.snapshots() == [info]
    found = Member(disk.crash())
    assert tuple(found.store.read_snapshot(info)) == CHUNKS
    assert names(disk, ".receiving") == []


def test_data_at_the_wrong_offset_returns_the_received_size() -> None:
    _, sender, info = member_with_snapshot()
    receiver = Member(FaultyDisk(Random(2)))
    assert receiver.store.receive_snapshot(info, 700, b"x" * 10) == 0
    assert receiver.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, 700)) == 700
    assert receiver.store.receive_snapshot(info, 0, b"again") == 700
    assert receiver.store.receive_snapshot(info, 700, bytes(info.size)) == 700
    transfer(sender, info, receiver)
    receiver.store.finish_receive(info)


def test_a_received_part_survives_a_restart() -> None:
    _, sender, info = member_with_snapshot()
    disk = FaultyDisk(Random(2))
    receiver = Member(disk)
    receiver.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, 3000))
    receiver = Member(disk.kill())
    assert receiver.store.receive_snapshot(info, 0, b"") == 3000
    transfer(sender, info, receiver)
    assert receiver.store.finish_receive(info) == info


def test_a_part_that_was_damaged_by_a_power_failure_is_received_again() -> None:
    restarted = 0
    for seed in range(20):
        _, sender, info = member_with_snapshot()
        disk = FaultyDisk(Random(seed))
        receiver = Member(disk)
        receiver.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, 3000))
        receiver = Member(disk.crash())
        transfer(sender, info, receiver)
        try:
            receiver.store.finish_receive(info)
        except SnapshotCorrupt:
            restarted += 1
            assert receiver.store.receive_snapshot(info, 0, b"") == 0
            transfer(sender, info, receiver)
            receiver.store.finish_receive(info)
        assert tuple(receiver.store.read_snapshot(info)) == CHUNKS
    assert 0 < restarted < 20


def test_receiving_another_snapshot_deletes_the_part_of_the_first() -> None:
    _, sender, info = member_with_snapshot()
    disk = FaultyDisk(Random(2))
    receiver = Member(disk)
    receiver.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, 3000))
    other = info._replace(index=6)
    assert receiver.store.receive_snapshot(other, 0, b"") == 0
    assert len(names(disk, ".receiving")) == 1
    assert receiver.store.receive_snapshot(info, 0, b"") == 0


@pytest.mark.parametrize(("own", "parts"), [(4, 1), (5, 0), (6, 0)])
def test_a_part_that_is_not_newer_than_the_local_snapshot_is_deleted(own: int, parts: int) -> None:
    _, sender, info = member_with_snapshot(index=5)
    disk, member, _ = member_with_snapshot(index=3, seed=2)
    member.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, 3000))
    member.snapshot(own)
    assert len(names(disk, ".receiving")) == parts


def test_a_received_file_that_differs_from_its_offer_is_rejected() -> None:
    _, sender, info = member_with_snapshot()
    receiver = Member(FaultyDisk(Random(2)))
    wrong = info._replace(term=2)
    held = 0
    while held < wrong.size:
        held = receiver.store.receive_snapshot(wrong, held, sender.store.read_snapshot_file(info, held, 4000))
    with pytest.raises(SnapshotCorrupt):
        receiver.store.finish_receive(wrong)
    with pytest.raises(SnapshotCorrupt, match="no data was received"):
        receiver.store.finish_receive(wrong)


def test_a_snapshot_that_exists_is_not_received_again() -> None:
    _, member, info = member_with_snapshot()
    assert member.store.receive_snapshot(info, 0, b"") == info.size
    assert member.store.finish_receive(info) == info


def test_the_log_restarts_after_an_installed_snapshot() -> None:
    disk, member, _ = member_with_snapshot()
    member.snapshot(50, term=4)
    info = member.store.snapshots()[-1]
    member.write(entries(11, 11), label="before")
    member.store.reset_to_snapshot(info, (4, 0, 50), lambda: member.durable.append("reset"))
    member.write(entries(51, 52, term=4), label="after")
    assert member.store.last_index == 52
    member.settle()
    assert member.durable == [None, "before", "reset", "after"]
    assert member.store.statistics.segments == 1
    recovered = Member(disk.crash()).recovered
    assert recovered.base == (50, 4)
    assert recovered.hard_state == (4, 0, 50)
    assert recovered.entries == entries(51, 52, term=4)


def test_the_space_of_compacted_segments_is_freed() -> None:
    disk = FaultyDisk(Random(1))
    member = Member(disk)
    member.write(entries(1, 300, size=100))
    member.settle()
    before = disk.free_bytes(DIRECTORY)
    for index in (250, 280):
        member.snapshot(index)
    member.store.compact(280)
    member.settle()
    assert disk.free_bytes(DIRECTORY) > before


def test_statistics_contain_the_newest_snapshot() -> None:
    _, member, _ = member_with_snapshot()
    member.now = 10.0
    member.snapshot(9)
    statistics = member.store.statistics
    assert (statistics.snapshots, statistics.snapshot_index, statistics.snapshot_at) == (2, 9, 10.0)
    assert statistics.snapshot_bytes == member.store.snapshots()[-1].size


@pytest.mark.parametrize("killed", [False, True])
def test_a_failed_sync_of_a_received_snapshot_is_not_repeated(killed: bool) -> None:
    """The page cache still shows the lost data, so a second sync would succeed and prove nothing."""
    _, sender, info = member_with_snapshot()
    disk = FaultyDisk(Random(6))
    receiver = Member(disk)
    transfer(sender, info, receiver)
    disk.fail_sync_at = disk.syncs

    def kill_before_it_is_dropped(number: int, kind: str, path: str) -> None:
        if killed and kind == "unlink":
            raise SimulatedCrash

    disk.before = kill_before_it_is_dropped
    with pytest.raises(SimulatedCrash if killed else OSError):
        receiver.store.finish_receive(info)
    if killed:
        disk = disk.kill()
        receiver = Member(disk)
    assert receiver.store.receive_snapshot(info, 0, b"") == 0
    transfer(sender, info, receiver)
    receiver.store.finish_receive(info)
    assert Member(disk.crash()).store.snapshots() == [info]
