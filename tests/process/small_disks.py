"""A small tmpfs for one node, and functions that fill it."""

from __future__ import annotations

import os
from contextlib import AbstractContextManager
from pathlib import Path

from faults.mounts import mounted


def small_file_system(directory: Path, megabytes: int) -> AbstractContextManager[None]:
    return mounted("tmpfs", "tmpfs", directory, f"size={megabytes}m,nr_inodes=100")


def fill(directory: Path) -> Path:
    """Create a directory that uses all free bytes, and return it."""
    others = directory / "of-others"
    others.mkdir()
    with (others / "large").open("wb", buffering=0) as file:
        while free := os.statvfs(directory).f_bavail * os.statvfs(directory).f_frsize:
            file.write(bytes(min(free, 1 << 20)))
    return others


def use_up_inodes(directory: Path) -> Path:
    """Create a directory that uses all free inodes, and return it."""
    others = directory / "of-others"
    others.mkdir()
    while free := os.statvfs(directory).f_favail:
        (others / str(free)).touch()
    return others
