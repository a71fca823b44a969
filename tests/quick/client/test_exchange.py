"""``Exchange``: the contract of clients, and its clock, simulated traders and forks."""

from __future__ import annotations

from decimal import Decimal

import pytest

from orderbook import AsyncClient, Client, Exchange, Trading
from orderbook.book import Order, PlaceOrder
from orderbook.client.trading import AsyncTrading
from support.client.contract import TradingContract

PAIR = "ETH/USDC"


class TestExchange(TradingContract):
    @pytest.fixture
    def venue(self) -> Exchange:
        return Exchange((), accounts=True)


def public(kind: type) -> set[str]:
    return {name for name in dir(kind) if not name.startswith("_")}


def test_all_clients_have_the_same_methods() -> None:
    assert public(Trading) == public(AsyncTrading) | {"close"}
    only_async = {"open_feed", "open_order_stream", "open_session", "open_mailbox_session"}
    assert public(Client) == public(AsyncClient) - only_async


def test_an_order_expires_at_its_time_on_the_clock() -> None:
    exchange = Exchange(start_ms=1000)
    id = exchange.place("ask", PAIR, 1, 3000, time_in_force="gtd", expires=6000).order_id
    exchange.sleep(4.999)
    assert exchange.order(id).status == "open"
    exchange.sleep(100)
    assert (exchange.order(id).status, exchange.order(id).updated_ms, exchange.time_ms()) == ("expired", 6000, 105_999)


def test_work_that_needs_several_entries_is_done_before_the_next_call() -> None:
    exchange = Exchange()
    exchange.execute_many(PlaceOrder(Order(None, PAIR, "ask", 100, 1)) for _ in range(5000))
    exchange.cancel_all()
    assert exchange.book(PAIR).asks == []


@pytest.mark.parametrize("accounts", [False, True])
def test_a_seed_determines_the_simulated_market(accounts: bool) -> None:
    def trades(seed: int) -> list[object]:
        exchange = Exchange(accounts=accounts)
        exchange.simulate(20, seed=seed)
        exchange.sleep(20)
        return exchange.trades(PAIR)

    assert len(trades(1)) > 5
    assert trades(1) == trades(1) != trades(2)


def test_a_fork_has_the_same_future_and_does_not_change_the_original() -> None:
    exchange = Exchange(accounts=True, trader="me")
    exchange.simulate(20)
    exchange.deposit("me", 100_000, "USDC")
    exchange.sleep(10)
    same, other = exchange.fork(), exchange.fork()
    assert other.place("bid", PAIR, 3, "market", worst_price=3100).fills
    for each in (exchange, same, other):
        each.sleep(10)
    assert exchange.trades(PAIR) == same.trades(PAIR) != other.trades(PAIR)
    assert exchange.book(PAIR, 100) == same.book(PAIR, 100)
    assert exchange.balances()["ETH"].total == 0 < other.balances()["ETH"].total


def test_iterating_ends_with_the_last_item_and_next_advances_the_clock() -> None:
    exchange = Exchange()
    exchange.simulate(20)
    fills, start_ms = exchange.fills(), exchange.time_ms()
    assert list(fills) == []
    assert fills.next(60).time_ms == exchange.time_ms() < start_ms + 60_000
    exchange.sleep(10)
    assert [fill.trade_id for fill in fills] == [trade.trade_id for trade in exchange.trades(PAIR)][1:]


async def test_it_works_while_an_event_loop_runs_as_in_a_notebook() -> None:
    assert Exchange().place("ask", PAIR, 1, 3000).rejected is None


def test_without_accounts_values_are_exact_and_there_are_no_balances() -> None:
    exchange = Exchange()
    exchange.place("ask", PAIR, "0.001", "3000.01")
    assert exchange.order(exchange.place("bid", PAIR, "0.001", "market").order_id).value == Decimal("3.00001")
    assert (exchange.balances(), exchange.withdrawals()) == ({}, [])
    with pytest.raises(ValueError, match="it needs --accounts spot"):
        exchange.deposit("me", 1, "ETH")


def test_a_book_prints_as_a_ladder_and_draws_itself() -> None:
    exchange = Exchange()
    for side, quantity, price in (("ask", 1, 3001), ("ask", 4, 3002), ("bid", 2, "999.5")):
        exchange.place(side, PAIR, quantity, price)
    assert str(exchange.book(PAIR)).splitlines() == [
        "ETH/USDC    price  quantity  orders",
        "     ask  3002.00     4.000       1",
        "     ask  3001.00     1.000       1",
        "     bid   999.50     2.000       1",
    ]
    assert "#26a69a66 50.0%" in exchange.book(PAIR)._repr_html_()
