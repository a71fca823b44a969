"""The invariants (invariants) of a group, checked after every event. They extend figure 3 of the Raft paper.

- A term has at most one leader. Its log contains everything that earlier terms committed.
- Entries with the same index and term have the same content and the same previous term (log matching).
- A committed entry never changes. The commit index and the applied index of a process never decrease.
- A leader commits only up to an entry of its own term that a quorum has on disk.
- A member id votes once in a term. After a restart, a member still has its vote and all acknowledged entries.
- Configurations change one at a time, through a joint configuration if the majorities might not overlap.
- The state hash, the answer and the result of a query depend only on the index.
- Log time decreases only at the command of an administrator. ``clock_invariants`` has further invariants about time.
- A request that failed with Unavailable is never executed.
- The version of the state machine is raised only when all members support it. A new group starts with that of
  its first leader.
- After every entry, an order book is well formed and its quantities add up. Trade ids have no gaps, and the invariants
  of accounts hold (``support.book.event_invariants``).

A recovery from a lost majority starts a new incarnation. Only the entries in the survivor's log remain binding.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import msgspec

from orderbook.book import Assets, OrderBook, Pairs
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.raft import Configuration, Entry, EntryKind, Outgoing, RaftRole, RawNode, Ready, decode_configuration
from raftgroup.raft.messages import AppendReply, Vote, VoteReply
from raftgroup.sessions.envelope import COMMAND_TYPES, EntryType
from raftgroup.sessions.errors import GroupError, Unavailable
from raftgroup.sessions.state import Result, digest_of
from support.book.event_invariants import Audit, names_of
from support.book.invariants import Ledger, check_structure
from support.simulation.clock_invariants import ClockInvariants, InvariantBroken
from support.simulation.machine import Observe
from support.simulation.runtime import Clock

__all__ = ["InvariantBroken", "Invariants", "WatchedReplica"]


class Content(NamedTuple):
    previous_term: int | None
    kind: int
    digest: bytes


class WatchedReplica:
    """The last observed state of a replica, from its start until its end."""

    def __init__(self, name: str, replica: Replica) -> None:
        self.name = name
        self.replica = replica
        self.term = replica.node.term
        self.commit = replica.node.commit
        self.applied = replica.state.index
        self.led = 0  # newest term in which it was seen to lead
        self.took_part = False
        self.results: list[Result] = []  # of the entry that is being applied
        self._state: ReplicatedState | None = None
        self._record_results()
        replica.on_change.append(self._record_results)

    def _record_results(self) -> None:
        if self._state is self.replica.state:
            return
        self._state, self.results = self.replica.state, []
        execute = self._state.execute

        def recorded() -> Iterator[Result]:
            for result in execute():
                self.results.append(result)
                yield result

        self._state.execute = recorded  # type: ignore[method-assign]


class Promise(NamedTuple):
    """The vote and the highest acknowledgement that a member sent in a term."""

    term: int = 0
    vote: int = 0
    index: int = 0


class Invariants:
    def __init__(
        self,
        note: Callable[[str, str], None],
        now: Callable[[], float],
        version_of: Callable[[str], int],
        clock_of: Callable[[str], Clock],
    ) -> None:
        """``version_of(name)`` returns the highest version of the state machine that a node supports."""
        self.clocks = ClockInvariants(now, clock_of)
        self.note = note
        self.copied: set[str] = set()  # machines that run as the same member; see ``copies``
        self.is_delivered: Callable[[str, Replica, Outgoing], bool] = lambda machine, replica, outgoing: True
        self.recovered_at = 0.0  # time of the recovery from a lost majority; 0 without one
        self._now = now
        self.incarnation = b""
        self.kept = 0  # last committed index that survived the recovery
        self._recovery_index = 0  # index of the configuration that the recovery appended
        self._version_of = version_of
        self._ledger: Ledger | None = Ledger()
        self._audit = Audit()
        self.leaders: dict[int, int] = {}  # term -> member
        self.committed: dict[int, int] = {}  # index -> term of the entry
        self._committed_in: dict[int, int] = {}  # index -> term in which it was committed
        self.last_committed = 0
        self.answers: dict[int, Applied] = {}  # index -> result on the first member that applied it
        self.results: dict[int, dict[bytes, Result]] = {}  # by index and by the digest of an executed batch
        self._packed_results: dict[int, bytes] = {}
        self.observations: dict[int, Any] = {}  # index -> what a reader sees there
        self.configurations: list[tuple[int, Configuration]] = []  # committed ones, in order
        self.entries: Counter[str] = Counter()  # statistics: applied entries by type
        self.events: Counter[str] = Counter()  # statistics: events of the order book
        self._contents: dict[tuple[int, int], Content] = {}
        self._hashes: dict[int, int] = {}
        self._earlier_hashes: dict[bytes, dict[int, int]] = {}  # by incarnation
        self._empty_hash = 0
        self._newest: Applied | None = None
        self._promises: dict[int, Promise] = {}
        self._ran: set[tuple[int, int]] = set()  # (member, number) of proposals that were applied
        self._denied: set[tuple[int, int]] = set()  # of proposals that ended as Unavailable

    # --- replicas -----------------------------------------------------------------------------------------------------

    def begin(self, name: str, replica: Replica) -> WatchedReplica:
        """Start to watch a replica that was just created from its disk."""
        node = replica.node
        log = node._state.log
        if self.incarnation not in (b"", replica.identity.incarnation):
            self._start_incarnation(name, node)
        self.incarnation = replica.identity.incarnation
        self._entries_seen(log.entries(log.first_index, log.last_index), log.term_at(log.first_index - 1))
        watched = WatchedReplica(name, replica)
        if not replica.state.index:
            self._empty_hash = replica.state.state_hash
        make_ready = node.ready

        def ready() -> Ready:
            work = make_ready()
            self._check_ready(watched, work)
            return work

        node.ready = ready  # type: ignore[method-assign]
        replica.on_applied.append(lambda applied: self._applied(watched, applied))
        end = replica.proposals._end

        def end_watched(number: int, error: GroupError) -> None:
            if isinstance(error, Unavailable) and number in replica.proposals._sent:
                self._record_unavailable(watched, number, error)
            end(number, error)

        replica.proposals._end = end_watched  # type: ignore[method-assign]
        return watched

    def _check_restart(self, name: str, node: RawNode) -> None:
        """Check that a restarted member still has its term, its vote and its acknowledged entries."""
        promise = self._promises.get(node.id, Promise())
        if node.term < promise.term:
            raise InvariantBroken(f"{name} was in term {promise.term} and restarts in {node.term}")
        if node.term == promise.term:
            if promise.vote not in (0, node.vote):
                raise InvariantBroken(f"{name} voted for {promise.vote} in {node.term} and restarts with {node.vote}")
            if node.last_index < promise.index:
                raise InvariantBroken(f"{name} acknowledged {promise.index} and restarts with {node.last_index}")

    def _start_incarnation(self, name: str, survivor: RawNode) -> None:
        """After a recovery, discard the entries that are missing or different in the survivor's log."""
        self.recovered_at = self._now()
        self._earlier_hashes[self.incarnation] = dict(self._hashes)
        first, last = survivor.first_index, survivor.last_index - 2  # the recovery itself appended two
        kept = min(last, self.last_committed)
        for index in range(first, kept + 1):
            if survivor.term_at(index) != self.committed[index]:
                kept = index - 1
                break
        self.note(name, f"is the survivor: {kept} of {self.last_committed} committed entries are kept")
        self.kept, self.last_committed, self._recovery_index = kept, kept, last + 1
        for by_index in (self.committed, self._committed_in, self.answers, self.observations, self._hashes):
            for index in [index for index in by_index if index > kept]:
                del by_index[index]  # type: ignore[attr-defined]
        self._contents = {place: content for place, content in self._contents.items() if place[0] <= kept}
        self._promises.clear()
        self._ran.clear()
        self._denied.clear()
        self.leaders.clear()
        self.configurations.clear()
        self._newest = None
        self._ledger = None
        self.clocks.start_incarnation()

    def _record_unavailable(self, watched: WatchedReplica, request: int, error: Unavailable) -> None:
        place = (watched.replica.node.id, request)
        self._denied.add(place)
        if place in self._ran:
            raise InvariantBroken(f"{watched.name} returns {error!r} for request {request}, which was executed")

    def _check_ready(self, watched: WatchedReplica, work: Ready) -> None:
        if work.entries:
            first = work.entries[0].index
            self._entries_seen(work.entries, watched.replica.node.term_at(first - 1))
            self.clocks.written(watched.name, watched.replica, work.entries)
        messages = [each for each in work.messages if self.is_delivered(watched.name, watched.replica, each)]
        for _, message in messages:
            if isinstance(message, AppendReply) and not message.rejected:
                self._promised(watched, Promise(message.term, 0, message.index))
            elif isinstance(message, Vote):
                self._promised(watched, Promise(message.term, watched.replica.node.id))
        for to, message in messages:
            if isinstance(message, VoteReply) and message.granted:
                self._promised(watched, Promise(message.term, to))

    def _entries_seen(self, entries: tuple[Entry, ...], before: int | None) -> None:
        for entry in entries:
            content = Content(before, entry.kind, digest_of(entry.payload))
            known = self._contents.setdefault((entry.index, entry.term), content)
            if known[1:] != content[1:] or (None not in (before, known.previous_term) and known != content):
                raise InvariantBroken(f"two entries at {entry.index} of term {entry.term}: {known} and {content}")
            if known.previous_term is None:
                self._contents[entry.index, entry.term] = content
            before = entry.term

    def _promised(self, watched: WatchedReplica, new: Promise) -> None:
        member = watched.replica.node.id
        old = self._promises.get(member, Promise())
        if new.term > old.term:
            self._promises[member] = new
        elif new.term == old.term:
            if new.vote and old.vote not in (0, new.vote):
                raise InvariantBroken(f"{watched.name} votes for {old.vote} and {new.vote} in term {new.term}")
            self._promises[member] = Promise(new.term, new.vote or old.vote, max(new.index, old.index))

    # --- each event ---------------------------------------------------------------------------------------------------

    def check(self, watched: WatchedReplica) -> None:
        """Check the invariants after an event of this member."""
        replica = watched.replica
        node = replica.node
        if replica.phase in (Phase.QUARANTINED, Phase.HALTED):
            raise InvariantBroken(f"{watched.name} is {replica.phase}: states differ")
        if not watched.took_part and replica.phase is Phase.MEMBER and watched.name not in self.copied:
            watched.took_part = True
            self._check_restart(watched.name, node)
        if node.term < watched.term:
            raise InvariantBroken(f"the term of {watched.name} goes back from {watched.term} to {node.term}")
        watched.term = node.term
        if node.role is RaftRole.LEADER and watched.led != node.term:
            watched.led = node.term
            self._leads(watched)
        if node.commit != watched.commit:
            self._commit_moved(watched)
        if replica.state.index != watched.applied:
            self._applied_moved(watched)
        if node.has_ready() and not replica._turn_scheduled and replica.phase not in (Phase.STOPPED, Phase.OUTDATED):
            raise InvariantBroken(f"{watched.name} has pending Raft work but no scheduled turn")
        if (leader := node._roles.leader) is not None and not node.has_ready():
            for follower, progress in leader._followers:
                if progress.may_send(node.last_index, leader._announced):
                    raise InvariantBroken(f"{watched.name} could send to {follower}, but reports no pending work")

    def _leads(self, watched: WatchedReplica) -> None:
        node = watched.replica.node
        self.note(watched.name, f"leads in term {node.term}, last {node.last_index}, committed {node.commit}")
        leader = self.leaders.setdefault(node.term, node.id)
        if leader != node.id:
            raise InvariantBroken(f"two leaders in term {node.term}: {leader} and {node.id}")
        for index in range(node.first_index, self.last_committed + 1):
            if self._committed_in[index] < node.term and node.term_at(index) != self.committed[index]:
                raise InvariantBroken(
                    f"{watched.name} leads in {node.term} with term {node.term_at(index)} at {index}; "
                    f"{self.committed[index]} was committed there"
                )

    def _commit_moved(self, watched: WatchedReplica) -> None:
        node = watched.replica.node
        if node.commit < watched.commit:
            raise InvariantBroken(
                f"the commit index of {watched.name} goes back from {watched.commit} to {node.commit}"
            )
        for index in range(max(watched.commit + 1, node.first_index), node.commit + 1):
            term = node.term_at(index)
            assert term is not None
            known = self.committed.setdefault(index, term)
            if known != term:
                raise InvariantBroken(f"{watched.name} commits {index} of term {term}; it was committed with {known}")
            if index > self.last_committed:
                self._first_committed(index, term, watched)
        if node.role is RaftRole.LEADER:
            self._check_quorum(watched)
        watched.commit = node.commit

    def _check_quorum(self, watched: WatchedReplica) -> None:
        """Check that a quorum supports the new commit index of a leader."""
        node = watched.replica.node
        if node.term_at(node.commit) != node.term:
            raise InvariantBroken(f"{watched.name} commits {node.commit} of an earlier term by counting")
        configuration = node.configuration
        for voters in (configuration.voters, configuration.outgoing):
            have = sum(self._has(node, member.id) for member in voters)
            if voters and have <= len(voters) // 2:
                raise InvariantBroken(
                    f"{watched.name} commits {node.commit}, which {have} of {len(voters)} have on disk"
                )

    def _has(self, leader: RawNode, member: int) -> bool:
        """Return whether a member has reported the leader's commit index as durable."""
        if member == leader.id:
            return leader.stable_index >= leader.commit
        promise = self._promises.get(member, Promise())
        return promise.term > leader.term or (promise.term == leader.term and promise.index >= leader.commit)

    def _first_committed(self, index: int, term: int, watched: WatchedReplica) -> None:
        if index != self.last_committed + 1:
            raise InvariantBroken(f"{watched.name} commits {index} when {self.last_committed} was the last")
        self.last_committed = index
        self._committed_in[index] = watched.replica.node.term
        log = watched.replica.node._state.log
        (entry,) = log.entries(index, index)
        if entry.kind == EntryKind.CONFIGURATION:
            self._configuration_committed(index, decode_configuration(entry.payload))

    def _configuration_committed(self, index: int, new: Configuration) -> None:
        self.note("group", f"configuration at {index}: {_describe(new)}")
        if self.configurations and index > self._recovery_index:
            _, old = self.configurations[-1]
            if old.outgoing and (new.outgoing or new.voters != old.voters):
                raise InvariantBroken(f"the joint configuration is left for another one at {index}")
            if not old.outgoing and new.outgoing and new.outgoing != old.voters:
                raise InvariantBroken(f"the joint configuration at {index} isn't joint with the one before")
            if not old.outgoing and not new.outgoing and len(set(old.voters) ^ set(new.voters)) > 1:
                raise InvariantBroken(f"more than one voter changes at {index} without a joint configuration")
        self.configurations.append((index, new))

    def _applied_moved(self, watched: WatchedReplica) -> None:
        state = watched.replica.state
        if state.index < watched.applied:
            raise InvariantBroken(
                f"the applied index of {watched.name} goes back from {watched.applied} to {state.index}"
            )
        if state.index > self.last_committed:
            raise InvariantBroken(f"{watched.name} applied {state.index}; only {self.last_committed} is committed")
        watched.applied = state.index
        if not state.is_within_entry:
            self._same_hash(watched, state.index, state.state_hash)

    def _applied(self, watched: WatchedReplica, applied: Applied) -> None:
        """Check the entry that this member has just applied."""
        state, index = watched.replica.state, applied.log_index
        for proposal in applied.proposals:
            place = (proposal.origin, proposal.number)
            self._ran.add(place)
            if place in self._denied:
                raise InvariantBroken(f"{place} is executed at {index}, although it failed with Unavailable")
        results, watched.results = watched.results, []
        packed = _packed(applied, results)
        first = self.answers.setdefault(index, applied)
        if first is applied:
            self._packed_results[index] = packed
            self._record_batches(state, applied, results)
            self.observations[index] = state.machine.query(Observe())
            is_set = applied.type == EntryType.SET_LOG_TIME_BACK
            if self._newest is not None and self._newest.now_ms > applied.now_ms and not is_set:
                raise InvariantBroken(f"log time goes back from {self._newest.now_ms} to {applied.now_ms} at {index}")
            self._newest = applied
            (entry,) = watched.replica.node._state.log.entries(index, index)
            self.clocks.applied(applied, results, entry.payload, state)
            self._check_machine(watched, applied)
        elif self._packed_results[index] != packed:
            raise InvariantBroken(f"{watched.name} has {applied} and {results} at {index}; another had {first}")
        self._same_hash(watched, index, state.state_hash)

    def _record_batches(self, state: ReplicatedState, applied: Applied, results: list[Result]) -> None:
        executed = [each for each in results if applied.type in COMMAND_TYPES and not (each.outcome or each.replayed)]
        runs = state.machine.runs[-len(executed) :] if executed else []  # type: ignore[attr-defined]
        self.results[applied.log_index] = {run.digest: result for run, result in zip(runs, executed, strict=True)}
        self.entries["of several proposals"] += len(applied.proposals) > 1
        self.entries["with joined requests"] += len(results) > len(applied.proposals)

    def _check_machine(self, watched: WatchedReplica, applied: Applied) -> None:
        """Check the state machine. One member is enough, because all states are equal."""
        self.entries[EntryType(applied.type).name.lower()] += 1
        if applied.type == EntryType.SET_MACHINE_VERSION and len(self.answers) > 1:
            self._version_is_known(watched, applied.log_index)
        machine = getattr(watched.replica.state.machine, "inner", None)
        if isinstance(machine, OrderBook):
            check_structure(machine)
            if machine.accounts and machine.query(Assets()) is None and machine.query(Pairs()):
                raise InvariantBroken("the group has defined a pair before it enabled its accounts")
            self.events.update(name for event in applied.events for name in names_of(event))
            if self._ledger is not None:
                self._ledger.follow([tuple(event) for event in applied.events])
                self._ledger.check(machine)
                self._audit.check(machine, applied.events)

    def _version_is_known(self, watched: WatchedReplica, index: int) -> None:
        version = watched.replica.state.machine_version
        configuration = watched.replica.node._state.configurations.at(index).configuration
        for member in (*configuration.voters, *configuration.outgoing, *configuration.learners):
            if self._version_of(member.name) < version:
                raise InvariantBroken(f"version {version} is in force at {index}; {member.name} doesn't support it")

    def _same_hash(self, watched: WatchedReplica, index: int, own: int) -> None:
        known = self._hashes.setdefault(index, own)
        if known != own:
            raise InvariantBroken(f"{watched.name} has state hash {own:x} at {index}; another had {known:x}")

    # --- used by the final checks -------------------------------------------------------------------------------------

    def hash_at(self, incarnation: bytes, index: int) -> int:
        """Return the state hash after ``index``. Raft's own entries don't change it."""
        hashes = self._earlier_hashes.get(incarnation, self._hashes)
        return next((hashes[known] for known in range(index, 0, -1) if known in hashes), self._empty_hash)

    def observed(self, index: int) -> Any:
        """Return the result of ``Observe`` after ``index``. Raft's own entries don't change it."""
        while index not in self.observations:
            if index == 0:
                return None
            index -= 1
        return self.observations[index]


def _packed(applied: Applied, results: list[Result]) -> bytes:
    """Return an entry's effects in a comparable form. They are packed because a snapshot turns tuples into lists."""
    return msgspec.msgpack.encode(
        [msgspec.structs.replace(each, events=list(each.events)) for each in (applied, *results)]
    )


def _describe(configuration: Configuration) -> str:
    parts = [f"{part} {','.join(member.name for member in members)}" for part, members in _parts(configuration)]
    return "; ".join(parts)


def _parts(configuration: Configuration) -> list[tuple[str, Any]]:
    return [(part, members) for part, members in configuration._asdict().items() if members]
