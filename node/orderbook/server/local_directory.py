"""Gives the directory of a local group one owner, so that a second start can't damage a running group.

The owner holds a ``flock`` on a file that describes it. Each process that it starts holds one on a file with its own
process id. The system releases a lock when its process ends, so a locked file never names a process that is gone.

If the owner is killed, its processes need time to exit on Linux, and keep running on macOS. The next owner ends them.
"""

from __future__ import annotations

import fcntl
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

OWNER_FILE = "owner.lock"
PROCESS_SUFFIX = ".pid"


class AlreadyRunning(Exception):
    """Another process owns the directory. The message names it, and the address of its group."""


@contextmanager
def owning(directory: Path) -> Iterator[None]:
    """Own a directory, and end the processes that an earlier owner has left. Raises AlreadyRunning and OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / OWNER_FILE).open("a+") as owner:
        _lock_or_raise(directory, owner)
        owner.truncate(0)
        print(os.getpid(), file=owner, flush=True)
        for pattern in (f"*{PROCESS_SUFFIX}", f"node-*/node{PROCESS_SUFFIX}"):
            for file in directory.glob(pattern):
                _end_process(file)
        yield


def check_not_running(directory: Path) -> None:
    """Raise AlreadyRunning if a directory has an owner. This changes nothing in the directory."""
    with suppress(FileNotFoundError), (directory / OWNER_FILE).open() as owner:
        _lock_or_raise(directory, owner)


def announce(directory: Path, url: str) -> None:
    """Store the address that ``AlreadyRunning`` shows. Only the owner may call this."""
    with (directory / OWNER_FILE).open("a") as owner:
        print(url, file=owner)


@contextmanager
def process_file(log_file: Path) -> Iterator[int]:
    """Yield the descriptor of a locked file beside a log. A new process must inherit it, and write its id into it."""
    file = log_file.with_suffix(PROCESS_SUFFIX)
    file.unlink(missing_ok=True)  # a forked child of the previous process may still hold its lock
    with file.open("w") as opened:
        fcntl.flock(opened, fcntl.LOCK_EX)
        yield opened.fileno()


def _lock_or_raise(directory: Path, owner: IO[str]) -> None:
    if not _try_lock(owner):
        owner.seek(0)
        process, url, *_ = *owner.read().split(), "", ""
        state = f"running in {directory}, at {url}" if url else f"starting in {directory}"
        raise AlreadyRunning(
            f"a group is already {state} (process {process or 'unknown'}); use it, stop it with Ctrl-C, or choose "
            "another --dir and --port"
        )


def _end_process(file: Path) -> None:
    """Kill the process of a file if it still runs, and wait until it has ended. Its data survives any crash."""
    with file.open() as opened:
        if not _try_lock(opened):
            if process := opened.read():
                with suppress(ProcessLookupError):  # it has just ended
                    os.killpg(int(process), signal.SIGKILL)  # its forked children share the lock
            fcntl.flock(opened, fcntl.LOCK_EX)


def _try_lock(file: IO[str]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
