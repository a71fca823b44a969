"""The collar, the largest value, suspensions, and timers."""

import pytest

from orderbook.book import (
    CancelAllAfter,
    CancelReason,
    ChangePair,
    DefineAsset,
    DefinePair,
    Deposit,
    EnableAccounts,
    Pairs,
    PairSpec,
    Reinstate,
    RequestWithdrawal,
    ResumeAfterTakeover,
    Suspend,
    VoidWithdrawal,
)
from orderbook.book.messages import constants as c
from orderbook.book.messages.raw_events import public
from support.book.market import PAIR, Market, RestartingMarket


def test_the_collar_is_rounded_inwards_and_follows_the_last_trade():
    market = RestartingMarket(PairSpec(PAIR, collar_bps=250, reference_price=100))
    assert market.buy(1, 1, at=97) == market.buy(1, 1, at=103) == ["rejected 1 price_outside_collar"]
    assert "from 98 to 102" in market.events[0].message
    market.trade(at=102)
    assert market.buy(1, 1, at=104) == ["accepted 1 rests 1"]


def test_a_sweep_does_not_push_the_collar_along():
    market = Market()
    market.sell(1, 1, at=110)
    market.sell(2, 1, at=111)
    market.do(ChangePair(PAIR, collar_bps=1000, reference_price=100))
    assert market.buy(3, 2, at=None, kind="market")[1:] == ["fill 3x1 1@110", "cancelled 3 1 market_remainder"]


def test_the_collar_has_at_least_a_tick_on_each_side():
    market = Market(PairSpec(PAIR, collar_bps=500, reference_price=19))
    assert market.buy(1, 1, at=21) == ["rejected 1 price_outside_collar"]
    assert "from 18 to 20" in market.events[0].message


def test_a_reference_price_moves_the_collar_until_the_next_trade_and_triggers_nothing():
    spec = PairSpec(PAIR, collar_bps=500, reference_price=100)
    market = RestartingMarket(spec)
    market.trade(at=100)
    market.buy(1, 1, at=50, trigger_price=150)
    assert len(market.do(ChangePair(PAIR, reference_price=200))) == 1
    assert [(pair.reference_price, pair.last_price) for pair in market.machine.query(Pairs())] == [(200, 100)]
    market.trade(at=210)
    market.do(DefinePair(spec), ChangePair(PAIR, max_quantity=9))
    assert market.buy(2, 1, at=220) == ["accepted 2 rests 1"]


@pytest.mark.parametrize(("max_value", "price", "quantity"), [(1000, 100, 10), (None, 2**31 + 1, 2**31 - 1)])
def test_the_value_of_an_order_is_limited(max_value, price, quantity):
    market = RestartingMarket(PairSpec(PAIR, max_value=max_value))
    assert market.buy(1, quantity, at=price) == [f"accepted 1 rests {quantity}"]
    assert market.amend(1, quantity=quantity + 1) == ["rejected 1 value_above_limit"]
    assert market.buy(2, c.MAX_INTEGER, at=c.MAX_INTEGER) == ["rejected 2 value_above_limit"]
    assert str(price * quantity) in market.events[0].message


@pytest.mark.parametrize("terms", [{"at": None, "kind": "market"}, {"at": 1}])
def test_an_ask_is_valued_at_the_best_bid(terms):
    market = Market(PairSpec(PAIR, max_value=1000))
    market.buy(1, 10, at=100)
    assert market.sell(2, 11, **terms) == ["rejected 2 value_above_limit"]


def test_a_taker_stops_at_the_largest_value():
    market = Market(PairSpec(PAIR, max_value=1000))
    for id in (1, 2):
        market.buy(id, 9, at=100)
    market.sell(3, 500, at=1, trigger_price=2, take_profit=True)
    assert market.sell(4, 1, at=100)[2:] == ["fill 1x3 8@100", "fill 2x3 2@100", "cancelled 3 490 value_limit"]


def test_no_command_makes_an_order_smaller_than_the_pair_allows():
    market = RestartingMarket(PairSpec(PAIR, min_quantity=5, min_value=600))
    assert market.buy(1, 4, at=200) == ["rejected 1 quantity_below_limit"]
    market.buy(1, 6, at=100)
    assert market.cancel(1, 2) == market.amend(1, quantity=4) == ["rejected 1 quantity_below_limit"]
    assert market.cancel(1, 1) == market.amend(1, price=99) == ["rejected 1 value_below_limit"]
    for quantity, funds in ((5, None), (0, 599)):
        assert market.sell(2, quantity, None, kind="market", funds=funds) == ["rejected 2 value_below_limit"]
    assert market.do(ChangePair(PAIR, max_value=599)) == ["rejected 0 invalid_limit"]


