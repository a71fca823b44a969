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
from dataclasses import fields
from typing import Any

import msgspec

from orderbook.book import Order
from orderbook.book import constants as c
from orderbook.book.codec import decode_commands
from orderbook.protocol.order_frames import Batch, MalformedRequest, RequestFrame, unpack_request
from orderbook.server.connection import ClientConnection
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.streams.broker import TopicBroker
from raftgroup.streams.producer import Producer

_FIELDS = [field.name for field in fields(Order)]  # in the order of a command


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
    """Return the order that a decoded command places, or None if it is another command or malformed.

    If one order cancels the other, this is the limit order.
    """
    if type(row) is not tuple or len(row) < 6 or row[0] not in (c.PLACE, c.PLACE_OCO):
        return None
    if row[0] == c.PLACE and len(row) > 1 + len(_FIELDS):
        return None
    given = {name: value for name, value in zip(_FIELDS, row[1:], strict=False) if value is not None}
    try:
        if type(given.get("funds")) is str:  # a large amount
            given["funds"] = int(given["funds"])
        return msgspec.convert({"id": None, "price": None, **given, "trader": given.get("trader") or principal}, Order)
    except (ValueError, msgspec.ValidationError):
        return None
