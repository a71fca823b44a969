"""Divide a command file into the numbered batches of a session.

A resumed replay must send exactly the same batches as the interrupted one. Therefore they depend only on the file and
on ``BatchLimits``, never on timing.

If the pairs are known beforehand, the first batch is a preamble that defines them. Otherwise each pair is defined just
before the first order that names it. Defining a pair that the group has, or has delisted, changes nothing. These
commands also have numbers in the session, but no line.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, NamedTuple

import msgpack

from orderbook.book import DefinePair, PairSpec
from orderbook.book.messages.constants import MAX_COMMAND_BYTES, MAX_TRADER
from orderbook.cli.match.matcher import InvalidLine, Line
from raftgroup.lowlevel.client import MAX_BODY_BYTES

NO_LINE = 0
_MAX_TEXT = 1000  # more than any field of the book allows
_TOO_LONG = "?" * (MAX_TRADER + 1)
_HEADER_BYTES = 16


class BatchLimits(NamedTuple):
    """A batch has at most ``commands``. With ``slice_ms``, all of them are from the same slice of the recorded time."""

    commands: int
    slice_ms: int = 0


class Batch(NamedTuple):
    """Commands ``first`` to ``last`` of the session, the line of each one, and the time of the first one."""

    first: int
    lines: list[int]
    time_ms: int | None
    body: bytes

    @property
    def last(self) -> int:
        return self.first + len(self.lines) - 1

    @property
    def is_preamble(self) -> bool:
        """Whether the batch only defines the pairs that all others need."""
        return self.first == 1 and self.lines[-1] == NO_LINE


def divide(lines: Iterable[Line], pairs: Iterable[PairSpec] | None, limits: BatchLimits) -> Iterator[Batch]:
    """Yield the batches of a file. Raises InvalidLine if ``lines`` does, or if a command is too large."""
    divider = _Divider(limits)
    known: set[str] | None = None if pairs is not None else set()
    for pair in pairs or ():
        yield from divider.add(NO_LINE, None, _definition(pair))
    yield from divider.end()
    for line in lines:
        if known is not None and line.pair is not None and line.pair not in known:
            known.add(line.pair)
            yield from divider.add(NO_LINE, line.time_ms, _definition(PairSpec(line.pair)))
        yield from divider.add(line.number, line.time_ms, line.row)
    yield from divider.end()


def _definition(pair: PairSpec) -> tuple[Any, ...]:
    return DefinePair(replace(pair, revision=pair.revision or 0)).encoded()


class _Divider:
    def __init__(self, limits: BatchLimits) -> None:
        self._limits = limits
        self._packer = msgpack.Packer()
        self._first = 1
        self._begin()

    def _begin(self) -> None:
        self._lines: list[int] = []
        self._rows: list[bytes] = []
        self._bytes = _HEADER_BYTES
        self._time_ms: int | None = None

    def add(self, number: int, time_ms: int | None, row: tuple[Any, ...]) -> Iterator[Batch]:
        packed = self._pack(number, row)
        if self._is_full(len(packed)) or self._is_in_next_slice(time_ms):
            yield from self.end()
        if not self._rows:
            self._time_ms = time_ms
        self._lines.append(number)
        self._rows.append(packed)
        self._bytes += len(packed)

    def end(self) -> Iterator[Batch]:
        if self._rows:
            body = self._packer.pack_array_header(len(self._rows)) + b"".join(self._rows)
            batch = Batch(self._first, self._lines, self._time_ms, body)
            self._first = batch.last + 1
            self._begin()
            yield batch

    def _pack(self, number: int, row: tuple[Any, ...]) -> bytes:
        """Encode a command within the size that a node accepts. A larger one could end the session."""
        packed: bytes = self._packer.pack([_bounded(value) for value in row])
        if len(packed) > MAX_COMMAND_BYTES:  # several long texts, or characters of several bytes
            packed = self._packer.pack(
                [_TOO_LONG if type(value) is str and len(value) > MAX_TRADER else value for value in row]
            )
        if len(packed) > MAX_COMMAND_BYTES:
            raise InvalidLine(number, f"a command can have at most {MAX_COMMAND_BYTES} bytes")
        return packed

    def _is_full(self, size: int) -> bool:
        return len(self._rows) >= self._limits.commands or self._bytes + size > MAX_BODY_BYTES

    def _is_in_next_slice(self, time_ms: int | None) -> bool:
        slice_ms = self._limits.slice_ms
        if not slice_ms or not self._rows or time_ms is None or self._time_ms is None:
            return False
        return time_ms // slice_ms != self._time_ms // slice_ms


def _bounded(value: Any) -> Any:
    """Shorten very long text, so that it fits into a log entry. The book still rejects it as too long."""
    return value[:_MAX_TEXT] if type(value) is str else value
