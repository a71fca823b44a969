"""One member of a group, with all that a server needs: commands, queries, recovery, and the state of its parts.

Programs that only replicate a state machine use ``api.group.Group``, which wraps it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from enum import Enum
from typing import Any, NamedTuple, Protocol

from raftgroup.groups.frames import FrameKind
from raftgroup.groups.identity import MAX_MEMBER_ID
from raftgroup.groups.lifecycle.lifecycle import GroupSetup, Membership
from raftgroup.groups.lifecycle.recovery import (
    ASK_SECONDS,
    Note,
    RecoveryRefused,
    check_request,
    is_repeated,
    longer_logs,
    recovered_identity,
)
from raftgroup.groups.lifecycle.source import Source
from raftgroup.groups.local import LocalTransport
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.raft import Configuration, Entry, HardState, Member, encode_configuration
from raftgroup.runtime import Conditions, run_on
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.envelope import MAX_BODY_BYTES
from raftgroup.sessions.errors import (
    CommandFailed,
    GroupError,
    MemberStopped,
    NotBootstrapped,
    OutcomeUnknown,
    Unavailable,
)
from raftgroup.sessions.state import Result
from raftgroup.state_machine import ByteStateMachine, RawEvent
from raftgroup.storage import Health, Identity, StorageStatistics, Store, add_ancestor, ancestors, set_aside
from raftgroup.tracing import Tracer

BATCH_COMMANDS = 1000
Sequenced = list[tuple[tuple[int, int], RawEvent]]  # the events of one command, each with its sequence


class Consistency(Enum):
    """How recent the state of a query must be."""

    STRONG = "strong"  # linearizable: sees everything that was answered before the query, on any member
    WEAK = "weak"  # the present state of this member, which may be outdated


class QueryResult(NamedTuple):
    """``at`` is the log index of the state that was read."""

    value: Any
    at: int


class Archiving(Protocol):
    """What a member needs from ``archive.writer.Archiver``."""

    def hurry(self, index: int) -> None: ...

    async def fence_for_recovery(self, replica: Replica, successor: bytes, force: bool) -> str: ...


class GroupMember:
    """One member of a group. Create it with ``open``, and call all methods on its event loop."""

    def __init__(self, setup: GroupSetup) -> None:
        self.setup = setup
        self.on_applied: list[Callable[[Applied], None]] = []
        self.on_skipped: list[Callable[[Entry], None]] = []  # after a no-op or a configuration
        self.on_change: list[Callable[[], None]] = []
        self.archiver: Archiving | None = None
        self.explain: Callable[[], str] = lambda: self.waits_for  # what prevents progress, for the messages of errors
        self._runtime = setup.runtime
        self._conditions = Conditions()
        self._session: SessionClient | None = None
        self._unanswered: set[asyncio.Future[list[Sequenced]]] = set()  # batches; cancelled if the call has ended
        self._membership: Membership | None = None
        self._reentering = asyncio.Lock()  # held while the old membership ends, and the next one isn't there yet
        self._recovering: tuple[Member, int, int] | None = None  # the request in progress
        self._recovery_lock = asyncio.Lock()
        self._early_calls = 0  # calls of ``execute_many`` that wait in ``_until_declared``
        self._closed = False
        self._failure: BaseException | None = None

    # --- opening and closing ------------------------------------------------------------------------------------------

    @classmethod
    async def open(cls, setup: GroupSetup) -> GroupMember:
        """Start a member with the data in ``setup.directory``. It isn't online yet; see ``when``.

        Raises what ``Store.open`` raises if the directory is in use or damaged.
        """
        group = cls(setup)
        group._membership = await Membership.enter(setup, group._entered, group._leave)
        return group

    async def close(self) -> None:
        """Stop sending and answering. Requests in progress raise an error. The directory can be opened again."""
        self._end_requests()
        async with self._reentering:
            if self._membership is not None:
                await self._membership.close()

    async def stop_with_snapshot(self) -> Exception | None:
        """Stop, and write a snapshot of the last state. Return why that failed. ``close`` is still needed."""
        self._end_requests()
        async with self._reentering:
            return await self.replica.stop_with_snapshot() if self.replica is not None else None

    def fail(self, error: BaseException) -> None:
        """Stop after an unexpected error. Waiting and later calls raise MemberStopped. ``close`` is still needed."""
        self._failure = error
        if self.replica is not None:
            self.replica.stop()
        self._end_requests()

    def _end_requests(self) -> None:
        if not self._closed:
            self._closed = True
            if self._session is not None:
                self._session.close()
            self._conditions.fail(self._why_stopped())

    def _why_stopped(self) -> GroupError:
        return Unavailable("stopped") if self._failure is None else MemberStopped(self._failure)

    def _with_cause(self, error: BaseException) -> BaseException:
        """Return the error for a request that has ended with ``error``, perhaps because this member has failed."""
        if self._failure is not None:
            return MemberStopped(self._failure)
        if type(error) is Unavailable and error.args == (error.reason,) and not self._closed:
            return Unavailable(error.reason, self._explained("not executed, and safe to retry"))
        return error

    def _explained(self, message: str) -> str:
        return f"{message}; {why}" if (why := self.explain()) else message

    def _too_late(self, what: str) -> Unavailable:
        return Unavailable("deadline", self._explained(f"the query timed out while it waited for {what}"))

    async def resign(self, timeout: float) -> None:
        """If this member is the leader, transfer the leadership, and wait for at most ``timeout`` seconds."""
        replica = self.replica
        if replica is None or not replica.leads or not replica.transfer_leadership():
            return
        with suppress(TimeoutError, Unavailable):  # Unavailable: the group was closed meanwhile
            await self._conditions.until(lambda: not replica.leads, timeout, "another leader")

    # --- recovery from a lost majority --------------------------------------------------------------------------------

    async def recover(
        self, survivor: Member, last_term: int, last_index: int, principal: str = "", force: bool = False
    ) -> bytes:
        """Recover from a lost majority, with this member as the only voter. Return the new incarnation.

        The module ``recovery`` describes the procedure. A request can be repeated, during the recovery or later, and
        returns the same incarnation. Raises RecoveryRefused and NotBootstrapped. If the member is stopped meanwhile,
        raises Unavailable if nothing has changed yet, and OutcomeUnknown otherwise. ``principal`` is the caller's name
        for the audit trail. ``force`` continues if the archive can't be fenced or read, or has more than this log.
        """
        request = (survivor, last_term, last_index)
        if self._recovering not in (None, request):
            raise RecoveryRefused("another recovery is in progress")
        self._recovering = request
        async with self._recovery_lock:  # a repeated request finds the recovery completed
            self._recovering = request
            try:
                return await self._recover(*request, principal, force)
            finally:
                self._recovering = None

    async def _recover(self, survivor: Member, last_term: int, last_index: int, principal: str, force: bool) -> bytes:
        membership, replica = self._membership, self._member()
        if membership is None or self._reentering.locked():
            raise NotBootstrapped("the group is being opened")
        node, identity = replica.node, membership.identity
        if is_repeated(identity, await self.ancestors(), survivor, last_term, last_index):
            return identity.incarnation
        own, end = Member(identity.name, identity.member_id), (node.last_term, node.last_index)
        check_request(own, survivor, end, (last_term, last_index), bool(node.leader))
        await self._ask_for_log_ends(membership, replica)
        check_request(own, survivor, (node.last_term, node.last_index), end, bool(node.leader))  # again, after the wait
        longer = longer_logs(membership.log_ends, end)
        if longer:
            raise RecoveryRefused(f"the log of {', '.join(longer)} is longer than this one")
        first = min([own.name, *(name for name, other in membership.log_ends.items() if other == end)])
        if first != own.name and not self.setup.has_operator:  # both might be recovering now
            raise RecoveryRefused(f"{first} has the same log, and its name comes first; recover there instead")
        new_id = self._runtime.random.randrange(1, MAX_MEMBER_ID)
        configuration = encode_configuration(Configuration((Member(identity.name, new_id),)))
        recovered = recovered_identity(identity, end, new_id, configuration)
        forced = "" if replica.state.archive.branch is None else "this member has no access to the archive of its group"
        if self.archiver is not None:
            forced = await self.archiver.fence_for_recovery(replica, recovered.incarnation, force)
            check_request(own, survivor, (node.last_term, node.last_index), end, bool(node.leader))
        elif forced and not force:
            raise RecoveryRefused(f"{forced}; configure it, or force the recovery")
        replica.stop()
        await self._remember_ancestor(identity.incarnation, recovered.incarnation)
        if self._closed:
            raise Unavailable("stopped")
        await self._write_identity(membership, recovered, HardState(node.term + 1, 0, node.commit))
        await self._reenter(move_directory_aside=False, note=Note(principal, forced))
        return recovered.incarnation

    async def _write_identity(self, membership: Membership, identity: Identity, hard_state: HardState) -> None:
        durable = asyncio.Event()

        def on_durable() -> None:
            durable.set()
            self._conditions.check()

        membership.store.change_identity(identity, hard_state, on_durable)
        try:
            await self._conditions.until(durable.is_set, None, "the new identity")
        except Unavailable as error:  # the group was closed meanwhile
            raise OutcomeUnknown("the member stopped while it wrote its new identity") from error

    async def ancestors(self) -> tuple[bytes, ...]:
        """Return the earlier incarnations of the data directory."""
        worker = self._runtime.worker("ancestors")
        try:
            return await run_on(worker, lambda: ancestors(self.setup.filesystem, self.setup.directory))
        finally:
            worker.close()

    async def _remember_ancestor(self, old: bytes, new: bytes) -> None:
        """Allow this directory to be opened with the old incarnation, until the new one is configured."""
        setup = self.setup
        worker = self._runtime.worker("ancestors")
        await run_on(worker, lambda: add_ancestor(setup.filesystem, setup.directory, old))
        worker.close()
        if setup.options.incarnation:
            self.setup = setup._replace(options=setup.options._replace(incarnation=new))

    async def _ask_for_log_ends(self, membership: Membership, replica: Replica) -> None:
        membership.log_ends.clear()
        connected = self.setup.channel.peers()
        asked = []
        configuration = replica.node.configuration
        for member in (*configuration.voters, *configuration.outgoing, *configuration.learners):
            if member.name in connected and member.id != replica.node.id:
                asked.append(member.name)
                replica.transport.send(member.id, FrameKind.LOG_END_WANTED)
        with suppress(TimeoutError):
            await self._conditions.until(
                lambda: all(name in membership.log_ends for name in asked), ASK_SECONDS, "the ends of logs"
            )

    # --- changing from one membership to the next ---------------------------------------------------------------------

    async def _reenter(self, move_directory_aside: bool, note: Note | None = None) -> None:
        """End this membership and start the next one, with the same channel.

        A removed member waits until it is added to the same group again. It never starts another group.
        """
        if self._closed or self._reentering.locked() or self._membership is None:
            return
        async with self._reentering:
            if self._session is not None:
                self._session.close()
                self._session = None
            left = self._membership
            incarnation = left.superseded_by or left.identity.incarnation
            await left.close()
            if left.replica is not None:
                await left.replica.snapshots.wait_idle()
            setup = self.setup
            if move_directory_aside:
                setup = setup._replace(options=setup.options._replace(incarnation=incarnation))
                worker = self._runtime.worker("set aside")
                await run_on(worker, lambda: set_aside(setup.filesystem, setup.directory, incarnation))
                worker.close()
            if not self._closed:
                self._membership = await Membership.enter(setup, self._entered, self._leave, note)
        self._changed()

    def _entered(self, replica: Replica) -> None:
        replica.on_applied.append(self._applied)
        replica.on_change.append(self._changed)
        replica.on_skipped, replica.on_turn = self._skipped, self._turned
        self._changed()

    def _turned(self, replica: Replica) -> None:
        self._conditions.check()
        if replica.node.removed() and not self._reentering.locked():
            self._leave()

    def _leave(self) -> None:
        """Move the data directory aside, because the group continues without it, and return as a new member."""
        if not self._reentering.locked():
            self._runtime.spawn(self._reenter(move_directory_aside=True), "return as a new member")

    # --- state of this member -----------------------------------------------------------------------------------------

    @property
    def replica(self) -> Replica | None:
        """None while this node has no group."""
        return self._membership.replica if self._membership is not None else None

    @property
    def identity(self) -> Identity:
        return self._present_membership().identity

    @property
    def unassigned_nodes(self) -> dict[str, Member]:
        """Connected nodes without a group, by name. They can be added."""
        return self._present_membership().unassigned_nodes

    @property
    def other_incarnations(self) -> set[str]:
        """The names of the connected members that have the same key, but belong to another group."""
        return self._present_membership().other_incarnations

    @property
    def is_closed(self) -> bool:
        """Whether this member was closed, or has stopped after an error."""
        return self._closed

    def ask_for_members(self, voters: list[str], learners: list[str]) -> str:
        """Ask the leader for the next step towards these members. Return why it has rejected the last one, or ""."""
        return self._present_membership().ask_for_members(voters, learners)

    @property
    def frames_refused(self) -> int:
        """Frames that were malformed, of another incarnation, or for another member."""
        return self._present_membership().frames_refused

    @property
    def waits_for(self) -> str:
        """What prevents this node from taking part, as a sentence for users. Empty while it takes part."""
        return self._present_membership().waits_for

    @property
    def disk(self) -> Health:
        return self._present_membership().store.health

    @property
    def storage(self) -> StorageStatistics:
        return self._present_membership().store.statistics

    @property
    def store(self) -> Store:
        return self._present_membership().store

    @property
    def source(self) -> Source | None:
        """The source of the first state, while this node restores an archive or is a standby."""
        return self._membership.source if self._membership is not None else None

    @property
    def standby_state(self) -> ReplicatedState | None:
        """The state of the followed group, while this node is a standby that answers queries."""
        source = self.source
        return source.state if source is not None and source.is_standby else None

    @property
    def state(self) -> ReplicatedState | None:
        """The state that queries read: that of the member or of the standby."""
        replica = self.replica
        return replica.state if replica is not None else self.standby_state

    @property
    def machine(self) -> ByteStateMachine:
        """The present state machine. It is another object after a snapshot was installed."""
        state = self.state
        return state.machine if state is not None else self.setup.machine

    @property
    def tracer(self) -> Tracer | None:
        return self.setup.tracer

    @property
    def is_online(self) -> bool:
        """Whether this member follows a leader and has caught up with the log."""
        return self.replica is not None and self.replica.is_online

    @property
    def is_readable(self) -> bool:
        """Whether this member has applied what it had before it started, so that it answers weak queries."""
        return self.replica is not None and self.replica.is_readable

    @property
    def leader(self) -> str | None:
        """The name of the known leader."""
        replica = self.replica
        if replica is None or not replica.leader or self._closed:
            return None
        return replica.transport.name_of(replica.leader)

    @property
    def applied_index(self) -> int:
        return self.replica.state.index if self.replica is not None else 0

    @property
    def safe_index(self) -> int:
        """The index up to which the entries survive every takeover that is not forced.

        Only these may have effects outside of the group. They are committed and, if the group has an archive, archived.
        It is 0 on a standby, in a copy for inspection, and in a demoted group. It is also 0 from the start of a member
        until ``confirm_archive``, because the member may have started from a backup of its volume.
        """
        replica = self.replica
        if replica is None or (archive := replica.state.archive).demotion is not None or archive.is_copy:
            return 0
        if archive.branch is None and self.archiver is None:
            return self.applied_index
        return archive.position.index if replica.continues_archive else 0

    def confirm_archive(self, replica: Replica) -> None:
        """Note that the archiver has found no fence, and no entry in the archive that the log of ``replica`` lacks."""
        replica.continues_archive = True
        self._conditions.check()

    def _present_membership(self) -> Membership:
        if self._membership is None:
            raise NotBootstrapped("the group is being opened")
        return self._membership

    def why_no_member(self) -> GroupError:
        """Return the error for a request that needs a member, while ``replica`` is None."""
        return NotBootstrapped(self.explain()) if self.standby_state is None else Unavailable("standby")

    def why_not_upgraded(self) -> str:
        """Return which members delay the activation of this member's code, as far as this member knows."""
        replica, declarations = self.replica, self._present_membership().declarations
        if replica is None:
            return ""
        own, configuration = replica.state.declaration_hash, replica.node.configuration
        members = (*configuration.voters, *configuration.outgoing, *configuration.learners)
        others = sorted({member.name for member in members} - {self.setup.name})
        reasons = []
        if differing := [name for name in others if declarations.get(name, 0) not in (0, own)]:
            reasons.append(f"other code runs on {', '.join(differing)}")
        if missing := [name for name in others if name not in self.setup.channel.peers()]:
            reasons.append(f"{', '.join(missing)} can't be reached (start or remove it)")
        return "; ".join(reasons) or "the leader activates it when all have run it for ReplicaOptions.upgrade_delay"

    def _member(self) -> Replica:
        if self.replica is None:
            raise self.why_no_member()
        return self.replica

    # --- commands and queries -----------------------------------------------------------------------------------------

    async def execute(self, command: Any, *, timeout: float = 30.0) -> Any:
        """Execute one command and return its result. Raises the same errors as ``execute_many``."""
        return (await self.execute_many([command], timeout=timeout))[0]

    async def execute_many(self, commands: Sequence[Any], *, timeout: float = 30.0) -> list[Any]:
        """Execute commands in order, each exactly once. Return the machine's ``result`` for each.

        The commands are sent in batches. If several batches fail, the first error is raised when all have ended. Raises
        RequestRejected, Unavailable, and OutcomeUnknown after ``timeout`` seconds without an answer. If a command is
        too large for a log entry, it raises ValueError and executes nothing.

        After the timeout or a cancellation, the batches are still sent until the group answers.
        """
        if self._closed:
            raise self._why_stopped()
        if self._member().state.self_checking is not None and (self._early_calls or not self.is_readable):
            timeout -= await self._until_declared(timeout)
        machine = self._member().state.machine
        if self._session is None:
            self._session = SessionClient(self._runtime, LocalTransport(self._member()))
        batches = list(_in_batches(machine, commands, BATCH_COMMANDS))
        futures = [self._submit(self._session, count, body) for count, body in batches]
        try:
            async with asyncio.timeout(timeout):
                answers = await asyncio.gather(*futures, return_exceptions=True)
        except TimeoutError as error:
            raise OutcomeUnknown(self._explained(f"no answer within {timeout} s")) from error
        events: list[Sequenced] = []
        for answer in answers:
            if isinstance(answer, BaseException):
                raise self._with_cause(answer)
            events += answer
        return _results_of(machine, events)

    async def _until_declared(self, timeout: float) -> float:
        """Wait until the state has the declaration by which commands are encoded. Return the seconds that this took."""
        began = self._runtime.monotonic()
        self._early_calls += 1
        try:
            if self.is_readable:
                await asyncio.sleep(0)  # the earlier calls were woken, and continue first
            await self.until(lambda: self.is_readable, timeout, "the log to be applied")
        except TimeoutError as error:
            raise Unavailable("not_online") from error
        finally:
            self._early_calls -= 1
        if self._closed:
            raise self._why_stopped()
        return self._runtime.monotonic() - began

    def _submit(self, session: SessionClient, count: int, body: bytes) -> asyncio.Future[list[Sequenced]]:
        future: asyncio.Future[list[Sequenced]] = asyncio.get_running_loop().create_future()

        def done(answer: Result | None, error: GroupError | None) -> None:
            self._unanswered.discard(future)
            if future.done():
                self._conditions.check()
            elif error is not None:
                future.set_exception(error)
            elif answer is not None:
                future.set_result(by_command(answer, count))

        self._unanswered.add(future)
        session.submit(count, body, done)
        return future

    async def query(
        self, query: Any, consistency: Consistency = Consistency.STRONG, *, min_index: int = 0, timeout: float = 10.0
    ) -> QueryResult:
        """Query the state machine.

        A strong query waits for the commands of calls that timed out or were cancelled, and then asks the leader for
        its commit index. A weak query returns at once, or when this member has applied ``min_index``. Pass the index of
        your own write to read it. Raises Unavailable after ``timeout`` seconds, and ValueError if the state machine
        doesn't know the query. A weak query without ``min_index`` raises Unavailable at once until ``is_readable``.

        A standby answers every query like a weak one, but doesn't wait for ``min_index``.
        """
        if self._unanswered and consistency is Consistency.STRONG:
            timeout -= await self._wait_for_abandoned(timeout)
        if self._closed:
            raise self._why_stopped()
        if self.setup.source is not None and (state := self.standby_state) is not None and state.index >= min_index:
            return QueryResult(state.machine.query(query), state.index)
        replica = self._member()
        if consistency is Consistency.STRONG:
            await self.catch_up(timeout)
        elif not replica.is_readable and not min_index:
            raise Unavailable("not_online")
        elif replica.state.index < min_index or not replica.is_readable:
            try:
                await self._conditions.until(
                    lambda: replica.state.index >= min_index and replica.is_readable,
                    timeout,
                    f"index {min_index} to be applied",
                )
            except TimeoutError as error:
                raise self._too_late(f"index {min_index}, and this member is at {replica.state.index}") from error
        await replica.between_entries()
        if replica.phase is Phase.RESTORING or replica.state.is_within_entry:
            raise self._with_cause(Unavailable(replica.phase.value))
        return QueryResult(replica.state.machine.query(query), replica.state.index)

    async def _wait_for_abandoned(self, timeout: float) -> float:
        """Wait until the batches of ended calls are answered. Return the seconds that this took."""
        abandoned, began = {batch for batch in self._unanswered if batch.cancelled()}, self._runtime.monotonic()
        try:
            await self._conditions.until(lambda: abandoned.isdisjoint(self._unanswered), timeout, "earlier commands")
        except TimeoutError as error:
            raise self._too_late("earlier commands of this member") from error
        return self._runtime.monotonic() - began

    async def between_entries(self) -> None:
        """Wait until no entry is partly applied. ``machine`` can then be read until the caller's next ``await``."""
        if self.replica is not None:
            await self.replica.between_entries()

    async def catch_up(self, timeout: float) -> None:
        """Wait until this member has applied all entries that are committed now. Raises Unavailable."""
        replica = self._member()
        future: asyncio.Future[GroupError | None] = asyncio.get_running_loop().create_future()

        def done(error: GroupError | None) -> None:
            if not future.done():
                future.set_result(error)

        replica.read(done, timeout)
        if (error := await future) is not None:
            if isinstance(error, Unavailable) and error.reason == "deadline":
                error = self._too_late("the latest state of the group")
            raise self._with_cause(error)

    # --- waiting ------------------------------------------------------------------------------------------------------

    async def until(self, predicate: Callable[[], bool], timeout: float | None, what: str) -> None:
        """Wait until ``predicate`` is true. Raises TimeoutError, which names ``what``.

        Raises MemberStopped after a failure, and Unavailable if the member is closed before.
        """
        if self._failure is not None or (self._closed and not predicate()):
            raise self._why_stopped()
        await self._conditions.until(predicate, timeout, what)

    async def until_safe(self, index: int, timeout: float) -> None:
        """Wait until ``safe_index`` reaches ``index``, and let the archive cut an object early. Raises as ``until``."""
        if self.archiver is not None:
            self.archiver.hurry(index)
        await self.until(lambda: self.safe_index >= index, timeout, f"index {index} to be archived")

    def when(self, timeout: float | None = None) -> When:
        """Wait for a condition, for example ``await group.when(10).online()``. Raises TimeoutError."""
        return When(self, timeout)

    def _applied(self, applied: Applied) -> None:
        for listener in self.on_applied:
            listener(applied)

    def _skipped(self, entry: Entry) -> None:
        for listener in self.on_skipped:
            listener(entry)

    def _changed(self) -> None:
        for listener in self.on_change:
            listener()
        self._conditions.check()


