"""The REST API."""

from __future__ import annotations

import asyncio
import math
from functools import partial

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from msgspec.json import encode

from orderbook.addons.binance.endpoints import ENDPOINTS, Answer, Dispatcher, Endpoint, Request
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters
from raftgroup.network.http_server import REQUEST_SECONDS, JsonResponse

KEY_HEADER = "X-MBX-APIKEY"
MAX_BODY_BYTES = 8 << 10


def application(dispatcher: Dispatcher) -> web.Application:
    app = web.Application(middlewares=[_errors], client_max_size=MAX_BODY_BYTES)
    for endpoint in ENDPOINTS:
        method, path = endpoint.route.split()
        app.router.add_route(method, path, partial(_serve, dispatcher, endpoint))
    return app


async def _serve(dispatcher: Dispatcher, endpoint: Endpoint, request: web.Request) -> web.StreamResponse:
    query, form = request.raw_path.partition("?")[2], await _form(request)
    if not (query + form).isascii():
        raise SpotError(Code.MALFORMED_PARAMETER, "characters outside of ASCII must be percent-encoded")
    payload = (_unsigned(query) + _unsigned(form)).encode()
    parsed = Request(request, Parameters.parse(query, form), request.headers.get(KEY_HEADER), [payload])
    return _response(await dispatcher.answer(endpoint, parsed))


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


def _response(answer: Answer) -> web.StreamResponse:
    headers = {limit.header: str(used) for limit, used in answer.usage.items()}
    if not isinstance(answer.result, SpotError):
        return JsonResponse(encode(answer.result), 200, headers)
    if answer.result.retry_ms:
        headers[hdrs.RETRY_AFTER] = str(math.ceil(answer.result.retry_ms / 1000))
    return JsonResponse(encode(answer.result.document()), answer.result.status, headers)


@web.middleware
async def _errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Give the form of the spot API to errors outside of endpoints, such as an unknown path."""
    await asyncio.sleep(0)  # from Python 3.12 on, pipelined requests would otherwise run without a pause
    try:
        return await handler(request)
    except SpotError as error:
        return _response(Answer(error, {}))
    except web.HTTPClientError as error:
        message = f"{request.method} {request.path!a:.100}: {error.reason.lower()}"
        return _response(Answer(SpotError(Code.UNSUPPORTED, message, error.status), {}))
