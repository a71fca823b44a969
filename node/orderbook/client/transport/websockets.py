"""Read the streams of a node over a WebSocket: ``/v1/streams/{fills,events,book,members}``."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Sequence
from contextlib import suppress

import aiohttp

from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from orderbook.client.transport.http import NOT_UNDERSTOOD, connection_problem
from orderbook.protocol.feed_frames import MSGPACK_SUBPROTOCOL, OLDEST, FeedRequest
from orderbook.protocol.market_data import SubscriptionRejected
from orderbook.protocol.versions import INCOMPATIBLE, VERSION_HEADER, version_note

HANDSHAKE_SECONDS = 5.0  # a suspended node, or a machine without power, doesn't reject a connection
FINAL_STATUSES = (400, 401, 403, 404)  # a retry gets the same answer, except that a token can be renewed
_logger = logging.getLogger("orderbook.client")


def node_version_of(socket: aiohttp.ClientWebSocketResponse[bool]) -> str:
    """Return the version that the node has sent in its handshake."""
    return socket._response.headers.get(VERSION_HEADER, "")  # aiohttp has no public access to this response


def subprotocol_problem(socket: aiohttp.ClientWebSocketResponse[bool]) -> str:
    """Return a message if the node has not accepted the subprotocol of this client, and otherwise an empty text."""
    if socket.protocol == MSGPACK_SUBPROTOCOL:
        return ""
    return f"the node does not support the subprotocol {MSGPACK_SUBPROTOCOL}{version_note(node_version_of(socket))}"


class WebSocketConnector:
    """Connects a client to any of several nodes. ``addresses`` are their URLs."""

    def __init__(
        self,
        http: aiohttp.ClientSession,
        addresses: Sequence[str],
        credentials: ClientCredentials = ANONYMOUS,
    ) -> None:
        if not addresses:
            raise ValueError("a stream needs the address of at least one node")
        self.addresses: Sequence[str] = list(addresses)
        self._http = http
        self._credentials = credentials
        self._warning = ""  # the last one, so that it is logged once

    async def connect(self, address: str, path: str, query: dict[str, str]) -> WebSocketFeedConnection:
        """Open a stream of a node.

        Raises ConnectionError if the node can't serve it now, and SubscriptionRejected if it never will.
        """
        try:
            async with asyncio.timeout(HANDSHAKE_SECONDS):
                socket = await self._http.ws_connect(
                    f"{address}{path}",
                    params=query,
                    protocols=(MSGPACK_SUBPROTOCOL,),
                    **self._credentials.request_options(),
                    max_msg_size=64 << 20,
                    heartbeat=5.0,
                    compress=0,
                )
        except aiohttp.WSServerHandshakeError as error:
            if error.status in FINAL_STATUSES:
                code, message = await self._reason(address, path, query, error.status)
                if error.status == 401 and self._credentials.renewable:
                    self._on_token_rejected(message)
                    raise ConnectionError(message) from error
                if code in NOT_UNDERSTOOD and error.headers is not None:
                    message += version_note(error.headers.get(VERSION_HEADER, ""))
                raise SubscriptionRejected(code, message) from error
            raise ConnectionError(str(error)) from error
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise ConnectionError(connection_problem(error, address) or "no answer") from error
        if problem := subprotocol_problem(socket):
            await socket.close()
            raise SubscriptionRejected(INCOMPATIBLE, problem)
        return WebSocketFeedConnection(socket)

    def _on_token_rejected(self, message: str) -> None:
        """Report why the stream stands still. It continues when the token is renewed."""
        self._credentials.on_rejected()
        if message != self._warning:
            self._warning = message
            _logger.warning("a node rejects the token of this client: %s", message)

    async def _reason(self, address: str, path: str, query: dict[str, str], status: int) -> tuple[str, str]:
        """Return the code and the message of a rejected handshake.

        aiohttp drops the body of the response. A plain request to the same URL gets the same error with its body. If
        it gets another status, the reason no longer exists, for example because the pair was defined meanwhile. Then
        this raises ConnectionError, and the caller tries again.
        """
        with suppress(aiohttp.ClientError, TimeoutError, ValueError, KeyError, TypeError):
            async with (
                asyncio.timeout(HANDSHAKE_SECONDS),
                self._http.get(f"{address}{path}", params=query, **self._credentials.request_options()) as response,
            ):
                if response.status != status:
                    raise ConnectionError(
                        f"{address} rejected the stream with status {status}, then answered {response.status}"
                    )
                error = json.loads(await response.text())["error"]
                return str(error["code"]), str(error["message"])
        return "rejected", f"{address} rejected the stream with status {status}"


class WebSocketFeedSource(WebSocketConnector):
    """A ``FeedSource`` for remote nodes."""

    async def open(self, address: str, request: FeedRequest) -> WebSocketFeedConnection:
        return await self.connect(address, f"/v1/streams/{request.kind}", _query_of(request))


class WebSocketFeedConnection:
    """A ``FeedConnection`` over a WebSocket."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse[bool]) -> None:
        self.node_version = node_version_of(socket)
        self._socket = socket

    async def receive(self) -> bytes | None:
        try:
            message = await self._socket.receive()
        except ConnectionError:  # aiohttp could not answer a ping
            return None
        if message.type is aiohttp.WSMsgType.BINARY:
            data: bytes = message.data
            return data
        return None

    async def close(self) -> None:
        await self._socket.close()


def _query_of(request: FeedRequest) -> dict[str, str]:
    query = {}
    if request.oldest:
        query["from"] = OLDEST
    elif request.start is not None:
        query["from"] = f"{request.start[0]},{request.start[1]}"
    if request.incarnation is not None:
        query["incarnation"] = request.incarnation.hex()
    if request.pair is not None:
        query["pair"] = request.pair
    if request.trader is not None:
        query["trader"] = request.trader
    if request.audit:
        query["audit"] = "true"
    return query
