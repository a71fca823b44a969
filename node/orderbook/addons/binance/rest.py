"""The REST API."""

from __future__ import annotations

import asyncio
import math
from functools import partial

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from msgspec.json import encode

from orderbook.addons.binance.endpoints import ENDPOINTS, Answer, Dispatcher, Endpoint, SpotRequest
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters, unique
from orderbook.addons.binance.time_units import in_microseconds, wants_microseconds
from raftgroup.lowlevel.network import REQUEST_SECONDS, JsonResponse

KEY_HEADER = "X-MBX-APIKEY"
UNIT_HEADER = "X-MBX-TIME-UNIT"
MAX_BODY_BYTES = 8 << 10


def application(dispatcher: Dispatcher) -> web.Application:
    app = web.Application(middlewares=[web.middleware(partial(_errors, dispatcher))], client_max_size=MAX_BODY_BYTES)
    for endpoint in ENDPOINTS:
        method, path = endpoint.route.split()
        app.router.add_route(method, path, partial(_serve, dispatcher, endpoint))
    return app


async def _serve(dispatcher: Dispatcher, endpoint: Endpoint, request: web.Request) -> web.StreamResponse:
    query, form = request.raw_path.partition("?")[2], await _form(request)
    if not (query + form).isascii():
        raise SpotError(Code.MALFORMED_PARAMETER, "characters outside of ASCII must be percent-encoded")
    payload = (_unsigned(query) + _unsigned(form)).encode()
    key_name, headers = read_headers(request)
    is_micro = wants_microseconds(headers, UNIT_HEADER)
    headers.reject_unread()
    answer = await dispatcher.answer(endpoint, SpotRequest(request, Parameters.parse(query, form), key_name, [payload]))
    return _response(answer, is_micro=is_micro)


def read_headers(request: web.Request) -> tuple[str | None, Parameters]:
    """Return the API key, which clients send with every request, and the other headers of the spot API."""
    named = ((name.upper(), value) for name, value in request.headers.items())
    headers = Parameters(unique(header for header in named if header[0].startswith("X-MBX-")))
    return headers.text(KEY_HEADER, "") or None, headers


async def _form(request: web.Request) -> str:
    if not request.body_exists:
        return ""
    try:
        async with asyncio.timeout(REQUEST_SECONDS):
            return (await request.read()).decode("latin-1")
    except (TimeoutError, ConnectionError) as error:
        raise web.HTTPRequestTimeout from error


def _unsigned(encoded: str) -> str:
    return "&".join(part for part in encoded.split("&") if not part.startswith("signature="))


def _response(answer: Answer, *, is_micro: bool = False) -> web.StreamResponse:
    headers = {name: str(used) for limit, used in answer.usage.items() for name in limit.headers}
    body, status = answer.result, 200
    if isinstance(body, SpotError):
        if body.retry_ms:
            headers[hdrs.RETRY_AFTER] = str(math.ceil(body.retry_ms / 1000))
        status, body = body.status, body.document()
    return JsonResponse(encode(in_microseconds(body) if is_micro else body), status, headers)


async def _errors(dispatcher: Dispatcher, request: web.Request, handler: Handler) -> web.StreamResponse:
    """Give the form of the spot API to errors outside of endpoints, such as an unknown path."""
    await asyncio.sleep(0)  # from Python 3.12 on, pipelined requests would otherwise run without a pause
    try:
        return await handler(request)
    except SpotError as error:
        failure = error
    except web.HTTPClientError as error:
        message = f"{request.method} {request.path!a:.100}: {error.reason.lower()}; see docs/trading/clients.md"
        failure = SpotError(Code.UNSUPPORTED, message, error.status)
    await dispatcher.turn(request)
    return _response(Answer(failure, {}))
