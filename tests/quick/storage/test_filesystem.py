"""The guarantees of a file system, checked for the real disk and the simulated one."""

from __future__ import annotations

import os
import resource
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from raftgroup.storage import OBSTACLES, DirectoryLocked, Disk, FileSystem, obstacle_of
from support.faults.disk import FaultyDisk
from support.faults.mounts import mounted


@pytest.fixture(params=["disk", "double"])
def place(request: pytest.FixtureRequest, tmp_path: Path) -> tuple[FileSystem, str]:
    if request.param == "disk":
        return Disk(), str(tmp_path / "deep" / "data")
    return FaultyDisk(Random(1)), "/deep/data"


def test_a_directory_is_created_with_its_parents_unless_it_exists(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    filesystem.create(f"{directory}/a").close()
    filesystem.make_directory(directory)
    assert filesystem.list_directory(directory) == ["a"]


def test_names_are_listed_sorted_with_directories(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(f"{directory}/b")
    for name in ("c", "a"):
        filesystem.create(f"{directory}/{name}").close()
    assert filesystem.list_directory(directory) == ["a", "b", "c"]
    assert filesystem.exists(f"{directory}/b")
    assert filesystem.exists(f"{directory}/c")
    assert not filesystem.exists(f"{directory}/d")


def test_all_readers_see_a_write(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.write(0, b"hello")
    file.write_durable(3, memoryview(b"p me"))
    other = filesystem.open(f"{directory}/f")
    assert other.read(0, 100) == b"help me"
    assert other.size() == 7
    file.close()
    other.close()


def test_reads_end_at_the_end_of_the_file(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.write(0, b"12345")
    assert file.read(3, 10) == b"45"
    assert file.read(5, 10) == b""
    assert file.read(50, 10) == b""
    file.close()


def test_a_write_after_the_end_leaves_zeros_before_it(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.write(4, b"x")
    file.sync()
    assert file.read(0, 9) == b"\0\0\0\0x"
    file.close()


def test_reserved_space_is_zeros_and_part_of_the_size(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.reserve(1000)
    assert file.size() == 1000
    assert file.read(0, 1000) == bytes(1000)
    file.truncate(10)
    assert file.size() == 10
    file.close()


def test_create_truncates_an_existing_file(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.write(0, b"old")
    file.close()
    file = filesystem.create(f"{directory}/f")
    assert file.size() == 0
    file.close()


def test_rename_replaces_its_target(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    for name in ("a", "b"):
        file = filesystem.create(f"{directory}/{name}")
        file.write(0, name.encode())
        file.close()
    filesystem.rename(f"{directory}/a", f"{directory}/b")
    filesystem.sync_directory(directory)
    assert filesystem.list_directory(directory) == ["b"]
    file = filesystem.open(f"{directory}/b")
    assert file.read(0, 9) == b"a"
    file.close()


def test_an_unlinked_file_can_be_read_through_its_handle(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.write(0, b"still here")
    filesystem.unlink(f"{directory}/f")
    assert not filesystem.exists(f"{directory}/f")
    assert file.read(0, 99) == b"still here"
    file.truncate(5)
    file.close()


def test_missing_files_raise_file_not_found(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    with pytest.raises(FileNotFoundError):
        filesystem.list_directory(directory)
    with pytest.raises(FileNotFoundError):
        filesystem.create(f"{directory}/f")
    filesystem.make_directory(directory)
    for operation in (filesystem.open, filesystem.unlink):
        with pytest.raises(FileNotFoundError):
            operation(f"{directory}/none")
    with pytest.raises(FileNotFoundError):
        filesystem.rename(f"{directory}/none", f"{directory}/other")


def test_a_file_can_be_closed_twice_and_not_used_afterwards(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    file = filesystem.create(f"{directory}/f")
    file.close()
    file.close()
    with pytest.raises(OSError, match=r".*"):
        file.write(0, b"x")


def test_a_directory_can_be_locked_once(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    lock = filesystem.lock(directory)
    with pytest.raises(DirectoryLocked, match="in use by process") as caught:
        filesystem.lock(directory)
    assert caught.value.directory == directory
    lock.release()
    lock.release()
    filesystem.lock(directory).release()


def test_free_bytes_can_be_written(place: tuple[FileSystem, str]) -> None:
    filesystem, directory = place
    filesystem.make_directory(directory)
    assert filesystem.free_bytes(directory) > 0


# --- a file system that can't grow ------------------------------------------------------------------------------------


@contextmanager
def largest_file(size: int) -> Iterator[None]:
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))


@contextmanager
def obstructed_disk(obstacle: str) -> Iterator[tuple[FileSystem, str]]:
    """Yield a real file system that can't grow for this reason, with the file ``spare``."""
    if obstacle == "over_quota":
        pytest.skip("quotas need a file system and a user made for them")
    pages = f"size={16 * os.sysconf('SC_PAGE_SIZE')},nr_inodes=8"
    with TemporaryDirectory() as directory, mounted("tmpfs", "tmpfs", Path(directory), pages), ExitStack() as limits:
        spare = Path(directory, "spare")
        spare.touch()
        if obstacle == "full":
            spare.write_bytes(bytes(Disk().free_bytes(directory)))
        elif obstacle == "no_inodes":
            for number in range(os.statvfs(directory).f_favail):
                Path(directory, str(number)).touch()
        elif obstacle == "size_limit":
            limits.enter_context(largest_file(4096))
        else:
            subprocess.run(["mount", "-o", "remount,ro", directory], check=True)
        yield Disk(), directory


@contextmanager
def obstructed_double(obstacle: str) -> Iterator[tuple[FileSystem, str]]:
    disk = FaultyDisk(Random(1))
    disk.make_directory("d")
    disk.create("d/spare").write(0, bytes(65536))
    disk.obstruct(obstacle)
    yield disk, "d"


@pytest.mark.parametrize("obstacle", OBSTACLES)
@pytest.mark.parametrize("obstructed", [obstructed_disk, obstructed_double])
def test_a_file_system_that_cannot_grow_reports_the_reason_until_a_file_is_unlinked(
    obstructed: Callable[[str], AbstractContextManager[tuple[FileSystem, str]]], obstacle: str
) -> None:
    with obstructed(obstacle) as (filesystem, directory):

        def grow() -> str:
            try:
                file = filesystem.create(f"{directory}/new")
                try:
                    file.write(0, bytes(16384))
                finally:
                    file.close()
            except OSError as error:
                return obstacle_of(error) or repr(error)
            return "ok"

        assert grow() == obstacle
        if obstacle == "read_only":
            with pytest.raises(OSError, match="Read-only"):
                filesystem.unlink(f"{directory}/spare")
        else:
            filesystem.unlink(f"{directory}/spare")
        assert grow() == (obstacle if obstacle in ("read_only", "size_limit") else "ok")
