"""Execute lines of commands with the matching engine in this process."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from orderbook.book import DefinePair, EventKind, OrderBook, PairSpec, RejectReason, Role
from orderbook.book.messages.codec import encode_commands, pack
from raftgroup.state_machine import ApplyContext, RawEvent


class Line(NamedTuple):
    """A command in a file. ``time_ms`` counts from the start, ``row`` is the command as the log stores it."""

    number: int
    time_ms: int | None
    row: tuple[Any, ...]
    pair: str | None


class InvalidLine(ValueError):
    """A line of the file is not a valid command."""

    def __init__(self, number: int, problem: str) -> None:
        super().__init__(f"line {number}: {problem}")
        self.number = number


class EntryContext(ApplyContext):
    """The log position, time and user of a line. Each line is applied as a separate entry, by an admin."""

    def __init__(self) -> None:
        super().__init__()
        self.principal, self.role = "match", int(Role.ADMIN)
        self.machine_version, self.machine_bytes = OrderBook.version, 1 << 50


class Matcher:
    """Executes lines in order. If ``pairs`` is None, a pair is defined by the first order that names it."""

    def __init__(self, pairs: Iterable[PairSpec] | None) -> None:
        self.book = OrderBook()
        self.counts = dict.fromkeys(EventKind, 0)
        self.lines = 0
        self._context = EntryContext()
        self._ticks = 0  # entries between the lines
        self._known: set[str] | None = None if pairs is not None else set()
        for pair in pairs or ():
            self._define(pair)

    def _define(self, pair: PairSpec) -> None:
        """Raises ValueError if the pair is invalid."""
        self._context.index = 0
        event = self.book.apply(self._context, encode_commands([DefinePair(pair)]), 1)[-1]
        if event[0] == EventKind.REJECTED:
            raise ValueError(f"{pair.pair}: {RejectReason.of(event[3])}")

    def execute(self, line: Line) -> list[RawEvent]:
        """Return the events of a line, beginning with the orders that expired since the previous one."""
        context = self._context
        if self._known is not None and line.pair is not None and line.pair not in self._known:
            self._known.add(line.pair)
            context.index = 0  # keeps the time of the previous line, so that this one reports the expired orders
            self.book.apply(context, encode_commands([DefinePair(PairSpec(line.pair))]), 1)
        if line.time_ms is not None:
            context.now_ms = context.elapsed_ms = max(context.now_ms, line.time_ms)
        context.index = line.number + self._ticks
        events = list(self.book.apply(context, pack([line.row]), 1))
        # The work of an entry is bounded. Finish large orders and mass cancels with ticks, as a leader does.
        while (deadline := self.book.next_deadline()) is not None and deadline <= context.now_ms:
            self._ticks += 1
            context.index += 1
            events += self.book.tick(context)
        self.lines += 1
        for event in events:
            self.counts[event[0]] += 1
        return events
