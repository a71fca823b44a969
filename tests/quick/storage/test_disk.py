"""The system calls of the real disk. The simulated one can't verify them."""

from __future__ import annotations

import errno
import fcntl
import os
import stat
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from raftgroup.storage import DirectoryLocked, Disk, add_ancestor, disk, previous_incarnation, set_aside
from raftgroup.storage.segment import segment_name
from support.storage.member import SMALL, Member, entries

DSYNC = getattr(os, "RWF_DSYNC", None)


class Calls:
    """Replaces ``os`` in ``storage.disk``: passes on each call, and records those that write or sync."""

    NOTED = ("pwrite", "pwritev", "fdatasync", "fsync", "posix_fallocate", "makedirs")

    def __init__(self) -> None:
        self.made: list[tuple[str, str]] = []
        self.instead: dict[str, Callable[..., Any]] = {}  # of the real call
        self.opened = 0
        self._paths: dict[int, str] = {}

    def __getattr__(self, name: str) -> Any:
        real = getattr(os, name)
        if name == "open":
            return self._open
        if name not in self.NOTED:
            return real

        def call(target: Any, *arguments: Any, **options: Any) -> Any:
            durable = "+dsync" if name == "pwritev" and arguments[-1] == DSYNC else ""
            self.made.append((name + durable, Path(self._paths.get(target, target)).name))
            return self.instead.get(name, real)(target, *arguments, **options)

        return call

    def _open(self, path: str, *arguments: Any) -> int:
        descriptor = os.open(path, *arguments)
        self._paths[descriptor] = path
        self.opened += 1
        return descriptor


@pytest.fixture
def calls(monkeypatch: pytest.MonkeyPatch) -> Calls:
    if hasattr(fcntl, "F_FULLFSYNC"):
        pytest.skip("these are the calls of Linux")
    calls = Calls()
    monkeypatch.setattr(disk, "os", calls)
    return calls


def not_supported(*_: Any) -> int:
    raise OSError(errno.EOPNOTSUPP, "not supported")


@pytest.mark.skipif(DSYNC is None, reason="this kernel has no pwritev2 with RWF_DSYNC")
def test_a_durable_write_is_one_call(calls: Calls, tmp_path: Path) -> None:
    Disk().create(f"{tmp_path}/f").write_durable(0, b"data")
    assert calls.made == [("pwritev+dsync", "f")]


@pytest.mark.parametrize("answer", [not_supported, lambda *_: 3], ids=["not supported", "cut short"])
def test_without_dsync_the_file_is_synced_after_the_write(
    calls: Calls, tmp_path: Path, answer: Callable[..., int]
) -> None:
    calls.instead["pwritev"] = answer
    file = Disk().create(f"{tmp_path}/f")
    file.write_durable(0, b"data")
    assert calls.made[-2:] == [("pwrite", "f"), ("fdatasync", "f")]
    assert file.read(0, 9) == b"data"


def test_a_partial_write_is_completed(calls: Calls, tmp_path: Path) -> None:
    calls.instead["pwrite"] = lambda descriptor, data, offset: os.pwrite(descriptor, data[:3], offset)
    file = Disk().create(f"{tmp_path}/f")
    file.write(2, b"all of it")
    assert file.read(0, 99) == b"\0\0all of it"


def test_a_sync_reaches_the_disk(calls: Calls, tmp_path: Path) -> None:
    file = Disk().create(f"{tmp_path}/f")
    file.write(0, b"data")
    file.sync()
    assert calls.made == [("pwrite", "f"), ("fdatasync", "f")]


def test_a_directory_is_synced_itself(calls: Calls, tmp_path: Path) -> None:
    Disk().sync_directory(str(tmp_path))
    assert calls.made == [("fsync", tmp_path.name)]


def test_each_new_directory_is_durable_in_its_parent(calls: Calls, tmp_path: Path) -> None:
    Disk().make_directory(f"{tmp_path}/a/b")
    assert calls.made == [("makedirs", "a"), ("fsync", tmp_path.name), ("makedirs", "b"), ("fsync", "a")]
    Disk().make_directory(f"{tmp_path}/a/b")
    assert len(calls.made) == 4


def test_blocks_reserved_for_root_are_not_free(monkeypatch: pytest.MonkeyPatch) -> None:
    state = SimpleNamespace(f_bsize=4096, f_frsize=512, f_bfree=30, f_bavail=10)
    monkeypatch.setattr(os, "statvfs", lambda path: state)
    assert Disk().free_bytes("data") == 10 * 512


