"""The numbering of depth updates, slow readers, and removed keys."""

from __future__ import annotations

from random import Random
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import pytest
from aiohttp import web
from msgspec.json import decode

from orderbook.book import EventKind, Side
from orderbook.gateway.errors import SpotError
from orderbook.gateway.keys import Keys
from orderbook.gateway.market import Books
from orderbook.gateway.sockets import MAX_QUEUED_BYTES, MAX_TOTAL_BYTES, SHORT_QUEUE_BYTES, ClientSocket, QueueTotal
from orderbook.gateway.stream_sockets import StreamConnection
from orderbook.gateway.streams import Streams, Subscriber
from orderbook.streams.feeds.market_data import Depth, Event
from unit.gateway.spot_client import key_entry
from unit.gateway.test_requests import SYMBOL, SYMBOLS


def test_depth_updates_continue_a_snapshot_from_any_index() -> None:
    """Levels often appear and vanish again between two updates, and a snapshot can contain them."""
    random, streams = Random(1), Streams()
    updates: list[Any] = []
    streams.subscribe("ethusdc@depth@100ms", Subscriber(Mock(send=lambda data: updates.append(decode(data)))))
    books, prices, snapshots = Books(streams, Depth(), 0), set(), {}
    for index in range(1, 200):
        if random.random() < 0.7:  # other entries have no event of this pair
            price = random.randint(10, 13)
            order = (0, price, SYMBOL.pair, Side.BID, price, 5)
            fields = (EventKind.EXPIRED, *order, "") if price in prices else (EventKind.ACCEPTED, *order, 5, "", 1, 1)
            prices ^= {price}
            books.apply([Event((index, 0), fields)], SYMBOLS)
        books.publish_depth(SYMBOLS, index * 20)
        snapshots[index] = dict(SYMBOL.levels((price, 5) for price in prices))

    assert len(updates) > 30
    assert [update["U"] for update in updates] == [1] + [update["u"] + 1 for update in updates[:-1]]
    for update in updates:
        for index in range(max(update["U"] - 1, 1), update["u"]):
            levels = snapshots[index] | dict(update["b"])
            assert {price: size for price, size in levels.items() if float(size)} == snapshots[update["u"]]


async def test_a_slow_reader_is_disconnected_instead_of_missing_a_message() -> None:
    response = AsyncMock(can_prepare=Mock())
    with patch.object(web, "WebSocketResponse", return_value=response):
        socket = ClientSocket(Mock(), QueueTotal())
    for _ in range(10):
        socket.send(bytes(MAX_QUEUED_BYTES // 2))
    await socket.serve(AsyncMock())
    assert response.send_frame.await_count == 3
    assert response.close.await_args.kwargs["message"] == b"the client reads too slowly"


def test_slow_readers_without_a_key_share_a_limit() -> None:
    total, message = QueueTotal(), bytes(SHORT_QUEUE_BYTES)
    with patch.object(web, "WebSocketResponse"):
        trader, *others = [ClientSocket(Mock(), total) for _ in range(50)]
    trader.authenticate(Mock())
    for socket in (*others, trader):
        for _ in range(MAX_QUEUED_BYTES // len(message)):
            socket.send(message)
    assert total.size < 2 * MAX_TOTAL_BYTES
    for socket in others:
        socket.release()
    assert total.size == MAX_QUEUED_BYTES


async def test_a_key_that_is_removed_during_an_earlier_subscription_gets_no_stream() -> None:
    dispatcher = Mock(keys=Keys.parse(key_entry("alice") + key_entry("bob")))
    request = Mock(path="/stream", query={"streams": "/".join(key.listen_key for key in dispatcher.keys)})

    async def remove_bob(*_arguments: Any) -> None:
        dispatcher.keys = Keys.parse(key_entry("alice"))

    connection = StreamConnection(AsyncMock(request=request), Mock(), dispatcher, Streams(), Mock(subscribe=remove_bob))
    with pytest.raises(SpotError, match="unknown listen key"):
        await connection.serve()
