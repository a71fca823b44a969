"""Mailboxes, and the changes of orders that go with them. The book continues from a snapshot after every entry."""

from __future__ import annotations

from typing import Any

import pytest

from orderbook.book import (
    AmendOrder,
    Append,
    Attach,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    Command,
    CommandResult,
    Configure,
    Deliver,
    DropMailbox,
    Mailboxes,
    MailboxItem,
    MailboxItems,
    PlaceOco,
    PlaceOrder,
    Report,
    ReportOrder,
    Side,
    Suspend,
    Traders,
    encode_commands,
)
from orderbook.book.messages.constants import MAX_MAILBOX_NUMBER, MAX_MAILBOXES, RESERVED_MS
from orderbook.book.messages.raw_events import public
from support.book.market import PAIR, Market, RestartingMarket, order


class Desk:
    """The owner of a mailbox of bob. Like a gateway without accounts of its own, it is an admin."""

    def __init__(self, market: Market, name: str = "DESK", session: int = 1, trader: str = "bob") -> None:
        self.market, self.name, self.session, self.trader = market, name, session, trader

    def do(self, *commands: Command) -> list[str]:
        self.market.context.session = self.session
        try:
            return self.market.do(*commands)
        finally:
            self.market.context.session = 0

    def attach(self, number: int = 1, *, with_reports: bool = True, reset: bool = False) -> str:
        [event] = self.do(Attach(self.name, with_reports, number, reset, self.trader))
        return event.removeprefix(f"mailbox_changed {self.trader} {self.name} ").removeprefix("rejected 0 ")

    def deliver(self, command: Command, request: str = "?") -> list[str]:
        number = self.view.next_in
        return self.do(Deliver(self.name, 0, number, number + 1, request, command, self.trader))[1:]

    def append(self, text: str | None, sent: int = 0, skip: int = 0) -> list[str]:
        return self.do(Append(self.name, sent, text, skip=skip, trader=self.trader))

    @property
    def view(self) -> Any:
        return next(each for each in self.market.machine.query(Mailboxes(self.trader)) if each.name == self.name)

    def items(self, start: int = 1) -> list[MailboxItem]:
        return self.market.machine.query(MailboxItems(self.trader, self.name, start)).items

    def lines(self, start: int = 2) -> list[str]:
        return [f"{item.number} {words(item)}" for item in self.items(start)]


def words(item: MailboxItem) -> str:
    event = item.event
    what = (
        "" if event is None else f"{event.execution} {event.order_id}" if isinstance(event, Report) else event.kind.name
    )
    return f"{what.lower()} {item.text}".strip()


def bid(id: int | None, quantity: int = 5, price: int = 100, **terms: Any) -> PlaceOrder:
    return PlaceOrder(order(id, Side.BID, quantity, price, "", **terms))


@pytest.fixture
def market() -> Market:
    return RestartingMarket()


@pytest.fixture
def desk(market: Market) -> Desk:
    desk = Desk(market)
    assert desk.attach() == "1 2 2 0 0"  # the item's number, next_in, next_out, sent and renumbered_end
    return desk


def test_all_mailboxes_of_a_trader_get_its_reports_and_only_the_answer_has_the_request(desk: Desk) -> None:
    market, copy, prices = desk.market, Desk(desk.market, "COPY", 2), Desk(desk.market, "PRICES", 3)
    copy.attach()
    prices.attach(with_reports=False)
    market.close_session(2, cancel=False)
    market.sell(1, 2, at=100)
    desk.deliver(bid(2, client_order_id="a"), "place")
    reported = [report for report in market.reports if report.trader == "bob"]
    assert [item.event for item in copy.items(2)] == [item.event for item in desk.items(2)] == reported
    desk.deliver(AmendOrder("a", quantity=9), "amend")
    desk.deliver(ReportOrder("a"), "status")
    desk.deliver(bid(3, client_order_id="a"), "repeat")
    market.do(ReportOrder(2))
    market.buy(4, 1, at=90)
    desk.deliver(CancelOrder(4), "cancel")
    desk.deliver(CancelAll(), "all")
    assert desk.lines() == [
        "2 new 2 place", "3 trade 2", "4 amended 2 amend", "5 status 2 status", "6 rejected repeat", "7 new 4",
        "8 ended 4 cancel", "9 ended 2", "10 cancelled_all all",
    ]  # fmt: skip
    assert copy.lines() == ["2 new 2", "3 trade 2", "4 amended 2", "5 new 4", "6 ended 4", "7 ended 2"]
    assert (prices.items(), prices.view.next_out) == ([], 2)


