"""Clients of a group whose pair is listed again with other steps, after it has traded."""

from __future__ import annotations

from collections.abc import AsyncIterator
from decimal import Decimal
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from orderbook import ApiRejected
from orderbook.addons.fix.pairs import Pairs
from orderbook.book import Execution, MailboxItem, Report
from support.client.nodes import PAIR, SECONDS, Nodes, take


@pytest.fixture
async def nodes(tmp_path: Path) -> AsyncIterator[Nodes]:
    async with Nodes(tmp_path) as started:
        for side in "ask", "bid":
            await started.client().place(side, PAIR, 1, 300)
        yield started


async def list_again(nodes: Nodes) -> Any:
    """Trade 0.5 at 300.25 in the new steps, and leave 1.5 in the order 7. Return the result of the trade."""
    admin = nodes.client()
    await admin.halt(PAIR)
    await admin.delist_pair(PAIR)
    await admin.define_pair(PAIR, "0.25", "0.5")
    await admin.place("ask", PAIR, 2, "300.25", id=7, client_order_id="new")
    return await admin.place("bid", PAIR, "0.5", "300.25", client_order_id="taker")


async def test_reads_and_streams_of_outdated_clients_have_the_right_values(nodes: Nodes) -> None:
    clients = [nodes.client() for _ in range(5)]
    for client in clients:
        await client.pair(PAIR)
    fills, books = await clients[0].fills(start=(0, 0)), await clients[1].live_book(PAIR)
    await books.next(SECONDS)
    await list_again(nodes)
    trades, level = [(300, 1), (Decimal("300.25"), Decimal("0.5"))], (Decimal("300.25"), Decimal("1.5"), 1)
    for found in await take(fills, 2), await clients[2].recent_fills(PAIR):
        assert [(fill.price, fill.quantity) for fill in found] == trades
    while not (asks := (await books.next(SECONDS)).asks):
        pass
    assert asks[0].price == level[0]
    assert (
        (await clients[3].book(PAIR)).asks == (await (await clients[4].live_book(PAIR)).next(SECONDS)).asks == [level]
    )


async def test_a_partial_cancel_over_http_names_the_revision(nodes: Nodes) -> None:
    await list_again(nodes)
    client = nodes.client()
    with pytest.raises(ApiRejected, match="revision 1"):
        await client.request("DELETE", "/v1/orders/7", {"quantity": 1})
    assert (await client.request("DELETE", "/v1/orders/7", {"quantity": 1, "revision": 1}))["events"][0]["open"] == 2


async def test_a_fix_gateway_reads_the_steps_of_a_new_revision_before_it_sends_a_report(nodes: Nodes) -> None:
    pairs = Pairs(Mock(monotonic=iter(range(9)).__next__), nodes.client())
    await pairs.load()
    events = (await list_again(nodes)).events
    report = next(event for event in events if isinstance(event, Report) and event.execution is Execution.TRADE)
    assert not pairs.suffices_for(item := MailboxItem(1, 0, event=report))
    await pairs.load()
    assert pairs.suffices_for(item) and pairs.listing.pairs[PAIR].tick.size == Decimal("0.25")
