"""A group as its users see it: commands, queries, and conditions to wait for."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, Generic, Literal, TypeVar

from raftgroup.api.backups import write_backup
from raftgroup.groups import administration
from raftgroup.groups.administration import GroupStatus, MemberStatus
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.member import Consistency, GroupMember, QueryResult, When
from raftgroup.raft import Member
from raftgroup.sessions.errors import GroupError

Command = TypeVar("Command")
Result = TypeVar("Result")
T = TypeVar("T")


class Group(Generic[Command, Result]):
    """This process's member of a group. ``Network.join`` returns it.

    If the member stops after an error, all waiting and later calls raise MemberStopped with this error as the cause.
    After ``close`` they raise Unavailable, or OutcomeUnknown if a command was in progress.
    """

    def __init__(self, member: GroupMember, close: Callable[[], Awaitable[None]]) -> None:
        self._member = member
        self._close = close

    async def execute(self, command: Command, *, timeout: float = 30.0) -> Result:
        """Execute a command exactly once, and return its result.

        It returns when a majority has the command on disk and this member has applied it. Any member accepts commands.

        A timeout (in seconds) or a cancellation ends only the waiting. This member still sends the command until the
        group answers, or until it is closed. A strong query of this member waits for that, and so shows the outcome.

        Raises:
            TypeError, ValueError: the command doesn't have the declared type, or exceeds 1 MiB. It was not sent.
            CommandFailed: ``apply`` raised an exception.
            NotBootstrapped, Unavailable, RequestRejected, UpgradePending: the command was not executed.
            OutcomeUnknown, MemberStopped: the command may have been executed, or may be executed later.
        """
        result: Result = await self._member.execute(command, timeout=timeout)
        return result

    async def execute_many(self, commands: Iterable[Command], *, timeout: float = 30.0) -> list[Result]:
        """Execute commands in order, and return their results. They share log entries, but are not a transaction.

        Raises the errors of ``execute``. After TypeError, ValueError or UpgradePending no command was sent. After
        CommandFailed all were applied: it has the ``position`` of the first that failed, and the ``results`` of all.
        After other errors, some of the commands may have been executed.
        """
        return await self._member.execute_many(list(commands), timeout=timeout)

    async def query(
        self,
        query: Any = None,
        consistency: Consistency | Literal["strong", "weak"] = Consistency.STRONG,
        *,
        min_index: int = 0,
        timeout: float = 10.0,
    ) -> QueryResult:
        """Call ``query`` of this member's state machine. Return its value, and the log index of the state.

        A strong query first waits until the state contains every command that has returned on any member, and for the
        commands of this member's calls that have timed out or were cancelled. A weak one only waits until the entry at
        ``min_index`` is applied. Raises Unavailable after ``timeout`` seconds, NotBootstrapped, and the exceptions of
        the machine's ``query``. After a start, a weak query raises Unavailable until the member has applied its log.
        """
        return await self._member.query(query, Consistency(consistency), min_index=min_index, timeout=timeout)

    def when(self, timeout: float | None = None) -> When:
        """Wait for a condition, as in ``await group.when().online()``.

        The others are ``.leader()``, ``.upgraded()``, ``.query(query, condition)`` and ``.committed().reaches(index)``.
        They raise TimeoutError after ``timeout`` seconds.
        """
        return self._member.when(timeout)

    async def leaders(self) -> AsyncIterator[str | None]:
        """Yield the name of the leader now, and after each change. None means that this member knows no leader.

        A reader that is slow misses the changes in between.
        """
        while True:
            yield (leader := self.leader)
            await self._member.until(lambda: self.leader != leader, None, "another leader")

    async def while_leading(self, work: Callable[[], Awaitable[T]]) -> T:
        """Run ``work()`` whenever this member is the leader, and cancel it when the member stops leading.

        If ``work`` is not cancelled, this method returns its result or raises its exception. A member that is paused or
        cut off notices late that it was replaced, so two members can run ``work`` at the same time for a moment.
        """
        while True:
            await self._member.until(lambda: self._leads_in() > 0 and self._member.is_online, None, "the leadership")
            if not (term := self._leads_in()):  # it was lost before this task continued
                continue
            working, deposed = asyncio.ensure_future(work()), asyncio.create_task(self._until_deposed(term))
            try:
                ended, _ = await asyncio.wait((working, deposed), return_when=asyncio.FIRST_COMPLETED)
            finally:
                working.cancel()
                deposed.cancel()
                await asyncio.wait((working, deposed))
            if working in ended or not working.cancelled():
                return working.result()

    def _leads_in(self) -> int:
        """Return the term in which this member leads, or 0."""
        replica = self._member.replica
        return replica.node.term if replica is not None and replica.leads and not self._member.is_closed else 0

    async def _until_deposed(self, term: int) -> None:
        with suppress(GroupError):  # the member has stopped; the next wait for the leadership raises this again
            await self._member.until(lambda: self._leads_in() != term, None, "the end of the leadership")

    async def change_members(self, *voters: str, learners: Collection[str] = (), timeout: float = 60.0) -> None:
        """Make the members with these names the only ones of the group. Call it on any one member.

        ``learners`` receive the log, answer queries and accept commands, but don't vote and never lead. A new member
        must have called ``join`` with an empty directory. A new voter is a learner until it has caught up. A removed
        member moves its data aside, and waits to be added again.

        Raises:
            TimeoutError: the message says why. A part of the change may be done. It is safe to repeat the call.
            NotBootstrapped, Unavailable: this process is not a member, or the group has no leader.
        """
        names = [*voters, *learners]
        if not voters or isinstance(learners, str) or not all(isinstance(name, str) for name in names):
            example = 'change_members("one", "two", "three", learners=["four"])'
            raise TypeError(f"expected names, as in {example}, not {voters!r:.80} and learners={learners!r:.80}")
        if repeated := sorted({name for name in names if names.count(name) > 1}):
            raise ValueError(f"name each member once, as a voter or as a learner: {', '.join(repeated)}")
        await administration.change_members_by_name(self._member, voters, learners, timeout)

    async def recover(self, *, wait: float = 10.0) -> bytes:
        """Continue with this member as the only one, after the majority was lost for good. Return the new incarnation.

        Acknowledged commands that had not reached this member are lost. Call it on one survivor only, and pass the
        result to all members as ``ReplicaOptions.incarnation``, so that old members can't form a second group.

        It first waits for ``wait`` seconds, in which the other survivors can connect. Raises RecoveryRefused if the
        group has a leader by then, or if a connected member should recover instead: one with a longer log, or with the
        same log and a name that comes first. Raises NotBootstrapped if this member has no data.
        """
        member = self._member
        with suppress(TimeoutError):
            await member.until(lambda: self.leader is not None, wait, "a leader")
            raise RecoveryRefused("the group has a leader and needs no recovery")
        own = self.status()
        return await member.recover(Member(own.name, own.id), own.last_term, own.last_index)

    async def backup(self, path: str | Path, *, timeout: float = 10.0) -> int:
        """Write the state to a file, and return its log index. ``Network.join(restore=path)`` starts a group from it.

        The file contains every command that has returned on any member. The member keeps working meanwhile. An earlier
        file at ``path`` is replaced only when the new one is complete and durable.

        Raises Unavailable if no leader answers within ``timeout`` seconds, NotBootstrapped, and StorageError.
        """
        await self._member.catch_up(timeout)
        return await write_backup(self._member, Path(path))

    def status(self) -> GroupStatus:
        """Return what this member knows of itself and of the group. It works without a leader, and after ``close``."""
        return administration.status(self._member)._replace(waits_for=self._member.explain())

    @property
    def members(self) -> tuple[MemberStatus, ...]:
        """The voters and learners that this member knows, sorted by name. It is empty until this process is one."""
        return self.status().members

    @property
    def leader(self) -> str | None:
        """The name of the leader, or None if this member knows none."""
        return self._member.leader

    @property
    def committed(self) -> int:
        """The index of the last committed log entry that this member has applied; 0 before the first."""
        return self._member.applied_index

    async def close(self) -> None:
        """Write a snapshot and stop this member. It remains a member, and continues when it joins again."""
        await self._close()
