"""Holds, settlement, fees and assets. The driver checks the invariants after every entry."""

import pytest

from orderbook.book import (
    FEE_ACCOUNT,
    Assets,
    Balances,
    BrokenInvariants,
    ChangePair,
    DefineAsset,
    DefinePair,
    Deposit,
    EnableAccounts,
    OpenAccount,
    PairSpec,
    PlaceOco,
    PlaceOrder,
    RequestWithdrawal,
    SetDiscount,
    SettleWithdrawal,
    Side,
)
from orderbook.book.messages import constants as c
from support.book.market import PAIR, Market, RestartingMarket, order


def funded(eth=100, usdc=1000, **terms):
    market = RestartingMarket(PairSpec(PAIR, **terms), assets={"ETH": 0, "USDC": 0})
    market.deposit("alice", "ETH", eth)
    market.deposit("bob", "USDC", usdc)
    return market


def test_an_order_holds_what_it_gives_and_a_better_price_frees_the_difference():
    market = funded()
    market.sell(1, 4, at=90)
    assert market.buy(2, 11, at=100) == ["rejected 2 insufficient_funds"]
    market.buy(2, 10, at=100)
    assert market.balances("alice") == {"ETH": (96, 0), "USDC": (360, 0)}
    assert market.amend(2, price=107) == ["rejected 2 insufficient_funds"]
    assert market.balances("bob") == {"ETH": (4, 0), "USDC": (40, 600)}
    market.amend(2, price=106)
    assert market.balances("bob")["USDC"] == (4, 636)
    market.cancel(2)
    assert market.balances("bob")["USDC"] == (640, 0)


def test_an_order_keeps_the_fee_rates_of_its_acceptance():
    market = funded(maker_fee=400_000)
    market.buy(1, 5, at=10)
    market.do(ChangePair(PAIR, maker_fee=0, taker_fee=100_000))
    fees = []
    for _ in range(5):
        market.sell(2, 1, at=10)
        fees.append([report.last_fee for report in market.reports])
    assert fees == [[0, 1], [0, 1], [1, 1], [0, 1], [1, 1]]
    assert market.balances(FEE_ACCOUNT) == {"ETH": (2, 0), "USDC": (5, 0)}
    assert market.find(1).fee == 2


def test_small_orders_pay_the_same_fees_as_a_large_one():
    market = funded(eth=4990, usdc=4990, taker_fee=2000)
    market.sell(1, 4990, at=1)
    for _ in range(10):
        market.buy(2, 499, at=1)
    assert market.balances(FEE_ACCOUNT) == {"ETH": (9, 0)}


@pytest.mark.parametrize(("change", "fee"), [({"quantity": 20}, 100), ({"price": 50}, 50), ({"quantity": 10}, 0)])
def test_an_amend_gets_the_present_fee_rates_unless_it_only_reduces_the_order(change, fee):
    market = funded()
    market.sell(1, 11, at=100)
    market.do(ChangePair(PAIR, maker_fee=100_000))
    market.amend(1, **change)
    market.buy(2, 10, at=100)
    assert market.find(1).fee == fee


@pytest.mark.parametrize(
    ("maker", "taker", "paid"),
    [(0, 0, (1000, 300)), (10_000, 0, (0, 300)), (0, 10_000, (1000, 0)), (2500, 5000, (750, 150)), (1, 9999, (999, 0))],
)
def test_a_discount_reduces_the_rate_of_its_role_and_rounds_it_down(maker, taker, paid):
    market = funded(eth=10**6, usdc=10**6, maker_fee=1000, taker_fee=300)
    market.do(SetDiscount("alice", maker, taker), SetDiscount("bob", maker, taker), SetDiscount("carol", 77, 77))
    market.sell(1, 10**6, at=1)
    market.buy(2, 10**6, at=1)
    assert (market.find(1).fee, market.find(2).fee) == paid
    assert market.balances("alice") == {"USDC": (10**6 - paid[0], 0)}


@pytest.mark.parametrize(("change", "fee"), [({}, 0), ({"quantity": 10}, 0), ({"quantity": 20}, 50)])
def test_an_order_keeps_its_discount_until_an_amend_gives_it_the_present_one(change, fee):
    market = funded(maker_fee=100_000)
    market.do(SetDiscount("alice", 10_000))
    market.sell(1, 11, at=100)
    market.do(SetDiscount("alice", 5000))
    if change:
        market.amend(1, **change)
    market.buy(2, 10, at=100)
    assert market.find(1).fee == fee


def test_a_stop_that_holds_nothing_gets_the_discount_of_its_start():
    market = funded(taker_fee=500_000)
    market.buy(1, 10, None, kind="market", trigger_price=10)
    market.do(SetDiscount("bob", taker_bps=6000))
    market.sell(2, 12, at=10)
    market.buy(3, 2, at=10)
    assert market.find(1).fee == 2


