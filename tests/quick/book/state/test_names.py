"""The table of names is a cache. Its contents differ between members, and must not affect the results."""

from orderbook.book import Configure, DefinePair, PairSpec
from orderbook.book.messages.constants import CANCEL, PLACE
from support.book.market import Market, restored


def test_a_full_table_is_cleared_and_traders_keep_their_orders() -> None:
    market = Market()
    market.context.machine_bytes = 4_000  # too little to keep a finished order
    market.as_trader("bob").buy(1, 5, at=100)
    market.rows(*[(CANCEL, 9, None, f"{number:2000}") for number in range(2_000)])
    market.buy(2, 5, at=100)
    book = market.machine._book
    assert len(book.commands._names) < 5
    assert book.traders["bob"].open_orders == 2
    market.cancel(1, trader="bob")
    market.cancel(2)
    assert book.traders == {}


def test_a_trader_that_was_idle_equals_a_new_one() -> None:
    market, other = Market(), Market()
    market.do(Configure(trader="bob", max_open_orders=1), Configure(trader="bob"))
    other.machine = restored(market.machine)
    for id in (1, 2):
        assert market.buy(id, 5, at=100) == other.buy(id, 5, at=100) == [f"accepted {id} rests 5"]
    assert market.machine.state_hash == other.machine.state_hash


def test_a_pair_is_found_after_its_name_was_unknown() -> None:
    market, row = Market(), (PLACE, 1, "A/B", 1, 100, 5)
    assert market.rows(row) == ["rejected 1 unknown_pair"]
    market.do(DefinePair(PairSpec("A/B")))
    assert market.rows(row) == ["accepted 1 rests 5"]
