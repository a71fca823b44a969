"""The interface between the application and the handlers of /v1.

``@route`` connects a path to a handler. The handler receives a ``Call``, which has validated parameters and methods to
query the group and to execute commands. It returns a ``Response``, or raises ``ApiError`` or a ``GroupError``.

A handler must not block the event loop, because all orders wait meanwhile. So it reads with ``Call.ask``, uses only
queries whose work is bounded, and converts a list with ``Call.rows``. tests/quick/server/api/test_steps.py checks this.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from hashlib import blake2b
from types import NoneType
from typing import Any, Generic, NamedTuple, TypeVar, cast, get_args, get_type_hints

import msgpack
from msgspec import Raw, Struct
from msgspec.json import encode
from pydantic import BaseModel

from orderbook.book import EventKind, MemoryUsed, TopOfBook, to_json, typed
from orderbook.book.messages.events import Rejected
from orderbook.book.messages.field_types import amounts_of, fields_of
from orderbook.book.messages.raw_events import KIND, OFFSET
from orderbook.book.reads.event_json import event_json
from orderbook.book.reads.visibility import MOST_NAMED
from orderbook.protocol.fields import NoParameters, Parameters, ReadQuery
from orderbook.server.api.http.access import Access, Grant
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.api.http.scheduler import RequestScheduler
from raftgroup.lowlevel.archive import Archiver
from raftgroup.lowlevel.client import EntryType, GroupError, Outcome, OutcomeUnknown, Request, RequestRejected, Result
from raftgroup.lowlevel.member import Consistency, GroupMember, QueryResult
from raftgroup.lowlevel.network import NameOwnership
from raftgroup.roles import Role
from raftgroup.state_machine import RawEvent

INDEX_HEADER = "Orderbook-Index"
REPLAYED_HEADER = "Idempotent-Replayed"
NO_ACCOUNTS, NO_PAIR = "The group has no accounts.", "The pair is not defined."  # for ``Route.missing``
MAX_EVENTS = 10_000
FEW_EVENTS = 64  # the response to more takes long to create, so it waits for another turn
# A command can cause any number of these.
_UNBOUNDED = (EventKind.FILL, EventKind.CANCELLED, EventKind.EXPIRED, EventKind.REPORT, EventKind.CONTINUED)
_OK = Outcome.OK  # a lookup in an enum is slow

P = TypeVar("P", bound=Parameters)
Q = TypeVar("Q", bound=Parameters)
B = TypeVar("B")
Handler = Callable[["Call[Any, Any, Any]"], Awaitable["Response"]]


class NodeParts(Struct, frozen=True):
    """The parts of this node, besides its group, that all requests share."""

    access: Access
    scheduler: RequestScheduler
    credentials: Callable[[], CredentialReport]
    names: NameOwnership | None  # None if this node has no peers
    archiver: Archiver | None
    history: HistoryLink | None
    nodes: tuple[str, ...]  # the URLs at which clients reach the nodes of the group; empty if not configured


class Response(Struct, frozen=True):
    document: Mapping[str, Any]
    status: int = 200
    headers: Mapping[str, str] = {}
    csv: str | None = None  # is sent instead of the document


class Outcomes(Struct, frozen=True):
    """The results of a batch of commands: for each one, the events that the principal may see, with their sequences.

    ``index`` is the log index of the batch. ``omitted`` counts events that exceeded ``MAX_EVENTS``. ``replayed`` means
    that these are the stored results of an earlier request.
    """

    index: int
    by_command: list[list[tuple[RawEvent, tuple[int, int]]]]
    omitted: int
    replayed: bool

    @property
    def headers(self) -> dict[str, str]:
        headers = {INDEX_HEADER: str(self.index)}
        return {**headers, REPLAYED_HEADER: "true"} if self.replayed else headers

    def find(self, kind: EventKind, command: int = 0) -> RawEvent | None:
        """Return a command's first event of this kind."""
        for event, _ in self.by_command[command]:
            if event[0] == kind:
                return event
        return None

    def documents(self, command: int = 0) -> list[Raw]:
        """Return a command's events as JSON."""
        return [Raw(event_json(event, *sequence)) for event, sequence in self.by_command[command]]