def test_an_omitted_discount_stays_and_an_invalid_command_changes_nothing():
    market = funded()
    market.do(SetDiscount("erin", 1, 2), SetDiscount("erin", 10_000))
    for invalid in (10_001, 5), (5, 10_001), (-1, 5), (5, -1):
        assert market.do(SetDiscount("erin", *invalid)) == ["rejected 0 invalid_limit"]
    assert market.machine.query(Balances("erin")).discount == (10_000, 2)
    market.do(SetDiscount("erin", taker_bps=0))
    assert market.machine.query(Balances("erin")).discount == (10_000, 0)
    assert Market().do(SetDiscount("erin", 1)) == ["rejected 0 no_accounts"]


def test_each_discount_has_its_own_state_hash_and_an_ended_one_leaves_no_state():
    market = funded()
    before, hashes = (market.machine.state_hash, market.machine.statistics().size), set()
    for trader in "erin", "fred", "bob":
        for discount in (1, 0), (2, 0), (0, 1), (0, 2), (0, 0):
            market.do(SetDiscount(trader, *discount))
            hashes.add(market.machine.state_hash)
    assert len(hashes) == 13
    assert (market.machine.state_hash, market.machine.statistics().size) == before


def test_a_discount_hides_no_other_state_from_the_hash_and_survives_a_snapshot_of_many_traders():
    market = funded()  # it compares the hash after a restore
    market.do(*(SetDiscount(f"trader {number}", 1) for number in range(4100)))
    before = market.machine.state_hash
    market.do(OpenAccount("trader 0"))
    assert market.machine.state_hash != before


