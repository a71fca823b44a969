"""The numbering of depth updates, slow readers, changed keys, outages, and invalid messages."""

from __future__ import annotations

import asyncio
from random import Random
from typing import Any
from unittest.mock import AsyncMock, MagicMock, Mock, patch

import pytest
from aiohttp import WSMsgType, web
from aiohttp.test_utils import RawTestServer, TestClient
from msgspec.json import decode
from prometheus_client import CollectorRegistry

from orderbook.addons.binance import sockets
from orderbook.addons.binance.endpoints import ENDPOINTS, Dispatcher, SpotRequest
from orderbook.addons.binance.errors import SpotError
from orderbook.addons.binance.market import Books, Market
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.sockets import (
    MAX_QUEUED_BYTES,
    MAX_TOTAL_BYTES,
    SHORT_QUEUE_BYTES,
    ClientSocket,
    Totals,
)
from orderbook.addons.binance.stream_sockets import StreamConnection
from orderbook.addons.binance.streams import Streams, Subscriber
from orderbook.addons.binance.symbols import Symbols
from orderbook.addons.binance.websocket_api import ApiConnection
from orderbook.addons.gateway.keys import Keys
from orderbook.book import EventKind, Side
from orderbook.protocol.market_data import Depth, LoggedEvent, ResumeToken
from raftgroup.sessions.errors import Unavailable
from support.gateway.spot_client import key_entry
from support.gateway.symbols import PAIR, SYMBOL, SYMBOLS


@pytest.mark.parametrize(("reference_price", "loads"), [(0, 0), (7, 1)])
async def test_the_symbols_are_read_again_when_a_fill_clears_a_reference_price(
    reference_price: int, loads: int
) -> None:
    symbols = Symbols([PAIR._replace(reference_price=reference_price)], {"ETH": 8, "USDC": 6})
    venue = Mock(symbols=symbols, load_symbols=AsyncMock())
    with patch.object(Books, "apply"):
        await Market(venue)._apply([LoggedEvent((1, 0), (EventKind.FILL, 0, 1, 2, PAIR.pair), 0)])
    assert venue.load_symbols.await_count == loads


def test_depth_updates_continue_a_snapshot_from_any_index() -> None:
    """Levels often appear and vanish again between two updates, and a snapshot can contain them."""
    random, streams = Random(1), Streams()
    updates: list[Any] = []
    streams.subscribe("ethusdc@depth@100ms", Subscriber(Mock(send=lambda data: updates.append(decode(data)))))
    books, prices, snapshots = Books(streams, Depth(), 0), set(), {}
    for index in range(1, 200):
        if random.random() < 0.7:  # other entries have no event of this pair
            price = random.randint(10, 13)
            order = (0, price, SYMBOL.pair, Side.BID.code, price, 5)
            fields = (EventKind.EXPIRED, *order, "") if price in prices else (EventKind.ACCEPTED, *order, 5, "", 1, 1)
            prices ^= {price}
            books.apply([LoggedEvent((index, 0), fields, 1000 + index)], SYMBOLS)
        books.publish_depth(SYMBOLS, index * 20)
        snapshots[index] = dict(SYMBOL.levels((price, 5) for price in prices))

    assert len(updates) > 30 and all(update["E"] == 1000 + update["u"] for update in updates)
    assert [update["U"] for update in updates] == [1] + [update["u"] + 1 for update in updates[:-1]]
    for update in updates:
        for index in range(max(update["U"] - 1, 1), update["u"]):
            levels = snapshots[index] | dict(update["b"])
            assert {price: size for price, size in levels.items() if float(size)} == snapshots[update["u"]]


