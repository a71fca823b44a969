"""The memory of the book is limited. A full book rejects new resting orders and accepts all other commands."""

from __future__ import annotations

from orderbook.book import AmendOrder, Configure, MemoryUsed, Order, PlaceOrder, Side
from orderbook.book.messages.constants import (
    CAPACITY_PER_FINISHED,
    FIRST_ASSIGNED_ID,
    LEVEL_BYTES,
    ORDER_BYTES,
    TRADER_BYTES,
)
from support.book.market import PAIR, Market, order, restored

TRADERS = ("alice", "bob", "carol", "dave", "erin")


def asks(market: Market, trader: str, count: int, at: int = 300) -> list[str]:
    return market.do(*[PlaceOrder(Order(None, PAIR, Side.ASK, at, 1, trader))] * count)


def market_with_room(orders: int) -> Market:
    """Return a market with memory for all ``TRADERS`` and for ``orders`` at one price."""
    market = Market()
    market.context.machine_bytes = LEVEL_BYTES + len(TRADERS) * TRADER_BYTES + orders * ORDER_BYTES
    return market


def test_a_full_book_rejects_new_orders_until_one_leaves() -> None:
    market = market_with_room(100)
    for trader in TRADERS:
        market.do(Configure(max_open_orders=99, trader=trader))
        assert asks(market, trader, 20)[-1].startswith("accepted")
    assert market.buy(7, 1, at=200) == ["rejected 7 book_full"]
    assert market.machine.query(MemoryUsed()) == 1.0
    market.machine = restored(market.machine)
    assert market.buy(7, 1, at=200) == ["rejected 7 book_full"], "a restart changes nothing"
    assert market.buy(7, 3, at=300, tif="ioc")[0].startswith("accepted"), "an order that cannot rest needs no memory"
    assert market.buy(7, 1, at=200) == ["accepted 7 rests 1"]
    assert market.amend(7, price=201) == ["amended 7 1@201 rests 1"]
    assert market.cancel(7) == ["cancelled 7 1 requested"]


def test_only_an_individual_limit_replaces_the_share_of_a_trader() -> None:
    market = market_with_room(100)
    market.do(Configure(max_open_orders=99))
    reported = asks(market, "alice", 45)
    assert {line.split()[-1] for line in reported if line.startswith("rejected")} == {"share_of_book_full"}
    assert asks(market, "bob", 1)[0].startswith("accepted")
    market.do(Configure(max_open_orders=50, trader="alice"))
    assert asks(market, "alice", 10)[-1].startswith("accepted")


def test_large_traders_leave_room_for_small_ones_even_if_they_move_orders_and_reserve_ids() -> None:
    market = market_with_room(200)
    for number in range(12):
        asks(market, f"large {number}", 80)
    market.do(*(AmendOrder(FIRST_ASSIGNED_ID + number, price=400 + number) for number in range(160)))
    market.do(
        *(PlaceOrder(order(None, Side.BID, 1, 1, "large 1", tif="ioc", client_order_id=str(n))) for n in range(400))
    )
    assert market.buy(1, 1, at=100, trader="large 0") == ["rejected 1 share_of_book_full"]
    assert market.buy(1, 1, at=100) == ["accepted 1 rests 1"]
    assert market.amend(1, price=101) == ["amended 1 1@101 rests 1"]


def test_large_traders_leave_trailing_stops_for_small_ones() -> None:
    market = Market()
    for number in range(12):
        market.do(*[PlaceOrder(order(None, Side.BID, 1, 50, f"large {number}", trailing_ticks=1))] * 50)
    assert market.buy(1, 1, at=50, trailing_ticks=1) == ["accepted 1 rests 0"]


def test_a_trader_that_keeps_many_finished_orders_displaces_only_its_own() -> None:
    market = Market()
    market.context.machine_bytes = 10 * CAPACITY_PER_FINISHED
    market.buy(1, 1, at=100, tif="ioc")
    market.do(*[PlaceOrder(order(None, Side.BID, 1, 100, "mallory", tif="ioc"))] * 50)
    assert market.find(1, "bob") is not None
