"""Corruptions that turn a valid history into an impossible one, to test that the oracles detect them."""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations, pairwise

from support.recorded.history import Document, History, Write

Corruption = Callable[[History], History]


def drop_an_acknowledged_fill(history: History) -> History:
    write = _middle(history, "fill")
    fill = next(event for event in write.events if event["event"] == "fill")
    return _changed(history, write, events=tuple(event for event in write.events if event is not fill))


def swap_two_answers(history: History) -> History:
    one, other = _two_with_different_answers(history)
    swapped = _changed(history, one, events=other.events, index=other.index)
    return _changed(swapped, other, events=one.events, index=one.index)


def change_the_quantity_of_a_fill(history: History) -> History:
    write = _middle(history, "fill")
    fill = next(event for event in write.events if event["event"] == "fill")
    more = {**fill, "quantity": fill["quantity"] + 1}
    return _changed(history, write, events=tuple(more if event is fill else event for event in write.events))


def answer_a_strong_read_from_the_past(history: History) -> History:
    """Give the last strong read the answer of the earliest read that saw different levels."""
    last = max((read for read in history.reads if read.strong), key=lambda read: read.invoked)
    alike = sorted((read for read in history.reads if read.pair == last.pair), key=lambda read: read.index)
    old = next(read for read in alike if read.levels != last.levels and read.returned < last.invoked)
    stale = last._replace(levels=old.levels, index=old.index)
    return history._replace(reads=tuple(stale if read is last else read for read in history.reads))


def backdate_a_command(history: History) -> History:
    """Move a command back in time, so that it returns before its maker was placed."""
    write = _middle(history, "fill", from_the_end=True)
    first = min(other.invoked for other in history.writes)
    return _changed(history, write, invoked=first - 2.0, returned=first - 1.0)


def lose_an_acknowledged_command(history: History) -> History:
    lost = _middle(history, "accepted").index
    return _consumed(history, lambda events: [event for event in events if event["sequence"][0] != lost])


def run_a_command_twice(history: History) -> History:
    """Append a copy of a command's events after the last entry."""
    twice = _middle(history, "accepted").events
    again = [{**event, "sequence": [history.index + 1, position]} for position, event in enumerate(twice)]
    longer = _consumed(history, lambda events: [*(e for e in events if e["sequence"][0] <= history.index), *again])
    consumed = tuple(one._replace(end=(history.index + 2, 0)) for one in longer.consumed)
    return longer._replace(index=history.index + 1, consumed=consumed)


def mark_an_executed_write_unavailable(history: History) -> History:
    return _changed(history, _middle(history, "fill"), outcome="unavailable", index=0, events=())


def lose_an_event(history: History) -> History:
    """Remove one event of a multi-event entry from one consumer."""
    return _consumed_by_one(history, lambda events, position: [*events[:position], *events[position + 1 :]])


def repeat_an_event(history: History) -> History:
    return _consumed_by_one(history, lambda events, position: [*events[: position + 1], *events[position:]])


def swap_two_events(history: History) -> History:
    return _consumed_by_one(
        history,
        lambda events, position: [*events[:position], events[position + 1], events[position], *events[position + 2 :]],
    )


BY_CLIENTS: tuple[Corruption, ...] = (
    drop_an_acknowledged_fill,
    swap_two_answers,
    change_the_quantity_of_a_fill,
    answer_a_strong_read_from_the_past,
    backdate_a_command,
    mark_an_executed_write_unavailable,
)
"""Both oracles must detect these corruptions."""

OF_THE_LOG: tuple[Corruption, ...] = (
    lose_an_acknowledged_command,
    run_a_command_twice,
    lose_an_event,
    repeat_an_event,
    swap_two_events,
)
"""These corruptions don't change any answer to a client, so only ``check_log`` can detect them."""


def _middle(history: History, kind: str, *, from_the_end: bool = False) -> Write:
    """Return the middle one of the answered writes with an event of this kind, or the last with ``from_the_end``."""
    found = [write for write in history.writes if write.answered and any(e["event"] == kind for e in write.events)]
    assert found, f"no answer contains an event of kind {kind}"
    return max(found, key=lambda write: write.index) if from_the_end else found[len(found) // 2]


def _two_with_different_answers(history: History) -> tuple[Write, Write]:
    """Return two single-command writes of one pair with different numbers of events."""
    single = [write for write in history.writes if write.answered and len(write.rows) == 1]
    return next(
        (one, other)
        for one, other in combinations(single, 2)
        if one.pair == other.pair and len(one.events) != len(other.events)
    )


def _changed(history: History, write: Write, **changes: object) -> History:
    changed = write._replace(**changes)  # type: ignore[arg-type]
    return history._replace(writes=tuple(changed if other is write else other for other in history.writes))


def _consumed(history: History, change: Callable[[list[Document]], list[Document]]) -> History:
    """Apply ``change`` to the events of all consumers."""
    consumed = tuple(one._replace(events=tuple(change(list(one.events)))) for one in history.consumed)
    return history._replace(consumed=consumed)


def _consumed_by_one(history: History, change: Callable[[list[Document], int], list[Document]]) -> History:
    """Apply ``change`` to the events of the first consumer, at the position of two events of the same entry."""
    first, *others = history.consumed
    events = list(first.events)
    position = next(
        position
        for position, (one, other) in enumerate(pairwise(events))
        if position > len(events) // 2 and one["sequence"][0] == other["sequence"][0]
    )
    changed = first._replace(events=tuple(change(events, position)))
    return history._replace(consumed=(changed, *others))
