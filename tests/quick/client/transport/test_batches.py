"""Batches, outcomes and errors of a client, with a double of the session."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import AsyncMock

import msgpack
import pytest

from orderbook.book import CancelOrder, Order, PlaceOrder, RejectReason, Side, encode_commands
from orderbook.client.transport.batches import BATCH_COMMANDS, Batches
from orderbook.protocol.order_frames import BatchAnswer
from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.book.market import Market
from support.groups.virtual_runtime import VirtualRuntime

PAIR = "ETH/USDC"


def bid(id: int | None, price: int = 300, quantity: int = 10, trader: str = "bob") -> Order:
    return Order(id, PAIR, Side.BID, price, quantity, trader)


def bid_of_size(size: int) -> Order:
    others = len(msgpack.packb(PlaceOrder(bid(1, trader="x" * 1000)).encoded())) - 1000
    return bid(1, trader="x" * (size - others))


class SessionDouble:
    """Executes a batch in an order book when the test calls ``answer``."""

    session, is_over_budget = 0, False

    def __init__(self) -> None:
        self.market = Market()
        self.batches: list[tuple[int, bytes, Any]] = []
        self.closed = False

    def submit(self, commands: int, body: bytes, done: Any, context: object, finalize: Any) -> None:
        self.batches.append((*finalize(), done))

    def close(self) -> None:
        self.closed = True
        for *_, done in self.batches:
            done(None, OutcomeUnknown("the session was closed"))

    def answer(self, before: int = 0) -> None:
        commands, body, done = self.batches.pop(0)
        events = self.market.entry(body, commands)
        answer = BatchAnswer(self.market.context.index, before, [list(event) for event in events])
        done(answer, None)


class Producing:
    def __init__(self) -> None:
        self.runtime = VirtualRuntime()
        self.session = SessionDouble()
        self.batches = Batches(self.runtime, AsyncMock(), lambda can_send: self.session, 15.0, None)

    def execute(self, command: Any) -> asyncio.Task[Any]:
        async def only(results: asyncio.Future[list[Any]]) -> Any:
            return (await results)[0]

        return asyncio.ensure_future(only(self.batches.submit([command])))

    def send(self, order: Order) -> asyncio.Task[Any]:
        return self.execute(PlaceOrder(order))

    def turn(self) -> None:
        self.runtime.advance(0)


async def test_orders_of_one_loop_iteration_are_one_batch():
    producing = Producing()
    futures = [producing.send(bid(number)) for number in range(1, 6)]
    assert producing.session.batches == []
    producing.turn()
    ((count, body, _),) = producing.session.batches
    assert (count, body) == (5, encode_commands([PlaceOrder(bid(number)) for number in range(1, 6)]))
    producing.session.answer()
    outcomes = await asyncio.gather(*futures)
    assert [outcome.order_id for outcome in outcomes] == [1, 2, 3, 4, 5]
    assert [outcome.sequence for outcome in outcomes] == [(2, n) for n in range(5)]


async def test_a_batch_is_limited_in_commands_and_bytes():
    producing = Producing()
    for number in range(BATCH_COMMANDS + 1):
        producing.send(bid(number + 1))
    producing.turn()
    assert [count for count, *_ in producing.session.batches] == [BATCH_COMMANDS, 1]
    producing.session.batches.clear()
    for _ in range(2 * 256 + 1):
        producing.send(bid_of_size(2048))
    producing.turn()
    assert [count for count, *_ in producing.session.batches] == [256, 256, 1]


@pytest.mark.parametrize(
    ("order", "error"),
    [(bid_of_size(2049), ValueError), (bid(1, price=[300]), TypeError), (bid(1, trader={"a": 1}), TypeError)],
)
async def test_a_command_for_which_a_node_would_reject_the_batch_fails_alone(order: Order, error: type[Exception]):
    producing = Producing()
    producing.send(bid_of_size(2048))
    with pytest.raises(error, match="a command"):
        producing.send(order)
    producing.send(bid(2, trader="\u0440" * 256))
    producing.turn()
    ((count, body, _),) = producing.session.batches
    assert count == 2
    assert producing.session.market.machine.holds(body, count)


@pytest.mark.parametrize(("orders", "name_bytes"), [(MAX_COMMANDS + 1, 3), (1_100, 1_024), (600, 2_000)])
async def test_a_burst_is_divided_into_batches_that_a_session_accepts(orders: int, name_bytes: int):
    producing = Producing()
    for number in range(orders):
        producing.send(bid(number + 1, trader="x" * name_bytes))
    producing.turn()
    counts, bodies, _ = zip(*producing.session.batches, strict=True)
    assert max(counts) <= MAX_COMMANDS
    assert max(map(len, bodies)) <= MAX_BODY_BYTES
    assert all(map(producing.session.market.machine.holds, bodies, counts))
    assert min(counts[:-1]) > 1
    assert [row[1] for body in bodies for row in msgpack.unpackb(body)] == list(range(1, orders + 1))


async def test_an_outcome_contains_the_events_of_its_own_command():
    producing = Producing()
    first = producing.send(Order(1, PAIR, Side.ASK, 300, 10, "alice"))
    second, third, fourth = (producing.send(bid(n, quantity=4)) for n in (2, 3, 3))
    last = producing.execute(CancelOrder(3))
    producing.turn()
    producing.session.answer(before=2)
    outcomes = [await future for future in (first, second, third, fourth, last)]
    assert [outcome.sequence for outcome in outcomes] == [(2, 2), (2, 3), (2, 5), (2, 7), (2, 9)]
    assert [(fill.bid_order_id, fill.sequence) for fill in outcomes[2].fills] == [(3, (2, 6))]
    assert [len(outcome.fills) for outcome in outcomes] == [0, 1, 1, 1, 0]
    assert [outcome.rejected for outcome in outcomes] == [None] * 5
    assert outcomes[-1].order_id == 3


async def test_events_without_a_command_are_in_no_outcome():
    producing = Producing()
    future = producing.send(bid(1))
    producing.turn()
    ((_, _, done),) = producing.session.batches
    accepted, expired = [1, 0, 1, PAIR, 1, 300, 10, 10, "bob", 1, 1], [6, -1, 9, PAIR, 1, 300, 10, "eve"]
    done(BatchAnswer(4, 3, [None, expired, accepted, None]), None)
    outcome = await future
    assert [(event.sequence, event.order_id) for event in outcome.events] == [((4, 5), 1)]


async def test_a_rejection_by_the_book_is_an_outcome():
    producing = Producing()
    refused = producing.send(bid(1, price=0))
    producing.turn()
    producing.session.answer()
    outcome = await refused
    assert (outcome.rejected.reason, outcome.order_id) == (RejectReason.INVALID_PRICE, 1)


async def test_the_book_assigns_missing_ids():
    producing = Producing()
    future = producing.send(bid(None))
    producing.turn()
    producing.session.answer()
    assert (await future).order_id == 900_000_000_000_000


async def test_an_outcome_has_no_fills_or_reports_of_the_stops_that_it_triggered():
    producing = Producing()
    producing.send(Order(1, PAIR, Side.ASK, 300, 50))
    producing.send(Order(2, PAIR, Side.BID, 300, 5, trigger_price=300))
    future = producing.send(Order(3, PAIR, Side.BID, 300, 7, client_order_id="mine"))
    producing.turn()
    producing.session.answer()
    outcome = await future
    assert [event.kind.name for event in outcome.events].count("FILL") == 2
    assert [fill.quantity for fill in outcome.fills] == [7]
    assert [(report.order_id, report.filled) for report in outcome.reports] == [(3, 0), (3, 7)]


async def test_the_error_of_a_batch_is_raised_for_each_command():
    producing = Producing()
    futures = [producing.send(bid(number)) for number in (1, 2)]
    producing.turn()
    producing.session.batches[0][2](None, OutcomeUnknown("the session ended"))
    for future in futures:
        with pytest.raises(OutcomeUnknown):
            await future


async def test_a_cancelled_future_does_not_affect_the_others():
    producing = Producing()
    first, second = (producing.send(bid(number)) for number in (1, 2))
    first.cancel()
    producing.turn()
    producing.session.answer()
    assert (await second).order_id == 2


async def test_a_command_that_cannot_be_encoded_does_not_affect_the_others():
    producing = Producing()
    with pytest.raises(OverflowError):
        producing.send(bid(1 << 70))
    with pytest.raises(TypeError):
        producing.send(bid(object()))
    with pytest.raises(ValueError, match="2048"):
        producing.send(bid(1, trader="x" * 20_000))
    producing.send(bid(1))
    producing.turn()
    assert [count for count, *_ in producing.session.batches] == [1]


async def test_close_sends_pending_orders_and_ends_the_session():
    producing = Producing()
    future = producing.send(bid(1))
    await producing.batches.close()
    with pytest.raises(OutcomeUnknown):
        await future
    assert [count for count, *_ in producing.session.batches] == [1]
    assert producing.session.closed
    assert msgpack.unpackb(producing.session.batches[0][1])[0][1] == 1


async def test_a_call_whose_batches_end_differently_has_an_unknown_outcome():
    producing = Producing()
    results = producing.batches.submit([PlaceOrder(bid(None))] * (BATCH_COMMANDS + 1))
    producing.turn()
    producing.session.batches.pop()[2](None, Unavailable("overloaded"))
    assert not results.done()
    producing.session.answer()
    with pytest.raises(OutcomeUnknown, match="only 1000 of 1001 commands were answered: overloaded"):
        await results
