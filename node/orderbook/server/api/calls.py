"""The interface between the application and the handlers of /v1.

A ``Route`` connects a path to a handler. The handler receives a ``Call``, which has validated parameters and methods to
query the group and to execute commands. It returns an ``Response``, or raises ``ApiError`` or a ``GroupError``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import blake2b
from typing import Any, Generic, Literal, NamedTuple, TypeVar

import msgpack
from pydantic import BaseModel

from orderbook.book import EventKind, RejectReason, TopOfBook, to_json
from orderbook.book.events import Rejected
from orderbook.book.visibility import MOST_NAMED
from orderbook.groups.group import Consistency, Group, QueryResult
from orderbook.network.admission import NameOwnership
from orderbook.roles import Role
from orderbook.server.api.errors import ApiError
from orderbook.server.api.fields import NoParameters, Parameters, Reading
from orderbook.server.credentials import NOTHING_LOADED, CredentialReport
from orderbook.sessions.envelope import EntryType, Request
from orderbook.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, RequestRejected
from orderbook.sessions.state import Outcome, Result
from orderbook.state_machine import Event

INDEX_HEADER = "Orderbook-Index"
REPLAYED_HEADER = "Idempotent-Replayed"
MAX_EVENTS = 10_000
FEW_COMMANDS = 32  # the response to more takes long to create, so it waits for another turn
_UNBOUNDED = (EventKind.FILL, EventKind.CANCELLED, EventKind.EXPIRED)  # a command can cause any number of these

P = TypeVar("P", bound=Parameters)
Q = TypeVar("Q", bound=Parameters)
B = TypeVar("B")


class Principal(NamedTuple):
    """The authenticated client. ``name`` is the trader that it acts as."""

    name: str
    role: Role


class Security(NamedTuple):
    """The authentication mode and the credentials of this node, for its status."""

    auth: Literal["none", "tokens"] = "none"
    credentials: CredentialReport = NOTHING_LOADED


class Response(NamedTuple):
    document: Mapping[str, Any]
    status: int = 200
    headers: Mapping[str, str] = {}


@dataclass(frozen=True, slots=True)
class Outcomes:
    """The results of a batch of commands: for each one, the events that the principal may see, with their sequences.

    ``index`` is the log index of the batch. ``omitted`` counts events that exceeded ``MAX_EVENTS``. ``replayed`` means
    that these are the stored results of an earlier request.
    """

    index: int
    by_command: list[list[tuple[Event, tuple[int, int]]]]
    omitted: int
    replayed: bool

    @property
    def headers(self) -> dict[str, str]:
        headers = {INDEX_HEADER: str(self.index)}
        return {**headers, REPLAYED_HEADER: "true"} if self.replayed else headers

    def documents(self, command: int = 0) -> list[dict[str, Any]]:
        return [to_json(event, sequence=sequence) for event, sequence in self.by_command[command]]


@dataclass(frozen=True, slots=True)
class Call(Generic[P, Q, B]):
    """A validated request. ``P``, ``Q`` and ``B`` are the types of path, query and body."""

    group: Group
    principal: Principal
    key: str | None  # the Idempotency-Key
    path: P
    query: Q
    body: B
    security: Security
    names: NameOwnership | None = None  # None if this node has no peers
    trace: dict[str, str] | None = None  # W3C Trace Context of the request
    turn: Callable[[], Awaitable[None]] | None = None  # waits for the principal's next turn on the event loop

    # --- reading ------------------------------------------------------------------------------------------------------

    async def ask(self, query: Any, reading: Reading) -> QueryResult:
        """Query the state machine with the consistency that the request asks for."""
        consistency = Consistency(reading.consistency)
        return await self.group.query(query, consistency, min_index=reading.min_index or 0)

    def check_pair(self, name: str | None, index: int) -> None:
        """Raise ApiError if ``name`` is a pair that was not defined at ``index``."""
        if name is not None and self.group.machine.query(TopOfBook(name)) is None:
            raise unknown_pair(name, index)

    def trader(self, named: str | None) -> str:
        """Return the trader that a request refers to. Only admins can name others."""
        if named is None or named == self.principal.name:
            return self.principal.name
        if self.principal.role is not Role.ADMIN:
            raise ApiError(403, "forbidden", "only admins can access other traders' data", reason="not_owner")
        return named

    # --- executing ----------------------------------------------------------------------------------------------------

    async def run(self, commands: Sequence[Any]) -> Outcomes:
        """Execute commands as one log entry, with the Idempotency-Key of the request if it has one.

        Raises RequestRejected, Unavailable, OutcomeUnknown.
        """
        body = self.group.machine.encode(commands)
        entry_type = EntryType.PLAIN_COMMANDS
        if self.key is not None:
            entry_type = EntryType.KEYED_COMMANDS
            body = msgpack.packb([self.key, blake2b(body, digest_size=32).digest(), body])
        result = await self.submit(entry_type, body, len(commands))
        if self.turn is not None and len(commands) > FEW_COMMANDS:
            await self.turn()
        return self._outcomes(result, len(commands))

    async def run_one(self, command: Any) -> Outcomes:
        """Execute a command, and raise ApiError if the book rejects it."""
        outcomes = await self.run([command])
        rejection = rejection_of(outcomes, 0)
        if rejection is not None:
            reason, events, index = reason_of(rejection), outcomes.documents(), outcomes.index
            message = f"rejected: {reason.replace('_', ' ')}{_details(rejection)}"
            raise ApiError(422, "rejected", message, outcomes.headers, reason=reason, index=index, events=events)
        return outcomes

    async def submit(self, entry_type: EntryType, body: bytes, count: int) -> Result:
        """Append an entry to the log in the name of the principal, and wait until it is applied.

        Raises the errors of ``run``.
        """
        replica = self.group.replica
        if replica is None:
            raise NotBootstrapped(self.group.waits_for)
        future: asyncio.Future[Result] = asyncio.get_running_loop().create_future()

        def done(result: Result | None, error: GroupError | None) -> None:
            if future.done():
                return
            if result is None:
                future.set_exception(error if error is not None else OutcomeUnknown("no answer"))
            else:
                future.set_result(result)

        replica.submit(*self.principal, Request(entry_type, body, count), done, self.trace)
        result = await future
        if result.outcome is not Outcome.OK:
            raise RequestRejected(result.outcome, result.detail)
        return result

    def _outcomes(self, result: Result, count: int) -> Outcomes:
        by_command: list[list[tuple[Event, tuple[int, int]]]] = [[] for _ in range(count)]
        start = result.ordinal + result.start
        visible = self.group.machine.visible(result.events, result.start, *self.principal)
        kept = omitted = 0
        for ordinal, event in enumerate(visible, start):
            if event is None or event[1] < 0:
                omitted += event is None and ordinal >= start + MOST_NAMED
                continue
            own = by_command[event[1]]
            if kept >= MAX_EVENTS and own and event[0] in _UNBOUNDED:
                omitted += 1
                continue
            kept += 1
            own.append((event, (result.log_index, ordinal)))
        return Outcomes(result.log_index, by_command, omitted, result.replayed)


def unknown_pair(pair: str, index: int) -> ApiError:
    return ApiError(404, "unknown_pair", f"the pair {pair} is not defined", {INDEX_HEADER: str(index)}, index=index)


def rejection_of(outcomes: Outcomes, command: int) -> Rejected | None:
    """Return the rejection of a command, or None if it was executed."""
    events = (event for event, _ in outcomes.by_command[command])
    return next((Rejected(*event) for event in events if event[0] == EventKind.REJECTED), None)


def reason_of(rejection: Rejected) -> str:
    return RejectReason(rejection.reason).name.lower()


def _details(rejection: Rejected) -> str:
    if rejection.reason == RejectReason.INVALID_EXPIRY:
        return ": gtd requires expires, in milliseconds since 1970; other orders must not have it"
    if rejection.reason == RejectReason.EXPIRY_PASSED:
        log_time = datetime.fromtimestamp(rejection.time_ms / 1000, UTC)
        return f": log time is {log_time.isoformat(timespec='milliseconds')}; expires is in milliseconds since 1970"
    return ""


@dataclass(frozen=True, slots=True)
class Route:
    """A route, with all that the application and /openapi.json need.

    ``responses`` are the models of successful responses by status. ``body_list`` is the type of a list of bodies, if
    the route accepts one. ``executes`` means that the request becomes a log entry, and ``keyed`` that it accepts an
    Idempotency-Key. ``missing`` describes the status 404 if the route can return it. ``errors`` are further statuses.
    """

    method: str
    path: str
    summary: str
    handler: Callable[[Call[Any, Any, Any]], Awaitable[Response]]
    responses: Mapping[int, type[BaseModel]]
    role: Role = Role.OBSERVER
    path_model: type[Parameters] = NoParameters
    query_model: type[Parameters] = NoParameters
    body: type[BaseModel] | None = None
    body_list: Any = None
    body_optional: bool = False
    executes: bool = False
    keyed: bool = False
    missing: str = ""
    errors: tuple[int, ...] = ()

    @property
    def statuses(self) -> tuple[int, ...]:
        """Return all statuses of the route."""
        statuses = {*self.responses, *self.errors, 400, 401, 403, 429, 500, 503}
        if self.body is not None:
            statuses |= {408, 413, 415}
        if self.executes:
            statuses |= {422, 504}
        if self.missing:
            statuses.add(404)
        return tuple(sorted(statuses))
