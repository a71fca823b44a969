"""Feeds over real WebSockets."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator

import aiohttp
import pytest
from aiohttp import web

from orderbook.client.credentials import ClientCredentials
from orderbook.client.transport.feed import Feed
from orderbook.client.transport.websockets import WebSocketFeedSource
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL, FeedKind, unpack_feed_frame
from orderbook.protocol.market_data import ResumeToken, SubscriptionRejected
from orderbook.server.api.http.access import Grant, OpenAccess
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.streams.feeds import add_stream_routes
from orderbook.server.api.streams.websockets import ClientSockets
from orderbook.server.feeds.publisher import FeedOptions
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.replica.replica import Phase
from raftgroup.roles import Role
from support.streams.log_node import INCARNATION, OTHER, PAIR, LogNode, ask, bid
from support.streams.waiting import take, until


class NamedInTheHeader(OpenAccess):
    def grant(self, request: web.Request) -> Grant:
        name = request.headers.get("Authorization", "Bearer root").removeprefix("Bearer ")
        if name == "nobody":
            raise web.HTTPUnauthorized
        return Grant(name, {"root": Role.ADMIN, "eve": Role.OBSERVER}.get(name, Role.WRITER))


class Site:
    """A node on a real port. The ``Authorization`` header contains the name of the principal."""

    def __init__(self, runtime: AsyncioRuntime, node: LogNode) -> None:
        self.runtime = runtime
        self.node = node
        self.url = ""
        application = web.Application()
        add_stream_routes(
            application, runtime, node.feeds, ClientSockets(runtime, NamedInTheHeader()), RequestScheduler(runtime)
        )
        self._runner = web.AppRunner(application, access_log=None, shutdown_timeout=0.1)

    async def start(self) -> None:
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", 0).start()
        self.url = f"http://127.0.0.1:{self._runner.addresses[0][1]}"

    async def stop(self) -> None:
        await self._runner.cleanup()
        self.node.feeds.close()


@pytest.fixture
async def http() -> AsyncIterator[aiohttp.ClientSession]:
    async with aiohttp.ClientSession() as session:
        yield session


@pytest.fixture
async def site(http: aiohttp.ClientSession) -> AsyncIterator[Site]:
    failures: list[BaseException] = []
    runtime = AsyncioRuntime(failures.append)
    node = LogNode(options=FeedOptions(mark_every=0.02), runtime=runtime)
    node.define(PAIR, OTHER)
    made = Site(runtime, node)
    await made.start()
    yield made
    await made.stop()
    assert failures == []


async def text_frames(socket: aiohttp.ClientWebSocketResponse, count: int) -> list[dict]:
    return [json.loads(await asyncio.wait_for(socket.receive_str(), 5)) for _ in range(count)]


async def test_a_feed_over_a_socket_resumes_with_its_token(site, http):
    source = WebSocketFeedSource(http, [site.url])
    feed: Feed = Feed(site.runtime, source, FeedKind.EVENTS, start=(0, 0))
    assert [event.sequence for event in await take(feed, 2)] == [(1, 0), (1, 1)]
    token = feed.token
    assert token in (ResumeToken(INCARNATION, (1, 2)), ResumeToken(INCARNATION, (2, 0)))
    await feed.close()
    site.node.do(ask(1, 300), bid(2, 300, 4))
    again: Feed = Feed(site.runtime, source, FeedKind.EVENTS, start=token)
    assert [event.sequence for event in await take(again, 3)] == [(2, 0), (2, 1), (2, 2)]
    await again.close()
    await until(lambda: site.node.feeds.subscribers() == [])


async def test_a_trader_gets_only_its_own_events(site, http):
    feed: Feed = Feed(site.runtime, WebSocketFeedSource(http, [site.url], ClientCredentials("alice")), FeedKind.EVENTS)
    await feed.when(5).subscribed()
    site.node.do(bid(1, 300), ask(2, 300, 4), bid(3, 200))
    seen = await take(feed, 2)
    assert [event.typed.kind for event in seen] == [1, 3]
    assert seen[1].typed.bid_trader == ""
    await feed.close()


@pytest.mark.parametrize("protocols", [(), (JSON_SUBPROTOCOL,), ("something else", JSON_SUBPROTOCOL)])
async def test_browsers_get_json(site, http, protocols):
    async with http.ws_connect(f"{site.url}/v1/streams/fills?pair={PAIR}", protocols=protocols) as socket:
        (first,) = await text_frames(socket, 1)
        assert first == {"type": "subscribed", "incarnation": INCARNATION.hex(), "next": [2, 0]}
        site.node.do(ask(1, 300), bid(2, 300, 4))
        while (frame := await socket.receive_json())["type"] != "events":
            assert frame["type"] == "mark"
        fills = frame["events"]
        assert fills[0] | {"time_ms": 0} == {
            "event": "fill", "sequence": [2, 2], "bid_order_id": 2, "ask_order_id": 1, "pair": PAIR, "price": 300,
            "quantity": 4, "taker_side": "bid", "bid_open": 0, "ask_open": 6, "time_ms": 0, "bid_trader": "bob",
            "ask_trader": "alice", "trade_id": 1,
        }  # fmt: skip


async def test_programs_get_msgpack(site, http):
    async with http.ws_connect(
        f"{site.url}/v1/streams/book?pair={PAIR}", protocols=(MSGPACK_SUBPROTOCOL, JSON_SUBPROTOCOL)
    ) as socket:
        assert socket.protocol == MSGPACK_SUBPROTOCOL
        frames = [unpack_feed_frame(await socket.receive_bytes()) for _ in range(2)]
        assert [frame[0] for frame in frames] == [1, 3]


async def test_a_gap_is_the_last_frame_and_the_close_reason(site, http):
    site.node.feeds.recent.restart(10)
    async with http.ws_connect(f"{site.url}/v1/streams/events?from=5,0") as socket:
        assert await text_frames(socket, 1) == [{"type": "gap", "first": [10, 0]}]
        closing = await socket.receive(5)
        assert closing.type is aiohttp.WSMsgType.CLOSE
        assert closing.extra == "gap"


async def test_a_feed_can_start_with_the_oldest_event(site, http):
    site.node.do(ask(1, 300))
    site.node.feeds.recent.restart(3)
    site.node.do(ask(2, 300))
    async with http.ws_connect(f"{site.url}/v1/streams/events?from=oldest") as socket:
        first, second = await text_frames(socket, 2)
        assert (first["next"], second["index"]) == ([3, 0], 3)


async def test_a_subscriber_stays_connected_without_answering_pings(site, http, monkeypatch):
    """A subscriber that is behind would receive a ping only after all data that is queued for it."""
    monkeypatch.setattr("aiohttp.web_ws.calculate_timeout_when", lambda now, *_: now)  # heartbeats expire at once
    async with http.ws_connect(f"{site.url}/v1/streams/events", autoping=False) as socket:
        for _ in range(10):
            assert (await socket.receive(30)).type in (aiohttp.WSMsgType.TEXT, aiohttp.WSMsgType.PING)
        assert site.node.feeds.subscribers()


async def test_a_client_that_sends_messages_is_disconnected_with_a_reason(site, http):
    async with http.ws_connect(f"{site.url}/v1/streams/events") as socket:
        await text_frames(socket, 1)
        await socket.send_str("hello")
        while (message := await socket.receive(5)).type is aiohttp.WSMsgType.TEXT:
            pass
        assert message.extra == "feeds accept no messages"
    await until(lambda: site.node.feeds.subscribers() == [])


@pytest.mark.parametrize(
    ("path", "status", "code", "expected_text"),
    [
        ("events?from=5", 400, "invalid_query", "from must be index,ordinal"),
        ("events?from=-1,0", 400, "invalid_query", "from must be index,ordinal"),
        ("events?from=9999999999999999999,0", 400, "invalid_query", "from must be index,ordinal"),
        ("fills?incarnation=xyz", 400, "invalid_query", "incarnation must have 32 hexadecimal digits"),
        ("fills?pair=ETHUSDC", 400, "invalid_query", "pair must be BASE/QUOTE"),
        ("book?from=2,1", 400, "invalid_query", "from must be index,0"),
        ("fills?pair=A/B&pair=C/D", 400, "invalid_query", "the parameter pair is repeated"),
        ("fills?since=1,0", 400, "invalid_query", "unknown parameter 'since'"),
        ("book?pair=XRP/USDC", 404, "unknown_pair", "no pair XRP/USDC"),
        ("book", 426, "upgrade_required", "WebSocket"),
    ],
)
async def test_an_invalid_request_gets_an_http_error(site, http, path, status, code, expected_text):
    async with http.get(f"{site.url}/v1/streams/{path}") as response:
        assert response.status == status
        error = (await response.json())["error"]
        assert error["code"] == code
        assert expected_text in error["message"]


async def test_an_unavailable_node_answers_503_with_the_reason(site, http):
    site.node.group.replica.phase = Phase.QUARANTINED
    async with http.get(f"{site.url}/v1/streams/fills") as response:
        assert (response.status, (await response.json())["error"]["code"]) == (503, "quarantined")


async def test_a_rejection_has_the_message_of_the_node(site, http):
    feed: Feed = Feed(site.runtime, WebSocketFeedSource(http, [site.url]), FeedKind.BOOK, pair="XRP/USDC", timeout=0)
    with pytest.raises(SubscriptionRejected, match="this group has no pair XRP/USDC"):
        await take(feed, 1)
    stranger: Feed = Feed(
        site.runtime, WebSocketFeedSource(http, [site.url], ClientCredentials("nobody")), FeedKind.FILLS
    )
    with pytest.raises(SubscriptionRejected, match="401"):
        await take(stranger, 1)


async def test_a_feed_continues_at_the_next_node(site, http):
    other = LogNode(site.node.log, FeedOptions(mark_every=0.02), runtime=site.runtime)
    other.follow()
    second = Site(site.runtime, other)
    await second.start()
    feed: Feed = Feed(site.runtime, WebSocketFeedSource(http, [site.url, second.url]), FeedKind.EVENTS)
    await feed.when(5).subscribed()
    site.node.do(ask(1, 300))
    await take(feed, 1)
    await site.stop()
    other.follow()
    other.do(ask(2, 300))
    assert [event.sequence for event in await take(feed, 1)] == [(3, 0)]
    assert feed.address == second.url
    await feed.close()
    await second.stop()


async def test_a_rejection_that_no_longer_applies_is_retried(http):
    async def rejects_only_upgrades(request: web.Request) -> web.Response:
        status = 404 if "Upgrade" in request.headers else 426  # the pair was defined between the two requests
        return web.json_response(
            {"error": {"code": "upgrade_required", "message": "this is a WebSocket"}}, status=status
        )

    application = web.Application()
    application.router.add_get("/v1/streams/fills", rejects_only_upgrades)
    runner = web.AppRunner(application, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    with pytest.raises(ConnectionError, match="then answered 426"):
        await WebSocketFeedSource(http, [url]).connect(url, "/v1/streams/fills", {})
    await runner.cleanup()
