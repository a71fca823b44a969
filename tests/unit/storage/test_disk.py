"""The system calls of the real disk. The simulated one can't verify them."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from orderbook.storage import Disk, disk

DSYNC = getattr(os, "RWF_DSYNC", None)


class Calls:
    """Replaces ``os`` in ``storage.disk``: passes on each call, and records those that write or sync."""

    NOTED = ("pwrite", "pwritev", "fdatasync", "fsync", "posix_fallocate", "makedirs")

    def __init__(self) -> None:
        self.made: list[tuple[str, str]] = []
        self.instead: dict[str, Callable[..., Any]] = {}  # of the real call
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
        return descriptor


@pytest.fixture
def calls(monkeypatch: pytest.MonkeyPatch) -> Calls:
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