def failing(number: int) -> Mock:
    return Mock(side_effect=OSError(number, os.strerror(number)))


@pytest.mark.skipif(DSYNC is None, reason="this kernel has no pwritev2 with RWF_DSYNC")
@pytest.mark.parametrize("number", [errno.EIO, errno.ENOSPC])
def test_a_failed_durable_write_is_not_repeated(calls: Calls, tmp_path: Path, number: int) -> None:
    calls.instead["pwritev"] = failing(number)
    with pytest.raises(OSError, match=os.strerror(number)):
        Disk().create(f"{tmp_path}/f").write_durable(0, b"data")
    assert len(calls.made) == 1


@pytest.mark.parametrize("number", [errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS])
def test_unsupported_dsync_is_tried_once(calls: Calls, tmp_path: Path, number: int) -> None:
    calls.instead["pwritev"] = failing(number)
    file = Disk().create(f"{tmp_path}/f")
    for offset in (0, 4):
        file.write_durable(offset, b"data")
    assert calls.made[-4:] == [("pwrite", "f"), ("fdatasync", "f")] * 2


def test_a_partial_read_is_completed(calls: Calls, tmp_path: Path) -> None:
    (tmp_path / "f").write_bytes(b"0123456789")
    calls.pread = lambda descriptor, length, offset: os.pread(descriptor, min(length, 3), offset)
    assert Disk().open(f"{tmp_path}/f").read(1, 8) == b"12345678"


def test_reserved_space_is_allocated(calls: Calls, tmp_path: Path) -> None:
    Disk().create(f"{tmp_path}/f").reserve(4096)
    assert calls.made == [("posix_fallocate", "f")]


