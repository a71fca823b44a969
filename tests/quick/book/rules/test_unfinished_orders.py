"""An entry matches a limited number of orders. The remainder of a taker continues in the next entries."""

from __future__ import annotations

import pytest

from orderbook.book import CancelAll, FindOrder, HaltPair, Order, PlaceOrder, ResumePair, Side
from orderbook.book.messages.constants import MATCHES_PER_BATCH, ORDERS_PER_TICK
from support.book.market import PAIR, Market, order, restored

OTHER = "BTC/USDC"


def asks(count: int, limit: int = 2) -> Market:
    """Return a market with asks of one lot at 300, in which each entry matches only a few orders."""
    market = Market(PAIR, OTHER)
    for id in range(1, count + 1):
        market.sell(id, 1, at=300)
    market.machine._book.batch.matches_limit = limit
    return market


def fill(ask: int, bid: int = 9) -> str:
    return f"fill {bid}x{ask} 1@300"


def continued(open: int, resting: int = 0, price: int = 300, quantity: int = 5) -> str:
    return f"continued 9 {PAIR} 1 {price} {quantity} {open} {resting} bob"


def test_the_remainder_of_a_large_order_matches_in_the_next_entries_and_then_rests() -> None:
    market = asks(4)
    assert market.buy(9, 5, at=300) == ["accepted 9 rests 0", fill(1), fill(2), continued(3)]
    assert market.bids == []
    assert market.machine.next_deadline() == 0
    assert market.tick(0) == [fill(3), fill(4), continued(1, resting=1)]
    assert market.bids == [(300, 1, 1)]
    assert market.machine.next_deadline() is None


@pytest.mark.parametrize(
    ("terms", "reason"),
    [({"tif": "ioc", "at": 300}, "ioc_remainder"), ({"kind": "market", "at": None}, "market_remainder")],
)
def test_a_remainder_that_cannot_rest_is_cancelled_after_the_last_fill(terms: dict[str, object], reason: str) -> None:
    market = asks(3)
    market.buy(9, 5, **terms)  # type: ignore[arg-type]
    market.machine = restored(market.machine)
    assert market.tick(0) == [fill(3), f"cancelled 9 2 {reason}"]


def test_an_amend_that_crosses_continues_too() -> None:
    market = asks(3)
    market.buy(9, 5, at=200)
    assert market.amend(9, price=300) == ["amended 9 5@300 rests 0", fill(1), fill(2), continued(3)]
    assert market.tick(0) == [fill(3), continued(2, resting=2)]


def test_a_busy_pair_rejects_new_orders_and_amends() -> None:
    market = asks(4)
    market.buy(7, 1, at=200)
    reported = market.do(
        PlaceOrder(order(9, Side.BID, 4, 300, "bob")),
        PlaceOrder(order(10, Side.BID, 1, 100, "carol")),
        PlaceOrder(order(11, Side.BID, 1, 100, "carol", pair=OTHER)),
    )
    assert reported[-2:] == ["rejected 10 pair_busy", "accepted 11 rests 1"]
    assert market.in_same_entry().amend(7, quantity=2) == ["rejected 7 pair_busy"]
    assert market.in_same_entry().cancel(7) == ["cancelled 7 1 requested"]
    assert market.tick(0) == [fill(3), fill(4)]
    assert market.buy(10, 1, at=100) == ["accepted 10 rests 1"]


def test_the_remainder_runs_before_the_commands_of_the_next_entry() -> None:
    market = asks(4)
    market.buy(9, 4, at=300)
    assert market.buy(10, 1, at=100) == [fill(3), fill(4), "accepted 10 rests 1"]
    assert [event[1] for event in market.raw_events] == [-1, -1, 0]


def unfinished() -> Market:
    """Return a market in which order 9 has 3 of 5 lots left to match."""
    market = asks(4)
    market.buy(9, 5, at=300, tif="gtd", expires=50)
    return market


def test_an_unfinished_order_can_be_cancelled() -> None:
    market = unfinished()
    assert market.machine.query(FindOrder(9)).open == 3
    assert market.in_same_entry().cancel(9, 1) == ["cancelled 9 1 while_matching leaves 2"]
    assert market.in_same_entry().cancel(9) == ["cancelled 9 2 while_matching"]
    assert market.buy(10, 1, at=200) == ["accepted 10 rests 1"]


def test_cancel_all_includes_an_unfinished_order() -> None:
    assert unfinished().in_same_entry().do(CancelAll("bob")) == ["cancelled 9 3 while_matching", "cancelled_all bob 1"]


def test_an_unfinished_order_expires() -> None:
    assert unfinished().tick(50) == ["cancelled 9 3 while_matching"]


def test_an_unfinished_order_is_cancelled_with_its_session() -> None:
    market = asks(4)
    market.context.session = 7
    market.buy(9, 5, at=300)
    assert market.close_session(7, cancel=True) == ["cancelled 9 3 while_matching"]


def test_an_unfinished_order_waits_while_its_pair_is_halted() -> None:
    market = asks(4)
    market.buy(9, 5, at=300)
    market.in_same_entry().do(HaltPair(PAIR))
    assert market.machine.next_deadline() is None
    assert market.tick(0) == []
    market.do(ResumePair(PAIR))
    assert market.tick(0) == [fill(3), fill(4), continued(1, resting=1)]


def test_an_unfinished_order_is_cancelled_by_a_halt_that_cancels() -> None:
    market = unfinished()
    assert market.in_same_entry().do(HaltPair(PAIR, cancel=True))[:2] == [
        f"halted {PAIR}",
        "cancelled 9 3 while_matching",
    ]
    assert market.asks == []


def test_an_order_with_a_pending_cancel_stops_matching() -> None:
    market = unfinished()
    market.in_same_entry().buy(8, 1, at=200, pair=OTHER)
    market.in_same_entry().amend(8, price=201)
    market.machine._book.pending.limit = 0
    market.in_same_entry().do(CancelAll("bob"))
    assert market.tick(0) == ["cancelled 9 3 while_matching"]


def test_pairs_take_turns() -> None:
    market = asks(4, limit=1)
    market.do(*(PlaceOrder(order(id, Side.ASK, 1, 300, "alice", pair=OTHER)) for id in (11, 12)))
    market.buy(9, 4, at=300)
    market.in_same_entry().buy(19, 2, at=300, pair=OTHER)
    fills = [line for _ in range(4) for line in market.tick(0) if line.startswith("fill")]
    assert fills == [fill(2), fill(12, 19), fill(3), fill(4)]


def test_an_entry_matches_a_limited_number_of_orders() -> None:
    market = Market()
    count = MATCHES_PER_BATCH + ORDERS_PER_TICK + 2
    for start in range(0, count, 4000):
        market.do(*[PlaceOrder(Order(None, PAIR, Side.ASK, 300, 1, "alice"))] * min(4000, count - start))
    assert len(market.buy(9, count, at=300)) == MATCHES_PER_BATCH + 2
    assert len(market.tick(0)) == ORDERS_PER_TICK + 1
    assert len(market.tick(0)) == 2
