"""``Exchange``: the contract of clients, and its clock, simulated traders and forks."""

from __future__ import annotations

import gc
import pickle
import runpy
import signal
import sys
import tracemalloc
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from copy import deepcopy
from decimal import Decimal
from itertools import count, pairwise
from statistics import mean, pstdev
from typing import Any

import pytest

from orderbook import AsyncClient, Client, Exchange, Stream, Trading
from orderbook.book import Order, PlaceOrder
from orderbook.client.trading import AsyncTrading
from support.client.contract import TradingContract
from support.paths import ROOT

PAIR = "ETH/USDC"


class TestExchange(TradingContract):
    @pytest.fixture
    def venue(self) -> Exchange:
        return Exchange((), accounts=True)


def public(kind: type) -> set[str]:
    return {name for name in dir(kind) if not name.startswith("_")}


def test_all_clients_have_the_same_methods() -> None:
    assert public(Trading) == public(AsyncTrading) | {"close"}
    only_async = {"open_feed", "open_session"}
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


@pytest.mark.parametrize("copy", [Exchange.fork, deepcopy, lambda exchange: pickle.loads(pickle.dumps(exchange))])
def test_a_copy_has_the_same_future_and_does_not_change_the_original(copy: Callable[[Exchange], Exchange]) -> None:
    exchange = Exchange(accounts=True, trader="me", latency=0.0004)
    exchange.simulate(20)
    exchange.deposit("me", 100_000, "USDC")
    exchange.sleep(10)
    same, other = copy(exchange), copy(exchange)
    assert other.place("bid", PAIR, 3, "market", worst_price=3100).fills
    for each in (exchange, same, other):
        each.sleep(10)
    assert exchange.trades(PAIR) == same.trades(PAIR) != other.trades(PAIR)
    assert exchange.book(PAIR, 100) == same.book(PAIR, 100)
    assert other.time_ms() == exchange.time_ms()
    other.cancel_all()
    assert other.time_ms() == exchange.time_ms() + 1  # three latencies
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


def test_the_clock_keeps_fractions_of_a_millisecond() -> None:
    exchange = Exchange(start_ms=1000)
    for _ in range(1000):
        exchange.sleep(0.00005)
    assert exchange.time_ms() == 1050


def test_waiting_for_ever_ends_if_nothing_can_happen() -> None:
    with pytest.raises(TimeoutError):
        Exchange().fills().next(float("inf"))


def test_a_command_meets_the_market_as_it_is_after_the_latency() -> None:
    slow, fast = Exchange(accounts=True, latency=5), Exchange(accounts=True)
    for exchange in (slow, fast):
        exchange.simulate(20)
    assert slow.time_ms() == fast.time_ms()
    for exchange in (slow, fast):
        exchange.deposit("admin", 10_000, "USDC")
    fast.sleep(10)
    [late, prompt] = ([fill.price for fill in each.place("bid", PAIR, 1, 3100).fills] for each in (slow, fast))
    assert late == prompt != []
    assert (slow.trades(PAIR), slow.time_ms()) == (fast.trades(PAIR), fast.time_ms())


def test_the_simulated_market_has_the_volatility_and_the_spread_that_it_is_given() -> None:
    def measure(**conditions: float) -> tuple[Decimal, Decimal]:
        exchange, books = Exchange(), []
        exchange.simulate(**conditions)
        for _ in range(20):
            exchange.sleep(3)
            books.append(exchange.book(PAIR))
        moves = [later.mid - book.mid for book, later in pairwise(books)]
        return pstdev(moves), mean(book.best_ask - book.best_bid for book in books)

    moves, spread = measure()
    assert measure(volatility=5)[0] > 3 * moves
    assert measure(spread=5)[1] > 3 * spread
    with pytest.raises(ValueError, match=r"spread must be from 0\.1 to 100, not 0"):
        measure(spread=0)


def test_the_profit_is_the_change_of_the_balances() -> None:
    exchange = Exchange(accounts=True, trader="me")
    exchange.change_pair(PAIR, maker_fee="0.013%", taker_fee="0.07%")
    exchange.simulate(20)
    exchange.deposit("me", 1000, "ETH")
    exchange.deposit("me", 1_000_000, "USDC")
    for step in range(40):
        exchange.sleep(1)
        book = exchange.book(PAIR)
        exchange.place("bid" if step % 3 else "ask", PAIR, "0.337", book.best_bid if step % 2 else book.best_ask)
        found, balances = exchange.profit_and_loss(PAIR), exchange.balances()
        assert found.position == balances["ETH"].total - 1000
        assert found.profit == balances["USDC"].total - 1_000_000 + found.position * (found.last_price or 0)
        assert found.profit == found.realized + found.unrealized - found.fees
    assert {trade.side for trade in exchange.trades(PAIR, own=True)} == {"bid", "ask", None}
    assert 0 < found.maker_share < 1


