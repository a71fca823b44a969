"""Stops wait outside of the book, and start in the order of the fills that triggered them."""

import pytest

from orderbook.book import (
    CancelAll,
    CancelReason,
    ChangePair,
    Configure,
    Execution,
    HaltPair,
    OrderCount,
    Orders,
    OrderStatus,
    PairSpec,
    PlaceOco,
    PlaceOrder,
    ResumePair,
    Side,
)
from orderbook.book.messages.raw_events import public
from support.book.market import PAIR, Market, RestartingMarket, fills, order


def started(market):
    return [report.order_id for report in market.reports if report.execution == Execution.TRIGGERED]


@pytest.mark.parametrize(
    ("side", "take_profit", "miss"),
    [(Side.BID, False, 99), (Side.ASK, False, 101), (Side.BID, True, 101), (Side.ASK, True, 99)],
)
def test_a_stop_starts_at_its_trigger_price_and_is_rejected_after_it(side, take_profit, miss):
    market = RestartingMarket()
    stop = PlaceOrder(order(1, side, 5, None, "bob", kind="market", trigger_price=100, take_profit=take_profit))
    assert market.do(stop) == ["accepted 1 rests 0"]
    assert market.trade(at=miss) == []
    assert market.trade(at=100) == ["cancelled 1 5 market_remainder"]
    assert market.do(stop) == ["rejected 1 would_trigger"]


def test_only_the_owner_sees_a_waiting_stop():
    market = Market()
    market.buy(1, 5, at=100, trigger_price=100)
    assert [public(event) for event in market.raw_events] == [None, None]
    assert (market.bids, market.machine.query(OrderCount())) == ([], 0)
    assert [view.status for view in market.machine.query(Orders("bob"))] == [OrderStatus.WAITING]
    assert market.amend(1, price=99) == market.cancel(1, 1) == ["rejected 1 not_amendable"]
    assert market.cancel(1) == ["cancelled 1 5 while_waiting"]
    assert [public(event) for event in market.raw_events] == [None, None]
    assert market.find(1).reason is CancelReason.REQUESTED


@pytest.mark.parametrize("matches", [1, 2, 100])
def test_stops_start_by_fill_and_then_by_arrival_however_many_entries_that_takes(matches):
    market = RestartingMarket()
    market.trade(at=90)
    for price in (100, 110, 120):
        market.sell(price, 1, at=price)
    market.buy(1, 1, at=50, trigger_price=120)
    market.buy(2, 1, at=50, trigger_price=110)
    market.buy(3, 1, at=120, trigger_price=100)
    market.buy(4, 1, at=50, trailing_ticks=5)
    market.sell(5, 1, at=500, trigger_price=91, take_profit=True)
    market.machine._book.batch.matches_limit = matches
    market.buy(9, 2, at=110)
    sequence = started(market)
    while market.machine.next_deadline() is not None:
        market.tick(0)
        sequence += started(market)
    assert sequence == [3, 4, 5, 2, 1]


def test_triggered_stops_make_their_pair_busy_and_wait_during_a_halt():
    market = Market()
    market.buy(1, 1, at=50, trigger_price=100)
    market.machine._book.batch.matches_limit = 1
    market.trade(at=100)
    assert market.in_same_entry().buy(2, 1, at=50) == ["rejected 2 pair_busy"]
    market.in_same_entry().do(HaltPair(PAIR))
    assert (market.tick(0), market.machine.next_deadline()) == ([], None)
    market.do(ResumePair(PAIR))
    market.tick(0)
    assert started(market) == [1]


def test_stops_keep_their_order_while_many_others_come_and_go():
    market = Market()
    for id in range(1, 201):
        market.buy(id, 1, at=50, trigger_price=300 - id)
        if id % 5:
            market.cancel(id)
    market.trade(at=300)
    assert started(market) == list(range(5, 201, 5))


def test_a_trailing_stop_rounds_its_distance_up_and_never_moves_back():
    market = RestartingMarket()
    market.sell(1, 1, at=5000, trailing_bps=100)
    assert market.find(1).trigger_price is None
    for price, trigger in [(1000, 990), (1010, 999), (1000, 999)]:
        assert market.trade(at=price) == []
        assert market.find(1).trigger_price == trigger
    market.trade(at=999)
    assert started(market) == [1]


@pytest.mark.parametrize(("take_profit", "activation", "miss"), [(True, 110, 109), (False, 90, 91)])
def test_a_trailing_stop_begins_at_its_activation_price(take_profit, activation, miss):
    market = RestartingMarket()
    terms = {"trailing_ticks": 5, "activation_price": activation, "take_profit": take_profit}
    market.trade(at=100)
    market.sell(1, 1, at=500, **terms)
    for price, trigger in [(miss, None), (100, None), (activation, activation - 5)]:
        assert market.trade(at=price) == []
        assert market.find(1).trigger_price == trigger
    assert market.sell(2, 1, at=500, **terms) == ["rejected 2 would_trigger"]
    assert market.trade(at=120) == []
    market.trade(at=115)
    assert started(market) == [1]


