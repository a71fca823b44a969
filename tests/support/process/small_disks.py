"""A small tmpfs for one node, and functions that fill it."""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from itertools import count
from pathlib import Path

from support.faults.mounts import mounted


def small_file_system(directory: Path, megabytes: int) -> AbstractContextManager[None]:
    return mounted("tmpfs", "tmpfs", directory, f"size={megabytes}m,nr_inodes=100")


def fill(directory: Path) -> Path:
    """Create a directory that uses all free bytes, and return it."""
    others = directory / "of-others"
    others.mkdir()
    with (others / "large").open("wb", buffering=0) as file, _until_full():
        while True:
            file.write(bytes(1 << 20))
    return others


def use_up_inodes(directory: Path) -> Path:
    """Create a directory that uses all free inodes, and return it."""
    others = directory / "of-others"
    others.mkdir()
    with _until_full():
        for number in count():
            (others / str(number)).touch()
    return others


@contextmanager
def _until_full() -> Iterator[None]:
    """The free space can't be computed in advance, because the node writes at the same time."""
    try:
        yield
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
