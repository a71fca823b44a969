"""Sequential models of the state machines, for histories of simulated and real groups."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from support.book.naive import BID, NaiveBook, Resting
from support.linearizability.checker import UNKNOWN


class Observed(NamedTuple):
    """A read. Its answer is the whole observable state of the model."""


class _ObservedModel:
    def is_read(self, call: Any) -> bool:
        return isinstance(call, Observed)


Registers = tuple[tuple[str, int], ...]


class RegisterModel(_ObservedModel):
    """Executes batches of ``[key, "put", value]`` and ``[key, "add", n]``. Each command returns the new value."""

    def start(self) -> Registers:
        return ()

    def step(self, state: Registers, call: Any, answer: Any) -> Registers | None:
        if isinstance(call, Observed):
            return state if answer is UNKNOWN or answer == state else None
        values = dict(state)
        results = []
        for key, verb, number in call:
            values[key] = number if verb == "put" else values.get(key, 0) + number
            results.append((key, values[key]))
        return tuple(sorted(values.items())) if answer is UNKNOWN or answer == tuple(results) else None


RestingOrder = tuple[int, int, int, int, int, str, bool, int]


class BookModel(_ObservedModel):
    """Executes batches of positional commands for one pair, without expiry. Answers use the format of ``market.short``.

    The state is the resting orders, sorted by side, price and queue position. It omits the arrival order across price
    levels. That order affects only the sequence of events in a mass cancel, which is not compared.

    A read returns the number of resting orders and the best ``depth`` levels of each side as (price, quantity, orders).
    """

    def __init__(self, depth: int = 3) -> None:
        self._depth = depth

    def start(self) -> tuple[RestingOrder, ...]:
        return ()

    def step(self, state: tuple[RestingOrder, ...], call: Any, answer: Any) -> tuple[RestingOrder, ...] | None:
        if isinstance(call, Observed):
            return state if answer is UNKNOWN or answer == self.observed(state) else None
        book = _book_of(state)
        results = [line for row in call for line in book.run(tuple(row), 0)]
        if answer is not UNKNOWN and _sort_mass_cancels(answer) != _sort_mass_cancels(results):
            return None
        return _state_of(book)

    def observed(self, state: tuple[RestingOrder, ...]) -> tuple[Any, ...]:
        sides = []
        for side in (BID, 3 - BID):
            levels: dict[int, tuple[int, int]] = {}
            for order in state:
                if order[1] == side:
                    quantity, orders = levels.get(order[2], (0, 0))
                    levels[order[2]] = (quantity + order[4], orders + 1)
            best = sorted(levels.items(), reverse=side == BID)[: self._depth]
            sides.append(tuple((price, *level) for price, level in best))
        return (len(state), *sides)


def _sort_mass_cancels(results: Sequence[str]) -> list[str]:
    """Sort the events of each mass cancel, so that they don't depend on the arrival order."""
    lines: list[str] = []
    together = 0  # number of trailing lines that may belong to a mass cancel
    for line in results:
        if line.startswith("cancelled_all"):
            lines[len(lines) - together :] = sorted(lines[len(lines) - together :])
        lines.append(line)
        together = together + 1 if line.startswith("cancelled ") else 0
    return lines


def _book_of(state: tuple[RestingOrder, ...]) -> NaiveBook:
    book = NaiveBook()
    for id, side, price, total, left, trader, post_only, mode in state:
        book.rest(Resting(id, side, price, total, left, trader, 1 << 60, post_only, mode))
    return book


def _state_of(book: NaiveBook) -> tuple[RestingOrder, ...]:
    rows = sorted(book.resting, key=lambda order: (order.side, order.price, order.arrival))
    return tuple((o.id, o.side, o.price, o.total, o.open, o.trader, o.post_only, o.mode) for o in rows)
