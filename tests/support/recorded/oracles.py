"""Two independent checks of a recorded history.

``check_log`` reconstructs the log from the events that the consumers received, and checks these properties:

- Each consumer received every event once and in order.
- An acknowledged command is in the log once, with the events of its answer. A command with an unknown outcome is in it
  at most once. The log contains no other commands, in particular none that failed with Unavailable.
- A naive matcher produces the same events when it executes the commands in log order.
- The log order respects real time.
- A read saw the state at its index. A strong read saw all operations that had ended before it started.

``check_black_box`` checks linearizability from the answers alone, without log indexes or feeds. It checks each pair
separately, because all commands for an order concern one pair and order ids are unique.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from support.book.naive import ASK, BID, NaiveBook
from support.linearizability.checker import NEVER, UNKNOWN, Operation, linearize
from support.linearizability.models import Observed
from support.linearizability.real_time import Timed, contradiction
from support.process.histories import HttpBookModel, in_words
from support.recorded.history import ORDER_EVENTS, Document, History, Read, Write

DEPTH = 1000
Log = Mapping[int, list[Document]]  # log index -> the order events of that entry


class HistoryBroken(AssertionError):
    """A client or a consumer received a wrong result."""


def check(history: History) -> None:
    """Run both oracles. Raises HistoryBroken, NotLinearizable or Undecided."""
    check_log(history)
    check_black_box(history)


# --- the black box ----------------------------------------------------------------------------------------------------


def check_black_box(history: History) -> None:
    """Check that the history of each pair is linearizable. Raises NotLinearizable or Undecided."""
    for operations in operations_by_pair(history).values():
        linearize(operations, HttpBookModel(DEPTH))


def operations_by_pair(history: History) -> dict[str, list[Operation]]:
    """Convert the history to operations for the checker.

    Unavailable writes are omitted because they were not executed, and weak reads because they may be stale. A write
    with an unknown outcome never returns.
    """
    found: dict[str, list[Operation]] = {}
    for write in history.writes:
        if write.outcome != "unavailable":
            answer, returned = (words(write.events), write.returned) if write.answered else (UNKNOWN, NEVER)
            operation = Operation(write.client, write.rows, answer, write.invoked, returned)
            found.setdefault(write.pair, []).append(operation)
    for read in history.reads:
        if read.strong:
            operation = Operation(read.client, Observed(), read.levels, read.invoked, read.returned)
            found.setdefault(read.pair, []).append(operation)
    return found


# --- the log ----------------------------------------------------------------------------------------------------------


def check_log(history: History) -> None:
    """Compare the history with the log. Raises HistoryBroken."""
    _check_matching(history, _executed(history, _log(history)))
    _check_real_time(history)


def without_concurrency(history: History) -> History:
    """Return a valid history as if its operations had run one at a time in the order of the log, each with an answer.

    A corruption of a concurrent history can have another explanation, such as a write with an unknown outcome. After
    this conversion it has none.
    """
    executed = [write._replace(outcome="answered") for write in _executed(history, _log(history))]
    ordered = sorted([*executed, *history.reads], key=lambda each: each.index)  # stable, so a read follows its entry
    timed = [each._replace(invoked=float(step), returned=step + 0.5) for step, each in enumerate(ordered)]
    writes = tuple(each for each in timed if isinstance(each, Write))
    return history._replace(writes=writes, reads=tuple(each for each in timed if isinstance(each, Read)))


def _log(history: History) -> Log:
    """Reconstruct the log, and check that all consumers received the same events without gaps."""
    logs = []
    for number, consumed in enumerate(history.consumed):
        if consumed.gaps:
            raise HistoryBroken(f"the feed of consumer {number} reported gaps: {consumed.gaps}")
        if consumed.end <= (history.index, 0):
            raise HistoryBroken(f"consumer {number} ended at {consumed.end}, before {history.index}")
        log: dict[int, list[Document]] = {}
        last = (0, 0)
        for event in consumed.events:
            index, ordinal = place = tuple(event["sequence"])
            if ordinal != (last[1] + 1 if index == last[0] else 0) or index < last[0]:
                raise HistoryBroken(f"consumer {number} read {place} after {last}")
            last = place
            if event["event"] in ORDER_EVENTS and event.get("trader", event.get("bid_trader")) not in history.others:
                log.setdefault(index, []).append(event)
        logs.append({index: entry for index, entry in log.items() if index <= history.index})
    for number, log in enumerate(logs[1:], start=1):
        for index in sorted(logs[0].keys() | log.keys()):
            if logs[0].get(index) != log.get(index):
                raise HistoryBroken(
                    f"at {index} consumer 0 read {logs[0].get(index)}, consumer {number} {log.get(index)}"
                )
    return logs[0]


def _executed(history: History, log: Log) -> list[Write]:
    """Return the writes in the order of the log, each with its index and events. Several can share an entry."""
    answered: dict[tuple[int, int], Write] = {}
    for write in history.writes:
        if write.answered:
            place = (write.index, write.events[0]["sequence"][1] if write.events else -1)
            if answered.setdefault(place, write) is not write:
                raise HistoryBroken(f"{write} and {answered[place]} have the same place in the log")
    unknown = [write for write in history.writes if write.outcome == "outcome_unknown"]
    executed = []
    for index in sorted(log):
        rest = log[index]
        while rest:
            write = answered.pop((index, rest[0]["sequence"][1]), None) or _take_unknown(unknown, index, rest)
            if rest[: len(write.events)] != list(write.events):
                raise HistoryBroken(f"{write} was answered {write.events}; the log has {rest}")
            executed.append(write)
            rest = rest[len(write.events) :]
    if answered:
        raise HistoryBroken(f"{answered[min(answered)]} was answered, but is missing from the log")
    return executed


def _take_unknown(unknown: list[Write], index: int, events: list[Document]) -> Write:
    """Remove the write that produced the first of these events, and return it with its index and events.

    A write with an unknown outcome is identified by its order ids, which its client never uses again.
    """
    starts = [place for place, event in enumerate(events) if _starts_a_command(event)]
    for write in unknown:
        count = len(write.rows)
        if [row[1] for row in write.rows] == [events[place]["order_id"] for place in starts[:count]]:
            unknown.remove(write)
            return write._replace(index=index, events=tuple(events[: [*starts, len(events)][count]]))
    raise HistoryBroken(f"entry {index} matches no write that may have been executed: {events}")


def _starts_a_command(event: Document) -> bool:
    """A cancellation that was not requested, such as that of an IOC remainder, belongs to the preceding command."""
    is_requested = event["event"] == "cancelled" and event["reason"] == "requested"
    return is_requested or event["event"] in ("accepted", "rejected", "amended")


def _check_matching(history: History, executed: list[Write]) -> None:
    """Replay the log in the naive matcher, and compare the events of each write and the result of each read."""
    books: dict[str, NaiveBook] = {}
    reads = sorted(history.reads, key=lambda read: read.index)
    seen = 0
    for write in executed:
        while seen < len(reads) and reads[seen].index < write.index:
            _check_read(reads[seen], books)
            seen += 1
        book = books.setdefault(write.pair, NaiveBook())
        expected = tuple(line for row in write.rows for line in book.run(row, 0))
        if words(write.events) != expected:
            raise HistoryBroken(f"{write} produced {words(write.events)}; expected {expected}")
    for read in reads[seen:]:
        if read.index > history.index:
            raise HistoryBroken(f"{read} is beyond the final index {history.index}")
        _check_read(read, books)


def _check_read(read: Read, books: Mapping[str, NaiveBook]) -> None:
    if read.index < read.min_index:
        raise HistoryBroken(f"{read} is older than its min_index {read.min_index}")
    expected = _levels(books.get(read.pair, NaiveBook()))
    if read.levels != expected:
        raise HistoryBroken(f"{read} saw {read.levels}; expected {expected}")


def _levels(book: NaiveBook) -> tuple[Any, ...]:
    sides = []
    for side in (BID, ASK):
        orders = [order for order in book.resting if order.side == side]
        quantities, counts = Counter[int](), Counter(order.price for order in orders)
        for order in orders:
            quantities[order.price] += order.open
        best_first = sorted(counts, reverse=side == BID)
        sides.append(tuple((price, quantities[price], counts[price]) for price in best_first))
    return tuple(sides)


def _check_real_time(history: History) -> None:
    """Check that the indexes of answered writes and strong reads respect real time."""
    timed = [
        Timed(each.invoked, each.returned, each.index, False, str(each)) for each in history.writes if each.answered
    ]
    timed += [Timed(each.invoked, each.returned, each.index, True, str(each)) for each in history.reads if each.strong]
    if (found := contradiction(timed)) is not None:
        raise HistoryBroken(found)


def words(events: Iterable[Document]) -> tuple[str, ...]:
    return tuple(in_words(event) for event in events)
