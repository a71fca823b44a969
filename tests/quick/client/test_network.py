"""Clients of three members with real sockets."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from pathlib import Path

import pytest

from orderbook import (
    BookDelta,
    BookSnapshot,
    CancelOrder,
    Depth,
    Fill,
    Fills,
    LoggedEvent,
    Order,
    OrderCount,
    PlaceOrder,
    RejectReason,
    ResumeToken,
    Side,
)
from orderbook.client.network import connect
from raftgroup import Consistency
from support.client.exchange import NAMES, PAIR, SECONDS, Exchange, take


def ask(id: int, price: int, quantity: int = 10, trader: str = "alice") -> Order:
    return Order(id, PAIR, Side.ASK, price, quantity, trader)


def bid(id: int, price: int, quantity: int = 10, trader: str = "bob") -> Order:
    return Order(id, PAIR, Side.BID, price, quantity, trader)


async def test_any_node_accepts_orders_and_every_node_publishes_their_fills(tmp_path):
    async with Exchange(tmp_path) as exchange:
        clients = {name: await exchange.client(name) for name in NAMES}
        feeds = {name: client.streams.consume(Fill, pair=PAIR) for name, client in clients.items()}
        for feed in feeds.values():
            await feed.when(SECONDS).subscribed()
        for number, name in enumerate(NAMES):
            orders = clients[name].streams.produce(Order)
            outcome = await orders.send(ask(2 * number + 1, 300 + number))
            assert (outcome.rejected, outcome.order_id, outcome.fills) == (None, 2 * number + 1, [])
        orders = (await exchange.client("ada")).streams.produce(Order)
        outcome = await orders.send(bid(100, 302, 25))
        assert [(fill.ask_order_id, fill.price, fill.quantity) for fill in outcome.fills] == [
            (1, 300, 10), (3, 301, 10), (5, 302, 5),
        ]  # fmt: skip
        for feed in feeds.values():
            assert await take(feed, 3) == outcome.fills
        answer = await exchange.groups["bea"].query(Fills(), Consistency.STRONG)
        assert answer.value == outcome.fills


async def test_a_feed_has_no_gaps_or_repeats_when_its_node_restarts(tmp_path):
    async with Exchange(tmp_path) as exchange:
        client = await exchange.client()
        events, depth, levels = (
            client.streams.consume(LoggedEvent, start=(0, 0)),
            Depth(),
            client.streams.consume(BookDelta),
        )
        orders = client.streams.produce(Order)
        await levels.when(SECONDS).subscribed()
        outcomes = []
        for round in range(3):
            sending = [orders.send(ask(1000 * round + n + 1, 300 + n % 7)) for n in range(100)]
            sending += [orders.send(bid(1000 * round + n + 501, 298 + n % 7, 7)) for n in range(100)]
            dead = exchange.leader if round == 1 else None
            if dead is not None:
                name = await dead()
                await exchange.stop(name)
            outcomes += await asyncio.gather(*sending)
            if dead is not None:
                await exchange.start(name)
        assert all(outcome.rejected is None for outcome in outcomes)
        wanted = sorted((event for outcome in outcomes for event in outcome.events), key=lambda event: event.sequence)
        seen = []
        while len(seen) < len(wanted):
            (event,) = await take(events, 1)
            if event.fields[0] in (1, 3):
                seen.append(event.typed)
        assert seen == wanted
        await exchange.caught_up()
        book = (await exchange.groups["ada"].query(OrderCount())).value
        while sum(row[2] for side in Side for row in depth.side(PAIR, side)) != book:
            (item,) = await take(levels, 1)
            assert isinstance(item, BookSnapshot | BookDelta)
            depth.apply(item)


async def test_a_rejection_is_an_outcome_with_its_reason(tmp_path):
    async with Exchange(tmp_path) as exchange:
        orders = (await exchange.client()).streams.produce(Order)
        refused, placed = await asyncio.gather(orders.send(bid(1, 0)), orders.send(bid(2, 300)))
        assert (refused.rejected.reason, refused.fills) == (RejectReason.INVALID_PRICE, [])
        assert placed.rejected is None
        assert placed.sequence > refused.sequence
        cancelled = await orders.execute(CancelOrder(2, trader="bob"))
        assert cancelled.rejected is None
        assert (orders.statistics.batches, orders.statistics.answered, orders.unanswered) == (2, 3, 0)
        with pytest.raises(OverflowError):
            orders.send(bid(3, 1 << 70))
        with pytest.raises(ValueError, match="2048 bytes"):
            orders.send(bid(3, 300, trader="x" * 20_000))


async def test_cancel_on_disconnect_applies_when_a_client_closes(tmp_path):
    async with Exchange(tmp_path) as exchange:
        leaving, staying = await exchange.client(), await exchange.client()
        fleeting = leaving.streams.produce(Order, cancel_on_disconnect=True)
        lasting = staying.streams.produce(Order)
        await asyncio.gather(*(fleeting.send(ask(n, 300)) for n in range(1, 4)), lasting.send(ask(10, 300)))
        await leaving.close()
        answer = await exchange.groups["ada"].query(OrderCount())
        assert answer.value == 1


async def test_cancel_on_disconnect_applies_when_a_connection_breaks(tmp_path):
    async with Exchange(tmp_path) as exchange:
        client = await exchange.client()
        orders = client.streams.produce(Order, cancel_on_disconnect=True, session_timeout_ms=1000)
        await orders.send(ask(1, 300))
        watching = (await exchange.client()).streams.consume(LoggedEvent)
        await watching.when(SECONDS).subscribed()
        await orders._on_close()  # breaks the connection
        (event,) = await take(watching, 1)
        assert (event.typed.order_id, event.document()["reason"]) == (1, "session_closed")
        with pytest.raises(TimeoutError):
            await orders.when(0.01).subscribed()


async def test_a_strong_read_at_any_member_sees_all_earlier_commands(tmp_path):
    async with Exchange(tmp_path) as exchange:
        for number, name in enumerate(NAMES * 3):
            result = await exchange.groups[name].execute(PlaceOrder(ask(number + 1, 300)))
            assert (result.order_id, result.rejected) == (number + 1, None)
            other = exchange.groups[NAMES[(number + 1) % 3]]
            answer = await other.query(OrderCount(), Consistency.STRONG)
            assert answer.value == number + 1
            weak = await exchange.groups[NAMES[(number + 2) % 3]].query(
                OrderCount(), Consistency.WEAK, min_index=answer.at
            )
            assert weak.value == number + 1


@dataclass(frozen=True)
class Quote:
    symbol: str
    price: int


async def test_types_that_clients_can_not_use_are_rejected():
    client = await connect(["http://127.0.0.1:1"])
    with pytest.raises(TypeError, match="a client can produce only Order"):
        client.streams.produce(Quote)
    with pytest.raises(TypeError, match="a client can consume only"):
        client.streams.consume(int)
    await client.close()


async def test_another_client_can_resume_from_a_token(tmp_path: Path):
    async with Exchange(tmp_path) as exchange:
        first = await exchange.client()
        feed = first.streams.consume(LoggedEvent, start=(0, 0))
        orders = (await exchange.client("ada")).streams.produce(Order)
        await orders.send(ask(1, 300))
        await take(feed, 2)
        token = feed.token
        assert isinstance(token, ResumeToken)
        await first.close()
        await orders.send(ask(2, 300))
        again = (await exchange.client("bea")).streams.consume(LoggedEvent, start=token)
        (event,) = await take(again, 1)
        assert event.typed.order_id == 2
