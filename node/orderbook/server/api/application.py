"""The HTTP API for clients: the routes of /v1, the WebSockets, /openapi.json and the web page.

A request to /v1 takes these steps:

1. ``outer_middleware`` measures its duration, converts exceptions to responses, and adds the headers of CORS.
2. ``_dispatch`` authenticates the client (``access``), reads the body, and waits for a turn (``scheduler``).
3. It validates the path, the query and the body, and passes them as a ``calls.Call`` to the handler of the route.
4. It encodes the handler's response. A long one is sent in parts, each in a turn.
"""

from __future__ import annotations

import asyncio
import json
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from functools import cache, partial
from typing import Any, cast

import msgspec
from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from multidict import MultiMapping
from pydantic import ValidationError

from orderbook.book import OrderBook
from orderbook.installation import program_version
from orderbook.protocol.fields import NoParameters, Parameters
from orderbook.protocol.order_frames import MSGPACK_TYPE
from orderbook.protocol.versions import VERSION_HEADER
from orderbook.server.api import openapi
from orderbook.server.api.http.access import Access, OpenAccess, TokenAccess
from orderbook.server.api.http.calls import Call, CredentialReport, NodeParts, Route
from orderbook.server.api.http.errors import ApiError, error_response, invalid, invalid_by
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.api.http.json_input import parser
from orderbook.server.api.http.permissions import require
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.routes.archive import marked_on_standby
from orderbook.server.api.routes.table import ROUTES
from orderbook.server.api.streams.feeds import add_stream_routes
from orderbook.server.api.streams.order_stream import ORDER_STREAM_STATISTICS, order_stream
from orderbook.server.api.streams.websockets import MAX_QUEUED_BYTES, ClientSockets
from orderbook.server.api.web_page import add_page_routes
from orderbook.server.feeds.publisher import Feeds
from orderbook.server.orders.entry import OrderStreamStatistics
from raftgroup.lowlevel.archive import Archiver
from raftgroup.lowlevel.client import MAX_KEY_BYTES, is_key
from raftgroup.lowlevel.member import GroupMember, Histogram
from raftgroup.lowlevel.network import DIRECT_ROUTES, JsonResponse, NameOwnership
from raftgroup.runtime import Runtime
from raftgroup.tracing import TRACEPARENT, TRACESTATE, Context

MAX_BODY_BYTES = 1 << 20
BODY_SECONDS = 30.0
IDEMPOTENCY_KEY = "Idempotency-Key"
SMALL_REQUEST_BYTES = 512  # of URL and body: an order or a few
PART_BYTES = 256 << 10  # of a response, which are encrypted and sent in one turn
NO_ROUTE = "none"
_STRANGERS = "\nstrangers"  # all requests for which no token is checked share their turns
_JSON = "application/json"
_CORS_HEADERS = {
    "Access-Control-Allow-Methods": "GET, POST, PUT, PATCH, DELETE",
    "Access-Control-Allow-Headers": "Authorization, Content-Type, Idempotency-Key",
    "Access-Control-Max-Age": "600",
}
_NO_PARAMETERS = NoParameters()


class HttpStatistics:
    """Histograms of the duration of requests in seconds, by route and status class (2 for 2xx).

    The number of keys is limited: the route is a template such as ``/v1/orders/{id}``, or ``none`` for unknown paths.
    WebSockets are not included, because they stay open.
    """

    def __init__(self) -> None:
        self.seconds: defaultdict[tuple[str, int], Histogram] = defaultdict(Histogram)


HTTP_STATISTICS = web.AppKey("HTTP_STATISTICS", HttpStatistics)
"""The key of the statistics in the application that ``client_application`` returns."""


