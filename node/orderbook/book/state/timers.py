"""The timers of "cancel all after": for each trader at most one deadline, in elapsed time."""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from typing import Final, final

from mypy_extensions import i64

from orderbook.book.messages.constants import NEVER
from orderbook.book.state.orders import TraderState

_FEW_STALE: Final = 64


@final
class Timers:
    """A heap of deadlines. A renewal leaves a stale item in it, but the first item is never stale."""

    __slots__ = ("_heap", "_traders", "earliest")

    def __init__(self) -> None:
        self.earliest: i64 = NEVER
        self._traders: Final[dict[str, TraderState]] = {}
        self._heap: list[tuple[int, str]] = []

    def first(self) -> TraderState:
        """Return the trader with the ``earliest`` deadline."""
        _, name = self._heap[0]
        return self._traders[name]

    def set(self, trader: TraderState, deadline: i64) -> None:
        """Replace the deadline of a trader. 0 stops its timer."""
        trader.deadline = deadline
        if deadline:
            self._traders[trader.name] = trader
            heappush(self._heap, (deadline, trader.name))
        else:
            self._traders.pop(trader.name, None)
        if len(self._heap) > 2 * len(self._traders) + _FEW_STALE:
            self._heap = [(int(owner.deadline), name) for name, owner in self._traders.items()]
            heapify(self._heap)
        while self._heap and self._is_stale(self._heap[0]):
            heappop(self._heap)
        self.earliest = self.first().deadline if self._heap else NEVER

    def _is_stale(self, item: tuple[int, str]) -> bool:
        deadline, name = item
        return name not in self._traders or self._traders[name].deadline != deadline