class Call(Struct, Generic[P, Q, B], frozen=True):
    """A validated request. ``P``, ``Q`` and ``B`` are the types of path, query and body."""

    group: GroupMember
    node: NodeParts
    principal: Grant
    key: str | None  # the Idempotency-Key
    path: P
    query: Q
    body: B
    trace: dict[str, str] | None  # W3C Trace Context of the request

    @property
    def incarnation(self) -> str:
        """The incarnation of the group, in hexadecimal."""
        return self.group.identity.incarnation.hex()

    # --- reading ------------------------------------------------------------------------------------------------------

    async def ask(self, query: Any, parameters: ReadQuery) -> QueryResult:
        """Query the state machine with the consistency that the request asks for, in a turn of the principal."""
        consistency, min_index = Consistency(parameters.consistency), parameters.min_index or 0
        if consistency is Consistency.STRONG:  # this query costs nothing, and only waits for the leader
            _, min_index = await self.group.query(MemoryUsed(), consistency)
        elif min_index:
            await self.group.query(MemoryUsed(), consistency, min_index=min_index)
        return await self.ask_again(query, min_index)

    async def ask_again(self, query: Any, index: int) -> QueryResult:
        """Wait for another turn, and query the state at ``index`` or later. This node must have applied that index."""
        scheduler, name = self.node.scheduler, self.principal.name
        await scheduler.turn(name, is_read=True)
        while (state := self.group.state) is not None and state.is_within_entry:
            await self.group.between_entries()  # all reads that wait here continue together, and outside of a turn
            if scheduler.skip(name):  # a turn might never fall between two entries
                break
            await scheduler.turn(name, is_read=True)
        return await self.group.query(query, Consistency.WEAK, min_index=index)

    async def rows(self, documents: Iterable[Any]) -> list[Raw]:
        """Encode the documents of a list as JSON, in steps. Pass a generator, so that they are created in steps too.

        The state of the group can change meanwhile, so read all else from it before.
        """
        return await self.node.scheduler.collect(self.principal.name, map(Raw, map(encode, documents)))

    def check_pair(self, name: str | None, index: int) -> None:
        """Raise ApiError if ``name`` is a pair that was not defined at ``index``."""
        if name is not None and self.group.machine.query(TopOfBook(name)) is None:
            raise unknown_pair(name, index)

    def trader(self, named: str | None) -> str:
        """Return the trader that a request refers to. Only admins and auditors can name others."""
        if named is None or named == self.principal.name:
            return self.principal.name
        if not self.principal.role.reads_everything:
            raise ApiError(403, "forbidden", "a trader can access only its own data", reason="not_owner")
        return named

    # --- executing ----------------------------------------------------------------------------------------------------

    async def run(self, commands: Sequence[Any]) -> Outcomes:
        """Execute commands as one batch, with the Idempotency-Key of the request if it has one.

        Raises RequestRejected, Unavailable, OutcomeUnknown.
        """
        return await self.run_encoded(self.group.machine.encode(commands), len(commands))

    async def run_encoded(self, body: bytes, count: int) -> Outcomes:
        """Execute a batch of ``count`` commands that is already encoded, like ``run``."""
        entry_type, urgent = EntryType.PLAIN_COMMANDS, self.group.machine.is_urgent(body, count)
        if self.key is not None:
            entry_type = EntryType.KEYED_COMMANDS
            body = msgpack.packb([self.key, blake2b(body, digest_size=32).digest(), body])
        result = await self.submit(entry_type, body, count, urgent)
        if len(result.events) - result.start > FEW_EVENTS:
            await self.node.scheduler.turn(self.principal.name)
        return self._outcomes(result, count)

    async def run_one(self, command: Any) -> Outcomes:
        """Execute a command, and raise ApiError if the book rejects it."""
        outcomes = await self.run([command])
        rejection = rejection_of(outcomes, 0)
        if rejection is not None:
            reason, index, message = rejection.reason.value, outcomes.index, f"rejected: {rejection}"
            events = [to_json(event, sequence=sequence) for event, sequence in outcomes.by_command[0]]
            raise ApiError(422, "rejected", message, outcomes.headers, reason=reason, index=index, events=events)
        return outcomes

    def submit(self, entry_type: EntryType, body: bytes, count: int, urgent: bool = False) -> asyncio.Future[Result]:
        """Append a request to the log in the name of the principal. Await the result to wait until it is applied.

        Raises the errors of ``run``.
        """
        replica = self.group.replica
        if replica is None:
            raise self.group.why_no_member()
        future: asyncio.Future[Result] = asyncio.get_running_loop().create_future()

        def done(result: Result | None, error: GroupError | None) -> None:
            if future.done():
                return
            if result is None:
                future.set_exception(error if error is not None else OutcomeUnknown("no answer"))
            elif result.outcome is not _OK:
                future.set_exception(RequestRejected(result.outcome, result.detail))
            else:
                future.set_result(result)

        request = Request(entry_type, body, count, issued=self.principal.issued)
        replica.submit(self.principal.name, self.principal.role, request, done, self.trace, urgent)
        return future

    def _outcomes(self, result: Result, count: int) -> Outcomes:
        by_command: list[list[tuple[RawEvent, tuple[int, int]]]] = [[] for _ in range(count)]
        start = result.ordinal + result.start
        visible = self.group.machine.visible(result.events, result.start, self.principal.name, self.principal.role)
        kept = omitted = 0
        for ordinal, event in enumerate(visible, start):
            if event is None or event[OFFSET] < 0:
                omitted += event is None and ordinal >= start + MOST_NAMED
                continue
            own = by_command[event[OFFSET]]
            if kept >= MAX_EVENTS and own and event[KIND] in _UNBOUNDED:
                first, _ = own[0]
                if first[KIND] != EventKind.REJECTED:
                    omitted += 1
                    continue
            kept += 1
            own.append((event, (result.log_index, ordinal)))
        return Outcomes(result.log_index, by_command, omitted, result.replayed)


