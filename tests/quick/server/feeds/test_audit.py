"""Which orders, amends and cancels the audit trail has."""

from __future__ import annotations

from dataclasses import replace

import pytest

from orderbook import book
from orderbook.book import Command, Order, OrderBook, PlaceOrder, Side
from orderbook.server.feeds.audit import audited
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request
from support.groups.log_writer import LogWriter

PAIR = "ETH/USDC"


def batches(principal: str, role: Role, *requests: list[Command]) -> Proposal:
    encoded = [Request(EntryType.PLAIN_COMMANDS, book.encode_commands(each), len(each)) for each in requests]
    return Proposal(encoded, principal, role)


def olga(*commands: Command) -> Proposal:
    return batches("olga", Role.ADMIN, list(commands))


def bob(*commands: Command) -> Proposal:
    return batches("bob", Role.WRITER, list(commands))


def bid(id: int | None, trader: str = "bob", price: int = 10) -> Order:
    return Order(id, PAIR, Side.BID, price, 5, trader)


@pytest.fixture
def log() -> LogWriter:
    writer = LogWriter(ReplicatedState(OrderBook()))
    writer.joined(olga(book.DefinePair(book.PairSpec(PAIR))))
    return writer


def records(log: LogWriter, *proposals: Proposal) -> list[str]:
    applied, _ = log.joined(*proposals)
    return [
        f"{principal} {event} {detail.get('order_id', '-')} of {detail.get('trader')}"
        for _, principal, event, detail in audited(applied.events, applied.senders, ())
    ]


def test_each_order_amend_and_cancel_of_an_admin_for_another_trader_is_recorded(log: LogWriter) -> None:
    commands = PlaceOrder(bid(1)), book.AmendOrder(1, price=9), book.CancelOrder(1, 2), book.CancelOrder(1)
    assert records(log, olga(*commands)) == [
        f"olga order_{what} 1 of bob" for what in ("placed", "amended", "cancelled", "cancelled")
    ]


def test_orders_of_a_trader_and_rejected_commands_are_not_recorded(log: LogWriter) -> None:
    of_bob = bob(PlaceOrder(bid(1)), book.AmendOrder(1, price=9), book.CancelOrder(1))
    assert records(log, olga(book.CancelOrder(7)), of_bob) == []


def test_no_name_is_exempt(log: LogWriter) -> None:
    assert records(log, batches("@gateway", Role.ADMIN, [PlaceOrder(bid(1, "sim-1"))])) == [
        "@gateway order_placed 1 of sim-1"
    ]


def test_an_admin_with_the_name_of_a_customer_is_recorded(log: LogWriter) -> None:
    assert records(log, batches("bob", Role.ADMIN, [PlaceOrder(bid(1, "")), book.CancelOrder(1)])) == [
        "bob order_placed 1 of bob",
        "bob order_cancelled 1 of bob",
    ]


def test_requests_that_share_an_entry_are_told_apart(log: LogWriter) -> None:
    of_olga = batches("olga", Role.ADMIN, [book.CancelOrder(1)], [book.CancelOrder(2)], [PlaceOrder(bid(3))])
    assert records(log, bob(PlaceOrder(bid(1)), PlaceOrder(bid(2))), of_olga, bob(book.CancelOrder(3))) == [
        "olga order_cancelled 1 of bob",
        "olga order_cancelled 2 of bob",
        "olga order_placed 3 of bob",
    ]


def test_cancels_that_a_command_only_causes_are_not_recorded(log: LogWriter) -> None:
    log.joined(bob(PlaceOrder(bid(1)), PlaceOrder(bid(2, price=3)), PlaceOrder(bid(3, price=3))))
    ask = replace(bid(4), side=Side.ASK, self_trade=book.SelfTrade.CANCEL_BOTH)
    assert records(log, olga(PlaceOrder(ask), book.CancelAll("bob"))) == [
        "olga order_placed 4 of bob",
        "olga cancelled_all - of bob",
    ]


def test_linked_orders_are_both_recorded_and_their_cancel_once(log: LogWriter) -> None:
    assert records(log, olga(book.PlaceOco(bid(1), 20, stop_id=2), book.CancelOrder(2))) == [
        "olga order_placed 2 of bob",
        "olga order_placed 1 of bob",
        "olga order_cancelled 2 of bob",
    ]


def test_a_mailbox_does_not_hide_the_admin(log: LogWriter) -> None:
    log.principal, log.role = "olga", Role.ADMIN
    commands: list[Command] = [book.Attach("DESK", True, 1, trader="bob")]
    for number, delivered in enumerate((PlaceOrder(bid(1)), book.CancelOrder(1)), 2):
        commands.append(book.Deliver("DESK", 0, number, number + 1, "", delivered, "bob"))
    request = Request(EntryType.COMMANDS, book.encode_commands(commands), 3, log.open(), 1)
    assert records(log, Proposal([request], "olga", Role.ADMIN)) == [
        "olga order_placed 1 of bob",
        "olga order_cancelled 1 of bob",
    ]