def test_orders_that_are_older_than_the_mailbox_get_reports_too(market: Market) -> None:
    for id in range(1, 6):
        market.buy(id, 5, at=100 - id, **({"tif": "gtd", "expires": 50} if id == 5 else {}))
    desk = Desk(market)
    desk.attach()
    market.sell(9, 1, at=99)
    desk.deliver(ReportOrder(2))
    desk.deliver(CancelOrder(2, 1))
    desk.deliver(AmendOrder(3, price=50))
    desk.deliver(CancelOrder(4))
    market.tick(50)
    assert desk.lines() == ["2 trade 1", "3 status 2 ?", "4 amended 2 ?", "5 amended 3 ?", "6 ended 4 ?", "7 ended 5"]


def test_texts_and_reports_of_one_entry_are_numbered_in_the_order_of_the_events(desk: Desk) -> None:
    desk.market.sell(1, 1, at=100)
    desk.market.in_same_entry()
    text = Append("DESK", 0, "text", trader="bob")
    desk.do(PlaceOrder(order(2, Side.BID, 1, 90, "bob")), text, CancelOrder(2))
    assert desk.lines() == ["2 new 2", "3 text", "4 ended 2"]
    assert desk.items(2)[0].event.sequence == (desk.market.context.index, 1)  # a restored book counts from 0 again


def test_a_rejected_command_uses_its_number_and_describes_the_named_order(desk: Desk) -> None:
    desk.deliver(bid(1))
    desk.market.sell(2, 5, at=100)
    desk.market.sell(3, 5, at=200)
    assert desk.deliver(CancelOrder(1)) == ["rejected 1 unknown_order"]
    assert desk.deliver(CancelOrder(3)) == ["rejected 3 unknown_order"]  # although an admin has sent it
    assert desk.deliver(ReportOrder(3)) == ["rejected 3 unknown_order"]
    assert desk.deliver(CancelAll("alice")) == ["rejected 0 not_owner"]
    assert desk.deliver(Suspend("alice")) == desk.deliver(CancelAllAfter(5)) == ["rejected 0 malformed"]
    named = [(item.order_id, item.order_status, item.order_filled) for item in desk.items(4)]
    assert named == [(1, "filled", 5), *[(0, None, 0)] * 5]
    assert desk.view.next_in == 9


def test_a_number_is_executed_once_and_only_for_the_owner(desk: Desk) -> None:
    market, other = desk.market, Desk(desk.market, session=2)
    place = Deliver("DESK", 0, 2, 3, "", bid(None), "bob")
    assert other.do(place) == market.do(place) == other.append("x") == ["rejected 0 not_attached"]
    assert other.attach(2) == "mailbox_in_use"
    assert desk.do(place, place)[-1] == "rejected 0 wrong_number"
    market.close_session(1, cancel=True)
    assert desk.append("x") == ["rejected 0 not_attached"]
    assert other.attach(3, with_reports=False) == "mailbox_differs"
    assert other.attach(2) == "number_too_low"
    assert other.attach(7) == "4 3 5 0 0"  # the messages from 3 on are still expected
    assert [line.split()[1] for line in desk.lines()[:2]] == ["new", "ended"]


def test_a_reset_keeps_the_unsent_items(desk: Desk) -> None:
    for text in "abc":
        desk.append(text, sent=2)
    desk.append(None, sent=1)
    assert desk.attach(5, reset=True) == "wrong_number"
    assert desk.attach(reset=True) == "1 2 4 0 4"
    assert [(item.number, item.is_admin, item.text) for item in desk.items()] == [
        (1, True, ""),
        (2, False, "b"),
        (3, False, "c"),
    ]
    desk.append("d", sent=99)
    assert desk.view.sent == 3


