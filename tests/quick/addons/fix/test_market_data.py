"""Market data from three nodes, without the session layer. The gateway reaches one node, through a relay."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from decimal import Decimal
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import AsyncMock

import pytest

from orderbook import AsyncClient, CommandRejected
from orderbook.addons.fix import market_data
from orderbook.addons.fix.codec import Message, compose, milliseconds
from orderbook.addons.fix.market_data import WAITING_REQUESTS, MarketData
from orderbook.addons.fix.market_messages import TABLE, rejection
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.nodes import PAIR, SECONDS, Nodes
from support.fix.client import parsed
from support.fix.market_reader import MarketReader, entries, market_request
from support.network.relay import Relay
from support.waiting import until

OTHER = "BTC/USDC"


class Connection(MarketReader):
    def __init__(self, market: MarketData) -> None:
        super().__init__()
        self.reasons: list[str] = []
        self.subscriber = market.open(lambda body: self.read(parsed(body)), self.reasons.append)

    async def ask(self, *bodies: str) -> list[Message]:
        """Return the messages up to the last answer. A further request marks it."""
        start = len(self.messages)
        for request in map(parsed, (*bodies, market_request("end", PAIR, kind=2))):
            assert TABLE.check(request) is None
            self.subscriber.receive(request)
        await until(lambda: any(message.get(262) == "end" for message in self.messages[start:]), "the answers")
        return [message for message in self.messages[start:] if message.get(262) != "end"]


class Venue:
    def __init__(self, nodes: Nodes, relay: Relay, market: MarketData) -> None:
        self.nodes, self.relay, self.market = nodes, relay, market
        self.admin = nodes.client()
        self._random = Random(1)
        self._ids = [1]

    async def trade(self, rounds: int = 3) -> None:
        for _ in range(rounds):
            await asyncio.gather(*(self._act() for _ in range(self._random.randint(1, 20))))

    async def _act(self) -> None:
        random = self._random
        side, quantity = random.choice(["bid", "ask"]), random.randint(2, 9)
        price, id = random.randint(95, 102) + 3 * (side == "ask"), random.choice(self._ids[-30:])
        with suppress(CommandRejected):
            if (chance := random.random()) < 0.8:
                display = 1 if chance < 0.1 else None
                self._ids.append((await self.admin.place(side, PAIR, quantity, price, display=display)).order_id)
            elif chance < 0.9:
                await self.admin.amend(id, price=price, pair=PAIR)
            else:
                await self.admin.cancel(id)

    async def levels(self, depth: int = 100, pair: str = PAIR) -> list[Any]:
        book = await self.admin.book(pair, depth)
        return [[(each.price, each.quantity, each.orders) for each in side] for side in (book.bids, book.asks)]

    async def until_equal(self, connection: Connection, id: str, depth: int = 100, pair: str = PAIR) -> None:
        levels = await self.levels(depth, pair)
        await until(lambda: connection.book(id, pair) == levels, f"the book of {id}")


@pytest.fixture
async def venue(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Venue]:
    monkeypatch.setattr(market_data, "OUTAGE_SECONDS", SECONDS)
    failures: list[BaseException] = []
    async with (
        Nodes(tmp_path) as nodes,
        Relay(int(nodes.urls["ada"].rpartition(":")[2])) as relay,
        AsyncClient(f"http://127.0.0.1:{relay.port}", timeout=SECONDS) as client,
    ):
        market = MarketData(AsyncioRuntime(failures.append), client)
        yield Venue(nodes, relay, market)
        for subscriber in list(market._subscribers):
            subscriber.close()
    assert not failures


async def test_rebuilt_books_equal_that_of_the_group_also_after_a_gap(venue: Venue) -> None:
    first, late = Connection(venue.market), Connection(venue.market)
    await first.ask(market_request("all", PAIR), market_request("top", PAIR, depth=1, types="01"))
    await first.ask(market_request("asks", PAIR, types="1"), market_request("trades", PAIR, types="2"))
    trading = asyncio.create_task(venue.trade(8))
    for depth in (0, 3, 1):
        await late.ask(market_request(str(depth), PAIR, depth=depth))
    await trading
    views = (first, "all", 100), (first, "top", 1), (late, "0", 100), (late, "1", 1), (late, "3", 3)
    for view in views:
        await venue.until_equal(*view)
    assert first.book("asks", PAIR) == [[], (await venue.levels())[1]]
    assert (first.book("trades", PAIR), first.trades["top"]) == ([[], []], [])
    fills = sorted(await venue.admin.recent_fills(PAIR), key=lambda fill: fill.trade_id)
    await until(lambda: len(first.trades["trades"]) == len(fills), "the trades")
    assert [
        (int(each[278]), Decimal(each[270]), Decimal(each[271]), milliseconds(f"{each[272]}-{each[273]}"), each[58])
        for each in first.trades["trades"]
    ] == [(f.trade_id, f.price, f.quantity, f.time_ms, "buy" if f.taker_side == "bid" else "sell") for f in fills]

    venue.relay.block()
    await venue.trade()
    await venue.admin.halt(PAIR)
    await venue.nodes.client("ada").pairs()  # the node has applied all of it
    await venue.admin.snapshot(venue.nodes.urls["ada"])
    await venue.nodes.stop("ada")
    await venue.nodes.start("ada")
    venue.relay.flow()
    await until(lambda: len(first.of_type("W")) == len(first.of_type("f")) + 4 == 8, "new snapshots and the halt")
    await venue.admin.resume(PAIR)
    await venue.trade()
    for view in views:
        await venue.until_equal(*view)
    ids = [int(trade[278]) for trade in first.trades["all"]]
    assert ids == sorted(set(ids))
    assert ids[len(fills)] > len(fills) + 1
    assert not first.reasons


async def test_only_a_subscription_gets_updates_and_only_until_its_end(venue: Venue) -> None:
    await venue.admin.define_pair(OTHER, "0.5", "0.001")
    await venue.admin.place("bid", OTHER, "0.002", "7.5")
    connection = Connection(venue.market)
    [snapshot] = await connection.ask(market_request("once", OTHER, kind=0))
    assert entries(snapshot, 268) == [{269: "0", 270: "7.5", 271: "0.002", 346: "1"}]
    answers = await connection.ask(*(market_request(id, OTHER, PAIR, OTHER) for id in ("ended", "open", "open")))
    assert [answer.get(55) or answer[281] for answer in answers] == [OTHER, PAIR, OTHER, PAIR, "1"]
    assert await connection.ask(market_request("ended", OTHER, kind=2)) == []
    await venue.admin.place("ask", OTHER, "1", "8")
    await venue.until_equal(connection, "open", pair=OTHER)
    assert [update[262] for update in connection.of_type("X")] == ["open"]


async def test_the_life_of_a_pair(venue: Venue) -> None:
    admin, connection = venue.admin, Connection(venue.market)

    async def until_statuses(*statuses: int) -> None:
        await until(lambda: tuple(int(each[326]) for each in connection.of_type("f")) == statuses, "the status")

    async def listed(*fields: tuple[int, object]) -> Any:
        [answer] = await connection.ask(compose("x", [(320, "list"), *fields]))
        return entries(answer, 146) if answer[560] == "0" else answer[560]

    await listed((559, 4))
    await admin.define_pair(OTHER, "0.5", "0.001", min_quantity="0.01", halted=True)
    await until(lambda: OTHER in venue.market.books.pairs, "the new pair")
    assert [each[55] for each in await listed((559, 4))] == [PAIR, OTHER]
    assert await listed((559, 0), (55, OTHER)) == [{55: OTHER, 561: "0.001", 562: "0.010", 58: "tick=0.5"}]
    assert [await listed((559, 1)), await listed((559, 4), (263, 1)), await listed((559, 0))] == ["1", "1", "2"]

    await connection.ask(market_request("book", OTHER))
    await admin.resume(OTHER)
    await until_statuses(2, 3)
    await admin.halt()
    await until_statuses(2, 3, 2)
    await admin.halt(OTHER)
    await admin.resume()
    await admin.delist_pair(OTHER)
    await until_statuses(2, 3, 2, 18)
    assert await listed((559, 0), (55, OTHER)) == "2"

    await admin.define_pair(OTHER, "0.25", "0.1")
    await admin.place("bid", OTHER, "0.3", "1.75")
    await venue.until_equal(connection, "book", pair=OTHER)
    await until_statuses(2, 3, 2, 18, 3)
    assert len(connection.of_type("W")) == 2


async def test_an_outage_closes_the_connections_and_serves_no_old_book(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(market_data, "RETRY_SECONDS", 0.02)
    connection = Connection(venue.market)
    await connection.ask(market_request("book", PAIR))
    monkeypatch.setattr(market_data, "OUTAGE_SECONDS", 0.2)
    monkeypatch.setattr(venue.market.feed, "check", check := AsyncMock(wraps=venue.market.feed.check))
    await until(lambda: check.called, "a check with the short limit")
    venue.relay.block()
    await until(lambda: not venue.market.feed.is_live, "the end of the feed")
    connection.subscriber.receive(parsed(market_request("old", PAIR)))
    await until(lambda: connection.reasons == ["no_feed"], "the end of the connection")
    assert len(connection.of_type("W")) == 1
    await until(lambda: all(task.cancelled() for task in venue.market._tasks), "the end of the tasks")

    monkeypatch.setattr(market_data, "OUTAGE_SECONDS", SECONDS)
    await venue.trade(2)
    venue.relay.flow()
    again = Connection(venue.market)
    await again.ask(market_request("book", PAIR))
    await venue.until_equal(again, "book")


async def test_a_connection_that_is_closed_disturbs_no_other(venue: Venue) -> None:
    slow, flooding, other = (Connection(venue.market) for _ in range(3))
    for connection in (slow, other):
        await connection.ask(market_request("one", PAIR), market_request("two", PAIR))
    slow.read = lambda message: (slow.messages.append(message), slow.subscriber.close())  # as with a full buffer
    for request in [parsed(market_request("flood", PAIR, kind=0))] * (WAITING_REQUESTS + 1):
        flooding.subscriber.receive(request)
    await venue.trade(2)
    await venue.until_equal(other, "two")
    assert (len(slow.of_type("X")), flooding.reasons, flooding.messages) == (1, ["too_many_requests"], [])


@pytest.mark.parametrize(
    ("request_", "reason"),
    [
        (market_request("new", "ETHUSDC"), "0"),
        (market_request("new"), "0"),
        (market_request("open", PAIR), "1"),
        (market_request("new", PAIR, OTHER), "2"),
        (market_request("new", *map(str, range(101)), kind=0), "2"),
        (market_request("new", PAIR, kind=3), "4"),
        (market_request("new", PAIR, depth=101), "5"),
        (market_request("new", PAIR, depth=-1), "5"),
        (market_request("new", PAIR, more=[(265, 0)]), "6"),
        (market_request("new", PAIR, more=[(266, "N")]), "7"),
        (market_request("new", PAIR, types="04"), "8"),
        (market_request("new", PAIR, types=""), "8"),
        (market_request("new", PAIR, kind=2), None),
    ],
    ids=range(13),
)
def test_a_request_is_rejected_with_its_reason(request_: str, reason: str | None) -> None:
    pairs, ids = (PAIR, OTHER), ["open"] * 199
    assert rejection(parsed(market_request("new", PAIR, depth=100, more=[(265, 1), (266, "Y")])), pairs, ids) is None
    answer = parsed(rejection(parsed(request_), pairs, ids) or "")
    assert (answer.type, answer[262], answer.get(281)) == ("Y", parsed(request_)[262], reason)
