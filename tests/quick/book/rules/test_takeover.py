"""The book in a new incarnation. The driver continues from a snapshot after every entry."""

from orderbook.book import DefinePair, HaltPair, PairSpec, Resume, ResumeAfterTakeover, ResumePair
from orderbook.book.messages.constants import FIRST_ASSIGNED_ID, IDS_PER_INCARNATION
from support.book.market import PAIR, RestartingMarket


def test_ids_skip_those_that_the_predecessors_may_have_assigned():
    market = RestartingMarket()
    market.trade(100)
    market.buy(None, 1, at=1)
    assert market.machine.counters() == (FIRST_ASSIGNED_ID, 1)
    market.take_over((FIRST_ASSIGNED_ID + 7, 0), predecessors=2)
    assert market.buy(None, 1, at=1) == [f"accepted {FIRST_ASSIGNED_ID + 8 + 2 * IDS_PER_INCARNATION} rests 1"]
    market.do(DefinePair(PairSpec("NEW/USDC")))
    for pair in (PAIR, "NEW/USDC"):
        market.sell(1, 1, at=100, pair=pair)
        market.buy(2, 1, at=100, pair=pair)
        assert market.events[1].trade_id == 2 + 2 * IDS_PER_INCARNATION


def test_a_book_with_accounts_matches_nothing_until_its_own_resume():
    market = RestartingMarket(assets={"ETH": 0, "USDC": 0})
    market.deposit("alice", "ETH", 10)
    market.deposit("bob", "USDC", 1000)
    for id in (1, 2, 3):
        market.sell(id, 1, at=100)
    market.machine._book.batch.matches_limit = 1
    market.buy(4, 2, at=100)
    market.take_over()
    market.do(Resume())
    assert (market.machine.next_deadline(), market.tick(1)) == (None, [])
    assert market.sell(5, 1, at=200) + market.amend(3, price=101) == [f"rejected {id} awaits_resume" for id in (5, 3)]
    assert market.cancel(3) == ["cancelled 3 1 requested"]
    assert market.do(HaltPair(PAIR), ResumeAfterTakeover())[1] == "takeover_resumed True"
    assert market.sell(5, 1, at=200) == ["rejected 5 pair_halted"]
    market.do(ResumePair(PAIR))
    assert market.tick(2) == ["fill 4x2 1@100"]
