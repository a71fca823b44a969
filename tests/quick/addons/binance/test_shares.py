"""What strangers and other keys can take from a trader at the gateway."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from ipaddress import ip_network
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import pytest
from aiohttp import ClientSession, WSMsgType, web
from aiohttp.test_utils import RawTestServer, TestClient, TestServer, make_mocked_request
from prometheus_client import CollectorRegistry

from orderbook.addons.binance import endpoints, rest
from orderbook.addons.binance.endpoints import Dispatcher, Endpoint, SpotRequest
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.rate_limits import client_address
from orderbook.addons.binance.sockets import MAX_QUEUED_BYTES, ClientSocket, Totals
from orderbook.addons.binance.stream_sockets import StreamConnection
from orderbook.addons.binance.streams import Streams
from orderbook.addons.binance.venue import Reader, Venue
from orderbook.addons.gateway.keys import Keys
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.admission.fair_queue import Budgets
from raftgroup.network.connection_slots import ConnectionSlots
from raftgroup.network.http_server import HttpServer
from raftgroup.sessions.errors import Unavailable
from support.gateway.spot_client import key_entry, key_of, signature
from support.gateway.symbols import SYMBOLS

WEIGHT = 3
PUBLIC = Endpoint("GET /public", "", AsyncMock(), 1)
LISTEN = Endpoint("POST /listen", "", AsyncMock(), 1, "key")
READ = Endpoint("GET /read", "", AsyncMock(), 1, "read")
CANCEL = Endpoint("DELETE /order", "", AsyncMock(), 1, "trade")
MISS = CANCEL._replace(handler=AsyncMock(side_effect=SpotError(Code.CANCEL_REJECTED, "unknown")))


class Api:
    """A dispatcher whose clients all have one address. ``turn`` records the turns of strangers."""

    def __init__(self) -> None:
        self.turn = AsyncMock()
        venue = Mock(runtime=Mock(wall_ms=lambda: 0, monotonic=lambda: 0), strangers=Mock(turn=self.turn))
        self.dispatcher = Dispatcher(venue, Mock(), WEIGHT, 100, CollectorRegistry())
        self.dispatcher.keys = Keys(key_entry("alice") + key_entry("alice", "reader", "read"))

    async def statuses(self, endpoint: Endpoint, key: str = "", times: int = 1, payload: str = "") -> list[int]:
        found = []
        for _ in range(times):
            signed = {"timestamp": "0", "signature": signature(payload)} if endpoint.access in ("read", "trade") else {}
            request = SpotRequest(Mock(remote="10.0.0.1"), Parameters(signed), key and key_of(key), [b""])
            result = (await self.dispatcher.answer(endpoint, request)).result
            found.append(result.status if isinstance(result, SpotError) else 200)
        return found


async def test_a_key_that_only_reads_cannot_use_up_the_weight_of_one_that_trades() -> None:
    api = Api()
    assert await api.statuses(READ, "reader", WEIGHT + 1) == [200] * WEIGHT + [429]
    assert await api.statuses(READ, "alice") == [200]


async def test_only_cancels_that_fail_use_up_the_room_for_cancels() -> None:
    api = Api()
    assert (await api.statuses(READ, "alice", WEIGHT + 1))[-1] == 429
    assert (await api.statuses(MISS, "reader", WEIGHT + 1))[0] == 401
    assert await api.statuses(CANCEL, "alice", 2 * WEIGHT) == [200] * 2 * WEIGHT
    assert await api.statuses(MISS, "alice", WEIGHT + 1) == [400] * WEIGHT + [429]


async def test_strangers_at_the_same_address_leave_the_weight_of_requests_with_a_key() -> None:
    api = Api()
    assert (await api.statuses(PUBLIC, times=WEIGHT + 1))[-1] == 429
    assert [await api.statuses(endpoint, "alice") for endpoint in (PUBLIC, LISTEN, READ)] == [[200]] * 3


@pytest.mark.parametrize(
    ("terms", "status"),
    [
        ({"addresses": ["2001:db8::/32", "10.0.0.0/31"], "expires": "1970-01-01T00:00:00.001Z"}, 200),
        ({"addresses": ["::/0", "10.0.0.2"]}, 401),
        ({"expires": "1970-01-01T01:00:00+01:00"}, 401),
    ],
)
async def test_a_key_works_only_from_its_addresses_and_until_it_expires(terms: dict[str, object], status: int) -> None:
    api, public = Api(), PUBLIC._replace(handler=AsyncMock())
    api.dispatcher.keys = Keys(key_entry("alice", **terms))
    assert [await api.statuses(one, "alice") for one in (READ, LISTEN, public)] == [[status], [status], [200]]
    assert public.handler.await_args.args[0].reader.trader == ("alice" if status == 200 else None)


async def test_only_a_signed_request_within_its_limit_needs_no_turn() -> None:
    api = Api()
    await api.statuses(READ, "alice", WEIGHT)
    assert api.turn.await_count == 0
    assert await api.statuses(READ, "alice") == [429]
    assert await api.statuses(READ, "alice", payload="another") == [400]
    assert await api.statuses(PUBLIC) == [200]
    async with TestClient(TestServer(rest.application(api.dispatcher))) as http:
        assert (await http.get("/unknown")).status == 404
    assert api.turn.await_count == 4


async def test_only_the_address_with_too_many_waiting_requests_is_disconnected() -> None:
    with patch.object(endpoints, "MAX_WAITING", 8):
        api = Api()
    opened = asyncio.Event()
    api.dispatcher._venue.strangers.turn = lambda _address: opened.wait()
    flood, other = Mock(remote="10.0.0.1"), Mock(remote="10.0.0.2")
    waiting = asyncio.gather(*map(api.dispatcher.turn, [flood] * 8 + [other]))
    asyncio.get_running_loop().call_soon(opened.set)
    await waiting
    assert (flood.transport.abort.called, other.transport.abort.called) == (True, False)


async def test_a_public_request_with_a_key_reads_the_history_as_its_trader() -> None:
    api, endpoint = Api(), PUBLIC._replace(handler=AsyncMock())
    for key in ("", "reader"):
        await api.statuses(endpoint, key)
    assert [call.args[0].reader.trader for call in endpoint.handler.await_args_list] == [None, "alice"]


async def test_a_query_of_the_history_waits_behind_only_two_of_another_address() -> None:
    venue, sent = Venue(AsyncioRuntime(Mock()), Mock(), [], Mock(), None, 1), []

    async def request(_method: str, _path: str, parameters: dict[str, str]) -> None:
        sent.append(parameters["of"])
        await asyncio.sleep(0)

    with patch.object(venue, "client", return_value=Mock(request=request)):
        await asyncio.gather(*(venue.ask_history("candles", {"of": name}, Reader(name)) for name in "aaaaab"))
        assert "".join(sent) == "aabaaa"
        with patch.multiple(Venue.__module__, READER_QUERIES=0, ATTEMPT_SECONDS=0), pytest.raises(Unavailable):
            await venue.ask_history("candles", {}, Reader("c"))


def test_behind_a_proxy_an_address_evicts_only_its_own_sockets_without_a_key() -> None:
    totals, sockets = Totals(forwarded=ConnectionSlots(4)), []
    for address in "abbbbb":
        with patch("orderbook.addons.binance.sockets.AcceptedSocket"):
            sockets.append(ClientSocket(Mock(), totals, AsyncMock()))
        sockets[-1].admit(address)
        if len(sockets) == 2:
            sockets[-1].mark_known()
    assert [place for place, socket in enumerate(sockets) if socket.request.transport.abort.called] == [2, 3]


@pytest.mark.parametrize(
    ("peer", "header", "client"),
    [
        ("192.0.2.1", "192.0.2.9", "192.0.2.1"),
        ("10.0.0.1", "192.0.2.8, 192.0.2.9, 10.0.0.2", "192.0.2.9"),
        ("10.0.0.1", "::ffff:192.0.2.9", "192.0.2.9"),
        ("10.0.0.1", "192.0.2.9, unknown", "10.0.0.1"),
    ],
)
def test_only_a_configured_proxy_can_name_the_client(peer: str, header: str, client: str) -> None:
    request = make_mocked_request("GET", "/", {"X-Forwarded-For": header}).clone(remote=peer)
    assert client_address(request, [ip_network("10.0.0.0/8")]) == client


@pytest.fixture
async def gated() -> AsyncIterator[tuple[ClientSocket, Any, asyncio.Queue[None]]]:
    """A stranger's socket and its client. Each turn needs an item of the queue."""
    turns: asyncio.Queue[None] = asyncio.Queue()
    sockets = []

    async def serve(request: web.Request) -> web.StreamResponse:
        sockets.append(ClientSocket(request, Totals(), turns.get))
        await sockets[0].serve(AsyncMock())
        return sockets[0].response

    turns.put_nowait(None)
    async with TestClient(RawTestServer(serve)) as http, http.ws_connect("/", autoping=False) as client:
        yield sockets[0], client, turns
        for _ in range(9):
            turns.put_nowait(None)


