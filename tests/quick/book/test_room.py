"""The memory of the book is limited. A full book rejects new resting orders and accepts all other commands."""

from __future__ import annotations

from orderbook.book import Configure, MemoryUsed, Order, PlaceOrder, Side
from orderbook.book.constants import LEVEL_BYTES, ORDER_BYTES, TRADER_BYTES
from support.book.market import PAIR, Market, restored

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
        assert asks(market, trader, 20)[-1].startswith("accepted")
    assert market.buy(7, 1, at=200) == ["rejected 7 book_full"]
    assert market.machine.query(MemoryUsed()) == 1.0
    market.machine = restored(market.machine)
    assert market.buy(7, 1, at=200) == ["rejected 7 book_full"], "a restart changes nothing"
    assert market.buy(7, 3, at=300, tif="ioc")[0].startswith("accepted"), "an order that cannot rest needs no memory"
    assert market.buy(7, 1, at=200) == ["accepted 7 rests 1"]
    assert market.amend(7, price=201) == ["amended 7 1@201 rests 1"]
    assert market.cancel(7) == ["cancelled 7 1 requested"]


def test_one_trader_may_use_a_quarter_unless_a_limit_is_configured() -> None:
    market = market_with_room(100)
    reported = asks(market, "alice", 30)
    assert {line.split()[-1] for line in reported if line.startswith("rejected")} == {"share_of_book_full"}
    assert asks(market, "bob", 1)[0].startswith("accepted")
    market.do(Configure(max_open_orders=50, trader="alice"))
    assert asks(market, "alice", 10)[-1].startswith("accepted")