def client_application(
    runtime: Runtime,
    group: GroupMember,
    feeds: Feeds | None = None,
    access: Access | None = None,
    max_queued_bytes: int = MAX_QUEUED_BYTES,
    sockets: ClientSockets | None = None,
    credentials: Callable[[], CredentialReport] = CredentialReport,
    names: NameOwnership | None = None,
    body_seconds: float = BODY_SECONDS,
    page_nodes: Sequence[str] = (),
    archiver: Archiver | None = None,
    history: HistoryLink | None = None,
) -> web.Application:
    """Create the application. By default, every client is an admin, and the order stream is the only WebSocket.

    To close the WebSockets later, pass ``sockets``; it must use the same ``access``. ``credentials``, ``names`` and
    ``page_nodes`` appear in the status. ``max_queued_bytes`` limits the data that waits for one client of a stream.
    The body of a request must arrive within ``body_seconds``. Pages from the origins ``page_nodes`` may use the API.
    """
    access = access if access is not None else OpenAccess()
    sockets = sockets if sockets is not None else ClientSockets(runtime, access)
    if isinstance(access, TokenAccess):
        _enforce_revocations(group, access, sockets)
    scheduler = RequestScheduler(runtime)
    node = NodeParts(access, scheduler, credentials, names, archiver, history, tuple(page_nodes))
    statistics = HttpStatistics()
    respond = outer_middleware(runtime, statistics, page_nodes)
    application = web.Application(client_max_size=MAX_BODY_BYTES, middlewares=[respond])
    application.on_response_prepare.append(_add_version)  # a WebSocket sends its head before ``respond`` gets it
    direct: dict[tuple[str, str], Handler] = {}
    application[DIRECT_ROUTES] = direct
    application[HTTP_STATISTICS] = statistics
    order_streams = application[ORDER_STREAM_STATISTICS] = OrderStreamStatistics()
    for route in ROUTES if group.setup.source is None else map(marked_on_standby, ROUTES):
        serve = _dispatch(route, group, node, body_seconds)
        for path in {route.path, route.path.replace("{base}/{quote}", "{pair:[^/]+%2F[^/]+}")}:
            application.router.add_route(route.method, path, serve)
        if route.path_model is NoParameters:
            direct[route.method, route.path] = partial(respond, handler=serve, route=route.path)
    stream = order_stream(runtime, group, sockets, max_queued_bytes, order_streams, scheduler)
    application.router.add_get("/v1/streams/orders", stream, allow_head=False)
    if feeds is not None:
        add_stream_routes(application, runtime, feeds, sockets, scheduler)
    served = tuple(route.canonical for route in application.router.resources() if route.canonical in openapi.STREAMS)

    async def describe(_request: web.Request) -> web.StreamResponse:
        # Generated at the first request, in a thread, so that it delays neither the node's start nor orders.
        return _in_parts(scheduler, _STRANGERS, await asyncio.to_thread(_description, served))

    application.router.add_get("/openapi.json", describe, allow_head=False)
    add_page_routes(application, page_nodes, lambda: scheduler.turn(_STRANGERS, is_read=True))
    return application


def _enforce_revocations(group: GroupMember, access: TokenAccess, sockets: ClientSockets) -> None:
    """Reject the tokens that are revoked or of closed accounts. Their streams end before they get a later event."""
    checked = (0, 0)

    def book() -> OrderBook:
        return cast("OrderBook", group.machine)  # a snapshot replaces it

    def check(_applied: object = None) -> None:
        nonlocal checked
        if (version := book().access_version) != checked:
            checked = version
            sockets.check_grants()

    access.valid_from = lambda name: book().valid_from(name)
    access.is_closed = lambda name: book().is_closed(name)
    group.on_applied.append(check)
    group.on_change.append(check)  # a snapshot may have replaced the state


@cache
def _description(streams: tuple[str, ...]) -> bytes:
    return json.dumps(openapi.document(ROUTES, streams)).encode()


