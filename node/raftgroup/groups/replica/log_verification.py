"""Checks whether the log of a restarted member still holds everything that the member has acknowledged.

A disk can revert to an earlier state, for example after it was restored from a backup. The member then lacks entries
that it has acknowledged, and its votes. If it took part, the group could elect a leader that lacks acknowledged writes.
Therefore the other members remember how far its log reached. The leader knows this exactly. The other members know the
*marks* that each member writes to the log regularly. A member that starts asks them, and takes part only if its log is
complete.

A running member can be outdated too: while it was suspended, a copy of it may have acknowledged entries. So the first
frame on each connection contains what the sender knows of the receiver's log. The receiver checks it before it
processes any message of Raft from that connection.

A loss isn't noticed if no reachable member knows of it; docs/design/reliability.md describes this limit.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import msgpack

from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.packing import shown, unpack
from raftgroup.raft import Entry, EntryKind, Member, RawNode
from raftgroup.runtime import Runtime, Timer
from raftgroup.sessions.envelope import EntryType, Request, first_proposal


class KnownLog(NamedTuple):
    """What a member knows about the log of another one.

    The log has reached the index ``marked``. A leader adds its ``term``, and ``match``, the last index that the other
    member acknowledged in this term. Both are 0 if the sender isn't the leader.
    """

    marked: int
    match: int
    term: int


def known_log_from_wire(fields: Any) -> KnownLog | None:
    """Decode a ``KnownLog``, or return None if the sender wasn't asked for one. Raises ValueError."""
    if fields is None:
        return None
    if type(fields) is not list or [type(field) for field in fields] != [int, int, int] or min(fields) < 0:
        raise ValueError(f"a known log must be three integers from 0, not {shown(fields)}")
    return KnownLog(*fields)


def known_logs_from_wire(rows: Any) -> tuple[tuple[int, KnownLog], ...]:
    """Return pairs of a member id and its log. Raises ValueError."""
    if type(rows) is not list or not all(type(row) is list and row and type(row[0]) is int for row in rows):
        raise ValueError(f"known logs must be lists that start with a member id, not {shown(rows)}")
    return tuple((id, known) for id, *fields in rows if (known := known_log_from_wire(fields)) is not None)


def lacks_entries(known: KnownLog, term: int, last_index: int) -> bool:
    """Return whether a log that ends at ``last_index``, of a member in ``term``, lacks acknowledged entries.

    ``match`` doesn't count if the member's term is later than the leader's. A newer leader may have removed entries
    that were not committed. Marks are always committed.
    """
    if known.marked > last_index:
        return True
    return known.match > 0 and (term < known.term or (term == known.term and last_index < known.match))


class KnownLogs:
    """What this member knows about the logs of the others. It also writes this member's marks.

    ``logged`` are the marks that were in the log when the member started. They count even if they aren't committed.
    """

    def __init__(
        self,
        node: RawNode,
        state: Callable[[], ReplicatedState],
        mark_every: float,
        submit: Callable[[str, int, Request, Callable[..., None]], None],
        logged: dict[int, int],
    ) -> None:
        self._node = node
        self._state = state
        self._mark_every = mark_every
        self._submit = submit
        self._logged = logged
        self._next_mark = 0.0
        self._is_marking = False

    def of(self, member: Member) -> KnownLog:
        node, log = self._node, self._acknowledged_by(member.id)
        configuration = node.configuration
        known = {one.name: one.id for one in (*configuration.learners, *configuration.outgoing, *configuration.voters)}
        if known.get(member.name, member.id) != member.id and node.commit >= node.configuration_index:
            return log._replace(marked=max(log.marked, node.configuration_index))  # another id replaced it there
        return log

    def _acknowledged_by(self, id: int) -> KnownLog:
        node = self._node
        marked = max(self._state().marks.get(id, 0), self._logged.get(id, 0))
        match = next((known.match for known in node.progress() if known.id == id), 0)
        return KnownLog(marked, match, node.term if node.leads else 0)

    def of_name(self, name: str) -> tuple[tuple[int, KnownLog], ...]:
        """Return the id and the log of each member with this name. There are two while one replaces the other."""
        configuration = self._node.configuration
        members = dict.fromkeys((*configuration.voters, *configuration.outgoing, *configuration.learners))
        return tuple((member.id, self._acknowledged_by(member.id)) for member in members if member.name == name)

    def proof_of_loss(self, logs: Iterable[tuple[int, KnownLog]]) -> KnownLog | None:
        """Return the one of a peer's ``logs`` that shows that this member lacks entries, or None."""
        node = self._node
        known = dict(logs).get(node.id)
        return known if known is not None and lacks_entries(known, node.term, node.last_index) else None

    def tick(self, now: float) -> None:
        """Propose a mark if the log has grown, and the last mark has ended and is old enough."""
        state, own = self._state(), self._node.id
        if not self._is_marking and now >= self._next_mark and state.last_change_index > state.marks.get(own, 0):
            self._next_mark = now + self._mark_every
            self._is_marking = True
            self._submit("", 0, Request(EntryType.MARK, msgpack.packb(state.index)), self._marked)

    def _marked(self, _result: object, _error: object) -> None:
        self._is_marking = False  # a mark that failed is proposed again