@pytest.mark.parametrize("limits", [{"collar_bps": 500}, {"min_price": 95}])
def test_a_generous_limit_stop_trades_up_to_the_edge_and_rests_there(limits):
    market = RestartingMarket()
    market.trade(at=100)
    market.sell(1, 3, at=50, trigger_price=99)
    market.buy(2, 1, at=95)
    market.buy(3, 1, at=94)
    market.do(ChangePair(PAIR, **limits))
    assert fills(market.trade(at=99)) == ["fill 2x1 1@95"]
    assert (market.asks, market.reports[0].price) == ([(95, 2, 1)], 95)


def test_a_limit_stop_that_the_band_no_longer_lets_rest_is_cancelled():
    market = Market()
    market.sell(1, 1, at=200, trigger_price=100)
    market.do(ChangePair(PAIR, max_price=199))
    assert market.trade(at=100) == ["cancelled 1 1 price_limit"]


@pytest.mark.parametrize("matches", [1, 100])
def test_a_cascade_shares_one_collar_and_the_rest_of_a_market_stop_waits_for_the_next_command(matches):
    market = RestartingMarket()
    market.trade(at=100)
    for price in (99, 96, 93, 90):
        market.buy(price, 1, at=price)
    market.sell(1, 1, at=None, kind="market", trigger_price=99)
    market.sell(2, 3, at=None, kind="market", trigger_price=96)
    market.sell(3, 1, at=None, kind="market", trigger_price=96, tif="ioc")
    market.do(ChangePair(PAIR, collar_bps=500))
    market.machine._book.batch.matches_limit = matches
    reported = market.sell(4, 1, at=99)
    while market.machine.next_deadline() is not None:
        reported += market.tick(0)
    assert fills(reported) == ["fill 99x4 1@99", "fill 96x1 1@96"]
    assert (market.find(2).status, market.find(3).reason) == (OrderStatus.WAITING, CancelReason.MARKET_REMAINDER)
    market.machine._book.batch.matches_limit = 100
    assert fills(market.trade(at=96)) == ["fill 93x2 1@93"]
    assert (market.reports[-1].execution, market.reports[-1].open) == (Execution.WAITING, 2)


def test_a_command_starts_only_one_stop_in_vain_however_many_wait_again():
    market = RestartingMarket(PairSpec(PAIR, collar_bps=500))
    market.trade(at=100)
    for id in (1, 2, 3):
        market.sell(id, 1, at=None, kind="market", trailing_ticks=1)
    for expected in ([1, 2, 3], [1], [2]):
        market.trade(at=99)
        assert started(market) == expected


def test_the_number_of_stops_is_limited():
    market = Market()
    trailing = PlaceOrder(order(None, Side.BID, 1, 50, "bob", trailing_ticks=1))
    assert market.do(*[trailing] * 189).count("rejected 0 too_many_stops") == 1
    market.do(Configure(max_stops=189, trader="bob"))
    assert market.buy(1, 1, at=50, trigger_price=9) == ["accepted 1 rests 0"]
    assert market.buy(2, 1, at=50, trigger_price=9) == ["rejected 2 too_many_stops"]


def linked():
    """Return a market with an ask (1) at 110, and its stop (2) at 90."""
    market = RestartingMarket()
    assert market.do(PlaceOco(order(1, Side.ASK, 5, 110, "alice"), 90, stop_id=2)) == [
        "accepted 2 rests 0",
        "accepted 1 rests 5",
    ]
    return market


@pytest.mark.parametrize(("side", "trigger"), [(Side.ASK, 100), (Side.ASK, 101), (Side.BID, 100), (Side.BID, 99)])
def test_linked_prices_cannot_be_inverted(side, trigger):
    assert Market().do(PlaceOco(order(1, side, 5, 100, "alice"), trigger)) == ["rejected 1 invalid_trigger"]


def test_the_first_fill_or_trigger_or_cancel_of_a_linked_order_cancels_the_other():
    assert linked().buy(3, 1, at=110)[1:] == ["cancelled 2 5 while_waiting", "fill 3x1 1@110"]
    assert linked().trade(at=90) == ["cancelled 1 5 linked_order", "cancelled 2 5 market_remainder"]
    assert linked().cancel(1) == ["cancelled 1 5 requested", "cancelled 2 5 while_waiting"]
    assert linked().do(CancelAll("alice"))[1:] == ["cancelled 1 5 requested", "cancelled_all alice 2"]


def test_a_linked_order_trades_until_its_stop_starts():
    market = linked()
    market.sell(3, 1, at=90, trader="carol")
    assert market.buy(4, 2, at=110, tif="fok")[1:] == ["fill 4x3 1@90", "cancelled 2 5 while_waiting", "fill 4x1 1@110"]


def test_a_trader_cannot_choose_the_id_of_a_stop():
    market = Market().as_trader("alice")
    assert market.sell(1, 5, at=110, trigger_price=90) == ["rejected 1 invalid_id"]
    assert market.do(PlaceOco(order(1, Side.ASK, 5, 110, "alice"), 90, stop_id=2)) == ["rejected 1 invalid_id"]