class When:
    """Conditions of a group to wait for."""

    def __init__(self, member: GroupMember, timeout: float | None) -> None:
        self._member = member
        self._timeout = timeout

    async def online(self) -> None:
        """Wait until this member follows a leader and has caught up with the log."""
        await self._until(lambda: self._member.is_online, "the group to be online")

    async def _until(self, predicate: Callable[[], bool], what: str, explain: Callable[[], str] = str) -> None:
        try:
            await self._member.until(predicate, self._timeout, what)
        except TimeoutError as error:
            if why := self._member.explain() or explain():
                raise TimeoutError(f"{error}: {why}") from None
            raise

    async def upgraded(self) -> None:
        """Wait until the group has activated this member's code: its version, and its new fields and classes.

        That needs all members to run this code. A TimeoutError names the members that don't.
        """
        member = self._member

        def is_upgraded() -> bool:
            return member.is_readable and member.state is not None and member.state.is_upgraded

        await self._until(
            is_upgraded, "the upgrade, which needs all members to run the same code", member.why_not_upgraded
        )

    async def leader(self) -> str:
        """Wait until there is a leader, and return its name."""
        while True:
            await self._until(lambda: self._member.leader is not None, "a leader")
            if (leader := self._member.leader) is not None:  # it may have changed before this task continued
                return leader

    async def query(self, query: Any, condition: Callable[[Any], object] = bool) -> Any:
        """Wait until the value of a weak query meets ``condition``, by default until it is true. Return the value.

        The query is repeated when the state changes. A value that lasts only for a moment can be missed.
        """
        member = self._member
        try:
            async with asyncio.timeout(self._timeout) as waiting:
                while not condition((result := await self._weak_query(query)).value):
                    await Committed(member, None).reaches(result.at + 1)
                return result.value
        except TimeoutError:
            if not waiting.expired():
                raise
            raise TimeoutError(f"waited {self._timeout} s for a condition of the query {query!r:.80}") from None

    async def _weak_query(self, query: Any) -> QueryResult:
        """Make a weak query. Wait while the member applies its log after a start, or reads a snapshot."""
        member = self._member

        def can_answer() -> bool:
            return member.replica is not None and member.is_readable and member.replica.phase is not Phase.RESTORING

        while True:
            await member.until(can_answer, None, "the state")
            await member.between_entries()
            if can_answer():
                return await member.query(query, Consistency.WEAK)

    def committed(self) -> Committed:
        """Wait for a log index, with ``reaches``."""
        return Committed(self._member, self._timeout)


