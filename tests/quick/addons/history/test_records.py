"""The orders and trades that the history derives from events equal those of the book."""

from __future__ import annotations

from dataclasses import asdict
from enum import Enum
from random import Random

import pytest

from orderbook.addons.history import records
from orderbook.book import AmendOrder, Attach, Balances, Deliver, FindOrder, ReportOrder, Side
from support.history.logs import Log, random_log


@pytest.mark.parametrize("accounts", [False, True])
def test_each_order_equals_that_of_the_book_after_each_entry(accounts: bool) -> None:
    log, random, orders, statuses = Log(accounts), Random(2), {}, set()
    for _ in range(700):
        unfinished = [id for id, order in orders.items() if not order.finished]
        changed = records.apply(orders, [log.do_at_random(random)])
        for id in {*unfinished, *(order.id for order in changed)}:
            document = orders[id].document()
            statuses.add(document["status"])
            assert document["complete"]
            for name, value in asdict(log.book.query(FindOrder(id, document["trader"]))).items():
                if name != "arrival":
                    expected = value.name.lower() if isinstance(value, Enum) else value
                    assert document[name] in (expected, str(expected)), (name, document)
    assert statuses == {"open", "waiting", "filled", "cancelled", "expired"}


def test_a_mailbox_adds_no_rows_and_an_order_gets_its_new_client_order_id() -> None:
    log, orders = Log(), {}
    log.context.session = 1
    log.place(1, Side.BID, 5, 5, "bob", client_order_id="a")
    idle = log.do(Attach("DESK", True, 1, trader="bob"), Deliver("DESK", 0, 2, 3, "", ReportOrder(1), "bob"))
    assert (len(idle.events), records.stored_events(idle), records.apply({}, [idle])) == (3, {}, [])
    log.do(AmendOrder(1, quantity=4, client_order_id="b"))
    records.apply(orders, log.entries)
    assert (orders[1].client_order_id, orders[1].open) == ("b", 4)


def test_the_fees_of_all_trades_are_in_the_account_of_the_venue() -> None:
    log = random_log(200)
    trades = [trade for entry in log.entries for trade in records.trades_of(entry)]
    assert {balance.asset: balance.free for balance in log.book.query(Balances("@fees")).balances} == {
        "A": sum(trade.bid_fee for trade in trades if trade.pair == "A/Q"),
        "B": sum(trade.bid_fee for trade in trades if trade.pair == "B/Q"),
        "Q": sum(trade.ask_fee for trade in trades),
    }