def test_a_takeover_or_a_large_number_requires_a_reset(desk: Desk) -> None:
    desk.deliver(bid(1))
    desk.market.take_over(predecessors=2)
    desk.market.close_session(1, cancel=True)
    assert (desk.view.needs_reset, desk.attach(3)) == (True, "reset_required")
    assert desk.attach(reset=True) == "1 2 5 0 5"
    assert [item.recovery for item in desk.items(3)] == [0, 2]
    desk.do(Deliver("DESK", 0, 2, MAX_MAILBOX_NUMBER + 1, trader="bob"))
    assert desk.attach(MAX_MAILBOX_NUMBER + 1) == "reset_required"


def test_a_new_day_does_not_replace_the_reset_after_a_takeover(desk: Desk) -> None:
    """The restored mailbox may be from yesterday, while its client is in the middle of today."""
    desk.do(Deliver("DESK", 0, 2, 5000, trader="bob"))
    desk.market.take_over()
    for number in (1, 300):
        assert desk.do(Attach("DESK", True, number, trader="bob", day=1)) == ["rejected 0 reset_required"]


def test_only_a_mailbox_without_reports_skips_numbers_and_only_others_deliver_commands(desk: Desk) -> None:
    prices = Desk(desk.market, "PRICES")
    prices.attach(with_reports=False)
    assert prices.append("x", skip=10_000) == ["mailbox_changed bob PRICES 2 2 10003 0 0"]
    assert prices.append(None, skip=10_001) == desk.append(None, skip=1) == ["rejected 0 malformed"]
    assert (
        desk.append("é" * 513) == prices.do(Deliver("PRICES", 0, 2, 3, "", bid(1), "bob")) == ["rejected 0 malformed"]
    )
    assert prices.attach(with_reports=False, reset=True) == "1 2 2 0 2"


def test_the_largest_mailbox_loses_its_oldest_items_when_the_memory_is_full(desk: Desk) -> None:
    market, small = desk.market, Desk(desk.market, trader="alice")
    small.attach()
    market.context.machine_bytes = 4 * 200_000
    desk.do(*[Append("DESK", 30, "x" * 1000, trader="bob")] * 250)
    assert (desk.view.first, desk.view.next_out, small.view.first) == (131, 252, 1)
    assert desk.view.bytes + small.view.bytes == market.machine.statistics().mailbox_bytes <= 200_000
    assert max(map(len, market.machine.snapshot())) <= 64 << 10
    assert desk.attach(reset=True) == "1 2 223 0 223"
    assert (desk.view.first, desk.items()[0].number) == (102, 102)  # the reader still sees that items are missing


def fill(desk: Desk, count: int, *, is_sent: bool) -> None:
    """Append items of about 1,150 bytes."""
    desk.do(*[Append("DESK", 0, "x" * 1000, trader=desk.trader)] * count)
    if is_sent:
        desk.append(None, sent=desk.view.next_out)


def desks_with_room_for_1000_items(market: Market, *traders: str) -> list[Desk]:
    market.context.machine_bytes = 4 * 1_165_000
    desks = [Desk(market, trader=trader) for trader in traders]
    for desk in desks:
        desk.attach()
    return desks


def test_sent_items_are_dropped_oldest_first_across_mailboxes(market: Market) -> None:
    a, b, c, d = desks_with_room_for_1000_items(market, "a", "b", "c", "d")
    for desk, count in (b, 30), (a, 30), (b, 200), (c, 300), (d, 400), (a, 100):
        fill(desk, count, is_sent=True)
    assert [desk.view.first for desk in (a, b, c, d)] == [32, 72, 1, 1]


def test_a_trader_with_most_of_the_sent_items_loses_its_own(market: Market) -> None:
    quiet, flooding = desks_with_room_for_1000_items(market, "quiet", "flooding")
    fill(quiet, 300, is_sent=True)
    for _ in range(20):
        fill(flooding, 100, is_sent=True)
    assert quiet.view.first == 1 and flooding.view.first > 1300


def test_unsent_items_displace_sent_ones_from_three_quarters_of_the_room(market: Market) -> None:
    away, other = desks_with_room_for_1000_items(market, "away", "other")
    fill(other, 900, is_sent=True)
    fill(away, 750, is_sent=False)
    assert (away.view.first, other.view.first) == (1, 702)
    fill(away, 500, is_sent=False)
    assert (away.view.first, other.view.first) == (501, 702)


