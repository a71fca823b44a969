"""How simulated clients reach a node: requests and replies as msgpack arrays over a connection that may break.

request   [number, "open", timeout, cancel]  ["batch", session, first, commands, acked, body]
          ["alive", session, acked]  ["close", session]  ["read", strong, min index]
          ["plain", commands, body]  ["keyed", key, commands, body]
reply     [number, "ok", ...]  [number, "unavailable", reason]  [number, "outcome_unknown"]
          [number, "refused", outcome, detail]

A client's name determines its role: names that begin with ``t`` are traders, and all others are administrators.
Plain writes carry an old token, which the node does not check, like a node that lags. So a revocation of the client's
name must end these writes in the log, while its other writes keep the world busy.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgpack

from raftgroup.groups.local import LocalTransport
from raftgroup.groups.member import Consistency, GroupMember
from raftgroup.groups.replica.replica import Replica
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome, Result, digest_of
from support.faults.network import FaultyChannel
from support.simulation.machine import Observe

READ_INTERVALS = (0.0, 0.0, 0.05, 0.2)  # seconds; a busy node reads many requests at once, which then share an entry
OLD_TOKEN = 1  # its time of issue, in seconds since 1970

Reply = Callable[[list[Any]], None]


def role_of(client: str) -> Role:
    return Role.WRITER if client.startswith("t") else Role.ADMIN


class Frontend:
    """Serves the requests of simulated clients on a node."""

    def __init__(
        self,
        runtime: Runtime,
        channel: FaultyChannel,
        group: Callable[[], GroupMember | None],
        is_busy: Callable[[], bool],
    ) -> None:
        self._is_busy = is_busy
        self._runtime = runtime
        self._channel = channel
        self._group = group
        self._transports: dict[str, tuple[Replica, LocalTransport]] = {}
        self._read_every = runtime.random.choice(READ_INTERVALS)
        self._unread: list[tuple[str, bytes]] = []
        channel.on_frame = self._gather if self._read_every else self._on_frame

    def _gather(self, client: str, frame: bytes) -> None:
        if not self._unread:
            self._runtime.call_later(self._read_every if self._is_busy() else 0.0, self._read_all)
        self._unread.append((client, frame))

    def _read_all(self) -> None:
        unread, self._unread = self._unread, []
        for client, frame in unread:
            self._on_frame(client, frame)

    def _on_frame(self, client: str, frame: bytes) -> None:
        number, kind, *fields = msgpack.unpackb(frame)

        def reply(values: list[Any]) -> None:
            self._channel.send(client, msgpack.packb([number, *values]))

        group = self._group()
        if group is None or group.replica is None:
            reply(["unavailable", "not_online"])
        elif kind == "read":
            self._runtime.spawn(self._read(group, reply, *fields), "read")
        elif kind in ("plain", "keyed"):
            self._submit_without_session(group.replica, client, fields, reply)
        else:
            self._submit(self._transport(client, group.replica), kind, fields, reply)

    def _transport(self, client: str, replica: Replica) -> LocalTransport:
        known = self._transports.get(client)
        if known is None or known[0] is not replica:
            known = self._transports[client] = (replica, LocalTransport(replica, client, role_of(client)))
        return known[1]

    def _submit_without_session(self, replica: Replica, client: str, fields: list[Any], reply: Reply) -> None:
        """Submit commands without a session, as the HTTP server does."""
        *key, commands, body = fields
        entry_type = EntryType.PLAIN_COMMANDS
        if key:
            entry_type = EntryType.KEYED_COMMANDS
            body = msgpack.packb([*key, digest_of(body), body])

        def answered(result: Result | None, error: GroupError | None) -> None:
            if result is not None and result.outcome is not Outcome.OK:
                error = RequestRejected(result.outcome, result.detail)
            _reply_to(result, error, reply)

        request = Request(entry_type, body, commands, issued=0 if key else OLD_TOKEN)
        replica.submit(client, role_of(client), request, answered)

    def _submit(self, transport: LocalTransport, kind: str, fields: list[Any], reply: Reply) -> None:
        def answered(result: Result | None, error: GroupError | None) -> None:
            _reply_to(result, error, reply)

        if kind == "open":
            transport.open_session(*fields, lambda opened, error: reply(_error(error) if error else ["ok", *opened]))
        elif kind == "batch":
            transport.send_batch(*fields, answered)
        elif kind == "alive":
            transport.keep_alive(*fields, answered)
        else:
            transport.close_session(*fields, answered)

    async def _read(self, group: GroupMember, reply: Reply, strong: bool, min_index: int) -> None:
        consistency = Consistency.STRONG if strong else Consistency.WEAK
        try:
            answer = await group.query(Observe(), consistency, min_index=min_index, timeout=5.0)
        except GroupError as error:
            reply(_error(error))
        else:
            reply(["ok", answer.at, answer.value])


def _reply_to(result: Result | None, error: GroupError | None, reply: Reply) -> None:
    if error is not None:
        reply(_error(error))
    else:
        assert result is not None
        reply(["ok", result.log_index, result.ordinal + result.start, result.events[result.start :]])


def _error(error: GroupError) -> list[Any]:
    if isinstance(error, Unavailable):
        return ["unavailable", error.reason]
    if isinstance(error, NotBootstrapped):
        return ["unavailable", "not_online"]
    if isinstance(error, RequestRejected):
        return ["refused", int(error.outcome), error.detail]
    return ["outcome_unknown"]


def error_of(reply: list[Any]) -> GroupError | None:
    """Return the error of a reply, or None for an answer. ``reply`` excludes the request number."""
    status, *fields = reply
    if status == "ok":
        return None
    if status == "unavailable":
        return Unavailable(fields[0])
    if status == "refused":
        return RequestRejected(Outcome(fields[0]), fields[1])
    return OutcomeUnknown("reported by the node")