def test_the_least_size_applies_to_the_displayed_part():
    market = Market(PairSpec(PAIR, min_quantity=5, min_value=600))
    assert market.buy(1, 50, at=200, display=4) == ["rejected 1 quantity_below_limit"]
    assert market.events[0].message.endswith("5 ETH, also in the displayed part")
    assert market.buy(1, 50, at=100, display=6) == ["accepted 1 rests 6"]
    assert market.amend(1, price=99) == ["rejected 1 value_below_limit"]


def test_the_least_value_of_a_stop_ignores_a_limit_beyond_its_trigger():
    market = Market(PairSpec(PAIR, min_value=600))
    assert market.sell(1, 6, at=1, trigger_price=100) == ["accepted 1 rests 0"]
    for limit, trigger in ((9999, 599), (599, 9999)):
        assert market.buy(2, 1, at=limit, trigger_price=trigger) == ["rejected 2 value_below_limit"]


def test_a_new_price_needs_a_quantity_within_the_present_limit():
    market = Market()
    market.buy(1, 9, at=100)
    market.do(ChangePair(PAIR, max_quantity=5))
    assert market.amend(1, price=101) == ["rejected 1 quantity_above_limit"]


def test_a_pair_can_prevent_self_trades_also_of_earlier_orders():
    market = RestartingMarket()
    market.buy(1, 1, at=90)
    market.sell(2, 1, 100, "bob")
    market.sell(3, 1, None, kind="market", trigger_price=90)
    market.do(ChangePair(PAIR, prevent_self_trade=True))
    assert market.sell(4, 1, 90, "bob", tif="fok") == ["rejected 4 would_not_fill"]
    assert market.amend(2, price=90) == ["amended 2 1@90 rests 1", "cancelled 1 1 self_trade"]


def test_a_suspended_trader_can_only_cancel():
    market = RestartingMarket()
    market.buy(1, 5, at=100)
    assert market.do(Suspend("bob")) == ["suspended bob False"]
    assert market.buy(1, 5, at=100) == market.amend(1, price=99) == ["rejected 1 trader_suspended"]
    assert market.cancel(1, 1) == ["cancelled 1 1 requested leaves 4"]
    assert market.do(Suspend("bob", cancel=True))[1] == "cancelled 1 4 suspension"
    assert [event[-1] for event in map(public, market.raw_events) if event] == [CancelReason.REQUESTED.code]
    market.do(Reinstate("bob"))
    assert market.buy(1, 5, at=100) == ["accepted 1 rests 5"]


def test_a_timer_uses_elapsed_time_and_each_renewal_replaces_it():
    market = RestartingMarket().as_trader("bob")
    market.buy(1, 5, at=100)
    market.buy(2, 5, at=100)
    market.do(CancelAllAfter(10), CancelAllAfter(0))
    assert market.machine.next_timeout() is None
    market.do(CancelAllAfter(10))
    market.context.now_ms = 5_000
    assert market.do(CancelAllAfter(30)) == ["timer_set bob 30"]
    assert (market.machine.next_timeout(), market.tick(29)) == (30, [])
    market.machine._book.pending.limit = 1
    assert market.tick(30) == ["cancelled 1 5 timer", "cancelled_all bob 1 and more"]
    assert market.tick(30) == ["cancelled 2 5 timer"]
    assert market.machine.next_timeout() is None


def test_renewals_do_not_accumulate():
    market = Market()
    market.do(CancelAllAfter(1, "alice"), *(CancelAllAfter(ms, "eve") for ms in range(2, 999)))
    assert len(market.machine._book.timers._heap) < 100


@pytest.mark.parametrize(
    "command",
    [
        Suspend("eve"),
        Reinstate("bob"),
        EnableAccounts(),
        DefineAsset("A"),
        Deposit("r", 1, "bob", "A", 1),
        RequestWithdrawal("r", 1, "bob", "A", 1),
        VoidWithdrawal("r"),
        ResumeAfterTakeover(),
    ],
)
def test_a_trader_cannot_use_the_controls_of_the_venue(command):
    assert Market().as_trader("bob").do(command) == ["rejected 0 not_permitted"]
