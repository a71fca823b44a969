"""The WebSocket API: the requests of the REST API as messages, sessions, and subscriptions to user data."""

from __future__ import annotations

from itertools import count
from urllib.parse import urlencode

import msgspec

from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.endpoints import ENDPOINTS, Answer, Dispatcher, Endpoint, Request
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.keys import ApiKey
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.sockets import MAX_SUBSCRIPTIONS, ClientSocket
from orderbook.addons.binance.streams import Subscriber
from orderbook.addons.binance.user_data import UserData
from orderbook.client.backend import Document
from raftgroup.runtime import Runtime


class _Message(msgspec.Struct):
    method: str
    id: int | str | None = None
    params: dict[str, msgspec.Raw] | None = None

    def texts(self) -> dict[str, str]:
        """Return the parameters as the client has written them, because it has signed that form of a number."""
        raw = {name: bytes(value).decode() for name, value in (self.params or {}).items()}
        return {name: msgspec.json.decode(text) if text[0] == '"' else text for name, text in raw.items()}


class ApiConnection:
    """One client of ``/ws-api/v3``."""

    def __init__(self, runtime: Runtime, socket: ClientSocket, dispatcher: Dispatcher, user_data: UserData) -> None:
        self._runtime = runtime
        self._socket = socket
        self._dispatcher = dispatcher
        self._user_data = user_data
        self._connected_ms = runtime.wall_ms()
        self._session: ApiKey | None = None
        self._logon_ms: int | None = None
        self._subscriptions: dict[str, tuple[int, Subscriber]] = {}  # by trader
        self._ids = count()
        own = (
            Endpoint("", "session.logon", self._log_on, 2, "read"),
            Endpoint("", "session.status", self._status, 2),
            Endpoint("", "session.logout", self._log_out, 2),
            Endpoint("", "userDataStream.subscribe", self._subscribe, 2),
            Endpoint("", "userDataStream.subscribe.signature", self._subscribe, 2, "read"),
            Endpoint("", "userDataStream.unsubscribe", self._unsubscribe, 2),
        )
        self._endpoints = {endpoint.method: endpoint for endpoint in (*ENDPOINTS, *own) if endpoint.method}

    async def serve(self) -> None:
        try:
            await self._socket.serve(self._answer)
        finally:
            self._end_subscriptions()

    async def _answer(self, text: str) -> bytes:
        try:
            message = msgspec.json.decode(text, type=_Message)
            values = message.texts()
        except (ValueError, RecursionError) as error:
            return self._reject(None, SpotError(Code.INVALID_JSON, f"invalid request: {error}"))
        endpoint = self._endpoints.get(message.method.removeprefix("v3/"))
        if endpoint is None:
            unknown = SpotError(Code.UNSUPPORTED, f"unknown method {message.method!a:.60}")
            return self._reject(message.id, unknown)
        signed = sorted(item for item in values.items() if item[0] != "signature")
        # python-binance signs percent-encoded values, and ccxt plain ones.
        payloads = ["&".join(map("=".join, signed)).encode(), urlencode(signed).encode()]
        key_name = values.pop("apiKey", None)
        values.pop("returnRateLimits", None)
        request = Request(self._socket.request, Parameters(values), key_name, payloads, self._session)
        return self._encode(message.id, await self._dispatcher.answer(endpoint, request))

    def _reject(self, id: int | str | None, error: SpotError) -> bytes:
        return self._encode(id, Answer(self._dispatcher.reject(self._socket.request, error), {}))

    def _encode(self, id: int | str | None, answer: Answer) -> bytes:
        result = answer.result
        outcome: Document = {"status": 200, "result": result}
        if isinstance(result, SpotError):
            outcome = {"status": result.status, "error": result.document()}
            if result.retry_ms:
                now = self._runtime.wall_ms()
                outcome["error"]["data"] = {"serverTime": now, "retryAfter": now + result.retry_ms}
        limits = [limit.document | {"count": used} for limit, used in answer.usage.items()]
        return msgspec.json.encode({"id": id, **outcome, "rateLimits": limits})

    async def _log_on(self, call: Call) -> Document:
        if call.key.public_key is None:
            raise SpotError(Code.KEY_REJECTED, "session.logon requires an Ed25519 key", 401)
        self._socket.authenticate(call.key)
        self._session = call.key
        self._logon_ms = self._runtime.wall_ms()
        return await self._status(call)

    async def _log_out(self, call: Call) -> Document:
        self._session = self._logon_ms = None
        self._end_subscriptions()
        return await self._status(call)

    async def _status(self, call: Call) -> Document:
        return {
            "apiKey": self._session.key if self._session else None,
            "authorizedSince": self._logon_ms,
            "connectedSince": self._connected_ms,
            "returnRateLimits": True,
            "serverTime": self._runtime.wall_ms(),
            "userDataStream": bool(self._subscriptions),
        }

    async def _subscribe(self, call: Call) -> Document:
        key = call.caller or self._session
        if key is None:
            raise SpotError(Code.NOT_LOGGED_ON, "this method requires session.logon", 401)
        if key.trader not in self._subscriptions:
            if len(self._subscriptions) >= MAX_SUBSCRIPTIONS:
                raise SpotError(Code.TOO_MANY_SUBSCRIPTIONS, f"a connection has at most {MAX_SUBSCRIPTIONS} streams")
            id = next(self._ids)
            subscriber = Subscriber(self._socket, b'{"subscriptionId":%d,"event":' % id, b"}")
            await self._user_data.subscribe(key, subscriber)
            self._subscriptions[key.trader] = id, subscriber
        return {"subscriptionId": self._subscriptions[key.trader][0]}

    async def _unsubscribe(self, call: Call) -> Document:
        self._end_subscriptions(call.parameters.optional_integer("subscriptionId"))
        return {}

    def _end_subscriptions(self, only: int | None = None) -> None:
        for trader, (id, subscriber) in list(self._subscriptions.items()):
            if only in (None, id):
                self._user_data.unsubscribe(trader, subscriber)
                del self._subscriptions[trader]