async def test_the_writes_and_pings_of_a_stranger_wait_for_turns(gated: Any) -> None:
    socket, client, turns = gated
    socket.send(b"{}")
    for _ in range(2):
        await client.ping()
    assert (await client.receive()).type is WSMsgType.PONG
    for expected in (WSMsgType.TEXT, WSMsgType.PONG):
        turns.put_nowait(None)
        assert (await client.receive()).type is expected


async def test_a_stranger_may_send_only_a_little_more_than_was_processed() -> None:
    async def serve(request: web.Request) -> web.StreamResponse:
        socket = ClientSocket(request, Totals(), AsyncMock())
        await socket.serve(AsyncMock(return_value=b"{}"))
        return socket.response

    application = web.Application()
    application.router.add_get("/", serve)
    server = HttpServer(AsyncioRuntime(Mock()), application, unauthenticated_bytes=1000)
    await server.start("127.0.0.1", 0)
    async with AsyncExitStack() as stack, ClientSession() as http, http.ws_connect(server.url) as client:
        stack.push_async_callback(server.close)
        for size in (500, 500, 500, 1001):
            await client.send_str("x" * size)
            assert ((await client.receive()).type is WSMsgType.TEXT) == (size == 500)


async def test_an_address_has_a_share_of_the_subscriptions_and_a_slow_reader_loses_them_at_once() -> None:
    totals, streams = Totals(subscriptions=Budgets(8)), Streams()
    request = Mock(path="/ws", query={}, match_info={}, remote="10.0.0.1")
    with patch("orderbook.addons.binance.sockets.AcceptedSocket"):
        socket = ClientSocket(request, totals, AsyncMock())
    connection = StreamConnection(socket, Mock(symbols=SYMBOLS), Api().dispatcher, streams, Mock())
    with pytest.raises(SpotError, match="no room for ethusdc@depth20"):
        await connection._subscribe([f"ethusdc@depth{count}" for count in ("", 5, 10, 20)])
    for _ in range(2):
        streams.publish("ethusdc@depth", "x" * MAX_QUEUED_BYTES)
    assert (streams.names(), totals.subscriptions.held) == ([], 0)