async def test_a_slow_reader_is_disconnected_instead_of_missing_a_message() -> None:
    response = AsyncMock(can_prepare=Mock())
    with patch("orderbook.addons.binance.sockets.AcceptedSocket", return_value=response):
        socket = ClientSocket(Mock(), Totals(), AsyncMock())
    for _ in range(10):
        socket.send(bytes(MAX_QUEUED_BYTES // 2))
    await socket.serve(AsyncMock())
    assert response.send_frame.await_count == 3
    assert response.close.await_args.kwargs["message"] == b"the client reads too slowly"


async def test_a_quiet_socket_is_pinged_well_within_the_timeout_of_nginx(monkeypatch: pytest.MonkeyPatch) -> None:
    assert 2 * sockets.PING_SECONDS < 60
    monkeypatch.setattr(sockets, "PING_SECONDS", 0.001)

    async def serve(request: web.Request) -> web.StreamResponse:
        socket = ClientSocket(request, Totals(), AsyncMock())
        await socket.serve(AsyncMock())
        return socket.response

    async with TestClient(RawTestServer(serve)) as http, http.ws_connect("/", autoping=False) as client:
        assert [(await client.receive()).type for _ in range(5)] == [WSMsgType.PING] * 5  # a late pong is tolerated


def test_slow_readers_without_a_key_share_a_limit() -> None:
    total, message = Totals(), bytes(SHORT_QUEUE_BYTES)
    with patch("orderbook.addons.binance.sockets.AcceptedSocket"):
        trader, *others = [ClientSocket(Mock(), total, AsyncMock()) for _ in range(50)]
    trader.authenticate(Mock())
    for socket in (*others, trader):
        for _ in range(MAX_QUEUED_BYTES // len(message)):
            socket.send(message)
    assert total.size < 2 * MAX_TOTAL_BYTES
    for socket in others:
        socket.release()
    assert total.size == MAX_QUEUED_BYTES


async def test_a_key_that_is_removed_during_an_earlier_subscription_gets_no_stream() -> None:
    dispatcher = Mock(keys=Keys(key_entry("alice") + key_entry("bob")), usable=lambda key, _request: key)
    request = Mock(
        path="/stream", query={"streams": "/".join(key.listen_key for key in dispatcher.keys)}, match_info={}
    )

    async def remove_bob(*_arguments: Any) -> None:
        dispatcher.keys = Keys(key_entry("alice"))

    connection = StreamConnection(AsyncMock(request=request), Mock(), dispatcher, Streams(), Mock(subscribe=remove_bob))
    with pytest.raises(SpotError, match="unknown listen key"):
        await connection.serve()


async def test_the_streams_of_xchange_for_a_whole_pair_are_accepted() -> None:
    names = "ethusdc@ticker/ethusdc@depth/ethusdc@trade/ethusdc@markPrice"
    socket = AsyncMock(request=Mock(path="/stream", query={"streams": names}, match_info={}), totals=Totals())
    await StreamConnection(socket, Mock(symbols=SYMBOLS), Mock(), Streams(), Mock()).serve()
    socket.serve.assert_awaited()


def test_a_new_secret_revokes_the_listen_key() -> None:
    entry = key_entry("alice")
    (old,) = Keys(entry)
    assert Keys(entry).with_listen_key(old.listen_key) == old
    assert Keys(key_entry("alice", secret="another secret of alice")).with_listen_key(old.listen_key) is None


async def test_invalid_messages_count_towards_the_rate_limit() -> None:
    venue, codes = Mock(runtime=Mock(wall_ms=lambda: 0)), []

    async def send_invalid_messages(answer: Any) -> None:
        codes.extend([decode(await answer(text))["error"]["code"] for text in ("{", '{"method": "none"}', "{")])

    socket = Mock(serve=send_invalid_messages, request=Mock(remote="127.0.0.1", query={}, match_info={}))
    first, second = (Dispatcher(venue, Mock(), 2, 1, CollectorRegistry()) for _ in range(2))
    await ApiConnection(venue.runtime, socket, first, Mock()).serve()
    await StreamConnection(socket, venue, second, Streams(), Mock()).serve()
    assert codes == [-1135, -1020, -1003] * 2


@pytest.mark.parametrize("lost", ["feed", "leader", "events"])
async def test_a_gateway_that_is_cut_off_serves_no_old_book(lost: str) -> None:
    clock, sent, closed = asyncio.get_running_loop().time, asyncio.Event(), asyncio.Event()
    feed = MagicMock(live=True, buffered=0, token=ResumeToken(bytes(16), (1, 0)))
    feed.__aenter__.return_value, feed.__anext__ = feed, AsyncMock(side_effect=asyncio.Event().wait)
    runtime = Mock(monotonic=clock, wall_ms=lambda: int(clock() * 1000))
    venue = AsyncMock(runtime=runtime, symbols=SYMBOLS, timeout=0.2)
    venue.strangers = Mock(turn=AsyncMock(), collect=AsyncMock(side_effect=lambda _name, rows: list(rows)))
    venue.client = Mock(return_value=AsyncMock(open_feed=Mock(return_value=feed)))
    status = venue.client().request.return_value = {"index": 0}
    market = Market(venue)
    dispatcher = Dispatcher(venue, market, 100, 1, CollectorRegistry())
    (ticker,) = (endpoint for endpoint in ENDPOINTS if endpoint.route.endswith("bookTicker"))
    request = SpotRequest(Mock(remote="127.0.0.1"), Parameters({}), None, [], None)
    async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
        jobs = [tasks.create_task(market.run()), tasks.create_task(market.close_stale_streams())]
        await market.is_loaded.wait()
        socket = Mock(send=lambda _data: sent.set(), close=lambda _reason: closed.set())
        market.streams.subscribe("ethusdc@depth5@100ms", Subscriber(socket))
        await sent.wait()
        assert not closed.is_set()

        feed.live = lost != "feed"
        venue.client().request.side_effect = Unavailable("no_leader") if lost == "leader" else None
        status["index"] = int(lost == "events")  # another node has an entry that the feed lacks
        await closed.wait()
        sent.clear()
        assert (await dispatcher.answer(ticker, request)).result.status == 503
        assert not sent.is_set()

        feed.live, venue.client().request.side_effect, venue.timeout = True, None, 30
        feed.token = ResumeToken(bytes(16), (2, 0))
        assert (await dispatcher.answer(ticker, request)).result[0]["symbol"] == "ETHUSDC"
        for job in jobs:
            job.cancel()
