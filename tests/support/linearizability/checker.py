"""A linearizability checker.

A history is linearizable (Herlihy and Wing) if some sequential order of its operations explains every answer and
respects real time. The checker searches for this order with Wing and Gong's algorithm and Lowe's two improvements
("Testing for linearizability"):

- Just-in-time linearization: an operation, and those that it depends on, are placed in the order only when it returns.
- Memoization: each configuration is searched once. A configuration consists of the position in the history, the state
  of the model, and the open operations that are already placed.

An operation with an unknown outcome never returns. It may be placed anywhere after its call, or left out. The history
must not contain operations that are certain not to have been executed.

Two more rules shorten the search without changing its result:

- If an open read matches the current state, it is placed at once. Any valid order that places it later stays valid.
  This does not hold for a write that leaves the current state unchanged, because its effect may be needed later.
- An operation with an unknown outcome is not placed where it would leave the state unchanged.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple, Protocol, TypeVar

State = TypeVar("State", bound=Hashable)
NEVER = math.inf
MOST_CONFIGURATIONS = 300_000


class Unknown:
    """The placeholder for the answer of an operation with an unknown outcome."""

    def __repr__(self) -> str:
        return "UNKNOWN"


UNKNOWN = Unknown()


class Operation(NamedTuple):
    """One call of a client. All clients use the same clock. If the outcome is unknown, ``returned`` is NEVER."""

    client: str
    call: Any
    answer: Any
    invoked: float
    returned: float = NEVER

    def __str__(self) -> str:
        until = "?" if self.returned == NEVER else f"{self.returned:.6f}"
        return f"{self.client} [{self.invoked:.6f}, {until}] {self.call!r} -> {self.answer!r}"


class Model(Protocol[State]):
    """The sequential specification of the operations."""

    def start(self) -> State:
        """Return the initial state."""
        ...

    def step(self, state: State, call: Any, answer: Any) -> State | None:
        """Return the state after ``call``, or None if ``answer`` is wrong in this state. UNKNOWN always matches."""
        ...

    def is_read(self, call: Any) -> bool:
        """Return whether ``call`` leaves every state unchanged."""
        ...


class NotLinearizable(AssertionError):
    """No order explains the history. ``stuck`` is the first operation that returns and cannot be placed."""

    def __init__(self, stuck: Operation, before: Sequence[Operation], open_then: Sequence[Operation]) -> None:
        lines = ["no order of these operations explains what the clients saw", "  longest valid prefix:"]
        lines += [f"    {operation}" for operation in before[-20:]]
        lines += ["  operation that cannot be placed:", f"    {stuck}", "  concurrent operations:"]
        super().__init__("\n".join([*lines, *(f"    {operation}" for operation in open_then)]))
        self.stuck = stuck


class Undecided(Exception):
    """The search exceeded its limit of configurations."""


class _Configuration(NamedTuple):
    position: int  # number of calls and returns processed
    state: Any
    placed: int  # bit n is set if the open operation n is placed


def linearize(history: Iterable[Operation], model: Model[Any], most: int = MOST_CONFIGURATIONS) -> list[Operation]:
    """Return a sequential order that explains the history.

    The order may omit operations with an unknown outcome. Raises NotLinearizable if no order exists, Undecided after
    ``most`` configurations, and ValueError if an operation returns before it is invoked.
    """
    return _Search(list(history), model, most).run()


def by_part(history: Iterable[Operation], part_of: Callable[[Any], Hashable]) -> dict[Hashable, list[Operation]]:
    """Partition the history by ``part_of(call)``.

    A history is linearizable if and only if every part is. This requires that each operation reads and writes only one
    part.
    """
    parts: dict[Hashable, list[Operation]] = {}
    for operation in history:
        parts.setdefault(part_of(operation.call), []).append(operation)
    return parts


class _Search:
    def __init__(self, history: list[Operation], model: Model[Any], most: int) -> None:
        for operation in history:
            if operation.returned < operation.invoked:
                raise ValueError(f"operation returns before it is invoked: {operation}")
        self._history = history
        self._model = model
        self._most = most
        self._events = sorted(  # at equal times calls sort first, so the operations count as concurrent
            [(operation.invoked, 0, number) for number, operation in enumerate(history)]
            + [
                (operation.returned, 1, number)
                for number, operation in enumerate(history)
                if operation.returned < NEVER
            ]
        )
        self._open = self._open_at_returns()
        self._predecessors: dict[_Configuration, tuple[_Configuration, int] | None] = {}

    def _open_at_returns(self) -> dict[int, list[int]]:
        """Map the position of each return to the operations that are open then, sorted by return time."""
        found = {}
        open_now: dict[int, None] = {}
        for position, (_, is_return, number) in enumerate(self._events):
            if is_return:
                found[position] = sorted(open_now, key=lambda other: (self._history[other].returned, other))
                del open_now[number]
            else:
                open_now[number] = None
        return found

    def run(self) -> list[Operation]:
        first = _Configuration(0, self._model.start(), 0)
        self._predecessors[first] = None
        stack = [first]
        furthest = (0, first)
        while stack:
            found = stack.pop()
            position, placed = self._advance(found)
            if position == len(self._events):
                return self._order(found)
            if position > furthest[0]:
                furthest = (position, found)
            for number, state in self._choices(position, found.state, placed):
                following = _Configuration(position, state, placed | 1 << number)
                if following not in self._predecessors:
                    self._predecessors[following] = (found, number)
                    stack.append(following)
            if len(self._predecessors) > self._most:
                raise Undecided(f"after {self._most} configurations of {len(self._history)} operations")
        position, found = furthest
        stuck = self._history[self._events[position][2]]
        open_then = [self._history[number] for number in self._open[position] if self._history[number] is not stuck]
        raise NotLinearizable(stuck, self._order(found), open_then)

    def _advance(self, found: _Configuration) -> tuple[int, int]:
        """Skip to the next return of an operation that is not placed yet."""
        position, placed = found.position, found.placed
        while position < len(self._events):
            _, is_return, number = self._events[position]
            if is_return:
                if not placed >> number & 1:
                    break
                placed &= ~(1 << number)
            position += 1
        return position, placed

    def _choices(self, position: int, state: Any, placed: int) -> list[tuple[int, Any]]:
        """Return the operations that can be placed next. The likeliest is last, so the search tries it first."""
        choices = []
        for number in self._open[position]:
            if placed >> number & 1:
                continue
            operation = self._history[number]
            after = self._model.step(state, operation.call, operation.answer)
            if after is None:
                continue
            if self._model.is_read(operation.call):
                return [(number, after)]
            if after != state or operation.returned < NEVER:
                choices.append((number, after))
        choices.reverse()
        return choices

    def _order(self, found: _Configuration) -> list[Operation]:
        order = []
        step = self._predecessors[found]
        while step is not None:
            found, number = step
            order.append(self._history[number])
            step = self._predecessors[found]
        order.reverse()
        return order