class Committed:
    """A condition about the entries that a member has applied."""

    def __init__(self, member: GroupMember, timeout: float | None) -> None:
        self._member = member
        self._timeout = timeout

    async def reaches(self, index: int) -> None:
        """Wait until this member has applied the entry at ``index``."""
        member = self._member
        await member.until(lambda: member.applied_index >= index, self._timeout, f"index {index} to be applied")


def _in_batches(machine: ByteStateMachine, commands: Sequence[Any], most: int) -> Iterator[tuple[int, bytes]]:
    """Yield the count and the body of batches that have up to ``most`` commands and fit into a log entry."""
    for start in range(0, len(commands), most):
        batch = commands[start : start + most]
        body = machine.encode(batch)
        if len(body) <= MAX_BODY_BYTES:
            yield len(batch), body
        elif len(batch) > 1:
            yield from _in_batches(machine, batch, len(batch) // 2)
        else:
            raise ValueError(f"a command can have at most {MAX_BODY_BYTES} bytes, not {len(body)}")


def _results_of(machine: ByteStateMachine, commands: list[Sequenced]) -> list[Any]:
    """Return the result of each command. If some have failed, raise the first failure with all results."""
    results: list[Any] = []
    first: CommandFailed | None = None
    for position, events in enumerate(commands):
        try:
            results.append(machine.result(events))
        except CommandFailed as error:
            error.position, error.results = position, results
            results.append(error)
            first = first or error
    if first is not None:
        if len(results) > 1:
            first.add_note(f"The command is at position {first.position}; see `results` for the others.")
        raise first
    return results


def by_command(result: Result, count: int) -> list[Sequenced]:
    """Return the events of each command of a batch."""
    results: list[Sequenced] = [[] for _ in range(count)]
    for ordinal, event in enumerate(result.events[result.start :], result.ordinal + result.start):
        if event[1] >= 0:
            results[event[1]].append(((result.log_index, ordinal), event))
    return results
