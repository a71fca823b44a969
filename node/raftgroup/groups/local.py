"""Sends the requests of a session to a replica in the same process."""

from __future__ import annotations

from collections.abc import Callable

import msgpack

from raftgroup.groups.replica.replica import Replica
from raftgroup.roles import Role
from raftgroup.sessions.client import Answered, Opened
from raftgroup.sessions.envelope import MAX_PRINCIPAL_BYTES, EntryType, Request
from raftgroup.sessions.errors import GroupError, RequestRejected
from raftgroup.sessions.state import Outcome, Result
from raftgroup.tracing import Context


class LocalTransport:
    """A ``SessionTransport`` whose answers are ``Result``. The sessions belong to ``principal``.

    Raises ValueError if the name of the principal is too long.
    """

    def __init__(self, replica: Replica, principal: str = "", role: Role = Role.ADMIN) -> None:
        size = len(principal.encode())
        if size > MAX_PRINCIPAL_BYTES:
            raise ValueError(f"a principal may have at most {MAX_PRINCIPAL_BYTES} bytes, not {size}")
        self._replica = replica
        self._principal = principal
        self._role = role

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None:
        def opened(result: Result | None, error: GroupError | None) -> None:
            done(Opened(result.opened, result.detail) if result is not None else None, error)

        body = msgpack.packb([timeout_ms, cancel_on_close])
        self._submit(Request(EntryType.OPEN_SESSION, body), opened)

    def send_batch(
        self,
        session: int,
        first: int,
        commands: int,
        acked: int,
        body: bytes,
        done: Answered,
        context: Context | None = None,
    ) -> None:
        self._submit(Request(EntryType.COMMANDS, body, commands, session, first, acked), done, context)

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        self._submit(Request(EntryType.KEEP_ALIVE, session=session, acked=acked), done)

    def close_session(self, session: int, done: Answered) -> None:
        self._submit(Request(EntryType.CLOSE_SESSION, session=session), done)

    def _submit(self, request: Request, done: Answered, context: Context | None = None) -> None:
        def answered(result: Result | None, error: GroupError | None) -> None:
            if result is not None and result.outcome is not Outcome.OK:
                done(None, RequestRejected(result.outcome, result.detail))
            else:
                done(result, error)

        self._replica.submit(self._principal, self._role, request, answered, context)
