"""Accounts stay until they are closed, and the lists of the venue have bounded pages with cursors for any node."""

from __future__ import annotations

import pytest

from orderbook.book import (
    CloseAccount,
    Configure,
    Deposit,
    HasAccount,
    Move,
    Movement,
    OpenAccount,
    OpenOrders,
    Reinstate,
    Suspend,
    Traders,
)
from orderbook.book.reads import lists
from support.book.market import PAIR, Market, all_rows, restored


def with_accounts() -> Market:
    market = Market(assets={"ETH": 0, "USDC": 0})
    market.context.now_ms = 1
    return market


def names(market: Market, query: Traders) -> list[str]:
    return [row.trader for row in all_rows(market.machine, query)]


def test_an_emptied_account_stays_until_it_is_closed() -> None:
    market = with_accounts()
    market.do(Deposit("in", 1, "alcie", "USDC", 5))
    assert market.do(CloseAccount("alcie")) == ["rejected 0 account_not_empty"]
    market.do(Move("fix", 1, [Movement("alcie", "alice", "USDC", 5)], "typo"))
    market.machine = restored(market.machine)
    before = market.machine.state_hash
    assert (market.machine.query(HasAccount("alcie")), names(market, Traders())) == (True, ["alcie", "alice"])
    market.do(CloseAccount("alcie"))
    assert (market.machine.query(HasAccount("alcie")), names(market, Traders())) == (False, ["alcie", "alice"])
    assert market.machine.state_hash != before


def test_accounts_are_bounded_by_the_memory_of_the_book() -> None:
    market = with_accounts()
    market.context.machine_bytes = 1
    assert market.do(OpenAccount("a"), OpenAccount("b"), OpenAccount("a"))[1] == "rejected 0 book_full"
    assert names(market, Traders()) == ["a"]


def test_a_cursor_outlasts_its_trader_and_works_on_another_node() -> None:
    market = with_accounts()
    market.do(*map(OpenAccount, ("al", "bob", "c", "boris")), Suspend("bo"), Suspend("b"))
    page = market.machine.query(Traders("b", limit=2))
    assert [row.trader for row in page.rows] == ["b", "bo"]
    market.do(Reinstate("bo"), Reinstate("b"), OpenAccount("bp"))
    market.machine = restored(market.machine)
    assert names(market, Traders("b", after=page.next)) == ["bob", "boris", "bp"]


def test_a_page_is_bounded_when_a_filter_matches_little(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lists, "STEPS", 3)
    market = with_accounts()
    market.do(*map(OpenAccount, "abcdefgh"), Deposit("in", 1, "z", "USDC", 50), Suspend("z"), Suspend("a"))
    assert market.machine.query(Traders(asset="USDC")) == ([], "c")
    assert names(market, Traders(asset="USDC")) == ["z"]
    market.do(Reinstate("a"))
    assert [row.trader for row in market.machine.query(Traders(suspended=True)).rows] == ["z"], "it needs no search"
    market.do(Reinstate("z"))
    market.buy(1, 1, 10, "z")
    assert market.machine.query(OpenOrders()).rows == []
    assert [order.id for order in all_rows(market.machine, OpenOrders())] == [1]


def test_no_order_is_missed_or_repeated_when_that_of_the_cursor_has_gone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lists, "STEPS", 3)
    market = Market(PAIR, "BTC/USDC")
    for id in range(1, 21):
        market.buy(id, 1, 10, "bob" if id < 18 else "a,b")
    assert market.machine.query(OpenOrders("bob", "BTC/USDC")) == ([], "3,3,bob")
    query, found = OpenOrders(limit=2), []
    while query.after is not None:
        page = restored(market.machine).query(query)
        if page.rows:
            market.cancel(page.rows[-1].id)
        query, found = query._replace(after=page.next), found + [order.id for order in page.rows]
    assert found == [18, 19, 20, *range(1, 18)]
    with pytest.raises(ValueError, match="after must be the next of an earlier page"):
        market.machine.query(OpenOrders(after="bob"))


def test_orders_leave_the_sorting_of_new_names_to_later_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lists, "_SORTED_PER_PAGE", 2)
    market = Market()
    for id, name in enumerate("edcba", 1):
        market.buy(id, 1, 10, name)
    market.do(Configure(5, trader="x"), Configure(5, trader="y"), Configure(trader="x"))
    assert list(market.machine._book.directory.names) == []
    assert market.machine.query(Traders()) == ([], "")
    assert names(market, Traders()) == [*"abcdey"]
    market.do(Configure(trader="y"), Configure(5, trader="y"))
    assert names(market, Traders()) == [*"abcdey"]
