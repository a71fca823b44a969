"""Strong reads: each waits for a read index from the leader, and until this member has applied it.

Reads that arrive together share a round of Raft. A round fails if there is no leader or the term changes. Its reads are
repeated until their deadline.
"""

from __future__ import annotations

from collections.abc import Callable

from raftgroup.sessions.errors import GroupError, Unavailable

ReadDone = Callable[[GroupError | None], None]

MOST_WAITING = 10_000


class _Read:
    __slots__ = ("deadline", "done", "index")

    def __init__(self, deadline: float, done: ReadDone) -> None:
        self.deadline = deadline
        self.done = done
        self.index = 0  # the read index, or 0 if it isn't known yet


class Reads:
    """``ask(round)`` starts a round. Its result arrives through ``confirmed`` or ``failed``.

    If ``most`` reads are waiting, further ones end with Unavailable.
    """

    def __init__(self, ask: Callable[[int], None], most: int = MOST_WAITING) -> None:
        self._ask = ask
        self._most = most
        self._waiting = 0
        self._next_round = 1
        self._gathering: list[_Read] = []  # for the next round
        self._rounds: dict[int, list[_Read]] = {}
        self._confirmed: list[_Read] = []
        self._retry: list[_Read] = []

    def __len__(self) -> int:
        return self._waiting

    def add(self, deadline: float, done: ReadDone) -> None:
        if self._waiting >= self._most:
            done(Unavailable("overloaded"))
        else:
            self._waiting += 1
            self._gathering.append(_Read(deadline, done))

    def gathered(self) -> bool:
        """Return whether reads wait for the next round."""
        return bool(self._gathering)

    def start_round(self) -> None:
        """Ask for a read index for all reads that have arrived since the last round."""
        if self._gathering:
            number = self._next_round
            self._next_round += 1
            self._rounds[number] = self._gathering
            self._gathering = []
            self._ask(number)

    def confirmed(self, number: int, index: int, applied: int) -> None:
        for read in self._rounds.pop(number, ()):
            read.index = index
            self._confirmed.append(read)
        self.applied(applied)

    def failed(self, number: int) -> None:
        self._retry += self._rounds.pop(number, [])

    def applied(self, index: int) -> None:
        if self._confirmed:
            ready = [read for read in self._confirmed if read.index <= index]
            if ready:
                self._confirmed = [read for read in self._confirmed if read.index > index]
                for read in ready:
                    self._end(read, None)

    def tick(self, now: float) -> None:
        """Repeat failed reads, and end those that are past their deadline."""
        self._gathering += self._retry
        self._retry = []
        for number in list(self._rounds):
            self._rounds[number] = self._unexpired(self._rounds[number], now)
            if not self._rounds[number]:
                del self._rounds[number]
        self._gathering = self._unexpired(self._gathering, now)
        self._confirmed = self._unexpired(self._confirmed, now)

    def stop(self, reason: str) -> None:
        everyone = [*self._gathering, *self._confirmed, *self._retry]
        for reads in self._rounds.values():
            everyone += reads
        self._gathering, self._confirmed, self._retry, self._rounds = [], [], [], {}
        for read in everyone:
            self._end(read, Unavailable(reason))

    def _unexpired(self, reads: list[_Read], now: float) -> list[_Read]:
        late = [read for read in reads if read.deadline <= now]
        for read in late:
            self._end(read, Unavailable("deadline"))
        return [read for read in reads if read.deadline > now] if late else reads

    def _end(self, read: _Read, error: GroupError | None) -> None:
        self._waiting -= 1
        read.done(error)
