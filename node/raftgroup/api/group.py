"""A group as its users see it: commands, queries, and conditions to wait for."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Generic, Literal, TypeVar

from raftgroup.groups.administration import change_voters
from raftgroup.groups.member import Consistency, GroupMember, QueryResult, When

Command = TypeVar("Command")
Result = TypeVar("Result")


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
            NotBootstrapped, Unavailable, RequestRejected: the command was not executed.
            OutcomeUnknown, MemberStopped: the command may have been executed, or may be executed later.
        """
        result: Result = await self._member.execute(command, timeout=timeout)
        return result

    async def execute_many(self, commands: Iterable[Command], *, timeout: float = 30.0) -> list[Result]:
        """Execute commands in order, and return their results. They share log entries, but are not a transaction.

        Raises the errors of ``execute``. After TypeError or ValueError no command was sent. After CommandFailed all
        were applied: it has the ``position`` of the first that failed, and the ``results`` of all. After other errors,
        some of the commands may have been executed.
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
        the machine's ``query``.
        """
        return await self._member.query(query, Consistency(consistency), min_index=min_index, timeout=timeout)

    def when(self, timeout: float | None = None) -> When:
        """Wait for a condition, as in ``await group.when().online()``.

        The others are ``.leader()``, ``.query(query, condition)`` and ``.committed().reaches(index)``. They raise
        TimeoutError after ``timeout`` seconds.
        """
        return self._member.when(timeout)

    async def change_members(self, *names: str, timeout: float = 60.0) -> None:
        """Make the members with these names the only ones of the group. Call this on the leader.

        A new member must have called ``join`` with an empty directory. It votes when it has caught up.

        Raises:
            NotLeading: another member is the leader.
            TimeoutError: a new member did not connect or catch up within ``timeout`` seconds.
            Unavailable, OutcomeUnknown: for example, the leader changed. It is safe to repeat the call.
        """
        if not names or not all(isinstance(name, str) for name in names):
            raise TypeError(f'expected names, as in change_members("one", "two", "three"), not {names!r:.80}')
        await change_voters(self._member, names, timeout)

    @property
    def leader(self) -> str | None:
        """The name of the leader, or None if this member knows none."""
        return self._member.leader

    @property
    def committed(self) -> int:
        """The index of the last committed log entry that this member has applied; 0 before the first."""
        return self._member.applied_index

    async def close(self) -> None:
        """Stop this member. It remains a voter, and continues with its data when it joins again."""
        await self._close()
