"""Write standard output and files, and choose the exit code if that fails.

Scripts decide by the exit code whether to send an order again. A full disk, a closed pipe or a terminal that can't
encode a character must therefore never make an accepted order look rejected:

===============================  ====================================================================================
first failed write               effect
===============================  ====================================================================================
before any change                the command exits with code 5, because its output is incomplete
after ``make_output_optional``   the command continues without standard output; its exit code reports the change
===============================  ====================================================================================

The client of ``connection.connect`` calls ``make_output_optional`` before each request that changes something.

A file that can't be written always ends the command. Pass all paths to ``check_files`` before opening the first one, so
that no output overwrites an input, and open outputs with ``open_output``.
"""

from __future__ import annotations

import io
import os
import select
import stat
import sys
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

import typer

EXIT_OUTCOME_UNKNOWN = 4
EXIT_OUTPUT_FAILED = 5
STANDARD = Path("-")  # standard input or standard output


class OutputError(Exception):
    """A required output can't be written."""

    def __init__(self, name: str, error: OSError) -> None:
        super().__init__(f"{name} can't be written: {error.strerror}")
        self.is_silent = isinstance(error, BrokenPipeError)  # normal with a reader such as head

    def report(self) -> None:
        if not self.is_silent:
            print(f"Error: {self}", file=sys.stderr)


def run_program(program: Callable[[], Any]) -> None:
    """Run ``program`` as the command line of this process. Raises SystemExit with its exit code."""
    _open_closed_streams()
    sys.stderr = _text(_Output(2, "", is_required=False), sys.stderr, line_buffering=True)
    output = _Output(1, "standard output")
    sys.stdout = _text(output, sys.stdout, line_buffering=output.isatty())
    try:
        try:
            program()
        finally:
            sys.stdout.flush()
    except OutputError as error:
        output.is_required = False  # the interpreter flushes it again at exit
        error.report()
        raise SystemExit(EXIT_OUTPUT_FAILED) from error
    except Exception as error:
        if output.is_required:
            raise
        traceback.print_exc()
        raise SystemExit(EXIT_OUTCOME_UNKNOWN) from error


def make_output_optional(is_optional: bool = True) -> None:
    """Continue if standard output can't be written from now on: the exit code alone reports the result."""
    stream = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    if isinstance(stream, _Output):
        stream.is_required = not is_optional


def check_files(reads: Mapping[str, Path | None], writes: Mapping[str, Path | None]) -> None:
    """Check the files of a command before it opens any of them for writing. The keys name the options.

    Raises typer.BadParameter if an output is the same file as another one, also through a link, or can't be written.
    """
    known = {_identity(path, 0): name for name, path in reads.items() if path is not None}
    for name, path in {"standard output": STANDARD, **writes}.items():
        if path is None or (path == STANDARD and name in writes):
            continue
        identity = _identity(path, 1)
        if identity is not None and identity in known:
            raise typer.BadParameter(f"{name} ({path}) is the same file as {known[identity]}; choose another file")
        known[identity] = name
        if path != STANDARD and (problem := _obstacle(path)):
            raise typer.BadParameter(f"{name} ({path}) can't be written: {problem}")


@contextmanager
def required(name: str) -> Iterator[None]:
    """Convert an OSError into an OutputError for the output called ``name``."""
    try:
        yield
    except OSError as error:
        raise OutputError(name, error) from error


def open_output(path: Path, keep: int = 0) -> io.BufferedWriter:
    """Open a file for writing and truncate it to its first ``keep`` bytes. Opening and writing raise OutputError."""
    with required(str(path)):
        raw = _Output(path, str(path), "rb+" if keep else "wb")
        if keep:
            raw.truncate(keep)
            raw.seek(keep)
    return io.BufferedWriter(raw)


def open_text_output(path: Path) -> IO[str]:
    return io.TextIOWrapper(open_output(path), "utf-8")


def _identity(path: Path, standard: int) -> object | None:
    """Return the same value for all paths of a file, and None for a pipe or a device, which can be opened twice."""
    try:
        found = os.fstat(standard) if path == STANDARD else path.stat()
    except OSError:
        return None if path == STANDARD else path.resolve()  # the file doesn't exist yet
    return (found.st_dev, found.st_ino) if stat.S_ISREG(found.st_mode) else None


def _obstacle(path: Path) -> str:
    """Return the reason why this file can't be written, or an empty text."""
    if path.is_dir():
        return "it is a directory"
    directory = path.resolve().parent
    if not directory.is_dir():
        return f"the directory {directory} doesn't exist"
    return "" if os.access(path if path.exists() else directory, os.W_OK) else "permission denied"


class _Output(io.FileIO):
    """A file or standard stream. A failed write raises OutputError if ``is_required``, else drops the data."""

    def __init__(self, file: Path | int, title: str, mode: str = "wb", *, is_required: bool = True) -> None:
        super().__init__(file, mode, closefd=isinstance(file, Path))
        self.is_required = is_required
        self._title = title  # empty for standard error: its failure can't be reported
        self._has_failed = False

    def write(self, data: Any, /) -> int:
        try:
            while (written := super().write(data)) is None:  # a non-blocking file is full
                select.select([], [self], [])
            return written
        except OSError as error:
            failure, is_first = OutputError(self._title, error), not self._has_failed
            self._has_failed = True
            if self.is_required:
                raise failure from error
            if self._title and is_first:
                failure.report()
        return memoryview(data).nbytes


def _text(raw: io.FileIO, replaced: Any, *, line_buffering: bool) -> io.TextIOWrapper:
    """Wrap ``raw`` with the encoding of the stream that it replaces. Characters outside of it are escaped."""
    encoding = getattr(replaced, "encoding", "utf-8")
    return io.TextIOWrapper(io.BufferedWriter(raw), encoding, "backslashreplace", line_buffering=line_buffering)


def _open_closed_streams() -> None:
    """Open closed standard streams such that using them fails. Otherwise the next socket would get their number."""
    for number, mode in enumerate((os.O_WRONLY, os.O_RDONLY, os.O_RDONLY)):
        try:
            os.fstat(number)
        except OSError:
            os.open(os.devnull, mode)
    if sys.stdin is None:
        sys.stdin = open(0, closefd=False)  # noqa: SIM115 - open until the process exits