def test_the_largest_amounts_are_exact():
    market = funded(2**31 - 1, c.MAX_AMOUNT, maker_fee=999_999)
    assert market.deposit("carol", "USDC", 1) == ["rejected 0 supply_above_limit"]
    market.sell(1, 2**31 - 1, at=2**31 + 1)
    market.buy(2, 0, at=None, kind="market", funds=c.MAX_AMOUNT)
    assert market.balances(FEE_ACCOUNT) == {"USDC": (c.MAX_AMOUNT * 999_999 // 10**6, 0)}


@pytest.mark.parametrize(
    ("funds", "spent", "status"),
    [(99, 0, "CANCELLED"), (200, 200, "FILLED"), (349, 200, "FILLED"), (499, 350, "FILLED"), (900, 500, "CANCELLED")],
)
def test_a_bid_by_amount_buys_whole_lots_and_never_spends_more(funds, spent, status):
    market = funded()
    market.sell(1, 2, at=100)
    market.sell(2, 2, at=150)
    market.buy(3, 0, at=None, kind="market", funds=funds)
    assert (market.find(3).value, market.find(3).status.name) == (spent, status)
    assert market.balances("bob")["USDC"] == (1000 - spent, 0)


@pytest.mark.parametrize(
    ("funds", "eth", "received", "status", "reason"),
    [
        (299, 9, 0, "cancelled", "market_remainder"),
        (400, 9, 300, "filled", None),
        (1099, 9, 900, "filled", None),
        (1100, 9, 1100, "filled", None),
        (1100, 3, 900, "cancelled", "out_of_funds"),
        (2000, 9, 1300, "cancelled", "market_remainder"),
    ],
)
def test_an_ask_by_amount_receives_at_most_the_amount(funds, eth, received, status, reason):
    market = funded(eth, 2000)
    market.buy(1, 3, at=300, display=1)
    market.buy(2, 2, at=200)
    market.sell(3, 0, at=None, kind="market", funds=funds)
    assert (market.find(3).value, market.find(3).status, market.find(3).reason) == (received, status, reason)


def test_a_market_bid_spends_at_most_the_free_balance():
    market = funded()
    market.sell(1, 9, at=10)
    market.sell(2, 9, at=400)
    assert market.buy(3, 10, at=None, kind="market")[1:] == ["fill 3x1 9@10", "fill 3x2 1@400"]
    assert market.buy(4, 2, at=None, kind="market", tif="fok") == ["rejected 4 insufficient_funds"]
    assert market.buy(4, 5, at=None, kind="market")[1:] == ["fill 4x2 1@400", "cancelled 4 4 out_of_funds"]
    assert market.buy(5, 1, at=None, kind="market") == ["rejected 5 insufficient_funds"]
    assert market.sell(5, 0, None, "carol", kind="market", funds=5) == ["rejected 5 insufficient_funds"]


def test_a_fill_or_kill_market_bid_does_not_run_out_of_funds():
    market = funded()
    market.sell(1, 1, at=10)
    market.sell(2, 1, at=991)
    assert market.buy(3, 2, at=None, kind="market", tif="fok") == ["rejected 3 would_not_fill"]


def test_a_linked_market_stop_spends_what_its_limit_order_held():
    market = funded()
    market.deposit("carol", "USDC", 150)
    market.do(PlaceOco(order(1, Side.BID, 10, 100, "bob"), 150, stop_id=2))
    market.sell(3, 20, at=150)
    assert market.buy(4, 1, 150, "carol")[-2:] == ["fill 2x3 6@150", "cancelled 2 4 out_of_funds"]


def test_an_unfinished_market_bid_continues_with_the_balance_that_is_left():
    market = funded()
    market.sell(1, 2, at=100)
    market.sell(2, 2, at=100)
    market.machine._book.batch.matches_limit = 1
    bid = order(3, Side.BID, 4, None, "bob", kind="market")
    market.do(PlaceOrder(bid), RequestWithdrawal("out", 1, "bob", "USDC", 700))
    assert market.tick(1) == ["fill 3x2 1@100", "cancelled 3 1 out_of_funds"]


def test_a_stop_bid_holds_nothing_if_it_waits_again_and_holds_at_the_edge_if_it_rests():
    market = funded(collar_bps=1000, reference_price=100)
    market.buy(1, 2, at=None, kind="market", trigger_price=100, worst_price=150)
    market.buy(2, 1, at=200, trigger_price=100)
    market.sell(3, 2, at=100)
    market.buy(4, 1, at=100)
    assert market.balances("bob")["USDC"] == (690, 110)


def test_linked_orders_hold_the_larger_need_once():
    market = funded()
    market.do(PlaceOco(order(1, Side.BID, 5, 100, "bob"), 150, stop_limit_price=200))
    assert market.balances("bob") == {"USDC": (0, 1000)}
    market.sell(2, 1, at=100)
    assert market.balances("bob")["USDC"] == (500, 400)


def test_an_account_that_a_fee_empties_costs_no_memory():
    market = funded(eth=1, maker_fee=c.MILLIONTHS)
    market.sell(1, 1, at=100)
    market.buy(2, 1, at=100)
    assert market.machine._book.traders["alice"].count_assets() == 0


def test_a_stop_that_holds_nothing_can_outlast_its_account_and_pays_the_fees_of_its_start():
    market = funded()
    market.buy(1, 10, None, kind="market", trigger_price=10)
    market.do(RequestWithdrawal("out", 1, "bob", "USDC", 1000), SettleWithdrawal("out"))
    assert market.machine.query(BrokenInvariants()) == []
    market.do(ChangePair(PAIR, taker_fee=100_000))
    market.deposit("bob", "USDC", 110)
    market.sell(2, 11, at=10)
    market.buy(3, 1, at=10)
    assert market.find(1).fee == 1


def test_an_asset_with_a_small_supply_needs_a_confirmation():
    market = funded()
    assert market.do(DefineAsset("A", 9), DefineAsset("B", 18))[1] == "rejected 0 small_supply_unconfirmed"
    assert "at most 4.611686018427387903 B" in market.events[1].message
    market.do(DefineAsset("B", 18, small_supply=True))
    assert market.deposit("bob", "B", 4 * 10**18) != market.deposit("bob", "B", 10**18)
    assert market.events[0].explanation.endswith("all accounts together can have at most 4.611686018427387903 B")


def test_a_pair_must_fit_the_decimals_of_its_assets():
    market = Market(PairSpec(PAIR, tick="0.05", lot="0.2"), assets={"USDC": 2})
    assert market.do(DefinePair(PairSpec("BTC/USDC", tick="0.01", lot="0.001"))) == ["rejected 0 too_few_decimals"]
    assert market.events[0].message == "USDC has 2 decimals, but the pair needs 5"
    assert market.machine.query(Assets()) == [("USDC", 2, 0), ("ETH", 8, 0)]


def test_a_book_with_pairs_cannot_get_accounts():
    market = Market()
    assert market.do(EnableAccounts()) == ["rejected 0 accounts_fixed"]
    assert market.do(Deposit("r", 1, "bob", "ETH", 1), ChangePair(PAIR, maker_fee=1)) == ["rejected 0 no_accounts"] * 2
    assert market.machine.query(Balances("bob")) is None


def test_each_broken_invariant_is_reported():
    machine = funded().machine
    machine._book.traders["alice"].balances[1] = -1
    assert machine.query(BrokenInvariants()) == [
        "alice has a negative balance of ETH: 100 free, -1 held",
        "alice holds -1 of ETH, but its orders and withdrawals need 0",
        "the balances of ETH are 99, but its supply is 100",
    ]


def test_a_lack_of_funds_names_the_asset_the_need_and_the_free_amount():
    market = Market(PairSpec(PAIR, tick="0.01", lot="1"), assets={"ETH": 0, "USDC": 2})
    market.deposit("alice", "ETH", 3)
    market.deposit("bob", "USDC", 1050)
    market.sell(1, 2, at=900)
    market.buy(2, 1, at=800)

    def message(_events):
        return market.events[0].message

    assert message(market.sell(3, 2, at=900)) == "alice needs 2 ETH and has 1 ETH free"
    assert message(market.buy(3, 1, at=251)) == "bob needs 2.51 USDC and has 2.5 USDC free"
    assert message(market.amend(2, quantity=2)) == "bob needs another 8 USDC and has 2.5 USDC free"
    assert message(market.buy(3, 2, at=None, kind="market")) == "bob needs at least 9 USDC and has 2.5 USDC free"
    withdrawal = RequestWithdrawal("out", market.context.now_ms + 1, "bob", "USDC", 1000)
    assert message(market.do(withdrawal)) == "bob needs 10 USDC and has 2.5 USDC free"