def test_a_relative_directory_is_durable_in_the_working_directory(
    calls: Calls, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Disk().make_directory("a")
    assert calls.made == [("makedirs", "a"), ("fsync", "")]


def test_other_users_cannot_read_a_file(calls: Calls) -> None:
    calls.open = Mock()
    Disk().create("f")
    assert stat.filemode(calls.open.call_args.args[2]).endswith("rw-r-----")


@pytest.mark.parametrize(
    ("number", "inodes", "free", "reported"),
    [(errno.ENOSPC, 9, 0, True), (errno.ENOSPC, 9, 1, False), (errno.ENOSPC, 0, 0, False), (errno.EACCES, 9, 0, False)],
)
def test_missing_inodes_are_reported_only_if_they_are_the_cause(
    calls: Calls, number: int, inodes: int, free: int, reported: bool
) -> None:
    calls.open, calls.statvfs = failing(number), {"data": SimpleNamespace(f_files=inodes, f_favail=free)}.get
    with pytest.raises(OSError, match="No free inodes" if reported else os.strerror(number)):
        Disk().create("data/f")


def test_a_file_system_without_locks_is_not_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(disk.fcntl, "flock", failing(errno.ENOLCK))
    with pytest.raises(OSError, match=os.strerror(errno.ENOLCK)):
        Disk().lock(str(tmp_path))


def test_a_lock_names_only_its_present_holder_and_no_descriptor_stays_open(calls: Calls, tmp_path: Path) -> None:
    calls.close = Mock(wraps=os.close)
    (tmp_path / "lock").write_text("x" * 20)
    lock = Disk().lock(str(tmp_path))
    with pytest.raises(DirectoryLocked, match=str(os.getpid())):
        Disk().lock(str(tmp_path))
    assert (tmp_path / "lock").read_text() == f"{os.getpid()}\n"
    lock.release()
    lock.release()
    Disk().sync_directory(str(tmp_path))
    Disk().create(f"{tmp_path}/f").close()
    assert calls.close.call_count == calls.opened


def test_a_released_lock_is_free_although_a_child_has_its_descriptor(calls: Calls, tmp_path: Path) -> None:
    lock = Disk().lock(str(tmp_path))
    with os.fdopen(os.dup(*calls._paths)):
        lock.release()
        Disk().lock(str(tmp_path)).release()


def test_an_ancestor_is_durable_before_it_gets_its_name(calls: Calls, tmp_path: Path) -> None:
    calls.NOTED = ("fdatasync", "rename", "fsync")
    add_ancestor(Disk(), str(tmp_path), bytes(16))
    assert calls.made == [("fdatasync", "ancestors.new"), ("rename", "ancestors.new"), ("fsync", tmp_path.name)]


def test_each_step_of_setting_aside_is_durable_before_the_next_and_the_lock_stays(calls: Calls, tmp_path: Path) -> None:
    calls.NOTED = ("fdatasync", "rename", "fsync")
    (tmp_path / "log").touch()
    set_aside(Disk(), str(tmp_path), bytes(16))
    synced = ("fsync", tmp_path.name)
    assert calls.made == [
        *(("fdatasync", "aside-0001.new"), ("rename", "aside-0001.new"), synced),
        synced,  # the new directory
        *(("rename", "log"), ("fsync", "aside-0001"), synced),
        *(("rename", "aside-0001.moving"), synced),
    ]


def member_in(directory: Path) -> Member:
    return Member(Disk(), SMALL._replace(slice_bytes=SMALL.segment_bytes), directory=str(directory))


def test_a_segment_is_durable_before_its_first_record_and_before_it_replaces_another(
    calls: Calls, tmp_path: Path
) -> None:
    calls.NOTED = ("fdatasync", "rename", "fsync")
    name, synced = segment_name(1), ("fsync", tmp_path.name)
    member_in(tmp_path).close()
    assert calls.made[:2] == [synced, ("fdatasync", name)]
    (tmp_path / segment_name(2)).touch()
    calls.NOTED += ("unlink",)
    calls.made.clear()
    member_in(tmp_path).close()
    rewritten = [(call, f"{name}.new") for call in ("fdatasync", "fdatasync", "rename")]  # records, then zeros
    assert calls.made == [("unlink", segment_name(2)), synced, *rewritten, synced]


def test_a_removed_segment_is_freed_in_steps_after_its_removal_is_durable(calls: Calls, tmp_path: Path) -> None:
    member = Member(Disk(), directory=str(tmp_path))
    for index in (1, 2):
        member.write(entries(index, index, size=3000), (1, 0, 0))  # one segment each
        member.settle()
        member.snapshot(index)
    calls.NOTED = ("unlink", "fsync", "ftruncate", "close")
    calls.made.clear()
    member.store.compact(2)
    member.settle()
    assert [name for name, _ in calls.made] == ["unlink", "fsync", "close", "ftruncate", "close"]
    assert (member.store.statistics.segments, member.store.statistics.log_bytes) == (1, SMALL.segment_bytes)
    member.close()


def test_a_store_closes_every_file_that_it_opens(calls: Calls, tmp_path: Path) -> None:
    calls.close = Mock(wraps=os.close)
    sender, receiver = member_in(tmp_path / "a"), member_in(tmp_path / "b")
    sender.snapshot(9)
    (info,) = sender.store.snapshots()
    receiver.store.receive_snapshot(info, 0, sender.store.read_snapshot_file(info, 0, info.size))
    assert list(receiver.store.read_snapshot(receiver.store.finish_receive(info))) == [b"state"]
    receiver.store.reset_to_snapshot(info, (1, 0, 9), Mock())
    assert receiver.store.health == "ok"
    receiver.settle()
    sender.close()
    receiver.close()
    member_in(tmp_path / "b").close()
    for _ in range(2):
        add_ancestor(Disk(), f"{tmp_path}/b", bytes(16))
    set_aside(Disk(), f"{tmp_path}/b", bytes(16))
    assert previous_incarnation(Disk(), f"{tmp_path}/b") == bytes(16)
    assert calls.close.call_count == calls.opened


@pytest.fixture
def full_syncs(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Give ``storage.disk`` the ``fcntl`` of macOS."""
    monkeypatch.setattr(disk, "fcntl", SimpleNamespace(F_FULLFSYNC=51, fcntl=Mock()))
    return disk.fcntl.fcntl


def test_on_macos_files_and_directories_get_a_full_sync(full_syncs: Mock, tmp_path: Path) -> None:
    Disk().create(f"{tmp_path}/f").sync()
    Disk().sync_directory(str(tmp_path))
    assert [call.args[1] for call in full_syncs.call_args_list] == [51, 51]


def test_a_plain_sync_replaces_a_full_one_only_if_that_is_not_supported(
    full_syncs: Mock, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(os, "fsync", plain_syncs := Mock())
    file = Disk().create(f"{tmp_path}/f")
    full_syncs.side_effect = [OSError(errno.ENOTSUP, "not supported"), OSError(errno.EIO, "input/output error")]
    file.sync()
    with pytest.raises(OSError, match="input/output error"):
        file.sync()
    assert plain_syncs.call_count == 1


def test_without_posix_fallocate_space_is_reserved_by_zeros(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delattr(os, "posix_fallocate", raising=False)
    file, size = Disk().create(f"{tmp_path}/f"), 2_500_000
    file.write(0, b"data")
    file.reserve(size)
    assert (tmp_path / "f").read_bytes() == b"data".ljust(size, b"\0")