def test_admin_items_take_no_room_once_they_are_sent(desk: Desk) -> None:
    heartbeat = Append("DESK", 0, "heartbeat", is_admin=True, trader="bob")
    desk.do(heartbeat, Append("DESK", 0, "kept", trader="bob"), heartbeat, heartbeat)
    desk.append(None, sent=4)
    assert (desk.view.first, desk.lines()) == (1, ["2 ", "3 kept", "4 ", "5 heartbeat"])
    desk.append(None, sent=5)
    size = desk.view.bytes
    desk.do(*[heartbeat] * 1000)
    desk.append(None, sent=1005)
    assert (desk.view.bytes, len(desk.items(3)), desk.lines(1005), desk.items(1007)) == (size, 1000, ["1005 "], [])


@pytest.mark.parametrize(
    ("command", "answer"),
    [
        (Append("DESK", 0, "a reject", trader="bob"), "rejected 2 rate_limited"),
        (Deliver("DESK", 0, 3, 4, "", ReportOrder(1), "bob"), "rejected 2 rate_limited"),
        (Append("DESK", 0, "a heartbeat", is_admin=True, trader="bob"), "accepted 2 rests 5"),
    ],
)
def test_a_stored_answer_counts_towards_the_rate(desk: Desk, command: Command, answer: str) -> None:
    desk.market.do(Configure(rate_commands=2))
    desk.deliver(bid(1))
    desk.do(command)
    assert desk.deliver(bid(2)) == [answer]


def test_dropped_items_that_were_not_sent_are_counted() -> None:
    desk = Desk(Market())
    desk.attach()
    desk.market.context.machine_bytes = 4 * 200_000
    desk.do(*[Append("DESK", 30, "x" * 1000, trader="bob")] * 250)
    assert desk.market.machine.statistics().unsent_items_dropped == 100


def test_the_number_of_mailboxes_is_limited_and_an_admin_drops_unused_ones() -> None:
    desk = Desk(market := Market())
    empty = market.machine.state_hash
    assert desk.attach() == "1 2 2 0 0"
    assert market.do(DropMailbox("DESK", "bob")) == ["rejected 0 mailbox_in_use"]
    market.close_session(1, cancel=False)
    assert market.do(DropMailbox("DESK", "bob")) == ["mailbox_dropped bob DESK"]
    assert market.do(DropMailbox("DESK", "bob")) == ["rejected 0 unknown_mailbox"]
    assert (market.machine.state_hash, market.machine.query(Traders()).rows) == (empty, [])
    assert Desk(market, "a b").attach() == "invalid_mailbox"
    assert desk.do(*(Attach(f"m{n}", False, 1, trader="bob") for n in range(9)))[-1] == "rejected 0 too_many_mailboxes"
    answers = desk.do(*(Attach("m", False, 1, trader=f"t{n}") for n in range(MAX_MAILBOXES)))
    assert answers.count("rejected 0 too_many_mailboxes") == 8


def test_only_a_gateway_attaches_for_a_trader_who_cancels_while_suspended(desk: Desk) -> None:
    market = desk.market
    desk.deliver(bid(1))
    market.do(Suspend("bob"))
    market.as_gateway("alice")
    assert desk.attach(3) == "not_owner"
    market.as_trader("bob")
    assert desk.attach(3) == "not_permitted"
    market.as_gateway("bob")
    assert market.do(Suspend("alice")) == ["rejected 0 not_permitted"]
    assert market.do(Attach("DESK", True, 3)) == ["rejected 0 not_permitted"]  # without a session
    assert desk.attach(3) == "3 4 4 0 0"
    assert [*map(public, market.raw_events)] == [None]
    assert market.machine.visible(market.raw_events, 0, "alice", market.context.role) == [None]
    assert desk.deliver(bid(2)) == ["rejected 2 trader_suspended"]
    assert desk.deliver(CancelOrder(1)) == ["cancelled 1 5 requested"]