def test_the_log_and_the_candles_of_a_simulated_day_would_fit_into_500_mb() -> None:
    exchange = Exchange(accounts=True)
    exchange.simulate()
    exchange.sleep(100)
    exchange.candles(PAIR)
    tracemalloc.start()
    try:
        exchange.sleep(300)
        candles = exchange.candles(PAIR, "1s")[-300:]
        size, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert (size - (1 << 20)) * 86_400 / len(candles) < 500e6  # the first MiB is the book and the newest entries


def test_a_dropped_exchange_is_freed_at_once() -> None:
    gc.disable()
    try:
        exchange = Exchange(latency=0.1)
        exchange.simulate(3)
        fills, machine = exchange.fills(), weakref.ref(exchange._engine)
        del exchange
        assert fills.next(600)
        del fills
        assert machine() is None
    finally:
        gc.enable()


@contextmanager
def signal_at(call: int, handler: Callable[..., object]) -> Iterator[None]:
    """Raise SIGTERM when the block begins its ``call``-th Python function."""
    calls = count()

    def trace(*_: Any) -> None:
        if next(calls) == call:
            sys.settrace(before)
            signal.raise_signal(signal.SIGTERM)

    before, previous = sys.gettrace(), signal.signal(signal.SIGTERM, handler)
    gc.disable()  # a finalizer would swallow the exception
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(before)
        gc.enable()
        assert signal.signal(signal.SIGTERM, previous) is handler


def simulated() -> Exchange:
    exchange = Exchange(accounts=True)
    exchange.simulate(12, rate=50)
    return exchange


@pytest.mark.parametrize("call", range(50, 2500, 311))
def test_an_interrupt_changes_nothing_but_the_end_of_a_call(call: int) -> None:
    exchange, control = simulated(), simulated()
    with pytest.raises(SystemExit), signal_at(call, lambda *_: sys.exit()):
        exchange.sleep(3600)
    exchange.sleep((control.time_ms() + 4000 - exchange.time_ms()) / 1000)
    control.sleep(4)
    with pytest.raises(SystemExit), signal_at(call, lambda *_: sys.exit()):
        exchange.trades(PAIR)
    assert (exchange.trades(PAIR), exchange.traders()) == (control.trades(PAIR), control.traders())


def test_the_handler_of_a_signal_can_use_the_exchange() -> None:
    exchange = simulated()
    start_ms = exchange.time_ms()
    with signal_at(500, lambda *_: (exchange.deposit("me", 1, "ETH"), exchange.sleep(2))):
        exchange.sleep(1)
    assert exchange.has_account("me")
    assert exchange.time_ms() >= start_ms + 2000


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")  # an interrupt can precede its start
@pytest.mark.parametrize("read", [lambda fills: [fills.next(60)], lambda fills: [next(fills)], Stream.available])
def test_an_interrupt_of_a_read_loses_no_item_of_a_stream(read: Callable[[Stream[Any]], list[Any]]) -> None:
    exchange = simulated()
    fills, found, interrupts = exchange.fills(), [], 0
    for call in range(40):
        exchange.place("ask", PAIR, "0.001", 1000, trader="sim-trend")
        exchange.sleep(0.02)
        try:
            with signal_at(call, lambda *_: sys.exit()):
                found += read(fills)
        except SystemExit:
            interrupts += 1
    assert interrupts > 10
    assert [fill.trade_id for fill in found + fills.available()] == [trade.trade_id for trade in exchange.trades(PAIR)]


def test_ctrl_c_ends_the_example_market_maker_with_its_result_and_without_orders(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    quoting: list[Exchange] = []

    def interrupt(exchange: Exchange, _seconds: float) -> None:
        if exchange.orders():
            quoting.append(exchange)
            raise KeyboardInterrupt
        sleep(exchange, 1)

    sleep = Exchange.sleep
    monkeypatch.setattr(Exchange, "sleep", interrupt)
    monkeypatch.setattr(sys, "argv", ["market_maker.py"])
    with suppress(KeyboardInterrupt):  # it would end the whole test run
        runpy.run_path(str(ROOT / "examples/market_maker.py"), run_name="__main__")
    assert "\nprofit " in capsys.readouterr().out
    assert quoting[0].orders() == []