def marks_in(entries: Iterable[Entry]) -> dict[int, int]:
    """Return the newest mark of each member in these entries."""
    marks = {}
    for _, _, kind, payload in entries:
        proposal = first_proposal(payload) if kind != EntryKind.CONFIGURATION else None
        if proposal is not None and proposal.requests[0].type is EntryType.MARK:
            marks[proposal.origin] = unpack(proposal.requests[0].body)
    return marks


class LogVerification:
    """Collects the answers of the other members after a restart.

    ``take_part`` is called once: after the answer of a leader, after the answers of all ``others``, or ``timeout``
    seconds after the first answer. If an answer shows that the log lacks entries, ``withdraw`` is called, even after
    ``take_part``. ``leave`` follows as soon as a leader answers, because only a leader can replace this member.
    """

    def __init__(
        self,
        runtime: Runtime,
        node: RawNode,
        others: Iterable[str],
        timeout: float,
        take_part: Callable[[], None],
        withdraw: Callable[[], None],
        leave: Callable[[], None],
    ) -> None:
        self.problem = ""  # which entries are missing, and which member knows it
        self._runtime = runtime
        self._node = node
        self._unanswered = set(others)
        self._timeout = timeout
        self._take_part = take_part
        self._withdraw = withdraw
        self._leave = leave
        self._timer: Timer | None = None
        self._takes_part = False

    @property
    def waits_for(self) -> str:
        """A sentence for users; empty while the member takes part."""
        unanswered = ", ".join(sorted(self._unanswered))
        if self.problem:
            advice = f"; start {unanswered}" if unanswered else ""
            return f"{self.problem}. Waiting for a leader that replaces this member by a new one{advice}"
        return "" if self._takes_part else f"waiting for {unanswered} to report how far this member's log reached"

    def asks(self, peer: str) -> bool:
        """Return whether the answer of ``peer`` still matters.

        Before the member takes part, it asks every peer, because the leader may be too new to appear in this member's
        log.
        """
        return bool(self.problem) or not self._takes_part or peer in self._unanswered

    def answered(self, peer: str, known: KnownLog) -> None:
        """Process the answer of ``peer``."""
        node = self._node
        self._unanswered.discard(peer)
        if not self.problem and lacks_entries(known, node.term, node.last_index):
            reached = f"{known.match} in term {known.term}" if known.match > known.marked else str(known.marked)
            self.problem = (
                f"the data directory is an old copy: its log ends at index {node.last_index} in term {node.term}, but "
                f"{peer} knows that it reached {reached}"
            )
            self.stop()
            self._withdraw()
        if self.problem:
            if known.term:
                self._leave()
            return
        if known.term or not self._unanswered:
            self._begin()
        elif self._timer is None:
            self._timer = self._runtime.call_later(self._timeout, self._begin)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _begin(self) -> None:
        if not self._takes_part:
            self._takes_part = True
            self._take_part()