def test_a_delivered_order_reserves_its_client_order_id() -> None:
    desk = Desk(Market())
    desk.attach()
    for id in range(1, 103):
        desk.deliver(bid(id, client_order_id=f"c{id}", tif="ioc"))
    assert desk.market.find("c1", "bob") == 1  # only its id: the order is no longer kept
    assert desk.deliver(bid(200, client_order_id="c1")) == ["rejected 200 duplicate_client_order_id"]


def test_a_delivered_cancel_is_urgent(market: Market) -> None:
    bodies = [encode_commands([Deliver("DESK", 0, 1, 2, "", command)]) for command in (CancelOrder(1), bid(1), None)]
    assert [market.machine.is_urgent(body, 1) for body in bodies] == [True, False, False]


def test_an_amend_replaces_the_client_order_id_and_reserves_the_old_one(market: Market) -> None:
    market.as_trader("bob")
    market.do(bid(1, client_order_id="a"), bid(2, client_order_id="b"), bid(3))
    market.do(bid(4, client_order_id="r", tif="ioc"), bid(5, client_order_id="r", reuses_id_of=4))
    wrong = [(3, "c"), (5, "c"), (1, "a b"), (1, "a"), (1, "b")]
    reasons = [market.do(AmendOrder(id, quantity=1, client_order_id=name))[0].split()[2] for id, name in wrong]
    assert reasons == ["not_amendable"] * 2 + ["invalid_client_order_id"] + ["duplicate_client_order_id"] * 2
    assert market.do(AmendOrder("a", quantity=0, client_order_id="c")) == ["rejected 0 invalid_quantity"]
    assert market.do(AmendOrder("a", quantity=4, client_order_id="c")) == ["amended 1 4@100 rests 4, keeps its place"]
    assert (market.reports[0].client_order_id, market.find("c", "bob").id, market.find("a", "bob")) == ("c", 1, 1)
    assert market.do(bid(6, client_order_id="a")) == ["rejected 6 duplicate_client_order_id"]
    market.tick(RESERVED_MS)
    assert market.do(bid(6, client_order_id="a")) == ["accepted 6 rests 5"]


def test_a_linked_stop_cannot_replace_a_reused_id() -> None:
    """Otherwise the id would be free, except at a member that has restored the kept order from a snapshot."""
    market = Market()
    market.buy(1, 1, at=100, client_order_id="s", tif="ioc")
    limit = order(2, Side.BID, 5, 90, "bob", client_order_id="l", reuses_id_of=1)
    market.do(PlaceOco(limit, 100, stop_limit_price=100, stop_id=3, stop_client_order_id="s"))
    market.sell(4, 1, at=100)
    market.buy(5, 1, at=100)
    assert market.do(AmendOrder(3, quantity=4, client_order_id="t")) == ["rejected 3 not_amendable"]
    assert market.do(AmendOrder(3, quantity=4)) == ["amended 3 4@100 rests 4, keeps its place"]


def test_an_amend_that_names_a_pair_must_count_in_its_ticks_and_lots(market: Market) -> None:
    market.buy(1, 5, at=100)
    assert market.do(AmendOrder(1, 90, pair="BTC/USD")) == ["rejected 1 unknown_order"]
    assert market.do(AmendOrder(1, 90, pair=PAIR, revision=1)) == ["rejected 1 wrong_revision"]
    assert market.do(AmendOrder(1, 90, pair=PAIR)) == ["amended 1 5@90 rests 5"]


def test_a_status_changes_nothing_and_its_searches_are_limited() -> None:
    market = Market().as_trader("bob")
    market.do(bid(1), *(bid(id, tif="ioc") for id in range(2, 102)))
    before = market.machine.state_hash
    assert market.do(ReportOrder(1), ReportOrder(2), ReportOrder("a")) == ["rejected 0 unknown_order"]
    assert [(each.execution, each.status) for each in market.reports] == [("status", "open"), ("status", "cancelled")]
    result = CommandResult(market.reports[:1])
    assert (result.reports, str(result)) == (market.reports[:1], "order 1: open, 0 filled, 5 open")
    assert market.do(*[ReportOrder(2)] * 1001, ReportOrder(1)) == ["rejected 2 search_limit_exceeded"]
    assert market.machine.state_hash == before
