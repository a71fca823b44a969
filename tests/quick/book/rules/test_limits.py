"""The limits on a trader's open orders and command rate are replicated state that only an admin changes."""

import pytest

from orderbook.book import CancelAll, CancelAllAfter, CancelOrder, Command, Configure, Limits, PlaceOrder, Side
from orderbook.book.messages.constants import BUSY_MATCHES_PER_SECOND, EXPIRIES_PER_BATCH
from support.book.market import Market, RestartingMarket, order, restored


def test_the_open_orders_of_a_trader_are_limited() -> None:
    market = Market()
    market.do(Configure(max_open_orders=2))
    market.buy(1, 10, at=300)
    market.buy(2, 10, at=300)
    assert market.buy(3, 10, at=300) == ["rejected 3 too_many_open_orders"]
    assert market.buy(3, 10, at=300, trader="carol") == ["accepted 3 rests 10"]
    assert market.buy(4, 10, at=300, tif="ioc") == ["accepted 4 rests 0", "cancelled 4 10 ioc_remainder"]
    assert market.amend(1, price=301) == ["amended 1 10@301 rests 10"]
    market.cancel(1)
    assert market.buy(5, 10, at=300) == ["accepted 5 rests 10"]


def test_lowering_a_limit_cancels_nothing() -> None:
    market = Market()
    market.buy(1, 10, at=300)
    market.buy(2, 10, at=300)
    market.do(Configure(max_open_orders=1))
    assert market.bids == [(300, 20, 2)]
    assert market.buy(3, 10, at=300) == ["rejected 3 too_many_open_orders"]


def test_the_commands_of_a_trader_in_a_window_are_limited() -> None:
    market = Market()
    market.do(Configure(rate_commands=3, rate_window_ms=100))
    market.context.elapsed_ms = 1_000
    market.buy(1, 10, at=300)
    market.context.elapsed_ms = 1_050
    market.amend(1, quantity=9)
    market.buy(2, 10, at=300)
    assert market.buy(3, 10, at=300) == ["rejected 3 rate_limited"]
    assert market.amend(1, quantity=8) == ["rejected 1 rate_limited"]
    assert market.buy(4, 10, at=300, trader="carol") == ["accepted 4 rests 10"]
    market.context.elapsed_ms = 1_099
    assert market.buy(3, 10, at=300) == ["rejected 3 rate_limited"]
    market.context.elapsed_ms = 1_100
    assert market.buy(3, 10, at=300) == ["accepted 3 rests 10"]


def limited(rate: int) -> Market:
    market = RestartingMarket()
    market.do(Configure(rate_commands=rate, rate_window_ms=100))
    return market


def is_limited_at(market: Market, elapsed_ms: int, trader: str = "bob") -> bool:
    market.context.elapsed_ms = elapsed_ms
    return market.buy(99, 1, at=1, trader=trader, tif="ioc") == ["rejected 99 rate_limited"]


@pytest.mark.parametrize("command", [CancelOrder(7, trader="bob"), CancelAll("bob"), CancelAllAfter(0, "bob")])
def test_commands_without_an_effect_use_up_the_rate_but_leave_no_debt(command: Command) -> None:
    market = limited(2)
    market.do(*[command] * 50)
    assert [is_limited_at(market, elapsed_ms) for elapsed_ms in (99, 100)] == [True, False]


def test_over_the_rate_an_order_can_be_cancelled_but_not_lot_by_lot() -> None:
    market = limited(2)
    market.buy(1, 10, at=300)
    assert market.cancel(1, 1) == ["cancelled 1 1 requested leaves 9"]
    assert market.cancel(1, 1) == ["rejected 1 rate_limited"]
    assert market.cancel(1) == ["cancelled 1 9 requested"]


def test_fills_count_for_the_taker_and_its_debt_carries_over() -> None:
    market = limited(3)
    for id in range(1, 9):
        market.context.elapsed_ms = id * 100
        market.sell(id, 1, at=300)
    market.buy(9, 8, at=300)
    assert not is_limited_at(market, 800, "alice")
    assert [is_limited_at(market, elapsed_ms) for elapsed_ms in (800, 1_099, 1_100)] == [True, True, False]


