"""Drop copy: members receive copies of the orders that the clients of this node send.

Each connected client is a producer of the topic ``Order``. A copy is sent before the order is executed, and has no
effect on the execution.

- A batch that is repeated on the same connection is copied once. One that is repeated at another node is copied there
  again.
- Without consumers, nothing is decoded.
- At most ``max_rate`` orders per second are copied. The others are skipped; consumers see them as lost messages.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from orderbook.book import Order, OrderType, SelfTrade, Side, TimeInForce
from orderbook.book import constants as c
from orderbook.book.codec import decode_commands
from orderbook.roles import Role
from orderbook.runtime import Runtime
from orderbook.streams.connection import ClientConnection
from orderbook.streams.orders.frames import Batch, MalformedRequest, RequestFrame, unpack_request
from orderbook.streams.topics.broker import TopicBroker
from orderbook.streams.topics.producer import Producer

_DEFAULTS = (None, OrderType.LIMIT, TimeInForce.GTC, None, False, SelfTrade.ALLOW)


class DropCopy:
    """The drop copy of one node."""

    def __init__(self, runtime: Runtime, topics: TopicBroker, max_rate: int = 5_000) -> None:
        self._runtime = runtime
        self._topics = topics
        self._max_rate = max_rate
        self._second = 0.0  # when the present second started
        self._left = max_rate

    def attach(self, connection: ClientConnection, on_message: Callable[[bytes], None]) -> CopiedConnection:
        """Wrap a connection to copy its orders. Pass its messages to ``on_message`` of the returned object."""
        return CopiedConnection(self, self._topics.produce(Order), connection, on_message)

    def allow(self, orders: int) -> int:
        """Return how many of these orders may be copied now."""
        now = self._runtime.monotonic()
        if now - self._second >= 1.0:
            self._second, self._left = now, self._max_rate
        allowed = min(orders, self._left)
        self._left -= allowed
        return allowed


class CopiedConnection:
    """Copies the orders of one client, and passes its messages on."""

    def __init__(
        self,
        drop_copy: DropCopy,
        producer: Producer[Order],
        connection: ClientConnection,
        on_message: Callable[[bytes], None],
    ) -> None:
        self._drop_copy = drop_copy
        self._producer = producer
        self._connection = connection
        self._on_message = on_message
        self._last: tuple[int, int] = (0, 0)  # session and number of the last command that was copied

    def on_message(self, data: bytes) -> None:
        if self._producer.consumers and self._connection.role != Role.OBSERVER:
            with suppress(MalformedRequest):  # the order entry replies to it
                self._copy(unpack_request(data))
        self._on_message(data)

    def close(self) -> None:
        self._producer.close()

    def _copy(self, frame: RequestFrame) -> None:
        if not isinstance(frame, Batch) or (frame.session, frame.first) <= self._last:
            return
        self._last = (frame.session, frame.first + frame.commands - 1)
        rows = decode_commands(frame.body) or ()
        orders = [order for row in rows if (order := order_of(row, self._connection.principal)) is not None]
        allowed = self._drop_copy.allow(len(orders))
        for order in orders[:allowed]:
            self._producer.send_now(order)
        self._producer.skip(len(orders) - allowed)


def order_of(row: Any, principal: str) -> Order | None:
    """Return the order that a decoded command places, or None if it is another command or malformed."""
    if type(row) is not tuple or not 6 <= len(row) <= 12 or row[0] != c.PLACE:
        return None
    id, pair, side, price, quantity = row[1:6]
    given: tuple[Any, ...] = (*row[6:], *(None,) * (12 - len(row)))
    terms: list[Any] = [default if value is None else value for value, default in zip(given, _DEFAULTS, strict=True)]
    trader, kind, tif, expires, post_only, self_trade = terms
    integers = [number for number in (id, price, quantity, expires) if number is not None]
    if type(pair) is not str or type(trader or "") is not str or any(type(number) is not int for number in integers):
        return None
    try:
        return Order(
            id,
            pair,
            Side(side),
            price,
            quantity,
            trader or principal,
            OrderType(kind),
            TimeInForce(tif),
            expires,
            bool(post_only),
            SelfTrade(self_trade),
        )
    except ValueError:
        return None
