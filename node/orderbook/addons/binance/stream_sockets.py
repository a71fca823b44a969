"""The WebSockets of streams: ``/ws/NAME/NAME`` sends plain events, and ``/stream?streams=NAME/NAME`` adds their name.

A name is that of a market data stream, or a listen key. Messages of the client change its subscriptions,
and choose between the two forms with the property ``combined``.

ccxt needs ``/stream`` in the URL, appends the number of its connection, and expects plain events. So ``/stream/0`` is
the same as ``/ws``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

import msgspec

from orderbook.addons.binance import market, summaries
from orderbook.addons.binance.endpoints import Dispatcher
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters, decode_message, id_of_invalid, unique
from orderbook.addons.binance.sockets import MAX_SUBSCRIPTIONS, ClientSocket
from orderbook.addons.binance.streams import Streams, Subscriber
from orderbook.addons.binance.time_units import wants_microseconds
from orderbook.addons.binance.user_data import UserData
from orderbook.addons.binance.venue import Venue
from orderbook.addons.gateway.keys import ApiKey

_USAGE = (
    "send SUBSCRIBE or UNSUBSCRIBE with names of streams, LIST_SUBSCRIPTIONS without params, "
    'GET_PROPERTY with ["combined"], or SET_PROPERTY with ["combined", true or false]'
)
_SILENT = {"markPrice"}  # of futures; XChange asks for it together with the streams of a spot pair
_KINDS = market.STREAMS | summaries.STREAMS | _SILENT


class _Message(msgspec.Struct, forbid_unknown_fields=True):
    method: str
    id: int | str | None = None
    params: tuple[str | bool, ...] = ()


class StreamConnection:
    """One client of streams."""

    def __init__(
        self, socket: ClientSocket, venue: Venue, dispatcher: Dispatcher, streams: Streams, user_data: UserData
    ) -> None:
        self._socket = socket
        self._venue = venue
        self._dispatcher = dispatcher
        self._streams = streams
        self._user_data = user_data
        self._is_combined = socket.request.path.rstrip("/") == "/stream"
        options = Parameters(unique(socket.request.query.items()))
        self._first_names = f"{socket.request.match_info.get('names', '')}/{options.text('streams', '')}".split("/")
        self._is_micro = wants_microseconds(options, "timeUnit")
        options.reject_unread()
        self._subscriptions: dict[str, tuple[Subscriber, Callable[[], None]]] = {}  # with the function that ends it
        self._address = dispatcher.address(socket.request)
        socket.on_overflow = lambda: self._unsubscribe(list(self._subscriptions))

    async def serve(self) -> None:
        try:
            await self._subscribe([name for name in self._first_names if name and not name.isdecimal()])
            await self._socket.serve(self._answer)
        finally:
            self._unsubscribe(list(self._subscriptions))

    async def _answer(self, text: str) -> bytes:
        try:
            message = decode_message(text, _Message)
        except SpotError as invalid:
            rejection = self._dispatcher.reject(self._socket.request, invalid)
            return msgspec.json.encode({"error": rejection.document(), "id": id_of_invalid(text)})
        try:
            return msgspec.json.encode({"result": await self._execute(message), "id": message.id})
        except SpotError as error:
            rejection = self._dispatcher.reject(self._socket.request, error) if error.status == 400 else error
            return msgspec.json.encode({"error": rejection.document(), "id": message.id})

    async def _execute(self, message: _Message) -> list[str] | bool | None:
        names = [name for name in message.params if isinstance(name, str)]
        match message.method, message.params:
            case "SUBSCRIBE", params if len(names) == len(params):
                await self._subscribe(names)
            case "UNSUBSCRIBE", params if len(names) == len(params):
                self._unsubscribe(names)
            case "LIST_SUBSCRIPTIONS", ():
                return list(self._subscriptions)
            case "GET_PROPERTY", ("combined",):
                return self._is_combined
            case "SET_PROPERTY", ("combined", bool(is_combined)):
                self._is_combined = is_combined
                for name, (subscriber, _) in self._subscriptions.items():
                    subscriber.prefix, subscriber.suffix = self._around(name)
            case _:
                raise SpotError(Code.UNSUPPORTED, _USAGE)
        return None

    def _around(self, name: str) -> tuple[bytes, bytes]:
        """Return the JSON text before and after each event of a stream."""
        return (f'{{"stream":"{name}","data":'.encode(), b"}") if self._is_combined else (b"", b"")

    async def _subscribe(self, names: Iterable[str]) -> None:
        new = {name: self._check(name) for name in names if name not in self._subscriptions}
        if len(self._subscriptions) + len(new) > MAX_SUBSCRIPTIONS:
            raise SpotError(Code.TOO_MANY_SUBSCRIPTIONS, f"a connection has at most {MAX_SUBSCRIPTIONS} streams")
        for name, key in new.items():
            subscriber = Subscriber(self._socket, *self._around(name), self._is_micro)
            if key is None:
                self._join(name, subscriber)
            else:
                current = self._key_of(name)  # keys can change while this loop waits
                await self._user_data.subscribe(current, subscriber)
                self._subscriptions[name] = subscriber, partial(self._user_data.unsubscribe, current.trader, subscriber)

    def _join(self, name: str, subscriber: Subscriber) -> None:
        if not self._socket.totals.subscriptions.take(self._address, 1):
            problem = f"no room for {name} and the streams after it: this address has its share of the subscriptions"
            raise SpotError(Code.TOO_MANY_SUBSCRIPTIONS, problem)
        self._streams.subscribe(name, subscriber)
        self._subscriptions[name] = subscriber, partial(self._leave, name, subscriber)

    def _leave(self, name: str, subscriber: Subscriber) -> None:
        self._streams.unsubscribe(name, subscriber)
        self._socket.totals.subscriptions.give_back(self._address, 1)

    def _check(self, name: str) -> ApiKey | None:
        """Return the key of a user data stream, or None for market data. Raises SpotError for an unknown name."""
        if "@" not in name:
            return self._key_of(name)
        if name not in summaries.ALL_SYMBOL_STREAMS:
            prefix, _, kind = name.partition("@")
            symbol = self._venue.symbols.named(prefix.upper())
            if kind not in _KINDS or name != symbol.stream(kind):
                example = symbol.stream("trade")
                raise SpotError(Code.INVALID_PARAMETER, f"unknown stream {name!a:.100}; a valid one is {example}")
        return None

    def _key_of(self, listen_key: str) -> ApiKey:
        if (key := self._dispatcher.keys.with_listen_key(listen_key)) is None:
            raise SpotError(Code.UNKNOWN_LISTEN_KEY, "unknown listen key")
        return self._dispatcher.usable(key, self._socket.request)

    def _unsubscribe(self, names: Iterable[str]) -> None:
        for name in names:
            if name in self._subscriptions:
                _, end = self._subscriptions.pop(name)
                end()
