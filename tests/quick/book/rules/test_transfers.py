"""Deposits, withdrawals, moves and their references. The driver continues from a snapshot after every entry."""

import pytest

from orderbook.book import (
    FEE_ACCOUNT,
    Assets,
    BrokenInvariants,
    Configure,
    Deposit,
    FindTransfer,
    Move,
    Movement,
    References,
    RequestWithdrawal,
    Role,
    SettleWithdrawal,
    Suspend,
    VoidWithdrawal,
    Withdrawals,
)
from orderbook.book.messages import constants as c
from orderbook.book.messages.raw_events import public
from support.book.market import Market, RestartingMarket, restored

NOW = 100 * c.DAY_MS


def opened(kind=RestartingMarket):
    market = kind(assets={"ETH": 0, "USDC": 0})
    market.context.now_ms = NOW
    return market


def outcomes(market, *commands):
    """Return for each event its reason for a rejection, or its kind."""
    market.do(*commands)
    assert market.machine.query(BrokenInvariants()) == []
    return [event.reason if event.kind.name == "REJECTED" else event.kind.name.lower() for event in market.events]


def deposit(reference, time_ms=NOW, amount=10):
    return Deposit(reference, time_ms, "bob", "USDC", amount)


def request(reference, time_ms=NOW, amount=1):
    return RequestWithdrawal(reference, time_ms, "bob", "USDC", amount)


