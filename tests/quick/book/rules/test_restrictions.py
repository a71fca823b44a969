"""Frozen withdrawals, revoked tokens and closed accounts. The driver continues from a snapshot after every entry."""

from orderbook import book
from orderbook.book.messages import constants as c
from orderbook.protocol.payable import is_payable
from orderbook.protocol.tokens import LEEWAY_SECONDS
from raftgroup.roles import Role
from support.book.market import Market, RestartingMarket, restored


def reasons(market, *commands):
    market.do(*commands)
    return [event.reason for event in market.events if isinstance(event, book.Rejected)]


def request(reference):
    return book.RequestWithdrawal(reference, 1, "bob", "USDC", 1)


def move(reference, sender, receiver):
    return book.Move(reference, 1, [book.Movement(sender, receiver, "USDC", 1)], "why")


def test_a_freeze_stops_new_payouts_but_not_those_that_a_wallet_has_decided():
    market = RestartingMarket(assets={"ETH": 0, "USDC": 0})
    market.do(book.Deposit("in", 1, "bob", "USDC", 9), request("paid"), request("dropped"), request("open"))
    market.context.now_ms = 5
    market.do(book.Suspend("bob", reason="a court order", freeze_withdrawals=True))
    market.context.now_ms = 6
    assert reasons(market, book.Suspend("bob", cancel=True), move("seized", "bob", "eve"), request("new")) == [
        "withdrawals_frozen"
    ]
    assert market.machine.query(book.FindSuspension("bob")) == ("a court order", True, 5)

    market.context.role = Role.SERVICE
    assert reasons(market, request("new"), move("out", "bob", "eve")) == ["withdrawals_frozen"] * 2
    decisions = book.SettleWithdrawal("paid"), book.VoidWithdrawal("dropped")
    assert reasons(market, request("paid"), *decisions, move("back", "eve", "bob")) == []
    assert not is_payable(*market.machine.query(book.Withdrawals()), 99)

    market.context.role = Role.ADMIN
    market.do(book.Suspend("bob", freeze_withdrawals=False))
    assert is_payable(*market.machine.query(book.Withdrawals()), 99)


def test_a_revocation_covers_a_fast_clock_and_survives_a_takeover():
    market = RestartingMarket()
    market.context.now_ms = 1_000_999
    assert market.do(book.Revoke("root")) == ["tokens_revoked root 1011000"]
    market.take_over()
    assert (market.machine.valid_from("root"), market.machine.valid_from("bob")) == (1000 + LEEWAY_SECONDS + 1, 0)


def test_the_oldest_of_too_many_revocations_applies_to_all_names():
    revocations = (machine := book.OrderBook()).revocations
    revocations.by_name.update(dict.fromkeys(map(str, range(c.MAX_REVOCATIONS)), 7))
    revocations.add("0", 8)
    assert revocations.valid_from("bob") == 0
    revocations.add("eve", 9)
    assert len(revocations.by_name) == c.MAX_REVOCATIONS
    assert [revocations.valid_from(name) for name in ("0", "1", "bob", "eve")] == [8, 7, 7, 9]
    revocations.by_name.clear()
    revocations.checksum = 0
    assert restored(machine).revocations.horizon == 7
    assert machine.state_hash != book.OrderBook().state_hash


def with_closed_bob():
    market = RestartingMarket(assets={"ETH": 0, "USDC": 0})
    market.do(book.OpenAccount("bob"), book.CloseAccount("bob"))
    return market


def test_a_closed_name_never_gets_another_account():
    market = with_closed_bob()
    market.take_over()
    assert reasons(market, book.OpenAccount("bob"), book.CloseAccount("bob")) == ["account_closed"]
    market.do(book.Deposit("late", 1, "bob", "USDC", 2), move("out", "bob", "eve"), move("back", "eve", "bob"))
    assert (market.machine.query(book.HasAccount("bob")), market.machine.query(book.IsClosed("bob"))) == (False, True)


def test_a_late_payment_can_be_moved_or_paid_back_but_not_traded():
    market = with_closed_bob()
    assert reasons(market, book.Deposit("late", 1, "bob", "USDC", 2)) == []
    assert market.buy(1, 1, at=1, trader="bob") == ["rejected 1 account_closed"]
    assert reasons(market, move("out", "bob", "eve"), request("back"), book.SettleWithdrawal("back")) == []
    assert market.machine.query(book.Balances("bob")).balances == []


def test_only_a_name_with_an_account_can_be_closed_and_never_that_for_fees():
    market = with_closed_bob()
    market.do(book.CloseAccount("eve"), book.OpenAccount(book.FEE_ACCOUNT))
    assert reasons(market, book.OpenAccount("eve"), book.CloseAccount(book.FEE_ACCOUNT)) == ["invalid_trader"]


def test_a_closed_name_differs_from_an_unknown_one_in_the_state_hash():
    assert with_closed_bob().machine.state_hash != RestartingMarket(assets={"ETH": 0, "USDC": 0}).machine.state_hash


def test_a_snapshot_with_a_closed_account_makes_a_node_check_its_streams():
    assert restored(with_closed_bob().machine).access_version != book.OrderBook().access_version


def test_closing_drops_the_mailboxes_of_a_trader_and_allows_no_new_one():
    market = RestartingMarket(assets={"ETH": 0, "USDC": 0})
    market.context.session = 1
    market.do(book.Attach("DESK", True, 1, trader="bob"), book.Deposit("in", 1, "bob", "USDC", 1))
    market.buy(1, 1, at=1, trader="bob")
    ending = book.CancelOrder(1), move("out", "bob", "eve"), book.CloseAccount("bob")  # its report is not stored yet
    assert market.do(*ending)[-2:] == ["account_closed bob True", "mailbox_dropped bob DESK"]
    assert market.machine.query(book.Mailboxes()) == []
    again = book.Append("DESK", 0, trader="bob"), book.Attach("DESK", True, 1, trader="bob")
    assert reasons(market, *again) == ["not_attached", "account_closed"]


def test_the_owner_of_a_mailbox_is_woken_when_its_account_is_closed():
    market = Market(assets={"ETH": 0, "USDC": 0})
    market.context.session = 1
    market.do(book.OpenAccount("bob"), book.Attach("DESK", True, 1, trader="bob"))
    market.machine.changed_mailboxes.clear()
    market.do(book.CloseAccount("bob"))
    assert market.machine.changed_mailboxes == {("bob", "DESK")}


def test_a_restore_does_not_free_the_name_of_an_account_that_was_opened_and_closed_later():
    market = with_closed_bob()
    earlier = restored(market.machine)
    market.do(book.OpenAccount("dan"), book.CloseAccount("dan"))
    assert market.machine.lost_restrictions(earlier) == [book.OpenAccount("dan"), book.CloseAccount("dan")]


def test_an_account_that_a_restore_opens_again_has_no_access_but_its_last_payout_can_be_repeated():
    market = RestartingMarket(assets={"ETH": 0, "USDC": 0})
    market.do(book.Deposit("in", 1, "carol", "USDC", 1))
    earlier = restored(market.machine)
    payout = book.RequestWithdrawal("out", 1, "carol", "USDC", 1), book.SettleWithdrawal("out")
    market.do(*payout, book.CloseAccount("carol"))
    restrictions, market.machine = market.machine.lost_restrictions(earlier), earlier
    market.do(*restrictions)
    assert market.machine.revocations.valid_from("carol") > 0
    assert market.buy(1, 1, at=1, trader="carol") == ["rejected 1 trader_suspended"]
    assert reasons(market, *payout, book.CloseAccount("carol")) == []
