"""Linearizable reads with ReadIndex, without a log entry (dissertation, section 6.4).

The leader records its commit index and sends a heartbeat. When a quorum has responded, the node was still the leader
after the read arrived, so the read has to see nothing beyond that index. A new leader knows the commit index only after
it has committed an entry of its term; reads wait until then. One heartbeat round confirms all reads that arrived since
the previous round.

A follower sends one request to the leader for all reads since its last request. Reads that get no index are reported as
failed, and the caller repeats them until their deadline.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from raftgroup.raft.messages import ReadIndex, ReadIndexReply
from raftgroup.raft.ready import ReadState
from raftgroup.raft.state import State


class _Read(NamedTuple):
    origin: int  # the member that sent the read
    key: int  # the caller's context on this node, otherwise the number of the request


class _Round(NamedTuple):
    number: int
    commit: int
    reads: list[_Read]


class LeaderReads:
    """The reads that the leader handles, its own and those of followers."""

    def __init__(self, state: State) -> None:
        self._state = state
        self.waiting: list[_Read] = []  # for the next round
        self._rounds: deque[_Round] = deque()
        self.round = 0  # the last heartbeat round that started

    def add(self, origin: int, key: int) -> None:
        self.waiting.append(_Read(origin, key))

    def begin_round(self) -> None:
        """Start a round for all waiting reads. The caller then sends the heartbeats."""
        self.round += 1
        self._rounds.append(_Round(self.round, self._state.log.commit, self.waiting))
        self.waiting = []

    def confirm(self, number: int) -> None:
        """Answer the reads of all rounds up to ``number``, which a quorum has acknowledged."""
        outbox = self._state.outbox
        while self._rounds and self._rounds[0].number <= number:
            _, commit, reads = self._rounds.popleft()
            for origin, key in reads:
                if origin == self._state.id:
                    outbox.read_states.append(ReadState(key, commit))
                else:
                    self._state.send(origin, ReadIndexReply(self._state.term, key, commit))

    def fail(self) -> None:
        """Fail the reads of this node, because it is no longer the leader. Followers use their own timeout."""
        unanswered = [read for begun in self._rounds for read in begun.reads] + self.waiting
        self._state.outbox.reads_failed += [key for origin, key in unanswered if origin == self._state.id]
        self._rounds.clear()
        self.waiting = []


class ForwardedReads:
    """The reads that a follower sends to its leader.

    Request numbers start at a random value, so that a late response to a request before a restart isn't mistaken for a
    new one.
    """

    def __init__(self, state: State, draw: Callable[[int, int], int]) -> None:
        self._state = state
        self._next_request = draw(0, 2**62)
        self.waiting: list[int] = []  # for the next request
        self._asked: dict[int, list[int]] = {}
        self._deadlines: deque[tuple[int, int]] = deque()  # (tick, request), oldest first
        self._ticks = 0

    def add(self, context: int) -> None:
        """Add a read to the next request. It fails at once if no leader is known."""
        if self._state.leader:
            self.waiting.append(context)
        else:
            self._state.outbox.reads_failed.append(context)

    def flush(self) -> None:
        """Send one request for all waiting reads."""
        if not self.waiting:
            return
        request = self._next_request
        self._next_request += 1
        self._asked[request] = self.waiting
        self._deadlines.append((self._ticks + self._state.config.election_ticks, request))
        self.waiting = []
        self._state.send(self._state.leader, ReadIndex(self._state.term, request))

    def tick(self) -> None:
        """Fail the requests without a response within an election timeout."""
        self._ticks += 1
        while self._deadlines and self._deadlines[0][0] <= self._ticks:
            self._finish(self._deadlines.popleft()[1], 0)

    def answer(self, reply: ReadIndexReply) -> None:
        self._finish(reply.request, reply.index)

    def fail(self) -> None:
        """Fail all reads, because the leader has changed or is unknown."""
        for contexts in self._asked.values():
            self._state.outbox.reads_failed += contexts
        self._state.outbox.reads_failed += self.waiting
        self._asked.clear()
        self._deadlines.clear()
        self.waiting = []

    def _finish(self, request: int, index: int) -> None:
        contexts = self._asked.pop(request, [])
        if index:
            self._state.outbox.read_states += [ReadState(context, index) for context in contexts]
        else:
            self._state.outbox.reads_failed += contexts
