"""Finished orders can be asked for, and their client order ids make retries safe, within bounded memory."""

import gc
import sys
from dataclasses import replace

import pytest

from orderbook.book import (
    CancelAllAfter,
    Configure,
    FinishedOrders,
    HaltPair,
    OrderStatus,
    PlaceOco,
    PlaceOrder,
    SelfTrade,
    Side,
)
from orderbook.book.messages import constants as c
from support.book.market import PAIR, Market, RestartingMarket, order


def finished(market, trader="bob"):
    return [view.id for view in market.machine.query(FinishedOrders(trader))]


@pytest.mark.parametrize("client_order_id", ["", "a"])
def test_a_finished_order_keeps_its_terms_and_sums(client_order_id):
    market = RestartingMarket("A/B", PAIR)
    market.sell(1, 1, at=100)
    market.sell(2, 3, at=104)
    market.tick(5)
    market.buy(3, 9, at=110, tif="gtd", expires=50, self_trade=SelfTrade.DECREMENT, client_order_id=client_order_id)
    before = market.find(3)
    assert (before.filled, before.value, before.average_price, before.created_ms) == (4, 412, 103, 5)
    market.tick(50)
    assert market.find(3, "bob") == replace(before, status=OrderStatus.EXPIRED, open=0, updated_ms=50)
    assert market.find(3, "alice") is None


def test_a_repeated_client_order_id_gets_the_first_order():
    market = RestartingMarket()
    market.buy(1, 5, at=100, client_order_id="a")
    assert market.sell(2, 5, at=200, client_order_id="a") == ["accepted 2 rests 5"], "another trader"
    assert market.cancel("a", trader="bob") == ["cancelled 1 5 requested"]
    market.do(HaltPair(PAIR))
    assert market.buy(3, 7, at=100, client_order_id="a") == ["rejected 3 duplicate_client_order_id"]
    [report] = market.reports
    assert (report.order_id, report.execution, report.status) == (1, "duplicate", "cancelled")


@pytest.mark.parametrize("text", ["a b", "a\n", "é", "x" * 37, 5])
def test_an_invalid_client_order_id_is_rejected(text):
    assert Market().buy(1, 5, at=100, client_order_id=text) == ["rejected 1 invalid_client_order_id"]


def test_an_id_is_free_when_it_is_neither_kept_nor_reserved():
    market = RestartingMarket()
    market.do(Configure(finished_kept=1))
    market.buy(1, 5, at=100, tif="ioc", client_order_id="a")
    market.buy(2, 5, at=100, tif="ioc", client_order_id="b")
    market.tick(119_999)
    assert market.find("a", "bob") == 1
    assert market.buy(3, 5, at=100, client_order_id="a") == ["rejected 3 duplicate_client_order_id"]
    assert [event.first_order_id for event in market.events] == [1]
    market.tick(120_000)
    assert (market.find("a", "bob"), market.find("b", "bob").id) == (None, 2)
    market.buy(3, 5, at=100, tif="ioc")
    assert market.find("b", "bob") is None


def test_a_list_id_names_the_order_that_lasts_longer_and_rejects_a_repeat():
    market = RestartingMarket()
    market.do(Configure(finished_kept=1))
    linked = PlaceOco(order(1, Side.ASK, 5, 110, "alice"), 90, 95, stop_id=2, client_list_id="both")
    market.do(linked)
    assert market.find("both", "alice").id == 1
    market.trade(at=90)
    market.sell(3, 1, at=200, tif="ioc")
    assert market.cancel("both", trader="alice") == ["cancelled 2 5 requested"]
    market.sell(3, 1, at=200, tif="ioc")
    assert market.do(linked) == ["rejected 1 duplicate_client_order_id"]


def test_a_finished_order_passes_its_client_order_id_on_once():
    market, terms = RestartingMarket(), {"client_order_id": "a", "reuses_id_of": 1}
    market.buy(1, 5, at=100, client_order_id="a")
    assert market.buy(2, 5, at=100, **terms) == ["rejected 2 duplicate_client_order_id"]
    market.cancel(1)
    assert market.buy(2, 5, at=100, **terms) == ["accepted 2 rests 5"]
    assert market.cancel("a", trader="bob") == ["cancelled 2 5 requested"]
    assert market.buy(3, 5, at=100, **terms) == ["rejected 3 duplicate_client_order_id"]


def test_a_busy_trader_does_not_displace_the_orders_of_a_quiet_one():
    market = Market()
    market.do(Configure(finished_kept=4))
    market.sell(500, 1, at=100, tif="ioc")
    for id in range(1, 60):
        market.buy(id, 1, at=100, tif="ioc", client_order_id="" if id % 3 else str(id))
        assert finished(market) == list(range(id, 0, -1))[:4]
    assert finished(market, "alice") == [500]


def test_above_the_bound_for_all_the_traders_lose_orders_in_turn():
    market = RestartingMarket()
    market.context.machine_bytes = 3 * c.CAPACITY_PER_FINISHED
    for id, trader in enumerate("aabbc", start=1):
        market.buy(id, 1, at=100, trader=trader, tif="ioc")
    assert [finished(market, trader) for trader in "abc"] == [[2], [4], [5]]


def test_memory_stays_bounded_and_a_discarded_book_is_freed():
    def churn(rounds):
        for number in rounds:
            name = f"trader {number}"
            context.elapsed_ms += 10_000
            commands = [
                PlaceOco(order(None, Side.ASK, 5, 110, name, client_order_id="a"), 90),
                PlaceOrder(order(None, Side.BID, 1, 100, name)),
                CancelAllAfter(200_000, name),
                CancelAllAfter(c.MAX_TIMEOUT_MS, "eve"),
            ]
            machine.apply(context, machine.encode(commands), len(commands))
        for _ in machine.restore(list(machine.snapshot())):
            pass
        gc.collect()
        return sys.getallocatedblocks()

    market = Market()
    machine, context = market.machine, market.context
    context.machine_bytes = 500_000
    blocks = [churn(range(first, first + 150)) for first in range(0, 900, 150)]
    assert not any(machine.statistics().rejected)
    assert blocks[-1] - blocks[1] < 1_000
