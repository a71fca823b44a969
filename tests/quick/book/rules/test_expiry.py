"""GTD orders expire by log time: at the start of an entry, or when a command reaches them."""

from orderbook.book import PlaceOrder, SelfTrade, Side, to_json
from orderbook.book.messages.constants import EXPIRIES_PER_BATCH
from support.book.market import Market, order


def good_till(market: Market, id: int, quantity: int, at: int, expires: int, **terms: object) -> list[str]:
    return market.sell(id, quantity, at=at, tif="gtd", expires=expires, **terms)


def test_an_order_expires_when_the_log_reaches_its_time() -> None:
    market = Market()
    good_till(market, 1, 10, 300, expires=100)
    assert market.tick(99) == []
    assert market.tick(100) == ["expired 1 10"]
    assert market.asks == []


def test_due_orders_expire_by_expiry_then_arrival_before_the_first_command() -> None:
    market = Market()
    good_till(market, 1, 10, 300, expires=100)
    good_till(market, 2, 10, 301, expires=90)
    good_till(market, 3, 10, 302, expires=90)
    market.amend(2, price=303)
    market.context.now_ms = 100
    assert market.buy(4, 10, at=305) == ["expired 3 10", "expired 2 10", "expired 1 10", "accepted 4 rests 10"]


def test_expired_events_belong_to_no_command() -> None:
    market = Market()
    good_till(market, 1, 10, 300, expires=100)
    market.context.now_ms = 100
    body = market.machine.encode([PlaceOrder(order(2, Side.BID, 5, 300, "bob"))])
    assert [event[1] for event in market.entry(body, 1)] == [-1, 0]


def test_an_order_whose_expiry_has_passed_is_rejected_with_the_time_of_the_log() -> None:
    market = Market()
    market.tick(100)
    body = market.machine.encode([PlaceOrder(order(1, Side.ASK, 10, 300, "alice", tif="gtd", expires=100))])
    [event] = market.entry(body, 1)
    assert to_json(event) | {"reason": "expiry_passed", "time_ms": 100} == to_json(event)
    assert good_till(market, 1, 10, 300, expires=101) == ["accepted 1 rests 10"]


def test_due_orders_keep_resting_when_log_time_is_set_back() -> None:
    market = overdue((1, 10, 300))
    assert len(market.tick(100)) == EXPIRIES_PER_BATCH
    assert market.tick(50) == []
    assert market.buy(2, 4, at=300) == ["accepted 2 rests 0", "fill 2x1 4@300"]
    assert market.tick(99) == []
    assert market.tick(100) == ["expired 1 6"]


def test_the_next_deadline_is_that_of_the_first_live_order() -> None:
    market = Market()
    assert market.machine.next_deadline() is None
    good_till(market, 1, 10, 300, expires=100)
    good_till(market, 2, 10, 300, expires=200)
    assert market.machine.next_deadline() == 100
    market.cancel(1)
    assert market.machine.next_deadline() == 200
    market.buy(3, 10, at=300)
    assert market.machine.next_deadline() is None


def test_deadlines_of_removed_orders_do_not_accumulate() -> None:
    market = Market()
    good_till(market, 1, 10, 300, expires=1)
    for id in range(2, 402):
        good_till(market, id, 10, 300, expires=id)
        market.cancel(id)
    assert len(market.machine._book.expiries) == 1


def test_orders_expire_in_order_after_many_others_were_cancelled() -> None:
    market = Market()
    expiries = {id: 1 + id * 149 % 400 for id in range(1, 301)}
    for id, expires in expiries.items():
        good_till(market, id, 10, 300, expires=expires)
    kept = [id for id in expiries if id % 4 == 0]
    for id in expiries:
        if id not in kept:
            market.cancel(id)
    kept.sort(key=expiries.__getitem__)
    assert [market.tick(expiries[id]) for id in kept] == [[f"expired {id} 10"] for id in kept]


def test_an_amended_order_keeps_its_expiry() -> None:
    market = Market()
    good_till(market, 1, 10, 300, expires=100)
    market.amend(1, price=299)
    assert market.tick(100) == ["expired 1 10"]


def overdue(*extra: tuple[int, int, int]) -> Market:
    """Return a market with more orders due at 100 than an entry expires. ``extra`` are (id, quantity, price)."""
    market = Market()
    good = [
        PlaceOrder(order(id, Side.ASK, 1, 9_999, "carol", tif="gtd", expires=99))
        for id in range(10_001, 10_001 + EXPIRIES_PER_BATCH)
    ]
    market.do(*good)
    for id, quantity, price in extra:
        good_till(market, id, quantity, price, expires=100)
    market.context.now_ms = 100
    return market


def test_an_entry_expires_a_bounded_number_and_the_rest_is_due_at_once() -> None:
    market = overdue((1, 10, 300))
    assert len(market.tick(100)) == EXPIRIES_PER_BATCH
    assert market.machine.next_deadline() == 100
    assert market.tick(100) == ["expired 1 10"]


def reported(market: Market, command: PlaceOrder) -> list[str]:
    """Return the events of a command, without the expiries at the start of the entry."""
    lines = market.do(command)
    assert all(line.startswith("expired 1") and line.endswith(" 1") for line in lines[:EXPIRIES_PER_BATCH])
    return lines[EXPIRIES_PER_BATCH:]


def test_a_taker_expires_the_due_orders_that_it_reaches() -> None:
    market = overdue((1, 10, 300), (2, 10, 303))
    market.context.now_ms = 50
    market.sell(3, 10, at=301)
    market.context.now_ms = 100
    assert reported(market, PlaceOrder(order(9, Side.BID, 5, 305, "bob"))) == [
        "accepted 9 rests 0",
        "expired 1 10",
        "fill 9x3 5@301",
    ]
    assert market.asks == [(301, 5, 1), (303, 10, 1)]


def test_a_fok_does_not_count_due_orders() -> None:
    market = overdue((1, 10, 300))
    command = PlaceOrder(order(9, Side.BID, 5, 305, "bob", tif="fok"))
    assert reported(market, command) == ["rejected 9 would_not_fill"]


def test_post_only_does_not_cross_a_due_order() -> None:
    market = overdue((1, 10, 300))
    command = PlaceOrder(order(9, Side.BID, 5, 300, "bob", post_only=True))
    assert reported(market, command) == ["accepted 9 rests 5", "expired 1 10"]


def test_a_due_order_behind_the_last_fill_is_not_reached() -> None:
    market = overdue((1, 10, 301))
    market.context.now_ms = 50
    market.sell(3, 10, at=300, trader="bob")
    market.context.now_ms = 100
    command = PlaceOrder(order(9, Side.BID, 5, 305, "bob", self_trade=SelfTrade.CANCEL_NEWEST))
    assert reported(market, command) == ["accepted 9 rests 0", "cancelled 9 5 self_trade_taker"]


def test_an_amend_of_a_due_order_finds_it_expired() -> None:
    market = overdue((1, 10, 300))
    lines = market.amend(1, quantity=5)
    assert lines[EXPIRIES_PER_BATCH:] == ["expired 1 10", "rejected 1 unknown_order"]


def test_an_amend_that_crosses_expires_the_due_orders_that_it_reaches() -> None:
    market = overdue((1, 10, 300))
    market.context.now_ms = 50
    market.buy(2, 4, at=299)
    market.context.now_ms = 100
    lines = market.amend(2, price=300)
    assert lines[EXPIRIES_PER_BATCH:] == ["amended 2 4@300 rests 4", "expired 1 10"]
