"""Mounted file systems for a test. Without permission to mount them, the test is skipped."""

from __future__ import annotations

import fcntl
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

_EXT4_SHUTDOWN = 0x8004587D  # EXT4_IOC_SHUTDOWN, linux/fs/ext4/ext4.h
_WITHOUT_FLUSH = (2).to_bytes(4, "little")


@contextmanager
def mounted(kind: str, source: str, directory: Path, options: str) -> Iterator[None]:
    """Mount ``source`` at ``directory`` for the duration of the block. The directory is created if necessary."""
    directory.mkdir(parents=True, exist_ok=True)
    command = ["mount", "-t", kind, "-o", options, source, str(directory)]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    except FileNotFoundError:
        pytest.skip("the mount command is missing")
    if done.returncode:
        pytest.skip(f"may not mount {kind}: {done.stderr.strip()}")
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", str(directory)], timeout=30, check=True)


def ext4_image(path: Path, megabytes: int) -> Path:
    """Create a file that contains an empty ext4 file system."""
    with path.open("wb") as file:
        file.truncate(megabytes << 20)
    try:
        subprocess.run(["mkfs.ext4", "-q", "-F", str(path)], capture_output=True, timeout=30, check=True)
    except FileNotFoundError:
        pytest.skip("mkfs.ext4 is missing")
    return path


def cut_power(directory: Path) -> None:
    """Shut down the ext4 file system at ``directory`` at once. Writes that haven't reached its device are lost."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, _EXT4_SHUTDOWN, _WITHOUT_FLUSH)
    finally:
        os.close(descriptor)