def test_a_time_in_seconds_is_rejected_instead_of_being_forgotten():
    market = opened()
    market.context.now_ms = now = 1_800_000_000_000
    oldest = now - c.MAX_REFERENCE_DAYS * c.DAY_MS
    assert outcomes(market, deposit("a", now // 1000), deposit("a", oldest - 1)) == ["invalid_time"] * 2
    assert outcomes(market, deposit("a", oldest), deposit("b", now)) == ["transferred"] * 2
    assert outcomes(market, deposit("c", now // 1000), deposit("a", oldest)) == ["invalid_time", "transfer_too_old"]


def test_a_rejected_withdrawal_names_its_trader_and_does_not_use_its_rate():
    market = opened()
    market.do(Configure(rate_commands=1, rate_window_ms=1000), deposit("in"))
    market.context.principal, market.context.role = "wallet", Role.SERVICE
    assert outcomes(market, request("out", amount=11)) == ["insufficient_funds"]
    assert market.events[0].trader == "bob"
    assert market.as_trader("bob").buy(1, 1, at=1) == ["accepted 1 rests 1"]
    assert outcomes(market.as_trader("eve"), request("out")) == ["not_permitted"]
    assert market.events[0].trader == "eve"


def test_equal_payments_are_told_apart_by_their_references():
    market = opened()
    assert outcomes(market, deposit("a"), deposit("b"), deposit("a")) == ["transferred"] * 2 + ["transfer_repeated"]
    assert [public(event) for event in market.raw_events] == [None] * 3
    others = deposit("a", amount=11), deposit("a", NOW - 1), request("a", amount=10), SettleWithdrawal("a")
    assert outcomes(market, *others) == ["reference_conflict"] * 4
    assert market.balances("bob") == {"USDC": (20, 0)}


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (deposit("x" * 129), "invalid_reference"),
        (deposit("ä"), "invalid_reference"),
        (request("bank:7"), "invalid_reference"),
        (Move("bank:7", NOW, [Movement("bob", "eve", "ETH", 1)], "why"), "invalid_reference"),
        (deposit("a", NOW + c.DAY_MS + 1), "invalid_time"),
        (Deposit("a", NOW, "bob", "USDC", 1, "x" * 201), "invalid_reason"),
        (request("a"), "insufficient_funds"),
        (VoidWithdrawal("a"), "unknown_reference"),
        (Move("a", NOW, [], "why"), "malformed"),
        (Move("a", NOW, [Movement("bob", "eve", "ETH", 1)] * 17, "why"), "malformed"),
        (Move("a", NOW, [Movement("bob", "eve", "ETH", 1)], ""), "invalid_reason"),
        (Move("a", NOW, [Movement("bob", "bob", "ETH", 1)], "why"), "invalid_trader"),
    ],
)
def test_a_rejected_transfer_changes_nothing(command, reason):
    market = opened()
    before = market.machine.state_hash
    assert (outcomes(market, command), market.machine.state_hash) == ([reason], before)


def test_a_withdrawal_is_held_until_its_only_decision():
    market = opened()
    outcomes(market, deposit("in"), Suspend("bob"), request("paid", amount=6), request("dropped", amount=4))
    assert (market.balances("bob"), market.machine.query(Assets())[1].supply) == ({"USDC": (0, 10)}, 10)
    paid, dropped = market.machine.query(Withdrawals())
    assert market.machine.query(Withdrawals("bob", after=paid.sequence)) == [dropped]
    assert outcomes(market, SettleWithdrawal("paid"), VoidWithdrawal("dropped")) == ["transferred"] * 2
    assert outcomes(market, VoidWithdrawal("paid"), SettleWithdrawal("dropped")) == ["decision_conflict"] * 2
    outcomes(market, SettleWithdrawal("paid"), request("dropped", amount=4))
    assert [event.status for event in market.events] == ["settled", "voided"]
    assert (market.balances("bob"), market.machine.query(Assets())[1].supply) == ({"USDC": (4, 0)}, 4)


def test_the_oldest_withdrawal_is_dated_by_log_time_and_not_by_its_sender():
    market = opened()
    outcomes(market, deposit("in"), request("early", NOW + c.DAY_MS))
    market.context.now_ms += 5
    outcomes(market, request("late", NOW - c.DAY_MS))
    assert market.machine.statistics().oldest_withdrawal_ms == NOW
    outcomes(market, VoidWithdrawal("early"))
    assert market.machine.statistics().oldest_withdrawal_ms == NOW + 5


def test_open_requests_are_bounded_for_each_trader():
    market = opened()
    outcomes(market, deposit("in", amount=1000))
    assert outcomes(market, *(request(str(n)) for n in range(101)))[-2:] == ["transferred", "too_many_withdrawals"]
    assert outcomes(market, VoidWithdrawal("0"), request("100")) == ["transferred"] * 2


def test_a_move_executes_all_of_its_movements_or_none():
    market = opened()
    outcomes(market, deposit("in"))
    passed_on = [Movement("bob", "eve", "USDC", 10), Movement("eve", FEE_ACCOUNT, "USDC", 10)]
    assert outcomes(market, Move("m", NOW, [*passed_on, passed_on[0]], "why")) == ["insufficient_funds"]
    outcomes(market, Move("m", NOW, passed_on, "why"))
    assert [(each.trader, each.is_credit, each.free, each.author, each.reason) for each in market.events[:2]] == [
        ("bob", False, 0, "root", "why"),
        ("eve", True, 10, "root", "why"),
    ]
    assert market.machine.statistics().size == 3 * c.TRADER_BYTES + 2 * c.BALANCE_BYTES, "empty accounts have no assets"


def test_a_forgotten_transfer_is_never_executed_again():
    market = opened()
    old = NOW - 3 * c.DAY_MS
    outcomes(market, deposit("old", old), request("open", old - 1), Configure(reference_days=2), deposit("new"))
    assert market.machine.query(References())[::2] == (2, old)
    repeats = deposit("old", old), request("open", old - 1), deposit("late", old + 1)
    assert outcomes(market, *repeats) == ["transfer_too_old", "transfer_repeated", "transferred"]
    outcomes(market, SettleWithdrawal("open"), deposit("newest"))
    assert outcomes(market, SettleWithdrawal("open"), repeats[1]) == ["unknown_reference", "transfer_too_old"]


def test_a_full_share_forgets_the_oldest_but_not_the_future():
    market = opened()
    market.context.machine_bytes = 3 * c.CAPACITY_PER_REFERENCE
    outcomes(market, deposit("b", NOW - 1), deposit("a", NOW - 2), deposit("c"), deposit("d"))
    assert [name for name in "abcd" if market.machine.query(FindTransfer(name))] == ["b", "c", "d"]
    assert outcomes(market, deposit("e"), deposit("f")) == ["transferred", "references_full"]
    market.context.now_ms += 2
    assert outcomes(market, deposit("f", NOW + 1)) == ["transferred"]


def test_transfers_take_no_room_from_orders():
    market = opened(Market)
    market.context.machine_bytes = 2000 * c.CAPACITY_PER_REFERENCE
    market.do(*(deposit(str(n), NOW - 5000 + n) for n in range(5000)))
    assert market.machine.query(References()) == (2000, 2000, NOW - 2001, 0)
    assert market.machine.statistics().size == c.TRADER_BYTES + 2 * c.BALANCE_BYTES
    market.machine = restored(market.machine)
    repeats = outcomes(market, *(deposit(str(n), NOW - 5000 + n) for n in range(5000)))
    assert repeats == ["transfer_too_old"] * 3000 + ["transfer_repeated"] * 2000
