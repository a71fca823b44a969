"""The JSON messages of the feeds match /openapi.json, and its instructions lead to a correct book."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import pytest
import pytest_asyncio

from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, FeedFrameKind
from support.groups.members import PAIR, SECONDS, Members
from support.server.feeding import client_with_feeds
from support.server.http_client import CheckedClient
from support.server.tokens import Minter

MINTER = Minter()
ADMIN = MINTER.header("admin", "root")


class Reader:
    """A client of a feed that checks all messages with the schema."""

    def __init__(self, http: CheckedClient, feed: str, socket: aiohttp.ClientWebSocketResponse) -> None:
        described = http.described["paths"][f"/v1/streams/{feed}"]["get"]["x-websocket"]
        self.schema = http.validator(described["node"])
        self.socket = socket

    @classmethod
    async def open(cls, http: CheckedClient, feed: str, header: dict[str, str] = ADMIN, **query: str) -> Reader:
        socket = await http.client.ws_connect(
            f"/v1/streams/{feed}", params=query, headers=header, protocols=(JSON_SUBPROTOCOL,)
        )
        return cls(http, feed, socket)

    async def next(self) -> Any:
        message = await self.socket.receive_json()
        self.schema.validate(message)
        return message

    async def until(self, index: int) -> list[Any]:
        """Return all messages up to the first mark after a log index."""
        messages = []
        async with asyncio.timeout(SECONDS):
            while True:
                messages.append(await self.next())
                if messages[-1]["type"] == "mark" and messages[-1]["next"] > [index, 0]:
                    return messages


@pytest_asyncio.fixture
async def http(alone: Members) -> AsyncIterator[CheckedClient]:
    async with client_with_feeds(alone, MINTER) as client:
        yield client


async def place(http: CheckedClient, side: str, price: int, quantity: int, trader: str) -> int:
    order = {"pair": PAIR, "side": side, "price": price, "quantity": quantity, "trader": trader}
    answer = await http.call("POST", "/v1/orders", order, 201, headers=ADMIN)
    return int(answer.document["index"])


async def trade(http: CheckedClient) -> int:
    """Add, change and remove price levels. Return the log index of the last change."""
    await place(http, "ask", 100, 5, "alice")
    await place(http, "ask", 101, 5, "alice")
    await place(http, "bid", 101, 7, "bob")
    return await place(http, "bid", 90, 1, "bob")


@pytest.mark.parametrize(("role", "name"), [("admin", "root"), ("trader", "alice"), ("observer", "eve")])
async def test_the_messages_of_all_feeds_are_described(http: CheckedClient, role: str, name: str) -> None:
    readers = {feed: await Reader.open(http, feed, MINTER.header(role, name)) for feed in ("fills", "events", "book")}
    last = await trade(http)
    kinds = {feed: {message["type"] for message in await reader.until(last)} for feed, reader in readers.items()}
    assert kinds["fills"] == kinds["events"] == {"subscribed", "events", "mark"}
    assert kinds["book"] == {"subscribed", "book", "levels", "mark"}


@pytest.mark.parametrize("feed", ["fills", "events", "book"])
async def test_the_last_messages_of_a_feed_are_described(http: CheckedClient, feed: str) -> None:
    assert (await (await Reader.open(http, feed, **{"from": "1,0"})).next())["type"] == "gap"
    assert (await (await Reader.open(http, feed, incarnation="0" * 32)).next())["type"] == "reset"


async def test_all_types_of_messages_are_described(http: CheckedClient) -> None:
    described: set[str] = set()
    for feed in ("fills", "events", "book"):
        messages = http.described["paths"][f"/v1/streams/{feed}"]["get"]["x-websocket"]["node"]
        described |= messages["discriminator"]["mapping"].keys()
    assert described == {kind.name.lower() for kind in FeedFrameKind}


async def test_a_snapshot_and_changes_give_the_correct_book(http: CheckedClient) -> None:
    await place(http, "ask", 100, 4, "alice")
    reader = await Reader.open(http, "book", MINTER.header("observer", "eve"), pair=PAIR)
    levels: dict[tuple[str, int], tuple[int, int]] = {}
    for message in await reader.until(await trade(http)):
        for side in ("bid", "ask"):
            for price, quantity, orders in message.get(f"{side}s", ()):
                levels[side, price] = (quantity, orders)
        for change in message.get("changes", ()):
            had = levels.get((change["side"], change["price"]), (0, 0))
            levels[change["side"], change["price"]] = (had[0] + change["quantity"], had[1] + change["orders"])
    book = (await http.call("GET", f"/v1/book/{PAIR}", headers=ADMIN)).document
    totals = {(side, row[0]): (row[1], row[2]) for side in ("bid", "ask") for row in book[f"{side}s"]}
    assert {place: level for place, level in levels.items() if level[1]} == totals
    description = http.described["components"]["schemas"]["LevelChange"]["description"]
    assert description.startswith("A change of a price level. Add ")


async def test_a_client_can_recover_its_orders_after_a_crash(http: CheckedClient) -> None:
    """Follows docs/reference/matching.md."""
    alice, order = MINTER.header("trader", "alice"), {"pair": PAIR, "side": "ask", "price": 100, "quantity": 5}
    keyed = alice | {"Idempotency-Key": "order-17"}
    first = (await http.call("POST", "/v1/orders", order, 201, headers=keyed)).document
    await place(http, "bid", 100, 2, "bob")

    again = await http.call("POST", "/v1/orders", order, 201, headers=keyed)
    assert (again.document, again.headers["Idempotent-Replayed"]) == (first, "true")
    live = (await http.call("GET", "/v1/orders?limit=10000", headers=alice)).document
    assert [(each["id"], each["quantity"], each["open"]) for each in live["orders"]] == [(first["order_id"], 5, 3)]
    missed = (await http.call("GET", f"/v1/fills?since={first['index']},0", headers=alice)).document
    assert [(fill["ask_trader"], fill["quantity"]) for fill in missed["fills"]] == [("alice", 2)]
    assert not missed["gap"]

    await place(http, "bid", 100, 3, "bob")
    events = await Reader.open(http, "events", alice, **{"from": f"{live['index'] + 1},0"})
    assert (await events.next())["type"] == "subscribed"
    [fill] = (await events.next())["events"]
    assert (fill["event"], fill["quantity"], fill["ask_open"]) == ("fill", 3, 0)
