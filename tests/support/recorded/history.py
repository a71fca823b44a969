"""Parses the output of ``recorder``.

Commands are in positional form. Events are the JSON documents that clients receive, including ``sequence``. Times are
in seconds and come from one clock.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Set
from typing import Any, NamedTuple

from orderbook.book import to_json

Sequence = tuple[int, int]  # (log index, ordinal)
Document = dict[str, Any]
ORDER_EVENTS = (
    "accepted",
    "rejected",
    "fill",
    "cancelled",
    "amended",
)  # the kinds of events that the recorder's commands produce


class Write(NamedTuple):
    """Commands for one pair in one log entry.

    ``outcome`` is answered, unavailable or outcome_unknown. Only an answered write has ``index`` and ``events``.
    """

    client: str
    pair: str
    rows: tuple[tuple[Any, ...], ...]
    invoked: float
    returned: float
    outcome: str
    index: int
    events: tuple[Document, ...]

    @property
    def answered(self) -> bool:
        return self.outcome == "answered"

    def __str__(self) -> str:
        return f"{self.client}'s {self.rows} [{self.invoked:.6f}, {self.returned:.6f}] {self.outcome} at {self.index}"


class Read(NamedTuple):
    """A read of all price levels of one pair.

    ``levels`` contains the bids and then the asks as (price, quantity, orders), best first. A weak read requested a
    state at ``min_index`` or later.
    """

    client: str
    pair: str
    strong: bool
    min_index: int
    invoked: float
    returned: float
    index: int
    levels: tuple[Any, ...]

    def __str__(self) -> str:
        kind = "strong" if self.strong else "weak"
        return f"{self.client}'s {kind} read [{self.invoked:.6f}, {self.returned:.6f}] at {self.index}"


class Consumed(NamedTuple):
    """The events that one consumer received from ``begin`` to ``end``, in order, and the gaps its feed reported."""

    begin: Sequence
    end: Sequence
    events: tuple[Document, ...]
    gaps: tuple[str, ...]


class History(NamedTuple):
    """A complete recording. ``index`` comes from a strong read that started after all other operations had ended.

    The orders of the traders in ``others`` are not part of it.
    """

    writes: tuple[Write, ...]
    reads: tuple[Read, ...]
    consumed: tuple[Consumed, ...]
    index: int
    others: Set[str] = frozenset()

    def counts(self) -> dict[str, int]:
        """Count the operations by kind and outcome, and those that started while another was in progress."""
        found = {"reads": len(self.reads), "strong reads": sum(read.strong for read in self.reads)}
        for outcome in ("answered", "unavailable", "outcome_unknown"):
            found[f"writes {outcome}"] = sum(write.outcome == outcome for write in self.writes)
        found["fills answered"] = sum(event["event"] == "fill" for write in self.writes for event in write.events)
        newest, found["concurrent operations"] = -1.0, 0
        for operation in sorted((*self.writes, *self.reads), key=lambda operation: operation.invoked):
            found["concurrent operations"] += operation.invoked < newest
            newest = max(newest, operation.returned)
        return found


class Unfinished(AssertionError):
    """The output of the recorder is incomplete."""


def parse(text: str) -> History:
    """Parse the output of the recorder. Raise Unfinished if the ``begin`` or ``end`` line is missing."""
    lines = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
    if not lines or "begin" not in lines[0] or "end" not in lines[-1]:
        raise Unfinished(f"the history lacks its begin or end line: {text[:200]} ... {text[-3000:]}")
    begin, end = lines[0]["begin"], lines[-1]["end"]
    operations = [line["operation"] for line in lines if "operation" in line]
    consumed = tuple(
        Consumed(tuple(first), tuple(last), tuple(_events(lines, number)), tuple(_gaps(lines, number)))
        for number, (first, last) in enumerate(zip(begin["consumers"], end["consumers"], strict=True))
    )
    writes = tuple(_write(one) for one in operations if "rows" in one)
    return History(writes, tuple(_read(one) for one in operations if "levels" in one), consumed, end["index"])


def _events(lines: Iterable[Document], consumer: int) -> Iterable[Document]:
    for line in lines:
        if "event" in line and line["event"][0] == consumer:
            _, index, ordinal, fields = line["event"]
            yield to_json(tuple(fields), sequence=(index, ordinal))


def _gaps(lines: Iterable[Document], consumer: int) -> Iterable[str]:
    return (line["broken"][1] for line in lines if "broken" in line and line["broken"][0] == consumer)


def _write(one: Document) -> Write:
    rows = tuple(tuple(row) for row in one["rows"])
    times = one["invoked"], one["returned"]
    return Write(one["client"], one["pair"], rows, *times, one["outcome"], one["index"], tuple(one["events"]))


def _read(one: Document) -> Read:
    levels = tuple(tuple(tuple(level) for level in side) for side in one["levels"])
    times = one["invoked"], one["returned"]
    strong = one["consistency"] == "strong"
    return Read(one["client"], one["pair"], strong, one["min_index"] or 0, *times, one["index"], levels)