def outer_middleware(
    runtime: Runtime, statistics: HttpStatistics, pages: Collection[str] = ()
) -> Callable[..., Awaitable[web.StreamResponse]]:
    """Return the middleware for all routes. It is a single one, because each ``await`` passes through all of them.

    The headers of CORS tell a browser to permit requests from the origins ``pages``. They don't authenticate a client.
    """

    @web.middleware
    async def respond(request: web.Request, handler: Handler, route: str = "") -> web.StreamResponse:
        began = runtime.monotonic()
        origin = request.headers.get(hdrs.ORIGIN, "")
        is_from_page = origin in pages
        if is_from_page and request.method == "OPTIONS" and hdrs.ACCESS_CONTROL_REQUEST_METHOD in request.headers:
            handler = _preflight
        try:
            response = await handler(request)
        except Exception as error:  # noqa: BLE001 - every error gets a response
            response = error_response(request, error)
            await asyncio.sleep(0)  # pipelined requests that fail before their turn must not occupy the event loop
        response.headers[VERSION_HEADER] = program_version()
        if is_from_page and not response.prepared:
            response.headers.update({"Access-Control-Allow-Origin": origin, "Vary": "Origin"})
        if (status_class := response.status // 100) > 1:
            if not route:  # only a direct route passes its name
                resource = request.match_info.route.resource
                route = resource.canonical if resource is not None else NO_ROUTE
            statistics.seconds[route, status_class].observe(runtime.monotonic() - began)
        return response

    return respond


async def _add_version(_request: web.Request, response: web.StreamResponse) -> None:
    response.headers[VERSION_HEADER] = program_version()


async def _preflight(_request: web.Request) -> web.Response:
    return web.Response(status=204, headers=_CORS_HEADERS)


def _dispatch(route: Route, group: GroupMember, node: NodeParts, body_seconds: float) -> Handler:
    parse = None if route.body is None else parser("body", route.body)
    access, scheduler = node.access, node.scheduler
    lane = "\ncancels" if route.method == "DELETE" else ""  # a share of their own; no name contains a line break
    is_read = route.method == "GET"
    has_path, has_query = route.path_model is not NoParameters, route.query_model is not NoParameters

    async def serve(request: web.Request) -> web.StreamResponse:
        grant = access.grant(request)
        require(route.roles, grant.role, access)
        holder = grant.name + lane
        scheduler.enter(holder)
        try:
            is_complete = request.content.is_eof()
            data = await _read_body(request, body_seconds)
            if not is_complete:
                access.grant(request)  # a client can hold its body back until it has lost its rights
            url = request.raw_path
            is_small = route.executes and len(url) + len(data) <= SMALL_REQUEST_BYTES
            if not (is_small and scheduler.start_at_once()):
                await scheduler.turn(grant.name, is_read=is_read)
            call = Call(
                group,
                node,
                grant,
                _idempotency_key(request) if route.keyed else None,
                _parameters("path", route.path_model, request.match_info) if has_path else _NO_PARAMETERS,
                _parameters("query", route.query_model, request.query) if has_query or "?" in url else _NO_PARAMETERS,
                _body(route, parse, request, data),
                _trace_context(request) if route.executes and group.tracer is not None else None,
            )
            response = await route.handler(call)
            if is_read:
                access.grant(request)  # the state that it has waited for may revoke the token
        finally:
            scheduler.leave(holder)
        if response.csv is not None:  # never for a direct route, because its URL has no parameters
            return web.Response(text=response.csv, content_type="text/csv", headers=response.headers)
        body = msgspec.json.encode(response.document)
        if len(body) > PART_BYTES:
            return _in_parts(scheduler, grant.name, body, response.status, response.headers)
        encoded = JsonResponse(body, response.status, response.headers)
        if scheduler.in_progress:  # creating all responses of a turn and then sending all is faster than alternating
            await asyncio.sleep(0)
        return encoded

    return serve


def _in_parts(
    scheduler: RequestScheduler, principal: str, body: bytes, status: int = 200, headers: Mapping[str, str] = {}
) -> web.Response:
    """Return a response with a long JSON body, each part of which waits for a turn of the principal."""

    async def parts() -> AsyncIterator[bytes]:
        for start in range(0, len(body), PART_BYTES):
            await scheduler.turn(principal, is_read=True)
            yield body[start : start + PART_BYTES]

    all_headers = {**headers, hdrs.CONTENT_LENGTH: str(len(body))}
    return web.Response(body=parts(), status=status, headers=all_headers, content_type=_JSON, charset="utf-8")


def _parameters(location: str, model: type[Parameters], values: Any) -> Parameters:
    if isinstance(values, MultiMapping) and len(values) != len(set(values)):
        repeated = sorted(name for name in set(values) if len(values.getall(name)) > 1)
        raise invalid((f"{location}.{name[:80]}", "the parameter is repeated") for name in repeated)
    try:
        return model.model_validate(dict(values))
    except ValidationError as error:
        raise invalid_by(location, error) from error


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
    content = request.content
    if content.is_eof() and content.total_bytes <= MAX_BODY_BYTES:  # the usual case, which needs no timer
        return content.read_nowait()
    try:
        async with asyncio.timeout(seconds):
            return await request.read()
    except TimeoutError as error:
        message = f"not executed: the body did not arrive within {seconds:g} s"
        raise ApiError(408, "request_timeout", message) from error


def _is_json(request: web.Request) -> bool:
    if request.headers.get(hdrs.CONTENT_TYPE) == _JSON:
        return True
    return request.content_type == _JSON and (request.charset or "UTF-8").upper() == "UTF-8"


def _body(route: Route, parse: Callable[[bytes], Any] | None, request: web.Request, data: bytes) -> Any:
    """Return the body as its model, or None if the route has no body. Raises ApiError."""
    if route.takes_msgpack:
        if request.content_type != MSGPACK_TYPE:
            raise ApiError(415, "unsupported_media_type", f"expected Content-Type: {MSGPACK_TYPE}")
        return data
    if parse is None:
        if data:
            raise invalid([("body", "this route accepts no body")])
        return None
    if not data and route.body_optional:
        data = b"{}"
    elif not _is_json(request):
        raise ApiError(415, "unsupported_media_type", "expected Content-Type: application/json, in UTF-8")
    return parse(data)
