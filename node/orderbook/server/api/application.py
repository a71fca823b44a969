"""The HTTP API for clients: the routes of /v1, the WebSockets, /openapi.json and the web page.

The application authenticates a client and validates the path, the query and the body before it calls the handler of a
route. Handlers receive typed values (``calls.Call``). ``errors`` converts all exceptions to responses.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from functools import cache, partial
from typing import Any, TypeVar

from aiohttp import web
from multidict import MultiMapping
from pydantic import BaseModel, TypeAdapter, ValidationError

from orderbook.groups.group import Group
from orderbook.network.admission import NameOwnership
from orderbook.runtime import Runtime
from orderbook.server.api import openapi
from orderbook.server.api.access import Access, Grant, OpenAccess
from orderbook.server.api.calls import Call, Principal, Route, Security
from orderbook.server.api.errors import ApiError, errors_as_json, invalid, invalid_by
from orderbook.server.api.feeds import add_relay_route, add_stream_routes
from orderbook.server.api.fields import NoParameters, Parameters, count_keys
from orderbook.server.api.order_stream import ORDER_STREAM_STATISTICS, order_stream
from orderbook.server.api.request_turns import RequestTurns
from orderbook.server.api.routes import ROUTES
from orderbook.server.api.statistics import HTTP_STATISTICS, HttpStatistics
from orderbook.server.api.web_page import add_page_routes, allow_pages_of
from orderbook.server.api.websockets import MAX_QUEUED_BYTES, ClientSockets
from orderbook.server.credentials import NOTHING_LOADED, CredentialReport
from orderbook.sessions.idempotency_keys import MAX_KEY_BYTES, is_key
from orderbook.streams.feeds.publisher import Feeds
from orderbook.streams.orders.drop_copy import DropCopy
from orderbook.streams.orders.entry import OrderStreamStatistics
from orderbook.streams.topics.broker import TopicBroker
from orderbook.strict import RepeatedKey, TooComplex, check_complexity, check_keys
from orderbook.tracing import TRACEPARENT, TRACESTATE, Context

MAX_BODY_BYTES = 1 << 20
BODY_SECONDS = 30.0
IDEMPOTENCY_KEY = "Idempotency-Key"
_NO_PARAMETERS = NoParameters()

ParametersType = TypeVar("ParametersType", bound=Parameters)


def client_application(
    runtime: Runtime,
    group: Group,
    feeds: Feeds | None = None,
    access: Access | None = None,
    max_queued_bytes: int = MAX_QUEUED_BYTES,
    drop_copy: DropCopy | None = None,
    streams: TopicBroker | None = None,
    sockets: ClientSockets | None = None,
    credentials: Callable[[], CredentialReport] = lambda: NOTHING_LOADED,
    names: NameOwnership | None = None,
    body_seconds: float = BODY_SECONDS,
    page_nodes: Sequence[str] = (),
) -> web.Application:
    """Create the application. By default, every client is an admin, and the order stream is the only WebSocket.

    To close the WebSockets later, pass ``sockets``; it must use the same ``access``. ``credentials`` and ``names``
    appear in the status of this node. ``max_queued_bytes`` limits the data that waits for one client of a stream.
    ``drop_copy`` sends incoming orders to members, and ``streams`` lets admins subscribe to the topics of members. The
    body of a request must arrive within ``body_seconds``. Pages from the origins ``page_nodes`` may use the API.
    """
    access = access if access is not None else OpenAccess()
    sockets = sockets if sockets is not None else ClientSockets(runtime, access)
    turns = RequestTurns(runtime)
    statistics = HttpStatistics(runtime)
    middlewares = [statistics.middleware(), allow_pages_of(page_nodes), errors_as_json]
    application = web.Application(client_max_size=MAX_BODY_BYTES, middlewares=middlewares)
    application[HTTP_STATISTICS] = statistics
    order_streams = application[ORDER_STREAM_STATISTICS] = OrderStreamStatistics()
    for route in ROUTES:
        serve = _dispatch(route, group, access, credentials, names, body_seconds, turns)
        for path in {route.path, route.path.replace("{base}/{quote}", "{pair:[^/]+%2F[^/]+}")}:
            application.router.add_route(route.method, path, serve)
    stream = order_stream(runtime, group, sockets, max_queued_bytes, drop_copy, order_streams, turns)
    application.router.add_get("/v1/streams/orders", stream, allow_head=False)
    if feeds is not None:
        add_stream_routes(application, runtime, feeds, sockets)
    if streams is not None:
        add_relay_route(application, runtime, streams, sockets)
    served = [route for route in application.router.resources() if route.canonical in openapi.STREAMS]

    @cache
    def description() -> bytes:
        return json.dumps(openapi.document(ROUTES, [route.canonical for route in served])).encode()

    async def describe(_request: web.Request) -> web.Response:
        # Generated at the first request, in a thread, so that it delays neither the node's start nor orders.
        return web.Response(body=await asyncio.to_thread(description), content_type="application/json")

    application.router.add_get("/openapi.json", describe, allow_head=False)
    add_page_routes(application, page_nodes)
    return application


def _dispatch(
    route: Route,
    group: Group,
    access: Access,
    credentials: Callable[[], CredentialReport],
    names: NameOwnership | None,
    body_seconds: float,
    turns: RequestTurns,
) -> Callable[[web.Request], Awaitable[web.Response]]:
    bodies = _BodyParser(route)

    async def serve(request: web.Request) -> web.Response:
        grant = access.grant(request)
        if grant.role < route.role:
            raise access.forbidden(f"this requires the role {route.role.name.lower()}, not {grant.role.name.lower()}")
        with turns.budget(grant.name):
            data = await _read_body(request, body_seconds)
            await turns.turn(grant.name)
            return await answer(request, grant, data)

    async def answer(request: web.Request, grant: Grant, data: bytes) -> web.Response:
        call = Call(
            group,
            Principal(grant.name, grant.role),
            _idempotency_key(request) if route.keyed else None,
            _parameters("path", route.path_model, request.match_info),
            _parameters("query", route.query_model, request.query),
            bodies.parse(request, data),
            Security(access.mode, credentials()),
            names,
            _trace_context(request) if route.executes and group.tracer is not None else None,
            partial(turns.turn, grant.name),
        )
        document, status, headers = await route.handler(call)
        return web.json_response(document, status=status, headers=headers)

    return serve


def _parameters(place: str, model: type[ParametersType], values: Any) -> ParametersType:
    if not values and isinstance(_NO_PARAMETERS, model):
        return _NO_PARAMETERS
    if isinstance(values, MultiMapping) and len(values) != len(set(values)):
        repeated = sorted(name for name in set(values) if len(values.getall(name)) > 1)
        raise invalid((f"{place}.{name[:80]}", "the parameter is repeated") for name in repeated)
    try:
        return model.model_validate(dict(values))
    except ValidationError as error:
        raise invalid_by(place, error) from error


def _idempotency_key(request: web.Request) -> str | None:
    keys = request.headers.getall(IDEMPOTENCY_KEY, [])
    if not keys:
        return None
    if len(keys) > 1 or not is_key(keys[0]):
        raise invalid(
            [(f"header.{IDEMPOTENCY_KEY}", f"expected one key of 1 to {MAX_KEY_BYTES} printable ASCII characters")]
        )
    return keys[0]


def _trace_context(request: web.Request) -> Context | None:
    """Return the headers of W3C Trace Context: one traceparent, and all tracestate headers joined in order."""
    parents = request.headers.getall(TRACEPARENT, [])
    if len(parents) != 1:
        return None
    states = request.headers.getall(TRACESTATE, [])
    return {TRACEPARENT: parents[0], **({TRACESTATE: ",".join(states)} if states else {})}


async def _read_body(request: web.Request, seconds: float) -> bytes:
    """Return the complete body. Raises ApiError after ``seconds``."""
    if request.content.is_eof():  # the usual case, which needs no timer
        return await request.read()
    try:
        async with asyncio.timeout(seconds):
            return await request.read()
    except TimeoutError as error:
        message = f"not executed: the body did not arrive within {seconds:g} s"
        raise ApiError(408, "request_timeout", message) from error


class _BodyParser:
    """Validates the bodies of a route's requests."""

    def __init__(self, route: Route) -> None:
        self._route = route
        self._one: TypeAdapter[BaseModel] | None = TypeAdapter(route.body) if route.body is not None else None
        self._many: TypeAdapter[Any] | None = TypeAdapter(route.body_list) if route.body_list is not None else None

    def parse(self, request: web.Request, data: bytes) -> Any:
        """Return the body as its model, or None if the route has no body. Raises ApiError."""
        if self._one is None:
            if data:
                raise invalid([("body", "this route accepts no body")])
            return None
        if not data and self._route.body_optional:
            data = b"{}"
        elif request.content_type != "application/json" or (request.charset or "UTF-8").upper() != "UTF-8":
            message = "expected Content-Type: application/json, in UTF-8"
            raise ApiError(415, "unsupported_media_type", message)
        is_list = self._many is not None and data.lstrip()[:1] == b"["
        adapter = self._many if is_list and self._many is not None else self._one
        try:
            check_complexity(data)
            body = adapter.validate_json(data)
            check_keys(data, count_keys(body if isinstance(body, list) else [body]))
        except ValidationError as error:
            raise invalid_by("body", error) from error
        except (RepeatedKey, TooComplex) as error:
            raise invalid([("body", str(error))]) from error
        return body
