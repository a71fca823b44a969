"""The WebSocket routes of the feeds: /v1/streams/fills, events and book.

parameter      value
from           the first sequence, as ``index,ordinal``, or ``oldest``; by default only new events
incarnation    the incarnation to which the sequence belongs, in hexadecimal
pair           ``BASE/QUOTE``; by default all pairs
trader         for admins: send what this trader would get

The subprotocol ``orderbook.v1.msgpack`` selects binary frames. The subprotocol ``orderbook.v1.json``, or none, selects
text. If a client offers both, the first one applies. Errors are returned before the WebSocket is opened: 400 for
invalid parameters, 404 for an unknown pair, and 503 if the client must try another node.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable

from aiohttp import web

from orderbook.book.messages.constants import MAX_TRADER
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL, OLDEST, FeedKind, FeedRequest
from orderbook.server.api.http.access import Grant
from orderbook.server.api.http.errors import RETRY_AFTER
from orderbook.server.api.http.permissions import AUDITORS, MARKET_READERS, require
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.streams.websockets import ClientSockets, WebSocketConnection
from orderbook.server.feeds.publisher import FeedNotFound, Feeds
from raftgroup.lowlevel.client import Unavailable
from raftgroup.lowlevel.member import INCARNATION_BYTES
from raftgroup.lowlevel.network import limit_unsent
from raftgroup.runtime import Runtime

_SEQUENCE = re.compile(r"([0-9]{1,18}),([0-9]{1,18})")
_PAIR = re.compile(r"[^/\s]{1,64}/[^/\s]{1,64}")


def add_stream_routes(
    application: web.Application, runtime: Runtime, feeds: Feeds, sockets: ClientSockets, scheduler: RequestScheduler
) -> None:
    for kind in FeedKind:
        application.router.add_get(f"/v1/streams/{kind}", _route(kind, runtime, feeds, sockets, scheduler))


def _route(
    kind: FeedKind, runtime: Runtime, feeds: Feeds, sockets: ClientSockets, scheduler: RequestScheduler
) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    async def serve(request: web.Request) -> web.StreamResponse:
        # A ping would wait behind queued data, and its timeout would disconnect a subscriber that is catching up. TCP
        # detects a lost subscriber instead, because MARK frames stay unacknowledged (``listener.UNREAD_SECONDS``).
        socket = web.WebSocketResponse(
            protocols=(MSGPACK_SUBPROTOCOL, JSON_SUBPROTOCOL), max_msg_size=1024, heartbeat=None, compress=False
        )
        try:
            grant = sockets.grant(request)
            require(MARKET_READERS, grant.role, sockets.access)
            wanted = feed_request(kind, request)
            if wanted.audit or wanted.trader not in (None, grant.name):
                require(AUDITORS, grant.role, sockets.access)
            if wanted.audit and socket.can_prepare(request).protocol != MSGPACK_SUBPROTOCOL:
                raise ValueError(f"audit requires the subprotocol {MSGPACK_SUBPROTOCOL}; see /v1/history/audit")
            feeds.check(wanted, grant.role)
        except Unavailable as error:
            return _problem(503, error.reason, f"this node can't serve feeds now ({error.reason}); try another one")
        except FeedNotFound as error:
            return _problem(404, error.code, str(error))
        except ValueError as error:
            return _problem(400, "invalid_query", str(error))
        if not socket.can_prepare(request):
            return _problem(426, "upgrade_required", "this route requires a WebSocket")
        await socket.prepare(request)
        wanted = wanted._replace(text=socket.ws_protocol != MSGPACK_SUBPROTOCOL)
        await _serve(request, socket, wanted, runtime, feeds, grant, sockets, scheduler)
        return socket

    return serve


async def _serve(
    request: web.Request,
    socket: web.WebSocketResponse,
    wanted: FeedRequest,
    runtime: Runtime,
    feeds: Feeds,
    grant: Grant,
    sockets: ClientSockets,
    scheduler: RequestScheduler,
) -> None:
    connection = WebSocketConnection(request, socket, grant.name, grant.role)
    writing = runtime.spawn(connection.write(), f"write {wanted.kind} feed")
    subscription = None
    if wanted.kind is FeedKind.BOOK:
        limit_unsent(request.transport, feeds.options.book_ahead_bytes)
    try:
        with sockets.opened(connection, grant):
            await scheduler.turn(grant.name, is_read=True)  # a subscription to the book copies its levels
            await feeds.between_entries()
            subscription = feeds.subscribe(connection, wanted)
            async for _message in socket:
                connection.close("feeds accept no messages")
    except Unavailable as error:
        connection.close(error.reason)
    except FeedNotFound as error:
        connection.close(error.code)
    finally:
        if subscription is not None:
            feeds.unsubscribe(subscription)
        connection.close("closed")
        writing.cancel()


def feed_request(kind: FeedKind, request: web.Request) -> FeedRequest:
    """Parse the parameters of a feed. Raises ValueError, which names the parameter and what is allowed."""
    query = _query(request, "from", "incarnation", "pair", "trader", "audit")
    start = None
    oldest = query.get("from") == OLDEST
    if (text := query.get("from")) is not None and not oldest:
        match = _SEQUENCE.fullmatch(text)
        if match is None:
            raise ValueError(f"from must be index,ordinal (integers from 0 to 10^18-1) or oldest, not {text!r:.80}")
        start = (int(match[1]), int(match[2]))
        if kind is FeedKind.BOOK and start[1]:
            raise ValueError(f"the book changes with whole entries, so from must be index,0, not {text!r}")
    incarnation = None
    if (text := query.get("incarnation")) is not None:
        if re.fullmatch(rf"[0-9a-f]{{{2 * INCARNATION_BYTES}}}", text) is None:
            raise ValueError(f"incarnation must have {2 * INCARNATION_BYTES} hexadecimal digits, not {text!r:.80}")
        incarnation = bytes.fromhex(text)
    pair = query.get("pair")
    if pair is not None and _PAIR.fullmatch(pair) is None:
        raise ValueError(f"pair must be BASE/QUOTE, not {pair!r:.80}")
    trader = query.get("trader")
    if trader is not None and not 1 <= len(trader) <= MAX_TRADER:
        raise ValueError(f"trader must have 1 to {MAX_TRADER} characters, not {trader!r:.80}")
    audit = "audit" in query
    if audit and (query["audit"], kind, pair, trader) != ("true", FeedKind.EVENTS, None, None):
        raise ValueError("audit must be true, and requires the feed of events without pair and trader")
    return FeedRequest(kind, pair, start, incarnation, oldest=oldest, trader=trader, audit=audit)


def _query(request: web.Request, *names: str) -> dict[str, str]:
    """Return the parameters of a stream. Raises ValueError for unknown and repeated ones."""
    for key in request.query:
        if key not in names:
            raise ValueError(f"unknown parameter {key!r:.80}; expected {', '.join(names)}")
        if len(request.query.getall(key)) > 1:
            raise ValueError(f"the parameter {key} is repeated")
    return dict(request.query)


def _problem(status: int, code: str, message: str) -> web.Response:
    headers = RETRY_AFTER if status == 503 else None
    return web.json_response({"error": {"code": code, "message": message}}, status=status, headers=headers)