def test_each_part_of_an_iceberg_counts_when_it_is_placed_or_added() -> None:
    market = limited(3)
    market.sell(1, 5, at=300, trader="bob", display=1)
    market.context.elapsed_ms = 100
    market.amend(1, quantity=9)
    assert [is_limited_at(market, elapsed_ms) for elapsed_ms in (299, 300)] == [True, False]


def test_the_later_parts_of_an_iceberg_do_not_count_for_the_taker() -> None:
    market = limited(3)
    market.sell(1, 100, at=300, display=1)
    market.buy(2, 100, at=300)
    assert [is_limited_at(market, 0) for _ in range(2)] == [False, True]


def test_a_rejection_in_a_busy_pair_does_not_count() -> None:
    market = limited(3)
    market.machine._book.batch.matches_limit = 1
    market.sell(1, 20, at=300, display=1)
    market.buy(2, 20, at=300, trader="carol")
    assert [market.buy(3, 1, at=1)[-1] for _ in range(3)] == ["rejected 3 pair_busy"] * 3
    assert "bob" not in market.machine._book.traders


def test_without_a_rate_limit_a_trader_cannot_keep_a_pair_busy() -> None:
    market = Market()
    market.machine._book.batch.matches_limit = 1_000
    market.do(*[PlaceOrder(order(None, Side.ASK, 100, 300, "alice", display=1))] * 92)
    market.buy(1, 1_000 + BUSY_MATCHES_PER_SECOND, at=300)
    while market.machine.next_deadline() is not None:
        market.tick(0)
    assert not is_limited_at(market, 0), "an admin sends it"
    assert not is_limited_at(market.as_trader("alice"), 0, "alice")
    market.as_trader("bob")
    assert [is_limited_at(market, elapsed_ms) for elapsed_ms in (999, 1_000)] == [True, False]


def test_without_a_rate_limit_a_batch_counts_if_it_uses_all_its_matches() -> None:
    market = Market()
    market.machine._book.batch.matches_limit = 3
    market.sell(1, 100, at=300, display=1)
    for quantity, counted in ((2, 0), (4, 3)):
        market.buy(2, quantity, at=300)
        assert [market.machine._book.traders[name].window_count for name in ("alice", "bob")] == [0, counted]


def test_a_trader_may_have_individual_limits() -> None:
    market = Market()
    market.do(Configure(max_open_orders=1), Configure(max_open_orders=0, trader="bob"))
    market.buy(1, 10, at=300)
    assert market.buy(2, 10, at=300) == ["accepted 2 rests 10"]
    assert market.machine.query(Limits("bob")).max_open_orders == 0
    market.do(Configure(trader="bob"))
    assert market.buy(3, 10, at=300) == ["rejected 3 too_many_open_orders"]
    assert market.machine.query(Limits("bob")).max_open_orders == 1


def test_omitted_limits_are_unchanged() -> None:
    market = Market()
    market.do(Configure(5, 10, 1_000))
    assert market.do(Configure(rate_commands=20)) == ["configured 5 20 1000"]


def test_an_idle_trader_is_removed() -> None:
    market = Market()
    market.context.machine_bytes = 4_000  # too little to keep a finished order
    market.do(Configure(rate_commands=10, rate_window_ms=100))
    market.buy(1, 10, at=300)
    market.cancel(1)
    assert list(market.machine._book.traders) == ["bob"], "its window is open"
    market.tick(100)
    assert market.machine._book.traders == {}
    assert market.machine._book.rate_windows == []


def test_many_traders_are_hashed_during_their_window_and_removed_after_it() -> None:
    """Changed traders are hashed in groups, and an entry closes a limited number of windows."""
    market = Market()
    market.context.machine_bytes = 4_000  # too little to keep a finished order
    market.do(Configure(rate_commands=10, rate_window_ms=100))
    count = 4 * EXPIRIES_PER_BATCH + 100
    for first in range(1, count, 1_000):
        ids = range(first, min(first + 1_000, count + 1))
        market.do(*(PlaceOrder(order(id, Side.BID, 1, 300, f"trader {id}", tif="ioc")) for id in ids))
    assert restored(market.machine).state_hash == market.machine.state_hash
    open_windows = [count]
    while open_windows[-1]:
        market.tick(200)
        assert restored(market.machine).state_hash == market.machine.state_hash
        open_windows.append(len(market.machine._book.traders))
    assert open_windows == [count, *range(count - EXPIRIES_PER_BATCH, 0, -EXPIRIES_PER_BATCH), 0]
