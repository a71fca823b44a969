"""The batches of one entry have their own budgets, and share the numbering of events."""

from orderbook.book import CancelAll, Command, PlaceOrder, Side
from support.book.market import PAIR, Market, order


def in_same_entry(market: Market, command: Command) -> list[str]:
    market.context.index -= 1
    return market.do(command)


def test_each_batch_has_its_own_matches_and_continues_the_ordinals() -> None:
    market = Market()
    book = market.machine._book
    book.batch.matches_limit = 1
    market.sell(1, 5, at=100)
    for id in (2, 3, 4):
        in_same_entry(market, PlaceOrder(order(id, Side.BID, 1, 100, "bob")))
    index = market.context.index
    assert [row[:2] for row in book.pairs[PAIR].fills.oldest_first()] == [(index, 2), (index, 4), (index, 6)]


def test_each_batch_has_its_own_cancels() -> None:
    market = Market()
    market.machine._book.pending.limit = 1
    market.sell(1, 5, at=100)
    market.buy(2, 5, at=90)
    for trader in ("alice", "bob"):
        in_same_entry(market, CancelAll(trader=trader))
    assert not market.machine._book.orders


def test_sessions_that_close_in_one_entry_share_their_cancels() -> None:
    market = Market()
    market.machine._book.pending.limit = 1
    for session in (1, 2):
        market.context.session = session
        market.sell(session, 5, at=100)
    assert len(market.close_session(1, cancel=True)) == 1
    market.context.index -= 1
    assert market.close_session(2, cancel=True) == []
