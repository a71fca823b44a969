"""Where the commands for API keys keep them: in a file, or with ``kubectl orderbook`` in a Secret."""

from __future__ import annotations

import fcntl
import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol

import typer

from orderbook.protocol.strict import path


class KeyStore(Protocol):
    """The content of a key file. ``str`` gives the name of its place."""

    def read(self) -> bytes: ...

    def update(self, change: Callable[[bytes], bytes]) -> str:
        """Replace the content atomically, without losing a concurrent update. A missing content is empty.

        Return a sentence that says when the gateways apply it. ``change`` may be called repeatedly.
        """


class KeyFile:
    """A ``KeyStore`` in a file. Its methods raise typer.BadParameter."""

    def __init__(self, name: str | Path) -> None:
        self._file = path(str(name))

    def __str__(self) -> str:
        return str(self._file)

    def read(self) -> bytes:
        with self._reporting():
            return self._file.read_bytes()

    def update(self, change: Callable[[bytes], bytes]) -> str:
        file = Path(os.path.realpath(self._file))
        with self._reporting():
            directory = os.open(file.parent, os.O_RDONLY)
            try:
                fcntl.flock(directory, fcntl.LOCK_EX)  # a lock on the file would end with its replacement
                old = file.stat() if file.exists() else None
                _replace(file, change(file.read_bytes() if old else b""), old)
                os.fsync(directory)
            finally:
                os.close(directory)
        if old is None:
            return f"{self} is a new file; start the gateway with --keys {self}"
        is_public = old.st_mode & stat.S_IRWXO
        return f"gateways read {self} within a second" + ("; now only its owner can read it" if is_public else "")

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise typer.BadParameter(f"{self}: {error.strerror}") from error


def _replace(file: Path, content: bytes, old: os.stat_result | None) -> None:
    """Keep the owner and a private mode, because the gateway may run as another user."""
    new = file.with_name(f".{file.name}.new")
    new.unlink(missing_ok=True)
    try:
        with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as opened:
            if old is not None:
                os.chown(opened.fileno(), old.st_uid, old.st_gid)
                os.chmod(opened.fileno(), 0o600 if old.st_mode & stat.S_IRWXO else stat.S_IMODE(old.st_mode))
            opened.write(content)
            opened.flush()
            os.fsync(opened.fileno())
        new.replace(file)
    finally:
        new.unlink(missing_ok=True)