def read_at(index: int, **document: Any) -> Response:
    """Return the response to a read of the state at ``index``."""
    return Response({"index": index, **document}, headers={INDEX_HEADER: str(index)})


def document_of(view: Any) -> dict[str, Any]:
    """Convert a record from a query to JSON. Amounts become strings, because they can exceed 2^53."""
    document = {name: getattr(view, name) for name, _, _, _ in fields_of(view.__class__)}
    for name in amounts_of(view.__class__):
        if document[name] is not None:
            document[name] = str(document[name])
    return document


def unknown_pair(pair: str, index: int) -> ApiError:
    return ApiError(404, "unknown_pair", f"the pair {pair} is not defined", {INDEX_HEADER: str(index)}, index=index)


def rejection_of(outcomes: Outcomes, command: int) -> Rejected | None:
    """Return the rejection of a command, or None if it was executed."""
    for event, sequence in outcomes.by_command[command]:
        if event[0] == EventKind.REJECTED:
            return cast("Rejected", typed(event, sequence))
    return None


class CredentialReport(NamedTuple):
    """The loaded files: their SHA-256 hashes in hexadecimal, and expiry times in seconds since the epoch.

    A chain expires with the first of its certificates. None means not used.
    """

    certificate: str | None = None
    certificate_expires: int | None = None
    client_certificate: str | None = None
    client_certificate_expires: int | None = None
    trust: str | None = None
    token_keys: str | None = None


@dataclass(frozen=True, slots=True)
class Route:
    """A route, with all that the application and /openapi.json need.

    ``responses`` are the models of successful responses by status. ``body`` is a type for ``json_input``.
    A route that ``takes_msgpack`` has no such type, and its handler gets the bytes of the body.
    ``executes`` means that the request enters the log, and ``keyed`` that it accepts an Idempotency-Key.
    ``missing`` describes the status 404 if the route can return it. ``errors`` are further statuses.
    ``roles`` is a set from ``permissions``.
    """

    method: str
    path: str
    summary: str
    handler: Handler
    responses: Mapping[int, type[BaseModel]]
    roles: frozenset[Role]
    path_model: type[Parameters] = NoParameters
    query_model: type[Parameters] = NoParameters
    body: Any = None
    body_optional: bool = False
    takes_msgpack: bool = False
    executes: bool = False
    keyed: bool = False
    missing: str = ""
    errors: tuple[int, ...] = ()

    @property
    def statuses(self) -> tuple[int, ...]:
        """Return all statuses of the route."""
        statuses = {*self.responses, *self.errors, 400, 401, 403, 429, 500, 503}
        if self.body is not None or self.takes_msgpack:
            statuses |= {408, 413, 415}
        if self.executes:
            statuses |= {409, 422, 504}
        if self.missing:
            statuses.add(404)
        return tuple(sorted(statuses))


def route(
    line: str, roles: frozenset[Role], responses: type[BaseModel] | Mapping[int, type[BaseModel]], **options: Any
) -> Callable[[Handler], Route]:
    """Turn a handler into its route::

        @route("GET /v1/book/{base}/{quote}", MARKET_READERS, BookResponse, missing=NO_PAIR)
        async def get_book(call: Call[PairPath, BookQuery, None]) -> Response:
            '''Get the best price levels of a pair.'''

    The type of ``call`` gives the models of the path, the query and the body, and the first line of the docstring is
    the summary in /openapi.json. A single model in ``responses`` is that of status 200. ``options`` are further fields
    of ``Route``, where ``keyed`` implies ``executes``.
    """
    method, path = line.split()
    by_status = responses if isinstance(responses, Mapping) else {200: responses}
    options.setdefault("executes", options.get("keyed", False))

    def declare(handler: Handler) -> Route:
        path_model, query_model, body = get_args(get_type_hints(handler, include_extras=True)["call"])
        options.update(takes_msgpack=body is bytes, body=None if body in (NoneType, None, bytes) else body)
        return Route(method, path, summary_of(handler), handler, by_status, roles, path_model, query_model, **options)

    return declare


def summary_of(documented: object) -> str:
    """Return the first sentence of a docstring, without its full stop."""
    return str(documented.__doc__).partition("\n")[0].partition(". ")[0].removesuffix(".")
