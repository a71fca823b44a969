"""The sorted names of the traders, for ``lists``. This index never affects events, snapshots or the state hash.

An order can make the book register or forget a trader, and must not pay for sorting its name. So ``add`` and ``drop``
only note the change, and ``catch_up`` sorts it in later: when an account is opened, a snapshot is restored, or a list
is read. A trader that comes and goes in between is never sorted.
"""

from __future__ import annotations

from typing import Any, Final, final

from mypy_extensions import i64
from sortedcontainers import SortedList

from orderbook.book.state.orders import TraderState

_SORTED: Final = -1


@final
class Directory:
    __slots__ = ("_dropped", "_unsorted", "names", "suspended")

    def __init__(self) -> None:
        self.names: Final[Any] = SortedList()  # right only if ``catch_up`` has returned True
        self.suspended: Final[Any] = SortedList()  # always right
        self._unsorted: Final[list[TraderState]] = []  # missing in ``names``; each is at its ``slot``
        self._dropped: Final[list[str]] = []  # still in ``names``

    def add(self, trader: TraderState) -> None:
        trader.slot = len(self._unsorted)
        self._unsorted.append(trader)

    def drop(self, trader: TraderState) -> None:
        if trader.slot == _SORTED:
            self._dropped.append(trader.name)
            return
        last = self._unsorted.pop()
        if last is not trader:
            last.slot = trader.slot
            self._unsorted[last.slot] = last

    def catch_up(self, changes: i64) -> bool:
        """Apply at most this many changes to ``names``. Return whether none is left."""
        for _change in range(min(changes, len(self._dropped) + len(self._unsorted))):
            if self._dropped:
                self.names.remove(self._dropped.pop())
            else:
                trader = self._unsorted.pop()
                trader.slot = _SORTED
                self.names.add(trader.name)
        return not self._dropped and not self._unsorted

    def note_suspension(self, trader: TraderState) -> None:
        """Call this after setting ``is_suspended``."""
        self.suspended.discard(trader.name)
        if trader.is_suspended:
            self.suspended.add(trader.name)

    def discard(self, most: i64) -> bool:
        """Free a part of the directory of an unused book. Return whether there is more."""
        for part in (self.names, self.suspended, self._unsorted, self._dropped):
            if part:
                del part[-most:]
                return True
        return False
