"""Only the busiest traders have an order stream, and a command leaves it only if it was not executed."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from orderbook.addons.binance import busy_traders, recent_orders
from orderbook.addons.binance.busy_traders import BUSY_COMMANDS, MAX_IN_FLIGHT, BusyTraders
from orderbook.book import CancelAll
from raftgroup.sessions.errors import OutcomeUnknown, RequestRejected
from raftgroup.sessions.state import Outcome


class Gateway:
    def __init__(self) -> None:
        self.clients: dict[str, Mock] = {}
        self.traders = BusyTraders(self._new_client)

    def _new_client(self, trader: str) -> Mock:
        self.clients[trader] = Mock(execute=AsyncMock(), close=AsyncMock())
        return self.clients[trader]

    async def streams(self, trader: str, commands: int = 1) -> bool:
        """Return whether the last of the commands has used a stream."""
        return [await self.traders.execute(trader, CancelAll(trader)) for _ in range(commands)][-1] is not None


async def test_a_busier_trader_gets_the_stream_of_another_after_a_period(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(busy_traders, "MAX_STREAMS", 1)
    gateway = Gateway()
    assert not await gateway.streams("alice", BUSY_COMMANDS - 1)
    assert await gateway.streams("alice")
    assert not await gateway.streams("bob", 2 * BUSY_COMMANDS)
    await gateway.traders.end_period()
    gateway.clients["alice"].close.assert_awaited_once()
    assert await gateway.streams("bob", BUSY_COMMANDS)
    await gateway.traders.end_period()
    assert await gateway.streams("bob")


async def test_http_is_used_without_a_connection_or_a_session_but_never_after_an_unknown_outcome() -> None:
    gateway = Gateway()
    await gateway.streams("alice", BUSY_COMMANDS)
    client = gateway.clients["alice"]
    client.execute.side_effect = [RequestRejected(Outcome.TOO_MANY_SESSIONS, 1), OutcomeUnknown("no answer")]
    assert not await gateway.streams("alice")
    with pytest.raises(OutcomeUnknown):
        await gateway.streams("alice")
    client.open_order_stream.return_value = False
    assert not await gateway.streams("alice")


async def test_waiting_commands_are_bounded_and_keep_their_stream() -> None:
    gateway, answers = Gateway(), asyncio.Event()
    await gateway.streams("alice", BUSY_COMMANDS)
    gateway.clients["alice"].execute = lambda _: answers.wait()
    waiting = asyncio.gather(*(gateway.streams("alice") for _ in range(MAX_IN_FLIGHT + 1)))
    await asyncio.sleep(0)
    for _ in range(2):
        await gateway.traders.end_period()
    gateway.clients["alice"].close.assert_not_awaited()
    answers.set()
    assert await waiting == [True] * MAX_IN_FLIGHT + [False]


def test_only_recent_orders_are_remembered_and_none_after_a_recovery(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recent_orders, "MAX_IDS", 4)
    orders = recent_orders.RecentOrders()
    for id in range(3):
        orders.add("alice", Mock(order_id=id, client_order_id=str(id), pair="A/B"))
    assert [orders.take_pair(*named) for named in (("alice", 0), ("bob", 1), ("alice", "1"))] == [None, None, "A/B"]
    orders.clear()
    assert orders.take_pair("alice", 2) is None
