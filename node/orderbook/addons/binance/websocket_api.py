"""The WebSocket API: the requests of the REST API as messages, sessions, and subscriptions to user data."""

from __future__ import annotations

from itertools import count
from urllib.parse import urlencode

import msgspec

from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.endpoints import ENDPOINTS, Answer, Dispatcher, Endpoint, SpotRequest
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters, decode_message, id_of_invalid, unique
from orderbook.addons.binance.sockets import MAX_SUBSCRIPTIONS, ClientSocket
from orderbook.addons.binance.streams import Subscriber
from orderbook.addons.binance.time_units import in_microseconds, wants_microseconds
from orderbook.addons.binance.user_data import UserData
from orderbook.addons.gateway.keys import ApiKey
from orderbook.client.backend import Document
from raftgroup.runtime import Runtime


class _Message(msgspec.Struct, forbid_unknown_fields=True):
    method: str
    id: int | str | None = None
    params: dict[str, msgspec.Raw] | None = None

    def texts(self) -> dict[str, str]:
        """Return the parameters as the client has written them, because it has signed that form of a number."""
        raw = {name: bytes(value).decode() for name, value in (self.params or {}).items()}
        return {name: msgspec.json.decode(text) if text[0] == '"' else text for name, text in raw.items()}


def _plain_query(items: list[tuple[str, str]]) -> str:
    return "&".join(map("=".join, items))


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
        options = Parameters(unique(socket.request.query.items()))
        self._is_micro = wants_microseconds(options, "timeUnit")
        self._with_limits = options.flag("returnRateLimits", default=True)
        options.reject_unread()
        own = (
            Endpoint("", "session.logon", self._log_on, 2, "read"),
            Endpoint("", "session.status", self._status, 2),
            Endpoint("", "session.logout", self._log_out, 2),
            Endpoint("", "session.subscriptions", self._list_subscriptions, 2),
            Endpoint("", "userDataStream.subscribe", self._subscribe, 2),
            Endpoint("", "userDataStream.subscribe.signature", self._subscribe, 2, "read"),
            Endpoint("", "userDataStream.unsubscribe", self._unsubscribe, 2),
        )
        self._endpoints = {endpoint.method: endpoint for endpoint in (*ENDPOINTS, *own) if endpoint.method}

    async def serve(self) -> None:
        try:
            await self._socket.serve(self._answer)
        finally:
            for trader, (_, subscriber) in self._subscriptions.items():
                self._user_data.unsubscribe(trader, subscriber)

    async def _answer(self, text: str) -> bytes:
        try:
            message = decode_message(text, _Message)
        except SpotError as error:
            return self._reject(id_of_invalid(text), error)
        values = message.texts()
        endpoint = self._endpoints.get(message.method.removeprefix("v3/"))
        if endpoint is None:
            unknown = SpotError(Code.UNSUPPORTED, f"{message.method!a:.60}: see docs/trading/clients.md")
            return self._reject(message.id, unknown)
        signed = sorted(item for item in values.items() if item[0] != "signature")
        # python-binance signs percent-encoded values, and ccxt plain ones.
        payloads = (encode(signed).encode() for encode in (_plain_query, urlencode))
        key_name, parameters = values.pop("apiKey", None), Parameters(values)
        try:
            with_limits = parameters.flag("returnRateLimits", default=self._with_limits)
        except SpotError as error:
            return self._reject(message.id, error)
        request = SpotRequest(self._socket.request, parameters, key_name, payloads, self._session)
        answer = await self._dispatcher.answer(endpoint, request)
        if answer.is_signed:
            self._socket.mark_known()
        return self._encode(message.id, answer if with_limits else answer._replace(usage={}))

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
        if answer.usage:
            outcome["rateLimits"] = [limit.document | {"count": used} for limit, used in answer.usage.items()]
        return msgspec.json.encode({"id": id} | (in_microseconds(outcome) if self._is_micro else outcome))

    async def _log_on(self, call: Call) -> Document:
        call.parameters.reject_unread()
        if call.key.public_key is None:
            raise SpotError(Code.KEY_REJECTED, "session.logon requires an Ed25519 key", 401)
        self._socket.authenticate(call.key)
        self._session = call.key
        self._logon_ms = self._runtime.wall_ms()
        return await self._status(call)

    async def _log_out(self, call: Call) -> Document:
        call.parameters.reject_unread()
        self._session = self._logon_ms = None
        self._end_subscriptions()
        return await self._status(call)

    async def _status(self, call: Call) -> Document:
        return {
            "apiKey": self._session.key if self._session else None,
            "authorizedSince": self._logon_ms,
            "connectedSince": self._connected_ms,
            "returnRateLimits": self._with_limits,
            "serverTime": self._runtime.wall_ms(),
            "userDataStream": bool(self._subscriptions),
        }

    async def _list_subscriptions(self, call: Call) -> list[Document]:
        return [{"subscriptionId": id} for id, _ in self._subscriptions.values()]

    async def _subscribe(self, call: Call) -> Document:
        call.parameters.reject_unread()
        key = call.caller or self._session
        if key is None:
            raise SpotError(Code.NOT_LOGGED_ON, "this method requires session.logon", 401)
        if key.trader not in self._subscriptions:
            if len(self._subscriptions) >= MAX_SUBSCRIPTIONS:
                raise SpotError(Code.TOO_MANY_SUBSCRIPTIONS, f"a connection has at most {MAX_SUBSCRIPTIONS} streams")
            id = next(self._ids)
            subscriber = Subscriber(self._socket, b'{"subscriptionId":%d,"event":' % id, b"}", self._is_micro)
            await self._user_data.subscribe(key, subscriber)
            self._subscriptions[key.trader] = id, subscriber
        return {"subscriptionId": self._subscriptions[key.trader][0]}

    async def _unsubscribe(self, call: Call) -> Document:
        only = call.parameters.optional_integer("subscriptionId")
        call.parameters.reject_unread()
        if only not in (None, *(id for id, _ in self._subscriptions.values())):
            raise SpotError(Code.UNKNOWN_SUBSCRIPTION, f"this connection has no subscription {only}")
        self._end_subscriptions(only)
        return {}

    def _end_subscriptions(self, only: int | None = None) -> None:
        for trader, (id, subscriber) in list(self._subscriptions.items()):
            if only in (None, id):
                self._user_data.unsubscribe(trader, subscriber)
                del self._subscriptions[trader]
                subscriber.send({"e": "eventStreamTerminated", "E": self._runtime.wall_ms()})
