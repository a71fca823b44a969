"""Measure the longest steps of a book with a million accounts. Run it with -s; see docs/design/performance.md."""

from __future__ import annotations

import gc
import time
from collections.abc import Iterator
from typing import Any

import pytest

from orderbook.book import FORM, Deposit, OpenOrders, OrderBook, PlaceOrder, Side, Suspend, Traders
from orderbook.book.messages.queries import MAX_PAGE
from support.book.market import Market, order

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

ACCOUNTS = 1_000_000
BATCH = 100


@pytest.fixture(autouse=True)
def without_garbage_collection() -> Iterator[None]:
    """A node collects in short steps; see ``server.gc_control``."""
    gc.disable()
    yield
    gc.enable()


def name(number: int) -> str:
    return f"{number * 2654435761 % 2**32:08x}"  # distinct, and in no order


def measure(what: str, steps: Iterator[Any]) -> list[Any]:
    results, times, began = [], [], time.thread_time()
    for result in steps:
        results.append(result)
        times.append(time.thread_time() - began)
        began = time.thread_time()
    longest = ", ".join(f"{seconds * 1000:.1f}" for seconds in sorted(times)[-3:])
    print(f"{what} ({FORM}): {len(times)} steps in {sum(times):.2f} s, the longest {longest} ms")
    return results


def deposits(market: Market) -> Iterator[None]:
    for first in range(0, ACCOUNTS, BATCH):
        commands = [Deposit(str(n), 1, name(n), "USDC", 100) for n in range(first, first + BATCH)]
        market.context.index += 1
        market.machine.apply(market.context, market.machine.encode(commands), BATCH)
        yield


def pages(machine: OrderBook, query: Any) -> Iterator[int]:
    while query.after is not None:
        page = machine.query(query)
        query = query._replace(after=page.next)
        yield len(page.rows)


def test_a_million_accounts_are_listed_and_restored_in_short_steps() -> None:
    market = Market(assets={"ETH": 0, "USDC": 0})
    machine = market.machine
    measure("deposits to new accounts", deposits(market))
    few = [PlaceOrder(order(1, Side.BID, 1, 10, name(7))), Deposit("rare", 1, name(8), "ETH", 1), Suspend(name(9))]
    machine.apply(market.context, machine.encode(few), len(few))
    for what, query, rows in (
        ("all traders", Traders(limit=MAX_PAGE), ACCOUNTS),
        ("a prefix", Traders(name(5)), 1),
        ("the owner of an asset", Traders(asset="ETH"), 1),
        ("the suspended trader", Traders(suspended=True), 1),
        ("the open order", OpenOrders(), 1),
    ):
        assert sum(measure(what, pages(machine, query))) == rows
    state_hash = machine.state_hash
    measure("a restore", machine.restore(list(machine.snapshot())))
    assert machine.state_hash == state_hash
    assert len(machine.query(Traders(limit=1)).rows) == 1, "the names are sorted at once"
